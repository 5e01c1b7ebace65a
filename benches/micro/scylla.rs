//! The overhead of the CQL store over the bare driver writing the same bytes in as many statements, and the bytes written per event.
//!
//! Size: 2,000 customers with 2.5 KB snapshots that change completely (incompressible) or as in a real turn (600 tags, one event with five
//! updates), with or without the rows of a decision and its contact; 1 and 64 concurrent callers. Skipped unless `RAPPORT_TEST_CQL` names a
//! server. Baselines in the same run, on the same server: the driver's prepared insert of one cell; its unlogged batch with as many inserts
//! and bytes as a turn with rows; and the driver executing the store's own statement, so that both sides pay for the customers table.
//! Budget: three minutes; the store reaches 0.8 of the baseline, and an event writes a quarter of a snapshot.

use compiler::compile::compile;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use engine::inputs::Turn;
use engine::inputs::event::Event;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::turn::Command;
use learning::active::PlaybookState;
use playbook::base::customer_id::CustomerId;
use playbook::base::splitmix::SplitMix64;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Timestamp, Value};
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::statement::Consistency;
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::prepared::PreparedStatement;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use storage::scylla::migrate;
use storage::{
    ContactRow, CustomerKey, CustomerStore, DecisionRow, Fence, Save, Scylla, ScyllaOptions, StoredCustomer,
};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

const CUSTOMERS: u64 = 2000;
const SNAPSHOT_BYTES: usize = 2500;
/// A decision's row includes the snapshot that it was based on.
const DECISION_BYTES: usize = SNAPSHOT_BYTES + 700;
const CONTACT_BYTES: usize = 150;
const CALLERS: [u64; 2] = [1, 64];
/// Events over which the written bytes are averaged: four cycles of the store's ring of changes.
const EVENTS: u64 = 64;

/// Spreads numbers over all 64 bits.
fn spread(n: u64) -> u64 {
    SplitMix64::spread(n.wrapping_add(1))
}

/// The table that the bare driver writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TargetTable {
    /// An insert into a table with one value column.
    Plain,
    /// The table of customers, as the store does.
    Customers,
}

/// Determines which rows a turn writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TurnKind {
    /// Only the snapshot, as after an event.
    State,
    /// Also the rows of a decision and its contact. The store writes the decision first, so it needs two round trips.
    Decision,
}

fn incompressible(seed: u64) -> Arc<[u8]> {
    noise(seed, SNAPSHOT_BYTES)
}

fn noise(seed: u64, bytes: usize) -> Arc<[u8]> {
    (0..bytes as u64 / 8 + 1).flat_map(|i| spread(seed ^ (i << 40)).to_le_bytes()).take(bytes).collect()
}

#[allow(clippy::disallowed_methods, reason = "a benchmark measures real time")]
fn now() -> Instant {
    Instant::now()
}

fn key(n: u64) -> CustomerKey {
    CustomerKey { hash: spread(n), id: format!("customer-{n}").into() }
}

/// The store, the bare driver, and each customer's last saved state.
struct Bench {
    runtime: Runtime,
    store: Arc<Scylla>,
    session: Arc<Session>,
    insert: PreparedStatement,
    insert_row: PreparedStatement,
    update: PreparedStatement,
    customers: Vec<Option<StoredCustomer>>,
    turn: u64,
}

