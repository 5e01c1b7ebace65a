//! Form fields for an item of the playbook.
//!
//! A field is named by its path in the item. Only fields that were changed are written back.

use super::journeys::duration;
use crate::form::Form;
use crate::formatting::{capitalize, channel, humanize, id_label};
use crate::numbers;
use maud::{Html, html};
use node_api::value::plain_text;
use serde_json::{Value as Json, json};

pub(super) struct Input {
    pub(super) name: String,
    pub(super) path: Vec<String>,
    pub(super) label: String,
    pub(super) hint: String,
    pub(super) unit: String,
    pub(super) kind: Kind,
    /// The item's stored value, formatted for the field.
    initial_text: String,
}

pub(super) enum Kind {
    Text,
    /// The id of one of very many offers.
    OfferId,
    Lines,
    Date,
    Number,
    /// A share, typed as a percentage.
    Percent,
    /// A number, or an expression.
    Formula,
    /// The same, with a list of common expressions and their labels.
    Suggested(Vec<(String, String)>),
    /// Comma-separated values.
    List,
    Flag,
    /// A human-readable duration, such as `3 days`.
    Duration,
    Choice(Vec<(String, String)>),
    /// A choice whose first option is the default for a missing key. `true` and `false` are stored as booleans.
    Select(Vec<(String, String)>),
    /// A list, as check boxes.
    Checks(Vec<(String, String)>),
}

impl Input {
    pub(super) fn new(item: &Json, path: &[&str], kind: Kind) -> Input {
        let value = value_at(item, path);
        let initial_text = match (&kind, value, value.as_f64()) {
            (Kind::Select(options), Json::Null, _) if !options.is_empty() => options[0].0.clone(),
            (_, Json::Null, _) => String::new(),
            (Kind::Duration, ..) => duration::humanize(value),
            (Kind::Percent, _, Some(share)) => numbers::to_input_value((share * 1e10).round() / 1e8),
            (Kind::Number | Kind::Formula | Kind::Suggested(_), _, Some(number)) => {
                numbers::to_input_value(number)
            }
            (_, Json::Array(elements), _) => Vec::from_iter(elements.iter().map(plain_text)).join(", "),
            _ => plain_text(value).trim().to_owned(),
        };
        let unit = if matches!(kind, Kind::Percent) { "%" } else { "" }.to_owned();
        let name = path.join(".");
        let label = label(item, path);
        Input {
            name,
            path: path.iter().map(|key| (*key).to_owned()).collect(),
            label,
            hint: String::new(),
            unit,
            kind,
            initial_text,
        }
    }

    pub(super) fn labelled(self, label: &str, hint: &str) -> Input {
        Input { label: label.to_owned(), hint: hint.to_owned(), ..self }
    }

    /// Copies the item's value into the form, unless the form already has this field.
    pub(super) fn prefill(&self, form: &mut Form) {
        if form.raw(&self.name).is_none() {
            self.initial_values().into_iter().for_each(|value| form.add(&self.name, value));
        }
    }

    fn initial_values(&self) -> Vec<&str> {
        if matches!(self.kind, Kind::Checks(_)) {
            self.initial_text.split(", ").collect()
        } else {
            vec![&self.initial_text]
        }
    }

    /// The options, and the item's values that are not among them.
    fn with_unlisted(&self, options: &[(String, String)]) -> Vec<(String, String)> {
        let mut unlisted = self.initial_values();
        unlisted.retain(|initial| !initial.is_empty() && !options.iter().any(|(value, _)| value == initial));
        unlisted
            .into_iter()
            .map(|initial| (initial.to_owned(), initial.to_owned()))
            .chain(options.iter().cloned())
            .collect()
    }

    pub(super) fn render(&self, form: &Form) -> Html {
        let mut field = form.field(&self.name, &self.label);
        if !self.hint.is_empty() {
            field = field.hint(&self.hint);
        }
        if !self.unit.is_empty() {
            field = field.unit(&self.unit);
        }
        match &self.kind {
            Kind::Text | Kind::Formula | Kind::List | Kind::Duration => field.text(),
            Kind::Suggested(options) => field.suggested(options),
            Kind::OfferId => field.offer_id(),
            Kind::Lines => field.textarea(3),
            Kind::Date => field.input("date"),
            Kind::Number | Kind::Percent => field.number(),
            Kind::Flag => field.select([("", "Default"), ("true", "Yes"), ("false", "No")]),
            Kind::Choice(options) => field.select(
                [(String::new(), "Not set".to_owned())].into_iter().chain(self.with_unlisted(options)),
            ),
            Kind::Select(options) => field.select(self.with_unlisted(options)),
            // Without the hidden field, a form with no box ticked would look like one that lacks this input.
            Kind::Checks(options) => html! {
                div.wide { (field.checkboxes(self.with_unlisted(options))) input type="hidden" name=(self.name) value=""; }
            },
        }
    }

