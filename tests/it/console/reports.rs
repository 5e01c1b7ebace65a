//! Home, reports and experiments, on a node whose clock the test sets: February 2031 has a known effect, and March has none.

use super::browser::Browser;
use crate::harness::Client;
use crate::harness::wait::until;
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::time::Duration;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
events: [{type: topped-up, data: {x: number}}, {type: left, data: {x: number}}, {type: surveyed, data: {x: number}}]
outcomes:
  - {id: top-up, on: topped-up, amount: data.x, worth: data.x / 2.0}
  - {id: leaving, on: left, better: less, worth: "-50"}
  - {id: nps, on: surveyed, amount: data.x, score: nps}
holdouts: [{id: universal, share: 0.3, salt: u}]
audiences: [{id: young, title: Young, match: t.age < 30}]
segments: [{id: young, match: "in_audience('young')"}]
channels: {app: {kind: inbound}}
offers:
  - {id: pack, title: "=Pack <b>", cost: 2, value: {clv: "100"}, content: {app: {title: Pack, body: Plain}}}
experiments:
  - id: wording
    salt: w
    kpi: accepted
    arms: [{id: plain, share: 0.5}, {id: warm, share: 0.5, content: {pack: {app: {body: Warm}}}}]
explore: {start: 0, steady: 0, ramp: 1d}
learning: {enabled: false}
"#;

struct ReportFixture {
    client: Client,
    /// February's figures, from what the test did.
    net_value: f64,
    churn_avoided: f64,
    accepted: u32,
    _cluster: TestCluster,
    _site: Site,
}

impl ReportFixture {
    /// In February everybody who gets the warm text accepts and tops up by 60, and every fourth of the control group leaves.
    /// In March every fourth customer of both groups tops up.
    fn start() -> ReportFixture {
        let options = NodeOptions { shard_count: 4, ..test_options() };
        let now = Timestamp::parse("2031-02-10T12:00:00Z").expect("a time");
        let site = Site::new(now, options).with_playbook(PLAYBOOK);
        let cluster = site.start(1);
        let client = Client::new(&format!("http://{}", cluster.nodes[0].address()));
        until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
        let event = |customer: &str, kind: &str, x: u32| {
            assert_eq!(client.send_event(&event_of(customer, kind, x)).accepted, 1);
        };
        let mut treated = 0_u32;
        let mut control = 0_u32;
        let mut accepted = 0_u32;
        let mut left = 0_u32;
        let mut march_buyers = Vec::new();
        for number in 0..90 {
            let customer = format!("c-{number}");
            client.grant(&customer);
            client.tag(&customer, &json!({"age": 20 + number % 20})).ok();
            let decision = client.decide(&customer, &json!({"channel": "app"})).ok();
            match decision["items"][0]["content"]["body"].as_str() {
                None => {
                    control += 1;
                    if control.is_multiple_of(4) {
                        left += 1;
                        event(&customer, "left", 0);
                    }
                }
                Some("Warm") => {
                    (treated, accepted) = (treated + 1, accepted + 1);
                    let id = &decision["decision_id"];
                    client
                        .respond(
                            &customer,
                            &json!({"decision_id": id, "offer": "pack", "response": "accepted"}),
                        )
                        .ok();
                    event(&customer, "topped-up", 60);
                }
                Some(_) => treated += 1,
            }
            let place = if decision["items"][0].is_null() { control } else { treated };
            march_buyers.extend(place.is_multiple_of(4).then_some(customer));
        }
        for (number, answer) in [10, 10, 9, 2].into_iter().enumerate() {
            event(&format!("c-{number}"), "surveyed", answer);
        }
        let stop = json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}]);
        client.json("PUT", "/v1/customers/c-5/consents", &stop).ok();
        site.clock.advance(Duration::from_secs(30 * 86_400));
        march_buyers.iter().for_each(|customer| event(customer, "topped-up", 20));
        until("March is counted", || {
            let march = client.get("/v1/overview").ok();
            (march["current"]["activity"]["outcomes"]["top-up"]["events"] == march_buyers.len()).then_some(())
        });
        let churn_avoided = f64::from(left * treated) / f64::from(control);
        let net_value = f64::from(accepted) * (30.0 - 2.0) + churn_avoided * 50.0;
        ReportFixture { client, net_value, churn_avoided, accepted, _cluster: cluster, _site: site }
    }

    fn page(&self, path: &str) -> String {
        let reply = self.client.get(&format!("/console{path}"));
        assert_eq!(reply.status, 200, "{path}: {reply}");
        String::from_utf8_lossy(&reply.body).replace('\u{a0}', " ")
    }
}

