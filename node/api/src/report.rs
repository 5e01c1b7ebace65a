//! Reports and KPI time series.

use crate::enums::EnumStr;
use crate::experiment::PhaseAnswer;
use crate::lenient;
use crate::limits::FieldError;
use crate::time::Time;
use playbook::Name;
use playbook::base::day::Day;
use playbook::statistics::difference::Difference;
use playbook::statistics::shares::Share;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The period and filters of a report.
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
    /// `true`: only customers counted under the earlier exposure rule. `false`: only those counted under the current rule.
    pub legacy: Option<bool>,
    /// The phase of an experiment or holdout; default: the latest.
    pub phase: Option<u32>,
}

/// The results of a use case, an offer, a campaign, a journey or an experiment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ResultsAnswer {
    /// `use_case`, `offer`, `campaign`, `journey` or `experiment`.
    pub kind: EnumStr,
    /// Its id.
    pub id: String,
    /// The first day that is counted; null: from the beginning.
    pub from: Option<String>,
    /// The last day; null: until today.
    pub to: Option<String>,
    /// The time up to which facts are counted; null: none yet.
    pub counted_until: Option<Time>,
    /// The day of the latest exposure, from which the last outcome windows run. Absent if the figures are rounded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_exposure: Option<String>,
    /// The last day on which a refund may change the figures. Absent without an outcome of refunds, or if the figures are rounded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refunds_until: Option<String>,
    /// The goal of an offer, a journey or a campaign run. Absent if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub goal: Option<GoalAnswer>,
    /// The experiment's hypothesis.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hypothesis: Option<Name>,
    /// The experiment's primary outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decided_by: Option<Name>,
    /// The primary outcome's deciding measure: `rate` or `amount`.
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
    /// The phase of an experiment or holdout that is reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<u32>,
    /// All phases of an experiment or of an edited holdout, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub phases: Vec<PhaseAnswer>,
    /// True if the run selects by a private tag that the caller may not see: its figures are rounded, and small ones are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounded: bool,
    /// The KPI that `value` is in.
    pub kpi: Option<Name>,
    /// The unit of costs and net values.
    pub currency: Option<Name>,
    /// Whether it includes customers counted under the earlier exposure rule, or messages that were credited by offer and charged as a
    /// single SMS part. The summary in `told` has the details.
    #[serde(default)]
    pub legacy: bool,
    /// True if `against` is a universal holdout: the difference is then the effect of all marketing on these customers.
    #[serde(default)]
    pub covers_all_marketing: bool,
    /// The group that the others are compared with; null: there is none.
    pub against: Option<String>,
    /// The tag by which the differences are adjusted. Each then has its `plain` figure beside it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adjusted_by: Option<Name>,
    /// For a calendar period of the programme: the day of its final test, when it accepts no more late events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_test_on: Option<String>,
    /// The groups.
    pub groups: Vec<GroupAnswer>,
    /// The same comparison within each segment that customers were in at their exposure. Segments may overlap.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub segments: BTreeMap<String, Vec<GroupAnswer>>,
    /// A summary of the results, in sentences.
    pub told: Vec<String>,
}

/// An item's goal, and how many customers outside its control groups reached it. `groups` has the comparison.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct GoalAnswer {
    /// The kind of goal.
    pub kind: GoalKind,
    /// Its key in each group's `outcomes`, `responses` or `goals`.
    pub id: String,
    /// Customers who reached it.
    pub count: u64,
    /// Customers who were exposed.
    pub customers: u64,
}

/// What counts as reaching a goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum GoalKind {
    /// One of the playbook's `outcomes`.
    Outcome,
    /// Accepting an offer.
    Accepted,
    /// One of a journey's own goals.
    Journey,
}

impl GoalAnswer {
    /// A group's figures for this goal. `None` for a journey's goal that nobody has reached.
    pub fn result_in<'a>(&self, group: &'a GroupAnswer) -> Option<&'a OutcomeAnswer> {
        match self.kind {
            GoalKind::Outcome => group.outcomes.get(&self.id),
            GoalKind::Accepted => group.responses.get(&self.id),
            GoalKind::Journey => group.goals.get(&self.id),
        }
    }
}

