//! Tells operators in time that a pool of vouchers is nearly empty: by a metric on every node, and once in the log of one.

use super::VoucherPools;
use crate::metrics;
use actors::Name;
use node_runtime::jobs::{self, Job};
use node_runtime::routing::NodeState;
use node_web::Core;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Duration;
use tracing::{info, warn};

/// How often pools are looked at: a pool with `warn_below` codes lasts longer.
const LOOK_EVERY: Duration = Duration::from_secs(60);

/// Checks the pools of the active playbook.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.on_every_node(Job::periodic("voucher_levels", LOOK_EVERY), async |core, job| {
        let (pools, mut low) = (VoucherPools::new(Arc::clone(&core.store)), BTreeMap::new());
        loop {
            look(&pools, &core.node, &mut low).await;
            job.idle().await;
        }
    });
}

async fn look(pools: &VoucherPools, node: &NodeState, low: &mut BTreeMap<Name, bool>) {
    let Some(active) = node.playbook() else { return };
    let declared = &active.playbook.vouchers;
    low.retain(|pool, _| {
        let stays = declared.contains_key(pool);
        if !stays {
            metrics::set_vouchers_left(pool, 0);
        }
        stays
    });
    for (pool, rules) in declared {
        // Whatever is wrong with the store is told by others.
        let Ok(level) = pools.level(pool).await else { continue };
        let left = level.left();
        metrics::set_vouchers_left(pool, left);
        let is_low = rules.is_low(left);
        let was_low = low.insert(Name::clone(pool), is_low).unwrap_or(false);
        let speaks = jobs::is_owner(pool, node.ownership());
        match (was_low, is_low) {
            (false, true) if speaks => {
                warn!(%pool, left, "few voucher codes are left: add some with `rapport voucher add`");
            }
            (true, false) if speaks => info!(%pool, left, "the pool has enough voucher codes again"),
            _ => {}
        }
    }
}
