//! `rapport shard`: lists, moves and pauses shards.

use crate::client::Client;
use crate::cmd::cluster;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, Table, print, print_json, print_status};
use clap::{Args, Subcommand};
use node_api::cluster::{ClusterChangeQuery, ShardsAnswer, ShardsQuery};
use node_api::load::ClusterLoadAnswer;
use serde_json::json;
use std::time::Duration;

/// `rapport shard`.
#[derive(Debug, Subcommand)]
pub enum ShardCommand {
    /// List shards and their owners
    List {
        /// Only shards of this node
        #[arg(long, value_name = "NAME")]
        node: Option<String>,
        /// Show the last minute's calls and time, with the busiest shards first; asks every member
        #[arg(long)]
        by_load: bool,
    },
    /// Move a shard to another node; waits until the move completes
    Move {
        /// The shard's number
        shard: u32,
        /// The target node
        #[arg(long, value_name = "NODE")]
        to: String,
    },
    /// Keep a shard where it is while its owner is up
    Pause(ShardChangeArgs),
    /// Let a paused shard move again
    Unpause(ShardChangeArgs),
}

/// Selects the shard to change.
#[derive(Debug, Args)]
pub struct ShardChangeArgs {
    /// The shard's number
    pub shard: u32,
}

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Polls before the command stops waiting for a move (one minute). The cluster cancels a stuck move long before.
const POLLS_MAX: u32 = 600;
/// `--by-load` prints this many shards with the most calls, and as many with the most time.
const BUSIEST_COUNT: usize = 20;

pub fn run(command: &ShardCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, format) = call.client_and_format();
    match command {
        ShardCommand::List { node, by_load: true } => {
            let load =
                client.query::<ClusterLoadAnswer>("/v1/cluster/load", &ShardsQuery { node: node.clone() })?;
            if format == OutputFormat::Text {
                print_status(&cluster::view_header(&load.node, load.state_version, client.server()));
            }
            load.print(format, &render_load(&load));
            Ok(())
        }
        ShardCommand::List { node, by_load: false } => {
            let shards =
                client.query::<ShardsAnswer>("/v1/cluster/shards", &ShardsQuery { node: node.clone() })?;
            if format == OutputFormat::Text {
                print_status(&cluster::view_header(&shards.node, shards.state_version, client.server()));
            }
            shards.print(format, &render(&shards));
            Ok(())
        }
        ShardCommand::Move { shard, to } => move_shard(&client, format, *shard, to),
        ShardCommand::Pause(args) => change(args, "pause", "stays where it is", call),
        ShardCommand::Unpause(args) => change(args, "unpause", "moves as planned", call),
    }
}

fn change(args: &ShardChangeArgs, action: &str, outcome: &str, call: &CallArgs) -> Result<(), Failure> {
    let path = format!("shards/{}/{action}", args.shard);
    cluster::request_change(call, &path, &format!("shard {} {outcome}", args.shard))
}

