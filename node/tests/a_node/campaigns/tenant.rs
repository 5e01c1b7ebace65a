//! Nodes with a playbook for campaigns, a test clock, and one gateway.

use crate::fixture::Setup;
use crate::opt_outs::site::{GatewayState, LINKS, ok, start_gateway};
use crate::{Json, RawClient, json};
use node::harness::{Site, test_options};
use node::{NodeOptions, TestClock};
use playbook::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tests::harness::until;

pub const SHARDS: u64 = 64;

/// The text of `linked` fits one part until its link is replaced by a longer one.
const PLAYBOOK: &str = r#"
tenant: {zone: Europe/Berlin}
tags: [{id: score, type: number}]
events: [{type: renewal.due}, {type: bought, data: {worth: number}}]
explore: {start: 0, steady: 0, ramp: 1d}
quiet_hours: [{match: "c.purpose == 'marketing'", local: ["21:00-08:00"], on_hit: defer, expire: 24h}]
offers:
  - {id: sale, purpose: marketing, value: {clv: "t.score"}, content: {sms: {text: Hi}}}
  - {id: linked, purpose: marketing, value: {clv: 0.5}, content: {default: {text: "FILLER https://a.example/b"}}}
journeys:
  - id: renewal
    entry: {on: renewal.due, when: "t.score >= 3", reentry: 1h}
    steps: [{id: remind, message: {channel: sms, purpose: marketing, content: {text: Renew}}, then: end}]
channels:
  sms: {kind: webhook, url: "GATEWAY", retry_first: 30m, retry_most: 30m}
"#;

pub struct Tenant {
    pub nodes: Setup,
    pub clock: TestClock,
    pub gateway: Arc<Mutex<GatewayState>>,
}

impl Tenant {
    /// `more` is added to the playbook.
    pub fn start(node_count: usize, now: &str, more: &str) -> Tenant {
        Tenant::start_on(Tenant::site(now), node_count, more)
    }

    pub fn site(now: &str) -> Site {
        let options =
            NodeOptions { shard_count: SHARDS as u32, links_url: Some(LINKS.into()), ..test_options() };
        Site::new(Timestamp::parse(now).unwrap(), options)
    }

    pub fn start_on(site: Site, node_count: usize, more: &str) -> Tenant {
        let (url, gateway) = start_gateway();
        let text = format!("{PLAYBOOK}{more}").replace("GATEWAY", &url).replace("FILLER", &"a".repeat(135));
        Tenant {
            clock: site.clock.clone(),
            nodes: Setup::start(site.with_playbook(&text), node_count),
            gateway,
        }
    }

    pub fn client(&self) -> &RawClient {
        &self.nodes.clients[0]
    }

    #[track_caller]
    pub fn post(&self, path: &str, body: &Json) -> Json {
        ok(&self.client().json("POST", path, body)).json()
    }

    /// Customers `c0`, `c1`, … with these scores, who consent.
    pub fn populate(&self, scores: impl IntoIterator<Item = f64>) {
        let grant = |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted"});
        for (number, score) in scores.into_iter().enumerate() {
            let path = format!("/v1/customers/c{number}");
            ok(&self.client().json(
                "PUT",
                &format!("{path}/consents"),
                &json!([grant("marketing"), grant("profiling")]),
            ));
            ok(&self.client().json(
                "PATCH",
                &format!("{path}/tags"),
                &json!({"source": "crm", "set": {"score": score}}),
            ));
        }
    }

    /// Like [`Tenant::populate`] with equal scores, but quick.
    pub fn import(&self, count: usize) {
        self.send_lines(
            "/v1/imports/tags",
            count,
            |customer| json!({"customer": customer, "source": "crm", "set": {"score": 5}}),
        );
        for purpose in ["marketing", "profiling"] {
            self.send_lines("/v1/imports/consents", count, |customer| {
                json!({"customer": customer, "purpose": purpose, "channel": "any", "state": "granted"})
            });
        }
    }

    /// Sends a line for each of the first so many customers.
    pub fn send_lines(&self, path: &str, count: usize, line: impl Fn(String) -> Json) {
        let lines = Vec::from_iter((0..count).map(|number| line(format!("c{number}")).to_string()));
        for lines in lines.chunks(1_000) {
            assert_eq!(self.client().lines(path, &lines.join("\n")).ok()["rejected"], json!([]));
        }
    }

    /// With `None`, the gateway takes messages again.
    pub fn set_gateway_status(&self, status: Option<u16>) {
        self.gateway.lock().unwrap().status = status;
    }

