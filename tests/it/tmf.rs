//! The TM Forum's APIs, as inventories, campaign tools and the official conformance kits ask: what is posted can be found by its address,
//! by its attributes and in pages, and counts with the customer.

mod kits;
mod catalogue;
mod hubs;

use crate::harness::{Client, Gateway, Home, Node, Reply, playbook_dir, until};
use serde_json::{Value as Json, json};
use std::fs;

const RECOMMENDATIONS: &str = "/tmf-api/recommendationManagement/v4/queryProductRecommendation";
const MESSAGES: &str = "/tmf-api/communicationManagement/v4/communicationMessage";
const PROFILES: &str = "/tmf-api/privacyManagement/v4/partyPrivacyProfile";
const SPECIFICATIONS: &str = "/tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification";
const CUSTOMERS: &str = "/tmf-api/customerManagement/v4/customer";
const PRODUCTS: &str = "/tmf-api/productInventory/v4/product";
const CATALOGUE: &str = "/tmf-api/productCatalogManagement/v4";
pub const OFFERINGS: &str = "/tmf-api/productCatalogManagement/v4/productOffering";

/// Starts a node whose test playbook also declares product events.
fn start() -> (Home, Node) {
    let home = Home::new();
    let dir = home.path().join("playbook");
    fs::create_dir(&dir).unwrap();
    for entry in fs::read_dir(playbook_dir()).unwrap() {
        let path = entry.unwrap().path();
        fs::copy(&path, dir.join(path.file_name().unwrap())).unwrap();
    }
    let events = "
events:
  - type: tmf637.product
    data: {offer: string, status: string, price: number, ends_at: 'time?'}
    updates:
      - {own: data.offer, when: \"data.status == 'active'\"}
      - {disown: data.offer, when: \"data.status == 'terminated'\"}
      - {tag: used_mb, set: data.price}
";
    fs::write(dir.join("products.yaml"), events).unwrap();
    let home = home.with_playbook(dir);
    let node = home.start();
    (home, node)
}

/// Posts a resource, and finds it again as the kits do: by its address, its id, and with `fields`.
fn create(client: &Client, collection: &str, body: &Json) -> Json {
    let reply = client.json("POST", collection, body);
    assert_eq!(reply.status, 201, "{reply}");
    let made = reply.json();
    assert_eq!(reply.header("location"), made["href"].as_str().unwrap());
    let path = made["href"].as_str().unwrap().trim_start_matches(client.server()).to_owned();
    assert!(path.starts_with(&format!("{collection}/")), "{path}");
    assert_eq!(client.get(&path).ok()["id"], made["id"]);
    let id = made["id"].as_str().unwrap();
    let listed = client.get(&format!("{collection}?id={id}&fields=id")).ok();
    assert_eq!(listed, json!([{"id": id, "href": made["href"]}]));
    made
}

/// Sends an event, with its id and day, to the listener of a collection.
fn notify(
    client: &Client,
    collection: &str,
    change: &str,
    (id, day): (&str, &str),
    resource: &Json,
) -> Reply {
    let (api, kind) = collection.rsplit_once('/').unwrap();
    let event = json!({"eventId": id, "eventTime": format!("{day}T00:00:00Z"), "event": {(kind): resource}});
    client.json("POST", &format!("{api}/listener/{kind}{change}Event"), &event)
}

fn refused(reply: &Reply, status: u16, code: &str) {
    let error = reply.json();
    assert_eq!((reply.status, &error["code"]), (status, &json!(code)), "{reply}");
    assert_eq!(reply.header("content-type"), "application/json");
    assert_eq!(error["status"], status.to_string());
    assert!(error["reason"].as_str().is_some_and(|reason| !reason.is_empty()), "{error}");
}

fn ids(list: &Json) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|resource| resource["id"].as_str().unwrap()).collect()
}

