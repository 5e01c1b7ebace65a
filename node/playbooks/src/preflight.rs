//! Runs preflights: scans the stored customers page by page, at a bounded rate, and has a playbook that is
//! not in force yet decide for each of them.
//!
//! One at a time, since it takes a share of the machine. Leaves out what is counted and judged
//! ([`engine::decision::preflight`]).

use crate::http::playbooks::active_id;
use actors::serving::options::Clock;
use engine::command::entry::StoredEntry;
use engine::customer::snapshot::Snapshot;
use engine::decision::preflight::{Extent, Finding, Gravity, Preflight, PreflightLimits, Report};
use learning::active::Active;
use node_web::Core;
use parking_lot::Mutex;
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use storage::{Store, StoreError, StoredCustomer, WalkPlace};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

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

/// The preflight of this node: the one at work, or the last one.
#[derive(Default)]
pub struct Preflights(Mutex<Option<Arc<PreflightRun>>>);

pub struct PreflightRun {
    /// Names the run.
    pub id: String,
    /// The playbook that is tried.
    pub playbook: Arc<Playbook>,
    scanned: AtomicU64,
    unreadable: AtomicU64,
    stopped: AtomicBool,
    ended: Mutex<Option<PreflightEnd>>,
    /// The playbook that was active when it ended.
    ended_under: OnceLock<Option<String>>,
}

/// How a preflight ended.
#[derive(Clone, Debug)]
pub enum PreflightEnd {
    /// With a report.
    Done(Box<PreflightResult>),
    /// Somebody stopped it.
    Stopped,
    /// The store could not be scanned to the end.
    Failed(String),
}

/// What a preflight found, and what it took.
#[derive(Clone, Debug)]
pub struct PreflightResult {
    /// What was found.
    pub report: Report,
    /// Whether every stored customer was scanned.
    pub complete: bool,
    /// The mean time of a decision, in microseconds.
    pub decision_us_mean: f64,
    /// The longest time that one customer's decisions took on average, in microseconds.
    pub decision_us_max: f64,
}

/// Time spent on decisions.
#[derive(Default)]
struct DecisionCost {
    total: Duration,
    decisions: u64,
    us_max: f64,
}

impl Preflights {
    /// Begins one; `None`: another is at work. Must be called within an actix system.
    pub fn begin(
        &self,
        active: Active,
        plan: (ScanPace, ScanLimits),
        core: Arc<Core>,
    ) -> Option<Arc<PreflightRun>> {
        let mut last = self.0.lock();
        if last.as_ref().is_some_and(|run| run.ended().is_none()) {
            return None;
        }
        let id = format!("pf-{:x}", (core.clock)().ms());
        let run = Arc::new(PreflightRun::new(id, Arc::clone(&active.playbook)));
        *last = Some(Arc::clone(&run));
        let work = Arc::clone(&run);
        // It ends by itself; whoever asks finds it under `last`.
        std::mem::drop(actix_web::rt::spawn(async move {
            work.scan(active, plan, &core.store, &core.clock).await;
            let _ = work.ended_under.set(active_id(&core));
        }));
        Some(run)
    }

    /// The one at work, or the last one.
    pub fn last(&self) -> Option<Arc<PreflightRun>> {
        self.0.lock().clone()
    }
}

impl PreflightRun {
    /// One that has not begun.
    pub fn new(id: String, playbook: Arc<Playbook>) -> Self {
        PreflightRun {
            id,
            playbook,
            scanned: AtomicU64::new(0),
            unreadable: AtomicU64::new(0),
            stopped: AtomicBool::new(false),
            ended: Mutex::new(None),
            ended_under: OnceLock::new(),
        }
    }

    /// Runs it to its end.
    pub async fn scan(
        self: &Arc<Self>,
        active: Active,
        (pace, limits): (ScanPace, ScanLimits),
        store: &Arc<dyn Store>,
        clock: &Clock,
    ) {
        let preflight = Preflight::new(active).within(limits.counts);
        let ended =
            check_cost(scan_customers(self, preflight, pace, store, clock).await, limits.decision_us_max);
        info!(preflight = self.id, customers = self.scanned(), "preflight ended");
        *self.ended.lock() = Some(ended);
    }

    /// Whether another playbook was activated after it ended.
    pub fn is_superseded(&self, core: &Core) -> bool {
        self.ended_under.get().is_some_and(|playbook| *playbook != active_id(core))
    }

    /// Customers looked at so far.
    pub fn scanned(&self) -> u64 {
        self.scanned.load(Ordering::Relaxed)
    }

