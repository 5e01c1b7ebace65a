//! Warns when stored data is dated after this node's clock. A standalone node has no other sign of a wrong clock.
//!
//! Turns and schedules report what they come across. The fact logs hold the time of the latest change, and are checked here.

use node_runtime::jobs::Job;
use node_web::Core;
use playbook::Timestamp;
use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Reads the fact logs at startup, and again when the clock has gone back.
pub(crate) fn start_job(core: &Arc<Core>) {
    let checked_at = Cell::new(Timestamp::MAX);
    core.on_every_node(Job::periodic("stored_dates", CHECK_INTERVAL), async move |core, _| {
        if core.node.playbook().is_none() {
            return Ok(());
        }

        let now = (core.clock)();
        if checked_at.get().is_future_dated(now) {
            for log in core.store.fact_logs().await? {
                core.node.observe_stored_time(Timestamp::from_ms(log.last_us / 1_000), (core.clock)());
            }
        }
        checked_at.set(now);
        Ok(())
    });
}

pub(crate) fn warning(core: &Core) -> Option<String> {
    let latest = core.node.future_date((core.clock)())?;
    Some(format!(
        "stored data is dated up to {latest}, after this node's clock; correct the clock if it is behind. If it is right, a node has \
         run with a wrong one: docs/how-to/run-a-node.md#after-a-wrong-clock"
    ))
}

pub(crate) fn update_metrics(core: &Core) {
    let now = (core.clock)();
    node_runtime::metrics::set_stored_data_ahead(core.node.future_date(now).map_or(0, |at| at.since_ms(now)));
}
