//! The outbound connection to a peer, opened on demand and reopened after a failure.
//!
//! While disconnected, calls fail immediately instead of queueing, since their owner may have changed. A connection that is
//! silent for [`SILENCE_MAX`] counts as broken, so calls fail before their deadlines.

use super::frame::{self, CallOutcome, Frame};
use super::inbound::{Stream, framed};
use super::tls::Socket;
use super::{PeerContext, PeerError};
use bytes::Bytes;
use cluster::NodeId;
use futures_util::{SinkExt, StreamExt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, interval, sleep_until, timeout};
use tracing::{debug, info, warn};

/// How long connecting and greeting may take: 1 s, many times a round trip on one continent.
const CONNECT_MAX: Duration = Duration::from_secs(1);
/// How often a ping is sent.
const PING_EVERY: Duration = Duration::from_millis(500);
/// After this much silence the connection is closed. As long as a lease, after which others own the shards.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// The wait before connecting again, at first and at most.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// Messages of the cluster that wait to be written; beyond that they are lost.
const MESSAGES_MAX: usize = 256;
/// Frames written before the socket is flushed.
const BATCH_MAX: usize = 64;
/// A link over which nothing was asked for this long is closed: its node has left.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// The entrance of a connection to another node.
pub(super) struct Link {
    calls: mpsc::Sender<OutgoingCalls>,
    messages: mpsc::Sender<Bytes>,
    in_flight: AtomicUsize,
    breakage: Arc<Mutex<Option<Breakage>>>,
}

/// Why there is no connection, and since when.
struct Breakage {
    since: Instant,
    why: String,
}

/// A frame of calls on its way.
pub(super) struct OutgoingCalls {
    pub id: u64,
    pub to: NodeId,
    pub frame: Bytes,
    pub deadline: Instant,
    pub reply: oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>,
}

impl OutgoingCalls {
    fn refuse(self, why: &str) {
        // The caller may have given up: then nobody needs the reply.
        let _ = self.reply.send(Err(PeerError::NotSent(why.to_owned())));
    }
}

impl Link {
    /// A link, and the task that has to run behind it.
    pub fn new(address: String, context: Arc<PeerContext>) -> (Arc<Link>, impl Future<Output = ()> + Send) {
        let (calls, call_queue) = mpsc::channel(context.bounds.in_flight_max.max(1));
        let (messages, message_queue) = mpsc::channel(MESSAGES_MAX);
        let breakage = Arc::default();
        let link = Arc::new(Link {
            calls,
            messages,
            in_flight: AtomicUsize::new(0),
            breakage: Arc::clone(&breakage),
        });
        let task = LinkTask {
            address,
            context,
            calls: call_queue,
            messages: message_queue,
            used_at: Instant::now(),
            breakage,
        };
        (link, task.run())
    }

    /// Whether its task has ended.
    pub fn is_closed(&self) -> bool {
        self.calls.is_closed()
    }

    /// For how long there has been no connection; nothing while there is one, and before the first try has failed.
    pub fn broken_for(&self) -> Duration {
        let breakage = self.breakage.lock();
        breakage.as_ref().map_or(Duration::ZERO, |breakage| breakage.since.elapsed())
    }

    /// Why there is no connection; `None` while there is one, and before the first try has failed.
    pub fn why_broken(&self) -> Option<String> {
        let breakage = self.breakage.lock();
        breakage.as_ref().map(|breakage| breakage.why.clone())
    }

    /// Counts calls until dropped; `None` when too many are on their way.
    pub fn reserve(&self, count: usize, max: usize) -> Option<InFlight<'_>> {
        let before = self.in_flight.fetch_add(count, Ordering::AcqRel);
        let in_flight = InFlight { all: &self.in_flight, count };
        (before + count <= max).then_some(in_flight)
    }

    pub fn send_calls(&self, call: OutgoingCalls) -> Result<(), PeerError> {
        self.calls.try_send(call).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => PeerError::Full,
            mpsc::error::TrySendError::Closed(_) => {
                PeerError::NotSent("the link has just been closed".to_owned())
            }
        })
    }

    pub fn send_cluster_message(&self, message: Bytes) {
        // Full or closed: lost, which the cluster bears.
        let _ = self.messages.try_send(message);
    }
}

