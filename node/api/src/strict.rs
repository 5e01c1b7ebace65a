//! Strict JSON parsing: rejects duplicate and unknown keys, and names the field in errors.
//!
//! An unknown key is a client error: a misspelt `expires_at` must not create a permanent consent. Free-form objects (a context,
//! event data) allow any key, but no duplicates, which are ambiguous. Every event has one, so they are parsed directly into a
//! [`Value`] with no intermediate form. The path of an error is computed only on failure, at no cost to valid input.

use crate::limits::{VALUES_MAX, elide_middle};
use playbook::Value;
use playbook::base::value_map::{ShortText, ValueMap};
use serde::de::{
    DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, Visitor,
};
use serde::{Deserialize, de};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::marker::PhantomData;

/// A JSON syntax or shape error.
#[derive(Debug)]
pub struct JsonError {
    /// True for invalid JSON, false for valid JSON of the wrong shape.
    pub is_malformed: bool,
    /// The error message, prefixed with the field's path.
    pub detail: String,
}

/// Parses JSON into `T`.
pub fn read<'a, T: Deserialize<'a>>(text: &'a [u8]) -> Result<T, JsonError> {
    serde_json::from_slice(text).map_err(|error| JsonError::from_serde(&error, text, ""))
}

/// Parses a JSON object, rejecting the array form that serde accepts for structs. `path_prefix` locates it in the request, for errors.
pub fn object<'a, T: Deserialize<'a>>(text: &'a [u8], path_prefix: &str) -> Result<T, JsonError> {
    let result =
        serde_json::from_slice(text).map_err(|error| JsonError::from_serde(&error, text, path_prefix));
    match (text.trim_ascii_start().first(), result) {
        (Some(b'['), Ok(_)) => Err(JsonError {
            is_malformed: false,
            detail: join(path_prefix, "expected an object, not a list", ": "),
        }),
        (_, result) => result,
    }
}

/// Parses an object without diagnostics, which cost more than the parsing.
pub fn object_without_diagnostics<'a, T: Deserialize<'a>>(text: &'a [u8]) -> Option<T> {
    let is_list = text.trim_ascii_start().first() == Some(&b'[');
    if is_list { None } else { serde_json::from_slice(text).ok() }
}

/// Rejects a document with too many values, before any is allocated.
pub fn check_values(text: &[u8]) -> Result<(), JsonError> {
    // Each value takes at least two bytes with its comma, so short documents need no scan.
    if text.len() / 2 > VALUES_MAX && has_more_items(text, VALUES_MAX, usize::MAX) {
        let detail = format!("more than {VALUES_MAX} values; send it in parts");
        Err(JsonError { is_malformed: false, detail })
    } else {
        Ok(())
    }
}

/// Splits a list into unparsed items. Returns `None` if there are more than `items_max`.
pub fn items(text: &[u8], items_max: usize) -> Result<Option<Vec<&RawValue>>, JsonError> {
    if has_more_items(text, items_max, 1) { Ok(None) } else { read(text).map(Some) }
}

/// Whether the lists and maps of a document have more than `items_max` items, down to `depth_max`. Does not allocate, and stops early.
fn has_more_items(text: &[u8], items_max: usize, depth_max: usize) -> bool {
    let mut offset = 0;
    let mut depth = 0_usize;
    let mut count = 1;
    while let Some(byte) = text.get(offset) {
        offset += 1;
        match byte {
            b'"' => offset = string_end(text, offset - 1),
            b'[' | b'{' => {
                // The first item of an inner list has no preceding comma, but still counts.
                count += usize::from((1..depth_max).contains(&depth));
                depth += 1;
            }
            b']' | b'}' => depth = depth.saturating_sub(1),
            b',' if depth <= depth_max => count += 1,
            _ => {}
        }
        if count > items_max {
            return true;
        }
    }
    false
}

impl JsonError {
    fn from_serde(error: &serde_json::Error, text: &[u8], path_prefix: &str) -> Self {
        let detail = error.to_string();
        // serde reports a field's custom error only after the end of the enclosing object.
        let concerns_container = detail.starts_with("missing field") || detail.starts_with("invalid length");
        let mut end = offset(text, error);
        if !concerns_container && matches!(text[..end].last(), Some(b'}' | b']')) {
            end -= 1;
        }
        let field = field_at(text, end);
        let field = join(path_prefix, &field, if field.starts_with('[') { "" } else { "." });
        JsonError { is_malformed: !error.is_data(), detail: join(&field, &elide_middle(detail), ": ") }
    }
}

