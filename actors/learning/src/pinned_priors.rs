//! The priors that a table's weights are relative to.
//!
//! Learned tiers predict the difference from an offer's prior, so an edit of the prior would shift what they have learned. Once an offer
//! has enough outcomes, its prior is therefore pinned: training and scoring use that copy, and only `bayes` follows the playbook.

use crate::InteractionTable;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// With fewer outcomes, a corrected prior is worth more than what has been learned.
const OUTCOMES_MIN: u32 = 100;

/// Since `ClusterVersion::V2`: an offer's priors at the time when they were pinned.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PinnedPrior {
    pub pinned_at: Timestamp,
    default: f64,
    by_channel: Vec<(Name, f64)>,
}

impl PinnedPrior {
    pub fn in_channel(&self, channel: &str) -> f64 {
        let specific = self.by_channel.iter().find(|(name, _)| **name == *channel);
        specific.map_or(self.default, |(_, prior)| *prior)
    }

    pub(crate) fn differs_from(&self, offer: &Offer) -> bool {
        self.default != offer.prior_default || self.by_channel[..] != offer.prior[..]
    }
}

impl InteractionTable {
    pub fn pinned_prior(&self, offer: &str) -> Option<&PinnedPrior> {
        self.supplement.safeguards.as_ref()?.pinned_priors.get(offer)
    }

    /// The offers with enough outcomes that an edit can disturb their weights.
    pub fn learned_offers(&self) -> impl Iterator<Item = &Name> {
        let outcomes = self.body.offers.keys().zip(&self.supplement.outcomes_by_offer);
        outcomes.filter(|(_, count)| **count >= OUTCOMES_MIN).map(|(offer, _)| offer)
    }
}

/// The pinned priors of the table after `previous`, given the outcomes of each of its offers.
pub fn pin_priors<'a>(
    outcomes: impl Iterator<Item = (&'a Name, &'a u32)>,
    previous: Option<&InteractionTable>,
    playbook: &Playbook,
    now: Timestamp,
) -> BTreeMap<Name, PinnedPrior> {
    let pinned = outcomes.filter_map(|(id, count)| {
        let prior = previous.and_then(|table| table.pinned_prior(id)).cloned().or_else(|| {
            let offer = playbook.offer(id).filter(|_| *count >= OUTCOMES_MIN)?;
            Some(PinnedPrior {
                pinned_at: now,
                default: offer.prior_default,
                by_channel: offer.prior.to_vec(),
            })
        })?;
        Some((Name::clone(id), prior))
    });
    pinned.collect()
}
