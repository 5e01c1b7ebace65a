//! Random operations through every route and listener that changes a customer, against a model of ownership, consents and contacts.

use super::{
    CUSTOMERS, MESSAGES, PRODUCTS, PROFILES, RECOMMENDATIONS, START, TmfFixture, message, path, product,
};
use crate::{Json, json};
use playbook::Timestamp;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

const PEOPLE: usize = 3;
/// Whom each of the messages is for.
const RECEIVERS: [&[usize]; 4] = [&[0], &[1], &[0, 2], &[]];

/// `route` is a method, or the name of a listener's event.
#[derive(Clone, Debug)]
enum Operation {
    Product {
        route: &'static str,
        slot: usize,
        state: Product,
        late_s: i64,
    },
    /// Sends one of the earlier product events again.
    Repeat(usize),
    Consent {
        route: &'static str,
        who: usize,
        is_granted: bool,
    },
    Message {
        route: &'static str,
        slot: usize,
        state: &'static str,
    },
    Customer {
        route: &'static str,
        who: usize,
    },
    Recommend(usize),
}

#[derive(Clone, Copy, Debug)]
struct Product {
    owner: usize,
    offering: &'static str,
    status: &'static str,
}

#[derive(Clone, Copy)]
struct ProductEvent {
    route: &'static str,
    slot: usize,
    state: Product,
    at: Timestamp,
}

#[derive(Default)]
struct Message {
    id: String,
    receivers: Vec<usize>,
    state: &'static str,
    has_left: bool,
    has_failed: bool,
    has_arrived: bool,
}

struct Model<'a> {
    site: &'a TmfFixture,
    case: usize,
    step: i64,
    /// By slot: since when it is so, and whether it was deleted.
    products: BTreeMap<usize, (Timestamp, Product, bool)>,
    events: Vec<ProductEvent>,
    is_granted: [bool; PEOPLE],
    names: [Option<String>; PEOPLE],
    messages: Vec<Message>,
    /// The message that each slot stands for.
    current: BTreeMap<usize, usize>,
}

fn operation() -> impl Strategy<Value = Operation> {
    let of = |words: &'static str| select(words.split(' ').collect::<Vec<_>>());
    let state = (
        0..PEOPLE,
        of("data voice"),
        of("active active active suspended pendingActive terminated cancelled"),
    )
        .prop_map(|(owner, offering, status)| Product { owner, offering, status });
    let routes = of("POST POST PATCH DELETE Create AttributeValueChange StateChange Batch Delete");
    prop_oneof![
        8 => (routes, 0..4_usize, state, select(vec![0, 0, 3, 9]))
            .prop_map(|(route, slot, state, late_s)| Operation::Product { route, slot, state, late_s }),
        1 => (0..64_usize).prop_map(Operation::Repeat),
        3 => (of("POST PATCH DELETE Create AttributeValueChange StatusChange Delete"), 0..PEOPLE, any::<bool>())
            .prop_map(|(route, who, is_granted)| Operation::Consent { route, who, is_granted }),
        6 => (of("POST POST POST PATCH PATCH DELETE"), 0..RECEIVERS.len(), of("initial inProgress completed failed cancelled"))
            .prop_map(|(route, slot, state)| Operation::Message { route, slot, state }),
        2 => (of("POST POST PATCH DELETE"), 0..PEOPLE).prop_map(|(route, who)| Operation::Customer { route, who }),
        1 => (0..PEOPLE).prop_map(Operation::Recommend),
    ]
}

#[test]
fn random_operations_agree_with_a_model() {
    check(20);
}

#[test]
#[ignore = "long"]
fn many_random_operations_agree_with_a_model() {
    check(1_000);
}

fn check(cases: u32) {
    let given = std::env::var("RAPPORT_TEST_SEED").ok().map(|text| text.parse().unwrap());
    let seed = given.unwrap_or_else(|| RandomState::new().hash_one(()));
    println!("again with RAPPORT_TEST_SEED={seed} ./tests/run --test a_node random_operations");
    let config = Config {
        cases,
        max_shrink_iters: 200,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(seed),
        ..Config::default()
    };
    let site = TmfFixture::start();
    let count = Cell::new(0);
    let outcome = TestRunner::new(config).run(&prop::collection::vec(operation(), 1..60), |operations| {
        let mut model = Model::new(&site, count.replace(count.get() + 1));
        for operation in &operations {
            model.apply(operation);
            model.compare_customers();
        }
        model.compare_resources();
        Ok(())
    });
    outcome.unwrap_or_else(|error| panic!("{error}"));
}

