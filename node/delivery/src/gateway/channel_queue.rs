//! A channel's send queue, with a concurrency limit, a rate limit and a circuit breaker.
//!
//! A message is dequeued only when a slot is free, so the one with the highest priority at that moment is sent.

use super::bottleneck::SlotMeter;
use super::bounce_surge::BounceCounts;
use super::node_share::{NodeShare, sender_keys};
use super::pacer::Pacer;
use super::priority_queue::{MessageQueue, QueueSender, message_queue};
use super::{Gateway, QueuedMessage};
use crate::addresses::{Addresses, SuppressionCause};
use crate::content::expand_content;
use crate::gateway::holds::{HoldRegistry, InFlightMessages, recovery_hold};
use crate::gateway::links::{MessageLinks, RewrittenLinks};
use crate::kinds::{ChannelKind, ChannelKindRegistry, FailureCause, Outgoing, SendOutcome};
use crate::metrics;
use crate::vouchers::{CodeRequest, VoucherPools};
use actix_web::rt;
use actors::serving::backlog::Backlog;
use actors::serving::backlog::breaker::Attempt;
use actors::serving::backlog::results::slow_at;
use actors::serving::error::TurnError;
use actors::serving::span::{SpanKind, TraceSpan};
use engine::effects::outbound::OutboundMessage;
use engine::policy::blocklists::BLOCKLISTED;
use engine::policy::holds::order_hold_attributes;
use engine::rendering::links::{NO_LINKS_URL_DETAIL, has_unsigned_link, with_signed_link};
use engine::rendering::plain_text::with_plain_text;
use engine::sending::at_most_once::AttemptClaim;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::state::orders::order::Order;
use engine::state::sending::wait::WaitReason;
use engine::state::sending::wait_text;
use engine::turn::{Command, Reply};
use node_api::order::OrderResult;
use node_outbound::transport::Transport;
use node_runtime::call_error::CallError;
use node_runtime::jobs;
use node_runtime::routing::Priority;
use node_web::Core;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::Timestamp;
use playbook::{Adapter, Destination, Name, vouchers};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

/// How many sent messages may release their slot while their results are still being saved: enough to benefit from group commit. After a
/// crash they are resent under the same key, like those in flight.
const REPORTS_MAX: usize = 64;
/// Attempts to deliver a report, whose loss would duplicate a message or leave it in doubt. They take at least 20 seconds.
const REPORT_TRIES_MAX: u32 = 21;
/// The delay between those attempts, multiplied by the attempt's number.
const REPORT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long a turn's consent check stays valid for a queued marketing message.
const CONSENT_CHECK_TTL_MS: i64 = 1_000;
/// How often idle connections are closed. They would count against `connections` after another node has taken over.
const CLOSE_IDLE_INTERVAL: Duration = Duration::from_secs(2);

/// Creates a queue, and the future that sends its messages until the queue is dropped.
pub(super) fn open(channel: Name, core: &Arc<Core>) -> (QueueSender, impl Future<Output = ()> + use<>) {
    let gateway = core.state::<Gateway>();
    let (queue_sender, messages) = message_queue();
    let worker = Rc::new(QueueWorker {
        channel,
        core: Arc::clone(core),
        backlog: Arc::clone(&gateway.sink.backlog),
        in_flight: Arc::clone(&core.state::<HoldRegistry>().in_flight),
        vouchers: core.state::<VoucherPools>().clone(),
        links: Arc::clone(&gateway.links),
        cached_kind: RefCell::default(),
        pacer: Pacer::new(),
        reports: Arc::new(Semaphore::new(REPORTS_MAX)),
        transport: Transport::new(Arc::clone(&core.outbound)),
    });
    let work = async move {
        tokio::select! {
            () = Rc::clone(&worker).send_all(messages) => {}
            () = worker.close_idle_connections() => {}
        }
    };
    (queue_sender, work)
}

