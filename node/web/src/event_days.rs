//! How many events of each type are dated on each day, which shows where a type's data ends. It holds nothing about customers.
//!
//! Every node counts what it accepts, and adds that to one record while the playbook has a life cycle or a prediction.

mod data_end;
mod files;

pub use data_end::data_end;
pub use files::{has_open_file, while_loading};

use crate::Core;
use node_runtime::jobs::{Job, StopPhase};
use node_runtime::store::kv::Document;
use parking_lot::Mutex;
use playbook::base::day::Day;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use storage::StoreError;

/// Since `ClusterVersion::V7`.
const KEY: &str = "event days";
const SAVE_INTERVAL: Duration = Duration::from_secs(15);
/// The days with events that are kept for each type. A type that has stopped keeps its last ones.
pub const DAYS_MAX: usize = 42;
/// Every zone's midnight is a multiple of this.
pub const SLOT_MS: i64 = 15 * MINUTE_MS;
/// An event that is older when it arrives may be from a file.
const LIVE_AGE_MS_MAX: i64 = HOUR_MS;
/// So that threads rarely share a lock.
const STRIPES: usize = 16;

/// By event type. Since `ClusterVersion::V7`.
pub type EventDays = BTreeMap<String, TypeDays>;

/// Since `ClusterVersion::V7`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TypeDays {
    /// By the tenant's date.
    pub counts: BTreeMap<String, u64>,
    /// When an event last arrived that may be from a file.
    pub loaded_at: Option<Timestamp>,
}

/// This node's counts since it last saved them.
#[derive(Default)]
pub struct UnsavedCounts([Mutex<BTreeMap<String, TypeSlots>>; STRIPES]);

#[derive(Default)]
struct TypeSlots {
    counts: BTreeMap<i64, u64>,
    loaded_at: Option<Timestamp>,
}

impl UnsavedCounts {
    /// Counts an accepted event. `at` is its own time, if it has one.
    pub fn record(&self, kind: &str, at: Option<Timestamp>, now: Timestamp) {
        static THREADS: AtomicUsize = AtomicUsize::new(0);
        thread_local!(static STRIPE: usize = THREADS.fetch_add(1, Ordering::Relaxed) % STRIPES);

        let at = at.map_or(now, |at| at.min(now));
        let mut types = self.0[STRIPE.with(|stripe| *stripe)].lock();
        match types.get_mut(kind) {
            Some(slots) => slots.add(at, now),
            None => types.entry(kind.to_owned()).or_default().add(at, now),
        }
    }
}

impl TypeSlots {
    fn add(&mut self, at: Timestamp, now: Timestamp) {
        *self.counts.entry(at.ms().div_euclid(SLOT_MS)).or_default() += 1;
        if self.counts.len() > DAYS_MAX * (DAY_MS / SLOT_MS) as usize {
            self.counts.pop_first();
        }
        if now.since_ms(at) > LIVE_AGE_MS_MAX {
            self.loaded_at = Some(now);
        }
    }
}

pub async fn read(core: &Core) -> Result<EventDays, StoreError> {
    document(core).peek_or_default().await
}

pub fn start_job(core: &Arc<Core>) {
    // Counts that a stop loses would make the last file look missing.
    let job = Job::periodic("event_days", SAVE_INTERVAL).stops(StopPhase::AfterRequests).draining();
    core.on_every_node(job, async |core, job| {
        loop {
            save(core).await?;
            tokio::select! {
                () = job.idle() => {}
                () = job.stopping() => return Ok(save(core).await?),
            }
        }
    });
}

/// Adds this node's counts to the record. A failed write is not repeated, because it may have been applied.
pub async fn save(core: &Core) -> Result<(), StoreError> {
    let playbook = core.node.playbook().map(|active| active.playbook);
    let is_read =
        |playbook: &Arc<Playbook>| playbook.life_cycle.is_some() || !playbook.predictions.is_empty();
    let Some(playbook) = playbook.filter(|playbook| is_read(playbook) && ClusterVersion::V7.is_active())
    else {
        return Ok(());
    };
    let unsaved =
        Vec::from_iter(core.event_counts.0.iter().flat_map(|stripe| std::mem::take(&mut *stripe.lock())));
    if unsaved.is_empty() {
        return Ok(());
    }

    let add = |stored: &mut EventDays| {
        for (kind, slots) in &unsaved {
            let days = stored.entry(kind.clone()).or_default();
            days.loaded_at = days.loaded_at.max(slots.loaded_at);
            for (slot, count) in &slots.counts {
                let day = Day::from_timestamp(Timestamp::from_ms(slot * SLOT_MS), &playbook.tenant.zone);
                *days.counts.entry(day.to_string()).or_default() += count;
            }
            while days.counts.len() > DAYS_MAX {
                days.counts.pop_first();
            }
        }
        stored.retain(|kind, _| playbook.events.contains_key(kind.as_str()));
    };
    document(core).update(add).await
}

fn document(core: &Core) -> Document<'_, EventDays> {
    Document::new(&*core.store, KEY)
}
