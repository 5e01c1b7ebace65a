//! The identity of a customer: aliases, merging two customers and undoing it, and erasure under all ids.

use crate::recycled_numbers;
use actix_web::web;
use actors::serving::error::TurnError;
use actors::serving::identity::{AliasOutcome, IdentityChange, MergeOutcome};
use bytes::Bytes;
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use node_api::customer::ReceiptAnswer;
use node_api::identity::{AliasAnswer, AliasBody, MergeAnswer, MergeBody, UnmergeBody};
use node_delivery::addresses::objections::keep_objection;
use node_runtime::call_error::CallError;
use node_runtime::routing::Priority;
use node_runtime::routing::router::AdmittedCall;
use node_web::customer::{load_customer, load_view};
use node_web::error::Problem;
use node_web::extract::AliasPath;
use node_web::file_erasure::FileErasure;
use node_web::reply::{self, ApiResult, JsonResponse, ReplyOrigin};
use node_web::request::{self, Body};
use node_web::{Core, journal, personal_rows};
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityStep, Link};
use playbook::{Name, Timestamp};

/// `PUT /v1/customers/{id}/aliases/{alias}`
///
/// # Errors
/// 400 `bad_alias`, request and call errors, or a rejection by either entry.
pub async fn add_alias(
    core: web::Data<Core>,
    customer: CustomerId,
    AliasPath(alias): AliasPath,
    body: Body<AliasBody>,
) -> ApiResult<AliasAnswer> {
    let body = body.bytes(&core).await?;
    let parse =
        |body: &Bytes| if body.is_empty() { Ok(AliasBody::default()) } else { request::parse_object(body) };
    let body = request::parse_body(&core, body, parse).await?;
    let line = body.into_line()?;
    let admitted = core.router.admit(Priority::Event)?;
    let customer = admitted.resolve_id(&customer).await?;
    let alias = admitted.resolve_id(&alias).await?;
    recycled_numbers::prepare_return(&core, &admitted, &customer, &alias).await?;
    let added = actors::serving::identity::add_alias(&admitted, &customer, &alias, line).await??;
    recycled_numbers::reassign(&core, &alias).await?;
    Ok(alias_response(&added, &alias))
}

/// `DELETE /v1/customers/{id}/aliases/{alias}`
pub async fn remove_alias(
    core: web::Data<Core>,
    customer: CustomerId,
    AliasPath(alias): AliasPath,
) -> ApiResult<AliasAnswer> {
    let admitted = core.router.admit(Priority::Event)?;
    let removed = unlink_alias(&core, &admitted, &customer, &alias, None).await??;
    Ok(alias_response(&removed, &alias))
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
    let retired = unlink_alias(&core, &admitted, &customer, &alias, Some(at)).await??;
    Ok(alias_response(&retired, &alias))
}

/// Unlinks all spellings of an alias from a customer. With `reassigned_at`, the alias belongs to another person from that time on.
pub async fn unlink_alias(
    core: &Core,
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    alias: &CustomerId,
    reassigned_at: Option<Timestamp>,
) -> IdentityChange<AliasOutcome, CallError> {
    let ids = admitted.ids_to_unlink(customer, alias, reassigned_at).await?;
    let mut combined: Option<AliasOutcome> = None;
    for id in &ids.aliases {
        let is_address_retired = match reassigned_at.filter(|_| ids.aliases.last() == Some(id)) {
            Some(at) => Box::pin(recycled_numbers::retire(core, admitted, &ids.customer, id, at)).await?,
            None => false,
        };
        let result = match ids.reassigned_at {
            Some(at) => actors::serving::identity::retire_alias(admitted, &ids.customer, id, at).await?,
            None => actors::serving::identity::remove_alias(admitted, &ids.customer, id).await?,
        };
        let unlinked = match result {
            Ok(unlinked) => unlinked,
            Err(refusal) => return Ok(Err(refusal)),
        };
        if unlinked.applied {
            let cleanup =
                Box::pin(release_alias_rows(core, [id.clone(), unlinked.response.customer.clone()])).await;
            cleanup.map_err(|problem| TurnError::MaybeApplied(problem.to_string()))?;
        }
        let applied =
            unlinked.applied || is_address_retired || combined.is_some_and(|combined| combined.applied);
        combined = Some(AliasOutcome { applied, ..unlinked });
    }
    Ok(Ok(combined.expect("the list contains at least the requested alias")))
}

/// Leaves no rows under an unlinked id: its next owner would see them, and an erasure would miss them.
async fn release_alias_rows(core: &Core, ids: [CustomerId; 2]) -> Result<(), Problem> {
    for hook in core.routes.features().iter().filter_map(|feature| feature.transfer_rows) {
        hook(core, &ids).await?;
    }
    // If this completes an interrupted call, the next owner may already exist, and be on lists.
    let key = storage::CustomerKey { hash: ids[0].hash64(), id: ids[0].to_arc() };
    if core.store.load(&key).await?.is_some() {
        let kept_prefix = actors::serving::shard::list_index::PARTITION_PREFIX;
        return Ok(personal_rows::erase_except(core, &ids[0], kept_prefix).await?);
    }
    Ok(personal_rows::erase(core, &ids[..1]).await?)
}

