//! The weights of a model with hundreds of tags, laid out so that an offer costs one lookup for each tag that matters to it.

use crate::binary_features::{BinaryFeature, TagTest};
use playbook::affinity::tag_as_f64;
use playbook::{TagNumber, TagValue};

/// A tag's features are `Known`, then ascending thresholds or distinct values. Its bin is 0 without a value, else the number of the
/// last feature that holds, from 1.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SparseWeights {
    tags: Vec<(TagNumber, Vec<f64>, Vec<TagValue>)>,
    /// By row: the index of each tag with weights, and where its bins start in `weights`.
    rows: Vec<Vec<(u32, u32)>>,
    weights: Vec<f32>,
}

impl SparseWeights {
    /// Each row has a weight for every feature. Channel weights are skipped.
    pub fn new<'a>(features: &[BinaryFeature], rows: impl Iterator<Item = &'a [f32]>) -> SparseWeights {
        let mut tags = Vec::<(TagNumber, Vec<f64>, Vec<TagValue>)>::new();
        let mut starts = Vec::new();
        for (ix, feature) in features.iter().enumerate() {
            match (feature, tags.last_mut()) {
                (BinaryFeature::Tag(tag, TagTest::Known), _) => {
                    tags.push((*tag, Vec::new(), Vec::new()));
                    starts.push(ix);
                }
                (BinaryFeature::Tag(_, TagTest::AtLeast(threshold)), Some(last)) => last.1.push(*threshold),
                (BinaryFeature::Tag(_, TagTest::Is(value)), Some(last)) => last.2.push(value.clone()),
                _ => {}
            }
        }
        let mut weights = Vec::new();
        let lay_out = |row: &[f32]| {
            let mut terms = Vec::new();
            for (((_, thresholds, values), start), ix) in tags.iter().zip(&starts).zip(0..) {
                let tag_weights = &row[*start..=start + thresholds.len() + values.len()];
                if tag_weights.iter().any(|weight| *weight != 0.0) {
                    terms.push((ix, weights.len() as u32));
                    weights.extend([0.0, tag_weights[0]]);
                    for weight in &tag_weights[1..] {
                        weights.push(
                            weight
                                + if values.is_empty() { weights[weights.len() - 1] } else { tag_weights[0] },
                        );
                    }
                }
            }
            terms
        };
        SparseWeights { rows: rows.map(lay_out).collect(), tags, weights }
    }

    /// A customer's bin of each tag.
    pub fn bins<'a>(&self, mut value_of: impl FnMut(TagNumber) -> Option<&'a TagValue>) -> Vec<u8> {
        let bins = self.tags.iter().map(|(tag, thresholds, values)| {
            let value = value_of(*tag)?;
            Some(match tag_as_f64(value) {
                Some(number) => thresholds.iter().filter(|threshold| number >= **threshold).count(),
                None => values.iter().position(|candidate| candidate == value).map_or(0, |ix| ix + 1),
            })
        });
        bins.map(|bin| bin.map_or(0, |bin| bin + 1) as u8).collect()
    }

    /// Calls `visit` with the contribution of each of the customer's tags in a row.
    #[inline]
    pub fn contributions(&self, row: usize, bins: &[u8], mut visit: impl FnMut(TagNumber, f64)) {
        for (ix, start) in self.rows[row].iter().map(|(ix, start)| (*ix as usize, *start as usize)) {
            if bins[ix] > 0 {
                visit(self.tags[ix].0, f64::from(self.weights[start + usize::from(bins[ix])]));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binary_features::active_features;

    #[test]
    fn a_tag_adds_the_weights_of_its_active_features() {
        let colour = |name: &str| TagValue::Text(name.into());
        let numeric = [TagTest::Known, TagTest::AtLeast(1.0), TagTest::AtLeast(2.0)];
        let categorical = [TagTest::Known, TagTest::Is(colour("red")), TagTest::Is(colour("blue"))];
        let mut features = vec![BinaryFeature::Channel("app".into())];
        features.extend(numeric.map(|test| BinaryFeature::Tag(TagNumber(0), test)));
        features.extend(categorical.map(|test| BinaryFeature::Tag(TagNumber(1), test)));
        let rows = [[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0], [1.0, 0.0, 0.0, 0.0, 0.0, -3.0, 0.0]];
        let sparse = SparseWeights::new(&features, rows.iter().map(|row| &row[..]));
        for number in [None, Some(0), Some(1), Some(2)] {
            for name in [None, Some("red"), Some("blue"), Some("green")] {
                let tags = [number.map(TagValue::Int), name.map(colour)];
                let value_of = |tag: TagNumber| tags[tag.0 as usize].as_ref();
                for (ix, row) in rows.iter().enumerate() {
                    let mut sum = 0.0;
                    sparse.contributions(ix, &sparse.bins(value_of), |_, weight| sum += weight);
                    let dense: f32 = active_features(&features, "", value_of)
                        .iter()
                        .map(|feature| row[usize::from(*feature)])
                        .sum();
                    assert_eq!(sum, f64::from(dense), "{tags:?}");
                }
            }
        }
    }
}
