//! `rapport customer override`: manually pins or blocks an offer, with a reason and an expiry.

use super::path;
use crate::client::TypedResponse;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::OutputFormat;
use clap::{Args, Subcommand};
use node_api::overrides::{ActionWord, OverrideBody, OverrideChangeAnswer, OverrideQuery};
use node_api::time::Time;
use node_api::url::with_query;
use playbook::Name;

/// `rapport customer override`.
#[derive(Debug, Subcommand)]
pub enum OverrideCommand {
    /// Pin the offer first wherever it may be shown; consent, rules, rejections and caps still apply
    Pin(OverrideArgs),
    /// Block the offer
    Block(OverrideArgs),
    /// Remove an override
    Remove {
        /// The customer's id
        id: String,
        /// The offer
        offer: String,
    },
}

/// The arguments of `pin` and `block`.
#[derive(Debug, Args)]
pub struct OverrideArgs {
    /// The customer's id
    pub id: String,
    /// The offer
    pub offer: Name,
    /// The reason for the override
    #[arg(long)]
    pub reason: Name,
    /// Who decided it
    #[arg(long, value_name = "NAME")]
    pub by: Name,
    /// When the override ends (RFC 3339); at most 90 days from now
    #[arg(long, value_name = "TIME")]
    pub until: String,
}

pub fn run(command: &OverrideCommand, call: &CallArgs) -> Result<(), Failure> {
    match command {
        OverrideCommand::Pin(args) => put(ActionWord::Pin, "is pinned", args, call),
        OverrideCommand::Block(args) => put(ActionWord::Block, "is blocked", args, call),
        OverrideCommand::Remove { id, offer } => {
            let client = call.client();
            let query = OverrideQuery { offer: Some(offer.as_str().into()) };
            let response = client.delete(&with_query(&path(id, "/overrides")?, &query))?;
            print_outcome(&response, call, &format!("{offer} has no override any more"))
        }
    }
}

fn put(action: ActionWord, outcome: &str, args: &OverrideArgs, call: &CallArgs) -> Result<(), Failure> {
    let until = crate::cmd::flags::parse_time("--until", &args.until)?;
    let body = OverrideBody {
        offer: args.offer.clone(),
        action,
        reason: args.reason.clone(),
        by: args.by.clone(),
        expires_at: Time(until),
    };
    let client = call.client();
    let response = client.put(&path(&args.id, "/overrides")?, &body)?;

    print_outcome(&response, call, &format!("{} {outcome} until {until}", args.offer))
}

fn print_outcome(
    response: &TypedResponse<OverrideChangeAnswer>,
    call: &CallArgs,
    outcome: &str,
) -> Result<(), Failure> {
    response.print(
        OutputFormat::from_json_flag(call.json),
        &if response.applied { outcome } else { "there was no override" },
    );
    Ok(())
}
