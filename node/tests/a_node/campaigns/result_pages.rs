//! The console's result pages, for cases with a known answer.

use super::tenant::Tenant;
use super::{DAY, MORNING, NIGHT, with_customers};
use crate::opt_outs::site::{LINKS, ok};
use crate::{Json, json};
use node_api::url::encode;
use playbook::arms::{is_in_holdout, is_in_run_control};
use playbook::experiments::Holdout;
use std::time::Duration;
use tests::harness::until;

const OUTCOMES: &str = "outcomes: [{id: purchase, on: bought, worth: data.worth}]\n";
const FORM: (&str, &str) = ("content-type", "application/x-www-form-urlencoded");

fn html(tenant: &Tenant, path: &str) -> String {
    let reply = tenant.client().get(&format!("/console/{path}"));
    String::from_utf8_lossy(&ok(&reply).body).replace('\u{a0}', " ")
}

/// The words of a page that are visible without opening a collapsed section.
fn visible(tenant: &Tenant, path: &str) -> String {
    let mut words = Vec::new();
    let mut depth = 0;
    let page = html(tenant, path);
    for (tag, text) in page.split('<').filter_map(|part| part.split_once('>')) {
        depth += i32::from(tag.starts_with("details")) - i32::from(tag == "/details");
        words.extend(text.split_whitespace().filter(|_| depth == 0));
    }
    words.join(" ")
}

/// The labels and values of a page's first tiles, up to that of the cost.
fn tiles(tenant: &Tenant, path: &str) -> String {
    let page = html(tenant, path);
    let mut tiles = Vec::from_iter(page.split(r#"<span class="label">"#).skip(1).filter_map(|tile| {
        let (label, rest) = tile.split_once("</span><strong>")?;
        Some(format!("{label} {}", rest.split('<').next()?))
    }));
    tiles.truncate(tiles.iter().position(|tile| tile.starts_with("Cost")).unwrap() + 1);
    tiles.join(", ")
}

#[track_caller]
fn check(page: &str, present: &[&str], absent: &[&str]) {
    for words in present {
        assert!(page.contains(words), "{words:?} is missing: {page}");
    }
    for words in absent {
        assert!(!page.contains(words), "{words:?} is shown: {page}");
    }
}

fn event(tenant: &Tenant, customer: &str, kind: &str, data: &Json) {
    event_with_id(tenant, customer, [kind, kind], data);
}

fn event_with_id(tenant: &Tenant, customer: &str, [id, kind]: [&str; 2], data: &Json) {
    let event = json!({"specversion": "1.0", "id": id, "source": "/crm", "type": kind, "subject": customer, "data": data});
    let headers = [("content-type", "application/cloudevents+json")];
    ok(&tenant.client().send("POST", "/v1/events", &headers, event.to_string().as_bytes()));
}

fn customers(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|number| format!("c{number}"))
}

/// Runs a campaign for this many customers to its end. Returns its messages, ordered by customer.
fn send(tenant: &Tenant, count: usize, run: &str, fields: &Json) -> Vec<Json> {
    tenant.begin(run, fields);
    tenant.ended(run);
    tenant.settle(count);
    tenant.catch_up();
    let mut messages = std::mem::take(&mut tenant.gateway.lock().unwrap().taken);
    messages.sort_by_key(|message| message["customer"].to_string());
    messages
}

fn respond(tenant: &Tenant, messages: &[Json], response: &str) {
    for message in messages {
        let path = format!("/v1/customers/{}/responses", message["customer"].as_str().unwrap());
        tenant.post(&path, &json!({"contact_id": message["contact_id"], "response": response}));
    }
}

