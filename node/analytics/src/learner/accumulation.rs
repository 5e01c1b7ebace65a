//! Adds each matured example of the sample to the models' sufficient statistics exactly once, and checkpoints them.
//!
//! Examples are added in whole hours. The statistics are stored together with the next hour to add, and committed by one compare-and-set of
//! the learner's record. A successor therefore repeats exactly the work that was not checkpointed.
//!
//! If late labels arrive for an hour that has been added, the propensity sums are rewound to a savepoint, and take that hour again.

use super::examples::{Examples, read_batch};
use super::lateness::{LATENESS_MS_MAX, LateArrivals};
use super::sample::{Backlog, Entry, Stratum};
use super::{run_blocking, trials};
use crate::counting::progress::for_each_row;
use engine::state::measurement::results::LATE_OUTCOME_MS;
use learning::active::PlaybookState;
use playbook::base::msgpack;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use storage::{Row, RowRange, Store, StoreError};
use tracing::{info, warn};
use training::interactions::accumulate;
use training::regression::OnlineRegression;
use training::sampling::batch_size;
use training::uplift::OnlineUplift;

const PARTITION: &str = "learner/sums";
const ROW_BYTES: usize = 256 * 1_024;
/// With savepoints three days apart, the sums can be rewound by at least six days of examples, however long an outage lay between them.
const SAVEPOINTS_MAX: usize = 3;
/// An hour is added this long after its end, when its last responses are in the log.
pub const SETTLE_DELAY_MS: i64 = 5 * MINUTE_MS;
/// The statistics are stored after at most this many steps of an hour or a batch, so that a backlog does not delay the next table.
const STEPS_MAX: usize = 6;
/// The first batch determines the feature bins, so it is skipped if fewer than this many of its examples are readable.
const FIRST_BATCH_MIN: usize = 400;

/// The models' sufficient statistics. Each is `None` until the model's first batch is full.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct ModelStats {
    pub propensity: Option<OnlineRegression>,
    pub effects: Option<OnlineUplift>,
    /// The next hour to add, for impressions (by maturity) and for trials (by start).
    next_hours: [i64; 2],
    /// All work that was due before this hour has been done.
    #[serde(skip)]
    checked_hour: i64,
    /// The sampling weights of the impressions, and of the acceptances, in `propensity`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weighted_counts: Option<[f64; 2]>,
    /// The late arrivals that `propensity` accounts for.
    #[serde(default, skip_serializing_if = "LateArrivals::is_empty")]
    late: LateArrivals,
    /// At most three, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    savepoints: Vec<Savepoint>,
    /// Whether `propensity` was learned on top of a history.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_history: bool,
}

/// The propensity sums before an hour was added.
#[derive(Clone, Serialize, Deserialize)]
struct Savepoint {
    next_hour: i64,
    propensity: Option<OnlineRegression>,
    weighted_counts: Option<[f64; 2]>,
}

/// Identifies one stored version of the statistics.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The row version, which is higher than that of any earlier checkpoint.
    version: i64,
    /// The SHA-256 of the encoded statistics.
    id: Name,
}

impl ModelStats {
    /// Loads the statistics. Corrupt ones are discarded, to be rebuilt from the sample.
    pub async fn load(store: &dyn Store, checkpoint: Option<&Checkpoint>) -> Result<ModelStats, StoreError> {
        let Some(Checkpoint { id, .. }) = checkpoint.cloned() else { return Ok(ModelStats::default()) };
        let mut bytes = Vec::new();
        let end = format!("{id}0");
        let range = RowRange { from: &id, to: Some(&end), limit: 8, ..RowRange::all(PARTITION) };
        for_each_row(store, range, &mut |row| {
            bytes.extend(row.value);
            Ok(())
        })
        .await?;
        let stats = run_blocking(move || {
            msgpack::from_slice::<ModelStats>(&bytes).ok().filter(|_| learning::content_id(&bytes) == id)
        });
        Ok(stats.await?.unwrap_or_else(|| {
            warn!("the learner's statistics can't be read and will be rebuilt from the sample");
            ModelStats::default()
        }))
    }

