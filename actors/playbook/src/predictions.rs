//! Models that Rapport trains to predict an outcome. A score is computed on reading, as a formula tag is.
//!
//! The author declares what is predicted, and training adds the trees as another item of the playbook. So a decision replays with the trees
//! that it used, and new trees conflict with no edit.

use crate::experiments::Measure;
use crate::models::{ModelInput, ModelTree};
use crate::{Name, Playbook, TagNumber, TagValue, Timestamp};
use smallvec::SmallVec;

/// Scores are divided into tenths.
pub const DECILES: usize = 10;
/// A period from one local midnight to another is this much longer or shorter if summer time begins or ends in it.
pub const CLOCK_CHANGE_MS: i64 = 60 * crate::base::timestamp::MINUTE_MS;

#[derive(Debug)]
pub struct Prediction {
    /// The id of `tag`.
    pub id: Name,
    /// The tag that holds the score.
    pub tag: TagNumber,
    /// The tag that holds the score's decile, from 1 to 10 for the highest scores.
    pub decile_tag: Option<TagNumber>,
    pub target: Target,
    /// The tags that it may learn from, sorted.
    pub inputs: Vec<TagNumber>,
    /// Whether the author has listed them.
    pub has_listed_inputs: bool,
    /// The tag that is true for the customers whom it is about; `None`: all.
    pub among: Option<TagNumber>,
    /// For an outcome with `on_stage`.
    pub reached: Option<ReachedStages>,
    /// `None` until it has trees that fit it.
    pub trained: Option<TrainedModel>,
}

/// What a score means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub outcome: Name,
    pub measure: Measure,
    /// How far ahead it looks: the outcome's `within`.
    pub horizon_ms: i64,
}

/// The predicted stage and those that only follow it. A customer in one of them has no score, and is not learned from.
#[derive(Debug)]
pub struct ReachedStages {
    pub tag: TagNumber,
    pub values: Vec<TagValue>,
}

/// Boosted trees, whose sum is the log-odds of a rate or the logarithm of an amount.
#[derive(Debug)]
pub struct TrainedModel {
    pub target: Target,
    /// The end of the last period that it has learned from.
    pub until: Timestamp,
    /// Identifies the trees.
    pub fingerprint: u64,
    pub inputs: Vec<ModelInput>,
    /// The median of each input.
    pub typical: Vec<f64>,
    pub base: f64,
    pub trees: Vec<ModelTree>,
    /// The lowest score of each decile but the first.
    pub cuts: Vec<f64>,
    /// The tags that it was trained with, each with its share of the effect on the scores. The largest is first.
    pub importance: Vec<(Name, f64)>,
    pub check: Option<LaterCheck>,
}

/// How trees have done on a later period than they had learned from.
#[derive(Clone, Debug, PartialEq)]
pub struct LaterCheck {
    /// The start of that period.
    pub from: Timestamp,
    pub scores: ScoreQuality,
    /// The tag that ranks customers best by itself, and its accuracy.
    pub best_input: (Name, f64),
}

/// How well scores have predicted their outcomes. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ScoreQuality {
    pub customers: u64,
    /// The AUC of a rate, or the share of an amount's deviance that is explained.
    pub accuracy: f64,
    /// The mean score and the mean outcome of each decile, from the lowest scores.
    pub deciles: Vec<[f64; 2]>,
}

impl Playbook {
    pub fn prediction(&self, id: &str) -> Option<&Prediction> {
        self.predictions.iter().find(|prediction| *prediction.id == *id)
    }
}

impl Prediction {
    pub fn predicts_amount(&self) -> bool {
        self.target.measure == Measure::Amount
    }

    /// Whether it is about this customer, and the outcome is still ahead.
    pub fn applies<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> bool {
        let has_reached =
            |reached: &ReachedStages| tag(reached.tag).is_some_and(|stage| reached.values.contains(stage));
        self.among.is_none_or(|among| tag(among) == Some(&TagValue::Bool(true)))
            && !self.reached.as_ref().is_some_and(has_reached)
    }

    pub fn score<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> Option<f64> {
        self.trained.as_ref().filter(|_| self.applies(&tag))?.score(&tag)
    }

    pub fn decile(&self, score: f64) -> Option<i64> {
        Some(1 + self.trained.as_ref()?.cuts.partition_point(|cut| *cut <= score) as i64)
    }

    /// Whether these trees predict its target from tags that it may read.
    pub fn accepts(&self, trained: &TrainedModel) -> bool {
        trained.target == self.target
            && trained.inputs.iter().all(|input| self.inputs.binary_search(&input.tag).is_ok())
    }
}

impl TrainedModel {
    /// From the texts of its inputs and trees.
    pub fn fingerprint_of<'a>(texts: impl Iterator<Item = &'a str>) -> u64 {
        xxhash_rust::xxh3::xxh3_64(String::from_iter(texts.flat_map(|text| [text, "\n"])).as_bytes())
    }

    /// `None` if all inputs are missing.
    pub fn score<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> Option<f64> {
        let inputs = self.read(tag);
        inputs.iter().flatten().next()?;
        Some(self.score_of(&inputs)).filter(|score| score.is_finite())
    }

    /// How much higher the score is than with a typical value of each tag. The largest effect is first.
    pub fn effects<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> Vec<(TagNumber, f64)> {
        let inputs = self.read(tag);
        let score = self.score_of(&inputs);
        let mut tags = Vec::from_iter(self.inputs.iter().map(|input| input.tag));
        tags.sort_unstable();
        tags.dedup();

        let effect = |tag: TagNumber| {
            let values = self.inputs.iter().zip(&self.typical).zip(&inputs);
            let with_typical = values
                .map(|((input, typical), value)| if input.tag == tag { Some(*typical) } else { *value });
            (tag, score - self.score_of(&Vec::from_iter(with_typical)))
        };
        let mut effects = Vec::from_iter(tags.into_iter().map(effect));
        effects.sort_unstable_by(|a, b| b.1.abs().total_cmp(&a.1.abs()).then(a.0.cmp(&b.0)));
        effects
    }

    fn read<'a>(&self, tag: impl Fn(TagNumber) -> Option<&'a TagValue>) -> SmallVec<Option<f64>, 32> {
        self.inputs.iter().map(|input| input.read(tag(input.tag)?)).collect()
    }

    fn score_of(&self, inputs: &[Option<f64>]) -> f64 {
        to_score(self.target.measure, self.trees.iter().fold(self.base, |sum, tree| sum + tree.value(inputs)))
    }
}

/// The probability or the amount that a sum of trees stands for.
pub fn to_score(measure: Measure, sum: f64) -> f64 {
    match measure {
        Measure::Rate => 1.0 / (1.0 + (-sum).exp()),
        Measure::Amount => sum.exp(),
    }
}

impl ScoreQuality {
    /// The mean outcome of all customers.
    pub fn mean(&self) -> f64 {
        self.deciles.iter().map(|[_, observed]| observed).sum::<f64>() / self.deciles.len().max(1) as f64
    }

    /// The mean distance between a decile's scores and its outcomes.
    pub fn calibration_error(&self) -> f64 {
        let distances = self.deciles.iter().map(|[predicted, observed]| (predicted - observed).abs());
        distances.sum::<f64>() / self.deciles.len().max(1) as f64
    }
}
