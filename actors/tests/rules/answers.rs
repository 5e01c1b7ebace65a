//! Which responses count, when a message counts as ignored, and responses that arrive before the receipt.

use crate::delivery::{CHANNELS, to_deliver};
use crate::fixture::{PLAYBOOK, Subject, playbook_of, request, response};
use engine::conversation::respond::ResponseOutcome;
use engine::conversation::text_reply::TextOutcome;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::{Response, TextReply};
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::{Command, Reply};
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use std::sync::Arc;

const REPLIES: (&str, &str) =
    ("family_max: 3", "family_max: 3\nreplies: {en: {stop: [stop], \"yes\": [\"yes\"], \"no\": [\"no\"]}}");

/// The fixture with channels, journeys and replies, and some lines replaced.
pub fn playbook_with(changes: &[(&str, &str)]) -> Arc<Playbook> {
    let mut text = PLAYBOOK.replace("holdouts: []", CHANNELS);
    for (from, to) in [REPLIES].iter().chain(changes) {
        assert!(text.contains(from), "there is no {from}");
        text = text.replace(from, to);
    }
    playbook_of(&text)
}

/// The fixture with a time to answer for the offer that comes first.
fn with_time(time: &str) -> Arc<Playbook> {
    let offer = format!("  - id: data-s\n    answer_within: {time}\n");
    playbook_with(&[("  - id: data-s\n", &offer)])
}

fn ann_with(playbook: Arc<Playbook>) -> Subject {
    let mut ann = Subject::consenting(playbook);
    ann.tag("age", Value::Int(34));
    ann
}

fn ann() -> Subject {
    ann_with(playbook_with(&[]))
}

/// Decides and hands a message out; the gateway has not answered yet.
fn dispatched(ann: &mut Subject, channel: &str) -> OutboundMessage {
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver(channel))));
    let [message] = &outcome.effects.dispatches[..] else { panic!("{outcome:?}") };
    message.clone()
}

fn report(ann: &mut Subject, message: &OutboundMessage, result: DispatchResult) -> Vec<OutboundMessage> {
    ann.report_result(message, result).effects.dispatches
}

fn sent(ann: &mut Subject, channel: &str) -> OutboundMessage {
    let message = dispatched(ann, channel);
    report(ann, &message, DispatchResult::Sent);
    message
}

fn reply_with_text(ann: &mut Subject, id: &str, text: &str) -> TextOutcome {
    let text = TextReply {
        address: None,
        reply_id: id.into(),
        channel: "sms".into(),
        text: text.into(),
        at: None,
        contact_id: None,
        language: None,
        line: None,
    };
    match ann.apply(&Command::ReceiveText(Box::new(text))).reply {
        Reply::TextReceived(outcome) => outcome,
        other => panic!("{other:?}"),
    }
}

fn shown(ann: &mut Subject, offer: &str) -> Response {
    let decision = ann.decide("app", Direction::Inbound);
    assert!(decision.items.iter().any(|item| &*item.offer == offer), "{offer} is not shown");
    let decision_id = Some(decision.decision_id);
    Response { decision_id, offer: Some(offer.into()), ..response(ResponseKind::Accepted) }
}

fn is_offered(ann: &mut Subject, offer: &str) -> bool {
    ann.decide("app", Direction::Inbound).items.iter().any(|item| &*item.offer == offer)
}

fn code(outcome: &ResponseOutcome) -> Option<&'static str> {
    assert_eq!(outcome.applied, outcome.code.is_none(), "{outcome:?}");
    outcome.code
}

#[test]
fn acceptance_counts_within_the_response_window() {
    let check = |time: Option<&str>, told_ms: i64, shown_ms: i64| {
        let ann = || ann_with(time.map_or_else(|| playbook_with(&[]), with_time));
        for (late_ms, expected) in [(-1, None), (0, Some("expired"))] {
            let mut contacted = ann();
            let message = sent(&mut contacted, "sms");
            assert_eq!(&*message.offer, "data-s");
            contacted.wait(told_ms + late_ms);
            let yes = contacted.receipt(&message.contact_id, ResponseKind::Accepted);
            assert_eq!(code(&yes), expected, "told, {time:?}");
            let mut came = ann();
            let yes = shown(&mut came, "data-s");
            came.wait(shown_ms + late_ms);
            assert_eq!(code(&came.respond(yes)), expected, "shown, {time:?}");
        }
    };
    check(None, 14 * DAY_MS, DAY_MS);
    check(Some("3d"), 3 * DAY_MS, 3 * DAY_MS);
    check(Some("{app: 1h}"), 14 * DAY_MS, HOUR_MS);
    check(Some("{default: 30d, app: 2d}"), 30 * DAY_MS, 2 * DAY_MS);
}

