//! Orders to a system with `delivery: at_most_once`; see [`crate::sending::at_most_once`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::orders::OrdersMut;
use crate::sending::at_most_once::{AttemptClaim, DOUBTFUL, detail};
use crate::sending::attempts::Retried;
use crate::state::{OrderState, UnsentMessage};
use playbook::Name;

impl OrdersMut<'_> {
    /// Grants the claim if the attempt is the latest one and nothing has ended the order.
    pub(crate) fn claim_order(&mut self, claim: &AttemptClaim) -> bool {
        let Some(order) = self.billing_mut().orders.get_mut(&claim.contact_id) else { return false };
        let mut attempts = order.attempts();
        if order.state != OrderState::Waiting || !attempts.claim(claim.attempt) {
            return false;
        }

        // An order stores a claimed attempt as doubtful, until its result arrives.
        attempts.time_out();
        order.set_attempts(attempts);
        true
    }

    /// Fails an order that may have been fulfilled, and lists it as unsent.
    pub(crate) fn end_doubtful_order(&mut self, key: &str, turn: Turn<'_>, effects: &mut Effects) {
        let Some(order) = self.billing_mut().orders.get_mut(key) else { return };
        let detail = detail(order.reason.as_deref());
        order.settle(OrderState::Failed, Some(detail.as_str().into()), turn.now);
        effects.orders.push(order.clone());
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
        self.as_sending().list_doubtful(unsent);
    }
}
