//! The learner's results depend neither on when a label reaches the log, nor on outcomes that a tier could not have known.

use crate::{Json, RawClient, json};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use playbook::base::splitmix::SplitMix64;
use playbook::base::timestamp::HOUR_MS;
use std::ops::RangeInclusive;
use std::time::Duration;
use tests::harness::wait_until;

/// With 4,000 declared tags, this many examples fill the first batch of the sums.
const RECIPIENTS: usize = 1_000;
const CLUBS: [&str; 2] = ["red", "blue"];

struct Tenant {
    site: Site,
    cluster: TestCluster,
}

#[derive(Clone, Copy, Debug)]
enum Outage {
    OnlyNode,
    OneNodeOfThree,
}

impl Tenant {
    fn start(playbook: &str, nodes: usize) -> Tenant {
        let options = NodeOptions {
            // The learner runs several times while overdue timers fire.
            wakes_per_second_max: 250,
            ..test_options()
        };
        let site = Site::new(Timestamp::parse("2031-03-10T12:10:00Z").unwrap(), options)
            .with_playbook(playbook)
            .with_failover();
        let cluster = site.start(nodes);
        Tenant { site, cluster }.ready()
    }

    fn ready(self) -> Tenant {
        for node in &self.cluster.nodes {
            wait_until("the node is ready", || RawClient(node.address()).get("/readyz").status == 200);
        }
        self
    }

    fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let reply = RawClient(self.cluster.nodes[0].address()).json(method, path, body);
        assert!(reply.status < 300, "{path}: {}", reply.json());
        reply.json()
    }

    fn get(&self, path: &str) -> Json {
        RawClient(self.cluster.nodes[0].address()).get(path).json()
    }

    fn decide(&self, customer: usize, request: &Json) -> Json {
        self.call("POST", &format!("/v1/customers/c{customer}/decisions"), request)
    }

    /// Makes a customer a fan, and decides on a message.
    fn address_fan(&self, customer: usize, offers: &[&str]) -> Json {
        let tags = json!({"source": "crm", "set": {"club": CLUBS[customer % 2]}});
        self.call("PATCH", &format!("/v1/customers/c{customer}/tags"), &tags);
        self.decide(customer, &json!({"channel": "sms", "direction": "outbound", "offers": offers}))
    }

    fn respond(&self, decision: &Json, response: &str, at: Timestamp) {
        let body = json!({
            "decision_id": decision["decision_id"], "offer": decision["items"][0]["offer"], "response": response, "at": at.to_string(),
        });
        let path = format!("/v1/customers/{}/responses", decision["customer"].as_str().unwrap());
        assert_eq!(self.call("POST", &path, &body)["applied"], true);
    }

    fn now(&self) -> Timestamp {
        self.site.clock.clock()()
    }

    fn skip_hours(&self, hours: u64) {
        self.site.clock.advance(Duration::from_secs(hours * 3_600));
    }

    fn catch_up(&self) {
        (0..2).for_each(|_| self.cluster.catch_up().unwrap());
    }

    /// The impressions and the acceptances that the model was trained on.
    fn learned_from(&self) -> [usize; 2] {
        let model = self.get("/v1/learning")["model"].take();
        ["weighted_impressions", "weighted_acceptances"].map(|name| model[name].as_f64().unwrap() as usize)
    }

    fn report_late(&self, accepted: &[Json], at: Timestamp) {
        accepted.iter().for_each(|decision| self.respond(decision, "accepted", at));
        self.catch_up();
        self.skip_hours(2);
        self.catch_up();
    }

    fn wait_until_learned(&self, expected: RangeInclusive<usize>) {
        wait_until(&format!("{expected:?} acceptances are learned, from {:?}", self.learned_from()), || {
            self.catch_up();
            let [impressions, acceptances] = self.learned_from();
            impressions == RECIPIENTS && expected.contains(&acceptances)
        });
    }

    fn suffer(mut self, outage: Outage, hours: u64) -> Tenant {
        match outage {
            Outage::OnlyNode => {
                let Tenant { site, cluster } = self;
                cluster.stop().unwrap();
                site.clock.advance(Duration::from_secs(hours * 3_600));
                let cluster = site.start(1);
                Tenant { site, cluster }.ready()
            }
            Outage::OneNodeOfThree => {
                self.cluster.kill(2);
                self.skip_hours(hours);
                wait_until("the others have learned without it", || self.learned_from()[0] > 0);
                self.site.restart(&mut self.cluster, 2);
                self.ready()
            }
        }
    }
}

