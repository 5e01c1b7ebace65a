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

/// One message as it was posted.
#[derive(Clone, Debug)]
pub struct Posted {
    /// For which host and port a proxy was asked; `None`: it was posted directly.
    pub tunnel: Option<String>,
    /// Under which key.
    pub key: String,
    /// Other headers, by name in small letters.
    pub headers: Vec<(String, String)>,
    /// What was posted; of lines a list.
    pub body: Json,
}

impl Posted {
    /// A header, or nothing.
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }
}

/// How it answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// With this status, at once.
    Status(u16),
    /// With this JSON, at once, as one that has taken everything.
    Says(&'static str),
    /// Withholds the response until another is configured.
    Hold,
}

type Script = Box<dyn Fn(&Json) -> u16 + Send>;

struct State {
    /// Overrides `answer`.
    script: Option<Script>,
    received: Vec<Posted>,
    /// Posts that wait for their answer.
    held: usize,
    answer: Answer,
    stopping: bool,
}

/// A gateway. Stops when dropped.
pub struct Gateway {
    address: SocketAddr,
    state: Arc<(Mutex<State>, Condvar)>,
    listening: Option<JoinHandle<()>>,
}

impl Gateway {
    /// One that takes everything.
    pub fn new() -> Self {
        let state = State {
            script: None,
            received: Vec::new(),
            held: 0,
            answer: Answer::Status(200),
            stopping: false,
        };
        // An OS-assigned port could be reassigned while the gateway is stopped.
        let listener = until("a port", || TcpListener::bind(("127.0.0.1", free_port())).ok());
        let mut gateway = Gateway {
            address: listener.local_addr().expect("an address"),
            state: Arc::new((Mutex::new(state), Condvar::new())),
            listening: None,
        };
        gateway.listen(listener);
        gateway
    }

    /// One that responds to each body with the status that `script` returns.
    pub fn scripted(script: impl Fn(&Json) -> u16 + Send + 'static) -> Self {
        let gateway = Gateway::new();
        gateway.state().script = Some(Box::new(script));
        gateway
    }

    /// Where it listens for a channel.
    pub fn url(&self, channel: &str) -> String {
        format!("http://{}/{channel}", self.address)
    }

    /// Sets the response for future and withheld requests.
    pub fn answers(&self, answer: Answer) {
        self.state().answer = answer;
        self.state.1.notify_all();
    }

    /// Everything that was posted, in the order in which it came.
    pub fn received(&self) -> Vec<Posted> {
        self.state().received.clone()
    }

    /// How many posts wait for their answer.
    pub fn held(&self) -> usize {
        self.state().held
    }

    /// Nobody listens any more.
    pub fn stop(&mut self) {
        let Some(listening) = self.listening.take() else { return };
        self.state().stopping = true;
        self.state.1.notify_all();
        // Unblocks the listener. A failed connection is fine.
        let _ = TcpStream::connect(self.address);
        listening.join().expect("the listener ends");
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
        self.listening = Some(std::thread::spawn(move || {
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

/// One post a connection: keeps it, waits until it may answer, answers.
fn serve(mut connection: TcpStream, state: &(Mutex<State>, Condvar)) {
    let Some(posted) = read(&connection) else { return };
    let mut open = state.0.lock();
    let scripted = open.script.as_ref().map(|script| Answer::Status(script(&posted.body)));
    open.received.push(posted);
    open.held += 1;
    while open.answer == Answer::Hold && !open.stopping {
        state.1.wait(&mut open);
    }
    open.held -= 1;
    let (status, said) = match scripted.unwrap_or(open.answer) {
        Answer::Status(status) => (status, ""),
        Answer::Says(said) => (200, said),
        Answer::Hold => return,
    };
    if open.stopping {
        return;
    }
    drop(open);
    let length = said.len();
    let answer =
        format!("HTTP/1.1 {status} So\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{said}");
    // The node may have gone meanwhile.
    let _ = connection.write_all(answer.as_bytes());
}

fn read(mut connection: &TcpStream) -> Option<Posted> {
    let mut reader = BufReader::new(connection);
    let (line, mut headers) = read_head(&mut reader)?;
    let tunnel = line.strip_prefix("CONNECT ").and_then(|rest| rest.split(' ').next()).map(str::to_owned);
    if tunnel.is_some() {
        connection.write_all(b"HTTP/1.1 200 So\r\n\r\n").ok()?;
        (_, headers) = read_head(&mut reader)?;
    }
    let header = |name: &str| headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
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
