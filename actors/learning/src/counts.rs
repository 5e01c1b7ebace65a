//! Outcomes of top recommendations, counted by offer and channel.
//!
//! Counts form a commutative group, so they can be added in any order.

use crate::impressions::{Impression, ImpressionStats};
use playbook::base::msgpack;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The cluster's counts are stored in this many buckets, so that a change rewrites few of them.
pub const BUCKETS: usize = 64;
/// Pairs of offer and channel in one bucket at most: 262,144 in all, 40,000 offers in six channels. Further pairs are not counted.
const BUCKET_PAIRS_MAX: usize = 4_096;

/// Impressions as the top recommendation, and the resulting clicks and acceptances.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    shown: i64,
    clicked: i64,
    accepted: i64,
}

impl Outcomes {
    /// Counts may be negative: a contact that fails after being sent subtracts its impression.
    pub fn new(shown: i64, clicked: i64, accepted: i64) -> Self {
        Outcomes { shown, clicked, accepted }
    }

    /// Impressions as the top recommendation.
    pub fn shown(self) -> u64 {
        self.shown.max(0) as u64
    }

    /// Clicks, clamped to the number of impressions.
    pub fn clicked(self) -> u64 {
        self.clicked.clamp(0, self.shown.max(0)) as u64
    }

    /// Acceptances, clamped to the number of impressions.
    pub fn accepted(self) -> u64 {
        self.accepted.clamp(0, self.shown.max(0)) as u64
    }

    /// The difference from the earlier counts `before`.
    pub fn since(self, before: Outcomes) -> Outcomes {
        let negated = Outcomes::new(
            before.shown.wrapping_neg(),
            before.clicked.wrapping_neg(),
            before.accepted.wrapping_neg(),
        );
        self.plus(negated)
    }

    /// The unclamped counts: shown, clicked and accepted.
    pub fn signed(self) -> [i64; 3] {
        [self.shown, self.clicked, self.accepted]
    }

    pub fn is_zero(self) -> bool {
        self == Outcomes::default()
    }

    /// Wraps on overflow, which real counts never reach, so that addition is independent of order.
    fn plus(self, other: Outcomes) -> Outcomes {
        Outcomes {
            shown: self.shown.wrapping_add(other.shown),
            clicked: self.clicked.wrapping_add(other.clicked),
            accepted: self.accepted.wrapping_add(other.accepted),
        }
    }
}

/// One turn's change to the counts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OutcomeChange {
    pub offer: Name,
    pub channel: Name,
    /// The delta, which is negative for a reversal.
    pub outcomes: Outcomes,
    /// The impression's attributes, including its response window.
    #[serde(rename = "showing")]
    pub impression: Impression,
    /// Since `ClusterVersion::V3`: whether it is a message that is known to have no prediction, because it repeats a top recommendation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_repeat: bool,
}

/// The counts of an offer in a channel.
#[derive(Clone, Copy, Debug)]
pub struct PairCounts<'a> {
    pub outcomes: Outcomes,
    /// The impression statistics, if any.
    pub stats: Option<&'a ImpressionStats>,
}

/// Outcomes by offer and channel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutcomeCounts {
    /// The number of changes applied; it never decreases.
    changes: u64,
    pairs: BTreeMap<(Name, Name), Outcomes>,
    /// Only for pairs with impression statistics beyond a count.
    impression_stats: BTreeMap<(Name, Name), ImpressionStats>,
}

impl OutcomeCounts {
    pub fn add(&mut self, change: &OutcomeChange) {
        let key = (Name::clone(&change.offer), Name::clone(&change.channel));
        self.changes = self.changes.wrapping_add(1);
        if change.impression != Impression::default() {
            let [shown, _, accepted] = change.outcomes.signed();
            let mut stats = ImpressionStats::default();
            stats.add(change.impression, shown, accepted);
            self.add_stats(&key, &stats);
        }
        self.add_at(key, change.outcomes);
    }

