//! Moves the customers of one round between stages, and enters them into its journeys.
//!
//! A journey that keeps waiting for its channel is detached from the shared scan, and gets one of its own. That scan reads everybody
//! again, but selects only those who have not entered yet.

use super::stages::{self, STOCK_OF};
use super::{DailyRound, KIND, next_start};
use crate::pass::PAGE_ROWS_MAX;
use engine::forecast::daily_work::DailyWork;
use engine::inputs::Turn;
use engine::journeys::entry::RunEntry;
use engine::profile::stage_rounds::{RoundEffect, StageRound};
use engine::state::Customer;
use engine::turn::{Command, Reply};
use futures_util::future::LocalBoxFuture;
use node_api::job::ScanState;
use node_runtime::call_error::CallError;
use node_runtime::jobs::JobResult;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, NewScan, PartPage, Scan, ScanCounters, ScanPart, ScanStart};
use node_web::{Core, missed_entries};
use parking_lot::Mutex;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use serde::Deserialize;
use serde_json::json;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long one journey's channel may hold up the other journeys, in each part.
const SHARED_WAIT_MAX: Duration = Duration::from_secs(2);
/// The outcome of an entry that is left to its journey's own scan.
const DETACHED: &str = "detached";
/// The outcome of an entry that still waits when the next round is due.
const MISSED: &str = "missed";
/// Precedes a journey's id in the counter of its missed entries.
const MISSED_OF: &str = "missed:";

struct Entries<'a> {
    core: &'a Core,
    scan_id: String,
    round: DailyRound,
    /// When each journey first met a busy channel.
    waiting_since: RefCell<BTreeMap<Name, Instant>>,
    detached: RefCell<BTreeSet<Name>>,
    /// The customers of the current page, by their stage after the round.
    stock: Arc<Mutex<BTreeMap<Name, u64>>>,
}

pub(super) fn start_part<'a>(core: &'a Core, part: &'a mut ScanPart) -> LocalBoxFuture<'a, JobResult> {
    Box::pin(async move {
        let scan_id = part.scan().id.clone();
        let round = DailyRound::deserialize(&part.scan().params)?;
        let own_scans = detached_scans(core, &scan_id).await?;
        let detached = RefCell::new(own_scans.iter().filter_map(|id| only_journey(id)).collect());
        let entries = Entries {
            core,
            scan_id,
            round,
            waiting_since: RefCell::default(),
            detached,
            stock: Arc::default(),
        };
        part.write_all(&entries).await
    })
}

/// Records the stages and the missed entries. Cancelling a round also cancels the journeys that were detached from it.
pub(super) async fn finish(core: &Core, scan: &Scan) -> JobResult {
    if scan.state == ScanState::Cancelled {
        for id in detached_scans(core, &scan.id).await? {
            scan::cancel(core, &id).await?;
        }
    }

    let round = DailyRound::deserialize(&scan.params)?;
    let is_complete = scan.state != ScanState::Cancelled && only_journey(&scan.id).is_none();
    if let Some(stage_round) = round.stages.filter(|_| is_complete) {
        stages::finish(core, stage_round, &scan.counters).await?;
    }
    for (name, count) in &scan.counters {
        if let Some(journey) = name.strip_prefix(MISSED_OF) {
            tracing::warn!(journey, count, "daily entries still waited at the next round, and were missed");
            missed_entries::record(core, journey, round.since, *count).await?;
        }
    }
    Ok(())
}

impl WritingScan for Entries<'_> {
    type Item = (CustomerId, DailyWork);
    /// Each journey, with the code of its outcome. That of the life cycle has no name.
    type Outcome = Vec<(Name, String)>;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Self::Item>>> {
        let active = self.core.node.require_playbook()?;
        let round = self.round;
        let only = only_journey(&self.scan_id);
        // This node's clock may be behind that of the node which started the round.
        let now = (self.core.clock)().max(round.since);

        let stock = Arc::clone(&self.stock);
        stock.lock().clear();

        let select = move |mut customer: Customer| {
            let playbook = &*active.playbook;
            customer.refresh_tags(playbook, now);
            let turn = Turn::new(&active, now, ClusterVersion::active());
            let mut work = customer.plan_daily_work(round.minute, round.since, round.stages.as_ref(), turn);
            work.entries.retain(|entry| {
                only.as_ref().is_none_or(|journey| *journey == entry.journey)
                    && playbook
                        .journeys
                        .get(&entry.journey)
                        .is_some_and(|journey| round.enters(journey, playbook))
            });
            if let Some(stage) = round.stages.and_then(|_| customer.lifecycle.stage()) {
                *stock.lock().entry(stage.name).or_default() += 1;
            }
            (work.has_stage_turn || !work.entries.is_empty()).then(|| (customer.customer_id().clone(), work))
        };
        part.read(PAGE_ROWS_MAX, select).await
    }

    async fn attempt(&self, (customer, work): &Self::Item, _: Duration) -> Result<Self::Outcome, NoOutcome> {
        let mut outcomes = Vec::new();
        if let Some(round) = self.round.stages.filter(|_| work.has_stage_turn) {
            outcomes.push((Name::default(), self.move_stage(customer, round).await?));
        }
        for entry in &work.entries {
            outcomes.push((Name::clone(&entry.journey), self.enter(customer, entry).await?));
        }
        Ok(outcomes)
    }

    async fn count(&self, _: &PartPage<Self::Item>, outcomes: Vec<Self::Outcome>) -> JobResult<ScanCounters> {
        let mut counters = count_outcomes(outcomes.iter().flatten().map(|(_, code)| code.clone()));
        for (journey, _) in outcomes.iter().flatten().filter(|(_, code)| code == MISSED) {
            *counters.entry(format!("{MISSED_OF}{journey}")).or_default() += 1;
        }
        counters
            .extend(self.stock.lock().iter().map(|(stage, count)| (format!("{STOCK_OF}{stage}"), *count)));
        Ok(counters)
    }
}

