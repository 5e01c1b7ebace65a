//! Activates a playbook: commits the choice, records it in the store, and switches this node over.
//!
//! On a standalone node the store's record is the commit. In a cluster the members commit, and the store only keeps the history:
//! members use its record only until the cluster has named its first playbook. A rejected activation is therefore recorded
//! nowhere and can't take effect later.

use crate::publishing::approvals::ChangeId;
use crate::publishing::members;
use crate::publishing::phases::with_playbook;
use crate::publishing::publications::PublicationRecord;
use crate::publishing::rollback::Intent;
use crate::versions::build_features::check_build;
use crate::versions::catalogue_versions::authored_id;
use crate::{PlaybookError, Playbooks, ScheduledPlaybook};
use cluster::command::OperatorRequest;
use cluster::state::Refusal;
use cluster::view::JoinState;
use learning::OutcomeCountsTable;
use learning::active::PlaybookState;
use node_runtime::routing::cluster_change::change_cluster;
use node_runtime::routing::{NodeState, Router};
use playbook::{Name, Playbook, Timestamp};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use storage::{Activation, StoreError};
use tracing::warn;

/// Maximum attempts under concurrent changes.
const ATTEMPTS_MAX: usize = 10;

/// Why a playbook is activated, and by whom.
pub struct ActivationRequest<'a> {
    pub change: Change<'a>,
    /// `None` for an anonymous caller, and for the node itself.
    pub by: Option<Name>,
    /// The schedule's entry, unless it is that of a draft.
    pub scheduled: Option<&'a ScheduledPlaybook>,
}

#[derive(Clone, Copy)]
pub enum Change<'a> {
    /// A return to a version that is or was active. It needs no approval.
    Rollback {
        /// It is refused if another version than this is active.
        replaces: Option<&'a str>,
    },
    Submitted(ChangeId<'a>),
}

/// The playbook that has become active.
pub struct Activated {
    pub id: String,
    /// The members that had not compiled it when it was committed.
    pub late_members: Vec<String>,
}

impl Playbooks {
    /// Activates a stored playbook across the cluster. On return, no ready node serves calls with the previous one.
    /// Unless it is an immediate rollback, it gets the active playbook's trees where those are newer, and then has another id.
    ///
    /// # Errors
    /// After [`PlaybookError::Unconfirmed`] it may be or become active; retry to resolve. After any other error this call never
    /// activates it.
    pub async fn activate(
        &self,
        id: &str,
        router: &Router,
        request: &ActivationRequest<'_>,
    ) -> Result<Activated, PlaybookError> {
        let cluster = router.node().ownership();
        let previous = self.last_committed(cluster).await?;
        let authored = self.by_id(authored_id(id)).await?;
        let is_rollback = matches!(request.change, Change::Rollback { .. });
        let (intent, next) = if is_rollback && request.scheduled.is_none() {
            (Intent::Rollback, Arc::clone(&authored))
        } else {
            let rollback_count = self.rollback_count(&*member_state(cluster).await?);
            let active = router.node().playbook().map(|active| active.playbook);
            let next = Box::pin(self.with_kept_trees(&authored, request.change, active.as_deref())).await?;
            (Intent::Publication { rollback_count, authored: &authored }, next)
        };

        let id = &*next.id;
        check_build(&next)?;
        self.check_destinations(&next, Arc::default()).await?;
        if self.store.playbook(id).await?.is_none() {
            crate::versions::stored::write(&*self.store, self.load_row(id).await?).await?;
        }

        let mut late_members = Vec::new();
        // A rollback waits for nobody. Nor does the first playbook, without which no node serves.
        let is_change = previous.as_deref() != Some(id);
        if router.peers().is_some() && previous.is_some() && is_change && !is_rollback {
            late_members = tokio::select! {
                compiled = members::compile_everywhere(router, id) => compiled?,
                cancelled = self.cancellation(id, intent, cluster) => return Err(cancelled),
            };
        }
        Box::pin(self.commit_and_switch(&next, router.node(), intent, request)).await?;
        if matches!(intent, Intent::Rollback) {
            self.cancel_due_entries(id).await;
        }
        // The active playbook may be scheduled to return, as after a promotion. Applying it again leaves that approval alone.
        if let Change::Submitted(change) = request.change
            && (is_change || request.scheduled.is_some())
            && let Err(error) = Box::pin(self.remove_submissions(cluster, |other| other == change)).await
        {
            warn!(playbook = id, %error, "could not remove the submission of a published playbook");
        }

        if !late_members.is_empty() {
            warn!(playbook = id, ?late_members, "activated a playbook that some members have not compiled");
        }
        members::wait_until_known(router).await;
        Ok(Activated { id: id.to_owned(), late_members })
    }

