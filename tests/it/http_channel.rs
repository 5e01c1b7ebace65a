//! Channels of `kind: http`, and the delivery path of all kinds: templates, authentication, at-most-once delivery and callbacks.

mod kannel;
mod oauth;
mod providers;
pub mod system;

use crate::harness::{Home, Node, rapport, until};
use aws_lc_rs::hmac;
use base64::prelude::{BASE64_STANDARD, Engine};
use compiler::compile::compile;
use playbook::Dictionary;
use serde_json::{Value as Json, json};
use std::fs;
use std::process::Child;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, RwLock};
use system::{Response, System};

const MANUAL: &str = include_str!("../../docs/how-to/call-an-http-system.md");
const HASTY: &str = "timeout: 2s, retry_first: 4s, retry_most: 4s";
/// A text that every format has to escape.
const AWKWARD: &str = "a&b=\"c\" <d>/ü]]>\\";

/// Killed when dropped.
struct Program(Child);

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn recipe(heading: &str, language: &str) -> String {
    code_block(MANUAL, heading, language)
}

/// The first block of code in this language below a heading of a page.
fn code_block(page: &str, heading: &str, language: &str) -> String {
    let below = page.split_once(heading).unwrap().1.split_once(&format!("```{language}\n")).unwrap().1;
    below.split_once("```").unwrap().0.to_owned()
}

/// The offer `note` sends the tag of that name by the channel `sms`. The offer `gift`, shown in the app, places `order`.
fn playbook(channels: &str, order: &str) -> String {
    let offer = match order {
        "" => {
            "{id: note, purpose: marketing, value: {clv: 1}, channels: [sms], content: {sms: {text: '{{ t.note }}'}}}"
        }
        _ => "{id: gift, title: A gift, purpose: service, value: {clv: 1}, channels: [app], order: gift}",
    };
    format!(
        "tenant: {{zone: UTC}}\ntags: [{{id: msisdn, type: string}}, {{id: note, type: string}}]\n\
         explore: {{start: 0, steady: 0, ramp: 1d}}\noffers: [{offer}]\norders: [{order}]\n\
         channels:\n  app: {{kind: inbound}}\n{channels}\n"
    )
}

fn home(channels: &str, order: &str) -> Home {
    let home = Home::new();
    let [dir, secrets] = ["playbook", "secrets"].map(|name| home.path().join(name));
    [&dir, &secrets].iter().for_each(|dir| fs::create_dir(dir).unwrap());
    fs::write(dir.join("all.yaml"), playbook(channels, order)).unwrap();
    home.with_settings(&[("RAPPORT_CHANNEL_SECRETS_DIR", secrets.to_str().unwrap())]).with_playbook(dir)
}

fn add(node: &Node, customer: &str, number: &str, note: &str) {
    node.client().grant(customer);
    node.client().tag(customer, &json!({"msisdn": number, "note": note})).ok();
}

/// Returns the contact's id.
fn deliver(node: &Node, customer: &str, channel: &str) -> String {
    let request = json!({"channel": channel, "direction": "outbound", "deliver": true});
    let decision = node.client().decide(customer, &request).ok();
    decision["items"][0]["contact_id"].as_str().unwrap_or_else(|| panic!("{decision}")).to_owned()
}

/// Adds a customer who accepts the gift, and waits until its order is in this state.
fn order(node: &Node, customer: &str, note: &str, state: &str) -> Json {
    add(node, customer, "+491701234567", note);
    let decision = node.client().decide(customer, &json!({"channel": "app"})).ok();
    let yes = json!({"decision_id": decision["decision_id"], "offer": "gift", "response": "accepted"});
    node.client().respond(customer, &yes).ok();
    until(state, || Some(node.client().view(customer)["orders"][0].clone()).filter(|it| it["state"] == state))
}

fn contact_state(node: &Node, customer: &str, state: &str) {
    until(state, || (node.client().view(customer)["contacts"][0]["state"] == state).then_some(()));
}

fn unsent(node: &Node, customer: &str) -> Json {
    node.client().view(customer)["outbox"]["unsent"][0].clone()
}

