//! Metrics of reports and learning.

use crate::learner::learning_playbook;
use learning::PriorTable;
use learning::tiers::{Scorer, TierFault};
use metrics::{counter, gauge};
use node_web::Core;
use playbook::{ModelChoice, Timestamp};

storage::declare_metrics! {
    counter COUNTED_TURNS = "node_counted_turns_total", "turns aggregated for reports and outcome counts";
    counter EXPIRED_INPUTS = "node_learning_expired_inputs_total",
        "reads of training examples whose inputs had expired";
    counter TOO_LATE = "node_learning_too_late_total",
        "impressions and acceptances that were logged over three days after their response window";
    gauge DRIFTED_RATES = "node_drifted_rates",
        "report rates that deviate from their baseline; reported by one node";
    gauge LEARNED_MODEL = "node_learned_model_decides",
        "1 while the learned model scores offers, instead of priors";
    gauge MODEL_AGE = "node_model_age_seconds" in Seconds, "time since training; 0 without a model or learning";
    gauge HISTORY_AGE = "node_history_model_age_seconds" in Seconds,
        "time since the model from history was trained; 0 without one or without learning";
    gauge HISTORY_PURCHASE_AGE = "node_history_purchase_age_seconds" in Seconds,
        "time since the day of the newest reported purchase in that model; 0 without one";
    gauge HISTORY_DEGRADED = "node_history_model_degraded",
        "1 if a weekly run published that model although it had lost over half of its predecessor's lead";
    gauge MISCALIBRATED = "node_learning_rung_miscalibrated",
        "1 for each model tier whose predictions are off by a factor of two";
    gauge LEARNING_TIER = "node_learning_rung_decides", "1 for each active model tier";
    gauge LEARNING_FAULT = "node_learning_rung_fault",
        "1 while the preferred tier is missing, broken, slow or drifting";
}

/// Counts the turns that this node has aggregated.
pub(crate) fn count_turns(count: usize) {
    counter!(COUNTED_TURNS).increment(count as u64);
}

pub(crate) fn count_expired_inputs() {
    counter!(EXPIRED_INPUTS).increment(1);
}

pub(crate) fn count_too_late() {
    counter!(TOO_LATE).increment(1);
}

/// Called at each scrape, so that the age also grows while the jobs hang.
pub fn update_model_age(core: &Core) {
    let table = learning_playbook(core).and_then(|active| active.interactions);
    let learned_at = table.as_ref().map(|table| match table.history() {
        Some(history) if table.body.training_size == 0 => history.learned_at().max(table.body.learned_at),
        _ => table.body.learned_at,
    });
    let age_seconds =
        |at: Option<Timestamp>| at.map_or(0, |at| (core.clock)().since_ms(at).max(0)) as f64 / 1_000.0;
    gauge!(MODEL_AGE).set(age_seconds(learned_at));

    let history = table.as_ref().and_then(|table| table.history());
    let details = history.and_then(|history| history.report().details.as_ref());
    gauge!(HISTORY_AGE).set(age_seconds(history.map(|history| history.learned_at())));
    gauge!(HISTORY_PURCHASE_AGE).set(age_seconds(details.and_then(|details| details.newest_purchase_at)));
    gauge!(HISTORY_DEGRADED).set(f64::from(details.is_some_and(|details| details.lost_lead.is_some())));
}

/// Records whether the learned model scores offers on this node.
pub(crate) fn set_learned_model(is_in_use: bool) {
    gauge!(LEARNED_MODEL).set(f64::from(u8::from(is_in_use)));
}

/// Sets the gauges for this node's active model tier and for faults of higher tiers.
pub(crate) fn set_learning_tiers(priors: &PriorTable) {
    for tier in ModelChoice::ALL.into_iter().filter(|tier| *tier != ModelChoice::Auto) {
        gauge!(LEARNING_TIER, "rung" => tier.as_str()).set(f64::from(u8::from(priors.uses_tier(tier))));
    }
    gauge!(LEARNING_TIER, "rung" => "incremental").set(f64::from(u8::from(priors.effects().is_some())));
    for fault in TierFault::ALL {
        let is_on = priors.fallback().is_some_and(|fallback| fallback.fault == fault)
            || priors.effects_fault() == Some(fault);
        gauge!(LEARNING_FAULT, "fault" => fault.as_str()).set(f64::from(u8::from(is_on)));
    }
}

pub(crate) fn set_miscalibrated(tiers: &[Scorer]) {
    for scorer in Scorer::ALL {
        gauge!(MISCALIBRATED, "rung" => scorer.tier().as_str()).set(f64::from(tiers.contains(&scorer)));
    }
}

/// Records the number of report rates that deviate from their baseline.
pub(crate) fn set_drifted_rates(count: usize) {
    gauge!(DRIFTED_RATES).set(count as f64);
}
