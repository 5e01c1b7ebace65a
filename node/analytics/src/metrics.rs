//! Metrics of reports and learning.

use learning::PriorTable;
use learning::tiers::TierFault;
use metrics::{counter, gauge};
use playbook::ModelChoice;

storage::declare_metrics! {
    counter COUNTED_TURNS = "node_counted_turns_total",
        "turns of the fact log that this node aggregated for reports and outcome counts";
    counter EXPIRED_INPUTS = "node_learning_expired_inputs_total",
        "reads of training examples that were skipped because their inputs had expired";
    gauge DRIFTED_RATES = "node_drifted_rates",
        "rates of offers, channels, segments and arms that deviate from their baseline; 0 on nodes that do \
         not count results";
    gauge LEARNED_MODEL = "node_learned_model_decides",
        "1 while the learned interaction model scores offers, 0 while priors and affinities do";
    gauge LEARNING_TIER = "node_learning_rung_decides",
        "1 for the active model tier: bayes, interactions, touchpoint or trees; and central or incremental";
    gauge LEARNING_FAULT = "node_learning_rung_fault",
        "1 while the preferred model tier is missing, broken, slow or drifting, and a lower tier is used";
}

/// Counts turns that this node has added up.
pub(crate) fn count_turns(count: usize) {
    counter!(COUNTED_TURNS).increment(count as u64);
}

pub(crate) fn count_expired_inputs() {
    counter!(EXPIRED_INPUTS).increment(1);
}

/// Whether the learned model decides on this node.
pub(crate) fn set_learned_model(decides: bool) {
    gauge!(LEARNED_MODEL).set(f64::from(u8::from(decides)));
}

/// Sets the gauges for this node's active model tier and for faults of higher tiers.
pub(crate) fn set_learning_tiers(priors: &PriorTable) {
    for tier in ModelChoice::ALL.into_iter().filter(|tier| *tier != ModelChoice::Auto) {
        gauge!(LEARNING_TIER, "rung" => tier.word()).set(f64::from(u8::from(priors.decides_by(tier))));
    }
    gauge!(LEARNING_TIER, "rung" => "incremental").set(f64::from(u8::from(priors.effects().is_some())));
    for fault in TierFault::ALL {
        let is_on = priors.fallback().is_some_and(|fallback| fallback.fault == fault)
            || priors.effects_fault() == Some(fault);
        gauge!(LEARNING_FAULT, "fault" => fault.word()).set(f64::from(u8::from(is_on)));
    }
}

/// Rates of reports that left what they were.
pub(crate) fn set_drifted_rates(count: usize) {
    gauge!(DRIFTED_RATES).set(count as f64);
}