fn gateway_token(node: &Node) -> String {
    let create =
        ["access", "token", "create", "--name", "gw", "--role", "gateway", "--server", node.server()];
    rapport(&create).assert_success().stdout.trim().to_owned()
}

#[allow(clippy::unnecessary_wraps, reason = "for a `System`")]
fn response_with(status: u16, body: &str) -> Response {
    Some((status, body.to_owned()))
}

#[test]
fn values_are_escaped_for_their_place() {
    let system = System::start(|_| response_with(200, ""));
    let check = |content_type: &str, template: &str, expected: &str| {
        let channel = format!(
            "  sms:\n    kind: http\n    to: t.msisdn\n    url: '{}/{{{{ content.text }}}}?to={{{{ to }}}}&back=http%3A%2F%2Fa%3Fto={{{{ to }}}}'\n    \
             headers: {{Content-Type: {content_type}, x-to: '{{{{ to }}}}'}}\n    body: '{template}'",
            system.url
        );
        let node = home(&channel, "").start();
        add(&node, "ann", "+491701234567", AWKWARD);
        deliver(&node, "ann", "sms");
        contact_state(&node, "ann", "sent");
        let request = system.requests().pop().unwrap();
        let target = "/a%26b%3D%22c%22%20%3Cd%3E%2F%C3%BC%5D%5D%3E%5C?to=%2B491701234567&back=http%3A%2F%2Fa%3Fto=%252B491701234567";
        assert_eq!(request.line, format!("POST {target}"));
        assert_eq!([request.header("content-type"), request.header("x-to")], [content_type, "+491701234567"]);
        assert_eq!(request.body, expected);
    };
    let text = json!(AWKWARD);
    check(
        "application/json",
        r#"{"a": "\"{{ content.text }}", "b": {{ content.text }}, "n": {{ attempt }}, "d": "{{ line | "none" }}"}"#,
        &format!(r#"{{"a": {}, "b": {text}, "n": 1, "d": "none"}}"#, json!(format!("\"{AWKWARD}"))),
    );
    check(
        "text/xml",
        "<a>{{ content.text }}<![CDATA[{{ content.text }}]]></a>",
        "<a>a&amp;b=&quot;c&quot; &lt;d&gt;/ü]]&gt;\\<![CDATA[a&b=\"c\" <d]]><![CDATA[>/ü]]]]><![CDATA[>\\]]></a>",
    );
    check(
        "application/x-www-form-urlencoded",
        "text={{ content.text }}",
        "text=a%26b%3D%22c%22%20%3Cd%3E%2F%C3%BC%5D%5D%3E%5C",
    );
}

#[test]
fn a_wrong_http_channel_is_named_with_its_fix() {
    let check = |keys: &str, expected: &str| {
        let files = [("all.yaml".to_owned(), playbook(&format!("  sms: {{{keys}}}"), ""))];
        let errors = format!("{:?}", compile(&files, &Dictionary::default()).err());
        assert!(errors.contains(expected), "{keys}: {errors}");
    };
    let with =
        |keys: &str, expected| check(&format!("kind: http, url: 'http://a.example/', {keys}"), expected);
    check("kind: http, url: 'http://{{ customer }}.example/'", "the host of url has a placeholder");
    check("kind: http, url: 'http://a.example/{{ custmer }}'", "did you mean customer?");
    check("kind: http, url: 'http://a.example/{{ to }}'", "has no address");
    check("kind: http, url: 'http://a.example/{{ customer'", "is not closed");
    check("kind: http, url: 'http://a.example/a b'", "percent-encode it");
    check("kind: webhook, url: 'http://a.example/', method: PUT", "belong to kind http");
    check("kind: file, path: f, in_flight: 65", "from 1 to 64");
    check("kind: kafka, brokers: 'k:1', topic: t, delivery: at_most_once", "may store a record twice");
    check("kind: file, path: f, connections: 2", "connections belongs to");
    with("connections: 0", "from 1 to 100000");
    with("bounces_max: 30", "a share from 0 to 1");
    with("bounce: {body_lacks: OK}", "would match ordinary responses");
    with("bounce: {status: [410]}", "no address to blocklist");
    with("auth: {kind: bearer, client_auth: client_secret_post}", "has no client_auth");
    with("body: x", "body has no content type");
    with("method: GET, body: x", "GET has no body");
    with("headers: {content-length: 1}", "can't be set");
    with("auth: {kind: basic}", "lacks user");
    with("success: {status: [99]}", "not an HTTP status");
    with("receipts: {status: s, statuses: {a: delivered}}", "do not identify their message");
    with("receipts: {address: a, status: s, statuses: {a: deliverd}}", "did you mean delivered?");
    with("replies: {address: a, text: 'b |'}", "text has an empty alternative");
    with("delivery: once", "once is not known");
}

#[test]
fn the_charging_recipe_pays_at_most_once_and_lists_what_is_in_doubt() {
    let code = |code| {
        response_with(
            200,
            &format!("<member><name>responseCode</name><value><i4>{code}</i4></value></member>"),
        )
    };
    let system = System::start(move |request| match () {
        () if request.body.contains("barred") => code(124),
        () if request.body.contains("echo") => {
            response_with(200, &format!("wrong login {}", request.header("authorization")))
        }
        () if request.body.contains("lost") => None,
        () => code(0),
    });
    let channel = recipe("### An XML charging call", "yaml").replace("http://ocs.example:10010", &system.url);
    let home = home(&channel, "{id: gift, to: ocs, done_when: taken, data: {amount: 500, note: t.note}}");
    fs::write(home.path().join("secrets/ocs"), "open-sesame\n").unwrap();
    let node = home.with_settings(&[("RAPPORT_LOG", "trace")]).start();

    assert_eq!(order(&node, "ann", "R&D", "done")["doubtful"], false);
    let request = system.request_with("<string>R&amp;D</string>");
    let login = BASE64_STANDARD.encode("rapport:open-sesame");
    assert_eq!(request.header("authorization"), format!("Basic {login}"));
    assert_eq!(request.header("x-rapport-signature"), "", "a password signs nothing");
    assert!(request.body.contains("<string>500</string>"), "{}", request.body);
    let time = request.body.split_once("<dateTime.iso8601>").unwrap().1.split_once('<').unwrap().0;
    assert_eq!(time.replace(|it: char| it.is_ascii_digit(), "0"), "00000000T00:00:00+0000");

    let barred = order(&node, "bob", "barred", "failed");
    assert!(
        barred["reason"].as_str().unwrap().ends_with("responseCode 124") && barred["doubtful"] == false,
        "{barred}"
    );
    let echoed = order(&node, "cat", "echo", "failed");
    assert!(echoed["reason"].as_str().unwrap().ends_with("does not match success"), "{echoed}");

    let lost = order(&node, "dan", "lost", "failed");
    assert_eq!((&lost["doubtful"], &lost["attempts"]), (&json!(true), &json!(1)));
    let listed = rapport(&["message", "unsent", "--server", node.server()]).assert_success().stdout;
    assert!(listed.contains("dan") && listed.contains("doubtful"), "{listed}");
    let path = format!("/v1/customers/dan/orders/{}", lost["order_id"].as_str().unwrap());
    assert_eq!(node.client().json("POST", &path, &json!({"state": "done"})).ok()["state"], "done");
    assert_eq!(unsent(&node, "dan"), Json::Null);
    assert_eq!(system.requests().len(), 4);
    assert!(!node.log().contains("open-sesame") && !node.log().contains(&login));
}

#[test]
fn the_policy_recipe_keeps_its_access_token_until_it_is_rejected() {
    let issued = AtomicUsize::new(0);
    let system = System::start(move |request| match (&*request.line, request.header("authorization")) {
        ("POST /token", _) => {
            let token = format!("token{}", issued.fetch_add(1, Ordering::Relaxed));
            response_with(200, &json!({"access_token": token, "expires_in": 3600}).to_string())
        }
        (_, "Bearer token0") if request.body.contains("late") => response_with(401, ""),
        _ => response_with(201, ""),
    });
    let channel = recipe("### A policy-control call", "yaml").replace("https://pcf.example", &system.url)
        + "    timeout: 2s\n    retry_first: 4s";
    let home = home(&channel, "{id: gift, to: pcf, done_when: taken, data: {policy: t.note, mb: 2048}}");
    fs::write(home.path().join("secrets/pcf"), "a:b").unwrap();
    let node = home.start();
    let first = order(&node, "ann", "video", "done");
    order(&node, "bob", "late", "done");
    let requests = system.requests();
    let login = format!("Basic {}", BASE64_STANDARD.encode("rapport:a%3Ab"));
    let shown: Vec<&str> = requests.iter().map(|request| request.header("authorization")).collect();
    assert_eq!(shown, [&*login, "Bearer token0", "Bearer token0", &*login, "Bearer token1"]);
    assert_eq!(requests[0].body, "grant_type=client_credentials&scope=provision");
    let id = first["order_id"].as_str().unwrap();
    assert_eq!(requests[1].line, format!("PUT /subscribers/%2B491701234567/passes/{id}"));
    assert_eq!(requests[1].body, r#"{"policy": "video", "quotaMb": 2048}"#);
}

#[test]
fn a_killed_node_repeats_no_attempt_in_flight_and_loses_no_queued_message() {
    let gate = Arc::new(RwLock::new(()));
    let closed = gate.write().unwrap();
    let shared = Arc::clone(&gate);
    let system = System::start(move |_| shared.read().ok().and(response_with(200, "")));
    let keys = "timeout: 4s, retry_first: 8s, retry_most: 8s, in_flight: 2, delivery: at_most_once";
    let home = home(&format!("  sms: {{kind: http, url: '{}', {keys}}}", system.url), "");
    let node = home.start();
    let customers = ["c0", "c1", "c2", "c3", "c4"];
    customers.iter().for_each(|customer| add(&node, customer, "+491701234567", "Hi"));
    let contacts = customers.map(|customer| deliver(&node, customer, "sms"));
    until("two attempts", || (system.requests().len() >= 2).then_some(()));
    node.kill();
    drop(closed);

    let node = home.start();
    for customer in &customers[..2] {
        until("the doubt", || (unsent(&node, customer)["code"] == "doubtful").then_some(()));
    }
    customers[2..].iter().for_each(|customer| contact_state(&node, customer, "sent"));
    let times_sent =
        |id: &String| system.requests().iter().filter(|it| it.header("idempotency-key") == id).count();
    assert_eq!(contacts.each_ref().map(times_sent), [1; 5]);

    let retry = |place: usize| {
        rapport(&["message", "retry", customers[place], &contacts[place], "--server", node.server()])
    };
    assert_ne!(retry(0).exit_code, 0);
    for (place, response) in ["failed", "delivered"].into_iter().enumerate() {
        node.client()
            .respond(customers[place], &json!({"contact_id": contacts[place], "response": response}))
            .ok();
    }
    assert_eq!(unsent(&node, "c1"), Json::Null);
    retry(0).assert_success();
    until("the new message", || (system.requests().len() == 6).then_some(()));
}

#[test]
fn callbacks_are_read_through_the_mapping_and_acknowledged_as_the_gateway_expects() {
    let calls = AtomicUsize::new(0);
    let system = System::start(move |_| match calls.fetch_add(1, Ordering::Relaxed) {
        0 => response_with(200, "Error \"throttled\""),
        _ => response_with(200, "Success \"07033084\""),
    });
    let channel = format!(
        "  sms:\n    kind: http\n    to: t.msisdn\n    url: {}\n    retry: {{body_contains: throttled}}\n    \
         delivery: at_most_once\n    {}\n{}",
        system.url,
        HASTY.replace(", ", "\n    "),
        recipe("## Receipts and replies", "yaml")
    );
    let node = home(&channel, "").start();
    add(&node, "ann", "+491701234567", "Hi");
    deliver(&node, "ann", "sms");
    contact_state(&node, "ann", "sent");
    assert_eq!(system.requests().len(), 2);

    let token = gateway_token(&node);
    let login = format!("Basic {}", BASE64_STANDARD.encode(format!("any:{token}")));
    let call = |method, path: &str, header: (&str, &str), body: &str| {
        // Through a proxy, a request needs a token.
        let reply = node.client().send(method, path, &[("via", "1.1 proxy"), header], body.as_bytes());
        match reply.status {
            200 => String::from_utf8(reply.body).unwrap(),
            _ => reply.json()["code"].as_str().unwrap().to_owned(),
        }
    };
    let receipts = "/v1/channels/sms/receipts";
    let basic = ("authorization", &*login);
    let none = ("accept", "*/*");
    let delivered = format!("{receipts}?id=07033084&message_status=DELIVRD");
    assert_eq!(call("GET", &delivered, none, ""), "unauthorized");
    assert_eq!(call("GET", &format!("{delivered}&access_token=wrong"), none, ""), "unauthorized");
    let with_token = format!("{delivered}&access_token={token}");
    assert_eq!(call("GET", &with_token, ("sec-fetch-site", "cross-site"), ""), "forbidden");
    assert_eq!(call("POST", "/v1/replies", basic, "{}"), "unauthorized", "other routes need the header");
    assert_eq!(call("POST", "/v1/channels/app/receipts", basic, ""), "no_mapping");
    assert_eq!(call("POST", receipts, basic, "id=07033084"), "bad_request");
    assert_eq!(call("POST", receipts, basic, "id=other&message_status=DELIVRD"), "unknown_contact");
    assert_eq!(call("POST", receipts, basic, "id=07033084&message_status=ENROUTE"), "ACK/Jasmin");
    contact_state(&node, "ann", "sent");
    (0..2).for_each(|_| assert_eq!(call("GET", &with_token, none, ""), "ACK/Jasmin"));
    contact_state(&node, "ann", "delivered");

    let stop = r#"{"from": 491701234567, "content": "STOP", "id": "r1"}"#;
    assert_eq!(call("POST", "/v1/channels/sms/replies", basic, stop), "ACK/Jasmin");
    assert!(node.client().get("/v1/customers/ann/consents").ok().to_string().contains("withdrawn"));
}

#[test]
fn a_webhook_has_a_standard_signature_for_each_key_in_rotation() {
    let sign = |key: &str, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes())
    };
    let standard = |key: &str, text: &str| format!("v1,{}", BASE64_STANDARD.encode(sign(key, text)));
    // As the Python package `standardwebhooks` signs it.
    assert_eq!(
        standard("plain secret", "c-1.1930910400.{}"),
        "v1,tOTX7AMlfUTXXL0NJk4PN44N/nws6MJXPJrPcmXWH3c="
    );
    let system = System::start(|_| response_with(204, ""));
    let home = home(&format!("  sms: {{kind: webhook, url: '{}'}}", system.url), "");
    let node = home.start();
    let [new, old] = ["new key", "old key"].map(|key| format!("whsec_{}", BASE64_STANDARD.encode(key)));
    for (customer, secret, keys, own_key) in [
        ("ann", "plain secret".to_owned(), &["plain secret"][..], "plain secret"),
        ("bob", old.clone(), &["old key"][..], &*old),
        ("cat", format!("{new}\n{old}\n"), &["new key", "old key"][..], &*new),
    ] {
        fs::write(home.path().join("secrets/sms"), secret).unwrap();
        add(&node, customer, "+491701234567", "Hi");
        let contact_id = deliver(&node, customer, "sms");
        let request = system.request_with(&contact_id);
        assert_eq!(request.header("webhook-id"), contact_id);
        let signed = format!("{contact_id}.{}.{}", request.header("webhook-timestamp"), request.body);
        let expected: Vec<String> = keys.iter().map(|key| standard(key, &signed)).collect();
        assert_eq!(request.header("webhook-signature"), expected.join(" "));
        let own = sign(own_key, &format!("{}.{}", request.header("x-rapport-time"), request.body));
        assert_eq!(request.header("x-rapport-signature"), format!("v1={}", hex::encode(own)));
    }
}