fn event_of(customer: &str, kind: &str, x: u32) -> Json {
    json!({"specversion": "1.0", "id": format!("{kind}-{x}"), "source": "/test", "type": kind, "subject": customer, "data": {"x": x}})
}

/// The numbers in the line of a CSV file that starts with these words.
fn numbers(csv: &str, start: &str) -> Vec<f64> {
    let line = csv.lines().find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{start} in {csv}"));
    line.split(',').filter_map(|cell| cell.parse().ok()).collect()
}

#[track_caller]
fn assert_near(found: f64, expected: impl Into<Option<f64>>) {
    let expected = expected.into().expect("a number");
    assert!((found - expected).abs() < 0.006, "{found} for {expected}");
}

#[test]
fn a_director_finds_what_the_programme_earned_last_month_and_exports_it() {
    tests::needs!("browser");
    let site = ReportFixture::start();
    let browser = Browser::start(site.client.server());
    browser.open("/console");
    browser.go("Home");
    browser.see("may be chance");
    browser.screenshot("home-undecided");
    browser.press("Last month");
    browser.see("February 2031");
    browser.see("more than they would have without it");
    let whole = site.net_value.round() as u64;
    browser.see(&format!("{},{:03}", whole / 1_000, whole % 1_000));
    browser.check_page("home");

    let csv = browser.download("Export CSV");
    let overview: Json = site.client.get("/v1/overview?period=2031-02").ok();
    let programme = &overview["current"]["programme"];
    for (start, field, expected) in [
        ("Net incremental value (EUR)", "net_value", site.net_value),
        ("Churn avoided", "churn_avoided", site.churn_avoided),
    ] {
        let exported = numbers(&csv, start);
        assert_near(exported[0], expected);
        for (place, end) in ["/total", "/verdict_interval/0", "/verdict_interval/1"].into_iter().enumerate() {
            assert_near(exported[place], programme[field].pointer(end).and_then(Json::as_f64));
        }
    }
    assert_eq!(numbers(&csv, "Cost (EUR)"), [f64::from(site.accepted * 2), 0.0]);
    assert_eq!(numbers(&csv, "Opt-outs"), [1.0, 0.0]);

    browser.go("Offers");
    browser.press("=Pack <b>");
    browser.see("Goal: accepted");
    browser.press("Full report");
    browser.see("Customers count on the day on which it first reached them");
    let shown = browser.text();
    assert!(!shown.contains("Better") && !shown.contains("Net incremental value"), "{shown}");
    browser.screenshot("report-folded");
    browser.press("Compared with a shared control group");
    browser.see("also lacks other marketing");
    browser.check_page("report");
    for (page, name) in [
        ("offers", "offers-with-figures"),
        ("offers/id/pack", "offer-with-figures"),
        ("reports", "programme"),
        ("reports/audiences", "audience-report"),
        ("reports/learning", "learning"),
    ] {
        browser.open(&format!("/console/{page}?period=last-month"));
        browser.check_page(name);
    }
}

