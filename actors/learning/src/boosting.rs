//! Decision trees over binary features ([`crate::binary_features`]). A row is a bit set, so a split tests one bit.

use serde::{Deserialize, Serialize};

/// The maximum number of features.
pub const FEATURE_SET_MAX: usize = 512;
const WORD_BITS: usize = u64::BITS as usize;

/// A row's active features, as a bit set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FeatureSet([u64; FEATURE_SET_MAX / WORD_BITS]);

impl FeatureSet {
    /// Activates a feature.
    pub fn insert(&mut self, feature: u16) {
        self.0[usize::from(feature) / WORD_BITS] |= 1 << (usize::from(feature) % WORD_BITS);
    }

    /// Whether a feature is active.
    pub fn contains(&self, feature: u16) -> bool {
        self.0[usize::from(feature) / WORD_BITS] >> (usize::from(feature) % WORD_BITS) & 1 == 1
    }

    /// Calls `visit` with every active feature.
    pub fn for_each(&self, mut visit: impl FnMut(usize)) {
        for (word, bits) in self.0.iter().enumerate() {
            let mut bits = *bits;
            while bits != 0 {
                visit(word * WORD_BITS + bits.trailing_zeros() as usize);
                bits &= bits - 1;
            }
        }
    }
}

impl FromIterator<u16> for FeatureSet {
    fn from_iter<I: IntoIterator<Item = u16>>(features: I) -> Self {
        let mut feature_set = FeatureSet::default();
        features.into_iter().for_each(|feature| feature_set.insert(feature));
        feature_set
    }
}

/// A node of a tree: a split or a leaf.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct TreeNode {
    pub feature: u16,
    /// The child for an inactive feature; the other child follows it. 0: this is a leaf.
    #[serde(rename = "no")]
    pub left: u16,
    /// The prediction for rows that reach this node.
    pub value: f32,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tree(pub Vec<TreeNode>);

impl Tree {
    pub fn predict(&self, row: &FeatureSet) -> f64 {
        let mut node = self.0[0];
        while node.left > 0 {
            node = self.0[usize::from(node.left + u16::from(row.contains(node.feature)))];
        }
        f64::from(node.value)
    }

    /// Calls `visit` with every feature on the row's path and its contribution to the prediction. Returns the root's value.
    pub fn contributions(&self, row: &FeatureSet, mut visit: impl FnMut(u16, f64)) -> f64 {
        let mut node = self.0[0];
        while node.left > 0 {
            let next = self.0[usize::from(node.left + u16::from(row.contains(node.feature)))];
            visit(node.feature, f64::from(next.value) - f64::from(node.value));
            node = next;
        }
        f64::from(self.0[0].value)
    }

    /// Whether all feature and child indices are valid, which a stored table does not guarantee.
    pub fn is_valid(&self, feature_count: usize) -> bool {
        let is_valid_node = |(ix, node): (usize, &TreeNode)| {
            let left = usize::from(node.left);
            let feature = usize::from(node.feature);
            node.value.is_finite()
                && (left == 0 || left > ix && left + 1 < self.0.len() && feature < feature_count)
        };
        !self.0.is_empty() && self.0.iter().enumerate().all(is_valid_node)
    }
}
