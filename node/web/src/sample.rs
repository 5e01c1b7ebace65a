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

/// The position of a sample, and the rule that ends it. The caller reads the pages, from the store or through the API.
pub struct Sampler {
    /// The number of customers scanned.
    pub scanned: u64,
    /// The share of all customers before the cursor, if the store reports it.
    pub share: Option<f64>,
    /// Where the next page starts; `None` at the start and at the end.
    pub cursor: Option<String>,
    started: Instant,
    sample_time: Duration,
    is_over: bool,
}

impl Sampler {
    pub fn new(sample_time: Duration, cursor: Option<String>) -> Sampler {
        Sampler { scanned: 0, share: None, cursor, started: Instant::now(), sample_time, is_over: false }
    }

    /// `None` after the last page, or once the time is spent and the scan is not nearly done.
    pub fn next_page(&self) -> Option<ScanPage> {
        if self.is_over {
            return None;
        }
        Some(ScanPage::full_range(self.cursor.clone().map(ScanCursor::from), PAGE_ROWS))
    }

    /// Moves past a page of so many customers.
    pub fn advance(&mut self, scanned: usize, next: Option<String>) {
        self.scanned += scanned as u64;
        self.share = next.clone().map_or(Some(1.0), |cursor| ScanCursor::from(cursor).progress());
        self.is_over =
            next.is_none() || !should_continue(self.started.elapsed(), self.sample_time, self.share);
        self.cursor = next;
    }
}

/// Folds customers into `state` for the default sampling time. Also returns the share of all customers covered.
pub async fn fold<T: Send + 'static>(
    core: &Core,
    playbook: &Arc<Playbook>,
    state: T,
    accumulate: fn(&mut T, &Customer, Timestamp),
) -> Result<(T, Option<f64>), Problem> {
    fold_for(core, SAMPLE_TIME, playbook, state, accumulate, |_| false).await
}

/// Like [`fold`], with a custom sampling time. Also ends after the page that makes the state full.
pub async fn fold_for<T: Send + 'static>(
    core: &Core,
    sample_time: Duration,
    playbook: &Arc<Playbook>,
    mut state: T,
    accumulate: fn(&mut T, &Customer, Timestamp),
    is_full: fn(&T) -> bool,
) -> Result<(T, Option<f64>), Problem> {
    let now = (core.clock)();
    let mut sampler = Sampler::new(sample_time, None);
    while !is_full(&state)
        && let Some(page) = sampler.next_page()
    {
        let playbook = Arc::clone(playbook);
        let visit = move |state: &mut T, mut customer: Customer| {
            customer.refresh(&playbook, now);
            accumulate(state, &customer, now);
        };

        let (folded, scanned, next) = fold_page(core, page, state, visit).await?;
        state = folded;
        sampler.advance(scanned, next);
    }
    Ok((state, sampler.share))
}

/// Whether a sample that has covered this share of all customers reads another page.
fn should_continue(elapsed: Duration, sample_time: Duration, share: Option<f64>) -> bool {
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
