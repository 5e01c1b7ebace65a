//! Collects this member's health for its lease renewals. The leader [acts on it](cluster::health).

use cluster::NodeId;
use cluster::health::Health;
use node_runtime::jobs::JobResult;
use node_runtime::peer::Peers;
use node_runtime::routing::NodeState;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// Half of the interval between lease renewals.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// A link that is down for less than this may only be waiting to reconnect.
const LINK_DOWN_AFTER: Duration = Duration::from_secs(1);

/// Runs until it is cancelled. The driver adds the state of the clock.
pub(super) async fn report(node: &NodeState, peers: &Peers) -> JobResult {
    loop {
        let unreachable = unreachable_members(node, peers);
        node.ownership().report_health(Health {
            store: node.store_health(),
            unreachable,
            playbook: node.playbook_health(),
            ..Health::default()
        });
        sleep(REPORT_INTERVAL).await;
    }
}

/// Checks the links that are in use, and those of evicted members, which get no calls that would reveal a fault.
fn unreachable_members(node: &NodeState, peers: &Peers) -> BTreeSet<NodeId> {
    let view = node.ownership().view();
    let members = &view.state.members;
    let is_evicted = members.is_evicted(&view.node);

    let mut unreachable = BTreeSet::new();
    for (name, member) in members.iter().filter(|(name, member)| **name != view.node && member.phase.is_up())
    {
        // `unreachable_for` opens a link, which an idle cluster has no need for.
        let is_suspect =
            is_evicted || member.eviction.is_active() || peers.connection_error(&member.address).is_some();
        if is_suspect && peers.unreachable_for(&member.address) >= LINK_DOWN_AFTER {
            unreachable.insert(name.clone());
        }
    }
    unreachable
}
