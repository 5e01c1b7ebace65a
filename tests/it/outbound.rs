//! Delivery with real processes: despite crashes, each message reaches the gateway under one key and is counted once. A gateway
//! that is slow, down or rejecting loses nothing and blocks nobody.

use crate::harness::{Gateway, GatewayResponse, Home, Node, Posted, command, rapport, until};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// For tests that wait for further attempts.
const HASTY: &str = "timeout: 1s, retry_first: 2s, retry_most: 2s";
/// For tests that count attempts: one has as long to begin, and to end, as a call to the node has.
const PATIENT: &str = "timeout: 5s, retry_first: 10s, retry_most: 10s";

/// A playbook whose texts leave by the gateway at this address, tried again soon, and its other channel.
pub fn playbook(sms: &str, push: &str, dir: &Path) -> PathBuf {
    let text = format!(
        r#"
tenant: {{zone: UTC, currency: EUR}}
kpi: {{active: clv}}
tags: [{{id: age, type: int}}, {{id: heard, type: int}}, {{id: language, type: string}}]
events:
  - {{type: test.step, data: {{n: int}}, updates: [{{tag: heard, count: true}}]}}
  - {{type: rapport.reply, data: {{channel: string, text: string, means: string}}, updates: [{{tag: heard, count: true}}]}}
offers:
  - id: more-data
    purpose: marketing
    value: {{clv: "240"}}
    prior: {{default: 0.03}}
    channels: [push, sms]
    content: {{sms: {{text: "More data"}}, push: {{text: "More data"}}}}
caps: [{{id: month4, match: "c.purpose == 'marketing'", subject: customer, limit: 4, window: {{rolling: 30d}}}}]
suppress: [{{on: rejected, count: 1, scope: offer, then: forever}}]
explore: {{start: 0, steady: 0, ramp: 1d}}
channels:
  sms: {{kind: webhook, url: "{sms}", {HASTY}, in_flight: 4}}
  push: {push}
preferred_channel: {{order: [push, sms]}}
languages: {{tag: language}}
replies:
  de: {{stop: [stopp], yes: [ja], no: [nein]}}
  en: {{stop: [stop], "yes": ["yes"], "no": ["no"]}}
"#
    );
    let dir = dir.join("playbook");
    std::fs::create_dir_all(&dir).unwrap();
    std::fs::write(dir.join("all.yaml"), text).unwrap();
    dir
}

fn home(gateway: &Gateway) -> Home {
    let home = Home::new();
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", home.path());
    home.with_playbook(dir)
}

/// One whose nodes don't send a text twice because the machine stalls for a moment.
pub fn home_with_long_timeouts(gateway: &Gateway, push: &str) -> Home {
    let home = Home::new();
    let dir = playbook(&gateway.url("sms"), push, home.path());
    let file = dir.join("all.yaml");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(HASTY, PATIENT)).unwrap();
    home.with_playbook(dir)
}

/// Decides for a customer and lets the node deliver; asked again, it is the same question.
pub fn deliver(node: &Node, customer: &str) -> String {
    let decision_request = json!({
        "channel": "sms", "direction": "outbound", "purpose": "marketing", "deliver": true,
        "request_id": format!("only:{customer}")
    });
    let decision = node.client().decide(customer, &decision_request).ok();
    let contact = decision["items"][0]["contact_id"].as_str();
    contact.unwrap_or_else(|| panic!("nothing for {customer}: {decision}")).to_owned()
}

pub fn customer_ids(count: usize) -> Vec<String> {
    (0..count).map(|number| format!("c{number:03}")).collect()
}

pub fn grant_all(node: &Node, customers: &[String]) {
    customers.iter().for_each(|customer| node.client().grant(customer));
}

/// Waits until the gateway has received all of these keys.
fn all_arrive(gateway: &Gateway, keys: &BTreeSet<String>) -> Vec<Posted> {
    until("every contact to arrive", || {
        let received = gateway.received();
        let arrived: BTreeSet<String> = received.iter().map(|post| post.key.clone()).collect();
        keys.is_subset(&arrived).then_some(received)
    })
}