/// State shared by the send attempts of one channel.
struct QueueWorker {
    channel: Name,
    core: Arc<Core>,
    backlog: Arc<Backlog>,
    in_flight: Arc<InFlightMessages>,
    vouchers: VoucherPools,
    links: Arc<MessageLinks>,
    /// The channel's kind, and the destination for which it was opened.
    cached_kind: RefCell<Option<(Destination, Rc<dyn ChannelKind>)>>,
    pacer: Pacer,
    reports: Arc<Semaphore>,
    transport: Transport,
}

/// How this node currently sends on a channel.
struct Route {
    adapter: Adapter,
    /// `None` for a pool of vouchers.
    kind: Option<Rc<dyn ChannelKind>>,
    share: NodeShare,
}

/// An attempt that goes back to its customer without reaching the gateway.
#[derive(Debug)]
struct Returned {
    reason: WaitReason,
    detail: String,
    not_before: Option<Timestamp>,
}

impl Returned {
    fn new(reason: WaitReason) -> Self {
        Returned::with_detail(reason, wait_text::sentence(reason).unwrap_or_default())
    }

    fn with_detail(reason: WaitReason, detail: impl Into<String>) -> Self {
        Returned { reason, detail: detail.into(), not_before: None }
    }
}

impl QueueWorker {
    async fn send_all(self: Rc<Self>, mut messages: MessageQueue) {
        let mut slots = AttemptSlots::new(1);
        let mut meter = SlotMeter::new();
        loop {
            slots = slots.resize(self.route().map_or(1, |route| route.share.slots));
            let blocked_since = Instant::now();
            let Ok(slot) = Arc::clone(&slots.free).acquire_owned().await else { return };
            meter.blocked += blocked_since.elapsed();

            self.pacer.wait().await;
            let idle_since = Instant::now();
            let Some(mut queued) = messages.next().await else { return };
            meter.idle += idle_since.elapsed();
            drop(queued.backlog_entry.take());

            // A message that is returned does not count against the rate limit.
            let route = self.route().filter(|_| !self.backlog.is_closed());
            if let Some(route) = &route
                && (self.core.clock)() < queued.message.begin_by
            {
                self.backlog.count_attempt(&self.channel);
                if let Some(rate) = route.share.rate {
                    let cost = route.kind.as_ref().map_or(1, |kind| kind.cost(&queued.message));
                    self.pacer.take(rate / cost as f64);
                    meter.count(cost, rate).inspect(|rate_share| self.record_bottleneck(route, *rate_share));
                }
            }

            let worker = Rc::clone(&self);
            std::mem::drop(rt::spawn(async move {
                match route {
                    Some(route) => worker.send_once(&mut queued, route, slot).await,
                    None => worker.return_unsent(&queued).await,
                }
            }));
        }
    }

    /// A failing gateway is slow for another reason.
    fn record_bottleneck(&self, route: &Route, rate_share: f64) {
        if self.backlog.with_breaker(&self.channel, |breaker| breaker.last_error().is_empty()) {
            let bottlenecks = &self.core.state::<Gateway>().bottlenecks;
            bottlenecks.record(&self.channel, route.adapter.in_flight_max, rate_share);
        }
    }

    async fn close_idle_connections(&self) {
        loop {
            sleep(CLOSE_IDLE_INTERVAL).await;
            self.transport.close_idle();
            self.cached_kind.borrow().iter().for_each(|(_, kind)| kind.close_idle());
        }
    }

    /// Derives the current route from the active playbook and the shard placement.
    fn route(&self) -> Option<Route> {
        let node = self.core.router.node();
        let adapter = node.playbook()?.playbook.adapter(&self.channel)?.clone();
        let kind = adapter.destination.as_ref().and_then(|to| self.kind_for(to));
        let ownership = node.ownership();
        let slots = kind.as_ref().map_or(adapter.in_flight_max, |kind| kind.concurrency(&adapter));
        let sessions = kind.as_ref().map(|kind| kind.session_keys()).filter(|keys| !keys.is_empty());
        let keys = sessions.unwrap_or_else(|| {
            sender_keys(&self.channel, &adapter, ownership.view().state.members.count().max(1))
        });
        let share = if keys.is_empty() {
            let placement = ownership.placement();
            // Counting a node's shards scans them all, so do it only if there is a rate limit.
            let owned = adapter.rate.map_or(0, |_| placement.count_owned_by(ownership.node()));
            NodeShare::by_shards(&adapter, slots, owned, placement.shard_count().get() as usize)
        } else {
            NodeShare::by_keys(&adapter, slots, keys, &|key| jobs::is_owner(key, ownership))
        };
        Some(Route { adapter, kind, share })
    }

