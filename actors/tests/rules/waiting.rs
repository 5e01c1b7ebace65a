//! Queued messages are listed with the reason for waiting, regardless of their origin.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::{ChannelState, Turn};
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::sending::waiting::PendingDispatch;
use engine::state::sending::parking::{Admission, Lane, ProbeGroup};
use engine::state::sending::wait::WaitReason;
use engine::turn::Command;
use playbook::Name;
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
            let report = DispatchReport { contact_id, attempt, result, at: ann.now, returned: None };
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
    check(Some(not_sent("the gateway has failed several times in a row")), Some(WaitReason::GatewayDown));
    check(Some(not_sent("too many messages wait for their gateways")), Some(WaitReason::QueueFull));
    check(Some(not_sent("it waited too long for capacity on its channel")), Some(WaitReason::QueueFull));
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

#[test]
fn a_request_keeps_its_reason_after_quiet_hours_are_removed() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));

    let without_quiet_hours =
        crate::fixture::playbook_of("tags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 1}}]");
    let waiting = ann.customer().pending_dispatches(&without_quiet_hours, ann.now);
    assert_eq!(waiting[0].reason, WaitReason::QuietHours);
}

/// A channel that admits everything, or nothing.
#[derive(Debug)]
struct Channel(Result<bool, WaitReason>);

impl ChannelState for Channel {
    fn admit(&self, _: &Name, _: Lane, group: ProbeGroup) -> Result<Admission, WaitReason> {
        self.0.map(|is_probe| Admission { group, is_probe, is_backlog: false })
    }

    fn is_outstanding(&self, _: &str, _: u32) -> bool {
        false
    }
}

fn apply(ann: &mut Subject, command: &Command, channel: &Channel) -> Vec<OutboundMessage> {
    let mut customer = ann.customer();
    let turn = Turn { channels: Some(channel), ..ann.turn() };
    let dispatches = customer.apply(command, turn).effects.dispatches;
    ann.snapshot = customer.encode();
    dispatches
}

/// Makes the waiting message due, by its place or by its timer.
fn wake(ann: &mut Subject, channel: &Channel) -> Vec<OutboundMessage> {
    let command = ann.customer().places().into_keys().next().map(Command::Unpark).unwrap_or_else(|| {
        ann.now = ann.customer().next_due().expect("a timer");
        Command::Timer(ann.now)
    });
    apply(ann, &command, channel)
}

fn fail(ann: &mut Subject, message: &OutboundMessage, returned: Option<WaitReason>) {
    let contact_id = message.contact_id.clone();
    let report = DispatchReport {
        contact_id,
        attempt: message.attempt,
        result: not_sent("503"),
        at: ann.now,
        returned,
    };
    apply(ann, &Command::Dispatched(report), &Channel(Ok(false)));
}

#[test]
fn only_failures_at_the_gateway_lengthen_the_back_off_and_attempts_keep_rising() {
    // Whether the first six attempts are probes, why they are returned, and the delay after the seventh.
    let cases = [
        (false, None, 900),
        (true, None, 30),
        (false, Some(WaitReason::QueueFull), 30),
        (false, Some(WaitReason::Held), 30),
    ];
    for (is_probe, returned, delay_s) in cases {
        let mut ann = ann();
        let decide = Command::Decide(Box::new(to_deliver("sms")));
        let mut message = apply(&mut ann, &decide, &Channel(Ok(is_probe))).remove(0);
        for attempt in 2..=7 {
            fail(&mut ann, &message, returned);
            message = wake(&mut ann, &Channel(Ok(is_probe && attempt < 7))).remove(0);
            assert_eq!((message.attempt, message.probe_group().has_failed()), (attempt, returned.is_none()));
        }

        let delay_ms = pending(&ann)[0].next_at.since_ms(ann.now);
        assert!(
            (delay_s * 1_000..=delay_s * 1_250).contains(&delay_ms),
            "{delay_ms} ms, {is_probe} {returned:?}"
        );
    }
}

#[test]
fn a_message_that_a_hold_finds_in_the_queue_waits_for_the_hold_and_not_for_its_retry() {
    let mut ann = ann();
    let decide = Command::Decide(Box::new(to_deliver("sms")));
    let message = apply(&mut ann, &decide, &Channel(Ok(false))).remove(0);

    let check_at = ann.now.plus_ms(1_000);
    let report = DispatchReport {
        contact_id: message.contact_id,
        attempt: message.attempt,
        result: DispatchResult::NotSent { reason: "held".into(), not_before: Some(check_at) },
        at: ann.now,
        returned: Some(WaitReason::Held),
    };
    apply(&mut ann, &Command::Dispatched(report), &Channel(Ok(false)));
    assert_eq!(pending(&ann)[0].next_at, check_at);
}

#[test]
fn a_parked_message_that_has_only_the_released_sentence_is_listed_and_leaves() {
    const SENTENCE: &str = "it waited for its gateway to recover";
    for is_old in [true, false] {
        let mut ann = ann();
        let decide = Command::Decide(Box::new(to_deliver("sms")));
        apply(&mut ann, &decide, &Channel(Err(WaitReason::GatewayDown)));
        if is_old {
            let contact_id = pending(&ann).remove(0).contact_id;
            let mut customer = ann.customer();
            let stored = customer.outbox.message_mut(&contact_id.expect("an id")).expect("a message");
            (stored.last_error, stored.status) = (Some(SENTENCE.into()), None);
            ann.snapshot = customer.encode();
        }

        let listed = pending(&ann).remove(0);
        assert_eq!((listed.reason, listed.last_error.as_deref()), (WaitReason::GatewayDown, Some(SENTENCE)));
        assert_eq!(wake(&mut ann, &Channel(Ok(false))).len(), 1);
        assert_eq!((pending(&ann)[0].reason, ann.customer().places().len()), (WaitReason::InFlight, 0));
    }
}