fn join(first: &str, second: &str, separator: &str) -> String {
    match (first, second) {
        ("", other) | (other, "") => other.to_owned(),
        (first, second) => format!("{first}{separator}{second}"),
    }
}

/// Deserializes a list in which every item must be an [`object`].
pub fn objects<'de, T: de::DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<T>, D::Error> {
    struct ObjectsVisitor<T>(PhantomData<T>);
    impl<'de, T: de::DeserializeOwned> Visitor<'de> for ObjectsVisitor<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a sequence")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Vec<T>, A::Error> {
            let mut objects = Vec::new();
            while let Some(item) = access.next_element::<Box<RawValue>>()? {
                match object(item.get().as_bytes(), &format!("[{}]", objects.len())) {
                    Ok(object) => objects.push(object),
                    Err(error) => {
                        // Consume the remaining items, so that the error is attributed to the whole list.
                        while access.next_element::<IgnoredAny>()?.is_some() {}
                        // The parentheses keep serde_json from taking the position within the item for one within the document.
                        return Err(A::Error::custom(format!("({})", error.detail)));
                    }
                }
            }
            Ok(objects)
        }
    }
    deserializer.deserialize_seq(ObjectsVisitor(PhantomData))
}

/// Deserializes a field that must be an object, rejecting the array form that serde accepts for structs.
pub fn nested_object<'de, T: Deserialize<'de>, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    struct ObjectVisitor<T>(PhantomData<T>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for ObjectVisitor<T> {
        type Value = T;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
            T::deserialize(de::value::MapAccessDeserializer::new(map))
        }
    }

    deserializer.deserialize_map(ObjectVisitor(PhantomData))
}

/// Like [`objects`], but accepts null.
pub fn objects_or_null<'de, T: de::DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Vec<T>>, D::Error> {
    #[derive(Deserialize)]
    #[serde(bound(deserialize = "T: de::DeserializeOwned"))]
    struct Objects<T>(#[serde(deserialize_with = "objects")] Vec<T>);
    Ok(Option::<Objects<T>>::deserialize(deserializer)?.map(|objects| objects.0))
}

/// Deserializes an optional integer within the range of `T`. Accepts `2.0`, as many languages write it.
pub fn integer<'de, T: TryFrom<i64>, D: Deserializer<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    deserializer.deserialize_option(IntegerVisitor { accepts_text: false })?.map(narrow).transpose()
}

/// Like [`integer`], for query strings, where every value is text.
pub fn integer_in_query<'de, T: TryFrom<i64>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    deserializer.deserialize_option(IntegerVisitor { accepts_text: true })?.map(narrow).transpose()
}

fn narrow<T: TryFrom<i64>, E: Error>(integer: i64) -> Result<T, E> {
    T::try_from(integer).map_err(|_| E::custom(format!("{integer} is out of range")))
}

struct IntegerVisitor {
    accepts_text: bool,
}

impl<'de> Visitor<'de> for IntegerVisitor {
    type Value = Option<i64>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number")
    }

    fn visit_none<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        if self.accepts_text {
            deserializer.deserialize_any(self)
        } else {
            deserializer.deserialize_f64(self)
        }
    }

    fn visit_i64<E: Error>(self, integer: i64) -> Result<Self::Value, E> {
        Ok(Some(integer))
    }

    fn visit_u64<E: Error>(self, integer: u64) -> Result<Self::Value, E> {
        Ok(Some(i64::try_from(integer).unwrap_or(i64::MAX)))
    }

    fn visit_f64<E: Error>(self, number: f64) -> Result<Self::Value, E> {
        // Above 2^53, an f64 can't represent every integer.
        let is_integer = number.fract() == 0.0 && number.abs() <= (1_u64 << 53) as f64;
        if is_integer {
            Ok(Some(number as i64))
        } else {
            Err(E::invalid_type(Unexpected::Float(number), &self))
        }
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        let (integer, rest) = text.split_once('.').unwrap_or((text, "0"));
        let is_integer = self.accepts_text && !rest.is_empty() && rest.bytes().all(|digit| digit == b'0');
        match integer.parse::<i64>() {
            Ok(integer) if is_integer => Ok(Some(integer)),
            _ => Err(E::invalid_type(Unexpected::Str(text), &self)),
        }
    }
}

