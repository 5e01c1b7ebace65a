//! Routes a single call to the node that owns its customer.
//!
//! A call takes at most one hop: the receiving node either serves it or names the shard's owner. A call that was certainly not applied is
//! retried until its deadline, so that callers do not notice shard handovers. See [`CallError::is_safe_to_retry`].
//!
//! Once an attempt or a turn of a call may have been applied, every later error of that call says so.

use super::admission::{Admission, AdmissionPermit, Priority, is_essential};
use super::attempts::{Attempts, Hop};
use super::batch::missing_response;
use super::local::LocalRegion;
use super::node_state::NodeState;
use super::relay::RelayedWork;
use super::route_timer::RouteTimer;
use super::shedding::{IN_FLIGHT_MIN_PER_THREAD, LoadShedder};
use super::survey::Reports;
use crate::call_error::CallError;
use crate::peer::frame::{CallOutcome, OwnerHint, PeerCall, RoutedCall};
use crate::peer::{PeerError, Peers};
use crate::{metrics, random};
use actors::serving::call::{CallPriority, CallResponse};
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest, EntryRouter};
use actors::serving::region::timers::TIMER_TIMEOUT;
use actors::serving::slow_calls::SlowCalls;
use actors::serving::span::{SpanKind, TraceSpan};
use cluster::{Epoch, Route};
use engine::sending::campaign::CHANNEL_BUSY;
use engine::state::sending::wait::WaitReason;
use engine::state::sending::wait_text::parse_parked;
use engine::turn::{Command, Reply};
use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// The initial retry delay while the shard's owner is unchanged. Doubles with each attempt.
const RETRY_DELAY_MIN: Duration = Duration::from_millis(10);
/// The maximum retry delay, so that a new owner is found within a sixth of a second after it starts serving.
const RETRY_DELAY_MAX: Duration = Duration::from_millis(160);

#[derive(Clone, Copy, Debug)]
pub struct CallLimits {
    pub in_flight_max: usize,
    /// The threads that serve requests.
    pub thread_count: usize,
    /// How long a call may take.
    pub deadline: Duration,
    /// The retry delay suggested to rejected callers.
    pub retry_after_ms: u64,
}

tokio::task_local! {
    /// The W3C trace context of the request that this task serves. Calls to customers carry it.
    pub static TRACEPARENT: Name;
}

/// Sends calls to the owners of their customers: this node or another one.
///
/// Its futures are boxed. An `async fn` is compiled again in every crate that awaits it, at that crate's level of optimisation.
pub struct Router {
    pub(crate) node: Arc<NodeState>,
    pub(super) peers: OnceLock<Arc<Peers>>,
    pub(super) relay_queues: Mutex<BTreeMap<u8, mpsc::Sender<RelayedWork>>>,
    pub(super) reports: Reports,
    /// How long a call may take.
    pub(super) deadline: Duration,
    pub(super) admission: Admission,
    pub(super) shedder: LoadShedder,
    slow_calls: SlowCalls,
    retry_after_ms: u64,
}

impl Router {
    /// Creates a router without peers.
    pub fn new(node: Arc<NodeState>, limits: CallLimits) -> Self {
        Router {
            node,
            peers: OnceLock::new(),
            relay_queues: Mutex::default(),
            reports: Reports::new(),
            deadline: limits.deadline,
            admission: Admission::new(limits.in_flight_max),
            shedder: LoadShedder::new(IN_FLIGHT_MIN_PER_THREAD * limits.thread_count.max(2)),
            slow_calls: SlowCalls::default(),
            retry_after_ms: limits.retry_after_ms,
        }
    }

    pub fn node(&self) -> &NodeState {
        &self.node
    }

    /// Enables forwarding through `peers`. Only the first call has an effect.
    pub fn set_peers(&self, peers: Arc<Peers>) {
        // Set once, at startup.
        let _ = self.peers.set(peers);
    }

    /// The peer connections, or `None` if this node is standalone or has not joined yet.
    pub fn peers(&self) -> Option<&Peers> {
        self.peers.get().map(|peers| &**peers)
    }

