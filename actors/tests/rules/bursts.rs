//! The end of quiet hours or of a pause: service timers overtake marketing, which obeys its channel and its run's rate.

use crate::fixture::{at, grant, id, playbook_of};
use crate::timers::{Alone, Bench};
use actors::serving::backlog::{Backlog, BacklogEntry, Urgency};
use actors::serving::options::{MessageSink, RegionOptions};
use cluster::Epoch;
use engine::inputs::event::Event;
use engine::state::sending::parking::{Lane, ProbeGroup};
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, RunParams};
use playbook::base::hold::{Hold, HoldScope, Holds, RunDeadline};
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::{Name, Timestamp, Value};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::memory::Memory;
use storage::{BULK_TIMERS_OFFSET, CustomerKey, Fence, Save, TimerRow};
use tokio::time::{sleep, timeout};

const PLAYBOOK: &str = r#"
tenant: {zone: UTC}
tags: [{id: age, type: int}]
events: [{type: bill.issued}]
explore: {start: 0, steady: 0, ramp: 1d}
quiet_hours: [{match: "c.purpose == 'marketing'", local: ["21:00-08:00"], on_hit: defer, expire: 24h}]
offers: [{id: sale, purpose: marketing, value: {clv: 1}, content: {default: {text: Hi}}}]
journeys:
  - id: reminder
    purpose: service
    entry: {on: bill.issued}
    steps:
      - {id: wait, wait: {for: 601m}, then: remind}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: Please pay}}, then: end}
channels:
  sms: {kind: webhook, url: "http://gateway/sms", retry_first: 30m, retry_most: 30m}
  push: {kind: webhook, url: "http://gateway/push", retry_first: 30m, retry_most: 30m}
"#;

/// Ten hours after the night's requests.
fn morning() -> Timestamp {
    at("2026-11-11T08:00:00Z")
}

/// A node at night, on paused time, so that the order of its turns is deterministic.
struct Night {
    bench: Bench,
    /// The customer of each dispatched message.
    dispatched: Arc<Mutex<Vec<String>>>,
    backlog: Arc<Backlog>,
}

impl Night {
    /// `on_dispatch` gets each message's channel.
    fn new(on_dispatch: impl Fn(&Arc<Backlog>, &Name) + Send + Sync + 'static) -> Night {
        tokio::time::pause();
        let dispatched = Arc::<Mutex<Vec<String>>>::default();
        let backlog = Arc::<Backlog>::default();
        let sink_dispatched = Arc::clone(&dispatched);
        let sink_backlog = Arc::clone(&backlog);
        let mut dispatcher = MessageSink::new(move |message, _| {
            sink_dispatched.lock().expect("not poisoned").push(message.customer.as_str().to_owned());
            on_dispatch(&sink_backlog, &message.channel);
        });
        dispatcher.backlog = Arc::clone(&backlog);
        let options = RegionOptions { thread_count: 0, dispatcher, ..RegionOptions::default() };
        let now = morning().plus_ms(-10 * HOUR_MS);
        let bench = Bench::with(options, Arc::new(Memory::default()), playbook_of(PLAYBOOK), now, Epoch(1));
        Night { bench, dispatched, backlog }
    }

    /// Requests a marketing message, which quiet hours defer. With a rate, it is that of the run `sale`.
    async fn defer(&self, customer: &str, channel: &str, per_second: Option<u32>) {
        let granted = grant("marketing", at("2026-01-01T00:00:00Z"));
        self.bench.call(customer, Command::PutConsents(vec![granted])).await.expect("recorded");
        let params =
            |per_second| Box::new(RunParams { run: "sale".into(), per_second, ..RunParams::default() });
        let request = DecisionRequest {
            delivery: Delivery::Outbox,
            purpose: Some("marketing".into()),
            run: per_second.map(params),
            ..DecisionRequest::new(channel, Direction::Outbound)
        };
        let response = self.bench.call(customer, Command::Decide(Box::new(request))).await.expect("decided");
        assert!(!matches!(response.reply, Reply::Refused(_)), "{:?}", response.reply);
    }

