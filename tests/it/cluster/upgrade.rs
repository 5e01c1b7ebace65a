//! Rolling upgrades of three nodes under events, decisions, campaigns and an import.
//!
//! The upgrade is from this build to its test release, or from the binary `RAPPORT_TEST_OLDER_BIN` to this build.
//! `tests/previous-release` provides that binary.

mod catalogue;
mod features;
mod behaviours;
mod replays;
mod mixed_cluster;
mod opt_outs;
mod backlogs;
mod sources;
mod repeats;
mod health;

use super::campaigns;
use super::fleet::{Fleet, wait_until_drained};
use super::timeline::now_ms;
use super::traffic::{SHARED, Traffic};
use crate::durability::assert_facts_equal_views;
use crate::harness::binary::{self, CommandOutput};
use crate::harness::node::playbook_dir;
use crate::harness::{FAILOVER, Gateway, Home, Node, rapport, until};
use crate::playbooks::active;
use crate::released_store::open_work::{LINKS_URL, OpenWork};
use crate::released_store::{assert_playbook_ids_unchanged, replay_all};
use crate::scylla::server::Cql;
use crate::scylla::{no_keyspace_yet, on_keyspace};
use catalogue::LearnedCatalogue;
use playbook::base::version::ClusterVersion;
use replays::Replays;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fs;
use std::thread::{self, JoinHandle};

const SWITCH: &str = "RAPPORT_TEST_NEXT_RELEASE";
/// The channels and the tag that [`OpenWork`] and [`LearnedCatalogue`] need.
const WORK_CHANNELS: &str = "  kiosk: {kind: inbound}
  showroom: {kind: inbound}
  courier: {kind: file, path: courier.ndjson, to: t.mobile}
  fulfilment: {kind: file, path: fulfilment.ndjson}
";
const WORK_TAGS: &str = "tags: [{id: mobile, type: string}]";
/// Customers per campaign run, and per second: a run lasts about as long as the restart of all nodes.
const AUDIENCE: usize = 30;
const RATE: u64 = 4;
const IMPORT_BATCH: usize = 6;
const CHECK_THREADS: usize = 4;

#[test]
fn a_rolling_upgrade_fails_no_call() {
    tests::needs!("cql");
    let mut drill = Drill::begin(None);
    drill.upgrade();
    drill.finalize();
    drill.use_new_features();
    drill.audit(Replays::All);
}

#[test]
#[ignore = "long"]
fn an_upgrade_survives_a_rollback_and_a_kill() {
    tests::needs!("cql");
    roll_back_and_upgrade(Drill::begin(None));
}

#[test]
#[ignore = "long"]
fn a_cluster_upgrades_from_the_previous_release() {
    tests::needs!("cql", "RAPPORT_TEST_OLDER_BIN");
    roll_back_and_upgrade(Drill::begin(Some(Build::previous())));
}

#[test]
#[ignore = "long"]
fn a_standalone_node_upgrades_from_the_previous_release() {
    tests::needs!("RAPPORT_TEST_OLDER_BIN");
    let new = Home::new();
    let old = new.with_settings(&Build::previous().settings());
    let node = old.start();
    node.client().grant("ann");
    node.client().decide("ann", &json!({"channel": "app"})).ok();
    assert!(node.terminate().success());
    let node = new.start();
    replay_all(node.client(), "ann");
    assert_eq!(gauges(&node), [ClusterVersion::LATEST.0; 2]);
    assert_playbook_ids_unchanged(node.client());
    assert!(node.terminate().success());
    assert_refused(&old, "is too old");
}

