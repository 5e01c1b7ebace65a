//! Models that predict an outcome: their scores, their inputs, and the rows that they learn from.

use crate::fixture::{Subject, map, playbook_of};
use compiler::compile::compile;
use engine::inputs::event::Event;
use engine::measurement::predictions::CutOff;
use engine::profile::stage_rounds::StageRound;
use engine::state::measurement::frozen_rows::FrozenRow;
use engine::turn::export::ExportPayload;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::experiments::Measure;
use playbook::{Dictionary, Playbook, TagValue, Timestamp, Value};

const PLAYBOOK: &str = r#"
tenant: {phone_tag: phone}
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: stage, type: enum, values: [active, dormant, gone]}
  - {id: last_at, type: time}
  - {id: recency, type: number, formula: "days_since(t.last_at)"}
  - {id: age, type: int}
  - {id: phone, type: string}
  - {id: debt, type: number, private: true}
  - {id: faith, type: int, learn: false}
  - {id: risk, type: number}
  - {id: risk_decile, type: int}
  - {id: is_risky, type: bool, formula: "t.risk > 0.5"}
  - {id: spend, type: number}
events: [{type: recharge, data: {amount: number}, updates: [{tag: last_at, last: event.time}]}]
lifecycle:
  tag: stage
  stages: [active, dormant, gone]
  moves:
    - {from: active, to: dormant, when: "t.recency >= 30"}
    - {from: dormant, to: gone, when: "t.recency >= 90"}
    - {from: [dormant, gone], to: active, when: "t.recency < 30"}
outcomes: [{id: lapsed, on_stage: dormant}, {id: recharged, on: recharge, amount: data.amount}]
models:
  - {id: risk, predicts: lapsed, decile: risk_decile}
  - {id: spend, predicts: recharged, measure: amount}
trained_models:
  - id: risk
    predicts: lapsed
    within: 30d
    until: "2026-01-01T00:00:00Z"
    inputs: [recency, age]
    typical: [3, 40]
    cuts: [0.01, 0.02, 0.03, 0.04, 0.05, 0.2, 0.3, 0.4, 0.5]
    base: -2
    trees: ["0<=14:l 0 4", "1<=25:r 1 0"]
offers:
  - {id: stay, value: {clv: 9}, rules: {eligible: "t.risk_decile == 10"}}
  - {id: plain, value: {clv: 1}}
"#;

fn diagnostics(text: &str) -> String {
    let compiled = compile(&[("playbook.yaml".to_owned(), text.to_owned())], &Dictionary::default());
    format!("{:?}", compiled.map_or_else(|errors| errors, |compiled| compiled.warnings))
}

fn inputs(playbook: &Playbook) -> Vec<&str> {
    let mut ids = Vec::from_iter(playbook.predictions[0].inputs.iter().map(|tag| &*playbook.tags[tag].id));
    ids.sort_unstable();
    ids
}

/// Aged 20, and has just recharged.
fn subscriber(text: &str) -> Subject {
    let mut ann = Subject::consenting(playbook_of(text));
    ann.tag("age", Value::Int(20));
    recharge(&mut ann, 0, 1.0);
    ann
}

fn recharge(ann: &mut Subject, days_ago: i64, amount: f64) {
    let at = ann.now.plus_ms(-days_ago * DAY_MS);
    let data = map(&[("amount", Value::Number(amount))]);
    ann.record(Event {
        id: at.to_string().into(),
        source: "/test".into(),
        kind: "recharge".into(),
        at: Some(at),
        data,
    });
}

fn round(ann: &mut Subject, as_of: Timestamp) {
    let previous = Some(as_of.plus_ms(-DAY_MS));
    ann.apply(&Command::MoveStage(StageRound { since: ann.now, as_of, previous }));
}

fn freeze(ann: &mut Subject, model: &str) -> bool {
    let reply = ann.apply(&Command::FreezeInputs(CutOff { model: model.into(), at: ann.now })).reply;
    reply == Reply::InputsFrozen { has_row: true }
}

fn rows(ann: &Subject) -> Vec<FrozenRow> {
    ann.customer().frozen_rows.all().to_vec()
}

