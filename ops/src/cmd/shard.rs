//! `rapport shard`: who owns which shard, and moving one.

use crate::client::Client;
use crate::cmd::cluster;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{Shape, Table, print, print_json, say};
use clap::{Args, Subcommand};
use node_api::cluster::{ClusterChangeQuery, ShardsAnswer, ShardsQuery};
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

/// A change of one shard.
#[derive(Debug, Args)]
pub struct ShardChangeArgs {
    /// The shard's number
    pub shard: u32,
}

/// How often is looked whether a shard has arrived.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Looks after which a move is given up (a minute); the cluster calls it off long before.
const LOOKS_MAX: u32 = 600;

/// Runs one verb.
pub fn run(command: &ShardCommand, call: &CallArgs) -> Result<(), Failure> {
    let (client, shape) = call.client_and_format();
    match command {
        ShardCommand::List { node } => {
            let shards =
                client.query::<ShardsAnswer>("/v1/cluster/shards", &ShardsQuery { node: node.clone() })?;
            if shape == Shape::Text {
                say(&cluster::view_header(&shards.node, shards.state_version, client.server()));
            }
            shards.print(shape, &render(&shards));
            Ok(())
        }
        ShardCommand::Move { shard, to } => move_shard(&client, shape, *shard, to),
        ShardCommand::Pause(verb) => change(verb, "pause", "stays where it is", call),
        ShardCommand::Unpause(verb) => change(verb, "unpause", "moves as planned", call),
    }
}

fn change(verb: &ShardChangeArgs, word: &str, done: &str, call: &CallArgs) -> Result<(), Failure> {
    let what = format!("shards/{}/{word}", verb.shard);
    cluster::request_change(call, &what, &format!("shard {} {done}", verb.shard))
}

fn move_shard(client: &Client, shape: Shape, shard: u32, to: &str) -> Result<(), Failure> {
    let before = client.get::<ShardsAnswer>("/v1/cluster/shards")?;
    let owner = |shards: &ShardsAnswer| {
        let found = shards.shards.iter().find(|one| one.shard == shard);
        found.map_or((String::new(), 0), |one| (one.node.clone(), one.epoch))
    };
    let (from, epoch_before) = owner(&before);
    say(&format_args!("shard {shard} is moving from {from} to {to}"));
    let query = ClusterChangeQuery { seen: Some(before.state_version), to: Some(to.to_owned()) };
    client.post_cluster_change(&format!("/v1/cluster/shards/{shard}/move"), &query)?;
    for _ in 0..LOOKS_MAX {
        let (node, epoch) = owner(&*client.get("/v1/cluster/shards")?);
        if node == to {
            match shape {
                Shape::Json => print_json(&json!({"shard": shard, "node": to})),
                Shape::Text => print(&format_args!("shard {shard} belongs to {to} now")),
            }
            return Ok(());
        }
        if epoch > epoch_before {
            return Err(Failure::Failed(format!(
                "shard {shard} belongs to {node}: the handover was cancelled, or the shard was moved again to even out the load; \
                 `rapport cluster plan` says what should move"
            )));
        }
        std::thread::sleep(LOOK_EVERY);
    }
    Err(Failure::Failed(format!(
        "shard {shard} has not arrived at {to}; `rapport shard list` shows where it is"
    )))
}

fn render(shards: &ShardsAnswer) -> Table {
    let mut table = Table::new(&["shard>", "node", "epoch>", "to", "paused"]);
    for one in &shards.shards {
        table.push(&[&one.shard, &one.node, &one.epoch, &one.to, &if one.paused { "yes" } else { "no" }]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::fixture;

    #[test]
    fn a_shard_on_its_way_says_where_to() {
        let shards = json!({"shards": [
            {"shard": 7, "node": "n1", "epoch": 3, "to": "n2", "paused": false},
            {"shard": 8, "node": "n1", "epoch": 1, "to": null, "paused": true},
        ]});
        let expected =
            "shard  node  epoch  to  paused\n    7  n1        3  n2  no\n    8  n1        1  -   yes";
        assert_eq!(render(&fixture(shards)).to_string(), expected);
    }
}
