//! `rapport customer alias|merge|unmerge`: which ids are one customer.

use super::path;
use crate::client::TypedResponse;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::Shape;
use clap::Subcommand;
use node_api::identity::{AliasAnswer, AliasBody, MergeAnswer, MergeBody, UnmergeBody};
use node_api::url::encode;

/// `rapport customer alias`.
#[derive(Debug, Subcommand)]
pub enum AliasCommand {
    /// Add an alias to a customer
    Add {
        /// The customer's id
        id: String,
        /// The alias, such as msisdn:49170123456
        alias: String,
        /// The line it belongs to
        #[arg(long)]
        line: Option<String>,
    },
    /// Retire an alias that gets a new owner, such as a recycled phone number
    Retire {
        /// Any id of the customer who had it
        id: String,
        /// The alias to retire
        alias: String,
    },
    /// Remove an alias from a customer
    Remove {
        /// The customer's id
        id: String,
        /// The alias
        alias: String,
    },
}

/// Adds or removes an alias.
pub fn alias(command: AliasCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.open();
    let (answer, done): (TypedResponse<AliasAnswer>, _) = match command {
        AliasCommand::Retire { id, alias } => {
            let path = format!("{}/retire", alias_path(&id, &alias)?);
            (client.post_empty(&path)?, "is free for its next owner and no longer")
        }
        AliasCommand::Add { id, alias, line } => {
            (client.put(&alias_path(&id, &alias)?, &AliasBody { line })?, "is")
        }
        AliasCommand::Remove { id, alias } => (client.delete(&alias_path(&id, &alias)?)?, "is no longer"),
    };
    let done = if answer.applied { done } else { "was not" };
    answer.print(shape, &format!("{} {done} an id of customer {}", answer.alias, answer.customer));
    Ok(())
}

/// Takes another customer in.
pub fn merge(id: &str, from: &str, merge_id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.open();
    let body = MergeBody { from: from.to_owned(), merge_id: merge_id.to_owned() };
    print_merge(&client.post(&path(id, "/merge")?, &body)?, shape, "is merged into");
    Ok(())
}

pub fn unmerge(id: &str, merge_id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.open();
    let body = UnmergeBody { merge_id: merge_id.to_owned() };
    print_merge(&client.post(&path(id, "/unmerge")?, &body)?, shape, "is no longer merged into");
    Ok(())
}

fn print_merge(answer: &TypedResponse<MergeAnswer>, shape: Shape, done: &str) {
    let MergeAnswer { from, customer, merge_id, applied } = &**answer;
    let before = if *applied { "" } else { ", as before" };
    answer.print(shape, &format!("merge {merge_id}: customer {from} {done} customer {customer}{before}"));
}

fn alias_path(id: &str, alias: &str) -> Result<String, Failure> {
    path(id, &format!("/aliases/{}", encode(alias)))
}
