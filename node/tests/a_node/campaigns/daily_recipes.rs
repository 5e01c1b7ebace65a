//! The recipes with a daily entry, for ten times as many customers as a channel's queue holds.

use crate::fixture::{Setup, empty_site};
use crate::{Json, json};
use node::harness::test_options;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tests::harness::wait::Deadline;

/// Every eleventh customer lacks the attributes, which leaves 10,240.
const CUSTOMERS: usize = 11 * 1_024;
const PATIENCE: Duration = Duration::from_secs(600);

#[test]
#[ignore = "long"]
fn every_daily_recipe_reaches_everybody_once() {
    let usage = json!({"usage_mb_month_1": 7_000, "usage_mb_month_2": 8_000, "usage_mb_month_3": 8_400});
    for (recipe, tags) in [
        ("price-rise-notice", json!({"new_price": 30, "new_price_from": "2031-06-01T00:00:00Z"})),
        ("contract-renewal", json!({"contract_ends_at": "2031-04-10T00:00:00Z"})),
        ("win-back", json!({"last_topup_at": "2031-01-10T00:00:00Z"})),
        ("recharge-and-get", json!({"last_topup_at": "2031-02-22T00:00:00Z", "topup_mean_90d": 20})),
        ("personal-plan", usage),
        ("birthday", json!({"born_on": "1990-03-11T12:00:00Z"})),
    ] {
        let setup = start();
        let expected = populate(&setup, &tags);
        if recipe == "price-rise-notice" {
            for ids in Vec::from_iter(&expected).chunks(1_000) {
                setup.client().json("POST", "/v1/audiences/price-rise", &json!({"add": ids})).ok();
            }
        }

        let reached = run_round(&setup);
        assert_eq!(reached.len(), expected.len(), "{recipe}");
        assert!(BTreeSet::from_iter(reached) == expected, "{recipe} has reached somebody else");
        setup.cluster.stop().unwrap();
    }
}

/// With all recipes, without a control group, and with channels that are slower than a scan. Nobody reports the results of orders.
fn start() -> Setup {
    let mut files = Vec::new();
    for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("../playbooks/recipes").read_dir().unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if !name.ends_with(".test.yaml") {
            let text = std::fs::read_to_string(&path)
                .unwrap()
                .replace("kind: file,", "kind: file, rate: 500,")
                .replace("holdouts:\n  - {id: universal, share: 0.05, salt: recipes}", "")
                .replace("id: add-birthday-gift,", "id: add-birthday-gift, done_when: taken,");
            files.push(json!({"name": name, "text": text}));
        }
    }

    let setup = Setup::start(empty_site(test_options()), 1);
    setup.client().json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();
    setup
}

/// Returns the customers who have got `tags`.
fn populate(setup: &Setup, tags: &Json) -> BTreeSet<String> {
    let mut selected = BTreeSet::new();
    let mut tag_rows = Vec::new();
    let mut consent_rows = Vec::new();
    for number in 0..CUSTOMERS {
        let customer = format!("c{number}");
        let mut set = json!({});
        if number % 11 != 0 {
            set = tags.clone();
            selected.insert(customer.clone());
        }
        set["phone"] = json!(format!("+491705{number:06}"));

        tag_rows.push(json!({"customer": customer, "source": "crm", "set": set}).to_string());
        for purpose in ["marketing", "profiling"] {
            let at = "2031-01-01T00:00:00Z";
            let row = json!({"customer": customer, "purpose": purpose, "channel": "any", "state": "granted", "at": at});
            consent_rows.push(row.to_string());
        }
    }

    for (path, rows) in [("/v1/imports/consents", consent_rows), ("/v1/imports/tags", tag_rows)] {
        for rows in rows.chunks(1_000) {
            let response = setup.client().lines(path, &rows.join("\n")).ok();
            assert_eq!(response["applied"], rows.len(), "{response}");
        }
    }
    selected
}

/// Returns the recipient of each text message.
fn run_round(setup: &Setup) -> Vec<String> {
    setup.site.clock.advance(Duration::from_secs(21 * 3_600));
    let deadline = Deadline::after_s(PATIENCE.as_secs());
    while setup.client().get("/v1/jobs/daily:2031-03-11:1000").json()["state"] != "complete" {
        deadline.pause("the round is complete");
    }
    // Waits for a detached scan too.
    setup.cluster.catch_up_within(PATIENCE).unwrap();
    setup.cluster.settle_within(PATIENCE).unwrap();

    let sent = std::fs::read_to_string(setup.site.dir.path().join("n0/sms.ndjson")).unwrap_or_default();
    let recipient =
        |line| serde_json::from_str::<Json>(line).unwrap()["customer"].as_str().unwrap().to_owned();
    sent.lines().map(recipient).collect()
}
