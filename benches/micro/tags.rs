//! The size and speed of a customer's tag vector.
//!
//! Size: 600 tags from a dictionary of 90,000, each with its time and source. The typical mix: 30 % small integers, 30 % floats (scores,
//! amounts, megabytes), 20 % booleans, 15 % enums, 3 % times, 2 % short texts; 560 tags come from five nightly loads, each of which fills a
//! range of the dictionary with one timestamp, and 40 from events, each with its own millisecond. The hard mix: the same values, but every
//! tag has a random one of five sources and its own second.
//!
//! Baseline in the same run: the same tags as a plain MessagePack map (rmp-serde), read and written as a whole.
//! Budget: at most 3.5 bytes a tag in the typical mix, time and source included; a look-up under 50 ns; reading all 600
//! at least twice as fast as the map.

#[path = "tags/mix.rs"]
mod mix;

use criterion::{Criterion, criterion_group, criterion_main};
use engine::state::profile::tags::TagVector;
use engine::state::section::{SectionBytes, SectionFormat};
use mix::{DICTIONARY, MIDNIGHT_MS, Rng, SampleTag, TAGS, typical, vector};
use playbook::{TagNumber, TagValue, Timestamp};
use std::collections::BTreeMap;
use std::hint::black_box;
use std::sync::Arc;

fn hard() -> Vec<SampleTag> {
    let mut rng = Rng(11);
    let scatter = |sample: SampleTag| {
        let as_of = Timestamp::from_ms(MIDNIGHT_MS - rng.below(30 * 86_400) as i64 * 1_000);
        SampleTag { as_of, source: rng.below(5) as usize, ..sample }
    };
    typical().into_iter().map(scatter).collect()
}

fn encode(tags: &TagVector) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(4_096);
    tags.encode_section(&mut bytes);
    bytes
}

type PlainMap = BTreeMap<u32, (TagValue, i64, u16)>;

fn plain(samples: &[SampleTag]) -> PlainMap {
    let tag =
        |sample: &SampleTag| (sample.number, (sample.value.clone(), sample.as_of.ms(), sample.source as u16));
    samples.iter().map(tag).collect()
}

fn read_all(bytes: &SectionBytes) -> TagVector {
    let tags = TagVector::decode_section(bytes).expect("readable");
    tags.validate_section().expect("the encoding is valid");
    tags
}

fn tags(criterion: &mut Criterion) {
    for (mix, samples) in [("typical", typical()), ("hard", hard())] {
        let tags = vector(&samples);
        let bytes: Arc<[u8]> = encode(&tags).into();
        let map = plain(&samples);
        let packed = rmp_serde::to_vec(&map).expect("plain data");
        eprintln!(
            "{mix} mix: {} bytes, {:.2} a tag; plain map {} bytes, {:.2} a tag",
            bytes.len(),
            bytes.len() as f64 / TAGS as f64,
            packed.len(),
            packed.len() as f64 / TAGS as f64
        );
        assert!(mix != "typical" || bytes.len() * 2 <= TAGS * 7, "more than 3.5 bytes a tag");
        let section = SectionBytes::new(&bytes, 0..bytes.len());
        assert_eq!(read_all(&section), tags);
        criterion.bench_function(&format!("{mix}: read all"), |b| b.iter(|| read_all(black_box(&section))));
        criterion.bench_function(&format!("{mix}: baseline, read a plain map"), |b| {
            b.iter(|| rmp_serde::from_slice::<PlainMap>(black_box(&packed)).expect("readable"));
        });
        criterion.bench_function(&format!("{mix}: write all"), |b| b.iter(|| encode(black_box(&tags))));
        criterion.bench_function(&format!("{mix}: baseline, write a plain map"), |b| {
            b.iter(|| rmp_serde::to_vec(black_box(&map)).expect("plain data"));
        });
        criterion.bench_function(&format!("{mix}: change one tag of stored bytes and write"), |b| {
            b.iter(|| {
                let mut tags = TagVector::decode_section(black_box(&section)).expect("readable");
                let sample = &samples[TAGS / 2];
                tags.put(TagNumber(sample.number), TagValue::Int(9), sample.as_of, &"lake-1".into());
                encode(&tags)
            });
        });
    }
    look_ups(criterion);
}

/// Looks up present and absent tags alternately, in random order.
fn look_ups(criterion: &mut Criterion) {
    let samples = typical();
    let tags = vector(&samples);
    let map = plain(&samples);
    let mut rng = Rng(5);
    let queries: Vec<u32> = (0..1_024)
        .map(|ix| match ix % 2 {
            0 => samples[rng.below(TAGS as u64) as usize].number,
            _ => rng.below(DICTIONARY) as u32,
        })
        .collect();
    criterion.bench_function("1,024 look-ups", |b| {
        b.iter(|| queries.iter().filter(|number| tags.get(TagNumber(**number)).is_some()).count());
    });
    criterion.bench_function("1,024 look-ups: baseline, a BTreeMap", |b| {
        b.iter(|| queries.iter().filter(|number| map.contains_key(*number)).count());
    });
}

criterion_group!(benches, tags);
criterion_main!(benches);
