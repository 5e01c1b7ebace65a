//! Customers of another campaign are off limits for ours for a while, and the other way round.

use crate::delivery::to_deliver;
use crate::fixture::{Subject, at, playbook_with};
use engine::policy::external_contact::ExternalContact;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, Timestamp};
use playbook::base::value::Value;

fn ann() -> Subject {
    let off_limits = ("holdouts: []", "holdouts: []\noff_limits: {for: 7d, engaged_for: 5d}");
    let mut ann = Subject::consenting(playbook_with(&[off_limits]));
    ann.tag("age", Value::Int(34));
    ann
}

fn external_contact(id: &str, at: Timestamp) -> ExternalContact {
    ExternalContact {
        source: "classic".into(),
        id: id.into(),
        campaign: "spring".into(),
        channel: "sms".into(),
        purpose: "marketing".into(),
        at,
        line: None,
    }
}

fn report_contact(subject: &mut Subject, contact: ExternalContact) -> bool {
    match subject.apply(&Command::RecordExternalContact(Box::new(contact))).reply {
        Reply::ContactRecorded { applied, .. } => applied,
        other => panic!("{other:?}"),
    }
}

/// The first offer of an outbound marketing question, or why there is none.
fn decision_result(subject: &mut Subject) -> String {
    let decision = subject.decide_with(outbound_request());
    match decision.items.first() {
        Some(item) => item.offer.to_string(),
        None => {
            decision.withheld.iter().map(|withheld| withheld.code.to_string()).collect::<Vec<_>>().join(" ")
        }
    }
}

#[test]
fn an_external_contact_blocks_marketing_for_its_days_however_late_it_is_reported() {
    let check = |reported_ago_ms: i64, expected: &str| {
        let mut ann = ann();
        let at = ann.now.plus_ms(-reported_ago_ms);
        assert!(report_contact(&mut ann, external_contact("k1", at)));
        assert!(decision_result(&mut ann).contains(expected), "{reported_ago_ms}");
    };
    check(0, "off_limits");
    check(7 * DAY_MS - HOUR_MS, "off_limits");
    check(7 * DAY_MS, "data-s");
    check(30 * DAY_MS, "data-s");
}

#[test]
fn block_expires_and_spares_service_and_inbound() {
    let mut ann = ann();
    let now = ann.now;
    report_contact(&mut ann, external_contact("k1", now));
    let decision = ann.decide("sms", Direction::Outbound);
    assert_eq!(&*decision.items[0].offer, "bill-help");
    let withheld = decision.withheld.iter().find(|withheld| &*withheld.code == "off_limits").expect("told");
    assert_eq!(withheld.next_free_at, Some(now.plus_ms(7 * DAY_MS)));
    let inbound = ann.decide_with(DecisionRequest { direction: Direction::Inbound, ..outbound_request() });
    assert_eq!(&*inbound.items[0].offer, "data-s");
    ann.wait(7 * DAY_MS);
    assert_eq!(decision_result(&mut ann), "data-s");
}

#[test]
fn external_contact_counts_once_in_caps_in_any_order() {
    let used = |days_ago: &[i64]| {
        let mut ann = ann();
        ann.now = at("2026-11-20T12:00:00Z");
        for _repeated in 0..2 {
            for days in days_ago {
                let at = ann.now.plus_ms(-days * DAY_MS);
                report_contact(&mut ann, external_contact(&format!("k{days}"), at));
            }
        }
        let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("no view") };
        view.caps[0].used
    };
    assert_eq!(used(&[1, 10, 15]), 3);
    assert_eq!(used(&[15, 1, 10]), 3);
    assert_eq!(used(&[1, 25, 40]), 1, "those of the month before count there");
    assert_eq!(used(&[300]), 0);
}

#[test]
fn reserved_contact_is_not_sent_after_an_external_contact() {
    let mut ann = ann();
    let decision = ann.decide("sms", Direction::Outbound);
    let contact = decision.items[0].contact_id.clone().expect("a contact");
    let now = ann.now;
    report_contact(&mut ann, external_contact("k1", now));
    let Reply::Clearance(objections) = ann.apply(&Command::Clearance(contact)).reply else {
        panic!("no answer")
    };
    assert!(objections.iter().any(|objection| objection.code == "off_limits"), "{objections:?}");
}

#[test]
fn our_own_contacts_engage_a_customer_and_those_of_others_do_not() {
    let engaged = |ann: &Subject| ann.customer().engaged_until(&ann.active.playbook, ann.now);
    let mut ann = ann();
    let now = ann.now;
    report_contact(&mut ann, external_contact("k1", now.plus_ms(-8 * DAY_MS)));
    assert_eq!(engaged(&ann), None);
    let decision = ann.decide_with(outbound_request());
    let contact = decision.items[0].contact_id.clone().expect("a contact");
    assert!(engaged(&ann).is_some_and(|until| until >= now.plus_ms(5 * DAY_MS)));
    ann.receipt(&contact, ResponseKind::Sent);
    assert_eq!(engaged(&ann), Some(now.plus_ms(5 * DAY_MS)));
    ann.wait(5 * DAY_MS);
    assert_eq!(engaged(&ann), None);
}

fn outbound_request() -> DecisionRequest {
    DecisionRequest { delivery: Delivery::Caller, ..to_deliver("sms") }
}
