//! Offers accepted through events (`accepted_by`): a decision sets the target, a receipt starts its window, events add to it, and reaching
//! it is an acceptance like any other ([`crate::conversation::respond`]).

use crate::decision::targets::{AMOUNT_MAX, target_of};
use crate::effects::decision::Decision;
use crate::inputs::event::Event;
use crate::inputs::response::{Presentation, Response, ResponseTarget};
use crate::inputs::{Trigger, Turn};
use crate::offers::presented_price::price_to_store;
use crate::orders::OrderCause;
use crate::profile::context::DecisionInputs;
use crate::profile::event::AppliedEvent;
use crate::state::Customer;
use crate::state::offers::targets::{Amount, Target, TargetState};
use crate::state::orders::order::Order;
use crate::state::orders::sales::AcceptedTerms;
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::{Name, Value};
use playbook::base::word::InternedStr;
use playbook::offer::Offer;

/// A response tried to accept an offer that can only be accepted through events.
pub const NEEDS_EVENT: InternedStr = "needs_event";
/// Longer string fields of an event are not stored for the order.
const TEXT_BYTES_MAX: usize = 256;

impl Customer {
    /// Creates the targets for the offer that a decision sends, or the offers that it shows.
    pub(crate) fn set_targets(&mut self, decision: &Decision, request: &DecisionRequest, turn: Turn<'_>) {
        let playbook = &*turn.active.playbook;
        let now = turn.now;
        let is_sent = decision.direction == Direction::Outbound;
        for item in decision.items.iter().filter(|item| !is_sent || item.rank == 1) {
            let Some(offer) = playbook.offer(&item.offer) else { continue };
            let Some(rule) = offer.accepted_by() else { continue };
            // Another impression does not extend the window.
            if !is_sent && self.targets.running(&offer.id, now).is_some() {
                continue;
            }
            let inputs =
                DecisionInputs { customer: self, playbook, request, basis: decision.basis, now, offer: None };
            let Some(at_least) = target_of(&inputs, offer) else { continue };
            let is_shown = !is_sent
                && item.rank == 1
                && request.delivery != Delivery::Prefetch
                && !matches!(&*decision.channel, "desk" | "ivr");
            let is_only_listed =
                |target: &Target| target.direction == Direction::Inbound && target.presented_at.is_none();
            self.targets.0.retain(|target| target.offer != offer.id || !is_only_listed(target));
            let target = Target {
                offer: Name::clone(&offer.id),
                decision_id: decision.decision_id.clone(),
                contact_id: item.contact_id.clone(),
                channel: Name::clone(&decision.channel),
                direction: decision.direction,
                decided_at: now,
                at_least,
                within_ms: rule.within_ms,
                presented_at: is_shown.then_some(now),
                until: now.plus_ms(rule.within_ms),
                amounts: Vec::new(),
                event: Vec::new(),
                state: TargetState::Open,
                price: price_to_store(decision, &offer.id, playbook),
            };
            self.targets.add(target, now);
        }
    }

    /// Starts a target's window on a receipt. A rejection closes all of the offer's targets; a delivery failure suspends that message's
    /// target.
    pub(crate) fn update_target_windows(
        &mut self,
        response: &Response,
        response_target: &ResponseTarget,
        now: Timestamp,
    ) {
        use ResponseKind::{
            Accepted, Cancelled, Clicked, Delivered, Expired, Failed, Ignored, Rejected, Seen, Sent,
        };
        let offer = &response_target.subject.offer;
        if !self.targets.0.iter().any(|target| target.offer == *offer) {
            return;
        }
        let contact = response_target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let message = contact.filter(|contact| contact.direction == Direction::Outbound);
        let has_failed = message.is_some_and(|message| !message.holds_slot());
        let message = message.map(|message| &message.id);
        let is_affected = |target: &&mut Target| match target.direction {
            Direction::Outbound => message.is_some() && target.contact_id.as_ref() == message,
            Direction::Inbound => message.is_none() && target.offer == *offer,
        };
        let at = response.at.unwrap_or(now).min(now);
        match response.kind {
            Rejected => self.targets.close(offer),
            Accepted | Ignored => {}
            // Keep the target, in case a later receipt shows that the message arrived.
            Sent | Failed | Expired | Cancelled if has_failed => {
                self.targets.0.iter_mut().filter(is_affected).for_each(|target| target.presented_at = None);
            }
            Failed | Expired | Cancelled => {}
            Sent | Delivered | Seen | Clicked => {
                for target in self.targets.0.iter_mut().filter(is_affected) {
                    let at = at.max(target.decided_at);
                    if target.presented_at.is_none() || response.kind == Delivered && message.is_some() {
                        target.until = target.until.max(at.plus_ms(target.within_ms));
                    }
                    target.presented_at = Some(target.presented_at.map_or(at, |previous| previous.min(at)));
                }
            }
        }
    }

