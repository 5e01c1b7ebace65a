//! What a customer owns under a playbook: what has been reported, less the plans that others have succeeded, plus what tags name.

use crate::state::Customer;
use crate::state::profile::holdings::{Holding, Report, ReportKind};
use playbook::{Playbook, Timestamp};

impl Customer {
    pub fn owns(&self, product: &str, playbook: &Playbook, now: Timestamp) -> bool {
        self.is_tagged_owner(product, playbook)
            || self.is_reported_owner(product, now) && self.succeeded_at(product, playbook, now).is_none()
    }

    /// Each product once, in no particular order.
    pub fn owned_products<'a>(
        &'a self,
        playbook: &'a Playbook,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a str> {
        let tagged = move || self.tagged_products(playbook).map(|tagged| tagged.product);
        let distinct = tagged()
            .enumerate()
            .filter(move |(ix, product)| tagged().take(*ix).all(|earlier| earlier != *product));
        let reported = self.reported_products(now).map(|product| &**product).filter(move |product| {
            !self.is_tagged_owner(product, playbook) && self.succeeded_at(product, playbook, now).is_none()
        });
        distinct.map(|(_, product)| product).chain(reported)
    }

    /// Sorted.
    pub fn owned_product_names(&self, playbook: &Playbook, now: Timestamp) -> Vec<playbook::Name> {
        let mut products = Vec::from_iter(self.owned_products(playbook, now).map(playbook::Name::from));
        products.sort_unstable();
        products
    }

    /// Sorted by product.
    pub(crate) fn list_holdings(&self, playbook: &Playbook, now: Timestamp) -> Vec<Holding> {
        let is_open = |holding: &Holding| holding.end.is_none() && holding.source != ReportKind::Upcoming;
        let mut holdings = self.holdings.list(playbook, now);
        for holding in holdings.iter_mut().filter(|holding| is_open(holding)) {
            if !self.is_tagged_owner(&holding.product, playbook) {
                holding.end = self.succeeded_at(&holding.product, playbook, now);
                holding.days[1] =
                    holding.end.map(|end| Report::new(holding.source, end, None, playbook).day());
            }
        }

        for tagged in self.tagged_products(playbook) {
            if !holdings.iter().any(|holding| *holding.product == *tagged.product && is_open(holding)) {
                let product = tagged.product.into();
                let ix = holdings.partition_point(|holding| holding.product <= product);
                holdings.insert(
                    ix,
                    Holding { product, start: None, end: None, source: ReportKind::Tag, days: [None; 2] },
                );
            }
        }
        holdings
    }
}
