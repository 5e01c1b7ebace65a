//! The time up to which the sample holds all examples of closed response windows, whatever their labels.
//!
//! A message's acceptance is logged at once, but its non-response only by a timer, and both reach the sample only when their logs have been
//! counted. The learner therefore uses the watermark as its clock. For reports that arrive after it, see [`lateness`](super::lateness).

use crate::counting::progress::Progress;
use node_runtime::jobs::Job;
use node_runtime::routing::NodeState;
use node_runtime::timer_progress::{self, Reporter, SlowestNode};
use node_web::Core;
use playbook::base::timestamp::DAY_MS;
use playbook::{Playbook, Timestamp};
use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tokio::time::Instant;
use tracing::warn;

/// How often a node checks whether to report the progress of its timers.
const SHARE_INTERVAL: Duration = Duration::from_secs(1);
/// Offsets in a log may run ahead of the learner's clock by this much.
const CLOCK_SKEW_MS: i64 = 250;
/// While counting is further behind than this many observations, no more are taken.
const OBSERVATIONS_MAX: usize = 64;
/// Timers that have made no progress for this long cause a warning, which repeats as often.
const STALL_WARNING: Duration = Duration::from_secs(600);
/// After this long without progress, timers delay learning by no more than a day.
const STALL_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Starts the job by which each member of a cluster reports its timers.
pub fn start_job(core: &Arc<Core>) {
    let state = Cell::new(Reporter::default());
    core.on_every_node(Job::periodic("timer_progress", SHARE_INTERVAL), async move |core, _| {
        let is_needed = core.node.playbook().is_some_and(|active| learns_from_timers(&active.playbook));
        if is_needed && core.router.peers().is_some() {
            // After a failed write, the row is unknown.
            let mut reporter = state.take();
            reporter.report(&*core.store, &core.node, (core.clock)()).await?;
            state.set(reporter);
        }
        Ok(())
    });
}

/// It moves back only with the clock.
pub struct Watermark {
    at: Timestamp,
    /// When the timers were observed, and how far they had fired. Their facts may not be counted yet. Oldest first.
    observations: VecDeque<(Timestamp, Timestamp)>,
    /// The furthest that the timers have been seen, and since when they have been stuck there.
    fired_until: Timestamp,
    stalled_since: Option<Instant>,
    warned_at: Instant,
}

impl Watermark {
    pub fn new(at: Timestamp) -> Watermark {
        Watermark {
            at,
            observations: VecDeque::new(),
            fired_until: Timestamp::MIN,
            stalled_since: None,
            warned_at: Instant::now(),
        }
    }

    /// Advances as far as timers and counting allow, and returns the watermark.
    pub async fn advance(
        &mut self,
        store: &dyn Store,
        node: &NodeState,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Result<Timestamp, StoreError> {
        if self.at.is_future_dated(now) {
            *self = Watermark::new(Timestamp::from_ms(0));
        }
        self.observations.retain(|(observed_at, _)| !observed_at.is_future_dated(now));

        let mut fired_until = now;
        if learns_from_timers(playbook) {
            let slowest = timer_progress::slowest_node(store, node, now).await?;
            fired_until = self.limit_stall(&slowest, now);
        }
        if self.observations.len() < OBSERVATIONS_MAX {
            self.observations.push_back((now, fired_until));
        }

        let counted_until = counted_until(store).await?;
        while let Some(&(observed_at, fired_until)) = self.observations.front()
            && observed_at.plus_ms(CLOCK_SKEW_MS) <= counted_until
        {
            self.at = self.at.max(fired_until);
            self.observations.pop_front();
        }
        Ok(self.at.min(now))
    }

    /// The time up to which timers have fired, or are no longer waited for.
    fn limit_stall(&mut self, slowest: &SlowestNode, now: Timestamp) -> Timestamp {
        let fired_until = slowest.fired_until.min(now);
        if fired_until > self.fired_until || fired_until == now {
            self.fired_until = fired_until;
            self.stalled_since = None;
            return fired_until;
        }

        let stalled = self.stalled_since.get_or_insert_with(Instant::now).elapsed();
        if stalled.min(self.warned_at.elapsed()) >= STALL_WARNING {
            self.warned_at = Instant::now();
            warn!(
                node = %slowest.node,
                stalled_s = stalled.as_secs(),
                "learning waits for a node's timers, for up to a day: check its job `timers` and its channels"
            );
        }
        if stalled >= STALL_MAX { fired_until.max(now.plus_ms(-DAY_MS)) } else { fired_until }
    }
}

/// Whether any offer has an `answer_within`. Other impressions are logged when they happen.
fn learns_from_timers(playbook: &Playbook) -> bool {
    let mut windows =
        playbook.offers.iter().filter_map(|offer| Some(&offer.extras.as_ref()?.response_windows));
    playbook.learning.strength().is_some()
        && windows.any(|windows| windows.default_ms.is_some() || !windows.by_channel.is_empty())
}

/// The time up to which the facts of all logs have been counted; [`Timestamp::MAX`] if none are waiting.
async fn counted_until(store: &dyn Store) -> Result<Timestamp, StoreError> {
    let logs = store.fact_logs().await?;
    let progress = Progress::read_for_totals(store).await?;
    let mut until_us = i64::MAX;
    for info in logs {
        let position = progress.position(info.log).unwrap_or(0);
        if position < info.last_us {
            until_us = until_us.min(position);
        }
        until_us = until_us.min(info.watermark_us.unwrap_or(i64::MAX));
    }
    Ok(Timestamp::from_ms(until_us / 1_000))
}
