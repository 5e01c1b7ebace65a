//! Files that a guard has stopped, and states of consents that can't be read.

use crate::import_history::import_name;
use crate::time::Time;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A file that a guard has stopped. It is listed until it is forced, replaced or discarded. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct StoppedFile {
    /// Its id in this list.
    pub id: String,
    /// Such as `tags`, `consents` or `blocklist`.
    pub kind: String,
    /// The name of the file, the source or the list.
    pub name: String,
    /// The source in whose folder it waits.
    pub folder: Option<String>,
    /// Its rows, or those that were read.
    pub row_count: u64,
    /// What was seen.
    pub reason: String,
    /// When it was first stopped.
    pub at: Time,
    /// The hold under which marketing to its customers waits.
    pub hold: Option<String>,
    /// What its folder's node has yet to do with it.
    pub decision: Option<FileDecision>,
}

/// An operator's decision about a file in a folder. Since `ClusterVersion::V7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileDecision {
    /// Apply it.
    Force,
    /// Never apply it.
    Discard,
}

/// A word that a source has sent in place of a consent's state. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct UnreadableWord {
    /// Its id in this list.
    pub id: String,
    /// The source of the consents.
    pub source: String,
    /// Empty for all words that might be somebody's data, as in a shifted row.
    pub word: String,
    /// It no longer needs attention. Marketing to its customers is still withheld.
    pub is_dismissed: bool,
}

/// The options of a commit that replaces a list.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CommitQuery {
    /// Replace the list despite invalid rows, unknown ids or a much shorter load.
    #[serde(default)]
    pub force: bool,
    /// The rows of the caller's file that it could not read, and did not send.
    #[serde(default)]
    pub unreadable: u64,
}

impl StoppedFile {
    /// A file that is in no folder, and pauses nothing. `content` identifies it among those of that name.
    pub fn new(kind: &str, name: &str, content: &str, row_count: u64, reason: String, at: Timestamp) -> Self {
        StoppedFile {
            id: short_id(&[kind, name, content]),
            kind: kind.to_owned(),
            name: import_name(name),
            folder: None,
            row_count,
            reason,
            at: Time(at),
            hold: None,
            decision: None,
        }
    }

    /// Whether a later file takes its place. A much shorter one does not, or any batch of a feed would end the wait for its opt-outs.
    pub fn is_replaced_by(&self, kind: &str, name: &str, row_count: u64) -> bool {
        let is_large_enough = self.hold.is_none() || row_count.saturating_mul(2) >= self.row_count;
        self.folder.is_none() && self.kind == kind && self.name == import_name(name) && is_large_enough
    }

    /// What was seen, and what to do about it.
    pub fn refusal(&self) -> String {
        let StoppedFile { id, reason, .. } = self;
        let force = match self.folder {
            Some(_) => format!("apply it with `rapport import release {id}`"),
            None => "repeat it with force (--force, or force=true)".to_owned(),
        };
        let wait = self.hold.as_ref().map(|_| {
            format!(". Marketing to its customers waits until then, or until `rapport import discard {id}`")
        });
        format!("the import is stopped: {reason}. Correct the file, or {force}{}", wait.unwrap_or_default())
    }
}

impl UnreadableWord {
    /// A word that needs attention.
    pub fn new(source: &str, word: &str) -> Self {
        let id = short_id(&[source, word]);
        UnreadableWord { id, source: source.to_owned(), word: word.to_owned(), is_dismissed: false }
    }

    /// The effect, and what to do about it.
    pub fn advice(&self) -> String {
        let (what, word) = match &*self.word {
            "" => ("numbers, addresses or long texts".to_owned(), "WORD"),
            word => (format!("`{word}`"), word),
        };
        format!(
            "it has sent {what} as a state, so marketing to these customers is withheld. Give the word a meaning in its mapping, as in \
             `values: {{{word}: withdrawn}}`, or `skip` if it states nothing"
        )
    }
}

fn short_id(parts: &[&str]) -> String {
    format!("{:012x}", CustomerId::hash_of(&parts.join("\n")) >> 16)
}
