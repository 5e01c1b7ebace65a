//! A member's durable identity: node id, disk id, incarnation and cluster.

use crate::command::{Admission, PROTOCOL, decode, encode};
use crate::id::{ClusterId, DiskId, Incarnation, NodeId, PeerId, ShardCount};
use crate::options::MemberOptions;
use crate::placement::Placement;
use crate::raft::{Disk, DiskError, Replica};
use crate::state::State;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Why a member could not start on its disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The disk was made by another node.
    #[error("the data directory belongs to node {found}, not to {ours}")]
    OtherNode { found: NodeId, ours: NodeId },
    #[error(transparent)]
    Disk(#[from] DiskError),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct NodeRecord {
    pub node: NodeId,
    pub disk: DiskId,
    pub incarnation: Incarnation,
    /// Once it was let in.
    pub belongs: Option<ClusterRecord>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ClusterRecord {
    pub cluster: ClusterId,
    pub peer: PeerId,
    pub shard_count: ShardCount,
    /// Whether the log has held anything: an empty one is then a loss, not a beginning.
    pub log_begun: bool,
}

impl NodeRecord {
    /// Increments and persists the incarnation. With an empty disk and no seed nodes, bootstraps a cluster.
    pub fn start(options: &MemberOptions, disk: &mut dyn Disk) -> Result<NodeRecord, OpenError> {
        let mut own = match disk.read_self()? {
            Some(bytes) => {
                let own = decode::<NodeRecord>("the node's identity record", &bytes);
                own.map_err(|error| match error.is_version_mismatch {
                    true => DiskError::Newer(error.to_string()),
                    false => DiskError::Damaged(error.to_string()),
                })?
            }
            None => NodeRecord {
                node: options.node.clone(),
                disk: DiskId(options.random),
                incarnation: Incarnation(0),
                belongs: None,
            },
        };
        if own.node != options.node {
            return Err(OpenError::OtherNode { found: own.node, ours: options.node.clone() });
        }
        own.incarnation.0 += 1;
        if own.belongs.is_none() && options.join.is_empty() {
            own.belongs = Some(own.bootstrap(options, disk)?);
        }
        own.save(disk)?;
        Ok(own)
    }

    /// The log comes first: a crash in between begins again.
    fn bootstrap(&self, options: &MemberOptions, disk: &mut dyn Disk) -> Result<ClusterRecord, DiskError> {
        let cluster = options.cluster;
        let first = Admission { cluster: None, ..self.admission(options) };
        let mut state = State::born(cluster, options.shard_count, &first);
        let placement = Placement::all_on(&options.node, options.first_epoch, options.shard_count);
        state.placement = Arc::new(placement);
        state.finalized = options.finalized.clone();
        let peer = PeerId(1);
        Replica::birth(disk, peer, encode(&state))?;
        Ok(ClusterRecord { cluster, peer, shard_count: options.shard_count, log_begun: true })
    }

    pub fn save(&self, disk: &mut dyn Disk) -> Result<(), DiskError> {
        disk.replace_self(&encode(self))
    }

    pub fn peer(&self) -> Option<PeerId> {
        self.belongs.as_ref().map(|belongs| belongs.peer)
    }

    /// This node's join request.
    pub fn admission(&self, options: &MemberOptions) -> Admission {
        Admission {
            node: self.node.clone(),
            disk: self.disk,
            incarnation: self.incarnation,
            address: options.address.clone(),
            zone: options.zone.clone(),
            protocol: PROTOCOL,
            cluster: self.belongs.as_ref().map(|belongs| belongs.cluster),
            store_cluster: options.cluster,
            release: options.release.clone(),
        }
    }
}