#[test]
fn a_journey_that_withheld_every_message_shows_no_uplift() {
    let tenant =
        Tenant::start(1, DAY, &format!("{OUTCOMES}holdouts: [{{id: universal, share: 0.4, salt: u}}]\n"));
    let universal = Holdout {
        id: "universal".into(),
        buckets: 4_000,
        salt: "u".into(),
        matches: None,
        use_case: None,
        adjust_by: None,
    };
    let profiling = json!([{"purpose": "profiling", "channel": "any", "state": "granted"}]);
    for customer in customers(80) {
        let path = format!("/v1/customers/{customer}");
        ok(&tenant.client().json("PUT", &format!("{path}/consents"), &profiling));
        ok(&tenant.client().json(
            "PATCH",
            &format!("{path}/tags"),
            &json!({"source": "crm", "set": {"score": 5}}),
        ));
        event(&tenant, &customer, "renewal.due", &json!({}));
        // Other marketing makes everybody outside the universal control group buy.
        if !is_in_holdout(&universal, &customer) {
            event(&tenant, &customer, "bought", &json!({"worth": 100}));
        }
    }
    tenant.catch_up();
    let net = tenant.client().get("/v1/reports/journey/renewal").json()["groups"][0]["net_value"].take();
    assert_eq!(net["per_customer"]["verdict"], "better");
    let total = net["total"].as_f64().unwrap().round() as u64;
    let amount = format!("{},{:03}", total / 1_000, total % 1_000);

    assert_eq!(tiles(&tenant, "journeys/id/renewal"), "Sent 0, Unsubscribed 0, Cost EUR 0.00");
    check(&html(&tenant, "journeys/id/renewal"), &["80 withheld"], &["Used by", "Uplift"]);
    for page in ["journeys", "journeys/id/renewal", "reports/journeys/id/renewal"] {
        check(&html(&tenant, page), &[], &["Better", &amount]);
    }
    // The universal control group is the programme's own.
    check(&visible(&tenant, "home"), &[&format!("Net incremental value EUR {amount}")], &[]);
    tenant.stop();
}

#[test]
fn an_uplift_is_a_headline_only_with_its_own_control_group_and_a_decided_result() {
    let tenant = Tenant::start(1, DAY, OUTCOMES);
    tenant.populate([1.0; 80]);
    let messages = send(&tenant, 80, "noise", &json!({"control_share": 0.3}));
    respond(&tenant, &messages[..21], "accepted");
    // One large purchase in the control group outweighs all sales.
    let outlier = customers(80).find(|id| is_in_run_control("noise", 3_000, id)).unwrap();
    event(&tenant, &outlier, "bought", &json!({"worth": 2_000}));
    tenant.catch_up();
    let net = tenant.client().get("/v1/reports/campaign/noise").json()["groups"][0]["net_value"].take();
    assert!(net["total"].as_f64() < Some(-2_000.0), "{net}");
    let sent = messages.len();
    let expected = format!("Sent {sent}, Accepted 21, Unsubscribed 0, Cost EUR 0.00");
    assert_eq!(tiles(&tenant, "campaigns/id/noise"), expected);
    for page in ["campaigns/id/noise", "reports/campaigns/id/noise"] {
        check(&visible(&tenant, page), &[&format!("Customers 0 of {sent}"), "Inconclusive"], &["EUR −"]);
    }
    check(&visible(&tenant, "campaigns"), &["Accepted"], &["Uplift", "EUR −"]);

    let treated = send(&tenant, 80, "effect", &json!({"control_share": 0.4}));
    let buyers = treated.iter().map(|message| message["customer"].as_str().unwrap());
    buyers.for_each(|id| event_with_id(&tenant, id, ["second", "bought"], &json!({"worth": 10})));
    tenant.catch_up();
    let amount = format!("EUR {}", treated.len() * 10);
    check(&visible(&tenant, "campaigns/id/effect"), &[&format!("Net incremental value {amount}")], &[]);
    check(&visible(&tenant, "campaigns"), &[&amount], &[]);

    send(&tenant, 80, "plain", &json!({}));
    check(
        &visible(&tenant, "campaigns/id/plain"),
        &["Customers 0 of 80"],
        &["Uplift", "Net incremental value"],
    );
    tenant.stop();
}

