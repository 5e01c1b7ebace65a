//! A message that is tried out: which, to whom, and what became of it.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::words::{TestResultWord, Word};
use actors::Name;
use actors::base::customer_id::CustomerId;
use actors::command::dispatch_report::DispatchResult;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A message to be tried out.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessageTest {
    /// The offer whose message it is.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// The number or address it goes to, as the channel's gateway understands it.
    #[schemars(length(min = 1, max = 128))]
    pub to: String,
    /// The channel; may be left out when the offer is sent by one only.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
}

/// What became of a message that was tried out.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MessageTestAnswer {
    /// The key under which the gateway got it.
    pub contact_id: String,
    /// The channel.
    pub channel: Name,
    /// Where it went.
    pub to: String,
    /// sent, not_sent, doubtful or refused.
    #[schemars(with = "TestResultWord")]
    pub result: Word,
    /// Why it was not sent, or perhaps not.
    pub detail: Option<String>,
    /// What was sent.
    pub content: Json,
}

impl MessageTest {
    /// The address, which stands in the customer's place.
    ///
    /// # Errors
    /// `bad_text`, `text_too_long`, also for the other fields.
    pub fn address(&self) -> Result<CustomerId, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        limits::check_name("to", &self.to, NAME_BYTES_MAX)?;
        CustomerId::new(&self.to).ok_or_else(|| FieldError::new("bad_text", "to is no number or address"))
    }
}

/// The word for a result, and its reason.
#[must_use]
pub fn told(result: DispatchResult) -> (&'static str, Option<String>) {
    match result {
        DispatchResult::Sent => ("sent", None),
        DispatchResult::NotSent { why, .. } => ("not_sent", Some(why)),
        DispatchResult::Doubtful { why } => ("doubtful", Some(why)),
        DispatchResult::Refused { why } => ("refused", Some(why)),
    }
}
