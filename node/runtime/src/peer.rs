//! The peer protocol: calls forwarded to a shard's owner, their replies, and cluster messages (opaque bytes).
//!
//! Length-delimited MessagePack over TCP, with one connection from a node to each peer that it calls. Calls are multiplexed by
//! number; each carries its deadline and routing epoch. Every queue is bounded, and rejects instead of blocking when full. All
//! sockets run on a dedicated thread, so that leases are renewed regardless of HTTP load.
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
use cluster::{Epoch, NodeId};
use frame::{CallOutcome, Frame, PeerCall, RoutedCall};
use futures_util::FutureExt;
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
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

/// The answer to a call is waited for this much longer than its deadline: an answer that comes late is better
/// than a guess.
const ANSWER_GRACE: Duration = Duration::from_secs(1);
/// Addresses with a link at most: more nodes than any cluster has.
const LINKS_MAX: usize = 1_024;

/// What this node does with the calls and messages of other nodes.
pub trait PeerHandler: Send + Sync {
    /// Serves calls for shards that this node is said to own. Outcomes come in the order of the calls.
    fn serve_calls(&self, calls: Vec<RoutedCall>, deadline: Instant) -> BoxFuture<'static, Vec<CallOutcome>>;
    /// Does work that another node has passed on. `None`: it was not done.
    fn serve_relayed(&self, _work: Vec<u8>) -> BoxFuture<'static, Option<Vec<u8>>> {
        Box::pin(async { None })
    }
    /// Takes a message of the cluster. Must not block.
    fn receive_cluster_message(&self, message: Vec<u8>);
    /// Another node has changed the key-value record with this key; `None`: it may have changed any. Must not block.
    fn record_changed(&self, key: Option<&str>);
}

/// Why another node gave no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerError {
    /// Certainly not applied: it was never sent.
    NotSent(String),
    /// May or may not be applied.
    Lost(String),
    /// Certainly not applied: too many calls for this node are on their way.
    Full,
}

/// Bounds of what travels between nodes.
#[derive(Clone, Copy, Debug)]
pub struct PeerBounds {
    /// Maximum calls in flight per peer, in each direction.
    pub in_flight_max: usize,
    /// The largest frame, in bytes.
    pub frame_bytes_max: usize,
}

/// The other nodes.
pub struct Peers {
    context: Arc<PeerContext>,
    runtime: Handle,
    links: Mutex<HashMap<String, Arc<Link>>>,
    address: Option<SocketAddr>,
    stop: Mutex<Option<oneshot::Sender<()>>>,
}

/// What all connections share.
struct PeerContext {
    handshake: Handshake,
    bounds: PeerBounds,
    handler: OnceLock<Arc<dyn PeerHandler>>,
    call_count: AtomicU64,
    connection_count: AtomicUsize,
    complaints: inbound::Complaints,
    tls: Option<Tls>,
    /// The network that replaces TCP, with this node's address in it.
    in_process: Option<(InProcessNetwork, String)>,
}

impl Peers {
    /// Listens for other nodes, on a thread of its own. Calls are refused until [`Peers::set_handler`].
    pub fn start(
        listen: &str,
        handshake: Handshake,
        bounds: PeerBounds,
        tls: Option<Tls>,
        network: Option<InProcessNetwork>,
    ) -> Result<Arc<Peers>, NodeError> {
        let (stop, stopped) = oneshot::channel::<()>();
        let context = Arc::new(PeerContext {
            handshake,
            bounds,
            handler: OnceLock::new(),
            call_count: AtomicU64::new(1),
            connection_count: AtomicUsize::new(0),
            complaints: inbound::Complaints::default(),
            tls,
            in_process: network.map(|network| (network, listen.to_owned())),
        });
        let (address, accepting) = match &context.in_process {
            Some((network, _)) => {
                (None, inbound::accept_in_process(Arc::clone(&context), network.listen(listen)).boxed())
            }
            None => {
                let not_listening =
                    |error: std::io::Error| NodeError::not_listening("--peer", listen, &error);
                let listener = TcpListener::bind(listen).map_err(not_listening)?;
                listener.set_nonblocking(true).map_err(not_listening)?;
                let address = listener.local_addr().map_err(not_listening)?;
                (Some(address), inbound::accept(Arc::clone(&context), listener).boxed())
            }
        };
        // Last: dropping a runtime on an early return would panic within the caller's.
        let no_thread = |error: std::io::Error| NodeError::system("a thread", &error);
        let runtime = Builder::new_current_thread().enable_all().build().map_err(no_thread)?;
        let handle = runtime.handle().clone();
        let serve = move || {
            runtime.block_on(async move {
                tokio::select! {
                    () = accepting => {}
                    // An error means that nobody holds the peers any more, which is the same.
                    _ = stopped => {}
                }
            });
        };
        std::thread::Builder::new().name("peers".into()).spawn(serve).map_err(no_thread)?;
        Ok(Arc::new(Peers {
            context,
            runtime: handle,
            links: Mutex::default(),
            address,
            stop: Mutex::new(Some(stop)),
        }))
    }

    /// Calls of other nodes go to `handler` from now on. Only the first call of this has an effect.
    pub fn set_handler(&self, handler: Arc<dyn PeerHandler>) {
        // Set once, at startup.
        let _ = self.context.handler.set(handler);
    }

