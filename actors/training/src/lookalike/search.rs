//! The search for groups in which seed customers are frequent: subgroup discovery by beam search, with sequential covering.
//!
//! The most discriminating features start groups, and further features narrow them. The caller picks a group and removes its customers,
//! and the search repeats on the rest. What counts as significant is up to the caller.

use super::columns::{Columns, CustomerSet, Literal, SeedCount};
use smallvec::SmallVec;

const CONDITIONS_MAX: usize = 3;
/// Only this many features, the most discriminating on their own, may narrow a group in the beam. Bounds the time of a search.
const RELEVANT_FEATURES_MAX: usize = 2_048;

/// What a search looks for.
pub(super) struct Criteria {
    /// The number of groups of each length that are narrowed further; 1 is a greedy search.
    pub beam_width: usize,
    /// Scores a group against the population that contains it. Zero if its seed rate is the same, and negative if it is lower.
    pub score: fn(SeedCount, SeedCount) -> f64,
    /// Whether a group may be formed by narrowing the second one.
    pub is_allowed: fn(SeedCount, SeedCount) -> bool,
}

/// A conjunction of conditions, counted on the uncovered customers.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub literals: SmallVec<Literal, CONDITIONS_MAX>,
    pub count: SeedCount,
    pub score: f64,
}

pub(super) struct Search<'a> {
    columns: &'a Columns,
    seeds: &'a CustomerSet,
    criteria: Criteria,
    /// The indices of the features that may be conditions.
    features: Vec<usize>,
    uncovered: CustomerSet,
}

impl<'a> Search<'a> {
    pub fn new(
        columns: &'a Columns,
        seeds: &'a CustomerSet,
        features: Vec<usize>,
        criteria: Criteria,
    ) -> Self {
        Search { columns, seeds, criteria, features, uncovered: columns.everybody.clone() }
    }

    /// The best groups of each length, the shortest first. Each scores higher than the group that it narrows.
    pub fn best_groups(&self) -> Vec<Group> {
        let relevant = self.relevant_features();
        let mut groups = Vec::new();
        let mut beam = vec![self.group(&[])];

        for _ in 0..CONDITIONS_MAX {
            let mut narrowed: Vec<Group> =
                beam.iter().flat_map(|group| self.narrow(group, &relevant)).collect();
            // Ties go to the later, positive literal: "is prepaid" reads better than "is not postpaid".
            let tie_break = |group: &Group| group.literals.last().map(|&(feature, holds)| (holds, feature));
            narrowed
                .sort_unstable_by(|a, b| b.score.total_cmp(&a.score).then(tie_break(b).cmp(&tie_break(a))));

            // Without this, the thresholds of a few tags would fill the beam.
            beam.clear();
            for group in narrowed {
                if beam.len() == self.criteria.beam_width {
                    break;
                }
                if !beam.iter().any(|better| self.has_no_new_subject(&group, better)) {
                    beam.push(group);
                }
            }
            groups.extend_from_slice(&beam);
        }
        groups
    }

    /// The groups that result from dropping one condition, or from replacing it with any feature.
    pub fn variants(&self, group: &Group) -> Vec<Group> {
        let mut variants = Vec::new();
        for dropped in 0..group.literals.len() {
            let mut literals = group.literals.clone();
            literals.remove(dropped);
            let wider = self.group(&literals);
            variants.extend(self.narrow(&wider, &self.features));
            variants.push(wider);
        }
        variants
    }

    /// Leaves the group's customers out of later searches.
    pub fn cover(&mut self, group: &Group) {
        self.uncovered.remove(&self.columns.select(&self.uncovered, &group.literals));
    }

    /// The customers who are in none of the covered groups.
    pub fn into_uncovered(self) -> CustomerSet {
        self.uncovered
    }

    fn relevant_features(&self) -> Vec<usize> {
        if self.features.len() <= RELEVANT_FEATURES_MAX {
            return self.features.clone();
        }
        let mut groups = self.narrow(&self.group(&[]), &self.features);
        groups.sort_unstable_by(|a, b| b.score.total_cmp(&a.score));
        groups.iter().take(RELEVANT_FEATURES_MAX).map(|group| group.literals[0].0).collect()
    }

    fn group(&self, literals: &[Literal]) -> Group {
        let count = self.columns.select(&self.uncovered, literals).count(self.seeds);
        let score = (self.criteria.score)(count, self.uncovered.count(self.seeds));
        Group { literals: literals.into(), count, score }
    }

    /// The groups with one more condition that are allowed and score higher.
    fn narrow(&self, group: &Group, features: &[usize]) -> Vec<Group> {
        let population = self.uncovered.count(self.seeds);
        let members = self.columns.select(&self.uncovered, &group.literals);
        let mut narrowed = Vec::new();

        for &feature in features {
            let with_feature = members.count_within(&self.columns.columns[feature], self.seeds);
            // Only the side with the higher rate can score higher.
            let holds = with_feature.rate() > group.count.rate();
            let count = if holds { with_feature } else { group.count.without(with_feature) };
            if !(self.criteria.is_allowed)(count, group.count) {
                continue;
            }

            let score = (self.criteria.score)(count, population);
            if score > group.score {
                let mut literals = group.literals.clone();
                literals.push((feature, holds));
                narrowed.push(Group { literals, count, score });
            }
        }
        narrowed
    }

    /// Whether `other` tests every tag and product that `group` tests.
    fn has_no_new_subject(&self, group: &Group, other: &Group) -> bool {
        let features = &self.columns.features;
        group.literals.iter().all(|(own, _)| {
            other.literals.iter().any(|(other, _)| features[*own].has_same_subject(&features[*other]))
        })
    }
}
