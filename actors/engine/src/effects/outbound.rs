//! A message, order or billing instruction on its way to an adapter.

use crate::state::Order;
use crate::state::orders::billing::Instruction;
use crate::state::sending::parking::{Admission, Lane, ProbeGroup};
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::HoldAttributes;
use playbook::lawful::is_service;
use playbook::{Name, Timestamp, Value};

/// One attempt to send a contact, dispatched to its channel's adapter once the turn is saved.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OutboundMessage {
    pub customer: CustomerId,
    /// The idempotency key, shared by all attempts.
    pub contact_id: String,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    pub channel: Name,
    pub purpose: Name,
    pub offer: Name,
    /// The target line, or `None` for any line.
    pub line: Option<Name>,
    /// The customer's address, if the channel has `to`.
    pub to: Option<String>,
    /// The rendered content, or a [reference](crate::rendering::large_content) to it.
    pub content: Value,
    /// The script for an agent.
    pub script: String,
    /// For billing: the ledger entry.
    pub instruction: Option<Box<Instruction>>,
    /// For a system that carries out orders: the order.
    pub order: Option<Box<Order>>,
    /// The attributes that holds match on; `None`: exempt from holds.
    #[serde(rename = "marks")]
    pub hold_attributes: Option<HoldAttributes>,
    /// Whether the attempt must be [claimed](crate::sending::at_most_once) before it is sent.
    pub is_at_most_once: bool,
    #[serde(rename = "handed_at")]
    pub dispatched_at: Timestamp,
    /// The deadline for starting the attempt. After it, the contact must be cleared again.
    pub begin_by: Timestamp,
    /// The message must not be sent at or after this time.
    pub expires_at: Timestamp,
    /// The W3C trace context of the request whose turn dispatched the message.
    pub traceparent: Option<Name>,
    /// When it is repeated if it fails. Only the customer's node knows this.
    #[serde(skip)]
    pub retry_at: Option<Timestamp>,
    /// Since `ClusterVersion::V5`, before which it is removed from a relayed message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<Admission>,
}

impl OutboundMessage {
    pub fn probe_group(&self) -> ProbeGroup {
        let run = self.hold_attributes.as_ref().and_then(|attributes| attributes.run.clone());
        match &self.admission {
            Some(admission) => admission.group.clone(),
            None if self.attempt > 1 => ProbeGroup::Failed,
            None => run.map_or_else(|| ProbeGroup::Messages(Name::clone(&self.purpose)), ProbeGroup::Run),
        }
    }

    pub fn lane(&self) -> Lane {
        if self.instruction.is_some() || self.order.is_some() {
            Lane::Service
        } else {
            Lane::of_purpose(&self.purpose)
        }
    }

    /// Whether it is marketing or part of a campaign run, so that nobody is waiting for it.
    pub fn is_bulk(&self) -> bool {
        self.hold_attributes
            .as_ref()
            .is_some_and(|attributes| attributes.run.is_some() || !is_service(&self.purpose))
    }
}

/// The purpose of an outbound message that carries an order.
pub const ORDER: &str = "order";
