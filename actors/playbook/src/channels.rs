//! How customers are reached: each channel's adapter, and which channel is tried first.

use super::TagNumber;
use crate::addresses::AddressSource;
use crate::base::value::Name;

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
    /// How its messages leave; `None`: they don't.
    pub adapter: Option<Adapter>,
}

/// How a channel's messages leave, and how patiently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapter {
    /// Where they go; `None`: they are orders for a code of a pool, which the node itself gives.
    pub reach: Option<Destination>,
    /// How long one attempt may take.
    pub timeout_ms: i64,
    /// Attempts under way at once, at most.
    pub in_flight_max: usize,
    /// Messages handed over in a second at most, by all nodes together; `None`: as many as it takes.
    pub rate: Option<u32>,
    /// From the first attempt to the second, at least; twice as long before each next one. At least twice the time-out, so
    /// that an attempt has ended before the next begins.
    pub retry_first_ms: i64,
    /// Between two attempts, at most (but for a quarter of it that spreads them).
    pub retry_most_ms: i64,
    /// A message that was not sent by this age is given up.
    pub give_up_after_ms: i64,
}

/// Where messages go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// To this address, one HTTP POST each.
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
        /// Some of its brokers: `host:port`, with commas between them.
        brokers: Name,
        /// The topic.
        topic: Name,
    },
}

/// Which channel is tried first for a customer, and which next.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreferredChannel {
    /// The tag that holds the customer's own choice.
    pub tag: Option<TagNumber>,
    /// Then these, in this order.
    pub order: Vec<Name>,
}

/// The name under which billing is told of plans; also that of its secret.
pub const BILLING: &str = "billing";

/// The word that stands for the customer's preferred channel where one is asked for.
pub const PREFERRED: &str = "preferred";
