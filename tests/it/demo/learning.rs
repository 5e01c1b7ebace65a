//! The node learns the customers' hidden tastes, and finds nothing where there are none.

use super::Demo;
use crate::harness::wait::Deadline;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

const CUSTOMER: &str = "c-000023";

#[test]
#[ignore = "long"]
fn with_shuffled_tastes_the_gain_and_the_segment_disappear() {
    let home = tempfile::tempdir().unwrap();
    let demo = Demo::start(home.path(), &["--still", "--shuffle-tastes"], Deadline::after_s(3_600));

    let [gain, ..] = figures::<3>(&demo, "as often as the best sellers");
    assert!(gain < 1.15, "{}", demo.output);
    assert!(demo.output.contains("Discovery found no micro-segment"), "{}", demo.output);
}

/// The figures of a whole demo.
pub fn check_learning(demo: &Demo) {
    let output = &demo.output;
    let learning = demo.client.get("/v1/learning?limit=1").ok();
    assert!(learning["model"]["decides"] != "bayes" && learning["model"]["fallback"].is_null(), "{learning}");

    let [offers, with_weights] = figures(demo, "weights of their own");
    assert!(offers > 20_000.0 && with_weights > 500.0, "{output}");
    assert_eq!(learning["history"]["offers_with_weights"].as_f64(), Some(with_weights));

    let [gain, ..] = figures::<3>(demo, "as often as the best sellers");
    assert!(gain >= 1.5, "{output}");
    let [members, true_members] = figures(demo, "are in the hidden segment");
    assert!(members >= 40.0 && true_members >= 0.8 * members, "{output}");

    // Exploration may put any offer first, and a best seller may reach a low place without a personal reason.
    let decision = demo.client.decide(CUSTOMER, &json!({"channel": "app", "look": true})).ok();
    let items = decision["items"].as_array().unwrap();
    let explained = items.iter().filter(|item| item["reasons"] != json!([])).count();
    assert!(items.len() == 13 && explained >= 10, "{decision}");

    let leads = demo.client.get("/v1/leads").ok()["items"].take();
    let paying = leads.as_array().unwrap().iter().filter(|row| row["amount"].as_f64() > Some(0.0));
    let partners = BTreeSet::from_iter(paying.filter_map(|row| row["partner"].as_str()));
    assert!(partners.len() >= 15, "{partners:?}");
}

/// What holds for a demo of any size.
pub fn check_world(demo: &Demo) {
    let tags = demo.client.view(CUSTOMER)["tags"].take();
    assert!(tags.to_string().matches("camping_").count() >= 20, "{tags}");
    let learning = demo.client.get("/v1/learning?limit=1").ok();
    assert!(learning["history"]["purchases"].as_u64() > Some(200), "{learning}");

    let [by_margin, by_revenue] = ["clv", "revenue_30d"].map(|kpi| ranked_offers(demo, kpi));
    assert_eq!((by_margin.len(), by_revenue.len()), (13, 13));
    assert_ne!(by_margin, by_revenue);
}

/// The customer's offers under a KPI, as a set, so that exploration does not tell two rankings apart.
fn ranked_offers(demo: &Demo, kpi: &str) -> BTreeSet<String> {
    let id = demo.client.get("/v1/playbooks").ok()["active"].take();
    let active = demo.client.get(&format!("/v1/playbooks/{}/files", id.as_str().unwrap())).ok();
    let with_kpi = |file: &Json| {
        let text = file["text"].as_str().unwrap().replace("{active: clv}", &format!("{{active: {kpi}}}"));
        json!({"name": file["name"], "text": text})
    };
    let files = Vec::from_iter(active["files"].as_array().unwrap().iter().map(with_kpi));

    let request = json!({"channel": "app", "offer": "music", "files": files});
    let look = demo.client.json("POST", &format!("/v1/customers/{CUSTOMER}/looks"), &request).ok();
    let items = look["items"].as_array().unwrap();
    items.iter().map(|item| item["offer"].as_str().unwrap().to_owned()).collect()
}

/// The numbers in the summary's line with this text.
fn figures<const N: usize>(demo: &Demo, text: &str) -> [f64; N] {
    let line = demo.output.lines().find(|line| line.contains(text)).expect(&demo.output);
    let numbers = line.split(' ').filter_map(|word| word.replace(',', "").parse().ok());
    Vec::from_iter(numbers).try_into().expect(line)
}
