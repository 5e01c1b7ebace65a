use super::*;
use proptest::prelude::*;

#[derive(Clone, Debug, PartialEq)]
struct Sample {
    name: Name,
    id: String,
    at: Timestamp,
    count: i64,
    amount: Option<f64>,
    hashes: Vec<u64>,
}

record!(Sample { name, id, at } optional { count, amount, hashes });

/// [`Sample`] before its last field was added.
struct Older {
    name: Name,
    id: String,
    at: Timestamp,
    count: i64,
    amount: Option<f64>,
}

record!(Older { name, id, at } optional { count, amount });

fn samples() -> impl Strategy<Value = Vec<Sample>> {
    let text = || "[ab]{0,2}|[cdä]-[0-9a-fA]{0,6}|x{127,130}|d-0{126,130}";
    let times = prop_oneof![any::<i64>(), 1_790_000_000_000..1_790_000_000_003_i64];
    let counts = prop_oneof![any::<i64>(), Just(0)];
    let amounts = prop::option::of(prop_oneof![-1e9..1e9, Just(0.98)]);
    let fields = (text(), text(), times, counts, amounts, prop::collection::vec(any::<u64>(), 0..3));
    let sample = fields.prop_map(|(name, id, ms, count, amount, hashes)| Sample {
        name: name.into(),
        id,
        at: Timestamp::from_ms(ms),
        count,
        amount,
        hashes,
    });
    prop::collection::vec(sample, 0..20)
}

fn encode(value: &impl Field) -> Vec<u8> {
    let mut bytes = Vec::new();
    value.write(&mut Writer::new(&mut bytes));
    bytes
}

fn decode<T: Field>(bytes: &[u8]) -> Option<T> {
    Reader::open(bytes)?.read_all().ok()
}

proptest! {
    #[test]
    fn records_round_trip_and_truncated_ones_are_refused(samples in samples(), end in any::<usize>()) {
        let bytes = encode(&samples);
        prop_assert_eq!(decode::<Vec<Sample>>(&bytes), Some(samples));
        prop_assert_eq!(decode::<Vec<Sample>>(&bytes[..end % bytes.len()]), None);
    }

    #[test]
    fn damaged_records_never_panic(samples in samples(), place in any::<usize>(), byte in any::<u8>()) {
        let mut bytes = encode(&samples);
        let place = place % bytes.len();
        bytes[place] = byte;
        let _ = decode::<Vec<Sample>>(&bytes);
    }
}

#[test]
fn an_added_field_is_refused_by_an_older_reader_only_if_it_is_set() {
    let at = Timestamp::from_ms(5);
    let mut sample =
        Sample { name: "d-0a".into(), id: "d-0a".into(), at, count: -1, amount: None, hashes: Vec::new() };
    let bytes = encode(&sample);
    assert_eq!(bytes, [MARKER, 0b001, 1 << 2 | 2, b'd', 0x0a, 0, 10, 1]);
    assert_eq!(decode::<Older>(&bytes).map(|older| encode(&older)), Some(bytes));

    sample.hashes.push(7);
    assert!(decode::<Older>(&encode(&sample)).is_none());
}
