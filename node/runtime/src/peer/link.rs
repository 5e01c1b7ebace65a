//! An outbound connection to a peer, opened on demand and reopened after a failure.
//!
//! While disconnected, calls fail immediately instead of queueing, since their owner may have changed. A connection that is
//! silent for [`SILENCE_TIMEOUT`] counts as broken, so calls fail before their deadlines.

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

/// The timeout for connecting, including the handshake; many times a round trip within a continent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const PING_INTERVAL: Duration = Duration::from_millis(500);
/// The connection is closed after this much silence. Equal to the lease duration, after which the shards have new owners.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// The initial and maximum delay before reconnecting.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// Frames written before the socket is flushed.
const BATCH_MAX: usize = 64;
/// A link that is unused for this long is closed, since its node has left.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The handle to an outbound connection.
pub(super) struct Link {
    queue: mpsc::Sender<Outgoing>,
    in_flight: AtomicUsize,
    outage: Arc<Mutex<Option<Outage>>>,
}

/// The start and latest cause of a disconnection.
struct Outage {
    since: Instant,
    reason: String,
}

/// An encoded frame that is queued for sending.
enum Outgoing {
    Calls(OutgoingCalls),
    /// It has no response.
    Message(Bytes),
}

pub(super) struct OutgoingCalls {
    pub id: u64,
    pub to: NodeId,
    pub frame: Bytes,
    pub deadline: Instant,
    pub reply: oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>,
}

impl Outgoing {
    /// A message is dropped: it would be stale after reconnecting.
    fn reject(self, reason: &str) {
        if let Outgoing::Calls(calls) = self {
            // The caller may have stopped waiting.
            let _ = calls.reply.send(Err(PeerError::NotSent(reason.to_owned())));
        }
    }
}

impl Link {
    /// Returns the link and its background task, which the caller must spawn.
    pub fn new(
        address: String,
        context: Arc<PeerContext>,
        capacity: usize,
    ) -> (Arc<Link>, impl Future<Output = ()> + Send) {
        let (sender, queue) = mpsc::channel(capacity);
        let outage = Arc::default();
        let link = Link { queue: sender, in_flight: AtomicUsize::new(0), outage: Arc::clone(&outage) };
        let task = LinkTask { address, context, queue, used_at: Instant::now(), outage };
        (Arc::new(link), task.run())
    }

    /// Whether the background task has ended.
    pub fn is_closed(&self) -> bool {
        self.queue.is_closed()
    }

    /// How long the link has been down. Zero while connected, and before the first attempt has failed.
    pub fn disconnected_for(&self) -> Duration {
        let outage = self.outage.lock();
        outage.as_ref().map_or(Duration::ZERO, |outage| outage.since.elapsed())
    }

    /// The latest connection error. `None` while connected, and before the first attempt has failed.
    pub fn connection_error(&self) -> Option<String> {
        let outage = self.outage.lock();
        outage.as_ref().map(|outage| outage.reason.clone())
    }

    /// Counts calls as in flight until the guard is dropped. Returns `None` if that would exceed `max`.
    pub fn reserve(&self, count: usize, max: usize) -> Option<InFlight<'_>> {
        let previous = self.in_flight.fetch_add(count, Ordering::AcqRel);
        let in_flight = InFlight { total: &self.in_flight, count };
        (previous + count <= max).then_some(in_flight)
    }

    pub fn send_calls(&self, call: OutgoingCalls) -> Result<(), PeerError> {
        self.queue.try_send(Outgoing::Calls(call)).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => PeerError::Full,
            mpsc::error::TrySendError::Closed(_) => {
                PeerError::NotSent("the link has just been closed".to_owned())
            }
        })
    }

    pub fn send_message(&self, message: Bytes) {
        // Dropped if the queue is full or closed; the cluster protocol tolerates loss.
        let _ = self.queue.try_send(Outgoing::Message(message));
    }
}

/// A guard that counts calls as in flight.
pub(super) struct InFlight<'a> {
    total: &'a AtomicUsize,
    count: usize,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.total.fetch_sub(self.count, Ordering::AcqRel);
    }
}

/// The background task of a link.
struct LinkTask {
    address: String,
    context: Arc<PeerContext>,
    queue: mpsc::Receiver<Outgoing>,
    used_at: Instant,
    outage: Arc<Mutex<Option<Outage>>>,
}

impl LinkTask {
    async fn run(mut self) {
        let mut backoff = BACKOFF.0;
        let mut logged_error = String::new();
        while self.used_at.elapsed() < IDLE_TIMEOUT {
            let error = match timeout(CONNECT_TIMEOUT, self.connect()).await {
                Err(_) => "the node did not answer in time".to_owned(),
                Ok(Err(reason)) => reason,
                Ok(Ok((stream, node))) => {
                    debug!(address = self.address, %node, "connected to a node");
                    (backoff, logged_error) = (BACKOFF.0, String::new());
                    self.set_outage(None);
                    self.exchange_frames(stream, &node).await
                }
            };
            self.set_outage(Some(&error));
            // Log each error once: reconnection is attempted many times a second.
            if error != logged_error {
                info!(address = self.address, reason = error, "no connection to a node");
                logged_error.clone_from(&error);
            }
            if !self.reject_until(Instant::now() + backoff, &error).await {
                return;
            }
            backoff = (backoff * 2).min(BACKOFF.1);
        }
        self.queue.close();
        while let Ok(outgoing) = self.queue.try_recv() {
            outgoing.reject("the link was not used and is closed");
        }
    }

