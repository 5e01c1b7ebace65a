//! The nodes under test, and the ways to reach them.

use super::Parameters;
use crate::harness::{Client, CommandOutput, rapport, until};
use node::harness::{Site, TestCluster, test_options};
use node::{NodeOptions, TestClock};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::sync::Arc;
use storage::{Embedded, EmbeddedOptions, Faulty};

pub const LINKS_URL: &str = "https://links.telco.example";
const SHARDS: u64 = 8;

pub struct Deployment {
    pub cluster: TestCluster,
    /// One for each node. Requests go to the first.
    pub clients: Vec<Client>,
    site: Site,
}

impl Deployment {
    /// `channels` has the endpoint of each channel.
    pub fn start(parameters: &Parameters, now: Timestamp, channels: &Json) -> Deployment {
        let mut site = Site::new(now, NodeOptions::default());
        if parameters.is_on_sqlite {
            let store = Embedded::open(site.dir.path(), EmbeddedOptions::default()).unwrap();
            site.store = Arc::new(Faulty::new(Arc::new(store)));
        }
        let folder = site.dir.path().join("shop");
        std::fs::create_dir(&folder).unwrap();
        let endpoints = json!({"channels": channels, "sources": {"shop": {"path": folder}}});
        site.options = NodeOptions {
            shard_count: SHARDS as u32,
            thread_count: crate::harness::node::requested_threads().unwrap_or(2),
            links_url: Some(LINKS_URL.to_owned()),
            allowed_paths: folder.display().to_string(),
            staging: true,
            endpoints: serde_json::from_value(endpoints).unwrap(),
            ..test_options()
        };
        let mut deployment =
            Deployment { cluster: site.start(parameters.nodes as usize), clients: Vec::new(), site };
        deployment.connect();
        deployment
    }

    pub fn clock(&self) -> &TestClock {
        &self.site.clock
    }

    pub fn client(&self) -> &Client {
        &self.clients[0]
    }

    pub fn get(&self, path: &str) -> Json {
        let reply = self.client().get(path);
        assert_eq!(reply.status, 200, "GET {path}: {reply}");
        reply.json()
    }

    pub fn get_text(&self, path: &str) -> String {
        let reply = self.client().get(path);
        assert_eq!(reply.status, 200, "GET {path}: {reply}");
        String::from_utf8(reply.body).unwrap()
    }

    /// The items of all pages of a list.
    pub fn get_all(&self, path: &str, field: &str) -> Vec<Json> {
        let mut all = Vec::new();
        let mut cursor = String::new();
        for _ in 0..100 {
            let page = self.get(&format!("{path}?limit=200{cursor}"));
            all.extend_from_slice(items(&page[field]));
            let Some(next) = page["next_cursor"].as_str() else { return all };
            cursor = format!("&cursor={next}");
        }
        panic!("{path} has no last page");
    }

    /// A request that must succeed. Returns null for an empty response.
    pub fn call(&self, method: &str, path: &str, body: &Json) -> Json {
        let reply = self.client().json(method, path, body);
        assert!(reply.status < 300, "{method} {path} {body}: {reply}");
        if reply.body.is_empty() { Json::Null } else { reply.json() }
    }

    pub fn post(&self, path: &str, body: &Json) -> Json {
        self.call("POST", path, body)
    }

    pub fn cli(&self, args: &[&str]) -> CommandOutput {
        rapport(&[args, &["--server", self.client().server()]].concat())
    }

    /// Runs `rapport import` on a file with this content.
    pub fn import(&self, args: &[&str], content: &str) -> CommandOutput {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("import.csv");
        std::fs::write(&file, content).unwrap();
        self.cli(&[&["import"], args, &[file.to_str().unwrap()]].concat())
    }

    /// The folder of the source `shop`.
    pub fn folder(&self) -> PathBuf {
        self.site.dir.path().join("shop")
    }

    pub fn catch_up(&self) {
        self.cluster.catch_up().unwrap();
    }

    /// Starts the scans that are due, and waits for them. A run may be waiting for its gateway instead.
    pub fn finish_scans(&self) {
        self.catch_up();
        until("all scans to end", || {
            self.catch_up();
            items(&self.get("/v1/jobs")["scans"])
                .iter()
                .all(|scan| scan["state"] != "running" || scan["kind"] == "campaign")
                .then_some(())
        });
    }

    pub fn restart(&mut self, number: usize) {
        // Open connections would delay the shutdown.
        self.clients.clear();
        self.site.restart(&mut self.cluster, number);
        self.connect();
        self.wait_until_ready();
    }

    /// Waits until all nodes serve their share of the shards, with the same playbook.
    pub fn wait_until_ready(&self) {
        let share = SHARDS / self.clients.len() as u64;
        let status = |client: &Client| client.get("/v1/cluster").json();
        let is_ready = |client: &Client| {
            let own = status(client);
            client.get("/readyz").status == 200
                && own["owned_shards"].as_u64() >= Some(share)
                && own["playbook"] == status(self.client())["playbook"]
        };
        until("all nodes to be ready", || self.clients.iter().all(is_ready).then_some(()));
    }

    pub fn stop(self) {
        drop(self.clients);
        self.cluster.stop().unwrap();
    }

    fn connect(&mut self) {
        // It only logs advice, and would take more time than all the rest.
        self.cluster.cancel_job("activation_preflight");
        let nodes = self.cluster.nodes.iter();
        self.clients = nodes.map(|node| Client::new(&format!("http://{}", node.address()))).collect();
    }
}

/// The API omits empty lists.
pub fn items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The API omits some counts that are zero.
pub fn count(number: &Json) -> u64 {
    number.as_f64().unwrap_or(0.0) as u64
}

pub fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn cents(amount: &Json) -> i64 {
    (amount.as_f64().unwrap_or(0.0) * 100.0).round() as i64
}

/// Ignores units and separators. An empty text is 0.
pub fn number(formatted: &str) -> f64 {
    formatted.replace(|letter: char| !letter.is_ascii_digit() && letter != '.', "").parse().unwrap_or(0.0)
}