    /// Splits the counts by bucket. The first bucket takes the number of changes; an unaffected bucket is left out.
    pub fn into_buckets(self) -> BTreeMap<usize, OutcomeCounts> {
        let bucket = |offer: &Name| (xxhash_rust::xxh3::xxh3_64(offer.as_bytes()) % BUCKETS as u64) as usize;
        let mut buckets: BTreeMap<usize, OutcomeCounts> = BTreeMap::new();
        if self.changes > 0 {
            buckets.entry(0).or_default().changes = self.changes;
        }
        for (key, outcomes) in self.pairs {
            buckets.entry(bucket(&key.0)).or_default().pairs.insert(key, outcomes);
        }
        for (key, stats) in self.impression_stats {
            buckets.entry(bucket(&key.0)).or_default().impression_stats.insert(key, stats);
        }
        buckets
    }

    /// Merges into a bucket, up to its capacity. Returns the number of dropped outcomes.
    pub fn merge_bounded(&mut self, mut other: OutcomeCounts) -> u64 {
        let mut free_slots = BUCKET_PAIRS_MAX.saturating_sub(self.pairs.len());
        let mut dropped = 0;
        other.pairs.retain(|key, outcomes| {
            let is_new = !self.pairs.contains_key(key);
            if is_new && free_slots == 0 {
                dropped += outcomes.signed().iter().map(|count| count.unsigned_abs()).sum::<u64>();
                other.impression_stats.remove(key);
                return false;
            }
            free_slots -= usize::from(is_new);
            true
        });
        self.merge(&other);
        dropped
    }

    pub fn merge(&mut self, other: &OutcomeCounts) {
        self.changes = self.changes.wrapping_add(other.changes);
        for (key, outcomes) in &other.pairs {
            self.add_at(key.clone(), *outcomes);
        }
        for (key, stats) in &other.impression_stats {
            self.add_stats(key, stats);
        }
    }

    /// Counts the impressions whose response window has closed.
    pub fn close_response_windows(&mut self, now: Timestamp) {
        self.impression_stats.retain(|_, stats| {
            stats.close_response_windows(now);
            !stats.is_empty()
        });
    }

    /// When the next response window closes.
    pub fn next_window_end(&self) -> Option<Timestamp> {
        self.impression_stats.values().filter_map(ImpressionStats::next_window_end).min()
    }

    pub fn get(&self, offer: &str, channel: &str) -> Outcomes {
        self.pairs.get(&(offer.into(), channel.into())).copied().unwrap_or_default()
    }

