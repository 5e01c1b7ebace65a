//! How customers are reached: each channel's adapter, and which channel is tried first.

use super::{Playbook, TagNumber};
use crate::addresses::{AddressKind, AddressSource};
use crate::base::value::Name;
use crate::footer::Footer;
use crate::http_channel::HttpChannel;
use crate::protocols::Alphabet;
use std::sync::Arc;

/// The first columns of a channel's CSV file. Erasure and `import responses` rely on them.
pub const CSV_ID_COLUMNS: [&str; 2] = ["customer", "contact_id"];
/// The fields of a webhook's message or order that have a single value.
pub const CSV_FIELDS: &str = "to line channel purpose offer script attempt at expires_at unsubscribe_url test order_id order journey ordered_at";

/// Whether a channel's CSV file can have this column after its ids.
pub fn is_csv_column(name: &str) -> bool {
    let is_nested = matches!(name.split_once('.'), Some(("content" | "data", field)) if !field.is_empty());
    is_nested || CSV_FIELDS.split(' ').any(|field| field == name)
}

/// A channel's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Channel {
    /// The channel serves only inbound requests, and cannot send.
    pub inbound_only: bool,
    /// The channel connects to a fulfilment system, not to customers.
    pub orders_only: bool,
    /// The carrier of the messages, which may have its own limits. Defaults to the channel itself.
    pub provider: Option<Name>,
    /// The source of a customer's address; `None` if the gateway resolves it.
    pub to: Option<AddressSource>,
    /// The SMS alphabet, which determines the billable parts; `None` for other channels.
    pub sms: Option<Alphabet>,
    pub footer: Option<Footer>,
    /// The least time between two marketing questions to a customer; 0 for none.
    pub question_gap_ms: i64,
    /// `None`: the channel does not send.
    pub adapter: Option<Adapter>,
}

/// A channel's destination, limits and retry policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapter {
    /// The columns of a CSV file; empty for JSON lines and other destinations.
    pub csv_columns: Vec<Name>,
    /// `None` for orders of a voucher code from a pool, which the node fulfils itself.
    pub destination: Option<Destination>,
    /// How long one attempt may take.
    pub timeout_ms: i64,
    /// Maximum concurrent attempts.
    pub in_flight_max: usize,
    /// Maximum concurrent attempts of the whole cluster.
    pub connections_max: Option<u32>,
    /// Hard bounces per thousand messages above which the channel is paused.
    pub bounces_per_mille_max: u32,
    /// Cluster-wide limit in messages per second; `None`: unlimited.
    pub rate: Option<u32>,
    /// The first delay of the exponential backoff, which doubles. At least twice the timeout, so that attempts never overlap.
    pub retry_first_ms: i64,
    /// The maximum retry delay, before 25 % jitter.
    pub retry_max_ms: i64,
    /// A message that is still unsent at this age is abandoned.
    pub give_up_after_ms: i64,
    /// How long the gateway may try to deliver a message.
    pub validity_ms: i64,
    /// How to handle an attempt whose outcome is unknown.
    pub delivery: DeliveryGuarantee,
}

impl Adapter {
    /// Whether an attempt that may have been sent is the last one.
    pub fn is_at_most_once(&self) -> bool {
        self.delivery == DeliveryGuarantee::AtMostOnce
    }
}

/// The delivery guarantee, configured by a channel's `delivery` key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryGuarantee {
    /// An attempt with an unknown outcome is retried under the same idempotency key, so the gateway can deduplicate it.
    AtLeastOnce,
    /// An attempt with an unknown outcome is not retried, but listed for an operator.
    AtMostOnce,
}

/// Where messages go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// One HTTP request per message, for channels of kind `http` or `webhook`.
    Http(Arc<HttpChannel>),
    /// A feed's facts, posted in batches.
    Webhook { url: Name },
    /// One line per message.
    File {
        /// The path on the sending node.
        path: Name,
    },
    /// One record per message.
    Kafka {
        /// With a login, the secret of the channel or feed is its credential.
        brokers: crate::sources::BrokerAccess,
        topic: Name,
    },
    /// Text messages to an SMSC.
    Smpp(Arc<crate::protocols::Smpp>),
    /// E-mails to a relay.
    Smtp(Arc<crate::protocols::Smtp>),
}

/// Which channel is tried first for a customer, and which next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreferredChannel {
    /// The tag that holds the customer's own choice.
    pub tag: Option<TagNumber>,
    /// The channels to try next, in order.
    pub order: Vec<Name>,
}

/// The channel name for billing events, and the name of its secret.
pub const BILLING: &str = "billing";

/// The pseudo-channel that selects the customer's preferred channel.
pub const PREFERRED: &str = "preferred";

impl Playbook {
    /// Whether an opt-out for one of two channels covers the other. The names may have any spelling.
    pub fn are_sibling_channels(&self, first: &str, second: &str) -> bool {
        let [first, second] =
            [first, second].map(|input| self.vocabulary.channels.find(input).map_or(input, |name| &**name));
        if self.is_sms(first) || self.is_sms(second) {
            return self.is_sms(first) && self.is_sms(second);
        }
        if self.has_smtp_address(first) && self.has_smtp_address(second) {
            return true;
        }

        let source = self.address_source(first);
        source == self.address_source(second) && source.is_some_and(|source| self.is_email_source(source))
    }

    /// Whether the channel uses SMTP, or has the `to` of one that does.
    fn has_smtp_address(&self, channel: &str) -> bool {
        let source = self.address_source(channel);
        let shares_source = |(name, other): (&Name, &Channel)| other.to == source && self.is_smtp(name);
        self.is_smtp(channel) || source.is_some() && self.channels.iter().any(shares_source)
    }

    /// Tags have no type for addresses, so their id decides.
    pub fn is_email_source(&self, source: AddressSource) -> bool {
        match source {
            AddressSource::Alias(kind) => kind == AddressKind::Email,
            AddressSource::Tag(number) => {
                self.tags.get(&number).is_some_and(|tag| tag.id.to_ascii_lowercase().contains("mail"))
            }
        }
    }
}
