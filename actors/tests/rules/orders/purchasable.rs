//! Nothing is shown that an acceptance would refuse at that moment, except for an order's budget.

use super::{dispatched, fire_timer, last, only, report};
use crate::fixture::{ExplainExactly, Subject, playbook_of, request, response};
use crate::kernel::difference;
use engine::decision::Decision;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::orders::order::OPEN_MAX;
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;

/// The tests replace `PACK` with keys of the offer, and `SALE` with keys of its order.
const PLAYBOOK: &str = r#"
tags: [{id: is_young, type: bool}]
events: [{type: begin}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {app: {kind: inbound}, desk: {kind: inbound}, sms: {kind: file, path: s}, crm: {kind: webhook, url: "http://crm/"}}
orders: [{id: sale, to: crm, report_within: 2d, SALE}, {id: other, to: crm, report_within: 2d}]
offers:
  - {id: pack, title: Pack, value: {clv: 100}, PACK}
  - {id: rival, title: Rival, value: {clv: 1}, channels: [desk], order: other}
"#;
const LIMIT: &str = "limit: {count: 1, window: {rolling: 30d}}";
const STEPS: &str = "journeys: [{id: sell, entry: {on: begin, reentry: 1m}, steps: [
    {id: ask, offer: pack, on_accept: choose, on_ignore: {after: 1d, then: rest}},
    {id: choose, branch: [{when: t.is_young, then: free}, {then: book}]},
    {id: book, order: sale, then: end}, {id: free, order: other, then: end}, {id: rest, wait: {for: 30d}, then: end}]}]";

pub(super) fn customer(pack: &str, sale: &str, more: &str) -> Subject {
    Subject::consenting(playbook_of(&format!(
        "{}{more}",
        PLAYBOOK.replace("PACK", pack).replace("SALE", sale)
    )))
}

pub(super) fn accept(ann: &mut Subject, decision: &Decision, offer: &str) -> Outcome {
    let decision_id = Some(decision.decision_id.clone());
    let acceptance =
        Response { decision_id, offer: Some(offer.to_owned()), ..response(ResponseKind::Accepted) };
    ann.apply(&Command::Respond(acceptance))
}

/// Buys an offer, and lets the fulfilment system take its order.
pub(super) fn buy(ann: &mut Subject, offer: &str) {
    let decision = ann.decide(if offer == "rival" { "desk" } else { "app" }, Direction::Inbound);
    let outcome = accept(ann, &decision, offer);
    dispatched(ann, only(&outcome), DispatchResult::Sent);
    ann.wait(MINUTE_MS);
}

pub(super) fn shows_pack(ann: &mut Subject) -> bool {
    ann.decide("app", Direction::Inbound).items.iter().any(|item| &*item.offer == "pack")
}

/// The previous revision shows the pack and refuses its acceptance with `code`. This one withholds it, and both replay.
#[track_caller]
fn check_withheld(ann: &mut Subject, code: &str) {
    let snapshot = ann.snapshot.clone();
    ann.version = Some(ClusterVersion::V2);
    let earlier = ann.decide("app", Direction::Inbound);
    ann.version = None;
    assert_eq!(accept(ann, &earlier, "pack").effects.metrics.refused_acceptances, [code]);
    ann.logged
        .last()
        .expect("a decision")
        .explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors)
        .expect("an explanation");
    ann.snapshot = snapshot;

    assert!(!shows_pack(ann), "{code}");
    let logged = ann.logged.last().expect("a decision").clone();
    let explanation =
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("an explanation");
    let result = explanation.offer_results.iter().find(|result| &*result.offer == "pack").expect("the pack");
    if result.code != "not_in_journey" {
        assert_eq!(
            (result.code, result.actual.clone()),
            ("not_purchasable", Some(format!("it would be refused with {code}")))
        );
    }

    ann.left = logged.units_left;
    difference(ann, &request("app", Direction::Inbound)).expect("both rankers agree");
    ann.left.clear();
}

