//! Offers of a product catalogue and those of the playbook are one catalogue.

use super::{CATALOGUE, OFFERINGS, create, ids, notify, refused};
use crate::harness::site::serve_files;
use crate::harness::{Client, Home, until};
use crate::playbooks::{active, upload, variant};
use serde_json::{Value as Json, json};
use std::fs;

/// One that is on sale, with these characteristics.
fn offering(id: &str, characteristics: &Json) -> Json {
    let characteristic =
        |(name, value)| json!({"name": name, "productSpecCharacteristicValue": [{"value": value}]});
    let used: Json = characteristics.as_object().unwrap().iter().map(characteristic).collect();
    json!({"id": id, "name": id, "lifecycleStatus": "Launched", "prodSpecCharValueUse": used})
}

fn decide(client: &Client, customer: &str, age: u32) -> Json {
    client.grant(customer);
    client.tag(customer, &json!({"age": age})).ok();
    decide_again(client, customer)
}

fn decide_again(client: &Client, customer: &str) -> Json {
    client.decide(customer, &json!({"channel": "app", "limit": 13})).ok()
}

fn offers(decision: &Json) -> Vec<&str> {
    decision["items"].as_array().unwrap().iter().map(|item| item["offer"].as_str().unwrap()).collect()
}

fn shown(client: &Client, id: &str) -> Json {
    client.get(&format!("{OFFERINGS}/{id}")).ok()
}

/// Activates the tests' playbook with one change, as a draft of another one.
fn activate(client: &Client, home: &Home, change: (&str, &str), base_id: &str) {
    let mut draft = upload(&variant(home.path(), base_id, &[change]));
    (draft["activate"], draft["began_from"]) = (json!(true), json!(base_id));
    client.json("POST", "/v1/playbooks", &draft).ok();
}

#[test]
fn an_offering_is_decided_on_and_replays_after_changes_an_activation_and_a_kill() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let prices = format!("{CATALOGUE}/productOfferingPrice");
    let playbook = active(client);
    create(client, &prices, &json!({"id": "p", "name": "Once", "price": {"unit": "EUR", "value": 9.5}}));
    let mut pass = offering("pass", &json!({"margin": 9000, "eligibility": "t.age >= 18"}));
    pass["productOfferingPrice"] = json!([{"id": "p"}]);
    pass["channel"] = json!([{"id": "17", "name": "App"}, {"id": "kiosk"}]);
    assert_eq!(create(client, OFFERINGS, &pass)["decisioning"]["state"], "inForce");
    create(client, OFFERINGS, &offering("gold", &json!({"eligibility": "t.plan != 'gold' || t.age > 1"})));
    let draft = create(client, OFFERINGS, &json!({"id": "draft", "name": "Not yet"}));
    assert_eq!(draft["decisioning"]["state"], "notOnSale");
    let first = decide(client, "ann", 30);
    assert_eq!(offers(&first), ["pass", "data-xl", "data-s", "coupon"]);
    assert_eq!(first["items"][0]["price"], 9.5);
    assert_eq!(offers(&decide(client, "kid", 12)), ["coupon"]);
    assert_eq!(active(client), playbook, "no draft is outdated by it");

    client.json("PATCH", &format!("{prices}/p"), &json!({"price": {"value": 7.5}})).ok();
    activate(client, &home, ("postpaid]", "postpaid, gold]"), first["playbook"].as_str().unwrap());
    assert_eq!(shown(client, "gold")["decisioning"]["state"], "inForce", "this playbook knows the word");
    node.kill();
    let node = home.start();
    let client = node.client();
    let second = decide_again(client, "ann");
    assert_eq!((offers(&second)[0], &second["items"][0]["price"]), ("pass", &json!(7.5)));
    client.json("PATCH", &format!("{OFFERINGS}/pass"), &json!({"lifecycleStatus": "Retired"})).ok();
    assert!(!offers(&decide_again(client, "ann")).contains(&"pass"));
    for decision in [first, second] {
        let path = format!("/v1/customers/ann/decisions/{}", decision["decision_id"].as_str().unwrap());
        assert_eq!(client.get(&path).ok()["replay_matches"], true, "{decision}");
    }
}

