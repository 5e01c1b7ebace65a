//! The HTTP infrastructure shared by all features: authentication, the audit log, routes, request parsing, errors and limits.
//!
//! A feature crate declares a [`Feature`], and its handlers and jobs work with the [`Core`]. Handlers are thin: a
//! request becomes a command, the router takes it to its customer, and the reply becomes JSON.
//!
//! A request passes the [`server`], [`client_stream`], [`starting`], [`observe_request`], [`admission`] and [`routes`], in that order.

mod client_stream;
pub mod api_tls;
pub mod starting;
pub mod routes;
pub mod page_session;
pub mod sealed_row;
pub mod admission;
mod origins;
mod revocation;
pub mod channel_access;
pub mod masks;
mod encodings;
pub mod limits;
pub mod handler;
pub mod extract;
pub mod request;
pub mod reply;
pub mod error;
mod blocking_pool;
pub mod slow_clients;
mod buffered_response;
mod trace_context;
pub mod customer_rows;
pub mod personal_rows;
pub mod origin_totals;
pub mod missed_entries;
pub mod event_days;
pub mod stage_rounds;
pub mod import_problems;
pub mod list_loads;
pub mod bulk;
pub mod sample;
mod openapi;
pub mod access;
pub mod feature;
pub mod dependents;
pub mod customer;
pub mod file_erasure;
pub mod scan;
pub mod tasks;
pub mod jobs;
pub mod journal;
mod http;
pub mod metrics;
pub mod traffic;
pub mod server;

use crate::access::audit::{AuditLog, AuditWriter};
use crate::access::caller::Caller;
use crate::access::sign_on::SignOn;
use crate::access::token_registry::TokenRegistry;
use crate::blocking_pool::BlockingPool;
use crate::error::Problem;
use crate::feature::{Feature, States};
use crate::limits::Limits;
use crate::metrics::RouteMetrics;
use crate::page_session::CONSOLE_PREFIX;
use crate::routes::RouteTable;
use crate::slow_clients::BufferBudget;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use actix_web::http::header::{AcceptEncoding, CONNECTION, HeaderName, HeaderValue, ORIGIN};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpResponse};
use actors::serving::options::Clock;
use node_outbound::GatewayOptions;
use node_outbound::allowlist::{Allowlist, OutboundTarget};
use node_outbound::authorities::CertificateAuthorities;
use node_outbound::transport::TransportSettings;
use node_runtime::call_error::CallError;
use node_runtime::embedding::Embedding;
use node_runtime::error::NodeError;
use node_runtime::jobs::{Job, JobContext, JobResult, Jobs};
use node_runtime::options::NodeOptions;
use node_runtime::routing::relay::WorkKind;
use node_runtime::routing::router::CallLimits;
use node_runtime::routing::{NodeState, Router};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::Store;
use storage::metrics::Stopwatch;

/// The console's pages, counted together.
static PAGE_METRICS: RouteMetrics = RouteMetrics::new(CONSOLE_PREFIX);
/// The response header that names the serving node.
pub const NODE_HEADER: HeaderName = HeaderName::from_static("x-rapport-node");

/// Authentication, the audit log, and cluster and job administration.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    describe_metrics: metrics::describe,
    export: Some(("audit", |core, ids| Box::pin(http::audit::export(core, ids)))),
    ..Feature::NONE
};

/// Marks a HEAD request in its extensions, since handlers see it as a GET.
pub struct HeadRequest;

/// The services shared by the handlers and jobs of all features.
pub struct Core {
    pub options: NodeOptions,
    /// Routes calls to customers.
    pub router: Arc<Router>,
    /// The active playbook, readiness and shutdown state.
    pub node: Arc<NodeState>,
    pub store: Arc<dyn Store>,
    /// The wall clock.
    pub clock: Clock,
    pub jobs: Jobs,
    pub embedding: Embedding,
    /// The settings for calls to other systems.
    pub outbound: Arc<TransportSettings>,
    /// The routes of all features.
    pub routes: Arc<RouteTable>,
    pub access: TokenRegistry,
    /// The provider of single sign-on, if there is one.
    pub sign_on: Option<SignOn>,
    session_key: page_session::SessionKey,
    pub audit: AuditLog,
    pub traffic: traffic::Traffic,
    pub event_counts: event_days::UnsavedCounts,
    /// Counts the bodies and responses in memory.
    pub buffer_budget: Arc<BufferBudget>,
    /// Runs work that is too slow for the HTTP worker threads.
    pub blocking_pool: BlockingPool,
    /// A separate pool for parsing large bodies, so that events never queue behind a preview or a playbook edit.
    pub body_pool: BlockingPool,
    scan_throttle: scan::ScanThrottle,
    read_throttle: scan::ScanThrottle,
    file_passes: file_erasure::Passes,
    states: States,
    requests_in_flight: AtomicUsize,
    /// For [`personal_rows`].
    row_versions: storage::RowVersions,
    node_header: HeaderValue,
}

