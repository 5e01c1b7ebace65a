//! Experiments: who takes part, what an arm changes, and that every decision says so.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_of, playbook_with};
use engine::decision::{Arm, Decision, Treatment};
use engine::inputs::response::Response;
use playbook::Playbook;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::MINUTE_MS;
use playbook::base::value::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

const ARMS: &str = "experiments:
  - id: lists
    salt: lists-2026
    arms:
      - {id: engine, share: 0.5}
      - {id: marketer, share: 0.3, list: [phone, coupon, data-s]}
      - {id: curious, share: 0.2, explore: 1}
";

fn playbook(holdouts: &str, experiments: &str) -> Arc<Playbook> {
    let changed = format!("holdouts: {holdouts}\n{experiments}");
    playbook_with(&[("holdouts: []", &changed)])
}

fn subject(name: &str, playbook: &Arc<Playbook>) -> Subject {
    let mut subject = Subject::named(name, Arc::clone(playbook));
    subject.consent_all();
    subject.tag("age", Value::Int(40));
    subject.tag("open_complaints", Value::Int(0));
    subject
}

fn arm(decision: &Decision) -> String {
    decision.experiment.as_ref().map_or_else(|| "none".to_owned(), |treatment| treatment.arm.to_string())
}

/// The first customer of each arm.
fn one_of_each(playbook: &Arc<Playbook>) -> BTreeMap<String, Subject> {
    let mut found = BTreeMap::new();
    for n in 0..40 {
        let mut subject = subject(&format!("customer {n}"), playbook);
        let decision = subject.decide("sms", Direction::Inbound);
        found.entry(arm(&decision)).or_insert(subject);
    }
    found
}

fn replays(subject: &Subject) {
    for logged in &subject.logged {
        let explained = logged.explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors);
        assert!(explained.expect("readable").replay_matches);
    }
}

#[test]
fn each_arm_applies_its_strategy_and_is_named_in_the_decision() {
    let playbook = playbook("[]", ARMS);
    let mut arms = one_of_each(&playbook);
    assert_eq!(arms.keys().collect::<Vec<_>>(), ["curious", "engine", "marketer"]);
    let mut check = |arm: &str, group: Arm, first: &[&str]| {
        let subject = arms.get_mut(arm).expect("somebody");
        let decision = subject.logged.last().expect("logged").decision.clone();
        let expected = Treatment { experiment: "lists".into(), arm: arm.into() };
        assert_eq!((decision.experiment.clone(), decision.arm), (Some(expected), group), "{arm}");
        assert!(first.contains(&&*decision.items[0].offer), "{arm}: {}", decision.items[0].offer);
        replays(subject);
    };
    check("engine", Arm::Optimised, &["data-xl"]);
    // The phone is first in the list and not for this channel, so the coupon leads.
    check("marketer", Arm::Optimised, &["coupon"]);
    check("curious", Arm::Test, &["data-xl", "data-s", "coupon", "bill-help"]);
}

#[test]
fn a_marketers_list_skips_no_rule() {
    let playbook = playbook("[]", ARMS);
    let mut arms = one_of_each(&playbook);
    let subject = arms.get_mut("marketer").expect("somebody");
    let decision = subject.logged.last().expect("logged").decision.clone();
    let refused = Response {
        decision_id: Some(decision.decision_id.clone()),
        offer: Some("coupon".into()),
        ..crate::fixture::response(ResponseKind::Rejected)
    };
    assert!(subject.respond(refused).applied);
    assert_eq!(subject.top_offer("sms"), "data-s", "the next of the list");
    subject.tag("age", Value::Int(12));
    assert_eq!(subject.top_offer("sms"), "bill-help", "nothing of the list is left");
    replays(subject);
}

/// The top recommendation of the list stands in the app and is not for messages: there the next of the list leads.
#[test]
fn marketers_list_overrides_the_top_recommendation_in_every_channel() {
    let playbook = playbook("[]", ARMS);
    let named = (0..40).map(|n| subject(&format!("customer {n}"), &playbook));
    let mut of_marketer = 0;
    for mut subject in named {
        if arm(&subject.decide("app", Direction::Inbound)) == "marketer" {
            let standing = subject.top_offer("web");
            assert_eq!((&*standing, &*subject.top_offer("sms")), ("phone", "coupon"));
            assert_eq!(subject.top_offer("desk"), "phone");
            replays(&subject);
            of_marketer += 1;
        }
    }
    assert!(of_marketer > 0);
}

#[test]
fn a_control_group_takes_part_in_nothing() {
    let playbook = playbook("[{id: universal, share: 0.5, salt: u}]", ARMS);
    let mut controls = 0;
    for n in 0..40 {
        let mut subject = subject(&format!("customer {n}"), &playbook);
        let decision = subject.decide("sms", Direction::Inbound);
        assert_eq!(decision.arm == Arm::Control, decision.experiment.is_none());
        if decision.arm == Arm::Control {
            controls += 1;
            assert!(decision.counterfactual.is_some(), "what they would have got is logged");
            assert_eq!(&*decision.items[0].offer, "bill-help");
        }
    }
    assert!((8..=32).contains(&controls), "{controls}");
}

#[test]
fn a_switched_off_experiment_touches_nobody() {
    let off = playbook("[]", &ARMS.replace("salt: lists-2026", "salt: lists-2026\n    enabled: false"));
    assert_eq!(one_of_each(&off).keys().collect::<Vec<_>>(), ["none"]);
    let closed = playbook("[]", &ARMS.replace("salt: lists-2026", "salt: lists-2026\n    ramp: 0"));
    assert_eq!(one_of_each(&closed).keys().collect::<Vec<_>>(), ["none"]);
}

