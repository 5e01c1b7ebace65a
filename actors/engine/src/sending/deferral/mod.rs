//! How long a message may wait: one rule for decided offers, offer steps, message steps and replies.
//!
//! A request or a message waits in the outbox. A paused message step, and any offer step, waits in its journey instance. For the times
//! at which a backlog leaves, see [`spreading`].

pub(crate) mod parking;
pub(crate) mod questions;
pub(crate) mod spreading;

use crate::inputs::Turn;
use crate::policy::clearance::{Objection, quiet_hold};
use crate::policy::quiet_hours::QuietHold;
use crate::sending::SendingMut;
use crate::state::NotSentCode;
use crate::state::journey::SENDING_DELAY_MS_MAX;
use crate::state::{Contact, Customer, Deferral, DeferredRequest, Retried, Wait, WaitReason};
use playbook::Timestamp;
use playbook::base::version::ClusterVersion;
use playbook::contact_rules::OnQuiet;

/// What keeps a message from being sent now.
#[derive(Clone, Copy)]
pub(crate) enum Delay {
    /// Quiet hours, a better hour or an unusable blocklist.
    Quiet(QuietHold),
    /// A sending pause, which extends the message's limit to `wait_ms_max`.
    Pause { check_at: Timestamp, wait_ms_max: i64 },
}

impl Delay {
    /// A step outlasts a long pause, so that its journey keeps its order and spacing.
    pub fn for_paused_step(check_at: Timestamp) -> Self {
        Delay::Pause { check_at, wait_ms_max: SENDING_DELAY_MS_MAX }
    }

    pub fn reason(self) -> WaitReason {
        match self {
            Delay::Quiet(hold) => hold.reason,
            Delay::Pause { .. } => WaitReason::Held,
        }
    }

    /// Plans the wait of a message that was first due at `since`. `earlier_limit` is its expiry so far, if it has one.
    ///
    /// # Errors
    /// The message would expire first.
    pub fn plan(
        self,
        since: Timestamp,
        earlier_limit: Option<Timestamp>,
        turn: Turn<'_>,
    ) -> Result<Deferral, Objection> {
        let expired = |detail: &str| Objection::new(NotSentCode::Expired, detail);

        match self {
            Delay::Quiet(hold) => {
                let limit = turn.now.plus_ms(hold.expire_ms);
                let give_up_at = limit.min(earlier_limit.unwrap_or(limit));

                if hold.until >= give_up_at {
                    return Err(expired("quiet hours last longer than it may wait"));
                }
                Ok(Deferral { since, next_at: hold.until, give_up_at })
            }
            Delay::Pause { check_at, wait_ms_max } => {
                let limit = since.plus_ms(wait_ms_max);
                let give_up_at = limit.max(earlier_limit.unwrap_or(limit));

                if turn.now >= give_up_at {
                    return Err(expired("sending was paused for longer than it may wait"));
                }
                Ok(Deferral { since, next_at: check_at.min(give_up_at), give_up_at })
            }
        }
    }
}

impl SendingMut<'_> {
    pub(crate) fn delay_message(
        &mut self,
        contact_id: &str,
        reason: WaitReason,
        until: Timestamp,
        turn: Turn<'_>,
    ) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id) {
            message.update_attempts(turn.version, |attempts| attempts.wait(reason, until));
        }
    }
}

impl DeferredRequest {
    /// Records why it waits until its `next_at`.
    pub(crate) fn with_reason(self, reason: WaitReason, turn: Turn<'_>) -> Self {
        let wait = (turn.version >= ClusterVersion::V5).then(|| Wait::new(reason, self.next_at));
        DeferredRequest { wait, awaits_blocklist: reason == WaitReason::Blocklist, ..self }
    }
}

/// The contact's quiet hours, if they defer it and nothing else objects.
pub(crate) fn deferring_quiet_hours(
    objections: &[Objection],
    contact: &Contact,
    customer: &Customer,
    turn: Turn<'_>,
) -> Option<QuietHold> {
    if objections.is_empty() || objections.iter().any(|objection| objection.on_hit != Some(OnQuiet::Defer)) {
        return None;
    }
    quiet_hold(contact, customer, &turn.active.playbook, turn.now)
}
