//! The sums that a range of one fact log adds to the totals, and their submission to the merger.

use super::progress::{Progress, corrupt_row};
use crate::learner::predictions;
use crate::learner::sample::{self, HourCounts};
use crate::learner::sources::candidates;
use crate::metrics;
use crate::results::counts::{Activity, ActivityCounts, CountedBody, GroupCounts};
use crate::results::offer_day::OfferDay;
use crate::results::rows::{Additive, Arrivals, GroupsByDay, groups_partition, missed_entries_key};
use engine::state::fact::{DecodedFact, decode, outcome_changes};
use learning::OutcomeCounts;
use learning::prediction_counts::PredictionCounts;
use node_api::origin::MessageTotals;
use node_runtime::consumer::Consumer;
use playbook::base::day::{Day, TimeZone};
use playbook::base::msgpack;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::{Row, Store, StoreError, StoredFacts};
use tracing::warn;

const TURNS_PER_READ: usize = 500;
/// A delta ends after this many turns, or [entries](Delta::entry_count) of about 50 bytes. That keeps it to a few megabytes.
const TURNS_MAX: usize = 50_000;
const ENTRIES_MAX: usize = 80_000;
/// The merger deletes deltas. The TTL removes any that arrive after their round.
const TTL_MS: i64 = 400 * DAY_MS;
/// A withdrawal that arrives later than this is historical data, as in an initial consent import, and is not counted as an opt-out.
const OPT_OUT_DELAY_MS_MAX: i64 = 7 * DAY_MS;

/// Sums that are added to the totals. They may be negative.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Delta {
    /// By partition.
    pub(super) groups: BTreeMap<String, GroupsByDay>,
    /// By day.
    pub(super) days: BTreeMap<String, Activity>,
    /// By the key of the origin.
    #[serde(default)]
    pub(super) origins: BTreeMap<String, MessageTotals>,
    /// By journey.
    #[serde(default)]
    pub(super) arrivals: BTreeMap<String, Arrivals>,
    /// By hours since 1970.
    pub(super) sample: BTreeMap<i64, HourCounts>,
    pub(super) has_gap: bool,
    #[serde(skip)]
    pub(super) outcomes: OutcomeCounts,
    /// By hour of maturity.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) predictions: BTreeMap<i64, PredictionCounts>,
    /// Whether it ended at a limit, so that more facts are waiting.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_full: bool,
    /// By day. Since `ClusterVersion::V6`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) offer_days: BTreeMap<String, OfferDay>,
}

impl Delta {
    fn add_to_offer(&mut self, day: &str, body: &CountedBody, counts: &ActivityCounts) {
        if *counts != ActivityCounts::default() {
            self.offer_days.entry(day.to_owned()).or_default().add(body, counts);
        }
    }

