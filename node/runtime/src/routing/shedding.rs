//! Sheds load when calls wait too long, well before the limit on calls in flight is reached.
//!
//! A node is overloaded once it has had a standing queue for a second: many turns in flight, most of which take too long. A burst, a
//! stalled process or a slow store with few callers is no standing queue. While overloaded, the node admits as many calls as it completes
//! in [`WAIT_TARGET`]. Only the time on this node counts, not that spent looking for a shard's owner.

use super::admission::Priority;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// Calls are assessed in windows of at least this length.
const WINDOW: Duration = Duration::from_millis(200);
/// This many consecutive windows with a standing queue start an overload, and as many without a refusal end it.
const WINDOWS_MIN: u32 = 5;
/// A call that takes longer has mostly waited.
const SLOW_CALL: Duration = Duration::from_millis(100);
/// How long an admitted call should take during an overload.
const WAIT_TARGET: Duration = Duration::from_millis(50);
/// Calls in flight that are never refused, for each thread. The store needs about that many to fill its commits.
pub(super) const IN_FLIGHT_MIN_PER_THREAD: usize = 64;
/// However many decisions arrive, events keep an eighth of the limit.
const EVENT_SHARE_DIVISOR: usize = 8;

/// Measures the interactive calls that this node serves.
#[derive(Debug)]
pub(super) struct LoadShedder {
    in_flight_min: usize,
    state: Mutex<State>,
}

/// Counts a call as in flight, and records its duration when dropped.
pub(super) struct TimedCall<'a> {
    shedder: &'a LoadShedder,
    priority: Priority,
    started_at: Instant,
}

#[derive(Debug)]
struct State {
    in_flight: usize,
    events_in_flight: usize,
    window: Window,
    /// The limit on calls in flight; `None` unless the node is overloaded.
    limit: Option<usize>,
    /// Consecutive windows that call for starting or ending the overload.
    streak: u32,
}

#[derive(Debug)]
struct Window {
    started_at: Instant,
    completed_count: u32,
    slow_count: u32,
    has_refused: bool,
}

impl LoadShedder {
    pub fn new(in_flight_min: usize) -> Self {
        let window = Window::new(Instant::now());
        let state = State { in_flight: 0, events_in_flight: 0, window, limit: None, streak: 0 };
        LoadShedder { in_flight_min, state: Mutex::new(state) }
    }

    /// Whether to refuse a call. Bulk work waits for its own limit instead, and the care desk is never refused.
    pub fn should_refuse(&self, priority: Priority) -> bool {
        let mut state = self.state.lock();
        let Some(limit) = state.limit else { return false };
        let is_refused = match priority {
            Priority::Event => {
                state.in_flight >= limit && state.events_in_flight >= limit / EVENT_SHARE_DIVISOR
            }
            Priority::Decision => state.in_flight >= limit + limit / 4,
            Priority::Batch | Priority::Care => false,
        };
        state.window.has_refused |= is_refused;
        is_refused
    }

    /// Starts to measure a call, unless it is bulk work, which is meant to wait.
    pub fn start_call(&self, priority: Priority) -> Option<TimedCall<'_>> {
        if priority == Priority::Batch {
            return None;
        }
        let mut state = self.state.lock();
        state.in_flight += 1;
        state.events_in_flight += usize::from(priority == Priority::Event);
        Some(TimedCall { shedder: self, priority, started_at: Instant::now() })
    }
}

impl Drop for TimedCall<'_> {
    fn drop(&mut self) {
        let now = Instant::now();
        let mut state = self.shedder.state.lock();
        state.in_flight -= 1;
        state.events_in_flight -= usize::from(self.priority == Priority::Event);
        state.window.completed_count += 1;
        state.window.slow_count += u32::from(now - self.started_at > SLOW_CALL);
        if now - state.window.started_at >= WINDOW {
            state.close_window(now, self.shedder.in_flight_min);
        }
    }
}

