//! Time-limited samples of customers. Stores scan in id hash order, so a prefix is an unbiased sample.

use crate::Core;
use crate::error::Problem;
use crate::scan::fold_page;
use engine::state::Customer;
use node_api::scan::ScanPage;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use storage::ScanCursor;
use tokio::time::Instant;

/// The default sampling time.
pub const SAMPLE_TIME: Duration = Duration::from_millis(600);
/// A sample continues if it can cover all customers within this time, so that a small customer base gets exact figures.
const FULL_COUNT_MAX: Duration = Duration::from_secs(3);
/// The number of customers read between two checks of the time.
const PAGE_ROWS: usize = 200;

/// Folds customers into `state` for the default sampling time. Also returns the share of all customers covered.
pub async fn fold<T: Send + 'static>(
    core: &Core,
    playbook: &Arc<Playbook>,
    state: T,
    accumulate: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    fold_for(core, SAMPLE_TIME, playbook, state, accumulate).await
}

/// Like [`fold`], with a custom sampling time.
pub async fn fold_for<T: Send + 'static>(
    core: &Core,
    sample_time: Duration,
    playbook: &Arc<Playbook>,
    mut state: T,
    accumulate: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    let started = Instant::now();
    let now = (core.clock)();
    let mut after: Option<ScanCursor> = None;
    while should_continue(started.elapsed(), sample_time, after.as_ref().and_then(ScanCursor::progress)) {
        let playbook = Arc::clone(playbook);
        let visit = move |state: &mut T, mut customer: Customer| {
            customer.refresh(&playbook, now);
            accumulate(state, &customer, now);
        };
        let next;
        (state, _, next) = fold_page(core, ScanPage::full_range(after, PAGE_ROWS), state, visit).await?;
        let Some(next) = next else { return Ok((state, Some(1.0))) };
        after = Some(next.into());
    }
    Ok((state, after.and_then(|cursor| cursor.progress())))
}

/// Whether a sample that has covered this share of all customers reads another page.
pub fn should_continue(elapsed: Duration, sample_time: Duration, share: Option<f64>) -> bool {
    elapsed < sample_time || share.is_some_and(|share| elapsed < FULL_COUNT_MAX.mul_f64(share))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_customer_base_is_counted_exactly() {
        let continues = |(ms, share)| should_continue(Duration::from_millis(ms), SAMPLE_TIME, share);
        let cases = [(100, None), (700, Some(0.3)), (700, Some(0.1)), (700, None), (3_000, Some(0.99))];
        assert_eq!(cases.map(continues), [true, true, false, false, false]);
    }
}
