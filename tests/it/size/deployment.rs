//! Three nodes on one embedded store, with their messages and their journal outside the directory that is backed up.

use crate::harness::{Client, command, rapport};
use node::NodeOptions;
use node::harness::{Site, TestCluster, test_options};
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use storage::{Embedded, EmbeddedOptions, Faulty};
use tempfile::TempDir;
use tests::harness::wait::Deadline;

pub const PRODUCTS: usize = 2_000;
const PATIENCE: Duration = Duration::from_secs(1_200);
const PREPAID: &str = include_str!("prepaid.yaml");
const WIN_BACK: &str = "journeys:
  - id: lapsed
    entry: {when: \"t.stage == 'dormant'\"}
    steps: [{id: ask, message: {channel: sms, purpose: marketing, content: {text: Come back}}, then: end}]";
const JOURNAL_KEY: &str = "a key that is in no store";

pub struct Deployment {
    pub cluster: TestCluster,
    site: Site,
    store: Option<Arc<Embedded>>,
    outside: TempDir,
    /// The bytes of messages that were taken.
    taken: u64,
}

impl Deployment {
    pub fn start(now: &str) -> Deployment {
        let outside = tempfile::tempdir().unwrap();
        let options = NodeOptions {
            shard_count: 64,
            allowed_paths: outside.path().display().to_string(),
            journal_key: Some(JOURNAL_KEY.to_owned()),
            ..test_options()
        };
        let site = Site::new(Timestamp::parse(now).unwrap(), options);

        let mut deployment =
            Deployment { cluster: TestCluster::default(), site, store: None, outside, taken: 0 };
        deployment.start_nodes(Site::start);
        deployment.publish(0);
        deployment
    }

    pub fn client(&self) -> Client {
        Client::new(&format!("http://{}", self.cluster.nodes[0].address()))
    }

    /// Activates all recipes without a control group, the life cycle with any trees, and the catalogue from this product on.
    pub fn publish(&self, first_product: usize) {
        let outside = self.outside.path().display();
        let mut files = Vec::new();
        for entry in Path::new(env!("CARGO_MANIFEST_DIR")).join("../playbooks/recipes").read_dir().unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_name().unwrap().to_str().unwrap();
            if !name.ends_with(".test.yaml") {
                let text = fs::read_to_string(&path)
                    .unwrap()
                    .replace("  desk: {kind: inbound}", "  desk: {kind: inbound}\n  web: {kind: inbound}")
                    .replace("path: sms.ndjson", &format!("path: {outside}/sms.ndjson"))
                    .replace("holdouts:\n  - {id: universal, share: 0.05, salt: recipes}", "");
                files.push(json!({"name": name, "text": text}));
            }
        }

        files.push(json!({"name": "prepaid.yaml", "text": format!("{PREPAID}{WIN_BACK}")}));
        if let Ok(trees) = fs::read_to_string(self.outside.path().join("prepaid/model-lapse_risk.yaml")) {
            files.push(json!({"name": "trees.yaml", "text": trees}));
        }

        let offers = Vec::from_iter((first_product..first_product + PRODUCTS).map(|number| {
            let id = format!("p{number}");
            json!({
                "id": id, "title": format!("Product {number}"), "channels": ["web"], "price": 10 + first_product,
                "value": {"clv": 10}, "rules": {"applicable": format!("!owns('{id}')")},
            })
        }));
        let journal = json!({"id": "journal", "kind": "file", "path": format!("{outside}/journal.ndjson"), "types": ["consent", "erasure"]});
        let shop = json!({"offers": offers, "feeds": [journal]});
        files.push(json!({"name": "shop.json", "text": shop.to_string()}));

        self.client().json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();
        self.wait_until_ready();
    }

    pub fn import(&self, kind: &str, rows: impl IntoIterator<Item = Json>) {
        let client = self.client();
        let lines = Vec::from_iter(rows.into_iter().map(|row| row.to_string()));
        for lines in lines.chunks(1_000) {
            assert_eq!(
                client.lines(&format!("/v1/imports/{kind}"), &lines.join("\n")).ok()["rejected"],
                json!([])
            );
        }
    }

    pub fn run_command(&self, args: &[&str]) {
        let mut command = command();
        command.args(args).args(["--server", self.client().server()]).env("RAPPORT_JOURNAL_KEY", JOURNAL_KEY);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{args:?}: {output:?}");
    }

    /// Learns the prediction from a file of recharges, without the nodes.
    pub fn learn_prediction(&self, recharges: &str) {
        fs::create_dir(self.outside.path().join("prepaid")).unwrap();
        let rest = "tenant: {zone: Europe/Berlin}\noffers: [{id: tips, value: {clv: 1}}]";
        self.write_file("prepaid/all.yaml", &format!("{PREPAID}{rest}"));
        let playbook = self.outside.path().join("prepaid");
        rapport(&["learning", "predict", playbook.to_str().unwrap(), "--events", recharges]).assert_success();
    }

    /// These tags of all customers, by id.
    pub fn export_tags(&self, tags: &str) -> BTreeMap<String, Json> {
        let client = self.client();
        let mut all = BTreeMap::new();
        let mut cursor = String::new();
        loop {
            let mut page = client.get(&format!("/v1/export/customers?limit=1000&tags={tags}{cursor}")).ok();
            for customer in page["customers"].as_array_mut().unwrap() {
                all.insert(customer["customer"].as_str().unwrap().to_owned(), customer["tags"].take());
            }
            let Some(next) = page["next_cursor"].as_str() else { return all };
            cursor = format!("&cursor={next}");
        }
    }

    pub fn advance_to(&self, time: &str) {
        let ms = Timestamp::parse(time).unwrap().since_ms(self.site.clock.clock()());
        self.site.clock.advance(Duration::from_millis(ms.try_into().unwrap()));
    }

    /// Polls a document until it meets the condition.
    pub fn wait_for(&self, path: &str, condition: impl Fn(&Json) -> bool) {
        let client = self.client();
        let deadline = Deadline::after_s(PATIENCE.as_secs());
        while !condition(&client.get(path).json()) {
            deadline.pause(path);
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Waits for all scans, timers, deliveries and consumers of facts.
    pub fn finish_work(&self) {
        self.wait_for("/v1/jobs", |jobs| {
            jobs["scans"].as_array().is_some_and(|scans| scans.iter().all(|scan| scan["state"] != "running"))
        });
        // No row expires within the week, and a purge pauses for minutes at this size.
        self.cluster.cancel_job("retention");
        self.cluster.settle_within(PATIENCE).unwrap();
        self.cluster.catch_up_within(PATIENCE).unwrap();
    }

    /// The text messages since the last call.
    pub fn take_messages(&mut self) -> Vec<Json> {
        let Ok(mut file) = File::open(self.outside.path().join("sms.ndjson")) else { return Vec::new() };
        file.seek(SeekFrom::Start(self.taken)).unwrap();
        let messages =
            BufReader::new(&file).lines().map(|line| serde_json::from_str(&line.unwrap()).unwrap()).collect();
        self.taken = file.stream_position().unwrap();
        messages
    }

    pub fn read_file(&self, name: &str) -> String {
        fs::read_to_string(self.outside.path().join(name)).unwrap()
    }

    /// Returns its path.
    pub fn write_file(&self, name: &str, text: &str) -> String {
        let path = self.outside.path().join(name);
        fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    pub fn kill_and_restart(&mut self, number: usize) {
        self.cluster.kill(number);
        self.site.restart(&mut self.cluster, number);
        self.wait_until_ready();
    }

    /// Takes a snapshot of the stopped nodes' disks.
    pub fn back_up(&mut self) {
        self.stop_nodes();
        let copied = Command::new("cp")
            .arg("-R")
            .arg(self.site.dir.path())
            .arg(self.outside.path().join("backup"))
            .status();
        assert!(copied.unwrap().success());
        self.start_nodes(Site::start_again);
        self.wait_until_ready();
    }

    /// Returns to the snapshot, and replays the journal from its time.
    pub fn restore(&mut self, since: &str) {
        self.stop_nodes();
        let journal = self.outside.path().join("copy.ndjson");
        fs::copy(self.outside.path().join("journal.ndjson"), &journal).unwrap();
        fs::remove_dir_all(self.site.dir.path()).unwrap();
        fs::rename(self.outside.path().join("backup"), self.site.dir.path()).unwrap();

        self.site.options.start_paused = true;
        self.start_nodes(Site::start_again);
        self.site.options.start_paused = false;
        self.wait_until_ready();
        self.run_command(&["store", "replay", journal.to_str().unwrap(), "--since", since]);
        self.run_command(&["message", "resume", "all"]);
    }

    pub fn stop_nodes(&mut self) {
        std::mem::take(&mut self.cluster).stop().unwrap();
        self.store.take().unwrap().close().unwrap();
        self.site.store = Arc::new(Faulty::new(Arc::new(storage::Memory::default())));
    }

    fn start_nodes(&mut self, start: fn(&Site, usize) -> TestCluster) {
        let store = Arc::new(Embedded::open(self.site.dir.path(), EmbeddedOptions::default()).unwrap());
        self.store = Some(Arc::clone(&store));
        self.site.store = Arc::new(Faulty::new(store));
        self.cluster = start(&self.site, 3);
    }

    fn wait_until_ready(&self) {
        let deadline = Deadline::after_s(PATIENCE.as_secs());
        for node in &self.cluster.nodes {
            let client = Client::new(&format!("http://{}", node.address()));
            while client.get("/readyz").status != 200
                || client.get("/v1/cluster").json()["owned_shards"].as_u64() < Some(16)
            {
                deadline.pause("all nodes are ready");
            }
        }
        self.wait_for("/v1/cluster", |status| status["agreed"]["handovers"] == json!([]));
    }
}
