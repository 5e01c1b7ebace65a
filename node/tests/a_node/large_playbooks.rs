//! Publications and rolling restarts with large catalogues, under load and with the deadline of production. No caller retries.

use crate::fixture::{Setup, empty_site};
use crate::{RawClient, json};
use node::NodeOptions;
use node::harness::test_options;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

#[test]
#[ignore = "long"]
fn publishing_20_000_offers_fails_no_call_and_takes_effect_at_once() {
    let setup = start(20_000);
    for version in 1..=3 {
        under_load(&setup.clients[1], || {
            setup.publish(&playbook(20_000, version));
            for number in 0..30 {
                assert_eq!(offered_text(&setup.clients[number % 3], number), format!("version {version}"));
            }
        });
    }
    setup.cluster.stop().unwrap();
}

#[test]
#[ignore = "long"]
fn a_rolling_restart_with_40_000_offers_fails_no_call() {
    let mut setup = start(40_000);
    for number in 0..3 {
        under_load(&RawClient(setup.clients[(number + 1) % 3].0), || {
            setup.restart(number);
            setup.wait_for_shards();
        });
    }
    setup.cluster.stop().unwrap();
}

fn start(offer_count: usize) -> Setup {
    let options = NodeOptions { deadline_ms: NodeOptions::default().deadline_ms, ..test_options() };
    Setup::start(empty_site(options).with_playbook(&playbook(offer_count, 0)), 3)
}

fn playbook(offer_count: usize, version: usize) -> String {
    let offer = |number: usize| {
        let content = json!({"default": {"text": format!("version {version}")}});
        json!({"id": format!("o{number}"), "purpose": "service", "value": {"clv": number + 1}, "content": content})
    };
    json!({"tags": [{"id": "age", "type": "int"}], "offers": Vec::from_iter((0..offer_count).map(offer))})
        .to_string()
}

/// Requests decisions for as long as `change` takes. Each must succeed.
fn under_load(client: &RawClient, change: impl FnOnce()) {
    std::thread::scope(|scope| {
        let (_running, ended) = channel::<()>();
        scope.spawn(move || {
            let mut number = 0;
            while ended.recv_timeout(Duration::from_millis(20)) == Err(RecvTimeoutError::Timeout) {
                offered_text(client, number);
                number += 1;
            }
        });
        change();
    });
}

fn offered_text(client: &RawClient, number: usize) -> String {
    let decision =
        client.json("POST", &format!("/v1/customers/c{number}/decisions"), &json!({"channel": "app"})).ok();
    decision["items"][0]["content"]["text"].as_str().unwrap_or_else(|| panic!("{decision}")).to_owned()
}
