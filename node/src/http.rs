//! HTTP: the table of routes, what all of them share, and the server's settings.
//!
//! Handlers are thin: a request becomes a command, the router takes it to its customer, and the answer
//! becomes JSON. Leaves out who may ask what ([`crate::access`]).
//!
//! Reading order: connections ([`client_stream`], [`api_tls`]), what is answered before the store is there ([`starting`]), the table
//! ([`routes`]), who may pass ([`admission`], [`page_session`], [`origins`], [`revocation`], [`own_channels`], [`masks`]), how a request is read and answered ([`encodings`], [`request`], [`reply`], [`error`], [`remedies`]), how long work and slow clients are kept
//! from hurting others ([`long_work`], [`slow_clients`], [`taken_answer`]), decisions and responses
//! ([`decisions`], [`fallback`]), bulk input ([`content_modes`], [`events`], [`recent_events`], [`event_sink`], [`segment`], [`tmf`], [`imports`], [`import_body`],
//! [`import_rows`], [`import_hold`], [`lines`], [`batches`]), a customer's data ([`customers`],
//! [`identity`], [`plans`]) and past ([`history`], [`explain`],
//! [`customer_rows`], [`export`]), all customers ([`scans`], [`campaigns`], [`facts`], [`feeds`], [`vouchers`], [`experiments`]), what an operator asks
//! ([`admin`], [`cluster`], [`playbooks`], [`preflights`], [`learning`], [`access`], [`audit`]), and the description of all this
//! ([`openapi`]).

pub mod client_stream;
pub mod api_tls;
pub mod starting;
pub mod routes;
pub mod page_session;
pub mod admission;
pub mod origins;
pub mod revocation;
pub mod own_channels;
pub mod masks;
pub mod encodings;
pub mod request;
pub mod reply;
pub mod error;
pub mod remedies;
pub mod long_work;
pub mod slow_clients;
pub mod taken_answer;
pub mod decisions;
pub mod fallback;
pub mod looks;
pub mod message_tests;
pub mod content_modes;
pub mod events;
pub mod recent_events;
pub mod event_sink;
pub mod segment;
pub mod tmf;
pub mod imports;
pub mod import_body;
pub mod import_rows;
pub mod import_hold;
pub mod lines;
pub mod batches;
pub mod customers;
pub mod identity;
pub mod retirements;
pub mod plans;
pub mod orders;
pub mod history;
pub mod explain;
pub mod customer_rows;
pub mod export;
pub mod scans;
pub mod campaigns;
pub mod tag_quality;
pub mod facts;
pub mod feeds;
pub mod vouchers;
pub mod holds;
pub mod links;
pub mod experiments;
pub mod reports;
pub mod backtest;
pub mod admin;
pub mod cluster;
pub mod playbooks;
pub mod preflights;
pub mod impact;
mod sample;
pub mod proposals;
pub mod learning;
pub mod access;
pub mod audit;
pub mod openapi;

use crate::access::audit::AuditLog;
use crate::access::sign_on::SignOn;
use crate::access::token_book::TokenBook;
use crate::base::call_error::CallError;
use crate::base::metrics::{RouteMetrics, Stopwatch};
use crate::base::options::NodeOptions;
use crate::gateway::health::GatewayHealth;
use crate::gateway::holds::HoldBook;
use crate::gateway::links::MessageLinks;
use crate::gateway::trial::TrialEntrance;
use crate::http::error::Problem;
use crate::http::long_work::LongWork;
use crate::http::page_session::PAGES;
use crate::http::recent_events::RecentEvents;
use crate::http::slow_clients::WaitingBytes;
use crate::playbooks::Playbooks;
use crate::playbooks::preflight::Preflights;
use crate::playbooks::spelling_links::SpellingLinks;
use crate::results::backtest_run::Backtests;
use crate::routing::{NodeState, Router};
use crate::sources::health::SourceHealth;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{AcceptEncoding, CONNECTION, HeaderName, HeaderValue, ORIGIN};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpRequest, web};
use actors::serving::options::Clock;
use metrics_exporter_prometheus::PrometheusHandle;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::Store;

/// The console's pages, counted together.
static PAGE_METRICS: RouteMetrics = RouteMetrics::of(PAGES);
/// The node that answered.
pub const NODE: HeaderName = HeaderName::from_static("x-rapport-node");

