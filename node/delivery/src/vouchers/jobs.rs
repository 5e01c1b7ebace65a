//! Returns this node's leases when they expire or the node stops, and reports nearly empty pools. Every node exports the metric; only one
//! logs the warning.

use super::VoucherPools;
use crate::metrics;
use node_runtime::jobs::{self, Job, StopPhase};
use node_runtime::routing::NodeState;
use node_runtime::store::kv::Document;
use node_web::Core;
use playbook::Name;
use std::collections::BTreeMap;
use std::sync::Arc;
use storage::StoreError;
use tokio::time::Duration;
use tracing::{info, warn};

/// How often leases are checked for expiry. A node without a lease makes no store request.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often a node that issues no codes reads the levels.
const LEVEL_REFRESH_INTERVAL: Duration = Duration::from_secs(3_600);
/// A counter of loads across all pools, which nodes watch for changes.
const LOADS_KEY: &str = "voucher-loads";

pub(crate) fn start(core: &Arc<Core>) {
    let job =
        Job::periodic("voucher_leases", LEASE_CHECK_INTERVAL).stops(StopPhase::AfterRequests).draining();
    core.on_every_node(job, async |core, job| {
        let pools = core.state::<VoucherPools>();
        let mut is_low_by_pool = BTreeMap::new();
        loop {
            pools.return_leases(LeaseSelection::Ended).await?;
            report_levels(pools, &core.node, &mut is_low_by_pool).await?;
            tokio::select! {
                () = job.idle() => {}
                () = job.stopping() => return Ok(pools.return_leases(LeaseSelection::All).await?),
            }
        }
    });
    core.on_every_node(
        Job::periodic("voucher_levels", LEVEL_REFRESH_INTERVAL).watching(LOADS_KEY),
        async |core, _| {
            let Some(active) = core.node.playbook() else { return Ok(()) };
            for pool in active.playbook.vouchers.keys() {
                core.state::<VoucherPools>().level(pool).await?;
            }
            Ok(())
        },
    );
}

/// Which leases to return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LeaseSelection {
    Ended,
    All,
}

impl VoucherPools {
    /// Notifies all nodes to reread the levels. If that fails, they do so with their next lease.
    pub(crate) async fn announce_load(&self) {
        let _ = Document::<u64>::new(&*self.store, LOADS_KEY).update(|count| *count += 1).await;
    }

    pub(super) async fn return_leases(&self, selection: LeaseSelection) -> Result<(), StoreError> {
        let pools = self.local.lock().clone();
        for (pool, local) in pools {
            let mut local = local.lock().await;
            if local
                .held_lease
                .as_ref()
                .is_some_and(|held_lease| selection == LeaseSelection::All || held_lease.has_ended())
            {
                self.renew(&pool, &mut local, 0).await?;
            }
        }
        Ok(())
    }
}

async fn report_levels(
    pools: &VoucherPools,
    node: &NodeState,
    is_low_by_pool: &mut BTreeMap<Name, bool>,
) -> Result<(), StoreError> {
    let Some(active) = node.playbook() else { return Ok(()) };
    let declared = &active.playbook.vouchers;
    is_low_by_pool.retain(|pool, _| {
        let is_declared = declared.contains_key(pool);
        if !is_declared {
            metrics::set_vouchers_left(pool, 0);
        }
        is_declared
    });
    for (pool, config) in declared {
        let cached_level = pools.local(pool).lock().await.level;
        let left = match cached_level {
            Some(level) => level.remaining(),
            None => pools.level(pool).await?.remaining(),
        };
        metrics::set_vouchers_left(pool, left);
        let is_low = config.is_low(left);
        let was_low = is_low_by_pool.insert(Name::clone(pool), is_low).unwrap_or(false);
        let should_log = jobs::is_owner(pool, node.ownership());
        match (was_low, is_low) {
            (false, true) if should_log => {
                warn!(%pool, left, "few voucher codes are left: add some with `rapport voucher add`");
            }
            (true, false) if should_log => info!(%pool, left, "the pool has enough voucher codes again"),
            _ => {}
        }
    }
    Ok(())
}
