//! Reports and KPI time series.

use crate::enums::Word;
use crate::experiment::PhaseAnswer;
use crate::lenient;
use crate::limits::FieldError;
use crate::time::Time;
use playbook::Name;
use playbook::base::day::Day;
use playbook::statistics::shares::Share;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a report counts.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResultsQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar: customers count on the day of their
    /// exposure. From the beginning if omitted. For a universal holdout: the calendar month, quarter or year
    /// that contains `from` and `to`.
    pub from: Option<String>,
    /// The last day. Until today if omitted.
    pub to: Option<String>,
    /// The group that the others are compared with. Omitted: the control group, or the first arm of an
    /// experiment.
    pub against: Option<String>,
    /// Only customers whose first decision was for this channel.
    pub channel: Option<String>,
    /// `true`: only customers counted under the earlier exposure rule. `false`: only those counted under today's.
    pub legacy: Option<bool>,
    /// The phase of an experiment; default: the latest.
    pub phase: Option<u32>,
}

/// The results of a use case, an offer, a campaign, a journey or an experiment.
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
    /// Which figure of that decides: `rate` or `amount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub measure: Option<String>,
    /// The smallest relative difference that matters to an experiment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub margin: Option<f64>,
    /// The outcomes that must not get worse in an experiment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guardrails: Vec<Name>,
    /// When an experiment ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// Why an experiment was stopped, by its rule or by hand.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped: Option<Name>,
    /// The phase of an experiment that is reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<u32>,
    /// All phases of an experiment, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub phases: Vec<PhaseAnswer>,
    /// True if the run selects by a private tag that the caller may not see: its figures are rounded, and small ones are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounded: bool,
    /// The KPI that `value` is in.
    pub kpi: Option<Name>,
    /// The unit of costs and net values.
    pub currency: Option<Name>,
    /// Whether it includes customers counted under the earlier exposure rule, or messages that were credited by offer and
    /// charged as one part. `told` says which.
    #[serde(default)]
    pub legacy: bool,
    /// True if `against` is a universal holdout: the difference is then the effect of all marketing on these customers.
    #[serde(default)]
    pub covers_all_marketing: bool,
    /// The group that the others are compared with; null: there is none.
    pub against: Option<String>,
    /// The groups.
    pub groups: Vec<GroupAnswer>,
    /// The same comparison within each segment that customers were in at their exposure. Segments may overlap.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub segments: BTreeMap<String, Vec<GroupAnswer>>,
    /// What may be said of them, in sentences.
    pub told: Vec<String>,
}

/// Customers of one group. Each counts once, on the day of its exposure; in a recurring run once per round.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GroupAnswer {
    /// The arm, the control group, or `optimised` (the offer led because it was best), `test` (it led through
    /// exploration), `listed` (another led, and it was accepted all the same), `follow_up` (it led only
    /// because of earlier marketing). A campaign run's own control group is `campaign_control`.
    pub id: String,
    /// Customers who received a decision, shown something or not.
    pub customers: u64,
    /// The expected size relative to the comparison group; null if unknown.
    pub expected_customers: Option<f64>,
    /// Whether the group sizes pass the sample ratio check. If not, no difference can be trusted.
    pub fair: Option<bool>,
    /// Of the customers, those who clicked an offer.
    pub clicked: u64,
    /// Of the customers, those who accepted one.
    pub accepted: u64,
    /// What was accepted while the active KPI was active is worth in that KPI.
    pub value: f64,
    /// The same for each KPI that was ever active. They have different units, and are never added.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, f64>,
    /// What messages and accepted offers cost, in `currency`.
    #[serde(default)]
    pub cost: f64,
    /// The same per customer who accepted; null: nobody did.
    pub cost_per_acquired_customer: Option<f64>,
    /// Messages delivered per message sent; null: none was sent.
    pub delivery_rate: Option<ShareAnswer>,
    /// Messages opened per message delivered; null: none was delivered.
    pub open_rate: Option<ShareAnswer>,
    /// Gains minus losses minus costs, beyond those of the group compared with. Only where an outcome has a `worth`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub net_value: Option<NetValueAnswer>,
    /// `accepted`, `clicked`, and the stages of messages in detail. Compared between arms, not with a control group: it is shown nothing.
    pub responses: BTreeMap<String, OutcomeAnswer>,
    /// What the playbook's `outcomes` count.
    pub outcomes: BTreeMap<String, OutcomeAnswer>,
    /// Goals of a journey.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub goals: BTreeMap<String, OutcomeAnswer>,
}

