//! Previews of the messages of offers and journey steps, and test messages.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::playbook_edit::ItemEdit;
use crate::strict;
use crate::words::{TestResultWord, Word};
use engine::command::dispatch_report::DispatchResult;
use playbook::Name;
use playbook::addresses::ADDRESS_BYTES_MAX;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The id of the customer without data, for whom a message is written when no other is named.
pub const BLANK_CUSTOMER: &str = "preview";

/// Somebody to whom marketers may send test messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestRecipient {
    /// The display name.
    #[schemars(length(min = 1, max = 128))]
    pub name: String,
    /// The number or address.
    #[schemars(length(min = 1, max = 254))]
    pub to: String,
    /// The customer whose data fills the texts, and for whom marketers may preview. Erasing the customer removes the recipient.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub customer: Option<String>,
}

/// All test recipients.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TestRecipients {
    /// By id.
    pub recipients: BTreeMap<String, TestRecipient>,
}

/// Which messages to preview.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessagePreview {
    /// The offer, or a journey's message as `JOURNEY/STEP`.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// Left out: each channel of the offer.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// Whose data fills the texts; needs the right `look`, or `draft` for a test recipient's customer. If omitted, no customer's data is used.
    #[schemars(length(min = 1, max = 128))]
    pub customer: Option<String>,
    /// Left out: the customer's, and without a customer each language of the offer.
    #[schemars(length(min = 1, max = 128))]
    pub language: Option<Name>,
    /// Use the text of this arm: `EXPERIMENT/ARM`. Left out: the customer's arm, if any.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arm: Option<Name>,
    /// Unpublished edits to apply first; they need the right `draft`.
    #[serde(default, deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
}

/// An offer's messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MessagePreviewAnswer {
    /// ISO 4217 code of the costs.
    pub currency: Name,
    /// By language, then by channel.
    pub messages: Vec<PreviewedMessage>,
    /// What to correct before publishing, such as a missing unsubscribe link.
    pub warnings: Vec<String>,
}

/// What a customer would read in one channel.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PreviewedMessage {
    /// The channel, or a placement in it: `web:home_banner`.
    pub channel: Name,
    /// Null: the customer's, or without a customer the playbook's own.
    pub language: Option<Name>,
    /// With its placeholders filled. A value that is not known reads `[label]`.
    pub content: Json,
    /// The placeholders whose values are not known. A real message is not sent without them.
    pub missing: Vec<String>,
    /// Whether the channel sends messages, rather than showing offers when the customer comes.
    pub is_sent: bool,
    /// Of an SMS, as networks count them, before links are shortened; null for other channels.
    pub characters: Option<usize>,
    /// The parts that are paid for.
    pub parts: u32,
    /// Of one message; null: the channel has no `cost`.
    pub cost: Option<f64>,
    /// Why the customer would not get it now; null if they would, or none was named. Stock and budgets are not checked.
    pub not_sent: Option<NotSent>,
}

/// What keeps a message from a customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NotSent {
    /// As in a decision's `withheld`, or `profiling` or `no_links_url`.
    pub code: Name,
    /// For people.
    pub detail: String,
}

/// A message to be tried out.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessageTest {
    /// The offer, or a journey's message as `JOURNEY/STEP`.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// The number or address it goes to; without the right `publish`, that of a test recipient. Phone numbers are sent in E.164.
    #[schemars(length(min = 1, max = 254))]
    pub to: String,
    /// The channel; may be left out when the offer is sent by one only.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// Left out: the customer's.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Name>,
    /// Use the text of this arm: `EXPERIMENT/ARM`. Left out: the customer's arm, if any.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arm: Option<Name>,
    /// Unpublished edits to apply first.
    #[serde(default, deserialize_with = "strict::objects", skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<ItemEdit>,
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

impl MessagePreview {
    /// The customer, if one is named.
    pub fn customer(&self) -> Result<Option<CustomerId>, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("arm", self.arm.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("language", self.language.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("customer", self.customer.as_deref(), NAME_BYTES_MAX)?;
        Ok(self.customer.as_deref().and_then(CustomerId::new))
    }
}

impl MessageTest {
    /// The address, which stands in the customer's place. One that is longer than an id, such as a push token, is cut.
    pub fn address(&self) -> Result<CustomerId, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("arm", self.arm.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("language", self.language.as_deref(), NAME_BYTES_MAX)?;
        limits::check_name("to", &self.to, ADDRESS_BYTES_MAX)?;
        CustomerId::new(&self.to[..self.to.floor_char_boundary(NAME_BYTES_MAX)])
            .ok_or_else(|| FieldError::new("bad_text", "to is no number or address"))
    }
}

/// The word for a result, and its reason.
pub fn describe_result(result: DispatchResult) -> (&'static str, Option<String>) {
    match result {
        DispatchResult::Sent => ("sent", None),
        DispatchResult::NotSent { reason, .. } => ("not_sent", Some(reason)),
        DispatchResult::Doubtful { reason } => ("doubtful", Some(reason)),
        DispatchResult::Refused { reason } => ("refused", Some(reason)),
    }
}
