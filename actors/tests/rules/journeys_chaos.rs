//! Journeys through random events, answers, waits, crashes, lost answers and clocks that step: every step is taken once in
//! effect, none is passed over, no journey brings back an offer that was refused, and each offer that a step sends is one contact, sent
//! at least once under its key or given up for a reason.
//!
//! The customer lives in a region over a store that fails; a plain model of the same journey says what must have happened.

use crate::fixture::{at, grant, id, map, playbook_of, request, response};
use crate::timers::Bench;
use actors::serving::options::{MessageSink, RegionOptions};
use cluster::Epoch;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::state::Customer;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::{Playbook, Value};
use proptest::prelude::*;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use storage::faulty::{Fault, Operation};
use storage::memory::Memory;
use storage::{CustomerKey, Store, StoreError};

/// A round trip of steps, each of which is counted by the trail, with a wait of each kind.
const PLAYBOOK: &str = r#"
tags: [{id: hits, type: int}, {id: marked, type: bool}]
events: [{type: hit, updates: [{tag: hits, add: 1}]}, {type: start}]
offers:
  - {id: first, title: The first, journey_only: true, channels: [app, text], value: {clv: "9"}, prior: {default: 0.1}}
  - {id: second, channels: [app], value: {clv: "1"}, prior: {default: 0.1}}
kpi: {active: clv}
channels: {app: {kind: inbound}, text: {kind: file, path: texts}}
explore: {start: 0.0, steady: 0.0, ramp: 1d}
suppress: [{on: rejected, count: 1, scope: offer, then: forever}]
journeys:
  - id: round
    entry: {on: start, reentry: never}
    steps:
      - {id: rest, wait: {for: 2h}, then: ask}
      - {id: ask, offer: first, send: text, on_accept: yes-way, on_reject: no-way, on_ignore: {after: 5h, then: rest, max: 1}}
      - {id: yes-way, set_tag: {marked: true}, then: listen}
      - {id: listen, wait: {event: hit, timeout: 3h}, then: done, else: rest}
      - {id: no-way, wait: {until: "t.hits > 3", timeout: 30h}, then: done, else: done}
      - {id: done, goal: done, then: end}
"#;

#[derive(Clone, Debug)]
enum Step {
    Hit,
    Start,
    Say(ResponseKind),
    Wait(i64),
    ClockBack(i64),
    /// The process dies with all its memory; another owner follows.
    Crash,
    /// The gateway looks at the oldest message, with this end: 0 sent, 1 sent and its word lost, 2 doubtful, 3 not sent, 4 refused.
    Gateway(u8),
    /// A receipt of the last text that was sent.
    Receipt(ResponseKind),
    /// The next save, or noting of a row, or removal, goes wrong in this way.
    Fail(Operation, u8),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let kinds = prop_oneof![
        Just(ResponseKind::Accepted),
        Just(ResponseKind::Rejected),
        Just(ResponseKind::Ignored),
        Just(ResponseKind::Seen)
    ];
    let receipts = prop_oneof![
        Just(ResponseKind::Delivered),
        Just(ResponseKind::Seen),
        Just(ResponseKind::Accepted),
        Just(ResponseKind::Rejected)
    ];
    let broken = prop_oneof![
        Just(Operation::Save),
        Just(Operation::PutTimers),
        Just(Operation::RemoveTimers),
        Just(Operation::Load),
        Just(Operation::Due)
    ];
    let step = prop_oneof![
        3 => Just(Step::Hit),
        2 => Just(Step::Start),
        3 => kinds.prop_map(Step::Say),
        6 => (1..7_i64).prop_map(Step::Wait),
        1 => (1..3_i64).prop_map(Step::ClockBack),
        4 => (0..5_u8).prop_map(Step::Gateway),
        2 => receipts.prop_map(Step::Receipt),
        2 => Just(Step::Crash),
        3 => (broken, 0..3_u8).prop_map(|(operation, how)| Step::Fail(operation, how)),
    ];
    proptest::collection::vec(step, 1..40)
}

