//! Tags with their own lawful basis are rejected, not recorded, ignored and deleted without it.

use crate::fixture::ExplainExactly;
use crate::fixture::{Subject, playbook_with, request};
use engine::inputs::event::EventOutcome;
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use playbook::Playbook;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::decision_request::Direction;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use proptest::prelude::*;
use std::sync::Arc;

/// Social network data requires consent to `enrichment`; contract data rests on the contract.
fn playbook() -> Arc<Playbook> {
    playbook_with(&[
        (
            "  - {id: zone, type: string}\n",
            "  - {id: zone, type: string}
  - {id: follows_club, type: bool, basis: consent, consent: enrichment}
  - {id: club_posts, type: int, basis: consent, consent: enrichment}
  - {id: credit_class, type: string, basis: contract}
",
        ),
        (
            "events:\n",
            "events:
  - type: club.post
    data: {likes: int}
    updates:
      - {tag: club_posts, sum: data.likes, window: 30d}
      - {tag: calls, count: true}
",
        ),
        (
            "rules: {eligible: \"t.age >= 18\"}\n  - id: coupon\n",
            "rules: {eligible: \"t.follows_club\"}\n  - id: coupon\n",
        ),
        (
            "    value: {clv: \"5\", cash: \"1\"}\n",
            "    value: {clv: \"5\", cash: \"1\"}\n    affinity: [{tag: club_posts, weight: 1, center: 5, scale: 2}]\n",
        ),
    ])
}

fn fan() -> Subject {
    let mut ann = Subject::consenting(playbook());
    ann.consent("enrichment", "any", ConsentState::Granted);
    assert_eq!(code(ann.tag("follows_club", Value::Bool(true))), "");
    assert_eq!(ann.event("club.post", &[("likes", Value::Int(9))]), EventOutcome::Accepted);
    ann
}

fn code(reply: Reply) -> &'static str {
    match reply {
        Reply::Tags(_) => "",
        Reply::Refused(refusal) => refusal.code,
        other => panic!("{other:?}"),
    }
}

fn stored_tags(subject: &mut Subject) -> Vec<(String, Option<String>)> {
    let Reply::View(view) = subject.apply(&Command::View).reply else { panic!("no view") };
    view.tags.iter().map(|tag| (tag.id.to_string(), tag.basis.clone())).collect()
}

fn offers(subject: &mut Subject) -> Vec<String> {
    subject
        .decide_with(request("app", Direction::Inbound))
        .items
        .iter()
        .map(|item| item.offer.to_string())
        .collect()
}

#[test]
fn patch_without_a_lawful_basis_is_rejected_entirely() {
    let mut ann = Subject::consenting(playbook());
    let patch = |value: bool| {
        Command::PatchTags(TagPatch {
            source: "social".into(),
            as_of: None,
            set: vec![("age".into(), Value::Int(40)), ("follows_club".into(), Value::Bool(value))],
            unset: vec![],
        })
    };
    let outcome = ann.apply(&patch(true));
    assert!(!outcome.effects.changed);
    match outcome.reply {
        Reply::Refused(refusal) => {
            assert_eq!(refusal.code, "no_lawful_basis");
            assert!(
                refusal.detail.contains("tag follows_club requires consent to enrichment"),
                "{}",
                refusal.detail
            );
        }
        other => panic!("{other:?}"),
    }
    assert_eq!(code(ann.tag("credit_class", Value::Text("a".into()))), "", "a contract asks nobody");
    ann.consent("enrichment", "any", ConsentState::Granted);
    assert_eq!(code(ann.apply(&patch(true)).reply), "");
    ann.wait(HOUR_MS);
    ann.consent("enrichment", "any", ConsentState::Withdrawn);
    assert_eq!(code(ann.apply(&patch(false)).reply), "no_lawful_basis");
    let unset = TagPatch { source: "s".into(), as_of: None, set: vec![], unset: vec!["follows_club".into()] };
    assert_eq!(code(ann.apply(&Command::PatchTags(unset)).reply), "", "to forget needs no basis");
}

#[test]
fn event_updates_only_tags_with_a_lawful_basis() {
    let mut ann = Subject::consenting(playbook());
    assert_eq!(ann.event("club.post", &[("likes", Value::Int(9))]), EventOutcome::Accepted);
    assert_eq!(stored_tags(&mut ann), [("calls".to_owned(), None)]);
    ann.consent("enrichment", "any", ConsentState::Granted);
    ann.event("club.post", &[("likes", Value::Int(2))]);
    let Reply::View(view) = ann.apply(&Command::View).reply else { panic!("no view") };
    let posts = view.tags.iter().find(|tag| &*tag.id == "club_posts").map(|tag| tag.value.clone());
    assert_eq!(posts, Some(Value::Int(2)), "what came before is not known");
}

