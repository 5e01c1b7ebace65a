//! Orders: created by an acceptance or a journey step, sent to a fulfilment system, and tracked by its reports.
//!
//! An order is not a contact, so consent, caps, quiet hours and holds do not apply. For how journeys use the result, see
//! [`super::journey`].

use crate::command::dispatch_report::{DispatchReport, DispatchResult, truncate_error};
use crate::command::journey::steps::JourneyInputs;
use crate::command::outcome::{Outcome, Turn};
use crate::command::respond::ResponseTarget;
use crate::command::send_and_retry::OutboundMessage;
use crate::command::tags::plausible_time;
use crate::command::{Reply, at_most_once};
use crate::customer::Customer;
use crate::customer::orders::{JourneyRef, Order, OrderState};
use crate::customer::outbox::patience_ms;
use crate::customer::targets::Target;
use crate::decision::blocklists::NO_ADDRESS;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::CONTACT_LIVES_MS;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::offer::Offer;
use playbook::orders::DoneWhen;
use playbook::rules::PastResponse;
use playbook::{Adapter, Facts, Scalar, TagNumber, TagValue};

/// The purpose of an outbound message that carries an order.
pub const ORDER: &str = "order";
/// An order that fails may lead a journey to the next one: so often in one turn, the rest in the next.
const ROUNDS_MAX: usize = 4;

/// What a system reports of an order.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OrderReport {
    /// The order's key.
    pub order_id: String,
    /// Whether it is done; else it failed.
    pub is_done: bool,
    /// Why it failed, in the system's words.
    pub reason: Option<String>,
    /// When; the time of arrival when the system gave none.
    pub at: Option<Timestamp>,
    /// What the customer gets by it and needs to know: a voucher's code, an activation key.
    #[serde(default)]
    pub code: Option<String>,
}

/// An order, as returned to the caller who reported the acceptance.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OrderReceipt {
    /// Its key.
    pub order_id: Name,
    /// What was ordered.
    pub order: Name,
    /// How far it has come.
    pub state: OrderState,
    /// Why it failed, or why it has not left yet.
    pub reason: Option<Name>,
    /// What the customer gets by it and needs to know.
    #[serde(default)]
    pub code: Option<Name>,
}

impl From<&Order> for OrderReceipt {
    fn from(order: &Order) -> Self {
        OrderReceipt {
            order_id: Name::clone(&order.key),
            order: Name::clone(&order.order),
            state: order.state,
            reason: order.reason.clone(),
            code: order.code.clone(),
        }
    }
}

/// What makes an order.
#[derive(Default)]
pub(super) struct OrderCause<'a> {
    /// Makes the key: the same one orders nothing twice.
    pub key: String,
    /// The offer that was accepted.
    pub offer: Option<&'a Offer>,
    /// The decision that made the offer.
    pub decision_id: Option<&'a str>,
    /// The channel by which it was accepted.
    pub channel: Option<Name>,
    pub line: Option<Name>,
    /// The price presented to the customer.
    pub price: Option<f64>,
    /// The journey that orders.
    pub journey: Option<JourneyRef>,
    /// The data of the events that led to it.
    pub event: &'a [(Name, Value)],
    /// The target, where events accepted the offer.
    pub target: Option<&'a Target>,
}

impl Customer {
    /// Places an accepted offer's order, once per offer and decision.
    pub(super) fn order_accepted(
        &mut self,
        target: &ResponseTarget,
        decision_id: &str,
        reached: Option<&Target>,
        turn: Turn<'_>,
    ) -> Option<Order> {
        let offer = turn.active.offer_or_removed(&target.subject.offer)?;
        let order = offer.order()?;
        if self.orders().of_acceptance(decision_id, &offer.id).is_some() {
            return None;
        }
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let shown_by = || self.exposures.only_channel(&offer.id).cloned();
        let told = self.standing.presented(turn.now).find(|one| one.first.offer == offer.id);
        let cause = OrderCause {
            key: format!("{decision_id}\n{}", offer.id),
            offer: Some(offer),
            decision_id: Some(decision_id),
            channel: contact.map(|contact| Name::clone(&contact.channel)).or_else(shown_by),
            line: contact.and_then(|contact| contact.line.clone()),
            price: told.and_then(|told| told.price).or(offer.price),
            journey: None,
            event: reached.map_or(&[], |target| &target.event),
            target: reached,
        };
        self.make_order(order, cause, turn)
    }

