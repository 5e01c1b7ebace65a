//! Nodes with their shards, and gateways with their last answer.

use crate::formatting::{channel, grouped, plain, sentence};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::node_status::ClusterAnswer;

/// Every gateway that this node sends to.
pub(super) fn gateways(visit: &Visit, cluster: &ClusterAnswer) -> Markup {
    let all = &cluster.gateways;
    html! {
        section.card {
            h2 { "Gateways" }
            @if all.is_empty() { p.quiet { "The playbook names none." } } @else {
                div.scroll tabindex="0" role="region" aria-label="Gateways" {
                    table {
                        thead { tr { th { "Gateway" } th { "Now" } th { "Last answer" } th.number { "Waiting" } } }
                        tbody {
                            @for one in all {
                                tr {
                                    td { (sentence(&channel(&one.channel))) }
                                    td {
                                        @if one.up && one.answered_at.is_none() { span.quiet { "not asked yet" } }
                                        @else if one.up { span.good { "answers" } }
                                        @else { strong.bad { "down" } " since " (visit.teller.moment(one.down_since)) }
                                        @if let Some(last_error) = &one.last_error { div.quiet { bdi { (last_error) } } }
                                    }
                                    td { @if one.answered_at.is_some() { (visit.teller.moment(one.answered_at)) } }
                                    td.number { (grouped(one.waiting as u64)) }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// Every node of the cluster.
pub(super) fn nodes(visit: &Visit, cluster: &ClusterAnswer) -> Markup {
    let agreed = &cluster.agreed;
    let held = cluster.residency.customers;
    html! {
        section.card {
            h2 { "Nodes" }
            div.scroll tabindex="0" role="region" aria-label="Nodes" {
                table {
                    thead { tr { th { "Node" } th { "Now" } th.number { "Shards" } th.number { "Moving" } } }
                    tbody {
                        @for one in &agreed.members {
                            tr {
                                td { bdi { (one.node) } @if agreed.leader.as_ref() == Some(&one.node) { span.quiet { " leads" } } }
                                td {
                                    @if one.down { strong.bad { "down" } " since " (visit.teller.moment(one.down_since)) }
                                    @else { (plain(&one.phase)) @if one.cordoned { ", takes no more shards" } }
                                }
                                td.number { (grouped(one.owned_count as u64)) }
                                td.number { (grouped((one.incoming_count + one.outgoing_count) as u64)) }
                            }
                        }
                    }
                }
            }
            p.quiet { "This page comes from " bdi { (cluster.node) } ", version " (cluster.version) ", with " (grouped(held)) " customers in memory." }
        }
    }
}
