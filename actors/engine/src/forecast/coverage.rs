//! A playbook's coverage: its underserved customers, and how evenly its offers reach groups defined by tags that no model may read.
//!
//! Part of a preflight. A tag with `learn: false` can still influence offers through rules or correlated tags.

use crate::decision::reasons::main_reason::{NO_OFFER, PROFILING, main_reason};
use crate::decision::reasons::reason::ExclusionReason;
use crate::decision::{DecisionEnv, decide};
use crate::effects::{Basis, Decision, Item};
use crate::forecast::offer_screen::{Cause, OfferScreen, cause, simulated_env};
use crate::state::{Customer, Revision};
use learning::active::PlaybookState;
use playbook::affinity::tag_as_f64;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::sort::SharedSort;
use playbook::index::bits::Bits;
use playbook::lawful::is_service;
use playbook::offer::{Offer, OfferKind};
use playbook::{Name, Playbook, Tag, TagKind, TagNumber, TagValue, Timestamp};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of tags compared, taken in id order.
const TAGS_MAX: usize = 16;
/// The maximum number of distinct offers, and of values per tag, to count. The first ones seen are kept.
const COUNTED_MAX: usize = 256;
/// Report limits: values per tag, offers per tag, and rules.
const GROUPS_MAX: usize = 10;
const OFFERS_MAX: usize = 20;
const RULES_MAX: usize = 50;
/// The approximate number of equally populated bands for a numeric tag.
const BANDS: u64 = 5;
/// Smaller groups are not compared, and rarer text values are hidden because they might identify a customer.
const GROUP_MIN: u64 = 20;
/// Two rates are a disparity if their ratio is below this (the four-fifths rule) and they differ by more than `STANDARD_ERRORS_MIN`
/// standard errors.
const RATIO_MIN: f64 = 0.8;
const STANDARD_ERRORS_MIN: f64 = 3.0;
/// The name of the group that collects all remaining values.
pub const OTHER: &str = "(other)";

/// Accumulates a coverage report one customer at a time.
pub struct Coverage {
    active: PlaybookState,
    revision: Revision,
    requests: Vec<DecisionRequest>,
    customers: u64,
    reasons: BTreeMap<String, u64>,
    /// The offers that count as serving a customer.
    relevant: Bits,
    /// For each reason, the underserved customers by offer index.
    rules: BTreeMap<Cause, Vec<u64>>,
    offers: BTreeSet<Name>,
    groups: Vec<(TagNumber, BTreeMap<GroupKey, Group>)>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct CoverageReport {
    /// Underserved customers by the reason that excluded the offers that passed the most stages, largest count first.
    pub reasons: Vec<(String, u64)>,
    /// The reasons that exclude each offer for underserved customers, largest count first.
    pub rules: Vec<Exclusion>,
    /// One entry per tag with `learn: false`.
    pub tags: Vec<TagGroups>,
}

/// A reason that excludes an offer for underserved customers.
#[derive(Clone, Debug, PartialEq)]
pub struct Exclusion {
    pub offer: Name,
    pub code: &'static str,
    /// The rule's text, if the reason is one of the offer's rules.
    pub rule: Option<String>,
    pub customers: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct TagGroups {
    pub tag: Name,
    /// By value or band; `None`: the tag is missing, or the customer has not consented to profiling.
    pub groups: Vec<(Option<String>, Group)>,
    /// The offers to report: those with uneven rates first, then the most shown.
    pub offers: Vec<Name>,
    pub disparities: Vec<Disparity>,
}

/// Customers with the same value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    pub customers: u64,
    /// The number of customers without a relevant offer.
    pub underserved: u64,
    /// Per offer: the number of customers who see it in some channel, and the number for whom it ranks first in some channel.
    pub offers: BTreeMap<Name, [u64; 2]>,
}

/// An offer that one group gets far more rarely than another.
#[derive(Clone, Debug, PartialEq)]
pub struct Disparity {
    pub offer: Name,
    /// `shown` or `first`.
    pub measure: &'static str,
    /// The group with the lowest rate, and that rate.
    pub lowest: (String, f64),
    /// The group with the highest rate, and that rate.
    pub highest: (String, f64),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum GroupKey {
    /// Rounded down to two significant digits, in millionths.
    Number(i128),
    Value(String),
    Other,
    Unknown,
}

/// The first item with the highest priority. Exploration may have put another before it.
pub(super) fn best_item(decision: &Decision) -> Option<&Item> {
    decision.items.iter().rev().max_by(|a, b| a.priority.total_cmp(&b.priority))
}

impl Coverage {
    /// Compares the groups of this tag alone. Call it before adding customers.
    pub(super) fn compare_by(&mut self, tag: TagNumber) {
        self.groups = [(tag, BTreeMap::new())].into_iter().collect();
    }

