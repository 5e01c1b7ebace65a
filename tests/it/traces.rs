//! Traces over OTLP, as a receiver built on the official protocol package decodes them.

use crate::cluster::Fleet;
use crate::harness::node::free_port;
use crate::harness::{Gateway, Home, Node, Reply, rapport, tools, until};
use crate::outbound::playbook;
use serde_json::{Value as Json, json};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use tempfile::NamedTempFile;

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const CALLER_SPAN: &str = "7f7f7f7f7f7f7f7f";
const DECISIONS: &str = "POST /v1/customers/{id}/decisions";

/// `tests/servers/otlp/receiver.py`.
struct Receiver {
    child: Child,
    spans: NamedTempFile,
    url: String,
}

impl Receiver {
    fn start() -> Receiver {
        let port = free_port();
        let spans = NamedTempFile::new().unwrap();
        let mut command = Command::new("python3");
        command.arg(tools::pip_install("servers/otlp").join("receiver.py")).arg(port.to_string());
        let child = command.stdout(spans.reopen().unwrap()).stderr(Stdio::null()).spawn().unwrap();
        let receiver = Receiver { child, spans, url: format!("http://127.0.0.1:{port}") };
        until("the receiver to listen", || TcpStream::connect(("127.0.0.1", port)).ok());
        receiver
    }

    fn spans(&self) -> Vec<Json> {
        let text = std::fs::read_to_string(self.spans.path()).unwrap();
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn child(&self, parent: &Json, name: &str) -> Json {
        let is_it = |span: &Json| {
            span["trace"] == parent["trace"] && span["parent"] == parent["id"] && span["name"] == name
        };
        until(&format!("the span {name} under {parent}"), || self.spans().into_iter().find(is_it))
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        // An error means that it has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn decide(node: &Node, customer: &str, trace: &str, flags: &str, body: &Json) -> Reply {
    let parent = format!("00-{trace}-{CALLER_SPAN}-{flags}");
    let headers = [("content-type", "application/json"), ("traceparent", &*parent), ("tracestate", "a=2")];
    let path = format!("/v1/customers/{customer}/decisions");
    let reply = node.client().send("POST", &path, &headers, body.to_string().as_bytes());
    reply.ok();
    reply
}

#[test]
#[ignore = "long"]
fn one_trace_follows_a_request_across_two_nodes_to_the_gateway_without_personal_data() {
    tests::needs!("cql", "pip3");
    let receiver = Receiver::start();
    let gateway = Gateway::scripted(|_| 400);
    let fleet = Fleet::with(&["n1", "n2"], &[(ENDPOINT, &receiver.url), ("OTEL_BSP_SCHEDULE_DELAY", "100")]);
    let dir = playbook(&gateway.url("sms"), "{kind: inbound}", fleet.home(0).path());
    rapport(&[
        "playbook",
        "apply",
        dir.to_str().unwrap(),
        "--no-preflight",
        "--server",
        fleet.node(0).server(),
    ])
    .assert_success();
    let has_it =
        |node: &Node| node.client().get("/v1/playbooks/active").ok().to_string().contains("more-data");
    until("both nodes to have the playbook", || fleet.running().all(has_it).then_some(()));

    // A request without a context starts a trace, which also shows who owns the customer.
    let customer = "491701234567";
    fleet.node(0).client().tag(customer, &json!({"language": "klingon"})).ok();
    let load =
        until("the first load", || receiver.spans().into_iter().find(|span| span["name"] == "store load"));
    receiver.child(&json!({"trace": load["trace"], "id": ""}), "PATCH /v1/customers/{id}/tags");
    let owner = fleet.index_of(load["service.instance.id"].as_str().unwrap());
    let entry = 1 - owner;
    let trace = "5e".repeat(16);
    fleet.node(entry).client().grant(customer);
    let outbound = json!({"channel": "sms", "direction": "outbound", "deliver": true});
    decide(fleet.node(entry), customer, &trace, "01", &outbound);

    let request = receiver.child(&json!({"trace": trace, "id": CALLER_SPAN}), DECISIONS);
    let forward = receiver.child(&request, "forward");
    let turn = receiver.child(&forward, "turn");
    let save = receiver.child(&turn, "store save");
    let send = receiver.child(&turn, "send");
    let internal = 1;
    let server = 2;
    let client = 3;
    for (span, node, kind, attribute, value) in [
        (&request, entry, server, "http.response.status_code", json!(200)),
        (&forward, entry, client, "rapport.owner", json!(fleet.name(owner))),
        (&turn, owner, internal, "rapport.command", json!("decide")),
        (&save, owner, client, "service.name", json!("rapport")),
        (&send, owner, client, "error.type", json!("refused")),
    ] {
        let found = json!([span["service.instance.id"], span["kind"], span[attribute]]);
        assert_eq!(found, json!([fleet.name(node), kind, value]), "{span}");
    }
    assert_eq!(json!([turn["status"], send["status"]]), json!([0, 2]));
    let passed_on = format!("00-{trace}-{}-01", send["id"].as_str().unwrap());
    assert_eq!(gateway.received()[0].header("traceparent"), passed_on);
    assert_eq!(gateway.received()[0].header("tracestate"), "a=2");
    for span in receiver.spans().iter().map(Json::to_string) {
        assert!(
            [customer, "klingon", "More data", "127.0.0.1", "/readyz"]
                .iter()
                .all(|text| !span.contains(text)),
            "{span}"
        );
    }
}

#[test]
#[ignore = "long"]
fn only_sampled_traces_are_exported_and_a_stop_flushes_them() {
    tests::needs!("pip3");
    let receiver = Receiver::start();
    let sampler = ("OTEL_TRACES_SAMPLER", "parentbased_always_off");
    let node =
        Home::with(&[(ENDPOINT, &receiver.url), sampler, ("OTEL_BSP_SCHEDULE_DELAY", "3600000")]).start();
    let sampled = "a1".repeat(16);
    let body = json!({"channel": "app", "fallback": true});
    node.client().grant("ann");
    decide(&node, "ann", &"b2".repeat(16), "00", &body);
    decide(&node, "ann", &sampled, "01", &body);
    assert!(node.terminate().success());
    receiver.child(&receiver.child(&json!({"trace": sampled, "id": CALLER_SPAN}), DECISIONS), "turn");
    assert!(receiver.spans().iter().all(|span| span["trace"] == sampled), "{:?}", receiver.spans());
}

#[test]
fn a_node_that_cannot_export_serves_and_warns_once() {
    let closed = format!("http://127.0.0.1:{}", free_port());
    for endpoint in [&*closed, "http://127.0.0.1 :1"] {
        let node = Home::with(&[(ENDPOINT, endpoint), ("OTEL_BSP_SCHEDULE_DELAY", "10")]).start();
        let warnings =
            || node.log().lines().filter(|line| line.contains("WARN") && line.contains("export")).count();
        node.client().grant("ann");
        until("a warning", || (warnings() > 0).then_some(()));
        let reply = decide(&node, "ann", &"c3".repeat(16), "01", &json!({"channel": "app"}));
        assert!(reply.header("traceparent").contains("c3c3"));
        assert_eq!(warnings(), 1, "{}", node.log());
    }
}
