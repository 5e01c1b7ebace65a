//! Messages that fail after their gateway has accepted them, and those that their journey's exit overtakes.

use crate::fixture::{Subject, at, playbook_of, response};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::{Command, Reply};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;

const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: overdue, data: {bill: string}}, {type: paid, data: {bill: string}}]
channels: {sms: {kind: webhook, url: "http://gateway/sms"}}
quiet_hours: [{match: "c.offer == 'dunning'", local: ["21:00-08:00"]}]
offers: [{id: a, value: {clv: 1}}]
journeys:
  - id: dunning
    purpose: service
    entry: {on: overdue, reentry: per key, key: data.bill}
    exit_on: [{on: paid}]
    steps: [{id: remind, message: {channel: sms, purpose: service, content: {text: Please pay}}, then: end}]
"#;

fn bill_event(ann: &mut Subject, kind: &str, bill: &str, age_ms: i64) -> Vec<OutboundMessage> {
    let event = Event {
        id: format!("{kind}-{bill}").into(),
        source: "/billing".into(),
        kind: kind.into(),
        at: Some(ann.now.plus_ms(-age_ms)),
        data: crate::fixture::map(&[("bill", Value::Text(bill.into()))]),
    };
    ann.apply(&Command::Events(vec![event])).effects.dispatches
}

/// Ann, and her reminder that the gateway has accepted at noon.
fn reminded() -> (Subject, OutboundMessage) {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    let message = bill_event(&mut ann, "overdue", "b1", 0).remove(0);
    ann.report_result(&message, DispatchResult::Sent);
    (ann, message)
}

fn ask_for_retry(ann: &mut Subject, message: &OutboundMessage) {
    let contact_id = Some(message.contact_id.clone());
    ann.respond(Response { contact_id, reason: Some("retry".into()), ..response(ResponseKind::Failed) });
}

/// Fires timers until a message leaves, which the gateway accepts.
fn next_message(ann: &mut Subject) -> Option<OutboundMessage> {
    for _ in 0..10 {
        let due = ann.customer().next_due()?;
        ann.now = ann.now.max(due);
        if let Some(message) = ann.apply(&Command::Timer(due)).effects.dispatches.pop() {
            ann.report_result(&message, DispatchResult::Sent);
            return Some(message);
        }
    }
    None
}

fn unsent_codes(ann: &Subject) -> Vec<String> {
    ann.customer().outbox.unsent().iter().map(|unsent| unsent.code.to_string()).collect()
}

#[test]
fn each_receipt_causes_one_retry_under_a_new_key_until_the_message_is_too_old() {
    let (mut ann, first) = reminded();
    let mut keys = vec![first.contact_id.clone()];
    let mut latest = Some(first);
    while let Some(message) = latest.filter(|_| keys.len() < 20) {
        ask_for_retry(&mut ann, &message);
        ask_for_retry(&mut ann, &message);
        latest = next_message(&mut ann);
        if let Some(retry) = &latest {
            assert!(retry.content == message.content && !keys.contains(&retry.contact_id));
            keys.push(retry.contact_id.clone());
        }
    }
    assert_eq!((keys.len(), unsent_codes(&ann)), (7, vec!["undelivered".to_owned()]));
}

#[test]
fn a_receipt_may_overtake_the_gateways_response() {
    let mut ann = Subject::new(playbook_of(PLAYBOOK));
    let message = bill_event(&mut ann, "overdue", "b1", 0).remove(0);
    ask_for_retry(&mut ann, &message);
    ann.report_result(&message, DispatchResult::Sent);
    assert!(next_message(&mut ann).is_some() && next_message(&mut ann).is_none());
}

#[test]
fn any_other_failure_is_listed_until_it_is_resent_or_arrives_after_all() {
    let (mut ann, message) = reminded();
    ann.receipt(&message.contact_id, ResponseKind::Failed);
    assert_eq!(unsent_codes(&ann), ["undelivered"]);
    let listed = ann.snapshot.clone();

    let resent = ann.apply(&Command::SendAgain(message.contact_id.clone())).effects.dispatches;
    assert_eq!(resent[0].content, message.content);

    ann.snapshot = listed;
    ann.receipt(&message.contact_id, ResponseKind::Delivered);
    assert!(unsent_codes(&ann).is_empty());
}

#[test]
fn a_message_that_expires_at_quiet_hours_is_sent_once_more_after_them() {
    let (mut ann, message) = reminded();
    assert_eq!(message.expires_at, at("2026-11-10T21:00:00Z"));
    ann.now = message.expires_at.plus_ms(HOUR_MS);
    ann.receipt(&message.contact_id, ResponseKind::Expired);
    let again = next_message(&mut ann).expect("it is sent again");
    assert!(ann.now >= at("2026-11-11T08:00:00Z"));

    ann.now = again.expires_at;
    ann.receipt(&again.contact_id, ResponseKind::Expired);
    assert_eq!((next_message(&mut ann), unsent_codes(&ann)), (None, vec!["undelivered".to_owned()]));
}

#[test]
fn a_payment_cancels_a_retry_and_a_resend_after_the_journey_has_ended() {
    let (mut ann, message) = reminded();
    ask_for_retry(&mut ann, &message);
    bill_event(&mut ann, "paid", "b1", HOUR_MS);
    assert_eq!((next_message(&mut ann), unsent_codes(&ann)), (None, vec!["journey_exited".to_owned()]));

    let (mut ann, message) = reminded();
    ann.receipt(&message.contact_id, ResponseKind::Failed);
    bill_event(&mut ann, "paid", "b1", 0);
    let refused = ann.apply(&Command::SendAgain(message.contact_id)).reply;
    assert!(matches!(&refused, Reply::Refused(error) if error.code == "journey_exited"), "{refused:?}");
}

#[test]
fn a_payment_bars_its_own_bill_for_a_day_from_its_arrival_whatever_its_date() {
    for (bill, paid_ms_ago, wait_ms, expected) in
        [("b1", 1_000, 0, 0), ("b1", 9 * DAY_MS, HOUR_MS, 0), ("b2", 1_000, 0, 1), ("b1", 0, 2 * DAY_MS, 1)]
    {
        let mut ann = Subject::new(playbook_of(PLAYBOOK));
        bill_event(&mut ann, "paid", "b1", paid_ms_ago);
        ann.wait(wait_ms);
        assert_eq!(
            bill_event(&mut ann, "overdue", bill, 0).len(),
            expected,
            "{bill} {paid_ms_ago} {wait_ms}"
        );
    }
}
