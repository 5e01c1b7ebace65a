//! Plays scenarios over HTTP on a node under the test clock. Its gateways must get the simulator's messages and orders, to the millisecond.

use super::{TIMELINE_DIR, topics};
use crate::harness::{Client, Gateway, GatewayResponse, until};
use compiler::compile::compile;
use compiler::text::{DiagnosticSink, Node, NodeKind, read_all};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use node_api::order::OrderResultWord;
use node_api::url::encode;
use node_api::value::to_json;
use node_playbooks::files::directory::read_directory;
use node_simulator::scenario::{Action, GatewayBehaviour, Input, Report, Scenario, read_scenarios};
use node_simulator::timeline::{Record, RecordKind, order_data};
use parking_lot::Mutex;
use playbook::vouchers::voucher_pool_name;
use playbook::{Dictionary, Name, Playbook};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn every_kind_of_input_has_the_same_effect() {
    let differences = compare(Path::new(TIMELINE_DIR));
    assert!(differences.is_empty(), "{differences}");
}

#[test]
#[ignore = "long"]
fn all_other_scenarios_send_the_same() {
    let others = topics().into_iter().filter(|topic| topic != Path::new(TIMELINE_DIR));
    let differences: String = others.map(|topic| compare(&topic)).collect();
    assert!(differences.is_empty(), "{differences}");
}

/// Describes the scenarios for which the simulator and a node differ.
fn compare(topic: &Path) -> String {
    let directory = read_directory(topic).unwrap();
    let files = with_webhooks(&directory.files);
    let playbook = Arc::new(compile(&files, &Dictionary::default()).unwrap().playbook);
    let mut differences = String::new();
    for scenario in read_scenarios(&directory.scenarios, &playbook).unwrap() {
        println!("{}: {}", scenario.file, scenario.name);
        let report = scenario.run(&playbook);
        let bodies = report.timeline.iter().filter_map(simulated_body);
        let mut simulated = Vec::from_iter(
            bodies.filter(|body| !is_voucher_order(body, &playbook)).map(|body| summarize(&body)),
        );
        let mut real = Vec::from_iter(play(&scenario, &report, &files, &playbook).iter().map(summarize));
        simulated.sort();
        real.sort();
        if simulated != real {
            differences +=
                &format!("{}\nsimulator:\n{}node:\n{}\n", scenario.name, simulated.concat(), real.concat());
        }
    }
    differences
}

fn simulated_body(record: &Record) -> Option<Json> {
    let mut body = match &record.kind {
        RecordKind::Message(message) => {
            json!({"channel": message.channel, "offer": message.offer, "to": message.to, "content": message.content})
        }
        RecordKind::Order(order) => {
            json!({"order": order.order, "offer": order.offer, "data": order_data(order)})
        }
        _ => return None,
    };
    body["at"] = json!(record.at.to_string());
    body["customer"] = json!(record.customer);
    Some(body)
}

/// A node fulfils these itself, so no gateway gets them.
fn is_voucher_order(body: &Json, playbook: &Playbook) -> bool {
    body["order"].as_str().is_some_and(|order| voucher_pool_name(&playbook.orders[order].to).is_some())
}

fn summarize(body: &Json) -> String {
    let own_fields: &[&str] =
        if body["order"].is_null() { &["channel", "to", "content"] } else { &["order", "data"] };
    let fields = ["at", "customer", "offer"].iter().chain(own_fields);
    format!("  {}\n", Json::from_iter(fields.map(|field| body[*field].clone())))
}

/// Replaces the playbook's `file` channels, which can't fail on demand.
fn with_webhooks(files: &[(String, String)]) -> Vec<(String, String)> {
    let convert = |root: &Node| (files[root.at.file as usize].0.clone(), convert_node(root).to_string());
    read_all(files, &mut DiagnosticSink::default()).iter().map(convert).collect()
}

fn convert_node(node: &Node) -> Json {
    let mut json = match &node.kind {
        NodeKind::Null => Json::Null,
        NodeKind::Bool(value) => json!(value),
        NodeKind::Int(value) => json!(value),
        NodeKind::Number(value) => json!(value),
        NodeKind::Text(value) => json!(value),
        NodeKind::List(items) => Json::from_iter(items.iter().map(convert_node)),
        NodeKind::Map(entries) => {
            Json::Object(entries.iter().map(|(key, node)| (key.clone(), convert_node(node))).collect())
        }
    };
    if json["kind"] == "file" {
        json.as_object_mut().unwrap().remove("path");
        json["kind"] = json!("webhook");
        json["url"] = json!("https://gateway.example/");
    }
    json
}

#[derive(Default)]
struct Systems {
    behaviours: BTreeMap<Name, GatewayBehaviour>,
    /// Accepted messages, first attempts of orders, and the items of decisions that the caller presents.
    received: Vec<Json>,
}

