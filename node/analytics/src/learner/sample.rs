//! The learner's sample of decisions, stratified by hour.
//!
//! The *level* of a decision is the number of leading zeros in the hash of its id, so those of at least level `n` are a sample with
//! probability 2<sup>-n</sup>. Each node stores a row for those of its log whose level is high enough for the hour's count so far.
//! Counts only grow, so the rows always include the sample that the final count calls for. The learner raises the levels further,
//! until its window fits into memory.
//!
//! A row holds the place of a turn in the fact log and no id, so erasing the customer's facts leaves it pointing at nobody. Leaves
//! out what is sampled ([`sources`](super::sources)).

use crate::counting::progress::{ANY_AGE, decode, for_each_row, unreadable};
use crate::results::rows::Total;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{FactPlace, Row, RowRange, Store, StoreError};

/// The partition with the counts of each hour.
pub const HOURS: &str = "sample/hours";
/// How long rows are kept: a little longer than contact histories reach back.
pub const KEPT_MS: i64 = 190 * DAY_MS;

/// The sample of one stratum and hour has at most about this many entries. At 10,000 decisions a second 70,000 rows are written for it.
const HOUR_MAX: u64 = 10_000;
/// The learner's window has at most about this many entries, by stratum.
const WINDOW_MAX: [u64; STRATA.len()] = [30_000, 15_000, 15_000, 50_000, 15_000, 15_000];
/// The window covers at least this many matured hours. It grows by whole days while it has room.
const WINDOW_HOURS_MIN: i64 = 7 * 24;
/// One in a million is the smallest sample.
const LEVEL_MAX: u32 = 20;
/// Rows written at once.
const ROWS_AT_ONCE: usize = 500;

/// A part of the sample with a probability of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stratum {
    /// Impressions.
    Decisions,
    /// Decisions whose offer was accepted.
    Accepted,
    /// Trials of the incremental objective that were followed by an outcome.
    Outcomes,
    /// Outbound decisions and acceptances, by the hash of the customer's id.
    Histories,
    /// Trials in which the customer got the offer.
    Treated,
    /// The other trials.
    Untreated,
}

const STRATA: [Stratum; 6] = [
    Stratum::Decisions,
    Stratum::Accepted,
    Stratum::Outcomes,
    Stratum::Histories,
    Stratum::Treated,
    Stratum::Untreated,
];

impl Stratum {
    /// Whether its entries mature with the outcome window, not with the time to answer.
    pub fn is_of_trials(self) -> bool {
        matches!(self, Stratum::Outcomes | Stratum::Treated | Stratum::Untreated)
    }
}

/// The lowest level that is sampled, by stratum.
pub type Levels = [u32; STRATA.len()];

/// Where the fact log has an entry of the sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pointer {
    /// The turn.
    pub place: FactPlace,
    /// Which of the turn's sources.
    pub index: usize,
    /// Why it is sampled.
    pub stratum: Stratum,
}

/// Something that may be sampled.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    /// Where it is.
    pub pointer: Pointer,
    /// By [`level_of`].
    pub level: u32,
    /// When the decision was taken.
    pub at: Timestamp,
    /// When its time to answer is over; of a trial, `at`.
    pub ripe_at: Timestamp,
}

/// A matured member of the sample.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Where it is.
    pub pointer: Pointer,
    /// When it matured.
    pub ripe_at: Timestamp,
    /// Its own level.
    pub level: u32,
    /// The levels of its hour.
    pub levels: Levels,
}

/// The candidates of one hour, sampled or not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HourCounts {
    /// By stratum.
    counts: [u64; STRATA.len()],
    /// When the first and the last of them mature, trials aside.
    ripe: Option<(Timestamp, Timestamp)>,
}

impl Total for HourCounts {
    fn add_all(&mut self, other: &Self) {
        self.counts.iter_mut().zip(other.counts).for_each(|(count, more)| *count += more);
        self.ripe = self
            .ripe
            .into_iter()
            .chain(other.ripe)
            .reduce(|one, other| (one.0.min(other.0), one.1.max(other.1)));
    }
}

impl HourCounts {
    /// Whatever is sampled has its acceptance in the sample.
    fn levels(&self, floor: Levels) -> Levels {
        let mut levels: Levels =
            std::array::from_fn(|index| level_for(self.counts[index], HOUR_MAX).max(floor[index]));
        levels[Stratum::Accepted as usize] =
            levels[Stratum::Accepted as usize].min(levels[Stratum::Decisions as usize]);
        levels
    }
}

pub fn level_of(id: &str) -> u32 {
    CustomerId::hash_of(id).leading_zeros().min(LEVEL_MAX)
}

