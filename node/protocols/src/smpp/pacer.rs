//! Rate-limits the SMS parts of one bind: evenly spaced, within its share of `rate`, and slower after a throttling error.
//!
//! A part counts against the limit from its submission until a second after its response. The SMSC receives it within that span, so the
//! rate is never exceeded on the SMSC's clock, regardless of network delays.

use actors::serving::rate_limiter::RateLimiter;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const SECOND: Duration = Duration::from_secs(1);
/// Timers fire a few milliseconds late. The even spacing makes up for that much.
const BURST: Duration = Duration::from_millis(10);
/// Nothing is submitted for this long after a throttling error.
const THROTTLE_PAUSE: Duration = Duration::from_millis(250);
/// The lowest rate that throttling errors lead to. Below it, the pauses slow the bind down.
const THROTTLED_RATE_MIN: f64 = 10.0;
/// Each part raises a lowered rate by this much, so the rate recovers by a quarter per second.
const RECOVERY_PER_PART: f64 = 0.25;

/// The rate limiter of one bind.
pub struct Pacer {
    rate: usize,
    started: Instant,
    spacing: RateLimiter,
    /// Parts wait in the order of their arrival.
    queue: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

struct State {
    in_flight: usize,
    /// The completion times of the parts of the last second.
    completions: VecDeque<Instant>,
    paused_until: Instant,
    /// In parts per second.
    current_rate: f64,
}

/// Counts a part as in flight until dropped.
pub struct PacerPermit<'a>(&'a Pacer);

impl Pacer {
    /// `rate` is in parts per second. With `None`, only the SMSC's throttling limits it.
    pub fn new(rate: Option<u32>) -> Pacer {
        let rate = rate.unwrap_or(u32::MAX);
        let started = Instant::now();
        let state = State {
            in_flight: 0,
            completions: VecDeque::new(),
            paused_until: started,
            current_rate: rate.into(),
        };
        let spacing = RateLimiter::new(BURST);
        let queue = tokio::sync::Mutex::default();
        Pacer { rate: rate as usize, started, spacing, queue, state: Mutex::new(state) }
    }

    /// Waits until the next part may be submitted.
    pub async fn admit(&self) -> PacerPermit<'_> {
        let _guard = self.queue.lock().await;
        let wait = self.spacing.reserve(self.started.elapsed(), self.state.lock().current_rate);
        if wait >= Duration::from_millis(1) {
            sleep(wait).await;
        }
        while let Err(next_try) = self.try_admit(Instant::now()) {
            sleep_until(next_try).await;
        }
        PacerPermit(self)
    }

    /// Pauses, and halves the rate. The errors of one window count once.
    pub fn slow_down(&self) {
        let mut state = self.state.lock();
        let now = Instant::now();
        if now >= state.paused_until {
            let actual_rate = state.current_rate.min((state.completions.len() + state.in_flight) as f64);
            state.current_rate = (actual_rate / 2.0).max(THROTTLED_RATE_MIN).min(self.rate as f64);
            state.paused_until = now + THROTTLE_PAUSE;
        }
    }

    /// Waits until all parts have left the one-second window, so that the bind's next holder can use the full rate.
    pub async fn cool_down(&self) {
        let last = self.state.lock().completions.back().copied();
        if let Some(last) = last.filter(|_| self.rate < u32::MAX as usize) {
            sleep_until(last + SECOND).await;
        }
    }

    fn try_admit(&self, now: Instant) -> Result<(), Instant> {
        let mut state = self.state.lock();
        while state.completions.pop_front_if(|completed_at| *completed_at + SECOND < now).is_some() {}
        if now < state.paused_until {
            return Err(state.paused_until);
        }
        if state.in_flight + state.completions.len() >= self.rate {
            return Err(*state.completions.front().unwrap_or(&now) + SECOND + Duration::from_micros(1));
        }
        state.in_flight += 1;
        state.current_rate = (state.current_rate + RECOVERY_PER_PART).min(self.rate as f64);
        Ok(())
    }
}

impl Drop for PacerPermit<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.in_flight -= 1;
        state.completions.push_back(Instant::now());
    }
}