    fn kind_for(&self, destination: &Destination) -> Option<Rc<dyn ChannelKind>> {
        let mut cached_kind = self.cached_kind.borrow_mut();
        if cached_kind.as_ref().is_none_or(|(current, _)| current != destination) {
            let kind = ChannelKindRegistry::open(&self.core, &self.channel, destination);
            *cached_kind = kind.map(|kind| (destination.clone(), kind));
        }
        cached_kind.as_ref().map(|(_, kind)| Rc::clone(kind))
    }

    /// Makes one attempt, and reports the result to the customer.
    async fn send_once(&self, queued: &mut QueuedMessage, route: Route, slot: OwnedSemaphorePermit) {
        let now = (self.core.clock)();
        if let Some(test_send) = &queued.test_send {
            if now < queued.message.begin_by {
                match route.share.relay_to.first() {
                    Some(key) => test_send.relay(&self.core.router, key, queued).await,
                    None => test_send.deliver_result(self.send_to_gateway(queued, &route).await.result),
                }
            }
            return;
        }
        if !route.share.relay_to.is_empty() {
            return self.relay(queued, &route).await;
        }

        let OutboundMessage { contact_id, attempt, hold_attributes, .. } = &queued.message;
        let _in_flight_guard = hold_attributes
            .as_ref()
            .map(|hold_attributes| self.in_flight.track(contact_id, *attempt, hold_attributes));
        if let Err(returned) = self.check_obstacles(queued, &route, now).await {
            tracing::debug!(channel = %self.channel, %contact_id, ?returned, "did not attempt a message");
            return self.report_return(queued, returned).await;
        }

        let readiness = route.kind.as_ref().map_or(Ok(()), |kind| kind.check_ready());
        if readiness.is_ok() && queued.message.is_at_most_once && !self.claim(queued).await {
            return;
        }
        let slow_at = slow_at(&route.adapter);
        let SendOutcome { result, response: response_body, cause } =
            match (readiness, vouchers::voucher_pool_name(&self.channel), &queued.message.order) {
                (Err(reason), ..) => SendOutcome::not_sent(reason),
                (_, Some(pool), Some(order)) => self.issue_code(pool, order).await,
                _ => self.send_to_gateway(queued, &route).await,
            };

        let attempt = Attempt {
            is_slow: Instant::now() >= slow_at,
            is_throttled: cause == Some(FailureCause::Throttled),
            ..Attempt::new(&queued.message, now)
        };
        let gateway_result =
            if cause == Some(FailureCause::Recipient) { &DispatchResult::Sent } else { &result };
        let ended_at = (self.core.clock)();
        self.backlog
            .with_breaker(&self.channel, |breaker| breaker.record(&attempt, gateway_result, ended_at));

        if queued.message.to.is_some()
            && matches!(result, DispatchResult::Sent | DispatchResult::Refused { .. })
        {
            self.core.state::<BounceCounts>().count_message(&self.channel, now);
        }
        if cause == Some(FailureCause::OptOut) && queued.test_send.is_none() {
            self.record_opt_out(&queued.message, now).await;
        }
        if cause == Some(FailureCause::HardBounce)
            && let Some(address) = queued.message.to.as_deref()
        {
            self.suppress(address, now).await;
        }

        metrics::count_message(failure_code(&result).unwrap_or("sent"));

        // A crash leaves an unreported at-most-once message in doubt, so `in_flight` bounds their number.
        let is_repeatable = queued.message.order.is_none() && !queued.message.is_at_most_once;
        let report = (is_repeatable && result == DispatchResult::Sent).then(|| Arc::clone(&self.reports));
        let _permit = report.and_then(|reports| reports.try_acquire_owned().ok()).unwrap_or(slot);

        let is_order = queued.message.order.is_some() && result == DispatchResult::Sent;
        let order_result =
            if is_order { OrderResult::parse_response(&response_body, contact_id) } else { None };
        match order_result {
            Some(order_result) => self.deliver_result(queued, &Command::ReportOrder(order_result)).await,
            None => self.report(queued, result, None).await,
        }
    }

