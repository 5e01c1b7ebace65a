//! The Segment routes on a node with tokens: where the key may stand, odd calls, names and values, and consents.

use crate::client::{RawClient, Reply};
use base64::prelude::{BASE64_STANDARD, Engine};
use node::{AccessMode, BackgroundNode};
use serde_json::{Value as Json, json};
use std::io::Write;
use tempfile::TempDir;
use tests::harness::wait_until;

pub const ADMIN: &str = "the-admins-own-secret-of-this-test";

const PLAYBOOK: &str = r#"
tags:
  - {id: first_name, type: string}
  - {id: plan, type: enum, values: [prepaid, postpaid]}
  - {id: income, type: int, private: true}
  - {id: city, type: string}
  - {id: postal_code, type: string}
  - {id: company_name, type: string}
  - {id: name, type: string}
  - {id: birthday, type: time}
  - {id: newsletter_topic, type: string}
  - {id: group_id, type: string}
  - {id: spent, type: number}
  - {id: last_order, type: string}
  - {id: delivery, type: time}
  - {id: last_page, type: string}
  - {id: views, type: int}
aliases: [{kind: email}]
events:
  - type: order_completed
    data: {order_total: number, order_id: "string?", delivery_date: "time?", coupon.value: "number?"}
    updates:
      - {tag: spent, add: data.order_total}
      - {tag: last_order, set: data.order_id}
      - {tag: delivery, set: data.delivery_date}
  - {type: page, data: {name: string}, updates: [{tag: last_page, set: data.name}]}
  - {type: shop.viewed, updates: [{tag: views, count: true}]}
web: {events: [shop.viewed], tags: [newsletter_topic, first_name]}
offers:
  - id: more
    value: {clv: 1}
    channels: [sms, app]
    content:
      sms: {text: "Hi {{ t.first_name | 'you' }} https://shop.example/more or https://shop.example/t/{{ t.newsletter_topic | 'all' }}"}
channels: {sms: {kind: file, path: sms.ndjson}, app: {kind: inbound}}
"#;

/// A node that asks for tokens, and an `ingest` token of it.
pub struct IngestNode {
    pub dir: TempDir,
    node: BackgroundNode,
    pub client: RawClient,
    pub key: String,
}

impl IngestNode {
    pub fn start() -> IngestNode {
        let dir = tempfile::tempdir().unwrap();
        let playbook = dir.path().join("playbook");
        let token = dir.path().join("admin-token");
        std::fs::create_dir_all(&playbook).unwrap();
        std::fs::write(playbook.join("all.yaml"), PLAYBOOK).unwrap();
        std::fs::write(&token, ADMIN).unwrap();
        let (node, client) = crate::start(dir.path(), |options| {
            options.playbook_dir = Some(playbook);
            options.admin_token_file = Some(token);
            options.access = AccessMode::Tokens;
            options.web_origins = "https://shop.example".into();
            options.links_url = Some("https://go.example".into());
        });
        let site = IngestNode { dir, node, client, key: String::new() };
        IngestNode { key: site.token("ingest")["token"].as_str().unwrap().to_owned(), ..site }
    }

    pub fn stop(self) {
        self.node.stop().unwrap();
    }

    pub fn token(&self, role: &str) -> Json {
        self.admin("POST", "/v1/access/tokens", &json!({"name": "shop", "role": role}))
    }

