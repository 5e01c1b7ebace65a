//! Attributes an opt-out to the message that caused it, so that reports can count the unsubscribes of each origin and offer.

use crate::effects::facts::with_origin;
use crate::inputs::Turn;
use crate::profile::consents::opt_out_time;
use crate::state::{Contact, Customer, Fact};
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;

/// An opt-out that names no message is attributed only to one that was sent at most this long before it.
const ATTRIBUTION_WINDOW_MS: i64 = 7 * DAY_MS;

/// The end of a withdrawal's `basis` that names the message whose link was used, or that a STOP answered.
pub fn in_reply_to(contact_id: &str) -> String {
    format!(" in reply to {contact_id}")
}

impl Customer {
    /// The messages that these records may be a reaction to, the most likely last. Call this before they are recorded: a message that
    /// is no longer permitted is left out, so a repeated opt-out counts once.
    pub(crate) fn unsubscribe_candidates(&self, records: &[ConsentRecord], turn: Turn<'_>) -> Vec<Contact> {
        let withdrawal = records.iter().find(|record| record.state == ConsentState::Withdrawn);
        let Some(withdrawal) = withdrawal else {
            return Vec::new();
        };
        let withdrawn_at = opt_out_time(withdrawal.at, turn.now);
        let is_named = |contact: &Contact| {
            withdrawal.basis.as_ref().is_some_and(|basis| basis.ends_with(&in_reply_to(&contact.id)))
        };
        let is_recent = |contact: &Contact| {
            contact.sent_at.is_some_and(|at| (0..=ATTRIBUTION_WINDOW_MS).contains(&withdrawn_at.since_ms(at)))
        };
        let messages = self.contacts.iter().filter(|contact| contact.direction == Direction::Outbound);
        let mut candidates: Vec<Contact> = messages
            .filter(|contact| {
                (is_named(contact) || is_recent(contact)) && self.permits_contact(contact, turn)
            })
            .cloned()
            .collect();
        candidates.sort_by_cached_key(|contact| (is_named(contact), contact.sent_at));
        candidates
    }

    /// Adds to an opt-out's fact the most likely candidate whose consent it has ended.
    pub(crate) fn attribute_unsubscribe(&self, fact: &mut Fact, candidates: &[Contact], turn: Turn<'_>) {
        if let Some(contact) = candidates.iter().rfind(|contact| !self.permits_contact(contact, turn)) {
            let body = std::mem::take(&mut fact.body).with("offer", &contact.offer);
            fact.body = with_origin(body.with("message_channel", &contact.channel), contact.origin.as_ref());
        }
    }

    fn permits_contact(&self, contact: &Contact, turn: Turn<'_>) -> bool {
        self.consents.permits(&contact.purpose, &contact.channel, &*turn.active.playbook, turn.now)
    }
}