    /// Adds an order, to be sent at the end of the turn. `None`: there is no such order.
    pub(super) fn make_order(
        &mut self,
        order: &Name,
        cause: OrderCause<'_>,
        turn: Turn<'_>,
    ) -> Option<Order> {
        let playbook = &turn.active.playbook;
        let from_removed_offer = || turn.active.definitions.offer(&cause.offer?.id)?.orders.get(order);
        let template = playbook.orders.get(order).or_else(from_removed_offer)?;
        let known = JourneyInputs::for_purpose("service", self, None, turn);
        let facts = OrderFacts { known, cause: &cause };
        let field = |(field, formula): &(Name, _)| {
            let formula: &playbook::Formula = formula;
            Some((Name::clone(field), to_value(formula.scalar(&facts)?)))
        };
        // What is not known is left out: the system says whether it can do without.
        let data = template.data.iter().filter_map(field).collect();
        let adapter = playbook.adapter(&template.to);
        let patience_ms = adapter.map_or(CONTACT_LIVES_MS, |adapter| adapter.give_up_after_ms);
        let key = xxhash_rust::xxh3::xxh3_128(format!("{}\n{order}", cause.key).as_bytes());
        let mut order = Order {
            key: format!("o-{key:032x}").into(),
            order: Name::clone(order),
            channel: Name::clone(&template.to),
            offer: cause.offer.map(|offer| Name::clone(&offer.id)),
            decision_id: cause.decision_id.map(Name::from),
            journey: cause.journey,
            line: cause.line,
            data,
            made_at: turn.now,
            state: OrderState::Waiting,
            changed_at: turn.now,
            reason: None,
            code: None,
            attempts: 0,
            next_at: Some(turn.now),
            give_up_at: turn.now.plus_ms(patience_ms),
            report_within_ms: match template.done_when {
                DoneWhen::Taken => None,
                DoneWhen::Reported { within_ms } => Some(within_ms),
            },
            reported_at: None,
            is_doubtful: false,
        };
        if self.orders().are_full() {
            let why = "too many orders of this customer have no result yet";
            order.settle(OrderState::Failed, Some(why.into()), turn.now);
        }
        self.billing.orders.add(order.clone());
        Some(order)
    }

    /// Dispatches due orders and ends expired ones.
    pub(super) fn orders_due(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        for _ in 0..ROUNDS_MAX {
            let is_due = |order: &&Order| order.next_at.is_some_and(|at| at <= turn.now);
            let due: Vec<Name> =
                self.orders().all().iter().filter(is_due).map(|order| Name::clone(&order.key)).collect();
            if due.is_empty() {
                return;
            }
            outcome.changed = true;
            for key in due {
                self.order_due(&key, turn, outcome);
            }
            self.advance_journeys_on_orders(turn, outcome);
        }
    }