/// A warning about a whole report. The API carries it as a sentence of [`ResultsAnswer::told`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caveat {
    /// Includes customers counted under the earlier exposure rule.
    LegacyExposures,
    /// Includes messages without a recorded origin.
    LegacyMessages,
    /// A follow-up offer has no control group.
    NeedsOwnHoldout,
    /// Counting skipped facts that had been removed.
    MissingFacts,
    /// Figures are rounded to protect a private tag.
    Rounded,
    /// The report covers one of several phases of a holdout.
    HoldoutPhase,
    /// Idle customers have yet to enter a holdout's phase.
    Enrolling,
}

impl Caveat {
    const ALL: [Caveat; 7] = [
        Caveat::LegacyExposures,
        Caveat::LegacyMessages,
        Caveat::NeedsOwnHoldout,
        Caveat::MissingFacts,
        Caveat::Rounded,
        Caveat::HoldoutPhase,
        Caveat::Enrolling,
    ];

    /// The sentence in the report's summary.
    pub fn as_str(self) -> &'static str {
        match self {
            Caveat::LegacyExposures => {
                "Some customers were counted under the earlier exposure rule, which observed control groups for longer: \
                 the verdicts may be wrong. legacy=false leaves them out."
            }
            Caveat::LegacyMessages => {
                "Some messages were counted before origins were recorded: they were credited to every campaign with \
                 their offer, and an SMS was charged as one part."
            }
            Caveat::NeedsOwnHoldout => {
                "It ranks first only after earlier marketing, which the universal holdout never gets: \
                 give it a holdout of its own."
            }
            Caveat::MissingFacts => "Some facts were removed before they were counted.",
            Caveat::HoldoutPhase => {
                "The control group was changed, and these figures cover only one of its phases. Marketing from an earlier phase may carry over."
            }
            Caveat::Enrolling => {
                "Customers are still being entered into the control group's new phase, so these figures are incomplete."
            }
            Caveat::Rounded => crate::campaign::ROUNDING_NOTICE,
        }
    }

    /// Returns `None` for any other sentence of a summary.
    pub fn parse(sentence: &str) -> Option<Self> {
        Caveat::ALL.into_iter().find(|caveat| caveat.as_str() == sentence)
    }
}

/// Customers of one group. Each counts once, on the day of its exposure; in a recurring run once per round.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GroupAnswer {
    /// The arm, the control group, or `optimised` (the offer ranked first because it was best), `test` (it ranked first through
    /// exploration), `listed` (it was accepted although another ranked first), `follow_up` (it ranked first only because of earlier
    /// marketing). A campaign run's own control group is `campaign_control`.
    pub id: String,
    /// Customers who received a decision, whether or not it contained an offer.
    pub customers: u64,
    /// Whether some were in several rounds of a run. All counts of customers in this group then count them once per round.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_rounds: bool,
    /// The expected size relative to the comparison group; null if unknown.
    pub expected_customers: Option<f64>,
    /// Whether the group sizes pass the sample ratio check. If not, no difference can be trusted.
    pub fair: Option<bool>,
    /// Whether all outcome windows have closed. The verdict `too_early` then means inconclusive; `visible` has the detectable effect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub window_closed: bool,
    /// Customers who clicked an offer.
    pub clicked: u64,
    /// Customers who accepted an offer.
    pub accepted: u64,
    /// The value, in the active KPI, of the offers accepted while that KPI was active.
    pub value: f64,
    /// The accepted value for each KPI that was ever active. The values have different units, and are never added.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, f64>,
    /// The cost of messages, accepted offers and orders, in `currency`.
    #[serde(default)]
    pub cost: f64,
    /// The cost per customer who accepted; null if none did.
    pub cost_per_acquired_customer: Option<f64>,
    /// Messages delivered per message sent; null: none was sent.
    pub delivery_rate: Option<ShareAnswer>,
    /// Messages opened per message delivered; null: none was delivered.
    pub open_rate: Option<ShareAnswer>,
    /// Gains minus losses minus costs, relative to the comparison group. Present only if an outcome has a `worth`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub net_value: Option<NetValueAnswer>,
    /// `accepted`, `clicked`, and the stages of messages in detail. Compared between arms, but not with a control group, which is shown
    /// nothing.
    pub responses: BTreeMap<String, OutcomeAnswer>,
    /// The results for each of the playbook's `outcomes`.
    pub outcomes: BTreeMap<String, OutcomeAnswer>,
    /// Goals of a journey.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub goals: BTreeMap<String, OutcomeAnswer>,
    /// Orders placed.
    #[serde(default)]
    pub orders: u64,
    /// Orders that have failed or timed out. Their value and cost are left out.
    #[serde(default)]
    pub failed_orders: u64,
}

