//! Overrides: manually pinning or blocking an offer for one customer.

use crate::enums::EnumStr;
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use engine::state::policy::overrides::{OVERRIDE_TEXT_BYTES_MAX, Override, OverrideAction};
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An override to set.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverrideBody {
    /// The offer.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// Whether to pin or block the offer.
    pub action: ActionWord,
    /// The reason, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub reason: Name,
    /// The override's author, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub by: Name,
    /// The expiry time, exclusive; at most 90 days from now.
    pub expires_at: Time,
}

/// The action of an override.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ActionWord {
    /// Pinned: it ranks first wherever it is eligible.
    Pin,
    /// Blocked: it is never offered.
    Block,
}

impl OverrideBody {
    /// Validates the body and converts it to an override that starts at `now`.
    ///
    /// # Errors
    /// `bad_text` when it lacks a reason or a name, `text_too_long`.
    pub fn into_override(self, now: Timestamp) -> Result<Override, FieldError> {
        limits::check_name("offer", &self.offer, NAME_BYTES_MAX)?;
        limits::check_name("reason", &self.reason, OVERRIDE_TEXT_BYTES_MAX)?;
        limits::check_name("by", &self.by, OVERRIDE_TEXT_BYTES_MAX)?;
        let action = match self.action {
            ActionWord::Pin => OverrideAction::Pin,
            ActionWord::Block => OverrideAction::Block,
        };
        let OverrideBody { offer, reason, by, expires_at, .. } = self;
        Ok(Override { offer, action, reason, by, at: now, expires_at: expires_at.0 })
    }
}

/// Selects the override to end.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverrideQuery {
    /// The overridden offer; required.
    #[schemars(required)]
    pub offer: Option<Name>,
}

/// The result of setting or ending an override.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OverriddenAnswer")]
pub struct OverrideChangeAnswer {
    /// False when there was nothing to end.
    pub applied: bool,
}

/// An active override.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OverrideAnswer {
    /// The offer.
    pub offer: Name,
    /// pin or block.
    #[schemars(with = "ActionWord")]
    pub action: EnumStr,
    /// The reason for it.
    pub reason: Name,
    /// The override's author.
    pub by: Name,
    /// When the override was set.
    pub at: Time,
    /// The expiry time, exclusive.
    pub expires_at: Time,
}

impl OverrideAnswer {
    /// Converts an override to its API form.
    pub fn from_override(offer_override: &Override) -> Self {
        OverrideAnswer {
            offer: offer_override.offer.clone(),
            action: offer_override.action.as_str().into(),
            reason: offer_override.reason.clone(),
            by: offer_override.by.clone(),
            at: Time(offer_override.at),
            expires_at: Time(offer_override.expires_at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn override_requires_an_offer_an_author_and_a_reason() {
        let body = |reason: &str, by: &str| {
            let body = json!({"offer": "data-xl", "action": "pin", "reason": reason, "by": by,
                              "expires_at": "2026-12-01T00:00:00Z"});
            let body: OverrideBody = serde_json::from_value(body).expect("a body");
            body.into_override(Timestamp::from_ms(5))
                .map(|offer_override| offer_override.at.ms())
                .map_err(|error| error.code)
        };
        assert_eq!(body("asked for", "desk"), Ok(5));
        assert_eq!(body("", "desk"), Err("bad_text"));
        assert_eq!(body("asked for", ""), Err("bad_text"));
        assert_eq!(body(&"x".repeat(257), "desk"), Err("text_too_long"));
        let without_expiry = json!({"offer": "a", "action": "pin", "reason": "b", "by": "c"});
        assert!(
            serde_json::from_value::<OverrideBody>(without_expiry).is_err(),
            "an override requires an expiry time"
        );
    }
}
