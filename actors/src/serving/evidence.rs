//! Evidence of a node's shards: counted in the turn that heard it, kept under the shard's fence, published to decisions.
//!
//! A turn adds to its shard's counts right after its save. Every half second what changed is written to the store, and,
//! when a table is due, all shards' counts are merged, frozen, stored and only then used: a decision never names a table
//! that a replay could not find. In a cluster every node counts its own shards; what the others have written of theirs is
//! read now and then and added, so all of them learn from all. Leaves out what counts as evidence (the customer) and what it does to priors
//! ([`crate::learning`]).

use crate::base::timestamp::Timestamp;
use crate::base::unreadable::Unreadable;
use crate::learning::active::ActivePlaybook;
use crate::learning::schedule::table_is_due;
use crate::learning::{EvidenceTable, OutcomeChange, OutcomeCounts, ShardCounts};
use crate::serving::metrics;
use crate::serving::options::Clock;
use crate::serving::tables::{self, Chain};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use storage::{Fence, ShardEvidence, Store, StoreError};
use tokio::time::{Instant, interval};
use tracing::warn;

/// How often counts that changed are written: 500 ms. What is lost in a crash is not older than twice that.
const ROUND: Duration = Duration::from_millis(500);
/// Bytes of counts written in one round at most, so that evidence never crowds out customers: 4 MiB. What is left waits
/// for the next round.
const ROUND_BYTES_MAX: usize = 4 << 20;

/// The counts of a node's shards.
#[derive(Default)]
pub(crate) struct Evidence {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// What the store held when it was last read: the shards that count nothing here.
    stored: ShardCounts,
    is_read: bool,
    open: BTreeMap<u32, OpenShard>,
    /// Where the next round of writing begins.
    next: u32,
    /// Changes counted, ever.
    changes: u64,
    /// Changes in the table in force.
    published: u64,
    /// When silence counts that the table in force still waits for.
    next_silence: Option<Timestamp>,
}

/// A shard that has counted something under its present owner.
struct OpenShard {
    epoch: u64,
    counts: OutcomeCounts,
    /// Whether what the store held is in `counts`.
    is_whole: bool,
    is_saved: bool,
}

/// How far decisions are behind what was counted.
#[derive(Clone, Debug, Default)]
pub struct EvidenceLag {
    /// Changes counted ever, as far as this node knows: by its shards at once, by those of other nodes when they are read.
    pub changes: u64,
    /// Changes that are not in the table in force yet.
    pub waiting: u64,
}

impl Evidence {
    /// Counts what a saved turn of a shard brought.
    pub fn count(&self, shard: u32, epoch: u64, changes: &[OutcomeChange]) {
        if changes.is_empty() {
            return;
        }
        let mut state = self.state();
        let open = state.open.entry(shard).or_insert_with(|| OpenShard::new(epoch));
        if open.epoch < epoch {
            *open = OpenShard::new(epoch);
        }
        for change in changes {
            if !open.counts.add(change) {
                metrics::evidence_without_room();
            }
        }
        open.is_saved = false;
        state.changes += changes.len() as u64;
    }

    /// How far decisions are behind.
    pub fn standing(&self) -> EvidenceLag {
        let state = self.state();
        EvidenceLag { changes: state.changes, waiting: state.changes.saturating_sub(state.published) }
    }

    /// Keeps and publishes until the task is dropped. What other nodes counted is read every `others_every`, while there
    /// are any.
    pub async fn run(
        self: Arc<Self>,
        store: Arc<dyn Store>,
        active: ActivePlaybook,
        ownership: cluster::Handle,
        clock: Clock,
        others_every: Duration,
    ) {
        let mut rounds = interval(ROUND);
        let (mut published_at, mut failing) = (Instant::now(), false);
        let (mut others_read_at, mut chain) = (Instant::now(), Chain::default());
        self.state().published = active.current().evidence.map_or(0, |table| table.counts().changes());
        loop {
            rounds.tick().await;
            let mut result = self.round(&store, &active, clock(), &mut published_at, &mut chain).await;
            if result.is_ok() && others_read_at.elapsed() >= others_every {
                others_read_at = Instant::now();
                if others_own(&ownership) {
                    result = self.read_others(&*store).await;
                }
            }
            if let Err(error) = &result
                && !failing
            {
                warn!(%error, "evidence is not kept for now");
            }
            failing = result.is_err();
            metrics::evidence_round(result.is_ok());
        }
    }

