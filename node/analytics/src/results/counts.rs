//! Counters recorded by turns, summed by day and group, and by day alone.
//!
//! Facts of different logs are added in any order, so a retraction may precede the fact that it retracts. Group counts therefore wrap below
//! zero until a reader [normalises](GroupCounts::normalize) them.

use crate::results::covariates::CovariateSums;
use crate::results::funnel::FunnelAdjustment;
use crate::results::late_sales::LateSales;
use crate::results::offer_day::{OfferDay, Source, smallest_offers};
use crate::results::rows::Additive;
use engine::decision::reasons::main_reason::PROFILING;
use engine::offers::response_window::REPEATED;
use engine::state::measurement::results::ROUNDS_SERIES;
use node_api::origin::{MessageTotals, PlaybookUse};
use node_api::time::Time;
use playbook::base::origin::campaign_key;
use playbook::statistics::means::AmountStats;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The journey event, and the key of [`Activity::entries`], for an entry.
pub const ENTERED: &str = "entered";
/// Maximum distinct offers per day. The smallest are dropped, and reported in the row `none`.
pub(super) const BREAKDOWN_KEYS_MAX: usize = 5_000;
/// Reserved amounts are counted in whole fractions of the currency, so that their releases leave exactly nothing.
pub(super) const RESERVED_SCALE: f64 = 10_000.0;
const OFFER_PREFIX: &str = "offer:";
/// Maximum distinct agent reasons per offer and day. Further ones count as `other`.
const REASONS_MAX: usize = 32;

/// The fields of a fact that reports use.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct CountedBody {
    /// The counter increments for the customer.
    pub counts: Vec<CountEntry>,
    channel: Option<Name>,
    offers: Vec<OfferShown>,
    withheld: Vec<Name>,
    response: Option<Name>,
    state: Option<Name>,
    offer: Option<Name>,
    applied: Option<bool>,
    outcome: Option<Name>,
    amount: Option<f64>,
    worth: Option<f64>,
    segments: Vec<Name>,
    experiment: Option<Name>,
    experiment_arm: Option<Name>,
    cost: Option<f64>,
    message_cost: f64,
    parts: f64,
    /// `None` for a contact that was made before origins were recorded.
    pub origin: Option<Name>,
    campaign: Option<Name>,
    /// The change in the number of its origin's waiting messages.
    waiting: f64,
    code: Option<Name>,
    retracted: bool,
    partner: Option<Name>,
    partner_pays: Option<f64>,
    /// The delivery stages that this fact is the first to prove. If `None`, only `state` gives the stage.
    reached: Option<Vec<Name>>,
    by: Option<Name>,
    reason_code: Option<Name>,
    event: Option<Name>,
    journey: Option<Name>,
    step: Option<Name>,
    migrated: bool,
    /// Why a journey entry was missed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reason: Option<Name>,
    /// The order's template.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    order: Option<Name>,
    /// The time at which an order and its corrections count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub booked_at: Option<String>,
    /// The channel of the acceptance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sale_channel: Option<Name>,
    /// The change in the number of orders.
    #[serde(default, skip_serializing_if = "is_zero")]
    placed: f64,
    /// The change in the number of failed orders.
    #[serde(default, skip_serializing_if = "is_zero")]
    failed: f64,
    /// The day of the decision, if it is not that of the fact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decided_on: Option<String>,
    /// False for a response to anything but a top recommendation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    top: Option<bool>,
    /// A correction of the impressions, such as -1 for a message that was never sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    impressions: Option<f64>,
    /// The channel of the message that an opt-out is attributed to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    message_channel: Option<Name>,
    /// The playbook of a decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    playbook: Option<Name>,
    /// Whether a consent only repeats an earlier one. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    repeat: bool,
    /// All arms of a customer who is in an overlapping test. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    experiments: Vec<ListedArm>,
    /// How the fact corrects an earlier outcome. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    correction: Option<Name>,
    /// The stage that a move leaves. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    from: Option<Name>,
    /// The stage that it enters. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    to: Option<Name>,
    /// The change in the amount that is reserved for rewards. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "is_zero")]
    reserved: f64,
    /// The days between the fact's own and that of its arrival.
    #[serde(skip)]
    pub days_late: i32,
}

/// Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Deserialize)]
struct ListedArm {
    id: Name,
    arm: Name,
}

impl CountedBody {
    /// Whether a fact of this kind records that a consent was withdrawn.
    pub fn is_withdrawal(&self, kind: &str) -> bool {
        kind == "consent" && self.state.as_deref() == Some("withdrawn") && !self.repeat
    }

    /// The journey and step, if the fact records a customer's arrival at a step.
    pub fn arrival(&self, kind: &str) -> Option<(&Name, &Name)> {
        let is_arrival =
            kind == "journey" && matches!(self.event.as_deref(), Some("entered" | "step")) && !self.migrated;
        self.journey.as_ref().zip(self.step.as_ref()).filter(|_| is_arrival)
    }

    /// The journey and reason, if the fact records a missed entry.
    pub fn missed_entry(&self, kind: &str) -> Option<(&Name, &Name)> {
        let is_missed = kind == "journey" && self.event.as_deref() == Some("missed");
        self.journey.as_ref().zip(self.reason.as_ref()).filter(|_| is_missed)
    }

    /// The keys of the lifetime totals that the fact adds to: its origin, and the campaign run that started its journey.
    pub fn origin_keys(&self) -> impl Iterator<Item = String> {
        let origin_key = self.origin.as_deref().map(str::to_owned);
        let run_key =
            self.campaign.as_deref().map(campaign_key).filter(|key| Some(key) != origin_key.as_ref());
        origin_key.into_iter().chain(run_key)
    }

