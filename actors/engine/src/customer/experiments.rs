//! The customer's outcomes in each experiment, for comparing arms ([`learning::lift`]).
//!
//! Lift is measured per customer, not per impression, so each customer records whether it was shown, clicked and accepted a top
//! recommendation. These are the same outcomes that update the priors.

use learning::Outcomes;
use learning::lift::TrialReach;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Experiments remembered for one customer: the newest 16, some 60 bytes each.
const TRIALS_MAX: usize = 16;

/// Experiments that the customer took part in, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Trials(Vec<Trial>);

/// The outcomes in one experiment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    pub experiment: Name,
    pub arm: Name,
    /// When the first top recommendation was shown there.
    pub since: Timestamp,
    /// Impressions of top recommendations.
    pub shown: u32,
    pub clicked: u32,
    pub accepted: u32,
}

impl Trials {
    pub fn of(&self, experiment: &str, arm: &str) -> Option<&Trial> {
        self.0.iter().find(|trial| *trial.experiment == *experiment && *trial.arm == *arm)
    }

    /// All of them, oldest first.
    pub fn all(&self) -> &[Trial] {
        &self.0
    }

    /// Adds outcomes to an arm.
    pub fn count(&mut self, experiment: &Name, arm: &Name, outcomes: Outcomes, now: Timestamp) {
        let known = self.0.iter().position(|one| one.experiment == *experiment && one.arm == *arm);
        let place = known.unwrap_or_else(|| {
            if self.0.len() >= TRIALS_MAX {
                self.0.remove(0);
            }
            let (experiment, arm) = (Name::clone(experiment), Name::clone(arm));
            self.0.push(Trial { experiment, arm, since: now, shown: 0, clicked: 0, accepted: 0 });
            self.0.len() - 1
        });
        let plus = |count: u32, change: i64| (i64::from(count) + change).clamp(0, i64::from(u32::MAX)) as u32;
        let [shown, clicked, accepted] = outcomes.signed();
        let trial = &mut self.0[place];
        trial.shown = plus(trial.shown, shown);
        trial.clicked = plus(trial.clicked, clicked);
        trial.accepted = plus(trial.accepted, accepted);
    }

    /// Adds up what both remember.
    pub fn absorb(&mut self, other: &Trials) {
        for trial in &other.0 {
            match self.0.iter_mut().find(|one| one.experiment == trial.experiment && one.arm == trial.arm) {
                Some(known) => {
                    known.since = known.since.min(trial.since);
                    known.shown = known.shown.max(trial.shown);
                    known.clicked = known.clicked.max(trial.clicked);
                    known.accepted = known.accepted.max(trial.accepted);
                }
                None => self.0.push(trial.clone()),
            }
        }
        self.0.shared_sort_by(|a, b| (a.since, &a.experiment, &a.arm).cmp(&(b.since, &b.experiment, &b.arm)));
        let surplus = self.0.len().saturating_sub(TRIALS_MAX);
        self.0.drain(..surplus);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Trial {
    /// How far the experiment reached this customer.
    pub fn reached(&self) -> TrialReach {
        TrialReach {
            shown: self.shown > 0,
            clicked: self.clicked > 0 && self.shown > 0,
            accepted: self.accepted > 0 && self.shown > 0,
        }
    }
}