/// The key of an hour's counts.
pub fn hour_key(hour: i64) -> String {
    format!("{hour:08}")
}

/// Stores the rows of the candidates that are sampled, and returns what all of them add to the counts. Safe to repeat.
pub async fn store_rows(
    store: &dyn Store,
    candidates: &[Candidate],
    now: Timestamp,
) -> Result<BTreeMap<i64, HourCounts>, StoreError> {
    let hour_of = |candidate: &Candidate| candidate.at.ms().div_euclid(HOUR_MS);
    let mut added: BTreeMap<i64, HourCounts> = BTreeMap::new();
    for candidate in candidates {
        let ripe =
            (!candidate.pointer.stratum.is_of_trials()).then_some((candidate.ripe_at, candidate.ripe_at));
        let mut one = HourCounts { ripe, ..HourCounts::default() };
        one.counts[candidate.pointer.stratum as usize] = 1;
        added.entry(hour_of(candidate)).or_default().add_all(&one);
    }
    let Some(first) = added.keys().next() else { return Ok(added) };
    let mut counts = read_hours(store, *first).await?;
    counts.add_all(&added);
    let levels: BTreeMap<i64, Levels> =
        counts.iter().map(|(hour, counts)| (*hour, counts.levels(Levels::default()))).collect();
    let is_sampled = |one: &&Candidate| one.level >= levels[&hour_of(one)][one.pointer.stratum as usize];
    let mut sampled: Vec<&Candidate> = candidates.iter().filter(is_sampled).collect();
    // A learner that reads in between must not find a decision without its acceptance.
    sampled.sort_by_key(|one| one.pointer.stratum == Stratum::Decisions);
    let row = |one: &&Candidate| {
        let Pointer { place, index, stratum } = one.pointer;
        Row {
            partition: partition(hour_of(one), stratum),
            key: format!("{:02}/{}/{}/{index}", LEVEL_MAX - one.level, place.at_us, place.log),
            version: 1,
            value: msgpack::to_vec(&one.ripe_at),
            expires_at_ms: Some(now.ms() + KEPT_MS),
        }
    };
    for chunk in sampled.chunks(ROWS_AT_ONCE) {
        store.write_rows(chunk.iter().map(row).collect(), now.ms()).await?;
    }
    Ok(added)
}

/// The entries of an hour and stratum, with the counts and levels that they were read by.
type HourEntries = ((HourCounts, Levels), Vec<Entry>);

/// Reads the sample, and keeps the rows of the hours that have not changed.
#[derive(Default)]
pub struct Sample {
    hours: BTreeMap<(i64, Stratum), HourEntries>,
    /// When the next entry matures.
    pub next_matures_at: Option<Timestamp>,
}

impl Sample {
    /// The matured entries of the window, and all entries of contact histories. With `trials_ms`, the length of the outcome window,
    /// the matured trials instead.
    pub async fn read(
        &mut self,
        store: &dyn Store,
        now: Timestamp,
        trials_ms: Option<i64>,
    ) -> Result<Vec<Entry>, StoreError> {
        let mut hours = read_hours(store, (now.ms() - KEPT_MS).div_euclid(HOUR_MS)).await?;
        for (hour, counts) in &mut hours {
            for stratum in STRATA.into_iter().filter(|one| one.is_of_trials() != trials_ms.is_some()) {
                counts.counts[stratum as usize] = 0;
            }
            if let Some(window_ms) = trials_ms {
                let first = Timestamp::from_ms(hour * HOUR_MS + window_ms);
                counts.ripe =
                    counts.counts.iter().any(|count| *count > 0).then(|| (first, first.plus_ms(HOUR_MS - 1)));
            }
        }
        let (first_hour, floor) = window(&hours, now);
        let mut before = std::mem::take(&mut self.hours);
        let mut waiting = Vec::new();
        for (hour, counts) in hours {
            let state = (counts, counts.levels(floor));
            let first_ripe = counts.ripe.map_or(now, |ripe| ripe.0);
            waiting.push(first_ripe);
            let is_read = |stratum: &Stratum| {
                counts.counts[*stratum as usize] > 0
                    && (*stratum == Stratum::Histories || hour >= first_hour && first_ripe <= now)
            };
            for stratum in STRATA.into_iter().filter(is_read) {
                let entries = match before.remove(&(hour, stratum)) {
                    Some((known, entries)) if known == state => entries,
                    _ => read_entries(store, hour, stratum, state.1, trials_ms.unwrap_or(0)).await?,
                };
                self.hours.insert((hour, stratum), (state, entries));
            }
        }
        let entries = self.hours.values().flat_map(|(_, entries)| entries);
        self.next_matures_at =
            entries.clone().map(|entry| entry.ripe_at).chain(waiting).filter(|at| *at > now).min();
        Ok(entries
            .filter(|entry| entry.ripe_at <= now || entry.pointer.stratum == Stratum::Histories)
            .copied()
            .collect())
    }
}

