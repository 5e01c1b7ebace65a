//! One call, from its caller to the owner of its customer and back.
//!
//! A call goes one hop at most: a node that is asked by another one serves the call or says who owns the
//! shard. A call that was certainly not applied goes out again until its deadline, so that callers do not
//! notice a shard on its way from one node to another. [`CallError::is_safe_to_retry`] has the rule.

use super::admission::{Admission, Priority, Ticket};
use super::batch::no_answer;
use super::local::LocalRegion;
use super::node_state::NodeState;
use super::relay::Relayed;
use crate::call_error::CallError;
use crate::metrics;
use crate::peer::frame::{CallOutcome, OwnerHint, PeerCall};
use crate::peer::{PeerError, Peers};
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest, EntryRouter};
use actors::serving::region::timers::TIMER_TIMEOUT;
use actors::serving::span::{SpanKind, TraceSpan};
use cluster::{Epoch, Route};
use engine::command::Command;
use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// The pause before a call goes out again, while nothing new is known of its shard's owner. Doubles with each
/// time.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(10);
/// The longest of these pauses: a new owner is found within a sixth of a second after it begins to serve.
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(160);

#[derive(Clone, Copy, Debug)]
pub struct CallBounds {
    pub in_flight_max: usize,
    /// How long a call may take.
    pub deadline: Duration,
    /// When a refused caller is asked to come back.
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
    pub(super) node: Arc<NodeState>,
    pub(super) peers: OnceLock<Arc<Peers>>,
    pub(super) relayed: Mutex<BTreeMap<u8, mpsc::Sender<Relayed>>>,
    /// How long a call may take.
    pub(super) deadline: Duration,
    pub(super) admission: Admission,
    retry_after_ms: u64,
}

impl Router {
    /// A router that knows no other node yet.
    pub fn new(node: Arc<NodeState>, bounds: CallBounds) -> Self {
        Router {
            node,
            peers: OnceLock::new(),
            relayed: Mutex::default(),
            deadline: bounds.deadline,
            admission: Admission::new(bounds.in_flight_max),
            retry_after_ms: bounds.retry_after_ms,
        }
    }

    pub fn node(&self) -> &NodeState {
        &self.node
    }

    /// Other nodes are asked through `peers` from now on. Only the first call of this has an effect.
    pub fn set_peers(&self, peers: Arc<Peers>) {
        // Set once, at startup.
        let _ = self.peers.set(peers);
    }

    /// The other nodes; `None`: this one serves alone, or has not been admitted yet.
    pub fn peers(&self) -> Option<&Peers> {
        self.peers.get().map(|peers| &**peers)
    }

    /// Serves one call. The answer comes after the turn is durable.
    ///
    /// An id may have another spelling ([`AdmittedCall::find_id`]), and may be an alias: its entry then names the customer, who is
    /// asked next. Every entry is asked by `ask`, below.
    ///
    /// # Errors
    /// See [`CallError`]: each says whether the call may have been applied.
    pub fn call<'a>(
        &'a self,
        customer: &'a CustomerId,
        command: Command,
        priority: Priority,
    ) -> LocalBoxFuture<'a, Result<CallResponse, CallError>> {
        Box::pin(async move {
            let admitted = self.admit(priority)?;
            let customer = admitted.find_id(customer).await?;
            actors::serving::identity::call(&admitted, &customer, Arc::new(command)).await
        })
    }

    /// Admits one caller, for as many turns as its call takes before the deadline.
    ///
    /// # Errors
    /// Those of a call of which nothing was applied.
    pub fn admit(&self, priority: Priority) -> Result<AdmittedCall<'_>, CallError> {
        self.node.open_region()?;
        self.begin_call(self.admission.admit(priority).ok_or_else(|| self.overloaded())?, priority)
    }

    /// Admits one call of bulk input. Waits for a permit up to the call timeout, so that bulk senders get backpressure instead of
    /// partial failures.
    pub async fn admit_bulk(&self) -> Result<AdmittedCall<'_>, CallError> {
        self.admit_batch(1).await?.pop().ok_or_else(|| self.overloaded())
    }

    /// Admits at least one of so many calls of a bulk load, as [`Router::admit_bulk`] does, and as many more as there is room for.
    pub(super) async fn admit_batch(&self, count: usize) -> Result<Vec<AdmittedCall<'_>>, CallError> {
        self.node.open_region()?;
        let tickets = self.admission.admit_batch(count, Instant::now() + self.deadline).await;
        if tickets.is_empty() {
            return Err(self.overloaded());
        }
        tickets.into_iter().map(|ticket| self.begin_call(ticket, Priority::Batch)).collect()
    }

    fn begin_call(&self, ticket: Ticket, priority: Priority) -> Result<AdmittedCall<'_>, CallError> {
        let deadline = Instant::now() + self.deadline;
        let region = self.node.open_region()?;
        Ok(AdmittedCall {
            router: self,
            region,
            deadline,
            urgency: priority.urgency(),
            _ticket: Some(ticket),
        })
    }

    fn overloaded(&self) -> CallError {
        metrics::count_refused_call();
        TurnError::Overloaded { queue: "the node's calls in flight", retry_after_ms: self.retry_after_ms }
            .into()
    }

    /// Calls admitted and not yet answered.
    pub fn calls_in_hand(&self) -> usize {
        self.admission.in_flight()
    }

    /// A number that changes with every call that is not bulk input.
    pub fn live_call_total(&self) -> usize {
        self.admission.live_total()
    }

    /// Fires customers' due timers while the node is serving.
    pub fn fire_timers(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let Ok(region) = self.node.open_region() else { return };
            region.region.run_timers(|| self.timer_call(&region)).await;
        })
    }

    /// Fires one round of timers without waiting for the polling interval. Returns whether any were due.
    pub fn fire_timers_once(&self) -> LocalBoxFuture<'_, bool> {
        Box::pin(async move {
            let Ok(region) = self.node.open_region() else { return false };
            let round = region.region.fire_due_timers_through(|| self.timer_call(&region)).await;
            round.fired > 0 || region.region.has_due_timers()
        })
    }

    fn timer_call(&self, region: &Arc<LocalRegion>) -> AdmittedCall<'_> {
        AdmittedCall {
            router: self,
            region: Arc::clone(region),
            deadline: Instant::now() + TIMER_TIMEOUT,
            urgency: CallPriority::Bulk,
            _ticket: None,
        }
    }

    /// The owner of the call's shard: the one in this node's view, or one of a later epoch that another node
    /// has named.
    fn find_owner(&self, call: &PeerCall, hint: Option<OwnerHint>) -> Route {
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
    pub(super) urgency: CallPriority,
    /// `None` for timers, which have their own limits.
    _ticket: Option<Ticket>,
}

