//! The sending order within a channel: service before marketing, then by decision time.
//!
//! A customer's messages in one channel are dispatched one at a time, each after the previous one has a result, so no gateway,
//! retry or restart reorders them. A message delayed by quiet hours or a hold does not block the others. For a single message,
//! see [`super::send_and_retry`].

use crate::command::outcome::{Outcome, Turn};
use crate::command::waiting::KeptBack;
use crate::customer::Customer;
use crate::customer::contact_history::Contact;
use crate::customer::outbox::{DeliveryState, WaitingMessage};
use crate::decision::holds::hold_against;
use crate::decision::protection::is_service;
use playbook::base::limits::OUTBOX_MAX;
use playbook::base::timestamp::Timestamp;

/// A message that may have been sent holds up those behind it for so many attempts: a gateway that chokes on one message must not
/// silence the channel for its customer.
const DOUBTFUL_ATTEMPTS_MAX: u32 = 5;
/// Bounds the checks in one turn: each message may trigger a recheck of all others.
const CHECKS_MAX: usize = OUTBOX_MAX * OUTBOX_MAX;

/// Where a message stands in its channel: marketing or not, when it was decided, its place in the outbox.
type SendingRank = (bool, Timestamp, usize);

impl Customer {
    /// Hands out every message whose time and turn have come. With nothing due it does nothing.
    pub fn send_due_messages(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        for _ in 0..CHECKS_MAX {
            let Some(contact_id) = self.first_due(turn.now) else { return };
            outcome.changed = true;
            match self.waits_in_line_until(&contact_id, turn) {
                Some(until) => self.line_up(&contact_id, until),
                None => {
                    self.leave_line(&contact_id);
                    self.clear_and_send(&contact_id, turn, outcome);
                }
            }
        }
    }

    /// Rechecks the messages queued behind one that has a result.
    pub(super) fn move_up(&mut self, now: Timestamp) {
        for message in self.outbox.waiting_mut().filter(|message| is_in_line(message)) {
            message.next_at = message.next_at.min(now);
        }
    }

    fn first_due(&self, now: Timestamp) -> Option<String> {
        if self.outbox.next_message_at().is_none_or(|next| next > now) {
            return None;
        }
        let due = self.outbox.waiting().enumerate().filter(|(_, message)| message.next_at <= now);
        let first = due.min_by_key(|(place, message)| self.rank(*place, message))?;
        Some(first.1.contact_id.clone())
    }

    fn rank(&self, place: usize, message: &WaitingMessage) -> SendingRank {
        match self.contacts.get(&message.contact_id) {
            Some(contact) => (!is_service(&contact.purpose), contact.reserved_at, place),
            None => (false, message.next_at, place),
        }
    }

    /// When to look again, for a message that comes behind another one of its channel; `None`: it is its turn, or its time is over.
    fn waits_in_line_until(&self, contact_id: &str, turn: Turn<'_>) -> Option<Timestamp> {
        let contact = self.contacts.get(contact_id)?;
        let (place, message) =
            self.outbox.waiting().enumerate().find(|(_, message)| message.contact_id == contact_id)?;
        if turn.now >= message.give_up_at || !is_to_be_sent(contact, turn.now) {
            return None;
        }
        let rank = self.rank(place, message);
        let before = self.outbox.waiting().enumerate().filter(|(place, other)| {
            let same_channel =
                |one: &&Contact| one.channel == contact.channel && is_to_be_sent(one, turn.now);
            other.attempts > 0
                && other.next_at > turn.now
                && self.rank(*place, other) < rank
                && self
                    .contacts
                    .get(&other.contact_id)
                    .filter(same_channel)
                    .is_some_and(|one| self.holds_up_others(other, one, turn))
        });
        let next_evaluation_at = before.map(|(_, other)| other.next_at).min()?;
        Some(next_evaluation_at.min(message.give_up_at))
    }

    /// Whether those behind a message that was handed out before have to wait for it.
    fn holds_up_others(&self, message: &WaitingMessage, contact: &Contact, turn: Turn<'_>) -> bool {
        let playbook = &turn.active.playbook;
        match message.standing {
            DeliveryState::InFlight => true,
            DeliveryState::Doubtful if message.attempts >= DOUBTFUL_ATTEMPTS_MAX => false,
            DeliveryState::Doubtful | DeliveryState::NotSent => {
                message.last_error.as_deref() != Some(KeptBack::Blocklist.sentence())
                    && !self.rests(contact, playbook, turn.now)
                    && hold_against(contact, self, playbook, &turn.active.holds).is_none()
            }
        }
    }

    fn line_up(&mut self, contact_id: &str, until: Timestamp) {
        if let Some(message) = self.outbox.message_mut(contact_id) {
            message.next_at = until;
            message.last_error = Some(KeptBack::InOrder.sentence().into());
        }
    }

    fn leave_line(&mut self, contact_id: &str) {
        if let Some(message) = self.outbox.message_mut(contact_id).filter(|message| is_in_line(message)) {
            message.last_error = None;
        }
    }
}

fn is_in_line(message: &WaitingMessage) -> bool {
    message.last_error.as_deref().map(KeptBack::of) == Some(Some(KeptBack::InOrder))
}

fn is_to_be_sent(contact: &Contact, now: Timestamp) -> bool {
    contact.state(now) == "reserved"
}
