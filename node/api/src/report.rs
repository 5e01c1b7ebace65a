//! What decisions brought: reports of one thing, and figures over time.

use crate::lenient;
use crate::limits::FieldError;
use crate::time::Time;
use crate::words::Word;
use actors::Name;
use actors::base::day::Day;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a report counts.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResultsQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar: customers count on the day of their first decision. From the
    /// beginning when left out.
    pub from: Option<String>,
    /// The last day. Until today when left out.
    pub to: Option<String>,
    /// The group that the others are compared with. Left out: the control group, or the first arm of an experiment.
    pub against: Option<String>,
    /// Only customers whose first decision was for this channel.
    pub channel: Option<String>,
}

/// What a use case, an offer, a campaign, a journey or an experiment brought.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ResultsAnswer {
    /// `use_case`, `offer`, `campaign`, `journey` or `experiment`.
    pub kind: Word,
    /// Its id.
    pub id: String,
    /// The first day that is counted; null: from the beginning.
    pub from: Option<String>,
    /// The last day; null: until today.
    pub to: Option<String>,
    /// What happened up to here is counted; null: nothing yet.
    pub counted_until: Option<Time>,
    /// What an experiment is to show, in its author's words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hypothesis: Option<Name>,
    /// What decides an experiment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decided_by: Option<Name>,
    /// When an experiment ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The KPI that `value` is in.
    pub kpi: Option<Name>,
    /// The group that the others are compared with; null: there is none.
    pub against: Option<String>,
    /// The groups.
    pub groups: Vec<GroupAnswer>,
    /// What may be said of them, in sentences.
    pub told: Vec<String>,
}

/// Customers of one group. Each counts once, in the group and on the day of the first decision.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GroupAnswer {
    /// The arm, the control group, or `optimised` (the offer led because it was best), `test` (it led by chance), `listed` (another
    /// led, and it was accepted all the same).
    pub id: String,
    /// Customers who came to a decision, shown something or not.
    pub customers: u64,
    /// How many it should be, beside the group that is compared with; null: nobody knows.
    pub expected_customers: Option<f64>,
    /// Whether the sizes may have come out like this by chance. If not, no difference can be believed.
    pub fair: Option<bool>,
    /// Of the customers, those who followed an offer.
    pub clicked: u64,
    /// Of the customers, those who accepted one.
    pub accepted: u64,
    /// What was accepted is worth in the active KPI.
    pub value: f64,
    /// `accepted` and `clicked` in detail. Compared between arms, not with a control group: it is shown nothing.
    pub responses: BTreeMap<String, OutcomeAnswer>,
    /// What the playbook's `outcomes` count.
    pub outcomes: BTreeMap<String, OutcomeAnswer>,
    /// Goals of a journey.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub goals: BTreeMap<String, OutcomeAnswer>,
}

/// What came of a group's customers, and whether that is more than in the group compared with.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OutcomeAnswer {
    /// Customers with at least one.
    pub count: u64,
    /// How often it happened.
    pub events: u64,
    /// The share of the group's customers.
    pub rate: f64,
    /// The 95 % interval of the rate.
    pub rate_low: f64,
    /// Its upper end.
    pub rate_high: f64,
    /// What all are worth together; null: it has no amount.
    pub amount: Option<f64>,
    /// The rate less that of the group compared with: 0.01 is a percentage point. Null: it is not compared.
    pub lift: Option<f64>,
    /// The 95 % interval of the lift, for one look.
    pub low: Option<f64>,
    /// Its upper end.
    pub high: Option<f64>,
    /// The lift as a part of the other's rate: 0.1 is a tenth more.
    pub relative: Option<f64>,
    /// The smallest lift that would have been found by now, in 80 of 100 cases.
    pub visible: Option<f64>,
    /// What may be said however often one looks; `same`: a difference that matters would have been seen.
    pub verdict: Option<ResultWord>,
    /// The same for amounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub money: Option<MoneyAnswer>,
}

/// What may be said of a group against another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ResultWord {
    /// It did better.
    Better,
    /// It did worse.
    Worse,
    /// A difference that matters would have been seen.
    Same,
    /// Nobody can tell yet.
    TooEarly,
}

/// Amounts for each customer of a group, those without one included.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MoneyAnswer {
    /// For each customer.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
    /// The standard error of that. The customer is the unit, however often it bought.
    #[serde(deserialize_with = "lenient::number")]
    pub error: f64,
    /// More than in the group compared with. Null: it is not compared.
    pub lift: Option<f64>,
    /// The 95 % interval of the lift, for one look.
    pub low: Option<f64>,
    /// Its upper end.
    pub high: Option<f64>,
    /// The smallest lift that would have been found by now, in 80 of 100 cases.
    pub visible: Option<f64>,
    /// What may be said however often one looks.
    pub verdict: Option<ResultWord>,
}

