//! Erasure requests: their effect on consent, their deadline, a restore, and what they disclose.

use super::site::{HOUR, MINUTE, OptOutFixture, ok};
use crate::access::{ADMIN, call_with_token, start_with_auth, token};
use crate::{Json, PLAYBOOK, json};
use tests::harness::until;

fn request(site: &OptOutFixture, method: &str, customer: &str) {
    ok(&site.client.send(method, &format!("/v1/customers/{customer}/erasure-request"), &[], b""));
    site.clock.advance(MINUTE);
}

fn open_requests(site: &OptOutFixture) -> Json {
    ok(&site.client.get("/v1/erasure-requests")).json()["requests"].take()
}

#[test]
fn a_request_becomes_overdue_and_deleting_it_restores_no_consent() {
    tests::isolate!();
    let site = OptOutFixture::start("marketing", "");
    site.add("ann", "+491701234567");
    let history = || site.client.get("/v1/customers/ann/consents").json()["history"].take();
    request(&site, "POST", "ann");
    let first = history();
    site.clock.advance(27 * 24 * HOUR);
    request(&site, "POST", "ann");
    assert_eq!((history(), &open_requests(&site)[0]["overdue"]), (first, &json!(false)));
    site.clock.advance(24 * HOUR);
    assert_eq!(open_requests(&site)[0]["overdue"], true);
    assert!(String::from_utf8_lossy(&site.client.get("/console/customers").body).contains("Overdue"));
    until("the gauge is set", || {
        site.catch_up();
        (site.client.metric("node_erasure_requests_overdue") == Some(1.0)).then_some(())
    });
    request(&site, "DELETE", "ann");
    assert_eq!(
        (open_requests(&site), site.withheld_reason("ann", "sms")),
        (json!([]), Some("consent".into()))
    );
}

#[test]
fn a_replay_in_any_order_restores_open_requests_and_long_stops() {
    let [lost, restored] = [(); 2].map(|()| OptOutFixture::start("marketing", ""));
    for (customer, number) in [("ann", "+491701000001"), ("bob", "+491701000002"), ("cyd", "+491701000003")] {
        lost.add(customer, number);
        restored.add(customer, number);
    }
    let stop = json!({"reply_id": "r".repeat(200), "channel": "sms", "text": "STOP. ".repeat(200)});
    lost.call_for("cyd", "POST", "/replies", &stop);
    for (method, customer) in [("POST", "ann"), ("POST", "bob"), ("DELETE", "bob")] {
        request(&lost, method, customer);
    }
    let facts = until("all facts are readable", || {
        let facts = String::from_utf8(lost.client.get("/v1/facts").body).unwrap();
        (facts.matches("rapport.erasure_request").count() == 3).then_some(facts)
    });
    restored.clock.advance(HOUR);
    let lines: Vec<&str> = facts.lines().rev().collect();
    for _ in 0..2 {
        assert_eq!(
            restored.call("POST", "/v1/journal/replay", &json!({"lines": lines}))["rejected"],
            json!([])
        );
        assert_eq!(open_requests(&restored), open_requests(&lost));
    }
    assert_eq!(open_requests(&restored)[0]["customer"], "ann");
    for customer in ["ann", "bob", "cyd"] {
        assert_eq!(restored.withheld_reason(customer, "sms").as_deref(), Some("consent"), "{customer}");
    }
}

#[test]
fn a_request_resolves_an_alias_only_for_roles_that_see_customers() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PLAYBOOK, |_| {});
    let grant = json!([{"purpose": "marketing", "channel": "any", "state": "granted"}]);
    ok(&call_with_token(&client, ADMIN, "PUT", "/v1/customers/crm-7/consents", &grant));
    ok(&call_with_token(&client, ADMIN, "PUT", "/v1/customers/crm-7/aliases/491701234567", &json!({})));
    for (role, expected) in [("ingest", "491701234567"), ("agent", "crm-7")] {
        let (_, secret) = token(&client, &json!({"name": role, "role": role}));
        let call = |method| {
            ok(&call_with_token(
                &client,
                &secret,
                method,
                "/v1/customers/491701234567/erasure-request",
                &Json::Null,
            ))
            .json()
        };
        assert_eq!(call("POST")["requests"][0]["customer"], expected);
        assert_eq!(call("DELETE"), json!({"requests": [], "omitted": 0}));
    }
    node.stop().unwrap();
}
