//! Backpressure from channels to campaign runs and bulk timers, based on each channel's queue length and send rate on this node.
//!
//! A run may queue as many messages as its channel sends in half a second. More would need another pre-send check, or overflow the queue.
//! Service messages overtake marketing, so only their own lane can make them wait.

use engine::effects::outbound::OutboundMessage;
use engine::state::profile::consent::is_service;
use parking_lot::Mutex;
use playbook::Name;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The period over which dequeued messages are counted.
const WINDOW: Duration = Duration::from_millis(500);
/// Lower and upper bounds of the limit on a run's queued messages. The rest of a queue is for turns in flight and other senders.
const QUEUE_LIMIT_BOUNDS: (u32, u32) = (16, 512);
/// The longest that a channel is expected to stay busy: a stalled gateway may recover at any time.
const BUSY_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct Backlog(Mutex<BTreeMap<Name, ChannelBacklog>>);

/// The two levels of a channel's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    Service,
    Marketing,
}

impl Lane {
    pub fn of(message: &OutboundMessage) -> Lane {
        if message.instruction.is_some() || message.order.is_some() {
            Lane::Service
        } else {
            Lane::of_purpose(&message.purpose)
        }
    }

    pub fn of_purpose(purpose: &str) -> Lane {
        if is_service(purpose) { Lane::Service } else { Lane::Marketing }
    }
}

/// Counts a message as waiting, until it is dropped.
#[derive(Debug)]
pub struct BacklogEntry {
    backlog: Arc<Backlog>,
    channel: Name,
    lane: Lane,
}

#[derive(Debug)]
struct ChannelBacklog {
    /// By lane, like `paused_until`.
    waiting: [u32; 2],
    /// Messages dequeued in the current window and in the previous one.
    dequeued: (u32, u32),
    window_started_at: Instant,
    paused_until: [Instant; 2],
}

impl Backlog {
    pub fn enter(self: &Arc<Self>, channel: &Name, lane: Lane) -> BacklogEntry {
        self.update(channel, |backlog, _| backlog.waiting[lane as usize] += 1);
        BacklogEntry { backlog: Arc::clone(self), channel: Name::clone(channel), lane }
    }

    /// The estimated time until the channel has room for a run's message; zero if it has.
    pub fn busy_for(&self, channel: &Name, lane: Lane) -> Duration {
        self.update(channel, |backlog, now| {
            let per_window = backlog.dequeued.0.max(backlog.dequeued.1).max(1);
            let ahead: u32 = backlog.waiting[..=lane as usize].iter().sum();
            let excess =
                (ahead + 1).saturating_sub(per_window.clamp(QUEUE_LIMIT_BOUNDS.0, QUEUE_LIMIT_BOUNDS.1));
            (WINDOW * excess / per_window)
                .min(BUSY_MAX)
                .max(backlog.paused_until[lane as usize].duration_since(now))
        })
    }

    /// Adopts the [`Backlog::busy_for`] of the node to which this one relays the channel's messages.
    pub fn pause(&self, channel: &Name, lane: Lane, busy_for: Duration) {
        self.update(channel, |backlog, now| {
            for until in &mut backlog.paused_until[lane as usize..] {
                *until = (*until).max(now + busy_for);
            }
        });
    }

    fn update<T>(&self, channel: &Name, change: impl FnOnce(&mut ChannelBacklog, Instant) -> T) -> T {
        let mut channels = self.0.lock();
        let now = Instant::now();
        let empty = ChannelBacklog {
            waiting: [0; 2],
            dequeued: (0, 0),
            window_started_at: now,
            paused_until: [now; 2],
        };
        let backlog = channels.entry(Name::clone(channel)).or_insert(empty);
        let age = now.duration_since(backlog.window_started_at);
        if age >= WINDOW {
            backlog.dequeued = (0, if age < 2 * WINDOW { backlog.dequeued.0 } else { 0 });
            backlog.window_started_at = now;
        }
        change(backlog, now)
    }
}

impl Drop for BacklogEntry {
    fn drop(&mut self) {
        self.backlog.update(&self.channel, |backlog, _| {
            backlog.waiting[self.lane as usize] -= 1;
            backlog.dequeued.0 += 1;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn queue_limit_follows_the_recent_send_rate() {
        let backlog = Arc::new(Backlog::default());
        let sms = Name::from("sms");
        let fill = || -> Vec<BacklogEntry> {
            (0..2_000)
                .map_while(|_| {
                    backlog
                        .busy_for(&sms, Lane::Marketing)
                        .is_zero()
                        .then(|| backlog.enter(&sms, Lane::Marketing))
                })
                .collect()
        };
        assert_eq!([(); 8].map(|()| fill().len()), [16, 16, 32, 64, 128, 256, 512, 512]);
        backlog.pause(&sms, Lane::Marketing, 2 * WINDOW);
        assert!(fill().is_empty() && backlog.busy_for(&"mail".into(), Lane::Marketing).is_zero());
        tokio::time::sleep(2 * WINDOW).await;
        assert_eq!(fill().len(), 16);
    }

    #[test]
    fn marketing_waits_for_service_messages_but_not_the_reverse() {
        let sms = Name::from("sms");
        for (full, expected) in [(Lane::Service, [true, true]), (Lane::Marketing, [false, true])] {
            let backlog = Arc::new(Backlog::default());
            let busy =
                || [Lane::Service, Lane::Marketing].map(|lane| !backlog.busy_for(&sms, lane).is_zero());
            let waiting = [(); 16].map(|()| backlog.enter(&sms, full));
            assert_eq!(busy(), expected);

            drop(waiting);
            backlog.pause(&sms, full, BUSY_MAX);
            assert_eq!(busy(), expected);
        }
    }
}
