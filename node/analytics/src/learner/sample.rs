//! The learner's sample of decisions, stratified by hour.
//!
//! Every decision has a pseudo-random *level* ([`training::sampling`]): half of them have level 1 or more, a quarter level 2 or more, and so
//! on. Keeping those at or above a minimum level thus gives a uniform sample, on which all nodes agree. The busier an hour, the higher its
//! minimum. A node only knows the hour's count so far, so it may store rows that readers later skip, but never too few.
//!
//! The sample has two readers:
//!
//! * [`Sample`] reads the *training window*: at least a week of examples, thinned out until they fit into memory.
//! * [`Backlog`] feeds the accumulating models a few hours (a *step*) at a time. It can afford more rows of a busy hour. These *extra* rows
//!   have one partition per level, and expire sooner.
//!
//! An example *matures* when its response window closes, because only then is its label known.
//!
//! A row holds a turn's position in the fact log but no id, so it identifies nobody once the customer's facts are erased. For the choice of
//! candidates, see [`sources`](super::sources).

use super::lateness::LateArrivals;
use crate::counting::progress::{corrupt_row, decode, for_each_row};
use crate::results::rows::Additive;
use playbook::Timestamp;
use playbook::base::msgpack;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use storage::{FactOffset, Row, RowRange, Store, StoreError};
use training::sampling::{HOUR_MAX, IMPRESSIONS_MAX, LEVEL_MAX, POSITIVES_MAX, impression_level, level_for};

/// The partition with the counts of each hour.
pub const HOURS_PARTITION: &str = "sample/hours";
/// How long rows are kept: a little longer than contact histories reach back.
pub const TTL_MS: i64 = 190 * DAY_MS;

/// How long the extra rows of impressions and acceptances are kept after they mature. A longer rewind of the sums does without them.
const EXTRA_TTL_MS: i64 = 8 * DAY_MS;
/// After the first batch, a step needs this many examples, unless it has waited for `STEP_WAIT_HOURS_MAX`.
const STEP_EXAMPLES_MIN: usize = 2_000;
const STEP_WAIT_HOURS_MAX: i64 = 24;
/// The learner's window has at most about this many entries, by stratum.
const WINDOW_ENTRIES_MAX: [u64; STRATA.len()] = [30_000, 15_000, 15_000, 50_000, 15_000, 15_000];
/// The window covers at least this many matured hours. It grows by whole days while it has room.
const WINDOW_HOURS_MIN: i64 = 7 * 24;
const ROWS_PER_WRITE: usize = 500;

/// A part of the sample with its own sampling probability.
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
    /// Trials in which the offer was withheld.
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
    /// Whether its entries mature with the outcome window instead of the response window.
    pub fn is_trial(self) -> bool {
        matches!(self, Stratum::Outcomes | Stratum::Treated | Stratum::Untreated)
    }
}

/// The lowest level that is sampled, by stratum.
pub type Levels = [u32; STRATA.len()];

/// The location of a sample entry in the fact log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pointer {
    /// The position of the turn.
    pub position: FactOffset,
    /// The index among the turn's sources.
    pub index: usize,
    pub stratum: Stratum,
}

/// A decision, acceptance or trial that may be sampled.
#[derive(Clone, Copy, Debug)]
pub struct Candidate {
    pub pointer: Pointer,
    /// See [`training::sampling::level_of`].
    pub level: u32,
    /// When the decision was taken.
    pub at: Timestamp,
    /// When the response window closes. For a trial, equal to `at`.
    pub matures_at: Timestamp,
}

/// A matured member of the sample.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub pointer: Pointer,
    pub matures_at: Timestamp,
    /// The entry's sampling level.
    pub level: u32,
    /// The lowest sampled levels in its hour.
    pub levels: Levels,
}

/// The candidates of one hour, sampled or not.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HourCounts {
    /// By stratum.
    counts: [u64; STRATA.len()],
    /// When the first and the last candidate mature, excluding trials.
    #[serde(rename = "ripe")]
    maturity_range: Option<(Timestamp, Timestamp)>,
    /// The impressions by the hour in which they mature. Earlier releases stored neither this nor extra rows.
    #[serde(default)]
    maturing: BTreeMap<i64, u64>,
    #[serde(default, skip_serializing_if = "LateArrivals::is_empty")]
    late: LateArrivals,
}

