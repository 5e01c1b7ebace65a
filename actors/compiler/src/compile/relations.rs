//! Checks relations between offers for cycles and contradictions, and adds the inverse relations.

use super::context::CompileContext;
use crate::source::extras::Extras as Written;
use crate::source::{Offer as WrittenOffer, Source, Text};
use crate::text::nearest;
use playbook::Extras;
use playbook::base::value::Name;
use playbook::offer::Offer;
use std::collections::{BTreeMap, BTreeSet};

/// Checks the relations of all offers and completes them: components of components, bundles and rivals.
pub fn link(source: &Source, offers: &mut [Offer], look_up: &mut CompileContext<'_>) {
    let related: Vec<(&WrittenOffer, &Written)> =
        source.offers.iter().filter_map(|offer| Some((offer, offer.extras.as_deref()?))).collect();
    if related.is_empty() {
        return;
    }
    let known: BTreeSet<&str> = source.offers.iter().map(|offer| offer.id.value.as_str()).collect();
    for (offer, written) in &related {
        if !look_up.is_errors_only() {
            names(offer, written, &known, look_up);
        }
        contradictions(offer, written, look_up);
    }
    if !report_cycles(&related, look_up) {
        complete(offers);
    }
}

/// Products need not be offers, so only likely typos are reported.
fn names(offer: &WrittenOffer, written: &Written, known: &BTreeSet<&str>, look_up: &mut CompileContext<'_>) {
    let lists = [&written.requires, &written.excludes, &written.follows, &written.components];
    for name in lists.into_iter().flatten().filter(|name| !known.contains(name.value.as_str())) {
        if let Some(near) = nearest(&name.value, known.iter().copied()) {
            let what = format!("offer {}: no offer is named {}", offer.id.value, name.value);
            look_up.warning(name.at, what, format!("it counts as a product; did you mean {near}?"));
        }
    }
}

fn contradictions(offer: &WrittenOffer, written: &Written, look_up: &mut CompileContext<'_>) {
    let needed = written.requires.iter().map(|name| (name, "requires"));
    for (name, word) in needed.chain(written.components.iter().map(|name| (name, "holds"))) {
        if written.excludes.iter().any(|other| other.value == name.value) {
            let what = format!("offer {} {word} and excludes {}", offer.id.value, name.value);
            look_up.error(name.at, what, "keep one of the two");
        }
    }
    if let Some(name) = written.excludes.iter().find(|name| name.value == offer.id.value) {
        let what = format!("offer {} excludes itself", offer.id.value);
        look_up.error(name.at, what, "write !owns('..') under applicable to sell it once");
    }
}

/// Reports cycles: requiring, following and containing another offer must form a DAG.
fn report_cycles(related: &[(&WrittenOffer, &Written)], look_up: &mut CompileContext<'_>) -> bool {
    let edges: BTreeMap<&str, Vec<&Text>> = related
        .iter()
        .map(|(offer, written)| {
            let after = [&written.requires, &written.follows, &written.components];
            (offer.id.value.as_str(), after.into_iter().flatten().collect())
        })
        .collect();
    let mut found = false;
    let mut done: BTreeSet<&str> = BTreeSet::new();
    for start in edges.keys() {
        // Depth-first search with an explicit stack of (offer, next edge), since a chain may have thousands of offers.
        let mut path: Vec<(&str, usize)> = vec![(start, 0)];
        while let Some((at, next)) = path.last_mut() {
            let edge = edges.get(at).and_then(|edges| edges.get(*next));
            let (from, Some(edge)) = (*at, edge) else {
                done.insert(at);
                path.pop();
                continue;
            };
            *next += 1;
            let to = edge.value.as_str();
            if let Some(begins) = path.iter().position(|(passed, _)| *passed == to) {
                let circle: Vec<&str> =
                    path[begins..].iter().map(|(passed, _)| *passed).chain([to]).collect();
                let what = format!("offer {from}: relations form a cycle: {}", circle.join(" -> "));
                look_up.error(edge.at, what, "remove one of them");
                found = true;
            } else if !done.contains(to) && edges.contains_key(to) {
                path.push((to, 0));
            }
        }
    }
    found
}

/// Adds inverse and transitive relations. The graph must be acyclic.
fn complete(offers: &mut [Offer]) {
    let place = |offers: &[Offer], id: &str| offers.binary_search_by(|offer| (*offer.id).cmp(id)).ok();
    let mut holds: BTreeMap<usize, Vec<Name>> = BTreeMap::new();
    for (ix, offer) in offers.iter().enumerate() {
        let components = offer.extras.as_ref().map_or(&[][..], |extras| &extras.relations.components);
        if !components.is_empty() {
            holds.insert(ix, all_components(offers, components));
        }
    }
    let mut rivals: Vec<(usize, usize)> = Vec::new();
    let mut bundles: Vec<(usize, Name)> = Vec::new();
    for (ix, offer) in offers.iter().enumerate() {
        let excluded = offer.extras.as_ref().map_or(&[][..], |extras| &extras.relations.excludes);
        rivals.extend(excluded.iter().filter_map(|id| Some((ix, place(offers, id)?))));
        for component in holds.get(&ix).into_iter().flatten().filter_map(|id| place(offers, id)) {
            rivals.push((ix, component));
            bundles.push((component, Name::clone(&offer.id)));
        }
    }
    for (ix, components) in holds {
        relations_of(&mut offers[ix]).components = components;
    }
    for (ix, bundle) in bundles {
        relations_of(&mut offers[ix]).bundles.push(bundle);
    }
    for (one, other) in rivals {
        relations_of(&mut offers[one]).conflicting_offers.push(other);
        relations_of(&mut offers[other]).conflicting_offers.push(one);
    }
    for extras in offers.iter_mut().filter_map(|offer| offer.extras.as_mut()) {
        extras.relations.conflicting_offers.sort_unstable();
        extras.relations.conflicting_offers.dedup();
    }
}

/// The transitive components, without duplicates, in discovery order.
fn all_components(offers: &[Offer], direct: &[Name]) -> Vec<Name> {
    let mut found: Vec<Name> = Vec::new();
    let mut open: Vec<&Name> = direct.iter().rev().collect();
    while let Some(id) = open.pop() {
        if found.contains(id) {
            continue;
        }
        found.push(Name::clone(id));
        let inner =
            offers.binary_search_by(|offer| offer.id.cmp(id)).ok().and_then(|ix| offers[ix].extras.as_ref());
        open.extend(inner.into_iter().flat_map(|extras| extras.relations.components.iter().rev()));
    }
    found
}

fn relations_of(offer: &mut Offer) -> &mut playbook::extras::Relations {
    &mut offer.extras.get_or_insert_with(|| Box::new(Extras::default())).relations
}
