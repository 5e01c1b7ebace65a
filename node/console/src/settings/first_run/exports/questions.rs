//! What the files leave open. The form carries the answers from step to step.

use crate::form::Form;
use crate::formatting::capitalize;
use crate::ui;
use maud::{Html, html};
use node_playbooks::recipes::setup::questions::{Answer, Question, Topic};
use serde_json::{Value as Json, json};

/// The hidden field with the earlier answers, as JSON.
pub(super) const ANSWERS: &str = "answers";
/// The field of the open question. Each choice has its answers as JSON.
const CHOSEN: &str = "chosen";

/// Moves the new answers to the earlier ones, and returns all.
pub(super) fn take_answers(form: &mut Form) -> Vec<Answer> {
    let texts =
        [form.text(ANSWERS)].into_iter().chain(form.all(CHOSEN)).filter(|_| form.text("do") != "ask-again");
    let answers = Vec::from_iter(texts.flat_map(from_json));

    form.set(ANSWERS, if answers.is_empty() { String::new() } else { to_json(&answers) });
    form.remove(CHOSEN);
    answers
}

pub(super) fn card(question: &Question, form: &Form) -> Html {
    let text = capitalize(&question.text);
    let field = form.field(CHOSEN, &text);
    let choices = question.choices.iter().map(|choice| (to_json(&choice.answers), capitalize(&choice.label)));
    let body = html! {
        (if question.allows_several { field.checkboxes(choices) } else { field.radios(choices) })
        div.actions { button.primary name="do" value="preview" { "Continue" } }
    };
    ui::card(&format!("A question about the {}", question.role.as_str()), body)
}

fn to_json(answers: &[Answer]) -> String {
    Json::from_iter(answers.iter().map(|(topic, value)| json!([topic.as_str(), value]))).to_string()
}

fn from_json(text: &str) -> Vec<Answer> {
    let pairs: Vec<(String, String)> = serde_json::from_str(text).unwrap_or_default();
    pairs.into_iter().filter_map(|(topic, value)| Some((Topic::from_name(&topic)?, value))).collect()
}
