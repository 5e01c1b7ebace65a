//! The bodies that Segment's SDKs send, and the answer.
//!
//! SDKs pass on whatever an application gives them, and drop a whole batch at a 400. So a body is repaired before it is read, and its
//! calls are read one by one. Leaves out what a call means (`node_ingest::segment`).

use crate::strict;
use crate::strict::JsonError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};

/// The fields of a body beside its calls. They stay unparsed, so that an odd one fails nothing else.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SegmentEnvelope<'a> {
    /// In a batch: the list of calls.
    #[serde(borrow)]
    pub batch: Option<&'a RawValue>,
    /// In a batch: when it was sent, by the sender's clock.
    #[serde(borrow)]
    pub sent_at: Option<&'a RawValue>,
    /// In a batch: the context of calls that have none.
    #[serde(borrow)]
    pub context: Option<&'a RawValue>,
    #[serde(borrow)]
    write_key: Option<&'a RawValue>,
}

impl<'a> SegmentEnvelope<'a> {
    /// Reads a [`repaired`] body.
    pub fn read(body: &'a [u8]) -> Result<Self, JsonError> {
        strict::object(body, "")
    }

    /// The key of SDKs that send none in a header.
    pub fn write_key(&self) -> Option<String> {
        serde_json::from_str(self.write_key?.get()).ok()
    }
}

/// Turns what SDKs send as JSON into JSON. Half a surrogate pair and invalid UTF-8 become U+FFFD, an unescaped control character
/// a blank. `NaN` and infinite numbers become `{}`, which holds no value: `null` would unset a tag.
pub fn repaired(body: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(body);
    let (mut rest, mut out) = (text.as_bytes(), Vec::with_capacity(text.len()));
    let is_of_word = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    while let Some(first) = rest.first() {
        if *first == b'"' {
            rest = copy_string(rest, &mut out);
            continue;
        }
        let (word, after) = rest.split_at(rest.iter().take_while(is_of_word).count().max(1));
        let number = || str::from_utf8(word).ok()?.parse::<f64>().ok();
        let is_not_finite = word.len() > 2 && number().is_some_and(|number| !number.is_finite());
        out.extend_from_slice(if is_not_finite { b"{}" } else { word });
        rest = after;
    }
    out
}

/// Copies the string at the start of a text, and returns what follows it.
fn copy_string<'a>(text: &'a [u8], out: &mut Vec<u8>) -> &'a [u8] {
    let unit = |text: &[u8]| {
        let digits = text.strip_prefix(b"\\u")?.get(..4)?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    out.push(b'"');
    let mut rest = &text[1..];
    while let Some(byte) = rest.first() {
        let (length, replacement) = match (byte, unit(rest)) {
            (b'"', _) => {
                out.push(b'"');
                return &rest[1..];
            }
            (_, Some(0xD800..=0xDBFF)) if matches!(unit(&rest[6..]), Some(0xDC00..=0xDFFF)) => (12, None),
            (_, Some(0xD800..=0xDFFF)) => (6, Some(r"\ufffd")),
            (b'\\', _) => (rest.len().min(2), None),
            (..0x20, _) => (1, Some(" ")),
            _ => (1, None),
        };
        out.extend_from_slice(replacement.map_or(&rest[..length], str::as_bytes));
        rest = &rest[length..];
    }
    rest
}

/// A call of Segment's tracking API, or a batch of them. Unknown fields are ignored.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SegmentCall {
    /// `identify`, `track`, `page`, `screen`, `group` or `alias`. Needed in a batch; else the path says it.
    pub r#type: Option<String>,
    /// The customer's id.
    pub user_id: Option<String>,
    /// The id of a browser or device.
    pub anonymous_id: Option<String>,
    /// An idempotency key.
    pub message_id: Option<String>,
    /// When it happened, in RFC 3339.
    pub timestamp: Option<String>,
    /// When it was sent, by the sender's clock.
    pub sent_at: Option<String>,
    /// `track`: the event's name.
    pub event: Option<String>,
    /// `page`, `screen`: its name.
    pub name: Option<String>,
    /// `track`, `page`, `screen`: the event's data.
    pub properties: Option<Map<String, Json>>,
    /// `identify`, `group`: values of tags.
    pub traits: Option<Map<String, Json>>,
    /// `group`: the group's id.
    pub group_id: Option<String>,
    /// `alias`: the former id.
    pub previous_id: Option<String>,
    /// Holds `consent.categoryPreferences`, and `userHash` for a `web` token.
    pub context: Option<Map<String, Json>>,
    /// The token, of SDKs that send it in no header.
    pub write_key: Option<String>,
    /// `batch`: the calls.
    pub batch: Option<Vec<SegmentCall>>,
}

/// The outcome of calls. The SDKs read the status alone.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct SegmentAnswer {
    /// Always: what could not be applied is listed.
    pub success: bool,
    /// Calls that changed nothing and never will: the playbook has no event or tag for them, or opens none to this token.
    pub passed_over: u64,
    /// Calls that were dropped in whole or in part, the first hundred of them. For a `web` token only those that are wrong whoever
    /// the customer is.
    pub rejected: Vec<RejectedCall>,
}

/// A call that has to be corrected.
#[derive(Debug, Serialize, JsonSchema)]
pub struct RejectedCall {
    /// Its place in the batch, from 0.
    pub index: usize,
    /// What is wrong.
    pub code: String,
    /// The same as a message.
    pub detail: String,
}