impl GroupAnswer {
    /// What `customers` counts, as a plural noun.
    pub fn unit(&self) -> &'static str {
        if self.counts_rounds { "rounds of customers" } else { "customers" }
    }
}

/// The net incremental value of a whole group, in the report's `currency`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NetValueAnswer {
    /// `gains` minus `losses` minus `costs`.
    pub total: f64,
    /// The lower bound of the 95 % confidence interval of `total`.
    pub low: f64,
    /// The upper bound of that interval.
    pub high: f64,
    /// The interval that the verdict uses: `better` and `worse` need it to exclude 0. It stays valid however often it is checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict_interval: Option<[f64; 2]>,
    /// The same figure without `adjust_by`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<PlainAnswer>,
    /// The incremental worth of outcomes where more is better.
    pub gains: f64,
    /// The incremental loss from outcomes where less is better, such as churn. Negative if they decreased.
    pub losses: f64,
    /// The incremental cost of messages, accepted offers and orders.
    pub costs: f64,
    /// The net value per customer, and the verdict.
    pub per_customer: MoneyAnswer,
}

/// One outcome in a group, and its lift over the comparison group.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OutcomeAnswer {
    /// Customers with at least one occurrence.
    pub count: u64,
    /// The total number of occurrences.
    pub events: u64,
    /// The share of the group's customers.
    pub rate: f64,
    /// The lower bound of the rate's 95 % confidence interval.
    pub rate_low: f64,
    /// The upper bound of the rate's 95 % confidence interval.
    pub rate_high: f64,
    /// The total amount; null if the outcome has none.
    pub amount: Option<f64>,
    /// The rate minus the comparison group's: 0.01 is one percentage point. Null without a comparison.
    pub lift: Option<f64>,
    /// The lower bound of the lift's 95 % confidence interval, for a single, fixed-horizon analysis.
    pub low: Option<f64>,
    /// The upper bound of the lift's 95 % confidence interval.
    pub high: Option<f64>,
    /// The interval that the verdict uses: `better` and `worse` need it to exclude 0. It stays valid however often it is checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict_interval: Option<[f64; 2]>,
    /// The same figure without `adjust_by`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<PlainAnswer>,
    /// The lift relative to the comparison group's rate: 0.1 means 10 % higher.
    pub relative: Option<f64>,
    /// The minimum detectable lift so far, at 80 % power.
    pub visible: Option<f64>,
    /// The verdict, valid however often it is checked; `same`: a relevant difference would have
    /// been detected.
    pub verdict: Option<ResultWord>,
    /// With the verdict `too_early`: the estimated days until a verdict, at the current traffic and difference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days_needed: Option<u32>,
    /// The incremental cost per incremental customer with this outcome, in `currency`. Only where the verdict is `better`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cost_per_incremental_customer: Option<f64>,
    /// The lift in customers: how many more had the outcome than expected at the comparison group's rate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incremental: Option<EstimateAnswer>,
    /// The comparison of the outcome's amounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub money: Option<MoneyAnswer>,
}