#[test]
#[ignore = "long"]
fn a_marketer_tests_texts_reads_the_result_and_keeps_the_winner() {
    tests::needs!("browser");
    let site = ReportFixture::start();
    let browser = Browser::start(site.client.server());
    browser.open("/console/experiments");
    browser.press("Wording");
    browser.press("Stop");
    browser.press("Publish");
    browser.see("Stopped");

    browser.go("Offers");
    browser.press("=Pack <b>");
    browser.press("Add variant");
    browser.fill("Name", "Shorter text");
    browser.fill("Body", "Short {{ t.aeg }}");
    browser.press("Add variant");
    browser.fill_in("Variant 2", "Body", "<script>Pushy");
    browser.choose("Guardrails", "Leaving");
    browser.choose("Stop automatically", "Never");
    browser.press("Review");
    browser.see("aeg");
    browser.check_page("experiment-new");
    browser.fill_in("Variant 1", "Body", "Short");
    browser.press("Review");
    browser.press("Publish");
    browser.see("Too early to tell");

    // Both variants are always accepted, but the pushy one drives everybody away.
    let visit = |customer: &str| {
        site.client.grant(customer);
        site.client.decide(customer, &json!({"channel": "app"})).ok()
    };
    let mut left = 0;
    for customer in (100..280).map(|number| format!("c-{number}")) {
        let decision = visit(&customer);
        let Some(body @ ("Short" | "<script>Pushy")) = decision["items"][0]["content"]["body"].as_str()
        else {
            continue;
        };
        let response =
            json!({"decision_id": decision["decision_id"], "offer": "pack", "response": "accepted"});
        site.client.respond(&customer, &response).ok();
        if body != "Short" {
            left += site.client.send_event(&event_of(&customer, "left", 0)).accepted;
        }
    }
    until("all are counted", || {
        let report = site.client.get("/v1/reports/experiment/shorter-text").ok();
        (report["groups"][2]["outcomes"]["leaving"]["count"] == left).then_some(())
    });
    browser.go("Experiments");
    browser.press("Shorter text");
    browser.see("Variant 1 is better");
    browser.see("Harmed Leaving: +100.0 pp in Variant 2");
    browser.check_page("experiment");
    browser.press("Use the winner");
    browser.press("Publish");
    browser.see("Now the offer's text");
    assert!(!browser.text().contains("Use the winner"));
    let mut contents =
        Vec::from_iter((300..320).map(|number| visit(&format!("c-{number}"))["items"][0]["content"].clone()));
    contents.retain(|content| !content.is_null());
    contents.dedup();
    assert_eq!(contents, [json!({"title": "Pack", "body": "Short"})]);
}

#[test]
fn report_pages_agree_with_the_api_and_keep_their_old_addresses() {
    let site = ReportFixture::start();
    let wording = site.client.get("/v1/reports/experiment/wording").ok();
    assert_eq!(wording["groups"][1]["responses"]["accepted"]["verdict"], "better");
    for path in ["/experiments", "/experiments/id/wording"] {
        let page = site.page(path);
        assert!(page.contains("Warm is better") && !page.contains("Too early"), "{page}");
    }

    assert!(site.page("/experiments/new").contains("Which text to test"));
    assert!(site.page("/experiments/new?from=wording").contains("Warm</textarea>"));
    assert_eq!(site.client.get("/console/experiments/new?offer=nothing&channel=app").status, 422);

    // Four answers with a score of 50; money for an outcome of any name.
    let outcomes = site.page("/reports?period=last-month&csv=outcomes");
    assert_eq!(numbers(&outcomes, "NPS"), [4.0, 50.0]);
    assert_eq!(numbers(&outcomes, "Top up"), [1, 60, 30].map(|each| f64::from(site.accepted * each)));
    let march = site.page("/home?period=this-month");
    assert!(march.contains("Too early to tell") && !march.contains("more than they would have"), "{march}");

    let net_values = numbers(&site.page("/home?period=this-month&csv=summary"), "Net incremental value");
    assert_near(net_values[3], site.net_value);

    let offers = site.page("/offers?period=last-month");
    assert!(offers.contains("=Pack &lt;b&gt;") && !offers.contains("<b>"), "{offers}");
    assert!(site.page("/offers?period=last-month&csv=offers").contains("\n'=Pack <b>,"));
    let young =
        &site.client.get("/v1/reports/experiment/universal?from=2031-02-01&to=2031-02-28").ok()["segments"];
    let audiences = numbers(&site.page("/reports/audiences?period=last-month&csv=audiences"), "Young");
    assert_near(audiences[3], young["young"][0]["net_value"]["total"].as_f64());
    assert!(
        site.page("/reports?period=last-month&segment=young").contains("Young against the control group")
    );

    let programme = site.page("/reports?period=last-month");
    let total =
        programme.split_once("<tfoot>").expect("a total").1.split_once("</tfoot>").expect("its end").0;
    assert!(total.contains(&format!("EUR {}", site.accepted * 2)), "{total}");
    let days = site.page("/reports?period=last-month&csv=days");
    assert_eq!(days.lines().count(), 1 + 28, "{days}");
    assert!(site.page("/reports?from=2031-02-20&to=2031-02-01").contains("swap them"));
    let week = site.page("/reports/offers/id/pack?period=last-week");
    assert!(week.contains(r#"aria-current="true">Last week"#), "{week}");

    for page in ["reports", "offers", "journeys", "reports/audiences", "reports/offers/id/pack"] {
        site.page(&format!("/{page}?from=9999-12-31&to=0000-01-01"));
    }
    assert!(site.page("/reports?from=yesterday").contains("such as 2026-01-31"));
    assert_eq!(site.client.get("/console/reports/offers/id/nothing").status, 404);
}
