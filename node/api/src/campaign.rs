//! Campaign runs: parameters, schedule, progress and reach.

use crate::enums::{EnumStr, RunEndWord, RunStateWord};
use crate::job::ScanAnswer;
use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::origin::MessageTotals;
use crate::scan::{ScanPage, parse_page};
use crate::strict;
use crate::time::Time;
use playbook::arms::BUCKETS;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter, RunParams};
use playbook::channels::PREFERRED;
use playbook::{Name, Playbook};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeMap;

const DEFAULT_PURPOSE: &str = "marketing";
/// Maximum offers that a run can list individually; a use case may have any number.
const OFFERS_MAX: usize = 100;
/// The maximum length of a run's name.
const RUN_BYTES_MAX: usize = 64;
/// The maximum length of a segment rule.
pub(crate) const SEGMENT_BYTES_MAX: usize = 16 << 10;

/// A campaign to run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CampaignBody {
    /// Names the run: 1 to 64 letters, digits, dots, dashes or underscores. The same name with the same audience, channel and offers edits
    /// the run: a field that is left out stays as it was, and a change takes effect or is refused.
    pub run: String,
    /// Its display name: any text of up to 128 bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub title: Option<String>,
    /// Only customers who match this rule; default: all.
    pub segment: Option<String>,
    /// Only customers of this audience of the playbook, besides `segment`.
    #[schemars(length(min = 1, max = 128))]
    pub audience: Option<Name>,
    /// The channel to send by, or `preferred`. Required unless `journey` is given.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Option<Name>,
    /// Enter the customers into this journey instead of sending them an offer.
    #[schemars(length(min = 1, max = 128))]
    pub journey: Option<Name>,
    /// The purpose of the messages; default: marketing.
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Option<Name>,
    /// The offers to send. Customers who qualify for none are not contacted. Default: the best offer for each
    /// customer.
    pub offers: Option<Vec<Name>>,
    /// The use case whose offers to send, instead of `offers`.
    #[schemars(length(min = 1, max = 128))]
    pub use_case: Option<Name>,
    /// Maximum customers evaluated per second; default: 100.
    #[serde(default, deserialize_with = "strict::integer")]
    pub rate: Option<u32>,
    /// When it begins: RFC 3339, or without an offset as local time in the playbook's zone. At once if
    /// omitted.
    pub start: Option<String>,
    /// When the run ends and cancels its deferred messages, in the same format as `start`. A date without a time includes that whole day.
    pub end: Option<String>,
    /// Repeat at this interval from `start`, by the calendar of the playbook's zone: `day`, `week`, `month`, `3 months`, `14d`, `6h`.
    pub every: Option<String>,
    /// The maximum number of billable message parts.
    #[serde(default, deserialize_with = "strict::integer")]
    pub budget: Option<u64>,
    /// Instead of `budget`: the most to spend on messages, in the tenant's currency. It is converted to parts at the channel's `cost`.
    /// Raising either continues a run that has spent its budget.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budget_amount: Option<f64>,
    /// Spend the budget on the customers with the highest priority. Each round then reads all customers twice.
    pub best_first: Option<bool>,
    /// The share of the eligible customers to withhold as the run's own control group, at most 0.5; default: 0. They are the same in
    /// every round. It can't be changed once customers have been evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_share: Option<f64>,
    /// Times of day at which customers are evaluated, in the playbook's zone, such as `09:00-18:00`; default: all day.
    pub hours: Option<Vec<String>>,
    /// Days on which these hours begin: mon, tue, wed, thu, fri, sat, sun; default: every day.
    pub days: Option<Vec<String>>,
    /// Start after this page of customers: a `next_cursor` of `GET /v1/customers`.
    pub after: Option<String>,
    /// Also reach customers without consent to profiling: the audience, the offers' rules and the texts read their tags. Only for
    /// service and regulatory messages.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notice: bool,
    /// Its goal in reports: one of the playbook's `outcomes`, or `accepted`. Default: derived from what it sends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub outcome: Option<Name>,
}

