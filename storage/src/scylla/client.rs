//! The CQL sessions, with their own threads.
//!
//! The driver handles token-aware routing, reconnection, and re-preparing statements after a server restart.

use super::hedging::{self, Hedging};
use super::replication::DatacenterCounts;
use super::request_limit::{RequestLimit, RequestPermit};
use super::rows::Rows;
use super::{datacenter, driver, outcome, tls};
use crate::{BulkSession, ScyllaOptions, StoreError, metrics};
use futures_util::future::{BoxFuture, select_ok};
use parking_lot::Mutex;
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
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::{Instant, sleep, timeout};

/// The timeout for administrative statements. Servers wait for schema agreement before they respond.
const ADMIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause before a failed request is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// A CQL session with concurrency limits and retries.
#[derive(Clone)]
pub(super) struct CqlClient {
    session: Arc<Session>,
    /// It may be the same one. A prepared statement is valid in both.
    bulk_session: Arc<Session>,
    pub keyspace: String,
    /// The contact points, formatted for `--scylla`.
    pub hosts: String,
    /// The local data centre, or `None` if the servers report none.
    pub datacenter: Option<String>,
    limit: RequestLimit,
    hedging: Arc<Hedging>,
    /// A slow import must not spend the second attempts that live calls need when a server freezes.
    bulk_hedging: Arc<Hedging>,
    /// How long a failed read or plain write is retried.
    pub retry_for_ms: Arc<AtomicU64>,
    /// Once it is set, the tables that are written are added to it.
    pub written_tables: OnceLock<Arc<Mutex<BTreeSet<String>>>>,
    pub threads: Arc<DriverThreads>,
}

impl CqlClient {
    /// Connects. Waits as long as `connect_timeout_ms` for each server.
    pub async fn connect(options: &ScyllaOptions) -> Result<CqlClient, StoreError> {
        options.check()?;
        let threads = DriverThreads::start(options.thread_count)?;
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

        let hosts = options.hosts.join(",");
        let session = threads.connect(builder.clone(), &hosts).await?;
        let bulk_session = match &options.bulk_session {
            BulkSession::Shared => Arc::clone(&session),
            BulkSession::SameRole => threads.connect(builder, &hosts).await?,
            BulkSession::Role { user, password } => {
                let builder = builder.user(user, password.as_deref().unwrap_or_default());
                threads.connect(builder, &format!("{hosts}, as scylla_bulk_user")).await?
            }
        };

        // By default, the driver would use a replica in any data centre, and that data centre's quorum.
        let configured = options.datacenter.as_deref();
        let datacenter =
            datacenter::resolve(configured, &options.hosts[0], &session.get_cluster_state()).await?;
        let policy = match &datacenter {
            Some(datacenter) => DefaultPolicy::builder().prefer_datacenter(datacenter.clone()).build(),
            None => DefaultPolicy::builder().build(),
        };
        profile.map_to_another_profile(
            profile.pointee_to_builder().load_balancing_policy(Arc::clone(&policy)).build(),
        );

        Ok(CqlClient {
            session,
            bulk_session,
            keyspace: options.keyspace.clone(),
            hosts,
            datacenter,
            limit: RequestLimit::new(options),
            hedging: Hedging::new(Arc::clone(&policy), options),
            bulk_hedging: Hedging::new(policy, options),
            retry_for_ms: Arc::default(),
            written_tables: OnceLock::new(),
            threads: Arc::new(threads),
        })
    }

    /// The client for bulk requests.
    pub fn for_bulk(&self) -> CqlClient {
        CqlClient {
            session: Arc::clone(&self.bulk_session),
            limit: self.limit.for_bulk(),
            hedging: Arc::clone(&self.bulk_hedging),
            ..self.clone()
        }
    }

    /// All servers of the cluster.
    pub fn nodes(&self) -> Vec<Arc<Node>> {
        self.session.get_cluster_state().get_nodes_info().to_vec()
    }

    /// The servers of the local data centre to which a connection is open.
    fn connected_servers(&self) -> Vec<Arc<Node>> {
        let mut servers = self.nodes();
        servers.retain(|server| server.is_connected() && server.datacenter == self.datacenter);
        servers
    }

