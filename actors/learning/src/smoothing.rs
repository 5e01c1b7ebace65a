//! Beta-binomial smoothing of priors.
//!
//! The prior counts as `strength` earlier impressions: `rate = (expected x strength + accepted) / (strength + shown)`.
//!
//! `expected` is the rate that the configured prior and the affinities predict for the customers who saw the offer. The learned
//! prior is the one that predicts `rate` together with their affinities, so their effect is not counted twice. Without evidence
//! it equals the configured prior.

use crate::impressions::ImpressionStats;
use crate::{Outcomes, PairCounts};
use playbook::affinity::logit;

/// Halvings of an interval of log-odds: its end is below a millionth then.
const HALVINGS: usize = 26;
/// No learned prior lies further from even odds.
const LOGIT_MAX: f64 = 30.0;

/// The posterior mean rate. It is a probability if `expected` is in (0, 1) and `strength` is positive.
pub fn smoothed(expected: f64, strength: f64, seen: Outcomes) -> f64 {
    (expected * strength + seen.accepted() as f64) / (strength + seen.shown() as f64)
}

/// The log-odds of the learned prior.
pub fn learned_logit(prior: f64, strength: f64, counts: PairCounts<'_>) -> f64 {
    let PairCounts { outcomes, stats } = counts;
    let Some(audience) = stats else { return logit(smoothed(prior, strength, outcomes)) };
    let customers = audience.two_point_distribution(outcomes.shown());
    let expected = |prior: f64| predicted_rate(prior, customers);
    let written = logit(prior);
    let rate = seen_rate(expected(written), strength, outcomes, audience);
    if customers[1].1 == 0.0 {
        return logit(rate) - customers[0].0;
    }
    let (mut low, mut high) = (-LOGIT_MAX, LOGIT_MAX);
    for _ in 0..HALVINGS {
        let middle = f64::midpoint(low, high);
        if expected(middle) < rate { low = middle } else { high = middle }
    }
    f64::midpoint(low, high)
}

/// Pending impressions count once their acceptances alone prove a higher rate than the settled ones. An acceptance is final at
/// once; a missing response is not.
fn seen_rate(expected: f64, strength: f64, all: Outcomes, audience: &ImpressionStats) -> f64 {
    let (shown, accepted) = audience.pending();
    let settled = all.since(Outcomes::new(shown as i64, 0, accepted as i64));
    smoothed(expected, strength, settled).max(smoothed(expected, strength, all))
}

fn predicted_rate(prior: f64, customers: [(f64, f64); 2]) -> f64 {
    customers.iter().map(|(lean, share)| share / (1.0 + (-prior - lean).exp())).sum()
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

    /// Worked out by hand: (0.03 x 100 + 10) / (100 + 100) = 13 / 200, and so on.
    #[test]
    fn golden_numbers() {
        check(0.03, 100.0, 0, 0, 0.03);
        check(0.03, 100.0, 100, 10, 0.065);
        check(0.03, 100.0, 900, 0, 0.003);
        check(0.5, 2.0, 8, 8, 0.9);
        check(0.2, 10.0, 1, 1, 3.0 / 11.0);
    }

    fn predicted(prior: f64, lean: f64) -> f64 {
        1.0 / (1.0 + (-prior - lean).exp())
    }

    /// A prior of 0.1 and an affinity of 1.5 predict 0.3324 for a matching customer. If half of 200 such customers accept, the
    /// prediction is (0.3324 x 200 + 100) / 400 = 0.4162; after 200,000 it is 0.5.
    #[test]
    fn affinities_are_not_counted_twice() {
        let learned = |shown: i64, accepted: i64| {
            let mut audience = ImpressionStats::default();
            audience.add(
                Impression { logit_shift: 1.5, window_closes_at: None, ..Impression::default() },
                shown,
                accepted,
            );
            let counts = PairCounts { outcomes: Outcomes::new(shown, 0, accepted), stats: Some(&audience) };
            predicted(learned_logit(0.1, 200.0, counts), 1.5)
        };
        assert!((learned(200, 100) - 0.416_2).abs() < 1e-4, "{}", learned(200, 100));
        assert!((learned(200_000, 100_000) - 0.5).abs() < 1e-3);
    }

    #[test]
    fn only_acceptances_count_before_the_window_closes() {
        let rate = |awaited: (i64, i64)| {
            let mut audience = ImpressionStats::default();
            let silent_at = Some(Timestamp::from_ms(1));
            audience.add(
                Impression { logit_shift: 0.0, window_closes_at: silent_at, ..Impression::default() },
                awaited.0,
                awaited.1,
            );
            let outcomes = Outcomes::new(100 + awaited.0, 0, 10 + awaited.1);
            let counts = PairCounts { outcomes, stats: Some(&audience) };
            predicted(learned_logit(0.1, 100.0, counts), 0.0)
        };
        assert!((rate((500, 0)) - 0.1).abs() < 1e-6, "nobody has answered yet: {}", rate((500, 0)));
        assert!((rate((100, 70)) - 0.3).abs() < 1e-6, "(10 + 80) / 300: {}", rate((100, 70)));
    }

    proptest! {
        #[test]
        fn predictions_converge_to_the_observed_rate(
            prior in 0.01..0.9f64, lean in -3.0..3.0f64, other in -3.0..3.0f64, share in 0.1..0.9f64, rate in 0.02..0.98f64,
        ) {
            let shown = 1_000_000;
            let some = (share * shown as f64) as i64;
            let mut audience = ImpressionStats::default();
            audience.add(Impression { logit_shift: lean, window_closes_at: None, ..Impression::default() }, some, 0);
            audience.add(Impression { logit_shift: other, window_closes_at: None, ..Impression::default() }, shown - some, 0);
            let outcomes = Outcomes::new(shown, 0, (rate * shown as f64) as i64);
            let learned = learned_logit(prior, 200.0, PairCounts { outcomes, stats: Some(&audience) });
            let mean = share * predicted(learned, lean) + (1.0 - share) * predicted(learned, other);
            prop_assert!((mean - rate).abs() < 0.01, "{mean} for {rate}");
        }

        #[test]
        fn a_moved_prior_is_a_probability_between_the_prior_and_what_was_seen(
            prior in 1e-6..0.999_999f64, strength in 1.0..1e6f64, shown in 0..100_000i64, rate in 0.0..=1.0f64,
        ) {
            let accepted = (shown as f64 * rate) as i64;
            let p = smoothed(prior, strength, Outcomes::new(shown, 0, accepted));
            let seen = if shown > 0 { accepted as f64 / shown as f64 } else { prior };
            prop_assert!(p > 0.0 && p < 1.0);
            prop_assert!(p >= prior.min(seen) - 1e-12 && p <= prior.max(seen) + 1e-12);
        }

        #[test]
        fn an_acceptance_raises_and_a_silence_lowers(
            prior in 1e-6..0.999_999f64, strength in 1.0..1e6f64, shown in 0..100_000i64, rate in 0.0..=1.0f64,
        ) {
            let accepted = (shown as f64 * rate) as i64;
            let p = smoothed(prior, strength, Outcomes::new(shown, 0, accepted));
            prop_assert!(smoothed(prior, strength, Outcomes::new(shown + 1, 0, accepted + 1)) > p);
            prop_assert!(smoothed(prior, strength, Outcomes::new(shown + 1, 0, accepted)) < p);
        }
    }
}