/// Waits until each customer's only contact is sent, and checks that it counts once.
pub fn each_counts_once(node: &Node, contacts: &BTreeMap<String, String>) {
    for (customer, contact_id) in contacts {
        let view = until("the contact to be sent", || {
            let view = node.client().view(customer);
            (view["contacts"][0]["state"] == "sent").then_some(view)
        });
        let listed = view["contacts"].as_array().unwrap();
        assert_eq!((listed.len(), &listed[0]["contact_id"]), (1, &json!(contact_id)), "{view}");
        let month = view["caps"].as_array().unwrap().iter().find(|cap| cap["id"] == "month4").unwrap();
        assert_eq!(month["used"], 1, "{view}");
    }
}

/// Whatever was posted under one key is one message, but for the number of the attempt.
fn keys_name_messages(received: &[Posted], contacts: &BTreeMap<String, String>) {
    for post in received {
        assert_eq!(post.body["contact_id"], json!(post.key));
        assert_eq!(post.header("x-rapport-attempt"), post.body["attempt"].to_string());
        let customer = post.body["customer"].as_str().unwrap();
        assert_eq!(contacts.get(customer), Some(&post.key), "a key that nobody decided");
        assert_eq!(post.body["content"], json!({"text": "More data"}));
    }
}

#[test]
fn every_contact_arrives_under_its_key_and_counts_once_though_the_node_is_killed() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let customers = customer_ids(24);
    let node = home.start();
    grant_all(&node, &customers);
    gateway.set_response(GatewayResponse::Hold);
    let mut contacts = BTreeMap::new();
    for customer in &customers[..16] {
        contacts.insert(customer.clone(), deliver(&node, customer));
    }
    // The gateway also holds those that the node has given up.
    until("attempts under way", || (gateway.held() >= 4).then_some(()));
    node.kill();
    gateway.set_response(GatewayResponse::Status(200));
    let node = home.start();
    for customer in &customers {
        let contact = deliver(&node, customer);
        let before = contacts.insert(customer.clone(), contact.clone());
        assert!(before.is_none_or(|before| before == contact), "the same question, another contact");
    }
    let received = all_arrive(&gateway, &contacts.values().cloned().collect());
    keys_name_messages(&received, &contacts);
    each_counts_once(&node, &contacts);
    // Killed once more after all was said: nothing is said again.
    node.kill();
    let sent = gateway.received().len();
    let node = home.start();
    each_counts_once(&node, &contacts);
    assert_eq!(gateway.received().len(), sent);
}

#[test]
fn a_gateway_that_answers_nobody_holds_up_no_decision_and_nothing_is_lost_while_it_is_down() {
    let mut gateway = Gateway::new();
    let home = home(&gateway);
    let customers = customer_ids(20);
    let node = home.start();
    grant_all(&node, &customers);
    // It holds every answer back: decisions that waited for one would never end.
    gateway.set_response(GatewayResponse::Hold);
    let mut contacts = BTreeMap::new();
    for customer in &customers[..10] {
        contacts.insert(customer.clone(), deliver(&node, customer));
    }
    gateway.stop();
    for customer in &customers[10..] {
        contacts.insert(customer.clone(), deliver(&node, customer));
    }
    let waiting = |customer: &String| {
        let outbox = node.client().view(customer)["outbox"].clone();
        outbox["waiting"].as_array().is_some_and(|waiting| !waiting.is_empty())
    };
    assert!(customers.iter().all(waiting), "all of them wait");
    until("somebody to have heard that nobody listens", || {
        let last_error = node.client().view(&customers[19])["outbox"]["waiting"][0]["last_error"].clone();
        last_error.is_string().then_some(())
    });
    gateway.set_response(GatewayResponse::Status(200));
    gateway.start();
    let received = all_arrive(&gateway, &contacts.values().cloned().collect());
    keys_name_messages(&received, &contacts);
    each_counts_once(&node, &contacts);
}

