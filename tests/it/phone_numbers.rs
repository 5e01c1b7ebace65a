//! Each spelling of a region's example mobile number is dialled right, blocked by a register, and stopped by a STOP.

use crate::harness::{Gateway, Home, until};
use serde_json::json;

const EXAMPLES: &str = include_str!("../../actors/playbook/src/phone/examples.tsv");
const PLAYBOOK: &str = r#"
tags: [{id: phone, type: string}]
offers: [{id: sale, value: {clv: 1}, content: {sms: {text: Hi}}}]
blocklists: [{id: dnd, kind: phone, country: REGION, channels: [sms]}]
channels:
  sms: {kind: http, url: "GATEWAY", to: t.phone, headers: {x-number: "{{ to | phone: 'e164' }}"}}
"#;

#[test]
fn numbers_work_in_regions_with_overlapping_readings() {
    check_regions(|region| ["AR", "CL", "DE"].contains(&region));
}

#[test]
#[ignore = "long"]
fn numbers_work_in_every_region() {
    check_regions(|_| true);
}

fn check_regions(is_selected: fn(&str) -> bool) {
    let gateway = Gateway::new();
    let home = Home::new();
    let node = home.start();
    let client = node.client();
    for line in EXAMPLES.lines().skip(1).filter(|line| is_selected(&line[..2])) {
        let fields: Vec<&str> = line.split('\t').collect();
        let [region, number, national] = fields[..] else { panic!("{line}") };
        let text = PLAYBOOK.replace("REGION", region).replace("GATEWAY", &gateway.url("sms"));
        let publication = json!({"files": [{"name": "all.yaml", "text": text}], "activate": true});
        client.json("POST", "/v1/playbooks", &publication).ok();
        let spellings = [number, &number[1..], national];
        for (index, spelling) in spellings.into_iter().enumerate() {
            let customer = format!("{region}-{index}");
            let other_spelling = spellings[(index + 1) % spellings.len()];
            let withheld = || {
                let request = json!({"channel": "sms", "direction": "outbound", "look": true});
                client.decide(&customer, &request).ok()["withheld"][0]["code"].clone()
            };
            client.grant(&customer);
            client.tag(&customer, &json!({"phone": spelling})).ok();

            client.json("POST", "/v1/blocklists/dnd", &json!({"add": [other_spelling]})).ok();
            assert_eq!(withheld(), "blocklisted", "{region} {spelling}");
            client.json("POST", "/v1/blocklists/dnd", &json!({"remove": [spelling]})).ok();

            client
                .decide(&customer, &json!({"channel": "sms", "direction": "outbound", "deliver": true}))
                .ok();
            let message = until(&format!("the message to {customer}"), || {
                gateway.received().pop().filter(|message| message.body["customer"] == customer)
            });
            assert_eq!(message.header("x-number"), number, "{region} {spelling}");

            let stop = json!({"address": other_spelling, "reply_id": "r", "channel": "sms", "text": "STOP"});
            client.json("POST", "/v1/replies", &stop).ok();
            assert_eq!(withheld(), "consent", "{region} {spelling}");
            let entry =
                client.json("POST", "/v1/blocklists/suppression/lookup", &json!({"address": spelling})).ok();
            assert_eq!(entry, json!({"address": number, "listed": true}));
            client.json("POST", "/v1/blocklists/suppression", &json!({"remove": [number]})).ok();
        }
    }
}