    fn order_due(&mut self, key: &Name, turn: Turn<'_>, outcome: &mut Outcome) {
        let customer = self.id.clone();
        let address = self
            .orders()
            .get(key)
            .and_then(|order| self.address(&order.channel, &turn.active.playbook, turn.now));
        let Some(order) = self.billing.orders.get_mut(key) else { return };
        let needs_address = turn.active.playbook.address_source(&order.channel).is_some();
        let adapter = turn.active.playbook.adapter(&order.channel);
        let why = match (order.state, adapter) {
            (OrderState::Taken, _) => "no result was reported in time".to_owned(),
            (_, Some(adapter)) if order.is_doubtful && adapter.is_at_most_once() => {
                return self.end_doubtful_order(key, turn, outcome);
            }
            (_, None) => format!("channel {} has no adapter any more", order.channel),
            (_, Some(adapter)) if turn.now < order.give_up_at => {
                let message = order.hand_out(customer, adapter, turn.now);
                match address {
                    // It is tried again: the address may yet come.
                    None if needs_address => order.reason = Some(NO_ADDRESS.into()),
                    _ => outcome
                        .dispatches
                        .push(OutboundMessage { to: address.map(|it| it.written), ..message }),
                }
                return;
            }
            _ => {
                let last = order.reason.as_deref().unwrap_or("no response was received");
                format!("it was not accepted in time; {last}")
            }
        };
        order.settle(OrderState::Failed, Some(why.into()), turn.now);
        outcome.orders.push(order.clone());
    }

    /// Records the result of an attempt to send an order; `None`: the report is about something else.
    pub(super) fn on_order_dispatched(&mut self, report: &DispatchReport, turn: Turn<'_>) -> Option<Outcome> {
        let known = self.orders().get(&report.contact_id)?;
        let mut outcome = Outcome::unchanged(Reply::Dispatched { recorded: false });
        let is_about_last = report.attempt == known.attempts || report.result == DispatchResult::Sent;
        if known.state != OrderState::Waiting || !is_about_last {
            return Some(outcome);
        }
        let order = self.billing.orders.get_mut(&report.contact_id)?;
        let is_at_most_once = at_most_once::applies(&turn.active.playbook, &order.channel);
        // The result replaces the doubt that its claim recorded.
        order.is_doubtful &= !is_at_most_once;
        let has_moved = order.note_result(&report.result, turn.now);
        if is_at_most_once && order.is_doubtful {
            // It ends in this turn.
            order.next_at = Some(turn.now);
        }
        outcome.changed = true;
        outcome.reply = Reply::Dispatched { recorded: true };
        if has_moved {
            outcome.orders.push(order.clone());
            self.advance_journeys_on_orders(turn, &mut outcome);
        }
        Some(outcome)
    }

    /// Records an order's result. The latest timestamp wins, regardless of arrival order; a report without one counts only if
    /// none is known.
    pub(super) fn on_order_reported(&mut self, report: &OrderReport, turn: Turn<'_>) -> Outcome {
        let at = report.at.unwrap_or(turn.now);
        if let Err(refusal) = plausible_time("at", at, turn.now) {
            return Outcome::unchanged(Reply::Refused(refusal));
        }
        let Some(known) = self.orders().get(&report.order_id) else {
            return Outcome::refused(
                "unknown_order",
                format!("this customer has no order {}", report.order_id),
            );
        };
        let is_newer = known.reported_at.is_none_or(|known| report.at.is_some_and(|at| at > known));
        let state = if report.is_done { OrderState::Done } else { OrderState::Failed };
        let applied = is_newer && known.state != state;
        let mut outcome = Outcome::unchanged(Reply::OrderReported { applied, order: known.into() });
        if !is_newer {
            return outcome;
        }
        let Some(order) = self.billing.orders.get_mut(&report.order_id) else { return outcome };
        order.settle(state, report.reason.as_deref().map(truncate_error), at);
        order.reported_at = Some(at);
        order.code = report.code.as_deref().map(Name::from).or(order.code.take()).filter(|_| report.is_done);
        outcome.changed = true;
        outcome.reply = Reply::OrderReported { applied, order: (&*order).into() };
        if applied {
            outcome.orders.push(order.clone());
            self.advance_journeys_on_orders(turn, &mut outcome);
        }
        self.take_doubtful(&report.order_id);
        outcome
    }
}

