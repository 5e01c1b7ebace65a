//! The cluster's shared store: ScyllaDB, or any Cassandra-compatible server.
//!
//! Turns use last-write-wins with timestamps derived from the owner's epoch, so a former owner can neither overwrite nor
//! resurrect data. Each customer is one partition, with one request per turn and one read per activation. Playbooks, the
//! dictionary and ownership use lightweight transactions (LWT). Customers never do: LWT costs four times as much and must not be
//! mixed with plain writes.
//!
//! Materialized views and features that only one of the two servers has are not needed.
//!
//! Reading order: encoding (`write_timestamp`, `dead_spans`, `cell`, `ttl`), connections (`datacenter`, `replication`, `client`, `request_limit`, `hedging`,
//! `statements`, `outcome`), customers (`customer_row`, `customer_store`, `decision_log`, `scan`), `fact_log`, shared state (`playbook_store`, `key_value`, `ownership`,
//! `recovery`, `reconcile`), schema (`migrate`, `table_settings`) and diagnostics (`inspect`).

mod write_timestamp;
mod dead_spans;
mod cell;
mod ttl;
mod outcome;
mod datacenter;
mod replication;
mod tls;
mod client;
mod request_limit;
mod hedging;
mod driver;
mod rows;
mod statements;
mod customer_row;
mod customer_store;
mod decision_log;
mod scan;
mod playbook_store;
mod learned_table_store;
mod due_index;
mod fact_log;
mod quota_store;
mod key_value;
mod row_store;
mod ownership;
mod recovery;
mod reconcile;
pub(crate) mod migrate;
mod migrate_records;
mod table_settings;
mod inspect;

use crate::key_value::ChangeListener;
use crate::retention::RetentionState;
use crate::shared_log::LogState;
use crate::{ScyllaOptions, StoreError};
use client::CqlClient;
use due_index::HourLocks;
use scylla::value::CqlTimestamp;
use statements::Statements;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use ttl::ServerClock;
use write_timestamp::WriteClock;

pub use datacenter::Promotion;
pub use dead_spans::DeadSpans;
pub use inspect::{Inspection, inspect, run_contract};
pub use migrate::{MigrationReport, VersionCheck, migrate, migrate_checked};
pub use ownership::{Claim, Claimant, cluster_holder};
pub use recovery::{HEARTBEAT_TIMEOUT_S, Heartbeats, StrandedKeyspace};
pub use scan::ScannedCustomer;

/// The delay between connection attempts.
const CONNECT_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// The CQL store. Only one instance per keyspace may own the customers at a time: see [`Scylla::claim`]. A clone is the same instance.
#[derive(Clone)]
pub struct Scylla {
    client: CqlClient,
    /// Only in a handle for bulk work: the handle for live calls.
    live: Option<Arc<Scylla>>,
    statements: Arc<Statements>,
    write_clock: Arc<WriteClock>,
    hour_locks: Arc<HourLocks>,
    timer_removals: Arc<due_index::DeferredRemovals>,
    facts: Arc<LogState>,
    retention: Arc<RetentionState>,
    listener: Arc<ChangeListener>,
    clock: Arc<ServerClock>,
    options: ScyllaOptions,
}

impl Scylla {
    /// Connects and checks the schema. Requires a Tokio runtime.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable), with a remedy, if no server responds, the login fails, the schema does not match,
    /// or the keyspace is pinned to another data centre.
    pub async fn connect(options: ScyllaOptions) -> Result<Scylla, StoreError> {
        let store = Box::pin(Scylla::connect_in_any_datacenter(options)).await?;
        store.pin_datacenter().await?;
        Ok(store)
    }

    /// Also connects to a standby data centre, whose replicas may be behind. Not for serving.
    pub async fn connect_in_any_datacenter(options: ScyllaOptions) -> Result<Scylla, StoreError> {
        let client = CqlClient::connect(&options).await?;
        let statements = Box::pin(migrate::check_and_prepare(&client, &options)).await?;
        let clock = ServerClock::new(server_clock_ms(&client, &statements).await?);
        Ok(Scylla {
            client,
            live: None,
            statements: statements.into(),
            write_clock: Arc::new(WriteClock::new()),
            hour_locks: Arc::new(HourLocks::new()),
            timer_removals: Arc::default(),
            facts: Arc::default(),
            retention: Arc::default(),
            listener: Arc::default(),
            clock: Arc::new(clock),
            options,
        })
    }

    /// Connects, retrying for up to `timeout` while no server or no quorum is available. Calls `on_retry` with each such error.
    ///
    /// Errors: as [`Scylla::connect`]. Permanent errors are returned immediately.
    pub async fn connect_with_retry(
        options: ScyllaOptions,
        timeout: Duration,
        on_retry: impl Fn(&StoreError),
    ) -> Result<Scylla, StoreError> {
        let deadline = Instant::now() + timeout;
        loop {
            match Box::pin(Scylla::connect(options.clone())).await {
                Err(error)
                    if outcome::is_transient(&error)
                        && Instant::now() + CONNECT_RETRY_INTERVAL <= deadline =>
                {
                    on_retry(&error);
                    sleep(CONNECT_RETRY_INTERVAL).await;
                }
                result => return result,
            }
        }
    }

    /// Retries reads and plain writes after transient errors, for up to `limit`. Meant for start-up and transfers, where no client is
    /// waiting. Zero, the default, disables retries.
    pub fn retry_for(&self, limit: Duration) {
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        self.client.retry_for_ms.store(limit_ms, std::sync::atomic::Ordering::Relaxed);
    }

    /// Whether any server of the local data centre responds within `limit`. Unlike a heartbeat, this needs no quorum, and does not
    /// queue behind other requests.
    pub async fn reaches_a_server(&self, limit: Duration) -> bool {
        self.client.reaches_a_server(limit).await
    }

    /// One server's wall clock, in milliseconds since 1970 in UTC, for detecting clock skew. Only TTL expiry depends on it.
    pub async fn server_clock_ms(&self) -> Result<i64, StoreError> {
        server_clock_ms(&self.client, &self.statements).await
    }
}

/// Whether an operation that is safe to repeat may succeed later: the servers are starting or slow, or its outcome is unknown.
pub fn is_worth_retrying(error: &StoreError) -> bool {
    matches!(error, StoreError::MaybeApplied(_)) || outcome::is_transient(error)
}

async fn server_clock_ms(client: &CqlClient, statements: &Statements) -> Result<i64, StoreError> {
    let response = client.read(&statements.server_clock, ()).await?;
    let row = response.first_row::<(CqlTimestamp,)>().map_err(|error| outcome::decode_error(&error))?;
    Ok(row.0.0)
}
