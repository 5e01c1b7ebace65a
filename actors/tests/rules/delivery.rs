//! Delivery from decision through outbox, clearance and dispatch to receipts.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, at, map, playbook_with, request, response};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::DispatchResult;
use engine::sending::send_and_retry::MessageToSend;
use engine::state::fact::FactKind;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use std::sync::Arc;

pub const CHANNELS: &str = "channels: {sms: {kind: webhook, url: \"http://gateway/sms\", timeout: 5s, retry_first: 30s, \
     retry_most: 15m, question_gap: 0s}, email: {kind: file, path: mail, question_gap: 0s}, \
     push: {kind: webhook, url: \"http://gateway/push\", question_gap: 0s}, \
     app: {kind: inbound}, web: {kind: inbound}, desk: {kind: inbound}}\n\
     preferred_channel: {order: [push, sms]}\nholdouts: []\n\
     journeys:\n  \
       - {id: welcome, entry: {on: usage, when: \"false\"}, steps: [{id: out, exit: done}]}\n  \
       - {id: notice, entry: {on: usage, when: \"false\"}, steps: [{id: out, exit: done}]}";

pub fn with_channels(changes: &[(&str, &str)]) -> Arc<Playbook> {
    let mut changes = changes.to_vec();
    changes.push(("holdouts: []", CHANNELS));
    playbook_with(&changes)
}

fn ann_with(changes: &[(&str, &str)]) -> Subject {
    let mut ann = Subject::consenting(with_channels(changes));
    ann.tag("age", Value::Int(34));
    ann
}

fn ann() -> Subject {
    ann_with(&[])
}

pub fn to_deliver(channel: &str) -> DecisionRequest {
    DecisionRequest {
        delivery: Delivery::Outbox,
        purpose: Some("marketing".into()),
        ..request(channel, Direction::Outbound)
    }
}

fn deliver(subject: &mut Subject, channel: &str) -> Outcome {
    subject.apply(&Command::Decide(Box::new(to_deliver(channel))))
}

fn sent_out(outcome: &Outcome) -> &OutboundMessage {
    let [dispatch] = &outcome.effects.dispatches[..] else { panic!("{:?}", outcome.effects.dispatches) };
    dispatch
}

fn report(subject: &mut Subject, dispatch: &OutboundMessage, result: DispatchResult) -> Outcome {
    subject.report_result(dispatch, result)
}

fn not_sent() -> DispatchResult {
    DispatchResult::NotSent { reason: "connection refused".into(), not_before: None }
}

/// Advances to the customer's next timer and fires it.
fn fire_timer(subject: &mut Subject) -> Outcome {
    let due = subject.customer().next_due().expect("something is due");
    subject.now = subject.now.max(due);
    subject.apply(&Command::Timer(due))
}

fn state(subject: &Subject, contact_id: &str) -> (&'static str, bool) {
    let customer = subject.customer();
    let contact = customer.contacts.get(contact_id).expect("a contact");
    (contact.state(subject.now).as_str(), contact.holds_slot())
}

/// Why each message was given up, and whether it may have been sent.
fn unsent(subject: &Subject) -> Vec<(String, bool)> {
    subject
        .customer()
        .outbox
        .unsent()
        .iter()
        .map(|unsent| (unsent.code.to_string(), unsent.doubtful))
        .collect()
}

#[test]
fn a_delivered_decision_is_dispatched_in_the_same_turn_and_reported_once() {
    let mut ann = ann();
    let outcome = deliver(&mut ann, "sms");
    let Reply::Decision(decision) = &outcome.reply else { panic!("{outcome:?}") };
    let dispatch = sent_out(&outcome);
    assert_eq!(decision.items[0].contact_id.as_deref(), Some(&*dispatch.contact_id));
    assert_eq!((&*dispatch.channel, dispatch.attempt), ("sms", 1));
    let sent = report(&mut ann, dispatch, DispatchResult::Sent);
    assert_eq!(sent.reply, Reply::Dispatched { recorded: true });
    assert_eq!(state(&ann, &dispatch.contact_id), ("sent", true));
    assert_eq!(ann.customer().next_due(), None);
    let again = report(&mut ann, dispatch, DispatchResult::Sent);
    assert_eq!((again.reply, again.effects.changed), (Reply::Dispatched { recorded: false }, false));
}

