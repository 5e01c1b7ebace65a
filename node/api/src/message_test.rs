//! Previews of the messages of offers and journey steps, and test messages.

use crate::enums::{EnumStr, TestResultWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::playbook_edit::ItemEdit;
use crate::strict;
use engine::sending::dispatch_report::DispatchResult;
use playbook::Name;
use playbook::addresses::ADDRESS_BYTES_MAX;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The id of the empty customer for whom messages are rendered by default.
pub const BLANK_CUSTOMER: &str = "preview";

/// A recipient to whom marketers may send test messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestRecipient {
    /// The display name.
    #[schemars(length(min = 1, max = 128))]
    pub name: String,
    /// The number or address.
    #[schemars(length(min = 1, max = 254))]
    pub to: String,
    /// The customer whose data fills the texts, and for whom marketers may preview. Erasing this customer, or one with the address, removes the recipient.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub customer: Option<String>,
}

/// All test recipients.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TestRecipients {
    /// The recipients, by id.
    pub recipients: BTreeMap<String, TestRecipient>,
}

/// A request to preview messages.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessagePreview {
    /// The offer, or a journey's message as `JOURNEY/STEP`.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// The channel; default: each channel of the offer.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// The customer whose data fills the texts; needs the right `look`, or `draft` for a test recipient's customer. If omitted, no
    /// customer's data is used.
    #[schemars(length(min = 1, max = 128))]
    pub customer: Option<String>,
    /// The language; default: the customer's, or without a customer each language of the offer.
    #[schemars(length(min = 1, max = 128))]
    pub language: Option<Name>,
    /// Use the text of this arm: `EXPERIMENT/ARM`. Default: the customer's arm, if any.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arm: Option<Name>,
    /// Unpublished edits to apply first; they need the right `draft`.
    #[serde(default, deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
    /// Use the texts of the stored playbook with this id; default: the active one. Can't be combined with `customer` or `edits`.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub playbook: Option<Name>,
}

/// An offer's messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MessagePreviewAnswer {
    /// ISO 4217 code of the costs.
    pub currency: Name,
    /// The messages, ordered by language, then by channel.
    pub messages: Vec<PreviewedMessage>,
    /// Problems to fix before publishing, such as a missing unsubscribe link.
    pub warnings: Vec<String>,
}

/// A rendered message for one channel.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PreviewedMessage {
    /// The channel, or a placement in it: `web:home_banner`.
    pub channel: Name,
    /// The language; null: the customer's, or without a customer the playbook's default.
    pub language: Option<Name>,
    /// The content with its placeholders filled. An unknown value appears as `[label]`.
    pub content: Json,
    /// The placeholders whose values are not known. A real message is not sent without them.
    pub missing: Vec<String>,
    /// Whether the offer has no text for the channel, so that its title is used.
    #[serde(default)]
    pub title_only: bool,
    /// Whether the volume and price of a price plan are examples, because no customer was named.
    #[serde(default)]
    pub example_plan: bool,
    /// Whether the channel sends messages, rather than showing offers in inbound interactions.
    pub is_sent: bool,
    /// The length of an SMS as networks count it, before links are shortened; null for other channels.
    pub characters: Option<usize>,
    /// The number of billable parts.
    pub parts: u32,
    /// The cost of one message; null if the channel has no `cost`.
    pub cost: Option<f64>,
    /// Why the customer would not get it now; null if they would, or none was named. Stock and budgets are not checked.
    pub not_sent: Option<NotSent>,
}

/// The reason that a customer would not get a message.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NotSent {
    /// As in a decision's `withheld`, or `profiling` or `no_links_url`.
    pub code: Name,
    /// A human-readable explanation.
    pub detail: String,
}

/// A request to send a test message.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MessageTest {
    /// The offer, or a journey's message as `JOURNEY/STEP`.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// The number or address it goes to; without the right `publish`, that of a test recipient. Phone numbers are sent in E.164.
    #[schemars(length(min = 1, max = 254))]
    pub to: String,
    /// The channel; optional if the offer has only one sending channel.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// The language; default: the customer's.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub language: Option<Name>,
    /// Use the text of this arm: `EXPERIMENT/ARM`. Default: the customer's arm, if any.
    #[schemars(length(min = 1, max = 128))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arm: Option<Name>,
    /// Unpublished edits to apply first.
    #[serde(default, deserialize_with = "strict::objects", skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<ItemEdit>,
}

/// The result of a test message.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MessageTestAnswer {
    /// The idempotency key sent to the gateway.
    pub contact_id: String,
    /// The channel.
    pub channel: Name,
    /// The recipient's address.
    pub to: String,
    /// sent, not_sent, doubtful or refused.
    #[schemars(with = "TestResultWord")]
    pub result: EnumStr,
    /// The reason for any result other than `sent`.
    pub detail: Option<String>,
    /// The rendered content.
    pub content: Json,
}

impl MessagePreview {
    /// Validates the names and returns the customer's id, if there is one.
    pub fn customer(&self) -> Result<Option<CustomerId>, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("arm", self.arm.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("language", self.language.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("customer", self.customer.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("playbook", self.playbook.as_deref(), NAME_BYTES_MAX)?;
        // An earlier playbook may print a tag that has since become private.
        if self.playbook.is_some() && (self.customer.is_some() || !self.edits.is_empty()) {
            return Err(FieldError::new(
                "bad_request",
                "playbook can't be combined with customer or edits; omit it",
            ));
        }
        Ok(self.customer.as_deref().and_then(CustomerId::new))
    }
}

impl MessageTest {
    /// Validates the request and returns the address as a stand-in customer id. A longer address, such as a push token, is truncated.
    pub fn address(&self) -> Result<CustomerId, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_optional_name("channel", self.channel.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("arm", self.arm.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("language", self.language.as_deref(), NAME_BYTES_MAX)?;
        limits::check_name("to", &self.to, ADDRESS_BYTES_MAX)?;
        CustomerId::new(&self.to[..self.to.floor_char_boundary(NAME_BYTES_MAX)])
            .ok_or_else(|| FieldError::new("bad_text", "to is not a valid number or address"))
    }
}

/// The API name of a dispatch result, and its reason.
pub fn describe_result(result: DispatchResult) -> (&'static str, Option<String>) {
    match result {
        DispatchResult::Sent => ("sent", None),
        DispatchResult::NotSent { reason, .. } => ("not_sent", Some(reason)),
        DispatchResult::Doubtful { reason } => ("doubtful", Some(reason)),
        DispatchResult::Refused { reason } => ("refused", Some(reason)),
    }
}
