//! SplitMix64 (Steele, Lea, Flood 2014), for synthetic data, tests and benchmarks. Not for secrets.

/// The increment of the state: 2^64 divided by the golden ratio.
const GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// A random number generator whose sequence depends only on its seed.
#[derive(Clone, Debug)]
pub struct SplitMix64(u64);

impl SplitMix64 {
    pub fn new(seed: u64) -> Self {
        SplitMix64(seed)
    }

    /// Spreads consecutive numbers over all 64 bits: the `n`th output for seed 0, counting from 1.
    #[inline]
    pub fn spread(n: u64) -> u64 {
        mix(n.wrapping_mul(GAMMA))
    }

    #[inline]
    pub fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(GAMMA);
        mix(self.0)
    }

    /// A number in `0..end`.
    #[inline]
    pub fn below(&mut self, end: u64) -> u64 {
        self.next_u64() % end
    }

    /// A number in [0, 1).
    #[inline]
    pub fn unit(&mut self) -> f64 {
        (self.next_u64() >> 11) as f64 / (1u64 << 53) as f64
    }

    /// Returns `true` with the given probability.
    #[inline]
    pub fn random_bool(&mut self, probability: f64) -> bool {
        self.unit() < probability
    }
}

#[inline]
fn mix(state: u64) -> u64 {
    let bits = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}

#[cfg(test)]
mod tests {
    use super::SplitMix64;

    #[test]
    fn the_sequence_of_a_seed_never_changes() {
        let expected: [u64; 3] = [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4, 0x06c4_5d18_8009_454f];
        let mut rng = SplitMix64::new(0);
        assert_eq!([rng.next_u64(), rng.next_u64(), rng.next_u64()], expected);
        assert_eq!([1, 2, 3].map(SplitMix64::spread), expected);
    }
}
