//! Responses during startup: the liveness probe succeeds, and other requests report what the node is waiting for.
//!
//! The server listens from the start, but requests reach the routes only once the core exists.

use crate::error::Problem;
use crate::reply;
use crate::{Core, NODE_HEADER, observe_request};
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{Extensions, ServiceRequest, ServiceResponse};
use actix_web::http::header::HeaderValue;
use actix_web::middleware::Next;
use actix_web::web;
use node_api::node_status::StatusAnswer;
use node_runtime::routing::readiness::NotReady;
use node_runtime::start_wait::StartWait;
use std::cell::OnceCell;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

/// Blocks requests from the routes until the core is available. Cheap to clone.
#[derive(Clone)]
pub struct StartGate {
    core: Arc<OnceLock<Arc<Core>>>,
    wait: StartWait,
    node: HeaderValue,
}

impl StartGate {
    /// Creates a closed gate.
    pub fn new(node: HeaderValue, wait: StartWait) -> Self {
        StartGate { core: Arc::default(), wait, node }
    }

    /// The node's name, for the response header.
    pub fn node(&self) -> HeaderValue {
        self.node.clone()
    }

    /// Lets requests pass from now on.
    pub fn open(&self, core: &Arc<Core>) {
        self.core.get_or_init(|| Arc::clone(core));
    }

    fn not_ready(&self) -> Problem {
        match self.wait.reason() {
            reason if reason.is_empty() => NotReady::Starting.into(),
            reason => NotReady::Waiting(reason).into(),
        }
    }
}

/// A worker thread's copy of the gate. It caches the core as app data for handlers.
pub struct ThreadGate {
    gate: StartGate,
    core: OnceCell<(web::Data<Core>, Rc<Extensions>)>,
}

impl ThreadGate {
    pub fn new(gate: StartGate) -> Self {
        ThreadGate { gate, core: OnceCell::new() }
    }

    fn core(&self) -> Option<&(web::Data<Core>, Rc<Extensions>)> {
        let core = self.gate.core.get()?;
        Some(self.core.get_or_init(|| {
            let core = web::Data::from(Arc::clone(core));
            let mut extensions = Extensions::new();
            extensions.insert(core.clone());
            (core, Rc::new(extensions))
        }))
    }
}

/// The only middleware, since each costs allocations. It passes a request on, or responds itself while the node is starting.
pub async fn pass_gate(
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let gate = Rc::clone(request.app_data::<Rc<ThreadGate>>().expect("every thread has its gate"));
    if let Some((core, app_data)) = gate.core() {
        request.add_data_container(Rc::clone(app_data));
        return observe_request(core, request, next).await;
    }
    let mut response = match request.path() {
        "/healthz" => reply::json(&StatusAnswer { status: "ok", jobs: None }).http,
        _ => gate.gate.not_ready().response(),
    };
    response.headers_mut().insert(NODE_HEADER, gate.gate.node.clone());
    Ok(request.into_response(response))
}
