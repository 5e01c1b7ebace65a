//! Recharge and get: events accept an offer, and its bonus is ordered once.

mod rewards;

use crate::fixture::{Subject, map, playbook_of, request, response};
use compiler::compile::compile;
use engine::decision::Decision;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Dictionary;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, Timestamp};
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags: [{id: usual, type: number}]
events:
  - {type: recharge, data: {amount: number}}
  - {type: refund, data: {amount: number}}
channels: {app: {kind: inbound}, desk: {kind: inbound}, sms: {kind: file, path: s}, ocs: {kind: file, path: o}}
orders:
  - {id: bonus, to: ocs, done_when: taken, data: {last: data.amount, sum: c.sum, target: c.target}}
  - {id: take-back, to: ocs, done_when: taken}
offers:
  - id: get
    title: Recharge and get
    value: {clv: 2}
    order: bonus
    content: {default: {text: "Recharge {{ target }}"}}
    accepted_by: {event: recharge, sum: data.amount, at_least: "t.usual * 1.5", within: 3d, reversed_by: refund, on_reversal: take-back}
"#;

fn customer_of(playbook: &str) -> Subject {
    let mut ann = Subject::consenting(playbook_of(playbook));
    ann.tag("usual", Value::Int(10));
    ann
}

fn send(ann: &mut Subject) -> Decision {
    ann.decide_with(DecisionRequest { delivery: Delivery::Outbox, ..request("sms", Direction::Outbound) })
}

fn contact(decision: &Decision) -> String {
    decision.items[0].contact_id.clone().expect("a contact")
}

fn report_dispatch(ann: &mut Subject, decision: &Decision, result: DispatchResult) -> Outcome {
    ann.apply(&Command::Dispatched(DispatchReport {
        contact_id: contact(decision),
        attempt: 1,
        result,
        at: ann.now,
        returned: None,
    }))
}

fn texted(playbook: &str) -> (Subject, Decision) {
    let mut ann = customer_of(playbook);
    let decision = send(&mut ann);
    report_dispatch(&mut ann, &decision, DispatchResult::Sent);
    (ann, decision)
}

fn event(kind: &str, amount: f64, at: Timestamp) -> Event {
    let id = format!("{kind} {amount} {at}").into();
    let data = map(&[("amount", Value::Number(amount))]);
    Event { id, source: "/test".into(), kind: kind.into(), at: Some(at), data }
}

fn recharge(ann: &mut Subject, amount: f64) -> Outcome {
    ann.wait(2_000);
    let event = event("recharge", amount, ann.now);
    ann.apply(&Command::Events(vec![event]))
}

fn orders(ann: &Subject) -> Vec<String> {
    ann.customer().orders().all().iter().map(|order| order.order.to_string()).collect()
}

#[test]
fn a_sum_in_the_window_orders_the_bonus_once() {
    // Hours after sending, event type, amount; and the orders that follow.
    let check = |events: &[(i64, &str, f64)], expected: &[&str]| {
        let (mut ann, _) = texted(PLAYBOOK);
        let sent_at = ann.now;
        ann.wait(5 * DAY_MS);
        for (hours, kind, amount) in events {
            let event = event(kind, *amount, sent_at.plus_ms(hours * HOUR_MS));
            ann.record(event.clone());
            ann.record(event);
        }
        assert_eq!(orders(&ann), expected, "{events:?}");
    };
    check(&[(1, "recharge", 14.99)], &[]);
    check(&[(1, "recharge", 15.0), (2, "recharge", 15.0)], &["bonus"]);
    check(&[(71, "recharge", 4.9), (1, "recharge", 10.1)], &["bonus"]);
    check(&[(-1, "recharge", 10.0), (1, "recharge", 10.0), (72, "recharge", 10.0)], &[]);
    check(&[(1, "recharge", 10.0), (2, "recharge", -10.0), (3, "recharge", 10.0)], &[]);
    check(&[(2, "refund", 20.0), (1, "recharge", 20.0)], &[]);
    check(&[(1, "refund", 50.0), (2, "recharge", 15.0)], &["bonus"]);
    check(&[(1, "recharge", 20.0), (2, "refund", 5.0)], &["bonus"]);
    let reversed = [(1, "recharge", 20.0), (2, "refund", 20.0), (3, "recharge", 20.0), (99, "refund", 20.0)];
    check(&reversed, &["bonus", "take-back"]);
}

#[test]
fn the_target_is_frozen_and_the_order_reads_the_event() {
    let (mut ann, decision) = texted(PLAYBOOK);
    let text = |decision: &Decision| decision.items[0].content.at("text").cloned();
    assert_eq!(text(&decision), Some(Value::Text("Recharge 15".into())));
    ann.tag("usual", Value::Int(100));
    assert_eq!(text(&ann.decide("app", Direction::Inbound)), text(&decision));
    recharge(&mut ann, 10.0);
    let outcome = recharge(&mut ann, 6.0);
    let data = &outcome.effects.dispatches[0].order.as_ref().expect("an order").data;
    let expected = [("last", 6.0), ("sum", 16.0), ("target", 15.0)];
    assert_eq!(*data, expected.map(|(field, number)| (field.into(), Value::Number(number))));
    assert_eq!(outcome.effects.contacts[0].response(), Some("accepted"));
    assert_eq!(outcome.effects.count_changes.iter().map(|change| change.outcomes.accepted()).sum::<u64>(), 1);
}

