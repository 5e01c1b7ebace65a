//! From Home to the cause of a fall, with charts that equal a recount of the facts.

use super::browser::Browser;
use crate::harness::{Client, rapport, until};
use node::NodeOptions;
use node::harness::{Site, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::time::Duration;

const PLAYBOOK: &str = "
tags: [{id: age, type: int}]
explore: {start: 0, steady: 0, ramp: 1d}
offers:
  - {id: pass, title: 'Day pass <b>', price: 10, value: {clv: 10}, prior: {default: 0.5}, purpose: service}
  - {id: film, title: Film night, value: {clv: 1}, prior: {default: 0.5}, purpose: service}
";

#[test]
fn home_flags_a_fall_and_why_names_its_publication() {
    tests::needs!("browser");
    let monday = Timestamp::parse("2031-02-03T12:00:00Z").unwrap();
    let site = Site::new(monday, NodeOptions { shard_count: 4, ..test_options() }).with_playbook(PLAYBOOK);
    let cluster = site.start(1);
    let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
    until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));

    for day in 0..=35 {
        if day == 28 {
            let item = json!({"title": "Film night", "value": {"clv": 99}, "prior": {"default": 0.5}, "purpose": "service"});
            let edit = json!({"section": "offers", "id": "film", "action": "replace", "item": item});
            client
                .json(
                    "POST",
                    "/v1/playbooks/edits",
                    &json!({"edits": [edit], "summary": "Push films", "activate": true}),
                )
                .ok();
        }
        for number in 0..12 + day % 3 {
            let customer = format!("c-{day}-{number}");
            let decision = client.decide(&customer, &json!({"channel": (["app", "desk"][number % 2])})).ok();
            let mut response = json!({"decision_id": decision["decision_id"], "offer": decision["items"][0]["offer"], "response": "accepted"});
            if number == 1 {
                (response["response"], response["by"], response["reason"]) =
                    ("rejected".into(), "agent".into(), "too dear".into());
            }
            if number < 8 {
                client.respond(&customer, &response).ok();
            }
        }
        site.clock.advance(Duration::from_secs(if day < 35 { 86_400 } else { 60 }));
    }
    client.json("POST", "/v1/holds", &json!({"scope": "offer", "id": "pass", "reason": "checking"})).ok();
    (0..2).for_each(|_| cluster.catch_up().unwrap());

    let browser = Browser::start(client.server());
    browser.open("/console/home?period=last-week");
    browser.see("Week 10 of 2031, compared with Week 9 of 2031");
    browser.see("Sales fell to 0 a week from the usual 49, which is about EUR 490 less");
    browser.check_page("home-with-a-fall");

    browser.press("Why?");
    browser.see("(Push films) took 100 % of its first places: “Film night” comes first instead.");
    browser.check_page("why");
    browser.press("See or undo the publication");
    browser.see("Undo this change");
    let printed = rapport(&["report", "why", "pass", "--server", client.server()]).assert_success().stdout;
    assert!(printed.contains("Sales of “Day pass <b>” went from 49 to 0"), "{printed}");

    browser.open("/console/offers/id/pass");
    for text in ["Funnel by channel", "Too dear", "paused by", "(checking)"] {
        browser.see(text);
    }
    browser.check_page("offer-with-results");
    let columns = browser
        .run("return [...document.querySelectorAll('.chart rect title')].map(title => title.textContent)");
    let drawn = columns
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|title| title.as_str().filter(|title| !title.ends_with(": 0")));
    assert_eq!(Vec::from_iter(drawn), recount(&client));

    browser.open("/console/offers/id/pass?period=this-month");
    browser.see("1 Mar to 9 Mar 2031, compared with 1 Feb to 9 Feb 2031");
    browser.press("Why?");
    browser.see("What moved, and why");
    browser.see("1 Mar to 9 Mar 2031, compared with 1 Feb to 9 Feb 2031");
    browser.click("#why a");
    browser.see("Results by day");
    browser.see("1 Mar to 9 Mar 2031, compared with");
    browser.open("/console/offers/id/pass?from=2030-11-01&to=2031-03-09");
    browser.see("To ask why, choose up to 92 days.");

    browser.open("/console/home?period=last-week");
    browser.press("Dismiss");
    browser.fill("Why it needs no attention", "Films matter more");
    browser.check_page("home-dismissing");
    browser.press("Take it off the list");
    browser.press("Dismissed problems");
    browser.see("Since then: dismissed on 2031-03-10 (Films matter more)");
    assert_eq!(client.get("/v1/attention").ok()["items"], json!([]));

    browser.open("/console/offers?period=last-week");
    browser.see("−49");
    browser.check_page("offers-with-changes");
    browser.open("/console/reports?from=2031-03-03&to=2031-03-04");
    browser.see("3 Mar to 4 Mar 2031, compared with 1 Mar to 2 Mar 2031");
}

/// The acceptances and then the impressions of the last 30 days, as the charts label them.
fn recount(client: &Client) -> Vec<String> {
    let lines = client.get("/v1/facts?limit=10000").body;
    let facts: Vec<Json> =
        serde_json::Deserializer::from_slice(&lines).into_iter().map(Result::unwrap).collect();
    let mut counts = BTreeMap::<(bool, &str), u64>::new();
    for fact in &facts {
        let (body, day) = (&fact["data"], &fact["time"].as_str().unwrap()[..10]);
        let kind = fact["type"].as_str().unwrap();
        let is_impression = kind.contains("decision") && body["offers"][0]["offer"] == "pass";
        let is_sale = kind.contains("response") && body["offer"] == "pass" && body["response"] == "accepted";
        if (is_impression || is_sale) && day >= "2031-02-09" {
            *counts.entry((is_impression, day)).or_default() += 1;
        }
    }

    let label = |day: &str| {
        format!("{} {}", day[8..].trim_start_matches('0'), if &day[5..7] == "02" { "Feb" } else { "Mar" })
    };
    counts.into_iter().map(|((_, day), count)| format!("{}: {count}", label(day))).collect()
}
