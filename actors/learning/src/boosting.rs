//! Gradient-boosted trees over binary features ([`crate::binary_features`]).
//!
//! Each tree fits the residuals of the previous ones (Friedman 2001), with second-order steps (Chen and Guestrin 2016). A row is
//! a bit set, so a split tests one bit and a histogram holds one sum per feature. Training is deterministic.

use serde::{Deserialize, Serialize};

/// The maximum number of features.
pub const FEATURE_SET_MAX: usize = 512;
const WORD: usize = u64::BITS as usize;

/// A row's active features, as a bit set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FeatureSet([u64; FEATURE_SET_MAX / WORD]);

impl FeatureSet {
    /// Activates a feature.
    pub fn insert(&mut self, feature: u16) {
        self.0[usize::from(feature) / WORD] |= 1 << (usize::from(feature) % WORD);
    }

    /// Whether a feature is active.
    pub fn has(&self, feature: u16) -> bool {
        self.0[usize::from(feature) / WORD] >> (usize::from(feature) % WORD) & 1 == 1
    }

    /// Calls `each` with every active feature.
    pub(super) fn each(&self, mut each: impl FnMut(usize)) {
        for (word, bits) in self.0.iter().enumerate() {
            let mut bits = *bits;
            while bits != 0 {
                each(word * WORD + bits.trailing_zeros() as usize);
                bits &= bits - 1;
            }
        }
    }
}

impl FromIterator<u16> for FeatureSet {
    fn from_iter<I: IntoIterator<Item = u16>>(features: I) -> Self {
        let mut feature_set = FeatureSet::default();
        features.into_iter().for_each(|one| feature_set.insert(one));
        feature_set
    }
}

/// What is still to be explained of rows: the slope of the loss, and its curvature.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Residual {
    /// By how much, and which way, more would be better.
    pub slope: f64,
    /// How fast that changes; of squared errors 1 a row.
    pub curvature: f64,
}

impl Residual {
    fn plus(self, other: Residual) -> Residual {
        Residual { slope: self.slope + other.slope, curvature: self.curvature + other.curvature }
    }

    fn minus(self, other: Residual) -> Residual {
        Residual { slope: self.slope - other.slope, curvature: self.curvature - other.curvature }
    }
}

/// How trees grow.
#[derive(Clone, Copy, Debug)]
pub struct Growth {
    /// The maximum depth.
    pub depth: usize,
    /// The part of its correction that a tree makes.
    pub rate: f64,
    /// Holds every correction near zero.
    pub ridge: f64,
    /// The minimum curvature on each side of a split.
    pub side_min: f64,
    /// What a split has to take from the sum of squared errors at least.
    pub gain_min: f64,
}

/// A node of a tree: a split or a leaf.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct TreeNode {
    feature: u16,
    /// The child for an inactive feature; the other child follows it. 0: this is a leaf.
    no: u16,
    /// The prediction for rows that reach this node.
    value: f32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tree(Vec<TreeNode>);

impl Tree {
    /// Fits a tree to the residuals.
    pub fn grow(rows: &[FeatureSet], rest: &[Residual], feature_count: usize, growth: Growth) -> Tree {
        let leaf = |sum: Residual| {
            let value = growth.rate * sum.slope / (sum.curvature + growth.ridge);
            TreeNode { feature: 0, no: 0, value: value as f32 }
        };
        let all = rest.iter().fold(Residual::default(), |sum, one| sum.plus(*one));
        let mut nodes = vec![leaf(all)];
        let mut place = vec![0_u16; rows.len()];
        // The lowest points so far, with the sums of their rows.
        let mut lowest = vec![(0_usize, all)];
        for _ in 0..growth.depth {
            let yes =
                sums_of_yes(rows, rest, &place, lowest[0].0, lowest.len() * feature_count, feature_count);
            let mut below = Vec::new();
            for ((node, all), yes) in lowest.iter().zip(yes.chunks(feature_count.max(1))) {
                let Some((feature, yes)) = best_split(*all, yes, growth) else { continue };
                (nodes[*node].feature, nodes[*node].no) = (feature as u16, nodes.len() as u16);
                for side in [all.minus(yes), yes] {
                    below.push((nodes.len(), side));
                    nodes.push(leaf(side));
                }
            }
            if below.is_empty() {
                break;
            }
            for (row, place) in rows.iter().zip(&mut place) {
                let node = nodes[usize::from(*place)];
                if node.no > 0 {
                    *place = node.no + u16::from(row.has(node.feature));
                }
            }
            lowest = below;
        }
        Tree(nodes)
    }

