//! Lookalike audiences: describes what distinguishes a set of customers, as a readable rule that a campaign can use.
//!
//! Uses sequential covering. The most discriminating feature starts a group, and further features narrow it while the gain is
//! significant. The covered customers are removed, and the search repeats on the rest.

use crate::binary_features::{BinaryFeature, FeatureInputs, TagTest, active_features_of, derive_features};
use crate::boosting::{FEATURE_SET_MAX, FeatureSet};
use playbook::{Dictionary, TagNumber, TagValue};

/// A smaller seed set supports no conclusion and could reveal individuals.
pub const SEEDS_MIN: usize = 20;
const GROUPS_MAX: usize = 3;
const CONDITIONS_MAX: usize = 3;
/// The significance threshold, in standard errors, allowing for a thousand conditions.
const Z_SCORE_MIN: f64 = 4.0;
/// Minimum number of seed customers in a group.
const GROUP_SEEDS_MIN: f64 = 10.0;

/// A customer in the sample from which a lookalike model is learned.
#[derive(Clone, Debug)]
pub struct LookalikeExample {
    /// The tags that models may use, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// Whether the customer is in the seed set.
    pub is_seed: bool,
}

/// A feature's index, and whether it has to be active.
type Literal = (u16, bool);

/// Segments, each defined by a conjunction of conditions.
#[derive(Debug)]
pub struct LookalikeModel {
    features: Vec<BinaryFeature>,
    groups: Vec<Vec<Literal>>,
}

/// The number of customers, and of seeds among them.
#[derive(Clone, Copy, Default)]
struct SeedCount {
    total: f64,
    seeds: f64,
}

impl LookalikeModel {
    /// Finds the segments that distinguish the seeds. Returns `None` if none is significant.
    pub fn find(customers: &[LookalikeExample]) -> Option<LookalikeModel> {
        let inputs: Vec<FeatureInputs<'_>> =
            customers.iter().map(|customer| (None, &customer.tags[..])).collect();
        let mut model =
            LookalikeModel { features: derive_features(&inputs, FEATURE_SET_MAX), groups: Vec::new() };
        let mut uncovered: Vec<(FeatureSet, bool)> =
            customers.iter().map(|customer| (model.features_for(customer), customer.is_seed)).collect();
        let population = SeedCount::from_rows(&uncovered);
        while model.groups.len() < GROUPS_MAX {
            let (group, count) = best_group(uncovered.clone(), model.features.len());
            if group.is_empty() || count.z_score(population) < Z_SCORE_MIN {
                break;
            }
            uncovered.retain(|(feature_set, _)| !satisfies(feature_set, &group));
            model.groups.push(group);
        }
        (!model.groups.is_empty()).then_some(model)
    }

    /// Whether the customer is in one of the segments.
    pub fn matches(&self, customer: &LookalikeExample) -> bool {
        let feature_set = self.features_for(customer);
        self.groups.iter().any(|group| satisfies(&feature_set, group))
    }

    /// Each group's conditions: a tag, a test and the expected result.
    pub fn groups(&self) -> impl Iterator<Item = impl Iterator<Item = (TagNumber, &TagTest, bool)>> {
        self.groups.iter().map(|group| {
            group.iter().filter_map(|(feature, expected)| match &self.features[usize::from(*feature)] {
                BinaryFeature::Tag(tag, test) => Some((*tag, test, *expected)),
                BinaryFeature::Channel(_) => None,
            })
        })
    }

    /// Renders the segments as a rule.
    pub fn to_rule(&self, dictionary: &Dictionary) -> String {
        let condition = |(tag, test, expected): (TagNumber, &TagTest, bool)| {
            let id = dictionary.id(tag).map_or("", |id| id);
            let text = |text: &str| format!("== '{}'", text.replace('\\', "\\\\").replace('\'', "\\'"));
            let comparison = match test {
                TagTest::AtLeast(min) => Some(format!(">= {min:?}")),
                TagTest::Is(TagValue::Bool(flag)) => Some(format!("== {flag}")),
                TagTest::Is(TagValue::Enum(value)) => {
                    dictionary.enum_text(tag, *value).map(|value| text(value))
                }
                TagTest::Is(TagValue::Text(value)) => Some(text(value)),
                TagTest::Is(_) | TagTest::Known => None,
            };
            let expr = format!(
                "has(t.{id}){}",
                comparison.map(|comparison| format!(" && t.{id} {comparison}")).unwrap_or_default()
            );
            if expected { expr } else { format!("!({expr})") }
        };
        let groups =
            self.groups().map(|group| format!("({})", group.map(condition).collect::<Vec<_>>().join(" && ")));
        groups.collect::<Vec<_>>().join(" || ")
    }

