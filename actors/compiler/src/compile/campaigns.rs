//! Detects overlapping exclusive campaigns. A customer in both segments gets the offers of both, so neither is exclusive.

use super::context::CompileContext;
use crate::text::FilePosition;
use playbook::base::sort::SharedSort;
use playbook::contact_rules::CalendarEntry;
use playbook::rules::{Comparison, Literal, Predicate, Test};
use playbook::{Rule, TagValue};

/// Each campaign is compared with at most this many later ones.
const COMPARED_MAX: usize = 256;
/// Maximum predicates examined per segment.
const PREDICATES_MAX: usize = 16;

/// Warns about exclusive entries whose dates overlap and whose segments may overlap.
pub fn check_exclusive(entries: &[CalendarEntry], positions: &[FilePosition], cx: &mut CompileContext<'_>) {
    let mut exclusive: Vec<(&CalendarEntry, FilePosition)> =
        entries.iter().zip(positions.iter().copied()).filter(|(entry, _)| entry.exclusive).collect();
    exclusive.shared_sort_by_key(|(entry, _)| entry.from);
    for (ix, (entry, _)) in exclusive.iter().enumerate() {
        if cx.is_advice_limit_reached() {
            return;
        }
        let may_share_customers = |(other, _): &&(&CalendarEntry, FilePosition)| {
            let (Some(segment), Some(other_segment)) = (&entry.segment, &other.segment) else { return true };
            !are_disjoint(segment, other_segment)
        };
        let concurrent =
            exclusive[ix + 1..].iter().take(COMPARED_MAX).take_while(|(other, _)| other.from < entry.to);
        for (other, at) in concurrent.filter(may_share_customers) {
            let message = format!(
                "calendar entries {} and {} are exclusive over the same days: customers in both get the \
                 offers of both",
                entry.id, other.id
            );
            cx.advise(
                "calendar_overlap",
                *at,
                message,
                "change the dates, or let their segments exclude each other",
            );
        }
    }
}

/// Whether a pair of predicates on the same tag proves the segments disjoint.
fn are_disjoint(left: &Rule, right: &Rule) -> bool {
    let [left, right] = [left, right].map(|rule| rule.predicates().iter().take(PREDICATES_MAX));
    let excludes = |a: &Predicate, b: &Predicate| a.tag == b.tag && are_contradictory(&a.test, &b.test);
    left.clone().any(|a| right.clone().any(|b| excludes(a, b)))
}

fn are_contradictory(left: &Test, right: &Test) -> bool {
    match (left, right) {
        (Test::AbsentOr(_), Test::AbsentOr(_)) => false,
        (Test::AbsentOr(left), right) | (right, Test::AbsentOr(left)) => are_contradictory(left, right),
        (Test::Is(left), Test::Is(right)) => left != right,
        (Test::Enum { values, negated: false }, right) | (right, Test::Enum { values, negated: false }) => {
            values.iter().all(|value| right.accepts(&TagValue::Enum(*value)) == Some(false))
        }
        _ => match (values(left), values(right)) {
            (Some(values), _) => values.iter().all(|value| right.accepts(value) == Some(false)),
            (_, Some(values)) => values.iter().all(|value| left.accepts(value) == Some(false)),
            _ => is_entirely_below(left, right) || is_entirely_below(right, left),
        },
    }
}

/// The values that pass the test, if it enumerates them.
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

/// Whether every value that passes `left` is less than every value that passes `right`.
fn is_entirely_below(left: &Test, right: &Test) -> bool {
    let (Test::Compare(below, upper_bound), Test::Compare(above, lower_bound)) = (left, right) else {
        return false;
    };
    let bounds = [upper_bound, lower_bound].map(|bound| bound.scalar().as_number());
    let [Some(upper_bound), Some(lower_bound)] = bounds else { return false };
    match (below, above) {
        (Comparison::LessOrEqual, Comparison::GreaterOrEqual) => upper_bound < lower_bound,
        (Comparison::Less | Comparison::LessOrEqual, Comparison::Greater | Comparison::GreaterOrEqual) => {
            upper_bound <= lower_bound
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn overlapping_exclusive_campaigns_get_a_warning() {
        let check = |left: &str, right: &str, overlaps: bool| {
            let text = format!(
                "tags: [{{id: age, type: int}}, {{id: kind, type: enum, values: [a, b, c]}}, {{id: fan, type: bool}}, {{id: city, type: string}}]\n\
                 offers: [{{id: a, kind: info, value: {{clv: 1}}}}]\ncalendar:\n  \
                 - {{id: first, {left}, exclusive: true}}\n  - {{id: second, {right}, exclusive: true}}\n"
            );
            let compiled =
                compile(&[("p.yaml".into(), text)], &Dictionary::default()).expect("valid playbook");
            let warnings: Vec<String> = compiled.warnings.iter().map(ToString::to_string).collect();
            let expected = "p.yaml:5: warning: calendar entries first and second are exclusive over the same days: customers in both \
                            get the offers of both; change the dates, or let their segments exclude each other";
            assert_eq!(
                warnings,
                overlaps.then_some(expected).into_iter().collect::<Vec<_>>(),
                "{left} and {right}"
            );
        };
        let days = "from: 2026-12-01, to: 2026-12-10";
        let check_segments = |left: &str, right: &str, overlaps: bool| {
            check(
                &format!("segment: \"{left}\", {days}"),
                &format!("segment: \"{right}\", {days}"),
                overlaps,
            );
        };
        check(days, days, true);
        check(days, "from: 2026-12-10, to: 2026-12-20", true);
        check(days, "from: 2026-12-11, to: 2026-12-20", false);
        check(days, &format!("segment: t.fan, {days}"), true);
        check_segments("t.kind == 'a'", "t.kind in ['b', 'c']", false);
        check_segments("t.kind == 'a' && t.age > 5", "t.kind != 'a'", false);
        check_segments("t.kind == 'a'", "t.kind in ['a', 'c']", true);
        check_segments("t.fan", "!t.fan", false);
        check_segments("t.fan", "!has(t.fan) || !t.fan", false);
        check_segments("t.fan", "t.age > 5", true);
        check_segments("t.age < 30", "t.age >= 30", false);
        check_segments("t.age <= 30", "t.age >= 30", true);
        check_segments("t.age == 30", "t.age > 30", false);
        check_segments("t.city == 'Ulm'", "t.city == 'Bonn'", false);
    }
}
