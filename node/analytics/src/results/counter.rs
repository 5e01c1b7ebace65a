//! Reads the log of facts and keeps the counts of reports.
//!
//! One node counts at a time. Should two do so for a moment, each row takes the counts of one of them, and the other begins again from
//! what is stored: see [`rows`](super::rows) for why nothing counts twice. Rows are written together every second, or less often when
//! that takes long. Leaves out what is made of the counts.

use crate::results::counts::{Activity, CountEntry, CountedBody};
use crate::results::rows::{COUNTER, CountRow, CounterState, MonthOfGroups, RowName};
use actors::base::day::{Day, TimeZone};
use actors::customer::fact::{ToldFact, decode};
use node_runtime::consumer::{Checkpoint, Consumer};
use node_runtime::jobs::{Job, JobContext, JobResult};
use node_runtime::store::kv::{Document, Revision};
use node_web::Core;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::{FactPlace, Store, StoreError, StoredFacts};
use tokio::time::Instant;
use tracing::warn;

/// Turns read from the store at once.
const TURNS_AT_ONCE: usize = 500;
/// How often a counter without news looks for some, and whether it is still to count.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How often counts are written.
const WRITE_EVERY: Duration = Duration::from_secs(1);
/// How often it is written that there was nothing to count.
const KEEP_EVERY: Duration = Duration::from_secs(10);
/// Writing takes one part in so many of the time at most.
const WRITE_PART: u32 = 10;
/// Rows in memory at most, some 10 KB each; beyond them all are read anew.
const ROWS_MAX: usize = 5_000;
/// The delay before a restart, which reads the rows again.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Starts the job that counts.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::periodic("results", LOOK_EVERY).retry_after(RETRY_AFTER), count);
}

/// Counts from the stored state on, until the tenant's time zone changes or another node has counted.
async fn count(core: &Core, job: &JobContext) -> JobResult {
    let current_zone = || core.node.playbook().map(|active| active.playbook.tenant.zone.clone());
    let Some(zone) = current_zone() else { return Ok(()) };
    let mut counting = Counting::begin(Arc::clone(&core.store), zone).await?;
    let (mut written_at, mut pause) = (Instant::now(), WRITE_EVERY);
    while current_zone().is_some_and(|zone| zone == counting.zone) {
        let has_more = counting.read_on().await?;
        if written_at.elapsed() >= pause || job.is_awaited() {
            let began = Instant::now();
            if !counting.write().await? {
                return Ok(());
            }
            (written_at, pause) = (Instant::now(), WRITE_EVERY.max(began.elapsed() * WRITE_PART));
        }
        if !has_more {
            job.idle().await;
        }
    }
    counting.write().await?;
    Ok(())
}

/// Counts as they grow, from one stored state on.
pub struct Counting {
    store: Arc<dyn Store>,
    zone: TimeZone,
    revision: Revision,
    state: CounterState,
    consumer: Consumer,
    groups: BTreeMap<RowName, KnownRow<MonthOfGroups>>,
    days: BTreeMap<RowName, KnownRow<Activity>>,
    kept_at: Instant,
}

/// A row in memory.
struct KnownRow<T> {
    revision: Revision,
    row: CountRow<T>,
    is_changed: bool,
}

impl Counting {
    /// Goes on from what is stored.
    ///
    /// # Errors
    /// Those of the store; [`StoreError::Corrupt`] for a state that can't be read.
    pub async fn begin(store: Arc<dyn Store>, zone: TimeZone) -> Result<Self, StoreError> {
        let (state, revision) = Document::<CounterState>::new(&*store, COUNTER).read().await?;
        let state = state.unwrap_or_default();
        let consumer = Consumer::new(COUNTER, state.until.clone().unwrap_or_default());
        let (groups, days, kept_at) = (BTreeMap::new(), BTreeMap::new(), Instant::now());
        Ok(Counting { store, zone, revision, consumer, state, groups, days, kept_at })
    }

    /// Adds the next facts; whether there may be more.
    ///
    /// # Errors
    /// Those of the store. What was added stays added, and is not stored.
    pub async fn read_on(&mut self) -> Result<bool, StoreError> {
        let turns = self.consumer.poll(&*self.store, TURNS_AT_ONCE).await?;
        self.state.has_gap |= self.consumer.has_gap();
        for turn in &turns {
            self.add(turn).await?;
        }
        Ok(!turns.is_empty())
    }

