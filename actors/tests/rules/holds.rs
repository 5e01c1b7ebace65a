//! Holds (sending pauses): messages queue and keep their slots, and on release are cleared again and sent once.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, at, request};
use engine::decision::Decision;
use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::timestamp::HOUR_MS;
use playbook::base::value::Value;
use std::sync::Arc;

fn ann() -> Subject {
    let mut ann = Subject::consenting(with_channels(&[]));
    ann.tag("age", Value::Int(34));
    ann
}

fn hold(subject: &mut Subject, holds: &[(HoldScope, &str)]) {
    let at = subject.now;
    let hold = |(scope, subject): &(HoldScope, &str)| Hold::new(*scope, subject, "ops", "wrong price", at);
    subject.active.holds = Arc::new(Holds::new(holds.iter().map(hold).collect()));
}

fn release(subject: &mut Subject) {
    subject.active.holds = Arc::default();
}

fn deliver(subject: &mut Subject) -> OutboundMessage {
    let outcome = subject.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    outcome.effects.dispatches.into_iter().next().expect("a message")
}

/// The node's last look stopped the attempt.
fn stopped(subject: &mut Subject, message: &OutboundMessage) {
    let contact_id = message.contact_id.clone();
    let attempt = message.attempt;
    let at = subject.now;
    let result = DispatchResult::NotSent { reason: "held".into(), not_before: None };
    subject.apply(&Command::Dispatched(DispatchReport { contact_id, attempt, result, at, returned: None }));
}

fn fire_timer(subject: &mut Subject) -> Outcome {
    let due = subject.customer().next_due().expect("something is due");
    subject.now = subject.now.max(due);
    subject.apply(&Command::Timer(due))
}

fn holds_slot(subject: &Subject, contact_id: &str) -> bool {
    subject.customer().contacts.get(contact_id).expect("a contact").holds_slot()
}

fn codes(decision: &Decision) -> Vec<&str> {
    decision.withheld.iter().map(|withheld| &*withheld.code).collect()
}

#[test]
fn a_held_message_keeps_its_slot_and_leaves_once_it_is_released() {
    let mut ann = ann();
    let message = deliver(&mut ann);
    hold(&mut ann, &[(HoldScope::Channel, "sms")]);
    stopped(&mut ann, &message);
    let held_until = ann.now.plus_ms(2 * HOUR_MS);
    let mut looks = 0;
    while ann.now < held_until {
        assert!(fire_timer(&mut ann).effects.dispatches.is_empty(), "nothing leaves");
        assert!(holds_slot(&ann, &message.contact_id));
        looks += 1;
    }
    assert!(looks < 60, "it looks seldom: {looks}");
    release(&mut ann);
    let [sent] = &fire_timer(&mut ann).effects.dispatches[..] else { panic!("released") };
    assert_eq!(
        (&sent.contact_id, sent.attempt),
        (&message.contact_id, 2),
        "the same key: nobody gets it twice"
    );
}

#[test]
fn changes_during_a_hold_apply_on_release() {
    let mut ann = ann();
    let message = deliver(&mut ann);
    hold(&mut ann, &[(HoldScope::All, "")]);
    stopped(&mut ann, &message);
    fire_timer(&mut ann);
    ann.consent("marketing", "any", ConsentState::Withdrawn);
    release(&mut ann);
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    assert!(!holds_slot(&ann, &message.contact_id));
    assert_eq!(&*ann.customer().outbox.unsent()[0].code, "consent");
}

#[test]
fn a_held_message_is_given_up_when_its_time_is_over() {
    let mut ann = Subject::consenting(with_channels(&[(
        "quiet_hours: [{match: \"c.purpose == 'marketing'\", local: [\"21:00-08:00\"], on_hit: defer}]",
        "",
    )]));
    let message = deliver(&mut ann);
    hold(&mut ann, &[(HoldScope::All, "")]);
    stopped(&mut ann, &message);
    while ann.customer().next_due().is_some() {
        assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    }
    assert_eq!(&*ann.customer().outbox.unsent()[0].code, "expired");
    assert!(!holds_slot(&ann, &message.contact_id));
}