#[test]
fn a_campaigns_goal_counts_its_buyers_and_claims_no_effect_if_the_control_group_buys_as_often() {
    let outcomes = "outcomes:
  - {id: purchase, on: bought, amount: data.worth, worth: data.worth, within: 7d}
  - {id: renewal, on: renewal.due, within: 90d}
";
    let tenant = Tenant::start(1, DAY, outcomes);
    tenant.populate([1.0; 80]);
    send(&tenant, 80, "placebo", &json!({"control_share": 0.5}));
    let (control, treated): (Vec<_>, Vec<_>) =
        customers(80).partition(|id| is_in_run_control("placebo", 5_000, id));
    let [bought, bought_anyway] = [&treated, &control].map(|group| group.len() / 2);
    for customer in treated[..bought].iter().chain(&control[..bought_anyway]) {
        event(&tenant, customer, "bought", &json!({"worth": 10}));
    }
    tenant.catch_up();

    let goal = json!({"kind": "outcome", "id": "purchase", "count": bought, "customers": treated.len()});
    assert_eq!(tenant.client().get("/v1/reports/campaign/placebo").json()["goal"], goal);
    let reached = format!("{bought} of {}", treated.len());
    let reached_anyway = format!("{bought_anyway} of {}", control.len());
    check(
        &visible(&tenant, "campaigns"),
        &[&format!("{reached} Purchase · control {reached_anyway}")],
        &["Clicked", "Uplift"],
    );
    let revenue = format!("Revenue EUR {}.00", bought * 10);
    check(
        &visible(&tenant, "campaigns/id/placebo"),
        &[&reached, &reached_anyway, &revenue, "Inconclusive", "It counts until"],
        &["Better", "Worse", "Clicked", "Accepted"],
    );
    let total = (bought + bought_anyway) * 10;
    check(&visible(&tenant, "home"), &[&format!("Revenue EUR {total} ")], &[]);
    check(&html(&tenant, "home?csv=summary"), &[&format!("Revenue (EUR),{total},")], &[]);

    // The result is final after the goal's own window, although another outcome's is still open.
    check(&html(&tenant, "campaigns/id/placebo"), &["Too early"], &[]);
    tenant.clock.advance(Duration::from_secs(9 * 86_400));
    check(&html(&tenant, "campaigns/id/placebo"), &["Inconclusive"], &["Too early", "It counts until"]);

    send(&tenant, 80, "renew", &json!({"outcome": "renewal"}));
    check(&visible(&tenant, "campaigns/id/renew"), &["Goal: Renewal", "Customers 0 of 80"], &[]);
    assert_eq!(tenant.client().get("/v1/reports/campaign/renew").json()["goal"]["id"], "renewal");
    assert_eq!(tenant.refusal("misspelt", &json!({"outcome": "renewl"})), "bad_campaign");
    tenant.stop();
}

#[test]
fn a_goal_gets_no_verdict_against_a_shared_control_group() {
    let tenant =
        Tenant::start(1, DAY, &format!("{OUTCOMES}holdouts: [{{id: universal, share: 0.4, salt: u}}]\n"));
    tenant.populate([1.0; 60]);
    let messages = send(&tenant, 60, "bystander", &json!({}));
    // Any other marketing could have caused these purchases.
    for message in &messages {
        event(&tenant, message["customer"].as_str().unwrap(), "bought", &json!({"worth": 10}));
    }
    tenant.catch_up();
    let report = tenant.client().get("/v1/reports/campaign/bystander").json();
    assert_eq!(report["groups"][0]["outcomes"]["purchase"]["verdict"], "better");

    let control = format!("0 of {}", 60 - messages.len());
    check(&visible(&tenant, "campaigns"), &[&format!("shared control {control}")], &["Uplift"]);
    check(
        &visible(&tenant, "campaigns/id/bystander"),
        &[&format!("Shared control group {control}")],
        &["Better", " pp"],
    );
    tenant.stop();
}

#[test]
fn a_journeys_own_goal_counts_without_outcomes_and_for_the_run_that_entered_the_customer() {
    let with_goal = [
        ("Renew}}, then: end}", "Renew}}, then: rest}, {id: rest, wait: {for: 3d}, then: end}"),
        ("reentry: 1h}", "reentry: 1h}\n    exit_on: [{on: bought, goal: renewed}]"),
    ];
    for (outcomes, page) in [("", "journeys/id/renewal"), (OUTCOMES, "campaigns/id/enter")] {
        let tenant = Tenant::start(1, DAY, outcomes);
        tenant.publish_with(&with_goal);
        tenant.populate([5.0; 5]);
        tenant.post("/v1/campaigns", &json!({"run": "enter", "journey": "renewal"}));
        tenant.ended("enter");
        tenant.settle(5);
        customers(2).for_each(|customer| event(&tenant, &customer, "bought", &json!({"worth": 10})));
        tenant.catch_up();

        check(&visible(&tenant, page), &["Goal: Renewed Full report Customers 2 of 5"], &[]);
        tenant.stop();
    }
}

