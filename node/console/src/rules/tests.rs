use super::event_fields::EventFields;
use super::rows::{Rows, RuleVocabulary};
use super::to_single_line;
use crate::form::Form;
use compiler::compile::compile;
use node_web::access::caller::Caller;
use node_web::masks::TagMask;
use playbook::{Dictionary, Rule};
use std::sync::Arc;

const PLAYBOOK: &str = r"
tags:
  - {id: age, type: int}
  - {id: bill, type: number, money: true}
  - {id: contract, type: enum, values: [prepaid, post_paid]}
  - {id: app, type: bool, text: uses the app}
  - {id: city, type: string}
  - {id: end, type: time, text: contract end}
  - {id: risk, type: number, private: true}
events: [{type: topup, data: {amount: number}}]
audiences: [{id: vip, list: true, title: Top customers}]
offers: [{id: m, title: Data M, value: {clv: 1}}]
";

fn with_terms(test: impl Fn(&RuleVocabulary<'_>)) {
    let files = [("all.yaml".to_owned(), PLAYBOOK.to_owned())];
    let playbook = Arc::new(compile(&files, &Dictionary::default()).expect("a valid playbook").playbook);
    test(&RuleVocabulary {
        is_partner: false,
        event: Some(EventFields::new(&playbook.events["topup"])),
        playbook: &playbook,
        mask: TagMask::new(Caller::Unauthenticated, Some(Arc::clone(&playbook))),
    });
}

#[test]
fn an_events_field_is_named_as_such_even_if_the_event_is_unknown() {
    with_terms(|terms| assert_eq!(terms.sentence("data.product != 'x'"), "The event's product is not “x”"));
}

#[test]
fn a_rule_opens_as_rows_that_give_the_same_rule_and_reads_as_a_sentence() {
    with_terms(|terms| {
        let check = |rule: &str, sentence: &str| {
            assert!(Rule::compile(rule, &terms.scope()).is_ok(), "{rule}");
            assert_eq!(Rows::parse(terms, rule).expect(rule).to_code(terms).as_deref(), Ok(rule));
            assert_eq!(terms.sentence(rule), sentence);
        };
        check("t.contract == 'post_paid' && t.age < 30", "Contract is post paid and age is less than 30");
        check("t.age >= 18 && t.age <= 29 || t.app", "Age is between 18 and 29 or uses the app");
        check("t.age >= 65 || t.age <= 17", "Age is at least 65 or age is at most 17");
        check(
            "!t.app && (!has(t.bill) || t.bill > 19.9)",
            "“uses the app” does not apply and (bill is unknown or bill is more than 19.90)",
        );
        check("data.amount >= 20 && t.app", "The event's amount is at least 20 and uses the app");
        check("t.bill != 1.125", "Bill is not 1.125");
        check("!(t.age > 10000)", "Not (age is more than 10,000)");
        check("!(owns('m') || !owns('x'))", "Not (owns “Data M” or does not own “x”)");
        check(
            "!(t.app && !in_audience('vip'))",
            "Not (uses the app and is not in the audience “Top customers”)",
        );
        check("!(t.contract in ['prepaid', 'post_paid'])", "Contract is none of prepaid, post paid");
        check(
            r"t.city in ['Ulm', 'L\'Aquila'] && t.age in [1, 2]",
            "City is one of “Ulm”, “L'Aquila” and age is one of 1, 2",
        );
        check(
            "days_since(t.end) >= -30 && days_since(t.end) <= 0",
            "Contract end is within the next 30 days",
        );
        check("days_since(t.end) >= 0 && days_since(t.end) <= 1", "Contract end is within the last 1 day");
        check("t.end >= date('2026-01-31')", "Contract end is on or after 2026-01-31");
        check("days_to_anniversary(t.end) == 0", "Contract end has its anniversary today");
        check("days_to_anniversary(t.end) <= 7", "Contract end has its anniversary within 7 days");
        check("number(t.city) <= 6", "City is a number of at most 6");
        check("days_since(t.end) < -60", "Contract end is more than 60 days ahead");
        check("!responded('rejected', '*', 30)", "Did not decline any offer in the last 30 days");
    });
}

#[test]
fn discovered_rules_read_without_their_guards() {
    with_terms(|terms| {
        for (rule, sentence) in [
            ("has(t.age) && t.age >= 30.0 && has(t.city)", "Age is at least 30 and city is known"),
            ("!(has(t.age) && t.age >= 30.0)", "Age is less than 30 (or unknown)"),
            ("!(has(t.contract) && t.contract == 'prepaid')", "Contract is not prepaid (or unknown)"),
            ("!(has(t.app) && t.app == false)", "Uses the app (or unknown)"),
            ("!(has(t.city) && t.age >= 30)", "Not (city is known and age is at least 30)"),
        ] {
            assert_eq!(terms.sentence(rule), sentence);
        }
    });
}

#[test]
fn other_rules_stay_code_and_name_no_private_tag() {
    with_terms(|terms| {
        let check = |rule: &str, sentence: &str| {
            assert!(Rows::parse(terms, rule).is_none(), "{rule}");
            assert_eq!(terms.sentence(rule), sentence);
        };
        check("t.bill > 2 * (t.age + 1)", "Bill is more than 2 × (age + 1)");
        check("ceil(t.bill) > min(t.age, 5)", "Bill rounded up is more than the lowest of (age, 5)");
        check("c.channel == 'sms'", "Channel is “sms”");
        check("t.city in ['a, b']", "City is one of “a, b”");
        check("t.app && t.risk * 2 > 0.7", "Uses the app and a private condition holds");
        check("!has(t.risk)", "A private condition holds");
        check("a condition on a private tag", "a condition on a private tag");
    });
}

#[test]
fn a_typed_number_means_what_was_typed_or_is_refused() {
    with_terms(|terms| {
        let code = |subject: &str, operator: &str, value: &str| {
            let row = [
                ("r.1.subject", subject),
                ("r.1.operator", operator),
                ("r.1.value", value),
                ("r.1.depth", "9"),
            ];
            Rows::from_form(terms, "r", &Form::from_pairs(&row), "add:0")
                .to_code(terms)
                .map_err(|errors| errors[&1].clone())
        };
        assert_eq!(code("t.bill", ">", "19,90").as_deref(), Ok("t.bill > 19.9"));
        assert_eq!(code("t.age", ">", "10.000").as_deref(), Ok("t.age > 10000"));
        assert_eq!(code("t.bill", "in", "1,5; 2, 3").as_deref(), Ok("t.bill in [1.5, 2, 3]"));
        assert!(code("t.bill", ">", "10.000").unwrap_err().contains("can mean 10000 or 10"));
        assert_eq!(code("t.risk", ">", "1").unwrap_err(), "Choose an attribute.");
        assert_eq!(code("t.city", ">", "a").unwrap_err(), "Choose an operator.");
    });
}

#[test]
fn joining_lines_never_changes_a_rule() {
    assert_eq!(to_single_line("t.a &&\r\n  t.b").as_deref(), Ok("t.a && t.b"));
    assert!(to_single_line("t.a // first\n && t.b").is_err());
}
