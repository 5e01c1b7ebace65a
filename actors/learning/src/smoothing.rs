//! Beta-binomial smoothing of priors.
//!
//! The prior counts as `strength` earlier impressions: `rate = (expected x strength + accepted) / (strength + shown)`.
//!
//! `expected` is the rate that the configured prior and the affinities predict for the customers who saw the offer. The learned
//! prior is the one that predicts `rate` together with their affinities, so their effect is not counted twice. Without outcome counts
//! it equals the configured prior.

use crate::impressions::ImpressionStats;
use crate::{Outcomes, PairCounts};
use playbook::affinity::logit;

/// Enough bisection steps to find the log-odds to within a millionth.
const BISECTION_STEPS: usize = 26;
/// Bounds the absolute log-odds of a learned prior.
const LOGIT_MAX: f64 = 30.0;

/// The posterior mean rate. It is a probability if `expected` is in (0, 1) and `strength` is positive.
pub fn smoothed(expected: f64, strength: f64, observed: Outcomes) -> f64 {
    (expected * strength + observed.accepted() as f64) / (strength + observed.shown() as f64)
}

/// The log-odds of the learned prior.
pub fn learned_logit(prior: f64, strength: f64, counts: PairCounts<'_>) -> f64 {
    let PairCounts { outcomes, stats } = counts;
    let Some(stats) = stats else { return logit(smoothed(prior, strength, outcomes)) };
    let shifts = stats.two_point_distribution(outcomes.shown());
    let expected = |prior: f64| predicted_rate(prior, shifts);
    let declared_logit = logit(prior);
    let rate = observed_rate(expected(declared_logit), strength, outcomes, stats);
    if shifts[1].1 == 0.0 {
        return logit(rate) - shifts[0].0;
    }
    let mut low = -LOGIT_MAX;
    let mut high = LOGIT_MAX;
    for _ in 0..BISECTION_STEPS {
        let middle = f64::midpoint(low, high);
        if expected(middle) < rate { low = middle } else { high = middle }
    }
    f64::midpoint(low, high)
}

/// Pending impressions count once their acceptances alone prove a higher rate than the settled ones. An acceptance is final at
/// once; a missing response is not.
fn observed_rate(expected: f64, strength: f64, total: Outcomes, stats: &ImpressionStats) -> f64 {
    let (shown, accepted) = stats.pending();
    let settled = total.since(Outcomes::new(shown as i64, 0, accepted as i64));
    smoothed(expected, strength, settled).max(smoothed(expected, strength, total))
}