    /// Evaluates customers in each of `channels`, using the playbook and learned models of `active`.
    pub fn new(active: PlaybookState, channels: &[Name], revision: Revision) -> Coverage {
        let is_compared = |tag: &&Tag| {
            !tag.learn
                && tag.kind != TagKind::Time
                && tag.purposes().is_empty()
                && !active.playbook.identifies(tag)
        };
        let mut tags: Vec<&Tag> = active.playbook.tags.values().filter(is_compared).collect();
        tags.shared_sort_by(|a, b| a.id.cmp(&b.id));
        let request = |channel: &Name| DecisionRequest::new(Name::clone(channel), Direction::Inbound);

        let offers = &active.playbook.offers;
        let mut relevant = Bits::empty(offers.len());
        (0..).zip(offers).filter(|(_, offer)| is_relevant(offer)).for_each(|(ix, _)| relevant.insert(ix));

        Coverage {
            relevant,
            groups: tags.into_iter().take(TAGS_MAX).map(|tag| (tag.number, BTreeMap::new())).collect(),
            requests: channels.iter().map(request).collect(),
            active,
            revision,
            customers: 0,
            reasons: BTreeMap::new(),
            rules: BTreeMap::new(),
            offers: BTreeSet::new(),
        }
    }

    /// Counts a customer, who must be refreshed to `now`. Returns the decision for each channel.
    pub fn count(&mut self, customer: &Customer, now: Timestamp) -> Vec<Decision> {
        let env = DecisionEnv {
            decision_id: format!("coverage-{}", self.customers + 1),
            ..simulated_env(&self.active, now, self.revision)
        };
        let decide_in = |request| decide(customer, &self.active.playbook, request, &env).decision;
        let decisions = Vec::from_iter(self.requests.iter().map(decide_in));
        self.count_decided(customer, &decisions, now);
        decisions
    }

    /// Like [`Coverage::count`], with the customer's decision for each channel.
    pub(super) fn count_decided(&mut self, customer: &Customer, decisions: &[Decision], now: Timestamp) {
        self.customers += 1;
        let playbook = &*std::sync::Arc::clone(&self.active.playbook);
        let mut received: BTreeMap<&Name, [u64; 2]> = BTreeMap::new();
        for decision in decisions {
            let best = best_item(decision);
            for item in &decision.items {
                let counts = received.entry(&item.offer).or_insert([1, 0]);
                counts[1] |= u64::from(best.is_some_and(|best| best.offer == item.offer));
            }
        }
        let is_underserved = !received.keys().filter_map(|offer| playbook.offer(offer)).any(is_relevant);
        if is_underserved {
            self.count_reasons(customer, &simulated_env(&self.active, now, self.revision), decisions);
        }
        received.retain(|offer, _| {
            if self.offers.len() < COUNTED_MAX {
                self.offers.insert(Name::clone(offer));
            }
            self.offers.contains(*offer)
        });
        let may_profile = decisions.iter().any(|decision| decision.basis == Basis::Full);
        for (tag, groups) in &mut self.groups {
            let value = customer.fresh_tag(*tag, playbook, now).filter(|_| may_profile);
            let key = value.map_or(GroupKey::Unknown, |value| GroupKey::from_value(*tag, value, playbook));
            let has_room =
                groups.len() < COUNTED_MAX || groups.contains_key(&key) || key == GroupKey::Unknown;
            let group = groups.entry(if has_room { key } else { GroupKey::Other }).or_default();
            group.add(1, u64::from(is_underserved), received.iter().map(|(offer, counts)| (*offer, counts)));
        }
    }