#[test]
fn explicit_acceptance_has_no_effect_and_rejection_ends_the_target() {
    let (mut ann, decision) = texted(PLAYBOOK);
    let yes = ann.receipt(&contact(&decision), ResponseKind::Accepted);
    assert_eq!((yes.applied, yes.code, orders(&ann).len()), (false, Some("needs_event"), 0));
    recharge(&mut ann, 15.0);
    assert_eq!(orders(&ann), ["bonus"]);

    let (mut bob, decision) = texted(PLAYBOOK);
    bob.receipt(&contact(&decision), ResponseKind::Rejected);
    recharge(&mut bob, 15.0);
    assert!(orders(&bob).is_empty());
}

#[test]
fn only_a_text_that_may_have_been_sent_earns_the_bonus() {
    let check = |result: DispatchResult, is_early: bool, is_paid: bool| {
        let mut ann = customer_of(PLAYBOOK);
        let decision = send(&mut ann);
        if is_early {
            recharge(&mut ann, 15.0);
            assert!(orders(&ann).is_empty(), "the gateway has not answered");
            ann.wait(1_500);
        }
        report_dispatch(&mut ann, &decision, result.clone());
        if !is_early {
            recharge(&mut ann, 15.0);
        }
        assert_eq!(orders(&ann).len(), usize::from(is_paid), "{result:?}, early: {is_early}");
    };
    for is_early in [false, true] {
        check(DispatchResult::Sent, is_early, true);
        check(DispatchResult::Doubtful { reason: "timeout".into() }, is_early, true);
        check(DispatchResult::NotSent { reason: "down".into(), not_before: None }, is_early, false);
        check(DispatchResult::Refused { reason: "barred".into() }, is_early, false);
    }
    let (mut ann, decision) = texted(PLAYBOOK);
    ann.receipt(&contact(&decision), ResponseKind::Failed);
    recharge(&mut ann, 15.0);
    assert!(orders(&ann).is_empty());
}

#[test]
fn the_window_runs_from_delivery() {
    let (mut ann, decision) = texted(PLAYBOOK);
    ann.wait(DAY_MS);
    ann.receipt(&contact(&decision), ResponseKind::Delivered);
    ann.wait(3 * DAY_MS - HOUR_MS);
    recharge(&mut ann, 15.0);
    assert_eq!(orders(&ann), ["bonus"]);
}

#[test]
fn two_texts_of_one_offer_pay_once() {
    let (mut ann, _) = texted(PLAYBOOK);
    let reminder = send(&mut ann);
    report_dispatch(&mut ann, &reminder, DispatchResult::Sent);
    recharge(&mut ann, 15.0);
    recharge(&mut ann, 15.0);
    assert_eq!(orders(&ann), ["bonus"]);
}

#[test]
fn an_app_presents_its_top_offer_and_an_agent_what_is_read_out() {
    let mut ann = customer_of(PLAYBOOK);
    ann.decide("app", Direction::Inbound);
    recharge(&mut ann, 15.0);
    assert_eq!(orders(&ann), ["bonus"]);

    let mut bob = customer_of(PLAYBOOK);
    let decision_id = Some(bob.decide("desk", Direction::Inbound).decision_id);
    recharge(&mut bob, 15.0);
    bob.wait(2_000);
    bob.respond(Response { decision_id, at: Some(bob.now), ..response(ResponseKind::Seen) });
    assert!(orders(&bob).is_empty());
    recharge(&mut bob, 15.0);
    assert_eq!(orders(&bob), ["bonus"]);
}

#[test]
fn control_groups_and_customers_without_a_target_get_nothing() {
    let held_out = format!("{PLAYBOOK}holdouts: [{{id: control, salt: s, share: 0.5}}]\n");
    let playbook = playbook_of(&held_out);
    let mut paid = 0;
    for number in 0..40 {
        let mut subject = Subject::named(&format!("c{number}"), playbook.clone());
        subject.consent_all();
        subject.tag("usual", Value::Int(10));
        let is_offered = !subject.decide("app", Direction::Inbound).items.is_empty();
        recharge(&mut subject, 15.0);
        assert_eq!(orders(&subject).len(), usize::from(is_offered));
        paid += orders(&subject).len();
    }
    assert!((8..32).contains(&paid), "{paid}");

    let mut unknown = Subject::consenting(playbook_of(PLAYBOOK));
    assert!(send(&mut unknown).items.is_empty());
}

#[test]
fn a_merged_customer_keeps_the_target() {
    let (ann, _) = texted(PLAYBOOK);
    let mut bob = Subject::named("bob", playbook_of(PLAYBOOK));
    bob.consent_all();
    bob.absorb(&ann);
    recharge(&mut bob, 15.0);
    assert_eq!(orders(&bob), ["bonus"]);
}

#[test]
fn errors_in_accepted_by_name_the_fault() {
    let check = |from: &str, to: &str, expected: &str| {
        let refused = compile(&[("p.yaml".to_owned(), PLAYBOOK.replace(from, to))], &Dictionary::default())
            .map(drop)
            .expect_err(to);
        assert!(format!("{refused:?}").contains(expected), "{refused:?}");
    };
    check("event: recharge,", "event: recharg,", "did you mean recharge?");
    check("sum: data.amount", "sum: data.eur", "eur");
    check("within: 3d", "within: 91d", "at most 90d");
    check("on_reversal: take-back", "on_reversal: back", "unknown order back");
    check("at_least: \"t.usual * 1.5\", ", "", "{{ target }} is not a tag");
}
