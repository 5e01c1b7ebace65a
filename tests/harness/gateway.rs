//! A mock gateway: an HTTP server that records requests and responds as configured.
//!
//! It can withhold responses, return any status, and stop and restart on the same port. As a proxy it stands in for every host.

use super::node::free_port;
use super::wait::until;
use parking_lot::{Condvar, Mutex, MutexGuard};
use serde_json::Value as Json;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::JoinHandle;

/// A request that the gateway received.
#[derive(Clone, Debug)]
pub struct Posted {
    /// The host and port of the `CONNECT` request; `None` for a direct request.
    pub tunnel: Option<String>,
    /// The `Idempotency-Key` header.
    pub key: String,
    /// All headers, with lowercase names.
    pub headers: Vec<(String, String)>,
    /// The body. NDJSON becomes an array.
    pub body: Json,
}

impl Posted {
    /// A header's value, or an empty string if it is absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(header_name, _)| header_name == name).map_or("", |(_, value)| value)
    }
}

/// How the gateway responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GatewayResponse {
    /// Responds immediately with this status.
    Status(u16),
    /// Responds immediately with status 200 and this JSON body.
    Body(&'static str),
    /// Withholds the response until another is configured.
    Hold,
}

type Script = Box<dyn Fn(&Json) -> GatewayResponse + Send>;

struct State {
    /// Overrides `response`.
    script: Option<Script>,
    received: Vec<Posted>,
    /// The number of requests whose response is being withheld.
    held: usize,
    response: GatewayResponse,
    stopping: bool,
}

/// A gateway. Stops when dropped.
pub struct Gateway {
    address: SocketAddr,
    state: Arc<(Mutex<State>, Condvar)>,
    listener_thread: Option<JoinHandle<()>>,
}

impl Gateway {
    /// Starts a gateway that responds with 200 to everything.
    pub fn new() -> Self {
        let state = State {
            script: None,
            received: Vec::new(),
            held: 0,
            response: GatewayResponse::Status(200),
            stopping: false,
        };
        // An OS-assigned port could be reassigned while the gateway is stopped.
        let listener = until("a port", || TcpListener::bind(("127.0.0.1", free_port())).ok());
        let mut gateway = Gateway {
            address: listener.local_addr().expect("an address"),
            state: Arc::new((Mutex::new(state), Condvar::new())),
            listener_thread: None,
        };
        gateway.listen(listener);
        gateway
    }

    /// Starts a gateway that responds to each body with the status that `script` returns.
    pub fn scripted(script: impl Fn(&Json) -> u16 + Send + 'static) -> Self {
        Gateway::with_responder(move |body| GatewayResponse::Status(script(body)))
    }

    /// Like [`Gateway::scripted`], for responses with a body.
    pub fn with_responder(script: impl Fn(&Json) -> GatewayResponse + Send + 'static) -> Self {
        let gateway = Gateway::new();
        gateway.state().script = Some(Box::new(script));
        gateway
    }

    /// The webhook URL for a channel.
    pub fn url(&self, channel: &str) -> String {
        format!("http://{}/{channel}", self.address)
    }

    /// Sets the response for future and withheld requests.
    pub fn set_response(&self, response: GatewayResponse) {
        self.state().response = response;
        self.state.1.notify_all();
    }

    /// All received requests, in order of arrival.
    pub fn received(&self) -> Vec<Posted> {
        self.state().received.clone()
    }

    /// The number of requests whose response is being withheld.
    pub fn held(&self) -> usize {
        self.state().held
    }

    /// Stops listening.
    pub fn stop(&mut self) {
        let Some(listener_thread) = self.listener_thread.take() else { return };
        self.state().stopping = true;
        self.state.1.notify_all();
        // Unblocks the listener. A failed connection is fine.
        let _ = TcpStream::connect(self.address);
        listener_thread.join().expect("the listener ends");
    }

    /// Listens again, at the same address.
    pub fn start(&mut self) {
        self.state().stopping = false;
        let address = self.address;
        let listener = until("the port to be free again", || TcpListener::bind(address).ok());
        self.listen(listener);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.0.lock()
    }

    fn listen(&mut self, listener: TcpListener) {
        let state = Arc::clone(&self.state);
        self.listener_thread = Some(std::thread::spawn(move || {
            for connection in listener.incoming() {
                if state.0.lock().stopping {
                    return;
                }
                if let Ok(connection) = connection {
                    let state = Arc::clone(&state);
                    std::thread::spawn(move || serve(connection, &state));
                }
            }
        }));
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Handles one request per connection: records it, waits while responses are withheld, and responds.
fn serve(mut connection: TcpStream, state: &(Mutex<State>, Condvar)) {
    let Some(posted) = read(&connection) else { return };
    let mut guard = state.0.lock();
    let scripted = guard.script.as_ref().map(|script| script(&posted.body));
    guard.received.push(posted);
    guard.held += 1;
    while guard.response == GatewayResponse::Hold && !guard.stopping {
        state.1.wait(&mut guard);
    }
    guard.held -= 1;
    let (status, body) = match scripted.unwrap_or(guard.response) {
        GatewayResponse::Status(status) => (status, ""),
        GatewayResponse::Body(body) => (200, body),
        GatewayResponse::Hold => return,
    };
    if guard.stopping {
        return;
    }
    drop(guard);
    let length = body.len();
    let response =
        format!("HTTP/1.1 {status} So\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}");
    // The node may have gone meanwhile.
    let _ = connection.write_all(response.as_bytes());
}

fn read(mut connection: &TcpStream) -> Option<Posted> {
    let mut reader = BufReader::new(connection);
    let (line, mut headers) = read_head(&mut reader)?;
    let tunnel = line.strip_prefix("CONNECT ").and_then(|rest| rest.split(' ').next()).map(str::to_owned);
    if tunnel.is_some() {
        connection.write_all(b"HTTP/1.1 200 So\r\n\r\n").ok()?;
        (_, headers) = read_head(&mut reader)?;
    }
    let header = |name: &str| {
        headers.iter().find(|(header_name, _)| header_name == name).map(|(_, value)| value.clone())
    };
    let mut bytes = vec![0; header("content-length")?.parse().ok()?];
    reader.read_exact(&mut bytes).ok()?;
    let body = match header("content-type")?.as_str() {
        "application/x-ndjson" => {
            let lines = serde_json::Deserializer::from_slice(&bytes).into_iter();
            Json::Array(lines.collect::<Result<_, _>>().ok()?)
        }
        _ => serde_json::from_slice(&bytes).ok()?,
    };
    let key = header("idempotency-key")?;
    Some(Posted { tunnel, key, headers, body })
}

/// The first line of a request, and its headers.
pub fn read_head(reader: &mut impl BufRead) -> Option<(String, Vec<(String, String)>)> {
    let mut first = String::new();
    reader.read_line(&mut first).ok()?;
    let mut headers = Vec::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        match line.trim_end().split_once(':') {
            Some((name, value)) => headers.push((name.to_lowercase(), value.trim().to_owned())),
            None => return Some((first, headers)),
        }
    }
}
