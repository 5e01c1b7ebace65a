//! A turn emits one fact per change, with stable names, and none if nothing changed.

use crate::fixture::{Subject, playbook_with};
use engine::inputs::response::Response;
use engine::state::fact::{Fact, decode, encode};
use engine::state::policy::overrides::{Override, OverrideAction};
use engine::turn::Command;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::DAY_MS;
use playbook::base::value::Value;
use std::collections::BTreeMap;

/// A fact as a reader sees it.
fn describe(facts: &[Fact]) -> Vec<String> {
    let (bodies, personal) = encode(facts);
    let read = decode::<BTreeMap<String, serde::de::IgnoredAny>>(&bodies, &personal).expect("readable");
    assert_eq!(read.len(), facts.len());
    let words = |fact: &Fact| {
        let body = format!("{:?}", fact.body);
        let known = [
            "reserved",
            "delivered",
            "seen",
            "accepted",
            "rejected",
            "granted",
            "withdrawn",
            "expired",
            "pin",
            "remove",
        ];
        let word = known.into_iter().find(|word| body.contains(&format!("\"{word}\"")));
        format!("{} {}", fact.kind.as_str(), word.unwrap_or_default()).trim_end().to_owned()
    };
    facts.iter().map(words).collect()
}

fn customer() -> Subject {
    let mut subject = Subject::consenting(playbook_with(&[]));
    subject.tag("age", Value::Int(40));
    subject.tag("open_complaints", Value::Int(0));
    subject
}

#[test]
fn each_change_emits_one_fact() {
    let mut subject = customer();
    let decision = subject.decide("sms", Direction::Outbound);
    let contact = decision.items[0].contact_id.clone().expect("a contact");
    let at = subject.now;
    let mut hear = |kind| {
        let response = Response::to_contact(&contact, kind, at);
        describe(&subject.apply(&Command::Respond(response)).effects.facts)
    };
    assert_eq!(hear(ResponseKind::Delivered), ["contact delivered"]);
    assert_eq!(hear(ResponseKind::Delivered), Vec::<String>::new());
    assert_eq!(hear(ResponseKind::Rejected), ["response rejected"]);
    assert_eq!(hear(ResponseKind::Rejected), Vec::<String>::new());
}

#[test]
fn consents_and_overrides_emit_facts() {
    let mut subject = customer();
    let consent = |state| ConsentRecord {
        purpose: "marketing".into(),
        channel: "sms".into(),
        state,
        basis: None,
        source: None,
        text_version: None,
        at: subject.now,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    };
    let no = Command::PutConsents(vec![consent(ConsentState::Withdrawn)]);
    assert_eq!(describe(&subject.apply(&no).effects.facts), ["consent withdrawn"]);
    assert_eq!(describe(&subject.apply(&no).effects.facts), Vec::<String>::new());
    let pin = Override {
        offer: "coupon".into(),
        action: OverrideAction::Pin,
        reason: "asked for it".into(),
        by: "desk-7".into(),
        at: subject.now,
        expires_at: subject.now.plus_ms(DAY_MS),
    };
    let facts = subject.apply(&Command::PutOverride(pin)).effects.facts;
    assert_eq!(describe(&facts), ["override pin"]);
    assert!(!format!("{:?}", facts[0].body).contains("desk-7"), "who says so goes with the customer");
    assert_eq!(
        describe(&subject.apply(&Command::RemoveOverride("coupon".into())).effects.facts),
        ["override remove"]
    );
    assert_eq!(
        describe(&subject.apply(&Command::RemoveOverride("coupon".into())).effects.facts),
        Vec::<String>::new()
    );
}

#[test]
fn commands_that_only_show_or_count_emit_no_facts() {
    let mut subject = customer();
    for command in [Command::View, Command::Plans, Command::Timer(subject.now)] {
        assert!(subject.apply(&command).effects.facts.is_empty(), "{command:?}");
    }
}
