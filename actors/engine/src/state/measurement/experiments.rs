//! The customer's outcomes in each experiment, for comparing arms ([`learning::lift`]).
//!
//! Lift is measured per customer, not per impression, so each customer records whether it was shown, clicked and accepted a top
//! recommendation. These are the same outcomes that update the priors.

use learning::Outcomes;
use learning::lift::FunnelProgress;
use playbook::base::sort::SharedSort;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum experiments per customer, about 60 bytes each. The newest are kept.
const EXPERIMENTS_MAX: usize = 16;

/// Experiments that the customer took part in, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ExperimentTallies(Vec<ExperimentTally>);

/// The outcomes in one experiment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExperimentTally {
    pub experiment: Name,
    pub arm: Name,
    /// When the first top recommendation was shown in this arm.
    pub since: Timestamp,
    /// Impressions of top recommendations.
    pub shown: u32,
    pub clicked: u32,
    pub accepted: u32,
}

impl ExperimentTallies {
    pub fn get(&self, experiment: &str, arm: &str) -> Option<&ExperimentTally> {
        self.0.iter().find(|tally| *tally.experiment == *experiment && *tally.arm == *arm)
    }

    /// All tallies, oldest first.
    pub fn all(&self) -> &[ExperimentTally] {
        &self.0
    }

    /// Adds outcomes to an arm.
    pub fn record(&mut self, experiment: &Name, arm: &Name, outcomes: Outcomes, now: Timestamp) {
        let existing =
            self.0.iter().position(|candidate| candidate.experiment == *experiment && candidate.arm == *arm);
        let ix = existing.unwrap_or_else(|| {
            if self.0.len() >= EXPERIMENTS_MAX {
                self.0.remove(0);
            }
            let experiment = Name::clone(experiment);
            let arm = Name::clone(arm);
            self.0.push(ExperimentTally { experiment, arm, since: now, shown: 0, clicked: 0, accepted: 0 });
            self.0.len() - 1
        });
        let plus = |count: u32, change: i64| (i64::from(count) + change).clamp(0, i64::from(u32::MAX)) as u32;
        let [shown, clicked, accepted] = outcomes.signed();
        let tally = &mut self.0[ix];
        tally.shown = plus(tally.shown, shown);
        tally.clicked = plus(tally.clicked, clicked);
        tally.accepted = plus(tally.accepted, accepted);
    }

    /// Merges another customer's tallies. For the same arm, keeps the earlier start and the higher counts.
    pub fn absorb(&mut self, other: &ExperimentTallies) {
        for tally in &other.0 {
            match self
                .0
                .iter_mut()
                .find(|candidate| candidate.experiment == tally.experiment && candidate.arm == tally.arm)
            {
                Some(existing) => {
                    existing.since = existing.since.min(tally.since);
                    existing.shown = existing.shown.max(tally.shown);
                    existing.clicked = existing.clicked.max(tally.clicked);
                    existing.accepted = existing.accepted.max(tally.accepted);
                }
                None => self.0.push(tally.clone()),
            }
        }
        self.0.shared_sort_by(|a, b| (a.since, &a.experiment, &a.arm).cmp(&(b.since, &b.experiment, &b.arm)));
        let surplus = self.0.len().saturating_sub(EXPERIMENTS_MAX);
        self.0.drain(..surplus);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl ExperimentTally {
    /// Whether the customer was shown, clicked and accepted an offer in this experiment.
    pub fn reached(&self) -> FunnelProgress {
        FunnelProgress {
            shown: self.shown > 0,
            clicked: self.clicked > 0 && self.shown > 0,
            accepted: self.accepted > 0 && self.shown > 0,
        }
    }
}
