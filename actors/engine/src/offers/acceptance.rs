//! The checks that can refuse an acceptance that would place an order.
//!
//! An acceptance runs them in [`crate::conversation::respond`]. A decision runs them beforehand, in [`super::refused_purchases`], so that it
//! shows nothing that can't be bought.

use crate::inputs::{Turn, find_template};
use crate::offers::second_sale::{ALREADY_ORDERED, ALREADY_OWNED};
use crate::policy::holds::OFFER_STOPPED;
use crate::policy::windows::calendar_window;
use crate::state::{Customer, JourneyRef, Order, OrderBound, OrderState, Sale};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::base::word::InternedStr;
use playbook::contact_rules::CapWindow;
use playbook::journeys::Action;
use playbook::layers::Layer;
use playbook::offer::Offer;
use playbook::orders::OrderLimit;
use playbook::{Journey, Name, Timestamp};
use std::collections::BTreeSet;

const OFFER_ENDED: InternedStr = "offer_ended";
const STEP_LEFT: InternedStr = "step_left";
const NOT_ELIGIBLE: InternedStr = "not_eligible";
pub(crate) const PLAN_NOT_ISSUED: InternedStr = "plan_not_issued";

/// The code with which an order in doubt blocks another one, or ends its journey.
pub(crate) const ORDER_IN_DOUBT: InternedStr = "order_in_doubt";
pub(crate) const ORDER_IN_DOUBT_DETAIL: &str =
    "an earlier order of the offer may have been carried out, and has no result yet";

/// How long after its end a limit's window admits orders. Older counts are dropped, so later orders are refused.
pub(crate) const LATE_TRIGGER_MS: i64 = 92 * DAY_MS;
/// Maximum stored times per limit, nine bytes each: enough for the largest daily limit. Further orders are refused.
const LIMIT_USES_MAX: usize = 10_000;

/// How accepting an offer leads to an order.
pub(crate) struct OrderPath {
    offer: Name,
    pub presented_at: Timestamp,
    /// The instances that are making the offer.
    pub journeys: Vec<JourneyRef>,
    is_step_left: bool,
    pub(super) needs_recheck: bool,
    pub is_releasable: bool,
}

/// The explanation of a code with which a purchase is refused; `None` for other codes.
pub(crate) fn refusal_detail(code: &str) -> Option<&'static str> {
    Some(match code {
        OFFER_ENDED => "the offer has ended",
        OFFER_STOPPED => "the offer is stopped, or was stopped and has another price or text now",
        STEP_LEFT => "the journey has left the step that made the offer",
        NOT_ELIGIBLE => "the customer is no longer eligible for the offer",
        "excluded" => "the customer owns or has ordered something that the offer excludes",
        "requires" | "follows" => "the customer no longer has what the offer builds on",
        "component_owned" => "the customer owns a part of the bundle",
        "in_owned_bundle" => "the customer owns a bundle that includes the product",
        "no_upgrade" => "the customer owns or has ordered a plan of which this is no upgrade",
        "unknown_plan" => "the customer's present plan is not in the playbook",
        ALREADY_OWNED => "the customer already owns the product",
        ALREADY_ORDERED => "the customer has already ordered the product",
        ORDER_IN_DOUBT => ORDER_IN_DOUBT_DETAIL,
        PLAN_NOT_ISSUED => "the offer's price plan could not be issued",
        _ => OrderBound::NAMES.iter().find(|(name, _)| *name == code)?.1.detail(),
    })
}

