//! `rapport customer count`: starts an exact count, and follows its job.

use crate::cmd::flags::CallArgs;
use crate::cmd::segment_scan::spinner;
use crate::error::Failure;
use crate::output::format_count;
use clap::Args;
use node_api::count::{CountAnswer, CountBody};
use node_api::job::ScanState;
use playbook::Name;
use std::thread::sleep;
use std::time::Duration;

/// The first and the longest pause before the count is read again.
const PAUSE_RANGE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));

/// Whom to count.
#[derive(Debug, Args)]
pub struct CountArgs {
    /// A rule over the customer, such as "t.age < 30" [default: all customers]
    #[arg(long, value_name = "RULE")]
    segment: Option<String>,
    /// The channel that the count is for, whose consents to profiling apply
    #[arg(long, value_name = "NAME")]
    channel: Option<Name>,
    #[command(flatten)]
    call: CallArgs,
}

/// Counts. The job goes on if the command is interrupted, and repeating the command joins it.
pub fn run(args: &CountArgs) -> Result<(), Failure> {
    let (client, shape) = args.call.open();
    let client = client.surviving_restarts()?;
    let body = CountBody { segment: args.segment.clone(), channel: args.channel.clone() };
    let mut answer = client.post::<CountAnswer>("/v1/counts", &body)?;
    let (bar, mut pause) = (spinner(&answer.job.id), PAUSE_RANGE.0);
    while answer.job.state == ScanState::Running {
        bar.set_message(format!("{:.0} %", answer.job.progress * 100.0));
        sleep(pause);
        pause = (pause * 2).min(PAUSE_RANGE.1);
        answer = client.get(&format!("/v1/counts/{}", answer.job.id))?;
    }
    bar.finish_and_clear();
    let (ScanState::Complete, Some(count)) = (answer.job.state, answer.count) else {
        return Err(Failure::Failed(format!(
            "{} was cancelled; repeat the command to count again",
            answer.job.id
        )));
    };
    let mut text = format!("{} of {} customers", format_count(count), format_count(answer.job.walked));
    if answer.rounded {
        text += ", rounded because the rule reads a private tag";
    }
    if answer.not_looked_at > 0 {
        text += &format!("; {} have not consented to profiling", format_count(answer.not_looked_at));
    }
    answer.print(shape, &text);
    Ok(())
}
