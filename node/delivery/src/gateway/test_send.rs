//! Test messages. They go through the channel's queue to a given address, and only the requester gets the result.
//!
//! They bypass customer state, health tracking and holds. The address replaces the customer id, so a gateway that is unaware of
//! tests can't attribute the message to the customer.

use super::priority_queue::QueueSender;
use super::{Gateway, QueuedMessage};
use engine::command::dispatch_report::DispatchResult;
use engine::command::send_and_retry::OutboundMessage;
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

/// Tests of other nodes that this one sends at once.
const RELAYED_AT_ONCE: usize = 8;

/// The customer for whom a test message was rendered, and the requester waiting for its result.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The customer in whose words it is.
    pub filled_for: CustomerId,
    /// How long the requester waits.
    patience: Duration,
    heard: mpsc::Sender<DispatchResult>,
}

impl Trial {
    /// Has the owner of a sender's key send it.
    pub(super) async fn relay(&self, router: &Router, key: &str, queued: &QueuedMessage) {
        let node = jobs::owner(key, router.node().ownership()).node;
        let work = msgpack::to_vec_named(&(&queued.message, queued.epoch, &self.filled_for, self.patience));
        let response = router.relay(&node, WorkKind::TestMessage, work, self.patience).await;
        match response.and_then(|bytes| msgpack::from_slice::<Option<DispatchResult>>(&bytes).ok()) {
            Some(Some(result)) => self.deliver_result(result),
            // Its queue was full, which the requester notices when the test is dropped.
            Some(None) => {}
            None => {
                let why = format!("node {node}, which sends for this channel, did not respond");
                self.deliver_result(DispatchResult::Doubtful { reason: why });
            }
        }
    }

    /// Returns the result to the requester.
    pub(super) fn deliver_result(&self, result: DispatchResult) {
        // The requester may have disconnected.
        let _ = self.heard.try_send(result);
    }
}

/// The way to the lanes for messages that are tried out.
#[derive(Clone, Debug)]
pub struct TestSender(pub(super) QueueSender);

impl TestSender {
    /// Sends a message once. `None`: it found no place in time, and was not sent.
    pub async fn send(
        &self,
        message: OutboundMessage,
        epoch: u64,
        filled_for: CustomerId,
        patience: Duration,
    ) -> Option<DispatchResult> {
        let (heard, mut result) = mpsc::channel(1);
        let queued = QueuedMessage {
            message,
            epoch,
            test_send: Some(Trial { filled_for, patience, heard }),
            _pending: Default::default(),
            backlog_entry: None,
        };
        self.0.push(queued).ok()?;
        match timeout(patience, result.recv()).await {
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
        tests.for_each_concurrent(RELAYED_AT_ONCE, |test| send_relayed(core, test)).await;
        Ok(())
    });
}

async fn send_relayed(core: &Core, (work, response): RelayedWork) {
    let Ok((message, epoch, filled_for, patience)) = msgpack::from_slice(&work) else { return };
    let result = core.state::<Gateway>().test_sender.send(message, epoch, filled_for, patience).await;
    // The other node may have given up.
    let _ = response.send(msgpack::to_vec_named(&result));
}
