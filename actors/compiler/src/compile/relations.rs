//! Checks relations between offers for cycles and contradictions, and adds the inverse relations.

use super::context::CompileContext;
use crate::source::extras::Extras as Raw;
use crate::source::{Offer as RawOffer, Source, Text};
use crate::text::nearest;
use playbook::Extras;
use playbook::base::value::Name;
use playbook::offer::Offer;
use std::collections::{BTreeMap, BTreeSet};

/// Checks the relations of all offers, then derives transitive components, containing bundles and mutual exclusions.
pub fn link(source: &Source, offers: &mut [Offer], cx: &mut CompileContext<'_>) {
    let has_relations = |raw: &&Raw| related_names(raw).next().is_some();
    let related: Vec<(&RawOffer, &Raw)> = source
        .offers
        .iter()
        .filter_map(|offer| Some((&**offer, offer.extras.as_deref().filter(has_relations)?)))
        .collect();
    if related.is_empty() {
        return;
    }
    let offer_ids: BTreeSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
    for (offer, raw) in &related {
        check_names(offer, raw, &offer_ids, cx);
        check_contradictions(offer, raw, cx);
    }
    if !report_cycles(&related, cx) {
        derive_relations(offers);
    }
}

fn related_names(raw: &Raw) -> impl Iterator<Item = &Text> {
    [&raw.requires, &raw.excludes, &raw.follows, &raw.components].into_iter().flatten()
}

/// Products need not be offers, so only likely typos are reported.
fn check_names(offer: &RawOffer, raw: &Raw, offer_ids: &BTreeSet<&str>, cx: &mut CompileContext<'_>) {
    for name in related_names(raw) {
        let label = cx.enter("offers", &offer.id.value);
        if offer_ids.contains(name.value.as_str()) {
            cx.refer("offers", &name.value);
        } else if !cx.is_errors_only()
            && let Some(suggestion) = nearest(&name.value, offer_ids.iter().copied())
        {
            let message = format!("{label}: no offer is named {}", name.value);
            cx.warning(
                "unknown_product",
                name.at,
                message,
                format!("it counts as a product; did you mean {suggestion}?"),
            );
        }
    }
}

fn check_contradictions(offer: &RawOffer, raw: &Raw, cx: &mut CompileContext<'_>) {
    let needed = raw.requires.iter().map(|name| (name, "requires"));
    for (name, verb) in needed.chain(raw.components.iter().map(|name| (name, "holds"))) {
        if raw.excludes.iter().any(|other| other.value == name.value) {
            let message = format!("offer {} {verb} and excludes {}", offer.id.value, name.value);
            cx.error(name.at, message, "keep one of the two");
        }
    }
    if let Some(name) = raw.excludes.iter().find(|name| name.value == offer.id.value) {
        let message = format!("offer {} excludes itself", offer.id.value);
        cx.error(name.at, message, "write !owns('..') under applicable to sell it once");
    }
}

/// Reports cycles: requiring, following and containing another offer must form a DAG.
fn report_cycles(related: &[(&RawOffer, &Raw)], cx: &mut CompileContext<'_>) -> bool {
    let edges: BTreeMap<&str, Vec<&Text>> = related
        .iter()
        .map(|(offer, raw)| {
            let dependencies = [&raw.requires, &raw.follows, &raw.components];
            (offer.id.value.as_str(), dependencies.into_iter().flatten().collect())
        })
        .collect();
    let mut has_cycle = false;
    let mut visited: BTreeSet<&str> = BTreeSet::new();
    for start in edges.keys() {
        // Depth-first search with an explicit stack of (offer, next edge), since a chain may have thousands of offers.
        let mut path: Vec<(&str, usize)> = vec![(start, 0)];
        while let Some((current, next)) = path.last_mut() {
            let edge = edges.get(current).and_then(|edges| edges.get(*next));
            let (from, Some(edge)) = (*current, edge) else {
                visited.insert(current);
                path.pop();
                continue;
            };
            *next += 1;
            let to = edge.value.as_str();
            if let Some(cycle_start) = path.iter().position(|(id, _)| *id == to) {
                let cycle: Vec<&str> = path[cycle_start..].iter().map(|(id, _)| *id).chain([to]).collect();
                let message = format!("offer {from}: relations form a cycle: {}", cycle.join(" -> "));
                cx.diagnostics.report_cycle(edge.at, cycle.into_iter().map(str::to_owned).collect(), message);
                has_cycle = true;
            } else if !visited.contains(to) && edges.contains_key(to) {
                path.push((to, 0));
            }
        }
    }
    has_cycle
}

/// Adds inverse and transitive relations. The graph must be acyclic.
fn derive_relations(offers: &mut [Offer]) {
    let index_of = |offers: &[Offer], id: &str| offers.binary_search_by(|offer| (*offer.id).cmp(id)).ok();
    let mut components_by_bundle: BTreeMap<usize, Vec<Name>> = BTreeMap::new();
    for (ix, offer) in offers.iter().enumerate() {
        let components = offer.extras.as_ref().map_or(&[][..], |extras| &extras.relations.components);
        if !components.is_empty() {
            components_by_bundle.insert(ix, all_components(offers, components));
        }
    }
    let mut conflicts: Vec<(usize, usize)> = Vec::new();
    let mut bundles: Vec<(usize, Name)> = Vec::new();
    for (ix, offer) in offers.iter().enumerate() {
        let excluded = offer.extras.as_ref().map_or(&[][..], |extras| &extras.relations.excludes);
        conflicts.extend(excluded.iter().filter_map(|id| Some((ix, index_of(offers, id)?))));
        for component in
            components_by_bundle.get(&ix).into_iter().flatten().filter_map(|id| index_of(offers, id))
        {
            conflicts.push((ix, component));
            bundles.push((component, Name::clone(&offer.id)));
        }
    }
    for (ix, components) in components_by_bundle {
        relations_mut(&mut offers[ix]).components = components;
    }
    for (ix, bundle) in bundles {
        relations_mut(&mut offers[ix]).bundles.push(bundle);
    }
    for (left, right) in conflicts {
        relations_mut(&mut offers[left]).conflicting_offers.push(right);
        relations_mut(&mut offers[right]).conflicting_offers.push(left);
    }
    for extras in offers.iter_mut().filter_map(|offer| offer.extras.as_mut()) {
        extras.relations.conflicting_offers.sort_unstable();
        extras.relations.conflicting_offers.dedup();
    }
}

/// The transitive components, without duplicates, in discovery order.
fn all_components(offers: &[Offer], direct: &[Name]) -> Vec<Name> {
    let mut components: Vec<Name> = Vec::new();
    let mut stack: Vec<&Name> = direct.iter().rev().collect();
    while let Some(id) = stack.pop() {
        if components.contains(id) {
            continue;
        }
        components.push(Name::clone(id));
        let inner =
            offers.binary_search_by(|offer| offer.id.cmp(id)).ok().and_then(|ix| offers[ix].extras.as_ref());
        stack.extend(inner.into_iter().flat_map(|extras| extras.relations.components.iter().rev()));
    }
    components
}

fn relations_mut(offer: &mut Offer) -> &mut playbook::extras::Relations {
    &mut offer.extras.get_or_insert_with(|| Box::new(Extras::default())).relations
}