impl Additive for HourCounts {
    fn add_all(&mut self, other: &Self) {
        self.counts.iter_mut().zip(other.counts).for_each(|(count, more)| *count += more);
        self.maturing.add_all(&other.maturing);
        self.late.add_all(&other.late);
        self.maturity_range = self
            .maturity_range
            .into_iter()
            .chain(other.maturity_range)
            .reduce(|left, right| (left.0.min(right.0), left.1.max(right.1)));
    }
}

impl HourCounts {
    /// The minimum levels of this hour in the training window. A sampled impression always has its acceptance in the sample too.
    fn window_levels(&self, min_levels: Levels) -> Levels {
        let mut levels: Levels =
            std::array::from_fn(|index| level_for(self.counts[index], HOUR_MAX).max(min_levels[index]));
        levels[Stratum::Accepted as usize] =
            levels[Stratum::Accepted as usize].min(levels[Stratum::Decisions as usize]);
        levels
    }

    /// The minimum levels for the accumulating models, which include extra rows, given the level of impressions.
    fn accumulation_levels(&self, impressions: u32) -> Levels {
        let mut levels = self.window_levels(Levels::default());
        let positives_level = |stratum: Stratum| level_for(self.counts[stratum as usize], POSITIVES_MAX);
        levels[Stratum::Decisions as usize] = impressions;
        levels[Stratum::Accepted as usize] = positives_level(Stratum::Accepted).min(impressions);
        levels[Stratum::Outcomes as usize] = positives_level(Stratum::Outcomes);
        levels
    }

    /// Impression counts by the hour in which they mature, or the trial count under `hour`.
    fn counts_by_due_hour(&self, hour: i64, kind: Stratum) -> Vec<(i64, u64)> {
        let [impressions, .., treated, untreated] = self.counts;
        let mut due: Vec<(i64, u64)> = if kind.is_trial() {
            vec![(hour, treated + untreated)]
        } else if self.maturing.values().sum::<u64>() < impressions {
            Vec::new()
        } else {
            self.maturing.clone().into_iter().collect()
        };
        due.retain(|(_, count)| *count > 0);
        due
    }
}

/// The key of an hour's counts.
pub fn hour_key(hour: i64) -> String {
    format!("{hour:08}")
}

/// Stores a row for each sampled candidate, and returns the hourly counts of all candidates. Idempotent.
pub async fn store_rows(
    store: &dyn Store,
    candidates: &[Candidate],
    now: Timestamp,
) -> Result<BTreeMap<i64, HourCounts>, StoreError> {
    let hour_of = |candidate: &Candidate| candidate.at.ms().div_euclid(HOUR_MS);
    let mut added: BTreeMap<i64, HourCounts> = BTreeMap::new();
    for candidate in candidates {
        let maturity_range =
            (!candidate.pointer.stratum.is_trial()).then_some((candidate.matures_at, candidate.matures_at));
        let mut increment = HourCounts { maturity_range, ..HourCounts::default() };
        increment.counts[candidate.pointer.stratum as usize] = 1;
        if candidate.pointer.stratum == Stratum::Decisions {
            increment.maturing.insert(candidate.matures_at.ms().div_euclid(HOUR_MS), 1);
        }
        if matches!(candidate.pointer.stratum, Stratum::Decisions | Stratum::Accepted) {
            let lateness_ms = logged_at(candidate.pointer.position, now).since_ms(candidate.matures_at);
            increment.late.record(candidate.matures_at, lateness_ms);
        }
        added.entry(hour_of(candidate)).or_default().add_all(&increment);
    }
    let Some(first) = added.keys().next() else { return Ok(added) };
    let mut counts = read_hours(store, *first).await?;
    counts.add_all(&added);
    let both_levels = |counts: &HourCounts| {
        let impressions = level_for(counts.counts[Stratum::Decisions as usize], IMPRESSIONS_MAX);
        (counts.window_levels(Levels::default()), counts.accumulation_levels(impressions))
    };
    let levels: BTreeMap<i64, _> = counts.iter().map(|(hour, counts)| (*hour, both_levels(counts))).collect();
    let is_sampled = |candidate: &&Candidate| {
        candidate.level >= levels[&hour_of(candidate)].1[candidate.pointer.stratum as usize]
    };
    let mut sampled: Vec<&Candidate> = candidates.iter().filter(is_sampled).collect();
    // A learner that reads in between must not find a decision without its acceptance.
    sampled.sort_by_key(|candidate| candidate.pointer.stratum == Stratum::Decisions);
    let row = |candidate: &&Candidate| {
        let Pointer { position, index, stratum } = candidate.pointer;
        let extra =
            (candidate.level < levels[&hour_of(candidate)].0[stratum as usize]).then_some(candidate.level);
        let is_short_lived = extra.is_some() && !stratum.is_trial();
        Row {
            partition: partition(hour_of(candidate), stratum, extra),
            // High levels sort first, so that every sample is a prefix of the partition.
            key: format!("{:02}/{}/{}/{index}", LEVEL_MAX - candidate.level, position.at_us, position.log),
            version: 1,
            value: msgpack::to_vec(&candidate.matures_at),
            expires_at_ms: Some(if is_short_lived {
                candidate.matures_at.max(now).ms() + EXTRA_TTL_MS
            } else {
                now.ms() + TTL_MS
            }),
        }
    };
    for chunk in sampled.chunks(ROWS_PER_WRITE) {
        store.write_rows(chunk.iter().map(row).collect(), now.ms()).await?;
    }
    Ok(added)
}

