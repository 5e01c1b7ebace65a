//! One round of training: evaluates each model tier on unseen examples, then trains the next table.
//!
//! For when a round is due, see [`crate::schedule`].

use crate::binary_features::FEATURES_MAX;
use crate::calibration::Calibration;
use crate::challenger::ChallengerCheck;
use crate::forest::Forest;
use crate::regression::Sums;
use crate::tiers::Scorer;
use crate::upper::{UpperStandings, UpperTiers};
use crate::{InteractionTable, OfferModel, TrainingExample, interactions};
use playbook::Playbook;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use std::sync::Arc;

/// Fewer examples grow no trees.
const TREES_MIN: u64 = 500;
/// Trees are retrained once the number of examples has grown by this fraction.
const NEWS_PART: f64 = 0.25;
/// The tiers that are judged, in the order of their predictions.
const JUDGED: [Scorer; 3] = [Scorer::Interactions, Scorer::Touchpoint, Scorer::Trees];

/// What a table is learned from.
pub struct Training<'a> {
    /// The sample of matured examples.
    pub training_examples: &'a [TrainingExample],
    /// The accumulated examples, once there are enough. The sample then trains only the trees.
    pub sums: Option<&'a Sums>,
    /// All examples so far, sampled or not.
    pub outcomes: u64,
    /// The last table.
    pub before: Option<&'a InteractionTable>,
    /// The active playbook.
    pub playbook: &'a Playbook,
    /// The time by which the examples had matured.
    pub now: Timestamp,
    /// The models that are learned from other examples.
    pub upper: UpperTiers,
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
        let Training { training_examples, sums, outcomes, before, playbook, now, upper } = self;
        let all: Vec<&TrainingExample> = training_examples.iter().collect();
        let known = before.map(|table| table.upper.drift.clone()).unwrap_or_default();
        let (mut body, mut upper) =
            interactions::fit(&all, sums, outcomes, now, UpperTiers { drift: known.clone(), ..upper });
        let has_changed = upper.drift.has_changed_since(&known);
        if has_changed {
            *checks = ChallengerChecks::new(None);
        }
        // Once examples leave the sample, its size no longer shows how many are new.
        let size = all.len() as u64;
        let is_fresh = |forest: &Forest| {
            let news = size.saturating_sub(forest.training_size);
            !has_changed
                && outcomes <= size
                && news > 0
                && (news as f64) < forest.training_size as f64 * NEWS_PART
        };
        let mut relevant = body.features.clone();
        if relevant.len() > FEATURES_MAX {
            let importance = || upper.report.importance.iter();
            relevant.sort_by_cached_key(|feature| importance().position(|one| Some(one.0) == feature.tag()));
        }
        upper.forest = match before.and_then(|table| table.upper.forest.as_ref()) {
            Some(forest) if is_fresh(forest) || size < TREES_MIN => Some(forest.clone()),
            _ => (size >= TREES_MIN).then(|| Forest::train(&all, &relevant, &upper.drift)),
        };
        let changed_at = upper.drift.changed_at();
        let recent = || training_examples.iter().filter(|one| Some(one.at) >= changed_at);
        let of_offer = |offer: &Name| {
            (Name::clone(offer), Calibration::from_examples(recent().filter(|one| one.offer == *offer)))
        };
        upper.calibration = Calibration::from_examples(recent());
        upper.calibration_of =
            playbook.models.iter().filter_map(|model| model.offer.as_ref()).map(of_offer).collect();
        let (touchpoint, trees) = (checks.touchpoint.result(), checks.trees.result());
        body.check_result = checks.interactions.result();
        upper.standings = UpperStandings {
            touchpoint: touchpoint.passes_check,
            trees: trees.passes_check,
            touchpoint_gain: (touchpoint.evaluated, touchpoint.gain),
            trees_gain: (trees.evaluated, trees.gain),
        };
        upper.report.accuracies =
            [&checks.interactions, &checks.touchpoint, &checks.trees].map(ChallengerCheck::accuracy);
        InteractionTable::freeze(body, upper)
    }
}

impl ChallengerChecks {
    /// Goes on from the last table. `interactions` begins as the equal of `bayes`; the others have to prove themselves.
    pub fn new(table: Option<&InteractionTable>) -> ChallengerChecks {
        let upper = table.map_or_else(UpperStandings::default, |table| table.upper.standings);
        ChallengerChecks {
            interactions: ChallengerCheck::new(
                table.is_none_or(|table| table.body.check_result.passes_check),
            ),
            touchpoint: ChallengerCheck::new(upper.touchpoint),
            trees: ChallengerCheck::new(upper.trees),
        }
    }

    /// Takes an example, with what `bayes` and the tiers of [`lay_out`] predicted for it.
    pub fn judge(&mut self, example: &TrainingExample, bayes: f64, learned: &[f64]) {
        let [interactions, touchpoint, rest @ ..] = learned else { return };
        self.interactions.record(example, bayes, *interactions);
        self.touchpoint.record(example, *interactions, *touchpoint);
        if let [trees] = rest {
            self.trees.record(example, bayes, *trees);
        }
    }
}

/// The tiers of a table, laid out for a playbook.
pub fn lay_out(playbook: &Playbook, table: &Arc<InteractionTable>) -> Vec<Arc<OfferModel>> {
    let is_there = |scorer: &Scorer| *scorer != Scorer::Trees || table.upper.forest.is_some();
    let model = |scorer| Arc::new(OfferModel::new(playbook, Arc::clone(table), scorer));
    JUDGED.into_iter().filter(is_there).map(model).collect()
}
