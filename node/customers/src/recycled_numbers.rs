//! Keeps the address index and the suppression list in step with retired and reassigned aliases.

use crate::identity::ids_of;
use actors::serving::error::TurnError;
use actors::serving::identity;
use engine::turn::{Command, Reply};
use node_delivery::addresses::Addresses;
use node_delivery::addresses::objections::lift_objection;
use node_runtime::call_error::CallError;
use node_runtime::routing::router::AdmittedCall;
use node_web::Core;
use node_web::error::Problem;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{IdentityReply, IdentityStep};
use std::sync::Arc;

/// Lifts the STOP of an alias's former holder. Call it after adding the alias.
pub async fn reassign(core: &Core, alias: &CustomerId) -> Result<(), CallError> {
    let Some(address) = address_for(core, alias) else { return Ok(()) };
    let result = Box::pin(Addresses::from_core(core).reassign(&core.router, &address)).await;
    result.map_err(|problem| interrupted(&problem))
}

/// Ends an alias as the customer's address. Call it before unlinking the alias, through which a retry may have to find the customer.
/// Returns whether it retired an address that is no alias.
pub(crate) async fn retire(
    core: &Core,
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    alias: &CustomerId,
    at: Timestamp,
) -> Result<bool, CallError> {
    let Some(address) = address_for(core, alias) else { return Ok(false) };
    // After an erasure, nobody holds the alias.
    lift_objection(core, alias, at).await.map_err(|problem| interrupted(&problem))?;

    let step = IdentityStep::RetireAlias { alias: alias.clone(), reassigned_at: Some(at) };
    let reply = run_step(admitted, customer, step).await?;
    if let Some(at) = retired_at(admitted, customer, alias).await?
        && let Reply::View(view) = identity::call(admitted, customer, Arc::new(Command::View)).await?.reply
    {
        let ids = ids_of(&view.customer, &view);
        let result = Addresses::from_core(core).retire(&core.router, &address, &ids, at).await;
        result.map_err(|problem| interrupted(&problem))?;
    }
    Ok(reply == Reply::Identity(IdentityReply::Done))
}

/// Keeps the STOP of a customer who gets a retired alias back. Call it before adding the alias: afterwards, a retry could not distinguish
/// the former holder from a new one.
pub(crate) async fn prepare_return(
    core: &Core,
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    alias: &CustomerId,
) -> Result<(), Problem> {
    if let Some(address) = address_for(core, alias)
        && let Some(at) = retired_at(admitted, customer, alias).await?
    {
        Addresses::from_core(core).revert_retirement(&address, at).await?;
    }
    Ok(())
}

/// When an address was taken from this customer.
pub(crate) async fn retired_at(
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    address: &CustomerId,
) -> Result<Option<Timestamp>, CallError> {
    Ok(match run_step(admitted, customer, IdentityStep::FindRetirement(address.clone())).await? {
        Reply::Identity(IdentityReply::RetiredAt(at)) => Some(at),
        _ => None,
    })
}

async fn run_step(
    admitted: &AdmittedCall<'_>,
    customer: &CustomerId,
    step: IdentityStep,
) -> Result<Reply, CallError> {
    let command = Arc::new(Command::Identity(Box::new(step)));
    Ok(Box::pin(identity::call(admitted, customer, command)).await?.reply)
}

fn address_for(core: &Core, alias: &CustomerId) -> Option<String> {
    Some(core.node.playbook()?.playbook.address_key(alias.as_str()))
}

/// The error of a step that follows a change of the alias.
fn interrupted(problem: &Problem) -> CallError {
    TurnError::MaybeApplied(problem.to_string()).into()
}
