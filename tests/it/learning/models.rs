//! What data scientists and marketers do on the command line: import a model, and find people like these.

use super::home_of;
use crate::harness::rapport;
use serde_json::json;

const PLAYBOOK: &str = "
tags:
  - {id: age, type: int}
  - {id: spent, type: number}
  - {id: plan, type: enum, values: [prepaid, postpaid]}
  - {id: tv, type: bool}
  - {id: ill, type: bool, private: true}
offers: [{id: top-up, value: {clv: 1}}]
learning: {enabled: false}
";
const MODELS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/models");

#[test]
fn imported_models_give_tags_and_propensities_also_after_a_kill() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    node.client().grant("ann");
    node.client().tag("ann", &json!({"age": 28, "plan": "postpaid"})).ok();
    let import = |file: &str, more: &[&str]| {
        rapport(
            &[
                &["learning", "import", &format!("{MODELS}/{file}"), "--json", "--server", node.server()],
                more,
            ]
            .concat(),
        )
    };
    let unmapped = import("lightgbm.txt", &["--tag", "risk"]);
    assert!(unmapped.exit_code != 0 && unmapped.stderr.contains("features spend;"), "{unmapped:?}");
    let as_tag = ["--tag", "risk", "--map", "spend=spent"];
    let [first, other, again] = ["xgboost.json", "lightgbm.txt", "lightgbm.txt"]
        .map(|file| import(file, &as_tag).assert_success().json()["playbook"].take());
    assert!(first != other && other == again);
    import("xgboost.json", &["--for", "top-up", "--map", "spend=spent"]).assert_success();

    node.kill();
    let node = home.start();
    let client = node.client();
    let decision = client.decide("ann", &json!({"channel": "app"})).ok();
    // The first row of answers.csv.
    for (actual, expected) in [
        (&client.value("ann", "risk"), 0.178_224_637_4),
        (&decision["items"][0]["propensity"], 0.214_668_378_2),
    ] {
        assert!((actual.as_f64().expect("a number") - expected).abs() < 1e-9, "{actual}");
    }
    assert_eq!(client.get("/v1/learning/models/risk").ok()["reads"], json!(["age", "plan", "spent"]));
    let shown = rapport(&["learning", "show", "--server", node.server()]).assert_success().stdout;
    assert!(shown.contains("Provides the propensity of top-up"), "{shown}");
}

#[test]
fn lookalikes_are_a_segment_of_the_reported_size() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    // Two of three young customers with a contract watch TV. The private tag would identify them exactly.
    let watches = |n: &usize| n.is_multiple_of(4) && !n.is_multiple_of(3);
    for n in 0..180 {
        let age = 20 + n % 2 * 30;
        let plan = ["postpaid", "prepaid"][n / 2 % 2];
        node.client().grant(&format!("c{n}"));
        node.client()
            .tag(&format!("c{n}"), &json!({"age": age, "plan": plan, "tv": watches(&n), "ill": watches(&n)}))
            .ok();
    }
    let alike = |flag: &str, these: &str| {
        let found = rapport(&["audience", "lookalike", flag, these, "--json", "--server", node.server()])
            .assert_success()
            .json();
        (
            ["these", "overlap", "size", "others"].map(|key| found[key].as_u64().expect("a count")),
            found["rule"].clone(),
        )
    };
    let (counts, rule) = alike("--segment", "t.tv");
    assert_eq!(counts, [30, 30, 45, 15], "{rule}");
    assert_eq!(alike("--segment", rule.as_str().expect("a rule")).0[0], 45);
    let ids = home.path().join("ids.txt");
    for (listed, expected) in [(25, [25, 25, 30, 5]), (19, [19, 0, 0, 0])] {
        let text: String = (0..).filter(watches).take(listed).map(|n| format!("c{n}\r\n")).collect();
        std::fs::write(&ids, text + "nobody").expect("written");
        assert_eq!(alike("--ids", ids.to_str().expect("a path")).0, expected);
    }
}

#[test]
fn underserved_customers_are_discovered_as_a_segment() {
    let home = home_of(&PLAYBOOK.replace("{clv: 1}", "{clv: 1}, rules: {eligible: t.age < 40}"));
    let node = home.start();
    for n in 0..140 {
        node.client().grant(&format!("c{n}"));
        node.client().tag(&format!("c{n}"), &json!({"age": 20 + n % 2 * 30})).ok();
    }
    let discover =
        |flags: &[&str]| rapport(&[&["audience", "discover", "--server", node.server()], flags].concat());

    let shown = discover(&["--underserved"]).assert_success().stdout;
    assert!(
        shown.contains("age: 50 or more") && shown.contains("segment  has(t.age) && t.age >= 50.0"),
        "{shown}"
    );
    let found = discover(&["--offer", "top-up", "--json"]).assert_success().json();
    assert_eq!((&found["sampled"], &found["groups"]), (&json!(140), &json!([])));
}
