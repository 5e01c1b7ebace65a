//! Counts the customers whom a change of rules or values leaves without any offer.
//!
//! Offers that the change removes or ends do not count, since their author has named each of them.

use crate::effects::Basis;
use crate::forecast::impact::{has_same_targeting, qualifies};
use crate::profile::context::DecisionInputs;
use crate::state::Customer;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::offer::{Offer, OfferKind};
use playbook::{Formula, Playbook, Rule, Timestamp};
use std::sync::Arc;

pub struct LostOffers {
    /// The playbooks before and after the change.
    playbooks: [Arc<Playbook>; 2],
    /// The positions of the offers to try in each.
    offers: [Vec<usize>; 2],
    /// Those of the first playbook that are taken to stay, because the count would reveal the private tags that they read in the second.
    unjudged: Vec<usize>,
    request: DecisionRequest,
    pub customers: u64,
    /// The customers who qualify for an offer before the change.
    pub with_offer: u64,
    pub losing_all: u64,
}

impl LostOffers {
    /// `None` if no offer is targeted or valued differently.
    pub fn new(playbooks: [Arc<Playbook>; 2], now: Timestamp) -> Option<LostOffers> {
        let [before, after] = &playbooks;
        let is_on_sale = |offer: &Offer| {
            matches!(offer.kind, OfferKind::Offer | OfferKind::Retention)
                && offer.valid.to().is_none_or(|end| now < end)
        };
        let is_live = |offer: &Offer| is_on_sale(offer) && !offer.is_worthless();
        let reads_private = |offer: &Offer| {
            let mut tags = offer
                .rules()
                .flat_map(Rule::reads_tags)
                .chain(offer.value.iter().flat_map(Formula::reads_tags));
            tags.any(|tag| {
                playbooks.iter().any(|playbook| playbook.tags.get(&tag).is_some_and(|tag| tag.private))
            })
        };

        let (mut staying, mut unjudged, mut has_change) = (Vec::new(), Vec::new(), false);
        for (ix, offer) in before.offers.iter().enumerate().filter(|(_, offer)| is_live(offer)) {
            let Some(next) = after.offer(&offer.id).filter(|next| is_on_sale(next)) else { continue };
            has_change |= !has_same_targeting(offer, next);
            staying.push(ix);
            unjudged.extend((is_live(next) && reads_private(next)).then_some(ix));
        }
        let judged =
            after.offers.iter().enumerate().filter(|(_, offer)| is_live(offer) && !reads_private(offer));
        let judged = judged.map(|(ix, _)| ix).collect();

        has_change.then(|| LostOffers {
            playbooks,
            offers: [staying, judged],
            unjudged,
            request: DecisionRequest::new("", Direction::Outbound),
            customers: 0,
            with_offer: 0,
            losing_all: 0,
        })
    }

    /// Counts a customer, who must be refreshed to `now`.
    pub fn count(&mut self, customer: &Customer, now: Timestamp) {
        let has_any = |playbook: &Playbook, offers: &[usize]| {
            let inputs = DecisionInputs::new(customer, playbook, &self.request, Basis::Full, now);
            offers.iter().any(|ix| qualifies(&playbook.offers[*ix], &inputs))
        };
        let [before, after] = &self.playbooks;
        let has_offer = has_any(before, &self.offers[0]);
        let loses_all = has_offer && !has_any(after, &self.offers[1]) && !has_any(before, &self.unjudged);

        self.customers += 1;
        self.with_offer += u64::from(has_offer);
        self.losing_all += u64::from(loses_all);
    }
}
