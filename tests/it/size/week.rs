//! The steps of the week from Monday, 27 January 2031, and the messages that each must cause.

use super::deployment::Deployment;
use super::recharges;
use crate::harness::{Client, command, wait_until};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::ops::Range;

type Step = (&'static str, fn(&mut Week));

pub const STEPS: [Step; 17] = [
    ("first import", Week::load_customers),
    ("purchases and training", Week::learn),
    ("nightly import", Week::import_contracts),
    ("daily notices", Week::send_notices),
    ("bill run", Week::run_bills),
    ("campaign with a killed node", Week::run_first_campaign),
    ("catalogue refresh", Week::refresh_catalogue),
    ("merges", Week::merge),
    ("backup", |week| week.nodes.back_up()),
    ("opt-outs and erasures", Week::erase),
    ("restore", Week::restore),
    ("campaign to a list", Week::run_second_campaign),
    ("end of the month", Week::end_month),
    ("history of recharges", Week::import_recharges),
    ("timers of the journeys", Week::follow_up),
    ("round of the life cycle", Week::notice_lapses),
    ("prediction", Week::predict_lapses),
];

/// The beginnings of the recipes' texts.
const NOTICE: &str = "Your minimum term ends";
const RENEWAL: &str = "Thank you for being with us";
const FIRST_REMINDER: &str = "A friendly reminder";
const SECOND_REMINDER: &str = "We have not received";
const DATA_OFFER: &str = "This week for you: 10 GB";
const MINUTES_OFFER: &str = "This week for you: 300 minutes";
const DATA_WARNING: &str = "You have used 80%";
const WIN_BACK: &str = "Come back";

/// The history ends before 1 February, and the last file before 3 February.
const HISTORY_DAYS: usize = 31;
const ALL_DAYS: usize = 33;
const REFRESHED_FIRST_PRODUCT: usize = 200;

/// Customers of one taste buy from the same ten products.
const TASTES: usize = 20;
const CONCURRENT_CALLS: usize = 64;

pub struct Week {
    nodes: Deployment,
    customers: usize,
    /// Who will be erased.
    leaving: Range<usize>,
    erased: Range<usize>,
    opted_out: BTreeSet<usize>,
    /// The messages that the current step must cause.
    expected: Vec<(String, &'static str)>,
    contact_ids: BTreeSet<String>,
}

fn id(number: usize) -> String {
    format!("c{number}")
}

fn has_consented(number: usize) -> bool {
    number % 7 != 3
}

fn is_postpaid(number: usize) -> bool {
    number % 10 < 5
}

fn has_ending_contract(number: usize) -> bool {
    number % 10 == 1
}

fn has_overdue_bill(number: usize) -> bool {
    [2, 3].contains(&(number % 10))
}

fn never_pays(number: usize) -> bool {
    number % 10 == 2
}

fn consent(number: usize, purpose: &str, state: &str) -> Json {
    json!({"customer": id(number), "purpose": purpose, "channel": "any", "state": state})
}

impl Week {
    pub fn start(customers: usize, erasures: usize) -> Week {
        Week {
            nodes: Deployment::start("2031-01-27T12:00:00Z"),
            customers,
            leaving: customers - erasures..customers,
            erased: 0..0,
            opted_out: BTreeSet::new(),
            expected: Vec::new(),
            contact_ids: BTreeSet::new(),
        }
    }

    pub fn stop(mut self) {
        self.nodes.stop_nodes();
    }

    /// A message may be repeated under its key, as after a kill.
    pub fn check_messages(&mut self, step: &str) {
        self.nodes.finish_work();
        let texts = BTreeSet::from_iter(self.expected.iter().map(|(_, text)| *text));
        let mut missing = BTreeSet::from_iter(self.expected.drain(..));

        for message in self.nodes.take_messages() {
            let customer = message["customer"].as_str().unwrap().to_owned();
            if self.contact_ids.insert(format!("{customer} {}", message["contact_id"])) {
                let text = texts
                    .iter()
                    .find(|text| message["content"]["text"].as_str().unwrap().starts_with(**text));
                assert!(
                    text.is_some_and(|text| missing.remove(&(customer, *text))),
                    "{step}: unexpected {message}"
                );
            }
        }
        assert!(missing.is_empty(), "{step}: {} are missing, such as {:?}", missing.len(), missing.first());
    }

    fn load_customers(&mut self) {
        self.import_tags(|number| {
            let contract = if is_postpaid(number) { "postpaid" } else { "prepaid" };
            json!({"phone": format!("+491705{number:06}"), "contract": contract, "data_allowance_mb": 1_000})
        });
        for purpose in ["marketing", "profiling"] {
            self.nodes.import(
                "consents",
                self.select(has_consented).map(|number| consent(number, purpose, "granted")),
            );
        }
    }

    fn learn(&mut self) {
        let purchases = self.select(|number| number % 3 == 1).flat_map(|number| {
            (1..=3).map(move |month| {
                let product = 500 + number % TASTES * 10 + (number / TASTES + month) % 10;
                json!({"customer": id(number), "product": format!("p{product}"), "at": format!("2030-0{month}-{:02}T12:00:00Z", 1 + number % 28)})
            })
        });
        self.nodes.import("purchases", purchases);
        self.nodes.run_command(&["learning", "history"]);
    }

    fn import_contracts(&mut self) {
        self.nodes.advance_to("2031-01-28T01:00:00Z");
        // Those that end soon come within 40 days after the import, and before the daily round.
        self.import_tags(|number| {
            let end =
                if has_ending_contract(number) { "2031-03-09T05:00:00Z" } else { "2032-01-01T00:00:00Z" };
            json!({"contract_ends_at": end, "nps": number % 11})
        });
    }

    fn send_notices(&mut self) {
        self.pass_daily_round("2031-01-28");
        self.expect(NOTICE, has_ending_contract);
    }

    fn run_bills(&mut self) {
        self.send_events(
            "bill.overdue",
            "b",
            &json!({"bill": "b1", "amount": 9, "due_at": "2031-01-28T08:30:00Z"}),
            has_overdue_bill,
        );
        self.pass_daily_round("2031-01-29");
        self.expect(FIRST_REMINDER, has_overdue_bill);
    }

    fn run_first_campaign(&mut self) {
        self.start_campaign("data-10-gb", "t.contract == 'postpaid'");
        self.nodes.wait_for("/v1/campaigns/data-10-gb", |run| run["counts"]["delivered"].as_u64() > Some(0));
        self.nodes.kill_and_restart(2);
        self.nodes.wait_for("/v1/campaigns/data-10-gb", |run| run["state"] == "ended");

        self.nodes.finish_work();
        self.nodes.advance_to("2031-01-29T10:00:00Z");
        self.expect(DATA_OFFER, |number| {
            is_postpaid(number) && has_consented(number) && !has_overdue_bill(number)
        });
    }

    /// A tenth of the products end, as many are new, and all change their price.
    fn refresh_catalogue(&mut self) {
        self.nodes.publish(REFRESHED_FIRST_PRODUCT);
        self.nodes.finish_work();

        let client = self.nodes.client();
        for number in
            self.select(|number| number % 99 == 1 && has_consented(number) && !has_overdue_bill(number))
        {
            let decision =
                client.decide(&id(number), &json!({"channel": "web", "direction": "inbound"})).ok();
            let offers =
                decision["items"].as_array().unwrap().iter().filter_map(|item| item["offer"].as_str());
            let products =
                Vec::from_iter(offers.filter_map(|offer| offer.strip_prefix('p')?.parse::<usize>().ok()));

            let is_to_taste = |product: &usize| product / 10 == 50 + number % TASTES;
            assert!(
                products.iter().all(|product| *product >= REFRESHED_FIRST_PRODUCT)
                    && products.iter().any(is_to_taste),
                "c{number}: {products:?}"
            );
        }
    }

    /// Every second duplicate has opted out, which its survivor inherits.
    fn merge(&mut self) {
        let survivors = 0..self.leaving.len();
        self.opted_out.extend(survivors.clone().step_by(2));
        let records = survivors.clone().map(|number| {
            let purpose = if self.opted_out.contains(&number) { "marketing" } else { "location" };
            consent(self.customers + number, purpose, "withdrawn")
        });
        self.nodes.import("consents", records);

        let customers = self.customers;
        self.call_concurrently(survivors, |client, number| {
            let body = json!({"from": id(customers + number), "merge_id": format!("m{number}")});
            client.json("POST", &format!("/v1/customers/c{number}/merge"), &body).ok();
        });
        self.send_events("bill.paid", "p", &json!({"bill": "b1", "still_overdue": 0}), |number| {
            has_overdue_bill(number) && !never_pays(number)
        });
    }

    fn erase(&mut self) {
        self.nodes.advance_to("2031-01-29T15:00:00Z");
        let objectors = Vec::from_iter(self.select(|number| number % 53 == 1));
        self.nodes
            .import("consents", objectors.iter().map(|number| consent(*number, "marketing", "withdrawn")));
        self.opted_out.extend(objectors);

        self.erased = self.leaving.clone();
        self.call_concurrently(self.leaving.clone(), |client, number| {
            client.send("DELETE", &format!("/v1/customers/c{number}"), &[], b"").ok();
        });
        self.check_erased();
    }

    fn restore(&mut self) {
        self.nodes.restore("2031-01-29T12:00:00Z");
        self.check_erased();
    }

    fn run_second_campaign(&mut self) {
        self.pass_daily_round("2031-01-30");
        let is_listed = |number: usize| [2, 3, 6].contains(&(number % 10));
        for ids in Vec::from_iter(self.select(is_listed).map(id)).chunks(1_000) {
            self.nodes.client().json("POST", "/v1/audiences/price-rise", &json!({"add": ids})).ok();
        }

        self.start_campaign("minutes-300", "in_audience('price-rise')");
        self.nodes.wait_for("/v1/campaigns/minutes-300", |run| run["state"] == "ended");
        self.expect_marketing(MINUTES_OFFER, is_listed);
    }

    /// January's usage does not count in February.
    fn end_month(&mut self) {
        self.pass_daily_round("2031-01-31");
        self.send_events("data.used", "u1", &json!({"mb": 450}), |number| number % 10 == 8);
        self.pass_daily_round("2031-02-01");
        self.send_events("data.used", "u2", &json!({"mb": 450}), |number| number % 10 >= 8);
        self.send_events("data.used", "u3", &json!({"mb": 450}), |number| number % 10 == 9);
        self.expect(DATA_WARNING, |number| number % 10 == 9);
    }

    /// The command is killed once it has applied something, and repeated.
    fn import_recharges(&mut self) {
        let files = [0..15, 15..HISTORY_DAYS].map(|days| self.write_recharges(&days));
        let args = ["import", "events", &files[0], &files[1], "--history"];
        let client = self.nodes.client();

        let mut interrupted = command().args(args).args(["--server", client.server()]).spawn().unwrap();
        wait_until("the import has begun", || {
            let mut witnesses = self.select(|number| !is_postpaid(number)).take(20);
            witnesses.any(|number| client.value(&id(number), "recharged_total").is_number())
        });
        interrupted.kill().unwrap();
        interrupted.wait().unwrap();
        self.nodes.run_command(&args);

        self.check_prepaid("recharged_total,recharges_7d", |number, tags| {
            let shown =
                ["recharged_total", "recharges_7d"].map(|tag| tags[tag].as_f64().map(|value| value as usize));
            shown
                == [recharges::total(number, HISTORY_DAYS), recharges::count_in_week(number, HISTORY_DAYS)]
                    .map(Some)
        });
    }

    /// The round of this morning misses a file, and makes no win-back of those whom the history shows to be dormant.
    fn follow_up(&mut self) {
        self.pass_daily_round("2031-02-02");
        self.nodes.advance_to("2031-02-02T12:00:00Z");
        self.expect(SECOND_REMINDER, never_pays);
        self.expect_marketing(RENEWAL, has_ending_contract);
    }

    fn notice_lapses(&mut self) {
        self.check_stages(HISTORY_DAYS);
        self.nodes.advance_to("2031-02-03T01:00:00Z");
        self.nodes.run_command(&["import", "events", &self.write_recharges(&(HISTORY_DAYS..ALL_DAYS))]);
        self.pass_daily_round("2031-02-03");
        self.nodes.finish_work();
        let dormant = self.check_stages(ALL_DAYS);

        let lapses = |number| {
            !is_postpaid(number)
                && recharges::is_dormant(number, ALL_DAYS)
                && !recharges::is_dormant(number, HISTORY_DAYS)
        };
        let report = self.nodes.client().get("/v1/stages").ok();
        let flow = json!({"from": "active", "to": "dormant", "moves": self.select(lapses).count()});
        let stock = json!([self.select(|_| true).count() - dormant, dormant]);
        assert_eq!(
            (&report["flows"], &report["months"][1]["customers"]),
            (&json!([flow]), &stock),
            "{report}"
        );
        self.expect_marketing(WIN_BACK, lapses);
    }

    /// A customer who has visibly stopped is certain to lapse, and few of those who recharged yesterday do.
    fn predict_lapses(&mut self) {
        self.nodes.learn_prediction(&self.write_recharges(&(0..ALL_DAYS)));
        self.nodes.publish(REFRESHED_FIRST_PRODUCT);

        self.check_prepaid("lapse_risk", |number, tags| {
            let risk = tags["lapse_risk"].as_f64();
            if recharges::is_dormant(number, ALL_DAYS) {
                risk.is_none()
            } else if recharges::has_visibly_stopped(number, ALL_DAYS) {
                risk > Some(0.8)
            } else {
                risk.is_some_and(|risk| risk < 0.2 || recharges::is_silent_for(1, number, ALL_DAYS))
            }
        });
    }

    /// Returns the number of those who are dormant at the start of this day.
    fn check_stages(&self, day: usize) -> usize {
        self.check_prepaid("stage", |number, tags| {
            (tags["stage"] == "dormant") == recharges::is_dormant(number, day)
        });
        self.select(|number| !is_postpaid(number) && recharges::is_dormant(number, day)).count()
    }

    fn check_prepaid(&self, tags: &str, is_right: impl Fn(usize, &Json) -> bool) {
        let exported = self.nodes.export_tags(tags);
        let prepaid =
            self.select(|number| !is_postpaid(number)).map(|number| (number, &exported[&id(number)]));
        let wrong = Vec::from_iter(prepaid.filter(|(number, tags)| !is_right(*number, tags)));
        assert!(wrong.is_empty(), "{} have a wrong {tags}, such as {:?}", wrong.len(), wrong.first());
    }

    fn write_recharges(&self, days: &Range<usize>) -> String {
        let table = recharges::table(self.select(|number| !is_postpaid(number)), days);
        self.nodes.write_file(&format!("recharges-{}-{}.csv", days.start, days.end), &table)
    }

    fn check_erased(&self) {
        self.nodes.finish_work();
        let ids = BTreeSet::from_iter(self.erased.clone().map(id));
        for name in ["sms.ndjson", "journal.ndjson"] {
            assert_eq!(
                self.nodes.read_file(name).split('"').find(|text| ids.contains(*text)),
                None,
                "{name}"
            );
        }

        let client = self.nodes.client();
        let count = client.json("POST", "/v1/counts", &json!({})).ok();
        self.nodes.finish_work();
        let count = client.get(&format!("/v1/counts/{}", count["job"]["id"].as_str().unwrap())).ok();
        assert_eq!(count["count"], self.customers - ids.len());
    }

    fn select(&self, rule: impl Fn(usize) -> bool) -> impl Iterator<Item = usize> {
        (0..self.customers).filter(move |number| rule(*number) && !self.erased.contains(number))
    }

    fn expect(&mut self, text: &'static str, rule: impl Fn(usize) -> bool) {
        let messages = Vec::from_iter(self.select(rule).map(|number| (id(number), text)));
        self.expected.extend(messages);
    }

    fn expect_marketing(&mut self, text: &'static str, rule: impl Fn(usize) -> bool) {
        let opted_out = self.opted_out.clone();
        self.expect(text, |number| {
            rule(number) && has_consented(number) && !never_pays(number) && !opted_out.contains(&number)
        });
    }

    fn import_tags(&self, tags: impl Fn(usize) -> Json) {
        self.nodes.import(
            "tags",
            self.select(|_| true)
                .map(|number| json!({"customer": id(number), "source": "crm", "set": tags(number)})),
        );
    }

    fn send_events(&self, kind: &str, event: &str, data: &Json, rule: impl Fn(usize) -> bool) {
        let events = self.select(rule).map(|number| {
            json!({"specversion": "1.0", "id": event, "source": "/test", "type": kind, "subject": id(number), "data": data})
        });
        self.nodes.import("events", events);
    }

    fn pass_daily_round(&self, day: &str) {
        self.nodes.advance_to(&format!("{day}T09:00:00Z"));
        self.nodes.wait_for(&format!("/v1/jobs/daily:{day}:1000"), |scan| scan["state"] == "complete");
    }

    /// The run is named after its offer.
    fn start_campaign(&self, offer: &str, segment: &str) {
        let run =
            json!({"run": offer, "offers": [offer], "channel": "sms", "segment": segment, "rate": 10_000});
        self.nodes.client().json("POST", "/v1/campaigns", &run).ok();
    }

    fn call_concurrently(&self, numbers: Range<usize>, call: impl Fn(&Client, usize) + Sync) {
        let call = &call;
        std::thread::scope(|scope| {
            for offset in 0..CONCURRENT_CALLS {
                let client = self.nodes.client();
                let share = numbers.clone().skip(offset).step_by(CONCURRENT_CALLS);
                scope.spawn(move || share.for_each(|number| call(&client, number)));
            }
        });
    }
}
