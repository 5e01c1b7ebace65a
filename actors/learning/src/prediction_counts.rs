//! The safety net of the model tiers: logged predictions of top recommendations, counted against their acceptances.
//!
//! The champion/challenger check reads the learner's sample, and so shares any bias of it. These counts come straight from the fact log.

use crate::InteractionTable;
use crate::calibration::{Calibration, CalibrationBin, bin_index};
use crate::tiers::Scorer;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A tier is miscalibrated if its predictions are too high or too low by this factor.
const ERROR_FACTOR: f64 = 2.0;
/// Standard errors beyond that factor. It is high because every offer is tested every hour.
const Z_SCORE_MIN: f64 = 4.0;
/// A test goes back in time until this many acceptances were predicted or observed, so that good days don't mask a recent error.
const ACCEPTANCES_ENOUGH: f64 = 400.0;

/// Since `ClusterVersion::V2`: the propensity of a top recommendation, and the tier that computed it.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoggedPrediction {
    pub scorer: Scorer,
    pub propensity: f32,
}

/// Impressions or acceptances to be counted.
#[derive(Clone, Debug)]
pub struct Observation {
    pub offer: Name,
    pub prediction: LoggedPrediction,
    pub decided_at: Timestamp,
    pub matures_at: Timestamp,
    pub impressions: f64,
    pub acceptances: f64,
}

/// Since `ClusterVersion::V2`: the predictions whose response windows close in one hour, by offer and tier.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PredictionCounts(BTreeMap<Name, BTreeMap<Scorer, Cohort>>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Cohort {
    first_decided_at: Timestamp,
    last_matures_at: Timestamp,
    /// By calibration bin.
    bins: BTreeMap<u8, Sums>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Sums {
    #[serde(rename = "n")]
    impressions: f64,
    /// The predicted number of acceptances.
    #[serde(rename = "p")]
    predicted: f64,
    #[serde(rename = "a")]
    accepted: f64,
}

/// The counts of recent hours.
#[derive(Clone, Debug)]
pub struct RecentPredictions {
    /// Oldest first.
    pub hours: Vec<PredictionCounts>,
    /// Later response windows may still get acceptances, and are ignored.
    pub closed_until: Timestamp,
}

impl LoggedPrediction {
    /// `model_name` is the [`Scorer::name`] that the decision logged, if any.
    pub fn new(propensity: f64, model_name: Option<&str>) -> Self {
        let scorer = model_name.map_or(Scorer::Bayes, |name| Scorer::parse_name(name).1);
        LoggedPrediction { scorer, propensity: propensity as f32 }
    }
}

impl PredictionCounts {
    pub fn record(&mut self, observation: Observation) {
        let Observation { offer, prediction, decided_at, matures_at, impressions, acceptances } = observation;
        let propensity = f64::from(prediction.propensity);
        let sums = Sums { impressions, predicted: impressions * propensity, accepted: acceptances };
        let bins = BTreeMap::from([(bin_index(propensity) as u8, sums)]);
        self.add(
            offer,
            prediction.scorer,
            &Cohort { first_decided_at: decided_at, last_matures_at: matures_at, bins },
        );
    }

    /// Adds other counts. Offers beyond `offers_max` are pooled under an empty name.
    pub fn merge(&mut self, other: &PredictionCounts, offers_max: usize) {
        for (offer, scorer, cohort) in other.cohorts() {
            let has_room = self.0.len() < offers_max || self.0.contains_key(offer);
            self.add(if has_room { Name::clone(offer) } else { Name::default() }, scorer, cohort);
        }
    }

    fn add(&mut self, offer: Name, scorer: Scorer, added: &Cohort) {
        let empty = Cohort { bins: BTreeMap::new(), ..*added };
        let cohort = self.0.entry(offer).or_default().entry(scorer).or_insert(empty);
        cohort.first_decided_at = cohort.first_decided_at.min(added.first_decided_at);
        cohort.last_matures_at = cohort.last_matures_at.max(added.last_matures_at);
        added.bins.iter().for_each(|(bin, sums)| cohort.bins.entry(*bin).or_default().add(sums));
    }

    fn cohorts(&self) -> impl Iterator<Item = (&Name, Scorer, &Cohort)> {
        self.0
            .iter()
            .flat_map(|(offer, tiers)| tiers.iter().map(move |(scorer, cohort)| (offer, *scorer, cohort)))
    }
}

impl RecentPredictions {
    /// The calibration of one offer, or of all.
    pub fn calibration(&self, only_offer: Option<&Name>) -> Calibration {
        let mut bins: BTreeMap<u8, Sums> = BTreeMap::new();
        for (.., cohort) in self.closed().filter(|(offer, ..)| only_offer.is_none_or(|only| only == *offer)) {
            cohort.bins.iter().for_each(|(bin, sums)| bins.entry(*bin).or_default().add(sums));
        }
        let bins = bins.into_values().filter(|sums| sums.impressions > 0.0).map(|sums| CalibrationBin {
            outcomes: sums.impressions.round() as u64,
            predicted: sums.predicted / sums.impressions,
            observed: (sums.accepted / sums.impressions).min(1.0),
        });
        Calibration(bins.collect())
    }

