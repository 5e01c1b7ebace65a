//! Pauses messages that need consent to the customers in a long consent import.
//!
//! The hold first covers everybody, so that nothing slips through. All nodes then narrow it to the customers in the import.

use crate::import_rows::ImportRows;
use engine::decision::holds::id_keys;
use node_delivery::gateway::holds::{HeldPart, HoldRegistry, POLL_HOLDS_EVERY};
use node_tables::words::bare_id;
use node_web::Core;
use node_web::error::Problem;
use playbook::Name;
use playbook::base::hold::{Hold, HoldScope};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// How long gateways may take with messages that left before consents were held; they give up sooner.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(60);
/// How often it is looked whether they are through.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a hold may take to propagate to all nodes.
const HOLD_PROPAGATION_DELAY: Duration = POLL_HOLDS_EVERY.saturating_add(Duration::from_millis(500));

/// Holds what needs a consent until a long import is through, and waits for what left before. The same import holds it once.
pub async fn hold_marketing(core: &Core, import: &str) -> Result<String, Problem> {
    let hold = Hold {
        scope: HoldScope::All,
        subject: format!("import-{import}").into(),
        reason: "consents are being imported".into(),
        by: "POST /v1/imports/consents".into(),
        at: (core.clock)(),
        marketing_only: true,
        stops_experiment: false,
        is_recovery: false,
    };
    let hold = core.state::<HoldRegistry>().hold(&hold, &core.node).await?;
    if core.node.ownership().decides_alone() {
        let mut waited = Duration::ZERO;
        while core.state::<HoldRegistry>().under_way.count(&hold) > 0 && waited < IN_FLIGHT_MAX {
            sleep(LOOK_EVERY).await;
            waited += LOOK_EVERY;
        }
    } else {
        sleep(HOLD_PROPAGATION_DELAY).await;
    }
    Ok(hold.id())
}

/// Lets go of everybody whom these rows don't name. Of an import with more customers than a hold can name, everybody waits.
pub async fn release_others(core: &Core, hold: &str, mut rows: ImportRows) -> Result<(), Problem> {
    #[derive(Deserialize)]
    struct Named {
        customer: Name,
    }
    let playbook = core.node.require_playbook()?.playbook;
    let mut after = 0;
    loop {
        let part;
        (part, rows) = rows.next_part().await?;
        let playbook = Arc::clone(&playbook);
        let named = core.blocking_pool.run(move || {
            let lines = part.lines.iter().filter_map(|line| line.text.as_ref().ok());
            let ids = lines.filter_map(|text| serde_json::from_slice::<Named>(text).ok());
            let ids: Vec<Name> = ids.map(|named| named.customer).collect();
            let keys = ids.iter().flat_map(|id| id_keys(bare_id(id), &playbook)).collect();
            HeldPart { after, ids: ids.len() as u64, keys, is_last: part.is_last }
        });
        let named = named.await?;
        let is_last = named.is_last;
        match core.state::<HoldRegistry>().narrow(hold, named, (core.clock)(), &core.node).await {
            Ok(count) if !is_last => after = count,
            Ok(_) | Err(_) => return Ok(()),
        }
    }
}
