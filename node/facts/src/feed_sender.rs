//! Sends facts to one receiver in order, and advances the feed's position when they are acknowledged.
//!
//! An unavailable receiver is retried with backoff. After a permanent rejection the batch shrinks until the first rejected fact
//! is isolated; the feed then stops for an operator. The next turns are read while a batch is sent. If another writer moves the position, the
//! sender restarts from there.

mod parquet_files;

use crate::delivery::{DeliveryOutcome, FactLine, FeedAttempt, WebhookFormat};
use crate::feed_state;
use crate::feed_state::{FeedFailure, FeedState};
use crate::hubs::Hub;
use crate::metrics;
use crate::reader::{FactReadError, FactReader};
use node_api::fact::{FactFilter, FactPosition};
use node_outbound::transport::Transport;
use node_runtime::jobs::JobContext;
use node_runtime::store::kv::{Document, Revision};
use node_web::Core;
use node_web::file_erasure::FILE_WRITE_LOCK;
use parking_lot::Mutex;
use playbook::base::timestamp::Timestamp;
use playbook::{Destination, Feed};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use storage::StoreError;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

const TURNS_PER_READ: usize = 1_000;
/// The maximum number of facts in a read, and so in most batches.
const FACTS_MAX: usize = 500;
/// The maximum size of a batch, unless a single fact is larger. Many servers reject bodies of more than a megabyte.
const BYTES_MAX: usize = 512 << 10;
/// A batch for Kafka may be this many times as large, because each partition gets only a share of it, in a request of its own.
const KAFKA_READS_PER_BATCH: usize = 10;
/// How often a waiting feed checks whether its position was changed.
const STATE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often the position is saved while the reader only skips unwanted facts.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(60);

/// Sends one feed, or one log of a parallel feed.
pub struct FeedSender<'a> {
    pub core: &'a Core,
    /// The destination, timeout and retry settings.
    pub feed: Arc<Feed>,
    /// The log that this sender reads, if the feed is parallel.
    pub log: Option<u32>,
    /// The global replay counter, as this node last read it.
    pub replays: Arc<AtomicU64>,
    /// The hub, if a client registered this feed. Facts are then sent as notifications.
    pub hub: Option<Hub>,
    /// The job that runs this sender. It provides the owner's epoch.
    pub job: JobContext,
    pub transport: Arc<Transport>,
    /// The time of the oldest unacknowledged fact. Read by the lag metric.
    pub waiting_since: Mutex<Option<Timestamp>>,
}

/// The reason that a run from a stored position ended.
enum Interruption {
    /// Another writer changed the feed's position.
    PositionChanged,
    /// A failure of the node itself, such as an unavailable store.
    Transient(String),
    /// A permanent failure that needs an operator.
    Stopped(String),
}

impl From<StoreError> for Interruption {
    fn from(error: StoreError) -> Self {
        Interruption::Transient(error.to_string())
    }
}

impl From<FactReadError> for Interruption {
    fn from(error: FactReadError) -> Self {
        match error {
            FactReadError::Store(error) => error.into(),
            FactReadError::Expired => Interruption::Stopped(format!("{error}; replay with --from-start")),
            FactReadError::Corrupt(error) => Interruption::Stopped(error.to_string()),
        }
    }
}

