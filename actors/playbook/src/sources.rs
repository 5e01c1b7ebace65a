//! Event source settings: Kafka topics with their record mappings, and folders. Playbooks never contain passwords.

use crate::Destination;
use crate::base::value::{Name, Value};
use std::collections::BTreeMap;

/// A topic whose records are events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventSource {
    /// Its name in logs, metrics and the name of its secret.
    pub id: Name,
    /// Where its topics are.
    pub brokers: BrokerAccess,
    pub topic: Name,
    /// The consumer group: its members share the partitions, and its offsets say what was read.
    pub group: Name,
    /// What the fields of plain JSON mean; `None`: records are CloudEvents.
    pub mapping: Option<RecordMapping>,
    /// The topic that gets the records that can't be used; `None`: they are counted and logged.
    pub dead_letter: Option<Name>,
    pub unknown_subjects: UnknownSubjects,
}

/// A folder whose files are tables of events.
#[derive(Clone, Debug, PartialEq)]
pub struct FolderSource {
    /// Its name in logs and metrics, and the source of its events.
    pub id: Name,
    /// Absolute, or below the data directory.
    pub path: Name,
    /// The same, for the check against the node's allowed paths.
    pub destination: Destination,
    /// Which names are read, with the wildcards `*` and `?`.
    pub pattern: Name,
    /// An import mapping, as it was written.
    pub mapping: Value,
    /// The node that reads it; `None`: any one.
    pub node: Option<Name>,
    /// How long a file has to be unchanged.
    pub settle_ms: i64,
    /// A file is complete once there is another one with this suffix after its name.
    pub marker: Option<Name>,
    /// The patterns before and after the row count in a file's last line.
    pub trailer: Option<(Name, Name)>,
    /// Lines at the top that are no rows.
    pub skip_lines: u64,
    /// How long no file may arrive before an alert fires.
    pub alert_after_ms: i64,
    pub unknown_subjects: UnknownSubjects,
}

/// What a source does with an event whose subject is neither a customer nor an alias.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UnknownSubjects {
    #[default]
    Create,
    Reject,
}

/// How brokers are reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerAccess {
    /// Bootstrap servers: comma-separated `host:port`.
    pub addresses: Name,
    pub tls: bool,
    /// As whom the node logs in; `None`: it does not.
    pub user: Option<BrokerUser>,
}

impl BrokerAccess {
    /// Whether the client needs OpenSSL: for TLS, or for SCRAM.
    pub fn needs_openssl(&self) -> bool {
        self.tls || self.user.as_ref().is_some_and(|user| user.mechanism != Mechanism::Plain)
    }
}

/// A user with a password, which is a secret of the node's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerUser {
    pub name: Name,
    pub mechanism: Mechanism,
}

crate::word_enum! {
    /// The SASL mechanism.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Mechanism {
        Plain = "PLAIN",
        Scram256 = "SCRAM-SHA-256",
        Scram512 = "SCRAM-SHA-512",
    }
}

/// What the fields of a record mean. A field within another is named by its path: `usage.mb`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordMapping {
    /// What happened.
    pub kind: RecordType,
    /// The field with the customer's id; `None`: the record's key is it.
    pub customer: Option<Name>,
    /// The field with the event's id; `None`: its place in the topic is it.
    pub id: Option<Name>,
    /// The field with the time of the event; `None`: the record's own time.
    pub time: Option<Name>,
    /// The event's source; `None`: the topic.
    pub source: Option<Name>,
    /// Where the event's data are.
    pub data: RecordData,
}

/// Which type of event a record is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordType {
    /// All are of this one.
    Fixed(Name),
    /// A field says it.
    Field {
        path: Name,
        /// Its words that stand for a type of another name.
        words: BTreeMap<Name, Name>,
    },
}

/// Where an event's data are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordData {
    /// All of the record.
    Whole,
    Field(Name),
    /// Each in a field of its own, by the names that the event's type declares.
    Fields(BTreeMap<Name, Name>),
}
