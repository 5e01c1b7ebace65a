//! Each test plants a cause that halves an offer's 200 sales a week. The fall must be flagged, and the cause named first.

use crate::fixture::{Setup, empty_site};
use crate::{Json, json};
use node::NodeOptions;
use node::harness::test_options;
use playbook::base::splitmix::SplitMix64;
use std::time::Duration;
use tests::harness::{Gateway, GatewayResponse, until};

const TOKEN: &str = "a-token-of-the-administrator-0123456789";
const CUSTOMERS: u64 = 400;
const VISITS: u64 = 60;
/// Every second customer is 20, and the others are 60. Only the young can get the rival.
const PLAYBOOK: &str = "
tags: [{id: age, type: int}, {id: usage, type: int, max_age: 12h}, {id: income, type: int, private: true}]
purposes: {profiling: {default_basis: legitimate_interest}}
explore: {start: 0, steady: 0, ramp: 1d}
offers:
  - {id: pass, title: Day pass, price: 10, value: {clv: 10}, prior: {default: 0.5}, purpose: service, answer_within: 1h}
  - {id: rival, title: Rival, value: {clv: 15}, prior: {default: 0.1}, purpose: service, answer_within: 1h, rules: {eligible: 't.age < 40'}}
";

struct Shop {
    setup: Setup,
    playbook: String,
    rng: SplitMix64,
    chat: Gateway,
    _token_file: tempfile::NamedTempFile,
}

impl Shop {
    /// `edits` replace parts of the playbook.
    fn open(edits: &[(&str, &str)]) -> Shop {
        let (chat, token_file) = (Gateway::new(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&token_file, TOKEN).unwrap();
        let options = NodeOptions {
            attention_webhook: Some(chat.url("chat")),
            admin_token_file: Some(token_file.path().to_owned()),
            ..test_options()
        };

        let playbook = edits.iter().fold(PLAYBOOK.to_owned(), |text, (old, new)| text.replacen(old, new, 1));
        let site = empty_site(options).with_playbook(&playbook);
        let cluster = site.start(1);
        let clients = vec![crate::RawClient(cluster.nodes[0].address())];
        let setup = Setup { cluster, clients, site };
        until("the node is ready", || (setup.client().get("/readyz").status == 200).then_some(()));

        let seed = std::env::var("RAPPORT_TEST_SEED").map_or(1, |seed| seed.parse().unwrap());
        let shop = Shop { setup, playbook, rng: SplitMix64::new(seed), chat, _token_file: token_file };
        (0..CUSTOMERS).for_each(|customer| {
            let age = 20 + 40 * (customer % 2);
            shop.tag(customer, &json!({"age": age, "income": age}));
        });
        shop
    }

    fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let kind = if path == "/v1/events" { "application/cloudevents+json" } else { "application/json" };
        let headers = [("content-type", kind), ("authorization", &*format!("Bearer {TOKEN}"))];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let reply = self.setup.client().send(method, path, &headers, body.as_bytes());
        assert!(reply.status < 300, "{path}: {}", reply.json());
        reply.json()
    }

    fn get(&self, path: &str) -> Json {
        self.call("GET", path, &Json::Null)
    }

    fn tag(&self, customer: u64, tags: &Json) {
        self.call(
            "PATCH",
            &format!("/v1/customers/c{customer}/tags"),
            &json!({"source": "crm", "set": tags}),
        );
    }

    /// Returns the playbook's id.
    fn publish(&mut self, old: &str, new: &str) -> Json {
        self.playbook = self.playbook.replacen(old, new, 1);
        self.setup.site.clock.advance(Duration::from_secs(1));
        let upload = json!({"files": [{"name": "all.yaml", "text": self.playbook}], "activate": true});
        self.call("POST", "/v1/playbooks", &upload)["id"].take()
    }

    /// Returns whether the customer has accepted the top offer.
    fn ask(&mut self, customer: u64, request: &Json, acceptance: f64) -> bool {
        let decision = self.call("POST", &format!("/v1/customers/c{customer}/decisions"), request);
        let offer = &decision["items"][0]["offer"];
        let accepts = !offer.is_null() && self.rng.random_bool(acceptance);
        if accepts {
            let response =
                json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
            self.call("POST", &format!("/v1/customers/c{customer}/responses"), &response);
        }
        accepts
    }

    fn visit(&mut self, customer: u64, acceptance: f64) -> bool {
        self.ask(customer, &json!({"channel": "app"}), acceptance)
    }

