//! The health that a member reports with each lease renewal, and its eviction when it can't serve.
//!
//! An evicted member stays in the cluster, but hands over its shards and accepts none. For the leader's decisions, see [`Monitor`].

mod lapses;
mod monitor;
#[cfg(test)]
mod tests;

pub use monitor::Monitor;

use crate::id::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The cluster version from which members are evicted.
pub const EVICTIONS_SINCE: u16 = 3;

/// What a member observes about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// Whether its clock has failed a comparison with the majority's.
    pub has_wrong_clock: bool,
    pub store: StoreHealth,
    /// The members that it can't connect to.
    pub unreachable: BTreeSet<NodeId>,
    /// Since `ClusterVersion::V4`, and sent before it too: an older leader ignores it.
    #[serde(default, skip_serializing_if = "PlaybookHealth::is_current")]
    pub playbook: PlaybookHealth,
}

impl Health {
    pub fn is_good(&self) -> bool {
        *self == Health::default()
    }
}

/// The result of a node's heartbeats to the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreHealth {
    #[default]
    Healthy,
    /// Heartbeats fail although a server responds, as under overload or without a quorum. Another node would do no better.
    Failing,
    /// No server responds to this node.
    Unreachable,
}

/// Whether a member has the cluster's playbook. Since `ClusterVersion::V4`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlaybookHealth {
    /// Also if the cluster has none.
    #[default]
    Current,
    /// It has not finished its start, and can serve nobody.
    Loading,
    /// It still has an earlier one.
    Behind,
}

impl PlaybookHealth {
    pub fn is_current(&self) -> bool {
        *self == PlaybookHealth::Current
    }
}

/// Why a member can't serve its shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sickness {
    Clock,
    Store,
    /// The connection to or from `peer` is down, and this member is the one that gives way.
    Link {
        peer: NodeId,
    },
    /// It lacks the playbook that most members have. Since `ClusterVersion::V4`.
    Playbook,
    /// Its lease has expired repeatedly. Since `ClusterVersion::V4`.
    Lease,
}

impl Sickness {
    pub fn as_str(&self) -> &'static str {
        match self {
            Sickness::Clock => "clock",
            Sickness::Store => "store",
            Sickness::Link { .. } => "link",
            Sickness::Playbook => "playbook",
            Sickness::Lease => "lease",
        }
    }

    /// Advice for operators.
    pub fn remedy(&self) -> &'static str {
        match self {
            Sickness::Clock => "Synchronise its clock",
            Sickness::Store => "Check the network between it and the servers of --scylla",
            Sickness::Link { .. } => "Check the network and the certificates between their peer addresses",
            Sickness::Playbook => "Look for the cause in its log",
            Sickness::Lease => "Check its machine for stalls, and its network for short outages",
        }
    }

    /// The other end of a broken link.
    pub fn peer(&self) -> Option<&NodeId> {
        match self {
            Sickness::Link { peer } => Some(peer),
            _ => None,
        }
    }
}

/// Continues a sentence that begins with the member's name.
impl fmt::Display for Sickness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sickness::Clock => f.write_str("has a wrong clock"),
            Sickness::Store => f.write_str("can't reach the store"),
            Sickness::Link { peer } => write!(f, "is cut off from {peer}"),
            Sickness::Playbook => f.write_str("has not loaded the active playbook"),
            Sickness::Lease => f.write_str("keeps losing its lease"),
        }
    }
}

/// A member's evictions. They outlast its restarts, and are independent of drains and cordons.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Eviction {
    /// Set while the member is evicted.
    pub reason: Option<Sickness>,
    /// The number of recent evictions, including the current one. It determines the back-off.
    pub count: u32,
}

impl Eviction {
    const BACKOFF_MIN_MS: u64 = 30_000;
    const BACKOFF_MAX_MS: u64 = 600_000;
    const BACKOFF_FACTOR: u64 = 5;

    pub fn is_active(&self) -> bool {
        self.reason.is_some()
    }

    pub fn is_empty(&self) -> bool {
        *self == Eviction::default()
    }

    /// How long the member must stay healthy before it gets shards again.
    pub fn backoff_ms(&self) -> u64 {
        let factor = Self::BACKOFF_FACTOR.saturating_pow(self.count.saturating_sub(1));
        Self::BACKOFF_MIN_MS.saturating_mul(factor).min(Self::BACKOFF_MAX_MS)
    }
}