    /// Writes a new checkpoint, leaving the rows of `last` in place.
    pub async fn store(
        &self,
        store: &dyn Store,
        last: Option<&Checkpoint>,
        now: Timestamp,
    ) -> Result<Checkpoint, StoreError> {
        let stats = self.clone();
        let encode = move || {
            let bytes = msgpack::to_vec_named(&stats);
            (learning::content_id(&bytes), bytes)
        };
        let (id, bytes) = run_blocking(encode).await?;
        let version = (now.ms() * 1_000).max(last.map_or(0, |last| last.version) + 1);
        for (ix, value) in bytes.chunks(ROW_BYTES).enumerate() {
            let partition = PARTITION.to_owned();
            let key = format!("{id}/{ix:04}");
            store
                .write_rows(
                    vec![Row { partition, key, version, value: value.to_vec(), expires_at_ms: None }],
                    now.ms(),
                )
                .await?;
        }
        Ok(Checkpoint { version, id })
    }

    /// Drops the statistics of tags that are now excluded from learning. Returns whether there were any.
    pub fn retain_learnable(&mut self, playbook: &Playbook) -> bool {
        let is_learnable = |tag| playbook.is_learnable(tag);
        let mut has_dropped = self.effects.as_mut().is_some_and(|stats| stats.retain_tags(&is_learnable));
        let saved = self.savepoints.iter_mut().filter_map(|savepoint| savepoint.propensity.as_mut());
        for stats in saved.chain(self.propensity.as_mut()) {
            has_dropped |= stats.retain_tags(&is_learnable);
        }
        has_dropped
    }

    /// Starts the propensity sums again with the first history, whose effects they would otherwise repeat. Returns whether it did.
    pub fn follow_history(&mut self, active: &PlaybookState) -> bool {
        if self.has_history == active.history().is_some() {
            return false;
        }

        *self = ModelStats {
            effects: self.effects.take(),
            next_hours: [0, self.next_hours[1]],
            has_history: !self.has_history,
            ..ModelStats::default()
        };
        true
    }

    /// Continues with the present hour if a wrong clock has let the sums advance beyond it.
    pub fn follow_clock(&mut self, now: Timestamp) {
        for hour in self.next_hours.iter_mut().chain([&mut self.checked_hour]) {
            if Timestamp::from_ms(hour.saturating_mul(HOUR_MS)).is_future_dated(now) {
                *hour = first_open_hour(now.ms());
            }
        }
        self.savepoints.retain(|savepoint| savepoint.next_hour <= self.next_hours[0]);
    }

    /// Whether an hour may be waiting to be added.
    pub fn is_behind(&self, now: Timestamp) -> bool {
        self.checked_hour < first_open_hour(now.ms())
    }

    /// Makes the statistics look for late arrivals before the next hour.
    pub fn check_again(&mut self) {
        self.checked_hour = 0;
    }

    /// Adds the hours before the watermark, and returns whether there were any. It takes `late_min` arrivals beyond [`LATENESS_MS_MAX`] to
    /// rewind the sums for them. After an error, the statistics must be reloaded.
    pub async fn advance(
        &mut self,
        store: &dyn Store,
        active: &PlaybookState,
        (watermark, now): (Timestamp, Timestamp),
        late_min: u64,
    ) -> Result<bool, StoreError> {
        let playbook = &*active.playbook;
        let size = batch_size(playbook.tags.values().filter(|tag| tag.is_learnable()).count());
        let backlog = Backlog::read(store, now).await?;
        let is_rewound = self.rewind_for(backlog.late_arrivals(), late_min);
        let first_hours = self.next_hours;
        for _ in 0..STEPS_MAX {
            let [impression_hour, trial_hour] = self.next_hours;
            let hours = impression_hour..first_open_hour(watermark.ms() - self.late.delay_ms());
            if let Some(hours) = backlog.next_step(Stratum::Decisions, hours, size, self.propensity.is_some())
            {
                let entries = backlog.entries(store, Stratum::Decisions, &hours).await?;
                self.update_savepoints();
                self.add_impressions(store, &entries, active, size).await?;
                self.next_hours[0] = hours.end;
            }
            if let Some(window_ms) = playbook.objective.window_ms() {
                let hours = trial_hour..first_open_hour(watermark.ms() - window_ms - LATE_OUTCOME_MS);
                if let Some(hours) = backlog.next_step(Stratum::Treated, hours, size, self.effects.is_some())
                {
                    let entries = backlog.entries(store, Stratum::Treated, &hours).await?;
                    self.add_trials(store, &entries, (playbook, window_ms), size).await?;
                    self.next_hours[1] = hours.end;
                }
            }
            if self.next_hours == [impression_hour, trial_hour] {
                self.checked_hour = first_open_hour(watermark.ms());
                break;
            }
        }
        Ok(is_rewound || self.next_hours != first_hours)
    }

