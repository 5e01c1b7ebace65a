//! Audience discovery: finds small groups in which a target, such as buying an offer, is unusually frequent.
//!
//! One half of the sample finds the groups. The other half, the holdout, tests and measures them, so neither their significance nor their
//! lift depends on how many rules were tried.

use super::columns::{Columns, CustomerSet, Profile, SeedCount};
use super::condition::{Condition, Feature};
use super::search::{Criteria, Group, Search};
use super::tag_features;
use learning::binary_features::CUSTOMERS_MIN;
use playbook::Name;
use playbook::statistics::shares::Share;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const GROUPS_MAX: usize = 8;
/// The probability of reporting any group if nothing predicts the target.
const SIGNIFICANCE_LEVEL: f64 = 0.01;
/// The conditions of a small group are weak on their own, so a greedy search would miss it.
const BEAM_WIDTH: usize = 32;
/// The score that each condition has to add. The best of a thousand irrelevant conditions adds about this much.
const CONDITION_PENALTY: f64 = 12.0;
/// Numeric tags are split in steps of 5 % of the customers.
const QUANTILE_BINS: usize = 20;
/// Features are derived from this many customers. Later ones are stored only as one bit per feature.
const PROFILES_MAX: usize = 4_096;
/// With these two bounds, a customer takes at most 2.5 KB.
const TAG_FEATURES_MAX: usize = 16_384;
const PRODUCTS_MAX: usize = 4_096;
/// A feature restates the target if it holds for this share of the targets...
const RESTATED_SHARE_MIN: f64 = 0.5;
/// ...and other customers are this many times rarer among those who have it than in the sample.
const RESTATED_PURITY_MIN: f64 = 20.0;

/// Collects the customers of a discovery.
#[derive(Debug, Default)]
pub struct DiscoverySample {
    /// The first customers, until the features have been derived.
    profiles: Vec<Profile>,
    /// The customers at even positions, which find the groups, and the holdout.
    halves: Option<[Columns; 2]>,
    customer_count: usize,
}

/// What becomes of a tag or product that almost coincides with the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restatements {
    /// It is a consequence of the target, as `has_tv` is of buying TV.
    LeaveOut,
    /// It is the explanation that is sought.
    Keep,
}

#[derive(Debug)]
pub struct Discovery {
    /// The highest lift first. Groups may overlap.
    pub groups: Vec<DiscoveredGroup>,
    /// The targets in the holdout.
    pub holdout: Share,
    /// One feature of each tag or product that was left out because it restates the target.
    pub left_out: Vec<Feature>,
}

/// A group, as measured on the holdout.
#[derive(Debug)]
pub struct DiscoveredGroup {
    pub conditions: Vec<Condition>,
    /// The targets among its customers.
    pub targets: Share,
    /// Its rate of targets, divided by that of the whole holdout.
    pub lift: f64,
}

impl DiscoverySample {
    pub fn add(&mut self, profile: Profile) {
        match &mut self.halves {
            Some(halves) => halves[self.customer_count % 2].push(&profile),
            None => self.profiles.push(profile),
        }
        self.customer_count += 1;

        if self.profiles.len() == PROFILES_MAX {
            self.halves = Some(encode(&std::mem::take(&mut self.profiles)));
        }
    }

    pub fn customer_count(&self) -> usize {
        self.customer_count
    }

    /// `is_target` has one entry for each customer, in the order in which they were added. `target` is the product that defines them, if any.
    pub fn discover(
        &mut self,
        is_target: &[bool],
        target: Option<&Name>,
        restatements: Restatements,
    ) -> Discovery {
        assert_eq!(is_target.len(), self.customer_count, "one label for each customer");
        let [finding, holdout] =
            self.halves.get_or_insert_with(|| encode(&std::mem::take(&mut self.profiles)));
        let [finding_targets, holdout_targets]: [CustomerSet; 2] =
            [0, 1].map(|half| is_target.iter().copied().skip(half).step_by(2).collect());

        let mut left_out = match restatements {
            Restatements::LeaveOut => restating_features(finding, &finding_targets),
            Restatements::Keep => Vec::new(),
        };
        let target = target.cloned().map(Feature::Owns);
        left_out.retain(|feature| Some(feature) != target.as_ref());
        let unusable = Vec::from_iter(left_out.iter().cloned().chain(target));
        let candidates = find_candidates(finding, &finding_targets, &unusable);
        let mut groups = confirm(&candidates, holdout, &holdout_targets);
        groups.sort_unstable_by(|a, b| b.lift.total_cmp(&a.lift));

        Discovery { groups, holdout: to_share(holdout.everybody.count(&holdout_targets)), left_out }
    }
}

/// Derives the features, without reading the target, and splits the customers into the two halves.
fn encode(profiles: &[Profile]) -> [Columns; 2] {
    let mut owners: BTreeMap<&Name, usize> = BTreeMap::new();
    for product in profiles.iter().flat_map(|profile| &profile.products) {
        *owners.entry(product).or_default() += 1;
    }
    let mut products: Vec<&Name> = owners.keys().copied().collect();
    products.sort_unstable_by_key(|product| (Reverse(owners[product]), *product));
    products.truncate(PRODUCTS_MAX);
    products.sort_unstable();

    let mut features = tag_features(profiles.iter(), TAG_FEATURES_MAX, QUANTILE_BINS);
    features.extend(products.into_iter().cloned().map(Feature::Owns));

    let mut halves = [Columns::new(features.clone()), Columns::new(features)];
    for (position, profile) in profiles.iter().enumerate() {
        halves[position % 2].push(profile);
    }
    halves
}