impl<'a> Model<'a> {
    fn new(site: &'a TmfFixture, case: usize) -> Self {
        let (products, current, names) = Default::default();
        let model = Model {
            site,
            case,
            step: 0,
            products,
            events: vec![],
            is_granted: [false; PEOPLE],
            names,
            messages: vec![],
            current,
        };
        (0..PEOPLE).for_each(|who| site.tag(&model.id(who), &json!({"age": 30})));
        model
    }

    fn id(&self, customer_ix: usize) -> String {
        format!("+491701{:05}{customer_ix}", self.case)
    }

    /// The id in one of its spellings.
    fn spelled(&self, customer_ix: usize) -> String {
        if self.step % 2 == 0 {
            self.id(customer_ix)
        } else {
            self.id(customer_ix).replace("+49170", "0170 ")
        }
    }

    fn product_id(&self, slot: usize) -> String {
        format!("p-{}-{slot}", self.case)
    }

    fn product(&self, slot: usize) -> Option<Product> {
        self.products.get(&slot).filter(|(.., is_deleted)| !is_deleted).map(|(_, product, _)| *product)
    }

    fn apply(&mut self, operation: &Operation) {
        self.step += 1;
        self.site.clock.advance(Duration::from_secs(1));
        match *operation {
            Operation::Product { route: route @ ("POST" | "PATCH" | "DELETE"), slot, state, .. } => {
                self.request_product(route, slot, state);
            }
            Operation::Product { route, slot, state, late_s } => {
                // No two events have the same time.
                let event = ProductEvent {
                    route,
                    slot,
                    state,
                    at: self.site.now().plus_ms(-1_000 * late_s - self.step),
                };
                self.events.push(event);
                self.send_event(event);
            }
            Operation::Repeat(_) if self.events.is_empty() => {}
            Operation::Repeat(number) => self.send_event(self.events[number % self.events.len()]),
            Operation::Consent { route, who, is_granted } => self.consent(route, who, is_granted),
            Operation::Message { route, slot, state } => self.message(route, slot, state),
            Operation::Customer { route, who } => self.customer(route, who),
            Operation::Recommend(who) => {
                self.site.call("POST", RECOMMENDATIONS, &json!({"relatedParty": {"id": self.spelled(who)}}));
            }
        }
    }

    fn request_product(&mut self, method: &str, slot: usize, state: Product) {
        let id = self.product_id(slot);
        let body = product(&id, &self.spelled(state.owner), state.offering, state.status);
        let state = match (method, self.product(slot)) {
            ("POST", _) => state,
            (_, None) => return assert_eq!(self.site.client.get(&path(PRODUCTS, &id)).status, 404),
            ("DELETE", Some(known)) => known,
            _ => state,
        };
        self.site.call(
            method,
            &if method == "POST" { PRODUCTS.to_owned() } else { path(PRODUCTS, &id) },
            &body,
        );
        self.products.insert(slot, (self.site.now(), state, method == "DELETE"));
    }

    fn send_event(&mut self, ProductEvent { route, slot, mut state, at }: ProductEvent) {
        let id = self.product_id(slot);
        let mut body = product(&id, &self.spelled(state.owner), state.offering, state.status);
        if let Some(known) = self.product(slot).filter(|_| ["StateChange", "Delete"].contains(&route)) {
            (body, state) =
                (json!({"id": id, "status": state.status}), Product { status: state.status, ..known });
        }
        let body = if route == "Batch" { json!([body]) } else { body };
        self.site.notify(PRODUCTS, route, (&format!("{}-{}", self.case, at.ms()), at), &body);
        if self.products.get(&slot).is_none_or(|(since, ..)| *since < at) {
            self.products.insert(slot, (at, state, route == "Delete"));
        }
    }

    fn consent(&mut self, route: &str, customer_ix: usize, is_granted: bool) {
        let profile = json!({
            "agreedByParty": {"id": self.spelled(customer_ix)},
            "partyPrivacyProfileSpecification": {"id": "marketing-consent"},
            "validFor": {"startDateTime": self.site.now().to_string()},
            "partyPrivacyProfileCharacteristic": [{"name": "SMS", "value": if is_granted { "Yes" } else { "No" }}],
        });
        let own = path(PROFILES, &format!("{}.consent", self.spelled(customer_ix)));
        match route {
            "POST" => drop(self.site.call(route, PROFILES, &profile)),
            "PATCH" | "DELETE" if self.site.client.get(&own).status == 404 => {
                return assert!(!self.is_granted[customer_ix]);
            }
            "PATCH" | "DELETE" => drop(self.site.call(route, &own, &profile)),
            _ => self.site.notify(PROFILES, route, ("e", self.site.now()), &profile),
        }
        self.is_granted[customer_ix] = is_granted && !route.eq_ignore_ascii_case("delete");
    }

