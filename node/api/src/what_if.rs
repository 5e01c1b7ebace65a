//! A what-if: edits of the active playbook, compared with it on a sample of customers and on logged decisions.

use crate::backtest::{BacktestReport, OfferShift};
use crate::playbook_edit::ItemEdit;
use crate::strict;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The edits to compare with the active playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WhatIfRequest {
    /// As for `POST /v1/playbooks/edits`.
    #[schemars(length(min = 1, max = 50))]
    #[serde(deserialize_with = "strict::objects")]
    pub edits: Vec<ItemEdit>,
}

/// The progress and the results of a what-if.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct WhatIfAnswer {
    /// Its id.
    pub what_if: String,
    /// The active playbook when it began.
    pub baseline: Name,
    /// Its state.
    pub state: WhatIfState,
    /// Why it failed.
    pub detail: Option<String>,
    /// The comparison on customers; null until the sample is complete.
    pub sample: Option<WhatIfSample>,
    /// The backtest, which follows the sample; null until it is done, or if the log can't be read in time.
    pub backtest: Option<BacktestReport>,
    /// The period of the backtest: the last 720 hours, or fewer if the log is large.
    pub backtest_hours: Option<u32>,
    /// The changes that it can't evaluate, such as `journeys: win-back`. `rapport playbook rehearse` shows what they would send and cost.
    // Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_evaluated: Vec<String>,
}

/// The state of a what-if.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhatIfState {
    /// In progress.
    #[default]
    Running,
    /// Finished.
    Done,
    /// Cancelled, or displaced by newer ones.
    Stopped,
    /// See `detail`.
    Failed,
}

/// One decision for each sampled customer and channel, under the active playbook (`before`) and with the edits (`after`).
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WhatIfSample {
    /// Customers in the sample.
    pub customers: u64,
    /// Whether these are all customers.
    pub complete: bool,
    /// Whether figures are rounded, because offers read tags that the caller may not see.
    pub rounded: bool,
    /// Decisions under each playbook.
    pub decisions: u64,
    /// Decisions whose top offer changes.
    pub changed: u64,
    /// How often each offer ranks first, the largest change first.
    pub offers: Vec<OfferShift>,
    /// The mean propensity of the top offer.
    pub acceptance: BeforeAndAfter,
    /// Propensity times value per decision, by KPI: the edited playbook's, then the active one's if it differs.
    pub values: Vec<KpiShift>,
    /// Underserved customers by reason code, as in a preflight.
    pub underserved: Vec<UnderservedShift>,
}

/// A figure under both playbooks.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BeforeAndAfter {
    /// Under the active playbook.
    pub before: f64,
    /// With the edits.
    pub after: f64,
}

/// The expected value per decision in one KPI.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KpiShift {
    /// The KPI.
    pub kpi: Name,
    /// Under the active playbook.
    pub before: f64,
    /// With the edits.
    pub after: f64,
}

/// Underserved customers with the same reason.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnderservedShift {
    /// The reason's code.
    pub code: String,
    /// Under the active playbook.
    pub before: u64,
    /// With the edits.
    pub after: u64,
}
