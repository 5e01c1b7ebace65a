//! Paces the parts of one bind: evenly, within its share of `rate`, and more slowly after the SMSC has asked for that.
//!
//! A part counts from its submission until a second after its response. The SMSC has received it in between, so by the SMSC's own clock
//! no second holds more than the rate, whatever the network delays.

use actors::serving::rate_limiter::RateLimiter;
use parking_lot::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

const SECOND: Duration = Duration::from_secs(1);
/// Timers fire a few milliseconds late. The even spacing makes up for that much.
const BURST: Duration = Duration::from_millis(10);
/// Nothing is submitted for this long after a throttling error.
const PAUSE: Duration = Duration::from_millis(250);
/// The lowest rate that throttling errors lead to. Below it, the pauses slow the bind down.
const THROTTLED_RATE_MIN: f64 = 10.0;
/// What each part adds to a rate that was lowered: it recovers by a quarter in a second.
const RECOVERY: f64 = 0.25;

/// The pace of one bind.
pub struct Pacer {
    rate: usize,
    began: Instant,
    spacing: RateLimiter,
    /// Parts wait in the order of their arrival.
    queue: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

struct State {
    in_flight: usize,
    /// When the parts of the last second ended.
    ended: VecDeque<Instant>,
    paused_until: Instant,
    /// Parts in a second.
    current_rate: f64,
}

/// A part in flight, until dropped.
pub struct Admitted<'a>(&'a Pacer);

impl Pacer {
    /// One for so many parts in a second; `None`: as many as the SMSC takes.
    pub fn new(rate: Option<u32>) -> Pacer {
        let (rate, began) = (rate.unwrap_or(u32::MAX), Instant::now());
        let state =
            State { in_flight: 0, ended: VecDeque::new(), paused_until: began, current_rate: rate.into() };
        let (spacing, queue) = (RateLimiter::new(BURST), tokio::sync::Mutex::default());
        Pacer { rate: rate as usize, began, spacing, queue, state: Mutex::new(state) }
    }

    /// Waits until the next part may be submitted.
    pub async fn admit(&self) -> Admitted<'_> {
        let _turn = self.queue.lock().await;
        let wait = self.spacing.reserve(self.began.elapsed(), self.state().current_rate);
        if wait >= Duration::from_millis(1) {
            sleep(wait).await;
        }
        while let Err(next_try) = self.try_admit(Instant::now()) {
            sleep_until(next_try).await;
        }
        Admitted(self)
    }

    /// Pauses, and halves the rate. The errors of one window count once.
    pub fn slow_down(&self) {
        let (mut state, now) = (self.state(), Instant::now());
        if now >= state.paused_until {
            let reached = state.current_rate.min((state.ended.len() + state.in_flight) as f64);
            state.current_rate = (reached / 2.0).max(THROTTLED_RATE_MIN).min(self.rate as f64);
            state.paused_until = now + PAUSE;
        }
    }

    /// Waits until no part counts any more, so that the next holder of the bind has the whole rate.
    pub async fn cool_down(&self) {
        let last = self.state().ended.back().copied();
        if let Some(last) = last.filter(|_| self.rate < u32::MAX as usize) {
            sleep_until(last + SECOND).await;
        }
    }

    fn try_admit(&self, now: Instant) -> Result<(), Instant> {
        let mut state = self.state();
        while state.ended.pop_front_if(|ended| *ended + SECOND < now).is_some() {}
        if now < state.paused_until {
            return Err(state.paused_until);
        }
        if state.in_flight + state.ended.len() >= self.rate {
            return Err(*state.ended.front().unwrap_or(&now) + SECOND + Duration::from_micros(1));
        }
        state.in_flight += 1;
        state.current_rate = (state.current_rate + RECOVERY).min(self.rate as f64);
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Drop for Admitted<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.in_flight -= 1;
        state.ended.push_back(Instant::now());
    }
}
