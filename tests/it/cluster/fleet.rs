//! The nodes of one cluster, each in a process of its own, reached by the others through a wire that can be cut.

use super::proxies::{Cuts, PeerProxy};
use crate::harness::node::free_port;
use crate::harness::wait::until;
use crate::harness::{FAILOVER, Home, Node, send_signal};
use crate::scylla::keyspace;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Into how many shards the clusters of these tests are cut.
pub const SHARDS: u64 = 64;
/// Patience of a planned stop, milliseconds.
const DRAIN_MS: &str = "60000";

/// A cluster.
pub struct Fleet {
    server: String,
    keyspace: String,
    settings: Vec<(&'static str, String)>,
    nodes: Vec<Option<Node>>,
    homes: Vec<Home>,
    wires: Vec<PeerProxy>,
    /// Which nodes don't reach each other.
    pub cuts: Arc<Cuts>,
}

impl Fleet {
    /// Founds a cluster over a keyspace of its own.
    pub fn new(names: &[&'static str]) -> Fleet {
        Fleet::with(names, &[])
    }

    /// The same with the leases of production.
    pub fn with_failover(names: &[&'static str]) -> Fleet {
        Fleet::with(names, &[FAILOVER])
    }

    /// The same with more settings for every node.
    pub fn with(names: &[&'static str], settings: &[(&'static str, &str)]) -> Fleet {
        Fleet::on_keyspace(keyspace(), names, settings)
    }

    /// The same over a given server and keyspace.
    pub fn on_keyspace(
        (server, keyspace): (String, String),
        names: &[&'static str],
        settings: &[(&'static str, &str)],
    ) -> Fleet {
        let settings = settings.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let cuts = Arc::default();
        let mut fleet = Fleet {
            server,
            keyspace,
            settings,
            homes: Vec::new(),
            nodes: Vec::new(),
            wires: Vec::new(),
            cuts,
        };
        for name in names {
            fleet.add(name);
        }
        fleet.settle();
        fleet
    }

    /// Starts one more node, which is let in by those that run; its place.
    pub fn add(&mut self, name: &'static str) -> usize {
        let peer = format!("127.0.0.1:{}", free_port());
        let wire = PeerProxy::start(name, &peer, &self.cuts);
        let running = self.nodes.iter().zip(&self.wires).find(|(node, _)| node.is_some());
        let join = running.map(|(_, wire)| wire.address().to_owned()).unwrap_or_default();
        let settings = [
            ("RAPPORT_STORE", "scylla"),
            ("RAPPORT_SCYLLA", &self.server),
            ("RAPPORT_KEYSPACE", &self.keyspace),
            ("RAPPORT_SHARD_COUNT", &SHARDS.to_string()),
            ("RAPPORT_PEER", &peer),
            ("RAPPORT_PEER_ADDRESS", wire.address()),
            ("RAPPORT_JOIN", &join),
            ("RAPPORT_DRAIN_MS", DRAIN_MS),
        ];
        let more = self.settings.iter().map(|(name, value)| (*name, value.as_str()));
        let home = Home::named(name, &settings.into_iter().chain(more).collect::<Vec<_>>());
        self.nodes.push(Some(home.start()));
        self.homes.push(home);
        self.wires.push(wire);
        self.nodes.len() - 1
    }

    /// The nodes that run.
    pub fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    /// A node that runs.
    pub fn node(&self, ix: usize) -> &Node {
        self.nodes[ix].as_ref().expect("it runs")
    }

    /// What a node is called.
    pub fn name(&self, ix: usize) -> &'static str {
        self.homes[ix].name()
    }

    /// Where it lives.
    pub fn home(&self, ix: usize) -> &Home {
        &self.homes[ix]
    }

    /// The place of a node.
    pub fn index_of(&self, name: &str) -> usize {
        self.homes.iter().position(|home| home.name() == name).expect("a node of this name")
    }

    /// The address by which the others reach a node.
    pub fn peer_address(&self, ix: usize) -> &str {
        self.wires[ix].address()
    }

    /// The server and the keyspace that all of them share.
    pub fn store(&self) -> (&str, &str) {
        (&self.server, &self.keyspace)
    }

    /// Takes a node out, to be ended.
    pub fn take(&mut self, ix: usize) -> Node {
        self.nodes[ix].take().expect("it runs")
    }

    /// Starts a node where it was.
    pub fn start(&mut self, ix: usize) -> &Node {
        self.nodes[ix].insert(self.homes[ix].start())
    }

    /// The same with some settings changed, for this start only.
    pub fn start_with(&mut self, ix: usize, settings: &[(&'static str, &str)]) -> &Node {
        self.nodes[ix].insert(self.homes[ix].with_settings(settings).start())
    }

    /// Starts all nodes where they were, after all of them have ended: none is let in before most are there.
    pub fn start_all(&mut self) {
        let spawned: Vec<Node> = self.homes.iter().map(Home::spawn).collect();
        self.nodes = spawned.into_iter().map(|node| Some(node.until_ready())).collect();
    }

    /// The place of the node that leads, as those that run agree.
    pub fn leader(&self) -> usize {
        until("all to know the same leader", || {
            let known = self.running().map(|node| cluster_state(node)["leader"].as_str().map(str::to_owned));
            let known: BTreeSet<Option<String>> = known.collect();
            match known.first() {
                Some(Some(leader)) if known.len() == 1 => Some(self.index_of(leader)),
                _ => None,
            }
        })
    }

    /// Waits until in the view of every running node each of them has its share, enough vote, and nothing is left to move.
    pub fn settle(&self) {
        let names: Vec<&str> = self
            .homes
            .iter()
            .zip(&self.nodes)
            .filter_map(|(home, node)| node.as_ref().map(|_| home.name()))
            .collect();
        until("every node to have its share", || {
            self.running().all(|node| is_settled(node, &names)).then_some(())
        });
    }
}

fn is_settled(node: &Node, names: &[&str]) -> bool {
    let agreed = cluster_state(node);
    let plan = node.client().get("/v1/cluster/plan").ok();
    let is_empty = |list: &Json| list.as_array().is_some_and(Vec::is_empty);
    let members = agreed["members"].as_array().expect("a list");
    let votes = members.iter().filter(|member| member["votes"] == true && member["phase"] != "left").count();
    let in_order = |name: &&str| {
        let member = member(&agreed, name);
        member["phase"] == "active" && member["owned_count"].as_u64() > Some(0)
    };
    let voters_wanted = match names.len() {
        5.. => 5,
        3 | 4 => 3,
        _ => 1,
    };
    // Moves that begin between the two answers are in neither.
    agreed["state_version"] == plan["state_version"]
        && is_empty(&agreed["handovers"])
        && is_empty(&plan["moves"])
        && names.iter().all(in_order)
        && votes >= voters_wanted
        && node.client().get("/readyz").status == 200
}

/// What all agreed on, in a node's view.
pub fn cluster_state(node: &Node) -> Json {
    node.client().get("/v1/cluster").ok()["agreed"].clone()
}

/// A member of what was agreed; null when there is none of this name.
pub fn member<'a>(state: &'a Json, name: &str) -> &'a Json {
    let members = state["members"].as_array().expect("a list");
    members.iter().find(|member| member["node"] == name).unwrap_or(&Json::Null)
}

/// Waits until a node sees that another owns nothing any more.
pub fn wait_until_drained(seen_by: &Node, name: &str) {
    until("others to own its shards", || {
        (member(&cluster_state(seen_by), name)["owned_count"] == 0).then_some(())
    });
}

/// Sends a signal to a node's process.
pub fn signal(node: &Node, signal: &str) {
    assert!(send_signal(signal, node.pid()), "{signal} reached the node");
}
