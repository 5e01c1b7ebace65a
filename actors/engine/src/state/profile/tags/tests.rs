//! Checks the tag vector against a plain map, for any block layout.

use super::*;
use crate::state::section::{SectionBytes, SectionFormat};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

fn at(ms: i64) -> Timestamp {
    Timestamp::from_ms(ms)
}

pub(crate) fn any_value() -> impl Strategy<Value = TagValue> {
    prop_oneof![
        any::<i64>().prop_map(TagValue::Int),
        (-200..200i64).prop_map(TagValue::Int),
        (-1e12..1e12f64).prop_map(TagValue::Number),
        any::<f64>().prop_filter("finite", |n| n.is_finite()).prop_map(TagValue::Number),
        (-10_000_000..10_000_000i32, 0..6u8)
            .prop_map(|(digits, places)| TagValue::Number(f64::from(digits) / 10f64.powi(places.into()))),
        any::<f32>().prop_filter("finite", |n| n.is_finite()).prop_map(|n| TagValue::Number(f64::from(n))),
        Just(TagValue::Number(-0.0)),
        any::<bool>().prop_map(TagValue::Bool),
        any::<u16>().prop_map(TagValue::Enum),
        (0..20u16).prop_map(TagValue::Enum),
        "\\PC{0,90}".prop_map(|text| TagValue::Text(text.into())),
        any_time().prop_map(TagValue::Time),
    ]
}

/// To the minute, to the second, to the millisecond, and long ago.
pub(crate) fn any_time() -> impl Strategy<Value = Timestamp> {
    prop_oneof![
        (26_000_000..40_000_000i64).prop_map(|minutes| at(minutes * 60_000)),
        (1_570_000_000..2_000_000_000i64).prop_map(|seconds| at(seconds * 1_000)),
        (1_570_000_000_000..2_000_000_000_000i64).prop_map(at),
        any::<i64>().prop_map(at),
    ]
}

/// One change of a vector.
#[derive(Clone, Debug)]
enum Step {
    Write(u32, TagValue, i64, u8),
    Put(u32, TagValue, Timestamp, u8),
    Remove(u32, i64),
    SetApart(u32),
    Save,
}

fn any_step() -> impl Strategy<Value = Step> {
    let number = prop_oneof![0..300u32, any::<u32>()];
    prop_oneof![
        6 => (number, any_value(), 0..50i64, 0..4u8).prop_map(|(n, value, ms, by)| Step::Write(n, value, ms, by)),
        3 => (0..300u32, any_value(), any_time(), 0..9u8).prop_map(|(n, value, ms, by)| Step::Put(n, value, ms, by)),
        3 => (0..300u32, 0..60i64).prop_map(|(n, ms)| Step::Remove(n, ms)),
        1 => (0..300u32).prop_map(Step::SetApart),
        1 => Just(Step::Save),
    ]
}

/// Bitwise comparison: -0 differs from 0.
fn same(left: &TagValue, right: &TagValue) -> bool {
    match (left, right) {
        (TagValue::Number(left), TagValue::Number(other)) => left.to_bits() == other.to_bits(),
        _ => left == right,
    }
}

fn bytes_of(tags: &TagVector) -> Vec<u8> {
    let mut bytes = Vec::new();
    SectionFormat::encode_section(tags, &mut bytes);
    bytes
}

fn read(bytes: &[u8]) -> Result<TagVector, playbook::base::unreadable::Unreadable> {
    let bytes: Arc<[u8]> = bytes.into();
    let length = bytes.len();
    let tags = TagVector::decode_section(&SectionBytes::new(&bytes, 0..length))?;
    tags.validate_section()?;
    Ok(tags)
}

/// Through bytes, without decoding more than the next step needs.
fn saved(tags: &TagVector) -> TagVector {
    let bytes: Arc<[u8]> = bytes_of(tags).into();
    let length = bytes.len();
    match length {
        0 => TagVector::default(),
        _ => TagVector::decode_section(&SectionBytes::new(&bytes, 0..length)).expect("readable"),
    }
}

