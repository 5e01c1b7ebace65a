//! Applies the leader's decisions to evict and reinstate members.

use super::State;
use crate::health::{Eviction, Sickness};
use crate::id::NodeId;
use std::sync::Arc;

impl State {
    /// Checks the freeze again, since an operator's request may have been committed after the leader decided.
    pub(super) fn evict(&mut self, node: &NodeId, reason: &Sickness) -> bool {
        let is_new = !self.members.is_evicted(node);
        if is_new && (self.frozen || !self.another_accepts_shards(node)) {
            return false;
        }
        self.update_eviction(node, |eviction| {
            eviction.reason = Some(reason.clone());
            eviction.count = eviction.count.saturating_add(u32::from(is_new));
        })
    }

    /// Returns whether anything changed.
    pub(crate) fn update_eviction(&mut self, node: &NodeId, update: impl FnOnce(&mut Eviction)) -> bool {
        let Some(member) = Arc::make_mut(&mut self.members).get_mut(node) else { return false };
        let before = member.eviction.clone();
        update(&mut member.eviction);
        member.eviction != before
    }
}
