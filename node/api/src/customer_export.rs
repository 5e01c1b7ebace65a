//! A snapshot of all customers' tags and consents, page by page, for a warehouse.

use crate::consent::ConsentAnswer;
use crate::enums::EnumStr;
use crate::strict;
use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Selects a page of the export.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CustomerExportQuery {
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// The zero-based part to read, out of `parts`.
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub part: Option<i64>,
    /// The number of parts to split the customers into, 1 to 4096. Parts can be read concurrently, from any node.
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub parts: Option<i64>,
    /// Only these tags, separated by commas; default: all.
    pub tags: Option<String>,
}

/// A page of the snapshot.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CustomerExportPage {
    /// The type of each tag that the caller may see.
    pub tags: BTreeMap<Name, EnumStr>,
    /// The private tags that are omitted for this caller.
    pub hidden_tags: Vec<Name>,
    /// The customers of this page.
    pub customers: Vec<ExportedCustomer>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A customer in the snapshot.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ExportedCustomer {
    /// Its id.
    pub customer: String,
    /// The keyed hash of its id, by which an erasure's fact names it.
    pub subject_hash: Name,
    /// When it was read.
    pub exported_at: Time,
    /// Its other ids, under which older facts may be stored.
    pub aliases: Vec<String>,
    /// The values of its tags. Those that count as missing, such as stale ones, are left out.
    pub tags: BTreeMap<Name, Json>,
    /// Its current consents.
    pub consents: Vec<ConsentAnswer>,
}