    async fn add(&mut self, turn: &StoredFacts) -> Result<(), StoreError> {
        let facts: Vec<ToldFact<CountedBody>> = match decode(&turn.body, &[]) {
            Ok(facts) => facts,
            Err(error) => {
                // One row that nobody can read must not end all reports.
                warn!(%error, "a turn's facts can't be counted");
                return Ok(());
            }
        };
        for fact in &facts {
            let day = Day::of(fact.at, &self.zone).to_string();
            let known = known(&*self.store, &mut self.days, RowName::Activity(day.clone())).await?;
            if !known.row.until.covers(turn.place) && known.row.counts.add(&fact.kind, &fact.body) {
                known.is_changed = true;
                self.state.note_day(&day);
            }
            for entry in &fact.body.counts {
                self.add_entry(entry, turn.place).await?;
            }
        }
        Ok(())
    }

    async fn add_entry(&mut self, entry: &CountEntry, place: FactPlace) -> Result<(), StoreError> {
        let Some(month) = entry.day.get(..7) else { return Ok(()) };
        let name =
            RowName::Groups { kind: entry.kind.clone(), id: entry.id.clone(), month: month.to_owned() };
        let known = known(&*self.store, &mut self.groups, name).await?;
        if !known.row.until.covers(place) {
            let groups = known.row.counts.entry(entry.day.clone()).or_default();
            let channels = groups.entry(entry.group.clone()).or_default();
            channels.entry(entry.channel.clone()).or_default().add(entry);
            known.is_changed = true;
            self.state.note_day(&entry.day);
        }
        Ok(())
    }

    /// Stores what was counted; false: somebody else has counted, and this has to begin anew.
    ///
    /// # Errors
    /// Those of the store. Begin anew then, too: some rows may be stored.
    pub async fn write(&mut self) -> Result<bool, StoreError> {
        let until = self.consumer.checkpoint().clone();
        let has_counted =
            self.groups.values().any(|row| row.is_changed) || self.days.values().any(|row| row.is_changed);
        if self.state.until.clone().unwrap_or_default() == until
            || !has_counted && self.kept_at.elapsed() < KEEP_EVERY
        {
            return Ok(true);
        }
        let is_kept = write_rows(&*self.store, &mut self.groups, &until).await?
            && write_rows(&*self.store, &mut self.days, &until).await?;
        if !is_kept {
            return Ok(false);
        }
        // Last: it promises that all rows have counted so far.
        self.state.until = Some(until);
        if !Document::new(&*self.store, COUNTER).replace(&mut self.revision, &self.state).await? {
            return Ok(false);
        }
        self.kept_at = Instant::now();
        if self.groups.len() + self.days.len() > ROWS_MAX {
            self.groups.clear();
            self.days.clear();
        }
        Ok(true)
    }
}

/// The row in memory, read when it is not there.
async fn known<'a, T: Serialize + DeserializeOwned + Default>(
    store: &dyn Store,
    rows: &'a mut BTreeMap<RowName, KnownRow<T>>,
    name: RowName,
) -> Result<&'a mut KnownRow<T>, StoreError> {
    if !rows.contains_key(&name) {
        let (row, revision) = Document::new(store, &name.text()).read().await?;
        rows.insert(name.clone(), KnownRow { revision, row: row.unwrap_or_default(), is_changed: false });
    }
    Ok(rows.get_mut(&name).expect("just put there"))
}

async fn write_rows<T: Serialize + DeserializeOwned>(
    store: &dyn Store,
    rows: &mut BTreeMap<RowName, KnownRow<T>>,
    until: &Checkpoint,
) -> Result<bool, StoreError> {
    for (name, known) in rows.iter_mut().filter(|(_, known)| known.is_changed) {
        known.row.until.clone_from(until);
        if !Document::new(store, &name.text()).replace(&mut known.revision, &known.row).await? {
            return Ok(false);
        }
        known.is_changed = false;
    }
    Ok(true)
}
