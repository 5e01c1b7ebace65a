//! Who is left out by a playbook: underserved customers, and how evenly offers reach the groups of the tags that no model may read.
//!
//! Part of a preflight. A tag with `learn: false` can still steer offers through rules, or through other tags that go with it.

use crate::customer::Customer;
use crate::decision::main_reason::{NO_OFFER, PROFILING, main_reason};
use crate::decision::protection::is_service;
use crate::decision::reach::{Outlook, moment};
use crate::decision::reason::ExclusionReason;
use crate::decision::{Basis, Decision, DecisionEnv, decide};
use learning::active::Active;
use playbook::affinity::number;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::layers::Layer;
use playbook::offer::{Offer, OfferKind};
use playbook::{Playbook, Tag, TagKind, TagNumber, TagValue};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Tags that are compared at most, by id.
const TAGS_MAX: usize = 16;
/// Values of a tag, and offers, that are counted at most: the first that are met.
const COUNTED_MAX: usize = 256;
/// Values of a tag, offers of a tag, and rules that are reported at most.
const GROUPS_MAX: usize = 10;
const OFFERS_MAX: usize = 20;
const RULES_MAX: usize = 50;
/// A number is divided into about so many bands of equal size.
const BANDS: u64 = 5;
/// A text that fewer customers have might identify one, and a smaller group is not compared.
const GROUP_MIN: u64 = 20;
/// Rates are uneven below this ratio (the four-fifths rule), if they also lie so many standard errors apart.
const RATIO_MIN: f64 = 0.8;
const ERRORS_MIN: f64 = 3.0;
/// The group of the values that have none of their own.
const OTHER: &str = "(other)";