    fn message(&mut self, method: &str, slot: usize, state: &'static str) {
        let known = self.current.get(&slot).copied();
        let number = known.unwrap_or(self.messages.len());
        match (method, known) {
            ("POST", _) => {
                let receiver = |who: &usize| match who {
                    0 => json!({"party": {"id": self.id(0)}}),
                    _ => json!({"phoneNumber": self.id(*who).replace("+49170", "0170/")}),
                };
                let receivers =
                    RECEIVERS[slot].iter().map(receiver).chain([json!({"phoneNumber": "+4915112345678"})]);
                let mut body = message(&format!("{} {number}", self.case), &receivers.collect());
                (body["state"], body["sendTime"]) = (json!(state), json!(START));
                let id = self.site.call(method, MESSAGES, &body)["id"].as_str().unwrap().to_owned();
                if known.is_none() {
                    self.current.insert(slot, number);
                    self.messages.push(Message {
                        id: id.clone(),
                        receivers: RECEIVERS[slot].to_vec(),
                        ..Message::default()
                    });
                }
                assert_eq!(id, self.messages[number].id);
            }
            (_, None) => return,
            _ => drop(self.site.call(
                method,
                &path(MESSAGES, &self.messages[number].id),
                &json!({"state": state}),
            )),
        }
        let is_final = |state: &str| ["completed", "failed", "cancelled"].contains(&state);
        let message = &mut self.messages[number];
        if method == "DELETE" {
            self.current.remove(&slot);
        } else if method == "PATCH" || state != message.state && (is_final(state) || !is_final(message.state))
        {
            let is_failure = ["failed", "cancelled"].contains(&state);
            message.has_failed |= is_failure && message.has_left;
            message.has_left |= !is_failure;
            message.has_arrived |= state == "completed" && known.is_some();
            message.state = state;
        }
    }

    fn customer(&mut self, method: &str, customer_ix: usize) {
        let name = format!("Name {}", self.step);
        let id = self.spelled(customer_ix);
        let body = json!({"name": name, "engagedParty": {"id": id}});
        self.site.call(
            method,
            &if method == "POST" { CUSTOMERS.to_owned() } else { path(CUSTOMERS, &id) },
            &body,
        );
        self.names[customer_ix] = (method != "DELETE").then_some(name);
        if method == "DELETE" {
            self.products.retain(|_, (_, product, _)| product.owner != customer_ix);
            self.events.clear();
            self.is_granted[customer_ix] = false;
            self.messages
                .iter_mut()
                .for_each(|message| message.receivers.retain(|receiver| *receiver != customer_ix));
            self.current.retain(|slot, _| !RECEIVERS[*slot].contains(&customer_ix));
            self.site.tag(&id, &json!({"age": 30}));
        }
    }

    fn products_of(&self, customer_ix: usize) -> impl Iterator<Item = (usize, Product)> {
        self.products
            .keys()
            .filter_map(|slot| Some((*slot, self.product(*slot)?)))
            .filter(move |(_, product)| product.owner == customer_ix)
    }

    fn compare_customers(&self) {
        for who in 0..PEOPLE {
            let view = self.site.view(&self.id(who));
            let in_use = self
                .products_of(who)
                .filter(|(_, product)| ["active", "suspended"].contains(&product.status));
            let owned: BTreeSet<&str> = in_use.map(|(_, product)| product.offering).collect();
            assert_eq!(view["products"], json!(owned), "ownership of {who}");
            let is_grant = |consent: &Json| consent["channel"] == "sms" && consent["state"] == "granted";
            assert_eq!(
                view["consents"].as_array().unwrap().iter().any(is_grant),
                self.is_granted[who],
                "consent of {who}"
            );
            let counts = |message: &&Message| {
                message.receivers.contains(&who)
                    && message.has_left
                    && (message.has_arrived || !message.has_failed)
            };
            assert_eq!(
                view["caps"][0]["used"],
                self.messages.iter().filter(counts).count(),
                "contacts of {who}"
            );
        }
    }

    fn compare_resources(&self) {
        for who in 0..PEOPLE {
            let products: Vec<String> =
                self.products_of(who).map(|(slot, _)| self.product_id(slot)).collect();
            assert_eq!(self.site.listed(PRODUCTS, "relatedParty.id", &self.spelled(who)), products);
            let id = self.id(who);
            assert_eq!(
                self.site.get(&path(CUSTOMERS, &id))["name"],
                *self.names[who].as_ref().unwrap_or(&id)
            );
        }
        for (slot, number) in &self.current {
            let message = self.site.get(&path(MESSAGES, &self.messages[*number].id));
            assert_eq!(message["state"], self.messages[*number].state);
            assert_eq!(message["receiver"].as_array().unwrap().len(), RECEIVERS[*slot].len() + 1);
        }
    }
}
