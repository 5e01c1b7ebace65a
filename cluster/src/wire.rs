//! The messages between members, and their envelope.
//!
//! Messages may be lost, duplicated or delayed. A request is repeated until its effect appears in the replicated state.

use crate::command::{Admission, DecodeError, OperatorRequest, PROTOCOL, decode_as, encode_as};
use crate::handle::RequestApplied;
use crate::health::{Health, Sickness};
use crate::id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, PeerId, ShardCount, ShardId};
use crate::state::Refusal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A message with its sender's identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Envelope {
    /// The sender's cluster, or `None` if it never joined one.
    pub cluster: Option<ClusterId>,
    pub from: NodeId,
    /// The sender's peer address.
    pub address: String,
    /// The sender's Raft id, once it has one.
    pub peer: Option<PeerId>,
    pub incarnation: Incarnation,
    pub body: Body,
}

impl Envelope {
    pub fn to_bytes(&self) -> Vec<u8> {
        encode_as(PROTOCOL, self)
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Envelope, DecodeError> {
        decode_as(PROTOCOL, "a message of a peer", bytes)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Body {
    /// An encoded raft-rs message.
    Raft(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A join request, sent to any member.
    Admit(Admission),
    /// A join request that may replace a lost member of the same name. Its sender discards its log if it is refused as removed.
    Rejoin(Admission),
    /// Accepts a join request, for the requesting disk only. A wiped node is a new member with a new Raft id.
    Welcome { disk: DiskId, cluster: ClusterId, peer: PeerId, shard_count: ShardCount },
    /// A "not leader" reply, with the leader's address if known.
    #[serde(rename = "Elsewhere")]
    NotLeader { leader: Option<String>, ticket: Option<u64> },
    /// Rejects a join request.
    Refused { incarnation: Incarnation, refusal: Refusal },
    /// Asks the leader for a lease renewal.
    Renew {
        sent_at_ms: u64,
        #[serde(default, skip_serializing_if = "Health::is_good")]
        health: Health,
    },
    /// Grants a lease from `sent_at_ms`, valid once the receiver has applied up to `applied`.
    Granted {
        incarnation: Incarnation,
        sent_at_ms: u64,
        applied: u64,
        /// The leader's diagnosis, for warnings.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        sick: BTreeMap<NodeId, Sickness>,
    },
    /// Reports drained shards to the leader.
    Released(Vec<(ShardId, Epoch)>),
    /// An operator request, sent to the leader.
    #[serde(rename = "Ask")]
    Request {
        ticket: u64,
        #[serde(rename = "ask")]
        request: OperatorRequest,
        #[serde(rename = "seen")]
        seen_version: Option<u64>,
    },
    /// A request's result, visible from the index `applied`.
    #[serde(rename = "Answered")]
    Reply {
        incarnation: Incarnation,
        ticket: u64,
        #[serde(rename = "answer")]
        result: Result<RequestApplied, Refusal>,
        applied: u64,
    },
    /// Asks for the receiver's wall clock, if its release supports that.
    ReadClock { round: u64 },
    /// The reply to [`Body::ReadClock`].
    ClockReading { incarnation: Incarnation, round: u64, wall_ms: i64 },
}
