//! Pauses messages that need consent to the customers in a file of consents, while it is imported or stopped.
//!
//! The hold first covers all customers, so that nothing slips through. All nodes then narrow it to the customers in the import.

use crate::imports::read::rows::{BATCH_BYTES, ImportRows};
use engine::policy::holds::id_keys;
use node_delivery::gateway::holds::{CustomerListChunk, HOLDS_POLL_INTERVAL, HoldError, HoldRegistry};
use node_tables::cell_values::bare_id;
use node_web::Core;
use node_web::error::Problem;
use playbook::Name;
use playbook::base::hold::{Hold, HoldCause, HoldScope};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How long to wait for messages that were in flight when the hold began. Gateway requests time out sooner.
const IN_FLIGHT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long a hold may take to propagate to all nodes.
const HOLD_PROPAGATION_DELAY: Duration = HOLDS_POLL_INTERVAL.saturating_add(Duration::from_millis(500));

/// Holds messages that need consent until an import ends, and waits for those in flight. Idempotent per content.
pub async fn hold_marketing(core: &Core, content: &str, reason: &str) -> Result<String, Problem> {
    let subject = format!("import-{content:.12}");
    let hold = Hold::new(HoldScope::All, &subject, "import of consents", reason, (core.clock)())
        .with_cause(HoldCause::ConsentImport);
    let hold = core.state::<HoldRegistry>().hold(&hold, &core.node).await?;
    if core.node.ownership().is_standalone() {
        let mut waited = Duration::ZERO;
        while core.state::<HoldRegistry>().in_flight.count(&hold) > 0 && waited < IN_FLIGHT_TIMEOUT {
            sleep(POLL_INTERVAL).await;
            waited += POLL_INTERVAL;
        }
    } else {
        sleep(HOLD_PROPAGATION_DELAY).await;
    }
    Ok(hold.id())
}

/// Does nothing if an operator has released the hold already.
pub async fn release_hold(core: &Core, hold: &str) -> Result<(), Problem> {
    match core.state::<HoldRegistry>().release(hold, &core.node).await {
        Ok(_) | Err(HoldError::Unknown { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Narrows the hold to the customers in `rows`. If there are more than a hold can list, it continues to cover everyone.
pub async fn narrow_hold(core: &Core, hold: &str, mut rows: ImportRows) -> Result<(), Problem> {
    #[derive(Deserialize)]
    struct CustomerField {
        customer: Name,
    }
    let playbook = core.node.require_playbook()?.playbook;
    let mut after = 0;
    loop {
        let batch;
        (batch, rows) = rows.next_batch(BATCH_BYTES).await?;
        let playbook = Arc::clone(&playbook);
        let task = core.blocking_pool.run(move || {
            let lines = batch.rows.iter().flatten();
            let ids = lines.filter_map(|line| serde_json::from_slice::<CustomerField>(&line.json).ok());
            let ids: Vec<Name> = ids.map(|row| row.customer).collect();
            let keys = ids.iter().flat_map(|id| id_keys(bare_id(id), &playbook)).collect();
            CustomerListChunk { offset: after, id_count: ids.len() as u64, keys, is_last: batch.is_last }
        });
        let held_part = task.await?;
        let is_last = held_part.is_last;
        match core.state::<HoldRegistry>().add_customers(hold, held_part, (core.clock)(), &core.node).await {
            Ok(count) if !is_last => after = count,
            Ok(_) | Err(_) => return Ok(()),
        }
    }
}
