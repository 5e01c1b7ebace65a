//! A node, its store, its clock, and the gateway of its channels.

use crate::{Json, RawClient, Reply, json};
use node::harness::{Site, TestCluster, test_options};
use node::{NodeOptions, TestClock};
use node_api::url::encode;
use playbook::Timestamp;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::Faulty;
use tests::harness::until;

pub const MINUTE: Duration = Duration::from_secs(60);
pub const HOUR: Duration = Duration::from_secs(3_600);
const START: &str = "2031-03-10T12:00:00Z";
/// The address of links.
pub const LINKS: &str = "https://go.example";

/// Every offer is for customers whose tag `gets` names it. `PURPOSE`, `TEXTS` and `GATEWAY` are filled in.
const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
tags: [{id: gets, type: string}, {id: msisdn, type: string, private: true}]
events: [{type: joined}, {type: qualified}]
explore: {start: 0, steady: 0, ramp: 1d}
offers:
  - {id: welcome, purpose: PURPOSE, value: {clv: 1}, answer_within: 1m, rules: {eligible: "t.gets == 'welcome'"}, content: TEXTS}
  - {id: sale, purpose: PURPOSE, value: {clv: 1}, rules: {eligible: "t.gets == 'sale'"}, content: TEXTS}
  - {id: afternoon, purpose: PURPOSE, value: {clv: 1}, rules: {eligible: "t.gets == 'afternoon'"}, content: TEXTS}
  - {id: campaign, purpose: PURPOSE, value: {clv: 1}, rules: {eligible: "t.gets == 'campaign'"}, content: TEXTS}
  - {id: notice, purpose: service, kind: service, value: {clv: 1}, rules: {eligible: "t.gets == 'notice'"}, content: TEXTS}
journeys:
  - id: greeting
    entry: {on: joined}
    steps:
      - {id: rest, wait: {for: 1h}, then: greet}
      - {id: greet, message: {channel: sms, purpose: PURPOSE, content: {text: Hello}}, then: end}
  - id: upsell
    entry: {on: qualified}
    steps:
      - {id: rest, wait: {for: 1h}, then: sell}
      - {id: sell, offer: sale, send: sms, on_accept: end, on_reject: end, on_ignore: {after: 1h, then: end}}
channels:
  sms: {kind: webhook, url: "GATEWAY", to: t.msisdn, retry_first: 30m, retry_most: 30m}
  shortcode: {kind: http, url: "GATEWAY", to: t.msisdn, sms: false, replies: {address: from, text: content, id: id, response: ACK/Jasmin}}
  bulk:
    kind: http
    url: "GATEWAY"
    to: t.msisdn
    sms: false
    replies: {each: results, address: from, text: text}
    receipts: {each: batches.reports, customer: customer, contact_id: id, status: status, statuses: {OK: delivered}}
  indexed: {kind: http, url: "GATEWAY", replies: {address: results.0.from, text: results.0.text}}
  mail: {kind: webhook, url: "GATEWAY", to: {alias: email}}
  slow: {kind: webhook, url: "GATEWAY", in_flight: 1, retry_first: 30m, retry_most: 30m}
"#;

#[derive(Default)]
pub struct GatewayState {
    /// The messages that it took.
    pub taken: Vec<Json>,
    /// What it answers instead of 200.
    pub status: Option<u16>,
    /// The answers that were not 200.
    pub failures: usize,
    /// Decides in place of `status`.
    pub script: Option<GatewayScript>,
}

/// The status for a message, and how long the gateway takes to send it.
pub type GatewayScript = Box<dyn FnMut(&Json) -> (u16, Duration) + Send>;

pub struct OptOutFixture {
    pub client: RawClient,
    pub clock: TestClock,
    pub store: Arc<Faulty>,
    pub purpose: &'static str,
    gateway: Arc<Mutex<GatewayState>>,
    cluster: TestCluster,
    _dir: tempfile::TempDir,
}

impl OptOutFixture {
    /// At noon of 10 March 2031. `more` is added to the playbook.
    pub fn start(purpose: &'static str, more: &str) -> OptOutFixture {
        OptOutFixture::start_with(purpose, more, |site| site.start(1))
    }

