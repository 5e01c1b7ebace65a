//! Other systems send the same input every night. A customer's state must not grow with it, and a real change must still apply.

use crate::fixture::{Setup, empty_site};
use crate::{Json, RawClient, json};
use futures_util::FutureExt;
use node::harness::test_options;
use playbook::base::customer_id::CustomerId;
use std::time::Duration;
use storage::CustomerStore;
use tests::harness::until;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
aliases: [{kind: phone, country: DE}]
tags: [{id: age, type: int}, {id: msisdn, type: string}]
audiences: [{id: vip, list: true}]
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
events:
  - type: tmf637.product
    data: {offer: string, status: string}
    updates:
      - {own: data.offer, when: "data.status == 'active'"}
      - {disown: data.offer, when: "data.status == 'terminated'"}
offers: [{id: tv, value: {clv: 1}, lasts: forever, content: {sms: {text: TV}}}, {id: data, value: {clv: 1}, content: {sms: {text: Data}}}]
channels: {sms: {kind: file, path: sms.ndjson, to: t.msisdn}, push: {kind: file, path: push.ndjson}}
"#;
const NIGHTS: usize = 600;
/// Counters and times grow by a byte or two, and ids are remembered for up to three nights.
const SLACK_BYTES: usize = 64;
const PHONE: &str = "+491701111111";

/// One kind of input, for the customer who is named like it.
struct Input {
    name: &'static str,
    /// Sends the usual input, or else the changed one.
    send: fn(&RawClient, &str, bool),
    /// Whether the change has taken effect.
    is_changed: fn(&RawClient, &str) -> bool,
}

const INPUTS: &[Input] = &[
    Input {
        name: "tags",
        send: |client, id, is_usual| {
            import(client, "tags", &format!("customer,age\n{id},{}", if is_usual { 30 } else { 31 }));
        },
        is_changed: |client, id| view(client, id)["tags"]["age"]["value"] == 31,
    },
    Input {
        name: "grants",
        send: |client, id, is_usual| {
            send_consents(client, id, if is_usual { "granted" } else { "withdrawn" });
        },
        is_changed: |client, id| !may_text(client, id),
    },
    Input {
        name: "denials",
        send: |client, id, is_usual| send_consents(client, id, if is_usual { "denied" } else { "granted" }),
        is_changed: may_text,
    },
    Input {
        name: "unknown-consents",
        send: |client, id, is_usual| send_consents(client, id, if is_usual { "unknown" } else { "granted" }),
        is_changed: may_text,
    },
    Input {
        name: "undeclared-channel",
        send: |client, id, is_usual| {
            let (channel, state) = if is_usual { ("fax", "denied") } else { ("sms", "granted") };
            let consent =
                json!([{"purpose": "marketing", "channel": channel, "state": state, "source": "crm"}]);
            call(client, "PUT", &format!("/v1/customers/{id}/consents"), &consent);
        },
        is_changed: may_text,
    },
    Input {
        name: "purchases",
        send: |client, id, is_usual| {
            let end = if is_usual { "" } else { "2031-03-01" };
            import(client, "purchases", &format!("customer,product,at,ended_at\n{id},tv,2031-01-01,{end}"));
        },
        is_changed: |client, id| view(client, id)["products"] == json!([]),
    },
    Input {
        name: "list",
        send: |client, id, is_usual| {
            let load = call(client, "POST", "/v1/audiences/vip/loads", &json!({}))["load"].take();
            let members = if is_usual { vec![id, "tags"] } else { vec!["tags"] };
            call(client, "POST", "/v1/audiences/vip", &json!({"add": members, "load": load}));
            if !is_usual {
                call(client, "POST", "/v1/audiences/vip", &json!({"remove": [id]}));
            }
        },
        is_changed: |client, id| {
            !client.get("/v1/audiences/vip/members").ok().to_string().contains(&format!("\"{id}\""))
        },
    },
    Input {
        name: "responses",
        send: |client, id, is_usual| {
            let offer = if is_usual { "tv" } else { "data" };
            import(
                client,
                "responses",
                &format!("customer,offer,response,at\n{id},{offer},rejected,2031-03-10T10:00:00Z"),
            );
        },
        is_changed: |client, id| {
            client.get(&format!("/v1/customers/{id}/export")).ok().to_string().contains("\"data\"")
        },
    },
    Input {
        name: "blocklist",
        send: |client, _, is_usual| {
            let change = if is_usual { "add" } else { "remove" };
            call(client, "POST", "/v1/blocklists/dnd", &json!({change: [PHONE]}));
        },
        is_changed: |client, _| {
            call(client, "POST", "/v1/blocklists/dnd/lookup", &json!({"address": PHONE}))["listed"] == false
        },
    },
    Input {
        name: "tmf-grant",
        send: |client, id, is_usual| send_profile(client, id, if is_usual { "Yes" } else { "No" }),
        is_changed: |client, id| !may_text(client, id),
    },
    Input {
        name: "tmf-denial",
        send: |client, id, is_usual| send_profile(client, id, if is_usual { "No" } else { "Yes" }),
        is_changed: may_text,
    },
    Input {
        name: "tmf-product",
        send: |client, id, is_usual| {
            let product = json!({"id": "p1", "status": if is_usual { "active" } else { "terminated" },
                                 "productOffering": {"id": "tv"}, "relatedParty": [{"id": id}]});
            call(client, "POST", "/tmf-api/productInventory/v4/product", &product);
        },
        is_changed: |client, id| view(client, id)["products"] == json!([]),
    },
    Input {
        name: "segment",
        send: |client, id, is_usual| {
            let context =
                json!({"consent": {"categoryPreferences": {"marketing": is_usual, "profiling": false}}});
            let identify = json!({"userId": id, "traits": {"age": 30}, "context": context});
            call(client, "POST", "/segment/v1/identify", &identify);
        },
        is_changed: |client, id| !may_text(client, id),
    },
];