    /// The fact's contribution to the lifetime totals.
    pub fn totals(&self, kind: &str, at: Timestamp) -> MessageTotals {
        let counts = self.activity(kind);
        let is_run_message = !self.offers.is_empty()
            && self.origin.as_ref().is_some_and(|origin| origin.starts_with("campaign:"));
        let playbook = self.playbook.as_ref().filter(|_| is_run_message);
        let decision = playbook.map(|id| PlaybookUse { at: Time(at), playbook: Name::clone(id) });
        let change = if self.retracted { 1_u64.wrapping_neg() } else { 1 };
        let by_code = |state: &str| {
            let code =
                self.code.as_deref().filter(|_| kind == "delivery" && self.state.as_deref() == Some(state));
            BTreeMap::from_iter(code.map(|code| (code.to_owned(), change)))
        };
        MessageTotals {
            unsubscribed: counts.unsubscribed,
            first_decision: decision.clone(),
            last_decision: decision,
            orders: counts.orders,
            failed_orders: counts.failed_orders as u64,
            withheld: by_code("withheld"),
            waiting: self.waiting as i64 as u64,
            not_sent: by_code("not_sent"),
            offered: counts.offered,
            sent: counts.sent,
            delivered: counts.delivered,
            opened: counts.opened,
            clicked: counts.clicked,
            accepted: counts.accepted,
            rejected: counts.rejected,
            parts: counts.parts,
            message_cost: counts.message_cost,
            cost: counts.cost,
        }
    }

    /// The adjustments, by day, that move a fact of `day` to its place in the funnel.
    pub fn funnel_adjustments<'a>(&'a self, kind: &str, day: &'a str) -> Vec<(&'a str, FunnelAdjustment)> {
        if self.decided_on.is_none() && self.top.is_none() && self.impressions.is_none() {
            return Vec::new();
        }
        let daily = self.activity(kind);
        let in_funnel = if self.top == Some(false) {
            ActivityCounts { clicked: 0, accepted: 0, rejected: 0, ..daily }
        } else {
            daily
        };
        let added = FunnelAdjustment::from_counts(&in_funnel)
            .plus_impressions(self.impressions.unwrap_or(0.0) as i64);
        let mut adjustments = vec![
            (day, FunnelAdjustment::from_counts(&daily).negated()),
            (self.decided_on.as_deref().unwrap_or(day), added),
        ];
        adjustments.retain(|(_, adjustment)| !adjustment.is_zero());
        adjustments
    }

    /// The offer that the fact is credited to: its own, or a decision's top recommendation.
    pub(super) fn credited_offer(&self) -> Option<&Name> {
        self.offer.as_ref().or(self.offers.first().map(|first| &first.offer))
    }

    fn credited_channel(&self) -> Option<&Name> {
        self.sale_channel.as_ref().or(self.message_channel.as_ref()).or(self.channel.as_ref())
    }

    pub(super) fn source(&self) -> Source<'_> {
        Source {
            channel: self.credited_channel().map_or("", |id| id),
            origin: self.origin.as_deref().unwrap_or_default(),
            run: self.campaign.as_deref().unwrap_or_default(),
        }
    }

    pub(crate) fn activity(&self, kind: &str) -> ActivityCounts {
        let mut counts = ActivityCounts::default();
        match kind {
            // The original decision has already counted the offer.
            "decision" if self.state.as_deref() == Some("repeated") => counts.decisions = 1,
            "decision" => (counts.decisions, counts.offered) = (1, u64::from(!self.offers.is_empty())),
            "response" | "contact" => {
                let status = self.response.as_deref().or(self.state.as_deref());
                let count_if =
                    |expected: &str| u64::from(status == Some(expected) && self.applied != Some(false));
                let reached = |stage: &str| {
                    Some(u64::from(
                        self.reached.as_ref()?.iter().any(|reached_stage| **reached_stage == *stage),
                    ))
                };
                counts.sent = reached("sent").unwrap_or_else(|| count_if("sent"));
                counts.sent_with_origin = if self.origin.is_some() { counts.sent } else { 0 };
                (counts.delivered, counts.opened) =
                    (reached("delivered").unwrap_or(0), reached("opened").unwrap_or(0));
                (counts.clicked, counts.accepted, counts.rejected) =
                    (count_if("clicked"), count_if("accepted"), count_if("rejected"));
                if counts.accepted > 0 {
                    counts.late_sales = LateSales::single(self.days_late);
                }
                counts.failed_messages = count_if("failed");
                (counts.parts, counts.message_cost) = (self.parts as u64, self.message_cost);
                counts.cost = self.cost.unwrap_or(0.0);
            }
            "consent" => counts.unsubscribed = u64::from(self.message_channel.is_some()),
            "order" => {
                counts.orders = self.placed as u64;
                counts.failed_orders = self.failed as i64;
                counts.cost = self.cost.unwrap_or(0.0);
            }
            "reservation" => counts.reserved = (self.reserved * RESERVED_SCALE).round() as i64,
            _ => {}
        }
        counts
    }

    /// The breakdown keys that the fact counts under besides the total, such as `offer:data-xl` and `segment:young`.
    fn breakdown_keys(&self, offer: Option<&Name>) -> Vec<String> {
        let key_for = |dimension: &str, id: &Name| format!("{dimension}:{id}");
        let exclusive = self
            .experiment
            .as_ref()
            .zip(self.experiment_arm.as_ref())
            .filter(|_| self.experiments.is_empty());
        let arms =
            exclusive.into_iter().chain(self.experiments.iter().map(|listed| (&listed.id, &listed.arm)));
        let arm = arms.map(|(experiment, arm)| format!("arm:{experiment}/{arm}"));
        let offer = offer.map(|id| key_for("offer", id));
        let order = self.order.as_ref().map(|id| key_for("order", id));
        let channel = self.credited_channel().map(|id| key_for("channel", id));
        let segments = self.segments.iter().map(|id| key_for("segment", id));
        let origin = self.origin.as_ref().map(|key| key_for("origin", key));
        offer.into_iter().chain(channel).chain(order).chain(origin).chain(arm).chain(segments).collect()
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct OfferShown {
    offer: Name,
}

/// One customer's increment to a group's counts.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct CountEntry {
    /// The report kind, such as `offer` or `use_case`.
    pub kind: String,
    pub id: String,
    /// The customer's group.
    pub group: String,
    /// The channel of the first decision.
    pub channel: String,
    /// The day of the first decision.
    pub day: String,
    /// The counter's name, such as `customers`, `accepted` or `outcome:purchase`.
    #[serde(rename = "what")]
    pub metric: String,
    /// Whether this is the customer's first event for the metric.
    pub first: bool,
    /// The amount of this event.
    pub amount: Option<f64>,
    /// The customer's cumulative amount, including this event.
    pub total: Option<f64>,
    /// The probability of being assigned to this group.
    #[serde(rename = "chance")]
    pub probability: Option<f64>,
    /// The number of events; defaults to one.
    pub events: Option<f64>,
    /// The gain in the tenant's currency.
    pub worth: f64,
    /// The customer's cumulative gains minus losses and costs.
    pub net: f64,
    /// The number of earlier rounds of the run in which the customer was counted.
    pub repeats: f64,
    /// The version of the exposure rule; `None` for the legacy rule.
    pub rule: Option<f64>,
    /// The customer's segments at its exposure.
    pub segments: Vec<String>,
    /// Whether the entry is subtracted instead of added.
    pub retracted: bool,
    /// Increments of [`GroupCounts::round_pairs`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pairs: Vec<PairsEntry>,
    /// The customer's value of the `adjust_by` tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covariate: Option<f64>,
    /// The holdout or experiment that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub covariate_of: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct PairsEntry {
    series: String,
    products: f64,
    sums: f64,
}

