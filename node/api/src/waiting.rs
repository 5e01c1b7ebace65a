//! Messages that were decided and have not left, of all customers, page by page.

use crate::enums::{WaitWord, Word};
use crate::origin::OriginAnswer;
use crate::strict;
use crate::time::Time;
use engine::command::waiting::PendingDispatch;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Which messages are asked for.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WaitingQuery {
    /// Only those of this channel; `billing` for instructions to billing.
    pub channel: Option<String>,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::whole_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// Messages that wait.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WaitingPage {
    /// Each with its customer.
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
    /// Its contact; null for a decision request that is decided again, which has none yet. For an order, and
    /// an instruction to billing, its key.
    pub contact_id: Option<String>,
    /// The channel.
    pub channel: Name,
    /// The purpose, `order` for an order to another system; null: whatever is best then.
    pub purpose: Option<Name>,
    /// The offer; null: a journey writes without one, or it is chosen when the message may be sent.
    pub offer: Option<Name>,
    /// The journey that writes, or whose step offers this.
    pub journey: Option<Name>,
    /// What caused it; absent for orders, billing events and messages of earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<OriginAnswer>,
    /// When it was decided.
    pub since: Time,
    /// Why it waits: gateway_down, retry, in_hand, queue_full, quiet_hours, best_hour, in_order or held.
    #[schemars(with = "WaitWord")]
    pub reason: Word,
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
    /// As JSON.
    pub fn of(customer: &str, pending: PendingDispatch) -> Self {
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