impl Bench {
    fn connect(server: &str) -> Bench {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        let runtime = runtime.expect("threads");
        let options = ScyllaOptions {
            hosts: vec![server.to_owned()],
            keyspace: format!("bench{}", std::process::id()),
            request_timeout_ms: 30_000,
            connect_timeout_ms: 30_000,
            ..ScyllaOptions::default()
        };
        let (store, session, [insert, insert_row, update]) = runtime.block_on(async {
            migrate(&options, 1).await.expect("migrated");
            let session = SessionBuilder::new().known_node(server).build().await.expect("connected");
            let table = format!("{}.driver_cells", options.keyspace);
            let create = format!(
                "CREATE TABLE IF NOT EXISTS {table} (id text PRIMARY KEY, body blob) \
                 WITH compaction = {{'class': 'LeveledCompactionStrategy'}}"
            );
            session.query_unpaged(create, ()).await.expect("a table");
            let rows = format!("{}.driver_rows", options.keyspace);
            let create = format!(
                "CREATE TABLE IF NOT EXISTS {rows} (id text, key text, body blob, PRIMARY KEY ((id), key)) \
                 WITH compaction = {{'class': 'LeveledCompactionStrategy'}}"
            );
            session.query_unpaged(create, ()).await.expect("a table");
            let prepared = async |text: String| {
                let mut insert = session.prepare(text).await.expect("prepared");
                insert.set_consistency(Consistency::LocalQuorum);
                insert
            };
            let insert = prepared(format!("INSERT INTO {table} (id, body) VALUES (?, ?)")).await;
            let insert_row = prepared(format!("INSERT INTO {rows} (id, key, body) VALUES (?, ?, ?)")).await;
            let customers = format!("{}.customers", options.keyspace);
            let update =
                prepared(format!("UPDATE {customers} USING TIMESTAMP ? SET state = ? WHERE id = ?")).await;
            let store = Scylla::connect(options.clone()).await.expect("connected");
            (store, session, [insert, insert_row, update])
        });
        let customers = vec![None; CUSTOMERS as usize];
        let store = Arc::new(store);
        let session = Arc::new(session);
        Bench { runtime, store, session, insert, insert_row, update, customers, turn: 0 }
    }

    /// `rounds` turns for each of `callers` through the store; `change` makes the next snapshot.
    fn save(
        &mut self,
        rounds: u64,
        callers: u64,
        turn_kind: TurnKind,
        change: impl Fn(u64, &Option<StoredCustomer>) -> Arc<[u8]>,
    ) -> Duration {
        let mut tasks: Vec<Vec<Save>> = (0..callers).map(|_| Vec::new()).collect();
        for _ in 0..rounds {
            for task in &mut tasks {
                let n = self.turn % CUSTOMERS;
                self.turn += 1;
                let before = self.customers[n as usize].take();
                let snapshot = change(self.turn, &before);
                let revision = before.as_ref().map_or(0, |before| before.revision) + 1;
                let stored = StoredCustomer::new(Fence(1), revision, Arc::clone(&snapshot));
                self.customers[n as usize] = Some(stored);
                let mut save = Save {
                    customer: key(n),
                    fence: Fence(1),
                    revision,
                    snapshot,
                    before,
                    contacts: vec![],
                    decisions: vec![],
                    plans: vec![],
                    facts: None,
                };
                if turn_kind == TurnKind::Decision {
                    let id = format!("row-{}", self.turn);
                    let at_ms = self.turn as i64;
                    let body = noise(self.turn, CONTACT_BYTES);
                    save.contacts.push(ContactRow { contact_id: id.clone(), at_ms, body });
                    let body = noise(self.turn, DECISION_BYTES);
                    save.decisions.push(DecisionRow { decision_id: id, at_ms, body });
                }
                task.push(save);
            }
        }
        let store = &self.store;
        self.runtime.block_on(async {
            let start = now();
            let mut running = JoinSet::new();
            for saves in tasks {
                let store = Arc::clone(store);
                running.spawn(async move {
                    for save in saves {
                        store.save(save).await.expect("a save");
                    }
                });
            }
            running.join_all().await;
            start.elapsed()
        })
    }

    /// The baseline: the bare driver inserts the same number of rows and bytes.
    fn insert(&mut self, rounds: u64, callers: u64, turn_kind: TurnKind) -> Duration {
        match turn_kind {
            TurnKind::State => self.write_one(rounds, callers, TargetTable::Plain),
            TurnKind::Decision => self.insert_four(rounds, callers),
        }
    }

