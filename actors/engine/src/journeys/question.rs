//! A message step with `answers`: it stays until an answer arrives, or until `on_ignore`, which counts from sending.
//!
//! Whether a reply belongs to the step is decided in `crate::conversation::text_reply`.

use super::steps::NextStep;
use crate::effects::Effects;
use crate::inputs::{Trigger, Turn};
use crate::journeys::JourneysMut;
use crate::state::{Contact, Customer, JourneyInstance};
use playbook::journeys::{MessageStep, StepTarget};
use playbook::replies::question::Question;
use playbook::{Name, TagNumber, TagValue, Timestamp, Value};

/// A reply that answers an instance's open question.
pub(crate) struct GivenAnswer {
    /// The contact that asked.
    pub contact_id: String,
    /// The version of the journey to which `then` refers.
    pub version: Name,
    pub then: StepTarget,
    pub at: Timestamp,
    /// The fields of the reply's event.
    pub data: Value,
    /// The answer's `tag`, and the reply as its value.
    pub stored: Option<(TagNumber, TagValue)>,
}

impl JourneysMut<'_> {
    /// Applies pending migrations, so that a reply is matched against the version that will follow it.
    pub(crate) fn migrate_open_questions(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.journeys.running().any(|instance| instance.question.is_some()) {
            self.advance_each_instance(turn, effects, |_, _, _, _| NextStep::Stay);
        }
    }

    /// Advances the instance that asked, unless it has ended since.
    pub(crate) fn follow_answer(&mut self, answer: &GivenAnswer, turn: Turn<'_>, effects: &mut Effects) {
        if let Some((tag, value)) = &answer.stored {
            self.set_tag_from_step(*tag, Some(value), turn);
        }

        let triggered = Turn { trigger: Some(Trigger::new(answer.at)), ..turn };
        self.advance_each_instance(triggered, effects, |_, instance, journey, _| {
            if instance.question.as_ref() != Some(&answer.contact_id) || instance.version != answer.version {
                return NextStep::Stay;
            }

            instance.save_event_fields(journey, &answer.data);
            if let Some(active_journey) = turn.active.playbook.journeys.get(&journey.id) {
                instance.save_event_fields(active_journey, &answer.data);
            }
            NextStep::To(answer.then)
        });
        self.advance_journeys(turn, effects);
    }
}

impl Customer {
    /// Blocks the instance while its question is queued. Then starts the wait for an answer, or takes `else` if it was not sent.
    pub(super) fn follow_question(
        &self,
        instance: &mut JourneyInstance,
        step: &MessageStep,
        question: &Question,
        turn: Turn<'_>,
    ) -> NextStep {
        if let Some(queued) = self.queued_message(instance) {
            instance.sending.blocked_until = Some(queued.next_at);
            instance.due_at = None;

            // A message that moves to another channel gets a new contact.
            if let Some(contact_id) = self.queued_contact_id(instance) {
                instance.question = Some(contact_id.to_owned());
            }
            return NextStep::Stay;
        }

        if instance.sending.blocked_until.take().is_some() {
            let contact = instance.question.as_ref().and_then(|id| self.contacts.get(id));
            if !contact.is_some_and(Contact::holds_slot) {
                return NextStep::To(step.otherwise);
            }
            instance.since = turn.now;
        }

        instance.due_at = Some(instance.since.plus_ms(question.ignore.after_ms));
        NextStep::Stay
    }
}
