//! The identity of a customer: aliases, merging two customers and undoing it, and erasure under all ids.

use actix_web::web;
use actors::serving::error::TurnError;
use actors::serving::identity::{AliasOutcome, IdentityChange, MergeOutcome};
use bytes::Bytes;
use engine::command::view::CustomerView;
use engine::command::{Receipt, Reply};
use node_api::customer::ReceiptAnswer;
use node_api::identity::{AliasAnswer, AliasBody, MergeAnswer, MergeBody, UnmergeBody};
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use node_runtime::routing::router::AdmittedCall;
use node_web::customer::load_view;
use node_web::error::Problem;
use node_web::extract::AliasPath;
use node_web::reply::{self, ApiResult, JsonResponse, ReplyOrigin};
use node_web::request::{self, Body};
use node_web::{Core, journal, personal_rows};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};

/// `PUT /v1/customers/{id}/aliases/{alias}`
///
/// # Errors
/// 400 `bad_alias`, those of the request and the call, and a refusal of either entry's.
pub async fn add_alias(
    core: web::Data<Core>,
    customer: CustomerId,
    AliasPath(alias): AliasPath,
    body: Body<AliasBody>,
) -> ApiResult<AliasAnswer> {
    let body = body.bytes(&core).await?;
    let read = |body: &Bytes| match body.is_empty() {
        true => Ok(AliasBody::default()),
        false => request::parse_object(body),
    };
    let body = request::parse_body(&core, body, read).await?;
    let line = body.into_line()?;
    let admitted = core.router.admit(Priority::Event)?;
    let (customer, alias) = (admitted.resolve_id(&customer).await?, admitted.resolve_id(&alias).await?);
    let added = actors::serving::identity::add_alias(&admitted, &customer, &alias, line).await??;
    Ok(alias_answer(&added, &alias))
}

/// `DELETE /v1/customers/{id}/aliases/{alias}`
pub async fn remove_alias(
    core: web::Data<Core>,
    customer: CustomerId,
    AliasPath(alias): AliasPath,
) -> ApiResult<AliasAnswer> {
    let admitted = core.router.admit(Priority::Event)?;
    let removed = end_alias(&core, &admitted, &customer, &alias, None).await??;
    Ok(alias_answer(&removed, &alias))
}

/// `POST /v1/customers/{id}/aliases/{alias}/retire`
pub async fn retire_alias(
    core: web::Data<Core>,
    customer: CustomerId,
    AliasPath(alias): AliasPath,
) -> ApiResult<AliasAnswer> {
    let admitted = core.router.admit(Priority::Event)?;
    // The request refers to the current link, regardless of clock skew.
    let at = Timestamp::MAX;
    let retired = end_alias(&core, &admitted, &customer, &alias, Some(at)).await??;
    Ok(alias_answer(&retired, &alias))
}

/// Ends an alias of a customer in all of its spellings: it is only taken away, or belongs to somebody else since a moment.
pub async fn end_alias(
    core: &Core,
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    alias: &CustomerId,
    given_on_at: Option<Timestamp>,
) -> IdentityChange<AliasOutcome, CallError> {
    let ids = admitted.ids_to_unlink(customer, alias, given_on_at).await?;
    let mut all: Option<AliasOutcome> = None;
    for id in &ids.aliases {
        let ended = match ids.reassigned_at {
            Some(at) => actors::serving::identity::retire_alias(admitted, &ids.customer, id, at).await?,
            None => actors::serving::identity::remove_alias(admitted, &ids.customer, id).await?,
        };
        let ended = match ended {
            Ok(ended) => ended,
            Err(refusal) => return Ok(Err(refusal)),
        };
        if ended.applied {
            let handed = Box::pin(hand_over(core, [id.clone(), ended.response.customer.clone()])).await;
            handed.map_err(|problem| TurnError::Unavailable(problem.to_string()))?;
        }
        let applied = ended.applied || all.is_some_and(|all| all.applied);
        all = Some(AliasOutcome { applied, ..ended });
    }
    Ok(Ok(all.expect("at least the alias that was named")))
}

/// An id that has ended leaves no rows: its next owner would find them, and no erasure would.
async fn hand_over(core: &Core, ids: [CustomerId; 2]) -> Result<(), Problem> {
    for hand_over in core.routes.features().iter().filter_map(|feature| feature.transfer_rows) {
        hand_over(core, &ids).await?;
    }
    Ok(personal_rows::erase(core, &ids[..1]).await?)
}

