//! Dry runs of a decision, with the playbook used and the result for each offer.

use crate::decision::{DecisionQuestion, DirectionWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::playbook::PlaybookFile;
use crate::strict;
use playbook::Name;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::value_map::ValueMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A request to preview and explain a decision.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LookQuestion {
    /// The channel in which the decision would be shown or sent.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The place within the channel.
    #[schemars(length(min = 1, max = 128))]
    pub placement: Option<Name>,
    /// Who initiated the interaction; default: inbound.
    pub direction: Option<DirectionWord>,
    /// Only offers of this purpose.
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Option<Name>,
    /// The context of the interaction.
    #[serde(default, deserialize_with = "strict::map_or_null")]
    #[schemars(with = "Option<serde_json::Map<String, Json>>")]
    pub context: Option<ValueMap>,
    /// The maximum number of items, 1 to 13; default: 13.
    #[schemars(range(min = 1, max = 13))]
    #[serde(default, deserialize_with = "strict::integer")]
    pub limit: Option<i64>,
    /// The customer's line or device that the decision is for; default: `line` of the context.
    #[schemars(length(min = 1, max = 128))]
    pub line: Option<Name>,
    /// Explain only this offer; default: all offers.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Option<Name>,
    /// `false`: the decision does not explore, so that repeating it gives the same list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub explore: Option<bool>,
    /// The files of a draft playbook to use, which are not stored; default: the active playbook.
    #[serde(default, deserialize_with = "strict::objects_or_null")]
    pub files: Option<Vec<PlaybookFile>>,
}

impl LookQuestion {
    /// Validates the body and converts it to the engine's request.
    ///
    /// # Errors
    /// The errors of a [`DecisionQuestion`], `bad_text` or `text_too_long` for the offer, or `bad_request` for a draft without files.
    pub fn to_request(&self) -> Result<DecisionRequest, FieldError> {
        limits::check_optional_name("offer", self.offer.as_deref(), NAME_BYTES_MAX)?;
        if self.files.as_ref().is_some_and(Vec::is_empty) {
            let detail = "files is empty; a playbook has at least one. Omit it for the active playbook";
            return Err(FieldError::new("bad_request", detail));
        }
        let params = DecisionQuestion {
            channel: self.channel.clone(),
            placement: self.placement.clone(),
            direction: self.direction,
            purpose: self.purpose.clone(),
            context: self.context.clone(),
            limit: self.limit,
            line: self.line.clone(),
            look: Some(true),
            explore: self.explore,
            ..DecisionQuestion::default()
        };
        params.into_request()
    }
}
