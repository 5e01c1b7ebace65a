//! The payloads sent to gateways, and a customer's outbox.

use crate::origin::OriginAnswer;
use crate::plan::LedgerEntryAnswer;
use crate::time::Time;
use crate::value;
use engine::effects::outbound::OutboundMessage;
use engine::state::orders::billing::Instruction;
use engine::state::sending::outbox::{DeferredRequest, Outbox, UnsentMessage, WaitingMessage};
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
    /// The offer's id, or the journey's id for a journey's own message.
    pub offer: Name,
    /// The rendered content.
    pub content: Json,
    /// The script for an agent.
    pub script: String,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// When it was dispatched.
    pub at: Time,
    /// The expiry time, from which the message must not be sent to the customer.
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
    /// Builds the body of an outbound message.
    pub fn from_message(message: &OutboundMessage) -> Self {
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

    /// Builds the body of a test message.
    pub fn for_test(message: &OutboundMessage, personalised_for: &CustomerId) -> Self {
        MessageBody {
            test: true,
            filled_for: Some(personalised_for.as_str().to_owned()),
            ..MessageBody::from_message(message)
        }
    }
}

/// A billing event: an entry of the plan ledger. Each customer's events arrive in ledger order.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct InstructionBody {
    /// The idempotency key: apply each key once, however often it is delivered.
    pub key: String,
    /// The number of this attempt, from 1.
    pub attempt: u32,
    /// When it was dispatched.
    pub at: Time,
    /// The ledger entry for billing to apply.
    pub instruction: LedgerEntryAnswer,
}

impl InstructionBody {
    /// Builds the body for one dispatch of a billing event.
    pub fn new(message: &OutboundMessage, instruction: &Instruction) -> Self {
        InstructionBody {
            key: message.contact_id.clone(),
            attempt: message.attempt,
            at: Time(message.dispatched_at),
            instruction: LedgerEntryAnswer::new(&instruction.holder, &instruction.entry),
        }
    }
}

/// A customer's queued, deferred and abandoned messages.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OutboxAnswer {
    /// Queued messages.
    pub waiting: Vec<WaitingAnswer>,
    /// Deferred decision requests.
    pub deferred: Vec<DeferredAnswer>,
    /// Messages that were abandoned, oldest first.
    pub unsent: Vec<UnsentAnswer>,
}

/// A queued message.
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

/// A deferred decision request, which will be evaluated again.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct DeferredAnswer {
    /// The requested channel.
    pub channel: Name,
    /// The time of the original request.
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
    /// expired, failed, doubtful, no_adapter, or the code of the rule that blocked sending.
    pub code: Name,
    /// A human-readable description.
    pub detail: String,
    /// When it was abandoned.
    pub at: Time,
    /// How often it was handed to its channel's adapter.
    pub attempts: u32,
    /// Whether the message may have been sent anyway, in which case it counts as a contact.
    pub doubtful: bool,
    /// The message's origin; absent for orders, billing events and messages of earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<OriginAnswer>,
}

impl OutboxAnswer {
    /// Converts an outbox to its API form.
    pub fn from_outbox(outbox: &Outbox) -> Self {
        let waiting = |message: &WaitingMessage| WaitingAnswer {
            contact_id: message.contact_id.clone(),
            attempts: message.attempts,
            next_at: Time(message.next_at),
            give_up_at: Time(message.give_up_at),
            last_error: message.description(),
        };
        let deferred = |deferral: &DeferredRequest| DeferredAnswer {
            channel: deferral.request.channel.clone(),
            since: Time(deferral.since),
            next_at: Time(deferral.next_at),
            give_up_at: Time(deferral.give_up_at),
        };
        OutboxAnswer {
            waiting: outbox.waiting().map(waiting).collect(),
            deferred: outbox.deferred().map(deferred).collect(),
            unsent: outbox.unsent().iter().map(UnsentAnswer::from_message).collect(),
        }
    }
}

impl UnsentAnswer {
    /// Converts an abandoned message to its API form.
    pub fn from_message(message: &UnsentMessage) -> Self {
        UnsentAnswer {
            contact_id: message.contact_id.clone(),
            channel: message.channel.clone(),
            code: message.code.clone(),
            detail: message.detail.clone(),
            at: Time(message.at),
            attempts: message.attempts,
            doubtful: message.doubtful,
            origin: message.origin.as_ref().map(OriginAnswer::from),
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
