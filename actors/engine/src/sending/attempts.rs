//! The attempts to hand something to another system: one state machine for messages, orders and billing instructions.
//!
//! Each of these [stores the state](crate::state::sending::attempts), and decides what follows from a success, a refusal or an expiry.

use crate::effects::OutboundMessage;
use crate::inputs::Turn;
use crate::sending::dispatch_report::{DispatchReport, DispatchResult, truncate_error};
use crate::state::sending::parking::Admission;
use crate::state::{Attempts, DeliveryState, Wait, WaitReason};
use playbook::base::customer_id::CustomerId;
use playbook::{Adapter, Name, Timestamp, Value};

impl Attempts {
    pub fn start(&mut self, key: &str, admission: &Admission, adapter: &Adapter, now: Timestamp) {
        debug_assert!(!self.has_expired(now), "no attempt starts after the expiry");

        self.time_out();
        // An at-most-once attempt is in flight only once it is claimed.
        if self.state == DeliveryState::NotSent && !adapter.is_at_most_once() {
            self.state = DeliveryState::InFlight;
        }

        self.count += 1;
        self.status.failures += u32::from(!admission.is_probe);
        self.await_gateway(now.plus_ms(retry_delay_ms(key, self.status.failures, adapter)));
    }

    /// Makes no attempt before `until`, and expires in time.
    pub fn wait(&mut self, reason: WaitReason, until: Timestamp) {
        self.status.wait = Wait::new(reason, until);
        self.next_at = self.limit_to_expiry(until);
    }

    /// Waits for the result of the latest attempt, even beyond the expiry.
    pub fn await_gateway(&mut self, until: Timestamp) {
        self.status.wait = Wait::new(WaitReason::InFlight, until);
        self.next_at = until;
    }

    /// Returns whether an at-most-once attempt may be sent: it is the latest, and nothing may have been sent before.
    pub fn claim(&mut self, attempt: u32) -> bool {
        if self.state != DeliveryState::NotSent || self.count != attempt {
            return false;
        }

        self.state = DeliveryState::InFlight;
        self.last_error = None;
        self.await_gateway(self.next_at);
        true
    }

    /// Stops waiting for the result of an attempt in flight, which may therefore have been sent.
    pub fn time_out(&mut self) {
        if self.state == DeliveryState::InFlight {
            self.state = DeliveryState::Doubtful;
        }
    }

    /// Records the result of the latest attempt. It does not remove the doubt about an earlier one.
    pub fn record(&mut self, report: &DispatchReport, turn: Turn<'_>) {
        if self.state == DeliveryState::InFlight {
            self.state = DeliveryState::NotSent;
        }

        let (error, not_before) = match &report.result {
            DispatchResult::Sent => return self.last_error = None,
            DispatchResult::NotSent { reason, not_before } => (reason, *not_before),
            DispatchResult::Doubtful { reason } => {
                self.state = DeliveryState::Doubtful;
                (reason, None)
            }
            DispatchResult::Refused { reason } => (reason, None),
        };

        let returned = report.return_reason();
        match returned {
            Some(_) => self.status.failures = self.status.failures.saturating_sub(1),
            None => self.status.has_failed = true,
        }
        let until = match (returned, not_before) {
            // The back-off can be far longer than the pause, and the gateway has not failed.
            (Some(WaitReason::Held), Some(check_at)) => check_at,
            _ => self.next_at.max(not_before.unwrap_or(self.next_at)),
        };
        self.wait(returned.unwrap_or(WaitReason::Retry), until);

        match returned.filter(|reason| reason.is_congestion()) {
            Some(congestion) if turn.channels.is_some() => self.park(&report.contact_id, congestion, turn),
            Some(_) => {}
            None => self.last_error = Some(truncate_error(error)),
        }
    }

    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.give_up_at.is_some_and(|at| at <= now)
    }

    fn limit_to_expiry(&self, at: Timestamp) -> Timestamp {
        at.min(self.give_up_at.unwrap_or(at))
    }
}

impl OutboundMessage {
    /// The attempt that has just started. The caller adds its channel, purpose, subject and payload.
    pub(crate) fn from_attempt(
        customer: CustomerId,
        key: &str,
        attempts: &Attempts,
        admission: Admission,
        adapter: &Adapter,
        now: Timestamp,
    ) -> Self {
        // The attempt must be able to end before the next one is due.
        let begin_by = now.plus_ms(adapter.retry_first_ms - adapter.timeout_ms);

        OutboundMessage {
            customer,
            contact_id: key.to_owned(),
            attempt: attempts.count,
            channel: Name::default(),
            purpose: Name::default(),
            offer: Name::default(),
            line: None,
            to: None,
            content: Value::Null,
            script: String::new(),
            instruction: None,
            order: None,
            hold_attributes: None,
            is_at_most_once: adapter.is_at_most_once(),
            dispatched_at: now,
            begin_by: attempts.limit_to_expiry(begin_by),
            expires_at: attempts.give_up_at.unwrap_or(attempts.next_at),
            traceparent: None,
            retry_at: Some(attempts.next_at),
            admission: Some(admission),
        }
    }
}

/// The retry delay: exponential backoff up to the adapter's maximum, plus up to 25 % jitter to spread retries. Deterministic for
/// a key and count.
fn retry_delay_ms(key: &str, failures: u32, adapter: &Adapter) -> i64 {
    let doublings = failures.saturating_sub(1).min(20);
    let base = adapter.retry_first_ms.saturating_mul(1 << doublings).min(adapter.retry_max_ms);
    let jitter_hash = xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), u64::from(failures));
    base + (jitter_hash % (base as u64 / 4 + 1)) as i64
}
