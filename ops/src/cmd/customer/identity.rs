//! `rapport customer alias|merge|unmerge`: manages the ids that belong to one customer.

use super::path;
use crate::client::TypedResponse;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::OutputFormat;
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
    let (client, format) = call.client_and_format();
    let (response, outcome): (TypedResponse<AliasAnswer>, _) = match command {
        AliasCommand::Retire { id, alias } => {
            let path = format!("{}/retire", alias_path(&id, &alias)?);
            (client.post_empty(&path)?, "is free for its next owner and no longer")
        }
        AliasCommand::Add { id, alias, line } => {
            (client.put(&alias_path(&id, &alias)?, &AliasBody { line })?, "is")
        }
        AliasCommand::Remove { id, alias } => (client.delete(&alias_path(&id, &alias)?)?, "is no longer"),
    };
    let outcome = if response.applied { outcome } else { "was not" };
    response.print(format, &format!("{} {outcome} an id of customer {}", response.alias, response.customer));
    Ok(())
}

/// Merges customer `from` into customer `id`.
pub fn merge(id: &str, from: &str, merge_id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let body = MergeBody { from: from.to_owned(), merge_id: merge_id.to_owned() };
    print_merge(&client.post(&path(id, "/merge")?, &body)?, format, "is merged into");
    Ok(())
}

pub fn unmerge(id: &str, merge_id: &str, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let body = UnmergeBody { merge_id: merge_id.to_owned() };
    print_merge(&client.post(&path(id, "/unmerge")?, &body)?, format, "is no longer merged into");
    Ok(())
}

fn print_merge(response: &TypedResponse<MergeAnswer>, format: OutputFormat, outcome: &str) {
    let MergeAnswer { from, customer, merge_id, applied } = &**response;
    let suffix = if *applied { "" } else { ", as before" };
    response
        .print(format, &format!("merge {merge_id}: customer {from} {outcome} customer {customer}{suffix}"));
}

fn alias_path(id: &str, alias: &str) -> Result<String, Failure> {
    path(id, &format!("/aliases/{}", encode(alias)))
}
