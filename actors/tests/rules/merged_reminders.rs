//! Two records of one person are merged while their journeys' messages wait.

use crate::fixture::{Subject, playbook_of};
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::Command;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};

const PLAYBOOK: &str = "
tenant: {zone: UTC}
tags: [{id: age, type: int}]
offers: [{id: sale, value: {clv: 1}}]
events: [{type: overdue}, {type: paid}, {type: joined}]
channels: {sms: {kind: webhook, url: 'http://127.0.0.1:9/sms'}}
quiet_hours: [{match: 'true', local: ['21:00-08:00'], on_hit: defer, expire: 24h}]
journeys:
  - id: dunning
    purpose: service
    entry: {on: overdue, reentry: 20d}
    exit_on: [{on: paid}]
    steps:
      - {id: wait, wait: {for: 1m}, then: remind}
      - {id: remind, message: {channel: sms, purpose: service, content: {text: Pay}}, then: end}
  - id: welcome
    purpose: service
    entry: {on: joined}
    steps:
      - {id: wait, wait: {for: 1m}, then: greet}
      - {id: greet, message: {channel: sms, purpose: service, content: {text: Hello}}, then: end}
";

/// Fires the timers of so long, with a gateway that is up or down. Returns how many messages it took.
fn run_for(subject: &mut Subject, ms: i64, is_up: bool) -> usize {
    let until = subject.now.plus_ms(ms);
    let mut sent_count = 0;
    for _ in 0..100 {
        let Some(due) = subject.customer().next_due().filter(|due| *due <= until) else { break };
        subject.now = subject.now.max(due);

        let mut dispatches = subject.apply(&Command::Timer(due)).effects.dispatches;
        while let Some(message) = dispatches.pop() {
            sent_count += usize::from(is_up);
            let failure = DispatchResult::NotSent { reason: "503".into(), not_before: None };
            let result = if is_up { DispatchResult::Sent } else { failure };
            let report = DispatchReport {
                contact_id: message.contact_id,
                attempt: message.attempt,
                result,
                at: subject.now,
                returned: None,
            };
            dispatches.extend(subject.apply(&Command::Dispatched(report)).effects.dispatches);
        }
    }
    subject.now = until;
    sent_count
}

/// A customer whose message waits for the gateway, or at night for the morning.
fn with_waiting(name: &str, event: &str, delay_ms: i64) -> Subject {
    let mut subject = Subject::named(name, playbook_of(PLAYBOOK));
    subject.wait(delay_ms);
    subject.event(event, &[]);
    run_for(&mut subject, 2 * MINUTE_MS, false);
    assert_eq!(subject.customer().pending_dispatches(&subject.active.playbook, subject.now).len(), 1);
    subject
}

#[test]
fn one_of_two_reminders_is_sent_and_none_after_a_payment() {
    for delay_ms in [0, 10 * HOUR_MS] {
        // Instances that began in the same millisecond look alike.
        for (offset_ms, is_paid, expected) in [(0, false, 1), (0, true, 0), (7, false, 1), (7, true, 0)] {
            let mut ann = with_waiting("ann", "overdue", delay_ms + offset_ms);
            ann.absorb(&with_waiting("bob", "overdue", delay_ms));
            if is_paid {
                ann.event("paid", &[]);
            }
            assert_eq!(run_for(&mut ann, DAY_MS, true), expected, "{delay_ms} {offset_ms} {is_paid}");
        }
    }
}

#[test]
fn the_surviving_instance_sends_what_neither_has_sent() {
    let bob = with_waiting("bob", "overdue", 0);
    let mut ann = Subject::named("ann", playbook_of(PLAYBOOK));
    ann.now = bob.now;
    ann.event("overdue", &[]);

    ann.absorb(&bob);
    assert_eq!(run_for(&mut ann, DAY_MS, true), 1);
}

#[test]
fn an_earlier_reminder_displaces_a_waiting_one_only_within_the_reentry_period() {
    for (days, expected) in [(1, 0), (30, 1)] {
        let mut ann = with_waiting("ann", "overdue", 0);
        assert_eq!(run_for(&mut ann, days * DAY_MS, true), 1);

        ann.absorb(&with_waiting("bob", "overdue", days * DAY_MS));
        assert_eq!(run_for(&mut ann, DAY_MS, true), expected, "{days}");
    }
}

#[test]
fn a_journey_that_has_finished_keeps_its_message() {
    let mut ann = with_waiting("ann", "overdue", 0);
    ann.absorb(&with_waiting("bob", "joined", 0));
    assert_eq!(run_for(&mut ann, DAY_MS, true), 2);
}
