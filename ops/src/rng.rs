//! A deterministic random number generator: the same seed and stream give the same sequence.
//!
//! For synthetic customers and load, not for secrets.

use playbook::base::splitmix::SplitMix64;

/// One stream of random numbers.
#[derive(Clone, Debug)]
pub struct Rng(SplitMix64);

impl Rng {
    /// Creates the generator for a seed and a stream number. Streams are independent of each other.
    pub fn new(seed: u64, stream: u64) -> Self {
        let mut rng = SplitMix64::new(seed ^ stream.wrapping_mul(0xA24B_AED4_963E_E407));
        rng.next_u64();
        Rng(rng)
    }

    /// A number in [0, 1).
    pub fn unit(&mut self) -> f64 {
        self.0.unit()
    }

    /// Returns `true` with probability `p`.
    pub fn random_bool(&mut self, p: f64) -> bool {
        self.0.random_bool(p)
    }

    /// A number between `low` and `high`.
    pub fn between(&mut self, low: f64, high: f64) -> f64 {
        low + (high - low) * self.unit()
    }

    /// An integer from `low` to `high`, inclusive.
    pub fn int_between(&mut self, low: u32, high: u32) -> u32 {
        let span = u64::from(high - low) + 1;
        low + u32::try_from(self.0.below(span)).unwrap_or_default()
    }

    /// A count from the Poisson distribution. It takes time in proportion to `mean`, which must be below 700.
    pub fn poisson(&mut self, mean: f64) -> u32 {
        let threshold = (-mean).exp();
        let mut count = 0;
        let mut product = self.unit();
        while product > threshold {
            count += 1;
            product *= self.unit();
        }
        count
    }

    /// Picks one of `choices` uniformly.
    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.int_between(0, u32::try_from(choices.len() - 1).unwrap_or_default()) as usize]
    }

    /// Picks one of `choices` with probability proportional to its weight.
    pub fn pick_weighted<T: Copy>(&mut self, choices: &[(T, u32)]) -> T {
        let total: u32 = choices.iter().map(|(_, weight)| weight).sum();
        let mut drawn = self.int_between(1, total);
        for (choice, weight) in choices {
            if drawn <= *weight {
                return *choice;
            }
            drawn -= weight;
        }
        unreachable!("the weights add up to the total")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_seed_and_stream_give_the_same_sequence() {
        let draws = |seed, stream| {
            let mut rng = Rng::new(seed, stream);
            (0..8).map(|_| rng.int_between(0, 999)).collect::<Vec<_>>()
        };
        assert_eq!(draws(7, 1), draws(7, 1));
        assert_ne!(draws(7, 1), draws(7, 2));
        assert_ne!(draws(7, 1), draws(8, 1));
    }

    #[test]
    fn frequencies_match_probabilities() {
        let mut rng = Rng::new(7, 0);
        let hits = (0..100_000).filter(|_| rng.random_bool(0.2)).count();
        assert!((19_000..21_000).contains(&hits), "{hits}");
        let rare_picks = (0..100_000).filter(|_| rng.pick_weighted(&[('a', 9), ('b', 1)]) == 'b').count();
        assert!((9_000..11_000).contains(&rare_picks), "{rare_picks}");
        let events: u32 = (0..10_000).map(|_| rng.poisson(2.5)).sum();
        assert!((24_000..26_000).contains(&events), "{events}");
        assert!((0..10_000).all(|_| (3..=5).contains(&rng.int_between(3, 5))));
    }
}