fn roll_back_and_upgrade(mut drill: Drill) {
    let old = drill.old.clone();
    let new = drill.new.clone();
    let mut catalogue = LearnedCatalogue::publish(&drill.fleet);
    catalogue.check_and_train(&drill.fleet);
    // This work stays open through every step.
    let first_work = drill.begin_work(0, "first");
    drill.upgrade();
    catalogue.check_and_train(&drill.fleet);
    let work = drill.begin_work(0, "new");

    println!("rolling back");
    drill.start_campaign();
    (0..3).for_each(|ix| drill.restart(ix, &old));
    assert_eq!(version(drill.fleet.node(0))["finalized"], true);
    let client = drill.fleet.node(0).client();
    work.assert_read_by_older_release(client);
    assert_playbook_ids_unchanged(client);
    work.finish(client);
    catalogue.check_and_train(&drill.fleet);

    println!("upgrading again");
    drill.start_campaign();
    let leader = drill.fleet.leader();
    drill.restart((leader + 1) % 3, &new);
    let [old_client, new_client] = [leader, (leader + 1) % 3].map(|ix| drill.fleet.node(ix).client());
    features::assert_released_features_work(old_client, new_client, "old-returner");
    features::assert_released_features_work(new_client, old_client, "new-returner");
    // An old node compiles the files that a new one has stored without `edition`.
    assert_playbook_ids_unchanged(old_client);
    // Through an old node, which publishes a journey and replaces it after a new node has started.
    let work = drill.begin_work(leader, "old");
    drill.kill(leader, &new);
    drill.restart((leader + 2) % 3, &new);
    drill.start_campaign();
    drill.finalize();
    work.assert_read_by_newer_release(drill.fleet.node(0).client());
    assert_playbook_ids_unchanged(drill.fleet.node(0).client());
    // The open journeys confirm this order by a step, and must not send its new text as well.
    features::add_confirmation(drill.fleet.node(0).client(), "first-credit").ok();
    drill.use_new_features();
    catalogue.check_and_train(&drill.fleet);
    let mut fleet = drill.audit(Replays::FirstMiddleAndLast);

    println!("restarting all nodes");
    let finalized = version(fleet.node(0));
    (0..3).for_each(|ix| fleet.take(ix).kill());
    let needed = finalized["release"].as_str().unwrap();
    assert_refused(fleet.home(0), &format!("has been finalised; install {needed}"));
    let nodes = [0, 1, 2].map(|ix| fleet.home(ix).with_settings(&new.settings()).spawn());
    let nodes = nodes.map(Node::until_ready);
    for node in &nodes {
        assert_eq!(version(node), finalized);
    }
    work.finish(nodes[0].client());
    first_work.finish(nodes[1].client());
}

#[test]
#[ignore = "long"]
fn a_standalone_node_finalises_by_itself_and_other_releases_are_refused() {
    tests::needs!("cql");
    let (server, keyspace) = drill_keyspace();
    let old = Build::this();
    let new = Build::next(&keyspace);
    old.migrate(&server, &keyspace);
    let home = Home::with(&on_keyspace(&server, &keyspace));
    assert!(home.start().terminate().success());
    let upgraded = home.with_settings(&new.settings());
    assert_refused(&upgraded, "rapport store migrate");
    new.migrate(&server, &keyspace);
    let node = upgraded.start();
    assert_eq!(gauges(&node), [ClusterVersion::TEST.0; 2]);
    assert!(node.terminate().success());
    assert_refused(&home, "is too old");
    assert!(old.try_migrate(&server, &keyspace).unwrap_err().contains("is too old"));
    let checked = rapport(&["store", "check", "--data", "--scylla", &server, "--keyspace", &keyspace]);
    assert!(checked.stderr.contains("is too old"), "{checked:?}");

    let record = "part = 'cluster_version' AND key = 'cluster_version'";
    let node = upgraded.start();
    Cql::connect(&server)
        .run(&format!("UPDATE {keyspace}.records SET value = '1 0.2.0' WHERE {record} IF EXISTS"));
    assert!(new.try_migrate(&server, &keyspace).unwrap_err().contains("needs a full stop"));
    assert!(node.terminate().success());
    assert_refused(&upgraded, "is too new: first install the minor release that follows 0.2.0");
    new.migrate(&server, &keyspace);
    assert_eq!(gauges(&upgraded.start()), [ClusterVersion::TEST.0; 2]);
}

