//! Only a request moves a push token to another customer, or revives it after a bounce.

use crate::fixture::{Setup, empty_site};
use crate::opt_outs::site::{MINUTE, ok};
use crate::{Json, json};
use node::harness::test_options;

const PLAYBOOK: &str = "
tags: [{id: device, type: string}, {id: street, type: string}]
channels: {push: {kind: file, path: push.ndjson, to: t.device}, letter: {kind: file, path: letters.ndjson, to: t.street}}
offers: [{id: news, purpose: service, value: {clv: 1}}]
";

fn set(setup: &Setup, customer: &str, is_import: bool) {
    setup.site.clock.advance(MINUTE);
    let tags = json!({"device": "d-one", "street": "High Street"});
    if is_import {
        let line = json!({"customer": customer, "source": "crm", "set": tags});
        setup.client().lines("/v1/imports/tags", &line.to_string()).ok();
    } else {
        ok(&setup.client().json(
            "PATCH",
            &format!("/v1/customers/{customer}/tags"),
            &json!({"source": "app", "set": tags}),
        ));
    }
}

fn reachable(setup: &Setup, channel: &str) -> [bool; 2] {
    ["ann", "bob"].map(|customer| {
        let request =
            json!({"channel": channel, "direction": "outbound", "purpose": "service", "look": true});
        let decision: Json =
            setup.client().json("POST", &format!("/v1/customers/{customer}/decisions"), &request).ok();
        decision["items"] != json!([])
    })
}

#[test]
fn a_request_takes_a_token_and_lifts_its_bounce_and_an_import_does_neither() {
    let setup = Setup::start(empty_site(test_options()).with_playbook(PLAYBOOK), 1);
    set(&setup, "ann", false);
    set(&setup, "bob", true);
    assert_eq!(reachable(&setup, "push"), [true, false]);
    set(&setup, "bob", false);
    set(&setup, "ann", true);
    assert_eq!([reachable(&setup, "push"), reachable(&setup, "letter")], [[false, true], [true, true]]);

    ok(&setup.client().json("POST", "/v1/responses", &json!({"address": "d-one", "response": "bounced"})));
    set(&setup, "bob", true);
    assert_eq!(reachable(&setup, "push"), [false, false]);
    set(&setup, "ann", false);
    assert_eq!(reachable(&setup, "push"), [true, false]);
    setup.cluster.stop().unwrap();
}
