//! Overrides: manually pinning or blocking an offer for one customer.

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::time::Time;
use crate::words::Word;
use engine::customer::overrides::{OVERRIDE_TEXT_BYTES_MAX, Override, OverrideAction};
use playbook::{Name, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An override to put.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverrideBody {
    /// The offer.
    #[schemars(length(min = 1, max = 128))]
    pub offer: Name,
    /// What becomes of it.
    pub action: ActionWord,
    /// Why, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub reason: Name,
    /// The source, 1 to 256 bytes.
    #[schemars(length(min = 1, max = 256))]
    pub by: Name,
    /// The first moment at which it is over; at most 90 days from now.
    pub expires_at: Time,
}

/// What becomes of an offer.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ActionWord {
    /// Pinned: it ranks first wherever it is eligible.
    Pin,
    /// Blocked: it is never offered.
    Block,
}

impl OverrideBody {
    /// The override as the actors know it, beginning now.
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

/// Which override to end.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverrideQuery {
    /// The offer it is about; needed.
    #[schemars(required)]
    pub offer: Option<Name>,
}

/// What putting or ending an override did.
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
    pub action: Word,
    /// The reason for it.
    pub reason: Name,
    /// The source.
    pub by: Name,
    /// When it was put.
    pub at: Time,
    /// The first moment at which it is over.
    pub expires_at: Time,
}

impl OverrideAnswer {
    /// As JSON.
    pub fn of(one: &Override) -> Self {
        OverrideAnswer {
            offer: one.offer.clone(),
            action: one.action.as_str().into(),
            reason: one.reason.clone(),
            by: one.by.clone(),
            at: Time(one.at),
            expires_at: Time(one.expires_at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_override_says_who_decided_what_and_why() {
        let body = |reason: &str, by: &str| {
            let body = json!({"offer": "data-xl", "action": "pin", "reason": reason, "by": by,
                              "expires_at": "2026-12-01T00:00:00Z"});
            let body: OverrideBody = serde_json::from_value(body).expect("a body");
            body.into_override(Timestamp::from_ms(5)).map(|one| one.at.ms()).map_err(|error| error.code)
        };
        assert_eq!(body("asked for", "desk"), Ok(5));
        assert_eq!(body("", "desk"), Err("bad_text"));
        assert_eq!(body("asked for", ""), Err("bad_text"));
        assert_eq!(body(&"x".repeat(257), "desk"), Err("text_too_long"));
        let eternal = json!({"offer": "a", "action": "pin", "reason": "b", "by": "c"});
        assert!(serde_json::from_value::<OverrideBody>(eternal).is_err(), "every override ends");
    }
}
