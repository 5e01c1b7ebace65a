//! `delivery: at_most_once`, for systems that do not deduplicate.
//!
//! Dispatching a message only queues it. The node claims the attempt in a separate turn just before sending, so a crash leaves only the
//! attempts in flight in doubt. Such an attempt is never repeated: it is listed as unsent with the code [`DOUBTFUL`], until a receipt or an
//! operator reports its result.

use crate::inputs::Turn;
use crate::state::Customer;
use crate::state::orders::order::{Order, OrderState};
use crate::state::sending::outbox::{DeliveryState, UnsentMessage};
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::value::Name;
use playbook::{Adapter, Playbook};

/// The code of an unsent message or order that may have been sent.
pub const DOUBTFUL: &str = "doubtful";

/// Requests permission to send. Granted once per attempt.
#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct AttemptClaim {
    /// The contact id, or an order's key.
    pub contact_id: String,
    /// The attempt number, starting at 1.
    pub attempt: u32,
}

pub(crate) fn applies(playbook: &Playbook, channel: &str) -> bool {
    playbook.adapter(channel).is_some_and(Adapter::is_at_most_once)
}

/// The detail text for a message or order abandoned after an attempt with an unknown result.
pub(crate) fn detail(last_error: Option<&str>) -> String {
    format!("it may have been sent, and is not repeated: {}", last_error.unwrap_or("no result was recorded"))
}

impl Customer {
    /// Grants the claim if the attempt is the latest one and nothing has ended its message or order.
    pub(crate) fn on_claim(&mut self, claim: &AttemptClaim) -> Outcome {
        let id = &claim.contact_id;
        let granted = Outcome::changed(Reply::Dispatched { recorded: true });
        let is_open = |order: &&mut Order| order.state == OrderState::Waiting && !order.is_doubtful;
        if self.outbox.is_definitely_unsent(id) {
            if let Some(message) =
                self.outbox.message_mut(id).filter(|message| message.attempts == claim.attempt)
            {
                (message.state, message.last_error) = (DeliveryState::InFlight, None);
                return granted;
            }
        } else if let Some(order) = self.billing.orders.get_mut(id).filter(is_open)
            && order.attempts == claim.attempt
        {
            (order.is_doubtful, order.reason) = (true, None);
            return granted;
        }
        Outcome::unchanged(Reply::Dispatched { recorded: false })
    }

    /// Fails an order that may have been fulfilled, and lists it as unsent.
    pub(crate) fn end_doubtful_order(&mut self, key: &str, turn: Turn<'_>, outcome: &mut Outcome) {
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
            payload: None,
            origin: None,
        };
        self.outbox.push_unsent(unsent);
    }

    /// Removes and returns an order's unsent record, if its result was unknown.
    pub(crate) fn take_doubtful(&mut self, id: &str) -> Option<UnsentMessage> {
        let is_match =
            |message: &UnsentMessage| *message.code == *DOUBTFUL && message.contact_id.as_deref() == Some(id);
        if self.outbox.unsent().iter().any(is_match) { self.outbox.take_unsent(id) } else { None }
    }
}
