//! The peer protocol: calls forwarded to a shard's owner, their replies, and cluster messages (opaque bytes).
//!
//! Length-delimited MessagePack over TCP. A node opens up to two connections to a peer, one for each [`Plane`], so that no lease waits
//! behind calls. Calls are multiplexed by number; each carries its deadline and routing epoch. Every queue is bounded, and rejects
//! instead of blocking when full.
//!
//! Reading order: [`frame`], [`handshake`], outbound connections (`link`), `inbound` connections, [`tls`], certificate expiry
//! (`certificate`) and rotation ([`renewal`]). For shard ownership, see [`crate::routing`].

pub mod frame;
pub mod handshake;
mod link;
mod inbound;
pub mod tls;
pub mod certificate;
pub mod renewal;
pub mod in_process;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tls_tests;

use crate::error::NodeError;
use cluster::NodeId;
use frame::{CallOutcome, Frame, RoutedCall};
use futures_util::future::BoxFuture;
use handshake::Handshake;
use in_process::InProcessNetwork;
use link::{Link, OutgoingCalls};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tls::Tls;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// How long to wait for a response beyond the call's deadline: a late response is better than an unknown outcome.
const RESPONSE_GRACE: Duration = Duration::from_secs(1);
/// Maximum number of outbound links; more than any cluster needs.
const LINKS_MAX: usize = 2_048;
/// Capacity of a link's queue of cluster messages; excess messages are dropped.
const MESSAGES_MAX: usize = 256;

/// Handles calls and messages from other nodes.
pub trait PeerHandler: Send + Sync {
    /// Serves calls that were routed to this node as their shard's owner. Outcomes are in call order.
    fn serve_calls(&self, calls: Vec<RoutedCall>, deadline: Instant) -> BoxFuture<'static, Vec<CallOutcome>>;
    /// Performs work relayed by another node. Returns `None` if it was not done.
    fn serve_relayed(&self, _work: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>> {
        Box::pin(async { None })
    }
    /// Receives a cluster message. Must not block.
    fn receive_cluster_message(&self, message: Vec<u8>);
    /// Called when another node has changed the key-value record with this key; `None` means any record. Must not block.
    fn on_record_changed(&self, key: Option<&str>);
}

/// The reason that a call to a peer got no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerError {
    /// Certainly not applied: it was never sent.
    NotSent(String),
    /// May or may not be applied.
    OutcomeUnknown(String),
    /// Certainly not applied: too many calls to this peer are in flight.
    Full,
}

/// Limits on traffic between nodes.
#[derive(Clone, Copy, Debug)]
pub struct PeerLimits {
    /// Maximum calls in flight per peer, in each direction.
    pub in_flight_max: usize,
    /// The largest frame, in bytes.
    pub frame_bytes_max: usize,
    /// The threads that carry calls.
    pub thread_count: usize,
}

/// A class of traffic. Each has its own connections and threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Plane {
    /// Cluster messages and notifications.
    Control,
    /// Calls and relayed work.
    Data,
}

const PLANES: [Plane; 2] = [Plane::Control, Plane::Data];

/// The peer listener and the outbound links to other nodes.
pub struct Peers {
    context: Arc<PeerContext>,
    links: Mutex<HashMap<(String, Plane), Arc<Link>>>,
    address: Option<SocketAddr>,
    /// Empty once stopped.
    runtimes: Mutex<Vec<Runtime>>,
}

/// State shared by all connections.
struct PeerContext {
    handshake: Handshake,
    limits: PeerLimits,
    control_thread: Handle,
    data_threads: Handle,
    handler: OnceLock<Arc<dyn PeerHandler>>,
    next_call_id: AtomicU64,
    connection_count: AtomicUsize,
    log_throttle: inbound::LogThrottle,
    tls: Option<Tls>,
    /// The network that replaces TCP, with this node's address in it.
    in_process: Option<(InProcessNetwork, String)>,
}