#[test]
fn a_campaign_shows_each_variant_that_it_sent_with_the_most_accepted_first() {
    let experiment = "experiments:
  - {id: words, salt: w, arms: [{id: short, share: 0.5}, {id: warm, share: 0.5, content: {sale: {sms: {text: Welcome}}}}]}
";
    let tenant = Tenant::start(1, DAY, experiment);
    tenant.populate([1.0; 20]);
    let mut warm = send(&tenant, 20, "tested", &json!({}));
    warm.retain(|message| message["content"]["text"] == "Welcome");
    respond(&tenant, &warm[..3], "accepted");
    tenant.catch_up();

    let winner = format!("Variant “ Warm ” : 3 of {} accepted", warm.len());
    let loser = format!("Variant “ Short ” : 0 of {} accepted", 20 - warm.len());
    let check_order = || {
        let page = visible(&tenant, "campaigns/id/tested");
        let positions = [&*winner, "Welcome", &loser, " Hi "].map(|words| page.find(words));
        assert!(positions[0].is_some() && positions.is_sorted(), "{page}");
    };
    check_order();
    tenant.publish_with(&[(experiment, "")]);
    check_order();
    tenant.stop();
}

#[test]
fn a_funnel_has_the_reported_stages_and_each_unsubscribe_counts_once_for_its_message() {
    let tenant = with_customers(DAY, 10);
    tenant.publish_with(&[
        ("text: Hi}", r#"text: "Hi {{ unsubscribe_url }}"}"#),
        ("retry_first", "cost: 0.05, retry_first"),
    ]);
    let first = send(&tenant, 10, "first", &json!({}));
    tenant.clock.advance(Duration::from_secs(3_600));
    let second = send(&tenant, 10, "second", &json!({}));
    respond(&tenant, &first[..4], "clicked");
    respond(&tenant, &first[..2], "accepted");
    // The earlier message's link, used twice; and once for all channels.
    for (message, body) in
        [(&first[5], "List-Unsubscribe=One-Click"), (&first[5], ""), (&first[6], "channel=any&may=no")]
    {
        let link = message["content"]["text"].as_str().unwrap().split_once(LINKS).unwrap().1;
        ok(&tenant.client().send("POST", link, &[FORM], body.as_bytes()));
        tenant.clock.advance(Duration::from_secs(1));
    }
    let withdraw = |customer: &str, purpose: &str| {
        let withdrawal = json!([{"purpose": purpose, "channel": "any", "state": "withdrawn"}]);
        ok(&tenant.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &withdrawal));
    };
    withdraw("c7", "marketing");
    withdraw("c8", "profiling");
    tenant.post("/v1/customers/c4/replies", &json!({"reply_id": "1", "channel": "sms", "text": "STOP"}));
    tenant.clock.advance(Duration::from_secs(8 * 86_400));
    withdraw("c9", "marketing");
    tenant.catch_up();

    assert_eq!(
        tiles(&tenant, "campaigns/id/first"),
        "Goal: accepted 2, Sent 10, Clicked 4, Unsubscribed 2, Cost EUR 0.50"
    );
    assert_eq!(
        tiles(&tenant, "campaigns/id/second"),
        "Goal: accepted 0, Sent 10, Unsubscribed 2, Cost EUR 0.50"
    );
    assert_eq!(
        tiles(&tenant, "offers/id/sale"),
        "Goal: accepted 2, Sent 20, Clicked 4, Unsubscribed 4, Cost EUR 1.00"
    );
    for page in ["home", "reports"] {
        assert_eq!(
            tiles(&tenant, page),
            "Sent 20, Clicked 4, Accepted 2, Unsubscribed 4, Cost EUR 1.00",
            "{page}"
        );
    }
    let funnel =
        "Funnel Sent 10 Clicked 4 (40 % of sent) Accepted 2 (20 % of sent) Unsubscribed 2 (20 % of sent)";
    check(
        &visible(&tenant, "campaigns/id/first"),
        &[funnel, "Acceptance rate 20 %"],
        &["Delivered", "Opened"],
    );
    check(&html(&tenant, "campaigns?csv=campaigns"), &[",10,2,Accepted · 20 %,,,,10,4,2,2,0.5,20,"], &[]);
    // Home and Learning count the same impressions.
    check(&visible(&tenant, "home"), &["Impressions 20 "], &[]);
    check(&visible(&tenant, "reports/learning"), &["20 impressions"], &[]);

    respond(&tenant, &second[..8], "delivered");
    tenant.catch_up();
    check(&visible(&tenant, "campaigns/id/second"), &["Delivered 8 (80 % of sent)"], &["Opened"]);
    respond(&tenant, &second[..3], "seen");
    tenant.catch_up();
    // No SMS reports that it was opened.
    check(&visible(&tenant, "campaigns/id/second"), &["Delivered 8"], &["Opened"]);
    tenant.stop();
}

