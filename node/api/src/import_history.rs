//! The list of recent imports.

use crate::event::EventsAnswer;
use crate::import::{ImportAnswer, is_zero};
use crate::import_problems::{StoppedFile, UnreadableWord};
use crate::strict;
use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum length of an import's name.
pub const IMPORT_NAME_BYTES_MAX: usize = 64;

/// The recent imports.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ImportsAnswer {
    /// At most 100, the latest first.
    pub imports: Vec<ImportSummary>,
    /// The files that a guard has stopped.
    #[serde(default)]
    pub stopped: Vec<StoppedFile>,
    /// The words that sources have sent in place of a consent's state.
    #[serde(default)]
    pub unreadable_words: Vec<UnreadableWord>,
}

/// An import, identified by its kind, name and start.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportSummary {
    /// The last segment of its route, such as `tags`.
    pub kind: String,
    /// The name of the file or the source, at most 64 bytes.
    pub name: String,
    /// When it began.
    pub started_at: Time,
    /// False while it runs, and after a failure.
    pub finished: bool,
    /// Its rows by outcome.
    #[serde(deserialize_with = "strict::nested_object")]
    #[schemars(with = "ImportCounts")]
    pub counts: ImportCounts,
}

/// The rows of an import by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportCounts {
    /// Rows that changed something, or accepted events.
    pub applied: u64,
    /// Rows that changed nothing, or duplicate events.
    pub unchanged: u64,
    /// Rows that were rejected.
    pub rejected: u64,
    /// Customers that did not exist before.
    pub created: u64,
    /// Applied or unchanged rows with a value or a consent that is older than the stored one.
    pub older_than_stored: u64,
    /// Applied grants that took effect.
    pub granted: u64,
    /// Applied withdrawals and denials that took effect.
    pub withdrawn: u64,
    /// Applied grants that have overridden an opt-out. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub opt_outs_undone: u64,
}

impl ImportCounts {
    /// The rows that were applied or changed nothing.
    pub fn read(&self) -> u64 {
        self.applied.saturating_add(self.unchanged)
    }

    /// Adds the counts of another part of the import.
    pub fn merge(&mut self, other: ImportCounts) {
        self.applied = self.applied.saturating_add(other.applied);
        self.unchanged = self.unchanged.saturating_add(other.unchanged);
        self.rejected = self.rejected.saturating_add(other.rejected);
        self.created = self.created.saturating_add(other.created);
        self.older_than_stored = self.older_than_stored.saturating_add(other.older_than_stored);
        self.granted = self.granted.saturating_add(other.granted);
        self.withdrawn = self.withdrawn.saturating_add(other.withdrawn);
        self.opt_outs_undone = self.opt_outs_undone.saturating_add(other.opt_outs_undone);
    }
}

impl From<&ImportAnswer> for ImportCounts {
    fn from(response: &ImportAnswer) -> Self {
        let ImportAnswer { applied, unchanged, created, older_than_stored, granted, withdrawn, .. } =
            *response;
        ImportCounts {
            applied,
            unchanged,
            rejected: response.rejected_count,
            created,
            older_than_stored,
            granted,
            withdrawn,
            opt_outs_undone: response.opt_outs_undone,
        }
    }
}

impl From<&EventsAnswer> for ImportCounts {
    fn from(response: &EventsAnswer) -> Self {
        ImportCounts {
            applied: response.accepted,
            unchanged: response.duplicate,
            rejected: response.rejected_count,
            created: response.created.unwrap_or(0),
            ..ImportCounts::default()
        }
    }
}

/// Shortens and cleans the name of a file or a source for an [`ImportSummary`].
pub fn import_name(name: &str) -> String {
    name[..name.floor_char_boundary(IMPORT_NAME_BYTES_MAX)].replace(char::is_control, "?")
}
