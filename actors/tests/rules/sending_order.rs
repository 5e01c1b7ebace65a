//! Messages to one customer in one channel leave one after the other: service first, then in the order decided.

use crate::delivery::{CHANNELS, to_deliver, with_channels};
use crate::fixture::{PLAYBOOK, Subject, at, playbook_of};
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::state::sending::wait::WaitReason;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Timestamp;
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

fn ann() -> Subject {
    let mut ann = Subject::consenting(with_channels(&[]));
    ann.tag("age", Value::Int(34));
    ann
}

fn message(text: &str, purpose: &str, channel: &str) -> MessageToSend {
    MessageToSend {
        key: text.into(),
        channel: Some(channel.into()),
        purpose: purpose.into(),
        subject: "notice".into(),
        content: Value::Text(text.into()),
        origin: None,
    }
}

fn send_text(ann: &mut Subject, text: &str, purpose: &str) -> Outcome {
    ann.send(&message(text, purpose, "sms")).expect("nothing speaks against it")
}

fn report(ann: &mut Subject, sent: &OutboundMessage, result: DispatchResult) -> Outcome {
    let contact_id = sent.contact_id.clone();
    let attempt = sent.attempt;
    let at = ann.now;
    ann.apply(&Command::Dispatched(DispatchReport { contact_id, attempt, result, at, returned: None }))
}

fn not_sent() -> DispatchResult {
    DispatchResult::NotSent { reason: "503".into(), not_before: None }
}

fn text(sent: &OutboundMessage) -> String {
    sent.content.as_text().map_or_else(|| sent.offer.to_string(), str::to_owned)
}

/// What leaves from here on, when every attempt succeeds, in its order.
fn rest(ann: &mut Subject, mut left: Outcome) -> Vec<String> {
    let mut texts = Vec::new();
    for _ in 0..100 {
        left = match left.effects.dispatches.first().cloned() {
            Some(sent) => {
                assert_eq!(left.effects.dispatches.len(), 1, "one at a time");
                texts.push(text(&sent));
                report(ann, &sent, DispatchResult::Sent)
            }
            None => match ann.customer().next_due() {
                Some(due) => {
                    ann.now = ann.now.max(due);
                    ann.apply(&Command::Timer(due))
                }
                None => return texts,
            },
        };
    }
    panic!("it never comes to rest: {texts:?}");
}

#[test]
fn messages_keep_decision_order_with_a_slow_or_failing_gateway() {
    let check = |results: &[DispatchResult]| {
        let mut ann = ann();
        let mut left = send_text(&mut ann, "packed", "service");
        ann.wait(1);
        assert!(
            send_text(&mut ann, "delivered", "service").effects.dispatches.is_empty(),
            "packed is on its way"
        );
        for result in results {
            let sent = left.effects.dispatches.first().expect("packed").clone();
            assert_eq!(text(&sent), "packed");
            let reported = report(&mut ann, &sent, result.clone());
            assert!(reported.effects.dispatches.is_empty(), "{result:?}");
            let due = ann.customer().next_due().expect("tried again");
            ann.now = ann.now.max(due);
            left = ann.apply(&Command::Timer(due));
        }
        assert_eq!(rest(&mut ann, left), ["packed", "delivered"], "{results:?}");
    };
    check(&[]);
    check(&[not_sent()]);
    check(&[not_sent(), not_sent(), DispatchResult::Doubtful { reason: "time-out".into() }]);
}

#[test]
fn next_message_is_sent_as_soon_as_the_first_ends() {
    let check = |result: DispatchResult| {
        let mut ann = ann();
        let first = send_text(&mut ann, "first", "service").effects.dispatches.remove(0);
        send_text(&mut ann, "second", "service");
        let next = report(&mut ann, &first, result);
        assert_eq!(next.effects.dispatches.iter().map(text).collect::<Vec<_>>(), ["second"]);
    };
    check(DispatchResult::Sent);
    check(DispatchResult::Refused { reason: "no such number".into() });
}

