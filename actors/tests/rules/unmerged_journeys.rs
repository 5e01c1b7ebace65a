//! Merges and unmerges in both directions: each bill is reminded once, to its owner.

use crate::fixture::{gateway_report, map};
use crate::pair::{ANN, BOB, Pair};
use engine::inputs::event::Event;
use engine::orders::OrderReport;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::Command;
use playbook::Value;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, RunParams};
use playbook::base::origin::{Origin, RunRound};
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};

const PLAYBOOK: &str = "
tenant: {zone: UTC}
explore: {start: 0, steady: 0, ramp: 1d}
tags: [{id: age, type: int}]
offers: [{id: notice, purpose: service, kind: service, value: {clv: 1}, content: {sms: {text: Notice}}}]
events: [{type: overdue, data: {bill: string}}, {type: paid}, {type: joined, data: {bill: string}}]
channels:
  sms: {kind: webhook, url: 'http://127.0.0.1:9/sms'}
  crm: {kind: webhook, url: 'http://127.0.0.1:9/crm'}
quiet_hours: [{match: \"c.channel == 'sms'\", local: ['21:00-08:00'], on_hit: defer, expire: 24h}]
orders: [{id: bonus, to: crm, report_within: 2d}]
journeys:
  - id: dunning
    purpose: service
    entry: {on: overdue, ENTRY}
    EXITS
    steps:
      - {id: grace, wait: {for: 1h}, then: remind}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: 'Pay {{ event.bill }}'}}, then: pause}
      - {id: pause, wait: {for: 1d}, then: warn}
      - {id: warn, message: {channel: sms, purpose: service, content: {text: 'Last {{ event.bill }}'}}, then: end}
  - id: welcome
    purpose: service
    entry: {on: joined}
    steps:
      - {id: rest, wait: {for: 1h}, then: give}
      - {id: give, order: bonus, then: thank, else: end}
      - {id: thank, message: {channel: sms, purpose: service, content: {text: Thanks}}, then: end}
";
const BY_BILL: &str = "reentry: per key, key: data.bill";
const MONTHLY: &str = "reentry: 20d";

/// The pair, and the other systems that it sends to.
struct World {
    pair: Pair,
    is_up: bool,
    /// Such as `ann: Pay a` or `bob: bonus`.
    received: Vec<String>,
    /// The orders without a result, each with the id under which it was sent.
    open_orders: Vec<(usize, String)>,
    event_count: usize,
}

/// Plays with either survivor, with and without exits. Then lets all journeys end.
#[track_caller]
fn check(entry: &str, play: impl Fn(&mut World, usize), expected: impl Fn(&str) -> Vec<String>) {
    for survivor in [ANN, BOB] {
        for exits in ["", "exit_on: [{on: paid}]"] {
            let pair = Pair::new(&PLAYBOOK.replace("ENTRY", entry).replace("EXITS", exits));
            let mut world =
                World { pair, is_up: true, received: Vec::new(), open_orders: Vec::new(), event_count: 0 };
            play(&mut world, survivor);

            world.is_up = true;
            for _ in 0..4 {
                world.report_orders();
                world.run_for(DAY_MS);
            }
            let mut expected = expected(["ann", "bob"][survivor]);
            expected.sort();
            world.received.sort();
            assert_eq!(world.received, expected, "survivor {survivor}, {exits:?}");
        }
    }
}

/// `*` stands for the survivor.
fn lines(text: &'static str) -> impl Fn(&str) -> Vec<String> {
    move |survivor| text.split(", ").map(|line| line.replace('*', survivor)).collect()
}

const EACH_THEIR_OWN: &str = "ann: Pay a, ann: Last a, bob: Pay b, bob: Last b";

impl World {
    fn send(&mut self, person: usize, kind: &str, bill: &str) {
        self.event_count += 1;
        let event = Event {
            id: format!("e{}", self.event_count).into(),
            source: "/billing".into(),
            kind: kind.into(),
            at: Some(self.pair.now()),
            data: map(&[("bill", Value::Text(bill.into()))]),
        };
        self.call(person, Command::Events(vec![event]));
    }