/// The first hour of the learner's window, and the levels at which the window fits.
fn window(hours: &BTreeMap<i64, HourCounts>, now: Timestamp) -> (i64, Levels) {
    let (mut total, mut first_hour, mut last_matured) = (HourCounts::default(), i64::MAX, None);
    for (hour, counts) in hours.iter().rev() {
        let Some((_, last_ripe)) = counts.ripe.filter(|ripe| ripe.0 <= now) else { continue };
        if last_ripe <= now {
            let last = *last_matured.get_or_insert(*hour);
            let begins_day = (last - hour) / 24 > last.saturating_sub(first_hour) / 24;
            let is_filled =
                |stratum: Stratum| total.counts[stratum as usize] >= WINDOW_MAX[stratum as usize] / 2;
            let is_full =
                is_filled(Stratum::Decisions) || is_filled(Stratum::Treated) && is_filled(Stratum::Untreated);
            if last - hour >= WINDOW_HOURS_MIN && begins_day && is_full {
                break;
            }
        }
        total.add_all(counts);
        first_hour = *hour;
    }
    let mut floor: Levels = std::array::from_fn(|index| level_for(total.counts[index], WINDOW_MAX[index]));
    // A history needs the same customers in every hour.
    let histories = || hours.values().map(|counts| counts.counts[3]);
    floor[3] =
        level_for(histories().sum(), WINDOW_MAX[3]).max(level_for(histories().max().unwrap_or(0), HOUR_MAX));
    (first_hour, floor)
}

/// The lowest level at which about `max` of `count` candidates remain, or fewer.
fn level_for(count: u64, max: u64) -> u32 {
    count.div_ceil(max).next_power_of_two().ilog2().min(LEVEL_MAX)
}

fn partition(hour: i64, stratum: Stratum) -> String {
    format!("sample/{hour}/{}", stratum as usize)
}

async fn read_hours(store: &dyn Store, first: i64) -> Result<BTreeMap<i64, HourCounts>, StoreError> {
    let (mut hours, from) = (BTreeMap::new(), hour_key(first.max(0)));
    for_each_row(store, RowRange { from: &from, limit: 5_000, ..RowRange::all(HOURS) }, &mut |row| {
        hours.insert(row.key.parse().map_err(|error| unreadable(&row, &error))?, decode(&row)?);
        Ok(())
    })
    .await?;
    Ok(hours)
}

