//! The request bodies of Segment's SDKs, and the response.
//!
//! SDKs forward whatever an application gives them, and drop a whole batch on a 400. A body is therefore repaired before parsing, and its
//! calls are parsed individually. For the meaning of calls, see `node_ingest::segment`.

use crate::strict;
use crate::strict::JsonError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};

/// The top-level fields of a body. They stay unparsed, so that an invalid field does not affect the others.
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
    /// Parses the output of [`repair_json`].
    pub fn parse(body: &'a [u8]) -> Result<Self, JsonError> {
        strict::object(body, "")
    }

    /// The write key, for SDKs that send it in the body instead of a header.
    pub fn write_key(&self) -> Option<String> {
        serde_json::from_str(self.write_key?.get()).ok()
    }
}

/// Repairs the almost-JSON that SDKs send. Lone surrogates and invalid UTF-8 become U+FFFD, and unescaped control characters become spaces.
/// `NaN` and infinite numbers become `{}`, which holds no value: `null` would unset a tag.
pub fn repair_json(body: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(body);
    let mut rest = text.as_bytes();
    let mut out = Vec::with_capacity(text.len());
    let is_token_byte = |byte: &&u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    while let Some(first) = rest.first() {
        if *first == b'"' {
            rest = copy_string(rest, &mut out);
            continue;
        }
        let (token, after) = rest.split_at(rest.iter().take_while(is_token_byte).count().max(1));
        let number = || str::from_utf8(token).ok()?.parse::<f64>().ok();
        let is_not_finite = token.len() > 2 && number().is_some_and(|number| !number.is_finite());
        out.extend_from_slice(if is_not_finite { b"{}" } else { token });
        rest = after;
    }
    out
}

/// Copies the string at the start of a text, and returns what follows it.
fn copy_string<'a>(text: &'a [u8], out: &mut Vec<u8>) -> &'a [u8] {
    let code_unit = |text: &[u8]| {
        let digits = text.strip_prefix(b"\\u")?.get(..4)?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    out.push(b'"');
    let mut rest = &text[1..];
    while let Some(byte) = rest.first() {
        let (length, replacement) = match (byte, code_unit(rest)) {
            (b'"', _) => {
                out.push(b'"');
                return &rest[1..];
            }
            (_, Some(0xD800..=0xDBFF)) if matches!(code_unit(&rest[6..]), Some(0xDC00..=0xDFFF)) => {
                (12, None)
            }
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
    /// `identify`, `track`, `page`, `screen`, `group` or `alias`. Required in a batch; otherwise taken from the path.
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
    /// The token, for SDKs that do not send it in a header.
    pub write_key: Option<String>,
    /// `batch`: the calls.
    pub batch: Option<Vec<SegmentCall>>,
}

/// The outcome of the calls. The SDKs read only the HTTP status.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct SegmentAnswer {
    /// Always true. Failed calls are listed in `rejected`.
    pub success: bool,
    /// Calls that were skipped, because the playbook has no event or tag for them that this token may write.
    pub passed_over: u64,
    /// The first 100 calls that were dropped in whole or in part. A `web` token sees only errors that do not depend on the customer.
    pub rejected: Vec<RejectedCall>,
    /// True if a consent of a call with an opt-out is not in effect, because an opposite one has a later time. Never for a `web` token.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
}

/// A rejected call.
#[derive(Debug, Serialize, JsonSchema)]
pub struct RejectedCall {
    /// The zero-based index in the batch.
    pub index: usize,
    /// The error code.
    pub code: String,
    /// The error message.
    pub detail: String,
}