/// The cached entries of an hour and stratum, with the counts and levels for which they are valid.
type HourEntries = ((HourCounts, Levels), Vec<Entry>);

/// Reads the sample, caching the rows of unchanged hours.
#[derive(Default)]
pub struct Sample {
    hours: BTreeMap<(i64, Stratum), HourEntries>,
    /// When the next entry matures.
    pub next_matures_at: Option<Timestamp>,
    /// The delay for late labels, which the last read added to the maturity of impressions and acceptances.
    pub delay_ms: i64,
    /// As of the last read.
    pub late: LateArrivals,
}

impl Sample {
    /// The matured entries of the window, and all entries of contact histories. With `outcome_window_ms`, the length of the outcome window,
    /// the matured trials instead.
    pub async fn read(
        &mut self,
        store: &dyn Store,
        now: Timestamp,
        outcome_window_ms: Option<i64>,
    ) -> Result<Vec<Entry>, StoreError> {
        let mut hours = read_hours(store, (now.ms() - TTL_MS).div_euclid(HOUR_MS)).await?;
        self.late = late_arrivals(&hours, now);
        let delay_ms = outcome_window_ms.unwrap_or_else(|| self.late.delay_ms());
        if std::mem::replace(&mut self.delay_ms, delay_ms) != delay_ms {
            self.hours.clear();
        }
        for (hour, counts) in &mut hours {
            for stratum in
                STRATA.into_iter().filter(|stratum| stratum.is_trial() != outcome_window_ms.is_some())
            {
                counts.counts[stratum as usize] = 0;
            }
            if let Some(window_ms) = outcome_window_ms {
                let first = Timestamp::from_ms(hour * HOUR_MS + window_ms);
                counts.maturity_range =
                    counts.counts.iter().any(|count| *count > 0).then(|| (first, first.plus_ms(HOUR_MS - 1)));
            } else {
                counts.maturity_range = counts
                    .maturity_range
                    .map(|(first, last)| (first.plus_ms(delay_ms), last.plus_ms(delay_ms)));
            }
        }
        let (first_hour, min_levels) = training_window(&hours, now);
        let mut previous = std::mem::take(&mut self.hours);
        let mut maturity_times = Vec::new();
        for (hour, counts) in hours {
            let state = (counts.clone(), counts.window_levels(min_levels));
            let first_maturity = counts.maturity_range.map_or(now, |range| range.0);
            maturity_times.push(first_maturity);
            let is_read = |stratum: &Stratum| {
                counts.counts[*stratum as usize] > 0
                    && (*stratum == Stratum::Histories || hour >= first_hour && first_maturity <= now)
            };
            for stratum in STRATA.into_iter().filter(is_read) {
                let entries = match previous.remove(&(hour, stratum)) {
                    Some((cached_state, entries)) if cached_state == state => entries,
                    _ => {
                        read_entries(
                            store,
                            &partition(hour, stratum, None),
                            stratum,
                            state.1,
                            if stratum == Stratum::Histories { 0 } else { delay_ms },
                        )
                        .await?
                    }
                };
                self.hours.insert((hour, stratum), (state.clone(), entries));
            }
        }
        let entries = self.hours.values().flat_map(|(_, entries)| entries);
        self.next_matures_at =
            entries.clone().map(|entry| entry.matures_at).chain(maturity_times).filter(|at| *at > now).min();
        Ok(entries
            .filter(|entry| entry.matures_at <= now || entry.pointer.stratum == Stratum::Histories)
            .copied()
            .collect())
    }
}

