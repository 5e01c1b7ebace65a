//! Incoming CloudEvents 1.0, and the counts of their outcomes.

use crate::enums::ErrorCode;
use crate::limits::{FieldError, ID_BYTES_MAX};
use crate::strict;
use base64::prelude::{BASE64_STANDARD, Engine};
use engine::inputs::event::Event;
use playbook::base::customer_id::CustomerId;
use playbook::base::value_map::ShortText;
use playbook::{Timestamp, Value};
use schemars::JsonSchema;
use serde::de::{Deserializer, Error, MapAccess, Visitor};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

/// A CloudEvent in its JSON form. Extension attributes are allowed and ignored.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema)]
pub struct CloudEvent {
    /// `1.0`.
    #[schemars(required)]
    #[schemars(with = "Option<String>")]
    pub specversion: Option<ShortText>,
    /// Identity of the event, together with `source`; at most 256 bytes.
    #[schemars(required)]
    #[schemars(length(min = 1, max = 256))]
    #[schemars(with = "Option<String>")]
    pub id: Option<ShortText>,
    /// The system that sends it; at most 256 bytes.
    #[schemars(required)]
    #[schemars(length(min = 1, max = 256))]
    #[schemars(with = "Option<String>")]
    pub source: Option<ShortText>,
    /// A type declared in the playbook.
    #[schemars(required, rename = "type")]
    #[schemars(length(min = 1, max = 256))]
    #[schemars(with = "Option<String>")]
    pub kind: Option<ShortText>,
    /// The customer's id, 1 to 128 bytes.
    #[schemars(required)]
    #[schemars(length(min = 1, max = 128))]
    #[schemars(with = "Option<String>")]
    pub subject: Option<ShortText>,
    /// When it happened, RFC 3339; default: the time of arrival.
    #[schemars(with = "Option<String>")]
    pub time: Option<ShortText>,
    /// The media type of the data, which has to be JSON; default: `application/json`.
    #[schemars(with = "Option<String>")]
    pub datacontenttype: Option<ShortText>,
    /// Fields declared for the type.
    #[schemars(with = "Json")]
    pub data: Value,
    /// The data in base64, as an alternative to `data`.
    #[schemars(with = "Option<String>")]
    pub data_base64: Option<ShortText>,
}

/// Maximum extension attributes per event.
const EXTENSIONS_MAX: usize = 64;

/// Rejects duplicate attributes. As the specification requires, an extension attribute must have a lowercase alphanumeric name and a scalar
/// value; anything else is probably a misspelt standard attribute.
impl<'de> Deserialize<'de> for CloudEvent {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct EventVisitor;
        impl<'de> Visitor<'de> for EventVisitor {
            type Value = CloudEvent;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an event")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<CloudEvent, A::Error> {
                let mut event = CloudEvent::default();
                let mut seen = [false; 9];
                let mut extensions = BTreeSet::new();
                while let Some(AttributeName(name)) = access.next_key()? {
                    let duplicate_error =
                        || A::Error::custom("the attribute is given twice; keep one of them");
                    let (ix, attribute) = match &*name {
                        "specversion" => (0, &mut event.specversion),
                        "id" => (1, &mut event.id),
                        "source" => (2, &mut event.source),
                        "type" => (3, &mut event.kind),
                        "subject" => (4, &mut event.subject),
                        "time" => (5, &mut event.time),
                        "data_base64" => (6, &mut event.data_base64),
                        "datacontenttype" => (8, &mut event.datacontenttype),
                        "data" => {
                            if std::mem::replace(&mut seen[7], true) {
                                return Err(duplicate_error());
                            }
                            event.data = access.next_value::<EventData>()?.0;
                            continue;
                        }
                        other => {
                            let is_name_byte = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
                            if other.is_empty() || !other.bytes().all(is_name_byte) {
                                let detail = "unknown attribute; extension names consist of lower-case \
                                    letters and digits";
                                return Err(A::Error::custom(detail));
                            }
                            if extensions.len() >= EXTENSIONS_MAX {
                                let detail = format!("more than {EXTENSIONS_MAX} extension attributes");
                                return Err(A::Error::custom(detail));
                            }
                            if !extensions.insert(name) {
                                return Err(duplicate_error());
                            }
                            access.next_value::<ExtensionValue>()?;
                            continue;
                        }
                    };
                    if std::mem::replace(&mut seen[ix], true) {
                        return Err(duplicate_error());
                    }
                    *attribute = access.next_value()?;
                }
                Ok(event)
            }
        }
        deserializer.deserialize_map(EventVisitor)
    }
}

