//! Formula tags follow their inputs and the clock, and leak no restricted data.

use crate::fixture::{ExplainExactly, Subject, playbook_of};
use crate::indicators::tags;
use compiler::compile::compile;
use engine::turn::Reply;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Rule, TagValue, Value};

const PLAYBOOK: &str = r#"
explore: {start: 0, steady: 0, ramp: 1d}
tags:
  - {id: band, type: enum, values: [low, high], formula: "t.doubled >= 100 ? 'high' : 'low'"}
  - {id: doubled, type: number, formula: "t.spend * 2"}
  - {id: recency, type: number, formula: "days_since(t.last_at)"}
  - {id: adult, type: bool, formula: "t.age >= 18"}
  - {id: age, type: int}
  - {id: spend, type: number}
  - {id: last_at, type: time}
  - {id: band_then, type: string}
  - {id: days_left, type: number}
events:
  - {type: recharge, data: {amount: number}, updates: [{tag: spend, sum: data.amount, window: 7d}, {tag: last_at, set: event.time}]}
  - {type: called, updates: [{tag: band_then, set: t.band}]}
  - {type: bought, data: {ends: time}, updates: [{tag: days_left, set: "-days_since(data.ends)", when: "data.ends > event.time"}]}
offers:
  - {id: gold, value: {clv: 9}, rules: {eligible: "t.band == 'high'"}}
  - {id: back, value: {clv: 5}, rules: {eligible: "t.recency >= 30"}}
  - {id: plain, value: {clv: 1}}
journeys:
  - {id: welcome, entry: {when: "t.band == 'high'"}, steps: [{id: wait, wait: {for: 90d}, then: end}]}
  - {id: grown, entry: {when: "t.adult"}, steps: [{id: wait, wait: {for: 90d}, then: end}]}
"#;

fn diagnostics(text: &str) -> String {
    let compiled = compile(&[("playbook.yaml".to_owned(), text.to_owned())], &Dictionary::default());
    format!("{:?}", compiled.map_or_else(|errors| errors, |compiled| compiled.warnings))
}

fn recharge(ann: &mut Subject, amount: i64) {
    ann.event("recharge", &[("amount", Value::Int(amount))]);
}

#[test]
fn decisions_follow_a_formula_and_replay() {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    for (amount, days, expected) in [(20, 0, "plain"), (30, 0, "gold"), (0, 8, "plain"), (0, 30, "back")] {
        recharge(&mut ann, amount);
        ann.wait(days * DAY_MS);
        assert_eq!(ann.top_offer("app"), expected);
        let explained =
            ann.logged.last().unwrap().explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors);
        assert!(explained.unwrap().replay_matches);
    }
    let band = ann.active.playbook.tag("band").unwrap().number;
    assert!(ann.customer().tags.get(band).is_none(), "it is not stored");
}

#[test]
fn a_change_of_an_input_enters_a_journey() {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    for (amount, expected) in [(20, 0), (30, 1)] {
        recharge(&mut ann, amount);
        assert_eq!(ann.customer().journeys.running().count(), expected);
    }
    ann.tag("age", Value::Int(18));
    assert_eq!(ann.customer().journeys.running().count(), 2);
}

#[test]
fn an_event_computes_only_the_formulas_that_it_reads() {
    let playbook = playbook_of(PLAYBOOK);
    assert_eq!(["recharge", "called"].map(|kind| playbook.events[kind].formulas.len()), [0, 2]);

    let mut ann = Subject::consenting(playbook);
    recharge(&mut ann, 50);
    for (days, expected) in [(1, "high"), (7, "low")] {
        ann.wait(days * DAY_MS);
        ann.event("called", &[]);
        assert_eq!(tags(&ann)["band_then"], TagValue::Text(expected.into()));
    }
}

#[test]
fn an_events_time_field_has_its_value_in_rules() {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.event("bought", &[("ends", Value::Text(ann.now.plus_ms(3 * DAY_MS).to_string()))]);
    assert_eq!(tags(&ann)["days_left"], TagValue::Number(3.0));
}

#[test]
fn a_formula_hides_an_earlier_value_and_takes_none() {
    let plain = playbook_of(&PLAYBOOK.replace(r#", formula: "t.age >= 18""#, ""));
    let mut ann = Subject::consenting(plain);
    ann.tag("adult", Value::Bool(true));
    ann.active = Subject::new(playbook_of(PLAYBOOK)).active;
    assert_eq!(tags(&ann).get("adult"), None);
    assert!(
        matches!(ann.tag("adult", Value::Bool(true)), Reply::Refused(error) if error.code == "derived_tag")
    );
    assert_eq!(ann.decide("app", Direction::Inbound).items.len(), 1);
}

#[test]
fn time_shows_through_a_formula() {
    let playbook = playbook_of(PLAYBOOK);
    for (rule, expected) in [("t.recency > 3", true), ("t.band == 'low'", true), ("t.adult", false)] {
        assert_eq!(
            playbook.depends_on_time(&Rule::compile(rule, &playbook.scope()).unwrap()),
            expected,
            "{rule}"
        );
    }
    for (rule, expected) in [("t.recency >= 30", true), ("t.recency < 30", false)] {
        let text = PLAYBOOK.replace(r#"when: "t.adult""#, &format!("when: '{rule}'"));
        assert_eq!(diagnostics(&text).contains("entry_needs_daily"), expected, "{rule}");
    }
}

#[test]
fn a_wrong_or_revealing_formula_is_refused() {
    let age = |keys: &str| ("id: age, type: int", format!("id: age, type: int, {keys}"));
    for ((from, to), expected) in [
        (age("private: true"), "give adult private: true"),
        (age("explain: false"), "give adult explain: false"),
        (age("learn: false"), "give adult learn: false"),
        (age("basis: consent, consent: location"), "needs a consent"),
        (age("basis: contract, purposes: [service]"), "is bound to purposes"),
        (age("formula: 't.adult ? 20 : 10'"), "a cycle"),
        (("t.age >= 18", "owns('gold')".into()), "more than tags and the clock"),
        (("? 'high'", "? 'hihg'".into()), "is not a value of t.band"),
        (("id: adult,", "id: adult, personalises: true,".into()), "can't have personalises"),
        (("tag: days_left", "tag: recency".into()), "is computed by its formula"),
    ] {
        let found = diagnostics(&PLAYBOOK.replace(from, &to));
        assert!(found.contains(expected), "{to}: {found}");
    }
}
