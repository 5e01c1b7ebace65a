//! Pools of offers. A prior sets a pool's level, and sales set only the ratios within it.

use playbook::Playbook;
use playbook::lawful::is_service;
use playbook::offer::{Offer, OfferKind};
use std::collections::HashMap;

/// Offers of one kind with the same prior, in one catalogue or else in one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pool<'a> {
    prior_bits: u64,
    kind: &'static str,
    members: Members<'a>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Members<'a> {
    Catalogue(&'a str),
    Group(&'a str),
    /// A journey or a campaign chooses who sees this offer, so its sales can't be compared with others.
    Alone(&'a str),
}

impl<'a> Pool<'a> {
    /// `None` for an offer that history never shifts.
    pub fn of(offer: &'a Offer) -> Option<Self> {
        if matches!(offer.kind, OfferKind::Service | OfferKind::Nothing) || is_service(&offer.purpose) {
            return None;
        }

        let is_targeted =
            offer.is_campaign_only() || offer.extras.as_ref().is_some_and(|extras| extras.journey_only);
        let members = match offer.catalogue() {
            Some(catalogue) => Members::Catalogue(catalogue),
            None if is_targeted => Members::Alone(&offer.id),
            None => Members::Group(&offer.group),
        };
        Some(Pool { prior_bits: offer.prior_default.to_bits(), kind: offer.kind.as_str(), members })
    }
}

/// For each offer, the mean of the values in its family, else in its group, else of all. With `has_pools`, only its pool counts.
pub fn family_means<'a>(playbook: &'a Playbook, values: &[Option<f32>], has_pools: bool) -> Vec<Option<f32>> {
    let peers = |offer: &'a Offer| {
        let pool = Pool::of(offer).filter(|_| has_pools);
        [(pool, 0, &*offer.family), (pool, 1, &*offer.group), (pool, 2, "")]
    };

    let mut sums: HashMap<_, (f32, f32)> = HashMap::new();
    for (offer, value) in
        playbook.offers.iter().zip(values).filter_map(|(offer, value)| Some((offer, (*value)?)))
    {
        for key in peers(offer) {
            let (sum, count) = sums.entry(key).or_default();
            (*sum, *count) = (*sum + value, *count + 1.0);
        }
    }

    let mean = |offer| peers(offer).iter().find_map(|key| sums.get(key)).map(|(sum, count)| sum / count);
    playbook.offers.iter().map(mean).collect()
}
