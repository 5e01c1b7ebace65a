//! Builds the delivery trace of messages and offers, which is stored with the contact's row.
//!
//! Runs after a command, and does not affect its result.

use crate::command::dispatch_report::DispatchResult;
use crate::command::outcome::{ContactTrace, Outcome, Turn};
use crate::command::response_window::EXPIRED;
use crate::command::waiting::KeptBack;
use crate::command::{Command, Reply};
use crate::customer::Customer;
use crate::customer::contact_history::MESSAGE;
use crate::customer::trace::{TraceEvent, words_of};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::word::Word;
use playbook::replies::Meaning;

/// A step to be noted.
struct ObservedStep {
    id: String,
    event: TraceEvent,
    at: Timestamp,
    note: Option<String>,
}

impl Customer {
    /// Records this turn's trace steps and attaches them to each changed contact.
    pub(super) fn trace_messages(&mut self, command: &Command, turn: Turn<'_>, outcome: &mut Outcome) {
        let heard = self.observed_step(command, turn, &outcome.reply);
        let told = self.presented_now(turn, outcome);
        let given_up = self.given_up_now(turn, outcome);
        for step in heard.into_iter().chain(told).chain(given_up) {
            outcome.changed = true;
            self.feedback.trace.note(&step.id, step.event, step.at, step.note.as_deref());
        }
        let steps = |id: &String| self.feedback.trace.of(id).cloned().collect();
        let traces = outcome
            .contacts
            .iter()
            .map(|one| ContactTrace { contact_id: one.id.clone(), steps: steps(&one.id) });
        outcome.traces = traces.filter(|one| !one.steps.is_empty()).collect();
    }

    fn observed_step(&self, command: &Command, turn: Turn<'_>, reply: &Reply) -> Option<ObservedStep> {
        match (command, reply) {
            (Command::Dispatched(report), Reply::Dispatched { recorded: true }) => {
                // Instructions to billing are no contacts.
                let id = &report.contact_id;
                self.contacts.get(id)?;
                let (event, note) = match &report.result {
                    DispatchResult::Sent => (TraceEvent::Response(ResponseKind::Sent), None),
                    DispatchResult::NotSent { reason, .. } => {
                        // The gateway's own last error is more informative.
                        let is_known =
                            KeptBack::of(reason).is_some() && self.feedback.trace.of(id).next().is_some();
                        (TraceEvent::NotTaken, (!is_known).then(|| reason.clone()))
                    }
                    DispatchResult::Doubtful { reason } => (TraceEvent::PerhapsTaken, Some(reason.clone())),
                    DispatchResult::Refused { reason } => (TraceEvent::Refused, Some(reason.clone())),
                };
                Some(ObservedStep { id: id.clone(), event, at: report.at, note })
            }
            (Command::Respond(response), Reply::Response(told)) if is_news(told.applied, told.code) => {
                let offer = response.offer.as_deref();
                let of_decision =
                    |id: &String| self.contacts.of_decision(id, offer).map(|one| one.id.clone());
                let contact = response
                    .contact_id
                    .clone()
                    .or_else(|| response.decision_id.as_ref().and_then(of_decision));
                let note = response.offer.clone().filter(|_| contact.is_none());
                let id = contact.or_else(|| response.decision_id.clone())?;
                let event = answered(response.kind, told.code);
                Some(ObservedStep { id, event, at: response.at.unwrap_or(turn.now), note })
            }
            (Command::ReceiveText(text), Reply::TextReceived(heard))
                if is_news(heard.applied, heard.code) =>
            {
                let event = match heard.means {
                    Meaning::Yes => answered(ResponseKind::Accepted, heard.code),
                    Meaning::No => TraceEvent::Response(ResponseKind::Rejected),
                    Meaning::Stop => TraceEvent::Stopped,
                    // A new consent is in their history.
                    Meaning::Start | Meaning::Unknown => return None,
                };
                let id = heard.contact_id.clone()?;
                Some(ObservedStep { id, event, at: text.at.unwrap_or(turn.now), note: None })
            }
            _ => None,
        }
    }

    /// The words of journeys' messages that this turn handed out. An attempt with the same words as the last says nothing new.
    fn presented_now(&self, turn: Turn<'_>, outcome: &Outcome) -> Vec<ObservedStep> {
        let of_journeys = outcome.dispatches.iter().filter(|one| {
            one.instruction.is_none()
                && self.contacts.get(&one.contact_id).is_some_and(|contact| *contact.kind == *MESSAGE)
        });
        let steps = of_journeys.filter_map(|one| {
            let words = words_of(&one.content);
            let noted = self.feedback.trace.presented_text(&one.contact_id);
            let is_news = !words.is_empty() && noted.is_none_or(|noted| !words.starts_with(&**noted));
            let id = one.contact_id.clone();
            is_news.then_some(ObservedStep {
                id,
                event: TraceEvent::Presented,
                at: turn.now,
                note: Some(words),
            })
        });
        steps.collect()
    }

    /// Messages that this turn gave up. Their contacts have changed; the outbox is looked at only then.
    fn given_up_now(&self, turn: Turn<'_>, outcome: &Outcome) -> Vec<ObservedStep> {
        if outcome.contacts.iter().all(|contact| contact.holds_slot()) {
            return Vec::new();
        }
        let is_new = |id: &str| outcome.contacts.iter().any(|contact| contact.id == *id);
        let unsent = self.outbox.unsent().iter().filter(|one| one.at == turn.now);
        let steps = unsent.filter_map(|one| {
            let id = one.contact_id.clone().filter(|id| is_new(id))?;
            let note = Some(format!("{}: {}", one.code, one.detail));
            Some(ObservedStep { id, event: TraceEvent::GivenUp, at: turn.now, note })
        });
        steps.collect()
    }
}

/// What came too late has no effect, and is worth knowing.
fn is_news(is_applied: bool, code: Option<Word>) -> bool {
    is_applied || code == Some(EXPIRED)
}

fn answered(kind: ResponseKind, code: Option<Word>) -> TraceEvent {
    match (kind, code) {
        (ResponseKind::Accepted, Some(EXPIRED)) => TraceEvent::AcceptedLate,
        _ => TraceEvent::Response(kind),
    }
}