    /// Checks whether something keeps the message back. The breaker comes last, so that its probe goes to a message that is sent.
    async fn check_obstacles(
        &self,
        queued: &QueuedMessage,
        route: &Route,
        now: Timestamp,
    ) -> Result<(), Returned> {
        let message = &queued.message;
        let holds = self.core.router.node().holds();
        let order_hold = || {
            let order = message.order.as_deref()?;
            let active = self.core.router.node().playbook()?;
            holds.find_blocking_order(&order_hold_attributes(order, &active.playbook))
        };
        let hold = match &message.hold_attributes {
            Some(hold_attributes) => holds.find_blocking(hold_attributes),
            None => recovery_hold(&holds).or_else(order_hold),
        };
        if let Some(hold) = hold {
            metrics::count_message("held");
            let not_before = Some(hold.next_check_at(&message.contact_id, now));
            return Err(Returned { reason: WaitReason::Held, detail: hold.description(), not_before });
        }

        if now >= message.begin_by {
            // Queued too long: the customer must recheck whether it may be sent.
            metrics::count_message("too_late");
            return Err(Returned::with_detail(WaitReason::QueueFull, wait_text::TOO_LATE));
        }
        if let Err(reason) = self.recheck_consent(message, now).await {
            metrics::count_message("opted_out");
            return Err(Returned::with_detail(WaitReason::Retry, reason));
        }

        self.pass_breaker(message, route)
    }

    fn pass_breaker(&self, message: &OutboundMessage, route: &Route) -> Result<(), Returned> {
        let now = (self.core.clock)();
        let result =
            self.backlog.with_breaker(&self.channel, |breaker| breaker.admit(message, &route.adapter, now));
        result.map_err(|probe_at| {
            metrics::count_message("held_back");
            Returned { not_before: Some(probe_at), ..Returned::new(WaitReason::GatewayDown) }
        })
    }

    /// Passes a message to one of the channel's senders. That node sends it, and reports to the customer.
    async fn relay(&self, queued: &mut QueuedMessage, route: &Route) {
        let sessions = &route.share.relay_to;
        let backlog = &self.backlog;
        let message = &queued.message;
        let router = &self.core.router;
        let hash = CustomerId::hash_of(&message.contact_id).wrapping_add(message.attempt.into());
        let Some(key) = CustomerId::new(&sessions[(hash % sessions.len() as u64) as usize]) else { return };

        if let Err(returned) = self.pass_breaker(message, route) {
            return self.report_return(queued, returned).await;
        }

        backlog.expect_relayed(message, &route.adapter);
        let relay = Command::Relay(Box::new(message.clone()), queued.epoch);
        let reply = router.call(&key, relay, call_priority(message)).await.map(|response| response.reply);
        if let Ok(Reply::Relayed { busy_ms }) = &reply {
            backlog.pause(&self.channel, message.lane(), Duration::from_millis(*busy_ms));
        }
        match reply {
            // If the message did not arrive, the customer's timer dispatches it again.
            Ok(_) | Err(CallError::Turn(TurnError::MaybeApplied(_))) => {
                metrics::count_message("relayed");
                queued.expected_by = None;
            }
            Err(CallError::Turn(TurnError::Overloaded { retry_after_ms, .. })) => {
                backlog.pause(&self.channel, message.lane(), Duration::from_millis(retry_after_ms));
                self.return_unsent(queued).await;
            }
            Err(error) => {
                metrics::count_message("not_sent");
                let detail = format!("the node with the gateway's session did not accept it: {error}");
                self.report_return(queued, Returned::with_detail(WaitReason::Retry, detail)).await;
            }
        }
    }

