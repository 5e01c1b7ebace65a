//! The order step: another system fulfils an order, and the result selects the next step.

use super::message::message_key;
use super::steps::NextStep;
use crate::effects::Effects;
use crate::inputs::{Trigger, Turn};
use crate::journeys::JourneysMut;
use crate::offers::acceptance::{ORDER_IN_DOUBT, ORDER_IN_DOUBT_DETAIL};
use crate::orders::OrderCause;
use crate::policy::holdout::MarketingAction;
use crate::state::{Customer, JourneyInstance, JourneyRef, Order, OrderBound, OrderState, UnsentMessage};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::{DAY_MS, MINUTE_MS, Timestamp};
use playbook::journeys::{Action, ORDER_CODE, OrderStep};
use playbook::lawful::is_service;
use playbook::{Journey, Name, Value};

/// How long a step waits for the result of an order in doubt: as long as that is listed for operators.
const DOUBT_WAIT_MS: i64 = 30 * DAY_MS;
/// The prefix of the saved field with the time at which an order counts towards its limit. The order's id follows.
const TRIGGERED_AT: &str = "order.triggered_at:";
/// The saved field that marks an instance that an order's result has last triggered.
const FOLLOWS_RESULT: &str = "order.follows_result";

impl JourneyInstance {
    /// Saves what the journey's order steps need to know about the event or response that moves the instance.
    pub(super) fn record_trigger(&mut self, journey: &Journey, turn: Turn<'_>) {
        let Some(trigger) = turn.trigger else { return };
        self.event.retain(|(field, _)| **field != *FOLLOWS_RESULT);
        for step in &journey.steps {
            let Action::Order(step) = &step.action else { continue };
            if trigger.is_order_result {
                self.save_field(FOLLOWS_RESULT, Value::Bool(true));
            }
            if turn.active.playbook.orders.get(&step.order).is_some_and(|template| template.limit.is_some()) {
                self.save_field(&format!("{TRIGGERED_AT}{}", step.order), Value::Int(trigger.at.ms()));
            }
        }
    }

    /// A trigger's time applies once per order, so that a loop with a wait counts its later orders when it places them.
    fn take_trigger(&mut self, order: &str, now: Timestamp) -> Trigger {
        let saved_ix =
            self.event.iter().position(|(field, _)| field.strip_prefix(TRIGGERED_AT) == Some(order));
        let at = match saved_ix.map(|ix| self.event.remove(ix).1) {
            Some(Value::Int(ms)) => Timestamp::from_ms(ms),
            _ => now,
        };
        Trigger { at, is_order_result: self.event.iter().any(|(field, _)| **field == *FOLLOWS_RESULT) }
    }
}

