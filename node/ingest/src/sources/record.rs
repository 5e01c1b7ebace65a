//! From a record of a topic to an event: a CloudEvent in either of its modes, or plain JSON by a mapping.
//!
//! What the sender left out is taken from the record: its place is the id, its topic the source, its time the time. So a record that is
//! read again is the same event. Leaves out Kafka's client: a record comes in as plain data.

use crate::sources::progress::PartitionRecord;
use engine::command::event::Event;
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
/// What Confluent's serialisers write before JSON: a zero and the four bytes of a schema's number.
const SCHEMA_MARK_BYTES: usize = 5;

/// A record as it lies in its topic.
#[derive(Clone, Debug, Default)]
pub struct SourceRecord {
    pub partition: i32,
    /// Its offset there.
    pub offset: i64,
    /// When it was written, in milliseconds.
    pub written_ms: Option<i64>,
    pub key: Option<Vec<u8>>,
    /// Its headers, in their order.
    pub headers: Vec<(String, Vec<u8>)>,
    pub value: Option<Vec<u8>>,
}

impl PartitionRecord for SourceRecord {
    fn offset(&self) -> i64 {
        self.offset
    }

    fn timestamp_ms(&self) -> Option<i64> {
        self.written_ms
    }
}

impl SourceRecord {
    /// Bytes that it holds, about.
    pub fn bytes(&self) -> usize {
        let headers: usize = self.headers.iter().map(|(name, value)| name.len() + value.len()).sum();
        [&self.key, &self.value].into_iter().flatten().map(Vec::len).sum::<usize>() + headers
    }

    fn header(&self, name: &str) -> Option<&[u8]> {
        let known = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        known.map(|(_, value)| value.as_slice())
    }

    /// The event that a record is, and whom it is about.
    ///
    /// # Errors
    /// Why it is none; the same record never becomes one, unless the mapping changes.
    pub fn read(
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
        let (customer, event) = event.into_event().map_err(|(_, unfit)| unfit)?;
        // A clock that is ahead makes no event of the future.
        let written = self.written_ms.map(|ms| Timestamp::from_ms(ms).min(now));
        let at = event.at.or(at).or(written);
        Ok((customer, Event { at, ..event }))
    }