#[test]
fn the_test_release_starts_only_on_the_keyspace_of_a_drill() {
    for (store, keyspace, named) in [
        ("embedded", "upgrade_drill_a", "upgrade_drill_a"),
        ("scylla", "rapport", "rapport"),
        ("scylla", "rapport", "upgrade_drill_a"),
        ("scylla", "upgrade_drill_a", "1"),
    ] {
        let server = format!("127.0.0.1:{}", crate::harness::node::free_port());
        let home = Home::with(&on_keyspace(&server, keyspace));
        assert_refused(&home.with_settings(&[("RAPPORT_STORE", store), (SWITCH, named)]), "unset it");
        if store == "scylla" {
            assert!(Build::next(named).try_migrate(&server, keyspace).unwrap_err().contains("unset it"));
        }
    }
}

#[test]
fn a_node_reports_its_release_and_commit() {
    let node = Home::new().start();
    let printed = rapport(&["--version"]).assert_success().stdout.trim().replace("rapport", "version");
    assert!(printed.starts_with(concat!("version ", env!("CARGO_PKG_VERSION"))), "{printed}");
    let status = cluster(&node, "status").assert_success().stdout;
    assert!(status.contains(&format!("{printed},")), "{status}");
    assert_eq!(gauges(&node), [ClusterVersion::LATEST.0; 2]);
    assert!(cluster(&node, "finalize").assert_success().stdout.contains("): finalised"));
}

/// A binary, with the keyspace for which it runs as the test release.
#[derive(Clone)]
struct Build {
    program: String,
    switch: Option<String>,
    version: ClusterVersion,
}

impl Build {
    fn this() -> Build {
        Build { program: binary::path().display().to_string(), switch: None, version: ClusterVersion::LATEST }
    }

    fn previous() -> Build {
        let program = std::env::var("RAPPORT_TEST_OLDER_BIN").expect("the previous release's binary");
        Build { program, switch: None, version: ClusterVersion(ClusterVersion::LATEST.0 - 1) }
    }

    fn next(keyspace: &str) -> Build {
        Build { switch: Some(keyspace.to_owned()), version: ClusterVersion::TEST, ..Build::this() }
    }

    fn settings(&self) -> Vec<(&'static str, &str)> {
        let switch = self.switch.as_deref().map(|keyspace| (SWITCH, keyspace));
        switch.into_iter().chain([("RAPPORT_BIN", self.program.as_str())]).collect()
    }

    /// A busy server may time out.
    fn migrate(&self, server: &str, keyspace: &str) {
        until("the migration", || {
            self.try_migrate(server, keyspace).inspect_err(|reason| println!("{reason}")).ok()
        });
    }

    fn try_migrate(&self, server: &str, keyspace: &str) -> Result<(), String> {
        let mut command = binary::command_for(self.program.clone().into());
        command.args(["store", "migrate", "--scylla", server, "--keyspace", keyspace, "--replicas", "1"]);
        let output = command.envs(self.settings()).output().unwrap();
        output.status.success().then_some(()).ok_or_else(|| String::from_utf8_lossy(&output.stderr).into())
    }
}

struct Drill {
    old: Build,
    new: Build,
    fleet: Fleet,
    gateway: Gateway,
    crowd: Traffic,
    import: JoinHandle<usize>,
    /// The audience of each campaign run.
    runs: Vec<BTreeSet<String>>,
    /// When each change of a node or of the cluster version was complete.
    phase_starts_ms: Vec<i64>,
}

impl Drill {
    fn begin(older: Option<Build>) -> Drill {
        let (server, keyspace) = drill_keyspace();
        // A released binary has no other lease, and all members must agree on it.
        let lease = older.is_some().then_some(FAILOVER);
        let (old, new) = match older {
            Some(older) => (older, Build::this()),
            None => (Build::this(), Build::next(&keyspace)),
        };
        old.migrate(&server, &keyspace);
        let settings = [
            old.settings(),
            Vec::from_iter(lease),
            vec![("RAPPORT_SCYLLA_TIMEOUT_MS", "15000"), ("RAPPORT_LINKS_URL", LINKS_URL)],
        ]
        .concat();
        let fleet = Fleet::on_keyspace((server, keyspace), &["n1", "n2", "n3"], &settings);
        for node in fleet.running() {
            assert_eq!(gauges(node), [old.version.0; 2], "a new cluster starts finalised");
        }
        let gateway = Gateway::new();
        publish(&fleet, &gateway);
        let crowd = Traffic::begin(fleet.running());
        let import = crowd.import_tags(|batch| {
            let line = |n| json!({"customer": format!("import{batch}-{n}"), "source": "crm", "set": {"step": batch}});
            (0..IMPORT_BATCH).map(|n| line(n).to_string() + "\n").collect()
        });
        Drill { old, new, fleet, gateway, crowd, import, runs: Vec::new(), phase_starts_ms: Vec::new() }
    }

