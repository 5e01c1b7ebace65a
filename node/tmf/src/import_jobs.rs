//! TMF620 `importJob`: the receiving node downloads a file and imports its resources in batches.
//!
//! Every node can report a job's status. A job whose node has stopped shows as failed; what it imported stays, and a rerun
//! imports the rest.

use super::ids::IdPath;
use super::news::ResourceNews;
use super::query::ResourceQuery;
use super::resource_store::{IMPORT_JOBS, LATEST_MAX, Resource, check_size, nobody};
use super::{answers, catalogue, ids};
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
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::warn;

const COLLECTION: &str = "productCatalogManagement/v4/importJob";
const KIND: &str = "importJob";
/// How often a job says that it still runs.
const ALIVE_EVERY: Duration = Duration::from_secs(5);
/// A job that has not said so for this long has lost its node.
const LOST_AFTER_MS: i64 = 30_000;
/// Jobs of a node at once: each has its file in memory.
static RUNNING: Semaphore = Semaphore::const_new(4);

/// What a job has done so far.
#[derive(Default)]
struct JobProgress {
    changed: usize,
    unchanged: usize,
    errors: ImportErrors,
}

/// `POST /tmf-api/productCatalogManagement/v4/importJob`: answers at once.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let said = body.read(&core).await?;
    let url = ids::address_in(&said, "url")?.to_owned();
    audit_subject(&request, address(&Destination::Webhook { url: url.as_str().into() }));
    core.require_allowed_host(&url)?;
    core.node.require_playbook()?;
    let Ok(place) = RUNNING.try_acquire() else {
        return Err(CallError::from(TurnError::Overloaded { queue: "imports", retry_after_ms: 5_000 }).into());
    };
    let id = ids::fresh("j")?;
    let mut job = Json::Object(said);
    job["href"] = json!(ids::href(&request, COLLECTION, &id));
    job["id"] = json!(id);
    job["status"] = json!("Running");
    job["creationDate"] = json!(Time((core.clock)()));
    job["@type"] = json!("ImportJob");
    check_size(&job)?;
    store(&core, &id, &job).await?;
    let answer = answers::created(&job);
    rt::spawn(async move {
        run(&core, &id, url, job).await;
        drop(place);
    });
    Ok(answer)
}

/// `GET /tmf-api/productCatalogManagement/v4/importJob`
pub async fn list(request: HttpRequest, core: web::Data<Core>, query: ResourceQuery) -> ApiResult<[Json]> {
    let jobs =
        IMPORT_JOBS.latest(&core, LATEST_MAX).await?.into_iter().map(|kept| as_of((core.clock)(), kept));
    Ok(answers::list(&request, &query, jobs.collect()))
}

/// `GET /tmf-api/productCatalogManagement/v4/importJob/{id}`
pub async fn show(core: web::Data<Core>, query: ResourceQuery, IdPath(id): IdPath) -> ApiResult<Json> {
    Ok(answers::single(&find(&core, &id).await?, &query))
}

/// `DELETE /tmf-api/productCatalogManagement/v4/importJob/{id}`: what it took stays.
///
/// # Errors
/// 404 `unknown_resource`, 409 `read_only` while it runs, those of the store.
pub async fn remove(core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    if find(&core, &id).await?["status"] == "Running" {
        return Err(Problem::conflict("read_only", "the job is running; delete it when it has ended"));
    }
    IMPORT_JOBS.remove(&core, &IMPORT_JOBS.get(&core, &[nobody(&id)], &id).await?).await?;
    Ok(())
}

async fn find(core: &Core, id: &str) -> Result<Json, Problem> {
    let kept =
        IMPORT_JOBS.first(core, &[nobody(id)], id).await?.ok_or_else(|| answers::not_found(KIND, id))?;
    Ok(as_of((core.clock)(), kept))
}

async fn store(core: &Core, id: &str, job: &Json) -> Result<(), Problem> {
    let known = IMPORT_JOBS.first(core, &[nobody(id)], id).await?;
    IMPORT_JOBS
        .put(core, Resource::new(nobody(id), id, (core.clock)().ms(), job.clone()), known.as_ref())
        .await
}

fn as_of(now: Timestamp, Resource { at_ms, body: mut job, .. }: Resource) -> Json {
    if job["status"] == "Running" && now.ms() - at_ms > LOST_AFTER_MS {
        job["status"] = json!("Failed");
        job["errorLog"] = json!("its node stopped before it finished; post the job again");
    }
    job
}

async fn run(core: &Core, id: &str, url: String, mut job: Json) {
    let keep = async |job: &Json| {
        if let Err(error) = store(core, id, job).await {
            warn!(job = id, %error, "could not store the status of a catalogue import");
        }
    };
    let stay_alive = async {
        loop {
            sleep(ALIVE_EVERY).await;
            keep(&job).await;
        }
    };
    let mut progress = JobProgress::default();
    let ended = tokio::select! {
        ended = import(core, url, &mut progress) => ended,
        never = stay_alive => never,
    };
    let JobProgress { changed, unchanged, errors } = progress;
    if changed > 0 {
        let (collection, after) = ("productCatalogManagement/v4/catalog", &json!({"id": "catalogue"}));
        let news = ResourceNews { collection, customers: &[], before: None, after: Some(after) };
        news.notify_as(core, "Batch").await;
    }
    job["result"] = json!({"changed": changed, "unchanged": unchanged, "refused": errors.count});
    let log: Vec<String> = ended.err().iter().map(ToString::to_string).chain(errors.messages).collect();
    job["status"] = json!(if log.is_empty() { "Succeeded" } else { "Failed" });
    job["errorLog"] = json!(log.join("\n"));
    job["completionDate"] = json!(Time((core.clock)()));
    keep(&job).await;
}

async fn import(core: &Core, url: String, progress: &mut JobProgress) -> Result<(), Box<dyn Error>> {
    let authorities = node_web::authorities(&core.options)?;
    let bytes = download(&url, &authorities, core.options.playbook_bytes_max).await?;
    let read = move || ImportFile::parse(&request::strip_bom(bytes.into()));
    // `RUNNING` bounds this. In `long_work`, requests would queue behind it.
    let mut file = web::block(read).await??;
    progress.errors = std::mem::take(&mut file.errors);
    while let Some(part) = file.next_batch() {
        let named: Vec<_> = part.iter().map(|change| (change.kind.as_str(), change.id.clone())).collect();
        let outcomes = core
            .state::<Playbooks>()
            .catalogue()
            .apply_changes(part, catalogue::load_change_context(core).await?)
            .await?;
        for ((kind, id), outcome) in named.into_iter().zip(outcomes) {
            match outcome {
                Ok(made) if made.before == made.after => progress.unchanged += 1,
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
    fn a_job_that_has_fallen_silent_has_failed() {
        let check = |status: &str, silent_ms: i64, expected: &str| {
            let kept = Resource::new(nobody("j"), "j", 0, json!({"status": status}));
            assert_eq!(as_of(Timestamp::from_ms(silent_ms), kept)["status"], expected);
        };
        check("Running", LOST_AFTER_MS, "Running");
        check("Running", LOST_AFTER_MS + 1, "Failed");
        check("Succeeded", LOST_AFTER_MS + 1, "Succeeded");
    }
}
