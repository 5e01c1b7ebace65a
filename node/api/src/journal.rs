//! Replaying the journal after a restore.

use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Lines of one request at most.
pub const LINES_MAX: usize = 200;

/// Facts to apply again. Safe to repeat.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JournalLines {
    /// Each a fact in JSON, as a feed wrote it. An erasure needs a `subject`: the stored customer that one of its hashes stands for.
    #[schemars(length(min = 1, max = 200))]
    pub lines: Vec<String>,
    /// Erasures from this time on are repeated, even if the store has recorded them as done.
    pub since: Option<Time>,
}

/// What a replay did.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct JournalAnswer {
    /// Consent records that the store lacked.
    pub consents: u64,
    /// Customers erased.
    pub erased: u64,
    /// Erasure requests, and withdrawals of them, written.
    #[serde(default)]
    pub erasure_requests: u64,
    /// Tokens revoked.
    pub revoked: u64,
    /// Blocklist entries written.
    pub blocklist_entries: u64,
    /// Voucher codes that will not be issued again.
    pub vouchers: u64,
    /// The lines that can't be applied. The others were.
    pub rejected: Vec<RejectedFact>,
}

/// A line that can't be applied.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RejectedFact {
    /// Its position in `lines`, from 0.
    pub index: usize,
    /// Why.
    pub detail: String,
}
