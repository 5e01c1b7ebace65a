//! Customers' text replies, as reported by gateways.

use crate::enums::{EnumStr, MeaningWord, NotAppliedWord};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use engine::conversation::text_reply::TextOutcome;
use engine::inputs::response::TextReply;
use playbook::Name;
use playbook::replies::ReplyIntent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum length of a reply: ten SMS parts.
pub const TEXT_BYTES_MAX: usize = 1_600;

/// A customer's text reply.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplyReport {
    /// The gateway's id for the reply, by which it is deduplicated.
    #[schemars(length(min = 1, max = 256))]
    pub reply_id: String,
    /// The phone number or e-mail address that it came from. Required by `POST /v1/replies`, and allowed only there.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 254))]
    pub address: Option<String>,
    /// The channel on which the reply arrived.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The verbatim text, at most 1,600 bytes.
    #[schemars(length(max = 1600))]
    pub text: String,
    /// The time of the reply; default: the time of arrival.
    pub at: Option<Time>,
    /// The contact that it answers; default: the latest contact on the channel.
    #[schemars(length(min = 1, max = 256))]
    pub contact_id: Option<String>,
    /// Its language; default: the customer's.
    #[schemars(length(min = 1, max = 128))]
    pub language: Option<Name>,
    /// The customer's line that it came from.
    #[schemars(length(min = 1, max = 128))]
    pub line: Option<Name>,
}

impl ReplyReport {
    /// Validates the report and converts it to the engine's reply.
    pub fn into_reply(self) -> Result<TextReply, FieldError> {
        limits::check_optional_id("reply_id", Some(&self.reply_id))?;
        limits::check_name("channel", &self.channel, NAME_BYTES_MAX)?;
        limits::check_text("text", &self.text, TEXT_BYTES_MAX)?;
        limits::check_optional_id("contact_id", self.contact_id.as_deref())?;
        limits::check_optional_name("language", self.language.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("line", self.line.as_deref(), NAME_BYTES_MAX)?;
        Ok(TextReply {
            reply_id: self.reply_id,
            channel: self.channel,
            address: None,
            text: self.text,
            at: self.at.map(|at| at.0),
            contact_id: self.contact_id,
            language: self.language,
            line: self.line,
        })
    }
}

/// The result of a text reply.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReplyAnswer {
    /// stop, start, yes, no, answer (another word or a number that a journey step takes) or unknown.
    #[schemars(with = "MeaningWord")]
    pub means: EnumStr,
    /// Whether the reply withdrew a consent, responded to an offer or answered a journey step.
    pub applied: bool,
    /// For a STOP, and a reply by address: whether it came from a known customer. If not, a STOP is still
    /// stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched: Option<bool>,
    /// The contact that it answers.
    pub contact_id: Option<String>,
    /// The purpose and channel for which consent was withdrawn.
    pub withdrawn: Option<WithdrawnConsent>,
    /// The purposes and channels for which a START restored the consent that a STOP had withdrawn.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_back: Vec<WithdrawnConsent>,
    /// Whether it counts as an event `rapport.reply` as well.
    pub kept: bool,
    /// Why nothing was applied, such as repeated, expired, out_of_stock or no_offer.
    #[schemars(with = "Option<NotAppliedWord>")]
    pub code: Option<EnumStr>,
    /// A human-readable explanation of `code`.
    pub detail: Option<String>,
}

/// A purpose and channel for which consent was withdrawn or restored.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Withdrawn")]
pub struct WithdrawnConsent {
    /// The purpose.
    pub purpose: Name,
    /// The channel.
    pub channel: Name,
}

impl From<TextOutcome> for ReplyAnswer {
    fn from(outcome: TextOutcome) -> Self {
        let TextOutcome {
            meaning,
            applied,
            contact_id,
            withdrawn,
            is_event_applied,
            code,
            detail,
            restored,
            matched,
            ..
        } = outcome;
        let matched = (meaning == ReplyIntent::Stop).then_some(matched);
        let consent = |(purpose, channel)| WithdrawnConsent { purpose, channel };
        let withdrawn = withdrawn.map(consent);
        let restored = restored.into_iter().flatten().map(consent).collect();
        let means = meaning.as_str().into();
        let code = code.map(Into::into);
        ReplyAnswer {
            means,
            applied,
            matched,
            contact_id,
            withdrawn,
            given_back: restored,
            kept: is_event_applied,
            code,
            detail,
        }
    }
}
