//! Overrides pin or block an offer, bypass no protection, and expire.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_with, response};
use engine::decision::{Arm, Decision};
use engine::inputs::response::Response;
use engine::state::policy::overrides::{OVERRIDES_MAX, Override, OverrideAction, Overrides};
use engine::turn::{Command, Reply};
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use std::sync::Arc;

fn customer(playbook: Arc<Playbook>) -> Subject {
    let mut subject = Subject::consenting(playbook);
    subject.tag("age", Value::Int(40));
    subject.tag("open_complaints", Value::Int(0));
    subject
}

fn manual_override(subject: &Subject, offer: &str, action: OverrideAction, lasts_ms: i64) -> Override {
    Override {
        offer: offer.into(),
        action,
        reason: "asked for it on the phone".into(),
        by: "desk-7".into(),
        at: subject.now,
        expires_at: subject.now.plus_ms(lasts_ms),
    }
}

fn put(subject: &mut Subject, offer: &str, action: OverrideAction, lasts_ms: i64) -> Reply {
    let wanted = manual_override(subject, offer, action, lasts_ms);
    subject.apply(&Command::PutOverride(wanted)).reply
}

fn first(decision: &Decision) -> &str {
    decision.items.first().map_or("", |item| &item.offer)
}

fn replays(subject: &Subject) {
    for logged in &subject.logged {
        let explanation =
            logged.explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors);
        assert!(explanation.expect("explained").replay_matches);
    }
}

const APPLIED: Reply = Reply::Overridden { applied: true };

#[test]
fn a_pinned_offer_leads_everywhere_until_its_time_is_over() {
    let mut subject = customer(playbook_with(&[]));
    assert_eq!(subject.top_offer("sms"), "data-xl");
    assert_eq!(put(&mut subject, "coupon", OverrideAction::Pin, 5 * HOUR_MS), APPLIED);
    for channel in ["sms", "desk", "app"] {
        let decision = subject.decide(channel, Direction::Inbound);
        assert_eq!(first(&decision), "coupon", "{channel}");
        let pinned = decision.pinned.as_ref().expect("says so");
        assert_eq!((&*pinned.by, &*pinned.reason), ("desk-7", "asked for it on the phone"));
        assert!(decision.expires_at <= pinned.expires_at, "it stands no longer than the override");
        assert_eq!(decision.items[0].shown_probability.to_bits(), 1.0f64.to_bits());
    }
    subject.wait(5 * HOUR_MS - 1);
    assert_eq!(subject.top_offer("sms"), "coupon");
    subject.wait(1);
    let after = subject.decide("sms", Direction::Inbound);
    assert_eq!((first(&after), &after.pinned), ("data-xl", &None));
    replays(&subject);
}

#[test]
fn pin_bypasses_no_protection() {
    let pinned = |subject: &mut Subject, offer: &str| {
        assert_eq!(put(subject, offer, OverrideAction::Pin, DAY_MS), APPLIED);
    };
    let not_first = |subject: &mut Subject, channel: &str, direction: Direction, offer: &str, code: &str| {
        let decision = subject.decide(channel, direction);
        assert!(decision.items.iter().all(|item| &*item.offer != offer), "{code}: {:?}", decision.items);
        assert_eq!(decision.pinned, None);
        assert!(decision.withheld.iter().any(|withheld| &*withheld.code == code), "{:?}", decision.withheld);
        replays(subject);
    };
    let mut young = customer(playbook_with(&[]));
    young.tag("age", Value::Int(12));
    pinned(&mut young, "data-s");
    not_first(&mut young, "sms", Direction::Inbound, "data-s", "not_eligible");

    let mut silent = customer(playbook_with(&[]));
    silent.consent("marketing", "any", ConsentState::Withdrawn);
    pinned(&mut silent, "data-s");
    not_first(&mut silent, "sms", Direction::Inbound, "data-s", "consent");

    let mut refusing = customer(playbook_with(&[]));
    let decision = refusing.decide("sms", Direction::Inbound);
    refusing.respond(Response {
        decision_id: Some(decision.decision_id),
        offer: Some("data-s".into()),
        ..response(ResponseKind::Rejected)
    });
    pinned(&mut refusing, "data-s");
    not_first(&mut refusing, "sms", Direction::Inbound, "data-s", "refused");

    let mut held = customer(playbook_with(&[("holdouts: []", "holdouts: [{id: all, share: 1, salt: s}]")]));
    pinned(&mut held, "data-s");
    not_first(&mut held, "sms", Direction::Inbound, "data-s", "holdout");

    let mut capped = customer(playbook_with(&[]));
    pinned(&mut capped, "data-s");
    for _ in 0..4 {
        assert_eq!(first(&capped.decide("sms", Direction::Outbound)), "data-s");
    }
    not_first(&mut capped, "sms", Direction::Outbound, "data-s", "cap");
}

#[test]
fn in_a_control_group_a_pinned_service_offer_leads_and_the_arm_stays_control() {
    let mut subject =
        customer(playbook_with(&[("holdouts: []", "holdouts: [{id: all, share: 1, salt: s}]")]));
    assert_eq!(put(&mut subject, "bill-help", OverrideAction::Pin, DAY_MS), APPLIED);
    let decision = subject.decide("sms", Direction::Inbound);
    assert_eq!((first(&decision), decision.arm), ("bill-help", Arm::Control));
    replays(&subject);
}

