//! Clusters in which one node's wall clock is wrong.

use crate::opt_outs::site::{GatewayState, HOUR, ok, start_gateway};
use crate::{Json, RawClient, Reply, json};
use cluster::ShardCount;
use node::harness::{Site, TestCluster, test_options};
use node::{NodeOptions, TestClock};
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tests::harness::until;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
tags: [{id: age, type: int}]
explore: {start: 0, steady: 0, ramp: 1d}
quiet_hours: []
offers: [{id: notice, kind: service, purpose: service, value: {clv: 1}, content: {sms: {text: Hi}}}]
caps: [{id: daily, match: "c.purpose == 'service'", limit: 2, window: {rolling: 1d}, counts: reserved}]
channels: {sms: {kind: webhook, url: "GATEWAY"}}
"#;
const START: &str = "2031-03-10T12:00:00Z";
const TWO_DAYS_LATER: &str = "2031-03-12T12:00:00Z";
const SHARDS: u32 = 8;

/// The last node can have a clock of its own.
struct Fixture {
    cluster: TestCluster,
    site: Site,
    gateway: Arc<Mutex<GatewayState>>,
}

impl Fixture {
    fn start(node_count: usize) -> Fixture {
        let (url, gateway) = start_gateway();
        let options = NodeOptions { shard_count: SHARDS, deadline_ms: 1_500, ..test_options() };
        let site = Site::new(time(START), options).with_playbook(&PLAYBOOK.replace("GATEWAY", &url));
        let fixture = Fixture { cluster: site.start(node_count), site, gateway };
        fixture.wait_for_shards();
        fixture
    }

    fn restart_last(&mut self, clock: &TestClock) {
        let last = self.cluster.nodes.len() - 1;
        self.site.restart_with(&mut self.cluster, last, &self.site.options, clock);
    }

    fn client(&self, node: usize) -> RawClient {
        RawClient(self.cluster.nodes[node].address())
    }

    fn wait_for_shards(&self) {
        let node_count = self.cluster.nodes.len();
        until("all nodes are ready and have shards", || {
            let has_shards = |node| {
                let status = self.client(node).get("/v1/cluster").json();
                let share = u64::from(SHARDS) / node_count as u64;
                status["ready"] == true
                    && status["owned_shards"].as_u64() >= Some(share)
                    && status["agreed"]["handovers"] == json!([])
            };
            (0..node_count).all(has_shards).then_some(())
        });
    }

    fn customer_of(&self, node: &str) -> String {
        let shards = self.client(0).get("/v1/cluster/shards").json()["shards"].take();
        let is_owned = |id: &String| {
            let shard = ShardCount::new(SHARDS).unwrap().shard_of(CustomerId::hash_of(id));
            shards[shard.0 as usize]["node"] == node
        };
        (0..1_000).map(|number| format!("c{number}")).find(is_owned).expect("the node has a shard")
    }

    fn send_text(&self, node: usize, customer: &str, request_id: &str) -> Reply {
        let request =
            json!({"channel": "sms", "direction": "outbound", "deliver": true, "request_id": request_id});
        self.client(node).json("POST", &format!("/v1/customers/{customer}/decisions"), &request)
    }

    /// Whether a text is granted, once the request gets through.
    fn is_text_granted(&self, node: usize, customer: &str, request_id: &str) -> bool {
        succeed(|| self.send_text(node, customer, request_id))["items"] != json!([])
    }

    /// The page comes from a healthy node.
    fn wait_until_console_shows(&self, texts: &[&str]) {
        until(texts[0], || {
            let page = String::from_utf8(self.client(0).get("/console/operations").body).unwrap();
            texts.iter().all(|text| page.contains(text)).then_some(())
        });
    }

    fn wait_until_unready(&self, node: usize, reason: &str) {
        until(reason, || {
            let detail = self.client(node).get("/readyz").json()["detail"].take();
            detail.as_str()?.contains(reason).then_some(())
        });
    }
}

fn time(text: &str) -> Timestamp {
    Timestamp::parse(text).unwrap()
}

/// Repeats a request while it fails with a server error, as it may on a busy machine.
fn succeed(request: impl Fn() -> Reply) -> Json {
    ok(&until("the request gets through", || Some(request()).filter(|reply| reply.status < 500))).json()
}

