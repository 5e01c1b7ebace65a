//! A circuit breaker for gateways. A pure state machine: the caller supplies the time and classifies failures.

use actors::serving::backlog::PROBE_INTERVAL_MS_MAX;

/// The number of consecutive failures that opens the breaker.
pub const FAILURES_MAX: u32 = 5;
/// The first open period. Each later one is twice as long.
const OPEN_INITIAL_MS: u64 = 1_000;

/// Counts a gateway's failures.
#[derive(Debug, Default)]
pub struct Breaker {
    failures: u32,
    openings: u32,
    /// The end of the open period, when one probe is allowed.
    open_until_ms: Option<u64>,
    is_probing: bool,
    /// The channel's `retry_most`.
    retry_max_ms: Option<u64>,
}

impl Breaker {
    /// Caps the open period at the channel's `retry_most`, counted from `now_ms`.
    pub fn limit_to(&mut self, retry_max_ms: u64, now_ms: u64) {
        self.retry_max_ms = Some(retry_max_ms);
        self.open_until_ms = self.open_until_ms.map(|until_ms| until_ms.min(now_ms + retry_max_ms));
    }

    /// Whether an attempt may begin now.
    ///
    /// # Errors
    /// The remaining open time, in milliseconds.
    pub fn admit(&mut self, now_ms: u64) -> Result<(), u64> {
        match self.open_until_ms {
            Some(until_ms) if now_ms < until_ms => Err(until_ms - now_ms),
            Some(_) => {
                // Half-open: allow one probe. If it never reports back, allow another after the same interval.
                self.open_until_ms = Some(now_ms + self.open_period_ms());
                self.is_probing = true;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// When the next probe is allowed, if the breaker is open.
    pub fn open_until_ms(&self) -> Option<u64> {
        self.open_until_ms
    }

    /// Records a success, which closes the breaker.
    pub fn record_success(&mut self) {
        *self = Breaker::default();
    }

    /// Records a failure. Attempts that were in flight when the breaker opened are ignored.
    pub fn record_failure(&mut self, now_ms: u64) {
        self.failures = self.failures.saturating_add(1);
        if self.failures >= FAILURES_MAX && (self.open_until_ms.is_none() || self.is_probing) {
            self.is_probing = false;
            self.open_until_ms = Some(now_ms + self.open_period_ms());
            self.openings = self.openings.saturating_add(1);
        }
    }

    fn open_period_ms(&self) -> u64 {
        (OPEN_INITIAL_MS << self.openings.min(10))
            .min(PROBE_INTERVAL_MS_MAX)
            .min(self.retry_max_ms.unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open_breaker() -> Breaker {
        let mut breaker = Breaker::default();
        for _ in 0..FAILURES_MAX {
            assert_eq!(breaker.admit(0), Ok(()));
            breaker.record_failure(0);
        }
        breaker
    }

    #[test]
    fn opens_only_after_enough_consecutive_failures() {
        let mut breaker = Breaker::default();
        for round in 0..20 {
            assert_eq!(breaker.admit(round), Ok(()));
            if round % FAILURES_MAX as u64 == 0 {
                breaker.record_success();
            } else {
                breaker.record_failure(round);
            }
        }
        assert_eq!(open_breaker().admit(1), Err(OPEN_INITIAL_MS - 1));
    }

    #[test]
    fn admits_a_single_probe_when_half_open() {
        let mut breaker = open_breaker();
        assert_eq!(breaker.admit(1_000), Ok(()));
        assert!(breaker.admit(1_000).is_err(), "only one probe is allowed at a time");
        breaker.record_success();
        assert_eq!(breaker.admit(1_001), Ok(()));
    }

    #[test]
    fn open_period_is_capped_by_retry_most() {
        let mut breaker = open_breaker();
        let mut now_ms = 0;
        for _ in 0..12 {
            breaker.limit_to(2_000, now_ms);
            let wait_ms = breaker.admit(now_ms).expect_err("open");
            assert!(wait_ms <= 2_000, "{wait_ms}");
            now_ms += wait_ms;
            assert_eq!(breaker.admit(now_ms), Ok(()));
            breaker.record_failure(now_ms);
        }
    }

    #[test]
    fn open_period_grows_up_to_a_maximum() {
        let mut breaker = open_breaker();
        let mut now_ms = 0;
        let mut waits = Vec::new();
        for _ in 0..12 {
            let wait_ms = breaker.admit(now_ms).expect_err("open");
            waits.push(wait_ms);
            now_ms += wait_ms;
            assert_eq!(breaker.admit(now_ms), Ok(()));
            breaker.record_failure(now_ms);
        }
        assert!(waits.is_sorted(), "{waits:?}");
        assert_eq!((waits[0], waits[11]), (OPEN_INITIAL_MS, PROBE_INTERVAL_MS_MAX));
    }
}
