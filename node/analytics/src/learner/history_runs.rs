//! Learns from the purchases and imported responses of stored customers, on request and then weekly. For the algorithm, see
//! [`training::history`].
//!
//! A run is a stored request that a singleton job carries out, so another node starts it again if this one stops. The job only stores
//! the history table; the learner publishes it with the other models.

use super::shared::LEARNER;
use super::{learning_playbook, run_blocking};
use crate::counting::{FALLBACK_INTERVAL, MERGED_KEY, notify};
use actors::serving::tables::DeltaChain;
use engine::decision::Revision;
use engine::forecast::first_places::{eligible_offers, largest_shifts, varying_values};
use engine::state::Customer;
use engine::turn::examples::training_tags;
use learning::active::PlaybookState;
use learning::history::{HistoryReport, HistoryTable};
use learning::interactions::InteractionTable;
use node_api::scan::ScanPage;
use node_runtime::jobs::{Job, JobContext};
use node_runtime::store::kv::Document;
use node_runtime::store::model_tables::find_history;
use node_web::Core;
use node_web::error::Problem;
use node_web::scan::fold_page;
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use storage::{ScanCursor, Store, StoreError};
use tracing::{info, warn};
use training::history::{CustomerHistory, HistorySample, TrainingOptions};
use training::interactions::with_history;

/// The name of the job and of its record.
const LEARNING_HISTORY: &str = "learning_history";
const REPEAT_INTERVAL_MS: i64 = 7 * DAY_MS;
/// Bounds a scan in which few customers have a history and consent.
const SCANNED_MAX: u64 = 5_000_000;
/// The customers read between two reports of progress.
const PAGE_ROWS: usize = 10_000;
/// The customers for whom a dry run decides with both models.
const COMPARED_MAX: usize = 1_000;
/// A run that was interrupted this often has failed, since it may be what stops its node.
const ATTEMPTS_MAX: u32 = 5;
/// The worse models in a row that are not published. If the next is worse too, the customers have probably changed, and not the data.
pub(crate) const HELD_BACK_MAX: u32 = 2;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct HistoryRuns {
    pub latest: Option<HistoryRun>,
    pub next: Option<NextRun>,
    /// The history table that the learner is to publish.
    pub table: Option<Name>,
    /// Whether the learner is to withdraw the published table while there is no other. Since `ClusterVersion::V4`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cleared: bool,
    /// The weekly runs since `table` whose models were worse than it. Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_back_runs: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct HistoryRun {
    pub id: String,
    pub is_dry_run: bool,
    pub kept_tags: Vec<Name>,
    pub attempts: u32,
    pub scanned: u64,
    pub outcome: Option<RunOutcome>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_scheduled: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum RunOutcome {
    Learned {
        at: Timestamp,
        report: HistoryReport,
    },
    Failed(String),
    /// The model had lost over half of the lead of the one in use. Since `ClusterVersion::V5`.
    HeldBack {
        at: Timestamp,
        report: HistoryReport,
    },
}

/// The weekly repetition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NextRun {
    pub at: Timestamp,
    pub kept_tags: Vec<Name>,
}

impl HistoryRuns {
    pub fn document(store: &dyn Store) -> Document<'_, HistoryRuns> {
        Document::new(store, LEARNING_HISTORY)
    }

    pub fn running(&mut self) -> Option<&mut HistoryRun> {
        self.latest.as_mut().filter(|run| run.outcome.is_none())
    }

    /// Makes this the latest run and, unless it is a dry run, schedules its repetition.
    pub fn start(&mut self, run: HistoryRun, now: Timestamp) {
        if !run.is_dry_run {
            self.next =
                Some(NextRun { at: now.plus_ms(REPEAT_INTERVAL_MS), kept_tags: run.kept_tags.clone() });
        }
        self.latest = Some(run);
    }

    /// Returns the run to work on, if one is unfinished or due.
    fn begin_attempt(&mut self, now: Timestamp) -> Option<HistoryRun> {
        if self.running().is_none() {
            let next = self.next.take_if(|next| next.at <= now)?;
            let run = HistoryRun::new(format!("weekly-{}", now.ms()), next.kept_tags);
            self.start(HistoryRun { is_scheduled: true, ..run }, now);
        }

        let run = self.running()?;
        if run.attempts >= ATTEMPTS_MAX {
            let detail = format!("it was interrupted {ATTEMPTS_MAX} times; check the nodes' logs and memory");
            run.outcome = Some(RunOutcome::Failed(detail));
            return None;
        }
        run.attempts += 1;
        Some(run.clone())
    }

    /// Does nothing if another node has finished the run.
    fn finish(&mut self, id: &str, outcome: &RunOutcome, table: Option<&Name>) {
        let Some(run) = self.running().filter(|run| run.id == id) else { return };
        run.outcome = Some(outcome.clone());
        if let Some(table) = table {
            self.table = Some(Name::clone(table));
            self.is_cleared = false;
            self.held_back_runs = None;
        } else if matches!(outcome, RunOutcome::HeldBack { .. }) {
            *self.held_back_runs.get_or_insert(0) += 1;
        }
    }

    fn replace_lost_table(&mut self, id: &Name) {
        if self.table.take_if(|table| table == id).is_some()
            && let Some(next) = &mut self.next
        {
            next.at = Timestamp::MIN;
        }
    }
}

