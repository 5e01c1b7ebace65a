//! Orders in doubt, and the attempts of those to a system with `delivery: at_most_once`; see [`crate::sending::at_most_once`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::orders::OrdersMut;
use crate::sending::at_most_once::{AttemptClaim, DOUBTFUL};
use crate::sending::attempts::Retried;
use crate::state::{Order, OrderState, UnsentMessage};
use playbook::Name;
use playbook::base::origin::Origin;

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

    /// Lists an order that may have been fulfilled as unsent, until its result is reported.
    pub(super) fn list_order_in_doubt(&mut self, order: &Order, turn: Turn<'_>, effects: &mut Effects) {
        let origin = Origin::Order { order: Name::clone(&order.order), text: None };
        let unsent = UnsentMessage {
            contact_id: Some(order.key.to_string()),
            channel: Name::clone(&order.channel),
            code: DOUBTFUL.into(),
            detail: order.reason.as_deref().unwrap_or_default().to_owned(),
            at: turn.now,
            attempts: order.attempts,
            doubtful: true,
            payload: None,
            origin: Some(origin),
        };
        self.as_sending().list_doubtful(unsent, effects);
    }
}
