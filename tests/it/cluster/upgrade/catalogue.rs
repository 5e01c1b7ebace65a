//! A learned catalogue in the drill: each release ranks with the other's model, and replays its decisions.

use super::{check_in_parallel, features, wait_for_playbook};
use crate::cluster::fleet::Fleet;
use crate::harness::{Client, rapport, until};
use crate::released_store::replay_all;
use serde_json::{Value as Json, json};

const OFFERS: usize = 600;
const BUYERS: usize = 240;
/// The buyers of `p0` go on to buy `p3`, those of `p1` buy `p4`, and so on.
const TASTES: usize = 3;

#[derive(Default)]
pub struct LearnedCatalogue {
    visitors: Vec<String>,
}

impl LearnedCatalogue {
    pub fn publish(fleet: &Fleet) -> Self {
        let client = fleet.node(0).client();
        let offers = (0..OFFERS).map(|n| {
            let rules = json!({"applicable": format!("!owns('p{n}')")});
            json!({"id": format!("p{n}"), "channels": ["showroom"], "value": {"clv": 10}, "rules": rules})
        });
        features::publish_file(
            client,
            "catalogue.json",
            &json!({"offers": Vec::from_iter(offers)}).to_string(),
        )
        .ok();
        wait_for_playbook(fleet);

        for n in 0..BUYERS {
            let month = 1 + n % 11;
            add_buyer(client, &format!("buyer{n}"), &[(n % TASTES, month), (n % TASTES + TASTES, month + 1)]);
        }
        LearnedCatalogue::default()
    }

    /// Checks the stored model, and then one that the running release trains.
    pub fn check_and_train(&mut self, fleet: &Fleet) {
        if !self.visitors.is_empty() {
            self.check(fleet);
        }

        rapport(&["learning", "history", "--server", fleet.node(0).server()]).assert_success();
        self.check(fleet);
    }

    fn check(&mut self, fleet: &Fleet) {
        let client = fleet.node(0).client();
        let learned_at =
            |client: &Client| client.get("/v1/learning?limit=1").ok()["history"]["learned_at"].take();
        until("every node to have the model", || {
            let latest = learned_at(client);
            (!latest.is_null() && fleet.running().all(|node| learned_at(node.client()) == latest))
                .then_some(())
        });

        let offers = Vec::from_iter((0..OFFERS).map(|n| format!("p{n}")));
        for taste in (0..TASTES).cycle().take(9) {
            let visitor = format!("visitor{}", self.visitors.len());
            add_buyer(client, &visitor, &[(taste, 12)]);
            let decision = client.decide(&visitor, &json!({"channel": "showroom"})).ok();

            let items = decision["items"].as_array().unwrap().iter();
            let products = items.filter(|item| offers.iter().any(|id| item["offer"] == **id));
            let priority = |item: &Json| item["priority"].as_f64().unwrap();
            let best = products.max_by(|a, b| priority(a).total_cmp(&priority(b)));
            assert!(best.is_some_and(|best| best["offer"] == offers[taste + TASTES]), "{decision}");
            self.visitors.push(visitor);
        }

        check_in_parallel(&self.visitors, |visitor| assert_eq!(replay_all(client, visitor), 1));
    }
}

/// Each purchase is a product's number and a month.
fn add_buyer(client: &Client, customer: &str, purchases: &[(usize, usize)]) {
    client.grant(customer);
    let lines = String::from_iter(purchases.iter().map(|(product, month)| {
        let at = format!("2025-{month:02}-10T12:00:00Z");
        format!("{}\n", json!({"customer": customer, "product": format!("p{product}"), "at": at}))
    }));

    let headers = [("content-type", "application/x-ndjson")];
    let imported = client.send("POST", "/v1/imports/purchases", &headers, lines.as_bytes()).ok();
    assert_eq!(imported["rejected_count"], 0, "{imported}");
}
