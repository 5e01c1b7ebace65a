//! The way that the conformance kits go through each API: two resources with the least they may say, then lists, fields, filters, a
//! change, a deletion, and an id that is not there.

use super::{CATALOGUE, CUSTOMERS, MESSAGES, OFFERINGS, PRODUCTS, PROFILES, RECOMMENDATIONS, SPECIFICATIONS};
use super::{create, ids, refused, start};
use crate::harness::Client;
use serde_json::{Value as Json, json};

#[test]
fn every_api_meets_its_conformance_kit() {
    let (_home, node) = start();
    let client = node.client();
    let check = |collection: &str, body: &dyn Fn(&str) -> Json, mandatory: &str, patch: Option<Json>| {
        let made = ["one", "two"].map(|word| {
            let made = create(client, collection, &body(word));
            assert_includes(&made, &body(word));
            made
        });
        let listed = read(client, collection, mandatory);
        assert!(
            made.iter().all(|resource| ids(&listed).contains(&resource["id"].as_str().unwrap())),
            "{listed}"
        );
        let Some(patch) = patch else { return };
        let path = format!("{collection}/{}", made[0]["id"].as_str().unwrap());
        let kind = [("content-type", "application/merge-patch+json")];
        assert_includes(&client.send("PATCH", &path, &kind, patch.to_string().as_bytes()).ok(), &patch);
        assert_includes(&client.get(&path).ok(), &patch);
        assert_eq!(client.send("DELETE", &path, &[], b"").status, 204, "{path}");
        refused(&client.get(&path), 404, "unknown_resource");
        refused(&client.json("PATCH", &path, &patch), 404, "unknown_resource");
        refused(&client.send("DELETE", &path, &[], b""), 404, "unknown_resource");
    };
    let named = |word: &str| json!({"name": word});
    let renamed = || Some(json!({"name": "another"}));
    let always = "lastUpdate lifecycleStatus name";
    check(OFFERINGS, &named, &format!("{always} productSpecification/id"), renamed());
    check(&format!("{CATALOGUE}/productOfferingPrice"), &named, &format!("{always} priceType"), renamed());
    check(&format!("{CATALOGUE}/productSpecification"), &named, always, renamed());
    check(&format!("{CATALOGUE}/category"), &named, always, renamed());

    let asked = |id: &str| json!({"productOrderItem": [{"id": id}], "category": [{"id": id}], "shoppingCartItem": [{"id": id}]});
    check(RECOMMENDATIONS, &asked, "recommendationItem productOrderItem category shoppingCartItem", None);
    let message = |word: &str| json!({"content": format!("{word} for $5"), "messageType": "SMS", "receiver": [{}], "sender": {}});
    check(MESSAGES, &message, "content messageType receiver sender", Some(json!({"state": "failed"})));
    let of_product = "status billingAccount productOffering productCharacteristic productPrice relatedParty";
    check(PRODUCTS, &|word| json!({"name": word, "status": "active"}), of_product, renamed());
    let party = |id: &str| json!({"id": id, "@referredType": "Individual"});
    let customer = |word: &str| json!({"name": word, "engagedParty": party(word)});
    check(CUSTOMERS, &customer, "@type name engagedParty/id engagedParty/@referredType", renamed());

    let specifications = read(client, SPECIFICATIONS, "partyPrivacyProfileSpecCharacteristic");
    let profile = |word: &str| {
        json!({
            "agreedByParty": party(&format!("party-{word}")),
            "partyPrivacyProfileSpecification": {"id": specifications[0]["id"]},
            "partyPrivacyProfileCharacteristic": [{"name": word, "value": "any"}],
        })
    };
    let of_profile =
        "agreedByParty/@referredType partyPrivacyProfileSpecification/id partyPrivacyProfileCharacteristic";
    check(PROFILES, &profile, of_profile, renamed());
}

/// The list. Each resource has the mandatory attributes, and is found by those that are texts, unencoded as kits send them.
fn read(client: &Client, collection: &str, mandatory: &str) -> Json {
    let reply = client.get(collection);
    let listed = reply.ok();
    let all = listed.as_array().unwrap();
    let first = &listed[0];
    assert_eq!(reply.header("x-total-count"), all.len().to_string());
    assert_eq!(client.get(&format!("{collection}/{}", first["id"].as_str().unwrap())).ok(), *first);
    for path in mandatory.split(' ').chain(["id", "href"]) {
        let value = |resource: &Json| resource.pointer(&format!("/{path}")).cloned().unwrap_or_default();
        assert!(all.iter().all(|resource| !value(resource).is_null()), "{path} in {listed}");
        let name = path.split('/').next().unwrap();
        let only: Json = all
            .iter()
            .map(|resource| json!({"id": resource["id"], "href": resource["href"], (name): resource[name]}))
            .collect();
        assert_eq!(client.get(&format!("{collection}?fields={name}")).ok(), only);
        if let Some(text) = value(first).as_str() {
            let query = format!("{collection}?{}={}", path.replace('/', "."), text.replace(' ', "%20"));
            let same: Json = all.iter().filter(|resource| value(resource) == text).cloned().collect();
            assert_eq!(client.get(&query).ok(), same, "{query}");
        }
    }
    refused(&client.get(&format!("{collection}/nothing")), 404, "unknown_resource");
    listed
}

fn assert_includes(resource: &Json, submitted: &Json) {
    for (name, value) in submitted.as_object().unwrap() {
        assert_eq!(resource[name], *value, "{name} in {resource}");
    }
}
