//! Reads parsed files into the sections of a playbook.

use super::declare::FromFields;
use super::fields::{Fields, report_wrong_type};
use super::keys::PLAYBOOK;
use super::shape::{Keys, Shape};
use super::{Located, Offer, Source, Text, catalogues};
use crate::edition::{self, Edition};
use crate::parallel::map_halves;
use crate::text::{DiagnosticSink, FilePosition, Node, NodeKind};
use playbook::base::nearest::suggest;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Like [`read`], with defaults, and with the rows of the tables among `files`, from which `nodes` were parsed.
pub fn read_files(
    nodes: &[Node],
    files: &[(String, String)],
    diagnostics: &RefCell<DiagnosticSink>,
) -> Source {
    let mut source = read(nodes, diagnostics);
    catalogues::add_rows(&mut source, files, diagnostics);
    source.edition = Edition::CURRENT.to_key();
    edition::resolve_file_defaults(&mut source);
    source
}

/// Merges the sections of all files. Invalid items are reported and skipped.
pub fn read(files: &[Node], diagnostics: &RefCell<DiagnosticSink>) -> Source {
    let mut source = Source::default();
    let mut seen: BTreeMap<&str, FilePosition> = BTreeMap::new();
    let mut offers = Vec::new();
    for file in files {
        let sections = match &file.kind {
            NodeKind::Map(sections) => sections,
            NodeKind::Null => continue,
            _ => {
                let message = format!("the file holds {}", file.type_description());
                diagnostics.borrow_mut().error_with(
                    "wrong_type",
                    file.at,
                    message,
                    "begin with a section, such as `offers:`",
                );
                continue;
            }
        };
        for (name, node) in sections {
            if let Some(key) = PLAYBOOK.get(name) {
                key.check_version(node, diagnostics);
            }
            // Lists may be spread over files; every other section may appear only once.
            if PLAYBOOK.get(name).is_some_and(|section| !matches!(section.shape, Shape::List(_)))
                && let Some(previous) = seen.insert(name, node.at)
            {
                diagnostics.borrow_mut().report_duplicate(name, node.at, previous);
                continue;
            }
            match name.as_str() {
                // There may be tens of thousands, so they are collected and read in parallel below.
                "offers" if !matches!(node.kind, NodeKind::Null) => {
                    offers.extend(items(node, Offer::KEYS, diagnostics));
                }
                _ => section(name, node, &mut source, diagnostics),
            }
        }
    }
    source.offers = read_offers(&offers, diagnostics, |node, sink| read_item(node, sink));
    source
}

/// Reads an offer from each item, in parallel.
pub(super) fn read_offers<T: Sync>(
    items: &[T],
    diagnostics: &RefCell<DiagnosticSink>,
    read: impl Fn(&T, &RefCell<DiagnosticSink>) -> Option<Offer> + Sync,
) -> Vec<Arc<Offer>> {
    let empty_sink = diagnostics.borrow().fork();
    let halves = map_halves(items, |items| {
        let sink = RefCell::new(empty_sink.clone());
        let offers = Vec::from_iter(items.iter().filter_map(|item| read(item, &sink)).map(Arc::new));
        (offers, sink.into_inner().reported)
    });

    let mut offers = Vec::new();
    for (parsed, reported) in halves {
        offers.extend(parsed);
        diagnostics.borrow_mut().merge(reported);
    }
    offers
}

