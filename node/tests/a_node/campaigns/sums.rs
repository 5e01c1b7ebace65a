//! Counts and money add up, in every report, split and period of a seeded fortnight.

use super::DAY;
use super::tenant::Tenant;
use crate::opt_outs::site::ok;
use crate::{Json, json};
use playbook::base::day::Day;
use playbook::base::splitmix::SplitMix64;
use std::io::{Cursor, Read};

const CUSTOMERS: u64 = 60;
const DAYS: i32 = 14;
const PERIODS: usize = 6;
const MORE: &str = r#"
outcomes: [{id: purchase, on: bought, amount: data.worth, worth: data.worth}]
holdouts: [{id: universal, share: 0.15, salt: u}]
partners: [{id: beans}]
orders: [{id: credit, to: sms, cost: "0.7", done_when: taken}]
experiments: [{id: words, salt: w, share: 0.6, arms: [{id: a, share: 0.5}, {id: b, share: 0.5, content: {sale: {sms: {text: Ho}}}}]}]
"#;
const EDITS: [(&str, &str); 4] = [
    ("{id: sale, ", "{id: sale, cost: 0.3, order: credit, "),
    ("  - {id: linked, ", "  - {id: linked, owner: 'partner:beans', partner_pays: 1.1, "),
    ("sms: {kind: webhook, ", "app: {kind: inbound}\n  sms: {cost: 0.07, kind: webhook, "),
    // Orders belong to no message.
    (
        "content: {text: Renew}}, then: end}]",
        "content: {text: Renew}}, then: end}]\n  - {id: bonus, entry: {on: bought, reentry: 1h}, steps: [{id: pay, order: credit, then: end}]}",
    ),
];
const KPI_FIGURES: [&str; 15] = [
    "/decisions",
    "/offered",
    "/sent",
    "/clicked",
    "/accepted",
    "/rejected",
    "/unsubscribed",
    "/orders",
    "/cost",
    "/message_cost",
    "/parts",
    "/funnel/impressions",
    "/funnel/accepted",
    "/outcomes/purchase/events",
    "/outcomes/purchase/amount",
];
const GROUP_FIGURES: [&str; 6] =
    ["/customers", "/accepted", "/cost", "/orders", "/outcomes/purchase/count", "/outcomes/purchase/amount"];
const REPORTS: [&str; 6] =
    ["offer/sale", "offer/linked", "journey/renewal", "journey/bonus", "campaign/run-0", "experiment/words"];

