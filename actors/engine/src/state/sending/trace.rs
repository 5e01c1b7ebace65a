//! The timestamped history of messages and shown offers, for display only.
//!
//! No rule or decision reads it. The customer keeps the last few weeks of steps, and each contact's row keeps its own. In both,
//! the steps follow the main value.

use crate::state::policy::contact_history::{Contact, ContactView};
use playbook::base::limits::{
    PRESENTED_BYTES_MAX, SEND_ERROR_BYTES_MAX, TRACE_RETENTION_MS, TRACE_STEPS_MAX,
};
use playbook::base::msgpack;
use playbook::base::response::ResponseKind;
use playbook::base::sort::SharedSort;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp, Value};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u8", into = "u8")]
pub enum TraceEvent {
    /// A receipt or response arrived.
    Response(ResponseKind),
    /// The gateway did not accept the message, or was not called.
    NotSent,
    /// It is unknown whether the gateway accepted the message.
    MaybeSent,
    /// The gateway rejected the message permanently.
    Refused,
    /// The message was abandoned.
    Abandoned,
    /// The customer replied with an opt-out.
    Stopped,
    /// Accepted after the response window.
    AcceptedLate,
    /// A journey's message was dispatched. The note has its text, which no decision records.
    #[serde(rename = "Told")]
    Presented,
    /// An event from a newer release.
    Other(u8),
}

/// Response kinds, indexed by their stored number.
const RESPONSES: [ResponseKind; 10] = [
    ResponseKind::Sent,
    ResponseKind::Delivered,
    ResponseKind::Seen,
    ResponseKind::Clicked,
    ResponseKind::Accepted,
    ResponseKind::Rejected,
    ResponseKind::Ignored,
    ResponseKind::Failed,
    ResponseKind::Expired,
    ResponseKind::Cancelled,
];

impl From<u8> for TraceEvent {
    fn from(number: u8) -> Self {
        match number {
            32 => TraceEvent::NotSent,
            33 => TraceEvent::MaybeSent,
            34 => TraceEvent::Refused,
            35 => TraceEvent::Abandoned,
            36 => TraceEvent::Stopped,
            37 => TraceEvent::AcceptedLate,
            38 => TraceEvent::Presented,
            _ => RESPONSES
                .get(usize::from(number))
                .map_or(TraceEvent::Other(number), |kind| TraceEvent::Response(*kind)),
        }
    }
}

impl From<TraceEvent> for u8 {
    fn from(event: TraceEvent) -> Self {
        match event {
            TraceEvent::Response(kind) => {
                RESPONSES.iter().position(|other| *other == kind).map_or(u8::MAX, |ix| ix as u8)
            }
            TraceEvent::NotSent => 32,
            TraceEvent::MaybeSent => 33,
            TraceEvent::Refused => 34,
            TraceEvent::Abandoned => 35,
            TraceEvent::Stopped => 36,
            TraceEvent::AcceptedLate => 37,
            TraceEvent::Presented => 38,
            TraceEvent::Other(number) => number,
        }
    }
}

impl TraceEvent {
    /// All receipt and response kinds.
    pub fn responses() -> [ResponseKind; 10] {
        RESPONSES
    }

    /// The name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            TraceEvent::Response(kind) => kind.as_str(),
            TraceEvent::NotSent => "not_taken",
            TraceEvent::MaybeSent => "perhaps_taken",
            TraceEvent::Refused => "refused",
            TraceEvent::Abandoned => "given_up",
            TraceEvent::Stopped => "stopped",
            TraceEvent::AcceptedLate => "accepted_late",
            TraceEvent::Presented => "told",
            TraceEvent::Other(_) => "other",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TraceStep {
    /// A hash of the contact id or decision id.
    #[serde(rename = "about")]
    id_hash: u32,
    pub event: TraceEvent,
    /// For consecutive attempts, the time of the last.
    pub at: Timestamp,
    /// The number of consecutive attempts with this result.
    pub times: u32,
    /// An attempt's error, the offer responded to, or a journey message's text.
    pub note: Option<Name>,
}

/// The last steps of a customer's messages, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Trace(Vec<TraceStep>);

impl Trace {
    /// Records a step of a contact or decision. Consecutive failed attempts collapse into one step with the latest reason.
    pub fn record(&mut self, id: &str, event: TraceEvent, at: Timestamp, note: Option<&str>) {
        let id_hash = hash(id);
        let bytes_max =
            if event == TraceEvent::Presented { PRESENTED_BYTES_MAX } else { SEND_ERROR_BYTES_MAX };
        let note = note.map(|text| Name::from(&text[..text.floor_char_boundary(bytes_max)]));
        let last = self.0.iter_mut().rev().find(|step| step.id_hash == id_hash);
        if let Some(last) = last.filter(|last| last.event == event && is_attempt(event)) {
            (last.at, last.note) = (last.at.max(at), note.or(last.note.take()));
            last.times = last.times.saturating_add(1);
            return;
        }
        self.0.retain(|step| at.since_ms(step.at) <= TRACE_RETENTION_MS);
        if self.0.len() >= TRACE_STEPS_MAX {
            self.0.remove(0);
        }
        self.0.push(TraceStep { id_hash, event, at, times: 1, note });
    }

