//! A seeded mix of outages, bad recipients, slow answers, merges and restarts, against the gateway's own log.

use super::backlogs::{event, start_with_timing, waiting};
use super::bad_recipients::{number_of, pass_with_runs};
use super::{Duration, Json, Tenant, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use tests::rng::Rng;

const CUSTOMERS: usize = 100;
const STEPS: usize = 50;
const IN_FLIGHT: usize = 4;
/// Each event, and the text that it causes. An order has none.
const TRIGGERS: [(&str, &str); 3] = [("overdue", "Pay"), ("roams", "Prices"), ("dropped", "")];
/// The text of the campaign.
const SALE: &str = "Hi";

#[test]
fn every_deliverable_message_leaves_once_and_every_reason_for_waiting_is_true() {
    let mut world = World::start(Rng::for_test("every_deliverable_message_leaves_once"));
    for step in 0..STEPS {
        world.act(step);
        pass_with_runs(&world.tenant, [0, 1, 20, 60, 300][world.rng.below(5) as usize], &world.runs);
        world.check_reasons();
    }

    world.log.lock().unwrap().condition = Condition::Healthy;
    let is_deliverable = |message: &Json| !is_bad(number_of(message));
    // If only retries are left, each may need a probe of its own.
    for _ in 0..600 {
        pass_with_runs(&world.tenant, 61, &world.runs);
        if world.tenant.show("sale")["state"] == "ended" && !waiting(&world.tenant).iter().any(is_deliverable)
        {
            break;
        }
    }
    world.check_reasons();
    world.check_messages();
    world.tenant.stop();
}

#[derive(Clone, Copy, Debug, Default)]
enum Condition {
    #[default]
    Healthy,
    Slow,
    Unavailable,
    Failing,
    Silent,
}

#[derive(Default)]
struct GatewayLog {
    condition: Condition,
    failed_keys: BTreeSet<String>,
    successes_in_a_row: usize,
}

struct World {
    tenant: Tenant,
    rng: Rng,
    log: Arc<Mutex<GatewayLog>>,
    /// The customer into whom each is merged, or itself.
    survivors: Vec<usize>,
    /// The most messages that a person may get with each text. One is due in any case.
    expected: BTreeMap<(usize, &'static str), usize>,
    runs: Vec<&'static str>,
}

fn is_bad(customer: usize) -> bool {
    customer.is_multiple_of(10) || (40..60).contains(&customer)
}

fn key_of(message: &Json) -> String {
    message["contact_id"].as_str().or(message["order_id"].as_str()).unwrap().to_owned()
}

impl World {
    fn start(rng: Rng) -> World {
        let tenant = start_with_timing(1, &format!("timeout: 2s, retry_most: 5m, in_flight: {IN_FLIGHT}"));
        tenant.import(CUSTOMERS);

        let log = Arc::<Mutex<GatewayLog>>::default();
        let shared = Arc::clone(&log);
        tenant.set_gateway_script(move |message| shared.lock().unwrap().answer(message));
        let survivors = (0..CUSTOMERS).collect();
        World { tenant, rng, log, survivors, expected: BTreeMap::new(), runs: Vec::new() }
    }

    fn act(&mut self, step: usize) {
        use Condition::{Failing, Healthy, Silent, Slow, Unavailable};

        if step == STEPS / 3 {
            self.tenant.begin("sale", &json!({}));
            self.runs.push("sale");
            (0..CUSTOMERS).for_each(|customer| {
                *self.expected.entry((self.survivors[customer], SALE)).or_default() += 1;
            });
        }
        match self.rng.below(10) {
            0..3 => {
                let conditions = [Healthy, Healthy, Healthy, Slow, Unavailable, Unavailable, Failing, Silent];
                self.log.lock().unwrap().condition = conditions[self.rng.below(8) as usize];
            }
            3 => {
                self.tenant.nodes.restart(0);
                self.tenant.nodes.wait_for_shards();
            }
            4..6 => (0..3).for_each(|_| self.merge()),
            _ => self.trigger(),
        }
    }

    /// Sends one kind of event to neighbours, so that bad recipients come in a row.
    fn trigger(&mut self) {
        let (kind, text) = TRIGGERS[self.rng.below(3) as usize];
        let first = self.rng.below(CUSTOMERS as u64) as usize;
        for customer in first..CUSTOMERS.min(first + 25) {
            self.tenant.post("/v1/events", &event(kind, &format!("c{customer}")));
            self.expected.entry((self.survivors[customer], text)).or_insert(1);
        }
    }

    /// Merges two good customers. Not during the run, whose scan may have passed one of them and not the other.
    fn merge(&mut self) {
        let into = self.rng.below(CUSTOMERS as u64 - 1) as usize;
        let from = into + 1;
        let is_single =
            |customer: usize| self.survivors.iter().filter(|other| **other == customer).count() == 1;
        let is_running = !self.runs.is_empty() && self.tenant.show("sale")["state"] != "ended";
        if is_running || [into, from].into_iter().any(|customer| is_bad(customer) || !is_single(customer)) {
            return;
        }

        let body = json!({"from": format!("c{from}"), "merge_id": format!("m{from}")});
        self.tenant.post(&format!("/v1/customers/c{into}/merge"), &body);
        self.survivors[from] = into;
        for text in TRIGGERS.map(|(_, text)| text).into_iter().chain([SALE]) {
            if let Some(count) = self.expected.remove(&(from, text)) {
                *self.expected.entry((into, text)).or_default() += count;
            }
        }
    }

    fn check_reasons(&self) {
        let all = waiting(&self.tenant);
        let log = self.log.lock().unwrap();
        for message in &all {
            let is_true = match message["reason"].as_str().unwrap() {
                "retry" => log.failed_keys.contains(&key_of(message)),
                // A failure may be the last result although other attempts in flight began after it.
                "gateway_down" => log.successes_in_a_row < IN_FLIGHT,
                "in_order" => {
                    all.iter().any(|other| other != message && other["customer"] == message["customer"])
                }
                _ => false,
            };
            assert!(is_true, "{message} in {:?}", log.condition);
        }
    }

    fn check_messages(&self) {
        let taken = self.tenant.gateway.lock().unwrap().taken.clone();
        assert_eq!(BTreeSet::from_iter(taken.iter().map(key_of)).len(), taken.len(), "a message left twice");

        let mut counts = BTreeMap::<(usize, &str), usize>::new();
        for message in &taken {
            let text = message["content"]["text"].as_str().unwrap_or_default();
            *counts.entry((self.survivors[number_of(message)], text)).or_default() += 1;
        }
        for (key, count_max) in self.expected.iter().filter(|((customer, _), _)| !is_bad(*customer)) {
            let count = counts.remove(key).unwrap_or(0);
            let view = || self.tenant.client().get(&format!("/v1/customers/c{}", key.0));
            assert!((1..=*count_max).contains(&count), "{count} messages for {key:?}: {}", view());
        }
        assert_eq!(counts, BTreeMap::new());
    }
}

impl GatewayLog {
    fn answer(&mut self, message: &Json) -> (u16, Duration) {
        let (status, delay_ms) = match self.condition {
            Condition::Silent => (504, 2_500),
            Condition::Unavailable => (503, 0),
            Condition::Failing => (500, 0),
            _ if is_bad(number_of(message)) => (500, 0),
            Condition::Slow => (200, 100),
            Condition::Healthy => (200, 0),
        };

        self.successes_in_a_row = if status == 200 { self.successes_in_a_row + 1 } else { 0 };
        self.failed_keys.extend((status != 200).then(|| key_of(message)));
        (status, Duration::from_millis(delay_ms))
    }
}