#[test]
fn six_hundred_equal_nights_leave_no_more_than_two_and_a_change_still_applies() {
    let setup = Setup::start(empty_site(test_options()).with_playbook(PLAYBOOK), 1);
    let client = setup.client();
    let size = |input: &Input| {
        let key = node_web::customer_rows::storage_key(&CustomerId::new(input.name).unwrap());
        setup.site.store.load(&key).now_or_never().unwrap().unwrap().unwrap().snapshot.len()
    };
    let night = |is_usual: bool| {
        setup.site.clock.advance(Duration::from_hours(24));
        INPUTS.iter().for_each(|input| (input.send)(client, input.name, is_usual));
    };
    INPUTS
        .iter()
        .for_each(|input| import(client, "tags", &format!("customer,msisdn\n{},{PHONE}", input.name)));

    (0..2).for_each(|_| night(true));
    let second_sizes = Vec::from_iter(INPUTS.iter().map(size));
    (2..NIGHTS).for_each(|_| night(true));
    let growth = INPUTS.iter().zip(second_sizes).map(|(input, second)| (input.name, second, size(input)));
    let grown = Vec::from_iter(growth.filter(|(_, second, last)| *last > second + SLACK_BYTES));
    assert_eq!(grown, [], "bytes after the second and the last night");

    for input in INPUTS {
        assert!(!(input.is_changed)(client, input.name), "{} before the change", input.name);
    }
    night(false);
    for input in INPUTS {
        until(&format!("the change of {}", input.name), || {
            (input.is_changed)(client, input.name).then_some(())
        });
    }
    setup.cluster.stop().unwrap();
}

fn call(client: &RawClient, method: &str, path: &str, body: &Json) -> Json {
    let reply = client.json(method, path, body);
    assert!(reply.status < 300, "{path} {body}: {}", reply.json());
    reply.json()
}

fn import(client: &RawClient, kind: &str, table: &str) {
    let headers = [("content-type", "text/csv")];
    let response = client.send("POST", &format!("/v1/imports/{kind}"), &headers, table.as_bytes()).ok();
    assert_eq!(response["rejected"], json!([]), "{table}");
}

fn send_consents(client: &RawClient, id: &str, state: &str) {
    let rows = ["marketing,sms", "marketing,push", "profiling,any"]
        .map(|scope| format!("{id},{scope},{state},crm\n"));
    import(client, "consents", &format!("customer,purpose,channel,state,source\n{}", rows.concat()));
}

fn send_profile(client: &RawClient, id: &str, value: &str) {
    let choice = json!({"name": "sms", "privacyUsagePurpose": "marketing", "value": value});
    let profile = json!({"agreedByParty": {"id": id}, "status": "agreed", "partyPrivacyProfileCharacteristic": [choice],
                         "partyPrivacyProfileSpecification": {"id": "marketing-consent"}});
    call(client, "POST", "/tmf-api/privacyManagement/v4/partyPrivacyProfile", &profile);
}

fn view(client: &RawClient, id: &str) -> Json {
    client.get(&format!("/v1/customers/{id}")).ok()
}

fn may_text(client: &RawClient, id: &str) -> bool {
    client.get(&format!("/v1/customers/{id}/consents")).ok()["permitted"]["marketing"]["sms"] == true
}
