//! Models that predict an outcome: their trees, their training, and how their scores came true.

use crate::enums::EnumStr;
use crate::model::TagImportance;
use crate::time::Time;
use engine::measurement::predictions::ScoreView;
use playbook::base::timestamp::DAY_MS;
use playbook::predictions::{LaterCheck, Prediction, ScoreQuality, TrainedModel};
use playbook::{Name, Playbook, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A request to train from the stored rows.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PredictionRunRequest {
    /// Only this model; default: all that have `predicts`.
    pub model: Option<String>,
}

/// The models that predict an outcome.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PredictionsAnswer {
    /// Sorted by id. Those whose score the caller may not see are left out.
    pub predictions: Vec<PredictionAnswer>,
}

/// A model that predicts an outcome.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PredictionAnswer {
    /// Its id, which is that of the tag with its score.
    pub id: Name,
    /// The outcome's id.
    pub predicts: Name,
    /// `rate` for a probability, or `amount`.
    pub measure: EnumStr,
    /// How far ahead it looks.
    pub days: f64,
    /// The tag with the score's decile.
    pub decile_tag: Option<Name>,
    /// The trees in use; null if nobody has a score.
    pub trees: Option<TreesAnswer>,
    /// Whether a requested training has not ended yet.
    pub is_training: bool,
    /// The latest training.
    pub training: Option<TrainingAnswer>,
    /// When the node will next have a period to train with.
    pub next_training_at: Option<Time>,
    /// How the scores of earlier cut-offs came true, oldest first.
    pub periods: Vec<ScoresAnswer>,
}

/// The trees of a prediction.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TreesAnswer {
    /// The end of the last period that they have learned from.
    pub until: Time,
    /// The tags that they were trained with, the most important first.
    pub importance: Vec<TagImportance>,
    /// The lowest score of each decile but the first.
    pub cuts: Vec<f64>,
    /// The results on the latest period, before that was learned from too.
    pub check: Option<ScoresAnswer>,
    /// The tag that did best by itself on that period.
    pub best_input: Option<Name>,
    /// Its accuracy.
    pub best_input_accuracy: Option<f64>,
}

/// Scores beside the outcomes that followed them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScoresAnswer {
    /// The cut-off.
    pub from: Time,
    /// The sampled customers.
    pub customers: u64,
    /// For a rate, the AUC: 0.5 is chance. For an amount, the share of its Tweedie deviance that the scores explain: 0 is chance. 1 is perfect.
    pub accuracy: f64,
    /// The mean distance between a decile's scores and its outcomes.
    pub calibration_error: f64,
    /// From the lowest scores to the highest.
    pub deciles: Vec<DecileAnswer>,
}

/// A tenth of the customers, by their scores.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DecileAnswer {
    /// Their mean score.
    pub predicted: f64,
    /// Their rate, or their mean amount.
    pub observed: f64,
    /// That figure as a multiple of all customers'.
    pub lift: f64,
}

/// The result of a training.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TrainingAnswer {
    /// When it ended.
    pub at: Time,
    /// New trees are `published`, `written` to a file, `submitted` for approval, or `known` from an earlier publication. Otherwise the reason:
    /// `too_short`, `too_few_customers`, `no_inputs`, `chance`, `single_input`, `active` or `failed`.
    pub result: EnumStr,
    /// The same in words.
    pub summary: String,
    /// The inputs that it could not learn from.
    pub left_out: Vec<LeftOutInput>,
}

/// An input that a training could not learn from.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftOutInput {
    /// The tag's id.
    pub tag: Name,
    /// The reason in words.
    pub reason: String,
}

/// A customer's score.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CustomerPrediction {
    /// The model's id.
    pub id: Name,
    /// A probability or an amount.
    pub score: f64,
    /// From 1 to 10 for the highest scores.
    pub decile: i64,
    /// The tags that move the score most, of those that may be named.
    pub reasons: Vec<ScoreReason>,
}

/// A tag's effect on a score.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScoreReason {
    /// The tag's id.
    pub tag: Name,
    /// How much higher the score is than with a typical customer's value.
    pub effect: f64,
}

impl PredictionAnswer {
    /// With only what the playbook says.
    pub fn new(prediction: &Prediction, playbook: &Playbook) -> Self {
        let target = &prediction.target;
        PredictionAnswer {
            id: Name::clone(&prediction.id),
            predicts: Name::clone(&target.outcome),
            measure: target.measure.as_str().into(),
            days: target.horizon_ms as f64 / DAY_MS as f64,
            decile_tag: prediction.decile_tag.and_then(|tag| playbook.dictionary.id(tag)).cloned(),
            trees: prediction.trained.as_ref().map(TreesAnswer::from_model),
            is_training: false,
            training: None,
            next_training_at: None,
            periods: Vec::new(),
        }
    }

    /// Whether its score is a probability.
    pub fn is_rate(&self) -> bool {
        self.measure == "rate"
    }
}

impl TreesAnswer {
    /// Converts a playbook's trees.
    pub fn from_model(model: &TrainedModel) -> Self {
        let importance = model.importance.iter().cloned().map(|(tag, share)| TagImportance { tag, share });
        let (best_input, best_input_accuracy) =
            model.check.as_ref().map(|check| check.best_input.clone()).unzip();
        TreesAnswer {
            until: Time(model.until),
            importance: importance.collect(),
            cuts: model.cuts.clone(),
            check: model
                .check
                .as_ref()
                .map(|LaterCheck { from, scores, .. }| ScoresAnswer::new(*from, scores)),
            best_input,
            best_input_accuracy,
        }
    }
}

impl ScoresAnswer {
    /// Converts the results of the period that began at `from`.
    pub fn new(from: Timestamp, scores: &ScoreQuality) -> Self {
        let mean = scores.mean();
        let decile = |&[predicted, observed]: &[f64; 2]| DecileAnswer {
            predicted,
            observed,
            lift: if mean > 0.0 { observed / mean } else { 0.0 },
        };
        ScoresAnswer {
            from: Time(from),
            customers: scores.customers,
            accuracy: scores.accuracy,
            calibration_error: scores.calibration_error(),
            deciles: scores.deciles.iter().map(decile).collect(),
        }
    }
}

impl CustomerPrediction {
    /// Converts the engine's view of a score.
    pub fn from_view(view: &ScoreView) -> Self {
        let reasons = view.reasons.iter().cloned().map(|(tag, effect)| ScoreReason { tag, effect });
        CustomerPrediction {
            id: Name::clone(&view.model),
            score: view.score,
            decile: view.decile,
            reasons: reasons.collect(),
        }
    }
}
