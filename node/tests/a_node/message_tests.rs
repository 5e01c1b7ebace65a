//! Trying a message out: it arrives as it would leave, at another address, and counts nowhere.

use super::{Json, json, start_with};
use crate::access::{ADMIN, call_with_token, start_with_auth, token};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
offers:
  - id: data-xl
    value: {clv: "240"}
    rules: {eligible: "t.age >= 65"}
    channels: [sms, app]
    content: {sms: {text: "More data at {{ t.age }}."}}
  - {id: everywhere, value: {clv: "1"}}
  - {id: shown, value: {clv: "1"}, channels: [app]}
channels: {sms: {kind: file, path: sms.ndjson}, email: {kind: file, path: email.ndjson}, app: {kind: inbound}}
"#;

#[test]
fn test_message_is_marked_and_not_counted() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), PLAYBOOK);
    let age = json!({"source": "crm", "set": {"age": 50}});
    assert_eq!(client.json("PATCH", "/v1/customers/ann/tags", &age).status, 200);
    let granted = |purpose: &str| json!({"purpose": purpose, "channel": "any", "state": "granted"});
    let consents = json!([granted("marketing"), granted("profiling")]);
    assert_eq!(client.json("PUT", "/v1/customers/ann/consents", &consents).status, 200);
    let before = client.get("/v1/customers/ann").json();
    let test = |body: Json| client.json("POST", "/v1/customers/ann/test-messages", &body);

    let answer = test(json!({"offer": "data-xl", "to": "+49 170 1"})).json();
    assert_eq!((&answer["result"], &answer["channel"]), (&json!("sent"), &json!("sms")), "{answer}");
    let sent = std::fs::read_to_string(dir.path().join("data/sms.ndjson")).unwrap();
    let sent: Json = serde_json::from_str(&sent).unwrap();
    assert_eq!((&sent["test"], &sent["to"]), (&json!(true), &json!("+491701")), "{sent}");
    assert_eq!(sent["content"], json!({"text": "More data at 50."}));
    assert_eq!(sent["contact_id"], answer["contact_id"]);
    assert_eq!((&sent["customer"], &sent["filled_for"]), (&json!("+491701"), &json!("ann")));

    let refused = |body: Json, code: &str, names: &str| {
        let problem = test(body).json();
        assert_eq!(problem["code"], code, "{problem}");
        assert!(problem["detail"].as_str().unwrap().contains(names), "{problem}");
    };
    refused(json!({"offer": "data-xl", "to": "0170 5550123"}), "bad_recipient", "country code");
    refused(json!({"offer": "nonsense", "to": "x"}), "unknown_offer", "nonsense");
    refused(json!({"offer": "everywhere", "to": "x"}), "bad_channel", "email, sms");
    refused(json!({"offer": "shown", "to": "x"}), "no_adapter", "shown");
    refused(json!({"offer": "data-xl", "to": "x", "channel": "email"}), "no_adapter", "email");
    refused(json!({"offer": "data-xl", "to": "x", "channel": "fax"}), "unknown_channel", "fax");
    assert_eq!(client.get("/v1/customers/ann").json(), before);
    node.stop().unwrap();
}

