//! Imported months move on like counted ones.

use crate::decimal_sums::number;
use crate::fixture::{Subject, at, map, playbook_of};
use engine::inputs::event::Event;
use engine::profile::tags::TagPatch;
use engine::turn::Command;
use playbook::base::value::Value;

const PLAYBOOK: &str = "tenant: {bill_day_tag: bill_day}
tags:
  - {id: bill_day, type: int}
  - {id: m0, type: number}
  - {id: m1, type: number}
  - {id: m2, type: number}
  - {id: m3, type: number}
  - {id: mean, type: number}
  - {id: sessions, type: number}
events:
  - type: used
    data: {mb: number}
    updates:
      - {tag: m0, sum: data.mb, month: 0}
      - {tag: m1, sum: data.mb, month: 1}
      - {tag: m2, sum: data.mb, month: 2}
      - {tag: m3, sum: data.mb, month: 3}
      - {tag: mean, sum: data.mb, months: 2}
      - {tag: sessions, count: true, month: 1}
offers: [{id: bare}]
";

fn noon(day: &str) -> playbook::Timestamp {
    at(&format!("2027-{day}T12:00:00Z"))
}

fn customer() -> Subject {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    ann.now = noon("03-20");
    ann
}

/// Returns whether the customer changed.
fn import(ann: &mut Subject, day: &str, row: &[(&str, i64)]) -> bool {
    let set = row.iter().map(|(id, value)| ((*id).to_owned(), Value::Int(*value))).collect();
    let patch = TagPatch { source: "dwh".into(), as_of: Some(noon(day)), set, unset: Vec::new() };
    ann.apply(&Command::PatchTags(patch)).effects.changed
}

fn use_data(ann: &mut Subject, day: &str, mb: i64) {
    let data = map(&[("mb", Value::Int(mb))]);
    ann.record(Event {
        id: day.into(),
        source: "/test".into(),
        kind: "used".into(),
        at: Some(noon(day)),
        data,
    });
}

fn months_on(ann: &mut Subject, day: &str) -> [Option<f64>; 4] {
    ann.now = noon(day);
    ["m0", "m1", "m2", "m3"].map(|id| number(ann, id))
}

#[test]
fn imported_months_move_on_in_any_column_order() {
    let mut row = [("m0", 9000), ("m1", 9100), ("m2", 9200), ("m3", 9300)];
    for _ in 0..row.len() {
        row.rotate_left(1);
        let mut ann = customer();
        assert!(import(&mut ann, "03-19", &row));
        assert!(!import(&mut ann, "03-19", &row), "a repeated row changes nothing");
        assert_eq!([number(&mut ann, "mean"), number(&mut ann, "sessions")], [Some(9150.0), None]);
        use_data(&mut ann, "03-20", 100);
        assert_eq!(months_on(&mut ann, "04-02"), [0.0, 9100.0, 9100.0, 9200.0].map(Some));
    }
}

#[test]
fn earlier_months_are_missing_and_later_ones_are_zero() {
    let mut ann = customer();
    import(&mut ann, "03-20", &[("m1", 500)]);
    assert_eq!(months_on(&mut ann, "03-20"), [Some(0.0), Some(500.0), None, None]);
    assert_eq!(months_on(&mut ann, "04-20"), [Some(0.0), Some(0.0), Some(500.0), None]);
}

#[test]
fn an_import_replaces_only_older_data_of_its_month() {
    let mut ann = customer();
    use_data(&mut ann, "02-25", 1);
    use_data(&mut ann, "03-20", 20);
    import(&mut ann, "03-19", &[("m0", 7), ("m1", 500)]);
    assert!(!import(&mut ann, "03-18", &[("m1", 400)]));
    use_data(&mut ann, "02-26", 3);
    use_data(&mut ann, "03-10", 40);
    assert_eq!(months_on(&mut ann, "04-02"), [Some(0.0), Some(60.0), Some(500.0), None]);
}

#[test]
fn a_billing_day_applies_to_the_months_in_its_own_row() {
    let mut ann = customer();
    import(&mut ann, "03-20", &[("m0", 100), ("m1", 500), ("bill_day", 25)]);
    assert_eq!(months_on(&mut ann, "03-26"), [Some(0.0), Some(100.0), Some(500.0), None]);
}
