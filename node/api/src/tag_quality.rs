//! How many customers have each tag, page by page.

use crate::strict;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Tags of the customers of a page. The counts of all pages add up.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagQualityPage {
    /// On the first page every tag of the playbook, on the others those that some customer there has. Sorted by id.
    pub tags: Vec<TagQualityAnswer>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A tag, its owner and users, and how many customers have it. All others lack it.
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
    /// Customers who have it, and not too old.
    pub fresh: usize,
    /// Customers who have it, older than its `max_age`: it counts as missing.
    pub stale: usize,
    /// Of both, customers whose value is outside its `range`.
    pub out_of_range: usize,
    /// On the first page: values that the tag refused since the node started. They are stored nowhere.
    pub refused: u64,
}

/// Values that tags refused before they came to the node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefusedValuesBody {
    /// How many, by tag.
    #[serde(deserialize_with = "strict::typed_map")]
    pub values: BTreeMap<String, u64>,
}
