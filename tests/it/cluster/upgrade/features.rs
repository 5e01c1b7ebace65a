//! The features that wait for a cluster version. The drill checks that old and new nodes refuse each of them until the upgrade is
//! finalised, and that it works afterwards. Those of the previous release work throughout.

use crate::harness::{Client, Reply, until};
use crate::playbooks::active;
use playbook::base::version::ClusterVersion;
use serde_json::{Value as Json, json};

/// Add a row for each new feature, and delete it once its release is the previous one. After finalising they are used in this order, and
/// their changes accumulate.
const FEATURES: &[Feature] = &[
    Feature {
        since: ClusterVersion::V7,
        keyword: "period",
        request: |client| {
            let offer = json!({"price": 120, "period": "year", "value": {"clv": "c.monthly_price"}, "channels": ["desk"]});
            publish_item(client, "offers", "yearly", &offer)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "owns",
        request: |client| {
            publish_item(client, "tags", "present_plan", &json!({"type": "string", "owns": true}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "formula",
        request: |client| {
            publish_item(client, "tags", "this_hour", &json!({"type": "int", "formula": "hour(now())"}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "?",
        request: |client| {
            publish_item(client, "audiences", "chosen", &json!({"match": "1 < 2 ? true : false"}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "median",
        request: |client| publish_indicator(client, "usual_paid", "number", "median: 1, window: 9d"),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "quantity",
        request: |client| {
            let table = b"customer,product,at,quantity\nreturner,p0,2025-06-10,-1\n";
            client.send("POST", "/v1/imports/purchases", &[("content-type", "text/csv")], table)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "since",
        request: |client| {
            let event = "events: [{type: total.paid, updates: [{tag: total_paid, add: 1}]}]";
            publish_file(
                client,
                "total.yaml",
                &format!("tags: [{{id: total_paid, type: number, since: 2027-01-01}}]\n{event}"),
            )
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "history",
        request: |client| client.lines("/v1/imports/events?history=true", ""),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "daily",
        request: |client| {
            let text = "tags: [{id: drill_stage, type: enum, values: [active, dormant]}]
lifecycle: {tag: drill_stage, stages: [active, dormant], daily: '05:00'}";
            publish_file(client, "stages.yaml", text)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "on_stage",
        request: |client| publish_item(client, "outcomes", "lapsed", &json!({"on_stage": "dormant"})),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "specs",
        request: |client| {
            publish_item(client, "offers", "combo", &json!({"title": "Combo", "specs": {"mb": 500}}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "reward",
        request: |client| {
            let rule = json!({"event": "total.paid", "within": "3d", "reward": "2"});
            publish_item(client, "offers", "stretch", &json!({"title": "Stretch", "accepted_by": rule}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "predicts",
        request: |client| {
            let text = "tags: [{id: drill_risk, type: number}]\nmodels: [{id: drill_risk, predicts: lapsed}]";
            publish_file(client, "prediction.yaml", text)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "days",
        request: |client| publish_indicator(client, "paid_7d", "number", "sum: 1, days: 7"),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "most",
        request: |client| publish_indicator(client, "commonest", "int", "most: 1, window: 9d"),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "gap",
        request: |client| publish_indicator(client, "usual_gap", "number", "gap: true, window: 9d"),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "time",
        request: |client| publish_indicator(client, "first_at", "time", "min: event.time"),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "repeat_after",
        request: |client| {
            publish_item(
                client,
                "offers",
                "cake",
                &json!({"owner": "partner:cafe", "partner_pays": 1, "repeat_after": "30d"}),
            )
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "stage",
        request: |client| {
            let feed = json!({"kind": "file", "path": "moves.ndjson", "types": ["stage"]});
            publish_item(client, "feeds", "moves", &feed)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "ttl_minutes",
        request: |client| {
            let keys = json!({"body": "ttl={{ ttl_minutes }}", "headers": {"content-type": "text/plain"}});
            publish_http_channel(client, "expiring", keys)
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "validity",
        request: |client| publish_http_channel(client, "valid", json!({"validity": "2h"})),
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "retry",
        request: |client| {
            let receipts = json!({"address": "to", "status": "state", "statuses": {"busy": "retry"}});
            publish_http_channel(client, "retried", json!({"receipts": receipts}))
        },
    },
    Feature {
        since: ClusterVersion::V7,
        keyword: "dismissal",
        request: |client| {
            let dismissal = json!({"item": "offer/coupon//fell", "reason": "Known"});
            client.json("POST", "/v1/attention/dismissals", &dismissal)
        },
    },
    Feature {
        since: ClusterVersion::TEST,
        keyword: "test_release",
        request: |client| publish_file(client, "key.yaml", "test_release: 1"),
    },
    Feature {
        since: ClusterVersion::TEST,
        keyword: "test_release",
        request: |client| publish_item(client, "audiences", "function", &json!({"match": "test_release()"})),
    },
    Feature {
        since: ClusterVersion::TEST,
        keyword: "test_release",
        request: |client| {
            let run = json!({"run": "function", "channel": "sms", "segment": "!test_release()"});
            client.json("POST", "/v1/campaigns", &run)
        },
    },
    Feature {
        since: ClusterVersion::TEST,
        keyword: "test_release",
        request: |client| {
            let content = json!({"desk": {"title": "{{ t.age | test_release }}"}});
            let offer = json!({"value": {"clv": 1}, "channels": ["desk"], "content": content});
            publish_item(client, "offers", "filter", &offer)
        },
    },
    Feature {
        since: ClusterVersion::TEST,
        keyword: "test_release",
        request: |client| publish_item(client, "learning", "learning", &json!({"model": "test_release"})),
    },
];

struct Feature {
    since: ClusterVersion,
    /// A refusal must name this, even if the node's release lacks the feature.
    keyword: &'static str,
    /// Uses the feature.
    request: fn(&Client) -> Reply,
}

pub fn assert_refused_by_old_node(client: &Client, version: ClusterVersion) {
    assert_refused(client, version, &[]);
}

pub fn assert_refused_by_new_node(client: &Client, version: ClusterVersion) {
    assert_refused(
        client,
        version,
        &[&format!("needs cluster version {}", version.0), "rapport cluster finalize"],
    );
}

pub fn assert_accepted(client: &Client, version: ClusterVersion) {
    for feature in added_in(version) {
        let reply = (feature.request)(client);
        assert!(reply.status < 300, "{}: {reply}", feature.keyword);
    }
}

/// Uses features that both releases have. Each is begun through one node, and continued through the other.
pub fn assert_released_features_work(first: &Client, second: &Client, customer_prefix: &str) {
    complete_scan(first, second, "/v1/unsent/retries", &json!({"dry_run": true}));
    complete_scan(first, second, "/v1/journey-migrations", &json!({"journey": "removed", "rate": 100}));

    // Enough customers for each release to own some.
    let customers = Vec::from_iter((0..12).map(|n| format!("{customer_prefix}{n}")));
    let purchase = |customer| json!({"customer": customer, "product": "p0", "at": "2025-06-10T12:00:00Z"});
    let lines = String::from_iter(customers.iter().map(|customer| format!("{}\n", purchase(customer))));
    let send = |client: &Client, path: &str| {
        client.send("POST", path, &[("content-type", "application/x-ndjson")], lines.as_bytes()).ok()
    };
    for customer in &customers {
        first.grant(customer);
    }
    assert_eq!(send(first, "/v1/imports/purchases")["rejected_count"], 0);
    assert_eq!(send(second, "/v1/imports/purchases/remove")["removed"], customers.len());

    // The earlier release links a table's rows by their order, but rejects a line with one.
    let rows =
        String::from_iter(customers.iter().map(|customer| format!("{customer},p0,2025-06-10,A,failed\n")));
    let table = format!("customer,product,at,order,state\n{rows}");
    for client in [first, second] {
        let answer = client
            .send("POST", "/v1/imports/purchases", &[("content-type", "text/csv")], table.as_bytes())
            .ok();
        assert_eq!(answer["rejected_count"], 0, "{answer}");
    }
}

/// Starts a scan through one node, and waits until the other reports it as complete.
pub fn complete_scan(starter: &Client, watcher: &Client, path: &str, body: &Json) {
    let started = starter.json("POST", path, body).ok();
    let path = format!("{path}/{}", started["id"].as_str().expect("an id"));
    until(&format!("{path} to complete"), || (watcher.get(&path).ok()["state"] == "complete").then_some(()));
}

/// Publishes the active playbook with one more file.
pub fn publish_file(client: &Client, name: &str, text: &str) -> Reply {
    let mut files = client.get(&format!("/v1/playbooks/{}/files", active(client))).ok()["files"].take();
    files.as_array_mut().expect("a list").push(json!({"name": name, "text": text}));
    client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true}))
}

/// Publishes an order with `on_done`.
pub fn add_confirmation(client: &Client, order: &str) -> Reply {
    let confirmation = json!({"channel": "courier", "content": {"text": "It is done"}});
    // The defaults of the edition in which an earlier release may have stored the order.
    let item =
        json!({"to": "fulfilment", "recheck": false, "release_on_failure": false, "on_done": confirmation});
    publish_item(client, "orders", order, &item)
}

/// Publishes a tag, and an event that updates it.
fn publish_indicator(client: &Client, tag: &str, kind: &str, update: &str) -> Reply {
    let text = format!(
        "tags: [{{id: {tag}, type: {kind}}}]\nevents: [{{type: {tag}.seen, updates: [{{tag: {tag}, {update}}}]}}]"
    );
    publish_file(client, &format!("{tag}.yaml"), &text)
}

/// Adds these keys to a channel that no offer uses.
fn publish_http_channel(client: &Client, id: &str, mut keys: Json) -> Reply {
    for (key, value) in [("kind", "http"), ("url", "http://127.0.0.1:9/send"), ("to", "t.mobile")] {
        keys[key] = json!(value);
    }
    let mut channels = client.get("/v1/playbooks/active/items/channels/channels").ok()["item"].take();
    channels[id] = keys;
    publish_item(client, "channels", "channels", &channels)
}

fn publish_item(client: &Client, section: &str, id: &str, item: &Json) -> Reply {
    let edit = json!({"section": section, "id": id, "action": "replace", "item": item});
    client.json("POST", "/v1/playbooks/edits", &json!({"edits": [edit], "activate": true}))
}

fn assert_refused(client: &Client, version: ClusterVersion, phrases: &[&str]) {
    let playbooks = || client.get("/v1/playbooks").ok();
    let before = playbooks();
    for feature in added_in(version) {
        let reply = (feature.request)(client);
        assert!((400..500).contains(&reply.status), "{}: {reply}", feature.keyword);
        for phrase in phrases.iter().chain([&feature.keyword]) {
            assert!(String::from_utf8_lossy(&reply.body).contains(phrase), "expected {phrase:?} in {reply}");
        }
    }
    assert_eq!(playbooks(), before, "a refused playbook was stored");
}

fn added_in(version: ClusterVersion) -> impl Iterator<Item = &'static Feature> {
    FEATURES.iter().filter(move |feature| feature.since == version)
}
