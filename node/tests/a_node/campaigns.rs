//! Campaign runs: holds, ends, schedules, edits, budgets and journeys on one node, and a run on nodes that come and go.

mod tenant;
mod backpressure;
mod backlogs;
mod bad_recipients;
mod refusals;
mod delivery_simulation;
mod bulk_retry;
mod waits;
mod pauses;
mod urgent;
mod dry_runs;
mod forecasts;
mod dependencies;
mod origins;
mod deliveries;
mod audience_changes;
mod editing;
pub(crate) mod team;
mod launch_check;
mod approvals;
mod wizard;
mod alerts;
mod lists;
mod listing;
mod samples;
mod scan_order;
mod attention;
mod notices;
mod daily_entry;
mod silence;
mod recipes_at_size;
mod late_activation;
mod stale_pages;
mod future_dated;
mod result_pages;
mod sums;

use crate::opt_outs::site::ok;
use crate::{Json, json};
use node::harness::TestCluster;
use playbook::Timestamp;
use playbook::text_message::TextMessageLength;
use std::time::Duration;
use storage::faulty::{Fault, Operation};
use storage::{KeyValueStore, StoreError};
use tenant::{SHARDS, Tenant};
use tests::harness::until;

/// 13:00 in the tenant's zone.
const DAY: &str = "2031-03-10T12:00:00Z";
/// 22:00 of that day, in quiet hours.
const NIGHT: &str = "2031-03-10T21:00:00Z";
/// After their end.
const MORNING: &str = "2031-03-11T07:30:00Z";

fn with_customers(now: &str, count: usize) -> Tenant {
    let tenant = Tenant::start(1, now, "");
    tenant.populate((0..count).map(|number| number as f64 + 1.0));
    tenant
}

fn totals(run: &Json) -> Json {
    json!([run["ended_by"], run["counts"]["delivered"], run["counts"]["deferred"], run["counts"]["parts"]])
}

#[test]
fn a_run_waits_for_a_hold_on_its_channel_its_offer_or_itself_and_drops_nobody() {
    let tenant = with_customers(DAY, 30);
    for (round, (scope, id)) in
        [("channel", "sms"), ("offer", "sale"), ("run", "run")].into_iter().enumerate()
    {
        tenant.begin(scope, &json!({"rate": 5}));
        until("the first messages arrive", || (tenant.message_count() > round * 30 + 1).then_some(()));
        tenant.hold(scope, id);
        tenant.begin(scope, &json!({}));
        tenant.catch_up();
        let held = tenant.show(scope);
        let state = if scope == "run" { "paused" } else { "waiting" };
        assert_eq!((&held["state"], &held["held_by"]), (&json!(state), &json!(format!("{scope}:{id}"))));
        tenant.release(&format!("{scope}:{id}"));
        let run = tenant.ended(scope);
        assert_eq!(totals(&run), json!(["done", 30, 0, 30]), "{run}");
        // For a message that the hold caught between its decision and the gateway.
        tenant.clock.advance(Duration::from_secs(2_400));
        tenant.settle(30);
        assert_eq!(tenant.message_count(), (round + 1) * 30);
    }
    let unknown =
        tenant.client().json("POST", "/v1/holds", &json!({"scope": "run", "id": "x", "reason": "y"}));
    assert_eq!(unknown.json()["code"], "unknown_run");
    tenant.stop();
}

#[test]
fn a_run_retries_customers_whom_a_failing_store_kept_out() {
    let tenant = with_customers(DAY, 20);
    let failures = std::sync::atomic::AtomicUsize::new(0);
    tenant.nodes.store_of(0).set_fault_policy(move |call| match call.operation {
        Operation::Save if failures.fetch_add(1, std::sync::atomic::Ordering::Relaxed) < 15 => {
            Fault::FailBefore(StoreError::Unavailable("a test".into()))
        }
        _ => Fault::Pass,
    });
    tenant.begin("spring", &json!({}));
    assert_eq!(totals(&tenant.ended("spring")), json!(["done", 20, 0, 20]));
    tenant.stop();
}

