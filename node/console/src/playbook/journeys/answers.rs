//! The `answers` of a message step in the playbook's file format: their labels, and the editor's changes to them.

use super::steps::{END, text};
use crate::playbook::inputs::{member, set};
use serde_json::{Value as Json, json};

/// The compiler's limit.
const ANSWERS_MAX: usize = 32;

/// A form may carry any number, so they are cut off at the limit.
pub(super) fn all(step: &Json) -> &[Json] {
    let answers = step["answers"].as_array().map_or(&[][..], Vec::as_slice);
    &answers[..answers.len().min(ANSWERS_MAX)]
}

/// Whether an answer before the last one takes any reply.
pub(super) fn is_incomplete(step: &Json) -> bool {
    all(step).iter().rev().skip(1).any(is_default)
}

/// Such as `Reply CANCEL, 0 to 6`.
pub(super) fn describe(answer: &Json) -> String {
    let lists = match &answer["words"] {
        Json::Object(by_language) => Vec::from_iter(by_language.values()),
        list => vec![list],
    };
    let words = lists.into_iter().filter_map(Json::as_array).flatten();
    let mut replies = Vec::from_iter(words.map(|word| text(word).to_uppercase()));

    if let Some([from, to]) = answer["range"].as_array().map(Vec::as_slice) {
        replies.push(format!("{} to {}", text(from), text(to)));
    }
    if replies.is_empty() { "Any other reply".to_owned() } else { format!("Reply {}", replies.join(", ")) }
}

/// Applies the buttons that add and remove an answer. The first answer takes over the step's `then`, and the last one returns it.
pub(super) fn apply(action: &str, argument: &str, step: &mut Json) {
    let mut answers = all(step).to_vec();
    answers.iter_mut().for_each(complete_range);

    match (action, argument.parse::<usize>()) {
        ("add-answer", _) if answers.is_empty() => {
            answers.push(json!({"then": step["then"].as_str().unwrap_or(END)}));
            set(step, &["then"], Json::Null);
            set(step, &["on_ignore"], json!({"after": "3d", "then": END}));
        }
        ("add-answer", _) if answers.len() < ANSWERS_MAX => {
            let default_count = usize::from(answers.last().is_some_and(is_default));
            answers.insert(answers.len() - default_count, json!({"then": END}));
        }
        ("remove-answer", Ok(0)) if answers.len() == 1 => {
            set(step, &["then"], answers[0]["then"].clone());
            set(step, &["on_ignore"], Json::Null);
            return set(step, &["answers"], Json::Null);
        }
        ("remove-answer", Ok(index)) if index < answers.len() => drop(answers.remove(index)),
        _ => {}
    }

    if answers != all(step) {
        set(step, &["answers"], answers.into());
    }
}

/// The two bounds have separate fields. One that is left empty equals the other.
fn complete_range(answer: &mut Json) {
    let bounds = ["0", "1"].map(|index| member(&answer["range"], index));
    let given = Vec::from_iter(bounds.into_iter().filter(|bound| !bound.is_null()));
    let range = given.first().zip(given.last()).map_or(Json::Null, |(from, to)| json!([from, to]));
    set(answer, &["range"], range);
}

fn is_default(answer: &Json) -> bool {
    answer["words"].is_null() && answer["range"].is_null()
}
