//! Tests of texts that overlap with each other, and with a test of the ranking.

use crate::fixture::{Setup, empty_site};
use crate::{Json, json};
use node::harness::test_options;
use playbook::arms::bucket;
use std::ops::Range;
use tests::harness::{until, wait_until};

const CUSTOMERS: u64 = 400;
const TESTS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The test `a` changes the title of the offer `a`.
fn text_test(id: &str) -> Json {
    let arms = json!([{"id": "old", "share": 0.5}, {"id": "new", "share": 0.5, "content": {id: {"app": {"title": "New"}, "sms": {"text": "New"}}}}]);
    json!({"id": id, "salt": id, "kpi": "purchase", "overlaps": true, "arms": arms})
}

/// It takes all customers, and comes first.
fn ranking_test() -> Json {
    let arms = json!([{"id": "old", "share": 0.5}, {"id": "new", "share": 0.5, "explore": 0}]);
    json!({"id": "ranking", "salt": "ranking", "kpi": "purchase", "arms": arms})
}

fn playbook(experiments: &[Json]) -> String {
    let offer = |id| json!({"id": id, "purpose": "service", "value": {"clv": 9}, "content": {"app": {"title": "Old"}, "sms": {"text": "Old"}}});
    format!(
        "
tags: [{{id: age, type: int}}]
events: [{{type: bought}}]
outcomes: [{{id: purchase, on: bought}}]
channels: {{app: {{kind: inbound}}, sms: {{kind: file, path: sms.ndjson, cost: 0.5}}}}
offers: {}
experiments: {}",
        json!(TESTS.map(offer)),
        json!(experiments)
    )
}

fn start(experiments: &[Json]) -> Setup {
    let setup = Setup::start(empty_site(test_options()), 1);
    setup.publish(&playbook(experiments));
    setup
}

fn decide(setup: &Setup, customer: &str) -> Json {
    setup
        .client()
        .json("POST", &format!("/v1/customers/{customer}/decisions"), &json!({"channel": "app"}))
        .json()
}

fn arm_in<'a>(decision: &'a Json, test: &str) -> Option<&'a str> {
    decision["experiments"].as_array()?.iter().find(|listed| listed["id"] == test)?["arm"].as_str()
}

fn buy(setup: &Setup, customer: &str) {
    let event =
        json!({"specversion": "1.0", "id": "1", "source": "shop", "type": "bought", "subject": customer});
    assert_eq!(setup.client().json("POST", "/v1/events", &event).json()["accepted"], 1);
}

fn report(setup: &Setup, test: &str) -> Json {
    setup.cluster.catch_up().unwrap();
    setup.client().get(&format!("/v1/reports/experiment/{test}")).json()
}

fn total(report: &Json, pointer: &str) -> u64 {
    report["groups"].as_array().unwrap().iter().filter_map(|group| group.pointer(pointer)?.as_u64()).sum()
}

/// Runs five tests of texts beside one of the ranking, and returns each one's interval. Only `c` has an effect.
fn simulate(seed: u32) -> Vec<(&'static str, Range<f64>)> {
    let setup = start(&[&[ranking_test()], &TESTS.map(text_test)[..]].concat());
    let mut purchases = 0;
    for customer in (0..CUSTOMERS).map(|number| format!("c{seed}-{number}")) {
        let decision = decide(&setup, &customer);
        assert_eq!(decision["experiment"]["id"], "ranking");
        for item in decision["items"].as_array().unwrap() {
            let arm = arm_in(&decision, item["offer"].as_str().unwrap()).unwrap();
            assert_eq!(item["content"]["title"].as_str().unwrap().to_lowercase(), arm);
        }

        // The new text of `c` raises purchases from 20 to 60 %.
        if bucket("wish", &customer) < if arm_in(&decision, "c") == Some("new") { 6_000 } else { 2_000 } {
            buy(&setup, &customer);
            purchases += 1;
        }
        let path =
            format!("/v1/customers/{customer}/decisions/{}", decision["decision_id"].as_str().unwrap());
        assert!(!customer.ends_with("00") || setup.client().get(&path).json()["replay_matches"] == true);
    }

    let mut intervals = Vec::new();
    for test in TESTS.into_iter().chain(["ranking"]) {
        let counted = until("all purchases are counted", || {
            Some(report(&setup, test))
                .filter(|report| total(report, "/outcomes/purchase/events") == purchases)
        });
        assert_eq!(total(&counted, "/customers"), CUSTOMERS, "{test}");

        let uplift = &counted["groups"][1]["outcomes"]["purchase"];
        let [low, high] =
            [0, 1].map(|end| uplift["verdict_interval"][end].as_f64().unwrap_or_else(|| panic!("{counted}")));
        intervals.push((test, low..high));
    }
    setup.cluster.stop().unwrap();
    intervals
}

