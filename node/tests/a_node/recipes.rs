//! The reports of recipes. Their scenarios check messages and orders, but run without a node, which does the counting.

use crate::{Json, RawClient, json};
use compiler::compile::compile;
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use node_playbooks::recipes::{SHARED, find};
use playbook::arms::find_global_holdout;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Timestamp};
use std::time::Duration;
use tests::harness::until;

const DAY: Duration = Duration::from_secs(24 * 3_600);
/// `c-0` to `c-19`, of whom some are in the control group.
const CUSTOMER_COUNT: usize = 20;
const TENANT: &str = "
kpi: {active: clv}
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
# The shared event for locations needs a fence.
fences: [{id: shop, lat: 0, lon: 0, radius_m: 100, group: shops}]
holdouts: [{id: universal, share: 0.3, salt: recipes}]
outcomes: [{id: top-up, on: topup.completed, amount: data.amount, within: 7d}]
";

#[test]
fn a_failed_switch_to_postpaid_is_no_sale_and_the_second_attempt_is_one() {
    let operator = Operator::start("prepaid-to-postpaid", &[]);
    let (customer, _) = operator.populate(&json!({}));
    for days_ago in [34, 24, 16, 8, 0] {
        operator.top_up(&customer, days_ago);
    }
    let switch = |state: &str| {
        operator.post(&customer, "replies", &json!({"reply_id": state, "channel": "sms", "text": "YES"}));
        operator.report_orders(&customer, state);
    };
    for (state, orders, value, goals) in [("failed", 1, 0.0, 0), ("done", 2, 150.0, 1)] {
        switch(state);
        for report in ["journey/prepaid-to-postpaid", "offer/postpaid-plan"] {
            let treated = operator.group(report, "optimised");
            let expected = json!({"customers": 1, "orders": orders, "failed_orders": 1, "value": value});
            assert_has(&treated, &expected);
        }
        let treated = operator.group("journey/prepaid-to-postpaid", "optimised");
        assert_eq!(treated["goals"]["switched"]["count"].as_u64().unwrap_or(0), goals, "{treated}");
        assert_has(&operator.totals(), &json!({"orders": orders, "failed_orders": 1}));
        operator.advance(DAY);
    }
    operator.stop();
}

#[test]
fn win_back_counts_a_customer_once_however_many_days_they_qualify() {
    let operator = Operator::start("win-back", &[]);
    let (customer, treated_count) = operator.populate(&json!({"last_topup_at": "2031-01-01T00:00:00Z"}));
    (0..3).for_each(|_| operator.run_daily_entry());
    operator.top_up(&customer, 0);
    operator.top_up(&customer, 1);
    operator.report_orders(&customer, "done");

    let treated = operator.group("journey/win-back", "optimised");
    assert_has(&treated, &json!({"customers": treated_count, "accepted": 1, "orders": 1, "value": 30.0}));
    assert_has(&treated["goals"]["won-back"], &json!({"count": 1, "events": 1}));
    assert_has(&treated["outcomes"]["top-up"], &json!({"count": 1, "events": 2}));
    let control = operator.group("journey/win-back", "universal");
    assert_has(&control, &json!({"customers": CUSTOMER_COUNT - treated_count, "accepted": 0}));
    // Each offer, and one confirmation.
    assert_has(&operator.totals(), &json!({"sent": treated_count + 1, "accepted": 1}));
    operator.stop();
}

#[test]
fn the_price_rise_notice_is_counted_once_for_everybody_on_the_list() {
    let operator = Operator::start("price-rise-notice", &[]);
    operator.populate(&json!({"new_price": 21.99, "new_price_from": "2031-06-01T00:00:00Z"}));
    let listed = Vec::from_iter((1..CUSTOMER_COUNT).map(|number| format!("c-{number}")));
    operator.client.json("POST", "/v1/audiences/price-rise", &json!({"add": listed})).ok();
    (0..2).for_each(|_| operator.run_daily_entry());
    assert_has(&operator.totals(), &json!({"sent": listed.len()}));
    let steps = operator.client.get("/v1/journeys/price-rise-notice/messages").ok();
    assert_eq!(steps["reached"]["notice"], listed.len(), "{steps}");
    operator.stop();
}

#[test]
fn credits_for_dropped_calls_cost_no_more_than_their_budget() {
    let operator = Operator::start("dropped-calls", &[("amount: 5000", "amount: 4")]);
    operator.populate(&json!({}));
    for number in 0..CUSTOMER_COUNT {
        let customer = format!("c-{number}");
        operator.send_event(&customer, "call.dropped", 0, &json!({"call": "call-1"}));
        operator.report_orders(&customer, "done");
    }
    assert_has(&operator.totals(), &json!({"orders": 8, "failed_orders": 0, "cost": 4.0, "sent": 8}));
    operator.stop();
}

