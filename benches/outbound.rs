//! Outbound throughput of timers, webhook messages and campaign runs, each compared with the bare store.
//!
//! Size: 400 customers with one offer. *Timers*: each customer has a journey wait that is due; one round fires all timers, each a
//! turn with a save. *Dispatch*: 16 concurrent callers request decisions over HTTP, until a local webhook has received all
//! messages. *Campaign*: the same sequentially, without waiting for the webhook. Baseline in the same run: the embedded store
//! saving as many 600-byte snapshots at the same concurrency. A timer costs one save and two rows of the due index, a delivered
//! message two saves and two rows.
//!
//! Budget: timers reach a quarter of the bare rate, dispatch an eighth. *in_flight 256*: a gateway with 100 ms latency gets 80 %
//! of the rate of an instant one, up to its ceiling of 2,560 per second. Takes two minutes. Compare ratios: times on shared
//! machines mean little.

use actors::serving::call::{CustomerCall, Urgency};
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use compiler::compile::compile;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use engine::command::Command;
use engine::command::event::Event;
use learning::active::{Active, ActivePlaybook};
use node::{Background, NodeOptions};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Timestamp, Value};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use storage::{CustomerKey, CustomerStore, Embedded, EmbeddedOptions, Fence, Save, Store};
use tokio::runtime::Runtime;

const CUSTOMERS: u64 = 400;
const CALLERS: u64 = 16;
const SNAPSHOT_BYTES: usize = 600;

fn playbook(url: &str, in_flight: usize) -> String {
    format!(
        "tenant: {{zone: UTC}}\ntags: [{{id: age, type: int}}]\nevents: [{{type: begin, data: {{round: int}}}}]\n\
         offers: [{{id: a, purpose: service, value: {{clv: \"1\"}}, prior: {{default: 0.1}}, channels: [sms], content: {{sms: {{text: hello}}}}}}]\n\
         journeys: [{{id: j, entry: {{on: begin, reentry: per key, key: data.round}}, steps: [{{id: w, wait: {{for: 1d}}, then: end}}]}}]\n\
         channels: {{sms: {{kind: webhook, url: \"{url}\", in_flight: {in_flight}}}}}\nexplore: {{start: 0, steady: 0, ramp: 1d}}\n"
    )
}

#[allow(clippy::disallowed_methods, reason = "a benchmark measures real time")]
fn now() -> Instant {
    Instant::now()
}

fn id(n: u64) -> String {
    format!("customer-{n}")
}

/// The store alone, each customer saved again and again.
struct Bare {
    store: Arc<Embedded>,
    runtime: Runtime,
    revision: u64,
}

impl Bare {
    fn open(dir: &Path) -> Bare {
        let store = Arc::new(Embedded::open(dir, EmbeddedOptions::default()).expect("an empty directory"));
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).build().expect("threads");
        Bare { store, runtime, revision: 0 }
    }

    /// Saves every customer once, so many at a time.
    fn save_all(&mut self, callers: u64) -> Duration {
        self.revision += 1;
        let (revision, store) = (self.revision, &self.store);
        self.runtime.block_on(async {
            let start = now();
            let mut running = tokio::task::JoinSet::new();
            for caller in 0..callers {
                let store = Arc::clone(store);
                running.spawn(async move {
                    for n in (caller..CUSTOMERS).step_by(callers as usize) {
                        let name = id(n);
                        let save = Save {
                            customer: CustomerKey { hash: CustomerId::hash_of(&name), id: name.into() },
                            fence: Fence(1),
                            revision,
                            snapshot: vec![revision as u8; SNAPSHOT_BYTES].into(),
                            before: None,
                            contacts: Vec::new(),
                            decisions: Vec::new(),
                            plans: Vec::new(),
                            facts: None,
                        };
                        store.save(save).await.expect("a save");
                    }
                });
            }
            running.join_all().await;
            start.elapsed()
        })
    }
}

/// A region over a store of its own, with a clock that stands.
struct Timers {
    region: Region,
    now_ms: Arc<AtomicI64>,
    round: i64,
}

impl Timers {
    fn open(dir: &Path) -> Timers {
        let store: Arc<dyn Store> =
            Arc::new(Embedded::open(dir, EmbeddedOptions::default()).expect("an empty directory"));
        let files = [("bench.yaml".to_owned(), playbook("http://127.0.0.1:1/", 16))];
        let compiled = compile(&files, &Dictionary::default()).expect("a playbook");
        let node = NodeId::new("n1").expect("a name");
        let placement = Placement::all_on(&node, Epoch(1), ShardCount::new(16).expect("a power of two"));
        let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
        let began = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
        let now_ms = Arc::new(AtomicI64::new(began.ms()));
        let told = Arc::clone(&now_ms);
        let clock = Arc::new(move || Timestamp::from_ms(told.load(Ordering::Relaxed)));
        let options = RegionOptions { wakes_per_second_max: 1_000_000, ..RegionOptions::default() };
        let active = ActivePlaybook::new(Active::new(Arc::new(compiled.playbook), began));
        Timers { region: Region::start(options, store, active, clock, ownership), now_ms, round: 0 }
    }

