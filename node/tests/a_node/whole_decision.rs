//! The customer's page shows the whole decision.

use super::access::{ADMIN, call_with_token, start_with_auth, token};
use super::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;

/// Offer N of 15 has a propensity of 10 % and the value 10 N. Two more are for seniors.
fn start() -> (Site, TestCluster, RawClient) {
    let offer = |id: String, value: usize, rule: &str| {
        format!(
            "  - {{id: {id}, title: Offer {id}, purpose: service, value: {{clv: {value}}}, prior: {{default: 0.1}}, rules: {{eligible: '{rule}'}}}}\n"
        )
    };
    let general = (1..=15).map(|number| offer(format!("n{number}"), 10 * number, "t.age >= 18"));
    let for_seniors = (1..=2).map(|number| offer(format!("s{number}"), 900, "t.age >= 65"));
    let playbook = format!(
        "tags: [{{id: age, type: int}}]
purposes: {{profiling: {{default_basis: legitimate_interest}}}}
explore: {{start: 0, steady: 0, ramp: 1d}}
channels: {{desk: {{kind: inbound}}}}
offers:
{}",
        String::from_iter(general.chain(for_seniors))
    );

    let options = test_options();
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), options).with_playbook(&playbook);
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());

    let tags = json!({"source": "crm", "set": {"age": 40}});
    assert_eq!(client.json("PATCH", "/v1/customers/ann/tags", &tags).status, 200);
    (site, cluster, client)
}

#[test]
fn every_offer_is_listed_with_its_score_or_counted_as_removed() {
    let (_site, cluster, client) = start();

    let page = client.get("/console/customers/ann?why_not=n4&whole=1").page_text();
    for expected in [
        "Alternatives Offer n14",
        "Offer n4 : chosen. It is in place 12 of 13.",
        "Priority 1. Offer n15",
        "10 % 150.00 15.00 2. Offer n14",
        "10 % 30.00 3.00 The best list",
        "Of 17 offers, each stage removed Not eligible 2 Outranked by other offers 2 Best offer",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }

    let framed = client.get("/console/frame/ann?whole=1").page_text();
    assert!(framed.contains("Offer n3") && !framed.contains("Propensity"), "{framed}");
    cluster.stop().unwrap();
}

/// A private attribute decides every factor of `gold`, and excludes `platinum`.
const PRIVATE_PLAYBOOK: &str = r#"
tenant: {currency: EUR}
tags: [{id: income, type: int, private: true}]
purposes: {profiling: {default_basis: legitimate_interest}}
learning: {enabled: false}
explore: {start: 0, steady: 0, ramp: 1d}
channels: {desk: {kind: inbound}}
context_weights: [{when: "t.income > 4500", offer: gold, weight: 37}]
offers:
  - id: gold
    title: Gold
    purpose: service
    price: 9.9
    value: {clv: "t.income / 10"}
    prior: {default: 0.5}
    affinity: [{tag: income, weight: 1, center: 3711, scale: 1000}]
  - id: silver
    title: Silver
    purpose: service
    value: {clv: 2}
    prior: {default: 0.1}
    content: {default: {text: Silver suits everybody.}}
  - {id: platinum, purpose: service, value: {clv: 1}, rules: {eligible: "t.income > 9000"}}
"#;

#[test]
fn private_factors_are_hidden_from_readers_and_agents_get_the_simple_page() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start_with_auth(dir.path(), PRIVATE_PLAYBOOK, |_| {});
    let as_admin = |method: &str, path: &str, body: Json| {
        assert_eq!(call_with_token(&client, ADMIN, method, path, &body).status, 200, "{path}");
    };
    as_admin("PATCH", "/v1/customers/ann/tags", json!({"source": "crm", "set": {"income": 4711}}));
    as_admin("POST", "/v1/customers/ann/decisions", json!({"channel": "desk"}));

    let page = |role: &str| {
        let (_, secret) = token(&client, &json!({"name": role, "role": role}));
        call_with_token(
            &client,
            &secret,
            "GET",
            "/console/customers/ann?whole=1&why_not=platinum",
            &Json::Null,
        )
        .page_text()
    };
    let [admin, reader, agent] = ["admin", "reader", "agent"].map(page);

    for secret in ["4,711", "73 %", "471.10", "× 1.37"] {
        assert!(admin.contains(secret), "{secret}: {admin}");
        assert!(!reader.contains(secret) && !agent.contains(secret), "{secret}: {reader}\n{agent}");
    }
    for expected in
        ["1. Gold Private Private Private Private", "2. Silver 10 % 2.00 × 1 0.20", "Not eligible 1"]
    {
        assert!(reader.contains(expected), "{expected}: {reader}");
    }

    for expected in ["I can offer you “Gold” for EUR 9.90.", "Silver suits everybody.", "not eligible"] {
        assert!(agent.contains(expected), "{expected}: {agent}");
    }
    for unexpected in ["whole decision", "Propensity", "each stage", "Already told", "4711"] {
        assert!(!agent.contains(unexpected), "{unexpected}: {agent}");
    }
    node.stop().unwrap();
}

