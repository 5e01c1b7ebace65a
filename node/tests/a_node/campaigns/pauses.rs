//! Nothing of a run leaves while it is shown as paused.

use super::{DAY, MORNING, NIGHT, Tenant, json, with_customers};
use tests::harness::wait_until;

const COUNT: usize = 12;

/// Starts a run in quiet hours, and pauses it when it has deferred all its messages.
fn pause_at_night(fields: &crate::Json) -> Tenant {
    let tenant = with_customers(NIGHT, COUNT);
    tenant.begin("sale", fields);
    wait_until("its scan is over", || {
        let run = tenant.show("sale");
        run["counts"]["asked"] == COUNT && run["job"].is_null()
    });
    assert_eq!(tenant.change("sale", "pause")["state"], "paused");

    tenant.advance_to(MORNING);
    tenant.pass(600);
    assert_eq!((tenant.message_count(), &tenant.show("sale")["state"]), (0, &json!("paused")));
    tenant
}

#[test]
fn the_deferred_messages_of_single_recurring_and_journey_runs_wait_for_resume() {
    for (fields, expected) in [
        (json!({}), COUNT),
        (json!({"every": "week"}), COUNT),
        (json!({"offers": null, "journey": "renewal"}), COUNT - 2),
    ] {
        let tenant = pause_at_night(&fields);
        assert_ne!(tenant.change("sale", "resume")["state"], "paused");
        tenant.pass(600);
        wait_until("they leave", || tenant.message_count() == expected);
        tenant.stop();
    }
}

#[test]
fn ending_a_paused_run_sends_nothing_and_frees_its_hold() {
    let tenant = pause_at_night(&json!({}));
    assert_eq!(tenant.change("sale", "end")["state"], "ended");
    tenant.pass(600);
    tenant.settle(COUNT);
    assert_eq!(tenant.message_count(), 0);
    assert_eq!(tenant.client().get("/v1/holds").ok()["holds"], json!([]));
    tenant.stop();
}

#[test]
fn a_catalogue_full_of_stops_prevents_neither_a_pause_nor_an_import_of_opt_outs() {
    let tenant = with_customers(DAY, 1);
    let offers =
        String::from_iter((0..257).map(|number| format!("  - {{id: o{number}, value: {{clv: 1}}}}\n")));
    tenant.publish_with(&[("offers:\n", &format!("offers:\n{offers}"))]);
    let stop =
        |number| json!({"scope": "offer", "id": format!("o{number}"), "stop": true, "reason": "a test"});
    (0..256).for_each(|number| drop(tenant.post("/v1/holds", &stop(number))));
    assert_eq!(tenant.client().json("POST", "/v1/holds", &stop(256)).json()["code"], "too_many_holds");

    tenant.hold("channel", "sms");
    tenant.hold("marketing", "import-1");
    tenant.post("/v1/holds", &json!({"scope": "all", "reason": "a test"}));
    tenant.send_lines("/v1/imports/consents", 1, |customer| {
        json!({"customer": customer, "purpose": "marketing", "channel": "any", "state": "withdrawn"})
    });
    tenant.stop();
}
