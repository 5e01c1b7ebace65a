//! The inputs from which queued messages were rendered, so that they can be sent with the active playbook's texts.
//!
//! Drafts are stored after the outbox. A message without one is sent as first rendered.

use super::Outbox;
use super::predictions::PendingPredictions;
use super::sent::SentMessages;
use crate::state::orders::order::JourneyRef;
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp, Value};
use serde::{Deserialize, Serialize};
use std::ops::{Deref, DerefMut};

/// The inputs from which a message was rendered.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageDraft {
    pub contact_id: String,
    /// The playbook that supplied the text.
    pub playbook: Name,
    /// The journey step that defines the text; `None` if the offer does.
    pub step: Option<MessageStepRef>,
    /// The limit under which each of the contact's units was taken.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unit_limits: Vec<u32>,
}

/// A journey's message step, with its event data. An order's text has the order's key as `version`, and its own as `step`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageStepRef {
    /// The journey version that the customer followed.
    pub version: Name,
    pub step: Name,
    /// Saved fields of the triggering events.
    pub event: Vec<(Name, Value)>,
    /// The instance that sends the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<JourneyRef>,
}

/// An outbox, and the drafts and predictions of its messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OutboxWithDrafts {
    outbox: Outbox,
    drafts: Vec<MessageDraft>,
    /// Since `ClusterVersion::V3`: stored after the drafts.
    pub predictions: PendingPredictions,
    /// Since `ClusterVersion::V7`: stored after the predictions.
    pub sent: SentMessages,
}

impl OutboxWithDrafts {
    pub fn draft(&self, contact_id: &str) -> Option<&MessageDraft> {
        self.drafts.iter().find(|draft| draft.contact_id == contact_id)
    }

    /// Keeps a draft while its message is queued or can be resent.
    pub fn insert_draft(&mut self, draft: MessageDraft) {
        let mut drafts = std::mem::take(&mut self.drafts);
        drafts.retain(|existing| existing.contact_id != draft.contact_id && self.is_needed(existing));
        drafts.push(draft);
        self.drafts = drafts;
    }

    fn is_needed(&self, draft: &MessageDraft) -> bool {
        self.outbox.contains(&draft.contact_id)
            || draft.step.is_some() && self.sent.contains(&draft.contact_id)
    }

    /// Like [`Outbox::has_expired`], including the predictions and the sent messages.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.outbox.has_expired(now)
            || self.sent.has_expired(now)
            || self.predictions.next_expiry().is_some_and(|at| at <= now)
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.outbox.remove_expired(now);
        self.predictions.remove_expired(now);
        self.sent.remove_expired(now);
    }

    /// Moves a queued message with its draft and its prediction.
    pub(crate) fn move_message(&mut self, contact_id: &str, target: &mut OutboxWithDrafts) {
        let Some(message) = self.outbox.take(contact_id) else { return };
        target.outbox.enqueue(message);
        target.drafts.extend(self.draft(contact_id).cloned());
        if let Some(pending) = self.predictions.take(contact_id) {
            target.predictions.insert(pending);
        }
    }

    /// Like [`Outbox::absorb`], including the drafts and predictions.
    pub fn absorb(&mut self, other: &OutboxWithDrafts) {
        self.outbox.absorb(&other.outbox);
        self.predictions.absorb(&other.predictions);
        for draft in &other.drafts {
            if self.draft(&draft.contact_id).is_none() {
                self.insert_draft(draft.clone());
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
    fn encode_section(&self, out: &mut Vec<u8>) {
        self.outbox.encode_section(out);
        let drafts: Vec<&MessageDraft> = self.drafts.iter().filter(|draft| self.is_needed(draft)).collect();
        let has_predictions = !self.predictions.is_empty() || !self.sent.is_empty();
        if !drafts.is_empty() || has_predictions {
            msgpack::write(out, &drafts);
        }
        if has_predictions {
            msgpack::write(out, &self.predictions);
        }
        if !self.sent.is_empty() {
            msgpack::write(out, &self.sent);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(section);
        let outbox = Outbox::deserialize(&mut input).map_err(|error| Unreadable::new("outbox", error))?;
        let drafts = read_optional(&mut input);
        let predictions = read_optional(&mut input);
        let sent = read_optional(&mut input);
        Ok(OutboxWithDrafts { outbox, drafts, predictions, sent })
    }
}

/// Messages can be sent without the parts after the outbox, so these may be missing or in an unknown format.
fn read_optional<'a, T: Deserialize<'a> + Default>(input: &mut msgpack::Reader<'a>) -> T {
    if input.is_at_end() { T::default() } else { T::deserialize(input).unwrap_or_default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::sending::outbox::{DeliveryState, WaitingMessage};
    use std::sync::Arc;

    fn read(bytes: Vec<u8>) -> OutboxWithDrafts {
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        OutboxWithDrafts::decode_section(&SectionBytes::new(&snapshot, 0..end)).expect("readable")
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_outbox() {
        let mut outbox = OutboxWithDrafts::default();
        outbox.enqueue(WaitingMessage {
            contact_id: "m-1".into(),
            content: Value::Text("hello".into()),
            script: String::new(),
            attempts: 0,
            next_at: Timestamp::from_ms(5),
            give_up_at: Timestamp::from_ms(9),
            state: DeliveryState::NotSent,
            last_error: None,
            request: None,
            fallback_channels: Vec::new(),
            status: None,
        });
        let draft = |contact_id: &str| {
            let step = MessageStepRef {
                version: "v".into(),
                step: "tell".into(),
                event: Vec::new(),
                instance: None,
            };
            MessageDraft {
                contact_id: contact_id.into(),
                playbook: "p".into(),
                step: Some(step),
                unit_limits: vec![9],
            }
        };
        outbox.insert_draft(draft("m-1"));
        let mut encoded = Vec::new();
        outbox.encode_section(&mut encoded);
        assert_eq!(read(encoded.clone()), outbox);
        let legacy: Outbox = rmp_serde::from_slice(&encoded).expect("readable");
        assert_eq!(legacy, *outbox);
        let without_drafts = read(rmp_serde::to_vec(&legacy).expect("written"));
        assert_eq!((without_drafts.draft("m-1"), &*without_drafts), (None, &legacy));

        outbox.insert_draft(draft("m-2"));
        outbox.take("m-1");
        let mut encoded = Vec::new();
        outbox.encode_section(&mut encoded);
        assert_eq!(read(encoded).drafts, [], "drafts of sent messages are dropped");
    }
}