    pub fn call_with_token(&self, token: &str, method: &str, path: &str, body: &Json) -> Reply {
        let bearer = format!("Bearer {token}");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("content-type", "application/json"), ("authorization", &*bearer)];
        self.client.send(method, path, &headers, body.as_bytes())
    }

    pub fn admin(&self, method: &str, path: &str, body: &Json) -> Json {
        let reply = self.call_with_token(ADMIN, method, path, body);
        assert_eq!(reply.status, 200, "{path}: {}", String::from_utf8_lossy(&reply.body));
        reply.json()
    }

    /// Sends a batch with the `ingest` token, and returns the codes of its rejected calls.
    pub fn send(&self, calls: &Json) -> Vec<String> {
        self.send_as(&self.key, calls)
    }

    pub fn send_as(&self, key: &str, calls: &Json) -> Vec<String> {
        let reply = self.client.json("POST", "/segment/v1/batch", &json!({"batch": calls, "writeKey": key}));
        assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body));
        let code = |call: &Json| call["code"].as_str().unwrap().to_owned();
        reply.json()["rejected"].as_array().unwrap().iter().map(code).collect()
    }

    pub fn view(&self, customer: &str) -> Json {
        self.call_with_token(ADMIN, "GET", &format!("/v1/customers/{customer}"), &Json::Null).json()
    }

    pub fn value(&self, customer: &str, tag: &str) -> Json {
        self.view(customer)["tags"][tag]["value"].clone()
    }

    pub fn set_tags(&self, customer: &str, tags: &Json) {
        self.admin(
            "PATCH",
            &format!("/v1/customers/{customer}/tags"),
            &json!({"source": "crm", "set": tags}),
        );
    }

    pub fn consent(&self, customer: &str, purpose: &str, state: &str) {
        let record = json!([{"purpose": purpose, "channel": "any", "state": state, "source": "crm"}]);
        self.admin("PUT", &format!("/v1/customers/{customer}/consents"), &record);
    }

    /// Whether a decision would offer marketing.
    pub fn gets_marketing(&self, customer: &str, channel: &str) -> bool {
        let request = json!({"channel": channel, "look": true});
        let decision = self.admin("POST", &format!("/v1/customers/{customer}/decisions"), &request);
        decision["items"][0]["offer"] == "more"
    }

    /// How many calls the recent events count as refused with this code.
    pub fn refused(&self, code: &str) -> u64 {
        self.admin("GET", "/v1/events/recent", &Json::Null)["refused"][code].as_u64().unwrap_or(0)
    }

    pub fn metric(&self, name: &str) -> u64 {
        let text = self.client.metrics_with(&[("authorization", &format!("Bearer {ADMIN}"))]);
        text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap_or(0)
    }
}

pub fn with_consent(mut call: Json, categories: &Json) -> Json {
    call["context"]["consent"] = json!({"categoryPreferences": categories});
    call
}

#[test]
fn key_is_accepted_in_the_header_body_or_path() {
    let site = IngestNode::start();
    let order = |id: &str, key: Option<&str>| {
        let call = json!({"type": "track", "userId": "ann", "messageId": id, "event": "Shop Viewed"});
        json!({"batch": [call], "writeKey": key}).to_string().into_bytes()
    };
    let post = |path: &str, headers: &[(&str, &str)], body: &[u8]| {
        site.client.send("POST", path, headers, body).status
    };
    let reader = site.token("reader");
    let keys = [(&*site.key, 200), ("rapport_made_up", 401), (reader["token"].as_str().unwrap(), 403)];
    for (key, status) in keys {
        let id = |place: &str| format!("{place}-{status}");
        let basic = format!("Basic {}", BASE64_STANDARD.encode(format!("{key}:")));
        assert_eq!(
            post("/segment/v1/batch", &[("authorization", &basic)], &order(&id("header"), None)),
            status
        );
        assert_eq!(post(&format!("/segment/{key}/v1/b"), &[], &order(&id("path"), None)), status);
        assert_eq!(post("/segment/v1/batch", &[], &order(&id("body"), Some(key))), status);
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(&order(&id("gzip"), Some(key))).unwrap();
        assert_eq!(
            post("/segment/v1/batch", &[("content-encoding", "gzip")], &gzip.finish().unwrap()),
            status
        );
    }
    let single = json!({"userId": "ann", "event": "Shop Viewed", "writeKey": site.key});
    assert_eq!(site.client.json("POST", "/segment/v1/track", &single).status, 200);
    assert_eq!(post("/segment/v1/batch", &[], &order("none", None)), 401);
    assert_eq!(site.client.json("POST", "/v1/events", &single).status, 401, "only here a body holds a key");
    assert_eq!(site.value("ann", "views"), 5);
    site.stop();
}

