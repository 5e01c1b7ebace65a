//! Limits the rate of customer loads for a while after a failover.
//!
//! The new owner of a dead node's shards has none of their customers in memory, and loading them all at once would slow
//! the store for everybody. Planned handovers move a few shards at a time and are not limited: a restart must not refuse a call.

use crate::serving::rate_limiter::RateLimiter;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long the limit lasts: by then frequent callers are in memory.
const LIMITED_FOR_MS: u64 = 30_000;
/// The loads of this much time may begin at once.
const BURST: Duration = Duration::from_millis(100);

/// The limit on a node's loads.
pub(crate) struct ActivationLimit {
    limiter: RateLimiter,
    per_second: f64,
    until_ms: AtomicU64,
}

impl ActivationLimit {
    pub fn new(activations_per_second_max: u64) -> ActivationLimit {
        let per_second = activations_per_second_max.max(1) as f64;
        ActivationLimit { limiter: RateLimiter::new(BURST), per_second, until_ms: AtomicU64::new(0) }
    }

    /// Starts the limit after taking over a dead node's shards.
    pub fn took_over(&self, uptime_ms: u64) {
        self.until_ms.fetch_max(uptime_ms + LIMITED_FOR_MS, Ordering::AcqRel);
    }

    /// Reserves a slot for one load and returns the delay. The slot is spent even if the caller does not wait.
    pub fn wait_us(&self, uptime_ms: u64) -> u64 {
        if uptime_ms >= self.until_ms.load(Ordering::Acquire) {
            return 0;
        }
        self.limiter.reserve(Duration::from_millis(uptime_ms), self.per_second).as_micros() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn activations_are_rate_limited_only_after_a_failover() {
        let activation_limit = ActivationLimit::new(1_000);
        let waits =
            |count: u64, at_ms: u64| (0..count).map(|_| activation_limit.wait_us(at_ms)).max().unwrap_or(0);
        assert_eq!(waits(5_000, 1_000), 0, "nothing was taken over");
        activation_limit.took_over(1_000);
        assert_eq!(waits(100, 1_000), 0, "a burst");
        assert_eq!(waits(500, 1_000), 499_000, "one each millisecond");
        assert_eq!(waits(1, 3_000), 0, "time went by");
        assert_eq!(waits(5_000, 1_000 + LIMITED_FOR_MS), 0);
    }
}