    /// Two nodes. `client` and `clock` are those of the node `slow`; returns also those of the other, which is `skew` ahead.
    pub fn start_with_skew(more: &str, slow: usize, skew: Duration) -> (OptOutFixture, RawClient, TestClock) {
        let fast_clock = TestClock::at(Timestamp::parse(START).unwrap());
        let mut fixture = OptOutFixture::start_with("marketing", more, |site| {
            let mut cluster = site.start(2);
            wait_for_shards(&cluster);
            site.restart_with(&mut cluster, 1, &site.options, &fast_clock);
            wait_for_shards(&cluster);
            cluster
        });

        let fast_clock =
            if slow == 0 { fast_clock } else { std::mem::replace(&mut fixture.clock, fast_clock) };
        fast_clock.advance(skew);
        fixture.client = RawClient(fixture.cluster.nodes[slow].address());
        let fast_client = RawClient(fixture.cluster.nodes[1 - slow].address());
        (fixture, fast_client, fast_clock)
    }

    fn start_with(
        purpose: &'static str,
        more: &str,
        start: impl FnOnce(&Site) -> TestCluster,
    ) -> OptOutFixture {
        let (url, gateway) = start_gateway();
        let text = PLAYBOOK.replace("TEXTS", "{sms: {text: Hi}, mail: {text: Hi}, slow: {text: Hi}}");
        let text = text.replace("PURPOSE", purpose).replace("GATEWAY", &url) + more;
        let options = NodeOptions { shard_count: 4, links_url: Some(LINKS.into()), ..test_options() };
        let now = Timestamp::parse(START).unwrap();
        let site = Site::new(now, options).with_playbook(&text);
        let cluster = start(&site);
        let client = RawClient(cluster.nodes[0].address());
        until("the node is ready", || (client.get("/readyz").status == 200).then_some(()));
        OptOutFixture {
            client,
            clock: site.clock,
            store: site.store,
            purpose,
            gateway,
            cluster,
            _dir: site.dir,
        }
    }

    pub fn catch_up(&self) {
        self.cluster.catch_up().unwrap();
    }