    /// The steps of one contact or decision, in recording order.
    pub fn steps_for<'a>(&'a self, id: &str) -> impl Iterator<Item = &'a TraceStep> + use<'a> {
        let id_hash = hash(id);
        self.0.iter().filter(move |step| step.id_hash == id_hash)
    }

    /// The latest text dispatched for a journey message.
    pub fn presented_text(&self, contact_id: &str) -> Option<&Name> {
        presented_text(self.steps_for(contact_id))
    }

    /// Merges another customer's trace.
    pub fn absorb(&mut self, other: &Trace) {
        for step in &other.0 {
            if !self.0.contains(step) {
                self.0.push(step.clone());
            }
        }
        self.0.shared_sort_by_key(|step| step.at);
        self.0.drain(..self.0.len().saturating_sub(TRACE_STEPS_MAX));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All steps, oldest first.
    pub fn steps(&self) -> &[TraceStep] {
        &self.0
    }
}

pub fn row_with_steps(contact: &Contact, steps: &[TraceStep]) -> Vec<u8> {
    let mut row = contact.to_row();
    if !steps.is_empty() {
        msgpack::write(&mut row, steps);
    }
    row
}

/// Reads what [`row_with_steps`] wrote. A row of an earlier release has no steps.
///
/// # Errors
/// [`Unreadable`] if the contact is corrupt or from a newer version.
pub fn read_row_with_steps(row: &[u8]) -> Result<(Contact, Vec<TraceStep>), Unreadable> {
    let mut input = msgpack::Reader::new(row);
    let contact = Contact::deserialize(&mut input).map_err(|error| Unreadable::new("contact", error))?;
    // The steps are informational, so they may be missing or in an unknown format.
    let steps = Vec::deserialize(&mut input).unwrap_or_default();
    Ok((contact, steps))
}

/// Decodes a row into the contact's view as of `now`.
///
/// # Errors
/// [`Unreadable`] if the row is corrupt or from a newer version.
pub fn view_from_row(row: &[u8], now: Timestamp) -> Result<ContactView, Unreadable> {
    let (contact, steps) = read_row_with_steps(row)?;
    Ok(ContactView { text: presented_text(steps.iter()).cloned(), ..contact.view(now) })
}

fn presented_text<'a>(steps: impl Iterator<Item = &'a TraceStep>) -> Option<&'a Name> {
    steps.filter(|step| step.event == TraceEvent::Presented).last()?.note.as_ref()
}

/// The content's text on one line, title first, without links or styling.
pub fn summarize_content(content: &Value) -> String {
    let parts = ["title", "subject", "text", "body", "script"];
    let mut summary = String::new();
    for text in parts.iter().filter_map(|part| content.at(part)?.as_text()).map(str::trim) {
        // A text may begin with its title.
        if text.starts_with(&summary) {
            text.clone_into(&mut summary);
        } else if text.is_empty() {
        } else {
            summary.extend([": ", text]);
        }
    }
    summary
}

fn is_attempt(event: TraceEvent) -> bool {
    matches!(event, TraceEvent::NotSent | TraceEvent::MaybeSent)
}