/// Which days, and what to tell apart.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KpisQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar; 29 days before `to` when left out.
    pub from: Option<String>,
    /// The last day; today when left out.
    pub to: Option<String>,
    /// `day`, `offer`, `channel`, `segment` or `arm` (of experiments); `day` when left out.
    pub by: Option<String>,
}

/// Figures over time.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KpisAnswer {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// `day`, `offer`, `channel`, `segment` or `arm`.
    pub by: Word,
    /// What happened up to here is counted; null: nothing yet.
    pub counted_until: Option<Time>,
    /// All days together.
    pub total: KpiAnswer,
    /// Each day, offer, channel, segment or arm of which there is something.
    pub items: Vec<KpiAnswer>,
    /// How many decisions each reason kept offers away from, on all days.
    pub withheld: BTreeMap<String, u64>,
    /// Rates of offers, channels, segments and arms that left what they were: in the week up to the last day, against the four weeks before.
    pub drifts: Vec<DriftAnswer>,
}

/// A rate that left what it was.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DriftAnswer {
    /// `offer`, `channel`, `segment` or `arm`.
    pub by: String,
    /// Its id.
    pub id: String,
    /// `click_rate` or `acceptance_rate`.
    pub rate: String,
    /// In the four weeks before.
    pub before: ShareAnswer,
    /// In the last week.
    pub now: ShareAnswer,
}

/// What happened, by the day on which it did.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct KpiAnswer {
    /// The day, the offer, the channel, the segment, or the arm as `EXPERIMENT/ARM`; `total`.
    pub id: String,
    /// Questions answered.
    pub decisions: u64,
    /// Of those, with an offer. The first of a list counts.
    pub offered: u64,
    /// Messages sent.
    pub sent: u64,
    /// Offers followed.
    pub clicked: u64,
    /// Offers accepted.
    pub accepted: u64,
    /// Offers refused.
    pub rejected: u64,
    /// Followed for each one offered.
    pub click_rate: ShareAnswer,
    /// Accepted for each one offered.
    pub acceptance_rate: ShareAnswer,
    /// What messages and accepted offers cost, by the playbook of their time; null: nothing.
    pub cost: Option<f64>,
    /// The same for each acceptance.
    pub cost_per_acceptance: Option<f64>,
    /// What the playbook's `outcomes` count. Empty for offers and channels: reports link outcomes to them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, KpiOutcomeAnswer>,
}

/// Which partners' leads.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeadsQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar; 29 days before `to` when left out.
    pub from: Option<String>,
    /// The last day; today when left out.
    pub to: Option<String>,
    /// Only this partner, as behind `partner:` of its offers.
    pub partner: Option<String>,
}

/// Acceptances that partners pay for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeadLedgerAnswer {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// What happened up to here is counted; null: nothing yet.
    pub counted_until: Option<Time>,
    /// All leads of these days.
    pub leads: u64,
    /// What is owed for them, in the tenant's currency.
    pub amount: f64,
    /// By day, partner and offer.
    pub items: Vec<LeadsAnswer>,
}

/// What a partner owes for the acceptances of an offer on one day.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeadsAnswer {
    /// The day.
    pub day: String,
    /// The partner.
    pub partner: String,
    /// Its offer.
    pub offer: String,
    /// Acceptances, each once.
    pub leads: u64,
    /// What it owes for them, by the playbook of their time.
    pub amount: f64,
}

/// A rate and its 95 % interval.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ShareAnswer {
    /// As seen.
    pub rate: f64,
    /// The lower end.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

/// Events that count.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct KpiOutcomeAnswer {
    /// How many.
    pub events: u64,
    /// What all are worth together.
    #[serde(deserialize_with = "lenient::number")]
    pub amount: f64,
    /// For each event; the score of a survey.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
}

/// A day of the calendar: `2026-01-31`, or the date of a time.
///
/// # Errors
/// `bad_date`.
pub fn read_day(field: &str, text: Option<&str>) -> Result<Option<Day>, FieldError> {
    let Some(text) = text else { return Ok(None) };
    Day::parse(text).map(Some).ok_or_else(|| {
        FieldError::new("bad_date", format!("{field} must be a day, such as 2026-01-31, not {text:?}"))
    })
}
