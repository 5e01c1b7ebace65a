//! Sends facts to one receiver in order, and advances the feed's position when they are acknowledged.
//!
//! An unavailable receiver is retried with backoff. After a permanent rejection the batch shrinks until the first rejected fact
//! is isolated; the feed then stops for an operator. Only one batch is in memory. If another writer moves the position, the
//! sender restarts from there.

mod parquet_files;

use crate::delivery::{Delivery, FactLine, FeedAttempt, PostForm};
use crate::feed_state;
use crate::feed_state::{FeedFailure, FeedState};
use crate::hubs::Hub;
use crate::metrics;
use crate::reader::{FactReadError, FactReader};
use actors::serving::options::Clock;
use node_api::fact::{FactFilter, FactPosition};
use node_outbound::transport::Transport;
use node_runtime::jobs::JobContext;
use node_runtime::routing::NodeState;
use node_runtime::store::kv::{Document, Revision};
use parking_lot::Mutex;
use playbook::base::timestamp::Timestamp;
use playbook::{Destination, Feed};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// Turns read from the store at once.
const TURNS_AT_ONCE: usize = 250;
/// Facts of a batch at most.
const FACTS_MAX: usize = 500;
/// Bytes of a batch, but for a single fact that is larger: many servers take no body of more than a megabyte.
const BYTES_MAX: usize = 512 << 10;
/// How often a feed that waits looks whether somebody has moved it.
const STATE_EVERY: Duration = Duration::from_secs(1);
/// How often a position is kept that moved over facts nobody wants.
const KEEP_EVERY: Duration = Duration::from_secs(60);

/// Held while a file gets facts that were read, and while a customer is erased from files: what was read before the erasure is in the file
/// by then, and what is read later names nobody.
pub static WRITING_FILES: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Since when the first fact has waited that the receiver has not taken.
pub type WaitingSince = Arc<Mutex<Option<Timestamp>>>;

/// What a feed works with.
pub struct FeedSender {
    /// To whom, and how patiently.
    pub feed: Arc<Feed>,
    /// The log that this sender reads, if the feed is parallel.
    pub log: Option<u32>,
    /// The count of all replays, as this node has last read it.
    pub replays: Arc<AtomicU64>,
    /// The hub, if a client registered this feed. Facts are then sent as notifications.
    pub hub: Option<Hub>,
    /// The job that sends it, with the epoch of the feed's owner: this node.
    pub job: JobContext,
    /// Has the facts, and the feed's state.
    pub store: Arc<dyn Store>,
    /// This node, with its playbook.
    pub node: Arc<NodeState>,
    pub clock: Clock,
    /// The way out.
    pub transport: Arc<Transport>,
    /// For the metric.
    pub waiting_since: WaitingSince,
}

/// Why sending from one position has ended.
enum Interruption {
    /// Somebody else has moved the feed.
    Moved,
    /// A failure of the node itself, such as an unavailable store.
    Troubled(String),
    /// Only an operator can help.
    Stopped(String),
}

impl From<StoreError> for Interruption {
    fn from(error: StoreError) -> Self {
        Interruption::Troubled(error.to_string())
    }
}

impl From<FactReadError> for Interruption {
    fn from(error: FactReadError) -> Self {
        match error {
            FactReadError::Store(error) => error.into(),
            FactReadError::Expired => Interruption::Stopped(format!("{error}; replay with --from-start")),
            FactReadError::Damaged(error) => Interruption::Stopped(error.to_string()),
        }
    }
}

impl FeedSender {
    /// Sends until it is dropped.
    pub async fn run(&self) {
        let mut pause = self.pause();
        loop {
            let Err(why) = self.send_from_stored(&mut pause).await;
            match why {
                Interruption::Moved => {
                    info!(feed = %self.feed.id, "a feed continues from another position");
                    pause = self.pause();
                }
                Interruption::Troubled(error) | Interruption::Stopped(error) => {
                    warn!(feed = %self.feed.id, error, "a feed can't continue for now");
                    sleep(pause.next()).await;
                }
            }
        }
    }

    async fn send_from_stored(&self, pause: &mut GrowingPause) -> Result<Infallible, Interruption> {
        let replays = self.replays.load(Ordering::Acquire);
        let (state, revision) = feed_state::read(&*self.store, &self.feed.id, self.log).await?;
        let mut run = FeedRun {
            sender: self,
            reader: self.reader(None),
            known: KnownState { revision, state },
            batch: Vec::new(),
            facts_max: FACTS_MAX,
            attempts: 0,
            is_at_end: false,
            replays,
            kept_at: Instant::now(),
        };
        let ended = match (&self.feed.destination, self.feed.parquet_every_ms) {
            (Destination::File { path }, Some(every_ms)) => run.write_files(path, every_ms, pause).await,
            _ => run.send_on(pause).await,
        };
        match ended {
            Err(Interruption::Stopped(error)) => run.stand_still(error).await,
            ended => ended,
        }
    }