#[test]
fn service_leaves_before_marketing_and_other_channels_wait_for_nobody() {
    let mut ann = ann();
    let first = send_text(&mut ann, "first", "marketing").effects.dispatches.remove(0);
    ann.wait(1);
    assert!(send_text(&mut ann, "advert", "marketing").effects.dispatches.is_empty());
    ann.wait(1);
    assert_eq!(send_text(&mut ann, "outage", "service").effects.dispatches.len(), 1, "no advert holds it up");
    let push = message("elsewhere", "marketing", "push");
    assert_eq!(ann.send(&push).expect("sent").effects.dispatches.len(), 1);
    assert!(
        report(&mut ann, &first, DispatchResult::Sent).effects.dispatches.is_empty(),
        "the outage comes first"
    );
}

#[test]
fn deferred_messages_are_sent_in_decision_order_service_first() {
    let quiet = "quiet_hours: [{match: \"true\", local: [\"21:00-08:00\"], on_hit: defer}]";
    let from =
        "quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}]";
    let mut ann = Subject::consenting(with_channels(&[(from, quiet)]));
    ann.tag("age", Value::Int(34));
    ann.now = at("2026-11-10T22:00:00Z");
    ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    for (text, purpose) in [("advert", "marketing"), ("bill", "service"), ("outage", "service")] {
        ann.wait(MINUTE_MS);
        assert!(send_text(&mut ann, text, purpose).effects.dispatches.is_empty(), "it is night");
    }
    let due = ann.customer().next_due().expect("the morning");
    ann.now = due;
    let morning = ann.apply(&Command::Timer(due));
    assert_eq!(rest(&mut ann, morning), ["bill", "outage", "data-s", "advert"]);
}

#[test]
fn held_message_does_not_block_others() {
    let mut ann = ann();
    let first = send_text(&mut ann, "first", "service").effects.dispatches.remove(0);
    report(&mut ann, &first, not_sent());
    let hold = Hold::new(HoldScope::Journey, "notice", "ops", "wrong text", ann.now);
    ann.active.holds = Arc::new(Holds::new(vec![hold]));
    let other = MessageToSend { subject: "welcome".into(), ..message("other", "service", "sms") };
    assert_eq!(ann.send(&other).expect("sent").effects.dispatches.len(), 1);
}

#[test]
fn poison_message_does_not_block_the_channel() {
    let mut ann = ann();
    let mut left = send_text(&mut ann, "odd", "service");
    send_text(&mut ann, "next", "service");
    let begun = ann.now;
    while let Some(sent) = left.effects.dispatches.first().filter(|sent| text(sent) == "odd").cloned() {
        left = report(&mut ann, &sent, DispatchResult::Doubtful { reason: "500".into() });
        if left.effects.dispatches.is_empty() {
            let due = ann.customer().next_due().expect("tried again");
            ann.now = due;
            left = ann.apply(&Command::Timer(due));
        }
    }
    assert_eq!(left.effects.dispatches.iter().map(text).collect::<Vec<_>>(), ["next"]);
    assert!(ann.now.since_ms(begun) < HOUR_MS, "after a few attempts");
}

#[test]
fn the_wait_reason_shows_that_another_message_comes_first() {
    let mut ann = ann();
    send_text(&mut ann, "first", "service");
    ann.wait(1);
    send_text(&mut ann, "second", "service");
    let waiting = ann.customer().pending_dispatches(&ann.active.playbook, ann.now);
    let reasons: Vec<_> = waiting.iter().map(|pending| pending.reason).collect();
    assert_eq!(reasons, [WaitReason::InFlight, WaitReason::InOrder]);
    assert_eq!(waiting[1].next_at, waiting[0].next_at, "it looks again when the first one does");
}