fn move_shard(client: &Client, format: OutputFormat, shard: u32, to: &str) -> Result<(), Failure> {
    let before = client.get::<ShardsAnswer>("/v1/cluster/shards")?;
    let owner = |shards: &ShardsAnswer| {
        let found = shards.shards.iter().find(|assignment| assignment.shard == shard);
        found.map_or((String::new(), 0), |assignment| (assignment.node.clone(), assignment.epoch))
    };
    let (from, epoch_before) = owner(&before);
    print_status(&format_args!("shard {shard} is moving from {from} to {to}"));
    let query = ClusterChangeQuery { seen: Some(before.state_version), to: Some(to.to_owned()) };
    client.post_cluster_change(&format!("/v1/cluster/shards/{shard}/move"), &query)?;
    for _ in 0..POLLS_MAX {
        let (node, epoch) = owner(&*client.get("/v1/cluster/shards")?);
        if node == to {
            match format {
                OutputFormat::Json => print_json(&json!({"shard": shard, "node": to})),
                OutputFormat::Text => print(&format_args!("shard {shard} belongs to {to} now")),
            }
            return Ok(());
        }
        if epoch > epoch_before {
            return Err(Failure::Failed(format!(
                "shard {shard} belongs to {node}: the handover was cancelled, or the shard was moved again to even out the load; \
                 `rapport cluster plan` says what should move"
            )));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Err(Failure::Failed(format!(
        "shard {shard} has not arrived at {to}; `rapport shard list` shows where it is"
    )))
}

fn render(shards: &ShardsAnswer) -> Table {
    let mut table = Table::new(&["shard>", "node", "epoch>", "to", "paused"]);
    for assignment in &shards.shards {
        table.push(&[
            &assignment.shard,
            &assignment.node,
            &assignment.epoch,
            &assignment.to,
            &assignment.paused,
        ]);
    }
    table
}

fn render_load(load: &ClusterLoadAnswer) -> String {
    let mut nodes = Table::new(&["node", "calls>", "time ms>", "in the last>"]);
    for node in &load.nodes {
        nodes.push(&[&node.node, &node.calls, &node.turn_ms, &format!("{} s", node.window_ms / 1_000)]);
    }

    let mut text = format!("{}\n\n{nodes}", render_busiest_shards(load));
    for member in &load.missing {
        text += &format!("\nwarning: the calls of {} are missing: {}", member.node, member.reason);
    }
    text
}

fn render_busiest_shards(load: &ClusterLoadAnswer) -> String {
    let mut times_ms = Vec::from_iter(load.shards.iter().map(|shard| shard.turn_ms));
    times_ms.sort_by(|left, right| right.total_cmp(left));
    let ordinary_ms = times_ms.get(BUSIEST_COUNT).copied().unwrap_or_default();

    let mut table = Table::new(&["shard>", "node", "calls>", "time ms>", "ms per call>", "paused"]);
    let mut omitted = 0;
    for (rank, shard) in load.shards.iter().enumerate() {
        if rank >= BUSIEST_COUNT && shard.turn_ms <= ordinary_ms {
            omitted += 1;
            continue;
        }
        let mean_ms = shard.turn_ms / shard.calls as f64;
        table.push(&[&shard.shard, &shard.node, &shard.calls, &shard.turn_ms, &mean_ms, &shard.paused]);
    }

    if omitted > 0 {
        return format!("{table}\nand {omitted} with less load; --json lists all");
    }
    table.or_if_empty("No calls in the last minute.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn moving_shard_shows_its_destination() {
        let shards = json!({"shards": [
            {"shard": 7, "node": "n1", "epoch": 3, "to": "n2", "paused": false},
            {"shard": 8, "node": "n1", "epoch": 1, "to": null, "paused": true},
        ]});
        let expected =
            "shard  node  epoch  to  paused\n    7  n1        3  n2  no\n    8  n1        1  -   yes";
        assert_eq!(render(&fixture(shards)).to_string(), expected);
    }

    #[test]
    fn a_shard_with_few_but_slow_calls_is_among_the_busiest() {
        let turn_ms = |shard| if shard == 29 { 900.0 } else { 1.0 };
        let shards =
            (0..30).map(|shard| json!({"shard": shard, "calls": 30 - shard, "turn_ms": turn_ms(shard)}));
        let missing = json!([{"node": "n2", "reason": "it does not answer"}]);
        let text = render_load(&fixture(json!({"shards": Vec::from_iter(shards), "missing": missing})));

        let listed = text.lines().filter_map(|line| line.split_whitespace().next()?.parse::<u32>().ok());
        assert!(listed.eq((0..20).chain([29])), "{text}");
        assert!(text.contains("and 9 with less load"), "{text}");
        assert!(text.ends_with("the calls of n2 are missing: it does not answer"), "{text}");
    }
}
