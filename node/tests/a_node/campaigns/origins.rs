//! Messages, responses and costs belong to the run that caused them, and a run is compared with its own control group.

use super::tenant::Tenant;
use super::{DAY, MORNING, NIGHT};
use crate::{Json, json};
use node_api::url::encode;
use std::collections::BTreeSet;
use tests::harness::wait_until;

/// Continues the tenant's channels.
const MORE: &str = r#"  text: {kind: webhook, url: "GATEWAY", sms: true, cost: 0.25}
  mail: {kind: webhook, url: "GATEWAY", cost: 1}
outcomes: [{id: purchase, on: bought, worth: data.worth}]
"#;

fn start(now: &str, customers: usize, more: &str) -> Tenant {
    let tenant = Tenant::start(1, now, &format!("{MORE}{more}"));
    tenant.populate((0..customers).map(|_| 5.0));
    tenant
}

/// Runs a campaign to its end, and returns its messages.
fn send(tenant: &Tenant, customers: usize, run: &str, fields: &Json) -> Vec<Json> {
    tenant.begin(run, fields);
    tenant.ended(run);
    tenant.settle(customers);
    std::mem::take(&mut tenant.gateway.lock().unwrap().taken)
}

fn respond(tenant: &Tenant, messages: &[Json], response: &str) {
    for message in messages {
        let path = format!("/v1/customers/{}/responses", message["customer"].as_str().unwrap());
        tenant.post(&path, &json!({"contact_id": message["contact_id"], "response": response}));
    }
}

fn report(tenant: &Tenant, run: &str) -> Json {
    tenant.client().get(&format!("/v1/reports/campaign/{run}")).json()
}

/// The run, its report and its origin's KPIs all have this sent, delivered, accepted and cost.
#[track_caller]
fn check(tenant: &Tenant, run: &str, origin: &str, expected: [f64; 4]) {
    let figures =
        |of: &Json| ["sent", "delivered", "accepted", "cost"].map(|name| of[name].as_f64().unwrap_or(0.0));
    assert_eq!(figures(&tenant.show(run)["messages"]), expected, "{run}");
    let kpis = tenant.client().get("/v1/kpis?by=origin").json();
    let row = kpis["items"].as_array().unwrap().iter().find(|row| row["id"] == origin);
    assert_eq!(row.map(figures), Some(expected), "{kpis}");
    let report = report(tenant, run);
    let pointers =
        ["/responses/sent/events", "/responses/delivered/events", "/responses/accepted/events", "/cost"];
    let reported = pointers.map(|at| report["groups"][0].pointer(at).and_then(Json::as_f64).unwrap_or(0.0));
    assert_eq!(reported, expected, "{report}");
    assert_eq!(
        [&report["legacy"], &kpis["total"]["legacy"], &tenant.show(run)["legacy"]],
        [&json!(false); 3]
    );
}

#[test]
fn two_runs_of_one_offer_keep_their_own_messages_responses_and_costs() {
    let tenant = start(DAY, 6, "");
    let texts = send(&tenant, 6, "first", &json!({"channel": "text", "offers": ["linked"]}));
    tenant.advance_to("2031-03-12T12:00:00Z");
    let mails = send(&tenant, 6, "second", &json!({"channel": "mail", "offers": ["linked"]}));
    respond(&tenant, &texts[..2], "delivered");
    respond(&tenant, &mails[..5], "accepted");
    tenant.catch_up();
    check(&tenant, "first", "campaign:first", [6.0, 2.0, 0.0, 3.0]);
    check(&tenant, "second", "campaign:second", [6.0, 5.0, 5.0, 6.0]);
    let first = tenant.show("first");
    assert_eq!([&first["counts"]["parts"], &first["messages"]["parts"]], [&json!(12); 2]);
    tenant.stop();
}

#[test]
fn a_good_and_a_harmful_campaign_at_once_both_get_the_right_sign() {
    const CUSTOMERS: usize = 120;
    let tenant = start(DAY, CUSTOMERS, "holdouts: [{id: universal, share: 0.1, salt: u}]\n");
    let effects = [("good", 50), ("harmful", -30)]
        .map(|(run, worth)| (run, worth, send(&tenant, CUSTOMERS, run, &json!({"control_share": 0.3}))));
    send(&tenant, CUSTOMERS, "idle", &json!({}));
    for (_, worth, messages) in &effects {
        for message in messages {
            let event = json!({"specversion": "1.0", "id": message["contact_id"], "source": "/shop", "type": "bought",
                               "subject": message["customer"], "data": {"worth": worth}});
            tenant.post("/v1/events", &event);
        }
    }
    tenant.catch_up();
    for (run, worth, messages) in &effects {
        let report = report(&tenant, run);
        let treated = &report["groups"][0];
        assert_eq!(
            json!([report["against"], report["covers_all_marketing"], treated["fair"], treated["customers"]]),
            json!(["campaign_control", false, true, messages.len()])
        );
        for end in ["low", "high"] {
            assert!(
                treated["net_value"][end].as_f64().unwrap() * f64::from(*worth) > 0.0,
                "{}",
                report["told"]
            );
        }
        assert_eq!(tenant.show(run)["counts"]["reasons"], json!({"holdout": CUSTOMERS - messages.len()}));
    }
    let idle = report(&tenant, "idle");
    assert!(
        idle["covers_all_marketing"] == true && idle["told"].to_string().contains("all marketing"),
        "{idle}"
    );
    tenant.stop();
}

