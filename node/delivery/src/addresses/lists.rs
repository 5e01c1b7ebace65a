//! The active load and age of each blocklist: one record for all lists, cached by every node.

use super::{Addresses, SuppressionLift, VERSIONS_PER_MS};
use crate::metrics;
use node_api::uses::{Breakage, ItemUser, UsedSection};
use node_runtime::jobs::Job;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::dependents::{Dependent, Dependents};
use node_web::error::Problem;
use parking_lot::Mutex;
use playbook::addresses::{Blocklist, SUPPRESSION};
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::time::Instant;
use tracing::{info, warn};

const RECORD: &str = "blocklists";
/// Changes are pushed, but the record is also polled at this interval in case a notification is lost.
const REFRESH_INTERVAL: Duration = Duration::from_secs(20);
/// An older copy is not relied on: a lookup reads the record itself, or fails.
const CACHE_TTL: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListState {
    /// The number of the active load; 0: none.
    pub active: i64,
    /// Whether the active load is on side `b` rather than `a`.
    pub is_side_b: bool,
    /// The number of a load that is not committed.
    pub loading: Option<i64>,
    /// When the list was last imported or changed.
    pub updated_at_ms: Option<i64>,
    /// How many addresses were sent with the active load.
    pub loaded_count: Option<u64>,
    /// The highest version of a single change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_change: Option<i64>,
    /// The first load that was stopped since the active one. Its addresses and those of later loads count as added. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_load: Option<i64>,
    /// For the built-in list: whether an erased customer has left an objection. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_objections: bool,
}

impl ListState {
    /// Records a single change with this version.
    pub fn record_change(&mut self, version: i64, now: Timestamp) {
        self.latest_change = Some(version.max(self.latest_version()));
        self.updated_at_ms = Some(now.ms());
    }

    /// The version that a new load must exceed, or else an earlier removal would hide one of its addresses.
    pub fn latest_version(&self) -> i64 {
        let updated_at = self.updated_at_ms.map_or(0, |at_ms| at_ms * VERSIONS_PER_MS + VERSIONS_PER_MS - 1);
        self.latest_change.unwrap_or(updated_at).max(self.loading.unwrap_or(self.active))
    }

    /// Whether the list is older than its `max_age`. A list that was never imported counts as older.
    pub fn is_stale(&self, list: &Blocklist, now: Timestamp) -> bool {
        list.age_max_ms
            .is_some_and(|age_max_ms| self.updated_at_ms.is_none_or(|at_ms| now.ms() - at_ms > age_max_ms))
    }
}

/// The record: each list's state under its id.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ListStates {
    #[serde(flatten)]
    lists: BTreeMap<String, ListState>,
    /// The lifts of the built-in list, stored under a key that is not a valid list id.
    #[serde(default, rename = "lifted periods", skip_serializing_if = "Vec::is_empty")]
    pub lifts: Vec<SuppressionLift>,
}

impl ListStates {
    pub fn get(&self, list: &str) -> Option<&ListState> {
        self.lists.get(list)
    }

    pub fn has_objections(&self) -> bool {
        self.get(SUPPRESSION).is_some_and(|state| state.has_objections)
    }
}

/// The states of all lists.
pub struct ListStateStore {
    store: Arc<dyn Store>,
    /// The cached record, and the time at which its read started.
    cache: Mutex<Option<(Instant, Arc<ListStates>)>>,
    /// Ensures that only one of several concurrent lookups reads the record.
    refresh_lock: tokio::sync::Mutex<()>,
}

impl ListStateStore {
    pub fn new(store: Arc<dyn Store>) -> Self {
        ListStateStore { store, cache: Mutex::default(), refresh_lock: tokio::sync::Mutex::default() }
    }

    /// The states as this node last read them.
    pub async fn cached(&self) -> Result<Arc<ListStates>, StoreError> {
        let fresh = || {
            let cache = self.cache.lock();
            cache
                .as_ref()
                .filter(|(read_at, _)| read_at.elapsed() < CACHE_TTL)
                .map(|(_, states)| Arc::clone(states))
        };
        if let Some(states) = fresh() {
            return Ok(states);
        }
        let _guard = self.refresh_lock.lock().await;
        match fresh() {
            Some(states) => Ok(states),
            None => self.read().await,
        }
    }