    /// The report for the customers counted so far.
    pub fn report(&self) -> CoverageReport {
        let playbook = &self.active.playbook;
        let mut reasons: Vec<(String, u64)> = self.reasons.clone().into_iter().collect();
        reasons.shared_sort_by_key(|(_, customers)| Reverse(*customers));

        let mut rules = Vec::new();
        for (&(_, code, layer), counts) in &self.rules {
            let counted = counts.iter().enumerate().filter(|(_, customers)| **customers > 0);
            rules.extend(counted.map(|(ix, customers)| (Reverse(*customers), ix, code, layer)));
        }
        rules.shared_sort_by(Ord::cmp);
        let rules = rules.into_iter().take(RULES_MAX).map(|(Reverse(customers), ix, code, layer)| {
            let offer = &playbook.offers[ix];
            let rule = layer.and_then(|layer| layer.rule(offer)).map(|rule| rule.text().to_owned());
            Exclusion { offer: Name::clone(&offer.id), code, rule, customers }
        });
        let tags = self.groups.iter().map(|(tag, groups)| self.compare(&playbook.tags[tag], groups));
        CoverageReport { reasons, rules: rules.collect(), tags: tags.collect() }
    }

    fn count_reasons(&mut self, customer: &Customer, env: &DecisionEnv, decisions: &[Decision]) {
        let playbook = &*self.active.playbook;
        let mut exclusions = Vec::new();
        for request in &self.requests {
            let OfferScreen { passed, excluded, .. } = OfferScreen::new(customer, playbook, request, env);
            exclusions.extend(excluded);
            exclusions.push((cause(ExclusionReason::Outranked), passed));
        }
        exclusions.shared_sort_by_key(|((stage, ..), _)| *stage);

        // Each offer counts under the furthest stage that it reaches in any channel.
        let mut uncounted = self.relevant.clone();
        let mut codes: BTreeMap<_, usize> = BTreeMap::new();
        for (cause @ (stage, code, _), mut offers) in exclusions.into_iter().rev() {
            offers.intersect(&uncounted);
            if !offers.is_empty() {
                *codes.entry((stage, code)).or_default() += uncounted.subtract(&offers);
                let counts = self.rules.entry(cause).or_insert_with(|| vec![0; playbook.offers.len()]);
                offers.iter().for_each(|ix| counts[ix as usize] += 1);
            }
        }

        let furthest = codes.into_iter().max_by_key(|((stage, _), offers)| (*stage, *offers));
        let code = match furthest.map(|((_, code), _)| code) {
            None => NO_OFFER,
            Some("missing_tag") if decisions.iter().all(|decision| decision.basis != Basis::Full) => {
                PROFILING
            }
            // The offer passed every stage, so the reason comes from the ranking.
            Some("outranked") => {
                match decisions
                    .iter()
                    .find(|decision| decision.items.is_empty() && !decision.withheld.is_empty())
                {
                    Some(decision) => main_reason(&decision.withheld, decision.basis),
                    None => "outranked",
                }
            }
            Some(code) => code,
        };
        *self.reasons.entry(code.to_owned()).or_default() += 1;
    }

