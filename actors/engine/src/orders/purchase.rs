//! Acceptances that place an order, directly or through `on_accept`. Such an acceptance has its whole effect, or is refused.
//!
//! The checks are in [`crate::offers::acceptance`], since decisions share them.

use crate::effects::Effects;
use crate::inputs::{Response, ResponseTarget, Trigger, Turn};
use crate::measurement::attribution::acceptance_cost;
use crate::measurement::results::is_plausible;
use crate::offers::acceptance::OrderPath;
use crate::offers::presented_price::AcceptedPrice;
use crate::offers::response_window::REPEATED;
use crate::orders::{OrderCause, OrdersMut};
use crate::state::{AcceptedTerms, Customer, JourneyRef, LedgerEntry, OrderBound, Sale, Target};
use playbook::Name;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::offer::Offer;

/// An acceptance that would place an order, before it is applied.
pub(crate) struct Purchase {
    sale: Sale,
    pub path: OrderPath,
    direction: Direction,
}

impl Purchase {
    /// The id under which the acceptance's suppressions are stored, if a failed order may lift them.
    pub(crate) fn releasable_sale_id(&self) -> Option<u64> {
        self.path.is_releasable.then(|| self.sale.terms.sale_id())
    }
}

impl OrdersMut<'_> {
    /// Records the sale and places the offer's own order. `outcome` holds the acceptance's other effects.
    pub(crate) fn record_sale(
        &mut self,
        purchase: Purchase,
        reached_target: Option<&Target>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let mut sale = purchase.sale;
        let terms = &sale.terms;
        if self.orders().for_acceptance(&terms.decision_id, &terms.offer).is_some() {
            return;
        }
        // A purchase that has already happened keeps its value, even if its reward fails.
        sale.value = sale.value.take().filter(|_| reached_target.is_none());
        sale.stock = effects.units.taken.iter().map(|taken| taken.unit.clone()).collect();
        if let Some(LedgerEntry::Issued(plan)) = effects.plans.first() {
            sale.issued_plan = Some(Name::clone(&plan.terms.instance));
        }
        let cause = OrderCause {
            key: format!("{}\n{}", terms.decision_id, terms.offer),
            terms: Some(terms),
            origin: sale.origin.clone(),
            trigger: Trigger::new(sale.accepted_at),
            journey: None,
            event: reached_target.map_or(&[], |target| &target.event),
            target: reached_target,
            fulfils_sale: true,
            instances: self
                .journeys
                .running()
                .filter(|instance| sale.journeys.contains(&JourneyRef::from(*instance)))
                .collect(),
        };
        let template = turn.active.offer_or_removed(&terms.offer).and_then(Offer::order);
        if let Some(order) = template.and_then(|order| self.prepare_order(order, cause, turn)) {
            sale.order = Some(Name::clone(&order.key));
            self.place_order(order, effects);
        }
        if sale.order.is_some() {
            self.update_holding(&sale, true, turn);
        }
        self.billing_mut().ledger.add(sale);
    }

    /// A sale makes an owner once its order is placed, and is no purchase if that definitely fails. The order of an offer that events
    /// accept is only its reward.
    pub(super) fn update_holding(&mut self, sale: &Sale, is_valid: bool, turn: Turn<'_>) {
        let offer = turn.active.offer_or_removed(&sale.terms.offer);
        let Some(offer) = offer.filter(|offer| offer.is_product() && offer.accepted_by().is_none()) else {
            return;
        };
        if is_valid {
            self.as_profile().record_sale(&offer.id, sale.accepted_at, offer.lasts_ms(), turn);
        } else {
            self.as_profile().take_back_sale(&offer.id, sale.accepted_at, turn);
        }
    }
}

