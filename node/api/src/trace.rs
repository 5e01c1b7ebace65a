//! The trace of a past message or decision: its reason, channel, attempts, receipts and response.

use crate::enums::{AnswerWord, ChosenByWord, ContactStateWord, EnumStr, TraceWord};
use crate::explanation::ExplanationAnswer;
use crate::outbound::UnsentAnswer;
use crate::time::Time;
use crate::waiting::WaitingDispatch;
use engine::state::policy::contact_history::{Contact, EXTERNAL, MESSAGE, is_journey_subject};
use engine::state::sending::trace::{TraceEvent, TraceStep};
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
    /// Attempts, receipts and responses, oldest first. Steps whose time is no longer known come last.
    pub steps: Vec<TraceStepAnswer>,
    /// The replayed decision that chose the message, with only the relevant offer as a candidate; null if there is none or it is
    /// unavailable.
    pub decision: Option<ExplanationAnswer>,
    /// The reason that `decision` is null; otherwise null.
    pub unexplained: Option<String>,
}

/// A message, in any state.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TracedMessage {
    /// Its contact.
    pub contact_id: String,
    /// The message's source: `decision`, `journey`, or `external` for another tool.
    #[schemars(with = "ChosenByWord")]
    pub from: EnumStr,
    /// The offer; null for a journey's own text.
    pub offer: Option<Name>,
    /// The journey that sent the message, or whose current step makes this offer.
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
    pub state: EnumStr,
    /// When it was decided.
    pub decided_at: Time,
    /// The time by which the message is known to have been sent.
    pub sent_at: Option<Time>,
    /// The customer's response: accepted, accepted_late, rejected or ignored; null: none yet.
    #[schemars(with = "Option<AnswerWord>")]
    pub answer: Option<EnumStr>,
    /// The queue status; null if the message is not waiting.
    pub waiting: Option<WaitingDispatch>,
    /// The details if the message was abandoned in the last 30 days; otherwise null.
    pub given_up: Option<UnsentAnswer>,
}

/// One attempt, receipt or response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TraceStepAnswer {
    /// A response (sent, delivered, seen, clicked, accepted, rejected, ignored, failed, expired, cancelled),
    /// or not_taken, perhaps_taken, refused, given_up, stopped, accepted_late; told, when a journey's message
    /// was dispatched.
    #[schemars(with = "TraceWord")]
    pub event: EnumStr,
    /// The time of the step, or of the last of several attempts; null if no longer known.
    pub at: Option<Time>,
    /// The number of consecutive attempts with this result.
    pub times: u32,
    /// The error of a failed attempt, the offer of a response, or the text of a journey's message.
    pub detail: Option<Name>,
}

impl TracedMessage {
    /// Fills in the fields that the contact itself provides.
    pub fn from_contact(contact: &Contact, now: playbook::Timestamp) -> Self {
        let from = match &*contact.kind {
            MESSAGE => "journey",
            EXTERNAL => "external",
            _ => "decision",
        };
        let subject = Some(Name::clone(&contact.offer));
        let (offer, journey) = if from == "journey" {
            (None, subject.filter(|id| is_journey_subject(id)))
        } else {
            (subject, None)
        };
        TracedMessage {
            contact_id: contact.id.clone(),
            from: from.into(),
            offer,
            journey,
            step: None,
            channel: Name::clone(&contact.channel),
            purpose: Name::clone(&contact.purpose),
            line: contact.line.clone(),
            state: contact.state(now).as_str().into(),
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
    pub fn from_trace(recorded: &[TraceStep], contact: Option<&Contact>) -> Vec<Self> {
        let mut steps: Vec<Self> = recorded.iter().map(TraceStepAnswer::from_step).collect();
        steps.sort_by_key(|step| step.at.map(|at| at.0));
        let Some(contact) = contact else { return steps };
        for kind in TraceEvent::responses() {
            if contact.has_received(kind)
                && !recorded.iter().any(|step| step.event == TraceEvent::Response(kind))
            {
                let at = contact.sent_at.filter(|_| kind == ResponseKind::Sent).map(Time);
                steps.push(TraceStepAnswer { event: kind.as_str().into(), at, times: 1, detail: None });
            }
        }
        steps
    }

    fn from_step(step: &TraceStep) -> Self {
        let event = step.event.as_str().into();
        let at = Some(Time(step.at));
        TraceStepAnswer { event, at, times: step.times, detail: step.note.clone() }
    }
}