    /// Rewinds the propensity sums if an hour in them has new late arrivals. Returns whether it did.
    fn rewind_for(&mut self, late: LateArrivals, late_min: u64) -> bool {
        let earlier = std::mem::replace(&mut self.late, late);
        let Some(oldest) = self.savepoints.first() else { return false };
        let hours = oldest.next_hour..self.next_hours[0];
        let Some(hour) = self.late.first_hour_to_relearn(&earlier, hours.clone(), late_min) else {
            // Several small reports can be material together.
            self.late.postpone_added(&earlier, hours);
            return false;
        };

        self.savepoints.retain(|savepoint| savepoint.next_hour <= hour);
        let Some(savepoint) = self.savepoints.last().cloned() else { return false };
        info!(delay_ms = self.late.delay_ms(), "responses were reported late: learning their hours again");
        self.next_hours[0] = savepoint.next_hour;
        self.propensity = savepoint.propensity;
        self.weighted_counts = savepoint.weighted_counts;
        true
    }

    fn update_savepoints(&mut self) {
        let next_hour = self.next_hours[0];
        let is_due = self
            .savepoints
            .last()
            .is_none_or(|last| (next_hour - last.next_hour) * HOUR_MS >= LATENESS_MS_MAX);
        if is_due {
            self.savepoints.push(Savepoint {
                next_hour,
                propensity: self.propensity.clone(),
                weighted_counts: self.weighted_counts,
            });
        }
        self.savepoints.drain(..self.savepoints.len().saturating_sub(SAVEPOINTS_MAX));
    }

    async fn add_impressions(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        active: &PlaybookState,
        size: usize,
    ) -> Result<(), StoreError> {
        let mut examples = Examples::default().read(store, entries, &active.playbook).await?;
        examples.retain(|example| example.offer.is_some());
        for batch in batches(&examples, size) {
            let (batch, [impressions, acceptances]) = read_batch(store, batch, active).await?;
            add_batch(&mut self.propensity, batch, |stats, batch| accumulate(stats, &batch)).await?;
            if self.propensity.is_some() {
                let counts = self.weighted_counts.get_or_insert_default();
                counts[0] += impressions;
                counts[1] += acceptances;
            }
        }
        Ok(())
    }

    async fn add_trials(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        (playbook, window_ms): (&Playbook, i64),
        size: usize,
    ) -> Result<(), StoreError> {
        let levels = trials::Trials::default().levels(store, entries).await?;
        for batch in batches(&levels, size) {
            let batch = trials::Trials::default().read(store, batch, playbook, window_ms).await?;
            add_batch(&mut self.effects, batch, OnlineUplift::add).await?;
        }
        Ok(())
    }
}

impl Checkpoint {
    /// Deletes all earlier checkpoints, including any that an interrupted learner left behind.
    pub async fn delete_earlier(&self, store: &dyn Store) -> Result<(), StoreError> {
        store.delete_partition(PARTITION, self.version - 1).await
    }
}

async fn add_batch<S: Default + Send + 'static, E: Send + 'static>(
    stats: &mut Option<S>,
    batch: Vec<E>,
    add: fn(&mut S, Vec<E>),
) -> Result<(), StoreError> {
    if stats.is_some() || batch.len() >= FIRST_BATCH_MIN {
        let mut updated = stats.take().unwrap_or_default();
        let work = move || {
            add(&mut updated, batch);
            updated
        };
        *stats = Some(run_blocking(work).await?);
    }
    Ok(())
}

/// Batches of equal size, at most `size`.
fn batches<T>(examples: &[T], size: usize) -> std::slice::Chunks<'_, T> {
    examples.chunks(examples.len().div_ceil(examples.len().div_ceil(size).max(1)).max(1))
}

/// The first hour that may still get responses.
fn first_open_hour(now_ms: i64) -> i64 {
    (now_ms - SETTLE_DELAY_MS).div_euclid(HOUR_MS)
}