#[test]
fn a_campaign_waits_through_quiet_hours_and_keeps_the_text_that_it_sent() {
    let tenant = Tenant::start(1, NIGHT, "audiences: [{id: all, match: t.score > 0}]\n");
    tenant.populate([1.0; 5]);
    check(&visible(&tenant, "audiences/id/all/reach"), &["Reachable 5", "5 after quiet hours"], &[]);
    // The rule builder's script loads the reach by this attribute.
    check(&html(&tenant, "audiences/new"), &[r#"data-part="reach""#], &[]);
    tenant.begin("night", &json!({}));
    tenant.ended("night");
    // The label is right before the totals have caught up, and after.
    for _ in 0..2 {
        check(
            &visible(&tenant, "campaigns/id/night"),
            &["Messages waiting", "5 waiting"],
            &["Completed", "100 %"],
        );
        check(&visible(&tenant, "campaigns"), &["Messages waiting"], &["Completed"]);
        tenant.catch_up();
    }
    tenant.publish_with(&[("text: Hi}", "text: Good morning}")]);
    tenant.advance_to(MORNING);
    tenant.settle(5);
    tenant.catch_up();
    tenant.begin("weekly", &json!({"every": "week"}));
    until("the round has ended", || (tenant.show("weekly")["round"] == 2).then_some(()));
    tenant.settle(5);
    tenant.catch_up();
    tenant.clock.advance(Duration::from_secs(60));
    tenant.publish_with(&[("text: Hi}", "text: Good day}")]);
    check(&html(&tenant, "campaigns/id/night"), &["Completed", "Good morning"], &["Good day", ">Hi<"]);
    let expected = ["Recurring", "1 round so far", "Good morning"];
    check(
        &visible(&tenant, "campaigns/id/weekly"),
        &expected,
        &["Scheduled", " 0 % of customers", "Good day"],
    );
    check(&html(&tenant, "campaigns/id/weekly"), &["The next messages have another text", "Good day"], &[]);

    tenant.clock.advance(Duration::from_secs(7 * 86_400));
    until("the round has ended", || (tenant.show("weekly")["round"] == 3).then_some(()));
    tenant.settle(5);
    tenant.catch_up();
    check(&visible(&tenant, "campaigns/id/weekly"), &["Good day"], &["Good morning"]);
    check(&html(&tenant, "campaigns/id/weekly"), &["began with another text", "Good morning"], &[]);

    let playbook = tenant.show("night")["messages"]["last_decision"]["playbook"].take();
    for (body, status) in [
        (json!({"offer": "sale", "playbook": playbook, "customer": "c0"}), 400),
        (json!({"offer": "sale", "playbook": "none"}), 404),
    ] {
        assert_eq!(tenant.client().json("POST", "/v1/message-previews", &body).status, status, "{body}");
    }
    tenant.stop();
}

#[test]
fn a_journeys_control_group_gets_none_of_its_messages_and_offers_and_measures_it() {
    let tenant = Tenant::start(1, DAY, OUTCOMES);
    tenant.populate([5.0; 80]);
    let mut journey =
        tenant.client().get("/v1/playbooks/active/items/journeys/renewal").json()["item"].take();
    journey["steps"][0]["then"] = json!("sell");
    let sell = json!({"id": "sell", "offer": "sale", "send": "sms", "arbitrate": false, "on_accept": "end", "on_reject": "end"});
    journey["steps"].as_array_mut().unwrap().push(sell);
    let form =
        format!("form=f&once=1&do=publish&panel=test&control=40&journey={}", encode(&journey.to_string()));
    let headers = [FORM, ("cookie", "rapport_form=f")];
    tenant.client().send("POST", "/console/journeys/id/renewal/edit", &headers, form.as_bytes());
    let editor = html(&tenant, "journeys/id/renewal/edit");
    check(&editor, &["Control group size", r#"name="control_before" value="40""#], &[]);

    customers(80).for_each(|customer| event(&tenant, &customer, "renewal.due", &json!({})));
    tenant.settle(80);
    let id = "renewal-journey-control";
    let holdout = Holdout {
        id: id.into(),
        buckets: 4_000,
        salt: id.into(),
        matches: None,
        use_case: None,
        adjust_by: None,
    };
    let (control, treated): (Vec<_>, Vec<_>) =
        customers(80).partition(|customer| is_in_holdout(&holdout, customer));
    until("both messages are sent", || (tenant.message_count() == 2 * treated.len()).then_some(()));
    assert!(control.iter().all(|customer| !tenant.received().contains_key(customer)));
    for customer in &treated {
        event(&tenant, customer, "bought", &json!({"worth": 10}));
    }
    tenant.catch_up();
    let amount = format!("EUR {}", treated.len() * 10);
    let expected = [&*format!("Sent {} ", 2 * treated.len()), &format!("Net incremental value {amount}")];
    check(&visible(&tenant, "journeys/id/renewal"), &expected, &[]);
    check(&visible(&tenant, "journeys"), &[&amount], &[]);

    // The offer itself is not withheld from them, and is not measured.
    check(&visible(&tenant, "offers/id/sale"), &[], &["Net incremental value"]);
    tenant.gateway.lock().unwrap().taken.clear();
    let messages = send(&tenant, 80, "all", &json!({}));
    assert!(control.iter().all(|customer| messages.iter().any(|message| message["customer"] == **customer)));

    let misspelt = json!({"share": 0.1, "salt": "s", "match": "c.journey == 'renewl'"});
    let edits =
        json!({"edits": [{"section": "holdouts", "id": "other", "action": "replace", "item": misspelt}]});
    let refusal = tenant.client().json("POST", "/v1/playbooks/edits", &edits).json();
    check(&refusal.to_string(), &["there is no journey renewl"], &[]);
    tenant.stop();
}

#[test]
fn drafts_lists_campaigns_and_an_experiment_shows_its_price() {
    let experiment = r#"experiments:
  - {id: words, salt: w, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, content: {sale: {sms: {text: "Only {{ price | money }}"}}}}]}
"#;
    let tenant = Tenant::start(1, DAY, "");
    tenant.publish_with(&[
        ("id: sale,", "id: sale, price: 9.9,"),
        ("journeys:", &format!("{experiment}journeys:")),
    ]);
    check(&html(&tenant, "experiments/id/words"), &["Only ", "9.90"], &["{{"]);

    let draft = json!({"run": "spring", "title": "Spring sale", "channel": "sms"});
    ok(&tenant.client().json("PUT", "/v1/campaign-drafts/d", &draft));
    check(&visible(&tenant, "drafts"), &["Nothing is waiting", "Spring sale Campaign Draft"], &["Approvals"]);
    tenant.stop();
}

#[test]
fn home_compares_only_with_a_period_that_was_counted_from_its_first_day() {
    let tenant = with_customers(DAY, 4);
    let send_on = |day: &str| {
        tenant.advance_to(&format!("{day}T12:00:00Z"));
        tenant.begin(&format!("run-{day}"), &json!({}));
        tenant.ended(&format!("run-{day}"));
        tenant.settle(4);
        tenant.catch_up();
        visible(&tenant, "home")
    };

    check(&send_on("2031-03-11"), &["1 Mar to 11 Mar 2031", "Sent 4"], &["compared with"]);
    check(&send_on("2031-04-15"), &["1 Apr to 15 Apr 2031", "Sent 4"], &["compared with", "from 4"]);
    check(&send_on("2031-05-15"), &["compared with 1 Apr to 15 Apr 2031", "% from 4"], &[]);
    tenant.stop();
}