    pub(super) fn add_turn(&mut self, turn: &StoredFacts, zone: &TimeZone, now: Timestamp) {
        let decoded = decode(&turn.body, &[]).and_then(|facts| Ok((facts, outcome_changes(&turn.body)?)));
        let (mut facts, changes): (Vec<DecodedFact<CountedBody>>, _) = match decoded {
            Ok(decoded) => decoded,
            // One unreadable row must not stop all reports.
            Err(error) => return warn!(%error, "a turn's facts can't be counted"),
        };
        changes.iter().for_each(|change| self.outcomes.add(change));
        // One request may withdraw several purposes and channels.
        let received_at = sample::logged_at(turn.offset, now);
        let mut withdrawals = facts.iter().filter(|fact| fact.body.is_withdrawal(&fact.kind));
        if withdrawals.any(|fact| received_at.since_ms(fact.at) <= OPT_OUT_DELAY_MS_MAX) {
            self.days.entry(Day::from_timestamp(received_at, zone).to_string()).or_default().all.opt_outs +=
                1;
        }
        let received_on = Day::from_timestamp(received_at, zone);
        for fact in &mut facts {
            let counted_at = fact.body.booked_at.as_deref().and_then(Timestamp::parse).unwrap_or(fact.at);
            let day = Day::from_timestamp(counted_at, zone);
            if ClusterVersion::V7.is_active() {
                fact.body.days_late = received_on.since(day);
            }
            let day = day.to_string();
            let is_new = !self.days.contains_key(&day);
            if !self.days.entry(day.clone()).or_default().add(&fact.kind, &fact.body) && is_new {
                self.days.remove(&day);
            }
            self.add_to_offer(&day, &fact.body, &fact.body.activity(&fact.kind));
            for (day, funnel_adjustment) in fact.body.funnel_adjustments(&fact.kind, &day) {
                self.days.entry(day.to_owned()).or_default().adjust_funnel(&fact.body, funnel_adjustment);
                self.add_to_offer(
                    day,
                    &fact.body,
                    &ActivityCounts { funnel_adjustment, ..ActivityCounts::default() },
                );
            }
            if let Some((journey, step)) = fact.body.arrival(&fact.kind) {
                *self.arrivals.entry(journey.to_string()).or_default().entry(step.clone()).or_default() += 1;
            }
            if let Some((journey, reason)) = fact.body.missed_entry(&fact.kind) {
                *self
                    .arrivals
                    .entry(missed_entries_key(journey))
                    .or_default()
                    .entry(reason.clone())
                    .or_default() += 1;
            }
            let totals = fact.body.totals(&fact.kind, fact.at);
            if totals != MessageTotals::default() {
                fact.body.origin_keys().for_each(|key| self.origins.entry(key).or_default().merge(&totals));
            }
            for entry in fact.body.counts.iter().filter(|entry| !entry.day.is_empty()) {
                let days = self.groups.entry(groups_partition(&entry.kind, &entry.id)).or_default();
                let channels =
                    days.entry(entry.day.clone()).or_default().entry(entry.group.clone()).or_default();
                let counts = channels.entry(entry.channel.clone()).or_default();
                counts.add(entry);
                counts.lacks_origins |= totals.sent > 0 && fact.body.origin.is_none();
            }
        }
    }

    pub(super) fn merge(&mut self, other: &Delta) {
        self.groups.add_all(&other.groups);
        for (day, activity) in &other.days {
            self.days.entry(day.clone()).or_default().merge(activity);
        }
        self.offer_days.add_all(&other.offer_days);
        self.origins.add_all(&other.origins);
        self.arrivals.add_all(&other.arrivals);
        self.sample.add_all(&other.sample);
        self.outcomes.merge(&other.outcomes);
        for (hour, counts) in &other.predictions {
            // Only the stored row pools offers, so that an acceptance ends up where its impression is.
            self.predictions.entry(*hour).or_default().merge(counts, usize::MAX);
        }
        self.has_gap |= other.has_gap;
        self.is_full |= other.is_full;
    }

    pub(super) fn decode(row: &Row) -> Result<Delta, StoreError> {
        let split = row
            .value
            .split_first_chunk()
            .and_then(|(length, rest)| rest.split_at_checked(u32::from_le_bytes(*length) as usize));
        let (outcomes, rest) = split.ok_or_else(|| corrupt_row(row, &"it is too short"))?;
        let outcomes = OutcomeCounts::decode(outcomes).map_err(|error| corrupt_row(row, &error))?;
        Ok(Delta { outcomes, ..msgpack::from_slice(rest).map_err(|error| corrupt_row(row, &error))? })
    }

    fn encode(&self) -> Vec<u8> {
        let outcomes = self.outcomes.encode();
        let mut bytes = [&(outcomes.len() as u32).to_le_bytes()[..], &outcomes].concat();
        msgpack::write_named(&mut bytes, self);
        bytes
    }

    /// The size of the sums. An entry of a day's breakdown is as large as two tallies.
    fn entry_count(&self) -> usize {
        let groups = self.groups.values().flat_map(BTreeMap::values).flat_map(BTreeMap::values);
        let in_groups: usize = groups.flat_map(BTreeMap::values).map(group_entry_count).sum();
        let in_offers: usize = self.offer_days.values().map(OfferDay::entry_count).sum();
        in_groups + 2 * in_offers + self.days.values().map(|day| 2 * (1 + day.breakdown.len())).sum::<usize>()
    }
}