/// The arguments of [`Core::new`].
pub struct CoreDependencies {
    pub options: NodeOptions,
    pub node: Arc<NodeState>,
    pub store: Arc<dyn Store>,
    pub clock: Clock,
    pub jobs: Jobs,
    pub routes: Arc<RouteTable>,
    pub states: States,
    pub embedding: Embedding,
    /// Whether HTTP is served on a loopback address.
    pub is_loopback: bool,
}

impl Core {
    /// The core, and the writer of its audit log for [`jobs::start`].
    pub fn new(dependencies: CoreDependencies) -> Result<(Core, AuditWriter), NodeError> {
        let CoreDependencies { options, node, store, clock, jobs, routes, states, embedding, is_loopback } =
            dependencies;
        let call_limits = CallLimits {
            in_flight_max: options.in_flight_max,
            thread_count: options.thread_count,
            deadline: Duration::from_millis(options.deadline_ms),
            retry_after_ms: options.retry_after_s.saturating_mul(1000),
        };
        let outbound = GatewayOptions {
            allowlist: allowlist(&options),
            secrets_dir: options.channel_secrets_dir.clone(),
            authorities_file: options.channel_authorities.clone(),
            certificate_files: options.channel_tls_certificate.clone().zip(options.channel_tls_key.clone()),
            authorities: gateway_tls(&options).map_err(NodeError::Options)?,
        };
        let (audit, audit_writer) = AuditLog::new(&store, &options.node_id, options.audit_days);
        let core = Core {
            router: Arc::new(Router::new(Arc::clone(&node), call_limits)),
            outbound: Arc::new(TransportSettings::new(outbound)),
            access: TokenRegistry::new(Arc::clone(&store), Arc::clone(&clock), options.access, is_loopback),
            sign_on: SignOn::from_options(&options, &clock)?,
            session_key: page_session::SessionKey::default(),
            buffer_budget: BufferBudget::new(&options).into(),
            blocking_pool: BlockingPool::new(&options),
            body_pool: BlockingPool::new(&options),
            file_passes: file_erasure::Passes::default(),
            event_counts: event_days::UnsavedCounts::default(),
            traffic: traffic::Traffic::default(),
            read_throttle: scan::ScanThrottle::for_reads(&options),
            scan_throttle: scan::ScanThrottle::new(options.thread_count),
            requests_in_flight: AtomicUsize::new(0),
            row_versions: storage::RowVersions::default(),
            node_header: node_header(&options)?,
            options,
            node,
            store,
            clock,
            jobs,
            embedding,
            routes,
            audit,
            states,
        };
        Ok((core, audit_writer))
    }

    /// A feature's state: see [`States::get`].
    pub fn state<T: Any>(&self) -> &T {
        self.states.get()
    }

    /// Refuses a URL whose host is not in `allowed_hosts`.
    pub fn require_allowed_host(&self, url: &str) -> Result<(), Problem> {
        let target = OutboundTarget::from_url(url);
        self.outbound
            .options()
            .allowlist
            .check(&target)
            .map_err(|refusal| Problem::forbidden("host_not_allowed", format!("{target} {refusal}")))
    }

    /// Requests whose response has not begun yet.
    pub fn requests_in_flight(&self) -> usize {
        self.requests_in_flight.load(Ordering::Acquire)
    }

    /// Calls `start`, whose jobs do work for every message, fact or customer. Unless the node is small, they get a thread of their own.
    pub fn start_busy_jobs(self: &Arc<Self>, thread_name: &str, start: fn(&Arc<Core>)) {
        if self.options.is_small_node() {
            return start(self);
        }

        let core = Arc::clone(self);
        self.jobs.start_on_new_thread(thread_name, move || start(&core));
    }

    /// Runs a job on every node, with this core.
    pub fn on_every_node(
        self: &Arc<Self>,
        job: Job,
        run: impl AsyncFn(&Core, &JobContext) -> JobResult + 'static,
    ) {
        let core = Arc::clone(self);
        self.jobs.on_every_node(job, async move |job| run(&core, job).await);
    }