/// The customers exposed on one day, by group and by the channel of their first decision.
pub type GroupsOfDay = BTreeMap<String, BTreeMap<String, GroupCounts>>;

/// The size and results of one group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupCounts {
    /// Distinct customers.
    #[serde(rename = "n")]
    pub customers: u64,
    /// The sum of the customers' inverse assignment probabilities.
    #[serde(rename = "c", default, skip_serializing_if = "is_zero")]
    pub inverse_probabilities: f64,
    /// The number of retracted customers whose probability is unknown, and so is still in that sum.
    #[serde(rename = "u", default, skip_serializing_if = "is_zero")]
    pub unknown_probabilities: f64,
    /// The results, by metric name.
    #[serde(rename = "t", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tallies: BTreeMap<String, ResultCount>,
    /// Customers counted under the current exposure rule.
    #[serde(rename = "v", default)]
    pub current: u64,
    /// The sum over customers of the earlier rounds in which they were counted.
    #[serde(rename = "r", default, skip_serializing_if = "is_zero")]
    pub repeats: f64,
    /// The sum of squares of the customers' net values.
    #[serde(rename = "q", default, skip_serializing_if = "is_zero")]
    pub net_squares: f64,
    /// The same counts for each segment.
    #[serde(rename = "s", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub segments: BTreeMap<String, GroupCounts>,
    /// Whether some of the group's messages have no origin. Defaults to true for rows written before this field existed.
    #[serde(rename = "l", default = "default_true")]
    pub lacks_origins: bool,
    /// By series, the products and the sums of a customer's values in each pair of rounds.
    #[serde(rename = "p", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub round_pairs: BTreeMap<String, [f64; 2]>,
    /// By holdout or experiment. Segments have none.
    #[serde(rename = "a", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub covariates: BTreeMap<String, CovariateSums>,
}

/// A group's totals for one metric.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ResultCount {
    /// Customers with at least one event.
    #[serde(rename = "n")]
    pub customers: u64,
    #[serde(rename = "e")]
    pub events: u64,
    /// The sum of the amounts.
    #[serde(rename = "s", default, skip_serializing_if = "is_zero")]
    pub sum: f64,
    /// The sum of squares of the per-customer amounts.
    #[serde(rename = "q", default, skip_serializing_if = "is_zero")]
    pub squares: f64,
    /// The total gain in the tenant's currency; costs are negative.
    #[serde(rename = "w", default, skip_serializing_if = "is_zero")]
    pub worth: f64,
}

fn default_true() -> bool {
    true
}

fn is_zero<T: Default + PartialEq>(sum: &T) -> bool {
    *sum == T::default()
}