#[test]
fn an_end_cancels_what_quiet_hours_deferred_and_completion_or_a_spent_budget_does_not() {
    // The fields of the run, what is done to it at night, and the messages that leave in the morning.
    for (fields, verb, expected) in [
        (json!({}), None, 4),
        (json!({"budget": 3}), None, 3),
        (json!({"end": "2031-03-10T23:00"}), None, 0),
        (json!({"end": "2031-03-10"}), None, 0),
        (json!({"end": "2031-03-11"}), None, 4),
        (json!({}), Some("end"), 0),
    ] {
        let tenant = with_customers(NIGHT, 4);
        tenant.begin("night", &fields);
        let run = tenant.ended("night");
        assert_eq!(run["counts"]["deferred"], *fields.get("budget").unwrap_or(&json!(4)), "{run}");
        if let Some(verb) = verb {
            tenant.change("night", verb);
        }
        tenant.advance_to(MORNING);
        tenant.settle(4);
        assert_eq!(tenant.message_count(), expected, "{fields} {verb:?}");
        if expected == 0 {
            assert_eq!(tenant.outbox(0)["unsent"][0]["code"], "run_ended");
        }
        tenant.stop();
    }
}

#[test]
fn an_end_that_is_moved_applies_to_what_was_deferred_before_and_so_does_a_hold_on_the_run() {
    let tenant = with_customers(NIGHT, 3);
    tenant.begin("night", &json!({"every": "week", "end": "2031-03-10"}));
    until("the first round is over", || (tenant.show("night")["round"] == 2).then_some(()));
    tenant.begin("night", &json!({"end": "2031-03-31"}));
    tenant.hold("run", "night");
    tenant.advance_to(MORNING);
    tenant.catch_up();
    let waiting = tenant.client().get("/v1/messages/waiting").json();
    assert_eq!((&waiting["waiting"][2]["reason"], tenant.message_count()), (&json!("held"), 0), "{waiting}");
    tenant.release("run:night");
    tenant.clock.advance(Duration::from_secs(600));
    tenant.settle(3);
    assert_eq!(tenant.message_count(), 3);
    tenant.stop();
}

#[test]
fn deferred_messages_leave_at_the_runs_rate_in_the_morning() {
    let tenant = with_customers(NIGHT, 12);
    tenant.begin("night", &json!({"rate": 8}));
    tenant.ended("night");
    tenant.advance_to("2031-03-11T07:00:00Z");
    let waiting = until("the first second's messages have left", || {
        let waiting = tenant.client().get("/v1/messages/waiting").json()["waiting"].take();
        (tenant.message_count() == 8 && waiting.as_array()?.len() == 4).then_some(waiting)
    });
    assert_eq!(
        (&waiting[3]["reason"], &waiting[3]["next_at"]),
        (&json!("run_rate"), &json!("2031-03-11T07:00:01Z"))
    );
    tenant.clock.advance(Duration::from_secs(1));
    until("all have arrived", || (tenant.message_count() == 12).then_some(()));
    tenant.stop();
}

#[test]
fn an_end_cancels_what_waits_for_the_best_hour() {
    let tenant = Tenant::start(
        1,
        DAY,
        "best_hour: {match: \"c.purpose == 'marketing'\", looks_min: 5, within: 24h, otherwise: 18}\n",
    );
    tenant.populate([1.0, 2.0]);
    tenant.begin("day", &json!({"end": "2031-03-10T15:00"}));
    assert_eq!(tenant.ended("day")["counts"]["reasons"], json!({"best_hour": 2}));
    tenant.advance_to("2031-03-10T18:30:00Z");
    tenant.settle(2);
    assert_eq!(tenant.message_count(), 0);
    tenant.stop();
}

#[test]
fn decided_messages_leave_after_an_end_unless_it_cancels_them() {
    for (verb, expected) in [("end", 3), ("cancel", 0)] {
        let tenant = with_customers(DAY, 3);
        tenant.gateway.lock().unwrap().status = Some(429);
        tenant.begin("day", &json!({}));
        assert_eq!(totals(&tenant.ended("day")), json!(["done", 3, 0, 3]));
        until("the first attempts fail", || (tenant.gateway.lock().unwrap().failures >= 3).then_some(()));
        assert_eq!(tenant.change("day", verb)["cancelled"], expected == 0);
        tenant.gateway.lock().unwrap().status = None;
        until("nothing waits", || {
            tenant.clock.advance(Duration::from_secs(60));
            std::thread::sleep(Duration::from_millis(20));
            (0..3).all(|number| tenant.outbox(number)["waiting"] == json!([])).then_some(())
        });
        assert_eq!(tenant.message_count(), expected, "{verb}");
        tenant.stop();
    }
}

