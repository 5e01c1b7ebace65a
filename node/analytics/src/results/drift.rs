//! Drift detection: compares the last week's rates with those of the four weeks before.
//!
//! Every offer and channel is tested daily, so a single test needs a false positive rate of about one in some hundred thousand.

use crate::results::counts::{Activity, ActivityCounts};
use node_api::report::DriftAnswer;
use playbook::base::day::Day;
use playbook::statistics::sequence::{effective_sample_size, half_width};
use playbook::statistics::shares::Share;

/// The length of the recent window.
pub const RECENT_DAYS: usize = 7;
/// The length of the baseline window, which precedes the recent one.
pub const BASELINE_DAYS: usize = 28;
/// The share of unchanged offers and channels that may ever be reported as drifting.
const ALPHA: f64 = 0.001;

/// Returns the rates that have drifted since a day.
pub fn find_drifts(days: &[(String, Activity)], since: Day) -> Vec<DriftAnswer> {
    let since = since.to_string();
    let mut old = Activity::default();
    let mut new = Activity::default();
    for (day, activity) in days {
        if *day < since { old.merge(activity) } else { new.merge(activity) }
    }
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
        let since = Day::parse("2026-02-01").expect("a day");
        let weeks = |last: u64| -> Vec<(String, Activity)> {
            let old = (0..BASELINE_DAYS).map(|n| (since.plus(n as i32 - 28), day(500, 45 + n as u64 % 10)));
            let new = (0..RECENT_DAYS).map(|n| (since.plus(n as i32), day(500, last)));
            old.chain(new).map(|(day, activity)| (day.to_string(), activity)).collect()
        };
        assert!(find_drifts(&weeks(55), since).is_empty());
        let drifts = find_drifts(&weeks(25), since);
        let [drift] = &drifts[..] else { panic!("{drifts:?}") };
        assert_eq!((&*drift.by, &*drift.id, &*drift.rate), ("offer", "xl", "acceptance_rate"));
        assert!((drift.now.rate - 0.05).abs() < 1e-9 && drift.before.low > 0.09);
        assert!(find_drifts(&weeks(25)[..30], since.plus(9)).is_empty(), "the recent window is empty");
    }
}