    fn document(&self) -> Document<'_, FeedState> {
        feed_state::document(&*self.store, &self.feed.id, self.log)
    }

    fn reader(&self, position: Option<FactPosition>) -> FactReader {
        FactReader::new(Arc::clone(&self.store), position, FactFilter::from_names(&self.feed.kinds()))
            .of_log(self.log)
            .reporting_to(&self.job, &self.clock)
    }

    /// One attempt. Marks the facts that the receiver accepted.
    pub(super) async fn deliver(&self, facts: &mut [FactLine], number: u32) -> Delivery {
        let form = if self.hub.is_some() { PostForm::Notifications } else { PostForm::Lines };
        let attempt =
            FeedAttempt { feed: &self.feed, form, epoch: self.job.epoch(), number, now: (self.clock)() };
        attempt.deliver(&self.transport, facts).await
    }

    pub(super) fn pause(&self) -> GrowingPause {
        GrowingPause::new(self.feed.retry_first_ms, self.feed.retry_max_ms)
    }
}

/// The state as this node has read or written it last.
struct KnownState {
    revision: Revision,
    state: FeedState,
}

/// The way from one stored position on.
struct FeedRun<'a> {
    sender: &'a FeedSender,
    reader: FactReader,
    known: KnownState,
    /// Facts that were read and not taken yet.
    batch: Vec<FactLine>,
    /// So many of them are sent together.
    facts_max: usize,
    /// With this batch.
    attempts: u32,
    /// Whether there was nothing more to read.
    is_at_end: bool,
    /// The count of replays when the state was last read.
    replays: u64,
    kept_at: Instant,
}