fn predicted_rate(prior: f64, shifts: [(f64, f64); 2]) -> f64 {
    shifts.iter().map(|(shift, share)| share / (1.0 + (-prior - shift).exp())).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::impressions::Impression;
    use playbook::base::timestamp::Timestamp;
    use proptest::prelude::*;

    #[track_caller]
    fn check(prior: f64, strength: f64, shown: i64, accepted: i64, expected: f64) {
        let p = smoothed(prior, strength, Outcomes::new(shown, 0, accepted));
        assert!((p - expected).abs() < 1e-12, "{p} for {expected}");
    }

    /// For example, (0.03 x 100 + 10) / (100 + 100) = 13 / 200.
    #[test]
    fn golden_numbers() {
        check(0.03, 100.0, 0, 0, 0.03);
        check(0.03, 100.0, 100, 10, 0.065);
        check(0.03, 100.0, 900, 0, 0.003);
        check(0.5, 2.0, 8, 8, 0.9);
        check(0.2, 10.0, 1, 1, 3.0 / 11.0);
    }

    fn predicted(prior: f64, shift: f64) -> f64 {
        1.0 / (1.0 + (-prior - shift).exp())
    }

    /// A prior of 0.1 and an affinity of 1.5 predict 0.3324 for a matching customer. If half of 200 such customers accept, the
    /// prediction is (0.3324 x 200 + 100) / 400 = 0.4162; after 200,000 it is 0.5.
    #[test]
    fn affinities_are_not_counted_twice() {
        let learned = |shown: i64, accepted: i64| {
            let mut stats = ImpressionStats::default();
            stats.add(
                Impression { logit_shift: 1.5, window_closes_at: None, ..Impression::default() },
                shown,
                accepted,
            );
            let counts = PairCounts { outcomes: Outcomes::new(shown, 0, accepted), stats: Some(&stats) };
            predicted(learned_logit(0.1, 200.0, counts), 1.5)
        };
        assert!((learned(200, 100) - 0.416_2).abs() < 1e-4, "{}", learned(200, 100));
        assert!((learned(200_000, 100_000) - 0.5).abs() < 1e-3);
    }

    #[test]
    fn only_acceptances_count_before_the_window_closes() {
        let rate = |pending: (i64, i64)| {
            let mut stats = ImpressionStats::default();
            let window_closes_at = Some(Timestamp::from_ms(1));
            stats.add(
                Impression { logit_shift: 0.0, window_closes_at, ..Impression::default() },
                pending.0,
                pending.1,
            );
            let outcomes = Outcomes::new(100 + pending.0, 0, 10 + pending.1);
            let counts = PairCounts { outcomes, stats: Some(&stats) };
            predicted(learned_logit(0.1, 100.0, counts), 0.0)
        };
        assert!(
            (rate((500, 0)) - 0.1).abs() < 1e-6,
            "pending impressions do not lower the rate: {}",
            rate((500, 0))
        );
        assert!((rate((100, 70)) - 0.3).abs() < 1e-6, "(10 + 80) / 300: {}", rate((100, 70)));
    }

    proptest! {
        #[test]
        fn predictions_converge_to_the_observed_rate(
            prior in 0.01..0.9f64, shift in -3.0..3.0f64, other_shift in -3.0..3.0f64, share in 0.1..0.9f64, rate in 0.02..0.98f64,
        ) {
            let shown = 1_000_000;
            let first_group = (share * shown as f64) as i64;
            let mut stats = ImpressionStats::default();
            stats.add(Impression { logit_shift: shift, window_closes_at: None, ..Impression::default() }, first_group, 0);
            stats.add(Impression { logit_shift: other_shift, window_closes_at: None, ..Impression::default() }, shown - first_group, 0);
            let outcomes = Outcomes::new(shown, 0, (rate * shown as f64) as i64);
            let learned = learned_logit(prior, 200.0, PairCounts { outcomes, stats: Some(&stats) });
            let mean = share * predicted(learned, shift) + (1.0 - share) * predicted(learned, other_shift);
            prop_assert!((mean - rate).abs() < 0.01, "{mean} for {rate}");
        }

        #[test]
        fn the_posterior_lies_between_the_prior_and_the_observed_rate(
            prior in 1e-6..0.999_999f64, strength in 1.0..1e6f64, shown in 0..100_000i64, rate in 0.0..=1.0f64,
        ) {
            let accepted = (shown as f64 * rate) as i64;
            let p = smoothed(prior, strength, Outcomes::new(shown, 0, accepted));
            let observed = if shown > 0 { accepted as f64 / shown as f64 } else { prior };
            prop_assert!(p > 0.0 && p < 1.0);
            prop_assert!(p >= prior.min(observed) - 1e-12 && p <= prior.max(observed) + 1e-12);
        }

        #[test]
        fn an_acceptance_raises_the_rate_and_no_response_lowers_it(
            prior in 1e-6..0.999_999f64, strength in 1.0..1e6f64, shown in 0..100_000i64, rate in 0.0..=1.0f64,
        ) {
            let accepted = (shown as f64 * rate) as i64;
            let p = smoothed(prior, strength, Outcomes::new(shown, 0, accepted));
            prop_assert!(smoothed(prior, strength, Outcomes::new(shown + 1, 0, accepted + 1)) > p);
            prop_assert!(smoothed(prior, strength, Outcomes::new(shown + 1, 0, accepted)) < p);
        }
    }
}
