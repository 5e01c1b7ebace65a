//! The lifecycle of the node's store: opening, claiming shards, purging old rows and closing.
//!
//! The embedded store belongs to the node that has its directory. A CQL store is shared, so its shards are claimed on the servers
//! ([`claim`]).
//!
//! Reading order: this module, shard ownership ([`claim`]), the data directory beside a shared store (`data_dir`), [`abandoned`]
//! clusters, [`retention`], the shared fact log ([`fact_log`]), and shared documents ([`kv`]).

pub mod claim;
mod data_dir;
pub mod abandoned;
pub mod retention;
pub(crate) mod fact_log;
pub mod kv;
pub mod partial;
pub mod secret_key;
pub mod model_tables;
pub mod staging;
pub mod status_rows;
pub mod tracked;

use crate::blocking::spawn_blocking;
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
use tokio::time::{Instant, sleep};
use tracing::warn;

/// The record with the API tokens. It is copied along with the customers, so that a copy of a store requires tokens too.
pub const ACCESS_KEY: &str = "access";

/// The pause before a step of the start is repeated.
const START_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// How often to check that the embedded store accepts writes.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum page cache of the embedded store: the upper B-tree levels for ten million customers, plus the pages of one commit.
const CACHE_BYTES_MIN: usize = 8 << 20;

/// The node's open store.
pub enum NodeStore {
    /// SQLite in the data directory.
    Embedded(Arc<Embedded>),
    /// A CQL store shared with other nodes. The data directory holds this node's name.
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
    /// Opens the configured store. For a shared store, waits for the servers and retries failed requests until [`NodeStore::mark_started`]
    /// is called.
    pub async fn open(
        options: &NodeOptions,
        embedded: EmbeddedOptions,
        wait: &StartWait,
    ) -> Result<NodeStore, NodeError> {
        match options.store {
            StoreKind::Embedded => {
                let dir = options.data_dir.clone();
                let embedded = embedded_options(options, embedded);
                let open = move || Embedded::open(&dir, embedded);
                let result = spawn_blocking(open).await;
                Ok(NodeStore::Embedded(Arc::new(
                    result.map_err(|error| NodeError::system("a thread", &error))??,
                )))
            }
            StoreKind::Scylla => {
                let mut directory = DataDirectory::lock(&options.data_dir, &options.node_id)?;
                let start_timeout = Duration::from_secs(options.start_wait_s);
                let report_wait = |error: &StoreError| {
                    let (StoreError::Unavailable(reason) | StoreError::MaybeApplied(reason)) = error else {
                        return;
                    };
                    wait.report(&format!("the servers of the scylla store do not answer: {reason}"));
                };
                let store =
                    Scylla::connect_with_retry(options.serving_scylla_options(), start_timeout, report_wait);
                let store = store.await.map_err(NodeError::Scylla)?;
                store.retry_for(start_timeout);
                compare_clocks(&store).await;
                if options.is_member() {
                    abandoned::leave_abandoned_cluster(&store, &mut directory, options).await?;
                }
                Ok(NodeStore::Scylla { store: Arc::new(store), directory })
            }
        }
    }

    /// Runs a step of the start that is safe to repeat. The CQL store repeats no transaction by itself, so the step is repeated while
    /// the servers are slow, for up to `start_wait_s`. Its error names this kind of store.
    pub async fn retry_at_start(
        &self,
        options: &NodeOptions,
        wait: &StartWait,
        step: impl AsyncFn() -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        let deadline = Instant::now() + Duration::from_secs(options.start_wait_s);
        loop {
            let error = match step().await {
                Err(NodeError::Store(error) | NodeError::Scylla(error)) => error,
                result => return result,
            };
            let is_transient = self.scylla().is_some() && storage::scylla::is_worth_retrying(&error);
            if !is_transient || Instant::now() >= deadline {
                return Err(self.error(error));
            }

            wait.report(&format!("the servers of the scylla store do not answer: {error}"));
            sleep(START_RETRY_INTERVAL).await;
        }
    }

    /// Disables the startup retries, since clients now wait on store requests.
    pub fn mark_started(&self) {
        self.scylla().inspect(|store| store.retry_for(Duration::ZERO));
    }

    /// Wraps an error in the variant for this kind of store.
    pub fn error(&self, error: StoreError) -> NodeError {
        if self.scylla().is_some() { NodeError::Scylla(error) } else { NodeError::Store(error) }
    }

    /// Returns the store if it is embedded.
    pub fn embedded(&self) -> Option<Arc<Embedded>> {
        match self {
            NodeStore::Embedded(store) => Some(Arc::clone(store)),
            NodeStore::Scylla { .. } | NodeStore::Provided(_) => None,
        }
    }