#[test]
fn withdrawal_removes_only_the_tags_based_on_that_consent() {
    let mut ann = fan();
    ann.tag("credit_class", Value::Text("a".into()));
    assert!(offers(&mut ann).contains(&"data-s".to_owned()));
    let basis = |text: &str| Some(text.to_owned());
    assert_eq!(
        stored_tags(&mut ann),
        [
            ("calls".to_owned(), None),
            ("club_posts".to_owned(), basis("consent to enrichment")),
            ("credit_class".to_owned(), basis("contract")),
            ("follows_club".to_owned(), basis("consent to enrichment")),
        ]
    );
    ann.wait(HOUR_MS);
    ann.consent("enrichment", "sms", ConsentState::Withdrawn);
    assert_eq!(stored_tags(&mut ann).len(), 4, "a word about one channel is not about what is kept");
    ann.consent("enrichment", "any", ConsentState::Withdrawn);
    assert_eq!(
        stored_tags(&mut ann),
        [("calls".to_owned(), None), ("credit_class".to_owned(), basis("contract"))]
    );
    assert!(!offers(&mut ann).contains(&"data-s".to_owned()));
    ann.wait(HOUR_MS);
    ann.consent("enrichment", "any", ConsentState::Granted);
    assert_eq!(stored_tags(&mut ann).len(), 2, "it does not come back by itself");
}

#[test]
fn a_consent_that_runs_out_takes_the_tags_out_of_the_very_next_decision() {
    let mut ann = fan();
    let ends = ann.now.plus_ms(2 * DAY_MS);
    ann.wait(HOUR_MS);
    ann.apply(&Command::PutConsents(vec![ConsentRecord {
        purpose: "enrichment".into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at: ann.now,
        expires_at: Some(ends),
        zone_shift_ms: 0,
        dating: Dating::Stated,
    }]));
    ann.now = ends.plus_ms(-1);
    assert!(offers(&mut ann).contains(&"data-s".to_owned()));
    ann.now = ends;
    assert!(!offers(&mut ann).contains(&"data-s".to_owned()));
    assert_eq!(stored_tags(&mut ann), [("calls".to_owned(), None)]);
}

#[test]
fn the_explanation_names_the_basis_and_what_is_missing_without_it() {
    let mut ann = fan();
    let explained = |ann: &Subject| {
        let logged = ann.logged.last().expect("logged");
        let playbook = &ann.active.playbook;
        logged.explain_exactly(&ann.id, playbook, &ann.active.priors).expect("explained")
    };
    offers(&mut ann);
    let explanation = explained(&ann);
    assert!(explanation.replay_matches);
    let grounds: Vec<_> = explanation
        .lawful_bases
        .iter()
        .map(|tag_basis| (&*tag_basis.tag, tag_basis.basis.as_str(), tag_basis.applies))
        .collect();
    assert_eq!(
        grounds,
        [("club_posts", "consent to enrichment", true), ("follows_club", "consent to enrichment", true)]
    );
    ann.wait(HOUR_MS);
    ann.consent("enrichment", "any", ConsentState::Withdrawn);
    offers(&mut ann);
    let explanation = explained(&ann);
    assert!(
        explanation.replay_matches && explanation.lawful_bases.iter().all(|tag_basis| !tag_basis.applies)
    );
    let candidate =
        explanation.offer_results.iter().find(|candidate| &*candidate.offer == "data-s").expect("a fate");
    assert_eq!(candidate.code, "missing_tag");
    assert_eq!(
        candidate.actual.as_deref(),
        Some("t.follows_club may not be used without consent to enrichment")
    );
}

#[test]
fn merge_keeps_only_tags_that_the_combined_consents_allow() {
    for (later, kept) in [(ConsentState::Granted, true), (ConsentState::Withdrawn, false)] {
        let mut ann = Subject::consenting(playbook());
        let mut bob = fan();
        bob.id = crate::fixture::id("bob");
        ann.wait(HOUR_MS);
        ann.consent("enrichment", "any", later);
        ann.absorb(&bob);
        assert_eq!(stored_tags(&mut ann).iter().any(|(id, _)| id == "follows_club"), kept, "{later:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn without_its_basis_a_tag_changes_no_answer(
        follows: bool, posts in proptest::collection::vec(0..40i64, 0..6), basis: bool
    ) {
        let mut plain = Subject::consenting(playbook());
        let mut tagged = Subject::consenting(playbook());
        if basis {
            tagged.consent("enrichment", "any", ConsentState::Granted);
        }
        tagged.tag("follows_club", Value::Bool(follows));
        for likes in &posts {
            tagged.event("club.post", &[("likes", Value::Int(*likes))]);
        }
        let priorities = |subject: &mut Subject| -> Vec<(String, f64)> {
            let decision = subject.decide_with(request("app", Direction::Inbound));
            decision.items.iter().map(|item| (item.offer.to_string(), item.priority)).collect()
        };
        let (without_tag, with_tag) = (priorities(&mut plain), priorities(&mut tagged));
        let may_differ = basis && (follows || !posts.is_empty());
        prop_assert!(without_tag == with_tag || may_differ, "{:?} and {:?}", without_tag, with_tag);
        prop_assert!(!(basis && follows) || without_tag != with_tag, "with its basis it counts");
    }
}
