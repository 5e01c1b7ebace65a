//! Every message of a run or a journey step is waiting, sent or not sent, in its totals and in its customer's delivery log.

use super::tenant::Tenant;
use super::{DAY, MORNING, NIGHT, with_customers};
use crate::opt_outs::site::ok;
use crate::{Json, json};
use std::time::Duration;
use tests::harness::until;

fn get(tenant: &Tenant, path: &str) -> Json {
    ok(&tenant.client().get(path)).json()
}

fn totals(tenant: &Tenant, run: &str) -> Json {
    tenant.catch_up();
    let messages = tenant.show(run)["messages"].take();
    json!([messages["waiting"], messages["sent"], messages["not_sent"]])
}

/// The state, reason and campaign of each entry, which must be the same in one page as in pages of one.
fn log(tenant: &Tenant, customer: &str) -> Json {
    let path = format!("/v1/customers/{customer}/deliveries");
    let mut entries = Vec::new();
    let mut query = String::new();
    for _ in 0..20 {
        let page = get(tenant, &format!("{path}?limit=1{query}"));
        entries.extend(page["deliveries"].as_array().unwrap().clone());
        let Some(cursor) = page["next_cursor"].as_str() else { break };
        query = format!("&cursor={cursor}");
    }
    assert_eq!(get(tenant, &path)["deliveries"], json!(entries));
    entries
        .iter()
        .map(|delivery| json!([delivery["state"], delivery["reason"], delivery["origin"]["campaign"]]))
        .collect()
}

fn explained(tenant: &Tenant, customer: &str, run: &str) -> Json {
    let answer = get(tenant, &format!("/v1/customers/{customer}/campaigns/{run}"));
    json!([answer["result"], answer["reason"]])
}

fn opt_out(tenant: &Tenant, customer: &str) {
    let withdrawal = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    ok(&tenant.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &withdrawal));
}

#[test]
fn a_publication_loses_no_waiting_message_of_a_stock() {
    // What is published while the whole stock waits, and how many messages may leave.
    for (from, to, expected) in [("text: Renew", "text: Stay", 3..=3), ("limit: 3", "limit: 2", 0..=2)] {
        let stock = "caps: [{id: stock, match: \"c.offer == 'sale'\", subject: offer_total, limit: 3}]\n";
        let tenant = Tenant::start(1, DAY, stock);
        tenant.populate([1.0; 5]);
        tenant.gateway.lock().unwrap().status = Some(429);
        tenant.begin("spring", &json!({}));
        assert_eq!(tenant.ended("spring")["counts"]["delivered"], 3);
        let has_failed = |number: &usize| tenant.outbox(*number)["waiting"][0]["last_error"].is_string();
        until("all attempts have failed", || ((0..5).filter(has_failed).count() == 3).then_some(()));
        tenant.hold("channel", "sms");
        assert_eq!(totals(&tenant, "spring"), json!([3, 0, {}]));
        tenant.publish_with(&[(from, to)]);
        tenant.gateway.lock().unwrap().status = None;
        tenant.release("channel:sms");
        tenant.clock.advance(Duration::from_secs(3_600));
        tenant.settle(5);
        let sent = tenant.message_count();
        assert!(expected.contains(&sent), "{to}: {sent} sent");
        let not_sent = if sent == 3 { json!({}) } else { json!({"cap": 3 - sent}) };
        assert_eq!(totals(&tenant, "spring"), json!([0, sent, not_sent]), "{to}");
        assert_eq!(get(&tenant, "/v1/unsent")["unsent"].as_array().unwrap().len(), 3 - sent);
        tenant.stop();
    }
}