/// An attribute name, borrowed from the body unless it contains escapes.
#[derive(Deserialize)]
struct AttributeName<'a>(#[serde(borrow)] Cow<'a, str>);

/// The data of an event.
#[derive(Debug, Deserialize)]
pub struct EventData(#[serde(deserialize_with = "strict::value")] pub Value);

/// Validates and discards an extension attribute's value: a string, an integer, a boolean or null.
struct ExtensionValue;

impl<'de> Deserialize<'de> for ExtensionValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ExtensionVisitor;
        impl Visitor<'_> for ExtensionVisitor {
            type Value = ExtensionValue;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string, an integer, a boolean or null, since it is an extension attribute")
            }

            fn visit_str<E: Error>(self, _: &str) -> Result<ExtensionValue, E> {
                Ok(ExtensionValue)
            }

            fn visit_bool<E: Error>(self, _: bool) -> Result<ExtensionValue, E> {
                Ok(ExtensionValue)
            }

            fn visit_i64<E: Error>(self, _: i64) -> Result<ExtensionValue, E> {
                Ok(ExtensionValue)
            }

            fn visit_u64<E: Error>(self, _: u64) -> Result<ExtensionValue, E> {
                Ok(ExtensionValue)
            }

            fn visit_unit<E: Error>(self) -> Result<ExtensionValue, E> {
                Ok(ExtensionValue)
            }
        }
        deserializer.deserialize_any(ExtensionVisitor)
    }
}

impl CloudEvent {
    /// Validates the CloudEvent, and returns its customer and the engine's event.
    ///
    /// # Errors
    /// The first attribute that is missing or wrong, and the event's id if it has one.
    pub fn into_event(mut self) -> Result<(CustomerId, Event), (Option<String>, FieldError)> {
        let (customer, at) =
            match self.validate().and_then(|validated| self.decode_data().map(|()| validated)) {
                Ok(validated) => validated,
                Err(error) => return Err((self.id.map(String::from), error)),
            };
        let id = self.id;
        let source = self.source;
        let kind = self.kind;
        let [id, source, kind] = [id, source, kind].map(Option::unwrap_or_default);
        Ok((customer, Event { id, source, kind, at, data: self.data }))
    }

    /// Decodes `data_base64` into `data`.
    fn decode_data(&mut self) -> Result<(), FieldError> {
        let Some(encoded) = self.data_base64.take() else { return Ok(()) };
        let bad_event = |detail: String| FieldError::new("bad_event", detail);
        if self.data != Value::Null {
            return Err(bad_event("data_base64 and data are both set; keep one of them".to_owned()));
        }
        let kind = self.datacontenttype.as_deref().unwrap_or("application/json");
        if !is_json(kind) {
            return Err(bad_event(format!("data_base64 contains {kind}, which is not supported; send JSON")));
        }
        let text = BASE64_STANDARD
            .decode(encoded)
            .map_err(|error| bad_event(format!("data_base64 is not valid base64: {error}")))?;
        let data = strict::check_values(&text).and_then(|()| strict::read::<EventData>(&text));
        self.data =
            data.map_err(|error| bad_event(format!("data_base64 is not valid JSON: {}", error.detail)))?.0;
        Ok(())
    }