#[test]
fn a_run_that_is_ended_in_the_middle_counts_all_that_it_has_sent() {
    let tenant = with_customers(DAY, 40);
    tenant.begin("slow", &json!({"rate": 4}));
    until("the first messages arrive", || (tenant.message_count() > 2).then_some(()));
    assert_eq!(tenant.change("slow", "end")["ended_by"], "stopped");
    let run = tenant.ended("slow");
    tenant.settle(40);
    assert_eq!(run["counts"]["delivered"], tenant.message_count(), "{run}");
    tenant.stop();
}

#[test]
fn rounds_follow_the_calendar_through_month_ends_clock_changes_and_downtime() {
    // The interval, the local start, and for each round when the node gets to it and when the next one is planned.
    type Rounds = &'static [(&'static str, &'static str)];
    let cases: [(&str, &str, Rounds); 4] = [
        (
            "month",
            "2031-01-31T09:00",
            &[
                ("2031-01-31T08:00:00Z", "2031-02-28T08:00:00Z"),
                ("2031-03-02T17:45:00Z", "2031-03-31T07:00:00Z"),
                ("2031-03-31T07:00:00Z", "2031-04-30T07:00:00Z"),
                ("2032-02-01T00:00:00Z", "2032-02-29T08:00:00Z"),
            ],
        ),
        // Clocks skip 02:30 on 30 March, and show it twice on 26 October.
        (
            "1d",
            "2031-03-30T02:30",
            &[
                ("2031-03-30T01:30:00Z", "2031-03-31T00:30:00Z"),
                ("2031-10-25T12:00:00Z", "2031-10-26T00:30:00Z"),
                ("2031-10-26T00:30:00Z", "2031-10-27T01:30:00Z"),
            ],
        ),
        // A start in the past: the first round is late, and the second is not.
        ("week", "2030-12-30T09:00", &[("2031-01-01T12:00:00Z", "2031-01-06T08:00:00Z")]),
        ("1m", "2031-01-02T09:00", &[("2031-01-02T08:00:20Z", "2031-01-02T08:01:00Z")]),
    ];
    for (every, start, rounds) in cases {
        let tenant = Tenant::start(1, "2031-01-01T12:00:00Z", "");
        tenant.begin("repeat", &json!({"every": every, "start": start}));
        for (number, (now, next)) in rounds.iter().enumerate() {
            tenant.advance_to(now);
            let run = until("the round is over", || {
                Some(tenant.show("repeat")).filter(|run| run["round"] == number + 2)
            });
            assert_eq!(
                (&run["next_start"], &run["state"]),
                (&json!(next), &json!("waiting")),
                "{every} at {now}"
            );
        }
        tenant.stop();
    }
}

#[test]
fn an_edit_takes_effect_or_is_refused() {
    let tenant = with_customers(DAY, 30);
    let planned = json!({"start": "2031-03-12T09:00", "every": "1m", "end": "2031-12-31"});
    let run = tenant.begin("edited", &planned);
    assert_eq!((&run["every"], &run["end"]), (&json!("minute"), &json!("2031-12-31T23:00:00Z")));
    assert_eq!(tenant.begin("edited", &planned)["next_start"], "2031-03-12T08:00:00Z");
    let moved = json!({"start": "2031-03-11T10:00", "every": "month", "rate": 1});
    assert_eq!(tenant.begin("edited", &moved)["next_start"], "2031-03-11T09:00:00Z");
    assert_eq!(tenant.refusal("edited", &json!({"end": "2031-03-10"})), "bad_campaign");
    assert_eq!(tenant.refusal("edited", &json!({"best_first": true})), "bad_campaign");

    tenant.advance_to("2031-03-11T09:00:00Z");
    until("the round is under way", || (tenant.message_count() > 0).then_some(()));
    assert_eq!(tenant.begin("edited", &moved)["next_start"], "2031-04-11T08:00:00Z");
    assert_eq!(tenant.refusal("edited", &json!({"start": "2031-03-13T10:00"})), "run_under_way");
    tenant.begin("edited", &json!({}));
    until("the round is over", || (tenant.show("edited")["round"] == 2).then_some(()));
    assert_eq!(tenant.begin("edited", &json!({"every": "week"}))["next_start"], "2031-03-18T09:00:00Z");
    assert_eq!(
        tenant.begin("edited", &json!({"start": "2031-03-13T11:00"}))["next_start"],
        "2031-03-13T10:00:00Z"
    );

    // A budget that is added counts what was spent before.
    tenant.begin("edited", &json!({"budget": 42}));
    tenant.advance_to("2031-03-13T10:00:00Z");
    assert_eq!(totals(&tenant.ended("edited")), json!(["budget", 42, 0, 42]));
    assert_eq!(tenant.begin("edited", &json!({"budget": 42}))["state"], "ended");
    assert_eq!(tenant.refusal("edited", &json!({"budget": 41})), "run_over");
    tenant.stop();
}