#[test]
fn repeated_request_is_sent_once() {
    let mut ann = ann();
    let ask =
        Command::Decide(Box::new(DecisionRequest { request_id: Some("r-1".into()), ..to_deliver("sms") }));
    assert_eq!(ann.apply(&ask).effects.dispatches.len(), 1);
    assert_eq!(ann.apply(&ask).effects.dispatches.len(), 0);
}

#[test]
fn an_unanswered_attempt_is_retried_under_the_same_key_with_backoff() {
    let mut ann = ann();
    let first = sent_out(&deliver(&mut ann, "sms")).clone();
    let mut last_at = ann.now;
    let mut waits = Vec::new();
    for attempt in 2..9 {
        let outcome = fire_timer(&mut ann);
        let again = sent_out(&outcome);
        assert_eq!((&again.contact_id, again.attempt), (&first.contact_id, attempt));
        waits.push(ann.now.since_ms(last_at));
        last_at = ann.now;
    }
    assert!(waits.is_sorted(), "{waits:?}");
    assert!(waits[0] >= 30_000 && waits[6] <= 15 * 60_000 * 5 / 4, "{waits:?}");
    assert_eq!(ann.customer().contacts.iter().count(), 1, "counted once");
}

#[test]
fn unsent_message_frees_its_slot_and_a_doubtful_one_does_not() {
    let check = |hears: Option<DispatchResult>, expected_code: &str, doubtful: bool| {
        let mut ann = ann();
        let dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
        if let Some(result) = hears {
            report(&mut ann, &dispatch, result);
        }
        ann.consent("marketing", "any", ConsentState::Withdrawn);
        if ann.customer().next_due().is_some() {
            assert!(fire_timer(&mut ann).effects.dispatches.is_empty(), "nothing leaves without consent");
        }
        assert_eq!(unsent(&ann), [(expected_code.to_owned(), doubtful)]);
        assert_eq!(state(&ann, &dispatch.contact_id).1, doubtful, "{expected_code}");
        assert_eq!(ann.customer().next_due(), None);
    };
    check(Some(not_sent()), "consent", false);
    check(None, "consent", true);
    check(Some(DispatchResult::Doubtful { reason: "reset".into() }), "consent", true);
    check(Some(DispatchResult::Refused { reason: "no such number".into() }), "failed", false);
}

#[test]
fn a_gateway_that_is_down_for_an_hour_loses_nothing() {
    let mut ann = ann();
    let mut dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    let back_at = ann.now.plus_ms(HOUR_MS);
    while ann.now < back_at {
        report(&mut ann, &dispatch, not_sent());
        dispatch = sent_out(&fire_timer(&mut ann)).clone();
    }
    report(&mut ann, &dispatch, DispatchResult::Sent);
    assert_eq!(state(&ann, &dispatch.contact_id), ("sent", true));
    assert_eq!(unsent(&ann), []);
}

#[test]
fn expired_message_is_abandoned_with_a_reason() {
    let mut ann = ann_with(&[(
        "quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}]",
        "",
    )]);
    let mut dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    loop {
        report(&mut ann, &dispatch, not_sent());
        let outcome = fire_timer(&mut ann);
        match outcome.effects.dispatches.into_iter().next() {
            Some(next) => dispatch = next,
            None => break,
        }
    }
    assert_eq!(unsent(&ann), [("expired".to_owned(), false)]);
    assert!(ann.customer().outbox.unsent()[0].detail.contains("connection refused"));
    assert_eq!(state(&ann, &dispatch.contact_id), ("expired", false));
}

#[test]
fn gateway_retry_after_is_honoured() {
    let mut ann = ann();
    let dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    let not_before = ann.now.plus_ms(HOUR_MS);
    report(
        &mut ann,
        &dispatch,
        DispatchResult::NotSent { reason: "busy".into(), not_before: Some(not_before) },
    );
    assert_eq!(ann.customer().next_due(), Some(not_before));
}

#[test]
fn receipt_before_the_adapter_result_ends_the_attempts() {
    let mut ann = ann();
    let dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    ann.receipt(&dispatch.contact_id, ResponseKind::Delivered);
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert_eq!(ann.customer().next_due(), None);
    assert_eq!(unsent(&ann), []);
}

