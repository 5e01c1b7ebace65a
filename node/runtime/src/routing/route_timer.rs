//! Logs a call that was slow and was forwarded or retried. The owner logs the stages of the turn, but sees neither of these.

use super::admission::Priority;
use actors::serving::slow_calls::SlowCalls;
use cluster::Route;
use tokio::time::Instant;

/// Times the attempts of one call, and logs on drop.
pub(super) struct RouteTimer<'a> {
    slow_calls: &'a SlowCalls,
    priority: Priority,
    started_at: Instant,
    attempts: u32,
    /// `None` while the only attempt is local.
    last_attempt: Option<(Route, Instant)>,
}

impl<'a> RouteTimer<'a> {
    pub fn start(slow_calls: &'a SlowCalls, priority: Priority) -> Self {
        RouteTimer { slow_calls, priority, started_at: Instant::now(), attempts: 0, last_attempt: None }
    }

    pub fn start_attempt(&mut self, owner: &Route, this_node: &cluster::NodeId) {
        self.attempts += 1;
        if self.attempts > 1 || owner.node != *this_node {
            self.last_attempt = Some((owner.clone(), Instant::now()));
        }
    }
}

impl Drop for RouteTimer<'_> {
    fn drop(&mut self) {
        let Some((owner, attempt_started_at)) = &self.last_attempt else { return };
        // Bulk calls queue by design.
        if self.priority == Priority::Batch {
            return;
        }

        let total = self.started_at.elapsed();
        let Some(omitted) = self.slow_calls.select(total) else { return };
        tracing::info!(
            shard = owner.shard.0,
            owner = %owner.node,
            attempts = self.attempts,
            total_ms = total.as_millis() as u64,
            last_attempt_ms = attempt_started_at.elapsed().as_millis() as u64,
            omitted,
            "a forwarded or retried call was slow"
        );
    }
}
