//! A request restricted to some offers ignores all others, even when it is deferred.

use crate::delivery::to_deliver;
use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_of, request};
use engine::decision::reasons::main_reason::main_reason;
use engine::forecast::reach::has_control_group;
use engine::forecast::run::RunForecast;
use engine::inputs::Turn;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Direction, OfferFilter};
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;

const PLAYBOOK: &str = "
tenant: {zone: UTC}
tags: [{id: age, type: int}]
offers:
  - {id: best, purpose: marketing, value: {clv: 100}, content: {sms: {text: Best}}}
  - {id: small, purpose: marketing, value: {clv: 1}, rules: {eligible: \"t.age < 30\"}, content: {sms: {text: Small}}}
  - {id: wave, purpose: marketing, use_case: later, value: {clv: 1}, content: {sms: {text: Wave}}}
use_cases: [{id: later, stage: draft}]
caps: [{id: month, match: \"c.purpose == 'marketing'\", limit: 2, window: {calendar: month}}]
quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer, expire: 24h}]
holdouts: [{id: few, share: 0.1, salt: a, match: \"c.offer == 'small'\"}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {sms: {kind: file, path: s}, app: {kind: inbound}}
";

fn aged(age: i64) -> Subject {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.tag("age", Value::Int(age));
    ann
}

fn request_for(offers: &[&str]) -> DecisionRequest {
    let offers = offers.iter().map(|id| (*id).into()).collect();
    DecisionRequest { offer_filter: Some(OfferFilter::Offers(offers)), ..to_deliver("sms") }
}

#[test]
fn only_requested_offers_are_sent_or_take_a_cap_slot() {
    let mut young = aged(20);
    let decision = young.decide_with(request_for(&["small"]));
    assert_eq!(decision.items.iter().map(|item| &*item.offer).collect::<Vec<_>>(), ["small"]);
    let mut old = aged(50);
    let decision = old.decide_with(request_for(&["small"]));
    assert!(decision.items.is_empty() && old.customer().contacts.is_empty(), "{decision:?}");
    assert_eq!(main_reason(&decision.withheld, decision.basis), "not_eligible");
    let logged = old.logged.last().expect("logged");
    let explanation =
        logged.explain_exactly(&old.id, &old.active.playbook, &old.active.priors).expect("explained");
    let best =
        explanation.offer_results.iter().find(|candidate| &*candidate.offer == "best").expect("told of");
    assert_eq!((best.code, best.needed.as_deref()), ("not_asked_for", Some("one of small")));
    assert!(explanation.replay_matches);
}

#[test]
fn best_of_a_subset_does_not_become_the_top_recommendation() {
    let mut ann = aged(20);
    let few = DecisionRequest {
        offer_filter: request_for(&["small"]).offer_filter,
        ..request("app", Direction::Inbound)
    };
    assert_eq!(&*ann.decide_with(few).items[0].offer, "small");
    assert_eq!(ann.top_offer("app"), "best");
}

#[test]
fn deferred_request_is_decided_again_among_the_same_offers() {
    let mut ann = aged(20);
    ann.now = ann.now.plus_ms(10 * HOUR_MS);
    assert!(ann.decide_with(request_for(&["small"])).items.is_empty(), "it is ten in the evening");
    ann.wait(11 * HOUR_MS);
    let woken = ann.apply(&Command::Timer(ann.now));
    assert!(matches!(woken.reply, Reply::TimerFired { .. }));
    let sent: Vec<&str> = woken.effects.dispatches.iter().map(|message| &*message.offer).collect();
    assert_eq!(sent, ["small"]);
}

#[test]
fn reach_reports_who_could_would_and_does_get_a_message() {
    let active = aged(20).active;
    let check = |subject: &Subject, request: &DecisionRequest, expected: (bool, bool, Option<&str>)| {
        let mut customer = subject.customer();
        customer.refresh(&active.playbook, subject.now);
        let turn = Turn::new(&active, subject.now, ClusterVersion::active());
        let forecast = RunForecast::for_request(&customer, request, turn);
        assert_eq!((forecast.could_get, forecast.would_get, forecast.reason()), expected, "{forecast:?}");
    };

    let mut silent = aged(25);
    silent.wait(1);
    silent.consent("marketing", "any", ConsentState::Withdrawn);
    silent.wait(-1);
    let mut contacted = aged(22);
    (0..2).for_each(|_| drop(contacted.decide_with(request_for(&["best"]))));

    let small = request_for(&["small"]);
    check(&aged(20), &small, (true, true, None));
    check(&aged(50), &small, (false, false, Some("not_eligible")));
    check(&silent, &small, (true, false, Some("consent")));
    check(&contacted, &small, (true, false, Some("cap")));

    let wave =
        DecisionRequest { offer_filter: Some(OfferFilter::UseCase("later".into())), ..to_deliver("sms") };
    check(&aged(20), &wave, (true, true, Some("not_rolled_out")));
    check(&contacted, &wave, (true, false, Some("not_rolled_out")));

    let now = silent.now;
    assert!(has_control_group(&request_for(&["small"]), &active.playbook, now));
    assert!(!has_control_group(&request_for(&["best"]), &active.playbook, now));
}

#[test]
fn a_campaign_only_offer_needs_a_run_that_names_it() {
    let check = |request: DecisionRequest, expected: Option<&str>| {
        let mut ann = Subject::consenting(playbook_of(
            &PLAYBOOK.replace("id: best,", "id: best, campaign_only: true,"),
        ));
        ann.tag("age", Value::Int(50));
        let offer = match ann.apply(&Command::Decide(Box::new(request))).reply {
            Reply::Decision(decision) => decision.items.first().map(|item| item.offer.clone()),
            Reply::RunDecision { decision, .. } => decision.items.first().map(|item| item.offer.clone()),
            other => panic!("{other:?}"),
        };
        assert_eq!(offer.as_deref(), expected);
    };
    let in_run = |request: DecisionRequest| DecisionRequest { run: Some(Box::default()), ..request };
    check(in_run(request_for(&["best"])), Some("best"));
    check(in_run(to_deliver("sms")), None);
    check(request_for(&["best"]), None);
    check(to_deliver("sms"), None);
}
