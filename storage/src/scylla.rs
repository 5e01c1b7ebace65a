//! The cluster's shared store: ScyllaDB, or any Cassandra-compatible server.
//!
//! Turns use last-write-wins with timestamps derived from the owner's epoch, so a former owner can neither overwrite nor
//! resurrect data. Each customer is one partition, with one request per turn and one read per activation. Playbooks, the
//! dictionary and ownership use lightweight transactions (LWT). Customers never do: LWT costs four times as much and must not be
//! mixed with plain writes.
//!
//! Materialized views and features that only one of the two servers has are not used.
//!
//! Reading order: encoding (`write_timestamp`, `cell`, `lifetime`), connections (`datacenter`, `copies`, `link`, `statements`,
//! `outcome`), customers (`customer_store`, `decision_log`, `scan`), `fact_log`, shared state (`playbook_store`, `key_value`,
//! `ownership`, `recovery`, `reconcile`), schema (`migrate`, `table_settings`) and diagnostics (`inspect`).

mod write_timestamp;
mod cell;
mod lifetime;
mod outcome;
mod datacenter;
mod copies;
mod tls;
mod link;
mod driver;
mod statements;
mod customer_store;
mod decision_log;
mod scan;
mod playbook_store;
mod evidence_store;
mod due_index;
mod fact_log;
mod total_store;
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
use crate::retention::Horizon;
use crate::shared_log::LogState;
use crate::{ScyllaOptions, StoreError};
use due_index::HourLocks;
use lifetime::ServerClock;
use link::Link;
use scylla::value::CqlTimestamp;
use statements::Statements;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use write_timestamp::WriteClock;

pub use datacenter::Promotion;
pub use inspect::{Inspection, inspect, run_contract};
pub use migrate::{Migrated, migrate, migrate_checked};
pub use ownership::{Claim, Claimant};
pub use recovery::{Signs, Stranded};
pub use scan::ScannedCustomer;

/// The delay between connection attempts.
const CONNECT_EVERY: Duration = Duration::from_secs(1);

/// The CQL store. Only one instance per keyspace may own the customers at a time: see [`Scylla::claim`].
pub struct Scylla {
    link: Link,
    /// Boxed: there are many, and every future of a store would carry them.
    statements: Box<Statements>,
    write_clock: WriteClock,
    hour_locks: HourLocks,
    due_removals: due_index::DeferredRemovals,
    facts: LogState,
    horizon: Horizon,
    listener: ChangeListener,
    clock: ServerClock,
    options: ScyllaOptions,
}

impl Scylla {
    /// Connects and checks the schema. Needs a tokio runtime to wait on.
    ///
    /// Errors: [`Unavailable`](StoreError::Unavailable) when no server answers, refuses the role, its tables are not those of
    /// this program, or the keyspace is kept in another data centre; the text says what to do.
    pub async fn connect(options: ScyllaOptions) -> Result<Scylla, StoreError> {
        let store = Box::pin(Scylla::connect_in_any_datacenter(options)).await?;
        store.stay_in_one_datacenter().await?;
        Ok(store)
    }

    /// Also connects to a standby data centre, whose replicas may be behind. Not for serving.
    pub async fn connect_in_any_datacenter(options: ScyllaOptions) -> Result<Scylla, StoreError> {
        let link = Link::connect(&options).await?;
        let statements = Box::pin(migrate::check_and_prepare(&link, &options)).await?;
        let clock = ServerClock::says(server_clock_ms(&link, &statements).await?);
        Ok(Scylla {
            link,
            statements,
            write_clock: WriteClock::new(),
            hour_locks: HourLocks::new(),
            due_removals: due_index::DeferredRemovals::default(),
            facts: LogState::default(),
            horizon: Horizon::default(),
            listener: ChangeListener::default(),
            clock,
            options,
        })
    }

    /// Connects, retrying for up to `patience` while no server or no quorum is available. Calls `waits` with each such error.
    ///
    /// Errors: as [`Scylla::connect`]. Permanent errors are returned immediately.
    pub async fn connect_when_there(
        options: ScyllaOptions,
        patience: Duration,
        waits: impl Fn(&StoreError),
    ) -> Result<Scylla, StoreError> {
        let until = Instant::now() + patience;
        loop {
            match Box::pin(Scylla::connect(options.clone())).await {
                Err(error) if outcome::may_pass(&error) && Instant::now() + CONNECT_EVERY <= until => {
                    waits(&error);
                    sleep(CONNECT_EVERY).await;
                }
                connected => return connected,
            }
        }
    }

    /// Repeats each read and plain write that fails for a transient reason, for `limit` at most. For a start or a transfer, where no
    /// caller waits; zero, the default, ends it.
    pub fn retry_for(&self, limit: Duration) {
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        self.link.retry_for_ms.store(limit_ms, std::sync::atomic::Ordering::Relaxed);
    }

    /// One server's wall clock, in milliseconds since 1970 in UTC, for detecting clock skew. Only TTL expiry depends on it.
    pub async fn server_clock_ms(&self) -> Result<i64, StoreError> {
        server_clock_ms(&self.link, &self.statements).await
    }
}

async fn server_clock_ms(link: &Link, statements: &Statements) -> Result<i64, StoreError> {
    let answer = link.read(&statements.server_clock, ()).await?;
    let row = answer.first_row::<(CqlTimestamp,)>().map_err(|error| outcome::of_shape(&error))?;
    Ok(row.0.0)
}
