//! The learner's sample of decisions, stratified by hour.
//!
//! Each node stores a row for the decisions of its log whose level ([`learning::sampling`]) is high enough for the hour's count so far.
//! Counts only grow, so the rows always include the sample that the final count calls for. The learner raises the levels further,
//! until its window fits into memory. The sums take more of a busy hour: those *extra* rows have a partition for each level.
//!
//! A row holds the place of a turn in the fact log and no id, so erasing the customer's facts leaves it pointing at nobody. Leaves
//! out what is sampled ([`sources`](super::sources)).

use crate::counting::progress::{corrupt_row, decode, for_each_row};
use crate::results::rows::Total;
use learning::sampling::{HOUR_MAX, IMPRESSIONS_MAX, LEVEL_MAX, POSITIVES_MAX, impression_level, level_for};
use playbook::Timestamp;
use playbook::base::msgpack;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use storage::{FactPlace, Row, RowRange, Store, StoreError};

/// The partition with the counts of each hour.
pub const HOURS: &str = "sample/hours";
/// How long rows are kept: a little longer than contact histories reach back.
pub const KEPT_MS: i64 = 190 * DAY_MS;

/// How long the extra rows of impressions and acceptances are kept after they mature.
const EXTRA_KEPT_MS: i64 = 7 * DAY_MS;
/// After their first batch, the sums take this many examples, or fewer that have waited so many hours.
const STEP_MIN: (usize, i64) = (2_000, 24);
/// The learner's window has at most about this many entries, by stratum.
const WINDOW_MAX: [u64; STRATA.len()] = [30_000, 15_000, 15_000, 50_000, 15_000, 15_000];
/// The window covers at least this many matured hours. It grows by whole days while it has room.
const WINDOW_HOURS_MIN: i64 = 7 * 24;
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
    /// By [`learning::sampling::level_of`].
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HourCounts {
    /// By stratum.
    counts: [u64; STRATA.len()],
    /// When the first and the last of them mature, trials aside.
    ripe: Option<(Timestamp, Timestamp)>,
    /// The impressions by the hour in which they mature. Earlier releases stored neither this nor extra rows.
    #[serde(default)]
    maturing: BTreeMap<i64, u64>,
}

