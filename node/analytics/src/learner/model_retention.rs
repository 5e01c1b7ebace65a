//! Deletes model tables that only expired decisions reference. For their storage, see [`actors::serving::tables`].

use super::shared::retain_history;
use actors::serving::tables;
use node_runtime::jobs::Job;
use node_runtime::store::retention::cutoffs_at;
use node_web::Core;
use playbook::Timestamp;
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;
use tracing::info;

/// Hourly is enough, since tables stay referenced for days.
const PURGE_INTERVAL: Duration = Duration::from_secs(3600);

/// Starts the job. The first pass is skipped, because after long downtime a node does not yet know which tables it uses.
pub(crate) fn start_job(core: &Arc<Core>) {
    let is_first = Cell::new(true);
    core.on_trusted_nodes(Job::periodic("model_retention", PURGE_INTERVAL), async move |core, _| {
        if is_first.replace(false) {
            return Ok(());
        }
        let store = core.store.for_bulk().unwrap_or_else(|| Arc::clone(&core.store));
        let clock = &core.clock;
        let active = core.node.playbook();
        let counts_table =
            active.as_ref().and_then(|active| active.outcome_counts.as_ref()).map(|table| table.id());
        let learned = active.as_ref().and_then(|active| active.interactions.as_ref());
        let mut renewal = Ok(());
        for table in counts_table.into_iter().chain(learned.map(|table| table.id())) {
            renewal = renewal.and(tables::retain(&*store, table, clock()).await);
        }
        if let Some(table) = learned {
            renewal = renewal.and(retain_history(&*store, table, clock()).await);
        }
        let before = Timestamp::from_ms(cutoffs_at(&core.options, clock()).decisions_ms);
        let tables = renewal.and(tables::purge(&*store, before, clock()).await)?;
        if tables > 0 {
            info!(tables, "deleted model tables that no decision refers to");
        }
        Ok(())
    });
}
