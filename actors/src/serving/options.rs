//! Configuration of a node's region.

use crate::serving::address_book::AddressBook;
use crate::serving::backlog::Backlog;
use crate::serving::shard::definitions::DefinitionSource;
use engine::command::send_and_retry::OutboundMessage;
use playbook::base::timestamp::Timestamp;
use std::fmt;
use std::sync::Arc;
use tokio::time::Instant;

/// The wall clock, injectable for tests.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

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
    /// Maximum calls in flight on the node; 65,536 by default.
    pub in_flight_max: usize,
    /// Maximum timers fired per second; 2,000 by default, so that a day's backlog does not starve callers.
    pub wakes_per_second_max: u32,
    /// Maximum timers in flight; 64 by default: enough to share commits without crowding out callers.
    pub timers_in_flight_max: usize,
    /// Customers read from the store in a second at most, for a while after shards of a dead node were taken over; 5,000
    /// by default, so that a failover leaves the store to those who are served already.
    pub activations_per_second_max: u64,
    /// The node's monotonic clock, on which its lease counts; begins now by default.
    pub uptime: Uptime,
    /// Receives outbound messages. By default they stay in their outboxes.
    pub way_out: MessageSink,
    /// The blocklists and the address index; none by default: no address is listed.
    pub addresses: Option<Arc<dyn AddressBook>>,
    /// Supplies journey versions and removed offers that are not in memory; none by default.
    pub definitions: Option<Arc<dyn DefinitionSource>>,
}

/// A monotonic clock: milliseconds since it began.
#[derive(Clone)]
pub struct Uptime(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Uptime {
    pub fn new(ms: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Uptime(Arc::new(ms))
    }

    /// The system's monotonic clock, counted from `began`.
    pub fn since(began: Instant) -> Self {
        Uptime::new(move || began.elapsed().as_millis() as u64)
    }

    pub fn ms(&self) -> u64 {
        (self.0)()
    }
}

impl fmt::Debug for Uptime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Uptime")
    }
}

/// Receives outbound messages with the sending owner's epoch. Must not block. It may drop a message, which is then retried.
#[derive(Clone)]
pub struct MessageSink {
    take: Arc<dyn Fn(OutboundMessage, u64) + Send + Sync>,
    /// Empty unless the receiver enters its messages.
    pub backlog: Arc<Backlog>,
}

impl MessageSink {
    pub fn new(take: impl Fn(OutboundMessage, u64) + Send + Sync + 'static) -> Self {
        MessageSink { take: Arc::new(take), backlog: Arc::default() }
    }

    pub fn hand_out(&self, dispatch: OutboundMessage, epoch: u64) {
        (self.take)(dispatch, epoch);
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
            in_flight_max: 65_536,
            wakes_per_second_max: 2_000,
            timers_in_flight_max: 64,
            activations_per_second_max: 5_000,
            uptime: Uptime::since(Instant::now()),
            way_out: MessageSink::new(|_, _| {}),
            addresses: None,
            definitions: None,
        }
    }
}
