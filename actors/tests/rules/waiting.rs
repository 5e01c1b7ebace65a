//! Queued messages are listed with the reason for waiting, regardless of their origin.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at};
use engine::command::Command;
use engine::command::dispatch_report::{DispatchReport, DispatchResult};
use engine::command::send_and_retry::MessageToSend;
use engine::command::waiting::{DelayReason, PendingDispatch, WaitReason};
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

fn not_sent(why: &str) -> DispatchResult {
    DispatchResult::NotSent { reason: why.into(), not_before: None }
}

#[test]
fn a_message_waits_for_what_became_of_its_last_attempt() {
    let check = |result: Option<DispatchResult>, expected: Option<WaitReason>| {
        let mut ann = ann();
        let decided_at = ann.now;
        let sent = ann.apply(&Command::Decide(Box::new(to_deliver("sms")))).dispatches.remove(0);
        ann.wait(1_000);
        if let Some(result) = result.clone() {
            let (contact_id, attempt) = (sent.contact_id.clone(), sent.attempt);
            let report = DispatchReport { contact_id, attempt, result, at: ann.now };
            ann.apply(&Command::Dispatched(report));
        }
        let waiting = pending(&ann);
        assert_eq!(waiting.first().map(|one| one.reason), expected, "{result:?}");
        if let Some(one) = waiting.first() {
            assert_eq!(
                (one.contact_id.as_ref(), one.offer.as_ref()),
                (Some(&sent.contact_id), Some(&sent.offer))
            );
            assert_eq!((&*one.channel, one.since, one.attempts), ("sms", decided_at, 1));
            assert!(one.next_at > ann.now);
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
fn what_rests_in_quiet_hours_is_listed_too() {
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
    assert!(ann.send(&welcome).expect("it waits").dispatches.is_empty());
    let waiting = pending(&ann);
    let told: Vec<_> = waiting
        .iter()
        .map(|one| (one.reason, one.contact_id.is_some(), one.offer.is_some(), one.journey.as_deref()))
        .collect();
    assert_eq!(
        told,
        [
            (WaitReason::QuietHours, false, false, None),
            (WaitReason::QuietHours, true, false, Some("welcome"))
        ]
    );
    assert!(waiting.iter().all(|one| one.next_at == at("2026-11-11T07:00:00Z")));
}