#[test]
fn an_offer_refused_meanwhile_is_not_sent() {
    let mut ann = ann();
    let outcome = deliver(&mut ann, "sms");
    let dispatch = sent_out(&outcome).clone();
    report(&mut ann, &dispatch, not_sent());
    let Reply::Decision(decision) = &outcome.reply else { panic!() };
    let shown = ann.decide("app", Direction::Inbound);
    assert_eq!(shown.items[0].offer, decision.items[0].offer);
    ann.respond(Response {
        decision_id: Some(shown.decision_id),
        offer: Some(shown.items[0].offer.to_string()),
        ..response(ResponseKind::Rejected)
    });
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert_eq!(unsent(&ann), [("refused".to_owned(), false)]);
}

#[test]
fn a_deferred_contact_is_decided_again_on_waking() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    let outcome = deliver(&mut ann, "sms");
    assert!(outcome.effects.dispatches.is_empty());
    assert_eq!(ann.customer().contacts.iter().count(), 0, "a deferred contact holds no slot");
    assert_eq!(ann.customer().next_due(), Some(at("2026-11-11T07:00:00Z")));
    // The night has changed what fits.
    ann.tag("age", Value::Int(12));
    let woken = fire_timer(&mut ann);
    let decision = woken.effects.decisions[0].decision.clone();
    assert_eq!(&*decision.items[0].offer, "coupon");
    assert_eq!(sent_out(&woken).contact_id, decision.items[0].contact_id.clone().unwrap());
    let logged = woken.effects.decisions[0].clone();
    let explained =
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
    assert!(explained.replay_matches, "a decision taken on waking replays");
}

#[test]
fn a_deferred_contact_is_not_sent_without_consent_in_the_morning() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    deliver(&mut ann, "sms");
    ann.consent("marketing", "any", ConsentState::Withdrawn);
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert_eq!(ann.customer().next_due(), None);
}

#[test]
fn quiet_hours_before_sending_free_the_slot_and_defer_the_decision() {
    let mut ann = ann();
    ann.now = at("2026-11-10T19:59:00Z");
    let dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    let not_before = Some(ann.now.plus_ms(HOUR_MS));
    report(&mut ann, &dispatch, DispatchResult::NotSent { reason: "busy".into(), not_before });
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert_eq!(state(&ann, &dispatch.contact_id), ("cancelled", false));
    let morning = fire_timer(&mut ann);
    assert_eq!(ann.now, at("2026-11-11T07:00:00Z"));
    assert_ne!(sent_out(&morning).contact_id, dispatch.contact_id);
}

#[test]
fn doubtful_message_waits_out_quiet_hours_under_the_same_key() {
    let mut ann = ann();
    ann.now = at("2026-11-10T19:59:50Z");
    let dispatch = sent_out(&deliver(&mut ann, "sms")).clone();
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    let morning = fire_timer(&mut ann);
    assert_eq!(ann.now, at("2026-11-11T07:00:00Z"));
    assert_eq!(sent_out(&morning).contact_id, dispatch.contact_id);
}

#[test]
fn deferred_contact_expires_during_long_quiet_hours() {
    let mut ann = ann_with(&[("on_hit: defer}", "on_hit: defer, expire: 2h}")]);
    ann.now = at("2026-11-10T22:00:00Z");
    deliver(&mut ann, "sms");
    assert_eq!(ann.customer().next_due(), None);
    assert_eq!(unsent(&ann), [("expired".to_owned(), false)]);
}

#[test]
fn quiet_hours_of_one_channel_switch_to_the_next_permitted_one() {
    let ann = |quiet: &str| {
        ann_with(&[("{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}", quiet)])
    };
    let check = |quiet: &str, channel: &str, expected: Option<&str>| {
        let mut ann = ann(quiet);
        ann.now = at("2026-11-10T22:00:00Z");
        let outcome = deliver(&mut ann, channel);
        let by = outcome.effects.dispatches.first().map(|dispatch| dispatch.channel.to_string());
        assert_eq!(by.as_deref(), expected, "{quiet} {channel}");
    };
    let sms = "{match: \"c.channel == 'sms'\", local: [\"21:00-08:00\"], on_hit: switch_channel}";
    check(sms, "sms", Some("push"));
    check(sms, "email", Some("email"));
    check("{match: \"c.channel == 'sms'\", local: [\"21:00-08:00\"], on_hit: drop}", "sms", None);
    let all = "{match: \"true\", local: [\"21:00-08:00\"], on_hit: switch_channel}";
    check(all, "sms", None);
}

