//! `entry.daily` and the life cycle's round: one recurring scan for each time of day, shared by everything of that time.
//!
//! It has a run's schedule and entry command, but no budget, rate or report: the playbook defines it, and the journeys count their entries.

mod entries;
mod stages;

use crate::rounds::CHECK_INTERVAL;
use crate::schedule::{Anchor, Interval};
use engine::profile::stage_rounds::StageRound;
use jiff::tz::TimeZone;
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::scan::{self, NewScan, ScanKind, ScanStart};
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::{Journey, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::ops::Range;
use std::sync::Arc;

pub(crate) const KIND: ScanKind = ScanKind {
    name: "daily_entry",
    is_read_only: false,
    run: entries::start_part,
    on_end: Some(|core, scan| Box::pin(entries::finish(core, scan))),
};
/// The record of each time's latest round.
const ROUNDS_KEY: &str = "daily-entries";
/// Follows the id of a partial round's scan. Since `ClusterVersion::V7`.
const PARTIAL_SUFFIX: &str = "-partial";

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct DailyRound {
    /// Minutes after the tenant's midnight.
    minute: u16,
    /// The planned start. Before the first round: when the time was published.
    since: Timestamp,
    /// Set if the scan moves and counts stages. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stages: Option<StageRound>,
    /// The scan leaves out what waits for a file of events, and a whole one follows. Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
}

/// The first round after `after`, at `minute` minutes after midnight.
pub fn next_start(minute: u16, after: Timestamp, zone: &TimeZone) -> Timestamp {
    let local = Timestamp::from_ms(i64::from(minute) * MINUTE_MS);
    Interval::Fixed(DAY_MS).next_start(Anchor { at: local, local: Some(local) }, after, zone)
}

pub(crate) fn start_job(core: &Arc<Core>) {
    let job = Job::periodic("daily_entries", CHECK_INTERVAL).retry_after(CHECK_INTERVAL * 4);
    core.singleton(job.stops(StopPhase::BeforeHandover), async |core, job| start_rounds(core, job).await);
}

async fn start_rounds(core: &Core, job: &JobContext) -> JobResult {
    let record = || Document::<Vec<DailyRound>>::new(&*core.store, ROUNDS_KEY);
    let mut rounds = record().get_or_default().await?;
    let mut checked_at = (core.clock)();
    loop {
        if let Some(active) = core.node.playbook() {
            let now = (core.clock)();
            let mut latest = Vec::new();
            for minute in active.playbook.daily_minutes() {
                let previous = rounds.iter().copied().find(|round| round.minute == minute);
                let previous = match previous {
                    Some(round) => round,
                    None => DailyRound::new(minute, published_at(core, &active.playbook.id).await?),
                };
                latest.push(start_if_due(core, previous, checked_at..now, &active.playbook).await?);
            }
            if latest != rounds {
                record().update(|stored| stored.clone_from(&latest)).await?;
                rounds = latest;
            }
            checked_at = now;
        }
        job.idle().await;
    }
}

/// A round is not lost if the job first sees its time after it has passed, as after a restart.
async fn published_at(core: &Core, playbook_id: &str) -> JobResult<Timestamp> {
    let now = (core.clock)();
    let activation = core.store.activations().await?.pop().filter(|last| last.playbook_id == playbook_id);
    Ok(activation.map_or(now, |activation| Timestamp::from_ms(activation.at_ms).min(now)))
}

/// Returns the latest round that has started. Of several missed rounds, only the last is made up. Repeating the call starts no second scan.
///
/// If a wrong clock has dated the previous round in the future, a round starts if its time has come within `elapsed`, since the last check.
async fn start_if_due(
    core: &Core,
    previous: DailyRound,
    elapsed: Range<Timestamp>,
    playbook: &Playbook,
) -> JobResult<DailyRound> {
    let zone = &playbook.tenant.zone;
    let now = elapsed.end;
    core.node.observe_stored_time(previous.since, now);
    let last_at = if previous.since.is_future_dated(now) { elapsed.start } else { previous.since };

    let next = |after: &Timestamp| Some(next_start(previous.minute, *after, zone));
    let starts = std::iter::successors(next(&last_at.max(now.plus_ms(-2 * DAY_MS))), next);
    let due = starts.take(3).take_while(|start| *start <= now).last();
    let Some(since) = due.or(previous.is_partial.then_some(previous.since)) else { return Ok(previous) };
    let previous_id = previous.job_id(zone);
    if due.is_some() && scan::running(core).await?.iter().any(|scan| scan.id == previous_id) {
        return Ok(previous);
    }

    let round: DailyRound = stages::plan(core, DailyRound::new(previous.minute, since), playbook).await?;
    let has_entries =
        playbook.journeys.iter().any(|journey| !journey.is_archived && round.enters(journey, playbook));
    if round != previous && (has_entries || round.stages.is_some()) {
        let id = round.job_id(zone);
        scan::start(
            core,
            NewScan { id: &id, kind: KIND.name, params: json!(round), start: ScanStart::Beginning },
        )
        .await?;
    }
    Ok(round)
}

impl DailyRound {
    fn new(minute: u16, since: Timestamp) -> Self {
        DailyRound { minute, since, stages: None, is_partial: false }
    }

    fn enters(self, journey: &Journey, playbook: &Playbook) -> bool {
        journey.entry.daily_minute == Some(self.minute)
            && !(self.is_partial && stages::waits_for_files(journey, playbook))
    }

    fn job_id(self, zone: &TimeZone) -> String {
        let id = self.scan_id(zone);
        if self.is_partial { id + PARTIAL_SUFFIX } else { id }
    }

    fn scan_id(self, zone: &TimeZone) -> String {
        format!("daily:{}:{:02}{:02}", self.since.local_date(zone), self.minute / 60, self.minute % 60)
    }
}
