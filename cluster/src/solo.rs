//! Standalone mode, in which one node owns every shard.
//!
//! The node counts its starts in its data directory. Each start is a new epoch, which fences any writes that an earlier process left in
//! flight.

use crate::error::ClusterError;
use crate::handle::Handle;
use crate::id::{Epoch, Incarnation, NodeId, ShardCount};
use crate::lease::Lease;
use crate::options::ClusterOptions;
use crate::placement::Placement;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

/// The file, next to the store, that holds the start count.
pub const FILE: &str = "ownership.msgpack";

/// A standalone node's persistent identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Ownership {
    node: NodeId,
    incarnation: Incarnation,
    shard_count: ShardCount,
}

/// Claims every shard for `options.node` under a new epoch, durable before it returns.
///
/// The caller must hold the directory's lock, which the embedded store takes.
///
/// # Errors
/// [`ClusterError::OtherNode`] when the directory belongs to another node, [`ClusterError::Unreadable`] when the file
/// is damaged, [`ClusterError::Io`] when the directory can't be written.
pub fn claim(dir: &Path, options: &ClusterOptions) -> Result<Handle, ClusterError> {
    let previous = read(dir)?;
    let next = match previous {
        Some(previous) if previous.node != options.node => {
            return Err(ClusterError::OtherNode { found: previous.node, ours: options.node.clone() });
        }
        Some(previous) => Ownership { incarnation: Incarnation(previous.incarnation.0 + 1), ..previous },
        None => Ownership {
            node: options.node.clone(),
            incarnation: Incarnation(1),
            shard_count: options.shard_count,
        },
    };
    write(dir, &next)?;
    let epoch = Epoch(next.incarnation.0);
    let placement = Placement::single_owner(&next.node, epoch, next.shard_count);
    Ok(Handle::new(next.node, placement, Lease::never_expiring()))
}

fn read(dir: &Path) -> Result<Option<Ownership>, ClusterError> {
    let path = dir.join(FILE);
    match fs::read(&path) {
        Ok(bytes) => msgpack::from_slice(&bytes)
            .map(Some)
            .map_err(|error| ClusterError::Unreadable { path, detail: error.to_string() }),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(ClusterError::Io { path, detail: error.to_string() }),
    }
}

/// Replaces the file atomically, by renaming a synced temporary file.
fn write(dir: &Path, ownership: &Ownership) -> Result<(), ClusterError> {
    let path = dir.join(FILE);
    let temp_path = dir.join(format!("{FILE}.new"));
    let bytes = msgpack::to_vec_named(ownership);
    let write_and_rename = || -> std::io::Result<()> {
        fs::create_dir_all(dir)?;
        let mut file = File::create(&temp_path)?;
        file.write_all(&bytes)?;
        file.sync_all()?;
        fs::rename(&temp_path, &path)?;
        File::open(dir)?.sync_all()
    };
    write_and_rename().map_err(|error| ClusterError::Io { path, detail: error.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ShardId;

    fn options(node: &str, shards: u32) -> ClusterOptions {
        let shard_count = ShardCount::new(shards).expect("a power of two");
        ClusterOptions { node: NodeId::new(node).expect("valid node name"), shard_count }
    }

    #[test]
    fn every_start_is_a_new_epoch_and_the_shard_count_stays() {
        let dir = tempfile::tempdir().expect("a directory");
        for (start, configured_shards) in [(1, 64), (2, 128), (3, 64)] {
            let handle = claim(dir.path(), &options("n1", configured_shards)).expect("claimed");
            assert_eq!(handle.owned_epoch(ShardId(0)), Some(Epoch(start)));
            assert_eq!(handle.shard_count().get(), 64, "the first start fixes the shard count");
        }
    }

    #[test]
    fn a_directory_belongs_to_one_node() {
        let dir = tempfile::tempdir().expect("a directory");
        claim(dir.path(), &options("n1", 64)).expect("claimed");
        let error = claim(dir.path(), &options("n2", 64)).expect_err("the directory belongs to n1");
        assert!(error.to_string().contains("n1"), "{error}");
    }

    #[test]
    fn corrupt_file_error_includes_the_path() {
        let dir = tempfile::tempdir().expect("a directory");
        fs::write(dir.path().join(FILE), b"rubbish").expect("written");
        let error = claim(dir.path(), &options("n1", 64)).expect_err("damaged");
        assert!(error.to_string().contains(FILE), "{error}");
    }
}
