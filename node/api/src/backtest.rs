//! A backtest: which playbook is tried on which decisions, how far it is, and what it found.

use crate::lenient;
use crate::playbook::{BringsPlaybook, PlaybookFile};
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
    #[serde(default, deserialize_with = "strict::whole")]
    pub decisions_max: Option<u64>,
}

impl BringsPlaybook for BacktestQuestion {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// A backtest's progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BacktestAnswer {
    /// Its id.
    pub backtest: String,
    /// The playbook that is tried.
    pub playbook: Name,
    /// Its state.
    pub state: BacktestState,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Decisions replayed so far.
    pub decisions: u64,
    /// When it is done: what it found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<BacktestReport>,
}

/// A backtest's progress.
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

/// What another playbook would have changed.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BacktestReport {
    /// Decisions in that time.
    pub logged: u64,
    /// Those that were replayed.
    pub decisions: u64,
    /// Those of them that could not be read, or are not kept any more.
    pub unreadable: u64,
    /// Those whose top recommendation differs from that of the active playbook, under the same model.
    pub changed: u64,
    /// Sampled decisions that were skipped because they are older than `decision_inputs_days`.
    #[serde(default)]
    pub inputs_expired: u64,
    /// How often each offer led, the largest change first.
    pub offers: Vec<OfferShift>,
    /// Which offer led instead of which, the most frequent change first, 20 at most.
    pub moves: Vec<OfferMove>,
    /// The share of decisions whose top recommendation would be accepted; null: the log can't say.
    pub acceptance: Option<PolicyAnswer>,
    /// What that is worth for each decision, in `kpi`; null: the log can't say, or the active playbook has another KPI.
    pub value: Option<PolicyAnswer>,
    /// The KPI of the playbook that is tried.
    pub kpi: Option<Name>,
}

/// How often an offer led.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferShift {
    /// The offer; null: nothing was offered.
    pub offer: Option<Name>,
    /// Under the active playbook.
    pub before: u64,
    /// Under the playbook.
    pub after: u64,
}

/// An offer that led instead of another.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferMove {
    /// Under the active playbook; null: nothing was offered.
    pub before: Option<Name>,
    /// Under the playbook; null: nothing would be.
    pub after: Option<Name>,
    /// How often.
    pub decisions: u64,
}

/// Off-policy estimates of another policy's reward per decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PolicyAnswer {
    /// Decisions by which it is judged: those that were a choice.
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
    /// How much more than under the active playbook, doubly robust.
    pub gain: EstimateAnswer,
    /// The effective sample size.
    pub effective_sample_size: f64,
    /// The largest weight of a decision.
    pub largest_weight: f64,
    /// The mean weight; far from 1, the log says little.
    pub mean_weight: f64,
    /// Whether the log can say anything.
    pub enough: bool,
}

/// An estimate and its 95 % interval.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EstimateAnswer2")]
pub struct EstimateAnswer {
    /// The estimate.
    #[serde(deserialize_with = "lenient::number")]
    pub value: f64,
    /// The lower end.
    #[serde(deserialize_with = "lenient::number")]
    pub low: f64,
    /// The upper end.
    #[serde(deserialize_with = "lenient::number")]
    pub high: f64,
    /// The standard error.
    #[serde(deserialize_with = "lenient::number")]
    pub error: f64,
}

impl From<Estimate> for EstimateAnswer {
    fn from(one: Estimate) -> Self {
        let interval = one.interval();
        EstimateAnswer { value: one.value, low: interval.low, high: interval.high, error: one.standard_error }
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