#[test]
fn a_marketer_reaches_test_recipients_and_nobody_else() {
    const LIST: &str = "/v1/test-recipients";
    let dir = tempfile::tempdir().unwrap();
    let (node, client) =
        start_with_auth(dir.path(), &format!("{PLAYBOOK}aliases: [{{kind: phone, country: DE}}]\n"), |_| {});
    let (_, secret) = token(&client, &json!({"name": "mia", "role": "marketer"}));
    let admin = |method: &str, path: &str, body: Json| call_with_token(&client, ADMIN, method, path, &body);
    let post = |path: &str, body: Json| call_with_token(&client, &secret, "POST", path, &body);
    for id in ["ann", "bob"] {
        admin("PATCH", &format!("/v1/customers/{id}/tags"), json!({"source": "crm", "set": {"age": 70}}));
        let consent = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
        admin("PUT", &format!("/v1/customers/{id}/consents"), consent);
    }
    let test = |id: &str, to: &str| {
        post(&format!("/v1/customers/{id}/test-messages"), json!({"offer": "data-xl", "to": to}))
    };
    let preview = |id: &str| post("/v1/message-previews", json!({"offer": "data-xl", "customer": id})).status;
    let ann = || json!({"name": "Ann", "to": "+49 170 5550123", "customer": "ann"});
    assert_eq!(post(LIST, ann()).status, 403);
    assert_eq!(admin("POST", LIST, json!({"name": "Cy", "to": "x", "customer": "cy"})).status, 400);
    let added = admin("POST", LIST, ann()).json();
    assert_eq!(admin("POST", LIST, ann()).json(), added);

    let sent = test("ann", "0170 5550123").json();
    assert_eq!(
        json!([sent["to"], sent["content"]["text"]]),
        json!(["+491705550123", "More data at 70."]),
        "{sent}"
    );
    assert_eq!([preview("ann"), test("preview", "+491705550123").status], [200; 2]);
    assert_eq!(
        [preview("bob"), test("bob", "+491705550123").status, test("ann", "+491705550124").status],
        [403; 3]
    );
    let outbound = json!({"kind": "file", "path": "own.ndjson"});
    let channels = json!({"sms": outbound, "app": outbound});
    let edit = json!({"section": "channels", "id": "channels", "action": "replace", "item": channels});
    for (channel, status) in [("app", 403), ("sms", 200)] {
        let body = json!({"offer": "data-xl", "to": "+491705550123", "channel": channel, "edits": [edit]});
        let reply = post("/v1/customers/ann/test-messages", body);
        assert_eq!(reply.status, status, "{}", reply.json());
    }
    assert!(!dir.path().join("data/own.ndjson").exists(), "only published channels send");

    let id = added["recipients"].as_object().unwrap().keys().next().unwrap();
    admin("DELETE", &format!("{LIST}/{id}"), Json::Null);
    assert_eq!(preview("ann"), 403);
    admin("POST", LIST, ann());
    let export = admin("GET", "/v1/customers/ann/export", Json::Null).json();
    assert_eq!(export["adapters"]["test_recipients"][0]["name"], "Ann");
    admin("DELETE", "/v1/customers/ann", Json::Null);
    assert_eq!(admin("GET", LIST, Json::Null).json()["recipients"], json!({}));
    node.stop().unwrap();
}

#[test]
fn a_price_plan_is_previewed_with_an_example_and_only_where_it_has_a_text() {
    let playbook = r#"
tenant: {currency: EUR}
tags: [{id: usage_gb, type: number}]
channels: {sms: {kind: file, path: sms.ndjson}, app: {kind: inbound}}
price_plans:
  - {id: sized, unit: GB, volume: {formula: t.usage_gb, step: 1, min: 2, max: 20}, price: {formula: "5 + c.volume / 2"}, lasts: 30d}
offers:
  - id: own-size
    value: {clv: 1}
    price_plan: sized
    content: {sms: {text: "{{ plan.volume }} {{ plan.unit }} for {{ plan.price }}."}}
"#;
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with(dir.path(), playbook);

    let page = client.get("/console/offers/id/own-size").page_text();
    for expected in
        ["11 GB for 10.50.", "are examples", "Price Calculated for each customer", "No text for App."]
    {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    assert!(!page.contains("[plan") && !page.contains("Add a fallback"), "{page}");
    assert_eq!(page.matches("Add variant").count(), 1, "{page}");

    // A real customer never gets made-up terms.
    client.json("PATCH", "/v1/customers/ann/tags", &json!({"source": "crm", "set": {"usage_gb": 99}}));
    let request = json!({"offer": "own-size", "channel": "sms", "customer": "ann"});
    let message = client.json("POST", "/v1/message-previews", &request).json()["messages"][0].take();
    assert_eq!(
        (&message["example_plan"], &message["missing"][0]),
        (&json!(false), &json!("plan.volume")),
        "{message}"
    );
    node.stop().unwrap();
}