impl Systems {
    fn respond(&mut self, body: &Json, playbook: &Playbook) -> GatewayResponse {
        let order = body["order"].as_str().map(|order| &playbook.orders[order]);
        let channel = order.map_or(body["channel"].as_str().unwrap_or("billing"), |order| &*order.to);
        let response = match self.behaviours.get(channel) {
            None | Some(GatewayBehaviour::Accept) => GatewayResponse::Body(""),
            Some(GatewayBehaviour::Done) => GatewayResponse::Body(r#"{"state": "done"}"#),
            Some(GatewayBehaviour::Fail) => GatewayResponse::Body(r#"{"state": "failed"}"#),
            Some(GatewayBehaviour::Refuse) => GatewayResponse::Status(422),
            Some(GatewayBehaviour::Unavailable) => GatewayResponse::Status(503),
            Some(GatewayBehaviour::Timeout) => GatewayResponse::Status(504),
        };
        let counts = match order {
            Some(_) => self.received.iter().all(|earlier| earlier["order_id"] != body["order_id"]),
            None => body.get("content").is_some() && matches!(response, GatewayResponse::Body(_)),
        };
        self.received.extend(counts.then(|| body.clone()));
        response
    }
}

/// Returns the node's messages and orders.
fn play(
    scenario: &Scenario,
    report: &Report,
    files: &[(String, String)],
    playbook: &Arc<Playbook>,
) -> Vec<Json> {
    let systems = Arc::new(Mutex::new(Systems::default()));
    let gateway = Gateway::with_responder({
        let systems = Arc::clone(&systems);
        let playbook = Arc::clone(playbook);
        move |body| systems.lock().respond(body, &playbook)
    });
    let site = create_site(scenario, files, playbook, &gateway);
    let cluster = site.start(1);
    cluster.cancel_job("activation_preflight");
    let player =
        Player { client: Client::new(&format!("http://{}", cluster.nodes[0].address())), systems: &systems };
    until("the node to be ready", || (player.client.get("/readyz").status == 200).then_some(()));

    // The simulator's pools never run out, and have only this code.
    for pool in playbook.vouchers.keys() {
        player
            .client
            .json("POST", &format!("/v1/vouchers/{pool}/codes"), &json!({"codes": ["TEST-CODE"]}))
            .ok();
    }

    // The clock also stops just before each message, so that one that the node sends earlier has another time.
    let sent = report.timeline.iter().filter(|record| simulated_body(record).is_some());
    let mut stops = BTreeSet::from_iter(sent.map(|record| record.at.plus_ms(-1).max(scenario.start)));
    stops.extend(report.turn_times.iter().copied().chain([scenario.start, scenario.until]));
    stops.extend(scenario.inputs.iter().map(|input| input.at));
    let mut now = scenario.start;
    for at in stops {
        site.clock.advance(Duration::from_millis(at.since_ms(now) as u64));
        now = at;
        let has_scan =
            report.scan_times.contains(&at) || !report.scan_times.is_empty() && at == scenario.start;
        for input in [None].into_iter().chain(scenario.inputs.iter().filter(|input| input.at == at).map(Some))
        {
            input.into_iter().for_each(|input| player.send(input));
            cluster.settle().unwrap();
            if has_scan && input.is_none_or(|input| input.customer.is_none()) {
                finish_scans(&cluster, &player.client);
            }
        }
    }
    drop(player);
    cluster.stop().unwrap();
    let received = std::mem::take(&mut systems.lock().received);
    received.into_iter().filter(|body| body.get("attempt").is_some()).collect()
}

/// In staging, a node connects only to the endpoints that its options name.
fn create_site(
    scenario: &Scenario,
    files: &[(String, String)],
    playbook: &Playbook,
    gateway: &Gateway,
) -> Site {
    let endpoint = json!({"url": gateway.url("all")});
    let outbound = playbook.channels.keys().filter(|channel| playbook.adapter(channel).is_some());
    let channels = BTreeMap::from_iter(outbound.map(|channel| (channel, &endpoint)));
    let endpoints = json!({"channels": channels, "billing": playbook.billing.as_ref().map(|_| &endpoint)});
    let options = NodeOptions {
        shard_count: 1,
        thread_count: 1,
        staging: true,
        endpoints: serde_json::from_value(endpoints).unwrap(),
        ..test_options()
    };
    let site = Site::new(scenario.start, options).with_playbook("");
    for (name, text) in files {
        std::fs::write(site.options.playbook_dir.as_ref().unwrap().join(name), text).unwrap();
    }
    site
}

pub fn finish_scans(cluster: &TestCluster, client: &Client) {
    until("all scans to finish", || {
        cluster.catch_up().unwrap();
        let is_idle = |path: &str, list: &str| {
            let response = client.get(path).ok();
            let items = response[list].as_array();
            items.into_iter().flatten().all(|item| item["state"] != "running")
        };
        (is_idle("/v1/campaigns", "campaigns") && is_idle("/v1/jobs", "scans")).then_some(())
    });
    cluster.settle().unwrap();
}

struct Player<'a> {
    client: Client,
    systems: &'a Mutex<Systems>,
}

impl Player<'_> {
    fn send(&self, input: &Input) {
        let id = input.customer.as_ref().map_or("", |id| id.as_str());
        let path = |suffix: &str| format!("/v1/customers/{}/{suffix}", encode(id));
        let (method, path, body) = match &input.action {
            Action::Events(events) => {
                let events = events.iter().map(|event| {
                    json!({
                        "specversion": "1.0", "id": &*event.id, "source": &*event.source, "type": &*event.kind, "subject": id,
                        "time": event.at.map(|at| at.to_string()), "data": to_json(&event.data),
                    })
                });
                ("POST", "/v1/events".to_owned(), Json::from_iter(events))
            }
            Action::Reply { id: reply_id, text, channel } => {
                let latest = || {
                    self.received(id, |body| body.get("content").is_some()).pop().unwrap_or_default()["channel"].take()
                };
                let channel = channel.as_ref().map_or_else(latest, |channel| json!(channel));
                ("POST", path("replies"), json!({"reply_id": reply_id, "text": text, "channel": channel}))
            }
            Action::Tags(tags) => {
                let set = BTreeMap::from_iter(tags.iter().map(|(tag, value)| (tag, to_json(value))));
                ("PATCH", path("tags"), json!({"source": "scenario", "set": set}))
            }
            Action::Consents(consents) => ("PUT", path("consents"), json!(consents)),
            Action::Lists(lists) => {
                for (list, joins) in lists {
                    let change = if *joins { json!({"add": [id]}) } else { json!({"remove": [id]}) };
                    self.client.json("POST", &format!("/v1/audiences/{list}"), &change).ok();
                }
                return;
            }
            Action::Decision(request) => return self.decide(&path("decisions"), &json!(request)),
            Action::Response(report) => ("POST", path("responses"), self.with_target(id, json!(report))),
            Action::OrderResult { order, number, result } => {
                let order_id = self.find_order(id, order.as_deref(), *number);
                let state = if result.state == OrderResultWord::Done { "done" } else { "failed" };
                let body =
                    json!({"state": state, "at": result.at, "reason": result.reason, "code": result.code});
                ("POST", path(&format!("orders/{}", encode(&order_id))), body)
            }
            Action::Campaign(campaign) => ("POST", "/v1/campaigns".to_owned(), json!(campaign)),
            Action::Pause(hold) => ("POST", "/v1/holds".to_owned(), json!(hold)),
            Action::Resume(hold) => ("DELETE", format!("/v1/holds/{}", encode(hold)), Json::Null),
            Action::AddAlias(alias) => {
                ("PUT", path(&format!("aliases/{}", encode(alias.as_str()))), json!({}))
            }
            Action::RetireAlias(alias) => {
                ("POST", path(&format!("aliases/{}/retire", encode(alias.as_str()))), Json::Null)
            }
            Action::RemoveFromJourney(journey) => {
                ("DELETE", path(&format!("journeys/{journey}")), Json::Null)
            }
            Action::Gateways(behaviours) => {
                return self.systems.lock().behaviours.extend(behaviours.iter().cloned());
            }
        };
        let is_batch = matches!(input.action, Action::Events(_));
        let content_type = if is_batch { "application/cloudevents-batch+json" } else { "application/json" };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let reply = self.client.send(method, &path, &[("content-type", content_type)], body.as_bytes());
        // A scenario may expect a refusal.
        if reply.status >= 300 {
            println!("  line {}: {reply}", input.line);
        }
    }

