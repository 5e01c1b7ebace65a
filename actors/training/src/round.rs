//! One round of training: evaluates each model tier on unseen examples, then trains the next table.
//!
//! For when a round is due, see [`crate::schedule`].

use crate::challenger::ChallengerCheck;
use crate::interactions;
use crate::platt::calibrate_imported;
use crate::regression::OnlineRegression;
use learning::binary_features::FEATURES_MAX;
use learning::calibration::Calibration;
use learning::forest::Forest;
use learning::pinned_priors::pin_priors;
use learning::supplement::{TableSupplement, TierCheckResults};
use learning::tiers::Scorer;
use learning::{InteractionTable, OfferModel, TrainingExample};
use playbook::Playbook;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::sync::Arc;

/// Minimum number of examples for training trees.
const FOREST_EXAMPLES_MIN: u64 = 500;
/// Trees are retrained once the number of examples has grown by this fraction.
const RETRAIN_GROWTH: f64 = 0.25;
/// The tiers that are evaluated, in the order of their predictions.
const CHALLENGERS: [Scorer; 3] = [Scorer::Interactions, Scorer::Touchpoint, Scorer::Trees];

/// The inputs of a training round.
pub struct Training<'a> {
    /// The sample of matured examples.
    pub training_examples: &'a [TrainingExample],
    /// The online regression, once it has enough examples. The sample then trains only the trees.
    pub online: Option<&'a OnlineRegression>,
    /// The total number of examples so far, sampled or not.
    pub outcomes: u64,
    /// The previous table.
    pub previous: Option<&'a InteractionTable>,
    /// The active playbook.
    pub playbook: &'a Playbook,
    /// The time by which the examples had matured.
    pub now: Timestamp,
    /// The models that are learned from other examples.
    pub supplement: TableSupplement,
}

/// Compares each tier with the one below.
#[derive(Clone, Debug)]
pub struct ChallengerChecks {
    interactions: ChallengerCheck,
    touchpoint: ChallengerCheck,
    trees: ChallengerCheck,
}

impl Training<'_> {
    /// Trains the table. After concept drift the checks start over, because they evaluated outdated models.
    pub fn run(self, checks: &mut ChallengerChecks) -> InteractionTable {
        let Training { training_examples, online, outcomes, previous, playbook, now, supplement } = self;
        let examples: Vec<&TrainingExample> = training_examples.iter().collect();
        let previous_drift = previous.map(|table| table.supplement.drift.clone()).unwrap_or_default();
        let (mut body, mut supplement) = interactions::fit(
            &examples,
            online,
            outcomes,
            now,
            TableSupplement { drift: previous_drift.clone(), ..supplement },
        );
        if let Some(safeguards) = &mut supplement.safeguards {
            let offer_outcomes = body.offers.keys().zip(&supplement.outcomes_by_offer);
            safeguards.pinned_priors = pin_priors(offer_outcomes, previous, playbook, now);
        }

        if let Some(extension) = &mut supplement.extension {
            extension.history_id = previous.and_then(InteractionTable::history_id).cloned();
            extension.history = previous.and_then(InteractionTable::history).cloned();
            extension.imported = calibrate_imported(playbook, &examples);
        }

        let has_changed = supplement.drift.has_changed_since(&previous_drift);
        if has_changed {
            *checks = ChallengerChecks::new(None);
        }

        // Once examples leave the sample, its size no longer shows how many are new.
        let examples: Vec<_> =
            examples.into_iter().filter(|example| interactions::is_fitted(example)).collect();
        let size = examples.len() as u64;
        let is_fresh = |forest: &Forest| {
            let new_examples = size.saturating_sub(forest.training_size);
            !has_changed
                && outcomes <= size
                && new_examples > 0
                && (new_examples as f64) < forest.training_size as f64 * RETRAIN_GROWTH
        };
        let mut relevant = body.features.clone();
        if relevant.len() > FEATURES_MAX {
            let importance = || supplement.report.importance.iter();
            relevant.sort_by_cached_key(|feature| {
                importance().position(|ranked| Some(ranked.0) == feature.tag())
            });
        }
        supplement.forest = match previous.and_then(|table| table.supplement.forest.as_ref()) {
            Some(forest) if is_fresh(forest) || size < FOREST_EXAMPLES_MIN => Some(forest.clone()),
            _ => (size >= FOREST_EXAMPLES_MIN)
                .then(|| crate::forest::train(&examples, &relevant, &supplement.drift)),
        };

        let changed_at = supplement.drift.changed_at();
        let recent = || training_examples.iter().filter(|example| Some(example.at) >= changed_at);
        let offer_calibration = |offer: &Name| {
            (
                Name::clone(offer),
                Calibration::from_examples(recent().filter(|example| example.offer == *offer)),
            )
        };
        // The sample stands in until logged predictions have been counted.
        if supplement.calibration.0.is_empty() {
            supplement.calibration = Calibration::from_examples(recent());
            supplement.calibration_by_offer = playbook
                .models
                .iter()
                .filter_map(|model| model.offer.as_ref())
                .map(offer_calibration)
                .collect();
        }

        let touchpoint = checks.touchpoint.result();
        let trees = checks.trees.result();
        body.check_result = checks.interactions.result();
        supplement.check_results = TierCheckResults {
            touchpoint: touchpoint.passes_check,
            trees: trees.passes_check,
            touchpoint_gain: (touchpoint.evaluated, touchpoint.gain),
            trees_gain: (trees.evaluated, trees.gain),
        };
        supplement.report.accuracies =
            [&checks.interactions, &checks.touchpoint, &checks.trees].map(ChallengerCheck::accuracy);
        InteractionTable::freeze(body, supplement)
    }
}

impl ChallengerChecks {
    /// Resumes from the previous table. Without one, `interactions` starts as passing, since it equals `bayes`; the other tiers have to win
    /// their checks first.
    pub fn new(table: Option<&InteractionTable>) -> ChallengerChecks {
        let supplement = table.map_or_else(TierCheckResults::default, |table| table.supplement.check_results);
        ChallengerChecks {
            interactions: ChallengerCheck::new(
                table.is_none_or(|table| table.body.check_result.passes_check),
            ),
            touchpoint: ChallengerCheck::new(supplement.touchpoint),
            trees: ChallengerCheck::new(supplement.trees),
        }
    }

    /// Records an example, with the predictions of `bayes` and of the models from [`challenger_models`].
    pub fn record(&mut self, example: &TrainingExample, bayes: f64, learned: &[f64]) {
        let [interactions, touchpoint, rest @ ..] = learned else { return };
        self.interactions.record(example, bayes, *interactions);
        self.touchpoint.record(example, *interactions, *touchpoint);
        if let [trees] = rest {
            self.trees.record(example, bayes, *trees);
        }
    }
}

/// The tiers of a table, laid out for a playbook.
pub fn challenger_models(playbook: &Playbook, table: &Arc<InteractionTable>) -> Vec<Arc<OfferModel>> {
    let is_available = |scorer: &Scorer| *scorer != Scorer::Trees || table.supplement.forest.is_some();
    let model = |scorer| Arc::new(OfferModel::new(playbook, Arc::clone(table), scorer));
    CHALLENGERS.into_iter().filter(is_available).map(model).collect()
}
