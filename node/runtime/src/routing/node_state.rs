//! This node's state: the active playbook, holds, readiness and shutdown.

use super::activation_fence::ActivationFence;
use super::local::LocalRegion;
use super::readiness::NotReady;
use crate::call_error::CallError;
use actors::serving::load::NodeLoad;
use actors::serving::options::Uptime;
use actors::serving::region::{Region, ResidentCounts};
use cluster::Placement;
use cluster::clock::ClockStatus;
use cluster::health::{PlaybookHealth, StoreHealth};
use cluster::membership::Phase;
use cluster::state::Refusal;
use cluster::view::{JoinState, View};
use engine::decision::Decision;
use learning::active::{ActivePlaybook, PlaybookState};
use learning::scoring_time::SCORING_MAX;
use learning::tiers::TierFault;
use learning::{InteractionTable, OutcomeCountsTable};
use parking_lot::RwLock;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::hold::Holds;
use playbook::{TagNumber, Timestamp};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tracing::warn;

/// Starts the region when the first playbook is activated. Runs on a thread with an actix system.
pub type StartRegion = Box<dyn Fn(ActivePlaybook) -> Region + Send + Sync>;

/// The state of this node. Customers are served from the first playbook on, until
/// [`NodeState::refuse_calls`].
pub struct NodeState {
    pub fence: ActivationFence,
    ownership: cluster::Handle,
    uptime: Uptime,
    start_region: StartRegion,
    region: RwLock<Option<Arc<LocalRegion>>>,
    holds: RwLock<Arc<Holds>>,
    has_started: AtomicBool,
    needs_lease: AtomicBool,
    store_health: RwLock<StoreHealth>,
    /// How long the latest heartbeats took.
    heartbeat_times: RwLock<[Duration; 3]>,
    has_lost_claim: AtomicBool,
    /// The reason that the store rejects writes, if it does.
    store_failure: RwLock<Option<String>>,
    playbook_failure: RwLock<Option<String>>,
    is_leaving: AtomicBool,
    fails_fast: AtomicBool,
    refuses_calls: AtomicBool,
}

impl NodeState {
    /// A node without a playbook. `uptime` is the clock of this node's lease.
    pub fn new(ownership: cluster::Handle, uptime: Uptime, start_region: StartRegion) -> Self {
        NodeState {
            fence: ActivationFence::new(ownership.clone()),
            ownership,
            uptime,
            start_region,
            region: RwLock::new(None),
            holds: RwLock::default(),
            has_started: AtomicBool::new(false),
            needs_lease: AtomicBool::new(false),
            store_health: RwLock::default(),
            heartbeat_times: RwLock::default(),
            has_lost_claim: AtomicBool::new(false),
            store_failure: RwLock::default(),
            playbook_failure: RwLock::default(),
            is_leaving: AtomicBool::new(false),
            fails_fast: AtomicBool::new(false),
            refuses_calls: AtomicBool::new(false),
        }
    }

    /// Activates a playbook from the next turn on. The first activation lets the node serve customers.
    pub fn activate_playbook(&self, next: PlaybookState) {
        let is_new = self.playbook().is_none_or(|current| current.playbook.id != next.playbook.id);
        for misspelling in next.playbook.unknown_name_warnings.iter().filter(|_| is_new) {
            warn!(playbook = %next.playbook.id, rule = misspelling.message, fix = misspelling.fix, "a rule may protect nobody");
        }
        let mut region = self.region.write();
        match &*region {
            Some(local) => local.playbook.switch(next),
            None => {
                let playbook = ActivePlaybook::new(PlaybookState { holds: self.holds(), ..next });
                let started = (self.start_region)(playbook.clone());
                *region = Some(Arc::new(LocalRegion { region: started, playbook }));
                self.set_playbook_failure(None);
            }
        }
    }

    /// The reason why this node can't compile the playbook that should be active, with advice for operators.
    pub fn playbook_failure(&self) -> Option<String> {
        self.playbook_failure.read().clone()
    }

