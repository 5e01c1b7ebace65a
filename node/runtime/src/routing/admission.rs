//! Admission control: bounds the calls in flight, and sheds load by priority.
//!
//! The region separately bounds the queues of each shard and customer.

use actors::serving::call::CallPriority;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, timeout_at};

/// How long a lot that has some of its places waits for the others. What is left of it would have to queue once more.
const BATCH_WAIT_MAX: Duration = Duration::from_millis(50);

/// How urgent a call is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Bulk input: streams, batches, imports. Comes again by itself.
    Batch,
    /// Single events and everything that writes.
    Event,
    /// Somebody looks at a screen.
    Decision,
    /// Somebody talks to the customer.
    Care,
}

impl Priority {
    /// Whether its calls come before others at the store.
    pub fn urgency(self) -> CallPriority {
        match self {
            Priority::Batch => CallPriority::Bulk,
            Priority::Event | Priority::Decision | Priority::Care => CallPriority::Interactive,
        }
    }

    /// The percentage of the bound that this class may fill. The rest is kept for the more urgent.
    fn percent(self) -> usize {
        match self {
            Priority::Batch => 60,
            Priority::Event => 80,
            Priority::Decision => 95,
            Priority::Care => 100,
        }
    }
}

/// Counts the calls in flight.
#[derive(Clone, Debug)]
pub struct Admission {
    in_flight: Arc<InFlightCalls>,
    in_flight_max: usize,
}

#[derive(Debug, Default)]
struct InFlightCalls {
    count: AtomicUsize,
    /// Calls so far that somebody waits for. Wraps around.
    live_total: AtomicUsize,
    /// Notified of every call that ends.
    ended: Notify,
    /// Held by the lot whose turn it is. Lots get it in the order in which they came.
    lots: Mutex<()>,
}

/// A permit for one call, released on drop.
#[derive(Debug)]
pub struct Ticket(Arc<InFlightCalls>);

impl Admission {
    /// Admits at most `in_flight_max` calls at once.
    pub fn new(in_flight_max: usize) -> Self {
        Admission { in_flight: Arc::default(), in_flight_max }
    }

    /// A ticket, or `None` when the share of this class is full. Every class gets at least one.
    pub fn admit(&self, priority: Priority) -> Option<Ticket> {
        if priority != Priority::Batch {
            self.count_live_call();
        }
        let share = self.share(priority);
        let more = |count| (count < share).then_some(count + 1);
        let admitted = self.in_flight.count.fetch_update(Ordering::AcqRel, Ordering::Acquire, more);
        admitted.is_ok().then(|| Ticket(Arc::clone(&self.in_flight)))
    }

    /// Tickets for up to `count` calls of a bulk load, after the lots that came before; none when there was none until then. The
    /// caller holds no ticket while it waits.
    pub async fn admit_batch(&self, count: usize, until: Instant) -> Vec<Ticket> {
        let mut tickets = Vec::with_capacity(count);
        let Ok(_turn) = timeout_at(until, self.in_flight.lots.lock()).await else { return tickets };
        let Some(first) = self.admit_until(until).await else { return tickets };
        tickets.push(first);
        // More than half of the places may never be free at once.
        let awaited_count = count.min(self.share(Priority::Batch) / 2);
        let until = until.min(Instant::now() + BATCH_WAIT_MAX);
        while tickets.len() < awaited_count
            && let Some(ticket) = self.admit_until(until).await
        {
            tickets.push(ticket);
        }
        let free = std::iter::from_fn(|| self.admit(Priority::Batch));
        tickets.extend(free.take(count.saturating_sub(tickets.len())));
        tickets
    }

    /// A ticket for a call of a bulk load as soon as there is one; `None` when there was none until then.
    async fn admit_until(&self, until: Instant) -> Option<Ticket> {
        loop {
            // Listens before it looks: a call that ends in between is not missed.
            let ended = self.in_flight.ended.notified();
            if let Some(ticket) = self.admit(Priority::Batch) {
                return Some(ticket);
            }
            timeout_at(until, ended).await.ok()?;
        }
    }

    pub fn in_flight(&self) -> usize {
        self.in_flight.count.load(Ordering::Acquire)
    }

    /// Counts a call that somebody waits for.
    pub fn count_live_call(&self) {
        self.in_flight.live_total.fetch_add(1, Ordering::Relaxed);
    }

    /// A number that changes with every call that is not bulk input.
    pub fn live_total(&self) -> usize {
        self.in_flight.live_total.load(Ordering::Relaxed)
    }

    fn share(&self, priority: Priority) -> usize {
        (self.in_flight_max.saturating_mul(priority.percent()) / 100).max(1)
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::AcqRel);
        self.0.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::{join, join_all};
    use std::pin::pin;

    #[test]
    fn bulk_input_is_refused_before_events_decisions_and_the_care_desk() {
        let admission = Admission::new(100);
        let fill = |priority| std::iter::from_fn(|| admission.admit(priority)).collect::<Vec<_>>();
        let batch = fill(Priority::Batch);
        let tickets = [Priority::Event, Priority::Decision, Priority::Care].map(fill);
        assert_eq!(batch.len(), 60);
        assert_eq!(tickets.each_ref().map(Vec::len), [20, 15, 5]);
        drop(batch);
        assert_eq!(admission.in_flight(), 40);
        assert!(admission.admit(Priority::Batch).is_some());
    }

    #[tokio::test]
    async fn a_waiter_is_admitted_when_a_call_ends_and_refused_otherwise() {
        let admission = Admission::new(1);
        let held = admission.admit(Priority::Care);
        let soon = Instant::now() + Duration::from_millis(1);
        assert!(admission.admit_batch(1, soon).await.is_empty());

        let later = Instant::now() + Duration::from_secs(60);
        let waiting = (0..3).map(|_| async {
            assert_eq!(admission.admit_batch(2, later).await.len(), 1, "the one before ends");
        });
        let (_, ()) = join(join_all(waiting), async { drop(held) }).await;
        assert_eq!(admission.in_flight(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn lots_are_admitted_whole_and_in_the_order_in_which_they_came() {
        let admission = Admission::new(100);
        let later = Instant::now() + Duration::from_secs(60);
        let mut held = admission.admit_batch(60, later).await;
        let (mut first, mut second) =
            (pin!(admission.admit_batch(20, later)), pin!(admission.admit_batch(5, later)));
        assert!(first.as_mut().now_or_never().is_none());
        held.truncate(50);
        assert!(second.as_mut().now_or_never().is_none(), "it would fit, and does not overtake");
        assert!(first.as_mut().now_or_never().is_none(), "it waits for the rest of its places");
        held.truncate(38);
        let (first, second) = join(first, second).await;
        assert_eq!((first.len(), second.len()), (20, 2), "the second goes on with what there is");
    }

    #[test]
    fn the_smallest_bound_still_serves_one_call() {
        let admission = Admission::new(1);
        let ticket = admission.admit(Priority::Batch);
        assert!(ticket.is_some());
        assert!(admission.admit(Priority::Care).is_none());
    }
}
