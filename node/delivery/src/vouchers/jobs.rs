//! Returns this node's leases when they end or the node stops, and reports pools that are nearly empty: by a metric on every node,
//! and once in the log of one.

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

/// How often leases are checked for their end. Without a lease that takes no store request.
const LEASES_EVERY: Duration = Duration::from_secs(1);
/// How often a node that issues no codes reads the levels.
const LEVELS_EVERY: Duration = Duration::from_secs(3_600);
/// A counter of loads across all pools, which nodes watch for changes.
const LOADS_KEY: &str = "voucher-loads";

pub(crate) fn start(core: &Arc<Core>) {
    let job = Job::periodic("voucher_leases", LEASES_EVERY).stops(StopPhase::AfterRequests).draining();
    core.on_every_node(job, async |core, job| {
        let (pools, mut low) = (core.state::<VoucherPools>(), BTreeMap::new());
        loop {
            pools.return_leases(Leases::Ended).await?;
            report_levels(pools, &core.node, &mut low).await?;
            tokio::select! {
                () = job.idle() => {}
                () = job.stopping() => return Ok(pools.return_leases(Leases::All).await?),
            }
        }
    });
    core.on_every_node(Job::periodic("voucher_levels", LEVELS_EVERY).watching(LOADS_KEY), async |core, _| {
        let Some(active) = core.node.playbook() else { return Ok(()) };
        for pool in active.playbook.vouchers.keys() {
            core.state::<VoucherPools>().level(pool).await?;
        }
        Ok(())
    });
}

/// Which leases to return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Leases {
    Ended,
    All,
}

impl VoucherPools {
    /// Has all nodes read the levels again. If that fails, they do so with their next lease.
    pub(crate) async fn announce_load(&self) {
        let _ = Document::<u64>::new(&*self.store, LOADS_KEY).update(|count| *count += 1).await;
    }

    pub(super) async fn return_leases(&self, which: Leases) -> Result<(), StoreError> {
        let pools = self.local.lock().clone();
        for (pool, local) in pools {
            let mut local = local.lock().await;
            if local.held.as_ref().is_some_and(|held| which == Leases::All || held.has_ended()) {
                self.renew(&pool, &mut local, 0).await?;
            }
        }
        Ok(())
    }
}

async fn report_levels(
    pools: &VoucherPools,
    node: &NodeState,
    low: &mut BTreeMap<Name, bool>,
) -> Result<(), StoreError> {
    let Some(active) = node.playbook() else { return Ok(()) };
    let declared = &active.playbook.vouchers;
    low.retain(|pool, _| {
        let stays = declared.contains_key(pool);
        if !stays {
            metrics::set_vouchers_left(pool, 0);
        }
        stays
    });
    for (pool, rules) in declared {
        let known = pools.local(pool).lock().await.level;
        let left = match known {
            Some(level) => level.left(),
            None => pools.level(pool).await?.left(),
        };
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
    Ok(())
}
