//! Identifiers of nodes, shards and epochs.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// A node's name, unique in the cluster: 1 to 64 letters, digits, dots, dashes or underscores.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeId(Arc<str>);

impl NodeId {
    /// Returns `None` for an invalid name.
    pub fn new(name: &str) -> Option<Self> {
        let is_valid = (1..=64).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
        is_valid.then(|| NodeId(name.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The number of times that a node has been started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Incarnation(pub u64);

/// A shard's ownership generation.
///
/// Incremented with every change of owner. A write with a smaller epoch than the store has seen comes from a former owner. Zero, the
/// default, precedes the first owner.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Epoch(pub u64);

impl fmt::Display for Epoch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Epoch {
    /// The highest epoch. A store's write timestamps have 20 bits for it.
    pub const MAX: Epoch = Epoch((1 << 20) - 1);

    /// Returns the next epoch, or `None` after [`Epoch::MAX`].
    pub fn next(self) -> Option<Epoch> {
        (self < Epoch::MAX).then_some(Epoch(self.0 + 1))
    }
}

/// Assigned at bootstrap, and used to reject nodes of other clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClusterId(pub u64);

impl ClusterId {
    /// Hashes a name to an id; never 0, which means no cluster.
    pub fn from_name(text: &str) -> ClusterId {
        ClusterId(xxh3_64(text.as_bytes()).max(1))
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A data directory's random id. A node that returns with a different one has lost its Raft state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DiskId(pub u64);

/// A member's Raft id, never reused. The bootstrap node has 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PeerId(pub u64);

/// A fixed partition of the key space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ShardId(pub u32);

impl fmt::Display for ShardId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A power of two up to 65,536, fixed at bootstrap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct ShardCount(u32);

impl ShardCount {
    pub const MAX: u32 = 65_536;

    /// `None` unless a power of two within 1 and [`ShardCount::MAX`].
    pub fn new(count: u32) -> Option<Self> {
        (count.is_power_of_two() && count <= Self::MAX).then_some(ShardCount(count))
    }

    pub fn get(self) -> u32 {
        self.0
    }

    /// Maps a key to its shard by the highest bits, so that doubling the count splits each shard in two.
    pub fn shard_of(self, key: u64) -> ShardId {
        let bits = self.0.trailing_zeros();
        ShardId(if bits == 0 { 0 } else { (key >> (64 - bits)) as u32 })
    }
}

impl TryFrom<u32> for ShardCount {
    type Error = String;

    fn try_from(count: u32) -> Result<Self, String> {
        ShardCount::new(count).ok_or(format!("{count} shards: must be a power of two up to {}", Self::MAX))
    }
}

impl From<ShardCount> for u32 {
    fn from(count: ShardCount) -> u32 {
        count.0
    }
}
