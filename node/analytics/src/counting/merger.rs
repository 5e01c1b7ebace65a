//! Adds submitted deltas to the totals, exactly once.
//!
//! A round is committed by one compare-and-set of its [`Plan`]. It then rewrites the affected rows with plain writes, using the round
//! number as the row version and skipping rows that already have it. A round is planned only after the previous one is complete. Applying a
//! round is therefore idempotent on any node and at any time, and a successor can complete a round that a crash interrupted.

use super::delta::{Delta, LogRange, inbox_partition};
use super::progress::{IGNORE_EXPIRY, Progress, corrupt_row, decode, for_each_row};
use super::upgrade;
use crate::learner::predictions::PREDICTIONS_PARTITION;
use crate::learner::sample;
use crate::results::offer_day::OFFERS_KEY;
use crate::results::rows::{ACTIVITY_KEY, Additive, activity_partition};
use futures_util::{StreamExt, TryStreamExt, stream};
use learning::OutcomeCounts;
use node_runtime::store::kv::{Document, Revision};
use node_web::origin_totals;
use node_web::origin_totals::ARRIVALS_PARTITION;
use playbook::Timestamp;
use playbook::base::day::TimeZone;
use playbook::base::msgpack;
use playbook::base::timestamp::DAY_MS;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::{Row, RowRange, Store, StoreError};

/// The key of the plan's record.
pub(super) const PLAN_KEY: &str = "counts-plan";
/// The partition of the outcome counts, with a row for each bucket.
const OUTCOMES_PARTITION: &str = "outcomes/buckets";
/// Deltas or buckets per page; each may be megabytes in size.
const LARGE_ROWS_PER_PAGE: usize = 8;
const READ_CONCURRENCY: usize = 32;
/// Rows are written in batches of about this size, because a store commits each call.
const BATCH_BYTES: usize = 256 << 10;
/// Exceeds the number of rounds that can run during a backup: three days at the shortest pause.
const ROUNDS_SKIPPED: i64 = 1_000_000;

/// The latest round.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Plan {
    round: i64,
    /// The keys of its deltas.
    deltas: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MergeOutcome {
    /// No delta was waiting.
    Idle,
    /// A round is complete.
    Completed,
    /// Another merger has planned a round: start over.
    Superseded,
}

/// The state of the merging job. It must be reopened after an error.
pub struct Merger {
    store: Arc<dyn Store>,
    reports_days: u32,
    revision: Revision,
    progress: Progress,
    /// The outcome counts by bucket, each with its version.
    buckets: BTreeMap<String, (i64, OutcomeCounts)>,
}

impl Merger {
    /// Resumes from the stored state: migrates the counts of an earlier release, and completes an interrupted round. Returns `None` if
    /// another merger intervened.
    pub async fn open(
        store: Arc<dyn Store>,
        reports_days: u32,
        zone: &TimeZone,
        now: Timestamp,
    ) -> Result<Option<Merger>, StoreError> {
        let (plan, revision) = Document::<Plan>::new(&*store, PLAN_KEY).read().await?;
        let mut buckets = BTreeMap::new();
        let range = RowRange { limit: LARGE_ROWS_PER_PAGE, ..RowRange::all(OUTCOMES_PARTITION) };
        for_each_row(&*store, range, &mut |row| {
            let counts = OutcomeCounts::decode(&row.value).map_err(|error| corrupt_row(&row, &error))?;
            buckets.insert(row.key, (row.version, counts));
            Ok(())
        })
        .await?;
        let progress = Progress::read(&*store).await?.unwrap_or_default();
        let mut merger = Merger { store, reports_days, revision, progress, buckets };
        let Some(plan) = plan else {
            merger.set_up(zone, now).await?;
            // Starts over, because another merger may have set up the totals.
            return Box::pin(Merger::open(merger.store, reports_days, zone, now)).await;
        };
        if merger.progress.round + 1 == plan.round {
            let (mut delta, found_keys) = merger.read_inbox(Some(&plan.deltas)).await?;
            if Progress::read(&*merger.store).await?.as_ref() != Some(&merger.progress) {
                return Ok(None);
            }
            delta.has_gap |= found_keys.len() < plan.deltas.len();
            merger.complete(&plan, delta, now).await?;
        }
        if merger.progress.round != plan.round {
            return Ok(None);
        }
        upgrade::delete_legacy(&*merger.store).await?;
        Ok(Some(merger))
    }