#[test]
fn the_preferred_channel_is_the_customers_own_choice_then_the_playbooks_order() {
    let changes = [
        ("  - {id: zone, type: string}", "  - {id: zone, type: string}\n  - {id: reach, type: string}"),
        ("preferred_channel: {", "preferred_channel: {tag: reach, "),
    ];
    let text = crate::fixture::PLAYBOOK.replace("holdouts: []", CHANNELS);
    let text = changes.iter().fold(text, |text, (from, to)| text.replace(from, to));
    let check = |reach: Option<&str>, no_consent: &[&str], expected: Option<&str>| {
        let mut ann = Subject::consenting(crate::fixture::playbook_of(&text));
        if let Some(reach) = reach {
            ann.tag("reach", Value::Text(reach.into()));
        }
        for channel in no_consent {
            ann.consent("marketing", channel, ConsentState::Withdrawn);
        }
        let outcome = deliver(&mut ann, "preferred");
        let by = outcome.effects.dispatches.first().map(|dispatch| dispatch.channel.to_string());
        assert_eq!(by.as_deref(), expected, "{reach:?} {no_consent:?}");
    };
    check(None, &[], Some("push"));
    check(Some("email"), &[], Some("email"));
    check(Some("email"), &["email"], Some("push"));
    check(Some("email"), &["email", "push"], Some("sms"));
    check(Some("app"), &[], Some("push"));
    check(Some("pigeon"), &[], Some("push"));
    check(None, &["push", "sms"], None);
}

#[test]
fn failure_in_the_preferred_channel_falls_back_and_counts_once() {
    let refused = || DispatchResult::Refused { reason: "no such device".into() };
    let check = |channel: &str, withdrawn: &[&str], expected: &[&str]| {
        let mut ann = ann();
        let mut left = deliver(&mut ann, channel);
        for withdrawn in withdrawn {
            ann.consent("marketing", withdrawn, ConsentState::Withdrawn);
        }
        let mut ways = Vec::new();
        while let Some(dispatch) = left.effects.dispatches.first().cloned() {
            ways.push(dispatch.channel.to_string());
            let customer = ann.customer();
            assert_eq!(customer.contacts.iter().filter(|contact| contact.holds_slot()).count(), 1);
            left = report(&mut ann, &dispatch, refused());
        }
        assert_eq!(ways, expected, "{channel} {withdrawn:?}");
        assert_eq!(unsent(&ann), [("failed".to_owned(), false)], "given up once, at the end");
        assert_eq!(ann.customer().contacts.iter().filter(|contact| contact.holds_slot()).count(), 0);
    };
    check("preferred", &[], &["push", "sms"]);
    check("preferred", &["sms"], &["push"]);
    check("push", &[], &["push"]);

    let mut ann = ann();
    let first = sent_out(&deliver(&mut ann, "preferred")).clone();
    report(&mut ann, &first, DispatchResult::Doubtful { reason: "reset".into() });
    while ann.customer().next_due().is_some() {
        let again = fire_timer(&mut ann);
        assert!(
            again.effects.dispatches.iter().all(|dispatch| dispatch.channel == first.channel),
            "it may have been sent"
        );
    }
}

#[test]
fn a_message_that_its_channel_refuses_goes_by_the_next() {
    let mut ann = ann();
    let message = MessageToSend {
        key: "k".into(),
        channel: None,
        purpose: "marketing".into(),
        subject: "welcome".into(),
        content: Value::Text("hello".into()),
        origin: None,
    };
    let push = sent_out(&ann.send(&message).expect("sent")).clone();
    let failed = report(&mut ann, &push, DispatchResult::Refused { reason: "no such device".into() });
    let sms = sent_out(&failed).clone();
    assert_eq!((&*push.channel, &*sms.channel, &sms.content), ("push", "sms", &push.content));
    let failed = report(&mut ann, &sms, DispatchResult::Refused { reason: "no such number".into() });
    assert!(failed.effects.dispatches.is_empty());
    assert_eq!(unsent(&ann), [("failed".to_owned(), false)]);
}

#[test]
fn undeliverable_request_is_rejected_by_name() {
    let check = |request: DecisionRequest, expected: &str| {
        let mut ann = ann();
        match ann.apply(&Command::Decide(Box::new(request))).reply {
            Reply::Refused(refusal) => assert_eq!(refusal.code, expected),
            other => panic!("{other:?}"),
        }
    };
    check(to_deliver("app"), "no_adapter");
    check(to_deliver("pigeon"), "no_adapter");
    check(DecisionRequest { direction: Direction::Inbound, ..to_deliver("sms") }, "not_outbound");
    check(request("preferred", Direction::Inbound), "not_outbound");
    let mut ann = Subject::consenting(playbook_with(&[]));
    let reply = ann.apply(&Command::Decide(Box::new(to_deliver("preferred")))).reply;
    assert!(matches!(reply, Reply::Refused(refusal) if refusal.code == "no_preferred_channel"));
}

