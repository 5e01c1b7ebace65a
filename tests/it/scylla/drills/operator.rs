//! What the drills share: a cluster under load with a journal, its loss, and the checks after its recovery.

use crate::cluster::Fleet;
use crate::harness::{Client, Gateway, event, rapport, until};
use crate::scylla::restored::{counted_decisions, decide, explain, playbook_with_tag, publish};
use crate::scylla::server::OwnServer;
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tempfile::TempDir;

pub const KEYSPACE: &str = "drill";
const CUSTOMERS: usize = 200;
/// Rounds of load at most, and the pause after each.
const ROUNDS_MAX: usize = 40_000;
const PAUSE: Duration = Duration::from_millis(20);

/// What survives the disaster.
pub struct Operator {
    offsite: TempDir,
    gateway: Gateway,
}

/// A client that sends an event and a decision request in each round, and an opt-out in every tenth.
pub struct Load {
    rounds: Receiver<()>,
    client: JoinHandle<Acknowledged>,
}

/// The round and time of each acknowledged write.
#[derive(Default)]
struct Acknowledged {
    events: Vec<(usize, Timestamp)>,
    opt_outs: Vec<(usize, Timestamp)>,
}

pub struct Outage {
    began_at: Timestamp,
    acknowledged: Acknowledged,
}

impl Operator {
    pub fn new() -> Operator {
        Operator { offsite: tempfile::tempdir().unwrap(), gateway: Gateway::new() }
    }

    /// Starts a cluster, and registers customers who consent to marketing.
    pub fn open(&self, server: &OwnServer) -> Fleet {
        let fleet = self.start_nodes(server);
        self.publish(fleet.node(0).client(), "first");
        customers().for_each(|id| register(fleet.node(0).client(), &id));
        fleet
    }

    pub fn publish(&self, client: &Client, tag: &str) {
        let playbook = playbook_with_tag(tag)
            .replace("http://127.0.0.1:9/sms", &self.gateway.url("sms"))
            .replace("content: {app:", "content: {sms: {text: More data}, app:")
            .replace("learning: {enabled: false}", "");
        let feed = json!({"id": "journal", "kind": "file", "path": self.path("journal"), "parallel": true,
            "types": ["consent", "erasure"]});
        publish(client, &format!("{playbook}feeds: [{feed}]\n"));
    }

    pub fn start_load(&self, fleet: &Fleet) -> Load {
        until("the journal to begin", || {
            fleet.node(0).client().json("PUT", &consents_path("before"), &withdrawal()).ok();
            self.journal_files().pop()
        });
        let client = fleet.node(0).client().clone();
        let (sender, rounds) = channel();
        let client = thread::spawn(move || {
            let mut acknowledged = Acknowledged::default();
            let send = |method: &str, path: &str, body: &Json| {
                client.try_json(method, path, body).is_ok_and(|reply| reply.status == 200)
            };
            for round in (0..ROUNDS_MAX).take_while(|_| sender.send(()).is_ok()) {
                let id = customer(round);
                if send("POST", "/v1/events", &event(&round.to_string(), &id, round as i64)) {
                    acknowledged.events.push((round, now()));
                }
                send("POST", &format!("/v1/customers/{id}/decisions"), &json!({"channel": "app"}));
                if round % 10 == 0 && send("PUT", &consents_path(&leaver(round)), &withdrawal()) {
                    acknowledged.opt_outs.push((round, now()));
                }
                thread::sleep(PAUSE);
            }
            acknowledged
        });
        Load { rounds, client }
    }

    /// Starts new nodes on the recovered keyspace, replays the journal, releases sending, and checks the result.
    pub fn resume(&self, server: &OwnServer, outage: &Outage) -> Fleet {
        let opted_out = self.journaled_opt_outs();
        let copy = |file: String| {
            let copy = file.replace("journal.", "copy.");
            fs::copy(file, &copy).unwrap();
            copy
        };
        let copies = Vec::from_iter(self.journal_files().into_iter().map(copy));
        assert!(copies.len() > 1, "the journal is not parallel");

        let fleet = self.start_nodes(server);
        let client = fleet.node(0).client();
        outage.log("three nodes are ready");
        assert_eq!(client.get("/v1/holds").ok()["holds"][0]["by"], "recovery");
        let mut replay = vec!["store", "replay", "--json", "--server", client.server()];
        replay.extend(copies.iter().map(String::as_str));
        let replayed = rapport(&replay).assert_success().json();
        client.send("DELETE", "/v1/holds/all", &[], b"").ok();
        outage.log(&format!("RTO: sending is released, after the replay of {replayed}"));

        let steps: BTreeMap<_, _> =
            customers().map(|id| (id.clone(), client.value(&id, "step").as_u64())).collect();
        let Acknowledged { events, opt_outs } = &outage.acknowledged;
        outage.log_rpo("events", events, &|round| steps[&customer(round)] < Some(round as u64));
        outage.log_rpo("opt-outs", opt_outs, &|round| {
            !client.view(&leaver(round))["consents"].to_string().contains("withdrawn")
        });

        let counted = counted_decisions(client);
        for id in customers() {
            let explained = explain(client, &id, &decide(client, &id));
            assert_eq!(explained["replay_matches"], true, "{id}: {explained}");
            assert!(!client.decisions(&id).is_empty(), "{id}");
        }
        until("reports to count on", || {
            (counted_decisions(client) >= counted + CUSTOMERS as u64).then_some(())
        });
        self.check_campaign(client, &opted_out);

        self.publish(client, "third");
        assert_eq!(client.value(&customer(0), "third"), Json::Null, "it has the value of a lost tag");
        client.json("PUT", &consents_path("after"), &withdrawal()).ok();
        until("the journal to go on", || self.journaled_opt_outs().contains("after").then_some(()));
        for node in fleet.running() {
            let jobs = node.client().get("/v1/jobs").ok().to_string();
            assert!(!jobs.contains("unreadable"), "{jobs}");
        }
        fleet
    }

