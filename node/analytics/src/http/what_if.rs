//! Routes that start, read and cancel what-ifs.

use crate::results::what_if::{WHAT_IFS, WhatIf, start, to_response};
use actix_web::{HttpRequest, web};
use node_api::what_if::{WhatIfAnswer, WhatIfRequest};
use node_playbooks::review::not_evaluated;
use node_playbooks::versions::active_files::try_edits;
use node_playbooks::{as_if_active, draft_hidden_tag_usage};
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::tasks::Task;
use node_web::{Core, path_parameter};

path_parameter!(WhatIfPath, "id", "the what-if's id");

/// `POST /v1/what-ifs`
///
/// # Errors
/// 403 `forbidden` for a new use of a private tag, and the errors of `POST /v1/playbooks/edits`.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<WhatIfRequest>,
) -> ApiResult<WhatIfAnswer> {
    let WhatIfRequest { edits } = body.read(&core).await?;
    let candidate = Box::pin(try_edits(&core, &edits)).await?;
    let mask = TagMask::from_request(&request, &core);
    mask.check_draft(&draft_hidden_tag_usage(&core, &mask, &candidate).await?)?;
    let not_evaluated = not_evaluated::find(&core, &candidate).await?;
    let playbooks = [core.node.require_playbook()?.playbook, candidate.playbook];
    // If any offer reads a hidden tag, the whole ranking depends on that tag.
    let offers = playbooks.iter().flat_map(|playbook| &playbook.offers);
    let rounding = offers
        .map(|offer| mask.rounding_for_offer(offer, &playbooks[0].id))
        .find(|rounding| rounding.is_rounded());
    let playbooks = playbooks.map(|playbook| as_if_active(&core, playbook));
    let task = start(
        core.clone().into_inner(),
        caller.name(),
        playbooks,
        rounding.unwrap_or_default(),
        not_evaluated,
    )
    .await?;
    Ok(reply::json(&to_response(task)))
}

/// `GET /v1/what-ifs/{id}`
pub async fn show(
    WhatIfPath(id): WhatIfPath,
    core: web::Data<Core>,
    caller: Caller,
) -> ApiResult<WhatIfAnswer> {
    Ok(reply::json(&to_response(find(&core, &id, &caller).await?)))
}

/// `DELETE /v1/what-ifs/{id}`
pub async fn stop(
    WhatIfPath(id): WhatIfPath,
    core: web::Data<Core>,
    caller: Caller,
) -> ApiResult<WhatIfAnswer> {
    let mut task = find(&core, &id, &caller).await?;
    WHAT_IFS.stop(&core, &mut task).await?;
    Ok(reply::json(&to_response(task)))
}

async fn find(core: &Core, id: &str, caller: &Caller) -> Result<Task<WhatIf>, Problem> {
    let task = WHAT_IFS.get(core, id).await?.filter(|task| task.output.owner == caller.name());
    task.ok_or_else(|| Problem::not_found("unknown_what_if", "you have no such what-if; run it again"))
}