/// What handlers work with.
pub struct Services {
    /// How the node is set up.
    pub options: NodeOptions,
    /// Takes calls to their customers.
    pub router: Arc<Router>,
    /// The playbook in force, readiness and the stop.
    pub node: Arc<NodeState>,
    /// Who may ask.
    pub access: TokenBook,
    /// Who signs people in, if somebody does.
    pub sign_on: Option<SignOn>,
    /// Who did what.
    pub audit: AuditLog,
    /// The playbooks of the node.
    pub playbooks: Playbooks,
    /// Which sending is stopped by hand.
    pub holds: HoldBook,
    /// The preflight of the node.
    pub preflights: Preflights,
    /// The backtest of the node.
    pub backtests: Backtests,
    /// Customers who are kept under another spelling of their id.
    pub spellings: SpellingLinks,
    /// Rows of the past and all customers, only read here.
    pub store: Arc<dyn Store>,
    /// Tells the time.
    pub clock: Clock,
    /// The metrics of the process.
    pub metrics: PrometheusHandle,
    /// Bodies and answers in memory.
    pub waiting_bytes: Arc<WaitingBytes>,
    /// What takes too long for the threads that answer.
    pub long_work: LongWork,
    /// What is known of the channels' gateways.
    pub gateways: Arc<GatewayHealth>,
    /// Links in messages.
    pub links: Arc<MessageLinks>,
    /// What is known of the playbook's sources.
    pub sources: Arc<SourceHealth>,
    /// The last events that this node was sent.
    pub recent_events: RecentEvents,
    /// Sends messages that are tried out.
    pub trials: TrialEntrance,
    /// Requests whose answer has not begun yet.
    pub requests_in_hand: AtomicUsize,
    /// The node's name, for the header [`NODE`] of every answer.
    pub node_header: HeaderValue,
}

/// Registers everything that this module serves.
pub fn configure(app: &mut web::ServiceConfig) {
    app.app_data(web::QueryConfig::default().error_handler(|error, _| {
        Problem::new(StatusCode::BAD_REQUEST, "bad_query", error.to_string()).into()
    }));
    routes::register(app);
    links::configure(app);
    app.default_service(web::to(no_such_route));
}

async fn no_such_route(request: HttpRequest) -> Problem {
    let detail = format!("no route {} {}; /openapi.json lists all routes", request.method(), request.path());
    Problem::new(StatusCode::NOT_FOUND, "not_found", detail)
}

/// Wraps every request: counts it, measures it, and names this node in the answer. Bodies are compressed and inflated here,
/// and HEAD is GET without its body.
///
/// # Errors
/// None of its own: errors of handlers are answers by now.
pub async fn observe_request(
    services: web::Data<Services>,
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let watch = Stopwatch::start();
    let in_hand = RequestInHand::new(Arc::clone(&services));
    let wants_head_only = request.method() == Method::HEAD;
    if wants_head_only {
        request.head_mut().method = Method::GET;
    }
    let accepted = request.get_header::<AcceptEncoding>();
    let response = match admission::admit(&services, &mut request).await {
        Ok(()) => match encodings::inflate_body(&mut request) {
            Ok(()) => admission::complete(next.call(request).await?.map_into_boxed_body()),
            Err(refused) => request.into_response(*refused),
        },
        Err(refused) => request.into_response(*refused),
    };
    let response = tmf::answers::with_reason(response);
    let response = encodings::compress_answer(accepted, hold_answer(&services, response));
    let mut response = if wants_head_only { reply::without_body(response) } else { response };
    drop(in_hand);
    let route = match page_session::is_page(response.request().path()) {
        true => &PAGE_METRICS,
        false => routes::metrics_of(response.request().match_name()),
    };
    route.count(response.status().as_u16(), watch.elapsed());
    let origin = response.request().headers().get(ORIGIN).cloned();
    let headers = response.headers_mut();
    origins::tell(origin.as_ref(), &services.options.web_origins, headers);
    headers.insert(NODE, services.node_header.clone());
    if services.node.refuses_calls() {
        headers.insert(CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// Counts an answer as long as its caller takes it. One that would not fit is left away if it can be asked for again.
fn hold_answer(services: &Services, response: ServiceResponse<BoxBody>) -> ServiceResponse<BoxBody> {
    let (request, response) = response.into_parts();
    let is_read = request.method().is_safe();
    let patience = Duration::from_millis(services.options.stall_ms);
    let (head, body) = response.into_parts();
    let held = taken_answer::hold_answer(body, is_read, &services.waiting_bytes, patience);
    let response = match held {
        Ok(body) => head.set_body(body),
        Err(error) => Problem::from(CallError::from(error)).response(),
    };
    ServiceResponse::new(request, response)
}

/// A request in hand, until dropped.
struct RequestInHand(Arc<Services>);

impl RequestInHand {
    fn new(services: Arc<Services>) -> Self {
        services.requests_in_hand.fetch_add(1, Ordering::AcqRel);
        RequestInHand(services)
    }
}

impl Drop for RequestInHand {
    fn drop(&mut self) {
        self.0.requests_in_hand.fetch_sub(1, Ordering::AcqRel);
    }
}
