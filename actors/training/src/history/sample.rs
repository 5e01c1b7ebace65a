//! The customers that history is learned from, in bounded memory.

use super::columns::Column;
use crate::sampling::TAGS_MAX;
use learning::history::Pool;
use playbook::index::bits::Bits;
use playbook::{Name, Playbook, TagNumber, TagValue};
use smallvec::SmallVec;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

const CUSTOMERS_MAX: usize = 100_000;
/// Pairs of customer and product.
const PURCHASES_MAX: usize = 2_000_000;
const RESPONSES_MAX: usize = 60_000;
/// The first customers are kept whether or not they have bought anything, so they stand for all.
const REPRESENTATIVE_MAX: usize = 50_000;
/// The customers whose lists are computed, to weigh the components and to set their levels.
pub(super) const JUDGED_MAX: usize = 2_000;
/// The customers that the bins of tags are derived from.
const BINNED_CUSTOMERS: usize = 2_048;

type Tags = Vec<(TagNumber, TagValue)>;

/// What is known of a customer who consents to profiling. Days count from 1970, in UTC.
#[derive(Clone, Debug, Default)]
pub struct CustomerHistory {
    /// A hash of the customer's id.
    pub hash: u64,
    /// The tags that models may use, sorted by number.
    pub tags: Tags,
    /// Each product with the days on which it was bought, ascending.
    pub purchases: Vec<(Name, Vec<i32>)>,
    /// The latest of those days that a file or an event has reported. Acceptances continue when a feed stops.
    pub last_reported_day: Option<i32>,
    /// The offer, the day and whether it was accepted.
    pub responses: Vec<(Name, i32, bool)>,
    /// The indices of the offers whose rules hold, while the sample [needs them](HistorySample::needs_eligibility). `None` stands for all.
    pub eligible: Option<Bits>,
    /// As long, too: the results of the value formulas that are not constant, by their numbers in the playbook's index.
    pub values: Vec<(u32, f64)>,
}

/// Collects customers until it is full, and then [trains](HistorySample::train) a table.
pub struct HistorySample {
    pub(super) playbook: Arc<Playbook>,
    /// The playbook's offers in their order, and then other products.
    pub(super) products: Vec<Name>,
    product_numbers: HashMap<Name, u32>,
    pub(super) customers: Vec<SampledCustomer>,
    pub(super) columns: Vec<Column>,
    /// The tags of the first customers, by index, until the columns have been derived from them.
    pending_tags: Option<BTreeMap<usize, Tags>>,
    /// The customers with responses.
    pub(super) responders: Vec<CustomerHistory>,
    /// The customers with a purchase or a response.
    pub(super) customer_count: usize,
    pub(super) purchase_count: usize,
    pub(super) response_count: usize,
    pub(super) last_reported_day: Option<i32>,
    /// The tags in the examples of all responses.
    response_tags: usize,
    /// The sum and the count of each formula's [results](CustomerHistory::values).
    value_sums: HashMap<u32, (f64, f64)>,
}

pub(super) struct SampledCustomer {
    /// The days of each product, sorted by its number.
    pub purchases: Vec<(u32, SmallVec<i32, 4>)>,
    /// By column.
    pub bins: Vec<u8>,
    pub eligible: Option<Bits>,
}

impl SampledCustomer {
    pub fn last_purchase_before(&self, product: u32, day: i32) -> Option<i32> {
        let position = self.purchases.binary_search_by_key(&product, |(product, _)| *product).ok()?;
        self.purchases[position].1.iter().copied().rfind(|bought| *bought < day)
    }
}

impl HistorySample {
    pub fn new(playbook: Arc<Playbook>) -> HistorySample {
        let products: Vec<Name> = playbook.offers.iter().map(|offer| Name::clone(&offer.id)).collect();
        HistorySample {
            playbook,
            product_numbers: products.iter().cloned().zip(0..).collect(),
            products,
            customers: Vec::new(),
            columns: Vec::new(),
            pending_tags: Some(BTreeMap::new()),
            responders: Vec::new(),
            customer_count: 0,
            purchase_count: 0,
            response_count: 0,
            last_reported_day: None,
            response_tags: 0,
            value_sums: HashMap::new(),
        }
    }

