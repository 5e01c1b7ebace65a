//! The attempts of messages, orders and billing instructions, which each store them in a format of their own.
//!
//! For their transitions, see [`crate::sending::attempts`].

use crate::state::sending::parking::ProbeGroup;
use crate::state::sending::wait_text;
use crate::state::{AttemptStatus, DeliveryState, WaitReason, WaitingMessage};
use playbook::{Name, Timestamp};

/// The next attempt is scheduled when one starts, so a lost result loses nothing.
#[derive(Clone, Debug)]
pub(crate) struct Attempts<Status = AttemptStatus> {
    /// Identifies the reports, so it only rises.
    pub count: u32,
    pub state: DeliveryState,
    pub next_at: Timestamp,
    /// No attempt starts at or after this time. `None` means never.
    pub give_up_at: Option<Timestamp>,
    pub last_error: Option<Name>,
    pub status: Status,
}

/// Without a status, the last error may [stand for one](wait_text).
pub(crate) type StoredAttempts = Attempts<Option<AttemptStatus>>;

/// A record that stores [`Attempts`].
pub(crate) trait Retried {
    fn stored_attempts(&self) -> StoredAttempts;

    fn store_attempts(&mut self, attempts: StoredAttempts);

    fn attempts(&self) -> Attempts {
        let stored = self.stored_attempts();
        let (status, last_error) = match stored.status {
            Some(status) => (status, stored.last_error.clone()),
            None => wait_text::read_status(&stored),
        };
        stored.with_status(status, last_error)
    }

    fn update_attempts<T>(&mut self, transition: impl FnOnce(&mut Attempts) -> T) -> T {
        let mut attempts = self.attempts();
        let result = transition(&mut attempts);
        self.store_attempts(attempts.with_status(Some(attempts.status), attempts.last_error.clone()));
        result
    }
}

impl<Status> Attempts<Status> {
    fn with_status<New>(&self, status: New, last_error: Option<Name>) -> Attempts<New> {
        let Attempts { count, state, next_at, give_up_at, .. } = *self;
        Attempts { count, state, next_at, give_up_at, last_error, status }
    }
}

impl Attempts {
    pub fn probe_group(&self, until_failure: ProbeGroup) -> ProbeGroup {
        match self.state {
            _ if self.status.failures > 1 => ProbeGroup::FailedAgain,
            DeliveryState::NotSent if self.status.has_failed => ProbeGroup::Failed,
            DeliveryState::NotSent => until_failure,
            DeliveryState::InFlight | DeliveryState::Doubtful => ProbeGroup::InDoubt,
        }
    }
}

impl WaitingMessage {
    /// Its `last_error` in the API.
    pub fn description(&self) -> Option<Name> {
        self.attempts().description()
    }

    pub(crate) fn wait_reason(&self) -> WaitReason {
        self.attempts().status.wait.reason
    }
}

impl Retried for WaitingMessage {
    fn stored_attempts(&self) -> StoredAttempts {
        Attempts {
            count: self.attempts,
            state: self.state,
            next_at: self.next_at,
            give_up_at: Some(self.give_up_at),
            last_error: self.last_error.clone(),
            status: self.status,
        }
    }

    fn store_attempts(&mut self, attempts: StoredAttempts) {
        self.attempts = attempts.count;
        self.state = attempts.state;
        self.next_at = attempts.next_at;
        self.last_error = attempts.last_error;
        self.status = attempts.status;
    }
}