type Model = BTreeMap<u32, (TagValue, Timestamp, String)>;

fn check_same(tags: &TagVector, model: &Model) {
    assert_eq!(tags.len(), model.len());
    for (entry, (number, (value, as_of, source))) in tags.iter().zip(model) {
        assert_eq!((entry.number.0, entry.as_of, &**tags.source(entry)), (*number, *as_of, source.as_str()));
        assert!(same(&entry.value, value), "{number}: {:?} for {value:?}", entry.value);
    }
    let named: std::collections::BTreeSet<&str> =
        model.values().map(|(_, _, source)| source.as_str()).collect();
    let kept: Vec<&str> =
        tags.sources.slots().iter().map(|(name, _)| &**name).filter(|name| !name.is_empty()).collect();
    assert_eq!(kept.len(), named.len(), "a source that no tag names is gone: {kept:?}");
    assert!(tags.sources.slots().len() <= 10, "free places are used again");
}

proptest! {
    #[test]
    fn arbitrary_bytes_are_rejected_without_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let _ = read(&bytes);
    }
}

#[test]
fn a_huge_count_allocates_nothing() {
    let huge = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    assert!(read(&huge).is_err(), "sources");
    let blocks: Vec<u8> = [0].into_iter().chain(huge).collect();
    assert!(read(&blocks).is_err(), "blocks");
    let tags: Vec<u8> = [0, 1, 5].into_iter().chain(huge).chain([3, 0, 0, 0]).collect();
    assert!(read(&tags).is_err(), "tags of a block");
}

#[test]
fn an_older_value_never_overwrites_a_newer_one() {
    let mut tags = TagVector::default();
    let mut check = |value: i64, as_of: i64, expected: TagWrite, left: i64| {
        assert_eq!(tags.write(TagNumber(7), TagValue::Int(value), at(as_of), &"crm".into()), expected);
        assert_eq!(tags.get(TagNumber(7)).map(|entry| entry.value.clone()), Some(TagValue::Int(left)));
    };
    check(1, 100, TagWrite::Changed, 1);
    check(2, 99, TagWrite::Ignored, 1);
    check(1, 100, TagWrite::Ignored, 1);
    check(3, 100, TagWrite::Changed, 3);
    check(3, 200, TagWrite::Refreshed, 3);
}

/// One block is changed; the bytes of the others are the same as before.
#[test]
fn unchanged_block_is_copied() {
    let mut tags = TagVector::default();
    for number in 0..600 {
        tags.put(TagNumber(number * 150), TagValue::Int(i64::from(number % 90)), at(0), &"lake".into());
    }
    let mut tags = saved(&tags);
    let before = tags.blocks.len();
    assert_eq!(before, 13);
    tags.put(TagNumber(300 * 150), TagValue::Int(-5), at(7), &"app".into());
    assert_eq!(tags.blocks.iter().filter(|block| block.is_changed()).count(), 1);
    let again = saved(&tags);
    assert_eq!(again.blocks.len(), before);
    assert_eq!(again, tags);
}

fn stored_vector(count: u32) -> TagVector {
    let mut tags = TagVector::default();
    for number in 0..count {
        tags.put(TagNumber(number), TagValue::Int(i64::from(number % 90)), at(0), &"lake".into());
    }
    saved(&tags)
}

#[test]
fn a_tag_that_was_set_apart_is_written_with_few_others() {
    for count in [48, 60, 600] {
        let mut tags = stored_vector(count);
        tags.isolate(TagNumber(20));
        let mut tags = saved(&tags);
        tags.put(TagNumber(20), TagValue::Int(-5), at(7), &"app".into());
        let encoded: usize = tags.blocks.iter().filter(|block| block.is_changed()).map(Block::len).sum();
        assert!(encoded <= HOT_BLOCK_TAGS_MAX, "{encoded} of {count}");
    }
}

