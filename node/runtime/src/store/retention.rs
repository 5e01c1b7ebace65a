//! Purges contact, decision, plan ledger and fact rows past their retention, and the residual bytes of erased customers.
//!
//! The cutoffs are set before the node serves, so that no read returns an expired row. Purging then runs periodically, in steps with pauses
//! between them. For how a store removes rows, see [`storage::retention`]. Customer state is unaffected: caps, refusals and consents never
//! depend on rows.

use super::NodeStore;
use crate::jobs::{Job, Jobs};
use crate::metrics;
use crate::options::NodeOptions;
use crate::routing::NodeState;
use actors::serving::options::Clock;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use storage::{Embedded, RetentionCutoffs, Store, StoreError};
use tokio::time::sleep;
use tracing::{info, warn};

/// The pause between purge steps, which leaves the store free most of the time.
const STEP_PAUSE: Duration = Duration::from_millis(100);
/// An expired row may stay on disk this long, but reads do not return it.
const PURGE_INTERVAL: Duration = Duration::from_secs(3600);

/// The expiry cutoffs for each kind of row.
pub fn cutoffs_at(options: &NodeOptions, now: Timestamp) -> RetentionCutoffs {
    let cutoff = |days: u32| now.plus_ms(-i64::from(days) * DAY_MS).ms();
    RetentionCutoffs {
        contacts_ms: cutoff(options.contact_rows_days),
        decisions_ms: cutoff(options.decision_rows_days),
        inputs_ms: cutoff(options.decision_inputs_days),
        plans_ms: cutoff(options.plan_rows_days),
        facts_ms: cutoff(options.facts_days),
        records_ms: now.ms(),
    }
}

/// Sets the expiry cutoffs of a newly opened store, which hides expired rows even before it can purge them.
pub async fn set_cutoffs(store: &dyn Store, options: &NodeOptions, now: Timestamp) -> Result<(), StoreError> {
    match store.purge_expired(cutoffs_at(options, now)).await {
        Err(error @ StoreError::Unavailable(_)) => {
            warn!(%error, "could not purge expired rows");
            Ok(())
        }
        result => result.map(drop),
    }
}

/// Starts the periodic job that purges expired rows.
pub(super) fn start_job(
    jobs: &Jobs,
    node: &Arc<NodeState>,
    store: &NodeStore,
    options: NodeOptions,
    clock: Clock,
) {
    if let Some(embedded) = store.embedded() {
        start_wiping(jobs, embedded);
    }
    let store = store.as_dyn().for_bulk().unwrap_or_else(|| store.as_dyn());
    jobs.on_trusted_nodes(Job::periodic("retention", PURGE_INTERVAL), node, async move |_| {
        let mut removed = 0;
        loop {
            let step = store.purge_expired(cutoffs_at(&options, clock())).await?;
            metrics::count_purged_rows(&step);
            removed += step.contacts + step.decisions + step.plans + step.facts;
            if !step.has_more {
                break;
            }
            sleep(STEP_PAUSE).await;
        }
        metrics::count_purge_round();
        if removed > 0 {
            info!(rows = removed, "purged expired rows");
        }
        Ok(())
    });
}

/// Wipes the store's file if customers were erased since the last time. On a large file that outlasts a round of purging.
fn start_wiping(jobs: &Jobs, store: Arc<Embedded>) {
    jobs.on_every_node(Job::periodic("wipe", PURGE_INTERVAL), async move |_| {
        metrics::set_erased_data_remains(store.may_contain_erased_data());
        if store.may_contain_erased_data() {
            store.wipe().await?;
            metrics::set_erased_data_remains(false);
            info!("wiped the store's unused space: no data of the customers erased before is left in it");
        }
        Ok(())
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_expire_after_their_retention() {
        let options = NodeOptions { contact_rows_days: 40, decision_rows_days: 50, ..NodeOptions::default() };
        let now = Timestamp::parse("2026-11-25T00:00:00Z").unwrap();
        let cutoffs = cutoffs_at(&options, now);
        let day = |ms: i64| Timestamp::from_ms(ms).to_string();
        assert!(day(cutoffs.contacts_ms).starts_with("2026-10-16T00:00:00"), "{}", day(cutoffs.contacts_ms));
        assert!(
            day(cutoffs.decisions_ms).starts_with("2026-10-06T00:00:00"),
            "{}",
            day(cutoffs.decisions_ms)
        );
        assert!(day(cutoffs.plans_ms).starts_with("2016-11-27"), "{}", day(cutoffs.plans_ms));
    }
}