    fn insert_four(&mut self, rounds: u64, callers: u64) -> Duration {
        type Row = (String, String, Arc<[u8]>);
        let mut tasks: Vec<Vec<Vec<Row>>> = (0..callers).map(|_| Vec::new()).collect();
        for _ in 0..rounds {
            for task in &mut tasks {
                self.turn += 1;
                let id = format!("customer-{}", self.turn % CUSTOMERS);
                let row = |kind: &str, bytes: usize| {
                    (id.clone(), format!("{kind} {}", self.turn), noise(self.turn, bytes))
                };
                let state = (id.clone(), "state".to_owned(), incompressible(self.turn));
                task.push(vec![state, row("c", CONTACT_BYTES), row("p", 8), row("d", DECISION_BYTES)]);
            }
        }
        let mut batch = Batch::new(BatchType::Unlogged);
        for _ in 0..4 {
            batch.append_statement(self.insert_row.clone());
        }
        batch.set_consistency(Consistency::LocalQuorum);
        let session = &self.session;
        self.runtime.block_on(async {
            let start = now();
            let mut running = JoinSet::new();
            for turns in tasks {
                let session = Arc::clone(session);
                let batch = batch.clone();
                running.spawn(async move {
                    for rows in turns {
                        let values: Vec<(&str, &str, &[u8])> =
                            rows.iter().map(|(id, key, body)| (&**id, &**key, &body[..])).collect();
                        session.batch(&batch, values).await.expect("a batch");
                    }
                });
            }
            running.join_all().await;
            start.elapsed()
        })
    }

    /// Writes one cell per turn.
    fn write_one(&mut self, rounds: u64, callers: u64, table: TargetTable) -> Duration {
        type Cell = (i64, Arc<[u8]>, String);
        let mut tasks: Vec<Vec<Cell>> = (0..callers).map(|_| Vec::new()).collect();
        for _ in 0..rounds {
            for task in &mut tasks {
                self.turn += 1;
                let id = format!("plain-{}", self.turn % CUSTOMERS);
                task.push((self.turn as i64, incompressible(self.turn), id));
            }
        }
        let session = &self.session;
        let statement = if table == TargetTable::Customers { &self.update } else { &self.insert };
        self.runtime.block_on(async {
            let start = now();
            let mut running = JoinSet::new();
            for rows in tasks {
                let session = Arc::clone(session);
                let statement = statement.clone();
                running.spawn(async move {
                    for (at, body, id) in rows {
                        let written = match table {
                            TargetTable::Customers => {
                                session.execute_unpaged(&statement, (at, &body[..], id)).await
                            }
                            TargetTable::Plain => session.execute_unpaged(&statement, (id, &body[..])).await,
                        };
                        written.expect("written");
                    }
                });
            }
            running.join_all().await;
            start.elapsed()
        })
    }
}

fn saves(criterion: &mut Criterion, server: &str) {
    let mut bench = Bench::connect(server);
    // Warm up the server's JIT compiler equally for both sides.
    for turn_kind in [TurnKind::State, TurnKind::Decision] {
        bench.save(40, 64, turn_kind, |turn, _| incompressible(turn));
        bench.insert(40, 64, turn_kind);
    }
    for callers in CALLERS {
        let mut group = criterion.benchmark_group(format!("{callers} callers"));
        group.throughput(Throughput::Elements(callers));
        group.bench_function(BenchmarkId::from_parameter("the driver inserts 2.5 KB"), |bencher| {
            bencher.iter_custom(|rounds| bench.insert(rounds, callers, TurnKind::State));
        });
        group.bench_function(
            BenchmarkId::from_parameter("the store saves 2.5 KB, all of it new"),
            |bencher| {
                bencher.iter_custom(|rounds| {
                    bench.save(rounds, callers, TurnKind::State, |turn, _| incompressible(turn))
                });
            },
        );
        group.bench_function(
            BenchmarkId::from_parameter("the store saves 200 new bytes of 2.5 KB"),
            |bencher| {
                bencher.iter_custom(|rounds| {
                    bench.save(rounds, callers, TurnKind::State, |turn, before| {
                        let mut bytes = before
                            .as_ref()
                            .map_or_else(|| incompressible(turn), |before| before.snapshot.clone())
                            .to_vec();
                        let offset = turn as usize * 97 % (SNAPSHOT_BYTES - 200);
                        bytes[offset..offset + 200].copy_from_slice(&incompressible(turn)[..200]);
                        bytes.into()
                    })
                });
            },
        );
        group.finish();
    }
    // Paired runs, so that any after-effects of the rounds above affect both sides alike.
    for callers in CALLERS {
        for turn_kind in [TurnKind::State, TurnKind::Decision] {
            let inserts = |bench: &mut Bench, rounds| bench.insert(rounds, callers, turn_kind);
            compare_paired(&mut bench, callers, turn_kind, "the driver's", inserts);
        }
        let same = |bench: &mut Bench, rounds| bench.write_one(rounds, callers, TargetTable::Customers);
        compare_paired(&mut bench, callers, TurnKind::State, "the driver's with the same statement", same);
    }
}