struct World {
    stored: Arc<dyn Store>,
    playbook: Arc<Playbook>,
    bench: Bench,
    epoch: u64,
    sent: u64,
    /// Handed out and not yet looked at by the gateway.
    on_the_way: Arc<Mutex<VecDeque<OutboundMessage>>>,
    /// Keys that the gateway may have taken, and what each said.
    taken: BTreeMap<String, Value>,
}

/// One thread, and messages that leave for the gateway of the test.
fn options(in_flight: &Arc<Mutex<VecDeque<OutboundMessage>>>) -> RegionOptions {
    let queue = Arc::clone(in_flight);
    let way_out = MessageSink::new(move |dispatch, _| queue.lock().expect("no panic").push_back(dispatch));
    RegionOptions { thread_count: 1, dispatcher: way_out, ..RegionOptions::default() }
}

impl World {
    fn new() -> World {
        let stored: Arc<dyn Store> = Arc::new(Memory::default());
        let playbook = playbook_of(PLAYBOOK);
        let on_the_way = Arc::default();
        let now = at("2026-11-10T12:00:00Z");
        let bench =
            Bench::with(options(&on_the_way), Arc::clone(&stored), Arc::clone(&playbook), now, Epoch(1));
        World { stored, playbook, bench, epoch: 1, sent: 0, on_the_way, taken: BTreeMap::new() }
    }

    /// The gateway looks at a message and says what became of it.
    async fn gateway(&mut self, how: u8) -> Result<(), String> {
        let Some(message) = self.on_the_way.lock().expect("no panic").pop_front() else { return Ok(()) };
        let reason = || "a test".to_owned();
        let result = match how {
            0 | 1 => DispatchResult::Sent,
            2 => DispatchResult::Doubtful { reason: reason() },
            3 => DispatchResult::NotSent { reason: reason(), not_before: None },
            _ => DispatchResult::Refused { reason: reason() },
        };
        if how < 3 {
            let gateway_report =
                self.taken.entry(message.contact_id.clone()).or_insert_with(|| message.content.clone());
            if *gateway_report != message.content || *message.offer != *"first" {
                return Err(format!("{} says another thing", message.contact_id));
            }
        }
        if how != 1 {
            let contact_id = message.contact_id;
            let attempt = message.attempt;
            let report = DispatchReport { contact_id, attempt, result, at: self.now(), returned: None };
            self.done(Command::Dispatched(report)).await;
        }
        Ok(())
    }

    fn now(&self) -> playbook::Timestamp {
        playbook::Timestamp::from_ms(self.bench.now_ms.load(std::sync::atomic::Ordering::Relaxed))
    }

    /// Each arrival at `ask` made one contact at most, and none is out of sight: it was taken, it waits, or it was given up.
    async fn check_texts(&self) -> Result<(), String> {
        let customer = self.customer().await;
        let texts: Vec<_> = customer.contacts.iter().filter(|contact| &*contact.channel == "text").collect();
        if let Some(way) =
            customer.journeys.running().next().filter(|way| way.trail.len() == way.step_count as usize)
        {
            let arrivals = way.trail.iter().filter(|(step, _)| &**step == "ask").count();
            if texts.len() > arrivals {
                return Err(format!("{} texts of {arrivals} arrivals", texts.len()));
            }
        }
        for text in texts {
            let given_up =
                customer.outbox.unsent().iter().any(|unsent| unsent.contact_id.as_deref() == Some(&text.id));
            let answered = !matches!(text.state(self.now()).as_str(), "reserved" | "expired");
            let waits = customer.outbox.message(&text.id).is_some();
            if !(given_up || answered || waits || self.taken.contains_key(&text.id)) {
                return Err(format!("{} is lost, {}", text.id, text.state(self.now()).as_str()));
            }
            if waits && customer.next_due().is_none() {
                return Err(format!("{} waits for nothing", text.id));
            }
        }
        Ok(())
    }

    /// Repeats a call until it is known to be done, as a channel does.
    async fn done(&mut self, command: Command) -> Reply {
        for _ in 0..9 {
            if let Ok(answer) = self.bench.call("ann", command.clone()).await {
                return answer.reply;
            }
        }
        panic!("{command:?} is never served");
    }

