//! Shard ownership: nodes, shards, epochs and leases. Keys are opaque numbers.
//!
//! Reading order: basic types ([`id`], [`membership`], [`release`]), shard assignment ([`ring`], [`placement`]), [`lease`], [`clock`], [`handoff`],
//! [`health`], the replicated state machine ([`command`], [`state`], [`raft`]), member logic and its thread ([`driver`], [`member`]), the local
//! view ([`view`], [`router`], [`handle`]), and standalone mode ([`solo`]).

pub mod id;
pub mod membership;
pub mod release;
pub mod ring;
pub mod placement;
pub mod lease;
pub mod clock;
pub mod handoff;
pub mod health;
pub mod command;
pub mod state;
pub mod raft;
mod wire;
pub mod driver;
pub mod member;
pub mod view;
pub mod router;
pub mod handle;
pub mod solo;
pub mod error;
pub mod options;

pub use command::OperatorRequest;
pub use error::ClusterError;
pub use handle::{Handle, RequestApplied, ResultCallback, Waker, Watch};
pub use handoff::OwnershipChange;
pub use id::{ClusterId, DiskId, Epoch, Incarnation, NodeId, PeerId, ShardCount, ShardId};
pub use lease::Lease;
pub use options::{ClusterOptions, MemberOptions};
pub use placement::{Owner, Placement};
pub use release::Release;
pub use router::Route;
pub use state::Refusal;
pub use view::{JoinState, Status, View};
