//! Lookalike audiences: describes what distinguishes a set of customers, as a readable rule that a campaign can use.
//!
//! A greedy `search` narrows each group while the gain is significant. [`discovery`] uses the same search to find small groups, which it
//! measures on other customers.

mod columns;
pub mod condition;
mod search;
pub mod discovery;

pub use columns::Profile;

use columns::{Columns, CustomerSet, SeedCount};
use condition::{Condition, Feature};
use learning::binary_features::{BinaryFeature, FeatureInputs, QUANTILE_BINS, derive_binned_features};
use playbook::Dictionary;
use search::{Criteria, Search};

/// A smaller seed set supports no conclusion and could reveal individuals.
pub const SEEDS_MIN: usize = 20;
const GROUPS_MAX: usize = 3;
const FEATURES_MAX: usize = 512;
/// The significance threshold, in standard errors, allowing for a thousand conditions.
const Z_SCORE_MIN: f64 = 4.0;
/// Minimum number of seed customers in a group.
const GROUP_SEEDS_MIN: f64 = 10.0;

/// A customer in the sample from which a lookalike model is learned.
#[derive(Clone, Debug)]
pub struct LookalikeExample {
    /// Only its tags are compared.
    pub profile: Profile,
    /// Whether the customer is in the seed set.
    pub is_seed: bool,
}

/// Segments, each defined by a conjunction of conditions.
#[derive(Debug)]
pub struct LookalikeModel {
    pub groups: Vec<Vec<Condition>>,
    /// The compared customers who are in no group.
    uncovered: CustomerSet,
}

impl LookalikeModel {
    /// Finds the segments that distinguish the seeds. Returns `None` if none is significant.
    pub fn find(customers: &[LookalikeExample]) -> Option<LookalikeModel> {
        let profiles = customers.iter().map(|customer| &customer.profile);
        let mut columns = Columns::new(tag_features(profiles.clone(), FEATURES_MAX, QUANTILE_BINS));
        profiles.for_each(|profile| columns.push(profile));
        let seeds: CustomerSet = customers.iter().map(|customer| customer.is_seed).collect();
        let population = columns.everybody.count(&seeds);

        let criteria = Criteria {
            beam_width: 1,
            score: z_score,
            is_allowed: |group, wider| group.seeds >= GROUP_SEEDS_MIN && z_score(group, wider) >= Z_SCORE_MIN,
        };
        let mut search = Search::new(&columns, &seeds, (0..columns.features.len()).collect(), criteria);
        let mut groups = Vec::new();
        while groups.len() < GROUPS_MAX {
            let Some(group) = search.best_groups().pop() else { break };
            if z_score(group.count, population) < Z_SCORE_MIN {
                break;
            }
            search.cover(&group);
            groups.push(columns.conditions(&group.literals));
        }

        (!groups.is_empty()).then(|| LookalikeModel { groups, uncovered: search.into_uncovered() })
    }

    /// Whether the customer at this position of the compared ones is in one of the segments.
    pub fn matches(&self, position: usize) -> bool {
        !self.uncovered.contains(position)
    }

    /// Renders the segments as a rule.
    pub fn to_rule(&self, dictionary: &Dictionary) -> String {
        let groups = self.groups.iter().map(|group| format!("({})", condition::to_rule(group, dictionary)));
        groups.collect::<Vec<_>>().join(" || ")
    }
}

/// The features of the customers' tags, sorted by tag.
fn tag_features<'a>(
    profiles: impl Iterator<Item = &'a Profile>,
    features_max: usize,
    bins: usize,
) -> Vec<Feature> {
    let inputs: Vec<FeatureInputs<'_>> = profiles.map(|profile| (None, &profile.tags[..])).collect();
    let to_feature = |feature| match feature {
        BinaryFeature::Tag(tag, test) => Some(Feature::Tag(tag, test)),
        BinaryFeature::Channel(_) => None,
    };
    derive_binned_features(&inputs, features_max, bins).into_iter().filter_map(to_feature).collect()
}

/// The z-score of a group's seed count, against a random sample of the same size from `population`.
fn z_score(group: SeedCount, population: SeedCount) -> f64 {
    let share = population.rate();
    let variance = group.total * share * (1.0 - share) * (1.0 - group.total / population.total);
    if variance > 0.0 { (group.seeds - group.total * share) / variance.sqrt() } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::arms::tie_break;
    use playbook::{TagNumber, TagValue};

    fn random_value(tag: u32, n: usize) -> i64 {
        (tie_break(&tag.to_string(), &n.to_string()) % 4) as i64
    }

    fn sample(is_seed: impl Fn(usize) -> bool) -> Vec<LookalikeExample> {
        let tags = |n| (0..20).map(|tag| (TagNumber(tag), TagValue::Int(random_value(tag, n)))).collect();
        let profile = |n| Profile { tags: tags(n), products: Vec::new() };
        (0..3_000).map(|n| LookalikeExample { profile: profile(n), is_seed: is_seed(n) }).collect()
    }

    #[test]
    fn seeds_from_half_of_two_segments_recover_both_segments() {
        let is_in_segment = |n| {
            random_value(0, n) == 3 && random_value(1, n) < 2
                || random_value(2, n) == 0 && random_value(3, n) == 0
        };
        let customers = sample(|n| is_in_segment(n) && n % 2 == 0);
        let model = LookalikeModel::find(&customers).unwrap();
        assert!((0..customers.len()).all(|n| model.matches(n) == is_in_segment(n)), "{:?}", model.groups);
    }

    #[test]
    fn a_random_seed_set_has_no_lookalikes() {
        assert!(LookalikeModel::find(&sample(|n| n % 10 == 0)).is_none());
    }
}