    /// Whether any local server responds in time. This needs neither a quorum nor a permit.
    pub async fn reaches_a_server(&self, limit: Duration) -> bool {
        let servers = self.connected_servers();
        let mut probes = Vec::new();
        for server in &servers {
            let text = "SELECT key FROM system.local WHERE key = 'local'";
            probes.push(Box::pin(self.select::<(String,)>(text, Some(server))));
        }
        !probes.is_empty() && matches!(timeout(limit, select_ok(probes)).await, Ok(Ok(_)))
    }

    /// How many servers each data centre has.
    pub fn server_counts(&self) -> DatacenterCounts {
        let mut counts = DatacenterCounts::new();
        for server in self.session.get_cluster_state().get_nodes_info() {
            if let Some(datacenter) = &server.datacenter {
                *counts.entry(datacenter.clone()).or_default() += 1;
            }
        }
        counts
    }

    /// The keyspace's replication factor by data centre. Empty if unknown.
    pub fn replication_factors(&self) -> DatacenterCounts {
        let state = self.session.get_cluster_state();
        match state.get_keyspace(&self.keyspace).map(|keyspace| &keyspace.strategy) {
            Some(Strategy::NetworkTopologyStrategy { datacenter_repfactors }) => {
                datacenter_repfactors.iter().map(|(name, factor)| (name.clone(), *factor)).collect()
            }
            _ => DatacenterCounts::new(),
        }
    }

    /// Reads the servers and the keyspace's replication again, which the driver otherwise does once a minute.
    pub async fn refresh_metadata(&self) -> Result<(), StoreError> {
        let refreshed = self.session.refresh_metadata().await;
        refreshed.map_err(|error| StoreError::Unavailable(outcome::describe(&error)))
    }

    /// Prepares a statement; `ks.` in it stands for the keyspace. A write with its own timestamp is marked idempotent: a second copy
    /// changes nothing, however late it arrives.
    pub async fn prepare(&self, text: &str) -> Result<PreparedStatement, StoreError> {
        let prepared =
            driver::prepare(&self.session, text.replace("ks.", &format!("{}.", self.keyspace))).await;
        let mut prepared = prepared.map_err(|error| StoreError::Unavailable(outcome::describe(&error)))?;
        prepared.set_is_idempotent(text.contains("USING TIMESTAMP"));
        Ok(prepared)
    }

    /// Prepares a read, marked idempotent so that the driver may retry it after an error.
    pub async fn prepare_read(&self, text: &str) -> Result<PreparedStatement, StoreError> {
        let mut prepared = self.prepare(text).await?;
        prepared.set_is_idempotent(true);
        Ok(prepared)
    }

