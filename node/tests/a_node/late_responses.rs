//! Accumulating models under late responses, delayed messages and edits.

use crate::{Json, RawClient, json};
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use std::ops::Range;
use std::time::Duration;
use tests::harness::wait_until;

/// With 4,000 declared tags, this many examples fill a batch.
const BATCH: usize = 1_000;
/// One customer in this many accepts.
const ACCEPTING: usize = 8;

struct Tenant {
    site: Site,
    cluster: TestCluster,
    client: RawClient,
}

fn playbook(offer_keys: &str) -> String {
    let tags: String = (0..4_000).map(|number| format!("{{id: t{number}, type: int}}, ")).collect();
    format!(
        "tags: [{tags}]
channels: {{app: {{kind: inbound}}, sms: {{kind: file, path: sms.ndjson}}}}
offers: [{{id: pack, purpose: service, value: {{clv: '1'}}, {offer_keys}}}]"
    )
}

impl Tenant {
    fn start(offer_keys: &str) -> Tenant {
        let options = test_options();
        let now = Timestamp::parse("2031-03-10T12:10:00Z").unwrap();
        Tenant::from_site(Site::new(now, options).with_playbook(&playbook(offer_keys)))
    }

    fn from_site(site: Site) -> Tenant {
        let cluster = site.start(1);
        let client = RawClient(cluster.nodes[0].address());
        wait_until("the node is ready", || client.get("/readyz").status == 200);
        Tenant { site, cluster, client }
    }

    fn restart(self) -> Tenant {
        self.cluster.stop().unwrap();
        Tenant::from_site(self.site)
    }

    fn post(&self, path: &str, body: &Json) -> Json {
        let reply = self.client.json("POST", path, body);
        assert!(reply.status < 300, "{path}: {}", reply.json());
        reply.json()
    }

    fn publish(&self, offer_keys: &str) -> Json {
        self.post(
            "/v1/playbooks",
            &json!({"files": [{"name": "all.yaml", "text": playbook(offer_keys)}], "activate": true}),
        )
    }

    fn decide(&self, customers: Range<usize>, channel: &str) -> Vec<Json> {
        let request =
            json!({"channel": channel, "direction": if channel == "app" { "inbound" } else { "outbound" }});
        customers.map(|number| self.post(&format!("/v1/customers/c{number}/decisions"), &request)).collect()
    }

    /// Reports a response to every `step`th decision.
    fn respond(&self, decisions: &[Json], step: usize, response: &str, hours_ago: i64) {
        let at = self.site.clock.clock()().plus_ms(-hours_ago * 3_600_000).to_string();
        for decision in decisions.iter().step_by(step) {
            let body = json!({"decision_id": decision["decision_id"], "offer": "pack", "response": response, "at": at});
            let reply = self
                .post(&format!("/v1/customers/{}/responses", decision["customer"].as_str().unwrap()), &body);
            assert_eq!(reply["applied"], true, "{reply}");
        }
    }

    fn wait_hours(&self, hours: u64) {
        self.cluster.catch_up().unwrap();
        self.site.clock.advance(Duration::from_secs(hours * 3_600));
        (0..2).for_each(|_| self.cluster.catch_up().unwrap());
    }

    fn model(&self) -> Json {
        self.client.get("/v1/learning").json()["model"].take()
    }

    /// Checks that the learned model decides, with a prediction within a quarter of the true rate for a new customer.
    #[track_caller]
    fn assert_accurate(&self, customer: usize, channel: &str) {
        let predicted =
            self.decide(customer..customer + 1, channel)[0]["items"][0]["propensity"].as_f64().unwrap();
        let model = self.model();
        assert!((predicted * ACCEPTING as f64 - 1.0).abs() < 0.25, "{predicted}: {model}");
        assert!(
            model["decides"] != "bayes" && model["fallback"].is_null() && model["miscalibrated"].is_null(),
            "{model}"
        );
    }

    #[track_caller]
    fn assert_learned_from(&self, impressions: usize) {
        let model = self.model();
        let counts = ["weighted_impressions", "weighted_acceptances"]
            .map(|name| model[name].as_f64().unwrap() as usize);
        assert_eq!(counts, [impressions, impressions / ACCEPTING], "{model}");
    }
}

#[test]
fn late_acceptances_replace_their_non_responses_and_survive_an_edit_of_the_prior() {
    let tenant = Tenant::start("prior: {default: 0.5}, answer_within: 1h");
    let decisions = tenant.decide(0..BATCH, "app");
    tenant.wait_hours(48);
    tenant.respond(&decisions, ACCEPTING, "accepted", 48);
    tenant.wait_hours(2);
    tenant.assert_learned_from(BATCH);
    tenant.assert_accurate(BATCH, "app");

    assert_eq!(tenant.publish("prior: {default: 0.125}, answer_within: 1h")["breaks"], Json::Null);
    tenant.assert_accurate(BATCH + 1, "app");
    assert_eq!(tenant.publish("family: other")["breaks"][0]["code"], "disturbs_model");
    tenant.cluster.stop().unwrap();
}

#[test]
#[ignore = "long"]
fn missing_acceptances_trip_the_calibration_check_until_they_arrive() {
    let tenant = Tenant::start("prior: {default: 0.5}, answer_within: 1h");
    tenant.respond(&tenant.decide(0..BATCH, "app"), ACCEPTING, "accepted", 0);
    tenant.wait_hours(3);
    tenant.publish("prior: {default: 0.125}, answer_within: 1h");
    let decisions = tenant.decide(BATCH..2 * BATCH, "app");
    tenant.wait_hours(48);
    let model = tenant.model();
    assert!(
        model["miscalibrated"] == json!(["interactions"]) && model["fallback"] == "interactions is drifting",
        "{model}"
    );

    let tenant = tenant.restart();
    tenant.respond(&decisions, ACCEPTING, "accepted", 48);
    tenant.wait_hours(2);
    tenant.assert_learned_from(2 * BATCH);
    assert_eq!(tenant.client.get("/v1/learning/models/interactions").json()["changed_at"], Json::Null);

    // The learner now expects such reports.
    tenant.decide(2 * BATCH..3 * BATCH, "app");
    tenant.wait_hours(40);
    tenant.assert_accurate(3 * BATCH, "app");
    tenant.cluster.stop().unwrap();
}

#[test]
#[ignore = "long"]
fn a_message_matures_with_the_window_that_it_was_sent_with() {
    let tenant = Tenant::start("prior: {default: 0.5}, answer_within: 6h");
    let decisions = tenant.decide(0..BATCH, "sms");
    tenant.wait_hours(3);
    tenant.respond(&decisions, 1, "sent", 0);
    tenant.publish("prior: {default: 0.5}, answer_within: 1h");
    tenant.wait_hours(4);
    tenant.respond(&decisions, ACCEPTING, "accepted", 0);
    tenant.wait_hours(3);
    wait_until("the non-responses are counted", || {
        tenant.cluster.catch_up().is_ok() && tenant.client.get("/v1/learning").json()["impressions"] == BATCH
    });
    tenant.wait_hours(3);
    tenant.assert_learned_from(BATCH);
    tenant.assert_accurate(BATCH, "sms");
    let band = tenant.client.get("/v1/learning/models/interactions").json()["calibration"][0].take();
    assert_eq!(band, json!({"outcomes": BATCH, "told": 0.5, "seen": 0.125}));
    tenant.cluster.stop().unwrap();
}
