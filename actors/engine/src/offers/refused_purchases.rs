//! Finds the offers whose acceptance would be refused now, as an input of the customer's next decision.
//!
//! The search starts from the customer's state, so its cost depends on the catalogue only while a plan is being ordered. Dates, eligibility and stock are stages of the
//! decision itself. So is the budget of a promised reward; for any other order, only the acceptance determines the cost.

use crate::decision::stages::purchasable::{PurchaseScope, refusal_marker};
use crate::inputs::{Turn, UnitsLeft, find_template};
use crate::offers::acceptance::PLAN_NOT_ISSUED;
use crate::profile::journey_inputs::{JourneyInputs, choose_branch};
use crate::state::{Customer, JourneyInstance, OrderBound};
use playbook::Name;
use playbook::base::word::InternedStr;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::orders::{OrderLimit, OrderTemplate};
use std::collections::BTreeSet;

impl Customer {
    /// The decision inputs that withhold what can't be bought. They are logged, since a replay has neither orders nor old journey versions.
    pub fn refused_purchases(&self, turn: Turn<'_>) -> Vec<UnitsLeft> {
        let playbook = &*turn.active.playbook;
        let mut markers = Vec::new();

        if !playbook.index.with_plans.is_empty()
            && (self.is_billing_behind(playbook) || !self.plans.has_capacity(turn.now))
        {
            markers.push(refusal_marker(PurchaseScope::Plans, "", PLAN_NOT_ISSUED));
        }
        if playbook.orders.is_empty() {
            return markers;
        }

        if self.orders().is_full() || !self.billing.ledger.limit_uses.is_empty() || !self.promises.is_empty()
        {
            for (order, template) in &playbook.orders {
                if let Some(bound) = self.reached_bound(order, template, turn) {
                    markers.push(refusal_marker(PurchaseScope::Order, order, bound.as_str()));
                }
            }
        }
        for offer in self.offers_to_recheck(turn).into_iter().filter_map(|id| playbook.offer(id)) {
            if let Some(code) = self.predict_refusal(offer, turn) {
                markers.push(refusal_marker(PurchaseScope::Offer, &offer.id, code));
            }
        }

        // The log stores a list once while it stays the same.
        markers.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        markers
    }

    /// The offers whose acceptance depends on the customer's journeys and orders.
    fn offers_to_recheck<'a>(&'a self, turn: Turn<'a>) -> BTreeSet<&'a Name> {
        let playbook = &*turn.active.playbook;
        let presented = self.recommendations.presented(turn.now).map(|presented| &presented.original.offer);
        let mut offers = BTreeSet::from_iter(presented);

        let just_ended = self.journeys.past().filter(|past| past.ended_at >= turn.now);
        let running = self.journeys.running().map(|instance| &instance.journey);
        for id in running.chain(just_ended.map(|past| &past.journey)) {
            for step in playbook.journeys.get(id).iter().flat_map(|journey| &journey.steps) {
                if let Action::Offer(step) = &step.action {
                    offers.insert(&step.offer);
                }
            }
        }
        offers.extend(self.journeys.running().filter_map(|instance| instance.offer.as_ref()));

        let doubtful = self.orders().all().iter().filter(|order| order.is_in_doubt());
        offers.extend(doubtful.filter_map(|order| order.offer.as_ref()));

        for id in self.offers_with_orders() {
            if self.has_ordered(id, turn.now) || self.has_unreported_plan(id, turn) {
                let extras = playbook.offer(id).and_then(|offer| offer.extras.as_ref());
                let rivals = extras.iter().flat_map(|extras| &extras.relations.conflicting_offers);
                offers.extend(rivals.map(|ix| &playbook.offers[*ix].id).chain([id]));

                let family = playbook
                    .offer(id)
                    .filter(|_| playbook.index.values.has_replacements)
                    .map(|offer| &offer.family);
                if let Some(family) = family {
                    let plans = playbook
                        .offers
                        .iter()
                        .filter(|offer| offer.replaces_family() && offer.family == *family);
                    offers.extend(plans.map(|offer| &offer.id));
                }
            } else if playbook.offer(id).is_some_and(|offer| offer.lasts_ms() == 0 && offer.excludes_owners())
            {
                offers.insert(id);
            }
        }
        offers
    }

    /// The code with which the offer's acceptance would be refused, apart from the bounds of its own order.
    fn predict_refusal(&self, offer: &Offer, turn: Turn<'_>) -> Option<InternedStr> {
        let path = self.find_order_path(&offer.id, turn.now, false, turn)?;
        let code = self
            .recheck_offer(&path, turn.now, None, turn)
            .or_else(|| self.find_second_sale(&offer.id, Some(&path), turn));
        if code.is_some() || offer.order().is_some() {
            return code;
        }

        let mut offering =
            self.journeys.running().filter(|instance| instance.offer.as_ref() == Some(&offer.id));
        let order = offering.find_map(|instance| self.order_on_acceptance(instance, turn))?;
        let template = find_template(&order, Some(&offer.id), turn)?;
        self.reached_bound(&order, template, turn).map(OrderBound::as_str)
    }

    /// The order that `on_accept` would reach without a wait.
    fn order_on_acceptance(&self, instance: &JourneyInstance, turn: Turn<'_>) -> Option<Name> {
        let journey = turn.active.journey(&instance.journey, &instance.version)?;
        let Action::Offer(step) = &journey.step(&instance.step)?.action else { return None };

        let mut target = step.accept;
        for _ in &journey.steps {
            target = match &journey.steps.get(target?)?.action {
                Action::Order(step) => return Some(Name::clone(&step.order)),
                Action::Branch(branches) => {
                    let inputs = JourneyInputs::new(self, journey, None, turn);
                    choose_branch(branches, &inputs.with_saved_fields(&instance.event))
                }
                Action::Message(step) => step.then,
                Action::SetTag { then, .. } | Action::Goal { then, .. } => *then,
                Action::Wait(_) | Action::Offer(_) | Action::Exit { .. } => return None,
            };
        }
        None
    }

    /// The bound, other than its budget, that another such order would exceed. Promised rewards have their places.
    fn reached_bound(&self, order: &Name, template: &OrderTemplate, turn: Turn<'_>) -> Option<OrderBound> {
        let unpromised = |limit: OrderLimit| OrderLimit {
            count: limit.count.saturating_sub(self.count_open_promises(order, turn)),
            ..limit
        };
        if template
            .limit
            .map(unpromised)
            .is_some_and(|limit| !self.is_within_limit(order, limit, turn.now, turn))
        {
            return Some(OrderBound::Limit);
        }
        self.orders().is_full().then_some(OrderBound::OpenOrders)
    }
}