#[test]
fn the_parts_of_every_report_add_up_to_its_total() {
    let seed = std::env::var("RAPPORT_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
    let rng = &mut SplitMix64::new(seed);
    let tenant = Tenant::start(1, DAY, MORE);
    tenant.publish_with(&EDITS);
    tenant.populate((0..CUSTOMERS).map(|number| (number % 5) as f64));
    let accepted: u64 = (0..DAYS).map(|day| live_a_day(&tenant, rng, day)).sum();
    tenant.catch_up();

    let first = Day::parse(DAY).unwrap();
    let total = get(&tenant, &format!("/v1/kpis?{}", period(first, first.plus(DAYS))))["total"].take();
    assert_eq!(total["accepted"], accepted, "seed {seed}");
    assert!(KPI_FIGURES.iter().all(|figure| number(&total, figure) > 0.0), "a figure is untested: {total}");

    for _ in 0..PERIODS {
        let from = first.plus(rng.below(DAYS as u64 - 1) as i32);
        let middle = from.plus(rng.below(4) as i32);
        let to = middle.plus(1 + rng.below(8) as i32);
        let [whole, earlier, later] = [period(from, to), period(from, middle), period(middle.plus(1), to)];
        check_splits(&tenant, &whole, [&earlier, &later]);
        check_reports(&tenant, &whole, [&earlier, &later]);
        check_export(&tenant, &whole);
    }

    let overview = get(&tenant, "/v1/overview");
    for split in ["days", "offers"] {
        check_sum(split, rows(&overview[split]), &overview["current"]["activity"], &KPI_FIGURES);
    }
    tenant.stop();
}

/// Returns the number of acceptances.
fn live_a_day(tenant: &Tenant, rng: &mut SplitMix64, day: i32) -> u64 {
    if day % 4 == 0 {
        let run = format!("run-{day}");
        tenant.begin(&run, &json!({"control_share": 0.2}));
        tenant.ended(&run);
    }

    let mut answers = Vec::new();
    for step in 0..12 {
        let customer = format!("c{}", rng.below(CUSTOMERS));
        let (kind, data) = [("renewal.due", json!({})), ("bought", json!({"worth": 2.5}))][step % 2].clone();
        let event = json!({"specversion": "1.0", "id": format!("{day}-{step}"), "source": "/crm", "type": kind, "subject": customer, "data": data});
        tenant.post("/v1/events", &event);

        let decision =
            tenant.post(&format!("/v1/customers/{customer}/decisions"), &json!({"channel": "app"}));
        let item = decision["items"].as_array().unwrap().last().map(|item| item["offer"].clone());
        answers.extend(
            item.map(|offer| (customer, json!({"decision_id": decision["decision_id"], "offer": offer}))),
        );
    }
    tenant.settle(CUSTOMERS as usize);

    let messages = std::mem::take(&mut tenant.gateway.lock().unwrap().taken);
    for message in
        messages.iter().filter(|message| message["offer"] == "sale" && message["contact_id"].is_string())
    {
        let customer = message["customer"].as_str().unwrap().to_owned();
        answers
            .extend(rng.random_bool(0.3).then(|| (customer, json!({"contact_id": message["contact_id"]}))));
    }

    // Some responses come on the next day.
    tenant.pass(13 * 3_600);
    let mut accepted = 0;
    for (customer, mut answer) in answers.clone() {
        answer["response"] = ["accepted", "clicked", "rejected"][rng.below(3) as usize].into();
        let reply =
            tenant.client().json("POST", &format!("/v1/customers/{customer}/responses"), &answer).json();
        accepted += u64::from(reply["applied"] == true && answer["response"] == "accepted");
    }
    if let Some((customer, _)) = answers.last().filter(|_| day % 4 == 0) {
        let stop = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
        ok(&tenant.client().json("PUT", &format!("/v1/customers/{customer}/consents"), &stop));
    }
    tenant.pass(11 * 3_600);
    accepted
}

fn check_splits(tenant: &Tenant, whole: &str, halves: [&str; 2]) {
    for item in ["", "&of=offer:sale", "&of=journey:bonus", "&of=campaign:run-0"] {
        let total = |period: &str| get(tenant, &format!("/v1/kpis?{period}{item}"))["total"].take();
        check_sum(whole, &halves.map(total), &total(whole), &KPI_FIGURES);

        for by in ["day", "offer", "channel", "origin"].into_iter().chain(item.is_empty().then_some("arm")) {
            let path = format!("/v1/kpis?{whole}{item}&by={by}");
            check_sum(&path, rows(&get(tenant, &path)["items"]), &total(whole), &KPI_FIGURES);
        }
    }

    let offers = get(tenant, &format!("/v1/kpis?{whole}&by=offer"));
    for row in rows(&offers["items"]).iter().filter(|row| row["id"] != "none") {
        let path = format!("/v1/kpis?{whole}&of=offer:{}", row["id"].as_str().unwrap());
        check_sum(&path, std::slice::from_ref(row), &get(tenant, &path)["total"], &KPI_FIGURES);
    }

    let leads = get(tenant, &format!("/v1/leads?{whole}"));
    check_sum("leads", rows(&leads["items"]), &leads, &["/leads", "/amount"]);
    let sold = rows(&offers["items"]).iter().find(|row| row["id"] == "linked");
    assert_eq!(number(&leads, "/leads"), sold.map_or(0.0, |row| number(row, "/accepted")));
}

fn check_reports(tenant: &Tenant, whole: &str, halves: [&str; 2]) {
    for report in REPORTS {
        let groups = |query: &str| {
            let report = tenant.client().get(&format!("/v1/reports/{report}?{query}")).json();
            report["groups"].as_array().cloned().unwrap_or_default()
        };
        let by_period = halves.map(groups).concat();
        let by_channel =
            ["app", "sms", ""].map(|channel| groups(&format!("{whole}&channel={channel}"))).concat();

        for group in groups(whole) {
            for parts in [&by_period, &by_channel] {
                let own = Vec::from_iter(parts.iter().filter(|part| part["id"] == group["id"]).cloned());
                check_sum(&format!("{report}?{whole}"), &own, &group, &GROUP_FIGURES);
            }
            let net = &group["net_value"];
            let parts = number(net, "/gains") - number(net, "/losses") - number(net, "/costs");
            assert!((parts - number(net, "/total")).abs() < 1e-6, "{report}?{whole}: {net}");
        }
    }
}

/// The console's tables, as the one export of their page has them.
fn check_export(tenant: &Tenant, period: &str) {
    let total = get(tenant, &format!("/v1/kpis?{period}"))["total"].take();
    let reply = tenant.client().get(&format!("/console/reports?{period}&csv=all"));
    let mut archive = zip::ZipArchive::new(Cursor::new(&ok(&reply).body)).unwrap();

    for table in ["days", "channels", "programmes"] {
        let mut csv = String::new();
        archive.by_name(&format!("{table}.csv")).unwrap().read_to_string(&mut csv).unwrap();
        let lines = Vec::from_iter(csv.lines().map(|line| Vec::from_iter(line.split(','))));
        for (title, figure) in [("Sent", "/sent"), ("Accepted", "/accepted"), ("Cost (EUR)", "/cost")] {
            let column = lines[0].iter().position(|name| *name == title).expect(title);
            let sum: f64 = lines[1..].iter().filter_map(|cells| cells[column].parse::<f64>().ok()).sum();
            assert!(
                (sum - number(&total, figure)).abs() < 0.005,
                "{title} of {table} in {period}: {total}\n{csv}"
            );
        }
    }
}

#[track_caller]
fn check_sum(name: &str, parts: &[Json], total: &Json, figures: &[&str]) {
    for figure in figures {
        let sum: f64 = parts.iter().map(|part| number(part, figure)).sum();
        let expected = number(total, figure);
        assert!(
            (sum - expected).abs() < 1e-6,
            "{figure} of {name}: the parts have {sum}, the total {expected}"
        );
    }
}

fn get(tenant: &Tenant, path: &str) -> Json {
    tenant.client().get(path).ok()
}

fn period(from: Day, to: Day) -> String {
    format!("from={from}&to={to}")
}

fn rows(list: &Json) -> &[Json] {
    list.as_array().unwrap()
}

fn number(row: &Json, figure: &str) -> f64 {
    row.pointer(figure).and_then(Json::as_f64).unwrap_or(0.0)
}