/// The net incremental value of a whole group, in the report's `currency`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NetValueAnswer {
    /// `gains` minus `losses` minus `costs`.
    pub total: f64,
    /// Its 95 % confidence interval.
    pub low: f64,
    /// The upper end.
    pub high: f64,
    /// The incremental worth of outcomes of which more is better.
    pub gains: f64,
    /// The incremental loss by outcomes of which less is better, such as churn. Negative: there was less of it.
    pub losses: f64,
    /// The incremental cost of messages and accepted offers.
    pub costs: f64,
    /// The net value per customer, and the verdict.
    pub per_customer: MoneyAnswer,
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
    /// The 95 % interval of the lift, for a single, fixed-horizon analysis.
    pub low: Option<f64>,
    /// Its upper end.
    pub high: Option<f64>,
    /// The lift as a part of the other's rate: 0.1 is a tenth more.
    pub relative: Option<f64>,
    /// The minimum detectable lift so far, at 80 % power.
    pub visible: Option<f64>,
    /// The sequential verdict, valid however often it is checked; `same`: a relevant difference would have
    /// been detected.
    pub verdict: Option<ResultWord>,
    /// While it is too early: the days until a verdict is likely, if customers keep coming and the difference stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days_needed: Option<u32>,
    /// The incremental cost per incremental customer with this outcome, in `currency`. Only where the verdict is `better`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost_per_incremental_customer: Option<f64>,
    /// The lift in customers: how many more of the whole group had it than would have in the group compared with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incremental: Option<EstimateAnswer>,
    /// The same for amounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub money: Option<MoneyAnswer>,
}

/// An estimated number of customers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EstimateAnswer {
    /// The estimate.
    pub total: f64,
    /// The lower end of its 95 % confidence interval.
    pub low: f64,
    /// The upper end.
    pub high: f64,
    /// The verdict, which may be read at any time.
    pub verdict: ResultWord,
}

/// The verdict on one group against another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ResultWord {
    /// It did better.
    Better,
    /// It did worse.
    Worse,
    /// A difference that matters would have been seen.
    Same,
    /// Not enough data yet.
    TooEarly,
}

/// Amounts for each customer of a group, those without one included. The score of a survey is the mean over its respondents.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MoneyAnswer {
    /// The currency, the KPI, `nps`, `csat`, or the formula of the outcome's `amount`; null: the playbook no longer says.
    pub unit: Option<String>,
    /// For each customer.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
    /// The standard error of that. The customer is the unit, however often it bought.
    #[serde(deserialize_with = "lenient::number")]
    pub error: f64,
    /// More than in the group compared with. Null: it is not compared.
    pub lift: Option<f64>,
    /// The 95 % interval of the lift, for a single, fixed-horizon analysis.
    pub low: Option<f64>,
    /// Its upper end.
    pub high: Option<f64>,
    /// The minimum detectable lift so far, at 80 % power.
    pub visible: Option<f64>,
    /// The sequential verdict, valid however often it is checked.
    pub verdict: Option<ResultWord>,
    /// While it is too early: the days until a verdict is likely, if customers keep coming and the difference stays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days_needed: Option<u32>,
}

/// The date range and the grouping.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KpisQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar; default: 29 days before `to`.
    pub from: Option<String>,
    /// The last day; default: today.
    pub to: Option<String>,
    /// `day`, `offer`, `channel`, `origin`, `segment` or `arm` (of experiments); default: `day`.
    pub by: Option<String>,
}

