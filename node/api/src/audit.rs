//! Audit log entries, as stored and returned.

use crate::limits::{FieldError, check_limit};
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The default page size.
const PAGE_ENTRIES: i64 = 100;
/// The maximum page size.
const PAGE_ENTRIES_MAX: usize = 1_000;

/// An audit log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    /// The entry's id, which also orders the log.
    pub id: String,
    /// The time of the action.
    pub at: Time,
    /// The name of the caller's token; `anybody` if none was required.
    pub who: Name,
    /// The token; null: none was needed.
    pub token: Option<String>,
    /// The role; null: none was needed.
    pub role: Option<Name>,
    /// The actor's team; null if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Name>,
    /// The action, as its operation id in `/openapi.json`, such as `activatePlaybook`.
    pub what: Name,
    /// The keyed pseudonym of the affected customer; null if no customer's data was used.
    pub customer: Option<String>,
    /// The target of the action, such as a playbook, hold, node or token; null if it has no named target.
    pub about: Option<String>,
    /// The summary of the playbook version, or the name of the draft or campaign, at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The previous value, if it is short; null: not recorded.
    pub before: Option<String>,
    /// The new value, if it is short; null: not recorded.
    pub after: Option<String>,
    /// Whether a mutating operation was only validated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The HTTP status; 400 or above means that the action failed.
    pub status: u16,
    /// The error code; null on success.
    pub code: Option<String>,
    /// The address that the request came from.
    pub from: String,
    /// The client address reported by a proxy; null if none was reported.
    pub forwarded_for: Option<String>,
}

/// Filters for the audit log.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    /// Only from this time on.
    pub from: Option<Time>,
    /// Only before this time.
    pub to: Option<Time>,
    /// Only actions by tokens with this name.
    pub who: Option<String>,
    /// Only actions on this customer, under any of their ids.
    pub customer: Option<String>,
    /// `true`: only changes, without reads, counts, dry runs, decisions and responses.
    pub changes: Option<bool>,
    /// `false`, with `changes`: leaves out the imports of customer data.
    pub imports: Option<bool>,
    /// Entries on the page, 1 to 1000; default: 100.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

impl AuditQuery {
    /// The validated page size.
    pub fn entries_max(&self) -> Result<usize, FieldError> {
        check_limit(self.limit.unwrap_or(PAGE_ENTRIES), PAGE_ENTRIES_MAX)
    }
}

/// A page of entries.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuditPage {
    /// Newest first.
    pub entries: Vec<AuditEntry>,
    /// Cursor of the next page; null: this was the last. A page may be empty and not the last.
    pub next_cursor: Option<String>,
}
