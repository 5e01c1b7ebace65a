//! A channel's lane: its messages in line, a bounded number of attempts at once and in a second, and none while the channel's gateway
//! fails again and again.
//!
//! A message is chosen when there is a place for it, so that whatever comes first at that moment leaves.

use super::priority_queue::{MessageQueue, QueueSender, line};
use super::{CountedAttempt, GatewayContext, QueuedMessage};
use crate::gateway::breaker::Breaker;
use crate::gateway::holds::of_recovery;
use crate::gateway::links::WrittenLinks;
use crate::metrics;
use crate::vouchers::CodeOrder;
use actix_web::rt;
use actors::Name;
use actors::base::timestamp::Timestamp;
use actors::command::dispatch_report::{DispatchReport, DispatchResult};
use actors::command::send_and_retry::OutboundMessage;
use actors::command::waiting::KeptBack;
use actors::command::{Command, Reply};
use actors::customer::orders::Order;
use actors::decision::blocklists::BLOCKLISTED;
use actors::playbook::{Adapter, Destination, vouchers};
use actors::serving::error::TurnError;
use actors::serving::rate_limiter::RateLimiter;
use node_api::order::{OrderBody, OrderResult};
use node_api::outbound::{InstructionBody, MessageBody};
use node_outbound::file;
use node_outbound::kafka::Topic;
use node_outbound::message_headers::{DeliveryAttempt, JSON};
use node_outbound::transport::Transport;
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};

/// Messages of each kind that wait in a lane at most. Their customers hand out those beyond again.
const WAITING_MAX: usize = 1_024;
/// How often the report of a message that was sent is tried: when it is lost, the message is sent twice.
const REPORT_TRIES_MAX: u32 = 6;
/// The pause between two of these tries. Grows with each.
const REPORT_PAUSE: Duration = Duration::from_millis(100);
/// How long the clearance of a turn holds for a marketing message in the lane.
const CLEARED_FOR_MS: i64 = 1_000;
/// Timers fire a few milliseconds late. The rate limit makes up for that much, and no more.
const BURST: Duration = Duration::from_millis(10);

/// The entrance of a channel's lane.
pub(super) struct Lane {
    entrance: QueueSender,
    context: Arc<GatewayContext>,
}

impl Lane {
    /// A lane, and the future that sends its messages until the lane is dropped.
    pub fn begin(channel: Name, context: Arc<GatewayContext>) -> (Self, impl Future<Output = ()>) {
        let (entrance, messages) = line(WAITING_MAX);
        let sender = Arc::new(LaneSender {
            channel,
            context: Arc::clone(&context),
            breaker: Mutex::default(),
            transport: Transport::new(Arc::clone(&context.settings)),
            began: Instant::now(),
        });
        (Lane { entrance, context }, sender.send_all(messages))
    }

    /// Takes a message. When there is no room, its customer is told that the message was certainly not sent.
    pub fn push(&self, queued: QueuedMessage) {
        if queued.trial.is_some() {
            // Without room it is dropped, and whoever tries it hears so.
            let _ = self.entrance.push(queued);
            return;
        }
        let playbook = self.context.router.node().playbook();
        if let Some(adapter) = playbook.as_ref().and_then(|it| it.playbook.adapter(&queued.message.channel)) {
            self.context.health.hand_out(&queued.message, adapter);
        }
        if let Err(refused) = self.entrance.push(queued) {
            metrics::count_message("dropped");
            self.context.unsent.push(&refused.message);
        }
    }
}

/// What the attempts of a lane share.
struct LaneSender {
    channel: Name,
    context: Arc<GatewayContext>,
    breaker: Mutex<Breaker>,
    transport: Transport,
    began: Instant,
}

impl LaneSender {
    async fn send_all(self: Arc<Self>, mut messages: MessageQueue) {
        let (mut slots, limiter) = (AttemptSlots::new(1), RateLimiter::new(BURST));
        loop {
            slots = slots.resize(self.adapter().map_or(1, |adapter| adapter.in_flight_max));
            let Ok(slot) = Arc::clone(&slots.free).acquire_owned().await else { return };
            sleep(limiter.delay(self.began.elapsed())).await;
            let Some(queued) = messages.next().await else { return };
            let Some(counted) = self.context.attempts.begin_attempt() else { continue };
            // Without an adapter the customer hands the message out again, and then gives it up.
            let Some(adapter) = self.adapter() else { continue };
            // One that has waited too long is not sent: it takes nothing of the rate.
            if (self.context.clock)() < queued.message.begin_by
                && let Some(rate) = self.own_rate(&adapter)
            {
                limiter.reserve(self.began.elapsed(), rate);
            }
            let sender = Arc::clone(&self);
            std::mem::drop(rt::spawn(async move {
                sender.send_once(&queued, adapter, counted).await;
                std::mem::drop(slot);
            }));
        }
    }

    /// How the channel is reached now.
    fn adapter(&self) -> Option<Adapter> {
        self.context.router.node().playbook()?.playbook.adapter(&self.channel).cloned()
    }

