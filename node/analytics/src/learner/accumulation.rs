//! Adds each matured example of the sample to the models' sums, once, and stores the sums for the next learner.
//!
//! Examples are added by whole hours. The sums are stored together with the next hour to add, and take effect with one compare-and-set
//! of the learner's record. So a successor repeats exactly the work that was not stored.

use super::examples::{Examples, read_batch};
use super::sample::{Backlog, Entry, Stratum};
use super::{apart, trials};
use crate::counting::progress::{Progress, for_each_row};
use engine::customer::results::LATE_OUTCOME_MS;
use learning::active::PlaybookState;
use learning::interactions::accumulate;
use learning::regression::OnlineRegression;
use learning::sampling::batch_size;
use learning::uplift::OnlineUplift;
use playbook::base::msgpack;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use storage::{Row, RowRange, Store, StoreError};
use tracing::warn;

const PARTITION: &str = "learner/sums";
const ROW_BYTES: usize = 256 * 1_024;
/// An hour is added this long after its end, when its last responses are in the log.
const SETTLED_MS: i64 = 5 * MINUTE_MS;
/// The sums are stored after at most this many steps of an hour or a batch, so that a backlog does not delay the next table.
const STEPS_MAX: usize = 6;
/// The first batch chooses the bins. It is skipped if fewer of its examples can still be read.
const FIRST_BATCH_MIN: usize = 400;

/// What has been learned so far. A model has no sums until its first batch is full.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Accumulated {
    pub propensity: Option<OnlineRegression>,
    pub effects: Option<OnlineUplift>,
    /// The next hour to add: in which impressions matured, and in which trials began.
    next_hours: [i64; 2],
    /// The hour before which nothing more is due.
    #[serde(skip)]
    checked_hour: i64,
}

/// Where the sums are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// Of their rows; higher than that of any earlier checkpoint.
    version: i64,
    /// SHA-256 of their bytes.
    id: Name,
}

impl Accumulated {
    /// Reads the sums. Damaged ones are rebuilt from the sample.
    pub async fn load(store: &dyn Store, checkpoint: Option<&Checkpoint>) -> Result<Accumulated, StoreError> {
        let Some(Checkpoint { id, .. }) = checkpoint.cloned() else { return Ok(Accumulated::default()) };
        let (mut bytes, end) = (Vec::new(), format!("{id}0"));
        let range = RowRange { from: &id, to: Some(&end), limit: 8, ..RowRange::all(PARTITION) };
        for_each_row(store, range, &mut |row| {
            bytes.extend(row.value);
            Ok(())
        })
        .await?;
        let sums = apart(move || {
            msgpack::from_slice::<Accumulated>(&bytes).ok().filter(|_| learning::content_id(&bytes) == id)
        });
        Ok(sums.await?.unwrap_or_else(|| {
            warn!("the learner's sums can't be read and will be rebuilt from the sample");
            Accumulated::default()
        }))
    }

    /// Stores the sums beside those of the `last` checkpoint.
    pub async fn store(
        &self,
        store: &dyn Store,
        last: Option<&Checkpoint>,
        now: Timestamp,
    ) -> Result<Checkpoint, StoreError> {
        let sums = self.clone();
        let encode = move || {
            let bytes = msgpack::to_vec_named(&sums);
            (learning::content_id(&bytes), bytes)
        };
        let (id, bytes) = apart(encode).await?;
        let version = (now.ms() * 1_000).max(last.map_or(0, |last| last.version) + 1);
        for (ix, value) in bytes.chunks(ROW_BYTES).enumerate() {
            let (partition, key) = (PARTITION.to_owned(), format!("{id}/{ix:04}"));
            store
                .write_rows(
                    vec![Row { partition, key, version, value: value.to_vec(), expires_at_ms: None }],
                    now.ms(),
                )
                .await?;
        }
        Ok(Checkpoint { version, id })
    }

