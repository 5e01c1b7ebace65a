//! Recipients who fail for good, with an error that could as well be the gateway's, by HTTP, SMTP and SMPP.

use crate::harness::relay::Relay;
use crate::harness::smsc::Smsc;
use crate::harness::{Gateway, Home, until};
use crate::smpp::{playbook, send};
use serde_json::{Map, json};
use std::time::Duration;

const RECIPIENTS: usize = 260;
/// Retries come early, so that the campaign meets them, and the campaign does not wait for answers to the first message.
const SETTINGS: &str = "to: t.address, timeout: 4s, retry_first: 8s, question_gap: 0s";
/// `ESME_RSYSERR`
const SYSTEM_ERROR: u32 = 8;

/// One of the first fifty, half of the next 150, and then twenty in a row.
fn is_bad(number: usize) -> bool {
    match number {
        0..50 => number == 25,
        50..200 => number % 30 < 15,
        _ => (210..230).contains(&number),
    }
}

fn phone(number: usize) -> String {
    format!("49170{number:07}")
}

#[test]
fn a_webhook_that_answers_500_for_some_sends_to_all_others() {
    let bad = Vec::from_iter(
        (0..RECIPIENTS).filter(|number| is_bad(*number)).map(|number| format!("c-+{}", phone(number))),
    );
    let status = move |customer: &str| if bad.iter().any(|bad| bad == customer) { 500 } else { 200 };
    let gateway = Gateway::scripted({
        let status = status.clone();
        move |body| status(body["customer"].as_str().unwrap())
    });

    let received = || {
        let customers =
            gateway.received().into_iter().map(|post| post.body["customer"].as_str().unwrap().to_owned());
        customers
            .filter(|customer| status(customer) == 200)
            .map(|customer| customer[2..].to_owned())
            .collect()
    };
    let channel = format!("kind: webhook, url: '{}'", gateway.url("sms"));
    check("sms", &channel, &|number| format!("+{}", phone(number)), &received);
}

#[test]
fn a_relay_that_answers_501_for_some_sends_to_all_others() {
    tests::needs!("pip3");
    let dir = tempfile::tempdir().unwrap();
    let relay = Relay::start("none", dir.path());

    let received =
        || relay.mails().iter().map(|mail| mail["envelope"][1].as_str().unwrap().to_owned()).collect();
    let address = |number| format!("{}@n{number}.example", if is_bad(number) { "invalid" } else { "ann" });
    let channel =
        format!("kind: smtp, host: 127.0.0.1, port: {}, tls: none, from: news@telco.example", relay.port);
    check("email", &channel, &address, &received);
}

#[test]
fn an_smsc_that_has_a_system_error_for_some_sends_to_all_others() {
    tests::needs!("npm");
    let bad = (0..RECIPIENTS).filter(|number| is_bad(*number));
    let smsc = Smsc::start(
        &json!({"status": Map::from_iter(bad.map(|number| (phone(number), json!(SYSTEM_ERROR))))}),
    );

    let received = || smsc.texts().into_iter().map(|text| format!("+{}", text.to)).collect();
    let channel = format!("{}, sender: Telco", smsc.channel());
    check("sms", &channel, &|number| format!("+{}", phone(number)), &received);
}

/// Sends to everybody in order, and by a campaign once the bad ones are being retried. `received` has an address for each message.
fn check(name: &str, channel: &str, address: &dyn Fn(usize) -> String, received: &dyn Fn() -> Vec<String>) {
    let home = Home::with(&[("RAPPORT_LINKS_URL", "https://links.example")]);
    let dir = playbook(home.path(), &format!("{name}: {{{channel}, {SETTINGS}}}"));
    let home = home.with_playbook(dir);
    let node = home.start();
    let client = node.client();

    let good = Vec::from_iter((0..RECIPIENTS).filter(|number| !is_bad(*number)).map(address));
    let assert_each_has = |count: usize| {
        let mut received = until("all others to get their message", || {
            std::thread::sleep(Duration::from_millis(100));
            Some(received()).filter(|received| received.len() >= count * good.len())
        });
        let mut expected = vec![good.clone(); count].concat();
        received.sort();
        expected.sort();
        assert_eq!(received, expected);
    };

    (0..RECIPIENTS).for_each(|number| _ = send(client, name, &address(number), "Hello"));
    assert_each_has(1);

    until("the bad ones to be retried", || {
        std::thread::sleep(Duration::from_millis(100));
        let page = client.get("/v1/messages/waiting?limit=1000").ok();
        let retried =
            page["waiting"].as_array()?.iter().filter(|message| message["attempts"].as_u64() > Some(1));
        (retried.count() >= 20).then_some(())
    });
    client
        .json("POST", "/v1/campaigns?force=true", &json!({"run": "later", "channel": name, "rate": 1_000}))
        .ok();
    assert_each_has(2);
}
