//! A channel's rate limiter.

use actors::serving::rate_limiter::RateLimiter;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Timers fire a few milliseconds late. The rate limit makes up for that much, and no more.
const BURST: Duration = Duration::from_millis(10);

pub(crate) struct Pacer {
    limiter: RateLimiter,
    started: Instant,
}

impl Pacer {
    pub fn new() -> Self {
        Pacer { limiter: RateLimiter::new(BURST), started: Instant::now() }
    }

    /// Waits until a permit is available, without consuming it.
    pub async fn wait(&self) {
        let delay = self.limiter.delay(self.started.elapsed());
        if !delay.is_zero() {
            sleep(delay).await;
        }
    }

    /// Consumes a permit now. The interval allows for the burst, so that the rate is not exceeded in any second.
    pub fn take(&self, per_second: f64) {
        self.limiter.reserve(self.started.elapsed(), per_second / (1.0 + BURST.as_secs_f64()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_rate_is_not_exceeded_after_an_idle_period() {
        for rate in [1, 20, 500] {
            let pacer = Pacer::new();
            sleep(Duration::from_secs(60)).await;
            let started = Instant::now();
            let mut count = 0;
            while started.elapsed() < Duration::from_millis(999) && count <= rate {
                pacer.take(f64::from(rate));
                count += 1;
                pacer.wait().await;
            }
            assert_eq!(count, rate);
        }
    }
}