#[test]
fn six_hundred_tags_that_are_all_set_apart_take_200_bytes_more_at_most() {
    let mut tags = stored_vector(600);
    let before = bytes_of(&tags).len();
    for number in 0..600 {
        tags.isolate(TagNumber(number));
        tags = saved(&tags);
    }
    assert!(bytes_of(&tags).len() <= before + 200, "{before} became {}", bytes_of(&tags).len());
}

/// Times that differ by a millisecond stay different, so that newer wins after a save as before.
#[test]
fn times_are_kept_to_the_millisecond() {
    for ms in [1_794_312_000_000, 1_794_312_000_001, 1_794_312_001_000, -1, i64::MIN] {
        let mut tags = TagVector::default();
        tags.put(TagNumber(1), TagValue::Bool(true), at(ms), &"crm".into());
        let mut tags = saved(&tags);
        assert_eq!(tags.get(TagNumber(1)).map(|entry| entry.as_of), Some(at(ms)));
        if ms > i64::MIN {
            let older = tags.write(TagNumber(1), TagValue::Bool(false), at(ms - 1), &"crm".into());
            assert_eq!(older, TagWrite::Ignored);
        }
    }
}

#[test]
fn time_dependent_values_shadow_stored_ones_and_are_not_written() {
    let mut tags = TagVector::default();
    for number in [2, 5, 9] {
        tags.put(TagNumber(number), TagValue::Int(0), at(1), &"crm".into());
    }
    for number in [1, 5, 10] {
        tags.set_transient(TagNumber(number), TagValue::Int(7), at(2));
    }
    let entries = |tags: &TagVector| -> Vec<(u32, String)> {
        tags.iter().map(|entry| (entry.number.0, tags.source(entry).to_string())).collect()
    };
    let named = |names: &[(u32, &str)]| -> Vec<(u32, String)> {
        names.iter().map(|(number, name)| (*number, (*name).to_owned())).collect()
    };
    let all = [(1, "derived"), (2, "crm"), (5, "derived"), (9, "crm"), (10, "derived")];
    assert_eq!(entries(&tags), named(&all));
    assert_eq!(tags.len(), 5);
    assert_eq!(tags.get(TagNumber(5)).map(|entry| &entry.value), Some(&TagValue::Int(7)));
    assert_eq!(entries(&saved(&tags)), named(&[(2, "crm"), (5, "crm"), (9, "crm")]));
    assert!(tags.remove(TagNumber(5), at(2)), "neither of them is left");
    assert_eq!(tags.get(TagNumber(5)), None);
}

#[test]
fn merge_equals_sequential_writes() {
    let mut merged = TagVector::default();
    let mut written = TagVector::default();
    for round in 0..60_u32 {
        let random = |salt: u32| xxhash_rust::xxh3::xxh3_64_with_seed(&salt.to_le_bytes(), round.into());
        let as_of = Timestamp::from_ms(i64::from(round / 4) + (random(1_000) % 3) as i64);
        let source: Name = format!("s{}", round % 3).into();
        let numbers = (0..400).filter(|number| random(*number) % 60 <= u64::from(round));
        let values: Vec<_> = numbers
            .map(|number| (TagNumber(number), TagValue::Int((random(number + 500) % 2) as i64)))
            .collect();
        let expected: Vec<_> = values
            .iter()
            .map(|(number, value)| (*number, written.write(*number, value.clone(), as_of, &source)))
            .collect();
        assert_eq!(
            merged.merge(values.into_iter().rev().collect(), as_of, &source, Timestamp::MAX),
            expected,
            "round {round}"
        );
        assert_eq!((&merged, &merged.writes), (&written, &written.writes), "round {round}");
        assert_eq!(merged.sources.slots(), written.sources.slots(), "round {round}");
    }
}

