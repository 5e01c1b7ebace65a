//! Polling with a deadline.
//!
//! Deadlines only detect hangs: a slow machine waits longer and still passes.

use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A timeout far above what a loaded machine needs, so that only a hang reaches it.
#[derive(Clone, Copy)]
pub struct Deadline(Instant);

impl Deadline {
    #[allow(clippy::disallowed_methods, reason = "deadlines use real time and measure nothing")]
    pub fn after_s(seconds: u64) -> Self {
        Deadline(Instant::now() + Duration::from_secs(seconds))
    }

    /// Sleeps for one poll interval. Panics with `description` if the deadline has passed.
    #[allow(clippy::disallowed_methods, reason = "deadlines use real time and measure nothing")]
    #[track_caller]
    pub fn pause(self, description: &str) {
        assert!(Instant::now() < self.0, "timed out waiting: {description}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Like [`until`], for a condition.
#[track_caller]
pub fn wait_until(description: &str, mut holds: impl FnMut() -> bool) {
    until(description, || holds().then_some(()));
}

/// Polls `probe` until it returns a value. Panics after two minutes.
#[track_caller]
pub fn until<T>(description: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let deadline = Deadline::after_s(120);
    loop {
        match probe() {
            Some(result) => return result,
            None => deadline.pause(description),
        }
    }
}