/// An estimated number of customers.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EstimateAnswer {
    /// The estimate.
    pub total: f64,
    /// The lower bound of the 95 % confidence interval.
    pub low: f64,
    /// The upper bound of the 95 % confidence interval.
    pub high: f64,
    /// The interval that the verdict uses: `better` and `worse` need it to exclude 0. It stays valid however often it is checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict_interval: Option<[f64; 2]>,
    /// The same figure without `adjust_by`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<PlainAnswer>,
    /// The verdict, valid however often it is checked.
    pub verdict: ResultWord,
}

/// A difference without `adjust_by`, in the unit of the adjusted one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PlainAnswer {
    /// The observed difference.
    pub estimate: f64,
    /// The lower bound of the 95 % confidence interval, for a single, fixed-horizon analysis.
    pub low: f64,
    /// The upper bound of that interval.
    pub high: f64,
    /// The interval that a verdict would use.
    pub verdict_interval: [f64; 2],
}

impl From<Difference> for PlainAnswer {
    fn from(difference: Difference) -> Self {
        let Difference { lift, interval, verdict_interval, .. } = difference;
        let verdict_interval = [verdict_interval.low, verdict_interval.high];
        PlainAnswer { estimate: lift, low: interval.low, high: interval.high, verdict_interval }
    }
}

impl PlainAnswer {
    /// The figure in another unit. A negative factor swaps the bounds.
    #[must_use]
    pub fn scaled(self, factor: f64) -> Self {
        let [low, high] = scale_interval([self.low, self.high], factor);
        let verdict_interval = scale_interval(self.verdict_interval, factor);
        PlainAnswer { estimate: self.estimate * factor + 0.0, low, high, verdict_interval }
    }
}

impl EstimateAnswer {
    /// The interval to show beside the verdict. An earlier release reports only the fixed-horizon one.
    pub fn interval(&self) -> [f64; 2] {
        self.verdict_interval.unwrap_or([self.low, self.high])
    }

    /// The estimate in another unit, with the same verdict. A negative factor swaps the bounds.
    #[must_use]
    pub fn scaled(self, factor: f64) -> Self {
        let [low, high] = scale_interval([self.low, self.high], factor);
        EstimateAnswer {
            total: self.total * factor + 0.0,
            low,
            high,
            verdict_interval: self.verdict_interval.map(|interval| scale_interval(interval, factor)),
            plain: self.plain.map(|plain| plain.scaled(factor)),
            verdict: self.verdict,
        }
    }
}

impl NetValueAnswer {
    /// As [`EstimateAnswer::interval`].
    pub fn interval(&self) -> [f64; 2] {
        self.verdict_interval.unwrap_or([self.low, self.high])
    }
}

impl OutcomeAnswer {
    /// As [`EstimateAnswer::interval`]; `None` without a comparison.
    pub fn interval(&self) -> Option<[f64; 2]> {
        self.verdict_interval.or_else(|| Some([self.low?, self.high?]))
    }
}

impl MoneyAnswer {
    /// As [`EstimateAnswer::interval`]; `None` without a comparison.
    pub fn interval(&self) -> Option<[f64; 2]> {
        self.verdict_interval.or_else(|| Some([self.low?, self.high?]))
    }

    /// The lift as the total of a group of this size; `None` without a comparison.
    pub fn total_for(&self, customers: u64) -> Option<EstimateAnswer> {
        let per_customer = EstimateAnswer {
            total: self.lift?,
            low: self.low?,
            high: self.high?,
            verdict_interval: self.verdict_interval,
            plain: self.plain,
            verdict: self.verdict?,
        };
        Some(per_customer.scaled(customers as f64))
    }
}

fn scale_interval([low, high]: [f64; 2], factor: f64) -> [f64; 2] {
    let ends = if factor < 0.0 { [high, low] } else { [low, high] };
    // Adding 0 turns a negative zero into a positive one.
    ends.map(|end| end * factor + 0.0)
}

/// The verdict on one group against another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ResultWord {
    /// It did better.
    Better,
    /// It did worse.
    Worse,
    /// No relevant difference, with enough data to have detected one.
    Same,
    /// Not enough data yet.
    TooEarly,
}

