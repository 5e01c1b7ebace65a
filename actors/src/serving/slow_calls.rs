//! Times the stages of a call on its shard's owner, and limits how many slow calls are logged.
//!
//! A line names the shard and the command, but never the customer.

use crate::serving::call::CallPriority;
use crate::serving::rate_limiter::RateLimiter;
use cluster::ShardId;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// A call is slow from the latency at which decisions raise an alert.
const SLOW_CALL: Duration = Duration::from_millis(500);
/// A slow store makes every call slow.
const LINES_PER_SECOND_MAX: u32 = 1;

/// Selects the slow calls to log.
pub struct SlowCalls {
    started_at: Instant,
    limiter: RateLimiter,
    omitted: AtomicU64,
}

impl Default for SlowCalls {
    fn default() -> Self {
        let limiter = RateLimiter::full(Duration::from_secs(1));
        SlowCalls { started_at: Instant::now(), limiter, omitted: AtomicU64::new(0) }
    }
}

impl SlowCalls {
    /// If a call that took `elapsed` is to be logged, returns how many slow calls were omitted since the previous line.
    pub fn select(&self, elapsed: Duration) -> Option<u64> {
        if elapsed < SLOW_CALL {
            return None;
        }
        if !self.limiter.try_acquire(self.started_at.elapsed(), LINES_PER_SECOND_MAX).is_allowed {
            self.omitted.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        Some(self.omitted.swap(0, Ordering::Relaxed))
    }

    /// Logs a finished turn if its call was slow.
    pub(crate) fn log_turn(
        &self,
        stages: &StageTimer,
        shard: ShardId,
        command: &'static str,
        priority: CallPriority,
        error: Option<&'static str>,
    ) {
        let total = stages.queue_time + stages.turn_time();
        // Bulk calls queue by design.
        let elapsed = if priority == CallPriority::Bulk { stages.turn_time() } else { total };
        let Some(omitted) = self.select(elapsed) else { return };

        let [load_ms, apply_ms, index_ms, save_ms, effects_ms] = stages.stages_us.map(|us| us / 1_000);
        tracing::info!(
            shard = shard.0,
            command,
            outcome = error.unwrap_or("done"),
            total_ms = total.as_millis() as u64,
            queue_ms = stages.queue_time.as_millis() as u64,
            load_ms,
            apply_ms,
            index_ms,
            save_ms,
            effects_ms,
            omitted,
            "a call was slow"
        );
    }
}

/// The stages of a turn, in order.
#[derive(Clone, Copy)]
pub(crate) enum Stage {
    Load,
    Apply,
    Index,
    Save,
    Effects,
}

/// The time that a call has spent in each stage.
pub(crate) struct StageTimer {
    queue_time: Duration,
    started_at: Instant,
    stage: Stage,
    stage_started_at: Instant,
    /// Microseconds, to keep every call's future small.
    stages_us: [u32; 5],
}

impl StageTimer {
    /// Starts the first stage of a call that reached this node at `received_at`.
    pub fn start(received_at: Instant) -> Self {
        let now = Instant::now();
        StageTimer {
            queue_time: now - received_at,
            started_at: now,
            stage: Stage::Load,
            stage_started_at: now,
            stages_us: [0; 5],
        }
    }

    /// Ends the current stage and starts the next.
    pub fn enter(&mut self, stage: Stage) {
        self.finish();
        self.stage = stage;
    }

    /// Ends the current stage, and returns the time.
    pub fn finish(&mut self) -> Instant {
        let now = Instant::now();
        let elapsed_us = (now - self.stage_started_at).as_micros();
        self.stages_us[self.stage as usize] = u32::try_from(elapsed_us).unwrap_or(u32::MAX);
        self.stage_started_at = now;
        now
    }

    /// The duration of the stages that have ended.
    pub fn turn_time(&self) -> Duration {
        self.stage_started_at - self.started_at
    }
}
