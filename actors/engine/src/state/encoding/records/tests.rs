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

impl Keyed for Sample {
    fn id(&self) -> &Name {
        &self.name
    }

    fn class(&self) -> u8 {
        u8::from(self.amount.is_some())
    }
}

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

    #[test]
    fn a_lazy_list_behaves_like_a_vec_across_saves(mut plain in samples(), changes in samples()) {
        let mut list = LazyList::from_iter(plain.clone());
        for change in changes {
            list = decode(&encode(&list)).expect("readable");
            let with_id = (0..plain.len()).filter(|ix| plain[*ix].name == change.name);
            prop_assert!(list.with_id(&change.name).map(|(ix, _)| ix).eq(with_id));

            let ix = change.count.unsigned_abs() as usize % (plain.len() + 1);
            if ix == plain.len() {
                list.push(change.clone());
                plain.push(change);
            } else if change.hashes.is_empty() {
                prop_assert_eq!(list.remove(ix), plain.remove(ix));
            } else {
                list[ix] = change.clone();
                plain[ix] = change;
            }

            let stored: LazyList<Sample> = decode(&encode(&list)).expect("readable");
            prop_assert!(stored.select(|class, _| class == 1).eq((0..plain.len()).filter(|ix| plain[*ix].amount.is_some())));
            prop_assert!(stored.is_valid() && stored.iter().eq(&plain));
        }
    }

    #[test]
    fn a_damaged_lazy_list_is_refused_or_can_be_used(samples in samples(), place in any::<usize>(), byte in any::<u8>()) {
        let mut bytes = encode(&LazyList::from_iter(samples));
        let place = place % bytes.len();
        bytes[place] = byte;
        if let Some(list) = decode::<LazyList<Sample>>(&bytes).filter(LazyList::is_valid) {
            let again = decode::<LazyList<Sample>>(&encode(&list)).expect("readable");
            prop_assert_eq!(format!("{again:?}"), format!("{list:?}"));
        }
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

#[test]
fn a_lazy_list_reads_only_the_items_in_use_and_drops_the_texts_of_a_removed_one() {
    let sample = |name: &str| {
        let at = Timestamp::from_ms(5);
        Sample { name: name.into(), id: format!("of {name}"), at, count: 0, amount: None, hashes: Vec::new() }
    };
    let bytes = encode(&LazyList::from_iter(["a", "b"].map(sample)));

    let mut damaged = bytes.clone();
    let first_flags = [MARKER, 2, 0, 1, b'a', 4].len();
    damaged[first_flags] = 0x40;
    let mut list: LazyList<Sample> = decode(&damaged).expect("readable");
    assert_eq!(Vec::from_iter(list.with_id("b")), [(1, &sample("b"))]);
    list[1].at = Timestamp::from_ms(5);
    assert_eq!(encode(&list), damaged);
    assert!(!list.is_valid());

    let mut list: LazyList<Sample> = decode(&bytes).expect("readable");
    list.remove(0);
    assert_eq!(encode(&list), encode(&LazyList::from_iter([sample("b")])));
}
