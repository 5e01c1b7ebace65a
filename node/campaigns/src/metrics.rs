//! Metrics of campaign runs. Only the node that starts a run's rounds reports it, so there is one series for a run and not one per node.

use crate::rounds::{registry, step};
use crate::run::{CampaignRun, RunStep};
use metrics::gauge;
use node_web::{Core, scan};
use playbook::Timestamp;

storage::declare_metrics! {
    gauge PROGRESS = "node_campaign_progress_ratio", "share of customers that a run's current scan has read";
    gauge STALLED = "node_campaign_stalled_seconds" in Seconds, "time without progress while a run should be sending";
    gauge FAILING = "node_campaign_failing", "1 while a run retries after an error";
}

/// How often the scan checkpoints of an active run are read. Each read covers up to 1,024 rows.
const READ_INTERVAL_MS: i64 = 30_000;

/// Keeps the gauges of one run. They return to 0 when it is dropped, because the run has ended or moved to another node.
pub(crate) struct RunMonitor {
    run: String,
    read_at: Timestamp,
    progress: f64,
    scanned: u64,
    /// When the run last made progress, or had a reason to wait.
    progressed_at: Timestamp,
    is_failing: bool,
}

impl RunMonitor {
    pub fn new(run: &str, now: Timestamp) -> Self {
        RunMonitor {
            run: run.to_owned(),
            read_at: now,
            progress: 0.0,
            scanned: 0,
            progressed_at: now,
            is_failing: false,
        }
    }

    /// Updates the gauges. A failed read counts as no progress.
    pub async fn update(&mut self, core: &Core, run: &CampaignRun) {
        let now = (core.clock)();
        match run.scan_id() {
            None => (self.progressed_at, self.is_failing, self.progress, self.scanned) = (now, false, 0.0, 0),
            Some(_) if matches!(step(core, run), RunStep::Wait(_)) => {
                (self.progressed_at, self.is_failing) = (now, false);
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
        self.set_gauges(now);
    }

    fn set_gauges(&self, now: Timestamp) {
        gauge!(PROGRESS, "run" => self.run.clone()).set(self.progress);
        gauge!(STALLED, "run" => self.run.clone())
            .set(now.since_ms(self.progressed_at).max(0) as f64 / 1_000.0);
        gauge!(FAILING, "run" => self.run.clone()).set(f64::from(u8::from(self.is_failing)));
    }
}

impl Drop for RunMonitor {
    fn drop(&mut self) {
        (self.progress, self.is_failing) = (0.0, false);
        self.set_gauges(self.progressed_at);
    }
}
