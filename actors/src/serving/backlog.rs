//! The state of each channel on this node, and admission to its queue, which is kept short. What is not admitted is parked, or its
//! scan waits.
//!
//! Work that nobody waits for may queue what its channel sends in half a second, so a live message finds little ahead of it. Service
//! messages overtake marketing, which therefore never makes them wait. While the [breaker] is open, one message per probe is admitted.

pub mod breaker;
pub(crate) mod parked;
pub mod refusals;
pub mod results;

use breaker::Breaker;
use engine::state::sending::parking::{Lane, ProbeGroup};
use engine::state::sending::wait::WaitReason;
use parked::ParkedQueue;
use parking_lot::Mutex;
use playbook::{Name, Timestamp};
use refusals::RunRefusals;
use results::Results;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// Nothing is admitted behind this many messages.
pub const QUEUE_CAPACITY: u32 = 1_024;
/// The period over which attempts are counted.
const WINDOW: Duration = Duration::from_millis(500);
/// The bounds of the limit for [`Urgency::Backlog`].
const QUEUE_LIMIT_BOUNDS: (u32, u32) = (16, QUEUE_CAPACITY / 2);
/// An idle channel, whose speed is unknown, admits this many live messages.
const LIVE_LIMIT_MIN: u32 = 128;
/// Of a channel's attempts, one in so many may be a live message of one group from batches.
const TRICKLE_DIVISOR: u32 = 8;
/// The longest that a channel is expected to stay busy: a stalled gateway may recover at any time.
const BUSY_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct Backlog {
    /// Never locked while `channels` is.
    pub(crate) parked: Mutex<ParkedQueue>,
    channels: Mutex<BTreeMap<Name, ChannelBacklog>>,
    pub refusals: RunRefusals,
    is_closed: AtomicBool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The reaction to a call.
    Live,
    /// The message of a timer, a scan or a batch, a retry, or a parked one.
    Backlog,
}

/// How a channel takes a message. Of several, the least goes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    Free,
    /// As the probe that has been due since this time.
    Probe(Timestamp),
}

/// Takes room in a queue, until it is dropped.
#[derive(Debug)]
pub struct BacklogEntry {
    backlog: Arc<Backlog>,
    channel: Name,
    lane: Lane,
}

#[derive(Debug)]
struct ChannelBacklog {
    /// By [`level`], like `paused_until`.
    waiting: [u32; 2],
    /// Attempts in the current window and in the previous one.
    attempts: (u32, u32),
    window_started_at: Instant,
    /// The messages that batches have caused in the current window.
    from_batches: BTreeMap<ProbeGroup, u32>,
    paused_until: [Instant; 2],
    breaker: Breaker,
    results: Results,
}

impl Backlog {
    /// # Errors
    /// Why the channel takes no message of this kind now.
    pub fn find_room(
        &self,
        channel: &Name,
        lane: Lane,
        group: &ProbeGroup,
        urgency: Urgency,
        now: Timestamp,
    ) -> Result<Room, WaitReason> {
        if self.is_closed() {
            return Err(WaitReason::QueueFull);
        }

        self.update(channel, |backlog| {
            if let Some(probe_at) = backlog.breaker.probe_at(group, now) {
                let may_probe = probe_at <= now && backlog.is_idle(lane, now);
                return may_probe.then_some(Room::Probe(probe_at)).ok_or(WaitReason::GatewayDown);
            }

            let (limit, pause_max) = match (urgency, lane) {
                (Urgency::Backlog, _) => (backlog.limit(), Duration::ZERO),
                (Urgency::Live, Lane::Regulatory) => (QUEUE_CAPACITY, BUSY_MAX),
                (Urgency::Live, _) => ((2 * backlog.limit()).max(LIVE_LIMIT_MIN), 2 * WINDOW),
            };
            let has_room = backlog.ahead_of(lane) < limit && backlog.paused_for(lane) <= pause_max;
            has_room.then_some(Room::Free).ok_or(WaitReason::QueueFull)
        })
    }

