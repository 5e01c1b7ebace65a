//! Audit log entries, as stored and returned.

use crate::limits::FieldError;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Entries on a page when the query does not say.
const PAGE_ENTRIES: i64 = 100;
/// Entries on a page at most.
const PAGE_ENTRIES_MAX: i64 = 1_000;

/// An audit log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    /// Its place in the order of all entries.
    pub id: String,
    /// When it was done.
    pub at: Time,
    /// The name of the token that was shown; `anybody` where none was needed.
    pub who: Name,
    /// The token; null: none was needed.
    pub token: Option<String>,
    /// The role; null: none was needed.
    pub role: Option<Name>,
    /// The actor's team; null if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub team: Option<Name>,
    /// What was done: the name of the route in `/openapi.json`, such as `activatePlaybook`.
    pub what: Name,
    /// Whose data it was, as a keyed pseudonym; null if no customer's data was used.
    pub customer: Option<String>,
    /// What it was done to: a playbook, a hold, a node, a token; null: nothing with a name.
    pub about: Option<String>,
    /// The summary of the playbook version, or the name of the draft or campaign, at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The previous value, if it is short; null: not recorded.
    pub before: Option<String>,
    /// The new value, if it is short; null: not recorded.
    pub after: Option<String>,
    /// Whether an operation that can make a change was only checked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The HTTP status; 400 or above means that it was not done.
    pub status: u16,
    /// Why it was not done; null: it was.
    pub code: Option<String>,
    /// The address that the request came from.
    pub from: String,
    /// For whom a proxy says that it sent the request; null: no proxy said so.
    pub forwarded_for: Option<String>,
}

/// Which entries to read.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    /// Only from this time on.
    pub from: Option<Time>,
    /// Only before this time.
    pub to: Option<Time>,
    /// Only what was done with tokens of this name.
    pub who: Option<String>,
    /// Only what was done to this customer, by whichever id.
    pub customer: Option<String>,
    /// `true`: only changes, without reads, counts, dry runs, decisions and responses.
    pub changes: Option<bool>,
    /// Entries on the page, 1 to 1000; default: 100.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

impl AuditQuery {
    /// How many entries are wanted.
    pub fn entries_max(&self) -> Result<usize, FieldError> {
        let limit = self.limit.unwrap_or(PAGE_ENTRIES);
        let fits = (1..=PAGE_ENTRIES_MAX).contains(&limit).then(|| usize::try_from(limit).ok()).flatten();
        fits.ok_or_else(|| FieldError::new("bad_limit", format!("limit must be 1 to {PAGE_ENTRIES_MAX}")))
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
