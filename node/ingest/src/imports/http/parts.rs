//! The routes for a client that regroups the rows of event files, and sends them in parts.

use super::checks::check_hash;
use crate::imports::event_history;
use crate::imports::record::files;
use actix_web::web;
use aws_lc_rs::hmac;
use node_api::import_parts::{
    CheckpointAnswer, CheckpointBody, LIST_LEN_MAX, SubjectGroupsAnswer, SubjectsBody,
};
use node_api::limits::check_name;
use node_runtime::call_error::Applied;
use node_runtime::routing::id_normalisation::lookup_command;
use node_runtime::store::kv::Document;
use node_runtime::store::secret_key::{LINKS, SecretKey};
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use storage::{StoreError, Ttl};

const CHECKPOINT_TTL_MS: i64 = 35 * DAY_MS;
const POSITION_BYTES_MAX: usize = 128;
/// JSON readers keep a number of this many bytes exact.
const GROUP_BYTES: usize = 6;

/// `POST /v1/imports/events/groups`
pub async fn groups(core: web::Data<Core>, body: Body<SubjectsBody>) -> ApiResult<SubjectGroupsAnswer> {
    let SubjectsBody { subjects } = body.read(&core).await?;
    let ids: Option<Vec<CustomerId>> = subjects.iter().map(|subject| CustomerId::new(subject)).collect();
    let ids = ids.filter(|ids| (1..=LIST_LEN_MAX).contains(&ids.len())).ok_or_else(|| {
        Problem::bad_request("bad_request", format!("subjects: send 1 to {LIST_LEN_MAX} customer ids"))
    })?;

    let secret = hmac::Key::new(hmac::HMAC_SHA256, SecretKey::new(LINKS).get(&*core.store).await?);
    let key = hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&secret, b"groups of subjects").as_ref());
    let calls = ids.iter().map(|id| (id.clone(), lookup_command())).collect();

    let mut groups = Vec::new();
    for (id, response) in ids.into_iter().zip(core.router.call_batch(calls, Applied::No).await) {
        let customer = match response {
            Ok(response) => response.customer,
            // Its events will report that.
            Err(error) if error.needs_operator() => id,
            Err(error) => return Err(error.into()),
        };
        let signature = hmac::sign(&key, customer.as_str().as_bytes());
        groups.push(
            signature.as_ref()[..GROUP_BYTES].iter().fold(0, |group, byte| group << 8 | u64::from(*byte)),
        );
    }
    Ok(reply::json(&SubjectGroupsAnswer { groups }))
}

/// `POST /v1/imports/events/checkpoint`
pub async fn checkpoint(core: web::Data<Core>, body: Body<CheckpointBody>) -> ApiResult<CheckpointAnswer> {
    let body = body.read(&core).await?;
    validate(&body)?;
    if !ClusterVersion::V7.is_active() {
        return Ok(reply::json(&CheckpointAnswer { position: None }));
    }

    for key in body.files.iter().flat_map(|content| event_history::file_keys(content, body.only.as_deref())) {
        files::remember(&core, &key, (core.clock)()).await?;
    }

    let key = checkpoint_key(&body.import);
    let ttl = Ttl { now_ms: (core.clock)().ms(), duration_ms: CHECKPOINT_TTL_MS };
    let document = Document::<String>::new(&*core.store, &key).with_ttl(ttl);
    let position = document.update_option(|stored| {
        if let Some(position) = &body.position {
            *stored = Some(position.clone()).filter(|position| !position.is_empty());
        }
        Ok::<_, StoreError>(stored.clone())
    });
    Ok(reply::json(&CheckpointAnswer { position: position.await? }))
}

/// Since `ClusterVersion::V7`.
fn checkpoint_key(import: &str) -> String {
    format!("import-checkpoint/{import}")
}

fn validate(CheckpointBody { import, position, files, only }: &CheckpointBody) -> Result<(), Problem> {
    check_name("import", import, POSITION_BYTES_MAX)?;
    check_hash("import", import)?;
    if let Some(position) = position.as_ref().filter(|position| !position.is_empty()) {
        check_name("position", position, POSITION_BYTES_MAX)?;
    }

    let tag_count = only.as_ref().map_or(0, |only| only.split(',').count());
    if files.len() > LIST_LEN_MAX || tag_count > event_history::FILLED_TAGS_MAX {
        let detail = format!(
            "files: send up to {LIST_LEN_MAX}, which fill up to {} tags",
            event_history::FILLED_TAGS_MAX
        );
        return Err(Problem::bad_request("bad_request", detail));
    }
    files.iter().try_for_each(|content| check_hash("files", content))
}