    /// A run of customers from a random one on, so that nobody comes twice a day.
    fn visitors(&mut self, count: u64) -> Vec<u64> {
        let first = self.rng.below(CUSTOMERS);
        (first..first + count).map(|customer| customer % CUSTOMERS).collect()
    }

    fn live(&mut self, days: usize, mut day: impl FnMut(&mut Shop)) {
        for _ in 0..days {
            day(self);
            self.setup.site.clock.advance(Duration::from_secs(86_400));
        }
    }

    fn trade(&mut self, days: usize, visits: u64, acceptance: f64) {
        self.live(days, |shop| {
            for customer in shop.visitors(visits) {
                shop.visit(customer, acceptance);
            }
        });
    }

    /// The first visit of a day proves that the day before is counted.
    fn attention(&mut self) -> Vec<Json> {
        self.visit(0, 0.0);
        (0..2).for_each(|_| self.setup.cluster.catch_up().unwrap());
        self.get("/v1/attention")["items"].as_array().unwrap().clone()
    }

    fn diagnose(&self, question: &Json) -> Json {
        let started = self.call("POST", "/v1/diagnoses", question);
        let path = format!("/v1/diagnoses/{}", started["diagnosis"].as_str().unwrap());
        let mut answer = until("the diagnosis ends", || {
            Some(self.get(&path)).filter(|answer| answer["state"] != "running")
        });
        assert_eq!(answer["state"], "done", "{answer}");
        answer["report"].take()
    }

    /// Follows the item that needs attention, and checks the first cause's fields and size.
    fn expect(&mut self, expected: &Json) -> Json {
        let items = self.attention();
        let item =
            items.iter().find(|item| item["id"] == "pass" && item["reason"] == "fell").expect("a fall");
        let report =
            self.diagnose(&json!({"offer": "pass", "from": item["fall"]["from"], "to": item["fall"]["to"]}));

        let cause = &report["causes"][0];
        assert!(
            expected.as_object().unwrap().iter().all(|(field, value)| cause[field] == *value),
            "{report:#}"
        );
        assert!(
            (55..=160).contains(&cause["sales"]["count"].as_u64().unwrap()),
            "about 105 are lost: {report:#}"
        );
        assert!(report["summary"].as_str().unwrap().ends_with(cause["text"].as_str().unwrap()));
        report
    }
}

mod slow {
    use super::*;

    fn after_four_weeks(edits: &[(&str, &str)]) -> Shop {
        let mut shop = Shop::open(edits);
        shop.trade(28, VISITS, 0.5);
        shop
    }

    #[test]
    fn a_rivals_boost_is_named_with_its_author_and_posted_until_the_chat_takes_it() {
        let mut shop = after_four_weeks(&[]);
        let id = shop.publish("title: Rival,", "title: Rival, lever: 500,");
        shop.chat.set_response(GatewayResponse::Status(500));
        shop.trade(7, VISITS, 0.5);

        shop.visit(0, 0.0);
        let refused = until("the fall is posted", || {
            // The job fails while the chat does.
            let _ = shop.setup.cluster.catch_up_within(Duration::from_secs(5));
            shop.chat.received().pop()
        });
        shop.chat.set_response(GatewayResponse::Status(200));
        shop.setup.restart(0);
        until("the node is ready", || (shop.setup.client().get("/readyz").status == 200).then_some(()));

        let report = shop.expect(&json!({"kind": "publication", "subject": id, "winner": "rival"}));
        assert!(report["causes"][0]["by"].is_string(), "{report:#}");
        let posts = shop.chat.received();
        assert!(
            posts.len() > 1 && posts.iter().all(|post| post.body["id"] == refused.body["id"]),
            "{posts:?}"
        );
        assert!(refused.body["text"].as_str().unwrap().contains("offer “Day pass”: "), "{refused:?}");

        shop.attention();
        assert_eq!(shop.chat.received().len(), posts.len());

        shop.publish("tags: [", "tags: [{id: unrelated, type: int}, ");
        assert_eq!(shop.attention()[0]["action"], Json::Null);
        shop.publish("lever: 500,", "");
        let action = shop.attention()[0]["action"].take();
        assert!(action.as_str().is_some_and(|action| action.ends_with("(offers: rival)")), "{action}");
    }

    #[test]
    fn a_tightened_rule_is_named() {
        let mut shop = after_four_weeks(&[]);
        let id = shop.publish("price: 10,", "price: 10, rules: {eligible: 't.age >= 40'},");
        shop.trade(7, VISITS, 0.5);
        shop.expect(
            &json!({"kind": "publication", "subject": id, "stage": "eligible", "rule": "t.age >= 40"}),
        );
    }