    /// Adds an event to the targets that it counts for.
    pub(crate) fn add_event_to_targets(&mut self, event: &Event, applied: &AppliedEvent<'_>, turn: Turn<'_>) {
        for ix in 0..self.targets.0.len() {
            let target = &self.targets.0[ix];
            let Some(rule) = turn.active.offer_or_removed(&target.offer).and_then(Offer::accepted_by) else {
                continue;
            };
            let is_reversal = rule.reversed_by.as_deref() == Some(event.kind.as_str());
            let inputs = applied.rule_inputs(self);
            if *rule.event != *event.kind && !is_reversal
                || rule.when.as_ref().is_some_and(|when| when.holds(&inputs) != Some(true))
                || applied.at.plus_ms(1000) <= target.decided_at
            {
                continue;
            }
            let amount = rule.sum.as_ref().map_or(Some(1.0), |sum| sum.value(&inputs));
            let Some(amount) = amount.filter(|amount| amount.abs() <= AMOUNT_MAX) else { continue };
            let amount = if is_reversal { -amount.abs() } else { amount };
            let is_in_flight = target.contact_id.as_ref().is_some_and(|id| self.outbox.message(id).is_some());
            let target = &mut self.targets.0[ix];
            if amount > 0.0 && target.state == TargetState::Open && target.reached_at().is_none() {
                let declared = applied
                    .playbook
                    .events
                    .get(event.kind.as_str())
                    .into_iter()
                    .flat_map(|kind| kind.data.keys());
                let fields = declared.filter_map(|field| Some((Name::clone(field), event.data.at(field)?)));
                let is_short =
                    |value: &Value| !matches!(value, Value::Text(text) if text.len() > TEXT_BYTES_MAX);
                target.event = fields
                    .filter(|(_, value)| is_short(value))
                    .map(|(field, value)| (field, value.clone()))
                    .collect();
            }
            target.add(Amount { at: applied.at, amount, is_in_flight });
        }
    }

    /// Accepts the offers whose targets are reached, and handles reversals. Runs once per turn, so that a recharge and its reversal in
    /// one batch accept nothing.
    pub(crate) fn settle_targets(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        let is_unsent = |target: &Target| {
            target.contact_id.as_ref().is_some_and(|id| self.outbox.is_definitely_unsent(id))
        };
        let unsent: Vec<usize> = (0..self.targets.0.len())
            .filter(|ix| !self.targets.0[*ix].amounts.is_empty() && is_unsent(&self.targets.0[*ix]))
            .collect();
        for ix in unsent {
            self.targets.0[ix].amounts.clear();
        }
        let is_due = |target: &Target| match target.state {
            TargetState::Open => target.presented_at.is_some() && target.reached_at().is_some(),
            TargetState::Accepted => target.reached_at().is_none(),
            TargetState::Reversed => false,
        };
        // Terminates: each iteration changes one target's state, and any targets it adds have no amounts.
        while let Some(ix) = self.targets.0.iter().position(is_due) {
            let target = self.targets.0[ix].clone();
            match target.reached_at() {
                Some(at) => {
                    self.targets.0[ix].state = TargetState::Accepted;
                    self.targets.close(&target.offer);
                    self.accept_target(&target, at, turn, outcome);
                }
                None => {
                    self.targets.0[ix].state = TargetState::Reversed;
                    self.order_reversal(&target, turn, outcome);
                }
            }
        }
    }

    fn accept_target(&mut self, target: &Target, at: Timestamp, turn: Turn<'_>, outcome: &mut Outcome) {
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
                shown: target.price.map(|price| vec![(Name::clone(&target.offer), price)]),
            }),
            ..Response::to_contact("", ResponseKind::Accepted, at.max(target.decided_at.plus_ms(1)))
        };
        let accepted = self.respond(&response, Some(target), turn);
        if !matches!(&accepted.reply, Reply::Response(reply) if reply.applied) {
            // Out of stock: there is nothing to reverse.
            self.targets
                .0
                .retain(|other| other.decision_id != target.decision_id || other.offer != target.offer);
        }
        outcome.absorb(accepted);
    }

    fn order_reversal(&mut self, target: &Target, turn: Turn<'_>, outcome: &mut Outcome) {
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
            price: target.price.map_or(offer.price, |price| price.amount),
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
        };
        if let Some(order) = self.prepare_order(order, cause, turn) {
            self.place_order(order, outcome);
        }
    }
}