    /// Writes the field into the item if it was changed, or records its error in the form.
    pub(super) fn apply(&self, form: &Form, item: &mut Json) {
        let mut submitted = form.raw(&self.name);
        if matches!(self.kind, Kind::Checks(_)) {
            let mut ticked = form.all(&self.name);
            let before = self.initial_values();
            ticked.retain(|value| !value.is_empty());
            ticked.sort_by_key(|value| {
                before.iter().position(|initial| initial == value).unwrap_or(usize::MAX)
            });
            submitted = submitted.map(|_| ticked.join(", "));
        }
        let Some(submitted) = submitted.filter(|text| text.trim() != self.initial_text) else { return };
        let text = submitted.trim();
        let is_numeric = text.chars().all(|ch| ch.is_ascii_digit() || "., ".contains(ch));
        let parse_scaled =
            |scale: f64| form.number(&self.name).map_or(Json::Null, |entered| number(entered / scale));
        let value = match self.kind {
            _ if text.is_empty() => Json::Null,
            Kind::Number => parse_scaled(1.0),
            Kind::Formula | Kind::Suggested(_) if is_numeric => parse_scaled(1.0),
            Kind::Suggested(ref options) => {
                let named = options.iter().find(|(_, label)| label.to_lowercase() == text.to_lowercase());
                named.map_or(text, |(value, _)| value).into()
            }
            Kind::Percent => parse_scaled(100.0),
            Kind::Flag => (text == "true").into(),
            Kind::Select(_) => text.parse::<bool>().map_or_else(|_| text.into(), Json::Bool),
            Kind::Duration if text.eq_ignore_ascii_case("forever") => "forever".into(),
            Kind::Duration => match duration::parse(text) {
                Some(length) => length.into(),
                None => return form.fail(&self.name, "Enter a duration such as 7 days or 12 hours."),
            },
            Kind::List | Kind::Checks(_) => {
                text.split(',').map(str::trim).filter(|element| !element.is_empty()).collect()
            }
            _ => text.into(),
        };
        set(item, &Vec::from_iter(self.path.iter().map(String::as_str)), value);
    }
}

/// Converts to a JSON integer if the number is whole, and otherwise rounds away floating-point noise.
pub(super) fn number(number: f64) -> Json {
    if number.fract() == 0.0 && number.abs() < 1e15 {
        json!(number as i64)
    } else {
        json!((number * 1e10).round() / 1e10)
    }
}

pub(super) fn member<'a>(value: &'a Json, key: &str) -> &'a Json {
    value.get(key).or_else(|| value.get(key.parse::<usize>().ok()?)).unwrap_or(&Json::Null)
}

pub(super) fn value_at<'a>(item: &'a Json, path: &[&str]) -> &'a Json {
    path.iter().fold(item, |value, key| member(value, key))
}

/// Sets the value at `path`. Null removes the key, and any maps that become empty.
pub(super) fn set(target: &mut Json, path: &[&str], value: Json) {
    let Some((key, rest)) = path.split_first() else {
        *target = value;
        return;
    };
    if let Some(item) = key.parse::<usize>().ok().and_then(|index| target.get_mut(index)) {
        return set(item, rest, value);
    }
    let mut fields = if let Json::Object(fields) = target.take() { fields } else { serde_json::Map::new() };
    let mut inner = fields.remove(*key).unwrap_or_default();
    set(&mut inner, rest, value);
    if !inner.is_null() && inner != json!({}) {
        fields.insert((*key).to_owned(), inner);
    }
    *target = fields.into();
}

