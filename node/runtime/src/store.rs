//! The store of this node: opened, its shards claimed and held, old rows purged, closed.
//!
//! The embedded store belongs to the node that has its directory. A store over CQL is shared: its shards are
//! claimed at the servers ([`claim`]). Leaves out what is stored.
//!
//! Reading order: the store itself (here), who owns its shards ([`claim`]), the data directory beside a
//! shared store (`data_dir`), what is removed by age ([`retention`]), the shared fact log
//! ([`fact_log`]), shared documents ([`kv`]), and what an operator does while no node runs ([`offline`]).

pub mod claim;
mod data_dir;
pub mod retention;
pub(crate) mod fact_log;
pub mod kv;
pub mod partial;
pub mod secret_key;
pub mod model_tables;
pub mod offline;
pub mod status_rows;

use crate::error::NodeError;
use crate::jobs::{Job, Jobs, StopPhase};
use crate::options::{NodeOptions, StoreKind};
use crate::routing::Router;
use crate::start_wait::StartWait;
use actors::serving::options::Clock;
use data_dir::DataDirectory;
use std::sync::Arc;
use std::time::Duration;
use storage::{Embedded, EmbeddedOptions, Scylla, Store, StoreError};
use tracing::warn;

/// The record with the API tokens. It goes with the customers when they are copied: a store that asks for tokens does so everywhere.
pub const ACCESS_KEY: &str = "access";

/// Clocks that differ by more than this were not set by the same time service, milliseconds.
const CLOCKS_APART_MS: u64 = 5_000;

/// How often the embedded store is asked whether it takes writes.
const CHECK_DISK_EVERY: Duration = Duration::from_secs(1);

/// Pages of the embedded store in memory at least: the upper levels of its tree for ten million customers, and the pages of a commit.
const CACHE_BYTES_MIN: usize = 8 << 20;

/// The store that the options name, opened.
pub enum NodeStore {
    /// SQLite in the data directory.
    Embedded(Arc<Embedded>),
    /// Over CQL, shared with other nodes. The data directory holds this node's name.
    Scylla {
        /// The connection.
        store: Arc<Scylla>,
        /// Locked while the node runs.
        directory: DataDirectory,
    },
    /// Opened and closed by the caller: see [`crate::environment::Environment`].
    Provided(Arc<dyn Store>),
}

impl NodeStore {
    /// Opens the store of the options. Waits for the servers of a shared one, and repeats its failed requests until
    /// [`NodeStore::note_started`].
    pub async fn open(options: &NodeOptions, wait: &StartWait) -> Result<NodeStore, NodeError> {
        match options.store {
            StoreKind::Embedded => {
                let dir = options.data_dir.clone();
                let embedded = embedded_options(options);
                let open = move || Embedded::open(&dir, embedded);
                let opened = tokio::task::spawn_blocking(open).await;
                Ok(NodeStore::Embedded(Arc::new(
                    opened.map_err(|error| NodeError::system("a thread", &error))??,
                )))
            }
            StoreKind::Scylla => {
                let directory = DataDirectory::lock(&options.data_dir, &options.node_id)?;
                let patience = Duration::from_secs(options.start_wait_s);
                let tell = |error: &StoreError| {
                    let (StoreError::Unavailable(why) | StoreError::MaybeApplied(why)) = error else {
                        return;
                    };
                    wait.note(&format!("the servers of the scylla store do not answer: {why}"));
                };
                let store = Scylla::connect_when_there(options.scylla_options(), patience, tell);
                let store = store.await.map_err(NodeError::Scylla)?;
                store.retry_for(patience);
                compare_clocks(&store).await;
                Ok(NodeStore::Scylla { store: Arc::new(store), directory })
            }
        }
    }

    /// From now on callers wait for the store's answers, so a request that fails is not repeated.
    pub fn note_started(&self) {
        self.over_cql().inspect(|store| store.retry_for(Duration::ZERO));
    }

    /// Says which store an error is from.
    pub fn error(&self, error: StoreError) -> NodeError {
        if self.over_cql().is_some() { NodeError::Scylla(error) } else { NodeError::Store(error) }
    }

    /// The embedded store, if it is one.
    pub fn embedded(&self) -> Option<Arc<Embedded>> {
        match self {
            NodeStore::Embedded(store) => Some(Arc::clone(store)),
            NodeStore::Scylla { .. } | NodeStore::Provided(_) => None,
        }
    }

    /// The store, for code that works with either.
    pub fn shared(&self) -> Arc<dyn Store> {
        match self {
            NodeStore::Embedded(store) => Arc::clone(store) as Arc<dyn Store>,
            NodeStore::Scylla { store, .. } => Arc::clone(store) as Arc<dyn Store>,
            NodeStore::Provided(store) => Arc::clone(store),
        }
    }