/// A request to estimate a campaign's reach.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReachBody {
    /// Only customers who match this rule; default: all.
    pub segment: Option<String>,
    /// Only customers of this audience of the playbook, besides `segment`.
    #[schemars(length(min = 1, max = 128))]
    pub audience: Option<Name>,
    /// The channel to send by, or `preferred`.
    #[schemars(length(min = 1, max = 128))]
    pub channel: Name,
    /// The purpose of the messages; default: marketing.
    #[schemars(length(min = 1, max = 128))]
    pub purpose: Option<Name>,
    /// The offers to send; default: the best offer for each customer.
    pub offers: Option<Vec<Name>>,
    /// The use case whose offers to send, instead of `offers`.
    #[schemars(length(min = 1, max = 128))]
    pub use_case: Option<Name>,
    /// Count who would enter this journey, instead of who would get an offer.
    #[schemars(length(min = 1, max = 128))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub journey: Option<Name>,
    /// The name of the run, which selects its control group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The share that the run withholds as its own control group, at most 0.5; default: 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_share: Option<f64>,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// Count as for a campaign with `notice`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notice: bool,
    /// If the rule requires a list, read only its members, as a count always does. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lists_only: bool,
}

/// Options for submitting a campaign.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CampaignQuery {
    /// Only validate it and return warnings; start nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// Never edit a run: if one of this name exists with other settings, fail with `run_taken`. Repeating the request is safe.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub create_only: bool,
    /// Replace all settings of an existing run that has not started, including its audience and offers. Omitted fields get their defaults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
    /// Start it despite the faults that the launch check finds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// A campaign's audience and decision request, validated as far as possible without a playbook.
#[derive(Clone, Debug)]
pub struct CampaignTargeting {
    /// The audience that `segment` includes.
    pub audience: Option<Name>,
    /// The rule that picks customers.
    pub segment: Option<String>,
    /// The journey that customers enter instead of getting an offer.
    pub journey: Option<Name>,
    /// The decision request for each customer.
    pub request: DecisionRequest,
    /// See [`CampaignBody::notice`].
    pub is_notice: bool,
}

/// Combines an audience and a segment rule into one rule that requires both.
pub fn audience_rule(audience: Option<&str>, segment: Option<&str>) -> Option<String> {
    match (audience, segment) {
        (Some(audience), Some(segment)) => Some(format!("in_audience('{audience}') && ({segment})")),
        (Some(audience), None) => Some(format!("in_audience('{audience}')")),
        (None, segment) => segment.map(str::to_owned),
    }
}

/// The price of a message part, unless it is free. For the preferred channel, the highest.
pub fn part_cost(playbook: &Playbook, channel: &str) -> Option<f64> {
    let costs = playbook.results.contact_costs.iter();
    let costs =
        costs.filter(|(id, _)| ***id == *channel || (channel == PREFERRED && playbook.adapter(id).is_some()));
    costs.map(|(_, cost)| *cost).reduce(f64::max).filter(|cost| *cost > 0.0)
}

struct TargetingFields {
    segment: Option<String>,
    audience: Option<Name>,
    channel: Name,
    purpose: Option<Name>,
    offers: Option<Vec<Name>>,
    use_case: Option<Name>,
}

