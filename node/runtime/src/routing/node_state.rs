//! This node's state: the active playbook, holds, readiness and shutdown.

use super::local::LocalRegion;
use super::readiness::NotReady;
use crate::call_error::CallError;
use actors::serving::options::Uptime;
use actors::serving::region::{Region, Residency};
use cluster::membership::Phase;
use cluster::state::Refusal;
use cluster::view::{Standing, View};
use engine::decision::Decision;
use learning::active::{ActivePlaybook, PlaybookState};
use learning::scoring_time::SCORING_MAX;
use learning::tiers::TierFault;
use learning::{EvidenceTable, InteractionTable};
use parking_lot::RwLock;
use playbook::TagNumber;
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::hold::Holds;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::time::Instant;
use tracing::warn;

/// Starts the region when the first playbook comes into force. Runs on a thread with an actix system.
pub type StartRegion = Box<dyn Fn(ActivePlaybook) -> Region + Send + Sync>;

/// The state of this node. Customers are served from the first playbook on, until
/// [`NodeState::refuse_calls`].
pub struct NodeState {
    ownership: cluster::Handle,
    uptime: Uptime,
    start_region: StartRegion,
    region: RwLock<Option<Arc<LocalRegion>>>,
    holds: RwLock<Arc<Holds>>,
    has_started: AtomicBool,
    needs_lease: AtomicBool,
    store_answers: AtomicBool,
    has_lost_claim: AtomicBool,
    /// Why the store takes no writes; `None`: it does.
    store_failure: RwLock<Option<String>>,
    playbook_failure: RwLock<Option<String>>,
    is_leaving: AtomicBool,
    waits_for_no_owner: AtomicBool,
    refuses_calls: AtomicBool,
}

impl NodeState {
    /// A node without a playbook. `uptime` is the clock of this node's lease.
    pub fn new(ownership: cluster::Handle, uptime: Uptime, start_region: StartRegion) -> Self {
        NodeState {
            ownership,
            uptime,
            start_region,
            region: RwLock::new(None),
            holds: RwLock::default(),
            has_started: AtomicBool::new(false),
            needs_lease: AtomicBool::new(false),
            store_answers: AtomicBool::new(true),
            has_lost_claim: AtomicBool::new(false),
            store_failure: RwLock::default(),
            playbook_failure: RwLock::default(),
            is_leaving: AtomicBool::new(false),
            waits_for_no_owner: AtomicBool::new(false),
            refuses_calls: AtomicBool::new(false),
        }
    }