    /// Validates the attributes, and returns the customer and the event time.
    fn validate(&self) -> Result<(CustomerId, Option<Timestamp>), FieldError> {
        match self.specversion.as_deref() {
            Some("1.0") => {}
            Some(_) => return Err(FieldError::new("bad_event", "specversion must be 1.0")),
            None => return Err(FieldError::new("bad_event", "specversion is missing; it must be 1.0")),
        }
        check_attribute("id", self.id.as_deref())?;
        check_attribute("source", self.source.as_deref())?;
        check_attribute("type", self.kind.as_deref())?;
        let subject = self.subject.as_deref().filter(|text| !text.is_empty());
        let subject = subject
            .ok_or_else(|| FieldError::new("bad_event", "subject is missing; it is the customer's id"))?;
        let customer = CustomerId::new(subject).ok_or_else(|| {
            FieldError::new("bad_customer_id", "subject must be 1 to 128 bytes without control characters")
        })?;
        Ok((customer, self.time.as_deref().map(parse_time).transpose()?))
    }
}

/// Whether a media type is JSON, ignoring parameters and case.
pub fn is_json(kind: &str) -> bool {
    let kind = kind.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    matches!(&*kind, "application/json" | "text/json") || kind.ends_with("+json")
}

fn check_attribute(name: &'static str, text: Option<&str>) -> Result<(), FieldError> {
    match text {
        None => Err(FieldError::new("bad_event", format!("{name} is missing"))),
        Some("") => Err(FieldError::new("bad_event", format!("{name} is empty"))),
        Some(text) if text.chars().any(char::is_control) => {
            Err(FieldError::new("bad_event", format!("{name} holds a control character")))
        }
        Some(text) if text.len() > ID_BYTES_MAX => {
            Err(FieldError::new("id_too_long", format!("{name} is longer than {ID_BYTES_MAX} bytes")))
        }
        Some(_) => Ok(()),
    }
}

fn parse_time(text: &str) -> Result<Timestamp, FieldError> {
    Timestamp::parse(text).ok_or_else(|| {
        FieldError::new("bad_time", "time must be RFC 3339 with its offset, such as 2026-03-01T09:00:00Z")
    })
}

/// The outcome of a body of events. `accepted + duplicate + rejected_count` is their number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EventsAnswer {
    /// Events applied durably.
    pub accepted: u64,
    /// Events that had already been received, and were ignored.
    pub duplicate: u64,
    /// Customers that did not exist before. Only imports report it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
    /// The number of rejected events.
    pub rejected_count: u64,
    /// The first 1,000 rejected events.
    pub rejected: Vec<RejectedEvent>,
    /// The detected format of the body, if it was a table or not in UTF-8.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
    /// The import's parameters and mapping keys that have no meaning for this body. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
}

