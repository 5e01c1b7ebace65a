//! The TM Forum's resources as rows of their customers: what they mean for ownership and caps, what they cost, and the upgrade.

mod model;
mod stored;

use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use node::{NodeOptions, TestClock};
use node_api::url::encode;
use playbook::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use storage::{Faulty, Memory};
use tests::harness::wait_until;

const PRODUCTS: &str = "/tmf-api/productInventory/v4/product";
const CUSTOMERS: &str = "/tmf-api/customerManagement/v4/customer";
const MESSAGES: &str = "/tmf-api/communicationManagement/v4/communicationMessage";
const PROFILES: &str = "/tmf-api/privacyManagement/v4/partyPrivacyProfile";
const RECOMMENDATIONS: &str = "/tmf-api/recommendationManagement/v4/queryProductRecommendation";
const START: &str = "2031-03-10T12:00:00Z";

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
aliases: [{kind: phone, country: DE}, {kind: email}]
tags: [{id: age, type: int}, {id: msisdn, type: string}]
events:
  - type: tmf637.product
    data: {offer: string, status: string}
    updates:
      - {own: data.offer, when: "data.status in ['active', 'suspended']"}
      - {disown: data.offer, when: "data.status in ['pendingActive', 'terminated', 'cancelled']"}
offers: [{id: notice, purpose: service, kind: service, value: {clv: 1}, content: {sms: {text: Hi}}}]
caps: [{id: month, match: "c.purpose == 'marketing'", limit: 100, window: {rolling: 30d}}]
channels: {app: {kind: inbound}, sms: {kind: file, path: sms.ndjson, to: t.msisdn}}
"#;

struct TmfFixture {
    client: RawClient,
    clock: TestClock,
    store: Arc<Faulty>,
    _cluster: TestCluster,
    _dir: tempfile::TempDir,
}

impl TmfFixture {
    fn start() -> TmfFixture {
        TmfFixture::start_on(Memory::default())
    }

    fn start_on(store: Memory) -> TmfFixture {
        let options = NodeOptions { shard_count: 4, ..test_options() };
        let site =
            Site::new(Timestamp::parse(START).unwrap(), options).with_playbook(PLAYBOOK).with_store(store);
        let cluster = site.start(1);
        let client = RawClient(cluster.nodes[0].address());
        wait_until("the node is ready", || client.get("/readyz").status == 200);
        TmfFixture { client, clock: site.clock, store: site.store, _cluster: cluster, _dir: site.dir }
    }

    /// A request that has to succeed.
    #[track_caller]
    fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let reply = match method {
            "GET" | "DELETE" => self.client.send(method, path, &[], b""),
            _ => self.client.json(method, path, body),
        };
        assert!(reply.status < 300, "{method} {path} {body}: {}", String::from_utf8_lossy(&reply.body));
        if reply.body.is_empty() { Json::Null } else { reply.json() }
    }

    #[track_caller]
    fn get(&self, path: &str) -> Json {
        self.call("GET", path, &Json::Null)
    }

    fn view(&self, customer: &str) -> Json {
        self.get(&path("/v1/customers", customer))
    }

    fn tag(&self, customer: &str, set: &Json) {
        self.call(
            "PATCH",
            &(path("/v1/customers", customer) + "/tags"),
            &json!({"source": "crm", "set": set}),
        );
    }

    /// Sends an event to the listener of a collection.
    #[track_caller]
    fn notify(&self, collection: &str, change: &str, (id, at): (&str, Timestamp), resource: &Json) {
        let (api, kind) = collection.rsplit_once('/').unwrap();
        let event = json!({"eventId": id, "eventTime": at.to_string(), "event": {(kind): resource}});
        self.call("POST", &format!("{api}/listener/{kind}{change}Event"), &event);
    }

    fn now(&self) -> Timestamp {
        self.clock.clock()()
    }

    /// The ids in a list, sorted.
    fn listed(&self, collection: &str, attribute: &str, value: &str) -> Vec<String> {
        let list = self.get(&format!("{collection}?{attribute}={}", encode(value)));
        let mut ids: Vec<String> =
            list.as_array().unwrap().iter().map(|resource| resource["id"].as_str().unwrap().into()).collect();
        ids.sort();
        ids
    }
}

fn path(collection: &str, id: &str) -> String {
    format!("{collection}/{}", encode(id))
}

fn product(id: &str, customer: &str, offering: &str, status: &str) -> Json {
    json!({"id": id, "status": status, "productOffering": {"id": offering}, "relatedParty": [{"id": customer, "role": "Customer"}]})
}

fn message(text: &str, receivers: &Json) -> Json {
    json!({"content": text, "messageType": "SMS", "sender": {"id": "tool"}, "receiver": receivers})
}

#[test]
fn a_product_is_found_after_two_thousand_others() {
    let site = TmfFixture::start();
    site.call("POST", PRODUCTS, &product("first", "ann", "data", "active"));
    for batch in 0..4 {
        let others = (0..500).map(|n| json!({"id": format!("p{batch}-{n}"), "status": "active"}));
        site.notify(PRODUCTS, "Batch", (&format!("b{batch}"), site.now()), &others.collect());
    }
    let latest = site.listed(PRODUCTS, "status", "active");
    assert!(latest.len() == 1_000 && latest.contains(&"p3-499".to_owned()), "{}", latest.len());
    site.notify(
        PRODUCTS,
        "StateChange",
        ("end", site.now()),
        &json!({"id": "first", "status": "terminated"}),
    );
    assert_eq!(site.view("ann")["products"], json!([]));
    assert_eq!(site.listed(PRODUCTS, "relatedParty.id", "ann"), ["first"]);
}

