//! What agents said of offers, kept apart from what the customer said; behind it the trace of messages ([`super::trace`]).
//!
//! An agent's word may suppress like the customer's (a rule can ask whose word it was); here it stays visible as the agent's.

use crate::customer::section::{SectionBytes, SectionFormat};
use crate::customer::trace::Trace;
use playbook::base::msgpack;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};

/// Words of agents kept for one customer: the newest 64.
pub const FEEDBACK_MAX: usize = 64;

/// One word of an agent about an offer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AgentFeedback {
    pub offer: Name,
    /// What the agent said became of it.
    pub kind: ResponseKind,
    /// Why, as a code or in words.
    pub reason: Option<Name>,
    pub at: Timestamp,
}

/// What agents said, oldest first, and what became of messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Feedback {
    words: Vec<AgentFeedback>,
    /// What became of messages, step by step.
    pub trace: Trace,
}

impl Feedback {
    /// Notes one word at its place in time.
    pub fn note(&mut self, word: AgentFeedback) {
        let place = self.words.partition_point(|other| other.at <= word.at);
        self.words.insert(place, word);
        if self.words.len() > FEEDBACK_MAX {
            self.words.remove(0);
        }
    }

    /// Also notes what was said to another.
    pub fn absorb(&mut self, other: &Feedback) {
        for word in &other.words {
            if !self.words.contains(word) {
                self.note(word.clone());
            }
        }
        self.trace.absorb(&other.trace);
    }

    /// All words, oldest first.
    pub fn all(&self) -> &[AgentFeedback] {
        &self.words
    }
}

/// Two values one after the other. A node of an earlier release reads the first alone, and drops the second when it next writes.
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
        // Nothing, or what a newer program wrote otherwise: it is for people alone.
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
