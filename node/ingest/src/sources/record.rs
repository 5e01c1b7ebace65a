//! Decodes a Kafka record into an event: a CloudEvent in structured or binary mode, or plain JSON with a mapping.
//!
//! Missing attributes default to the record's: its position is the id, its topic the source, and its timestamp the time. A redelivered
//! record therefore yields the same event. Independent of the Kafka client.

use crate::sources::progress::PartitionRecord;
use engine::inputs::event::Event;
use node_api::event::{CloudEvent, EventData, is_json};
use node_api::limits::FieldError;
use node_api::strict;
use node_api::strict::JsonError;
use node_tables::dates::DateStyle;
use playbook::base::customer_id::CustomerId;
use playbook::sources::{RecordData, RecordMapping, RecordType};
use playbook::{Name, Timestamp, Value};

/// Numbers below this are seconds, those above are milliseconds: 1973 in milliseconds, the year 5138 in seconds.
const SECONDS_MAX: f64 = 1e11;
/// The prefix that Confluent's serialisers write before JSON: a zero byte and a four-byte schema id.
const SCHEMA_PREFIX_BYTES: usize = 5;

/// An owned copy of a Kafka record.
#[derive(Clone, Debug, Default)]
pub struct SourceRecord {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: Option<i64>,
    pub key: Option<Vec<u8>>,
    /// The headers, in their original order.
    pub headers: Vec<(String, Vec<u8>)>,
    pub value: Option<Vec<u8>>,
}

impl PartitionRecord for SourceRecord {
    fn offset(&self) -> i64 {
        self.offset
    }

    fn timestamp_ms(&self) -> Option<i64> {
        self.timestamp_ms
    }
}

impl SourceRecord {
    /// The approximate size in bytes.
    pub fn bytes(&self) -> usize {
        let headers: usize = self.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
        [&self.key, &self.value].into_iter().flatten().map(Vec::len).sum::<usize>() + headers
    }

    fn header(&self, name: &str) -> Option<&[u8]> {
        let header = self.headers.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        header.map(|(_, value)| value.as_slice())
    }

    /// Decodes the record into an event and its customer.
    ///
    /// # Errors
    /// The record is not a valid event. This is permanent unless the mapping changes.
    pub fn decode(
        &self,
        topic: &str,
        mapping: Option<&RecordMapping>,
        now: Timestamp,
    ) -> Result<(CustomerId, Event), FieldError> {
        let (mut event, at) = match mapping {
            Some(mapping) => self.map(mapping)?,
            None => (self.read_cloud_event()?, None),
        };
        event.id.get_or_insert_with(|| format!("{topic}/{}/{}", self.partition, self.offset).into());
        event.source.get_or_insert_with(|| topic.into());
        let (customer, event) = event.into_event().map_err(|(_, error)| error)?;
        // Clamp to now, in case the producer's clock is ahead.
        let record_time = self.timestamp_ms.map(|ms| Timestamp::from_ms(ms).min(now));
        let at = event.at.or(at).or(record_time);
        Ok((customer, Event { at, ..event }))
    }

    fn read_cloud_event(&self) -> Result<CloudEvent, FieldError> {
        let kind = self.header("content-type").map(|kind| decode_utf8("content-type", kind)).transpose()?;
        let kind = kind.unwrap_or_default();
        let is_structured = kind.starts_with("application/cloudevents");
        if is_structured && !matches!(kind.split(';').next(), Some("application/cloudevents+json")) {
            return Err(bad_event(format!("{kind} is not supported; send application/cloudevents+json")));
        }
        let is_binary = self.header("ce_specversion").or(self.header("ce_id")).is_some();
        if is_structured || !is_binary {
            let value = self.json()?;
            return strict::check_values(value).and_then(|()| strict::read(value)).map_err(json_error);
        }
        if !kind.is_empty() && !is_json(&kind) {
            return Err(bad_event(format!("data of {kind} is not supported; send JSON")));
        }
        let attribute =
            |name: &str| self.header(name).map(|value| decode_utf8(name, value).map(Into::into)).transpose();
        let data = match self.value.as_deref() {
            None | Some([]) => Value::Null,
            Some(_) => self.read_data()?,
        };
        Ok(CloudEvent {
            specversion: attribute("ce_specversion")?,
            id: attribute("ce_id")?,
            source: attribute("ce_source")?,
            kind: attribute("ce_type")?,
            subject: attribute("ce_subject")?,
            time: attribute("ce_time")?,
            data,
            ..CloudEvent::default()
        })
    }

    /// The value, which has to be JSON.
    fn json(&self) -> Result<&[u8], FieldError> {
        match self.value.as_deref() {
            None | Some([]) => Err(bad_event("the record has no value".to_owned())),
            Some([0, rest @ ..]) if rest.len() >= SCHEMA_PREFIX_BYTES => Ok(&rest[SCHEMA_PREFIX_BYTES - 1..]),
            Some(value) => Ok(value),
        }
    }

    fn read_data(&self) -> Result<Value, FieldError> {
        let value = self.json()?;
        let data = strict::check_values(value).and_then(|()| strict::read::<EventData>(value));
        data.map(|data| data.0).map_err(json_error)
    }

