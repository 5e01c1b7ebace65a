//! The functions on dates, numbers and texts.

use crate::fixture::at;
use playbook::rules::Scope;
use playbook::rules::inputs_map::InputsMap;
use playbook::{Dictionary, Formula};

fn evaluate(text: &str) -> Result<Option<f64>, String> {
    let formula = Formula::number(text, &Scope::new(&Dictionary::default()))
        .map_err(|errors| errors[0].message.clone())?;
    Ok(formula.value(&InputsMap::new(at("2027-03-01T12:00:00Z"))))
}

#[test]
fn a_call_has_its_value_or_is_unknown() {
    for (text, expected) in [
        ("round(2.5)", Some(3.0)),
        ("round(-2.5)", Some(-3.0)),
        ("floor(-1.2)", Some(-2.0)),
        ("ceil(1.1 * 10)", Some(11.0)),
        ("ceil(1e300)", Some(1e300)),
        ("min(3, 1.5, 2)", Some(1.5)),
        ("max(3, 1.5, 4)", Some(4.0)),
        ("max(3, c.absent)", None),
        ("number(' 3. ')", Some(3.0)),
        ("number('-2.5')", Some(-2.5)),
        ("number('')", None),
        ("number('1e3')", None),
        ("number('inf')", None),
        ("number('3 of 10')", None),
        ("hour(now())", Some(12.0)),
        ("weekday(now()) * 10 + weekday(add_days(now(), -1))", Some(17.0)),
        ("days_since(add_days(now(), -1.5))", Some(1.5)),
        ("1 > 2 ? c.absent : 2 > 1 ? 3 : 4", Some(3.0)),
        ("c.absent > 1 ? 1 : 1", None),
        ("days_since(date('2027-02-28'))", Some(1.5)),
        ("days_to_anniversary(date('1960-03-01'))", Some(0.0)),
        ("days_to_anniversary(date('2000-02-28'))", Some(364.0)),
        ("days_to_anniversary(date('2000-02-29'))", Some(365.0)),
    ] {
        assert_eq!(evaluate(text), Ok(expected), "{text}");
    }
}

#[test]
fn a_wrong_call_does_not_compile() {
    for (text, expected) in [
        ("days_since(date('2027-02-29'))", "is not a date"),
        ("days_since(date('2027-02-01T10:00'))", "is not a date"),
        ("days_since(date(c.day))", "one date in quotes"),
        ("true ? 1 : 'a'", "between a number and a string"),
        ("1 ? 1 : 2", "where true or false is needed"),
        ("add_days(1, now())", "where a time is needed"),
        ("min(1)", "min() is given 1"),
        ("round('1')", "where a number is needed"),
        ("days_to_anniversary(1)", "where a time is needed"),
    ] {
        let message = evaluate(text).expect_err(text);
        assert!(message.contains(expected), "{text}: {message}");
    }
}