#[test]
fn products_without_an_id_are_distinguished_by_content() {
    let site = TmfFixture::start();
    let post = |serial: &str, status: &str| {
        let mut sim = product("", "ann", "data", status);
        sim.as_object_mut().unwrap().remove("id");
        sim["productSerialNumber"] = json!(serial);
        site.call("POST", PRODUCTS, &sim)["id"].clone()
    };
    let first = post("1", "active");
    let second = post("2", "active");
    assert_ne!(first, second);
    assert_eq!((post("1", "active"), post("1", "terminated")), (first.clone(), first));
    assert_eq!(site.listed(PRODUCTS, "relatedParty.id", "ann").len(), 2);
    assert_eq!(site.get(&path(PRODUCTS, "ann.data"))["id"], second);
    assert_eq!(site.view("ann")["products"], json!(["data"]));
    let ending =
        json!({"status": "terminated", "productOffering": {"id": "data"}, "relatedParty": [{"id": "ann"}]});
    assert_eq!(site.call("POST", PRODUCTS, &ending)["id"], second);
    assert_eq!(site.view("ann")["products"], json!([]));
}

#[test]
fn a_change_of_status_that_overtakes_the_creation_counts() {
    let site = TmfFixture::start();
    site.notify(PRODUCTS, "StateChange", ("2", site.now()), &json!({"id": "p", "status": "active"}));
    site.notify(
        PRODUCTS,
        "Create",
        ("1", site.now().plus_ms(-1_000)),
        &product("p", "ann", "data", "pendingActive"),
    );
    assert_eq!(site.view("ann")["products"], json!(["data"]));
}

#[test]
fn products_that_end_at_the_same_time_disown_their_offering() {
    let site = TmfFixture::start();
    let post = |n: usize, status: &str| {
        site.call("POST", PRODUCTS, &product(&format!("p{n}"), "ann", "data", status))
    };
    for _ in 0..5 {
        (0..4).for_each(|n| drop(post(n, "active")));
        std::thread::scope(|scope| {
            for n in 0..4 {
                scope.spawn(move || post(n, "terminated"));
            }
        });
        assert_eq!(site.view("ann")["products"], json!([]));
    }
}

#[test]
fn products_follow_a_merge_and_stay_when_the_merged_id_is_retired() {
    let site = TmfFixture::start();
    site.call("POST", PRODUCTS, &product("p1", "ann", "data", "active"));
    site.call("POST", PRODUCTS, &product("p2", "line", "data", "active"));
    site.call("POST", CUSTOMERS, &json!({"name": "Line", "engagedParty": {"id": "line"}}));
    site.call("POST", "/v1/customers/ann/merge", &json!({"from": "line", "merge_id": "m"}));
    assert_eq!(site.listed(PRODUCTS, "relatedParty.id", "ann"), ["p1", "p2"]);
    assert_eq!(site.get(&path(CUSTOMERS, "ann"))["name"], "Line");
    site.call("DELETE", &path(PRODUCTS, "p1"), &Json::Null);
    assert_eq!(site.view("ann")["products"], json!(["data"]));

    site.call("POST", "/v1/customers/ann/aliases/line/retire", &json!({}));
    assert_eq!(site.client.get(&path(CUSTOMERS, "line")).status, 404, "the id's next owner");
    assert_eq!(site.listed(PRODUCTS, "relatedParty.id", "ann"), ["p2"]);
    site.notify(PRODUCTS, "StateChange", ("end", site.now()), &json!({"id": "p2", "status": "terminated"}));
    assert_eq!(site.view("ann")["products"], json!([]));
}

#[test]
fn a_message_to_a_number_counts_once_for_the_customer_last_sent_to() {
    let site = TmfFixture::start();
    site.tag("ann", &json!({"msisdn": "+491701234567"}));
    site.call(
        "POST",
        "/v1/customers/ann/decisions",
        &json!({"channel": "sms", "direction": "outbound", "deliver": true}),
    );
    wait_until("the message has left", || site.view("ann")["outbox"]["waiting"] == json!([]));
    let mut sent = message("Sale", &json!([{"phoneNumber": "0170 1234567"}]));
    sent["state"] = json!("initial");
    let id = site.call("POST", MESSAGES, &sent)["id"].clone();
    site.clock.advance(Duration::from_secs(60));
    (sent["state"], sent["sendTime"]) = (json!("completed"), json!(site.now().to_string()));
    for _ in 0..2 {
        assert_eq!(site.call("POST", MESSAGES, &sent)["id"], id);
    }
    let mut echoed = site.get(&path(MESSAGES, id.as_str().unwrap()));
    assert_eq!(site.call("POST", MESSAGES, &echoed)["id"], id);
    assert_eq!(site.view("ann")["caps"][0]["used"], 1);
    assert!(
        site.listed(MESSAGES, "receiver.phoneNumber", "+491701234567").contains(&id.as_str().unwrap().into())
    );
    (echoed["id"], echoed["sendTime"]) = (Json::Null, json!(site.now().plus_ms(-1).to_string()));
    site.call("POST", MESSAGES, &echoed);
    assert_eq!(site.view("ann")["caps"][0]["used"], 2, "the same text at another time");
}
