//! Outcomes of top recommendations, counted by offer and channel.
//!
//! Counts form a commutative group, so they can be added in any order.

use crate::audience::{Impression, ImpressionStats};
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

/// How often something was shown as the top recommendation, and what came of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    shown: i64,
    clicked: i64,
    accepted: i64,
}

impl Outcomes {
    /// Counts as they are added up: a contact that was sent and then failed takes its one back.
    pub fn new(shown: i64, clicked: i64, accepted: i64) -> Self {
        Outcomes { shown, clicked, accepted }
    }

    /// Shown as the top recommendation.
    pub fn shown(self) -> u64 {
        self.shown.max(0) as u64
    }

    /// Of those, followed; never more than were shown.
    pub fn clicked(self) -> u64 {
        self.clicked.clamp(0, self.shown.max(0)) as u64
    }

    /// Of those, accepted; never more than were shown.
    pub fn accepted(self) -> u64 {
        self.accepted.clamp(0, self.shown.max(0)) as u64
    }

    /// What was added since `before`.
    pub fn since(self, before: Outcomes) -> Outcomes {
        let negated = Outcomes::new(
            before.shown.wrapping_neg(),
            before.clicked.wrapping_neg(),
            before.accepted.wrapping_neg(),
        );
        self.plus(negated)
    }

    /// Shown, clicked, accepted, as they are added up.
    pub fn signed(self) -> [i64; 3] {
        [self.shown, self.clicked, self.accepted]
    }

    /// Whether there is nothing in it.
    pub fn is_zero(self) -> bool {
        self == Outcomes::default()
    }

    /// Wraps where no count ever comes, so that the order of adding never matters.
    fn plus(self, other: Outcomes) -> Outcomes {
        Outcomes {
            shown: self.shown.wrapping_add(other.shown),
            clicked: self.clicked.wrapping_add(other.clicked),
            accepted: self.accepted.wrapping_add(other.accepted),
        }
    }
}

/// What one turn adds to the counts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OutcomeChange {
    pub offer: Name,
    pub channel: Name,
    /// What is added; negative where something is taken back.
    pub outcomes: Outcomes,
    /// Its audience and response window.
    #[serde(rename = "showing")]
    pub impression: Impression,
}

/// What is counted of an offer in a channel.
#[derive(Clone, Copy, Debug)]
pub struct PairCounts<'a> {
    /// How often it was shown, and what came of it.
    pub outcomes: Outcomes,
    /// To whom; `None`: nothing is known of them.
    pub audience: Option<&'a ImpressionStats>,
}

/// Outcomes by offer and channel, and how many changes made them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutcomeCounts {
    /// Only grows.
    changes: u64,
    pairs: BTreeMap<(Name, Name), Outcomes>,
    /// Only for pairs with impression statistics beyond a count.
    audiences: BTreeMap<(Name, Name), ImpressionStats>,
}

