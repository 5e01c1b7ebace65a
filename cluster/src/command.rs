//! The commands replicated through Raft, including operator requests. They hold no customer data.
//!
//! Encoded as a version followed by MessagePack with field names, so that fields can be added. The wire protocol ([`PROTOCOL`])
//! and the disk format ([`FORMAT`]) are versioned separately, so a data directory survives a protocol change.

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
    /// Lets a node in: new, started again, or back after it was declared lost.
    Admit(Admission),
    /// A joining member has caught up and can take shards.
    Ready { node: NodeId, incarnation: Incarnation },
    /// A member's lease has run out.
    Lost { node: NodeId, incarnation: Incarnation },
    /// Shards whose owners are not up get new ones. Those that have changed since are passed over.
    Reassign(Vec<Move>),
    /// Starts handovers, skipping those that are no longer valid.
    Begin(Vec<Move>),
    /// Owners confirmed that nothing is in flight: the targets own the shards from now on.
    Moved(Vec<(ShardId, Epoch)>),
    /// Cancels handovers. The owners keep the shards under new epochs.
    CallOff(Vec<(ShardId, Epoch)>),
    /// An operator request.
    Operator {
        ask: Ask,
        /// The state version that the operator saw. The request is refused after any later membership or operator change. `None`
        /// skips the check.
        seen: Option<u64>,
    },
}

impl Command {
    /// Whether it invalidates an operator's view. Automatic shard moves do not.
    pub fn shapes(&self) -> bool {
        match self {
            Command::Admit(_) | Command::Ready { .. } | Command::Lost { .. } | Command::Operator { .. } => {
                true
            }
            Command::Reassign(_) | Command::Begin(_) | Command::Moved(_) | Command::CallOff(_) => false,
        }
    }
}

/// A shard that gets another owner, if it is still under this epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub shard: ShardId,
    /// The epoch of the owner who is to lose it.
    pub epoch: Epoch,
    pub to: NodeId,
}

/// A request to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    pub node: NodeId,
    /// Its data directory.
    pub disk: DiskId,
    /// How often it has been started.
    pub incarnation: Incarnation,
    /// Where it is reached, `HOST:PORT`.
    pub address: String,
    /// Its failure domain; may be empty.
    pub zone: String,
    /// Informational: messages in another protocol version are never decoded.
    pub protocol: u16,
    /// The cluster its directory belongs to; `None` when it was never in one.
    pub cluster: Option<ClusterId>,
    /// The cluster whose customers its store has.
    pub wants: ClusterId,
    #[serde(default = "Release::unreported")]
    pub release: Release,
}

/// What an operator, or a node on an operator's behalf, may ask for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// The node gives its shards away and takes none until it is started again.
    Drain { node: NodeId },
    /// The node takes shards again.
    Undrain { node: NodeId },
    /// The node leaves for good. It must own nothing.
    Remove { node: NodeId },
    /// The node keeps its shards and takes no more.
    Cordon { node: NodeId },
    /// Ends [`Ask::Cordon`].
    Uncordon { node: NodeId },
    /// Begins a handover.
    Move { shard: ShardId, to: NodeId },
    /// The shard stays where it is while its owner is up.
    Pause { shard: ShardId },
    /// Ends [`Ask::Pause`].
    Unpause { shard: ShardId },
    /// Suspends all non-essential moves.
    Freeze,
    /// Ends [`Ask::Freeze`].
    Thaw,
    /// Sets the active playbook for all nodes.
    SetPlaybook {
        /// Its id; 1 to 128 bytes.
        id: String,
    },
    /// A read barrier: returns once the calling node has applied everything committed before.
    Confirm,
    /// Raises the cluster version to that of the members, which must all have the same.
    Finalize,
}

/// Bytes that can't be read as what they should be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} can't be read: {detail}; this program may be older than the one that wrote it")]
pub struct DecodeError {
    /// What was being read.
    pub what: &'static str,
    /// What was wrong.
    pub detail: String,
    /// Whether it says itself that another version of the program wrote it.
    pub is_of_other_version: bool,
}

/// Encodes a value in the disk format.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_as(FORMAT, value)
}

/// The inverse of [`encode`].
pub fn decode<'a, T: Deserialize<'a>>(what: &'static str, bytes: &'a [u8]) -> Result<T, DecodeError> {
    decode_as(FORMAT, what, bytes)
}

/// The version, then MessagePack with names.
pub(crate) fn encode_as<T: Serialize>(version: u16, value: &T) -> Vec<u8> {
    let mut bytes = version.to_le_bytes().to_vec();
    rmp_serde::encode::write_named(&mut bytes, value).expect("our types have no part that MessagePack lacks");
    bytes
}

/// The inverse of [`encode_as`].
pub(crate) fn decode_as<'a, T: Deserialize<'a>>(
    version: u16,
    what: &'static str,
    bytes: &'a [u8],
) -> Result<T, DecodeError> {
    let wrong = |detail: String| DecodeError { what, detail, is_of_other_version: false };
    let (found, rest) = bytes.split_first_chunk().ok_or_else(|| wrong("it is cut off".to_owned()))?;
    let found = u16::from_le_bytes(*found);
    if found != version {
        let detail = format!("it is of version {found}, this is {version}");
        return Err(DecodeError { is_of_other_version: true, ..wrong(detail) });
    }
    rmp_serde::from_slice(rest).map_err(|error| wrong(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_reads_back_and_another_version_is_named() {
        let node = NodeId::new("n1").expect("a name");
        let command = Command::Operator { ask: Ask::Drain { node }, seen: Some(7) };
        let mut bytes = encode(&command);
        assert_eq!(decode::<Command>("a command", &bytes), Ok(command));
        bytes[0] = 9;
        let error = decode::<Command>("a command", &bytes).expect_err("another version");
        assert!(error.is_of_other_version && error.to_string().contains("version 9"), "{error}");
        let cut_off = decode::<Command>("a command", &[1]).expect_err("one byte");
        assert!(!cut_off.is_of_other_version, "{cut_off}");
    }
}
