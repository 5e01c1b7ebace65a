//! Backtests of a playbook on logged decisions: request, progress and report.

use crate::lenient;
use crate::playbook::{HasPlaybookFiles, PlaybookFile};
use crate::strict;
use crate::time::Time;
use playbook::Name;
use playbook::statistics::off_policy::{Estimate, PolicyValue};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A playbook to try on logged decisions.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BacktestQuestion {
    /// Its files.
    #[serde(deserialize_with = "strict::objects")]
    pub files: Vec<PlaybookFile>,
    /// Decisions from this moment on; default: 30 days ago.
    pub from: Option<Time>,
    /// Decisions before this moment; default: until now.
    pub to: Option<Time>,
    /// Maximum number of decisions, sampled uniformly; default: 20000.
    #[serde(default, deserialize_with = "strict::integer")]
    pub decisions_max: Option<u64>,
}

impl HasPlaybookFiles for BacktestQuestion {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// A backtest's progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BacktestAnswer {
    /// Its id.
    pub backtest: String,
    /// The playbook under test.
    pub playbook: Name,
    /// Its state.
    pub state: BacktestState,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Decisions replayed so far.
    pub decisions: u64,
    /// The result, once the backtest is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<BacktestReport>,
    /// The changes that it can't evaluate, such as `journeys: win-back`. `rapport playbook rehearse` shows what they would send and cost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_evaluated: Vec<String>,
}

/// The state of a backtest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum BacktestState {
    /// Running.
    Running,
    /// Done.
    Done,
    /// Failed.
    Failed,
}

/// The changes that another playbook would have caused.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BacktestReport {
    /// Decisions logged in the period.
    pub logged: u64,
    /// Decisions replayed.
    pub decisions: u64,
    /// Sampled decisions that were unreadable or are no longer stored.
    pub unreadable: u64,
    /// Decisions whose top recommendation differs from that of the active playbook, under the same model.
    pub changed: u64,
    /// Sampled decisions that were skipped because they are older than `decision_inputs_days`.
    #[serde(default)]
    pub inputs_expired: u64,
    /// How often each offer ranked first, the largest change first.
    pub offers: Vec<OfferShift>,
    /// The 20 most frequent changes of the top recommendation, in descending order.
    pub moves: Vec<OfferMove>,
    /// The share of decisions whose top recommendation would be accepted; null if it can't be estimated from the log.
    pub acceptance: Option<PolicyAnswer>,
    /// The expected value per decision, in `kpi`; null if it can't be estimated from the log, or the active playbook has another KPI.
    pub value: Option<PolicyAnswer>,
    /// The KPI of the playbook under test.
    pub kpi: Option<Name>,
}

/// How often an offer ranked first.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferShift {
    /// The offer; null: nothing was offered.
    pub offer: Option<Name>,
    /// Under the active playbook.
    pub before: u64,
    /// Under the playbook being tested.
    pub after: u64,
}

/// A change of the top recommendation from one offer to another.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferMove {
    /// Under the active playbook; null: nothing was offered.
    pub before: Option<Name>,
    /// Under the playbook being tested; null: nothing would be offered.
    pub after: Option<Name>,
    /// The number of decisions with this change.
    pub decisions: u64,
}

/// Off-policy estimates of another policy's reward per decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PolicyAnswer {
    /// The number of decisions in the estimate: only those that involved a choice.
    pub rows: usize,
    /// Observed under the logging policy.
    pub logged: EstimateAnswer,
    /// Inverse propensity scoring (IPS).
    pub ips: EstimateAnswer,
    /// Self-normalised IPS.
    pub snips: EstimateAnswer,
    /// Doubly robust.
    pub dr: EstimateAnswer,
    /// Direct method; optimistically biased.
    pub dm: EstimateAnswer,
    /// The doubly robust estimate of the gain over the active playbook.
    pub gain: EstimateAnswer,
    /// The effective sample size.
    pub effective_sample_size: f64,
    /// The largest weight of a decision.
    pub largest_weight: f64,
    /// The mean importance weight. A value far from 1 indicates unreliable estimates.
    pub mean_weight: f64,
    /// Whether the log has enough data for an estimate.
    pub enough: bool,
}

/// An estimate and its 95 % confidence interval.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EstimateAnswer2")]
pub struct EstimateAnswer {
    /// The estimate.
    #[serde(deserialize_with = "lenient::number")]
    pub value: f64,
    /// The lower bound.
    #[serde(deserialize_with = "lenient::number")]
    pub low: f64,
    /// The upper bound.
    #[serde(deserialize_with = "lenient::number")]
    pub high: f64,
    /// The standard error.
    #[serde(deserialize_with = "lenient::number")]
    pub error: f64,
}

impl From<Estimate> for EstimateAnswer {
    fn from(estimate: Estimate) -> Self {
        let interval = estimate.interval();
        EstimateAnswer {
            value: estimate.value,
            low: interval.low,
            high: interval.high,
            error: estimate.standard_error,
        }
    }
}

impl From<&PolicyValue> for PolicyAnswer {
    fn from(value: &PolicyValue) -> Self {
        PolicyAnswer {
            rows: value.rows,
            logged: value.logged.into(),
            ips: value.ips.into(),
            snips: value.snips.into(),
            dr: value.doubly_robust.into(),
            dm: value.direct.into(),
            gain: value.gain.into(),
            effective_sample_size: value.effective_rows,
            largest_weight: value.weight_max,
            mean_weight: value.weight_mean,
            enough: value.has_enough_data,
        }
    }
}
