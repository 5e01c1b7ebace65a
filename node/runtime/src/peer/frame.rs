//! The frames of the peer protocol and their encoding.
//!
//! MessagePack with field names; unknown fields are ignored. A new frame waits for its cluster version. Nodes that
//! differ in [`PROTOCOL`] reject each other, so a [`Hello`] must stay readable forever. The wire names of fields and variants are fixed,
//! regardless of their Rust names.

use crate::call_error::CallError;
use actors::serving::call::CallResponse;
use bytes::Bytes;
use cluster::NodeId;
pub use cluster::command::PROTOCOL;
use engine::command::export::{Export, ExportPayload};
use engine::command::view::CustomerView;
use engine::command::{Command, Reply};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::AliasRoute;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How deep values may lie within each other: data of events of any shape that JSON may have.
const DEPTH_MAX: u16 = 512;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Frame {
    /// The first of each side.
    Hello(Hello),
    /// The last of a connection: why it is closed.
    Refused(String),
    /// Calls for the owner of their shards: one, or many of a bulk load.
    Ask {
        /// Their number on this connection.
        id: u64,
        /// How long the caller will wait, in milliseconds.
        left_ms: u64,
        /// The calls, each of another customer.
        calls: Vec<RoutedCall>,
    },
    /// Outcomes of calls.
    Answer {
        /// The number of the calls on this connection.
        id: u64,
        /// One outcome a call, in the order of the calls.
        outcomes: Vec<CallOutcome>,
    },
    /// A message of the cluster, opaque.
    Cluster(#[serde(with = "serde_bytes")] Vec<u8>),
    /// Are you there?
    Ping,
    /// Yes.
    Pong,
    /// The sender has changed the key-value record with this key.
    RecordChanged(String),
    /// Work that a feature passes on to the receiver, answered by one [`CallOutcome::Relayed`] or a failure.
    Relay {
        /// Its number on this connection.
        id: u64,
        /// Opaque.
        #[serde(with = "serde_bytes")]
        work: Vec<u8>,
    },
    /// Since `ClusterVersion::TEST`.
    TestRelease,
}

/// Introduces a node to another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The version of the frames that it speaks.
    pub protocol: u16,
    /// The node that speaks.
    pub node: NodeId,
    /// The cluster it belongs to; `None` before it is admitted.
    pub cluster: Option<u64>,
    /// The version of its time zone database, if reported.
    pub time_zones: Option<String>,
    /// The hash of its options `staging` and `endpoints`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoints: Option<String>,
}

/// A call on its way to the owner of its shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutedCall {
    /// The epoch by which it was routed.
    pub epoch: u64,
    #[serde(rename = "asked")]
    pub call: PeerCall,
}

/// A call as it travels between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerCall {
    pub customer: CustomerId,
    /// The alias that led to the customer.
    pub via: Option<AliasRoute>,
    /// What the customer is to do.
    pub command: Arc<Command>,
    /// The W3C trace context of the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<playbook::Name>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CallOutcome {
    /// The customer has answered.
    Answered(PeerAnswer),
    /// The result of a [`Frame::Relay`], opaque.
    Relayed(#[serde(with = "serde_bytes")] Vec<u8>),
    /// There is no answer.
    Failed {
        /// Why, and whether it may be applied.
        error: CallError,
        /// The owner of the shard in the view of the node that was asked.
        hint: Option<OwnerHint>,
    },
}

/// The owner of a shard in another node's view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerHint {
    /// The owner.
    pub node: NodeId,
    /// The owner's epoch.
    pub epoch: u64,
}

/// An answer as it travels between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerAnswer {
    customer: CustomerId,
    revision: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_new_customer: bool,
    shard: u32,
    epoch: u64,
    reply: PeerReply,
}

/// A reply as it travels between nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum PeerReply {
    Plain(Reply),
    /// The state of a customer can be written as JSON and not read back: it travels as the JSON that an
    /// export shows.
    Export {
        view: Box<CustomerView>,
        state: String,
    },
}

/// Bytes that are no frame.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a frame of protocol {PROTOCOL}: {0}")]
pub struct MalformedFrame(String);

pub fn encode(frame: &Frame) -> Bytes {
    rmp_serde::to_vec_named(frame).expect("frames hold nothing that MessagePack lacks").into()
}

/// Reads a frame that [`encode`] wrote.
pub fn decode(bytes: &[u8]) -> Result<Frame, MalformedFrame> {
    let mut reader = playbook::base::msgpack::Reader::with_depth_limit(bytes, DEPTH_MAX);
    let frame = Frame::deserialize(&mut reader).map_err(|error| MalformedFrame(error.to_string()))?;
    match reader.is_at_end() {
        true => Ok(frame),
        false => Err(MalformedFrame("there are bytes after its end".to_owned())),
    }
}

impl CallOutcome {
    /// An answer, ready to travel.
    pub fn from_answer(answer: CallResponse) -> CallOutcome {
        let CallResponse { customer, reply, revision, is_new_customer, shard, epoch } = answer;
        let reply = match reply {
            Reply::Export(export) => match state_as_json(&export.state) {
                Ok(state) => PeerReply::Export { view: Box::new(export.view), state },
                Err(detail) => {
                    let error = CallError::Turn(actors::serving::error::TurnError::Corrupt(detail));
                    return CallOutcome::Failed { error, hint: None };
                }
            },
            reply => PeerReply::Plain(reply),
        };
        CallOutcome::Answered(PeerAnswer { customer, revision, is_new_customer, shard, epoch, reply })
    }
}

impl From<PeerAnswer> for CallResponse {
    fn from(answered: PeerAnswer) -> CallResponse {
        let PeerAnswer { customer, revision, is_new_customer, shard, epoch, reply } = answered;
        let reply = match reply {
            PeerReply::Plain(reply) => reply,
            PeerReply::Export { view, state } => {
                Reply::Export(Box::new(Export { view: *view, state: ExportPayload::Serialized(state) }))
            }
        };
        CallResponse { customer, reply, revision, is_new_customer, shard, epoch }
    }
}

fn state_as_json(state: &ExportPayload) -> Result<String, String> {
    match state {
        ExportPayload::Local(state) => serde_json::to_string(state).map_err(|error| error.to_string()),
        ExportPayload::Serialized(text) => Ok(text.clone()),
    }
}
