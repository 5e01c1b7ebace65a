//! A standalone node for tests, with a store and a clock supplied by the test.

use crate::routing::router::CallLimits;
use crate::routing::{NodeState, Router};
use actors::serving::options::{Clock, RegionOptions, Uptime};
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use compiler::compile::compile;
use learning::active::PlaybookState;
use playbook::Dictionary;
use std::sync::Arc;
use std::time::Duration;
use storage::Store;
use tokio::time::Instant;

/// A node with this playbook active.
pub fn with_playbook(store: &Arc<dyn Store>, clock: &Clock, playbook: &str) -> Arc<NodeState> {
    let name = NodeId::new("n1").expect("valid node id");
    let shards = ShardCount::new(4).expect("a power of two");
    let ownership = Handle::new(
        name.clone(),
        Placement::single_owner(&name, Epoch(1), shards),
        Lease::until(u64::MAX, 0),
    );
    let region_ownership = ownership.clone();
    let region_clock = Arc::clone(clock);
    let region_store = Arc::clone(store);
    let start_region = move |playbook| {
        let options = RegionOptions { thread_count: 0, ..RegionOptions::default() };
        Region::start(
            options,
            Arc::clone(&region_store),
            playbook,
            Arc::clone(&region_clock),
            region_ownership.clone(),
        )
    };
    let node = Arc::new(NodeState::new(ownership, Uptime::since(Instant::now()), Box::new(start_region)));
    let compiled = compile(&[("p.yaml".to_owned(), playbook.to_owned())], &Dictionary::default());
    node.activate_playbook(PlaybookState::new(
        Arc::new(compiled.expect("the test playbook compiles").playbook),
        clock(),
    ));
    node
}

/// Creates a router for the node, with a small in-flight limit.
pub fn router(node: &Arc<NodeState>, deadline: Duration) -> Arc<Router> {
    Arc::new(Router::new(
        Arc::clone(node),
        CallLimits { in_flight_max: 8, thread_count: 1, deadline, retry_after_ms: 1_000 },
    ))
}
