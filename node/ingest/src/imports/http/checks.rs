//! The routes that judge a file by its totals and a sample, for a client that then sends it in several requests.

use crate::imports::guard::tags::{cells_by_name, compare};
use crate::imports::guard::{Finding, NOT_COMPARED};
use crate::imports::pipeline::Arrival;
use crate::imports::record::files;
use actix_web::{HttpRequest, web};
use node_api::import_checks::{
    CheckQuery, ColumnDrift, ImportCheckAnswer, ImportSample, SAMPLE_ROWS_MAX, TagDriftAnswer, TagDriftBody,
};
use node_api::import_history::import_name;
use node_api::time::Time;
use node_tables::fields::RowKind;
use node_web::Core;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;

const CONTENT_DIGITS_MAX: usize = 32;

/// `POST /v1/imports/tags/check`
pub async fn check_tags(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CheckQuery>,
    body: Body<ImportSample>,
) -> ApiResult<ImportCheckAnswer> {
    check(&request, &core, RowKind::Tags, query.into_inner(), body).await
}

/// `POST /v1/imports/consents/check`
pub async fn check_consents(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CheckQuery>,
    body: Body<ImportSample>,
) -> ApiResult<ImportCheckAnswer> {
    check(&request, &core, RowKind::Consents, query.into_inner(), body).await
}

/// `POST /v1/imports/events/check`
pub async fn check_events(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CheckQuery>,
    body: Body<ImportSample>,
) -> ApiResult<ImportCheckAnswer> {
    check(&request, &core, RowKind::Events, query.into_inner(), body).await
}

/// `POST /v1/imports/tags/drift`
pub async fn drift(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<TagDriftBody>,
) -> ApiResult<TagDriftAnswer> {
    let rows = body.read(&core).await?.rows;
    check_size(rows.len())?;
    let playbook = core.node.require_playbook()?.playbook;
    let rows = Vec::from_iter(rows.into_iter().filter_map(|line| cells_by_name(line, &playbook)));

    let mut response = TagDriftAnswer::default();
    let mask = TagMask::from_request(&request, &core);
    for Finding { subject, code, detail, .. } in compare(&core, &rows, Some(&mask), true).await? {
        if code == NOT_COMPARED {
            response.not_compared.push(subject);
        } else {
            response.drifted.push(ColumnDrift { tag: subject, code: code.into(), detail });
        }
    }
    Ok(reply::json(&response))
}

async fn check(
    request: &HttpRequest,
    core: &Core,
    kind: RowKind,
    options: CheckQuery,
    body: Body<ImportSample>,
) -> ApiResult<ImportCheckAnswer> {
    let mut sample = body.read(core).await?;
    check_size((sample.rows.len() + sample.unreadable.len()).saturating_sub(1))?;
    check_hash("content", &sample.content)?;
    sample.name = import_name(&sample.name);

    let mask = Some(TagMask::from_request(request, core));
    let arrival = Arrival { kind, sample, options, folder: None, mask, truncation: None, is_brief: false };
    let mut answer = arrival.admit(core).await?;

    // The client dates undated opt-outs by this time, so that repeating their file undoes no later grant.
    if kind == RowKind::Consents && answer.stopped.is_none() && !arrival.options.dry_run {
        let Time(at) = *answer.first_imported_at.get_or_insert(Time((core.clock)()));
        files::remember(core, &arrival.sample.content, at).await?;
    }
    Ok(reply::json(&answer))
}

pub(super) fn check_hash(field: &str, hash: &str) -> Result<(), Problem> {
    if hash.len() > CONTENT_DIGITS_MAX || !hash.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        let detail = format!("{field}: send up to {CONTENT_DIGITS_MAX} hexadecimal digits");
        return Err(Problem::bad_request("bad_request", detail));
    }
    Ok(())
}

fn check_size(row_count: usize) -> Result<(), Problem> {
    if row_count > SAMPLE_ROWS_MAX {
        return Err(Problem::bad_request(
            "bad_request",
            format!("rows: send a sample of at most {SAMPLE_ROWS_MAX}"),
        ));
    }
    Ok(())
}