    fn decide(&self, path: &str, request: &Json) {
        let decision = self.client.json("POST", path, request).json();
        let items = decision["items"].as_array().filter(|_| request["deliver"] != true);
        for item in items.into_iter().flatten().rev() {
            let mut presented = decision.clone();
            presented["offer"] = item["offer"].clone();
            self.systems.lock().received.push(presented);
        }
    }

    fn with_target(&self, customer: &str, mut response: Json) -> Json {
        let fits = |body: &Json| {
            body["order"].is_null()
                && ["offer", "channel"]
                    .into_iter()
                    .all(|key| response[key].is_null() || response[key] == body[key])
        };
        let target = self.received(customer, fits).pop().unwrap_or_default();
        for key in ["contact_id", "decision_id", "offer"] {
            response[key] = target[key].clone();
        }
        response["channel"] = Json::Null;
        response
    }

    fn find_order(&self, customer: &str, name: Option<&str>, number: Option<usize>) -> String {
        let orders = self.received(customer, |body| {
            body["order"].is_string() && name.is_none_or(|name| body["order"] == name)
        });
        let view = self.client.view(&encode(customer));
        let is_open = |body: &&Json| {
            let mut stored = view["orders"].as_array().into_iter().flatten();
            stored.any(|order| {
                order["order_id"] == body["order_id"]
                    && order["state"] != "done"
                    && order["state"] != "failed"
            })
        };
        let order = number
            .map_or_else(|| orders.iter().find(is_open).or(orders.last()), |number| orders.get(number - 1));
        order.and_then(|body| body["order_id"].as_str()).unwrap_or("none").to_owned()
    }

    fn received(&self, customer: &str, filter: impl Fn(&Json) -> bool) -> Vec<Json> {
        let view = self.client.view(&encode(customer));
        self.systems
            .lock()
            .received
            .iter()
            .filter(|body| body["customer"] == view["customer"] && filter(body))
            .cloned()
            .collect()
    }
}
