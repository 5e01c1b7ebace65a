//! TMF620 `importJob`: the receiving node downloads a file and imports its resources in batches.
//!
//! Every node can report a job's status. A job whose node has stopped shows as failed; what it imported stays, and a rerun
//! imports the rest.

use super::ids::IdPath;
use super::notifications::ResourceChange;
use super::query::ResourceQuery;
use super::resource_store::{IMPORT_JOBS, LATEST_MAX, Resource, check_size, synthetic_partition_id};
use super::{catalogue, ids, responses};
use actix_web::{HttpRequest, rt, web};
use actors::serving::error::TurnError;
use node_api::time::Time;
use node_outbound::allowlist::address;
use node_outbound::download::download;
use node_playbooks::Playbooks;
use node_playbooks::catalogue::import_file::{ImportErrors, ImportFile};
use node_runtime::call_error::CallError;
use node_web::Core;
use node_web::admission::audit_subject;
use node_web::error::Problem;
use node_web::reply::ApiResult;
use node_web::request::{self, Body};
use playbook::{Destination, Timestamp};
use serde_json::{Map, Value as Json, json};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::warn;

const COLLECTION: &str = "productCatalogManagement/v4/importJob";
const KIND: &str = "importJob";
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// After this long without a heartbeat, the job's node is presumed to have stopped.
const HEARTBEAT_TIMEOUT_MS: i64 = 30_000;
/// Limits concurrent jobs per node, since each holds its file in memory.
const RUNNING_MAX: usize = 4;

/// One permit for each job that runs on this node.
pub(crate) struct JobPermits(Arc<Semaphore>);

impl Default for JobPermits {
    fn default() -> Self {
        JobPermits(Arc::new(Semaphore::new(RUNNING_MAX)))
    }
}

#[derive(Default)]
struct JobProgress {
    changed: usize,
    unchanged: usize,
    errors: ImportErrors,
}

/// `POST /tmf-api/productCatalogManagement/v4/importJob`: starts the job and responds immediately.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let attributes = body.read(&core).await?;
    let url = ids::require_url(&attributes, "url")?.to_owned();
    audit_subject(&request, address(&Destination::Webhook { url: url.as_str().into() }));
    core.require_allowed_host(&url)?;
    core.node.require_playbook()?;
    let Ok(permit) = Arc::clone(&core.state::<JobPermits>().0).try_acquire_owned() else {
        return Err(CallError::from(TurnError::Overloaded { queue: "imports", retry_after_ms: 5_000 }).into());
    };
    let id = ids::generate("j")?;
    let mut job = Json::Object(attributes);
    job["href"] = json!(ids::href(&request, COLLECTION, &id));
    job["id"] = json!(id);
    job["status"] = json!("Running");
    job["creationDate"] = json!(Time((core.clock)()));
    job["@type"] = json!("ImportJob");
    check_size(&job)?;
    store(&core, &id, &job).await?;
    let response = responses::created(&job);
    rt::spawn(async move {
        run(&core, &id, url, job).await;
        drop(permit);
    });
    Ok(response)
}

/// `GET /tmf-api/productCatalogManagement/v4/importJob`
pub async fn list(request: HttpRequest, core: web::Data<Core>, query: ResourceQuery) -> ApiResult<[Json]> {
    let jobs = IMPORT_JOBS
        .latest(&core, LATEST_MAX)
        .await?
        .into_iter()
        .map(|stored| with_current_status((core.clock)(), stored));
    Ok(responses::list(&request, &query, jobs.collect()))
}

/// `GET /tmf-api/productCatalogManagement/v4/importJob/{id}`
pub async fn show(core: web::Data<Core>, query: ResourceQuery, IdPath(id): IdPath) -> ApiResult<Json> {
    Ok(responses::single(&find(&core, &id).await?, &query))
}

/// `DELETE /tmf-api/productCatalogManagement/v4/importJob/{id}`. The imported resources remain.
///
/// # Errors
/// 404 `unknown_resource`, or 409 `read_only` while the job is running.
pub async fn remove(core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    if find(&core, &id).await?["status"] == "Running" {
        return Err(Problem::conflict("read_only", "the job is running; delete it when it has ended"));
    }
    IMPORT_JOBS.remove(&core, &IMPORT_JOBS.get(&core, &[synthetic_partition_id(&id)], &id).await?).await?;
    Ok(())
}

