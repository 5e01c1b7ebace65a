//! `delivery: at_most_once`, for systems that do not deduplicate.
//!
//! Handing a message out only queues it. The node claims the attempt in a turn of its own, right before it sends, so a node that dies
//! leaves doubt only about the attempts in flight. An attempt in doubt is never repeated: it is listed as unsent with the code
//! [`DOUBTFUL`], until a receipt or an operator reports what became of it.

use crate::command::Reply;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::orders::{Order, OrderState};
use crate::customer::outbox::{DeliveryState, UnsentMessage};
use playbook::base::value::Name;
use playbook::{Adapter, Playbook};

/// The code of an unsent message or order that may have been sent.
pub const DOUBTFUL: &str = "doubtful";

/// Requests permission to send. Granted once per attempt.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct AttemptClaim {
    /// The contact, or the key of an order.
    pub contact_id: String,
    /// Which attempt, from 1.
    pub attempt: u32,
}

pub(super) fn applies(playbook: &Playbook, channel: &str) -> bool {
    playbook.adapter(channel).is_some_and(Adapter::is_at_most_once)
}

/// Why an attempt in doubt ends its message or order.
pub(super) fn detail(last_error: Option<&str>) -> String {
    format!("it may have been sent, and is not repeated: {}", last_error.unwrap_or("no result was recorded"))
}

impl Customer {
    /// Grants the claim if the attempt is the latest one and nothing has ended its message or order.
    pub(super) fn on_claim(&mut self, claim: &AttemptClaim) -> Outcome {
        let (id, granted) = (&claim.contact_id, Outcome::changed(Reply::Dispatched { noted: true }));
        let is_open = |order: &&mut Order| order.state == OrderState::Waiting && !order.is_doubtful;
        if self.outbox.holds_back(id) {
            if let Some(message) = self.outbox.message_mut(id).filter(|one| one.attempts == claim.attempt) {
                (message.standing, message.last_error) = (DeliveryState::InFlight, None);
                return granted;
            }
        } else if let Some(order) = self.billing.orders.get_mut(id).filter(is_open)
            && order.attempts == claim.attempt
        {
            (order.is_doubtful, order.reason) = (true, None);
            return granted;
        }
        Outcome::unchanged(Reply::Dispatched { noted: false })
    }

    /// Fails an order that may have been carried out, and lists it.
    pub(super) fn end_doubtful_order(&mut self, key: &str, turn: Turn<'_>, outcome: &mut Outcome) {
        let Some(order) = self.billing.orders.get_mut(key) else { return };
        let detail = detail(order.reason.as_deref());
        order.settle(OrderState::Failed, Some(detail.as_str().into()), turn.now);
        outcome.orders.push(order.clone());
        let unsent = UnsentMessage {
            contact_id: Some(key.to_owned()),
            channel: Name::clone(&order.channel),
            code: DOUBTFUL.into(),
            detail,
            at: turn.now,
            attempts: order.attempts,
            doubtful: true,
            letter: None,
            origin: None,
        };
        self.outbox.give_up(unsent);
    }

    /// Takes an order off the list of doubtful ones, if it is on it.
    pub(super) fn take_doubtful(&mut self, id: &str) -> Option<UnsentMessage> {
        let is_it = |one: &UnsentMessage| *one.code == *DOUBTFUL && one.contact_id.as_deref() == Some(id);
        if self.outbox.unsent().iter().any(is_it) { self.outbox.take_unsent(id) } else { None }
    }
}
