//! The node freezes inputs, waits for their labels, and publishes trees beside other people's changes.

use crate::fixture::{Setup, site};
use crate::opt_outs::site::ok;
use crate::{Json, json};
use playbook::arms::is_in_holdout;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Timestamp};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::Range;
use std::time::Duration;
use tests::harness::until;

const PATH: &str = "/v1/learning/predictions";
const CUSTOMERS: usize = 500;
/// The customers from this number on do not consent to profiling.
const CONSENTING: usize = 450;

const PLAYBOOK: &str = "
tags:
  - {id: complaints, type: int}
  - {id: tenure, type: int}
  - {id: has_asked, type: bool}
  - {id: risk, type: number}
  - {id: risk_decile, type: int}
events: [{type: port_out}]
outcomes: [{id: asked, on: port_out, within: 10d, better: less}]
models: [{id: risk, predicts: asked, decile: risk_decile}]
offers: [{id: stay, title: Stay, value: {clv: 1}}]
";

struct Operator {
    nodes: Setup,
    period: usize,
}

fn random(key: impl std::hash::Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(key)
}

fn attributes(customer: usize) -> [u64; 2] {
    ["complaints", "tenure"].map(|tag| random((customer, tag)) % 5)
}

impl Operator {
    /// Has passed its first cut-off.
    fn start(node_count: usize, playbook: &str) -> Operator {
        let operator = Operator { nodes: Setup::start(site(playbook), node_count), period: 0 };
        operator.send("/v1/imports/tags", 0..CUSTOMERS, |number| {
            let [complaints, tenure] = attributes(number);
            let set = json!({"complaints": complaints, "tenure": tenure, "has_asked": number % 2 == 0});
            json!({"customer": format!("c{number}"), "source": "crm", "set": set})
        });
        operator.send("/v1/imports/consents", 0..CONSENTING, |number| {
            json!({"customer": format!("c{number}"), "purpose": "profiling", "channel": "any", "state": "granted"})
        });
        operator.pass(0);
        operator.pass(1);
        operator
    }

    fn send(&self, path: &str, customers: impl Iterator<Item = usize>, line: impl Fn(usize) -> Json) {
        let lines = Vec::from_iter(customers.map(|number| line(number).to_string()));
        assert_eq!(self.nodes.client().lines(path, &lines.join("\n")).ok()["rejected"], json!([]));
    }

    fn pass(&self, days: u64) {
        self.nodes.site.clock.advance(Duration::from_secs(days * 86_400));
        self.nodes.cluster.catch_up_within(Duration::from_secs(120)).expect("the jobs catch up");
    }

    /// Lives until the next cut-off. The CRM flags those who have asked to leave, which is the very label.
    fn live_a_month(&mut self) {
        self.period += 1;
        let asks = |number: &usize| {
            let [complaints, tenure] = attributes(*number);
            random((number, self.period)) % 100 < 5 + 10 * (complaints + 4 - tenure)
        };
        self.pass(2);
        self.send("/v1/events", (0..CUSTOMERS).filter(asks), |number| {
            json!({"specversion": "1.0", "id": self.period.to_string(), "source": "/crm", "type": "port_out", "subject": format!("c{number}")})
        });
        self.send("/v1/imports/tags?force=true", 0..CUSTOMERS, |number| {
            json!({"customer": format!("c{number}"), "source": "crm", "set": {"has_asked": asks(&number)}})
        });
        self.pass(12);
        self.pass(16);
    }

    fn prediction(&self) -> Json {
        self.nodes.client().get(PATH).ok()["predictions"][0].take()
    }

    fn train(&self) -> Json {
        self.post(PATH, &json!({}));
        until("the training", || {
            Some(self.prediction()).filter(|prediction| prediction["is_training"] == false)
        })
    }

    #[track_caller]
    fn post(&self, path: &str, body: &Json) -> Json {
        ok(&self.nodes.client().json("POST", path, body)).json()
    }

    /// Uploads the author's own file, with another title.
    fn apply(&self, title: &str, mut options: Json) -> Json {
        options["files"] = json!([{"name": "all.yaml", "text": PLAYBOOK.replace("Stay", title)}]);
        self.post("/v1/playbooks", &options)
    }

    fn active(&self) -> Json {
        self.nodes.client().get("/v1/playbooks/active").ok()
    }

    fn title_and_trees(&self) -> (Json, bool) {
        (self.active()["document"]["offers"][0]["title"].take(), self.prediction()["trees"].is_object())
    }

    fn in_days(&self, days: i64) -> Timestamp {
        (self.nodes.site.clock.clock())().plus_ms(days * DAY_MS)
    }
}