    /// The tiers with a significant twofold error, for one offer or for all together. Predictions don't count if they were made before
    /// the table had learned their offer, or before customers' behaviour changed. With a history, which single offers depart from only slowly,
    /// only all together count.
    pub fn miscalibrated(&self, table: &InteractionTable) -> Vec<Scorer> {
        let since =
            |offer: &str| Some(table.pinned_prior(offer)?.pinned_at).max(table.supplement.drift.changed_at());
        let mut errors = self.errors_since(&since);
        errors.retain(|(_, offer)| offer.is_none() || table.history_id().is_none());
        let mut scorers = Vec::from_iter(errors.into_iter().map(|(scorer, _)| scorer));
        scorers.dedup();
        scorers
    }

    fn errors_since(&self, since: &dyn Fn(&str) -> Option<Timestamp>) -> Vec<(Scorer, Option<&Name>)> {
        let mut totals: BTreeMap<(Scorer, Option<&Name>), Sums> = BTreeMap::new();
        for (offer, scorer, cohort) in self.closed() {
            if since(offer).is_none_or(|since| cohort.first_decided_at < since) {
                continue;
            }
            for scope in [Some(offer), None] {
                let total = totals.entry((scorer, scope)).or_default();
                if total.predicted.max(total.accepted) < ACCEPTANCES_ENOUGH {
                    cohort.bins.values().for_each(|sums| total.add(sums));
                }
            }
        }
        totals.retain(|_, total| total.is_miscalibrated());
        totals.into_keys().collect()
    }

    /// Newest first. Acceptances have no impressions if learning was disabled when they were presented.
    fn closed(&self) -> impl Iterator<Item = (&Name, Scorer, &Cohort)> {
        self.hours.iter().rev().flat_map(PredictionCounts::cohorts).filter(|(.., cohort)| {
            cohort.last_matures_at <= self.closed_until
                && cohort.bins.values().any(|sums| sums.impressions > 0.0)
        })
    }
}

impl Sums {
    fn add(&mut self, other: &Sums) {
        self.impressions += other.impressions;
        self.predicted += other.predicted;
        self.accepted += other.accepted;
    }

    /// The square root of a Poisson count has a standard error of one half.
    fn is_miscalibrated(&self) -> bool {
        let excess = self.accepted.sqrt() - (self.predicted * ERROR_FACTOR).sqrt();
        let shortfall = (self.predicted / ERROR_FACTOR).sqrt() - self.accepted.sqrt();
        2.0 * excess.max(shortfall) > Z_SCORE_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row is an hour, with the propensity, impressions and acceptances of an offer.
    fn trips(rows: &[(&str, f32, u32, u32)], closed_until_ms: i64, learned_at_ms: i64) -> bool {
        let hours = rows.iter().map(|&(offer, propensity, impressions, acceptances)| {
            let mut counts = PredictionCounts::default();
            counts.record(Observation {
                offer: offer.into(),
                prediction: LoggedPrediction { scorer: Scorer::Trees, propensity },
                decided_at: Timestamp::from_ms(1),
                matures_at: Timestamp::from_ms(2),
                impressions: impressions.into(),
                acceptances: acceptances.into(),
            });
            playbook::base::msgpack::from_slice(&playbook::base::msgpack::to_vec_named(&counts)).unwrap()
        });
        let recent =
            RecentPredictions { hours: hours.collect(), closed_until: Timestamp::from_ms(closed_until_ms) };
        let errors = recent.errors_since(&|_| Some(Timestamp::from_ms(learned_at_ms)));
        !errors.is_empty() && errors.iter().all(|(scorer, _)| *scorer == Scorer::Trees)
    }

    #[test]
    fn only_a_significant_twofold_error_trips() {
        let accurate = ("a", 0.1, 100_000, 10_000);
        for (latest, expected) in [
            (("b", 0.0005, 100, 15), true),
            (("b", 0.91, 100, 10), true),
            (("a", 0.1, 5_000, 50), true),
            (("b", 0.1, 1_000_000, 60_000), false),
            (("b", 0.01, 100, 4), false),
        ] {
            assert_eq!(trips(&[accurate, latest], 2, 1), expected, "{latest:?}");
        }
    }

    #[test]
    fn open_windows_and_guesses_do_not_count() {
        let rows = [("a", 0.3, 1_000, 0)];
        assert_eq!([trips(&rows, 2, 1), trips(&rows, 1, 1), trips(&rows, 2, 2)], [true, false, false]);
    }
}
