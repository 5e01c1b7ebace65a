//! `rapport demo`: the node's reports agree with what the simulated customers did.

mod cluster;
mod learning;
mod living;
mod phone;
mod tour;

use crate::harness::node::free_ports;
use crate::harness::wait::Deadline;
use crate::harness::{Client, command, until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use tour::{BASIC_STOPS, check_tour};

const READY: &str = "The demo is ready";

#[test]
fn three_days_of_the_demo_are_counted_exactly_and_survive_a_restart() {
    let home = tempfile::tempdir().unwrap();
    let demo = Demo::start(
        home.path(),
        &["--customers", "200", "--days", "3", "--offers", "100", "--still"],
        Deadline::after_s(280),
    );
    check_counts(&demo, 200);
    learning::check_world(&demo);
    check_operations(&demo);
    check_reports(&demo.client);
    assert!(active_channel(&demo.client, "sms")["path"].is_string(), "a still demo leaves file channels");
    let client = &demo.client;
    let days = client.get("/v1/kpis").ok()["items"].take();
    let active_days = days.as_array().unwrap().iter().filter(|day| day["decisions"] != 0).count();
    assert!(active_days >= 3, "{days}");

    let runs = client.get("/v1/campaigns").ok()["campaigns"].take();
    let count = |state: &str| runs.as_array().unwrap().iter().filter(|run| run["state"] == state).count();
    assert_eq!((count("ended"), count("waiting")), (7, 3), "{runs}");
    let total = client.get("/v1/kpis").ok()["total"].take();
    assert!(["sent", "opened", "accepted"].iter().all(|it| total[it].as_u64() > Some(0)), "{total}");
    assert_eq!(client.get("/v1/drafts").ok()["drafts"][0]["state"], "submitted");
    let segments = client.get("/v1/kpis?by=segment").ok()["items"].to_string();
    assert!(segments.contains("first-two-years") && segments.contains("long-standing"), "{segments}");
    assert_eq!(client.view("01611000023")["customer"], "c-000023");
    assert!(
        String::from_utf8_lossy(&client.get("/console/home").body)
            .contains("all customers and results are simulated")
    );

    let page = |path: &str| String::from_utf8_lossy(&client.get(path).body).into_owned();
    assert!(page("/console/offers/id/bonus-data").contains(">Demo Mobile<"), "the previews' sender");
    let operations = page("/console/operations");
    let newsletter = operations.split("</tr>").find(|row| row.contains(">Recurring<")).expect(&operations);
    assert!(newsletter.contains(r#"data-label="Queued">0<"#), "{newsletter}");

    // The node's clock has reached the present.
    let decision = client.decide("c-000023", &json!({"channel": "app", "look": true})).ok();
    // Exploration depends on the time, and may put any offer before the best one.
    let first_two = &decision["items"].as_array().unwrap()[..2];
    assert!(
        first_two.iter().any(|item| item["reasons"].to_string().contains("you")),
        "no personal reason: {decision}"
    );
    let at = decision["at"].as_str().unwrap();
    let started = fs::metadata(home.path()).unwrap().modified().unwrap();
    let started_ms = started.duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as i64;
    assert!(playbook::Timestamp::parse(at).unwrap().ms() >= started_ms, "{at}");

    let stops = check_tour(&demo, &BASIC_STOPS);
    check_what_if(client);
    check_export(client, &total);

    drop(demo);
    let again = Demo::start(home.path(), &["--still"], Deadline::after_s(120));
    assert!(again.output.contains("served as it is"), "{}", again.output);
    assert_eq!(again.client.get("/v1/kpis").ok()["total"]["accepted"], total["accepted"]);
    assert_eq!(check_tour(&again, &BASIC_STOPS), stops);

    drop(again);
    living::check_resumption(home.path());
}

#[test]
#[ignore = "long"]
fn the_whole_demo_measures_the_true_effect() {
    let home = tempfile::tempdir().unwrap();
    let demo = Demo::start(home.path(), &["--still", "--seed", "7"], Deadline::after_s(3_600));
    check_counts(&demo, 3_000);
    learning::check_learning(&demo);
    check_operations(&demo);
    check_reports(&demo.client);
    assert_eq!(check_tour(&demo, &BASIC_STOPS).len(), 7);
    assert!(demo.output.contains("campaign earbuds-for-loyal-customers: it has lost EUR"), "{}", demo.output);
    for gap in ["reached nobody", "declined 0."] {
        assert!(!demo.output.contains(gap), "{}", demo.output);
    }
    for figure in
        ["Customers who bought", "Customers who left", "Net incremental value", "Earbuds", "Unlimited"]
    {
        let line = demo.output.lines().find(|line| line.contains(figure)).expect(figure);
        let numbers: Vec<f64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [measured, low, high, truth] = numbers[..] else { panic!("{line}") };
        // The whole width of a 95 % interval is over four standard errors, so chance alone fails this less than once in 10,000 runs.
        assert!((measured - truth).abs() <= high - low, "{line}");
    }
    let report = |path: &str| demo.client.get(&format!("/v1/reports/{path}")).ok()["groups"].take();
    let net_value = "/net_value/per_customer/verdict";
    for (path, pointer, expected) in [
        ("experiment/universal", net_value, "better"),
        ("campaign/unlimited-for-heavy-users", net_value, "better"),
        ("campaign/earbuds-for-loyal-customers", net_value, "worse"),
        ("experiment/call-to-action", "/responses/accepted/verdict", "better"),
    ] {
        let groups = report(path);
        let verdicts = groups.as_array().unwrap().iter().filter_map(|group| group.pointer(pointer)?.as_str());
        assert_eq!(Vec::from_iter(verdicts), [expected], "{path}: {groups}");
    }
    assert_eq!(report("experiment/insurance-first").as_array().unwrap().len(), 2);
}

/// Only the orders that the simulation declines fail, and only falls and losses need attention.
fn check_operations(demo: &Demo) {
    let line = demo.output.lines().find(|line| line.starts_with("It placed")).expect(&demo.output);
    let numbers = line.split(' ').filter_map(|word| word.replace([',', '.'], "").parse::<u64>().ok());
    let [placed, failed, declined] = Vec::from_iter(numbers)[..] else { panic!("{line}") };
    assert!(placed > 0 && failed == declined, "{line}");
    assert!(!demo.output.contains("refused") && !demo.output.contains("warning:"), "{}", demo.output);
    let items = demo.client.get("/v1/attention").ok()["items"].take();
    assert!(
        items.as_array().unwrap().iter().all(|item| item["reason"] == "fell" || item["reason"] == "worse"),
        "{items}"
    );
}

/// Both groups of the universal holdout together have every customer, purchase and cancellation of the simulation.
fn check_counts(demo: &Demo, customers: u64) {
    let printed = |noun: &str| -> u64 {
        let before = demo.output.split(noun).next().unwrap();
        before.split_whitespace().last().unwrap().replace(',', "").parse().expect(&demo.output)
    };
    let groups = demo.client.get("/v1/reports/experiment/universal").ok()["groups"].take();
    let sum = |pointer: &str| -> u64 {
        groups.as_array().unwrap().iter().filter_map(|group| group.pointer(pointer)?.as_u64()).sum()
    };
    assert_eq!(sum("/customers"), customers, "{groups}");
    assert_eq!(sum("/outcomes/purchase/events"), printed(" purchases"), "{groups}");
    assert_eq!(sum("/outcomes/churn/count"), printed(" cancellations"), "{groups}");
    assert!(printed(" purchases") > 0);
}

/// Each campaign has the same figures everywhere, and no report finds an effect on what marketing does not change.
/// The tour's KPI switch, on the decisions that the history has logged.
fn check_what_if(client: &Client) {
    let edit = json!({"section": "kpi", "id": "kpi", "action": "replace", "item": {"active": "revenue_30d"}});
    let begun = client.json("POST", "/v1/what-ifs", &json!({"edits": [edit]})).ok();
    let path = format!("/v1/what-ifs/{}", begun["what_if"].as_str().unwrap());
    let ended =
        until("the what-if ends", || Some(client.get(&path).ok()).filter(|it| it["state"] != "running"));

    let count = |name: &str| ended["backtest"][name].as_u64().unwrap_or_else(|| panic!("{ended}"));
    assert!(count("decisions") > 100 && (1..count("decisions")).contains(&count("changed")), "{ended}");
    assert_eq!(count("unreadable"), 0, "{ended}");
}

fn check_export(client: &Client, total: &Json) {
    let reply = client.get("/console/reports?period=last-30-days&csv=all");
    let mut archive = zip::ZipArchive::new(std::io::Cursor::new(reply.body)).unwrap();
    let mut table = |name: &str| std::io::read_to_string(archive.by_name(name).expect(name)).unwrap();
    assert!(table("net-value.csv").contains("Net incremental value (EUR)"));

    let programmes = table("programmes.csv");
    let mut lines = programmes.lines().map(|line| Vec::from_iter(line.split(',')));
    let header = lines.next().unwrap();
    let [cost, revenue] =
        ["Cost (EUR)", "Revenue (EUR)"].map(|title| header.iter().position(|name| *name == title).unwrap());
    let rows = Vec::from_iter(lines);
    let sum = |column: usize| rows.iter().filter_map(|row| row[column].parse::<f64>().ok()).sum::<f64>();
    assert!((sum(cost) - total["cost"].as_f64().unwrap()).abs() < 0.01 && sum(revenue) > 0.0, "{programmes}");
}

fn check_reports(client: &Client) {
    let runs = client.get("/v1/campaigns").ok()["campaigns"].take();
    let runs = runs.as_array().unwrap();
    let first_day = &runs.last().unwrap()["created_at"].as_str().unwrap()[..10];
    let kpis = |by: &str| client.get(&format!("/v1/kpis?by={by}&from={first_day}")).ok()["items"].take();
    let origins = kpis("origin");
    let number = |value: &Json| value.as_f64().unwrap_or(0.0);
    let mut reports = vec![client.get("/v1/reports/experiment/universal").ok()];
    for run in runs.iter().filter(|run| run["counts"]["delivered"] != 0) {
        let id = run["run"].as_str().unwrap();
        let report = client.get(&format!("/v1/reports/campaign/{id}")).ok();
        let origin = origins
            .as_array()
            .unwrap()
            .iter()
            .find(|origin| origin["id"] == format!("campaign:{id}"))
            .expect(id);
        for figure in ["sent", "delivered", "accepted", "cost"] {
            let pointer =
                if figure == "cost" { "/cost".to_owned() } else { format!("/responses/{figure}/events") };
            let groups = report["groups"].as_array().unwrap().iter();
            let reported: f64 = groups.filter_map(|group| group.pointer(&pointer)).map(number).sum();
            let all = [number(&run["messages"][figure]), number(&origin[figure]), reported];
            assert!(all.iter().all(|count| (count - reported).abs() < 1e-6), "{figure} of {id}: {all:?}");
        }
        reports.push(report);
    }
    assert!(reports.len() > 5, "{runs:?}");
    let ids = |rows: &Json| {
        Vec::from_iter(rows.as_array().unwrap().iter().map(|row| row["id"].as_str().unwrap().to_owned()))
    };
    let mut paths = BTreeSet::from_iter(ids(&kpis("offer")).iter().map(|id| format!("offer/{id}")));
    for (kind, rows) in [("experiment", &kpis("arm")), ("journey", &origins)] {
        let path =
            |id: &String| Some(format!("{kind}/{}", id.trim_start_matches("journey:").split_once('/')?.0));
        paths.extend(ids(rows).iter().filter_map(path));
    }
    // Messages without an offer have a row, but no report.
    let others = paths.iter().map(|path| client.get(&format!("/v1/reports/{path}")));
    reports.extend(others.filter(|reply| reply.status != 404).map(|reply| reply.ok()));
    let mut false_effects = Vec::new();
    for report in &reports {
        for group in report["groups"].as_array().unwrap() {
            for pointer in ["/complaint/verdict", "/nps/verdict", "/nps/money/verdict"] {
                let verdict = group["outcomes"].pointer(pointer).and_then(Json::as_str);
                if matches!(verdict, Some("better" | "worse")) {
                    false_effects.push(format!("{pointer} of {}: {}", report["id"], group["outcomes"]));
                }
            }
        }
    }
    assert!(false_effects.is_empty(), "in {} reports: {false_effects:#?}", reports.len());
}

fn active_channel(client: &Client, id: &str) -> Json {
    client.get("/v1/playbooks/active").ok()["document"]["channels"][id].take()
}

/// A running demo.
struct Demo {
    child: Child,
    client: Client,
    log: PathBuf,
    /// What it had printed at the last [`Demo::has_printed`].
    output: String,
}

impl Drop for Demo {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Demo {
    /// Runs the demo with these flags and its data below `home`, and waits until it is ready.
    fn start(home: &Path, flags: &[&str], deadline: Deadline) -> Demo {
        let mut demo = Demo::spawn(home, flags);
        demo.wait_for(READY, deadline);
        demo
    }

    fn spawn(home: &Path, flags: &[&str]) -> Demo {
        let http = format!("127.0.0.1:{}", free_ports(3));
        let log = home.join("output");
        let file = File::create(&log).unwrap();
        let child = command()
            .args(["demo", "--http", &http, "--data-dir"])
            .arg(home.join("data"))
            .args(flags)
            .stdin(Stdio::piped())
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn()
            .expect("rapport starts");
        Demo { child, client: Client::new(&format!("http://{http}")), log, output: String::new() }
    }

    fn wait_for(&mut self, text: &str, deadline: Deadline) {
        while !self.has_printed(text) {
            deadline.pause(&format!("the demo to print {text:?}: {}", self.output));
        }
    }

    /// Panics if the demo has ended without printing it.
    fn has_printed(&mut self, text: &str) -> bool {
        let has_ended = self.child.try_wait().unwrap().is_some();
        self.output = fs::read_to_string(&self.log).unwrap();
        assert!(!has_ended || self.output.contains(text), "the demo ended: {}", self.output);
        self.output.contains(text)
    }
}
