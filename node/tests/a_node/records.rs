//! Records that are damaged, or in the format of another release.

use super::{Json, PLAYBOOK, RawClient, json};
use crate::fixture::{Setup, start};
use node_runtime::store::kv::{Document, Format};
use playbook::base::version::ClusterVersion;
use storage::{KeyValueStore, Memory, Row, RowRange, Store};

const INCOMPLETE: &str = "x-rapport-incomplete";
const WARNING: &str = "be read and are not shown";

#[test]
fn a_list_omits_an_unreadable_record_and_reports_it() {
    tests::isolate!();
    let Setup { cluster, clients, site } = start(1);
    let client = &clients[0];
    let text =
        format!("{PLAYBOOK}channels: {{app: {{kind: inbound}}, desk: {{kind: file, path: desk.ndjson}}}}")
            .replace("content: {app:", "content: {desk:");
    send(
        client,
        "POST",
        "/v1/playbooks",
        &json!({"files": [{"name": "all.yaml", "text": text}], "activate": true}),
    );
    let edits = json!({"edits": [
        {"section": "tags", "id": "height", "action": "create", "item": {"id": "height", "type": "int"}}
    ]});
    for id in ["good", "bad"] {
        let campaign = json!({"run": id, "channel": "desk", "start": "2031-03-20T12:00:00Z"});
        send(client, "PUT", &format!("/v1/campaign-drafts/{id}"), &campaign);
        send(client, "POST", "/v1/campaigns?force=true", &campaign);
        send(client, "POST", &format!("/v1/drafts/{id}/edits"), &edits);
    }
    assert!(!page(client, "/console/campaigns").contains(WARNING));

    for (key, old, new, path, field) in [
        ("/campaign-drafts/bad", "\"channel\"", "\"future\":1,\"channel\"", "/v1/campaign-drafts", "drafts"),
        ("/drafts/bad", "{", "#v2 {", "/v1/drafts", "drafts"),
        ("campaign:bad", "{", "", "/v1/campaigns", "campaigns"),
    ] {
        assert_eq!(list(client, path, field), (2, false), "{path}");
        let stored = block_on(site.store.value(key)).unwrap().unwrap();
        assert!(
            block_on(site.store.compare_and_set(key, Some(&stored), &stored.replacen(old, new, 1))).unwrap()
        );
        assert_eq!(list(client, path, field), (1, true), "{path}");
    }
    assert!(list(client, "/v1/playbooks", "playbooks").1);
    let campaigns = page(client, "/console/campaigns");
    assert!(campaigns.contains(WARNING) && campaigns.contains("/good"), "{campaigns}");
    assert!(client.metric("node_records_skipped_total") >= Some(3.0));

    // The other drafts stay editable. An unreadable record is neither replaced nor reported as missing.
    send(client, "POST", "/v1/drafts/third/edits", &edits);
    assert_eq!(client.json("POST", "/v1/drafts/bad/edits", &edits).json()["code"], "corrupt");
    assert_eq!(client.get("/v1/campaigns/bad").json()["code"], "corrupt");
    cluster.stop().unwrap();
}

#[test]
fn a_list_omits_an_unreadable_row_but_a_single_read_fails() {
    let Setup { cluster, clients, site } = start(1);
    let client = &clients[0];
    for id in ["ann", "bob"] {
        send(
            client,
            "PATCH",
            &format!("/v1/customers/{id}/tags"),
            &json!({"source": "crm", "set": {"age": 31}}),
        );
        send(client, "POST", &format!("/v1/customers/{id}/erasure-request"), &json!({}));
        send(client, "POST", "/v1/test-recipients", &json!({"name": id, "to": format!("{id}@example.com")}));
    }
    for (partition, field) in [("erasure-requests", "requests"), ("test-recipients", "recipients")] {
        let path = format!("/v1/{partition}");
        assert_eq!(list(client, &path, field), (2, false), "{path}");
        damage_row(&*site.store, partition, "bob");
        assert_eq!(list(client, &path, field), (1, true), "{path}");
    }
    assert_eq!(client.get("/v1/customers/bob/erasure-request").json()["code"], "corrupt");
    cluster.stop().unwrap();
}

#[test]
fn a_new_format_is_read_at_once_and_written_when_its_cluster_version_is_active() {
    for (since, expected) in [(ClusterVersion::TEST, "8"), (ClusterVersion::V1, "#v2 [8]")] {
        let format = Format::<u32> {
            version: 2,
            since,
            encode: |version, count| Ok(if version == 1 { count.to_string() } else { format!("[{count}]") }),
            decode: |_, text| (Format::JSON.decode)(1, text.trim_matches(['[', ']'])),
        };
        let store = Memory::new();
        block_on(store.compare_and_set("count", None, "#v2 [7]")).unwrap();
        block_on(Document::with_format(&store, "count", format).update(|count| *count += 1)).unwrap();
        assert_eq!(block_on(store.value("count")).unwrap().unwrap(), expected);
    }
}

fn send(client: &RawClient, method: &str, path: &str, body: &Json) {
    let reply = client.json(method, path, body);
    assert_eq!(reply.status, 200, "{path}: {}", reply.json());
}

/// The number of items, and whether the list is marked as incomplete.
fn list(client: &RawClient, path: &str, field: &str) -> (usize, bool) {
    let reply = client.get(path);
    let count = match &reply.json()[field] {
        Json::Array(items) => items.len(),
        Json::Object(items) => items.len(),
        _ => panic!("{path}: {}", reply.json()),
    };
    (count, reply.headers.contains_key(INCOMPLETE))
}

fn page(client: &RawClient, path: &str) -> String {
    let reply = client.get(path);
    assert_eq!(reply.status, 200, "{path}");
    String::from_utf8(reply.body).unwrap()
}

fn damage_row(store: &dyn Store, partition: &str, containing: &str) {
    let rows = block_on(store.rows(RowRange::all(partition), 0)).unwrap();
    let row = rows.into_iter().find(|row| String::from_utf8_lossy(&row.value).contains(containing)).unwrap();
    block_on(store.write_rows(vec![Row { version: row.version + 1, value: b"{".to_vec(), ..row }], 0))
        .unwrap();
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}