    /// Runs a round with the pending deltas, and announces that the next round follows after `pause`, or at once if a delta was full.
    pub async fn merge(&mut self, pause: Duration, now: Timestamp) -> Result<MergeOutcome, StoreError> {
        let (delta, deltas) = self.read_inbox(None).await?;
        if deltas.is_empty() {
            let is_current = Progress::read_for_totals(&*self.store).await?.round == self.progress.round;
            return Ok(if is_current { MergeOutcome::Idle } else { MergeOutcome::Superseded });
        }
        let plan = Plan { round: self.progress.round + 1, deltas };
        if !Document::new(&*self.store, PLAN_KEY).replace(&mut self.revision, &plan).await? {
            return Ok(MergeOutcome::Superseded);
        }
        self.progress.pause_ms = if delta.is_full { 0 } else { pause.as_millis() as u64 };
        self.complete(&plan, delta, now).await?;
        Ok(MergeOutcome::Completed)
    }

    /// The pause that the last round has announced.
    pub fn pause(&self) -> Duration {
        Duration::from_millis(self.progress.pause_ms)
    }

    /// The outcome counts of the cluster.
    pub fn outcome_counts(&self) -> OutcomeCounts {
        let mut total = OutcomeCounts::default();
        self.buckets.values().for_each(|(_, bucket)| total.merge(bucket));
        total
    }

    pub fn outcome_changes(&self) -> u64 {
        self.buckets.values().map(|(_, bucket)| bucket.changes()).sum()
    }

    /// Writes the first totals, which are those of an earlier release if there was one, and then the first plan.
    async fn set_up(&mut self, zone: &TimeZone, now: Timestamp) -> Result<(), StoreError> {
        let expiry = self.report_expiry(now);
        let Some((legacy_checkpoint, delta)) =
            upgrade::migrate_legacy(&*self.store, expiry, zone, now).await?
        else {
            return Ok(());
        };
        self.progress = Progress { legacy_checkpoint, ..Progress::default() };
        let plan = Plan { round: upgrade::FIRST_ROUND, deltas: Vec::new() };
        self.complete(&plan, delta, now).await?;
        Document::new(&*self.store, PLAN_KEY).replace(&mut self.revision, &plan).await.map(drop)
    }

    /// The sum and the keys of the next round's deltas: those that were `planned`, or else one for each log.
    async fn read_inbox(&self, planned: Option<&[String]>) -> Result<(Delta, Vec<String>), StoreError> {
        let mut sum = Delta::default();
        let mut keys = Vec::new();
        let mut last_log = None;
        let partition = inbox_partition(self.progress.round + 1);
        let progress = &self.progress;
        let range = RowRange { limit: LARGE_ROWS_PER_PAGE, ..RowRange::all(&partition) };
        for_each_row(&*self.store, range, &mut |row| {
            let log_range =
                LogRange::parse(&row.key).ok_or_else(|| corrupt_row(&row, &"its key is malformed"))?;
            let is_next = log_range.follows(progress) && last_log != Some(log_range.log);
            if planned.map_or(is_next, |planned| planned.contains(&row.key)) {
                sum.merge(&Delta::decode(&row)?);
                keys.push(row.key);
                last_log = Some(log_range.log);
            }
            Ok(())
        })
        .await?;
        Ok((sum, keys))
    }

