//! The message step: renders its text and queues it in the outbox.
//!
//! The flow follows the customer's version of the journey, but the text comes from the active playbook, so a correction applies
//! to all unsent messages.

use super::steps::JourneyFacts;
use crate::command::outcome::{Outcome, Turn};
use crate::command::send_and_retry::MessageToSend;
use crate::customer::Customer;
use crate::customer::journey::JourneyInstance;
use crate::customer::outbox::UnsentMessage;
use crate::customer::outbox::drafts::WritingStep;
use crate::decision::reason::{CONTACTS_FULL, NO_TEXT};
use crate::decision::voice::Voice;
use crate::decision::wording::{GapPolicy, RenderError, event_words, fill_all, tag_words};
use playbook::Journey;
use playbook::base::value::{Name, Value};
use playbook::base::word::Word;
use playbook::channels::PREFERRED;
use playbook::journeys::{Action, MessageStep, ORDER_CODE};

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
        let content = self
            .text_of_step(&instance.journey, &writer, &step.purpose, turn)
            .map_err(|why| (why.code(), why.detail()))?;
        let message = MessageToSend {
            key: message_key(instance, instance.step_count),
            channel: step.channel.clone(),
            purpose: Name::clone(&step.purpose),
            content,
            about: Name::clone(&instance.journey),
            origin: Some(instance.origin()),
        };
        self.write_message(&message, Some(&writer), turn)
            .map_err(|objection| (objection.code, objection.detail))
    }

    /// Renders a step's text. A service journey may use the customer's tags whatever the message's purpose.
    pub(crate) fn text_of_step(
        &self,
        journey: &Name,
        writer: &WritingStep,
        purpose: &Name,
        turn: Turn<'_>,
    ) -> Result<Value, Unwritten> {
        let Some((journey, message)) = writing_step(journey, writer, turn) else {
            return Err(Unwritten::Forgotten);
        };
        let playbook = &turn.active.playbook;
        let purpose = if journey.is_service() { &journey.purpose } else { purpose };
        let facts = JourneyFacts::for_purpose(purpose, self, None, turn);
        if let Some(rule) = message.only_while.as_ref().filter(|rule| rule.holds(&facts) != Some(true)) {
            return Err(Unwritten::Pointless(rule.public_text().to_owned()));
        }
        let voice = Voice::to(&facts, playbook);
        let word = |name: &str| match name.strip_prefix("event.") {
            Some(field) => event_words(writer.event_field(field)?, &voice),
            None if name == ORDER_CODE => event_words(writer.event_field(name)?, &voice),
            None => tag_words(name, playbook, &facts, &voice),
        };
        let told =
            fill_all(|mut each| message.content.filled("", &mut each), GapPolicy::RenderNothing, &word);
        match told.map_err(Unwritten::Unrenderable)? {
            told if told.is_blank() => Err(Unwritten::Unrenderable(RenderError::Missing)),
            told => Ok(told),
        }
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

/// The step from the active playbook or, if removed there, from the customer's version.
fn writing_step<'a>(
    journey: &Name,
    writer: &WritingStep,
    turn: Turn<'a>,
) -> Option<(&'a Journey, &'a MessageStep)> {
    let in_force = turn.active.playbook.journeys.get(journey);
    let of_version = turn.active.journey(journey, &writer.version);
    in_force.into_iter().chain(of_version).find_map(|journey| match &journey.step(&writer.step)?.action {
        Action::Message(message) => Some((&**journey, message)),
        _ => None,
    })
}

/// A unique key for each message of an instance.
pub(super) fn message_key(way: &JourneyInstance, step_count: u32) -> String {
    let key = way.key.as_deref().unwrap_or_default();
    format!("{}\n{key}\n{}\n{step_count}", way.journey, way.entered_at.ms())
}