impl FeedRun<'_> {
    async fn send_on(&mut self, pause: &mut GrowingPause) -> Result<Infallible, Interruption> {
        self.begin_at_stored()?;
        loop {
            let writing = match self.sender.feed.destination {
                Destination::File { .. } => Some(WRITING_FILES.lock().await),
                _ => None,
            };
            if writing.is_some() && !self.batch.is_empty() {
                // A customer may have been erased since these were read.
                self.begin_at_stored()?;
            }
            if self.batch.is_empty() {
                self.read_on().await?;
            }
            self.note_waiting();
            if self.batch.is_empty() {
                drop(writing);
                self.look_around().await?;
                continue;
            }
            let delivery = self.deliver().await;
            drop(writing);
            self.keep_taken().await?;
            match delivery {
                Delivery::Taken => {
                    self.facts_max = (self.facts_max * 2).min(FACTS_MAX);
                    *pause = self.sender.pause();
                    // Lets facts gather: each batch costs a compare-and-set of the position.
                    if self.batch.is_empty() && self.reader.is_at_end() {
                        self.look_around().await?;
                    }
                }
                Delivery::Refused { count, .. } if count > 1 => self.facts_max = count / 2,
                Delivery::Refused { why, .. } => return Err(Interruption::Stopped(self.refusal(&why))),
                Delivery::Later { why, not_before } => {
                    self.record_failure(why, false).await?;
                    let asked_ms = not_before.map_or(0, |until| until.since_ms((self.sender.clock)()));
                    let asked = Duration::from_millis(u64::try_from(asked_ms).unwrap_or(0));
                    self.wait(pause.next().max(asked)).await?;
                }
            }
        }
    }

    fn begin_at_stored(&mut self) -> Result<(), Interruption> {
        let position = self.known.state.position().map_err(Interruption::Stopped)?;
        let position = self.sender.hub.as_ref().map_or(position, |hub| hub.resume_at(position));
        (self.reader, self.batch) = (self.sender.reader(position), Vec::new());
        Ok(())
    }

    /// Reads the next facts that fit into a batch.
    async fn read_on(&mut self) -> Result<(), Interruption> {
        let facts = self.reader.read_on(TURNS_AT_ONCE, FACTS_MAX).await?;
        self.is_at_end = self.reader.is_at_end();
        self.attempts = 0;
        let mut bytes = 0;
        for fact in &facts {
            let line = self.sender.hub.as_ref().map_or_else(|| FactLine::of(fact), |hub| hub.line(fact));
            let line = line.map_err(|error| Interruption::Stopped(error.to_string()))?;
            bytes += line.json.len();
            if let Some(last) = self.batch.last().filter(|_| bytes > BYTES_MAX) {
                self.reader = self.sender.reader(FactPosition::parse(&last.position).ok());
                break;
            }
            self.batch.push(line);
        }
        Ok(())
    }

    /// With nothing to send.
    async fn look_around(&mut self) -> Result<(), Interruption> {
        if self.kept_at.elapsed() >= KEEP_EVERY && self.known.state.writing.is_none() {
            self.kept_at = Instant::now();
            self.keep(FeedState::after(self.reader.position())).await?;
        }
        self.check_unmoved().await?;
        if self.is_at_end {
            self.sender.job.idle().await;
        }
        Ok(())
    }

    /// Tries the first facts of the batch.
    async fn deliver(&mut self) -> Delivery {
        self.attempts += 1;
        let count = self.batch.len().min(self.facts_max);
        self.sender.deliver(&mut self.batch[..count], self.attempts).await
    }

    /// Moves the position behind all facts that were taken, up to the first that was not.
    async fn keep_taken(&mut self) -> Result<(), Interruption> {
        let count = self.batch.iter().take_while(|fact| fact.is_taken).count();
        let Some(last) = self.batch.drain(..count).next_back() else { return Ok(()) };
        if self.known.state.trouble.is_some() {
            info!(feed = %self.sender.feed.id, "a feed's receiver is accepting facts again");
        }
        metrics::count_feed_facts(&self.sender.feed.id, count);
        self.note_waiting();
        self.keep(FeedState { after: Some(last.position), ..FeedState::default() }).await
    }

    /// Keeps a state. Tries until the store answers: to send the facts once more would help nobody.
    async fn keep(&mut self, state: FeedState) -> Result<(), Interruption> {
        let state = FeedState { origin: self.known.state.origin.clone(), ..state };
        let mut pause = self.sender.pause();
        loop {
            match self.sender.document().replace(&mut self.known.revision, &state).await {
                Ok(true) => break,
                Ok(false) => return Err(Interruption::Moved),
                Err(error) => {
                    warn!(feed = %self.sender.feed.id, %error, "could not store a feed's position");
                    sleep(pause.next()).await;
                }
            }
        }
        self.known.state = state;
        Ok(())
    }

    /// Stores why the feed is stalled, so that every node can report it.
    async fn record_failure(&mut self, error: String, is_stopped: bool) -> Result<(), Interruption> {
        let known = self.known.state.trouble.as_ref();
        if known.is_some_and(|known| known.error == error && known.is_stopped == is_stopped) {
            return Ok(());
        }
        let feed = &self.sender.feed.id;
        if is_stopped {
            warn!(%feed, error, "a feed has stopped: see `rapport feed list`");
        } else if known.is_none() {
            warn!(%feed, error, "a feed's receiver is not accepting facts");
        }
        let since_ms = known.map_or_else(|| (self.sender.clock)().ms(), |known| known.since_ms);
        let trouble = Some(FeedFailure { error, since_ms, is_stopped });
        self.keep(FeedState { trouble, ..self.known.state.clone() }).await
    }

    /// Says which fact it is, and how to go on.
    fn refusal(&self, why: &str) -> String {
        let position = self.batch.first().map_or("", |fact| &fact.position);
        format!(
            "{why} to the fact at {position}. Correct the receiver and replay from the feed's position, or \
             skip this fact with --after {position}"
        )
    }

    /// Waits, unless somebody moves the feed.
    async fn wait(&mut self, pause: Duration) -> Result<(), Interruption> {
        let until = Instant::now() + pause;
        while Instant::now() < until {
            sleep(until.saturating_duration_since(Instant::now()).min(STATE_EVERY)).await;
            self.check_unmoved().await?;
        }
        Ok(())
    }

    /// Waits until somebody says where to go on.
    async fn stand_still(&mut self, error: String) -> Result<Infallible, Interruption> {
        self.record_failure(error, true).await?;
        loop {
            self.wait(STATE_EVERY).await?;
        }
    }

    /// Reads the state only after a replay. Another sender is noticed when a position is stored.
    async fn check_unmoved(&mut self) -> Result<(), Interruption> {
        let FeedSender { store, feed, log, replays, job, .. } = self.sender;
        let replays = replays.load(Ordering::Acquire);
        if std::mem::replace(&mut self.replays, replays) == replays && !job.is_awaited() {
            return Ok(());
        }
        let (state, revision) = feed_state::read(&**store, &feed.id, *log).await?;
        let is_same = revision == self.known.revision && state.origin == self.known.state.origin;
        if is_same { Ok(()) } else { Err(Interruption::Moved) }
    }

    fn note_waiting(&self) {
        let since = self
            .batch
            .first()
            .map(|fact| fact.at)
            .or_else(|| self.reader.stalled_since((self.sender.clock)()));
        *self.sender.waiting_since.lock() = since;
    }
}

/// Pauses that double up to a bound.
pub(super) struct GrowingPause {
    next_ms: u64,
    most_ms: u64,
}

impl GrowingPause {
    fn new(first_ms: i64, most_ms: i64) -> Self {
        let [next_ms, most_ms] = [first_ms, most_ms].map(|ms| u64::try_from(ms).unwrap_or(1));
        GrowingPause { next_ms, most_ms }
    }

    pub(super) fn next(&mut self) -> Duration {
        let pause = Duration::from_millis(self.next_ms);
        self.next_ms = (self.next_ms * 2).min(self.most_ms);
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_their_bound() {
        let mut pause = GrowingPause::new(1_000, 5_000);
        let told: Vec<u64> = (0..5).map(|_| pause.next().as_secs()).collect();
        assert_eq!(told, [1, 2, 4, 5, 5]);
    }
}