impl FeedSender<'_> {
    /// Sends until the future is dropped.
    pub async fn run(&self) {
        let mut backoff = self.new_backoff();
        loop {
            let Err(interruption) = self.send_from_stored(&mut backoff).await;
            match interruption {
                Interruption::PositionChanged => {
                    info!(feed = %self.feed.id, "a feed continues from another position");
                    backoff = self.new_backoff();
                }
                Interruption::Transient(error) | Interruption::Stopped(error) => {
                    warn!(feed = %self.feed.id, error, "a feed can't continue for now");
                    sleep(backoff.next()).await;
                }
            }
        }
    }

    async fn send_from_stored(&self, backoff: &mut Backoff) -> Result<!, Interruption> {
        let replays = self.replays.load(Ordering::Acquire);
        let (state, revision) = feed_state::read(&*self.core.store, &self.feed.id, self.log).await?;
        let mut run = FeedRun {
            sender: self,
            reader: self.reader(None),
            stored: StoredState { revision, state },
            batch: Vec::new(),
            facts_max: self.reads_per_batch() * FACTS_MAX,
            attempts: 0,
            is_at_end: false,
            replays,
            checkpointed_at: Instant::now(),
        };
        let result = match (&self.feed.destination, self.feed.parquet_every_ms) {
            (Destination::File { path }, Some(every_ms)) => run.write_files(path, every_ms, backoff).await,
            _ => run.send_loop(backoff).await,
        };
        match result {
            Err(Interruption::Stopped(error)) => run.stop_until_replayed(error).await,
            result => result,
        }
    }

    fn reads_per_batch(&self) -> usize {
        if matches!(self.feed.destination, Destination::Kafka { .. }) { KAFKA_READS_PER_BATCH } else { 1 }
    }

    fn document(&self) -> Document<'_, FeedState> {
        feed_state::document(&*self.core.store, &self.feed.id, self.log)
    }

    fn reader(&self, position: Option<FactPosition>) -> FactReader {
        FactReader::new(
            Arc::clone(&self.core.store),
            position,
            FactFilter::from_names(&self.feed.kinds()),
            self.log,
        )
        .for_job(&self.job, &self.core.clock)
    }

    /// Makes one attempt, and marks the facts that the receiver accepted.
    pub(super) async fn deliver(&self, facts: &mut [FactLine], number: u32) -> DeliveryOutcome {
        let format = if self.hub.is_some() { WebhookFormat::Notifications } else { WebhookFormat::Lines };
        let now = (self.core.clock)();
        let attempt = FeedAttempt { feed: &self.feed, format, epoch: self.job.epoch(), number, now };
        attempt.deliver(&self.transport, facts).await
    }

    pub(super) fn new_backoff(&self) -> Backoff {
        Backoff::new(self.feed.retry_first_ms, self.feed.retry_max_ms)
    }
}

/// The feed's state as this node last read or wrote it.
struct StoredState {
    revision: Revision,
    state: FeedState,
}

/// An uninterrupted run of sending, starting at a stored position.
struct FeedRun<'a> {
    sender: &'a FeedSender<'a>,
    reader: FactReader,
    stored: StoredState,
    /// Facts that were read but not yet acknowledged.
    batch: Vec<FactLine>,
    /// The current limit on the facts sent in one attempt.
    facts_max: usize,
    /// The number of attempts for the current batch.
    attempts: u32,
    /// Whether there was nothing more to read.
    is_at_end: bool,
    /// The count of replays when the state was last read.
    replays: u64,
    checkpointed_at: Instant,
}

