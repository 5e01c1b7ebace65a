//! Campaigns that run by themselves on one node: whom they reach, how they are paused and ended, and who comes first at the gateway.

use crate::harness::{Client, Gateway, GatewayResponse, Home, Node, rapport, until};
use serde_json::{Value as Json, json};
use std::fs;

/// Two offers of a use case that is a pilot, one for everybody, and a notice. Nothing leaves faster than `rate` lets it.
fn playbook(gateway: &Gateway, more: &str) -> String {
    format!(
        r#"
tenant: {{zone: UTC}}
tags: [{{id: age, type: int}}]
events: [{{type: test.step, data: {{n: int}}}}]
offers:
  - {{id: young, purpose: marketing, value: {{clv: 5}}, rules: {{eligible: "t.age < 30"}}, content: {{sms: {{text: Young}}}}}}
  - {{id: all, purpose: marketing, value: {{clv: 9}}, content: {{sms: {{text: All}}}}}}
  - {{id: roaming, purpose: service, kind: service, value: {{clv: 1}}, content: {{sms: {{text: Roaming}}}}}}
  - {{id: new, purpose: marketing, use_case: wave, value: {{clv: 1}}, rules: {{eligible: "t.age < 40"}}, content: {{sms: {{text: New}}}}}}
use_cases: [{{id: wave, stage: pilot, share: 0.2}}]
explore: {{start: 0, steady: 0, ramp: 1d}}
channels: {{sms: {{kind: webhook, url: "{}", {more}}}}}
"#,
        gateway.url("sms")
    )
}

fn start(gateway: &Gateway, more: &str) -> (Home, Node) {
    let home = Home::new();
    let dir = home.path().join("playbook");
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("all.yaml"), playbook(gateway, more)).unwrap();
    let home = home.with_playbook(dir);
    let node = home.start();
    (home, node)
}

/// Customers of 20 to 59 years; every fifth has consented to nothing.
fn populate(client: &Client, count: usize) {
    for number in 0..count {
        let customer = format!("c{number}");
        client.tag(&customer, &json!({"age": 20 + number % 40})).ok();
        if number % 5 != 0 {
            client.grant(&customer);
        }
    }
}

fn begin(client: &Client, body: &Json) -> Json {
    client.json("POST", "/v1/campaigns", body).ok()
}

fn ended(client: &Client, run: &str) -> Json {
    until("the run to end", || {
        let run = client.get(&format!("/v1/campaigns/{run}")).ok();
        (run["state"] == "ended").then_some(run)
    })
}

#[test]
fn a_run_for_one_offer_touches_nobody_else_and_counts_why() {
    let gateway = Gateway::new();
    let (home, node) = start(&gateway, "in_flight: 8");
    let client = node.client();
    populate(client, 120);
    let decision_request = json!({"channel": "sms", "offers": ["young"]});
    let reach = client.json("POST", "/v1/reach", &decision_request).ok();
    // Thirty are younger than 30, six of whom have consented to nothing.
    assert_eq!((&reach["customers"], &reach["could_get"]), (&json!(120), &json!(30)), "{reach}");
    assert_eq!((&reach["gets_now"], &reach["parts"]), (&json!(24), &json!(24)), "{reach}");
    let out: u64 = reach["out"].as_object().unwrap().values().map(|count| count.as_u64().unwrap()).sum();
    assert_eq!(out, 96, "{reach}");

    let mut body = decision_request;
    (body["run"], body["rate"]) = (json!("spring"), json!(1_000));
    let begun = begin(client, &body);
    assert_eq!(begun["warnings"][0]["code"], "no_control_group", "{begun}");
    let run = ended(client, "spring");
    let counts = &run["counts"];
    assert_eq!((&counts["asked"], &counts["delivered"]), (&json!(120), &json!(24)), "{run}");
    assert_eq!(counts["reasons"], reach["out"], "the run finds what was foretold");
    until("the messages to arrive", || (gateway.received().len() == 24).then_some(()));
    assert!(gateway.received().iter().all(|posted| posted.body["content"]["text"] == "Young"));
    let touched = (0..120).filter(|number| !client.contacts(&format!("c{number}")).is_empty()).count();
    assert_eq!(touched, 24, "nobody else has used a slot");

    assert_eq!(begin(client, &body)["state"], "ended", "once more changes nothing");
    body["offers"] = json!(["all"]);
    let other = client.json("POST", "/v1/campaigns", &body);
    assert_eq!((other.status, &other.json()["code"]), (409, &json!("run_taken")));
    drop(home);
}