#[test]
fn a_message_of_a_journey_is_a_contact_like_any_other() {
    let mut ann = ann();
    let send = |ann: &mut Subject, key: &str, purpose: &str| {
        let message = MessageToSend {
            key: key.into(),
            channel: None,
            purpose: purpose.into(),
            subject: "welcome".into(),
            content: map(&[("text", Value::Text("hello".into()))]),
            origin: None,
        };
        ann.send(&message)
    };
    let outcome = send(&mut ann, "j1/s1", "marketing").expect("nothing speaks against it");
    let dispatch = sent_out(&outcome).clone();
    assert_eq!((&*dispatch.channel, &*dispatch.offer), ("push", "welcome"));
    assert!(
        send(&mut ann, "j1/s1", "marketing").expect("known").effects.dispatches.is_empty(),
        "one key, one message"
    );
    report(&mut ann, &dispatch, DispatchResult::Sent);
    for step in 2..=4 {
        send(&mut ann, &format!("j1/s{step}"), "marketing").expect("room in the cap");
    }
    let against = send(&mut ann, "j1/s5", "marketing").expect_err("the cap is full");
    assert_eq!(against.code, "cap");
    assert!(send(&mut ann, "j1/s6", "service").is_ok(), "service messages are not about that cap");
    ann.consent("marketing", "any", ConsentState::Withdrawn);
    ann.now = at("2026-12-10T12:00:00Z");
    assert_eq!(send(&mut ann, "j1/s7", "marketing").expect_err("no consent").code, "consent");
}

#[test]
fn a_message_in_quiet_hours_leaves_when_they_end() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    let message = MessageToSend {
        key: "k".into(),
        channel: Some("sms".into()),
        purpose: "marketing".into(),
        subject: "welcome".into(),
        content: Value::Null,
        origin: None,
    };
    assert!(ann.send(&message).expect("deferred").effects.dispatches.is_empty());
    let outcome = fire_timer(&mut ann);
    assert_eq!((ann.now, sent_out(&outcome).attempt), (at("2026-11-11T07:00:00Z"), 1));
}

#[test]
fn a_text_for_an_smsc_expires_when_the_next_quiet_hours_begin() {
    let smpp = CHANNELS.replace(
        "kind: webhook, url: \"http://gateway/sms\"",
        "kind: smpp, host: smsc, system_id: a, sender: B",
    );
    let mut ann = Subject::consenting(playbook_with(&[("holdouts: []", &smpp)]));
    ann.tag("age", Value::Int(34));
    ann.now = at("2026-11-10T15:00:00Z");
    assert_eq!(sent_out(&deliver(&mut ann, "sms")).expires_at, at("2026-11-10T20:00:00Z"));
}

/// The codes of a turn's `delivery` facts, with a minus for a retraction.
fn counted(outcome: &Outcome) -> Vec<String> {
    let bodies =
        outcome.effects.facts.iter().filter(|fact| fact.kind == FactKind::Delivery).map(|fact| &fact.body);
    let sign = |is_retracted| if is_retracted { "-" } else { "" };
    bodies
        .filter_map(|body| Some(format!("{}{}", sign(body.flag("retracted")), body.text("code")?)))
        .collect()
}

#[test]
fn a_late_result_corrects_the_count_of_a_doubtful_message() {
    for (receipt, expected) in [
        (None, &["-doubtful"][..]),
        (Some(ResponseKind::Delivered), &["-doubtful"][..]),
        (Some(ResponseKind::Failed), &["-doubtful", "failed"][..]),
    ] {
        let mut ann = ann();
        let message = sent_out(&deliver(&mut ann, "sms")).clone();
        ann.wait(25 * HOUR_MS);
        assert_eq!(counted(&fire_timer(&mut ann)), ["doubtful"]);
        let receive = |ann: &mut Subject| match receipt {
            Some(kind) => {
                ann.apply(&Command::Respond(Response::to_contact(&message.contact_id, kind, ann.now)))
            }
            None => report(ann, &message, DispatchResult::Sent),
        };
        assert_eq!(counted(&receive(&mut ann)), expected, "{receipt:?}");
        assert_eq!(counted(&receive(&mut ann)), [""; 0], "{receipt:?} again");
        assert_eq!(unsent(&ann).len(), expected.len() - 1);
    }
}