#[test]
fn deferred_deliveries_are_accounted_for_through_an_opt_out_an_erasure_and_a_merge() {
    let tenant = with_customers(DAY, 5);
    tenant.begin("day", &json!({"segment": "t.score < 2"}));
    tenant.ended("day");
    tenant.settle(1);
    tenant.advance_to(NIGHT);
    tenant.begin("night", &json!({"segment": "t.score < 5"}));
    tenant.ended("night");
    assert_eq!(totals(&tenant, "night"), json!([4, 0, {}]));
    assert_eq!(log(&tenant, "c0"), json!([["waiting", "quiet_hours", "night"], ["sent", null, "day"]]));
    assert_eq!(explained(&tenant, "c0", "night"), json!(["deferred", "quiet_hours"]));
    assert_eq!(explained(&tenant, "c4", "night"), json!(["no_decision", "not_in_audience"]));

    opt_out(&tenant, "c0");
    ok(&tenant.client().send("DELETE", "/v1/customers/c1", &[], b""));
    tenant.post("/v1/customers/c4/merge", &json!({"from": "c2", "merge_id": "m1"}));
    // The survivor must be in the run's audience.
    tenant.clock.advance(Duration::from_secs(1));
    ok(&tenant.client().json(
        "PATCH",
        "/v1/customers/c4/tags",
        &json!({"source": "crm", "set": {"score": 3}}),
    ));
    assert_eq!(totals(&tenant, "night"), json!([3, 0, {"erased": 1}]));
    tenant.advance_to(MORNING);
    tenant.settle(5);
    assert_eq!(totals(&tenant, "night"), json!([0, 2, {"consent": 1, "erased": 1}]));
    assert_eq!((totals(&tenant, "day"), tenant.message_count()), (json!([0, 1, {}]), 3));
    assert_eq!(log(&tenant, "c0"), json!([["not_sent", "consent", "night"], ["sent", null, "day"]]));
    assert_eq!((log(&tenant, "c1"), log(&tenant, "c2")), (json!([]), json!([["sent", null, "night"]])));
    assert_eq!(explained(&tenant, "c0", "night"), json!(["withheld", "consent"]));
    assert_eq!(explained(&tenant, "c0", "day"), json!(["queued", null]));
    tenant.stop();
}

#[test]
fn a_journey_message_without_an_address_or_consent_leaves_a_trace() {
    let tenant = with_customers(DAY, 5);
    opt_out(&tenant, "c2");
    tenant.publish_with(&[
        ("tags: [", "tags: [{id: phone, type: string}, "),
        ("retry_first", "to: t.phone, retry_first"),
    ]);
    let phone = json!({"source": "crm", "set": {"phone": "+491701234567"}});
    ok(&tenant.client().json("PATCH", "/v1/customers/c4/tags", &phone));
    tenant.begin("renew", &json!({"journey": "renewal", "offers": null}));
    assert_eq!(tenant.ended("renew")["counts"]["entered"], 3);
    tenant.settle(5);
    assert_eq!(totals(&tenant, "renew"), json!([0, 1, {}]));
    let step = get(&tenant, "/v1/journeys/renewal/messages")["steps"][0].take();
    assert_eq!(step["messages"]["withheld"], json!({"consent": 1, "no_address": 1}), "{step}");
    assert_eq!(step["messages"], tenant.show("renew")["messages"]);
    assert_eq!(log(&tenant, "c2"), json!([["not_sent", "consent", "renew"]]));
    assert_eq!(log(&tenant, "c3"), json!([["not_sent", "no_address", "renew"]]));
    let unsent = get(&tenant, "/v1/unsent")["unsent"].take();
    assert_eq!((&unsent[0]["customer"], &unsent[1]), (&json!("c3"), &Json::Null), "{unsent}");
    assert_eq!(explained(&tenant, "c0", "renew"), json!(["no_decision", "entry_condition"]));
    assert_eq!(explained(&tenant, "c3", "renew"), json!(["entered", null]));
    for (page, expected) in [
        ("customers/c3", "not sent: no address on this channel"),
        ("customers/c3?why_not=sale&channel=sms", "</strong>: no address on this channel"),
        ("journeys/id/renewal", "1 withheld: no consent"),
        ("campaigns/id/renew?customer=c3", "Entered the journey."),
    ] {
        let text = String::from_utf8(tenant.client().get(&format!("/console/{page}")).body).unwrap();
        assert!(text.contains(expected), "{page}: {text}");
    }
    tenant.stop();
}

