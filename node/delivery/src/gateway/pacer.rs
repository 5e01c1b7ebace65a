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

    /// Takes a unit now. The spacing allows for the burst, so that no second holds more than the rate.
    pub fn take(&self, per_second: f64) {
        self.limiter.reserve(self.began.elapsed(), per_second / (1.0 + BURST.as_secs_f64()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn no_second_after_a_pause_holds_more_than_the_rate() {
        for rate in [1, 20, 500] {
            let pacer = Pacer::new();
            sleep(Duration::from_secs(60)).await;
            let (began, mut count) = (Instant::now(), 0);
            while began.elapsed() < Duration::from_millis(999) && count <= rate {
                pacer.take(f64::from(rate));
                count += 1;
                pacer.wait().await;
            }
            assert_eq!(count, rate);
        }
    }
}
