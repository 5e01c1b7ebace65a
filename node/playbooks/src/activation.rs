//! Activates a playbook: commits the choice, records it in the store, and switches this node over.
//!
//! On a standalone node the store's record is the commit. In a cluster the members commit, and the store only keeps the history:
//! members use its record only until the cluster has named its first playbook. A rejected activation is therefore recorded
//! nowhere and can't take effect later.

use super::compiling::check_build;
use super::editions::written_id;
use super::phases::with_playbook;
use super::{PlaybookError, Playbooks, ScheduledPlaybook};
use cluster::command::Ask;
use cluster::state::Refusal;
use cluster::view::Standing;
use learning::EvidenceTable;
use learning::active::PlaybookState;
use node_runtime::routing::NodeState;
use node_runtime::routing::cluster_change::change_cluster;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use storage::{Activation, StoreError};
use tracing::warn;

/// Maximum attempts under concurrent changes.
const TRIES_MAX: usize = 10;

impl Playbooks {
    /// Activates a stored playbook across the cluster. It is active on this node on return. `scheduled` is its schedule entry, if
    /// any.
    ///
    /// # Errors
    /// After [`PlaybookError::Unsettled`] it may be or become active; retry to resolve. After any other error this call never
    /// activates it.
    pub async fn activate(
        &self,
        id: &str,
        node: &NodeState,
        scheduled: Option<&ScheduledPlaybook>,
    ) -> Result<(), PlaybookError> {
        let _one_at_a_time = self.changing.lock().await;
        let id = written_id(id);
        let next = self.by_id(id).await?;
        check_build(&next)?;
        self.check_destinations(&next, Arc::default()).await?;
        if self.store.playbook(id).await?.is_none() {
            self.store.put_playbook(self.chunked_row(id).await?).await?;
        }
        let whole = self.with_catalogue(id).await?;
        let active = node.playbook().map(|active| active.playbook);
        if node.ownership().decides_alone() {
            if !node.holds_lease() {
                let detail = "it has not confirmed this node's shard ownership for too long";
                return Err(StoreError::Unavailable(detail.into()).into());
            }
            self.archive.record_change(active.as_ref(), &whole).await?;
            let phases = self.checkpoint_phases(active.as_deref()).await?;
            let checked = async |noted: &[Activation]| {
                let last = noted.last().map(|last| last.playbook_id.as_str());
                self.check_succession(last, &next, noted, scheduled).await.map(|()| Some(id.to_owned()))
            };
            let noted = self.note(checked).await?;
            let at = noted.last().map_or_else(|| (self.clock)(), |last| Timestamp::from_ms(last.at_ms));
            let phases = with_playbook(phases, &whole, at);
            node.activate_playbook(PlaybookState {
                phases,
                ..PlaybookState::new(whole, self.learning_since(&noted))
            });
            return Ok(());
        }
        self.archive.record_change(active.as_ref(), &whole).await?;
        self.checkpoint_phases(active.as_deref()).await?;
        self.agree(&next, node.ownership(), scheduled).await?;
        // Committed. The job that follows the cluster repairs any failure from here on.
        if let Err(error) = self.note_agreed(node.ownership()).await {
            warn!(playbook = id, %error, "could not record the playbook's activation yet");
        }
        if let Err(error) = self.go_by_agreed(node).await {
            warn!(playbook = id, %error, "could not activate the playbook of the cluster yet");
        }
        Ok(())
    }

    /// Activates the playbook that the cluster has agreed on.
    ///
    /// # Errors
    /// [`PlaybookError::Unknown`], [`PlaybookError::Store`], [`PlaybookError::Unreadable`], and cluster errors until the first
    /// playbook is recorded.
    pub async fn follow_cluster(&self, node: &NodeState) -> Result<(), PlaybookError> {
        let _one_at_a_time = self.changing.lock().await;
        self.go_by_agreed(node).await
    }

