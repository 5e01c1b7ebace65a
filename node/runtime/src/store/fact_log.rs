//! Keeps the log of facts readable where several nodes write to it.
//!
//! Tells the store twice a second that this node goes on, and finds out what became of turns that were cut short: their
//! customers are woken, which makes what is stored certain, and the store looks again. Leaves out how the store knows
//! ([`storage::FactLog`]).

use crate::jobs::{Job, Jobs, StopPhase};
use crate::metrics;
use crate::routing::{Priority, Router};
use actors::base::customer_id::CustomerId;
use actors::command::Command;
use actors::serving::options::Clock;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{DoubtfulFacts, Store, StoreError};
use tokio::time::Instant;

/// How often the log is signed: readers are behind by as much.
const SIGN_EVERY: Duration = Duration::from_millis(500);
/// How often turns in doubt are settled.
const SETTLE_EVERY: Duration = Duration::from_secs(2);

/// Keeps the log until the node stops.
pub(super) fn start_job(jobs: &Jobs, store: Arc<dyn Store>, router: Arc<Router>, clock: Clock) {
    let settled_at = Cell::new(Instant::now());
    jobs.on_every_node(
        Job::periodic("fact_log", SIGN_EVERY).stops(StopPhase::AfterRequests),
        async move |_| {
            store.keep_fact_log(router.node().ownership().node().as_str()).await?;
            if settled_at.get().elapsed() >= SETTLE_EVERY {
                settled_at.set(Instant::now());
                settle_doubtful(&*store, &router, &clock).await?;
            }
            Ok(())
        },
    );
}

async fn settle_doubtful(store: &dyn Store, router: &Router, clock: &Clock) -> Result<(), StoreError> {
    let doubtful = store.doubtful_facts().await?;
    let (mut certain, mut stuck): (Vec<DoubtfulFacts>, BTreeSet<u32>) = Default::default();
    metrics::set_doubtful_facts(doubtful.len());
    for one in doubtful {
        // Those of one log are settled in their order.
        if stuck.contains(&one.place.log) {
            continue;
        }
        match CustomerId::new(&one.customer) {
            Some(customer)
                if router.call(&customer, Command::Wake(clock()), Priority::Batch).await.is_err() =>
            {
                stuck.insert(one.place.log);
            }
            _ => certain.push(one),
        }
    }
    store.settle_facts(certain).await
}
