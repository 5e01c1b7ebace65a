//! A node's lifecycle: start, serve, stop.
//!
//! Components start in dependency order (store, ownership, playbook, region, HTTP) and stop in reverse, so that none runs without its
//! dependencies.
//!
//! Reading order: start and stop (here), the initial playbook (`first_playbook`), cluster `membership`, and a node on a [`background`]
//! thread.

pub mod authentication;
mod first_playbook;
mod health;
mod membership;
pub(crate) mod plaintext_peers;
mod staging;
pub mod background;

use crate::journal_check::{self, JournalFailure};
use crate::{FEATURES, ROUTES, bundle, configuration, health_check};
use futures_util::future::OptionFuture;
use metrics_exporter_prometheus::PrometheusHandle;
use node_delivery::addresses::Addresses;
use node_runtime::environment::Environment;
use node_runtime::error::NodeError;
use node_runtime::jobs::{Job, Jobs, StopPhase};
use node_runtime::options::{NodeOptions, StoreKind};
use node_runtime::start_wait::StartWait;
use node_runtime::{telemetry, time_zones, version};
use node_web::feature::{Setup, States};
use node_web::server::serve_http;
use node_web::{CoreDependencies, node_header};

use actix_web::dev::ServerHandle;
use actix_web::rt;
use actors::serving::options::{Clock, RegionOptions, Uptime};
use actors::serving::region::Region;
use cluster::clock::ClockVerdict;
use first_playbook::{check_directory, resume_playbook};
use membership::Membership;
use node_delivery::gateway::Gateway;
use node_delivery::gateway::holds::{HoldError, HoldRegistry};
use node_playbooks::Playbooks;
use node_runtime::peer::renewal::start_reload_job;
use node_runtime::routing::node_state::{NodeState, StartRegion};
use node_runtime::routing::relay::WorkKind;
use node_runtime::store::claim::ClaimedShards;
use node_runtime::store::staging::{check as check_staging, mark as mark_staging};
use node_runtime::store::{NodeStore, retention};
use node_web::Core;
use node_web::api_tls::ApiTls;
use node_web::starting::StartGate;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;
use storage::Store;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// How often a stopping node checks for requests in flight.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How often a node without a playbook checks whether it can start firing timers.
const TIMER_RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Enough for the default rate of timers at 30 ms a turn.
const TIMERS_IN_FLIGHT_PER_THREAD: usize = 32;
/// How often histogram samples are aggregated. Otherwise they would grow without bound between scrapes.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
/// How long a stopping node waits for the store to release its shards. After that, their lease runs out by itself.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);
/// The signal for exceeding the file size limit. It has this number on Linux and macOS.
const SIGXFSZ: i32 = 25;

/// A running node.
pub struct Node {
    address: SocketAddr,
    core: Arc<Core>,
    store: NodeStore,
    server: ServerHandle,
    /// `None` for a standalone node.
    member: Option<Membership>,
}

/// How a node is asked to end.
enum Exit {
    Graceful,
    /// For a node that shares its process, which can't be killed by a signal.
    Crash,
}

