//! Checks suppression against a reference that sorts responses by time and counts back from each. Arrival order affects neither
//! what is suppressed nor for how long.

use crate::fixture::detects_failure;
use engine::state::policy::suppression::{Refusals, ResponseSubject, SuppressionInput};
use playbook::Timestamp;
use playbook::base::limits::RESPONSES_MAX;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::contact_rules::{SuppressScope, SuppressionRule};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A response: on which day, what, whose word, about which offer.
type Word = (i64, ResponseKind, ResponseBy, usize);

/// What may be wrong with the count on purpose, to show that the comparison sees it.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Defect {
    None,
    CountsForward,
    CountsBackForEver,
    CountsEveryAnswer,
    CountsAnybodysWord,
    CountsEachOfferApart,
    EndsAfterTheFirst,
    OneTooMany,
}

/// Offers and their families.
const OFFERS: [(&str, &str); 3] = [("data-s", "data"), ("data-xl", "data"), ("phone", "devices")];

fn rule(on: ResponseKind, count: u32, within_days: Option<i64>, scope: SuppressScope) -> SuppressionRule {
    let within_ms = within_days.map(|days| days * DAY_MS);
    SuppressionRule {
        matches: None,
        on,
        by: None,
        count,
        within_ms,
        scope,
        channels: Vec::new(),
        duration_ms: Some(7 * DAY_MS),
    }
}

fn rules() -> [SuppressionRule; 4] {
    use ResponseKind::{Ignored, Rejected};
    [
        rule(Rejected, 3, Some(14), SuppressScope::Offer),
        rule(Rejected, 2, None, SuppressScope::Family),
        SuppressionRule { by: Some(ResponseBy::Agent), ..rule(Ignored, 2, Some(5), SuppressScope::Family) },
        SuppressionRule { duration_ms: None, ..rule(Ignored, 4, Some(30), SuppressScope::All) },
    ]
}

fn day(day: i64) -> Timestamp {
    Timestamp::from_ms(day * DAY_MS)
}

fn subject(offer: usize) -> ResponseSubject {
    let (offer, family) = OFFERS[offer];
    ResponseSubject {
        offer: offer.into(),
        family: family.into(),
        group: "growth".into(),
        owner: "own".into(),
    }
}

fn record(refusals: &mut Refusals, (at, kind, by, offer): Word, rule: &SuppressionRule) -> Vec<String> {
    refusals.record(
        SuppressionInput { kind, by, at: day(at) },
        &subject(offer),
        std::slice::from_ref(rule),
        &|_, _| true,
    )
}

/// Since when and until when each id is suppressed.
type Suppressed = BTreeMap<String, (Timestamp, Option<Timestamp>)>;

fn after_responses(responses: &[Word], rule: &SuppressionRule) -> Suppressed {
    let mut refusals = Refusals::default();
    for word in responses {
        record(&mut refusals, *word, rule);
    }
    refusals.iter().map(|refusal| (refusal.id.to_string(), (refusal.at, refusal.until))).collect()
}

fn counted(responses: &[Word], rule: &SuppressionRule, defect: Defect) -> Suppressed {
    let id = |offer: usize| match rule.scope {
        SuppressScope::Family if defect != Defect::CountsEachOfferApart => OFFERS[offer].1,
        SuppressScope::All => "*",
        _ => OFFERS[offer].0,
    };
    let counts = |(_, kind, by, _): &Word| {
        (*kind == rule.on || defect == Defect::CountsEveryAnswer)
            && (rule.by.is_none_or(|required| required == *by) || defect == Defect::CountsAnybodysWord)
    };
    let needed = rule.count as usize + usize::from(defect == Defect::OneTooMany);
    let mut suppressed = Suppressed::new();
    let mut sorted: Vec<&Word> = responses.iter().filter(|word| counts(word)).collect();
    sorted.sort_by_key(|(at, ..)| *at);
    for (at, _, _, offer) in &sorted {
        let near = |other: i64| {
            let back_ms = (at - other) * DAY_MS;
            let within =
                |ms: i64| defect == Defect::CountsBackForEver || rule.within_ms.is_none_or(|max| ms <= max);
            within(back_ms.abs()) && (back_ms >= 0 || defect == Defect::CountsForward)
        };
        let there = sorted.iter().filter(|(other, _, _, about)| id(*about) == id(*offer) && near(*other));
        if there.count() < needed {
            continue;
        }
        let until = rule.duration_ms.map(|for_ms| day(*at).plus_ms(for_ms));
        let span = suppressed.entry(id(*offer).to_owned()).or_insert((day(*at), until));
        if defect != Defect::EndsAfterTheFirst {
            span.1 = until;
        }
    }
    suppressed
}