    fn upgrade(&mut self) {
        println!("upgrading");
        let new = self.new.clone();
        let (server, keyspace) = self.fleet.store();
        new.migrate(server, keyspace);
        self.start_campaign();
        self.restart(1, &new);
        for ix in [0, 1] {
            let refused = cluster(self.fleet.node(ix), "finalize");
            assert!(refused.stderr.contains("n1 has not been upgraded"), "{refused:?}");
        }
        features::assert_refused_by_old_node(self.fleet.node(0).client(), new.version);
        features::assert_refused_by_new_node(self.fleet.node(1).client(), new.version);
        behaviours::assert_absent(&self.fleet, 1, new.version);
        // Old nodes follow a playbook that a new one has stored.
        features::publish_file(self.fleet.node(1).client(), "added.yaml", "tags: [{id: added, type: int}]")
            .ok();
        wait_for_playbook(&self.fleet);
        self.restart(2, &new);
        self.restart(0, &new);
    }

    fn restart(&mut self, ix: usize, build: &Build) {
        self.crowd.leave_node(ix);
        assert!(self.fleet.take(ix).terminate().success());
        self.start(ix, build);
    }

    fn kill(&mut self, ix: usize, build: &Build) {
        let failed = self.crowd.tolerate(|| {
            self.fleet.take(ix).kill();
            self.crowd.leave_node(ix);
            wait_until_drained(self.fleet.node((ix + 1) % 3), self.fleet.name(ix));
            self.crowd.wait_for_responses(100);
        });
        println!("{} was killed: {failed} calls were repeated", self.fleet.name(ix));
        self.start(ix, build);
    }

    fn start(&mut self, ix: usize, build: &Build) {
        self.crowd.use_node(ix, self.fleet.start_with(ix, &build.settings()));
        self.fleet.settle();
        self.phase_starts_ms.push(now_ms());
        self.crowd.wait_for_responses(50);
        println!("{}", version(self.fleet.node(ix)));
    }

    fn start_campaign(&mut self) {
        let client = self.fleet.node(0).client();
        let number = self.runs.len();
        let audience = BTreeSet::from_iter((0..AUDIENCE).map(|n| format!("run{number}-{n}")));
        for customer in &audience {
            client.grant(customer);
            client.tag(customer, &json!({"ledger": number})).ok();
        }
        let run = format!("run{number}");
        let segment = format!("t.ledger == {number}");
        let body = json!({"run": run, "channel": "sms", "segment": segment, "rate": RATE});
        client.json("POST", "/v1/campaigns", &body).ok();
        self.runs.push(audience);
    }

    fn begin_work(&self, ix: usize, id: &'static str) -> OpenWork {
        let data_dirs = (0..3).map(|ix| self.fleet.home(ix).path().join("data")).collect();
        OpenWork::begin(self.fleet.node(ix).client(), id, data_dirs, || wait_for_playbook(&self.fleet))
    }

    /// The new version is active from this point, and no earlier.
    fn finalize(&mut self) {
        let finalize = || println!("{}", cluster(self.fleet.node(2), "finalize").assert_success().stdout);
        assert_eq!(version(self.fleet.node(0))["version"], self.old.version.0);
        for node in self.fleet.running() {
            assert_eq!(gauges(node), [self.old.version.0, self.new.version.0]);
        }
        features::assert_refused_by_new_node(self.fleet.node(0).client(), self.new.version);
        assert!(cluster(self.fleet.node(0), "status").stdout.contains("not finalised"));

        finalize();
        finalize();
        for node in self.fleet.running() {
            until("the new version", || (gauges(node) == [self.new.version.0; 2]).then_some(()));
        }
        self.phase_starts_ms.push(now_ms());
    }

