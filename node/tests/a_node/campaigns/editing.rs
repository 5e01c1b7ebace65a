//! Changing a campaign: as a draft, before its start, and after it has spent its budget.

use super::tenant::Tenant;
use super::{DAY, MORNING, NIGHT, totals, with_customers};
use crate::{Json, json};
use std::time::Duration;
use tests::harness::until;

#[test]
fn a_raised_budget_continues_the_round_and_nobody_is_contacted_or_counted_twice() {
    let tenant = with_customers(DAY, 50);
    let with = |amount: f64| json!({"budget_amount": amount, "segment": "t.score > 10"});
    assert_eq!(tenant.refusal("spring", &with(1.0)), "bad_campaign", "the channel has no price");
    tenant.publish_with(&[("retry_first", "cost: 0.05, retry_first")]);
    assert_eq!(tenant.refusal("spring", &with(0.04)), "bad_campaign");
    // The first raise comes at once, and the second when customers no longer remember the run's request.
    for (days, amount, end, sent) in [(0, 0.15, "budget", 3), (0, 0.85, "budget", 17), (5, 9.0, "done", 40)] {
        tenant.clock.advance(Duration::from_secs(days * 86_400));
        tenant.begin("spring", &with(amount));
        let run = tenant.ended("spring");
        assert_eq!(totals(&run), json!([end, sent, 0, sent]), "{run}");
        assert_eq!(run["resumable"], end == "budget");
        tenant.settle(50);
        assert_eq!((tenant.received().len(), tenant.message_count()), (sent, sent));
        assert_eq!(tenant.begin("spring", &with(amount))["state"], "ended");
    }
    assert_eq!(tenant.show("spring")["counts"]["walked"], 50);
    assert_eq!(tenant.refusal("spring", &with(10.0)), "run_over");

    until("the messages are counted", || (tenant.show("spring")["messages"]["sent"] == 40).then_some(()));
    tenant.clock.advance(Duration::from_secs(40 * 86_400));
    let list = String::from_utf8(tenant.client().get("/console/campaigns?csv=campaigns").body).unwrap();
    assert!(
        list.contains("Z,40,0,") && list.contains(",40,0,0,0,2,"),
        "an old campaign keeps its figures: {list}"
    );
    tenant.stop();
}

#[test]
#[ignore = "long"]
fn a_raised_budget_continues_the_round_on_a_cluster_of_another_size() {
    let mut tenant = Tenant::start(2, DAY, "");
    tenant.populate((1..=300).map(f64::from));
    tenant.begin("spring", &json!({"budget": 47}));
    assert_eq!(totals(&tenant.ended("spring")), json!(["budget", 47, 0, 47]));
    tenant.settle(300);
    tenant.nodes.add_node();
    until("the new node has shards", || (tenant.nodes.owned_shards(2) > 0).then_some(()));
    tenant.clock.advance(Duration::from_secs(5 * 86_400));
    tenant.begin("spring", &json!({"budget": 400}));
    assert_eq!(totals(&tenant.ended("spring")), json!(["done", 300, 0, 300]));
    until("everybody has a message", || (tenant.received().len() == 300).then_some(()));
    assert_eq!(tenant.message_count(), 300);
    tenant.stop();
}

#[test]
fn a_raised_budget_continues_neither_a_cancelled_run_nor_a_ranked_round() {
    let tenant = with_customers(DAY, 6);
    for (run, best_first, verb) in [("cancelled", false, "cancel"), ("ranked", true, "archive")] {
        tenant.begin(run, &json!({"budget": 2, "best_first": best_first}));
        tenant.ended(run);
        assert_eq!(tenant.change(run, verb)["resumable"], false);
        assert_eq!(tenant.refusal(run, &json!({"budget": 5})), "run_over");
    }
    tenant.stop();
}

#[test]
fn all_settings_can_be_replaced_until_the_start() {
    let tenant = with_customers(DAY, 5);
    let replace = |fields: &Json| {
        tenant.client().json("POST", "/v1/campaigns?replace=true", &Tenant::body("later", fields)).json()
    };
    let wanted = json!({"start": NIGHT, "segment": "t.score > 2"});
    assert_eq!(replace(&wanted)["code"], "unknown_run");
    tenant.publish_with(&[("retry_first", "cost: 1, retry_first")]);
    tenant
        .begin("later", &json!({"start": "2031-03-10T15:00", "end": "2031-03-10T16:00", "budget_amount": 1}));
    tenant.publish_with(&[("retry_first", "cost: 2, retry_first")]);
    assert_eq!(tenant.show("later")["warnings"][0]["code"], "price_increase");
    assert_eq!(replace(&wanted)["next_start"], NIGHT);
    tenant.advance_to(NIGHT);
    assert_eq!(totals(&tenant.ended("later")), json!(["done", 0, 3, 3]));
    tenant.advance_to(MORNING);
    tenant.settle(5);
    assert_eq!(tenant.message_count(), 3, "the end that was removed cancels nothing");
    assert_eq!(replace(&wanted)["state"], "ended");
    assert_eq!(replace(&json!({}))["code"], "run_over");

    tenant.begin("weekly", &json!({"every": "week"}));
    until("the first round is over", || (tenant.show("weekly")["round"] == 2).then_some(()));
    assert_eq!(replace(&json!({"run": "weekly"}))["code"], "run_under_way");
    tenant.stop();
}

#[test]
fn a_draft_sends_nothing_and_a_change_withdraws_it_from_approval() {
    const DRAFT: &str = "/v1/campaign-drafts/d";
    let tenant = with_customers(DAY, 1);
    let save = |budget: u64| {
        tenant.client().json("PUT", DRAFT, &Tenant::body("spring", &json!({"budget": budget}))).json()
    };
    let submit = || tenant.client().json("POST", &format!("{DRAFT}/submit"), &json!({})).json();
    assert_eq!(
        [save(5), submit(), save(5), save(6)].map(|draft| draft["submitted"] == true),
        [false, true, true, false]
    );
    tenant.post(&format!("{DRAFT}/reject"), &json!({"reason": "Too small"}));
    assert_eq!(save(7)["rejection"]["reason"], "Too small");
    assert_eq!(submit()["rejection"], Json::Null);
    assert_eq!(tenant.client().get("/v1/campaign-drafts").json()["drafts"][0]["campaign"]["budget"], 7);
    assert_eq!(tenant.show("spring")["code"], "unknown_run");
    assert_eq!(tenant.client().send("DELETE", DRAFT, &[], b"").json()["drafts"], json!([]));
    assert_eq!(submit()["code"], "unknown_draft");
    tenant.stop();
}

#[test]
fn the_steps_of_a_journey_count_who_reached_them() {
    let tenant = with_customers(DAY, 5);
    let wait = |time: &str| format!("then: rest}}, {{id: rest, wait: {{for: {time}}}, then: end}}]");
    tenant.publish_with(&[("then: end}]", &wait("5d"))]);
    tenant.post("/v1/campaigns", &json!({"run": "renew", "journey": "renewal"}));
    tenant.ended("renew");
    tenant.publish_with(&[("then: end}]", &wait("6d"))]);
    let moved =
        tenant.post("/v1/customers/c4/journeys", &json!({"journey": "renewal", "steps": {"rest": "rest"}}));
    assert_eq!(moved["moved"], 1);
    tenant.catch_up();
    let reached = || tenant.client().get("/v1/journeys/renewal/messages").json()["reached"].take();
    until("the steps are counted", || (reached()["rest"].as_u64() >= Some(3)).then_some(()));
    assert_eq!(reached(), json!({"remind": 3, "rest": 3}), "a migration is no arrival");
    tenant.stop();
}
