//! Runs preflights: a rate-limited scan that evaluates each stored customer under a candidate playbook.
//!
//! Only one runs at a time, to bound the load. For the checks, see [`engine::forecast::preflight`].

use crate::Playbooks;
use crate::review::comparison;
use crate::versions::active_files::active_id;
use engine::decision::Revision;
use engine::forecast::preflight::{Extent, Finding, FindingSeverity, Preflight, PreflightLimits};
use engine::state::snapshot::Snapshot;
use engine::turn::entry::StoredEntry;
use learning::active::PlaybookState;
use node_api::causes::EXAMPLES_MAX;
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
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook, TagNumber};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::StoredCustomer;
use tokio::time::{Instant, sleep_until};

pub static PREFLIGHTS: TaskKind<PreflightOutput> =
    TaskKind::new("preflight", Concurrency::Exclusive(already_running_error), 1);

/// The maximum length of each list in a report, which keeps its record small enough for one transaction.
const LIST_LEN_MAX: usize = 1_000;
/// Customers per page: about 200 KB, and a few milliseconds of a reader's time.
const PAGE_ROWS: usize = 64;
/// The default scan rate. It uses a small part of one core with hundreds of offers.
pub const CUSTOMERS_PER_SECOND: u32 = 2_000;

/// The rate limit and extent of a scan.
#[derive(Clone, Copy, Debug)]
pub struct ScanBudget {
    /// Maximum customers per second.
    pub per_second: u32,
    /// `None` scans all customers.
    pub customers_max: Option<u64>,
    /// The one tag by which disparities are looked for.
    pub compared_tag: Option<TagNumber>,
}

/// Optional thresholds that fail a preflight, in addition to the built-in checks.
#[derive(Clone, Copy, Debug, Default)]
pub struct FailureThresholds {
    /// Thresholds on customer counts.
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
    /// The playbook that was active when the preflight last made progress.
    #[serde(rename = "ran_under")]
    active_playbook_id: Option<String>,
}

/// The tag metadata needed to mask a report. It is copied because the playbook may be a draft that is not stored.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct ReportTags {
    playbook: Name,
    pub by_offer: BTreeMap<Name, BTreeSet<TagNumber>>,
    pub access: BTreeMap<Name, TagAccess>,
}

/// Customers scanned, and time spent on decisions.
#[derive(Default)]
struct ScanStats {
    customers: u64,
    unreadable: u64,
    decision_time: Duration,
    decisions: u64,
    decision_us_max: f64,
}