#[test]
fn an_odd_call_is_read_or_dropped_and_never_fails_its_batch() {
    tests::isolate!();
    const REJECTED: &str = "node_segment_calls_total{outcome=\"rejected\"}";
    let site = IngestNode::start();
    let before = site.metric(REJECTED);
    let calls: [(&str, Option<&str>); 14] = [
        (r#"{"type": "page", "userId": "a", "name": 404}"#, None),
        (r#"{"type": "identify", "userId": "b", "traits": {"city": "Bonn"}, "timestamp": 1772355600}"#, None),
        (
            r#"{"type": "identify", "userId": "c", "traits": {"first_name": "Ann \ud83d", "city": "\ud83d\ude42"}}"#,
            None,
        ),
        (r#"{"type": "identify", "userId": "d", "traits": {"spent": 3, "name": "NaN \" NaN"}}"#, None),
        (
            r#"{"type": "identify", "userId": "d", "traits": {"spent": NaN, "x": [-Infinity, 1e999], "city": "Ulm"}}"#,
            None,
        ),
        (
            r#"{"type": "track", "userId": 7.0, "messageId": 5, "event": "Shop Viewed", "properties": [], "context": 1}"#,
            None,
        ),
        (r#"{"type": "page", "userId": "e", "name": "a", "name": "b", "timestamp": {}}"#, None),
        (
            r#"{"type": "track", "userId": "a", "event": "Order Completed", "properties": {"orderTotal": NaN}}"#,
            Some("bad_event_data"),
        ),
        (r#"{"type": "track", "userId": "a"}"#, Some("bad_event")),
        (r#"{"type": "page", "userId": ["a"]}"#, Some("bad_customer_id")),
        (r#"{"type": "page", "userId": "a\ud83d"}"#, Some("bad_customer_id")),
        (r#"{"type": "delete", "userId": "a"}"#, Some("bad_request")),
        ("null", Some("bad_request")),
        ("[1]", Some("bad_request")),
    ];
    // The numeric timestamp is a minute before `sentAt`.
    let batch = calls.map(|(call, _)| call).join(",");
    let body = format!(r#"{{"batch": [{batch}], "sentAt": 1772355660000, "writeKey": "{}"}}"#, site.key);
    let reply = site.client.send("POST", "/segment/v1/batch", &[], body.as_bytes());
    assert_eq!(reply.status, 200, "{}", String::from_utf8_lossy(&reply.body));
    let answer = reply.json();
    let rejected =
        answer["rejected"].as_array().unwrap().iter().map(|call| json!([call["index"], call["code"]]));
    let expected = calls.iter().enumerate().filter_map(|(index, (_, code))| Some(json!([index, (*code)?])));
    assert_eq!(rejected.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    for (customer, tag, expected) in [
        ("a", "last_page", json!("404")),
        ("b", "city", json!("Bonn")),
        ("c", "first_name", json!("Ann \u{fffd}")),
        ("c", "city", json!("🙂")),
        ("d", "spent", json!(3.0)),
        ("d", "name", json!("NaN \" NaN")),
        ("d", "city", json!("Ulm")),
        ("7", "views", json!(1)),
        ("e", "last_page", json!("b")),
    ] {
        assert_eq!(site.value(customer, tag), expected, "{customer} {tag}");
    }
    let as_of = |customer: &str| {
        playbook::Timestamp::parse(site.view(customer)["tags"]["city"]["as_of"].as_str().unwrap()).unwrap()
    };
    assert_eq!(as_of("c").since_ms(as_of("b")), 60_000);
    let codes = ["bad_event_data", "bad_event", "bad_customer_id", "bad_request"];
    assert_eq!(codes.map(|code| site.refused(code)), [1, 1, 2, 3]);
    assert!(site.metric(REJECTED) >= before + 7);
    for (body, code) in [("[", "bad_json"), ("{}", "bad_request"), (r#"{"batch": 1}"#, "bad_request")] {
        let reply =
            site.client.send("POST", &format!("/segment/{}/v1/batch", site.key), &[], body.as_bytes());
        assert_eq!((reply.status, &reply.json()["code"]), (400, &json!(code)), "{body}");
    }
    site.stop();
}

#[test]
fn traits_and_properties_arrive_as_applications_write_them() {
    let site = IngestNode::start();
    let traits = json!({
        "firstName": "Ann", "Plan": "POSTPAID", "birthday": "1990-05-17", "income": "4200", "company": {"name": "Acme"},
        "address": {"city": "Bonn", "postalCode": 53111},
    });
    let properties =
        json!({"Order Total": "12.5", "orderId": 77, "delivery-date": "2031-03-01", "coupon": {"value": 2}});
    let order = json!({"type": "track", "userId": "ann", "messageId": "o1", "event": "Order Completed", "properties": properties,
                       "context": {"traits": {"newsletterTopic": "sport"}}});
    let calls = json!([
        {"type": "identify", "userId": "ann", "traits": traits, "context": {"traits": {"first_name": "stale"}}},
        order, order,
        {"type": "group", "userId": "ann", "groupId": 9},
    ]);
    assert_eq!(site.send(&calls), [""; 0]);
    let expected = json!({
        "first_name": "Ann", "plan": "postpaid", "birthday": "1990-05-17T00:00:00Z", "income": 4200, "company_name": "Acme",
        "name": null, "city": "Bonn", "postal_code": "53111", "spent": 12.5, "last_order": "77",
        "delivery": "2031-03-01T00:00:00Z", "newsletter_topic": "sport", "group_id": "9",
    });
    for (tag, value) in expected.as_object().unwrap() {
        assert_eq!(site.value("ann", tag), *value, "{tag}");
    }

    let identify = |traits: Json| json!({"type": "identify", "userId": "bob", "traits": traits});
    let calls = json!([
        identify(json!({"city": "Ulm", "name": "Bob"})),
        identify(json!({"address": {"city": null}, "name": null, "plan": "gold"})),
        identify(json!({"name": "Robert"})),
    ]);
    assert_eq!(site.send(&calls), ["bad_tag_value"]);
    assert_eq!((site.value("bob", "city"), site.value("bob", "name")), (Json::Null, json!("Robert")));
    site.stop();
}

#[test]
fn a_withdrawal_on_any_call_holds_and_a_repeated_grant_does_not_undo_it() {
    let site = IngestNode::start();
    let track = |user: &str, event: &str| json!({"type": "track", "userId": user, "event": event});
    let future =
        json!({"type": "page", "userId": "future", "name": "x", "timestamp": "2999-01-01T00:00:00Z"});
    let ancient = json!({"type": "identify", "userId": "ancient", "timestamp": "1970-01-01T00:00:00Z"});
    for (call, categories, expected) in [
        (track("undeclared", "Mouse Moved"), json!({"Marketing": false}), [false, false]),
        (json!({"type": "track", "userId": "broken"}), json!({"marketing": "false"}), [false, false]),
        (future, json!({"marketing": false}), [false, false]),
        (ancient, json!({"marketing": false}), [false, false]),
        (track("ads", "x"), json!({"Advertising": false}), [false, false]),
        (track("named", "x"), json!({"Advertising": false, "Marketing": true}), [true, true]),
        (track("cookies", "x"), json!({"Analytics": false, "Functional": false}), [true, true]),
        (track("channel", "x"), json!({"SMS Marketing": false}), [false, true]),
    ] {
        let user = call["userId"].as_str().unwrap().to_owned();
        site.consent(&user, "marketing", "granted");
        site.send(&json!([with_consent(call, &categories)]));
        assert_eq!(["sms", "app"].map(|channel| site.gets_marketing(&user, channel)), expected, "{user}");
    }

    let say = |event: &str, is_granted: bool| {
        let mut call = with_consent(track("ann", event), &json!({"Marketing": is_granted}));
        call["timestamp"] = json!("2999-01-01T00:00:00Z");
        assert_eq!(site.send(&json!([call])), [""; 0]);
        site.gets_marketing("ann", "sms")
    };
    let record_count =
        || site.admin("GET", "/v1/customers/ann/consents", &Json::Null)["history"].as_array().unwrap().len();
    assert!((0..3).all(|_| say("Shop Viewed", true)));
    assert!((0..3).all(|_| !say("Shop Viewed", false)));
    assert_eq!(record_count(), 2, "repeats are not recorded");
    assert!((0..3).all(|_| !say("Shop Viewed", true)), "another device still has the old choice");
    assert!(record_count() <= 3);
    wait_until("a new choice to count", || say("Segment Consent Preference Updated", true));
    site.stop();
}