async fn read_entries(
    store: &dyn Store,
    hour: i64,
    stratum: Stratum,
    levels: Levels,
    matures_in_ms: i64,
) -> Result<Vec<Entry>, StoreError> {
    let (partition, end) =
        (partition(hour, stratum), format!("{:02}", LEVEL_MAX + 1 - levels[stratum as usize]));
    let range = RowRange { to: Some(&end), limit: 2 * HOUR_MAX as usize, ..RowRange::all(&partition) };
    let entry = |row: &Row| {
        let parts: Vec<i64> = row.key.split('/').filter_map(|part| part.parse().ok()).collect();
        let [rank, at_us, log, index] = parts[..] else {
            return Err(unreadable(row, &"its key is malformed"));
        };
        let pointer = Pointer { place: FactPlace { at_us, log: log as u32 }, index: index as usize, stratum };
        let ripe_at: Timestamp = decode(row)?;
        Ok(Entry {
            pointer,
            ripe_at: ripe_at.plus_ms(matures_in_ms),
            level: LEVEL_MAX.saturating_sub(rank as u32),
            levels,
        })
    };
    store.rows(range, ANY_AGE).await?.iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{Memory, RowStore};

    /// Stores the sample of a steady stream of impressions, of which one in fifty is accepted, as the merger and one log would.
    async fn simulate(per_second: i64, hours: i64) -> Vec<Entry> {
        let (store, mut counts) = (Memory::new(), BTreeMap::<i64, HourCounts>::new());
        for minute in 0..hours * 60 {
            let (mut candidates, now) = (Vec::new(), Timestamp::from_ms((minute + 1) * 60_000));
            for number in minute * 60 * per_second..(minute + 1) * 60 * per_second {
                let (at_us, level) = (number * 1_000_000 / per_second, level_of(&number.to_string()));
                let at = Timestamp::from_ms(at_us / 1_000);
                let pointer =
                    Pointer { place: FactPlace { at_us, log: 0 }, index: 0, stratum: Stratum::Decisions };
                let shown = Candidate { pointer, level, at, ripe_at: at.plus_ms(DAY_MS) };
                candidates.push(shown);
                if number % 50 == 0 {
                    candidates.push(Candidate {
                        pointer: Pointer { stratum: Stratum::Accepted, ..pointer },
                        ..shown
                    });
                }
            }
            counts.add_all(&store_rows(&store, &candidates, now).await.unwrap());
            let (key, value) = (hour_key(minute / 60), msgpack::to_vec_named(&counts[&(minute / 60)]));
            let row =
                Row { partition: HOURS.to_owned(), key, version: minute + 1, value, expires_at_ms: None };
            store.write_rows(vec![row], 0).await.unwrap();
        }
        Sample::default().read(&store, Timestamp::from_ms(hours * HOUR_MS + DAY_MS), None).await.unwrap()
    }

    async fn check_hours_and_weights(per_second: i64) {
        let entries = simulate(per_second, 24).await;
        assert!((20_000..50_000).contains(&entries.len()), "{} entries", entries.len());
        for hour in 0..24 {
            let of_hour = entries.iter().filter(|entry| entry.pointer.place.at_us / 1_000 / HOUR_MS == hour);
            let share = of_hour.count() as f64 / entries.len() as f64;
            assert!((0.03..=0.06).contains(&share), "hour {hour} supplies {share}");
        }
        for (stratum, all) in
            [(Stratum::Decisions, 86_400 * per_second), (Stratum::Accepted, 86_400 * per_second / 50)]
        {
            let own = entries.iter().filter(|entry| entry.pointer.stratum == stratum);
            let estimate: i64 = own.map(|entry| 1 << entry.levels[stratum as usize]).sum();
            assert!(
                (estimate - all).abs() < all / 25,
                "the weights of {stratum:?} add up to {estimate} of {all}"
            );
        }
    }

    #[tokio::test]
    async fn every_hour_of_the_day_supplies_its_share() {
        check_hours_and_weights(5).await;
    }

    #[tokio::test]
    #[ignore = "needs --long"]
    async fn every_hour_supplies_its_share_of_a_thousand_impressions_a_second() {
        check_hours_and_weights(1_000).await;
    }

    #[tokio::test]
    async fn trials_mature_with_the_outcome_window_and_rare_ones_are_all_kept() {
        let (store, at) = (Memory::new(), Timestamp::from_ms(HOUR_MS / 2));
        let trial = |number: i64| {
            let stratum = if number % 100 == 0 { Stratum::Untreated } else { Stratum::Treated };
            let pointer = Pointer { place: FactPlace { at_us: number, log: 0 }, index: 0, stratum };
            Candidate { pointer, level: level_of(&number.to_string()), at, ripe_at: at }
        };
        let counts = store_rows(&store, &(0..40_000).map(trial).collect::<Vec<_>>(), at).await.unwrap();
        let (key, value) = (hour_key(0), msgpack::to_vec_named(&counts[&0]));
        let row = Row { partition: HOURS.to_owned(), key, version: 1, value, expires_at_ms: None };
        store.write_rows(vec![row], 0).await.unwrap();
        let (mut sample, ripe_at) = (Sample::default(), at.plus_ms(DAY_MS));
        assert!(Sample::default().read(&store, ripe_at, None).await.unwrap().is_empty());
        assert!(sample.read(&store, ripe_at.plus_ms(-1), Some(DAY_MS)).await.unwrap().is_empty());
        assert_eq!(sample.next_matures_at, Some(ripe_at));
        let entries = sample.read(&store, ripe_at, Some(DAY_MS)).await.unwrap();
        let count = |stratum| entries.iter().filter(|entry| entry.pointer.stratum == stratum).count();
        assert_eq!(count(Stratum::Untreated), 400);
        assert!((9_500..10_300).contains(&count(Stratum::Treated)), "one in four is kept");
    }

    #[test]
    fn the_window_is_a_week_of_matured_hours_or_more_whole_days() {
        let check = |per_hour: u64, expected_hours: i64| {
            let counts = |hour: i64| {
                let ripe = [24, 25].map(|after| Timestamp::from_ms((hour + after) * HOUR_MS - 1));
                (
                    hour,
                    HourCounts {
                        counts: [per_hour, 0, 0, 0, 0, 0],
                        ripe: Some((ripe[0].plus_ms(2), ripe[1])),
                    },
                )
            };
            let (first, _) = window(&(0..1_024).map(counts).collect(), Timestamp::from_ms(1_024 * HOUR_MS));
            assert_eq!(1_000 - first, expected_hours, "{per_hour} an hour");
        };
        check(3_600_000, 7 * 24);
        check(50, 13 * 24);
        check(1, 1_000);
    }
}