/// Alternates short runs of the store and the baseline, so that machine noise affects both alike.
fn compare_paired(
    bench: &mut Bench,
    callers: u64,
    turn_kind: TurnKind,
    baseline_name: &str,
    baseline: impl Fn(&mut Bench, u64) -> Duration,
) {
    let rounds = 2048 / callers;
    let pairs = 15;
    let mut ratios: Vec<f64> = (0..pairs)
        .map(|pair| {
            // Alternate the order: the second run finds the server warmer, or still busy with the first.
            let first = (pair % 2 == 0).then(|| baseline(bench, rounds));
            let store = bench.save(rounds, callers, turn_kind, |turn, _| incompressible(turn));
            let plain = first.unwrap_or_else(|| baseline(bench, rounds));
            plain.as_secs_f64() / store.as_secs_f64()
        })
        .collect();
    ratios.sort_by(f64::total_cmp);
    eprintln!(
        "{callers} callers, {turn_kind:?}: the store's rate is {:.2} of {baseline_name} (median of {pairs} pairs, {:.2} to {:.2})",
        ratios[pairs / 2],
        ratios[0],
        ratios[pairs - 1]
    );
}

/// A playbook of `tags` number tags and one event with five updates.
fn active(tags: usize) -> PlaybookState {
    let mut text = String::from("tags:\n");
    for n in 0..tags {
        text.push_str(&format!("  - {{id: t{n}, type: number}}\n"));
    }
    text.push_str("  - {id: sum, type: number}\n  - {id: calls, type: int}\n  - {id: most, type: number}\n");
    text.push_str("  - {id: warm, type: number}\n  - {id: seen_at, type: time}\n");
    text.push_str("events:\n  - type: usage\n    data: {mb: number}\n    updates:\n");
    text.push_str("      - {tag: sum, sum: data.mb, window: 30d}\n      - {tag: calls, count: true}\n");
    text.push_str("      - {tag: most, max: data.mb}\n      - {tag: warm, ewma: data.mb, half_life: 7d}\n");
    text.push_str("      - {tag: seen_at, set: event.time}\n");
    text.push_str(
        "offers:\n  - {id: o, family: f, purpose: service, value: {clv: \"1\"}, prior: {default: 0.03}}\n",
    );
    match compile(&[("bench.yaml".to_owned(), text)], &Dictionary::default()) {
        Ok(compiled) => PlaybookState::new(Arc::new(compiled.playbook), at(0)),
        Err(diagnostics) => panic!("{}", diagnostics[0]),
    }
}

fn at(minutes: i64) -> Timestamp {
    Timestamp::from_ms(1_794_312_000_000 + minutes * 60_000)
}