fn agree(responses: &[Word], defect: Defect) -> Result<(), TestCaseError> {
    for rule in rules() {
        prop_assert_eq!(after_responses(responses, &rule), counted(responses, &rule, defect), "{:?}", rule);
    }
    Ok(())
}

fn any_responses() -> impl Strategy<Value = Vec<Word>> {
    use ResponseKind::{Clicked, Ignored, Rejected, Seen};
    let kind = proptest::sample::select(vec![Rejected, Rejected, Ignored, Ignored, Clicked, Seen]);
    let by = proptest::sample::select(vec![ResponseBy::Customer, ResponseBy::Agent]);
    proptest::collection::vec((0..60i64, kind, by, 0..OFFERS.len()), 0..16)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]
    #[test]
    fn suppression_depends_on_event_time_not_arrival_order(words in any_responses()) {
        agree(&words, Defect::None)?;
    }
}

#[test]
fn comparison_detects_every_wrong_count() {
    let flaws = [
        Defect::CountsForward,
        Defect::CountsBackForEver,
        Defect::CountsEveryAnswer,
        Defect::CountsAnybodysWord,
        Defect::CountsEachOfferApart,
        Defect::EndsAfterTheFirst,
        Defect::OneTooMany,
    ];
    for defect in flaws {
        assert!(detects_failure(&any_responses(), |words| agree(&words, defect)), "{defect:?} went unseen");
    }
}

#[test]
fn a_late_response_counts_among_those_around_it() {
    let three_in_two_weeks = &rules()[0];
    let check = |days: [i64; 3], ends_on: Option<i64>| {
        let responses = days.map(|at| (at, ResponseKind::Rejected, ResponseBy::Customer, 0));
        let until =
            after_responses(&responses, three_in_two_weeks).get("data-s").and_then(|(_, until)| *until);
        assert_eq!(until, ends_on.map(day), "{days:?}");
    };
    check([0, 5, 13], Some(20));
    check([0, 13, 5], Some(20));
    check([0, 20, 10], None);
}

#[test]
fn receipts_and_clicks_push_out_no_rejection() {
    let rule = &rules()[0];
    let mut refusals = Refusals::default();
    let mut say =
        |at: i64, kind: ResponseKind| record(&mut refusals, (at, kind, ResponseBy::Customer, 0), rule);
    say(1, ResponseKind::Rejected);
    say(2, ResponseKind::Rejected);
    for _ in 0..RESPONSES_MAX {
        for kind in [ResponseKind::Sent, ResponseKind::Delivered, ResponseKind::Seen, ResponseKind::Clicked] {
            say(3, kind);
        }
    }
    assert_eq!(say(4, ResponseKind::Rejected), ["offer:data-s"]);
}

#[test]
fn a_refusal_counts_however_many_newer_ones_there_are() {
    let rule =
        SuppressionRule { duration_ms: None, ..rule(ResponseKind::Rejected, 1, None, SuppressScope::Offer) };
    let mut refusals = Refusals::default();
    for _ in 0..=RESPONSES_MAX {
        record(&mut refusals, (9, ResponseKind::Rejected, ResponseBy::Customer, 0), &rule);
    }
    assert_eq!(
        record(&mut refusals, (1, ResponseKind::Rejected, ResponseBy::Customer, 2), &rule),
        ["offer:phone"]
    );
}
