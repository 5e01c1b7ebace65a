//! Configuration of a node's region.

use crate::serving::address_book::AddressBook;
use crate::serving::backlog::Backlog;
use crate::serving::shard::definitions::DefinitionSource;
use engine::effects::outbound::OutboundMessage;
use playbook::base::timestamp::Timestamp;
use std::fmt;
use std::sync::Arc;
use tokio::time::Instant;

/// The wall clock, injectable for tests.
pub type Clock = Arc<dyn Fn() -> Timestamp + Send + Sync>;

#[derive(Clone, Debug)]
pub struct RegionOptions {
    /// Threads that serve shards; 2 by default, usually one per core. With 0, shards run on the thread that starts the region, as in
    /// simulations.
    pub thread_count: usize,
    /// Bytes of idle customers kept in memory by the whole node; beyond that the longest idle are passivated.
    /// 1 GiB by default.
    pub resident_bytes_max: u64,
    /// Maximum calls queued per customer; 64 by default. More than that suggests a client stuck in a loop.
    pub waiting_per_customer_max: usize,
    /// Maximum calls queued per shard; 4,096 by default.
    pub waiting_per_shard_max: usize,
    /// Maximum calls in flight on the node; 65,536 by default.
    pub in_flight_max: usize,
    /// Maximum concurrent bulk turns while there are interactive calls; 16 by default.
    pub bulk_turns_max: usize,
    /// Maximum timers fired per second; 2,000 by default, so that a day's backlog does not starve callers.
    pub timers_per_second_max: u32,
    /// Maximum timers of each class in flight; 64 by default: enough to share commits without crowding out callers.
    pub timers_in_flight_max: usize,
    /// The monotonic clock that times the node's lease. By default it starts now.
    pub uptime: Uptime,
    /// Receives outbound messages. By default they stay in their outboxes.
    pub dispatcher: MessageSink,
    /// The blocklists and the address index. With `None`, the default, no address is blocklisted.
    pub addresses: Option<Arc<dyn AddressBook>>,
    /// Supplies journey versions and removed offers that are not in memory; none by default.
    pub definitions: Option<Arc<dyn DefinitionSource>>,
}

/// A monotonic clock, in milliseconds since its start.
#[derive(Clone)]
pub struct Uptime(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Uptime {
    pub fn new(ms: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Uptime(Arc::new(ms))
    }

    /// The system's monotonic clock, counted from `started_at`.
    pub fn since(started_at: Instant) -> Self {
        Uptime::new(move || started_at.elapsed().as_millis() as u64)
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
    handler: Arc<dyn Fn(OutboundMessage, u64) + Send + Sync>,
    /// Stays empty unless the handler registers its queued messages.
    pub backlog: Arc<Backlog>,
}

impl MessageSink {
    pub fn new(handler: impl Fn(OutboundMessage, u64) + Send + Sync + 'static) -> Self {
        MessageSink { handler: Arc::new(handler), backlog: Arc::default() }
    }

    pub fn enqueue(&self, message: OutboundMessage, epoch: u64) {
        (self.handler)(message, epoch);
    }
}

impl fmt::Debug for MessageSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MessageSink")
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
            bulk_turns_max: 16,
            timers_per_second_max: 2_000,
            timers_in_flight_max: 64,
            uptime: Uptime::since(Instant::now()),
            dispatcher: MessageSink::new(|_, _| {}),
            addresses: None,
            definitions: None,
        }
    }
}
