//! A channel's send queue, with a concurrency limit, a rate limit and a circuit breaker.
//!
//! A message is dequeued only when a slot is free, so the one with the highest priority at that moment is sent.

use super::bounce_surge::BounceCounts;
use super::node_share::{NodeShare, sender_keys};
use super::pacer::Pacer;
use super::priority_queue::{MessageQueue, QueueSender, line};
use super::{CountedAttempt, Gateway, GatewayContext, QueuedMessage};
use crate::addresses::{Addresses, SuppressionCause};
use crate::content::expand_content;
use crate::gateway::breaker::Breaker;
use crate::gateway::holds::of_recovery;
use crate::gateway::links::{NO_LINKS_URL, WrittenLinks};
use crate::kinds::{Attempt, ChannelKind, Kinds, Outgoing};
use crate::metrics;
use crate::vouchers::CodeOrder;
use actix_web::rt;
use actors::serving::error::TurnError;
use actors::serving::span::{SpanKind, TraceSpan};
use engine::command::at_most_once::AttemptClaim;
use engine::command::dispatch_report::{DispatchReport, DispatchResult};
use engine::command::send_and_retry::OutboundMessage;
use engine::command::waiting::DelayReason;
use engine::command::{Command, Reply};
use engine::customer::orders::Order;
use engine::decision::blocklists::BLOCKLISTED;
use engine::links::{has_unsigned_link, with_signed_link};
use engine::plain_text::with_plain_text;
use node_api::order::OrderResult;
use node_outbound::transport::Transport;
use node_runtime::call_error::CallError;
use node_runtime::jobs;
use node_runtime::routing::Priority;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::{Adapter, Destination, Name, vouchers};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

/// Messages of each kind that wait in a lane at most. Their customers hand out those beyond again.
const WAITING_MAX: usize = 1_024;
/// Sent messages whose slots are free while their results are saved: enough to share the store's commits. After a crash they are sent
/// again under the same key, like those in flight.
const REPORTS_MAX: usize = 64;
/// How often a report is tried whose loss would repeat a message, or leave it in doubt.
const REPORT_TRIES_MAX: u32 = 6;
/// The pause between two of these tries. Grows with each.
const REPORT_PAUSE: Duration = Duration::from_millis(100);
/// How long the clearance of a turn holds for a marketing message in the lane.
const CLEARED_FOR_MS: i64 = 1_000;
/// How often idle connections are closed. They would count against `connections` after another node has taken over.
const CLOSE_IDLE_EVERY: Duration = Duration::from_secs(2);

/// The entrance of a channel's lane.
pub(super) struct ChannelQueue {
    entrance: QueueSender,
    context: Arc<GatewayContext>,
}

impl ChannelQueue {
    /// A lane, and the future that sends its messages until the lane is dropped.
    pub fn begin(channel: Name, context: Arc<GatewayContext>) -> (Self, impl Future<Output = ()>) {
        let (entrance, messages) = line(WAITING_MAX);
        let sender = Rc::new(QueueWorker {
            channel,
            context: Arc::clone(&context),
            breaker: RefCell::default(),
            opened: RefCell::default(),
            pacer: Pacer::new(),
            reports: Arc::new(Semaphore::new(REPORTS_MAX)),
            transport: Transport::new(Arc::clone(&context.core.outbound)),
        });
        let work = async move {
            tokio::select! {
                () = Rc::clone(&sender).send_all(messages) => {}
                () = sender.close_idle_connections() => {}
            }
        };
        (ChannelQueue { entrance, context }, work)
    }

