//! How long a message may wait: one rule for decided offers, offer steps, message steps and replies.
//!
//! A request or a message waits in the outbox. A paused message step, and any offer step, waits in its journey instance. For the times
//! at which a backlog leaves, see [`spreading`].

pub(crate) mod parking;
pub(crate) mod questions;
pub(crate) mod spreading;

use crate::inputs::Turn;
use crate::policy::clearance::{Objection, quiet_delay};
use crate::policy::quiet_hours::Delay;
use crate::sending::SendingMut;
use crate::state::journey::SENDING_DELAY_MS_MAX;
use crate::state::{Contact, Customer, Deferral, DeferredRequest, NotSentCode, Retried, Wait, WaitReason};
use playbook::Timestamp;
use playbook::contact_rules::OnQuiet;

impl Delay {
    /// A sending pause, which lets the message wait for at least `wait_ms`.
    pub(crate) fn for_pause(check_at: Timestamp, wait_ms: i64) -> Self {
        Delay { reason: WaitReason::Held, on_hit: OnQuiet::Defer, until: check_at, expire_ms: wait_ms }
    }

    /// A step outlasts a long pause, so that its journey keeps its order and spacing.
    pub(crate) fn for_paused_step(check_at: Timestamp) -> Self {
        Delay::for_pause(check_at, SENDING_DELAY_MS_MAX)
    }

    /// Plans the wait of a message that was first due at `since`. `earlier_limit` is its expiry so far, if it has one.
    ///
    /// # Errors
    /// The message would expire first.
    pub(crate) fn plan(
        self,
        since: Timestamp,
        earlier_limit: Option<Timestamp>,
        turn: Turn<'_>,
    ) -> Result<Deferral, Objection> {
        let expired = |detail: &str| Objection::new(NotSentCode::Expired, detail);

        // A pause can only extend the limit, and any other delay can only shorten it.
        if self.reason == WaitReason::Held {
            let limit = since.plus_ms(self.expire_ms);
            let give_up_at = limit.max(earlier_limit.unwrap_or(limit));
            if turn.now >= give_up_at {
                return Err(expired("sending was paused for longer than it may wait"));
            }
            return Ok(Deferral { since, next_at: self.until.min(give_up_at), give_up_at });
        }

        let limit = turn.now.plus_ms(self.expire_ms);
        let give_up_at = limit.min(earlier_limit.unwrap_or(limit));
        if self.until >= give_up_at {
            return Err(expired("quiet hours last longer than it may wait"));
        }
        Ok(Deferral { since, next_at: self.until, give_up_at })
    }
}

impl SendingMut<'_> {
    pub(crate) fn delay_message(&mut self, contact_id: &str, reason: WaitReason, until: Timestamp) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id) {
            message.update_attempts(|attempts| attempts.wait(reason, until));
        }
    }
}

impl DeferredRequest {
    /// Records why it waits until its `next_at`.
    pub(crate) fn with_reason(self, reason: WaitReason) -> Self {
        let wait = Some(Wait::new(reason, self.next_at));
        DeferredRequest { wait, awaits_blocklist: reason == WaitReason::Blocklist, ..self }
    }
}

/// The contact's quiet hours, if they defer it and nothing else objects.
pub(crate) fn deferring_quiet_hours(
    objections: &[Objection],
    contact: &Contact,
    customer: &Customer,
    turn: Turn<'_>,
) -> Option<Delay> {
    if objections.is_empty() || objections.iter().any(|objection| objection.on_hit != Some(OnQuiet::Defer)) {
        return None;
    }
    quiet_delay(contact, customer, &turn.active.playbook, turn.now)
}
