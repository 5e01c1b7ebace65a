//! Packs an index and a quantised weight into 32 bits, because summing terms is memory-bound.
//!
//! The index gets as many bits as the largest one needs. The rest holds the weight as a multiple of a per-list step size.

/// The precision of an `f32`. Further bits would be lost in the conversion.
const WEIGHT_BITS_MAX: u32 = 24;

/// The split of a word into index bits and weight bits.
#[derive(Clone, Copy, Debug, Default)]
pub struct BitSplit {
    index_bits: u32,
}

/// Packed entries that share a step size.
#[derive(Clone, Copy, Debug)]
pub struct PackedTerms<'a> {
    /// Each word packs an index and its weight.
    pub words: &'a [u32],
    /// The weight of one quantisation step.
    pub step: f32,
}

impl BitSplit {
    /// The split for indices below `count`.
    pub fn for_count(count: usize) -> BitSplit {
        let largest = u32::try_from(count.saturating_sub(1)).expect("indices fit in 32 bits");
        BitSplit { index_bits: u32::BITS - largest.leading_zeros() }
    }

    /// The smallest step size that can represent weights up to `largest`.
    #[inline]
    pub fn step(self, largest: f64) -> f32 {
        (largest / f64::from(self.steps_max())) as f32
    }

    /// Packs an index with its weight, rounded to a whole number of steps.
    pub fn pack(self, index: u32, weight: f64, step: f32) -> u32 {
        let max = f64::from(self.steps_max());
        // The step is itself rounded, so the largest weight may be just out of range. If the step is 0, all weights are 0.
        let steps = (weight / f64::from(step)).round().clamp(-max, max);
        (steps as i32 as u32) << self.index_bits | index
    }

    #[inline]
    pub fn index(self, word: u32) -> u32 {
        word & ((1 << self.index_bits) - 1)
    }

    /// The weight in a word, in steps.
    #[inline]
    pub fn steps(self, word: u32) -> f32 {
        (word as i32 >> self.index_bits) as f32
    }

    #[inline]
    fn steps_max(self) -> i32 {
        (1 << ((u32::BITS - self.index_bits).min(WEIGHT_BITS_MAX) - 1)) - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn indices_round_trip_and_weights_are_within_half_a_step(
            count in prop_oneof![1..9usize, 1..100_000usize, Just(1 << 30)],
            fraction in 0.0..1.0f64,
            weight in prop_oneof![Just(0.0), -5.0..5.0f64],
            headroom in 0.0..3.0f64,
        ) {
            let split = BitSplit::for_count(count);
            let step = split.step(weight.abs() + headroom);
            let index = (fraction * count as f64) as u32;
            let word = split.pack(index, weight, step);
            prop_assert_eq!(split.index(word), index);
            let error = (f64::from(split.steps(word)) * f64::from(step) - weight).abs();
            prop_assert!(error <= f64::from(step) * 0.6, "{} steps off", error / f64::from(step));
        }
    }
}
