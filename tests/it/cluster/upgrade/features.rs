//! The features that wait for a cluster version. The drill checks that old and new nodes refuse each of them until the upgrade is
//! finalised, and that it works afterwards.

use crate::harness::{Client, Reply};
use crate::playbooks::active;
use playbook::base::version::ClusterVersion;
use serde_json::{Value as Json, json};

/// For playbooks that are never activated.
const KAFKA: &str = "kind: kafka, brokers: '127.0.0.1:9', topic: a";
const OAUTH: &str = "auth: {kind: oauth2, token_url: 'http://127.0.0.1:9/token', client_id: a}";

/// Add a row for each new feature, and delete it once its release is the previous one. After finalising they are used in this order, and
/// their changes accumulate.
const FEATURES: &[Feature] = &[
    Feature {
        since: ClusterVersion::V3,
        keyword: "purchases",
        request: |client| {
            let table = b"customer,product,at\nbuyer,router,2020-01-01\n";
            client.send("POST", "/v1/imports/purchases", &[("content-type", "text/csv")], table)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "bought",
        request: |client| {
            let affinity = json!([{"bought": "router", "weight": 1}]);
            let offer =
                json!({"value": {"clv": 1}, "requires": ["router"], "learn": false, "affinity": affinity});
            publish_item(client, "offers", "mesh", &offer)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "history",
        request: |client| {
            let learn = || client.json("POST", "/v1/learning/history", &json!({"dry_run": true}));
            let reply = learn();
            if !reply.to_string().contains("learning_disabled") {
                return reply;
            }

            // The version is checked first, so the playbook changes only after finalising.
            publish_item(client, "learning", "learning", &json!({})).ok();
            learn()
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "on_done",
        request: |client| add_confirmation(client, "bundle"),
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "on_failed",
        request: |client| {
            let apology = json!({"channel": "courier", "content": {"text": "It has failed"}});
            let offer =
                json!({"value": {"clv": 1}, "journey_only": true, "order": "bundle", "on_failed": apology});
            publish_item(client, "offers", "bundle", &offer)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "wait_in_doubt",
        request: |client| {
            let step = json!({"id": "book", "order": "bundle", "wait_in_doubt": true, "then": "end"});
            let journey = json!({"entry": {"when": "t.mobile == 'none'"}, "steps": [step]});
            publish_item(client, "journeys", "bundle", &journey)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "answers",
        request: |client| {
            let message =
                json!({"channel": "sms", "purpose": "service", "content": {"text": "Reply CANCEL"}});
            let answers = json!([{"words": ["cancel"], "then": "end"}, {"range": [0, 10], "then": "end"}]);
            let step = json!({"id": "ask", "message": message, "answers": answers});
            let journey = json!({"entry": {"when": "t.mobile == 'none'"}, "steps": [step]});
            publish_item(client, "journeys", "question", &journey)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "question_gap",
        request: |client| {
            store_playbook(client, "channels: {chat: {kind: file, path: chat.ndjson, question_gap: 10m}}")
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "edition 3",
        request: |client| {
            let text = "edition: 3\n\
                caps: [{id: runs, match: \"c.campaign != ''\", limit: 1, window: {rolling: 7d}}]\n\
                quiet_hours: [{match: \"c.journey != ''\", local: ['21:00-08:00']}]";
            store_playbook(client, text)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "first",
        request: |client| {
            let text = "offers: [{id: save, value: {clv: 1}, journey_only: true}]\n\
                        context_weights: [{when: \"c.channel == 'desk'\", offer: save, weight: 0, first: true}]";
            publish_file(client, "weights.yaml", text)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "shown",
        request: |client| {
            let text =
                "suppress: [{on: shown, count: 3, match: \"c.kind == 'survey'\", scope: offer, then: 14d}]";
            publish_file(client, "rest.yaml", text)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "rows",
        request: |client| {
            store_playbook(client, "sources: [{id: crm, kind: folder, path: crm, rows: consents}]")
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "when",
        request: |client| {
            store_playbook(
                client,
                "sources: [{id: crm, kind: folder, path: crm, when: \"data.kind == 'U'\"}]",
            )
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "schema_registry",
        request: |client| {
            let keys = "schema_registry: 'http://127.0.0.1:9', mapping: {type: kind}";
            store_playbook(client, &format!("sources: [{{id: crm, group: a, {KAFKA}, {keys}}}]"))
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "auth",
        request: |client| {
            store_playbook(client, &format!("sources: [{{id: crm, group: a, {KAFKA}, {OAUTH}}}]"))
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "auth",
        request: |client| store_playbook(client, &format!("feeds: [{{id: dwh, {KAFKA}, {OAUTH}}}]")),
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "auth",
        request: |client| store_playbook(client, &format!("billing: {{{KAFKA}, {OAUTH}}}")),
    },
    Feature {
        since: ClusterVersion::V3,
        // Release 0.3 knows a channel's `auth`, and says only that it belongs to another kind.
        keyword: "kind",
        request: |client| store_playbook(client, &format!("channels: {{queue: {{{KAFKA}, {OAUTH}}}}}")),
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "footer",
        request: |client| {
            store_playbook(client, "channels: {post: {kind: file, path: post.ndjson, footer: Reply STOP}}")
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "personalises",
        request: |client| {
            publish_item(client, "tags", "nickname", &json!({"type": "string", "personalises": true}))
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: " per",
        request: |client| {
            let text = "tags: [{id: visits_today, type: int}]\n\
                events: [{type: visited, updates: [{tag: visits_today, count: true, per: day}]}]";
            publish_file(client, "visits.yaml", text)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "outcome",
        request: |client| {
            publish_item(
                client,
                "offers",
                "aimed",
                &json!({"value": {"clv": 1}, "requires": ["router"], "outcome": "accepted"}),
            )
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "outcome",
        request: |client| {
            let run = json!({"run": "aimed", "channel": "sms", "outcome": "accepted"});
            client.json("POST", "/v1/campaigns?dry_run=true", &run)
        },
    },
    Feature {
        since: ClusterVersion::V3,
        keyword: "adjust_by",
        request: |client| {
            let text = "experiments: [{id: adjusted, salt: a, adjust_by: age, arms: [{id: a, share: 1}]}]";
            store_playbook(client, text)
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
        // A missing build feature is reported only for a playbook that has compiled.
        let is_not_built = reply.to_string().contains("not_built");
        assert!(reply.status < 300 || is_not_built, "{}: {reply}", feature.keyword);
    }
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
    publish_item(client, "orders", order, &json!({"to": "fulfilment", "on_done": confirmation}))
}

/// Stores another playbook without activating it, for a key that would change the drill's traffic.
fn store_playbook(client: &Client, text: &str) -> Reply {
    let text = format!("{text}\ntags: [{{id: age, type: int}}]\noffers: [{{id: plain, value: {{clv: 1}}}}]");
    client.json(
        "POST",
        "/v1/playbooks",
        &json!({"files": [{"name": "all.yaml", "text": text}], "activate": false}),
    )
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