    pub fn set_playbook_failure(&self, failure: Option<String>) {
        *self.playbook_failure.write() = failure;
    }

    /// Replaces the sending holds. They apply from the next turn on, and to messages about to be sent.
    pub fn set_holds(&self, holds: Arc<Holds>) {
        *self.holds.write() = Arc::clone(&holds);
        if let Some(local) = self.region() {
            local.playbook.set_holds(holds);
        }
    }

    /// The current sending holds.
    pub fn holds(&self) -> Arc<Holds> {
        Arc::clone(&self.holds.read())
    }

    /// Sets the interaction table that decisions use from the next turn on.
    pub fn set_interaction_table(&self, table: &Arc<InteractionTable>) {
        if let Some(local) = self.region() {
            local.playbook.set_models(table, SCORING_MAX);
        }
    }

    /// Falls back to the first model tier from the next turn on, because the learned models are unusable.
    pub fn disable_learned_models(&self, fault: TierFault) {
        if let Some(local) = self.region() {
            local.playbook.set_fault(fault);
        }
    }

    /// The active playbook; `None` before the first.
    pub fn playbook(&self) -> Option<PlaybookState> {
        self.region().map(|local| local.playbook.current())
    }

    /// The active playbook, or the reason from [`NodeState::check_ready`] as a call error.
    pub fn require_playbook(&self) -> Result<PlaybookState, CallError> {
        self.playbook().ok_or_else(|| self.missing_playbook_error())
    }

    /// Sets the outcome counts that decisions use from the next turn on.
    pub fn set_outcome_counts(&self, table: &Arc<OutcomeCountsTable>) {
        if let Some(local) = self.region() {
            local.playbook.replace_outcome_counts(table);
        }
    }

    /// Checks that customers are served. Reports the most fundamental problem first: a node outside its cluster needs no playbook
    /// yet.
    pub fn check_ready(&self) -> Result<(), NotReady> {
        let is_set = |flag: &AtomicBool| flag.load(Ordering::Acquire);
        if is_set(&self.is_leaving) || self.refuses_calls() {
            return Err(NotReady::Stopping);
        }
        let view = self.ownership.view();
        check_membership(&view)?;
        if is_set(&self.has_lost_claim) {
            return Err(NotReady::ClaimLost);
        }
        if is_set(&self.needs_lease) && !self.holds_lease() {
            return Err(if view.reachability.has_majority {
                NotReady::WithoutLeader
            } else {
                NotReady::CutOff(down_voter_names(&view))
            });
        }
        if !self.ownership.lease().is_clock_trusted() {
            return Err(self.clock_status().warning().map_or(NotReady::ClockUnchecked, NotReady::WrongClock));
        }
        if self.store_health() != StoreHealth::Healthy {
            return Err(NotReady::StoreUnavailable);
        }
        if let Some(peer) = view.cut_off_from() {
            return Err(NotReady::Evicted(peer.clone()));
        }
        if let Some(reason) = &*self.store_failure.read() {
            return Err(NotReady::StoreRejectsWrites(reason.clone()));
        }
        match (self.region(), is_set(&self.has_started), &view.state.playbook) {
            // A rolling restart must not stop the next node before this one can take its shards.
            (Some(_), ..) if view.is_joining() => Err(NotReady::Joining),
            (Some(_), ..) if self.fence.has_given_way() => Err(NotReady::PlaybookBehind),
            (Some(_), ..) => Ok(()),
            (None, false, _) => Err(NotReady::Starting),
            (None, true, playbook_id) => Err(match self.playbook_failure() {
                Some(failure) => NotReady::PlaybookFailed(failure),
                None => playbook_id.clone().map_or(NotReady::NoPlaybook, NotReady::PlaybookPending),
            }),
        }
    }