/// The app alone has a better offer than the plan.
const CHANNELS_PLAYBOOK: &str = r#"
tenant: {currency: EUR}
tags: [{id: data_gb, type: int}]
purposes: {profiling: {default_basis: legitimate_interest}}
explore: {start: 0, steady: 0, ramp: 1d}
channels: {app: {kind: inbound}, desk: {kind: inbound}}
price_plans: [{id: sized, unit: GB, volume: {formula: t.data_gb, step: 1}, price: {formula: "2 * c.volume"}, lasts: 30d}]
offers:
  - {id: plan, title: Your plan, purpose: service, price_plan: sized, value: {clv: 10}, prior: {default: 0.1}}
  - {id: game, title: A game, purpose: service, price: 1, value: {clv: 90}, prior: {default: 0.1}, channels: [app]}
"#;

#[test]
fn the_page_compares_channels_and_shows_a_personal_plan() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = super::start_with(dir.path(), CHANNELS_PLAYBOOK);
    let check = |expected: &[&str]| {
        let page = client.get("/console/customers/ann?channels=1").page_text();
        assert!(expected.iter().all(|text| page.contains(text)), "{expected:?}: {page}");
    };
    client.json("PATCH", "/v1/customers/ann/tags", &json!({"source": "crm", "set": {"data_gb": 7}}));
    check(&[
        "App On a visit A game",
        "Help desk On a visit Your plan",
        "Personal price plan: 7 GB for EUR 14.00",
    ]);

    let decision = client.json("POST", "/v1/customers/ann/decisions", &json!({"channel": "desk"})).json();
    let respond = |response: &str| {
        let report = json!({"decision_id": decision["decision_id"], "offer": "plan", "response": response});
        let reply = client.json("POST", "/v1/customers/ann/responses", &report);
        assert_eq!(reply.status, 200, "{}", reply.json());
    };
    respond("seen");
    check(&["App On a visit Your plan", "Your plan was presented by help desk"]);

    respond("accepted");
    check(&["Personal price plan 7 GB for EUR 14.00 Accepted"]);

    let suggestions = client.get("/console/search/offers?q=GAME+a").body;
    assert_eq!(String::from_utf8_lossy(&suggestions), r#"<option value="game">A game</option>"#);
    node.stop().unwrap();
}

/// The first offer, which the page's dry run explains, is withheld for another reason.
const PAUSES_PLAYBOOK: &str = r#"
tags: [{id: has_left, type: bool}, {id: debt, type: int, private: true}]
purposes: {profiling: {default_basis: legitimate_interest}, marketing: {default_basis: legitimate_interest}}
channels: {desk: {kind: inbound}, app: {kind: inbound}}
pauses: [{id: former-customer, when: t.has_left}, {id: review, when: "t.debt > 4700"}]
offers:
  - {id: banner, channels: [app], value: {clv: 1}}
  - {id: tv, value: {clv: 1}}
"#;

#[test]
fn a_pause_is_named_with_its_cause_unless_that_is_private() {
    let site = Site::new(Timestamp::parse("2031-03-10T12:00:00Z").unwrap(), test_options());
    let site = site.with_playbook(PAUSES_PLAYBOOK);
    let cluster = site.start(1);
    let client = RawClient(cluster.nodes[0].address());
    let best_offer = |customer: &str, tags: Json| {
        client
            .json("PATCH", &format!("/v1/customers/{customer}/tags"), &json!({"source": "crm", "set": tags}))
            .ok();
        let page = client.get(&format!("/console/customers/{customer}")).page_text();
        let (_, rest) = page.split_once("sales are paused for this customer. ").expect(&page);
        rest.split_once(" Why not another offer?").expect(&page).0.to_owned()
    };

    assert_eq!(best_offer("ann", json!({"has_left": true})), "Paused by “ Former customer ”: Has left .");
    assert_eq!(
        best_offer("bob", json!({"debt": 4711})),
        "Paused by “ Review ”: a condition on a private tag ."
    );
    cluster.stop().unwrap();
}