#[test]
fn the_same_query_gives_the_same_count_everywhere() {
    let gateway = Gateway::new();
    let (home, node) = start(&gateway, "in_flight: 8");
    let client = node.client();
    populate(client, 400);
    let dir = home.path().join("playbook");
    let dir = dir.to_str().unwrap();
    let say = |words: &[&str]| rapport(&[words, &["--json", "--server", node.server()]].concat());
    let preflight = say(&["playbook", "preflight", dir]).json();
    let offers = preflight["report"]["offers"].as_array().unwrap();
    for id in ["young", "all", "new", "roaming"] {
        let offer = offers.iter().find(|offer| offer["offer"] == id).unwrap();
        let purpose = if id == "roaming" { "service" } else { "marketing" };
        let words = [
            "campaign",
            "run",
            "--run",
            "x",
            "--channel",
            "sms",
            "--offer",
            id,
            "--purpose",
            purpose,
            "--dry-run",
        ];
        let reach = say(&words).assert_success().json()["reach"].clone();
        let counted = ["could_get", "would_get", "gets_now"].map(|key| reach[key].clone());
        let predicted = ["audience", "would_get", "gets_now"].map(|key| offer[key].clone());
        assert_eq!(counted, predicted, "{id}: {reach} and {offer}");
    }
    let new = offers.iter().find(|offer| offer["offer"] == "new").unwrap();
    let [audience, would_get, gets_now] =
        ["audience", "would_get", "gets_now"].map(|key| new[key].as_u64().unwrap());
    assert_eq!((audience, would_get), (200, 160), "the rules, and then consent");
    assert!((1..80).contains(&gets_now), "the pilot's share: {new}");
    let rule = "t.age < 40";
    let dry =
        say(&["campaign", "run", "--run", "x", "--channel", "sms", "--segment", rule, "--dry-run"]).json();
    let listed = client.get("/v1/customers?limit=1000&channel=sms&segment=t.age%3C40").ok();
    assert_eq!(dry["counts"]["would_be_asked"], json!(listed["customers"].as_array().unwrap().len()));
    assert_eq!(dry["counts"]["not_looked_at"], listed["not_looked_at"]);

    let strict = |words: &[&str]| say(&[&["playbook", "preflight", dir], words].concat());
    let few = strict(&["--reach-min", "200"]);
    assert_eq!(few.exit_code, 1);
    let findings = few.json()["report"]["findings"].clone();
    let codes: Vec<&str> =
        findings.as_array().unwrap().iter().filter_map(|finding| finding["code"].as_str()).collect();
    assert!(codes.contains(&"reach_below_min"), "{codes:?}");
    assert!(strict(&["--decision-us-max", "0"]).stdout.contains("slow_decisions"));
}

#[test]
fn a_run_is_paused_resumed_and_ended_by_command_and_survives_a_kill() {
    let gateway = Gateway::new();
    let (home, node) = start(&gateway, "in_flight: 8");
    populate(node.client(), 100);
    let words =
        ["campaign", "run", "--run", "slow", "--channel", "sms", "--rate", "10", "--detach", "--json"];
    let begun = rapport(&[&words[..], &["--server", node.server()]].concat()).assert_success();
    assert!(begun.stderr.contains("warning: it has no control group"), "{begun:?}");
    until("somebody to be asked", || (gateway.received().len() > 3).then_some(()));
    let say =
        |node: &Node, verb: &str| rapport(&["campaign", verb, "slow", "--json", "--server", node.server()]);
    assert_eq!(say(&node, "pause").assert_success().json()["state"], "paused");
    node.kill();
    let node = home.without_playbook().start();
    assert_eq!(say(&node, "show").assert_success().json()["state"], "paused", "it is remembered");
    assert_eq!(say(&node, "resume").assert_success().json()["state"], "running");
    let before = gateway.received().len();
    until("it to go on", || (gateway.received().len() > before + 10).then_some(()));
    rapport(&["message", "pause", "--campaign", "slow", "--reason", "a test", "--server", node.server()])
        .assert_success();
    rapport(&["message", "resume", "run:slow", "--server", node.server()]).assert_success();
    assert_eq!(say(&node, "end").assert_success().json()["ended_by"], "stopped");
    let again = say(&node, "resume");
    assert!(again.exit_code == 1 && again.stderr.contains("slow has ended"), "{again:?}");
    let list = rapport(&["campaign", "list", "--server", node.server()]).assert_success();
    assert!(list.stdout.contains("ended manually"), "{list:?}");
    let unknown = rapport(&["campaign", "show", "nobody", "--server", node.server()]);
    assert!(unknown.exit_code == 1 && unknown.stderr.contains("no campaign run nobody"), "{unknown:?}");
}

