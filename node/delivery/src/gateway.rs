//! Dispatches outbound messages to their channels' gateways, and reports the results to the customers.
//!
//! Each dispatch is one attempt. The customer schedules retries and first rechecks whether the message may be sent, so this
//! module needs no durable state. Each channel has its own queue, so a slow or failed gateway blocks neither other channels nor
//! decisions. Turns dispatch only what the [backlog](actors::serving::backlog) admits, which bounds the queues.
//!
//! Reading order: [`holds`], ordering (`priority_queue`), a channel's queue (`channel_queue`), and test messages ([`test_send`]). The
//! channel's [kind](crate::kinds) makes the attempt. The backlog has its circuit breaker and its counts.

pub mod holds;
pub(crate) mod links;
mod priority_queue;
mod channel_queue;
mod node_share;
pub(crate) mod pacer;
mod bottleneck;
pub mod bounce_surge;
pub(crate) mod test_send;

use crate::metrics;
use actors::serving::backlog::results::GatewayStatus;
use actors::serving::backlog::{Backlog, BacklogEntry};
use actors::serving::options::MessageSink;
use bottleneck::Bottlenecks;
use engine::effects::outbound::OutboundMessage;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
pub use links::MessageLinks;
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_web::Core;
use node_web::feature::Setup;
use playbook::Name;
use priority_queue::{MessageQueue, QueueSender, message_queue};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use test_send::{TestSend, TestSender};
use tokio::sync::Mutex;
use tokio::time::{Duration, sleep};
use tracing::{info, warn};

/// How often a shutdown checks for attempts in flight.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How often the node checks whether a gateway went down or recovered.
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A queued message, with the epoch of the shard owner that dispatched it.
#[derive(Debug)]
pub struct QueuedMessage {
    pub message: OutboundMessage,
    /// The epoch of the shard's owner.
    pub epoch: u64,
    /// Set for a test message, whose customer id is the recipient's address.
    pub test_send: Option<TestSend>,
    /// Keeps [`Gateway::is_idle`] false while the message exists.
    _pending: Arc<()>,
    /// Counts the message in the backlog until its attempt starts.
    backlog_entry: Option<BacklogEntry>,
    /// The backlog that expects a result for as long as the message exists.
    expected_by: Option<Arc<Backlog>>,
}

impl Drop for QueuedMessage {
    fn drop(&mut self) {
        self.expected_by.iter().for_each(|backlog| backlog.forget_result(&self.message));
    }
}

/// The inbox between turns and channel queues.
pub struct Gateway {
    pub bottlenecks: Bottlenecks,
    pub links: Arc<MessageLinks>,
    /// Sends test messages.
    pub test_sender: TestSender,
    /// Receives the messages that turns dispatch.
    pub sink: MessageSink,
    inbox: Mutex<MessageQueue>,
    /// Every queued message holds a clone.
    pending: Arc<()>,
}

impl Gateway {
    pub(crate) fn new(setup: &Setup<'_>) -> Gateway {
        let (inbox_sender, inbox) = message_queue();
        let pending = Arc::new(());
        let weak = Arc::downgrade(&pending);
        let backlog = Arc::<Backlog>::default();
        let test_sender = TestSender { inbox: inbox_sender.clone(), backlog: Arc::clone(&backlog) };
        let sink_backlog = Arc::clone(&backlog);
        let mut sink = MessageSink::new(move |message, epoch| {
            sink_backlog.expect_result(&message);
            inbox_sender.push(QueuedMessage {
                backlog_entry: Some(sink_backlog.enter(&message.channel, message.lane())),
                expected_by: Some(Arc::clone(&sink_backlog)),
                message,
                epoch,
                test_send: None,
                _pending: weak.upgrade().unwrap_or_default(),
            });
        });
        sink.backlog = backlog;
        let links = Arc::new(MessageLinks::new(Arc::clone(setup.store), setup.options));
        let inbox = Mutex::new(inbox);
        Gateway { bottlenecks: Bottlenecks::default(), links, test_sender, sink, inbox, pending }
    }

    /// Whether every message that a turn has dispatched on this node was attempted, and its result reported.
    pub fn is_idle(&self) -> bool {
        Arc::strong_count(&self.pending) == 1
    }

