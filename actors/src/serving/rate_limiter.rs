//! The rate limiter: a token bucket kept as one timestamp (the generic cell rate algorithm).
//!
//! Time is an argument, measured from any fixed start that the caller chooses. So is the rate, which may change
//! between calls. The limiter never sleeps: it returns how long to wait.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

const SECOND_NS: i64 = 1_000_000_000;
/// Lower rates are clamped to this, so that every wait is finite.
const PER_SECOND_MIN: f64 = 1e-3;

/// Spaces operations evenly. Unused time accumulates as credit, up to the burst. Can be shared between threads.
#[derive(Debug)]
pub struct RateLimiter {
    burst_ns: i64,
    /// When the next free slot begins. The distance from there to now is the credit.
    next_ns: AtomicI64,
}

/// The result of [`RateLimiter::try_acquire`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateLimitResult {
    /// Whether the operation may proceed.
    pub is_allowed: bool,
    /// Operations per second.
    pub limit: u32,
    /// Operations that may follow immediately.
    pub remaining: u32,
    /// Seconds until the bucket is full again; after a refusal, until the next operation is allowed.
    pub reset_s: u64,
}

impl RateLimiter {
    /// A limiter without credit at time zero.
    pub fn new(burst: Duration) -> Self {
        RateLimiter { burst_ns: nanos(burst), next_ns: AtomicI64::new(0) }
    }

    /// A limiter that has its whole burst available at time zero.
    pub fn full(burst: Duration) -> Self {
        RateLimiter { burst_ns: nanos(burst), next_ns: AtomicI64::new(-nanos(burst)) }
    }

    /// The time until the next free slot, without taking it.
    pub fn delay(&self, now: Duration) -> Duration {
        duration(self.next_ns.load(Ordering::Acquire) - nanos(now))
    }

    /// Takes the next slot and returns the time until it begins. The slot is spent even if the caller does not wait.
    pub fn reserve(&self, now: Duration, per_second: f64) -> Duration {
        let now_ns = nanos(now);
        let interval_ns = interval_ns(per_second);
        let take_slot = |next_ns| Some(self.slot_start(next_ns, now_ns).saturating_add(interval_ns));
        let (Ok(next_ns) | Err(next_ns)) =
            self.next_ns.try_update(Ordering::AcqRel, Ordering::Acquire, take_slot);
        duration(next_ns - now_ns)
    }

    /// Takes a slot if the credit covers it. A refusal costs nothing.
    pub fn try_acquire(&self, now: Duration, per_second: u32) -> RateLimitResult {
        let now_ns = nanos(now);
        let limit = per_second.max(1);
        let interval_ns = interval_ns(f64::from(limit));
        let slot_end = |next_ns| self.slot_start(next_ns, now_ns) + interval_ns;
        let take_slot = |next_ns| Some(slot_end(next_ns)).filter(|end_ns| *end_ns <= now_ns);
        let (Ok(next_ns) | Err(next_ns)) =
            self.next_ns.try_update(Ordering::AcqRel, Ordering::Acquire, take_slot);
        let credit_ns = now_ns - slot_end(next_ns);
        let is_allowed = credit_ns >= 0;
        let reset_ns = if is_allowed { self.burst_ns - credit_ns } else { -credit_ns };
        RateLimitResult {
            is_allowed,
            limit,
            remaining: u32::try_from(credit_ns.max(0) / interval_ns).unwrap_or(limit),
            reset_s: reset_ns.unsigned_abs().div_ceil(SECOND_NS.unsigned_abs()),
        }
    }

    fn slot_start(&self, next_ns: i64, now_ns: i64) -> i64 {
        next_ns.max(now_ns - self.burst_ns)
    }
}

/// Rounded down, so that a burst of one second holds all operations of a second.
fn interval_ns(per_second: f64) -> i64 {
    ((SECOND_NS as f64 / per_second.max(PER_SECOND_MIN)) as i64).max(1)
}

fn nanos(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}

/// Zero for a negative span.
fn duration(span_ns: i64) -> Duration {
    Duration::from_nanos(u64::try_from(span_ns).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_burst_is_allowed_at_once_and_then_one_operation_per_interval() {
        let limiter = RateLimiter::full(SECOND);
        let take = |now_us: u64| {
            let allowance = limiter.try_acquire(Duration::from_micros(now_us), 4);
            (allowance.is_allowed, allowance.remaining)
        };
        let start = 5_000_000;
        assert_eq!([start; 4].map(take), [(true, 3), (true, 2), (true, 1), (true, 0)]);
        assert_eq!(take(start), (false, 0));
        assert_eq!(limiter.try_acquire(Duration::from_micros(start), 4).reset_s, 1);
        assert_eq!(take(start + 249_999), (false, 0));
        assert_eq!(take(start + 250_000), (true, 0));
        assert_eq!(take(start + 10_000_000), (true, 3));
    }

    #[test]
    fn a_rate_of_one_allows_one_operation_per_second() {
        let limiter = RateLimiter::full(SECOND);
        let is_allowed = |now_us| limiter.try_acquire(Duration::from_micros(now_us), 1).is_allowed;
        assert_eq!([0, 999_999, 1_000_000].map(is_allowed), [true, false, true]);
    }

    #[test]
    fn a_full_bucket_holds_exactly_the_rate() {
        for rate in [3, 6, 7, 999, 10_000] {
            let limiter = RateLimiter::full(SECOND);
            let allowed = (0..2 * rate).filter(|_| limiter.try_acquire(Duration::ZERO, rate).is_allowed);
            assert_eq!(allowed.count(), rate as usize);
        }
    }

    /// Counts the operations in one second under constant demand, with every timer delayed by `timer_lag`.
    fn count_in_a_second(per_second: f64, timer_lag: Duration) -> u64 {
        let limiter = RateLimiter::new(ms(10));
        let mut now = Duration::ZERO;
        let mut count = 0;
        while now < SECOND && count < 100_000 {
            limiter.reserve(now, per_second);
            count += 1;
            let delay = limiter.delay(now);
            if !delay.is_zero() {
                now += delay + timer_lag;
            }
        }
        count
    }

    #[test]
    fn the_rate_is_reached_despite_late_timers_and_not_exceeded() {
        assert_eq!(count_in_a_second(50.0, Duration::ZERO), 50);
        assert!((990..=1_010).contains(&count_in_a_second(1_000.0, ms(1))));
    }

    #[test]
    fn a_pause_earns_no_more_credit_than_the_burst() {
        let limiter = RateLimiter::new(ms(10));
        limiter.reserve(100 * SECOND, 10.0);
        assert_eq!(limiter.delay(100 * SECOND), ms(90));

        let limiter = RateLimiter::new(SECOND);
        assert_eq!([0, 5, 500].map(|now| limiter.reserve(ms(now), 100.0)), [ms(0), ms(5), ms(0)]);
        let immediate = (0..1_000).take_while(|_| limiter.reserve(60 * SECOND, 100.0).is_zero());
        assert_eq!(immediate.count(), 101, "the last second's slots, and the one that begins now");
    }
}
