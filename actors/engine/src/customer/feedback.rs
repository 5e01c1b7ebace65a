//! Agents' feedback on offers, stored together with the delivery trace ([`super::trace`]).
//!
//! Feedback can suppress an offer as a customer's response does, and rules can distinguish the two. This list keeps it attributed
//! to the agent.

use crate::customer::section::{SectionBytes, SectionFormat};
use crate::customer::trace::Trace;
use playbook::base::msgpack;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Maximum entries per customer; the newest are kept.
pub const FEEDBACK_MAX: usize = 64;

/// An agent's feedback on one offer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AgentFeedback {
    pub offer: Name,
    pub kind: ResponseKind,
    /// Why, as a code or in words.
    pub reason: Option<Name>,
    pub at: Timestamp,
}

/// Agents' feedback, oldest first, and the delivery trace.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Feedback {
    words: Vec<AgentFeedback>,
    pub trace: Trace,
}

impl Feedback {
    /// Inserts an entry in time order.
    pub fn note(&mut self, word: AgentFeedback) {
        let place = self.words.partition_point(|other| other.at <= word.at);
        self.words.insert(place, word);
        if self.words.len() > FEEDBACK_MAX {
            self.words.remove(0);
        }
    }

    pub fn absorb(&mut self, other: &Feedback) {
        for word in &other.words {
            if !self.words.contains(word) {
                self.note(word.clone());
            }
        }
        self.trace.absorb(&other.trace);
    }

    /// All entries, oldest first.
    pub fn all(&self) -> &[AgentFeedback] {
        &self.words
    }
}

/// The feedback, followed by the trace unless it is empty.
impl SectionFormat for Feedback {
    fn write_form(&self, out: &mut Vec<u8>) {
        msgpack::write(out, &self.words);
        if !self.trace.is_empty() {
            msgpack::write(out, &self.trace);
        }
    }

    fn read_form(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(section);
        let words = Vec::deserialize(&mut input).map_err(|error| Unreadable::new("feedback", error))?;
        // The trace is informational, so it may be missing or in an unknown format.
        let trace = Trace::deserialize(&mut input).unwrap_or_default();
        Ok(Feedback { words, trace })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::customer::trace::TraceEvent;
    use std::sync::Arc;

    fn read(bytes: Vec<u8>) -> Feedback {
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        Feedback::read_form(&SectionBytes::new(&snapshot, 0..end)).expect("readable")
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_feedback() {
        let (offer, at) = (Name::from("phone"), Timestamp::from_ms(5));
        let word = AgentFeedback { offer, kind: ResponseKind::Rejected, reason: None, at };
        let mut feedback = Feedback::default();
        feedback.note(word.clone());
        feedback.trace.note("c-1", TraceEvent::GivenUp, at, Some("too late"));
        let mut written = Vec::new();
        feedback.write_form(&mut written);
        assert_eq!(read(written.clone()), feedback);
        let earlier: Vec<AgentFeedback> = rmp_serde::from_slice(&written).expect("readable");
        assert_eq!(earlier, std::slice::from_ref(&word));
        let without = read(rmp_serde::to_vec(&earlier).expect("written"));
        assert_eq!(without, Feedback { trace: Trace::default(), ..feedback });
    }
}
