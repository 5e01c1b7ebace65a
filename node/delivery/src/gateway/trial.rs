//! A message that somebody tries out: it goes through its channel's lane to the address they name, and what became of it is told to
//! them alone.
//!
//! No customer hears of it, no health is noted and no hold is asked. The address stands in the customer's place: a gateway that does not
//! know of tests can't take the message for the customer's.

use super::QueuedMessage;
use super::priority_queue::QueueSender;
use engine::command::dispatch_report::DispatchResult;
use engine::command::send_and_retry::OutboundMessage;
use playbook::base::customer_id::CustomerId;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// For whom a tried message was written, and who waits to hear of it.
#[derive(Clone, Debug)]
pub struct Trial {
    /// The customer in whose words it is.
    pub filled_for: CustomerId,
    heard: mpsc::Sender<DispatchResult>,
}

impl Trial {
    /// Tells what became of the message.
    pub(super) fn tell(&self, result: DispatchResult) {
        // Whoever asked may have gone.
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
        let queued = QueuedMessage { message, epoch, trial: Some(Trial { filled_for, heard }) };
        self.0.push(queued).ok()?;
        match timeout(patience, result.recv()).await {
            Ok(result) => result,
            Err(_) => Some(DispatchResult::Doubtful { why: "the gateway did not answer in time".to_owned() }),
        }
    }
}
