//! `entry.daily`: one recurring scan for each time of day, shared by all journeys of that time.
//!
//! It has a run's schedule and entry command, but no budget, rate or report: the playbook defines it, and the journeys count their entries.

use crate::pass::{IN_FLIGHT_MAX, PAGE_ROWS_MAX};
use crate::rounds::CHECK_INTERVAL;
use crate::schedule::{Anchor, Interval};
use engine::inputs::Turn;
use engine::journeys::entry::RunEntry;
use engine::state::Customer;
use engine::turn::Command;
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use jiff::tz::TimeZone;
use node_runtime::jobs::{Job, JobContext, JobResult, StopPhase};
use node_runtime::routing::Priority;
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::scan::{self, NewScan, ScanCounters, ScanKind, ScanPart};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS};
use playbook::base::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::ops::Range;
use std::sync::Arc;

/// Since `ClusterVersion::V2`, like the key that starts it.
pub(crate) const KIND: ScanKind =
    ScanKind { name: "daily_entry", is_read_only: false, run: start_part, on_end: None };
/// The record of each time's latest round. Since `ClusterVersion::V2`.
const ROUNDS_KEY: &str = "daily-entries";

/// Since `ClusterVersion::V2`.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct DailyRound {
    /// Minutes after the tenant's midnight.
    minute: u16,
    /// The planned start. Before the first round: when the time was published.
    since: Timestamp,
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
            for minute in active.playbook.journeys.daily_minutes() {
                let previous = rounds.iter().copied().find(|round| round.minute == minute);
                let previous = match previous {
                    Some(round) => round,
                    None => DailyRound { minute, since: published_at(core, &active.playbook.id).await? },
                };
                latest
                    .push(start_if_due(core, previous, checked_at..now, &active.playbook.tenant.zone).await?);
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
    zone: &TimeZone,
) -> JobResult<DailyRound> {
    let now = elapsed.end;
    core.node.observe_stored_time(previous.since, now);
    let last_at = if previous.since.is_future_dated(now) { elapsed.start } else { previous.since };

    let next = |after: &Timestamp| Some(next_start(previous.minute, *after, zone));
    let starts = std::iter::successors(next(&last_at.max(now.plus_ms(-2 * DAY_MS))), next);
    let Some(since) = starts.take(3).take_while(|start| *start <= now).last() else { return Ok(previous) };
    let previous_id = previous.scan_id(zone);
    if scan::running(core).await?.iter().any(|scan| scan.id == previous_id) {
        return Ok(previous);
    }
    let round = DailyRound { since, ..previous };
    let id = round.scan_id(zone);
    scan::start(core, NewScan { id: &id, kind: KIND.name, params: json!(round), after: None }).await?;
    Ok(round)
}

impl DailyRound {
    /// Since `ClusterVersion::V2`.
    fn scan_id(self, zone: &TimeZone) -> String {
        format!("daily:{}:{:02}{:02}", self.since.local_date(zone), self.minute / 60, self.minute % 60)
    }
}

fn start_part<'a>(core: &'a Core, part: &'a mut ScanPart) -> LocalBoxFuture<'a, JobResult> {
    Box::pin(run_part(core, part))
}

/// After a failure the page is read again, without the customers who have entered meanwhile.
async fn run_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let round = DailyRound::deserialize(&part.scan().params)?;
    loop {
        let active = core.node.require_playbook()?;
        // This node's clock may be behind that of the node which started the round.
        let now = (core.clock)().max(round.since);
        let select = move |mut customer: Customer| {
            customer.refresh_tags(&active.playbook, now);
            let turn = Turn::new(&active, now, ClusterVersion::active());
            let entries = customer.daily_entries(round.minute, round.since, turn);
            (!entries.is_empty()).then(|| (customer.customer_id().clone(), entries))
        };
        let Some(page) = part.read(PAGE_ROWS_MAX, select).await? else { return Ok(()) };
        let calls = stream::iter(page.items).map(|(customer, entries)| enter(core, customer, entries));
        calls.buffer_unordered(IN_FLIGHT_MAX).try_collect::<()>().await?;
        part.commit(page.end, &ScanCounters::new()).await?;
    }
}

async fn enter(core: &Core, customer: CustomerId, entries: Vec<RunEntry>) -> JobResult {
    for entry in entries {
        match core.router.call(&customer, Command::EnterJourney(Box::new(entry)), Priority::Batch).await {
            // A retry can't help, and would block the rest of the part.
            Err(error) if error.needs_operator() => {
                tracing::warn!(customer = %customer.pseudonym(), code = error.code(), "a daily journey entry failed");
            }
            Err(error) => return Err(error.into()),
            Ok(_) => {}
        }
    }
    Ok(())
}