impl TargetingFields {
    fn validate(self) -> Result<CampaignTargeting, FieldError> {
        limits::check_name("channel", &self.channel, NAME_BYTES_MAX)?;
        limits::check_optional_name("purpose", self.purpose.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("use_case", self.use_case.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("audience", self.audience.as_deref(), NAME_BYTES_MAX)?;
        if self.audience.as_ref().is_some_and(|id| id.contains(['\'', '\\'])) {
            return Err(FieldError::new(
                "bad_campaign",
                "audience must be the id of an audience, without quotes",
            ));
        }
        if let Some(segment) = &self.segment {
            limits::check_name("segment", segment, SEGMENT_BYTES_MAX)?;
        }
        let offer_filter = match (self.offers, self.use_case) {
            (None, None) => None,
            (Some(_), Some(_)) => {
                let detail = "offers and use_case are both set; specify only one of them";
                return Err(FieldError::new("bad_campaign", detail));
            }
            (None, Some(id)) => Some(OfferFilter::UseCase(id)),
            (Some(ids), None) => {
                if !(1..=OFFERS_MAX).contains(&ids.len()) {
                    let detail =
                        format!("offers must name 1 to {OFFERS_MAX}; omit it for all, or name a use_case");
                    return Err(FieldError::new("bad_campaign", detail));
                }
                for (ix, id) in ids.iter().enumerate() {
                    limits::check_name(&format!("offers[{ix}]"), id, NAME_BYTES_MAX)?;
                }
                Some(OfferFilter::Offers(ids))
            }
        };
        let request = DecisionRequest {
            purpose: Some(self.purpose.unwrap_or_else(|| DEFAULT_PURPOSE.into())),
            limit: 1,
            delivery: Delivery::Outbox,
            offer_filter,
            ..DecisionRequest::new(self.channel, Direction::Outbound)
        };
        let segment = audience_rule(self.audience.as_deref(), self.segment.as_deref());
        Ok(CampaignTargeting { audience: self.audience, segment, journey: None, request, is_notice: false })
    }
}

impl CampaignBody {
    /// `control_share` in hash buckets.
    pub fn control_buckets(&self) -> Result<Option<u16>, FieldError> {
        match self.control_share {
            Some(share) if share != 0.0 && !(0.0001..=0.5).contains(&share) => {
                let detail = format!(
                    "control_share is {share}; write 0.0001 to 0.5, such as 0.1 for 10 %, or 0 for no control group"
                );
                Err(FieldError::new("bad_campaign", detail))
            }
            share => Ok(share.map(|share| (share * BUCKETS as f64).round() as u16)),
        }
    }

    /// Validates the body and returns its targeting.
    pub fn targeting(&self) -> Result<CampaignTargeting, FieldError> {
        let is_allowed = |ch: char| ch.is_ascii_alphanumeric() || "-_.".contains(ch);
        if !(1..=RUN_BYTES_MAX).contains(&self.run.len()) || !self.run.chars().all(is_allowed) {
            let detail =
                format!("run must be 1 to {RUN_BYTES_MAX} letters, digits, dots, dashes or underscores");
            return Err(FieldError::new("bad_campaign", detail));
        }
        let CampaignBody { segment, audience, channel, journey, purpose, offers, use_case, .. } =
            self.clone();
        limits::check_optional_name("title", self.title.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("outcome", self.outcome.as_deref(), NAME_BYTES_MAX)?;
        limits::check_optional_name("journey", journey.as_deref(), NAME_BYTES_MAX)?;
        if self.budget_amount.is_some_and(|amount| amount <= 0.0 || self.budget.is_some()) {
            return Err(FieldError::new(
                "bad_campaign",
                "budget_amount must be above 0, and can't be combined with budget",
            ));
        }
        let has_budget = self.budget.is_some() || self.budget_amount.is_some();
        let has_send_options =
            offers.is_some() || use_case.is_some() || has_budget || self.best_first == Some(true);
        if journey.is_some() && has_send_options {
            let detail = "a journey sends its own messages; omit offers, use_case, budget and best_first";
            return Err(FieldError::new("bad_campaign", detail));
        }
        let Some(channel) = channel.or_else(|| journey.as_ref().map(|_| PREFERRED.into())) else {
            return Err(FieldError::new(
                "bad_campaign",
                "channel is missing; name a channel, or a journey to enter",
            ));
        };
        Ok(CampaignTargeting {
            is_notice: self.notice,
            journey,
            ..TargetingFields { segment, audience, channel, purpose, offers, use_case }.validate()?
        })
    }
}

impl ReachBody {
    /// A campaign run for the same audience and offers, with the default schedule.
    pub fn into_campaign(self, run: String) -> CampaignBody {
        let ReachBody { journey, notice, segment, audience, channel, purpose, offers, use_case, .. } = self;
        CampaignBody {
            run,
            segment,
            audience,
            channel: Some(channel),
            notice,
            journey,
            purpose,
            offers,
            use_case,
            ..CampaignBody::default()
        }
    }

    /// Validates the body, and returns its targeting and the page of customers to scan.
    pub fn validate(self) -> Result<(CampaignTargeting, ScanPage), FieldError> {
        let page = parse_page(self.limit, self.cursor.as_ref())?;
        // Without a name, the control group has the right size but other members.
        let run = self.run.clone().unwrap_or_else(|| "unnamed".to_owned());
        let control_share = self.control_share;
        let campaign = CampaignBody { control_share, ..self.into_campaign(run) };
        let mut targeting = campaign.targeting()?;
        let control_buckets = campaign.control_buckets()?.unwrap_or(0);
        let run_params = RunParams {
            audience: audience_rule(campaign.audience.as_deref(), campaign.segment.as_deref())
                .map(Name::from),
            run: campaign.run.into(),
            control_buckets,
            is_notice: campaign.notice,
            ..RunParams::default()
        };
        targeting.request.run = Some(Box::new(run_params));
        Ok((targeting, page))
    }
}

/// A campaign run and its progress.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignAnswer {
    /// Its name.
    pub run: String,
    /// Its display name; null: it has none.
    pub title: Option<String>,
    /// Whether the run is archived, which hides it from default lists.
    #[serde(default)]
    pub archived: bool,
    /// running, waiting (for its start, its hours, its channel or the release of a hold), paused or ended.
    #[schemars(with = "RunStateWord")]
    pub state: EnumStr,
    /// Why it has ended: done, time, budget or stopped.
    #[schemars(with = "Option<RunEndWord>")]
    pub ended_by: Option<EnumStr>,
    /// The node that starts its rounds. All nodes do the work.
    pub node: String,
    /// The problem that blocks the run; null if there is none.
    pub trouble: Option<CampaignTrouble>,
    /// Only customers who match this rule.
    pub segment: Option<String>,
    /// Only customers of this audience.
    pub audience: Option<Name>,
    /// The journey that it enters its customers into.
    pub journey: Option<Name>,
    /// The channel to send by.
    pub channel: Name,
    /// The purpose of the messages.
    pub purpose: Name,
    /// Whether it also reaches customers without consent to profiling.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub notice: bool,
    /// The offers that the run sends.
    pub offers: Option<Vec<Name>>,
    /// The use case whose offers the run sends.
    pub use_case: Option<Name>,
    /// Maximum customers evaluated per second.
    pub rate: u32,
    /// When it ends at the latest.
    pub end: Option<Time>,
    /// The interval between rounds in seconds; null if the run does not repeat, or repeats by months.
    pub every_s: Option<i64>,
    /// The interval in words, such as `minute`, `7 days` or `month`.
    pub every: Option<String>,
    /// The planned start of its first round.
    pub start: Option<Time>,
    /// The planned start of the next round that has not begun; null: there is none.
    pub next_start: Option<Time>,
    /// Times of day at which the run is active; empty: all day.
    #[serde(default)]
    pub hours: Vec<String>,
    /// Days on which the run is active; empty: every day.
    #[serde(default)]
    pub days: Vec<String>,
    /// Whether the budget goes to the customers with the highest priority.
    #[serde(default)]
    pub best_first: bool,
    /// True during the pass that ranks the customers for `best_first`; `progress` is then of that pass.
    #[serde(default)]
    pub ranking: bool,
    /// Whether its decided messages were cancelled when it was ended.
    #[serde(default)]
    pub cancelled: bool,
    /// The hold that it waits for.
    pub held_by: Option<String>,
    /// Why it can't send now without losing messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<CampaignWait>,
    /// The id of the current pass's job, for `GET /v1/jobs/{id}`.
    pub job: Option<String>,
    /// The maximum number of billable message parts.
    pub budget: Option<u64>,
    /// The budget in the tenant's currency, if it was set that way.
    pub budget_amount: Option<f64>,
    /// Whether it has spent its budget, and a higher one would continue it.
    #[serde(default)]
    pub resumable: bool,
    /// The creation time.
    pub created_at: Time,
    /// The current round, from 1.
    pub round: u32,
    /// When this round begins, or began.
    pub round_at: Time,
    /// The fraction of all customers that this round has scanned, 0 to 1; null if unknown.
    pub progress: Option<f64>,
    /// The total number of customers, extrapolated from `progress`.
    pub customers_total: Option<u64>,
    /// Customers evaluated per minute of the latest round, not counting the time that it has waited.
    pub asked_per_minute: u64,
    /// Customer counts across all rounds.
    pub counts: CampaignCounts,
    /// True if the run selects by a private tag that the caller may not see: its figures are rounded, and small ones are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounded: bool,
    /// Its messages across all rounds, with their receipts, responses and cost. For a journey: those to the customers that it entered.
    #[serde(default)]
    pub messages: MessageTotals,
    /// Whether the run started before origins were recorded. If so, `messages` omits its earlier messages.
    #[serde(default)]
    pub legacy: bool,
    /// The share of the eligible customers in its own control group.
    #[serde(default)]
    pub control_share: f64,
    /// The goal that was set for it. Its report also has a derived one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Name>,
    /// Messages of all campaigns that are queued for the channel's gateway, as seen by this node.
    pub waiting: usize,
    /// Its problems under the active playbook, until it has ended. Advice on its settings is returned only when it is started.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<CampaignWarning>,
}

/// Explains `rounded` in a run and its report.
pub const ROUNDING_NOTICE: &str = "Some figures are rounded, and small ones show as 0, because the campaign selects by a private attribute.";

/// Customer counts of a campaign, by result.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct CampaignCounts {
    /// Customers scanned.
    pub walked: u64,
    /// Scanned customers whose tags the segment may not read, because they have not consented to profiling.
    pub not_looked_at: u64,
    /// Segment members who were evaluated: the sum of `delivered`, `entered`, `deferred`, `nothing`, `refused` and `failed`.
    pub asked: u64,
    /// Customers whose message was handed to the channel. For receipts, see `messages.delivered`.
    pub delivered: u64,
    /// Customers entered into the run's journey.
    #[serde(default)]
    pub entered: u64,
    /// Customers who are evaluated again when quiet hours end.
    pub deferred: u64,
    /// Customers with no offer that is eligible and may be sent.
    pub nothing: u64,
    /// Customers whose decision request was rejected.
    pub refused: u64,
    /// Customers whose decision failed.
    pub failed: u64,
    /// Billable message parts, including short links. A deferred message counts with its expected parts.
    pub parts: u64,
    /// The number of customers who got no immediate message, by reason code.
    pub reasons: BTreeMap<String, u64>,
}

/// A problem that blocks a campaign.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignTrouble {
    /// A description of the problem.
    pub why: String,
    /// When the problem began.
    pub since: Time,
}

