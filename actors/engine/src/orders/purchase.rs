//! Acceptances that place an order, directly or through `on_accept`. Such an acceptance has its whole effect, or is refused.

use crate::effects::Effects;
use crate::inputs::{Response, ResponseTarget, Trigger, Turn};
use crate::measurement::attribution::acceptance_cost;
use crate::offers::response_window::REPEATED;
use crate::orders::doubtful::{ORDER_IN_DOUBT, ORDER_IN_DOUBT_DETAIL};
use crate::orders::{OrderCause, OrdersMut, find_template};
use crate::state::{AcceptedTerms, Customer, JourneyRef, LedgerEntry, OrderBound, OrderState, Sale, Target};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::origin::Origin;
use playbook::base::response::ResponseKind;
use playbook::base::word::InternedStr;
use playbook::journeys::Action;
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::{Journey, Name, Timestamp};

const OFFER_ENDED: InternedStr = "offer_ended";
const STEP_LEFT: InternedStr = "step_left";
const NOT_ELIGIBLE: InternedStr = "not_eligible";
const EXCLUDED: InternedStr = "excluded";
pub(crate) const PLAN_NOT_ISSUED: InternedStr = "plan_not_issued";

/// An acceptance that would place an order, before it is applied.
pub(crate) struct Purchase {
    sale: Sale,
    presented_at: Timestamp,
    direction: Direction,
    is_step_left: bool,
    needs_recheck: bool,
    is_releasable: bool,
}

impl Purchase {
    /// The id under which the acceptance's suppressions are stored, if a failed order may lift them.
    pub(crate) fn releasable_sale_id(&self) -> Option<u64> {
        self.is_releasable.then(|| self.sale.terms.sale_id())
    }
}

