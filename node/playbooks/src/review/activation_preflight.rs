//! The background preflight that follows every activation. It only reports, and never delays or blocks the activation.
//!
//! The activation stores a record in the state `walking`. One node scans a sample of the customers and completes the record, which
//! all nodes show. A later activation replaces it. A preflight that has just passed, as that of `playbook apply`, is not repeated.

use crate::Playbooks;
use crate::review::preflight::{
    CUSTOMERS_PER_SECOND, FailureThresholds, ScanBudget, as_if_active, scan, to_response,
};
use crate::versions::catalogue_versions::authored_id;
use node_api::causes::by_cause;
use node_api::preflight::PreflightAnswer;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::store::kv::Document;
use node_web::Core;
use node_web::tasks::{Task, TaskState};
use parking_lot::Mutex;
use std::time::Duration;
use storage::StoreError;
use tracing::warn;

const KEY: &str = "activation preflight";
/// The polling interval, in case a notification is lost.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Enough to find a rule that matches nobody. It follows every publication, so it is smaller than that of `playbook apply`.
const SAMPLE_CUSTOMERS: u64 = 1_000;
const REUSE_AGE_MAX: Duration = Duration::from_secs(300);

pub(crate) fn job() -> Job {
    Job::periodic("activation_preflight", POLL_INTERVAL).watching(KEY)
}

/// Requests the preflight of a playbook that was just activated. Returns its id; `None` if the store failed, which is logged.
pub(crate) async fn request(core: &Core, playbook: &str) -> Option<String> {
    let playbook = authored_id(playbook);
    let id = format!("pf-{:x}-{playbook:.8}", (core.clock)().ms());
    let requested = PreflightAnswer {
        preflight: id.clone(),
        playbook: playbook.into(),
        state: "walking".into(),
        detail: None,
        customers: 0,
        unreadable: 0,
        report: None,
        ended_at: None,
    };
    let requested = match just_passed(core, playbook) {
        Some(passed) => PreflightAnswer { preflight: id.clone(), playbook: playbook.into(), ..passed },
        None => requested,
    };
    let write = document(core).update_option(|record| {
        *record = Some(requested.clone());
        Ok::<_, StoreError>(())
    });
    write
        .await
        .inspect_err(|error| warn!(playbook, %error, "could not request the preflight"))
        .ok()
        .map(|()| id)
}

/// A preflight of this playbook on at least as many customers as the one after its activation would have.
fn just_passed(core: &Core, playbook: &str) -> Option<PreflightAnswer> {
    let (ended_at, passed) = core.state::<Playbooks>().passed_preflight.lock().take()?;
    let is_enough = passed.customers >= SAMPLE_CUSTOMERS;
    (is_enough && authored_id(&passed.playbook) == playbook && ended_at.elapsed() < REUSE_AGE_MAX)
        .then_some(passed)
}

/// The preflight of the last activation.
pub(crate) async fn last(core: &Core) -> Result<Option<PreflightAnswer>, StoreError> {
    document(core).get().await
}

/// Runs the preflight that is requested, if there is one.
pub(crate) async fn run_requested(core: &Core) -> JobResult {
    let (Some(requested), mut revision) = document(core).read().await? else { return Ok(()) };
    if requested.state != "walking" {
        return Ok(());
    }
    let playbook = core.state::<Playbooks>().with_catalogue(&requested.playbook).await?;
    let customers_max = Some(SAMPLE_CUSTOMERS);
    let budget = ScanBudget { per_second: CUSTOMERS_PER_SECOND, customers_max, compared_tag: None };

    let output = Mutex::default();
    let result =
        scan(core, as_if_active(core, playbook), (budget, FailureThresholds::default()), &output).await;
    let task =
        Task { id: requested.preflight, state: TaskState::from_result(result), output: output.into_inner() };
    let completed = PreflightAnswer { playbook: requested.playbook, ..to_response(&task) };
    if let Some(report) = &completed.report {
        let problems = report
            .findings
            .iter()
            .filter(|finding| finding.severity != "note" && finding.code != "no_customers");
        for (finding, others) in by_cause(problems) {
            let playbook = &*completed.playbook;
            let offer = finding.offer.as_deref();
            warn!(playbook, offer, code = %finding.code, finding = format!("{}{others}", finding.text), "the preflight found a problem in the active playbook");
        }
    }
    // Fails if a later activation has replaced the request. The next pass runs that one.
    document(core).replace(&mut revision, &completed).await?;
    Ok(())
}

fn document(core: &Core) -> Document<'_, PreflightAnswer> {
    Document::new(&*core.store, KEY)
}
