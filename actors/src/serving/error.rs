//! Turn errors, classified by how the caller can recover.

use playbook::base::word::Word;

/// Why a turn did not happen, or may not have.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum TurnError {
    /// Not applied: a queue is full. Retry after the given time.
    #[error("overloaded: {what}; try again in {retry_after_ms} ms")]
    Overloaded {
        /// Which queue is full.
        #[serde(deserialize_with = "playbook::base::word::known")]
        what: Word,
        retry_after_ms: u64,
    },
    /// Certainly not applied: the deadline passed before the turn began. Try again with more time.
    #[error("the deadline passed before the turn began")]
    DeadlinePassed,
    /// Certainly not applied here: this node does not own the shard. Ask the owner.
    #[error("not the owner of shard {shard}")]
    NotOwner { shard: u32 },
    /// May or may not be applied. The caller repeats the call with the same ids, or reads before it writes again.
    #[error("may or may not be applied: {0}")]
    MaybeApplied(String),
    /// Certainly not applied: the store did not take it. Try again.
    #[error("the store is unavailable: {0}")]
    Unavailable(String),
    /// The stored customer can't be read. Trying again won't help; an operator has to look.
    #[error("the customer can't be read: {0}")]
    Corrupt(String),
}

pub(crate) fn overloaded(what: &'static str) -> TurnError {
    TurnError::Overloaded { what, retry_after_ms: 1_000 }
}