    async fn commit_and_switch(
        &self,
        next: &Playbook,
        node: &NodeState,
        intent: Intent<'_>,
        request: &ActivationRequest<'_>,
    ) -> Result<(), PlaybookError> {
        let _guard = self.change_lock.lock().await;
        let id = &*next.id;
        let with_catalogue = self.with_catalogue(id).await?;
        let active = node.playbook().map(|active| active.playbook);
        if node.ownership().is_standalone() {
            if !node.holds_lease() {
                let detail = "it has not confirmed this node's shard ownership for too long";
                return Err(StoreError::Unavailable(detail.into()).into());
            }
            self.check_not_cancelled(id, intent, &node.ownership().view().state)?;
            self.archive.record_change(active.as_ref(), &with_catalogue).await?;
            let phases = self.checkpoint_phases(active.as_deref()).await?;
            let check_and_choose = async |history: &[Activation]| {
                let last = history.last().map(|last| last.playbook_id.as_str());
                self.admit(last, next, history, intent, request).await.map(|()| Some(id.to_owned()))
            };
            let history = self.record_activation(check_and_choose).await?;
            self.own_rollback_count
                .fetch_add(u64::from(matches!(intent, Intent::Rollback)), Ordering::AcqRel);
            let at = history.last().map_or_else(|| (self.clock)(), |last| Timestamp::from_ms(last.at_ms));
            let phases = with_playbook(phases, &with_catalogue, at);
            node.activate_playbook(PlaybookState {
                phases,
                ..PlaybookState::new(with_catalogue, self.learning_since(&history))
            });
            return Ok(());
        }
        self.archive.record_change(active.as_ref(), &with_catalogue).await?;
        self.checkpoint_phases(active.as_deref()).await?;
        self.commit_in_cluster(next, node.ownership(), intent, request).await?;
        // Committed. The job that follows the cluster repairs any failure from here on.
        if let Err(error) = self.record_agreed(node.ownership()).await {
            warn!(playbook = id, %error, "could not record the playbook's activation yet");
        }
        if let Err(error) = self.activate_agreed(node).await {
            warn!(playbook = id, %error, "could not activate the playbook of the cluster yet");
        }
        Ok(())
    }

    /// Checks that `next` may succeed the active playbook, and records who publishes it.
    async fn admit(
        &self,
        active: Option<&str>,
        next: &Playbook,
        history: &[Activation],
        intent: Intent<'_>,
        request: &ActivationRequest<'_>,
    ) -> Result<(), PlaybookError> {
        let submission =
            self.check_succession(active, intent.checked(next, active), history, request).await?;
        if active == Some(&*next.id) {
            return Ok(());
        }

        let is_rollback = matches!(request.change, Change::Rollback { .. });
        let record = PublicationRecord { by: request.by.clone(), is_rollback, submission };
        match self.record_publication(&next.id, active, history, &record).await {
            Ok(()) => {}
            Err(error) if is_rollback => warn!(%error, "could not record who rolls back"),
            // Whatever has become of the record, nothing is activated.
            Err(error) => return Err(StoreError::Unavailable(error.to_string()).into()),
        }
        Ok(())
    }

    /// Activates the playbook that the cluster has agreed on.
    ///
    /// # Errors
    /// [`PlaybookError::Unknown`], [`PlaybookError::Store`], [`PlaybookError::Unreadable`], and cluster errors until the first
    /// playbook is recorded.
    pub async fn follow_cluster(&self, node: &NodeState) -> Result<(), PlaybookError> {
        let _guard = self.change_lock.lock().await;
        self.activate_agreed(node).await
    }

