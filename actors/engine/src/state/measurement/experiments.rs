//! The outcomes per experiment that releases up to 0.7 counted. Nothing adds to them, and only a customer's export reads them.

use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Experiments that the customer took part in, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ExperimentTallies(pub Vec<ExperimentTally>);

/// The outcomes in one experiment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExperimentTally {
    pub experiment: Name,
    pub arm: Name,
    /// When the first top recommendation was shown in this arm.
    pub since: Timestamp,
    /// Impressions of top recommendations.
    pub shown: u32,
    pub clicked: u32,
    pub accepted: u32,
}