    /// Runs a statement without bound values, for schema changes and queries that must work before the tables exist.
    pub async fn execute_unprepared(&self, text: &str) -> Result<QueryResult, ExecutionError> {
        let mut statement = Statement::new(text.replace("ks.", &format!("{}.", self.keyspace)));
        statement.set_request_timeout(Some(ADMIN_TIMEOUT));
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
        statement.set_request_timeout(Some(ADMIN_TIMEOUT));
        let single_node_policy = |node: &Arc<Node>| {
            SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(Arc::clone(node)), None)
        };
        statement.set_load_balancing_policy(from.map(single_node_policy));
        let result = driver::query(&self.session, statement).await;
        let rows = result.map_err(|error| outcome::read_error(&error))?.into_rows_result();
        let rows = rows.map_err(|error| outcome::decode_error(&error))?;
        let typed = rows.rows::<R>().map_err(|error| outcome::decode_error(&error))?;
        typed.collect::<Result<_, _>>().map_err(|error| outcome::decode_error(&error))
    }

    /// Reads all pages of a result. ScyllaDB also ends a page after a megabyte or many tombstones, so a short or empty page need not be
    /// the last.
    pub async fn read(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<Rows, StoreError> {
        let (page, mut paging) = self.read_page(statement, &values, PagingState::start()).await?;
        let mut rows = Rows::new(page);
        while let PagingStateResponse::HasMorePages { state } = paging {
            let (page, next) = self.read_page(statement, &values, state).await?;
            rows.push(page);
            paging = next;
        }
        Ok(rows)
    }

    /// Reads a whole small table at quorum.
    pub async fn read_all<R: for<'a> DeserializeRow<'a, 'a>>(
        &self,
        text: &str,
    ) -> Result<Vec<R>, StoreError> {
        let mut statement = self.prepare_read(text).await?;
        statement.set_page_size(super::scan::ROWS_PER_RESPONSE);
        let response = self.read(&statement, ()).await?;
        response.decode_all::<R>()
    }

    /// Reads one response of a paged result.
    pub async fn read_page(
        &self,
        statement: &PreparedStatement,
        values: driver::Values<'_>,
        paging: PagingState,
    ) -> Result<(QueryRowsResult, PagingStateResponse), StoreError> {
        let _permit = self.permit().await?;
        let is_serial = statement.get_consistency() == Some(Consistency::LocalSerial);
        let mut failing_since = None;
        let (result, paging_response) = loop {
            count_request(statement, if is_serial { "serial_read" } else { "read" });
            match self.send_read(statement, values, &paging).await {
                Ok(page) => break page,
                Err(error) => self.pause_or_fail(error, &mut failing_since).await?,
            }
        };
        let rows = result.into_rows_result().map_err(|error| outcome::decode_error(&error))?;
        metrics::count_cql_rows(table(statement), rows.rows_num(), rows.rows_bytes_size());
        Ok((rows, paging_response))
    }

    /// Boxed for the same reasons as the [driver's requests](driver).
    fn send_read<'a>(
        &'a self,
        statement: &'a PreparedStatement,
        values: driver::Values<'a>,
        paging: &'a PagingState,
    ) -> BoxFuture<'a, Result<(QueryResult, PagingStateResponse), StoreError>> {
        Box::pin(async move {
            let attempts = self.hedging.begin_request();
            let mut routed = statement.clone();
            routed.set_load_balancing_policy(Some(attempts.clone()));

            let attempt = || driver::execute_page(&self.session, &routed, values, paging.clone());
            let result = attempts.run(attempt, || self.can_hedge(&[statement])).await;
            result.map_err(|error| outcome::read_error(&error))
        })
    }

    /// Executes a single write. It does no fencing itself, which content-addressed bodies do not need.
    pub async fn write(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<(), StoreError> {
        let _permit = self.permit().await?;
        self.write_all(&[statement], &[values]).await
    }

    /// Executes statements as a batch, which is atomic within one partition.
    pub async fn write_all<R: SerializeRow + Sync>(
        &self,
        statements: &[&PreparedStatement],
        values: &[R],
    ) -> Result<(), StoreError> {
        let values: Vec<_> = values.iter().map(|row| row as driver::Values<'_>).collect();
        let mut failing_since = None;
        loop {
            statements.iter().take(1).for_each(|first| count_request(first, "write"));
            let error = match self.send_write(statements, &values).await {
                Ok(_) => return Ok(()),
                // An earlier attempt may have been applied.
                Err(StoreError::Unavailable(detail)) if failing_since.is_some() => {
                    StoreError::MaybeApplied(detail)
                }
                Err(error) => error,
            };
            self.pause_or_fail(error, &mut failing_since).await?;
        }
    }

    /// Sends a single statement unbatched, which is cheaper for the server. Boxed like [`Self::send_read`].
    fn send_write<'a>(
        &'a self,
        statements: &'a [&'a PreparedStatement],
        values: &'a [driver::Values<'a>],
    ) -> BoxFuture<'a, Result<QueryResult, StoreError>> {
        if let Some(written) = self.written_tables.get() {
            written.lock().extend(
                statements.iter().filter_map(|statement| statement.get_table_name()).map(str::to_owned),
            );
        }

        Box::pin(async move {
            let attempts = self.hedging.begin_request();
            let can_hedge = || self.can_hedge(statements);

            let result = if let ([statement], [values]) = (statements, values) {
                let mut routed = (*statement).clone();
                routed.set_load_balancing_policy(Some(attempts.clone()));
                attempts.run(|| driver::execute(&self.session, &routed, *values), can_hedge).await
            } else {
                let mut batch = unlogged_batch(statements);
                batch.set_load_balancing_policy(Some(attempts.clone()));
                attempts.run(|| driver::batch(&self.session, &batch, values.to_vec()), can_hedge).await
            };
            result.map_err(|error| attempts.write_error(&error))
        })
    }

    fn can_hedge(&self, statements: &[&PreparedStatement]) -> bool {
        statements.iter().copied().all(hedging::may_hedge) && self.connected_servers().len() > 1
    }

    /// Sleeps before a retry if the error is transient and [`CqlClient::retry_for_ms`] allows it. Otherwise returns the error.
    pub async fn pause_or_fail(
        &self,
        error: StoreError,
        failing_since: &mut Option<Instant>,
    ) -> Result<(), StoreError> {
        let is_first = failing_since.is_none();
        let limit = Duration::from_millis(self.retry_for_ms.load(Ordering::Relaxed));
        if !outcome::is_transient(&error) || failing_since.get_or_insert_with(Instant::now).elapsed() >= limit
        {
            return Err(error);
        }
        if is_first {
            tracing::warn!(%error, "a request to the store failed and will be repeated");
        }
        sleep(RETRY_PAUSE).await;
        Ok(())
    }

    /// Executes a lightweight transaction, and returns whether it was applied.
    pub async fn compare_and_set(
        &self,
        statement: &PreparedStatement,
        values: impl SerializeRow + Sync,
    ) -> Result<bool, StoreError> {
        let _permit = self.permit().await?;
        count_request(statement, "lwt");
        let values: driver::Values<'_> = &values;
        let rows = self.send_write(&[statement], &[values]).await?.into_rows_result();
        let rows = rows.map_err(|error| outcome::decode_error(&error))?;
        let row = rows.first_row::<Row>().map_err(|error| outcome::decode_error(&error))?;
        match row.columns.first() {
            Some(Some(CqlValue::Boolean(applied))) => Ok(*applied),
            _ => Err(outcome::decode_error(&"the [applied] column is missing")),
        }
    }

    /// Acquires a permit for one request in flight.
    pub async fn permit(&self) -> Result<RequestPermit<'_>, StoreError> {
        self.limit.acquire().await
    }
}