    /// Serves this node's report of one kind to [`Router::survey`], with this core.
    pub fn serve_reports<T: serde::Serialize>(
        self: &Arc<Self>,
        kind: WorkKind,
        report: impl Fn(&Core) -> T + Send + Sync + 'static,
    ) {
        let core = Arc::downgrade(self);
        self.router.serve_reports(kind, move || core.upgrade().map(|core| report(&core)));
    }

    /// Runs a job on every node whose clock is trusted, with this core.
    pub fn on_trusted_nodes(
        self: &Arc<Self>,
        job: Job,
        run: impl AsyncFn(&Core, &JobContext) -> JobResult + 'static,
    ) {
        let core = Arc::clone(self);
        self.jobs.on_trusted_nodes(job, &self.node, async move |job| run(&core, job).await);
    }

    /// Notifies the jobs that watch a key, on all nodes. Writing that record does this automatically.
    pub fn announce_change(&self, key: &str) {
        if self.jobs.record_changed(key) {
            self.router.notify_peers(key);
        }
    }

    /// Runs a job on one node of the cluster, with this core.
    pub fn singleton(
        self: &Arc<Self>,
        job: Job,
        run: impl AsyncFn(&Core, &JobContext) -> JobResult + 'static,
    ) {
        let core = Arc::clone(self);
        self.jobs.singleton(job, &self.node, async move |job| run(&core, job).await);
    }

    /// Runs a job for each fact log that this node consumes, with this core and the log's number.
    pub fn per_log(
        self: &Arc<Self>,
        job: Job,
        run: impl AsyncFn(&Core, &JobContext, u32) -> JobResult + 'static,
    ) {
        let core = Arc::clone(self);
        let run = async move |job: &JobContext, log: &u32| run(&core, job, *log).await;
        node_runtime::consumer::per_log(&self.jobs, job, &self.store, &self.router, &self.node, run);
    }

    /// Runs a job for each key that `list` returns, with this core.
    pub fn per_key<T: Clone + PartialEq + 'static>(
        self: &Arc<Self>,
        job: Job,
        list: impl AsyncFn(&Core) -> JobResult<BTreeMap<String, T>> + 'static,
        run: impl AsyncFn(&Core, &JobContext, &T) -> JobResult + 'static,
    ) {
        let list_core = Arc::clone(self);
        let run_core = Arc::clone(self);
        let list = async move || list(&list_core).await;
        self.jobs
            .per_key(job, &self.node, list, async move |job, settings| run(&run_core, job, settings).await);
    }
}

/// The paths and hosts that a node with these options may access.
pub fn allowlist(options: &NodeOptions) -> Allowlist {
    Allowlist::new(&options.data_dir, &options.allowed_paths, &options.allowed_hosts)
        .with_protected_paths(options.protected_paths())
}

/// The certificate authorities that the node trusts as a client.
pub fn authorities(options: &NodeOptions) -> Result<CertificateAuthorities, String> {
    let authorities = CertificateAuthorities::read(options.channel_authorities.as_deref())?;
    Ok(if options.channel_system_authorities { authorities.with_system() } else { authorities })
}

/// Like [`authorities`], plus the client certificate, which downloads and single sign-on do not present.
fn gateway_tls(options: &NodeOptions) -> Result<CertificateAuthorities, String> {
    match (&options.channel_tls_certificate, &options.channel_tls_key) {
        (Some(chain), Some(key)) => authorities(options)?.with_client_certificate(chain, key),
        (None, None) => authorities(options),
        _ => Err("set both channel_tls_certificate and channel_tls_key, or neither".to_owned()),
    }
}

/// The node's name as the value of the header [`NODE_HEADER`].
pub fn node_header(options: &NodeOptions) -> Result<HeaderValue, NodeError> {
    HeaderValue::from_str(&options.node_id).map_err(|error| NodeError::Options(format!("node_id: {error}")))
}

