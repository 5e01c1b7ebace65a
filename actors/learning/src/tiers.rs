//! Selects the model tier that scores offers, and records why a higher one was skipped.
//!
//! `bayes` is always available. Above it are `interactions` and `touchpoint`, with `trees` as their fallback. Decisions log their
//! tier so that they can be replayed.

use crate::InteractionTable;
use playbook::ModelChoice;
use playbook::base::value::Name;

/// The model that produces propensities.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scorer {
    /// Priors and affinities.
    #[default]
    Bayes,
    /// Which customers like which offers.
    Interactions,
    /// The same, with weights and exploration for each channel.
    Touchpoint,
    /// Boosted trees.
    Trees,
}

/// Why a tier is unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TierFault {
    /// There is no such model.
    Missing,
    /// It can't be read.
    Broken,
    /// It takes too long.
    Slow,
    /// It predicts new outcomes worse than the tier below, or a constant offer would earn more.
    Drifting,
}

impl TierFault {
    pub const ALL: [TierFault; 4] =
        [TierFault::Missing, TierFault::Broken, TierFault::Slow, TierFault::Drifting];

    /// Its name in responses and metrics.
    pub fn word(self) -> &'static str {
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
    /// What is wrong with it.
    pub fault: TierFault,
}

impl Fallback {
    /// As decisions remember it.
    pub fn text(self) -> Name {
        format!("{} is {}", self.tier.as_str(), self.fault.word()).into()
    }
}

impl Scorer {
    const ALL: [Scorer; 4] = [Scorer::Bayes, Scorer::Interactions, Scorer::Touchpoint, Scorer::Trees];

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
        let wanted = if choice == ModelChoice::Auto { ModelChoice::Interactions } else { choice };
        let first = |fault| (Scorer::Bayes, Some(Fallback { tier: wanted, fault }));
        let table = match (choice, table, fault) {
            (ModelChoice::Bayes, ..) => return (Scorer::Bayes, None),
            (.., Some(fault)) => return first(fault),
            // Nothing is learned yet: that is how it begins.
            (ModelChoice::Auto, None, None) => return (Scorer::Bayes, None),
            (.., None, None) => return first(TierFault::Missing),
            (_, Some(table), None) => table,
        };
        let upper = &table.upper;
        let (has_trees, has_touchpoints) = (upper.forest.is_some(), !upper.touchpoints.is_empty());
        let or_below = |is_there: bool, scorer: Scorer| match is_there {
            true => (scorer, None),
            false => (Scorer::Interactions, Some(Fallback { tier: choice, fault: TierFault::Missing })),
        };
        match choice {
            ModelChoice::Central => {
                let (scorer, below) = Scorer::choose(ModelChoice::Auto, Some(table), None);
                let fault = upper.central.as_ref().map_or(Some(TierFault::Missing), |policy| {
                    (!policy.passes_check).then_some(TierFault::Drifting)
                });
                (scorer, below.or(fault.map(|fault| Fallback { tier: choice, fault })))
            }
            ModelChoice::Touchpoint => or_below(has_touchpoints, Scorer::Touchpoint),
            ModelChoice::Trees => or_below(has_trees, Scorer::Trees),
            ModelChoice::Interactions | ModelChoice::Bayes => (Scorer::Interactions, None),
            ModelChoice::Auto if !table.body.check_result.passes_check => {
                let scorer = if upper.standings.trees && has_trees { Scorer::Trees } else { Scorer::Bayes };
                (scorer, Some(Fallback { tier: ModelChoice::Interactions, fault: TierFault::Drifting }))
            }
            ModelChoice::Auto if upper.standings.touchpoint && has_touchpoints => (Scorer::Touchpoint, None),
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

    /// Parses such a name into the table id and the tier.
    #[inline]
    pub fn read(name: &str) -> (&str, Scorer) {
        let (id, word) = name.split_once('/').unwrap_or((name, ""));
        let scorer = Scorer::ALL.into_iter().find(|one| one.tier().as_str() == word);
        (id, scorer.unwrap_or(Scorer::Interactions))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_decides_is_read_from_its_name() {
        for scorer in Scorer::ALL {
            assert_eq!(Scorer::read(&scorer.name("ab")), ("ab", scorer));
        }
        assert_eq!(&*Scorer::Interactions.name("ab"), "ab");
    }
}