/// The display label of a path in an item: `variants.0.content.sms.text` is `SMS text (German)`.
pub(super) fn label(item: &Json, path: &[&str]) -> String {
    if let Some(setting_label) = super::offer_settings::label(&path.join(".")) {
        return setting_label.to_owned();
    }
    let fixed_label = match path {
        [prefix @ .., "blocks", index, key] => {
            let block_label = label(item, &[prefix, &["block"]].concat());
            let number = label(item, &[*index]);
            return format!(
                "{block_label} {number}: {}",
                if *key == "alt" { "description" } else { key.trim_start_matches("rich_") }
            );
        }
        ["affinity", index, key] => {
            return match value_at(item, &["affinity", index, "bought"]) {
                Json::Null => format!(
                    "Affinity to {}: {key}",
                    humanize(&plain_text(value_at(item, &["affinity", index, "tag"])))
                ),
                product => format!("Affinity to buying {}: {key}", plain_text(product)),
            };
        }
        ["answer_within", channel_id] => return format!("Response window, {}", channel(channel_id)),
        ["variants", index, rest @ ..] => {
            return format!("{} ({})", label(item, rest), variant_name(member(&item["variants"], index)));
        }
        ["steps", id, rest @ ..] => {
            return format!("{}: {}", id_label(id), label(item, rest));
        }
        ["content", channel_id, rest @ ..] => {
            return format!(
                "{} {}",
                placement_label(channel_id),
                if rest.is_empty() { "text".to_owned() } else { humanize(&rest.join(" ")) }
            );
        }
        ["entries", language, key @ ("yes" | "no" | "refused")] => {
            return format!("{} ({})", capitalize(key), language_name(language));
        }
        ["entries", index, key] => {
            let entry = member(&item["entries"], index);
            let scope = ["offer", "family", "group"].into_iter().find_map(|scope| entry[scope].as_str());
            return format!("{}: {key}", id_label(scope.unwrap_or("all offers")));
        }
        ["lever"] => "Priority boost",
        ["outcome"] => "Goal",
        ["texts", id, ..] => return format!("Shared text {id}"),
        ["value", kpi] => return format!("Value ({})", humanize(kpi)),
        ["prior", channel_id] if *channel_id != "default" => {
            return format!("Expected acceptance rate, {}", channel(channel_id));
        }
        ["prior", _] => "Expected acceptance rate",
        ["title"] => "Name",
        ["order"] => "Order on acceptance",
        ["cost"] => "Cost per acceptance",
        ["period"] => "Billing period",
        ["valid", "from"] => "First day",
        ["valid", "to"] => "Last day",
        ["rules", "eligible"] => "Eligibility",
        ["rules", "applicable"] => "Applicability",
        ["rules", "suitable"] => "Suitability",
        ["entry", "on"] => "Entry event",
        ["entry", "when"] => "Entry condition",
        ["entry", "reentry"] => "Re-entry",
        ["match"] => "Rule",
        ["then"] => "Next step",
        ["on_accept", ..] => "Next step if accepted",
        ["on_reject", ..] => "Next step if declined",
        ["on_ignore", "after"] => "Wait for a response",
        ["on_ignore", "from"] => "The wait for a response counts from",
        ["exit_on", _, "on"] => "Exit event",
        ["exit_on", _, "when"] => "Exit condition",
        ["exit_on", _, "goal"] => "Goal of the exit",
        ["on_ignore", "max"] => "Times that it may be ignored",
        ["on_ignore", ..] => "Next step if ignored",
        ["on_capped", "after"] => "If capped, continue after",
        ["on_capped", ..] => "Next step if capped",
        ["send"] => "Send by",
        ["wait", "for"] => "Duration",
        ["wait", "when"] => "Event condition",
        ["message", "while"] => "Send only while",
        ["set_tag", tag] => return format!("Set {}", humanize(tag)),
        ["branch", index, key] => {
            let number = index.parse::<usize>().unwrap_or_default() + 1;
            return format!("Path {number}{}", if *key == "then" { " leads to" } else { "" });
        }
        ["answers", index, rest @ ..] => {
            let suffix = match rest {
                ["words", language] if language.parse::<usize>().is_err() => {
                    format!(": words ({})", language_name(language))
                }
                ["words", ..] => ": words".to_owned(),
                ["range", "0"] => ": lowest number".to_owned(),
                ["range", "1"] => ": highest number".to_owned(),
                ["range"] => ": numbers".to_owned(),
                ["then"] => " leads to".to_owned(),
                _ => String::new(),
            };
            return format!("Answer {}{suffix}", label(item, &[*index]));
        }
        ["entry", "key"] => "Re-entry key",
        ["entry", "within"] => "Ignore events older than",
        ["else"] => "Otherwise",
        _ => {
            let segment_label = |key: &&str| {
                key.parse::<usize>().map_or_else(|_| humanize(key), |index| (index + 1).to_string())
            };
            return capitalize(
                &Vec::from_iter(path.iter().filter(|key| **key != "content").map(segment_label)).join(" "),
            );
        }
    };
    fixed_label.to_owned()
}

/// The display name of a content key: a channel, `channel:placement`, or `default`.
pub(super) fn placement_label(key: &str) -> String {
    match key.split_once(':') {
        Some((channel_id, placement)) => format!("{}, {}", placement_label(channel_id), humanize(placement)),
        None if key == "default" => "Other channels".to_owned(),
        None => capitalize(&channel(key)),
    }
}

pub(super) fn variant_name(variant: &Json) -> String {
    let parts = variant["language"].as_str().map(language_name).into_iter().chain(variant["tone"].as_str());
    Vec::from_iter(parts).join(", ")
}

/// A language without a known name is shown by its code.
pub(crate) fn language_name(code: &str) -> &str {
    super::composer::languages::names()
        .find(|(candidate, _)| *candidate == code)
        .map_or(code, |(_, name)| name)
}
