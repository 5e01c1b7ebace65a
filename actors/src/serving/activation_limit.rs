//! Limits the rate of customer loads for a while after a failover.
//!
//! The new owner of a dead node's shards has none of their customers in memory, and loading them all at once would slow
//! the store for everybody. Planned handovers move a few shards at a time and are not limited: a restart must not refuse a call.

use crate::serving::rate_limiter::RateLimiter;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// How long the limit lasts: by then frequent callers are in memory.
const LIMITED_FOR_MS: u64 = 30_000;
/// The burst allowance: this much time's worth of loads may start at once.
const BURST: Duration = Duration::from_millis(100);

/// Rate-limits the customer loads of one node.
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
    pub fn record_failover(&self, uptime_ms: u64) {
        self.until_ms.fetch_max(uptime_ms + LIMITED_FOR_MS, Ordering::AcqRel);
    }

    /// Reserves a slot for one load and returns the delay. The slot is spent even if the caller does not wait.
    pub fn reserve_delay_us(&self, uptime_ms: u64) -> u64 {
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
        let max_delay_us = |count: u64, at_ms: u64| {
            (0..count).map(|_| activation_limit.reserve_delay_us(at_ms)).max().unwrap_or(0)
        };
        assert_eq!(max_delay_us(5_000, 1_000), 0, "no limit before a failover");
        activation_limit.record_failover(1_000);
        assert_eq!(max_delay_us(100, 1_000), 0, "a burst is not delayed");
        assert_eq!(max_delay_us(500, 1_000), 499_000, "one load per millisecond");
        assert_eq!(max_delay_us(1, 3_000), 0, "the backlog has drained");
        assert_eq!(max_delay_us(5_000, 1_000 + LIMITED_FOR_MS), 0);
    }
}