impl OutcomeCounts {
    pub fn add(&mut self, change: &OutcomeChange) {
        let key = (Name::clone(&change.offer), Name::clone(&change.channel));
        self.changes = self.changes.wrapping_add(1);
        if change.impression != Impression::default() {
            let [shown, _, accepted] = change.outcomes.signed();
            let mut audience = ImpressionStats::default();
            audience.add(change.impression, shown, accepted);
            self.add_audience(&key, &audience);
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
        for (key, audience) in self.audiences {
            buckets.entry(bucket(&key.0)).or_default().audiences.insert(key, audience);
        }
        buckets
    }

    /// Adds to a bucket, as far as it has room. Returns the number of outcomes that were left out.
    pub fn merge_bounded(&mut self, mut other: OutcomeCounts) -> u64 {
        let (mut room, mut dropped) = (BUCKET_PAIRS_MAX.saturating_sub(self.pairs.len()), 0);
        other.pairs.retain(|key, outcomes| {
            let is_new = !self.pairs.contains_key(key);
            if is_new && room == 0 {
                dropped += outcomes.signed().iter().map(|count| count.unsigned_abs()).sum::<u64>();
                other.audiences.remove(key);
                return false;
            }
            room -= usize::from(is_new);
            true
        });
        self.merge(&other);
        dropped
    }

    /// Adds all of another's.
    pub fn merge(&mut self, other: &OutcomeCounts) {
        self.changes = self.changes.wrapping_add(other.changes);
        for (key, outcomes) in &other.pairs {
            self.add_at(key.clone(), *outcomes);
        }
        for (key, audience) in &other.audiences {
            self.add_audience(key, audience);
        }
    }

    /// Counts the impressions whose response window has closed.
    pub fn settle(&mut self, now: Timestamp) {
        self.audiences.retain(|_, audience| {
            audience.settle(now);
            !audience.is_empty()
        });
    }

    /// When the next response window closes.
    pub fn next_silence(&self) -> Option<Timestamp> {
        self.audiences.values().filter_map(ImpressionStats::next_window_end).min()
    }

    /// What is counted of an offer in a channel.
    pub fn of(&self, offer: &str, channel: &str) -> Outcomes {
        self.pairs.get(&(offer.into(), channel.into())).copied().unwrap_or_default()
    }

    /// All pairs, sorted by offer and channel.
    pub fn iter(&self) -> impl Iterator<Item = (&Name, &Name, Outcomes)> {
        self.pairs.iter().map(|((offer, channel), outcomes)| (offer, channel, *outcomes))
    }

    /// All pairs with their impression statistics.
    pub fn pairs(&self) -> impl Iterator<Item = (&Name, &Name, PairCounts<'_>)> {
        self.pairs.iter().map(|(key, outcomes)| {
            (&key.0, &key.1, PairCounts { outcomes: *outcomes, audience: self.audiences.get(key) })
        })
    }

    /// Pairs counted.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Changes counted, ever.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Whether nothing is counted.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// The counts as bytes; equal counts have equal bytes.
    pub fn encode(&self) -> Vec<u8> {
        let rows: Vec<(&Name, &Name, &Outcomes)> =
            self.pairs.iter().map(|((offer, channel), outcomes)| (offer, channel, outcomes)).collect();
        let mut bytes = msgpack::to_vec(&(self.changes, rows));
        if !self.audiences.is_empty() {
            // Behind the rest, where programs that don't know of it never look.
            let rows: Vec<_> = self.audiences.iter().collect();
            msgpack::write(&mut bytes, &rows);
        }
        bytes
    }

    /// Reads counts.
    ///
    /// # Errors
    /// [`Unreadable`] when the bytes are damaged or of a newer version.
    pub fn decode(bytes: &[u8]) -> Result<OutcomeCounts, Unreadable> {
        let unreadable = |error| Unreadable::new("evidence counts", error);
        let mut input = msgpack::Reader::new(bytes);
        let (changes, rows): (u64, Vec<(Name, Name, Outcomes)>) = input.read().map_err(unreadable)?;
        let audiences: Vec<((Name, Name), ImpressionStats)> = match input.is_at_end() {
            true => Vec::new(),
            false => input.read().map_err(unreadable)?,
        };
        let mut counts = OutcomeCounts { changes, ..OutcomeCounts::default() };
        for (offer, channel, outcomes) in rows {
            counts.add_at((offer, channel), outcomes);
        }
        counts.audiences = audiences.into_iter().collect();
        Ok(counts)
    }

    fn add_audience(&mut self, key: &(Name, Name), audience: &ImpressionStats) {
        let sum = self.audiences.entry(key.clone()).or_default();
        sum.merge(audience);
        if sum.is_empty() {
            self.audiences.remove(key);
        }
    }

    /// A pair that comes back to nothing is not kept: equal counts are equal however they came to be.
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
        }
    }

    fn changes() -> impl Strategy<Value = Vec<OutcomeChange>> {
        let one = (0..4u8, 0..3u8, -1..3i64, 0..2i64);
        proptest::collection::vec(one.prop_map(|(o, c, s, a)| change(o, c, s, a)), 0..40)
    }

    fn counted<'a>(changes: impl IntoIterator<Item = &'a OutcomeChange>) -> OutcomeCounts {
        let mut counts = OutcomeCounts::default();
        for change in changes {
            counts.add(change);
        }
        counts
    }

    proptest! {
        #[test]
        fn counts_add_up_in_any_order_and_any_grouping(changes in changes(), cut in 0..40usize) {
            let whole = counted(&changes);
            prop_assert_eq!(&counted(changes.iter().rev()), &whole);
            let (one, two) = changes.split_at(cut.min(changes.len()));
            let (mut ab, mut ba) = (counted(one), counted(two));
            ab.merge(&counted(two));
            ba.merge(&counted(one));
            prop_assert_eq!(&ab, &whole);
            prop_assert_eq!(&ba, &whole);
            let mut with_nothing = whole.clone();
            with_nothing.merge(&OutcomeCounts::default());
            prop_assert_eq!(&with_nothing, &whole);
            prop_assert_eq!(ab.encode(), ba.encode());
            prop_assert_eq!(OutcomeCounts::decode(&whole.encode()), Ok(whole));
        }

        #[test]
        fn buckets_add_up_to_the_whole(changes in changes()) {
            let (whole, mut sum) = (counted(&changes), OutcomeCounts::default());
            for bucket in whole.clone().into_buckets().into_values() {
                prop_assert_eq!(sum.merge_bounded(bucket), 0);
            }
            prop_assert_eq!(sum, whole);
        }
    }

    #[test]
    fn what_is_taken_back_leaves_no_trace() {
        assert!(counted(&[change(1, 1, 1, 0), change(1, 1, -1, 0)]).is_empty());
    }

    #[test]
    fn reads_stay_sound_when_a_later_change_is_counted_first() {
        let counts = counted(&[change(1, 1, -1, 1)]);
        let outcomes = counts.of("o1", "c1");
        assert_eq!((outcomes.shown(), outcomes.accepted()), (0, 0));
    }

    #[test]
    fn a_bucket_counts_so_many_pairs_and_no_more() {
        let one = |n: usize| OutcomeChange { offer: format!("o{n}").into(), ..change(0, 0, 1, 0) };
        let many: Vec<OutcomeChange> = (0..BUCKET_PAIRS_MAX + 3).map(one).collect();
        let mut bucket = OutcomeCounts::default();
        assert_eq!(bucket.merge_bounded(counted(&many)), 3);
        assert_eq!(bucket.merge_bounded(counted(&[one(1)])), 0, "a known pair goes on");
        assert_eq!((bucket.len(), bucket.of("o1", "c0").shown()), (BUCKET_PAIRS_MAX, 2));
    }
}
