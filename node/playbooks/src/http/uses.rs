//! Routes that show what depends on the playbook.

use super::playbooks::PlaybookPath;
use crate::review::breaks::{Candidate, find_breakages};
use crate::review::uses::find_uses;
use crate::{Playbooks, run_blocking};
use actix_web::web;
use node_api::uses::{BreaksAnswer, UsedSection, UsesAnswer, UsesQuery};
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::reply::{self, ApiResult};
use node_web::{Core, dependents};

/// `GET /v1/playbooks/active/uses`
pub async fn list(
    core: web::Data<Core>,
    query: web::Query<UsesQuery>,
    caller: Caller,
) -> ApiResult<UsesAnswer> {
    let UsesQuery { section, id } = query.into_inner();
    let playbook = core.node.require_playbook()?.playbook;
    let dependents =
        if caller.has_right(Right::Report) { dependents::read_all(&core).await? } else { Vec::new() };
    let render = move || {
        let mut uses = find_uses(section.unwrap_or(UsedSection::Offers), &playbook, &dependents);
        uses.retain(|item| id.as_deref().is_none_or(|id| *id == *item.id));
        serde_json::to_vec(&UsesAnswer { uses })
    };
    Ok(reply::json_bytes(run_blocking(render).await?))
}

/// `GET /v1/playbooks/{id}/breaks`
pub async fn breaks(core: web::Data<Core>, PlaybookPath(id): PlaybookPath) -> ApiResult<BreaksAnswer> {
    core.state::<Playbooks>().by_id(&id).await?;
    Ok(reply::json(&BreaksAnswer { breaks: Box::pin(find_breakages(&core, Candidate::Stored(&id))).await? }))
}
