//! Diagnostics for the lawful basis of tags and for purpose limitation.
#![allow(clippy::unwrap_used, reason = "a test stops at the first surprise")]

use super::compile;
use playbook::{Dictionary, LawfulBasisKind};

/// A playbook with one more tag, and one more key of its offer.
fn found(tag: &str, offer: &str) -> Vec<String> {
    let text = format!(
        "tags:\n  - {{id: age, type: int}}\n  - {{id: club, type: string, {tag}}}\noffers:\n  - {{id: a, value: {{clv: 1}}, {offer}}}\n"
    );
    match compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()) {
        Ok(_) => Vec::new(),
        Err(mistakes) => mistakes.iter().map(ToString::to_string).collect(),
    }
}

#[test]
fn a_basis_is_whole_or_refused_with_its_line() {
    let check = |tag: &str, expected: &str| {
        let found = found(tag, "lever: 0");
        match expected {
            "" => assert!(found.is_empty(), "{found:#?}"),
            _ => assert!(found.len() == 1 && found[0].starts_with(expected), "{tag}: {found:#?}"),
        }
    };
    check("basis: contract", "");
    check("basis: consent, consent: enrichment", "");
    check("basis: legitimate_interest, purposes: [service, regulatory]", "");
    check(
        "basis: consnt, consent: x",
        "p.yaml:3: tag club: consnt is not a lawful basis; did you mean consent?",
    );
    check("basis: consent", "p.yaml:3: tag club is based on consent, but names no purpose");
    check("basis: consent, consent: service", "p.yaml:3: tag club is based on consent to service, a purpose");
    check(
        "basis: contract, consent: enrichment",
        "p.yaml:3: tag club names a consent, but its basis is contract",
    );
    check("consent: enrichment", "p.yaml:3: tag club names a consent or purposes, and no basis");
    check("purposes: [service]", "p.yaml:3: tag club names a consent or purposes, and no basis");
    check(
        "basis: contract, purposes: [servce]",
        "p.yaml:3: tag club: unknown purpose servce; did you mean service?",
    );
}

#[test]
fn what_is_kept_for_one_purpose_is_read_for_no_other() {
    let bound = "basis: contract, purposes: [service]";
    let check = |offer: &str, expected: &str| {
        let found = found(bound, offer);
        match expected {
            "" => assert!(found.is_empty(), "{found:#?}"),
            _ => assert!(found.iter().any(|one| one.starts_with(expected)), "{offer}: {found:#?}"),
        }
    };
    check("purpose: service, kind: service, rules: {eligible: \"t.club == 'x'\"}", "");
    check("rules: {eligible: \"t.age > 3\"}", "");
    check(
        "rules: {suitable: \"t.club == 'x'\"}",
        "p.yaml:5: offer a, suitable: tag club may not be read for marketing;",
    );
    check(
        "purpose: telesales, rules: {eligible: \"has(t.club)\"}",
        "p.yaml:5: offer a, eligible: tag club may not be read for telesales;",
    );
    check(
        "affinity: [{tag: club, equals: x, weight: 1}]",
        "p.yaml:5: offer a, affinity: tag club may not be read for marketing;",
    );
    check(
        "content: {app: {title: \"{{ t.club }}\"}}",
        "p.yaml:5: offer a, content: tag club may not be read for marketing;",
    );
    let weights = "lever: 0}\ncontext_weights:\n  - {when: \"t.club == 'x'\", weight: 3, offer: a";
    check(weights, "p.yaml:7: context weight: tag club is restricted to service;");
    let journey = "lever: 0}\njourneys:\n  - {id: j, entry: {when: \"t.club == 'x'\"}, steps: [{id: s, goal: g, then: end}]";
    check(journey, "p.yaml:7: journey j: tag club is restricted to service;");
}

#[test]
fn grounds_are_those_of_the_law_and_each_has_a_word_of_its_own() {
    let mut words: Vec<&str> = LawfulBasisKind::NAMES.iter().map(|(word, _)| *word).collect();
    words.sort_unstable();
    words.dedup();
    assert_eq!(words.len(), 6);
}
