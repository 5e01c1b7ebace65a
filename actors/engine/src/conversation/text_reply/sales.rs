//! Informs a customer whose YES is refused.

use crate::conversation::ConversationMut;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::offers::acceptance::refusal_detail;
use crate::offers::response_window::EXPIRED;
use crate::offers::stock::OUT_OF_STOCK;
use crate::sending::send_and_retry::MessageToSend;
use crate::state::{Contact, IdHash, UnsentMessage};
use playbook::base::origin::Origin;
use playbook::replies::REFUSAL_SUBJECT;
use playbook::{Name, Value};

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
                    objection.code.into(),
                    &objection.detail,
                    turn.now,
                );
                self.as_sending().record_not_sent(withheld, effects);
            }
        }
    }
}
