//! What a scenario can't show of sums per period and of exits that overtake their entry: merges, bounds and cluster versions.

use crate::fixture::{Subject, map, playbook_after, playbook_of};
use crate::journeys::{positions, tag};
use engine::inputs::event::Event;
use playbook::Value;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};

const PLAYBOOK: &str = "
tags: [{id: today, type: number}]
offers: [{id: news, title: News, value: {clv: 1}}]
events:
  - {type: paid, data: {amount: number}, updates: [{tag: today, sum: data.amount, per: day}]}
  - {type: left, data: {cart: int}}
  - {type: bought, data: {cart: 'int?', refunded: 'bool?'}}
journeys:
  - id: cart
    entry: {on: left, within: 1d, reentry: per key, key: data.cart}
    exit_on: [{on: bought, when: '!has(data.refunded)'}]
    steps: [{id: rest, wait: {for: 2h}, then: end}]
";

fn record_late(ann: &mut Subject, kind: &str, data: &[(&str, Value)], late_ms: i64) {
    ann.record(Event {
        id: format!("{kind}-{late_ms}").into(),
        source: "/test".into(),
        kind: kind.into(),
        at: Some(ann.now.plus_ms(-late_ms)),
        data: map(data),
    });
}

/// Whether a cart that was left a minute ago enters the journey.
fn enters(ann: &mut Subject, cart: i64) -> bool {
    record_late(ann, "left", &[("cart", Value::Int(cart))], MINUTE_MS);
    !positions(ann).is_empty()
}

#[test]
fn an_exit_overtakes_an_entry_if_its_key_and_rule_match() {
    let cart = |number| ("cart", Value::Int(number));
    for (purchase, expected) in [
        (vec![cart(1)], false),
        (vec![], false),
        (vec![cart(2)], true),
        (vec![cart(1), ("refunded", Value::Bool(true))], true),
    ] {
        let mut ann = Subject::new(playbook_of(PLAYBOOK));
        ann.event("bought", &purchase);
        assert_eq!(enters(&mut ann, 1), expected, "{purchase:?}");
    }
}

#[test]
fn the_latest_32_exits_are_kept_until_they_expire() {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    for cart in 0..33 {
        ann.wait(1);
        ann.event("bought", &[("cart", Value::Int(cart))]);
    }
    assert!(!enters(&mut ann, 1));
    ann.wait(1);
    record_late(&mut ann, "left", &[("cart", Value::Int(0))], 2 * MINUTE_MS);
    assert_eq!(positions(&ann).len(), 1);

    let exit_count = |ann: &Subject| format!("{:?}", *ann.customer().journeys).matches("RecentExit").count();
    assert_eq!(exit_count(&ann), 32);
    ann.wait(2 * DAY_MS);
    ann.event("paid", &[("amount", Value::Int(1))]);
    assert_eq!(exit_count(&ann), 0);
}

#[test]
fn a_merge_adds_the_days_sums_and_keeps_the_exits() {
    let playbook = playbook_of(PLAYBOOK);
    let mut ann = Subject::new(playbook.clone());
    let mut bob = Subject::named("bob", playbook);
    ann.event("paid", &[("amount", Value::Number(0.1))]);
    bob.event("paid", &[("amount", Value::Number(0.2))]);
    record_late(&mut bob, "paid", &[("amount", Value::Int(7))], DAY_MS);
    bob.event("bought", &[("cart", Value::Int(1))]);

    ann.absorb(&bob);
    assert_eq!(tag(&ann, "today"), Some(Value::Number(0.3)));
    assert!(!enters(&mut ann, 1));
}

#[test]
fn a_sum_restarts_when_its_unit_changes_or_it_is_written() {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    ann.event("paid", &[("amount", Value::Int(5))]);
    ann.wait(MINUTE_MS);
    ann.tag("today", Value::Int(20));
    ann.wait(MINUTE_MS);
    ann.event("paid", &[("amount", Value::Int(1))]);
    assert_eq!(tag(&ann, "today"), Some(Value::Number(21.0)));

    ann.active.playbook =
        playbook_after(&ann.active.playbook.dictionary, &PLAYBOOK.replace("per: day", "per: week"));
    ann.event("paid", &[("amount", Value::Int(2))]);
    assert_eq!(tag(&ann, "today"), Some(Value::Number(2.0)));
}
