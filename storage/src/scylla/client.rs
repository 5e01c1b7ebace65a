//! The CQL session, with its own threads and a limit on requests in flight.
//!
//! The driver handles token-aware routing, reconnection, and re-preparing statements after a server restart.

use super::replication::DatacenterCounts;
use super::{datacenter, driver, outcome, tls};
use crate::{ScyllaOptions, StoreError, metrics};
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::cluster::Node;
use scylla::cluster::metadata::Strategy;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::ExecutionError;
use scylla::frame::Compression;
use scylla::policies::load_balancing::{DefaultPolicy, NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::response::query_result::{QueryResult, QueryRowsResult};
use scylla::response::{PagingState, PagingStateResponse};
use scylla::serialize::row::SerializeRow;
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::{Consistency, SerialConsistency, Statement};
use scylla::value::{CqlValue, Row};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

/// I/O threads. Socket work is light, and a second thread would only add context switches.
const THREADS: usize = 1;
/// How long a statement of an operator's command may take: servers agree on a schema among themselves before they answer.
const PLAIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause before a failed request is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A session and its bounds.
pub(super) struct Link {
    session: Session,
    pub keyspace: String,
    /// The servers of the options, as `--scylla` takes them.
    pub hosts: String,
    /// Whose servers are asked; `None` where servers name none.
    pub datacenter: Option<String>,
    permits: Semaphore,
    waiting: AtomicUsize,
    waiting_max: usize,
    /// For how long a failed read or plain write is repeated.
    pub retry_for_ms: AtomicU64,
    _threads: DriverThreads,
}

impl Link {
    /// Connects. Waits as long as `connect_timeout_ms` for each server.
    pub async fn connect(options: &ScyllaOptions) -> Result<Link, StoreError> {
        options.check()?;
        let threads = DriverThreads::start()?;
        let profile = ExecutionProfile::builder()
            .consistency(Consistency::LocalQuorum)
            .serial_consistency(Some(SerialConsistency::LocalSerial))
            .request_timeout(Some(Duration::from_millis(options.request_timeout_ms)))
            .speculative_execution_policy(None)
            .build();
        let mut profile = profile.into_handle();
        let mut builder = SessionBuilder::new()
            .known_nodes(&options.hosts)
            .connection_timeout(Duration::from_millis(options.connect_timeout_ms))
            .metadata_request_clientside_timeout(Duration::from_millis(options.connect_timeout_ms))
            .metadata_request_serverside_timeout(Duration::from_millis(options.connect_timeout_ms))
            .keepalive_interval(Duration::from_millis(options.keepalive_ms))
            .keepalive_timeout(Duration::from_millis(options.keepalive_ms))
            .keyspaces_to_fetch([&options.keyspace])
            .fetch_full_schema_metadata(false)
            .driver_config_reporting(false)
            .compression(options.is_compressed.then_some(Compression::Lz4))
            .tls_context(options.tls.as_ref().map(tls::context).transpose()?)
            .default_execution_profile_handle(profile.clone());
        if let Some(user) = &options.user {
            builder = builder.user(user, options.password.as_deref().unwrap_or_default());
        }
        let session = threads.run(driver::connect(builder)).await?;
        let hosts = options.hosts.join(",");
        let session = session
            .map_err(|error| StoreError::Unavailable(format!("{hosts}: {}", outcome::describe(&error))))?;
        // Left alone, the driver asks any replica anywhere, and the quorum of whichever data centre that is in.
        let named = options.datacenter.as_deref();
        let datacenter = datacenter::resolve(named, &options.hosts[0], &session.get_cluster_state()).await?;
        if let Some(datacenter) = &datacenter {
            let near = DefaultPolicy::builder().prefer_datacenter(datacenter.clone()).build();
            profile.map_to_another_profile(profile.pointee_to_builder().load_balancing_policy(near).build());
        }
        Ok(Link {
            session,
            keyspace: options.keyspace.clone(),
            hosts,
            datacenter,
            permits: Semaphore::new(options.in_flight_max),
            waiting: AtomicUsize::new(0),
            waiting_max: options.waiting_max,
            retry_for_ms: AtomicU64::new(0),
            _threads: threads,
        })
    }

    /// All servers of the cluster.
    pub fn nodes(&self) -> Vec<Arc<Node>> {
        self.session.get_cluster_state().get_nodes_info().to_vec()
    }

    /// How many servers each data centre has.
    pub fn servers(&self) -> DatacenterCounts {
        let mut counts = DatacenterCounts::new();
        for server in self.session.get_cluster_state().get_nodes_info() {
            if let Some(datacenter) = &server.datacenter {
                *counts.entry(datacenter.clone()).or_default() += 1;
            }
        }
        counts
    }

    /// How many copies of the keyspace each data centre keeps; nothing when that is not known.
    pub fn copies(&self) -> DatacenterCounts {
        let state = self.session.get_cluster_state();
        match state.get_keyspace(&self.keyspace).map(|keyspace| &keyspace.strategy) {
            Some(Strategy::NetworkTopologyStrategy { datacenter_repfactors }) => {
                datacenter_repfactors.iter().map(|(name, copies)| (name.clone(), *copies)).collect()
            }
            _ => DatacenterCounts::new(),
        }
    }

    /// Prepares a statement; `ks.` in it stands for the keyspace.
    pub async fn prepare(&self, text: &str) -> Result<PreparedStatement, StoreError> {
        let text = text.replace("ks.", &format!("{}.", self.keyspace));
        let prepared = driver::prepare(&self.session, text).await;
        prepared.map_err(|error| StoreError::Unavailable(outcome::describe(&error)))
    }

    /// Prepares a read: repeated by the driver when that may help.
    pub async fn prepare_read(&self, text: &str) -> Result<PreparedStatement, StoreError> {
        let mut prepared = self.prepare(text).await?;
        prepared.set_is_idempotent(true);
        Ok(prepared)
    }

    /// A statement without values, for schema changes and what must work before tables are there.
    pub async fn plain(&self, text: &str) -> Result<QueryResult, ExecutionError> {
        let mut statement = Statement::new(text.replace("ks.", &format!("{}.", self.keyspace)));
        statement.set_request_timeout(Some(PLAIN_TIMEOUT));
        driver::query(&self.session, statement).await
    }

    /// Reads a few rows of a system table, from one server if that is given.
    pub async fn select<R: for<'a> DeserializeRow<'a, 'a>>(
        &self,
        text: &str,
        from: Option<&Arc<Node>>,
    ) -> Result<Vec<R>, StoreError> {
        let mut statement = Statement::new(text);
        statement.set_consistency(Consistency::One);
        statement.set_request_timeout(Some(PLAIN_TIMEOUT));
        let only = |node: &Arc<Node>| {
            SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(Arc::clone(node)), None)
        };
        statement.set_load_balancing_policy(from.map(only));
        let result = driver::query(&self.session, statement).await;
        let rows = result.map_err(|error| outcome::of_read(&error))?.into_rows_result();
        let rows = rows.map_err(|error| outcome::of_shape(&error))?;
        let typed = rows.rows::<R>().map_err(|error| outcome::of_shape(&error))?;
        typed.collect::<Result<_, _>>().map_err(|error| outcome::of_shape(&error))
    }

    pub async fn read(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<QueryRowsResult, StoreError> {
        let _permit = self.permit().await?;
        let is_serial = statement.get_consistency() == Some(Consistency::LocalSerial);
        let mut failing_since = None;
        let result = loop {
            count(statement, if is_serial { "serial_read" } else { "read" });
            match driver::execute(&self.session, statement, &values).await {
                Ok(result) => break result,
                Err(error) => self.pause_or_fail(outcome::of_read(&error), &mut failing_since).await?,
            }
        };
        let rows = result.into_rows_result().map_err(|error| outcome::of_shape(&error))?;
        metrics::count_cql_rows(table(statement), rows.rows_num(), rows.rows_bytes_size());
        Ok(rows)
    }

    /// Reads a whole small table at quorum, page by page.
    pub async fn read_all<R: for<'a> DeserializeRow<'a, 'a>>(
        &self,
        text: &str,
    ) -> Result<Vec<R>, StoreError> {
        let mut statement = self.prepare_read(text).await?;
        statement.set_page_size(super::scan::ROWS_PER_RESPONSE);
        let (mut all, mut paging) = (Vec::new(), PagingState::start());
        loop {
            let (answer, more) = self.read_page(&statement, (), paging).await?;
            for row in answer.rows::<R>().map_err(|error| outcome::of_shape(&error))? {
                all.push(row.map_err(|error| outcome::of_shape(&error))?);
            }
            let PagingStateResponse::HasMorePages { state } = more else { return Ok(all) };
            paging = state;
        }
    }

    /// Reads one response of a paged result.
    pub async fn read_page(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
        paging: PagingState,
    ) -> Result<(QueryRowsResult, PagingStateResponse), StoreError> {
        let _permit = self.permit().await?;
        let mut failing_since = None;
        let (result, more) = loop {
            count(statement, "read");
            match driver::execute_page(&self.session, statement, &values, paging.clone()).await {
                Ok(page) => break page,
                Err(error) => self.pause_or_fail(outcome::of_read(&error), &mut failing_since).await?,
            }
        };
        let rows = result.into_rows_result().map_err(|error| outcome::of_shape(&error))?;
        metrics::count_cql_rows(table(statement), rows.rows_num(), rows.rows_bytes_size());
        Ok((rows, more))
    }

    /// Writes; for what does not matter who wrote it (bodies named by what they hold).
    pub async fn write(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<(), StoreError> {
        let _permit = self.permit().await?;
        self.write_all(&[statement], &[values]).await
    }

    /// Writes one partition at once: all of the statements or none. One alone goes without a batch around it, which costs the
    /// server less.
    pub async fn write_all<R: SerializeRow + Sync>(
        &self,
        statements: &[&PreparedStatement],
        values: &[R],
    ) -> Result<(), StoreError> {
        let mut failing_since = None;
        loop {
            statements.iter().take(1).for_each(|first| count(first, "write"));
            let result = match (statements, values) {
                ([statement], [values]) => driver::execute(&self.session, statement, values).await,
                _ => {
                    let mut batch = Batch::new(BatchType::Unlogged);
                    for statement in statements {
                        batch.append_statement((*statement).clone());
                    }
                    let values = values.iter().map(|row| row as driver::Values<'_>).collect();
                    driver::batch(&self.session, &batch, values).await
                }
            };
            let Err(error) = result else { return Ok(()) };
            self.pause_or_fail(outcome::of_write(&error), &mut failing_since).await?;
        }
    }

    /// Pauses before a repetition, if the error may pass and [`Link::retry_for_ms`] allows one. Otherwise returns the error.
    pub async fn pause_or_fail(
        &self,
        error: StoreError,
        failing_since: &mut Option<Instant>,
    ) -> Result<(), StoreError> {
        let (is_first, limit) =
            (failing_since.is_none(), Duration::from_millis(self.retry_for_ms.load(Ordering::Relaxed)));
        if !outcome::may_pass(&error) || failing_since.get_or_insert_with(Instant::now).elapsed() >= limit {
            return Err(error);
        }
        if is_first {
            tracing::warn!(%error, "a request to the store failed and will be repeated");
        }
        sleep(RETRY_PAUSE).await;
        Ok(())
    }

    /// Compare-and-set: whether it was applied.
    pub async fn compare_and_set(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<bool, StoreError> {
        let _permit = self.permit().await?;
        count(statement, "lwt");
        let result = driver::execute(&self.session, statement, &values).await;
        let rows = result.map_err(|error| outcome::of_write(&error))?.into_rows_result();
        let rows = rows.map_err(|error| outcome::of_shape(&error))?;
        let row = rows.first_row::<Row>().map_err(|error| outcome::of_shape(&error))?;
        match row.columns.first() {
            Some(Some(CqlValue::Boolean(applied))) => Ok(*applied),
            _ => Err(outcome::of_shape(&"no [applied] in it")),
        }
    }

    /// Leave to have one more request in flight.
    pub async fn permit(&self) -> Result<SemaphorePermit<'_>, StoreError> {
        if let Ok(permit) = self.permits.try_acquire() {
            return Ok(permit);
        }
        let _waiting = WaitingCall::within(&self.waiting, self.waiting_max)?;
        let closed = |_| StoreError::Unavailable("the store is closed".into());
        self.permits.acquire().await.map_err(closed)
    }
}

fn table(statement: &PreparedStatement) -> &str {
    statement.get_table_name().unwrap_or("other")
}

fn count(statement: &PreparedStatement, kind: &'static str) {
    metrics::count_cql_request(table(statement), kind);
}

/// Counts a caller while it waits.
struct WaitingCall<'a>(&'a AtomicUsize);

impl<'a> WaitingCall<'a> {
    fn within(count: &'a AtomicUsize, waiting_max: usize) -> Result<Self, StoreError> {
        let before = count.fetch_add(1, Ordering::AcqRel);
        let waiting = WaitingCall(count);
        if before >= waiting_max {
            metrics::count_busy();
            return Err(StoreError::Busy { waiting_max });
        }
        Ok(waiting)
    }
}

impl Drop for WaitingCall<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Threads of the driver's own: a busy shard must not keep an answer from being read.
struct DriverThreads(Option<Runtime>);

impl DriverThreads {
    fn start() -> Result<DriverThreads, StoreError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("storage-scylla")
            .enable_all()
            .build();
        let refused =
            |error| StoreError::Unavailable(format!("could not start the CQL client's threads: {error}"));
        Ok(DriverThreads(Some(runtime.map_err(refused)?)))
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let ended = || StoreError::Unavailable("the CQL client's threads have stopped".into());
        let runtime = self.0.as_ref().ok_or_else(ended)?;
        runtime.spawn(work).await.map_err(|_| ended())
    }
}

impl Drop for DriverThreads {
    /// A runtime may not be waited for on an async thread.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
