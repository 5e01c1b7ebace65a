//! Diagnostics for the lawful basis of tags and for purpose limitation.
#![allow(clippy::unwrap_used, reason = "tests panic on unexpected errors")]

use super::compile;
use playbook::{Dictionary, LawfulBasisKind};

/// Compiles a playbook with these extra keys on a tag and on its offer, and returns the errors.
fn compile_diagnostics(tag: &str, offer: &str) -> Vec<String> {
    let text = format!(
        "tags:\n  - {{id: age, type: int}}\n  - {{id: club, type: string, {tag}}}\noffers:\n  - {{id: a, value: {{clv: 1}}, {offer}}}\n"
    );
    match compile(&[("p.yaml".to_owned(), text)], &Dictionary::default()) {
        Ok(_) => Vec::new(),
        Err(diagnostics) => diagnostics.iter().map(ToString::to_string).collect(),
    }
}

#[test]
fn incomplete_basis_is_rejected_with_its_line() {
    let check = |tag: &str, expected: &str| {
        let diagnostics = compile_diagnostics(tag, "lever: 0");
        match expected {
            "" => assert!(diagnostics.is_empty(), "{diagnostics:#?}"),
            _ => assert!(
                diagnostics.len() == 1 && diagnostics[0].starts_with(expected),
                "{tag}: {diagnostics:#?}"
            ),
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
fn tag_is_readable_only_for_its_purposes() {
    let restricted_tag = "basis: contract, purposes: [service]";
    let check = |offer: &str, expected: &str| {
        let diagnostics = compile_diagnostics(restricted_tag, offer);
        match expected {
            "" => assert!(diagnostics.is_empty(), "{diagnostics:#?}"),
            _ => assert!(
                diagnostics.iter().any(|diagnostic| diagnostic.starts_with(expected)),
                "{offer}: {diagnostics:#?}"
            ),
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
fn lawful_bases_match_the_law_and_have_distinct_names() {
    let mut names: Vec<&str> = LawfulBasisKind::NAMES.iter().map(|(name, _)| *name).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), 6);
}
