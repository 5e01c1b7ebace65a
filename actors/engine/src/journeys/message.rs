//! The message step: renders its text and queues it in the outbox.
//!
//! The flow follows the customer's version of the journey, but the text comes from the active playbook, so a correction applies
//! to all unsent messages.

use super::queued::TOO_LATE_DETAIL;
use super::steps::NextStep;
use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::policy::clearance::Objection;
use crate::policy::quiet_hours::Delay;
use crate::sending::send_and_retry::MessageToSend;
use crate::state::journey::PausedMessage;
use crate::state::{Customer, JourneyInstance, JourneyRef, MessageStepRef, NotSentCode, UnsentMessage};
use playbook::base::origin::Origin;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::channels::PREFERRED;
use playbook::journeys::{Action, MessageStep, WaitCondition};
use playbook::replies::REPLY_EVENT;
use playbook::{Journey, Name};

/// The most texts in a day from a step to which replies keep returning. A machine may answer every one.
const REPLY_LOOP_TEXTS_MAX: usize = 20;

impl JourneysMut<'_> {
    /// Queues the step's message, waits until it may, or records why it is withheld.
    pub(super) fn enter_message_step(
        &mut self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        step: &MessageStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> NextStep {
        // A migrated instance has asked already.
        if let Some(question) = &step.question
            && instance.question.is_some()
        {
            return self.follow_question(instance, step, question, turn);
        }

        if let Some(earlier) = self.queued_message(instance) {
            instance.sending.blocked_until = Some(earlier.next_at);
            return NextStep::Stay;
        }
        let result = if self.is_in_reply_loop(instance, journey, turn.now) {
            Err((
                NotSentCode::ReplyLoop,
                format!("replies have made this step send {REPLY_LOOP_TEXTS_MAX} texts in a day"),
            ))
        } else {
            self.queue_step_message(instance, step, turn, effects)
        };
        let (code, detail) = match result {
            Ok(next) => return next,
            Err(reason) => reason,
        };
        let channel = self.step_channel(step, turn);
        let withheld = UnsentMessage::withheld(instance.origin(), &channel, code, &detail, turn.now);
        self.as_sending().record_not_sent(withheld, effects);
        if code == NotSentCode::ReplyLoop {
            return NextStep::End(code.as_str().into());
        }

        let Some(capped_branch) =
            step.capped.filter(|_| matches!(code, NotSentCode::Cap | NotSentCode::ContactsFull))
        else {
            return NextStep::To(step.otherwise);
        };
        instance.is_capped = true;
        instance.due_at = Some(turn.now.plus_ms(capped_branch.after_ms));
        NextStep::Stay
    }

    /// The contact id derives from the instance and its step count, so repeating a step after a crash yields the same contact.
    fn queue_step_message(
        &mut self,
        instance: &mut JourneyInstance,
        step: &MessageStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<NextStep, (NotSentCode<'static>, String)> {
        let to_reason = |objection: Objection| (objection.code.into(), objection.detail);

        let key = message_key(instance, instance.step_count);
        let contact_id = self.message_id(&key);
        if self.has_message(&key) {
            return Ok(after_queueing(instance, step, contact_id, turn));
        }
        if instance.sending.deadline.is_some_and(|at| at <= turn.now) {
            return Err((NotSentCode::TooLate, TOO_LATE_DETAIL.to_owned()));
        }

        let step_ref = MessageStepRef {
            version: Name::clone(&instance.version),
            step: Name::clone(&instance.step),
            event: instance.event.clone(),
            instance: Some(JourneyRef::from(&*instance)),
        };
        let channel = self.step_channel(step, turn);
        let (content, treatment) = self
            .render_step_text(&instance.journey, &step_ref, &step.purpose, &channel, turn)
            .map_err(|error| (error.code().into(), error.detail()))?;
        let message = MessageToSend {
            key,
            channel: step.channel.clone(),
            purpose: Name::clone(&step.purpose),
            content,
            subject: Name::clone(&instance.journey),
            origin: Some(instance.origin()),
        };

        let channels = self.message_channels(&message, turn);
        let route = self.as_sending().route_or_switch(&message, &channels, turn).map_err(to_reason)?;
        if let Some(check_at) = route.pause_check_at {
            let deferral =
                Delay::for_paused_step(check_at).plan(instance.since, None, turn).map_err(to_reason)?;
            instance.due_at = Some(deferral.next_at);
            instance.sending.paused = Some(PausedMessage {
                channel: Name::clone(&route.contact.channel),
                purpose: message.purpose,
            });
            return Ok(NextStep::Stay);
        }

        let queued = self.as_sending().queue_message(&message, Some(&step_ref), route, None, turn);
        effects.absorb(queued.map_err(to_reason)?);
        instance.sending.message_deadline = instance.sending.deadline;
        if let Some(treatment) = treatment {
            let counts = self.as_measurement().expose_to_arm(&treatment, &channel, 1, turn);
            effects.facts.extend(facts::from_assignment(counts, turn.now));
        }
        Ok(after_queueing(instance, step, contact_id, turn))
    }
}

/// A step with answers is blocked until the end of the turn shows what has become of its message.
fn after_queueing(
    instance: &mut JourneyInstance,
    step: &MessageStep,
    contact_id: String,
    turn: Turn<'_>,
) -> NextStep {
    if step.question.is_none() {
        return NextStep::To(step.then);
    }
    instance.question = Some(contact_id);
    instance.sending.blocked_until = Some(turn.now);
    NextStep::Stay
}

impl Customer {
    fn is_in_reply_loop(&self, instance: &JourneyInstance, journey: &Journey, now: Timestamp) -> bool {
        let visits = instance.trail.iter().filter(|(step, _)| *step == instance.step).count();
        // So many timeouts are the author's own loop.
        let timeouts: u32 = instance.ignored.iter().map(|(_, count)| count).sum();
        if visits < 2
            || timeouts as usize >= REPLY_LOOP_TEXTS_MAX
            || !journey.steps.iter().any(|step| awaits_reply(&step.action))
        {
            return false;
        }

        let own_step = Some((&instance.journey, &instance.step));
        let texts = self
            .contacts
            .filter_by_subject(|contact| contact.origin.as_ref().and_then(Origin::step) == own_step);
        let recent = texts.filter(|text| (0..DAY_MS).contains(&now.since_ms(text.progress.reserved_at)));
        recent.count() >= REPLY_LOOP_TEXTS_MAX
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

fn awaits_reply(action: &Action) -> bool {
    match action {
        Action::Message(step) => step.question.is_some(),
        Action::Wait(wait) => {
            matches!(&wait.condition, WaitCondition::Event { kind, .. } if **kind == *REPLY_EVENT)
        }
        _ => false,
    }
}

/// A unique key for each message of an instance.
pub(super) fn message_key(instance: &JourneyInstance, step_count: u32) -> String {
    let key = instance.key.as_deref().unwrap_or_default();
    format!("{}\n{key}\n{}\n{step_count}", instance.journey, instance.entered_at.ms())
}