impl Customer {
    /// Returns `None` unless the response is an acceptance that leads to an order.
    pub(crate) fn find_purchase(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<Purchase> {
        if response.kind != ResponseKind::Accepted {
            return None;
        }

        let playbook = &*turn.active.playbook;
        let id = &target.subject.offer;
        let offer = turn.active.offer_or_removed(id);
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let accepted_at = response.at.unwrap_or(turn.now);
        let presented_at =
            self.response_window(response, target, playbook).map_or(accepted_at, |window| window.from);
        let origin = contact.map_or_else(
            || Some(self.offer_origin(id, Origin::Inbound, playbook)),
            |contact| contact.origin.clone(),
        );

        let is_from_step = origin.as_ref().is_some_and(|origin| origin.step().is_some());
        let mut path = self.find_order_path(id, presented_at, is_from_step, turn)?;

        let terms = self.accepted_terms(response, target, turn)?;
        let price = AcceptedPrice { paid: terms.price, presented: self.presented_price(response, target) };
        let channel = terms.channel.clone().unwrap_or_default();
        let value = playbook.offer(id).and_then(|offer| self.sale_value(offer, &channel, &price, turn));

        let sale = Sale {
            terms,
            accepted_at,
            by: response.by,
            contact_id: target.contact.clone(),
            origin,
            journeys: std::mem::take(&mut path.journeys),
            order: None,
            value: value.filter(is_plausible).map(|value| (Name::clone(&playbook.kpi), value)),
            offer_cost: acceptance_cost(offer, contact).unwrap_or(0.0),
            is_void: false,
            stock: Vec::new(),
            issued_plan: None,
            released: None,
        };
        Some(Purchase {
            sale,
            path,
            direction: contact.map_or(Direction::Inbound, |contact| contact.direction),
        })
    }

    fn accepted_terms(
        &self,
        response: &Response,
        target: &ResponseTarget,
        turn: Turn<'_>,
    ) -> Option<AcceptedTerms> {
        let offer = &target.subject.offer;
        let decision_id = self.response_decision_id(response, target)?;
        let contact = target.contact.as_ref().and_then(|id| self.contacts.get(id));
        let plan = self.plans.presented_terms(decision_id, offer).cloned();
        let price = match &plan {
            Some(plan) => Some(plan.price()),
            None => self.accepted_price(response, target, turn).paid,
        };
        Some(AcceptedTerms {
            offer: Name::clone(offer),
            decision_id: decision_id.into(),
            channel: contact
                .map(|contact| Name::clone(&contact.channel))
                .or_else(|| Some(self.presentation(response)?.channel)),
            line: contact.and_then(|contact| contact.line.clone()),
            price,
            plan,
        })
    }

    /// `repeated` if a sale already covers the presentation, regardless of its reporter and its order's result.
    pub(crate) fn find_repeat(&self, purchase: &Purchase) -> Option<InternedStr> {
        let terms = &purchase.sale.terms;
        let mut same_offer = self.billing.ledger.sales.iter().filter(|sale| sale.terms.offer == terms.offer);
        same_offer
            .any(|sale| {
                sale.terms.decision_id == terms.decision_id || sale.accepted_at > purchase.path.presented_at
            })
            .then_some(REPEATED)
    }

    /// The reason why the offer no longer applies.
    pub(crate) fn recheck(&self, purchase: &Purchase, turn: Turn<'_>) -> Option<InternedStr> {
        let terms = &purchase.sale.terms;
        let request = DecisionRequest {
            line: terms.line.clone(),
            ..DecisionRequest::new(terms.channel.clone().unwrap_or_default(), purchase.direction)
        };
        self.recheck_offer(&purchase.path, purchase.sale.accepted_at, Some(&request), turn)
    }

    /// The bound that the latest sale's order exceeded, if this outcome placed it.
    pub(crate) fn find_exceeded_bound(&self, effects: &Effects) -> Option<OrderBound> {
        let key = self.billing.ledger.sales.last()?.order.as_ref()?;
        effects.orders.iter().find(|order| order.key == *key)?.exceeded_bound()
    }
}