#[test]
fn a_recommendation_is_a_decision_with_its_reasons() {
    let (_home, node) = start();
    let client = node.client();
    client.grant("ann");
    client.tag("ann", &json!({"age": 30, "used_mb": 9000, "plan": "postpaid"})).ok();
    let asked = json!({
        "relatedParty": {"id": "ann", "role": "Customer", "@referredType": "Customer"},
        "channel": [{"id": "desk"}],
        "shoppingCartItem": [{"id": "1"}],
        "instantSyncRecommendation": true,
        "note": "kept, though nobody knows it"
    });
    let made = create(client, RECOMMENDATIONS, &asked);
    for (name, value) in asked.as_object().unwrap() {
        assert_eq!(made[name], *value);
    }
    assert_eq!(made["state"], "done");
    let items = made["recommendationItem"].as_array().unwrap();
    assert!((1..=13).contains(&items.len()), "{made}");
    assert_eq!((&items[0]["priority"], items[0]["product"].is_object()), (&json!(1), true));
    let characteristics = items[0]["product"]["productCharacteristic"].as_array().unwrap();
    let reasons =
        characteristics.iter().find(|characteristic| characteristic["name"] == "explanation").unwrap();
    assert!(reasons["value"].as_array().is_some_and(|texts| !texts.is_empty()), "{reasons}");

    let decision = made["id"].as_str().unwrap().rsplit_once('.').unwrap().1;
    let explained = client.get(&format!("/v1/customers/ann/decisions/{decision}")).ok();
    assert_eq!(explained["items"][0]["offer"], items[0]["productOffering"]["id"]);
    let path = format!("{RECOMMENDATIONS}/{}", made["id"].as_str().unwrap());
    assert_eq!(client.get(&path).ok(), made);
    assert_eq!(client.get(&format!("{RECOMMENDATIONS}?relatedParty.id=ann")).ok(), json!([made]));
    until("the list to have it", || {
        ids(&client.get(RECOMMENDATIONS).ok()).contains(&made["id"].as_str().unwrap()).then_some(())
    });

    let only =
        json!({"relatedParty": {"id": "ann"}, "channel": [{"id": "desk"}], "category": [{"id": "coupons"}]});
    let made = create(client, RECOMMENDATIONS, &only);
    let offers =
        made["recommendationItem"].as_array().unwrap().iter().map(|item| &item["productOffering"]["id"]);
    assert!(offers.into_iter().all(|offer| offer == "coupon"), "{made}");
    let unknown =
        json!({"relatedParty": {"id": "ann"}, "channel": [{"id": "desk"}], "category": [{"id": "boats"}]});
    assert_eq!(create(client, RECOMMENDATIONS, &unknown)["recommendationItem"], json!([]));
    refused(
        &client.json("POST", RECOMMENDATIONS, &json!({"relatedParty": {"name": "Ann"}})),
        400,
        "bad_request",
    );
    refused(&client.get(&format!("{RECOMMENDATIONS}/ann.d-0")), 404, "unknown_resource");
    refused(&client.get(&format!("{RECOMMENDATIONS}/none")), 404, "unknown_resource");
    let nowhere = json!({"relatedParty": {"id": "ann"}, "channel": [{"id": "fax"}]});
    refused(&client.json("POST", RECOMMENDATIONS, &nowhere), 422, "unknown_channel");
}

#[test]
fn an_anonymous_request_gets_a_default_recommendation_that_is_stored() {
    let (_home, node) = start();
    let client = node.client();
    let asked = json!({
        "productOrderItem": [{"id": "7"}], "category": [{"id": "1", "name": "c"}], "shoppingCartItem": [{"id": "2"}]
    });
    let made = create(client, RECOMMENDATIONS, &asked);
    assert!(made["recommendationItem"].is_array() && made.get("relatedParty").is_none(), "{made}");
    let listed = client.get(RECOMMENDATIONS).ok();
    assert_eq!(listed, json!([made]));
    for (name, value) in asked.as_object().unwrap() {
        assert_eq!(listed[0][name], *value);
    }
}

fn message(text: &str, to: &[&str]) -> Json {
    let receivers: Vec<Json> =
        to.iter().map(|id| json!({"id": id, "party": {"id": id, "@referredType": "Customer"}})).collect();
    json!({"content": text, "messageType": "SMS", "sender": {"id": "campaigns"}, "receiver": receivers})
}

