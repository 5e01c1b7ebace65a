//! Backtests a candidate playbook on logged decisions.
//!
//! Each decision is replayed under the baseline and the candidate, with the same customer state and model, so that only the edit
//! differs. Exploration allows off-policy evaluation ([`playbook::statistics::off_policy`]). Repeated, pinned and control-group
//! decisions involved no choice, so they are compared but not evaluated.

use crate::decision::Arm;
use crate::effects::{Decision, Item, LoggedDecision};
use crate::state::Revision;
use learning::active::PlaybookState;
use learning::{InteractionTable, OutcomeCountsTable};
use playbook::Name;
use playbook::arms::{explore_share, shown_probability};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Delivery;
use playbook::base::unreadable::Unreadable;
use playbook::statistics::off_policy::{PolicyValue, WeightedRow, evaluate_against_baseline};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Replays logged decisions under a candidate playbook.
pub struct Backtest {
    /// The baseline and the candidate.
    playbooks: [PlaybookState; 2],
    /// The revision under which both decide.
    revision: Revision,
    outcome: BacktestResult,
    acceptances: Vec<[WeightedRow; 2]>,
    values: Vec<[WeightedRow; 2]>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct BacktestResult {
    /// The number of decisions replayed.
    pub decisions: u64,
    /// The number of replayed decisions whose top recommendation changed.
    pub changed: u64,
    /// The number of decisions skipped because their logged inputs have expired.
    pub inputs_expired: u64,
    /// How often each offer led: under the baseline, and under the candidate. The name is empty where nothing was offered.
    pub offers: BTreeMap<Name, [u64; 2]>,
    /// How often one offer led instead of another.
    pub moves: BTreeMap<(Name, Name), u64>,
    /// The estimated acceptance rate; `None` if no decision could be evaluated.
    pub acceptance: Option<PolicyValue>,
    /// The estimated value in the candidate's KPI. Also `None` if the baseline has another KPI.
    pub value: Option<PolicyValue>,
}

impl Backtest {
    pub fn new(baseline: PlaybookState, candidate: PlaybookState, revision: Revision) -> Self {
        let acceptances = Vec::new();
        let values = Vec::new();
        let playbooks = [baseline, candidate];
        let mut backtest =
            Backtest { playbooks, revision, outcome: BacktestResult::default(), acceptances, values };
        backtest.use_model(None, None);
        backtest
    }

    /// Sets the model for both playbooks. It must be older than the decisions added afterwards.
    pub fn use_model(
        &mut self,
        outcome_counts: Option<&Arc<OutcomeCountsTable>>,
        table: Option<&Arc<InteractionTable>>,
    ) {
        for active in &mut self.playbooks {
            *active = with_model(active, outcome_counts, table);
        }
    }

    /// Replays a decision. `accepted` is whether the customer accepted its top recommendation.
    ///
    /// # Errors
    /// [`Unreadable`] if the logged customer state cannot be decoded.
    pub fn add(
        &mut self,
        customer: &CustomerId,
        logged: &LoggedDecision,
        accepted: bool,
    ) -> Result<(), Unreadable> {
        if logged.inputs_expired {
            self.outcome.inputs_expired += 1;
            return Ok(());
        }
        let [baseline, candidate] = &self.playbooks;
        let replayed = [
            logged.replay_under(customer, baseline, self.revision)?,
            logged.replay_under(customer, candidate, self.revision)?,
        ];
        let top_offer = |decision: &Decision| {
            decision.items.first().map_or_else(Name::default, |item| Name::clone(&item.offer))
        };
        let before = top_offer(&replayed[0]);
        let after = top_offer(&replayed[1]);
        self.outcome.decisions += 1;
        self.outcome.offers.entry(Name::clone(&before)).or_default()[0] += 1;
        self.outcome.offers.entry(Name::clone(&after)).or_default()[1] += 1;
        if before != after {
            self.outcome.changed += 1;
            *self.outcome.moves.entry((before, after)).or_default() += 1;
        }
        if let Some(shown) = logged.decision.items.first().filter(|_| was_choice(logged)) {
            let [before, after] =
                [0, 1].map(|side| weighted_rows(&self.playbooks[side], shown, &replayed[side], accepted));
            self.acceptances.push([before.0, after.0]);
            self.values.push([before.1, after.1]);
        }
        Ok(())
    }

