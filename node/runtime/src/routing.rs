//! Call routing and node state.
//!
//! A customer belongs to a shard, and a shard to one node. Callers need to know neither: the [`Router`] admits a call, finds the
//! owner, calls it locally or remotely, and retries where that is safe.
//!
//! Reading order: single calls ([`router`]), id normalisation ([`id_normalisation`]), bulk calls (`batch`), `local` calls,
//! [`calls_from_peers`], [`admission`] and load `shedding`, the active playbook and lifecycle ([`node_state`]), [`readiness`], and
//! consensus changes ([`cluster_change`]).

pub mod router;
pub mod id_normalisation;
mod attempts;
pub mod activation_fence;
mod batch;
mod bulk_fence;
pub mod relay;
pub mod survey;
mod local;
mod route_timer;
pub mod calls_from_peers;
pub(crate) mod admission;
mod shedding;
pub mod node_state;
pub mod readiness;
pub mod cluster_change;
pub mod test_node;

pub use admission::Priority;
pub use node_state::NodeState;
pub use router::{Router, TRACEPARENT};