impl Total for HourCounts {
    fn add_all(&mut self, other: &Self) {
        self.counts.iter_mut().zip(other.counts).for_each(|(count, more)| *count += more);
        self.maturing.add_all(&other.maturing);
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

    /// The levels with extra rows, given that of the impressions.
    fn extra_levels(&self, impressions: u32) -> Levels {
        let (mut levels, of_positives) = (self.levels(Levels::default()), |stratum: Stratum| {
            level_for(self.counts[stratum as usize], POSITIVES_MAX)
        });
        levels[Stratum::Decisions as usize] = impressions;
        levels[Stratum::Accepted as usize] = of_positives(Stratum::Accepted).min(impressions);
        levels[Stratum::Outcomes as usize] = of_positives(Stratum::Outcomes);
        levels
    }

    /// The impressions by the hour in which they mature, or the trials by this `hour`.
    fn due(&self, hour: i64, kind: Stratum) -> Vec<(i64, u64)> {
        let [impressions, .., treated, untreated] = self.counts;
        let mut due: Vec<(i64, u64)> = match kind.is_of_trials() {
            true => vec![(hour, treated + untreated)],
            false if self.maturing.values().sum::<u64>() < impressions => Vec::new(),
            false => self.maturing.clone().into_iter().collect(),
        };
        due.retain(|(_, count)| *count > 0);
        due
    }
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
        if candidate.pointer.stratum == Stratum::Decisions {
            one.maturing.insert(candidate.ripe_at.ms().div_euclid(HOUR_MS), 1);
        }
        added.entry(hour_of(candidate)).or_default().add_all(&one);
    }
    let Some(first) = added.keys().next() else { return Ok(added) };
    let mut counts = read_hours(store, *first).await?;
    counts.add_all(&added);
    let both = |counts: &HourCounts| {
        let impressions = level_for(counts.counts[Stratum::Decisions as usize], IMPRESSIONS_MAX);
        (counts.levels(Levels::default()), counts.extra_levels(impressions))
    };
    let levels: BTreeMap<i64, _> = counts.iter().map(|(hour, counts)| (*hour, both(counts))).collect();
    let is_sampled = |one: &&Candidate| one.level >= levels[&hour_of(one)].1[one.pointer.stratum as usize];
    let mut sampled: Vec<&Candidate> = candidates.iter().filter(is_sampled).collect();
    // A learner that reads in between must not find a decision without its acceptance.
    sampled.sort_by_key(|one| one.pointer.stratum == Stratum::Decisions);
    let row = |one: &&Candidate| {
        let Pointer { place, index, stratum } = one.pointer;
        let extra = (one.level < levels[&hour_of(one)].0[stratum as usize]).then_some(one.level);
        let is_brief = extra.is_some() && !stratum.is_of_trials();
        Row {
            partition: partition(hour_of(one), stratum, extra),
            key: format!("{:02}/{}/{}/{index}", LEVEL_MAX - one.level, place.at_us, place.log),
            version: 1,
            value: msgpack::to_vec(&one.ripe_at),
            expires_at_ms: Some(if is_brief {
                one.ripe_at.max(now).ms() + EXTRA_KEPT_MS
            } else {
                now.ms() + KEPT_MS
            }),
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
            let state = (counts.clone(), counts.levels(floor));
            let first_ripe = counts.ripe.map_or(now, |ripe| ripe.0);
            waiting.push(first_ripe);
            let is_read = |stratum: &Stratum| {
                counts.counts[*stratum as usize] > 0
                    && (*stratum == Stratum::Histories || hour >= first_hour && first_ripe <= now)
            };
            for stratum in STRATA.into_iter().filter(is_read) {
                let entries = match before.remove(&(hour, stratum)) {
                    Some((known, entries)) if known == state => entries,
                    _ => {
                        read_entries(
                            store,
                            &partition(hour, stratum, None),
                            stratum,
                            state.1,
                            trials_ms.unwrap_or(0),
                        )
                        .await?
                    }
                };
                self.hours.insert((hour, stratum), (state.clone(), entries));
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

/// The sample as the sums take it, hour by hour. A `kind` is any stratum of the impressions, or of the trials.
pub struct Backlog {
    hours: BTreeMap<i64, HourCounts>,
    now: Timestamp,
}

impl Backlog {
    pub async fn read(store: &dyn Store, now: Timestamp) -> Result<Backlog, StoreError> {
        Ok(Backlog { hours: read_hours(store, (now.ms() - KEPT_MS).div_euclid(HOUR_MS) + 1).await?, now })
    }

    /// The first of these hours that fill a batch. Sums that exist already also take less.
    pub fn next_step(
        &self,
        kind: Stratum,
        hours: Range<i64>,
        batch: usize,
        has_sums: bool,
    ) -> Option<Range<i64>> {
        let all = self.hours.iter().flat_map(|(hour, counts)| counts.due(*hour, kind));
        let mut due: Vec<(i64, u64)> = all.filter(|(hour, _)| hours.contains(hour)).collect();
        due.sort_unstable();
        let (first, mut total) = (due.first()?.0, 0);
        for (hour, count) in due {
            total += count as usize;
            if total >= batch {
                return Some(first..hour + 1);
            }
        }
        (has_sums && (total >= STEP_MIN.0 || hours.end - first > STEP_MIN.1)).then_some(first..hours.end)
    }

    /// The entries of a step.
    pub async fn entries(
        &self,
        store: &dyn Store,
        kind: Stratum,
        step: &Range<i64>,
    ) -> Result<Vec<Entry>, StoreError> {
        let has_extras = kind.is_of_trials() || self.now.ms() - step.start * HOUR_MS < EXTRA_KEPT_MS - DAY_MS;
        let is_of_kind =
            |one: &Stratum| *one != Stratum::Histories && one.is_of_trials() == kind.is_of_trials();
        let mut entries = Vec::new();
        for (hour, counts) in &self.hours {
            if !counts.due(*hour, kind).iter().any(|(due, _)| step.contains(due)) {
                continue;
            }
            let (plain, [impressions, accepted, ..]) = (counts.levels(Levels::default()), counts.counts);
            let levels =
                if has_extras { counts.extra_levels(impression_level(impressions, accepted)) } else { plain };
            for stratum in STRATA.into_iter().filter(is_of_kind) {
                for extra in (levels[stratum as usize]..plain[stratum as usize]).map(Some).chain([None]) {
                    let found =
                        read_entries(store, &partition(*hour, stratum, extra), stratum, levels, 0).await?;
                    entries.extend(
                        found.into_iter().filter(|one| step.contains(&one.ripe_at.ms().div_euclid(HOUR_MS))),
                    );
                }
            }
        }
        Ok(entries)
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

fn partition(hour: i64, stratum: Stratum, extra_level: Option<u32>) -> String {
    let extra = extra_level.map(|level| format!("/{level}")).unwrap_or_default();
    format!("sample/{hour}/{}{extra}", stratum as usize)
}

async fn read_hours(store: &dyn Store, first: i64) -> Result<BTreeMap<i64, HourCounts>, StoreError> {
    let (mut hours, from) = (BTreeMap::new(), hour_key(first.max(0)));
    for_each_row(store, RowRange { from: &from, limit: 5_000, ..RowRange::all(HOURS) }, &mut |row| {
        hours.insert(row.key.parse().map_err(|error| corrupt_row(&row, &error))?, decode(&row)?);
        Ok(())
    })
    .await?;
    Ok(hours)
}

async fn read_entries(
    store: &dyn Store,
    partition: &str,
    stratum: Stratum,
    levels: Levels,
    matures_in_ms: i64,
) -> Result<Vec<Entry>, StoreError> {
    let end = format!("{:02}", LEVEL_MAX + 1 - levels[stratum as usize]);
    let range = RowRange { to: Some(&end), limit: 2 * HOUR_MAX as usize, ..RowRange::all(partition) };
    let entry = |row: &Row| {
        let parts: Vec<i64> = row.key.split('/').filter_map(|part| part.parse().ok()).collect();
        let [rank, at_us, log, index] = parts[..] else {
            return Err(corrupt_row(row, &"its key is malformed"));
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
    let mut entries = Vec::new();
    for_each_row(store, range, &mut |row| entry(&row).map(|entry| entries.push(entry))).await?;
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;
    use learning::sampling::level_of;
    use storage::{Memory, RowStore};

    /// Stores the sample of a steady stream of impressions, of which one in fifty is accepted, as the merger and one log would.
    async fn simulate(per_second: i64, hours: i64) -> Memory {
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
        store
    }

    async fn check_hours_and_weights(per_second: i64) {
        let store = simulate(per_second, 24).await;
        let entries = Sample::default().read(&store, Timestamp::from_ms(2 * DAY_MS), None).await.unwrap();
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
    async fn the_sums_get_every_acceptance_of_a_busy_hour_once() {
        let (store, now) = (Memory::new(), Timestamp::from_ms(0));
        let (mut total, numbers) = (HourCounts::default(), Vec::from_iter(0..54_000));
        for (part, version) in numbers.chunks(9_000).zip(1..) {
            // A fifth are acceptances, and half of all mature five hours later.
            let candidate = |number: &i64| {
                let stratum = if number % 5 == 0 { Stratum::Accepted } else { Stratum::Decisions };
                let pointer = Pointer { place: FactPlace { at_us: *number, log: 0 }, index: 0, stratum };
                Candidate {
                    pointer,
                    level: level_of(&number.to_string()),
                    at: now,
                    ripe_at: now.plus_ms(number % 2 * 5 * HOUR_MS),
                }
            };
            total.add_all(
                &store_rows(&store, &part.iter().map(candidate).collect::<Vec<_>>(), now).await.unwrap()[&0],
            );
            let (key, value) = (hour_key(0), msgpack::to_vec_named(&total));
            store
                .write_rows(
                    vec![Row { partition: HOURS.to_owned(), key, version, value, expires_at_ms: None }],
                    0,
                )
                .await
                .unwrap();
        }
        let (backlog, kind) = (Backlog::read(&store, now.plus_ms(DAY_MS)).await.unwrap(), Stratum::Decisions);
        assert_eq!(
            [0..24, 1..5, 1..24, 6..24].map(|hours| backlog.next_step(kind, hours, 15_000, true)),
            [Some(0..1), None, Some(5..6), None]
        );
        assert_eq!(
            [false, true].map(|has_sums| backlog.next_step(kind, 0..24, 50_000, has_sums)),
            [None, Some(0..24)]
        );
        let mut found = Vec::new();
        for step in [0..1, 5..6] {
            found.extend(
                backlog.entries(&store, kind, &step).await.unwrap().iter().map(|one| one.pointer.place.at_us),
            );
        }
        found.sort_unstable();
        assert!(found == numbers, "{} entries", found.len());
        let late = Backlog::read(&store, now.plus_ms(EXTRA_KEPT_MS)).await.unwrap();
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
                        ..HourCounts::default()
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
