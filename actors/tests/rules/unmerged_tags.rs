//! After an unmerge, each customer has the tags that were set under their own id.

use crate::pair::{ANN, BOB, Pair};
use engine::profile::tags::TagPatch;
use engine::turn::Command;
use playbook::base::timestamp::HOUR_MS;
use playbook::{TagValue, Value};
use proptest::prelude::*;

const PLAYBOOK: &str = "tags: [{id: phone, type: int}]\noffers: [{id: a, value: {clv: 1}}]";

/// Whose id the row has, its value, and whether it has the time of the row before, as in one file.
type Row = (usize, Option<i64>, bool);

fn apply(pair: &mut Pair, expected: &mut [Option<i64>; 2], rows: &[Row]) {
    let mut last = None;
    for &(person, value, is_same_file) in rows {
        let shares_time = is_same_file && last == Some(1 - person);
        if !shares_time {
            pair.set_time(pair.now().plus_ms(HOUR_MS));
        }
        last = (!shares_time).then_some(person);

        let patch = TagPatch {
            source: "crm".into(),
            as_of: Some(pair.now()),
            set: Vec::from_iter(value.map(|value| ("phone".to_owned(), Value::Int(value)))),
            unset: Vec::from_iter(value.is_none().then(|| "phone".to_owned())),
        };
        pair.call(person, &Command::PatchTags(patch));
        expected[person] = value;
    }
}

fn check(before: &[Row], merged: &[Row]) {
    let mut pair = Pair::new(PLAYBOOK);
    let mut expected = [None; 2];
    apply(&mut pair, &mut expected, &[(ANN, Some(1), false), (BOB, Some(2), false)]);
    apply(&mut pair, &mut expected, before);
    pair.merge_into(ANN);
    apply(&mut pair, &mut expected, merged);
    pair.unmerge();

    let number = pair.people[ANN].active.playbook.tag("phone").expect("the tag").number;
    let phones =
        [ANN, BOB].map(|person| pair.customer(person).tags.get(number).map(|entry| entry.value.clone()));
    assert_eq!(phones, expected.map(|phone| phone.map(TagValue::Int)));
}

#[test]
fn a_nightly_file_does_not_leave_ann_with_bobs_number() {
    check(&[], &[(ANN, Some(1), false), (BOB, Some(2), false)]);
    check(&[], &[(BOB, Some(3), false), (ANN, Some(4), true)]);
}

proptest! {
    #[test]
    fn each_gets_their_own_latest_value(
        before in prop::collection::vec((0..2_usize, prop::option::weighted(0.8, 0..4_i64), any::<bool>()), 0..3),
        merged in prop::collection::vec((0..2_usize, prop::option::weighted(0.8, 0..4_i64), any::<bool>()), 0..8),
    ) {
        check(&before, &merged);
    }
}
