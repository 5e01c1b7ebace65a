//! Customers who like different things, played through the API: a node learns who likes what, and the next one goes on from there.

mod cards;
mod central;
mod models;
mod model_variants;
mod predictions;

use crate::harness::wait::until;
use crate::harness::{Client, Home, rapport};
use serde_json::{Value as Json, json};

/// Two equivalent offers: only responses reveal who prefers which.
const PLAYBOOK: &str = "
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: plan, type: enum, values: [prepaid, postpaid]}]
offers:
  - {id: top-up, value: {clv: '1'}, prior: {default: 0.3}, answer_within: 1s}
  - {id: roaming, value: {clv: '1'}, prior: {default: 0.3}, answer_within: 1s}
explore: {start: 0.1, steady: 0.1, ramp: 1d}
channels: {app: {kind: inbound}}
";

/// The customers of a play.
struct Visitors<'a> {
    client: &'a Client,
    count: u32,
}

impl Visitors<'_> {
    /// Asks for so many new customers, every other one prepaid; how many were shown what they like. Who likes it takes it.
    fn simulate(&mut self, customers: u32) -> u32 {
        let mut fitting = 0;
        for _ in 0..customers {
            self.count += 1;
            let (plan, likes) = [("prepaid", "top-up"), ("postpaid", "roaming")][self.count as usize % 2];
            let name = format!("play-{}", self.count);
            self.client.grant(&name);
            self.client.tag(&name, &json!({"plan": plan}));
            let decision = self.client.decide(&name, &json!({"channel": "app", "limit": 1})).ok();
            let offer = &decision["items"][0]["offer"];
            if *offer == likes {
                fitting += 1;
                let yes =
                    json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
                self.client.respond(&name, &yes).ok();
            }
        }
        fitting
    }
}

fn home_of(playbook: &str) -> Home {
    let home = Home::new();
    let dir = home.path().join("alike");
    std::fs::create_dir_all(&dir).expect("a directory");
    std::fs::write(dir.join("playbook.yaml"), playbook).expect("written");
    home.with_playbook(dir)
}

fn lines(text: &str) -> Vec<Json> {
    text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

fn learned(client: &Client, outcomes: u64) -> Json {
    until("a table of these outcomes", || {
        let model = client.get("/v1/learning").ok()["model"].clone();
        assert!(model["miscalibrated"].is_null(), "a false alarm: {model}");
        (model["outcomes"].as_u64() >= Some(outcomes)).then_some(model)
    })
}

#[test]
fn the_backtest_of_an_unchanged_playbook_changes_nothing_though_the_node_has_learned() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let mut crowd = Visitors { client: node.client(), count: 0 };
    crowd.simulate(160);
    learned(node.client(), 160);
    crowd.simulate(64);
    let dir = home.path().join("alike");
    let changed = || {
        let backtest = ["backtest", dir.to_str().expect("a path"), "--json", "--server", node.server()];
        let report = rapport(&backtest).assert_success().json()["report"].clone();
        assert_eq!(report["decisions"], 224, "{report:#}");
        report["changed"].as_u64()
    };
    assert_eq!(changed(), Some(0));
    let edited = PLAYBOOK.replacen("id: roaming,", "id: roaming, lever: 300,", 1);
    std::fs::write(dir.join("playbook.yaml"), edited).expect("written");
    assert!(changed() > Some(0));
}

#[test]
fn node_learns_preferences_and_continues_after_a_restart() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let mut crowd = Visitors { client: node.client(), count: 0 };
    crowd.simulate(160);
    let model = learned(node.client(), 160);
    assert_eq!((&model["decides"], &model["reads"]), (&json!("interactions"), &json!(["plan"])));
    // One in ten explores, and half of those find what is liked all the same.
    let fitting = crowd.simulate(60);
    assert!(fitting >= 48, "{fitting} of 60 were shown what they like");
    let count = crowd.count;

    let decision = node.client().decide("play-1", &json!({"channel": "app", "limit": 1})).ok();
    let id = decision["decision_id"].as_str().expect("an id");
    let explained = node.client().get(&format!("/v1/customers/play-1/decisions/{id}")).ok();
    assert_eq!(explained["replay_matches"], true, "{explained}");
    assert_eq!(explained["models"][0], "interactions-1");

    node.kill();
    let node = home.start();
    let mut crowd = Visitors { client: node.client(), count };
    let model = learned(node.client(), 220);
    assert_eq!(model["decides"], "interactions", "nothing is forgotten: {model}");
    assert!(crowd.simulate(40) >= 30);
}

