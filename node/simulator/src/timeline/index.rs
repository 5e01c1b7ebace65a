//! A timeline with an index, so that a look-up does not cost more as a simulation grows.

use super::{Record, RecordKind};
use engine::state::orders::order::Order;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use std::collections::{BTreeMap, BTreeSet};

/// The records of a simulation, in the order of their times.
#[derive(Default)]
pub struct Timeline {
    records: Vec<Record>,
    /// Ascending. Each record is listed under its customer, and under `None`.
    positions: BTreeMap<(Option<CustomerId>, Topic), Vec<usize>>,
    /// By the order's key: the position of its last change.
    order_changes: BTreeMap<Name, usize>,
    /// By the order's key: the position at which it reached its system.
    order_arrivals: BTreeMap<Name, usize>,
    /// The arrivals of each customer's orders that have no result.
    open_orders: BTreeMap<CustomerId, BTreeSet<usize>>,
}

/// What a record is about.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// Any message or decision.
    Presentation,
    /// A message on this channel.
    Message(Name),
    /// A decision on this channel.
    Decision(Name),
    /// An order of this template; `None`: of any.
    Order(Option<Name>),
    /// The reason why something was withheld or delayed.
    Code(Name),
    Journey {
        journey: Name,
        event: Name,
    },
}

impl Timeline {
    pub fn push(&mut self, record: Record) {
        let position = self.records.len();
        for topic in topics(&record.kind) {
            if record.customer.is_some() {
                self.positions.entry((record.customer.clone(), topic.clone())).or_default().push(position);
            }
            self.positions.entry((None, topic)).or_default().push(position);
        }
        self.records.push(record);
        self.index_order(position);
    }

    pub fn records(&self) -> &[Record] {
        &self.records
    }

    pub fn into_records(self) -> Vec<Record> {
        self.records
    }

    /// The positions of the records about a topic, of one customer or of all.
    pub fn positions(&self, customer: Option<&CustomerId>, topic: Topic) -> &[usize] {
        self.positions.get(&(customer.cloned(), topic)).map_or(&[], Vec::as_slice)
    }

    /// A customer's records about a topic.
    pub fn about<'a>(
        &'a self,
        customer: &CustomerId,
        topic: Topic,
    ) -> impl DoubleEndedIterator<Item = &'a RecordKind> + use<'a> {
        self.positions(Some(customer), topic).iter().map(move |position| &self.records[*position].kind)
    }

    /// The order after its last change.
    pub fn latest_state<'a>(&'a self, order: &'a Order) -> &'a Order {
        self.order_changes.get(&order.key).and_then(|position| self.order_at(*position)).unwrap_or(order)
    }

    /// A customer's orders that have no result, oldest first.
    pub fn open_orders<'a>(&'a self, customer: &CustomerId) -> impl Iterator<Item = &'a Order> + use<'a> {
        self.open_orders
            .get(customer)
            .into_iter()
            .flatten()
            .filter_map(move |position| self.order_at(*position))
    }

    pub fn order_at(&self, position: usize) -> Option<&Order> {
        match &self.records[position].kind {
            RecordKind::Order(order) | RecordKind::OrderState(order) => Some(order),
            _ => None,
        }
    }

    fn index_order(&mut self, position: usize) {
        let (order, positions) = match &self.records[position].kind {
            RecordKind::Order(order) => (order, &mut self.order_arrivals),
            RecordKind::OrderState(order) => (order, &mut self.order_changes),
            _ => return,
        };
        positions.insert(Name::clone(&order.key), position);

        let Some(&arrival) = self.order_arrivals.get(&order.key) else { return };
        let Some(customer) = self.records[arrival].customer.clone() else { return };
        let is_open = self.latest_state(order).is_open();
        let open_orders = self.open_orders.entry(customer).or_default();
        if is_open {
            open_orders.insert(arrival);
        } else {
            open_orders.remove(&arrival);
        }
    }
}

fn topics(record: &RecordKind) -> Vec<Topic> {
    let mut topics = match record {
        RecordKind::Message(message) => {
            vec![Topic::Presentation, Topic::Message(Name::clone(&message.channel))]
        }
        RecordKind::Decision(logged) => {
            vec![Topic::Presentation, Topic::Decision(Name::clone(&logged.decision.channel))]
        }
        RecordKind::Order(order) => vec![Topic::Order(None), Topic::Order(Some(Name::clone(&order.order)))],
        RecordKind::Journey { journey, event, .. } => {
            vec![Topic::Journey { journey: Name::clone(journey), event: Name::clone(event) }]
        }
        _ => Vec::new(),
    };
    topics.extend(record.code().map(|code| Topic::Code(code.into())));
    topics
}