/// Figures over time.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KpisAnswer {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// `day`, `offer`, `channel`, `origin`, `segment` or `arm`.
    pub by: Word,
    /// What happened up to here is counted; null: nothing yet.
    pub counted_until: Option<Time>,
    /// All days together.
    pub total: KpiAnswer,
    /// Each day, offer, channel, segment or arm of which there is something. Except for segments they add up to `total`: what has no
    /// offer, channel or arm is in the row `none`.
    pub items: Vec<KpiAnswer>,
    /// The unit of costs.
    pub currency: Option<Name>,
    /// What agents did with recommendations, by offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub feedback: BTreeMap<String, FeedbackAnswer>,
    /// How many decisions each reason kept offers away from, on all days.
    pub withheld: BTreeMap<String, u64>,
    /// Rates of offers, channels, segments and arms that deviate from their baseline: in the week up to the
    /// last day, against the four weeks before.
    pub drifts: Vec<DriftAnswer>,
}

/// What agents did with the recommendations of one offer.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "FeedbackAnswer2")]
pub struct FeedbackAnswer {
    /// An agent accepted it, or presented it at the desk and recorded the customer's answer.
    pub followed: u64,
    /// An agent rejected or ignored it.
    pub dismissed: u64,
    /// The share of both that was followed.
    pub follow_rate: ShareAnswer,
    /// The dismissed ones by reason. `none`: no reason was given; `other`: it was free text.
    pub reasons: BTreeMap<String, u64>,
}

/// A rate that deviates from its baseline.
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
    /// The day, the offer, the channel, the origin, the segment, or the arm as `EXPERIMENT/ARM`; `total`.
    pub id: String,
    /// Decisions.
    pub decisions: u64,
    /// Of those, with an offer. The first of a list counts.
    pub offered: u64,
    /// Messages sent. Any later receipt or answer proves that.
    pub sent: u64,
    /// Messages delivered.
    #[serde(default)]
    pub delivered: u64,
    /// Messages opened: seen, clicked or answered.
    #[serde(default)]
    pub opened: u64,
    /// Delivered per message sent; null: none was sent.
    pub delivery_rate: Option<ShareAnswer>,
    /// Opened per message delivered; null: none was delivered.
    pub open_rate: Option<ShareAnswer>,
    /// Offers clicked.
    pub clicked: u64,
    /// Offers accepted.
    pub accepted: u64,
    /// Offers refused.
    pub rejected: u64,
    /// Times that a customer withdrew one or more consents, by the day of receipt. Withdrawals that arrive over a week late, as in an
    /// import of history, are left out. They have no offer, channel, segment or arm.
    #[serde(default)]
    pub opt_outs: u64,
    /// Clicks per offer presented.
    pub click_rate: ShareAnswer,
    /// Acceptances per offer presented.
    pub acceptance_rate: ShareAnswer,
    /// What messages and accepted offers cost, by the playbook of their time; null: nothing.
    pub cost: Option<f64>,
    /// The same for each acceptance.
    pub cost_per_acceptance: Option<f64>,
    /// The parts of the sent messages. Only an SMS has more than one.
    #[serde(default)]
    pub parts: u64,
    /// The cost of these parts, which `cost` includes.
    #[serde(default)]
    pub message_cost: f64,
    /// Whether some messages have no origin. They were charged as one part, and may be missing from `parts` and `message_cost`.
    #[serde(default)]
    pub legacy: bool,
    /// What the playbook's `outcomes` count. By offer and channel they are all in the row `none`: reports link outcomes to those.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, KpiOutcomeAnswer>,
}

/// Which partners' leads.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeadsQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar; default: 29 days before `to`.
    pub from: Option<String>,
    /// The last day; default: today.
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
    /// That currency.
    pub currency: Option<Name>,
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
    /// The point estimate.
    pub rate: f64,
    /// The lower end.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

impl From<Share> for ShareAnswer {
    fn from(share: Share) -> Self {
        let interval = share.interval();
        ShareAnswer { rate: share.rate(), low: interval.low, high: interval.high }
    }
}