impl Order {
    /// Starts an attempt, and schedules a retry in case no result arrives.
    fn hand_out(&mut self, customer: CustomerId, adapter: &Adapter, now: Timestamp) -> OutboundMessage {
        self.attempts += 1;
        self.next_at = Some(now.plus_ms(patience_ms(&self.key, self.attempts, adapter)));
        let about = self.offer.as_ref().or(self.journey.as_ref().map(|way| &way.journey));
        OutboundMessage {
            customer,
            contact_id: self.key.to_string(),
            attempt: self.attempts,
            channel: Name::clone(&self.channel),
            purpose: ORDER.into(),
            offer: Name::clone(about.unwrap_or(&self.order)),
            line: self.line.clone(),
            content: Value::Null,
            script: String::new(),
            to: None,
            instruction: None,
            order: Some(Box::new(self.clone())),
            marks: None,
            traceparent: None,
            is_at_most_once: adapter.is_at_most_once(),
            handed_at: now,
            begin_by: now.plus_ms(adapter.retry_first_ms - adapter.timeout_ms),
            expires_at: self.give_up_at,
        }
    }

    /// Whether it has come further, or to its end.
    fn note_result(&mut self, result: &DispatchResult, now: Timestamp) -> bool {
        match result {
            DispatchResult::Sent => match self.report_within_ms {
                None => self.settle(OrderState::Done, None, now),
                Some(within_ms) => {
                    (self.state, self.reason, self.changed_at) = (OrderState::Taken, None, now);
                    self.next_at = Some(now.plus_ms(within_ms));
                    self.data.clear();
                }
            },
            DispatchResult::NotSent { reason, not_before } => {
                self.reason = Some(truncate_error(reason));
                self.next_at = self.next_at.max(*not_before);
                return false;
            }
            DispatchResult::Doubtful { reason } => {
                (self.reason, self.is_doubtful) = (Some(truncate_error(reason)), true);
                return false;
            }
            DispatchResult::Refused { reason } => {
                let why = truncate_error(&format!("it was refused: {reason}"));
                self.settle(OrderState::Failed, Some(why), now);
            }
        }
        true
    }
}

/// What the data of an order may read: the customer, the offer that was accepted, and the events of the journey.
struct OrderFacts<'a> {
    known: JourneyInputs<'a>,
    cause: &'a OrderCause<'a>,
}

impl Facts for OrderFacts<'_> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.known.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let cause = self.cause;
        match path {
            "channel" => cause.channel.as_deref().map(Scalar::Word),
            "line" => cause.line.as_deref().map(Scalar::Text),
            "price" => cause.price.map(Scalar::Number),
            "sum" => cause.target.map(|target| Scalar::Number(target.sum())),
            "target" => cause.target.map(|target| Scalar::Number(target.at_least)),
            "journey" => cause.journey.as_ref().map(|way| Scalar::Text(&way.journey)),
            _ => {
                let offer = cause.offer?;
                match path {
                    "offer" => Some(Scalar::Word(&offer.id)),
                    "family" => Some(Scalar::Word(&offer.family)),
                    "group" => Some(Scalar::Word(&offer.group)),
                    "owner" => Some(Scalar::Word(&offer.owner)),
                    "purpose" => Some(Scalar::Word(&offer.purpose)),
                    "kind" => Some(Scalar::Word(offer.kind.word())),
                    _ => None,
                }
            }
        }
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        let (_, value) = self.cause.event.iter().find(|(field, _)| **field == *path)?;
        Scalar::of(value)
    }

    fn owns(&self, product: &str) -> bool {
        self.known.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.known.responded(past)
    }

    fn now(&self) -> Timestamp {
        self.known.now()
    }
}

fn to_value(scalar: Scalar<'_>) -> Value {
    match scalar {
        Scalar::Bool(value) => Value::Bool(value),
        Scalar::Int(value) => Value::Int(value),
        Scalar::Number(value) => Value::Number(value),
        Scalar::Text(text) | Scalar::Word(text) => Value::Text(text.to_owned()),
        Scalar::Time(at) => Value::Text(at.to_string()),
    }
}
