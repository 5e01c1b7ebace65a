//! Queued messages are listed with the reason for waiting, regardless of their origin.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at};
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::sending::waiting::{DelayReason, PendingDispatch, WaitReason};
use engine::turn::Command;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;

fn ann() -> Subject {
    let mut ann = Subject::consenting(with_channels(&[]));
    ann.tag("age", Value::Int(34));
    ann
}

fn pending(ann: &Subject) -> Vec<PendingDispatch> {
    ann.customer().pending_dispatches(&ann.active.playbook, ann.now)
}

fn not_sent(reason: &str) -> DispatchResult {
    DispatchResult::NotSent { reason: reason.into(), not_before: None }
}

#[test]
fn wait_reason_follows_the_last_attempts_result() {
    let check = |result: Option<DispatchResult>, expected: Option<WaitReason>| {
        let mut ann = ann();
        let decided_at = ann.now;
        let sent = ann.apply(&Command::Decide(Box::new(to_deliver("sms")))).effects.dispatches.remove(0);
        ann.wait(1_000);
        if let Some(result) = result.clone() {
            let contact_id = sent.contact_id.clone();
            let attempt = sent.attempt;
            let report = DispatchReport { contact_id, attempt, result, at: ann.now };
            ann.apply(&Command::Dispatched(report));
        }
        let waiting = pending(&ann);
        assert_eq!(waiting.first().map(|message| message.reason), expected, "{result:?}");
        if let Some(message) = waiting.first() {
            assert_eq!(
                (message.contact_id.as_ref(), message.offer.as_ref()),
                (Some(&sent.contact_id), Some(&sent.offer))
            );
            assert_eq!((&*message.channel, message.since, message.attempts), ("sms", decided_at, 1));
            assert!(message.next_at > ann.now);
        }
    };
    check(None, Some(WaitReason::InFlight));
    check(Some(not_sent("connection refused")), Some(WaitReason::Retry));
    check(Some(DispatchResult::Doubtful { reason: "reset".into() }), Some(WaitReason::Retry));
    check(Some(not_sent(DelayReason::GatewayFailing.as_str())), Some(WaitReason::GatewayDown));
    check(Some(not_sent(DelayReason::QueueFull.as_str())), Some(WaitReason::QueueFull));
    check(Some(not_sent(DelayReason::ConcurrencyLimit.as_str())), Some(WaitReason::QueueFull));
    check(Some(DispatchResult::Sent), None);
    check(Some(DispatchResult::Refused { reason: "no such number".into() }), None);
}

#[test]
fn messages_deferred_by_quiet_hours_are_listed() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    let welcome = MessageToSend {
        key: "k".into(),
        channel: Some("sms".into()),
        purpose: "marketing".into(),
        subject: "welcome".into(),
        content: Value::Null,
        origin: None,
    };
    ann.wait(HOUR_MS);
    assert!(ann.send(&welcome).expect("it waits").effects.dispatches.is_empty());
    let waiting = pending(&ann);
    let listed: Vec<_> = waiting
        .iter()
        .map(|message| {
            (
                message.reason,
                message.contact_id.is_some(),
                message.offer.is_some(),
                message.journey.as_deref(),
            )
        })
        .collect();
    assert_eq!(
        listed,
        [
            (WaitReason::QuietHours, false, false, None),
            (WaitReason::QuietHours, false, false, Some("welcome"))
        ]
    );
    assert!(waiting.iter().all(|message| message.next_at == at("2026-11-11T07:00:00Z")));
}
