//! The storage used by a year of model tables, if none is deleted.
//!
//! Size: the sample playbook on one node, a million impressions a day, every offer shown in each of its channels between any two
//! tables; a model over 256 features. Simulates two weeks and extrapolates from the second. Baseline: the same tables, stored in
//! full. Budget: 1 GB.

#[path = "tables/sample.rs"]
mod sample;

use actors::serving::tables::DeltaChain;
use learning::challenger::ChallengerResult;
use learning::drift::Drift;
use learning::impressions::Impression;
use learning::supplement::TableSupplement;
use learning::{OutcomeChange, OutcomeCounts, OutcomeCountsTable, Outcomes, TrainingExample};
use playbook::{Playbook, TagNumber, TagValue, Timestamp};
use std::hash::{DefaultHasher, Hash, Hasher};
use storage::{LearnedTableStore, Memory};
use training::schedule::table_is_due;

const IMPRESSIONS_PER_MINUTE: u64 = 700;
const WEEK_MINUTES: u64 = 7 * 24 * 60;
/// One per day, and one whenever the outcomes have grown by 2 %.
const MODELS_PER_YEAR: usize = 365 + 750;

fn pseudo_random(key: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish()
}

fn impression(playbook: &Playbook, number: u64, now: Timestamp) -> OutcomeChange {
    let offer = &playbook.offers[pseudo_random((number, 0)) as usize % playbook.offers.len()];
    let is_open = |channel: &&_| offer.channels.is_empty() || offer.channels.contains(channel);
    let channels: Vec<_> = playbook.channels.keys().filter(is_open).collect();
    let channel = channels[pseudo_random((number, 1)) as usize % channels.len()].clone();
    let silent_at =
        offer.response_window_ms(&channel).map(|within_ms| Impression::rounded_window_end(now, within_ms));
    let roll = pseudo_random((number, 2)) % 100;
    OutcomeChange {
        offer: offer.id.clone(),
        channel,
        outcomes: Outcomes::new(1, i64::from(roll < 10), i64::from(roll < 4)),
        impression: Impression {
            logit_shift: (pseudo_random((number, 3)) % 2_000) as f64 / 1_000.0 - 0.5,
            window_closes_at: silent_at,
            ..Impression::default()
        },
        is_repeat: false,
    }
}

/// The size of a year's outcome counts tables: as stored, and if each were stored in full.
async fn counts_bytes(playbook: &Playbook, minutes: u64) -> [usize; 2] {
    let store = Memory::new();
    let mut chain = DeltaChain::default();
    let mut counts = OutcomeCounts::default();
    let mut bytes = [0; 2];
    let mut last = 0;
    for minute in 1..=minutes {
        let now = Timestamp::from_ms(1_800_000_000_000 + minute as i64 * 60_000);
        for _ in 0..IMPRESSIONS_PER_MINUTE {
            counts.add(&impression(playbook, counts.changes(), now));
        }
        if table_is_due(
            (minute - last) * 60_000,
            (minute - last) * IMPRESSIONS_PER_MINUTE,
            counts.changes(),
            0,
        ) {
            last = minute;
            counts.close_response_windows(now);
            let table = OutcomeCountsTable::freeze(counts.clone());
            chain.put(&store, table.id(), table.bytes(), now).await.expect("stored");
            let stored = store.learned_table(table.id()).await.expect("read").expect("the table exists");
            let weeks = if minute > WEEK_MINUTES { 51 } else { 1 };
            bytes = [bytes[0] + weeks * stored.len(), bytes[1] + weeks * table.bytes().len()];
        }
    }
    bytes
}

fn model_bytes(playbook: &Playbook, outcomes: u64) -> usize {
    let now = Timestamp::from_ms(0);
    let example = |number: u64| {
        let OutcomeChange { offer, channel, .. } = impression(playbook, number, now);
        let value = |tag: u32| pseudo_random((number, tag, 0)) % 100;
        let tags = (0..40).map(|tag| (TagNumber(tag), TagValue::Int(value(tag) as i64))).collect();
        let accepted = value((pseudo_random(&offer) % 40) as u32) > value(40);
        TrainingExample { customer: number, offer, channel, tags, accepted, ..TrainingExample::default() }
    };
    let training_examples: Vec<TrainingExample> = (0..outcomes).map(example).collect();
    let training_examples: Vec<&TrainingExample> = training_examples.iter().collect();
    let supplement = TableSupplement {
        forest: Some(training::forest::train(&training_examples, &[], &Drift::default())),
        ..TableSupplement::default()
    };
    training::interactions::train(&training_examples, outcomes, now, ChallengerResult::default(), supplement)
        .bytes()
        .len()
}

fn main() {
    let is_quick = std::env::args().any(|arg| arg == "--test");
    let (minutes, outcomes) = if is_quick { (5, 50) } else { (2 * WEEK_MINUTES, 50_000) };
    let playbook = sample::playbook();
    let runtime = tokio::runtime::Runtime::new().expect("threads");
    let [stored, whole] = runtime.block_on(counts_bytes(&playbook, minutes)).map(|bytes| bytes / 1_000_000);
    let models = model_bytes(&playbook, outcomes) * MODELS_PER_YEAR / 1_000_000;
    println!("a year: {stored} MB of counts ({whole} MB if they were whole), {models} MB of models");
}