    /// Returns the store as a trait object.
    pub fn as_dyn(&self) -> Arc<dyn Store> {
        match self {
            NodeStore::Embedded(store) => Arc::clone(store) as Arc<dyn Store>,
            NodeStore::Scylla { store, .. } => Arc::clone(store) as Arc<dyn Store>,
            NodeStore::Provided(store) => Arc::clone(store),
        }
    }

    /// Returns the store if it is a CQL store.
    pub fn scylla(&self) -> Option<Arc<Scylla>> {
        match self {
            NodeStore::Embedded(_) | NodeStore::Provided(_) => None,
            NodeStore::Scylla { store, .. } => Some(Arc::clone(store)),
        }
    }

    /// Starts the jobs that maintain the store: purging expired rows, and checking that the disk takes writes or keeping the shared fact
    /// log readable.
    pub fn start_jobs(&self, jobs: &Jobs, router: &Arc<Router>, options: &NodeOptions, clock: &Clock) {
        retention::start_job(jobs, &router.node, self, options.clone(), Arc::clone(clock));
        fact_log::start_jobs(jobs, &self.as_dyn(), router, clock);
        crate::consumer::lag::start_job(jobs, self.as_dyn(), Arc::clone(router), Arc::clone(clock));
        let (Some(store), router) = (self.embedded(), Arc::clone(router)) else { return };
        // Poll even when idle: a node that is not ready gets no calls that would reveal a recovery.
        let job = Job::periodic("disk_check", DISK_CHECK_INTERVAL).stops(StopPhase::AfterRequests);
        jobs.on_every_node(job, async move |_| {
            router.node().set_store_failure(match store.check_writes().await {
                Err(StoreError::Unavailable(reason)) => Some(reason),
                // A busy store still accepts writes.
                _ => None,
            });
            Ok(())
        });
    }

    /// Returns once the store has failed for good, which only the embedded one can. [`NodeStore::close`] then returns the cause.
    pub async fn wait_for_failure(&self) {
        match self {
            NodeStore::Embedded(store) => store.wait_for_flush_failure().await,
            NodeStore::Scylla { .. } | NodeStore::Provided(_) => std::future::pending().await,
        }
    }

    /// Closes the store. Acknowledged writes are durable.
    pub async fn close(self) -> Result<(), NodeError> {
        let NodeStore::Embedded(store) = self else { return Ok(()) };
        let result = spawn_blocking(move || store.close()).await;
        Ok(result.map_err(|error| NodeError::system("a thread", &error))??)
    }
}

/// Scales the store's caches with the node's memory limit: half of `resident_bytes_max`.
fn embedded_options(options: &NodeOptions, defaults: EmbeddedOptions) -> EmbeddedOptions {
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

/// Warns about clock skew between this machine and a CQL server. Stored data is unaffected, but caps, quiet hours and waits use the local
/// clock, while rows expire by the server's.
async fn compare_clocks(store: &Scylla) {
    let clock = crate::clock::wall();
    let before_ms = clock().ms();
    match store.server_clock_ms().await {
        Ok(server_ms) => {
            if let Some(server_ahead_ms) = clock_difference_ms(before_ms, server_ms, clock().ms()) {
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

/// How far the server's clock is ahead of the two local readings around it, if the skew warrants a warning.
fn clock_difference_ms(before_ms: i64, server_ms: i64, after_ms: i64) -> Option<i64> {
    let skew_ms = cluster::clock::skew_ms(before_ms, server_ms, after_ms);
    cluster::clock::disagrees(skew_ms).then_some(-skew_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_cache_scales_with_the_memory_limit() {
        let check = |resident_bytes_max: u64, expected: usize| {
            let options = NodeOptions { resident_bytes_max, ..NodeOptions::default() };
            assert_eq!(
                embedded_options(&options, EmbeddedOptions::default()).cache_bytes,
                expected,
                "{resident_bytes_max}"
            );
        };
        check(1, 8 << 20);
        check(16 << 20, 8 << 20);
        check(24 << 20, 12 << 20);
        check(1 << 30, 16 << 20);
        check(u64::MAX, 16 << 20);
    }

    #[test]
    fn clock_skew_is_detected_and_not_confused_with_latency() {
        let check = |before_ms: i64, server_ms: i64, after_ms: i64, expected: Option<i64>| {
            assert_eq!(
                clock_difference_ms(before_ms, server_ms, after_ms),
                expected,
                "{before_ms} {server_ms} {after_ms}"
            );
        };
        check(100_000, 100_000, 100_001, None);
        check(100_000, 104_999, 100_000, None);
        check(100_000, 120_000, 160_000, None);
        check(100_000, 106_000, 100_500, Some(5_500));
        check(100_000, 90_000, 100_500, Some(-10_000));
    }
}
