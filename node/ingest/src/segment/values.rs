//! Names and values as applications write them, read as the playbook declares them.

use playbook::{Name, Playbook, TagKind, Timestamp, Value};
use serde_json::Value as Json;
use std::collections::{BTreeMap, HashMap};

/// Levels of nested objects that are searched for traits and properties.
const NESTING_MAX: usize = 4;
/// Names are compared up to this length, in bytes: longer than any that a playbook declares.
const KEY_BYTES_MAX: usize = 512;

/// `Order Completed`, `orderCompleted` and `order_completed` are one name.
pub fn key(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Declared names, found in any spelling.
pub struct Spellings(HashMap<String, Vec<Name>>);

impl Spellings {
    pub fn of<'a>(names: impl Iterator<Item = &'a Name>) -> Self {
        let mut by_key: HashMap<String, Vec<Name>> = HashMap::new();
        names.for_each(|name| by_key.entry(key(name)).or_default().push(Name::clone(name)));
        Spellings(by_key)
    }

    /// The name as it is declared. Of several that differ only in spelling, the exact one, else the first in the alphabet.
    pub fn find(&self, written: &str) -> Option<&Name> {
        let names = self.0.get(&key(written))?;
        names.iter().find(|name| ***name == *written).or_else(|| names.iter().min())
    }

    /// The values of an object under their declared names. `{"company": {"plan": ..}}` is `company_plan`; the fields of `address` also
    /// go by their own names. An exact name wins over another spelling.
    pub fn pick<'a>(&self, object: &'a Json, prefix: &str) -> BTreeMap<Name, &'a Json> {
        let mut found = BTreeMap::new();
        if prefix.is_empty() {
            self.search(&object["address"], "", 1, &mut found);
        }
        self.search(object, prefix, NESTING_MAX, &mut found);
        found
    }

    fn search<'a>(
        &self,
        object: &'a Json,
        prefix: &str,
        levels: usize,
        found: &mut BTreeMap<Name, &'a Json>,
    ) {
        let Some(fields) = object.as_object().filter(|_| levels > 0) else { return };
        for (field, value) in fields.iter().filter(|(field, _)| prefix.len() + field.len() <= KEY_BYTES_MAX) {
            let path = format!("{prefix}{field}");
            if value.is_object() {
                self.search(value, &format!("{path}_"), levels - 1, found);
            } else if let Some(name) = self.find(&path) {
                let exact = fields.get(&**name).filter(|exact| prefix.is_empty() && !exact.is_object());
                found.insert(Name::clone(name), exact.unwrap_or(value));
            }
        }
    }
}

/// A text or a number as text.
pub fn text(json: &Json) -> Option<String> {
    match json {
        Json::String(text) => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// A boolean, also as text or as 0 and 1.
pub fn flag(json: &Json) -> Option<bool> {
    json.as_bool().or_else(|| match &*text(json)?.trim().to_ascii_lowercase() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    })
}

/// A time in RFC 3339, one without an offset or a date alone (both in UTC), or a Unix time in seconds or a fraction of them.
pub fn time(json: &Json) -> Option<Timestamp> {
    /// As seconds this is the year 5138, as milliseconds 1973.
    const SECONDS_MAX: f64 = 1e11;
    /// Smaller numbers are more likely a year or a date such as 20260301.
    const SECONDS_MIN: f64 = 1e8;
    let text = text(json)?;
    let written =
        ["", "Z", "T00:00:00Z"].iter().find_map(|end| Timestamp::parse(&format!("{}{end}", text.trim())));
    written.or_else(|| {
        let number: f64 = text.trim().parse().ok()?;
        let per_second = [1.0, 1e3, 1e6, 1e9].into_iter().find(|unit| number / unit < SECONDS_MAX)?;
        (number >= SECONDS_MIN).then(|| Timestamp::from_ms((number / per_second * 1e3).round() as i64))
    })
}

/// A value as its declared type. One that can't be converted stays as it is, for the customer to refuse by name.
pub fn typed(json: &Json, kind: TagKind) -> Value {
    let converted = match (kind, json) {
        (TagKind::Text | TagKind::Enum, Json::Bool(flag)) => Some(Value::Text(flag.to_string())),
        (TagKind::Text | TagKind::Enum, _) => text(json).map(Value::Text),
        (TagKind::Int | TagKind::Number, Json::String(text)) => {
            serde_json::from_str(text).ok().map(|number| plain(&Json::Number(number)))
        }
        (TagKind::Int | TagKind::Number, _) => None,
        (TagKind::Bool, _) => flag(json).map(Value::Bool),
        (TagKind::Time, _) => time(json).map(|at| Value::Text(at.to_string())),
    };
    converted.unwrap_or_else(|| plain(json))
}

/// A trait as the value of a tag. An enum's value may be in another case.
pub fn tag_value(json: &Json, id: &str, playbook: &Playbook) -> Value {
    let Some(tag) = playbook.tag(id) else { return plain(json) };
    let (value, dictionary) = (typed(json, tag.kind), &playbook.dictionary);
    let meant = value.as_text().and_then(|text| dictionary.enum_value_ignoring_case(tag.number, text));
    let declared = meant.and_then(|meant| dictionary.enum_text(tag.number, meant));
    declared.map_or(value, |text| Value::Text(text.to_string()))
}

/// No tag or field takes a list, so its items are left out.
fn plain(json: &Json) -> Value {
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