impl GroupCounts {
    /// Adds an entry, or subtracts a retracted one.
    pub fn add(&mut self, entry: &CountEntry) {
        let mut increment = GroupCounts::default();
        // The increase in the square of a customer's total.
        let growth = |total: f64, added: f64| total * total - (total - added) * (total - added);
        if entry.metric == "customers" {
            increment.customers = 1;
            increment.current = u64::from(entry.rule.is_some());
            increment.repeats = entry.repeats;
            // Customers counted under the legacy rule have no recorded probability.
            let inverse = entry.probability.filter(|probability| *probability > 0.0).map(f64::recip);
            increment.inverse_probabilities = inverse.unwrap_or(0.0);
            increment.unknown_probabilities = -f64::from(entry.retracted && inverse.is_none());
        } else {
            let (sum, total) = entry.amount.zip(entry.total).unwrap_or_default();
            let customers = u64::from(entry.first);
            let events = entry.events.map_or(1, |events| events as u64);
            let count =
                ResultCount { customers, events, sum, squares: growth(total, sum), worth: entry.worth };
            increment.tallies.insert(entry.metric.clone(), count);
            increment.net_squares = growth(entry.net, entry.worth);
        }
        increment
            .round_pairs
            .extend(entry.pairs.iter().map(|pairs| (pairs.series.clone(), [pairs.products, pairs.sums])));
        let sign = if entry.retracted { -1 } else { 1 };
        self.add_signed(&increment, sign);
        for segment in &entry.segments {
            self.segments.entry(segment.clone()).or_default().add_signed(&increment, sign);
        }
        if let Some((value, owner)) = entry.covariate.zip(entry.covariate_of.clone()) {
            let sums = self.covariates.entry(owner).or_default();
            sums.add_signed(&CovariateSums::from_entry(entry, value), f64::from(sign));
        }
    }

    pub fn merge(&mut self, other: &GroupCounts) {
        self.add_signed(other, 1);
        for (segment, counts) in &other.segments {
            self.segments.entry(segment.clone()).or_default().add_signed(counts, 1);
        }
        for (owner, sums) in &other.covariates {
            self.covariates.entry(owner.clone()).or_default().add_signed(sums, 1.0);
        }
    }

    /// Prepares stored counts for reading: clamps negative counts, and assumes the mean probability for retracted customers without one.
    pub fn normalize(&mut self) {
        let clamp = |count: &mut u64| *count = (*count as i64).max(0) as u64;
        [&mut self.customers, &mut self.current].into_iter().for_each(clamp);
        if self.unknown_probabilities > 0.0 {
            let customers = self.customers as f64;
            self.inverse_probabilities *=
                customers / (customers + std::mem::take(&mut self.unknown_probabilities));
        }
        self.tallies.retain(|_, tally| {
            [&mut tally.customers, &mut tally.events].into_iter().for_each(clamp);
            tally.events > 0
        });
        self.segments.values_mut().for_each(GroupCounts::normalize);
    }

    /// Whether it has customers of the earlier exposure rule.
    pub fn is_legacy(&self) -> bool {
        self.current < self.customers
    }

    /// Whether the group has legacy messages, which were credited by offer and charged as a single SMS part.
    pub fn has_legacy_messages(&self) -> bool {
        self.lacks_origins && self.tallies.contains_key("sent")
    }

    /// By how much the variance grows because customers count in several rounds whose results have this correlation (Kish 1965).
    pub fn design_effect(&self, correlation: f64) -> f64 {
        1.0 + 2.0 * correlation * self.repeats / self.customers.max(1) as f64
    }

    /// The correlation between a customer's rounds in a series with these values. Without pairs it is 1, which can only widen an interval.
    pub fn round_correlation(&self, series: &str, values: AmountStats) -> f64 {
        let pairs = self.round_pairs.get(ROUNDS_SERIES).map_or(0.0, |totals| totals[1]);
        if pairs < 1.0 {
            return 1.0;
        }
        let [products, sums] = self.round_pairs.get(series).copied().unwrap_or_default();
        let covariance = (products - values.mean() * sums) / pairs + values.mean().powi(2);
        (covariance / values.variance().max(f64::MIN_POSITIVE)).clamp(0.0, 1.0)
    }

    /// The totals for one metric.
    pub fn tally(&self, metric: &str) -> ResultCount {
        self.tallies.get(metric).copied().unwrap_or_default()
    }

    fn add_signed(&mut self, other: &GroupCounts, sign: i8) {
        let plus = |count: u64, other: u64| {
            if sign < 0 { count.wrapping_sub(other) } else { count.wrapping_add(other) }
        };
        let sign = f64::from(sign);
        self.lacks_origins = self.has_legacy_messages() || other.has_legacy_messages();
        self.customers = plus(self.customers, other.customers);
        self.current = plus(self.current, other.current);
        self.inverse_probabilities += sign * other.inverse_probabilities;
        self.unknown_probabilities += sign * other.unknown_probabilities;
        self.repeats += sign * other.repeats;
        self.net_squares += sign * other.net_squares;
        for (series, added) in &other.round_pairs {
            let totals = self.round_pairs.entry(series.clone()).or_default();
            totals.iter_mut().zip(added).for_each(|(total, added)| *total += sign * added);
        }
        for (metric, count) in &other.tallies {
            let tally = self.tallies.entry(metric.clone()).or_default();
            tally.customers = plus(tally.customers, count.customers);
            tally.events = plus(tally.events, count.events);
            tally.sum += sign * count.sum;
            tally.squares += sign * count.squares;
            tally.worth += sign * count.worth;
        }
    }
}

