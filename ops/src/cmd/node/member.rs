//! `rapport node list|drain|...`: cluster membership.
//!
//! A change is printed first and is conditional on the state that was read, so concurrent operators can't surprise each other. A
//! drain blocks until it completes.

use crate::client::{Client, raw_items};
use crate::cmd::cluster::{self, members_table, print_view_header};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, print, print_json, print_status, progress_bar};
use clap::{Args, Subcommand};
use node_api::cluster::{MovePlanAnswer, MovePlanQuery};
use node_api::node_status::ClusterAnswer;
use node_api::url::encode;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// The subcommands of `rapport node`.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List the cluster's nodes and how many shards they own
    List(CallArgs),
    /// Move all shards off a node without failing requests; waits until it owns none
    Drain(NodeChangeArgs),
    /// Let a drained node own shards again
    Undrain(NodeChangeArgs),
    /// Permanently remove a node from the cluster; it must own no shards
    Remove(NodeChangeArgs),
    /// Give a node no more shards; it keeps those it has
    Cordon(NodeChangeArgs),
    /// Let a cordoned node get shards again
    Uncordon(NodeChangeArgs),
}

/// Selects the node to change.
#[derive(Debug, Args)]
pub struct NodeChangeArgs {
    /// The node's name
    pub node: String,
    #[command(flatten)]
    pub call: CallArgs,
}

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Polls without progress (two minutes) before the command stops waiting. The drain itself continues.
const IDLE_POLLS_MAX: u32 = 480;

pub fn run(command: &NodeCommand) -> Result<(), Failure> {
    match command {
        NodeCommand::List(call) => {
            let (client, format) = call.client_and_format();
            let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
            match format {
                OutputFormat::Json => print_json(&raw_items!(cluster.agreed.members).into()),
                OutputFormat::Text => {
                    print_view_header(&cluster, client.server());
                    print(&members_table(&cluster.agreed));
                }
            }
            Ok(())
        }
        NodeCommand::Drain(args) => drain(args),
        NodeCommand::Undrain(args) => change(args, "undrain", "takes shards again"),
        NodeCommand::Remove(args) => change(args, "remove", "has been removed"),
        NodeCommand::Cordon(args) => change(args, "cordon", "keeps its shards and takes no more"),
        NodeCommand::Uncordon(args) => change(args, "uncordon", "takes shards again"),
    }
}

fn change(args: &NodeChangeArgs, action: &str, outcome: &str) -> Result<(), Failure> {
    cluster::request_change(&args.call, &node_path(&args.node, action), &format!("{} {outcome}", args.node))
}

fn drain(args: &NodeChangeArgs) -> Result<(), Failure> {
    let (client, format) = args.call.client_and_format();
    let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
    print_view_header(&cluster, client.server());
    let shards = owned_shards(&cluster, &args.node);
    let plan = client
        .query::<MovePlanAnswer>("/v1/cluster/plan", &MovePlanQuery { drain: Some(args.node.clone()) })?;
    if shards > 0 {
        print_status(&format_args!(
            "{} owns {shards} shards, which go {}",
            args.node,
            destinations(&plan, &args.node)
        ));
    }
    cluster::change(&client, &node_path(&args.node, "drain"), &cluster)?;
    wait_until_drained(&client, &args.node, shards)?;
    match format {
        OutputFormat::Json => print_json(&json!({"node": args.node, "moved": shards})),
        OutputFormat::Text => print(&format_args!(
            "{} owns no shards: stop it, or `rapport node undrain {}` it, or `rapport node remove {}` it",
            args.node, args.node, args.node
        )),
    }
    Ok(())
}

fn wait_until_drained(client: &Client, node: &str, shards: u64) -> Result<(), Failure> {
    let bar = progress_bar(shards, "shards moved");
    let mut previous_remaining = shards;
    let mut idle_polls = 0;
    loop {
        let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
        let remaining = owned_shards(&cluster, node);
        bar.set_position(shards.saturating_sub(remaining));
        if remaining == 0 {
            bar.finish_and_clear();
            return Ok(());
        }
        idle_polls = if remaining == previous_remaining { idle_polls + 1 } else { 0 };
        previous_remaining = remaining;
        if idle_polls > IDLE_POLLS_MAX {
            return Err(Failure::Failed(format!(
                "{node} still owns {remaining} shards and none moved for two minutes; `rapport cluster plan` says why"
            )));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn owned_shards(cluster: &ClusterAnswer, node: &str) -> u64 {
    let member = cluster.agreed.members.iter().find(|member| member.node == node);
    member.map_or(0, |member| member.owned_count as u64)
}

fn node_path(node: &str, action: &str) -> String {
    format!("nodes/{}/{action}", encode(node))
}

/// Describes how many of the node's shards go to each other node.
fn destinations(plan: &MovePlanAnswer, node: &str) -> String {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for shard_move in plan.moves.iter().filter(|shard_move| shard_move.from == node) {
        *counts.entry(&shard_move.to).or_default() += 1;
    }
    if counts.is_empty() {
        "nowhere yet, or are on their way: `rapport cluster plan` says more".to_owned()
    } else {
        let descriptions = counts.iter().map(|(to, count)| format!("to {to} ({count})"));
        descriptions.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn drain_lists_the_destination_nodes() {
        let shard_move = |from: &str, to: &str| json!({"shard": 1, "from": from, "to": to, "reason": "r"});
        let plan = fixture(
            json!({"moves": [shard_move("n3", "n2"), shard_move("n3", "n1"), shard_move("n1", "n2"), shard_move("n3", "n2")]}),
        );
        assert_eq!(destinations(&plan, "n3"), "to n1 (1), to n2 (2)");
        assert!(destinations(&plan, "n9").contains("rapport cluster plan"));
    }
}