fn used(client: &Client, customer: &str) -> Json {
    client.view(customer)["caps"][0]["used"].clone()
}

#[test]
fn messages_of_other_tools_count_in_caps_and_ours_can_be_read() {
    let (_home, node) = start();
    let client = node.client();
    client.grant("ann");
    client.tag("ann", &json!({"age": 30})).ok();
    let first = create(client, MESSAGES, &message("5 GB for $9.90, reply YES", &["ann", "bob"]));
    assert_eq!((used(client, "ann"), used(client, "bob")), (json!(1), json!(1)));
    assert_eq!(first["messageType"], "SMS");
    let again = client.json("POST", MESSAGES, &message("5 GB for $9.90, reply YES", &["ann", "bob"]));
    assert_eq!((again.status, &again.json()["id"]), (201, &first["id"]), "the same message");
    assert_eq!(used(client, "ann"), 1);

    let decision_request = json!({"channel": "sms", "direction": "outbound", "limit": 1});
    let decided = client.decide("ann", &decision_request).ok();
    let contact = decided["items"][0]["contact_id"].as_str().unwrap();
    let ours = format!("ann.{contact}");
    let theirs = client.get(&format!("{MESSAGES}?receiver.party.id=ann")).ok();
    assert_eq!(ids(&theirs).len(), 2, "{theirs}");
    let read = client.get(&format!("{MESSAGES}/{ours}")).ok();
    for name in ["href", "content", "messageType", "sender"] {
        assert!(!read[name].is_null(), "{name} in {read}");
    }
    assert_eq!(read["receiver"][0]["id"], "ann");
    client.json("PATCH", &format!("{MESSAGES}/{ours}"), &json!({"state": "completed"})).ok();
    let contacts = client.contacts("ann");
    let moved = contacts.iter().find(|listed| listed["contact_id"] == contact).unwrap();
    assert_eq!(moved["state"], "delivered");
    refused(&client.send("DELETE", &format!("{MESSAGES}/{ours}"), &[], b""), 409, "read_only");

    let path = format!("{MESSAGES}/{}", first["id"].as_str().unwrap());
    assert_eq!(client.send("DELETE", &path, &[], b"").status, 204);
    refused(&client.get(&path), 404, "unknown_resource");
    refused(&client.send("DELETE", &path, &[], b""), 404, "unknown_resource");
    assert_eq!(used(client, "ann"), 2, "it has happened");
}

#[test]
fn a_message_for_nobody_is_found_by_its_words_and_in_pages() {
    let (_home, node) = start();
    let client = node.client();
    for text in ["costs $5, now", "second", "third"] {
        let body = json!({"content": text, "messageType": "Email", "sender": {}, "receiver": [{}]});
        create(client, MESSAGES, &body);
    }
    let found = client.get(&format!("{MESSAGES}?content=costs%20%245,%20now&messageType=Email")).ok();
    assert_eq!(found[0]["content"], "costs $5, now");
    assert_eq!(found.as_array().unwrap().len(), 1);
    let page = client.get(&format!("{MESSAGES}?limit=2&offset=0&sort=-content"));
    let texts: Vec<Json> =
        page.json().as_array().unwrap().iter().map(|message| message["content"].clone()).collect();
    assert_eq!((page.status, texts), (206, vec![json!("third"), json!("second")]));
    assert_eq!((page.header("x-total-count"), page.header("x-result-count")), ("3", "2"));
    assert!(page.header("link").contains("offset=2&limit=2>; rel=\"next\""), "{}", page.header("link"));
    assert_eq!(client.get(&format!("{MESSAGES}?limit=3")).status, 200);

    refused(&client.json("POST", MESSAGES, &json!({"content": "x"})), 400, "bad_request");
    refused(&client.send("POST", MESSAGES, &[("content-type", "application/json")], b"{"), 400, "bad_json");
    refused(&client.get(&format!("{MESSAGES}?limit=many")), 400, "bad_query");
    refused(&client.get(&format!("{MESSAGES}?filter=$.x")), 501, "not_implemented");
    refused(&client.get("/tmf-api/communicationManagement/v4/none"), 404, "not_found");
    refused(&client.json("PUT", MESSAGES, &json!({})), 405, "method_not_allowed");
}

