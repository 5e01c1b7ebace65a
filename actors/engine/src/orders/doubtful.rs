//! Orders in doubt, and the attempts of those to a system with `delivery: at_most_once`; see [`crate::sending::at_most_once`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::orders::OrdersMut;
use crate::sending::at_most_once::AttemptClaim;
use crate::state::{Attempts, NotSentCode, Order, OrderState, Retried, UnsentMessage};
use playbook::Name;
use playbook::base::origin::Origin;

impl OrdersMut<'_> {
    /// Grants the claim if the attempt is the latest one and nothing has ended the order.
    pub(crate) fn claim_order(&mut self, claim: &AttemptClaim) -> bool {
        let Some(order) = self.billing_mut().orders.get_mut(&claim.contact_id) else { return false };
        let claim = |attempts: &mut Attempts| {
            let is_granted = attempts.claim(claim.attempt);
            // An order stores a claimed attempt as doubtful, until its result arrives.
            attempts.time_out();
            is_granted
        };
        order.state == OrderState::Waiting && order.update_attempts(claim)
    }

    /// Lists an order that may have been fulfilled as unsent, until its result is reported.
    pub(super) fn list_order_in_doubt(&mut self, order: &Order, turn: Turn<'_>, effects: &mut Effects) {
        let origin = Origin::Order { order: Name::clone(&order.order), text: None };
        let detail = order.reason.as_deref().unwrap_or_default();
        let unsent = UnsentMessage {
            contact_id: Some(order.key.to_string()),
            attempts: order.attempts,
            doubtful: true,
            ..UnsentMessage::withheld(origin, &order.channel, NotSentCode::Doubtful, detail, turn.now)
        };
        self.as_sending().list_doubtful(unsent, effects);
    }
}
