//! What a channel's gateway is sent, and what waits to be.

use crate::origin::OriginAnswer;
use crate::plan::LedgerEntryAnswer;
use crate::time::Time;
use crate::value;
use engine::command::send_and_retry::OutboundMessage;
use engine::customer::billing::Instruction;
use engine::customer::outbox::{DeferredRequest, Outbox, UnsentMessage, WaitingMessage};
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// A message for a gateway.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MessageBody {
    /// The idempotency key: send each key to the customer once, however often it is delivered.
    pub contact_id: String,
    /// The customer's id.
    pub customer: String,
    /// The customer's line that it goes to.
    pub line: Option<Name>,
    /// The channel.
    pub channel: Name,
    /// The purpose.
    pub purpose: Name,
    /// About which offer; the journey for its messages.
    pub offer: Name,
    /// What to show.
    pub content: Json,
    /// What to say.
    pub script: String,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// When it was dispatched.
    pub at: Time,
    /// Not to be sent to the customer at or after this.
    pub expires_at: Time,
    /// For mails that need a consent, if the node has `links_url`: send it with the headers
    /// `List-Unsubscribe: <URL>` and `List-Unsubscribe-Post: List-Unsubscribe=One-Click`. People who open it
    /// choose the channels on which they receive offers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsubscribe_url: Option<String>,
    /// Present in a test message. `customer` is then the address as well.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub test: bool,
    /// The phone number or e-mail address, if the channel has `to`, and in tests. Without it the gateway looks the customer up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The customer whose data personalises a test.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub filled_for: Option<String>,
}

impl MessageBody {
    /// As JSON.
    pub fn of(message: &OutboundMessage) -> Self {
        MessageBody {
            contact_id: message.contact_id.clone(),
            customer: message.customer.as_str().to_owned(),
            line: message.line.clone(),
            channel: message.channel.clone(),
            purpose: message.purpose.clone(),
            offer: message.offer.clone(),
            content: value::to_json(&message.content),
            script: message.script.clone(),
            attempt: message.attempt,
            at: Time(message.dispatched_at),
            expires_at: Time(message.expires_at),
            unsubscribe_url: None,
            test: false,
            to: message.to.clone(),
            filled_for: None,
        }
    }

    /// A message that is only tried out.
    pub fn of_test(message: &OutboundMessage, filled_for: &CustomerId) -> Self {
        MessageBody {
            test: true,
            filled_for: Some(filled_for.as_str().to_owned()),
            ..MessageBody::of(message)
        }
    }
}

/// An instruction for billing: an entry of the ledger of plans. Of one customer they come in the order of the
/// ledger.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct InstructionBody {
    /// The idempotency key: apply each key once, however often it is delivered.
    pub key: String,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// When it was dispatched.
    pub at: Time,
    /// What billing is to do.
    pub instruction: LedgerEntryAnswer,
}

impl InstructionBody {
    /// As JSON.
    pub fn of(message: &OutboundMessage, instruction: &Instruction) -> Self {
        InstructionBody {
            key: message.contact_id.clone(),
            attempt: message.attempt,
            at: Time(message.dispatched_at),
            instruction: LedgerEntryAnswer::of(&instruction.holder, &instruction.entry),
        }
    }
}

/// What waits to be sent to a customer, and what was not sent after all.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OutboxAnswer {
    /// Messages that wait.
    pub waiting: Vec<WaitingAnswer>,
    /// Decision requests that are decided again.
    pub deferred: Vec<DeferredAnswer>,
    /// Messages that were abandoned, oldest first.
    pub unsent: Vec<UnsentAnswer>,
}

/// A message that waits.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct WaitingAnswer {
    /// Its contact.
    pub contact_id: String,
    /// How often it was handed to its channel's adapter.
    pub attempts: u32,
    /// When its next attempt is due.
    pub next_at: Time,
    /// When it expires.
    pub give_up_at: Time,
    /// The last error of its gateway.
    pub last_error: Option<Name>,
}

/// A decision request that is decided again.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeferredAnswer {
    /// The channel asked for.
    pub channel: Name,
    /// When it was first asked.
    pub since: Time,
    /// When it is decided again.
    pub next_at: Time,
    /// When it expires.
    pub give_up_at: Time,
}

/// A message that was abandoned.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnsentAnswer {
    /// Its contact; null for a deferred decision request, which had none.
    pub contact_id: Option<String>,
    /// The channel.
    pub channel: Name,
    /// expired, failed, doubtful, no_adapter, or why it was not to leave.
    pub code: Name,
    /// A human-readable description.
    pub detail: String,
    /// When it was abandoned.
    pub at: Time,
    /// How often it was handed to its channel's adapter.
    pub attempts: u32,
    /// Whether it may have been sent all the same; it counts then.
    pub doubtful: bool,
    /// What caused it; absent for orders, billing events and messages of earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<OriginAnswer>,
}

impl OutboxAnswer {
    /// As JSON.
    pub fn of(outbox: &Outbox) -> Self {
        let waiting = |one: &WaitingMessage| WaitingAnswer {
            contact_id: one.contact_id.clone(),
            attempts: one.attempts,
            next_at: Time(one.next_at),
            give_up_at: Time(one.give_up_at),
            last_error: one.last_error.clone(),
        };
        let deferred = |one: &DeferredRequest| DeferredAnswer {
            channel: one.request.channel.clone(),
            since: Time(one.since),
            next_at: Time(one.next_at),
            give_up_at: Time(one.give_up_at),
        };
        OutboxAnswer {
            waiting: outbox.waiting().map(waiting).collect(),
            deferred: outbox.deferred().map(deferred).collect(),
            unsent: outbox.unsent().iter().map(UnsentAnswer::of).collect(),
        }
    }
}

impl UnsentAnswer {
    /// As JSON.
    pub fn of(one: &UnsentMessage) -> Self {
        UnsentAnswer {
            contact_id: one.contact_id.clone(),
            channel: one.channel.clone(),
            code: one.code.clone(),
            detail: one.detail.clone(),
            at: Time(one.at),
            attempts: one.attempts,
            doubtful: one.doubtful,
            origin: one.origin.as_ref().map(OriginAnswer::from),
        }
    }
}

/// The new contact of a message that is sent again.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SentAnewAnswer")]
pub struct ResendAnswer {
    /// Its new contact; null: nothing may be sent now, or it waits for the end of quiet hours.
    pub contact_id: Option<String>,
}
