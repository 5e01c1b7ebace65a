//! The demo's nodes: one standalone node, or a Raft cluster in this process whose members share the embedded store.

use crate::clock::Stopwatch;
use crate::cmd::node::node_failure;
use crate::error::Failure;
use crate::output::print_status;
use ::playbook::Playbook;
use node::harness::TestCluster;
use node::harness::embedded::SharedEmbedded;
use node::{BackgroundNode, Environment, NodeOptions};
use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

/// Every node must be able to own a shard.
pub const NODES_MAX: u8 = 8;
/// The longest wait for a step of the cluster's start. It allows for an unoptimised build on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The nodes, and what they start with.
pub struct Nodes {
    cluster: RwLock<TestCluster>,
    /// `None` for a standalone node, which opens the store itself.
    store: Option<SharedEmbedded>,
    options: NodeOptions,
    environment: Environment,
}

impl Nodes {
    /// Starts `count` nodes, or all members of a larger cluster that the data directory holds.
    pub fn start(count: u8, options: NodeOptions, environment: Environment) -> Result<Nodes, Failure> {
        let dir = &options.data_dir;
        let member_count = (0..).take_while(|number| TestCluster::was_member(*number, dir)).count();
        if member_count > usize::from(count) {
            print_status(&format_args!(
                "{} holds a cluster, so its {member_count} nodes start.",
                dir.display()
            ));
        }

        if count == 1 && member_count == 0 {
            let node = BackgroundNode::start_in(options.clone(), environment.clone());
            let mut cluster = TestCluster::default();
            cluster.nodes.push(node.map_err(|error| node_failure(&error))?);
            return Ok(Nodes { cluster: RwLock::new(cluster), store: None, options, environment });
        }

        let store =
            SharedEmbedded::open(&options, environment.embedded).map_err(|error| node_failure(&error))?;
        let environment = store.provide(environment);
        let nodes = Nodes { cluster: RwLock::default(), store: Some(store), options, environment };
        match nodes.start_members(member_count, count.into()) {
            Ok(()) => Ok(nodes),
            Err(failure) => nodes.stop().and(Err(failure)),
        }
    }

    pub fn is_cluster(&self) -> bool {
        self.store.is_some()
    }

