//! `delivery: at_most_once`, for systems that do not deduplicate.
//!
//! Dispatching a message only queues it. The node claims the attempt in a separate turn just before sending, so a crash leaves only the
//! attempts in flight in doubt. Such an attempt is never repeated: it is listed as unsent with the code `doubtful`, until a receipt or an
//! operator reports its result.

use crate::effects::Effects;
use crate::sending::SendingMut;
use crate::state::{NotSentCode, Retried, UnsentMessage};
use playbook::{Adapter, Playbook, Timestamp};

/// Requests permission to send. Granted once per attempt.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct AttemptClaim {
    /// The contact id, or an order's key.
    pub contact_id: String,
    /// The attempt number, starting at 1.
    pub attempt: u32,
}

pub(crate) fn applies(playbook: &Playbook, channel: &str) -> bool {
    playbook.adapter(channel).is_some_and(Adapter::is_at_most_once)
}

/// The detail text for a message or order abandoned after an attempt with an unknown result.
pub(crate) fn detail(last_error: Option<&str>) -> String {
    format!("it may have been sent, and is not repeated: {}", last_error.unwrap_or("no result was recorded"))
}

impl SendingMut<'_> {
    /// Grants the claim if the attempt is the latest one of a message that has certainly not been sent.
    pub(crate) fn claim_message(&mut self, claim: &AttemptClaim) -> bool {
        // An order's claim must not mark the outbox as changed.
        if !self.outbox.is_definitely_unsent(&claim.contact_id) {
            return false;
        }

        let Some(message) = self.outbox_mut().message_mut(&claim.contact_id) else { return false };
        message.update_attempts(|attempts| attempts.claim(claim.attempt))
    }

    /// Lists an order as unsent, because its result is unknown. Reports count it if it has an origin.
    pub(crate) fn list_doubtful(&mut self, unsent: UnsentMessage, effects: &mut Effects) {
        if unsent.origin.is_some() {
            effects.emit(unsent.fact());
        }
        self.outbox_mut().push_unsent(unsent);
    }

    /// Removes an order's unsent record, if its result was unknown, and corrects the day that counted it.
    pub(crate) fn unlist_doubtful(&mut self, id: &str, now: Timestamp, effects: &mut Effects) {
        if self.outbox.abandoned(id).is_none_or(|unsent| unsent.code() != NotSentCode::Doubtful) {
            return;
        }

        if let Some(unsent) = self.outbox_mut().take_unsent(id).filter(|unsent| unsent.origin.is_some()) {
            let mut retraction = unsent.retraction(now);
            retraction.body = retraction.body.with("booked_at", unsent.at);
            effects.emit(retraction);
        }
    }
}
