//! `rapport customer count`: starts an exact count, and follows its job.

use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::run_count;
use crate::error::Failure;
use crate::output::format_count;
use clap::Args;
use node_api::count::{CountAnswer, CountBody};
use playbook::Name;

/// `rapport customer count`.
#[derive(Debug, Args)]
pub struct CountArgs {
    /// A rule over the customer, such as "t.age < 30" [default: all customers]
    #[arg(long, value_name = "RULE")]
    segment: Option<String>,
    /// The channel that the count is for, whose consents to profiling apply
    #[arg(long, value_name = "NAME")]
    channel: Option<Name>,
}

/// The job continues if the command is interrupted, and repeating the command reattaches to it.
pub fn run(args: &CountArgs, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let client = client.with_reconnects()?;
    let body = CountBody { segment: args.segment.clone(), channel: args.channel.clone() };
    let response = run_count(&client, "/v1/counts", &body, |response: &CountAnswer| &response.job)?;
    let count = response.count.ok_or_else(|| Failure::Failed("the node returned no count".to_owned()))?;
    let mut text = format!("{} of {} customers", format_count(count), format_count(response.job.walked));
    if response.rounded {
        text += ", rounded because the rule reads a private tag";
    }
    if response.not_looked_at > 0 {
        text += &format!("; {} have not consented to profiling", format_count(response.not_looked_at));
    }
    response.print(format, &text);
    Ok(())
}
