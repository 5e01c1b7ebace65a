//! Silent programmes are reported for seven days.

use super::bad_recipients::number_of;
use super::{DAY, Duration, Tenant, with_customers};
use crate::json;
use crate::opt_outs::site::ok;
use tests::harness::until;

#[test]
fn a_silent_step_and_a_silent_recurring_run_need_attention() {
    let tenant = with_customers(DAY, 0);
    tenant.publish_with(&[(r#"when: "t.score >= 3", "#, "")]);
    for number in 0..100 {
        let path = format!("/v1/customers/c{number}/tags");
        ok(&tenant.client().json("PATCH", &path, &json!({"source": "crm", "set": {"score": 1}})));
    }
    tenant.begin("monthly", &json!({"every": "month"}));
    tenant.begin("once", &json!({}));
    tenant.begin("entries", &json!({"offers": null, "journey": "renewal"}));
    tenant.ended("once");
    tenant.ended("entries");
    until("the round has ended", || (tenant.show("monthly")["round"] == 2).then_some(()));
    tenant.catch_up();
    let items = || tenant.client().get("/v1/attention").json()["items"].take();
    let expected = json!([
        {"kind": "journey", "id": "renewal", "step": "remind", "total": 100, "failed": 100, "reason": "consent"},
        {"kind": "campaign", "id": "monthly", "step": null, "total": 100, "failed": 100, "reason": "consent"},
    ]);
    tenant.advance_to("2031-03-16T12:00:00Z");
    assert_eq!(items(), expected);
    let home = tenant.client().get("/console/home");
    assert!(
        String::from_utf8_lossy(&home.body).contains("Sent to 0 of 100 customers; main reason: no consent")
    );
    tenant.advance_to("2031-03-17T12:00:00Z");
    assert_eq!(items(), json!([]));
    tenant.stop();
}

#[test]
fn a_journey_that_nobody_enters_without_consent_to_profiling_says_so_everywhere() {
    let tenant = with_customers(DAY, 0);
    tenant.publish_with(&[(r#"on: renewal.due, when: "t.score >= 3""#, r#"when: "t.score < 1""#)]);
    let grant = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    let low = json!({"source": "crm", "set": {"score": 0.4}});
    for number in 0..10 {
        ok(&tenant.client().json("PUT", &format!("/v1/customers/c{number}/consents"), &grant));
        ok(&tenant.client().json("PATCH", &format!("/v1/customers/c{number}/tags"), &low));
    }
    tenant.catch_up();

    let preview = tenant.post("/v1/journey-previews", &json!({"journey": "renewal", "customer": "c0"}));
    assert_eq!([&preview["obstacle"], &preview["lacks_profiling"]], [&json!("profiling"), &json!(true)]);
    let look = tenant.post("/v1/campaign-checks", &json!({"run": "renew", "journey": "renewal"}));
    assert_eq!(look["excluded"], json!({"profiling": 10}));
    assert_eq!(
        tenant.client().get("/v1/journeys/renewal/messages").json()["missed"],
        json!({"profiling": 10})
    );

    let items = || tenant.client().get("/v1/attention").json()["items"].take();
    let expected = json!([{"kind": "journey", "id": "renewal", "step": null, "total": 10, "failed": 10, "reason": "profiling"}]);
    assert_eq!(items(), expected);
    let home = tenant.client().get("/console/home");
    assert!(String::from_utf8_lossy(&home.body).contains("10 of 10 triggers were missed"));

    // One entry is more than 5 % of the triggers.
    tenant.populate([0.2]);
    tenant.catch_up();
    assert_eq!(items(), json!([]));
    tenant.stop();
}

#[test]
fn a_rule_that_rarely_holds_needs_no_attention_while_most_customers_consent_to_profiling() {
    let tenant = with_customers(DAY, 0);
    tenant.publish_with(&[(r#"on: renewal.due, when: "t.score >= 3""#, r#"when: "t.score < 1""#)]);
    let grant = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    let high = json!({"source": "crm", "set": {"score": 5}});
    for number in 0..10 {
        ok(&tenant.client().json("PUT", &format!("/v1/customers/private{number}/consents"), &grant));
        ok(&tenant.client().json("PATCH", &format!("/v1/customers/private{number}/tags"), &high));
    }

    for (consenting, item_count) in [(30, 1), (31, 0)] {
        tenant.import(consenting);
        tenant.catch_up();
        let missed = tenant.client().get("/v1/journeys/renewal/messages").ok()["missed"].take();
        assert_eq!(missed, json!({"profiling": 10}));
        let items = tenant.client().get("/v1/attention").ok()["items"].take();
        assert_eq!(items.as_array().unwrap().len(), item_count, "{consenting}: {items}");
    }
    tenant.stop();
}

#[test]
fn refused_acceptances_are_counted_and_need_attention() {
    let orders = "orders: [{id: bundle, to: sms, cost: '2', budget: {amount: 1}}]";
    let tenant = Tenant::start(1, DAY, orders);
    tenant.publish_with(&[("{id: sale, ", "{id: sale, order: bundle, ")]);
    tenant.populate([5.0; 10]);
    for number in 0..10 {
        let path = format!("/v1/customers/c{number}");
        let decision =
            tenant.post(&format!("{path}/decisions"), &json!({"channel": "sms", "direction": "inbound"}));
        let acceptance =
            json!({"decision_id": decision["decision_id"], "offer": "sale", "response": "accepted"});
        for _ in 0..2 {
            assert_eq!(tenant.post(&format!("{path}/responses"), &acceptance)["code"], "order_budget");
        }
    }
    tenant.catch_up();

    let metrics = tenant.client().get("/metrics");
    assert!(
        String::from_utf8_lossy(&metrics.body)
            .contains(r#"actors_acceptances_refused_total{reason="order_budget"}"#)
    );
    let expected = json!([{"kind": "offer", "id": "sale", "step": null, "total": 10, "failed": 10, "reason": "order_budget"}]);
    assert_eq!(tenant.client().get("/v1/attention").json()["items"], expected);
    let home = tenant.client().get("/console/home");
    assert!(
        String::from_utf8_lossy(&home.body)
            .contains("10 of 10 acceptances were refused; main reason: order budget")
    );
    tenant.stop();
}

#[test]
fn a_run_with_refused_or_undelivered_messages_needs_attention() {
    let tenant = Tenant::start(1, DAY, "");
    tenant.import(60);
    tenant.set_gateway_script(|message| (if number_of(message) < 40 { 400 } else { 200 }, Duration::ZERO));
    tenant.begin("sale", &json!({}));
    tenant.ended("sale");
    tenant.pass(0);

    let items = || {
        tenant.catch_up();
        tenant.client().get("/v1/attention").ok()["items"].take()
    };
    let item = |reason, failed, total| json!({"kind": "campaign", "id": "sale", "step": null, "total": total, "failed": failed, "reason": reason});
    assert_eq!(items(), json!([item("failed", 40, 60)]));

    for (customer, contacts) in tenant.received().into_iter().take(15) {
        let receipt = json!({"contact_id": contacts.first(), "response": "failed"});
        tenant.post(&format!("/v1/customers/{customer}/responses"), &receipt);
    }
    assert_eq!(items(), json!([item("failed", 40, 60), item("undelivered", 15, 20)]));
    let metrics = String::from_utf8(tenant.client().get("/metrics").body).unwrap();
    let failed = metrics
        .lines()
        .find_map(|line| line.strip_prefix("actors_messages_failed_total ")?.parse::<u64>().ok());
    assert!(failed >= Some(55), "{failed:?}");
    tenant.stop();
}