#[test]
fn a_gateway_outage_and_its_recovery_are_each_reported_once() {
    let mut gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    let customers = customer_ids(8);
    grant_all(&node, &customers);
    gateway.stop();
    let contacts: BTreeSet<String> = customers.iter().map(|customer| deliver(&node, customer)).collect();
    let server = node.server();
    let waiting = |more: &[&str]| {
        let words = [&["message", "waiting", "--json", "--server", server][..], more].concat();
        rapport(&words).assert_success().json()["waiting"].as_array().unwrap().clone()
    };
    let listed = until("all of them to wait for the gateway", || {
        let listed = waiting(&["--channel", "sms"]);
        let is_down = |message: &Json| message["reason"] == "gateway_down";
        (listed.len() == customers.len() && listed.iter().all(is_down)).then_some(listed)
    });
    let named: BTreeSet<String> =
        listed.iter().map(|message| message["contact_id"].as_str().unwrap().to_owned()).collect();
    assert_eq!(named, contacts);
    assert_eq!((&listed[0]["offer"], &listed[0]["journey"]), (&json!("more-data"), &Json::Null));
    let wrong = node.client().get("/v1/messages/waiting?channel=smss");
    assert_eq!(wrong.status, 400, "a slip must not read as an empty list");

    let metrics = || String::from_utf8(node.client().get("/metrics").body).unwrap();
    let exposition = metrics();
    for line in ["node_gateway_up{channel=\"sms\"} 0", "node_gateway_waiting_messages{channel=\"sms\"} 8"] {
        assert!(exposition.contains(line), "{line} in\n{exposition}");
    }
    let status = rapport(&["cluster", "status", "--server", server]).assert_success().stdout;
    assert!(status.contains("the gateway of sms is down since"), "{status}");
    let lines = |words: &str| node.log().lines().filter(|line| line.contains(words)).count();
    until("the log to tell", || (lines("the gateway is not accepting messages") == 1).then_some(()));

    gateway.start();
    all_arrive(&gateway, &contacts);
    until("the log to tell that it is back", || {
        (lines("the gateway is accepting messages again") == 1).then_some(())
    });
    until("nothing to wait", || waiting(&[]).is_empty().then_some(()));
    assert_eq!(
        lines("the gateway is not accepting messages"),
        1,
        "a line for the gateway, not one for each message"
    );
    assert!(metrics().contains("node_gateway_up{channel=\"sms\"} 1"));
}

#[test]
fn a_rejected_message_is_a_dead_letter_frees_its_slot_and_can_be_resent() {
    let gateway = Gateway::new();
    let home = home_with_long_timeouts(&gateway, "{kind: inbound}");
    let node = home.start();
    grant_all(&node, &["ann".to_owned()]);
    gateway.set_response(GatewayResponse::Status(422));
    let contact = deliver(&node, "ann");
    let server = node.server();
    let dead = until("the letter to be dead", || {
        let listed = rapport(&["message", "unsent", "--json", "--server", server]).assert_success().json();
        listed["unsent"].as_array().filter(|list| !list.is_empty()).cloned()
    });
    assert_eq!(dead.len(), 1, "{dead:?}");
    let fields = (&dead[0]["customer"], &dead[0]["contact_id"], &dead[0]["code"], &dead[0]["attempts"]);
    assert_eq!(fields, (&json!("ann"), &json!(contact), &json!("failed"), &json!(1)));
    let view = node.client().view("ann");
    assert_eq!(view["contacts"][0]["state"], "failed");
    assert_eq!(view["caps"][0]["used"], 0, "{view}");
    gateway.set_response(GatewayResponse::Status(200));
    let again =
        rapport(&["message", "retry", "ann", &contact, "--json", "--server", server]).assert_success().json();
    let anew = again["contact_id"].as_str().unwrap().to_owned();
    assert_ne!(anew, contact, "decided anew, a contact of its own");
    all_arrive(&gateway, &BTreeSet::from([anew]));
    let listed = rapport(&["message", "unsent", "--json", "--server", server]).assert_success().json();
    assert_eq!(listed["unsent"], json!([]));
    let twice = rapport(&["message", "retry", "ann", &contact, "--server", server]);
    assert_eq!(twice.exit_code, 1, "{twice:?}");
}