#[test]
fn a_budget_is_kept() {
    let gateway = Gateway::new();
    let (_home, node) = start(&gateway, "in_flight: 8");
    populate(node.client(), 100);
    begin(node.client(), &json!({"run": "cheap", "channel": "sms", "budget": 25, "rate": 1_000}));
    let run = ended(node.client(), "cheap");
    assert_eq!((&run["ended_by"], &run["counts"]["parts"]), (&json!("budget"), &json!(25)), "{run}");
    assert_eq!(run["counts"]["delivered"], 25);
}

/// However many texts of a campaign wait, a notice is the next to leave.
#[test]
fn a_notice_overtakes_every_text_of_a_campaign_that_waits() {
    let gateway = Gateway::new();
    let (_home, node) = start(&gateway, "in_flight: 1, timeout: 60s, retry_first: 10m, retry_most: 10m");
    let client = node.client();
    populate(client, 300);
    gateway.set_response(GatewayResponse::Hold);
    begin(client, &json!({"run": "flood", "channel": "sms", "offers": ["all"], "rate": 10_000}));
    until("texts to wait", || {
        (client.get("/v1/campaigns/flood").ok()["waiting"].as_u64() > Some(16)).then_some(())
    });
    until("a text that hangs", || (gateway.held() > 0).then_some(()));
    assert_eq!(gateway.received().len(), 1, "all but one wait");
    client.grant("zoe");
    let notice = json!({"channel": "sms", "direction": "outbound", "purpose": "service", "deliver": true});
    assert_eq!(client.decide("zoe", &notice).ok()["items"][0]["offer"], "roaming");
    until("the notice to stand in line", || {
        let waiting = client.get("/v1/messages/waiting?limit=1000").ok();
        let waiting = waiting["waiting"].as_array().unwrap().clone();
        waiting.iter().any(|message| message["customer"] == "zoe").then_some(())
    });
    gateway.set_response(GatewayResponse::Status(200));
    until("everything to arrive", || (gateway.received().len() == 241).then_some(()));
    let place = gateway.received().iter().position(|posted| posted.body["customer"] == "zoe").unwrap();
    println!("the notice was number {} of {}", place + 1, gateway.received().len());
    assert!(place <= 2, "one text was being handed over, and one may have been chosen: {place}");
}

#[test]
fn customer_is_not_evaluated_again_after_a_merge() {
    let gateway = Gateway::new();
    let (_home, node) = start(&gateway, "in_flight: 8");
    let client = node.client();
    let customers: Vec<String> = (0..60).map(|number| format!("m{number}")).collect();
    customers.iter().for_each(|customer| client.grant(customer));
    begin(client, &json!({"run": "merge", "channel": "sms", "rate": 10}));
    until("a batch to be counted", || {
        (client.get("/v1/campaigns/merge").ok()["counts"]["asked"].as_u64() >= Some(20)).then_some(())
    });
    client.json("POST", "/v1/campaigns/merge/pause", &json!({})).ok();
    // What was being asked at that moment has ended when nothing more arrives.
    let contacts = |customer: &String| client.contacts(customer).len();
    until("the run to stand still", || {
        let before = gateway.received().len();
        std::thread::sleep(std::time::Duration::from_millis(700));
        (gateway.received().len() == before).then_some(())
    });
    let asked = customers.iter().find(|customer| contacts(customer) == 1).expect("somebody was asked");
    let open = customers.iter().find(|customer| contacts(customer) == 0).expect("somebody was not");
    let merge = json!({"from": asked, "merge_id": "m1"});
    client.json("POST", &format!("/v1/customers/{open}/merge"), &merge).ok();
    client.json("POST", "/v1/campaigns/merge/resume", &json!({})).ok();
    let run = ended(client, "merge");
    // The one whose batch was cut off by the pause, and who is an alias by now, was never counted.
    assert!(matches!(run["counts"]["asked"].as_u64(), Some(58 | 59)), "{run}");
    assert_eq!(contacts(open), 1, "the message that the other one got");
}
