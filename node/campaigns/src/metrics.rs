//! Metrics of campaign runs. Only the node that starts a run's rounds reports it, so there is one series for a run and not one per node.
//!
//! The series end with the run. The process's recorder never forgets one, so the values are kept here until a scrape.

use crate::rounds::{registry, step};
use crate::run::{CampaignRun, RunStep};
use metrics::gauge;
use node_runtime::telemetry;
use node_web::{Core, scan};
use parking_lot::Mutex;
use playbook::Timestamp;
use std::collections::BTreeMap;

storage::declare_metrics! {
    gauge PROGRESS = "node_campaign_progress_ratio", "share of customers that a run's current scan has read";
    gauge STALLED = "node_campaign_stalled_seconds" in Seconds, "time without progress while a run should be sending";
    gauge FAILING = "node_campaign_failing", "1 while a run retries after an error, or has paused itself";
}

/// How often the scan checkpoints of an active run are read. Each read covers up to 1,024 rows.
const READ_INTERVAL_MS: i64 = 30_000;

/// The values of each monitored run.
#[derive(Default)]
pub(crate) struct RunGauges(Mutex<BTreeMap<String, RunValues>>);

struct RunValues {
    progress: f64,
    stalled_ms: i64,
    is_failing: bool,
}

/// The series of the runs that this node monitors, in the text format of Prometheus.
pub fn render(core: &Core) -> String {
    telemetry::render_transient(&|| {
        describe();
        for (run, values) in &*core.state::<RunGauges>().0.lock() {
            gauge!(PROGRESS, "run" => run.clone()).set(values.progress);
            gauge!(STALLED, "run" => run.clone()).set(values.stalled_ms as f64 / 1_000.0);
            gauge!(FAILING, "run" => run.clone()).set(f64::from(u8::from(values.is_failing)));
        }
    })
}

/// Keeps the gauges of one run. They are removed when it is dropped, because the run has ended or moved to another node.
pub(crate) struct RunMonitor<'a> {
    core: &'a Core,
    run: String,
    read_at: Timestamp,
    progress: f64,
    scanned: u64,
    /// When the run last made progress, or had a reason to wait.
    progressed_at: Timestamp,
    is_failing: bool,
}

impl<'a> RunMonitor<'a> {
    pub fn new(core: &'a Core, run: &str) -> Self {
        let now = (core.clock)();
        RunMonitor {
            core,
            run: run.to_owned(),
            read_at: now,
            progress: 0.0,
            scanned: 0,
            progressed_at: now,
            is_failing: false,
        }
    }

    /// Updates the gauges. A failed read counts as no progress.
    pub async fn update(&mut self, run: &CampaignRun) {
        let core = self.core;
        let now = (core.clock)();
        let is_refused = run.refusal_warning(&core.node.holds()).is_some();
        match run.scan_id() {
            None => {
                (self.progressed_at, self.is_failing, self.progress, self.scanned) =
                    (now, is_refused, 0.0, 0);
            }
            Some(_) if matches!(step(core, run), RunStep::Wait(_)) => {
                (self.progressed_at, self.is_failing) = (now, is_refused);
            }
            Some(id) if now.since_ms(self.read_at).abs() >= READ_INTERVAL_MS => {
                self.read_at = now;
                if let Ok(Some(scan)) = scan::get(core, &id).await
                    && scan.scanned != self.scanned
                {
                    (self.progressed_at, self.progress, self.scanned) = (now, scan.progress, scan.scanned);
                }
                // Scan workers record failures without sending a notification, so reload the run.
                if let Ok(stored) = registry(core).peek(&self.run).await {
                    self.is_failing = stored.failure.is_some();
                }
            }
            Some(_) => return,
        }
        let stalled_ms = now.since_ms(self.progressed_at).max(0);
        let values = RunValues { progress: self.progress, stalled_ms, is_failing: self.is_failing };
        core.state::<RunGauges>().0.lock().insert(self.run.clone(), values);
    }
}

impl Drop for RunMonitor<'_> {
    fn drop(&mut self) {
        self.core.state::<RunGauges>().0.lock().remove(&self.run);
    }
}