fn alias_response(outcome: &AliasOutcome, alias: &CustomerId) -> JsonResponse<AliasAnswer> {
    let response = AliasAnswer {
        customer: outcome.response.customer.as_str().to_owned(),
        alias: alias.as_str().to_owned(),
        applied: outcome.applied,
    };
    reply::customer_json(ReplyOrigin::from(&outcome.response), &response)
}

/// `POST /v1/customers/{id}/merge`
///
/// # Errors
/// 400 `bad_request`, request and call errors, or a rejection by either customer.
pub async fn merge(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<MergeBody>,
) -> ApiResult<MergeAnswer> {
    let body = body.read(&core).await?;
    let (from, merge_id) = body.into_merge()?;
    let admitted = core.router.admit(Priority::Event)?;
    let customer = admitted.resolve_id(&customer).await?;
    let from = admitted.resolve_id(&from).await?;
    let merged = actors::serving::identity::merge(&admitted, &customer, &from, merge_id.clone()).await??;
    Ok(merge_response(&merged, merge_id))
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
    Ok(merge_response(&unmerged, merge_id))
}

fn merge_response(outcome: &MergeOutcome, merge_id: Name) -> JsonResponse<MergeAnswer> {
    let response = MergeAnswer {
        customer: outcome.response.customer.as_str().to_owned(),
        from: outcome.from.as_str().to_owned(),
        merge_id,
        applied: outcome.applied,
    };
    reply::customer_json(ReplyOrigin::from(&outcome.response), &response)
}

/// `DELETE /v1/customers/{id}`. Also erases the customer's rows, and their data in the channel and feed files of all members.
///
/// # Errors
/// Call errors, or 500 if a file can't be written.
pub async fn erase(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ReceiptAnswer> {
    let (origin, receipt) = erase_customer(&core, &customer).await?;
    Ok(reply::customer_json(origin, &receipt))
}

/// Erases a customer under all ids.
pub async fn erase_customer(
    core: &Core,
    customer: &CustomerId,
) -> Result<(ReplyOrigin, ReceiptAnswer), Problem> {
    let ids = all_ids(core, customer).await?;
    let journaled = journal::begin_erasure(core, &ids).await?;
    let keeps_objection = Box::pin(keep_objection(core, &ids)).await?;
    // Do this first, while the aliases still resolve: the retry of an interrupted call may name one of them.
    let files = FileErasure::begin(core, &ids).await?;
    erase_in_features(core, &ids).await?;
    let admitted = core.router.admit(Priority::Care)?;
    let customer = admitted.resolve_id(customer).await?;
    let response = actors::serving::identity::erase(&admitted, &customer).await??;
    // Again, to cover messages that were sent in the meantime.
    erase_in_features(core, &ids).await?;
    let pending_nodes = files.complete().await?;
    journal::complete_erasure(core, &journaled).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::Erased(receipt) => {
            Ok((origin, ReceiptAnswer { pending_nodes, keeps_objection, ..receipt.into() }))
        }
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

/// The customer's id and all aliases. An unreadable customer is erased under the requested id only.
async fn all_ids(core: &Core, customer: &CustomerId) -> Result<Vec<CustomerId>, Problem> {
    match load_view(core, customer).await {
        Ok((_, view)) => Ok(ids_of(customer, &view)),
        Err(problem) if !problem.is_transient() => Ok(vec![customer.clone()]),
        Err(_) => {
            // Unlike a view, this step has a place in a customer's full queue.
            let lookup = Command::Identity(Box::new(IdentityStep::CheckExists));
            let primary = core.router.call(customer, lookup, Priority::Care).await?.customer;
            let stored = load_customer(core, &primary).await?;
            Ok(list_ids(customer, &primary, &Vec::from_iter(stored.identity.links(&primary))))
        }
    }
}

/// The requested id and all ids in the customer's view, without duplicates. The primary id is last.
pub(crate) fn ids_of(requested_id: &CustomerId, view: &CustomerView) -> Vec<CustomerId> {
    list_ids(requested_id, &view.customer, &view.links)
}

fn list_ids(requested_id: &CustomerId, primary: &CustomerId, links: &[Link]) -> Vec<CustomerId> {
    let mut ids: Vec<CustomerId> = links.iter().map(|link| link.alias.clone()).collect();
    if requested_id != primary && !ids.contains(requested_id) {
        ids.push(requested_id.clone());
    }
    ids.push(primary.clone());
    ids
}
