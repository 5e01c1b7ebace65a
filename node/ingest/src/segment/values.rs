//! Maps applications' names and values to the playbook's declared names and types.

use playbook::{Name, Playbook, TagKind, Timestamp, Value};
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap};

/// Levels of nested objects that are searched for traits and properties.
const NESTING_MAX: usize = 4;
/// Names are compared up to this length, in bytes: longer than any that a playbook declares.
const KEY_BYTES_MAX: usize = 512;

/// Normalises a name, so that `Order Completed`, `orderCompleted` and `order_completed` compare equal.
pub fn normalise_name(name: &str) -> String {
    name.chars().filter(|ch| ch.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Looks up declared names regardless of case and separators.
pub struct NameIndex(HashMap<String, Vec<Name>>);

impl NameIndex {
    pub fn new<'a>(names: impl Iterator<Item = &'a Name>) -> Self {
        let mut by_key: HashMap<String, Vec<Name>> = HashMap::new();
        names.for_each(|name| by_key.entry(normalise_name(name)).or_default().push(Name::clone(name)));
        NameIndex(by_key)
    }

    /// Finds the declared name. If several match, prefers the exact spelling, then the first in alphabetical order.
    pub fn find(&self, input: &str) -> Option<&Name> {
        let names = self.0.get(&normalise_name(input))?;
        names.iter().find(|name| ***name == *input).or_else(|| names.iter().min())
    }

    /// The values of an object under their declared names. `{"company": {"plan": ..}}` is `company_plan`; the fields of `address` also
    /// go by their own names. An exact name wins over another spelling.
    pub fn pick<'a>(&self, object: &'a Json, prefix: &str) -> BTreeMap<Name, &'a Json> {
        let mut values = BTreeMap::new();
        if prefix.is_empty() {
            self.search(&object["address"], "", 1, &mut values);
        }
        self.search(object, prefix, NESTING_MAX, &mut values);
        values
    }

    fn search<'a>(
        &self,
        object: &'a Json,
        prefix: &str,
        levels: usize,
        values: &mut BTreeMap<Name, &'a Json>,
    ) {
        let Some(fields) = object.as_object().filter(|_| levels > 0) else { return };
        for (field, value) in fields.iter().filter(|(field, _)| prefix.len() + field.len() <= KEY_BYTES_MAX) {
            let path = format!("{prefix}{field}");
            if value.is_object() {
                self.search(value, &format!("{path}_"), levels - 1, values);
            } else if let Some(name) = self.find(&path) {
                let exact = fields.get(&**name).filter(|exact| prefix.is_empty() && !exact.is_object());
                values.insert(Name::clone(name), exact.unwrap_or(value));
            }
        }
    }
}

/// A text or a number as text.
pub fn parse_text(json: &Json) -> Option<String> {
    match json {
        Json::String(text) => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// A boolean, also as text or as 0 and 1.
pub fn parse_bool(json: &Json) -> Option<bool> {
    json.as_bool().or_else(|| match &*parse_text(json)?.trim().to_ascii_lowercase() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    })
}

/// Parses RFC 3339, a time without an offset or a bare date (both as UTC), or a Unix time in seconds, milliseconds, microseconds or
/// nanoseconds.
pub fn parse_time(json: &Json) -> Option<Timestamp> {
    /// As seconds this is the year 5138, as milliseconds 1973.
    const SECONDS_MAX: f64 = 1e11;
    /// Smaller numbers are more likely a year or a date such as 20260301.
    const SECONDS_MIN: f64 = 1e8;
    let text = parse_text(json)?;
    let parsed = ["", "Z", "T00:00:00Z"]
        .iter()
        .find_map(|suffix| Timestamp::parse(&format!("{}{suffix}", text.trim())));
    parsed.or_else(|| {
        let number: f64 = text.trim().parse().ok()?;
        let per_second = [1.0, 1e3, 1e6, 1e9].into_iter().find(|unit| number / unit < SECONDS_MAX)?;
        (number >= SECONDS_MIN).then(|| Timestamp::from_ms((number / per_second * 1e3).round() as i64))
    })
}

/// Converts a value to its declared type. An inconvertible value is left unchanged, and the turn later rejects it by name.
pub fn coerce(json: &Json, kind: TagKind) -> Value {
    let converted = match (kind, json) {
        (TagKind::Text | TagKind::Enum, Json::Bool(flag)) => Some(Value::Text(flag.to_string())),
        (TagKind::Text | TagKind::Enum, _) => parse_text(json).map(Value::Text),
        (TagKind::Int | TagKind::Number, Json::String(text)) => {
            serde_json::from_str(text).ok().map(|number| to_value(&Json::Number(number)))
        }
        (TagKind::Int | TagKind::Number, _) => None,
        (TagKind::Bool, _) => parse_bool(json).map(Value::Bool),
        (TagKind::Time, _) => parse_time(json).map(|at| Value::Text(at.to_string())),
    };
    converted.unwrap_or_else(|| to_value(json))
}

/// Converts a Segment trait to a tag value. Enum values match case-insensitively.
pub fn tag_value(json: &Json, id: &str, playbook: &Playbook) -> Value {
    let Some(tag) = playbook.tag(id) else { return to_value(json) };
    let value = coerce(json, tag.kind);
    let dictionary = &playbook.dictionary;
    let variant = value.as_text().and_then(|text| dictionary.enum_value_ignoring_case(tag.number, text));
    let declared = variant.and_then(|variant| dictionary.enum_text(tag.number, variant));
    declared.map_or(value, |text| Value::Text(text.to_string()))
}

/// Converts JSON without coercion. List items are dropped, since no tag or field accepts a list.
fn to_value(json: &Json) -> Value {
    match json {
        Json::Null | Json::Object(_) => Value::Null,
        Json::Bool(flag) => Value::Bool(*flag),
        Json::Number(number) => {
            number.as_i64().map(Value::Int).or_else(|| number.as_f64().map(Value::Number)).unwrap_or_default()
        }
        Json::String(text) => Value::Text(text.clone()),
        Json::Array(_) => Value::List(Vec::new()),
    }
}
