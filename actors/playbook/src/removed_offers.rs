//! Offers that the playbook no longer has. A customer who was presented one can still accept it, on its last terms.

use crate::offer::Offer;
use crate::orders::OrderTemplate;
use crate::{Name, Playbook};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A removed offer with its orders, which a rollback may have removed too.
#[derive(Debug)]
pub struct RemovedOffer {
    pub offer: Offer,
    pub orders: BTreeMap<Name, OrderTemplate>,
}

impl Playbook {
    /// Copies the removed offers whose acceptance involves a cost, a partner payment, an order, its texts or qualifying events.
    pub fn removed_offers(&self, is_removed: &dyn Fn(&Name) -> bool) -> Vec<Arc<RemovedOffer>> {
        let copy = |offer: &Offer| {
            let extras = offer.extras.as_ref()?;
            let has_money = extras.cost.or(extras.partner_pays).is_some();
            let has_acceptance_effects = has_money
                || extras.order.is_some()
                || extras.catalogue.is_some()
                || extras.accepted_by.is_some()
                || !extras.order_texts.is_empty();
            let reversal = offer.accepted_by().and_then(|rule| rule.on_reversal.as_ref());
            let names = extras.order.iter().chain(reversal);
            let orders = names.filter_map(|id| Some((Name::clone(id), self.orders.get(id)?.clone())));
            (has_acceptance_effects && is_removed(&offer.id))
                .then(|| Arc::new(RemovedOffer { offer: offer.clone(), orders: orders.collect() }))
        };
        self.offers.iter().filter_map(copy).collect()
    }
}
