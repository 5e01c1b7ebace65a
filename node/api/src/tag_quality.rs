//! Paginated tag quality counts.

use crate::strict;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Tag counts for one page of customers. Sum all pages for the totals.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagQualityPage {
    /// The tags, sorted by id. The first page lists every tag of the playbook; later pages only those that their customers have.
    pub tags: Vec<TagQualityAnswer>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A tag's owner, use cases and coverage. Customers counted as neither fresh nor stale lack the tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TagQuality")]
pub struct TagQualityAnswer {
    /// Its id.
    pub tag: Name,
    /// Its `group` in the playbook.
    pub group: Option<Name>,
    /// Its `owner_team` in the playbook.
    pub owner_team: Option<Name>,
    /// The use cases that name it.
    pub use_cases: Vec<Name>,
    /// Customers with a value within the tag's `max_age`.
    pub fresh: usize,
    /// Customers with a value older than `max_age`, which counts as missing.
    pub stale: usize,
    /// Customers whose fresh or stale value is outside the tag's `range`.
    pub out_of_range: usize,
    /// On the first page: the number of values rejected since the node started. Rejected values are not stored.
    pub refused: u64,
}

/// Tag values that a client rejected before sending them.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefusedValuesBody {
    /// The number of rejected values, by tag.
    #[serde(deserialize_with = "strict::typed_map")]
    pub values: BTreeMap<String, u64>,
}
