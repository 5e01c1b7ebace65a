//! Sampling of decisions for training, and batch sizes.
//!
//! The *level* of a decision is the number of leading zeros in the hash of its id, so those of at least level `n` are a sample with
//! probability 2<sup>-n</sup>. Nodes agree on it without coordination.

use playbook::base::customer_id::CustomerId;

/// One in a million is the smallest sample.
pub const LEVEL_MAX: u32 = 20;
/// Up to this many decisions of one kind and hour, all are sampled.
pub const HOUR_MAX: u64 = 10_000;
/// The hourly limit on acceptances, and on trials with an outcome, that the online models train on: eight times the design load.
pub const POSITIVES_MAX: u64 = 160_000;
/// The online regression trains on up to four impressions per acceptance, and at most this many an hour. More would add little information.
pub const IMPRESSIONS_MAX: u64 = 80_000;
/// Maximum tag values across all examples in memory, about 100 MB.
pub const TAGS_MAX: usize = 4_000_000;
const BATCH_MAX: usize = 15_000;

pub fn level_of(id: &str) -> u32 {
    CustomerId::hash_of(id).leading_zeros().min(LEVEL_MAX)
}

/// The lowest level at which about `max` of `count` candidates remain, or fewer.
pub fn level_for(count: u64, max: u64) -> u32 {
    count.div_ceil(max).next_power_of_two().ilog2().min(LEVEL_MAX)
}

/// The lowest sampling level of an hour's impressions that the online regression trains on.
pub fn impression_level(impressions: u64, accepted: u64) -> u32 {
    level_for(impressions, (4 * accepted).clamp(HOUR_MAX, IMPRESSIONS_MAX))
}

/// The shift in acceptance log-odds from sampling impressions and acceptances at these levels (King and Zeng 2001).
pub fn oversampling(impression_level: u32, accepted_level: u32) -> f64 {
    (f64::from(impression_level) - f64::from(accepted_level)) * std::f64::consts::LN_2
}

/// The batch size for examples with `tags` tags each. A model starts to accumulate once it has a full batch.
pub fn batch_size(tags: usize) -> usize {
    (TAGS_MAX / tags.max(1)).clamp(1_000, BATCH_MAX)
}