/// A call without an answer, and the owner that the asked node has named.
type FailedAttempt = (CallError, Option<OwnerHint>);

impl EntryRouter for AdmittedCall<'_> {
    type Error = CallError;

    fn run_turn(&self, ask: EntryRequest) -> impl Future<Output = Result<CallResponse, CallError>> {
        self.ask_owner(ask)
    }
}

impl AdmittedCall<'_> {
    /// Asks the owner of one entry, and asks again while that is safe and the deadline has not passed.
    fn ask_owner(&self, ask: EntryRequest) -> LocalBoxFuture<'_, Result<CallResponse, CallError>> {
        Box::pin(async move {
            let EntryRequest { customer, via, command } = ask;
            let traceparent = TRACEPARENT.try_with(Name::clone).ok();
            let call = PeerCall { customer, via, traceparent, command };
            let mut owner = self.router.find_owner(&call, None);
            let mut pause = RETRY_PAUSE_MIN;
            loop {
                let attempt = match owner.node == *self.router.node.ownership().node() {
                    true => self.ask_this_node(call.clone(), owner.epoch).await,
                    false => Box::pin(self.ask_other_node(call.clone(), &owner)).await,
                };
                let (error, hint) = match attempt {
                    Ok(answer) => return Ok(answer),
                    Err(failed) => failed,
                };
                if !error.is_safe_to_retry(&call.command) || self.router.node.waits_for_no_owner() {
                    return Err(error);
                }
                let next = self.router.find_owner(&call, hint);
                if next == owner {
                    // Nobody knows of a new owner yet.
                    if Instant::now() + pause >= self.deadline {
                        return Err(error);
                    }
                    sleep(pause).await;
                    pause = (pause * 2).min(RETRY_PAUSE_MAX);
                    owner = self.router.find_owner(&call, None);
                } else {
                    owner = next;
                }
                if Instant::now() >= self.deadline {
                    return Err(error);
                }
                metrics::count_retried_call();
            }
        })
    }

    pub(super) fn node(&self) -> &NodeState {
        &self.router.node
    }

    async fn ask_this_node(&self, call: PeerCall, epoch: Epoch) -> Result<CallResponse, FailedAttempt> {
        let PeerCall { customer, via, traceparent, command } = call;
        let call = CustomerCall {
            customer,
            via,
            traceparent,
            command,
            deadline: self.deadline,
            priority: self.urgency,
        };
        let served = self.region.serve_call(call, epoch, self.router.deadline).await;
        served.map_err(|error| (error, None))
    }

    async fn ask_other_node(&self, mut call: PeerCall, owner: &Route) -> Result<CallResponse, FailedAttempt> {
        let shard = owner.shard.0;
        let unreachable = |detail: String| (CallError::OwnerUnreachable { shard, detail }, None);
        let Some(peers) = self.router.peers.get() else {
            return Err((TurnError::NotOwner { shard }.into(), None));
        };
        let Some(address) = self.router.node.ownership().address(&owner.node) else {
            return Err(unreachable(format!("no address is known for node {}", owner.node)));
        };
        metrics::count_forwarded_calls(1);
        let span = TraceSpan::child("forward", SpanKind::Client, &mut call.traceparent);
        span.record("rapport.owner", tracing::field::display(&owner.node));
        let result: Result<CallResponse, FailedAttempt> =
            match peers.send_call(&address, &owner.node, call, owner.epoch, self.deadline).await {
                Ok(CallOutcome::Succeeded(answer)) => Ok(answer.into()),
                Ok(CallOutcome::Failed { error, hint }) => Err((error, hint)),
                Ok(CallOutcome::Relayed(_)) => Err((no_answer(), None)),
                Err(PeerError::NotSent(detail)) => Err(unreachable(detail)),
                Err(PeerError::OutcomeUnknown(detail)) => Err((TurnError::MaybeApplied(detail).into(), None)),
                Err(PeerError::Full) => {
                    let what = "calls being forwarded to the owner";
                    let retry_after_ms = self.router.retry_after_ms;
                    Err((TurnError::Overloaded { queue: what, retry_after_ms }.into(), None))
                }
            };
        span.end(result.as_ref().err().map(|(error, _)| error.code()));
        result
    }
}
