//! Keeps a node that has not activated the cluster's playbook yet from giving results of the previous one.
//!
//! Activations are numbered in the replicated state. `None` is the time before the first of `ClusterVersion::V4`, and fences nothing.

use crate::call_error::CallError;
use crate::peer::frame::PeerCall;
use actors::serving::creation::Creation;
use engine::turn::Command;
use learning::active::ActivePlaybook;
use parking_lot::Mutex;
use playbook::Playbook;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long calls are held back. By then the leader has evicted this node if it can; otherwise the old playbook is better than none.
const HOLD_MAX: Duration = Duration::from_secs(6);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

pub struct ActivationFence {
    cluster: cluster::Handle,
    /// The activation in effect on this node, or 0.
    active: AtomicU64,
    /// When a call was first held back.
    holding_since: Mutex<Option<Instant>>,
}

impl ActivationFence {
    pub(super) fn new(cluster: cluster::Handle) -> ActivationFence {
        ActivationFence { cluster, active: AtomicU64::new(0), holding_since: Mutex::default() }
    }

    /// The latest activation that this node knows of.
    pub fn agreed(&self) -> Option<u64> {
        self.cluster.view().state.activation
    }

    pub fn is_behind(&self) -> bool {
        self.lacks(self.agreed())
    }

    /// Call it once turns use the activation's playbook.
    pub fn advance_to(&self, activation: Option<u64>) {
        let mut holding_since = self.holding_since.lock();
        self.active.fetch_max(activation.unwrap_or(0), Ordering::AcqRel);
        *holding_since = None;
    }

    /// Whether this node is behind, and has left its shards to the others.
    pub fn has_given_way(&self) -> bool {
        self.is_behind() && self.cluster.view().state.members.is_evicted(self.cluster.node())
    }

    /// Whether an inbound call has to wait, if its sender knew of the activation `required`.
    pub fn holds_back(&self, required: Option<u64>) -> bool {
        let required = required.max(self.agreed());
        if !self.lacks(required) {
            return false;
        }

        // Checked again under the lock, so that no time is left over for the next activation.
        let mut since = self.holding_since.lock();
        self.lacks(required)
            && (since.get_or_insert_with(Instant::now).elapsed() < HOLD_MAX || self.has_given_way())
    }

    /// Waits until a request may read this node's playbook.
    pub async fn wait(&self, timeout: Duration) -> Result<(), CallError> {
        let deadline = Instant::now() + timeout;
        while self.holds_back(None) {
            if Instant::now() >= deadline {
                return Err(CallError::Activating);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Checks a call before its turn. The router retries it, perhaps with a new owner.
    pub(super) fn check(
        &self,
        call: &PeerCall,
        required: Option<u64>,
        playbook: &ActivePlaybook,
    ) -> Result<(), CallError> {
        if !self.lacks(required.max(self.agreed())) {
            return Ok(());
        }

        let is_from_scan = call.creation == Creation::Never;
        let must_wait = is_from_scan
            || !never_waits(&call.command) && self.holds_back(required)
            || has_unknown_event(&call.command, &playbook.current().playbook);
        if must_wait { Err(CallError::Activating) } else { Ok(()) }
    }

    fn lacks(&self, activation: Option<u64>) -> bool {
        activation > Some(self.active.load(Ordering::Acquire))
    }
}

/// The next playbook may declare its type, and a refusal would be final.
fn has_unknown_event(command: &Command, playbook: &Playbook) -> bool {
    let (Command::Events(events) | Command::ImportHistory(events, _)) = command else { return false };
    events.iter().any(|event| !playbook.events.contains_key(event.kind.as_str()))
}

/// Opt-outs and erasures, the view that some of them begin with, and the delivery of what is already decided.
fn never_waits(command: &Command) -> bool {
    use Command::{ClaimAttempt, Clearance, Dispatched, Relay, View};
    command.may_protect_privacy()
        || matches!(command, View | Relay(..) | Clearance(_) | ClaimAttempt(_) | Dispatched(_))
}