    /// Serves one call, and returns once the turn is durable.
    ///
    /// The id is normalised first ([`AdmittedCall::resolve_id`]). If it is an alias, its entry names the customer, who is called next. Each
    /// step is routed through `call_owner`.
    ///
    /// # Errors
    /// The [`CallError`] variant indicates whether the call may have been applied.
    pub fn call<'a>(
        &'a self,
        customer: &'a CustomerId,
        command: Command,
        priority: Priority,
    ) -> LocalBoxFuture<'a, Result<CallResponse, CallError>> {
        self.call_within(customer, command, priority, self.deadline)
    }

    /// Like [`Router::call`], but no turn starts after `timeout`, if that is shorter than the node's own.
    pub fn call_within<'a>(
        &'a self,
        customer: &'a CustomerId,
        mut command: Command,
        priority: Priority,
        timeout: Duration,
    ) -> LocalBoxFuture<'a, Result<CallResponse, CallError>> {
        Box::pin(async move {
            let mut admitted = self.admit_unless_shed(priority, || self.is_essential(&command))?;
            admitted.deadline -= self.deadline.saturating_sub(timeout);

            let customer = admitted.resolve_id(customer).await?;
            command.mark_undated_opt_outs(random::nonce);
            actors::serving::identity::call(&admitted, &customer, Arc::new(command)).await
        })
    }

    /// Admits one call, which may run several turns before its deadline. On error, nothing was applied.
    pub fn admit(&self, priority: Priority) -> Result<AdmittedCall<'_>, CallError> {
        self.admit_unless_shed(priority, || false)
    }

    /// An essential call that its priority does not admit is admitted like one of the care desk, but still runs at its own priority.
    fn admit_unless_shed(
        &self,
        priority: Priority,
        is_essential: impl Fn() -> bool,
    ) -> Result<AdmittedCall<'_>, CallError> {
        self.node.require_region()?;

        let is_shed = self.shedder.should_refuse(priority);
        let mut permit = if is_shed { None } else { self.admission.admit(priority) };
        if permit.is_none() && is_essential() {
            permit = self.admission.admit(Priority::Care);
        }

        let Some(permit) = permit else {
            tracing::debug!(?priority, is_shed, "refused a call: the node is overloaded");
            return Err(self.overloaded());
        };
        self.begin_call(permit, priority)
    }

    pub(super) fn is_essential(&self, command: &Command) -> bool {
        is_essential(command, self.node.playbook().as_ref().map(|active| &*active.playbook))
    }

    /// Admits one call of bulk input. Waits for a permit up to the call timeout, so that bulk senders get backpressure instead of
    /// partial failures.
    pub async fn admit_bulk(&self) -> Result<AdmittedCall<'_>, CallError> {
        self.admit_batch(1).await?.pop().ok_or_else(|| self.overloaded())
    }

    /// Admits a call of a scan. It creates no customer and never meets an outdated playbook.
    pub fn admit_scan(&self) -> Result<AdmittedCall<'_>, CallError> {
        let mut admitted = self.admit(Priority::Batch)?;
        admitted.attempts.is_from_scan = true;
        Ok(admitted)
    }

    /// Like [`Router::call`], for a customer whom a [scan](Router::admit_scan) has read. A busy channel is an error.
    pub fn call_scanned<'a>(
        &'a self,
        customer: &'a CustomerId,
        command: Command,
    ) -> LocalBoxFuture<'a, Result<CallResponse, CallError>> {
        Box::pin(async move {
            let response =
                actors::serving::identity::call(&self.admit_scan()?, customer, Arc::new(command)).await?;
            match &response.reply {
                // Owners of every release send this as a reply.
                Reply::Refused(refusal) if refusal.code == CHANNEL_BUSY => {
                    match parse_parked(&refusal.detail) {
                        Some(WaitReason::GatewayDown) => Err(CallError::GATEWAY_DOWN),
                        _ => Err(CallError::CHANNEL_BUSY),
                    }
                }
                _ => Ok(response),
            }
        })
    }

    /// Like [`Router::admit_bulk`], but admits between 1 and `count` calls, as capacity allows.
    pub(super) async fn admit_batch(&self, count: usize) -> Result<Vec<AdmittedCall<'_>>, CallError> {
        self.node.require_region()?;
        let permits = self.admission.admit_batch(count, Instant::now() + self.deadline).await;
        if permits.is_empty() {
            return Err(self.overloaded());
        }
        permits.into_iter().map(|permit| self.begin_call(permit, Priority::Batch)).collect()
    }

    fn begin_call(&self, permit: AdmissionPermit, priority: Priority) -> Result<AdmittedCall<'_>, CallError> {
        let deadline = Instant::now() + self.deadline;
        self.check_lease_term()?;
        let region = self.node.require_region()?;
        Ok(AdmittedCall {
            router: self,
            region,
            deadline,
            priority,
            attempts: Attempts::default(),
            _permit: Some(permit),
        })
    }

    pub(super) fn overloaded(&self) -> CallError {
        metrics::count_refused_call();
        TurnError::Overloaded { queue: "the node's calls in flight", retry_after_ms: self.retry_after_ms }
            .into()
    }

    /// The number of calls admitted and not yet completed.
    pub fn calls_in_flight(&self) -> usize {
        self.admission.in_flight()
    }

    /// A number that changes with every call that is not bulk input.
    pub fn live_call_total(&self) -> usize {
        self.admission.live_total()
    }

    /// Fires customers' due timers while the node is serving.
    pub fn fire_timers(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(region) = self.node.require_region() else { return };
            region.region.run_timers(|priority| self.timer_call(&region, priority)).await;
        })
    }

    /// Fires one round of timers without waiting for the polling interval. Returns whether any were due.
    pub fn fire_timers_once(&self) -> LocalBoxFuture<'_, bool> {
        Box::pin(async move {
            let Ok(region) = self.node.require_region() else { return false };
            let round =
                region.region.fire_due_timers_through(|priority| self.timer_call(&region, priority)).await;
            round.fired > 0 || region.region.has_due_timers()
        })
    }

    fn timer_call(&self, region: &Arc<LocalRegion>, priority: CallPriority) -> AdmittedCall<'_> {
        AdmittedCall {
            router: self,
            region: Arc::clone(region),
            deadline: Instant::now() + TIMER_TIMEOUT,
            priority: if priority == CallPriority::Bulk { Priority::Batch } else { Priority::Care },
            attempts: Attempts::default(),
            _permit: None,
        }
    }

    /// The owner of the call's shard in this node's view, unless `hint` has a later epoch.
    fn find_owner(&self, call: &EntryRequest, hint: Option<OwnerHint>) -> Route {
        let owner = self.node.ownership().route(call.customer.hash64());
        match hint {
            Some(OwnerHint { node, epoch }) if epoch > owner.epoch.0 => {
                Route { node, epoch: Epoch(epoch), ..owner }
            }
            _ => owner,
        }
    }
}

