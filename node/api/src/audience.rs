//! Named audiences, and membership changes of list audiences.

use crate::time::Time;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum customers per request; each takes a turn.
pub const CUSTOMERS_MAX: usize = 5_000;

/// The members of a list among one page of customers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AudienceMembersPage {
    /// The members' ids, with or without consent to profiling.
    pub customers: Vec<String>,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// The audiences of the active playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AudiencesAnswer {
    /// Sorted by id.
    pub audiences: Vec<AudienceAnswer>,
}

/// An audience. To count its members, count the segment `in_audience('ID')`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AudienceAnswer {
    /// Its name.
    pub id: Name,
    /// Whether its members are imported.
    pub list: bool,
    /// Its rule; null for a list. A rule that reads a private tag is not shown.
    #[serde(rename = "match")]
    pub rule: Option<Name>,
    /// Its display name, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Name>,
    /// True if the console no longer lists it as a choice.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub archived: bool,
}

/// The size of a list audience.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AudienceSizeAnswer {
    /// The number of members, regardless of consent; null until a count is complete.
    pub size: Option<u64>,
    /// When that count started.
    pub counted_at: Option<Time>,
    /// Whether a newer count is running.
    pub counting: bool,
}

/// Customers to add to a list or to remove from it, by any of their ids. Safe to repeat.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AudienceChange {
    /// Customers to add.
    #[serde(default)]
    #[schemars(length(max = 5_000))]
    pub add: Vec<String>,
    /// Customers to remove, after the additions.
    #[serde(default)]
    #[schemars(length(max = 5_000))]
    pub remove: Vec<String>,
    /// The load to which `add` belongs.
    pub load: Option<i64>,
    /// With `load`: the customers of `add` join only when it is committed. By default they join at once.
    #[serde(default)]
    pub staged: bool,
}

/// The result of a change. `matched + unknown` is the number of ids.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AudienceChangeAnswer {
    /// Ids that belong to a customer.
    pub matched: u64,
    /// Matched ids whose customer joined or left.
    pub changed: u64,
    /// Ids that match no customer. No customer is created for them.
    pub unknown: u64,
    /// The zero-based indexes of the unknown ids, in `add` followed by `remove`.
    pub unknown_indexes: Vec<usize>,
}

/// A load that replaces the members of a list.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AudienceLoadAnswer {
    /// Its number.
    pub load: i64,
    /// After the commit, the job that adds the staged customers and removes the members missing from the load.
    pub job: Option<String>,
    /// The state of that job.
    pub state: Option<crate::job::ScanState>,
    /// Members that the job has removed.
    pub removed: u64,
}