/// The mean amount per customer of a group, including customers with none. A survey's score is the mean over its respondents.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MoneyAnswer {
    /// The currency, the KPI, `nps`, `csat`, or the formula of the outcome's `amount`; null if the playbook no longer defines it.
    pub unit: Option<String>,
    /// The mean per customer.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
    /// The standard error of the mean. The unit of analysis is the customer, regardless of the number of purchases.
    #[serde(deserialize_with = "lenient::number")]
    pub error: f64,
    /// The mean minus the comparison group's. Null without a comparison.
    pub lift: Option<f64>,
    /// The lower bound of the lift's 95 % confidence interval, for a single, fixed-horizon analysis.
    pub low: Option<f64>,
    /// The upper bound of the lift's 95 % confidence interval.
    pub high: Option<f64>,
    /// The interval that the verdict uses: `better` and `worse` need it to exclude 0. It stays valid however often it is checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict_interval: Option<[f64; 2]>,
    /// The same figure without `adjust_by`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain: Option<PlainAnswer>,
    /// The minimum detectable lift so far, at 80 % power.
    pub visible: Option<f64>,
    /// The verdict, valid however often it is checked.
    pub verdict: Option<ResultWord>,
    /// With the verdict `too_early`: the estimated days until a verdict, at the current traffic and difference.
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
    /// Only the figures of `offer:ID`, `journey:ID` or `campaign:RUN`, which can be grouped by day, offer, channel or origin.
    pub of: Option<String>,
}

/// Figures over time.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct KpisAnswer {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// `day`, `offer`, `channel`, `origin`, `segment` or `arm`.
    pub by: EnumStr,
    /// The time up to which facts are counted; null: none yet.
    pub counted_until: Option<Time>,
    /// The total over all days.
    pub total: KpiAnswer,
    /// One row per day, offer, channel, segment or arm with activity. Except for segments, the rows add up to `total`: activity without an
    /// offer, channel or arm is in the row `none`.
    pub items: Vec<KpiAnswer>,
    /// The unit of costs.
    pub currency: Option<Name>,
    /// Agents' feedback on recommendations, by offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub feedback: BTreeMap<String, FeedbackAnswer>,
    /// The number of decisions in which offers were withheld, by reason, over all days.
    pub withheld: BTreeMap<String, u64>,
    /// Rates of offers, channels, segments and arms that deviate from their baseline: in the week up to the
    /// last day, against the four weeks before.
    pub drifts: Vec<DriftAnswer>,
    /// With `of`: the days that had too many offers to keep this one's counts. They are unknown, and missing from `total`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_days: Vec<String>,
    /// With `of`: the publications and pauses of these days that concern it, the oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<ChangeAnswer>,
}

/// A publication or a pause.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChangeAnswer {
    /// `publication` or `pause`.
    pub kind: EnumStr,
    /// The id of the playbook or the hold.
    pub id: String,
    /// The day on which it took effect.
    pub day: String,
    /// The day on which a pause was released; null while it lasts, and for a publication.
    pub until: Option<String>,
    /// The author; null if nobody was signed in.
    pub by: Option<String>,
    /// The publication's summary or changed items, or the reason for the pause.
    pub description: String,
}

