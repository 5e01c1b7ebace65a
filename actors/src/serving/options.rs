//! How the actors of a node are set up.

use crate::serving::address_book::AddressBook;
use engine::command::send_and_retry::OutboundMessage;
use playbook::base::timestamp::Timestamp;
use std::fmt;
use std::sync::Arc;
use tokio::time::Instant;

/// Tells the time. The node brings the real one; tests bring their own.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

/// Options of a region.
#[derive(Clone, Debug)]
pub struct RegionOptions {
    /// Threads that serve shards; 2 by default, usually one a core. 0: the thread that starts the region, as in a simulation.
    pub thread_count: usize,
    /// Bytes of idle customers kept in memory by the whole node; beyond that the longest idle are passivated.
    /// 1 GiB by default.
    pub resident_bytes_max: u64,
    /// Calls that may wait for one customer; 64 by default: more than that for one person is a loop somewhere.
    pub waiting_per_customer_max: usize,
    /// Calls that may wait in one shard; 4,096 by default.
    pub waiting_per_shard_max: usize,
    /// Calls that the node may have in hand; 65,536 by default.
    pub in_hand_max: usize,
    /// Customers woken in a second at most; 2,000 by default: after a day of standing still its timers must leave room for callers.
    pub wakes_per_second_max: u32,
    /// Wakes in hand at most; 64 by default: enough to share the store's commits, few beside the callers.
    pub wakes_in_hand_max: usize,
    /// Customers read from the store in a second at most, for a while after shards of a dead node were taken over; 5,000
    /// by default, so that a failover leaves the store to those who are served already.
    pub activations_per_second_max: u64,
    /// The node's monotonic clock, on which its lease counts; begins now by default.
    pub uptime: Uptime,
    /// Where messages leave; nowhere by default: they wait in their outboxes.
    pub way_out: MessageSink,
    /// The blocklists and the address index; none by default: no address is listed.
    pub addresses: Option<Arc<dyn AddressBook>>,
}

/// A monotonic clock: milliseconds since it began.
#[derive(Clone)]
pub struct Uptime(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Uptime {
    /// Told by this.
    pub fn new(ms: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Uptime(Arc::new(ms))
    }

    /// The system's, from a moment on.
    pub fn since(began: Instant) -> Self {
        Uptime::new(move || began.elapsed().as_millis() as u64)
    }

    /// What it says now.
    pub fn ms(&self) -> u64 {
        (self.0)()
    }
}

impl fmt::Debug for Uptime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Uptime")
    }
}

/// Takes messages that leave, each with the epoch of the owner that hands it out. Must not block; one that it can't take it
/// drops: the message asks again.
#[derive(Clone)]
pub struct MessageSink(Arc<dyn Fn(OutboundMessage, u64) + Send + Sync>);

impl MessageSink {
    /// Messages leave by this.
    pub fn new(take: impl Fn(OutboundMessage, u64) + Send + Sync + 'static) -> Self {
        MessageSink(Arc::new(take))
    }

    /// Lets a message leave.
    pub fn hand_out(&self, dispatch: OutboundMessage, epoch: u64) {
        (self.0)(dispatch, epoch);
    }
}

impl fmt::Debug for MessageSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WayOut")
    }
}

impl Default for RegionOptions {
    fn default() -> Self {
        RegionOptions {
            thread_count: 2,
            resident_bytes_max: 1 << 30,
            waiting_per_customer_max: 64,
            waiting_per_shard_max: 4096,
            in_hand_max: 65_536,
            wakes_per_second_max: 2_000,
            wakes_in_hand_max: 64,
            activations_per_second_max: 5_000,
            uptime: Uptime::since(Instant::now()),
            way_out: MessageSink::new(|_, _| {}),
            addresses: None,
        }
    }
}
