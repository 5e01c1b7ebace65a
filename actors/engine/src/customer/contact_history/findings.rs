//! What a decision found in a customer's contacts.
//!
//! Its log row keeps this in their place where there are many, so that a row is as large for a customer with thousands of contacts
//! as for one with few, and the decision can still be taken again. Leaves out who looks ([`crate::decision`]).

use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Everything that a decision asks of contacts, with the answers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ContactFindings {
    /// How far the caps that bind it were used.
    pub caps: Vec<CapFinding>,
    /// Until when another campaign's contact keeps our marketing away.
    pub off_limits: Option<Timestamp>,
    /// When and by which channel the customer was told the top recommendation that stands.
    pub told: Option<(Name, Timestamp)>,
    /// Offers to which the customer said yes.
    pub accepted: Vec<Name>,
    /// What the central policy asked; `None`: it had no say.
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
    /// The cap's id.
    pub cap: Name,
    /// Contacts that count.
    pub used: u32,
    /// When the next one becomes possible; `None`: now.
    pub next_free_at: Option<Timestamp>,
}
