//! Two playbooks side by side on the same customers: which offers rank first, their expected value, and who is underserved.
//!
//! Each customer gets a decision in every channel, as in a preflight. Exploration is ignored.

use crate::decision::ranking::arbitration::value_from_inputs;
use crate::effects::{Decision, Item};
use crate::forecast::coverage::Coverage;
use crate::forecast::preflight::channels;
use crate::profile::context::DecisionInputs;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::{Name, Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Accumulates the comparison one customer at a time. Each pair is `[baseline, candidate]`.
pub struct PlaybookComparison {
    pub playbooks: [Arc<Playbook>; 2],
    /// The underserved customers under each playbook.
    pub coverage: [Coverage; 2],
    pub customers: u64,
    /// Decisions under each playbook.
    pub decisions: u64,
    /// The number of decisions whose top offer differs.
    pub changed: u64,
    /// By top offer; `None`: the decision has no offer.
    pub offers: BTreeMap<Option<Name>, [TopOfferSums; 2]>,
}

/// Sums over the decisions in which one offer ranks first.
#[derive(Clone, Copy, Debug, Default)]
pub struct TopOfferSums {
    pub decisions: u64,
    /// The sum of propensities.
    pub acceptances: f64,
    /// The sum of propensity times value, in the baseline's KPI and in the candidate's.
    pub values: [f64; 2],
}

impl PlaybookComparison {
    /// Compares a baseline and a candidate in the candidate's channels.
    pub fn new(playbooks: [PlaybookState; 2], revision: Revision) -> Self {
        let channels = channels(&playbooks[1].playbook);
        PlaybookComparison {
            playbooks: playbooks.each_ref().map(|active| Arc::clone(&active.playbook)),
            coverage: playbooks.map(|active| Coverage::new(active, &channels, revision)),
            customers: 0,
            decisions: 0,
            changed: 0,
            offers: BTreeMap::new(),
        }
    }

    /// Counts a customer under both playbooks.
    pub fn count(&mut self, mut customer: Customer, now: Timestamp) {
        let [before, after] = [0, 1].map(|side| {
            customer.refresh(&self.playbooks[side], now);
            let decisions = self.coverage[side].count(&customer, now);
            Vec::from_iter(decisions.iter().map(|decision| self.count_top_offer(side, &customer, decision)))
        });
        self.customers += 1;
        self.decisions += after.len() as u64;
        self.changed += before.iter().zip(&after).filter(|(before, after)| before != after).count() as u64;
    }

    fn count_top_offer(&mut self, side: usize, customer: &Customer, decision: &Decision) -> Option<Name> {
        let top = decision.items.iter().rev().max_by(|a, b| a.priority.total_cmp(&b.priority));
        let offer = top.map(|item| Name::clone(&item.offer));
        let sums = &mut self.offers.entry(offer.clone()).or_default()[side];
        sums.decisions += 1;
        let top = top?;
        sums.acceptances += top.propensity;
        for (sum, playbook) in sums.values.iter_mut().zip(&self.playbooks) {
            let is_own_kpi = playbook.kpi == self.playbooks[side].kpi;
            let value =
                if is_own_kpi { Some(top.value) } else { value_in(playbook, top, customer, decision) };
            *sum += top.propensity * value.unwrap_or_default();
        }
        offer
    }
}

/// An item's value in the KPI of the other playbook.
fn value_in(playbook: &Playbook, item: &Item, customer: &Customer, decision: &Decision) -> Option<f64> {
    let request = &DecisionRequest::new(Name::clone(&decision.channel), Direction::Inbound);
    let basis = decision.basis;
    let now = decision.at;
    let offer = playbook.offer(&item.offer);
    value_from_inputs(
        &DecisionInputs::new(customer, playbook, request, basis, now).with_offer(offer?),
        offer?,
    )
    .ok()
}
