//! The frames of the peer protocol and their encoding.
//!
//! MessagePack with field names; unknown fields are ignored. New frame types are gated on the cluster version. Nodes that differ in
//! [`PROTOCOL`] reject each other, so a [`Hello`] must stay readable forever. The wire names of fields and variants are fixed, regardless
//! of their Rust names.

use crate::call_error::CallError;
use crate::routing::Priority;
use actors::serving::call::{CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use bytes::Bytes;
pub use cluster::command::PROTOCOL;
use cluster::{Epoch, NodeId};
use engine::turn::export::{Export, ExportPayload};
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::AliasRoute;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::time::Instant;

/// Maximum nesting depth, enough for any JSON event data.
const DEPTH_MAX: u16 = 512;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Frame {
    /// The first frame that each side sends.
    Hello(Hello),
    /// The last frame of a connection, with the reason for closing it.
    Refused(String),
    /// Calls for the owner of their shards: a single call, or a batch of a bulk load.
    #[serde(rename = "Ask")]
    Request {
        /// The request id, unique on this connection.
        id: u64,
        /// How long the caller will wait, in milliseconds.
        #[serde(rename = "left_ms")]
        timeout_ms: u64,
        /// The calls, each for a different customer.
        calls: Vec<RoutedCall>,
    },
    /// Outcomes of calls.
    #[serde(rename = "Answer")]
    Response {
        /// The id of the request.
        id: u64,
        /// One outcome per call, in call order.
        outcomes: Vec<CallOutcome>,
    },
    /// An opaque cluster message.
    Cluster(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A liveness probe.
    Ping,
    /// The reply to a ping.
    Pong,
    /// The sender has changed the key-value record with this key.
    RecordChanged(String),
    /// Work that a feature passes on to the receiver, answered by one [`CallOutcome::Relayed`] or a failure.
    Relay {
        /// The request id, unique on this connection.
        id: u64,
        /// Opaque.
        #[serde(with = "serde_bytes")]
        work: Vec<u8>,
    },
}

/// Introduces a node to another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// The sender's protocol version.
    pub protocol: u16,
    /// The sender.
    pub node: NodeId,
    /// The cluster it belongs to; `None` before it is admitted.
    pub cluster: Option<u64>,
    /// The version of its time zone database, if reported.
    pub time_zones: Option<String>,
    /// The hash of its options `staging` and `endpoints`, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoints: Option<String>,
}

/// A call forwarded to the owner of its shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoutedCall {
    /// The epoch by which it was routed.
    pub epoch: u64,
    #[serde(rename = "asked")]
    pub call: PeerCall,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<Priority>,
    /// The latest activation that the sender knows of. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activation: Option<u64>,
}

impl RoutedCall {
    pub fn new(call: PeerCall, epoch: Epoch, priority: Priority) -> Self {
        RoutedCall { epoch: epoch.0, call, priority: Some(priority), activation: None }
    }
}

/// The wire form of a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerCall {
    pub customer: CustomerId,
    /// The alias that led to the customer.
    pub via: Option<AliasRoute>,
    pub command: Arc<Command>,
    /// The W3C trace context of the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traceparent: Option<playbook::Name>,
    #[serde(default, skip_serializing_if = "Creation::is_allowed")]
    pub creation: Creation,
}

impl PeerCall {
    pub(crate) fn into_local(self, deadline: Instant, priority: Priority) -> CustomerCall {
        let PeerCall { customer, via, command, traceparent, creation } = self;
        CustomerCall {
            customer,
            via,
            command,
            creation,
            traceparent,
            deadline,
            priority: priority.store_priority(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CallOutcome {
    /// The call succeeded.
    #[serde(rename = "Answered")]
    Succeeded(PeerResponse),
    /// The result of a [`Frame::Relay`], opaque.
    Relayed(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The call failed.
    Failed {
        /// The cause, which also indicates whether the call may have been applied.
        error: CallError,
        /// The shard's owner according to the responding node.
        hint: Option<OwnerHint>,
    },
}

/// The owner of a shard in another node's view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerHint {
    pub node: NodeId,
    /// The owner's epoch.
    pub epoch: u64,
}

/// The wire form of a call's response.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerResponse {
    customer: CustomerId,
    revision: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_new_customer: bool,
    shard: u32,
    epoch: u64,
    reply: PeerReply,
}

/// The wire form of a reply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum PeerReply {
    Plain(Reply),
    /// Customer state can be serialized to JSON but not deserialized from it, so it is sent as the export's JSON text.
    Export {
        view: Box<CustomerView>,
        state: String,
    },
}

/// The bytes could not be decoded as a frame.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a frame of protocol {PROTOCOL}: {0}")]
pub struct MalformedFrame(String);

pub fn encode(frame: &Frame) -> Bytes {
    playbook::base::msgpack::to_vec_named(frame).into()
}

/// Reads a frame that [`encode`] wrote.
pub fn decode(bytes: &[u8]) -> Result<Frame, MalformedFrame> {
    let mut reader = playbook::base::msgpack::Reader::with_depth_limit(bytes, DEPTH_MAX);
    let frame = Frame::deserialize(&mut reader).map_err(|error| MalformedFrame(error.to_string()))?;
    if reader.is_at_end() { Ok(frame) } else { Err(MalformedFrame("trailing bytes".to_owned())) }
}

impl CallOutcome {
    /// Converts a response to its wire form.
    pub fn from_response(response: CallResponse) -> CallOutcome {
        let CallResponse { customer, reply, revision, is_new_customer, shard, epoch } = response;
        let reply = match reply {
            Reply::Export(export) => match state_as_json(&export.state) {
                Ok(state) => PeerReply::Export { view: Box::new(export.view), state },
                Err(detail) => {
                    let error =
                        CallError::Turn(actors::serving::error::TurnError::Corrupt(detail.to_string()));
                    return CallOutcome::Failed { error, hint: None };
                }
            },
            reply => PeerReply::Plain(reply),
        };
        CallOutcome::Succeeded(PeerResponse { customer, revision, is_new_customer, shard, epoch, reply })
    }
}

impl From<PeerResponse> for CallResponse {
    fn from(response: PeerResponse) -> CallResponse {
        let PeerResponse { customer, revision, is_new_customer, shard, epoch, reply } = response;
        let reply = match reply {
            PeerReply::Plain(reply) => reply,
            PeerReply::Export { view, state } => {
                Reply::Export(Box::new(Export { view: *view, state: ExportPayload::Serialized(state) }))
            }
        };
        CallResponse { customer, reply, revision, is_new_customer, shard, epoch }
    }
}

/// The stored state of an export. Its serialiser is large, so local exports use this one too.
pub fn state_as_json(state: &ExportPayload) -> serde_json::Result<String> {
    match state {
        ExportPayload::Local(state) => serde_json::to_string(state),
        ExportPayload::Serialized(text) => Ok(text.clone()),
    }
}
