//! Identity resolution, and the protocols that change identities.
//!
//! An id resolves to a customer in a few hops. Each entry validates its own hop, so the resolver is stateless. An identity change
//! is a sequence of idempotent steps, each a turn of one entry. A crash between steps leaves a consistent state, and retrying the
//! call completes the change.
//!
//! Entries are reached through [`EntryRouter`], whatever their shard or node. For the steps, see [`engine::turn`].

mod alias;
mod merge;
mod erase;
mod sign_in;

pub use alias::{AliasOutcome, add_alias, import_alias, remove_alias, retire_alias};
pub use erase::erase;
pub use merge::{MergeOutcome, merge, unmerge};
pub use sign_in::{link_previous_id, sign_in};

use crate::serving::call::CallResponse;
use crate::serving::error::TurnError;
use engine::turn::{Command, Reply};
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::identity::{AliasRoute, AliasTarget, IdentityRedirect, IdentityReply, IdentityStep};
use playbook::base::value::Name;
use std::future::Future;
use std::sync::Arc;

/// Maximum hops from an id to its customer. Exceeded only during concurrent identity changes.
const HOPS_MAX: usize = 16;

/// A request to run one turn on one entry.
#[derive(Clone, Debug)]
pub struct EntryRequest {
    pub customer: CustomerId,
    /// The alias through which the entry was reached.
    pub via: Option<AliasRoute>,
    pub command: Arc<Command>,
}

/// Routes requests to entries (customers and aliases) on any shard.
pub trait EntryRouter {
    /// A failure to reach the entry or to run its turn.
    type Error: From<TurnError>;

    /// Runs one turn.
    fn run_turn(&self, request: EntryRequest) -> impl Future<Output = Result<CallResponse, Self::Error>>;

    /// The error that ends a call between two turns. The earlier turns may have been applied.
    fn to_error(&self, error: TurnError) -> Self::Error {
        error.into()
    }
}

/// Resolves an id and runs a command on its customer. [`Command::Erase`] goes through [`erase()`].
pub async fn call<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    command: Arc<Command>,
) -> Result<CallResponse, E::Error> {
    let mut request = EntryRequest { customer: customer.clone(), via: None, command };
    for _ in 0..HOPS_MAX {
        let response = router.run_turn(request.clone()).await?;
        match &response.reply {
            Reply::Redirect(IdentityRedirect::AliasOf(pointer)) => {
                request.via = Some(AliasRoute { alias: request.customer, link_number: pointer.link_number });
                request.customer = pointer.customer.clone();
                if let Some(line) = &pointer.line {
                    request.command = with_default_line(request.command, line);
                }
            }
            Reply::Redirect(IdentityRedirect::StaleAlias) => {
                // A dangling alias: its customer was erased, or dropped it, while it was being added.
                let Some(via) = request.via.take() else { break };
                let dangling =
                    AliasTarget { customer: request.customer, line: None, link_number: via.link_number };
                run_step(router, &via.alias, IdentityStep::EndAlias(dangling)).await?;
                request.customer = via.alias;
            }
            Reply::Redirect(IdentityRedirect::Unfinished(unfinished)) => {
                // Boxed to keep every call's future small.
                Box::pin(merge::settle(router, unfinished.clone())).await?;
                (request.customer, request.via) = (customer.clone(), None);
            }
            _ => return Ok(response),
        }
    }

    let detail = "the customer's identity is being changed concurrently".to_owned();
    Err(router.to_error(TurnError::Unavailable(detail)))
}

/// Defaults a decision request's line to the line of the alias used.
fn with_default_line(command: Arc<Command>, line: &Name) -> Arc<Command> {
    match &*command {
        Command::Decide(request) if request.line.is_none() => {
            Arc::new(Command::Decide(Box::new(request_with_line(request, line))))
        }
        Command::DryRun(request) if request.line.is_none() => {
            Arc::new(Command::DryRun(Box::new(request_with_line(request, line))))
        }
        _ => command,
    }
}

fn request_with_line(request: &DecisionRequest, line: &Name) -> DecisionRequest {
    DecisionRequest { line: Some(Name::clone(line)), ..request.clone() }
}

/// Runs a step on the entry itself, without following aliases.
async fn run_step<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    step: IdentityStep,
) -> Result<CallResponse, E::Error> {
    let command = Arc::new(Command::Identity(Box::new(step)));
    router.run_turn(EntryRequest { customer: customer.clone(), via: None, command }).await
}

/// Resolves an id and runs a step on its customer.
async fn run_customer_step<E: EntryRouter>(
    router: &E,
    customer: &CustomerId,
    step: IdentityStep,
) -> Result<CallResponse, E::Error> {
    call(router, customer, Arc::new(Command::Identity(Box::new(step)))).await
}

/// The result of an identity change. The inner error is a refusal, the outer one a failed turn.
pub type IdentityChange<T, E> = Result<Result<T, CommandError>, E>;

/// Refuses to link a placeholder id, because unrelated people share it.
fn check_linkable(ids: [&CustomerId; 2]) -> Result<(), CommandError> {
    let Some(id) = ids.into_iter().find(|id| id.is_placeholder()) else { return Ok(()) };
    let detail =
        format!("{:?} is a placeholder, not an id, and can't be linked; send the real id", id.as_str());
    Err(CommandError { code: "placeholder_id", detail })
}

/// An internal error. Omits the reply, which may contain a whole customer profile.
fn unexpected_reply() -> TurnError {
    TurnError::Corrupt("an identity entry returned an unexpected reply".to_owned())
}

/// Extracts the identity reply or the refusal from a step's response.
fn identity_reply<E: From<TurnError>>(
    response: CallResponse,
) -> IdentityChange<(CallResponse, IdentityReply), E> {
    match &response.reply {
        Reply::Identity(reply) => {
            let reply = reply.clone();
            Ok(Ok((response, reply)))
        }
        Reply::Refused(refusal) => Ok(Err(refusal.clone())),
        _ => Err(unexpected_reply().into()),
    }
}