/// Deserializes a free-form map, rejecting duplicate keys.
pub fn map<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Value>, D::Error> {
    struct MapVisitor;
    impl<'de> Visitor<'de> for MapVisitor {
        type Value = BTreeMap<String, Value>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, access: A) -> Result<Self::Value, A::Error> {
            entries(access).map(ValueMap::into_map)
        }
    }
    deserializer.deserialize_map(MapVisitor)
}

/// Deserializes a typed map, rejecting duplicate keys.
pub fn typed_map<'de, D, K, V>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
where
    D: Deserializer<'de>,
    K: Deserialize<'de> + Ord,
    V: Deserialize<'de>,
{
    struct TypedVisitor<K, V>(PhantomData<(K, V)>);
    impl<'de, K: Deserialize<'de> + Ord, V: Deserialize<'de>> Visitor<'de> for TypedVisitor<K, V> {
        type Value = BTreeMap<K, V>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Self::Value, A::Error> {
            let mut map = BTreeMap::new();
            while let Some(key) = access.next_key::<K>()? {
                if map.contains_key(&key) {
                    return Err(A::Error::custom("the key is given twice; keep one of them"));
                }
                map.insert(key, access.next_value()?);
            }
            Ok(map)
        }
    }
    deserializer.deserialize_map(TypedVisitor(PhantomData))
}

/// Like [`map`], but accepts null.
pub fn map_or_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<ValueMap>, D::Error> {
    match value(deserializer)? {
        Value::Null => Ok(None),
        Value::Map(fields) => Ok(Some(fields)),
        other => {
            let detail = format!("expected a map, not {}", super::value::to_json(&other));
            Err(D::Error::custom(detail))
        }
    }
}

/// Deserializes any JSON value, rejecting duplicate keys. Integers outside the `i64` range become floats.
pub fn value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    ValueVisitor.deserialize(deserializer)
}

struct ValueVisitor;

impl<'de> DeserializeSeed<'de> for ValueVisitor {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E: de::Error>(self, flag: bool) -> Result<Value, E> {
        Ok(Value::Bool(flag))
    }

    fn visit_i64<E: de::Error>(self, integer: i64) -> Result<Value, E> {
        Ok(Value::Int(integer))
    }