    /// Counts a message that a batch or an import has caused. These are a backlog, but for a trickle of each group: a stream brings
    /// its sign-in codes in batches too.
    pub fn urgency_in_batch(&self, channel: &Name, group: &ProbeGroup) -> Urgency {
        self.update(channel, |backlog| {
            let trickle = backlog.attempts_per_window().div_ceil(TRICKLE_DIVISOR);
            let count = backlog.from_batches.entry(group.clone()).or_default();
            *count += 1;
            if *count <= trickle { Urgency::Live } else { Urgency::Backlog }
        })
    }

    /// Admits nothing from now on, because the node is stopping.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    pub fn enter(self: &Arc<Self>, channel: &Name, lane: Lane) -> BacklogEntry {
        self.update(channel, |backlog| backlog.waiting[level(lane)] += 1);
        BacklogEntry { backlog: Arc::clone(self), channel: Name::clone(channel), lane }
    }

    /// Measures the channel's speed.
    pub fn count_attempt(&self, channel: &Name) {
        self.update(channel, |backlog| backlog.attempts.0 += 1);
    }

    /// For how long a node that relays a message should send no more of its backlog. `None` if the queue is full.
    pub fn relay_pause(&self, channel: &Name, lane: Lane) -> Option<Duration> {
        self.update(channel, |backlog| {
            let ahead = backlog.ahead_of(lane);
            let excess = (ahead + 1).saturating_sub(backlog.limit());
            (ahead < QUEUE_CAPACITY).then(|| (WINDOW * excess / backlog.attempts_per_window()).min(BUSY_MAX))
        })
    }

    /// Adopts the [`Backlog::relay_pause`] of the node to which this one relays the channel's messages.
    pub fn pause(&self, channel: &Name, lane: Lane, busy_for: Duration) {
        self.update(channel, |backlog| {
            for until in &mut backlog.paused_until[level(lane)..] {
                *until = (*until).max(Instant::now() + busy_for);
            }
        });
    }

    pub fn with_breaker<T>(&self, channel: &Name, action: impl FnOnce(&mut Breaker) -> T) -> T {
        self.update(channel, |backlog| action(&mut backlog.breaker))
    }

    fn update<T>(&self, channel: &Name, change: impl FnOnce(&mut ChannelBacklog) -> T) -> T {
        let mut channels = self.channels.lock();
        let now = Instant::now();
        let backlog = channels.entry(Name::clone(channel)).or_insert_with(|| ChannelBacklog {
            waiting: [0; 2],
            attempts: (0, 0),
            window_started_at: now,
            from_batches: BTreeMap::new(),
            paused_until: [now; 2],
            breaker: Breaker::default(),
            results: Results::default(),
        });

        let age = now.duration_since(backlog.window_started_at);
        if age >= WINDOW {
            backlog.attempts = (0, if age < 2 * WINDOW { backlog.attempts.0 } else { 0 });
            backlog.window_started_at = now;
            backlog.from_batches.clear();
        }
        change(backlog)
    }
}

impl ChannelBacklog {
    fn attempts_per_window(&self) -> u32 {
        self.attempts.0.max(self.attempts.1).max(1)
    }

    fn limit(&self) -> u32 {
        self.attempts_per_window().clamp(QUEUE_LIMIT_BOUNDS.0, QUEUE_LIMIT_BOUNDS.1)
    }

    fn ahead_of(&self, lane: Lane) -> u32 {
        self.waiting[..=level(lane)].iter().sum()
    }

    fn paused_for(&self, lane: Lane) -> Duration {
        self.paused_until[level(lane)].duration_since(Instant::now())
    }

    fn is_idle(&self, lane: Lane, now: Timestamp) -> bool {
        self.waiting == [0; 2] && self.paused_for(lane).is_zero() && !self.results.expects_any(now)
    }
}

