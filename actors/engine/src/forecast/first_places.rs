//! The offers that could come first for a customer, and those that do under two models.

use crate::decision::context::DecisionContext;
use crate::decision::decide;
use crate::decision::ranking::arbitration::own_value;
use crate::decision::ranking::kernel::Kernel;
use crate::effects::Basis;
use crate::forecast::offer_screen::simulated_env;
use crate::forecast::preflight::channels;
use crate::profile::context::DecisionInputs;
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use learning::binary_features::CUSTOMERS_MIN;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::sort::SharedSort;
use playbook::index::bits::Bits;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Rule, Timestamp};
use std::collections::BTreeMap;

/// The gains that are listed, and the losses.
const SHIFTS_MAX: usize = 5;

/// The offers that have not ended and whose rules hold, for a customer who consents to profiling.
pub fn eligible_offers(
    customer: &Customer,
    active: &PlaybookState,
    now: Timestamp,
    revision: Revision,
) -> Bits {
    let playbook = &active.playbook;
    let index = &playbook.index;
    let request = DecisionRequest::new(ANY_CHANNEL, Direction::Inbound);
    let mut cx = DecisionContext::new(customer, playbook, &request, &simulated_env(active, now, revision));
    cx.inputs.basis = Basis::Full;

    let is_current = |ix: &u32| playbook.offers[*ix as usize].valid.to().is_none_or(|end| now < end);
    let mut eligible = Bits::empty(index.offer_count);
    for class in index.validity_classes.iter().filter(|class| is_current(&class.representative)) {
        class.members.add_to(&mut eligible, index.offer_count);
    }
    index.rules.unindexed.iter().filter(is_current).for_each(|ix| eligible.insert(ix));

    for unmet in Kernel::for_current_thread().unmet_rules(&cx) {
        eligible.subtract(&unmet);
    }
    eligible
}

/// The result of each value formula that is not constant, by its number in the playbook's index.
pub fn varying_values(customer: &Customer, playbook: &Playbook, now: Timestamp) -> Vec<(u32, f64)> {
    let request = DecisionRequest::new(ANY_CHANNEL, Direction::Inbound);
    let inputs = DecisionInputs::new(customer, playbook, &request, Basis::Full, now);

    let index = &playbook.index.values;
    let mut values = vec![None; index.formulas as usize];
    for ix in index.varying.iter() {
        let offer = &playbook.offers[ix as usize];
        values[index.formula_of[&ix] as usize]
            .get_or_insert_with(|| own_value(&inputs.with_offer(offer), offer));
    }
    (0..).zip(values).filter_map(|(formula, value)| Some((formula, value?.ok()?))).collect()
}

/// The offers whose share of these customers' first places changes most, with the shares before and after, the largest gain first.
/// An offer whose rules read a private tag is not named.
pub fn largest_shifts(
    customers: &[Customer],
    states: [&PlaybookState; 2],
    now: Timestamp,
    revision: Revision,
) -> Vec<(Name, [f64; 2])> {
    let playbook = &states[0].playbook;
    let channels = channels(playbook);
    let mut counts: BTreeMap<Name, [usize; 2]> = BTreeMap::new();
    for (ix, state) in states.into_iter().enumerate() {
        let env = simulated_env(state, now, revision);
        for (customer, channel) in customers.iter().zip(channels.iter().cycle()) {
            let items =
                decide(customer, playbook, &DecisionRequest::new(channel.clone(), Direction::Inbound), &env)
                    .decision
                    .items;
            // Exploration may have put another offer first.
            if let Some(best) = items.iter().rev().max_by(|a, b| a.priority.total_cmp(&b.priority)) {
                counts.entry(best.offer.clone()).or_default()[ix] += 1;
            }
        }
    }

    counts.retain(|id, [before, after]| {
        before.abs_diff(*after) >= CUSTOMERS_MIN
            && !playbook.offer(id).into_iter().flat_map(Offer::rules).any(Rule::reads_private_tag)
    });
    let share = |count: usize| (100.0 * count as f64 / customers.len() as f64).round() / 100.0;
    let mut shifts = Vec::from_iter(counts.into_iter().map(|(offer, counts)| (offer, counts.map(share))));
    shifts.shared_sort_by(|(_, a), (_, b)| (b[1] - b[0]).total_cmp(&(a[1] - a[0])));
    if shifts.len() > 2 * SHIFTS_MAX {
        shifts.drain(SHIFTS_MAX..shifts.len() - SHIFTS_MAX);
    }
    shifts
}