async fn find(core: &Core, id: &str) -> Result<Json, Problem> {
    let stored = IMPORT_JOBS
        .first(core, &[synthetic_partition_id(id)], id)
        .await?
        .ok_or_else(|| responses::not_found(KIND, id))?;
    Ok(with_current_status((core.clock)(), stored))
}

async fn store(core: &Core, id: &str, job: &Json) -> Result<(), Problem> {
    let existing = IMPORT_JOBS.first(core, &[synthetic_partition_id(id)], id).await?;
    IMPORT_JOBS
        .put(
            core,
            Resource::new(synthetic_partition_id(id), id, (core.clock)().ms(), job.clone()),
            existing.as_ref(),
        )
        .await
}

fn with_current_status(now: Timestamp, Resource { at_ms, body: mut job, .. }: Resource) -> Json {
    if job["status"] == "Running" && now.ms() - at_ms > HEARTBEAT_TIMEOUT_MS {
        job["status"] = json!("Failed");
        job["errorLog"] = json!("its node stopped before it finished; post the job again");
    }
    job
}

async fn run(core: &Core, id: &str, url: String, mut job: Json) {
    let save_status = async |job: &Json| {
        if let Err(error) = store(core, id, job).await {
            warn!(job = id, %error, "could not store the status of a catalogue import");
        }
    };
    let heartbeat = async {
        loop {
            sleep(HEARTBEAT_INTERVAL).await;
            save_status(&job).await;
        }
    };
    let mut progress = JobProgress::default();
    let result = tokio::select! {
        result = import(core, url, &mut progress) => result,
        never = heartbeat => never,
    };
    let JobProgress { changed, unchanged, errors } = progress;
    if changed > 0 {
        let collection = "productCatalogManagement/v4/catalog";
        let after = &json!({"id": "catalogue"});
        let change = ResourceChange { collection, customers: &[], before: None, after: Some(after) };
        change.notify_as(core, "Batch").await;
    }
    job["result"] = json!({"changed": changed, "unchanged": unchanged, "refused": errors.count});
    let log: Vec<String> = result.err().iter().map(ToString::to_string).chain(errors.messages).collect();
    job["status"] = json!(if log.is_empty() { "Succeeded" } else { "Failed" });
    job["errorLog"] = json!(log.join("\n"));
    job["completionDate"] = json!(Time((core.clock)()));
    save_status(&job).await;
}

async fn import(core: &Core, url: String, progress: &mut JobProgress) -> Result<(), Box<dyn Error>> {
    let authorities = node_web::authorities(&core.options)?;
    let bytes = download(&url, &authorities, core.options.playbook_bytes_max).await?;
    let parse = move || ImportFile::parse(&request::strip_bom(bytes.into()));
    // `RUNNING` bounds this work. On the node's blocking pool, requests would queue behind it.
    let mut file = web::block(parse).await??;
    progress.errors = std::mem::take(&mut file.errors);
    while let Some(batch) = file.next_batch() {
        let resource_keys: Vec<_> =
            batch.iter().map(|change| (change.kind.as_str(), change.id.clone())).collect();
        let outcomes = core
            .state::<Playbooks>()
            .catalogue()
            .apply_changes(batch, catalogue::load_change_context(core).await?)
            .await?;
        for ((kind, id), outcome) in resource_keys.into_iter().zip(outcomes) {
            match outcome {
                Ok(applied) if applied.before == applied.after => progress.unchanged += 1,
                Ok(_) => progress.changed += 1,
                Err(refusal) => progress.errors.add(format_args!("{kind} {id}: {refusal}")),
            }
        }
    }
    Ok(core.state::<Playbooks>().apply_catalogue(&core.node).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_without_heartbeats_is_reported_as_failed() {
        let check = |status: &str, heartbeat_age_ms: i64, expected: &str| {
            let stored = Resource::new(synthetic_partition_id("j"), "j", 0, json!({"status": status}));
            assert_eq!(with_current_status(Timestamp::from_ms(heartbeat_age_ms), stored)["status"], expected);
        };
        check("Running", HEARTBEAT_TIMEOUT_MS, "Running");
        check("Running", HEARTBEAT_TIMEOUT_MS + 1, "Failed");
        check("Succeeded", HEARTBEAT_TIMEOUT_MS + 1, "Succeeded");
    }
}