    /// The answer to a request that has to succeed.
    pub fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        ok(&self.client.json(method, path, body)).json()
    }

    /// The same for a path below a customer.
    pub fn call_for(&self, customer: &str, method: &str, path: &str, body: &Json) -> Json {
        self.call(method, &format!("/v1/customers/{}{path}", encode(customer)), body)
    }

    pub fn view(&self, customer: &str) -> Json {
        ok(&self.client.get(&format!("/v1/customers/{}", encode(customer)))).json()
    }

    pub fn tag(&self, customer: &str, set: &Json) {
        self.call_for(customer, "PATCH", "/tags", &json!({"source": "crm", "set": set}));
    }

    pub fn grant(&self, customer: &str, purposes: &[&str]) {
        let grant = |purpose| json!({"purpose": purpose, "channel": "any", "state": "granted", "at": "2031-03-01T00:00:00Z"});
        self.call_for(customer, "PUT", "/consents", &purposes.iter().map(grant).collect());
    }

    /// A customer with this number, who consents.
    pub fn add(&self, customer: &str, number: &str) {
        self.grant(customer, &[self.purpose, "profiling"]);
        self.tag(customer, &json!({"msisdn": number, "gets": "sale"}));
    }

    /// Decides what to send, and has the node send it.
    pub fn deliver(&self, customer: &str, channel: &str) -> Json {
        self.call_for(
            customer,
            "POST",
            "/decisions",
            &json!({"channel": channel, "direction": "outbound", "deliver": true}),
        )
    }

    /// The same, and waits until the gateway has taken the message and the customer knows.
    pub fn send(&self, customer: &str, channel: &str) -> Json {
        let decision = self.deliver(customer, channel);
        let contact_id = decision["items"][0]["contact_id"].as_str().unwrap_or_else(|| panic!("{decision}"));
        let message = until("the message arrives", || {
            self.received(customer).into_iter().find(|message| message["contact_id"] == contact_id)
        });
        self.settle(customer);
        message
    }

    /// Why nothing is sent now; `None`: something would be.
    pub fn withheld_reason(&self, customer: &str, channel: &str) -> Option<String> {
        let looked = self.call_for(
            customer,
            "POST",
            "/decisions",
            &json!({"channel": channel, "direction": "outbound", "look": true}),
        );
        if !looked["items"].as_array().unwrap().is_empty() {
            return None;
        }
        let codes =
            looked["withheld"].as_array().unwrap().iter().map(|withheld| withheld["code"].as_str().unwrap());
        Some(
            codes
                .filter(|code| !["not_eligible", "missing_tag"].contains(code))
                .collect::<Vec<_>>()
                .join(" "),
        )
    }

    /// Waits until nothing waits for the customer any more.
    pub fn settle(&self, customer: &str) {
        until(&format!("nothing waits for {customer}"), || {
            let outbox = self.view(customer)["outbox"].take();
            (outbox["waiting"] == json!([]) && outbox["deferred"] == json!([])).then_some(())
        });
    }

    /// The messages to a customer that the gateway took.
    pub fn received(&self, customer: &str) -> Vec<Json> {
        self.gateway
            .lock()
            .unwrap()
            .taken
            .iter()
            .filter(|message| message["customer"] == customer)
            .cloned()
            .collect()
    }

    /// Has the gateway answer the message that `send` causes with this status.
    pub fn failing(&self, status: u16, send: impl FnOnce()) {
        let before = {
            let mut gateway = self.gateway.lock().unwrap();
            gateway.status = Some(status);
            gateway.failures
        };
        send();
        until("the attempt fails", || (self.gateway.lock().unwrap().failures > before).then_some(()));
        self.gateway.lock().unwrap().status = None;
    }

    /// Keeps the gateway from answering meanwhile.
    pub fn stalling(&self, meanwhile: impl FnOnce()) {
        let _gateway = self.gateway.lock().unwrap();
        meanwhile();
    }

    /// Posts a reply to the channel `shortcode`, as Jasmin does.
    pub fn reply_by_form(&self, number: &str, fields: &str) -> Reply {
        let form = format!("from={}&{fields}", number.trim_start_matches('+'));
        let headers = [("content-type", "application/x-www-form-urlencoded")];
        self.client.send("POST", "/v1/channels/shortcode/replies", &headers, form.as_bytes())
    }

    /// Posts a form to the unsubscribe link of a message.
    pub fn unsubscribe(&self, message: &Json, origin: &str, form: &str) -> String {
        let path = message["unsubscribe_url"]
            .as_str()
            .and_then(|url| url.strip_prefix(LINKS))
            .unwrap_or_else(|| panic!("{message}"));
        let headers = [("origin", origin), ("content-type", "application/x-www-form-urlencoded")];
        String::from_utf8(ok(&self.client.send("POST", path, &headers, form.as_bytes())).body.clone())
            .unwrap()
    }
}

fn wait_for_shards(cluster: &TestCluster) {
    let is_settled = |client: RawClient| {
        if client.get("/readyz").status != 200 {
            return false;
        }
        let state = client.get("/v1/cluster").json()["agreed"].take();
        let members = state["members"].as_array().unwrap();
        state["handovers"] == json!([])
            && members.iter().filter(|member| member["owned_count"] == 2).count() == 2
    };
    until("both nodes have their shards", || {
        cluster.nodes.iter().all(|node| is_settled(RawClient(node.address()))).then_some(())
    });
}

#[track_caller]
pub fn ok(reply: &Reply) -> &Reply {
    assert!((200..400).contains(&reply.status), "{}: {}", reply.status, String::from_utf8_lossy(&reply.body));
    reply
}

/// Its threads end with the test's process.
pub fn start_gateway() -> (String, Arc<Mutex<GatewayState>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let state = Arc::<Mutex<GatewayState>>::default();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let shared = Arc::clone(&state);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let state = Arc::clone(&shared);
            std::thread::spawn(move || handle_request(&stream, &state));
        }
    });
    (url, state)
}

fn handle_request(mut stream: &TcpStream, state: &Mutex<GatewayState>) {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> =
        reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length =
        head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap()];
    reader.read_exact(&mut body).unwrap();
    let message = serde_json::from_slice(&body).unwrap();

    let mut state = state.lock().unwrap();
    let fixed = (state.status.unwrap_or(200), Duration::ZERO);
    let (status, delay) = state.script.as_mut().map_or(fixed, |script| script(&message));
    match status {
        200 => state.taken.push(message),
        _ => state.failures += 1,
    }
    drop(state);

    std::thread::sleep(delay);
    // The node may have timed out.
    let _ = write!(stream, "HTTP/1.1 {status} X\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
}