    fn set_outage(&self, reason: Option<&str>) {
        let mut outage = self.outage.lock();
        let since = outage.as_ref().map_or_else(Instant::now, |existing| existing.since);
        *outage = reason.map(|reason| Outage { since, reason: reason.to_owned() });
    }

    async fn open_socket(&self) -> Result<Socket, String> {
        if let Some((network, own_address)) = &self.context.in_process {
            return network.connect(own_address, &self.address);
        }
        let describe = |error: std::io::Error| super::tls::describe_error(&error);
        let socket = TcpStream::connect(&self.address).await.map_err(describe)?;
        socket.set_nodelay(true).map_err(describe)?;
        match &self.context.tls {
            None => Ok(super::tls::plain(socket)),
            Some(tls) => tls.connect(socket, &self.address).await,
        }
    }

    async fn connect(&self) -> Result<(Stream, NodeId), String> {
        let describe = |error: std::io::Error| super::tls::describe_error(&error);
        let mut stream = framed(self.open_socket().await?, self.context.limits.frame_bytes_max);
        let hello = frame::encode(&Frame::Hello(self.context.handshake.hello()));
        stream.send(hello).await.map_err(describe)?;
        let first = stream.next().await.ok_or("the node closed the connection")?.map_err(describe)?;
        match frame::decode(&first).map_err(|error| error.to_string())? {
            Frame::Hello(hello) => {
                self.context.handshake.check(&hello)?;
                Ok((stream, hello.node))
            }
            Frame::Refused(reason) => Err(format!("refused: {reason}")),
            _ => Err("the node did not begin with a hello".to_owned()),
        }
    }

    /// Rejects calls until `deadline`. Returns false if all senders have been dropped.
    async fn reject_until(&mut self, deadline: Instant, reason: &str) -> bool {
        loop {
            tokio::select! {
                () = sleep_until(deadline) => return true,
                outgoing = self.queue.recv() => {
                    let Some(outgoing) = outgoing else { return false };
                    self.used_at = Instant::now();
                    outgoing.reject(reason);
                }
            }
        }
    }

    /// Sends calls and reads outcomes until the connection breaks, and returns the reason.
    async fn exchange_frames(&mut self, stream: Stream, node: &NodeId) -> String {
        let (mut sink, mut incoming) = stream.split();
        let mut pending: HashMap<u64, oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>> = HashMap::new();
        let mut pings = interval(PING_INTERVAL);
        let mut last_frame_at = Instant::now();

        let reason = loop {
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
                        Ok(Frame::Response { id, outcomes }) => {
                            if let Some(reply) = pending.remove(&id) {
                                // The caller may have stopped waiting.
                                let _ = reply.send(Ok(outcomes));
                            }
                            continue;
                        }
                        Ok(Frame::Pong) => continue,
                        Ok(Frame::Refused(reason)) => break format!("refused: {reason}"),
                        Ok(_) => break "the node sent an unexpected frame".to_owned(),
                        Err(error) => break error.to_string(),
                    }
                }
                outgoing = self.queue.recv() => {
                    let Some(outgoing) = outgoing else { break "this node is stopping".to_owned() };
                    self.used_at = Instant::now();
                    add_to_batch(outgoing, node, &mut pending, &mut batch);
                }
                _ = pings.tick() => {
                    if last_frame_at.elapsed() >= SILENCE_TIMEOUT {
                        break "the node was silent for too long".to_owned();
                    }
                    if self.used_at.elapsed() >= IDLE_TIMEOUT {
                        break "the connection was not used".to_owned();
                    }
                    pending.retain(|_, reply| !reply.is_closed());
                    batch.push(frame::encode(&Frame::Ping));
                }
            }

            // Whatever else is queued shares this write.
            while batch.len() < BATCH_MAX
                && let Ok(outgoing) = self.queue.try_recv()
            {
                add_to_batch(outgoing, node, &mut pending, &mut batch);
            }

            let write_batch = async {
                for bytes in batch {
                    sink.feed(bytes).await?;
                }
                sink.flush().await
            };
            match timeout(SILENCE_TIMEOUT, write_batch).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => break error.to_string(),
                Err(_) => break "the node did not read for too long".to_owned(),
            }
        };

        if !pending.is_empty() {
            warn!(address = self.address, reason = reason, calls = pending.len(), "lost calls to a node");
        }
        for (_, reply) in pending {
            let _ = reply
                .send(Err(PeerError::OutcomeUnknown(format!("the connection to the owner broke: {reason}"))));
        }
        reason
    }
}

/// Adds a frame to the next batch. Rejects a call that has expired or been cancelled, or whose address a different node now has.
fn add_to_batch(
    outgoing: Outgoing,
    node: &NodeId,
    pending: &mut HashMap<u64, oneshot::Sender<Result<Vec<CallOutcome>, PeerError>>>,
    batch: &mut Vec<Bytes>,
) {
    match outgoing {
        Outgoing::Message(frame) => batch.push(frame),
        Outgoing::Calls(ref call) if call.to != *node => {
            let reason = format!("node {node} now has the address of node {}", call.to);
            outgoing.reject(&reason);
        }
        Outgoing::Calls(ref call) if call.reply.is_closed() || Instant::now() >= call.deadline => {
            outgoing.reject("the deadline passed before it was sent");
        }
        Outgoing::Calls(call) => {
            pending.insert(call.id, call.reply);
            batch.push(call.frame);
        }
    }
}
