//! The customer of the golden files, with data in every snapshot section.
//!
//! Populate each new section here; the tests in `snapshots.rs` fail until then.

use crate::fixture::{PLAYBOOK, Subject, id, map, playbook, request, response, stored_playbook_after};
use ::playbook::Playbook;
use ::playbook::base::consent::ConsentState;
use ::playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use ::playbook::base::identity::IdentityStep;
use ::playbook::base::response::{ResponseBy, ResponseKind};
use ::playbook::base::timestamp::DAY_MS;
use ::playbook::base::value::Value;
use engine::decision::PlanTerms;
use engine::profile::tags::TagPatch;
use engine::state::measurement::experiments::ExperimentTally;
use engine::state::offers::plans::{CancelledPlan, LedgerEntry};
use engine::state::offers::targets::{Amount, Target, TargetState};
use engine::state::orders::billing::Instruction;
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::state::sending::addresses::UsedAddress;
use engine::state::sending::outbox::{DeliveryState, WaitingMessage};
use engine::turn::Command;
use std::sync::Arc;

/// The fixture's playbook with what fills the sections that it leaves empty. It follows the fixture's, so that tags that the
/// golden files hold keep their numbers, whatever is added here.
pub fn golden_playbook() -> Arc<Playbook> {
    let text = PLAYBOOK
        .replace("learning: {enabled: false}", "learning: {enabled: true}")
        .replace("tags:\n", "tags:\n  - {id: stage, type: enum, values: [new, active]}\n")
        .replace("events:\n", "events:\n  - {type: called}\n");
    let journeys = "journeys: [{id: after-call, entry: {on: called}, steps: [{id: rest, wait: {for: 30d}, then: end}]}]\n";
    let life =
        "lifecycle:\n  tag: stage\n  stages: [new, active]\n  moves: [{from: new, to: active, on: called}]\n";
    stored_playbook_after(&playbook().dictionary, &(text + journeys + life), 1)
}

/// A customer with something in every section. A new section is filled here, at the end, so that what was there stays.
pub fn with_history() -> Subject {
    let mut ann = Subject::consenting(golden_playbook());
    ann.apply(&Command::PatchTags(TagPatch {
        source: "crm".into(),
        as_of: Some(ann.now),
        set: vec![
            ("age".into(), Value::Int(34)),
            ("contract".into(), Value::Text("postpaid".into())),
            ("income".into(), Value::Number(3120.55)),
            ("open_complaints".into(), Value::Int(0)),
            ("zone".into(), Value::Text("Asia/Kolkata".into())),
        ],
        unset: vec![],
    }));
    ann.event("usage", &[("mb", Value::Number(120.25)), ("roaming", Value::Bool(true))]);
    ann.wait(DAY_MS);
    ann.event("usage", &[("mb", Value::Int(80))]);
    ann.event("purchase", &[("offer", Value::Text("phone-case".into()))]);
    let first = ann.decide("sms", Direction::Outbound);
    let contact = first.items[0].contact_id.clone().expect("a contact");
    ann.receipt(&contact, ResponseKind::Delivered);
    ann.receipt(&contact, ResponseKind::Rejected);
    ann.consent("marketing", "email", ConsentState::Withdrawn);
    ann.respond(engine::inputs::response::Response {
        decision_id: Some(first.decision_id.clone()),
        offer: Some("data-s".into()),
        response_id: Some("r-1".into()),
        ..response(ResponseKind::Ignored)
    });
    ann.respond(engine::inputs::response::Response {
        decision_id: Some(first.decision_id),
        offer: Some("phone".into()),
        shown: Some(vec!["phone".into()]),
        by: ResponseBy::Agent,
        reason: Some("too_dear".into()),
        ..response(ResponseKind::Rejected)
    });
    ann.event("called", &[]);
    ann.decide("app", Direction::Inbound);
    let alias = IdentityStep::RecordAlias { alias: id("msisdn:1"), line: Some("mobile".into()) };
    ann.apply(&Command::Identity(Box::new(alias)));
    hold_a_plan(&mut ann);
    let mut customer = ann.customer();
    let decision_request =
        DecisionRequest { delivery: Delivery::Outbox, ..request("sms", Direction::Outbound) };
    customer.outbox.enqueue(WaitingMessage {
        contact_id: contact,
        content: map(&[("text", Value::Text("More data".into()))]),
        script: "More data.".into(),
        attempts: 1,
        next_at: ann.now,
        give_up_at: ann.now.plus_ms(DAY_MS),
        state: DeliveryState::Doubtful,
        last_error: Some("the gateway answered 500".into()),
        request: Some(Box::new(decision_request)),
        fallback_channels: Vec::new(),
        status: None,
    });
    customer.hours.record(18);
    let entry = LedgerEntry::Cancelled(CancelledPlan {
        instance: "p-1".into(),
        at: ann.now,
        reason: None,
        by: ResponseBy::Customer,
    });
    customer.billing.enqueue(Instruction { holder: ann.id.clone(), entry }, ann.now);
    customer.experiments.experiments.0.push(ExperimentTally {
        experiment: "x".into(),
        arm: "as-is".into(),
        since: ann.now,
        shown: 2,
        clicked: 1,
        accepted: 1,
    });
    customer.addresses.0.push(UsedAddress {
        channel: "sms".into(),
        address: "+491701234567".into(),
        since: ann.now,
    });
    customer.targets.0.push(Target {
        offer: "bonus".into(),
        decision_id: "d-3".into(),
        contact_id: None,
        channel: "app".into(),
        direction: Direction::Inbound,
        decided_at: ann.now,
        at_least: 15.0,
        within_ms: DAY_MS,
        presented_at: Some(ann.now),
        until: ann.now.plus_ms(DAY_MS),
        amounts: vec![Amount { at: ann.now, amount: 5.0, is_in_flight: false }],
        event: vec![("amount".into(), Value::Int(5))],
        state: TargetState::Open,
        price: None,
    });
    assert_eq!(customer.log_decisions(&ann.logged).len(), ann.logged.len());
    ann.snapshot = customer.encode();
    ann
}

/// Presents, accepts and cancels one plan, then presents another. No offer is declared for it, since that would change the
/// earlier decisions.
fn hold_a_plan(ann: &mut Subject) {
    let terms = |instance: &str| PlanTerms {
        instance: instance.into(),
        plan: "own-size".into(),
        offer: "own".into(),
        unit: "GB".into(),
        volume: 2.3,
        price_minor: 880,
        price_decimals: 2,
        currency: "EUR".into(),
        line: Some("mobile".into()),
        playbook: "of-then".into(),
        valid_from: ann.now,
        valid_to: ann.now.plus_ms(30 * DAY_MS),
        accept_until: ann.now.plus_ms(7 * DAY_MS),
    };
    let mut customer = ann.customer();
    customer.plans.mark_presented(&terms("p-1"), "d-1", "own");
    customer.plans.accept("d-1", "own", &ann.id, ann.now, ResponseBy::Customer);
    let instance = "p-1".into();
    let at = ann.now.plus_ms(DAY_MS);
    customer.plans.cancel(CancelledPlan {
        instance,
        at,
        reason: Some("moved".into()),
        by: ResponseBy::Agent,
    });
    customer.plans.mark_presented(&terms("p-2"), "d-2", "own");
    customer.overrides.put(Override {
        offer: "coupon".into(),
        action: OverrideAction::Block,
        reason: "said so at the desk".into(),
        by: "desk-7".into(),
        at: ann.now,
        expires_at: ann.now.plus_ms(30 * DAY_MS),
    });
    ann.snapshot = customer.encode();
}
