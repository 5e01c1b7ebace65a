//! The recipes that send messages, for ten times as many customers as a channel's queue holds.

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

        run_round(&setup);
        assert_reached(setup, recipe, "sms", &expected);
    }
}

#[test]
#[ignore = "long"]
fn every_recipe_that_events_start_reaches_everybody_once() {
    let trip = json!({"trip": "t1", "country": "Serbia", "price_per_minute": 1, "price_per_mb": 1});
    let top_ups = |count, amount| {
        Vec::from_iter((0..count).map(|number| json!({"topup": format!("t{number}"), "amount": amount})))
    };
    let near_shop = json!({"lat": 52.5219, "lon": 13.4132});

    // The type and data of each customer's events, the minutes after each, and the channel that they lead to.
    for (recipe, kind, events, minutes, channel) in [
        ("abandoned-cart", "cart.updated", vec![json!({"cart": "c1", "product": "tablet"})], 120, "sms"),
        ("bundle-expiry", "bundle.activated", vec![json!({"ends_at": "2031-03-11T01:00:00Z"})], 60, "sms"),
        ("data-warning", "data.used", vec![json!({"mb": 850})], 0, "sms"),
        (
            "device-insurance",
            "purchase.completed",
            vec![json!({"product": "Nova", "category": "phone", "amount": 599})],
            60,
            "sms",
        ),
        ("dropped-calls", "call.dropped", vec![json!({"call": "c1"})], 0, "charging"),
        (
            "dunning",
            "bill.overdue",
            vec![json!({"bill": "b1", "amount": 9, "due_at": "2031-03-09T13:00:00Z"})],
            60,
            "sms",
        ),
        ("low-balance", "balance.changed", vec![json!({"balance": 0.8})], 0, "sms"),
        ("nearby-coupon", "location.seen", vec![near_shop; 2], 4, "sms"),
        ("port-out", "port_out.requested", vec![json!({})], 0, "sms"),
        ("prepaid-to-postpaid", "topup.completed", top_ups(5, 20), 0, "sms"),
        ("roaming-welcome", "roaming.started", vec![trip], 0, "sms"),
        ("top-up-streak", "topup.completed", top_ups(3, 10), 0, "charging"),
        ("welcome", "customer.activated", vec![json!({})], 0, "sms"),
    ] {
        let setup = start();
        let expected = populate(&setup, &json!({"data_allowance_mb": 1_000}));
        for (number, data) in events.iter().enumerate() {
            let event = |customer| {
                json!({"specversion": "1.0", "id": format!("e{number}"), "source": "/test", "type": kind, "subject": customer, "data": data}).to_string()
            };
            import(&setup, "events", &Vec::from_iter(expected.iter().map(event)));
            setup.cluster.settle_within(PATIENCE).unwrap();
            setup.site.clock.advance(Duration::from_secs(minutes * 60));
            setup.cluster.settle_within(PATIENCE).unwrap();
        }
        assert_reached(setup, recipe, channel, &expected);
    }
}

#[test]
#[ignore = "long"]
fn the_weekly_best_offer_reaches_everybody_once() {
    let setup = start();
    let expected = populate(&setup, &json!({"data_allowance_mb": 1_000}));
    let run = json!({
        "run": "weekly", "offers": ["data-10-gb", "minutes-300"], "channel": "preferred", "segment": "has(t.data_allowance_mb)", "rate": 10_000,
    });
    setup.client().json("POST", "/v1/campaigns", &run).ok();

    let deadline = Deadline::after_s(PATIENCE.as_secs());
    while setup.client().get("/v1/campaigns/weekly").json()["state"] != "ended" {
        deadline.pause("the run has ended");
    }
    assert_reached(setup, "weekly-best-offer", "sms", &expected);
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
                .replace("budget: {amount: 5000,", "budget: {amount: 6000,")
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
        for purpose in ["marketing", "profiling", "location"] {
            let at = "2031-01-01T00:00:00Z";
            let row = json!({"customer": customer, "purpose": purpose, "channel": "any", "state": "granted", "at": at});
            consent_rows.push(row.to_string());
        }
    }

    import(setup, "consents", &consent_rows);
    import(setup, "tags", &tag_rows);
    selected
}

fn import(setup: &Setup, kind: &str, rows: &[String]) {
    for rows in rows.chunks(1_000) {
        assert_eq!(
            setup
                .client()
                .lines(
                    &format!("/v1/imports/{kind}"),
                    &rows.join(
                        "
"
                    )
                )
                .ok()["rejected"],
            json!([])
        );
    }
}

fn run_round(setup: &Setup) {
    setup.site.clock.advance(Duration::from_secs(21 * 3_600));
    let deadline = Deadline::after_s(PATIENCE.as_secs());
    while setup.client().get("/v1/jobs/daily:2031-03-11:1000").json()["state"] != "complete" {
        deadline.pause("the round is complete");
    }
    // Waits for a detached scan too.
    setup.cluster.catch_up_within(PATIENCE).unwrap();
}

fn assert_reached(setup: Setup, recipe: &str, channel: &str, expected: &BTreeSet<String>) {
    setup.cluster.settle_within(PATIENCE).unwrap();

    let sent = std::fs::read_to_string(setup.site.dir.path().join(format!("n0/{channel}.ndjson")))
        .unwrap_or_default();
    let recipient =
        |line| serde_json::from_str::<Json>(line).unwrap()["customer"].as_str().unwrap().to_owned();
    assert_eq!(sent.lines().count(), expected.len(), "{recipe}");
    assert!(
        BTreeSet::from_iter(sent.lines().map(recipient)) == *expected,
        "{recipe} has reached somebody else"
    );
    setup.cluster.stop().unwrap();
}