    fn use_new_features(&self) {
        features::assert_accepted(self.fleet.node(0).client(), self.new.version);
        behaviours::assert_present(&self.fleet, self.new.version);
        wait_for_playbook(&self.fleet);
        self.crowd.wait_for_responses(50);
    }

    fn audit(self, replays: Replays) -> Fleet {
        let Drill { fleet, gateway, crowd, import, runs, phase_starts_ms, .. } = self;
        let seen = crowd.end();
        let batches = import.join().unwrap();
        let client = fleet.node(0).client();
        println!("{} events, {batches} import batches, {} failures", seen.calls(), seen.failures.len());
        assert!(seen.failures_of_the_cluster().is_empty(), "{:#?}", seen.failures);
        seen.audit(client);
        check_in_parallel(&Vec::from_iter(0..batches), |batch| {
            for n in 0..IMPORT_BATCH {
                assert_eq!(client.value(&format!("import{batch}-{n}"), "step"), *batch);
            }
        });
        for (number, audience) in runs.iter().enumerate() {
            let show = || campaigns::show(&fleet, &format!("run{number}"));
            let run = until("the run to end", || Some(show()).filter(|run| run["state"] == "ended"));
            assert!(run["counts"]["asked"] == AUDIENCE && run["counts"]["delivered"] == AUDIENCE, "{run}");
            let keys = || Some(campaigns::keys(&gateway, audience)).filter(|keys| keys.len() == AUDIENCE);
            campaigns::audit(client, audience, &until("all messages", keys));
        }
        assert_facts_equal_views(client, seen.customers());
        let customers = seen.customers().chain(runs.iter().flatten()).map(String::as_str).chain([SHARED]);
        replays.check(client, customers, &phase_starts_ms);
        fleet
    }
}

fn check_in_parallel<T: Sync>(items: &[T], check: impl Fn(&T) + Sync) {
    let check = &check;
    thread::scope(|scope| {
        for first in 0..CHECK_THREADS {
            scope.spawn(move || items.iter().skip(first).step_by(CHECK_THREADS).for_each(check));
        }
    });
}

fn drill_keyspace() -> (String, String) {
    let (server, keyspace) = no_keyspace_yet();
    (server, format!("upgrade_drill_{keyspace}"))
}

/// Publishes the playbook of the tests, with the channels of the drill.
fn publish(fleet: &Fleet, gateway: &Gateway) {
    let read = |name| fs::read_to_string(playbook_dir().join(name)).unwrap();
    let text = ["tags.yaml", "offers.yaml", "rules.yaml"].map(read).concat();
    let text = text
        .replace(
            "\"http://127.0.0.1:9/sms\"",
            &format!("{:?}, timeout: 2s, retry_first: 4s", gateway.url("sms")),
        )
        .replace("learning: {enabled: false}", "")
        .replace("family: coupons", "family: coupons\n    content: {sms: {text: Coffee}}")
        .replace("\nchannels:\n", &format!("\nchannels:\n{WORK_CHANNELS}"));
    let files = json!([{"name": "all.yaml", "text": text}, {"name": "work.yaml", "text": WORK_TAGS}]);
    fleet.node(0).client().json("POST", "/v1/playbooks", &json!({"files": files, "activate": true})).ok();
    wait_for_playbook(fleet);
}

fn wait_for_playbook(fleet: &Fleet) {
    until("every node to have the same playbook", || {
        (BTreeSet::from_iter(fleet.running().map(|node| active(node.client()))).len() == 1).then_some(())
    });
}

fn cluster(node: &Node, verb: &str) -> CommandOutput {
    rapport(&["cluster", verb, "--server", node.server()])
}

fn version(node: &Node) -> Json {
    node.client().get("/v1/cluster/version").ok()
}

/// The active and the supported version.
fn gauges(node: &Node) -> [u16; 2] {
    let text = String::from_utf8(node.client().get("/metrics").body).unwrap();
    ["cluster_version ", "cluster_version_supported "]
        .map(|name| text.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).expect(name))
}

fn assert_refused(home: &Home, error: &str) {
    let (code, log) = home.start_expecting_exit();
    assert!(code != Some(0) && log.contains(error), "{code:?}: {log}");
}
