//! A summary of what a decision ([`crate::decision`]) read from the contact history.
//!
//! The decision log stores it in place of a long history, which keeps the row size independent of the number of contacts and
//! still allows replay.

use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// The results of all queries that a decision makes on contacts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContactFindings {
    /// Usage of the applicable caps.
    pub caps: Vec<CapFinding>,
    /// Until when another campaign's contact keeps our marketing away.
    pub off_limits: Option<Timestamp>,
    /// Channel and time at which the standing top recommendation was presented.
    pub told: Option<(Name, Timestamp)>,
    /// Accepted offers.
    pub accepted: Vec<Name>,
    /// Inputs of the central policy; `None` if it did not apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pressure: Option<ContactPressure>,
}

/// How much marketing a customer has had of late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContactPressure {
    /// Messages in 7 days.
    pub week: i64,
    /// In 30 days.
    pub month: i64,
    /// Of those, accepted.
    pub accepted: i64,
    /// Whole days since the last one, 30 at most.
    pub days_since: i64,
}

/// How far one cap was used.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CapFinding {
    pub cap: Name,
    /// Contacts that count.
    pub used: u32,
    /// When the next one becomes possible; `None`: now.
    pub next_free_at: Option<Timestamp>,
}
