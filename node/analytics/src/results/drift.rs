//! Drift detection: compares the last week's rates with those of the four weeks before.
//!
//! Every offer and channel is tested daily, so a single test needs a false positive rate of about one in some hundred thousand.

use crate::results::counts::{Activity, ActivityCounts};
use node_api::report::DriftAnswer;
use playbook::statistics::sequence::{effective_sample_size, half_width};
use playbook::statistics::shares::Share;

/// The length of the recent window.
pub const RECENT_DAYS: i32 = 7;
/// The length of the baseline window, which precedes the recent one.
pub const BASELINE_DAYS: i32 = 28;
/// The share of unchanged offers and channels that may ever be reported as drifting.
const ALPHA: f64 = 0.001;

/// The rates that differ between the sums of the two windows.
pub fn find_drifts(old: &Activity, new: &Activity) -> Vec<DriftAnswer> {
    let mut drifts = Vec::new();
    for (key, now) in &new.breakdown {
        // A campaign's responses trail its messages, so its weekly rates always move.
        let Some((by, id)) = key.split_once(':').filter(|(by, _)| *by != "origin") else { continue };
        let before = old.breakdown.get(key).copied().unwrap_or_default();
        for (rate, count) in RATES {
            let share = |counts: ActivityCounts| {
                let count = count(&counts);
                Share { count, total: counts.offered.max(count) }
            };
            let before = share(before);
            let now = share(*now);
            if has_drifted(before, now) {
                let by = by.to_owned();
                let id = id.to_owned();
                drifts.push(DriftAnswer {
                    by,
                    id,
                    rate: rate.to_owned(),
                    before: before.into(),
                    now: now.into(),
                });
            }
        }
    }
    drifts
}

/// Extracts the numerator of a rate.
type Numerator = fn(&ActivityCounts) -> u64;

const RATES: [(&str, Numerator); 2] =
    [("click_rate", |counts| counts.clicked), ("acceptance_rate", |counts| counts.accepted)];

fn has_drifted(before: Share, now: Share) -> bool {
    let customers = effective_sample_size(before.total, now.total);
    if customers == 0.0 {
        return false;
    }
    let pooled = Share { count: before.count + now.count, total: before.total + now.total }.rate();
    let error = (pooled * (1.0 - pooled) / customers).sqrt();
    (now.rate() - before.rate()).abs() > half_width(customers, ALPHA) * error
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(offered: u64, accepted: u64) -> Activity {
        let counts = ActivityCounts { offered, accepted, ..ActivityCounts::default() };
        Activity { breakdown: [("offer:xl".to_owned(), counts)].into(), ..Activity::default() }
    }

    #[test]
    fn a_halved_rate_is_drift_and_noise_is_not() {
        let baseline = day(14_000, 1_378);
        assert!(find_drifts(&baseline, &day(3_500, 385)).is_empty());
        let drifts = find_drifts(&baseline, &day(3_500, 175));
        let [drift] = &drifts[..] else { panic!("{drifts:?}") };
        assert_eq!((&*drift.by, &*drift.id, &*drift.rate), ("offer", "xl", "acceptance_rate"));
        assert!((drift.now.rate - 0.05).abs() < 1e-9 && drift.before.low > 0.09);
        assert!(find_drifts(&baseline, &Activity::default()).is_empty(), "the recent window is empty");
    }
}