fn group_entry_count(counts: &GroupCounts) -> usize {
    1 + counts.tallies.len() + counts.segments.values().map(group_entry_count).sum::<usize>()
}

/// The range of log positions that a delta covers; 0 is before the first fact.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogRange {
    pub log: u32,
    pub from: i64,
    pub to: i64,
}

impl LogRange {
    pub fn parse(key: &str) -> Option<LogRange> {
        let mut parts = key.split('/');
        let log = parts.next()?.parse().ok()?;
        Some(LogRange { log, from: parts.next()?.parse().ok()?, to: parts.next()?.parse().ok()? })
    }

    /// Whether it starts at its log's merged position.
    pub fn follows(self, progress: &Progress) -> bool {
        progress.position(self.log).unwrap_or(0) == self.from
    }
}

/// The partition of the deltas that are submitted for a round.
pub(super) fn inbox_partition(round: i64) -> String {
    format!("counts/inbox/{round}")
}

/// An encoded delta that has not been merged yet.
pub struct Submission {
    /// Whether the log may have more facts.
    pub is_full: bool,
    log_range: LogRange,
    value: Vec<u8>,
    /// The round that it was last submitted for.
    round: i64,
}

impl Submission {
    /// Sums the next facts of a log, and stores those that are sampled for the learner. Returns `None` if there are no new facts.
    ///
    /// # Errors
    /// Store errors. The consumer may have advanced, so restart from the merged position.
    pub async fn read(
        store: &dyn Store,
        consumer: &mut Consumer,
        log: u32,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Result<Option<Submission>, StoreError> {
        let from = consumer.position_us().unwrap_or(0);
        let mut delta = Delta::default();
        let mut sampled = Vec::new();
        let mut count = 0;
        let is_full = loop {
            let turns = consumer.poll(store, TURNS_PER_READ).await?;
            turns.iter().for_each(|turn| delta.add_turn(turn, &playbook.tenant.zone, now));
            let (page_candidates, responses) = candidates(store, &turns, playbook).await?;
            sampled.extend(page_candidates);
            predictions::count(store, &responses, &mut delta.predictions).await?;
            count += turns.len();
            let is_full = count >= TURNS_MAX || delta.entry_count() >= ENTRIES_MAX;
            if is_full || turns.len() < TURNS_PER_READ {
                break is_full;
            }
            // A store that answers from memory never yields.
            tokio::task::yield_now().await;
        };
        let to = consumer.position_us().unwrap_or(0);
        if to == from {
            return Ok(None);
        }
        metrics::count_turns(count);
        delta.is_full = is_full;
        (delta.sample, delta.has_gap) = (sample::store_rows(store, &sampled, now).await?, consumer.has_gap());
        Ok(Some(Submission {
            is_full,
            log_range: LogRange { log, from, to },
            value: delta.encode(),
            round: 0,
        }))
    }

    /// Submits the delta for the next round, unless that was done. Returns the progress once the log's position has moved, by this
    /// delta or by another node's.
    pub async fn submit(
        &mut self,
        store: &dyn Store,
        now: Timestamp,
    ) -> Result<Option<Progress>, StoreError> {
        let progress = Progress::read_for_totals(store).await?;
        if !self.log_range.follows(&progress) {
            return Ok(Some(progress));
        }
        if self.round <= progress.round {
            let LogRange { log, from, to } = self.log_range;
            let row = Row {
                partition: inbox_partition(progress.round + 1),
                key: format!("{log}/{from}/{to}"),
                version: 1,
                value: self.value.clone(),
                expires_at_ms: Some(now.ms() + TTL_MS),
            };
            store.write_rows(vec![row], now.ms()).await?;
            self.round = progress.round + 1;
        }
        Ok(None)
    }
}