impl Node {
    /// Starts a node: it answers HTTP when this returns, and is ready once it has a playbook. Must be called within an actix system.
    pub async fn start(options: NodeOptions, mut environment: Environment) -> Result<Node, NodeError> {
        let is_member = options.is_member() || options.peer.is_some() && environment.store.is_some();
        // A provided store is shared, so validate a member's options as if it were the CQL store.
        let store_kind = if is_member { StoreKind::Scylla } else { options.store };
        NodeOptions { store: store_kind, ..options.clone() }.check()?;
        let options = options.with_machine_defaults();
        #[cfg(feature = "test-util")]
        version::select_test_release((options.store == StoreKind::Scylla).then_some(&options.keyspace))
            .map_err(NodeError::Options)?;

        let describe = || FEATURES.iter().for_each(|feature| (feature.describe_metrics)());
        let recorder = telemetry::start(&options, &describe)?;
        node_runtime::descriptors::raise_limit();
        configuration::misspelt_variables().iter().for_each(|warning| warn!(message = warning));
        let authorities = || node_web::authorities(&options).map(|trusted| trusted.certificates().to_vec());
        telemetry::start_traces(&options.node_id, &authorities);
        time_zones::choose_newest();

        // The port opens before the store, so that probes learn what a slow start waits for.
        let listen_error = |error: std::io::Error| NodeError::not_listening("--http", &options.http, &error);
        let listener = TcpListener::bind(&options.http).map_err(listen_error)?;
        let address = listener.local_addr().map_err(listen_error)?;
        info!(%address, "listening");
        if options.has_peer_options() && !is_member {
            warn!("this node is standalone: a cluster member needs both --peer and --store scylla");
        }

        let wait = StartWait::default();
        let jobs = Jobs::default();
        let routes = Arc::clone(&ROUTES);
        let gate = StartGate::new(node_header(&options)?, wait.clone());
        let tls = ApiTls::from_options(&options)?;
        let server = serve_http(&options, listener, &gate, Arc::clone(&routes), tls.clone())?;

        let node_store = match &environment.store {
            Some(store) => NodeStore::Provided(Arc::clone(store)),
            None => NodeStore::open(&options, environment.embedded, &wait).await?,
        };
        let store = node_runtime::store::tracked::track_writes(node_store.as_dyn());
        let member_clock = is_member.then(|| environment.compare_clock_in_cluster());
        let clock = Arc::clone(&environment.clock);
        let mut states = States::default();

        check_staging(&node_store, &options).await?;
        let check_access = async || authentication::check_store(&options, address, &*store).await;
        node_store.retry_at_start(&options, &wait, check_access).await?;
        if node_store.scylla().is_some() {
            let check = async || check_directory(&options, &store, &clock).await;
            Box::pin(node_store.retry_at_start(&options, &wait, check)).await?;
        }
        // A keyspace may have other nodes, so only `store migrate` does this for it.
        if node_store.scylla().is_none() {
            version::finalize_if_outdated(&*store).await.map_err(|error| node_store.error(error))?;
        }
        let finalized =
            version::adopt_store_version(&*store).await.map_err(|error| node_store.error(error))?;

        states.insert(recorder);
        states.insert(JournalFailure::default());
        for feature in FEATURES {
            (feature.init)(&mut Setup {
                options: &options,
                store: &store,
                clock: &clock,
                states: &mut states,
            })?;
        }

        let (ClaimedShards { ownership, renewal }, member) = if let Some(member_clock) = member_clock {
            // A provided network has no ports.
            if environment.network.is_none() {
                plaintext_peers::check_new_cluster(&options, &node_store).await?;
            }
            let member =
                Membership::start(&options, &node_store, &environment, member_clock, &jobs, finalized, &wait)
                    .await?;
            (ClaimedShards { ownership: member.handle().clone(), renewal: None }, Some(member))
        } else {
            (node_store.claim(&options, &environment.uptime, clock().ms()).await?, None)
        };

        let node = Arc::new(node_state(
            &options,
            &ownership,
            &node_store.as_dyn(),
            &clock,
            environment.uptime,
            &states,
        ));
        let is_loopback = address.ip().is_loopback();
        let embedding = environment.embedding;
        let dependencies =
            CoreDependencies { options, node, store, clock, jobs, routes, states, embedding, is_loopback };
        let (core, audit_writer) = Core::new(dependencies)?;
        let core = Arc::new(core);
        core.serve_reports(WorkKind::Health, health_check::report);
        core.serve_reports(WorkKind::Diagnostics, bundle::diagnostics);
        if let Some(member) = &member {
            member.release_shards_until_loaded(&core);
        }
        node_store.retry_at_start(&core.options, &wait, async || authentication::start(&core).await).await?;
        gate.open(&core);

        if let Some(member) = &member {
            member.wait_until_admitted(&node_store, &wait).await?;
        }
        let load = async || load_state(&core, &node_store, member.as_ref(), &wait).await;
        Box::pin(node_store.retry_at_start(&core.options, &wait, load)).await?;

        node_store.mark_started();
        core.node.mark_started();

        if let Some(member) = &member {
            member.serve_peers(&core, &node_store);
            staging::start_job(&core);
        }
        if let Some(renewal) = renewal {
            renewal.start_job(&core.jobs, Arc::clone(&core.node));
        }
        if let Some(tls) = tls {
            start_reload_job(&core.jobs, "http_certificate", tls, Arc::clone(&core.clock));
        }
        node_store.start_jobs(&core.jobs, &core.router, &core.options, &core.clock);
        if let Some(store) = node_store.scylla() {
            node_recovery::lost_datacenters::start_job(&core, store);
        }

        node_web::jobs::start(&core, audit_writer);
        start_core_jobs(&core);
        FEATURES.iter().for_each(|feature| (feature.start_jobs)(&core));
        notify_jobs_on_changes(&core);

        if let Some(member) = &member {
            member.wait_until_active(&core.node).await;
        }
        info!(
            node = %ownership.node(), %address, shards = ownership.shard_count().get(),
            ready = core.node.check_ready().is_ok(), "started"
        );
        Ok(Node { address, core, store: node_store, server, member })
    }

