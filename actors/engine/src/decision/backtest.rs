//! What another playbook would have decided, and what that would have brought: from decisions as they are logged.
//!
//! Each decision is taken again as its customer was then. What was offered by chance tells what other choices bring
//! ([`playbook::statistics::off_policy`]). What stood already, was put first by hand or belongs to a control group was no choice, and is
//! compared but not judged. A pure function of logged decisions; leaves out where they come from.

use crate::decision::log::LoggedDecision;
use crate::decision::{Arm, Decision, Item};
use learning::active::Active;
use playbook::arms::{explore_share, shown_probability};
use playbook::base::customer_id::CustomerId;
use playbook::base::question::Delivery;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::statistics::off_policy::{PolicyValue, WeighedRow, judge};
use std::collections::BTreeMap;

/// Takes logged decisions again under a playbook that is not in force.
pub struct Backtest {
    active: Active,
    outcome: BacktestResult,
    acceptances: Vec<WeighedRow>,
    values: Vec<WeighedRow>,
}

/// What was found.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BacktestResult {
    /// Decisions taken again.
    pub decisions: u64,
    /// Of those, with another top recommendation.
    pub changed: u64,
    /// How often each offer led: as logged, and under the playbook. The name is empty where nothing was offered.
    pub offers: BTreeMap<Name, [u64; 2]>,
    /// How often one offer led instead of another.
    pub moves: BTreeMap<(Name, Name), u64>,
    /// How many would be accepted; `None`: no decision could be judged.
    pub acceptance: Option<PolicyValue>,
    /// What that is worth in the active KPI of the logged decisions.
    pub value: Option<PolicyValue>,
}

impl Backtest {
    /// Nothing taken yet.
    #[must_use]
    pub fn new(active: Active) -> Self {
        let (acceptances, values) = (Vec::new(), Vec::new());
        Backtest { active, outcome: BacktestResult::default(), acceptances, values }
    }

    /// Takes a decision again. `accepted`: whether the customer accepted its top recommendation.
    ///
    /// # Errors
    /// [`Unreadable`] when the remembered customer can't be read.
    pub fn add(
        &mut self,
        customer: &CustomerId,
        logged: &LoggedDecision,
        accepted: bool,
    ) -> Result<(), Unreadable> {
        let taken = logged.retake(customer, &self.active)?;
        let first = |decision: &Decision| {
            decision.items.first().map_or_else(Name::default, |item| Name::clone(&item.offer))
        };
        let (before, after) = (first(&logged.decision), first(&taken));
        self.outcome.decisions += 1;
        self.outcome.offers.entry(Name::clone(&before)).or_default()[0] += 1;
        self.outcome.offers.entry(Name::clone(&after)).or_default()[1] += 1;
        if before != after {
            self.outcome.changed += 1;
            *self.outcome.moves.entry((before, after)).or_default() += 1;
        }
        if let Some(shown) = logged.decision.items.first().filter(|_| was_choice(logged)) {
            self.weigh(shown, &taken, accepted);
        }
        Ok(())
    }

    fn weigh(&mut self, shown: &Item, taken: &Decision, accepted: bool) {
        let chances = self.chances(taken);
        let likely = |item: &Item| item.propensity;
        let worth = |item: &Item| item.propensity * item.value;
        let again = taken.items.iter().position(|item| item.offer == shown.offer);
        let weight =
            again.map_or(0.0, |place| chances[place]) / shown.shown_probability.max(f64::MIN_POSITIVE);
        let same = again.map_or(shown, |place| &taken.items[place]);
        let expected = |value: &dyn Fn(&Item) -> f64| {
            chances.iter().zip(&taken.items).map(|(chance, item)| chance * value(item)).sum()
        };
        let reward = f64::from(u8::from(accepted));
        let (guess, policy_guess) = (likely(same), expected(&likely));
        self.acceptances.push(WeighedRow { weight, reward, guess, policy_guess });
        let (guess, policy_guess) = (worth(same), expected(&worth));
        self.values.push(WeighedRow { weight, reward: reward * shown.value, guess, policy_guess });
    }

    /// With which probability each item would have led, over all draws.
    fn chances(&self, taken: &Decision) -> Vec<f64> {
        let pool = taken.items.len();
        let best = (0..pool).max_by(|a, b| {
            let priority = |place: usize| taken.items[place].priority;
            priority(*a).total_cmp(&priority(*b)).then(b.cmp(a))
        });
        let leads_always = taken.lineage.is_some()
            || taken.pinned.is_some()
            || taken.arm == Arm::Control
            || (taken.arm == Arm::Optimised && best != Some(0));
        if leads_always {
            return (0..pool).map(|place| f64::from(u8::from(place == 0))).collect();
        }
        let playbook = &self.active.playbook;
        let of_arm = taken.experiment.as_ref().and_then(|treatment| {
            let experiment = playbook.experiments.iter().find(|one| one.id == treatment.experiment)?;
            experiment.arms.iter().find(|arm| arm.id == treatment.arm)?.explore
        });
        let share =
            of_arm.unwrap_or_else(|| explore_share(playbook.explore, self.active.learning_since, taken.at));
        let chance = |place: usize| match Some(place) == best {
            true => shown_probability(0, 0, share, pool),
            false => share / pool as f64,
        };
        (0..pool).map(chance).collect()
    }

    /// What was found.
    #[must_use]
    pub fn result(self) -> BacktestResult {
        let (acceptance, value) = (judge(&self.acceptances), judge(&self.values));
        BacktestResult { acceptance, value, ..self.outcome }
    }
}

/// Whether the top recommendation was chosen in this decision, and shown.
fn was_choice(logged: &LoggedDecision) -> bool {
    let decision = &logged.decision;
    decision.lineage.is_none()
        && decision.pinned.is_none()
        && decision.arm != Arm::Control
        && logged.request.delivery != Delivery::Later
}
