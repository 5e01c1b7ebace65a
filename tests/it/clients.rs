//! Clients generated from `/openapi.json` run an end-to-end scenario, including errors.
//!
//! Each language has a folder in tests/clients with the scenario and a script that generates, builds and runs the client.
//! The scenario runs through a proxy that loses responses, and checks that its retries are applied once.

mod lossy_proxy;

use crate::console::browser::Browser;
use crate::harness::site::serve_files;
use crate::harness::{Home, Node, until};
use aws_lc_rs::hmac;
use serde_json::{Value as Json, json};
use std::fs;
use std::path::Path;
use std::process::Command;

#[test]
#[ignore = "long"]
fn a_client_in_typescript_completes_the_scenario() {
    tests::needs!("npm");
    run_scenario("typescript");
}

#[test]
#[ignore = "long"]
fn a_client_in_python_completes_the_scenario() {
    tests::needs!("python3");
    run_scenario("python");
}

#[test]
#[ignore = "long"]
fn a_client_in_java_completes_the_scenario() {
    tests::needs!("mvn");
    run_scenario("java");
}

#[test]
#[ignore = "long"]
fn a_client_in_go_completes_the_scenario() {
    tests::needs!("go");
    run_scenario("go");
}

#[test]
fn the_guide_shows_the_code_of_the_tested_clients() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: &str| fs::read_to_string(tests.join(path)).expect("a file");
    let unindent = |code: &str| Vec::from_iter(code.lines().map(str::trim)).join("\n");
    let guide = read("../docs/how-to/call-from-code.md");

    for (language, file) in
        [("python", "walk.py"), ("typescript", "walk.ts"), ("java", "Walk.java"), ("go", "walk.go")]
    {
        let client = unindent(&read(&format!("clients/{language}/{file}")));
        let fence = format!("```{language}\n");
        let blocks = Vec::from_iter(guide.split(&fence).skip(1).filter_map(|rest| rest.split("```").next()));
        assert!(!blocks.is_empty(), "the guide has no code in {language}");
        for block in blocks {
            assert!(client.contains(&unindent(block)), "{file} lacks this code of the guide:\n{block}");
        }
    }
}

#[test]
fn the_openapi_description_passes_redocly_lint() {
    tests::needs!("npm");
    run_scenario("redocly");
}

#[test]
fn the_api_reference_asks_for_a_token_and_shows_the_routes() {
    tests::needs!("browser");
    let node = home_for_segment(&[]).start();
    let browser = Browser::start(node.server());
    browser.open("/docs");
    browser.see("this needs a token");
    browser.fill_selected("input[name=token]", ADMIN);
    browser.click("#sign-in button");
    browser.see("Send events: one, a batch, or a stream of lines");
    browser.see("A message for a customer");
}

/// Apps that send their calls to Segment send them here, with the SDK they have.
const TO_SEGMENT: &str = r#"
tags: [{id: plan, type: string}, {id: spent, type: number}, {id: last_page, type: string}, {id: group_id, type: string}]
events:
  - {type: order_completed, data: {total: number}, updates: [{tag: spent, add: data.total}]}
  - {type: page, data: {name: string}, updates: [{tag: last_page, set: data.name}]}
web: {events: [order_completed, page], tags: [plan]}
offers: [{id: more, title: More, value: {clv: 1}}]
"#;
const ADMIN: &str = "the-admins-own-secret-of-this-test";

#[test]
fn calls_of_segments_sdk_for_node_arrive() {
    tests::needs!("npm");
    send_with_sdk("segment-node");
}

#[test]
#[ignore = "long"]
fn calls_of_segments_sdk_for_python_arrive() {
    tests::needs!("python3");
    send_with_sdk("segment-python");
}

/// A shop's page, on another site than the node.
const SHOP: &str = r#"<!doctype html><script src="index.js"></script><script type="module">
const analytics = AnalyticsNext.AnalyticsBrowser.load({ writeKey: "WRITE_KEY", cdnURL: "NODE/segment" });
await analytics.track("Order Completed", { total: 12.5 });
await analytics.addSourceMiddleware(({ payload, next }) => {
  payload.obj.context.userHash = "PROOF";
  next(payload);
});
await analytics.identify("ann", { plan: "gold" });
await analytics.page("Thank you");
</script>"#;

#[test]
fn calls_of_segments_sdk_for_web_pages_arrive() {
    tests::needs!("browser");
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
    let made = token(&node, "web");
    let text = |field: &str| made[field].as_str().expect("text");
    let proof = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, text("site_secret").as_bytes()), b"ann");
    let shop = SHOP.replace("NODE", node.server()).replace("PROOF", &hex::encode(proof));
    fs::write(pages.join("shop.html"), shop.replace("WRITE_KEY", text("token"))).expect("written");
    browser.open("/shop.html");
    until("all three calls to arrive", || {
        let view = node
            .client()
            .send("GET", "/v1/customers/ann", &[("authorization", &format!("Bearer {ADMIN}"))], b"")
            .json();
        let value = |tag: &str| view["tags"][tag]["value"].clone();
        (value("spent") == 12.5 && value("plan") == "gold" && value("last_page") == "Thank you").then_some(())
    });
}

fn send_with_sdk(language: &str) {
    let node = home_for_segment(&[]).start();
    let key = token(&node, "ingest")["token"].as_str().expect("a token").to_owned();
    run_client(language, node.server(), &[("WRITE_KEY", &key), ("ADMIN_TOKEN", ADMIN)]);
}

fn token(node: &Node, role: &str) -> Json {
    let bearer = format!("Bearer {ADMIN}");
    let body = json!({"name": "shop", "role": role}).to_string();
    let headers = [("content-type", "application/json"), ("authorization", &*bearer)];
    node.client().send("POST", "/v1/access/tokens", &headers, body.as_bytes()).ok()
}

/// The home of a node that asks for tokens.
fn home_for_segment(settings: &[(&'static str, &str)]) -> Home {
    let home = Home::with(settings);
    let dir = home.path().join("playbook");
    fs::create_dir_all(&dir).expect("a directory");
    fs::write(dir.join("all.yaml"), TO_SEGMENT).expect("written");
    let file = home.path().join("admin-token");
    fs::write(&file, ADMIN).expect("written");
    let file = file.to_str().expect("text");
    home.with_playbook(dir).with_settings(&[("RAPPORT_ACCESS", "tokens"), ("RAPPORT_ADMIN_TOKEN_FILE", file)])
}

fn run_scenario(language: &str) {
    let node = Home::new().start();
    run_client(language, &lossy_proxy::start(node.client()), &[]);
}

fn run_client(language: &str, server: &str, variables: &[(&str, &str)]) {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR"));
    let work = tests.join("../target/clients").join(language);
    fs::create_dir_all(&work).expect("a directory to work in");
    let mut script = Command::new(tests.join("clients").join(language).join("run"));
    script.arg(server).arg(&work).envs(variables.iter().copied());
    let ended = script.output().expect("the script runs");
    let output =
        [ended.stdout, ended.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
    assert!(ended.status.success(), "{language}: {}\n{output}", ended.status);
}
