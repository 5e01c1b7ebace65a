//! What decisions brought, as a marketer asks: exact after kills, with a control group, on the command line and on logged decisions.

use crate::durability::{all_facts, kills_lose_nothing};
use crate::harness::binary::rapport;
use crate::harness::node::playbook_dir;
use crate::harness::wait::until;
use crate::harness::{Client, Home};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The tests' playbook with a file more, in the home's directory.
fn playbook(home: &Home, more: &str) -> PathBuf {
    let dir = home.path().join("playbook");
    std::fs::create_dir_all(&dir).expect("a directory");
    for file in std::fs::read_dir(playbook_dir()).expect("the playbook") {
        let file = file.expect("a file");
        std::fs::copy(file.path(), dir.join(file.file_name())).expect("copied");
    }
    std::fs::write(dir.join("results.yaml"), more).expect("written");
    dir
}

const OUTCOMES: &str = "outcomes:
  - {id: step, on: test.step, amount: data.n}
  - {id: ledger, on: test.ledger}
";

/// What a recount of facts makes of a group: customers, and how many of them and how often something came of them.
#[derive(Debug, Default, PartialEq)]
struct Recount {
    customers: u64,
    happened: BTreeMap<String, (u64, u64, f64)>,
}

type Recounts = BTreeMap<(String, String), BTreeMap<String, Recount>>;

fn recount(facts: &[Json]) -> Recounts {
    let mut all = Recounts::new();
    for count in facts.iter().flat_map(|fact| fact["data"]["counts"].as_array().into_iter().flatten()) {
        let text = |key: &str| count[key].as_str().expect("text").to_owned();
        let group = all.entry((text("kind"), text("id"))).or_default().entry(text("group")).or_default();
        match text("what").as_str() {
            "customers" => group.customers += 1,
            what if what.starts_with("kpi:") => {}
            what => {
                let name = what.rsplit(':').next().expect("a name").to_owned();
                let happened = group.happened.entry(name).or_default();
                happened.0 += u64::from(count["first"] == true);
                happened.1 += 1;
                happened.2 += count["amount"].as_f64().unwrap_or_default();
            }
        }
    }
    all
}

fn reported(client: &Client, kind: &str, id: &str) -> BTreeMap<String, Recount> {
    let report = client.get(&format!("/v1/reports/{kind}/{id}")).ok();
    let mut groups = BTreeMap::new();
    for group in report["groups"].as_array().expect("groups") {
        let mut found =
            Recount { customers: group["customers"].as_u64().expect("a count"), ..Recount::default() };
        for part in ["responses", "outcomes"] {
            for (name, outcome) in group[part].as_object().expect("a map") {
                let count = |key: &str| outcome[key].as_u64().expect("a count");
                let happened =
                    (count("count"), count("events"), outcome["amount"].as_f64().unwrap_or_default());
                if happened.1 > 0 {
                    found.happened.insert(name.clone(), happened);
                }
            }
        }
        if found != Recount::default() {
            groups.insert(group["id"].as_str().expect("an id").to_owned(), found);
        }
    }
    groups
}

#[test]
fn after_kills_reports_equal_a_recount_of_facts() {
    let home = Home::new();
    let dir = playbook(&home, OUTCOMES);
    let home = home.with_playbook(dir);
    kills_lose_nothing(&home);
    let node = home.start();
    let expected = recount(&all_facts(node.client()));
    assert!(!expected.is_empty(), "something was counted");
    for ((kind, id), groups) in &expected {
        until(&format!("the report of {kind} {id} to be {groups:?}"), || {
            (reported(node.client(), kind, id) == *groups).then_some(())
        });
    }
}

fn buy(client: &Client, customer: &str, id: &str, n: i64) {
    let purchase = json!({
        "specversion": "1.0", "id": id, "source": "/shop", "type": "test.step", "subject": customer, "data": {"n": n}
    });
    assert_eq!(client.send_event(&purchase).accepted, 1);
}

const CONTROL: &str = "holdouts: [{id: control, share: 0.5, salt: c-1, match: \"c.group == 'growth'\"}]";

