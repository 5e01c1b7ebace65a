//! A FIFO queue on three levels: urgent messages, other service messages, and marketing.
//!
//! It has no capacity of its own: a message is admitted before its turn is saved, and is then never dropped.

use super::QueuedMessage;
use engine::state::sending::parking::Lane;
use tokio::sync::mpsc;

/// The sending half of the queue.
#[derive(Clone, Debug)]
pub(super) struct QueueSender {
    urgent: mpsc::UnboundedSender<QueuedMessage>,
    service: mpsc::UnboundedSender<QueuedMessage>,
    marketing: mpsc::UnboundedSender<QueuedMessage>,
}

/// The receiving half of the queue.
pub(super) struct MessageQueue {
    urgent: mpsc::UnboundedReceiver<QueuedMessage>,
    service: mpsc::UnboundedReceiver<QueuedMessage>,
    marketing: mpsc::UnboundedReceiver<QueuedMessage>,
}

pub(super) fn message_queue() -> (QueueSender, MessageQueue) {
    let (to_urgent, urgent) = mpsc::unbounded_channel();
    let (to_service, service) = mpsc::unbounded_channel();
    let (to_marketing, marketing) = mpsc::unbounded_channel();
    let sender = QueueSender { urgent: to_urgent, service: to_service, marketing: to_marketing };
    (sender, MessageQueue { urgent, service, marketing })
}

impl QueueSender {
    pub fn push(&self, queued: QueuedMessage) {
        let is_backlog = queued.message.admission.as_ref().is_some_and(|admission| admission.is_backlog);
        let level = match queued.message.lane() {
            _ if queued.test_send.is_some() => &self.urgent,
            Lane::Marketing => &self.marketing,
            _ if is_backlog => &self.service,
            _ => &self.urgent,
        };
        // Without a receiver the node is stopping, and the customer dispatches the message again.
        let _ = level.send(queued);
    }
}

impl MessageQueue {
    /// The next message, or `None` once all senders are dropped.
    pub async fn next(&mut self) -> Option<QueuedMessage> {
        tokio::select! {
            biased;
            Some(queued) = self.urgent.recv() => Some(queued),
            Some(queued) = self.service.recv() => Some(queued),
            Some(queued) = self.marketing.recv() => Some(queued),
            else => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::effects::outbound::OutboundMessage;
    use engine::state::sending::parking::{Admission, ProbeGroup};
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
    async fn an_urgent_message_overtakes_a_backlog_and_that_marketing() {
        let (sender, mut queue) = message_queue();
        for number in 0..3 {
            sender.push(message(number, "marketing"));
        }
        let mut bill = message(5, "service");
        bill.message.admission =
            Some(Admission { group: ProbeGroup::Unknown, is_probe: false, is_backlog: true });
        sender.push(bill);
        sender.push(message(10, "service"));
        sender.push(message(11, "regulatory"));
        drop(sender);
        let mut order = Vec::new();
        while let Some(next) = queue.next().await {
            order.push(next.message.contact_id.clone());
        }
        assert_eq!(order, ["10", "11", "5", "0", "1", "2"]);
    }
}