impl Peers {
    /// Listens for other nodes on dedicated threads. Calls are rejected until [`Peers::set_handler`] is called.
    pub fn start(
        listen: &str,
        handshake: Handshake,
        limits: PeerLimits,
        tls: Option<Tls>,
        network: Option<InProcessNetwork>,
    ) -> Result<Arc<Peers>, NodeError> {
        let listen_error = |error: std::io::Error| NodeError::not_listening("--peer", listen, &error);
        let listener = network.is_none().then(|| bind(listen)).transpose().map_err(listen_error)?;
        let address = listener.as_ref().map(TcpListener::local_addr).transpose().map_err(listen_error)?;

        let control = start_threads("peers-control", 1)?;
        let data = match start_threads("peers", limits.thread_count) {
            Ok(data) => data,
            Err(error) => {
                // Dropping it would panic inside the caller's runtime.
                control.shutdown_background();
                return Err(error);
            }
        };
        let context = Arc::new(PeerContext {
            handshake,
            limits,
            control_thread: control.handle().clone(),
            data_threads: data.handle().clone(),
            handler: OnceLock::new(),
            next_call_id: AtomicU64::new(1),
            connection_count: AtomicUsize::new(0),
            log_throttle: inbound::LogThrottle::default(),
            tls,
            in_process: network.map(|network| (network, listen.to_owned())),
        });

        if let Some(listener) = listener {
            control.spawn(inbound::accept(Arc::clone(&context), listener));
        }
        if let Some((network, _)) = &context.in_process {
            control.spawn(inbound::accept_in_process(Arc::clone(&context), network.listen(listen)));
        }

        let runtimes = Mutex::new(vec![control, data]);
        Ok(Arc::new(Peers { context, links: Mutex::default(), address, runtimes }))
    }

    /// Sets the handler for inbound calls. Only the first call has an effect.
    pub fn set_handler(&self, handler: Arc<dyn PeerHandler>) {
        // Set once, at startup.
        let _ = self.context.handler.set(handler);
    }

    /// The listening address, or `None` on an in-process network.
    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// This node's side of every handshake.
    pub fn handshake(&self) -> &Handshake {
        &self.context.handshake
    }

    /// Sends a call to the node `to`, and waits for its outcome.
    ///
    /// # Errors
    /// The [`PeerError`] variant indicates whether the call may have been applied.
    pub async fn send_call(
        &self,
        address: &str,
        to: &NodeId,
        call: RoutedCall,
        deadline: Instant,
    ) -> Result<CallOutcome, PeerError> {
        let outcomes = self.send_batch(address, to, vec![call], deadline).await?;
        let outcome = outcomes.into_iter().next();
        outcome.ok_or_else(|| PeerError::OutcomeUnknown("the node's response has no outcome".to_owned()))
    }