/// One day's activity across all customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Activity {
    /// The overall totals.
    #[serde(default)]
    pub all: ActivityCounts,
    /// The breakdown by offer, channel, arm and segment: `offer:data-xl`, `arm:push-growth/more`. Only the days that an earlier release
    /// began store the offers here. The others take them from their [`OfferDay`] when they are read.
    #[serde(rename = "parts", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub breakdown: BTreeMap<String, ActivityCounts>,
    /// For each reason, the number of decisions in which it withheld offers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub withheld: BTreeMap<String, u64>,
    /// Totals by outcome id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, ResultCount>,
    /// Outcome totals by arm and segment.
    #[serde(rename = "outcomes_of", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcome_breakdown: BTreeMap<String, Outcomes>,
    /// Billable leads, by partner and offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leads: BTreeMap<String, BTreeMap<String, LeadCount>>,
    /// Agent feedback on recommendations, by offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub feedback: BTreeMap<String, FeedbackCount>,
    /// Messages that were withheld or given up, by origin and code.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unsent: BTreeMap<String, BTreeMap<String, i64>>,
    /// Acceptances that were refused, by offer and code.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused: BTreeMap<String, BTreeMap<String, u64>>,
    /// By journey, its entries ([`ENTERED`]), and those missed for lack of consent ([`PROFILING`]).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub entries: BTreeMap<String, BTreeMap<String, u64>>,
    /// Whether small offers were dropped from the breakdown. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_dropped_offers: bool,
    /// The moves between stages, by the stage left and the stage entered. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub stage_moves: BTreeMap<String, BTreeMap<String, i64>>,
}

/// Agent feedback on the recommendations of one offer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FeedbackCount {
    #[serde(rename = "f")]
    pub followed: u64,
    /// Dismissals by reason.
    #[serde(rename = "d")]
    pub dismissed: BTreeMap<String, u64>,
}

/// Totals by outcome id.
pub type Outcomes = BTreeMap<String, ResultCount>;

/// Acceptances that a partner pays for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LeadCount {
    #[serde(rename = "n")]
    pub leads: u64,
    /// The total that the partner owes.
    #[serde(rename = "s")]
    pub amount: f64,
}

/// Counts of decisions, messages and responses, with their costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ActivityCounts {
    #[serde(rename = "d", default)]
    pub decisions: u64,
    /// Decisions that returned an offer. Only the top offer is credited.
    #[serde(rename = "o", default)]
    pub offered: u64,
    /// Messages sent.
    #[serde(rename = "m", default)]
    pub sent: u64,
    /// Messages delivered.
    #[serde(rename = "v", default)]
    pub delivered: u64,
    /// Messages opened.
    #[serde(rename = "s", default)]
    pub opened: u64,
    /// Offers clicked.
    #[serde(rename = "f", default)]
    pub clicked: u64,
    /// Offers accepted.
    #[serde(rename = "a", default)]
    pub accepted: u64,
    /// Offers rejected.
    #[serde(rename = "r", default)]
    pub rejected: u64,
    /// Turns in which a customer withdrew consents.
    #[serde(rename = "x", default)]
    pub opt_outs: u64,
    /// The cost of the messages, accepted offers and orders.
    #[serde(rename = "c", default, skip_serializing_if = "is_zero")]
    pub cost: f64,
    /// The cost of the messages alone.
    #[serde(rename = "k", default, skip_serializing_if = "is_zero")]
    pub message_cost: f64,
    /// Billed message parts, such as SMS segments.
    #[serde(rename = "p", default)]
    pub parts: u64,
    /// Less than `sent` if some messages predate the recording of origins and parts.
    #[serde(rename = "g", default)]
    pub sent_with_origin: u64,
    /// Orders placed.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub orders: u64,
    /// Negative while a correction has arrived before its failure.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failed_orders: i64,
    #[serde(rename = "n", default, skip_serializing_if = "FunnelAdjustment::is_zero")]
    pub funnel_adjustment: FunnelAdjustment,
    /// Opt-outs that are attributed to a message.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub unsubscribed: u64,
    /// Messages that a gateway refused, or reported as failed. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failed_messages: u64,
    /// What is still reserved for the rewards that were promised, times [`RESERVED_SCALE`]. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub reserved: i64,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub late_sales: LateSales,
}

impl ActivityCounts {
    /// The days after its own by which a day usually has its sales.
    pub fn sales_delay_days(&self) -> i32 {
        self.late_sales.usual_delay_days(self.accepted)
    }

    pub fn merge(&mut self, other: &ActivityCounts) {
        self.decisions += other.decisions;
        self.offered += other.offered;
        self.sent += other.sent;
        self.delivered += other.delivered;
        self.opened += other.opened;
        self.clicked += other.clicked;
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.opt_outs += other.opt_outs;
        self.unsubscribed += other.unsubscribed;
        self.failed_messages += other.failed_messages;
        self.cost += other.cost;
        self.message_cost += other.message_cost;
        self.parts += other.parts;
        self.orders += other.orders;
        self.failed_orders += other.failed_orders;
        self.reserved = self.reserved.wrapping_add(other.reserved);
        self.late_sales = self.late_sales.plus(other.late_sales);
        self.sent_with_origin += other.sent_with_origin;
        self.funnel_adjustment = self.funnel_adjustment.plus(other.funnel_adjustment);
    }