    /// Enqueues a message. If the queue is full, it is reported to its customer as definitely not sent.
    pub fn push(&self, queued: QueuedMessage) {
        if queued.test_send.is_some() {
            // A full queue drops the test message, which its requester notices.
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
struct QueueWorker {
    channel: Name,
    context: Arc<GatewayContext>,
    breaker: RefCell<Breaker>,
    /// The channel's kind, and the destination for which it was opened.
    opened: RefCell<Option<(Destination, Rc<dyn ChannelKind>)>>,
    pacer: Pacer,
    reports: Arc<Semaphore>,
    transport: Transport,
}

/// How this node sends by a channel at the moment.
struct Route {
    adapter: Adapter,
    /// `None` for a pool of vouchers.
    kind: Option<Rc<dyn ChannelKind>>,
    share: NodeShare,
}

impl QueueWorker {
    async fn send_all(self: Rc<Self>, mut messages: MessageQueue) {
        let mut slots = AttemptSlots::new(1);
        loop {
            slots = slots.resize(self.route().map_or(1, |route| route.share.slots));
            let Ok(slot) = Arc::clone(&slots.free).acquire_owned().await else { return };
            self.pacer.wait().await;
            let Some(mut queued) = messages.next().await else { return };
            drop(queued.backlog_entry.take());
            let Some(counted) = self.context.attempts.begin_attempt() else { continue };
            // Without an adapter the customer hands the message out again, and then gives it up.
            let Some(route) = self.route() else { continue };
            // One that has waited too long is not sent: it takes nothing of the rate.
            if (self.context.clock)() < queued.message.begin_by
                && let Some(rate) = route.share.rate
            {
                let cost = route.kind.as_ref().map_or(1, |kind| kind.cost(&queued.message));
                self.pacer.take(rate / cost as f64);
            }
            let sender = Rc::clone(&self);
            std::mem::drop(rt::spawn(async move {
                sender.send_once(&queued, route, slot, counted).await;
            }));
        }
    }

    async fn close_idle_connections(&self) {
        loop {
            sleep(CLOSE_IDLE_EVERY).await;
            self.transport.close_idle();
            self.opened.borrow().iter().for_each(|(_, kind)| kind.close_idle());
        }
    }

    /// Reads the active playbook and the placement.
    fn route(&self) -> Option<Route> {
        let node = self.context.router.node();
        let adapter = node.playbook()?.playbook.adapter(&self.channel)?.clone();
        let (kind, ownership) =
            (adapter.destination.as_ref().and_then(|to| self.kind_for(to)), node.ownership());
        let slots = kind.as_ref().map_or(adapter.in_flight_max, |kind| kind.concurrency(&adapter));
        let sessions = kind.as_ref().map(|kind| kind.sessions()).filter(|keys| !keys.is_empty());
        let keys = sessions.unwrap_or_else(|| {
            sender_keys(&self.channel, &adapter, ownership.view().state.members.count().max(1))
        });
        let share = if keys.is_empty() {
            let placement = ownership.placement();
            // Counting a node's shards reads them all.
            let owned = adapter.rate.map_or(0, |_| placement.owned_by(ownership.node()));
            NodeShare::by_shards(&adapter, slots, owned, placement.shard_count().get() as usize)
        } else {
            NodeShare::by_keys(&adapter, slots, keys, &|key| jobs::is_owner(key, ownership))
        };
        Some(Route { adapter, kind, share })
    }

    fn kind_for(&self, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
        let mut opened = self.opened.borrow_mut();
        if opened.as_ref().is_none_or(|(known, _)| known != destination) {
            let kind = Kinds::open(&self.context.core, &self.channel, destination);
            *opened = kind.map(|kind| (destination.clone(), kind));
        }
        opened.as_ref().map(|(_, kind)| Rc::clone(kind))
    }

    /// One attempt, and the report to the customer.
    async fn send_once(
        &self,
        queued: &QueuedMessage,
        route: Route,
        slot: OwnedSemaphorePermit,
        _counted: CountedAttempt,
    ) {
        let now = (self.context.clock)();
        if let Some(trial) = &queued.test_send {
            if now < queued.message.begin_by {
                match route.share.relay_to.first() {
                    Some(key) => trial.relay(&self.context.router, key, queued).await,
                    None => trial.deliver_result(self.hand_over(queued, &route).await.result),
                }
            }
            return;
        }
        if !route.share.relay_to.is_empty() {
            return self.relay(queued, &route.share.relay_to).await;
        }
        let OutboundMessage { contact_id, attempt, hold_attributes, .. } = &queued.message;
        let _under_way =
            hold_attributes.as_ref().map(|marks| self.context.in_flight.begin(contact_id, *attempt, marks));
        let holds = self.context.router.node().holds();
        if let Some(hold) =
            hold_attributes.as_ref().map_or_else(|| of_recovery(&holds), |marks| holds.find_blocking(marks))
        {
            metrics::count_message("held");
            let not_before = Some(hold.next_check_at(contact_id, now));
            return self
                .report(queued, DispatchResult::NotSent { reason: hold.description(), not_before }, now)
                .await;
        }
        if now >= queued.message.begin_by {
            // Queued too long: the customer must recheck whether it may be sent.
            metrics::count_message("too_late");
            let why = DelayReason::ConcurrencyLimit.as_str().to_owned();
            return self.report(queued, DispatchResult::NotSent { reason: why, not_before: None }, now).await;
        }
        if let Err(why) = self.check_still_wanted(&queued.message, now).await {
            metrics::count_message("opted_out");
            return self.report(queued, DispatchResult::NotSent { reason: why, not_before: None }, now).await;
        }
        let admitted = self.with_breaker(&route, |breaker, now_ms| breaker.admit(now_ms));
        if let Err(open_ms) = admitted {
            metrics::count_message("held_back");
            let not_before = Some(now.plus_ms(i64::try_from(open_ms).unwrap_or(i64::MAX)));
            let why = DelayReason::GatewayFailing.as_str().to_owned();
            return self.report(queued, DispatchResult::NotSent { reason: why, not_before }, now).await;
        }
        let is_ready = route.kind.as_ref().map_or(Ok(()), |kind| kind.check_ready());
        if is_ready.is_ok() && queued.message.is_at_most_once && !self.claim(queued).await {
            return;
        }
        let Attempt { result, response: answer, is_hard_bounce, is_about_recipient } =
            match (is_ready, vouchers::pool_of(&self.channel), &queued.message.order) {
                (Err(why), ..) => Attempt::not_sent(why),
                (_, Some(pool), Some(order)) => self.give_code(pool, order).await,
                _ => self.hand_over(queued, &route).await,
            };
        if queued.message.to.is_some()
            && matches!(result, DispatchResult::Sent | DispatchResult::Refused { .. })
        {
            self.context.core.state::<BounceCounts>().count_message(&self.channel, now);
        }
        if let Some(address) = queued.message.to.as_deref().filter(|_| is_hard_bounce) {
            self.suppress(address, now).await;
        }
        let of_gateway = if is_about_recipient { &DispatchResult::Sent } else { &result };
        self.context.health.note_attempt(&queued.message.channel, now, of_gateway);
        self.with_breaker(&route, |breaker, now_ms| match of_gateway {
            DispatchResult::Sent | DispatchResult::Refused { .. } => breaker.succeeded(),
            DispatchResult::NotSent { .. } | DispatchResult::Doubtful { .. } => breaker.failed(now_ms),
        });
        metrics::count_message(failure_code(&result).unwrap_or("sent"));
        // A crash leaves an unreported at-most-once message in doubt, so `in_flight` bounds their number.
        let is_repeatable = queued.message.order.is_none() && !queued.message.is_at_most_once;
        let report = (is_repeatable && result == DispatchResult::Sent).then(|| Arc::clone(&self.reports));
        let _permit = report.and_then(|reports| reports.try_acquire_owned().ok()).unwrap_or(slot);
        let is_order = queued.message.order.is_some() && result == DispatchResult::Sent;
        match OrderResult::parse_response(&answer, contact_id).filter(|_| is_order) {
            Some(reported) => {
                self.context.health.note_result(&queued.message, &result);
                self.deliver_result(queued, &Command::ReportOrder(reported), REPORT_TRIES_MAX).await;
            }
            None => self.report(queued, result, (self.context.clock)()).await,
        }
    }

    /// Passes a message to one of the channel's senders. That node sends it, and reports to the customer.
    async fn relay(&self, queued: &QueuedMessage, sessions: &[String]) {
        let (message, router) = (&queued.message, &self.context.router);
        let place = CustomerId::hash_of(&message.contact_id).wrapping_add(message.attempt.into());
        let Some(key) = CustomerId::new(&sessions[(place % sessions.len() as u64) as usize]) else { return };
        let relay = Command::Relay(Box::new(message.clone()), queued.epoch);
        let reply = router.call(&key, relay, Priority::Event).await.map(|answer| answer.reply);
        if let Ok(Reply::Relayed { busy_ms }) = &reply {
            let backlog = &self.context.core.state::<Gateway>().sink.backlog;
            backlog.pause(&self.channel, Duration::from_millis(*busy_ms));
        }
        match reply {
            // If it did not arrive, the customer's timer hands it out again.
            Ok(_) | Err(CallError::Turn(TurnError::MaybeApplied(_))) => {
                metrics::count_message("relayed");
                self.context.health.note_result(message, &DispatchResult::Sent);
            }
            Err(error) => {
                metrics::count_message("not_sent");
                let failed = Attempt::not_sent(format!(
                    "the node with the gateway's session did not accept it: {error}"
                ));
                self.report(queued, failed.result, (self.context.clock)()).await;
            }
        }
    }

    /// Makes an at-most-once attempt durable. Returns whether it may leave.
    async fn claim(&self, queued: &QueuedMessage) -> bool {
        let OutboundMessage { customer, contact_id, attempt, .. } = &queued.message;
        let claim = Command::ClaimAttempt(AttemptClaim { contact_id: contact_id.clone(), attempt: *attempt });
        match self.context.router.call(customer, claim, Priority::Event).await {
            Ok(answer) if answer.reply == (Reply::Dispatched { recorded: true }) => return true,
            Ok(_) => metrics::count_message("superseded"),
            Err(error) => {
                metrics::count_message("not_sent");
                let failed = Attempt::not_sent(format!("the attempt could not be recorded: {error}"));
                self.report(queued, failed.result, (self.context.clock)()).await;
            }
        }
        false
    }

    /// If this fails, the next message to the address bounces again.
    async fn suppress(&self, address: &str, sent_at: Timestamp) {
        let core = &self.context.core;
        let Some(active) = core.node.playbook() else { return };
        let address = active.playbook.normalize_address(address).0;
        match Addresses::from_core(core).suppress(&core.router, &address, SuppressionCause::Bounced).await {
            Ok(true) => core.state::<BounceCounts>().count_bounce(&self.channel, sent_at),
            Ok(false) => {}
            Err(problem) => {
                tracing::warn!(channel = %self.channel, code = problem.code(), "could not blocklist an address that bounced");
            }
        }
    }

    /// Marketing that has waited in the lane is cleared again: the customer may have opted out since it was handed out.
    async fn check_still_wanted(&self, message: &OutboundMessage, now: Timestamp) -> Result<(), String> {
        let needs_consent = message.hold_attributes.as_ref().is_some_and(|marks| marks.needs_consent);
        if !needs_consent || now.since_ms(message.dispatched_at) < CLEARED_FOR_MS {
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
    async fn give_code(&self, pool: &str, order: &Order) -> Attempt {
        let asks_again = order.attempts > 1;
        let asked = CodeOrder { key: &order.key, asks_again, made_at: order.created_at };
        match self.context.vouchers.give(pool, asked).await {
            Ok(Some(code)) => {
                Attempt { response: OrderResult::voucher_response(&code), ..DispatchResult::Sent.into() }
            }
            Ok(None) => {
                Attempt::not_sent(format!("pool {pool} has no code left: `rapport voucher add` adds some"))
            }
            Err(error) => Attempt::not_sent(format!("pool {pool} returned no code: {error}")),
        }
    }

    /// Completes the message's content and links, and has the channel's kind send it.
    async fn hand_over(&self, queued: &QueuedMessage, route: &Route) -> Attempt {
        let Some(kind) = &route.kind else {
            return Attempt::not_sent("this node can't send by this kind of channel");
        };
        let active = self.context.router.node().playbook();
        let (links, mut message) = (&self.context.links, Box::new(queued.message.clone()));
        if let Err(problem) = expand_content(&self.context.core, &mut message.content).await {
            return Attempt::not_sent(format!("its content could not be read: {problem}"));
        }
        let WrittenLinks { content, unsubscribe_url } = links.of(&message, active.as_ref()).await;
        let mut content = content.unwrap_or_else(|| std::mem::take(&mut message.content));
        if has_unsigned_link(&content) {
            match links.preferences_url(&message.customer, &message.contact_id).await {
                Ok(Some(url)) => content = with_signed_link(&content, &url),
                Ok(None) => return Attempt::refused(NO_LINKS_URL),
                Err(error) => {
                    return Attempt::not_sent(format!("its unsubscribe link could not be signed: {error}"));
                }
            }
        }
        message.content = with_plain_text(content);
        let span = TraceSpan::child("send", SpanKind::Client, &mut message.traceparent);
        span.record("rapport.channel", &*self.channel);
        let outgoing = Outgoing {
            message: &message,
            unsubscribe_url,
            adapter: &route.adapter,
            now: (self.context.clock)(),
            queued,
            transport: &self.transport,
        };
        let attempt = kind.send(&outgoing).await;
        span.end(failure_code(&attempt.result));
        attempt
    }

    fn with_breaker<T>(&self, route: &Route, ask: impl FnOnce(&mut Breaker, u64) -> T) -> T {
        let now_ms = u64::try_from((self.context.clock)().ms()).unwrap_or(0);
        let mut breaker = self.breaker.borrow_mut();
        breaker.limit_to(route.adapter.retry_max_ms.unsigned_abs(), now_ms);
        ask(&mut breaker, now_ms)
    }

    /// Reports the result to the customer. If the report is lost, the message is resent under the same key (at-least-once
    /// delivery).
    async fn report(&self, queued: &QueuedMessage, result: DispatchResult, at: Timestamp) {
        self.context.health.note_result(&queued.message, &result);
        let (contact_id, attempt) = (queued.message.contact_id.clone(), queued.message.attempt);
        let is_essential = result == DispatchResult::Sent || queued.message.is_at_most_once;
        let tries = if is_essential { REPORT_TRIES_MAX } else { 1 };
        let command = Command::Dispatched(DispatchReport { contact_id, attempt, result, at });
        self.deliver_result(queued, &command, tries).await;
    }

    async fn deliver_result(&self, queued: &QueuedMessage, command: &Command, tries: u32) {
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

fn failure_code(result: &DispatchResult) -> Option<&'static str> {
    match result {
        DispatchResult::Sent => None,
        DispatchResult::NotSent { .. } => Some("not_sent"),
        DispatchResult::Doubtful { .. } => Some("doubtful"),
        DispatchResult::Refused { .. } => Some("refused"),
    }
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