    /// What it says of a row.
    pub fn value(&self, row: &FeatureSet) -> f64 {
        let mut node = self.0[0];
        while node.no > 0 {
            node = self.0[usize::from(node.no + u16::from(row.has(node.feature)))];
        }
        f64::from(node.value)
    }

    /// Calls `each` with every feature on the row's path and its contribution to the prediction. Returns the root's value.
    pub fn parts(&self, row: &FeatureSet, mut each: impl FnMut(u16, f64)) -> f64 {
        let mut node = self.0[0];
        while node.no > 0 {
            let next = self.0[usize::from(node.no + u16::from(row.has(node.feature)))];
            each(node.feature, f64::from(next.value) - f64::from(node.value));
            node = next;
        }
        f64::from(self.0[0].value)
    }

    /// Whether all feature and child indices are valid, which a stored table does not guarantee.
    pub fn is_sound(&self, feature_count: usize) -> bool {
        let leads_on = |(ix, node): (usize, &TreeNode)| {
            let (no, feature) = (usize::from(node.no), usize::from(node.feature));
            node.value.is_finite() && (no == 0 || no > ix && no + 1 < self.0.len() && feature < feature_count)
        };
        !self.0.is_empty() && self.0.iter().enumerate().all(leads_on)
    }
}

/// For each node of the lowest level, from `first` on, and each feature: the sum over the rows in which it is active.
fn sums_of_yes(
    rows: &[FeatureSet],
    rest: &[Residual],
    place: &[u16],
    first: usize,
    sums: usize,
    feature_count: usize,
) -> Vec<Residual> {
    let mut yes = vec![Residual::default(); sums];
    for ((row, rest), place) in rows.iter().zip(rest).zip(place) {
        let Some(at) = usize::from(*place).checked_sub(first) else { continue };
        let sums = &mut yes[at * feature_count..][..feature_count];
        row.each(|feature| sums[feature] = sums[feature].plus(*rest));
    }
    yes
}

/// The split with the highest gain, and the sum of the rows in which its feature is active.
fn best_split(all: Residual, yes: &[Residual], growth: Growth) -> Option<(usize, Residual)> {
    let explained = |sum: Residual| sum.slope * sum.slope / (sum.curvature + growth.ridge);
    let mut best = (explained(all) * (1.0 + 1e-9) + growth.gain_min, None);
    for (feature, yes) in yes.iter().enumerate() {
        let no = all.minus(*yes);
        let parted = explained(*yes) + explained(no);
        if yes.curvature.min(no.curvature) >= growth.side_min && parted > best.0 {
            best = (parted, Some((feature, *yes)));
        }
    }
    best.1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feature 0 matters only where feature 1 is inactive, which a linear model can't express.
    #[test]
    fn trees_find_an_interaction_of_two_features() {
        let rows: Vec<FeatureSet> =
            (0..800_u16).map(|n| (0..3).filter(|bit| n >> bit & 1 == 1).collect()).collect();
        let truth = |row: &FeatureSet| if row.has(0) && !row.has(1) { 3.0 } else { -1.0 };
        let growth = Growth { depth: 2, rate: 0.5, ridge: 1.0, side_min: 5.0, gain_min: 0.0 };
        let (mut predicted, mut trees) = (vec![0.0; rows.len()], Vec::new());
        for _ in 0..20 {
            let rest = |(row, predicted): (&FeatureSet, &f64)| Residual {
                slope: truth(row) - predicted,
                curvature: 1.0,
            };
            let rest: Vec<Residual> = rows.iter().zip(&predicted).map(rest).collect();
            let tree = Tree::grow(&rows, &rest, 3, growth);
            rows.iter().zip(&mut predicted).for_each(|(row, predicted)| *predicted += tree.value(row));
            trees.push(tree);
        }
        for (row, predicted) in rows.iter().zip(&predicted) {
            assert!((predicted - truth(row)).abs() < 0.01, "{predicted} for {}", truth(row));
            let mut parts = 0.0;
            for tree in &trees {
                let mut owed = 0.0;
                parts += tree.parts(row, |_, part| owed += part) + owed;
            }
            assert!((parts - predicted).abs() < 1e-6, "parts add up");
        }
        assert!(trees.iter().all(|tree| tree.is_sound(3)) && !trees[0].is_sound(1));
    }
}
