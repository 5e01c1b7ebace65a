//! Products are added, ended and repriced while their messages are open, in a table and over TMF620.

use crate::fixture::{Setup, empty_site};
use crate::opt_outs::site::{HOUR, ok};
use crate::{Json, json};
use node::harness::test_options;
use tests::harness::wait_until;

const PLAYBOOK: &str = "
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
events: [{type: paid}]
outcomes: [{id: paid, on: paid, within: 30d}]
channels: {app: {kind: inbound}, push: {kind: file, path: sent.ndjson}, crm: {kind: file, path: orders.ndjson}}
orders:
  - {id: book, to: crm, done_when: taken, data: {price: c.price}, on_done: {channel: push, content: {text: 'Paid {{ order.price }}'}}}
";
const DEFAULTS: &str =
    "{order: book, value: {clv: c.price * 2}, content: {push: {text: '{{ title }} for {{ price }}'}}}";
const OFFERINGS: &str = "/tmf-api/productCatalogManagement/v4/productOffering";

struct Shop(Setup);

impl Shop {
    fn start() -> Shop {
        Shop(Setup::start(empty_site(test_options()), 1))
    }

    fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let reply = self.0.client().json(method, path, body);
        assert!(reply.status < 300, "{path}: {}", reply.json());
        self.0.cluster.settle().unwrap();
        reply.json()
    }

    /// Returns the version.
    fn publish(&self, table: &str) -> String {
        let playbook = format!("{PLAYBOOK}catalogues: [{{id: shop, file: shop.csv, defaults: {DEFAULTS}}}]");
        let files = json!([{"name": "all.yaml", "text": playbook}, {"name": "shop.csv", "text": table}]);
        self.call("POST", "/v1/playbooks", &json!({"files": files, "activate": true, "accept_breaks": true}))
            ["id"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// The customer has the offer's name.
    fn decide(&self, offer: &str, request: &Json) -> Json {
        let grants = ["marketing", "profiling"].map(
            |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted", "source": "test"}),
        );
        self.call("PUT", &format!("/v1/customers/{offer}/consents"), &json!(grants));
        self.call("POST", &format!("/v1/customers/{offer}/decisions"), request)
    }

    fn send(&self, offer: &str) -> Json {
        self.decide(
            offer,
            &json!({"channel": "push", "direction": "outbound", "offers": [offer], "deliver": true}),
        )
    }

    fn accept(&self, decision: &Json) -> Json {
        let offer = decision["items"][0]["offer"].as_str().unwrap();
        let acceptance =
            json!({"decision_id": decision["decision_id"], "offer": offer, "response": "accepted"});
        self.call("POST", &format!("/v1/customers/{offer}/responses"), &acceptance)
    }

    /// One field of each line of a channel's file.
    fn written(&self, file: &str, pointer: &str) -> Json {
        let text = std::fs::read_to_string(self.0.site.dir.path().join("n0").join(file)).unwrap_or_default();
        text.lines()
            .map(|line| serde_json::from_str::<Json>(line).unwrap().pointer(pointer).expect(line).clone())
            .collect()
    }

    fn check_replay(&self, decision: &Json) {
        let [customer, id] =
            [&decision["items"][0]["offer"], &decision["decision_id"]].map(|text| text.as_str().unwrap());
        assert_eq!(
            self.0.client().get(&format!("/v1/customers/{customer}/decisions/{id}")).json()["replay_matches"],
            true
        );
    }
}

#[test]
fn open_messages_get_the_lower_price_and_cannot_buy_what_is_gone() {
    let mut shop = Shop::start();
    let first_week =
        shop.publish("id,title,price\ncut,Cut,76.5\nraised,Raised,10.5\nended,Ended,1\ndeleted,Deleted,1\n");
    let [cut, raised, ended, deleted] = ["cut", "raised", "ended", "deleted"].map(|offer| shop.send(offer));

    shop.0.site.clock.advance(HOUR);
    shop.publish("id,title,price,valid.to\ncut,Cut,9.5,\nraised,Raised,99,\nended,Ended,1,2031-03-10T12:30:00Z\nnew,New,5,\n");
    let new = shop.send("new");
    for (offer, price, message) in [("cut", 9.5, &cut), ("raised", 10.5, &raised)] {
        let shown = shop.decide(offer, &json!({"channel": "app"}));
        assert_eq!(shown["items"][0]["price"], price);
        assert_eq!(shop.accept(message)["applied"], true);
        [message, &shown].into_iter().for_each(|decision| shop.check_replay(decision));
    }

    shop.0.restart(0);
    for message in [ended, deleted] {
        assert_eq!(shop.accept(&message)["code"], "offer_ended");
    }
    shop.call("POST", &format!("/v1/playbooks/{first_week}/activate"), &json!({}));
    assert_eq!(shop.accept(&new)["code"], "offer_ended");

    assert_eq!(shop.written("orders.ndjson", "/data/price"), json!([9.5, 10.5]));
    let texts = shop.written("sent.ndjson", "/content/text");
    assert_eq!([&texts[0], &texts[5], &texts[6]], ["Cut for 76.50", "Paid 9.5", "Paid 10.5"]);

    shop.0.cluster.catch_up().unwrap();
    let report = shop.0.client().get("/v1/reports/offer/raised").json();
    let values = report["groups"].as_array().unwrap().iter().filter_map(|group| group["value"].as_f64());
    assert_eq!(json!(values.sum::<f64>()), 21.0);
}

#[test]
fn braces_in_a_cell_stay_text() {
    let shop = Shop::start();
    let text = "{{ t.age }} {% if true %}x{% endif %} {{";
    shop.publish(&format!("id,title,price,content.app.text\ncase,{text},1,{text}\n"));

    let item = shop.decide("case", &json!({"channel": "app"}))["items"][0].take();
    assert_eq!([&item["content"]["text"], &item["script"]], [text, &format!("{text}.")]);
    assert_eq!(shop.send("case")["items"][0]["content"]["text"], format!("{text} for 1.00"));
}

#[test]
fn a_connected_catalogue_has_defaults_named_families_timed_prices_and_ends() {
    let mut shop = Shop::start();
    shop.0.publish(&format!(
        "{PLAYBOOK}catalogues: [{{id: bss, from: tmf620, families: [Insurance], defaults: {DEFAULTS}}}]
context_weights: [{{when: 'true', family: Insurance, weight: 50}}]
caps: [{{id: rare, match: \"c.family == 'Insurance'\", limit: 5, window: {{rolling: 7d}}}}]"
    ));
    let show = |shop: &Shop| shop.decide("cover", &json!({"channel": "app"}));
    assert_eq!(show(&shop)["items"], json!([]));

    let prices = [(7, 10, 11), (8, 11, 13), (9, 13, 15)].map(|(value, from, to)| {
        let [start, end] = [from, to].map(|hour| format!("2031-03-10T{hour}:00:00Z"));
        json!({"price": {"value": value}, "validFor": {"startDateTime": start, "endDateTime": end}})
    });
    for id in ["cover", "retired"] {
        let category = json!([{"id": "c-17", "name": "Insurance"}]);
        shop.call("POST", OFFERINGS, &json!({"id": id, "name": "Cover", "isSellable": true, "category": category, "productOfferingPrice": prices}));
    }
    let message = shop.send("retired");
    shop.call("PATCH", &format!("{OFFERINGS}/retired"), &json!({"lifecycleStatus": "Retired"}));
    assert_eq!(shop.accept(&message)["code"], "offer_ended");

    let noon = show(&shop);
    assert_eq!(
        ["price", "value", "context_weight"].map(|key| noon["items"][0][key].clone()),
        [8.0, 16.0, 1.5]
    );
    shop.0.site.clock.advance(HOUR);
    wait_until("the next price applies", || show(&shop)["items"][0]["price"] == 9.0);
    shop.0.site.clock.advance(HOUR * 2);
    wait_until("no price is valid", || show(&shop)["items"] == json!([]));

    shop.0.restart(0);
    [noon, message].iter().for_each(|decision| shop.check_replay(decision));
}

#[test]
fn a_retired_offering_keeps_its_title_and_its_protections_without_an_entry_too() {
    let shop = Shop::start();
    shop.0.publish(&format!("{PLAYBOOK}offers: [{{id: own, value: {{clv: 1}}}}]"));
    let characteristics = [("learn", json!(false)), ("order", json!("book"))]
        .map(|(name, value)| json!({"name": name, "productSpecCharacteristicValue": [{"value": value}]}));
    let price = json!([{"price": {"value": 3}}]);
    shop.call("POST", OFFERINGS, &json!({"id": "po-1", "name": "Dating", "isSellable": true, "prodSpecCharValueUse": characteristics, "productOfferingPrice": price}));
    let message = shop.send("po-1");

    ok(&shop.0.client().json(
        "PATCH",
        &format!("{OFFERINGS}/po-1"),
        &json!({"lifecycleStatus": "Retired", "prodSpecCharValueUse": null}),
    ));
    assert_eq!(shop.0.client().send("DELETE", &format!("{OFFERINGS}/po-1"), &[], b"").status, 204);

    let playbook = shop.0.cluster.nodes[0].playbook().unwrap();
    assert_eq!(
        (&*playbook.offer("po-1").unwrap().title, playbook.is_learnable_product("po-1")),
        ("Dating", false)
    );
    assert_eq!(shop.accept(&message)["applied"], true);
}

#[test]
fn an_offering_takes_only_a_live_price_that_charges() {
    let shop = Shop::start();
    shop.0.publish(&format!("{PLAYBOOK}catalogues: [{{id: bss, from: tmf620, defaults: {{order: book}}}}]"));
    let prices = format!("{OFFERINGS}Price");
    for (id, keys) in [
        ("usual", json!({"price": {"value": 20}})),
        ("fine", json!({"price": {"value": 99}, "priceType": "penalty"})),
    ] {
        let mut price = json!({"id": id, "name": id, "lifecycleStatus": "Launched"});
        price.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        shop.call("POST", &prices, &price);
    }
    for (id, prices) in
        [("plan", json!([{"id": "fine"}, {"id": "usual"}])), ("gift", json!([{"price": {"value": 0}}]))]
    {
        shop.call(
            "POST",
            OFFERINGS,
            &json!({"id": id, "name": id, "isSellable": true, "productOfferingPrice": prices}),
        );
    }

    let show = |offer: &str| shop.decide(offer, &json!({"channel": "app", "offers": [offer]}));
    let before = show("plan");
    assert_eq!([&before["items"][0]["price"], &show("gift")["items"][0]["price"]], [20.0, 0.0]);

    shop.call("PATCH", &format!("{prices}/usual"), &json!({"lifecycleStatus": "Retired"}));
    let items = shop.decide("plan", &json!({"channel": "app"}))["items"].take();
    assert!(items.as_array().unwrap().iter().all(|item| item["offer"] == "gift"), "{items}");
    shop.check_replay(&before);
}
