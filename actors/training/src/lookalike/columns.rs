//! A sample of customers as one bit set per feature, so that a condition is counted 64 customers at a time.

use super::condition::{Condition, Feature};
use playbook::{Name, TagNumber, TagValue};

const WORD_BITS: usize = u64::BITS as usize;

/// What a search reads of a customer.
#[derive(Clone, Debug, Default)]
pub struct Profile {
    /// The tags that models may use, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// The owned products that may be conditions, sorted.
    pub products: Vec<Name>,
}

/// A feature's index, and whether a customer has to have it.
pub(super) type Literal = (usize, bool);

/// Customers, by their position in a sample.
#[derive(Clone, Debug, Default)]
pub(super) struct CustomerSet(Vec<u64>);

/// The customers who have each feature.
#[derive(Debug, Default)]
pub(super) struct Columns {
    /// Those of tags by number, then the products by name.
    pub features: Vec<Feature>,
    pub columns: Vec<CustomerSet>,
    pub everybody: CustomerSet,
    customer_count: usize,
}

/// A number of customers, and of seeds among them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SeedCount {
    pub total: f64,
    pub seeds: f64,
}

impl Columns {
    pub fn new(features: Vec<Feature>) -> Columns {
        Columns { columns: vec![CustomerSet::default(); features.len()], features, ..Columns::default() }
    }

    pub fn push(&mut self, profile: &Profile) {
        let position = self.customer_count;
        self.customer_count += 1;
        self.everybody.push(position, true);

        // Features, tags and products are all sorted, so one pass joins them.
        let mut tags = &profile.tags[..];
        let mut products = &profile.products[..];
        for (feature, column) in self.features.iter().zip(&mut self.columns) {
            let has_feature = match feature {
                Feature::Tag(tag, test) => {
                    while tags.first().is_some_and(|(number, _)| number < tag) {
                        tags = &tags[1..];
                    }
                    tags.first().is_some_and(|(number, value)| number == tag && test.matches(value))
                }
                Feature::Owns(product) => {
                    while products.first().is_some_and(|owned| owned < product) {
                        products = &products[1..];
                    }
                    products.first() == Some(product)
                }
            };
            column.push(position, has_feature);
        }
    }

    /// Those of `customers` who satisfy all literals.
    pub fn select(&self, customers: &CustomerSet, literals: &[Literal]) -> CustomerSet {
        let mut selected = customers.clone();
        for (feature, holds) in literals {
            selected.retain(&self.columns[*feature], *holds);
        }
        selected
    }

    pub fn conditions(&self, literals: &[Literal]) -> Vec<Condition> {
        let condition = |&(ix, holds): &Literal| Condition { feature: self.features[ix].clone(), holds };
        literals.iter().map(condition).collect()
    }
}

impl CustomerSet {
    pub fn contains(&self, position: usize) -> bool {
        self.0[position / WORD_BITS] >> (position % WORD_BITS) & 1 == 1
    }

    /// Removes the customers of `other`.
    pub fn remove(&mut self, other: &CustomerSet) {
        self.retain(other, false);
    }

    pub fn count(&self, seeds: &CustomerSet) -> SeedCount {
        self.count_within(self, seeds)
    }

    /// Counts the customers who are in both sets.
    pub fn count_within(&self, other: &CustomerSet, seeds: &CustomerSet) -> SeedCount {
        let mut total = 0;
        let mut seed_count = 0;
        for ((own, other), seeds) in self.0.iter().zip(&other.0).zip(&seeds.0) {
            total += (own & other).count_ones();
            seed_count += (own & other & seeds).count_ones();
        }
        SeedCount { total: total.into(), seeds: seed_count.into() }
    }

    fn retain(&mut self, other: &CustomerSet, is_in_other: bool) {
        for (own, other) in self.0.iter_mut().zip(&other.0) {
            *own &= if is_in_other { *other } else { !other };
        }
    }

    /// Appends a customer, whose `position` must follow the previous one.
    fn push(&mut self, position: usize, is_member: bool) {
        if position.is_multiple_of(WORD_BITS) {
            self.0.push(0);
        }
        self.0[position / WORD_BITS] |= u64::from(is_member) << (position % WORD_BITS);
    }
}

impl FromIterator<bool> for CustomerSet {
    fn from_iter<I: IntoIterator<Item = bool>>(memberships: I) -> Self {
        let mut set = CustomerSet::default();
        for (position, is_member) in memberships.into_iter().enumerate() {
            set.push(position, is_member);
        }
        set
    }
}

impl SeedCount {
    /// The customers who are not in `part`.
    pub fn without(self, part: SeedCount) -> SeedCount {
        SeedCount { total: self.total - part.total, seeds: self.seeds - part.seeds }
    }

    pub fn rate(self) -> f64 {
        self.seeds / self.total
    }
}