    /// Returns a message to its customer, who parks it.
    async fn return_unsent(&self, queued: &QueuedMessage) {
        if queued.test_send.is_none() {
            metrics::count_message("dropped");
            self.report_return(queued, Returned::new(WaitReason::QueueFull)).await;
        }
    }

    /// Makes an at-most-once attempt durable. Returns whether the message may be sent.
    async fn claim(&self, queued: &QueuedMessage) -> bool {
        let OutboundMessage { customer, contact_id, attempt, .. } = &queued.message;
        let claim = Command::ClaimAttempt(AttemptClaim { contact_id: contact_id.clone(), attempt: *attempt });
        match self.core.router.call(customer, claim, call_priority(&queued.message)).await {
            Ok(response) if response.reply == (Reply::Dispatched { recorded: true }) => return true,
            Ok(_) => metrics::count_message("superseded"),
            Err(error) => {
                metrics::count_message("not_sent");
                let detail = format!("the attempt could not be recorded: {error}");
                self.report_return(queued, Returned::with_detail(WaitReason::Retry, detail)).await;
            }
        }
        false
    }

    /// If this fails, the provider refuses the next message too.
    async fn record_opt_out(&self, message: &OutboundMessage, sent_at: Timestamp) {
        let recording = crate::provider_opt_out::record(
            &self.core,
            &message.customer,
            &self.channel,
            message.to.as_deref(),
            sent_at,
        );
        if let Err(problem) = Box::pin(recording).await {
            tracing::warn!(channel = %self.channel, code = problem.code(), "could not record an opt-out at the provider");
        }
    }