#[test]
fn a_texted_offer_is_withheld_once_its_journey_has_left_the_step() {
    let journey = "journeys: [{id: sell, entry: {on: begin}, steps: [
        {id: ask, offer: pack, send: sms, on_accept: end, on_ignore: {after: 1d, then: end}}]}]";
    for recheck in [true, false] {
        let mut ann = customer("journey_only: true, order: sale", &format!("recheck: {recheck}"), journey);
        ann.event("begin", &[]);
        fire_timer(&mut ann);
        let contact_id = ann.logged[0].decision.items[0].contact_id.clone().unwrap();
        ann.receipt(&contact_id, ResponseKind::Delivered);
        assert!(shows_pack(&mut ann));

        ann.wait(5 * DAY_MS);
        fire_timer(&mut ann);
        assert!(ann.customer().journeys.is_idle());
        if recheck {
            check_withheld(&mut ann, "step_left");
        } else {
            assert!(shows_pack(&mut ann), "its acceptance would succeed");
        }
    }
}

#[test]
fn an_offer_that_only_a_step_orders_is_withheld_after_that_step() {
    let mut ann = customer("price: 1", "recheck: true", STEPS);
    ann.event("begin", &[]);
    assert!(shows_pack(&mut ann));

    fire_timer(&mut ann);
    check_withheld(&mut ann, "step_left");
}

#[test]
fn a_pin_gives_way_to_an_open_order_of_an_excluded_offer() {
    let mut ann = customer("order: sale, excludes: [rival], channels: [app]", "recheck: true", "");
    let (by, reason) = ("agent".into(), "asked for it".into());
    let expires_at = ann.now.plus_ms(DAY_MS);
    let pin =
        Override { offer: "pack".into(), action: OverrideAction::Pin, reason, by, at: ann.now, expires_at };
    ann.apply(&Command::PutOverride(pin));
    buy(&mut ann, "rival");
    check_withheld(&mut ann, "excluded");

    let order_id = last(&ann).key;
    report(&mut ann, &order_id, false, None);
    assert!(shows_pack(&mut ann));
}

#[test]
fn an_offer_is_withheld_while_its_order_is_at_its_limit() {
    let mut ann = customer("order: sale", LIMIT, "");
    buy(&mut ann, "pack");
    let order_id = last(&ann).key;
    report(&mut ann, &order_id, true, None);
    check_withheld(&mut ann, "order_limit");
    assert!(ann.decide("sms", Direction::Outbound).items.is_empty());

    ann.wait(30 * DAY_MS);
    assert!(shows_pack(&mut ann));
}

#[test]
fn the_limit_is_that_of_the_order_which_the_journey_would_reach() {
    let mut ann = customer("journey_only: true", LIMIT, STEPS);
    ann.event("begin", &[]);
    buy(&mut ann, "pack");
    let order_id = last(&ann).key;
    report(&mut ann, &order_id, true, None);

    ann.wait(DAY_MS);
    ann.event("begin", &[]);
    check_withheld(&mut ann, "order_limit");

    ann.tag("is_young", Value::Bool(true));
    buy(&mut ann, "pack");
    assert_eq!(&*last(&ann).order, "other");
}

#[test]
fn an_offer_is_withheld_while_too_many_orders_are_open() {
    let mut ann = customer("order: sale", "recheck: true", "");
    (0..OPEN_MAX).for_each(|_| buy(&mut ann, "pack"));
    check_withheld(&mut ann, "too_many_orders");
}

#[test]
fn an_offer_is_withheld_while_its_order_is_in_doubt() {
    let mut ann = customer("order: sale", "recheck: true", "");
    buy(&mut ann, "pack");
    fire_timer(&mut ann);
    check_withheld(&mut ann, "order_in_doubt");
}

#[test]
fn an_exhausted_budget_only_refuses_the_acceptance() {
    let mut ann = customer("order: sale", r#"cost: "2", budget: {amount: 1}"#, "");
    let decision = ann.decide("app", Direction::Inbound);
    assert_eq!(accept(&mut ann, &decision, "pack").effects.metrics.refused_acceptances, ["order_budget"]);
}

mod slow {
    use super::*;

    #[test]
    fn a_plan_is_withheld_while_billing_is_behind() {
        let plan = r#"billing: {kind: webhook, url: "http://billing/"}
price_plans: [{id: own, unit: GB, volume: {formula: "4", step: 1, min: 1, max: 9}, price: {formula: "7", step: 1, min: 1}, lasts: 30d}]"#;
        let mut ann = customer("order: sale, price_plan: own", "recheck: true", plan);
        for _ in 0..64 {
            let decision = ann.decide("app", Direction::Inbound);
            accept(&mut ann, &decision, "pack");
            let order_id = last(&ann).key;
            report(&mut ann, &order_id, true, None);
            ann.wait(MINUTE_MS);
        }
        check_withheld(&mut ann, "plan_not_issued");
    }
}
