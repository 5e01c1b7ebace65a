//! The customer's page shows the whole decision.

use super::{RawClient, json};
use node::NodeOptions;
use node::harness::{Site, TestCluster};
use playbook::Timestamp;

/// Offer N of 15 has a propensity of 10 % and the value 10 N. Two more are for seniors.
fn start() -> (Site, TestCluster, RawClient) {
    let offer = |id: String, value: usize, rule: &str| {
        format!(
            "  - {{id: {id}, title: Offer {id}, purpose: service, value: {{clv: {value}}}, prior: {{default: 0.1}}, rules: {{eligible: '{rule}'}}}}\n"
        )
    };
    let general = (1..=15).map(|number| offer(format!("n{number}"), 10 * number, "t.age >= 18"));
    let for_seniors = (1..=2).map(|number| offer(format!("s{number}"), 900, "t.age >= 65"));
    let playbook = format!(
        "tags: [{{id: age, type: int}}]
purposes: {{profiling: {{default_basis: legitimate_interest}}}}
explore: {{start: 0, steady: 0, ramp: 1d}}
channels: {{desk: {{kind: inbound}}}}
offers:
{}",
        String::from_iter(general.chain(for_seniors))
    );

    let options =
        NodeOptions { shard_count: 16, log: "error".into(), deadline_ms: 30_000, ..NodeOptions::default() };
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(&playbook);
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());

    let tags = json!({"source": "crm", "set": {"age": 40}});
    assert_eq!(client.json("PATCH", "/v1/customers/ann/tags", &tags).status, 200);
    (site, cluster, client)
}

fn text(client: &RawClient, path: &str) -> String {
    let page = String::from_utf8(client.get(path).body).unwrap();
    let texts = page.split('<').filter_map(|part| part.split_once('>'));
    Vec::from_iter(texts.flat_map(|(_, text)| text.split_whitespace())).join(" ")
}

#[test]
fn every_offer_is_listed_with_its_score_or_counted_as_removed() {
    let (_site, cluster, client) = start();

    let page = text(&client, "/console/customers/ann?why_not=n4&whole=1");
    for expected in [
        "7 more Offer n9",
        "Offer n4 : chosen. It is in place 12 of 13.",
        "Priority 1. Offer n15",
        "10 % 150.00 × 1 × 1 15.00 2. Offer n14",
        "10 % 30.00 × 1 × 1 3.00 The best list",
        "Of 17 offers, each stage removed Not eligible 2 Outranked by other offers 2 Best offer",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }

    let framed = text(&client, "/console/frame/ann?whole=1");
    assert!(framed.contains("Offer n3") && !framed.contains("Propensity"), "{framed}");
    cluster.stop().unwrap();
}
