//! What do a decision and an event cost a customer with thousands of contacts, beside one with few?
//!
//! Size: 400 customers with 3 contacts each, and one with 3,000, all with one offer and counted by a cap; a region over the embedded store
//! in the target directory, one call after the other, so that a commit waits for nobody. Told: the median of 400 calls, a customer's
//! state, and the log row of its last decision. Budget: with 3,000 contacts a call takes at most 1.5 times as long, and a row is no
//! larger. `--test` has 300 contacts and judges nothing. Judge the ratio.

use actix::System;
use actors::Timestamp;
use actors::base::customer_id::CustomerId;
use actors::base::question::{DecisionRequest, Direction};
use actors::base::value::Value;
use actors::command::event::Event;
use actors::command::{Command, Reply};
use actors::learning::active::{Active, ActivePlaybook};
use actors::playbook::Dictionary;
use actors::playbook::compile::compile;
use actors::serving::call::{CustomerCall, Urgency};
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use storage::{CustomerKey, CustomerStore, DecisionLog, Embedded, EmbeddedOptions, Page};
use tokio::time::Instant;

const CALLS: usize = 400;
const RATIO_MAX: f64 = 1.5;

const PLAYBOOK: &str = "tags:
  - {id: calls, type: int}
events:
  - {type: usage, data: {mb: number}, updates: [{tag: calls, count: true}]}
caps:
  - {id: all, match: \"c.kind == 'offer'\", limit: 100000, window: {calendar: month}}
offers:
  - {id: help, purpose: service, value: {clv: 1}}
";

/// What a call took, and what is kept.
struct Measured {
    decision: Duration,
    event: Duration,
    state_bytes: usize,
    row_bytes: usize,
}

fn main() -> ExitCode {
    let quick = std::env::args().any(|argument| argument == "--test");
    let (many, calls) = if quick { (300, 4) } else { (3_000, CALLS) };
    let system = System::new();
    let few = system.block_on(measure(calls, 3, calls));
    let lots = system.block_on(measure(1, many, calls));
    println!("{:<26} {:>12} {:>12} {:>7}", "", "3 contacts", format!("{many}"), "ratio");
    let time = |name: &str, few: Duration, lots: Duration| {
        let ratio = lots.as_secs_f64() / few.as_secs_f64();
        println!("{name:<26} {:>12} {:>12} {ratio:>7.2}", few.as_micros(), lots.as_micros());
        ratio <= RATIO_MAX
    };
    let is_fast =
        [time("a decision, us", few.decision, lots.decision), time("an event, us", few.event, lots.event)];
    println!("{:<26} {:>12} {:>12}", "state, bytes", few.state_bytes, lots.state_bytes);
    println!("{:<26} {:>12} {:>12}", "a decision's row, bytes", few.row_bytes, lots.row_bytes);
    let holds = is_fast == [true, true] && lots.row_bytes <= few.row_bytes;
    if holds || quick { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// So many calls of each kind, spread over customers with so many contacts each.
async fn measure(customers: usize, contacts: usize, calls: usize) -> Measured {
    let target = concat!(env!("CARGO_MANIFEST_DIR"), "/../target");
    let dir = tempfile::tempdir_in(target).expect("a directory on disk");
    let store = Arc::new(Embedded::open(dir.path(), EmbeddedOptions::default()).expect("a store"));
    let region = region(Arc::clone(&store));
    let customers: Vec<CustomerId> =
        (0..customers).map(|number| CustomerId::new(&format!("c{number}")).expect("an id")).collect();
    let decide = || Command::Decide(Box::new(DecisionRequest::plain("sms", Direction::Outbound)));
    for customer in &customers {
        for _ in 0..contacts {
            call(&region, customer, decide()).await;
        }
    }
    let mut took = [Vec::new(), Vec::new()];
    for number in 0..calls {
        for (took, command) in took.iter_mut().zip([decide(), event(number)]) {
            let began = Instant::now();
            call(&region, &customers[number % customers.len()], command).await;
            took.push(began.elapsed());
        }
    }
    let [decision, event] = took.map(|mut took| {
        took.sort_unstable();
        took[took.len() / 2]
    });
    let key = CustomerKey { hash: customers[0].hash64(), id: customers[0].to_arc() };
    let stored = store.load(&key).await.expect("read").expect("there");
    let newest = Page { from_ms: i64::MIN, to_ms: i64::MAX, after: None, rows_max: 1 };
    let rows = store.decisions(&key, newest).await.expect("read");
    Measured { decision, event, state_bytes: stored.snapshot.len(), row_bytes: rows[0].body.len() }
}

fn region(store: Arc<Embedded>) -> Region {
    let compiled = compile(&[("bench.yaml".to_owned(), PLAYBOOK.to_owned())], &Dictionary::default());
    let Ok(compiled) = compiled else { panic!("the playbook is sound") };
    let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let node = NodeId::new("n1").expect("a name");
    let placement = Placement::all_on(&node, Epoch(1), ShardCount::new(64).expect("a power of two"));
    let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
    let active = ActivePlaybook::new(Active::new(Arc::new(compiled.playbook), now));
    Region::start(RegionOptions::default(), store, active, Arc::new(move || now), ownership)
}

fn event(number: usize) -> Command {
    Command::Events(vec![Event {
        id: format!("e{number}").into(),
        source: "/bench".into(),
        kind: "usage".into(),
        at: None,
        data: Value::Map([("mb".to_owned(), Value::Number(1.5))].into()),
    }])
}

async fn call(region: &Region, customer: &CustomerId, command: Command) {
    let deadline = Instant::now() + Duration::from_secs(60);
    let command = Arc::new(command);
    let call =
        CustomerCall { customer: customer.clone(), via: None, command, deadline, urgency: Urgency::Awaited };
    match region.call(call).await.expect("served").reply {
        Reply::Decision(decision) => assert_eq!(decision.items.len(), 1, "{decision:?}"),
        Reply::Events(_) => {}
        other => panic!("{other:?}"),
    }
}
