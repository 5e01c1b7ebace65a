//! Ambiguous and recycled phone numbers.

use super::site::{MINUTE, OptOutFixture};
use crate::{Json, json};

const GERMANY: &str =
    "aliases: [{kind: phone, country: DE}]\nblocklists: [{id: dnd, kind: phone, channels: [sms]}]\n";
const NUMBER: &str = "+491705550142";

fn reply(site: &OptOutFixture, address: &str, text: &str) -> Json {
    site.clock.advance(MINUTE);
    site.call(
        "POST",
        "/v1/replies",
        &json!({"address": address, "reply_id": text, "channel": "sms", "text": text}),
    )
}

fn is_listed(site: &OptOutFixture, list: &str, address: &str) -> bool {
    site.call("POST", &format!("/v1/blocklists/{list}/lookup"), &json!({"address": address}))["listed"]
        == true
}

fn add_alias(site: &OptOutFixture, customer: &str) {
    site.clock.advance(MINUTE);
    site.call_for(customer, "PUT", "/aliases/491705550142", &json!({}));
}

fn import_alias(site: &OptOutFixture, customer: &str) -> Json {
    let table = format!("customer,alias\n{customer},0170 5550142\n");
    site.client.send("POST", "/v1/imports/aliases", &[("content-type", "text/csv")], table.as_bytes()).json()
}

/// Retires the number from `ann`, and returns whether that changed anything.
fn retire(site: &OptOutFixture) -> bool {
    site.clock.advance(MINUTE);
    let response = site.call_for("ann", "POST", "/aliases/491705550142/retire", &json!({}));
    site.clock.advance(MINUTE);
    response["applied"] == true
}

fn bounce(site: &OptOutFixture) {
    site.call("POST", "/v1/responses", &json!({"address": NUMBER, "response": "bounced"}));
}

fn withheld(site: &OptOutFixture, customer: &str, offer: &str) -> String {
    site.tag(customer, &json!({"gets": offer}));
    site.withheld_reason(customer, "sms").unwrap_or_default()
}

/// `ann` has the number as an attribute and as an alias, and has got an offer there.
fn with_holder() -> OptOutFixture {
    let site = OptOutFixture::start("marketing", GERMANY);
    site.add("ann", "0170 5550142");
    add_alias(&site, "ann");
    site.send("ann", "sms");
    site
}

#[test]
fn an_ambiguous_number_is_withheld_and_only_its_stop_counts() {
    let site = OptOutFixture::start("marketing", GERMANY);
    site.add("ann", "491705550142.0");
    assert_eq!(site.send("ann", "sms")["to"], "491705550142");
    site.add("bob", "4791234567");
    assert_eq!(withheld(&site, "bob", "notice"), "no_address");
    for digits in ["4791234567", "15125550142"] {
        let numbers = [format!("+49{digits}"), format!("+{digits}")];
        for number in &numbers {
            site.add(&format!("c{number}"), number);
            site.send(&format!("c{number}"), "sms");
        }
        assert_eq!(
            ["YES", "STOP", "START"].map(|text| reply(&site, digits, text)["applied"] == true),
            [false, true, false]
        );
        assert!(numbers.iter().all(|number| is_listed(&site, "suppression", number)), "{digits}");
    }
}

#[test]
fn a_retired_number_acts_for_its_former_holder_only_after_alias_add() {
    let site = with_holder();
    assert_eq!([retire(&site), retire(&site)], [true, false]);
    site.tag("ann", &json!({"msisdn": NUMBER}));
    assert_eq!(withheld(&site, "ann", "notice"), "no_address");
    assert_eq!(reply(&site, NUMBER, "YES")["matched"], false);
    assert_eq!(import_alias(&site, "ann")["rejected"][0]["code"], "alias_retired");
    let late_bounce = json!({"contact_id": site.received("ann")[0]["contact_id"], "response": "bounced"});
    assert_eq!(site.call_for("ann", "POST", "/responses", &late_bounce)["blocklisted"], false);

    site.grant("survivor", &["marketing", "profiling"]);
    site.call_for("survivor", "POST", "/merge", &json!({"from": "ann", "merge_id": "m"}));
    assert_eq!(withheld(&site, "survivor", "notice"), "no_address");
    add_alias(&site, "survivor");
    assert_eq!(withheld(&site, "survivor", "notice"), "");
}

#[test]
fn the_next_holder_inherits_only_the_register() {
    let site = with_holder();
    reply(&site, NUMBER, "STOP");
    bounce(&site);
    site.call("POST", "/v1/blocklists/dnd", &json!({"add": [NUMBER]}));
    site.add("bob", NUMBER);
    assert_eq!(withheld(&site, "bob", "notice"), "blocklisted");
    retire(&site);
    assert_eq!(withheld(&site, "bob", "notice"), "");
    assert!(is_listed(&site, "suppression", NUMBER), "an attribute does not lift the STOP");
    assert_eq!(import_alias(&site, "bob")["applied"], 1);
    assert_eq!(["suppression", "dnd"].map(|list| is_listed(&site, list, NUMBER)), [false, true]);

    reply(&site, NUMBER, "START");
    site.tag("ann", &json!({"msisdn": "+491705550143"}));
    assert_eq!(withheld(&site, "ann", "sale"), "consent");

    reply(&site, NUMBER, "STOP");
    add_alias(&site, "bob");
    assert!(is_listed(&site, "suppression", NUMBER), "a newer STOP stays");
    bounce(&site);
    retire(&site);
    assert!(withheld(&site, "bob", "notice").contains("blocklisted"), "a newer bounce stays");
}

#[test]
fn neither_a_return_nor_a_removal_lifts_a_stop() {
    let site = with_holder();
    reply(&site, NUMBER, "STOP");
    retire(&site);
    add_alias(&site, "ann");
    add_alias(&site, "ann");
    assert_eq!(site.client.send("DELETE", "/v1/customers/ann/aliases/491705550142", &[], b"").status, 200);
    add_alias(&site, "bob");
    assert!(is_listed(&site, "suppression", NUMBER));
}

#[test]
fn a_number_that_is_only_an_attribute_can_be_retired() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", NUMBER);
    site.send("ann", "sms");
    reply(&site, NUMBER, "STOP");
    assert_eq!([retire(&site), retire(&site)], [true, false]);
    assert!(withheld(&site, "ann", "notice").contains("no_address"));
    add_alias(&site, "bob");
    assert!(!is_listed(&site, "suppression", NUMBER));
}
