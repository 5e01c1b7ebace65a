//! What is known of the customer: products, orders, and the tags by their group.

use crate::formatting::{plain, sentence};
use crate::visit::Visit;
use maud::{Markup, html};
use node_api::customer::{CustomerAnswer, TagAnswer};
use std::collections::BTreeMap;

/// Where tags stand that the playbook puts in no group.
const UNGROUPED: &str = "everything else";

/// Products, and what other systems were told to do.
pub(super) fn owned(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let (products, orders) = (&customer.products, &customer.orders);
    html! {
        section.card {
            h2 { "Products and orders" }
            @if products.is_empty() && orders.is_empty() { p.quiet { "None are known." } }
            ul.plain {
                @for one in products { li { bdi { (visit.teller.offer(one)) } } }
                @for one in orders {
                    li {
                        (sentence(&plain(&one.order))) " for " bdi { (visit.teller.offer(one.offer.as_deref().unwrap_or_default())) } ": " strong { (order_state(&one.state)) }
                        @if let Some(code) = &one.code { ", code " code { (code) } }
                        @if let Some(reason) = &one.reason { ", " bdi { (reason) } }
                        span.quiet { " · " (visit.teller.moment(one.ordered_at)) }
                    }
                }
            }
        }
    }
}

fn order_state(state: &str) -> &str {
    match state {
        "waiting" => "not taken yet",
        "taken" => "under way",
        other => other,
    }
}

/// Every tag with its value, under its group.
pub(super) fn tags(visit: &Visit, customer: &CustomerAnswer) -> Markup {
    let Some(tags) = Some(&customer.tags).filter(|tags| !tags.is_empty()) else { return html! {} };
    let mut groups: BTreeMap<String, Vec<(String, &TagAnswer)>> = BTreeMap::new();
    for (id, tag) in tags {
        let declared = visit.teller.playbook().and_then(|playbook| playbook.tag(id));
        let group = declared.and_then(|tag| tag.governance.as_ref()?.group.as_ref());
        let group = group.map_or(UNGROUPED, |group| group);
        groups.entry(group.to_owned()).or_default().push((visit.teller.tag(id), tag));
    }
    groups.values_mut().for_each(|tags| tags.sort_by(|one, other| one.0.cmp(&other.0)));
    let is_one = groups.len() == 1;
    html! {
        details.card.known open[tags.len() <= 12] {
            summary { h2 { "What is known (" (tags.len()) ")" } }
            @for (group, tags) in &groups {
                @if !is_one { h3 { bdi { (sentence(&plain(group))) } } }
                dl { @for (name, tag) in tags { div { dt { bdi { (sentence(name)) } } dd title=(from(tag)) { (value(visit, tag)) } } } }
            }
        }
    }
}

fn value(visit: &Visit, tag: &TagAnswer) -> Markup {
    html! {
        @if tag.hidden == Some(true) { span.quiet { "only for its team" } } @else { (visit.teller.value(&tag.value)) }
        @if tag.stale { span.quiet { " (too old to count)" } }
    }
}

fn from(tag: &TagAnswer) -> String {
    format!("from {}, {}", tag.source, tag.as_of.0)
}
