//! Runs preflights: a rate-limited scan that evaluates each stored customer under a candidate playbook.
//!
//! Only one runs at a time, to bound the load. For the checks, see [`engine::decision::preflight`].

use crate::http::playbooks::active_id;
use engine::command::entry::StoredEntry;
use engine::customer::snapshot::Snapshot;
use engine::decision::preflight::{Extent, Finding, FindingSeverity, Preflight, PreflightLimits};
use learning::active::PlaybookState;
use node_api::preflight::{
    CalendarMeetingAnswer, FindingAnswer, OfferAnswer, PreflightAnswer, PreflightReport, TagGroupsAnswer,
    UnderservedAnswer,
};
use node_api::scan::ScanPage;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::counts::{Rounding, reads_tags};
use node_web::masks::{TagAccess, TagMask};
use node_web::scan::fold_rows;
use node_web::tasks::{Concurrency, Task, TaskKind, TaskState};
use parking_lot::Mutex;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Playbook, TagNumber};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::StoredCustomer;
use tokio::time::{Instant, sleep_until};

pub static PREFLIGHTS: TaskKind<PreflightOutput> =
    TaskKind::new("preflight", Concurrency::Exclusive(busy), 1);

/// The maximum length of each list in a report, which keeps its record within a few megabytes.
const LISTED_MAX: usize = 10_000;
/// Customers read at once: some 200 KB, and a few milliseconds of a reader's time.
const PAGE_ROWS: usize = 64;
/// Customers scanned in a second when the request does not say: a small part of one core for a catalogue of
/// hundreds.
pub const CUSTOMERS_PER_SECOND: u32 = 2_000;

/// How far to go and how fast.
#[derive(Clone, Copy, Debug)]
pub struct ScanPace {
    /// Customers in a second at most.
    pub per_second: u32,
    /// Customers at most; `None`: all.
    pub customers_max: Option<u64>,
}

/// What keeps a playbook from passing, beside what always does.
#[derive(Clone, Copy, Debug, Default)]
pub struct ScanLimits {
    /// Of what is counted.
    pub counts: PreflightLimits,
    /// The mean time of a decision, in microseconds.
    pub decision_us_max: Option<u64>,
}

/// The progress and results of a preflight. Stored unmasked, and masked for each reader.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct PreflightOutput {
    playbook: Name,
    customers: u64,
    unreadable: u64,
    report: Option<PreflightReport>,
    pub tags: ReportTags,
    /// The playbook that was active when it last made progress.
    ran_under: Option<String>,
}

/// What masking a report requires of its playbook, which may be a draft that is not stored.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct ReportTags {
    playbook: Name,
    pub by_offer: BTreeMap<Name, BTreeSet<TagNumber>>,
    pub access: BTreeMap<Name, TagAccess>,
}

/// Customers scanned, and time spent on decisions.
#[derive(Default)]
struct Tally {
    customers: u64,
    unreadable: u64,
    total: Duration,
    decisions: u64,
    us_max: f64,
}

impl ReportTags {
    pub fn of(playbook: &Playbook) -> Self {
        ReportTags {
            playbook: Name::clone(&playbook.id),
            by_offer: playbook
                .offers
                .iter()
                .map(|offer| (Name::clone(&offer.id), reads_tags(offer).collect()))
                .collect(),
            access: playbook
                .tags
                .values()
                .map(|tag| (Name::clone(&tag.id), TagAccess::from_tag(tag)))
                .collect(),
        }
    }

    pub fn rounding(&self, offer: &Name, mask: &TagMask) -> Rounding {
        mask.rounding_for_offer_tags(
            offer,
            self.by_offer.get(offer).into_iter().flatten().copied(),
            &self.playbook,
        )
    }
}

pub async fn start(
    core: Arc<Core>,
    active: PlaybookState,
    plan: (ScanPace, ScanLimits),
) -> Result<Task<PreflightOutput>, Problem> {
    let (playbook, ran_under) = (Name::clone(&active.playbook.id), active_id(&core));
    let output = PreflightOutput { playbook, ran_under, ..PreflightOutput::default() };
    let work =
        async move |core: &Core, output: &Mutex<PreflightOutput>| scan(core, active, plan, output).await;
    PREFLIGHTS.start(core, output, work).await
}

fn busy() -> Problem {
    let detail = "a preflight is running; wait until it finishes, or stop it with DELETE";
    Problem::conflict("preflight_running", detail)
}

/// Whether another playbook was activated after it ended.
pub fn is_superseded(run: &Task<PreflightOutput>, core: &Core) -> bool {
    run.state != TaskState::Running && run.output.ran_under != active_id(core)
}

/// The response before masking.
pub fn answer(run: &Task<PreflightOutput>) -> PreflightAnswer {
    let (state, detail, report) = match &run.state {
        TaskState::Running => ("walking", None, None),
        TaskState::Stopped => ("stopped", None, None),
        TaskState::Failed(detail) => ("failed", Some(detail.clone()), None),
        TaskState::Done => ("done", None, run.output.report.clone()),
    };
    let (preflight, playbook) = (run.id.clone(), Name::clone(&run.output.playbook));
    let PreflightOutput { customers, unreadable, .. } = run.output;
    PreflightAnswer { preflight, playbook, state: state.into(), detail, customers, unreadable, report }
}