    /// Makes `id` the first playbook, unless another was ever active.
    pub async fn set_first_playbook(&self, id: &str, cluster: &cluster::Handle) -> Result<(), PlaybookError> {
        if cluster.is_standalone() {
            let if_first = async |history: &[Activation]| Ok(history.is_empty().then(|| id.to_owned()));
            return self.record_activation(if_first).await.map(drop);
        }
        if cluster.view().state.playbook.is_some() {
            return Ok(());
        }
        for _ in 0..ATTEMPTS_MAX {
            let state = confirmed_state(cluster).await?;
            if state.playbook.is_some() {
                return self.record_agreed(cluster).await.map(drop);
            }
            // Rejected if another playbook was set meanwhile, which the next iteration sees.
            let seen_version = Some(state.version);
            match change_cluster(cluster, OperatorRequest::SetPlaybook { id: id.to_owned() }, seen_version)
                .await
            {
                Ok(_) | Err(Refusal::Outdated { .. }) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(Refusal::Overloaded.into())
    }

    /// The id of the last committed playbook: the cluster's, or else the last in the store's history. `None` before the first.
    pub async fn last_committed(&self, cluster: &cluster::Handle) -> Result<Option<String>, PlaybookError> {
        match cluster.view().state.playbook.clone() {
            Some(agreed) => Ok(Some(agreed)),
            None => Ok(self.store.activations().await?.pop().map(|last| last.playbook_id)),
        }
    }

    /// Whether a playbook is or was active.
    pub async fn was_active(&self, id: &str, cluster: &cluster::Handle) -> Result<bool, PlaybookError> {
        let id = authored_id(id);
        Ok(cluster.view().state.playbook.as_deref() == Some(id)
            || self.store.activations().await?.iter().any(|earlier| earlier.playbook_id == id))
    }

    /// Restores the last committed playbook and its outcome counts at startup. Returns its id, or `None` if there never was one.
    pub async fn resume(
        &self,
        node: &NodeState,
        outcome_counts: Option<Arc<OutcomeCountsTable>>,
    ) -> Result<Option<String>, PlaybookError> {
        let _guard = self.change_lock.lock().await;
        // Read first, so that the playbook is at least as new.
        let activation = node.fence.agreed();
        let Some(id) = self.last_committed(node.ownership()).await? else { return Ok(None) };
        let history = self.store.activations().await?;
        let mut active = PlaybookState::new(self.with_catalogue(&id).await?, self.learning_since(&history));
        active.phases = self.phases(&active.playbook, &history).await?;
        node.activate_playbook(match outcome_counts {
            Some(outcome_counts) => active.with_outcome_counts(outcome_counts),
            None => active,
        });
        node.fence.advance_to(activation);
        Ok(Some(id))
    }

    /// Appends the cluster's agreed playbook to the activation history, unless it is already the last entry. Returns the history.
    pub async fn record_agreed(&self, cluster: &cluster::Handle) -> Result<Vec<Activation>, PlaybookError> {
        self.record_activation(async |history| {
            let agreed = cluster.view().state.playbook.clone();
            if agreed.is_none() || agreed.as_ref() == history.last().map(|last| &last.playbook_id) {
                return Ok(None);
            }
            // Confirmed after reading the history, so that any activation recorded later makes this write conflict.
            Ok(confirmed_state(cluster).await?.playbook.clone())
        })
        .await
    }

    async fn activate_agreed(&self, node: &NodeState) -> Result<(), PlaybookError> {
        // Read both first, so that neither is later than the agreed playbook.
        let activation = node.fence.agreed();
        let mut history = self.store.activations().await?;
        let Some(agreed) = node.ownership().view().state.playbook.clone() else { return Ok(()) };
        let playbook = self.with_catalogue(&agreed).await?;
        if history.is_empty() {
            // Ensures that all nodes use the same start time for learning.
            history = self.record_agreed(node.ownership()).await?;
        }
        let phases = self.phases(&playbook, &history).await?;
        node.activate_playbook(PlaybookState {
            phases,
            ..PlaybookState::new(playbook, self.learning_since(&history))
        });
        node.fence.advance_to(activation);
        Ok(())
    }

    /// Commits `next` through consensus, after checking that it may succeed the current playbook.
    async fn commit_in_cluster(
        &self,
        next: &Playbook,
        cluster: &cluster::Handle,
        intent: Intent<'_>,
        request: &ActivationRequest<'_>,
    ) -> Result<(), PlaybookError> {
        for _ in 0..ATTEMPTS_MAX {
            // Propose nothing without a majority: the proposal could be committed later, when the other nodes return.
            let state = member_state(cluster).await?;
            self.check_not_cancelled(&next.id, intent, &state)?;
            let history = self.store.activations().await?;
            self.admit(state.playbook.as_deref(), next, &history, intent, request).await?;

            // Nothing that has changed meanwhile could forbid such a rollback.
            let is_unconditional =
                matches!((intent, request.change), (Intent::Rollback, Change::Rollback { replaces: None }));
            let change = intent.to_request(&next.id);
            match change_cluster(cluster, change, (!is_unconditional).then_some(state.version)).await {
                Ok(_) => return Ok(()),
                Err(Refusal::Outdated { .. }) => {}
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(Refusal::Overloaded.into())
    }

    /// Appends the playbook that `decide` chooses, given the history so far. Writes nothing for `None` or a repeat of the last entry.
    /// Returns the history.
    async fn record_activation(
        &self,
        decide: impl AsyncFn(&[Activation]) -> Result<Option<String>, PlaybookError>,
    ) -> Result<Vec<Activation>, PlaybookError> {
        let mut unconfirmed_write = None;
        for _ in 0..ATTEMPTS_MAX {
            let attempt = async {
                let mut history = self.store.activations().await?;
                let last = history.last().map(|last| last.playbook_id.clone());
                if let Some(playbook_id) = decide(&history).await?.filter(|id| last.as_ref() != Some(id)) {
                    let next = Activation { playbook_id, at_ms: (self.clock)().ms() };
                    self.store.activate(next.clone(), history.len() as u64).await?;
                    history.push(next);
                }
                Ok(history)
            };
            match (attempt.await, unconfirmed_write.take()) {
                (Ok(history), _) => return Ok(history),
                // Another node, or the previous attempt, has appended an entry.
                (Err(PlaybookError::Store(StoreError::Conflict { .. })), previous) => {
                    unconfirmed_write = previous;
                }
                // Retry to learn from the store whether the write was applied.
                (Err(PlaybookError::Store(StoreError::MaybeApplied(detail))), None) => {
                    unconfirmed_write = Some(detail);
                }
                (Err(_), Some(detail)) => return Err(PlaybookError::Unconfirmed(detail)),
                (Err(error), None) => return Err(error),
            }
        }
        Err(StoreError::Unavailable("other nodes are activating playbooks concurrently".into()).into())
    }

    pub(crate) fn learning_since(&self, history: &[Activation]) -> Timestamp {
        history.first().map_or_else(|| (self.clock)(), |first| Timestamp::from_ms(first.at_ms))
    }
}

/// Like [`confirmed_state`], for a node that is about to change it.
async fn member_state(cluster: &cluster::Handle) -> Result<Arc<cluster::state::State>, PlaybookError> {
    if cluster.is_standalone() {
        return Ok(Arc::clone(&cluster.view().state));
    }
    match confirmed_state(cluster).await {
        Err(PlaybookError::Refused(_)) if cluster.join_state() != JoinState::Member => {
            Err(PlaybookError::NotAdmitted)
        }
        state => state,
    }
}

/// The current state, confirmed by a majority. Read-only, so an error is never ambiguous.
async fn confirmed_state(cluster: &cluster::Handle) -> Result<Arc<cluster::state::State>, PlaybookError> {
    match change_cluster(cluster, OperatorRequest::ReadBarrier, None).await {
        Ok(_) => Ok(Arc::clone(&cluster.view().state)),
        Err(Refusal::Unconfirmed) => Err(PlaybookError::Refused(Refusal::NoLeader)),
        Err(refusal) => Err(PlaybookError::Refused(refusal)),
    }
}

impl From<Refusal> for PlaybookError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Unconfirmed => PlaybookError::Unconfirmed("the cluster did not answer in time".into()),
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

    fn standalone_cluster() -> Handle {
        let node = NodeId::new("n1").expect("a name");
        let shards = ShardCount::new(4).expect("a power of two");
        Handle::new(node.clone(), Placement::single_owner(&node, Epoch(1), shards), Lease::never_expiring())
    }

    /// Sets the first playbook on a standalone node with injected store faults. Returns the result and the recorded activations.
    async fn set_first_with_faults(
        faults: &[(Operation, Fault)],
    ) -> (Result<(), PlaybookError>, Vec<String>) {
        let store = Arc::new(Faulty::new(Arc::new(Memory::default())));
        let row = PlaybookRow { id: "p1".into(), stored_at_ms: 0, body: Arc::new([]) };
        store.put_playbook(row).await.expect("stored");
        for (operation, fault) in faults {
            store.queue(*operation, fault.clone());
        }
        let clock: Clock = Arc::new(|| Timestamp::from_ms(0));
        let result = Playbooks::new(Arc::clone(&store) as _, clock)
            .set_first_playbook("p1", &standalone_cluster())
            .await;
        store.heal();
        let recorded = store.activations().await.expect("read");
        (result, recorded.into_iter().map(|activation| activation.playbook_id).collect())
    }

    #[actix_web::test]
    async fn result_matches_the_history_or_reports_an_unknown_outcome() {
        let unavailable = || Fault::FailBefore(StoreError::Unavailable("down".into()));
        let read = Operation::Activations;
        let write = Operation::Activate;
        for ambiguous_fault in [Fault::ApplyThenUnknown, Fault::SkipThenUnknown] {
            let (result, recorded) = set_first_with_faults(&[(write, ambiguous_fault.clone())]).await;
            assert!(
                result.is_ok() && recorded == ["p1"],
                "{ambiguous_fault:?}: a retry must resolve the outcome: {result:?} {recorded:?}"
            );
            let (result, _) = set_first_with_faults(&[
                (write, ambiguous_fault.clone()),
                (read, Fault::Pass),
                (read, unavailable()),
            ])
            .await;
            assert!(matches!(result, Err(PlaybookError::Unconfirmed(_))), "{ambiguous_fault:?}: {result:?}");
        }
        let (result, recorded) = set_first_with_faults(&[(write, unavailable())]).await;
        assert!(
            matches!(result, Err(PlaybookError::Store(_))) && recorded.is_empty(),
            "{result:?} {recorded:?}"
        );
    }
}