    /// Sets a timer for every customer, advances the clock and fires them. Only the firing is timed.
    async fn round(&mut self) -> Duration {
        self.round += 1;
        let begin = |n: u64| {
            let data = Value::Map([("round".to_owned(), Value::Int(self.round))].into());
            let (id, source, kind) = (format!("e{}", self.round).into(), "/bench".into(), "begin".into());
            let event = Event { id, source, kind, at: None, data };
            let customer = CustomerId::new(&self::id(n)).expect("an id");
            let deadline = tokio::time::Instant::now() + Duration::from_secs(30);
            let command = Arc::new(Command::Events(vec![event]));
            self.region.call(CustomerCall {
                customer,
                via: None,
                traceparent: None,
                command,
                deadline,
                urgency: Urgency::Awaited,
            })
        };
        for first in (0..CUSTOMERS).step_by(64) {
            let calls = (first..(first + 64).min(CUSTOMERS)).map(begin);
            for answer in futures(calls).await {
                answer.expect("heard");
            }
        }
        self.now_ms.fetch_add(DAY_MS + 1, Ordering::Relaxed);
        let start = now();
        let mut fired = 0;
        while fired < CUSTOMERS as usize {
            fired += self.region.fire_due_timers().await.fired;
        }
        start.elapsed()
    }
}

async fn futures<F: Future>(calls: impl Iterator<Item = F>) -> Vec<F::Output> {
    let mut calls: Vec<_> = calls.map(Box::pin).collect();
    let mut done: Vec<Option<F::Output>> = calls.iter().map(|_| None).collect();
    std::future::poll_fn(|context| {
        let mut waits = false;
        for (call, done) in calls.iter_mut().zip(&mut done) {
            if done.is_none() {
                match call.as_mut().poll(context) {
                    std::task::Poll::Ready(output) => *done = Some(output),
                    std::task::Poll::Pending => waits = true,
                }
            }
        }
        if waits { std::task::Poll::Pending } else { std::task::Poll::Ready(()) }
    })
    .await;
    done.into_iter().map(|output| output.expect("done")).collect()
}

/// A webhook that takes everything after a delay, and counts.
fn webhook(delay: Duration) -> (SocketAddr, Arc<AtomicU64>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let heard = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&heard);
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let counted = Arc::clone(&counted);
            std::thread::spawn(move || {
                let mut reader = BufReader::new(socket.try_clone().expect("a socket"));
                let mut socket = socket;
                while exchange(&mut reader) {
                    std::thread::sleep(delay);
                    counted.fetch_add(1, Ordering::Relaxed);
                    let answer = b"HTTP/1.1 204 No Content\r\ncontent-length: 0\r\n\r\n";
                    if socket.write_all(answer).is_err() {
                        return;
                    }
                }
            });
        }
    });
    (address, heard)
}

/// Reads one message with its body; false at the end.
fn exchange(reader: &mut impl BufRead) -> bool {
    let mut length = 0;
    loop {
        let mut line = String::new();
        if !reader.read_line(&mut line).is_ok_and(|bytes| bytes > 0) {
            return false;
        }
        let line = line.trim_end().to_lowercase();
        if let Some(value) = line.strip_prefix("content-length:") {
            length = value.trim().parse().unwrap_or(0);
        }
        if line.is_empty() {
            let mut body = vec![0; length];
            return reader.read_exact(&mut body).is_ok();
        }
    }
}

/// A node with a webhook, and who asks it.
struct Sending {
    _node: Background,
    address: SocketAddr,
    heard: Arc<AtomicU64>,
    round: u64,
}

impl Sending {
    fn open(dir: &Path, in_flight: usize, delay: Duration) -> Sending {
        let (webhook, heard) = webhook(delay);
        let files = dir.join("playbook");
        std::fs::create_dir_all(&files).expect("a directory");
        std::fs::write(files.join("bench.yaml"), playbook(&format!("http://{webhook}/sms"), in_flight))
            .expect("written");
        let node = Background::start(NodeOptions {
            data_dir: dir.join("data"),
            http: "127.0.0.1:0".to_owned(),
            playbook_dir: Some(files),
            log: "error".to_owned(),
            ..NodeOptions::default()
        })
        .expect("a node");
        Sending { address: node.address(), _node: node, heard, round: 0 }
    }

