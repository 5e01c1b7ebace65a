//! Responses apply once, in any order, and a refused offer never returns.

use crate::fixture::{Subject, detects_failure, playbook, playbook_with, response};
use ::playbook::base::decision_request::Direction;
use ::playbook::base::response::{ResponseBy, ResponseKind};
use ::playbook::base::timestamp::DAY_MS;
use ::playbook::base::value::Value;
use engine::inputs::Turn;
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use playbook::base::version::ClusterVersion;
use proptest::prelude::*;

fn reject(subject: &mut Subject, offer: &str) {
    let decision = subject.decide("app", Direction::Inbound);
    subject.respond(Response {
        decision_id: Some(decision.decision_id),
        offer: Some(offer.into()),
        ..response(ResponseKind::Rejected)
    });
}

fn offered(subject: &mut Subject, channel: &str, direction: Direction) -> Vec<String> {
    subject.decide(channel, direction).items.iter().map(|item| item.offer.to_string()).collect()
}

fn adult() -> Subject {
    let mut ann = Subject::consenting(playbook());
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann
}

#[test]
fn next_decision_after_a_rejection_has_another_offer() {
    let mut ann = adult();
    let first = ann.top_offer("app");
    reject(&mut ann, &first);
    let next = ann.top_offer("app");
    assert_ne!(next, first);
    assert_ne!(next, "");
}

#[test]
fn two_rejections_suppress_the_family_temporarily() {
    let mut ann = adult();
    reject(&mut ann, "data-xl");
    assert!(offered(&mut ann, "app", Direction::Inbound).contains(&"data-s".into()));
    // The family's second offer is refused for good, so the rest of the family shows in the explanation only.
    reject(&mut ann, "data-s");
    let view = match ann.apply(&Command::View).reply {
        Reply::View(view) => view,
        other => panic!("{other:?}"),
    };
    let mut refusals: Vec<_> = view
        .refusals
        .iter()
        .map(|refusal| (refusal.scope.as_str(), &*refusal.id, refusal.until.is_none()))
        .collect();
    refusals.sort_unstable();
    assert_eq!(refusals, [("family", "data", false), ("offer", "data-s", true), ("offer", "data-xl", true)]);
    ann.wait(61 * DAY_MS);
    assert_eq!(offered(&mut ann, "app", Direction::Inbound), ["coupon", "phone", "bill-help"]);
}

