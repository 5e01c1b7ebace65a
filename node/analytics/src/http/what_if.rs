//! What-ifs over HTTP: begin one, read its results, cancel it.

use crate::results::what_if::{WhatIf, WhatIfs};
use actix_web::{HttpRequest, HttpResponse, web};
use node_api::what_if::WhatIfRequest;
use node_playbooks::edits::try_edits;
use node_playbooks::{as_if_active, draft_use};
use node_web::access::caller::Caller;
use node_web::access::token::new_id;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::{Core, reply, request};

/// `POST /v1/what-ifs`
///
/// # Errors
/// 403 `forbidden` for a new use of a private tag, those of `POST /v1/playbooks/edits`.
pub async fn begin(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    payload: web::Payload,
) -> Result<HttpResponse, Problem> {
    let WhatIfRequest { edits } = request::read_object(&request, payload, &core).await?;
    let candidate = Box::pin(try_edits(&core, &edits)).await?;
    let mask = TagMask::of_request(&request, &core);
    mask.check_draft(&draft_use(&core, &mask, &candidate).await?)?;
    let both = [core.node.require_playbook()?.playbook, candidate.playbook];
    // If one offer reads a hidden tag, so does the ranking of all.
    let offers = both.iter().flat_map(|playbook| &playbook.offers);
    let rounding = offers.map(|offer| mask.count_offer(offer, &both[0].id)).find(|one| one.is_rounded());
    let both = both.map(|playbook| as_if_active(&core, playbook));
    let id = new_id().map_err(|why| Problem::ours("internal", why))?;
    let (shared, rounding) = (core.clone().into_inner(), rounding.unwrap_or_default());
    Ok(reply::json(&core.state::<WhatIfs>().begin(shared, id, caller.name(), both, rounding)))
}

/// `GET /v1/what-ifs/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    answer(&request, &core, &caller, |_| {})
}

/// `DELETE /v1/what-ifs/{id}`
pub async fn stop(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
) -> Result<HttpResponse, Problem> {
    answer(&request, &core, &caller, WhatIf::stop)
}

fn answer(
    request: &HttpRequest,
    core: &Core,
    caller: &Caller,
    action: fn(&mut WhatIf),
) -> Result<HttpResponse, Problem> {
    let id = request::path_id(request, 3, "the what-if's id")?;
    let detail = "this node has no such what-if of yours; ask the node that ran it, or run it again";
    let found = core.state::<WhatIfs>().find(&id, caller.name(), action);
    Ok(reply::json(&found.ok_or_else(|| Problem::missing("unknown_what_if", detail))?))
}
