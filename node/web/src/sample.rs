//! Time-limited samples of customers. Stores scan in id hash order, so a prefix is an unbiased sample.
//!
//! A preview that has found too few of its customers says so, and its caller repeats it with a longer search. Nodes keep no state for that.

use crate::Core;
use crate::error::Problem;
use crate::masks::counts::ROUNDED_PAGE_ROWS;
use crate::scan::fold_page;
use crate::scan::lists::members_filter;
use engine::state::Customer;
use node_api::estimate::bounds;
use node_api::sample::{SEARCH_SECONDS, SampleQuery, SampleStatus};
use node_api::scan::{ListFilter, ScanPage};
use playbook::{Playbook, TagNumber, Timestamp};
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
/// So many customers estimate their total to within a third, and suffice for lookalikes.
pub const FOUND_ENOUGH: u64 = 50;

/// The position of a sample, and the rule that ends it. The caller reads the pages, from the store or through the API.
pub struct Sampler {
    /// The number of customers scanned.
    pub scanned: u64,
    /// The share of all customers before the cursor, if the store reports it.
    pub share: Option<f64>,
    /// Where the next page starts; `None` at the start and at the end.
    pub cursor: Option<String>,
    /// How many of the customers in question it has found. The caller keeps this up to date.
    pub found: u64,
    /// How long it may go on while it has found too few.
    pub search_time: Duration,
    /// Rounded counts get a sample of a fixed size, since any other would reveal how many match.
    pub is_rounded: bool,
    pub filter: ListFilter,
    started: Instant,
    sample_time: Duration,
    has_begun: bool,
}

impl Sampler {
    pub fn new(sample_time: Duration, cursor: Option<String>) -> Sampler {
        Sampler {
            scanned: 0,
            share: None,
            cursor,
            found: 0,
            search_time: Duration::ZERO,
            is_rounded: false,
            filter: ListFilter::default(),
            started: Instant::now(),
            sample_time,
            has_begun: false,
        }
    }

    /// The sample of a preview whose customers are all on these lists, if there are any.
    pub async fn for_preview(
        core: &Core,
        lists: Vec<TagNumber>,
        query: SampleQuery,
    ) -> Result<Sampler, Problem> {
        let search_time = query.search_time()?;
        let filter = members_filter(core, lists).await?;
        Ok(Sampler { search_time, filter, ..Sampler::new(SAMPLE_TIME, None) })
    }

    /// `None` after the last page, or once the time is spent and the scan is not nearly done.
    pub fn next_page(&self) -> Option<ScanPage> {
        let elapsed = self.started.elapsed();
        let has_time = should_continue(elapsed, self.sample_time, self.share)
            || self.found < FOUND_ENOUGH && elapsed < self.search_time;
        if self.has_begun && (self.cursor.is_none() || self.is_rounded || !has_time) {
            return None;
        }

        let rows = if self.is_rounded { ROUNDED_PAGE_ROWS } else { PAGE_ROWS };
        let page = ScanPage::full_range(self.cursor.clone().map(ScanCursor::from), rows);
        Some(ScanPage { filter: self.filter.clone(), ..page })
    }

    /// Moves past a page of so many customers.
    pub fn advance(&mut self, scanned: usize, next: Option<String>) {
        self.scanned += scanned as u64;
        self.share = next.clone().map_or(Some(1.0), |cursor| ScanCursor::from(cursor).progress());
        self.cursor = next;
        self.has_begun = true;
    }

    pub fn status(&self) -> SampleStatus {
        let is_too_small = self.cursor.is_some() && self.found < FOUND_ENOUGH && !self.is_rounded;
        let share = self.share.filter(|share| is_too_small && *share > 0.0);
        let is_longer = |seconds: &i64| seconds.unsigned_abs() > self.search_time.as_secs();
        SampleStatus {
            lists_only: !self.filter.lists.is_empty(),
            at_most: share.map(|share| bounds(self.found, share, None).1),
            next_search_seconds: SEARCH_SECONDS.into_iter().find(is_longer).filter(|_| is_too_small),
        }
    }

    /// Folds the sample into `state`. `count_found` is asked before each page; `None` ends the sample.
    pub async fn fold<T: Send + 'static>(
        &mut self,
        core: &Core,
        playbook: &Arc<Playbook>,
        mut state: T,
        accumulate: fn(&mut T, &Customer, Timestamp),
        count_found: &dyn Fn(&T) -> Option<u64>,
    ) -> Result<T, Problem> {
        let now = (core.clock)();
        while let Some(found) = count_found(&state) {
            self.found = found;
            let Some(page) = self.next_page() else { break };

            let playbook = Arc::clone(playbook);
            let visit = move |state: &mut T, mut customer: Customer| {
                customer.refresh(&playbook, now);
                accumulate(state, &customer, now);
            };
            let (folded, scanned, next) = fold_page(core, page, state, visit).await?;
            state = folded;
            self.advance(scanned, next);
        }
        Ok(state)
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
    state: T,
    accumulate: fn(&mut T, &Customer, Timestamp),
    is_full: fn(&T) -> bool,
) -> Result<(T, Option<f64>), Problem> {
    let mut sampler = Sampler::new(sample_time, None);
    let state =
        sampler.fold(core, playbook, state, accumulate, &|state| (!is_full(state)).then_some(0)).await?;
    Ok((state, sampler.share))
}

/// Whether a sample that has covered this share of all customers reads another page.
fn should_continue(elapsed: Duration, sample_time: Duration, share: Option<f64>) -> bool {
    elapsed < sample_time || share.is_some_and(|share| elapsed < FULL_COUNT_MAX.mul_f64(share))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_search_ends_with_enough_customers_or_at_its_limit_and_a_rounded_one_ignores_its_matches() {
        // Each page takes a second, and covers a thousandth of the base.
        for (search_s, found_per_page, is_rounded, expected) in [
            (0, 0, false, (1, Some(3_900), Some(2))),
            (10, 0, false, (10, Some(390), Some(50))),
            (50, 0, false, (50, Some(73), None)),
            (50, 10, false, (5, None, None)),
            (50, 0, true, (1, None, None)),
            (50, 100, true, (1, None, None)),
        ] {
            let search_time = Duration::from_secs(search_s);
            let mut sampler = Sampler { search_time, is_rounded, ..Sampler::new(SAMPLE_TIME, None) };
            while sampler.next_page().is_some() {
                tokio::time::advance(Duration::from_secs(1)).await;
                sampler.found += found_per_page;
                sampler.advance(
                    1,
                    Some(storage::token_range(sampler.scanned as usize, 1_000).end().to_string()),
                );
            }

            let status = sampler.status();
            assert_eq!((sampler.scanned, status.at_most, status.next_search_seconds), expected);
        }
    }

    #[test]
    fn a_small_customer_base_is_counted_exactly() {
        let continues = |(ms, share)| should_continue(Duration::from_millis(ms), SAMPLE_TIME, share);
        let cases = [(100, None), (700, Some(0.3)), (700, Some(0.1)), (700, None), (3_000, Some(0.99))];
        assert_eq!(cases.map(continues), [true, true, false, false, false]);
    }
}
