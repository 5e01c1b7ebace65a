//! Loose values as JSON. How they are read is in [`super::strict`].

use actors::Value;
use serde_json::{Number, Value as Json};

/// The JSON for a value.
#[must_use]
pub fn to_json(value: &Value) -> Json {
    match value {
        Value::Null => Json::Null,
        Value::Bool(truth) => Json::Bool(*truth),
        Value::Int(whole) => Json::from(*whole),
        Value::Number(number) => Number::from_f64(*number).map_or(Json::Null, Json::Number),
        Value::Text(text) => Json::from(text.as_str()),
        Value::List(list) => Json::Array(list.iter().map(to_json).collect()),
        Value::Map(map) => {
            Json::Object(map.iter().map(|(key, value)| (key.to_owned(), to_json(value))).collect())
        }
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
    fn values_come_back_as_they_went() {
        let check = |json: Json| assert_eq!(to_json(&from_json(&json)), json);
        check(json!(null));
        check(json!([1, -2.5, 1e300, i64::MIN, i64::MAX, true, "a\u{0}b", {"": {"x": []}}]));
        assert_eq!(from_json(&json!(u64::MAX)), Value::Number(u64::MAX as f64));
        assert_eq!(from_json(&json!(1.0)), Value::Number(1.0));
        assert_eq!(from_json(&json!(7)), Value::Int(7));
    }
}
