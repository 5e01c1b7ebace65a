//! Consent records, per purpose and channel.

use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use serde::ser::SerializeStruct;

/// The wildcard channel.
pub const ANY_CHANNEL: &str = "any";

pub const MARKETING: &str = "marketing";

/// The earliest valid consent time: 1 January 1900.
pub const CONSENT_AT_MS_MIN: i64 = -2_208_988_800_000;

/// Precedes a word that a file or a topic had in place of a state.
pub const UNREADABLE: &str = "unreadable: ";

/// A consent for a purpose in a channel.
#[derive(Clone, Debug, PartialEq, serde::Deserialize)]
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
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Dating::is_stated")]
    pub dating: Dating,
}

/// Where the time of a grant comes from. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Dating {
    /// Its sender has stated it.
    #[default]
    Stated,
    /// It is the time of a request that had none.
    Request,
    /// It is the time of an import. The customer may have given the grant at any time before, so every new opt-out ends it.
    Import,
    /// A denial or an undated grant on its way from the file with this random number. Never stored.
    InFile(u64),
}

fn is_zero(ms: &i32) -> bool {
    *ms == 0
}

impl Dating {
    pub fn is_stated(&self) -> bool {
        *self == Dating::Stated
    }

    /// Its name in a fact.
    pub fn dated_by(self) -> Option<&'static str> {
        match self {
            Dating::Stated | Dating::InFile(_) => None,
            Dating::Request => Some("request"),
            Dating::Import => Some("import"),
        }
    }
}

/// Rows are positional, so only trailing fields may be omitted.
impl serde::Serialize for ConsentRecord {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let has_dating = !self.dating.is_stated();
        let has_shift = has_dating || !is_zero(&self.zone_shift_ms);
        let count = 8 + usize::from(has_shift) + usize::from(has_dating);

        let mut fields = serializer.serialize_struct("ConsentRecord", count)?;
        fields.serialize_field("purpose", &self.purpose)?;
        fields.serialize_field("channel", &self.channel)?;
        fields.serialize_field("state", &self.state)?;
        fields.serialize_field("basis", &self.basis)?;
        fields.serialize_field("source", &self.source)?;
        fields.serialize_field("text_version", &self.text_version)?;
        fields.serialize_field("at", &self.at)?;
        fields.serialize_field("expires_at", &self.expires_at)?;
        if has_shift {
            fields.serialize_field("zone_shift_ms", &self.zone_shift_ms)?;
        }
        if has_dating {
            fields.serialize_field("dating", &self.dating)?;
        }
        fields.end()
    }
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
            dating: Dating::Stated,
        }
    }

    /// The word that its source sent in place of a state. It may be an opt-out, so such a record withholds marketing.
    pub fn unreadable_word(&self) -> Option<&str> {
        self.basis.as_deref().filter(|_| self.state == ConsentState::Unknown)?.strip_prefix(UNREADABLE)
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