/// The explanation of a code with which a purchase is refused; `None` for other codes.
pub(crate) fn refusal_detail(code: &str) -> Option<&'static str> {
    Some(match code {
        OFFER_ENDED => "the offer has ended",
        STEP_LEFT => "the journey has left the step that made the offer",
        NOT_ELIGIBLE => "the customer is no longer eligible for the offer",
        EXCLUDED => "the customer owns or has ordered something that the offer excludes",
        ORDER_IN_DOUBT => ORDER_IN_DOUBT_DETAIL,
        PLAN_NOT_ISSUED => "the offer's price plan could not be issued",
        _ => OrderBound::NAMES.iter().find(|(name, _)| *name == code)?.1.detail(),
    })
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
        let playbook = &*turn.active.playbook;
        let mut sale = purchase.sale;
        let terms = &sale.terms;
        if self.orders().for_acceptance(&terms.decision_id, &terms.offer).is_some() {
            return;
        }
        // A purchase that has already happened keeps its value, even if its reward fails.
        let valued_offer = playbook.offer(&terms.offer).filter(|_| reached_target.is_none());
        let value = valued_offer
            .and_then(|offer| self.offer_value(offer, &terms.channel.clone().unwrap_or_default(), turn));
        sale.value = value.map(|value| (Name::clone(&playbook.kpi), value));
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
        self.billing_mut().ledger.add(sale);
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

        // The offer's own order, and those of the journeys that are making it.
        let mut orders = Vec::from_iter(offer.and_then(Offer::order));
        let mut journeys = Vec::new();
        for instance in self.journeys.running().filter(|instance| instance.offer.as_ref() == Some(id)) {
            journeys.push(JourneyRef::from(instance));
            if let Some(journey) = turn.active.journey(&instance.journey, &instance.version)
                && let Some(Action::Offer(step)) = journey.step(&instance.step).map(|step| &step.action)
            {
                orders.extend(journey.orders_after_acceptance(step));
            }
        }

        // Otherwise those of a step that made it earlier.
        let mut is_step_left = false;
        if journeys.is_empty() {
            is_step_left =
                offer.and_then(|offer| offer.extras.as_ref()).is_some_and(|extras| extras.journey_only)
                    || origin.as_ref().is_some_and(|origin| origin.step().is_some());
            for journey in playbook.journeys.iter() {
                for step in &journey.steps {
                    // Without a contact there is no origin, so an offer that depends on `on_accept` is traced by its time.
                    if let Action::Offer(offer_step) = &step.action
                        && offer_step.offer == *id
                        && (is_step_left
                            || orders.is_empty() && self.had_reached_step(journey, &step.id, presented_at))
                    {
                        is_step_left = true;
                        orders.extend(journey.orders_after_acceptance(offer_step));
                    }
                }
            }
        }

        let templates: Vec<_> =
            orders.into_iter().filter_map(|order| find_template(order, Some(id), turn)).collect();
        if templates.is_empty() {
            return None;
        }

        let sale = Sale {
            terms: self.accepted_terms(response, target, turn)?,
            accepted_at,
            by: response.by,
            contact_id: target.contact.clone(),
            origin,
            journeys,
            order: None,
            value: None,
            offer_cost: acceptance_cost(offer, contact).unwrap_or(0.0),
            is_void: false,
            stock: Vec::new(),
            issued_plan: None,
            released: None,
        };
        Some(Purchase {
            sale,
            presented_at,
            direction: contact.map_or(Direction::Inbound, |contact| contact.direction),
            is_step_left,
            needs_recheck: templates.iter().any(|template| template.recheck),
            is_releasable: templates.iter().any(|template| template.release_on_failure),
        })
    }

    /// An instance that has ended no longer has its steps, so its whole duration counts.
    fn had_reached_step(&self, journey: &Journey, step: &Name, at: Timestamp) -> bool {
        let running = self.journeys.running().filter(|instance| instance.journey == journey.id);
        running.flat_map(|instance| &instance.trail).any(|(visited, since)| visited == step && *since <= at)
            || self
                .journeys
                .past()
                .any(|past| past.journey == journey.id && past.entered_at <= at && at <= past.ended_at)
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
        let price = match (&plan, self.presented_price(response, target)) {
            (Some(plan), _) => Some(plan.price()),
            (None, Some(price)) => price.amount,
            (None, None) => {
                let presented = self
                    .recommendations
                    .presented(turn.now)
                    .find(|presented| presented.original.offer == *offer);
                presented
                    .and_then(|presented| presented.price)
                    .or_else(|| turn.active.offer_or_removed(offer)?.price)
            }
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
                sale.terms.decision_id == terms.decision_id || sale.accepted_at > purchase.presented_at
            })
            .then_some(REPEATED)
    }

    /// The reason why the offer no longer applies. A rule with an unknown result refuses nothing.
    pub(crate) fn recheck(&self, purchase: &Purchase, turn: Turn<'_>) -> Option<InternedStr> {
        if !purchase.needs_recheck {
            return None;
        }
        if self.orders_in_doubt(&purchase.sale.terms.offer).next().is_some() {
            return Some(ORDER_IN_DOUBT);
        }
        if purchase.is_step_left {
            return Some(STEP_LEFT);
        }
        let terms = &purchase.sale.terms;
        let offer = turn.active.playbook.offer(&terms.offer)?;
        if offer.valid.to().is_some_and(|to| purchase.sale.accepted_at >= to) {
            return Some(OFFER_ENDED);
        }
        let request = DecisionRequest {
            line: terms.line.clone(),
            ..DecisionRequest::new(terms.channel.clone().unwrap_or_default(), purchase.direction)
        };
        let inputs = self.decision_rule_inputs(&request, turn).with_offer(offer);
        if Layer::Eligible
            .rule(offer)
            .is_some_and(|rule| !rule.tests_for_context() && rule.holds(&inputs) == Some(false))
        {
            return Some(NOT_ELIGIBLE);
        }
        let mut excluded = offer.extras.as_ref()?.relations.excludes.iter();
        excluded
            .any(|other| self.owns(other) || self.has_ordered(other, purchase.presented_at))
            .then_some(EXCLUDED)
    }

    /// Whether an order of the offer may yet be fulfilled, or was done since this time.
    fn has_ordered(&self, offer: &Name, since: Timestamp) -> bool {
        let awaits_order_step = |sale: &Sale| {
            sale.terms.offer == *offer
                && sale.order.is_none()
                && self.journeys.running().any(|instance| sale.journeys.contains(&JourneyRef::from(instance)))
        };
        let mut orders = self.orders().all().iter().filter(|order| order.offer.as_ref() == Some(offer));
        self.billing.ledger.sales.iter().any(awaits_order_step)
            || orders.any(|order| match order.state {
                OrderState::Waiting | OrderState::Taken => true,
                OrderState::Done => order.changed_at >= since,
                OrderState::Failed => order.is_doubtful && order.changed_at >= since,
            })
    }

    /// The bound that the latest sale's order exceeded, if this outcome placed it.
    pub(crate) fn find_exceeded_bound(&self, effects: &Effects) -> Option<OrderBound> {
        let key = self.billing.ledger.sales.last()?.order.as_ref()?;
        effects.orders.iter().find(|order| order.key == *key)?.exceeded_bound()
    }
}
