//! Imported models: their tag follows their inputs and leaks no restricted data.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_of};
use compiler::compile::compile;
use engine::decision::ranking::propensity::probability;
use playbook::Dictionary;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;

const PLAYBOOK: &str = "
tags: [{id: complaints, type: int}, {id: risk, type: number}]
events: [{type: complained, updates: [{tag: complaints, count: true, window: 7d}]}]
offers:
  - {id: stay, value: {clv: 1}, prior: {default: 0.1, app: 0.5}}
  - {id: more, value: {clv: 1}, prior: {default: 0.3}}
explore: {start: 0, steady: 0, ramp: 1d}
models: [{id: risk, for: stay, sigmoid: 1, inputs: [complaints], trees: ['0<=1:l -6 2']}]
journeys: [{id: care, entry: {when: 't.risk > 0.5'}, steps: [{id: wait, wait: {for: 30d}, then: end}]}]
";

#[test]
fn a_propensity_follows_events_and_time_and_replays() {
    let mut subject = Subject::consenting(playbook_of(PLAYBOOK));
    let check = |subject: &mut Subject, place: usize, expected: f64| {
        let item = &subject.decide("app", Direction::Inbound).items[place];
        assert!(*item.offer == *"stay" && (item.propensity - expected).abs() < 1e-12, "{item:?}");
        let logged = subject.logged.last().expect("logged");
        let active = &subject.active;
        assert!(
            logged
                .explain_exactly(&subject.id, &active.playbook, &active.priors)
                .expect("readable")
                .replay_matches
        );
    };
    check(&mut subject, 1, 0.1);
    subject.event("complained", &[]);
    check(&mut subject, 1, probability(-6.0));
    subject.wait(5 * DAY_MS);
    check(&mut subject, 1, probability(-6.0));
    subject.event("complained", &[]);
    check(&mut subject, 0, probability(2.0));
    subject.wait(4 * DAY_MS);
    subject.tag("risk", Value::Number(0.9));
    check(&mut subject, 1, probability(-6.0));
}

#[test]
fn journey_starts_when_a_model_score_changes() {
    let mut subject = Subject::consenting(playbook_of(PLAYBOOK));
    for expected in [0, 1] {
        subject.event("complained", &[]);
        assert_eq!(subject.customer().journeys.running().count(), expected);
    }
}

#[test]
fn forbidden_or_invalid_model_is_rejected() {
    let check = |from: &str, to: &str, expected: &str| {
        let files = [("p.yaml".to_owned(), PLAYBOOK.replace(from, to))];
        let diagnostics = compile(&files, &Dictionary::default()).map(drop).expect_err(expected);
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.to_string().contains(expected)),
            "{diagnostics:?}"
        );
    };
    check("type: int", "type: int, learn: false", "learn: false");
    check("type: int", "type: int, private: true", "private");
    check("type: int", "type: int, basis: contract, purposes: [service]", "bound to purposes");
    check("[complaints]", "[risk]", "another model's output");
    check("[complaints]", "[complaints=many]", "nor a value of the tag");
    check("for: stay", "for: go", "does not exist");
    check("sigmoid: 1,", "", "not output a probability");
    check("-6 2", &format!("{}2", "1 0<=1:l ".repeat(50_000) + "1 "), "too slow");
}