    /// Makes `id` the first playbook, unless another was ever active.
    pub async fn begin_with(&self, id: &str, cluster: &cluster::Handle) -> Result<(), PlaybookError> {
        if cluster.decides_alone() {
            let if_first = async |noted: &[Activation]| Ok(noted.is_empty().then(|| id.to_owned()));
            return self.note(if_first).await.map(drop);
        }
        if cluster.view().state.playbook.is_some() {
            return Ok(());
        }
        for _ in 0..TRIES_MAX {
            let state = confirmed_state(cluster).await?;
            if state.playbook.is_some() {
                return self.note_agreed(cluster).await.map(drop);
            }
            // Refused when another was named since: the next round sees it.
            let seen = Some(state.version);
            match change_cluster(cluster, Ask::SetPlaybook { id: id.to_owned() }, seen).await {
                Ok(_) | Err(Refusal::Outdated { .. }) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(Refusal::Overloaded.into())
    }

    /// The playbook that was decided on last: by the cluster, or by what is noted where no cluster has named
    /// one. `None` before the first.
    pub async fn last_decided(&self, cluster: &cluster::Handle) -> Result<Option<String>, PlaybookError> {
        match cluster.view().state.playbook.clone() {
            Some(agreed) => Ok(Some(agreed)),
            None => Ok(self.store.activations().await?.pop().map(|last| last.playbook_id)),
        }
    }

    /// Goes on after a start with the playbook that was decided on last, and with what was learned before.
    /// Gives its id; `None`: there never was one.
    pub async fn resume(
        &self,
        node: &NodeState,
        evidence: Option<Arc<EvidenceTable>>,
    ) -> Result<Option<String>, PlaybookError> {
        let _one_at_a_time = self.changing.lock().await;
        let Some(id) = self.last_decided(node.ownership()).await? else { return Ok(None) };
        let noted = self.store.activations().await?;
        let mut active = PlaybookState::new(self.with_catalogue(&id).await?, self.learning_since(&noted));
        active.phases = self.phases(&active.playbook, &noted).await?;
        node.activate_playbook(match evidence {
            Some(evidence) => active.with_evidence(evidence),
            None => active,
        });
        Ok(Some(id))
    }

    /// Notes in the store what the members have agreed on, unless it is the last that was noted. Gives all
    /// notes.
    pub async fn note_agreed(&self, cluster: &cluster::Handle) -> Result<Vec<Activation>, PlaybookError> {
        self.note(async |noted| {
            let seen = cluster.view().state.playbook.clone();
            if seen.is_none() || seen.as_ref() == noted.last().map(|last| &last.playbook_id) {
                return Ok(None);
            }
            // Asked after the notes were read: whatever was agreed and noted later refuses this note.
            Ok(confirmed_state(cluster).await?.playbook.clone())
        })
        .await
    }

    async fn go_by_agreed(&self, node: &NodeState) -> Result<(), PlaybookError> {
        // Read first, so that it holds no later activation than the agreed one.
        let mut noted = self.store.activations().await?;
        let Some(agreed) = node.ownership().view().state.playbook.clone() else { return Ok(()) };
        let playbook = self.with_catalogue(&agreed).await?;
        if noted.is_empty() {
            // All nodes count what they have learned from the same moment.
            noted = self.note_agreed(node.ownership()).await?;
        }
        let phases = self.phases(&playbook, &noted).await?;
        node.activate_playbook(PlaybookState {
            phases,
            ..PlaybookState::new(playbook, self.learning_since(&noted))
        });
        Ok(())
    }

    /// Has the members agree on a playbook that may follow the one before it.
    async fn agree(
        &self,
        next: &Playbook,
        cluster: &cluster::Handle,
        scheduled: Option<&ScheduledPlaybook>,
    ) -> Result<(), PlaybookError> {
        for _ in 0..TRIES_MAX {
            // Without a majority nothing is proposed: a proposal could be agreed on when the others are back.
            let state = match confirmed_state(cluster).await {
                Err(PlaybookError::Refused(_)) if cluster.standing() != Standing::Member => {
                    return Err(PlaybookError::NotAdmitted);
                }
                state => state?,
            };
            let noted = self.store.activations().await?;
            self.check_succession(state.playbook.as_deref(), next, &noted, scheduled).await?;
            let change = Ask::SetPlaybook { id: next.id.to_string() };
            match change_cluster(cluster, change, Some(state.version)).await {
                Ok(_) => return Ok(()),
                Err(Refusal::Outdated { .. }) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(Refusal::Overloaded.into())
    }

    /// Notes the playbook that `decide` names in view of all notes so far; `None`, or the last one again:
    /// nothing. Gives all notes.
    async fn note(
        &self,
        decide: impl AsyncFn(&[Activation]) -> Result<Option<String>, PlaybookError>,
    ) -> Result<Vec<Activation>, PlaybookError> {
        let mut unheard = None;
        for _ in 0..TRIES_MAX {
            let tried = async {
                let mut noted = self.store.activations().await?;
                let last = noted.last().map(|last| last.playbook_id.clone());
                if let Some(playbook_id) = decide(&noted).await?.filter(|id| last.as_ref() != Some(id)) {
                    let next = Activation { playbook_id, at_ms: (self.clock)().ms() };
                    self.store.activate(next.clone(), noted.len() as u64).await?;
                    noted.push(next);
                }
                Ok(noted)
            };
            match (tried.await, unheard.take()) {
                (Ok(noted), _) => return Ok(noted),
                // Others have noted something, or the try before this one did.
                (Err(PlaybookError::Store(StoreError::Conflict { .. })), before) => unheard = before,
                // Retry to learn from the store whether the write was applied.
                (Err(PlaybookError::Store(StoreError::MaybeApplied(why))), None) => unheard = Some(why),
                (Err(_), Some(why)) => return Err(PlaybookError::Unsettled(why)),
                (Err(error), None) => return Err(error),
            }
        }
        Err(StoreError::Unavailable("other nodes are activating playbooks concurrently".into()).into())
    }

    pub(super) fn learning_since(&self, noted: &[Activation]) -> Timestamp {
        noted.first().map_or_else(|| (self.clock)(), |first| Timestamp::from_ms(first.at_ms))
    }
}

/// What a majority has agreed on by now. Changes nothing, so a refusal is one for certain.
async fn confirmed_state(cluster: &cluster::Handle) -> Result<Arc<cluster::state::State>, PlaybookError> {
    match change_cluster(cluster, Ask::Confirm, None).await {
        Ok(_) => Ok(Arc::clone(&cluster.view().state)),
        Err(Refusal::Unconfirmed) => Err(PlaybookError::Refused(Refusal::NoLeader)),
        Err(refusal) => Err(PlaybookError::Refused(refusal)),
    }
}

impl From<Refusal> for PlaybookError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Unconfirmed => PlaybookError::Unsettled("the cluster did not answer in time".into()),
            refusal => PlaybookError::Refused(refusal),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::serving::options::Clock;
    use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
    use storage::faulty::{Fault, Faulty, Operation};
    use storage::{Memory, PlaybookRow, PlaybookStore};

    fn alone() -> Handle {
        let (node, shards) =
            (NodeId::new("n1").expect("a name"), ShardCount::new(4).expect("a power of two"));
        Handle::new(node.clone(), Placement::all_on(&node, Epoch(1), shards), Lease::unshared())
    }

    /// What a node that serves alone answers when its store fails like this, and which playbooks are noted then.
    async fn begin(faults: &[(Operation, Fault)]) -> (Result<(), PlaybookError>, Vec<String>) {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let row = PlaybookRow { id: "p1".into(), stored_at_ms: 0, body: Arc::new([]) };
        store.put_playbook(row).await.expect("stored");
        for (operation, fault) in faults {
            store.queue(*operation, fault.clone());
        }
        let clock: Clock = Arc::new(|| Timestamp::from_ms(0));
        let answer = Playbooks::new(Arc::clone(&store) as _, clock).begin_with("p1", &alone()).await;
        store.heal();
        let noted = store.activations().await.expect("read");
        (answer, noted.into_iter().map(|one| one.playbook_id).collect())
    }

    #[actix_web::test]
    async fn an_answer_says_what_is_noted_or_that_nobody_knows() {
        let down = || Fault::FailBefore(StoreError::Unavailable("down".into()));
        let (read, write) = (Operation::Activations, Operation::Activate);
        for unheard in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            let (answer, noted) = begin(&[(write, unheard.clone())]).await;
            assert!(
                answer.is_ok() && noted == ["p1"],
                "{unheard:?}: the store is asked: {answer:?} {noted:?}"
            );
            let (answer, _) = begin(&[(write, unheard.clone()), (read, Fault::Pass), (read, down())]).await;
            assert!(matches!(answer, Err(PlaybookError::Unsettled(_))), "{unheard:?}: {answer:?}");
        }
        let (answer, noted) = begin(&[(write, down())]).await;
        assert!(matches!(answer, Err(PlaybookError::Store(_))) && noted.is_empty(), "{answer:?} {noted:?}");
    }
}
