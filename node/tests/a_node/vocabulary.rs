//! Words of channels and purposes at a running node: understood in any spelling, refused or heeded where they name nothing.

use super::{start, start_with};
use compiler::compile::compile_stored;
use playbook::Dictionary;
use serde_json::{Value as Json, json};
use storage::{Activation, Embedded, EmbeddedOptions, PlaybookRow, PlaybookStore};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
offers: [{id: data-xl, value: {clv: "240"}, prior: {default: 0.03}}]
caps: [{id: week, match: "c.channel == 'SMS'", subject: customer, limit: 2, window: {rolling: 7d}, counts: reserved}]
channels: {sms: {kind: file, path: sms.ndjson}, app: {kind: inbound}}
"#;

#[test]
fn responses_report_normalised_terms() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    let put = |consents: Json| client.json("PUT", "/v1/customers/ann/consents", &consents);
    let consents =
        |channel: &str, state: &str| json!({"purpose": "Marketing ", "channel": channel, "state": state});
    let word = |field: &str, written: &str, counts_as: &str| json!({"field": field, "written": written, "as": counts_as});

    let granted = put(json!([consents("any", "granted")])).json();
    assert_eq!(granted, json!({"noted": 1, "understood": [word("[0].purpose", "Marketing ", "marketing")]}));
    let refused = put(json!([consents("fax", "granted")]));
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("unknown_channel")));

    let ask = |decision_request: Json| client.json("POST", "/v1/customers/ann/decisions", &decision_request);
    let answer = ask(json!({"channel": "App"})).json();
    assert_eq!(answer["understood"], json!([word("channel", "App", "app")]));
    assert_eq!((&answer["channel"], &answer["items"][0]["offer"]), (&json!("app"), &json!("data-xl")));
    assert_eq!(ask(json!({"channel": "app"})).json()["understood"], Json::Null);
    assert_eq!(ask(json!({"channel": "fax"})).json()["code"], "unknown_channel");

    let contact = |customer: &str, id: u32, channel: &str| {
        json!({"customer": customer, "source": "classic", "id": id.to_string(), "campaign": "spring", "channel": channel,
               "at": "2026-01-01T00:00:00Z"})
    };
    let lines: String = [("ann", 1, "Sms"), ("bob", 2, "sms"), ("bob", 3, "text"), ("cem", 4, "Sms")]
        .map(|(customer, id, channel)| format!("{}\n", contact(customer, id, channel)))
        .concat();
    let imported = client.lines("/v1/imports/contacts", &lines).json();
    let examples = [word("channel", "Sms", "sms"), word("channel", "text", "any")];
    assert_eq!(imported["understood_count"], 3, "{imported}");
    assert!(
        examples.iter().all(|example| imported["understood"].as_array().unwrap().contains(example)),
        "{imported}"
    );

    let denied = put(json!([consents("all", "withdrawn")])).json();
    assert_eq!(denied["understood"][1], word("[0].channel", "all", "any"));
    assert_eq!(ask(json!({"channel": "app"})).json()["items"], json!([]));
    let repeated = put(json!([consents("any", "granted")])).json();
    assert_eq!(repeated["not_undone"][0]["state"], "withdrawn", "{repeated}");
    assert!(repeated["not_undone"][0]["detail"].as_str().unwrap().contains("send `at`"));
    assert_eq!(ask(json!({"channel": "app"})).json()["items"], json!([]));

    let reply = |id: &str, text: &str| {
        let reply = json!({"reply_id": id, "channel": "SMS", "text": text});
        client.json("POST", "/v1/customers/cem/replies", &reply).json()
    };
    client.json("PUT", "/v1/customers/cem/consents", &json!([consents("any", "granted")]));
    assert_eq!(reply("r1", "Stop. Danke")["withdrawn"], json!({"purpose": "marketing", "channel": "sms"}));
    let started = reply("r2", "start");
    assert_eq!((&started["means"], &started["given_back"][0]["channel"]), (&json!("start"), &json!("sms")));
    node.stop().unwrap();
}

#[test]
fn stored_playbook_with_a_misspelt_rule_stays_active_with_a_warning() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    assert_eq!(client.get("/v1/cluster").json()["misspelt_rules"], Json::Null);
    node.stop().unwrap();

    let text = PLAYBOOK.replace("c.channel == 'SMS'", "c.channel == 'smss'");
    let files = vec![("all.yaml".to_owned(), text.clone())];
    let compiled = compile_stored(&files, &Dictionary::default()).unwrap();
    let id = compiled.playbook.id.to_string();
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let store = Embedded::open(&dir.path().join("data"), EmbeddedOptions::default()).unwrap();
        let row = PlaybookRow { id: id.clone(), stored_at_ms: 0, body: compiled.canonical };
        store.put_playbook(row).await.unwrap();
        store.activate(Activation { playbook_id: id.clone(), at_ms: 0 }, 1).await.unwrap();
        store.close().unwrap();
    });

    let (node, client) = start(dir.path(), |_| {});
    let cluster = client.get("/v1/cluster").json();
    assert_eq!(cluster["playbook"], json!(id));
    let warning = cluster["misspelt_rules"][0].as_str().unwrap_or_else(|| panic!("{cluster}"));
    assert!(warning.starts_with("cap week: ") && warning.contains("did you mean sms?"), "{warning}");
    let upload = |text: &str| {
        let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
        client.json("POST", "/v1/playbooks", &upload)
    };
    let again = upload(&text);
    assert_eq!((again.status, &again.json()["id"]), (200, &json!(id)));
    assert_eq!(upload(&text.replace("limit: 2", "limit: 3")).json()["code"], "invalid_playbook");
    assert_eq!(upload(PLAYBOOK).status, 200);
    assert_eq!(client.get("/v1/cluster").json()["misspelt_rules"], Json::Null);
    node.stop().unwrap();
}
