//! Contacts that another tool made.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, SOURCE_BYTES_MAX};
use crate::normalisation::UnderstoodWord;
use crate::time::Time;
use engine::policy::external_contact::ExternalContact;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A contact that another tool made.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ContactReport {
    /// The tool that made it, at most 64 bytes.
    #[schemars(length(min = 1, max = 64))]
    pub source: Name,
    /// The contact's id in that tool, by which reports are deduplicated.
    #[schemars(length(min = 1, max = 256))]
    pub id: String,
    /// The campaign it belongs to.
    #[schemars(length(min = 1, max = 128))]
    pub campaign: Name,
    /// The channel.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The purpose; default: marketing.
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Option<Name>,
    /// When it was sent; a report may come late.
    pub at: Time,
    /// The customer's line that it goes to.
    #[schemars(length(min = 1, max = 128))]
    pub line: Option<Name>,
}

impl ContactReport {
    /// Validates the report and converts it to the engine's contact.
    pub fn into_contact(self) -> Result<ExternalContact, FieldError> {
        limits::check_name("source", &self.source, SOURCE_BYTES_MAX)?;
        limits::check_optional_id("id", Some(&self.id))?;
        limits::check_name("campaign", &self.campaign, NAME_BYTES_MAX)?;
        limits::check_name("channel", &self.channel, NAME_BYTES_MAX)?;
        limits::check_optional_name("purpose", self.purpose.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("line", self.line.as_deref(), NAME_BYTES_MAX)?;
        Ok(ExternalContact {
            source: self.source,
            id: self.id,
            campaign: self.campaign,
            channel: self.channel,
            purpose: self.purpose.unwrap_or_else(|| "marketing".into()),
            at: self.at.0,
            line: self.line,
        })
    }
}

/// The outcome of the report.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "ContactNoted")]
pub struct NoteContactAnswer {
    /// The contact's id in Rapport.
    pub contact_id: String,
    /// False if the contact was already recorded, or is too old to have any effect.
    pub applied: bool,
    /// Names that were normalised to the playbook's spelling.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub understood: Vec<UnderstoodWord>,
}