#[test]
fn the_page_of_a_run_finds_a_customer_by_a_national_number() {
    let tenant = Tenant::start(1, DAY, "aliases: [{kind: phone, country: DE}]\n");
    tenant.publish_with(&[
        ("tags: [", "tags: [{id: phone, type: string}, "),
        ("retry_first", "to: t.phone, retry_first"),
    ]);
    tenant.populate([1.0]);
    let tags = json!({"source": "crm", "set": {"phone": "+491705550111"}});
    ok(&tenant.client().json("PATCH", "/v1/customers/c0/tags", &tags));
    tenant.begin("spring", &json!({}));
    tenant.ended("spring");
    tenant.settle(1);
    tenant.catch_up();

    let explanation = |search: &str| {
        let page = tenant.client().get(&format!("/console/campaigns/id/spring?customer={search}")).body;
        let page = String::from_utf8(page).unwrap();
        let (_, lookup) = page.split_once(r#"Explain</button></div></form><p role="status">"#).unwrap();
        lookup.split_once("<a ").unwrap().0.to_owned()
    };
    assert_eq!(explanation("0170%205550111"), explanation("c0"));
    assert_ne!(explanation("0170%205550112"), explanation("c0"));
    tenant.stop();
}

#[test]
fn a_missed_entry_is_counted_and_a_removal_cancels_the_waiting_message() {
    let tenant = with_customers(NIGHT, 1);
    let message = json!({"channel": "sms", "purpose": "marketing", "content": {"text": "Hello"}});
    let steps = json!([{"id": "greet", "message": message, "then": "rest"}, {"id": "rest", "wait": {"for": "9d"}, "then": "end"}]);
    let edits = json!([
        {"section": "events", "id": "joined", "action": "replace", "item": {"data": {}}},
        {"section": "journeys", "id": "hello", "action": "replace", "item": {"entry": {"on": "joined"}, "steps": steps}},
    ]);
    tenant.post("/v1/playbooks/edits", &json!({"edits": edits, "activate": true}));
    for id in ["e1", "e2"] {
        let event =
            json!({"specversion": "1.0", "id": id, "source": "/crm", "type": "joined", "subject": "c0"});
        let headers = [("content-type", "application/cloudevents+json")];
        ok(&tenant.client().send("POST", "/v1/events", &headers, event.to_string().as_bytes()));
    }
    assert_eq!(log(&tenant, "c0"), json!([["waiting", "quiet_hours", null]]));
    let remove = |journey: &str| {
        tenant.client().send("DELETE", &format!("/v1/customers/c0/journeys/{journey}"), &[], b"").json()
    };
    assert_eq!(remove("helo")["code"], "unknown_journey");
    assert_eq!(remove("hello"), json!({"removed": 1, "cancelled": 1}));
    assert_eq!(remove("hello"), json!({"removed": 0, "cancelled": 0}));
    assert_eq!(log(&tenant, "c0"), json!([["not_sent", "journey_exited", null]]));
    tenant.advance_to(MORNING);
    tenant.catch_up();
    let counts = get(&tenant, "/v1/journeys/hello/messages");
    assert_eq!(counts["missed"], json!({"already_running": 1}));
    let messages = &counts["steps"][0]["messages"];
    assert_eq!(
        json!([messages["waiting"], messages["sent"], messages["not_sent"]]),
        json!([0, 0, {"journey_exited": 1}])
    );
    let page = String::from_utf8(tenant.client().get("/console/journeys/id/hello").body).unwrap();
    assert!(page.contains("Still in the journey"), "{page}");
    tenant.stop();
}