    async fn round(
        &self,
        store: &Arc<dyn Store>,
        active: &ActivePlaybook,
        now: Timestamp,
        published_at: &mut Instant,
        chain: &mut Chain,
    ) -> Result<(), StoreError> {
        self.keep(&**store).await?;
        let standing = self.standing();
        let since_ms = published_at.elapsed().as_millis() as u64;
        let silence = u64::from(self.state().next_silence.is_some_and(|at| at <= now));
        if !self.state().is_read || !table_is_due(since_ms, standing.waiting + silence, standing.changes) {
            return Ok(());
        }
        *published_at = Instant::now();
        let mut total = self.state().total();
        total.settle(now);
        let table = frozen(total).await?;
        chain.put(&**store, table.id(), table.bytes(), now).await?;
        {
            let mut state = self.state();
            state.published = table.counts().changes();
            state.next_silence = table.counts().next_silence();
        }
        let active = active.clone();
        // Moving the priors of a large catalogue takes milliseconds: not on a thread that serves customers.
        let learned = tokio::task::spawn_blocking(move || active.learn(&table)).await;
        metrics::evidence_published();
        learned.map_err(|error| StoreError::Unavailable(error.to_string()))
    }

    /// Writes everything, before the node stops.
    pub async fn keep_all(&self, store: &dyn Store) -> Result<(), StoreError> {
        self.keep(store).await?;
        while !self.unsaved().is_empty() {
            self.keep(store).await?;
        }
        Ok(())
    }

    /// Writes one shard's counts, before another node counts on.
    pub async fn keep_one(&self, store: &dyn Store, shard: u32) -> Result<(), StoreError> {
        self.read(store).await?;
        let unsaved = self.state().open.get(&shard).is_some_and(|open| open.is_whole && !open.is_saved);
        match unsaved.then(|| self.to_save(shard)).flatten() {
            Some(evidence) => store.put_evidence(evidence).await,
            None => Ok(()),
        }
    }

    /// The shard counts elsewhere from now on. What it counted here stays in the tables of this node.
    pub fn let_go(&self, shard: u32) {
        let mut state = self.state();
        if let Some(open) = state.open.remove(&shard).filter(|open| open.is_whole) {
            state.stored.record(shard, open.epoch, open.counts);
        }
    }

    /// Writes shards' counts that changed, so many bytes at a time.
    async fn keep(&self, store: &dyn Store) -> Result<(), StoreError> {
        self.read(store).await?;
        let mut bytes = 0;
        for shard in self.unsaved() {
            if bytes >= ROUND_BYTES_MAX {
                self.state().next = shard;
                return Ok(());
            }
            let Some(evidence) = self.to_save(shard) else { continue };
            bytes += evidence.body.len();
            let fence = evidence.fence;
            match store.put_evidence(evidence).await {
                Ok(()) => {}
                // Somebody else owns it by now and counts on from what was written last.
                Err(StoreError::Fenced { .. }) => self.close(shard, fence.0),
                Err(error) => {
                    self.not_saved(shard, fence.0);
                    return Err(error);
                }
            }
        }
        self.state().next = 0;
        Ok(())
    }

    /// Reads what was counted before: of all shards once, and of those that began to count since.
    async fn read(&self, store: &dyn Store) -> Result<(), StoreError> {
        if !self.state().is_read {
            let stored = read_all(store).await?;
            let mut state = self.state();
            state.changes += stored.total().changes();
            (state.stored, state.is_read) = (stored, true);
        }
        let partial: Vec<u32> =
            self.state().open.iter().filter(|(_, open)| !open.is_whole).map(|(shard, _)| *shard).collect();
        for shard in partial {
            let before = store.evidence(shard).await?;
            let before = before.map(|evidence| counts_of(&evidence)).transpose()?.unwrap_or_default();
            if let Some(open) = self.state().open.get_mut(&shard).filter(|open| !open.is_whole) {
                open.counts.merge(&before);
                open.is_whole = true;
            }
        }
        Ok(())
    }