    /// The remainder after subtracting `part`.
    pub fn without(&self, part: &ActivityCounts) -> ActivityCounts {
        // Ignore floating-point residue.
        let rest = |total: f64, part: f64| {
            Some(total - part).filter(|remainder| *remainder > total * 1e-9).unwrap_or(0.0)
        };
        ActivityCounts {
            decisions: self.decisions.saturating_sub(part.decisions),
            offered: self.offered.saturating_sub(part.offered),
            sent: self.sent.saturating_sub(part.sent),
            delivered: self.delivered.saturating_sub(part.delivered),
            opened: self.opened.saturating_sub(part.opened),
            clicked: self.clicked.saturating_sub(part.clicked),
            accepted: self.accepted.saturating_sub(part.accepted),
            rejected: self.rejected.saturating_sub(part.rejected),
            opt_outs: self.opt_outs.saturating_sub(part.opt_outs),
            unsubscribed: self.unsubscribed.saturating_sub(part.unsubscribed),
            failed_messages: self.failed_messages.saturating_sub(part.failed_messages),
            cost: rest(self.cost, part.cost),
            message_cost: rest(self.message_cost, part.message_cost),
            parts: self.parts.saturating_sub(part.parts),
            orders: self.orders.saturating_sub(part.orders),
            failed_orders: self.failed_orders - part.failed_orders,
            reserved: self.reserved.wrapping_sub(part.reserved),
            late_sales: self.late_sales.minus(part.late_sales),
            sent_with_origin: self.sent_with_origin.saturating_sub(part.sent_with_origin),
            funnel_adjustment: self.funnel_adjustment.plus(part.funnel_adjustment.negated()),
        }
    }
}

fn merge_outcomes(totals: &mut Outcomes, other: &Outcomes) {
    for (id, count) in other {
        let existing = totals.entry(id.clone()).or_default();
        existing.events = existing.events.wrapping_add(count.events);
        existing.sum += count.sum;
        existing.squares += count.squares;
        existing.worth += count.worth;
    }
}

impl Activity {
    /// Adds a fact of this kind. Returns whether it affected any count.
    pub fn add(&mut self, kind: &str, body: &CountedBody) -> bool {
        let counts = body.activity(kind);
        let has_unsent = self.add_unsent(kind, body);
        let offer = match kind {
            "decision" => {
                // The option to stay silent outranks some offer in most decisions, so count it only when it outranks all of them.
                for reason in
                    body.withheld.iter().filter(|reason| body.offers.is_empty() || ***reason != *"silence")
                {
                    *self.withheld.entry(reason.to_string()).or_default() += 1;
                }
                body.offers.first().map(|first| &first.offer)
            }
            "outcome" => {
                let Some(id) = &body.outcome else { return false };
                let events = match body.correction.as_deref() {
                    None => 1,
                    Some("withdrawn") => 1_u64.wrapping_neg(),
                    Some(_) => 0,
                };
                let sum = body.amount.unwrap_or(0.0);
                let worth = body.worth.unwrap_or(0.0);
                let count = ResultCount { customers: 0, events, sum, squares: sum.powi(2), worth };
                let increment = Outcomes::from([(id.to_string(), count)]);
                merge_outcomes(&mut self.outcomes, &increment);
                for key in body.breakdown_keys(None).into_iter().filter(|key| !key.starts_with("channel:")) {
                    merge_outcomes(self.outcome_breakdown.entry(key).or_default(), &increment);
                }
                return true;
            }
            "response" | "contact" => {
                let is_applied = body.applied != Some(false);
                if is_applied {
                    self.add_feedback(body);
                }
                let is_refused = !is_applied && self.add_refused(body);
                if counts == ActivityCounts::default() {
                    return is_refused || is_applied && body.by.as_deref() == Some("agent");
                }
                body.offer.as_ref()
            }
            "order" | "consent" | "reservation" if counts != ActivityCounts::default() => body.offer.as_ref(),
            "journey" => return self.add_entry(body),
            "stage" => return self.add_stage_move(body),
            _ => return has_unsent,
        };
        if let (Some(partner), Some(pays), Some(offer)) = (&body.partner, body.partner_pays, offer) {
            let offers = self.leads.entry(partner.to_string()).or_default();
            let lead = offers.entry(offer.to_string()).or_default();
            (lead.leads, lead.amount) = (lead.leads + 1, lead.amount + pays);
        }
        self.add_counts(body, offer, &counts);
        true
    }

    pub fn adjust_funnel(&mut self, body: &CountedBody, funnel_adjustment: FunnelAdjustment) {
        let counts = ActivityCounts { funnel_adjustment, ..ActivityCounts::default() };
        self.add_counts(body, body.credited_offer(), &counts);
    }

    /// An offer's counts; `None` if they may have been dropped.
    pub fn offer(&self, id: &str) -> Option<ActivityCounts> {
        let counts = self.breakdown.get(&format!("{OFFER_PREFIX}{id}")).copied();
        counts.or((!self.is_cut()).then(ActivityCounts::default))
    }

    /// Whether offers may be missing.
    pub fn is_cut(&self) -> bool {
        self.has_dropped_offers
    }

    pub(super) fn has_offers(&self) -> bool {
        self.breakdown.keys().any(|key| key.starts_with(OFFER_PREFIX))
    }

    pub(super) fn remove_offers(&mut self) {
        self.breakdown.retain(|key, _| !key.starts_with(OFFER_PREFIX));
        self.has_dropped_offers = false;
    }

    /// Completes the breakdown of a day that is stored without its offers.
    pub(super) fn add_offers(&mut self, offers: &OfferDay) {
        for (offer, _, counts) in offers.all().filter(|(offer, ..)| !offer.is_empty()) {
            self.breakdown.entry(format!("{OFFER_PREFIX}{offer}")).or_default().merge(counts);
        }
        self.has_dropped_offers = !offers.is_whole();
    }