    /// Fails until the node has loaded its playbook, or knows that there is none.
    pub fn check_loaded(&self) -> Result<(), NotReady> {
        let started_without_playbook = || {
            self.has_started.load(Ordering::Acquire)
                && self.ownership.view().state.playbook.is_none()
                && self.playbook_failure.read().is_none()
        };
        let has_playbook = self.region.read().is_some();
        if has_playbook || started_without_playbook() { Ok(()) } else { self.check_ready() }
    }

    pub fn playbook_health(&self) -> PlaybookHealth {
        if self.check_loaded().is_err() {
            PlaybookHealth::Loading
        } else if self.fence.is_behind() {
            PlaybookHealth::Behind
        } else {
            PlaybookHealth::Current
        }
    }

    /// Marks startup as complete, so that a missing playbook no longer means that it is still loading.
    pub fn mark_started(&self) {
        self.has_started.store(true, Ordering::Release);
    }

    /// From now on this node is ready only while its cluster confirms its lease.
    pub fn require_lease(&self) {
        self.needs_lease.store(true, Ordering::Release);
    }

    /// Whether this node may act as an owner at this moment.
    pub fn holds_lease(&self) -> bool {
        self.ownership.lease().is_valid_at(self.uptime.ms())
    }

    /// What the heartbeats say about the store. A single failed one does not change it.
    pub fn store_health(&self) -> StoreHealth {
        *self.store_health.read()
    }

    /// Records the result of the heartbeats. Calls still go to the store, whatever it is.
    pub fn set_store_health(&self, health: StoreHealth) {
        *self.store_health.write() = health;
    }

    /// Like [`Self::set_store_health`], for a caller that does not know the cause of a failure.
    pub fn set_store_reachable(&self, is_reachable: bool) {
        self.set_store_health(if is_reachable { StoreHealth::Healthy } else { StoreHealth::Failing });
    }

    pub fn record_heartbeat_time(&self, time: Duration) {
        let mut times = self.heartbeat_times.write();
        times.rotate_right(1);
        times[0] = time;
    }

    /// The time of the fastest recent heartbeat, so that a single slow one does not count.
    pub fn store_latency(&self) -> Duration {
        self.heartbeat_times.read().iter().copied().min().unwrap_or_default()
    }

    /// How this node's clock compares with the other members'.
    pub fn clock_status(&self) -> ClockStatus {
        self.ownership.lease().clock_status()
    }

    /// Records that another node has claimed the shards. This is permanent.
    pub fn mark_claim_lost(&self) {
        self.has_lost_claim.store(true, Ordering::Release);
    }

    /// The monotonic clock used for cluster timing, in milliseconds.
    pub fn uptime_ms(&self) -> u64 {
        self.uptime.ms()
    }

    /// Sets or clears the reason that the store rejects writes. This affects readiness only.
    pub fn set_store_failure(&self, reason: Option<String>) {
        *self.store_failure.write() = reason;
    }

    /// This node's view of the cluster.
    pub fn ownership(&self) -> &cluster::Handle {
        &self.ownership
    }

    /// The number of values rejected per tag on this node since startup.
    pub fn refused_values(&self) -> HashMap<TagNumber, u64> {
        self.region().map(|local| local.region.refused_values().counts()).unwrap_or_default()
    }

    /// Counts tag values that were rejected before they reached a customer.
    pub fn record_refused_values(&self, tag: &str, count: u64) {
        if let Some(local) = self.region()
            && let Some(tag) = local.playbook.current().playbook.tag(tag)
        {
            local.region.refused_values().record(tag.number, count);
        }
    }

    /// Checks the stored time of something that has happened against the clock. Has no effect before the first playbook.
    pub fn observe_stored_time(&self, stored_at: Timestamp, now: Timestamp) {
        if let Some(local) = self.region() {
            local.region.future_dates().observe(stored_at, now);
        }
    }

    /// The latest future date that this node has recently found in stored data.
    pub fn future_date(&self, now: Timestamp) -> Option<Timestamp> {
        self.region()?.region.future_dates().latest(now)
    }