/// Serves a request of a running node. It records metrics, names this node in the response, handles compression, and serves HEAD as GET
/// without a body. Handler errors have already become responses at this point.
pub async fn observe_request(
    core: &Core,
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let stopwatch = Stopwatch::start();
    let in_flight = RequestInFlight::new(core);
    let wants_head_only = request.method() == Method::HEAD;
    if wants_head_only {
        request.head_mut().method = Method::GET;
        request.extensions_mut().insert(HeadRequest);
    }
    let accept_encoding = request.get_header::<AcceptEncoding>();
    let direct_route = core.routes.find_direct(request.head());

    let response = match accept_request(core, &mut request).await {
        Ok(()) => {
            let trace = trace_context::RequestTrace::from_request(&request);
            let response = match (trace, direct_route) {
                (None, Some(route)) => admission::authorize_and_handle(route, request).await?,
                (None, None) => next.call(request).await?.map_into_boxed_body(),
                (Some(trace), _) => {
                    let served = async move { Ok(next.call(request).await?.map_into_boxed_body()) };
                    Box::pin(trace.serve(Box::pin(served))).await?
                }
            };
            admission::finish_response(response)
        }
        Err(rejection) => request.into_response(*rejection),
    };

    let maps = core.routes.features().iter().filter_map(|feature| feature.map_response);
    let response = maps.fold(response, |response, map| map(response));
    let response = encodings::compress_response(accept_encoding, buffer_response(core, response));
    let mut response = if wants_head_only { reply::without_body(response) } else { response };
    drop(in_flight);
    let route = if page_session::is_page(response.request().path()) {
        &PAGE_METRICS
    } else {
        core.routes
            .metrics_of(direct_route.map(|route| route.path).or_else(|| response.request().match_name()))
    };
    let latency = stopwatch.elapsed();
    route.record(response.status().as_u16(), latency);
    if response.request().path().starts_with("/v1/") {
        core.traffic.record_call(latency);
    }
    page_session::set_cookies(&mut response, core.options.http_tls_certificate.is_some());
    let origin = response.request().headers().get(ORIGIN).cloned();
    let headers = response.headers_mut();
    origins::add_cors_headers(origin.as_ref(), &core.options.web_origins, headers);
    headers.insert(NODE_HEADER, core.node_header.clone());
    if core.node.refuses_calls() {
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// The checks that precede routing.
async fn accept_request(core: &Core, request: &mut ServiceRequest) -> Result<(), Box<HttpResponse>> {
    admission::admit(core, request).await?;
    encodings::inflate_body(request)?;
    match enforce_page_limits(core, request).await {
        Err(problem) if page_session::is_page(request.path()) && admission::accepts_pages(request) => {
            request.set_payload(Payload::None);
            request.extensions_mut().insert(RefusedForm(problem));
            Ok(())
        }
        result => result.map_err(|problem| problem.response().into()),
    }
}

/// The request extension of a browser's form that is beyond its limits. The console shows it instead of running the page's handler.
pub struct RefusedForm(pub Problem);

/// Enforces the limits of pages, which are not in the route table.
async fn enforce_page_limits(core: &Core, request: &mut ServiceRequest) -> Result<(), Problem> {
    // Use the path as the router decodes it, so that no alternative encoding bypasses the limits.
    let path = request.match_info().as_str();
    if !page_session::is_page(path) && !core.routes.is_signed(path) {
        return Ok(());
    }
    let is_signed_out = matches!(request.extensions().get::<Caller>(), None | Some(Caller::Unauthenticated));
    let limits = if is_signed_out { Limits::PUBLIC_FORM } else { Limits::FORM };
    Box::pin(limits.enforce(core, request)).await
}

/// Charges a response to the buffer budget until the client has read it. If it does not fit and the request is safe to repeat, an error is
/// returned instead.
fn buffer_response(core: &Core, response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    let (request, response) = response.into_parts();
    let is_read = request.method().is_safe();
    let stall_timeout = Duration::from_millis(core.options.stall_ms);
    let (head, body) = response.into_parts();
    let buffered = buffered_response::track_body(body, is_read, &core.buffer_budget, stall_timeout);
    let response = match buffered {
        Ok(body) => head.set_body(body),
        Err(error) => Problem::from(CallError::from(error)).response(),
    };
    ServiceResponse::new(request, response)
}

/// Counts a request as in flight until dropped.
struct RequestInFlight<'a>(&'a Core);

impl<'a> RequestInFlight<'a> {
    fn new(core: &'a Core) -> Self {
        core.requests_in_flight.fetch_add(1, Ordering::AcqRel);
        RequestInFlight(core)
    }
}

impl Drop for RequestInFlight<'_> {
    fn drop(&mut self) {
        self.0.requests_in_flight.fetch_sub(1, Ordering::AcqRel);
    }
}
