//! Service and regulatory messages: what a scenario can't show of suppression, notices and the warnings.

use crate::fixture::{Subject, playbook_of, request, response};
use compiler::compile::compile;
use engine::decision::{Basis, Revision};
use engine::inputs::response::Response;
use engine::state::policy::suppression::{Refusals, ResponseSubject, SuppressionInput};
use playbook::base::decision_request::{DecisionRequest, Direction, RunParams};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::{Dictionary, Timestamp, Value};

const PLAYBOOK: &str = "
tags: [{id: price, type: int}, {id: seen_at, type: time}]
events: [{type: paid}]
offers:
  - {id: sale, value: {clv: 9}}
  - {id: terms, purpose: regulatory, value: {clv: 1}, rules: {eligible: 't.price > 0'}}
";

fn suppressing(scope: &str) -> String {
    format!("{PLAYBOOK}suppress: [{{on: rejected, scope: {scope}, then: forever}}]")
}

#[test]
fn a_suppressed_notice_of_the_earlier_revision_replays() {
    let mut ann = Subject::consenting(playbook_of(&suppressing("all")));
    ann.tag("price", Value::Int(5));
    let decision_id = Some(ann.decide("app", Direction::Inbound).decision_id);
    let shown = Some(vec!["sale".into()]);
    ann.respond(Response {
        decision_id,
        offer: Some("sale".into()),
        shown,
        ..response(ResponseKind::Rejected)
    });
    assert_eq!(ann.top_offer("app"), "terms");
    let mut logged = ann.logged[1].clone();
    for (revision, offers) in [(Revision::R2, 1), (Revision::R1, 0)] {
        logged.revision = revision.0;
        let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        assert_eq!(replayed.items.len(), offers, "{revision:?}");
    }
}

#[test]
fn a_stored_suppression_of_own_offers_still_bars_marketing() {
    let playbook = playbook_of(&suppressing("partner"));
    let [sale, terms] = ["sale", "terms"].map(|id| playbook.offer(id).unwrap());
    let at = Timestamp::from_ms(0);
    let input = SuppressionInput { kind: ResponseKind::Rejected, by: ResponseBy::Customer, at };
    let mut refusals = Refusals::default();
    refusals.record(input, &ResponseSubject::from(sale), &playbook.suppress, &|_, _| true);
    assert!(refusals.find_for_offer(sale, &playbook, "sms", at).is_some());
    assert!(refusals.find_for_offer(terms, &playbook, "sms", at).is_none());
}

#[test]
fn a_notice_reads_tags_without_profiling_and_replays() {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    ann.tag("price", Value::Int(5));
    let run = Some(Box::new(RunParams { run: "rise".into(), is_notice: true, ..RunParams::default() }));
    let notice =
        DecisionRequest { run, purpose: Some("regulatory".into()), ..request("sms", Direction::Outbound) };
    ann.apply(&engine::turn::Command::Decide(Box::new(notice)));
    let replayed = ann.logged[0].replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
    assert_eq!((replayed.items.len(), replayed.basis), (1, Basis::ContextOnly));
}

#[test]
fn a_journey_that_would_miss_customers_is_reported() {
    let diagnose = |keys: &str, step: &str| {
        let text = format!("{PLAYBOOK}journeys: [{{id: j, {keys}, steps: [{{id: s, {step}}}]}}]");
        match compile(&[("p.yaml".into(), text)], &Dictionary::default()) {
            Ok(compiled) => format!("{:?}", compiled.warnings),
            Err(errors) => format!("{errors:?}"),
        }
    };
    let message = "message: {channel: sms, purpose: regulatory, content: {text: Hi}}, then: end";
    for (keys, step, expected) in [
        ("entry: {when: 't.price > 1'}", message, "give the journey purpose"),
        ("purpose: service, entry: {on: paid}", "offer: terms, send: sms", "offer terms reads tags"),
        ("entry: {when: 'days_since(t.seen_at) > 1'}", message, "add daily"),
        ("entry: {when: 'true', daily: '24:00'}", message, "00:00 to 23:59"),
        ("entry: {on: paid, daily: '10:00'}", message, "both daily and on"),
        ("entry: {daily: '10:00'}", message, "add when"),
    ] {
        let diagnostics = diagnose(keys, step);
        assert!(diagnostics.contains(expected), "{keys}: {diagnostics}");
    }
    for keys in
        ["entry: {on: paid}", "purpose: service, entry: {when: 'days_since(t.seen_at) > 1', daily: '10:00'}"]
    {
        let diagnostics = diagnose(keys, message);
        assert!(!diagnostics.contains("journey j"), "{keys}: {diagnostics}");
    }
}