    /// The store over CQL, if it is one.
    pub fn over_cql(&self) -> Option<Arc<Scylla>> {
        match self {
            NodeStore::Embedded(_) | NodeStore::Provided(_) => None,
            NodeStore::Scylla { store, .. } => Some(Arc::clone(store)),
        }
    }

    /// Starts the jobs that maintain the store: purging expired rows, and checking that the disk takes writes or keeping the shared fact
    /// log readable.
    pub fn start_jobs(&self, jobs: &Jobs, router: &Arc<Router>, options: &NodeOptions, clock: &Clock) {
        retention::start_job(jobs, self, options.clone(), Arc::clone(clock));
        fact_log::start_jobs(jobs, &self.shared(), router, clock);
        crate::consumer::lag::start_job(jobs, self.shared(), Arc::clone(router), Arc::clone(clock));
        let (Some(store), router) = (self.embedded(), Arc::clone(router)) else { return };
        // Also while nobody writes: a node that is not ready gets no calls by which it could find out.
        let job = Job::periodic("disk_check", CHECK_DISK_EVERY).stops(StopPhase::AfterRequests);
        jobs.on_every_node(job, async move |_| {
            router.node().set_store_failure(match store.check_writes().await {
                Err(StoreError::Unavailable(why)) => Some(why),
                // A store that is busy takes writes.
                _ => None,
            });
            Ok(())
        });
    }

    /// Closes the store: what was acknowledged is kept.
    pub async fn close(self) -> Result<(), NodeError> {
        let NodeStore::Embedded(store) = self else { return Ok(()) };
        let closed = tokio::task::spawn_blocking(move || store.close()).await;
        Ok(closed.map_err(|error| NodeError::system("a thread", &error))??)
    }
}

/// A node that may keep few customers in memory keeps few pages of its store there as well: half as many bytes.
fn embedded_options(options: &NodeOptions) -> EmbeddedOptions {
    let defaults = EmbeddedOptions::default();
    let half = usize::try_from(options.resident_bytes_max / 2).unwrap_or(usize::MAX);
    let cache_bytes = half.clamp(CACHE_BYTES_MIN, defaults.cache_bytes);
    let changes_bytes_max = half.min(defaults.changes_bytes_max);
    EmbeddedOptions {
        free_bytes_min: options.free_disk_bytes_min,
        cache_bytes,
        changes_bytes_max,
        ..defaults
    }
}

/// Warns when this machine's clock and a server's are far apart: one of them is wrong. What is stored does
/// not mind, but caps, quiet hours and waits use our clock, and rows expire by the servers'.
async fn compare_clocks(store: &Scylla) {
    let clock = crate::clock::wall();
    let before_ms = clock().ms();
    match store.server_clock_ms().await {
        Ok(theirs_ms) => {
            if let Some(server_ahead_ms) = clock_difference_ms(before_ms, theirs_ms, clock().ms()) {
                warn!(
                    server_ahead_ms,
                    "the clocks of this machine and the CQL server differ: synchronise both with NTP; local \
                     times, waits and times to live are wrong until then"
                );
            }
        }
        Err(error) => warn!(%error, "could not compare the clock of the CQL server with ours"),
    }
}

/// How far ahead a clock is that was read between two looks at ours, if that is worth a warning.
fn clock_difference_ms(before_ms: i64, theirs_ms: i64, after_ms: i64) -> Option<i64> {
    let apart_ms = match theirs_ms < before_ms {
        true => theirs_ms - before_ms,
        false => (theirs_ms - after_ms).max(0),
    };
    (apart_ms.unsigned_abs() > CLOCKS_APART_MS).then_some(apart_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_node_keeps_few_pages_of_its_store_in_memory() {
        let check = |resident_bytes_max: u64, expected: usize| {
            let options = NodeOptions { resident_bytes_max, ..NodeOptions::default() };
            assert_eq!(embedded_options(&options).cache_bytes, expected, "{resident_bytes_max}");
        };
        check(1, 8 << 20);
        check(16 << 20, 8 << 20);
        check(24 << 20, 12 << 20);
        check(1 << 30, 16 << 20);
        check(u64::MAX, 16 << 20);
    }

    #[test]
    fn clocks_that_are_far_apart_are_noticed_and_a_slow_answer_is_not_taken_for_it() {
        let check = |before_ms: i64, theirs_ms: i64, after_ms: i64, expected: Option<i64>| {
            assert_eq!(
                clock_difference_ms(before_ms, theirs_ms, after_ms),
                expected,
                "{before_ms} {theirs_ms} {after_ms}"
            );
        };
        check(100_000, 100_000, 100_001, None);
        check(100_000, 104_999, 100_000, None);
        check(100_000, 120_000, 160_000, None);
        check(100_000, 106_000, 100_500, Some(5_500));
        check(100_000, 90_000, 100_500, Some(-10_000));
    }
}
