//! The loop of every scan that runs turns. A page is committed once each of its items has a final outcome.
//!
//! A page that is interrupted is read again, so the turns must be idempotent.

use super::{PartPage, ScanCounters, ScanPart};
use futures_util::{StreamExt, TryStreamExt, stream};
use node_runtime::call_error::CallError;
use node_runtime::jobs::JobResult;
use std::error::Error;
use std::future::ready;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The first and the longest pause before an item is tried again.
const RETRY_AFTER: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// After failing for this long, the part fails too, so that operators see the cause. It is then resumed.
const FAILING_MAX: Duration = Duration::from_secs(30);
/// The counter that the outcomes of [`count_outcomes`] add up to.
pub(super) const SELECTED: &str = "selected";

/// What a kind of scan does with its pages.
#[allow(async_fn_in_trait, reason = "jobs stay on their thread")]
pub trait WritingScan {
    type Item;
    type Outcome;

    /// Items in flight on a small node: enough to batch the store's commits, but few compared with other callers.
    const CONCURRENCY: usize = 64;

    /// The next page; `None` finishes the part.
    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Self::Item>>>;

    /// Makes one attempt, `waited` after the item's first.
    async fn attempt(&self, item: &Self::Item, waited: Duration) -> Result<Self::Outcome, NoOutcome>;

    /// The counters to commit with a page. The outcomes are in no particular order.
    async fn count(
        &self,
        page: &PartPage<Self::Item>,
        outcomes: Vec<Self::Outcome>,
    ) -> JobResult<ScanCounters>;

    /// Waits before an item's first attempt. `false` interrupts the page.
    async fn pace(&self, _item: &Self::Item) -> JobResult<bool> {
        Ok(true)
    }

    /// Waits between attempts. `false` interrupts the page.
    async fn pause(&self, delay: Duration) -> JobResult<bool> {
        sleep(delay).await;
        Ok(true)
    }
}

/// Why an attempt has given no final outcome.
pub enum NoOutcome {
    /// It is repeated, for as long as the scan runs.
    Later,
    /// It is repeated.
    Call(CallError),
    /// The part fails, and is resumed from its checkpoint.
    Failure(Box<dyn Error>),
}

impl From<CallError> for NoOutcome {
    fn from(error: CallError) -> Self {
        if error == CallError::GATEWAY_DOWN { NoOutcome::Later } else { NoOutcome::Call(error) }
    }
}

impl ScanPart {
    /// Runs the part to its end.
    pub async fn write_all<S: WritingScan>(&mut self, scan: &S) -> JobResult {
        loop {
            let activation = self.wait_for_playbook().await;
            let Some(page) = scan.read(self).await? else { return Ok(()) };
            // The page may have been selected by an outdated playbook.
            if self.wait_for_playbook().await != activation {
                continue;
            }

            let outcomes = settle_all(scan, &page.items, self.concurrency(S::CONCURRENCY)).await?;
            if outcomes.len() == page.items.len() {
                let counters = scan.count(&page, outcomes).await?;
                self.commit(page.end, &counters).await?;
            }
        }
    }
}

/// The outcome of a call that only an operator can make succeed, and that must not block the other customers.
pub fn outcome_of_error(error: CallError) -> Result<String, NoOutcome> {
    if error.needs_operator() { Ok(error.code().to_owned()) } else { Err(error.into()) }
}

/// Counts outcomes by their codes, which the scan's status then shows.
pub fn count_outcomes(codes: impl IntoIterator<Item = String>) -> ScanCounters {
    let mut counters = ScanCounters::new();
    for name in codes.into_iter().flat_map(|code| [code, SELECTED.to_owned()]) {
        *counters.entry(name).or_default() += 1;
    }
    counters
}

/// Returns fewer outcomes than items if the page was interrupted.
async fn settle_all<S: WritingScan>(
    scan: &S,
    items: &[S::Item],
    concurrency: usize,
) -> JobResult<Vec<S::Outcome>> {
    let paced = stream::iter(items)
        .then(|item| async move { scan.pace(item).await.map(|may_start| (may_start, item)) });
    let started = paced.try_take_while(|(may_start, _)| ready(Ok(*may_start)));
    let settled = started.map_ok(|(_, item)| settle(scan, item)).try_buffer_unordered(concurrency);
    settled.try_filter_map(|outcome| ready(Ok(outcome))).try_collect().await
}

async fn settle<S: WritingScan>(scan: &S, item: &S::Item) -> JobResult<Option<S::Outcome>> {
    let started_at = Instant::now();
    let mut answered_at = started_at;
    let mut pause = RETRY_AFTER.0;
    loop {
        match scan.attempt(item, started_at.elapsed()).await {
            Ok(outcome) => return Ok(Some(outcome)),
            Err(NoOutcome::Later) => answered_at = Instant::now(),
            // Without a back-off, or the queue would drain and leave the channel idle.
            Err(NoOutcome::Call(error)) if error == CallError::CHANNEL_BUSY => {
                answered_at = Instant::now();
                pause = RETRY_AFTER.0;
            }
            Err(NoOutcome::Call(error)) if answered_at.elapsed() >= FAILING_MAX => return Err(error.into()),
            Err(NoOutcome::Call(error)) => tracing::debug!(%error, "retrying a customer of a scan"),
            Err(NoOutcome::Failure(error)) => return Err(error),
        }

        if !scan.pause(pause).await? {
            return Ok(None);
        }
        pause = (pause * 2).min(RETRY_AFTER.1);
    }
}