#[test]
fn a_budget_pays_for_the_parts_of_a_text_with_its_links_written() {
    for (now, budget, delivered, deferred) in [(DAY, 4, 2, 0), (DAY, 5, 2, 0), (NIGHT, 4, 0, 2)] {
        let tenant = with_customers(now, 6);
        if now == DAY {
            assert_eq!(
                tenant.post("/v1/reach", &json!({"channel": "sms", "offers": ["linked"]}))["parts"],
                12
            );
        }
        tenant.begin("links", &json!({"offers": ["linked"], "budget": budget}));
        assert_eq!(totals(&tenant.ended("links")), json!(["budget", delivered, deferred, 4]));
        if now == NIGHT {
            tenant.advance_to(MORNING);
        }
        tenant.settle(6);
        let parts =
            |message: &Json| TextMessageLength::from_text(message["content"]["text"].as_str().unwrap()).parts;
        assert_eq!(tenant.gateway.lock().unwrap().taken.iter().map(parts).sum::<usize>(), 4);
        tenant.stop();
    }
}

#[test]
fn a_footer_is_in_previews_tests_and_checks_and_a_run_pays_for_it() {
    let tenant = with_customers(DAY, 3);
    let footer = "s".repeat(158);
    tenant.publish_with(&[("retry_first:", &format!("cost: 0.25, footer: {footer}, retry_first:"))]);

    for (source, text) in [("sale", "Hi"), ("renewal/remind", "Renew")] {
        let whole = format!("{text}\n{footer}");
        let previews = tenant.post("/v1/message-previews", &json!({"offer": source, "channel": "sms"}));
        let preview = &previews["messages"][0];
        assert_eq!(preview["content"]["text"], whole, "{previews}");
        assert_eq!([&preview["parts"], &preview["cost"]], [&json!(2), &json!(0.5)]);

        let test = json!({"offer": source, "channel": "sms", "to": "+491705550199"});
        assert_eq!(tenant.post("/v1/customers/c0/test-messages", &test)["content"]["text"], whole);
    }

    assert_eq!(tenant.post("/v1/campaign-checks", &Tenant::body("spring", &json!({})))["parts"], 6);
    tenant.begin("spring", &json!({"budget": 5}));
    assert_eq!(totals(&tenant.ended("spring")), json!(["budget", 2, 0, 4]));
    until("the tests and the run's messages arrive", || (tenant.message_count() == 4).then_some(()));
    for message in &tenant.gateway.lock().unwrap().taken {
        assert!(message["content"]["text"].as_str().unwrap().ends_with(&footer), "{message}");
    }
    tenant.stop();
}

#[test]
fn best_first_reaches_nine_tenths_of_the_possible_gain_and_spends_the_whole_budget() {
    const BUDGET: usize = 20;
    // A long tail, and a few levels at one of which the budget runs out.
    let spread: fn(usize) -> f64 = |number| (f64::from((number * 77 % 200) as u8) / 40.0).exp();
    let levels: fn(usize) -> f64 = |number| if number % 25 == 0 { 9.0 } else { (1 + number % 2) as f64 };
    for score in [spread, levels] {
        let tenant = Tenant::start(1, DAY, "");
        let mut scores: Vec<f64> = (0..200).map(score).collect();
        tenant.populate(scores.clone());
        tenant.begin("best", &json!({"budget": BUDGET, "best_first": true}));
        let run = tenant.ended("best");
        assert_eq!(totals(&run), json!(["budget", BUDGET, 0, BUDGET]), "{run}");
        assert_eq!(
            (&run["counts"]["walked"], &run["counts"]["reasons"]),
            (&json!(200), &json!({"below_cutoff": 180}))
        );
        until("the messages arrive", || (tenant.message_count() == BUDGET).then_some(()));
        let chosen: f64 = tenant.received().keys().map(|id| score(id[1..].parse().unwrap())).sum();
        scores.sort_by(|a, b| b.total_cmp(a));
        let best = scores[..BUDGET].iter().sum::<f64>();
        let random = scores.iter().sum::<f64>() / 10.0;
        println!("{:.3} of the possible gain", (chosen - random) / (best - random));
        assert!(chosen - random >= 0.9 * (best - random), "{chosen} between {random} and {best}");
        tenant.stop();
    }
}