/// Feeds the sample to the sufficient statistics, hour by hour. The `kind` parameters only distinguish impression strata from trial strata.
pub struct Backlog {
    hours: BTreeMap<i64, HourCounts>,
    now: Timestamp,
}

impl Backlog {
    pub async fn read(store: &dyn Store, now: Timestamp) -> Result<Backlog, StoreError> {
        Ok(Backlog { hours: read_hours(store, (now.ms() - TTL_MS).div_euclid(HOUR_MS) + 1).await?, now })
    }

    pub fn late_arrivals(&self) -> LateArrivals {
        late_arrivals(&self.hours, self.now)
    }

    /// The earliest range of `hours` that fills a batch. With `has_stats`, a smaller batch may be returned.
    pub fn next_step(
        &self,
        kind: Stratum,
        hours: Range<i64>,
        batch: usize,
        has_stats: bool,
    ) -> Option<Range<i64>> {
        let all_due = self.hours.iter().flat_map(|(hour, counts)| counts.counts_by_due_hour(*hour, kind));
        let mut due: Vec<(i64, u64)> = all_due.filter(|(hour, _)| hours.contains(hour)).collect();
        due.sort_unstable();
        let first = due.first()?.0;
        let mut total = 0;
        for (hour, count) in due {
            total += count as usize;
            if total >= batch {
                return Some(first..hour + 1);
            }
        }
        (has_stats && (total >= STEP_EXAMPLES_MIN || hours.end - first > STEP_WAIT_HOURS_MAX))
            .then_some(first..hours.end)
    }

    /// The entries of a step.
    pub async fn entries(
        &self,
        store: &dyn Store,
        kind: Stratum,
        step: &Range<i64>,
    ) -> Result<Vec<Entry>, StoreError> {
        let has_extras = kind.is_trial() || self.now.ms() - step.start * HOUR_MS < EXTRA_TTL_MS - DAY_MS;
        let is_of_kind =
            |stratum: &Stratum| *stratum != Stratum::Histories && stratum.is_trial() == kind.is_trial();
        let mut entries = Vec::new();
        for (hour, counts) in &self.hours {
            if !counts.counts_by_due_hour(*hour, kind).iter().any(|(due, _)| step.contains(due)) {
                continue;
            }
            let window_levels = counts.window_levels(Levels::default());
            let [impressions, accepted, ..] = counts.counts;
            let levels = if has_extras {
                counts.accumulation_levels(impression_level(impressions, accepted))
            } else {
                window_levels
            };
            // An acceptance follows its sampled impression, even if the two disagree about the end of the window.
            let is_in_step = |entry: &Entry| {
                step.contains(&entry.matures_at.ms().div_euclid(HOUR_MS))
                    || entry.pointer.stratum == Stratum::Accepted
                        && entry.level >= levels[Stratum::Decisions as usize]
            };
            for stratum in STRATA.into_iter().filter(is_of_kind) {
                for extra in
                    (levels[stratum as usize]..window_levels[stratum as usize]).map(Some).chain([None])
                {
                    let loaded =
                        read_entries(store, &partition(*hour, stratum, extra), stratum, levels, 0).await?;
                    entries.extend(loaded.into_iter().filter(is_in_step));
                }
            }
        }
        Ok(entries)
    }
}

