//! A two-level FIFO queue: service messages go before marketing.
//!
//! It has no capacity of its own: a message is admitted before its turn is saved, and is then never dropped.

use super::QueuedMessage;
use engine::state::sending::parking::Lane;
use tokio::sync::mpsc;

/// The sending half of the queue.
#[derive(Clone, Debug)]
pub(super) struct QueueSender {
    service: mpsc::UnboundedSender<QueuedMessage>,
    marketing: mpsc::UnboundedSender<QueuedMessage>,
}

/// The receiving half of the queue.
pub(super) struct MessageQueue {
    service: mpsc::UnboundedReceiver<QueuedMessage>,
    marketing: mpsc::UnboundedReceiver<QueuedMessage>,
}

pub(super) fn message_queue() -> (QueueSender, MessageQueue) {
    let (to_service, service) = mpsc::unbounded_channel();
    let (to_marketing, marketing) = mpsc::unbounded_channel();
    let sender = QueueSender { service: to_service, marketing: to_marketing };
    (sender, MessageQueue { service, marketing })
}

impl QueueSender {
    pub fn push(&self, queued: QueuedMessage) {
        let level = if is_high_priority(&queued) { &self.service } else { &self.marketing };
        // Without a receiver the node is stopping, and the customer dispatches the message again.
        let _ = level.send(queued);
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
    queued.message.lane() != Lane::Marketing || queued.test_send.is_some()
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
            retry_at: None,
            admission: None,
        };
        QueuedMessage {
            message,
            epoch: 1,
            test_send: None,
            _pending: Default::default(),
            backlog_entry: None,
            expected_by: None,
        }
    }

    #[tokio::test]
    async fn a_service_message_overtakes_marketing() {
        let (sender, mut queue) = message_queue();
        for number in 0..3 {
            sender.push(message(number, "marketing"));
        }
        sender.push(message(10, "service"));
        sender.push(message(11, "regulatory"));
        drop(sender);
        let mut order = Vec::new();
        while let Some(next) = queue.next().await {
            order.push(next.message.contact_id.clone());
        }
        assert_eq!(order, ["10", "11", "0", "1", "2"]);
    }
}
