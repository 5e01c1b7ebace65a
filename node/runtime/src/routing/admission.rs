//! Admission control: bounds the calls in flight, by priority.
//!
//! An overload is usually detected earlier, by [`super::shedding`]. The region separately bounds the queues of each shard and customer.

use actors::serving::call::CallPriority;
use engine::turn::Command;
use playbook::Playbook;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, timeout_at};

/// How long a partly admitted batch waits for more permits. Its remaining calls would otherwise have to queue again.
const BATCH_WAIT_MAX: Duration = Duration::from_millis(50);

/// How urgent a call is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Priority {
    /// Bulk work: streams, batches, imports, campaigns and their timers. Retried automatically.
    Batch,
    /// Single events and other writes.
    Event,
    /// A decision for which a user is waiting.
    Decision,
    /// A care agent who is talking to the customer, an erasure or a service timer.
    Care,
}

impl Priority {
    /// The priority of this class at the store.
    pub fn store_priority(self) -> CallPriority {
        match self {
            Priority::Batch => CallPriority::Bulk,
            Priority::Event | Priority::Decision | Priority::Care => CallPriority::Interactive,
        }
    }

    /// The percentage of the limit that this class may use. The rest is reserved for higher priorities.
    fn percent(self) -> usize {
        match self {
            Priority::Batch => 60,
            Priority::Event => 80,
            Priority::Decision => 95,
            Priority::Care => 100,
        }
    }
}

/// Whether a command is refused last, whatever its caller's priority: it fulfils a legal duty, or completes work that has begun.
pub(super) fn is_essential(command: &Command, playbook: Option<&Playbook>) -> bool {
    let starts_regulatory_journey = |kind: &str| {
        playbook.is_some_and(|playbook| {
            playbook.journeys.on_event(kind).any(|journey| &*journey.purpose == "regulatory")
        })
    };
    match command {
        Command::Decide(request) => request.run.is_none() && request.purpose.as_deref() == Some("regulatory"),
        Command::Events(events) => events.iter().any(|event| starts_regulatory_journey(&event.kind)),
        Command::Timer(_) | Command::Unpark(_) | Command::ReportOrder(_) => true,
        Command::Relay(..) | Command::Clearance(_) | Command::ClaimAttempt(_) | Command::Dispatched(_) => {
            true
        }
        _ => command.may_protect_privacy(),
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
    /// The running total of non-bulk calls. Wraps around.
    live_total: AtomicUsize,
    /// Notified of every call that ends.
    call_ended: Notify,
    /// Held by the batch being admitted, so that batches are admitted in FIFO order.
    batch_lock: Mutex<()>,
}

/// A permit for one call, released on drop.
#[derive(Debug)]
pub struct AdmissionPermit(Arc<InFlightCalls>);

impl Admission {
    /// Admits at most `in_flight_max` calls at once.
    pub fn new(in_flight_max: usize) -> Self {
        Admission { in_flight: Arc::default(), in_flight_max }
    }

    /// Returns a permit, or `None` if the share of this priority is used up. Every share is at least 1.
    pub fn admit(&self, priority: Priority) -> Option<AdmissionPermit> {
        if priority != Priority::Batch {
            self.count_live_call();
        }
        let share = self.share(priority);
        let increment = |count| (count < share).then_some(count + 1);
        let admitted = self.in_flight.count.try_update(Ordering::AcqRel, Ordering::Acquire, increment);
        admitted.is_ok().then(|| AdmissionPermit(Arc::clone(&self.in_flight)))
    }

    /// Acquires permits for up to `count` bulk calls, after earlier batches. Returns none if no permit is free by `deadline`. The caller
    /// must hold no permit while it waits.
    pub async fn admit_batch(&self, count: usize, deadline: Instant) -> Vec<AdmissionPermit> {
        let mut permits = Vec::with_capacity(count);
        let Ok(_guard) = timeout_at(deadline, self.in_flight.batch_lock.lock()).await else { return permits };
        let Some(first) = self.admit_until(deadline).await else { return permits };
        permits.push(first);
        // Wait for at most half of the share: more may never be free at once.
        let target_count = count.min(self.share(Priority::Batch) / 2);
        let deadline = deadline.min(Instant::now() + BATCH_WAIT_MAX);
        while permits.len() < target_count
            && let Some(permit) = self.admit_until(deadline).await
        {
            permits.push(permit);
        }
        let free = std::iter::from_fn(|| self.admit(Priority::Batch));
        permits.extend(free.take(count.saturating_sub(permits.len())));
        permits
    }

    /// Waits for a bulk permit. Returns `None` at the deadline.
    async fn admit_until(&self, deadline: Instant) -> Option<AdmissionPermit> {
        loop {
            // Subscribe before checking, so that a call that ends in between is not missed.
            let call_ended = self.in_flight.call_ended.notified();
            if let Some(permit) = self.admit(Priority::Batch) {
                return Some(permit);
            }
            timeout_at(deadline, call_ended).await.ok()?;
        }
    }

    pub fn in_flight(&self) -> usize {
        self.in_flight.count.load(Ordering::Acquire)
    }

    /// Counts a non-bulk call.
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

impl Drop for AdmissionPermit {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::AcqRel);
        self.0.call_ended.notify_one();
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
        let permits = [Priority::Event, Priority::Decision, Priority::Care].map(fill);
        assert_eq!(batch.len(), 60);
        assert_eq!(permits.each_ref().map(Vec::len), [20, 15, 5]);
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
            assert_eq!(
                admission.admit_batch(2, later).await.len(),
                1,
                "admitted when the previous call ends"
            );
        });
        let (_, ()) = join(join_all(waiting), async { drop(held) }).await;
        assert_eq!(admission.in_flight(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn batches_are_admitted_whole_in_fifo_order() {
        let admission = Admission::new(100);
        let later = Instant::now() + Duration::from_secs(60);
        let mut held = admission.admit_batch(60, later).await;
        let mut first = pin!(admission.admit_batch(20, later));
        let mut second = pin!(admission.admit_batch(5, later));
        assert!(first.as_mut().now_or_never().is_none());
        held.truncate(50);
        assert!(
            second.as_mut().now_or_never().is_none(),
            "the second batch fits, but must wait for the first"
        );
        assert!(first.as_mut().now_or_never().is_none(), "the first batch waits for its remaining permits");
        held.truncate(38);
        let (first, second) = join(first, second).await;
        assert_eq!(
            (first.len(), second.len()),
            (20, 2),
            "the second batch proceeds with the available permits"
        );
    }

    #[test]
    fn the_smallest_bound_still_serves_one_call() {
        let admission = Admission::new(1);
        let permit = admission.admit(Priority::Batch);
        assert!(permit.is_some());
        assert!(admission.admit(Priority::Care).is_none());
    }
}