    /// Stores copies of a customer with a deferred message, which is much quicker than deciding for each.
    async fn copy(&self, original: &str, count: usize) {
        let key = |name: &str| CustomerKey { hash: id(name).hash64(), id: name.into() };
        let store = &self.bench.stored;
        let snapshot = store.load(&key(original)).await.expect("read").expect("stored").snapshot;
        let rows = self.bench.rows().await;
        let row = rows.into_iter().find(|row| *row.customer == *original).expect("a timer");
        assert!(row.shard >= BULK_TIMERS_OFFSET, "{row:?}");
        for number in 0..count {
            let customer = key(&format!("copy-{number}"));
            let shard = self.bench.ownership.route(customer.hash).shard.0 + BULK_TIMERS_OFFSET;
            let timer = TimerRow { shard, customer: Arc::clone(&customer.id), ..row.clone() };
            store.put_timers(Fence(1), vec![timer]).await.expect("stored");
            let save = Save {
                customer,
                fence: Fence(1),
                revision: 1,
                snapshot: Arc::clone(&snapshot),
                before: None,
                contacts: Vec::new(),
                decisions: Vec::new(),
                plans: Vec::new(),
                facts: None,
            };
            store.save(save).await.expect("stored");
        }
    }

    async fn start_reminder(&self, customer: &str) {
        let data = Value::Map(Default::default());
        let event =
            Event { id: "e1".into(), source: "/billing".into(), kind: "bill.issued".into(), at: None, data };
        self.bench.call(customer, Command::Events(vec![event])).await.expect("recorded");
    }

    /// Sets the clock, and fires timers while `scenario` runs.
    async fn fire_timers(&self, now: Timestamp, scenario: impl Future<Output = ()>) {
        self.bench.now_ms.store(now.ms(), Ordering::Relaxed);
        tokio::select! {
            biased;
            finished = timeout(Duration::from_secs(60), scenario) => finished.expect("the scenario ends"),
            () = self.bench.region.run_timers(|priority| Alone(&self.bench, priority)) => unreachable!(),
        }
    }

    async fn wait_for(&self, is_reached: impl Fn(&[String]) -> bool) {
        while !is_reached(&self.dispatched()) {
            sleep(Duration::from_millis(10)).await;
        }
    }

    fn dispatched(&self) -> Vec<String> {
        self.dispatched.lock().expect("not poisoned").clone()
    }

    /// The number of timers in each second after the morning.
    async fn timers_by_second(&self) -> BTreeMap<i64, usize> {
        let mut counts = BTreeMap::new();
        for row in self.bench.rows().await {
            *counts.entry((row.at_ms - morning().ms()) / 1_000).or_default() += 1;
        }
        counts
    }
}

#[actix::test]
async fn a_service_message_overtakes_twenty_thousand_deferred_ones() {
    const DEFERRED: usize = 20_000;
    /// Past the rate limit's burst.
    const SENT_BEFORE: usize = 600;
    let night = Night::new(|_, _| {});
    night.defer("ann", "sms", None).await;
    night.copy("ann", DEFERRED - 1).await;
    night.start_reminder("bob").await;
    // Her marketing message is as old as the others, and must not hide her reminder.
    night.defer("cat", "sms", None).await;
    night.start_reminder("cat").await;
    let scenario = async {
        night.wait_for(|customers| customers.len() >= SENT_BEFORE).await;
        let due_ix = night.dispatched().len();
        night.bench.wait(MINUTE_MS);
        let count =
            |customers: &[String], name: &str| customers.iter().filter(|other| *other == name).count();
        night.wait_for(|customers| (count(customers, "bob"), count(customers, "cat")) == (1, 2)).await;
        let overtaking = night.dispatched().len() - due_ix - 2;
        assert!(overtaking <= DEFERRED / 100, "{overtaking} marketing messages left meanwhile");
    };
    night.fire_timers(morning(), scenario).await;
}

#[actix::test]
async fn bulk_timers_keep_a_share_beside_a_backlog_of_service_timers() {
    let night = Night::new(|_, _| {});
    night.defer("ann", "sms", None).await;
    night.copy("ann", 199).await;
    let spurious = |number: usize| {
        let customer = format!("service-{number}");
        let shard = night.bench.ownership.route(id(&customer).hash64()).shard.0;
        TimerRow { shard, at_ms: 0, customer: customer.into(), key: "wake".into() }
    };
    night.bench.stored.put_timers(Fence(1), (0..2_000).map(spurious).collect()).await.expect("stored");
    night.bench.wait(10 * HOUR_MS);
    assert_eq!(night.bench.region.fire_due_timers().await.fired, 500);
    assert!(night.dispatched().len() >= 125, "{}", night.dispatched().len());
}

