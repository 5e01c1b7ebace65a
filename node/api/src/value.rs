//! Converts dynamic values to JSON. For parsing, see [`super::strict`].

use playbook::Value;
use serde_json::{Number, Value as Json};

/// The JSON for a value.
pub fn to_json(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(flag) => Json::Bool(*flag),
        Value::Int(integer) => Json::from(*integer),
        Value::Number(number) => Number::from_f64(*number).map_or(Json::Null, Json::Number),
        Value::Text(text) => Json::from(text.as_str()),
        Value::List(list) => Json::Array(list.iter().map(to_json).collect()),
        Value::Map(map) => {
            Json::Object(map.iter().map(|(key, value)| (key.to_owned(), to_json(value))).collect())
        }
    }
}

/// Looks up `path` in an external document, first as a literal key and then as a dotted path. Null counts as absent.
pub fn at_path<'a>(json: &'a Json, path: &str) -> Option<&'a Json> {
    let step = |json: &'a Json, key: &str| json.get(key).or_else(|| json.get(key.parse::<usize>().ok()?));
    json.get(path).or_else(|| path.split('.').try_fold(json, step)).filter(|value| !value.is_null())
}

/// Like [`at_path`], converted with [`plain_text`].
pub fn text_at(json: &Json, path: &str) -> Option<String> {
    at_path(json, path).map(plain_text)
}

/// A string without its quotes, a whole number without a fraction, and anything else as JSON.
pub fn plain_text(json: &Json) -> String {
    match json {
        Json::String(text) => text.clone(),
        Json::Number(number) if number.is_f64() => number.as_f64().unwrap_or_default().to_string(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::EventData;
    use crate::strict;
    use serde_json::json;

    fn from_json(json: &Json) -> Value {
        strict::read::<EventData>(json.to_string().as_bytes()).unwrap().0
    }

    #[test]
    fn values_round_trip_through_json() {
        let check = |json: Json| assert_eq!(to_json(&from_json(&json)), json);
        check(json!(null));
        check(json!([1, -2.5, 1e300, i64::MIN, i64::MAX, true, "a\u{0}b", {"": {"x": []}}]));
        assert_eq!(from_json(&json!(u64::MAX)), Value::Number(u64::MAX as f64));
        assert_eq!(from_json(&json!(1.0)), Value::Number(1.0));
        assert_eq!(from_json(&json!(7)), Value::Int(7));
    }
}