#[test]
fn a_scan_merges_time_dependent_values_and_skips_unwanted_blocks() {
    let at = Timestamp::from_ms(5);
    let mut tags = TagVector::default();
    for number in 1..200 {
        tags.put(TagNumber(2 * number), TagValue::Int(0), at, &"crm".into());
    }
    for number in [0, 3, 4, 5, 200, 201, 999] {
        tags.set_transient(TagNumber(number), TagValue::Int(1), at);
    }

    let mut all = Vec::new();
    tags.for_each(|entry| all.push(entry.clone()));
    assert!(all.iter().eq(tags.iter()));

    let mut visited = Vec::new();
    tags.for_each_wanted(|numbers| numbers.contains(&4), |entry| visited.push(entry.clone()));
    all.retain(|entry| entry.number.0 <= 2 * BLOCK_TAGS as u32 || entry.value == TagValue::Int(1));
    assert_eq!(visited, all);
}

mod slow {
    use super::*;

    proptest! {
        /// Newer wins, at the same time the later word wins, older never: as in a map, whatever blocks the tags lie in.
        #[test]
        fn a_vector_is_a_map_in_which_newer_wins(steps in proptest::collection::vec(any_step(), 0..400)) {
            let (mut tags, mut model) = (TagVector::default(), Model::new());
            for step in steps {
                match step {
                    Step::Write(number, value, ms, by) => {
                        let source = format!("s{by}");
                        let there = model.get(&number);
                        let expected = match there {
                            Some((_, as_of, _)) if *as_of > at(ms) => TagWrite::Ignored,
                            Some((known, as_of, _)) if *known == value && *as_of == at(ms) => TagWrite::Ignored,
                            Some((known, _, _)) if *known == value => TagWrite::Refreshed,
                            _ => TagWrite::Changed,
                        };
                        let written = tags.write(TagNumber(number), value.clone(), at(ms), &source.as_str().into());
                        prop_assert_eq!(written, expected);
                        if expected != TagWrite::Ignored {
                            model.insert(number, (value, at(ms), source));
                        }
                    }
                    Step::Put(number, value, as_of, by) => {
                        let source = format!("s{by}");
                        tags.put(TagNumber(number), value.clone(), as_of, &source.as_str().into());
                        model.insert(number, (value, as_of, source));
                    }
                    Step::Remove(number, ms) => {
                        let goes = model.get(&number).is_some_and(|(_, as_of, _)| *as_of <= at(ms));
                        prop_assert_eq!(tags.remove(TagNumber(number), at(ms)), goes);
                        if goes {
                            model.remove(&number);
                        }
                    }
                    Step::SetApart(number) => tags.isolate(TagNumber(number)),
                    Step::Save => tags = saved(&tags),
                }
            }
            check_same(&tags, &model);
            if !model.is_empty() {
                let again = read(&bytes_of(&tags)).expect("readable");
                check_same(&again, &model);
                prop_assert_eq!(again, tags);
            }
        }

        #[test]
        fn a_damaged_vector_never_panics(
            tags in proptest::collection::vec((0..2_000u32, any_value(), any_time(), 0..5u8), 1..200),
            place in any::<proptest::sample::Index>(), to: u8, cut in any::<proptest::sample::Index>()
        ) {
            let mut vector = TagVector::default();
            for (number, value, as_of, source) in tags {
                vector.put(TagNumber(number), value, as_of, &format!("s{source}").as_str().into());
            }
            let mut bytes = bytes_of(&vector);
            prop_assert!(read(&bytes[..cut.index(bytes.len())]).is_err(), "a cut is always seen");
            let ix = place.index(bytes.len());
            bytes[ix] = to;
            if let Ok(tags) = read(&bytes) {
                let again = bytes_of(&tags);
                // Compare bytes, since corruption can produce a NaN.
                prop_assert_eq!(bytes_of(&read(&again).expect("what we write we read")), again);
            }
        }
    }
}