/// One event crosses both thresholds, or the second does before the first message has left.
#[test]
fn a_message_that_became_pointless_is_dropped_by_its_rule() {
    let journeys = "  \
       - {id: level-80, purpose: service, entry: {when: \"t.calls >= 8\"}, steps: [{id: tell, message: {channel: sms, purpose: service, \
          content: \"80\", while: \"t.calls < 10\"}, then: end, else: passed}, {id: passed, exit: passed}]}\n  \
       - {id: level-100, purpose: service, entry: {when: \"t.calls >= 10\"}, steps: [{id: tell, message: {channel: sms, purpose: service, \
          content: \"100\"}, then: end}]}\n  - {id: notice,";
    let text = PLAYBOOK.replace("holdouts: []", &CHANNELS.replace("  - {id: notice,", journeys));
    let called = |ann: &mut Subject, times: usize| {
        let event = |n: usize| engine::inputs::event::Event {
            id: format!("{} {n}", ann.now).into(),
            source: "/test".into(),
            kind: "usage".into(),
            at: Some(ann.now),
            data: crate::fixture::map(&[("mb", Value::Int(1))]),
        };
        let events: Vec<_> = (0..times).map(event).collect();
        ann.apply(&Command::Events(events))
    };
    let check = |times: &[usize], expected: &[&str], code: Option<&str>| {
        let mut ann = Subject::consenting(playbook_of(&text));
        ann.send(&message("before", "service", "sms")).expect("sent");
        for times in times {
            ann.wait(1);
            called(&mut ann, *times);
        }
        let due = ann.customer().next_due().expect("nothing was heard of the first");
        ann.now = due;
        let left = ann.apply(&Command::Timer(due));
        assert_eq!(rest(&mut ann, left), expected, "{times:?}");
        let customer = ann.customer();
        let codes: Vec<&str> = customer.outbox.unsent().iter().map(|unsent| &*unsent.code).collect();
        assert_eq!(codes, code.into_iter().collect::<Vec<_>>(), "{times:?}");
    };
    check(&[8], &["before", "80"], None);
    check(&[8, 2], &["before", "100"], Some("not_applicable"));
    check(&[10], &["before", "100"], Some("not_applicable"));
}

/// What a gateway has taken so far.
#[derive(Default)]
struct Taken {
    keys: BTreeSet<String>,
    /// By channel: when each message was decided, in the order in which they first arrived.
    decided: BTreeMap<String, Vec<Timestamp>>,
}

impl Taken {
    /// A message that was tried so often lets others pass.
    const ATTEMPTS_MAX: u32 = 4;

    fn take(&mut self, sent: &OutboundMessage, decided_at: Timestamp) {
        if self.keys.insert(sent.contact_id.clone()) && sent.attempt <= Taken::ATTEMPTS_MAX {
            self.decided.entry(sent.channel.to_string()).or_default().push(decided_at);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    /// A gateway that is down now and then, reports that are lost, a node that dies: nobody ever gets the later message first.
    #[test]
    fn whatever_fails_messages_of_a_channel_arrive_in_the_order_decided(
        steps in prop::collection::vec((0u8..6, 0usize..4), 1..60)
    ) {
        let mut ann = ann();
        let (mut on_the_way, mut taken) = (Vec::<OutboundMessage>::new(), Taken::default());
        for (count, (action, draw)) in steps.into_iter().enumerate() {
            ann.wait(1);
            let outcome = match action {
                0 | 1 => {
                    let purpose = ["service", "regulatory"][draw % 2];
                    let channel = ["sms", "push"][draw / 2];
                    ann.send(&message(&count.to_string(), purpose, channel)).ok()
                }
                2 | 3 if !on_the_way.is_empty() => {
                    let sent = on_the_way.remove(draw % on_the_way.len());
                    if draw == 3 || ann.now >= sent.begin_by {
                        Some(report(&mut ann, &sent, not_sent()))
                    } else {
                        let decided_at = ann.customer().contacts.get(&sent.contact_id).map(|contact| contact.reserved_at);
                        taken.take(&sent, decided_at.expect("a contact of ours"));
                        // Sometimes the gateway's acknowledgement is lost.
                        (action == 2).then(|| report(&mut ann, &sent, DispatchResult::Sent))
                    }
                }
                4 => ann.customer().next_due().map(|due| {
                    ann.now = ann.now.max(due);
                    ann.apply(&Command::Timer(due))
                }),
                5 => {
                    on_the_way.clear();
                    None
                }
                _ => None,
            };
            on_the_way.extend(outcome.into_iter().flat_map(|outcome| outcome.effects.dispatches));
        }
        for (channel, decided) in &taken.decided {
            prop_assert!(decided.is_sorted(), "{channel}: {decided:?}");
        }
    }
}
