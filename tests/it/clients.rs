//! Clients that others' tools make of `/openapi.json` do the whole walk, errors included.
//!
//! Each language has a folder in tests/clients: the walk, and a script that makes the client, builds both and walks.

use crate::console::browser::Browser;
use crate::harness::site::serve_files;
use crate::harness::{Home, until};
use std::fs;
use std::path::Path;
use std::process::Command;

#[test]
#[ignore = "needs npm, --long"]
fn a_client_in_typescript_does_the_whole_walk() {
    walk("typescript");
}

#[test]
#[ignore = "needs python3, --long"]
fn a_client_in_python_does_the_whole_walk() {
    walk("python");
}

#[test]
#[ignore = "needs mvn, --long"]
fn a_client_in_java_does_the_whole_walk() {
    walk("java");
}

#[test]
#[ignore = "needs go, --long"]
fn a_client_in_go_does_the_whole_walk() {
    walk("go");
}

/// Apps that send their calls to Segment send them here, with the SDK they have.
const TO_SEGMENT: &str = r#"
tags: [{id: plan, type: string}, {id: spent, type: number}, {id: last_page, type: string}, {id: group_id, type: string}]
events:
  - {type: order_completed, data: {total: number}, updates: [{tag: spent, add: data.total}]}
  - {type: page, data: {name: string}, updates: [{tag: last_page, set: data.name}]}
offers: [{id: more, title: More, value: {clv: 1}}]
"#;

#[test]
#[ignore = "needs npm"]
fn calls_of_segments_sdk_for_node_arrive() {
    walk_on("segment-node", &home_for_segment(&[]));
}

#[test]
#[ignore = "needs python3, --long"]
fn calls_of_segments_sdk_for_python_arrive() {
    walk_on("segment-python", &home_for_segment(&[]));
}

/// A shop's page, on another site than the node.
const SHOP: &str = r#"<!doctype html><script src="index.js"></script><script type="module">
const analytics = AnalyticsNext.AnalyticsBrowser.load({ writeKey: "a-key", cdnURL: "NODE/segment" });
await analytics.track("Order Completed", { total: 12.5 });
await analytics.identify("ann", { plan: "gold" });
await analytics.page("Thank you");
</script>"#;

#[test]
#[ignore = "needs browser"]
fn calls_of_segments_sdk_for_web_pages_arrive() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let work = tests.join("../target/clients/segment-web");
    let fetched =
        Command::new(tests.join("clients/segment-web/fetch")).arg(&work).status().expect("the script runs");
    assert!(fetched.success(), "{fetched}");
    let pages = work.join("package/dist/umd");
    let site = serve_files(&pages);
    let browser = Browser::start(&site);
    let home = home_for_segment(&[("RAPPORT_WEB_ORIGINS", &site)]);
    let node = home.start();
    fs::write(pages.join("shop.html"), SHOP.replace("NODE", node.server())).expect("written");
    browser.open("/shop.html");
    until("all three calls to arrive", || {
        let value = |tag| node.client().value("ann", tag);
        (value("spent") == 12.5 && value("plan") == "gold" && value("last_page") == "Thank you").then_some(())
    });
}

fn home_for_segment(settings: &[(&'static str, &str)]) -> Home {
    let home = Home::with(settings);
    let dir = home.path().join("playbook");
    fs::create_dir_all(&dir).expect("a directory");
    fs::write(dir.join("all.yaml"), TO_SEGMENT).expect("written");
    home.playing(dir)
}

fn walk(language: &str) {
    walk_on(language, &Home::new());
}

fn walk_on(language: &str, home: &Home) {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let work = tests.join("../target/clients").join(language);
    fs::create_dir_all(&work).expect("a directory to work in");
    let node = home.start();
    let script = tests.join("clients").join(language).join("run");
    let ended =
        Command::new(script).arg(node.client().server()).arg(&work).output().expect("the script runs");
    let said = [ended.stdout, ended.stderr].map(|said| String::from_utf8_lossy(&said).into_owned()).concat();
    assert!(ended.status.success(), "{language}: {}\n{said}", ended.status);
}
