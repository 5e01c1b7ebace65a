//! From what the messages in the outbox were written, so that they leave in the words in force.
//!
//! It stands behind the outbox that nodes of every release read. One of an earlier release passes it over and drops it when it next
//! writes; the messages then leave as they were written.

use super::Outbox;
use crate::customer::section::{SectionBytes, SectionFormat};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::{Name, Value};
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// From what a message was written.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageDraft {
    /// The message's contact.
    pub contact_id: String,
    /// The playbook whose words it has.
    pub playbook: Name,
    /// Where they stand, for a message that a journey's step writes; `None`: with the offer.
    pub step: Option<WritingStep>,
}

/// A step that writes, and what it knows of events.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WritingStep {
    /// The version of the journey that the customer went by.
    pub version: Name,
    pub step: Name,
    /// Fields of the events that led there.
    pub event: Vec<(Name, Value)>,
}

impl WritingStep {
    /// What the events that led there said last in this field.
    pub fn event_field(&self, field: &str) -> Option<&Value> {
        self.event.iter().find(|(known, _)| **known == *field).map(|(_, value)| value)
    }
}

/// An outbox and the drafts of its messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OutboxWithDrafts {
    outbox: Outbox,
    drafts: Vec<MessageDraft>,
}

impl OutboxWithDrafts {
    /// From what a message was written; `None`: nobody knows any more.
    pub fn draft(&self, contact_id: &str) -> Option<&MessageDraft> {
        self.drafts.iter().find(|draft| draft.contact_id == contact_id)
    }

    /// Keeps a draft as long as its message waits, or can be sent anew.
    pub fn keep_draft(&mut self, draft: MessageDraft) {
        self.drafts
            .retain(|known| known.contact_id != draft.contact_id && self.outbox.knows(&known.contact_id));
        self.drafts.push(draft);
    }

    /// Takes in what waits in another's, as [`Outbox::absorb`] does.
    pub fn absorb(&mut self, other: &OutboxWithDrafts) {
        self.outbox.absorb(&other.outbox);
        for draft in &other.drafts {
            if self.draft(&draft.contact_id).is_none() {
                self.keep_draft(draft.clone());
            }
        }
    }
}

impl Deref for OutboxWithDrafts {
    type Target = Outbox;

    fn deref(&self) -> &Outbox {
        &self.outbox
    }
}

impl DerefMut for OutboxWithDrafts {
    fn deref_mut(&mut self) -> &mut Outbox {
        &mut self.outbox
    }
}

impl SectionFormat for OutboxWithDrafts {
    fn write_form(&self, out: &mut Vec<u8>) {
        self.outbox.write_form(out);
        let drafts: Vec<&MessageDraft> =
            self.drafts.iter().filter(|draft| self.outbox.knows(&draft.contact_id)).collect();
        if !drafts.is_empty() {
            msgpack::write(out, &drafts);
        }
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(section);
        let outbox = Outbox::deserialize(&mut input).map_err(|error| Unreadable::new("outbox", error))?;
        // Nothing, or what a newer program wrote otherwise: its messages leave as they are.
        let drafts = Vec::deserialize(&mut input).unwrap_or_default();
        Ok(OutboxWithDrafts { outbox, drafts })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::customer::outbox::{DeliveryState, WaitingMessage};
    use playbook::base::timestamp::Timestamp;
    use std::sync::Arc;

    fn read(bytes: Vec<u8>) -> OutboxWithDrafts {
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        OutboxWithDrafts::read_form(&SectionBytes::new(&snapshot, 0..end)).expect("readable")
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_outbox() {
        let mut outbox = OutboxWithDrafts::default();
        outbox.wait(WaitingMessage {
            contact_id: "m-1".into(),
            content: Value::Text("hello".into()),
            script: String::new(),
            attempts: 0,
            next_at: Timestamp::from_ms(5),
            give_up_at: Timestamp::from_ms(9),
            standing: DeliveryState::NotSent,
            last_error: None,
            question: None,
            others: Vec::new(),
        });
        let draft = |contact_id: &str| {
            let step = WritingStep { version: "v".into(), step: "tell".into(), event: Vec::new() };
            MessageDraft { contact_id: contact_id.into(), playbook: "p".into(), step: Some(step) }
        };
        outbox.keep_draft(draft("m-1"));
        let mut written = Vec::new();
        outbox.write_form(&mut written);
        assert_eq!(read(written.clone()), outbox);
        let earlier: Outbox = rmp_serde::from_slice(&written).expect("readable");
        assert_eq!(earlier, *outbox);
        let without = read(rmp_serde::to_vec(&earlier).expect("written"));
        assert_eq!((without.draft("m-1"), &*without), (None, &earlier));

        outbox.keep_draft(draft("m-2"));
        outbox.take("m-1");
        let mut written = Vec::new();
        outbox.write_form(&mut written);
        assert_eq!(read(written).drafts, [], "a message that has left needs none");
    }
}
