//! `rapport job`: the background jobs of a node.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::Table;
use clap::Subcommand;
use node_api::job::{JobAnswer, JobsAnswer};
use node_api::words::word_of;

/// `rapport job`.
#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// List the node's background jobs: where each runs, its state, its lag and its last error
    List {
        #[command(flatten)]
        call: CallArgs,
    },
}

/// Runs one verb.
pub fn run(JobCommand::List { call }: &JobCommand) -> Result<(), Failure> {
    let (client, shape) = call.open();
    let answer = client.get::<JobsAnswer>("/v1/jobs")?;
    answer.print(shape, &format!("jobs of node {}\n{}", answer.node, render(&answer.jobs)));
    Ok(())
}

fn render(jobs: &[JobAnswer]) -> String {
    let mut table = Table::new(&["job", "key", "owner", "state", "lag>", "failures>", "last error"]);
    for job in jobs {
        let (key, owner) = (job.key.as_deref().unwrap_or(""), job.owner.as_deref().unwrap_or("every node"));
        let lag = job
            .consumer_lag_ms
            .or(job.lag_ms)
            .map_or_else(String::new, |ms| format!("{:.1} s", ms as f64 / 1_000.0));
        let error = job.last_error.as_deref().unwrap_or("");
        table.push(&[&job.name, &key, &owner, &word_of(job.state), &lag, &job.failure_count, &error]);
    }
    table.to_string()
}
