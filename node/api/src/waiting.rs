//! The paginated list of all queued messages.

use crate::enums::{EnumStr, WaitWord};
use crate::origin::OriginAnswer;
use crate::strict;
use crate::time::Time;
use engine::sending::waiting::PendingDispatch;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The filter and page for queued messages.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WaitingQuery {
    /// Only messages of this channel; `billing` for instructions to billing.
    pub channel: Option<String>,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// A page of queued messages.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WaitingPage {
    /// The messages, each with its customer.
    pub waiting: Vec<WaitingDispatch>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A message that was decided and has not been sent.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WaitingDispatch {
    /// The customer's id.
    pub customer: String,
    /// The contact's id, or the key of an order or billing instruction; null for a deferred decision request, which has no contact yet.
    pub contact_id: Option<String>,
    /// The channel.
    pub channel: Name,
    /// The purpose, or `order` for an order to another system; null if a later decision chooses it.
    pub purpose: Option<Name>,
    /// The offer; null for a journey's own message, or if a later decision chooses it.
    pub offer: Option<Name>,
    /// The journey that sends the message, or whose step makes this offer.
    pub journey: Option<Name>,
    /// The message's origin; absent for orders, billing events and messages of earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<OriginAnswer>,
    /// When it was decided.
    pub since: Time,
    /// The reason for waiting: gateway_down, retry, in_hand (in flight), queue_full, quiet_hours, best_hour, in_order, question_gap, held, blocklist or run_rate.
    #[schemars(with = "WaitWord")]
    pub reason: EnumStr,
    /// How often it was handed to its gateway.
    pub attempts: u32,
    /// When it is tried, or decided, again.
    pub next_at: Time,
    /// When it expires; null: never.
    pub give_up_at: Option<Time>,
    /// The last error.
    pub last_error: Option<Name>,
}

impl WaitingDispatch {
    /// `None` for a message that leaves as soon as its channel takes it. Its `next_at` is only when it expires.
    pub fn next_attempt(&self) -> Option<Time> {
        let awaits_channel = matches!(&*self.reason, "gateway_down" | "queue_full" | "retry");
        Some(self.next_at).filter(|at| !awaits_channel || Some(*at) != self.give_up_at)
    }

    /// Converts a customer's pending dispatch to its API form.
    pub fn new(customer: &str, pending: PendingDispatch) -> Self {
        WaitingDispatch {
            customer: customer.to_owned(),
            contact_id: pending.contact_id,
            channel: pending.channel,
            purpose: pending.purpose,
            offer: pending.offer,
            journey: pending.journey,
            origin: pending.origin.as_ref().map(OriginAnswer::from),
            since: Time(pending.since),
            reason: pending.reason.as_str().into(),
            attempts: pending.attempts,
            next_at: Time(pending.next_at),
            give_up_at: pending.give_up_at.map(Time),
            last_error: pending.last_error,
        }
    }
}
