//! Stores that `rapport demo` of a release made: they open whole, and every decision in them replays.
//!
//! `tests/data/released/make-demo-store` made them.

use super::frozen_clock::{assert_same, compare_cql, compare_embedded};
use super::responses::{self, RecordedResponse};
use super::{FILES, ROWS_LAST, assert_playbook_ids_unchanged, load, over_cql, released};
use crate::harness::Home;
use flate2::read::GzDecoder;
use serde_json::Value as Json;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

/// The release's export of each customer.
const EXPORTS: &str = "exports.ndjson";
pub const STATEMENTS: &str = "store.cql";
/// The secret of an operator's token.
const TOKEN: &str = "token";
const HOLD_REASON: &str = "kept across releases";

#[test]
fn the_demo_store_of_fed979a_opens_whole_and_replays() {
    check_embedded(&demo_dir("fed979a"));
}

#[test]
fn the_demo_store_of_1affc88_opens_whole_and_replays() {
    let dir = demo_dir("1affc88");
    check_hold_and_token(&check_embedded(&dir), &dir);
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_1affc88_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("1affc88");
}

#[test]
fn the_demo_store_of_ea32d1e1_opens_whole_and_replays() {
    let dir = demo_dir("ea32d1e1");
    check_hold_and_token(&check_embedded(&dir), &dir);
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_ea32d1e1_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("ea32d1e1");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_2_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.2.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_2_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.2.0");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_3_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.3.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_3_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.3.0");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_4_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.4.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_4_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.4.0");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_5_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.5.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_5_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.5.0");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_6_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.6.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_6_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.6.0");
}

#[test]
#[ignore = "long"]
fn the_demo_store_of_0_7_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.7.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_7_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.7.0");
}

#[test]
fn the_demo_store_of_0_8_0_opens_whole_and_replays() {
    check_embedded_with_playbook_ids("0.8.0");
}

#[test]
#[ignore = "long"]
fn the_demo_keyspace_of_0_8_0_opens_whole_and_replays() {
    tests::needs!("cql");
    check_keyspace("0.8.0");
}

fn check_embedded_with_playbook_ids(release: &str) {
    let dir = demo_dir(release);
    let home = check_embedded(&dir);
    assert_playbook_ids_unchanged(home.start().client());
    check_hold_and_token(&home, &dir);
}

fn check_keyspace(release: &str) {
    let dir = demo_dir(release);
    let exports = responses::parse(&text(&dir, EXPORTS));
    let (server, keyspace) = load(&text(&dir, STATEMENTS));
    compare_cql(&server, &keyspace, &exports);
    let home = over_cql(&server, &keyspace).without_playbook();
    check_history(&home, &exports);
    check_hold_and_token(&home, &dir);
}

fn check_embedded(dir: &Path) -> Home {
    let home = embedded(dir);
    let exports = responses::parse(&text(dir, EXPORTS));
    compare_embedded(&home, &exports);
    check_history(&home, &exports);
    home
}

/// Timers that have come due since the release may add decisions and contacts, but none may be missing.
fn check_history(home: &Home, exports: &[RecordedResponse]) {
    let node = home.start();
    let mut decision_count = 0;
    for expected in exports {
        let customer = expected.exported().expect("an export");
        let found =
            RecordedResponse { path: expected.path.clone(), body: node.client().get(&expected.path).ok() };
        let found = found.stable_fields();
        let expected = expected.stable_fields();
        for (list, id) in [("decisions", "decision_id"), ("contacts", "contact_id")] {
            for row in expected[list].as_array().expect("a list") {
                let same = found[list].as_array().expect("a list").iter().find(|other| other[id] == row[id]);
                assert_same(&format!("{customer}, {}", row[id]), same.unwrap_or(&Json::Null), row);
            }
        }
        for decision in expected["decisions"].as_array().expect("a list") {
            let id = decision["decision_id"].as_str().expect("an id");
            let explained = node.client().get(&format!("/v1/customers/{customer}/decisions/{id}")).ok();
            assert_eq!(explained["replay_matches"], true, "{customer}: {explained}");
            decision_count += 1;
        }
    }
    assert!(
        exports.len() >= 200 && decision_count > 50,
        "{} customers, {decision_count} decisions",
        exports.len()
    );
    assert!(node.terminate().success());
}

fn check_hold_and_token(home: &Home, dir: &Path) {
    let node = home.with_settings(&[("RAPPORT_ACCESS", "tokens")]).start();
    let get = |path: &str, token: &str| {
        node.client().send("GET", path, &[("authorization", &format!("Bearer {}", token.trim()))], b"")
    };
    assert_eq!(get("/v1/holds", "not-the-token-of-this-store").status, 401);
    let holds = get("/v1/holds", &fs::read_to_string(dir.join(TOKEN)).unwrap()).ok();
    let holds = holds["holds"].as_array().expect("a list");
    assert!(holds.len() == 1 && holds[0]["reason"] == HOLD_REASON, "{holds:?}");
}

fn demo_dir(release: &str) -> PathBuf {
    released().join(format!("demo-{release}"))
}

/// A copy of the embedded store.
pub fn embedded(dir: &Path) -> Home {
    let home = Home::with(&ROWS_LAST).without_playbook();
    let data_dir = home.path().join("data");
    fs::create_dir(&data_dir).unwrap();
    for file in FILES {
        fs::write(data_dir.join(file), decompress(dir, file)).unwrap();
    }
    home
}

pub fn text(dir: &Path, name: &str) -> String {
    String::from_utf8(decompress(dir, name)).unwrap()
}

pub fn decompress(dir: &Path, name: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzDecoder::new(File::open(dir.join(format!("{name}.gz"))).unwrap()).read_to_end(&mut bytes).unwrap();
    bytes
}
