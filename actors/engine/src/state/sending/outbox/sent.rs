//! Messages that a gateway has accepted. They are kept until a receipt shows their fate, because a failed one may have to be sent again.

use super::UnsentMessage;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};

/// A gateway tries for a day at most, and then has another to report.
const RETENTION_MS: i64 = 2 * DAY_MS;
/// Beyond this many the oldest is forgotten, which bounds the state on a channel without receipts.
const SENT_MAX: usize = 8;

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SentMessage {
    /// Its entry among the unsent messages, should it fail.
    pub entry: UnsentMessage,
    /// The start of the quiet hours at which its gateway gives up.
    pub quiet_at: Option<Timestamp>,
}

/// Oldest first. Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SentMessages(Vec<SentMessage>);

impl SentMessages {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, contact_id: &str) -> bool {
        self.position(contact_id).is_some()
    }

    pub fn push(&mut self, message: SentMessage) {
        self.0.push(message);
        self.0.drain(..self.0.len().saturating_sub(SENT_MAX));
    }

    pub fn take(&mut self, contact_id: &str) -> Option<SentMessage> {
        Some(self.0.remove(self.position(contact_id)?))
    }

    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.0.iter().any(|message| now.since_ms(message.entry.at) > RETENTION_MS)
    }

    pub fn remove_expired(&mut self, now: Timestamp) {
        self.0.retain(|message| now.since_ms(message.entry.at) <= RETENTION_MS);
    }

    fn position(&self, contact_id: &str) -> Option<usize> {
        self.0.iter().position(|message| message.entry.contact_id.as_deref() == Some(contact_id))
    }
}