    /// Converts plain JSON to an event using a mapping. The event's time is returned separately.
    fn map(&self, mapping: &RecordMapping) -> Result<(CloudEvent, Option<Timestamp>), FieldError> {
        let record = self.read_data()?;
        let string_field = |path: &Name| string_at(&record, path);
        let kind = match &mapping.kind {
            RecordType::Fixed(kind) => kind.to_string(),
            RecordType::Field { path, type_names } => {
                let type_name = string_field(path)?.ok_or_else(|| missing(path, "the event's type"))?;
                type_names.get(type_name.as_str()).map_or(type_name, Name::to_string)
            }
        };
        let customer = match &mapping.customer {
            Some(path) => string_field(path)?.ok_or_else(|| missing(path, "the customer's id"))?,
            None => match &self.key {
                Some(key) => decode_utf8("the key", key)?,
                None => {
                    return Err(bad_event("the record has no key, which is the customer's id".to_owned()));
                }
            },
        };
        let id = mapping.id.as_ref().map(string_field).transpose()?.flatten();
        let time = match &mapping.time {
            Some(path) => record.at(path).filter(|value| **value != Value::Null).map(|value| {
                let expected = "RFC 3339, or seconds or milliseconds since 1970";
                let bad_time =
                    || FieldError::new("bad_time", format!("{path} is not a valid time; send {expected}"));
                parse_time(value).ok_or_else(bad_time)
            }),
            None => None,
        };
        let event = CloudEvent {
            specversion: Some("1.0".into()),
            id: id.map(Into::into),
            source: mapping.source.as_deref().map(Into::into),
            kind: Some(kind.into()),
            subject: Some(customer.into()),
            ..CloudEvent::default()
        };
        let data = match &mapping.data {
            RecordData::Whole => record,
            RecordData::Field(path) => record.at(path).cloned().unwrap_or(Value::Null),
            RecordData::Fields(fields) => {
                let field = |(name, path): (&Name, &Name)| Some((name.to_string(), record.at(path)?.clone()));
                Value::Map(fields.iter().filter_map(field).collect())
            }
        };
        Ok((CloudEvent { data, ..event }, time.transpose()?))
    }
}

/// The string at a path. Integers are converted, since many systems use numeric ids.
fn string_at(record: &Value, path: &Name) -> Result<Option<String>, FieldError> {
    match record.at(path) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Text(text)) => Ok(Some(text.clone())),
        Some(Value::Int(number)) => Ok(Some(number.to_string())),
        Some(other) => Err(bad_event(format!("{path} is {}, not a text or a whole number", other.kind()))),
    }
}

fn parse_time(value: &Value) -> Option<Timestamp> {
    let from_number = |number: f64| {
        let ms = if number.abs() < SECONDS_MAX { number * 1_000.0 } else { number };
        ms.is_finite().then(|| Timestamp::from_ms(ms.round() as i64))
    };
    match value {
        Value::Int(number) => from_number(*number as f64),
        Value::Number(number) => from_number(*number),
        Value::Text(text) => {
            let from_date = || DateStyle::from_pattern("YYYY-MM-DD")?.parse_utc(text);
            Timestamp::parse(text).or_else(from_date).or_else(|| from_number(text.parse().ok()?))
        }
        _ => None,
    }
}

fn decode_utf8(name: &str, bytes: &[u8]) -> Result<String, FieldError> {
    let decoded = std::str::from_utf8(bytes).map(str::to_owned);
    decoded.map_err(|_| bad_event(format!("{name} is not valid UTF-8")))
}

fn missing(path: &Name, description: &str) -> FieldError {
    bad_event(format!("{path} is missing; it is {description}"))
}

fn bad_event(detail: String) -> FieldError {
    FieldError::new("bad_event", detail)
}

