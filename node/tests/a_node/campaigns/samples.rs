//! Previews find a list, and a rare segment, in a base that is too large to read.

use super::DAY;
use super::lists::until_indexed;
use super::tenant::Tenant;
use crate::scans::{copy, wait};
use crate::{Json, json};
use std::time::Duration;
use storage::KeyValueStore;
use storage::faulty::{Fault, Gate, Operation};
use tests::harness::until;

const CUSTOMERS: usize = 60_000;
const RARE: &str = "t.score > 5";

/// One customer in a thousand has a high score, and is a gamer.
fn start() -> Tenant {
    let tenant = Tenant::start(1, DAY, "audiences: [{id: vip, list: true}]\n");
    tenant.nodes.cluster.cancel_job("activation_preflight");
    tenant.publish_with(&[("tags: [", "tags: [{id: gamer, type: bool}, ")]);
    let store = &*tenant.nodes.site.store;
    until_indexed(store);
    until("no other scan runs", || wait(store.value("unsent index")).unwrap());

    tenant.populate([9.0, 1.0]);
    tenant
        .client()
        .json("PATCH", "/v1/customers/c0/tags", &json!({"source": "crm", "set": {"gamer": true}}))
        .ok();
    tenant
        .client()
        .json("PATCH", "/v1/customers/c2/tags", &json!({"source": "crm", "set": {"score": 1}}))
        .ok();
    wait(async {
        for number in 3..CUSTOMERS {
            // The copies of c2 have no consents.
            let model = if number % 1_000 == 0 { 0 } else { 2 - number % 2 };
            copy(store, &format!("c{model}"), store, &format!("c{number}")).await;
        }
    });

    tenant.nodes.store_of(0).set_fault_policy(|call| match call.operation {
        Operation::Scan => delayed(Duration::from_millis(20)),
        _ => Fault::Pass,
    });
    tenant
}

fn delayed(delay: Duration) -> Fault {
    let gate = Gate::new();
    let fault = Fault::HoldBefore(gate.clone());
    std::thread::spawn(move || {
        std::thread::sleep(delay);
        gate.open();
    });
    fault
}

fn codes(check: &Json) -> Vec<&str> {
    check["findings"].as_array().unwrap().iter().map(|finding| finding["code"].as_str().unwrap()).collect()
}

#[test]
fn a_list_of_a_ten_thousandth_gets_its_message_its_size_and_its_impact_at_once() {
    let tenant = start();
    tenant.post("/v1/audiences/vip", &json!({"add": ["c11", "c13", "c15", "c17", "c19", "c21"]}));

    let check = tenant.post("/v1/campaign-checks", &Tenant::body("spring", &json!({"audience": "vip"})));
    assert_eq!(json!([check["scanned"], check["recipients"], check["share"]]), json!([6, 6, 1.0]));
    assert_eq!(check["examples"][0]["content"]["text"], "Hi");
    assert_eq!(check["sample"], json!({"lists_only": true, "at_most": null, "next_search_seconds": null}));

    let reach = tenant.post("/v1/reach", &json!({"channel": "sms", "audience": "vip", "lists_only": true}));
    assert_eq!(json!([reach["customers"], reach["next_cursor"]]), json!([6, null]));

    let text = std::fs::read_to_string(tenant.nodes.site.dir.path().join("playbook/all.yaml")).unwrap();
    let text = text.replace(
        "offers:\n",
        "offers:\n  - {id: gift, value: {clv: 1}, rules: {eligible: \"in_audience('vip')\"}}\n",
    );
    let impact = tenant.post("/v1/playbooks/impact", &json!({"files": [{"name": "all.yaml", "text": text}]}));
    assert_eq!(json!([impact["offers"][0]["gains"], impact["share"]]), json!([6, 1.0]));
    tenant.stop();
}

#[test]
fn a_segment_of_a_thousandth_gets_lookalikes_and_a_small_sample_blames_nothing_else() {
    let tenant = start();
    let check =
        tenant.post("/v1/campaign-checks", &Tenant::body("spring", &json!({"segment": "t.score > 50"})));
    assert!(codes(&check).contains(&"small_sample") && !codes(&check).contains(&"empty_audience"), "{check}");

    let first = tenant.post("/v1/learning/alike", &json!({"segment": RARE}));
    assert_eq!(first["sample"]["next_search_seconds"], 2, "{first}");
    assert!(first["sample"]["at_most"].as_u64() > first["these"].as_u64(), "{first}");

    let alike = tenant.post("/v1/learning/alike?search_seconds=50", &json!({"segment": RARE}));
    assert!(alike["rule"].as_str().is_some_and(|rule| rule.contains("t.gamer")), "{alike}");
    assert_eq!(alike["overlap"], alike["these"]);

    let refused =
        tenant.client().json("POST", "/v1/learning/alike?search_seconds=51", &json!({"segment": RARE}));
    assert_eq!(refused.json()["code"], "bad_query");
    tenant.stop();
}