impl HistoryRun {
    pub fn new(id: String, kept_tags: Vec<Name>) -> Self {
        HistoryRun {
            id,
            is_dry_run: false,
            kept_tags,
            attempts: 0,
            scanned: 0,
            outcome: None,
            is_scheduled: false,
        }
    }
}

pub(crate) fn start_job(core: &Arc<Core>) {
    let job = Job::periodic(LEARNING_HISTORY, FALLBACK_INTERVAL).watching(LEARNING_HISTORY);
    core.singleton(job.retry_after(super::RETRY_AFTER), async |core, job| Ok(run_if_due(core, job).await?));
}

pub(crate) async fn clear(core: &Core) -> Result<(), StoreError> {
    let cleared = HistoryRuns { is_cleared: true, ..HistoryRuns::default() };
    HistoryRuns::document(&*core.store).update(|runs| runs.clone_from(&cleared)).await?;
    notify(core, LEARNER, MERGED_KEY);
    Ok(())
}

/// The models with the latest history table, unless `active` has that. One that is lost, as after a restore, is learned again.
pub(super) async fn unpublished_table(
    store: &dyn Store,
    active: &PlaybookState,
) -> Result<Option<InteractionTable>, StoreError> {
    let runs = HistoryRuns::document(store).peek_or_default().await?;
    let published = active.interactions.as_deref();
    let Some(id) = runs.table else {
        return Ok(published
            .filter(|table| runs.is_cleared && table.history_id().is_some())
            .map(InteractionTable::without_history));
    };
    if active.history().is_some_and(|history| *history.id() == id) {
        return Ok(None);
    }

    match find_history(store, &id).await? {
        Ok(history) => Ok(Some(with_history(published, history))),
        Err((_, error)) => {
            warn!(%error, "the history model can't be read and will be learned again");
            HistoryRuns::document(store).update(|runs| runs.replace_lost_table(&id)).await?;
            Ok(None)
        }
    }
}

async fn run_if_due(core: &Core, job: &JobContext) -> Result<(), StoreError> {
    let Some(active) = learning_playbook(core) else {
        return Ok(());
    };
    let now = (core.clock)();
    let runs = || HistoryRuns::document(&*core.store);
    // Most passes have nothing to do, and need no consensus to find that out.
    let mut stored = runs().peek_or_default().await?;
    let is_deferred = core.jobs.is_deferred() && !job.is_awaited();
    if stored.running().is_none() && (is_deferred || stored.next.is_none_or(|next| next.at > now)) {
        return Ok(());
    }
    let begin = |runs: &mut HistoryRuns| Some((runs.begin_attempt(now)?, runs.clone()));
    let Some((run, stored)) = runs().update(begin).await? else { return Ok(()) };

    // This node may not have loaded the table yet, as after a start.
    let previous = match &stored.table {
        Some(id) => find_history(&*core.store, id).await?.ok(),
        None => None,
    };
    let (table, report) = learn(core, &run, active, previous, now).await?;
    let outcome = if report.lost_lead().is_some() && stored.held_back_runs < Some(HELD_BACK_MAX) {
        warn!("the model from history is much worse than the one in use, which stays");
        RunOutcome::HeldBack { at: now, report }
    } else if table.is_some() {
        info!(dry_run = run.is_dry_run, "learned from history");
        RunOutcome::Learned { at: now, report }
    } else {
        warn!("there is too little history to learn from");
        RunOutcome::Failed(
            "there is too little history to learn from. Load it with `rapport import purchases` or `rapport import \
             responses`, and its customers' consent to `profiling` with `rapport import consents`"
                .to_owned(),
        )
    };

    let table = table.filter(|_| !run.is_dry_run && matches!(outcome, RunOutcome::Learned { .. }));
    if let Some(table) = &table {
        let store = core.store.for_bulk().unwrap_or_else(|| Arc::clone(&core.store));
        DeltaChain::default().put(&*store, table.id(), table.bytes(), (core.clock)()).await?;
    }
    runs().update(|runs| runs.finish(&run.id, &outcome, table.as_deref().map(HistoryTable::id))).await?;
    notify(core, LEARNER, MERGED_KEY);
    Ok(())
}