#[test]
fn a_blocked_offer_is_shown_nowhere_and_the_explanation_says_who_and_why() {
    let mut subject = customer(playbook_with(&[]));
    let decided = subject.top_offer("sms");
    let until = subject.now.plus_ms(DAY_MS);
    assert_eq!(decided, "data-xl");
    assert_eq!(put(&mut subject, "data-xl", OverrideAction::Block, DAY_MS), APPLIED);
    for channel in ["sms", "desk", "app"] {
        let decision = subject.decide(channel, Direction::Inbound);
        assert!(decision.items.iter().all(|item| &*item.offer != "data-xl"), "{channel}");
        let blocked = decision.withheld.iter().find(|withheld| &*withheld.code == "blocked").expect("told");
        assert_eq!((blocked.offers, blocked.next_free_at), (1, Some(until)));
    }
    let logged = subject.logged.last().expect("logged");
    let explanation =
        logged.explain_exactly(&subject.id, &subject.active.playbook, &subject.active.priors).expect("told");
    let candidate =
        explanation.offer_results.iter().find(|candidate| &*candidate.offer == "data-xl").expect("its fate");
    assert_eq!((candidate.code, candidate.next_free_at), ("blocked", Some(until)));
    let actual = candidate.actual.as_deref().unwrap_or_default();
    assert!(actual.contains("desk-7: asked for it on the phone"), "{actual}");
    replays(&subject);
    // The other word about the same offer takes its place; removed, nothing is left.
    assert_eq!(put(&mut subject, "data-xl", OverrideAction::Pin, DAY_MS), APPLIED);
    assert_eq!(subject.top_offer("sms"), "data-xl");
    let remove = Command::RemoveOverride("data-xl".into());
    assert_eq!(subject.apply(&remove).reply, APPLIED);
    assert_eq!(subject.apply(&remove).reply, Reply::Overridden { applied: false });
    assert_eq!(subject.decide("sms", Direction::Inbound).pinned, None);
}

#[test]
fn overrides_are_limited_in_number_and_duration_and_need_an_offer() {
    let offers: String =
        (0..20).map(|n| format!("  - {{id: x{n}, purpose: service, value: {{clv: 1}}}}\n")).collect();
    let mut subject = customer(playbook_with(&[("offers:\n", &format!("offers:\n{offers}"))]));
    let refused = |reply: Reply, code: &str| match reply {
        Reply::Refused(refusal) => assert_eq!(refusal.code, code),
        other => panic!("{code}: {other:?}"),
    };
    refused(put(&mut subject, "nothing", OverrideAction::Pin, DAY_MS), "unknown_offer");
    refused(put(&mut subject, "coupon", OverrideAction::Pin, 0), "bad_override");
    refused(put(&mut subject, "coupon", OverrideAction::Pin, 91 * DAY_MS), "bad_override");
    for n in 0..OVERRIDES_MAX {
        assert_eq!(put(&mut subject, &format!("x{n}"), OverrideAction::Block, DAY_MS), APPLIED);
    }
    refused(put(&mut subject, "coupon", OverrideAction::Pin, DAY_MS), "too_many_overrides");
    assert_eq!(put(&mut subject, "x3", OverrideAction::Pin, DAY_MS), APPLIED, "in place of another word");
    subject.wait(DAY_MS);
    assert_eq!(put(&mut subject, "coupon", OverrideAction::Pin, DAY_MS), APPLIED, "the others are over");
    assert_eq!(subject.customer().overrides.all().len(), 1);
}

#[test]
fn newer_override_wins_in_a_merge() {
    let subject = customer(playbook_with(&[]));
    let word = |offer: &str, action, hours: i64| Override {
        at: subject.now.plus_ms(hours * HOUR_MS),
        ..manual_override(&subject, offer, action, DAY_MS)
    };
    let mut left = Overrides::default();
    let mut right = Overrides::default();
    left.put(word("a", OverrideAction::Pin, 2));
    left.put(word("b", OverrideAction::Pin, 0));
    right.put(word("a", OverrideAction::Block, 1));
    right.put(word("b", OverrideAction::Block, 0));
    right.put(word("c", OverrideAction::Block, 0));
    let mut first = left.clone();
    let mut second = right.clone();
    first.absorb(&right);
    second.absorb(&left);
    assert_eq!(first, second);
    let actions: Vec<_> = first.all().iter().map(|offer_override| offer_override.action).collect();
    assert_eq!(actions, [OverrideAction::Pin, OverrideAction::Block, OverrideAction::Block]);
}

#[test]
fn contact_reserved_before_a_block_is_not_sent() {
    let mut subject = customer(playbook_with(&[]));
    let decision = subject.decide("sms", Direction::Outbound);
    let offer = first(&decision).to_owned();
    let contact = decision.items[0].contact_id.clone().expect("reserved");
    let codes = |subject: &mut Subject| match subject.apply(&Command::Clearance(contact.clone())).reply {
        Reply::Clearance(objections) => objections.iter().map(|objection| objection.code).collect::<Vec<_>>(),
        other => panic!("{other:?}"),
    };
    assert!(codes(&mut subject).is_empty());
    assert_eq!(put(&mut subject, &offer, OverrideAction::Block, HOUR_MS), APPLIED);
    assert_eq!(codes(&mut subject), ["blocked"]);
    subject.wait(HOUR_MS);
    assert!(codes(&mut subject).is_empty(), "it ends by itself");
}