fn section(name: &str, node: &Node, source: &mut Source, diagnostics: &RefCell<DiagnosticSink>) {
    let map = || Fields::section(node, name, diagnostics);
    match name {
        // Release 0.7.0 would read an empty value as edition 1.
        "edition" => {
            if let Some(number) = whole_number(name, node, diagnostics) {
                edition::check(&number, &mut diagnostics.borrow_mut());
            }
        }
        _ if matches!(node.kind, NodeKind::Null) => {}
        "tenant" => source.tenant = map().and_then(Fields::read),
        "kpi" => source.kpi = map().and_then(only_text),
        "tags" => read_list(&mut source.tags, node, diagnostics),
        "events" => read_list(&mut source.events, node, diagnostics),
        "context_weights" => read_list(&mut source.context_weights, node, diagnostics),
        "catalogues" => read_list(&mut source.catalogues, node, diagnostics),
        "caps" => read_list(&mut source.caps, node, diagnostics),
        "suppress" => read_list(&mut source.suppress, node, diagnostics),
        "quiet_hours" => read_list(&mut source.quiet_hours, node, diagnostics),
        "calendar" => read_list(&mut source.calendar, node, diagnostics),
        "holdouts" => read_list(&mut source.holdouts, node, diagnostics),
        "experiments" => read_list(&mut source.experiments, node, diagnostics),
        "journeys" => read_list(&mut source.journeys, node, diagnostics),
        "explore" => source.explore = map().and_then(Fields::read),
        "learning" => {
            if let Some(mut fields) = map() {
                source.learning = fields.flag("enabled");
                source.learning_strength = fields.number("strength");
                source.learning_model = fields.text("model");
                source.learning_objective = fields.text("objective");
                fields.close();
            }
        }
        "family_max" => source.family_max = whole_number(name, node, diagnostics),
        "approvals" => source.approvals = whole_number(name, node, diagnostics),
        "campaign_approvals" => source.campaign_approvals = whole_number(name, node, diagnostics),
        #[cfg(feature = "test-util")]
        "test_release" if PLAYBOOK.get(name).is_some() => {
            source.test_release = whole_number(name, node, diagnostics);
        }
        "channels" => source.channels = read_maps(name, node, diagnostics, |fields| fields.read()),
        "blocklists" => read_list(&mut source.blocklists, node, diagnostics),
        "purposes" => source.default_bases = read_maps(name, node, diagnostics, only_text),
        "best_hour" => source.best_hour = map().and_then(Fields::read),
        "replies" => source.replies = read_maps(name, node, diagnostics, |fields| fields.read()),
        "billing" => source.billing = map().and_then(Fields::read),
        "feeds" => read_list(&mut source.feeds, node, diagnostics),
        "off_limits" => source.off_limits = map().and_then(Fields::read),
        "preferred_channel" => source.preferred_channel = map().and_then(Fields::read),
        "lifecycle" => source.lifecycle = map().and_then(Fields::read),
        "pauses" => read_list(&mut source.pauses, node, diagnostics),
        "call_reasons" => read_list(&mut source.call_reasons, node, diagnostics),
        "fences" => read_list(&mut source.fences, node, diagnostics),
        "use_cases" => read_list(&mut source.use_cases, node, diagnostics),
        "aliases" => read_list(&mut source.aliases, node, diagnostics),
        "web" => source.web = map().and_then(Fields::read),
        "orders" => read_list(&mut source.orders, node, diagnostics),
        "vouchers" => read_list(&mut source.vouchers, node, diagnostics),
        "sources" => read_list(&mut source.sources, node, diagnostics),
        "outcomes" => read_list(&mut source.outcomes, node, diagnostics),
        "segments" => read_list(&mut source.segments, node, diagnostics),
        "audiences" => read_list(&mut source.audiences, node, diagnostics),
        "models" => read_list(&mut source.models, node, diagnostics),
        "trained_models" => read_list(&mut source.trained_models, node, diagnostics),
        "texts" => read_list(&mut source.texts, node, diagnostics),
        "layouts" => read_list(&mut source.layouts, node, diagnostics),
        "fit" => read_list(&mut source.fit, node, diagnostics),
        "price_plans" => read_list(&mut source.price_plans, node, diagnostics),
        "partners" => read_list(&mut source.partners, node, diagnostics),
        "languages" => source.languages = map().and_then(Fields::read),
        "scenarios" => {
            let fix = "keep them in a file of their own, such as NAME.test.yaml, and do not upload it";
            diagnostics.borrow_mut().error_with(
                "unknown_key",
                node.at,
                "scenarios are no part of a playbook",
                fix,
            );
        }
        _ => {
            let fix =
                suggest(name, PLAYBOOK.names(), &format!("the sections are {}", PLAYBOOK.names().join(", ")));
            diagnostics.borrow_mut().error_with(
                "unknown_key",
                node.at,
                format!("unknown section {name}"),
                fix,
            );
        }
    }
}

fn whole_number(name: &str, node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<Located<i64>> {
    if let NodeKind::Int(value) = node.kind {
        return Some(Located { value, at: node.at });
    }
    report_wrong_type(name, node, "give a whole number", diagnostics);
    None
}

/// Adds the items of a section that is a list.
fn read_list<T: FromFields>(list: &mut Vec<T>, node: &Node, diagnostics: &RefCell<DiagnosticSink>) {
    list.extend(items(node, T::KEYS, diagnostics).iter().filter_map(|item| read_item(item, diagnostics)));
}

pub(super) fn read_item<T: FromFields>(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<T> {
    Fields::open(node, T::KEYS.label, T::KEYS, diagnostics)?.read()
}

fn items<'a>(node: &'a Node, keys: &Keys, diagnostics: &RefCell<DiagnosticSink>) -> &'a [Node] {
    let NodeKind::List(items) = &node.kind else {
        let message = format!("a section is {}, not a list of {}s", node.type_description(), keys.label);
        diagnostics.borrow_mut().error_with("wrong_type", node.at, message, "begin each with `-`");
        return &[];
    };
    items
}

/// Reads a section that is a map of maps.
fn read_maps<T>(
    section: &str,
    node: &Node,
    diagnostics: &RefCell<DiagnosticSink>,
    read: fn(Fields<'_>) -> Option<T>,
) -> BTreeMap<String, T> {
    let (noun, fix) = match section {
        "channels" => ("channel", "write a map: {sms: {kind: ..}}"),
        "purposes" => ("purpose", "write a map: {marketing: {default_basis: legitimate_interest}}"),
        _ => ("replies,", "write a map of languages: {en: {stop: [..], start: [..], yes: [..], no: [..]}}"),
    };
    let NodeKind::Map(entries) = &node.kind else {
        report_wrong_type(section, node, fix, diagnostics);
        return BTreeMap::new();
    };

    let mut maps = BTreeMap::new();
    for (name, node) in entries {
        let fields = Fields::open(node, &format!("{noun} {name}"), PLAYBOOK.inner(section), diagnostics);
        maps.extend(fields.and_then(read).map(|map| (name.clone(), map)));
    }
    maps
}

/// Reads a map that has a single key.
fn only_text(fields: Fields<'_>) -> Option<Text> {
    fields.into_texts().value.into_values().next()
}