    /// The HTTP listening address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until shutdown is requested or the node may no longer serve.
    async fn serve_until(self, exit_requested: impl Future<Output = Exit>) -> Result<(), NodeError> {
        let membership_error = tokio::select! {
            exit = exit_requested => match exit {
                Exit::Graceful => None,
                Exit::Crash => return self.crash().await,
            },
            // Closing the store returns the cause.
            () = self.store.wait_for_failure() => None,
            Some(error) = OptionFuture::from(self.member.as_ref().map(Membership::wait_until_ended)) => Some(error),
        };
        // Requests in flight are still answered, by the current owners.
        let stop_result = self.stop().await;
        membership_error.map_or(stop_result, Err)
    }

    /// Stops accepting work, drains the turns in flight, then flushes and closes the store.
    ///
    /// # Errors
    /// [`NodeError::DrainTimeout`] if calls remain after `drain_ms`; [`NodeError::Store`].
    pub async fn stop(self) -> Result<(), NodeError> {
        let drain_ms = self.core.options.drain_ms;
        let deadline = Instant::now() + Duration::from_millis(drain_ms);
        let jobs = &self.core.jobs;
        let call_timeout = Duration::from_millis(self.core.options.deadline_ms);
        jobs.stop(StopPhase::BeforeHandover, deadline).await;
        if let Some(member) = &self.member {
            member.hand_over_shards(&self.core.node, deadline).await;
        }
        let deadline = deadline.max(Instant::now() + call_timeout);
        // Calls are still served in this phase, so that delivery attempts in flight can record their outcomes.
        jobs.stop(StopPhase::AfterHandover, deadline).await;
        self.core.node.refuse_calls();
        self.server.pause().await;
        let requests = self.wait_for_requests(deadline).await;
        let remaining = deadline.saturating_duration_since(Instant::now());
        let calls = self.core.node.drain(u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX)).await;
        self.server.stop(requests == 0).await;
        self.core.audit.flush(call_timeout).await;
        jobs.stop(StopPhase::AfterRequests, Instant::now() + call_timeout).await;
        if let Some(log) = self.core.store.shared_log()
            && let Err(error) = log.release().await
        {
            info!(%error, "other nodes will recover this node's latest facts");
        }
        jobs.stop(StopPhase::Last, Instant::now() + RELEASE_TIMEOUT).await;
        if let Some(member) = self.member {
            member.stop().await;
        }
        self.store.close().await?;
        match calls {
            0 => {
                info!(address = %self.address, "stopped");
                Ok(())
            }
            calls => Err(NodeError::DrainTimeout { address: self.address, calls, drain_ms }),
        }
    }

    /// Ends the node's threads without finishing any work. A write that has reached the store may still be applied.
    async fn crash(self) -> Result<(), NodeError> {
        self.core.node.ownership().lease().revoke();
        self.server.stop(false).await;
        self.core.jobs.stop(StopPhase::Last, Instant::now()).await;
        if let Some(member) = self.member {
            member.stop().await;
        }

        self.core.node.drain(0).await;
        self.store.close().await
    }

    /// Waits for the requests in flight. Returns how many remain at `deadline`.
    async fn wait_for_requests(&self, deadline: Instant) -> usize {
        loop {
            let remaining = self.core.requests_in_flight();
            if remaining == 0 || Instant::now() >= deadline {
                return remaining;
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Brings the store up to date, and loads what the node needs before it serves. Safe to repeat.
async fn load_state(
    core: &Arc<Core>,
    node_store: &NodeStore,
    member: Option<&Membership>,
    wait: &StartWait,
) -> Result<(), NodeError> {
    // Cutoffs never move back, so a clock that nobody has seen leaves them to the retention job.
    if core.node.clock_status().verdict != ClockVerdict::Pending {
        retention::set_cutoffs(&*core.store, &core.options, (core.clock)()).await?;
    }
    if member.is_none() {
        mark_staging(&*core.store, &core.options).await?;
    }
    // Another node may have marked the store while this one waited for it.
    check_staging(node_store, &core.options).await?;
    version::advance(&*core.store, core.node.ownership()).await?;
    node_recovery::backup::prepare(core).await?;

    // Load the holds before serving, so that no held message is sent.
    core.state::<HoldRegistry>().refresh(&core.node).await.map_err(|error| match error {
        HoldError::Store(error) => NodeError::Store(error),
        error => NodeError::Unreadable(error.to_string()),
    })?;
    if !resume_playbook(core, member, wait).await? {
        warn!("no playbook is active: this node is not ready until one is posted to /v1/playbooks");
    }
    Ok(())
}

fn node_state(
    options: &NodeOptions,
    ownership: &cluster::Handle,
    store: &Arc<dyn Store>,
    clock: &Clock,
    uptime: Uptime,
    states: &States,
) -> NodeState {
    let region = RegionOptions {
        thread_count: options.thread_count,
        resident_bytes_max: options.resident_bytes_max,
        in_flight_max: options.in_flight_max,
        bulk_turns_max: options.bulk_turns_max,
        timers_per_second_max: options.wakes_per_second_max,
        timers_in_flight_max: options.thread_count.max(2).saturating_mul(TIMERS_IN_FLIGHT_PER_THREAD),
        uptime: uptime.clone(),
        dispatcher: states.get::<Gateway>().sink.clone(),
        addresses: Some(states.get::<Arc<Addresses>>().clone()),
        definitions: Some(states.get::<Playbooks>().definitions()),
        ..RegionOptions::default()
    };
    let store = Arc::clone(store);
    let clock = Arc::clone(clock);
    let region_ownership = ownership.clone();
    let start_region: StartRegion = Box::new(move |playbook| {
        Region::start(
            region.clone(),
            Arc::clone(&store),
            playbook,
            Arc::clone(&clock),
            region_ownership.clone(),
        )
    });
    NodeState::new(ownership.clone(), uptime, start_region)
}

/// Starts the jobs that belong to no feature.
fn start_core_jobs(core: &Arc<Core>) {
    configuration::start_job(core);
    crate::future_dates::start_job(core);
    journal_check::start_job(core);
    core.on_every_node(Job::periodic("metrics_upkeep", UPKEEP_INTERVAL), async |core, _| {
        core.state::<PrometheusHandle>().run_upkeep();
        Ok(())
    });
    core.start_busy_jobs("timers", start_timers);
}

fn start_timers(core: &Arc<Core>) {
    core.on_every_node(Job::continuous("timers"), async |core, _| {
        loop {
            // Returns at once until the first playbook is active.
            core.router.fire_timers().await;
            sleep(TIMER_RETRY_INTERVAL).await;
        }
    });
}

/// Notifies the jobs that watch a record, on all nodes, whenever this node changes it.
fn notify_jobs_on_changes(core: &Arc<Core>) {
    let weak = Arc::downgrade(core);
    core.store.on_record_change(Box::new(move |key| {
        weak.upgrade().inspect(|core| core.announce_change(key));
    }));
}

/// Runs a node on this thread until SIGTERM or SIGINT, then stops it.
pub fn run(options: NodeOptions) -> Result<(), NodeError> {
    rt::System::new().block_on(async move {
        let handle = |kind| signal(kind).map_err(|error| NodeError::system("a signal handler", &error));
        let terminate = handle(SignalKind::terminate())?;
        let interrupt = handle(SignalKind::interrupt())?;
        // With a handler, exceeding the file size limit fails the write instead of killing the process.
        let _file_size_handler = handle(SignalKind::from_raw(SIGXFSZ))?;
        let stop_requested = wait_for_signal(terminate, interrupt);
        tokio::pin!(stop_requested);
        let node = tokio::select! {
            node = Node::start(options, Environment::system()) => node?,
            signal = &mut stop_requested => {
                info!(signal, "stopped before the node had started");
                return Ok(());
            }
        };
        let shutdown = async {
            // Outside the macro, whose arguments are not evaluated when its level is disabled.
            let signal = stop_requested.await;
            info!(signal, "stopping");
            Exit::Graceful
        };
        let result = node.serve_until(shutdown).await;
        telemetry::stop_traces();
        result
    })
}

async fn wait_for_signal(mut terminate: Signal, mut interrupt: Signal) -> &'static str {
    tokio::select! {
        _ = terminate.recv() => "SIGTERM",
        _ = interrupt.recv() => "SIGINT",
    }
}