fn hash(id: &str) -> u32 {
    xxhash_rust::xxh3::xxh3_64(id.as_bytes()) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::policy::contact_history::{ContactSubject, MESSAGE, Reservation};
    use playbook::base::decision_request::Direction;
    use playbook::base::timestamp::DAY_MS;

    fn at(ms: i64) -> Timestamp {
        Timestamp::from_ms(ms)
    }

    /// A journey's message.
    fn contact(id: &str) -> Contact {
        let reservation = Reservation {
            id: id.to_owned(),
            decision_id: String::new(),
            channel: "sms".into(),
            line: None,
            provider: None,
            direction: Direction::Outbound,
            at: at(0),
            expires_at: at(1_000),
            matched_caps: Vec::new(),
            units: Vec::new(),
            response_window_ms: None,
        };
        let none = || Name::from("");
        let subject = ContactSubject {
            offer: "welcome".into(),
            family: none(),
            group: none(),
            owner: "own".into(),
            kind: MESSAGE.into(),
            purpose: "service".into(),
        };
        Contact::reserve(reservation, subject)
    }

    #[test]
    fn consecutive_failed_attempts_are_one_step_per_contact() {
        let mut trace = Trace::default();
        trace.record("c-1", TraceEvent::NotSent, at(1), Some("nobody listens"));
        trace.record("c-2", TraceEvent::NotSent, at(2), None);
        trace.record("c-1", TraceEvent::NotSent, at(3), Some("busy"));
        trace.record("c-1", TraceEvent::Response(ResponseKind::Sent), at(4), None);
        let steps: Vec<_> = trace
            .steps_for("c-1")
            .map(|step| (step.event.as_str(), step.at.ms(), step.times, step.note.as_deref()))
            .collect();
        assert_eq!(steps, [("not_taken", 3, 2, Some("busy")), ("sent", 4, 1, None)]);
    }

    #[test]
    fn a_trace_is_bounded_in_steps_and_in_time() {
        let mut trace = Trace::default();
        for n in 0..1_000 {
            trace.record(
                &format!("c-{n}"),
                TraceEvent::Response(ResponseKind::Sent),
                at(n),
                Some(&"é".repeat(500)),
            );
        }
        assert_eq!(trace.steps().len(), TRACE_STEPS_MAX);
        assert!(
            trace
                .steps()
                .iter()
                .all(|step| step.note.as_ref().is_some_and(|note| note.len() <= SEND_ERROR_BYTES_MAX))
        );
        trace.record("c", TraceEvent::Abandoned, at(TRACE_RETENTION_MS + DAY_MS), None);
        assert_eq!(trace.steps().len(), 1);
    }

    #[test]
    fn message_text_is_stored_in_full_with_its_row() {
        let text = "é".repeat(150);
        let mut trace = Trace::default();
        trace.record("k", TraceEvent::Presented, at(1), Some("before it was mended"));
        trace.record("k", TraceEvent::Presented, at(2), Some(&text));
        trace.record("k", TraceEvent::Response(ResponseKind::Sent), at(3), None);
        assert_eq!(trace.presented_text("k").map(|stored| &**stored), Some(&*text));
        assert_eq!(trace.presented_text("another"), None);
        let contact = contact("k");
        let row = row_with_steps(&contact, trace.steps());
        let expected = ContactView { text: Some(text.into()), ..contact.view(at(5)) };
        assert_eq!(view_from_row(&row, at(5)), Ok(expected));
        assert_eq!(
            view_from_row(&contact.to_row(), at(5)),
            Ok(contact.view(at(5))),
            "a row from an earlier release"
        );
        assert!(view_from_row(b"rubbish", at(5)).is_err());
    }

    #[test]
    fn content_is_summarised_on_one_line() {
        let check = |parts: &[(&str, &str)], expected: &str| {
            let value = |(name, text): &(&str, &str)| ((*name).to_owned(), Value::Text((*text).to_owned()));
            assert_eq!(summarize_content(&Value::Map(parts.iter().map(value).collect())), expected);
        };
        check(&[("text", "Paid. Thank you!")], "Paid. Thank you!");
        check(&[("body", "18 GB"), ("title", "Data M"), ("image", "m.png")], "Data M: 18 GB");
        check(&[("title", "Paid"), ("text", "Paid. Thank you!")], "Paid. Thank you!");
        check(&[("title", " "), ("url", "https://a")], "");
    }

    #[test]
    fn events_round_trip_through_their_numbers() {
        for number in 0..=u8::MAX {
            assert_eq!(u8::from(TraceEvent::from(number)), number);
        }
    }
}
