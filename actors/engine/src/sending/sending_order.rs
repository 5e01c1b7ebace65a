//! The sending order within a channel: service before marketing, then by decision time.
//!
//! A customer's messages in one channel are dispatched one at a time, each after the previous one has a result, so no gateway,
//! retry or restart reorders them. A message delayed by quiet hours or a hold does not block the others. For a single message,
//! see [`super::send_and_retry`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::policy::holds::find_blocking_hold;
use crate::sending::SendingMut;
use crate::sending::waiting::DelayReason;
use crate::state::profile::consent::is_service;
use crate::state::{Contact, Customer, DeliveryState, WaitingMessage};
use playbook::Timestamp;
use playbook::base::limits::OUTBOX_MAX;

/// The number of attempts for which a message with an unknown result blocks those behind it. A gateway that fails on one message must not
/// block the customer's whole channel.
const DOUBTFUL_ATTEMPTS_MAX: u32 = 5;
/// Bounds the checks in one turn: each message may trigger a recheck of all others.
const CHECKS_MAX: usize = OUTBOX_MAX * OUTBOX_MAX;

/// A message's sort key within its channel: whether it is marketing, its decision time, and its index in the outbox.
type SendingRank = (bool, Timestamp, usize);

impl SendingMut<'_> {
    /// Dispatches every message that is due and not blocked by an earlier one.
    pub fn send_due_messages(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        for _ in 0..CHECKS_MAX {
            let Some(contact_id) = self.first_due(turn.now) else { return };
            effects.changed = true;
            match self.blocked_until(&contact_id, turn) {
                Some(until) => self.mark_blocked(&contact_id, until),
                None => {
                    self.clear_blocked(&contact_id);
                    self.check_and_send(&contact_id, turn, effects);
                }
            }
        }
    }

    /// Rechecks the messages queued behind one that has a result.
    pub(crate) fn recheck_blocked_messages(&mut self, now: Timestamp) {
        for message in self.outbox_mut().waiting_mut().filter(|message| is_blocked(message)) {
            message.next_at = message.next_at.min(now);
        }
    }

    fn mark_blocked(&mut self, contact_id: &str, until: Timestamp) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id) {
            message.next_at = until;
            message.last_error = Some(DelayReason::InOrder.as_str().into());
        }
    }

    fn clear_blocked(&mut self, contact_id: &str) {
        if let Some(message) = self.outbox_mut().message_mut(contact_id).filter(|message| is_blocked(message))
        {
            message.last_error = None;
        }
    }
}

impl Customer {
    fn first_due(&self, now: Timestamp) -> Option<String> {
        if self.outbox.next_message_at().is_none_or(|next| next > now) {
            return None;
        }
        let due = self.outbox.waiting().enumerate().filter(|(_, message)| message.next_at <= now);
        let first = due.min_by_key(|(ix, message)| self.rank(*ix, message))?;
        Some(first.1.contact_id.clone())
    }

    fn rank(&self, ix: usize, message: &WaitingMessage) -> SendingRank {
        match self.contacts.get(&message.contact_id) {
            Some(contact) => (!is_service(&contact.purpose), contact.reserved_at, ix),
            None => (false, message.next_at, ix),
        }
    }

    /// When to recheck a message that is blocked by another in its channel. `None` if it is next, or has expired.
    fn blocked_until(&self, contact_id: &str, turn: Turn<'_>) -> Option<Timestamp> {
        let contact = self.contacts.get(contact_id)?;
        let (ix, message) =
            self.outbox.waiting().enumerate().find(|(_, message)| message.contact_id == contact_id)?;
        if turn.now >= message.give_up_at || !is_to_be_sent(contact, turn.now) {
            return None;
        }
        let rank = self.rank(ix, message);
        let blockers = self.outbox.waiting().enumerate().filter(|(ix, other)| {
            let same_channel = |other_contact: &&Contact| {
                other_contact.channel == contact.channel && is_to_be_sent(other_contact, turn.now)
            };
            other.attempts > 0
                && other.next_at > turn.now
                && self.rank(*ix, other) < rank
                && self
                    .contacts
                    .get(&other.contact_id)
                    .filter(same_channel)
                    .is_some_and(|other_contact| self.blocks_later_messages(other, other_contact, turn))
        });
        let next_evaluation_at = blockers.map(|(_, other)| other.next_at).min()?;
        Some(next_evaluation_at.min(message.give_up_at))
    }

    /// Whether an already dispatched message blocks those behind it.
    fn blocks_later_messages(&self, message: &WaitingMessage, contact: &Contact, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        match message.state {
            DeliveryState::InFlight => true,
            DeliveryState::Doubtful if message.attempts >= DOUBTFUL_ATTEMPTS_MAX => false,
            DeliveryState::Doubtful | DeliveryState::NotSent => {
                let delay = message.last_error.as_deref().and_then(DelayReason::parse);
                !matches!(delay, Some(DelayReason::Blocklist | DelayReason::QuestionGap))
                    && !self.awaits_quiet_hours_end(contact, playbook, turn.now)
                    && find_blocking_hold(contact, self, playbook, &turn.active.holds).is_none()
            }
        }
    }
}

fn is_blocked(message: &WaitingMessage) -> bool {
    message.last_error.as_deref().map(DelayReason::parse) == Some(Some(DelayReason::InOrder))
}

fn is_to_be_sent(contact: &Contact, now: Timestamp) -> bool {
    contact.state(now) == "reserved"
}
