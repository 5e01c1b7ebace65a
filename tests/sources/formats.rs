//! Stored data, peer messages and the playbook's language change only behind a cluster version.
//!
//! The golden files describe the last release, and contain no Rust names. Most stored types are private, and a sample would miss
//! optional fields and rare variants, so their shapes are read from the sources. `actors/tests/rules/formats.rs` compares the bytes of
//! hand-written encodings.

mod language;
mod macros;
mod openapi;
mod planted;
mod shapes;
mod stored;
mod string_flow;
mod workspace;

use node_runtime::routing::relay::WorkKind;
use playbook::base::version::ClusterVersion;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use workspace::Workspace;

/// The version of the golden files.
const RELEASED: ClusterVersion = ClusterVersion::V7;

/// The lines of a golden file, each with its origin in the code for failure messages.
type Inventory = BTreeMap<String, String>;

#[test]
fn stored_formats_change_only_behind_a_cluster_version() {
    assert_golden("stored.txt", &stored::inventory(&Workspace::load(Path::new(".."))));
}

#[test]
fn relayed_work_keeps_its_numbers() {
    assert_eq!([WorkKind::Import as u8, WorkKind::TestMessage as u8], [0, 1]);
    assert_eq!([WorkKind::Health as u8, WorkKind::Diagnostics as u8, WorkKind::ShardLoad as u8], [2, 3, 4]);
}

/// Takes the name of a constant of [`ClusterVersion`].
fn is_unreleased(version: &str) -> bool {
    let number = version.strip_prefix('V').and_then(|number| number.parse().ok());
    version == "TEST" || number.is_some_and(|number| ClusterVersion(number) > RELEASED)
}

fn assert_golden(file: &str, current: &Inventory) {
    let golden = read_golden(file, current.keys().cloned());
    let removed = golden.iter().filter(|line| !current.contains_key(*line)).map(|line| format!("- {line}"));
    let added = current.iter().filter(|(line, _)| !golden.contains(*line));
    let changes =
        Vec::from_iter(removed.chain(added.map(|(line, origin)| format!("+ {line}\n    {origin}"))));
    assert!(
        changes.is_empty(),
        "{file} differs:\n{}\nSee CONTRIBUTING.md#change-a-format.",
        changes.join("\n")
    );
}

/// With `RAPPORT_WRITE_FORMATS`, first replaces the file with the current lines.
fn read_golden(file: &str, current: impl Iterator<Item = String>) -> BTreeSet<String> {
    let path = Path::new("data/formats").join(file);
    if std::env::var_os("RAPPORT_WRITE_FORMATS").is_some() {
        fs::write(&path, String::from_iter(current.map(|line| line + "\n"))).unwrap();
    }
    fs::read_to_string(path).unwrap().lines().map(str::to_owned).collect()
}
