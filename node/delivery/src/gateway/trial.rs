//! Test messages. They go through the channel's queue to a given address, and only the requester gets the result.
//!
//! They bypass customer state, health tracking and holds. The address replaces the customer id, so a gateway that is unaware of
//! tests can't attribute the message to the customer.

use super::QueuedMessage;
use super::priority_queue::QueueSender;
use engine::command::dispatch_report::DispatchResult;
use engine::command::send_and_retry::OutboundMessage;
use playbook::base::customer_id::CustomerId;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The customer for whom a test message was rendered, and the requester waiting for its result.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The customer in whose words it is.
    pub filled_for: CustomerId,
    heard: mpsc::Sender<DispatchResult>,
}

impl Trial {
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
            trial: Some(Trial { filled_for, heard }),
            _pending: Default::default(),
        };
        self.0.push(queued).ok()?;
        match timeout(patience, result.recv()).await {
            Ok(result) => result,
            Err(_) => Some(DispatchResult::Doubtful { why: "the gateway did not answer in time".to_owned() }),
        }
    }
}
