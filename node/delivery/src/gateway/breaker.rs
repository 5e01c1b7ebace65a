//! A circuit breaker for gateways. A pure state machine: the caller supplies the time and classifies failures.

/// So many failures in a row open it.
pub const FAILURES_MAX: u32 = 5;
/// The first time it stays open for one second, then twice as long each time.
const OPEN_FIRST_MS: u64 = 1_000;
/// At most one minute, so that a gateway that is back is found soon.
const OPEN_MOST_MS: u64 = 60_000;

/// Counts a gateway's failures.
#[derive(Debug, Default)]
pub struct Breaker {
    failures: u32,
    openings: u32,
    /// Open until then; at that moment one attempt may try.
    open_until_ms: Option<u64>,
    trying: bool,
    /// The channel's `retry_most`.
    retry_most_ms: Option<u64>,
}

impl Breaker {
    /// Keeps it from staying open for longer than the channel's `retry_most`, from `now_ms` on.
    pub fn limit_to(&mut self, retry_most_ms: u64, now_ms: u64) {
        self.retry_most_ms = Some(retry_most_ms);
        self.open_until_ms = self.open_until_ms.map(|until_ms| until_ms.min(now_ms + retry_most_ms));
    }

    /// Whether an attempt may begin now.
    ///
    /// # Errors
    /// How much longer it is open, in milliseconds.
    pub fn admit(&mut self, now_ms: u64) -> Result<(), u64> {
        match self.open_until_ms {
            Some(until_ms) if now_ms < until_ms => Err(until_ms - now_ms),
            Some(_) => {
                // Half-open: allow one probe. If it never reports back, allow another after the same interval.
                self.open_until_ms = Some(now_ms + self.opens_for_ms());
                self.trying = true;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// An attempt has succeeded: the gateway is there.
    pub fn succeeded(&mut self) {
        *self = Breaker::default();
    }

    /// Records a failure. Attempts that were in flight when the breaker opened are ignored.
    pub fn failed(&mut self, now_ms: u64) {
        self.failures = self.failures.saturating_add(1);
        if self.failures >= FAILURES_MAX && (self.open_until_ms.is_none() || self.trying) {
            self.trying = false;
            self.open_until_ms = Some(now_ms + self.opens_for_ms());
            self.openings = self.openings.saturating_add(1);
        }
    }

    fn opens_for_ms(&self) -> u64 {
        (OPEN_FIRST_MS << self.openings.min(10)).min(OPEN_MOST_MS).min(self.retry_most_ms.unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken() -> Breaker {
        let mut breaker = Breaker::default();
        for _ in 0..FAILURES_MAX {
            assert_eq!(breaker.admit(0), Ok(()));
            breaker.failed(0);
        }
        breaker
    }

    #[test]
    fn it_opens_after_failures_in_a_row_and_not_before() {
        let mut breaker = Breaker::default();
        for round in 0..20 {
            assert_eq!(breaker.admit(round), Ok(()));
            match round % FAILURES_MAX as u64 == 0 {
                true => breaker.succeeded(),
                false => breaker.failed(round),
            }
        }
        assert_eq!(broken().admit(1), Err(OPEN_FIRST_MS - 1));
    }

    #[test]
    fn one_tries_when_its_time_is_over_and_the_others_wait() {
        let mut breaker = broken();
        assert_eq!(breaker.admit(1_000), Ok(()));
        assert!(breaker.admit(1_000).is_err(), "the second waits for the first");
        breaker.succeeded();
        assert_eq!(breaker.admit(1_001), Ok(()));
    }

    #[test]
    fn it_never_stays_open_for_longer_than_retry_most() {
        let (mut breaker, mut now_ms) = (broken(), 0);
        for _ in 0..12 {
            breaker.limit_to(2_000, now_ms);
            let wait_ms = breaker.admit(now_ms).expect_err("open");
            assert!(wait_ms <= 2_000, "{wait_ms}");
            now_ms += wait_ms;
            assert_eq!(breaker.admit(now_ms), Ok(()));
            breaker.failed(now_ms);
        }
    }

    #[test]
    fn it_stays_open_longer_each_time_and_never_for_ever() {
        let mut breaker = broken();
        let mut now_ms = 0;
        let mut waits = Vec::new();
        for _ in 0..12 {
            let wait_ms = breaker.admit(now_ms).expect_err("open");
            waits.push(wait_ms);
            now_ms += wait_ms;
            assert_eq!(breaker.admit(now_ms), Ok(()));
            breaker.failed(now_ms);
        }
        assert!(waits.is_sorted(), "{waits:?}");
        assert_eq!((waits[0], waits[11]), (OPEN_FIRST_MS, OPEN_MOST_MS));
    }
}