fn unlogged_batch(statements: &[&PreparedStatement]) -> Batch {
    let mut batch = Batch::new(BatchType::Unlogged);
    batch.set_is_idempotent(statements.iter().all(|statement| statement.get_is_idempotent()));
    for statement in statements {
        batch.append_statement((*statement).clone());
    }
    batch
}

fn table(statement: &PreparedStatement) -> &str {
    statement.get_table_name().unwrap_or("other")
}

fn count_request(statement: &PreparedStatement, kind: &'static str) {
    metrics::count_cql_request(table(statement), kind);
}

/// A dedicated runtime for the driver, so that a busy shard cannot delay reading responses.
pub(super) struct DriverThreads(Option<Runtime>);

impl DriverThreads {
    fn start(count: usize) -> Result<DriverThreads, StoreError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(count)
            .thread_name("cql")
            .enable_all()
            .build();
        let start_error =
            |error| StoreError::Unavailable(format!("could not start the CQL client's threads: {error}"));
        Ok(DriverThreads(Some(runtime.map_err(start_error)?)))
    }

    /// Runs `work` to its end, even if the caller stops waiting.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let stopped_error = || StoreError::Unavailable("the CQL client's threads have stopped".into());
        let runtime = self.0.as_ref().ok_or_else(stopped_error)?;
        runtime.spawn(work).await.map_err(|_| stopped_error())
    }

    /// Opens a session whose tasks run on these threads. An error begins with `target`.
    async fn connect(&self, builder: SessionBuilder, target: &str) -> Result<Arc<Session>, StoreError> {
        match self.run(driver::connect(builder)).await? {
            Ok(session) => Ok(Arc::new(session)),
            Err(error) => Err(StoreError::Unavailable(format!("{target}: {}", outcome::describe(&error)))),
        }
    }
}

impl Drop for DriverThreads {
    /// Shuts down in the background, since an async thread must not block on a runtime.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
