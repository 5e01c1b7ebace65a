//! Preflights: request, progress and findings.

use crate::enums::{EnumStr, FindingWord, PreflightStateWord};
use crate::playbook::{HasPlaybookFiles, PlaybookFile};
use crate::strict;
use crate::time::Time;
use engine::forecast::calendar::CalendarOverlap;
use engine::forecast::coverage::{CoverageReport, Disparity, Exclusion, Group, TagGroups};
use engine::forecast::preflight::{Finding, OfferCount};
use playbook::{Name, Playbook};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A playbook to simulate on the stored customers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PreflightQuestion {
    /// Its files.
    #[serde(deserialize_with = "strict::objects")]
    pub files: Vec<PlaybookFile>,
    /// Scan this many customers at most. If omitted, 100,000, or all if `reach_min` is given. The report says
    /// whether all were scanned.
    #[serde(default, deserialize_with = "strict::integer")]
    pub customers_max: Option<u64>,
    /// Scan this many customers per second at most; default: 2000.
    #[serde(default, deserialize_with = "strict::integer")]
    pub customers_per_second: Option<u32>,
    /// Fail when messages with some offer would reach fewer customers.
    #[serde(default, deserialize_with = "strict::integer")]
    pub reach_min: Option<u64>,
    /// Fail when more offers than this are never shown although customers qualify for them.
    #[serde(default, deserialize_with = "strict::integer")]
    pub starved_max: Option<u64>,
    /// Fail when decisions take longer than this on average, in microseconds.
    #[serde(default, deserialize_with = "strict::integer")]
    pub decision_us_max: Option<u64>,
    /// Look for disparities by this tag; default: by the tags that models may not use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compare_by: Option<Name>,
}

impl HasPlaybookFiles for PreflightQuestion {
    fn files(&self) -> &[PlaybookFile] {
        &self.files
    }
}

/// Selects the preflight to show.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PreflightQuery {
    /// Show the preflight of the last activation, even if this node has run another since.
    #[serde(default)]
    pub activation: bool,
    /// Show the last preflight with `compare_by`, even if others have run since, unless one is running.
    #[serde(default)]
    pub comparison: bool,
}

/// The progress of a preflight, and what it found.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PreflightAnswer {
    /// Its id.
    pub preflight: String,
    /// The playbook being checked.
    pub playbook: Name,
    /// walking (in progress), done, stopped or failed.
    #[schemars(with = "PreflightStateWord")]
    pub state: EnumStr,
    /// Why it failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Customers scanned so far.
    pub customers: u64,
    /// Scanned customers whose state could not be read.
    pub unreadable: u64,
    /// The report, once the preflight is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<PreflightReport>,
    /// With `comparison`: when it ended. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<Time>,
}

/// The results of a preflight.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PreflightReport {
    /// Whether nothing was found that should keep the playbook from becoming active.
    pub passed: bool,
    /// Whether every stored customer was scanned.
    pub complete: bool,
    /// Decisions taken: one for each customer and channel, as an inbound request.
    pub decisions: u64,
    /// Decisions without any offer.
    pub empty_decisions: u64,
    /// The mean time of a decision, in microseconds.
    pub decision_us_mean: f64,
    /// The longest mean time of one customer's decisions, in microseconds.
    pub decision_us_max: f64,
    /// The findings, most severe first.
    pub findings: Vec<FindingAnswer>,
    /// Every offer, by id.
    pub offers: Vec<OfferAnswer>,
    /// Overlaps between exclusive calendar entries and other marketing, by number of customers.
    pub calendar: Vec<CalendarMeetingAnswer>,
    /// Customers who get no relevant offer.
    #[serde(default)]
    pub underserved: UnderservedAnswer,
    /// Offer rates by the groups of each tag with `learn: false` that the caller may see.
    #[serde(default)]
    pub bias: Vec<TagGroupsAnswer>,
}

/// Customers to whom no channel shows an offer of the kind `offer` or `retention`, other than a service message.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UnderservedAnswer {
    /// The number of underserved customers.
    pub customers: u64,
    /// The customers, grouped by the exclusion reason of the offers that passed the most checks.
    pub reasons: Vec<UnderservedReason>,
    /// The 50 most frequent combinations of offer and exclusion reason.
    pub rules: Vec<UnderservedRule>,
}

/// Underserved customers with the same reason.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnderservedReason {
    /// The reason's code.
    pub code: String,
    /// The number of customers.
    pub customers: u64,
}

/// One reason that excludes underserved customers from one offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnderservedRule {
    /// The offer's id.
    pub offer: Name,
    /// The reason's code.
    pub code: EnumStr,
    /// The rule's text; null if the reason is not one of the offer's rules.
    pub rule: Option<String>,
    /// The number of customers.
    pub customers: u64,
}

/// Offer rates by the groups of one tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagGroupsAnswer {
    /// The tag's id.
    pub tag: Name,
    /// Its most common values, or bands of a number.
    pub groups: Vec<TagGroupAnswer>,
    /// Offers that one group gets at less than four fifths of another's rate, with statistical significance.
    pub disparities: Vec<DisparityAnswer>,
}

/// Customers with the same value of a tag.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TagGroupAnswer {
    /// The value or band, or `(other)`; null: the tag is missing, or the customer has not consented to profiling.
    pub value: Option<String>,
    /// The number of customers.
    pub customers: u64,
    /// Customers in the group who get no relevant offer.
    pub underserved: u64,
    /// The same offers for every group, 20 at most: those with a disparity, then the most shown.
    pub offers: Vec<OfferRateAnswer>,
}