    /// Reads what was written of all shards: of those that count here, what they have counted here is later.
    async fn read_others(&self, store: &dyn Store) -> Result<(), StoreError> {
        let read = read_all(store).await?;
        let mut state = self.state();
        state.stored.record_all(read);
        state.changes = state.changes_now();
        Ok(())
    }

    /// From where the last round stopped.
    fn unsaved(&self) -> Vec<u32> {
        let state = self.state();
        let unsaved = |(shard, open): (&u32, &OpenShard)| (open.is_whole && !open.is_saved).then_some(*shard);
        let (after, before) = (state.open.range(state.next..), state.open.range(..state.next));
        after.chain(before).filter_map(unsaved).collect()
    }

    fn to_save(&self, shard: u32) -> Option<ShardEvidence> {
        let mut state = self.state();
        let open = state.open.get_mut(&shard)?;
        open.is_saved = true;
        let (fence, body) = (Fence(open.epoch), open.counts.encode().into());
        Some(ShardEvidence { shard, fence, body })
    }

    fn not_saved(&self, shard: u32, epoch: u64) {
        if let Some(open) = self.state().open.get_mut(&shard).filter(|open| open.epoch == epoch) {
            open.is_saved = false;
        }
    }

    fn close(&self, shard: u32, epoch: u64) {
        let mut state = self.state();
        if state.open.get(&shard).is_some_and(|open| open.epoch == epoch) {
            state.open.remove(&shard);
        }
    }

    /// A panic elsewhere leaves counts that are right or not yet added.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// All shards together; of those that count here, what is counted here.
    fn total(&self) -> OutcomeCounts {
        let mut all = self.stored.clone();
        for (shard, open) in &self.open {
            if open.is_whole {
                all.record(*shard, open.epoch, open.counts.clone());
            }
        }
        all.total()
    }

    /// Changes in the total, and those of shards whose past is not read yet.
    fn changes_now(&self) -> u64 {
        let partial = self.open.values().filter(|open| !open.is_whole);
        self.total().changes() + partial.map(|open| open.counts.changes()).sum::<u64>()
    }
}

/// Whether another node counts, too.
fn others_own(ownership: &cluster::Handle) -> bool {
    let (placement, me) = (ownership.placement(), ownership.node());
    placement.owners().any(|(_, owner, _)| owner != me)
}

impl OpenShard {
    fn new(epoch: u64) -> Self {
        OpenShard { epoch, counts: OutcomeCounts::default(), is_whole: false, is_saved: false }
    }
}

/// What was counted before a node started, as a table that is stored and may be used; `None`: nothing.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when counts can't be read.
pub async fn evidence_before(
    store: &dyn Store,
    now: Timestamp,
) -> Result<Option<Arc<EvidenceTable>>, StoreError> {
    let total = read_all(store).await?.total();
    if total.is_empty() {
        return Ok(None);
    }
    let table = frozen(total).await?;
    Chain::default().put(store, table.id(), table.bytes(), now).await?;
    Ok(Some(table))
}

/// A table that a decision names.
///
/// # Errors
/// Those of the store; [`StoreError::Corrupt`] when it is not there or can't be read.
pub async fn evidence_table(store: &dyn Store, id: &str) -> Result<EvidenceTable, StoreError> {
    let bytes = tables::read(store, id).await?;
    let bytes = bytes.ok_or_else(|| StoreError::Corrupt(format!("evidence table {id} is not there")))?;
    EvidenceTable::read(id, &bytes).map_err(|error| corrupt(&error))
}

async fn read_all(store: &dyn Store) -> Result<ShardCounts, StoreError> {
    let mut shards = ShardCounts::default();
    for evidence in store.all_evidence().await? {
        shards.record(evidence.shard, evidence.fence.0, counts_of(&evidence)?);
    }
    Ok(shards)
}

async fn frozen(counts: OutcomeCounts) -> Result<Arc<EvidenceTable>, StoreError> {
    let table = tokio::task::spawn_blocking(move || EvidenceTable::freeze(counts)).await;
    table.map(Arc::new).map_err(|error| StoreError::Unavailable(error.to_string()))
}

fn counts_of(evidence: &ShardEvidence) -> Result<OutcomeCounts, StoreError> {
    OutcomeCounts::decode(&evidence.body).map_err(|error| corrupt(&error))
}

fn corrupt(error: &Unreadable) -> StoreError {
    StoreError::Corrupt(error.to_string())
}