#[test]
fn a_message_that_never_left_gives_its_slot_back_and_goes_by_the_next_channel() {
    let gateway = Gateway::new();
    // No name is that long: no server is asked for it.
    let url = format!("https://{}.invalid/", "n".repeat(64));
    // Only one attempt: a retry just before the deadline could start too late and change the error detail.
    let unknown = format!("{{kind: webhook, url: \"{url}\", {PATIENT}, give_up_after: 5s}}");
    let home = home_with_long_timeouts(&gateway, &unknown);
    let node = home.start();
    grant_all(&node, &["ann".to_owned(), "bob".to_owned()]);
    let ask = |customer: &str, channel: &str| {
        let decision_request =
            json!({"channel": channel, "direction": "outbound", "purpose": "marketing", "deliver": true});
        let decision = node.client().decide(customer, &decision_request).ok();
        assert_eq!(decision["items"][0]["offer"], "more-data", "{decision}");
    };
    ask("ann", "preferred");
    ask("bob", "push");
    let sent = until("ann's message to go by sms", || gateway.received().first().cloned());
    assert_eq!((&sent.body["customer"], &sent.body["channel"]), (&json!("ann"), &json!("sms")));
    assert_eq!(node.client().view("ann")["caps"][0]["used"], 1, "only the one that was sent counts");
    let view = until("bob's message to be given up", || {
        let view = node.client().view("bob");
        view["outbox"]["unsent"][0].is_object().then_some(view)
    });
    let unsent = &view["outbox"]["unsent"][0];
    assert_ne!(unsent["doubtful"], true, "{unsent}");
    let detail = unsent["detail"].as_str().unwrap();
    assert!(detail.contains("no connection to the gateway: failed to lookup address"), "{detail}");
    assert_eq!(view["caps"][0]["used"], 0, "{view}");
    assert_eq!(gateway.received().len(), 1);
}

#[test]
fn the_proxy_of_the_environment_is_named_at_the_start_and_used() {
    let gateway = Gateway::new();
    let proxy = gateway.url("").replace("http://", "http://me:secret@");
    let home = Home::with(&[("HTTP_PROXY", &proxy), ("NO_PROXY", "other.invalid")]);
    let dir = playbook("http://sms.invalid/", "{kind: inbound}", home.path());
    let home = home.with_playbook(dir);
    let node = home.start();
    let log_line = until("the node to name its proxy", || {
        let log = node.log();
        log.lines().find(|line| line.contains("\"HTTP_PROXY\"")).map(str::to_owned)
    });
    let address = gateway.url("").replace("http://", "").replace('/', "");
    assert!(log_line.contains("webhooks go through the proxy") && log_line.contains(&address), "{log_line}");
    assert!(!log_line.contains("secret"), "{log_line}");
    grant_all(&node, &["ann".to_owned()]);
    let contact = deliver(&node, "ann");
    let received = all_arrive(&gateway, &BTreeSet::from([contact]));
    assert_eq!(received[0].tunnel.as_deref(), Some("sms.invalid:80"));
}

