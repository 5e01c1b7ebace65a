//! Builds the delivery trace of messages and offers, which is stored with the contact's row.
//!
//! Runs after a command, and does not affect its result.

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::offers::response_window::EXPIRED;
use crate::sending::dispatch_report::DispatchResult;
use crate::state::policy::contact_history::MESSAGE;
use crate::state::sending::trace::summarize_content;
use crate::state::{Customer, TraceEvent, WaitReason};
use crate::turn::outcome::{ContactTrace, Outcome};
use crate::turn::{Command, Reply};
use playbook::Timestamp;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::replies::ReplyIntent;

/// A trace step to be recorded.
struct ObservedStep {
    id: String,
    event: TraceEvent,
    at: Timestamp,
    note: Option<String>,
}

impl Customer {
    /// Records this turn's trace steps and attaches them to each changed contact.
    pub(crate) fn trace_messages(&mut self, command: &Command, turn: Turn<'_>, outcome: &mut Outcome) {
        let observed = self.observed_step(command, turn, &outcome.reply);
        let presented = self.presented_steps(turn, &outcome.effects);
        let abandoned = self.abandoned_steps(turn, &outcome.effects);
        for step in observed.into_iter().chain(presented).chain(abandoned) {
            outcome.effects.changed = true;
            self.feedback.trace.record(&step.id, step.event, step.at, step.note.as_deref());
        }
        let steps = |id: &String| self.feedback.trace.steps_for(id).cloned().collect();
        let traces = outcome
            .effects
            .contacts
            .iter()
            .map(|contact| ContactTrace { contact_id: contact.id.clone(), steps: steps(&contact.id) });
        outcome.traces = traces.filter(|trace| !trace.steps.is_empty()).collect();
    }

    fn observed_step(&self, command: &Command, turn: Turn<'_>, reply: &Reply) -> Option<ObservedStep> {
        match (command, reply) {
            (Command::Dispatched(report), Reply::Dispatched { recorded: true }) => {
                // Billing instructions have no contact.
                let id = &report.contact_id;
                self.contacts.get(id)?;
                let (event, note) = match &report.result {
                    DispatchResult::Sent => (TraceEvent::Response(ResponseKind::Sent), None),
                    DispatchResult::NotSent { reason, .. } => {
                        // The gateway's own last error is more informative.
                        let keeps_earlier_error =
                            report.return_reason().is_some_and(WaitReason::is_congestion)
                                && self.feedback.trace.steps_for(id).next().is_some();
                        (TraceEvent::NotSent, (!keeps_earlier_error).then(|| reason.clone()))
                    }
                    DispatchResult::Doubtful { reason } => (TraceEvent::MaybeSent, Some(reason.clone())),
                    DispatchResult::Refused { reason } => (TraceEvent::Refused, Some(reason.clone())),
                };
                Some(ObservedStep { id: id.clone(), event, at: report.at, note })
            }
            (Command::Respond(response), Reply::Response(result))
                if should_trace(result.applied, result.code) =>
            {
                let offer = response.offer.as_deref();
                let find_contact_id =
                    |id: &String| self.contacts.for_decision(id, offer).map(|contact| contact.id.clone());
                let contact = response
                    .contact_id
                    .clone()
                    .or_else(|| response.decision_id.as_ref().and_then(find_contact_id));
                let note = response.offer.clone().filter(|_| contact.is_none());
                let id = contact.or_else(|| response.decision_id.clone())?;
                let event = response_event(response.kind, result.code);
                Some(ObservedStep { id, event, at: response.at.unwrap_or(turn.now), note })
            }
            (Command::ReceiveText(text), Reply::TextReceived(result))
                if should_trace(result.applied, result.code) =>
            {
                let event = match result.meaning {
                    ReplyIntent::Yes => response_event(ResponseKind::Accepted, result.code),
                    ReplyIntent::No => TraceEvent::Response(ResponseKind::Rejected),
                    ReplyIntent::Stop => TraceEvent::Stopped,
                    // A restored consent appears in the consent history instead, and an answer in its journey.
                    ReplyIntent::Start | ReplyIntent::Unknown | ReplyIntent::Answer => return None,
                };
                let id = result.contact_id.clone()?;
                Some(ObservedStep { id, event, at: text.at.unwrap_or(turn.now), note: None })
            }
            _ => None,
        }
    }

    /// Trace steps with the texts of the journey messages that this turn dispatched. Skips retries with an unchanged text.
    fn presented_steps(&self, turn: Turn<'_>, effects: &Effects) -> Vec<ObservedStep> {
        let journey_messages = effects.dispatches.iter().filter(|message| {
            message.instruction.is_none()
                && self.contacts.get(&message.contact_id).is_some_and(|contact| *contact.kind == *MESSAGE)
        });
        let steps = journey_messages.filter_map(|message| {
            let text = summarize_content(&message.content);
            let recorded = self.feedback.trace.presented_text(&message.contact_id);
            let is_new = !text.is_empty() && recorded.is_none_or(|recorded| !text.starts_with(&**recorded));
            let id = message.contact_id.clone();
            is_new.then_some(ObservedStep {
                id,
                event: TraceEvent::Presented,
                at: turn.now,
                note: Some(text),
            })
        });
        steps.collect()
    }

    /// Trace steps for the messages that this turn abandoned. Decodes the outbox only if a contact has released its slot.
    fn abandoned_steps(&self, turn: Turn<'_>, effects: &Effects) -> Vec<ObservedStep> {
        if effects.contacts.iter().all(|contact| contact.holds_slot()) {
            return Vec::new();
        }
        let is_new = |id: &str| effects.contacts.iter().any(|contact| contact.id == *id);
        let unsent = self.outbox.unsent().iter().filter(|message| message.at == turn.now);
        let steps = unsent.filter_map(|message| {
            let id = message.contact_id.clone().filter(|id| is_new(id))?;
            let note = Some(format!("{}: {}", message.code, message.detail));
            Some(ObservedStep { id, event: TraceEvent::Abandoned, at: turn.now, note })
        });
        steps.collect()
    }
}

/// A late response has no effect, but is traced too.
fn should_trace(is_applied: bool, code: Option<InternedStr>) -> bool {
    is_applied || code == Some(EXPIRED)
}

fn response_event(kind: ResponseKind, code: Option<InternedStr>) -> TraceEvent {
    match (kind, code) {
        (ResponseKind::Accepted, Some(EXPIRED)) => TraceEvent::AcceptedLate,
        _ => TraceEvent::Response(kind),
    }
}
