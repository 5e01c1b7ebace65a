//! What a client needs to send files of events in parts: which rows belong together, and where an interrupted import stopped.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The most ids, or files, in one request.
pub const LIST_LEN_MAX: usize = 1_000;

/// The subjects of events.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubjectsBody {
    /// Customer ids or aliases, which need not exist.
    #[schemars(length(min = 1, max = 1000))]
    pub subjects: Vec<String>,
}

/// Which subjects are one customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SubjectGroupsAnswer {
    /// A number for each subject. It is the same for all ids of a customer, in every request, and reveals none of them.
    pub groups: Vec<u64>,
}

/// Reads or stores how far an import of events has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckpointBody {
    /// Up to 32 hexadecimal digits that identify the import, with all its files.
    pub import: String,
    /// The position to store, in the client's own terms and up to 128 bytes. An empty one deletes it.
    pub position: Option<String>,
    /// The `content` of files whose rows will be sent without their own `checked`. They count as imported from now on.
    #[serde(default)]
    #[schemars(length(max = 1000))]
    pub files: Vec<String>,
    /// The tags that those files fill, separated by commas.
    pub only: Option<String>,
}

/// How far an import of events has come.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CheckpointAnswer {
    /// The stored position, if there is one.
    pub position: Option<String>,
}