fn restating_features(columns: &Columns, targets: &CustomerSet) -> Vec<Feature> {
    let population = columns.everybody.count(targets);
    let restates = |side: SeedCount| {
        side.seeds >= (CUSTOMERS_MIN as f64).max(RESTATED_SHARE_MIN * population.seeds)
            && (1.0 - side.rate()) * RESTATED_PURITY_MIN < 1.0 - population.rate()
    };

    let mut restating = Vec::new();
    for (feature, column) in columns.features.iter().zip(&columns.columns) {
        let count = column.count(targets);
        if restates(count) || restates(population.without(count)) {
            restating.push(feature.clone());
        }
    }
    restating.dedup_by(|a, b| a.has_same_subject(b));
    restating
}

fn find_candidates(columns: &Columns, targets: &CustomerSet, left_out: &[Feature]) -> Vec<Group> {
    let is_usable = |ix: &usize| {
        columns.columns[*ix].count(targets).total >= CUSTOMERS_MIN as f64
            && !left_out.iter().any(|feature| feature.has_same_subject(&columns.features[*ix]))
    };
    let features = (0..columns.features.len()).filter(is_usable).collect();
    let criteria = Criteria {
        beam_width: BEAM_WIDTH,
        score: likelihood_ratio,
        is_allowed: |group, _| group.total >= CUSTOMERS_MIN as f64,
    };
    let mut search = Search::new(columns, targets, features, criteria);

    let merit = |group: &Group| group.score - CONDITION_PENALTY * group.literals.len() as f64;
    let best = |groups: Vec<Group>| groups.into_iter().max_by(|a, b| merit(a).total_cmp(&merit(b)));
    let mut candidates = Vec::new();
    while candidates.len() < GROUPS_MAX {
        let Some(mut group) = best(search.best_groups()) else { break };

        // The beam chose each threshold before it knew the later conditions.
        for _ in 0..group.literals.len() {
            match best(search.variants(&group)) {
                Some(variant) if merit(&variant) > merit(&group) => group = variant,
                _ => break,
            }
        }
        if merit(&group) <= 0.0 {
            break;
        }

        search.cover(&group);
        candidates.push(group);
    }
    candidates
}

/// The candidates that are significant on the holdout, with Bonferroni's correction for their number.
fn confirm(candidates: &[Group], holdout: &Columns, targets: &CustomerSet) -> Vec<DiscoveredGroup> {
    let population = holdout.everybody.count(targets);
    let level = SIGNIFICANCE_LEVEL / candidates.len() as f64;
    let mut uncovered = holdout.everybody.clone();
    let mut groups = Vec::new();

    for candidate in candidates {
        let members = holdout.select(&holdout.everybody, &candidate.literals);
        let count = members.count(targets);
        // A group must also be significant without the earlier ones, or overlapping them would be enough.
        let is_significant = p_value(count, population) <= level
            && p_value(members.count_within(&uncovered, targets), uncovered.count(targets)) <= level;
        if count.total < CUSTOMERS_MIN as f64 || !is_significant {
            continue;
        }

        uncovered.remove(&members);
        groups.push(DiscoveredGroup {
            conditions: holdout.conditions(&candidate.literals),
            targets: to_share(count),
            lift: count.rate() / population.rate(),
        });
    }
    groups
}

/// The G statistic of a group against the other customers; negative if its rate is lower. A z-score would favour tiny groups.
fn likelihood_ratio(group: SeedCount, population: SeedCount) -> f64 {
    let log_likelihood = |count: SeedCount| {
        let term = |cases: f64| if cases > 0.0 { cases * (cases / count.total).ln() } else { 0.0 };
        term(count.seeds) + term(count.total - count.seeds)
    };
    let gain = log_likelihood(group) + log_likelihood(population.without(group)) - log_likelihood(population);
    if group.rate() < population.rate() { -2.0 * gain } else { 2.0 * gain }
}

/// Fisher's exact test: the probability that a random group of this size has at least as many targets.
fn p_value(group: SeedCount, population: SeedCount) -> f64 {
    let [size, found, total, targets] =
        [group.total, group.seeds, population.total, population.seeds].map(|count| count as usize);
    let mut ln_factorials = vec![0.0; total + 1];
    for n in 1..=total {
        ln_factorials[n] = ln_factorials[n - 1] + (n as f64).ln();
    }

    let ln_choose = |n: usize, k: usize| ln_factorials[n] - ln_factorials[k] - ln_factorials[n - k];
    let ln_ways = |drawn: usize| ln_choose(targets, drawn) + ln_choose(total - targets, size - drawn);
    (found..=size.min(targets)).map(|drawn| (ln_ways(drawn) - ln_choose(total, size)).exp()).sum()
}

fn to_share(count: SeedCount) -> Share {
    Share { count: count.seeds as u64, total: count.total as u64 }
}

#[cfg(test)]
mod tests;