    /// Statistics on the customers in memory.
    pub fn residency(&self) -> ResidentCounts {
        self.region().map(|local| local.region.residency()).unwrap_or_default()
    }

    /// The recent calls and turn time of each shard on this node.
    pub fn load(&self) -> NodeLoad {
        self.region().map(|local| local.region.load()).unwrap_or_default()
    }

    /// See [`Region::timers_fired_until`].
    pub(crate) fn timers_fired_until(&self, placement: &Placement) -> Timestamp {
        self.region().map_or(Timestamp::MIN, |local| local.region.timers_fired_until(placement))
    }

    /// Marks the node as not ready ahead of shutdown. Calls are still served.
    pub fn announce_stop(&self) {
        self.is_leaving.store(true, Ordering::Release);
    }

    /// For a cluster-wide shutdown: calls whose owner is gone fail immediately, since no successor will appear.
    pub fn stop_waiting_for_owners(&self) {
        self.fails_fast.store(true, Ordering::Release);
    }

    /// Whether calls to an unreachable owner fail without retries.
    pub fn fails_fast(&self) -> bool {
        self.fails_fast.load(Ordering::Acquire)
    }

    /// Refuses every call from now on.
    pub fn refuse_calls(&self) {
        self.refuses_calls.store(true, Ordering::Release);
    }

    /// Whether calls are rejected because the node is stopping.
    pub fn refuses_calls(&self) -> bool {
        self.refuses_calls.load(Ordering::Acquire)
    }

    /// Decides from whatever this node can read by `deadline`, without a customer turn. Also returns the resolved id, since `customer` may
    /// be an alias. Returns `None` before the first playbook, and an error where a turn would fail too.
    pub async fn decide_without_turn(
        &self,
        customer: &CustomerId,
        request: &DecisionRequest,
        deadline: Instant,
    ) -> Option<Result<(CustomerId, Decision), CommandError>> {
        let local = self.region()?;
        Some(local.region.decide_without_turn(customer, request, deadline).await)
    }

    /// Waits up to `timeout_ms` for the turns in flight. Returns how many remain.
    pub async fn drain(&self, timeout_ms: u64) -> u64 {
        match self.region() {
            Some(local) => local.region.drain(timeout_ms).await,
            None => 0,
        }
    }

    /// Returns the region if this node accepts calls.
    pub(super) fn require_region(&self) -> Result<Arc<LocalRegion>, CallError> {
        if self.refuses_calls() {
            return Err(CallError::Stopping);
        }
        self.region().ok_or_else(|| self.missing_playbook_error())
    }

    fn missing_playbook_error(&self) -> CallError {
        match self.check_ready() {
            Err(reason) => reason.call_error(),
            // The first playbook was activated in the meantime.
            Ok(()) => CallError::Starting,
        }
    }

    fn region(&self) -> Option<Arc<LocalRegion>> {
        self.region.read().clone()
    }
}

/// Checks that the node is a member of its cluster.
pub fn check_membership(view: &View) -> Result<(), NotReady> {
    let node = &view.node;
    match &view.join_state {
        JoinState::Member => Ok(()),
        JoinState::Refused(refusal) => Err(NotReady::Refused(refusal.clone())),
        JoinState::Stopped(reason) => Err(NotReady::Ended(reason.clone())),
        JoinState::Joining => Err(match view.state.members.get(node).map(|member| member.phase) {
            Some(Phase::Left) => NotReady::Refused(Refusal::Removed { node: node.clone() }),
            _ if view.reachability.down.is_empty() || view.reachability.has_majority => NotReady::Joining,
            _ => NotReady::JoiningWithoutMajority(down_voter_names(view)),
        }),
    }
}

fn down_voter_names(view: &View) -> String {
    let is_voter = |node: &&cluster::NodeId| {
        view.state.members.get(node).is_some_and(|member| view.state.voters.contains(&member.peer))
    };
    let names: Vec<&str> =
        view.reachability.down.keys().filter(is_voter).map(cluster::NodeId::as_str).collect();
    names.join(", ")
}