    /// All pairs, sorted by offer and channel.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name, Outcomes)> {
        self.pairs.iter().map(|((offer, channel), outcomes)| (offer, channel, *outcomes))
    }

    /// All pairs with their impression statistics.
    pub fn pairs(&self) -> impl Iterator<Item = (&Name, &Name, PairCounts<'_>)> {
        self.pairs.iter().map(|(key, outcomes)| {
            (&key.0, &key.1, PairCounts { outcomes: *outcomes, stats: self.impression_stats.get(key) })
        })
    }

    /// The number of offer and channel pairs.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// The total number of changes applied.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Whether nothing is counted.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Encodes the counts deterministically.
    pub fn encode(&self) -> Vec<u8> {
        let rows: Vec<(&Name, &Name, &Outcomes)> =
            self.pairs.iter().map(|((offer, channel), outcomes)| (offer, channel, outcomes)).collect();
        let mut bytes = msgpack::to_vec(&(self.changes, rows));
        if !self.impression_stats.is_empty() {
            // Appended at the end, where older releases ignore it.
            let rows: Vec<_> = self.impression_stats.iter().collect();
            msgpack::write(&mut bytes, &rows);
        }
        bytes
    }

    /// Decodes counts.
    ///
    /// # Errors
    /// [`Unreadable`] when the bytes are damaged or of a newer version.
    pub fn decode(bytes: &[u8]) -> Result<OutcomeCounts, Unreadable> {
        let unreadable = |error| Unreadable::new("evidence counts", error);
        let mut input = msgpack::Reader::new(bytes);
        let (changes, rows): (u64, Vec<(Name, Name, Outcomes)>) = input.read().map_err(unreadable)?;
        let impression_stats: Vec<((Name, Name), ImpressionStats)> =
            if input.is_at_end() { Vec::new() } else { input.read().map_err(unreadable)? };
        let mut counts = OutcomeCounts { changes, ..OutcomeCounts::default() };
        for (offer, channel, outcomes) in rows {
            counts.add_at((offer, channel), outcomes);
        }
        counts.impression_stats = impression_stats.into_iter().collect();
        Ok(counts)
    }

    fn add_stats(&mut self, key: &(Name, Name), stats: &ImpressionStats) {
        let sum = self.impression_stats.entry(key.clone()).or_default();
        sum.merge(stats);
        if sum.is_empty() {
            self.impression_stats.remove(key);
        }
    }

    /// Removes a pair that sums to zero, so that equality does not depend on history.
    fn add_at(&mut self, key: (Name, Name), outcomes: Outcomes) {
        let sum = self.pairs.get(&key).copied().unwrap_or_default().plus(outcomes);
        if sum.is_zero() {
            self.pairs.remove(&key);
        } else {
            self.pairs.insert(key, sum);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn change(offer: u8, channel: u8, shown: i64, accepted: i64) -> OutcomeChange {
        OutcomeChange {
            offer: format!("o{offer}").into(),
            channel: format!("c{channel}").into(),
            outcomes: Outcomes::new(shown, 0, accepted),
            impression: Impression::default(),
            is_repeat: false,
        }
    }

    fn changes() -> impl Strategy<Value = Vec<OutcomeChange>> {
        let fields = (0..4u8, 0..3u8, -1..3i64, 0..2i64);
        proptest::collection::vec(fields.prop_map(|(o, c, s, a)| change(o, c, s, a)), 0..40)
    }

    fn sum_changes<'a>(changes: impl IntoIterator<Item = &'a OutcomeChange>) -> OutcomeCounts {
        let mut counts = OutcomeCounts::default();
        for change in changes {
            counts.add(change);
        }
        counts
    }

    proptest! {
        #[test]
        fn counts_add_up_in_any_order_and_any_grouping(changes in changes(), split in 0..40usize) {
            let whole = sum_changes(&changes);
            prop_assert_eq!(&sum_changes(changes.iter().rev()), &whole);
            let (head, tail) = changes.split_at(split.min(changes.len()));
            let (mut ab, mut ba) = (sum_changes(head), sum_changes(tail));
            ab.merge(&sum_changes(tail));
            ba.merge(&sum_changes(head));
            prop_assert_eq!(&ab, &whole);
            prop_assert_eq!(&ba, &whole);
            let mut merged_with_empty = whole.clone();
            merged_with_empty.merge(&OutcomeCounts::default());
            prop_assert_eq!(&merged_with_empty, &whole);
            prop_assert_eq!(ab.encode(), ba.encode());
            prop_assert_eq!(OutcomeCounts::decode(&whole.encode()), Ok(whole));
        }

        #[test]
        fn buckets_add_up_to_the_whole(changes in changes()) {
            let (whole, mut sum) = (sum_changes(&changes), OutcomeCounts::default());
            for bucket in whole.clone().into_buckets().into_values() {
                prop_assert_eq!(sum.merge_bounded(bucket), 0);
            }
            prop_assert_eq!(sum, whole);
        }
    }

    #[test]
    fn a_reversed_change_leaves_no_entry() {
        assert!(sum_changes(&[change(1, 1, 1, 0), change(1, 1, -1, 0)]).is_empty());
    }

    #[test]
    fn counts_stay_consistent_when_changes_arrive_out_of_order() {
        let counts = sum_changes(&[change(1, 1, -1, 1)]);
        let outcomes = counts.get("o1", "c1");
        assert_eq!((outcomes.shown(), outcomes.accepted()), (0, 0));
    }

    #[test]
    fn a_bucket_has_a_maximum_number_of_pairs() {
        let nth_change = |n: usize| OutcomeChange { offer: format!("o{n}").into(), ..change(0, 0, 1, 0) };
        let many: Vec<OutcomeChange> = (0..BUCKET_PAIRS_MAX + 3).map(nth_change).collect();
        let mut bucket = OutcomeCounts::default();
        assert_eq!(bucket.merge_bounded(sum_changes(&many)), 3);
        assert_eq!(
            bucket.merge_bounded(sum_changes(&[nth_change(1)])),
            0,
            "an existing pair is still counted"
        );
        assert_eq!((bucket.len(), bucket.get("o1", "c0").shown()), (BUCKET_PAIRS_MAX, 2));
    }
}
