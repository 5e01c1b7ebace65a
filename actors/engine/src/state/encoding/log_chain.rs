//! A summary of the last logged decision, so that the next can be logged as a delta without a read.
//!
//! It is saved atomically with the rows that it describes. For their format, see `crate::decision::log`.

use crate::state::Customer;
use crate::state::profile::derived_tags::delta::DirtyDerivations;
use crate::state::profile::tags::delta::DirtyTags;
use playbook::base::timestamp::DAY_MS;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// The longest time between the first and the last decision of a chain. Stores keep expired rows for that long.
pub const CHAIN_SPAN_MS: i64 = 14 * DAY_MS;

/// The chain of frames that the customer's next decision may continue; the default is none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LogChain {
    /// The number of frames (logged decisions) in the chain.
    pub frames: u8,
    /// The times of its first and last decision.
    pub first_ms: i64,
    pub last_ms: i64,
    /// Distinguishes chains that begin in the same millisecond.
    pub serial: u64,
    /// The hash of each part of the last frame, 8 bytes each.
    #[serde(rename = "parts")]
    pub(crate) part_hashes: ByteBuf,
    /// The fingerprints of the items that the next frame can refer to.
    #[serde(rename = "items")]
    pub(crate) item_hashes: ByteBuf,
    /// The tags written since the last frame.
    pub(crate) tags: DirtyTags,
    /// The derived tags written since the last frame; `None`: anything may differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) derivations: Option<DirtyDerivations>,
}

impl Customer {
    /// The chain that a decision at `now_ms` may continue.
    pub fn open_log_chain(&self, now_ms: i64) -> Option<&LogChain> {
        Some(&*self.log_chain).filter(|chain| chain.frames > 0 && now_ms <= chain.first_ms + CHAIN_SPAN_MS)
    }
}