impl Entries<'_> {
    async fn move_stage(&self, customer: &CustomerId, round: StageRound) -> Result<String, NoOutcome> {
        let code = match self.core.router.call_scanned(customer, Command::MoveStage(round)).await {
            Ok(response) => match response.reply {
                Reply::StageMoved(RoundEffect::Moved) => "moved",
                Reply::StageMoved(RoundEffect::Quiet) => "moved_quietly",
                Reply::StageMoved(RoundEffect::Unchanged) => "not_moved",
                Reply::Refused(refusal) => refusal.code,
                _ => return Err(NoOutcome::Failure("the customer's turn returned no move".into())),
            },
            Err(error) => return outcome_of_error(error),
        };
        Ok(code.to_owned())
    }

    async fn enter(&self, customer: &CustomerId, entry: &RunEntry) -> Result<String, NoOutcome> {
        let playbook = self.core.node.require_playbook()?.playbook;
        let DailyRound { minute, since, .. } = self.round;
        if self.detached.borrow().contains(&entry.journey) {
            return Ok(DETACHED.to_owned());
        }
        if (self.core.clock)() >= next_start(minute, since, &playbook.tenant.zone) {
            return Ok(MISSED.to_owned());
        }

        let command = Command::EnterJourney(Box::new(entry.clone()));
        match self.core.router.call_scanned(customer, command).await.map(|response| response.reply) {
            Ok(Reply::JourneyEntered { refusal_code }) => {
                Ok(refusal_code.unwrap_or_else(|| "entered".to_owned()))
            }
            Ok(Reply::Refused(refusal)) => Ok(refusal.code.to_owned()),
            Ok(_) => Err(NoOutcome::Failure("the customer's turn returned no entry".into())),
            Err(error) => {
                let journeys =
                    playbook.journeys.iter().filter(|journey| journey.entry.daily_minute == Some(minute));
                if error == CallError::CHANNEL_BUSY
                    && journeys.count() > 1
                    && only_journey(&self.scan_id).is_none()
                {
                    self.detach_if_slow(&entry.journey).await.map_err(NoOutcome::Failure)?;
                }
                outcome_of_error(error)
            }
        }
    }

    async fn detach_if_slow(&self, journey: &Name) -> JobResult {
        let since = *self.waiting_since.borrow_mut().entry(Name::clone(journey)).or_insert_with(Instant::now);
        // If the start fails, so does the page, and nothing is counted as detached.
        if since.elapsed() >= SHARED_WAIT_MAX && self.detached.borrow_mut().insert(Name::clone(journey)) {
            let id = detached_id(&self.scan_id, journey);
            scan::start(
                self.core,
                NewScan { id: &id, kind: KIND.name, params: json!(self.round), start: ScanStart::Beginning },
            )
            .await?;
        }
        Ok(())
    }
}

/// `daily:DATE:TIME:JOURNEY`. Since `ClusterVersion::V4`.
fn detached_id(scan_id: &str, journey: &str) -> String {
    format!("{scan_id}:{journey}")
}

/// The journey of a detached scan.
fn only_journey(scan_id: &str) -> Option<Name> {
    scan_id.splitn(4, ':').nth(3).map(Name::from)
}

/// The ids of the running scans that were detached from this one.
async fn detached_scans(core: &Core, scan_id: &str) -> JobResult<Vec<String>> {
    let prefix = detached_id(scan_id, "");
    Ok(scan::running(core)
        .await?
        .into_iter()
        .map(|scan| scan.id)
        .filter(|id| id.starts_with(&prefix))
        .collect())
}