/// Calls on their way, counted.
pub(super) struct InFlight<'a> {
    all: &'a AtomicUsize,
    count: usize,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.all.fetch_sub(self.count, Ordering::AcqRel);
    }
}

/// The task behind a link.
struct LinkTask {
    address: String,
    context: Arc<PeerContext>,
    calls: mpsc::Receiver<OutgoingCalls>,
    messages: mpsc::Receiver<Bytes>,
    used_at: Instant,
    breakage: Arc<Mutex<Option<Breakage>>>,
}

impl LinkTask {
    async fn run(mut self) {
        let mut backoff = BACKOFF.0;
        let mut logged = String::new();
        while self.used_at.elapsed() < IDLE_MAX {
            let broken = match timeout(CONNECT_MAX, self.connect()).await {
                Err(_) => "the node did not answer in time".to_owned(),
                Ok(Err(why)) => why,
                Ok(Ok((stream, node))) => {
                    debug!(address = self.address, %node, "connected to a node");
                    (backoff, logged) = (BACKOFF.0, String::new());
                    self.note_breakage(None);
                    self.exchange_frames(stream, &node).await
                }
            };
            self.note_breakage(Some(&broken));
            // Logged once: a node that is away is asked for many times a second.
            if broken != logged {
                info!(address = self.address, reason = broken, "no connection to a node");
                logged.clone_from(&broken);
            }
            if !self.refuse_until(Instant::now() + backoff, &broken).await {
                return;
            }
            backoff = (backoff * 2).min(BACKOFF.1);
        }
        self.calls.close();
        while let Ok(call) = self.calls.try_recv() {
            call.refuse("the link was not used and is closed");
        }
    }

    fn note_breakage(&self, why: Option<&str>) {
        let mut breakage = self.breakage.lock();
        let since = breakage.as_ref().map_or_else(Instant::now, |known| known.since);
        *breakage = why.map(|why| Breakage { since, why: why.to_owned() });
    }

    async fn open_socket(&self) -> Result<Socket, String> {
        if let Some((network, own_address)) = &self.context.in_process {
            return network.connect(own_address, &self.address);
        }
        let text = |error: std::io::Error| super::tls::explain(&error);
        let socket = TcpStream::connect(&self.address).await.map_err(text)?;
        socket.set_nodelay(true).map_err(text)?;
        match &self.context.tls {
            None => Ok(super::tls::plain(socket)),
            Some(tls) => tls.connect(socket, &self.address).await,
        }
    }

    async fn connect(&self) -> Result<(Stream, NodeId), String> {
        let text = |error: std::io::Error| super::tls::explain(&error);
        let mut stream = framed(self.open_socket().await?, self.context.bounds.frame_bytes_max);
        let hello = frame::encode(&Frame::Hello(self.context.handshake.hello()));
        stream.send(hello).await.map_err(text)?;
        let first = stream.next().await.ok_or("the node closed the connection")?.map_err(text)?;
        match frame::decode(&first).map_err(|error| error.to_string())? {
            Frame::Hello(hello) => {
                self.context.handshake.check(&hello)?;
                Ok((stream, hello.node))
            }
            Frame::Refused(why) => Err(format!("refused: {why}")),
            _ => Err("the node did not begin with a hello".to_owned()),
        }
    }