    #[test]
    fn a_harmful_edit_is_told_from_harmless_ones_and_its_private_rule_is_not_shown() {
        let mut shop = after_four_weeks(&[]);
        shop.publish("Day pass", "The day pass");
        let id = shop.publish("price: 10,", "price: 10, rules: {suitable: 't.income > 41'},");
        shop.publish("price: 10,", "price: 11,");
        shop.publish("title: Rival", "title: The rival");
        shop.trade(7, VISITS, 0.5);

        let report =
            shop.expect(&json!({"kind": "publication", "subject": id, "code": "not_suitable", "rule": null}));
        assert!(!report.to_string().contains("income"), "{report:#}");
        assert_eq!(shop.get("/v1/kpis?of=offer:pass")["changes"].as_array().unwrap().len(), 3);
    }

    #[test]
    fn a_new_model_is_named() {
        let mut shop = after_four_weeks(&[]);
        shop.setup.cluster.catch_up().unwrap();
        for customer in (0..CUSTOMERS).step_by(2).take(60) {
            shop.ask(customer, &json!({"channel": "app", "offers": ["rival"]}), 1.0);
        }
        shop.setup.site.clock.advance(Duration::from_secs(2 * 3_600));
        shop.attention();
        shop.trade(7, VISITS, 0.5);
        shop.expect(&json!({"kind": "training", "winner": "rival"}));
    }

    #[test]
    fn a_tag_whose_feed_stopped_is_named() {
        let mut shop = Shop::open(&[("price: 10,", "price: 10, rules: {eligible: 't.usage > 0'},")]);
        for (days, step) in [(28, 1), (7, 2)] {
            shop.live(days, |shop| {
                for customer in shop.visitors(VISITS) {
                    if customer.is_multiple_of(step) {
                        shop.tag(customer, &json!({"usage": 1}));
                    }
                    shop.visit(customer, 0.5);
                }
            });
        }
        shop.expect(
            &json!({"kind": "withheld", "stage": "eligible", "code": "missing_tag", "rule": "t.usage"}),
        );
    }

    #[test]
    fn a_channels_halved_traffic_is_named() {
        let mut shop = after_four_weeks(&[]);
        shop.trade(7, VISITS / 2, 0.5);
        shop.expect(&json!({"kind": "fewer_requests", "subject": "app"}));
    }

    #[test]
    fn a_price_that_lowers_acceptance_is_named() {
        let mut shop = after_four_weeks(&[]);
        let id = shop.publish("price: 10,", "price: 14,");
        shop.trade(7, VISITS, 0.25);
        shop.expect(&json!({"kind": "lower_acceptance", "subject": id}));
    }

    #[test]
    fn an_audience_that_is_used_up_is_named() {
        let mut shop = Shop::open(&[("price: 10,", "price: 10, lasts: forever,")]);
        let (mut newcomers, mut owners) = (CUSTOMERS.., Vec::new());
        for (days, new) in [(28, VISITS), (7, VISITS / 2)] {
            shop.live(days, |shop| {
                for _ in 0..(VISITS + 10 - new).min(owners.len() as u64) {
                    let recent = shop.rng.below(owners.len().min(300) as u64) as usize;
                    shop.visit(owners[owners.len() - 1 - recent], 0.0);
                }
                owners.extend(
                    newcomers.by_ref().take(new as usize).filter(|customer| shop.visit(*customer, 0.5)),
                );
            });
        }
        shop.expect(&json!({"kind": "audience_used_up"}));
    }

    #[test]
    fn a_journey_that_has_used_up_its_audience_is_named() {
        let journey = "journeys: [{id: heavy, purpose: service, entry: {when: 't.usage > 0'}, steps: [{id: pass, offer: pass}]}]\noffers:";
        let mut shop = Shop::open(&[("price: 10,", "price: 10, journey_only: true,"), ("offers:", journey)]);
        let mut newcomers = CUSTOMERS..;
        for (days, new) in [(28, VISITS), (7, VISITS / 2)] {
            shop.live(days, |shop| {
                for customer in newcomers.by_ref().take(new as usize) {
                    shop.tag(customer, &json!({"usage": 1}));
                    shop.visit(customer, 0.5);
                }
            });
        }
        (CUSTOMERS..CUSTOMERS + 600).for_each(|customer| shop.tag(customer, &json!({"usage": 2})));
        shop.expect(&json!({"kind": "audience_used_up", "subject": "heavy"}));
    }