/// Otherwise the best of the treated would be compared with all of the control group.
#[test]
fn best_first_applies_its_cutoff_to_the_control_group_too() {
    let tenant = Tenant::start(1, DAY, "holdouts: [{id: universal, share: 0.3, salt: s}]\n");
    tenant.populate((1..=60).map(f64::from));
    tenant.begin("best", &json!({"budget": 15, "best_first": true}));
    assert_eq!(tenant.ended("best")["counts"]["delivered"], 15);
    let decisions =
        |number: &usize| tenant.client().get(&format!("/v1/customers/c{number}/decisions")).json();
    let evaluated: Vec<usize> =
        (0..60).filter(|number| decisions(number)["decisions"] != json!([])).collect();
    assert!(evaluated.len() > 15, "{evaluated:?}");
    assert_eq!(evaluated, (60 - evaluated.len()..60).collect::<Vec<_>>());
    tenant.stop();
}

#[test]
fn a_run_enters_its_customers_into_a_journey_once_a_round() {
    let tenant = with_customers(DAY, 5);
    let body = json!({"run": "renew", "journey": "renewal", "segment": "t.score < 5", "every": "day"});
    tenant.post("/v1/campaigns", &body);
    for round in 1..=2 {
        let run =
            until("the round is over", || Some(tenant.show("renew")).filter(|run| run["round"] == round + 1));
        let counts = &run["counts"];
        assert_eq!(
            (&counts["entered"], &counts["reasons"]),
            (&json!(2 * round), &json!({"entry_condition": 2 * round}))
        );
        tenant.settle(5);
        assert_eq!((tenant.received().len(), tenant.message_count()), (2, 2 * round));
        tenant.clock.advance(Duration::from_secs(86_400));
    }
    assert_eq!(tenant.refusal("other", &json!({"journey": "renewal"})), "bad_campaign");
    assert_eq!(tenant.refusal("other", &json!({"journey": "nothing", "offers": null})), "unknown_journey");
    assert_eq!(tenant.refusal("other", &json!({"audience": "nobody"})), "unknown_audience");
    tenant.stop();
}

#[test]
fn a_run_for_an_audience_reaches_those_of_its_members_who_match_the_segment() {
    let tenant = Tenant::start(1, DAY, "audiences: [{id: high, match: \"t.score > 2\"}]\n");
    tenant.populate((1..=6).map(f64::from));
    tenant.begin("high", &json!({"audience": "high", "segment": "t.score < 2 || t.score > 4"}));
    assert_eq!(totals(&tenant.ended("high")), json!(["done", 2, 0, 2]));
    tenant.settle(6);
    assert_eq!(tenant.received().into_keys().collect::<Vec<_>>(), ["c4", "c5"]);
    assert_eq!(tenant.post("/v1/reach", &json!({"channel": "sms", "audience": "high"}))["customers"], 4);
    tenant.stop();
}

#[test]
fn legacy_run_resumes_after_its_cursor_and_contacts_nobody_twice() {
    let tenant = with_customers(DAY, 60);
    let listed = |limit: usize| ok(&tenant.client().get(&format!("/v1/customers?limit={limit}"))).json();
    // It had counted ten customers, and was killed after 25 more.
    for customer in listed(35)["customers"].as_array().unwrap() {
        let id = customer.as_str().or(customer["customer"].as_str()).unwrap();
        let request = json!({"channel": "sms", "direction": "outbound", "purpose": "marketing", "limit": 1, "deliver": true,
                             "request_id": format!("campaign:old:{id}")});
        tenant.post(&format!("/v1/customers/{id}/decisions"), &request);
    }
    tenant.settle(60);
    let at = Timestamp::parse(DAY).unwrap().ms();
    let stored = json!({
        "run": "old", "question": {"segment": null, "channel": "sms", "purpose": "marketing"},
        "pace": {"per_second": 100, "starts_at": null, "ends_at": null, "every_ms": null, "budget": 70, "hours": [], "days": []},
        "state": "paused", "created_at": at, "round": 1, "round_at": at, "cursor": listed(10)["next_cursor"], "round_walked": 10,
        "batches": 1, "moved_at": at, "counts": {"walked": 10, "asked": 10, "delivered": 10, "parts": 10},
        "asked_per_minute": 0, "measured_from": [at, 0]
    });
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    for (key, value) in [("campaign:old", stored), ("campaigns", json!([{"run": "old", "is_over": false}]))] {
        assert!(
            runtime.block_on(tenant.nodes.site.store.compare_and_set(key, None, &value.to_string())).unwrap()
        );
    }
    // Customers have forgotten the requests by then.
    tenant.advance_to("2031-03-15T12:00:00Z");
    tenant.change("old", "resume");
    let run = tenant.ended("old");
    assert_eq!((totals(&run), &run["counts"]["walked"]), (json!(["done", 60, 0, 60]), &json!(60)), "{run}");
    assert_eq!(run["legacy"], true);
    tenant.settle(60);
    assert_eq!((tenant.received().len(), tenant.message_count()), (60, 60));
    tenant.stop();
}