    /// How many messages this node may hand over in a second.
    fn own_rate(&self, adapter: &Adapter) -> Option<f64> {
        let ownership = self.context.router.node().ownership();
        let placement = ownership.placement();
        let owned = placement.owned_by(ownership.node());
        adapter.rate.map(|rate| own_part(rate, owned, placement.shard_count().get() as usize))
    }

    /// One attempt, and the report to the customer.
    async fn send_once(&self, queued: &QueuedMessage, adapter: Adapter, _counted: CountedAttempt) {
        let now = (self.context.clock)();
        if let Some(trial) = &queued.trial {
            if now < queued.message.begin_by {
                trial.tell(self.hand_over(queued, &adapter, now).await.0);
            }
            return;
        }
        let OutboundMessage { contact_id, attempt, marks, .. } = &queued.message;
        let _under_way =
            marks.as_ref().map(|marks| self.context.under_way.begin(contact_id, *attempt, marks));
        let holds = self.context.router.node().holds();
        if let Some(hold) = marks.as_ref().map_or_else(|| of_recovery(&holds), |marks| holds.against(marks)) {
            metrics::count_message("held");
            let not_before = Some(hold.looks_again_at(contact_id, now));
            return self.report(queued, DispatchResult::NotSent { why: hold.told(), not_before }, now).await;
        }
        if now >= queued.message.begin_by {
            // Too long in the queue: the customer checks anew whether it may leave.
            metrics::count_message("too_late");
            let why = KeptBack::NoFreePlace.sentence().to_owned();
            return self.report(queued, DispatchResult::NotSent { why, not_before: None }, now).await;
        }
        if let Err(why) = self.check_still_wanted(&queued.message, now).await {
            metrics::count_message("opted_out");
            return self.report(queued, DispatchResult::NotSent { why, not_before: None }, now).await;
        }
        let admitted = self.with_breaker(|breaker, now_ms| breaker.admit(now_ms));
        if let Err(open_ms) = admitted {
            metrics::count_message("held_back");
            let not_before = Some(now.plus_ms(i64::try_from(open_ms).unwrap_or(i64::MAX)));
            let why = KeptBack::GatewayFails.sentence().to_owned();
            return self.report(queued, DispatchResult::NotSent { why, not_before }, now).await;
        }
        let (result, answer) = match (vouchers::pool_of(&queued.message.channel), &queued.message.order) {
            (Some(pool), Some(order)) => self.give_code(pool, order).await,
            _ => self.hand_over(queued, &adapter, now).await,
        };
        self.context.health.note_attempt(&queued.message.channel, now, &result);
        self.with_breaker(|breaker, now_ms| match &result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => breaker.succeeded(),
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => breaker.failed(now_ms),
        });
        metrics::count_message(match &result {
            DispatchResult::Sent => "sent",
            DispatchResult::NotSent { .. } => "not_sent",
            DispatchResult::Doubtful { .. } => "doubtful",
            DispatchResult::Refused { .. } => "refused",
        });
        let is_order = queued.message.order.is_some() && result == DispatchResult::Sent;
        match OrderResult::in_answer(&answer, contact_id).filter(|_| is_order) {
            Some(reported) => {
                self.context.health.note_result(&queued.message, &result);
                self.tell(queued, &Command::ReportOrder(reported), REPORT_TRIES_MAX).await;
            }
            None => self.report(queued, result, (self.context.clock)()).await,
        }
    }

    /// Marketing that has waited in the lane is cleared again: the customer may have opted out since it was handed out.
    async fn check_still_wanted(&self, message: &OutboundMessage, now: Timestamp) -> Result<(), String> {
        let needs_consent = message.marks.as_ref().is_some_and(|marks| marks.needs_consent);
        if !needs_consent || now.since_ms(message.handed_at) < CLEARED_FOR_MS {
            return Ok(());
        }
        let clearance = Command::Clearance(message.contact_id.clone());
        let answer = self.context.router.call(&message.customer, clearance, Priority::Event).await;
        match answer.map_err(|error| format!("its consent could not be checked: {error}"))?.reply {
            Reply::Clearance(objections) => {
                let opt_out = objections.into_iter().find(|one| ["consent", BLOCKLISTED].contains(&one.code));
                opt_out.map_or(Ok(()), |objection| Err(objection.detail))
            }
            _ => Err("the customer no longer has this contact".to_owned()),
        }
    }

    /// Gives a code of a pool, in the words of a system that has carried out its order.
    async fn give_code(&self, pool: &str, order: &Order) -> (DispatchResult, Vec<u8>) {
        let asks_again = order.attempts > 1;
        let asked = CodeOrder { key: &order.key, asks_again, made_at: order.made_at };
        let not_sent = |why| (DispatchResult::NotSent { why, not_before: None }, Vec::new());
        match self.context.vouchers.give(pool, asked).await {
            Ok(Some(code)) => (DispatchResult::Sent, OrderResult::gives(&code)),
            Ok(None) => not_sent(format!("pool {pool} has no code left: `rapport voucher add` adds some")),
            Err(error) => not_sent(format!("pool {pool} gave no code: {error}")),
        }
    }

    /// Sends the message to its channel's gateway. Returns the result and the gateway's response body.
    async fn hand_over(
        &self,
        queued: &QueuedMessage,
        adapter: &Adapter,
        now: Timestamp,
    ) -> (DispatchResult, Vec<u8>) {
        let active = self.context.router.node().playbook();
        let WrittenLinks { content, unsubscribe_url } =
            self.context.links.of(&queued.message, active.as_ref()).await;
        let with_links = content.map(|content| OutboundMessage { content, ..queued.message.clone() });
        let message = with_links.as_ref().unwrap_or(&queued.message);
        let without_answer = |result| (result, Vec::new());
        let body = match (&message.instruction, &message.order, &queued.trial) {
            (Some(instruction), ..) => serde_json::to_vec(&InstructionBody::of(message, instruction)),
            (_, Some(order), _) => serde_json::to_vec(&OrderBody::of(message, order)),
            (.., Some(trial)) => serde_json::to_vec(&MessageBody::of_test(message, &trial.filled_for)),
            _ => serde_json::to_vec(&MessageBody { unsubscribe_url, ..MessageBody::of(message) }),
        };
        let body = match body {
            Ok(body) => body,
            Err(error) => return without_answer(DispatchResult::Refused { why: error.to_string() }),
        };
        let secret = match self.transport.secret(&message.channel).await {
            Ok(secret) => secret,
            Err(why) => return without_answer(DispatchResult::NotSent { why, not_before: None }),
        };
        let attempt = DeliveryAttempt {
            content_type: JSON,
            key: &message.contact_id,
            epoch: queued.epoch,
            attempt: message.attempt,
            is_test: queued.trial.is_some(),
            now,
            body: &body,
            secret: secret.as_deref(),
        };
        let timeout = Duration::from_millis(u64::try_from(adapter.timeout_ms).unwrap_or(1));
        let Some(reach) = &adapter.reach else {
            let why = "codes of vouchers are given by the node itself".to_owned();
            return without_answer(DispatchResult::NotSent { why, not_before: None });
        };
        match reach {
            Destination::File { path } => {
                without_answer(self.transport.append(path, body, file::append_line).await)
            }
            Destination::Webhook { url } => self.transport.post(url, timeout, &attempt).await,
            Destination::Kafka { brokers, topic } => {
                let topic = Topic { brokers, name: topic, timeout };
                without_answer(self.transport.publish(&topic, message.customer.as_str(), &attempt).await)
            }
        }
    }

    fn with_breaker<T>(&self, ask: impl FnOnce(&mut Breaker, u64) -> T) -> T {
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        ask(&mut self.breaker.lock().unwrap_or_else(PoisonError::into_inner), now_ms)
    }

    /// Tells the customer what became of the message. When the report is lost, the message is sent again
    /// under the same key: never one message less.
    async fn report(&self, queued: &QueuedMessage, result: DispatchResult, at: Timestamp) {
        self.context.health.note_result(&queued.message, &result);
        let (contact_id, attempt) = (queued.message.contact_id.clone(), queued.message.attempt);
        let tries = if result == DispatchResult::Sent { REPORT_TRIES_MAX } else { 1 };
        let command = Command::Dispatched(DispatchReport { contact_id, attempt, result, at });
        self.tell(queued, &command, tries).await;
    }

    async fn tell(&self, queued: &QueuedMessage, command: &Command, tries: u32) {
        for round in 1..=tries {
            let router = &self.context.router;
            match router.call(&queued.message.customer, command.clone(), Priority::Event).await {
                Ok(_) => return,
                // For the other errors the router has tried until the deadline, or nothing helps.
                Err(CallError::Turn(
                    TurnError::Overloaded { .. } | TurnError::Unavailable(_) | TurnError::MaybeApplied(_),
                )) if round < tries => sleep(REPORT_PAUSE * round).await,
                Err(error) => {
                    tracing::debug!(%error, "could not report the result of a message to its customer");
                    return metrics::count_message("unheard");
                }
            }
        }
    }
}

/// A node's share of a channel's rate: its share of the shards, in which customers lie evenly, so nodes need not
/// coordinate. A node that has just handed over its last shard still has messages to send.
fn own_part(rate: u32, owned: usize, shards: usize) -> f64 {
    f64::from(rate) * owned.max(1) as f64 / shards.max(1) as f64
}

/// How many attempts may be under way. Another number counts from the next message on; attempts of the old
/// count end by themselves.
struct AttemptSlots {
    free: Arc<Semaphore>,
    max: usize,
}

impl AttemptSlots {
    fn new(max: usize) -> Self {
        AttemptSlots { free: Arc::new(Semaphore::new(max)), max }
    }

    fn resize(self, max: usize) -> Self {
        if self.max == max { self } else { AttemptSlots::new(max) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_share_a_rate_as_they_share_customers() {
        let parts: f64 = [20, 22, 22].iter().map(|owned| own_part(100, *owned, 64)).sum();
        assert!((parts - 100.0).abs() < 1e-9);
        assert!(own_part(100, 0, 64) > 0.0);
    }
}
