//! The list of recent imports: one bounded record, without customers' data.
//!
//! `rapport import` sends a file in many requests, and reports its totals itself. Other requests are counted in memory and saved by
//! a job, so that an import never waits for this record. A crash loses the counts of the last seconds.

use super::stopped::settle;
use actix_web::http::header::{CONTENT_TYPE, HeaderName, USER_AGENT};
use actix_web::{HttpRequest, web};
use node_api::import::ImportQuery;
use node_api::import_history::{
    IMPORT_NAME_BYTES_MAX, ImportCounts, ImportSummary, ImportsAnswer, import_name,
};
use node_api::import_problems::StoppedFile;
use node_api::limits::check_name;
use node_api::time::Time;
use node_runtime::jobs::Job;
use node_web::Core;
use node_web::error::Problem;
use node_web::event_days;
use node_web::import_problems::{recent_imports, stopped_files, unreadable_words};
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use parking_lot::Mutex;
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::sync::Arc;
use std::time::Duration;
use storage::StoreError;
use tracing::warn;

/// About 25 KB.
const IMPORTS_MAX: usize = 100;
const SAVE_INTERVAL: Duration = Duration::from_secs(5);
/// Smaller requests of JSON lines are the batches of a continuous feed. They are added up by day, or they would displace all files.
const FILE_ROWS_MIN: u64 = 10_000;

/// The imports that this node has not saved yet.
#[derive(Default)]
pub struct UnsavedImports(Mutex<Vec<ImportSummary>>);

/// `GET /v1/imports`
pub async fn list(core: web::Data<Core>) -> ApiResult<ImportsAnswer> {
    save(&core).await?;
    Ok(reply::json(&ImportsAnswer {
        imports: recent_imports(&core).get_or_default().await?,
        stopped: stopped_files(&core).get_or_default().await?,
        unreadable_words: unreadable_words(&core).get_or_default().await?,
    }))
}

/// `POST /v1/imports`: replaces an earlier report of the same import.
pub async fn report(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<ImportSummary>,
) -> Result<(), Problem> {
    let summary = body.read(&core).await?;
    for (field, text) in [("kind", &summary.kind), ("name", &summary.name)] {
        check_name(field, text, IMPORT_NAME_BYTES_MAX)
            .map_err(|error| Problem::bad_request(error.code, error.detail))?;
    }
    // The round that this import has held up must see its events, also on another node.
    if summary.finished
        && let Err(error) = event_days::save(&core).await
    {
        warn!(%error, "could not record the days of an import's events");
    }
    recent_imports(&core)
        .update(|imports| {
            imports.retain(|other| !is_same_import(other, &summary));
            add(imports, summary.clone());
        })
        .await?;

    // The route for consents has its own right, so the other one must not end their wait.
    let is_own_route = (summary.kind == "consents") == request.path().contains("consents");
    let is_replaced =
        |file: &StoppedFile| file.is_replaced_by(&summary.kind, &summary.name, summary.counts.read());
    settle(&core, |file| summary.finished && is_own_route && is_replaced(file)).await
}

/// Counts a request to an import route, unless `rapport import` sent it.
pub(crate) fn record_request(
    core: &Core,
    request: &HttpRequest,
    query: &ImportQuery,
    started_at: Timestamp,
    counts: ImportCounts,
    finished: bool,
) {
    let header = |name: HeaderName| {
        request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    };
    let is_json = header(CONTENT_TYPE).contains("json");
    let rows = counts.applied + counts.unchanged + counts.rejected;
    if rows == 0 || is_json && header(USER_AGENT).starts_with("rapport/") {
        return;
    }
    let (name, started_at) = if is_json && rows < FILE_ROWS_MIN {
        ("the day's batches", started_at.plus_ms(-started_at.ms().rem_euclid(DAY_MS)))
    } else {
        (query.source.as_deref().unwrap_or("HTTP"), started_at)
    };
    let kind = import_name(request.path().rsplit('/').next().unwrap_or_default());
    let summary =
        ImportSummary { kind, name: import_name(name), started_at: Time(started_at), finished, counts };
    add(&mut core.state::<UnsavedImports>().0.lock(), summary);
}

pub(crate) fn start_job(core: &Arc<Core>) {
    core.on_every_node(Job::periodic("recent_imports", SAVE_INTERVAL), async |core, _| Ok(save(core).await?));
}

/// A failed write is not repeated, because it may have been applied.
async fn save(core: &Core) -> Result<(), StoreError> {
    let unsaved = std::mem::take(&mut *core.state::<UnsavedImports>().0.lock());
    if unsaved.is_empty() {
        return Ok(());
    }
    recent_imports(core)
        .update(|imports| unsaved.iter().rev().for_each(|summary| add(imports, summary.clone())))
        .await
}

/// Moves the import to the front, with the sum of its counts.
fn add(imports: &mut Vec<ImportSummary>, mut summary: ImportSummary) {
    if let Some(index) = imports.iter().position(|other| is_same_import(other, &summary)) {
        summary.counts.merge(imports.remove(index).counts);
    }
    imports.insert(0, summary);
    imports.truncate(IMPORTS_MAX);
}

fn is_same_import(left: &ImportSummary, right: &ImportSummary) -> bool {
    left.kind == right.kind && left.name == right.name && left.started_at == right.started_at
}