#[test]
#[ignore = "long"]
fn the_card_names_what_matters_and_what_is_left_out_and_counts_each_impression_once() {
    let tags = "{id: noise, type: int}, {id: unset, type: int}, {id: sex, type: bool, learn: false}, \
        {id: ill, type: bool, private: true}, {id: plan";
    let home = home_of(&PLAYBOOK.replace("{id: plan", tags));
    let node = home.start();
    let client = node.client();
    for number in 1..=200 {
        // The restricted tags would predict the preference exactly.
        let tags = json!({"noise": number / 2 % 5, "sex": number % 2 == 0, "ill": number % 2 == 0});
        client.tag(&format!("play-{number}"), &tags).ok();
    }
    let mut crowd = Visitors { client, count: 0 };
    let mut accepted = crowd.simulate(120);
    learned(client, 120);
    accepted += crowd.simulate(80);
    learned(client, 200);
    let card = client.get("/v1/learning/models/interactions").ok();
    assert_eq!(card["importance"][0]["tag"], "plan", "{card:#}");
    assert!(card["importance"][0]["share"].as_f64() > Some(0.9), "{card:#}");
    let left_out = card["left_out"].as_array().expect("a list");
    for (reason, tags) in
        [("learn_false", json!(["sex"])), ("no_data", json!(["unset"])), ("private", json!([]))]
    {
        assert!(left_out.contains(&json!({"reason": reason, "count": 1, "tags": tags})), "{card:#}");
    }
    assert!(
        card["gate"]["verdict"] == "better" && card["gate"]["interval"][0].as_f64() > Some(0.0),
        "{card:#}"
    );
    let bands = card["calibration"].as_array().expect("a list").iter();
    assert_eq!(card["learned_from"], 200);
    assert_eq!(bands.filter_map(|band| band["outcomes"].as_u64()).sum::<u64>(), 200, "{card:#}");
    let counted = format!("200 impressions counted, {accepted} of them accepted");
    let shown = until("the counts", || {
        let shown = rapport(&["learning", "show", "--server", node.server()]).assert_success().stdout;
        shown.contains(&counted).then_some(shown)
    });
    assert!(
        shown.contains("better than priors and affinities") && shown.contains("better than bayes"),
        "{shown}"
    );
}

#[test]
fn training_set_has_decision_time_tags_and_no_erased_customer() {
    // Every yes has to be in time, however long its decision takes to be saved.
    let home = home_of(&PLAYBOOK.replace("1s", "6s"));
    let node = home.start();
    let client = node.client();
    Visitors { client, count: 0 }.simulate(20);
    client.tag("play-2", &json!({"plan": "postpaid"})).ok();
    client.send("DELETE", "/v1/customers/play-1", &[], b"").ok();
    let outcomes = until("all outcomes to be ripe", || {
        let output = rapport(&["export", "outcomes", "--server", node.server()]).assert_success();
        output.stderr.contains("; 0 more").then(|| lines(&output.stdout))
    });
    assert_eq!(outcomes.len(), 19);
    for (line, number) in outcomes.iter().zip(2..) {
        let (plan, likes) = [("prepaid", "top-up"), ("postpaid", "roaming")][number % 2];
        assert_eq!(line["features"], json!({"plan": plan}), "{line}");
        assert_eq!(line["accepted"], line["offer"] == likes, "{line}");
    }
}

#[test]
fn a_training_set_has_matured_outcomes_and_on_request_the_control_group() {
    let more = "events: [{type: bought, data: {eur: number}}]\nholdouts: [{id: control, share: 0.25, salt: s}]\n\
                outcomes: [{id: soon, on: bought, amount: data.eur, worth: '2 * data.eur', within: 2s}, {id: ever, on: bought}]";
    let home = home_of(&format!("{PLAYBOOK}{more}"));
    let node = home.start();
    let decide_and_buy = |number: usize| {
        let client = node.client();
        let name = format!("buyer-{number}");
        client.grant(&name);
        let decision = client.decide(&name, &json!({"channel": "app"})).ok();
        for id in 0..number % 3 {
            client.send_event(
                &json!({"specversion": "1.0", "id": id.to_string(), "source": "/shop", "type": "bought",
                                "subject": name, "time": decision["at"], "data": {"eur": 5}}),
            );
        }
        decision["arm"] == "control"
    };
    let is_control: Vec<bool> = (0..24).map(decide_and_buy).collect();
    let export = |flags: &[&str]| {
        lines(
            &rapport(&[&["export", "outcomes", "--server", node.server()], flags].concat())
                .assert_success()
                .stdout,
        )
    };
    let all = until("all outcomes to mature", || {
        Some(export(&["--with-control"]))
            .filter(|all| all.len() == 24 && all[23]["outcomes"]["soon"].is_object())
    });
    for (number, line) in all.iter().enumerate() {
        let count = number % 3;
        let soon = json!({"count": count, "amount": 5.0 * count as f64, "worth": 10.0 * count as f64});
        assert_eq!(line["outcomes"], json!({"soon": soon, "ever": null}), "{line}");
        assert_eq!(
            (&line["control"], &line["treatment_probability"]),
            (&json!(is_control[number]), &json!(0.75))
        );
    }
    let treated: Vec<Json> = all.iter().filter(|line| line["control"] == false).cloned().collect();
    assert!(treated.len() < all.len());
    assert_eq!(export(&[]), treated);
}