#[test]
fn a_runs_control_group_is_not_charged_at_night_and_stays_the_same_in_every_round() {
    let tenant = start(NIGHT, 16, "");
    assert_eq!(tenant.refusal("daily", &json!({"control_share": 10})), "bad_campaign");
    assert_eq!(
        tenant.refusal("daily", &json!({"control_share": 0.1, "purpose": "service", "offers": null})),
        "bad_campaign"
    );
    tenant.begin("daily", &json!({"control_share": 0.5, "every": "day"}));
    for (next_round, morning, night) in
        [(2, MORNING, "2031-03-11T21:00:01Z"), (3, "2031-03-12T07:30:00Z", "2031-03-12T08:00:00Z")]
    {
        super::until("the round is over", || (tenant.show("daily")["round"] == next_round).then_some(()));
        tenant.advance_to(morning);
        tenant.settle(16);
        tenant.advance_to(night);
    }
    let received = tenant.received();
    let sent = tenant.message_count();
    assert!(
        received.len() < 16 && BTreeSet::from_iter(received.values().map(BTreeSet::len)) == [2].into(),
        "{received:?}"
    );
    assert_eq!(tenant.show("daily")["counts"]["parts"], sent);
    assert_eq!(tenant.refusal("daily", &json!({"control_share": 0.1})), "bad_campaign");
    tenant.catch_up();
    check(&tenant, "daily", "campaign:daily", [sent as f64, 0.0, 0.0, 0.0]);
    tenant.stop();
}

#[test]
fn a_run_that_enters_a_journey_has_a_control_group_and_the_journeys_messages() {
    let tenant = start(DAY, 16, "");
    let sent =
        send(&tenant, 16, "renew", &json!({"journey": "renewal", "offers": null, "control_share": 0.5}))
            .len();
    assert_eq!(tenant.show("renew")["counts"]["reasons"], json!({"holdout": 16 - sent}));
    tenant.catch_up();
    check(&tenant, "renew", "journey:renewal/remind", [sent as f64, 0.0, 0.0, 0.0]);
    assert_eq!(report(&tenant, "renew")["groups"][1]["customers"], 16 - sent);
    tenant.stop();
}

#[test]
fn quiet_hours_neither_defer_nor_charge_a_holdout_and_reports_still_count_both_sides() {
    for scope in ["", r#", match: "c.offer == 'sale'""#] {
        let tenant = start(NIGHT, 16, &format!("holdouts: [{{id: control, share: 0.4, salt: s{scope}}}]\n"));
        tenant.begin("night", &json!({"budget": 100}));
        let counts = tenant.ended("night")["counts"].take();
        let check_groups = || {
            tenant.catch_up();
            for path in ["campaign/night", "offer/sale"] {
                let groups = tenant.client().get(&format!("/v1/reports/{path}")).json()["groups"].take();
                let sizes =
                    Vec::from_iter(groups.as_array().unwrap().iter().map(|group| &group["customers"]));
                assert_eq!(sizes, [&counts["deferred"], &counts["nothing"]], "{path}: {groups}");
            }
        };
        check_groups();
        tenant.advance_to(MORNING);
        tenant.settle(16);
        let sent = tenant.message_count();
        assert_eq!(counts["reasons"], json!({"holdout": 16 - sent, "quiet_hours": sent}));
        assert_eq!(counts["parts"], sent);
        check_groups();
        tenant.stop();
    }
}

#[test]
fn a_missing_report_names_its_cause() {
    for (more, cause) in [("", "declares no `outcomes`"), (MORE, "no eligible customer")] {
        let tenant = Tenant::start(1, DAY, more);
        tenant.begin("spring", &json!({}));
        for (run, cause) in [("spring", cause), ("sprng", "no campaign run")] {
            let problem = report(&tenant, run);
            assert!(problem["code"] == "unknown_report" && problem.to_string().contains(cause), "{problem}");
        }
        tenant.stop();
    }
}

#[test]
fn a_nightly_file_with_dates_and_amounts_counts_in_the_report_of_its_run() {
    let tenant = Tenant::start(1, DAY, "outcomes: [{id: purchase, from: purchases, amount: data.amount}]");
    tenant.populate([5.0; 4]);
    send(&tenant, 4, "spring", &json!({}));

    let mapping = "ends: complete\ncolumns: {Line total: {field: amount}}";
    let path = format!("/v1/imports/purchases?mapping={}", encode(mapping));
    let table = "customer;product;at;state;Line total
c0;sale;2031-03-09;paid;100,00
c0;sale;2031-03-10;paid;24,50 €
c1;sale;2031-03-10;paid;
c2;sale;2031-03-10;refunded;100,00
c2;cover;2031-03-10;paid;100,00 USD
c3;sale;2031-03-13;paid;
";
    let counted = || {
        tenant.catch_up();
        report(&tenant, "spring")["groups"][0]["outcomes"]["purchase"]["events"].take()
    };

    tenant.advance_to("2031-03-11T12:00:00Z");
    for _ in 0..2 {
        let answer =
            tenant.client().send("POST", &path, &[("content-type", "text/csv")], table.as_bytes()).json();
        assert_eq!([&answer["rejected_count"], &counted()], [1, 2], "{answer}");
    }
    tenant.advance_to("2031-03-13T12:00:00Z");
    wait_until("the upcoming row has counted", || counted() == 3);

    let kpis = tenant.client().get("/v1/kpis?from=2031-03-10").json();
    assert_eq!(kpis["total"]["outcomes"]["purchase"]["amount"], 24.5, "{kpis}");
    tenant.stop();
}