#[test]
fn a_cluster_trains_by_itself_and_learns_nothing_from_a_tag_that_followed_the_outcome() {
    let mut operator = Operator::start(2, PLAYBOOK);
    assert_eq!(operator.train()["training"]["result"], "too_short");
    operator.live_a_month();
    assert_eq!(operator.prediction()["trees"], Json::Null);

    let client = operator.nodes.client();
    ok(&client.send("DELETE", "/v1/customers/c0", &[], b""));
    let withdrawal = json!([{"purpose": "profiling", "channel": "any", "state": "withdrawn"}]);
    ok(&client.json("PUT", "/v1/customers/c1/consents", &withdrawal));
    operator.live_a_month();

    let prediction = operator.prediction();
    let trees = &prediction["trees"];
    assert_eq!(
        (&prediction["training"]["result"], &trees["check"]["customers"]),
        (&json!("published"), &json!(CONSENTING - 2))
    );
    assert!((0.65..0.8).contains(&trees["check"]["accuracy"].as_f64().unwrap()), "{trees}");
    assert_eq!(trees["importance"][2]["tag"], "has_asked");

    let view = |number: usize| operator.nodes.clients[1].get(&format!("/v1/customers/c{number}")).ok();
    let worst = view((2..CONSENTING).find(|number| attributes(*number) == [4, 0]).unwrap());
    assert_eq!(
        (&worst["tags"]["risk_decile"]["value"], &worst["predictions"][0]["decile"]),
        (&json!(10), &json!(10))
    );
    assert_eq!(view(1)["predictions"], Json::Null);

    operator.live_a_month();
    let period = operator.prediction()["periods"][0].take();
    assert!(
        period["accuracy"].as_f64() > Some(0.65) && period["deciles"][9]["lift"].as_f64() > Some(1.3),
        "{period}"
    );
}

#[test]
fn trees_block_no_other_change_and_stay_away_after_a_rollback() {
    let mut operator = Operator::start(1, PLAYBOOK);
    let first = operator.active()["id"].take();
    operator.apply("Scheduled", json!({"at": operator.in_days(61).to_string()}));
    let stored = operator.apply("Stored", json!({}));
    operator.live_a_month();
    operator.live_a_month();
    assert_eq!(operator.title_and_trees(), (json!("Stay"), true));

    operator.apply("Stay", json!({"activate": true, "began_from": first}));
    operator.pass(2);
    until("the schedule", || (operator.title_and_trees() == (json!("Scheduled"), true)).then_some(()));
    let activated =
        operator.post(&format!("/v1/playbooks/{}/activate", stored["id"].as_str().unwrap()), &json!({}));
    assert_eq!((operator.title_and_trees(), &activated["active"]), ((json!("Stored"), true), &json!(true)));
    operator.apply("Stay", json!({"activate": true}));
    assert_eq!(
        operator.title_and_trees(),
        (json!("Stay"), true),
        "files that were active before are no rollback"
    );
    assert_eq!(operator.train()["training"]["result"], "active");

    // This one is stored with the trees that are about to be rolled back.
    operator.apply("Later", json!({"at": operator.in_days(1).to_string()}));
    operator.post(&format!("/v1/playbooks/{}/activate", first.as_str().unwrap()), &json!({}));
    assert_eq!(operator.title_and_trees(), (json!("Stay"), false));
    assert_eq!(operator.train()["training"]["result"], "known");
    operator.pass(2);
    until("the schedule", || (operator.title_and_trees() == (json!("Later"), false)).then_some(()));
}

#[test]
fn a_period_stays_open_while_the_files_of_its_outcome_are_missing() {
    let operator = Operator::start(1, PLAYBOOK);
    let send_days = |days_ago: Range<i64>| {
        for at in days_ago.map(|days| operator.in_days(-days).to_string()) {
            operator.send("/v1/events", 0..20, |number| {
                json!({"specversion": "1.0", "id": at, "source": "/crm", "type": "port_out", "time": at, "subject": format!("c{number}")})
            });
        }
        // The first pass saves the counts of the days.
        operator.pass(0);
        operator.pass(0);
    };

    operator.pass(6);
    send_days(1..6);
    operator.pass(9);
    assert_eq!(operator.prediction()["training"], Json::Null);
    send_days(1..10);
    assert_eq!(operator.prediction()["training"]["result"], "too_short");
}

#[test]
#[ignore = "long"]
fn a_large_control_group_is_learned_from_alone() {
    let text = format!("{PLAYBOOK}holdouts: [{{id: universal, share: 0.5, salt: s}}]");
    let operator = Operator { nodes: Setup::start(site(&text), 1), period: 0 };
    let customer = |number: usize| format!("c{number}");
    operator.send(
        "/v1/imports/tags",
        0..11_000,
        |number| json!({"customer": customer(number), "source": "crm", "set": {"tenure": 1}}),
    );
    operator.send("/v1/imports/consents", 0..11_000, |number| {
        json!({"customer": customer(number), "purpose": "profiling", "channel": "any", "state": "granted"})
    });
    operator.pass(0);
    operator.pass(1);

    let files = [("all.yaml".to_owned(), text)];
    let playbook = compiler::compile::compile(&files, &Dictionary::default()).unwrap().playbook;
    for id in (0..100).map(customer) {
        let export = operator.nodes.client().get(&format!("/v1/customers/{id}/export")).to_string();
        assert_eq!(export.contains("training_rows"), is_in_holdout(&playbook.holdouts[0], &id), "{export}");
    }
}

#[test]
fn trees_wait_in_a_draft_where_approval_is_required() {
    let mut operator = Operator::start(1, &format!("{PLAYBOOK}approvals: 1"));
    operator.live_a_month();
    operator.live_a_month();

    let prediction = operator.prediction();
    assert_eq!((&prediction["training"]["result"], &prediction["trees"]), (&json!("submitted"), &Json::Null));
    let draft = operator.nodes.client().get("/v1/drafts/trees-risk").ok();
    assert_eq!((&draft["state"], &draft["approvals_missing"]), (&json!("submitted"), &json!(1)), "{draft}");
}
