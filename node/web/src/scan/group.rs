//! What the parts of one scan share on a node: their job, its notifications, and the node's share of a rate.

use actors::serving::rate_limiter::RateLimiter;
use node_runtime::jobs::JobContext;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, timeout};

/// How much idle time between pages the rate limiter makes up for. A larger burst would delay other decisions.
const CATCH_UP: Duration = Duration::from_millis(100);
/// How long a part idles while others work.
const IDLE_MAX: Duration = Duration::from_millis(250);

pub struct PartGroup {
    job: JobContext,
    /// Each running part holds a clone, so that the count is right when one is dropped.
    running: Rc<()>,
    /// Likewise for each idle part.
    idle: Rc<()>,
    woken: Notify,
    change_count: Cell<u64>,
    /// Created at its first use, from which its time counts.
    limiter: Mutex<Option<(RateLimiter, Instant)>>,
}

impl PartGroup {
    pub(super) fn new(job: &JobContext) -> PartGroup {
        PartGroup {
            job: job.clone(),
            running: Rc::default(),
            idle: Rc::default(),
            woken: Notify::new(),
            change_count: Cell::new(0),
            limiter: Mutex::default(),
        }
    }

    /// A part counts as running while it keeps the result.
    pub(super) fn join(&self) -> Rc<()> {
        Rc::clone(&self.running)
    }

    /// How many parts are running, the caller included.
    pub fn running_count(&self) -> usize {
        (Rc::strong_count(&self.running) - 1).max(1)
    }

    /// Waits briefly, or for [`super::notify_parts`]. The job has caught up only when all its parts are idle.
    pub async fn idle(&self) {
        let idle = Rc::clone(&self.idle);
        if Rc::strong_count(&idle) > self.running_count() {
            self.job.idle().await;
            self.woken.notify_waiters();
        } else {
            let _ = timeout(IDLE_MAX, self.woken.notified()).await;
        }
    }

    /// Grows whenever the parts should read their records again.
    pub fn change_count(&self) -> u64 {
        self.change_count.update(|count| count + u64::from(self.job.record_may_have_changed()));
        self.change_count.get()
    }

    /// Takes the next slot of this node's rate, and calls `wait` with the time until it begins. Parts take turns, so only one slot is
    /// reserved ahead, and a new rate applies at once.
    pub async fn pace<T>(&self, per_second: impl Fn() -> f64, wait: impl AsyncFnOnce(Duration) -> T) -> T {
        let mut guard = self.limiter.lock().await;
        let (limiter, started_at) = guard.get_or_insert_with(|| {
            let limiter = RateLimiter::new(CATCH_UP);
            // Otherwise all nodes would take their first customer at the same moment.
            let _skipped = limiter.reserve(Duration::ZERO, per_second());
            (limiter, Instant::now())
        });
        wait(limiter.reserve(started_at.elapsed(), per_second())).await
    }
}
