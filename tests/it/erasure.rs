//! One customer uses every feature, is exported, and is erased. Nothing that names them is left in the store, the files or the logs.
//!
//! A feature that stores anything about a customer adds a step to [`use_every_feature`], and its data to [`missing_in_export`].

use crate::harness::{Client, Gateway, Home, Node, rapport, until};
use crate::identities::{compacted, files_with};
use crate::scylla::keyspace;
use crate::scylla::server::Cql;
use ::scylla::value::CqlValue;
use node_api::url::encode;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;

const ID: &str = "subscriber-qzxjvkw1";
const MERGED: &str = "subscriber-qzxjvkw2";
const NUMBER: &str = "+491709876543";
const SPELLED: &str = "0170 9876543";
const MAIL: &str = "wilhelmina@example.com";
const NAME: &str = "Wilhelmina";
/// What no spelling of the ids, the number or the name lacks.
const TRACES: [&str; 3] = ["qzxjvkw", "9876543", "ilhelmina"];
const STAYS: &str = "subscriber-who-stays";
const LINKS: &str = "https://go.example";

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
aliases: [{kind: phone, country: DE}, {kind: email}]
tags: [{id: name, type: string}, {id: msisdn, type: string}, {id: gb, type: number}, {id: city, type: string}]
explore: {start: 0, steady: 0, ramp: 1d}
events:
  - {type: moved, data: {city: string}, updates: [{tag: city, set: data.city}]}
  - {type: bought}
  - type: tmf637.product
    data: {offer: string, status: string}
    updates: [{own: data.offer, when: "data.status == 'active'"}]
outcomes: [{id: purchase, on: bought}]
channels:
  app: {kind: inbound}
  sms: {kind: webhook, url: "GATEWAY", to: t.msisdn}
  letter: {kind: file, path: letters.ndjson}
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms], purposes: [marketing]}]
feeds: [{id: lake, kind: file, path: facts.ndjson}]
billing: {kind: file, path: billed.ndjson}
price_plans:
  - {id: own-size, unit: GB, volume: {formula: t.gb, step: 0.1, min: 0.5, max: 50}, price: {formula: "3 + c.volume", step: 0.1}, lasts: 30d}
vouchers: [{id: cinema}]
orders: [{id: ticket, voucher: cinema}]
offers:
  - {id: sale, value: {clv: 9}, channels: [sms], content: {sms: {text: "{{ t.name }}, see https://shop.example/a?n={{ t.name }}"}}}
  - {id: own, purpose: service, value: {clv: 5}, channels: [app], price_plan: own-size}
  - {id: film, purpose: service, value: {clv: 1}, channels: [app], order: ticket}
journeys:
  - id: welcome
    purpose: service
    entry: {on: moved}
    steps:
      - {id: write, message: {channel: letter, purpose: service, content: {text: "Dear {{ t.name }}"}}, then: rest}
      - {id: rest, wait: {for: 30d}, then: end}
"#;

#[test]
fn an_erased_customer_leaves_nothing_in_the_data_directory() {
    let (home, node, mut faults) = use_and_erase(Home::new());
    compacted(&home, node);
    faults.extend(traces_in_files(&home));
    assert!(faults.is_empty(), "{faults:#?}");
    assert!(!files_with(&home.path().join("data"), STAYS).is_empty(), "the search finds what is there");
}

