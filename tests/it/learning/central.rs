//! Customers who buy only when they were left in peace the time before: a node finds that out, and so does the command line from a log.

use super::{home_of, lines};
use crate::harness::wait::Deadline;
use crate::harness::{Client, rapport, until};
use serde_json::{Value as Json, json};

const PLAYBOOK: &str = "
tags: [{id: tired, type: bool}]
offers: [{id: pack, value: {clv: 10}, prior: {default: 0.3}, answer_within: 2s}]
explore: {start: 0.8, steady: 0.8, ramp: 1d}
learning: {model: central}
";

fn decide(client: &Client, customer: &str, is_tired: bool) -> Json {
    client.tag(customer, &json!({"tired": is_tired})).ok();
    let decision = client.decide(customer, &json!({"channel": "sms", "direction": "outbound"})).ok();
    if let Some(contact) = decision["items"][0].get("contact_id") {
        let response = if is_tired { "delivered" } else { "accepted" };
        client.respond(customer, &json!({"contact_id": contact, "response": response})).ok();
    }
    decision
}

/// After each training, the learner rests four times as long. In a development build on a busy machine, that takes minutes.
fn wait_for_policy(client: &Client) {
    let deadline = Deadline::after_s(600);
    let is_active = |card: &Json| card["id"] == "central" && card["decides"] == true;
    while !client.get("/v1/learning/models").ok()["models"].as_array().expect("a list").iter().any(is_active)
    {
        deadline.pause("the policy to be active");
    }
}

#[test]
#[ignore = "long"]
fn a_node_learns_when_to_say_nothing() {
    let home = home_of(PLAYBOOK);
    let node = home.start();
    let client = node.client();
    for customer in (0..130).map(|number| format!("c{number}")) {
        client.grant(&customer);
        (0..12).fold(false, |is_tired, _| decide(client, &customer, is_tired)["items"][0].is_object());
    }
    wait_for_policy(client);
    let path = until("a decision that waits", || {
        let decision = decide(client, "c0", true);
        let path = format!("/v1/customers/c0/decisions/{}", decision["decision_id"].as_str()?);
        (decision["withheld"][0]["code"] == "better_later").then_some(path)
    });
    node.kill();
    let node = home.start();
    assert_eq!(node.client().get(&path).ok()["replay_matches"], true);
    wait_for_policy(node.client());
}

#[test]
fn offline_policy_waits_only_when_future_rewards_count() {
    let dir = tempfile::tempdir().expect("a directory");
    let [log, out] = ["log", "out"].map(|name| dir.path().join(name).display().to_string());
    let step = |n: usize| {
        let sends = |step: usize| (n / 8) >> step & 1 == 1;
        let is_sent = sends(n % 8);
        let is_tired = (n % 8).checked_sub(1).is_some_and(sends);
        let reward = i32::from(is_sent) * if is_tired { 1 } else { 10 };
        let action = if is_sent { "send" } else { "wait" };
        format!(
            "{}\n",
            json!({"episode": n / 8, "step": n % 8, "state": {"tired": is_tired}, "action": action, "reward": reward})
        )
    };
    let text: String = (0..2_048).rev().map(step).collect();
    let train = |text: &str, discount: &str| {
        std::fs::write(&log, text).expect("written");
        rapport(&["learning", "train-policy", "--log", &log, "--discount", discount, "--out", &out])
    };
    for (discount, when_tired) in [("0", "send"), ("0.9", "wait")] {
        train(&text, discount).assert_success();
        let policy = lines(&std::fs::read_to_string(&out).expect("a policy"));
        let policy_lines: Vec<Json> =
            policy.iter().map(|line| json!([line["state"]["tired"], line["action"]])).collect();
        assert_eq!(policy_lines, [json!([true, when_tired]), json!([false, "send"])]);
    }
    for (text, expected) in [
        (&*step(0).repeat(2), "line 2: episode 0 has step 0 twice"),
        ("{}", "missing field"),
        ("", "has no step"),
    ] {
        let output = train(text, "0.9");
        assert!(output.exit_code == 2 && output.stderr.contains(expected), "{output:?}");
    }
}