#[test]
fn a_control_group_measures_the_uplift_of_an_offer() {
    let home = Home::new();
    let dir = playbook(&home, &format!("{OUTCOMES}{CONTROL}\n"));
    let home = home.with_playbook(dir);
    let node = home.start();
    let client = node.client();
    for n in 0..40 {
        let customer = format!("customer {n}").replace(' ', "-");
        client.grant(&customer);
        client.tag(&customer, &json!({"age": 30})).ok();
        let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
        // Only those who are offered it buy, twice.
        if decision["items"][0]["offer"] == "data-xl" {
            buy(client, &customer, "p-1", 10);
            buy(client, &customer, "p-2", 5);
        }
    }
    let report = until("all customers in the report", || {
        let report = client.get("/v1/reports/offer/data-xl").ok();
        let groups = report["groups"].as_array().expect("groups");
        let bought = |group: &Json| group["outcomes"]["step"]["events"].as_u64().expect("a count");
        let customers: u64 = groups.iter().filter_map(|group| group["customers"].as_u64()).sum();
        (customers == 40
            && groups.iter().map(bought).sum::<u64>() == 2 * (40 - groups[1]["customers"].as_u64()?))
        .then_some(report)
    });
    assert_eq!(report["against"], "control");
    let [shown, control] = &report["groups"].as_array().expect("groups")[..] else { panic!("{report:#}") };
    assert_eq!((&shown["id"], &control["id"]), (&json!("optimised"), &json!("control")));
    let step = &shown["outcomes"]["step"];
    assert_eq!(
        (&step["count"], &step["rate"], &step["lift"]),
        (&shown["customers"], &json!(1.0), &json!(1.0))
    );
    assert_eq!(step["amount"].as_f64(), shown["customers"].as_f64().map(|customers| customers * 15.0));
    assert_eq!((&step["verdict"], &shown["fair"]), (&json!("better"), &json!(true)));
    assert_eq!(control["outcomes"]["step"]["lift"], Json::Null);

    let server = client.server();
    let table = rapport(&["report", "offer", "data-xl", "--server", server]).assert_success();
    assert!(table.stdout.contains("optimised") && table.stdout.contains("better"), "{}", table.stdout);
    let csv = rapport(&["report", "offer", "data-xl", "--csv", "--server", server]).assert_success();
    assert!(csv.stdout.lines().next().is_some_and(|head| head.starts_with("group,customers,what,count")));
    until("the figures of the days to be those of the report", || {
        let total =
            &rapport(&["report", "kpis", "--json", "--server", server]).assert_success().json()["total"];
        (total["decisions"] == 40 && total["outcomes"]["step"]["events"] == step["events"]).then_some(())
    });
    let check = |path: &str, status: u16, code: &str| {
        let refused = client.get(path);
        assert_eq!((refused.status, refused.json()["code"].as_str()), (status, Some(code)), "{path}");
    };
    check("/v1/reports/offer/never", 404, "unknown_report");
    check("/v1/reports/cat/data-xl", 404, "unknown_report");
    check("/v1/reports/offer/data-xl?from=tomorrow", 400, "bad_date");
    check("/v1/reports/offer/data-xl?against=nobody", 400, "unknown_group");
    check("/v1/kpis?from=2020-01-01&to=2026-01-01", 400, "bad_date");
    check("/v1/kpis?by=weather", 400, "bad_by");
}

const STOPPING: &str = "experiments:
  - {id: push, salt: p-1, kpi: accepted, stop: decided, arms: [{id: as-is, share: 0.5}, {id: more, share: 0.5}]}
";

#[test]
fn a_decided_experiment_stops_and_each_lead_is_owed_once() {
    let home = Home::new();
    let dir = playbook(&home, &format!("{OUTCOMES}{STOPPING}"));
    let offers = std::fs::read_to_string(dir.join("offers.yaml")).expect("offers");
    let paid =
        offers.replace("owner: partner:cafe", "owner: partner:cafe\n    partner_pays: 0.4\n    cost: 0.1");
    std::fs::write(dir.join("offers.yaml"), paid).expect("written");
    let home = home.with_playbook(dir);
    let node = home.start();
    let client = node.client();
    let mut leads = 0;
    for n in 0..120 {
        let customer = format!("c{n}");
        client.grant(&customer);
        client.tag(&customer, &json!({"age": 30})).ok();
        let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
        if decision["experiment"]["arm"] == "more" {
            let yes =
                json!({"decision_id": decision["decision_id"], "offer": "coupon", "response": "accepted"});
            client.respond(&customer, &yes).ok();
            client.respond(&customer, &yes).ok();
            leads += 1;
        }
    }
    let held = until("the experiment to stop", || {
        let holds = client.get("/v1/holds").ok();
        holds["holds"].as_array().and_then(|holds| holds.first().cloned())
    });
    assert_eq!((&held["hold"], &held["by"]), (&json!("experiment:push"), &json!("its rule")), "{held:#}");
    assert_eq!(held["reason"], "accepted is better in more than in as-is");
    let after = client.decide("somebody", &json!({"channel": "app"})).ok();
    assert_eq!(after["experiment"], Json::Null, "{after:#}");

    let server = client.server();
    // The experiment may be decided by the first customers. Who was asked after all leads is counted after them.
    until("all decisions to be counted", || {
        (client.get("/v1/kpis").ok()["total"]["decisions"] == 121).then_some(())
    });
    let ledger = rapport(&["report", "leads", "--partner", "cafe", "--json", "--server", server])
        .assert_success()
        .json();
    assert_eq!((&ledger["leads"], ledger["items"].as_array().map(Vec::len)), (&json!(leads), Some(1)));
    assert!(
        (ledger["amount"].as_f64().expect("a number") - f64::from(leads) * 0.4).abs() < 1e-9,
        "{ledger:#}"
    );
    let report = client.get("/console/reports?csv=partners");
    let owed = f64::from(leads * 4) / 10.0;
    assert!(String::from_utf8_lossy(&report.body).contains(&format!("Cafe,{leads},{owed}")), "{report}");
    let rounded = client.get("/v1/proposals/cafe/leads").ok();
    let shown = rounded["leads"][ledger["items"][0]["offer"].as_str().expect("an id")].as_f64();
    assert_eq!(shown, Some(f64::from(leads - leads % 10)).filter(|count| *count > 0.0), "{rounded}");
    let arms = client.get("/v1/kpis?by=arm").ok();
    let more = arms["items"].as_array().expect("arms").iter().find(|arm| arm["id"] == "push/more");
    assert_eq!(more.map(|arm| &arm["accepted"]), Some(&json!(leads)), "{arms:#}");
    assert!(arms["total"]["cost"].as_f64().is_some_and(|cost| (cost - f64::from(leads) * 0.1).abs() < 1e-9));
}

