//! Turn errors, classified by how the caller can recover.

use crate::serving::creation::ErasureMark;
use playbook::base::word::InternedStr;

/// A turn that failed, or whose outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum TurnError {
    /// Not applied: a queue is full. Retry after the given time.
    #[error("overloaded: {queue}; try again in {retry_after_ms} ms")]
    Overloaded {
        /// The queue that is full.
        #[serde(rename = "what", deserialize_with = "playbook::base::word::deserialize_interned")]
        queue: InternedStr,
        retry_after_ms: u64,
    },
    /// Not applied: the deadline passed before the turn started. Retry with a later deadline.
    #[error("the deadline passed before the turn began")]
    DeadlinePassed,
    /// Not applied: this node does not own the shard. Retry on the owner.
    #[error("not the owner of shard {shard}")]
    NotOwner { shard: u32 },
    /// May or may not be applied. The caller repeats the call with the same ids, or reads before it writes again.
    #[error("may or may not be applied: {0}")]
    MaybeApplied(String),
    /// Not applied: the store is unavailable. Safe to retry.
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
    /// The stored customer is unreadable. Not retryable; needs an operator.
    #[error("the customer can't be read: {0}")]
    Corrupt(String),
    /// Not applied: the call would create a customer who may have been erased since it began. Send it again with this mark, unless an
    /// earlier attempt may have been applied. Since `ClusterVersion::V4`.
    #[error("the customer may have been erased since the call began")]
    MaybeErased(ErasureMark),
}

pub(crate) fn overloaded(queue: &'static str) -> TurnError {
    TurnError::Overloaded { queue, retry_after_ms: 1_000 }
}
