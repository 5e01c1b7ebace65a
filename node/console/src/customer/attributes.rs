//! The customer's attributes: those that the offers' reasons rest on, and all of them by group.

use crate::formatting::{capitalize, id_label};
use crate::page_context::PageContext;
use crate::ui;
use maud::{Html, html};
use node_api::customer::{CustomerAnswer, TagAnswer};
use node_api::explanation::ExplanationAnswer;
use std::collections::BTreeMap;

/// The heading for tags without a group.
const UNGROUPED: &str = "everything else";
/// So many attributes can be read at once. Of more, the telling ones get a card, and each group is collapsed.
const PLAIN_MAX: usize = 100;
const TELLING_MAX: usize = 6;

/// An attribute with its display name.
type Named<'a> = (String, &'a TagAnswer);

/// The attributes that add most to the propensities of the listed offers.
pub(super) fn telling(context: &PageContext, customer: &CustomerAnswer, preview: &ExplanationAnswer) -> Html {
    let mut contributions = BTreeMap::<&str, f64>::new();
    for reason in preview.decision.items.iter().flat_map(|item| &item.reasons) {
        if let Some(tag) = &reason.tag {
            *contributions.entry(tag).or_default() += reason.contribution;
        }
    }
    let mut ranked = Vec::from_iter(contributions);
    ranked.sort_by(|left, right| right.1.total_cmp(&left.1));

    let known =
        ranked.into_iter().filter_map(|(id, _)| Some((context.formatter.tag(id), customer.tags.get(id)?)));
    let tags = Vec::from_iter(known.take(TELLING_MAX));
    html! {
        @if customer.tags.len() > PLAIN_MAX && !tags.is_empty() {
            (ui::card("Attributes behind these offers", html! { div.attributes { (list(context, &tags)) } }))
        }
    }
}

/// Every tag with its value, under its group.
pub(super) fn all(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let Some(tags) = Some(&customer.tags).filter(|tags| !tags.is_empty()) else { return html! {} };

    let mut groups: BTreeMap<&str, Vec<Named<'_>>> = BTreeMap::new();
    for (id, tag) in tags {
        let declared = context.formatter.playbook().and_then(|playbook| playbook.tag(id));
        let group = declared.and_then(|tag| tag.governance.as_ref()?.group.as_deref());
        groups.entry(group.unwrap_or(UNGROUPED)).or_default().push((context.formatter.tag(id), tag));
    }
    groups.values_mut().for_each(|tags| tags.sort_by(|left, right| left.0.cmp(&right.0)));

    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|(group, _)| *group == UNGROUPED);

    html! {
        details.card.attributes {
            summary { h2 { "Attributes (" (tags.len()) ")" } }
            @for (group, members) in &groups {
                @let name = html! { bdi { (id_label(group)) } };
                @if groups.len() == 1 { (list(context, members)) }
                @else if tags.len() <= PLAIN_MAX { h3 { (name) } (list(context, members)) }
                @else { details open[*group == UNGROUPED] { summary { (name) " (" (members.len()) ")" } (list(context, members)) } }
            }
        }
    }
}

fn list(context: &PageContext, tags: &[Named<'_>]) -> Html {
    html! {
        dl { @for (name, tag) in tags { div { dt { bdi { (capitalize(name)) } } dd title=(provenance(tag)) { (value(context, tag)) } } } }
    }
}

fn value(context: &PageContext, tag: &TagAnswer) -> Html {
    html! {
        @if tag.hidden == Some(true) { span.quiet { "private" } } @else { (context.formatter.value(&tag.value)) }
        @if tag.stale { span.quiet { " (out of date)" } }
    }
}

fn provenance(tag: &TagAnswer) -> String {
    format!("from {}, {}", tag.source, tag.as_of.0)
}
