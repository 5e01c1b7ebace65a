//! Accepts the offers whose targets are reached, and orders the reversal of those that no longer are.

use crate::conversation::ConversationMut;
use crate::effects::Effects;
use crate::inputs::response::Presentation;
use crate::inputs::{Response, Trigger, Turn};
use crate::orders::OrderCause;
use crate::state::{AcceptedTerms, Order, Target};
use playbook::base::response::ResponseKind;
use playbook::{Name, Timestamp};

impl ConversationMut<'_> {
    /// Runs once per turn, so that a recharge and its reversal in one batch accept nothing.
    pub(crate) fn settle_targets(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        self.as_offers().discard_amounts_of_unsent();

        // Terminates: each iteration changes one target's state, and any targets it adds have no amounts.
        while let Some(target) = self.as_offers().settle_next_target() {
            match target.reached_at() {
                Some(at) => self.accept_target(&target, at, turn, effects),
                None => self.order_reversal(&target, turn, effects),
            }
        }
    }

    fn accept_target(&mut self, target: &Target, at: Timestamp, turn: Turn<'_>, effects: &mut Effects) {
        let response = Response {
            contact_id: target.contact_id.clone().filter(|id| self.contacts.get(id).is_some()),
            decision_id: Some(target.decision_id.clone()),
            offer: Some(target.offer.to_string()),
            shown: Some(vec![Name::clone(&target.offer)]),
            presentation: Some(Presentation {
                at: target.decided_at,
                channel: Name::clone(&target.channel),
                direction: target.direction,
                ends_at: None,
                shown: target.price.clone().map(|price| vec![(Name::clone(&target.offer), price)]),
            }),
            ..Response::to_contact("", ResponseKind::Accepted, at.max(target.decided_at.plus_ms(1)))
        };
        if !self.respond(&response, Some(target), turn, effects).is_ok_and(|outcome| outcome.applied) {
            // Out of stock: there is nothing to reverse.
            self.as_offers().remove_target(target);
        }
    }

    fn order_reversal(&mut self, target: &Target, turn: Turn<'_>, effects: &mut Effects) {
        let Some(offer) = turn.active.offer_or_removed(&target.offer) else { return };
        let Some(order) = offer.accepted_by().and_then(|rule| rule.on_reversal.as_ref()) else { return };
        let bonus = self.orders().for_acceptance(&target.decision_id, &offer.id);
        if bonus.is_some_and(Order::has_definitely_failed) {
            return;
        }
        let terms = AcceptedTerms {
            offer: Name::clone(&offer.id),
            decision_id: target.decision_id.as_str().into(),
            channel: Some(Name::clone(&target.channel)),
            line: bonus.and_then(|bonus| bonus.line.clone()),
            price: target.price.as_ref().map_or(offer.price, |price| price.amount),
            plan: self.plans.presented_terms(&target.decision_id, &offer.id).cloned(),
        };
        let cause = OrderCause {
            key: format!("{}\n{}\nreversed", target.decision_id, offer.id),
            terms: Some(&terms),
            origin: bonus.and_then(|bonus| bonus.account.as_ref()?.origin.clone()),
            trigger: Trigger::new(target.amounts.last().map_or(turn.now, |amount| amount.at)),
            journey: None,
            event: &target.event,
            target: Some(target),
            fulfils_sale: false,
            instances: Vec::new(),
        };
        if let Some(order) = self.prepare_order(order, cause, turn) {
            self.as_orders().place_order(order, effects);
        }
    }
}
