//! A run's message that has waited leaves only if its customer is still in the audience.

use super::tenant::Tenant;
use super::{DAY, MORNING, NIGHT};
use crate::opt_outs::site::ok;
use crate::{Json, json};
use std::time::Duration;
use tests::harness::until;

const AUDIENCES: &str = "audiences: [{id: excluded, list: true}, {id: debtors, match: 't.score > 0'}]\n";
const NOT_EXCLUDED: &str = "!in_audience('excluded')";

fn start(now: &str) -> Tenant {
    let tenant = Tenant::start(1, now, AUDIENCES);
    tenant.populate([1.0; 4]);
    tenant
}

/// `c0` pays, `c1` is excluded, and `c2` objects to profiling.
fn change_customers(tenant: &Tenant) {
    let client = tenant.client();
    tenant.clock.advance(Duration::from_secs(1));
    ok(&client.json("PATCH", "/v1/customers/c0/tags", &json!({"source": "crm", "set": {"score": 0}})));
    tenant.post("/v1/audiences/excluded", &json!({"add": ["c1"]}));
    let objection = json!([{"purpose": "profiling", "channel": "any", "state": "withdrawn"}]);
    ok(&client.json("PUT", "/v1/customers/c2/consents", &objection));
}

/// The recipients, and the counts of the messages that were not sent.
fn result(tenant: &Tenant) -> Json {
    tenant.settle(4);
    tenant.catch_up();
    json!([Vec::from_iter(tenant.received().into_keys()), tenant.show("run")["messages"]["not_sent"]])
}

#[test]
fn a_deferred_message_is_dropped_and_counted_unless_it_is_regulatory() {
    for (purpose, expected) in [
        ("marketing", json!([["c3"], {"not_in_audience": 2, "profiling": 1}])),
        ("service", json!([["c2", "c3"], {"not_in_audience": 2}])),
        ("regulatory", json!([["c0", "c1", "c2", "c3"], {}])),
    ] {
        let tenant = start(NIGHT);
        tenant.publish_with(&[
            ("c.purpose == 'marketing'", "c.channel == 'sms'"),
            (
                r#"purpose: marketing, value: {clv: "t.score"}"#,
                &format!("purpose: {purpose}, value: {{clv: 1}}"),
            ),
        ]);
        let is_notice = purpose != "marketing";
        tenant.begin(
            "run",
            &json!({"audience": "debtors", "segment": NOT_EXCLUDED, "purpose": purpose, "notice": is_notice}),
        );
        assert_eq!(tenant.ended("run")["counts"]["deferred"], 4, "{purpose}");

        change_customers(&tenant);
        tenant.advance_to(MORNING);
        assert_eq!(result(&tenant), expected, "{purpose}");
        tenant.stop();
    }
}

#[test]
fn a_message_that_waits_for_its_gateway_is_checked_too_and_so_is_its_retry() {
    let tenant = start(DAY);
    tenant.gateway.lock().unwrap().status = Some(429);
    tenant.begin("run", &json!({"audience": "debtors", "segment": NOT_EXCLUDED}));
    tenant.ended("run");
    let has_failed = |number: usize| tenant.outbox(number)["waiting"][0]["last_error"].is_string();
    until("all attempts have failed", || (0..4).all(has_failed).then_some(()));

    change_customers(&tenant);
    tenant.gateway.lock().unwrap().status = None;
    tenant.clock.advance(Duration::from_secs(3_600));
    assert_eq!(result(&tenant), json!([["c3"], {"not_in_audience": 2, "profiling": 1}]));

    let contact_id = tenant.outbox(1)["unsent"][0]["contact_id"].take();
    let path = format!("/v1/customers/c1/contacts/{}/retry", contact_id.as_str().unwrap());
    assert_eq!(tenant.post(&path, &json!({}))["contact_id"], Json::Null);
    assert_eq!(tenant.outbox(1)["unsent"][0]["code"], "not_in_audience");
    tenant.stop();
}

#[test]
fn a_message_is_dropped_if_its_audience_can_no_longer_be_evaluated() {
    let tenant = start(NIGHT);
    tenant.begin("run", &json!({"audience": "debtors"}));
    tenant.ended("run");
    tenant.publish_with(&[("id: debtors", "id: in-debt")]);
    tenant.advance_to(MORNING);
    assert_eq!(result(&tenant), json!([[], {"not_in_audience": 4}]));
    tenant.stop();
}

#[test]
fn the_launch_check_warns_of_an_excluded_list_that_was_never_loaded() {
    let tenant = Tenant::start(
        1,
        DAY,
        "audiences: [{id: a, list: true}, {id: b, list: true}, {id: others, match: \"!in_audience('a')\"}]\n",
    );
    tenant.populate([1.0; 2]);
    let warnings = |fields: Json| {
        let check = tenant.post("/v1/campaign-checks", &Tenant::body("run", &fields));
        let findings = check["findings"].as_array().unwrap().iter();
        findings.filter(|finding| finding["code"] == "list_not_loaded" && finding["blocks"] == false).count()
    };
    let neither = || json!({"segment": "t.score > 0 && !(in_audience('a') || in_audience('b'))"});
    assert_eq!([neither(), json!({"audience": "others"}), json!({"audience": "a"})].map(warnings), [2, 1, 0]);

    tenant.post("/v1/audiences/a", &json!({"add": ["c0"]}));
    assert_eq!(warnings(neither()), 1);

    // An empty load counts, but only once it is committed.
    let load = tenant.post("/v1/audiences/b/loads", &json!({}))["load"].take();
    assert_eq!(warnings(neither()), 1);
    tenant.post(&format!("/v1/audiences/b/loads/{load}/commit?force=true"), &json!({}));
    assert_eq!(warnings(neither()), 0);
    tenant.stop();
}

#[test]
fn the_launch_check_foresees_that_time_ends_a_membership() {
    let tenant = start(NIGHT);
    let check = tenant
        .post("/v1/campaign-checks", &Tenant::body("run", &json!({"segment": "now() < date('2031-03-11')"})));
    assert_eq!(check["excluded"], json!({"not_in_audience": 4}), "{check}");
    tenant.stop();
}
