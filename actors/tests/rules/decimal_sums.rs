//! Sums of decimal amounts equal those of whole cents, in tags and in rules.

use crate::fixture::{Subject, playbook_of};
use engine::decision::Revision;
use engine::turn::{Command, Reply};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use proptest::prelude::*;

const PLAYBOOK: &str = "kpi: {active: clv}
tags:
  - {id: owed, type: number}
  - {id: paid, type: number}
  - {id: paid_30d, type: number}
  - {id: paid_month, type: number}
  - {id: mean_30d, type: number}
  - {id: level, type: number}
  - {id: percent, type: number}
events:
  - {type: billed, data: {amount: number}, updates: [{tag: owed, add: data.amount}]}
  - type: paid
    data: {amount: number}
    updates:
      - {tag: owed, take: data.amount}
      - {tag: paid, sum: data.amount}
      - {tag: paid_30d, sum: data.amount, window: 30d}
      - {tag: paid_month, sum: data.amount, month: 0}
      - {tag: mean_30d, avg: data.amount, window: 30d}
      - {tag: level, crosses: data.amount, at: [29.7], per: month}
      - {tag: percent, crosses: data.amount, at: [90], per: month, of: '33'}
offers:
  - {id: by-window, value: {clv: 1}, rules: {eligible: 't.paid_30d >= 29.7'}}
  - {id: by-formula, value: {clv: 1}, rules: {eligible: 't.paid - 29.6 >= 0.1'}}
";

/// The value of a `number` tag.
pub fn number(subject: &mut Subject, id: &str) -> Option<f64> {
    let Reply::View(view) = subject.apply(&Command::View).reply else { panic!("a view") };
    match view.tags.into_iter().find(|tag| &*tag.id == id)?.value {
        Value::Number(number) => Some(number),
        other => panic!("{id} is {other:?}"),
    }
}

fn after_ten_payments() -> Subject {
    let mut ann = Subject::consenting(playbook_of(PLAYBOOK));
    ann.now = crate::fixture::at("2027-03-02T12:00:00Z");
    for _ in 0..10 {
        ann.event("paid", &[("amount", Value::Number(2.97))]);
        ann.wait(DAY_MS);
    }
    ann
}

#[test]
fn paid_bills_leave_nothing_owed() {
    for [first, second] in [[39.9, 4.99], [4.99, 39.9]] {
        let mut ann = Subject::new(playbook_of(PLAYBOOK));
        for (kind, amount) in [("billed", 39.9), ("billed", 4.99), ("paid", first), ("paid", second)] {
            ann.event(kind, &[("amount", Value::Number(amount))]);
        }
        assert_eq!(number(&mut ann, "owed"), Some(0.0));
    }
}

#[test]
fn every_kind_of_sum_is_exact() {
    let mut ann = after_ten_payments();
    let tags = ["paid", "paid_30d", "paid_month", "level", "mean_30d", "percent"];
    assert_eq!(tags.map(|id| number(&mut ann, id)), [29.7, 29.7, 29.7, 29.7, 2.97, 90.0].map(Some));
}

#[test]
fn decisions_replay_with_the_arithmetic_of_their_revision() {
    let mut ann = after_ten_payments();
    assert_eq!(ann.decide("app", Direction::Inbound).items.len(), 2);
    let mut logged = ann.logged[0].clone();
    for (revision, offers) in [(Revision::R2, 2), (Revision::R1, 0)] {
        logged.revision = revision.0;
        let replayed = logged.replay(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        assert_eq!(replayed.items.len(), offers, "{revision:?}");
    }
}

#[test]
fn other_numbers_keep_their_precision() {
    for number in [1.0 / 3.0, 1e-20, 9_007_199_254_740_991.0, 1e200, f64::INFINITY] {
        assert_eq!(Arithmetic::Decimal.sum(number, 0.0).to_bits(), number.to_bits());
    }
}

proptest! {
    #[test]
    fn decimal_sums_equal_sums_of_integers(
        terms in proptest::collection::vec((-99_999_999_999..99_999_999_999i64, 0..11u32), 1..100), places in 0..7u32
    ) {
        let units = terms.iter().map(|(units, dropped_digits)| units / 10i64.pow(*dropped_digits));
        let amount = |units: i64| units as f64 / f64::from(10u32.pow(places));
        let sum = units.clone().fold(0.0, |sum, units| Arithmetic::Decimal.sum(sum, amount(units)));
        prop_assert_eq!(sum.to_bits(), amount(units.sum()).to_bits());
    }
}