impl FeedRun<'_> {
    async fn send_loop(&mut self, backoff: &mut Backoff) -> Result<!, Interruption> {
        self.seek_to_stored_position()?;
        let mut erasure_passes = 0;
        loop {
            let file_guard = match self.sender.feed.destination {
                Destination::File { .. } => Some(FILE_WRITE_LOCK.lock().await),
                _ => None,
            };
            if let Some(passes) = file_guard.as_deref().filter(|passes| **passes != erasure_passes) {
                erasure_passes = *passes;
                self.discard_unsent()?;
            }
            if self.batch.is_empty() {
                self.fill_batch().await?;
            }
            self.update_waiting_since();
            if self.batch.is_empty() {
                drop(file_guard);
                self.idle().await?;
                continue;
            }
            let delivery = self.deliver().await;
            drop(file_guard);
            self.commit_acknowledged().await?;
            match delivery {
                DeliveryOutcome::Acknowledged => {
                    self.facts_max = (self.facts_max * 2).min(self.sender.reads_per_batch() * FACTS_MAX);
                    *backoff = self.sender.new_backoff();
                    self.attempts = 0;
                    // Let facts accumulate, because each batch costs a compare-and-set of the position.
                    if self.batch.is_empty() && self.reader.is_at_end() {
                        self.idle().await?;
                    }
                }
                DeliveryOutcome::Refused { count, .. } if count > 1 => self.facts_max = count / 2,
                DeliveryOutcome::Refused { reason, .. } => {
                    return Err(Interruption::Stopped(self.rejection_message(&reason)));
                }
                DeliveryOutcome::RetryLater { reason, not_before } => {
                    // The outage may be long, and customers may be erased meanwhile.
                    if let Some(last) = self.batch.last() {
                        self.reader = self.sender.reader(FactPosition::parse(&last.position).ok());
                    }
                    self.record_failure(reason, false).await?;
                    let retry_after_ms =
                        not_before.map_or(0, |until| until.since_ms((self.sender.core.clock)()));
                    let retry_after = Duration::from_millis(u64::try_from(retry_after_ms).unwrap_or(0));
                    self.wait(backoff.next().max(retry_after)).await?;
                }
            }
        }
    }

    fn seek_to_stored_position(&mut self) -> Result<(), Interruption> {
        let position = self.stored.state.position().map_err(Interruption::Stopped)?;
        let position = self.sender.hub.as_ref().map_or(position, |hub| hub.resume_at(position));
        (self.reader, self.batch) = (self.sender.reader(position), Vec::new());
        Ok(())
    }

    /// Makes the reader read again what it has not sent, since a customer may have been erased.
    fn discard_unsent(&mut self) -> Result<(), Interruption> {
        if !self.batch.is_empty() {
            return self.seek_to_stored_position();
        }

        self.reader = self.sender.reader(self.reader.position());
        Ok(())
    }

    /// Reads the next facts, which are about a batch.
    async fn fill_batch(&mut self) -> Result<(), Interruption> {
        self.attempts = 0;
        let reads = self.sender.reads_per_batch();
        let mut bytes = 0;
        for _ in 0..reads {
            let facts = match self.reader.read_next(TURNS_PER_READ, FACTS_MAX).await {
                Ok(facts) => facts,
                Err(error) if self.batch.is_empty() => return Err(error.into()),
                // Send the facts before the failure first. The next read meets it again.
                Err(_) => break,
            };
            self.is_at_end = self.reader.is_at_end();

            for fact in &facts {
                let line =
                    self.sender.hub.as_ref().map_or_else(|| FactLine::from_fact(fact), |hub| hub.line(fact));
                let line = line.map_err(|error| Interruption::Stopped(error.to_string()))?;
                bytes += line.json.len();
                self.batch.push(line);
            }
            if self.is_at_end || bytes > reads * BYTES_MAX {
                break;
            }
        }
        Ok(())
    }

    /// With nothing to send: saves the position periodically, checks for a replay, and waits for new facts.
    async fn idle(&mut self) -> Result<(), Interruption> {
        if self.checkpointed_at.elapsed() >= CHECKPOINT_INTERVAL
            && self.stored.state.pending_file_facts.is_none()
        {
            self.checkpointed_at = Instant::now();
            self.save_state(FeedState::after(self.reader.position())).await?;
        }
        self.check_position_unchanged().await?;
        if self.is_at_end {
            self.sender.job.idle().await;
        }
        Ok(())
    }

    /// Attempts to deliver as many facts of the batch as its limits allow.
    async fn deliver(&mut self) -> DeliveryOutcome {
        self.attempts += 1;
        let bytes_max = self.sender.reads_per_batch() * BYTES_MAX;
        let mut bytes = 0;
        let fitting = self.batch.iter().take(self.facts_max).take_while(|fact| {
            bytes += fact.json.len();
            bytes <= bytes_max
        });
        let count = fitting.count().max(1);

        let delivery = self.sender.deliver(&mut self.batch[..count], self.attempts);
        tokio::join!(delivery, self.reader.prefetch(TURNS_PER_READ)).0
    }

    /// Advances the stored position past the acknowledged prefix of the batch.
    async fn commit_acknowledged(&mut self) -> Result<(), Interruption> {
        let count = self.batch.iter().take_while(|fact| fact.is_acknowledged).count();
        let Some(last) = self.batch.drain(..count).next_back() else { return Ok(()) };
        if self.stored.state.failure.is_some() {
            info!(feed = %self.sender.feed.id, "a feed's receiver is accepting facts again");
        }
        metrics::count_feed_facts(&self.sender.feed.id, count);
        self.update_waiting_since();
        self.save_state(FeedState { after: Some(last.position), ..FeedState::default() }).await
    }

    /// Saves the state, retrying until the store responds, because giving up would only resend the facts.
    async fn save_state(&mut self, state: FeedState) -> Result<(), Interruption> {
        let state = FeedState { origin: self.stored.state.origin.clone(), ..state };
        let mut backoff = self.sender.new_backoff();
        loop {
            match self.sender.document().replace(&mut self.stored.revision, &state).await {
                Ok(true) => break,
                Ok(false) => return Err(Interruption::PositionChanged),
                Err(error) => {
                    warn!(feed = %self.sender.feed.id, %error, "could not store a feed's position");
                    sleep(backoff.next()).await;
                }
            }
        }
        self.stored.state = state;
        Ok(())
    }

    /// Stores why the feed is stalled, so that every node can report it.
    async fn record_failure(&mut self, error: String, is_stopped: bool) -> Result<(), Interruption> {
        let previous = self.stored.state.failure.as_ref();
        if previous.is_some_and(|previous| previous.error == error && previous.is_stopped == is_stopped) {
            return Ok(());
        }
        let feed = &self.sender.feed.id;
        if is_stopped {
            warn!(%feed, error, "a feed has stopped: see `rapport feed list`");
        } else if previous.is_none() {
            warn!(%feed, error, "a feed's receiver is not accepting facts");
        }
        let since_ms = previous.map_or_else(|| (self.sender.core.clock)().ms(), |previous| previous.since_ms);
        let failure = Some(FeedFailure { error, since_ms, is_stopped });
        self.save_state(FeedState { failure, ..self.stored.state.clone() }).await
    }

    /// The error message for a rejected fact, with its position and the ways to recover.
    fn rejection_message(&self, reason: &str) -> String {
        let position = self.batch.first().map_or("", |fact| &fact.position);
        format!(
            "{reason} to the fact at {position}. Correct the receiver and replay from the feed's position, or \
             skip this fact with --after {position}"
        )
    }

    /// Sleeps, but returns early with an error if the feed's position is changed.
    async fn wait(&mut self, delay: Duration) -> Result<(), Interruption> {
        let until = Instant::now() + delay;
        while Instant::now() < until {
            sleep(until.saturating_duration_since(Instant::now()).min(STATE_POLL_INTERVAL)).await;
            self.check_position_unchanged().await?;
        }
        Ok(())
    }

    /// Marks the feed as stopped, and waits until an operator sets its position.
    async fn stop_until_replayed(&mut self, error: String) -> Result<!, Interruption> {
        self.record_failure(error, true).await?;
        loop {
            self.wait(STATE_POLL_INTERVAL).await?;
        }
    }

    /// Fails if the stored position has changed. The state is reread only after a replay; a concurrent sender is detected when saving a
    /// position.
    async fn check_position_unchanged(&mut self) -> Result<(), Interruption> {
        let FeedSender { core, feed, log, replays, job, .. } = self.sender;
        let replays = replays.load(Ordering::Acquire);
        if std::mem::replace(&mut self.replays, replays) == replays && !job.is_awaited() {
            return Ok(());
        }
        let (state, revision) = feed_state::read(&*core.store, &feed.id, *log).await?;
        let is_same = revision == self.stored.revision && state.origin == self.stored.state.origin;
        if is_same { Ok(()) } else { Err(Interruption::PositionChanged) }
    }

    fn update_waiting_since(&self) {
        let since = self
            .batch
            .first()
            .map(|fact| fact.at)
            .or_else(|| self.reader.stalled_since((self.sender.core.clock)()));
        *self.sender.waiting_since.lock() = since;
    }
}

/// Exponential backoff with an upper bound.
pub(super) struct Backoff {
    next_ms: u64,
    max_ms: u64,
}

impl Backoff {
    fn new(first_ms: i64, max_ms: i64) -> Self {
        let [next_ms, max_ms] = [first_ms, max_ms].map(|ms| u64::try_from(ms).unwrap_or(1));
        Backoff { next_ms, max_ms }
    }

    pub(super) fn next(&mut self) -> Duration {
        let delay = Duration::from_millis(self.next_ms);
        self.next_ms = (self.next_ms * 2).min(self.max_ms);
        delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_its_maximum() {
        let mut backoff = Backoff::new(1_000, 5_000);
        let delays: Vec<u64> = (0..5).map(|_| backoff.next().as_secs()).collect();
        assert_eq!(delays, [1, 2, 4, 5, 5]);
    }
}
