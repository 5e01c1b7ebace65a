//! A summary of what a decision ([`crate::decision`]) read from the contact history.
//!
//! The decision log stores it in place of a long history, which keeps the row size independent of the number of contacts and
//! still allows replay.

use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// The results of all queries that a decision makes on contacts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContactSummary {
    /// Usage of the applicable caps.
    pub caps: Vec<CapSummary>,
    /// The end of the marketing pause caused by an external contact.
    pub off_limits: Option<Timestamp>,
    /// Channel and time at which the current top recommendation was presented.
    #[serde(rename = "told")]
    pub presented: Option<(Name, Timestamp)>,
    /// Accepted offers.
    pub accepted: Vec<Name>,
    /// Inputs of the central policy; `None` if it did not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pressure: Option<ContactPressure>,
}

/// A customer's recent marketing volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContactPressure {
    /// Messages in the last 7 days.
    pub week: i64,
    /// Messages in the last 30 days.
    pub month: i64,
    /// Accepted messages in the last 30 days.
    pub accepted: i64,
    /// Whole days since the last message, capped at 30.
    pub days_since: i64,
}

/// The usage of one cap.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CapSummary {
    pub cap: Name,
    /// Contacts that count.
    pub used: u32,
    /// When the next contact is allowed, or `None` if it is allowed now.
    pub next_free_at: Option<Timestamp>,
}
