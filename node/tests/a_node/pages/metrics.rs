//! The tables of docs/reference/metrics.md: what each crate says to a recorder, with the labels that it counts by.

use super::sources::labels;
use super::{Tables, table};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;

pub fn tables() -> Tables {
    [
        ("node", table_of(describe_node, &node_sources())),
        ("actors", table_of(actors::serving::metrics::describe, &["actors/src/serving/metrics.rs".into()])),
        ("storage", table_of(storage::metrics::describe, &["storage/src/metrics.rs".into()])),
    ]
    .into()
}

fn describe_node() {
    node::FEATURES.iter().for_each(|feature| (feature.describe_metrics)());
    node_runtime::metrics::describe();
}

/// The files in which the node's crates count.
fn node_sources() -> Vec<PathBuf> {
    let crates = std::fs::read_dir(env!("CARGO_MANIFEST_DIR")).unwrap();
    crates.map(|entry| entry.unwrap().path().join("src/metrics.rs")).filter(|path| path.exists()).collect()
}

fn table_of(describe: fn(), sources: &[PathBuf]) -> String {
    let listener = DescriptionListener::default();
    metrics::with_local_recorder(&listener, describe);
    let mut labels: BTreeMap<_, _> = sources.iter().flat_map(|source| labels(source)).collect();
    let described = listener.0.into_inner();
    let rows: Vec<_> = described
        .into_iter()
        .map(|description| {
            let name = &description.name;
            let labels =
                labels.remove(name).unwrap_or_else(|| panic!("{name} is described and never counted"));
            row(description, &labels)
        })
        .collect();
    assert!(labels.is_empty(), "{:?} are counted and not described", labels.keys());
    table(["Metric", "Description"], rows)
}

/// The metric as a query names it. The page says that `_total` marks the counters, so only a histogram needs its type.
fn row(Description { name, kind, help }: Description, labels: &[String]) -> [String; 2] {
    assert_eq!(name.ends_with("_total"), kind == "counter", "{name} is a {kind}");

    let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
    let kind = if kind == "histogram" { " (histogram)" } else { "" };
    [format!("`{name}{labels}`{kind}"), help]
}

struct Description {
    name: String,
    kind: &'static str,
    help: String,
}

/// A recorder that only collects metric descriptions, in order.
#[derive(Default)]
struct DescriptionListener(RefCell<Vec<Description>>);

impl DescriptionListener {
    fn add_description(&self, name: &KeyName, kind: &'static str, help: &SharedString) {
        self.0.borrow_mut().push(Description {
            name: name.as_str().to_owned(),
            kind,
            help: help.to_string(),
        });
    }
}

impl Recorder for DescriptionListener {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add_description(&name, "counter", &help);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add_description(&name, "gauge", &help);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.add_description(&name, "histogram", &help);
    }

    fn register_counter(&self, _: &Key, _: &Metadata<'_>) -> Counter {
        Counter::noop()
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