    /// The state of the gateways of the active playbook's channels.
    pub fn statuses(core: &Core) -> BTreeMap<Name, GatewayStatus> {
        let backlog = &core.state::<Gateway>().sink.backlog;
        core.node
            .playbook()
            .map_or_else(BTreeMap::new, |active| backlog.statuses(&active.playbook, (core.clock)()))
    }

    /// Sets the gauges of the gateways.
    pub fn update_metrics(core: &Core) {
        let holds = core.node.holds();
        metrics::set_hold_ages(&holds, (core.clock)());
        for (channel, gateway) in Gateway::statuses(core) {
            let is_paused =
                holds.iter().any(|hold| bounce_surge::is_for_bounces(hold) && hold.subject == channel);
            metrics::set_bounce_pause(&channel, is_paused);
            let wait_ms = gateway.waiting_since.map_or(0, |since| (core.clock)().since_ms(since).max(0));
            metrics::set_gateway_gauges(&channel, gateway.down_since.is_none(), gateway.waiting, wait_ms);
        }
    }
}

pub(crate) fn start_jobs(core: &Arc<Core>) {
    let shared = Arc::clone(core);
    core.on_every_node(Job::continuous("delivery").draining(), async move |_, job| {
        deliver(&shared, job).await
    });
    if core.options.links_url.is_some() {
        core.singleton(Job::continuous("link_migration"), async |core, _| {
            links::targets::migrate_legacy_targets(core).await
        });
    }
    bounce_surge::start_job(core);
    test_send::start_job(core);
    let last_warning = RefCell::new(None);
    let down_channels = RefCell::default();
    core.on_every_node(Job::periodic("gateway_health", HEALTH_CHECK_INTERVAL), async move |core, _| {
        log_changes(core, &mut down_channels.borrow_mut());
        let authorities = &core.outbound.options().authorities;
        let warning = core.node.playbook().and_then(|active| authorities.warning(&active.playbook));
        if let Some(new) = warning.as_ref().filter(|_| warning != *last_warning.borrow()) {
            warn!(message = new);
        }
        last_warning.replace(warning);
        Ok(())
    });
}

/// Sends until the node stops, and then waits for the attempts in flight. The remaining messages are returned to their customers.
async fn deliver(core: &Arc<Core>, job: &JobContext) -> JobResult {
    let gateway = core.state::<Gateway>();
    let drained = async {
        job.stopping().await;
        gateway.sink.backlog.close();
        while !gateway.is_idle() {
            sleep(DRAIN_POLL_INTERVAL).await;
        }
    };
    let mut inbox = gateway.inbox.lock().await;
    tokio::select! {
        () = drained => {}
        () = fill_queues(&mut inbox, core) => {}
    }
    Ok(())
}

/// Moves each message to its channel's queue, which is created on first use. The queues run within this future, so that the supervisor sees
/// a panic in any of them.
async fn fill_queues(inbox: &mut MessageQueue, core: &Arc<Core>) {
    let mut queues = HashMap::<Name, QueueSender>::new();
    let mut send_loops = FuturesUnordered::new();
    loop {
        tokio::select! {
            queued = inbox.next() => {
                let Some(queued) = queued else { return };
                let queue = queues.entry(Name::clone(&queued.message.channel)).or_insert_with_key(|channel| {
                    let (queue, send_all) = channel_queue::open(Name::clone(channel), core);
                    send_loops.push(send_all);
                    queue
                });
                queue.push(queued);
            }
            Some(()) = send_loops.next() => {}
        }
    }
}

/// Logs the gateways that went down or recovered.
fn log_changes(core: &Core, down_channels: &mut BTreeSet<Name>) {
    for (channel, status) in Gateway::statuses(core) {
        match status.down_since {
            Some(since) if down_channels.insert(Name::clone(&channel)) => warn!(
                %channel, %since, waiting = status.waiting, error = status.last_error,
                "the gateway is not accepting messages: check that it runs and that the playbook has its \
                 address; `rapport message waiting` lists the queue"
            ),
            None if down_channels.remove(&channel) && status.last_response_at.is_some() => {
                info!(%channel, waiting = status.waiting, "the gateway is accepting messages again");
            }
            _ => {}
        }
    }
}
