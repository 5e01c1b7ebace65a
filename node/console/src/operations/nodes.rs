//! The cluster's key figures, its gateways and its nodes.

use crate::formatting::{capitalize, channel, format_count, id_label};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Tone};
use maud::{Html, html};
use node_api::cluster::{MemberAnswer, MemberHealthAnswer};
use node_api::load::ClusterLoadAnswer;
use node_api::node_status::ClusterAnswer;

pub fn show(context: &PageContext, cluster: &ClusterAnswer, load: Option<&ClusterLoadAnswer>) -> Html {
    let members = &cluster.agreed.members;
    let gateways = &cluster.gateways;
    let serving = members.iter().filter(|member| !member.down && member.health.is_none());
    let nodes_up = format!("{} of {}", serving.count(), members.len());
    let gateways_up =
        format!("{} of {}", gateways.iter().filter(|gateway| gateway.up).count(), gateways.len());
    let queued = format_count(gateways.iter().map(|gateway| gateway.waiting as u64).sum());
    let node_label = format!("On node {}", cluster.node);
    let gateway_table = Table::new("gateways", gateways)
        .title("Gateways")
        .without_download()
        .column("Channel", |gateway| {
            Cell::text(capitalize(&channel(&gateway.channel)))
                .note(gateway.last_error.as_deref().unwrap_or_default())
        })
        .status("Status", |gateway| match (gateway.up, gateway.answered_at) {
            (false, _) => ("Down", Tone::Bad),
            (true, None) => ("Idle", Tone::Neutral),
            (true, Some(_)) => ("Healthy", Tone::Good),
        })
        .column("Last response", |gateway| Cell::time(&context.formatter, gateway.answered_at))
        .column("Down since", |gateway| Cell::time(&context.formatter, gateway.down_since))
        .column("Queued", |gateway| Cell::count(gateway.waiting as u64))
        .empty(ui::empty("No gateways", "The playbook has no channel that sends messages.", ""));
    let node_table = Table::new("nodes", members)
        .title("Nodes")
        .without_download()
        .column("Node", |member| {
            let is_leader = cluster.agreed.leader.as_ref() == Some(&member.node);
            Cell::text(&member.node).note(if is_leader { "Leader" } else { "" })
        })
        .status("Status", status)
        .column("Cause", |member| Cell::text(member.health.as_ref().map(cause).unwrap_or_default()))
        .column("Phase", |member| Cell::text(id_label(&member.phase)))
        .column("Down since", |member| Cell::time(&context.formatter, member.down_since))
        .column("Shards", |member| Cell::count(member.owned_count as u64))
        .column("Moving", |member| Cell::count((member.incoming_count + member.outgoing_count) as u64))
        .column("Calls in the last minute", |member| calls(member, load));
    html! {
        div.figures {
            (ui::figure("Nodes up", nodes_up, format!("Version {}", cluster.version)))
            (ui::figure("Gateways up", gateways_up, &node_label))
            (ui::figure("Queued at gateways", queued, &node_label))
            (ui::figure("Customers and aliases in memory", format_count(cluster.residency.customers), &node_label))
        }
        (node_table.render(context))
        (gateway_table.render(context))
    }
}

/// The calls that a node's shards have served. Unknown for a node that did not report them.
fn calls(member: &MemberAnswer, load: Option<&ClusterLoadAnswer>) -> Cell {
    let reported = load.and_then(|load| load.nodes.iter().find(|node| node.node == member.node));
    reported.map_or_else(Cell::none, |node| Cell::count(node.calls))
}

fn status(member: &MemberAnswer) -> (&'static str, Tone) {
    match &member.health {
        _ if member.down => ("Down", Tone::Bad),
        Some(health) if health.recovering => ("Recovering", Tone::Warn),
        Some(health) if health.evicted => ("Evicted", Tone::Bad),
        Some(_) => ("Unhealthy", Tone::Bad),
        None if member.cordoned => ("Cordoned", Tone::Warn),
        None => ("Up", Tone::Good),
    }
}

fn cause(health: &MemberHealthAnswer) -> String {
    match (&*health.reason, &health.peer) {
        ("store", _) => "No connection to the store".to_owned(),
        ("clock", _) => "Wrong clock".to_owned(),
        ("link", Some(peer)) => format!("No connection to {peer}"),
        (other, _) => id_label(other),
    }
}
