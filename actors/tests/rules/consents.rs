//! Consent gates contacts, and consent to profiling gates the use of personal data.

use crate::fixture::{Subject, at, map, playbook, request};
use ::playbook::base::consent::{ConsentRecord, ConsentState};
use ::playbook::base::decision_request::Direction;
use ::playbook::base::timestamp::{DAY_MS, HOUR_MS};
use ::playbook::base::value::Value;
use ::playbook::lawful::DefaultBases;
use engine::decision::Basis;
use engine::profile::undated;
use engine::turn::{Command, Reply};
use proptest::prelude::*;

#[test]
fn without_consent_only_service_remains() {
    let mut ann = Subject::new(playbook());
    ann.tag("age", Value::Int(40));
    for direction in [Direction::Inbound, Direction::Outbound] {
        let decision = ann.decide("sms", direction);
        assert_eq!(decision.items.iter().map(|item| &*item.offer).collect::<Vec<_>>(), ["bill-help"]);
        assert!(decision.withheld.iter().any(|withheld| &*withheld.code == "consent"));
    }
}

#[test]
fn a_withdrawal_counts_at_the_very_next_decision() {
    let mut ann = Subject::consenting(playbook());
    assert_eq!(ann.top_offer("sms"), "coupon");
    ann.wait(HOUR_MS);
    ann.consent("marketing", "sms", ConsentState::Withdrawn);
    assert_eq!(ann.top_offer("sms"), "bill-help");
    let by_app = ann.decide("app", Direction::Inbound);
    assert!(by_app.items.iter().any(|item| &*item.offer == "coupon"), "the other channels are not meant");
}

#[test]
fn a_retry_of_an_undated_opt_out_does_not_end_a_later_grant_but_a_new_one_does() {
    let withdrawal = |request| {
        Command::PutConsents(vec![ConsentRecord::withdrawal(
            "marketing",
            "sms",
            "crm",
            undated::marker(request),
        )])
    };
    let mut ann = Subject::consenting(playbook());
    ann.apply(&withdrawal(1));
    ann.wait(HOUR_MS);
    ann.consent("marketing", "sms", ConsentState::Granted);

    let is_permitted = |ann: &Subject| {
        ann.customer().consents.permits("marketing", "sms", &DefaultBases::default(), ann.now)
    };
    assert!(!ann.apply(&withdrawal(1)).effects.changed && is_permitted(&ann));
    assert!(ann.apply(&withdrawal(2)).effects.changed && !is_permitted(&ann));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn without_profiling_no_personal_tag_changes_the_answer(
        age in 0..99i64, mb in 0.0..50_000.0f64, complaints in 0..3i64, prepaid: bool
    ) {
        let mut plain = Subject::new(playbook());
        let mut known = Subject::new(playbook());
        for subject in [&mut plain, &mut known] {
            subject.consent("marketing", "any", ConsentState::Granted);
        }
        known.tag("age", Value::Int(age));
        known.tag("usage_mb_30d", Value::Number(mb));
        known.tag("open_complaints", Value::Int(complaints));
        known.tag("contract", Value::Text(if prepaid { "prepaid" } else { "postpaid" }.into()));
        let (without_tags, with_tags) = (plain.decide("app", Direction::Inbound), known.decide("app", Direction::Inbound));
        prop_assert_eq!(without_tags.basis, Basis::ContextOnly);
        prop_assert_eq!(&without_tags, &with_tags);
        prop_assert!(!without_tags.items.is_empty());
        known.consent("profiling", "any", ConsentState::Granted);
        let full = known.decide_with(request("app", Direction::Inbound));
        prop_assert_eq!(full.basis, Basis::Full);
        prop_assert!(age < 18 || full.items.len() > without_tags.items.len());
    }
}

#[test]
fn profiled_recommendation_is_not_reused_without_profiling_consent() {
    let mut ann = Subject::new(playbook());
    ann.consent("marketing", "any", ConsentState::Granted);
    ann.consent("profiling", "app", ConsentState::Granted);
    ann.tag("age", Value::Int(40));
    ann.tag("open_complaints", Value::Int(0));
    assert_eq!(ann.top_offer("app"), "data-xl");
    let on_the_web = ann.decide("web", Direction::Inbound);
    assert_eq!((on_the_web.basis, on_the_web.lineage), (Basis::ContextOnly, None));
}

#[test]
fn opt_out_is_recorded_however_long_the_history() {
    let mut ann = Subject::new(playbook());
    for _ in 0..520 {
        ann.wait(HOUR_MS);
        ann.consent("marketing", "any", ConsentState::Granted);
    }
    assert_eq!(ann.top_offer("sms"), "coupon");
    ann.wait(HOUR_MS);
    ann.consent("marketing", "any", ConsentState::Withdrawn);
    assert_eq!(ann.top_offer("sms"), "bill-help");
}

