//! The clock of tests and of the demo's simulated history.

use actors::serving::options::Clock;
use playbook::Timestamp;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

/// A wall clock that moves only when it is advanced. Clones show the same time.
#[derive(Clone)]
pub struct TestClock(Arc<AtomicI64>);

impl TestClock {
    /// A clock that shows this time.
    pub fn at(now: Timestamp) -> TestClock {
        TestClock(Arc::new(AtomicI64::new(now.ms())))
    }

    /// Moves the clock forward.
    pub fn advance(&self, time: Duration) {
        self.0.fetch_add(i64::try_from(time.as_millis()).unwrap_or(i64::MAX), Ordering::AcqRel);
    }

    /// Sets the clock, also to an earlier time.
    pub fn set(&self, now: Timestamp) {
        self.0.store(now.ms(), Ordering::Release);
    }

    /// The clock as nodes read it.
    pub fn clock(&self) -> Clock {
        let now_ms = Arc::clone(&self.0);
        Arc::new(move || Timestamp::from_ms(now_ms.load(Ordering::Acquire)))
    }
}
