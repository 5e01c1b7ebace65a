//! Opt-outs that come with odd times, for unknown customers, or at an awkward moment.

use super::site::{HOUR, MINUTE, OptOutFixture};
use crate::{Json, json};
use tests::harness::until;

fn consent(state: &str, at: &str) -> Json {
    json!({"purpose": "marketing", "channel": "sms", "state": state, "at": at})
}

#[test]
fn an_opt_out_holds_whatever_its_time_and_whatever_comes_with_it() {
    let site = OptOutFixture::start("marketing", "");
    let put = |customer: &str, records: Json| {
        site.client.json("PUT", &format!("/v1/customers/{customer}/consents"), &records)
    };
    let undated = json!({"purpose": "marketing", "channel": "sms", "state": "withdrawn"});
    let cases = [
        ("future", vec![json!([consent("withdrawn", "2032-01-01T00:00:00Z")])], 200),
        ("beside-a-bad-grant", vec![json!([consent("granted", "2032-01-01T00:00:00Z"), undated])], 422),
        (
            "after-a-fast-clock",
            vec![json!([consent("granted", "2031-03-10T12:05:00Z")]), json!([undated])],
            200,
        ),
    ];
    for (customer, requests, status) in &cases {
        site.add(customer, "+491701234567");
        let statuses: Vec<u16> =
            requests.iter().map(|records| put(customer, records.clone()).status).collect();
        assert_eq!(statuses.last(), Some(status), "{customer}");
    }
    site.clock.advance(HOUR);
    for (customer, ..) in &cases {
        assert_eq!(site.withheld_reason(customer, "sms").as_deref(), Some("consent"), "{customer}");
    }
    put("future", json!([consent("granted", "2031-03-10T12:30:00Z")]));
    assert_eq!(site.withheld_reason("future", "sms"), None, "a future time counted as now");

    site.add("late", "+491701234567");
    let stop = json!({"reply_id": "r1", "channel": "sms", "text": "STOP", "at": "1970-01-21T00:00:00Z"});
    assert_eq!(site.call_for("late", "POST", "/replies", &stop)["applied"], true);
    assert_eq!(site.withheld_reason("late", "sms").as_deref(), Some("consent"));
}

#[test]
fn unmatched_opt_out_is_reported_and_stored() {
    let site = OptOutFixture::start("marketing", "");
    for noted in [1, 0] {
        let answer =
            site.call_for("ann", "PUT", "/consents", &json!([consent("withdrawn", "2031-03-10T11:00:00Z")]));
        assert_eq!(answer, json!({"noted": noted, "matched": false}));
    }
    site.add("ann", "+491701234567");
    assert_eq!(site.withheld_reason("ann", "sms").as_deref(), Some("consent"));

    // Nothing was sent to this number yet, so nobody knows whose it is.
    site.add("bob", "+491707654321");
    let write = |id: &str, text: &str| {
        let answer = site.call_for(
            "491707654321",
            "POST",
            "/replies",
            &json!({"reply_id": id, "channel": "sms", "text": text}),
        );
        site.clock.advance(MINUTE);
        answer
    };
    let answer = write("r1", "STOP");
    assert_eq!((&answer["applied"], &answer["matched"]), (&json!(true), &json!(false)));
    assert_eq!(site.withheld_reason("bob", "sms").as_deref(), Some("blocklisted"));
    assert_eq!(write("r2", "START")["applied"], true);
    assert_eq!(site.withheld_reason("bob", "sms"), None);
}

#[test]
fn start_resumes_what_a_default_basis_permitted() {
    let bases = "purposes: {marketing: {default_basis: legitimate_interest}, profiling: {default_basis: legitimate_interest}}\n";
    let site = OptOutFixture::start("marketing", bases);
    site.tag("ann", &json!({"msisdn": "+491701234567", "gets": "sale"}));
    assert_eq!(site.withheld_reason("ann", "sms"), None);
    for (text, expected) in [("STOP", Some("consent")), ("START", None)] {
        site.clock.advance(MINUTE);
        site.call_for("ann", "POST", "/replies", &json!({"reply_id": text, "channel": "sms", "text": text}));
        assert_eq!(site.withheld_reason("ann", "sms").as_deref(), expected, "{text}");
    }
}

#[test]
fn a_message_that_waits_for_a_busy_gateway_is_cleared_again() {
    let site = OptOutFixture::start("marketing", "");
    for customer in ["first", "second", "third"] {
        site.add(customer, "+491701234567");
    }
    site.stalling(|| {
        for customer in ["first", "second", "third"] {
            site.deliver(customer, "slow");
        }
        site.clock.advance(MINUTE);
        site.call_for(
            "second",
            "PUT",
            "/consents",
            &json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]),
        );
    });
    until("the third message arrives", || site.received("third").pop());
    site.clock.advance(HOUR);
    site.settle("second");
    assert_eq!(site.received("second"), [] as [Json; 0]);
    assert_eq!(site.view("second")["outbox"]["unsent"][0]["code"], "consent");
}

#[test]
fn a_profile_with_an_end_date_permits_until_then() {
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", "+491701234567");
    let profiles = "/tmf-api/privacyManagement/v4/partyPrivacyProfile";
    let id = site.client.get(&format!("{profiles}?agreedByParty.id=ann")).json()[0]["id"].take();
    site.call(
        "PATCH",
        &format!("{profiles}/{}", id.as_str().unwrap()),
        &json!({"validFor": {"endDateTime": "2031-03-10T12:30:00Z"}}),
    );
    assert_eq!(site.withheld_reason("ann", "sms"), None);
    site.clock.advance(HOUR);
    assert_eq!(site.withheld_reason("ann", "sms").as_deref(), Some("consent"));
}

#[test]
fn one_click_opts_out_of_the_messages_channel_and_of_all_once_the_message_has_expired() {
    let site = OptOutFixture::start("marketing", "");
    for (customer, number, days, expected) in [
        ("ann", "+491700000001", 100, json!([["marketing", "sms"]])),
        ("bob", "+491700000002", 102, json!([["marketing", "any"], ["telesales", "any"]])),
    ] {
        site.add(customer, number);
        let message = site.send(customer, "sms");
        site.clock.advance(HOUR * 24 * days);
        site.unsubscribe(&message, "https://webmail.example", "List-Unsubscribe=One-Click");
        let view = site.view(customer);
        let consents = view["consents"].as_array().unwrap().iter();
        let withdrawn = consents.filter(|record| record["state"] == "withdrawn");
        let scopes = withdrawn.map(|record| json!([record["purpose"], record["channel"]]));
        assert_eq!(Json::from_iter(scopes), expected);
    }
}