    /// Like [`Self::cached`], however old the copy is.
    pub fn last_read(&self) -> Option<Arc<ListStates>> {
        self.cache.lock().as_ref().map(|(_, states)| Arc::clone(states))
    }

    pub async fn read(&self) -> Result<Arc<ListStates>, StoreError> {
        let started = Instant::now();
        let states = Arc::new(Document::<ListStates>::new(&*self.store, RECORD).peek_or_default().await?);
        let mut cache = self.cache.lock();
        if cache.as_ref().is_none_or(|(read_at, _)| *read_at <= started) {
            *cache = Some((started, Arc::clone(&states)));
        }
        Ok(states)
    }

    /// Lifts entries of the built-in list.
    pub async fn lift(&self, lift: SuppressionLift) -> Result<(), Problem> {
        Document::new(&*self.store, RECORD)
            .try_update(|states: &mut ListStates| lift.add_to(&mut states.lifts))
            .await?;
        self.read().await?;
        Ok(())
    }

    /// Changes the state of a list, and returns it. The change takes effect on this node immediately.
    pub async fn update(
        &self,
        list: &str,
        edit: &(dyn Fn(&mut ListState) -> Result<(), Problem> + Sync),
    ) -> Result<ListState, Problem> {
        let change = |states: &mut ListStates| {
            let state = states.lists.entry(list.to_owned()).or_default();
            edit(state).map(|()| *state)
        };
        let state = Document::new(&*self.store, RECORD).try_update(change).await?;
        self.read().await?;
        Ok(state)
    }
}

/// The lists that were ever imported or changed. Their addresses are stored under their id.
pub(crate) async fn imported_lists(core: &Core) -> Result<Dependents, Problem> {
    let states = Addresses::from_core(core).lists.cached().await?;
    let imported = states.lists.iter().filter(|(_, state)| state.updated_at_ms.is_some());
    Ok(imported.map(|(id, _)| Box::new(ImportedList(id.clone())) as Box<dyn Dependent>).collect())
}

struct ImportedList(String);

impl Dependent for ImportedList {
    fn user(&self) -> ItemUser {
        ItemUser::new("blocklist", &self.0, None)
    }

    fn references(&self, _: UsedSection, _: &Playbook) -> Vec<Name> {
        Vec::new()
    }

    fn problems(&self, _: &Playbook, _: Timestamp) -> Vec<Breakage> {
        Vec::new()
    }
}

/// Keeps the cache fresh, and reports lists that are too old.
pub(crate) fn start_job(core: &Arc<Core>) {
    let reported = RefCell::new(BTreeSet::<Name>::new());
    core.on_every_node(Job::periodic("blocklists", REFRESH_INTERVAL).watching(RECORD), async move |core, _| {
        let Some(playbook) = core.node.playbook().map(|active| active.playbook) else { return Ok(()) };
        let has_addresses = playbook.channels.values().any(|channel| channel.to.is_some());
        let states = if has_addresses { Addresses::from_core(core).lists.read().await? } else { Arc::default() };
        let mut stale = BTreeSet::new();
        for list in &playbook.blocklists {
            let is_stale = states.get(&list.id).copied().unwrap_or_default().is_stale(list, (core.clock)());
            metrics::set_blocklist_stale(&list.id, is_stale);
            stale.extend(is_stale.then(|| list.id.clone()));
        }
        let before = reported.replace(stale.clone());
        for list in stale.difference(&before) {
            warn!(%list, "the blocklist is older than its max_age, so marketing on its channels waits; run `rapport import blocklist`");
        }
        for list in before.difference(&stale) {
            metrics::set_blocklist_stale(list, false);
            info!(%list, "the blocklist no longer stops marketing");
        }
        Ok(())
    });
}