    #[test]
    fn an_offer_that_loses_against_its_own_control_group_needs_attention_until_it_ends() {
        let measurement = "events: [{type: left}]
outcomes: [{id: churn, on: left, better: less, worth: '-100'}]
holdouts: [{id: own, share: 0.5, salt: own, match: \"c.offer == 'pass'\"}]
offers:";
        let mut shop = Shop::open(&[
            ("purpose: service", "purpose: marketing"),
            ("purposes: {", "purposes: {marketing: {default_basis: legitimate_interest}, "),
            ("offers:", measurement),
        ]);
        let mut left = 0;
        for customer in (1..CUSTOMERS).step_by(2) {
            if shop.visit(customer, 1.0) && customer % 8 != 1 {
                let event = json!({"specversion": "1.0", "id": "1", "source": "/crm", "type": "left", "subject": format!("c{customer}")});
                shop.call("POST", "/v1/events", &event);
                left += 1;
            }
        }
        shop.live(1, |_| {});

        let items = shop.attention();
        assert_eq!(
            json!([items.len(), items[0]["reason"], items[0]["loss"]["amount"]]),
            json!([1, "worse", 100 * left])
        );
        let page = shop.setup.client().get("/console/offers/id/pass?attention=1").body;
        assert!(String::from_utf8_lossy(&page).contains("against its own control group"));

        let stop = json!({"scope": "offer", "id": "pass", "stop": true, "reason": "It loses money"});
        shop.call("POST", "/v1/holds", &stop);
        assert_eq!(shop.get("/v1/attention")["items"], json!([]));
        shop.call("DELETE", "/v1/holds/stop:pass", &Json::Null);
        assert_eq!(shop.attention().len(), 1);

        shop.publish("price: 10,", "price: 10, valid: {to: 2031-03-10},");
        assert_eq!(shop.attention(), [] as [Json; 0]);
    }

    /// Each Monday brings the sales of the week before. Returns the next customer.
    fn trade_with_weekly_files(shop: &mut Shop, weeks: usize, acceptance: f64, mut customer: u64) -> u64 {
        for _ in 0..weeks {
            let mut file = Vec::new();
            shop.live(7, |shop| {
                for _ in 0..VISITS {
                    customer += 1;
                    let path = format!("/v1/customers/c{customer}");
                    let decision = shop.call("POST", &format!("{path}/decisions"), &json!({"channel": "app"}));
                    let sale = json!({"decision_id": decision["decision_id"], "offer": "pass", "response": "accepted", "at": decision["at"]});
                    file.extend(shop.rng.random_bool(acceptance).then_some((path, sale)));
                }
            });
            for (path, sale) in file {
                assert_eq!(shop.call("POST", &format!("{path}/responses"), &sale)["applied"], true);
            }
        }
        customer
    }

    #[test]
    fn days_whose_sales_come_in_a_weekly_file_are_judged_once_it_has_arrived() {
        let mut shop = Shop::open(&[("answer_within: 1h", "answer_within: 10d")]);
        let customer = trade_with_weekly_files(&mut shop, 6, 0.5, CUSTOMERS);
        shop.trade(6, VISITS, 0.0);
        assert_eq!(shop.attention(), [] as [Json; 0]);
        let report = shop.diagnose(&json!({"offer": "pass"}));
        assert!(report["summary"].as_str().unwrap().ends_with("can't be judged yet."), "{report:#}");

        let headers = [("authorization", &*format!("Bearer {TOKEN}"))];
        let page = shop.setup.client().send("GET", "/console/offers/id/pass", &headers, b"").body;
        let page = String::from_utf8_lossy(&page);
        assert!(page.contains("are usually still to arrive") && !page.contains("accepted −2"), "{page}");

        // Those six days really had no sale, which shows when their file is past.
        trade_with_weekly_files(&mut shop, 1, 0.5, customer);
        shop.trade(1, VISITS, 0.0);
        assert_eq!(shop.attention()[0]["fall"]["metric"], "sales");
    }

    #[test]
    fn without_a_change_and_after_a_planned_end_nothing_needs_attention() {
        let mut shop = after_four_weeks(&[]);
        shop.trade(7, VISITS, 0.5);
        assert_eq!(shop.attention(), [] as [Json; 0]);
        let report = shop.diagnose(&json!({"offer": "pass"}));
        assert!(
            report["causes"]
                .as_array()
                .unwrap()
                .iter()
                .all(|cause| cause["sales"]["count"].as_u64() < Some(60)),
            "{report:#}"
        );

        shop.publish("price: 10,", "price: 10, valid: {to: 2031-04-14},");
        shop.trade(7, VISITS / 4, 0.5);
        assert_eq!(shop.attention(), [] as [Json; 0]);
    }
}