/// The time of an offset. Offsets never go back, so they stay in the future after a wrong clock.
pub fn logged_at(offset: FactOffset, now: Timestamp) -> Timestamp {
    let at = Timestamp::from_ms(offset.at_us / 1_000);
    if at.is_future_dated(now) { now } else { at }
}

fn late_arrivals(hours: &BTreeMap<i64, HourCounts>, now: Timestamp) -> LateArrivals {
    let mut late = LateArrivals::default();
    hours.values().for_each(|counts| late.add_all(&counts.late));
    late.remove_expired(now);
    late
}

/// Returns the first hour of the learner's window, and the lowest sampling levels that keep it within its size limits.
fn training_window(hours: &BTreeMap<i64, HourCounts>, now: Timestamp) -> (i64, Levels) {
    let mut total = HourCounts::default();
    let mut first_hour = i64::MAX;
    let mut last_matured = None;
    for (hour, counts) in hours.iter().rev() {
        let Some((_, last_maturity)) = counts.maturity_range.filter(|range| range.0 <= now) else { continue };
        if last_maturity <= now {
            let last = *last_matured.get_or_insert(*hour);
            let begins_day = (last - hour) / 24 > last.saturating_sub(first_hour) / 24;
            let is_filled =
                |stratum: Stratum| total.counts[stratum as usize] >= WINDOW_ENTRIES_MAX[stratum as usize] / 2;
            let is_full =
                is_filled(Stratum::Decisions) || is_filled(Stratum::Treated) && is_filled(Stratum::Untreated);
            if last - hour >= WINDOW_HOURS_MIN && begins_day && is_full {
                break;
            }
        }
        total.add_all(counts);
        first_hour = *hour;
    }
    let mut min_levels: Levels =
        std::array::from_fn(|index| level_for(total.counts[index], WINDOW_ENTRIES_MAX[index]));
    // A history needs the same customers in every hour.
    let histories = || hours.values().map(|counts| counts.counts[Stratum::Histories as usize]);
    min_levels[Stratum::Histories as usize] =
        level_for(histories().sum(), WINDOW_ENTRIES_MAX[Stratum::Histories as usize])
            .max(level_for(histories().max().unwrap_or(0), HOUR_MAX));
    (first_hour, min_levels)
}

fn partition(hour: i64, stratum: Stratum, extra_level: Option<u32>) -> String {
    let extra = extra_level.map(|level| format!("/{level}")).unwrap_or_default();
    format!("sample/{hour}/{}{extra}", stratum as usize)
}

async fn read_hours(store: &dyn Store, first: i64) -> Result<BTreeMap<i64, HourCounts>, StoreError> {
    let mut hours = BTreeMap::new();
    let from = hour_key(first.max(0));
    for_each_row(
        store,
        RowRange { from: &from, limit: 5_000, ..RowRange::all(HOURS_PARTITION) },
        &mut |row| {
            hours.insert(row.key.parse().map_err(|error| corrupt_row(&row, &error))?, decode(&row)?);
            Ok(())
        },
    )
    .await?;
    Ok(hours)
}

