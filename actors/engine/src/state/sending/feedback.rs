//! Agents' feedback on offers, stored together with the delivery trace ([`super::trace`]).
//!
//! Feedback can suppress an offer as a customer's response does, and rules can distinguish the two. This list keeps it attributed
//! to the agent.

use crate::state::section::{SectionBytes, SectionFormat};
use crate::state::sending::trace::Trace;
use playbook::base::msgpack;
use playbook::base::response::ResponseKind;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};

/// Maximum entries per customer; the newest are kept.
pub const FEEDBACK_MAX: usize = 64;

/// An agent's feedback on one offer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AgentFeedback {
    pub offer: Name,
    pub kind: ResponseKind,
    /// A code or free text.
    pub reason: Option<Name>,
    pub at: Timestamp,
}

/// Agents' feedback, oldest first, and the delivery trace.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Feedback {
    entries: Vec<AgentFeedback>,
    pub trace: Trace,
}

impl Feedback {
    /// Inserts an entry in time order.
    pub fn record(&mut self, entry: AgentFeedback) {
        let ix = self.entries.partition_point(|other| other.at <= entry.at);
        self.entries.insert(ix, entry);
        if self.entries.len() > FEEDBACK_MAX {
            self.entries.remove(0);
        }
    }

    pub fn absorb(&mut self, other: &Feedback) {
        for entry in &other.entries {
            if !self.entries.contains(entry) {
                self.record(entry.clone());
            }
        }
        self.trace.absorb(&other.trace);
    }

    /// All entries, oldest first.
    pub fn all(&self) -> &[AgentFeedback] {
        &self.entries
    }
}

/// The feedback, followed by the trace unless it is empty.
impl SectionFormat for Feedback {
    fn encode_section(&self, out: &mut Vec<u8>) {
        msgpack::write(out, &self.entries);
        if !self.trace.is_empty() {
            msgpack::write(out, &self.trace);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = msgpack::Reader::new(section);
        let entries = Vec::deserialize(&mut input).map_err(|error| Unreadable::new("feedback", error))?;
        // The trace is informational, so it may be missing or in an unknown format.
        let trace = Trace::deserialize(&mut input).unwrap_or_default();
        Ok(Feedback { entries, trace })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::sending::trace::TraceEvent;
    use std::sync::Arc;

    fn read(bytes: Vec<u8>) -> Feedback {
        let snapshot: Arc<[u8]> = bytes.into();
        let end = snapshot.len();
        Feedback::decode_section(&SectionBytes::new(&snapshot, 0..end)).expect("readable")
    }

    #[test]
    fn nodes_of_two_releases_read_each_others_feedback() {
        let offer = Name::from("phone");
        let at = Timestamp::from_ms(5);
        let entry = AgentFeedback { offer, kind: ResponseKind::Rejected, reason: None, at };
        let mut feedback = Feedback::default();
        feedback.record(entry.clone());
        feedback.trace.record("c-1", TraceEvent::Abandoned, at, Some("too late"));
        let mut encoded = Vec::new();
        feedback.encode_section(&mut encoded);
        assert_eq!(read(encoded.clone()), feedback);
        let legacy_entries: Vec<AgentFeedback> = rmp_serde::from_slice(&encoded).expect("readable");
        assert_eq!(legacy_entries, std::slice::from_ref(&entry));
        let without_trace = read(rmp_serde::to_vec(&legacy_entries).expect("written"));
        assert_eq!(without_trace, Feedback { trace: Trace::default(), ..feedback });
    }
}
