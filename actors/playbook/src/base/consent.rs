//! Consent records, per purpose and channel.

use crate::base::timestamp::Timestamp;
use crate::base::value::Name;

/// The wildcard channel.
pub const ANY_CHANNEL: &str = "any";

pub const MARKETING: &str = "marketing";

/// The earliest valid consent time: 1 January 1900.
pub const CONSENT_AT_MS_MIN: i64 = -2_208_988_800_000;

/// A consent for a purpose in a channel.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct ConsentRecord {
    /// marketing, telesales, location, profiling, ...
    pub purpose: Name,
    /// A channel, or `any`.
    pub channel: Name,
    pub state: ConsentState,
    /// Lawful basis.
    pub basis: Option<String>,
    /// The system or person that recorded the consent.
    pub source: Option<String>,
    /// Version of the text the customer saw.
    pub text_version: Option<String>,
    /// When the customer made this choice.
    pub at: Timestamp,
    pub expires_at: Option<Timestamp>,
    /// For an `at` that came without an offset and was read as UTC: how much later it would be in the tenant's zone. Otherwise 0.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub zone_shift_ms: i32,
}

fn is_zero(ms: &i32) -> bool {
    *ms == 0
}

impl ConsentRecord {
    pub fn withdrawal(purpose: &str, channel: &str, source: &str, at: Timestamp) -> ConsentRecord {
        ConsentRecord {
            purpose: purpose.into(),
            channel: channel.into(),
            state: ConsentState::Withdrawn,
            basis: None,
            source: Some(source.to_owned()),
            text_version: None,
            at,
            expires_at: None,
            zone_shift_ms: 0,
        }
    }

    /// The time by which records are ordered. If the zone of `at` is ambiguous, this is the interpretation that permits less.
    pub fn ordered_at(&self) -> Timestamp {
        let shift = self.zone_shift_ms;
        self.at.plus_ms(i64::from(if self.state == ConsentState::Granted {
            shift.min(0)
        } else {
            shift.max(0)
        }))
    }

    /// The sentinel `at` of an undated grant or opt-out, which the customer's turn replaces. It precedes all valid times, so even code
    /// that is unaware of it never lets a grant override another record. For opt-outs, see `engine::profile::undated`.
    pub fn undated() -> Timestamp {
        Timestamp::from_ms(CONSENT_AT_MS_MIN)
    }
}

crate::string_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum ConsentState {
        Granted = "granted",
        Denied = "denied",
        Withdrawn = "withdrawn",
        /// The customer has not been asked.
        Unknown = "unknown",
    }
}

impl ConsentState {
    /// Whether it is a denial or a withdrawal.
    pub fn is_opt_out(self) -> bool {
        matches!(self, ConsentState::Denied | ConsentState::Withdrawn)
    }
}