#[test]
fn backtest_evaluates_a_playbook_on_logged_decisions() {
    let home = Home::new();
    let dir = playbook(&home, OUTCOMES);
    let rules = std::fs::read_to_string(dir.join("rules.yaml")).expect("rules");
    assert!(rules.contains("start: 0, steady: 0"));
    let exploring = rules.replace("start: 0, steady: 0", "start: 1, steady: 1");
    std::fs::write(dir.join("rules.yaml"), exploring).expect("written");
    let home = home.with_playbook(dir.clone());
    let node = home.start();
    let client = node.client();
    for n in 0..240 {
        let customer = format!("c{n}");
        client.grant(&customer);
        client.tag(&customer, &json!({"age": 30})).ok();
        let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
        let id = &decision["decision_id"];
        let offer = &decision["items"][0]["offer"];
        // Everybody wants the coupon, and nobody anything else.
        if offer == "coupon" {
            client
                .respond(&customer, &json!({"decision_id": id, "offer": offer, "response": "accepted"}))
                .ok();
        }
    }
    // The next playbook leads with the coupon.
    let next = home.path().join("next");
    std::fs::create_dir_all(&next).expect("a directory");
    for file in std::fs::read_dir(&dir).expect("the playbook") {
        let file = file.expect("a file");
        let text = std::fs::read_to_string(file.path()).expect("text");
        let text = text.replace("start: 1, steady: 1", "start: 0, steady: 0");
        std::fs::write(next.join(file.file_name()), text.replace("clv: \"5\"", "clv: \"5000\""))
            .expect("written");
    }
    let next = next.to_str().expect("a path");
    let found = rapport(&["backtest", next, "--json", "--server", client.server()]).assert_success().json();
    assert_eq!(found["not_evaluated"], Json::Null, "only the ranking has changed");
    let report = &found["report"];
    assert_eq!(
        (&report["logged"], &report["decisions"], &report["unreadable"]),
        (&json!(240), &json!(240), &json!(0))
    );
    let coupon = report["offers"].as_array().expect("offers").iter().find(|offer| offer["offer"] == "coupon");
    assert_eq!(coupon.map(|coupon| &coupon["after"]), Some(&json!(240)), "{report:#}");
    let acceptance = &report["acceptance"];
    let estimate = |name: &str| acceptance[name]["value"].as_f64().expect("a number");
    assert!(estimate("logged") < 0.6 && estimate("snips") > 0.99, "{acceptance:#}");
    assert!((estimate("ips") - 1.0).abs() < 0.35, "{acceptance:#}");
    let printed = rapport(&["backtest", next, "--server", client.server()]).assert_success();
    assert!(printed.stdout.contains("240 of 240 decisions replayed"), "{}", printed.stdout);

    let journey = "journeys: [{id: welcome, entry: {when: 't.age > 17'}, steps: [{id: done, exit: done}]}]";
    std::fs::write(format!("{next}/welcome.yaml"), journey).expect("written");
    let printed = rapport(&["backtest", next, "--server", client.server()]).assert_success().stdout;
    assert!(printed.contains("  journeys: welcome\n`rapport playbook rehearse"), "{printed}");
}
