//! Finding and resending the messages that an outage has outlasted.

use super::backlogs::{event, send_events, start};
use super::{Json, Tenant, json};
use tests::harness::until;

#[test]
fn expired_reminders_need_attention_and_are_resent_once_unless_they_were_paid() {
    let tenant = expire_reminders(40);
    tenant.post("/v1/events", &event("paid", "c0"));
    let item = json!({"kind": "journey", "id": "dunning", "step": "remind", "total": 40, "failed": 40, "reason": "expired"});
    assert_eq!(attention(&tenant), json!([item]));

    for (filter, expected) in [
        ("journey=dunning&channel=sms&reason=failed,expired&from=2031-03-11T00:00:00Z", 40),
        ("journey=tip", 0),
        ("channel=push", 0),
        ("run=sale", 0),
        ("reason=failed", 0),
        ("to=2031-03-11T00:00:00Z", 0),
    ] {
        assert_eq!(tenant.list(&format!("/v1/unsent?{filter}&"), "unsent").len(), expected, "{filter}");
    }

    let outcomes = json!({"resent": 39, "journey_exited": 1});
    assert_eq!((retry(&tenant, &json!({"dry_run": true})), tenant.message_count()), (outcomes.clone(), 0));
    assert_eq!(retry(&tenant, &json!({})), outcomes);
    assert_eq!(retry(&tenant, &json!({})), json!({"journey_exited": 1}));
    assert_eq!((tenant.message_count(), tenant.received().get("c0")), (39, None));
    assert_eq!(attention(&tenant)[0]["failed"], 1);
    tenant.stop();
}

#[test]
fn a_reminder_is_skipped_once_a_payment_may_have_been_forgotten() {
    let tenant = expire_reminders(1);
    tenant.pass(4 * 86_400);
    assert_eq!(retry(&tenant, &json!({})), json!({"journey_ended": 1}));
    tenant.stop();
}

#[test]
fn a_runs_messages_are_resent_within_its_budget_and_consents_unless_it_is_stopped_held_or_overdue() {
    let tenant = start(1, "");
    tenant.import(3);
    let mut stalled = tenant.gateway.lock().unwrap();
    stalled.status = Some(503);
    let runs = [
        ("sale", json!({"budget": 3})),
        ("stopped", json!({})),
        ("held", json!({})),
        ("overdue", json!({"end": "2031-03-11T00:00:00Z"})),
    ];
    for (run, fields) in runs {
        tenant.begin(run, &fields);
        tenant.ended(run);
    }
    drop(stalled);
    outlast_messages(&tenant);

    tenant.change("stopped", "end");
    tenant.hold("run", "held");
    let opt_out = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
    tenant.client().json("PUT", "/v1/customers/c0/consents", &opt_out).ok();
    assert_eq!(retry(&tenant, &json!({})), json!({"resent": 2, "consent": 1, "run_ended": 6, "held": 3}));

    tenant.catch_up();
    let messages = tenant.show("sale")["messages"].take();
    assert_eq!(
        json!([messages["sent"], messages["not_sent"], tenant.message_count()]),
        json!([2, {"consent": 1}, 2])
    );
    tenant.stop();
}

fn expire_reminders(count: usize) -> Tenant {
    let tenant = start(1, "");
    tenant.set_gateway_status(Some(503));
    send_events(&tenant, "overdue", count);
    outlast_messages(&tenant);
    tenant
}

fn outlast_messages(tenant: &Tenant) {
    tenant.pass(60);
    tenant.pass(86_400);
    tenant.set_gateway_status(None);
}

/// Returns its outcomes.
fn retry(tenant: &Tenant, body: &Json) -> Json {
    let path =
        format!("/v1/unsent/retries/{}", tenant.post("/v1/unsent/retries", body)["id"].as_str().unwrap());
    let mut job = until("the retry is complete", || {
        Some(tenant.client().get(&path).ok()).filter(|job| job["state"] == "complete")
    });
    tenant.pass(0);
    job["outcomes"].take()
}

fn attention(tenant: &Tenant) -> Json {
    tenant.catch_up();
    tenant.client().get("/v1/attention").ok()["items"].take()
}
