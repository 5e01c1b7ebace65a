//! The check of a file before its import, and the comparison of tags with the stored values.

use crate::enums::EnumStr;
use crate::import::TagLine;
use crate::import_problems::StoppedFile;
use crate::strict;
use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The maximum number of rows in a sample.
pub const SAMPLE_ROWS_MAX: usize = 500;

/// The totals of a file that is sent in several requests, and a random sample of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ImportSample {
    /// The file's name, at most 64 bytes.
    pub name: String,
    /// Up to 32 hexadecimal digits that identify its content.
    pub content: String,
    /// Its rows, including unreadable ones.
    pub row_count: u64,
    /// At most 500 lines of the import in random order, after the header if there is one.
    pub rows: Vec<String>,
    /// For each sampled row that can't be read, the tag whose cell is the cause, or null.
    pub unreadable: Vec<Option<String>>,
    /// Whether the rows come from a table, whose columns can shift.
    pub is_table: bool,
    /// Consents: why the table's meaning or its ids are in doubt.
    pub doubt: Option<String>,
    /// Consents: every row is a grant, so marketing need not wait.
    pub has_only_grants: bool,
    /// Consents: the source of rows that name none.
    pub source: String,
    /// Consents: the `values` of the mapping's column of states.
    #[serde(deserialize_with = "strict::typed_map")]
    pub meanings: BTreeMap<String, String>,
    /// Events: the most that one customer has in the file, if they were counted.
    pub events_per_customer_max: u64,
    /// Events: the median time of a random sample, unless most have no time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub median_time: Option<Time>,
}

/// The options of a check.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "ImportCheckQuery")]
pub struct CheckQuery {
    /// Pass the file whatever is found.
    pub force: bool,
    /// Also stop it for changes that may be real.
    pub strict: bool,
    /// Record nothing, and pause nothing.
    pub dry_run: bool,
    /// Events: the tags that the file fills, separated by commas.
    pub only: Option<String>,
}

/// The verdict on a file. If it has passed, send its rows with the parameter `checked`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ImportCheckAnswer {
    /// Set if the file must not be sent.
    pub stopped: Option<StoppedFile>,
    /// What is unusual about it, but may be real.
    pub notes: Vec<String>,
    /// The hold under which marketing waits. Narrow it to the file's customers, and release it after the last row.
    pub hold: Option<String>,
    /// When a file of events or consents with this content was first imported.
    pub first_imported_at: Option<Time>,
    /// Most of its events are over 35 days old. Send them with `history=true`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_history: bool,
}

/// A random sample of a file.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TagDriftBody {
    /// At most 500 rows. List the empty cells of a table under `unset`.
    #[serde(deserialize_with = "strict::objects")]
    #[schemars(with = "Vec<TagLine>")]
    pub rows: Vec<TagLine>,
}

/// The columns of a sample that differ from the stored values. It contains no stored value.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TagDriftAnswer {
    /// A finding about the ids, if any, then the others sorted by tag.
    pub drifted: Vec<ColumnDrift>,
    /// Tags that were not compared: fewer than 20 of the customers have a value, or the caller may not see it.
    pub not_compared: Vec<String>,
}

/// A column that looks wrong.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ColumnDrift {
    /// The tag's id, or `customer` for the column of ids.
    pub tag: String,
    /// `shifted`, `emptied` or `rejected`; for the ids, `emptied` or `unknown`.
    pub code: EnumStr,
    /// A description of the difference.
    pub detail: String,
}