impl Customer {
    /// Returns `None` unless accepting the offer leads to an order. `is_from_step` says that a journey's step presented it.
    pub(crate) fn find_order_path(
        &self,
        id: &Name,
        presented_at: Timestamp,
        is_from_step: bool,
        turn: Turn<'_>,
    ) -> Option<OrderPath> {
        let playbook = &*turn.active.playbook;
        let offer = turn.active.offer_or_removed(id);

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
                    || is_from_step;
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

        Some(OrderPath {
            offer: Name::clone(id),
            presented_at,
            journeys,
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

    /// The reason why the offer no longer applies. Eligibility is checked only with a `request`, and a rule with an unknown result refuses nothing.
    pub(crate) fn recheck_offer(
        &self,
        path: &OrderPath,
        accepted_at: Timestamp,
        request: Option<&DecisionRequest>,
        turn: Turn<'_>,
    ) -> Option<InternedStr> {
        let playbook = &*turn.active.playbook;
        let current = playbook.offer(&path.offer);
        let has_ended = current.is_none_or(|offer| offer.valid.to().is_some_and(|to| accepted_at >= to));
        if has_ended && turn.active.offer_or_removed(&path.offer).and_then(Offer::catalogue).is_some() {
            return Some(OFFER_ENDED);
        }

        if !path.needs_recheck {
            return None;
        }
        if self.orders_in_doubt(&path.offer).next().is_some() {
            return Some(ORDER_IN_DOUBT);
        }
        if path.is_step_left {
            return Some(STEP_LEFT);
        }
        // Outside `catalogues`, a removed or retired offer can still be bought.
        let offer = current.filter(|offer| !playbook.catalogue_offers.retired.contains(&offer.id))?;
        if has_ended {
            return Some(OFFER_ENDED);
        }
        if let (Some(request), Some(rule)) = (request, Layer::Eligible.rule(offer))
            && !rule.tests_for_context()
            && rule.holds(&self.decision_rule_inputs(request, turn).with_offer(offer)) == Some(false)
        {
            return Some(NOT_ELIGIBLE);
        }
        let any_request = DecisionRequest::new(Name::default(), Direction::Inbound);
        self.find_conflict(offer, path.presented_at, request.unwrap_or(&any_request), turn)
    }

    /// The offers of the customer's orders and sales.
    pub(super) fn offers_with_orders(&self) -> BTreeSet<&Name> {
        let ordered = self.orders().all().iter().filter_map(|order| order.offer.as_ref());
        ordered.chain(self.billing.ledger.sales.iter().map(|sale| &sale.terms.offer)).collect()
    }

    /// Whether an order of the offer may yet be fulfilled, or was done since this time.
    pub(super) fn has_ordered(&self, offer: &Name, since: Timestamp) -> bool {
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

    /// The orders of this offer that the system may have carried out, although it has reported no result.
    pub(crate) fn orders_in_doubt<'a>(&'a self, offer: &'a Name) -> impl Iterator<Item = &'a Order> {
        self.orders()
            .all()
            .iter()
            .filter(move |order| order.is_in_doubt() && order.offer.as_ref() == Some(offer))
    }

    /// Whether every window that contains `at` has room for another order.
    pub(crate) fn is_within_limit(
        &self,
        order: &Name,
        limit: OrderLimit,
        at: Timestamp,
        turn: Turn<'_>,
    ) -> bool {
        let uses = self.billing.ledger.limit_uses.get(order).map_or(&[][..], Vec::as_slice);
        let has_room = |from: Timestamp, to: Timestamp| {
            turn.now.since_ms(to) < LATE_TRIGGER_MS
                && uses.len() < LIMIT_USES_MAX
                && uses.iter().filter(|used_at| (from..to).contains(*used_at)).count() < limit.count
        };
        match limit.window {
            CapWindow::Lifetime => uses.len() < limit.count,
            CapWindow::Calendar(unit) => {
                let (from, to) = calendar_window(unit, at, &self.zone(&turn.active.playbook, turn.now));
                has_room(from, to)
            }
            CapWindow::Rolling { length_ms } => {
                // The fullest window ends with this order, or with a later one that arrived before it.
                let later =
                    uses.iter().copied().filter(|used_at| (0..length_ms).contains(&used_at.since_ms(at)));
                later.chain([at]).all(|last| has_room(last.plus_ms(1 - length_ms), last.plus_ms(1)))
            }
        }
    }
}