/// Each score in per cent, with its reasons.
fn scores(ann: &mut Subject) -> Vec<String> {
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("no view") };
    let describe = |view: &engine::measurement::predictions::ScoreView| {
        let reasons = Vec::from_iter(view.reasons.iter().map(|(tag, _)| &**tag));
        format!("{:.0} {}", view.score * 100.0, reasons.join(" "))
    };
    view.predictions.iter().map(describe).collect()
}

#[test]
fn a_score_follows_the_clock_and_ends_with_the_predicted_stage() {
    let mut ann = subscriber(PLAYBOOK);
    assert_eq!((ann.top_offer("app"), scores(&mut ann)), ("plain".into(), vec!["27 age".into()]));
    ann.wait(20 * DAY_MS);
    assert_eq!((ann.top_offer("app"), scores(&mut ann)), ("stay".into(), vec!["95 recency age".into()]));

    for days in [10, 60] {
        ann.wait(days * DAY_MS);
        let now = ann.now;
        round(&mut ann, now);
        assert_eq!((ann.top_offer("app"), scores(&mut ann)), ("plain".into(), vec![]));
        assert!(!freeze(&mut ann, "risk") && freeze(&mut ann, "spend"));
    }
    assert!(
        matches!(ann.tag("risk", Value::Number(0.1)), Reply::Refused(error) if error.code == "derived_tag")
    );
}

#[test]
fn only_the_customers_whom_a_model_is_about_are_scored_and_learned_from() {
    let text = PLAYBOOK
        .replace("decile: risk_decile", "decile: risk_decile, among: is_young")
        .replace("tags:", "tags:\n  - {id: is_young, type: bool, formula: 't.age < 30'}");
    let mut ann = subscriber(&text);
    assert_eq!((scores(&mut ann).len(), freeze(&mut ann, "risk")), (1, true));
    ann.wait(DAY_MS);
    ann.tag("age", Value::Int(30));
    assert_eq!((scores(&mut ann).len(), freeze(&mut ann, "risk")), (0, false));
}

#[test]
fn reasons_need_consent_and_name_no_unexplained_tag() {
    let text = PLAYBOOK
        .replace("id: age,", "id: age, explain: false,")
        .replace("id: risk, type", "id: risk, explain: false, type")
        .replace("id: risk_decile,", "id: risk_decile, explain: false,")
        .replace("id: is_risky,", "id: is_risky, explain: false,");
    let mut ann = subscriber(&text);
    ann.wait(20 * DAY_MS);
    assert_eq!(scores(&mut ann), ["95 recency"]);
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    assert!(scores(&mut ann).is_empty());
}

#[test]
fn default_inputs_are_no_more_restricted_than_the_score() {
    assert_eq!(inputs(&playbook_of(PLAYBOOK)), ["age", "recency"]);
    let private = ["id: risk, type", "id: risk_decile, type", "id: is_risky, type"]
        .into_iter()
        .fold(PLAYBOOK.to_owned(), |text, tag| {
            text.replace(tag, &tag.replace("type", "private: true, type"))
        });
    assert_eq!(inputs(&playbook_of(&private)), ["age", "debt", "recency"]);
}

#[test]
fn a_wrong_or_revealing_model_is_refused() {
    let listing = |input: &str| ("decile: risk_decile", format!("inputs: [{input}]"));
    for ((from, to), expected) in [
        (listing("debt"), "give risk private: true"),
        (("decile: risk_decile", "among: is_risky".into()), "it comes from a model"),
        (listing("faith"), "it has learn: false"),
        (listing("last_at"), "it is a time"),
        (listing("is_risky"), "it comes from a model"),
        (("id: stage,", "id: stage, private: true,".into()), "predicts a stage of stage, which is private"),
        (("id: risk, type", "id: risk, private: true, type".into()), "give risk_decile private: true"),
        (("predicts: lapsed,", "predicts: lapsd,".into()), "unknown outcome lapsd"),
        (("predicts: lapsed,", "predicts: lapsed, measure: amount,".into()), "has none to add up"),
        (("predicts: lapsed,", "predicts: lapsed, base: 1,".into()), "keys of an imported model"),
        (("id: spend, type: number", "id: spend, type: int".into()), "can't write the tag spend"),
        (("typical: [3, 40]", "typical: [3]".into()), "is damaged"),
    ] {
        let found = diagnostics(&PLAYBOOK.replace(from, &to));
        assert!(found.contains(expected) && found.contains("Error"), "{to}: {found}");
    }
}