    async fn crash(&mut self) {
        let now = self.now();
        self.bench.ownership.lease().revoke();
        self.epoch += 1;
        let stored = Arc::clone(&self.stored);
        let playbook = Arc::clone(&self.playbook);
        self.bench = Bench::with(options(&self.on_the_way), stored, playbook, now, Epoch(self.epoch));
    }

    /// Rounds until nothing that is due is left.
    async fn settle(&mut self) {
        for _ in 0..40 {
            let round = self.bench.region.fire_due_timers().await;
            if round.failed > 0 {
                // What failed comes again within ten minutes.
                self.bench.wait(601_000);
            } else if round.fired == 0 {
                return;
            }
        }
        panic!("wakes never come to an end");
    }

    async fn customer(&self) -> Customer {
        let key = CustomerKey { hash: id("ann").hash64(), id: "ann".into() };
        match self.stored.load(&key).await.expect("a store") {
            Some(stored) => Customer::decode(&id("ann"), &stored.snapshot).expect("readable"),
            None => Customer::new(&id("ann")),
        }
    }

    async fn take(&mut self, step: &Step) {
        self.sent += 1;
        match step {
            Step::Hit | Step::Start => {
                let kind = if matches!(step, Step::Hit) { "hit" } else { "start" };
                let event = Event {
                    id: format!("e{}", self.sent).into(),
                    source: "/test".into(),
                    kind: kind.into(),
                    at: None,
                    data: map(&[]),
                };
                self.done(Command::Events(vec![event])).await;
            }
            Step::Say(kind) => {
                let ask = Command::Decide(Box::new(request("app", Direction::Inbound)));
                let Reply::Decision(decision) = self.done(ask).await else { panic!("no decision") };
                let offers: Vec<&str> = decision.items.iter().map(|item| &*item.offer).collect();
                let customer = self.customer().await;
                let refused = customer
                    .refusals
                    .iter()
                    .any(|refusal| &*refusal.id == "first" && refusal.until.is_none());
                assert!(!(refused && offers.contains(&"first")), "a refused offer has come back");
                assert!(
                    !offers.contains(&"first")
                        || customer.journeys.offers("first")
                        || customer.recommendations.has_presented("first"),
                    "offered by no journey, and never told: {offers:?}"
                );
                if offers.contains(&"first") {
                    let customer_response = Response {
                        decision_id: Some(decision.decision_id.clone()),
                        offer: Some("first".into()),
                        response_id: Some(format!("r{}", self.sent)),
                        ..response(*kind)
                    };
                    self.done(Command::Respond(customer_response)).await;
                }
            }
            Step::Wait(hours) => self.bench.wait(hours * HOUR_MS),
            Step::ClockBack(hours) => self.bench.wait(-hours * HOUR_MS),
            Step::Gateway(how) => self.gateway(*how).await.expect("one key, one message"),
            Step::Receipt(kind) => {
                let Some(contact_id) = self.taken.keys().next_back().cloned() else { return };
                let customer_response = Response {
                    contact_id: Some(contact_id),
                    response_id: Some(format!("r{}", self.sent)),
                    ..response(*kind)
                };
                self.done(Command::Respond(customer_response)).await;
            }
            Step::Crash => self.crash().await,
            Step::Fail(operation, how) => {
                let fault = match how {
                    0 => Fault::FailBefore(StoreError::Unavailable("away".into())),
                    1 => Fault::ApplyThenUnknown,
                    _ => Fault::SkipThenUnknown,
                };
                self.bench.store.queue(*operation, fault);
            }
        }
    }
}

/// What follows each step, and nothing else does.
fn may_follow(from: &str, to: &str) -> bool {
    let ways = [
        ("", "rest"),
        ("rest", "ask"),
        ("ask", "yes-way"),
        ("ask", "no-way"),
        ("ask", "rest"),
        ("yes-way", "listen"),
        ("listen", "done"),
        ("listen", "rest"),
        ("no-way", "done"),
    ];
    ways.contains(&(from, to))
}

