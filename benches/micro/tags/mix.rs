//! Customers' tags as benches draw them: 600 tags out of a dictionary of 90,000, the same in every run.

use engine::customer::tags::TagVector;
use playbook::{TagNumber, TagValue, Timestamp};

pub const TAGS: usize = 600;
pub const DICTIONARY: u64 = 90_000;
/// 2026-11-10T00:00:00Z.
pub const MIDNIGHT_MS: i64 = 1_794_268_800_000;
const DAY_MS: i64 = 86_400_000;

/// The same draws in every run.
pub struct Draws(pub u64);

impl Draws {
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

pub struct Known {
    pub number: u32,
    pub value: TagValue,
    pub as_of: Timestamp,
    pub source: usize,
}

fn number_value(draws: &mut Draws) -> f64 {
    match draws.below(3) {
        0 => draws.below(101) as f64 / 100.0,
        1 => draws.below(300_000) as f64 / 100.0,
        _ => draws.below(20_000) as f64 / 10.0,
    }
}

fn value(draws: &mut Draws) -> TagValue {
    match draws.below(100) {
        0..30 => TagValue::Int(draws.below(100) as i64),
        30..60 => TagValue::Number(number_value(draws)),
        60..80 => TagValue::Bool(draws.below(2) == 1),
        80..95 => TagValue::Enum(draws.below(12) as u16),
        95..98 => TagValue::Time(Timestamp::from_ms(MIDNIGHT_MS - draws.below(900 * 86_400) as i64 * 1_000)),
        _ => TagValue::Text("postpaid-xl-2026"[..6 + draws.below(10) as usize].into()),
    }
}

fn numbers(draws: &mut Draws) -> Vec<u32> {
    let mut numbers = std::collections::BTreeSet::new();
    while numbers.len() < TAGS {
        numbers.insert(draws.below(DICTIONARY) as u32);
    }
    numbers.into_iter().collect()
}

pub fn typical() -> Vec<Known> {
    let mut draws = Draws(7);
    let tag = |(ix, number): (usize, u32)| {
        let load = (u64::from(number) * 5 / DICTIONARY) as usize;
        let event_ms = MIDNIGHT_MS + draws.below(30 * DAY_MS as u64) as i64 - 30 * DAY_MS;
        let (as_of, source) = match ix % 15 {
            0 => (event_ms, 5),
            _ => (MIDNIGHT_MS - load as i64 * DAY_MS, load),
        };
        Known { number, value: value(&mut draws), as_of: Timestamp::from_ms(as_of), source }
    };
    numbers(&mut Draws(3)).into_iter().enumerate().map(tag).collect()
}

pub fn vector(known: &[Known]) -> TagVector {
    let mut tags = TagVector::default();
    for one in known {
        let source = format!("lake-{}", one.source).as_str().into();
        tags.put(TagNumber(one.number), one.value.clone(), one.as_of, &source);
    }
    tags
}