    fn compare(&self, tag: &Tag, counted: &BTreeMap<GroupKey, Group>) -> TagGroups {
        let groups = merge_groups(tag, counted);
        let compared: Vec<(&String, &Group)> = groups
            .iter()
            .filter_map(|(name, group)| Some((name.as_ref()?, group)))
            .filter(|(name, group)| group.customers >= GROUP_MIN && *name != OTHER)
            .collect();
        let mut disparities: Vec<Disparity> = self
            .offers
            .iter()
            .filter_map(|offer| (0..2).find_map(|measure_ix| disparity(offer, measure_ix, &compared)))
            .collect();
        let gap = |disparity: &Disparity| disparity.highest.1 - disparity.lowest.1;
        disparities.shared_sort_by(|a, b| gap(b).total_cmp(&gap(a)));
        disparities.truncate(OFFERS_MAX);
        let shown = |offer: &Name| {
            groups.iter().filter_map(|(_, group)| Some(group.offers.get(offer)?[0])).sum::<u64>()
        };
        let mut offers: Vec<Name> = self.offers.iter().cloned().collect();
        offers.shared_sort_by_key(|offer| {
            Reverse((disparities.iter().any(|disparity| disparity.offer == *offer), shown(offer)))
        });
        offers.truncate(OFFERS_MAX);
        TagGroups { tag: Name::clone(&tag.id), groups, offers, disparities }
    }
}

impl Group {
    fn add<'a>(
        &mut self,
        customers: u64,
        underserved: u64,
        offers: impl Iterator<Item = (&'a Name, &'a [u64; 2])>,
    ) {
        self.customers += customers;
        self.underserved += underserved;
        for (offer, [shown, first]) in offers {
            let counts = self.offers.entry(Name::clone(offer)).or_default();
            *counts = [counts[0] + shown, counts[1] + first];
        }
    }
}

impl GroupKey {
    fn from_value(tag: TagNumber, value: &TagValue, playbook: &Playbook) -> GroupKey {
        match (value, tag_as_f64(value)) {
            (_, Some(number)) => {
                let millionths = (number.clamp(-1e24, 1e24) * 1e6).round() as i128;
                let step = 10_i128.pow(millionths.unsigned_abs().max(10).ilog10() - 1);
                GroupKey::Number(millionths.div_euclid(step) * step)
            }
            (TagValue::Bool(flag), _) => GroupKey::Value(flag.to_string()),
            (TagValue::Text(text), _) => GroupKey::Value(text.to_string()),
            (TagValue::Enum(value), _) => playbook
                .dictionary
                .enum_text(tag, *value)
                .map_or(GroupKey::Other, |text| GroupKey::Value(text.to_string())),
            _ => GroupKey::Other,
        }
    }
}

/// Whether this is a sales or retention offer, and not a service message.
pub(super) fn is_relevant(offer: &Offer) -> bool {
    matches!(offer.kind, OfferKind::Offer | OfferKind::Retention) && !is_service(&offer.purpose)
}

/// Merges numbers into bands, and all but the most common values into one group.
fn merge_groups(tag: &Tag, counted: &BTreeMap<GroupKey, Group>) -> Vec<(Option<String>, Group)> {
    let size_min = if tag.kind == TagKind::Text { GROUP_MIN } else { 0 };
    let mut values: Vec<_> = counted
        .iter()
        .filter(|(key, group)| matches!(key, GroupKey::Value(_)) && group.customers >= size_min)
        .collect();
    values.shared_sort_by_key(|(_, group)| Reverse(group.customers));
    values.truncate(GROUPS_MAX);
    let numbers = counted.iter().filter(|(key, _)| matches!(key, GroupKey::Number(_)));
    let band_size =
        numbers.clone().map(|(_, group)| group.customers).sum::<u64>().div_ceil(BANDS).max(GROUP_MIN);
    let has_few_values = numbers.count() as u64 <= BANDS;
    let mut groups = BTreeMap::<GroupKey, Group>::new();
    let mut band = None;
    for (key, group) in counted {
        let key = match key {
            GroupKey::Number(_) => {
                let open = band.take().filter(|band| !has_few_values && groups[band].customers < band_size);
                band.insert(open.unwrap_or_else(|| key.clone())).clone()
            }
            GroupKey::Value(_) if !values.iter().any(|(common, _)| *common == key) => GroupKey::Other,
            _ => key.clone(),
        };
        groups.entry(key).or_default().add(group.customers, group.underserved, group.offers.iter());
    }
    let next_keys: Vec<Option<GroupKey>> = groups.keys().skip(1).cloned().map(Some).chain([None]).collect();
    let name = |key: GroupKey, next: Option<GroupKey>| match (key, next) {
        (GroupKey::Number(from), Some(GroupKey::Number(to))) => {
            Some(format!("{} to under {}", from as f64 / 1e6, to as f64 / 1e6))
        }
        (GroupKey::Number(from), _) => Some(format!("{} or more", from as f64 / 1e6)),
        (GroupKey::Value(value), _) => Some(value),
        (GroupKey::Other, _) => Some(OTHER.to_owned()),
        (GroupKey::Unknown, _) => None,
    };
    groups.into_iter().zip(next_keys).map(|((key, group), next)| (name(key, next), group)).collect()
}

/// Compares the groups with the lowest and the highest rate, by one of the counts of [`Group::offers`].
fn disparity(offer: &Name, measure_ix: usize, groups: &[(&String, &Group)]) -> Option<Disparity> {
    let rates = groups.iter().map(|(name, group)| {
        let customers = group.customers as f64;
        (*name, group.offers.get(offer).map_or(0, |counts| counts[measure_ix]) as f64 / customers, customers)
    });
    let low = rates.clone().min_by(|a, b| a.1.total_cmp(&b.1))?;
    let high = rates.max_by(|a, b| a.1.total_cmp(&b.1))?;
    let pooled = (low.1 * low.2 + high.1 * high.2) / (low.2 + high.2);
    let standard_error = (pooled * (1.0 - pooled) * (1.0 / low.2 + 1.0 / high.2)).sqrt();
    (low.1 < RATIO_MIN * high.1 && high.1 - low.1 > STANDARD_ERRORS_MIN * standard_error).then(|| Disparity {
        offer: Name::clone(offer),
        measure: ["shown", "first"][measure_ix],
        lowest: (low.0.clone(), low.1),
        highest: (high.0.clone(), high.1),
    })
}