    /// Refuses calls until a moment. False when nobody can send any more.
    async fn refuse_until(&mut self, moment: Instant, why: &str) -> bool {
        loop {
            tokio::select! {
                () = sleep_until(moment) => return true,
                call = self.calls.recv() => match call {
                    Some(call) => {
                        self.used_at = Instant::now();
                        call.refuse(why);
                    }
                    None => return false,
                },
                // Old by the time there is a connection.
                message = self.messages.recv() => {
                    self.used_at = Instant::now();
                    if message.is_none() { return false; }
                }
            }
        }
    }

    /// Sends calls and reads outcomes until the connection breaks; says why it did.
    async fn exchange_frames(&mut self, stream: Stream, node: &NodeId) -> String {
        let (mut out, mut incoming) = stream.split();
        let mut pending: HashMap<u64, oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>> = HashMap::new();
        let mut pings = interval(PING_EVERY);
        let mut last_frame_at = Instant::now();
        let why = loop {
            let mut batch: Vec<Bytes> = Vec::new();
            tokio::select! {
                biased;
                frame = incoming.next() => {
                    last_frame_at = Instant::now();
                    let frame = match frame {
                        None => break "the node closed the connection".to_owned(),
                        Some(Err(error)) => break error.to_string(),
                        Some(Ok(bytes)) => frame::decode(&bytes),
                    };
                    match frame {
                        Ok(Frame::Answer { id, outcomes }) => {
                            if let Some(reply) = pending.remove(&id) {
                                // The caller may have given up: then nobody needs the outcomes.
                                let _ = reply.send(Ok(outcomes));
                            }
                            continue;
                        }
                        Ok(Frame::Pong) => continue,
                        Ok(Frame::Refused(why)) => break format!("refused: {why}"),
                        Ok(_) => break "the node sent an unexpected frame".to_owned(),
                        Err(error) => break error.to_string(),
                    }
                }
                message = self.messages.recv() => {
                    let Some(message) = message else { break "this node is stopping".to_owned() };
                    self.used_at = Instant::now();
                    batch.push(message);
                }
                call = self.calls.recv() => {
                    let Some(call) = call else { break "this node is stopping".to_owned() };
                    self.used_at = Instant::now();
                    add_to_batch(call, node, &mut pending, &mut batch);
                }
                _ = pings.tick() => {
                    if last_frame_at.elapsed() >= SILENCE_MAX {
                        break "the node was silent for too long".to_owned();
                    }
                    if self.used_at.elapsed() >= IDLE_MAX {
                        break "the connection was not used".to_owned();
                    }
                    pending.retain(|_, reply| !reply.is_closed());
                    batch.push(frame::encode(&Frame::Ping));
                }
            }
            while batch.len() < BATCH_MAX {
                if let Ok(message) = self.messages.try_recv() {
                    batch.push(message);
                } else if let Ok(call) = self.calls.try_recv() {
                    add_to_batch(call, node, &mut pending, &mut batch);
                } else {
                    break;
                }
            }
            let written = async {
                for bytes in batch {
                    out.feed(bytes).await?;
                }
                out.flush().await
            };
            match timeout(SILENCE_MAX, written).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => break error.to_string(),
                Err(_) => break "the node did not read for too long".to_owned(),
            }
        };
        if !pending.is_empty() {
            warn!(address = self.address, reason = why, calls = pending.len(), "lost calls to a node");
        }
        for (_, reply) in pending {
            let _ = reply.send(Err(PeerError::Lost(format!("the connection to the owner broke: {why}"))));
        }
        why
    }
}

/// Adds a call to the next batch of frames, unless nobody waits for it or another node than its owner is at
/// the address.
fn add_to_batch(
    call: OutgoingCalls,
    node: &NodeId,
    pending: &mut HashMap<u64, oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>>,
    batch: &mut Vec<Bytes>,
) {
    if call.to != *node {
        let why = format!("node {node} now has the address of node {}", call.to);
        return call.refuse(&why);
    }
    if call.reply.is_closed() || Instant::now() >= call.deadline {
        return call.refuse("the deadline passed before it was sent");
    }
    pending.insert(call.id, call.reply);
    batch.push(call.frame);
}