    fn check_campaign(&self, client: &Client, opted_out: &BTreeSet<String>) {
        // The source system resends its older grants, so only the opt-out protects these customers.
        opted_out.iter().for_each(|id| register(client, id));
        client
            .json("POST", "/v1/campaigns", &json!({"run": "all", "channel": "sms", "offers": ["data-xl"]}))
            .ok();
        until("the run to end", || (client.get("/v1/campaigns/all").ok()["state"] == "ended").then_some(()));
        let contacted = until("a message to everybody who consents", || {
            let posted = self.gateway.received();
            let ids = BTreeSet::from_iter(
                posted.iter().map(|message| message.body["customer"].as_str().unwrap().to_owned()),
            );
            customers().all(|id| ids.contains(&id)).then_some(ids)
        });
        assert!(opted_out.len() >= 10, "{opted_out:?}");
        for id in opted_out {
            assert!(!contacted.contains(id) && client.contacts(id).is_empty(), "{id} was contacted");
        }
    }

    /// One for each node that has written to the journal.
    fn journal_files(&self) -> Vec<String> {
        let paths = fs::read_dir(self.offsite.path()).unwrap().map(|file| file.unwrap().path());
        let journals = paths.filter(|path| path.file_prefix().is_some_and(|prefix| prefix == "journal"));
        journals.map(|path| path.to_str().unwrap().to_owned()).collect()
    }

    fn journaled_opt_outs(&self) -> BTreeSet<String> {
        let journal =
            String::from_iter(self.journal_files().iter().map(|file| fs::read_to_string(file).unwrap()));
        let facts = journal.lines().filter_map(|line| serde_json::from_str::<Json>(line).ok());
        let withdrawals = facts.filter(|fact| fact["data"]["state"] == "withdrawn");
        withdrawals.map(|fact| fact["subject"].as_str().unwrap().to_owned()).collect()
    }

    fn start_nodes(&self, server: &OwnServer) -> Fleet {
        let settings = [
            ("RAPPORT_JOURNAL_KEY", "a key that is in no store"),
            ("RAPPORT_ALLOWED_PATHS", self.offsite.path().to_str().unwrap()),
            ("RAPPORT_SCYLLA_TIMEOUT_MS", "15000"),
        ];
        Fleet::on_keyspace((server.address.clone(), KEYSPACE.to_owned()), &["n1", "n2", "n3"], &settings)
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}.ndjson", self.offsite.path().display())
    }
}

impl Load {
    pub fn wait_for_rounds(&self, count: usize) {
        self.rounds.try_iter().for_each(drop);
        (0..count).for_each(|_| self.rounds.recv_timeout(Duration::from_secs(120)).expect("a round of load"));
    }

    /// Ends the server with a signal while the load runs, and kills the nodes.
    pub fn end_with(self, server: &OwnServer, signal: &str, fleet: Fleet) -> Outage {
        server.signal(signal);
        let began_at = now();
        drop((fleet, self.rounds));
        server.wait_for_exit();
        Outage { began_at, acknowledged: self.client.join().unwrap() }
    }
}

impl Outage {
    pub fn log(&self, step: &str) {
        println!("{} ms after the failure: {step}", now().since_ms(self.began_at));
    }

    /// The RPO is the age, at the failure, of the oldest acknowledged write that is lost.
    fn log_rpo(&self, description: &str, writes: &[(usize, Timestamp)], is_lost: &dyn Fn(usize) -> bool) {
        let lost: Vec<_> = writes.iter().filter(|(round, _)| is_lost(*round)).collect();
        let rpo_ms = lost.first().map_or(0, |(_, at)| self.began_at.since_ms(*at));
        let span_ms = self.began_at.since_ms(writes[0].1);
        println!(
            "RPO of {description}: {rpo_ms} ms; lost {} of the {} sent in {span_ms} ms",
            lost.len(),
            writes.len()
        );
        assert!(!is_lost(writes[0].0), "even the first of the {description} is lost");
    }
}

pub fn customers() -> impl Iterator<Item = String> {
    (0..CUSTOMERS).map(customer)
}

#[allow(clippy::disallowed_methods, reason = "a drill reports real time, and asserts nothing about it")]
pub fn now() -> Timestamp {
    Timestamp::from_ms(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64)
}

fn customer(round: usize) -> String {
    format!("customer-{}", round % CUSTOMERS)
}

fn leaver(round: usize) -> String {
    format!("leaver-{round}")
}

fn register(client: &Client, id: &str) {
    client.grant(id);
    client.tag(id, &json!({"age": 30})).ok();
}

fn consents_path(id: &str) -> String {
    format!("/v1/customers/{id}/consents")
}

fn withdrawal() -> Json {
    json!([{"purpose": "marketing", "channel": "any", "state": "withdrawn"}])
}
