//! A slow server or a single failed heartbeat costs neither events nor readiness.

use super::replicas::{KEYSPACE, migrate, three};
use super::server::OwnServer;
use crate::cluster::Fleet;
use crate::harness::client::{counts, grants};
use crate::harness::cql_proxy::CqlProxy;
use crate::harness::wait::until;
use crate::harness::{Client, event};
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{JoinHandle, sleep, spawn};
use std::time::Duration;
use storage::{CustomerKey, CustomerStore, Scylla, ScyllaOptions, StoreError};
use tokio::task::JoinSet;
use tokio::time::timeout;

const FROZEN_FOR: Duration = Duration::from_secs(10);
/// Cassandra learns every five seconds how long to wait for a replica before it reads from another.
const WARM_UP: Duration = Duration::from_secs(15);
/// Between the events of one sender.
const PAUSE: Duration = Duration::from_millis(30);

#[test]
#[ignore = "long"]
fn a_frozen_server_of_three_fails_no_event_and_healthy_ones_get_few_extra_requests() {
    tests::needs!("cassandra");
    // No server is killed, so none has to flush.
    let servers = three("frozen", &[("RAPPORT_TEST_CQL_DURABLE", "")]);
    migrate(&servers);
    let proxies = proxies(&servers);
    let hosts = proxies.iter().map(|proxy| proxy.address.as_str()).collect::<Vec<_>>().join(",");
    let settings = [("RAPPORT_DEADLINE_MS", "5000")];
    let fleet = Fleet::on_keyspace((hosts, KEYSPACE.to_owned()), &["n1", "n2", "n3"], &settings);
    let traffic = Traffic::start(&fleet);
    sleep(WARM_UP);
    traffic.wait_for_events(200);
    println!("failures while warming up: {:?}", traffic.take_failures());

    let appends = metric(&fleet, r#"storage_cql_requests_total{kind="write",table="facts"}"#);
    println!("{appends} appends to the fact logs");

    let received = || proxies.iter().map(CqlProxy::requests).sum::<u64>();
    let needed_before = metric(&fleet, "storage_cql_requests_total");
    let received_before = received();
    traffic.wait_for_events(1_000);
    let received = received() - received_before;
    let needed = metric(&fleet, "storage_cql_requests_total") - needed_before;
    println!("healthy: {received} requests at the proxies for {needed}");
    assert!(proxies.iter().all(|proxy| proxy.requests() > needed / 10), "a server is reached directly");

    let hedged_before = metric(&fleet, "storage_cql_hedged_requests_total");
    let events_before = traffic.events();
    servers[0].signal("-STOP");
    sleep(FROZEN_FOR);
    let events = traffic.events() - events_before;
    servers[0].signal("-CONT");
    traffic.wait_for_events(200);
    let hedged = metric(&fleet, "storage_cql_hedged_requests_total") - hedged_before;
    println!("frozen: {events} events, {hedged} hedged requests");

    assert_eq!(traffic.stop(), Vec::<String>::new());
    assert!(events > 0 && appends > 0 && hedged > 0, "the traffic proves too little");
    assert!(received * 100 <= needed * 102, "{received} requests for {needed}");
}

#[test]
#[ignore = "long"]
fn readiness_survives_one_failed_heartbeat_but_not_two_in_a_row() {
    tests::needs!("cql");
    let (server, keyspace) = super::keyspace();
    let proxy = CqlProxy::start(&server);
    let fleet = Fleet::on_keyspace((proxy.address.clone(), keyspace), &["beating"], &[]);
    let node = fleet.node(0);
    // Two values: the node's name, and a time of eight bytes.
    let is_heartbeat = |frame: &[u8]| {
        let values = b"\0\x02\0\0\0\x07beating\0\0\0\x08";
        frame.windows(values.len()).any(|bytes| bytes == values)
    };

    let failed = proxy.hold_next(is_heartbeat);
    until("a heartbeat to fail", || failed.try_recv().ok());
    for _ in 0..20 {
        assert_eq!(node.client().get("/readyz").status, 200);
        sleep(Duration::from_millis(100));
    }

    let _failing: Vec<_> = (0..4).map(|_| proxy.hold_next(is_heartbeat)).collect();
    for status in [503, 200] {
        until("readiness to change", || (node.client().get("/readyz").status == status).then_some(()));
    }
}

/// As after a failover, when no customer of the new shards is in memory.
#[tokio::test]
async fn a_burst_of_loads_gives_a_slow_server_only_the_requests_in_flight_and_is_refused_beyond_the_queue() {
    tests::needs!("cql");
    const LOADS: usize = 20_000;
    let (server, keyspace) = super::keyspace();
    let proxy = CqlProxy::start(&server);
    let options = ScyllaOptions {
        hosts: vec![proxy.address.clone()],
        keyspace,
        request_timeout_ms: 120_000,
        keepalive_ms: 120_000,
        ..ScyllaOptions::default()
    };
    let (in_flight_max, waiting_max) = (options.in_flight_max, options.waiting_max);
    let store = Scylla::connect(options).await.unwrap();

    let before = proxy.requests();
    proxy.drop_responses(true);
    let mut loads = JoinSet::new();
    for number in 0..LOADS {
        let store = store.clone();
        loads.spawn(
            async move { store.load(&CustomerKey { hash: 0, id: format!("c{number}").into() }).await },
        );
    }

    for _ in 0..LOADS - in_flight_max - waiting_max {
        let refused = timeout(Duration::from_secs(60), loads.join_next()).await.unwrap().unwrap().unwrap();
        assert_eq!(refused, Err(StoreError::Busy { waiting_max }));
    }
    let sent = || (proxy.requests() - before) as usize;
    until("the requests to arrive", || (sent() >= in_flight_max).then_some(()));
    assert!(timeout(Duration::from_millis(500), loads.join_next()).await.is_err());
    assert_eq!(sent(), in_flight_max);
}

/// A proxy at each server's IP address. The driver reaches the servers that it discovers by the port of the first, so all have one port.
fn proxies(servers: &[OwnServer]) -> Vec<CqlProxy> {
    let mut port = "0".to_owned();
    let mut proxies = Vec::new();
    for server in servers {
        let (ip, _) = server.address.split_once(':').expect("host:port");
        let proxy = CqlProxy::start_at(&format!("{ip}:{port}"), &server.address);
        port = proxy.address.split_once(':').expect("host:port").1.to_owned();
        proxies.push(proxy);
    }
    proxies
}

/// The sum of a counter over all labels and nodes.
fn metric(fleet: &Fleet, name: &str) -> u64 {
    let mut sum = 0;
    for node in fleet.running() {
        let text = String::from_utf8(node.client().get("/metrics").body).unwrap();
        for line in text.lines().filter(|line| line.starts_with(name)) {
            sum += line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
        }
    }
    sum
}

/// For each node, threads that send events and consents without retries, and one that polls its readiness.
struct Traffic {
    progress: Arc<Progress>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Progress {
    events: AtomicU64,
    consents: AtomicU64,
    failures: Mutex<Vec<String>>,
    is_stopped: AtomicBool,
}

impl Traffic {
    fn start(fleet: &Fleet) -> Traffic {
        let progress = Arc::new(Progress::default());
        let mut threads = Vec::new();
        for node in fleet.running() {
            for step in [Progress::send_event, Progress::grant_consent, Progress::check_readiness] {
                let progress = Arc::clone(&progress);
                let client = node.client().clone();
                threads.push(spawn(move || {
                    while !progress.is_stopped.load(Ordering::Acquire) {
                        step(&progress, &client);
                        sleep(PAUSE);
                    }
                }));
            }
        }
        Traffic { progress, threads }
    }

    fn events(&self) -> u64 {
        self.progress.events.load(Ordering::Acquire)
    }

    fn wait_for_events(&self, count: u64) {
        let enough = self.events() + count;
        until("more events", || (self.events() >= enough).then_some(()));
    }

    fn take_failures(&self) -> Vec<String> {
        std::mem::take(&mut self.progress.failures.lock().unwrap())
    }

    /// Returns the remaining failures.
    fn stop(self) -> Vec<String> {
        self.progress.is_stopped.store(true, Ordering::Release);
        self.threads.into_iter().for_each(|thread| thread.join().unwrap());
        std::mem::take(&mut self.progress.failures.lock().unwrap())
    }
}

impl Progress {
    /// Every second event is for a new customer, who has to be read.
    fn send_event(&self, client: &Client) {
        let number = self.events.fetch_add(1, Ordering::AcqRel);
        let body = event(&format!("e{number}"), &format!("c{}", number / 2), 1);
        let reply = client.json("POST", "/v1/events", &body);
        if reply.status != 200 || counts(&reply.json()).accepted != 1 {
            self.failures.lock().unwrap().push(format!("event {number}: {reply}"));
        }
    }

    /// A new consent is a fact, so its turn appends to the node's fact log.
    fn grant_consent(&self, client: &Client) {
        let number = self.consents.fetch_add(1, Ordering::AcqRel);
        let reply = client.json("PUT", &format!("/v1/customers/g{number}/consents"), &grants());
        if reply.status != 200 {
            self.failures.lock().unwrap().push(format!("consent {number}: {reply}"));
        }
    }

    fn check_readiness(&self, client: &Client) {
        let reply = client.get("/readyz");
        if reply.status != 200 {
            self.failures.lock().unwrap().push(format!("{}: {reply}", client.address()));
        }
    }
}