impl ReportTags {
    pub fn from_playbook(playbook: &Playbook) -> Self {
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

    /// Keeps the offers that the report has counts of, and a reader of each tag, since any reader of a hidden one rounds the totals.
    fn for_report(mut self, report: &PreflightReport) -> Self {
        let mut named = BTreeSet::from_iter(report.offers.iter().map(|offer| &offer.offer));
        for tag in &report.bias {
            named.extend(tag.disparities.iter().map(|disparity| &disparity.offer));
            named.extend(tag.groups.iter().flat_map(|group| &group.offers).map(|rate| &rate.offer));
        }

        let mut read = BTreeSet::new();
        self.by_offer.retain(|offer, tags| {
            let is_first_reader = !tags.is_subset(&read);
            read.extend(tags.iter().copied());
            is_first_reader || named.contains(offer)
        });
        self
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
    settings: (ScanBudget, FailureThresholds),
) -> Result<Task<PreflightOutput>, Problem> {
    let playbook = Name::clone(&active.playbook.id);
    let ran_under = active_id(&core);
    let output = PreflightOutput { playbook, active_playbook_id: ran_under, ..PreflightOutput::default() };
    let work = async move |core: &Core, output: &Mutex<PreflightOutput>| {
        scan(core, active, settings, output).await?;
        if settings.0.compared_tag.is_some() {
            let output = output.lock().clone();
            comparison::keep(core, output).await?;
        } else if output.lock().report.as_ref().is_some_and(|report| report.passed) {
            let task = Task { id: String::new(), state: TaskState::Done, output: output.lock().clone() };
            *core.state::<Playbooks>().passed_preflight.lock() = Some((Instant::now(), to_response(&task)));
        }
        Ok(())
    };
    PREFLIGHTS.start(core, output, work).await
}

fn already_running_error() -> Problem {
    let detail = "a preflight is running; wait until it finishes, or stop it with DELETE";
    Problem::conflict("preflight_running", detail)
}

/// Whether another playbook was activated after the preflight ended.
pub fn is_superseded(task: &Task<PreflightOutput>, core: &Core) -> bool {
    task.state != TaskState::Running && task.output.active_playbook_id != active_id(core)
}

/// The response before masking.
pub fn to_response(task: &Task<PreflightOutput>) -> PreflightAnswer {
    let (state, detail, report) = match &task.state {
        TaskState::Running => ("walking", None, None),
        TaskState::Stopped => ("stopped", None, None),
        TaskState::Failed(detail) => ("failed", Some(detail.clone()), None),
        TaskState::Done => ("done", None, task.output.report.clone()),
    };
    let preflight = task.id.clone();
    let playbook = Name::clone(&task.output.playbook);
    let PreflightOutput { customers, unreadable, .. } = task.output;
    PreflightAnswer {
        preflight,
        playbook,
        state: state.into(),
        detail,
        customers,
        unreadable,
        report,
        ended_at: None,
    }
}

/// Combines a candidate playbook with this node's current outcome counts and models, as an activation would.
pub fn as_if_active(core: &Core, playbook: Arc<Playbook>) -> PlaybookState {
    let Some(current) = core.node.playbook() else { return PlaybookState::new(playbook, (core.clock)()) };
    let active = current
        .outcome_counts
        .into_iter()
        .fold(PlaybookState::new(playbook, current.learning_since), PlaybookState::with_outcome_counts);
    current.interactions.into_iter().fold(active, PlaybookState::with_models)
}

/// Runs a preflight to its end.
pub async fn scan(
    core: &Core,
    active: PlaybookState,
    (budget, limits): (ScanBudget, FailureThresholds),
    output: &Mutex<PreflightOutput>,
) -> Result<(), Problem> {
    let started = Instant::now();
    let playbook = Arc::clone(&active.playbook);
    let revision = Revision::for_version(ClusterVersion::active());
    let mut state = Box::new((
        Preflight::new(active, revision).with_limits(limits.counts).comparing_by(budget.compared_tag),
        ScanStats::default(),
    ));
    let mut cursor = None;
    let customers_max = budget.customers_max.unwrap_or(u64::MAX);
    loop {
        let rows_max = (customers_max - state.1.customers).min(PAGE_ROWS as u64) as usize;
        let page = ScanPage::full_range(cursor, rows_max);
        let now = (core.clock)();
        (state, cursor) =
            fold_rows(core, page, state, move |state, id, stored| evaluate_customer(state, id, stored, now))
                .await?;
        let ScanStats { customers, unreadable, .. } = state.1;
        let playbook = Name::clone(&playbook.id);
        let ran_under = active_id(core);
        *output.lock() = PreflightOutput {
            playbook,
            customers,
            unreadable,
            active_playbook_id: ran_under,
            ..PreflightOutput::default()
        };
        if cursor.is_none() || customers >= customers_max {
            break;
        }
        let due = Duration::from_secs_f64(customers as f64 / f64::from(budget.per_second.max(1)));
        sleep_until(started + due).await;
    }
    let extent = if cursor.is_none() { Extent::All } else { Extent::Sample };
    let mut output = output.lock();
    let report = report(&state, &playbook, extent, limits);
    output.tags = ReportTags::from_playbook(&playbook).for_report(&report);
    output.report = Some(report);
    Ok(())
}

fn report(
    (preflight, stats): &(Preflight, ScanStats),
    playbook: &Playbook,
    extent: Extent,
    limits: FailureThresholds,
) -> PreflightReport {
    let complete = matches!(extent, Extent::All);
    let mut report = preflight.report(extent);
    let mean = stats.decision_time.as_secs_f64() * 1e6 / stats.decisions.max(1) as f64;
    if let Some(limit) = limits.decision_us_max.filter(|limit| mean > *limit as f64) {
        let text = format!(
            "a decision takes {mean:.0} us on average, more than {limit}: check rules and formulas that many \
             offers share"
        );
        report.findings.insert(
            0,
            Finding { severity: FindingSeverity::Fail, code: "slow_decisions", offer: None, text },
        );
    }

    let (finding_count, offer_count) = (report.findings.len(), report.offers.len());
    if finding_count.max(offer_count) > LIST_LEN_MAX {
        let text = format!(
            "there are {finding_count} findings and {offer_count} offers, and the report lists at most {LIST_LEN_MAX} of each"
        );
        let note = Finding { severity: FindingSeverity::Note, code: "lists_cut", offer: None, text };
        report.findings.push(note);
    }

    PreflightReport {
        passed: report.passed(),
        complete,
        decisions: report.decisions,
        empty_decisions: report.empty_decisions,
        decision_us_mean: mean,
        decision_us_max: stats.decision_us_max,
        findings: list_findings(&report.findings),
        offers: report
            .offers
            .iter()
            .take(LIST_LEN_MAX)
            .map(|(offer, count)| OfferAnswer::new(offer, count))
            .collect(),
        calendar: report
            .calendar_overlaps
            .iter()
            .take(LIST_LEN_MAX)
            .map(|overlap| CalendarMeetingAnswer::new(overlap, playbook))
            .collect(),
        underserved: UnderservedAnswer::from_report(&report.coverage),
        bias: report.coverage.tags.iter().map(TagGroupsAnswer::from_groups).collect(),
    }
}

/// The first findings, and examples of every other cause.
fn list_findings(findings: &[Finding]) -> Vec<FindingAnswer> {
    let mut totals = BTreeMap::<_, usize>::new();
    let mut examples = Vec::new();
    for finding in findings {
        let total = totals.entry((finding.severity, finding.code)).or_default();
        *total += 1;
        examples.push(*total <= EXAMPLES_MAX);
    }

    let is_cut = findings.len() > LIST_LEN_MAX;
    let mut room = LIST_LEN_MAX - examples.iter().filter(|is_example| **is_example).count();
    let mut listed = Vec::new();
    for (finding, is_example) in findings.iter().zip(examples) {
        if is_example || room > 0 {
            room -= usize::from(!is_example);
            let total = is_cut.then(|| totals[&(finding.severity, finding.code)]);
            listed.push(FindingAnswer { total, ..FindingAnswer::from_finding(finding) });
        }
    }
    listed
}

/// Evaluates one customer and counts the results. An unreadable customer is counted for the operator's attention, and the scan continues.
fn evaluate_customer(
    (preflight, stats): &mut (Preflight, ScanStats),
    id: &str,
    stored: &StoredCustomer,
    now: playbook::Timestamp,
) {
    let entry = CustomerId::new(id).and_then(|id| {
        Some(StoredEntry::open(&id, &Snapshot::check_entry(Arc::clone(&stored.snapshot)).ok()?))
    });
    let mut customer = match entry {
        Some(StoredEntry::Customer(customer)) => customer,
        // The aliased customer is scanned under its own id.
        Some(StoredEntry::Alias(_)) => return,
        None => {
            stats.customers += 1;
            stats.unreadable += 1;
            return;
        }
    };
    stats.customers += 1;
    customer.refresh(preflight.playbook(), now);
    preflight.count_rules(&customer, now);
    preflight.count_reach(&customer, now);
    let started = Instant::now();
    let decided = preflight.decide(&customer, now);
    let elapsed = started.elapsed();
    preflight.count_coverage(&customer, &decided, now);

    let decisions = decided.len() as u64;
    stats.decision_time += elapsed;
    stats.decisions += decisions;
    stats.decision_us_max = stats.decision_us_max.max(elapsed.as_secs_f64() * 1e6 / decisions.max(1) as f64);
}