/// An admitted call: counted until dropped.
pub struct AdmittedCall<'a> {
    router: &'a Router,
    pub(super) region: Arc<LocalRegion>,
    pub(super) deadline: Instant,
    pub(super) priority: Priority,
    pub(super) attempts: Attempts,
    /// `None` for timers, which have their own limits.
    _permit: Option<AdmissionPermit>,
}

/// The error of an attempt, with the owner hint from the node that was called.
type FailedAttempt = (CallError, Option<OwnerHint>);

impl EntryRouter for AdmittedCall<'_> {
    type Error = CallError;

    fn run_turn(&self, request: EntryRequest) -> impl Future<Output = Result<CallResponse, CallError>> {
        self.call_owner(request)
    }

    fn to_error(&self, error: TurnError) -> CallError {
        CallError::from(error).after(self.attempts.applied())
    }
}

impl AdmittedCall<'_> {
    /// Calls the owner of one entry, retrying until the deadline where that is safe.
    fn call_owner(&self, call: EntryRequest) -> LocalBoxFuture<'_, Result<CallResponse, CallError>> {
        Box::pin(async move {
            let mut owner = self.router.find_owner(&call, None);
            let mut delay = RETRY_DELAY_MIN;
            let mut timer = RouteTimer::start(&self.router.slow_calls, self.priority);

            loop {
                timer.start_attempt(&owner, self.router.node.ownership().node());
                let attempt = if owner.node == *self.router.node.ownership().node() {
                    self.call_local(call.clone(), owner.epoch).await
                } else {
                    Box::pin(self.call_remote(call.clone(), &owner)).await
                };
                self.attempts.end(&call.command, attempt.as_ref().map_err(|(error, _)| error));
                let (error, hint) = match attempt {
                    Ok(response) => return Ok(response),
                    Err(failure) => failure,
                };

                let may_retry =
                    self.attempts.may_retry(&call.command, &error) && !self.router.node.fails_fast();
                let error = error.after(self.attempts.applied());
                if !may_retry {
                    if self.attempts.is_in_doubt()
                        && let Some(opt_outs) = call.command.opt_outs()
                        && opt_outs != *call.command
                    {
                        self.call_owner(EntryRequest { command: Arc::new(opt_outs), ..call }).await?;
                    }
                    return Err(error);
                }

                let next = self.router.find_owner(&call, hint);
                if next == owner {
                    // No new owner is known yet.
                    if Instant::now() + delay >= self.deadline {
                        return Err(error);
                    }
                    sleep(delay).await;
                    delay = (delay * 2).min(RETRY_DELAY_MAX);
                    owner = self.router.find_owner(&call, None);
                } else {
                    owner = next;
                }

                if Instant::now() >= self.deadline {
                    return Err(error);
                }
                tracing::debug!(customer = call.customer.pseudonym(), owner = %owner.node, %error, "retrying a call");
                metrics::count_retried_call();
            }
        })
    }

    pub(super) fn node(&self) -> &NodeState {
        &self.router.node
    }

    fn begin_attempt(&self, request: EntryRequest, epoch: Epoch, hop: Hop) -> PeerCall {
        let EntryRequest { customer, via, command } = request;
        let creation = self.attempts.begin(&command, epoch, hop);
        PeerCall { customer, via, command, creation, traceparent: TRACEPARENT.try_with(Name::clone).ok() }
    }

    async fn call_local(&self, request: EntryRequest, epoch: Epoch) -> Result<CallResponse, FailedAttempt> {
        let call = self.begin_attempt(request, epoch, Hop::Local);
        self.node().fence.check(&call, None, &self.region.playbook).map_err(|error| (error, None))?;
        let call = call.into_local(self.deadline, self.priority);

        let _timed = self.router.shedder.start_call(self.priority);
        let result = self.region.serve_call(call, epoch, self.router.deadline).await;
        result.map_err(|error| (error, None))
    }

    async fn call_remote(&self, request: EntryRequest, owner: &Route) -> Result<CallResponse, FailedAttempt> {
        let shard = owner.shard.0;
        let unreachable = |detail: String| (CallError::OwnerUnreachable { shard, detail }, None);
        let Some(peers) = self.router.peers.get() else {
            return Err((TurnError::NotOwner { shard }.into(), None));
        };
        let Some(address) = self.router.node.ownership().address(&owner.node) else {
            return Err(unreachable(format!("no address is known for node {}", owner.node)));
        };

        metrics::count_forwarded_calls(1);
        let mut call = self.begin_attempt(request, owner.epoch, Hop::Forwarded);
        let span = TraceSpan::child("forward", SpanKind::Client, &mut call.traceparent);
        span.record("rapport.owner", tracing::field::display(&owner.node));
        let call = RoutedCall {
            activation: self.node().fence.agreed(),
            ..RoutedCall::new(call, owner.epoch, self.priority)
        };
        let sent = peers.send_call(&address, &owner.node, call, self.deadline).await;

        let result: Result<CallResponse, FailedAttempt> = match sent {
            Ok(CallOutcome::Succeeded(response)) => Ok(response.into()),
            Ok(CallOutcome::Failed { error, hint }) => Err((error, hint)),
            Ok(CallOutcome::Relayed(_)) => Err((missing_response(), None)),
            Err(PeerError::NotSent(detail)) => Err(unreachable(detail)),
            Err(PeerError::OutcomeUnknown(detail)) => Err((TurnError::MaybeApplied(detail).into(), None)),
            Err(PeerError::Full) => {
                let resource = "calls being forwarded to the owner";
                let retry_after_ms = self.router.retry_after_ms;
                Err((TurnError::Overloaded { queue: resource, retry_after_ms }.into(), None))
            }
        };
        span.end(result.as_ref().err().map(|(error, _)| error.code()));
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::test_node;
    use actors::serving::options::Clock;
    use engine::inputs::event::Event;
    use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
    use playbook::base::decision_request::{DecisionRequest, Direction};
    use playbook::{Timestamp, Value};
    use storage::{Memory, Store};

    const PLAYBOOK: &str = "tags: [{id: age, type: int}]
events: [{type: roaming}, {type: usage}]
offers: [{id: a, value: {clv: 1}}]
journeys: [{id: prices, purpose: regulatory, entry: {on: roaming}, steps: [{id: out, exit: done}]}]
";

    #[actix_web::test]
    async fn opt_outs_erasures_and_regulatory_messages_are_refused_last() {
        let now = Timestamp::from_ms(1_800_000_000_000);
        let clock: Clock = Arc::new(move || now);
        let store: Arc<dyn Store> = Arc::new(Memory::default());
        let router =
            test_node::router(&test_node::with_playbook(&store, &clock, PLAYBOOK), Duration::from_secs(60));
        let _in_flight = Vec::from_iter(std::iter::from_fn(|| router.admit(Priority::Decision).ok()));
        let consent = |state| {
            Command::PutConsents(vec![ConsentRecord {
                purpose: "marketing".into(),
                channel: "any".into(),
                state,
                basis: None,
                source: None,
                text_version: None,
                at: now,
                expires_at: None,
                zone_shift_ms: 0,
                dating: Dating::Stated,
            }])
        };
        let event = |kind: &str| {
            let data = Value::Null;
            Command::Events(vec![Event {
                id: "e1".into(),
                source: "/t".into(),
                kind: kind.into(),
                at: None,
                data,
            }])
        };
        let decision = |purpose: &str| {
            let request = DecisionRequest::new("sms", Direction::Outbound);
            Command::Decide(Box::new(DecisionRequest { purpose: Some(purpose.into()), ..request }))
        };
        let ann = CustomerId::new("ann").expect("an id");
        for (command, is_served) in [
            (consent(ConsentState::Granted), false),
            (consent(ConsentState::Withdrawn), true),
            (event("usage"), false),
            (event("roaming"), true),
            (decision("marketing"), false),
            (decision("regulatory"), true),
            (Command::Erase, true),
        ] {
            let result = router.call(&ann, command.clone(), Priority::Event).await;
            assert_eq!(
                result.err().map(|error| error.code()),
                (!is_served).then_some("overloaded"),
                "{command:?}"
            );
        }
    }
}
