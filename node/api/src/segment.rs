//! The calls that Segment's SDKs send: `identify`, `track`, `page`, `screen`, `group`, `alias`, and `batch` of them.
//!
//! They are read as those who wrote the SDKs meant them: fields that nobody here needs are passed over. Leaves out what a call does
//! (`node_ingest::segment`).

use crate::event::EventData;
use actors::base::customer_id::CustomerId;
use actors::{Timestamp, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One call, or a batch of calls.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SegmentBody {
    /// In a batch: the calls.
    pub batch: Option<Vec<SegmentCall>>,
    /// In a batch: when it was sent, by the sender's clock.
    pub sent_at: Option<String>,
    /// Some SDKs name their key here and not in a header.
    pub write_key: Option<String>,
}

/// One call.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SegmentCall {
    /// Which call it is; outside of a batch the path says so.
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// What tells a call that comes again.
    pub message_id: Option<String>,
    /// Who it is, where the sender knows.
    pub user_id: Option<SegmentId>,
    /// Which browser or telephone it is.
    pub anonymous_id: Option<SegmentId>,
    /// With `alias`: the id that is `userId` as well.
    pub previous_id: Option<SegmentId>,
    /// With `group`: the company or the household.
    pub group_id: Option<SegmentId>,
    /// With `track`: what happened.
    pub event: Option<String>,
    /// With `page` and `screen`: which one.
    pub name: Option<String>,
    /// The same.
    pub category: Option<String>,
    /// What is said of it.
    pub properties: Option<EventData>,
    /// What is known of the customer.
    pub traits: Option<EventData>,
    /// When it happened, by the sender's clock.
    pub timestamp: Option<String>,
    /// The same, as some SDKs call it.
    pub original_timestamp: Option<String>,
    /// When it was sent, by the sender's clock.
    pub sent_at: Option<String>,
}

/// An id: text, or a number.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub enum SegmentId {
    /// Text.
    Text(String),
    /// A whole number.
    Number(i64),
}

impl SegmentId {
    /// The customer that it names; `None`: it names nobody.
    #[must_use]
    pub fn customer(&self) -> Option<CustomerId> {
        match self {
            SegmentId::Text(text) => CustomerId::new(text),
            SegmentId::Number(number) => CustomerId::new(&number.to_string()),
        }
    }

    /// As a value of a tag.
    #[must_use]
    pub fn value(&self) -> Value {
        match self {
            SegmentId::Text(text) => Value::Text(text.clone()),
            SegmentId::Number(number) => Value::Text(number.to_string()),
        }
    }
}

impl SegmentCall {
    /// Whom it is about: the customer, else the browser or telephone.
    #[must_use]
    pub fn subject(&self) -> Option<CustomerId> {
        let known = self.user_id.as_ref().and_then(SegmentId::customer);
        known.or_else(|| self.anonymous_id.as_ref()?.customer())
    }

    /// When it happened. A clock that is wrong is wrong by as much as when the call was sent.
    #[must_use]
    pub fn happened_at(&self, batch_sent_at: Option<&str>, now: Timestamp) -> Timestamp {
        let read = |text: Option<&str>| text.and_then(Timestamp::parse);
        let told = read(self.timestamp.as_deref()).or_else(|| read(self.original_timestamp.as_deref()));
        let sent = read(self.sent_at.as_deref()).or_else(|| read(batch_sent_at));
        match (told, sent) {
            (Some(told), Some(sent)) if told <= sent => now.plus_ms(-sent.since_ms(told)),
            (Some(told), _) => told.min(now),
            (None, _) => now,
        }
    }

    /// The data of its event: its properties, and the name of a page.
    #[must_use]
    pub fn data(&mut self) -> Value {
        let mut fields = match self.properties.take() {
            Some(EventData(Value::Map(fields))) => fields.into_map(),
            _ => BTreeMap::new(),
        };
        for (field, text) in [("name", self.name.take()), ("category", self.category.take())] {
            if let Some(text) = text {
                fields.entry(field.to_owned()).or_insert(Value::Text(text));
            }
        }
        Value::Map(fields.into())
    }
}

/// What became of calls. The SDKs read the status alone.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct SegmentAnswer {
    /// Always: what could not be applied is listed.
    pub success: bool,
    /// Calls that changed nothing and never will: the playbook has no event or tag for them.
    pub passed_over: u64,
    /// Calls that would have to be mended, the first hundred of them.
    pub rejected: Vec<RejectedCall>,
}

/// A call that would have to be mended.
#[derive(Debug, Serialize, JsonSchema)]
pub struct RejectedCall {
    /// Its place in the batch, from 0.
    pub index: usize,
    /// What is wrong.
    pub code: String,
    /// The same, for people.
    pub detail: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_wrong_does_not_change_when_something_happened() {
        let at = |text: &str| Timestamp::parse(text).expect("a time");
        let now = at("2026-12-22T12:00:00Z");
        let check = |told: Option<&str>, sent: Option<&str>, expected: &str| {
            let call = SegmentCall { timestamp: told.map(str::to_owned), ..SegmentCall::default() };
            assert_eq!(call.happened_at(sent, now), at(expected), "{told:?} {sent:?}");
        };
        check(Some("2026-12-22T11:00:00Z"), None, "2026-12-22T11:00:00Z");
        check(Some("2031-01-01T00:00:00Z"), None, "2026-12-22T12:00:00Z");
        check(Some("2031-01-01T00:00:00Z"), Some("2031-01-01T00:10:00Z"), "2026-12-22T11:50:00Z");
        check(None, None, "2026-12-22T12:00:00Z");
        check(Some("yesterday"), None, "2026-12-22T12:00:00Z");
    }
}