/// Agents' feedback on the recommendations of one offer.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "FeedbackAnswer2")]
pub struct FeedbackAnswer {
    /// Recommendations that an agent accepted, or presented at the desk and recorded the customer's response to.
    pub followed: u64,
    /// Recommendations that an agent rejected or ignored.
    pub dismissed: u64,
    /// `followed` as a share of `followed` plus `dismissed`.
    pub follow_rate: ShareAnswer,
    /// Dismissals by reason. `none`: no reason was given; `other`: it was free text.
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

/// Activity counts, attributed to the day on which each event happened.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct KpiAnswer {
    /// The day, the offer, the channel, the origin, the segment, or the arm as `EXPERIMENT/ARM`; `total`.
    pub id: String,
    /// Decisions.
    pub decisions: u64,
    /// Decisions with an offer. Only the top recommendation counts.
    pub offered: u64,
    /// Messages sent, including those known only from a later receipt or response.
    pub sent: u64,
    /// Messages delivered.
    #[serde(default)]
    pub delivered: u64,
    /// Messages opened: seen, clicked or answered.
    #[serde(default)]
    pub opened: u64,
    /// The counts behind all rates of this row.
    #[serde(default)]
    pub funnel: FunnelAnswer,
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
    /// Opt-outs that are attributed to a message: the one whose link was used or that a STOP answered, or else the last one of the week before.
    #[serde(default)]
    pub unsubscribed: u64,
    /// Clicks per offer presented.
    pub click_rate: ShareAnswer,
    /// Acceptances per offer presented.
    pub acceptance_rate: ShareAnswer,
    /// The cost of messages, accepted offers and orders, under the playbook active at the time; null if there is none.
    pub cost: Option<f64>,
    /// The cost per acceptance.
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
    /// The totals of the playbook's `outcomes`. By offer or channel they are all in the row `none`; use reports to attribute them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, KpiOutcomeAnswer>,
    /// Orders placed.
    #[serde(default)]
    pub orders: u64,
    /// Orders that have failed or timed out. Their value and cost are left out.
    #[serde(default)]
    pub failed_orders: u64,
    /// What budgets still hold for the rewards that were promised on these days. Once a reward is earned, it is in `cost`.
    #[serde(default)]
    pub reserved: f64,
    /// The days within which nine in ten of these acceptances arrived, as with files of purchases. So many of the last days are incomplete.
    #[serde(default)]
    pub sales_delay_days: u32,
    /// Whether an offer's row lacks days that had too many offers to keep its counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
}

/// What became of the decisions and messages of some days, however much later it happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FunnelAnswer {
    /// Top recommendations, except messages that failed, expired or were cancelled before they were sent.
    pub impressions: u64,
    /// Messages sent, with or without an offer.
    pub sent: u64,
    /// Those of them that were delivered.
    pub delivered: u64,
    /// Those of them that were opened.
    pub opened: u64,
    /// Impressions that were clicked.
    pub clicked: u64,
    /// Impressions that were accepted.
    pub accepted: u64,
    /// Impressions that were rejected.
    pub rejected: u64,
}

/// The period and partner for listing leads.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LeadsQuery {
    /// The first day, such as `2026-01-31`, of the tenant's calendar; default: 29 days before `to`.
    pub from: Option<String>,
    /// The last day; default: today.
    pub to: Option<String>,
    /// Only this partner, named as it follows `partner:` in its offers.
    pub partner: Option<String>,
}

/// Acceptances that partners pay for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeadLedgerAnswer {
    /// The first day.
    pub from: String,
    /// The last day.
    pub to: String,
    /// The time up to which facts are counted; null: none yet.
    pub counted_until: Option<Time>,
    /// All leads of these days.
    pub leads: u64,
    /// The total amount owed, in the tenant's currency.
    pub amount: f64,
    /// The tenant's currency.
    pub currency: Option<Name>,
    /// By day, partner and offer.
    pub items: Vec<LeadsAnswer>,
}

/// A partner's billable acceptances of one offer on one day.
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
    /// The amount owed, under the playbook active at the time.
    pub amount: f64,
}

/// A rate and its 95 % confidence interval.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ShareAnswer {
    /// The point estimate.
    pub rate: f64,
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl From<Share> for ShareAnswer {
    fn from(share: Share) -> Self {
        let interval = share.interval();
        ShareAnswer { rate: share.rate(), low: interval.low, high: interval.high }
    }
}

impl ShareAnswer {
    /// The rate `count / total`, or `None` if `total` is 0. `count` is capped at `total`, since a response may fall on the day after its
    /// message.
    pub fn from_counts(count: u64, total: u64) -> Option<Self> {
        (total > 0).then(|| Share { count: count.min(total), total }.into())
    }
}

