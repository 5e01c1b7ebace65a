//! Builds the facts that a turn emits, with one function per kind ([`crate::state::fact`]).
//!
//! Names and fields are part of the public API ([reference](../../../../docs/reference/facts.md)).

use crate::effects::decision::Decision;
use crate::inputs::response::is_verdict;
use crate::inputs::{Event, Response};
use crate::state::encoding::compact::round_to_short;
use crate::state::offers::promises::{BudgetReservation, Promise, ReservationState};
use crate::state::profile::lifecycle::StageChange;
use crate::state::{
    Contact, Fact, FactFields, FactKind, JourneyInstance, LedgerEntry, Order, OrderState, Override, Revision,
};
use playbook::base::consent::ConsentRecord;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::origin::Origin;
use playbook::base::response::ResponseBy;
use playbook::base::word::InternedStr;
use playbook::outcomes::OutcomeDefinition;
use playbook::{Name, Playbook, Timestamp};

/// Adds the fields of an origin to a fact's body.
pub(crate) fn with_origin(body: FactFields, origin: Option<&Origin>) -> FactFields {
    let run = origin.and_then(Origin::run);
    body.with_optional_field("origin", origin.map(Origin::to_string).as_ref())
        .with_optional_field("campaign", run.map(|run_round| &run_round.run))
        .with_optional_field(
            "round",
            run.filter(|run_round| run_round.round > 0).map(|run_round| f64::from(run_round.round)),
        )
}

/// Adds the list of a customer's experiments and arms, unless it is empty.
pub(crate) fn with_experiments<'a>(
    body: FactFields,
    arms: impl Iterator<Item = (&'a Name, &'a Name)>,
) -> FactFields {
    let arms = Vec::from_iter(arms.map(|(id, arm)| FactFields::new().with("id", id).with("arm", arm)));
    if arms.is_empty() { body } else { body.with("experiments", arms) }
}

pub(crate) fn from_decision(decision: &Decision, request: &DecisionRequest, revision: Revision) -> Fact {
    let offers = decision.items.iter().map(|item| {
        // Only the first item is learned from, and compared with its outcome.
        let is_exact = item.rank == 1 || revision < Revision::R3;
        FactFields::new()
            .with("offer", &item.offer)
            .with("propensity", if is_exact { item.propensity } else { round_to_short(item.propensity) })
            .with("shown_probability", item.shown_probability)
            .with_optional_field("price", item.price)
    });
    let experiment = decision.experiment.as_ref();
    let body = FactFields::new()
        .with("channel", &decision.channel)
        .with("direction", decision.direction.as_str())
        .with_optional_field("placement", request.placement.as_ref())
        .with_optional_field("purpose", request.purpose.as_ref())
        .with("playbook", &decision.playbook)
        .with("arm", decision.arm.as_str())
        .with("basis", decision.basis.as_str())
        .with_optional_field("experiment", experiment.map(|treatment| &treatment.experiment))
        .with_optional_field("experiment_arm", experiment.map(|treatment| &treatment.arm))
        .with_optional_field("withheld_offer", decision.counterfactual.as_ref())
        .with("offers", offers.collect::<Vec<_>>())
        .with(
            "withheld",
            decision.withheld.iter().map(|withheld| Name::clone(&withheld.code)).collect::<Vec<_>>(),
        );
    let body = with_experiments(body, decision.listed_arms().map(|arm| (&arm.experiment, &arm.arm)));
    let first_contact_id = decision.items.first().and_then(|item| item.contact_id.as_ref());
    let personal = FactFields::new()
        .with("decision_id", &decision.decision_id)
        .with_optional_field("contact_id", first_contact_id)
        .with_optional_field("request_id", request.request_id.as_ref())
        .with_optional_field("line", decision.line.as_ref());
    Fact { kind: FactKind::Decision, at: decision.at, body, personal }
}

/// A contact's state change: `reserved`, or the status of a receipt.
pub(crate) fn from_contact(contact: &Contact, state: InternedStr, at: Timestamp) -> Fact {
    let body = FactFields::new()
        .with("state", state)
        .with("offer", &contact.offer)
        .with("kind", &contact.kind)
        .with("channel", &contact.channel)
        .with("purpose", &contact.purpose)
        .with("direction", contact.direction.as_str());
    let body = with_origin(body, contact.origin.as_ref());
    let personal = FactFields::new()
        .with("contact_id", &contact.id)
        .with_optional_field("decision_id", Some(&contact.decision_id))
        .with_optional_field("line", contact.line.as_ref());
    Fact { kind: FactKind::Contact, at, body, personal }
}