    pub fn result(self) -> BacktestResult {
        let [baseline, candidate] = &self.playbooks;
        let value = evaluate_against_baseline(&self.values)
            .filter(|_| baseline.playbook.kpi == candidate.playbook.kpi);
        BacktestResult { acceptance: evaluate_against_baseline(&self.acceptances), value, ..self.outcome }
    }
}

/// A playbook with these tables in place of its own, if it learns.
pub fn with_model(
    active: &PlaybookState,
    outcome_counts: Option<&Arc<OutcomeCountsTable>>,
    table: Option<&Arc<InteractionTable>>,
) -> PlaybookState {
    let untrained = PlaybookState::new(Arc::clone(&active.playbook), active.learning_since);
    if active.playbook.learning.strength().is_none() {
        return untrained;
    }
    let learned = outcome_counts.cloned().into_iter().fold(untrained, PlaybookState::with_outcome_counts);
    table.cloned().into_iter().fold(learned, PlaybookState::with_models)
}

/// Weights a logged choice under one playbook. Returns one row for acceptance and one for the value in that playbook's KPI.
fn weighted_rows(
    active: &PlaybookState,
    shown: &Item,
    replayed: &Decision,
    accepted: bool,
) -> (WeightedRow, WeightedRow) {
    let probabilities = probabilities(active, replayed);
    let replayed_position = replayed.items.iter().position(|item| item.offer == shown.offer);
    let weight = replayed_position.map_or(0.0, |position| probabilities[position])
        / shown.shown_probability.max(f64::MIN_POSITIVE);
    let matching_item = replayed_position.map_or(shown, |position| &replayed.items[position]);
    let row = |value: fn(&Item) -> f64| {
        let expected = |item: &Item| item.propensity * value(item);
        let policy_estimate = probabilities
            .iter()
            .zip(&replayed.items)
            .map(|(probability, item)| probability * expected(item))
            .sum();
        let reward = if accepted { value(matching_item) } else { 0.0 };
        WeightedRow { weight, reward, predicted_reward: expected(matching_item), policy_estimate }
    };
    (row(|_| 1.0), row(|item| item.value))
}

/// Each item's probability of ranking first, including exploration.
fn probabilities(active: &PlaybookState, replayed: &Decision) -> Vec<f64> {
    let pool_size = replayed.items.len();
    let best = (0..pool_size).max_by(|a, b| {
        let priority = |position: usize| replayed.items[position].priority;
        priority(*a).total_cmp(&priority(*b)).then(b.cmp(a))
    });
    let leads_always = replayed.lineage.is_some()
        || replayed.pinned.is_some()
        || replayed.arm == Arm::Control
        || (replayed.arm == Arm::Optimised && best != Some(0));
    if leads_always {
        return (0..pool_size).map(|position| f64::from(u8::from(position == 0))).collect();
    }
    let playbook = &active.playbook;
    let arm_share = replayed.experiment.as_ref().and_then(|treatment| {
        let experiment =
            playbook.experiments.iter().find(|experiment| experiment.id == treatment.experiment)?;
        experiment.arms.iter().find(|arm| arm.id == treatment.arm)?.explore
    });
    let share =
        arm_share.unwrap_or_else(|| explore_share(playbook.explore, active.learning_since, replayed.at));
    let probability = |position: usize| {
        if Some(position) == best {
            shown_probability(0, 0, share, pool_size)
        } else {
            share / pool_size as f64
        }
    };
    (0..pool_size).map(probability).collect()
}

/// Whether the top recommendation was chosen in this decision, and shown.
fn was_choice(logged: &LoggedDecision) -> bool {
    let decision = &logged.decision;
    decision.lineage.is_none()
        && decision.pinned.is_none()
        && decision.arm != Arm::Control
        && logged.request.delivery != Delivery::Prefetch
}
