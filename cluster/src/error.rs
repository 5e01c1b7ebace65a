//! Errors from claiming shards or starting a member.

use crate::id::NodeId;
use std::path::PathBuf;

/// An error from claiming shards.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The directory was initialised by another node.
    #[error(
        "the data directory belongs to node {found}, this is node {ours}; use --node-id {found} or another --data-dir"
    )]
    OtherNode {
        /// The directory's owner.
        found: NodeId,
        /// This node.
        ours: NodeId,
    },
    /// Another process has locked the directory.
    #[error("{} is already open in another process; stop that one, or use another --data-dir", path.display())]
    InUse { path: PathBuf },
    /// The file is corrupt and must be restored from a backup.
    #[error("{} is damaged ({detail}); restore it from a backup", path.display())]
    Unreadable { path: PathBuf, detail: String },
    /// The member's Raft state is damaged. A backup would lack its latest votes and entries, so it must rejoin as a new member.
    #[error(
        "{} is damaged ({detail}). Do not restore an older copy: run `rapport node remove {node}` on \
         another node, then start this one with an empty --data-dir and --join",
        path.display()
    )]
    RaftStateLost {
        /// The member's directory.
        path: PathBuf,
        detail: String,
        node: NodeId,
    },
    /// The data was written by a newer release.
    #[error("{}: {detail}; install the version of rapport that ran here, or that the other members run", path.display())]
    Newer {
        /// The member's directory.
        path: PathBuf,
        detail: String,
    },
    /// The file can't be read or written.
    #[error("{}: {detail}", path.display())]
    Io { path: PathBuf, detail: String },
}