fn alias_answer(aliased: &AliasOutcome, alias: &CustomerId) -> JsonResponse<AliasAnswer> {
    let answer = AliasAnswer {
        customer: aliased.response.customer.as_str().to_owned(),
        alias: alias.as_str().to_owned(),
        applied: aliased.applied,
    };
    reply::customer_json(ReplyOrigin::from(&aliased.response), &answer)
}

/// `POST /v1/customers/{id}/merge`
///
/// # Errors
/// 400 `bad_request`, those of the request and the call, and a refusal of either customer's.
pub async fn merge(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<MergeBody>,
) -> ApiResult<MergeAnswer> {
    let body = body.read(&core).await?;
    let (from, merge_id) = body.into_merge()?;
    let admitted = core.router.admit(Priority::Event)?;
    let (customer, from) = (admitted.resolve_id(&customer).await?, admitted.resolve_id(&from).await?);
    let merged = actors::serving::identity::merge(&admitted, &customer, &from, merge_id.clone()).await??;
    Ok(merge_answer(&merged, merge_id))
}

/// `POST /v1/customers/{id}/unmerge`
pub async fn unmerge(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<UnmergeBody>,
) -> ApiResult<MergeAnswer> {
    let body = body.read(&core).await?;
    let merge_id = body.into_merge_id()?;
    let admitted = core.router.admit(Priority::Event)?;
    let customer = admitted.resolve_id(&customer).await?;
    let unmerged = actors::serving::identity::unmerge(&admitted, &customer, merge_id.clone()).await??;
    Ok(merge_answer(&unmerged, merge_id))
}

fn merge_answer(outcome: &MergeOutcome, merge_id: Name) -> JsonResponse<MergeAnswer> {
    let answer = MergeAnswer {
        customer: outcome.response.customer.as_str().to_owned(),
        from: outcome.from.as_str().to_owned(),
        merge_id,
        applied: outcome.applied,
    };
    reply::customer_json(ReplyOrigin::from(&outcome.response), &answer)
}

/// `DELETE /v1/customers/{id}`, and what other places of this node know: its rows, and files of channels and feeds.
///
/// # Errors
/// Those of the call, and 500 when a file can't be written.
pub async fn erase(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ReceiptAnswer> {
    let (origin, receipt) = erase_customer(&core, &customer).await?;
    Ok(reply::customer_json(origin, &ReceiptAnswer::from(receipt)))
}

/// Erases a customer under all ids.
pub async fn erase_customer(core: &Core, customer: &CustomerId) -> Result<(ReplyOrigin, Receipt), Problem> {
    let ids = all_ids(core, customer).await?;
    let journaled = journal::begin_erasure(core, &ids).await?;
    // Do this first, while the aliases still resolve: the retry of an interrupted call may name one of them.
    erase_in_features(core, &ids).await?;
    let admitted = core.router.admit(Priority::Event)?;
    let customer = admitted.resolve_id(customer).await?;
    let answer = actors::serving::identity::erase(&admitted, &customer).await??;
    // What left meanwhile.
    erase_in_features(core, &ids).await?;
    journal::complete_erasure(core, &journaled).await?;
    let origin = ReplyOrigin::from(&answer);
    match answer.reply {
        Reply::Erased(receipt) => Ok((origin, receipt)),
        _ => Err(reply::unexpected_reply()),
    }
}

/// Calls the erase hook of every feature, and then deletes the rows of all ids.
async fn erase_in_features(core: &Core, ids: &[CustomerId]) -> Result<(), Problem> {
    for erase in core.routes.features().iter().filter_map(|feature| feature.erase) {
        erase(core, ids).await?;
    }
    Ok(personal_rows::erase(core, ids).await?)
}

/// The customer's id and all others that stand for it. A customer that can't be read is erased under the id that was named.
async fn all_ids(core: &Core, customer: &CustomerId) -> Result<Vec<CustomerId>, Problem> {
    match load_view(core, customer).await {
        Ok((_, view)) => Ok(ids_of(customer, &view)),
        Err(problem) if !problem.is_transient() => Ok(vec![customer.clone()]),
        Err(problem) => Err(problem),
    }
}

/// The id that a caller has named and all ids in its customer's view, each once. The customer's own is last.
pub(crate) fn ids_of(named: &CustomerId, view: &CustomerView) -> Vec<CustomerId> {
    let mut ids: Vec<CustomerId> = view.links.iter().map(|link| link.alias.clone()).collect();
    if *named != view.customer && !ids.contains(named) {
        ids.push(named.clone());
    }
    ids.push(view.customer.clone());
    ids
}
