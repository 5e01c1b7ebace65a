//! Reports messages that overflowed a queue as definitely not sent, so that their outcome is never in doubt.

use crate::metrics;
use actors::serving::options::Clock;
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::waiting::DelayReason;
use engine::turn::Command;
use futures_util::StreamExt;
use futures_util::stream::poll_fn;
use node_runtime::routing::{Priority, Router};
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The maximum number of pending reports, at about a hundred bytes each: the capacity of sixteen channel queues. Further messages get no
/// report, so their outcome counts as unknown.
const UNSENT_MAX: usize = 16_384;
/// Enough concurrent reports to benefit from the store's group commit.
const REPORTS_IN_PARALLEL: usize = 16;

/// The sending half of the queue of overflowed messages.
#[derive(Clone)]
pub struct UnsentQueue(mpsc::Sender<UnsentAttempt>);

/// The receiving half of that queue.
pub struct UnsentInbox(mpsc::Receiver<UnsentAttempt>);

struct UnsentAttempt {
    customer: CustomerId,
    contact_id: String,
    attempt: u32,
}

pub fn queue() -> (UnsentQueue, UnsentInbox) {
    let (sender, receiver) = mpsc::channel(UNSENT_MAX);
    (UnsentQueue(sender), UnsentInbox(receiver))
}

impl UnsentQueue {
    /// Reports to the customer of a message that it was not sent.
    pub fn push(&self, message: &OutboundMessage) {
        let customer = message.customer.clone();
        let contact_id = message.contact_id.clone();
        if self.0.try_send(UnsentAttempt { customer, contact_id, attempt: message.attempt }).is_err() {
            metrics::count_message("unheard");
        }
    }
}

impl UnsentInbox {
    /// Reports each message to its customer, until the queue is closed.
    pub async fn report_all(&mut self, router: Arc<Router>, clock: Clock) {
        let attempts = poll_fn(|context| self.0.poll_recv(context));
        let reports = attempts.map(|attempt| report(Arc::clone(&router), Arc::clone(&clock), attempt));
        reports.buffer_unordered(REPORTS_IN_PARALLEL).for_each(async |()| {}).await;
    }
}

async fn report(router: Arc<Router>, clock: Clock, unsent: UnsentAttempt) {
    let reason = DelayReason::QueueFull.as_str().to_owned();
    let report = DispatchReport {
        contact_id: unsent.contact_id,
        attempt: unsent.attempt,
        result: DispatchResult::NotSent { reason, not_before: None },
        at: clock(),
    };
    let result = router.call(&unsent.customer, Command::Dispatched(report), Priority::Event).await;
    if result.is_err() {
        metrics::count_message("unheard");
    }
}
