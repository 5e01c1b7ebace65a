//! Packs an index and a quantised weight into 32 bits, because summing terms is memory-bound.
//!
//! The index gets as many bits as the largest one needs. The rest holds the weight as a multiple of a per-list step size.

/// More bits of a weight would be lost on the way to a 32-bit float.
const WEIGHT_BITS_MAX: u32 = 24;

/// The split of a word into index bits and weight bits.
#[derive(Clone, Copy, Debug, Default)]
pub struct BitSplit {
    number_bits: u32,
}

/// Packed entries that share a step size.
#[derive(Clone, Copy, Debug)]
pub struct PackedTerms<'a> {
    /// Each number with its weight.
    pub words: &'a [u32],
    /// How large a step is.
    pub step: f32,
}

impl BitSplit {
    /// For numbers below a count.
    pub fn below(count: usize) -> BitSplit {
        let largest = u32::try_from(count.saturating_sub(1)).expect("numbers have 32 bits");
        BitSplit { number_bits: u32::BITS - largest.leading_zeros() }
    }

    /// The smallest step in which weights up to `largest` can be counted.
    #[inline]
    pub fn step(self, largest: f64) -> f32 {
        (largest / f64::from(self.steps_max())) as f32
    }

    /// A number with its weight, rounded to a whole count of steps.
    pub fn pack(self, number: u32, weight: f64, step: f32) -> u32 {
        let max = f64::from(self.steps_max());
        // Rounding the step itself may leave the largest weight just beyond the last one. All are 0 where the step is.
        let steps = (weight / f64::from(step)).round().clamp(-max, max);
        (steps as i32 as u32) << self.number_bits | number
    }

    #[inline]
    pub fn number(self, word: u32) -> u32 {
        word & ((1 << self.number_bits) - 1)
    }

    /// How many numbers a word can hold: a power of two.
    #[inline]
    pub fn numbers(self) -> usize {
        1 << self.number_bits
    }

    /// The weight in a word, in steps.
    #[inline]
    pub fn steps(self, word: u32) -> f32 {
        (word as i32 >> self.number_bits) as f32
    }

    #[inline]
    fn steps_max(self) -> i32 {
        (1 << ((u32::BITS - self.number_bits).min(WEIGHT_BITS_MAX) - 1)) - 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn numbers_come_back_and_weights_are_half_a_step_off_at_most(
            count in prop_oneof![1..9usize, 1..100_000usize, Just(1 << 30)],
            place in 0.0..1.0f64,
            weight in prop_oneof![Just(0.0), -5.0..5.0f64],
            larger in 0.0..3.0f64,
        ) {
            let cut = BitSplit::below(count);
            let step = cut.step(weight.abs() + larger);
            let number = (place * count as f64) as u32;
            let word = cut.pack(number, weight, step);
            prop_assert_eq!(cut.number(word), number);
            let off = (f64::from(cut.steps(word)) * f64::from(step) - weight).abs();
            prop_assert!(off <= f64::from(step) * 0.6, "{} steps off", off / f64::from(step));
        }
    }
}