fn consents(profile: &Json) -> Vec<(&str, &str)> {
    let all = profile["partyPrivacyProfileCharacteristic"].as_array().unwrap();
    all.iter()
        .map(|characteristic| {
            (characteristic["name"].as_str().unwrap(), characteristic["value"].as_str().unwrap())
        })
        .collect()
}

#[test]
fn a_privacy_profile_is_what_the_customer_consented_to() {
    let (_home, node) = start();
    let client = node.client();
    let specification = client.get(SPECIFICATIONS).ok()[0].clone();
    assert!(specification["partyPrivacyProfileSpecCharacteristic"].as_array().unwrap().len() > 3);
    let path = format!("{SPECIFICATIONS}/{}", specification["id"].as_str().unwrap());
    assert_eq!(client.get(&path).ok(), specification);

    let characteristic = |name: &str, value: &str| json!({"name": name, "value": value});
    let request_body = json!({
        "agreedByParty": {"id": "ann", "@referredType": "Individual"},
        "partyPrivacyProfileSpecification": {"id": specification["id"]},
        "partyPrivacyProfileCharacteristic": [
            characteristic("SMS", "Yes"), characteristic("Profiling", "Yes"), characteristic("Smoke signals", "Yes")
        ],
        "validFor": {"startDateTime": "2026-01-01T00:00:00Z"}
    });
    let made = create(client, PROFILES, &request_body);
    assert_eq!(made["agreedByParty"], request_body["agreedByParty"]);
    let known = client.get("/v1/customers/ann/consents").ok();
    let known: Vec<_> = known["consents"]
        .as_array()
        .unwrap()
        .iter()
        .map(|consent| {
            (
                consent["purpose"].as_str().unwrap(),
                consent["channel"].as_str().unwrap(),
                consent["state"].as_str().unwrap(),
            )
        })
        .collect();
    assert_eq!(known.len(), 2, "nobody consents to what nobody knows: {known:?}");
    assert!(
        known.contains(&("marketing", "sms", "granted")) && known.contains(&("profiling", "any", "granted"))
    );

    let path = format!("{PROFILES}/{}", made["id"].as_str().unwrap());
    let patch = json!({"agreedByParty": request_body["agreedByParty"], "partyPrivacyProfileCharacteristic": [characteristic("sms", "No")]});
    client.json("PATCH", &path, &patch).ok();
    let now = client.get(&path).ok();
    assert!(consents(&now).contains(&("Profiling", "Yes")), "{now}");
    assert!(
        consents(&now).iter().any(|(name, value)| name.eq_ignore_ascii_case("sms") && *value == "No"),
        "{now}"
    );
    let again = client.json("POST", PROFILES, &request_body).json();
    assert!(
        consents(&again).contains(&("SMS", "No")),
        "a yes that was said earlier undoes no later no: {again}"
    );

    let mut over = request_body;
    over["agreedByParty"]["id"] = json!("cat");
    over["validFor"]["endDateTime"] = json!("2026-02-01T00:00:00Z");
    assert!(consents(&create(client, PROFILES, &over)).contains(&("SMS", "No")), "a yes that has ended");

    client.grant("bob");
    let bob = client.get(&format!("{PROFILES}?agreedByParty.id=bob")).ok();
    assert_eq!(consents(&bob[0]).len(), 2, "told by another door");
    assert_eq!(client.send("DELETE", &path, &[], b"").status, 204);
    refused(&client.get(&path), 404, "unknown_resource");
    let known = client.get("/v1/customers/ann/consents").ok();
    assert!(
        known["consents"].as_array().unwrap().iter().all(|consent| consent["state"] != "granted"),
        "{known}"
    );
    refused(&client.json("POST", PROFILES, &json!({})), 400, "bad_request");
}