#[test]
fn three_nodes_share_the_reading_of_a_run_and_spend_exactly_its_budget() {
    let tenant = Tenant::start(3, DAY, "");
    tenant.populate((1..=150).map(f64::from));
    tenant.begin("all", &json!({}));
    let job = "/v1/jobs/campaign:all:1:send";
    assert_eq!(totals(&tenant.ended("all")), json!(["done", 150, 0, 150]));
    let by_node = ok(&tenant.client().get(job)).json()["walked_by_node"].take();
    assert!(
        by_node.as_object().unwrap().values().all(|rows| rows.as_u64().unwrap() * 100 <= 150 * 45),
        "{by_node}"
    );
    tenant.begin("some", &json!({"budget": 47}));
    assert_eq!(totals(&tenant.ended("some")), json!(["budget", 47, 0, 47]));
    tenant.settle(150);
    assert_eq!(tenant.message_count(), 197);
    tenant.stop();
}

fn run_while_nodes_come_and_go(round: usize) {
    const CUSTOMERS: usize = 150;
    let mut tenant = Tenant::start_on(Tenant::site(DAY).with_failover(), 3, "");
    tenant.populate((1..=CUSTOMERS).map(|number| number as f64));
    // Slow enough to outlast the changes, however long they take.
    tenant.begin("run", &json!({"rate": 2}));
    for step in 0..3 {
        let reached = tenant.message_count() + 1 + (round + step) % 4;
        until("the run goes on", || (tenant.message_count() >= reached).then_some(()));
        match (round + step) % 3 {
            0 => {
                // Simulate a kill: cut the node off from its peers and the store.
                tenant.nodes.cluster.network.isolate(&TestCluster::peer_address(2));
                tenant
                    .nodes
                    .store_of(2)
                    .set_fault_policy(|_| Fault::FailBefore(StoreError::Unavailable("killed".into())));
                let others = || {
                    (0..tenant.nodes.clients.len())
                        .filter(|node| *node != 2)
                        .map(|node| tenant.nodes.owned_shards(node))
                        .sum::<u64>()
                };
                until("the others have its shards", || (others() == SHARDS).then_some(()));
            }
            1 => {
                tenant.nodes.add_node();
                until("the new node has shards", || (tenant.nodes.owned_shards(3) > 0).then_some(()));
            }
            _ => {
                let drain = || tenant.client().send("POST", "/v1/cluster/nodes/n1/drain", &[], b"").status;
                until("the drain is accepted", || (drain() == 200).then_some(()));
                until("the node is drained", || (tenant.nodes.owned_shards(1) == 0).then_some(()));
            }
        }
    }
    tenant.begin("run", &json!({}));
    let run = tenant.ended("run");
    assert_eq!(totals(&run), json!(["done", CUSTOMERS, 0, CUSTOMERS]), "round {round}: {run}");
    assert_eq!((&run["counts"]["walked"], &run["counts"]["asked"]), (&json!(CUSTOMERS), &json!(CUSTOMERS)));
    tenant.nodes.store_of(2).heal();
    tenant.nodes.cluster.network.reconnect(&TestCluster::peer_address(2));
    until("the node is back", || (tenant.nodes.clients[2].get("/readyz").status == 200).then_some(()));
    // For the attempts that were lost with the node.
    tenant.clock.advance(Duration::from_secs(2_400));
    until("everybody has a message", || (tenant.received().len() == CUSTOMERS).then_some(()));
    assert_eq!(tenant.message_count(), CUSTOMERS, "round {round}");
    tenant.stop();
}

#[test]
fn a_run_contacts_and_counts_everybody_once_when_nodes_are_killed_added_and_drained() {
    run_while_nodes_come_and_go(0);
}

#[test]
#[ignore = "long"]
fn twenty_runs_stay_exact_when_nodes_come_and_go() {
    (0..20).for_each(run_while_nodes_come_and_go);
}