#[test]
fn the_playbook_keeps_its_offers_its_partners_bounds_and_its_approvals() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    assert_eq!(ids(&client.get(OFFERINGS).ok()), ["coupon", "data-s", "data-xl", "echo", "senior"]);
    refused(&client.json("POST", OFFERINGS, &offering("data-s", &json!({}))), 409, "read_only");
    refused(&client.send("DELETE", &format!("{OFFERINGS}/data-s"), &[], b""), 409, "read_only");
    refused(&client.json("PATCH", &format!("{CATALOGUE}/category/data"), &json!({})), 409, "read_only");
    for wrong in
        [json!({}), json!({"name": "a", "id": 7}), json!({"name": "a", "validFor": {"endDateTime": "May"}})]
    {
        refused(&client.json("POST", OFFERINGS, &wrong), 400, "bad_request");
    }

    let more =
        "partners: [{id: cafe, tags: [age]}]\noffers:\n  - {id: hen, requires: [egg], value: {clv: 1}}\n";
    create(client, OFFERINGS, &offering("hen", &json!({})));
    activate(client, &home, ("offers:\n", more), &active(client));
    assert_eq!(shown(client, "hen")["decisioning"]["source"], "playbook");
    let check = |id: &str, rule: &str, (name, value): (&str, Json), expected: &str| {
        let mut body = offering(id, &json!({"eligibility": rule}));
        body[name] = value;
        let decisioning = create(client, OFFERINGS, &body)["decisioning"].to_string();
        assert!(decisioning.contains(expected), "{body}: {decisioning}");
    };
    let partner = |id: &str| ("relatedParty", json!([{"id": id, "role": "Partner"}]));
    check("tea", "t.age > 1", partner("cafe"), "inForce");
    check("a", "t.used_mb > 1", partner("cafe"), "may not read tag used_mb");
    check("b", "true", partner("bar"), "unknown partner bar");
    check("c", "true", ("channel", json!([{"id": "fax"}])), "none of its channels");
    check("d", "true", ("prodSpecCharValueUse", json!([{"name": "eligibility"}])), "must have one");
    check("e", "true", ("productOfferingPrice", json!([{"price": {"unit": "USD", "value": 1}}])), "in EUR");
    let needs = json!([{"id": "hen", "relationshipType": "dependency"}]);
    check("egg", "true", ("productOfferingRelationship", needs), "cycle");
    assert_eq!(offers(&decide(client, "kid", 12)), ["coupon", "tea"]);

    activate(client, &home, ("family_max: 3", "approvals: 1"), &active(client));
    let tea = format!("{OFFERINGS}/tea");
    refused(&client.json("POST", OFFERINGS, &offering("new", &json!({}))), 409, "not_approved");
    refused(&client.json("PATCH", &tea, &json!({"name": "Free tea"})), 409, "not_approved");
    assert_eq!(
        client.json("PATCH", &tea, &json!({"isSellable": false})).ok()["decisioning"]["state"],
        "notOnSale"
    );
}

#[test]
fn an_event_that_comes_twice_or_late_changes_nothing() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let tell =
        |what: &str, event: (&str, &str), payload: &Json| notify(client, OFFERINGS, what, event, payload);
    let check = |what: &str, event: (&str, &str), status: &str, expected: Option<&str>| {
        let reply = tell(what, event, &json!({"id": "a", "name": "A", "lifecycleStatus": status}));
        assert_eq!(reply.status, 201, "{reply}");
        let now = client.get(&format!("{OFFERINGS}/a")).json();
        assert_eq!(now["lifecycleStatus"].as_str(), expected, "{what} {event:?}");
    };
    check("Create", ("e1", "2026-01-02"), "Launched", Some("Launched"));
    check("StateChange", ("e2", "2026-01-02"), "Retired", Some("Retired"));
    check("Create", ("e1", "2026-01-02"), "Launched", Some("Retired"));
    check("AttributeValueChange", ("e3", "2026-01-01"), "Active", Some("Retired"));
    check("Delete", ("e4", "2026-01-04"), "Retired", None);
    check("Create", ("e5", "2026-01-03"), "Launched", None);
    check("Create", ("e6", "2026-01-05"), "Launched", Some("Launched"));
    refused(&tell("Delete", ("e7", "2099-01-01"), &json!({"id": "a"})), 422, "time_in_future");
    refused(&tell("StateChange", ("e8", "2026-01-06"), &json!({"id": "b"})), 400, "bad_request");
    refused(&tell("Delete", ("e9", "2026-01-06"), &json!({})), 400, "bad_request");
    refused(&tell("Sale", ("e9", "2026-01-06"), &json!({"id": "a"})), 404, "unknown_resource");
}

#[test]
fn import_applies_valid_offerings_once() {
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    let site = serve_files(home.path());
    let jobs = format!("{CATALOGUE}/importJob");
    let import = |name: &str| {
        let job = create(client, &jobs, &json!({"url": format!("{site}/{name}")}));
        let path = format!("{jobs}/{}", job["id"].as_str().unwrap());
        until("the job to end", || Some(client.get(&path).ok()).filter(|job| job["status"] != "Running"))
    };
    // More that don't fit than the compiler lists mistakes of a playbook.
    let rule = |n: u32| if n < 1_100 { "t.agee > 1" } else { "t.age > 1" };
    let line = |n| format!("{}\n", offering(&format!("o{n}"), &json!({"value": n, "eligibility": rule(n)})));
    let lines: String = (0..1_200).map(line).collect();
    fs::write(home.path().join("sound"), &lines).unwrap();
    fs::write(home.path().join("flawed"), lines + r#"{"id": "x"} {"id": "y", "name": "Y"}"#).unwrap();

    let job = import("sound");
    assert_eq!((&job["status"], &job["result"]["changed"]), (&json!("Succeeded"), &json!(1_200)), "{job}");
    assert_eq!(offers(&decide(client, "ann", 30))[0], "o1199");
    let page = client.get(&format!("{OFFERINGS}?decisioning.state=leftOut&sort=-id&offset=1&limit=2"));
    assert_eq!((page.header("x-total-count"), ids(&page.json())), ("1100", vec!["o998", "o997"]));
    let job = import("flawed");
    assert_eq!(job["result"], json!({"changed": 1, "unchanged": 1_200, "refused": 1}));
    assert_eq!(job["errorLog"], "productOffering x: name is missing: a text");
    let job = import("none");
    assert!(job["status"] == "Failed" && job["errorLog"].to_string().contains("404"), "{job}");
    refused(&client.json("POST", &jobs, &json!({"url": "offers.json"})), 400, "bad_request");
}