#[test]
fn a_customers_tags_are_characteristics_and_a_deletion_erases() {
    let (_home, node) = start();
    let client = node.client();
    let party = json!({"id": "ann", "@referredType": "Individual"});
    let body = json!({
        "name": "Ann's line", "engagedParty": party,
        "characteristic": [{"name": "age", "value": 41}, {"name": "shoe size", "value": 38}]
    });
    let made = create(client, CUSTOMERS, &body);
    assert_eq!(
        (&made["id"], &made["@type"], &made["engagedParty"]),
        (&json!("ann"), &json!("Customer"), &party)
    );
    assert_eq!(client.value("ann", "age"), 41);
    create(client, CUSTOMERS, &json!({"name": "A corrected name", "engagedParty": party}));
    assert_eq!(ids(&client.get(CUSTOMERS).ok()), ["ann"], "the same customer again");
    create(client, CUSTOMERS, &json!({"id": "line-2", "name": "Another line", "engagedParty": party}));
    assert_eq!(ids(&client.get(&format!("{CUSTOMERS}?name=Another%20line")).ok()), ["line-2"]);
    assert_eq!(ids(&client.get(&format!("{CUSTOMERS}?engagedParty.id=ann")).ok()), ["ann", "line-2"]);

    let path = format!("{CUSTOMERS}/ann");
    let patch = json!({"name": "Ann", "characteristic": [{"name": "plan", "value": "prepaid"}]});
    assert_eq!(client.json("PATCH", &path, &patch).ok()["name"], "Ann");
    let tags = client.get(&path).ok()["characteristic"].clone();
    let value = |name: &str| {
        tags.as_array().unwrap().iter().find(|characteristic| characteristic["name"] == name).unwrap()["value"].clone()
    };
    assert_eq!((value("age"), value("plan")), (json!(41), json!("prepaid")));
    let wrong = json!({"characteristic": [{"name": "age", "value": "old"}]});
    assert_eq!(client.json("PATCH", &path, &wrong).status, 422);

    create(client, MESSAGES, &message("hello", &["ann"]));
    assert_eq!(client.send("DELETE", &path, &[], b"").status, 204);
    refused(&client.get(&path), 404, "unknown_resource");
    assert_eq!(client.get(MESSAGES).ok(), json!([]), "nothing tells of an erased customer");
    refused(&client.json("POST", CUSTOMERS, &json!({"name": "x"})), 400, "bad_request");
}

#[test]
fn an_inventory_moves_what_customers_own_and_their_tags() {
    let (_home, node) = start();
    let client = node.client();
    let product = json!({
        "id": "p-17", "status": "active", "productOffering": {"id": "data-s"},
        "relatedParty": [{"id": "ann", "role": "Customer", "@referredType": "Customer"}],
        "productPrice": [{"priceType": "recurring", "price": {"taxIncludedAmount": {"unit": "EUR", "value": 24.5}}}]
    });
    let made = create(client, PRODUCTS, &product);
    for name in ["billingAccount", "productOffering", "productCharacteristic", "productPrice", "relatedParty"]
    {
        assert!(!made[name].is_null(), "{name} in {made}");
    }
    let view = client.view("ann");
    assert_eq!((&view["products"], &view["tags"]["used_mb"]["value"]), (&json!(["data-s"]), &json!(24.5)));
    assert_eq!(ids(&client.get(&format!("{PRODUCTS}?relatedParty.id=ann&status=active")).ok()), ["p-17"]);

    let event = |id: &str, at: &str, product: Json| json!({"eventId": id, "eventTime": at, "eventType": "ProductStateChangeEvent", "event": {"product": product}});
    let listener = |name: &str| format!("/tmf-api/productInventory/v4/listener/{name}");
    let send_event = |id: &str, at: &str, status: &str| {
        let body = event(id, at, json!({"id": "p-17", "status": status}));
        let reply = client.json("POST", &listener("productStateChangeEvent"), &body);
        assert_eq!(reply.status, 201, "{reply}");
    };
    let later = "2099-01-01T00:00:00Z";
    let early = event("e0", later, json!({"id": "p-17", "status": "terminated"}));
    refused(&client.json("POST", &listener("productStateChangeEvent"), &early), 422, "time_in_future");
    send_event("e1", "2026-01-01T00:00:00Z", "terminated");
    assert_eq!(client.view("ann")["products"], json!(["data-s"]), "a late event undoes nothing newer");
    assert_eq!(client.get(&format!("{PRODUCTS}/p-17")).ok()["status"], "active");
    client.json("PATCH", &format!("{PRODUCTS}/p-17"), &json!({"status": "terminated"})).ok();
    assert_eq!(client.view("ann")["products"], json!([]));

    refused(&client.json("POST", PRODUCTS, &json!({"status": "sold"})), 400, "bad_request");
    refused(&client.json("POST", &listener("productSoldEvent"), &json!({})), 404, "unknown_resource");
    refused(&client.get(&format!("{PRODUCTS}/p-18")), 404, "unknown_resource");
}