    fn visit_u64<E: de::Error>(self, integer: u64) -> Result<Value, E> {
        Ok(i64::try_from(integer).map_or(Value::Number(integer as f64), Value::Int))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Value, E> {
        Ok(if number.is_finite() { Value::Number(number) } else { Value::Null })
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Value, E> {
        Ok(Value::Text(text.to_owned()))
    }

    fn visit_string<E: de::Error>(self, text: String) -> Result<Value, E> {
        Ok(Value::Text(text))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(ValueVisitor)? {
            items.push(item);
        }
        Ok(Value::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, access: A) -> Result<Value, A::Error> {
        entries(access).map(Value::Map)
    }
}

/// Up to this many keys are checked for duplicates by linear search, which is cheaper than a set.
const KEYS_SCANNED_MAX: usize = 16;

fn entries<'de, A: MapAccess<'de>>(mut access: A) -> Result<ValueMap, A::Error> {
    let mut entries = Vec::<(ShortText, Value)>::new();
    let mut later_keys = BTreeSet::new();
    while let Some(key) = access.next_key::<ShortText>()? {
        let is_among_first = entries.iter().take(KEYS_SCANNED_MAX).any(|(existing, _)| *existing == key);
        if is_among_first || (entries.len() >= KEYS_SCANNED_MAX && !later_keys.insert(key.clone())) {
            return Err(A::Error::custom("the key is given twice; keep one of them"));
        }
        entries.push((key, access.next_value_seed(ValueVisitor)?));
    }
    Ok(entries.into())
}

/// How many bytes had been read when the error was found.
fn offset(text: &[u8], error: &serde_json::Error) -> usize {
    let lines_before = error.line().saturating_sub(1);
    let ends = text.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at + 1);
    let line = if lines_before == 0 { 0 } else { ends.take(lines_before).last().unwrap_or(0) };
    (line + error.column()).min(text.len())
}

/// One nesting level of the current position in a document.
enum JsonLevel {
    /// In a map, at this key.
    Map(String),
    /// In a list, at this index.
    List(usize),
}

/// Maximum characters of a key that an error quotes.
const KEY_CHARS_MAX: usize = 64;

/// The path of the field at a byte offset, such as `context.place.lat` or `[1].purpose`; empty at the top level.
fn field_at(text: &[u8], offset: usize) -> String {
    let mut levels: Vec<JsonLevel> = Vec::new();
    let mut cursor = 0;
    let mut key_follows = false;
    while cursor < offset {
        match text[cursor] {
            b'{' => {
                levels.push(JsonLevel::Map(String::new()));
                key_follows = true;
            }
            b'[' => levels.push(JsonLevel::List(0)),
            b'}' | b']' => {
                levels.pop();
            }
            b',' => match levels.last_mut() {
                Some(JsonLevel::List(index)) => *index += 1,
                Some(JsonLevel::Map(key)) => {
                    key.clear();
                    key_follows = true;
                }
                None => {}
            },
            b'"' => {
                let end = string_end(text, cursor);
                if std::mem::take(&mut key_follows)
                    && let Some(JsonLevel::Map(key)) = levels.last_mut()
                {
                    *key = serde_json::from_slice(&text[cursor..end]).unwrap_or_default();
                }
                cursor = end;
                continue;
            }
            _ => {}
        }
        cursor += 1;
    }
    let mut path = String::new();
    for level in &levels {
        match level {
            JsonLevel::List(index) => path += &format!("[{index}]"),
            JsonLevel::Map(key) if key.is_empty() => {}
            JsonLevel::Map(key) => {
                if !path.is_empty() {
                    path.push('.');
                }
                path.extend(key.chars().take(KEY_CHARS_MAX));
            }
        }
    }
    path
}

/// The offset after the closing quote of the string that opens at `at`, or the end of the text.
fn string_end(text: &[u8], at: usize) -> usize {
    let mut at = at + 1;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::to_json;
    use serde_json::json;

    #[derive(Debug, Deserialize)]
    #[serde(deny_unknown_fields)]
    #[allow(dead_code, reason = "only read")]
    struct TestRequest {
        channel: String,
        #[serde(default, deserialize_with = "integer")]
        limit: Option<i64>,
        #[serde(default, deserialize_with = "map_or_null")]
        context: Option<ValueMap>,
        #[serde(default)]
        parts: Vec<TestRequest>,
    }

    #[test]
    fn an_error_names_its_field() {
        let check = |text: &str, field: &str, message: &str| {
            let detail = read::<TestRequest>(text.as_bytes()).expect_err(text).detail;
            let expected_detail = format!("{field}{}{message}", if field.is_empty() { "" } else { ": " });
            assert!(detail.starts_with(&expected_detail), "{text}: {detail}");
        };
        check("{\"channel\": 7}", "channel", "invalid type: integer `7`");
        check("{\"channel\": \"a\", \"limit\": \"x\"}", "limit", "invalid type: string \"x\"");
        check("{\"channel\": \"a\",\n \"limit\":\n 1.5}", "limit", "invalid type");
        check("{\"limit\": 1}", "", "missing field `channel`");
        check("{\"channel\": \"a\", \"chanel\": 1}", "chanel", "unknown field `chanel`");
        check("{\"channel\": \"a\", \"channel\": \"b\"}", "channel", "duplicate field `channel`");
        check("{\"channel\": \"a\", \"context\": []}", "context", "expected a map");
        check(
            "{\"channel\": \"a\", \"context\": {\"a\": 1, \"a\": 1}}",
            "context.a",
            "the key is given twice",
        );
        check(
            "{\"channel\": \"a\", \"context\": {\"a\": [{\"b\": 1, \"b\": 1}]}}",
            "context.a[0].b",
            "the key",
        );
        check("{\"channel\": \"\\\"},{\", \"limit\": []}", "limit", "invalid type: sequence");
        check("{\"channel\": \"a\", \"limit\": {\"a\": 1}}", "limit", "invalid type: map");
        check("{\"channel\": \"a\", \"parts\": [{\"channel\": \"b\"}, {}]}", "parts[1]", "missing field");
        check("{\"channel\": \"a\", \"limit\": 1e999}", "limit", "number out of range");
        check("{\"channel\": \"a\", \"limit\": }", "limit", "expected value");
        check("{\"channel\": \"a\", \"context\": []}", "context", "expected a map");
        check("{\"parts\": [{\"channel\": \"a\", \"context\": []}]}", "parts[0].context", "expected a map");
        check("[]", "", "invalid");
        check("", "", "EOF");
    }

    #[test]
    fn duplicate_key_is_detected_in_maps_of_any_size() {
        let keys: String = (0..3 * KEYS_SCANNED_MAX).map(|key| format!("\"k{key}\": 1, ")).collect();
        for duplicate in 0..3 * KEYS_SCANNED_MAX {
            let text = format!("{{\"channel\": \"a\", \"context\": {{{keys}\"k{duplicate}\": 2}}}}");
            let detail = read::<TestRequest>(text.as_bytes()).expect_err(&text).detail;
            assert!(detail.starts_with(&format!("context.k{duplicate}: the key is given twice")), "{detail}");
        }
    }

    #[test]
    fn json_without_duplicate_keys_is_parsed_unchanged() {
        let text = json!({"channel": "a", "context": {"a": [1, -2, 1.5, null, true, {"": {}}], "b": "x"}});
        let request: TestRequest = read(text.to_string().as_bytes()).expect("valid JSON");
        let context = request.context.map(|context| to_json(&Value::Map(context)));
        assert_eq!(context, Some(text["context"].clone()));
        assert!(
            read::<TestRequest>(b"{\"channel\": \"a\", \"context\": null}")
                .expect("valid JSON")
                .context
                .is_none()
        );
    }

    #[test]
    fn integer_may_have_a_decimal_point() {
        let limit = |limit: &str| {
            let request = format!("{{\"channel\": \"a\", \"limit\": {limit}}}");
            read::<TestRequest>(request.as_bytes()).ok().map(|request| request.limit)
        };
        for (raw, expected) in [("2", 2), ("2.0", 2), ("-3.0", -3), ("1e2", 100)] {
            assert_eq!(limit(raw), Some(Some(expected)), "{raw}");
        }
        assert_eq!(limit("null"), Some(None));
        for invalid in ["1.5", "1e300", "\"2\"", "true", "[2]"] {
            assert_eq!(limit(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn items_are_counted_before_they_are_read() {
        let check = |text: &str, items_max: usize, expected: Option<usize>| {
            let items = items(text.as_bytes(), items_max).expect(text);
            assert_eq!(items.map(|items| items.len()), expected, "{text}, at most {items_max}");
        };
        check("[]", 1, Some(0));
        check("[{\"a\": [1, 2, 3], \"b,\\\",\": 1}, 2]", 2, Some(2));
        check("[1, 2, 3]", 2, None);
        check("[1, 2, 3]", 3, Some(3));
        assert!(items(b"[1, 2", 9).is_err());

        let list = |count: usize| format!("[{}1]", "1,".repeat(count - 1));
        assert!(check_values(list(VALUES_MAX).as_bytes()).is_ok());
        assert!(check_values(list(VALUES_MAX + 1).as_bytes()).is_err_and(|error| !error.is_malformed));
        assert!(check_values(format!("[\"{}\"]", ",".repeat(2 * VALUES_MAX)).as_bytes()).is_ok());
    }

    #[test]
    fn error_in_a_list_item_includes_its_index() {
        let error_detail = |text: &str| object::<TestRequest>(text.as_bytes(), "[2]").expect_err(text).detail;
        assert!(error_detail("{\"channel\": 7}").starts_with("[2].channel: invalid type"));
        assert!(error_detail("{}").starts_with("[2]: missing field"));
        assert_eq!(error_detail("[\"app\", 1, null, []]"), "[2]: expected an object, not a list");
    }

    #[test]
    fn invalid_json_text_is_distinguished_from_a_wrong_shape() {
        let check = |text: &str, expected: bool| {
            assert_eq!(
                read::<TestRequest>(text.as_bytes()).expect_err(text).is_malformed,
                expected,
                "{text}"
            );
        };
        for text in ["", "{", "{\"channel\": \"a", "{\"channel\": NaN}", "{\"channel\": \"\\", "\u{0}"] {
            check(text, true);
        }
        for text in ["[]", "7", "{}", "{\"channel\": null}"] {
            check(text, false);
        }
    }
}
