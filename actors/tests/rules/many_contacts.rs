//! Customers with many contacts: decision rows do not grow, no needed contact is dropped, and their number is bounded.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, at, playbook_of};
use engine::decision::Decision;
use engine::policy::external_contact::ExternalContact;
use engine::state::dedupe::IdHash;
use engine::state::policy::contact_history::{Contact, ContactSubject, Reservation};
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use playbook::Playbook;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use std::sync::Arc;

/// Room for 30 contacts, 13 of which the next decision may need.
const FEW: usize = 30;

fn playbook() -> Arc<Playbook> {
    playbook_of(
        "tags: [{id: a, type: number}]
caps:
  - {id: quarter, match: \"c.purpose == 'marketing'\", limit: 90000, window: {calendar: quarter}}
  - {id: shown, match: \"c.family == 'news'\", limit: 90, window: {rolling: 7d}, counts: shown}
suppress: [{on: rejected, scope: offer, then: forever}]
explore: {start: 0, steady: 0, ramp: 60d}
offers:
  - {id: help, purpose: service, value: {clv: 5}}
  - {id: news, purpose: service, value: {clv: 4}}
  - {id: plan, value: {clv: 3}}
  - {id: more, value: {clv: 9}, follows: [plan]}
",
    )
}

/// Lets a customer have had so many contacts with an offer, one after the other, the last one just now.
pub fn contacted(subject: &mut Subject, count: u64, offer: &str, apart_ms: i64) {
    let mut customer = subject.customer();
    for number in 0..count {
        let at = subject.now.plus_ms((number as i64 - count as i64) * apart_ms);
        let reservation = Reservation {
            id: format!("c-{number:016x}"),
            decision_id: format!("d-{number:032x}"),
            channel: "sms".into(),
            line: None,
            provider: None,
            direction: Direction::Outbound,
            at,
            expires_at: at.plus_ms(DAY_MS),
            matched_caps: vec![],
            units: vec![],
            response_window_ms: None,
        };
        let subject = ContactSubject {
            offer: offer.into(),
            family: offer.into(),
            group: offer.into(),
            owner: "own".into(),
            kind: "offer".into(),
            purpose: "marketing".into(),
        };
        let mut contact = Contact::reserve(reservation, subject);
        contact.record(if number % 3 == 0 { ResponseKind::Accepted } else { ResponseKind::Sent }, at);
        customer.contacts.add(contact);
    }
    subject.snapshot = customer.encode();
}

fn view(subject: &mut Subject) -> CustomerView {
    match subject.apply(&Command::View).reply {
        Reply::View(view) => *view,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_row_of_a_decision_is_as_large_with_thousands_of_contacts_as_with_few() {
    let row = |contacts: u64| {
        let mut ann = Subject::consenting(playbook());
        contacted(&mut ann, contacts, "plan", MINUTE_MS);
        let decision = ann.decide("sms", Direction::Outbound);
        assert_eq!(&*decision.items[0].offer, "more", "a plan was accepted");
        assert_eq!(view(&mut ann).caps[0].used, contacts as u32 + 1);
        let logged = ann.logged.last().expect("a decision");
        let explanation =
            logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
        assert!(explanation.replay_matches);
        let caps = &explanation
            .offer_results
            .iter()
            .find(|candidate| &*candidate.offer == "plan")
            .expect("its fate")
            .caps;
        assert_eq!(caps[0].used, contacts as u32);
        logged.encode().len()
    };
    let few = row(3);
    let many = row(3_000);
    assert!(many <= few, "{many} bytes instead of {few}");
}

#[test]
fn recent_ids_and_the_outbox_are_not_logged_with_a_decision() {
    let row = |events: usize| {
        let mut ann = Subject::consenting(playbook());
        let mut customer = ann.customer();
        for event in 0..events {
            let event_hash = IdHash::event("crm", &event.to_string());
            customer.recent.record_event(event_hash, ann.now);
        }
        ann.snapshot = customer.encode();
        ann.decide("app", Direction::Inbound);
        ann.logged[0].encode().len()
    };
    assert_eq!(row(4_000), row(0));
}

/// Contacts the customer until no more fits.
fn fill(ann: &mut Subject) -> Decision {
    for _ in 0..FEW {
        let decision = ann.decide("sms", Direction::Outbound);
        if decision.items.is_empty() {
            return decision;
        }
        ann.wait(HOUR_MS);
    }
    panic!("there is no end");
}

#[test]
fn full_history_rejects_contacts_until_an_old_one_can_be_dropped() {
    let mut ann = Subject::consenting(playbook());
    ann.active.contacts_max = FEW;
    let refused = fill(&mut ann);
    let withheld = refused.withheld.iter().find(|withheld| &*withheld.code == "contacts_full");
    assert_eq!(withheld.map(|withheld| withheld.offers), Some(3), "{refused:?}");
    let logged = ann.logged.last().expect("a decision").clone();
    let explanation =
        logged.explain_exactly(&ann.id, &ann.active.playbook, &ann.active.priors).expect("readable");
    assert!(explanation.replay_matches);
    assert!(
        explanation.offer_results.iter().any(|candidate| candidate.code == "contacts_full"),
        "{:?}",
        explanation.offer_results
    );

    let contacts = view(&mut ann).contacts;
    assert_eq!(contacts.len(), FEW - 13 + 1, "none was dropped");
    let inbound = ann.decide("app", Direction::Inbound);
    let shown: Vec<&str> = inbound.items.iter().map(|item| &*item.offer).collect();
    assert_eq!(shown, ["help", "plan"], "what takes no contact is shown");

    assert!(
        ann.receipt(&contacts[0].contact_id, ResponseKind::Rejected).applied,
        "the first is answered yet"
    );
    ann.wait(34 * DAY_MS);
    assert!(ann.decide("sms", Direction::Outbound).items.is_empty(), "an answer may come yet");
    ann.wait(3 * DAY_MS);
    let again = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*again.items[0].offer, "news", "help was refused for ever");
    assert_eq!(view(&mut ann).contacts.len(), 1);
}

#[test]
fn contacts_that_a_cap_counts_stay_however_many_there_are() {
    let mut ann = Subject::consenting(playbook());
    ann.active.contacts_max = FEW;
    ann.now = at("2026-10-01T12:00:00Z");
    let tell = |ann: &mut Subject, number: usize| {
        let contact = ExternalContact {
            source: "mailer".into(),
            id: number.to_string(),
            campaign: "autumn".into(),
            channel: "email".into(),
            purpose: "marketing".into(),
            at: ann.now,
            line: None,
        };
        ann.apply(&Command::RecordExternalContact(Box::new(contact))).reply
    };
    for number in 0..2 * FEW {
        assert!(matches!(tell(&mut ann, number), Reply::ContactRecorded { applied: true, .. }), "{number}");
    }
    let Reply::Refused(refusal) = tell(&mut ann, 2 * FEW) else { panic!("refused") };
    assert_eq!(refusal.code, "too_many_contacts");
    assert_eq!(view(&mut ann).caps[0].used as usize, 2 * FEW);
    ann.wait(80 * DAY_MS);
    assert!(ann.decide("sms", Direction::Outbound).items.is_empty(), "they count until the quarter ends");
    assert_eq!(view(&mut ann).caps[0].used as usize, 2 * FEW);
}
