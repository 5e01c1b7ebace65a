//! The leases that have expired lately, by which a leader tells a stalling member from a fault that many share.

use crate::id::{Incarnation, NodeId};
use std::collections::BTreeMap;

/// A second lapse within this time is a repeated one.
const REPEATED_WITHIN_MS: u64 = 600_000;
/// Lapses of different members within this time may have a common cause.
const COMMON_WITHIN_MS: u64 = 60_000;

/// Each member's latest lapse.
#[derive(Debug, Default)]
pub(super) struct Lapses(BTreeMap<NodeId, Lapse>);

#[derive(Debug)]
struct Lapse {
    incarnation: Incarnation,
    at_ms: u64,
    is_repeated: bool,
}

impl Lapses {
    pub fn record(&mut self, node: &NodeId, incarnation: Incarnation, now_ms: u64) {
        self.0.retain(|_, lapse| now_ms < lapse.at_ms + REPEATED_WITHIN_MS);
        let is_repeated = self.0.get(node).is_some_and(|last| last.incarnation == incarnation);
        self.0.insert(node.clone(), Lapse { incarnation, at_ms: now_ms, is_repeated });
    }

    /// A restart may be the remedy, so only the lapses of one process count.
    pub fn is_repeated(&self, node: &NodeId, incarnation: Incarnation) -> bool {
        self.0.get(node).is_some_and(|lapse| lapse.incarnation == incarnation && lapse.is_repeated)
    }

    /// How many members may share a current fault.
    pub fn recent_count(&self, now_ms: u64) -> usize {
        self.0.values().filter(|lapse| now_ms < lapse.at_ms + COMMON_WITHIN_MS).count()
    }
}