    fn bill_both(&mut self) {
        self.send(ANN, "overdue", "a");
        self.send(BOB, "overdue", "b");
    }

    fn start_round(&mut self, person: usize) {
        let request = DecisionRequest {
            delivery: Delivery::Outbox,
            purpose: Some("service".into()),
            run: Some(Box::new(RunParams { run: "spring".into(), ..RunParams::default() })),
            explicit_origin: Some(Box::new(Origin::Campaign(RunRound { run: "spring".into(), round: 1 }))),
            contact_key: Some(person as u64),
            ..DecisionRequest::new("sms", Direction::Outbound)
        };
        self.call(person, Command::Decide(Box::new(request)));
    }

    fn call(&mut self, person: usize, command: Command) {
        let mut commands = vec![command];
        while let Some(command) = commands.pop() {
            for message in self.pair.call(person, &command).effects.dispatches {
                let mut result = DispatchResult::NotSent { reason: "503".into(), not_before: None };
                if self.is_up {
                    result = DispatchResult::Sent;
                    let text = message.content.at("text").and_then(Value::as_text).unwrap_or("bonus");
                    self.received.push(format!("{}: {text}", message.customer.as_str()));
                    let holder = self.pair.holder(person);
                    self.open_orders
                        .extend(message.order.as_ref().map(|order| (holder, order.key.to_string())));
                }
                commands.push(Command::Dispatched(gateway_report(&message, result, self.pair.now())));
            }
        }
    }

    fn report_orders(&mut self) {
        for (person, order_id) in std::mem::take(&mut self.open_orders) {
            let report = OrderReport { order_id, is_done: true, reason: None, at: None, code: None };
            self.call(person, Command::ReportOrder(report));
        }
    }

    fn run_for(&mut self, ms: i64) {
        let until = self.pair.now().plus_ms(ms);
        for _ in 0..1_000 {
            let due = |person| Some((self.pair.customer(person).next_due()?, self.pair.holder(person)));
            let next = [ANN, BOB].into_iter().filter_map(due).min().filter(|(at, _)| *at <= until);
            let Some((at, person)) = next else { return self.pair.set_time(until) };
            self.pair.set_time(at.max(self.pair.now()));
            self.call(person, Command::Timer(at));
        }
        panic!("the timers never end");
    }

    fn merge_and_undo(&mut self, survivor: usize, merged_ms: i64) {
        self.pair.merge_into(survivor);
        self.run_for(merged_ms);
        self.pair.unmerge();
    }
}

#[test]
fn an_unmerge_returns_each_instance_with_its_unsent_messages() {
    // Before the first text; while it waits for the gateway; while it waits for the morning.
    let moments = [(0, MINUTE_MS, true), (0, 2 * HOUR_MS, false), (9 * HOUR_MS, 2 * HOUR_MS, true)];
    for entry in [BY_BILL, MONTHLY] {
        for (start_ms, before_ms, is_up) in moments {
            let play = |world: &mut World, survivor| {
                world.run_for(start_ms);
                world.is_up = is_up;
                world.bill_both();
                world.run_for(before_ms);
                world.merge_and_undo(survivor, 10 * MINUTE_MS);
                world.merge_and_undo(1 - survivor, 10 * MINUTE_MS);
            };
            check(entry, play, lines(EACH_THEIR_OWN));
        }

        // While the last text waits.
        let play = |world: &mut World, survivor| {
            world.bill_both();
            world.run_for(DAY_MS);
            world.is_up = false;
            world.run_for(2 * HOUR_MS);
            world.merge_and_undo(survivor, 10 * MINUTE_MS);
        };
        check(entry, play, lines(EACH_THEIR_OWN));
    }
}

