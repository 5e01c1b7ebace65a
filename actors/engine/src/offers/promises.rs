//! Promised rewards. A decision that sets a target freezes its reward, and reserves the order's cost from the budget.
//!
//! Targets end in many ways, so none of these touches a reservation: one step at the end of the turn compares each with its targets.

use crate::decision::reward_budget::{BudgetNeed, budget_need};
use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::offers::OffersMut;
use crate::profile::context::terms::reward_of;
use crate::profile::context::{DecisionInputs, KnownTerms};
use crate::state::offers::promises::{BudgetReservation, Promise, ReservationState};
use crate::state::offers::targets::TargetState;
use crate::state::{Customer, Target};
use playbook::base::decision_request::Direction;
use playbook::base::origin::Origin;
use playbook::base::timestamp::DAY_MS;
use playbook::offer::Offer;
use playbook::{Name, Timestamp};

/// How long after a target's window its reservation waits for the files of that window. A weekend's files arrive on Monday.
/// It exceeds the day for which a message may wait, so a window can't open after its reservation has ended.
const RELEASE_AFTER_MS: i64 = 3 * DAY_MS;

impl Promise {
    /// What presenting the offer promises, without its decisions; `None` if it has no reward, and its order no budget to reserve.
    pub(super) fn from_offer(offer: &Offer, inputs: &DecisionInputs<'_>, origin: &Origin) -> Option<Promise> {
        if inputs.terms == KnownTerms::Nothing {
            return None;
        }

        let reservation = match budget_need(inputs, offer) {
            BudgetNeed::Amount { order, cost, spending } => Some(BudgetReservation {
                order: Name::clone(order),
                cost,
                spending,
                at: inputs.now,
                channel: Name::clone(&inputs.request.channel),
                origin: origin.clone(),
                // The end of the turn sets the time by the target's window.
                state: ReservationState::Held { until: inputs.now.plus_ms(RELEASE_AFTER_MS) },
            }),
            BudgetNeed::Nothing | BudgetNeed::UnknownCost => None,
        };
        let reward = reward_of(inputs, offer);
        (reward.is_some() || reservation.is_some()).then(|| Promise {
            offer: Name::clone(&offer.id),
            decision_ids: Vec::new(),
            reward,
            reservation,
        })
    }
}

impl OffersMut<'_> {
    /// Makes a decision's promise, or repeats that of the target in progress.
    pub(super) fn promise(
        &mut self,
        offer: &Name,
        new: Option<Promise>,
        decision_id: &str,
        now: Timestamp,
        effects: &mut Effects,
    ) {
        let running = self.targets.running(offer, now).map(|target| target.decision_id.clone());
        let is_running = |promise: &Promise| running.as_ref().is_some_and(|id| promise.is_of(offer, id));
        if let Some(ix) = self.promises.0.iter().position(is_running) {
            self.promises_mut().0[ix].decision_ids.push(decision_id.to_owned());
        } else if let Some(new) = new {
            let decision_ids = running.into_iter().chain([decision_id.to_owned()]).collect();
            let promise = Promise { decision_ids, ..new };
            if let Some(reservation) = &promise.reservation {
                effects
                    .units
                    .spent
                    .extend(Some(reservation.spending.clone()).filter(|spending| spending.amount > 0));
                effects.facts.push(facts::from_reservation(&promise, reservation, now));
            }
            self.promises_mut().0.push(promise);
        }
    }

    /// Hands reservations to the orders that were placed, releases those that are no longer needed, and drops the promises without a target.
    pub(crate) fn settle_promises(&mut self, now: Timestamp, effects: &mut Effects) {
        let mut promises = self.promises.0.clone();
        for promise in &mut promises {
            if let Some(before) = &promise.reservation {
                let after =
                    BudgetReservation { state: self.next_state(promise, before, now), ..before.clone() };
                match (before.state, after.state) {
                    (ReservationState::Held { .. }, ReservationState::Released) => {
                        effects.units.refunded.push(after.spending.clone());
                        effects.facts.push(facts::from_reservation(promise, &after, now));
                    }
                    (ReservationState::Held { .. }, ReservationState::Spent) => {
                        effects.facts.push(facts::from_reservation(promise, &after, now));
                    }
                    (ReservationState::Released, ReservationState::Spent) => {
                        effects.units.overspent.push(after.spending.clone());
                    }
                    _ => {}
                }
                promise.reservation = Some(after);
            }
            promise.decision_ids.retain(|id| self.targets.find(&promise.offer, id).is_some());
        }

        promises.retain(|promise| !promise.decision_ids.is_empty());
        if promises != self.promises.0 {
            self.promises_mut().0 = promises;
        }
    }
}

impl Customer {
    /// How many rewards with this order the customer has been promised, and can still earn.
    pub(crate) fn count_open_promises(&self, order: &Name, turn: Turn<'_>) -> usize {
        let is_presented =
            |target: &Target| target.presented_at.is_some() || target.direction == Direction::Outbound;
        let is_open = |promise: &&Promise| {
            turn.active.offer_or_removed(&promise.offer).and_then(Offer::order) == Some(order)
                && self
                    .reachable_targets(promise, turn.now)
                    .any(|target| is_presented(target) && turn.now < target.until)
        };
        self.promises.0.iter().filter(is_open).count()
    }

    fn next_state(
        &self,
        promise: &Promise,
        reservation: &BudgetReservation,
        now: Timestamp,
    ) -> ReservationState {
        let mut orders =
            promise.decision_ids.iter().filter_map(|id| self.orders().for_acceptance(id, &promise.offer));
        if orders.any(|order| order.order == reservation.order && order.exceeded_bound().is_none()) {
            return ReservationState::Spent;
        }
        if !matches!(reservation.state, ReservationState::Held { .. }) {
            return reservation.state;
        }

        let window_end = self.reachable_targets(promise, now).map(|target| target.until).max();
        let until = window_end.map(|end| end.plus_ms(RELEASE_AFTER_MS)).filter(|until| *until > now);
        until.map_or(ReservationState::Released, |until| ReservationState::Held { until })
    }

    /// The open targets of a promise, except those whose message was withdrawn. One that has failed may yet be reported as delivered.
    fn reachable_targets<'a>(
        &'a self,
        promise: &'a Promise,
        now: Timestamp,
    ) -> impl Iterator<Item = &'a Target> {
        let is_withdrawn = move |target: &Target| {
            let message = target.contact_id.as_ref().filter(|id| self.outbox.message(id).is_none());
            target.direction == Direction::Outbound
                && target.presented_at.is_none()
                && message
                    .and_then(|id| self.contacts.get(id))
                    .is_some_and(|contact| !contact.holds_slot() && contact.state(now).is_withdrawn())
        };
        let targets = promise.decision_ids.iter().filter_map(|id| self.targets.find(&promise.offer, id));
        targets.filter(move |target| target.state == TargetState::Open && !is_withdrawn(target))
    }
}
