//! A dry run of a journey for one customer.

use crate::limits::{self, FieldError, NAME_BYTES_MAX};
use crate::playbook_edit::ItemEdit;
use crate::strict;
use crate::time::Time;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A journey, a customer, and how that customer behaves.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JourneyPreview {
    /// The journey's id.
    #[schemars(length(min = 1, max = 128))]
    pub journey: Name,
    /// A stored customer, of whom a copy is used; needs the right `look`. Default: a test customer who consents to everything.
    #[schemars(length(min = 1, max = 128))]
    pub customer: Option<String>,
    /// Tags to set first; null unsets one.
    #[serde(default, deserialize_with = "strict::map")]
    #[schemars(with = "serde_json::Map<String, Json>")]
    pub set: BTreeMap<String, Value>,
    /// Fields of the entry event and of awaited events, by path. A required field that is left out is zero, empty, false or now.
    /// `text` is also the reply to questions, by default their first answer.
    #[serde(default, deserialize_with = "strict::map")]
    #[schemars(with = "serde_json::Map<String, Json>")]
    pub data: BTreeMap<String, Value>,
    /// Whether the customer accepts or rejects each offer. If omitted, the customer does not respond.
    pub accepts: Option<bool>,
    /// Whether the events and answers that steps wait for arrive.
    #[serde(default)]
    pub events_arrive: bool,
    /// Whether orders fail.
    #[serde(default)]
    pub orders_fail: bool,
    /// Unpublished edits to apply first; they need the right `draft`.
    #[serde(default, deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
}

/// The customer's path through the journey.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct JourneyPreviewAnswer {
    /// The reason code that prevents entry; null if the customer enters.
    pub obstacle: Option<String>,
    /// Whether the customer has not consented to profiling, so that the journey's rules read none of the attributes that they need.
    #[serde(default)]
    pub lacks_profiling: bool,
    /// The steps in the order in which they are reached.
    pub steps: Vec<PreviewedStep>,
    /// `end`, or the reason of an exit; null: the customer does not enter, or is still in the journey when the dry run stops.
    pub end: Option<Name>,
}

/// A step that the customer reaches in a dry run.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PreviewedStep {
    /// The step's id.
    pub step: Name,
    /// When it is reached.
    pub at: Time,
    /// When its message or offer is sent or shown; null: never.
    pub sent_at: Option<Time>,
    /// The channel of the step's message or offer.
    pub channel: Option<Name>,
    /// The rendered content.
    pub content: Option<Json>,
    /// The reason code for withholding the step's message or offer.
    pub obstacle: Option<String>,
}

impl JourneyPreview {
    /// Validates the names and returns the customer's id, if there is one.
    pub fn customer(&self) -> Result<Option<CustomerId>, FieldError> {
        limits::check_name("journey", &self.journey, NAME_BYTES_MAX)?;
        limits::check_optional_name("customer", self.customer.as_deref(), NAME_BYTES_MAX)?;
        Ok(self.customer.as_deref().and_then(CustomerId::new))
    }
}