fn effect_of(test: &str) -> f64 {
    if test == "c" { 0.4 } else { 0.0 }
}

#[test]
fn five_tests_each_get_all_customers_and_only_the_planted_effect_wins() {
    for (test, interval) in simulate(0) {
        assert!(interval.contains(&effect_of(test)), "{test}: {interval:?}");
        assert_eq!(interval.start > 0.0, test == "c", "{test}: {interval:?}");
    }
}

#[test]
#[ignore = "long"]
fn overlapping_placebos_claim_an_effect_at_most_once_in_twenty() {
    let results = Vec::from_iter((1..=40).flat_map(simulate));
    for has_effect in [false, true] {
        let tests = Vec::from_iter(results.iter().filter(|(test, _)| (*test == "c") == has_effect));
        let wrong = tests.iter().filter(|(test, interval)| !interval.contains(&effect_of(test))).count();
        println!("{wrong} of {} intervals miss the effect", tests.len());
        assert!(wrong <= tests.len() / 20, "{tests:?}");
    }
}

#[test]
fn a_budget_ends_only_its_own_test() {
    let mut limited = text_test("a");
    limited["budget"] = 2.into();
    let setup = start(&[limited, text_test("b")]);
    // Whether each of ten customers who are sent the offer is in the tests `a` and `b`.
    let send_ten = |offer: &str| {
        let request = json!({"channel": "sms", "direction": "outbound", "offers": [offer], "deliver": true});
        let send = |number| {
            let path = format!("/v1/customers/{offer}{number}/decisions");
            let decision = setup.client().json("POST", &path, &request).json();
            assert_eq!(decision["items"][0]["offer"], offer, "{decision}");
            ["a", "b"].map(|test| arm_in(&decision, test).is_some())
        };
        Vec::from_iter((0..10).map(send))
    };

    assert_eq!(send_ten("b"), [[true, true]; 10]);
    assert_eq!(send_ten("a"), [&[[true, true]; 4][..], &[[false, true]; 6]].concat());
    setup.cluster.stop().unwrap();
}

#[test]
fn merged_customers_count_once_in_each_test() {
    let setup = start(&["a", "b"].map(text_test));
    for customer in ["ann", "bob", "cy"] {
        decide(&setup, customer);
    }
    let merge = json!({"from": "bob", "merge_id": "1"});
    assert_eq!(setup.client().json("POST", "/v1/customers/ann/merge", &merge).status, 200);
    buy(&setup, "ann");

    for test in ["a", "b"] {
        wait_until("two customers and one purchase", || {
            let counted = report(&setup, test);
            [total(&counted, "/customers"), total(&counted, "/outcomes/purchase/events")] == [2, 1]
        });
    }
    setup.cluster.stop().unwrap();
}

#[test]
fn a_stop_rule_and_a_new_phase_concern_only_their_own_test() {
    let [mut stopping, mut changed] = ["a", "b"].map(text_test);
    stopping["stop"] = "decided".into();
    let setup = start(&[stopping.clone(), changed.clone()]);
    for customer in (0..80).map(|number| format!("c{number}")) {
        if arm_in(&decide(&setup, &customer), "a") == Some("new") {
            buy(&setup, &customer);
        }
    }

    wait_until("its rule stops it", || report(&setup, "a")["stopped"].is_string());
    let later = decide(&setup, "later");
    assert!(arm_in(&later, "a").is_none() && arm_in(&later, "b").is_some(), "{later}");

    changed["salt"] = "other".into();
    setup.site.clock.advance(std::time::Duration::from_secs(60));
    setup.publish(&playbook(&[stopping, changed]));
    assert_eq!(["a", "b"].map(|test| report(&setup, test)["phase"].take()), [1, 2]);
    setup.cluster.stop().unwrap();
}

#[test]
fn tests_that_would_disturb_each_other_are_refused() {
    let setup = start(&[text_test("a")]);
    let with = |mut test: Json, key: &str, value: Json| {
        test[key] = value;
        test
    };
    let same_offer = with(with(text_test("a"), "id", "again".into()), "salt", "again".into());
    for (second, reason) in [
        (with(text_test("b"), "salt", "a".into()), "has the salt of"),
        (same_offer, "also changes the text of a"),
        (with(ranking_test(), "overlaps", true.into()), "no test of texts"),
    ] {
        let upload = json!({"files": [{"name": "all.yaml", "text": playbook(&[text_test("a"), second])}]});
        let problem = setup.client().json("POST", "/v1/playbooks", &upload).json();
        assert!(problem["code"] == "invalid_playbook" && problem.to_string().contains(reason), "{problem}");
    }
    setup.cluster.stop().unwrap();
}