    /// Drops the sums of tags that may no longer be learned from. Returns whether there were any.
    pub fn retain_learnable(&mut self, playbook: &Playbook) -> bool {
        let is_kept = |tag| playbook.is_learnable(tag);
        self.propensity.as_mut().is_some_and(|sums| sums.retain_tags(&is_kept))
            | self.effects.as_mut().is_some_and(|sums| sums.retain_tags(&is_kept))
    }

    /// Whether an hour may be waiting to be added.
    pub fn is_behind(&self, now: Timestamp) -> bool {
        self.checked_hour < settled_hour(now.ms())
    }

    /// Adds the hours that are due, and returns whether there were any. After an error, load the sums again.
    pub async fn advance(
        &mut self,
        store: &dyn Store,
        active: &PlaybookState,
        now: Timestamp,
    ) -> Result<bool, StoreError> {
        let playbook = &*active.playbook;
        // An impression must not be added before its acceptance is in the sample.
        let (logs, progress) = (store.fact_logs().await?, Progress::read_for_totals(store).await?);
        let positions = logs.iter().map(|info| (progress.position(info.log).unwrap_or(0), info.last_us));
        let counted_ms = positions
            .filter(|(at_us, last_us)| at_us < last_us)
            .fold(now.ms(), |until, (at_us, _)| until.min(at_us / 1_000));
        let size = batch_size(playbook.tags.values().filter(|tag| tag.is_learnable()).count());
        let (backlog, first_hours) = (Backlog::read(store, now).await?, self.next_hours);
        for _ in 0..STEPS_MAX {
            let [impressions, trials] = self.next_hours;
            let hours = impressions..settled_hour(counted_ms);
            if let Some(hours) = backlog.next_step(Stratum::Decisions, hours, size, self.propensity.is_some())
            {
                let entries = backlog.entries(store, Stratum::Decisions, &hours).await?;
                self.add_impressions(store, &entries, active, size).await?;
                self.next_hours[0] = hours.end;
            }
            if let Some(window_ms) = playbook.objective.window_ms() {
                let hours = trials..settled_hour(counted_ms - window_ms - LATE_OUTCOME_MS);
                if let Some(hours) = backlog.next_step(Stratum::Treated, hours, size, self.effects.is_some())
                {
                    let entries = backlog.entries(store, Stratum::Treated, &hours).await?;
                    self.add_trials(store, &entries, (playbook, window_ms), size).await?;
                    self.next_hours[1] = hours.end;
                }
            }
            if self.next_hours == [impressions, trials] {
                self.checked_hour = settled_hour(counted_ms);
                break;
            }
        }
        Ok(self.next_hours != first_hours)
    }

    async fn add_impressions(
        &mut self,
        store: &dyn Store,
        entries: &[Entry],
        active: &PlaybookState,
        size: usize,
    ) -> Result<(), StoreError> {
        let examples = Examples::default().read(store, entries, &active.playbook).await?;
        for batch in batches(&examples, size) {
            let batch = read_batch(store, batch, active).await?;
            add_batch(&mut self.propensity, batch, |sums, batch| accumulate(sums, &batch)).await?;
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
    /// Deletes all earlier sums, including those that an interrupted learner left behind.
    pub async fn delete_earlier(&self, store: &dyn Store) -> Result<(), StoreError> {
        store.delete_partition(PARTITION, self.version - 1).await
    }
}

async fn add_batch<S: Default + Send + 'static, E: Send + 'static>(
    sums: &mut Option<S>,
    batch: Vec<E>,
    add: fn(&mut S, Vec<E>),
) -> Result<(), StoreError> {
    if sums.is_some() || batch.len() >= FIRST_BATCH_MIN {
        let mut own = sums.take().unwrap_or_default();
        let work = move || {
            add(&mut own, batch);
            own
        };
        *sums = Some(apart(work).await?);
    }
    Ok(())
}

/// Batches of equal size, at most `size`.
fn batches<T>(all: &[T], size: usize) -> std::slice::Chunks<'_, T> {
    all.chunks(all.len().div_ceil(all.len().div_ceil(size).max(1)).max(1))
}

/// The first hour that may still get responses.
fn settled_hour(now_ms: i64) -> i64 {
    (now_ms - SETTLED_MS).div_euclid(HOUR_MS)
}
