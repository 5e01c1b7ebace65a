//! The background jobs of a node, and the partitioned scans of the cluster.

use crate::time::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The background jobs of the responding node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JobsAnswer {
    /// The node.
    pub node: String,
    /// Its jobs, by name and key.
    pub jobs: Vec<JobAnswer>,
    /// The partitioned scans of the cluster: those that are running, then the latest that have ended. Null if the store can't be read.
    pub scans: Option<Vec<ScanAnswer>>,
}

/// A job that reads all customers, in parts that are spread over the nodes.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScanAnswer {
    /// Its id.
    pub id: String,
    /// The kind of scan, such as `count` or `campaign`.
    pub kind: String,
    /// Whether it has ended, and how.
    pub state: ScanState,
    /// When it was started.
    pub started_at: Time,
    /// When it ended.
    pub ended_at: Option<Time>,
    /// The share of all customers that it has read, from 0 to 1.
    pub progress: f64,
    /// Customers that it has read.
    pub walked: u64,
    /// Customers read, by node. A part counts for the node that last worked on it.
    pub walked_by_node: BTreeMap<String, u64>,
    /// The number of parts.
    pub parts: usize,
    /// The number of finished parts.
    pub parts_done: usize,
    /// What became of the customers whom it has selected for a change, by code, such as `entered`. A campaign's are in its run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, u64>,
}

/// The state of a partitioned scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "as `JobScope`")]
pub enum ScanState {
    Running,
    Complete,
    Cancelled,
}

/// A job on one node.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JobAnswer {
    /// The job's name.
    pub name: String,
    /// The feed, campaign run or fact log that this instance works on; null unless the scope is `per_key`.
    pub key: Option<String>,
    /// Where the job runs.
    pub scope: JobScope,
    /// The node that runs it; null for a job that runs on every node.
    pub owner: Option<String>,
    /// The job's state on this node.
    pub state: JobState,
    /// For how long it has worked without catching up; null for a job that serves a queue.
    pub lag_ms: Option<u64>,
    /// For a consumer of facts: the age of the oldest fact that it may not have processed. Null for other jobs.
    pub consumer_lag_ms: Option<u64>,
    /// Errors and panics on this node.
    pub failure_count: u64,
    /// The latest error or panic, which is kept after the job has recovered.
    pub last_error: Option<String>,
}

/// The lag of a consumer of facts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConsumerAnswer {
    /// The node that runs it.
    pub node: String,
    /// Its job.
    pub name: String,
    /// The feed or log that it works on.
    pub key: Option<String>,
    /// The age of the oldest fact that it may not have processed.
    pub lag_ms: u64,
}

/// Where a job runs: on every node, on one node, or on one node for each key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "documented variants become `oneOf`, which client generators handle badly")]
pub enum JobScope {
    EveryNode,
    Singleton,
    PerKey,
}

/// A job's state. `idle`: it has caught up. `standby`: another node runs it, or this node is not ready. `failing`: it is restarted until it
/// succeeds. `finished`: it has no work left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "as `JobScope`")]
pub enum JobState {
    Running,
    Idle,
    Standby,
    Failing,
    Finished,
}

/// The health of a node's background jobs. It has no effect on readiness.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JobsHealth {
    /// Whether no job is failing.
    pub healthy: bool,
    /// The names of the failing jobs. `rapport job list` shows their errors.
    pub failing: Vec<String>,
}
