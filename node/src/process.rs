//! A node's life: start, serve, stop.
//!
//! Starting goes from the inside out (store, ownership, playbook, region, HTTP), stopping from the outside
//! in, so that nothing is served before what it needs is there, and nothing is closed while somebody needs
//! it.
//!
//! Reading order: start and stop (here), the playbook to start with (`first_playbook`), the node's part in
//! its cluster (`membership`), its part in the log of facts (`fact_log`), a node on a thread of its own ([`background`]).

mod first_playbook;
mod membership;
mod result_watch;
mod fact_log;
pub mod background;

use crate::access::admin_token::{access_error, provide_admin_token};
use crate::access::audit::AuditLog;
use crate::access::door::Door;
use crate::access::sign_on::SignOn;
use crate::access::token_book::TokenBook;
use crate::base::error::NodeError;
use crate::base::options::NodeOptions;
use crate::base::start_wait::StartWait;
use crate::base::{clock, telemetry, time_zones};
use crate::campaigns::runner::CampaignRunner;
use crate::console;
use crate::facts::Feeds;
use crate::gateway::authorities::Authorities;
use crate::gateway::holds::{HoldBook, HoldError};
use crate::gateway::links::MessageLinks;
use crate::gateway::transport::TransportSettings;
use crate::gateway::{Gateway, GatewayOptions, RunningGateway};
use crate::http::api_tls::ApiTls;
use crate::http::client_stream::ClientStream;
use crate::http::long_work::LongWork;
use crate::http::recent_events::{RecentEvents, share};
use crate::http::slow_clients::WaitingBytes;
use crate::http::starting::{StartGate, ThreadGate, pass_gate};
use crate::http::taken_answer::watch_connection;
use crate::http::{self, Services};
use crate::learner::Learner;
use crate::learner::old_tables;
use crate::peer::renewal::follow_files;
use crate::playbooks::Playbooks;
use crate::playbooks::preflight::Preflights;
use crate::playbooks::spelling_links::SpellingLinks;
use crate::results::backtest_run::Backtests;
use crate::results::counter::ResultCounter;
use crate::routing::router::CallBounds;
use crate::routing::{NodeState, Router};
use crate::sources::{RunningSources, SourceContext};
use crate::store::claim::{ClaimRenewal, ClaimedShards, RenewalOutcome};
use crate::store::{NodeStore, retention, writable};
use crate::vouchers::VoucherPools;
use crate::vouchers::watch::watch_pools;
use actix_http::error::DispatchError;
use actix_http::{HttpService, Protocol};
use actix_service::{IntoServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::{AppConfig, Server, ServerHandle};
use actix_web::http::header::HeaderValue;
use actix_web::rt::net::TcpStream;
use actix_web::{App, middleware, rt};
use actors::serving::options::{Clock, MessageSink, RegionOptions, Uptime};
use actors::serving::region::{Region, take_turns_here};
use fact_log::keep_fact_log;
use first_playbook::{playbook_error, resume_playbook};
use futures_util::FutureExt;
use futures_util::future::join;
use membership::Membership;
use result_watch::watch_results;
use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::Store;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// How long open connections may take to hear their last answers once no request is in hand, in seconds.
const CONNECTIONS_LINGER_S: u64 = 1;
/// How long a connection is kept open between two requests. Longer than load balancers and clients keep
/// theirs (a minute, by most defaults), so that it is they who let go: a request is never sent into a
/// connection that is just being closed.
const IDLE_CONNECTION_MAX: Duration = Duration::from_secs(75);
/// How often a stopping node looks whether requests are left.
const POLL_EVERY: Duration = Duration::from_millis(10);
/// How often a node without a playbook looks whether it has customers to wake by now.
const WAKE_RETRY_EVERY: Duration = Duration::from_millis(250);
/// How often a node looks for playbooks that are to be activated.
const SCHEDULE_EVERY: Duration = Duration::from_secs(1);
/// How often histograms are summed up: between two scrapes they would grow without bound.
const UPKEEP_EVERY: Duration = Duration::from_secs(5);
/// How often old entries of the audit are looked for.
const AUDIT_PURGE_EVERY: Duration = Duration::from_secs(3_600);
/// The signal of a write beyond the limit of a file's size, by its number on Linux and macOS.
const SIGXFSZ: i32 = 25;
/// Connections that wait to be taken; the system's usual bound.
const BACKLOG: u32 = 1024;

/// A running node.
pub struct Node {
    address: SocketAddr,
    services: Arc<Services>,
    store: NodeStore,
    server: ServerHandle,
    metrics_upkeep: rt::task::JoinHandle<()>,
    waking: rt::task::JoinHandle<()>,
    purging: rt::task::JoinHandle<()>,
    scheduling: rt::task::JoinHandle<()>,
    linking: rt::task::JoinHandle<()>,
    sharing: Option<rt::task::JoinHandle<()>>,
    following: rt::task::JoinHandle<()>,
    auditing: rt::task::JoinHandle<()>,
    watching: rt::task::JoinHandle<()>,
    pool_watch: rt::task::JoinHandle<()>,
    facts: Option<rt::task::JoinHandle<()>>,
    gateway: RunningGateway,
    sources: RunningSources,
    feeds: rt::task::JoinHandle<()>,
    campaigns: rt::task::JoinHandle<()>,
    results: rt::task::JoinHandle<()>,
    learning: [rt::task::JoinHandle<()>; 2],
    shards: ShardHold,
}

/// By what this node owns its shards.
enum ShardHold {
    /// By its data directory, which no other process can open.
    DataDirectory,
    /// By a claim in the shared store, which has to be renewed.
    Claim(RenewalTask),
    /// By the agreement of its cluster.
    Cluster(Membership),
}

impl ShardHold {
    /// Waits until this node may own no shards any more, and says why.
    async fn lost(&self) -> NodeError {
        match self {
            ShardHold::Cluster(member) => member.ended().await,
            ShardHold::DataDirectory | ShardHold::Claim(_) => std::future::pending().await,
        }
    }
}

/// How the shards were claimed, before the node serves them.
enum ShardClaim {
    Alone(Option<ClaimRenewal>),
    Cluster(Membership),
}

/// The task that renews a claim, and the signal by which it releases the shards.
struct RenewalTask {
    stop: oneshot::Sender<()>,
    task: rt::task::JoinHandle<()>,
}

impl Node {
    /// Starts a node: it answers HTTP when this returns, and is ready once it has a playbook. Must be called
    /// within an actix system.
    ///
    /// # Errors
    /// See [`NodeError`].
    pub async fn start(options: NodeOptions) -> Result<Node, NodeError> {
        options.check()?;
        let metrics = telemetry::start(&options)?;
        time_zones::choose_newest();
        let not_listening = |error: std::io::Error| NodeError::not_listening("--http", &options.http, &error);
        let listener = TcpListener::bind(&options.http).map_err(not_listening)?;
        let address = listener.local_addr().map_err(not_listening)?;
        info!(%address, "listening");
        if options.wants_others() && !options.is_member() {
            warn!("this node serves alone: a member of a cluster needs both --peer and --store scylla");
        }
        let (clock, uptime) = (clock::wall(), clock::uptime());
        let wait = StartWait::default();
        let node_header = HeaderValue::from_str(&options.node_id)
            .map_err(|error| NodeError::Options(format!("node_id: {error}")))?;
        let gate = StartGate::new(node_header.clone(), wait.clone());
        let tls = ApiTls::of(&options)?;
        let server = serve_http(&options, listener, &gate, tls.clone())?;
        let store = NodeStore::open(&options, &wait).await?;
        let shared_store = store.shared();
        let playbooks = Playbooks::new(Arc::clone(&shared_store), Arc::clone(&clock));
        // Read before the node owns anything: its shards do not wait for it.
        playbooks.in_force().await.map_err(playbook_error)?;
        let (ownership, claim) = match options.is_member() {
            true => {
                let member = Membership::start(&options, &store, &uptime, &clock, &wait).await?;
                (member.handle().clone(), ShardClaim::Cluster(member))
            }
            false => {
                let ClaimedShards { ownership, renewal } =
                    store.claim(&options, &uptime, clock().ms()).await?;
                (ownership, ShardClaim::Alone(renewal))
            }
        };
        retention::set_expiry(&*shared_store, &options, clock()).await?;
        let is_loopback = address.ip().is_loopback();
        let access =
            TokenBook::new(Arc::clone(&shared_store), Arc::clone(&clock), options.access, is_loopback);
        access.begin().await.map_err(access_error)?;
        if let Some(token) = provide_admin_token(&access, options.admin_token_file.as_deref()).await? {
            show_once(&token);
        }
        tell_door(&access);
        let sign_on = SignOn::of(&options, &clock)?;
        let (audit, audit_writer) = AuditLog::new(&shared_store, &options.node_id);
        let (gateway, way_out) = Gateway::new();
        let node = Arc::new(node_state(&options, &ownership, &shared_store, &clock, uptime, way_out));
        let router = Arc::new(Router::new(Arc::clone(&node), call_bounds(&options)));
        let (waiting_bytes, long_work) = (WaitingBytes::new(&options).into(), LongWork::new(&options));
        let recent_events = RecentEvents::new(&options.node_id);
        let links = Arc::new(MessageLinks::new(Arc::clone(&shared_store), options.links_url.clone()));
        let services = Arc::new(Services {
            options,
            router,
            node,
            access,
            sign_on,
            audit,
            playbooks,
            preflights: Preflights::default(),
            backtests: Backtests::default(),
            spellings: SpellingLinks::default(),
            holds: HoldBook::new(Arc::clone(&shared_store)),
            store: shared_store,
            clock,
            metrics,
            waiting_bytes,
            long_work,
            gateways: gateway.health(),
            links,
            sources: Arc::default(),
            recent_events,
            trials: gateway.trials(),
            requests_in_hand: AtomicUsize::new(0),
            node_header,
        });
        gate.open(&services);
        if let ShardClaim::Cluster(member) = &claim {
            member.wait_until_admitted(&store, &wait).await?;
        }
        let member = match &claim {
            ShardClaim::Cluster(member) => Some(member),
            ShardClaim::Alone(_) => None,
        };
        // Before anybody is served: nothing that is held leaves in between.
        services.holds.look(&services.node).await.map_err(|error| match error {
            HoldError::Store(error) => NodeError::Store(error),
            error => NodeError::Unreadable(error.to_string()),
        })?;
        if !resume_playbook(&services, member, &wait).await? {
            warn!("no playbook is in force: this node is not ready until one is posted to /v1/playbooks");
        }
        services.node.note_started();
        let metrics_upkeep = rt::spawn(sum_up_metrics(Arc::clone(&services)));
        let gateway_options = GatewayOptions {
            data_dir: services.options.data_dir.clone(),
            secrets_dir: services.options.channel_secrets_dir.clone(),
            authorities: Authorities::read(services.options.channel_authorities.as_deref())
                .map_err(NodeError::Options)?,
        };
        let (router, clock) = (Arc::clone(&services.router), Arc::clone(&services.clock));
        let settings = Arc::new(TransportSettings::new(gateway_options));
        let feeds = Feeds {
            node: Arc::clone(&services.node),
            store: Arc::clone(&services.store),
            clock: Arc::clone(&clock),
            settings: Arc::clone(&settings),
        };
        let vouchers = VoucherPools::new(Arc::clone(&services.store));
        let pool_watch = rt::spawn(watch_pools(vouchers.clone(), Arc::clone(&services.node)));
        let shared = (vouchers, Arc::clone(&services.links));
        let gateway = gateway.start(router, clock, settings, Arc::clone(&services.holds.under_way), shared);
        let feeds = rt::spawn(feeds.run());
        let campaigns = CampaignRunner {
            router: Arc::clone(&services.router),
            store: Arc::clone(&services.store),
            clock: Arc::clone(&services.clock),
        };
        let campaigns = rt::spawn(campaigns.run());
        let counter = ResultCounter { node: Arc::clone(&services.node), store: Arc::clone(&services.store) };
        let results = rt::spawn(join(counter.run(), watch_results(Arc::clone(&services))).map(drop));
        let learner = Learner {
            node: Arc::clone(&services.node),
            store: Arc::clone(&services.store),
            clock: Arc::clone(&services.clock),
        };
        let learning = [rt::spawn(learner.clone().run()), rt::spawn(learner.follow())];
        let waking = rt::spawn(wake_customers(Arc::clone(&services)));
        let scheduling =
            join(activate_playbooks(Arc::clone(&services)), follow_catalogue(Arc::clone(&services)));
        let scheduling = rt::spawn(scheduling.map(drop));
        let sources = read_sources(&services);
        let purging = retention::purge_rows(
            Arc::clone(&services.store),
            store.embedded(),
            services.options.clone(),
            Arc::clone(&services.clock),
        );
        let keeping = old_tables::keep_tables(
            Arc::clone(&services.node),
            Arc::clone(&services.store),
            services.options.clone(),
            Arc::clone(&services.clock),
        );
        let purging = rt::spawn(join(purging, keeping).map(drop));
        let linking = rt::spawn(link_spellings(Arc::clone(&services)));
        // A node that is alone has nobody to tell.
        let sharing = services.options.is_member().then(|| rt::spawn(share(Arc::clone(&services))));
        let following = rt::spawn(follow_tokens(Arc::clone(&services), tls));
        let auditing = rt::spawn(audit_writer.run());
        let node = Arc::clone(&services.node);
        let watching =
            rt::spawn(writable::watch_writes(store.embedded(), move |why| node.note_store_trouble(why)));
        let facts = store.over_cql().map(|_| {
            let (router, clock) = (Arc::clone(&services.router), Arc::clone(&services.clock));
            let node_id = services.options.node_id.clone();
            rt::spawn(keep_fact_log(Arc::clone(&services.store), router, node_id, clock))
        });
        info!(
            node = %ownership.node(), %address, shards = ownership.shard_count().get(),
            ready = services.node.check_ready().is_ok(), "started"
        );
        let shards = match claim {
            ShardClaim::Alone(None) => ShardHold::DataDirectory,
            ShardClaim::Alone(Some(renewal)) => ShardHold::Claim(renew_claim(renewal, &services)),
            ShardClaim::Cluster(mut member) => {
                member.serve_peers(&services, &store);
                ShardHold::Cluster(member)
            }
        };
        Ok(Node {
            address,
            services,
            store,
            server,
            metrics_upkeep,
            waking,
            purging,
            scheduling,
            linking,
            sharing,
            following,
            auditing,
            watching,
            pool_watch,
            facts,
            gateway,
            sources,
            feeds,
            campaigns,
            results,
            learning,
            shards,
        })
    }

    /// Where HTTP is answered.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until told to stop, or until it may not serve any more.
    ///
    /// # Errors
    /// As [`Node::stop`]; [`NodeError::LeftCluster`].
    async fn serve_until(self, told_to_stop: impl Future<Output = ()>) -> Result<(), NodeError> {
        let lost = tokio::select! {
            () = told_to_stop => None,
            error = self.shards.lost() => Some(error),
        };
        // What is in hand is still answered, by the owners of now.
        let stopped = self.stop().await;
        lost.map_or(stopped, Err)
    }

    /// Stops taking work, finishes turns in hand, flushes and closes the store.
    ///
    /// # Errors
    /// [`NodeError::CutShort`] when calls were still in hand after `drain_ms`; [`NodeError::Store`].
    pub async fn stop(self) -> Result<(), NodeError> {
        let drain_ms = self.services.options.drain_ms;
        let until = Instant::now() + Duration::from_millis(drain_ms);
        // Another node goes on with them.
        self.campaigns.abort();
        // First: what they have read is applied and committed, and other nodes read on.
        self.sources.stop(until).await;
        if let ShardHold::Cluster(member) = &self.shards {
            member.hand_over_shards(&self.services.node, until).await;
        }
        let until = until.max(Instant::now() + Duration::from_millis(self.services.options.deadline_ms));
        self.feeds.abort();
        self.results.abort();
        self.learning.iter().for_each(rt::task::JoinHandle::abort);
        // While calls are still served: customers are told what became of the attempts under way.
        self.gateway.stop(until).await;
        self.waking.abort();
        self.scheduling.abort();
        self.linking.abort();
        if let Some(sharing) = &self.sharing {
            sharing.abort();
        }
        self.services.node.refuse_calls();
        self.server.pause().await;
        let requests = self.wait_for_requests(until).await;
        let patience = until.saturating_duration_since(Instant::now());
        let calls = self.services.node.drain(u64::try_from(patience.as_millis()).unwrap_or(u64::MAX)).await;
        self.server.stop(requests == 0).await;
        self.metrics_upkeep.abort();
        self.purging.abort();
        self.following.abort();
        self.services.audit.flush(Duration::from_millis(self.services.options.deadline_ms)).await;
        self.auditing.abort();
        self.watching.abort();
        self.pool_watch.abort();
        if let Some(facts) = self.facts {
            facts.abort();
            if let Err(error) = self.services.store.end_fact_log().await {
                info!(%error, "other nodes will look through this node's last facts");
            }
        }
        match self.shards {
            ShardHold::DataDirectory => {}
            ShardHold::Claim(RenewalTask { stop, task }) => {
                // An error means that the task has ended: the shards are another node's.
                let _ = stop.send(());
                let _ = task.await;
            }
            ShardHold::Cluster(member) => member.stop().await,
        }
        self.store.close().await?;
        match calls {
            0 => {
                info!(address = %self.address, "stopped");
                Ok(())
            }
            calls => Err(NodeError::CutShort { address: self.address, calls, drain_ms }),
        }
    }

    /// Waits until no request is in hand; how many were left at `until`.
    async fn wait_for_requests(&self, until: Instant) -> usize {
        loop {
            let left = self.services.requests_in_hand.load(Ordering::Acquire);
            if left == 0 || Instant::now() >= until {
                return left;
            }
            sleep(POLL_EVERY).await;
        }
    }
}

fn call_bounds(options: &NodeOptions) -> CallBounds {
    CallBounds {
        in_flight_max: options.in_flight_max,
        deadline: Duration::from_millis(options.deadline_ms),
        retry_after_ms: options.retry_after_s.saturating_mul(1000),
    }
}

fn node_state(
    options: &NodeOptions,
    ownership: &cluster::Handle,
    store: &Arc<dyn Store>,
    clock: &Clock,
    uptime: Uptime,
    way_out: MessageSink,
) -> NodeState {
    let region = RegionOptions {
        thread_count: options.thread_count,
        resident_bytes_max: options.resident_bytes_max,
        in_hand_max: options.in_flight_max,
        wakes_per_second_max: options.wakes_per_second_max,
        uptime: uptime.clone(),
        way_out,
        ..RegionOptions::default()
    };
    let (store, clock, owned) = (Arc::clone(store), Arc::clone(clock), ownership.clone());
    let start_region = move |playbook| {
        Region::start(region.clone(), Arc::clone(&store), playbook, Arc::clone(&clock), owned.clone())
    };
    NodeState::new(ownership.clone(), uptime, Box::new(start_region))
}

/// Serves the routes to whom the gate lets pass.
fn serve_http(
    options: &NodeOptions,
    listener: TcpListener,
    gate: &StartGate,
    tls: Option<ApiTls>,
) -> Result<ServerHandle, NodeError> {
    let (gate, patience) = (gate.clone(), Duration::from_millis(options.stall_ms));
    let server = Server::build()
        .workers(options.thread_count)
        .backlog(BACKLOG)
        .disable_signals()
        .shutdown_timeout(CONNECTIONS_LINGER_S);
    let stopping = server.graceful_shutdown_signal();
    let connections = move || {
        take_turns_here();
        let (node, stopping) = (gate.node(), stopping.clone());
        let app = App::new()
            .app_data(Rc::new(ThreadGate::new(gate.clone())))
            .configure(console::configure)
            .configure(http::configure)
            .wrap(middleware::from_fn(http::observe_request))
            .wrap(middleware::from_fn(pass_gate));
        let app = app.into_factory().map_err(|error: actix_web::Error| error.error_response());
        let watch = watch_connection(patience);
        let requests = HttpService::build()
            .graceful_shutdown_signal(move || {
                let stopping = stopping.clone();
                async move { stopping.notified().await }
            })
            .keep_alive(IDLE_CONNECTION_MAX)
            .client_disconnect_timeout(Duration::from_secs(CONNECTIONS_LINGER_S))
            .on_connect_ext(move |client: &ClientStream, _| watch(client.tcp()))
            .finish(map_config(app, |()| AppConfig::default()));
        let tls = tls.clone();
        let stream = move |stream: TcpStream| {
            let (peer, node, tls) = (stream.peer_addr().ok(), node.clone(), tls.clone());
            async move {
                let stream = ClientStream::accept(stream, tls, node).await.map_err(DispatchError::Io)?;
                Ok((stream, Protocol::Http1, peer))
            }
        };
        fn_service(stream).and_then(requests)
    };
    let server = server.listen("http", listener, connections);
    let server = server.map_err(|error| NodeError::not_listening("--http", &options.http, &error))?.run();
    let handle = server.handle();
    rt::spawn(server);
    Ok(handle)
}

/// Reads the playbook's sources. Their events are applied as those of a stream are.
fn read_sources(services: &Arc<Services>) -> RunningSources {
    let applying = Arc::clone(services);
    let context = SourceContext {
        apply: Arc::new(move |events| {
            let services = Arc::clone(&applying);
            Box::pin(async move { http::events::apply_each(&services, events).await })
        }),
        store: Arc::clone(&services.store),
        clock: Arc::clone(&services.clock),
        health: Arc::clone(&services.sources),
        secrets_dir: services.options.channel_secrets_dir.clone(),
        authorities: services.options.channel_authorities.clone(),
        event_bytes_max: services.options.line_bytes_max,
    };
    RunningSources::start(Arc::clone(&services.node), context)
}

fn renew_claim(renewal: ClaimRenewal, services: &Arc<Services>) -> RenewalTask {
    let (stop, stopped) = oneshot::channel();
    let (ownership, node) = (services.node.ownership().clone(), Arc::clone(&services.node));
    let tell = move |outcome| match outcome {
        RenewalOutcome::Renewed => node.note_store(true),
        RenewalOutcome::Unanswered => node.note_store(false),
        RenewalOutcome::Lost => node.note_lost_claim(),
    };
    RenewalTask { stop, task: rt::spawn(renewal.run(ownership, tell, stopped)) }
}

async fn sum_up_metrics(services: Arc<Services>) {
    loop {
        sleep(UPKEEP_EVERY).await;
        services.metrics.run_upkeep();
    }
}

/// Follows the tokens of all nodes and the files of the certificate for callers, and lets go of old entries of the audit.
async fn follow_tokens(services: Arc<Services>, tls: Option<ApiTls>) {
    let purge = async {
        loop {
            if services.node.ownership().works_for_all() {
                let purged = services.audit.purge((services.clock)(), services.options.audit_days).await;
                if let Err(error) = purged {
                    warn!(%error, "could not remove old entries of the audit");
                }
            }
            sleep(AUDIT_PURGE_EVERY).await;
        }
    };
    let renew = async {
        if let Some(tls) = tls {
            follow_files(tls, Arc::clone(&services.clock)).await;
        }
    };
    let sign_on = async {
        if let Some(sign_on) = &services.sign_on {
            sign_on.follow().await;
        }
    };
    tokio::join!(services.access.follow(), purge, renew, sign_on);
}

/// Says whom the node lets in without a token.
fn tell_door(access: &TokenBook) {
    match (access.door(), access.warning()) {
        (_, Some(warning)) => warn!("{warning}"),
        (Door::Machine, None) => {
            info!(
                "programs on this machine may do everything without a token; requests that come through a proxy need one"
            );
        }
        (Door::Closed | Door::Open, None) => {
            info!("every request needs a token, except for /healthz and /readyz");
        }
    }
}

/// To stdout, and not to the log: that is kept, and sent elsewhere.
fn show_once(token: &str) {
    let text = format!(
        "The admin's token of this store, shown this once:\n\n    {token}\n\nUse it as RAPPORT_TOKEN, and make others with `rapport access \
         token create`.\n"
    );
    if let Err(error) = std::io::stdout().lock().write_all(text.as_bytes()) {
        warn!(%error, "the admin's token could not be shown: write one of your own into a file, name it as admin_token_file, and start again");
    }
}

async fn follow_catalogue(services: Arc<Services>) {
    services.playbooks.follow_catalogue(&services.node).await;
}

async fn link_spellings(services: Arc<Services>) {
    services.spellings.keep(&services.router, &services.store).await;
}

/// Begins when customers are served: with the first playbook.
async fn wake_customers(services: Arc<Services>) {
    loop {
        services.router.wake_customers().await;
        sleep(WAKE_RETRY_EVERY).await;
    }
}

/// Activates playbooks whose time has come.
async fn activate_playbooks(services: Arc<Services>) {
    let mut is_troubled = false;
    loop {
        sleep(SCHEDULE_EVERY).await;
        let looked = services.playbooks.activate_due(&services.node).await;
        if let Err(error) = &looked
            && !is_troubled
        {
            warn!(%error, "could not look for scheduled playbooks");
        }
        is_troubled = looked.is_err();
    }
}

/// Runs a node on this thread until SIGTERM or SIGINT, then stops it.
///
/// # Errors
/// See [`NodeError`].
pub fn run(options: NodeOptions) -> Result<(), NodeError> {
    rt::System::new().block_on(async move {
        let handle = |kind| signal(kind).map_err(|error| NodeError::system("a signal handler", &error));
        let (terminate, interrupt) = (handle(SignalKind::terminate())?, handle(SignalKind::interrupt())?);
        // With a handler, a file at the limit of its size is an error of the write, and no end of the process.
        let _too_large = handle(SignalKind::from_raw(SIGXFSZ))?;
        let told_to_stop = wait_for_signal(terminate, interrupt);
        tokio::pin!(told_to_stop);
        let node = tokio::select! {
            node = Node::start(options) => node?,
            signal = &mut told_to_stop => {
                info!(signal, "stopped before the node had started");
                return Ok(());
            }
        };
        let told = async {
            // Not within the line of the log: what stands there does not happen when the level leaves the line out.
            let signal = told_to_stop.await;
            info!(signal, "stopping");
        };
        node.serve_until(told).await
    })
}

async fn wait_for_signal(mut terminate: Signal, mut interrupt: Signal) -> &'static str {
    tokio::select! {
        _ = terminate.recv() => "SIGTERM",
        _ = interrupt.recv() => "SIGINT",
    }
}
