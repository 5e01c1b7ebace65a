//! A Kafka record, and its value as plain JSON or as a CloudEvent in structured or binary mode.
//!
//! Missing attributes default to the record's: its position is the id, its topic the source, and its timestamp the time. A redelivered
//! record therefore yields the same event. Independent of the Kafka client.

use crate::sources::progress::PartitionRecord;
use crate::sources::schema_registry::split_prefix;
use engine::inputs::event::Event;
use node_api::event::{CloudEvent, EventData, is_json};
use node_api::limits::FieldError;
use node_api::strict;
use node_api::strict::JsonError;
use playbook::base::customer_id::CustomerId;
use playbook::{Timestamp, Value};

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

    /// When it was written, but not after `now`: the producer's clock may be ahead.
    pub fn timestamp(&self, now: Timestamp) -> Option<Timestamp> {
        self.timestamp_ms.map(|ms| Timestamp::from_ms(ms).min(now))
    }

    /// Adds the attributes that the record's event lacks, and validates it.
    pub fn complete(
        &self,
        mut event: CloudEvent,
        topic: &str,
        now: Timestamp,
    ) -> Result<(CustomerId, Event), FieldError> {
        event.id.get_or_insert_with(|| format!("{topic}/{}/{}", self.partition, self.offset).into());
        event.source.get_or_insert_with(|| topic.into());
        let (customer, event) = event.into_event().map_err(|(_, error)| error)?;
        let at = event.at.or(self.timestamp(now));
        Ok((customer, Event { at, ..event }))
    }

    pub fn is_binary_cloud_event(&self) -> bool {
        self.header("ce_specversion").or(self.header("ce_id")).is_some()
    }

    pub fn read_cloud_event(&self) -> Result<CloudEvent, FieldError> {
        let kind = self.header("content-type").map(|kind| decode_utf8("content-type", kind)).transpose()?;
        let kind = kind.unwrap_or_default();
        let is_structured = kind.starts_with("application/cloudevents");
        if is_structured && !matches!(kind.split(';').next(), Some("application/cloudevents+json")) {
            return Err(bad_event(format!("{kind} is not supported; send application/cloudevents+json")));
        }
        if is_structured || !self.is_binary_cloud_event() {
            let value = self.json()?;
            return strict::check_values(value).and_then(|()| strict::read(value)).map_err(json_error);
        }
        if !kind.is_empty() && !is_json(&kind) {
            return Err(bad_event(format!("data of {kind} is not supported; send JSON")));
        }
        let attribute =
            |name: &str| self.header(name).map(|value| decode_utf8(name, value).map(Into::into)).transpose();
        let data = self.read_optional_data()?;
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

    /// The value, which has to be JSON. Confluent's serialisers write a schema's id before it.
    fn json(&self) -> Result<&[u8], FieldError> {
        match self.value.as_deref() {
            None | Some([]) => Err(bad_event("the record has no value".to_owned())),
            Some(value) => Ok(split_prefix(value).map_or(value, |(_, json)| json)),
        }
    }

    pub fn read_optional_data(&self) -> Result<Value, FieldError> {
        match self.value.as_deref() {
            None | Some([]) => Ok(Value::Null),
            Some(_) => self.read_data(),
        }
    }

    pub fn read_data(&self) -> Result<Value, FieldError> {
        let value = self.json()?;
        let data = strict::check_values(value).and_then(|()| strict::read::<EventData>(value));
        data.map(|data| data.0).map_err(json_error)
    }
}

pub fn decode_utf8(name: &str, bytes: &[u8]) -> Result<String, FieldError> {
    let decoded = std::str::from_utf8(bytes).map(str::to_owned);
    decoded.map_err(|_| bad_event(format!("{name} is not valid UTF-8")))
}

pub fn bad_event(detail: String) -> FieldError {
    FieldError::new("bad_event", detail)
}

pub fn json_error(error: JsonError) -> FieldError {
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

    fn check(record: &SourceRecord, expected: Result<&str, &str>) {
        let event = record.read_cloud_event();
        let actual =
            describe(event.and_then(|event| record.complete(event, "usage", Timestamp::from_ms(NOW))));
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
        check(&record(event_json, &[]), expected);
        let structured = [("content-type", "application/cloudevents+json; charset=UTF-8")];
        check(&record(event_json, &structured), expected);
        let attributes = [
            ("ce_specversion", "1.0"),
            ("ce_id", "e1"),
            ("ce_source", "bss"),
            ("ce_type", "t"),
            ("ce_subject", "bob"),
            ("ce_time", "2026-03-01T09:00:00Z"),
            ("content-type", "application/json"),
        ];
        check(&record("{\"mb\":2}", &attributes), expected);
        check(&record("", &attributes), Ok("bob t bss e1 1772355600000 -"));
    }

    #[test]
    fn missing_attributes_default_to_the_record_metadata() {
        let bare = "{\"specversion\":\"1.0\",\"type\":\"t\",\"subject\":\"bob\"}";
        check(&record(bare, &[]), Ok("bob t usage usage/3/42 1700000000000 -"));
        let ahead = SourceRecord { timestamp_ms: Some(NOW + 1), ..record(bare, &[]) };
        check(&ahead, Ok(&format!("bob t usage usage/3/42 {NOW} -")));
    }

    #[test]
    fn invalid_record_is_rejected_with_a_reason() {
        check(&record("{", &[]), Err("bad_json"));
        check(&record("{\"type\":\"t\"}", &[]), Err("specversion is missing"));
        check(&SourceRecord { value: None, ..record("", &[]) }, Err("no value"));
        check(
            &record("{}", &[("content-type", "application/cloudevents+avro")]),
            Err("avro is not supported"),
        );
        check(&record("<a/>", &[("ce_id", "1"), ("content-type", "text/xml")]), Err("text/xml"));
    }

    #[test]
    fn a_schema_prefix_before_json_is_skipped() {
        let data = record("\0\0\0\0\u{1}{\"mb\":2}", &[]).read_data().expect("JSON");
        assert_eq!(data.at("mb"), Some(&Value::Int(2)));
    }
}