    fn features_for(&self, customer: &LookalikeExample) -> FeatureSet {
        active_features_of(&self.features, "", &customer.tags).into_iter().collect()
    }
}

fn satisfies(feature_set: &FeatureSet, group: &[Literal]) -> bool {
    group.iter().all(|(feature, expected)| feature_set.contains(*feature) == *expected)
}

fn best_group(mut members: Vec<(FeatureSet, bool)>, feature_count: usize) -> (Vec<Literal>, SeedCount) {
    let population = SeedCount::from_rows(&members);
    let mut group = Vec::new();
    let mut count = population;
    while group.len() < CONDITIONS_MAX {
        let mut active = vec![SeedCount::default(); feature_count];
        members
            .iter()
            .for_each(|(feature_set, is_seed)| feature_set.for_each(|feature| active[feature].add(*is_seed)));
        let inactive = active
            .iter()
            .map(|active| SeedCount { total: count.total - active.total, seeds: count.seeds - active.seeds });
        // Ties go to the later, positive literal: "is prepaid" reads better than "is not postpaid".
        let sides = (0..).zip(inactive).map(|(feature, side)| ((feature, false), side));
        let sides = sides.chain((0..).zip(&active).map(|(feature, side)| ((feature, true), *side)));
        let significant =
            sides.filter(|(_, side)| side.seeds >= GROUP_SEEDS_MIN && side.z_score(count) >= Z_SCORE_MIN);
        let best = significant.max_by(|a, b| a.1.z_score(population).total_cmp(&b.1.z_score(population)));
        let Some((literal, side)) =
            best.filter(|(_, side)| side.z_score(population) > count.z_score(population))
        else {
            break;
        };
        members.retain(|(feature_set, _)| satisfies(feature_set, &[literal]));
        group.push(literal);
        count = side;
    }
    (group, count)
}

impl SeedCount {
    fn from_rows(customers: &[(FeatureSet, bool)]) -> SeedCount {
        SeedCount {
            total: customers.len() as f64,
            seeds: customers.iter().filter(|(_, is_seed)| *is_seed).count() as f64,
        }
    }

    fn add(&mut self, is_seed: bool) {
        (self.total, self.seeds) = (self.total + 1.0, self.seeds + f64::from(is_seed));
    }

    /// The z-score of the seed count, against a random sample of the same size from `population`.
    fn z_score(self, population: SeedCount) -> f64 {
        let share = population.seeds / population.total;
        let variance = self.total * share * (1.0 - share) * (1.0 - self.total / population.total);
        if variance > 0.0 { (self.seeds - self.total * share) / variance.sqrt() } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::arms::tie_break;

    fn random_value(tag: u32, n: usize) -> i64 {
        (tie_break(&tag.to_string(), &n.to_string()) % 4) as i64
    }

    fn sample(is_seed: impl Fn(usize) -> bool) -> Vec<LookalikeExample> {
        let tags = |n| (0..20).map(|tag| (TagNumber(tag), TagValue::Int(random_value(tag, n)))).collect();
        (0..3_000).map(|n| LookalikeExample { tags: tags(n), is_seed: is_seed(n) }).collect()
    }

    #[test]
    fn seeds_from_half_of_two_segments_recover_both_segments() {
        let is_in_segment = |n| {
            random_value(0, n) == 3 && random_value(1, n) < 2
                || random_value(2, n) == 0 && random_value(3, n) == 0
        };
        let customers = sample(|n| is_in_segment(n) && n % 2 == 0);
        let model = LookalikeModel::find(&customers).unwrap();
        assert!(
            customers.iter().enumerate().all(|(n, customer)| model.matches(customer) == is_in_segment(n)),
            "{:?}",
            model.groups
        );
    }

    #[test]
    fn a_random_seed_set_has_no_lookalikes() {
        assert!(LookalikeModel::find(&sample(|n| n % 10 == 0)).is_none());
    }
}
