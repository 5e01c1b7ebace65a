//! Wait steps: for an event, a condition, a duration, or a date that may change.
//!
//! For other steps, see [`super::steps`].

use super::entry::instance_key;
use super::steps::NextStep;
use crate::effects::Effects;
use crate::inputs::Turn;
use crate::journeys::JourneysMut;
use crate::profile::journey_inputs::{CurrentEvent, JourneyInputs};
use crate::state::{Customer, JourneyInstance};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::journeys::{Action, Wait, WaitCondition};
use playbook::replies::{REPLY_EVENT, ReplyIntent};
use playbook::{Journey, Name, Rule, TagNumber, TagValue, Value};

impl JourneysMut<'_> {
    /// Resumes the journeys that wait for this event, unless it predates the wait.
    pub(super) fn resume_on_event(
        &mut self,
        event: &CurrentEvent<'_>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        self.advance_each_instance(turn, effects, |customer, instance, journey, action| match action {
            Action::Wait(wait)
                if instance.key.is_some() && matches!(wait.condition, WaitCondition::TimeInTag(_)) =>
            {
                // The tag holds a single date, so ignore events with another instance's key.
                let key = instance_key(journey, &JourneyInputs::new(customer, journey, Some(event), turn));
                if key.is_none_or(|key| key == instance.key) {
                    customer.evaluate_wait(instance, journey, wait, turn)
                } else {
                    NextStep::Stay
                }
            }
            Action::Wait(wait) => {
                if customer.receive_event(event, wait, instance, journey, turn) {
                    NextStep::To(wait.then)
                } else {
                    NextStep::Stay
                }
            }
            // The wait after a postponed message listens already.
            Action::Message(_) if instance.sending.is_blocked() || instance.sending.paused.is_some() => {
                if let Some((step, wait)) = upcoming_wait(journey, &instance.step)
                    && instance.sending.satisfied_wait.is_none()
                    && customer.receive_event(event, wait, instance, journey, turn)
                {
                    instance.sending.satisfied_wait = Some(Name::clone(step));
                }
                NextStep::Stay
            }
            _ => NextStep::Stay,
        });
    }

    /// After a change, resumes the waits whose condition now holds, and reschedules the waits for a date.
    pub(super) fn resume_on_change(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.advance_each_instance(turn, effects, |customer, instance, journey, action| match action {
            Action::Wait(wait)
                if instance.key.is_none() && matches!(wait.condition, WaitCondition::TimeInTag(_)) =>
            {
                customer.evaluate_wait(instance, journey, wait, turn)
            }
            Action::Wait(Wait { condition: WaitCondition::Condition(rule), then, .. }) => {
                let inputs = JourneyInputs::new(customer, journey, None, turn);
                if rule.holds(&inputs) == Some(true) { NextStep::To(*then) } else { NextStep::Stay }
            }
            _ => NextStep::Stay,
        });
    }

    /// A tag load carries no instance key, so a keyed journey follows a changed date only if the instance is unambiguous.
    pub(crate) fn reschedule_date_waits(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.pending_changes.is_empty() {
            return;
        }
        self.advance_each_instance(turn, effects, |customer, instance, journey, action| {
            let siblings = customer.journeys.running().filter(|other| other.journey == instance.journey);
            match action {
                Action::Wait(wait)
                    if matches!(wait.condition, WaitCondition::TimeInTag(_)) && siblings.count() == 1 =>
                {
                    customer.evaluate_wait(instance, journey, wait, turn)
                }
                _ => NextStep::Stay,
            }
        });
    }
}

impl Customer {
    /// Whether the event ends the wait. If so, saves its fields.
    fn receive_event(
        &self,
        event: &CurrentEvent<'_>,
        wait: &Wait,
        instance: &mut JourneyInstance,
        journey: &Journey,
        turn: Turn<'_>,
    ) -> bool {
        let WaitCondition::Event { kind, when } = &wait.condition else { return false };
        if **kind != *event.kind
            || event.at < instance.since && journey.entry.is_historical(event.at, turn.now)
        {
            return false;
        }
        let inputs = JourneyInputs::new(self, journey, Some(event), turn);
        let is_match = !is_for_other_instance(journey, instance, &inputs)
            && match when {
                Some(when) => when.holds(&inputs) == Some(true),
                None => !is_unexpected_opt_out(event, wait, journey, &inputs, turn),
            };
        if is_match {
            instance.save_event_fields(journey, event.data);
            // The active version's texts may use other fields than the customer's version.
            if let Some(active_journey) = turn.active.playbook.journeys.get(&journey.id) {
                instance.save_event_fields(active_journey, event.data);
            }
        }
        is_match
    }