#[test]
fn the_time_of_the_answer_counts_not_that_of_its_arrival() {
    let mut ann = ann_with(with_time("3d"));
    let message = sent(&mut ann, "sms");
    let said_at = ann.now.plus_ms(DAY_MS);
    ann.wait(9 * DAY_MS);
    let yes = Response {
        contact_id: Some(message.contact_id),
        at: Some(said_at),
        ..response(ResponseKind::Accepted)
    };
    assert_eq!(code(&ann.respond(yes)), None);
}

#[test]
fn late_acceptance_is_recorded_and_keeps_its_cap_slot() {
    let mut ann = ann();
    let message = sent(&mut ann, "sms");
    ann.receipt(&message.contact_id, ResponseKind::Failed);
    ann.wait(15 * DAY_MS);
    let late = ann.receipt(&message.contact_id, ResponseKind::Accepted);
    assert_eq!((code(&late), late.contact_state), (Some("expired"), Some("seen")));
    let customer = ann.customer();
    let contact = customer.contacts.get(&message.contact_id).expect("known");
    assert!(contact.holds_slot() && !contact.progress().is_accepted());
    assert_eq!(contact.view(ann.now).response, Some("accepted_late"));
    assert!(is_offered(&mut ann, "data-s"), "nothing was accepted");
}

#[test]
fn late_rejection_still_suppresses_the_offer() {
    let mut ann = ann();
    sent(&mut ann, "sms");
    ann.wait(40 * DAY_MS);
    let late = reply_with_text(&mut ann, "t1", "no");
    assert_eq!((late.applied, late.code), (false, Some("expired")));
    assert!(!is_offered(&mut ann, "data-s"));
}

#[test]
fn precomputed_decision_accepts_responses_until_it_expires() {
    let mut ann = ann_with(with_time("3d"));
    let mut decision_request = request("app", Direction::Inbound);
    decision_request.delivery = Delivery::Prefetch;
    let decision = ann.decide_with(decision_request);
    // The customer no longer holds the decision, so its expiry comes from the log.
    ann.tag("age", Value::Int(35));
    ann.now = decision.expires_at;
    let yes = Response { decision_id: Some(decision.decision_id), ..response(ResponseKind::Accepted) };
    let offer = Some(decision.items[0].offer.to_string());
    assert_eq!(code(&ann.respond(Response { offer, ..yes })), Some("expired"));
}

#[test]
fn one_acceptance_covers_both_contacts_of_an_offer() {
    let mut ann = ann();
    let first = sent(&mut ann, "sms");
    ann.wait(MINUTE_MS);
    let mut in_app = shown(&mut ann, "data-s");
    ann.wait(MINUTE_MS);
    assert_eq!(code(&ann.receipt(&first.contact_id, ResponseKind::Accepted)), None);
    ann.wait(MINUTE_MS);
    assert_eq!(code(&ann.receipt(&first.contact_id, ResponseKind::Accepted)), Some("repeated"));
    in_app.response_id = Some("another id".into());
    assert_eq!(code(&ann.respond(in_app)), Some("repeated"));
    let new = shown(&mut ann, "data-s");
    ann.wait(MINUTE_MS);
    assert_eq!(code(&ann.respond(new)), None, "asked again, it can be accepted again");
}

#[test]
fn the_same_answer_to_a_decision_counts_once_under_whatever_id() {
    let mut ann = ann();
    let yes = shown(&mut ann, "coupon");
    let no =
        |id: &str| Response { response_id: Some(id.into()), kind: ResponseKind::Rejected, ..yes.clone() };
    assert_eq!(code(&ann.respond(no("r1"))), None);
    assert_eq!(code(&ann.respond(no("r2"))), Some("repeated"));
}

#[test]
fn acceptance_after_rejection_counts_and_rejection_after_acceptance_suppresses() {
    use ResponseKind::{Accepted, Rejected};
    for answers in [[Rejected, Accepted], [Accepted, Rejected]] {
        let mut ann = ann();
        let message = sent(&mut ann, "sms");
        for answer in answers {
            ann.wait(MINUTE_MS);
            assert_eq!(code(&ann.receipt(&message.contact_id, answer)), None, "{answers:?}");
        }
        let customer = ann.customer();
        assert!(customer.contacts.get(&message.contact_id).expect("known").progress().is_accepted());
        assert!(!is_offered(&mut ann, "data-s"), "{answers:?}");
    }
}