async fn read_entries(
    store: &dyn Store,
    partition: &str,
    stratum: Stratum,
    levels: Levels,
    delay_ms: i64,
) -> Result<Vec<Entry>, StoreError> {
    let end = format!("{:02}", LEVEL_MAX + 1 - levels[stratum as usize]);
    let range = RowRange { to: Some(&end), limit: 2 * HOUR_MAX as usize, ..RowRange::all(partition) };
    let entry = |row: &Row| {
        let parts: Vec<i64> = row.key.split('/').filter_map(|part| part.parse().ok()).collect();
        let [inverted_level, at_us, log, index] = parts[..] else {
            return Err(corrupt_row(row, &"its key is malformed"));
        };
        let pointer =
            Pointer { position: FactOffset { at_us, log: log as u32 }, index: index as usize, stratum };
        let matures_at: Timestamp = decode(row)?;
        Ok(Entry {
            pointer,
            matures_at: matures_at.plus_ms(delay_ms),
            level: LEVEL_MAX.saturating_sub(inverted_level as u32),
            levels,
        })
    };
    let mut entries = Vec::new();
    for_each_row(store, range, &mut |row| entry(&row).map(|entry| entries.push(entry))).await?;
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{Memory, RowStore};
    use training::sampling::level_of;

    /// Stores the sample of a steady stream of impressions, of which one in fifty is accepted, as the merger and one log would.
    async fn simulate(per_second: i64, hours: i64) -> Memory {
        let store = Memory::new();
        let mut counts = BTreeMap::<i64, HourCounts>::new();
        for minute in 0..hours * 60 {
            let mut candidates = Vec::new();
            let now = Timestamp::from_ms((minute + 1) * 60_000);
            for number in minute * 60 * per_second..(minute + 1) * 60 * per_second {
                let at_us = number * 1_000_000 / per_second;
                let level = level_of(&number.to_string());
                let at = Timestamp::from_ms(at_us / 1_000);
                let pointer =
                    Pointer { position: FactOffset { at_us, log: 0 }, index: 0, stratum: Stratum::Decisions };
                let impression = Candidate { pointer, level, at, matures_at: at.plus_ms(DAY_MS) };
                candidates.push(impression);
                if number % 50 == 0 {
                    candidates.push(Candidate {
                        pointer: Pointer { stratum: Stratum::Accepted, ..pointer },
                        ..impression
                    });
                }
            }
            counts.add_all(&store_rows(&store, &candidates, now).await.unwrap());
            let key = hour_key(minute / 60);
            let value = msgpack::to_vec_named(&counts[&(minute / 60)]);
            let row = Row {
                partition: HOURS_PARTITION.to_owned(),
                key,
                version: minute + 1,
                value,
                expires_at_ms: None,
            };
            store.write_rows(vec![row], 0).await.unwrap();
        }
        store
    }

    async fn check_hours_and_weights(per_second: i64) {
        let store = simulate(per_second, 24).await;
        let entries = Sample::default().read(&store, Timestamp::from_ms(2 * DAY_MS), None).await.unwrap();
        assert!((20_000..50_000).contains(&entries.len()), "{} entries", entries.len());
        for hour in 0..24 {
            let hour_entries =
                entries.iter().filter(|entry| entry.pointer.position.at_us / 1_000 / HOUR_MS == hour);
            let share = hour_entries.count() as f64 / entries.len() as f64;
            assert!((0.03..=0.06).contains(&share), "hour {hour} supplies {share}");
        }
        for (stratum, expected) in
            [(Stratum::Decisions, 86_400 * per_second), (Stratum::Accepted, 86_400 * per_second / 50)]
        {
            let stratum_entries = entries.iter().filter(|entry| entry.pointer.stratum == stratum);
            let estimate: i64 = stratum_entries.map(|entry| 1 << entry.levels[stratum as usize]).sum();
            assert!(
                (estimate - expected).abs() < expected / 25,
                "the weights of {stratum:?} add up to {estimate} of {expected}"
            );
        }
    }

    #[tokio::test]
    async fn backlog_yields_every_acceptance_of_a_busy_hour_once() {
        let store = Memory::new();
        let now = Timestamp::from_ms(0);
        let mut total = HourCounts::default();
        let numbers = Vec::from_iter(0..54_000);
        for (chunk, version) in numbers.chunks(9_000).zip(1..) {
            // A fifth are acceptances, and half of all mature five hours later.
            let candidate = |number: &i64| {
                let stratum = if number % 5 == 0 { Stratum::Accepted } else { Stratum::Decisions };
                let pointer = Pointer { position: FactOffset { at_us: *number, log: 0 }, index: 0, stratum };
                Candidate {
                    pointer,
                    level: level_of(&number.to_string()),
                    at: now,
                    matures_at: now.plus_ms(number % 2 * 5 * HOUR_MS),
                }
            };
            total.add_all(
                &store_rows(&store, &chunk.iter().map(candidate).collect::<Vec<_>>(), now).await.unwrap()[&0],
            );
            let key = hour_key(0);
            let value = msgpack::to_vec_named(&total);
            store
                .write_rows(
                    vec![Row {
                        partition: HOURS_PARTITION.to_owned(),
                        key,
                        version,
                        value,
                        expires_at_ms: None,
                    }],
                    0,
                )
                .await
                .unwrap();
        }
        let backlog = Backlog::read(&store, now.plus_ms(DAY_MS)).await.unwrap();
        let kind = Stratum::Decisions;
        assert_eq!(
            [0..24, 1..5, 1..24, 6..24].map(|hours| backlog.next_step(kind, hours, 15_000, true)),
            [Some(0..1), None, Some(5..6), None]
        );
        assert_eq!(
            [false, true].map(|has_stats| backlog.next_step(kind, 0..24, 50_000, has_stats)),
            [None, Some(0..24)]
        );
        let mut positions = Vec::new();
        for step in [0..1, 5..6] {
            positions.extend(
                backlog
                    .entries(&store, kind, &step)
                    .await
                    .unwrap()
                    .iter()
                    .filter(|entry| step.contains(&(entry.matures_at.ms() / HOUR_MS)))
                    .map(|entry| entry.pointer.position.at_us),
            );
        }
        positions.sort_unstable();
        assert!(positions == numbers, "{} entries", positions.len());
        let late = Backlog::read(&store, now.plus_ms(EXTRA_TTL_MS)).await.unwrap();
        assert_eq!(
            late.entries(&store, kind, &(0..1)).await.unwrap()[0].levels[..2],
            [3, 1],
            "without the extra rows"
        );
    }

    #[tokio::test]
    async fn every_hour_of_the_day_supplies_its_share() {
        check_hours_and_weights(5).await;
    }

    #[tokio::test]
    #[ignore = "long"]
    async fn every_hour_supplies_its_share_of_a_thousand_impressions_a_second() {
        check_hours_and_weights(1_000).await;
    }

    #[tokio::test]
    async fn trials_mature_with_the_outcome_window_and_rare_ones_are_all_kept() {
        let store = Memory::new();
        let at = Timestamp::from_ms(HOUR_MS / 2);
        let trial = |number: i64| {
            let stratum = if number % 100 == 0 { Stratum::Untreated } else { Stratum::Treated };
            let pointer = Pointer { position: FactOffset { at_us: number, log: 0 }, index: 0, stratum };
            Candidate { pointer, level: level_of(&number.to_string()), at, matures_at: at }
        };
        let counts = store_rows(&store, &(0..40_000).map(trial).collect::<Vec<_>>(), at).await.unwrap();
        let key = hour_key(0);
        let value = msgpack::to_vec_named(&counts[&0]);
        let row = Row { partition: HOURS_PARTITION.to_owned(), key, version: 1, value, expires_at_ms: None };
        store.write_rows(vec![row], 0).await.unwrap();
        let mut sample = Sample::default();
        let matures_at = at.plus_ms(DAY_MS);
        assert!(Sample::default().read(&store, matures_at, None).await.unwrap().is_empty());
        assert!(sample.read(&store, matures_at.plus_ms(-1), Some(DAY_MS)).await.unwrap().is_empty());
        assert_eq!(sample.next_matures_at, Some(matures_at));
        let entries = sample.read(&store, matures_at, Some(DAY_MS)).await.unwrap();
        let count = |stratum| entries.iter().filter(|entry| entry.pointer.stratum == stratum).count();
        assert_eq!(count(Stratum::Untreated), 400);
        assert!((9_500..10_300).contains(&count(Stratum::Treated)), "one in four is kept");
    }

    #[test]
    fn the_window_is_a_week_of_matured_hours_or_more_whole_days() {
        let check = |per_hour: u64, expected_hours: i64| {
            let counts = |hour: i64| {
                let maturity_bounds = [24, 25].map(|after| Timestamp::from_ms((hour + after) * HOUR_MS - 1));
                (
                    hour,
                    HourCounts {
                        counts: [per_hour, 0, 0, 0, 0, 0],
                        maturity_range: Some((maturity_bounds[0].plus_ms(2), maturity_bounds[1])),
                        ..HourCounts::default()
                    },
                )
            };
            let (first, _) =
                training_window(&(0..1_024).map(counts).collect(), Timestamp::from_ms(1_024 * HOUR_MS));
            assert_eq!(1_000 - first, expected_hours, "{per_hour} an hour");
        };
        check(3_600_000, 7 * 24);
        check(50, 13 * 24);
        check(1, 1_000);
    }
}