#[test]
fn a_node_that_is_two_days_ahead_exceeds_no_cap_and_still_forwards_opt_outs() {
    tests::isolate!();
    let mut fixture = Fixture::start(3);
    let own_clock = TestClock::at(time(START));
    fixture.restart_last(&own_clock);
    fixture.wait_for_shards();
    succeed(|| fixture.client(0).send("POST", "/v1/cluster/freeze", &[], b""));
    let capped = fixture.customer_of("n2");
    assert!(fixture.is_text_granted(0, &capped, "first") && fixture.is_text_granted(0, &capped, "second"));

    // Unlike the system's clock, a test clock does not announce its jump, so a text in flight could expire before the next comparison.
    until("both texts are recorded as sent", || {
        let view = fixture.client(0).get(&format!("/v1/customers/{capped}")).json();
        view["contacts"].as_array()?.iter().all(|contact| contact["state"] == "sent").then_some(())
    });
    own_clock.advance(HOUR * 48);
    fixture.wait_until_unready(2, "172800 s ahead of the majority's");
    let wrong = fixture.client(2);
    assert_eq!(wrong.metric("node_clock_wrong"), Some(1.0));
    assert_eq!(wrong.metric("node_clock_skew_seconds"), Some(172_800.0));
    assert_eq!(fixture.client(0).metric("node_clock_wrong"), Some(0.0));
    for node in [0, 2] {
        let reply = fixture.send_text(node, &capped, "under the freeze");
        assert!(reply.status == 503 || reply.json()["items"] == json!([]), "{}", reply.json());
    }
    until("the node's jobs stand by", || {
        let jobs = wrong.get("/v1/jobs").json()["jobs"].take();
        let mut gated =
            jobs.as_array()?.iter().filter(|job| job["scope"] == "singleton" || job["name"] == "retention");
        gated.all(|job| job["state"] == "standby" || job["state"] == "finished").then_some(())
    });

    let other = format!("/v1/customers/{}", fixture.customer_of("n0"));
    let opt_out = json!([{"purpose": "marketing", "channel": "sms", "state": "withdrawn"}]);
    succeed(|| wrong.json("PUT", &format!("{other}/consents"), &opt_out));
    assert_eq!(succeed(|| fixture.client(1).get(&format!("{other}/consents")))["history"][0]["at"], START);
    succeed(|| wrong.send("DELETE", &other, &[], b""));
    let number = "+491701234567";
    succeed(|| wrong.json("POST", "/v1/blocklists/suppression", &json!({"add": [number]})));
    let lookup =
        || fixture.client(0).json("POST", "/v1/blocklists/suppression/lookup", &json!({"address": number}));
    assert_eq!(succeed(lookup)["listed"], true);
    succeed(|| {
        wrong.json("POST", "/v1/holds", &json!({"scope": "channel", "id": "sms", "reason": "a test"}))
    });
    assert_eq!(succeed(|| wrong.get("/v1/holds"))["holds"][0]["at"], START);
    succeed(|| wrong.send("DELETE", "/v1/holds/channel:sms", &[], b""));

    fixture.wait_until_console_shows(&[">Unhealthy<", "Wrong clock", "because the cluster is frozen"]);
    succeed(|| wrong.send("POST", "/v1/cluster/thaw", &[], b""));
    fixture.wait_until_console_shows(&[">Evicted<", "Wrong clock"]);
    for node in [0, 2] {
        let decision = succeed(|| fixture.send_text(node, &capped, &format!("after the thaw {node}")));
        assert_eq!((&decision["items"], &decision["withheld"][0]["cap"]), (&json!([]), &json!("daily")));
    }

    fixture.restart_last(&own_clock);
    assert_eq!(fixture.client(2).get("/readyz").status, 503);
    fixture.wait_until_unready(2, "ahead of the majority's");
    let texts = || {
        let gateway = fixture.gateway.lock().unwrap();
        let ids = gateway.taken.iter().map(|text| text["contact_id"].to_string());
        std::collections::BTreeSet::from_iter(ids).len()
    };
    assert_eq!(texts(), 2);

    fixture.site.clock.advance(HOUR * 48);
    until("the node is ready again", || (fixture.client(2).get("/readyz").status == 200).then_some(()));
    assert!(fixture.is_text_granted(2, &capped, "two days later"));
}

#[test]
fn jumps_of_a_clock_that_all_nodes_share_move_no_shard() {
    let fixture = Fixture::start(3);
    let owners = || fixture.client(0).get("/v1/cluster/shards").json()["shards"].take();

    // This spans several comparisons of the clocks.
    let before = owners();
    for step in 0..150 {
        fixture.site.clock.advance(Duration::from_secs(6 * 3_600));
        ok(&fixture.client(step % 3).get("/readyz"));
        std::thread::sleep(Duration::from_millis(20));
    }

    assert_eq!(owners(), before);
    fixture.cluster.stop().unwrap();
}

#[test]
fn two_nodes_that_disagree_both_serve_and_warn() {
    let mut fixture = Fixture::start(2);
    fixture.restart_last(&TestClock::at(time(TWO_DAYS_LATER)));
    fixture.wait_for_shards();

    for (node, warning) in ["behind another member's", "ahead of another member's"].into_iter().enumerate() {
        until(warning, || {
            let warnings = fixture.client(node).get("/v1/cluster").json()["configuration_warnings"].take();
            warnings.to_string().contains(warning).then_some(())
        });
        assert!(fixture.is_text_granted(node, &fixture.customer_of(&format!("n{node}")), "first"));
    }
}
