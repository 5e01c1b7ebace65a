//! Best-first ranking: a histogram of message costs by priority, and the priority at which the budget runs out.

use node_web::scan::ScanCounters;
use serde::{Deserialize, Serialize};

/// Bits of a priority's mantissa that choose its bucket. Priorities in one bucket differ by less than 0.8 %.
const MANTISSA_BITS: u32 = 7;
/// The name prefix of the scan counters that hold the histogram's buckets.
const PREFIX: &str = "b/";

/// Customers in higher buckets get their message, and those in lower ones get none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cutoff {
    /// The bucket that the budget covers only partly.
    pub bucket: u32,
    /// The remaining budget for that bucket, in message parts.
    pub parts: u64,
}

/// The bucket of a priority. The bits of a positive float are ordered as its values are, so the scale is logarithmic.
pub fn bucket(priority: f64) -> u32 {
    if priority > 0.0 { (priority.to_bits() >> (f64::MANTISSA_DIGITS - 1 - MANTISSA_BITS)) as u32 } else { 0 }
}

/// Adds a message to the histogram.
pub fn record(histogram: &mut ScanCounters, priority: f64, parts: u32) {
    if parts > 0 {
        *histogram.entry(format!("{PREFIX}{}", bucket(priority))).or_default() += u64::from(parts);
    }
}

/// Finds the bucket in which the budget runs out. Returns `None` if the budget covers all customers.
pub fn cutoff(histogram: &ScanCounters, mut budget: u64) -> Option<Cutoff> {
    let parse = |(name, parts): (&String, &u64)| Some((name.strip_prefix(PREFIX)?.parse().ok()?, *parts));
    let buckets: std::collections::BTreeMap<u32, u64> = histogram.iter().filter_map(parse).collect();
    for (bucket, parts) in buckets.into_iter().rev() {
        match budget.checked_sub(parts) {
            Some(remaining) => budget = remaining,
            None => return Some(Cutoff { bucket, parts: budget }),
        }
    }
    None
}