async fn learn(
    core: &Core,
    run: &HistoryRun,
    active: PlaybookState,
    previous: Option<Arc<HistoryTable>>,
    now: Timestamp,
) -> Result<(Option<Arc<HistoryTable>>, HistoryReport), StoreError> {
    let kept_tags = active.playbook.tags.values().filter(|tag| run.kept_tags.contains(&tag.id));
    let kept_tags = Vec::from_iter(kept_tags.map(|tag| tag.number));
    let sample = read_sample(core, run, &active, now).await;
    let (sample, compared) = sample.map_err(|problem| StoreError::Unavailable(problem.to_string()))?;
    let revision = Revision::for_version(ClusterVersion::active());
    let is_scheduled = run.is_scheduled;

    run_blocking(move || {
        let options = TrainingOptions { kept_tags: &kept_tags, previous: previous.as_deref(), is_scheduled };
        let (table, mut report) = sample.train(now, options);
        let table = table.map(Arc::new);
        if let (Some(table), Some(findings), false) = (&table, &mut report.findings, compared.is_empty()) {
            let next = active
                .clone()
                .with_models(Arc::new(with_history(active.interactions.as_deref(), Arc::clone(table))));
            findings.first_places = largest_shifts(&compared, [&active, &next], now, revision);
        }
        (table, report)
    })
    .await
}

/// Stores scan in the order of id hashes, so the first customers are an unbiased sample. Also returns those that a dry run compares.
async fn read_sample(
    core: &Core,
    run: &HistoryRun,
    active: &PlaybookState,
    now: Timestamp,
) -> Result<(HistorySample, Vec<Customer>), Problem> {
    let mut sample = HistorySample::new(Arc::clone(&active.playbook));
    let mut compared = Vec::new();
    let compared_max = if run.is_dry_run { COMPARED_MAX } else { 0 };
    let mut scanned = 0;
    let mut cursor = None;
    loop {
        let active = active.clone();
        let add = move |(sample, compared): &mut (HistorySample, Vec<Customer>), mut customer: Customer| {
            if !sample.is_full()
                && let Some(history) = customer_history(&mut customer, sample, &active, now)
            {
                sample.add(history);
                compared.extend((compared.len() < compared_max).then_some(customer));
            }
        };
        let page = ScanPage::full_range(cursor.map(ScanCursor::from), PAGE_ROWS);
        let count;
        ((sample, compared), count, cursor) = fold_page(core, page, (sample, compared), add).await?;
        scanned += count as u64;

        let set_progress = |runs: &mut HistoryRuns| {
            if let Some(running) = runs.running().filter(|running| running.id == run.id) {
                running.scanned = scanned;
            }
        };
        HistoryRuns::document(&*core.store).update(set_progress).await?;
        if cursor.is_none() || sample.is_full() || scanned >= SCANNED_MAX {
            return Ok((sample, compared));
        }
    }
}

/// `None` for a customer whom the sample does not need, or who has not consented to profiling.
fn customer_history(
    customer: &mut Customer,
    sample: &HistorySample,
    active: &PlaybookState,
    now: Timestamp,
) -> Option<CustomerHistory> {
    let playbook = &active.playbook;
    if customer.latest_purchases().is_empty()
        && customer.past_responses.is_empty()
        && !sample.needs_everybody()
    {
        return None;
    }
    customer.refresh(playbook, now);
    if !customer.consents.permits_profiling(ANY_CHANNEL, &playbook.default_bases, now) {
        return None;
    }

    let purchases = customer.new_purchases(playbook, now);
    let responses = customer.past_responses.iter();
    let revision = Revision::for_version(ClusterVersion::active());
    Some(CustomerHistory {
        hash: CustomerId::hash_of(customer.id()),
        tags: training_tags(customer, playbook, now),
        purchases: purchases
            .iter()
            .map(|(product, purchase)| (product.clone(), purchase.days().to_vec()))
            .collect(),
        last_reported_day: customer.holdings.last_reported_day(now),
        responses: responses.map(|(offer, day, accepted)| (offer.clone(), day, accepted)).collect(),
        eligible: sample.needs_eligibility().then(|| eligible_offers(customer, active, now, revision)),
        values: if sample.needs_eligibility() { varying_values(customer, playbook, now) } else { Vec::new() },
    })
}