#[test]
fn trees_that_no_longer_fit_give_no_score_and_block_nothing() {
    for (from, to) in [
        ("id: age,", "id: age, learn: false,"),
        ("id: age,", "id: age, private: true,"),
        ("id: age, type: int", "id: years, type: int"),
        ("on_stage: dormant", "on_stage: dormant, within: 7d"),
        ("decile: risk_decile", "decile: risk_decile, inputs: [recency]"),
    ] {
        let text = PLAYBOOK.replace(from, to);
        assert!(diagnostics(&text).contains("unused_trees"), "{to}");
        assert!(playbook_of(&text).predictions[0].trained.is_none(), "{to}");
    }
}

#[test]
fn a_row_keeps_its_inputs_and_counts_the_outcomes_of_its_window_once() {
    let mut ann = subscriber(PLAYBOOK);
    ann.wait(2 * DAY_MS);
    assert!(freeze(&mut ann, "spend") && freeze(&mut ann, "spend"));
    ann.tag("age", Value::Int(70));

    ann.wait(5 * DAY_MS);
    for (days_ago, amount) in [(6, 100.0), (1, 10.0), (1, 10.0)] {
        recharge(&mut ann, days_ago, amount);
    }
    ann.wait(26 * DAY_MS);
    recharge(&mut ann, 0, 1_000.0);
    recharge(&mut ann, 2, 5.0);

    let [row] = &rows(&ann)[..] else { panic!("{:?}", rows(&ann)) };
    assert_eq!((row.count, row.label(Measure::Amount)), (2, Some(15.0)));
    assert!(row.tags.iter().any(|(_, value)| *value == TagValue::Int(20)));

    let Reply::Export(export) = ann.apply(&Command::Export).reply else { panic!("no export") };
    let ExportPayload::Local(state) = export.state else { panic!("not local") };
    assert_eq!((state.training_rows[0].amount, &*state.training_rows[0].tags[0].0), (15.0, "age"));
}

#[test]
fn a_lapse_labels_a_row_until_a_late_recharge_takes_it_back() {
    let mut ann = subscriber(PLAYBOOK);
    ann.wait(10 * DAY_MS);
    freeze(&mut ann, "risk");
    ann.wait(20 * DAY_MS + 6 * HOUR_MS);
    // The round of this morning has not reached the customer yet.
    freeze(&mut ann, "risk");
    let midnight = ann.now.plus_ms(-6 * HOUR_MS);
    round(&mut ann, midnight);

    let labels = |ann: &Subject| Vec::from_iter(rows(ann).iter().map(|row| row.label(Measure::Rate)));
    assert_eq!(labels(&ann), [Some(1.0), None]);
    recharge(&mut ann, 2, 1.0);
    assert_eq!(labels(&ann), [Some(0.0), Some(0.0)]);
}

#[test]
fn rows_are_bounded_and_deleted_by_withdrawals_merges_and_age() {
    let with_rows = || {
        let mut ann = subscriber(PLAYBOOK);
        for _ in 0..6 {
            ann.wait(HOUR_MS);
            freeze(&mut ann, "spend");
        }
        assert_eq!(rows(&ann).len(), 4);
        ann
    };

    let mut ann = with_rows();
    ann.consent("profiling", "any", ConsentState::Withdrawn);
    assert!(rows(&ann).is_empty() && !freeze(&mut ann, "spend"));

    let mut ann = with_rows();
    let mut bob = Subject::named("bob", playbook_of(PLAYBOOK));
    bob.tag("age", Value::Int(50));
    let proof = ann.absorb(&bob);
    assert!(rows(&ann).is_empty() && freeze(&mut ann, "spend"));
    ann.release(proof);
    assert!(rows(&ann).is_empty());

    let mut ann = with_rows();
    ann.wait(151 * DAY_MS);
    recharge(&mut ann, 0, 1.0);
    assert!(rows(&ann).is_empty());

    let mut unknown = Subject::new(playbook_of(&format!(
        "{PLAYBOOK}purposes: {{profiling: {{default_basis: legitimate_interest}}}}"
    )));
    assert!(!freeze(&mut unknown, "spend"));
}
