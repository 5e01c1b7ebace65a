//! A channel's rate limiter.

use actors::serving::rate_limiter::RateLimiter;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Timers fire a few milliseconds late. The rate limit makes up for that much, and no more.
const BURST: Duration = Duration::from_millis(10);

pub(crate) struct Pacer {
    limiter: RateLimiter,
    began: Instant,
}

impl Pacer {
    pub fn new() -> Self {
        Pacer { limiter: RateLimiter::new(BURST), began: Instant::now() }
    }

    /// Waits until the next unit is free, without taking it.
    pub async fn wait(&self) {
        let delay = self.limiter.delay(self.began.elapsed());
        if !delay.is_zero() {
            sleep(delay).await;
        }
    }

    /// Takes a unit now.
    pub fn take(&self, per_second: f64) {
        self.limiter.reserve(self.began.elapsed(), per_second);
    }
}