    /// Drops the smallest offers if there are too many.
    pub(super) fn keep_largest_offers(&mut self) {
        let offers = self.breakdown.iter().filter(|(key, _)| key.starts_with(OFFER_PREFIX));
        for key in smallest_offers(offers.map(|(key, counts)| (key, *counts, 1)), BREAKDOWN_KEYS_MAX) {
            self.breakdown.remove(&key);
            self.has_dropped_offers = true;
        }
    }

    fn add_counts(&mut self, body: &CountedBody, offer: Option<&Name>, counts: &ActivityCounts) {
        self.all.merge(counts);
        for key in body.breakdown_keys(offer) {
            self.breakdown.entry(key).or_default().merge(counts);
        }
    }

    fn add_unsent(&mut self, kind: &str, body: &CountedBody) -> bool {
        let (Some(origin), Some(code)) = (&body.origin, &body.code) else { return false };
        let is_unsent = match kind {
            "delivery" => matches!(body.state.as_deref(), Some("withheld" | "not_sent")),
            "decision" => origin.starts_with("campaign:"),
            _ => false,
        };
        if !is_unsent {
            return false;
        }
        let codes = self.unsent.entry(origin.to_string()).or_default();
        *codes.entry(code.to_string()).or_default() += if body.retracted { -1 } else { 1 };
        true
    }

    fn add_refused(&mut self, body: &CountedBody) -> bool {
        let (Some(offer), Some(code)) = (&body.offer, &body.code) else { return false };
        let is_refused = body.response.as_deref() == Some("accepted") && **code != *REPEATED;
        if !is_refused {
            return false;
        }

        *self.refused.entry(offer.to_string()).or_default().entry(code.to_string()).or_default() += 1;
        true
    }

    fn add_entry(&mut self, body: &CountedBody) -> bool {
        let key = match (body.event.as_deref(), body.reason.as_deref()) {
            (Some(ENTERED), _) => ENTERED,
            (Some("missed"), Some(PROFILING)) => PROFILING,
            _ => return false,
        };
        let Some(journey) = &body.journey else { return false };

        *self.entries.entry(journey.to_string()).or_default().entry(key.to_owned()).or_default() += 1;
        true
    }

    fn add_stage_move(&mut self, body: &CountedBody) -> bool {
        let (Some(from), Some(to)) = (&body.from, &body.to) else { return false };
        let targets = self.stage_moves.entry(from.to_string()).or_default();
        *targets.entry(to.to_string()).or_default() += if body.retracted { -1 } else { 1 };
        true
    }

    /// Prepares stored counts for reading: an outcome's retraction may be counted before the outcome, or without it.
    pub fn normalize(&mut self) {
        // Earlier releases kept a day's first keys, without saying so.
        self.has_dropped_offers |= self.breakdown.len() >= BREAKDOWN_KEYS_MAX && self.has_offers();
        for outcomes in self.outcome_breakdown.values_mut().chain([&mut self.outcomes]) {
            outcomes.retain(|_, count| count.events as i64 > 0);
        }
    }

    fn add_feedback(&mut self, body: &CountedBody) {
        let is_agent = body.by.as_deref() == Some("agent");
        let is_at_desk = body.channel.as_deref() == Some("desk");
        let is_followed = match body.response.as_deref() {
            Some("rejected" | "ignored") if is_agent => false,
            Some("accepted" | "rejected") if is_agent || is_at_desk => true,
            _ => return,
        };
        let Some(offer) = body.offer.as_deref() else { return };
        if self.feedback.len() >= BREAKDOWN_KEYS_MAX && !self.feedback.contains_key(offer) {
            return;
        }
        let count = self.feedback.entry(offer.to_owned()).or_default();
        if is_followed {
            count.followed += 1;
            return;
        }
        let reason = body.reason_code.as_deref().unwrap_or("none");
        let has_room = count.dismissed.len() < REASONS_MAX || count.dismissed.contains_key(reason);
        *count.dismissed.entry(if has_room { reason } else { "other" }.to_owned()).or_default() += 1;
    }

    /// Drops the breakdown keys that would exceed a stored day's limits, before merging into it.
    pub fn trim_to_fit(&mut self, day: &Activity) {
        fn trim<T>(
            added: &mut BTreeMap<String, T>,
            existing: &BTreeMap<String, T>,
            prefix: &str,
            max: usize,
        ) {
            let mut capacity = max.saturating_sub(existing.len());
            added.retain(|name, _| {
                let is_new = name.starts_with(prefix) && !existing.contains_key(name);
                let has_room = !is_new || capacity > 0;
                capacity = capacity.saturating_sub(usize::from(is_new));
                has_room
            });
        }
        // Callers can create run names through request ids, so cap these too. The higher limit keeps offers from crowding them out.
        trim(&mut self.breakdown, &day.breakdown, "origin:campaign:", 2 * BREAKDOWN_KEYS_MAX);
        trim(&mut self.unsent, &day.unsent, "campaign:", BREAKDOWN_KEYS_MAX);
        trim(&mut self.refused, &day.refused, "", BREAKDOWN_KEYS_MAX);
        trim(&mut self.feedback, &day.feedback, "", BREAKDOWN_KEYS_MAX);
        for (offer, count) in &mut self.feedback {
            let Some(existing) = day.feedback.get(offer) else { continue };
            let total: u64 = count.dismissed.values().sum();
            trim(&mut count.dismissed, &existing.dismissed, "", REASONS_MAX);
            let others = total - count.dismissed.values().sum::<u64>();
            if others > 0 {
                *count.dismissed.entry("other".to_owned()).or_default() += others;
            }
        }
    }

