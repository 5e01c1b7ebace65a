//! The customers that history is learned from, in bounded memory.

use crate::sampling::TAGS_MAX;
use learning::binary_features::{BinaryFeature, TagTest, active_features_of, derive_features};
use playbook::index::bits::Bits;
use playbook::{Name, Playbook, TagNumber, TagValue};
use smallvec::SmallVec;
use std::collections::HashMap;
use std::sync::Arc;

const CUSTOMERS_MAX: usize = 100_000;
/// Pairs of customer and product.
const PURCHASES_MAX: usize = 2_000_000;
const RESPONSES_MAX: usize = 60_000;
/// The tests of tags that an offer's buyers may differ in, and the customers that they are derived from.
const FEATURES_MAX: usize = 2_048;
const FEATURE_CUSTOMERS: usize = 2_048;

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
    /// The offer, the day and whether it was accepted.
    pub responses: Vec<(Name, i32, bool)>,
}

/// Collects customers until it is full, and then [trains](HistorySample::train) a table.
pub struct HistorySample {
    pub(super) playbook: Arc<Playbook>,
    /// The playbook's offers in their order, and then other products.
    pub(super) products: Vec<Name>,
    product_numbers: HashMap<Name, u32>,
    pub(super) buyers: Vec<Buyer>,
    pub(super) features: Vec<BinaryFeature>,
    /// The tags of the first buyers, by index, until the features have been derived from them.
    pending_tags: Option<Vec<(usize, Tags)>>,
    /// The customers with responses.
    pub(super) responders: Vec<CustomerHistory>,
    pub(super) customer_count: usize,
    pub(super) purchase_count: usize,
    pub(super) response_count: usize,
    /// The tags in the examples of all responses.
    response_tags: usize,
}

/// A customer with purchases.
pub(super) struct Buyer {
    /// The product's number, and the days.
    pub purchases: Vec<(u32, SmallVec<[i32; 4]>)>,
    /// The active ones of [`HistorySample::features`].
    pub features: Bits,
}

impl HistorySample {
    pub fn new(playbook: Arc<Playbook>) -> HistorySample {
        let products: Vec<Name> = playbook.offers.iter().map(|offer| Name::clone(&offer.id)).collect();
        HistorySample {
            playbook,
            product_numbers: products.iter().cloned().zip(0..).collect(),
            products,
            buyers: Vec::new(),
            features: Vec::new(),
            pending_tags: Some(Vec::new()),
            responders: Vec::new(),
            customer_count: 0,
            purchase_count: 0,
            response_count: 0,
            response_tags: 0,
        }
    }

    pub fn is_full(&self) -> bool {
        self.customer_count >= CUSTOMERS_MAX || self.purchase_count >= PURCHASES_MAX
    }

    /// Keeps what may be learned from, as far as there is room.
    pub fn add(&mut self, mut customer: CustomerHistory) {
        let playbook = &self.playbook;
        customer
            .purchases
            .retain(|(product, days)| playbook.is_learnable_product(product) && !days.is_empty());
        let has_room = self.response_count < RESPONSES_MAX && self.response_tags < TAGS_MAX;
        customer.responses.retain(|(offer, ..)| {
            has_room && playbook.offer(offer).is_some() && playbook.is_learnable_product(offer)
        });
        if self.is_full() || customer.purchases.is_empty() && customer.responses.is_empty() {
            return;
        }

        self.customer_count += 1;
        if !customer.purchases.is_empty() {
            self.add_buyer(&customer);
        }
        if !customer.responses.is_empty() {
            self.response_count += customer.responses.len();
            self.response_tags += customer.responses.len() * customer.tags.len();
            self.responders.push(customer);
        }
    }

    fn add_buyer(&mut self, customer: &CustomerHistory) {
        let mut purchases = Vec::with_capacity(customer.purchases.len());
        for (product, days) in &customer.purchases {
            let number = *self.product_numbers.entry(Name::clone(product)).or_insert_with(|| {
                self.products.push(Name::clone(product));
                self.products.len() as u32 - 1
            });
            purchases.push((number, SmallVec::from_slice(days)));
        }
        self.purchase_count += purchases.len();
        self.buyers.push(Buyer { purchases, features: self.active_features(&customer.tags) });

        if let Some(pending) = self.pending_tags.as_mut().filter(|_| !customer.tags.is_empty()) {
            pending.push((self.buyers.len() - 1, customer.tags.clone()));
            if pending.len() >= FEATURE_CUSTOMERS {
                self.derive_features();
            }
        }
    }

    /// Fixes the features, unless that has been done.
    pub(super) fn derive_features(&mut self) {
        let Some(pending) = self.pending_tags.take() else { return };
        let inputs: Vec<_> = pending.iter().map(|(_, tags)| (None, &tags[..])).collect();
        self.features = derive_features(&inputs, FEATURES_MAX);
        self.features.retain(|feature| !matches!(feature, BinaryFeature::Tag(_, TagTest::Known)));

        for (buyer, tags) in &pending {
            self.buyers[*buyer].features = self.active_features(tags);
        }
    }

    fn active_features(&self, tags: &[(TagNumber, TagValue)]) -> Bits {
        let mut active = Bits::empty(self.features.len());
        active_features_of(&self.features, "", tags)
            .into_iter()
            .for_each(|feature| active.insert(feature.into()));
        active
    }
}
