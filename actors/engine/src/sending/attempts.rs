//! The attempts to hand something to another system: one state machine for messages, orders and billing instructions.
//!
//! Each of these stores the state in a format of its own, and decides what follows from a success, a refusal or an expiry.

use crate::effects::OutboundMessage;
use crate::inputs::Turn;
use crate::sending::dispatch_report::{DispatchResult, truncate_error};
use crate::state::{DeliveryState, WaitingMessage};
use playbook::base::customer_id::CustomerId;
use playbook::{Adapter, Name, Timestamp, Value};

/// The next attempt is scheduled when one starts, so a lost result loses nothing.
#[derive(Clone, Debug)]
pub(crate) struct Attempts {
    pub count: u32,
    pub state: DeliveryState,
    pub next_at: Timestamp,
    /// No attempt starts at or after this time. `None` means never.
    pub give_up_at: Option<Timestamp>,
    pub last_error: Option<Name>,
}

/// A record that stores [`Attempts`].
pub(crate) trait Retried {
    fn attempts(&self) -> Attempts;

    fn set_attempts(&mut self, attempts: Attempts);

    fn update_attempts<T>(&mut self, transition: impl FnOnce(&mut Attempts) -> T) -> T {
        let mut attempts = self.attempts();
        let result = transition(&mut attempts);
        self.set_attempts(attempts);
        result
    }
}

impl Attempts {
    pub fn start(&mut self, key: &str, adapter: &Adapter, now: Timestamp) {
        debug_assert!(!self.has_expired(now), "no attempt starts after the expiry");

        self.unpark(now);
        self.time_out();
        // An at-most-once attempt is in flight only once it is claimed.
        if self.state == DeliveryState::NotSent && !adapter.is_at_most_once() {
            self.state = DeliveryState::InFlight;
        }

        self.count += 1;
        self.next_at = now.plus_ms(retry_delay_ms(key, self.count, adapter));
    }

    /// Returns whether an at-most-once attempt may be sent: it is the latest, and nothing may have been sent before.
    pub fn claim(&mut self, attempt: u32) -> bool {
        if self.state != DeliveryState::NotSent || self.count != attempt {
            return false;
        }

        self.state = DeliveryState::InFlight;
        self.last_error = None;
        true
    }

    /// Stops waiting for the result of an attempt in flight, which may therefore have been sent.
    pub fn time_out(&mut self) {
        if self.state == DeliveryState::InFlight {
            self.state = DeliveryState::Doubtful;
        }
    }

    /// Records the result of the latest attempt. It does not remove the doubt about an earlier one.
    pub fn record(&mut self, key: &str, result: &DispatchResult, turn: Turn<'_>) {
        if self.state == DeliveryState::InFlight {
            self.state = DeliveryState::NotSent;
        }

        match result {
            DispatchResult::Sent => self.last_error = None,
            DispatchResult::NotSent { reason, not_before } => {
                self.last_error = Some(truncate_error(reason));
                let retry_at = self.next_at.max(not_before.unwrap_or(self.next_at));
                self.next_at = self.limit_to_expiry(retry_at);
                self.park_if_returned(key, result, turn);
            }
            DispatchResult::Doubtful { reason } => {
                self.last_error = Some(truncate_error(reason));
                self.state = DeliveryState::Doubtful;
            }
            DispatchResult::Refused { reason } => self.last_error = Some(truncate_error(reason)),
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
        }
    }
}

impl Retried for WaitingMessage {
    fn attempts(&self) -> Attempts {
        Attempts {
            count: self.attempts,
            state: self.state,
            next_at: self.next_at,
            give_up_at: Some(self.give_up_at),
            last_error: self.last_error.clone(),
        }
    }

    fn set_attempts(&mut self, attempts: Attempts) {
        self.attempts = attempts.count;
        self.state = attempts.state;
        self.next_at = attempts.next_at;
        self.last_error = attempts.last_error;
    }
}

/// The retry delay: exponential backoff up to the adapter's maximum, plus up to 25 % jitter to spread retries. Deterministic for
/// a key and attempt.
pub fn retry_delay_ms(key: &str, attempt: u32, adapter: &Adapter) -> i64 {
    let doublings = attempt.saturating_sub(1).min(20);
    let base = adapter.retry_first_ms.saturating_mul(1 << doublings).min(adapter.retry_max_ms);
    let jitter_hash = xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), u64::from(attempt));
    base + (jitter_hash % (base as u64 / 4 + 1)) as i64
}
