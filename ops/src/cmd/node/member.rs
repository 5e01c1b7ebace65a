//! `rapport node list|drain|...`: cluster membership.
//!
//! A change is printed first and is conditional on the state that was read, so concurrent operators can't surprise each other. A
//! drain blocks until it completes.

use crate::client::{Client, raw_items};
use crate::cmd::cluster::{self, members_table, print_view_header};
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, bar, print, print_json, say};
use clap::{Args, Subcommand};
use node_api::cluster::{MovePlanAnswer, MovePlanQuery};
use node_api::node_status::ClusterAnswer;
use node_api::url::encode;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// `rapport node VERB`.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List the cluster's nodes and how many shards they own
    List {
        #[command(flatten)]
        call: CallArgs,
    },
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

/// A change of one node.
#[derive(Debug, Args)]
pub struct NodeChangeArgs {
    /// The node's name
    pub node: String,
    #[command(flatten)]
    pub call: CallArgs,
}

/// How often is looked how far a drain has come.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A drain of which nothing was seen for so many looks (two minutes) is given up; it goes on in the cluster.
const STILL_MAX: u32 = 480;

pub fn run(command: &NodeCommand) -> Result<(), Failure> {
    match command {
        NodeCommand::List { call } => {
            let (client, shape) = call.client_and_format();
            let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
            match shape {
                Shape::Json => print_json(&raw_items!(cluster.agreed.members).into()),
                Shape::Text => {
                    print_view_header(&cluster, client.server());
                    print(&members_table(&cluster.agreed));
                }
            }
            Ok(())
        }
        NodeCommand::Drain(verb) => drain(verb),
        NodeCommand::Undrain(verb) => change(verb, "undrain", "takes shards again"),
        NodeCommand::Remove(verb) => change(verb, "remove", "has been removed"),
        NodeCommand::Cordon(verb) => change(verb, "cordon", "keeps its shards and takes no more"),
        NodeCommand::Uncordon(verb) => change(verb, "uncordon", "takes shards again"),
    }
}

fn change(verb: &NodeChangeArgs, word: &str, told: &str) -> Result<(), Failure> {
    cluster::request_change(&verb.call, &node_path(&verb.node, word), &format!("{} {told}", verb.node))
}

fn drain(verb: &NodeChangeArgs) -> Result<(), Failure> {
    let (client, shape) = verb.call.client_and_format();
    let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
    print_view_header(&cluster, client.server());
    let shards = owned_shards(&cluster, &verb.node);
    let plan = client
        .query::<MovePlanAnswer>("/v1/cluster/plan", &MovePlanQuery { drain: Some(verb.node.clone()) })?;
    if shards > 0 {
        say(&format_args!(
            "{} owns {shards} shards, which go {}",
            verb.node,
            destinations(&plan, &verb.node)
        ));
    }
    cluster::change(&client, &node_path(&verb.node, "drain"), &cluster)?;
    wait_until_drained(&client, &verb.node, shards)?;
    match shape {
        Shape::Json => print_json(&json!({"node": verb.node, "moved": shards})),
        Shape::Text => print(&format_args!(
            "{} owns no shards: stop it, or `rapport node undrain {}` it, or `rapport node remove {}` it",
            verb.node, verb.node, verb.node
        )),
    }
    Ok(())
}

fn wait_until_drained(client: &Client, node: &str, shards: u64) -> Result<(), Failure> {
    let bar = bar(shards, "shards moved");
    let (mut left_before, mut still) = (shards, 0);
    loop {
        let cluster = client.get::<ClusterAnswer>("/v1/cluster")?;
        let left = owned_shards(&cluster, node);
        bar.set_position(shards.saturating_sub(left));
        if left == 0 {
            bar.finish_and_clear();
            return Ok(());
        }
        still = if left == left_before { still + 1 } else { 0 };
        left_before = left;
        if still > STILL_MAX {
            return Err(Failure::Failed(format!(
                "{node} still owns {left} shards and none moved for two minutes; `rapport cluster plan` says why"
            )));
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

fn owned_shards(cluster: &ClusterAnswer, node: &str) -> u64 {
    let member = cluster.agreed.members.iter().find(|member| member.node == node);
    member.map_or(0, |member| member.owned_count as u64)
}

fn node_path(node: &str, word: &str) -> String {
    format!("nodes/{}/{word}", encode(node))
}

/// Who gets how many of a node's shards.
fn destinations(plan: &MovePlanAnswer, node: &str) -> String {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for one in plan.moves.iter().filter(|one| one.from == node) {
        *counts.entry(&one.to).or_default() += 1;
    }
    match counts.is_empty() {
        true => "nowhere yet, or are on their way: `rapport cluster plan` says more".to_owned(),
        false => {
            let told = counts.iter().map(|(to, count)| format!("to {to} ({count})"));
            told.collect::<Vec<_>>().join(", ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_drain_says_who_gets_the_shards() {
        let one = |from: &str, to: &str| json!({"shard": 1, "from": from, "to": to, "reason": "r"});
        let plan =
            fixture(json!({"moves": [one("n3", "n2"), one("n3", "n1"), one("n1", "n2"), one("n3", "n2")]}));
        assert_eq!(destinations(&plan, "n3"), "to n1 (1), to n2 (2)");
        assert!(destinations(&plan, "n9").contains("rapport cluster plan"));
    }
}
