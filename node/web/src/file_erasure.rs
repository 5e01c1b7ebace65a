//! Erases customers from the files of channels and feeds, on all members of a cluster.
//!
//! A node rewrites only its own files. It asks the other members through their queues of [`pending`] erasures. Parquet files never
//! change: they get the erasure's fact.

mod passes;
pub mod pending;

pub(crate) use passes::Passes;

use crate::Core;
use crate::error::Problem;
use cluster::NodeId;
use cluster::membership::Phase;
use node_outbound::allowlist::NO_PATH;
use node_tables::cells::single_line_cell;
use pending::QueuedErasure;
use playbook::base::customer_id::CustomerId;
use playbook::{Destination, Name};
use std::collections::BTreeSet;
use std::path::Path;
use tokio::sync::Mutex;

/// Held from reading facts until they are appended to a file. An erasure waits for it once. Facts read before an erasure are
/// thus in the file when it runs, and facts read later no longer name the customer.
///
/// It counts these waits. A writer that finds another count than last time discards the facts that it has kept since.
pub static FILE_WRITE_LOCK: Mutex<u64> = Mutex::const_new(0);

/// An erasure from files. It runs before and after the customer's erasure from the store: a retry no longer finds the aliases, and
/// lines are written in between.
pub struct FileErasure<'a> {
    core: &'a Core,
    /// The ids, as JSON lines and CSV cells have them.
    spellings: BTreeSet<String>,
    queued: Option<QueuedErasure>,
}

impl<'a> FileErasure<'a> {
    /// Erases from this node's files, and queues the erasure for the other members.
    ///
    /// # Errors
    /// The store failed, or 500 `internal` when a file can't be rewritten.
    pub async fn begin(core: &'a Core, ids: &[CustomerId]) -> Result<Self, Problem> {
        let spellings = ids.iter().flat_map(|id| [id.as_str().to_owned(), single_line_cell(id.as_str())]);
        let mut erasure = FileErasure { core, spellings: spellings.collect(), queued: None };
        erasure.erase_here().await?;
        erasure.queue_for_other_members().await?;
        Ok(erasure)
    }

    /// Erases again, and waits a limited time for the members that are running. Returns the others, which will erase the customer
    /// by themselves.
    ///
    /// # Errors
    /// As [`FileErasure::begin`].
    pub async fn complete(mut self) -> Result<Vec<String>, Problem> {
        // A member may have joined meanwhile.
        self.queue_for_other_members().await?;
        if let Some(queued) = &mut self.queued {
            queued.announce(self.core).await?;
        }
        self.erase_here().await?;

        let Some(queued) = &self.queued else { return Ok(Vec::new()) };
        Ok(queued.wait(self.core).await.iter().map(NodeId::to_string).collect())
    }

    async fn queue_for_other_members(&mut self) -> Result<(), Problem> {
        if self.queued.is_none() && !other_members_with_files(self.core).is_empty() {
            self.queued = Some(QueuedErasure::begin(self.core, &self.spellings).await?);
        }
        Ok(())
    }

    async fn erase_here(&self) -> Result<(), Problem> {
        let result = passes::erase_ids(self.core, self.spellings.clone()).await;
        result.map_err(|detail| Problem::internal("internal", detail))
    }
}

/// A node's file of a parallel feed: `facts.ndjson` becomes `facts.NODE.ndjson`.
pub fn node_path(path: &str, node: &str) -> Name {
    let path = Path::new(path);
    let extension =
        path.extension().map_or_else(|| node.to_owned(), |last| format!("{node}.{}", last.display()));
    (&*path.with_extension(extension).to_string_lossy()).into()
}

fn other_members_with_files(core: &Core) -> Vec<NodeId> {
    let ownership = core.node.ownership();
    if ownership.is_standalone() || paths(core, ownership.node().as_str()).is_empty() {
        return Vec::new();
    }
    let view = ownership.view();
    let members = view.state.members.iter().filter(|(_, member)| member.phase != Phase::Left);
    members.map(|(node, _)| node.clone()).filter(|node| node != ownership.node()).collect()
}

/// The files in which a node may have written under the active playbook.
fn paths(core: &Core, node: &str) -> BTreeSet<Name> {
    let Some(active) = core.node.playbook() else { return BTreeSet::new() };
    let path_of = |destination: &Destination| match destination {
        Destination::File { path } if &**path != NO_PATH => Some(path.clone()),
        _ => None,
    };
    let channels = active.playbook.adapters().filter_map(|(_, adapter)| adapter.destination.as_ref());
    let mut paths = BTreeSet::from_iter(channels.filter_map(path_of));
    let feeds = active.playbook.feeds.iter().filter(|feed| feed.parquet_every_ms.is_none());
    for path in feeds.filter_map(|feed| path_of(&feed.destination)) {
        // Cover both the shared and the per-node file, because `parallel` may have been changed.
        paths.extend([node_path(&path, node), path]);
    }
    paths
}
