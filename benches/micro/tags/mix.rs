//! Deterministic synthetic tags for the benchmarks: 600 tags from a dictionary of 90,000.

use engine::state::profile::tags::TagVector;
use playbook::{TagNumber, TagValue, Timestamp};

pub const TAGS: usize = 600;
pub const DICTIONARY: u64 = 90_000;
/// 2026-11-10T00:00:00Z.
pub const MIDNIGHT_MS: i64 = 1_794_268_800_000;
const DAY_MS: i64 = 86_400_000;

/// A deterministic linear congruential generator.
pub struct Rng(pub u64);

impl Rng {
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

pub struct SampleTag {
    pub number: u32,
    pub value: TagValue,
    pub as_of: Timestamp,
    pub source: usize,
}

fn number_value(rng: &mut Rng) -> f64 {
    match rng.below(3) {
        0 => rng.below(101) as f64 / 100.0,
        1 => rng.below(300_000) as f64 / 100.0,
        _ => rng.below(20_000) as f64 / 10.0,
    }
}

fn value(rng: &mut Rng) -> TagValue {
    match rng.below(100) {
        0..30 => TagValue::Int(rng.below(100) as i64),
        30..60 => TagValue::Number(number_value(rng)),
        60..80 => TagValue::Bool(rng.below(2) == 1),
        80..95 => TagValue::Enum(rng.below(12) as u16),
        95..98 => TagValue::Time(Timestamp::from_ms(MIDNIGHT_MS - rng.below(900 * 86_400) as i64 * 1_000)),
        _ => TagValue::Text("postpaid-xl-2026"[..6 + rng.below(10) as usize].into()),
    }
}

fn numbers(rng: &mut Rng) -> Vec<u32> {
    let mut numbers = std::collections::BTreeSet::new();
    while numbers.len() < TAGS {
        numbers.insert(rng.below(DICTIONARY) as u32);
    }
    numbers.into_iter().collect()
}

pub fn typical() -> Vec<SampleTag> {
    let mut rng = Rng(7);
    let tag = |(ix, number): (usize, u32)| {
        let load = (u64::from(number) * 5 / DICTIONARY) as usize;
        let event_ms = MIDNIGHT_MS + rng.below(30 * DAY_MS as u64) as i64 - 30 * DAY_MS;
        let (as_of, source) = match ix % 15 {
            0 => (event_ms, 5),
            _ => (MIDNIGHT_MS - load as i64 * DAY_MS, load),
        };
        SampleTag { number, value: value(&mut rng), as_of: Timestamp::from_ms(as_of), source }
    };
    numbers(&mut Rng(3)).into_iter().enumerate().map(tag).collect()
}

pub fn vector(samples: &[SampleTag]) -> TagVector {
    let mut tags = TagVector::default();
    for sample in samples {
        let source = format!("lake-{}", sample.source).as_str().into();
        tags.put(TagNumber(sample.number), sample.value.clone(), sample.as_of, &source);
    }
    tags
}
