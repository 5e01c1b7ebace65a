//! The commands replicated through Raft, including operator requests. They hold no customer data.
//!
//! Encoded as a version followed by MessagePack with field names, so that fields can be added. The wire protocol ([`PROTOCOL`])
//! and the disk format ([`FORMAT`]) are versioned separately, so a data directory survives a protocol change.

use crate::health::Sickness;
use crate::id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, ShardId};
use crate::release::Release;
use serde::{Deserialize, Serialize};

/// The version of all traffic between nodes, including calls. The handshake refuses other versions, so raising it
/// forces a full stop. New messages wait for their cluster version instead.
pub const PROTOCOL: u16 = 3;
/// The version of the replicated state on disk. Older versions must remain readable.
pub const FORMAT: u16 = 1;

/// A transition of the replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Admits a node that is new, restarted, or back after being declared lost.
    Admit(Admission),
    /// A joining member has caught up and loaded its playbook, and can take shards.
    Ready { node: NodeId, incarnation: Incarnation },
    /// A member's lease has expired.
    Lost { node: NodeId, incarnation: Incarnation },
    /// Reassigns shards whose owners are down, skipping those that have changed since.
    Reassign(Vec<Move>),
    /// Starts handovers, skipping those that are no longer valid.
    #[serde(rename = "Begin")]
    BeginHandovers(Vec<Move>),
    /// Owners confirmed that nothing is in flight: the targets own the shards from now on.
    #[serde(rename = "Moved")]
    CompleteHandovers(Vec<(ShardId, Epoch)>),
    /// Cancels handovers. The owners keep the shards under new epochs.
    #[serde(rename = "CallOff")]
    CancelHandovers(Vec<(ShardId, Epoch)>),
    /// An operator request.
    Operator {
        #[serde(rename = "ask")]
        request: OperatorRequest,
        /// The state version that the operator saw. The request is refused after any later membership or operator change. `None`
        /// skips the check.
        #[serde(rename = "seen")]
        seen_version: Option<u64>,
    },
    /// The store was finalised at this release while all members were stopped.
    StoreFinalized(Release),
    /// A sick member hands over its shards and accepts none. For an evicted member, this updates the reason.
    Evict { node: NodeId, reason: Sickness },
    /// Ends an eviction.
    Reinstate { node: NodeId },
    /// Resets a member's back-off.
    ForgetEvictions { node: NodeId },
}

impl Command {
    /// Whether it invalidates an operator's view. Automatic shard moves do not.
    pub fn invalidates_operator_view(&self) -> bool {
        match self {
            Command::Admit(_)
            | Command::Ready { .. }
            | Command::Lost { .. }
            | Command::Operator { .. }
            | Command::StoreFinalized(_)
            | Command::Evict { .. }
            | Command::Reinstate { .. } => true,
            Command::ForgetEvictions { .. }
            | Command::Reassign(_)
            | Command::BeginHandovers(_)
            | Command::CompleteHandovers(_)
            | Command::CancelHandovers(_) => false,
        }
    }
}

/// A change of a shard's owner, valid only while the shard has this epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub shard: ShardId,
    /// The current owner's epoch.
    pub epoch: Epoch,
    pub to: NodeId,
}

/// A request to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    pub node: NodeId,
    /// The id of the node's data directory.
    pub disk: DiskId,
    pub incarnation: Incarnation,
    /// The node's peer address, as `HOST:PORT`.
    pub address: String,
    /// The failure domain. May be empty.
    pub zone: String,
    /// Informational: messages in another protocol version are never decoded.
    pub protocol: u16,
    /// The cluster recorded in the data directory, or `None` if the node never joined one.
    pub cluster: Option<ClusterId>,
    /// The cluster that owns the node's store.
    #[serde(rename = "wants")]
    pub store_cluster: ClusterId,
    #[serde(default = "Release::unreported")]
    pub release: Release,
}

/// A request by an operator, or by a node on an operator's behalf.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperatorRequest {
    /// The node hands over its shards and accepts none until it restarts.
    Drain { node: NodeId },
    /// The node accepts shards again.
    Undrain { node: NodeId },
    /// Removes the node permanently. It must own no shards.
    Remove { node: NodeId },
    /// The node keeps its shards but accepts no more.
    Cordon { node: NodeId },
    /// Ends [`OperatorRequest::Cordon`].
    Uncordon { node: NodeId },
    /// Begins a handover.
    Move { shard: ShardId, to: NodeId },
    /// Pins the shard to its owner while that owner is up.
    Pause { shard: ShardId },
    /// Ends [`OperatorRequest::Pause`].
    Unpause { shard: ShardId },
    /// Suspends all non-essential moves.
    Freeze,
    /// Ends [`OperatorRequest::Freeze`].
    Thaw,
    /// Sets the active playbook for all nodes.
    SetPlaybook {
        /// The playbook's id, 1 to 128 bytes.
        id: String,
    },
    /// A read barrier: returns once the calling node has applied all previously committed entries.
    #[serde(rename = "Confirm")]
    ReadBarrier,
    /// Raises the cluster version to that of the members, which must all have the same.
    Finalize,
    /// Like `SetPlaybook`, and counts as a change also for the active playbook. Since `ClusterVersion::V6`.
    RollBack { id: String },
}

/// An error from decoding a message or stored record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{subject} can't be read: {detail}; this program may be older than the one that wrote it")]
pub struct DecodeError {
    /// A description of the value being decoded.
    pub subject: &'static str,
    pub detail: String,
    /// Whether the version prefix shows that another release wrote the bytes.
    pub is_version_mismatch: bool,
}

/// Encodes a value in the disk format.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_as(FORMAT, value)
}

/// The inverse of [`encode`].
pub fn decode<'a, T: Deserialize<'a>>(subject: &'static str, bytes: &'a [u8]) -> Result<T, DecodeError> {
    decode_as(FORMAT, subject, bytes)
}

/// Encodes the version, followed by MessagePack with field names.
pub(crate) fn encode_as<T: Serialize>(version: u16, value: &T) -> Vec<u8> {
    let mut bytes = version.to_le_bytes().to_vec();
    msgpack::write_named(&mut bytes, value);
    bytes
}

/// The inverse of [`encode_as`].
pub(crate) fn decode_as<'a, T: Deserialize<'a>>(
    version: u16,
    subject: &'static str,
    bytes: &'a [u8],
) -> Result<T, DecodeError> {
    let invalid = |detail: String| DecodeError { subject, detail, is_version_mismatch: false };
    let (found_version, rest) =
        bytes.split_first_chunk().ok_or_else(|| invalid("it is cut off".to_owned()))?;
    let found_version = u16::from_le_bytes(*found_version);
    if found_version != version {
        let detail = format!("it is of version {found_version}, this is {version}");
        return Err(DecodeError { is_version_mismatch: true, ..invalid(detail) });
    }
    msgpack::from_slice(rest).map_err(|error| invalid(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_round_trips_and_version_mismatch_is_reported() {
        let node = NodeId::new("n1").expect("valid node name");
        let command = Command::Operator { request: OperatorRequest::Drain { node }, seen_version: Some(7) };
        let mut bytes = encode(&command);
        assert_eq!(decode::<Command>("a command", &bytes), Ok(command));
        bytes[0] = 9;
        let error = decode::<Command>("a command", &bytes).expect_err("another version");
        assert!(error.is_version_mismatch && error.to_string().contains("version 9"), "{error}");
        let truncated = decode::<Command>("a command", &[1]).expect_err("one byte");
        assert!(!truncated.is_version_mismatch, "{truncated}");
    }
}