#[test]
fn unknown_consent_permits_only_service_and_notices() {
    let mut ann = Subject::new(playbook());
    ann.consent_all();
    for is_explicit in [false, true] {
        let customer = ann.customer();
        let now = ann.now;
        for (purpose, expected) in [
            ("marketing", !is_explicit),
            ("telesales", false),
            ("location", !is_explicit),
            ("profiling", !is_explicit),
            ("service", true),
            ("regulatory", true),
        ] {
            assert_eq!(
                customer.consents.permits(purpose, "sms", &DefaultBases::default(), now),
                expected,
                "{purpose}, unknown: {is_explicit}"
            );
        }
        assert_eq!(customer.consents.permits_profiling("sms", &DefaultBases::default(), now), !is_explicit);
        assert_eq!(customer.consents.permits_location(&DefaultBases::default(), now), !is_explicit);
        ann.wait(HOUR_MS);
        for purpose in ["marketing", "telesales", "location", "profiling"] {
            ann.consent(purpose, "any", ConsentState::Unknown);
        }
    }
}

#[test]
fn context_and_owned_products_count_without_profiling() {
    let mut ann = Subject::new(playbook());
    ann.consent("marketing", "any", ConsentState::Granted);
    assert_eq!(ann.top_offer("app"), "coupon");
    let mut in_the_shop = request("app", Direction::Inbound);
    in_the_shop.context = map(&[("place", Value::Text("shop".into()))]);
    let decision = ann.decide_with(in_the_shop);
    assert_eq!(
        (decision.basis, &*decision.items[0].offer),
        (Basis::ContextOnly, "phone"),
        "the place weighs"
    );
    let excluded = ("applicable: \"!owns('unlimited')\"", "applicable: \"true\"");
    let owned = (
        "    channels: [app, web, desk]\n",
        "    channels: [app, web, desk]\n    rules: {applicable: \"!owns('phone')\"}\n",
    );
    ann.active.playbook = crate::fixture::playbook_with(&[excluded, owned]);
    let offers = |ann: &mut Subject| -> Vec<String> {
        ann.decide("web", Direction::Inbound).items.iter().map(|item| item.offer.to_string()).collect()
    };
    assert!(offers(&mut ann).contains(&"phone".to_owned()));
    ann.event("purchase", &[("offer", Value::Text("phone".into()))]);
    assert!(!offers(&mut ann).contains(&"phone".to_owned()), "what is owned is not sold again");
}

fn any_record() -> impl Strategy<Value = ConsentRecord> {
    use ConsentState::{Denied, Granted, Unknown, Withdrawn};
    let state = proptest::sample::select(vec![Granted, Denied, Withdrawn, Unknown]);
    let purpose = proptest::sample::select(vec!["marketing", "telesales"]);
    let channel = proptest::sample::select(vec!["any", "sms"]);
    (purpose, channel, state, 0..9i64, "[a-z]{0,3}").prop_map(|(purpose, channel, state, day, text)| {
        ConsentRecord {
            purpose: purpose.into(),
            channel: channel.into(),
            state,
            basis: Some("consent".into()),
            source: Some("shop".into()),
            text_version: Some(text),
            at: at("2026-11-01T00:00:00Z").plus_ms(day * DAY_MS),
            expires_at: None,
            zone_shift_ms: 0,
            dating: playbook::base::consent::Dating::Stated,
        }
    })
}

/// Whether a history holds all that was said, as it was said and nothing else, in the order of its time.
fn proves(history: &[ConsentRecord], submitted: &[ConsentRecord]) -> bool {
    history.len() == submitted.len()
        && submitted.iter().all(|record| history.contains(record))
        && history.is_sorted_by_key(|record| record.at)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn consent_history_is_append_only_and_keeps_its_proof(
        lots in proptest::collection::vec(proptest::collection::vec(any_record(), 0..4), 0..8)
    ) {
        // Of three grants that differ only in time, the middle one is folded away: see `consent_repeats.rs`.
        let all = lots.concat();
        let repeats = |record: &ConsentRecord| all.iter().filter(|other| **other == ConsentRecord { at: other.at, ..record.clone() }).count();
        prop_assume!(all.iter().all(|record| repeats(record) < 3));

        let mut ann = Subject::new(playbook());
        let mut submitted: Vec<ConsentRecord> = Vec::new();
        for lot in lots {
            ann.apply(&Command::PutConsents(lot.clone()));
            for record in lot {
                if !submitted.contains(&record) {
                    submitted.push(record);
                }
            }
            let history = ann.customer().consents.history().to_vec();
            prop_assert!(proves(&history, &submitted), "{history:?} of {submitted:?}");
        }
        let Reply::Export(export) = ann.apply(&Command::Export).reply else { panic!("no export") };
        prop_assert_eq!(export.view.consent_history.len(), submitted.len());
    }
}

#[test]
fn check_detects_a_lost_or_changed_consent_record() {
    let mut ann = Subject::new(playbook());
    for state in [ConsentState::Granted, ConsentState::Withdrawn] {
        ann.consent("marketing", "sms", state);
        ann.wait(HOUR_MS);
    }
    let submitted = ann.customer().consents.history().to_vec();
    assert!(proves(&submitted, &submitted));
    assert!(!proves(&submitted[..1], &submitted), "one is gone");
    assert!(!proves(&[submitted[1].clone(), submitted[0].clone()], &submitted), "they changed places");
    let altered = ConsentRecord { text_version: Some("v2".into()), ..submitted[1].clone() };
    assert!(!proves(&[submitted[0].clone(), altered], &submitted), "the proof is another one");
}