/// Successive snapshots of a customer with 600 tags and one event every seven minutes.
fn snapshot_history() -> Vec<Arc<[u8]>> {
    let id = CustomerId::new("ann").expect("an id");
    let active = active(600);
    let mut customer = Customer::new(&id);
    let set = (0..600).map(|n| (format!("t{n}"), Value::Number(((n * 37) % 100) as f64 + 0.5))).collect();
    let patch = TagPatch { source: "lake".into(), as_of: Some(at(0)), set, unset: vec![] };
    assert!(
        customer
            .apply(&Command::PatchTags(patch), Turn::new(&active, at(0), ClusterVersion::active()))
            .effects
            .changed
    );
    let mut snapshots: Vec<Arc<[u8]>> = vec![customer.encode().into()];
    for n in 1..=EVENTS as i64 {
        let before = Arc::clone(&snapshots[snapshots.len() - 1]);
        let mut customer = Customer::decode(&id, &before).expect("readable");
        let event = Event {
            id: format!("e{n}").into(),
            source: "/pcrf".into(),
            kind: "usage".into(),
            at: Some(at(7 * n)),
            data: Value::Map([("mb".to_owned(), Value::Number(n as f64 * 3.7))].into()),
        };
        let turn = Turn { before: &before, ..Turn::new(&active, at(7 * n), ClusterVersion::active()) };
        assert!(customer.apply(&Command::Events(vec![event]), turn).effects.changed);
        snapshots.push(customer.encode().into());
    }
    snapshots
}

/// Starts a TCP proxy that counts the bytes sent to the server.
fn start_counting_proxy(server: &str) -> (String, Arc<AtomicU64>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("bound").to_string();
    let count = Arc::new(AtomicU64::new(0));
    let server = server.to_owned();
    let counted = Arc::clone(&count);
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let upstream = TcpStream::connect(&server).expect("the server");
            forward(
                client.try_clone().expect("a socket"),
                upstream.try_clone().expect("a socket"),
                Some(Arc::clone(&counted)),
            );
            forward(upstream, client, None);
        }
    });
    (address, count)
}

fn forward(mut from: TcpStream, mut to: TcpStream, count: Option<Arc<AtomicU64>>) {
    std::thread::spawn(move || {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(read @ 1..) = from.read(&mut bytes) {
            if let Some(count) = &count {
                count.fetch_add(read as u64, Ordering::AcqRel);
            }
            if to.write_all(&bytes[..read]).is_err() {
                return;
            }
        }
    });
}

/// Compares the bytes sent per event with full snapshots and with deltas.
fn print_bytes_per_event(server: &str) {
    let (proxy, count) = start_counting_proxy(server);
    let bench = Bench::connect(&proxy);
    let snapshots = snapshot_history();
    let bytes_sent = |use_deltas: bool, n: u64| {
        bench.runtime.block_on(async {
            let mut before = None;
            let mut first = 0;
            for (revision, snapshot) in (1..).zip(&snapshots) {
                // A delta from an empty base is too large, so the store writes a full snapshot.
                let base = if use_deltas { Arc::clone(snapshot) } else { Arc::default() };
                let stored = StoredCustomer::new(Fence(1), revision, base);
                let save = Save {
                    customer: key(n),
                    fence: Fence(1),
                    revision,
                    snapshot: Arc::clone(snapshot),
                    before,
                    contacts: vec![],
                    decisions: vec![],
                    plans: vec![],
                    facts: None,
                };
                bench.store.save(save).await.expect("a save");
                before = Some(stored);
                if revision == 1 {
                    first = count.load(Ordering::Acquire);
                }
            }
            (count.load(Ordering::Acquire) - first) / EVENTS
        })
    };
    let whole = bytes_sent(false, 1);
    let changes = bytes_sent(true, 2);
    eprintln!(
        "an event on a snapshot of {} bytes sends {whole} bytes whole, {changes} as changes: {:.1} times fewer",
        snapshots[EVENTS as usize].len(),
        whole as f64 / changes as f64
    );
}

fn all(criterion: &mut Criterion) {
    let Ok(server) = std::env::var("RAPPORT_TEST_CQL") else {
        eprintln!("skipped: RAPPORT_TEST_CQL names no CQL server");
        return;
    };
    print_bytes_per_event(&server);
    saves(criterion, &server);
}

criterion_group! {
    name = scylla_store;
    config = Criterion::default().sample_size(10).measurement_time(Duration::from_secs(6));
    targets = all
}
criterion_main!(scylla_store);