    /// Where this node listens for others; `None` without TCP.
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
    /// [`PeerError`]: each says whether the call may have been applied.
    pub async fn send_call(
        &self,
        address: &str,
        to: &NodeId,
        call: PeerCall,
        epoch: Epoch,
        deadline: Instant,
    ) -> Result<CallOutcome, PeerError> {
        let calls = vec![RoutedCall { epoch: epoch.0, call }];
        let outcomes = self.send_batch(address, to, calls, deadline).await?;
        outcomes
            .into_iter()
            .next()
            .ok_or_else(|| PeerError::Lost("the node's response has no outcome".to_owned()))
    }

    /// Sends many calls to the node `to` together. Outcomes come in the order of the calls.
    pub async fn send_batch(
        &self,
        address: &str,
        to: &NodeId,
        calls: Vec<RoutedCall>,
        deadline: Instant,
    ) -> Result<Vec<CallOutcome>, PeerError> {
        let left = deadline.saturating_duration_since(Instant::now());
        let (count, left_ms) = (calls.len(), u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
        self.exchange(address, to, count, deadline, |id| Frame::Ask { id, left_ms, calls }).await
    }

    /// Passes work on to the node `to`, and waits for its result. `None`: it may or may not have been done.
    pub async fn relay(
        &self,
        address: &str,
        to: &NodeId,
        work: Vec<u8>,
        deadline: Instant,
    ) -> Option<Vec<u8>> {
        match self.exchange(address, to, 1, deadline, |id| Frame::Relay { id, work }).await.ok()?.pop()? {
            CallOutcome::Relayed(result) => Some(result),
            _ => None,
        }
    }

    /// Sends a frame that is answered by `count` outcomes.
    async fn exchange(
        &self,
        address: &str,
        to: &NodeId,
        count: usize,
        deadline: Instant,
        frame: impl FnOnce(u64) -> Frame,
    ) -> Result<Vec<CallOutcome>, PeerError> {
        let link = self.link(address).ok_or(PeerError::Full)?;
        let _in_flight = link.reserve(count, self.context.bounds.in_flight_max).ok_or(PeerError::Full)?;
        let id = self.context.call_count.fetch_add(1, Ordering::Relaxed);
        let frame = frame::encode(&frame(id));
        if frame.len() > self.context.bounds.frame_bytes_max {
            return Err(PeerError::NotSent(format!(
                "the call takes {} bytes, too many for a frame",
                frame.len()
            )));
        }
        let (reply, answered) = oneshot::channel();
        link.send_calls(OutgoingCalls { id, to: to.clone(), frame, deadline, reply })?;
        match timeout_at(deadline + ANSWER_GRACE, answered).await {
            Ok(Ok(Ok(outcomes))) if outcomes.len() != count => {
                Err(PeerError::Lost(format!("the node answered {} of {count} calls", outcomes.len())))
            }
            Ok(Ok(outcomes)) => outcomes,
            Ok(Err(_)) => Err(PeerError::Lost("this node is stopping".to_owned())),
            Err(_) => Err(PeerError::Lost("the deadline passed before the response".to_owned())),
        }
    }

    /// Sends a message of the cluster if there is room for it; else it is lost, which the cluster bears.
    pub fn send_cluster_message(&self, address: &str, message: Vec<u8>) {
        if message.len() > self.context.bounds.frame_bytes_max / 2 {
            tracing::warn!(bytes = message.len(), "dropped a cluster message that is too large for a frame");
            return;
        }
        if let Some(link) = self.link(address) {
            link.send_cluster_message(frame::encode(&Frame::Cluster(message)));
        }
    }

    /// Notifies a node that a key-value record has changed.
    pub fn send_record_change(&self, address: &str, key: &str) {
        self.notify(address, &Frame::RecordChanged(key.to_owned()));
    }

    /// Sends a frame that has no response. Best effort.
    pub(crate) fn notify(&self, address: &str, frame: &Frame) {
        if let Some(link) = self.link(address) {
            link.send_cluster_message(frame::encode(frame));
        }
    }

    /// For how long nobody has been reached at an address, as far as this node has tried. Asking begins to try.
    pub fn unreached_for(&self, address: &str) -> Duration {
        self.link(address).map_or(Duration::ZERO, |link| link.broken_for())
    }

    /// Why there is no connection to an address, as far as this node has tried.
    pub fn why_unreached(&self, address: &str) -> Option<String> {
        let links = self.links.lock();
        links.get(address).filter(|link| !link.is_closed())?.why_broken()
    }

    /// The certificates by which this node talks to others; `None`: it does so without.
    pub fn tls(&self) -> Option<&Tls> {
        self.context.tls.as_ref()
    }

    /// Ends all connections.
    pub fn stop(&self) {
        if let Some(stop) = self.stop.lock().take() {
            // An error means that the thread has ended.
            let _ = stop.send(());
        }
    }

    /// The link to an address, opened on first use. `None` when there are too many.
    fn link(&self, address: &str) -> Option<Arc<Link>> {
        let mut links = self.links.lock();
        if let Some(link) = links.get(address).filter(|link| !link.is_closed()) {
            return Some(Arc::clone(link));
        }
        links.retain(|_, link| !link.is_closed());
        if links.len() >= LINKS_MAX {
            return None;
        }
        let (link, task) = Link::new(address.to_owned(), Arc::clone(&self.context));
        self.runtime.spawn(task);
        links.insert(address.to_owned(), Arc::clone(&link));
        Some(link)
    }
}

impl Drop for Peers {
    fn drop(&mut self) {
        self.stop();
    }
}
