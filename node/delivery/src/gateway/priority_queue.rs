//! A two-level FIFO queue: service messages go before marketing.
//!
//! Each level has its own capacity, so a campaign can neither delay nor crowd out a service message.

use super::QueuedMessage;
use actors::serving::backlog::Lane;
use tokio::sync::mpsc;

/// The sending half of the queue.
#[derive(Clone, Debug)]
pub(super) struct QueueSender {
    service: mpsc::Sender<QueuedMessage>,
    marketing: mpsc::Sender<QueuedMessage>,
}

/// The receiving half of the queue.
pub(super) struct MessageQueue {
    service: mpsc::Receiver<QueuedMessage>,
    marketing: mpsc::Receiver<QueuedMessage>,
}

/// Creates a queue that holds `capacity` messages at each level.
pub(super) fn message_queue(capacity: usize) -> (QueueSender, MessageQueue) {
    let (to_service, service) = mpsc::channel(capacity);
    let (to_marketing, marketing) = mpsc::channel(capacity);
    let sender = QueueSender { service: to_service, marketing: to_marketing };
    (sender, MessageQueue { service, marketing })
}

impl QueueSender {
    /// Enqueues a message.
    ///
    /// # Errors
    /// Returns the message if its level is full.
    pub fn push(&self, queued: QueuedMessage) -> Result<(), Box<QueuedMessage>> {
        let level = if is_high_priority(&queued) { &self.service } else { &self.marketing };
        level.try_send(queued).map_err(|error| Box::new(error.into_inner()))
    }
}

impl MessageQueue {
    /// The next message, or `None` once all senders are dropped.
    pub async fn next(&mut self) -> Option<QueuedMessage> {
        tokio::select! {
            biased;
            Some(queued) = self.service.recv() => Some(queued),
            Some(queued) = self.marketing.recv() => Some(queued),
            else => None,
        }
    }
}

/// Service messages, billing instructions, orders and test messages go first, because somebody is waiting for them.
fn is_high_priority(queued: &QueuedMessage) -> bool {
    Lane::of(&queued.message) == Lane::Service || queued.test_send.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::effects::outbound::OutboundMessage;
    use playbook::base::customer_id::CustomerId;
    use playbook::{Timestamp, Value};

    fn message(contact_id: usize, purpose: &str) -> QueuedMessage {
        let at = Timestamp::from_ms(0);
        let message = OutboundMessage {
            customer: CustomerId::new("ann").expect("an id"),
            contact_id: contact_id.to_string(),
            attempt: 1,
            channel: "sms".into(),
            purpose: purpose.into(),
            offer: "a".into(),
            line: None,
            content: Value::Null,
            script: String::new(),
            to: None,
            instruction: None,
            order: None,
            hold_attributes: None,
            traceparent: None,
            is_at_most_once: false,
            dispatched_at: at,
            begin_by: at,
            expires_at: at,
        };
        QueuedMessage {
            message,
            epoch: 1,
            test_send: None,
            _pending: Default::default(),
            backlog_entry: None,
        }
    }

    #[tokio::test]
    async fn a_service_message_overtakes_a_full_marketing_queue() {
        let (sender, mut queue) = message_queue(3);
        for number in 0..10 {
            assert_eq!(sender.push(message(number, "marketing")).is_ok(), number < 3, "{number}");
        }
        sender.push(message(10, "service")).expect("the service level has capacity");
        sender.push(message(11, "regulatory")).expect("the service level has capacity");
        drop(sender);
        let mut order = Vec::new();
        while let Some(next) = queue.next().await {
            order.push(next.message.contact_id);
        }
        assert_eq!(order, ["10", "11", "0", "1", "2"]);
    }
}