#[actix::test]
async fn deferred_messages_wait_for_a_busy_channel_and_others_pass_them() {
    const DEFERRED: usize = 300;
    let queue = Arc::<Mutex<Vec<BacklogEntry>>>::default();
    let sink_queue = Arc::clone(&queue);
    let night = Night::new(move |backlog, channel| {
        sink_queue
            .lock()
            .expect("not poisoned")
            .extend((**channel == *"sms").then(|| backlog.enter(channel, Lane::Marketing)));
    });
    night.defer("ann", "sms", None).await;
    night.copy("ann", DEFERRED - 1).await;
    night.defer("zoe", "push", None).await;
    let scenario = async {
        sleep(Duration::from_secs(10)).await;
        let early = night.dispatched();
        assert!(early.len() <= 100 && early.contains(&"zoe".to_owned()), "{early:?}");
        assert!(
            night
                .backlog
                .find_room(&"sms".into(), Lane::Marketing, &ProbeGroup::Unknown, Urgency::Backlog, morning())
                .is_err()
        );
        while night.dispatched().len() <= DEFERRED {
            queue.lock().expect("not poisoned").clear();
            sleep(Duration::from_millis(100)).await;
        }
        sleep(Duration::from_secs(10)).await;
    };
    night.fire_timers(morning(), scenario).await;
    let mut customers = night.dispatched();
    customers.sort();
    customers.dedup();
    assert_eq!((customers.len(), night.dispatched().len()), (DEFERRED + 1, DEFERRED + 1));
}

#[actix::test]
async fn a_runs_deferred_messages_are_spread_at_its_rate_unless_it_would_end_first() {
    let night = Night::new(|_, _| {});
    for number in 0..50 {
        night.defer(&format!("c{number}"), "sms", Some(20)).await;
    }
    assert_eq!(night.timers_by_second().await, [(0, 20), (1, 20), (2, 10)].into());
    let deadline = RunDeadline { at: morning().plus_ms(3_000), cancellation: None, revision: 1 };
    night
        .bench
        .playbook
        .set_holds(Arc::new(Holds::default().with_deadlines([("sale".into(), deadline)].into())));
    for number in 50..100 {
        night.defer(&format!("c{number}"), "sms", Some(20)).await;
    }
    assert_eq!(night.timers_by_second().await, [(0, 60), (1, 20), (2, 20)].into());
}

#[actix::test]
async fn a_paused_run_is_checked_and_resumed_at_its_rate() {
    const DEFERRED: usize = 200;
    let night = Night::new(|_, _| {});
    night.defer("ann", "sms", Some(1)).await;
    night.copy("ann", DEFERRED - 1).await;
    let hold = Hold::new(HoldScope::Run, "sale", "ops", "wrong price", morning().plus_ms(-HOUR_MS));
    night.bench.playbook.set_holds(Arc::new(Holds::new(vec![hold])));
    night.fire_timers(morning(), sleep(Duration::from_secs(2))).await;
    // Jitter alone would put all checks within 75 seconds.
    let checks = night.timers_by_second().await;
    assert!(
        checks.keys().all(|second| *second >= 300) && checks.values().all(|count| *count <= 2),
        "{checks:?}"
    );
    assert_eq!((checks.values().sum::<usize>(), night.dispatched().len()), (DEFERRED, 0));
    night.bench.playbook.set_holds(Arc::default());
    night.fire_timers(morning().plus_ms(400_000), sleep(Duration::from_secs(2))).await;
    assert!((90..=101).contains(&night.dispatched().len()), "{}", night.dispatched().len());
}

#[actix::test]
async fn an_erasure_removes_a_timer_row_of_either_class() {
    let night = Night::new(|_, _| {});
    night.defer("ann", "sms", None).await;
    // A copy of the store, and the previous release, write every row as a service timer.
    let row = night.bench.rows().await.pop().expect("a timer");
    let copied = TimerRow { shard: row.shard - BULK_TIMERS_OFFSET, ..row };
    night.bench.stored.put_timers(Fence(1), vec![copied]).await.expect("stored");
    night.bench.call("ann", Command::Erase).await.expect("erased");
    sleep(Duration::from_millis(1)).await;
    assert_eq!(night.bench.rows().await, []);
}
