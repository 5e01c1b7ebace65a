//! The HTTP server: its threads, connections and middleware.

use crate::api_tls::ApiTls;
use crate::buffered_response::write_timeout_hook;
use crate::client_stream::ClientStream;
use crate::routes::RouteTable;
use crate::starting::{StartGate, ThreadGate, pass_gate};
use actix_http::error::DispatchError;
use actix_http::{HttpService, Protocol};
use actix_service::{IntoServiceFactory, ServiceFactoryExt, fn_service, map_config};
use actix_web::dev::{AppConfig, Server, ServerHandle};
use actix_web::rt::net::TcpStream;
use actix_web::{App, middleware, rt};
use actors::serving::region::{name_current_thread, run_turns_on_current_thread};
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use std::net::TcpListener;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Seconds that open connections get to receive their last responses once no request is in flight.
const CONNECTIONS_LINGER_S: u64 = 1;
/// The keep-alive timeout. It exceeds that of load balancers and clients (usually a minute), so that they close first and never send a
/// request on a closing connection.
const IDLE_CONNECTION_MAX: Duration = Duration::from_secs(75);
/// The listen backlog, at the usual system limit.
const BACKLOG: u32 = 1024;

/// Starts the server. Requests reach the routes once `gate` is open.
pub fn serve_http(
    options: &NodeOptions,
    listener: TcpListener,
    gate: &StartGate,
    routes: Arc<RouteTable>,
    tls: Option<ApiTls>,
) -> Result<ServerHandle, NodeError> {
    let gate = gate.clone();
    let stall_timeout = Duration::from_millis(options.stall_ms);
    let server = Server::build()
        .workers(options.thread_count)
        .backlog(BACKLOG)
        .disable_signals()
        .shutdown_timeout(CONNECTIONS_LINGER_S);
    let stopping = server.graceful_shutdown_signal();
    let service_factory = move || {
        name_current_thread("http");
        run_turns_on_current_thread();
        let node = gate.node();
        let stopping = stopping.clone();
        let app = App::new()
            .app_data(Rc::new(ThreadGate::new(gate.clone())))
            .configure(|app| {
                routes.register(app);
                routes.features().iter().for_each(|feature| (feature.pages)(app));
            })
            .wrap(middleware::from_fn(pass_gate));
        let app = app.into_factory().map_err(|error: actix_web::Error| error.error_response());
        let set_timeout = write_timeout_hook(stall_timeout);
        let http_service = HttpService::build()
            .graceful_shutdown_signal(move || {
                let stopping = stopping.clone();
                async move { stopping.notified().await }
            })
            .keep_alive(IDLE_CONNECTION_MAX)
            .client_disconnect_timeout(Duration::from_secs(CONNECTIONS_LINGER_S))
            .on_connect_ext(move |client: &ClientStream, data| {
                set_timeout(client.tcp());
                data.insert(client.presence.clone());
            })
            .finish(map_config(app, |()| AppConfig::default()));
        let tls = tls.clone();
        let accept = move |stream: TcpStream| {
            let peer = stream.peer_addr().ok();
            let node = node.clone();
            let tls = tls.clone();
            async move {
                let stream = ClientStream::accept(stream, tls, node).await.map_err(DispatchError::Io)?;
                Ok((stream, Protocol::Http1, peer))
            }
        };
        fn_service(accept).and_then(http_service)
    };
    let server = server.listen("http", listener, service_factory);
    let server = server.map_err(|error| NodeError::not_listening("--http", &options.http, &error))?.run();
    let handle = server.handle();
    rt::spawn(server);
    Ok(handle)
}