impl JourneysMut<'_> {
    /// Places the order and waits, unless this acceptance has already placed it or the instance is still waiting for it.
    pub(super) fn enter_order_step(
        &mut self,
        instance: &mut JourneyInstance,
        journey: &Journey,
        step: &OrderStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> NextStep {
        let journey_ref = JourneyRef::from(&*instance);
        let is_from_this_turn = |order: &Order| {
            turn.trigger.is_none_or(|trigger| !trigger.is_order_result)
                && order.account.as_ref().is_none_or(|account| account.booking.is_none())
                && effects.orders.iter().any(|other| other.key == order.key)
        };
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
        match existing_key {
            Some(key) => self.as_orders().assign_to_journey(&key, journey_ref),
            None => {
                if let Err(code) = self.place_step_order(instance, step, turn, effects) {
                    return step.otherwise.map_or_else(|| NextStep::End(code.into()), NextStep::To);
                }
            }
        }
        self.evaluate_order(instance, step, turn)
    }

    /// Places a step's order on the terms of the offer that the instance's customer last accepted. Fails with a reason code.
    fn place_step_order(
        &mut self,
        instance: &mut JourneyInstance,
        step: &OrderStep,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Result<(), &'static str> {
        let journey_ref = JourneyRef::from(&*instance);
        let trigger = instance.take_trigger(&step.order, turn.now);
        let sales = &self.billing.ledger.sales;
        let sale_ix = sales.iter().position(|sale| sale.journeys.contains(&journey_ref));
        if let Some(ix) = sale_ix
            && let Some(template) = turn.active.playbook.orders.get(&step.order)
            && template.recheck
            && self.orders_in_doubt(&sales[ix].terms.offer).any(|order| order.order == step.order)
        {
            let withheld = UnsentMessage::withheld(
                instance.origin(),
                &template.to,
                ORDER_IN_DOUBT.into(),
                ORDER_IN_DOUBT_DETAIL,
                turn.now,
            );
            self.as_sending().record_not_sent(withheld, effects);
            return Err(ORDER_IN_DOUBT);
        }

        // The first order fulfils the sale, and so does a retry of it.
        let is_retried = |order: &Order| order.order == step.order && order.has_definitely_failed();
        let fulfilled_ix = sale_ix.filter(|ix| {
            sales[*ix].order.as_ref().is_none_or(|key| self.orders().get(key).is_some_and(is_retried))
        });
        let cause = OrderCause {
            key: format!("{}\n{}", self.id(), message_key(instance, instance.step_count)),
            terms: sale_ix.map(|ix| &sales[ix].terms),
            origin: fulfilled_ix.map_or_else(|| Some(instance.origin()), |ix| sales[ix].origin.clone()),
            trigger,
            journey: Some(journey_ref),
            event: &instance.event,
            target: None,
            fulfils_sale: fulfilled_ix.is_some(),
            instances: vec![&*instance],
        };
        let order = self.prepare_order(&step.order, cause, turn).ok_or("order_failed")?;
        if let Some(ix) = fulfilled_ix {
            self.as_orders().assign_to_sale(&order, ix, turn);
        } else if let Some(bound @ (OrderBound::Limit | OrderBound::Budget)) = order.exceeded_bound() {
            let withheld = UnsentMessage::withheld(
                instance.origin(),
                &order.channel,
                bound.as_str().into(),
                bound.detail(),
                turn.now,
            );
            self.as_sending().record_not_sent(withheld, effects);
            return Err(bound.as_str());
        }
        self.as_orders().place_order(order, effects);
        Ok(())
    }

    /// Resumes the journeys that wait for an order's result.
    pub(crate) fn advance_journeys_on_orders(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        if self.journeys.is_idle() && !self.pending_changes.products {
            return;
        }
        self.advance_each_instance(turn, effects, |customer, instance, _, action| match action {
            Action::Order(step) => customer.evaluate_order(instance, step, turn),
            _ => NextStep::Stay,
        });
        self.advance_journeys(turn, effects);
    }
}

impl Customer {
    /// Whether the customer accepted an offer of this journey, or was sent its marketing, before the holdout applied.
    fn was_promised(&self, instance: &JourneyInstance, journey: &Journey) -> bool {
        let mut visited = instance.trail.iter().rev().zip((1..=instance.step_count).rev());
        visited.any(|((step, at), count)| match journey.step(step).map(|step| &step.action) {
            Some(Action::Offer(step)) => [ResponseBy::Customer, ResponseBy::Agent].into_iter().any(|by| {
                self.refusals.received_after(at.plus_ms(-1), (ResponseKind::Accepted, by), &step.offer)
            }),
            Some(Action::Message(step)) if !is_service(&step.purpose) || step.question.is_some() => {
                let contact = self.contacts.get(&self.message_id(&message_key(instance, count)));
                contact.is_some_and(|contact| contact.holds_slot())
            }
            _ => false,
        })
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
            Some(order) if order.is_in_doubt() && step.waits_in_doubt => {
                let until = order.changed_at.plus_ms(DOUBT_WAIT_MS);
                instance.due_at = Some(until);
                if turn.now < until { NextStep::Stay } else { NextStep::End(ORDER_IN_DOUBT.into()) }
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