/// Half of a club's fans accept its offer, and nobody else does. The outage begins half a day before the campaign's windows close, and the
/// acceptances of that time are reported after it.
fn check_outage(outage: Outage, days: u64) {
    let unused_tags: String = (0..4_000).map(|number| format!("{{id: t{number}, type: int}}, ")).collect();
    let playbook = format!(
        "tags: [{unused_tags}{{id: club, type: enum, values: [red, blue]}}]
purposes: {{profiling: {{default_basis: legitimate_interest}}}}
channels: {{sms: {{kind: file, path: sms.ndjson}}}}
explore: {{start: 0, steady: 0, ramp: 1d}}
offers:
  - {{id: red, purpose: service, value: {{clv: '1'}}, prior: {{default: 0.25}}, answer_within: 3d}}
  - {{id: blue, purpose: service, value: {{clv: '1'}}, prior: {{default: 0.25}}, answer_within: 3d}}"
    );
    let tenant = Tenant::start(&playbook, if matches!(outage, Outage::OneNodeOfThree) { 3 } else { 1 });
    let sent_at = tenant.now();
    let mut accepted = Vec::new();
    for customer in 0..RECIPIENTS {
        let decision = tenant.address_fan(customer, &[CLUBS[customer / 2 % 2]]);
        tenant.respond(&decision, "sent", sent_at);
        if matches!(customer % 8, 0 | 3) {
            accepted.push(decision);
        }
    }

    let (timely, late) = accepted.split_at(accepted.len() * 4 / 5);
    timely.iter().for_each(|decision| tenant.respond(decision, "accepted", sent_at));
    tenant.skip_hours(60);
    tenant.catch_up();

    let tenant = tenant.suffer(outage, days * 24);
    tenant.catch_up();
    let counts = tenant.learned_from();
    assert!(counts == [0, 0] || counts == [RECIPIENTS, timely.len()], "a part of the window: {counts:?}");

    tenant.cluster.settle().unwrap();
    tenant.catch_up();

    // Neither of the first two reports is material alone.
    let reported_at = sent_at.plus_ms(66 * HOUR_MS);
    tenant.report_late(&late[..3], reported_at);
    tenant.report_late(&late[3..6], reported_at);
    tenant.wait_until_learned(timely.len() + 1..=timely.len() + 6);

    // If the learner looks during the report, it leaves out an immaterial rest of up to 2 %.
    tenant.report_late(&late[6..], reported_at);
    tenant.wait_until_learned(accepted.len() * 49 / 50..=accepted.len());

    // The gain is 0 by chance, and 1 at best.
    let is_suitable =
        |customer: &usize| tenant.address_fan(*customer, &CLUBS)["items"][0]["offer"] == CLUBS[customer % 2];
    let gain = (RECIPIENTS..RECIPIENTS + 40).filter(is_suitable).count() as f64 / 20.0 - 1.0;
    assert!(gain >= 0.9, "{gain} after {days} days, {outage:?}: {}", tenant.get("/v1/learning")["model"]);
    tenant.cluster.stop().unwrap();
}

#[test]
fn an_outage_of_ten_days_costs_no_learning() {
    check_outage(Outage::OnlyNode, 10);
}

#[test]
#[ignore = "long"]
fn shorter_outages_cost_no_learning() {
    check_outage(Outage::OnlyNode, 1);
    check_outage(Outage::OnlyNode, 3);
}

#[test]
#[ignore = "long"]
fn the_outage_of_one_node_of_three_costs_no_learning() {
    check_outage(Outage::OneNodeOfThree, 1);
    check_outage(Outage::OneNodeOfThree, 10);
}

/// Each of 300 offers is accepted by the toss of a coin, in ten rounds. A round's responses are counted long before its windows close.
fn check_coin_tosses(tosses: usize, tolerance: f64) {
    let offer = |number| {
        format!("{{id: o{number}, purpose: service, value: {{clv: '1'}}, prior: {{default: 0.5}}}}, ")
    };
    let offers: String = (0..300).map(offer).collect();
    let playbook =
        format!("tags: [{{id: age, type: int}}]\nchannels: {{app: {{kind: inbound}}}}\noffers: [{offers}]");
    let tenant = Tenant::start(&playbook, 1);
    let mut rng = SplitMix64::new(1);
    for customer in 0..tosses {
        let offers = [format!("o{}", rng.below(300))];
        let decision =
            tenant.decide(customer, &json!({"channel": "app", "direction": "inbound", "offers": offers}));
        if rng.random_bool(0.5) {
            tenant.respond(&decision, "accepted", tenant.now());
        }

        if (customer + 1).is_multiple_of(tosses / 10) {
            tenant.catch_up();
            tenant.skip_hours(25);
            tenant.catch_up();
        }
    }

    let card = tenant.get("/v1/learning/models/interactions");
    let cards = tenant.get("/v1/learning/models");
    assert!(card["auc"].is_number() && card["gate"]["auc_against"].is_number(), "{card}");
    for card in cards["models"].as_array().unwrap() {
        for auc in [&card["auc"], &card["gate"]["auc_against"]].into_iter().filter_map(Json::as_f64) {
            assert!((auc - 0.5).abs() <= tolerance, "{card}");
        }
    }
    tenant.cluster.stop().unwrap();
}

#[test]
fn no_tier_predicts_coin_tosses() {
    check_coin_tosses(2_000, 0.06);
}

#[test]
#[ignore = "long"]
fn no_tier_predicts_twenty_thousand_coin_tosses() {
    check_coin_tosses(20_000, 0.03);
}