    pub fn set_gateway_script(&self, script: impl FnMut(&Json) -> (u16, Duration) + Send + 'static) {
        self.gateway.lock().unwrap().script = Some(Box::new(script));
    }

    /// Moves the clock, and waits for what is then due.
    pub fn pass(&self, seconds: u64) {
        self.clock.advance(Duration::from_secs(seconds));
        self.nodes.cluster.settle_within(Duration::from_secs(300)).unwrap();
    }

    /// All pages of a list of messages. `path` ends with `?` or `&`.
    pub fn list(&self, path: &str, field: &str) -> Vec<Json> {
        let page = |cursor: &str| self.client().get(&format!("{path}limit=1000{cursor}")).ok();
        let pages = std::iter::successors(Some(page("")), |last| {
            Some(page(&format!("&cursor={}", last["next_cursor"].as_str()?)))
        });
        pages.flat_map(|page| page[field].as_array().unwrap().clone()).collect()
    }

    /// A run by text message for `sale` at a high rate, unless `fields` say otherwise.
    pub fn body(run: &str, fields: &Json) -> Json {
        let mut body = json!({"run": run, "channel": "sms", "offers": ["sale"], "rate": 10_000});
        body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        body
    }

    #[track_caller]
    pub fn begin(&self, run: &str, fields: &Json) -> Json {
        self.post("/v1/campaigns", &Tenant::body(run, fields))
    }

    /// The code of the error that such a request gets.
    pub fn refusal(&self, run: &str, fields: &Json) -> Json {
        self.client().json("POST", "/v1/campaigns", &Tenant::body(run, fields)).json()["code"].take()
    }

    #[track_caller]
    pub fn change(&self, run: &str, verb: &str) -> Json {
        self.post(&format!("/v1/campaigns/{run}/{verb}"), &json!({}))
    }

    pub fn show(&self, run: &str) -> Json {
        self.client().get(&format!("/v1/campaigns/{run}")).json()
    }

    /// The run, when it has ended and its counts are complete.
    pub fn ended(&self, run: &str) -> Json {
        until(&format!("{run} has ended"), || {
            Some(self.show(run)).filter(|run| run["state"] == "ended" && run["job"].is_null())
        })
    }

    /// Activates the first playbook with some texts replaced.
    pub fn publish_with(&self, changes: &[(&str, &str)]) {
        let mut text = std::fs::read_to_string(self.nodes.site.dir.path().join("playbook/all.yaml")).unwrap();
        for (from, to) in changes {
            assert!(text.contains(from), "the playbook has no {from}");
            text = text.replace(from, to);
        }
        let file = json!({"name": "all.yaml", "text": text});
        self.post("/v1/playbooks", &json!({"files": [file], "activate": true}));
    }

    pub fn hold(&self, scope: &str, id: &str) {
        self.post("/v1/holds", &json!({"scope": scope, "id": id, "reason": "a test"}));
    }

    pub fn release(&self, hold: &str) {
        ok(&self.client().send("DELETE", &format!("/v1/holds/{hold}"), &[], b""));
    }

    pub fn outbox(&self, number: usize) -> Json {
        self.client().get(&format!("/v1/customers/c{number}")).json()["outbox"].take()
    }

    /// Waits until nothing waits for the first so many customers.
    pub fn settle(&self, count: usize) {
        for number in 0..count {
            let is_empty = |outbox: &Json| outbox["waiting"] == json!([]) && outbox["deferred"] == json!([]);
            until("the outbox is empty", || Some(self.outbox(number)).filter(is_empty));
        }
    }

    /// The different messages that the gateway took, by customer.
    pub fn received(&self) -> BTreeMap<String, BTreeSet<String>> {
        let mut received = BTreeMap::<String, BTreeSet<String>>::new();
        for message in &self.gateway.lock().unwrap().taken {
            let text = |field: &str| message[field].as_str().unwrap().to_owned();
            received.entry(text("customer")).or_default().insert(text("contact_id"));
        }
        received
    }

    pub fn message_count(&self) -> usize {
        self.received().values().map(BTreeSet::len).sum()
    }

    pub fn advance_to(&self, time: &str) {
        let ms = Timestamp::parse(time).unwrap().since_ms(self.clock.clock()());
        self.clock.advance(Duration::from_millis(ms.try_into().unwrap()));
    }

    pub fn catch_up(&self) {
        self.nodes.cluster.catch_up().unwrap();
    }

    pub fn stop(self) {
        self.nodes.cluster.stop().unwrap();
    }
}
