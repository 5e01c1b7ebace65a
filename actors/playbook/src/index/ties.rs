//! Finds offers that score alike for every customer, so that thousands of them can be ordered without scoring each.

use super::affinity::AffinityIndex;
use super::values::ValueIndex;
use crate::arms::tie_seed;
use crate::offer::Offer;
use std::collections::HashMap;
use std::hash::Hash;

/// What decides between an offer and its equals.
#[derive(Clone, Copy, Debug)]
pub struct TieKey {
    /// Equal for offers with the same value, lever and context weights.
    pub factor_class: u32,
    /// Equal for offers with the same affinities.
    pub affinity_class: u32,
    /// See [`tie_seed`].
    pub seed: u64,
}

/// By offer. `scope_classes` is empty if there are no context weights.
pub(super) fn tie_keys(
    offers: &[Offer],
    values: &ValueIndex,
    affinity: &AffinityIndex,
    scope_classes: &[u32],
) -> Box<[TieKey]> {
    let mut factor_classes = HashMap::new();
    let mut affinity_classes = HashMap::new();
    let key = |(offer, ix): (&Offer, u32)| {
        let constant = offer.value.as_ref().and_then(crate::Formula::constant).map(f64::to_bits);
        let factors =
            (constant, values.formula_of.get(&ix), offer.lever.to_bits(), scope_classes.get(ix as usize));
        let row = affinity.exact_row(ix).flat_map(|(feature, weight)| [feature.into(), weight.to_bits()]);
        TieKey {
            factor_class: class_of(factors, &mut factor_classes),
            affinity_class: class_of(row.collect::<Vec<u64>>(), &mut affinity_classes),
            seed: tie_seed(&offer.id),
        }
    };
    offers.iter().zip(0..).map(key).collect()
}

fn class_of<K: Hash + Eq>(key: K, classes: &mut HashMap<K, u32>) -> u32 {
    let next = classes.len() as u32;
    *classes.entry(key).or_insert(next)
}
