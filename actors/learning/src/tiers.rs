//! Selects the model tier that scores offers, and records why a higher one was skipped.
//!
//! `bayes` is always available. Above it are `interactions` and `touchpoint`, with `trees` as their fallback. Decisions log their
//! tier so that they can be replayed.

use crate::InteractionTable;
use playbook::ModelChoice;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// The model that produces propensities.
///
/// Since `ClusterVersion::V2` it is stored, with every inbound impression among others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Scorer {
    /// Priors and affinities.
    #[default]
    #[serde(rename = "b")]
    Bayes,
    /// A regression on interactions between tags and offers.
    #[serde(rename = "i")]
    Interactions,
    /// Like `Interactions`, with weights and exploration for each channel.
    #[serde(rename = "c")]
    Touchpoint,
    /// Boosted trees.
    #[serde(rename = "t")]
    Trees,
}

/// Why a tier is unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TierFault {
    /// There is no such model.
    Missing,
    /// The model can't be decoded.
    Broken,
    /// Scoring exceeds the time limit.
    Slow,
    /// It predicts new outcomes worse than the tier below, it is miscalibrated, or a constant offer would earn more.
    Drifting,
}

impl TierFault {
    pub const ALL: [TierFault; 4] =
        [TierFault::Missing, TierFault::Broken, TierFault::Slow, TierFault::Drifting];

    /// Its name in responses and metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            TierFault::Missing => "missing",
            TierFault::Broken => "broken",
            TierFault::Slow => "slow",
            TierFault::Drifting => "drifting",
        }
    }
}

/// A tier that was skipped as unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fallback {
    pub tier: ModelChoice,
    pub fault: TierFault,
}

impl Fallback {
    /// The text that is stored with decisions.
    pub fn text(self) -> Name {
        format!("{} is {}", self.tier.as_str(), self.fault.as_str()).into()
    }
}

impl Scorer {
    pub const ALL: [Scorer; 4] = [Scorer::Bayes, Scorer::Interactions, Scorer::Touchpoint, Scorer::Trees];

    pub fn tier(self) -> ModelChoice {
        match self {
            Scorer::Bayes => ModelChoice::Bayes,
            Scorer::Interactions => ModelChoice::Interactions,
            Scorer::Touchpoint => ModelChoice::Touchpoint,
            Scorer::Trees => ModelChoice::Trees,
        }
    }

    /// Returns the highest healthy tier for `choice`, and the first unhealthy one. `fault` applies to the whole table.
    pub fn choose(
        choice: ModelChoice,
        table: Option<&InteractionTable>,
        fault: Option<TierFault>,
    ) -> (Scorer, Option<Fallback>) {
        let requested = if choice == ModelChoice::Auto { ModelChoice::Interactions } else { choice };
        let fall_back_to_base = |fault| (Scorer::Bayes, Some(Fallback { tier: requested, fault }));
        let table = match (choice, table, fault) {
            (ModelChoice::Bayes, ..) => return (Scorer::Bayes, None),
            (.., Some(fault)) => return fall_back_to_base(fault),
            // Having no model yet is the normal initial state, not a fault.
            (ModelChoice::Auto, None, None) => return (Scorer::Bayes, None),
            (.., None, None) => return fall_back_to_base(TierFault::Missing),
            (_, Some(table), None) => table,
        };
        let supplement = &table.supplement;
        let has_trees = supplement.forest.is_some();
        let has_touchpoints = !supplement.touchpoints.is_empty();
        let or_interactions = |is_available: bool, scorer: Scorer| {
            if is_available {
                (scorer, None)
            } else {
                (Scorer::Interactions, Some(Fallback { tier: choice, fault: TierFault::Missing }))
            }
        };
        let is_calibrated = |scorer: Scorer| !supplement.miscalibrated().contains(&scorer);
        // Touchpoints only add to the shared weights, so their errors count against both tiers.
        let has_sound_weights = table.body.check_result.passes_check
            && is_calibrated(Scorer::Interactions)
            && is_calibrated(Scorer::Touchpoint);
        match choice {
            ModelChoice::Central => {
                let (scorer, lower_fallback) = Scorer::choose(ModelChoice::Auto, Some(table), None);
                let fault = supplement.central.as_ref().map_or(Some(TierFault::Missing), |policy| {
                    (!policy.passes_check).then_some(TierFault::Drifting)
                });
                (scorer, lower_fallback.or(fault.map(|fault| Fallback { tier: choice, fault })))
            }
            ModelChoice::Touchpoint => or_interactions(has_touchpoints, Scorer::Touchpoint),
            ModelChoice::Trees => or_interactions(has_trees, Scorer::Trees),
            ModelChoice::Interactions | ModelChoice::Bayes => (Scorer::Interactions, None),
            ModelChoice::Auto if !has_sound_weights => {
                let scorer = if supplement.check_results.trees && has_trees && is_calibrated(Scorer::Trees) {
                    Scorer::Trees
                } else {
                    Scorer::Bayes
                };
                (scorer, Some(Fallback { tier: ModelChoice::Interactions, fault: TierFault::Drifting }))
            }
            ModelChoice::Auto if supplement.check_results.touchpoint && has_touchpoints => {
                (Scorer::Touchpoint, None)
            }
            ModelChoice::Auto => (Scorer::Interactions, None),
        }
    }

    /// The name under which decisions log a table and its scoring tier. A bare table id means `interactions`.
    pub fn name(self, table: &str) -> Name {
        match self {
            Scorer::Interactions => table.into(),
            _ => format!("{table}/{}", self.tier().as_str()).into(),
        }
    }

    /// Parses the result of [`Scorer::name`] into the table id and the tier.
    #[inline]
    pub fn parse_name(name: &str) -> (&str, Scorer) {
        let (id, tier_name) = name.split_once('/').unwrap_or((name, ""));
        let scorer = Scorer::ALL.into_iter().find(|scorer| scorer.tier().as_str() == tier_name);
        (id, scorer.unwrap_or(Scorer::Interactions))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scorer_name_round_trips() {
        for scorer in Scorer::ALL {
            assert_eq!(Scorer::parse_name(&scorer.name("ab")), ("ab", scorer));
        }
        assert_eq!(&*Scorer::Interactions.name("ab"), "ab");
    }
}