fn json_error(error: JsonError) -> FieldError {
    FieldError::new(if error.is_malformed { "bad_json" } else { "bad_event" }, error.detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_900_000_000_000;

    fn record(value: &str, headers: &[(&str, &str)]) -> SourceRecord {
        SourceRecord {
            partition: 3,
            offset: 42,
            timestamp_ms: Some(1_700_000_000_000),
            key: Some(b"ann".to_vec()),
            headers: headers
                .iter()
                .map(|(name, value)| ((*name).to_owned(), value.as_bytes().to_vec()))
                .collect(),
            value: Some(value.as_bytes().to_vec()),
        }
    }

    /// The customer, the type, source and id, the time in milliseconds and the data of an event.
    fn describe(decoded: Result<(CustomerId, Event), FieldError>) -> Result<String, String> {
        let (customer, event) = decoded.map_err(|error| format!("{}: {}", error.code, error.detail))?;
        let at = event.at.map_or(0, Timestamp::ms);
        let mb = event.data.at("mb").map_or("-".to_owned(), |mb| format!("{mb:?}"));
        Ok(format!("{} {} {} {} {at} {mb}", customer.as_str(), event.kind, event.source, event.id))
    }

    fn check(record: &SourceRecord, mapping: Option<&RecordMapping>, expected: Result<&str, &str>) {
        let actual = describe(record.decode("usage", mapping, Timestamp::from_ms(NOW)));
        match (&actual, expected) {
            (Ok(actual), Ok(expected)) => assert_eq!(actual, expected, "{record:?}"),
            (Err(actual), Err(expected)) => assert!(actual.contains(expected), "{actual}: {record:?}"),
            _ => panic!("{actual:?}, not {expected:?}: {record:?}"),
        }
    }

    #[test]
    fn structured_and_binary_cloud_events_are_decoded() {
        let event_json = "{\"specversion\":\"1.0\",\"id\":\"e1\",\"source\":\"bss\",\"type\":\"t\",\"subject\":\"bob\",\
                     \"time\":\"2026-03-01T09:00:00Z\",\"data\":{\"mb\":2}}";
        let expected = Ok("bob t bss e1 1772355600000 Int(2)");
        check(&record(event_json, &[]), None, expected);
        let structured = [("content-type", "application/cloudevents+json; charset=UTF-8")];
        check(&record(event_json, &structured), None, expected);
        let attributes = [
            ("ce_specversion", "1.0"),
            ("ce_id", "e1"),
            ("ce_source", "bss"),
            ("ce_type", "t"),
            ("ce_subject", "bob"),
            ("ce_time", "2026-03-01T09:00:00Z"),
            ("content-type", "application/json"),
        ];
        check(&record("{\"mb\":2}", &attributes), None, expected);
        check(&record("", &attributes), None, Ok("bob t bss e1 1772355600000 -"));
    }

    #[test]
    fn missing_attributes_default_to_the_record_metadata() {
        let bare = "{\"specversion\":\"1.0\",\"type\":\"t\",\"subject\":\"bob\"}";
        check(&record(bare, &[]), None, Ok("bob t usage usage/3/42 1700000000000 -"));
        let ahead = SourceRecord { timestamp_ms: Some(NOW + 1), ..record(bare, &[]) };
        check(&ahead, None, Ok(&format!("bob t usage usage/3/42 {NOW} -")));
    }

    #[test]
    fn invalid_record_is_rejected_with_a_reason() {
        check(&record("{", &[]), None, Err("bad_json"));
        check(&record("{\"type\":\"t\"}", &[]), None, Err("specversion is missing"));
        check(&SourceRecord { value: None, ..record("", &[]) }, None, Err("no value"));
        check(
            &record("{}", &[("content-type", "application/cloudevents+avro")]),
            None,
            Err("avro is not supported"),
        );
        check(&record("<a/>", &[("ce_id", "1"), ("content-type", "text/xml")]), None, Err("text/xml"));
    }

    fn mapping() -> RecordMapping {
        RecordMapping {
            kind: RecordType::Field { path: "kind".into(), type_names: [("U".into(), "t".into())].into() },
            customer: Some("who.msisdn".into()),
            id: Some("uid".into()),
            time: Some("at".into()),
            source: None,
            data: RecordData::Fields([("mb".into(), "vol.mb".into())].into()),
        }
    }

    #[test]
    fn plain_json_is_read_by_its_mapping() {
        let json =
            "{\"kind\":\"U\",\"who\":{\"msisdn\":49170},\"uid\":7,\"at\":1772355600,\"vol\":{\"mb\":2}}";
        let expected = "49170 t usage 7 1772355600000 Int(2)";
        check(&record(json, &[]), Some(&mapping()), Ok(expected));
        let with_schema_prefix = format!("\0\0\0\0\u{1}{json}");
        check(&record(&with_schema_prefix, &[]), Some(&mapping()), Ok(expected));
        let short = "{\"kind\":\"v\",\"mb\":3}";
        let whole_record_mapping = RecordMapping { customer: None, data: RecordData::Whole, ..mapping() };
        check(
            &record(short, &[]),
            Some(&whole_record_mapping),
            Ok("ann v usage usage/3/42 1700000000000 Int(3)"),
        );
        check(&record(short, &[]), Some(&mapping()), Err("who.msisdn is missing"));
        check(&SourceRecord { key: None, ..record(short, &[]) }, Some(&whole_record_mapping), Err("no key"));
        check(&record("{\"kind\":{}}", &[]), Some(&whole_record_mapping), Err("kind is"));
        check(&record("{\"kind\":\"v\",\"at\":\"soon\"}", &[]), Some(&whole_record_mapping), Err("bad_time"));
    }

    #[test]
    fn time_is_parsed_from_several_formats() {
        let check = |value: Value, expected: Option<i64>| {
            assert_eq!(parse_time(&value).map(Timestamp::ms), expected, "{value:?}");
        };
        let text = |text: &str| Value::Text(text.to_owned());
        check(text("2026-03-01T10:00:00+01:00"), Some(1_772_355_600_000));
        check(text("2026-03-01 09:00:00"), Some(1_772_355_600_000));
        check(text("1772355600"), Some(1_772_355_600_000));
        check(Value::Int(1_772_355_600_123), Some(1_772_355_600_123));
        check(Value::Number(1_772_355_600.5), Some(1_772_355_600_500));
        check(text("tomorrow"), None);
        check(Value::Bool(true), None);
    }
}
