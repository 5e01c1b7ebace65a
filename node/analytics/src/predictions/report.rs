//! What a training has found, in words, and its trees as an item of a playbook. The node and the command for files share both.

use node_api::playbook_edit::ItemEdit;
use node_api::prediction::{LeftOutInput, TrainingAnswer};
use node_api::time::Time;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::experiments::Measure;
use playbook::predictions::{LaterCheck, Prediction};
use playbook::{Name, Playbook, TagNumber, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use training::prediction::{EXAMPLES_MIN, Training, Trees, Verdict};

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Findings {
    /// As in [`TrainingAnswer`].
    pub result: String,
    summary: String,
    /// Each with the reason.
    left_out: Vec<(Name, String)>,
}

impl Findings {
    pub fn new(training: &Training, prediction: &Prediction, playbook: &Playbook) -> Findings {
        let summary = summary(training, prediction);
        let mut findings =
            Findings { result: training.verdict.as_str().to_owned(), summary, left_out: Vec::new() };
        for (tags, reason) in [
            (&training.identifiers, "nearly every customer has another value, as with an id"),
            (&training.without_data, "too few customers had a value at the cut-offs"),
        ] {
            tags.iter().for_each(|tag| findings.leave_out(*tag, reason, playbook));
        }
        findings
    }

    pub fn leave_out(&mut self, tag: TagNumber, reason: &str, playbook: &Playbook) {
        self.left_out.extend(playbook.dictionary.id(tag).map(|id| (Name::clone(id), reason.to_owned())));
    }

    /// Adds what has become of the trees.
    pub fn concluded(self, result: &str, sentence: &str) -> Findings {
        Findings { result: result.to_owned(), summary: format!("{} {sentence}", self.summary), ..self }
    }

    pub fn into_answer(self, at: Timestamp) -> TrainingAnswer {
        TrainingAnswer {
            at: Time(at),
            result: self.result.into(),
            summary: self.summary,
            left_out: self.left_out.into_iter().map(|(tag, reason)| LeftOutInput { tag, reason }).collect(),
        }
    }
}

fn summary(training: &Training, prediction: &Prediction) -> String {
    let accuracy = |accuracy: f64| match prediction.target.measure {
        Measure::Rate => format!("had an AUC of {accuracy:.3}"),
        Measure::Amount => format!("explained {:.1} % of the differences", accuracy * 100.0),
    };
    let outcome = &prediction.target.outcome;
    let days = prediction.target.horizon_ms as f64 / DAY_MS as f64;
    let Some(LaterCheck { scores, best_input: (input, of_input), .. }) = &training.check else {
        return match training.verdict {
            Verdict::TooShort => format!(
                "Nothing was trained: that needs two periods of {days} days, one to learn from and a later one to check on."
            ),
            Verdict::TooFewCustomers => format!(
                "Nothing was trained: each period needs {EXAMPLES_MIN} customers who consent to profiling, and enough of them with and \
                 without the outcome {outcome}."
            ),
            _ => "Nothing was trained: no input tells the customers apart.".to_owned(),
        };
    };

    let reached = format!("On a later period, new trees {}", accuracy(scores.accuracy));
    let alone = format!("{input} alone {}", accuracy(*of_input));
    let active = training.active_accuracy.map(|active| format!("the active trees {}", accuracy(active)));
    match (training.verdict, active) {
        (Verdict::Chance, _) => format!("{reached}, which may be chance. They are not used."),
        (Verdict::SingleInput, _) => {
            format!("{reached}, and {alone}. They are not used; add indicators, or use {input} itself.")
        }
        (Verdict::Active, Some(active)) => format!("{reached}, and {active}. The active trees stay."),
        (_, Some(active)) => format!("{reached}; {alone}, and {active}."),
        (_, None) => format!("{reached}; {alone}."),
    }
}

/// The edit that puts the trees into a playbook.
pub fn trees_edit(id: &str, trees: &Trees) -> ItemEdit {
    let Trees { model, input_texts, tree_texts } = trees;
    let horizon_ms = model.target.horizon_ms;
    let units = [(DAY_MS, "d"), (MINUTE_MS, "m"), (1_000, "s")];
    let (unit_ms, unit) =
        units.into_iter().find(|(unit_ms, _)| horizon_ms % unit_ms == 0).unwrap_or((1, "ms"));
    let importance = model.importance.iter().map(|(tag, share)| (tag.to_string(), Json::from(*share)));

    let mut item = json!({
        "id": id,
        "predicts": model.target.outcome,
        "measure": model.target.measure.as_str(),
        "within": format!("{}{unit}", horizon_ms / unit_ms),
        "until": model.until.to_string(),
        "importance": Map::from_iter(importance),
        "cuts": model.cuts,
        "inputs": input_texts,
        "typical": model.typical,
        "base": model.base,
        "trees": tree_texts,
    });
    if let Some(LaterCheck { from, scores, best_input }) = &model.check {
        let column = |ix: usize| Vec::from_iter(scores.deciles.iter().map(|decile| decile[ix]));
        item["check"] = json!({
            "from": from.to_string(),
            "customers": scores.customers,
            "accuracy": scores.accuracy,
            "best_input": best_input.0,
            "best_input_accuracy": best_input.1,
            "predicted": column(0),
            "observed": column(1),
        });
    }
    node_playbooks::publishing::trained_models::trees_edit(id, Some(item))
}