/// Counts customers one by one.
pub struct Coverage {
    active: Active,
    requests: Vec<DecisionRequest>,
    customers: u64,
    reasons: BTreeMap<String, u64>,
    /// By the offer's place in the playbook, the reason's code and the rule.
    rules: BTreeMap<(usize, &'static str, Option<Layer>), u64>,
    offers: BTreeSet<Name>,
    groups: Vec<(TagNumber, BTreeMap<Key, Group>)>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct CoverageReport {
    /// Underserved customers, each under the reason of the offers that came furthest; the largest first.
    pub reasons: Vec<(String, u64)>,
    /// What keeps each offer from them, the largest first.
    pub rules: Vec<Exclusion>,
    /// By tag with `learn: false`.
    pub tags: Vec<TagGroups>,
}

/// One reason that keeps one offer from underserved customers.
#[derive(Clone, Debug, PartialEq)]
pub struct Exclusion {
    pub offer: Name,
    pub code: &'static str,
    /// The rule's text, if the reason is one of the offer's rules.
    pub rule: Option<String>,
    /// How many.
    pub customers: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub struct TagGroups {
    pub tag: Name,
    /// By value or band; `None`: the tag is missing, or the customer has not consented to profiling.
    pub groups: Vec<(Option<String>, Group)>,
    /// The offers to report: those with uneven rates first, then the most shown.
    pub offers: Vec<Name>,
    /// Uneven rates.
    pub disparities: Vec<Disparity>,
}

/// Customers with the same value.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// How many.
    pub customers: u64,
    /// Those without a relevant offer.
    pub underserved: u64,
    /// By offer: those to whom some channel shows it, and those for whom it ranks first in one.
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
    /// The same of the highest.
    pub highest: (String, f64),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    /// Rounded down to two significant digits, in millionths.
    Number(i128),
    Value(String),
    Other,
    Unknown,
}

impl Coverage {
    /// Decides by `active`, with what it has learned, in each of these channels.
    pub fn new(active: Active, channels: &[Name]) -> Coverage {
        let is_compared = |tag: &&Tag| !tag.learn && tag.kind != TagKind::Time && tag.purposes().is_empty();
        let mut tags: Vec<&Tag> = active.playbook.tags.values().filter(is_compared).collect();
        tags.shared_sort_by(|a, b| a.id.cmp(&b.id));
        let request = |channel: &Name| DecisionRequest::plain(Name::clone(channel), Direction::Inbound);
        Coverage {
            groups: tags.into_iter().take(TAGS_MAX).map(|tag| (tag.number, BTreeMap::new())).collect(),
            requests: channels.iter().map(request).collect(),
            active,
            customers: 0,
            reasons: BTreeMap::new(),
            rules: BTreeMap::new(),
            offers: BTreeSet::new(),
        }
    }

    /// Counts a customer, brought up to `now`. Returns its decision in each channel.
    pub fn count(&mut self, customer: &Customer, now: Timestamp) -> Vec<Decision> {
        self.customers += 1;
        let moment =
            DecisionEnv { decision_id: format!("coverage-{}", self.customers), ..moment(&self.active, now) };
        let playbook = &*std::sync::Arc::clone(&self.active.playbook);
        let decisions: Vec<Decision> = self
            .requests
            .iter()
            .map(|request| decide(customer, playbook, request, &moment).decision)
            .collect();
        let mut got: BTreeMap<&Name, [u64; 2]> = BTreeMap::new();
        for decision in &decisions {
            // An exploring decision puts another first.
            let best = decision.items.iter().rev().max_by(|a, b| a.priority.total_cmp(&b.priority));
            for item in &decision.items {
                let counts = got.entry(&item.offer).or_insert([1, 0]);
                counts[1] |= u64::from(best.is_some_and(|best| best.offer == item.offer));
            }
        }
        let is_underserved = !got.keys().filter_map(|offer| playbook.offer(offer)).any(is_relevant);
        if is_underserved {
            self.count_reasons(customer, &moment, &decisions);
        }
        got.retain(|offer, _| {
            if self.offers.len() < COUNTED_MAX {
                self.offers.insert(Name::clone(offer));
            }
            self.offers.contains(*offer)
        });
        let may_profile = decisions.iter().any(|decision| decision.basis == Basis::Full);
        for (tag, groups) in &mut self.groups {
            let value = customer.fresh_tag(*tag, playbook, now).filter(|_| may_profile);
            let key = value.map_or(Key::Unknown, |value| Key::of(*tag, value, playbook));
            let has_room = groups.len() < COUNTED_MAX || groups.contains_key(&key) || key == Key::Unknown;
            let group = groups.entry(if has_room { key } else { Key::Other }).or_default();
            group.add(1, u64::from(is_underserved), got.iter().map(|(offer, counts)| (*offer, counts)));
        }
        decisions
    }

    /// What was found so far.
    pub fn report(&self) -> CoverageReport {
        let playbook = &self.active.playbook;
        let mut reasons: Vec<(String, u64)> = self.reasons.clone().into_iter().collect();
        reasons.shared_sort_by_key(|(_, customers)| Reverse(*customers));
        let mut rules: Vec<_> = self.rules.iter().collect();
        rules.shared_sort_by_key(|(_, customers)| Reverse(**customers));
        let rules = rules.into_iter().take(RULES_MAX).map(|(&(ix, code, layer), &customers)| {
            let offer = &playbook.offers[ix];
            let rule = layer.and_then(|layer| layer.rule(offer)).map(|rule| rule.text().to_owned());
            Exclusion { offer: Name::clone(&offer.id), code, rule, customers }
        });
        let tags = self.groups.iter().map(|(tag, groups)| self.compare(&playbook.tags[tag], groups));
        CoverageReport { reasons, rules: rules.collect(), tags: tags.collect() }
    }

    fn count_reasons(&mut self, customer: &Customer, moment: &DecisionEnv, decisions: &[Decision]) {
        let playbook = &*self.active.playbook;
        let outlooks: Vec<Outlook<'_>> =
            self.requests.iter().map(|request| Outlook::new(customer, playbook, request, moment)).collect();
        let mut codes: BTreeMap<_, u64> = BTreeMap::new();
        for (ix, offer) in playbook.offers.iter().enumerate().filter(|(_, offer)| is_relevant(offer)) {
            let reasons = outlooks.iter().map(|it| it.of(ix, offer).1.unwrap_or(ExclusionReason::Outranked));
            let Some(reason) = reasons.max_by_key(|reason| reason.code().0) else { continue };
            let layer = match reason {
                ExclusionReason::Rule(layer) | ExclusionReason::MissingTag(layer) => Some(layer),
                _ => None,
            };
            *self.rules.entry((ix, reason.code().1, layer)).or_default() += 1;
            *codes.entry(reason.code()).or_default() += 1;
        }
        let furthest = codes.into_iter().max_by_key(|((stage, _), offers)| (*stage, *offers));
        let code = match furthest.map(|((_, code), _)| code) {
            None => NO_OFFER,
            Some("missing_tag") if decisions.iter().all(|it| it.basis != Basis::Full) => PROFILING,
            // It passed every stage, so only the ranking knows.
            Some("outranked") => {
                match decisions.iter().find(|it| it.items.is_empty() && !it.withheld.is_empty()) {
                    Some(decision) => main_reason(&decision.withheld, decision.basis),
                    None => "outranked",
                }
            }
            Some(code) => code,
        };
        *self.reasons.entry(code.to_owned()).or_default() += 1;
    }

    fn compare(&self, tag: &Tag, counted: &BTreeMap<Key, Group>) -> TagGroups {
        let groups = merged(tag, counted);
        let compared: Vec<(&String, &Group)> = groups
            .iter()
            .filter_map(|(name, group)| Some((name.as_ref()?, group)))
            .filter(|(name, group)| group.customers >= GROUP_MIN && *name != OTHER)
            .collect();
        let mut disparities: Vec<Disparity> = self
            .offers
            .iter()
            .filter_map(|offer| (0..2).find_map(|at| disparity(offer, at, &compared)))
            .collect();
        let gap = |one: &Disparity| one.highest.1 - one.lowest.1;
        disparities.shared_sort_by(|a, b| gap(b).total_cmp(&gap(a)));
        disparities.truncate(OFFERS_MAX);
        let shown =
            |offer: &Name| groups.iter().filter_map(|(_, it)| Some(it.offers.get(offer)?[0])).sum::<u64>();
        let mut offers: Vec<Name> = self.offers.iter().cloned().collect();
        offers.shared_sort_by_key(|offer| {
            Reverse((disparities.iter().any(|it| it.offer == *offer), shown(offer)))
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

impl Key {
    fn of(tag: TagNumber, value: &TagValue, playbook: &Playbook) -> Key {
        match (value, number(value)) {
            (_, Some(number)) => {
                let millionths = (number.clamp(-1e24, 1e24) * 1e6).round() as i128;
                let step = 10_i128.pow(millionths.unsigned_abs().max(10).ilog10() - 1);
                Key::Number(millionths.div_euclid(step) * step)
            }
            (TagValue::Bool(flag), _) => Key::Value(flag.to_string()),
            (TagValue::Text(text), _) => Key::Value(text.to_string()),
            (TagValue::Enum(value), _) => playbook
                .dictionary
                .enum_text(tag, *value)
                .map_or(Key::Other, |text| Key::Value(text.to_string())),
            _ => Key::Other,
        }
    }
}

/// Whether it is something to buy or a reason to stay, and no service message.
fn is_relevant(offer: &Offer) -> bool {
    matches!(offer.kind, OfferKind::Offer | OfferKind::Retention) && !is_service(&offer.purpose)
}

/// Numbers in bands, and all but the most common values as one group.
fn merged(tag: &Tag, counted: &BTreeMap<Key, Group>) -> Vec<(Option<String>, Group)> {
    let size_min = if tag.kind == TagKind::Text { GROUP_MIN } else { 0 };
    let mut values: Vec<_> =
        counted.iter().filter(|(key, it)| matches!(key, Key::Value(_)) && it.customers >= size_min).collect();
    values.shared_sort_by_key(|(_, group)| Reverse(group.customers));
    values.truncate(GROUPS_MAX);
    let numbers = counted.iter().filter(|(key, _)| matches!(key, Key::Number(_)));
    let band_size =
        numbers.clone().map(|(_, group)| group.customers).sum::<u64>().div_ceil(BANDS).max(GROUP_MIN);
    let is_few = numbers.count() as u64 <= BANDS;
    let (mut groups, mut band) = (BTreeMap::<Key, Group>::new(), None);
    for (key, group) in counted {
        let key = match key {
            Key::Number(_) => {
                let open = band.take().filter(|band| !is_few && groups[band].customers < band_size);
                band.insert(open.unwrap_or_else(|| key.clone())).clone()
            }
            Key::Value(_) if !values.iter().any(|(kept, _)| *kept == key) => Key::Other,
            _ => key.clone(),
        };
        groups.entry(key).or_default().add(group.customers, group.underserved, group.offers.iter());
    }
    let next_keys: Vec<Option<Key>> = groups.keys().skip(1).cloned().map(Some).chain([None]).collect();
    let name = |key: Key, next: Option<Key>| match (key, next) {
        (Key::Number(from), Some(Key::Number(to))) => {
            Some(format!("{} to under {}", from as f64 / 1e6, to as f64 / 1e6))
        }
        (Key::Number(from), _) => Some(format!("{} or more", from as f64 / 1e6)),
        (Key::Value(value), _) => Some(value),
        (Key::Other, _) => Some(OTHER.to_owned()),
        (Key::Unknown, _) => None,
    };
    groups.into_iter().zip(next_keys).map(|((key, group), next)| (name(key, next), group)).collect()
}

/// Compares the groups with the lowest and the highest rate, by one of the counts of [`Group::offers`].
fn disparity(offer: &Name, count: usize, groups: &[(&String, &Group)]) -> Option<Disparity> {
    let rates = groups.iter().map(|(name, group)| {
        let customers = group.customers as f64;
        (*name, group.offers.get(offer).map_or(0, |counts| counts[count]) as f64 / customers, customers)
    });
    let (low, high) =
        (rates.clone().min_by(|a, b| a.1.total_cmp(&b.1))?, rates.max_by(|a, b| a.1.total_cmp(&b.1))?);
    let pooled = (low.1 * low.2 + high.1 * high.2) / (low.2 + high.2);
    let error = (pooled * (1.0 - pooled) * (1.0 / low.2 + 1.0 / high.2)).sqrt();
    (low.1 < RATIO_MIN * high.1 && high.1 - low.1 > ERRORS_MIN * error).then(|| Disparity {
        offer: Name::clone(offer),
        measure: ["shown", "first"][count],
        lowest: (low.0.clone(), low.1),
        highest: (high.0.clone(), high.1),
    })
}