#[test]
fn a_step_that_was_taken_while_merged_is_not_repeated() {
    let play = |bobs_bill| {
        move |world: &mut World, survivor| {
            world.send(ANN, "overdue", "a");
            world.send(BOB, "overdue", bobs_bill);
            world.merge_and_undo(survivor, 2 * HOUR_MS);
        }
    };
    check(BY_BILL, play("b"), lines("*: Pay a, *: Pay b, ann: Last a, bob: Last b"));
    check(BY_BILL, play("a"), lines("*: Pay a, ann: Last a, bob: Last a"));
    check(MONTHLY, play("b"), lines(EACH_THEIR_OWN));
}

#[test]
fn an_instance_that_began_under_the_merged_id_returns_too() {
    let play = |world: &mut World, survivor| {
        [ANN, BOB].into_iter().for_each(|person| world.send(person, "paid", ""));
        world.pair.merge_into(survivor);
        world.bill_both();
        world.pair.unmerge();
    };
    check(BY_BILL, play, lines(EACH_THEIR_OWN));
}

#[test]
fn a_displaced_instance_does_not_resume_weeks_late() {
    let play = |world: &mut World, survivor| {
        world.send(survivor, "overdue", "a");
        world.send(1 - survivor, "overdue", "b");
        world.merge_and_undo(survivor, 10 * DAY_MS);
    };
    check(MONTHLY, play, lines("*: Pay a, *: Last a"));
}

#[test]
fn an_unmerge_repeats_no_order() {
    // Not placed yet; not accepted by the other system yet; accepted before the merge.
    for (before_ms, is_up) in [(MINUTE_MS, true), (HOUR_MS + 1, false), (HOUR_MS + 1, true)] {
        let play = |world: &mut World, survivor| {
            world.is_up = is_up;
            [ANN, BOB].into_iter().for_each(|person| world.send(person, "joined", ""));
            world.run_for(before_ms);
            world.merge_and_undo(survivor, MINUTE_MS);
        };
        check(BY_BILL, play, lines("ann: bonus, ann: Thanks, bob: bonus, bob: Thanks"));
    }

    let play = |world: &mut World, survivor| {
        [ANN, BOB].into_iter().for_each(|person| world.send(person, "joined", ""));
        world.merge_and_undo(survivor, 2 * HOUR_MS);
    };
    check(BY_BILL, play, lines("*: bonus, *: Thanks"));
}

#[test]
fn a_merge_keeps_the_instance_that_is_further() {
    // Bob has not reached the text, waits for the gateway, or enters after Ann's instance has finished.
    for (ahead_ms, behind_ms) in [(2 * HOUR_MS, 0), (2 * HOUR_MS, 2 * HOUR_MS), (2 * DAY_MS, 0)] {
        let play = |world: &mut World, survivor| {
            world.send(ANN, "overdue", "a");
            world.run_for(ahead_ms);
            world.is_up = false;
            world.send(BOB, "overdue", "a");
            world.run_for(behind_ms);
            world.pair.merge_into(survivor);
        };
        let last = if ahead_ms > DAY_MS { "ann: Pay a, ann: Last a" } else { "ann: Pay a, *: Last a" };
        check(BY_BILL, play, lines(last));
    }
}

#[test]
fn a_finished_instance_ends_no_running_one_that_reentry_allows() {
    let play = |world: &mut World, survivor| {
        world.send(BOB, "overdue", "b");
        world.run_for(2 * DAY_MS);
        world.send(ANN, "overdue", "a");
        world.pair.merge_into(survivor);
    };
    check("reentry: 1d", play, lines("bob: Pay b, bob: Last b, *: Pay a, *: Last a"));
}

#[test]
fn a_merge_keeps_one_message_of_a_round() {
    // By day Ann's is sent or has failed, and at night both are deferred.
    for (start_ms, is_up, expected) in
        [(0, true, "ann: Notice"), (0, false, "*: Notice"), (10 * HOUR_MS, true, "*: Notice")]
    {
        let play = |world: &mut World, survivor| {
            [ANN, BOB].into_iter().for_each(|person| world.send(person, "paid", ""));
            world.run_for(start_ms);
            world.is_up = is_up;
            world.start_round(ANN);
            world.is_up = false;
            world.start_round(BOB);
            world.pair.merge_into(survivor);
        };
        check(BY_BILL, play, lines(expected));
    }
}