    /// Sends a batch of calls to the node `to`. Outcomes are in call order.
    pub async fn send_batch(
        &self,
        address: &str,
        to: &NodeId,
        calls: Vec<RoutedCall>,
        deadline: Instant,
    ) -> Result<Vec<CallOutcome>, PeerError> {
        let remaining = deadline.saturating_duration_since(Instant::now());
        let count = calls.len();
        let timeout_ms = u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX);
        self.exchange(address, to, count, deadline, |id| Frame::Request { id, timeout_ms, calls }).await
    }

    /// Relays work to the node `to` and waits for the result, which is `None` if the node refused the work or did not finish it.
    pub async fn relay(
        &self,
        address: &str,
        to: &NodeId,
        work: Vec<u8>,
        deadline: Instant,
    ) -> Result<Option<Vec<u8>>, PeerError> {
        match self.exchange(address, to, 1, deadline, |id| Frame::Relay { id, work }).await?.pop() {
            Some(CallOutcome::Relayed(result)) => Ok(Some(result)),
            _ => Ok(None),
        }
    }

    /// Sends a frame and waits for a response with `count` outcomes.
    async fn exchange(
        &self,
        address: &str,
        to: &NodeId,
        count: usize,
        deadline: Instant,
        frame: impl FnOnce(u64) -> Frame,
    ) -> Result<Vec<CallOutcome>, PeerError> {
        let link = self.link(address, Plane::Data).ok_or(PeerError::Full)?;
        let _in_flight = link.reserve(count, self.context.limits.in_flight_max).ok_or(PeerError::Full)?;

        let id = self.context.next_call_id.fetch_add(1, Ordering::Relaxed);
        let frame = frame::encode(&frame(id));
        if frame.len() > self.context.limits.frame_bytes_max {
            let detail = format!("the call takes {} bytes, too many for a frame", frame.len());
            return Err(PeerError::NotSent(detail));
        }

        let (reply, response) = oneshot::channel();
        link.send_calls(OutgoingCalls { id, to: to.clone(), frame, deadline, reply })?;

        let outcomes = match timeout_at(deadline + RESPONSE_GRACE, response).await {
            Ok(Ok(result)) => result?,
            Ok(Err(_)) => return Err(PeerError::OutcomeUnknown("this node is stopping".to_owned())),
            Err(_) => {
                tracing::debug!(address, calls = count, "a node did not respond before the deadline");
                return Err(PeerError::OutcomeUnknown("the deadline passed before the response".to_owned()));
            }
        };
        if outcomes.len() != count {
            let detail = format!("the node answered {} of {count} calls", outcomes.len());
            return Err(PeerError::OutcomeUnknown(detail));
        }
        Ok(outcomes)
    }

    /// Sends a cluster message, or drops it if it is too large or the queue is full. The cluster protocol tolerates loss.
    pub fn send_cluster_message(&self, address: &str, message: Vec<u8>) {
        if message.len() > self.context.limits.frame_bytes_max / 2 {
            tracing::warn!(bytes = message.len(), "dropped a cluster message that is too large for a frame");
            return;
        }
        self.notify(address, &Frame::Cluster(message));
    }

    /// Notifies a node that a key-value record has changed.
    pub fn send_record_change(&self, address: &str, key: &str) {
        self.notify(address, &Frame::RecordChanged(key.to_owned()));
    }

    /// Sends a frame that has no response. Best effort.
    pub(crate) fn notify(&self, address: &str, frame: &Frame) {
        if let Some(link) = self.link(address, Plane::Control) {
            link.send_message(frame::encode(frame));
        }
    }

    /// How long either link to the address has been down. Opens those that don't exist yet.
    pub fn unreachable_for(&self, address: &str) -> Duration {
        let links = PLANES.into_iter().filter_map(|plane| self.link(address, plane));
        links.map(|link| link.disconnected_for()).max().unwrap_or_default()
    }

    /// The latest connection error for an address, if one of its links is down.
    pub fn connection_error(&self, address: &str) -> Option<String> {
        let links = self.links.lock();
        let existing = PLANES.into_iter().filter_map(|plane| links.get(&(address.to_owned(), plane)));
        existing.filter(|link| !link.is_closed()).find_map(|link| link.connection_error())
    }

    /// The TLS configuration for peer connections, or `None` for plaintext.
    pub fn tls(&self) -> Option<&Tls> {
        self.context.tls.as_ref()
    }

    /// Closes all connections.
    pub fn stop(&self) {
        let runtimes = std::mem::take(&mut *self.runtimes.lock());
        runtimes.into_iter().for_each(Runtime::shutdown_background);
    }

    /// The link to an address, opened on first use. `None` when there are too many.
    fn link(&self, address: &str, plane: Plane) -> Option<Arc<Link>> {
        let key = (address.to_owned(), plane);
        let mut links = self.links.lock();
        if let Some(link) = links.get(&key).filter(|link| !link.is_closed()) {
            return Some(Arc::clone(link));
        }

        links.retain(|_, link| !link.is_closed());
        if links.len() >= LINKS_MAX {
            return None;
        }

        let (threads, capacity) = match plane {
            Plane::Control => (&self.context.control_thread, MESSAGES_MAX),
            Plane::Data => (&self.context.data_threads, self.context.limits.in_flight_max.max(1)),
        };
        let (link, task) = Link::new(address.to_owned(), Arc::clone(&self.context), capacity);
        threads.spawn(task);
        links.insert(key, Arc::clone(&link));
        Some(link)
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        self.stop();
    }
}

fn bind(address: &str) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

fn start_threads(name: &str, count: usize) -> Result<Runtime, NodeError> {
    let runtime = Builder::new_multi_thread().worker_threads(count).thread_name(name).enable_all().build();
    runtime.map_err(|error| NodeError::system("a thread", &error))
}