#[test]
fn rejecting_an_older_message_refuses_its_offer() {
    let mut ann = ann();
    let older = sent(&mut ann, "sms");
    ann.tag("age", Value::Int(12));
    let newer = sent(&mut ann, "sms");
    ann.tag("age", Value::Int(34));
    assert_ne!(older.offer, newer.offer);
    assert_eq!(code(&ann.receipt(&older.contact_id, ResponseKind::Rejected)), None);
    assert!(!is_offered(&mut ann, &older.offer) && is_offered(&mut ann, &newer.offer));
}

#[test]
fn removed_offer_can_still_be_refused_permanently() {
    let mut ann = ann();
    let no = Response { kind: ResponseKind::Rejected, ..shown(&mut ann, "coupon") };
    let before = Arc::clone(&ann.active.playbook);
    ann.active.playbook = playbook_with(&[("id: coupon", "id: other-coupon")]);
    assert_eq!(code(&ann.respond(no)), None);
    ann.active.playbook = before;
    assert!(!is_offered(&mut ann, "coupon"), "it came back, and the refusal was kept");
}

/// Advances the clock, firing all due timers.
fn advance_time(ann: &mut Subject, ms: i64) {
    crate::journeys::advance_time(ann, ms);
}

#[test]
fn no_response_counts_as_ignored_only_after_the_response_window() {
    let rule = "suppress:\n  - {on: ignored, count: 1, scope: offer, then: 30d}";
    let check = |time: Option<&str>, receipt: ResponseKind, expected: bool| {
        let offer = time.map_or("  - id: data-s\n".to_owned(), |time| {
            format!("  - id: data-s\n    answer_within: {time}\n")
        });
        let mut ann = ann_with(playbook_with(&[("  - id: data-s\n", &offer), ("suppress:", rule)]));
        let message = sent(&mut ann, "sms");
        ann.receipt(&message.contact_id, receipt);
        advance_time(&mut ann, 3 * DAY_MS - 1);
        assert!(is_offered(&mut ann, "data-s"), "{time:?} {receipt:?}");
        advance_time(&mut ann, 1);
        assert_eq!(!is_offered(&mut ann, "data-s"), expected, "{time:?} {receipt:?}");
        advance_time(&mut ann, 20 * DAY_MS);
        assert_eq!(!is_offered(&mut ann, "data-s"), expected, "{time:?} {receipt:?}");
        assert_eq!(ann.customer().next_due(), None);
    };
    check(Some("3d"), ResponseKind::Seen, true);
    check(Some("3d"), ResponseKind::Clicked, false);
    check(Some("3d"), ResponseKind::Accepted, false);
    check(Some("3d"), ResponseKind::Failed, false);
    check(None, ResponseKind::Seen, false);
}

#[test]
fn journey_waits_for_the_response_window_to_close() {
    let check = |time: &str, silent_after_days: i64| {
        let offer = format!("  - id: data-s\n    answer_within: {time}\n");
        let journey = "journeys:\n  - {id: ask, entry: {on: usage}, steps: [{id: s1, offer: data-s, send: sms, \
             on_ignore: {after: 2d, then: s2}}, {id: s2, exit: silent}]}\n";
        let mut ann = ann_with(playbook_with(&[("  - id: data-s\n", &offer), ("journeys:\n", journey)]));
        ann.event("usage", &[("mb", Value::Int(1))]);
        let due = ann.customer().next_due().expect("the offer wants to be sent");
        let outcome = ann.apply(&Command::Timer(due));
        report(&mut ann, &outcome.effects.dispatches[0], DispatchResult::Sent);
        advance_time(&mut ann, silent_after_days * DAY_MS - 1);
        assert_eq!(crate::journeys::ended(&ann), [], "{time}");
        advance_time(&mut ann, 1);
        assert_eq!(crate::journeys::ended(&ann), [("ask".into(), "silent".into())], "{time}");
    };
    check("5d", 5);
    check("{app: 5d}", 2);
}

#[test]
fn sent_offer_stays_current_during_its_response_window() {
    let check = |time: &str, days: i64| {
        let mut ann = ann_with(with_time(time));
        let message = sent(&mut ann, "sms");
        ann.wait(days * DAY_MS - 1);
        let again = ann.decide_with(DecisionRequest {
            purpose: Some("marketing".into()),
            ..request("app", Direction::Inbound)
        });
        assert_eq!((&again.items[0].offer, again.lineage.is_some()), (&message.offer, true), "{time}");
        ann.wait(1);
        let later = ann.decide_with(DecisionRequest {
            purpose: Some("marketing".into()),
            ..request("app", Direction::Inbound)
        });
        assert!(later.lineage.is_none(), "{time}");
    };
    check("5d", 5);
    check("{app: 5d}", 14);
}