impl State {
    /// However long it lasted, a window counts once, so a stall is no more than one slow window.
    fn close_window(&mut self, now: Instant, in_flight_min: usize) {
        let window = std::mem::replace(&mut self.window, Window::new(now));
        let has_queue = self.in_flight >= in_flight_min && 2 * window.slow_count > window.completed_count;
        let was_overloaded = self.limit.is_some();
        let calls_for_change = if was_overloaded { !window.has_refused } else { has_queue };
        self.streak = if calls_for_change { self.streak + 1 } else { 0 };
        let is_overloaded = was_overloaded != (self.streak == WINDOWS_MIN);
        self.streak %= WINDOWS_MIN;
        let in_target =
            f64::from(window.completed_count) * WAIT_TARGET.div_duration_f64(now - window.started_at);
        self.limit = is_overloaded.then_some(in_flight_min.max(in_target as usize));
    }
}

impl Window {
    fn new(started_at: Instant) -> Self {
        Window { started_at, completed_count: 0, slow_count: 0, has_refused: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;
    use tokio::time::advance;

    const IN_FLIGHT_MIN: usize = 128;
    /// The simulated node's capacity, per millisecond.
    const CAPACITY: usize = 2;

    #[derive(Default)]
    struct Counts {
        served: Vec<(Priority, Duration)>,
        refused: Vec<Priority>,
    }

    /// Offers `arrivals` every millisecond to a node that serves `capacity` of its queue meanwhile.
    async fn simulate<'a>(
        shedder: &'a LoadShedder,
        queue: &mut VecDeque<TimedCall<'a>>,
        arrivals: &[Priority],
        capacity: usize,
        duration_ms: u32,
    ) -> Counts {
        let mut counts = Counts::default();
        for _ in 0..duration_ms {
            for &priority in arrivals {
                if shedder.should_refuse(priority) {
                    counts.refused.push(priority);
                } else {
                    queue.extend(shedder.start_call(priority));
                }
            }
            advance(Duration::from_millis(1)).await;
            let served = queue.drain(..capacity.min(queue.len()));
            counts.served.extend(served.map(|call| (call.priority, call.started_at.elapsed())));
        }
        counts
    }

    #[tokio::test(start_paused = true)]
    async fn an_overloaded_node_stays_busy_and_quick_and_every_class_keeps_a_share() {
        use Priority::{Care, Decision, Event};
        let shedder = LoadShedder::new(IN_FLIGHT_MIN);
        let mut queue = VecDeque::new();
        let arrivals = [Decision, Decision, Event, Care];
        simulate(&shedder, &mut queue, &arrivals, CAPACITY, 5_000).await;
        let counts = simulate(&shedder, &mut queue, &arrivals, CAPACITY, 2_000).await;
        assert_eq!(counts.served.len(), 2_000 * CAPACITY);
        assert!(counts.served.iter().all(|(_, duration)| *duration <= SLOW_CALL));
        assert!(!counts.refused.contains(&Care));
        let served = |class| counts.served.iter().filter(|(priority, _)| *priority == class).count();
        assert!(served(Event) >= 300 && served(Decision) > 2 * served(Event), "{}", served(Event));

        simulate(&shedder, &mut queue, &[Decision], CAPACITY, 2_000).await;
        let burst = simulate(&shedder, &mut queue, &[Event; 1_000], CAPACITY, 1).await;
        assert!(burst.refused.is_empty(), "the overload has ended");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stall_or_a_slow_node_with_few_callers_is_no_overload() {
        let shedder = LoadShedder::new(IN_FLIGHT_MIN);
        let mut queue = VecDeque::new();
        simulate(&shedder, &mut queue, &[Priority::Event; 1_000], 0, 1).await;
        advance(Duration::from_secs(30)).await;
        assert!(simulate(&shedder, &mut queue, &[Priority::Event], 4, 2_000).await.refused.is_empty());
        for _ in 0..20 {
            simulate(&shedder, &mut queue, &[Priority::Event; 100], 0, 1).await;
            advance(Duration::from_secs(2)).await;
            queue.clear();
        }
        assert_eq!(shedder.state.lock().limit, None);
    }
}