/// A response to an offer. Delivery receipts are contact facts instead. `code` says why an acceptance had no effect.
pub(crate) fn from_response(
    response: &Response,
    offer: &Name,
    contact: Option<&Contact>,
    at: Timestamp,
    code: Option<InternedStr>,
) -> Fact {
    if let Some(contact) = contact.filter(|_| !is_verdict(response.kind)) {
        return from_contact(contact, response.kind.as_str(), at);
    }
    let body = FactFields::new()
        .with("response", response.kind.as_str())
        .with("offer", offer)
        .with_optional_field("channel", contact.map(|contact| &contact.channel))
        .with("by", response.by.as_str())
        .with("applied", code.is_none())
        .with_optional_field("code", code)
        .with_optional_field(
            "reason_code",
            response.reason.as_deref().filter(|_| response.by == ResponseBy::Agent).map(reason_code),
        );
    let body = with_origin(body, contact.and_then(|contact| contact.origin.as_ref()));
    let decision_id = contact.map(|contact| &contact.decision_id).or(response.decision_id.as_ref());
    let personal = FactFields::new()
        .with_optional_field("decision_id", decision_id)
        .with_optional_field("contact_id", contact.map(|contact| &contact.id))
        .with_optional_field("response_id", response.response_id.as_ref())
        .with_optional_field("reason", response.reason.as_ref());
    Fact { kind: FactKind::Response, at, body, personal }
}

/// Reduces an agent's reason to a short code that may outlive an erasure. Free text may name people, so it becomes `other`.
fn reason_code(reason: &str) -> &str {
    const BYTES_MAX: usize = 32;
    let is_code = reason.bytes().all(|byte| byte.is_ascii_lowercase() || b"_- ".contains(&byte));
    if is_code && reason.len() <= BYTES_MAX { reason } else { "other" }
}

pub(crate) fn from_consent(record: &ConsentRecord) -> Fact {
    let body = FactFields::new()
        .with("purpose", &record.purpose)
        .with("channel", &record.channel)
        .with("state", record.state.as_str())
        .with_optional_field("expires_at", record.expires_at)
        .with_optional_field(
            "zone_shift_ms",
            (record.zone_shift_ms != 0).then(|| f64::from(record.zone_shift_ms)),
        )
        .with_optional_field("dated_by", record.dating.dated_by());
    let personal = FactFields::new()
        .with_optional_field("basis", record.basis.as_ref())
        .with_optional_field("source", record.source.as_ref())
        .with_optional_field("text_version", record.text_version.as_ref());
    Fact { kind: FactKind::Consent, at: record.at, body, personal }
}

/// The latest record of a series. It is marked, so that reports and feeds do not take it for a new choice.
pub(crate) fn from_consent_repeat(record: &ConsentRecord) -> Fact {
    let fact = from_consent(record);
    Fact { body: fact.body.with("repeat", true), ..fact }
}