    /// Blocklists an address after a hard bounce. If this fails, the next message to the address bounces again.
    async fn suppress(&self, address: &str, sent_at: Timestamp) {
        let core = &self.core;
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

    /// Rechecks consent for a marketing message that has waited in the queue, as the customer may have opted out since its dispatch.
    async fn recheck_consent(&self, message: &OutboundMessage, now: Timestamp) -> Result<(), String> {
        let needs_consent =
            message.hold_attributes.as_ref().is_some_and(|attributes| attributes.needs_consent);
        if !needs_consent || now.since_ms(message.dispatched_at) < CONSENT_CHECK_TTL_MS {
            return Ok(());
        }
        let clearance = Command::Clearance(message.contact_id.clone());
        let response = self.core.router.call(&message.customer, clearance, call_priority(message)).await;
        match response.map_err(|error| format!("its consent could not be checked: {error}"))?.reply {
            Reply::Clearance(objections) => {
                let opt_out = objections
                    .into_iter()
                    .find(|objection| ["consent", BLOCKLISTED].contains(&objection.code));
                opt_out.map_or(Ok(()), |objection| Err(objection.detail))
            }
            _ => Err("the customer no longer has this contact".to_owned()),
        }
    }

    /// Issues a voucher code, and returns it in the response format of an external fulfilment system.
    async fn issue_code(&self, pool: &str, order: &Order) -> SendOutcome {
        let is_retry = order.attempts > 1;
        let request = CodeRequest { key: &order.key, is_retry, created_at: order.created_at };
        match self.vouchers.issue(pool, request).await {
            Ok(Some(code)) => {
                SendOutcome { response: OrderResult::voucher_response(&code), ..DispatchResult::Sent.into() }
            }
            Ok(None) => SendOutcome::not_sent(format!(
                "pool {pool} has no code left: `rapport voucher add` adds some"
            )),
            Err(error) => SendOutcome::not_sent(format!("pool {pool} returned no code: {error}")),
        }
    }

    /// Completes the message's content and links, and sends it through the channel's kind.
    async fn send_to_gateway(&self, queued: &QueuedMessage, route: &Route) -> SendOutcome {
        let Some(kind) = &route.kind else {
            return SendOutcome::not_sent("this node can't send by this kind of channel");
        };
        let active = self.core.router.node().playbook();
        let links = &self.links;
        let mut message = Box::new(queued.message.clone());
        if let Err(problem) = expand_content(&self.core, &mut message.content).await {
            return SendOutcome::not_sent(format!("its content could not be read: {problem}"));
        }
        let RewrittenLinks { content, unsubscribe_url } = links.rewrite(&message, active.as_ref()).await;
        let mut content = content.unwrap_or_else(|| std::mem::take(&mut message.content));
        if has_unsigned_link(&content) {
            let Some(active) = &active else { return SendOutcome::not_sent("no playbook is active") };
            match links.preferences_url(&active.playbook, &message.customer, &message.contact_id).await {
                Ok(Some(url)) => content = with_signed_link(&content, &url),
                Ok(None) => return SendOutcome::refused(NO_LINKS_URL_DETAIL),
                Err(error) => {
                    return SendOutcome::not_sent(format!(
                        "its unsubscribe link could not be signed: {error}"
                    ));
                }
            }
        }
        message.content = with_plain_text(content);
        let now = (self.core.clock)();
        if message.order.is_none() && message.instruction.is_none() {
            message.expires_at = message.expires_at.min(now.plus_ms(route.adapter.validity_ms));
        }

        let span = TraceSpan::child("send", SpanKind::Client, &mut message.traceparent);
        span.record("rapport.channel", &*self.channel);
        let outgoing = Outgoing {
            message: &message,
            unsubscribe_url,
            adapter: &route.adapter,
            now,
            queued,
            transport: &self.transport,
        };
        let attempt = kind.send(&outgoing).await;
        span.end(failure_code(&attempt.result));
        attempt
    }

    async fn report_return(&self, queued: &QueuedMessage, returned: Returned) {
        let result = DispatchResult::NotSent { reason: returned.detail, not_before: returned.not_before };
        self.report(queued, result, Some(returned.reason)).await;
    }

    /// Reports the result to the customer. If the report is lost, the message is resent under the same key (at-least-once
    /// delivery).
    async fn report(&self, queued: &QueuedMessage, result: DispatchResult, returned: Option<WaitReason>) {
        let contact_id = queued.message.contact_id.clone();
        let attempt = queued.message.attempt;
        let at = (self.core.clock)();
        let command = Command::Dispatched(DispatchReport { contact_id, attempt, result, at, returned });
        self.deliver_result(queued, &command).await;
    }

    async fn deliver_result(&self, queued: &QueuedMessage, command: &Command) {
        for round in 1..=REPORT_TRIES_MAX {
            let router = &self.core.router;
            match router.call(&queued.message.customer, command.clone(), call_priority(&queued.message)).await
            {
                Ok(_) => return,
                // Other errors are permanent, or the router has already retried until the deadline.
                Err(CallError::Turn(
                    TurnError::Overloaded { .. }
                    | TurnError::Unavailable(_)
                    | TurnError::MaybeApplied(_)
                    | TurnError::DeadlinePassed,
                )) if round < REPORT_TRIES_MAX => sleep(REPORT_RETRY_DELAY * round).await,
                Err(error) => {
                    tracing::debug!(%error, "could not report the result of a message to its customer");
                    return metrics::count_message("unheard");
                }
            }
        }
    }
}

/// The turns that a message causes have the priority of the work that created it.
fn call_priority(message: &OutboundMessage) -> Priority {
    if message.is_bulk() { Priority::Batch } else { Priority::Event }
}

fn failure_code(result: &DispatchResult) -> Option<&'static str> {
    match result {
        DispatchResult::Sent => None,
        DispatchResult::NotSent { .. } => Some("not_sent"),
        DispatchResult::Doubtful { .. } => Some("doubtful"),
        DispatchResult::Refused { .. } => Some("refused"),
    }
}

/// Limits the attempts in flight. A new limit applies from the next message on, while attempts under the old limit run to completion.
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
