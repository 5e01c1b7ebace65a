//! What customers write back to messages, as gateways bring it.

use crate::enums::{MeaningWord, NotAppliedWord, Word};
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use engine::command::text_reply::{TextOutcome, TextReply};
use playbook::Name;
use playbook::replies::ReplyIntent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A text at most, in bytes: ten parts of an SMS.
pub const TEXT_BYTES_MAX: usize = 1_600;

/// A text that a customer wrote back.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplyReport {
    /// Its id with the gateway: the same one has one effect.
    #[schemars(length(min = 1, max = 256))]
    pub reply_id: String,
    /// The phone number or e-mail address that it came from. Required by `POST /v1/replies`, and allowed only there.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 254))]
    pub address: Option<String>,
    /// The channel by which it came.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// As it was written, at most 1,600 bytes.
    #[schemars(length(max = 1600))]
    pub text: String,
    /// When; default: the time of arrival.
    pub at: Option<Time>,
    /// The contact that it answers; default: the last of the channel.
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
    /// The text as the actors know it.
    pub fn into_text(self) -> Result<TextReply, FieldError> {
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
    /// stop, start, yes, no or unknown.
    #[schemars(with = "MeaningWord")]
    pub means: Word,
    /// Whether a consent was withdrawn or an offer answered by it.
    pub applied: bool,
    /// For a STOP, and a reply by address: whether it came from a known customer. If not, a STOP is still
    /// stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub matched: Option<bool>,
    /// The contact that it answers.
    pub contact_id: Option<String>,
    /// The purpose and channel for which consent was withdrawn.
    pub withdrawn: Option<WithdrawnConsent>,
    /// The purposes and channels for which a START gave back the consent that STOP had taken.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_back: Vec<WithdrawnConsent>,
    /// Whether it counts as an event `rapport.reply` as well.
    pub kept: bool,
    /// Why nothing was applied: repeated, expired, out_of_stock or no_offer.
    #[schemars(with = "Option<NotAppliedWord>")]
    pub code: Option<Word>,
    /// The same as a message.
    pub detail: Option<String>,
}

/// A purpose and channel for which consent was withdrawn, or given back.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Withdrawn")]
pub struct WithdrawnConsent {
    /// The purpose.
    pub purpose: Name,
    /// The channel.
    pub channel: Name,
}

impl From<TextOutcome> for ReplyAnswer {
    fn from(heard: TextOutcome) -> Self {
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
        } = heard;
        let matched = (meaning == ReplyIntent::Stop).then_some(matched);
        let consent = |(purpose, channel)| WithdrawnConsent { purpose, channel };
        let withdrawn = withdrawn.map(consent);
        let given_back = restored.into_iter().flatten().map(consent).collect();
        let (means, code) = (meaning.as_str().into(), code.map(Into::into));
        ReplyAnswer {
            means,
            applied,
            matched,
            contact_id,
            withdrawn,
            given_back,
            kept: is_event_applied,
            code,
            detail,
        }
    }
}
