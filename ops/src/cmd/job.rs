//! `rapport job`: the background jobs of a node, and the partitioned scans of the cluster.

use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Table, format_count};
use clap::Subcommand;
use node_api::enums::variant_name;
use node_api::job::{JobAnswer, JobsAnswer, ScanAnswer};
use node_api::url::encode;

/// `rapport job`.
#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// List the node's background jobs with their state, lag and last error, and the cluster's latest scans
    List,
    /// Show the progress of a scan, such as a count or a campaign run, and what each node has read
    Show {
        /// The scan's id, as `job list` shows it
        id: String,
    },
    /// Stop a scan on all nodes
    Cancel {
        /// The scan's id, as `job list` shows it
        id: String,
    },
}

pub fn run(command: &JobCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    let scan = match command {
        JobCommand::List => {
            let response = client.get::<JobsAnswer>("/v1/jobs")?;
            let scans = match response.scans.as_deref() {
                None => "\n\nthe scans of the cluster could not be read from the store".to_owned(),
                Some([]) => String::new(),
                Some(scans) => format!("\n\nscans of the cluster\n{}", render_scans(scans)),
            };
            response
                .print(format, &format!("jobs of node {}\n{}{scans}", response.node, render(&response.jobs)));
            return Ok(());
        }
        JobCommand::Show { id } => client.get::<ScanAnswer>(&format!("/v1/jobs/{}", encode(id)))?,
        JobCommand::Cancel { id } => client.post_empty(&format!("/v1/jobs/{}/cancel", encode(id)))?,
    };
    let mut nodes = Table::new(&["node", "customers>"]);
    scan.walked_by_node.iter().for_each(|(node, scanned)| nodes.push(&[node, &format_count(*scanned)]));

    let mut outcomes = Table::new(&["outcome", "customers>"]);
    scan.outcomes.iter().for_each(|(code, count)| outcomes.push(&[code, &format_count(*count)]));
    let outcomes = if scan.outcomes.is_empty() { String::new() } else { format!("\n\n{outcomes}") };
    scan.print(format, &format!("{}\n\n{nodes}{outcomes}", render_scans(std::slice::from_ref(&*scan))));
    Ok(())
}

fn render_scans(scans: &[ScanAnswer]) -> Table {
    let mut table =
        Table::new(&["id", "kind", "state", "progress>", "customers>", "parts done>", "started", "ended"]);
    for scan in scans {
        let ScanAnswer { id, kind, started_at, ended_at, .. } = scan;
        let progress = format!("{:.1} %", scan.progress * 100.0);
        let scanned = format_count(scan.walked);
        let parts = format!("{} of {}", scan.parts_done, scan.parts);
        table.push(&[id, kind, &variant_name(scan.state), &progress, &scanned, &parts, started_at, ended_at]);
    }
    table
}

fn render(jobs: &[JobAnswer]) -> String {
    let mut table = Table::new(&["job", "key", "owner", "state", "lag>", "failures>", "last error"]);
    for job in jobs {
        let key = job.key.as_deref().unwrap_or("");
        let owner = job.owner.as_deref().unwrap_or("every node");
        let lag = job
            .consumer_lag_ms
            .or(job.lag_ms)
            .map_or_else(String::new, |ms| format!("{:.1} s", ms as f64 / 1_000.0));
        let error = job.last_error.as_deref().unwrap_or("");
        table.push(&[&job.name, &key, &owner, &variant_name(job.state), &lag, &job.failure_count, &error]);
    }
    table.to_string()
}