    /// Customers whose snapshot could not be read.
    pub fn unreadable(&self) -> u64 {
        self.unreadable.load(Ordering::Relaxed)
    }

    /// How it ended; `None`: it is at work.
    pub fn ended(&self) -> Option<PreflightEnd> {
        self.ended.lock().clone()
    }

    /// Asks it to stop after the page at hand.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Relaxed);
    }
}

/// A playbook as it would decide if it were activated now, with what this node has learned.
pub fn as_if_active(core: &Core, playbook: Arc<Playbook>) -> Active {
    let Some(current) = core.node.playbook() else { return Active::new(playbook, (core.clock)()) };
    let active =
        current.evidence.into_iter().fold(Active::new(playbook, current.learning_since), Active::learned);
    current.interactions.into_iter().fold(active, Active::taught)
}

async fn scan_customers(
    run: &Arc<PreflightRun>,
    preflight: Preflight,
    pace: ScanPace,
    store: &Arc<dyn Store>,
    clock: &Clock,
) -> PreflightEnd {
    let began = Instant::now();
    let left =
        |run: &PreflightRun| pace.customers_max.map_or(u64::MAX, |max| max.saturating_sub(run.scanned()));
    let mut work = (preflight, DecisionCost::default());
    let mut after: Option<WalkPlace> = None;
    let complete = loop {
        if run.stopped.load(Ordering::Relaxed) {
            return PreflightEnd::Stopped;
        }
        let rows_max = PAGE_ROWS.min(usize::try_from(left(run)).unwrap_or(PAGE_ROWS));
        if rows_max == 0 {
            break false;
        }
        let page = match store.walk(after, rows_max).await {
            Ok(page) => page,
            Err(error) => return failed(&error),
        };
        let (shared, now) = (Arc::clone(run), (clock)());
        // Not on a thread that serves customers: decisions over a large catalogue take milliseconds each.
        let tried = tokio::task::spawn_blocking(move || {
            for (id, stored) in &page.customers {
                try_customer(&shared, &mut work, id, stored, now);
            }
            work
        });
        work = match tried.await {
            Ok(work) => work,
            Err(error) => return PreflightEnd::Failed(format!("deciding for a customer failed: {error}")),
        };
        let Some(next) = page.next else { break true };
        after = Some(next);
        let due = Duration::from_secs_f64(run.scanned() as f64 / f64::from(pace.per_second.max(1)));
        sleep_until(began + due).await;
    };
    let (preflight, cost) = work;
    PreflightEnd::Done(Box::new(PreflightResult {
        report: preflight.report(if complete { Extent::All } else { Extent::Some }),
        complete,
        decision_us_mean: cost.total.as_secs_f64() * 1e6 / cost.decisions.max(1) as f64,
        decision_us_max: cost.us_max,
    }))
}

/// Adds that decisions take too long, if they do.
fn check_cost(ended: PreflightEnd, decision_us_max: Option<u64>) -> PreflightEnd {
    let PreflightEnd::Done(mut result) = ended else { return ended };
    let mean = result.decision_us_mean;
    if let Some(most) = decision_us_max.filter(|most| mean > *most as f64) {
        let text = format!(
            "a decision takes {mean:.0} us on average, more than {most}: check rules and formulas that many \
             offers share"
        );
        result
            .report
            .findings
            .insert(0, Finding { severity: Gravity::Fail, code: "slow_decisions", offer: None, text });
    }
    PreflightEnd::Done(result)
}

fn failed(error: &StoreError) -> PreflightEnd {
    warn!(%error, "preflight could not scan the store");
    PreflightEnd::Failed(error.to_string())
}

/// Takes and counts the decisions of one customer. One that can't be read is counted as such, and the scan
/// goes on: an operator has to look at it.
fn try_customer(
    run: &PreflightRun,
    (preflight, cost): &mut (Preflight, DecisionCost),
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
            run.scanned.fetch_add(1, Ordering::Relaxed);
            run.unreadable.fetch_add(1, Ordering::Relaxed);
            return;
        }
    };
    run.scanned.fetch_add(1, Ordering::Relaxed);
    customer.refresh(preflight.playbook(), now);
    preflight.count_rules(&customer, now);
    preflight.count_reach(&customer, now);
    preflight.count_coverage(&customer, now);
    let began = Instant::now();
    let decisions = preflight.decide(&customer, now);
    let took = began.elapsed();
    cost.total += took;
    cost.decisions += decisions;
    cost.us_max = cost.us_max.max(took.as_secs_f64() * 1e6 / decisions.max(1) as f64);
}