    /// Activates a playbook from the next turn on. The first activation lets the node serve customers.
    pub fn activate_playbook(&self, next: PlaybookState) {
        let is_new = self.playbook().is_none_or(|before| before.playbook.id != next.playbook.id);
        for found in next.playbook.unknown_name_warnings.iter().filter(|_| is_new) {
            warn!(playbook = %next.playbook.id, rule = found.message, fix = found.fix, "a rule may protect nobody");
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

    /// Stops and releases sending: for turns from the next one on, and for what is about to leave.
    pub fn hold(&self, holds: Arc<Holds>) {
        *self.holds.write() = Arc::clone(&holds);
        if let Some(local) = self.region() {
            local.playbook.set_holds(holds);
        }
    }

    /// Which sending is stopped.
    pub fn holds(&self) -> Arc<Holds> {
        Arc::clone(&self.holds.read())
    }

    /// Has decisions go by a table of interactions, from the next turn on.
    pub fn teach(&self, table: &Arc<InteractionTable>) {
        if let Some(local) = self.region() {
            local.playbook.set_models(table, SCORING_MAX);
        }
    }

    /// Falls back to the first model tier from the next turn on, because the learned models are unusable.
    pub fn fail_learned(&self, fault: TierFault) {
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
        self.playbook().ok_or_else(|| self.why_without_playbook())
    }

    /// Has decisions go by a table of outcome counts, from the next turn on.
    pub fn learn(&self, table: &Arc<EvidenceTable>) {
        if let Some(local) = self.region() {
            local.playbook.set_evidence(table);
        }
    }

    /// Checks that customers are served. Reports the most fundamental problem first: a node outside its cluster needs no playbook
    /// yet.
    pub fn check_ready(&self) -> Result<(), NotReady> {
        let is = |flag: &AtomicBool| flag.load(Ordering::Acquire);
        if is(&self.is_leaving) || self.refuses_calls() {
            return Err(NotReady::Stopping);
        }
        let view = self.ownership.view();
        check_standing(&view)?;
        if is(&self.has_lost_claim) {
            return Err(NotReady::ClaimLost);
        }
        if is(&self.needs_lease) && !self.holds_lease() {
            return Err(match view.reach.has_majority {
                true => NotReady::WithoutLeader,
                false => NotReady::CutOff(names_of_those_down(&view)),
            });
        }
        if !is(&self.store_answers) {
            return Err(NotReady::StoreUnavailable);
        }
        if let Some(why) = &*self.store_failure.read() {
            return Err(NotReady::StoreTakesNoWrites(why.clone()));
        }
        match (self.region(), is(&self.has_started), &view.state.playbook) {
            (Some(_), ..) => Ok(()),
            (None, false, _) => Err(NotReady::Starting),
            (None, true, agreed) => Err(match self.playbook_failure() {
                Some(failure) => NotReady::PlaybookFailed(failure),
                None => agreed.clone().map_or(NotReady::NoPlaybook, NotReady::PlaybookPending),
            }),
        }
    }

    /// Fails until the node has loaded its playbook, or knows that there is none.
    pub fn check_loaded(&self) -> Result<(), NotReady> {
        let has_none = || {
            self.has_started.load(Ordering::Acquire)
                && self.ownership.view().state.playbook.is_none()
                && self.playbook_failure.read().is_none()
        };
        let has_one = self.region.read().is_some();
        if has_one || has_none() { Ok(()) } else { self.check_ready() }
    }

    /// The start is over: a node without a playbook has none.
    pub fn note_started(&self) {
        self.has_started.store(true, Ordering::Release);
    }

    /// From now on this node is ready only while its cluster confirms its lease.
    pub fn require_lease(&self) {
        self.needs_lease.store(true, Ordering::Release);
    }

    /// Whether this node may act as an owner at this moment.
    pub fn holds_lease(&self) -> bool {
        self.ownership.lease().held_at(self.uptime.ms())
    }

    /// Notes whether the store answers. Calls are let through either way: the store answers or fails each of
    /// them.
    pub fn note_store(&self, answers: bool) {
        self.store_answers.store(answers, Ordering::Release);
    }

    /// Another node has claimed the shards, for good.
    pub fn note_lost_claim(&self) {
        self.has_lost_claim.store(true, Ordering::Release);
    }

    /// The clock by which this node sees its cluster, in milliseconds.
    pub fn uptime_ms(&self) -> u64 {
        self.uptime.ms()
    }

    /// Notes why the store takes no writes; `None`: it does. Calls are let through either way, as above.
    pub fn set_store_failure(&self, why: Option<String>) {
        *self.store_failure.write() = why;
    }

    /// This node's view of the cluster.
    pub fn ownership(&self) -> &cluster::Handle {
        &self.ownership
    }

    /// How many values each tag has refused here since the start.
    pub fn refused_values(&self) -> HashMap<TagNumber, u64> {
        self.region().map(|local| local.region.refused_values().counts()).unwrap_or_default()
    }

    /// Counts values of a tag that were refused before they came to a customer.
    pub fn note_refused(&self, tag: &str, count: u64) {
        if let Some(local) = self.region()
            && let Some(tag) = local.playbook.current().playbook.tag(tag)
        {
            local.region.refused_values().record(tag.number, count);
        }
    }

    /// What is in memory.
    pub fn residency(&self) -> Residency {
        self.region().map(|local| local.region.residency()).unwrap_or_default()
    }

    /// Says that this node is about to stop: it is not ready any more, and serves calls all the same.
    pub fn announce_stop(&self) {
        self.is_leaving.store(true, Ordering::Release);
    }

    /// For a cluster-wide shutdown: calls whose owner is gone fail immediately, since no successor will appear.
    pub fn stop_waiting_for_owners(&self) {
        self.waits_for_no_owner.store(true, Ordering::Release);
    }

    /// Whether calls for shards whose owner can't be asked are refused at once.
    pub fn waits_for_no_owner(&self) -> bool {
        self.waits_for_no_owner.load(Ordering::Acquire)
    }

    /// Refuses every call from now on.
    pub fn refuse_calls(&self) {
        self.refuses_calls.store(true, Ordering::Release);
    }

    /// Whether calls are refused because the node stops.
    pub fn refuses_calls(&self) -> bool {
        self.refuses_calls.load(Ordering::Acquire)
    }

    /// A decision by what this node can read until a moment, without the customer's turn; `None` before the first playbook. Names the
    /// customer, whose alias may have been asked about. An error is what a turn would refuse as well.
    pub async fn decide_without_turn(
        &self,
        asked: &CustomerId,
        question: &DecisionRequest,
        until: Instant,
    ) -> Option<Result<(CustomerId, Decision), CommandError>> {
        let local = self.region()?;
        Some(local.region.decide_without_turn(asked, question, until).await)
    }

    /// Waits up to `patience_ms` for the turns in flight. Returns how many remain.
    pub async fn drain(&self, patience_ms: u64) -> u64 {
        match self.region() {
            Some(local) => local.region.drain(patience_ms).await,
            None => 0,
        }
    }

    /// The region, as long as this node takes calls.
    pub(super) fn open_region(&self) -> Result<Arc<LocalRegion>, CallError> {
        if self.refuses_calls() {
            return Err(CallError::Stopping);
        }
        self.region().ok_or_else(|| self.why_without_playbook())
    }

    fn why_without_playbook(&self) -> CallError {
        match self.check_ready() {
            Err(why) => why.call_error(),
            // The first playbook has just come into force.
            Ok(()) => CallError::Starting,
        }
    }

    fn region(&self) -> Option<Arc<LocalRegion>> {
        self.region.read().clone()
    }
}

/// Whether the node belongs to its cluster.
pub fn check_standing(view: &View) -> Result<(), NotReady> {
    let node = &view.of;
    match &view.standing {
        Standing::Member => Ok(()),
        Standing::Refused(refusal) => Err(NotReady::Refused(refusal.clone())),
        Standing::Over(why) => Err(NotReady::Ended(why.clone())),
        Standing::Joining => Err(match view.state.members.get(node).map(|member| member.phase) {
            Some(Phase::Left) => NotReady::Refused(Refusal::Removed { node: node.clone() }),
            _ if view.reach.down.is_empty() || view.reach.has_majority => NotReady::Joining,
            _ => NotReady::JoiningWithoutMajority(names_of_those_down(view)),
        }),
    }
}

fn names_of_those_down(view: &View) -> String {
    let voters = |node: &&cluster::NodeId| {
        view.state.members.get(node).is_some_and(|member| view.state.voters.contains(&member.peer))
    };
    let names: Vec<&str> = view.reach.down.keys().filter(voters).map(cluster::NodeId::as_str).collect();
    names.join(", ")
}
