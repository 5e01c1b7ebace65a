//! A two-level FIFO queue: service messages go before marketing.
//!
//! Each level has its own capacity, so a campaign can neither delay nor crowd out a service message.

use super::QueuedMessage;
use engine::decision::protection::is_service;
use tokio::sync::mpsc;

/// The end of a line.
#[derive(Clone, Debug)]
pub(super) struct QueueSender {
    service: mpsc::Sender<QueuedMessage>,
    marketing: mpsc::Sender<QueuedMessage>,
}

/// The head of a line.
pub(super) struct MessageQueue {
    service: mpsc::Receiver<QueuedMessage>,
    marketing: mpsc::Receiver<QueuedMessage>,
}

/// An empty line with room for so many messages of each kind.
pub(super) fn line(waiting_max: usize) -> (QueueSender, MessageQueue) {
    let (to_service, service) = mpsc::channel(waiting_max);
    let (to_marketing, marketing) = mpsc::channel(waiting_max);
    let entrance = QueueSender { service: to_service, marketing: to_marketing };
    (entrance, MessageQueue { service, marketing })
}

impl QueueSender {
    /// Lets a message stand in line.
    ///
    /// # Errors
    /// The message, when there is no room for it.
    pub fn push(&self, queued: QueuedMessage) -> Result<(), Box<QueuedMessage>> {
        let line = if comes_first(&queued) { &self.service } else { &self.marketing };
        line.try_send(queued).map_err(|refused| Box::new(refused.into_inner()))
    }
}

impl MessageQueue {
    /// The next message; `None` when nobody can send one any more.
    pub async fn next(&mut self) -> Option<QueuedMessage> {
        tokio::select! {
            biased;
            Some(queued) = self.service.recv() => Some(queued),
            Some(queued) = self.marketing.recv() => Some(queued),
            else => None,
        }
    }
}

/// Somebody waits for service, for billing, for what was ordered, and for a message that is tried out.
fn comes_first(queued: &QueuedMessage) -> bool {
    let message = &queued.message;
    is_service(&message.purpose)
        || message.instruction.is_some()
        || message.order.is_some()
        || queued.test_send.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::command::send_and_retry::OutboundMessage;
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
    async fn however_much_marketing_waits_a_notice_is_next_and_finds_room() {
        let (entrance, mut line) = line(3);
        for number in 0..10 {
            assert_eq!(entrance.push(message(number, "marketing")).is_ok(), number < 3, "{number}");
        }
        entrance.push(message(10, "service")).expect("room for service");
        entrance.push(message(11, "regulatory")).expect("room for service");
        drop(entrance);
        let mut order = Vec::new();
        while let Some(next) = line.next().await {
            order.push(next.message.contact_id);
        }
        assert_eq!(order, ["10", "11", "0", "1", "2"]);
    }
}