/// An event that was not applied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RejectedEvent {
    /// The zero-based index in the body; for a stream, the line.
    pub index: u64,
    /// Its id, if it could be read.
    pub id: Option<String>,
    /// The error code.
    #[schemars(with = "ErrorCode")]
    pub code: String,
    /// The error message.
    pub detail: String,
    /// Whether a retry can succeed.
    pub retryable: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parse_with_field(mut json: Json, key: &str, value: Json) -> Result<(CustomerId, Event), FieldError> {
        json[key] = value;
        serde_json::from_value::<CloudEvent>(json).unwrap().into_event().map_err(|(_, error)| error)
    }

    fn valid_event() -> Json {
        json!({"specversion": "1.0", "id": "e1", "source": "/bss", "type": "telco.usage.data", "subject": "c-1",
               "time": "2026-03-01T10:00:00+01:00", "data": {"mb": 12.5}, "traceparent": "ignored"})
    }

    #[test]
    fn event_preserves_its_attributes() {
        let (customer, event) =
            serde_json::from_value::<CloudEvent>(valid_event()).unwrap().into_event().unwrap();
        assert_eq!(customer.as_str(), "c-1");
        assert_eq!((event.id.as_str(), event.source.as_str()), ("e1", "/bss"));
        assert_eq!(event.kind, "telco.usage.data");
        assert_eq!(event.at.map(|at| at.to_string()).as_deref(), Some("2026-03-01T09:00:00Z"));
        assert_eq!(event.data.at("mb"), Some(&playbook::Value::Number(12.5)));
        let (_, event) = parse_with_field(valid_event(), "time", Json::Null).unwrap();
        assert_eq!(event.at, None);
    }

    #[test]
    fn an_attribute_that_is_missing_or_wrong_is_named() {
        let check = |key: &str, value: Json, code: &str| {
            let error = parse_with_field(valid_event(), key, value.clone()).unwrap_err();
            assert_eq!(error.code, code, "{key}: {value}");
            assert!(error.detail.contains(key), "{error:?}");
        };
        for key in ["specversion", "id", "source", "type", "subject"] {
            check(key, Json::Null, "bad_event");
            check(key, json!(""), "bad_event");
        }
        for key in ["id", "source", "type"] {
            check(key, json!("x".repeat(257)), "id_too_long");
            assert!(parse_with_field(valid_event(), key, json!("x".repeat(256))).is_ok());
        }
        check("specversion", json!("0.3"), "bad_event");
        check("subject", json!("x".repeat(129)), "bad_customer_id");
        check("subject", json!("a\nb"), "bad_customer_id");
        check("time", json!("yesterday"), "bad_time");
        check("data_base64", json!("AA=="), "bad_event");
        check("id", json!("a\0"), "bad_event");
    }

    #[test]
    fn base64_data_is_equivalent_to_inline_data() {
        let encoded = BASE64_STANDARD.encode("{\"mb\": 2.5}");
        let check = |change: Json, expected: Result<f64, &str>| {
            let mut event = valid_event();
            event.as_object_mut().unwrap().remove("data");
            event.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
            let actual = serde_json::from_value::<CloudEvent>(event).unwrap().into_event();
            match (actual, expected) {
                (Ok((_, event)), Ok(mb)) => {
                    assert_eq!(event.data.at("mb"), Some(&Value::Number(mb)), "{change}");
                }
                (Err((_, error)), Err(expected_detail)) => {
                    assert!(error.detail.contains(expected_detail), "{error:?}");
                }
                (actual, _) => panic!("{change}: {actual:?}"),
            }
        };
        check(json!({"data_base64": encoded}), Ok(2.5));
        check(
            json!({"data_base64": encoded, "datacontenttype": "application/vnd.x+JSON; charset=utf-8"}),
            Ok(2.5),
        );
        check(json!({"data_base64": encoded, "data": null}), Ok(2.5));
        check(json!({"data_base64": encoded, "data": {"mb": 1}}), Err("keep one"));
        check(json!({"data_base64": encoded, "datacontenttype": "text/xml"}), Err("text/xml"));
        check(json!({"data_base64": "?"}), Err("not valid base64"));
        check(json!({"data_base64": BASE64_STANDARD.encode("{")}), Err("not valid JSON"));
    }

    #[test]
    fn invalid_extension_attribute_is_rejected_by_name() {
        let check = |pairs: &str, expected: Option<&str>| {
            let text = valid_event().to_string().replacen('{', &format!("{{{pairs},"), 1);
            let error = strict::read::<CloudEvent>(text.as_bytes()).err().map(|error| error.detail);
            let is_named =
                error.as_deref().zip(expected).is_some_and(|(error, field)| error.starts_with(field));
            assert!(is_named || (error.is_none() && expected.is_none()), "{pairs}: {error:?}");
        };
        check("\"traceid\": \"x\", \"sampled2\": true, \"n\": -3, \"none\": null", None);
        check("\"Subject\": \"c-2\"", Some("Subject: unknown attribute"));
        check("\"expires_at\": \"x\"", Some("expires_at: unknown attribute"));
        check("\"trace\": {}", Some("trace: invalid type"));
        check("\"n\": 1.5", Some("n: invalid type"));
        check("\"a\": 1, \"a\": 1", Some("a: the attribute is given twice"));
        check("\"id\": \"e2\"", Some("id: the attribute is given twice"));
        check("\"data\": {}", Some("data: the attribute is given twice"));
        let many = (0..=EXTENSIONS_MAX).map(|n| format!("\"n{n}\": 1")).collect::<Vec<_>>().join(",");
        check(&many, Some("n64: more than 64"));
    }
}