#[test]
fn outbound_decisions_report_holds_and_inbound_ones_are_unaffected() {
    let check = |holds: &[(HoldScope, &str)],
                 channel: &str,
                 direction,
                 expected_first: Option<&str>,
                 held: bool| {
        let mut ann = ann();
        hold(&mut ann, holds);
        let decision_request =
            DecisionRequest { purpose: Some("marketing".into()), ..request(channel, direction) };
        let decision = ann.decide_with(decision_request);
        let first = decision.items.first().map(|item| &*item.offer);
        assert_eq!(first, expected_first, "{holds:?} {channel}");
        assert_eq!(codes(&decision).contains(&"held"), held, "{holds:?} {channel}: {:?}", codes(&decision));
        assert_eq!(decision.holds.iter().any(|hold| &*hold.reason == "wrong price"), held);
        let explained =
            ann.logged[0].explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("read");
        assert!(explained.replay_matches, "replayed when it is released long since");
        let held_candidates = explained.offer_results.iter().filter(|candidate| candidate.code == "held");
        assert!(held_candidates.clone().all(|candidate| {
            candidate.actual.as_ref().is_some_and(|text| text.contains("by ops: wrong price"))
        }));
        assert_eq!(held_candidates.count() > 0, held);
    };
    let out = Direction::Outbound;
    let inbound = Direction::Inbound;
    check(&[], "sms", out, Some("data-s"), false);
    check(&[(HoldScope::All, "")], "sms", out, None, true);
    check(&[(HoldScope::Channel, "sms")], "sms", out, None, true);
    check(&[(HoldScope::Channel, "email")], "sms", out, Some("data-s"), false);
    check(&[(HoldScope::Offer, "data-s")], "sms", out, Some("coupon"), true);
    check(&[(HoldScope::Offer, "data-s"), (HoldScope::Channel, "sms")], "sms", out, None, true);
    check(&[(HoldScope::All, "")], "app", inbound, Some("data-s"), false);
}

#[test]
fn offers_of_a_campaign_are_held_and_no_others() {
    let entry = "family_max: 3\ncalendar: [{id: fair, from: 2027-11-01, to: 2027-11-10}]";
    let playbook = with_channels(&[
        ("family_max: 3", entry),
        ("  - id: data-xl\n", "  - id: data-xl\n    campaign: fair\n"),
    ]);
    let mut ann = Subject::consenting(playbook);
    ann.tag("age", Value::Int(34));
    hold(&mut ann, &[(HoldScope::Campaign, "fair")]);
    let decision = ann.decide_with(to_deliver("sms"));
    assert_eq!((&*decision.items[0].offer, decision.holds.len()), ("data-s", 1));
}

#[test]
fn a_preferred_channel_that_is_held_leaves_it_to_the_next() {
    let mut ann = ann();
    hold(&mut ann, &[(HoldScope::Channel, "push")]);
    let outcome = ann.apply(&Command::Decide(Box::new(to_deliver("preferred"))));
    assert_eq!(&*outcome.effects.dispatches[0].channel, "sms");
}

#[test]
fn deferred_message_keeps_waiting_during_a_hold() {
    let mut ann = ann();
    ann.now = at("2026-11-10T22:00:00Z");
    ann.apply(&Command::Decide(Box::new(to_deliver("sms"))));
    hold(&mut ann, &[(HoldScope::Channel, "sms")]);
    let morning = fire_timer(&mut ann);
    assert!(morning.effects.dispatches.is_empty() && morning.effects.decisions.is_empty(), "{morning:?}");
    assert_eq!(ann.customer().contacts.iter().count(), 0);
    release(&mut ann);
    assert_eq!(fire_timer(&mut ann).effects.dispatches.len(), 1);
}

#[test]
fn a_journeys_message_takes_its_slot_and_waits_until_it_is_released() {
    let mut ann = ann();
    hold(&mut ann, &[(HoldScope::Journey, "welcome")]);
    let message = MessageToSend {
        key: "welcome\n1".into(),
        channel: Some("sms".into()),
        purpose: "service".into(),
        subject: "welcome".into(),
        content: Value::Text("Hello".into()),
        origin: None,
    };
    let sent = ann.send(&message).expect("it waits");
    assert!(sent.effects.dispatches.is_empty() && sent.effects.contacts[0].holds_slot());
    assert!(fire_timer(&mut ann).effects.dispatches.is_empty());
    release(&mut ann);
    assert_eq!(fire_timer(&mut ann).effects.dispatches.len(), 1);
}

#[test]
fn clearance_reports_a_hold_to_external_senders() {
    let mut ann = ann();
    let mut decision_request = request("sms", Direction::Outbound);
    decision_request.purpose = Some("marketing".into());
    let contact = ann.decide_with(decision_request).items[0].contact_id.clone().expect("reserved");
    hold(&mut ann, &[(HoldScope::Offer, "data-s")]);
    let objections = crate::clearance::objections(&mut ann, &contact);
    assert_eq!((objections[0].code, objections.len()), ("held", 1));
    release(&mut ann);
    assert_eq!(crate::clearance::objections(&mut ann, &contact), []);
}

#[test]
fn an_abandoned_message_is_not_resent_during_a_hold() {
    let mut ann = ann();
    let message = deliver(&mut ann);
    let contact_id = message.contact_id.clone();
    let attempt = message.attempt;
    let at = ann.now;
    let result = DispatchResult::Refused { reason: "no such number".into() };
    ann.apply(&Command::Dispatched(DispatchReport {
        contact_id: contact_id.clone(),
        attempt,
        result,
        at,
        returned: None,
    }));
    hold(&mut ann, &[(HoldScope::Channel, "sms")]);
    let refused = ann.apply(&Command::SendAgain(contact_id.clone()));
    assert!(matches!(refused.reply, Reply::Refused(refusal) if refusal.code == "held"));
    release(&mut ann);
    assert_eq!(ann.apply(&Command::SendAgain(contact_id)).effects.dispatches.len(), 1, "it is still there");
}