impl ShareAnswer {
    /// So many of all; `None` when there are none. A count beyond `all` is capped: what began on one day may end on the next.
    pub fn of(count: u64, all: u64) -> Option<Self> {
        (all > 0).then(|| Share { count: count.min(all), total: all }.into())
    }
}

/// Events that count.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct KpiOutcomeAnswer {
    /// How many.
    pub events: u64,
    /// What all are worth together.
    #[serde(deserialize_with = "lenient::number")]
    pub amount: f64,
    /// For each event; the score of a survey.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
    /// The unit of `amount` and `mean`: `nps`, `csat`, or the formula of the outcome's `amount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// The `worth` of all of them in the tenant's currency; a loss is negative.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worth: Option<f64>,
}

/// Which period to summarise.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverviewQuery {
    /// A calendar month, quarter or year: `2026-03`, `2026-Q1` or `2026`. This month if omitted.
    pub period: Option<String>,
}

/// The whole programme in one calendar period, beside the period before.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OverviewAnswer {
    /// The period that was requested, until today at most.
    pub current: PeriodAnswer,
    /// The period before. While the current one is running, `to` and `activity` cover equally many days.
    pub previous: PeriodAnswer,
    /// Whether the current period includes today.
    pub is_running: bool,
    /// The universal holdout that the programme is compared with; null: the playbook has none.
    pub holdout: Option<Name>,
    /// The outcome that counts as churn: of those with `better: less`, the one with the largest loss per event.
    pub churn_outcome: Option<Name>,
    /// The unit of costs and net values.
    pub currency: Option<Name>,
    /// What happened up to here is counted; null: nothing yet.
    pub counted_until: Option<Time>,
    /// Up to twelve months that end with the current period, oldest first.
    pub months: Vec<ProgrammeAnswer>,
    /// The current period by day, without days on which nothing happened.
    pub days: Vec<KpiAnswer>,
    /// The current period by offer.
    pub offers: Vec<KpiAnswer>,
}

/// One period of an overview.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeriodAnswer {
    /// `2026-03`, `2026-Q1` or `2026`.
    pub period: String,
    /// The first day of `activity`.
    pub from: String,
    /// Its last day.
    pub to: String,
    /// What happened on these days.
    pub activity: KpiAnswer,
    /// The effect in the whole period; null: the universal holdout or the rest has no customers.
    pub programme: Option<ProgrammeAnswer>,
}

/// All customers outside the universal holdout, compared with it in one calendar period.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProgrammeAnswer {
    /// `2026-03`, `2026-Q1` or `2026`.
    pub period: String,
    /// Customers outside the holdout.
    pub customers: u64,
    /// Customers in it.
    pub control_customers: u64,
    /// Whether these sizes pass the sample ratio check. If not, no difference can be trusted.
    pub fair: Option<bool>,
    /// The net incremental value; null: no outcome has a `worth`.
    pub net_value: Option<NetValueAnswer>,
    /// How many fewer customers churned than would have without marketing; negative: more did. Null: there is no churn outcome.
    pub churn_avoided: Option<EstimateAnswer>,
}

/// A day of the calendar: `2026-01-31`, or the date of a time.
pub fn read_day(field: &str, text: Option<&str>) -> Result<Option<Day>, FieldError> {
    let Some(text) = text else { return Ok(None) };
    Day::parse(text).map(Some).ok_or_else(|| {
        FieldError::new("bad_date", format!("{field} must be a day, such as 2026-01-31, not {text:?}"))
    })
}

/// A playbook does not declare the unit of an outcome's amount. A field with a usual name for money is in the tenant's currency, and any
/// other formula stands for itself.
pub fn unit_label<'a>(formula: &'a str, currency: Option<&'a str>) -> &'a str {
    let field = formula.trim().trim_start_matches("data.");
    currency.filter(|_| ["amount", "price", "revenue"].contains(&field)).unwrap_or(field)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_money_is_labelled_with_the_currency() {
        let labels =
            ["data.amount", "data.mb", "data.amount_mb"].map(|it| super::unit_label(it, Some("EUR")));
        assert_eq!(labels, ["EUR", "mb", "amount_mb"]);
    }
}
