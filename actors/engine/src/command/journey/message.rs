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
use crate::customer::outbox::drafts::MessageStepRef;
use crate::decision::reason::{CONTACTS_FULL, NO_TEXT};
use crate::rendering::template::RenderError;
use playbook::base::value::Name;
use playbook::base::word::InternedStr;
use playbook::channels::PREFERRED;
use playbook::journeys::MessageStep;

/// The result of a message step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOutcome {
    /// The message is in the outbox.
    Queued,
    /// A cap or the customer's contact capacity is exhausted.
    Capped,
    /// The message is not allowed or can't be sent.
    Withheld,
}

/// The reason why a step produces no message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StepTextError {
    /// The step no longer exists.
    StepRemoved,
    /// The text can't be rendered.
    Unrenderable(RenderError),
    /// The message is obsolete: this rule no longer holds.
    Obsolete(String),
}

impl StepTextError {
    /// The code shown in the list of unsent messages.
    pub fn code(&self) -> InternedStr {
        match self {
            StepTextError::StepRemoved | StepTextError::Unrenderable(_) => NO_TEXT,
            StepTextError::Obsolete(_) => "not_applicable",
        }
    }

    pub fn detail(&self) -> String {
        match self {
            StepTextError::StepRemoved => "its step is no longer in the playbook".into(),
            StepTextError::Unrenderable(error) => error.detail(),
            StepTextError::Obsolete(rule) => format!("it is sent only while {rule}"),
        }
    }
}

impl Customer {
    /// Queues the step's message, or records why it is withheld.
    pub(super) fn run_message_step(
        &mut self,
        instance: &JourneyInstance,
        step: &MessageStep,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> MessageOutcome {
        match self.queue_step_message(instance, step, turn) {
            Ok(queued) => {
                outcome.absorb(queued);
                MessageOutcome::Queued
            }
            Err((code, detail)) => {
                let channel = self.step_channel(step, turn);
                let withheld = UnsentMessage::withheld(instance.origin(), &channel, code, &detail, turn.now);
                self.record_not_sent(withheld, outcome);
                if matches!(code, "cap" | CONTACTS_FULL) {
                    MessageOutcome::Capped
                } else {
                    MessageOutcome::Withheld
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
    ) -> Result<Outcome, (InternedStr, String)> {
        let step_ref = MessageStepRef {
            version: Name::clone(&instance.version),
            step: Name::clone(&instance.step),
            event: instance.event.clone(),
        };
        let channel = self.step_channel(step, turn);
        let (content, treatment) = self
            .render_step_text(&instance.journey, &step_ref, &step.purpose, &channel, turn)
            .map_err(|error| (error.code(), error.detail()))?;
        let message = MessageToSend {
            key: message_key(instance, instance.step_count),
            channel: step.channel.clone(),
            purpose: Name::clone(&step.purpose),
            content,
            subject: Name::clone(&instance.journey),
            origin: Some(instance.origin()),
        };
        let mut queued = self
            .send_step_message(&message, Some(&step_ref), turn)
            .map_err(|objection| (objection.code, objection.detail))?;
        if let Some(treatment) = treatment {
            let counts = self.expose_to_arm(&treatment, &channel, 1, turn);
            queued.facts.extend(facts::from_assignment(counts, turn.now));
        }
        Ok(queued)
    }

    /// The step's channel, or the customer's first choice.
    fn step_channel(&self, step: &MessageStep, turn: Turn<'_>) -> Name {
        let preferred = || self.preferred_channels(&turn.active.playbook).into_iter().next();
        step.channel.clone().or_else(preferred).unwrap_or_else(|| PREFERRED.into())
    }

    /// The journey and step that sent a message, if the instance is still running and the step is in its trail.
    pub fn sending_step(&self, contact_id: &str) -> Option<(&Name, &Name)> {
        self.journeys.running().find_map(|instance| {
            let mut steps = instance.trail.iter().rev().zip((1..=instance.step_count).rev());
            let ((step, _), _) =
                steps.find(|(_, count)| self.message_id(&message_key(instance, *count)) == *contact_id)?;
            Some((&instance.journey, step))
        })
    }
}

/// A unique key for each message of an instance.
pub(super) fn message_key(instance: &JourneyInstance, step_count: u32) -> String {
    let key = instance.key.as_deref().unwrap_or_default();
    format!("{}\n{key}\n{}\n{step_count}", instance.journey, instance.entered_at.ms())
}