#[track_caller]
fn assert_has(actual: &Json, expected: &Json) {
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(actual[field].as_f64(), value.as_f64(), "{field} in {actual}");
    }
}

/// A node with one recipe. Its clock starts an hour before the daily entries.
struct Operator {
    client: RawClient,
    cluster: TestCluster,
    site: Site,
}

impl Operator {
    fn start(recipe: &str, replacements: &[(&str, &str)]) -> Operator {
        let options = NodeOptions { shard_count: 4, ..test_options() };
        let site = Site::new(Timestamp::parse("2031-03-10T09:00:00Z").unwrap(), options);
        let cluster = site.start(1);
        let client = RawClient(cluster.nodes[0].address());
        let text = find(recipe).unwrap().text.to_owned();
        let text = replacements.iter().fold(text, |text, (from, to)| text.replace(from, to));
        let files = [("tenant", TENANT), ("shared", SHARED), ("recipe", &text)]
            .map(|(name, text)| json!({"name": format!("{name}.yaml"), "text": text}));
        client.json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();
        Operator { client, cluster, site }
    }

    /// Creates consenting customers with these tags. Returns one who is not in the control group, and the number of those.
    fn populate(&self, tags: &Json) -> (String, usize) {
        let grant = |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"});
        let files = [("tenant.yaml", TENANT), ("shared.yaml", SHARED)]
            .map(|(name, text)| (name.to_owned(), text.to_owned()));
        let playbook = compile(&files, &Dictionary::default()).unwrap().playbook;
        let mut treated = Vec::new();
        for number in 0..CUSTOMER_COUNT {
            let id = format!("c-{number}");
            let path = format!("/v1/customers/{id}");
            let consents = json!([grant("marketing"), grant("profiling")]);
            self.client.json("PUT", &format!("{path}/consents"), &consents).ok();
            let mut tags = tags.clone();
            tags["phone"] = format!("+4917055501{number:02}").into();
            self.client.json("PATCH", &format!("{path}/tags"), &json!({"source": "crm", "set": tags})).ok();
            if find_global_holdout(&playbook.holdouts, &id).is_none() {
                treated.push(id);
            }
        }
        assert!((1..CUSTOMER_COUNT).contains(&treated.len()), "{treated:?}");
        (treated[0].clone(), treated.len())
    }

    fn top_up(&self, customer: &str, days_ago: i64) {
        self.send_event(customer, "topup.completed", days_ago, &json!({"topup": "t", "amount": 20}));
    }

    fn send_event(&self, customer: &str, kind: &str, days_ago: i64, data: &Json) {
        let time = self.now().plus_ms(-days_ago * DAY_MS).to_string();
        let event = json!({
            "specversion": "1.0", "id": time, "source": "/bss", "type": kind, "subject": customer, "time": time, "data": data,
        });
        assert_eq!(self.client.json("POST", "/v1/events", &event).ok()["accepted"], 1);
        self.cluster.settle().unwrap();
    }

    /// Reports this result for the customer's open orders.
    fn report_orders(&self, customer: &str, state: &str) {
        let orders = self.client.get(&format!("/v1/customers/{customer}")).ok()["orders"].take();
        for order in orders.as_array().into_iter().flatten().filter(|order| order["state"] == "taken") {
            let path = format!("orders/{}", order["order_id"].as_str().unwrap());
            self.post(customer, &path, &json!({"state": state}));
        }
    }

    fn post(&self, customer: &str, path: &str, body: &Json) {
        self.client.json("POST", &format!("/v1/customers/{customer}/{path}"), body).ok();
        self.cluster.settle().unwrap();
    }

    /// Advances the clock by a day, and waits for the entries that became due.
    fn run_daily_entry(&self) {
        let path = format!("/v1/jobs/daily:{}:1000", &self.now().to_string()[..10]);
        self.advance(DAY);
        until("the scan is complete", || {
            (self.client.get(&path).json()["state"] == "complete").then_some(())
        });
        self.cluster.settle().unwrap();
    }

    fn advance(&self, duration: Duration) {
        self.site.clock.advance(duration);
        self.cluster.settle().unwrap();
    }

    fn now(&self) -> Timestamp {
        self.site.clock.clock()()
    }

    fn group(&self, report: &str, id: &str) -> Json {
        self.cluster.catch_up().unwrap();
        let report = self.client.get(&format!("/v1/reports/{report}")).ok();
        let group = report["groups"].as_array().unwrap().iter().find(|group| group["id"] == id);
        group.unwrap_or_else(|| panic!("no group {id} in {report}")).clone()
    }

    fn totals(&self) -> Json {
        self.cluster.catch_up().unwrap();
        self.client.get("/v1/kpis").ok()["total"].take()
    }

    fn stop(self) {
        self.cluster.stop().unwrap();
    }
}