#[test]
fn an_arms_levers_are_added_to_those_of_the_offers_it_names() {
    let levers = "experiments:
  - id: push
    salt: push-2026
    arms:
      - {id: engine, share: 0.5}
      - {id: pushed, share: 0.5, levers: [{group: growth, lever: 50}, {offer: data-s, lever: 2000}, {offer: coupon, lever: -100}]}
";
    let playbook = playbook("[]", levers);
    let mut arms = one_of_each(&playbook);
    let mut check = |arm: &str, expected: &[(&str, f64)]| {
        let subject = arms.get_mut(arm).expect("somebody");
        let decision = subject.decide("sms", Direction::Inbound);
        for (offer, lever) in expected {
            let item = decision.items.iter().find(|item| &*item.offer == *offer).expect("shown");
            assert!((item.lever - lever).abs() < 1e-12, "{arm} {offer}: {}", item.lever);
        }
        replays(subject);
        first_of(&decision)
    };
    assert_eq!(check("engine", &[("data-xl", 1.0), ("coupon", 1.0)]), "data-xl");
    assert_eq!(check("pushed", &[("data-xl", 1.5), ("data-s", 21.5), ("coupon", 0.0)]), "data-s");
}

fn first_of(decision: &Decision) -> String {
    decision.items[0].offer.to_string()
}

/// Universal beats use case beats experiment.
#[test]
fn a_use_case_is_held_out_of_its_own_group_and_the_rest_goes_on() {
    let groups = "[{id: universal, share: 0.3, salt: u}, {id: no-growth, share: 0.5, salt: g, match: \"c.group == 'growth'\"}, \
                  {id: no-coupons, share: 0.3, salt: c, match: \"c.offer == 'coupon'\"}]";
    let playbook = playbook(&groups.replace("\\\n", ""), ARMS);
    let mut universal = 0;
    let mut growth = 0;
    let mut free = 0;
    for n in 0..60 {
        let name = format!("customer {n}");
        let mut subject = subject(&name, &playbook);
        let decision = subject.decide("sms", Direction::Inbound);
        replays(&subject);
        let is_in = |salt: &str, share: u64| playbook::arms::bucket(salt, &name) < share;
        let shows = |offer: &str| decision.items.iter().any(|item| &*item.offer == offer);
        if is_in("u", 3_000) {
            universal += 1;
            assert_eq!((decision.arm, shows("coupon"), shows("bill-help")), (Arm::Control, false, true));
            continue;
        }
        let no_growth = is_in("g", 5_000);
        let no_coupons = is_in("c", 3_000);
        assert_eq!(shows("data-xl"), !no_growth, "{name}");
        assert_eq!(shows("coupon"), !no_coupons, "{name}");
        assert_eq!(decision.experiment.is_none(), no_growth || no_coupons, "{name}");
        if no_growth {
            growth += 1;
            // Data XL would have been the top recommendation: what it was held back for is a control group's decision.
            assert_eq!(
                (decision.arm, decision.counterfactual.as_deref()),
                (Arm::Control, Some("data-xl")),
                "{name}"
            );
        } else if no_coupons {
            // The coupon would not have led: nothing was changed that a control could show.
            assert_eq!(decision.counterfactual, None, "{name}");
            assert_ne!(decision.arm, Arm::Control, "{name}");
        } else {
            free += 1;
        }
    }
    assert!(universal > 5 && growth > 5 && free > 5, "{universal} {growth} {free}");
}

/// A step that sends takes up nothing but its own offer: a draw that puts another first is no reason to wait a day.
#[test]
fn exploring_holds_up_no_step_of_a_journey() {
    let playbook = playbook_of(
        r#"
tags: [{id: hits, type: int}]
events: [{type: start}]
offers:
  - {id: step, title: A step, journey_only: true, value: {clv: 9}, prior: {default: 0.1}}
  - {id: one, title: Offer one, value: {clv: 1}, prior: {default: 0.1}}
  - {id: two, title: Offer two, value: {clv: 1}, prior: {default: 0.1}}
  - {id: three, title: Offer three, value: {clv: 1}, prior: {default: 0.1}}
  - {id: home, value: {clv: 9}, prior: {default: 0.2}, channels: [app]}
channels: {text: {kind: file, path: texts}, app: {kind: inbound}}
explore: {start: 0.3, steady: 0.3, ramp: 1d}
journeys:
  - id: short
    entry: {on: start, reentry: never}
    steps:
      - {id: rest, wait: {for: 1h}, then: ask}
      - {id: ask, offer: step, send: text, on_accept: end, on_reject: end, on_ignore: {after: 5h, then: end}}
"#,
    );
    for n in 0..60 {
        let mut subject = Subject::named(&format!("customer {n}"), Arc::clone(&playbook));
        subject.consent_all();
        subject.event("start", &[]);
        // What stands in the app can't be shown by text, and holds up no draws there.
        let decision_request = crate::fixture::request("app", Direction::Inbound);
        subject.decide_with(DecisionRequest { purpose: Some("marketing".into()), ..decision_request });
        crate::journeys::advance_time(&mut subject, 61 * MINUTE_MS);
        let sent: Vec<_> =
            subject.customer().contacts.iter().map(|contact| contact.offer.to_string()).collect();
        assert_eq!(sent, ["step"], "customer {n}");
    }
}