    pub fn merge(&mut self, other: &Activity) {
        self.all.merge(&other.all);
        self.has_dropped_offers |= other.has_dropped_offers;
        self.unsent.add_all(&other.unsent);
        self.refused.add_all(&other.refused);
        self.entries.add_all(&other.entries);
        self.stage_moves.add_all(&other.stage_moves);
        for (partner, offers) in &other.leads {
            for (offer, count) in offers {
                let existing =
                    self.leads.entry(partner.clone()).or_default().entry(offer.clone()).or_default();
                (existing.leads, existing.amount) =
                    (existing.leads + count.leads, existing.amount + count.amount);
            }
        }
        for (key, counts) in &other.breakdown {
            self.breakdown.entry(key.clone()).or_default().merge(counts);
        }
        self.withheld.add_all(&other.withheld);
        for (offer, count) in &other.feedback {
            let existing = self.feedback.entry(offer.clone()).or_default();
            existing.followed += count.followed;
            existing.dismissed.add_all(&count.dismissed);
        }
        merge_outcomes(&mut self.outcomes, &other.outcomes);
        for (key, outcomes) in &other.outcome_breakdown {
            merge_outcomes(self.outcome_breakdown.entry(key.clone()).or_default(), outcomes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(metric: &str, first: bool, amount: Option<f64>, total: Option<f64>) -> CountEntry {
        CountEntry {
            metric: metric.into(),
            first,
            amount,
            total,
            probability: Some(0.5),
            ..CountEntry::default()
        }
    }

    #[test]
    fn stored_messages_without_origins_stay_marked_as_legacy() {
        let mut new = GroupCounts::default();
        new.add(&entry("sent", true, None, None));
        assert!(!new.has_legacy_messages());
        for (stored, is_legacy) in
            [(r#"{"n": 1}"#, false), (r#"{"n": 1, "t": {"sent": {"n": 1, "e": 1}}}"#, true)]
        {
            let mut counts: GroupCounts = serde_json::from_str(stored).unwrap();
            counts.merge(&new);
            assert_eq!(counts.has_legacy_messages(), is_legacy, "{stored}");
        }
    }

    #[test]
    fn sum_of_squares_is_per_customer_not_per_event() {
        let mut counts = GroupCounts::default();
        counts.add(&entry("customers", true, None, None));
        counts.add(&entry("customers", true, None, None));
        counts.add(&entry("outcome:purchase", true, Some(10.0), Some(10.0)));
        counts.add(&entry("outcome:purchase", false, Some(20.0), Some(30.0)));
        counts.add(&entry("outcome:purchase", true, Some(5.0), Some(5.0)));
        let purchases = counts.tallies["outcome:purchase"];
        assert_eq!((counts.customers, counts.inverse_probabilities), (2, 4.0));
        assert_eq!((purchases.customers, purchases.events), (2, 3));
        assert_eq!((purchases.sum, purchases.squares), (35.0, 30.0 * 30.0 + 5.0 * 5.0));
        let mut merged = counts.clone();
        merged.merge(&counts);
        assert_eq!((merged.customers, merged.tallies["outcome:purchase"].events), (4, 6));
    }

    #[test]
    fn daily_activity_is_split_by_offer_and_channel() {
        let mut day = Activity::default();
        let shown = vec![OfferShown { offer: "xl".into() }, OfferShown { offer: "s".into() }];
        let decision = CountedBody {
            channel: Some("app".into()),
            offers: shown,
            withheld: vec!["cap".into()],
            ..CountedBody::default()
        };
        assert!(day.add("decision", &decision));
        let response = CountedBody {
            response: Some("accepted".into()),
            offer: Some("xl".into()),
            applied: Some(true),
            ..CountedBody::default()
        };
        assert!(day.add("response", &response));
        assert!(!day.add("response", &CountedBody { applied: Some(false), ..response }));
        assert_eq!((day.all.decisions, day.all.offered, day.all.accepted), (1, 1, 1));
        assert_eq!((day.breakdown["offer:xl"].accepted, day.breakdown["channel:app"].offered), (1, 1));
        assert!(!day.breakdown.contains_key("offer:s"), "only the top offer is credited");
        assert_eq!(day.withheld["cap"], 1);
    }

    #[test]
    fn daily_activity_has_segments_arms_and_payments() {
        let mut day = Activity::default();
        let base = CountedBody {
            segments: vec!["young".into(), "city".into()],
            experiment: Some("push".into()),
            experiment_arm: Some("more".into()),
            ..CountedBody::default()
        };
        let response = CountedBody {
            response: Some("accepted".into()),
            offer: Some("coffee".into()),
            cost: Some(0.5),
            partner: Some("beans".into()),
            partner_pays: Some(2.0),
            ..base.clone()
        };
        assert!(day.add("response", &response) && day.add("response", &response));
        let purchase = CountedBody { outcome: Some("purchase".into()), amount: Some(9.0), ..base };
        assert!(day.add("outcome", &purchase));
        assert_eq!((day.breakdown["segment:city"].accepted, day.breakdown["arm:push/more"].cost), (2, 1.0));
        assert_eq!(day.leads["beans"]["coffee"], LeadCount { leads: 2, amount: 4.0 });
        assert_eq!(day.outcome_breakdown["segment:young"]["purchase"].sum, 9.0);
        let mut merged = day.clone();
        merged.merge(&day);
        assert_eq!(merged.outcome_breakdown["arm:push/more"]["purchase"].events, 2);
    }
}
