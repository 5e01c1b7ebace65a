//! Recording consents, and reading them with their history.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX, NOTE_BYTES_MAX, SOURCE_BYTES_MAX};
use crate::normalisation::UnderstoodWord;
use crate::time::Time;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A consent to record.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ConsentNote")]
pub struct ConsentBody {
    /// marketing, telesales, location, profiling, ...
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Name,
    /// A channel, or `any`.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The customer's choice.
    pub state: ConsentWord,
    /// Lawful basis.
    #[schemars(length(max = 512))]
    pub basis: Option<String>,
    /// The system or person that recorded the consent.
    #[schemars(length(min = 1, max = 64))]
    pub source: Option<String>,
    /// Version of the text the customer saw.
    #[schemars(length(max = 512))]
    pub text_version: Option<String>,
    /// When the customer made the choice; default: now. Without it, an opt-out ends every grant that is recorded, and a grant undoes no
    /// withdrawal.
    pub at: Option<Time>,
    /// The expiry time.
    pub expires_at: Option<Time>,
}

/// A customer's consent state for a purpose.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ConsentWord {
    /// Granted.
    Granted,
    /// Denied.
    Denied,
    /// Granted, then withdrawn.
    Withdrawn,
    /// Not asked.
    Unknown,
}

impl ConsentBody {
    /// Validates the body and converts it to the engine's record.
    ///
    /// # Errors
    /// `bad_text`, `text_too_long`. The message starts with the field's name.
    pub fn into_record(self, now: Timestamp) -> Result<ConsentRecord, FieldError> {
        for (field, text) in [("purpose", &self.purpose), ("channel", &self.channel)] {
            limits::check_name(field, text, NAME_BYTES_MAX)?;
        }
        limits::check_optional_name("source", self.source.as_deref(), SOURCE_BYTES_MAX)?;
        for (field, text) in [("basis", &self.basis), ("text_version", &self.text_version)] {
            limits::check_text(field, text.as_deref().unwrap_or_default(), NOTE_BYTES_MAX)?;
        }

        let is_plausible = |at: Timestamp| at > ConsentRecord::undated() && at.since_ms(now) <= FUTURE_MAX_MS;
        let at = match (self.at, self.state) {
            (Some(Time(at)), ConsentWord::Denied | ConsentWord::Withdrawn) if !is_plausible(at) => {
                ConsentRecord::undated()
            }
            (Some(Time(at)), _) => at,
            (None, ConsentWord::Unknown) => now,
            (None, _) => ConsentRecord::undated(),
        };

        Ok(ConsentRecord {
            purpose: self.purpose,
            channel: self.channel,
            state: match self.state {
                ConsentWord::Granted => ConsentState::Granted,
                ConsentWord::Denied => ConsentState::Denied,
                ConsentWord::Withdrawn => ConsentState::Withdrawn,
                ConsentWord::Unknown => ConsentState::Unknown,
            },
            basis: self.basis,
            source: self.source,
            text_version: self.text_version,
            at,
            expires_at: self.expires_at.map(|at| at.0),
            zone_shift_ms: 0,
            dating: Dating::Stated,
        })
    }
}

/// A consent as recorded.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConsentAnswer {
    /// marketing, telesales, location, profiling, ...
    pub purpose: Name,
    /// A channel, or `any`.
    pub channel: Name,
    /// The customer's choice.
    pub state: ConsentWord,
    /// Lawful basis.
    pub basis: Option<String>,
    /// The system or person that recorded the consent.
    pub source: Option<String>,
    /// Version of the text the customer saw.
    pub text_version: Option<String>,
    /// When the customer made the choice.
    pub at: Time,
    /// The expiry time.
    pub expires_at: Option<Time>,
}

impl ConsentAnswer {
    /// Converts a stored consent record.
    pub fn from_record(record: &ConsentRecord) -> Self {
        ConsentAnswer {
            purpose: record.purpose.clone(),
            channel: record.channel.clone(),
            state: match record.state {
                ConsentState::Granted => ConsentWord::Granted,
                ConsentState::Denied => ConsentWord::Denied,
                ConsentState::Withdrawn => ConsentWord::Withdrawn,
                ConsentState::Unknown => ConsentWord::Unknown,
            },
            basis: record.basis.clone(),
            source: record.source.clone(),
            text_version: record.text_version.clone(),
            at: Time(record.at),
            expires_at: record.expires_at.map(Time),
        }
    }
}

/// Consents with their history.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConsentsAnswer {
    /// The current consents.
    pub consents: Vec<ConsentAnswer>,
    /// All recorded consents, oldest first.
    pub history: Vec<ConsentAnswer>,
    /// By purpose, and by each channel of the playbook or `any`: whether these records and the default bases permit it now.
    #[serde(default)]
    pub permitted: BTreeMap<Name, BTreeMap<Name, bool>>,
}

/// The result of recording consents.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "ConsentsNoted")]
pub struct PutConsentsAnswer {
    /// Records that changed the current state or the history.
    pub noted: usize,
    /// If the request has an opt-out: whether the customer was known. If not, the opt-out is still stored;
    /// check the id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub matched: Option<bool>,
    /// Names that were normalised to the playbook's spelling.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub understood: Vec<UnderstoodWord>,
    /// Each opt-out that stays in effect because the matching grant had no `at`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_undone: Vec<StandingNoAnswer>,
    /// True if a record of the request is not in effect, on at least one channel, because an opposite one has a later time. To opt out
    /// regardless, omit `at`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub superseded: bool,
}

/// An opt-out that a grant without a time does not undo.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StandingNoAnswer {
    /// The purpose.
    pub purpose: Name,
    /// The channel.
    pub channel: Name,
    /// denied or withdrawn.
    pub state: ConsentWord,
    /// When the customer opted out.
    pub at: Time,
    /// Advice on how to record the grant.
    pub detail: &'static str,
}

impl StandingNoAnswer {
    /// Describes the opt-out that remains in effect.
    pub fn from_record(record: &ConsentRecord) -> Self {
        let ConsentAnswer { purpose, channel, state, at, .. } = ConsentAnswer::from_record(record);
        let detail =
            "a grant without `at` does not undo this; send `at`, the time at which the customer agreed";
        StandingNoAnswer { purpose, channel, state, at, detail }
    }
}
