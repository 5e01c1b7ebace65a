//! Time-limited samples of customers. Stores scan in id hash order, so a prefix is an unbiased sample.

use crate::Core;
use crate::error::Problem;
use crate::scan::fold_page;
use engine::customer::Customer;
use node_api::scan::ScanPage;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use storage::ScanCursor;
use tokio::time::Instant;

/// How long customers are looked at.
const LOOK_MAX: Duration = Duration::from_millis(600);
/// A sample that would cover all customers within this time goes on, so that a small base gets exact figures.
const FULL_COUNT_MAX: Duration = Duration::from_secs(3);
/// Customers looked at between two looks at the clock.
const PAGE: usize = 200;

/// Has `note` look at customer after customer until the time is over. Returns the share of all customers that it has seen.
pub async fn look<T: Send + 'static>(
    core: &Core,
    playbook: &Arc<Playbook>,
    found: T,
    note: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    look_for(core, LOOK_MAX, playbook, found, note).await
}

/// The same for another time.
pub async fn look_for<T: Send + 'static>(
    core: &Core,
    time: Duration,
    playbook: &Arc<Playbook>,
    mut found: T,
    note: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    let (begun, now) = (Instant::now(), (core.clock)());
    let mut after: Option<ScanCursor> = None;
    while should_continue(begun.elapsed(), time, after.as_ref().and_then(ScanCursor::share)) {
        let playbook = Arc::clone(playbook);
        let visit = move |found: &mut T, mut customer: Customer| {
            customer.refresh(&playbook, now);
            note(found, &customer, now);
        };
        let next;
        (found, _, next) = fold_page(core, ScanPage::of_all(after, PAGE), found, visit).await?;
        let Some(next) = next else { return Ok((found, Some(1.0))) };
        after = Some(next.into());
    }
    Ok((found, after.and_then(|place| place.share())))
}

/// Whether a sample that has covered this share of all customers reads another page.
pub fn should_continue(elapsed: Duration, sample_time: Duration, share: Option<f64>) -> bool {
    elapsed < sample_time || share.is_some_and(|share| elapsed < FULL_COUNT_MAX.mul_f64(share))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_that_can_be_counted_in_time_is_counted() {
        let goes_on = |(ms, share)| should_continue(Duration::from_millis(ms), LOOK_MAX, share);
        let cases = [(100, None), (700, Some(0.3)), (700, Some(0.1)), (700, None), (3_000, Some(0.99))];
        assert_eq!(cases.map(goes_on), [true, true, false, false, false]);
    }
}