/// A transition of a journey instance.
#[derive(Clone, Copy, Debug)]
pub(crate) enum JourneyEvent<'a> {
    /// The instance reached its current step. Reaching the first step is the entry.
    Step,
    /// The instance moved to the same step in another version of the journey.
    Migrated,
    Goal(&'a Name),
    End(&'a Name),
}

pub(crate) fn from_journey(instance: &JourneyInstance, event: JourneyEvent<'_>, at: Timestamp) -> Fact {
    let (event_name, goal, reason) = match event {
        JourneyEvent::Step if instance.step_count <= 1 => ("entered", None, None),
        JourneyEvent::Step | JourneyEvent::Migrated => ("step", None, None),
        JourneyEvent::Goal(goal) => ("goal", Some(goal), None),
        JourneyEvent::End(reason) => ("ended", None, Some(reason)),
    };
    let body = FactFields::new()
        .with("journey", &instance.journey)
        .with("event", event_name)
        .with("step", &instance.step)
        .with_optional_field("migrated", matches!(event, JourneyEvent::Migrated).then_some(true))
        .with_optional_field("goal", goal)
        .with_optional_field("reason", reason);
    let personal = FactFields::new().with_optional_field("key", instance.key.as_ref());
    Fact { kind: FactKind::Journey, at, body, personal }
}

/// A trigger that started no instance, although it met the entry rule, or the rule lacked consent to profiling.
pub(crate) fn from_missed_entry(journey: &Name, reason: InternedStr, at: Timestamp) -> Fact {
    let body = FactFields::new().with("journey", journey).with("event", "missed").with("reason", reason);
    Fact { kind: FactKind::Journey, at, body, personal: FactFields::new() }
}

pub(crate) fn from_override(offer_override: &Override) -> Fact {
    let body = FactFields::new()
        .with("offer", &offer_override.offer)
        .with("action", offer_override.action.as_str())
        .with("expires_at", offer_override.expires_at);
    let personal = FactFields::new().with("reason", &offer_override.reason).with("by", &offer_override.by);
    Fact { kind: FactKind::Override, at: offer_override.at, body, personal }
}

pub(crate) fn from_override_removal(offer: &str, at: Timestamp) -> Fact {
    let body = FactFields::new().with("offer", offer).with("action", "remove");
    Fact { kind: FactKind::Override, at, body, personal: FactFields::new() }
}

pub(crate) fn from_plan(entry: &LedgerEntry) -> Fact {
    let (body, personal) = match entry {
        LedgerEntry::Issued(issued) => {
            let terms = &issued.terms;
            let body = FactFields::new()
                .with("event", "issued")
                .with("plan", &terms.plan)
                .with("offer", &terms.offer)
                .with("price", terms.price())
                .with("currency", &terms.currency);
            let personal = FactFields::new().with("instance", &terms.instance);
            (body, personal.with_optional_field("line", terms.line.as_ref()))
        }
        LedgerEntry::Cancelled(cancelled) => {
            let personal = FactFields::new().with("instance", &cancelled.instance);
            let body = FactFields::new().with("event", "cancelled");
            (body, personal.with_optional_field("reason", cancelled.reason.as_ref()))
        }
    };
    Fact { kind: FactKind::Plan, at: entry.at(), body, personal }
}

/// Carries changes to report counts that belong to no other fact. Returns `None` if there are none.
pub(crate) fn from_assignment(counts: Vec<FactFields>, at: Timestamp) -> Option<Fact> {
    let fact = Fact { kind: FactKind::Assignment, at, body: FactFields::new(), personal: FactFields::new() };
    (!counts.is_empty()).then(|| fact.with_counts(counts))
}

/// An event that counts as an outcome, with its amount and worth.
pub(crate) fn from_outcome(
    rule: &OutcomeDefinition,
    [amount, worth]: [Option<f64>; 2],
    occurrence: Occurrence<'_>,
    at: Timestamp,
) -> Fact {
    let body = FactFields::new()
        .with("outcome", &rule.id)
        .with_optional_field("event", rule.event_type())
        .with_optional_field("amount", amount)
        .with_optional_field("worth", worth);
    let personal = match occurrence {
        Occurrence::Event(event) => {
            FactFields::new().with("event_id", &*event.id).with("event_source", &*event.source)
        }
        Occurrence::Purchase { product, .. } | Occurrence::Refund { product, .. } => {
            FactFields::new().with("product", product)
        }
    };
    Fact { kind: FactKind::Outcome, at, body, personal }
}

/// A move between stages. It names no stage of a private tag.
pub(crate) fn from_stage_change(change: &StageChange, playbook: &Playbook) -> Fact {
    let tag = playbook.life_cycle.as_ref().and_then(|life_cycle| playbook.tags.get(&life_cycle.tag));
    let mut body = FactFields::new();
    if tag.is_some_and(|tag| !tag.private) {
        body = body.with("from", &change.from).with("to", &change.to);
    }
    Fact { kind: FactKind::Stage, at: change.at, body, personal: FactFields::new() }
}

/// A move that counts as an outcome.
pub(crate) fn from_stage_outcome(rule: &OutcomeDefinition, at: Timestamp) -> Fact {
    Fact {
        kind: FactKind::Outcome,
        at,
        body: FactFields::new().with("outcome", &rule.id),
        personal: FactFields::new(),
    }
}

/// What has reported an outcome.
#[derive(Clone, Copy)]
pub(crate) enum Occurrence<'a> {
    Event(&'a Event),
    Purchase {
        product: &'a Name,
        /// `None` for an order line, which remembers by itself that it was counted.
        start: Option<Timestamp>,
    },
    /// `reports` are the keys of the memberships that have counted the purchase.
    Refund {
        product: &'a Name,
        reports: &'a [u32],
    },
}

/// A reservation's new state. Its changes all count on the day of its promise, so their sum is what is still reserved.
pub(crate) fn from_reservation(promise: &Promise, reservation: &BudgetReservation, at: Timestamp) -> Fact {
    let (state, change) = match reservation.state {
        ReservationState::Held { .. } => ("reserved", reservation.cost),
        ReservationState::Released => ("released", -reservation.cost),
        ReservationState::Spent => ("spent", -reservation.cost),
    };
    let body = FactFields::new()
        .with("state", state)
        .with("order", &reservation.order)
        .with("offer", &promise.offer)
        .with("channel", &reservation.channel)
        .with("reserved", change)
        .with("booked_at", reservation.at);
    let personal = FactFields::new().with_optional_field("decision_id", promise.decision_ids.first());
    Fact { kind: FactKind::Reservation, at, body: with_origin(body, Some(&reservation.origin)), personal }
}

/// An order's state after a change.
pub(crate) fn from_order(order: &Order) -> Fact {
    let body = FactFields::new()
        .with("state", order.state.as_str())
        .with("order", &order.order)
        .with_optional_field("doubtful", (order.state == OrderState::Failed).then_some(order.is_doubtful))
        .with("channel", &order.channel)
        .with_optional_field("offer", order.offer.as_ref())
        .with_optional_field("journey", order.journey.as_ref().map(|instance| &instance.journey));
    let personal = FactFields::new()
        .with("order_id", &order.key)
        .with_optional_field("decision_id", order.decision_id.as_ref())
        .with_optional_field("line", order.line.as_ref())
        .with_optional_field("code", order.code.as_ref())
        .with_optional_field("reason", order.reason.as_ref());
    Fact { kind: FactKind::Order, at: order.changed_at, body, personal }
}
