//! One message or decision of the past with all that is known of it: why, by which channel, each attempt and receipt, the answer.

use crate::enums::{AnswerWord, ChosenByWord, ContactStateWord, TraceWord, Word};
use crate::explanation::ExplanationAnswer;
use crate::outbound::UnsentAnswer;
use crate::time::Time;
use crate::waiting::WaitingDispatch;
use engine::customer::contact_history::{Contact, EXTERNAL, MESSAGE};
use engine::customer::trace::{TraceEvent, TraceStep};
use playbook::Name;
use playbook::base::response::ResponseKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The outcome of a message, or of a decision that nothing was sent for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TraceAnswer {
    /// The customer's id.
    pub customer: String,
    /// The message; null: the decision reserved none.
    pub message: Option<TracedMessage>,
    /// Attempts, receipts and answers, oldest first; those whose time is not known any more come last.
    pub steps: Vec<TraceStepAnswer>,
    /// The decision that chose it, replayed; null: none did, or it is gone. Of its candidates only the offer in question.
    pub decision: Option<ExplanationAnswer>,
    /// Why there is no decision to explain; null: there is.
    pub unexplained: Option<String>,
}

/// A message, wherever it stands.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TracedMessage {
    /// Its contact.
    pub contact_id: String,
    /// Who chose it: `decision`, `journey`, or `external` for another tool.
    #[schemars(with = "ChosenByWord")]
    pub from: Word,
    /// The offer; null for a journey's own text.
    pub offer: Option<Name>,
    /// The journey that wrote it, or whose step offers this now.
    pub journey: Option<Name>,
    /// The step of the journey, while the customer is in it.
    pub step: Option<Name>,
    /// The channel.
    pub channel: Name,
    /// The purpose.
    pub purpose: Name,
    /// The customer's line; null: any.
    pub line: Option<Name>,
    /// reserved, sent, delivered, seen, clicked, failed, expired or cancelled.
    #[schemars(with = "ContactStateWord")]
    pub state: Word,
    /// When it was decided.
    pub decided_at: Time,
    /// By when it had been sent, as far as is known.
    pub sent_at: Option<Time>,
    /// What the customer answered: accepted, accepted_late, rejected or ignored; null: nothing yet.
    #[schemars(with = "Option<AnswerWord>")]
    pub answer: Option<Word>,
    /// Why it has not been sent; null: it does not wait.
    pub waiting: Option<WaitingDispatch>,
    /// Why it was abandoned, in the last 30 days; null: it was not.
    pub given_up: Option<UnsentAnswer>,
}

/// One attempt, receipt or answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TraceStepAnswer {
    /// A response (sent, delivered, seen, clicked, accepted, rejected, ignored, failed, expired, cancelled),
    /// or not_taken, perhaps_taken, refused, given_up, stopped, accepted_late; told, when a journey's message
    /// was dispatched.
    #[schemars(with = "TraceWord")]
    pub event: Word,
    /// When; of several attempts the last. Null: not known any more.
    pub at: Option<Time>,
    /// How many attempts in a row ended so.
    pub times: u32,
    /// Why an attempt failed; which offer was answered; what the journey's message said.
    pub detail: Option<Name>,
}

impl TracedMessage {
    /// What its contact says of it.
    pub fn of(contact: &Contact, now: playbook::Timestamp) -> Self {
        let from = match &*contact.kind {
            MESSAGE => "journey",
            EXTERNAL => "external",
            _ => "decision",
        };
        let about = Some(Name::clone(&contact.offer));
        let (offer, journey) = if from == "journey" { (None, about) } else { (about, None) };
        TracedMessage {
            contact_id: contact.id.clone(),
            from: from.into(),
            offer,
            journey,
            step: None,
            channel: Name::clone(&contact.channel),
            purpose: Name::clone(&contact.purpose),
            line: contact.line.clone(),
            state: contact.state(now).into(),
            decided_at: Time(contact.reserved_at),
            sent_at: contact.sent_at.map(Time),
            answer: contact.response().map(Into::into),
            waiting: None,
            given_up: None,
        }
    }
}

impl TraceStepAnswer {
    /// The recorded steps, together with the contact's responses.
    pub fn all(noted: &[TraceStep], contact: Option<&Contact>) -> Vec<Self> {
        let mut steps: Vec<Self> = noted.iter().map(TraceStepAnswer::of).collect();
        steps.sort_by_key(|step| step.at.map(|at| at.0));
        let Some(contact) = contact else { return steps };
        for kind in TraceEvent::responses() {
            if contact.has_received(kind)
                && !noted.iter().any(|step| step.event == TraceEvent::Response(kind))
            {
                let at = contact.sent_at.filter(|_| kind == ResponseKind::Sent).map(Time);
                steps.push(TraceStepAnswer { event: kind.as_str().into(), at, times: 1, detail: None });
            }
        }
        steps
    }

    fn of(step: &TraceStep) -> Self {
        let (event, at) = (step.event.as_str().into(), Some(Time(step.at)));
        TraceStepAnswer { event, at, times: step.times, detail: step.note.clone() }
    }
}