    /// Evaluates a wait without an event. If it is not over, schedules its next evaluation.
    pub(super) fn evaluate_wait(
        &self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        wait: &Wait,
        turn: Turn<'_>,
    ) -> NextStep {
        let started_at = (!instance.sending.is_blocked()).then_some(instance.since);
        let timeout = started_at.zip(wait.timeout_ms).map(|(at, ms)| at.plus_ms(ms));
        let offset_ms = wait.after_ms.unwrap_or(0) - wait.before_ms.unwrap_or(0);
        let (ends_at, target) = match &wait.condition {
            WaitCondition::Duration { ms } => (started_at.map(|at| at.plus_ms(*ms)), wait.then),
            WaitCondition::Time(at) => (Some(at.plus_ms(offset_ms)), wait.then),
            WaitCondition::TimeInTag(tag) => match self.awaited_date(*tag, offset_ms, instance, turn) {
                Some(at) => (Some(at), wait.then),
                None => return NextStep::To(wait.otherwise),
            },
            WaitCondition::TimeInEvent(field) => match instance.saved_time(field) {
                Some(at) => (Some(at.plus_ms(offset_ms)), wait.then),
                None => return NextStep::To(wait.otherwise),
            },
            WaitCondition::Event { .. } => (timeout, wait.otherwise),
            WaitCondition::Condition(rule) => {
                if rule.holds(&JourneyInputs::new(self, journey, None, turn)) == Some(true) {
                    return NextStep::To(wait.then);
                }
                (timeout, wait.otherwise)
            }
        };
        if let Some(ends_at) = ends_at.filter(|ends_at| *ends_at <= turn.now) {
            let deadline = wait.before_ms.map(|ms| ends_at.plus_ms(ms));
            let was_over_at_start = wait.after_ms.is_some() && ends_at < instance.since;
            if was_over_at_start || deadline.is_some_and(|at| at <= turn.now) {
                return NextStep::To(wait.otherwise);
            }
            instance.sending.deadline = deadline;
            return NextStep::To(target);
        }
        instance.due_at = match &wait.condition {
            WaitCondition::Condition(rule) => next_evaluation_at(rule, ends_at, turn),
            _ => ends_at,
        };
        NextStep::Stay
    }

    /// The end of a wait for the date in a tag. The scheduled date still applies if the tag has become stale, or if a keyed
    /// instance's date has arrived, even if the tag now holds another key's date.
    fn awaited_date(
        &self,
        tag: TagNumber,
        offset_ms: i64,
        instance: &JourneyInstance,
        turn: Turn<'_>,
    ) -> Option<Timestamp> {
        let scheduled = instance.due_at;
        if instance.key.is_some() && scheduled.is_some_and(|at| at <= turn.now) {
            return scheduled;
        }
        match self.fresh_tag(tag, &turn.active.playbook, turn.now) {
            Some(TagValue::Time(at)) => Some(at.plus_ms(offset_ms)),
            _ => scheduled.filter(|_| self.tags.get(tag).is_some()),
        }
    }
}

/// Whether an event is about another instance of a journey that has one per key. An event that yields no key is about all of them.
pub(super) fn is_for_other_instance(
    journey: &Journey,
    instance: &JourneyInstance,
    inputs: &JourneyInputs<'_>,
) -> bool {
    journey.entry.has_event_key() && instance_key(journey, inputs).is_some_and(|key| key != instance.key)
}

/// Whether the event is a STOP that would reach the default of the branch after the wait, where a wrong answer goes.
fn is_unexpected_opt_out(
    event: &CurrentEvent<'_>,
    wait: &Wait,
    journey: &Journey,
    inputs: &JourneyInputs<'_>,
    turn: Turn<'_>,
) -> bool {
    if event.kind != REPLY_EVENT {
        return false;
    }
    let next = wait.then.and_then(|ix| journey.steps.get(ix));
    let Some(Action::Branch(branches)) = next.map(|step| &step.action) else { return false };

    let text = event.data.at("text").and_then(Value::as_text).unwrap_or_default();
    let reply = turn.active.playbook.replies.parse(text, None);
    let mut rules = branches.iter().flat_map(|(when, _)| when);
    reply.intent == ReplyIntent::Stop
        && reply.is_reserved()
        && rules.all(|rule| rule.holds(inputs) != Some(true))
}

/// The wait that follows a step with only messages, tags and goals in between.
fn upcoming_wait<'j>(journey: &'j Journey, step_id: &str) -> Option<(&'j Name, &'j Wait)> {
    let mut step = journey.step(step_id)?;
    for _ in 0..journey.steps.len() {
        let next = match &step.action {
            Action::Wait(wait) => return Some((&step.id, wait)),
            Action::Message(message) => message.then,
            Action::SetTag { then, .. } | Action::Goal { then, .. } => *then,
            _ => None,
        };
        step = journey.steps.get(next?)?;
    }
    None
}

/// When a waiting step checks its rule without an event: at its timeout, and daily before that if time alone can make the
/// rule true.
fn next_evaluation_at(rule: &Rule, timeout: Option<Timestamp>, turn: Turn<'_>) -> Option<Timestamp> {
    let is_time_dependent = turn.active.playbook.depends_on_time(rule);
    timeout.into_iter().chain(is_time_dependent.then(|| turn.now.plus_ms(DAY_MS))).min()
}