#[test]
fn text_reply_is_a_response_an_opt_out_or_stored() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    grant_all(&node, &["ann".to_owned()]);
    let contact = deliver(&node, "ann");
    each_counts_once(&node, &BTreeMap::from([("ann".to_owned(), contact.clone())]));
    let says = |id: &str, text: &str| {
        let reply = json!({"reply_id": id, "channel": "sms", "text": text});
        node.client().json("POST", "/v1/customers/ann/replies", &reply).ok()
    };
    let unknown = says("t1", "what is this?");
    assert_eq!(
        (&unknown["means"], &unknown["applied"], &unknown["kept"]),
        (&json!("unknown"), &json!(false), &json!(true))
    );
    let no = says("t2", "„NEIN!“");
    assert_eq!(
        (&no["means"], &no["applied"], &no["contact_id"]),
        (&json!("no"), &json!(true), &json!(contact))
    );
    let stop = says("t3", "Stop.");
    assert_eq!(stop["withdrawn"], json!({"purpose": "marketing", "channel": "sms"}));
    assert_eq!(says("t3", "Stop.")["detail"], "received before");
    let view = node.client().view("ann");
    assert_eq!(view["refusals"][0]["id"], "more-data", "{view}");
    assert_eq!(view["tags"]["heard"]["value"], 3, "each once");
    let consents = node.client().get("/v1/customers/ann/consents").ok();
    let proof = consents.to_string();
    assert!(proof.contains("withdrawn") && proof.contains("reply t3") && proof.contains("Stop."), "{proof}");
    let decision_request =
        json!({"channel": "sms", "direction": "outbound", "purpose": "marketing", "deliver": true});
    let decision = node.client().decide("ann", &decision_request).ok();
    assert_eq!(decision["items"], json!([]));
}

#[test]
fn rejection_before_the_gateway_responds_is_recorded_and_ends_the_attempts() {
    let gateway = Gateway::new();
    let home = home_with_long_timeouts(&gateway, "{kind: inbound}");
    let node = home.start();
    grant_all(&node, &["ann".to_owned()]);
    gateway.set_response(GatewayResponse::Hold);
    let contact = deliver(&node, "ann");
    until("the gateway to have the message", || (gateway.held() == 1).then_some(()));
    let reply = json!({"reply_id": "t1", "channel": "sms", "text": "no"});
    let no = node.client().json("POST", "/v1/customers/ann/replies", &reply).ok();
    assert_eq!((&no["applied"], &no["contact_id"]), (&json!(true), &json!(contact)), "{no}");
    let again = json!({"contact_id": contact, "response": "rejected"});
    assert_eq!(node.client().respond("ann", &again).ok()["code"], "repeated");
    // The attempt ends without an answer; the message is not sent again.
    let view = until("the attempts to end", || {
        let view = node.client().view("ann");
        (view["outbox"]["waiting"] == json!([])).then_some(view)
    });
    assert_eq!((&view["refusals"][0]["id"], &view["outbox"]["unsent"]), (&json!("more-data"), &json!([])));
    assert_eq!((&view["contacts"][0]["answer"], &view["caps"][0]["used"]), (&json!("rejected"), &json!(1)));
    assert_eq!(gateway.received().len(), 1);
}

#[test]
fn a_message_whose_offer_is_removed_while_the_gateway_is_down_does_not_leave() {
    let mut gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    grant_all(&node, &["ann".to_owned()]);
    gateway.stop();
    deliver(&node, "ann");
    let other = playbook(&gateway.url("sms"), "{kind: inbound}", &home.path().join("other")).join("all.yaml");
    let text = std::fs::read_to_string(&other).unwrap().replace("id: more-data", "id: less-data");
    std::fs::write(&other, text).unwrap();
    let dir = other.parent().unwrap().to_str().unwrap();
    rapport(&["playbook", "apply", dir, "--no-preflight", "--accept-breaks", "--server", node.server()])
        .assert_success();
    gateway.start();
    let unsent = until("the message to be cancelled", || {
        let view = node.client().view("ann");
        view["outbox"]["unsent"][0].is_object().then(|| view["outbox"]["unsent"][0].clone())
    });
    assert_eq!((&unsent["code"], &unsent["doubtful"]), (&json!("offer_gone"), &json!(false)), "{unsent}");
    assert_eq!(node.client().view("ann")["caps"][0]["used"], 0);
    assert!(gateway.received().is_empty());
}

fn campaign(node: &Node, progress: &Path, more: &[&str]) -> Vec<String> {
    let words =
        ["campaign", "run", "--run", "spring", "--channel", "sms", "--json", "--server", node.server()];
    let progress = ["--progress", progress.to_str().unwrap()];
    words.iter().chain(&progress).chain(more).map(|word| (*word).to_owned()).collect()
}

