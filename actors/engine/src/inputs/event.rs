//! An event, and the checks of the time that a caller states.

use playbook::base::command_error::CommandError;
use playbook::base::limits::{FUTURE_MAX_MS, PAST_MAX_MS};
use playbook::base::value_map::ShortText;
use playbook::{Name, Timestamp, Value};

/// An incoming customer event.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Event {
    /// Identifies the event, together with `source`.
    pub id: ShortText,
    /// The sender.
    pub source: ShortText,
    /// The event type, as declared in the playbook.
    pub kind: ShortText,
    /// When the event happened. Defaults to the time of arrival.
    pub at: Option<Timestamp>,
    pub data: Value,
}

/// Marks imported events as history, which enters no journey. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct EventHistory {
    /// If there are any, the events fill these tags and touch nothing else.
    pub only: Vec<Name>,
}

/// How the event that journeys are reacting to has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lateness {
    /// It is happening now, or there is no event.
    Timely,
    /// It happened at this time.
    Late(Timestamp),
    /// It is imported as history.
    History,
}

/// The result of applying one event.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub enum EventOutcome {
    /// Applied.
    Accepted,
    /// Already applied; ignored.
    Duplicate,
    /// Not applied.
    Rejected(CommandError),
    /// An imported return that is stored, and waits for its sale. Since `ClusterVersion::V7`.
    Unmatched { is_new: bool },
}

/// Rejects a time that is further ahead than clock skew explains, or so old that its unit must be wrong. The error names `field`.
pub fn check_timestamp(field: &str, at: Timestamp, now: Timestamp) -> Result<(), CommandError> {
    if at.since_ms(now) > FUTURE_MAX_MS {
        return Err(CommandError::new(
            "time_in_future",
            format!("{field} {at} is in the future; send when it happened"),
        ));
    }
    if now.since_ms(at) > PAST_MAX_MS {
        return Err(CommandError::new(
            "time_too_old",
            format!("{field} {at} is more than three years ago; check the unit"),
        ));
    }
    Ok(())
}