#[test]
fn consent_platform_event_does_not_override_a_later_record() {
    let (_home, node) = start();
    let client = node.client();
    let check = |what: &str, day: &str, (value, since): (&str, &str), expected: &str| {
        let request_body = json!({
            "agreedByParty": {"id": "ann"},
            "validFor": {"startDateTime": format!("{since}T00:00:00Z")},
            "partyPrivacyProfileCharacteristic": [{"name": "SMS", "value": value}],
        });
        assert_eq!(notify(client, PROFILES, what, (day, day), &request_body).status, 201);
        assert_eq!(
            client.get("/v1/customers/ann/consents").ok()["consents"][0]["state"],
            expected,
            "{what} {day}"
        );
    };
    check("Create", "2026-01-01", ("Yes", "2026-01-01"), "granted");
    check("AttributeValueChange", "2026-01-02", ("No", "2026-01-01"), "denied");
    check("AttributeValueChange", "2026-01-03", ("Yes", "2026-01-01"), "denied");
    check("AttributeValueChange", "2026-01-05", ("Yes", "2026-01-05"), "granted");
    check("AttributeValueChange", "2026-01-02", ("No", "2026-01-01"), "granted");
    check("Delete", "2026-01-04", ("Yes", "2026-01-01"), "granted");
    check("Delete", "2026-01-06", ("Yes", "2026-01-05"), "withdrawn");
}

#[test]
fn a_hub_is_notified_until_it_is_deleted() {
    let (_home, node) = start();
    let client = node.client();
    let gateway = Gateway::new();
    let hub = "/tmf-api/recommendationManagement/v4/hub";
    let made = client.json("POST", hub, &json!({"callback": gateway.url("events")}));
    assert_eq!((made.status, &made.json()["callback"]), (201, &json!(gateway.url("events"))), "{made}");
    client.grant("ann");
    let decided = client.decide("ann", &json!({"channel": "app"})).ok();
    let id = format!("ann.{}", decided["decision_id"].as_str().unwrap());
    let notification = until("a notification", || gateway.received().into_iter().next()).body;
    assert_eq!(notification["eventType"], "QueryProductRecommendationCreateEvent");
    let resource = &notification["event"]["queryProductRecommendation"];
    assert_eq!((&resource["id"], &resource["state"]), (&json!(id), &json!("done")));
    let path = resource["href"].as_str().unwrap().trim_start_matches(client.server()).to_owned();
    assert_eq!(client.get(&path).ok()["id"], id);

    let path = made.header("location").trim_start_matches(client.server()).to_owned();
    assert_eq!(client.send("DELETE", &path, &[], b"").status, 204);
    refused(&client.send("DELETE", &path, &[], b""), 404, "unknown_resource");
    refused(&client.json("POST", hub, &json!({"callback": "events"})), 400, "bad_request");
    let other = "/tmf-api/troubleTicket/v4/hub";
    refused(
        &client.json("POST", other, &json!({"callback": gateway.url("events")})),
        404,
        "unknown_resource",
    );
}
