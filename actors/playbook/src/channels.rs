//! How customers are reached: each channel's adapter, and which channel is tried first.

use super::TagNumber;
use crate::addresses::AddressSource;
use crate::base::value::Name;
use crate::http_channel::HttpChannel;
use crate::protocols::Alphabet;
use std::sync::Arc;

/// How a channel is reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Channel {
    /// The customer comes to us; nothing can be sent.
    pub inbound_only: bool,
    /// It leads to a system that carries out orders, not to customers.
    pub orders_only: bool,
    /// Who carries its messages, and may limit them; `None`: the channel stands for itself.
    pub provider: Option<Name>,
    /// Where a customer's address is found; `None`: the gateway knows.
    pub to: Option<AddressSource>,
    /// The alphabet of its text messages, which are billed by the part; `None`: it sends something else.
    pub sms: Option<Alphabet>,
    /// `None`: the channel does not send.
    pub adapter: Option<Adapter>,
}

/// A channel's destination, limits and retry policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapter {
    /// Where they go; `None`: they are orders for a code of a pool, which the node itself gives.
    pub reach: Option<Destination>,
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
    pub retry_most_ms: i64,
    /// A message that was not sent by this age is given up.
    pub give_up_after_ms: i64,
    /// What becomes of an attempt that may have been sent.
    pub delivery: Guarantee,
}

impl Adapter {
    /// Whether an attempt that may have been sent is the last one.
    pub fn is_at_most_once(&self) -> bool {
        self.delivery == Guarantee::AtMostOnce
    }
}

/// A channel's `delivery`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guarantee {
    /// An attempt in doubt is repeated under the same key, by which the gateway deduplicates.
    AtLeastOnce,
    /// It is listed for an operator instead.
    AtMostOnce,
}

/// Where messages go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// To an HTTP system, one request each: channels of the kinds `http` and `webhook`.
    Http(Arc<HttpChannel>),
    /// To this address: the facts of a feed, in batches.
    Webhook {
        /// `http://...`
        url: Name,
    },
    /// Into this file, one line each.
    File {
        /// Its path, on the node that sends.
        path: Name,
    },
    /// Into this topic, one record each.
    Kafka {
        /// Its brokers. With a user, the secret of the channel or feed is the password.
        brokers: crate::sources::BrokerAccess,
        topic: Name,
    },
    /// To an SMSC, one text each.
    Smpp(Arc<crate::protocols::Smpp>),
    /// To a relay, one mail each.
    Smtp(Arc<crate::protocols::Smtp>),
}

/// Which channel is tried first for a customer, and which next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreferredChannel {
    /// The tag that holds the customer's own choice.
    pub tag: Option<TagNumber>,
    /// Then these, in this order.
    pub order: Vec<Name>,
}

/// The channel name for billing events, and the name of its secret.
pub const BILLING: &str = "billing";

/// The word that stands for the customer's preferred channel where one is asked for.
pub const PREFERRED: &str = "preferred";