    fn read_cloud_event(&self) -> Result<CloudEvent, FieldError> {
        let kind = self.header("content-type").map(|kind| text("content-type", kind)).transpose()?;
        let kind = kind.unwrap_or_default();
        let is_structured = kind.starts_with("application/cloudevents");
        if is_structured && !matches!(kind.split(';').next(), Some("application/cloudevents+json")) {
            return Err(unfit(format!("{kind} is not supported; send application/cloudevents+json")));
        }
        let is_binary = self.header("ce_specversion").or(self.header("ce_id")).is_some();
        if is_structured || !is_binary {
            let value = self.json()?;
            return strict::check_values(value).and_then(|()| strict::read(value)).map_err(of_json);
        }
        if !kind.is_empty() && !is_json(&kind) {
            return Err(unfit(format!("data of {kind} is not supported; send JSON")));
        }
        let attribute =
            |name: &str| self.header(name).map(|value| text(name, value).map(Into::into)).transpose();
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
            None | Some([]) => Err(unfit("the record has no value".to_owned())),
            Some([0, rest @ ..]) if rest.len() >= SCHEMA_MARK_BYTES => Ok(&rest[SCHEMA_MARK_BYTES - 1..]),
            Some(value) => Ok(value),
        }
    }

    fn read_data(&self) -> Result<Value, FieldError> {
        let value = self.json()?;
        let data = strict::check_values(value).and_then(|()| strict::read::<EventData>(value));
        data.map(|data| data.0).map_err(of_json)
    }

    /// Plain JSON, whose fields mean what a mapping says; and its time.
    fn map(&self, mapping: &RecordMapping) -> Result<(CloudEvent, Option<Timestamp>), FieldError> {
        let record = self.read_data()?;
        let word = |path: &Name| word_at(&record, path);
        let kind = match &mapping.kind {
            RecordType::Fixed(kind) => kind.to_string(),
            RecordType::Field { path, type_names } => {
                let word = word(path)?.ok_or_else(|| missing(path, "the event's type"))?;
                type_names.get(word.as_str()).map_or(word, Name::to_string)
            }
        };
        let customer = match &mapping.customer {
            Some(path) => word(path)?.ok_or_else(|| missing(path, "the customer's id"))?,
            None => match &self.key {
                Some(key) => text("the key", key)?,
                None => return Err(unfit("the record has no key, which is the customer's id".to_owned())),
            },
        };
        let id = mapping.id.as_ref().map(word).transpose()?.flatten();
        let time = match &mapping.time {
            Some(path) => record.at(path).filter(|value| **value != Value::Null).map(|value| {
                let expected = "RFC 3339, or seconds or milliseconds since 1970";
                let bad =
                    || FieldError::new("bad_time", format!("{path} is not a valid time; send {expected}"));
                moment(value).ok_or_else(bad)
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

/// A text, or a whole number as one: many systems write ids so.
fn word_at(record: &Value, path: &Name) -> Result<Option<String>, FieldError> {
    match record.at(path) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Text(text)) => Ok(Some(text.clone())),
        Some(Value::Int(number)) => Ok(Some(number.to_string())),
        Some(other) => Err(unfit(format!("{path} is {}, not a text or a whole number", other.kind()))),
    }
}

fn moment(value: &Value) -> Option<Timestamp> {
    let of_number = |number: f64| {
        let ms = if number.abs() < SECONDS_MAX { number * 1_000.0 } else { number };
        ms.is_finite().then(|| Timestamp::from_ms(ms.round() as i64))
    };
    match value {
        Value::Int(number) => of_number(*number as f64),
        Value::Number(number) => of_number(*number),
        Value::Text(text) => {
            let days = || DateStyle::named("YYYY-MM-DD")?.read(text);
            Timestamp::parse(text).or_else(days).or_else(|| of_number(text.parse().ok()?))
        }
        _ => None,
    }
}

fn text(name: &str, bytes: &[u8]) -> Result<String, FieldError> {
    let read = std::str::from_utf8(bytes).map(str::to_owned);
    read.map_err(|_| unfit(format!("{name} is not valid UTF-8")))
}

fn missing(path: &Name, what: &str) -> FieldError {
    unfit(format!("{path} is missing; it is {what}"))
}

fn unfit(detail: String) -> FieldError {
    FieldError::new("bad_event", detail)
}

fn of_json(error: JsonError) -> FieldError {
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
            written_ms: Some(1_700_000_000_000),
            key: Some(b"ann".to_vec()),
            headers: headers
                .iter()
                .map(|(name, value)| ((*name).to_owned(), value.as_bytes().to_vec()))
                .collect(),
            value: Some(value.as_bytes().to_vec()),
        }
    }

    /// The customer, the type, source and id, the time in milliseconds and the data of an event.
    fn describe(read: Result<(CustomerId, Event), FieldError>) -> Result<String, String> {
        let (customer, event) = read.map_err(|unfit| format!("{}: {}", unfit.code, unfit.detail))?;
        let at = event.at.map_or(0, Timestamp::ms);
        let mb = event.data.at("mb").map_or("-".to_owned(), |mb| format!("{mb:?}"));
        Ok(format!("{} {} {} {} {at} {mb}", customer.as_str(), event.kind, event.source, event.id))
    }

    fn check(record: &SourceRecord, mapping: Option<&RecordMapping>, expected: Result<&str, &str>) {
        let read = describe(record.read("usage", mapping, Timestamp::from_ms(NOW)));
        match (&read, expected) {
            (Ok(read), Ok(expected)) => assert_eq!(read, expected, "{record:?}"),
            (Err(read), Err(expected)) => assert!(read.contains(expected), "{read}: {record:?}"),
            _ => panic!("{read:?}, not {expected:?}: {record:?}"),
        }
    }

    #[test]
    fn a_cloud_event_comes_in_both_modes() {
        let whole = "{\"specversion\":\"1.0\",\"id\":\"e1\",\"source\":\"bss\",\"type\":\"t\",\"subject\":\"bob\",\
                     \"time\":\"2026-03-01T09:00:00Z\",\"data\":{\"mb\":2}}";
        let expected = Ok("bob t bss e1 1772355600000 Int(2)");
        check(&record(whole, &[]), None, expected);
        let structured = [("content-type", "application/cloudevents+json; charset=UTF-8")];
        check(&record(whole, &structured), None, expected);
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
    fn the_record_says_what_the_sender_left_out() {
        let bare = "{\"specversion\":\"1.0\",\"type\":\"t\",\"subject\":\"bob\"}";
        check(&record(bare, &[]), None, Ok("bob t usage usage/3/42 1700000000000 -"));
        let ahead = SourceRecord { written_ms: Some(NOW + 1), ..record(bare, &[]) };
        check(&ahead, None, Ok(&format!("bob t usage usage/3/42 {NOW} -")));
    }

    #[test]
    fn what_is_no_event_is_refused_with_the_reason() {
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
        let marked = format!("\0\0\0\0\u{1}{json}");
        check(&record(&marked, &[]), Some(&mapping()), Ok(expected));
        let short = "{\"kind\":\"v\",\"mb\":3}";
        let whole = RecordMapping { customer: None, data: RecordData::Whole, ..mapping() };
        check(&record(short, &[]), Some(&whole), Ok("ann v usage usage/3/42 1700000000000 Int(3)"));
        check(&record(short, &[]), Some(&mapping()), Err("who.msisdn is missing"));
        check(&SourceRecord { key: None, ..record(short, &[]) }, Some(&whole), Err("no key"));
        check(&record("{\"kind\":{}}", &[]), Some(&whole), Err("kind is"));
        check(&record("{\"kind\":\"v\",\"at\":\"soon\"}", &[]), Some(&whole), Err("bad_time"));
    }

    #[test]
    fn a_time_is_written_in_several_ways() {
        let check = |value: Value, expected: Option<i64>| {
            assert_eq!(moment(&value).map(Timestamp::ms), expected, "{value:?}");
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