/// A run's wait for its channel.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignWait {
    /// `quiet_hours` that its messages would not outlast, or `gateway_down`, as the responding node sees it.
    pub reason: EnumStr,
    /// When the quiet hours end, or the gateway is tried again.
    pub until: Time,
}

impl CampaignWait {
    /// The words between "waiting for" and the time.
    pub fn describe(&self) -> &'static str {
        if self.reason == "gateway_down" {
            "its gateway, which is down; next attempt"
        } else {
            "quiet hours, which end"
        }
    }
}

/// A warning about a campaign.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignWarning {
    /// Advice: `no_control_group`, `no_outcome`, `faster_than_gateway`, `below_rate`. Problems: `cannot_send`, `offer_unavailable`, `cap_collision`, `price_increase`,
    /// `skips_customers`, `needs_approval`, `messages_refused`.
    pub code: EnumStr,
    /// The warning, with advice.
    pub text: String,
}

impl CampaignAnswer {
    /// Whether the active playbook lacks something without which the run reaches nobody.
    pub fn cannot_send(&self) -> bool {
        self.warnings.iter().any(|warning| warning.code == "cannot_send")
    }
}

/// Selects a page of campaign runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CampaignsQuery {
    /// The number of runs, 1 to 200; default: 200, which includes all that have not ended.
    #[schemars(range(min = 1, max = 200))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// A page of campaign runs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignsAnswer {
    /// The newest first.
    pub campaigns: Vec<CampaignAnswer>,
    /// Cursor of the next page; absent: this was the last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// Customers for whom a run could not make a decision.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CampaignRejects {
    /// The first 1,000 such customers.
    pub rejects: Vec<CampaignReject>,
}

