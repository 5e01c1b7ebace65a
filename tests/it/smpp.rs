//! The channel kind `smpp` against a real SMSC, npm's `smpp`.

use crate::harness::smsc::Smsc;
use crate::harness::{Client, Home, Node, rapport, tools, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

/// A playbook whose offer says what the tag `text` says.
pub fn playbook(dir: &Path, channels: &str) -> PathBuf {
    let playbook = format!(
        "tags: [{{id: address, type: string}}, {{id: text, type: string}}]
offers:
  - id: sale
    value: {{clv: 1}}
    content:
      sms: {{text: '{{{{ t.text }}}}', tlvs: {{'0x1401': template}}}}
      email: {{subject: '{{{{ t.text }}}}', text: \"{{{{ t.text }}}}\\n.\\nBye\", html: '<p>{{{{ t.text }}}}</p>'}}
replies: {{en: {{yes: [YES, 'yes please']}}}}
explore: {{start: 0, steady: 0, ramp: 1d}}
channels: {{{channels}}}
"
    );
    let unused = if channels.contains("sms:") { "      email:" } else { "      sms:" };
    let lines: Vec<&str> = playbook.lines().filter(|line| !line.starts_with(unused)).collect();
    let dir = dir.join("playbook");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("all.yaml"), lines.join("\n")).unwrap();
    dir
}

/// Has the node send a text to an address, which is the customer `c-ADDRESS`.
pub fn send(client: &Client, channel: &str, address: &str, text: &str) -> Json {
    let customer = format!("c-{address}");
    client.grant(&customer);
    client.tag(&customer, &json!({"address": address, "text": text})).ok();
    client.decide(&customer, &json!({"channel": channel, "direction": "outbound", "deliver": true})).ok()
}

/// Waits until the view of the customer at an address has a text in a place.
pub fn until_seen(client: &Client, address: &str, pointer: &str, expected: &str) -> Json {
    until(&format!("{pointer} of {address} to have {expected:?}"), || {
        let view = client.view(&format!("c-{address}"));
        view.pointer(pointer)?.as_str()?.contains(expected).then_some(view)
    })
}

/// Why nothing would be sent to the customer at an address; null if something would.
pub fn withheld(client: &Client, channel: &str, address: &str) -> Json {
    let request = json!({"channel": channel, "direction": "outbound"});
    client.decide(&format!("c-{address}"), &request).ok()["withheld"][0]["code"].clone()
}

pub const STATE: &str = "/contacts/0/state";
pub const LAST_ERROR: &str = "/outbox/waiting/0/last_error";
pub const UNSENT: &str = "/outbox/unsent/0/code";

fn number(ix: usize) -> String {
    format!("49170{ix:07}")
}

fn channel(smsc: &Smsc, keys: &str) -> String {
    format!("sms: {{{}, to: t.address, sender: Telco, {keys}}}", smsc.channel())
}

fn start(smsc: &Smsc, keys: &str, settings: &[(&'static str, &str)]) -> (Home, Node) {
    let home = Home::with(settings);
    let dir = playbook(home.path(), &channel(smsc, keys));
    let home = home.with_playbook(dir);
    let node = home.start();
    (home, node)
}

#[test]
fn texts_arrive_whole_over_tls_and_receipts_find_their_contacts_in_any_form() {
    tests::needs!("npm");
    let dir = tempfile::tempdir().unwrap();
    let authority = tools::certificates(dir.path());
    let smsc = Smsc::start_with_tls(&json!({"password": "s3cret", "binds": 2}), Some(dir.path()));
    let settings = [("RAPPORT_CHANNEL_SECRET_SMS", "s3cret"), ("RAPPORT_CHANNEL_AUTHORITIES", &*authority)];
    let (home, node) =
        start(&smsc, "tls: true, binds: 2, keep_alive: 1s, tlvs: {'0x1400': entity}", &settings);
    let client = node.client();
    let cases = [
        ("Ça va? 5 € @ Café_Ü [ok]".to_owned(), 0, 1),
        ("a".repeat(160), 0, 1),
        ("a".repeat(152) + "€ and the rest", 0, 2),
        ("Zażółć".to_owned(), 8, 1),
        ("ł".repeat(66) + "🙂 and the rest", 8, 2),
    ];
    for (place, (text, data_coding, parts)) in cases.iter().enumerate() {
        send(client, "sms", &number(place), text);
        until_seen(client, &number(place), STATE, "sent");
        let got = smsc.texts().pop().unwrap();
        assert_eq!((&got.to, &got.text, got.parts.len()), (&number(place), text, *parts));
        let first = &got.parts[0];
        assert_eq!(
            (&first["data_coding"], &first["tlvs"]),
            (&json!(data_coding), &json!(["entity", "template"]))
        );
        assert!(
            first["from"] == "Telco" && first["from_type"] == 5 && first["valid_until"].is_string(),
            "{first}"
        );
    }
    // In decimal, the receipts of texts 10 and up name the hexadecimal ids of later ones.
    for (round, ids) in ["same", "decimal", "padded", "tlv", "uuid"].into_iter().enumerate() {
        smsc.command("/settings", &json!({"ids": ids}));
        let places = 100 * (round + 1)..100 * (round + 1) + if ids == "decimal" { 16 } else { 2 };
        for place in places.clone() {
            send(client, "sms", &number(place), "Hello");
            until_seen(client, &number(place), STATE, "sent");
        }
        let texts = smsc.texts();
        for place in places {
            let (receipt, state) = [("DELIVRD", "delivered"), ("UNDELIV", "failed")][place % 2];
            smsc.receipt(texts.iter().find(|text| text.to == number(place)).unwrap(), receipt);
            assert_eq!(
                client.view(&format!("c-{}", number(place)))["contacts"][0]["state"],
                state,
                "{ids} {place}"
            );
        }
    }
    smsc.command("/settings", &json!({"receipts": "before", "delay_ms": 500}));
    send(client, "sms", &number(900), "Hello");
    until_seen(client, &number(900), STATE, "delivered");
    until("keep-alive", || (smsc.count("enquire_links") > 0 && smsc.count("binds") == 2).then_some(()));

    // The ids outlast the process, and go with their customer.
    assert!(node.terminate().success());
    assert_eq!((smsc.count("unbinds"), smsc.count("binds_refused")), (2, 0));
    let node = home.start();
    let texts = smsc.texts();
    smsc.receipt(&texts[2], "DELIVRD");
    until_seen(node.client(), &number(2), STATE, "delivered");
    let erased = format!("c-{}", number(3));
    assert!(node.client().send("DELETE", &format!("/v1/customers/{erased}"), &[], b"").status < 300);
    smsc.receipt(&texts[3], "DELIVRD");
    assert!(node.terminate().success());

    // Until the file is rewritten, unused space in its pages may hold copies of deleted rows.
    let data_dir = home.path().join("data");
    rapport(&["store", "compact", "--data-dir", data_dir.to_str().unwrap()]).assert_success();
    let store = fs::read(data_dir.join("store.db")).unwrap();
    assert!(!store.windows(erased.len()).any(|bytes| bytes == erased.as_bytes()));
}

#[test]
fn a_long_text_is_delivered_only_when_all_its_parts_are() {
    tests::needs!("npm");
    let good = "DELIVRD";
    let bad = "UNDELIV";
    let of_all = vec![
        (vec![(0, good), (0, good), (2, good)], "sent"),
        (vec![(0, good), (1, bad), (2, bad)], "failed"),
        (vec![(0, bad), (1, good), (2, good)], "failed"),
        (vec![(2, good), (0, good), (1, good)], "delivered"),
    ];
    for (keys, cases) in [("binds: 1", of_all), ("part_receipts: one", vec![(vec![(2, good)], "delivered")])]
    {
        let smsc = Smsc::start(&json!({}));
        let (_home, node) = start(&smsc, keys, &[]);
        for (place, (receipts, expected)) in cases.into_iter().enumerate() {
            send(node.client(), "sms", &number(place), &format!("ł{}", "a".repeat(150)));
            until_seen(node.client(), &number(place), STATE, "sent");
            let parts: Vec<Json> = smsc.texts().pop().unwrap().parts;
            assert_eq!(parts.len(), 3);
            for &(part, state) in &receipts {
                let part: &Json = &parts[part];
                smsc.command("/receipt", &json!({"id": part["id"], "stat": state}));
            }
            let view = node.client().view(&format!("c-{}", number(place)));
            assert_eq!(view["contacts"][0]["state"], expected, "{keys}: {receipts:?}");
        }
    }
}

#[test]
fn an_acknowledged_stop_outlasts_a_kill_and_replies_may_come_in_parts() {
    tests::needs!("npm");
    let smsc = Smsc::start(&json!({}));
    let (home, node) = start(&smsc, "", &[]);
    for place in 0..3 {
        send(node.client(), "sms", &number(place), "Reply YES");
        until_seen(node.client(), &number(place), STATE, "sent");
    }
    let part = |place, text, part| {
        smsc.command(
            "/reply",
            &json!({"from": number(place), "to": "1234", "text": text, "part": [7, 2, part]}),
        );
    };
    part(1, "please", 2);
    part(2, "STOP", 1);
    smsc.reply(&number(0), "STOP");
    node.kill();
    let node = home.start();
    assert_eq!([0, 2].map(|place| withheld(node.client(), "sms", &number(place))), ["consent", "consent"]);
    part(1, "yes ", 1);
    until_seen(node.client(), &number(1), STATE, "clicked");
    smsc.reply(&number(0), "START");
    assert_ne!(withheld(node.client(), "sms", &number(0)), "consent");
}

#[test]
fn the_window_and_the_rate_of_parts_hold_and_throttling_loses_nothing() {
    tests::needs!("npm");
    let smsc = Smsc::start(&json!({"delay_ms": 60}));
    let (_home, node) = start(&smsc, "in_flight: 3, rate: 30, timeout: 30s", &[]);
    let send_all = |places: Range<usize>| {
        places.clone().for_each(|place| _ = send(node.client(), "sms", &number(place), &"a".repeat(200)));
        places.for_each(|place| _ = until_seen(node.client(), &number(place), STATE, "sent"));
    };
    send_all(0..30);
    let parts = smsc.command("/parts", &json!({}));
    let times: Vec<f64> =
        parts.as_array().unwrap().iter().map(|part| part["at_ms"].as_f64().unwrap()).collect();
    assert!(times.windows(31).all(|times| times[30] - times[0] >= 1_000.0), "{times:?}");
    assert!(smsc.count("window_max") <= 3);
    smsc.command("/settings", &json!({"delay_ms": 0, "rate": 5}));
    send_all(30..35);
    assert_eq!(smsc.count("parts"), 70);
    assert!(smsc.texts().iter().all(|text| text.text.len() == 200));
}

#[test]
fn an_smsc_that_refuses_hangs_or_talks_nonsense_causes_clear_errors_and_no_second_submission() {
    tests::needs!("npm");
    let status = json!({number(1): 0x0B, number(2): 0x14, number(3): "silent"});
    let smsc = Smsc::start(&json!({"password": "other", "status": status}));
    let keys = "timeout: 1s, retry_first: 2s, retry_most: 2s, keep_alive: 1s";
    let (_home, node) = start(&smsc, keys, &[("RAPPORT_CHANNEL_SECRET_SMS", "s3cret")]);
    let client = node.client();
    send(client, "sms", &number(0), "Hello");
    until_seen(client, &number(0), LAST_ERROR, "ESME_RINVPASWD: check the channel's secret");
    smsc.command("/settings", &json!({"password": "s3cret"}));
    until_seen(client, &number(0), STATE, "sent");
    for (place, pointer, expected) in
        [(1, UNSENT, "failed"), (3, UNSENT, "doubtful"), (2, LAST_ERROR, "ESME_RMSGQFUL")]
    {
        send(client, "sms", &number(place), "Hello");
        until_seen(client, &number(place), pointer, expected);
    }
    smsc.command("/settings", &json!({"status": {}}));
    until_seen(client, &number(2), STATE, "sent");
    let submitted: Vec<String> = smsc.texts().into_iter().map(|text| text.to).collect();
    assert_eq!(submitted, [0, 3, 2].map(number));

    let until_logged = |words: &str| until(words, || node.log().contains(words).then_some(()));
    smsc.command("/write", &json!({"bytes": b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()}));
    until_logged("check host, port and tls");
    until("a new bind", || (smsc.count("binds") == 1).then_some(()));
    smsc.command("/settings", &json!({"mute": true}));
    until_logged("the SMSC did not respond in time");
    assert!(!node.log().contains("s3cret"));
}

#[test]
fn separate_binds_fail_over_and_a_stop_to_the_short_code_covers_the_named_sender() {
    tests::needs!("npm");
    let primary = Smsc::start(&json!({"binds": 0, "kinds": []}));
    let smsc = Smsc::start(&json!({"kinds": ["bind_transmitter"], "receipts": "after"}));
    let account = format!(
        "{}, failover_host: 127.0.0.1, failover_port: {}, bind: separate, to: t.address, timeout: 1s, \
         retry_first: 2s, retry_most: 2s",
        primary.channel(),
        smsc.port
    );
    let keys = "service_type: CMT, source_npi: 9, destination_ton: 0, concatenation: sar, validity: none";
    let home = Home::new();
    let channels = format!("sms: {{{account}, sender: Telco, {keys}}}, care: {{{account}, sender: 1234}}");
    let dir = playbook(home.path(), &channels);
    let home = home.with_playbook(dir);
    let node = home.start();
    let client = node.client();
    let text = "a".repeat(200);
    until("only a transmitter", || {
        (smsc.count("binds") == 1 && node.log().contains("as a receiver")).then_some(())
    });
    send(client, "sms", &number(0), &text);
    until_seen(client, &number(0), LAST_ERROR, "as a receiver");
    smsc.command("/settings", &json!({"kinds": ["bind_transmitter", "bind_receiver"]}));
    until_seen(client, &number(0), STATE, "delivered");
    let got = smsc.texts().pop().unwrap();
    assert_eq!((&got.text, got.parts.len()), (&text, 2));
    let fields = ["addressing", "esm_class", "valid_until"].map(|name| &got.parts[0][name]);
    assert_eq!(json!(fields), json!([["CMT", 5, 9, 0, 1], 0, ""]));
    smsc.reply(&number(0), "STOP");
    assert_eq!(withheld(client, "sms", &number(0)), "consent");
    assert!(node.terminate().success());
    assert_eq!(smsc.count("unbinds"), 2);
}

#[test]
fn an_outage_with_a_vendors_status_is_reported_and_loses_nothing() {
    tests::needs!("npm");
    const COUNT: usize = 30;
    let system_error = Json::from_iter((0..COUNT).map(|place| (number(place), json!(0x4A1))));
    let smsc = Smsc::start(&json!({"status": system_error}));
    let (_home, node) = start(&smsc, "timeout: 1s, retry_first: 2s, retry_most: 2s", &[]);

    (0..COUNT).for_each(|place| _ = send(node.client(), "sms", &number(place), "Hello"));
    until("the gateway to be down", || {
        (node.client().get("/v1/cluster").ok()["gateways"][0]["up"] == false).then_some(())
    });

    smsc.command("/settings", &json!({"status": {}}));
    (0..COUNT).for_each(|place| _ = until_seen(node.client(), &number(place), STATE, "sent"));
    assert_eq!(smsc.texts().len(), COUNT);
}

#[test]
fn barred_numbers_delay_others_only_briefly_and_a_long_text_can_be_one_payload() {
    tests::needs!("npm");
    let barred = |place| (number(place), json!(if place == 0 { 0x410 } else { 0x411 }));
    let smsc = Smsc::start(&json!({"status": Json::from_iter((0..9).map(barred))}));
    let keys = "permanent_statuses: ['0x410'], concatenation: message_payload, retry_first: 10m";
    let (_home, node) = start(&smsc, keys, &[]);
    let client = node.client();
    let text = "ł".repeat(100);
    send(client, "sms", &number(0), "Hello");
    until_seen(client, &number(0), UNSENT, "failed");
    for place in 1..9 {
        send(client, "sms", &number(place), "Hello");
        until_seen(client, &number(place), LAST_ERROR, "add it to permanent_statuses");
    }
    send(client, "sms", &number(9), &text);
    until_seen(client, &number(9), STATE, "sent");
    assert_eq!((smsc.count("parts"), &smsc.texts()[0].text), (1, &text));
}

#[test]
#[ignore = "long"]
fn a_cluster_keeps_to_one_bind_while_the_holder_stops_and_the_next_dies() {
    tests::needs!("cql", "npm");
    let smsc = Smsc::start(&json!({"receipts": "after", "delay_ms": 20}));
    let mut fleet = crate::cluster::Fleet::with_failover(&["n1", "n2", "n3"]);
    let dir = playbook(
        fleet.home(0).path(),
        &channel(&smsc, "rate: 20, timeout: 3s, retry_first: 6s, retry_most: 6s"),
    );
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();
    for round in 0..2 {
        let holder = until("a node to hold the bind", || {
            let holds = |node: &Node| node.client().get("/metrics").to_string().contains("node_smpp_binds 1");
            (0..3).find(|place| holds(fleet.node(*place)))
        });
        let client = fleet.node((holder + 1) % 3).client().clone();
        let places = 20 * round..20 * round + 20;
        for place in places.clone() {
            send(&client, "sms", &number(place), "Hello");
            match (place % 20, round) {
                (12, 0) => assert!(fleet.take(holder).terminate().success()),
                (12, _) => fleet.take(holder).kill(),
                _ => {}
            }
        }
        for place in places {
            until(&format!("text {place} to be settled"), || {
                let view = client.try_get(&format!("/v1/customers/c-{}", number(place))).ok()?.json();
                let is_in_doubt = round == 1 && view["outbox"]["unsent"][0]["code"] == "doubtful";
                (view["contacts"][0]["state"] == "delivered" || is_in_doubt).then_some(())
            });
        }
        if round == 0 {
            assert!(smsc.count("unbinds") >= 1);
            fleet.start(holder);
            fleet.settle();
        }
    }
    let texts = smsc.texts();
    assert_eq!(texts.iter().map(|text| &text.to).collect::<BTreeSet<_>>().len(), texts.len());
    assert_eq!(smsc.count("binds_max"), 1);
}
