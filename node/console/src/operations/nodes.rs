//! The cluster's key figures, its gateways and its nodes.

use crate::formatting::{channel, grouped, plain, sentence};
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::node_status::ClusterAnswer;

pub fn show(visit: &Visit, cluster: &ClusterAnswer) -> Markup {
    let (members, gateways) = (&cluster.agreed.members, &cluster.gateways);
    let nodes_up = format!("{} of {}", members.iter().filter(|one| !one.down).count(), members.len());
    let gateways_up = format!("{} of {}", gateways.iter().filter(|one| one.up).count(), gateways.len());
    let queued = grouped(gateways.iter().map(|one| one.waiting as u64).sum());
    let here = format!("On node {}", cluster.node);
    let gateway_table = Table::new("gateways", gateways)
        .title("Gateways")
        .column("Channel", |one| {
            Cell::text(sentence(&channel(&one.channel))).note(one.last_error.as_deref().unwrap_or_default())
        })
        .status("Status", |one| match (one.up, one.answered_at) {
            (false, _) => ("Down", Tone::Bad),
            (true, None) => ("Idle", Tone::Neutral),
            (true, Some(_)) => ("Healthy", Tone::Good),
        })
        .column("Last response", |one| Cell::time(&visit.formatter, one.answered_at))
        .column("Down since", |one| Cell::time(&visit.formatter, one.down_since))
        .column("Queued", |one| Cell::count(one.waiting as u64))
        .empty(ui::empty("No gateways", "The playbook has no channel that sends messages.", ""));
    let node_table = Table::new("nodes", members)
        .title("Nodes")
        .column("Node", |one| {
            let is_leader = cluster.agreed.leader.as_ref() == Some(&one.node);
            Cell::text(&one.node).note(if is_leader { "Leader" } else { "" })
        })
        .status("Status", |one| match (one.down, one.cordoned) {
            (true, _) => ("Down", Tone::Bad),
            (false, true) => ("Cordoned", Tone::Warn),
            (false, false) => ("Up", Tone::Good),
        })
        .column("Phase", |one| Cell::text(sentence(&plain(&one.phase))))
        .column("Down since", |one| Cell::time(&visit.formatter, one.down_since))
        .column("Shards", |one| Cell::count(one.owned_count as u64))
        .column("Moving", |one| Cell::count((one.incoming_count + one.outgoing_count) as u64));
    html! {
        div.figures {
            (ui::figure("Nodes up", nodes_up, format!("Version {}", cluster.version)))
            (ui::figure("Gateways up", gateways_up, &here))
            (ui::figure("Queued at gateways", queued, &here))
            (ui::figure("Customers in memory", grouped(cluster.residency.customers), &here))
        }
        (gateway_table.show(visit))
        (node_table.show(visit))
    }
}
