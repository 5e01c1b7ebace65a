//! Enters all assigned customers into a new phase of a universal holdout.
//!
//! A customer enters in its own turn, as of the phase's start. A scan runs that turn for idle customers, without whom the groups would not be
//! comparable.

use engine::state::Customer;
use engine::turn::{Command, Reply};
use futures_util::{StreamExt, stream};
use node_api::job::ScanState;
use node_runtime::call_error::CallError;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::scan::{self, NewScan, Scan, ScanCounters, ScanKind, ScanPart};
use playbook::base::customer_id::CustomerId;
use playbook::holdout_phases::HoldoutPhase;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage::{Store, StoreError};
use tracing::warn;

/// Since `ClusterVersion::V2`. Its parameter is the sequence number of a phase, and it also covers all earlier ones.
pub(crate) const SCAN: ScanKind = ScanKind {
    name: "holdout_enrolment",
    is_read_only: false,
    run: |core, part| Box::pin(enrol_part(core, part)),
    on_end: Some(|core, scan| Box::pin(record_end(core, scan))),
};

/// Since `ClusterVersion::V2`.
const KEY: &str = "holdout enrolment";
const PAGE_ROWS: usize = 512;
/// Kept low to leave write capacity for other work.
const TURN_CONCURRENCY: usize = 16;
/// How often the job looks for a new phase, which reads only memory.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Since `ClusterVersion::V2`: the progress of the scans.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Enrolment {
    /// The sequence number of the last phase that everybody has entered.
    completed: u32,
    /// Gives the scan after a cancelled one a new id.
    cancellations: u32,
}

impl Enrolment {
    /// Since `ClusterVersion::V2`.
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

/// Since `ClusterVersion::V2`, before which there are no phases.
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
                        NewScan { id: &id, kind: SCAN.name, params: sequence.into(), after: None },
                    )
                    .await?;
                }
            }
            checked = latest;
            job.idle().await;
        }
    });
}

/// Reads each page until everybody on it has entered. A turn enters nobody while the customer's own node has the earlier playbook.
async fn enrol_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let sequence: u32 = serde_json::from_value(part.scan().params.clone())?;
    // The customers of the current page who have had a turn, and whether it was applied.
    let mut attempts = BTreeMap::<CustomerId, bool>::new();
    loop {
        let phases = core.node.require_playbook()?.phases;
        if phases.holdouts.last_inheriting() < Some(sequence) {
            // This node is about to activate the playbook.
            part.job().idle().await;
            continue;
        }

        let if_missing = move |customer: Customer| {
            (!customer.missed_holdout_phases(&phases.holdouts).is_empty())
                .then(|| customer.customer_id().clone())
        };
        let Some(mut page) = part.read(PAGE_ROWS, if_missing).await? else { return Ok(()) };
        page.items.retain(|customer| attempts.get(customer) != Some(&false));
        if page.items.is_empty() {
            let counters = ScanCounters::from([("entered".to_owned(), attempts.len() as u64)]);
            part.commit(page.end, &counters).await?;
            attempts.clear();
            continue;
        }

        if !attempts.is_empty() {
            part.job().idle().await;
        }
        let turns = page.items.into_iter().map(|customer| enrol(core, customer));
        let results: Vec<_> = stream::iter(turns).buffer_unordered(TURN_CONCURRENCY).collect().await;
        for result in results {
            let (customer, is_applied) = result.map_err(|error| error.to_string())?;
            attempts.insert(customer, is_applied);
        }
    }
}

/// Returns false for a turn that a retry would not help, so that it does not block the remaining customers.
async fn enrol(core: &Core, customer: CustomerId) -> Result<(CustomerId, bool), CallError> {
    let admitted = core.router.admit_bulk().await?;
    let command = Arc::new(Command::Timer((core.clock)()));
    let is_applied = match actors::serving::identity::call(&admitted, &customer, command).await {
        // A timer that waits for a busy channel enters its customer when it fires.
        Ok(response) => !matches!(response.reply, Reply::Refused(_)),
        Err(error) if error.needs_operator() => {
            warn!(%error, "the holdout's enrolment skipped a customer");
            false
        }
        Err(error) => return Err(error),
    };
    Ok((customer, is_applied))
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
