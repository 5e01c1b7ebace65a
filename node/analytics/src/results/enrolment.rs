//! Enters all assigned customers into a new phase of a universal holdout.
//!
//! A customer enters in its own turn, as of the phase's start. A scan runs that turn for idle customers, without whom the groups would not be
//! comparable.

use engine::state::Customer;
use engine::turn::{Command, Reply};
use node_api::job::ScanState;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, NewScan, PartPage, Scan, ScanCounters, ScanKind, ScanPart, ScanStart};
use playbook::base::customer_id::CustomerId;
use playbook::holdout_phases::HoldoutPhase;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};

/// Its parameter is the sequence number of a phase, and it also covers all earlier ones.
pub(crate) const SCAN: ScanKind = ScanKind {
    name: "holdout_enrolment",
    is_read_only: false,
    run: |core, part| Box::pin(async move { part.write_all(&Enrol(core)).await }),
    on_end: Some(|core, scan| Box::pin(record_end(core, scan))),
};

const KEY: &str = "holdout enrolment";
const PAGE_ROWS: usize = 512;
/// How often the job looks for a new phase, which reads only memory.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The progress of the scans.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Enrolment {
    /// The sequence number of the last phase that everybody has entered.
    completed: u32,
    /// Gives the scan after a cancelled one a new id.
    cancellations: u32,
}

impl Enrolment {
    fn document(store: &dyn Store) -> Document<'_, Enrolment> {
        Document::new(store, KEY)
    }

    pub(crate) async fn read(store: &dyn Store) -> Result<Enrolment, StoreError> {
        Enrolment::document(store).peek_or_default().await
    }

    pub(crate) fn is_pending(&self, phase: &HoldoutPhase) -> bool {
        phase.inherits_customers && phase.sequence > self.completed
    }
}

pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::periodic(SCAN.name, POLL_INTERVAL), async |core, job| {
        let mut checked = None;
        loop {
            let latest = core.node.playbook().and_then(|active| active.phases.holdouts.last_inheriting());
            let is_due = job.record_may_have_changed() || latest != checked;
            if let Some(sequence) = latest.filter(|_| is_due) {
                let enrolment = Enrolment::read(&*core.store).await?;
                if enrolment.completed < sequence {
                    let id = format!("enrolment-{sequence}-{}", enrolment.cancellations);
                    scan::start(
                        core,
                        NewScan {
                            id: &id,
                            kind: SCAN.name,
                            params: sequence.into(),
                            start: ScanStart::Beginning,
                        },
                    )
                    .await?;
                }
            }
            checked = latest;
            job.idle().await;
        }
    });
}

struct Enrol<'a>(&'a Core);

impl WritingScan for Enrol<'_> {
    type Item = CustomerId;
    type Outcome = String;

    /// Kept low to leave write capacity for other work.
    const CONCURRENCY: usize = 16;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<CustomerId>>> {
        let sequence: u32 = serde_json::from_value(part.scan().params.clone())?;
        while self.0.node.require_playbook()?.phases.holdouts.last_inheriting() < Some(sequence) {
            // This node is about to activate the playbook.
            part.group().idle().await;
        }

        let phases = self.0.node.require_playbook()?.phases;
        let if_missing = move |customer: Customer| {
            (!customer.missed_holdout_phases(&phases.holdouts).is_empty())
                .then(|| customer.customer_id().clone())
        };
        part.read(PAGE_ROWS, if_missing).await
    }

    async fn attempt(&self, customer: &CustomerId, _: Duration) -> Result<String, NoOutcome> {
        let core = self.0;
        let response = match core.router.call_scanned(customer, Command::Timer((core.clock)())).await {
            Ok(response) => response,
            Err(error) => return outcome_of_error(error),
        };

        match response.reply {
            Reply::Refused(refusal) => Ok(refusal.code.to_owned()),
            _ if response.revision == 0 => Ok("unknown_customer".to_owned()),
            _ => Ok("entered".to_owned()),
        }
    }

    async fn count(&self, _: &PartPage<Self::Item>, outcomes: Vec<String>) -> JobResult<ScanCounters> {
        Ok(count_outcomes(outcomes))
    }
}

async fn record_end(core: &Core, scan: &Scan) -> JobResult {
    let sequence: u32 = serde_json::from_value(scan.params.clone())?;
    let record = |enrolment: &mut Enrolment| {
        if scan.state == ScanState::Complete {
            enrolment.completed = enrolment.completed.max(sequence);
        } else {
            enrolment.cancellations += 1;
        }
    };
    Enrolment::document(&*core.store).update(record).await?;
    Ok(())
}
