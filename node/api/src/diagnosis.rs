//! Diagnoses: why an offer's figures in some days differ from those of the days before.

use crate::backtest::BacktestState;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The offer and the days to explain. They are compared with as many earlier days.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiagnosisBody {
    /// The offer's id.
    #[schemars(length(min = 1, max = 128))]
    pub offer: String,
    /// The first day, such as `2026-01-31`; default: six days before `to`.
    pub from: Option<String>,
    /// The last day; default and at the latest: yesterday, since today is incomplete.
    pub to: Option<String>,
    /// The first of the days to compare with, up to a year before `from`; default: they end just before `from`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_from: Option<String>,
}

/// A diagnosis and its progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DiagnosisAnswer {
    /// Its id.
    pub diagnosis: String,
    /// The offer.
    pub offer: Name,
    /// Its state.
    pub state: BacktestState,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The result, once it is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<DiagnosisReport>,
}

/// What moved, and why. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct DiagnosisReport {
    /// What moved, and the main cause.
    pub summary: String,
    /// The earlier period.
    pub before: OfferFigures,
    /// The requested period.
    pub after: OfferFigures,
    /// The cause of the most lost sales first.
    pub causes: Vec<CauseAnswer>,
    /// The lost impressions that no cause accounts for.
    pub unexplained: u64,
    /// What could not be examined.
    pub notes: Vec<String>,
}

/// An offer's counts in a period. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OfferFigures {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// Top recommendations.
    pub impressions: u64,
    /// Acceptances.
    pub sales: u64,
}

/// One cause, and what it has cost. Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CauseAnswer {
    /// Its kind.
    pub kind: CauseKind,
    /// The cause as a sentence.
    pub text: String,
    /// The impressions that it has cost.
    pub impressions: CountEstimate,
    /// The sales that it has cost. Lost impressions count at the earlier acceptance rate.
    pub sales: CountEstimate,
    /// The run, journey, channel, hold or playbook.
    pub subject: Option<String>,
    /// The author of the publication or the pause.
    pub by: Option<String>,
    /// The offer that came first instead most often.
    pub winner: Option<Name>,
    /// The stage that withholds the offer.
    pub stage: Option<String>,
    /// The reason code.
    pub code: Option<String>,
    /// The predicate, missing tag or cap. A rule that reads a private tag is not named.
    pub rule: Option<String>,
}

/// The kind of a cause. Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CauseKind {
    /// A channel asked for fewer decisions.
    FewerRequests,
    /// Fewer customers entered a journey that makes the offer.
    FewerEntries,
    /// Those who could get the offer have had it.
    AudienceUsedUp,
    /// A campaign run has ended, or sent less.
    FinishedRun,
    /// Sending was paused.
    Pause,
    /// A stock or a budget is used up.
    Exhausted,
    /// Fewer of those who saw the offer accepted it.
    LowerAcceptance,
    /// A playbook, or a change of the product catalogue, took first places from it.
    Publication,
    /// Newer models did.
    Training,
    /// A stage withholds it from customers who used to get it.
    Withheld,
    /// Another offer comes first for those customers, under the same playbook and models.
    Outranked,
}

/// An estimated count. Since `ClusterVersion::V6`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CountEstimate {
    /// The estimate.
    pub count: u64,
    /// The lower bound of its 95 % confidence interval.
    pub low: u64,
    /// The upper bound.
    pub high: u64,
}

impl CountEstimate {
    /// Such as `120 (95 to 150)`.
    pub fn describe(self, format_count: fn(u64) -> String) -> String {
        let [count, low, high] = [self.count, self.low, self.high].map(format_count);
        if self.low == self.high { count } else { format!("{count} ({low} to {high})") }
    }
}