#[test]
fn attempts_in_flight_occupy_no_threads() {
    tests::needs!("/proc");
    let gate = Arc::new(RwLock::new(()));
    let _closed = gate.write().unwrap();
    let shared = Arc::clone(&gate);
    let system = System::start(move |_| shared.read().ok().and(None));
    let keys = "in_flight: 256, timeout: 60s, retry_first: 10m, retry_most: 10m";
    let node = home(&format!("  sms: {{kind: webhook, url: '{}', {keys}}}", system.url), "").start();
    let threads = || fs::read_dir(format!("/proc/{}/task", node.pid())).unwrap().count();
    let customers = crate::outbound::customer_ids(256);
    customers.iter().for_each(|customer| add(&node, customer, "+491701234567", "Hi"));
    let before = threads();
    customers.iter().for_each(|customer| drop(deliver(&node, customer, "sms")));
    until("all attempts", || (system.requests().len() == 256).then_some(()));
    assert!(threads() < before + 16, "{before} threads became {}", threads());
}

#[test]
fn a_message_with_its_receipt_takes_four_requests_to_the_customer_and_timer_tables() {
    tests::needs!("cql");
    let system = System::start(|_| response_with(200, ""));
    let (server, keyspace) = crate::scylla::keyspace();
    let store = crate::scylla::on_keyspace(&server, &keyspace);
    let channel = format!("  sms: {{kind: webhook, url: '{}', timeout: 5s, retry_first: 10s}}", system.url);
    // The calibration check reads a bounded sample of decisions, which here would be nearly all of them.
    let home = home(&format!("{channel}\nlearning: {{enabled: false}}"), "");
    let home = home.with_settings(&store).with_settings(&[("RAPPORT_SHARD_COUNT", "4")]);
    let node = home.start();
    let customers = crate::outbound::customer_ids(40);
    let sum = |name: &str, labels: &[&str]| -> f64 {
        let metrics = String::from_utf8(node.client().get("/metrics").body).unwrap();
        let lines = metrics
            .lines()
            .filter(|line| line.starts_with(name) && labels.iter().any(|it| line.contains(it)));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    };
    let requests = || sum("storage_cql_requests_total", &["table=\"customers\"", "table=\"due"]);
    customers.iter().for_each(|customer| add(&node, customer, "+491701234567", "Hi"));
    let before = requests();
    for customer in &customers {
        let contact_id = deliver(&node, customer, "sms");
        contact_state(&node, customer, "sent");
        node.client().respond(customer, &json!({"contact_id": contact_id, "response": "delivered"})).ok();
    }
    // The retry timers would have fired by now.
    std::thread::sleep(std::time::Duration::from_secs(14));
    let per_message = (requests() - before) / 40.0;
    println!("requests for each message: {per_message}");
    assert!((4.0..=4.5).contains(&per_message), "{per_message}");
}

#[test]
fn a_traceparent_is_logged_returned_and_passed_on() {
    let system = System::start(|_| response_with(200, ""));
    let node = home(&format!("  sms: {{kind: webhook, url: '{}'}}", system.url), "").start();
    add(&node, "ann", "+491701234567", "Hello");
    let trace_id = "5e".repeat(16);
    let parent = format!("00-{trace_id}-{}-01", "7f".repeat(8));
    let request = json!({"channel": "sms", "direction": "outbound", "deliver": true}).to_string();
    let state = format!("a=1, long={}, b=2", "x".repeat(600));
    let headers = [("content-type", "application/json"), ("traceparent", &*parent), ("tracestate", &*state)];
    let reply = node.client().send("POST", "/v1/customers/ann/decisions", &headers, request.as_bytes());
    assert_eq!(reply.header("traceparent"), parent);
    assert_eq!(system.request_with("Hello").header("traceparent"), parent);
    assert_eq!(system.request_with("Hello").header("tracestate"), "a=1,b=2");
    until("the request to be logged", || node.log().contains(&trace_id).then_some(()));
}
