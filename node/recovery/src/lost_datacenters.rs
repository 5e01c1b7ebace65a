//! Lost data centres to which the keyspace still replicates, because the servers refused to drop them during a promotion.
//!
//! Their servers hold abandoned writes, which a repair would bring back. The replication alone does not tell a lost data centre from a
//! standby, so a record lists them until they are dropped.

use node_runtime::jobs::Job;
use node_runtime::store::kv::Document;
use node_web::Core;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::{Scylla, StoreError};
use tokio::time::sleep;
use tracing::{info, warn};

const KEY: &str = "lost-datacenters";

/// How often the replication is read while a drop is pending.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The statements that an operator still has to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingDrop {
    pub datacenters: BTreeSet<String>,
    pub statements: Vec<String>,
    pub has_tablets: bool,
}

impl std::fmt::Display for PendingDrop {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the keyspace still replicates to the lost data centre {}, from which a repair would bring abandoned writes back. Keep its \
             servers stopped, remove them with `nodetool removenode`, and run in cqlsh: {};",
            Vec::from_iter(self.datacenters.iter().map(String::as_str)).join(", "),
            self.statements.join("; ")
        )?;
        if self.has_tablets {
            f.write_str(" If ScyllaDB refuses that, as with rf_rack_valid_keyspaces, follow its own procedure for removing a data centre")?;
        }
        Ok(())
    }
}

/// What this node last read.
#[derive(Default)]
pub(crate) struct LastCheck(Mutex<Option<PendingDrop>>);

/// The warning for `cluster status`.
pub fn warning(core: &Core) -> Option<String> {
    core.state::<LastCheck>().0.lock().as_ref().map(PendingDrop::to_string)
}

/// Follows a pending drop until it is done. Only a promotion adds one, while all nodes are stopped.
pub fn start_job(core: &Arc<Core>, store: Arc<Scylla>) {
    core.on_every_node(Job::continuous("lost_datacenters"), async move |core, _| {
        loop {
            let current = pending(&store).await?;
            let previous = std::mem::replace(&mut *core.state::<LastCheck>().0.lock(), current.clone());
            match (previous, current) {
                (None, None) => return Ok(()),
                (None, Some(pending)) => warn!(message = pending.to_string()),
                (Some(_), None) => info!("the keyspace no longer replicates to a lost data centre"),
                (Some(_), Some(_)) => {}
            }
            sleep(CHECK_INTERVAL).await;
        }
    });
}

/// Records the loss of a data centre, and tries to drop it. Returns the servers' error if that fails.
pub(crate) async fn abandon(store: &Scylla, datacenter: &str) -> Result<Option<StoreError>, StoreError> {
    let add = |lost: &mut Option<BTreeSet<String>>| {
        lost.get_or_insert_default().insert(datacenter.to_owned());
        Ok::<(), StoreError>(())
    };
    document(store).update_option(add).await?;
    Ok(store.drop_datacenters(&recorded(store).await?).await.err())
}

/// Deletes the record once nothing is pending, so that a data centre of the same name can become a standby again.
pub(crate) async fn pending(store: &Scylla) -> Result<Option<PendingDrop>, StoreError> {
    let datacenters = recorded(store).await?;
    if datacenters.is_empty() {
        return Ok(None);
    }
    let statements = store.drop_statements(&datacenters).await?;
    if statements.is_empty() {
        return document(store).delete().await.map(|()| None);
    }
    Ok(Some(PendingDrop { datacenters, statements, has_tablets: store.has_tablets().await? }))
}

pub(crate) async fn recorded(store: &Scylla) -> Result<BTreeSet<String>, StoreError> {
    Ok(document(store).peek().await?.unwrap_or_default())
}

fn document(store: &Scylla) -> Document<'_, BTreeSet<String>> {
    Document::new(store, KEY)
}