#[test]
fn killed_campaign_run_resumes_and_reaches_and_counts_everybody_once() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    let customers = customer_ids(260);
    grant_all(&node, &customers);
    let progress = home.path().join("spring.json");
    let run = |more: &[&str]| {
        let words = campaign(&node, &progress, more);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        rapport(&words).assert_success()
    };
    let dry = run(&["--dry-run"]);
    let counts = &dry.json()["counts"];
    assert_eq!(
        (&counts["walked"], &counts["asked"], &counts["would_be_asked"]),
        (&json!(260), &json!(0), &json!(260))
    );
    assert!(gateway.received().is_empty() && !progress.exists(), "a dry run does nothing");

    let mut first = command()
        .args(campaign(&node, &progress, &["--rate", "200"]))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    // Into the second page: the first is written down.
    until("the run to be under way", || (gateway.received().len() > 210).then_some(()));
    first.kill().unwrap();
    first.wait().unwrap();
    let counts = run(&["--rate", "2000"]).json()["counts"].clone();
    assert_eq!((&counts["walked"], &counts["asked"]), (&json!(260), &json!(260)), "{counts}");
    assert_eq!(counts["delivered"], 260, "{counts}");
    let mut contacts = BTreeMap::new();
    for customer in &customers {
        let listed = node.client().view(customer)["contacts"].as_array().unwrap().clone();
        assert_eq!(listed.len(), 1, "{customer}: {listed:?}");
        contacts.insert(customer.clone(), listed[0]["contact_id"].as_str().unwrap().to_owned());
    }
    let received = all_arrive(&gateway, &contacts.values().cloned().collect());
    keys_name_messages(&received, &contacts);
    each_counts_once(&node, &contacts);
    let again: Json = run(&["--rate", "2000"]).json();
    assert_eq!(again["counts"], counts, "a run that is over does nothing more");
}

#[test]
fn killed_export_resumes_and_writes_each_live_decision_once() {
    let gateway = Gateway::new();
    let home = home(&gateway);
    let node = home.start();
    let customers = customer_ids(230);
    grant_all(&node, &customers);
    node.client().tag("stranger", &json!({"age": 9})).ok();
    let out = home.path().join("nba.ndjson");
    let words = |rate: &str| {
        let words = ["export", "decisions", "--run", "n1", "--channel", "sms", "--rate", rate, "--json"];
        let rest = ["--server", node.server(), "--out", out.to_str().unwrap()];
        words.iter().chain(&rest).map(|word| (*word).to_owned()).collect::<Vec<String>>()
    };
    let mut first = command().args(words("400")).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    until("a page to be written", || out.metadata().is_ok_and(|it| it.len() > 0).then_some(()));
    first.kill().unwrap();
    first.wait().unwrap();
    let words = words("5000");
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let counts = rapport(&words).assert_success().json()["counts"].clone();
    let expected =
        json!({"walked": 231, "asked": 231, "exported": 230, "nothing": 1, "refused": 0, "failed": 0});
    assert_eq!(counts, expected);
    let text = std::fs::read_to_string(&out).unwrap();
    let lines: Vec<Json> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let whose: BTreeSet<&str> = lines.iter().map(|line| line["customer"].as_str().unwrap()).collect();
    assert_eq!((lines.len(), whose.len()), (230, 230));
    for line in lines.iter().step_by(40) {
        let live = node.client().decide(line["customer"].as_str().unwrap(), &json!({"channel": "sms"})).ok();
        assert_eq!(live["items"][0]["offer"], line["items"][0]["offer"], "the same as asked live");
        assert!(line["expires_at"].as_str() > line["at"].as_str(), "{line}");
        let contacts = node.client().contacts(line["customer"].as_str().unwrap());
        assert_eq!(contacts, Vec::<Json>::new(), "no slot is taken");
        let click = json!({"decision_id": line["decision_id"], "offer": "more-data", "response": "clicked"});
        assert_eq!(node.client().respond(line["customer"].as_str().unwrap(), &click).ok()["applied"], true);
    }
    assert!(gateway.received().is_empty());
}