    async fn complete(&mut self, plan: &Plan, delta: Delta, now: Timestamp) -> Result<(), StoreError> {
        let store = Arc::clone(&self.store);
        let round = Round { store: &*store, number: plan.round, now, expires_at_ms: self.report_expiry(now) };
        let groups = delta.groups.iter().flat_map(|(partition, days)| {
            days.iter().map(move |(day, sums)| (partition.clone(), day.clone(), sums))
        });
        round.add(groups.collect()).await?;
        let offers =
            delta.offer_days.iter().map(|(day, sums)| (activity_partition(day), OFFERS_KEY.to_owned(), sums));
        round.add(offers.collect()).await?;
        let days =
            delta.days.iter().map(|(day, sums)| (activity_partition(day), ACTIVITY_KEY.to_owned(), sums));
        round.add(days.collect()).await?;
        let origins =
            delta.origins.iter().map(|(key, sums)| (origin_totals::PARTITION.to_owned(), key.clone(), sums));
        round.add(origins.collect()).await?;
        let arrivals = delta
            .arrivals
            .iter()
            .map(|(journey, sums)| (ARRIVALS_PARTITION.to_owned(), journey.clone(), sums));
        round.add(arrivals.collect()).await?;
        let hours = delta
            .sample
            .iter()
            .map(|(hour, sums)| (sample::HOURS_PARTITION.to_owned(), sample::hour_key(*hour), sums));
        let learner_round = Round { expires_at_ms: now.ms() + sample::TTL_MS, ..round };
        learner_round.add(hours.collect()).await?;
        let predictions = delta
            .predictions
            .iter()
            .map(|(hour, sums)| (PREDICTIONS_PARTITION.to_owned(), sample::hour_key(*hour), sums));
        learner_round.add(predictions.collect()).await?;
        let buckets = self.add_outcomes(plan.round, delta.outcomes, now);
        if !buckets.is_empty() {
            store.write_rows(buckets, now.ms()).await?;
        }

        let log_ranges = plan.deltas.iter().filter_map(|key| LogRange::parse(key));
        self.progress.positions.extend(log_ranges.map(|log_range| (log_range.log, log_range.to)));
        self.progress.has_gap |= delta.has_gap;
        (self.progress.round, self.progress.outcome_changes) = (plan.round, self.outcome_changes());
        self.progress.write(&*store).await?;
        store.delete_partition(&inbox_partition(plan.round), 1).await
    }

    /// Adds to the buckets in memory, and returns the rows of those that changed.
    fn add_outcomes(&mut self, round: i64, outcomes: OutcomeCounts, now: Timestamp) -> Vec<Row> {
        let mut rows = Vec::new();
        for (number, added) in outcomes.into_buckets() {
            let key = number.to_string();
            let (version, bucket) = self.buckets.entry(key.clone()).or_default();
            if *version < round {
                *version = round;
                actors::serving::metrics::record_outcomes_dropped(bucket.merge_bounded(added));
                bucket.close_response_windows(now);
                let partition = OUTCOMES_PARTITION.to_owned();
                let value = bucket.encode();
                rows.push(Row { partition, key, version: round, value, expires_at_ms: None });
            }
        }
        rows
    }

    fn report_expiry(&self, now: Timestamp) -> i64 {
        now.ms() + i64::from(self.reports_days) * DAY_MS
    }
}

/// After a restore: moves the plan and the progress to one round, above the version of every restored row.
pub(crate) async fn skip_rounds(store: &dyn Store) -> Result<(), StoreError> {
    let (Some(plan), mut revision) = Document::<Plan>::new(store, PLAN_KEY).read().await? else {
        return Ok(());
    };
    let progress = Progress::read(store).await?.unwrap_or_default();
    let round = plan.round.max(progress.round) + ROUNDS_SKIPPED;
    Progress { round, ..progress }.write(store).await?;
    Document::new(store, PLAN_KEY).replace(&mut revision, &Plan { round, deltas: Vec::new() }).await.map(drop)
}

/// The parameters for writing one round's rows.
#[derive(Clone, Copy)]
struct Round<'a> {
    store: &'a dyn Store,
    number: i64,
    now: Timestamp,
    expires_at_ms: i64,
}

impl Round<'_> {
    /// Adds sums to rows, by partition and key.
    async fn add<T: Additive + Serialize + DeserializeOwned>(
        self,
        sums: Vec<(String, String, &T)>,
    ) -> Result<(), StoreError> {
        let updates = sums.into_iter().map(|(partition, key, sums)| async move {
            let stored = self.store.rows(RowRange::single(&partition, &key), IGNORE_EXPIRY).await?.pop();
            if stored.as_ref().is_some_and(|row| row.version >= self.number) {
                return Ok::<_, StoreError>(None);
            }
            let mut total: T = stored.as_ref().map(decode).transpose()?.unwrap_or_default();
            total.add_all(sums);
            let value = msgpack::to_vec_named(&total);
            let expires_at_ms = Some(self.expires_at_ms);
            Ok(Some(Row { partition, key, version: self.number, value, expires_at_ms }))
        });
        let mut updated = stream::iter(updates).buffered(READ_CONCURRENCY);
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(row) = updated.try_next().await? {
            bytes += row.as_ref().map_or(0, |row| row.value.len());
            batch.extend(row);
            if bytes >= BATCH_BYTES {
                self.store.write_rows(std::mem::take(&mut batch), self.now.ms()).await?;
                bytes = 0;
            }
        }
        if batch.is_empty() { Ok(()) } else { self.store.write_rows(batch, self.now.ms()).await }
    }
}