/// An offer that is refused, how long is waited each time, and who asks then.
type Asked = (usize, Vec<i64>, &'static str, bool);

fn any_scenario() -> impl Strategy<Value = Asked> {
    let channel = proptest::sample::select(vec!["app", "sms", "web", "desk"]);
    (0..3usize, proptest::collection::vec(0..400 * DAY_MS, 1..6), channel, any::<bool>())
}

fn stays_refused(mut ann: Subject, (refused, waits, channel, outbound): Asked) -> Result<(), TestCaseError> {
    let offer = ["data-xl", "coupon", "phone"][refused];
    reject(&mut ann, offer);
    for wait in waits {
        ann.wait(wait);
        let direction = if outbound { Direction::Outbound } else { Direction::Inbound };
        prop_assert!(!offered(&mut ann, channel, direction).contains(&offer.to_owned()));
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn a_refused_offer_never_returns(asked in any_scenario()) {
        stays_refused(adult(), asked)?;
    }
}

#[test]
fn check_detects_a_refused_offer_that_returns() {
    let forgetful = || with_rule("{on: rejected, count: 1, scope: offer, then: 365d}");
    assert!(detects_failure(&any_scenario(), |asked| stays_refused(forgetful(), asked)));
}

#[test]
fn a_receipt_is_recorded_once() {
    let mut ann = adult();
    let contact = ann.decide("sms", Direction::Outbound).items[0].contact_id.clone().expect("reserved");
    assert!(ann.receipt(&contact, ResponseKind::Delivered).applied);
    assert!(!ann.receipt(&contact, ResponseKind::Delivered).applied);
    let late_sent = ann.receipt(&contact, ResponseKind::Sent);
    assert!(late_sent.applied);
    assert_eq!(late_sent.contact_state, Some("delivered"));
    let named = Response {
        response_id: Some("r1".into()),
        contact_id: Some(contact),
        ..response(ResponseKind::Rejected)
    };
    assert!(ann.respond(named.clone()).applied);
    assert!(!ann.respond(named).applied);
}

#[test]
fn response_with_an_unknown_reference_is_rejected() {
    let mut ann = adult();
    let decision_id = Some(ann.decide("app", Direction::Inbound).decision_id);
    let mut check = |about: Response, expected: &str| match ann.apply(&Command::Respond(about)).reply {
        Reply::Refused(refusal) => assert_eq!(refusal.code, expected),
        other => panic!("{expected}: {other:?}"),
    };
    let no = || response(ResponseKind::Rejected);
    check(no(), "nothing_named");
    check(Response { contact_id: Some("c-9".into()), ..no() }, "unknown_contact");
    check(
        Response { decision_id: decision_id.clone(), offer: Some("no-such".into()), ..no() },
        "wrong_offer",
    );
    let shown = Some(vec!["data-xl".into(), "coupon".into()]);
    check(Response { decision_id: Some("d-9".into()), shown, ..no() }, "offer_needed");
    check(
        Response { decision_id, shown: Some(Vec::new()), offer: Some("gone".into()), ..no() },
        "wrong_offer",
    );
    check(Response { decision_id: Some("d-9".into()), shown: Some(Vec::new()), ..no() }, "wrong_offer");
}

/// A customer believes no decision that it does not remember until somebody has looked into the log.
#[test]
fn response_is_accepted_for_a_remembered_or_logged_decision() {
    let mut ann = adult();
    let other = Subject::named("bob", playbook()).decide("app", Direction::Inbound).decision_id;
    let first = ann.decide("app", Direction::Inbound);
    let sent = ann.decide("sms", Direction::Outbound);
    let contact_id = sent.items[0].contact_id.clone();
    let before = ann.snapshot.clone();
    let says = |response: Response| {
        let mut customer = ann.customer();
        let active = ann.active.clone();
        let turn = Turn { before: &before, ..Turn::new(&active, ann.now, ClusterVersion::active()) };
        let outcome = customer.apply(&Command::Respond(response), turn);
        match outcome.reply {
            Reply::Refused(refusal) => refusal.code,
            Reply::DecisionNotRemembered { customer_ids } => {
                assert_eq!(customer_ids, [ann.id.clone()]);
                assert!(!outcome.effects.changed, "nothing happens before somebody has looked");
                "look"
            }
            Reply::Response(outcome) if outcome.applied => "applied",
            other => panic!("{other:?}"),
        }
    };
    let about = |decision: &str, offer: Option<&str>| Response {
        decision_id: Some(decision.to_owned()),
        offer: offer.map(str::to_owned),
        ..response(ResponseKind::Seen)
    };
    let first_offer = Some(&*first.items[0].offer);
    let second_offer = Some(&*first.items[1].offer);
    assert_eq!(says(about(&first.decision_id, first_offer)), "applied", "the top recommendation that stands");
    assert_eq!(says(about(&first.decision_id, None)), "applied", "the top recommendation that stands");
    assert_eq!(
        says(about(&first.decision_id, second_offer)),
        "look",
        "what stood further down is in the log"
    );
    assert_eq!(says(about(&sent.decision_id, Some(&*sent.items[0].offer))), "applied", "it has a contact");
    for stranger in [&*other, "d-made-up", ""] {
        assert_eq!(says(about(stranger, first_offer)), "look", "{stranger}");
        assert_eq!(says(about(stranger, None)), "look", "{stranger}");
    }
    let shown = first.items.iter().map(|item| item.offer.clone()).collect();
    assert_eq!(says(Response { shown: Some(shown), ..about(&first.decision_id, second_offer) }), "applied");
    let of_contact = |decision: &str| Response { contact_id: contact_id.clone(), ..about(decision, None) };
    assert_eq!(says(of_contact(&first.decision_id)), "wrong_decision");
    assert_eq!(says(of_contact(&other)), "wrong_decision");
    assert_eq!(says(of_contact(&sent.decision_id)), "applied");
}

#[test]
fn repeated_response_to_an_offer_of_a_decision_counts_once() {
    let mut ann = adult();
    let decision = ann.decide("app", Direction::Inbound);
    let ignored = Response {
        decision_id: Some(decision.decision_id),
        offer: Some("data-xl".into()),
        ..response(ResponseKind::Ignored)
    };
    assert!(ann.respond(ignored.clone()).applied);
    for _ in 0..3 {
        assert!(!ann.respond(ignored.clone()).applied);
    }
}

#[test]
fn agent_feedback_is_stored_separately_with_its_own_suppression_rules() {
    let mut ann = Subject::consenting(playbook_with(&[(
        "  - {on: rejected, count: 1, scope: offer, then: forever}\n",
        "  - {on: rejected, by: customer, count: 1, scope: offer, then: forever}
  - {on: rejected, by: agent, count: 1, scope: offer, then: 30d}\n",
    )]));
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    let says = |ann: &mut Subject, offer: &str, by: ResponseBy| {
        let decision = ann.decide("desk", Direction::Inbound);
        ann.respond(Response {
            decision_id: Some(decision.decision_id),
            offer: Some(offer.into()),
            reason: Some("not_relevant".into()),
            by,
            ..response(ResponseKind::Rejected)
        })
    };
    assert_eq!(says(&mut ann, "coupon", ResponseBy::Agent).suppressed, ["offer:coupon"]);
    assert_eq!(says(&mut ann, "phone", ResponseBy::Customer).suppressed, ["offer:phone"]);
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("a view") };
    let [word] = &view.feedback[..] else { panic!("{:?}", view.feedback) };
    assert_eq!(
        (&*word.offer, word.kind, word.reason.as_deref()),
        ("coupon", ResponseKind::Rejected, Some("not_relevant"))
    );
    let stored: Vec<(&str, bool)> =
        view.refusals.iter().map(|refusal| (&*refusal.id, refusal.until.is_none())).collect();
    assert_eq!(stored, [("coupon", false), ("phone", true)]);
    ann.wait(31 * DAY_MS);
    let back = offered(&mut ann, "desk", Direction::Inbound);
    assert!(back.contains(&"coupon".to_owned()) && !back.contains(&"phone".to_owned()), "{back:?}");
}

/// A customer whose playbook has only this suppression rule.
fn with_rule(rule: &str) -> Subject {
    let mut ann = Subject::consenting(playbook_with(&[
        ("\n  - {on: rejected, count: 1, scope: offer, then: forever}", ""),
        ("\n  - {on: rejected, count: 2, within: 90d, scope: family, then: 60d}", ""),
        ("suppress:", &format!("suppress:\n  - {rule}")),
    ]));
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    ann
}

fn respond_to(subject: &mut Subject, offer: &str, kind: ResponseKind) {
    let decision_id = Some(subject.decide("app", Direction::Inbound).decision_id);
    let shown = Some(vec![offer.into()]);
    subject.respond(Response { decision_id, offer: Some(offer.into()), shown, ..response(kind) });
}

#[test]
fn each_answer_suppresses_at_its_count_its_scope_and_for_its_time() {
    use ResponseKind::{Accepted, Clicked, Ignored, Rejected};
    let check = |rule: &str, reported: &[(&str, ResponseKind)], days: i64, gone: &[&str]| {
        let mut ann = with_rule(rule);
        for (offer, kind) in reported {
            respond_to(&mut ann, offer, *kind);
        }
        for (wait, expected) in [(0, gone), (days * DAY_MS - 1, gone), (1, &[])] {
            ann.wait(wait);
            ann.tag("age", Value::Int(40));
            let there = offered(&mut ann, "app", Direction::Inbound);
            let missing: Vec<&str> = ["data-xl", "data-s", "coupon", "phone", "bill-help"]
                .into_iter()
                .filter(|offer| !there.contains(&(*offer).to_owned()))
                .collect();
            assert_eq!(missing, expected, "{rule} {reported:?} after {wait}");
        }
    };
    check("{on: rejected, count: 1, scope: offer, then: 30d}", &[("coupon", Rejected)], 30, &["coupon"]);
    check("{on: rejected, count: 2, scope: offer, then: 30d}", &[("coupon", Rejected)], 30, &[]);
    check(
        "{on: ignored, count: 2, scope: family, then: 7d}",
        &[("data-s", Ignored), ("data-xl", Ignored)],
        7,
        &["data-xl", "data-s"],
    );
    check("{on: clicked, count: 1, scope: offer, then: 1d}", &[("phone", Clicked)], 1, &["phone"]);
    check("{on: accepted, count: 1, scope: partner, then: 14d}", &[("coupon", Accepted)], 14, &["coupon"]);
    check(
        "{on: rejected, count: 1, scope: group, then: 5d}",
        &[("data-s", Rejected)],
        5,
        &["data-xl", "data-s"],
    );
    let sales = ["data-xl", "data-s", "coupon", "phone"];
    check("{on: rejected, count: 1, scope: all, then: 2d}", &[("coupon", Rejected)], 2, &sales);
    check("{on: rejected, count: 1, scope: all, channels: [sms], then: 2d}", &[("coupon", Rejected)], 2, &[]);
    check(
        "{on: rejected, count: 1, scope: offer, then: 30d}",
        &[("coupon", Ignored), ("coupon", Clicked)],
        30,
        &[],
    );
}

#[test]
fn responses_outside_the_rules_window_do_not_count() {
    let check = |days: i64, expected: bool| {
        let mut ann = with_rule("{on: ignored, count: 2, within: 10d, scope: offer, then: 30d}");
        respond_to(&mut ann, "coupon", ResponseKind::Ignored);
        ann.wait(days * DAY_MS);
        respond_to(&mut ann, "coupon", ResponseKind::Ignored);
        let there = offered(&mut ann, "app", Direction::Inbound).contains(&"coupon".to_owned());
        assert_eq!(there, !expected, "{days} days apart");
    };
    check(0, true);
    check(10, true);
    check(11, false);
}

#[test]
fn export_includes_refusals() {
    let mut ann = adult();
    reject(&mut ann, "data-xl");
    let Reply::Export(export) = ann.apply(&Command::Export).reply else { panic!("no export") };
    let exported: Vec<_> = export
        .view
        .refusals
        .iter()
        .map(|refusal| (refusal.scope.as_str(), &*refusal.id, refusal.until))
        .collect();
    assert_eq!(exported, [("offer", "data-xl", None)]);
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn receipts_repeated_and_in_any_order_leave_the_same_contact(
            reported in proptest::collection::vec((proptest::sample::select(vec![
                ResponseKind::Sent, ResponseKind::Delivered, ResponseKind::Seen, ResponseKind::Clicked, ResponseKind::Failed,
                ResponseKind::Expired, ResponseKind::Cancelled,
            ]), 0..90i64), 1..7),
            seed: u64,
        ) {
            let outcome = |order: &[(ResponseKind, i64)]| {
                let mut ann = Subject::consenting(playbook());
                let contact = ann.decide("sms", Direction::Outbound).items[0].contact_id.clone().expect("reserved");
                let began = ann.now;
                ann.wait(2 * 3_600_000);
                for (kind, minutes) in order {
                    let at = Some(began.plus_ms(minutes * 60_000));
                    ann.respond(Response { contact_id: Some(contact.clone()), at, ..response(*kind) });
                }
                let customer = ann.customer();
                let contact = customer.contacts.get(&contact).expect("a contact");
                (contact.state(ann.now).as_str(), contact.holds_slot(), contact.span())
            };
            let mut shuffled: Vec<_> = reported.iter().chain(&reported).copied().collect();
            shuffled.sort_by_key(|(kind, minutes)| (*minutes as u64 + 97 * *kind as u64).wrapping_mul(seed | 1).rotate_left(17));
            prop_assert_eq!(outcome(&reported), outcome(&shuffled));
        }
    }
}