/// The rates at which a group gets an offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferRateAnswer {
    /// The offer's id.
    pub offer: Name,
    /// The share to whom some channel shows it.
    pub shown: f64,
    /// The share for whom it ranks first in some channel.
    pub first: f64,
}

/// An offer that one group gets far more rarely than another.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DisparityAnswer {
    /// The offer's id.
    pub offer: Name,
    /// The compared rate: `shown` or `first`.
    pub measure: EnumStr,
    /// The group with the lowest rate.
    pub lowest: String,
    /// Its rate.
    pub lowest_rate: f64,
    /// The group with the highest rate.
    pub highest: String,
    /// Its rate.
    pub highest_rate: f64,
}

/// An overlap of two marketing activities that target the same customers on the same days.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CalendarMeetingAnswer {
    /// The exclusive entry of the calendar.
    pub campaign: Name,
    /// The other entry; null: business as usual, which is marketing that belongs to no campaign.
    pub other: Option<Name>,
    /// Whether the offers of `other` are suppressed for these customers; otherwise they get both.
    pub rests: bool,
    /// The start of the overlap.
    pub from: Time,
    /// The end of the overlap, exclusive.
    pub to: Time,
    /// The number of customers targeted by both.
    pub customers: u64,
}

/// A finding.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FindingAnswer {
    /// fail, warn or note.
    #[schemars(with = "FindingWord")]
    pub severity: EnumStr,
    /// The kind of finding.
    pub code: EnumStr,
    /// The offer it is about.
    pub offer: Option<Name>,
    /// The finding, with advice.
    pub text: String,
    /// In a list that is cut: how many findings have this severity and code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<usize>,
}

/// The preflight counts of one offer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OfferAnswer {
    /// The offer's id.
    pub offer: Name,
    /// Customers who pass the offer's rules and product relations, and whose usage matches the offer.
    pub audience: u64,
    /// Customers for whom its eligible rule holds.
    pub eligible: u64,
    /// Customers for whom its applicable rule holds.
    pub applicable: u64,
    /// Customers for whom its suitable rule holds.
    pub suitable: u64,
    /// Decisions that list it.
    pub shown: u64,
    /// Decisions in which it has the highest priority.
    pub first: u64,
    /// Customers for whom the offer's value or plan is not a finite number, so that decisions drop it.
    pub not_finite: u64,
    /// Customers who would get it in a message now, if its use case were fully rolled out.
    pub would_get: u64,
    /// Customers who get it in a message now.
    pub gets_now: u64,
}

impl FindingAnswer {
    /// Converts a finding to its API form.
    pub fn from_finding(finding: &Finding) -> Self {
        FindingAnswer {
            total: None,
            severity: finding.severity.as_str().into(),
            code: finding.code.into(),
            offer: finding.offer.clone(),
            text: finding.text.clone(),
        }
    }
}

impl UnderservedAnswer {
    /// Converts a coverage report to its API form.
    pub fn from_report(report: &CoverageReport) -> Self {
        let reason = |(code, customers)| UnderservedReason { code, customers };
        let rule = |Exclusion { offer, code, rule, customers }| UnderservedRule {
            offer,
            code: code.into(),
            rule,
            customers,
        };
        UnderservedAnswer {
            customers: report.reasons.iter().map(|(_, customers)| customers).sum(),
            reasons: report.reasons.iter().cloned().map(reason).collect(),
            rules: report.rules.iter().cloned().map(rule).collect(),
        }
    }
}

impl TagGroupsAnswer {
    /// Converts a tag's group counts to rates.
    pub fn from_groups(tag: &TagGroups) -> Self {
        let group = |(value, group): &(Option<String>, Group)| {
            let rate = |offer: &Name| {
                let counts = group.offers.get(offer).copied().unwrap_or_default();
                let [shown, first] = counts.map(|count| count as f64 / group.customers as f64);
                OfferRateAnswer { offer: Name::clone(offer), shown, first }
            };
            let customers = group.customers;
            let underserved = group.underserved;
            TagGroupAnswer {
                value: value.clone(),
                customers,
                underserved,
                offers: tag.offers.iter().map(rate).collect(),
            }
        };
        let disparity = |Disparity { offer, measure, lowest, highest }| DisparityAnswer {
            offer,
            measure: measure.into(),
            lowest: lowest.0,
            lowest_rate: lowest.1,
            highest: highest.0,
            highest_rate: highest.1,
        };
        TagGroupsAnswer {
            tag: Name::clone(&tag.tag),
            groups: tag.groups.iter().map(group).collect(),
            disparities: tag.disparities.iter().cloned().map(disparity).collect(),
        }
    }
}

impl OfferAnswer {
    /// Converts an offer's counts to their API form.
    pub fn new(offer: &Name, count: &OfferCount) -> Self {
        let [eligible, applicable, suitable] = count.rule_matches;
        OfferAnswer {
            offer: Name::clone(offer),
            audience: count.eligible,
            eligible,
            applicable,
            suitable,
            shown: count.shown,
            first: count.first,
            not_finite: count.not_finite,
            would_get: count.would_get,
            gets_now: count.gets_now,
        }
    }
}

impl CalendarMeetingAnswer {
    /// Converts a calendar overlap, resolving its entries' names in `playbook`.
    pub fn new(overlap: &CalendarOverlap, playbook: &Playbook) -> Self {
        let name = |ix: usize| Name::clone(&playbook.calendar[ix].id);
        CalendarMeetingAnswer {
            campaign: name(overlap.entry),
            other: overlap.other.map(name),
            rests: overlap.other.is_none_or(|other| !playbook.calendar[other].exclusive),
            from: Time(overlap.from),
            to: Time(overlap.to),
            customers: overlap.customers,
        }
    }
}
