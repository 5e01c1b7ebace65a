//! What all members report about themselves: the health check, and the support bundle.

use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// The result of asking every member for its health.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterHealthAnswer {
    /// The node that asked.
    pub node: String,
    /// Whether there is no problem. Warnings do not count.
    pub healthy: bool,
    /// The members that have not left, by name.
    pub members: Vec<CheckedMember>,
    /// Faults that need action.
    pub problems: Vec<HealthFinding>,
    /// Risks, and states that may be intended, such as an upgrade or a sending pause.
    pub warnings: Vec<HealthFinding>,
}

/// A member in a health check.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CheckedMember {
    /// Its name.
    pub node: String,
    /// The release that it was last started with.
    pub release: String,
    /// The shards that it owns, as seen by the node that asked.
    pub owned_shards: usize,
    /// Whether it serves customers; null if it gave no report.
    pub ready: Option<bool>,
    /// Its active playbook; null if it has none, or gave no report.
    pub playbook: Option<String>,
}

/// A problem or a warning.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct HealthFinding {
    /// Such as `unreachable`, `not_ready` or `job_failing`. Later releases may add kinds.
    pub kind: String,
    /// The members that have it; empty if it concerns the whole cluster.
    pub nodes: Vec<String>,
    /// The cause and the remedy.
    pub detail: String,
}

/// What one member finds wrong with itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HealthReport {
    /// Whether it serves customers.
    pub ready: bool,
    /// Its active playbook.
    pub playbook: Option<String>,
    /// Faults that need action.
    pub problems: Vec<HealthFinding>,
    /// Risks, and states that may be intended.
    pub warnings: Vec<HealthFinding>,
}

/// A support bundle. It has no secrets, customer data or pseudonyms.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SupportBundle {
    /// The node that collected it.
    pub node: String,
    /// When it was collected.
    pub at: Time,
    /// The members that reported, by name.
    pub members: Vec<MemberDiagnostics>,
    /// The members that did not.
    pub missing: Vec<MissingMember>,
}

/// One member's part of a support bundle. A text that could hold anything is replaced by `(withheld)`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MemberDiagnostics {
    /// Its name.
    pub node: String,
    /// The time since it started.
    pub uptime_ms: u64,
    /// The kinds of the problems that it finds in a health check.
    pub problems: Vec<String>,
    /// As in `GET /v1/cluster`, without what that reads from the store. `not_ready` is an error code.
    pub status: Map<String, Json>,
    /// Its background jobs, as in `GET /v1/jobs`.
    pub jobs: Vec<Map<String, Json>>,
    /// Its options.
    pub options: Map<String, Json>,
    /// Its metrics in the Prometheus text format, except those of campaign runs.
    pub metrics: String,
    /// The warnings and errors that it has logged since it started, the latest first.
    pub warnings: Vec<LoggedWarning>,
}

/// The warnings or errors that one line of code has logged, without their fields.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LoggedWarning {
    /// `WARN` or `ERROR`.
    pub level: String,
    /// The module and line that logged them.
    pub source: String,
    /// The message; null unless it is a constant in Rapport's own code.
    pub message: Option<String>,
    /// How many were logged.
    pub count: u64,
    /// When the first was logged.
    pub first_at: Time,
    /// When the latest was logged.
    pub last_at: Time,
}

/// A member that gave no report.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct MissingMember {
    /// Its name.
    pub node: String,
    /// `unreachable` or `no_report`. Releases up to 0.5 also report `older_release`.
    pub reason: String,
}
