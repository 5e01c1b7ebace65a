//! Purges rows of contacts, decisions, the ledger of plans and facts when they are older than the options say, and
//! the last bytes of erased customers.
//!
//! The store learns the ages before anything is served, so that no read finds an expired row. Purging then
//! goes round after round, in steps with pauses between them. Leaves out how a store removes rows
//! ([`storage::retention`]), and the customers' own state: caps, refusals and consents never depend on rows.

use super::NodeStore;
use crate::jobs::{Job, Jobs};
use crate::metrics;
use crate::options::NodeOptions;
use actors::serving::options::Clock;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use std::time::Duration;
use storage::{Embedded, RowsBefore, Store, StoreError};
use tokio::time::sleep;
use tracing::{info, warn};

/// The pause between two steps of a round: most of the time the store does other things.
const STEP_PAUSE: Duration = Duration::from_millis(100);
/// The pause between two rounds. Reads find no expired row, though it may stay an hour longer.
const ROUND_PAUSE: Duration = Duration::from_secs(3600);

/// The moments before which rows have expired.
pub fn expiry(options: &NodeOptions, now: Timestamp) -> RowsBefore {
    let before = |days: u32| now.plus_ms(-i64::from(days) * DAY_MS).ms();
    RowsBefore {
        contacts_ms: before(options.contact_rows_days),
        decisions_ms: before(options.decision_rows_days),
        inputs_ms: before(options.decision_inputs_days),
        plans_ms: before(options.plan_rows_days),
        facts_ms: before(options.facts_days),
        records_ms: now.ms(),
    }
}

/// Sets the expiry cutoffs of a newly opened store, which hides expired rows even before it can purge them.
pub async fn set_expiry(store: &dyn Store, options: &NodeOptions, now: Timestamp) -> Result<(), StoreError> {
    match store.forget(expiry(options, now)).await {
        Err(error @ StoreError::Unavailable(_)) => {
            warn!(%error, "could not purge expired rows");
            Ok(())
        }
        purged => purged.map(drop),
    }
}

/// Purges expired rows, round after round.
pub(super) fn start_job(jobs: &Jobs, store: &NodeStore, options: NodeOptions, clock: Clock) {
    let embedded = store.embedded();
    let store = store.as_dyn().for_bulk().unwrap_or_else(|| store.as_dyn());
    jobs.on_every_node(Job::periodic("retention", ROUND_PAUSE), async move |_| {
        let mut removed = 0;
        loop {
            let step = store.forget(expiry(&options, clock())).await?;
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
        if let Some(embedded) = &embedded {
            wipe_erased(embedded, options.rewrite_bytes_max).await;
        }
        Ok(())
    });
}

/// Rewrites the store's file when customers were erased since the last time, unless the file is so large that
/// other writes would wait too long.
async fn wipe_erased(store: &Embedded, bytes_max: u64) {
    metrics::set_erased_data_remains(store.may_hold_traces());
    if !store.may_hold_traces() {
        return;
    }
    let wiped = match store.file_bytes() {
        Ok(bytes) if bytes > bytes_max => {
            warn!(
                bytes,
                bytes_max,
                "unused space may hold data of erased customers: stop the node and run `rapport store compact`"
            );
            return;
        }
        Ok(_) => store.rewrite().await,
        Err(error) => Err(error),
    };
    metrics::set_erased_data_remains(store.may_hold_traces());
    match wiped {
        Ok(()) => info!("rewrote the store: no data of erased customers is left in it"),
        Err(error) => warn!(%error, "could not rewrite the store after erasures"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_expire_when_their_days_are_over() {
        let options = NodeOptions { contact_rows_days: 40, decision_rows_days: 50, ..NodeOptions::default() };
        let now = Timestamp::parse("2026-11-25T00:00:00Z").unwrap();
        let before = expiry(&options, now);
        let day = |ms: i64| Timestamp::from_ms(ms).to_string();
        assert!(day(before.contacts_ms).starts_with("2026-10-16T00:00:00"), "{}", day(before.contacts_ms));
        assert!(day(before.decisions_ms).starts_with("2026-10-06T00:00:00"), "{}", day(before.decisions_ms));
        assert!(day(before.plans_ms).starts_with("2016-11-27"), "{}", day(before.plans_ms));
    }
}
