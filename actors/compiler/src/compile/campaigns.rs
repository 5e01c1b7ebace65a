//! Detects overlapping exclusive campaigns. A customer in both segments gets the offers of both, so neither is exclusive.

use super::look_up::LookUp;
use crate::text::FilePosition;
use playbook::base::sort::SharedSort;
use playbook::contact_rules::CalendarEntry;
use playbook::rules::{Comparison, Literal, Predicate, Test};
use playbook::{Rule, TagValue};

/// Each campaign is compared with at most this many later ones.
const COMPARED_MAX: usize = 256;
/// Maximum predicates examined per segment.
const PARTS_MAX: usize = 16;

/// Warns of exclusive entries over the same days that the same people may be in.
pub fn check_exclusive(entries: &[CalendarEntry], places: &[FilePosition], look_up: &mut LookUp<'_>) {
    let mut exclusive: Vec<(&CalendarEntry, FilePosition)> =
        entries.iter().zip(places.iter().copied()).filter(|(entry, _)| entry.exclusive).collect();
    exclusive.shared_sort_by_key(|(entry, _)| entry.from);
    for (place, (one, _)) in exclusive.iter().enumerate() {
        if look_up.has_advised_enough() {
            return;
        }
        let meets = |(other, _): &&(&CalendarEntry, FilePosition)| {
            let (Some(one), Some(other)) = (&one.segment, &other.segment) else { return true };
            !exclude_each_other(one, other)
        };
        let during =
            exclusive[place + 1..].iter().take(COMPARED_MAX).take_while(|(other, _)| other.from < one.to);
        for (other, at) in during.filter(meets) {
            let what = format!(
                "calendar entries {} and {} are exclusive over the same days: customers in both get the \
                 offers of both",
                one.id, other.id
            );
            look_up.advise(*at, what, "change the dates, or let their segments exclude each other");
        }
    }
}

/// Whether a pair of predicates on the same tag proves the segments disjoint.
fn exclude_each_other(one: &Rule, other: &Rule) -> bool {
    let [one, other] = [one, other].map(|rule| rule.predicates().iter().take(PARTS_MAX));
    let excludes = |a: &Predicate, b: &Predicate| a.tag == b.tag && is_never_both(&a.test, &b.test);
    one.clone().any(|a| other.clone().any(|b| excludes(a, b)))
}

fn is_never_both(one: &Test, other: &Test) -> bool {
    match (one, other) {
        (Test::AbsentOr(_), Test::AbsentOr(_)) => false,
        (Test::AbsentOr(one), other) | (other, Test::AbsentOr(one)) => is_never_both(one, other),
        (Test::Is(one), Test::Is(other)) => one != other,
        (Test::Enum { values, negated: false }, other) | (other, Test::Enum { values, negated: false }) => {
            values.iter().all(|value| other.accepts(&TagValue::Enum(*value)) == Some(false))
        }
        _ => match (values(one), values(other)) {
            (Some(values), _) => values.iter().all(|value| other.accepts(value) == Some(false)),
            (_, Some(values)) => values.iter().all(|value| one.accepts(value) == Some(false)),
            _ => is_beyond(one, other) || is_beyond(other, one),
        },
    }
}

/// The only values that pass.
fn values(test: &Test) -> Option<Vec<TagValue>> {
    let value = |literal: &Literal| match literal {
        Literal::Bool(value) => TagValue::Bool(*value),
        Literal::Int(value) => TagValue::Int(*value),
        Literal::Number(value) => TagValue::Number(*value),
        Literal::Text(value) => TagValue::Text(value.as_ref().into()),
    };
    match test {
        Test::Compare(Comparison::Equal, literal) => Some(vec![value(literal)]),
        Test::In(literals) => Some(literals.iter().map(value).collect()),
        _ => None,
    }
}

/// Whether all that passes the one is less than all that passes the other.
fn is_beyond(one: &Test, other: &Test) -> bool {
    let (Test::Compare(below, most), Test::Compare(above, least)) = (one, other) else { return false };
    let (Some(most), Some(least)) = (number(most), number(least)) else { return false };
    match (below, above) {
        (Comparison::LessOrEqual, Comparison::GreaterOrEqual) => most < least,
        (Comparison::Less | Comparison::LessOrEqual, Comparison::Greater | Comparison::GreaterOrEqual) => {
            most <= least
        }
        _ => false,
    }
}

fn number(literal: &Literal) -> Option<f64> {
    match literal {
        Literal::Int(int) => Some(*int as f64),
        Literal::Number(number) => Some(*number),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn overlapping_exclusive_campaigns_get_a_warning() {
        let check = |one: &str, other: &str, meets: bool| {
            let text = format!(
                "tags: [{{id: age, type: int}}, {{id: kind, type: enum, values: [a, b, c]}}, {{id: fan, type: bool}}, {{id: city, type: string}}]\n\
                 offers: [{{id: a, kind: info, value: {{clv: 1}}}}]\ncalendar:\n  \
                 - {{id: first, {one}, exclusive: true}}\n  - {{id: second, {other}, exclusive: true}}\n"
            );
            let compiled = compile(&[("p.yaml".into(), text)], &Dictionary::default()).expect("sound");
            let told: Vec<String> = compiled.warnings.iter().map(ToString::to_string).collect();
            let expected = "p.yaml:5: warning: calendar entries first and second are exclusive over the same days: customers in both \
                            get the offers of both; change the dates, or let their segments exclude each other";
            assert_eq!(told, meets.then_some(expected).into_iter().collect::<Vec<_>>(), "{one} and {other}");
        };
        let days = "from: 2026-12-01, to: 2026-12-10";
        let segments = |one: &str, other: &str, meets: bool| {
            check(&format!("segment: \"{one}\", {days}"), &format!("segment: \"{other}\", {days}"), meets);
        };
        check(days, days, true);
        check(days, "from: 2026-12-10, to: 2026-12-20", true);
        check(days, "from: 2026-12-11, to: 2026-12-20", false);
        check(days, &format!("segment: t.fan, {days}"), true);
        segments("t.kind == 'a'", "t.kind in ['b', 'c']", false);
        segments("t.kind == 'a' && t.age > 5", "t.kind != 'a'", false);
        segments("t.kind == 'a'", "t.kind in ['a', 'c']", true);
        segments("t.fan", "!t.fan", false);
        segments("t.fan", "!has(t.fan) || !t.fan", false);
        segments("t.fan", "t.age > 5", true);
        segments("t.age < 30", "t.age >= 30", false);
        segments("t.age <= 30", "t.age >= 30", true);
        segments("t.age == 30", "t.age > 30", false);
        segments("t.city == 'Ulm'", "t.city == 'Bonn'", false);
    }
}
