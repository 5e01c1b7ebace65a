//! The comparison of a sample of a tag import with the stored values.

use crate::enums::EnumStr;
use crate::import::TagLine;
use crate::strict;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum number of rows in a sample.
pub const SAMPLE_ROWS_MAX: usize = 500;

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
