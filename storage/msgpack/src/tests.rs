//! The reader against `rmp_serde`, whose writer makes what it reads.

use super::*;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use serde::de::IgnoredAny;
use serde_bytes::ByteBuf;
use std::collections::BTreeMap;

/// Every part of serde's data model that we store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Sample {
    Unit,
    Signed(i8, i16, i32, i64),
    Unsigned(u8, u16, u32, u64),
    Floats { single: f32, double: f64 },
    Text(String, char),
    Bytes(ByteBuf, Vec<u8>),
    Struct(Record),
    Untagged(Loose),
    List(Vec<Sample>),
    Map(BTreeMap<String, Sample>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    flag: Option<bool>,
    nothing: ((), Marker),
    wrapped: Wrapped,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    added: Option<Pair>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Marker;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Wrapped(u32);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Pair(u8, u8);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Loose {
    Int(i64),
    Number(f64),
}

fn sample() -> impl Strategy<Value = Sample> {
    // Shifted, so that numbers of every width come up.
    let int = || (any::<i64>(), 0..64).prop_map(|(number, shift)| number >> shift);
    let record = |(flag, number, added): (_, _, Option<u8>)| {
        Sample::Struct(Record {
            flag,
            nothing: ((), Marker),
            wrapped: Wrapped(number),
            added: added.map(|n| Pair(n, 1)),
        })
    };
    let leaf = prop_oneof![
        Just(Sample::Unit),
        int().prop_map(|n| Sample::Signed(n as i8, n as i16, n as i32, n)),
        int().prop_map(|n| Sample::Unsigned(n as u8, n as u16, n as u32, n as u64)),
        (-1e9..1e9f32, -1e99..1e99).prop_map(|(single, double)| Sample::Floats { single, double }),
        (".{0,40}", any::<char>()).prop_map(|(text, letter)| Sample::Text(text, letter)),
        vec(any::<u8>(), 0..20).prop_map(|bytes| Sample::Bytes(bytes.clone().into(), bytes)),
        any::<(Option<bool>, u32, Option<u8>)>().prop_map(record),
        int().prop_map(|n| Sample::Untagged(Loose::Int(n))),
        (-1e9..1e9).prop_map(|n| Sample::Untagged(Loose::Number(n))),
    ];
    leaf.prop_recursive(3, 12, 4, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..4).prop_map(Sample::List),
            btree_map(".{0,3}", inner, 0..4).prop_map(Sample::Map)
        ]
    })
}

proptest! {
    #[test]
    fn values_round_trip_and_truncated_input_is_rejected(sample in sample()) {
        for bytes in [to_vec(&sample), to_vec_named(&sample)] {
            let mut reader = Reader::new(&bytes);
            prop_assert_eq!(&reader.read::<Sample>().unwrap(), &sample);
            prop_assert!(reader.is_at_end());
            prop_assert!((0..bytes.len()).all(|end| from_slice::<Sample>(&bytes[..end]).is_err()));
        }
    }

    #[test]
    fn damaged_bytes_are_refused_or_read_as_rmp_serde_reads_them(sample in sample(), at: usize, byte: u8) {
        for mut bytes in [to_vec(&sample), to_vec_named(&sample)] {
            let at = at % bytes.len();
            bytes[at] = byte;
            if let Ok(ours) = from_slice::<Sample>(&bytes) {
                prop_assert_eq!(format!("{ours:?}"), format!("{:?}", rmp_serde::from_slice::<Sample>(&bytes).unwrap()));
            }
        }
    }
}

#[test]
fn lengths_of_every_width_are_read() {
    for length in [15, 16, 31, 32, 255, 256, 65_535, 65_536] {
        let map: BTreeMap<usize, ()> = (0..length).map(|key| (key, ())).collect();
        let value = ("a".repeat(length), ByteBuf::from(vec![1; length]), vec![true; length], map);
        assert!(from_slice(&to_vec(&value)).ok() == Some(value), "{length}");
    }
}

#[test]
fn unknown_named_fields_are_skipped_and_surplus_unnamed_ones_refused() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Older {
        flag: Option<bool>,
    }
    let newer = Record { flag: Some(true), nothing: ((), Marker), wrapped: Wrapped(1), added: None };
    assert_eq!(from_slice::<Older>(&to_vec_named(&newer)).unwrap(), Older { flag: Some(true) });
    assert!(from_slice::<Older>(&to_vec(&newer)).is_err());
}

#[test]
fn nesting_is_bounded() {
    let is_read = |depth: usize| {
        let bytes = [vec![0x91; depth], vec![0xc0]].concat();
        Reader::with_depth_limit(&bytes, 8).read::<IgnoredAny>().is_ok()
    };
    assert!(is_read(7) && !is_read(8) && !is_read(100_000));
}
