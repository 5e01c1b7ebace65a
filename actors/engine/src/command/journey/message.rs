//! The message step: renders its text and queues it in the outbox.
//!
//! The flow follows the customer's version of the journey, but the text comes from the active playbook, so a correction applies
//! to all unsent messages.

use crate::command::facts;
use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::MessageToSend;
use crate::customer::Customer;
use crate::customer::journey::JourneyInstance;
use crate::customer::outbox::UnsentMessage;
use crate::customer::outbox::drafts::WritingStep;
use crate::decision::reason::{CONTACTS_FULL, NO_TEXT};
use crate::decision::wording::RenderError;
use playbook::base::value::Name;
use playbook::base::word::Word;
use playbook::channels::PREFERRED;
use playbook::journeys::MessageStep;

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOutcome {
    /// It waits to be sent.
    Yes,
    /// A cap leaves no room, or too many contacts are still needed.
    Capped,
    /// It may not, or can't, be sent.
    No,
}

/// Why a step writes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Unwritten {
    /// The step no longer exists.
    Forgotten,
    /// Its text can't be rendered.
    Unrenderable(RenderError),
    /// The message is obsolete: this rule no longer holds.
    Pointless(String),
}

impl Unwritten {
    /// Its code in the list of unsent messages.
    pub fn code(&self) -> Word {
        match self {
            Unwritten::Forgotten | Unwritten::Unrenderable(_) => NO_TEXT,
            Unwritten::Pointless(_) => "not_applicable",
        }
    }

    pub fn detail(&self) -> String {
        match self {
            Unwritten::Forgotten => "its step is no longer in the playbook".into(),
            Unwritten::Unrenderable(why) => why.detail(),
            Unwritten::Pointless(rule) => format!("it is sent only while {rule}"),
        }
    }
}

impl Customer {
    /// Queues the step's message, or records why it is withheld.
    pub(super) fn send(
        &mut self,
        instance: &JourneyInstance,
        step: &MessageStep,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> MessageOutcome {
        match self.queue_step_message(instance, step, turn) {
            Ok(queued) => {
                outcome.absorb(queued);
                MessageOutcome::Yes
            }
            Err((code, detail)) => {
                let channel = self.channel_of_step(step, turn);
                let withheld = UnsentMessage::withheld(instance.origin(), &channel, code, &detail, turn.now);
                self.record_not_sent(withheld, outcome);
                if matches!(code, "cap" | CONTACTS_FULL) {
                    MessageOutcome::Capped
                } else {
                    MessageOutcome::No
                }
            }
        }
    }

    /// The contact id derives from the instance and its step count, so repeating a step after a crash yields the same contact.
    fn queue_step_message(
        &mut self,
        instance: &JourneyInstance,
        step: &MessageStep,
        turn: Turn<'_>,
    ) -> Result<Outcome, (Word, String)> {
        let writer = WritingStep {
            version: Name::clone(&instance.version),
            step: Name::clone(&instance.step),
            event: instance.event.clone(),
        };
        let channel = self.channel_of_step(step, turn);
        let (content, treatment) = self
            .text_of_step(&instance.journey, &writer, &step.purpose, &channel, turn)
            .map_err(|why| (why.code(), why.detail()))?;
        let message = MessageToSend {
            key: message_key(instance, instance.step_count),
            channel: step.channel.clone(),
            purpose: Name::clone(&step.purpose),
            content,
            about: Name::clone(&instance.journey),
            origin: Some(instance.origin()),
        };
        let mut queued = self
            .send_step_message(&message, Some(&writer), turn)
            .map_err(|objection| (objection.code, objection.detail))?;
        if let Some(treatment) = treatment {
            let counts = self.expose_to_arm(&treatment, &channel, 1, turn);
            queued.facts.extend(facts::from_assignment(counts, turn.now));
        }
        Ok(queued)
    }

    /// The step's channel, or the customer's first choice.
    fn channel_of_step(&self, step: &MessageStep, turn: Turn<'_>) -> Name {
        let preferred = || self.preferred_channels(&turn.active.playbook).into_iter().next();
        step.channel.clone().or_else(preferred).unwrap_or_else(|| PREFERRED.into())
    }

    /// The journey and the step that sent a message, while the customer is in the journey and remembers the step.
    pub fn sending_step(&self, contact_id: &str) -> Option<(&Name, &Name)> {
        self.journeys.under_way().find_map(|way| {
            let mut steps = way.trail.iter().rev().zip((1..=way.step_count).rev());
            let ((step, _), _) =
                steps.find(|(_, count)| self.message_id(&message_key(way, *count)) == *contact_id)?;
            Some((&way.journey, step))
        })
    }
}

/// A unique key for each message of an instance.
pub(super) fn message_key(way: &JourneyInstance, step_count: u32) -> String {
    let key = way.key.as_deref().unwrap_or_default();
    format!("{}\n{key}\n{}\n{step_count}", way.journey, way.entered_at.ms())
}
