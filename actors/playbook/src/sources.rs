//! The settings of sources: Kafka topics and folders, and how their records are read. Playbooks never contain passwords.

mod filter;

pub use filter::RecordFilter;

use crate::Destination;
use crate::base::value::{Name, Value};
use crate::http_channel::OAuthClient;
use std::collections::BTreeMap;

/// In a mapping, the path of a record's key.
pub const KEY_PATH: &str = "$key";

/// A topic whose records are events or the rows of an import.
#[derive(Clone, Debug, PartialEq)]
pub struct EventSource {
    /// Identifies the source in logs, in metrics and in the name of its secret.
    pub id: Name,
    pub brokers: BrokerAccess,
    pub topic: Name,
    /// The Kafka consumer group.
    pub group: Name,
    /// `brokers` and `topic` as a destination, for the check against the node's allowed hosts.
    pub destination: Destination,
    /// The schema registry, as a [`Destination::Webhook`]. With one, records are Avro.
    pub schema_registry: Option<Destination>,
    pub reading: RowReading,
    /// The mapping's short form. Without it and without `columns`, records are CloudEvents.
    pub mapping: Option<RecordMapping>,
    /// The topic for unusable records. Without one, they are counted and logged.
    pub dead_letter: Option<Name>,
    pub unknown_subjects: UnknownSubjects,
}

/// A folder whose files are tables.
#[derive(Clone, Debug, PartialEq)]
pub struct FolderSource {
    /// Identifies the source in logs and metrics, and is the `source` of its events.
    pub id: Name,
    /// Absolute, or below the data directory.
    pub path: Name,
    /// `path` as a destination, for the check against the node's allowed paths.
    pub destination: Destination,
    /// The file name pattern, with the wildcards `*` and `?`.
    pub pattern: Name,
    pub reading: RowReading,
    /// The node that reads the folder; `None` for any single node.
    pub node: Option<Name>,
    /// How long a file must be unchanged before it is read.
    pub settle_ms: i64,
    /// A file is complete once there is another one with this suffix after its name.
    pub marker: Option<Name>,
    /// The patterns before and after the row count in a file's last line.
    pub trailer: Option<(Name, Name)>,
    /// The number of leading lines to skip.
    pub skip_lines: u64,
    /// The time without a new file after which an alert fires.
    pub alert_after_ms: i64,
    pub unknown_subjects: UnknownSubjects,
}

/// How a source reads the records that it has fetched.
#[derive(Clone, Debug, PartialEq)]
pub struct RowReading {
    pub rows: SourceRows,
    /// `when`
    pub filter: Option<RecordFilter>,
    /// The import mapping, not yet compiled.
    pub mapping: Value,
}

crate::string_enum! {
    /// What a source's records are.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum SourceRows {
        Events = "events",
        Tags = "tags",
        Consents = "consents",
        Aliases = "aliases",
        Purchases = "purchases",
    }
}

/// How a source handles a record whose subject is neither a customer nor an alias.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UnknownSubjects {
    #[default]
    Create,
    Reject,
}

/// Connection settings for Kafka brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerAccess {
    /// Bootstrap servers: comma-separated `host:port`.
    pub addresses: Name,
    pub tls: bool,
    /// `None`: the node is anonymous, or identified by its client certificate.
    pub login: Option<BrokerLogin>,
}

impl BrokerAccess {
    /// Whether the client needs OpenSSL: for TLS, SCRAM or OAuth.
    pub fn needs_openssl(&self) -> bool {
        match &self.login {
            None | Some(BrokerLogin::Password(BrokerUser { mechanism: Mechanism::Plain, .. })) => self.tls,
            Some(_) => true,
        }
    }

    pub fn oauth_client(&self) -> Option<&OAuthClient> {
        match &self.login {
            Some(BrokerLogin::OAuth(client)) => Some(client),
            _ => None,
        }
    }
}

/// A SASL login, with the secret of its channel, feed or source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrokerLogin {
    Password(BrokerUser),
    /// The mechanism `OAUTHBEARER`.
    OAuth(OAuthClient),
}

/// A SASL user. The password is one of the node's secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerUser {
    pub name: Name,
    pub mechanism: Mechanism,
}

crate::string_enum! {
    /// The SASL mechanism.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Mechanism {
        Plain = "PLAIN",
        Scram256 = "SCRAM-SHA-256",
        Scram512 = "SCRAM-SHA-512",
    }
}

/// The short form of a mapping for events, which takes ids and data as they are. Nested fields are given by dotted path, such as `usage.mb`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordMapping {
    pub kind: RecordType,
    /// The field with the customer's id. Defaults to the record's key.
    pub customer: Option<Name>,
    /// The field with the event's id. Defaults to the record's position in the topic.
    pub id: Option<Name>,
    /// The field with the event's time. Defaults to the record's timestamp.
    pub time: Option<Name>,
    /// The event's source. Defaults to the topic.
    pub source: Option<Name>,
    pub data: RecordData,
}

/// The source of a record's event type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordType {
    /// All records have this type.
    Fixed(Name),
    /// The type is read from a field.
    Field {
        path: Name,
        /// Maps field values to event types, where the names differ.
        type_names: BTreeMap<Name, Name>,
    },
}

/// The location of an event's data in a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordData {
    /// The entire record.
    Whole,
    Field(Name),
    /// A record field for each data field that the event type declares.
    Fields(BTreeMap<Name, Name>),
}