/// A customer for whom a run could not make a decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CampaignReject {
    /// The customer's id.
    pub customer: String,
    /// The error code.
    pub code: String,
    /// The error message.
    pub detail: String,
}

/// A campaign's reach within one page of customers. Sum all pages for the total.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ReachPage {
    /// Customers scanned for this page.
    pub walked: usize,
    /// Scanned customers whose tags the segment may not read, because they have not consented to profiling.
    pub not_looked_at: u64,
    /// Customers in the segment.
    pub customers: u64,
    /// Segment members who pass the rules of at least one offer, regardless of consent.
    pub could_get: u64,
    /// Customers in `could_get` who would get an offer now if its use case were fully rolled out.
    pub would_get: u64,
    /// Customers in `would_get` who get an offer now.
    pub gets_now: u64,
    /// The other segment members, by exclusion code. Each counts once, for the offer that passed the most checks.
    pub out: BTreeMap<String, u64>,
    /// Billable message parts for the customers in `gets_now`.
    pub parts: u64,
    /// Customers in `out` who get the message after a wait, by the same code: `quiet_hours` or `best_hour`.
    #[serde(default)]
    pub later: BTreeMap<String, u64>,
    /// Billable message parts for the customers in `later`.
    #[serde(default)]
    pub later_parts: u64,
    /// Some customers of the segment, at most 10; none if the segment reads a private tag that the caller may not see.
    pub examples: Vec<SegmentExample>,
    /// True if the counts depend on a private tag that the caller may not see: they are rounded to tens, and small ones are 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rounded: bool,
    /// Whether the page has only the members of the lists that the rule requires.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lists_only: bool,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// The reach of a campaign among all customers. It is exact once its job is complete.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReachCountAnswer {
    /// The job, whose id is also that of the count.
    pub job: ScanAnswer,
    /// The counts so far, without examples. Null for rounded counts that are not complete.
    pub reach: Option<ReachPage>,
}