    /// The HTTP addresses of the nodes that are running.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.cluster.read().running().map(BackgroundNode::address).collect()
    }

    /// The HTTP address of each node by its number; `None` if it is not running.
    pub fn addresses_by_number(&self) -> Vec<Option<SocketAddr>> {
        self.cluster.read().nodes.iter().map(|node| node.is_running().then(|| node.address())).collect()
    }

    /// The active playbook of the first running node that has one.
    pub fn playbook(&self) -> Option<Arc<Playbook>> {
        self.cluster.read().running().find_map(BackgroundNode::playbook)
    }

    /// Waits until every node has activated the first playbook. A publication is confirmed as soon as one has.
    pub fn wait_for_playbook(&self) -> Result<(), String> {
        let is_active = |cluster: &TestCluster| cluster.running().all(|node| node.playbook().is_some());
        self.wait_until("a node did not activate the playbook", &is_active)
    }

    /// Fires the timers that are due, and waits until every delivery attempt has its result.
    pub fn settle(&self, timeout: Duration) -> Result<(), String> {
        self.cluster.read().settle_within(timeout)
    }

    /// Runs the periodic jobs of all nodes, and waits until they have caught up.
    pub fn catch_up(&self, timeout: Duration) -> Result<(), String> {
        self.cluster.read().catch_up_within(timeout)
    }

    /// Until the result is dropped, costly jobs work only for [`Nodes::catch_up`].
    pub fn defer_jobs(&self) -> impl Sized + use<> {
        Vec::from_iter(self.cluster.read().running().map(|node| node.jobs().defer()))
    }

    /// Starts the next pass of a job now.
    pub fn wake(&self, job: &str) {
        self.cluster.read().running().for_each(|node| node.jobs().wake(job));
    }

    pub fn kill(&self, number: usize) {
        self.cluster.write().kill(number);
    }

    /// Starts member `number` of `count` on another thread, because its admission waits for a quorum. Pass the node to [`Nodes::insert`].
    pub fn launch(
        &self,
        number: usize,
        count: usize,
        on_result: impl FnOnce(Result<BackgroundNode, Failure>) + Send + 'static,
    ) {
        let cluster = self.cluster.read();
        let http = match cluster.nodes.get(number) {
            Some(predecessor) => predecessor.address().to_string(),
            None => http_address(&self.options.http, number),
        };

        let options = NodeOptions {
            http,
            peer: Some(TestCluster::peer_address(number)),
            // The peer network has no sockets.
            allow_plaintext_peers: true,
            // A removed node joins again when it is started.
            auto_rejoin: true,
            ..TestCluster::node_options(number, count, &self.options.data_dir, &self.options)
        };
        let environment = cluster.connect(self.environment.clone());
        thread::spawn(move || {
            on_result(BackgroundNode::start_in(options, environment).map_err(|error| node_failure(&error)));
        });
    }

    /// Adds a started member, in place of its predecessor.
    pub fn insert(&self, number: usize, node: BackgroundNode) {
        let nodes = &mut self.cluster.write().nodes;
        match nodes.get_mut(number) {
            Some(former) => *former = node,
            None => nodes.push(node),
        }
        self.store.as_ref().inspect(|store| store.notify_on_changes(nodes));
    }

    /// Stops all nodes, and closes the store.
    pub fn stop(self) -> Result<(), Failure> {
        let stopped = self.cluster.into_inner().stop();
        let closed = self.store.as_ref().map_or(Ok(()), SharedEmbedded::close);
        stopped.and(closed).map_err(|error| node_failure(&error))
    }

    fn start_members(&self, former_count: usize, count: usize) -> Result<(), Failure> {
        // Former members start together, because none is admitted without a quorum.
        self.start_together(0..former_count)?;
        if count <= former_count {
            return Ok(());
        }

        (former_count..count).try_for_each(|number| self.start_together(number..number + 1))?;
        if former_count > 0 {
            return Ok(());
        }

        let share = self.options.shard_count as usize / count;
        let is_balanced = |cluster: &TestCluster| {
            let owned = Vec::from_iter(cluster.running().map(BackgroundNode::owned_shard_count));
            owned.iter().all(|owned| (share..=share + 1).contains(owned))
        };
        self.wait_until("the cluster did not spread its shards", &is_balanced).map_err(Failure::Failed)
    }

    fn start_together(&self, numbers: Range<usize>) -> Result<(), Failure> {
        let (sender, results) = mpsc::channel();
        for number in numbers.clone() {
            let sender = sender.clone();
            self.launch(number, numbers.end, move |result| drop(sender.send((number, result))));
        }

        let mut started = BTreeMap::new();
        for _ in numbers {
            let timed_out = |_| Failure::Failed("the cluster did not admit its nodes".to_owned());
            let (number, result) = results.recv_timeout(START_TIMEOUT).map_err(timed_out)?;
            started.insert(number, result?);
        }
        started.into_iter().for_each(|(number, node)| self.insert(number, node));
        Ok(())
    }

    fn wait_until(&self, problem: &str, is_done: &dyn Fn(&TestCluster) -> bool) -> Result<(), String> {
        let stopwatch = Stopwatch::start();
        while !is_done(&self.cluster.read()) {
            if stopwatch.elapsed() > START_TIMEOUT {
                return Err(problem.to_owned());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

/// The address of a new node: `number` ports after the first node's, or any port if that one is in use.
fn http_address(first: &str, number: usize) -> String {
    let Some((host, port)) = first.rsplit_once(':').filter(|_| number > 0) else { return first.to_owned() };
    let port = port.parse::<usize>().ok().filter(|port| *port != 0);

    let preferred = port.map(|port| format!("{host}:{}", port + number));
    preferred.filter(|address| TcpListener::bind(address).is_ok()).unwrap_or_else(|| format!("{host}:0"))
}