/// A playbook as it would decide if it were activated now, with what this node has learned.
pub fn as_if_active(core: &Core, playbook: Arc<Playbook>) -> PlaybookState {
    let Some(current) = core.node.playbook() else { return PlaybookState::new(playbook, (core.clock)()) };
    let active = current
        .evidence
        .into_iter()
        .fold(PlaybookState::new(playbook, current.learning_since), PlaybookState::with_evidence);
    current.interactions.into_iter().fold(active, PlaybookState::with_models)
}

/// Runs a preflight to its end.
pub async fn scan(
    core: &Core,
    active: PlaybookState,
    (pace, limits): (ScanPace, ScanLimits),
    output: &Mutex<PreflightOutput>,
) -> Result<(), Problem> {
    let (began, playbook) = (Instant::now(), Arc::clone(&active.playbook));
    let (mut work, mut after) =
        (Box::new((Preflight::new(active).with_limits(limits.counts), Tally::default())), None);
    let customers_max = pace.customers_max.unwrap_or(u64::MAX);
    loop {
        let rows_max = (customers_max - work.1.customers).min(PAGE_ROWS as u64) as usize;
        let (page, now) = (ScanPage::full_range(after, rows_max), (core.clock)());
        (work, after) =
            fold_rows(core, page, work, move |work, id, stored| try_customer(work, id, stored, now)).await?;
        let Tally { customers, unreadable, .. } = work.1;
        let (playbook, ran_under) = (Name::clone(&playbook.id), active_id(core));
        *output.lock() =
            PreflightOutput { playbook, customers, unreadable, ran_under, ..PreflightOutput::default() };
        if after.is_none() || customers >= customers_max {
            break;
        }
        let due = Duration::from_secs_f64(customers as f64 / f64::from(pace.per_second.max(1)));
        sleep_until(began + due).await;
    }
    let extent = if after.is_none() { Extent::All } else { Extent::Sample };
    let mut output = output.lock();
    output.report = Some(report(&work, &playbook, extent, limits));
    output.tags = ReportTags::of(&playbook);
    Ok(())
}

fn report(
    (preflight, tally): &(Preflight, Tally),
    playbook: &Playbook,
    extent: Extent,
    limits: ScanLimits,
) -> PreflightReport {
    let complete = matches!(extent, Extent::All);
    let mut report = preflight.report(extent);
    let mean = tally.total.as_secs_f64() * 1e6 / tally.decisions.max(1) as f64;
    if let Some(most) = limits.decision_us_max.filter(|most| mean > *most as f64) {
        let text = format!(
            "a decision takes {mean:.0} us on average, more than {most}: check rules and formulas that many \
             offers share"
        );
        report.findings.insert(
            0,
            Finding { severity: FindingSeverity::Fail, code: "slow_decisions", offer: None, text },
        );
    }
    PreflightReport {
        passed: report.passed(),
        complete,
        decisions: report.decisions,
        empty_decisions: report.empty_decisions,
        decision_us_mean: mean,
        decision_us_max: tally.us_max,
        findings: report.findings.iter().take(LISTED_MAX).map(FindingAnswer::from_finding).collect(),
        offers: report
            .offers
            .iter()
            .take(LISTED_MAX)
            .map(|(offer, count)| OfferAnswer::new(offer, count))
            .collect(),
        calendar: report
            .calendar_overlaps
            .iter()
            .take(LISTED_MAX)
            .map(|one| CalendarMeetingAnswer::new(one, playbook))
            .collect(),
        underserved: UnderservedAnswer::from_report(&report.coverage),
        bias: report.coverage.tags.iter().map(TagGroupsAnswer::from_groups).collect(),
    }
}

/// Takes and counts the decisions of one customer. One that can't be read is counted as such, and the scan
/// goes on: an operator has to look at it.
fn try_customer(
    (preflight, tally): &mut (Preflight, Tally),
    id: &str,
    stored: &StoredCustomer,
    now: playbook::Timestamp,
) {
    let entry = CustomerId::new(id).and_then(|id| {
        Some(StoredEntry::open(&id, &Snapshot::check_entry(Arc::clone(&stored.snapshot)).ok()?))
    });
    let mut customer = match entry {
        Some(StoredEntry::Customer(customer)) => customer,
        // Its customer has a row of its own.
        Some(StoredEntry::Alias(_)) => return,
        None => {
            tally.customers += 1;
            tally.unreadable += 1;
            return;
        }
    };
    tally.customers += 1;
    customer.refresh(preflight.playbook(), now);
    preflight.count_rules(&customer, now);
    preflight.count_reach(&customer, now);
    preflight.count_coverage(&customer, now);
    let began = Instant::now();
    let decisions = preflight.decide(&customer, now);
    let took = began.elapsed();
    tally.total += took;
    tally.decisions += decisions;
    tally.us_max = tally.us_max.max(took.as_secs_f64() * 1e6 / decisions.max(1) as f64);
}