    /// Requests a decision for every customer. Returns the time to the last response and to the last delivery.
    fn round(&mut self, callers: u64) -> (Duration, Duration) {
        let (expected, start) = (self.heard.load(Ordering::Relaxed) + CUSTOMERS, now());
        self.ask(callers, 0);
        let answered = start.elapsed();
        self.wait_for(expected);
        (answered, start.elapsed())
    }

    /// Rounds of new customers, at most two ahead of the gateway. How long until it has taken all.
    fn stream(&mut self, rounds: u64) -> Duration {
        let (before, start) = (self.heard.load(Ordering::Relaxed), now());
        for round in 0..rounds {
            self.wait_for(before + round.saturating_sub(1) * CUSTOMERS);
            self.ask(CALLERS, self.round * CUSTOMERS);
        }
        self.wait_for(before + rounds * CUSTOMERS);
        start.elapsed()
    }

    fn wait_for(&self, expected: u64) {
        let start = now();
        while self.heard.load(Ordering::Relaxed) < expected {
            assert!(start.elapsed() < Duration::from_secs(60), "not all were sent");
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    fn ask(&mut self, callers: u64, first_customer: u64) {
        self.round += 1;
        let (address, round) = (self.address, self.round);
        std::thread::scope(|scope| {
            for caller in 0..callers {
                scope.spawn(move || {
                    let mut socket = TcpStream::connect(address).expect("a node");
                    let mut reader = BufReader::new(socket.try_clone().expect("a socket"));
                    for n in (caller..CUSTOMERS).step_by(callers as usize) {
                        let body = format!(
                            "{{\"channel\":\"sms\",\"direction\":\"outbound\",\"deliver\":true,\"limit\":1,\"request_id\":\"r{round}\"}}"
                        );
                        let head = format!(
                            "POST /v1/customers/{}/decisions HTTP/1.1\r\nhost: n\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
                            id(first_customer + n),
                            body.len()
                        );
                        socket.write_all((head + &body).as_bytes()).expect("asked");
                        assert!(exchange(&mut reader), "answered");
                    }
                });
            }
        });
    }
}

fn outbound(criterion: &mut Criterion) {
    // Under target, not the system's temporary directory: that may be memory, where a flush costs nothing.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory under target");
    let mut bare = Bare::open(&dir.path().join("bare"));
    let sending = Mutex::new(Sending::open(&dir.path().join("node"), 16, Duration::ZERO));
    let mut group = criterion.benchmark_group("outbound");
    group.sample_size(10).warm_up_time(Duration::from_secs(1)).measurement_time(Duration::from_secs(5));
    group.throughput(Throughput::Elements(CUSTOMERS));
    group.bench_function("timers/bare store, 64 at once", |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| bare.save_all(64)).sum());
    });
    let timers_dir = dir.path().join("timers");
    let system = actix::System::new();
    let mut timers = system.block_on(async { Timers::open(&timers_dir) });
    group.bench_function("timers/woken", |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| system.block_on(timers.round())).sum());
    });
    group.bench_function("dispatch/bare store, 16 at once", |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| bare.save_all(CALLERS)).sum());
    });
    group.bench_function("dispatch/heard by a webhook", |bencher| {
        let mut sending = sending.lock().expect("one at a time");
        bencher.iter_custom(|rounds| (0..rounds).map(|_| sending.round(CALLERS).1).sum());
    });
    group.bench_function("campaign/bare store, one after the other", |bencher| {
        bencher.iter_custom(|rounds| (0..rounds).map(|_| bare.save_all(1)).sum());
    });
    group.bench_function("campaign/asked", |bencher| {
        let mut sending = sending.lock().expect("one at a time");
        bencher.iter_custom(|rounds| (0..rounds).map(|_| sending.round(1).0).sum());
    });
    // Long samples, so that the wait for the last response hardly counts.
    group.measurement_time(Duration::from_secs(20)).sampling_mode(criterion::SamplingMode::Flat);
    for delay_ms in [0, 100] {
        let dir = dir.path().join(format!("delay-{delay_ms}"));
        let mut sending = Sending::open(&dir, 256, Duration::from_millis(delay_ms));
        group.bench_function(format!("in_flight 256/gateway takes {delay_ms} ms"), |bencher| {
            bencher.iter_custom(|rounds| sending.stream(rounds));
        });
    }
    group.finish();
}

criterion_group!(benches, outbound);
criterion_main!(benches);
