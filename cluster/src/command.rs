//! What members agree on, one after another: the commands that Raft carries, and what an operator may ask for.
//!
//! Little, and never a customer. Encoded as MessagePack with names behind a version, so that fields can be added. What is said
//! ([`PROTOCOL`]) and what is kept ([`FORMAT`]) have versions of their own: a directory outlives a change of words.

use crate::id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, ShardId};
use serde::{Deserialize, Serialize};

/// The version of all that nodes say to each other, calls included. Nodes of another one are refused at the greeting, so it is
/// raised only for what an older node could not bear.
pub const PROTOCOL: u16 = 2;
/// The version of what members agree on and keep on their disks. Who raises it reads the older ones as well.
pub const FORMAT: u16 = 1;

/// One step of the agreed state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Lets a node in: new, started again, or back after it was declared lost.
    Admit(Admission),
    /// A joining member knows what was agreed and takes shards from now on.
    Ready {
        /// The member.
        node: NodeId,
        /// The start it is about.
        incarnation: Incarnation,
    },
    /// A member's lease has run out.
    Lost {
        /// The member.
        node: NodeId,
        /// The start it is about.
        incarnation: Incarnation,
    },
    /// Shards whose owners are not up get new ones. Those that have changed since are passed over.
    Reassign(Vec<Move>),
    /// Handovers begin. Those that do not fit any more are passed over.
    Begin(Vec<Move>),
    /// Owners confirmed that nothing is in flight: the targets own the shards from now on.
    Moved(Vec<(ShardId, Epoch)>),
    /// Handovers are called off: the owners own the shards anew.
    CallOff(Vec<(ShardId, Epoch)>),
    /// An operator's wish.
    Operator {
        /// The wish.
        ask: Ask,
        /// The version of the state the operator saw; refused when a member's standing or another wish has changed
        /// something since. `None`: whatever it is.
        seen: Option<u64>,
    },
}

impl Command {
    /// Whether what it changes is news to an operator, and not a shard on its way to where the plan wants it.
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
    /// Who is to own it.
    pub to: NodeId,
}

/// A node that wants in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// Its name.
    pub node: NodeId,
    /// Its data directory.
    pub disk: DiskId,
    /// How often it has been started.
    pub incarnation: Incarnation,
    /// Where it is reached, `HOST:PORT`.
    pub address: String,
    /// What fails together with it; may be empty.
    pub zone: String,
    /// The protocol it speaks, for the record: who spoke another one was not heard.
    pub protocol: u16,
    /// The cluster its directory belongs to; `None` when it was never in one.
    pub cluster: Option<ClusterId>,
    /// The cluster whose customers its store has.
    pub wants: ClusterId,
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
    Move {
        shard: ShardId,
        /// Who is to own it.
        to: NodeId,
    },
    /// The shard stays where it is while its owner is up.
    Pause { shard: ShardId },
    /// Ends [`Ask::Pause`].
    Unpause { shard: ShardId },
    /// Nothing moves that need not.
    Freeze,
    /// Ends [`Ask::Freeze`].
    Thaw,
    /// Names the playbook that all nodes should have in force.
    SetPlaybook {
        /// Its id; 1 to 128 bytes.
        id: String,
    },
    /// Nothing changes; answered when the asking node has seen all that was agreed before.
    Confirm,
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

/// Anything that is kept, as bytes.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encode_as(FORMAT, value)
}

/// What [`encode`] made.
pub fn decode<'a, T: Deserialize<'a>>(what: &'static str, bytes: &'a [u8]) -> Result<T, DecodeError> {
    decode_as(FORMAT, what, bytes)
}

/// The version, then MessagePack with names.
pub(crate) fn encode_as<T: Serialize>(version: u16, value: &T) -> Vec<u8> {
    let mut bytes = version.to_le_bytes().to_vec();
    rmp_serde::encode::write_named(&mut bytes, value).expect("our types have no part that MessagePack lacks");
    bytes
}

/// What [`encode_as`] made.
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
