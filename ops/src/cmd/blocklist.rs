//! `rapport blocklist`: corrects the built-in suppression list. `rapport import blocklist` adds and removes addresses.

use crate::cmd::flags::{CallArgs, optional_time, parse_time};
use crate::error::Failure;
use clap::Subcommand;
use node_api::blocklist::{BlocklistLift, BlocklistLiftAnswer, LiftedCause};
use node_api::time::Time;

/// `rapport blocklist`.
#[derive(Debug, Subcommand)]
pub enum BlocklistCommand {
    /// Lift the entries of the suppression list that have one cause and were added in one period
    Lift {
        /// Why they were added
        #[arg(long, value_parser = ["bounced", "complained"])]
        cause: String,
        /// The start of the period
        #[arg(long, value_name = "TIME")]
        from: String,
        /// The end of the period [default: now]
        #[arg(long, value_name = "TIME")]
        to: Option<String>,
    },
}

pub fn run(command: &BlocklistCommand, call: &CallArgs) -> Result<(), Failure> {
    let BlocklistCommand::Lift { cause, from, to } = command;
    let lift = BlocklistLift {
        cause: if cause == "bounced" { LiftedCause::Bounced } else { LiftedCause::Complained },
        from: Time(parse_time("--from", from)?),
        to: optional_time("--to", to.as_deref())?,
    };
    let (client, format) = call.client_and_format();
    let response = client.post::<BlocklistLiftAnswer>("/v1/blocklists/suppression/lifts", &lift)?;
    let Time(from) = response.from;
    let Time(to) = response.to;
    response.print(
        format,
        &format!("addresses that {cause} from {from} to {to} are no longer blocked for that cause"),
    );
    Ok(())
}
