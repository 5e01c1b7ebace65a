//! A seeded random number generator.

use playbook::base::splitmix::SplitMix64;
use std::hash::{BuildHasher, Hasher, RandomState};

/// A generator for scheduling test events.
pub struct Rng(SplitMix64);

impl Rng {
    pub fn from_seed(seed: u64) -> Self {
        Rng(SplitMix64::new(seed))
    }

    /// Uses `RAPPORT_TEST_SEED`, or else a random seed. Prints the seed, so that a failure can be reproduced.
    ///
    /// # Panics
    /// If the variable is not an integer.
    pub fn for_test(test_name: &str) -> Self {
        let seed = match std::env::var("RAPPORT_TEST_SEED") {
            Ok(text) => text.parse().expect("RAPPORT_TEST_SEED is a whole number"),
            Err(_) => RandomState::new().build_hasher().finish(),
        };
        println!("{test_name}: seed {seed}; again with RAPPORT_TEST_SEED={seed} ./tests/run {test_name}");
        Rng(SplitMix64::new(seed))
    }

    /// A number in `0..end`.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0.below(end)
    }

    /// A number in `low..=high`.
    pub fn within(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// Returns `true` with a probability of `percent` %.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}
