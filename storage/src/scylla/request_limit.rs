//! Limits the CQL requests in flight, and the callers that wait to send one.
//!
//! Bulk requests first pass a smaller limit of their own, so they cannot occupy every permit or the whole queue. Permits are granted in
//! FIFO order, so neither class starves.

use crate::{ScyllaOptions, StoreError, metrics};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Bulk requests may hold a quarter of the permits.
const BULK_SHARE_DIVISOR: usize = 4;

#[derive(Clone)]
pub(super) struct RequestLimit {
    all: Arc<Permits>,
    bulk: Arc<Permits>,
    is_bulk: bool,
}

/// Allows one request until it is dropped.
pub(super) struct RequestPermit<'a> {
    _all: SemaphorePermit<'a>,
    _bulk: Option<SemaphorePermit<'a>>,
}

struct Permits {
    free: Semaphore,
    waiting: AtomicUsize,
    waiting_max: usize,
}

impl RequestLimit {
    pub fn new(options: &ScyllaOptions) -> Self {
        let permits = |count| {
            let waiting_max = options.waiting_max;
            Arc::new(Permits { free: Semaphore::new(count), waiting: AtomicUsize::new(0), waiting_max })
        };
        let bulk = permits(options.in_flight_max.div_ceil(BULK_SHARE_DIVISOR));
        RequestLimit { all: permits(options.in_flight_max), bulk, is_bulk: false }
    }

    pub fn for_bulk(&self) -> Self {
        RequestLimit { is_bulk: true, ..self.clone() }
    }

    pub async fn acquire(&self) -> Result<RequestPermit<'_>, StoreError> {
        let bulk = if self.is_bulk { Some(self.bulk.acquire().await?) } else { None };
        Ok(RequestPermit { _all: self.all.acquire().await?, _bulk: bulk })
    }
}

impl Permits {
    async fn acquire(&self) -> Result<SemaphorePermit<'_>, StoreError> {
        if let Ok(permit) = self.free.try_acquire() {
            return Ok(permit);
        }
        let waiting_count = self.waiting.fetch_add(1, Ordering::AcqRel);
        let _waiting = WaitingCall(&self.waiting);
        if waiting_count >= self.waiting_max {
            metrics::count_busy();
            return Err(StoreError::Busy { waiting_max: self.waiting_max });
        }
        self.free.acquire().await.map_err(|_| StoreError::Unavailable("the store is closed".into()))
    }
}

/// Counts a caller while it waits.
struct WaitingCall<'a>(&'a AtomicUsize);

impl Drop for WaitingCall<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn bulk_requests_leave_three_quarters_of_the_permits() {
        fn fill(limit: &RequestLimit) -> Vec<RequestPermit<'_>> {
            (0..99).map_while(|_| limit.acquire().now_or_never()?.ok()).collect()
        }
        let interactive = RequestLimit::new(&ScyllaOptions { in_flight_max: 8, ..ScyllaOptions::default() });
        let bulk = interactive.for_bulk();
        let bulk_permits = fill(&bulk);
        assert_eq!((bulk_permits.len(), fill(&interactive).len()), (2, 6));
    }
}