/// Room is counted on two levels, and the first overtakes the second.
fn level(lane: Lane) -> usize {
    usize::from(lane == Lane::Marketing)
}

impl Drop for BacklogEntry {
    fn drop(&mut self) {
        self.backlog.update(&self.channel, |backlog| backlog.waiting[level(self.lane)] -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(backlog: &Arc<Backlog>, lane: Lane, urgency: Urgency) -> Vec<BacklogEntry> {
        let sms = Name::from("sms");
        let has_room =
            || backlog.find_room(&sms, lane, &ProbeGroup::Orders, urgency, Timestamp::from_ms(0)).is_ok();
        (0..2_000).map_while(|_| has_room().then(|| backlog.enter(&sms, lane))).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn queue_limit_follows_the_recent_send_rate() {
        let backlog = Arc::default();
        let send = || {
            let queued = fill(&backlog, Lane::Marketing, Urgency::Backlog);
            queued.iter().for_each(|entry| backlog.count_attempt(&entry.channel));
            queued.len()
        };
        assert_eq!([(); 8].map(|()| send()), [16, 16, 32, 64, 128, 256, 512, 512]);

        backlog.pause(&"sms".into(), Lane::Marketing, 2 * WINDOW);
        assert_eq!(send(), 0);
        backlog.pause(&"mail".into(), Lane::Marketing, BUSY_MAX);
        tokio::time::sleep(2 * WINDOW).await;
        assert_eq!(send(), 16);
    }

    #[test]
    fn marketing_waits_for_service_messages_but_not_the_reverse() {
        for (full, expected) in [(Lane::Service, [true, true]), (Lane::Marketing, [false, true])] {
            let backlog = Arc::default();
            let busy = || {
                [Lane::Service, Lane::Marketing].map(|lane| fill(&backlog, lane, Urgency::Backlog).is_empty())
            };
            let waiting = fill(&backlog, full, Urgency::Backlog);
            assert_eq!(busy(), expected);

            drop(waiting);
            backlog.pause(&"sms".into(), full, BUSY_MAX);
            assert_eq!(busy(), expected);
        }
    }

    #[test]
    fn a_backlog_leaves_room_for_live_messages_and_those_for_regulatory_ones() {
        let backlog = Arc::default();
        let senders = [
            (Lane::Regulatory, Urgency::Backlog),
            (Lane::Service, Urgency::Live),
            (Lane::Regulatory, Urgency::Live),
        ];
        let queued = senders.map(|(lane, urgency)| fill(&backlog, lane, urgency));

        assert_eq!(queued.each_ref().map(Vec::len), [16, 112, 896]);
        assert_eq!(backlog.relay_pause(&"sms".into(), Lane::Regulatory), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_flood_in_batches_is_a_backlog_and_a_trickle_beside_it_is_not() {
        let backlog = Backlog::default();
        let urgency =
            |group: &str| backlog.urgency_in_batch(&"sms".into(), &ProbeGroup::Messages(group.into()));
        for _ in 0..2 {
            assert_eq!((0..150).filter(|_| urgency("bills") == Urgency::Live).count(), 1);
            assert_eq!(urgency("sign-in"), Urgency::Live);
            tokio::time::sleep(WINDOW).await;
        }
    }

    #[test]
    fn a_gateway_that_is_down_gets_one_message_per_probe() {
        for (opened_at_ms, expected) in [(-1, 0), (-1_000, 1), (86_400_000, 1)] {
            let backlog = Arc::<Backlog>::default();
            let started_at = Timestamp::from_ms(opened_at_ms);
            let attempt = breaker::Attempt {
                group: ProbeGroup::Orders,
                started_at,
                is_at_most_once: false,
                is_slow: false,
                is_throttled: false,
            };
            backlog.with_breaker(&"sms".into(), |breaker| breaker.open(&attempt, "503", started_at));
            assert_eq!(fill(&backlog, Lane::Regulatory, Urgency::Live).len(), expected);
        }
    }
}
