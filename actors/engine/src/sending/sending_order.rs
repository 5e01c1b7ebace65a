//! The sending order within a channel: service before marketing, then by decision time.
//!
//! A customer's messages in one channel are dispatched one at a time, each after the previous one has a result, so no gateway,
//! retry or restart reorders them. A message delayed by quiet hours or a hold does not block the others. A parked one leaves as
//! soon as one behind it could. For a single message, see [`super::send_and_retry`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::policy::holds::find_blocking_hold;
use crate::sending::SendingMut;
use crate::state::{Contact, ContactState, Customer, DeliveryState, Retried, WaitReason, WaitingMessage};
use playbook::Timestamp;
use playbook::base::limits::OUTBOX_MAX;
use playbook::base::sort::SharedSort;
use playbook::lawful::is_service;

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
            self.send_in_order(&contact_id, turn, effects);
        }
    }

    fn send_in_order(&mut self, contact_id: &str, turn: Turn<'_>, effects: &mut Effects) {
        let Some(message) = self.outbox_mut().message_mut(contact_id) else { return };
        if message.update_attempts(|attempts| attempts.await_result(contact_id, turn)) {
            return;
        }
        self.unpark(contact_id, turn);

        if let Some(until) = self.blocked_until(contact_id, turn) {
            return self.delay_message(contact_id, WaitReason::InOrder, until);
        }

        let Some(parked_id) = self.first_parked_ahead(contact_id, turn.now) else {
            return self.check_and_send(contact_id, None, turn, effects);
        };
        if let Some(admission) = self.admit_message(contact_id, turn) {
            // It takes the room of this message, which stays due.
            self.unpark(&parked_id, turn);
            self.check_and_send(&parked_id, Some(admission), turn, effects);
        }
    }

    /// Rechecks the messages queued behind one that has a result.
    pub(crate) fn recheck_blocked_messages(&mut self, turn: Turn<'_>) {
        for message in self.outbox_mut().waiting_mut() {
            if message.wait_reason() == WaitReason::InOrder {
                message.update_attempts(|attempts| attempts.wait(WaitReason::InOrder, turn.now));
            }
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

    /// The unsent messages that precede one in its channel, in order. None precedes a message that has expired.
    fn messages_ahead(&self, contact_id: &str, now: Timestamp) -> Vec<(&WaitingMessage, &Contact)> {
        let Some(own_contact) = self.contacts.get(contact_id) else { return Vec::new() };
        let mut queue = Vec::from_iter(self.outbox.waiting().enumerate().filter_map(|(ix, message)| {
            let contact = self.contacts.get(&message.contact_id)?;
            let is_queued = contact.channel == own_contact.channel && is_to_be_sent(contact, now);
            is_queued.then(|| (self.rank(ix, message), (message, contact)))
        }));
        queue.shared_sort_by_key(|(rank, _)| *rank);

        let is_own = |message: &WaitingMessage| message.contact_id == contact_id && now < message.give_up_at;
        let ahead_count = queue.iter().position(|(_, (message, _))| is_own(message)).unwrap_or(0);
        queue.into_iter().take(ahead_count).map(|(_, queued)| queued).collect()
    }

    fn first_parked_ahead(&self, contact_id: &str, now: Timestamp) -> Option<String> {
        let (parked, _) =
            self.messages_ahead(contact_id, now).into_iter().find(|(other, _)| other.is_parked())?;
        Some(parked.contact_id.clone())
    }

    /// When to recheck a message that is blocked by another in its channel. `None` if it is next, or has expired.
    fn blocked_until(&self, contact_id: &str, turn: Turn<'_>) -> Option<Timestamp> {
        let blockers = self.messages_ahead(contact_id, turn.now).into_iter().filter(|(other, contact)| {
            other.attempts > 0
                && !other.is_parked()
                && other.next_at > turn.now
                && self.blocks_later_messages(other, contact, turn)
        });
        let next_evaluation_at = blockers.map(|(other, _)| other.next_at).min()?;
        Some(next_evaluation_at.min(self.outbox.message(contact_id)?.give_up_at))
    }

    /// Whether an already dispatched message blocks those behind it.
    fn blocks_later_messages(&self, message: &WaitingMessage, contact: &Contact, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        match message.state {
            DeliveryState::InFlight => true,
            DeliveryState::Doubtful if message.attempts >= DOUBTFUL_ATTEMPTS_MAX => false,
            DeliveryState::Doubtful | DeliveryState::NotSent => {
                !matches!(message.wait_reason(), WaitReason::Blocklist | WaitReason::QuestionGap)
                    && !self.awaits_quiet_hours_end(contact, playbook, turn.now)
                    && find_blocking_hold(contact, self, playbook, &turn.active.holds).is_none()
            }
        }
    }
}

fn is_to_be_sent(contact: &Contact, now: Timestamp) -> bool {
    contact.state(now) == ContactState::Reserved
}