/// The totals of one outcome.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct KpiOutcomeAnswer {
    /// The number of events.
    pub events: u64,
    /// The total amount.
    #[serde(deserialize_with = "lenient::number")]
    pub amount: f64,
    /// The mean amount per event; for a survey, its score.
    #[serde(deserialize_with = "lenient::number")]
    pub mean: f64,
    /// The unit of `amount` and `mean`: `nps`, `csat`, or the formula of the outcome's `amount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// The total `worth` in the tenant's currency; a loss is negative.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub worth: Option<f64>,
}

/// Selects the period to summarise.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverviewQuery {
    /// A calendar week, month, quarter or year: `2026-W09`, `2026-03`, `2026-Q1` or `2026`. This month if omitted. A week has no `programme`.
    pub period: Option<String>,
}

/// Results of the whole marketing programme in one calendar period and in the previous one.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OverviewAnswer {
    /// The period that was requested, until today at most.
    pub current: PeriodAnswer,
    /// The period before. While the current one is running, `to` and `activity` cover equally many days.
    pub previous: PeriodAnswer,
    /// Whether the current period includes today.
    pub is_running: bool,
    /// Whether customers are still being entered into a new phase of the holdout, which is left out until then.
    #[serde(default)]
    pub is_enrolling: bool,
    /// The universal holdout that the programme is compared with; null: the playbook has none.
    pub holdout: Option<Name>,
    /// The outcome that counts as churn: of those with `better: less`, the one with the largest loss per event.
    pub churn_outcome: Option<Name>,
    /// The unit of costs and net values.
    pub currency: Option<Name>,
    /// The time up to which facts are counted; null: none yet.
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
    /// Whether the period began before the first playbook was activated. Its figures then lack some days, and are no basis for a comparison.
    #[serde(default)]
    pub is_partial: bool,
    /// The activity between `from` and `to`.
    pub activity: KpiAnswer,
    /// The effect in the whole period; null: the universal holdout or the rest has no customers.
    pub programme: Option<ProgrammeAnswer>,
}

/// All customers outside the universal holdout, compared with it in one calendar period.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProgrammeAnswer {
    /// `2026-03`, `2026-Q1` or `2026`.
    pub period: String,
    /// The number of the holdout's phases that are added up. The group sizes are those of the last one.
    #[serde(default)]
    pub phases: u32,
    /// Customers outside the holdout.
    pub customers: u64,
    /// Customers in the holdout.
    pub control_customers: u64,
    /// Whether these sizes pass the sample ratio check. If not, no difference can be trusted.
    pub fair: Option<bool>,
    /// The tag by which the differences are adjusted. Each then has its `plain` figure beside it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adjusted_by: Option<Name>,
    /// For a calendar period of the programme: the day of its final test, when it accepts no more late events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_test_on: Option<String>,
    /// Whether the verdicts are those of the final test.
    #[serde(default)]
    pub is_final: bool,
    /// The net incremental value; null: no outcome has a `worth`.
    pub net_value: Option<NetValueAnswer>,
    /// How many fewer customers churned than would have without marketing; negative: more did. Null: there is no churn outcome.
    pub churn_avoided: Option<EstimateAnswer>,
}

/// Parses a calendar day, from a date such as `2026-01-31` or from a timestamp.
pub fn parse_day(field: &str, text: Option<&str>) -> Result<Option<Day>, FieldError> {
    let Some(text) = text else { return Ok(None) };
    Day::parse(text).map(Some).ok_or_else(|| {
        FieldError::new("bad_date", format!("{field} must be a day, such as 2026-01-31, not {text:?}"))
    })
}

/// Infers the unit of an outcome's amount, which playbooks do not declare: the tenant's currency for common money fields, and otherwise the
/// formula itself.
pub fn unit_label<'a>(formula: &'a str, currency: Option<&'a str>) -> &'a str {
    let field = formula.trim().trim_start_matches("data.");
    currency.filter(|_| ["amount", "price", "revenue"].contains(&field)).unwrap_or(field)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_money_is_labelled_with_the_currency() {
        let labels = ["data.amount", "data.mb", "data.amount_mb"]
            .map(|formula| super::unit_label(formula, Some("EUR")));
        assert_eq!(labels, ["EUR", "mb", "amount_mb"]);
    }
}
