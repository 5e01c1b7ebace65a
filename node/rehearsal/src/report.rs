//! The results of a rehearsal, as `--json` prints them. Every count and amount is scaled to the whole base, unless its name says otherwise.

use playbook::Name;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Serialize)]
pub struct Rehearsal {
    pub notice: &'static str,
    pub from: String,
    /// The last day.
    pub until: String,
    pub currency: Name,
    pub sample: SampleSize,
    pub total: Figures,
    /// Those with any figure, under either playbook.
    pub programmes: Vec<Programme>,
    #[serde(flatten)]
    pub details: Details,
    pub against: Option<Details>,
    pub warnings: Vec<String>,
    pub assumed: Vec<String>,
    pub left_out: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct SampleSize {
    pub customers: u64,
    pub share: f64,
    /// The customers in the files. It is an estimate if the share is below 1.
    pub base: u64,
}

#[derive(Debug, Serialize)]
pub struct Programme {
    /// `journey:ID`, or `order:ID` for the texts that report an order's result.
    pub id: Name,
    #[serde(flatten)]
    pub figures: Figures,
}

pub type Figures = BTreeMap<Measure, Figure>;

/// In the order in which they are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    Entries,
    MissedEntries,
    Texts,
    WithheldTexts,
    AbandonedTexts,
    TargetsMet,
    /// Orders that were placed and have not failed, except those that take a reward back.
    Rewards,
    RefusedRewards,
    ReversedRewards,
    TextCost,
    RewardCost,
    Cost,
    /// For the rewards that are promised, and neither paid nor released.
    Reserved,
}

#[derive(Debug, Serialize)]
pub struct Figure {
    #[serde(flatten)]
    pub whole: Comparison,
    /// By reason code. For rewards, by order.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub by: BTreeMap<Name, Comparison>,
}

#[derive(Debug, Serialize)]
pub struct Comparison {
    #[serde(flatten)]
    pub estimate: Estimate,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub against: Option<Estimate>,
    /// This playbook less the other, customer by customer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<Estimate>,
}

/// A total of the whole base, with its 95 % confidence interval.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Estimate {
    pub value: f64,
    pub low: f64,
    pub high: f64,
    pub in_sample: f64,
}

/// What is not compared between the playbooks.
#[derive(Debug, Serialize)]
pub struct Details {
    pub playbook: Name,
    pub unreached: Vec<Unreached>,
    pub budgets: Vec<Budget>,
    pub days: Vec<DayTotals>,
    pub stages: Vec<StageDay>,
}

/// A journey that has sent and ordered nothing.
#[derive(Debug, Serialize)]
pub struct Unreached {
    pub journey: Name,
    pub reason: String,
    /// The parts of its entry rule, if nobody has entered.
    pub conditions: Vec<ConditionShare>,
}

#[derive(Debug, Serialize)]
pub struct ConditionShare {
    pub condition: String,
    /// The share of the rule's evaluations in which it held.
    pub met: f64,
}

/// An order's budget or a cap over all customers, in one of its periods.
#[derive(Debug, Serialize)]
pub struct Budget {
    /// `order:ID`, or a cap's id.
    pub id: Name,
    /// The period's first day; `None` if it never resets.
    pub from: Option<String>,
    pub limit: f64,
    /// With what is reserved at the end.
    pub used: f64,
    /// The day on which it first fell short.
    pub ends_on: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct DayTotals {
    pub day: String,
    #[serde(flatten)]
    pub totals: BTreeMap<Measure, f64>,
}

/// The customers in each stage at the end of a day, as the next round counts them.
#[derive(Debug, PartialEq, Serialize)]
pub struct StageDay {
    pub day: String,
    pub customers: BTreeMap<Name, f64>,
}

impl Measure {
    pub const ALL: [Measure; 13] = [
        Measure::Entries,
        Measure::MissedEntries,
        Measure::Texts,
        Measure::WithheldTexts,
        Measure::AbandonedTexts,
        Measure::TargetsMet,
        Measure::Rewards,
        Measure::RefusedRewards,
        Measure::ReversedRewards,
        Measure::TextCost,
        Measure::RewardCost,
        Measure::Cost,
        Measure::Reserved,
    ];

    pub fn label(self) -> &'static str {
        match self {
            Measure::Entries => "Entries",
            Measure::MissedEntries => "Missed entries",
            Measure::Texts => "Texts",
            Measure::WithheldTexts => "Withheld texts",
            Measure::AbandonedTexts => "Abandoned texts",
            Measure::TargetsMet => "Targets met",
            Measure::Rewards => "Rewards",
            Measure::RefusedRewards => "Refused rewards",
            Measure::ReversedRewards => "Reversed rewards",
            Measure::TextCost => "Cost of texts",
            Measure::RewardCost => "Cost of rewards",
            Measure::Cost => "Cost",
            Measure::Reserved => "Reserved at the end",
        }
    }

    pub fn is_money(self) -> bool {
        matches!(self, Measure::TextCost | Measure::RewardCost | Measure::Cost | Measure::Reserved)
    }
}