/// A pseudonymised sample customer of a segment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct SegmentExample {
    /// The pseudonym that logs use.
    pub pseudonym: String,
    /// The tags that the segment's rule reads, without private tags; `string` tags only for callers who may list customers.
    pub tags: BTreeMap<Name, Json>,
}

impl ReachPage {
    /// Adds the counts of the next page, and its examples up to `examples_max`.
    pub fn add(&mut self, page: &ReachPage, examples_max: usize) {
        self.walked += page.walked;
        self.not_looked_at += page.not_looked_at;
        self.customers += page.customers;
        self.could_get += page.could_get;
        self.would_get += page.would_get;
        self.gets_now += page.gets_now;
        self.parts += page.parts;
        self.later_parts += page.later_parts;
        self.rounded |= page.rounded;
        self.lists_only |= page.lists_only;

        for (code, count) in &page.later {
            *self.later.entry(code.clone()).or_default() += count;
        }
        for (code, count) in &page.out {
            *self.out.entry(code.clone()).or_default() += count;
        }

        self.examples.extend(page.examples.iter().cloned());
        self.examples.truncate(examples_max);
    }

    /// The customers who get no message, neither now nor later, by reason code.
    pub fn excluded(&self) -> BTreeMap<String, u64> {
        let mut excluded = self.out.clone();
        for (code, count) in &mut excluded {
            *count = count.saturating_sub(self.later.get(code).copied().unwrap_or(0));
        }
        excluded.retain(|_, count| *count > 0);
        excluded
    }
}