    pub fn is_full(&self) -> bool {
        self.customer_count >= CUSTOMERS_MAX || self.purchase_count >= PURCHASES_MAX
    }

    /// Whether it still takes customers without a history.
    pub fn needs_everybody(&self) -> bool {
        self.customers.len() < REPRESENTATIVE_MAX
    }

    pub fn needs_eligibility(&self) -> bool {
        self.customers.len() < JUDGED_MAX
    }

    pub(super) fn representative(&self) -> &[SampledCustomer] {
        &self.customers[..self.customers.len().min(REPRESENTATIVE_MAX)]
    }

    pub(super) fn judged(&self) -> &[SampledCustomer] {
        &self.customers[..self.customers.len().min(JUDGED_MAX)]
    }

    /// An offer's value for the average customer, if it has one.
    pub(super) fn mean_value(&self, offer_ix: usize) -> Option<f64> {
        self.playbook.offers[offer_ix].value.as_ref()?.constant().or_else(|| {
            let formula = self.playbook.index.values.formula_of.get(&(offer_ix as u32))?;
            self.value_sums.get(formula).map(|(sum, count)| sum / count).filter(|mean| mean.is_finite())
        })
    }

    /// Keeps what may be learned from, as far as there is room.
    pub fn add(&mut self, mut customer: CustomerHistory) {
        let playbook = &self.playbook;
        customer
            .purchases
            .retain(|(product, days)| playbook.is_learnable_product(product) && !days.is_empty());
        let has_room = self.response_count < RESPONSES_MAX && self.response_tags < TAGS_MAX;
        customer.responses.retain(|(offer, ..)| {
            has_room
                && playbook.offer(offer).and_then(Pool::of).is_some()
                && playbook.is_learnable_product(offer)
        });
        if self.is_full() {
            return;
        }

        for (formula, value) in std::mem::take(&mut customer.values) {
            let (sum, count) = self.value_sums.entry(formula).or_default();
            (*sum, *count) = (*sum + value, *count + 1.0);
        }
        self.last_reported_day = self.last_reported_day.max(customer.last_reported_day);
        self.customer_count += usize::from(!customer.purchases.is_empty() || !customer.responses.is_empty());
        if !customer.purchases.is_empty() || self.needs_everybody() {
            self.add_customer(&customer);
        }
        if !customer.responses.is_empty() {
            self.response_count += customer.responses.len();
            self.response_tags += customer.responses.len() * customer.tags.len();
            self.responders.push(customer);
        }
    }

    fn add_customer(&mut self, customer: &CustomerHistory) {
        let mut purchases = Vec::with_capacity(customer.purchases.len());
        for (product, days) in &customer.purchases {
            let number = *self.product_numbers.entry(Name::clone(product)).or_insert_with(|| {
                self.products.push(Name::clone(product));
                self.products.len() as u32 - 1
            });
            purchases.push((number, SmallVec::from(&days[..])));
        }
        self.purchase_count += purchases.len();
        purchases.sort_unstable_by_key(|(product, _)| *product);
        let bins = self.columns.iter_mut().map(|column| column.add(&customer.tags)).collect();
        self.customers.push(SampledCustomer { purchases, bins, eligible: customer.eligible.clone() });

        if let Some(pending) = self.pending_tags.as_mut().filter(|_| !customer.tags.is_empty()) {
            pending.insert(self.customers.len() - 1, customer.tags.clone());
            if pending.len() >= BINNED_CUSTOMERS {
                self.derive_columns();
            }
        }
    }

    /// Fixes the columns, unless that has been done.
    pub(super) fn derive_columns(&mut self) {
        let Some(pending) = self.pending_tags.take() else { return };
        self.columns = Column::derive(&Vec::from_iter(pending.values().map(Vec::as_slice)));

        for (ix, customer) in self.customers.iter_mut().enumerate() {
            let tags = pending.get(&ix).map_or(&[][..], Vec::as_slice);
            customer.bins = self.columns.iter_mut().map(|column| column.add(tags)).collect();
        }
    }
}
