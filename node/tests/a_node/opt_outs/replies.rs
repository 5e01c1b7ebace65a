//! What a STOP covers, and the forms in which gateways deliver it.

use super::site::{MINUTE, OptOutFixture, ok};
use crate::json;
use storage::StoreError;
use storage::faulty::{Fault, Operation};

const SHARED: &str = "+491701234567";
const OPEN: [&str; 2] = ["", ""];
const STOPPED: [&str; 2] = ["blocklisted", "consent"];

/// Ann and Bob share a number, and Bob was texted last.
fn with_shared_number() -> OptOutFixture {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", SHARED);
    site.add("bob", SHARED);
    site.send("bob", "sms");
    site
}

fn withheld_reasons(site: &OptOutFixture) -> [String; 2] {
    site.clock.advance(MINUTE);
    ["ann", "bob"].map(|customer| site.withheld_reason(customer, "sms").unwrap_or_default())
}

#[test]
fn a_stop_covers_all_channels_and_customers_of_its_address_until_start() {
    let site = with_shared_number();
    for (fields, expected) in [
        ("id=1&content=STOP", STOPPED),
        ("id=2&content=START", OPEN),
        ("id=1&content=STOP", OPEN),
        ("id=3&content=STOP", STOPPED),
        ("id=2&content=START", STOPPED),
    ] {
        ok(&site.reply_by_form(SHARED, fields));
        assert_eq!(withheld_reasons(&site), expected, "{fields}");
    }
    assert_eq!(site.withheld_reason("bob", "slow"), None, "a channel to another address");
    site.tag("ann", &json!({"gets": "notice"}));
    assert_eq!(site.send("ann", "sms")["purpose"], "service");
}

#[test]
fn only_a_dated_grant_of_the_customer_who_stopped_overrides_the_stop() {
    let site = with_shared_number();
    let stop = |customer| {
        site.call_for(
            customer,
            "POST",
            "/replies",
            &json!({"reply_id": "1", "channel": "shortcode", "text": "STOP"}),
        )
    };
    assert_eq!(stop("bob")["contact_id"], site.received("bob")[0]["contact_id"]);
    assert_eq!(withheld_reasons(&site), STOPPED);
    for (at, expected) in [(None, STOPPED), (Some("2031-03-10T12:02:00Z"), ["blocklisted", ""])] {
        let grant = json!([{"purpose": "marketing", "channel": "any", "state": "granted", "at": at}]);
        for customer in ["ann", "bob"] {
            site.call_for(customer, "PUT", "/consents", &grant);
        }
        assert_eq!(withheld_reasons(&site), expected, "{at:?}");
    }
    stop("bob");
    assert_eq!(withheld_reasons(&site), ["blocklisted", ""], "a repeat");
    stop("ann");
    assert_eq!(withheld_reasons(&site), ["consent", "blocklisted"]);
}

#[test]
fn a_stop_is_not_acknowledged_before_its_address_is_listed() {
    let site = with_shared_number();
    site.store.set_fault_policy(|call| match call.operation {
        Operation::WriteRows => Fault::FailBefore(StoreError::Unavailable("down".into())),
        _ => Fault::Pass,
    });
    assert_eq!(site.reply_by_form(SHARED, "id=1&content=STOP").status, 503);
    site.store.heal();
    assert_eq!(ok(&site.reply_by_form(SHARED, "id=1&content=STOP")).body, b"ACK/Jasmin");
    assert_eq!(withheld_reasons(&site), STOPPED);
}

#[test]
fn an_undecodable_reply_is_refused_and_an_oversized_stop_is_not() {
    let site = with_shared_number();
    let refused = site.reply_by_form(SHARED, "coding=4&content=%D1%F2%EE%EF");
    assert_eq!((refused.status, &refused.json()["code"]), (422, &json!("undecodable_text")));
    assert_eq!(withheld_reasons(&site), OPEN);
    ok(&site.reply_by_form(SHARED, &format!("id={0}&content=STOP.{0}", "x".repeat(2_000))));
    assert_eq!(withheld_reasons(&site), STOPPED);
}

#[test]
fn every_item_of_a_callback_counts_even_after_a_bad_one() {
    let site = with_shared_number();
    let post = |path: &str, body| site.client.json("POST", &format!("/v1/channels/{path}"), &body).status;
    site.send("ann", "sms");
    let report = |id: &str| json!({"customer": id, "id": site.received(id)[0]["contact_id"], "status": "OK"});
    let unknown = json!({"customer": "ann", "id": "c-unknown", "status": "OK"});
    let batches = json!({"batches": [{"reports": [unknown, report("ann")]}, {"reports": [report("bob")]}]});
    assert_eq!(post("bulk/receipts", batches), 200);
    assert_eq!(["ann", "bob"].map(|id| site.view(id)["contacts"][0]["state"].take()), ["delivered"; 2]);

    let text = |text| json!({"from": SHARED, "text": text, "content": text});
    for (path, body, status, expected) in [
        ("bulk/replies", json!({"result": [text("STOP")]}), 400, OPEN),
        ("bulk/replies", json!({"results": []}), 200, OPEN),
        (
            "bulk/replies",
            json!({"results": [{"from": SHARED}, text("STOP")]}),
            400,
            ["consent", "blocklisted"],
        ),
        ("shortcode/replies", json!([text("Hello"), text("START")]), 200, OPEN),
        (
            "indexed/replies",
            json!({"results": [text("Hello"), text("STOP")]}),
            200,
            ["consent", "blocklisted"],
        ),
    ] {
        assert_eq!(post(path, body.clone()), status, "{body}");
        assert_eq!(withheld_reasons(&site), expected, "{body}");
    }
}
