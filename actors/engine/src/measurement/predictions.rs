//! Freezes the inputs of predictions, labels them with the outcomes of later turns, and explains scores.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::state::Customer;
use crate::state::measurement::frozen_rows::FrozenRow;
use playbook::base::consent::ANY_CHANNEL;
use playbook::predictions::Prediction;
use playbook::{Name, Playbook, TagNumber, TagValue, Timestamp};
use serde::{Deserialize, Serialize};

/// Bounds a row. Each further tag would leave the trees fewer than two thresholds for it.
pub const ROW_TAGS_MAX: usize = 256;
/// Longer strings are unlikely to be categorical values.
pub(crate) const TEXT_BYTES_MAX: usize = 64;
const REASONS_MAX: usize = 3;
/// A smaller effect, as a share of the score, is no reason.
const EFFECT_SHARE_MIN: f64 = 0.05;

/// The start of a period of a prediction. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutOff {
    pub model: Name,
    pub at: Timestamp,
}

/// A customer's score. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScoreView {
    pub model: Name,
    pub score: f64,
    pub decile: i64,
    /// The tags that may be named, each with its effect on the score. The largest is first.
    pub reasons: Vec<(Name, f64)>,
}

impl MeasurementMut<'_> {
    /// Returns whether the customer has a row of this cut-off now.
    pub(crate) fn freeze_inputs(&mut self, cut_off: &CutOff, turn: Turn<'_>, effects: &mut Effects) -> bool {
        if self.frozen_rows.all().iter().any(|row| row.model == cut_off.model && row.cut_off == cut_off.at) {
            return true;
        }
        let playbook = &*turn.active.playbook;
        let prediction = playbook
            .prediction(&cut_off.model)
            .filter(|prediction| !turn.before.is_empty() && self.may_learn(prediction, playbook, turn.now));
        let Some(row) = prediction.and_then(|prediction| self.new_row(prediction, playbook, turn.now)) else {
            return false;
        };

        self.frozen_rows_mut().push(FrozenRow { cut_off: cut_off.at, ..row });
        effects.changed = true;
        true
    }

    pub(crate) fn label_rows(&mut self, effects: &Effects) {
        for fact in &effects.facts {
            if self.frozen_rows.all().iter().any(|row| row.is_about(fact)) {
                self.frozen_rows_mut().observe(fact);
            }
        }
    }

    /// Deletes the rows that have expired, lost their prediction, or lack a consent.
    pub(crate) fn prune_rows(&mut self, playbook: &Playbook, now: Timestamp) {
        let usable = Vec::from_iter(
            playbook.predictions.iter().filter(|prediction| self.may_learn(prediction, playbook, now)),
        );
        // A prediction that a rollback removes for a while keeps its rows.
        let may_profile = self.consents.permits_profiling(ANY_CHANNEL, &playbook.default_bases, now);
        let lacking = self.tags_without_basis(playbook, now);
        let keeps = |row: &FrozenRow| {
            may_profile
                && !row.is_expired(now)
                && !row.tags.iter().any(|(tag, _)| lacking.contains(tag))
                && (playbook.prediction(&row.model).is_none()
                    || usable.iter().any(|prediction| prediction.id == row.model))
        };
        if !self.frozen_rows.all().iter().all(keeps) {
            self.frozen_rows_mut().retain(keeps);
        }
    }
}

impl Customer {
    /// Whether the customer consents to profiling, and to what the score needs. No input needs more than the score.
    pub fn may_learn(&self, prediction: &Prediction, playbook: &Playbook, now: Timestamp) -> bool {
        self.consents.permits_profiling(ANY_CHANNEL, &playbook.default_bases, now)
            && self.may_write_tag(prediction.tag, playbook, now)
    }

    /// None without consent to profiling. The tags must be refreshed.
    pub(crate) fn scores(&self, playbook: &Playbook, now: Timestamp) -> Vec<ScoreView> {
        let read = |tag: TagNumber| self.fresh_tag(tag, playbook, now);
        let view = |prediction: &Prediction| {
            let score = prediction.score(read).filter(|_| self.may_learn(prediction, playbook, now))?;
            let reason = |(tag, effect): (TagNumber, f64)| {
                let tag = playbook.tags.get(&tag).filter(|tag| tag.is_explained)?;
                (effect.abs() >= score * EFFECT_SHARE_MIN).then(|| (Name::clone(&tag.id), effect))
            };
            let effects = prediction.trained.as_ref()?.effects(read);
            Some(ScoreView {
                model: Name::clone(&prediction.id),
                score,
                decile: prediction.decile(score)?,
                reasons: effects.into_iter().filter_map(reason).take(REASONS_MAX).collect(),
            })
        };
        playbook.predictions.iter().filter_map(view).collect()
    }

    /// The present inputs, without a label. `None` if there are none, or the outcome is not ahead. The tags must be refreshed.
    pub fn new_row(&self, prediction: &Prediction, playbook: &Playbook, now: Timestamp) -> Option<FrozenRow> {
        let read = |tag: TagNumber| self.fresh_tag(tag, playbook, now);
        if !prediction.applies(read) {
            return None;
        }

        let is_short =
            |value: &&TagValue| !matches!(value, TagValue::Text(text) if text.len() > TEXT_BYTES_MAX);
        let inputs = row_tags(prediction, playbook).into_iter();
        let tags = Vec::from_iter(inputs.filter_map(|tag| Some((tag, read(tag).filter(is_short)?.clone()))));
        (!tags.is_empty()).then(|| FrozenRow {
            model: Name::clone(&prediction.id),
            cut_off: now,
            at: now,
            outcome: Name::clone(&prediction.target.outcome),
            horizon_ms: prediction.target.horizon_ms,
            is_move: prediction.reached.is_some(),
            tags,
            score: prediction.score(read),
            is_amount_score: prediction.predicts_amount(),
            count: 0,
            amount: 0.0,
            earlier_moves: 0,
        })
    }
}

/// The inputs that a row has room for, sorted. Those of the present trees come first, then indicators.
pub fn row_tags(prediction: &Prediction, playbook: &Playbook) -> Vec<TagNumber> {
    let mut tags = prediction.inputs.clone();
    if tags.len() > ROW_TAGS_MAX {
        let is_used =
            |tag| prediction.trained.iter().flat_map(|trees| &trees.inputs).any(|input| input.tag == tag);
        let is_indicator =
            |tag| playbook.tags.get(&tag).is_some_and(|tag| tag.has_formula || tag.derived.is_some());
        tags.sort_by_cached_key(|tag| (!is_used(*tag), !is_indicator(*tag), *tag));
        tags.truncate(ROW_TAGS_MAX);
        tags.sort_unstable();
    }
    tags
}
