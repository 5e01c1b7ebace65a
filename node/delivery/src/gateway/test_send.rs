//! Test messages. They go through the channel's queue to a given address, and only the requester gets the result.
//!
//! They bypass customer state, health tracking and holds. The address replaces the customer id, so a gateway that is unaware of
//! tests can't attribute the message to the customer.

use super::priority_queue::QueueSender;
use super::{Gateway, QueuedMessage};
use actors::serving::backlog::Backlog;
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::sending::parking::Lane;
use futures_util::{StreamExt, stream};
use node_runtime::jobs::{self, Job};
use node_runtime::routing::Router;
use node_runtime::routing::relay::{RelayedWork, WorkKind};
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The maximum number of relayed test messages that this node sends concurrently.
const RELAY_CONCURRENCY: usize = 8;

/// The customer for whom a test message was rendered, and the requester waiting for its result.
#[derive(Clone, Debug)]
pub struct TestSend {
    /// The customer whose attributes personalise the message.
    pub rendered_for: CustomerId,
    /// How long the requester waits.
    max_wait: Duration,
    result_sender: mpsc::Sender<DispatchResult>,
}

impl TestSend {
    /// Relays the test message to the node that owns the sender's key.
    pub(super) async fn relay(&self, router: &Router, key: &str, queued: &QueuedMessage) {
        let node = jobs::owner(key, router.node().ownership()).node;
        let work = msgpack::to_vec_named(&(&queued.message, queued.epoch, &self.rendered_for, self.max_wait));
        let response = router.relay(&node, WorkKind::TestMessage, work, self.max_wait).await.ok();
        match response.and_then(|bytes| msgpack::from_slice::<Option<DispatchResult>>(&bytes).ok()) {
            Some(Some(result)) => self.deliver_result(result),
            // Its queue was full, which the requester notices when the test is dropped.
            Some(None) => {}
            None => {
                let reason = format!("node {node}, which sends for this channel, did not respond");
                self.deliver_result(DispatchResult::Doubtful { reason });
            }
        }
    }

    /// Returns the result to the requester.
    pub(super) fn deliver_result(&self, result: DispatchResult) {
        // The requester may have disconnected.
        let _ = self.result_sender.try_send(result);
    }
}

/// Enqueues test messages.
#[derive(Clone, Debug)]
pub struct TestSender {
    pub(super) inbox: QueueSender,
    pub(super) backlog: Arc<Backlog>,
}

impl TestSender {
    /// Sends a message once. Returns `None` if it was not sent because a queue was full or no slot was free in time.
    pub async fn send(
        &self,
        message: OutboundMessage,
        epoch: u64,
        rendered_for: CustomerId,
        max_wait: Duration,
    ) -> Option<DispatchResult> {
        self.backlog.relay_pause(&message.channel, Lane::Service)?;

        let (result_sender, mut result_receiver) = mpsc::channel(1);
        let queued = QueuedMessage {
            backlog_entry: Some(self.backlog.enter(&message.channel, Lane::Service)),
            message,
            epoch,
            test_send: Some(TestSend { rendered_for, max_wait, result_sender }),
            _pending: Default::default(),
            expected_by: None,
        };
        self.inbox.push(queued);
        match timeout(max_wait, result_receiver.recv()).await {
            Ok(result) => result,
            Err(_) => {
                Some(DispatchResult::Doubtful { reason: "the gateway did not answer in time".to_owned() })
            }
        }
    }
}

/// Sends the tests that other nodes relay.
pub(super) fn start_job(core: &Arc<Core>) {
    if core.router.peers().is_none() {
        return;
    }
    core.on_every_node(Job::continuous("test_messages").draining(), async |core, job| {
        let mut inbox = core.router.subscribe_relayed(WorkKind::TestMessage);
        let tests = stream::poll_fn(move |context| inbox.poll_recv(context)).take_until(job.stopping());
        tests.for_each_concurrent(RELAY_CONCURRENCY, |test| send_relayed(core, test)).await;
        Ok(())
    });
}

async fn send_relayed(core: &Core, RelayedWork { bytes, received_at, reply }: RelayedWork) {
    let Ok((message, epoch, rendered_for, max_wait)) = msgpack::from_slice(&bytes) else { return };
    // The requester may have sent it again. Once it is queued, it is not cancelled.
    if reply.is_closed() || received_at.elapsed() >= max_wait {
        return;
    }

    let result = core.state::<Gateway>().test_sender.send(message, epoch, rendered_for, max_wait).await;
    // The other node may have given up.
    let _ = reply.send(msgpack::to_vec_named(&result));
}
