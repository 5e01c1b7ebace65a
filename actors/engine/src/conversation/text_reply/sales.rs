//! Keeps a YES from buying an offer that it does not answer, and informs a customer whose YES is refused.

use crate::conversation::ConversationMut;
use crate::effects::Effects;
use crate::inputs::{TextReply, Turn};
use crate::offers::response_window::EXPIRED;
use crate::offers::stock::OUT_OF_STOCK;
use crate::orders::purchase::refusal_detail;
use crate::sending::send_and_retry::MessageToSend;
use crate::state::{Contact, Customer, IdHash, UnsentMessage};
use playbook::base::origin::Origin;
use playbook::journeys::Action;
use playbook::replies::{REFUSAL_SUBJECT, ReplyIntent};
use playbook::{Name, Timestamp, Value};

impl ConversationMut<'_> {
    /// Sends the playbook's `refused` text, once for each message that made an offer.
    pub(super) fn send_refusal_text(
        &mut self,
        text: &str,
        code: &str,
        offer: &Contact,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let key = format!("{REFUSAL_SUBJECT}\n{}", offer.id);
        // A text that waits for the end of quiet hours has no contact by which to recognise it.
        let hash = IdHash::response(&key);
        let is_refusal = code == EXPIRED || code == OUT_OF_STOCK || refusal_detail(code).is_some();
        if !is_refusal || self.recent.contains_response(hash) {
            return;
        }
        self.recent_mut().record_response(hash, turn.now);
        let message = MessageToSend {
            key,
            channel: Some(Name::clone(&offer.channel)),
            purpose: "service".into(),
            subject: REFUSAL_SUBJECT.into(),
            content: Value::Map([("text", Value::Text(text.to_owned()))].into()),
            origin: Some(Origin::Inbound),
        };
        match self.as_sending().send_message(&message, turn) {
            Ok(queued) => effects.absorb(queued),
            Err(objection) => {
                let withheld = UnsentMessage::withheld(
                    Origin::Inbound,
                    &offer.channel,
                    objection.code,
                    &objection.detail,
                    turn.now,
                );
                self.as_sending().record_not_sent(withheld, effects);
            }
        }
    }
}

impl Customer {
    /// The latest message with `claims_replies` that a YES or NO may answer, unless an offer was sent after it.
    pub(super) fn find_claiming_message(
        &self,
        text: &TextReply,
        meaning: ReplyIntent,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> Option<Contact> {
        if !matches!(meaning, ReplyIntent::Yes | ReplyIntent::No) {
            return None;
        }
        let candidates = self.contacts.iter().filter(|contact| {
            self.is_reply_candidate(contact, text, ReplyIntent::Unknown, at)
                && self.claims_replies(contact, turn)
        });
        let message = candidates.max_by_key(|contact| self.presented_at(contact))?;
        let offered_at =
            self.find_replied_contact(text, meaning, at).and_then(|offer| self.presented_at(&offer));
        (self.presented_at(message) >= offered_at).then(|| message.clone())
    }

    /// Reads the step in the active playbook, or else in the version that the customer follows.
    fn claims_replies(&self, contact: &Contact, turn: Turn<'_>) -> bool {
        let Some((id, step)) = contact.origin.as_ref().and_then(Origin::step) else { return false };
        let instances = self.journeys.running().filter(|instance| instance.journey == *id);
        let followed = instances.filter_map(|instance| turn.active.journey(id, &instance.version));
        let step = turn
            .active
            .playbook
            .journeys
            .get(id)
            .into_iter()
            .chain(followed)
            .find_map(|journey| journey.step(step));
        step.is_some_and(|step| matches!(&step.action, Action::Message(message) if message.claims_replies))
    }
}
