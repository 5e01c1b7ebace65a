//! What follows an activation: the preflight's findings, and playbooks that were scheduled before it.

use super::{Json, PLAYBOOK, json};
use crate::fixture::{Setup, start};
use std::time::Duration;

/// The playbook with another value and title of its offer.
fn version(value: &str, title: &str) -> String {
    PLAYBOOK.replace("240", value).replace("More data", title)
}

/// Activates a playbook now, or at this hour of the test clock's day.
fn apply(setup: &Setup, text: &str, hour: Option<u32>) -> Json {
    let at = hour.map(|hour| format!("2031-03-10T{hour}:00:00Z"));
    let upload = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true, "at": at});
    let reply = setup.clients[0].json("POST", "/v1/playbooks", &upload);
    assert_eq!(reply.status, 200, "{}", reply.json());
    reply.json()
}

fn active_an_hour_later(setup: &Setup) -> Json {
    setup.site.clock.advance(Duration::from_secs(3_600));
    setup.cluster.catch_up().unwrap();
    setup.clients[0].get("/v1/playbooks/active").json()["id"].take()
}

fn console(setup: &Setup) -> String {
    String::from_utf8(setup.clients[0].get("/console/settings/versions").body).unwrap()
}

#[test]
fn a_scheduled_playbook_does_not_overwrite_a_later_fix() {
    let setup = start(1);
    let stale = apply(&setup, &version("240", "Spring"), Some(13))["id"].take();
    let fix = apply(&setup, &version("250", "More data"), None);
    assert_eq!(
        (&fix["scheduled"][0]["id"], &fix["scheduled"][0]["overwrites"]),
        (&stale, &json!(["offers: data-xl"]))
    );
    assert!(console(&setup).contains("It lacks later changes (offers: data-xl)"));
    assert_eq!(active_an_hour_later(&setup), fix["id"]);
    let listed = setup.clients[0].get("/v1/playbooks/scheduled").json();
    assert!(listed["scheduled"][0]["error"].as_str().unwrap().contains("offers: data-xl"), "{listed}");

    // Scheduling it again confirms it.
    apply(&setup, &version("240", "Spring"), Some(14));
    assert_eq!(active_an_hour_later(&setup), stale);
    setup.cluster.stop().unwrap();
}

#[test]
fn scheduled_playbooks_that_have_the_fix_are_activated_and_may_undo_each_other() {
    let setup = start(1);
    let [begin, end, stale] = [("250", "Sale", 13), ("250", "More data", 14), ("240", "Summer", 15)]
        .map(|(value, title, hour)| apply(&setup, &version(value, title), Some(hour))["id"].take());
    assert_eq!(apply(&setup, &version("250", "More data"), None)["id"], end);
    for expected in [&begin, &end, &end] {
        assert_eq!(active_an_hour_later(&setup), *expected);
    }
    assert_eq!(setup.clients[0].get("/v1/playbooks/scheduled").json()["scheduled"][0]["id"], stale);
    setup.cluster.stop().unwrap();
}

#[test]
fn every_activation_is_followed_by_a_preflight_that_refuses_nothing() {
    let setup = start(1);
    let client = &setup.clients[0];
    let lines: String = (0..100)
        .map(|n| format!("{}\n", json!({"customer": format!("c{n}"), "source": "crm", "set": {"age": 30}})))
        .collect();
    assert_eq!(client.send("POST", "/v1/imports/tags", &[], lines.as_bytes()).json()["applied"], 100);
    let preflight = || {
        setup.cluster.catch_up().unwrap();
        client.get("/v1/playbooks/preflight").json()
    };
    let first = client.get("/v1/playbooks/active").json()["id"].take();

    let files = [json!({"name": "all.yaml", "text": PLAYBOOK.replace("18", "180")})];
    let upload = json!({"files": files, "activate": true, "accept_breaks": true});
    let activated = client.json("POST", "/v1/playbooks", &upload).json();
    let found = preflight();
    assert_eq!((&activated["active"], &found["preflight"]), (&json!(true), &activated["preflight"]));
    assert_eq!((&found["customers"], &found["report"]["passed"]), (&json!(100), &json!(false)), "{found}");
    assert!(found["report"]["findings"].to_string().contains("unreachable"), "{found}");
    assert!(console(&setup).contains("nobody can get it"));

    let back = client
        .json("POST", &format!("/v1/playbooks/{}/activate", first.as_str().unwrap()), &json!({}))
        .json();
    let found = preflight();
    assert_eq!(
        (&found["preflight"], &found["playbook"], &found["state"]),
        (&back["preflight"], &first, &json!("done"))
    );

    let scheduled = apply(&setup, &version("250", "Spring"), Some(13))["id"].take();
    active_an_hour_later(&setup);
    assert_eq!(preflight()["playbook"], scheduled);
    setup.cluster.stop().unwrap();
}