#[test]
fn a_message_reported_as_failed_while_it_is_queued_is_counted_as_not_sent() {
    let mut ann = ann();
    let message = sent_out(&deliver(&mut ann, "sms")).clone();
    ann.receipt(&message.contact_id, ResponseKind::Failed);
    assert_eq!(counted(&fire_timer(&mut ann)), ["failed"]);
    assert_eq!(unsent(&ann), [("failed".to_owned(), false)]);
}

#[test]
fn an_offer_step_counts_as_withheld_once_and_only_until_it_sends() {
    let journey = "{id: sell, entry: {on: usage}, steps: [{id: ask, offer: coupon, send: sms, on_ignore: {after: 9d, then: end}}]}";
    let mut ann = Subject::new(playbook_with(&[("holdouts: []", &format!("{CHANNELS}\n  - {journey}"))]));
    ann.event("usage", &[("mb", Value::Int(1))]);
    assert_eq!(counted(&fire_timer(&mut ann)), ["consent"]);
    assert_eq!(counted(&fire_timer(&mut ann)), [""; 0]);
    assert_eq!(unsent(&ann), [("consent".to_owned(), false)]);
    ann.consent_all();
    let sent = fire_timer(&mut ann);
    assert_eq!((counted(&sent), &*sent_out(&sent).offer), (vec!["-consent".to_owned()], "coupon"));
    assert_eq!(unsent(&ann), []);
}

#[test]
fn a_receipt_ends_the_wait_of_a_message_whose_response_was_lost() {
    let mut ann = ann();
    let message = sent_out(&deliver(&mut ann, "sms")).clone();
    report(&mut ann, &message, DispatchResult::Doubtful { reason: "502".into() });
    let waiting = |ann: &Subject| ann.customer().pending_dispatches(&ann.active.playbook, ann.now).len();
    assert_eq!(waiting(&ann), 1);
    ann.receipt(&message.contact_id, ResponseKind::Delivered);
    assert_eq!(waiting(&ann), 0);
}

#[test]
fn a_journeys_queued_offer_is_not_replaced_by_a_better_one() {
    let journey = "{id: sell, entry: {on: usage}, steps: [{id: ask, offer: coupon, send: sms, on_ignore: {after: 9d, then: end}}]}";
    let sections = format!("{CHANNELS}\n  - {journey}");
    let mut ann = Subject::consenting(playbook_with(&[("holdouts: []", &sections)]));
    ann.event("usage", &[("mb", Value::Int(1))]);
    let first = sent_out(&fire_timer(&mut ann)).clone();
    report(&mut ann, &first, not_sent());
    ann.tag("age", Value::Int(34));
    ann.active =
        PlaybookState::new(playbook_with(&[("holdouts: []", &sections), ("\"60\"", "\"6000\"")]), ann.now);
    let second = sent_out(&fire_timer(&mut ann)).clone();
    assert_ne!(first.contact_id, second.contact_id, "it is decided again");
    assert_eq!([&*first.offer, &*second.offer], ["coupon"; 2]);
}

#[test]
fn a_decision_is_marked_as_repeated_only_if_it_replaces_a_message_with_its_offer() {
    let is_repeated = |outcome: &Outcome| {
        let decision =
            outcome.effects.facts.iter().find(|fact| fact.kind == FactKind::Decision).expect("a decision");
        decision.body.text("state").is_some_and(|state| **state == *"repeated")
    };
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    assert!(!is_repeated(&deliver(&mut ann, "sms")));
    let mut outcome = fire_timer(&mut ann);
    assert!(!is_repeated(&outcome), "quiet hours withheld the offer");
    for (coupon_value, expected) in [(4, true), (3, true), (5_000, false), (6_000, true)] {
        report(&mut ann, sent_out(&outcome), not_sent());
        let changed = with_channels(&[("clv: \"5\"", &format!("clv: \"{coupon_value}\""))]);
        ann.active = PlaybookState::new(changed, ann.now);
        outcome = fire_timer(&mut ann);
        assert_eq!(is_repeated(&outcome), expected, "{coupon_value}");
    }
}