#[test]
fn message_accepts_responses_as_soon_as_it_is_dispatched() {
    let doubtful = || DispatchResult::Doubtful { reason: "500".into() };
    for gateway_result in [None, Some(doubtful())] {
        let mut refusing = ann();
        let message = dispatched(&mut refusing, "sms");
        if let Some(result) = gateway_result.clone() {
            report(&mut refusing, &message, result);
        }
        let no = reply_with_text(&mut refusing, "t1", "no");
        assert_eq!(
            (no.applied, no.contact_id.as_ref()),
            (true, Some(&message.contact_id)),
            "{gateway_result:?}"
        );
        assert!(!is_offered(&mut refusing, "data-s"), "{gateway_result:?}");
    }
}

#[test]
fn response_proves_delivery_regardless_of_the_gateway_result() {
    let refused = || DispatchResult::Refused { reason: "no such device".into() };
    let doubtful = || DispatchResult::Doubtful { reason: "500".into() };
    for result in [DispatchResult::Sent, refused(), doubtful()] {
        let mut ann = ann();
        let message = dispatched(&mut ann, "preferred");
        ann.receipt(&message.contact_id, ResponseKind::Accepted);
        assert_eq!(report(&mut ann, &message, result.clone()), [], "by no other channel: {result:?}");
        advance_time(&mut ann, 2 * DAY_MS);
        ann.receipt(&message.contact_id, ResponseKind::Failed);
        let customer = ann.customer();
        let contact = customer.contacts.get(&message.contact_id).expect("known");
        assert!(contact.holds_slot() && contact.progress().is_accepted(), "{result:?}");
        assert_eq!(customer.contacts.iter().count(), 1, "{result:?}");
        assert_eq!(customer.outbox.unsent(), [], "{result:?}");
    }
}

#[test]
fn unsent_message_accepts_no_response() {
    let mut ann = ann();
    let older = sent(&mut ann, "sms");
    ann.tag("age", Value::Int(12));
    let newer = dispatched(&mut ann, "sms");
    report(&mut ann, &newer, DispatchResult::NotSent { reason: "nobody listens".into(), not_before: None });
    let yes = reply_with_text(&mut ann, "t1", "yes");
    assert_eq!((yes.applied, yes.contact_id), (true, Some(older.contact_id)));
}

#[test]
fn rejection_applies_to_every_offer_that_may_have_arrived_last() {
    let mut ann = ann();
    let older = sent(&mut ann, "sms");
    ann.tag("age", Value::Int(12));
    ann.wait(MINUTE_MS);
    let newer = dispatched(&mut ann, "sms");
    assert!(reply_with_text(&mut ann, "t1", "no").applied);
    ann.tag("age", Value::Int(34));
    assert!(!is_offered(&mut ann, &older.offer) && !is_offered(&mut ann, &newer.offer));
}

#[test]
fn stop_before_the_receipt_ends_the_purpose_of_a_journeys_message() {
    let journey = "journeys:\n  - {id: call, entry: {on: usage}, steps: [{id: s1, then: end, \
         message: {channel: sms, purpose: telesales, content: {text: \"May we call?\"}}}]}\n";
    let mut ann = ann_with(playbook_with(&[("journeys:\n", journey)]));
    ann.consent("telesales", "any", ConsentState::Granted);
    ann.event("usage", &[("mb", Value::Int(1))]);
    let stop = reply_with_text(&mut ann, "t1", "stop");
    assert_eq!(stop.withdrawn, Some(("telesales".into(), "sms".into())));
}

#[test]
fn invalid_response_window_is_rejected_with_a_fix() {
    let check = |time: &str, expected: &str| {
        let offer = format!("  - id: data-s\n    answer_within: {time}\n");
        let text = PLAYBOOK.replace("  - id: data-s\n", &offer);
        let files = [("p.yaml".to_owned(), text)];
        let dictionary = playbook::Dictionary::default();
        let found = compiler::compile::compile(&files, &dictionary).expect_err("refused");
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert!(found.iter().any(|diagnostic| diagnostic.contains(expected)), "{expected}: {found:?}");
    };
    check("91d", "at most 90d");
    check("soon", "is not a duration");
    check("{default: 1d, app: [1h]}", "app of offer data-s is a list");
}
