//! Metrics of reports and learning.

use learning::PriorTable;
use learning::tiers::TierFault;
use metrics::{counter, describe_counter, describe_gauge, gauge};
use playbook::ModelChoice;

const COUNTED_TURNS: &str = "node_counted_turns_total";
const EXPIRED_INPUTS: &str = "node_learning_expired_inputs_total";
const DRIFTED_RATES: &str = "node_drifted_rates";
const LEARNED_MODEL: &str = "node_learned_model_decides";
const LEARNING_TIER: &str = "node_learning_rung_decides";
const LEARNING_FAULT: &str = "node_learning_rung_fault";

/// Describes these metrics to the recorder.
pub(crate) fn describe() {
    describe_counter!(
        COUNTED_TURNS,
        "turns of the fact log that this node aggregated for reports and outcome counts"
    );
    describe_counter!(
        EXPIRED_INPUTS,
        "reads of training examples that were skipped because their inputs had expired"
    );
    describe_gauge!(
        DRIFTED_RATES,
        "rates of offers, channels, segments and arms that deviate from their baseline; 0 on nodes that do \
         not count results"
    );
    describe_gauge!(
        LEARNED_MODEL,
        "1 while the learned interaction model scores offers, 0 while priors and affinities do"
    );
    describe_gauge!(
        LEARNING_TIER,
        "1 for the active model tier: bayes, interactions, touchpoint or trees; and central or incremental"
    );
    describe_gauge!(
        LEARNING_FAULT,
        "1 while the preferred model tier is missing, broken, slow or drifting, and a lower tier is used"
    );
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
