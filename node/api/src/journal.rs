//! Replaying the journal after a restore.

use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum lines per request.
pub const LINES_MAX: usize = 200;

/// Facts to apply again. Safe to repeat.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JournalLines {
    /// One JSON fact per line, as a feed wrote it. An erasure needs a `subject`: the stored customer that matches one of its hashes.
    #[schemars(length(max = 200))]
    pub lines: Vec<String>,
    /// Erasures from this time on are repeated, even if the store has recorded them as done.
    pub since: Option<Time>,
    /// With these lines, which may be none, the whole journal is applied. Unless one is rejected, the hold of a restore can then be released.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_last: bool,
}

/// The result of a replay.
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
    /// The lines that could not be applied. All others were applied.
    pub rejected: Vec<RejectedFact>,
}

/// A line that can't be applied.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RejectedFact {
    /// Its position in `lines`, from 0.
    pub index: usize,
    /// The error message.
    pub detail: String,
}
