//! Identity resolution, and the protocols that change identities.
//!
//! An id resolves to a customer in a few hops. Each entry validates its own hop, so the resolver is stateless. An identity change
//! is a sequence of idempotent steps, each a turn of one entry. A crash between steps leaves a consistent state, and retrying the
//! call completes the change.
//!
//! Entries are reached through [`Entries`], whatever their shard or node. For the steps, see [`engine::customer`].

mod alias;
mod merge;
mod erase;
mod sign_in;

pub use alias::{Aliased, add_alias, remove_alias, retire_alias};
pub use erase::erase;
pub use merge::{MergeOutcome, merge, unmerge};
pub use sign_in::{link_previous_id, sign_in};

use crate::serving::call::Answer;
use crate::serving::error::TurnError;
use engine::command::{Command, Reply};
use playbook::base::command_error::CommandError;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::identity::{Elsewhere, IdentityReply, IdentityStep, Pointer, Via};
use playbook::base::value::Name;
use std::future::Future;
use std::sync::Arc;

/// Maximum hops from an id to its customer. Exceeded only during concurrent identity changes.
const HOPS_MAX: usize = 16;

/// One turn of one entry.
#[derive(Clone, Debug)]
pub struct Ask {
    pub customer: CustomerId,
    /// The alias that led here.
    pub via: Option<Via>,
    pub command: Arc<Command>,
}

/// Reaches the entries of all shards.
pub trait Entries {
    /// Why an entry could not be asked.
    type Error: From<TurnError>;

    /// Runs one turn.
    fn ask(&self, ask: Ask) -> impl Future<Output = Result<Answer, Self::Error>>;
}

/// Resolves an id and runs a command on its customer. [`Command::Erase`] goes through [`erase()`].
pub async fn call<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    command: Arc<Command>,
) -> Result<Answer, E::Error> {
    let mut ask = Ask { customer: customer.clone(), via: None, command };
    for _ in 0..HOPS_MAX {
        let answer = entries.ask(ask.clone()).await?;
        match &answer.reply {
            Reply::Elsewhere(Elsewhere::AliasOf(pointer)) => {
                ask.via = Some(Via { alias: ask.customer, proof: pointer.proof });
                ask.customer = pointer.customer.clone();
                if let Some(line) = &pointer.line {
                    ask.command = for_line(ask.command, line);
                }
            }
            Reply::Elsewhere(Elsewhere::NotMine) => {
                // A dangling alias: its customer was erased, or dropped it, while it was being added.
                let Some(via) = ask.via.take() else { break };
                let ended = Pointer { customer: ask.customer, line: None, proof: via.proof };
                step(entries, &via.alias, IdentityStep::EndAlias(ended)).await?;
                ask.customer = via.alias;
            }
            Reply::Elsewhere(Elsewhere::Unfinished(unfinished)) => {
                // Boxed to keep every call's future small.
                Box::pin(merge::settle(entries, unfinished.clone())).await?;
                (ask.customer, ask.via) = (customer.clone(), None);
            }
            _ => return Ok(answer),
        }
    }
    Err(TurnError::Unavailable("the customer's identity is being changed concurrently".to_owned()).into())
}

/// Defaults a decision request's line to the line of the alias used.
fn for_line(command: Arc<Command>, line: &Name) -> Arc<Command> {
    match &*command {
        Command::Decide(request) if request.line.is_none() => {
            Arc::new(Command::Decide(Box::new(about_line(request, line))))
        }
        Command::Look(request) if request.line.is_none() => {
            Arc::new(Command::Look(Box::new(about_line(request, line))))
        }
        _ => command,
    }
}

fn about_line(request: &DecisionRequest, line: &Name) -> DecisionRequest {
    DecisionRequest { line: Some(Name::clone(line)), ..request.clone() }
}

/// Runs a step on the entry itself, without following aliases.
async fn step<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    step: IdentityStep,
) -> Result<Answer, E::Error> {
    let command = Arc::new(Command::Identity(Box::new(step)));
    entries.ask(Ask { customer: customer.clone(), via: None, command }).await
}

/// One step of the customer that an id stands for.
async fn step_of_customer<E: Entries>(
    entries: &E,
    customer: &CustomerId,
    step: IdentityStep,
) -> Result<Answer, E::Error> {
    call(entries, customer, Arc::new(Command::Identity(Box::new(step)))).await
}

/// The result of an identity change. The inner error is a refusal, the outer one a failed turn.
pub type IdentityChange<T, E> = Result<Result<T, CommandError>, E>;

/// Refuses to join ids of which one is a placeholder: strangers share it.
fn check_joinable(ids: [&CustomerId; 2]) -> Result<(), CommandError> {
    let Some(id) = ids.into_iter().find(|id| id.is_placeholder()) else { return Ok(()) };
    let detail =
        format!("{:?} is a placeholder, not an id, and can't be linked; send the real id", id.as_str());
    Err(CommandError { code: "placeholder_id", detail })
}

/// An internal error. Omits the reply, which may contain a whole customer profile.
fn unexpected_reply() -> TurnError {
    TurnError::Corrupt("an identity entry returned an unexpected reply".to_owned())
}

/// The answer to a step that a customer may refuse.
fn identity_reply<E: From<TurnError>>(answer: Answer) -> IdentityChange<(Answer, IdentityReply), E> {
    match &answer.reply {
        Reply::Identity(reply) => {
            let reply = reply.clone();
            Ok(Ok((answer, reply)))
        }
        Reply::Refused(refusal) => Ok(Err(refusal.clone())),
        _ => Err(unexpected_reply().into()),
    }
}