/// The steps that were taken follow each other, each once, and waits lasted as long as they should.
fn check_trail(trail: &[(String, i64)], step_count: u32) -> Result<(), String> {
    // Only the last 16 are remembered.
    let whole = trail.len() == step_count as usize;
    let mut before = ("", 0);
    for (ix, (step, at)) in trail.iter().enumerate() {
        if (ix > 0 || whole) && !may_follow(before.0, step) {
            return Err(format!("{step} after {:?} in {trail:?}", before.0));
        }
        let waited = if ix == 0 { i64::MAX } else { at - before.1 };
        let needed = match (before.0, step.as_str()) {
            ("rest", "ask") => 2 * HOUR_MS,
            ("listen", "rest") => 3 * HOUR_MS,
            _ => i64::MIN,
        };
        if waited < needed {
            return Err(format!("{step} came {waited} ms after {}", before.0));
        }
        before = (step, *at);
    }
    Ok(())
}

fn run(steps: &[Step]) -> Result<(), TestCaseError> {
    let steps = steps.to_vec();
    actix::System::new().block_on(async move {
        let mut world = World::new();
        let consents = ["marketing", "profiling"].map(|purpose| grant(purpose, at("2026-11-10T12:00:00Z")));
        world.done(Command::PutConsents(consents.to_vec())).await;
        let mut started = false;
        let mut before = 0;
        for step in &steps {
            world.take(step).await;
            started |= matches!(step, Step::Start);
            world.settle().await;
            world.check_texts().await.map_err(TestCaseError::fail)?;
            let customer = world.customer().await;
            let ways: Vec<_> = customer.journeys.running().collect();
            prop_assert!(ways.len() <= 1, "entered twice");
            prop_assert_eq!(started, ways.len() + customer.journeys.past().count() == 1);
            if let Some(way) = ways.first() {
                prop_assert!(way.step_count >= before, "a step was taken back");
                before = way.step_count;
                let trail: Vec<(String, i64)> =
                    way.trail.iter().map(|(step, at)| (step.to_string(), at.ms())).collect();
                // After a backward clock step, times are unreliable and only the order distinguishes trails.
                let steady = steps.iter().all(|step| !matches!(step, Step::ClockBack(_)));
                if steady {
                    check_trail(&trail, way.step_count).map_err(TestCaseError::fail)?;
                }
                // All scheduled work has a timer row.
                if let Some(due) = customer.next_due() {
                    let rows = world.bench.rows().await;
                    let fired = rows.iter().any(|row| &*row.customer == "ann" && row.at_ms <= due.ms());
                    prop_assert!(fired, "due at {due} and no row: {rows:?}");
                }
            }
        }
        // Whatever happened, it comes to its end when time goes on: every timer fires.
        world.take(&Step::Crash).await;
        for _ in 0..12 {
            world.bench.wait(2 * DAY_MS);
            world.settle().await;
        }
        let customer = world.customer().await;
        prop_assert!(customer.journeys.is_idle(), "{:?}", customer.journeys);
        prop_assert_eq!(customer.outbox.waiting().count(), 0, "every message has an end");
        world.check_texts().await.map_err(TestCaseError::fail)?;
        world.bench.assert_rows(&[]).await;
        Ok(())
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn every_timer_fires_and_every_step_is_taken_once(steps in steps()) {
        run(&steps)?;
    }
}

/// The checks see what they are there to see.
#[test]
fn check_detects_a_repeated_or_skipped_step() {
    let check = |steps: &[(&str, i64)], is_sound: bool| {
        let trail: Vec<(String, i64)> =
            steps.iter().map(|(step, hours)| ((*step).to_owned(), hours * HOUR_MS)).collect();
        assert_eq!(check_trail(&trail, trail.len() as u32).is_ok(), is_sound, "{steps:?}");
    };
    check(&[("rest", 0), ("ask", 2), ("yes-way", 3), ("listen", 3), ("done", 4)], true);
    check(&[("rest", 0), ("ask", 2), ("yes-way", 3), ("yes-way", 3)], false);
    check(&[("rest", 0), ("yes-way", 3)], false);
    check(&[("rest", 0), ("ask", 1)], false);
    check(&[("ask", 0)], false);
}