#[test]
fn an_erased_customer_leaves_nothing_in_any_table_of_the_keyspace() {
    tests::needs!("cql");
    let (server, keyspace) = keyspace();
    let settings = crate::scylla::on_keyspace(&server, &keyspace);
    let (home, node, mut faults) = use_and_erase(Home::with(&settings));
    assert!(node.terminate().success());
    faults.extend(traces_in_files(&home));
    let cql = Cql::connect(&server);
    let mut finds_others = false;
    for table in
        cql.rows(&format!("SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"))
    {
        let table = table.columns[0].as_ref().and_then(CqlValue::as_text).unwrap();
        for row in cql.rows(&format!("SELECT * FROM {keyspace}.{table}")) {
            let cells = row.columns.iter().flatten().map(|cell| match cell {
                CqlValue::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                other => format!("{other:?}"),
            });
            let text = cells.collect::<Vec<_>>().join(" ");
            faults.extend(traces_in(table, text.as_bytes()));
            finds_others |= text.contains(STAYS);
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
    assert!(finds_others, "the search finds what is there");
}

/// Also returns what went wrong so far, so that one run names every feature that is at fault.
fn use_and_erase(home: Home) -> (Home, Node, Vec<String>) {
    let gateway = Gateway::new();
    let mut hub = Gateway::new();
    let dir = home.path().join("playbook");
    hub.stop();
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("all.yaml"), PLAYBOOK.replace("GATEWAY", &gateway.url("sms"))).unwrap();
    let home = home.with_playbook(dir).with_settings(&[("RAPPORT_LINKS_URL", LINKS)]);
    let node = home.start();
    let client = node.client();
    for api in ["customerManagement", "productInventory", "communicationManagement"] {
        call(client, "POST", &format!("/tmf-api/{api}/v4/hub"), &json!({"callback": hub.url("events")}));
    }
    let unsubscribe = use_every_feature(&home, &node, &gateway);
    let mut faults = missing_in_export(&node);
    client.send("DELETE", &format!("/v1/customers/{}", encode(SPELLED)), &[], b"").ok();
    let form = [("content-type", "application/x-www-form-urlencoded")];
    client.send("POST", &unsubscribe, &form, b"List-Unsubscribe=One-Click");
    if client.get("/v1/customers").ok()["customers"] != json!([STAYS]) {
        faults.push("an old link has brought the customer back".to_owned());
    }
    (home, node, faults)
}

/// Returns the path of an unsubscribe link.
fn use_every_feature(home: &Home, node: &Node, gateway: &Gateway) -> String {
    let client = node.client();
    let own = |rest: &str| format!("/v1/customers/{ID}{rest}");
    let tmf = |collection: &str, body: &Json| call(client, "POST", &format!("/tmf-api/{collection}"), body);
    let text = |receivers: Json| json!({"content": "Sale", "messageType": "SMS", "sender": {"id": "tool"}, "receiver": receivers});
    let product = |id: &str, party: &str| json!({"id": id, "status": "active", "productOffering": {"id": "data"}, "relatedParty": [{"id": party, "name": NAME}]});
    let messages = "communicationManagement/v4/communicationMessage";
    // Before the number leads to the customer.
    tmf(messages, &text(json!([{"phoneNumber": SPELLED, "name": NAME}])));

    // Tags, consents and identity.
    client.grant(STAYS);
    for id in [ID, MERGED] {
        client.grant(id);
    }
    client.tag(ID, &json!({"name": NAME, "msisdn": NUMBER, "gb": 2})).ok();
    tmf("productInventory/v4/product", &product("of-the-merged", MERGED));
    client.decide(MERGED, &json!({"channel": "app"})).ok();
    for alias in [NUMBER, MAIL] {
        client.send("PUT", &own(&format!("/aliases/{}", encode(alias))), &[], b"").ok();
    }
    call(client, "POST", &own("/merge"), &json!({"from": MERGED, "merge_id": "m"}));

    let identify =
        json!({"messageId": "s", "userId": ID, "anonymousId": "browser-qzxjvkw", "traits": {"name": NAME}});
    call(client, "POST", "/segment/v1/identify", &identify);

    // Events, imports, a journey with a letter, and an event that is refused.
    let event = |id: &str, kind: &str| json!({"specversion": "1.0", "id": id, "source": "/test", "type": kind, "subject": SPELLED, "data": {"city": format!("{NAME}ville")}});
    assert_eq!(client.send_event(&event("1", "moved")).accepted, 1);
    client.json("POST", "/v1/events", &event("2", "undeclared"));
    client.lines("/v1/imports/events", &format!("{}\n", event("3", "bought"))).ok();
    let letters = home.path().join("data/letters.ndjson");
    until("the letter", || fs::read_to_string(&letters).ok().filter(|text| text.contains(NAME)));

    // A price plan, a voucher and an override.
    let codes = home.path().join("codes.csv");
    fs::write(&codes, "C-1\nC-2\n").unwrap();
    rapport(&["voucher", "add", "cinema", codes.to_str().unwrap(), "--server", node.server()])
        .assert_success();
    let shown = client.decide(ID, &json!({"channel": "app"})).ok();
    for offer in ["own", "film"] {
        client
            .respond(
                ID,
                &json!({"decision_id": shown["decision_id"], "offer": offer, "response": "accepted"}),
            )
            .ok();
    }
    until("a code", || client.view(ID)["orders"][0]["code"].as_str().map(drop));
    let block = json!({"offer": "film", "action": "block", "reason": format!("{NAME} asked"), "by": "desk", "expires_at": shown["expires_at"]});
    call(client, "PUT", &own("/overrides"), &block);

    // A message with a personal link, a click, a reply by address, and a blocklist.
    call(client, "POST", "/v1/blocklists/dnd", &json!({"add": ["+4915112345678"]}));
    client.decide(ID, &json!({"channel": "sms", "direction": "outbound", "deliver": true})).ok();
    let sent: Json = until("the message", || Some(gateway.received().first()?.body.clone()));
    let path_of = |text: &Json| {
        text.as_str().unwrap().split_once(LINKS).unwrap_or_else(|| panic!("{sent}")).1.to_owned()
    };
    assert!(client.get(&path_of(&sent["content"]["text"])).header("location").contains(NAME));
    call(
        client,
        "POST",
        "/v1/replies",
        &json!({"reply_id": "r", "address": SPELLED, "channel": "sms", "text": format!("This is {NAME}")}),
    );
    call(client, "POST", "/v1/blocklists/dnd", &json!({"add": [SPELLED]}));

    // Test recipients who name no customer.
    for to in [SPELLED, &NUMBER[1..], MAIL] {
        call(client, "POST", "/v1/test-recipients", &json!({"name": NAME, "to": to}));
    }

    // A campaign that the customer refuses, because its request id is taken.
    client.decide(ID, &json!({"channel": "app", "request_id": format!("campaign:spring:{ID}")})).ok();
    call(client, "POST", "/v1/campaigns", &json!({"run": "spring", "channel": "sms"}));
    until("the run to end", || (client.get("/v1/campaigns/spring").ok()["state"] == "ended").then_some(()));
    assert_eq!(client.get("/v1/campaigns/spring/rejects").ok()["rejects"][0]["customer"], ID);

    // The TM Forum's APIs, by other ids and spellings, while the hubs are away.
    tmf(
        "customerManagement/v4/customer",
        &json!({"id": SPELLED, "name": NAME, "engagedParty": {"id": "party-qzxjvkw"}}),
    );
    tmf("productInventory/v4/product", &product(&format!("sim-{NUMBER}"), MAIL));
    tmf(messages, &text(json!([{"phoneNumber": NUMBER, "name": NAME}, {"id": STAYS}])));
    let profile = json!({
        "agreedByParty": {"id": "Wilhelmina@Example.com", "name": NAME},
        "partyPrivacyProfileSpecification": {"id": "marketing-consent"},
        "partyPrivacyProfileCharacteristic": [{"name": "SMS", "value": "Yes"}],
    });
    tmf("privacyManagement/v4/partyPrivacyProfile", &profile);
    let recommendations = "recommendationManagement/v4/queryProductRecommendation";
    tmf(recommendations, &json!({"relatedParty": {"id": SPELLED, "name": NAME}}));
    until("the list to have it", || client.get(&format!("/tmf-api/{recommendations}")).ok().get(0).map(drop));
    client.send("POST", &own("/erasure-request"), &[], b"").ok();
    path_of(&sent["unsubscribe_url"])
}

fn missing_in_export(node: &Node) -> Vec<String> {
    let export = |more: &[&str]| {
        rapport(&[&["customer", "export", MAIL, "--server", node.server()], more].concat()).assert_success()
    };
    let all = export(&[]).json();
    let expected = [
        ("/view/tags", "Wilhelminaville"),
        ("/view/aliases", MAIL),
        ("/view/aliases", "browser-qzxjvkw"),
        ("/view/merges", MERGED),
        ("/view/journeys", "welcome"),
        ("/view/orders", "C-"),
        ("/view/overrides", NAME),
        ("/consent_history", "tmf644"),
        ("/contacts", "Dear Wilhelmina"),
        ("/decisions", NAME),
        ("/plans", "own-size"),
        ("/facts", "rapport.consent"),
        ("/facts", "rapport.plan"),
        ("/facts", MERGED),
        ("/adapters/addresses", "dnd"),
        ("/adapters/campaign_rejects", "spring"),
        ("/adapters/erasure_requests", ID),
        ("/adapters/tmf/customers", "party-qzxjvkw"),
        ("/adapters/tmf/products", "of-the-merged"),
        ("/adapters/tmf/products", "sim-"),
        ("/adapters/tmf/messages", SPELLED),
        ("/adapters/tmf/messages", NUMBER),
        ("/adapters/tmf/privacy", NAME),
        ("/adapters/links", NAME),
        ("/adapters/test_recipients", MAIL),
        ("/adapters/audit", "putOverride"),
    ];
    let text = export(&["--text"]).stdout;
    let lacks = |(part, value): &&(&str, &str)| {
        !all.pointer(part).is_some_and(|part| part.to_string().contains(value)) || !text.contains(value)
    };
    assert!(text.contains(&format!("name: {NAME}")) && !text.contains(STAYS), "{text}");
    expected.iter().filter(lacks).map(|(part, value)| format!("the export lacks {value} in {part}")).collect()
}

fn traces_in_files(home: &Home) -> Vec<String> {
    let files: BTreeSet<String> = TRACES.iter().flat_map(|trace| files_with(home.path(), trace)).collect();
    files.iter().flat_map(|file| traces_in(file, &fs::read(file).unwrap())).collect()
}

/// Each trace, with the text around it.
fn traces_in(place: &str, bytes: &[u8]) -> Vec<String> {
    let found =
        (0..bytes.len()).filter(|at| TRACES.iter().any(|trace| bytes[*at..].starts_with(trace.as_bytes())));
    found
        .map(|at| {
            format!("{place}: {}", bytes[at.saturating_sub(80)..bytes.len().min(at + 40)].escape_ascii())
        })
        .collect()
}

#[track_caller]
fn call(client: &Client, method: &str, path: &str, body: &Json) {
    let reply = client.json(method, path, body);
    assert!(reply.status < 300, "{path}: {reply}");
}
