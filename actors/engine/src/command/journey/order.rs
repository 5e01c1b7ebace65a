//! The order step: another system fulfils an order, and the result selects the next step.

use super::message::message_key;
use super::steps::NextStep;
use crate::command::orders::OrderCause;
use crate::command::outcome::{Outcome, Turn};
use crate::customer::Customer;
use crate::customer::journey::JourneyInstance;
use crate::customer::orders::{JourneyRef, Order, OrderState};
use crate::decision::holdout::MarketingAction;
use crate::decision::protection::is_service;
use playbook::Journey;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::{Name, Value};
use playbook::journeys::{Action, ORDER_CODE, OrderStep};

impl Customer {
    /// Places the order and waits, unless this acceptance has already placed it or the instance is still waiting for it.
    pub(super) fn enter_order_step(
        &mut self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        step: &OrderStep,
        turn: Turn<'_>,
        outcome: &mut Outcome,
    ) -> NextStep {
        let journey_ref = JourneyRef::from(&*instance);
        let is_from_this_turn = |order: &Order| outcome.orders.iter().any(|other| other.key == order.key);
        let is_reusable = |order: &&Order| match &order.journey {
            Some(other) => *other == journey_ref && order.is_open(),
            None => is_from_this_turn(order),
        };
        let mut same_type = self.orders().all().iter().filter(|order| order.order == step.order);
        let existing_key = same_type.find(is_reusable).map(|order| Name::clone(&order.key));
        let marketing =
            MarketingAction::from_step(&journey.id, &journey.purpose, &turn.active.playbook, turn.now);
        if existing_key.is_none()
            && marketing.applicable_holdout(self.id()).is_some()
            && !self.was_promised(instance, journey)
        {
            return step.otherwise.map_or_else(|| NextStep::End("holdout".into()), NextStep::To);
        }
        match existing_key.and_then(|key| self.billing.orders.get_mut(&key)) {
            Some(order) => order.journey = Some(journey_ref),
            None => {
                let cause = OrderCause {
                    key: format!("{}\n{}", self.id(), message_key(instance, instance.step_count)),
                    journey: Some(journey_ref),
                    event: &instance.event,
                    ..OrderCause::default()
                };
                outcome.orders.extend(self.place_order(&step.order, cause, turn));
            }
        }
        self.evaluate_order(instance, step, turn)
    }

    /// Whether the customer accepted an offer of this journey, or was sent its marketing, before the holdout applied.
    fn was_promised(&self, instance: &JourneyInstance, journey: &Journey) -> bool {
        let mut visited = instance.trail.iter().rev().zip((1..=instance.step_count).rev());
        visited.any(|((step, at), count)| match journey.step(step).map(|step| &step.action) {
            Some(Action::Offer(step)) => [ResponseBy::Customer, ResponseBy::Agent].into_iter().any(|by| {
                self.refusals.received_after(at.plus_ms(-1), (ResponseKind::Accepted, by), &step.offer)
            }),
            Some(Action::Message(step)) if !is_service(&step.purpose) => {
                let contact = self.contacts.get(&self.message_id(&message_key(instance, count)));
                contact.is_some_and(|contact| contact.holds_slot())
            }
            _ => false,
        })
    }

    /// Resumes the journeys that wait for an order's result.
    pub(crate) fn advance_journeys_on_orders(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        if self.journeys.is_idle() {
            return;
        }
        self.advance_each_instance(turn, outcome, |customer, instance, _, action| match action {
            Action::Order(step) => customer.evaluate_order(instance, step, turn),
            _ => NextStep::Stay,
        });
        self.advance_journeys(turn, outcome);
    }

    /// Chooses the next step from the order's state. An unknown order counts as failed.
    pub(super) fn evaluate_order(
        &self,
        instance: &mut JourneyInstance,
        step: &OrderStep,
        turn: Turn<'_>,
    ) -> NextStep {
        match self.orders().for_journey(&(&*instance).into(), &step.order) {
            Some(order) if order.is_open() => {
                instance.due_at = Some(order.result_deadline().max(turn.now.plus_ms(MINUTE_MS)));
                NextStep::Stay
            }
            Some(order) if order.state == OrderState::Done => {
                if let Some(code) = &order.code {
                    instance.save_field(ORDER_CODE, Value::Text(code.to_string()));
                }
                NextStep::To(step.then)
            }
            _ => step.otherwise.map_or_else(|| NextStep::End("order_failed".into()), NextStep::To),
        }
    }
}
