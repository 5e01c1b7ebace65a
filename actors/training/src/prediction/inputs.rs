//! Judges a prediction's inputs one by one: which identify a customer, and which predicts best by itself.

use super::Example;
use super::quality::{Judge, amount_cap};
use learning::binary_features::{CUSTOMERS_MIN, value_of};
use playbook::affinity::tag_as_f64;
use playbook::experiments::Measure;
use playbook::{Playbook, TagKind, TagNumber, TagValue};
use std::collections::{HashMap, HashSet};

/// A number predicts the mean outcome of its band, among this many of equal size.
const BANDS: usize = 20;

/// The customers who are alike in one tag.
#[derive(PartialEq, Eq, Hash)]
enum Group<'a> {
    Missing,
    Numbered(usize),
    Named(&'a str),
}

/// The imported strings and whole numbers in which nearly all customers differ, such as an account number. It may follow the order of sign-up.
pub fn identifiers(inputs: &[TagNumber], examples: &[&Example], playbook: &Playbook) -> Vec<TagNumber> {
    let is_identifier = |number: &TagNumber| {
        let Some(tag) = playbook.tags.get(number) else { return false };
        let is_measured = tag.has_formula || tag.derived.is_some() || tag.is_accumulated;
        if tag.kind != TagKind::Text && (tag.kind != TagKind::Int || is_measured) {
            return false;
        }

        let key = |value| match value {
            &TagValue::Int(int) => Group::Numbered(int as usize),
            value => group(Some(value), &[]),
        };
        let values = Vec::from_iter(examples.iter().filter_map(|example| value_of(&example.tags, *number)));
        let distinct: HashSet<Group<'_>> = values.iter().copied().map(key).collect();
        values.len() >= CUSTOMERS_MIN && distinct.len() * 100 >= values.len() * 99
    };
    inputs.iter().copied().filter(is_identifier).collect()
}

/// The input with the highest accuracy on the `later` examples.
pub fn best_single(
    inputs: &[TagNumber],
    earlier: &[&Example],
    later: &[&Example],
    judge: &Judge,
) -> Option<(TagNumber, f64)> {
    let cap = amount_cap(&Vec::from_iter(earlier.iter().map(|example| example.label)));
    let accuracy = |tag: TagNumber| {
        let by_group = judge.accuracy(&group_means(tag, earlier, later, cap));
        match judge.measure {
            Measure::Rate => by_group.max(auc_of_values(tag, later, judge)),
            Measure::Amount => by_group,
        }
    };
    inputs.iter().map(|tag| (*tag, accuracy(*tag))).max_by(|a, b| a.1.total_cmp(&b.1))
}

/// Of the number itself, rising or falling, with missing values at either end.
fn auc_of_values(tag: TagNumber, examples: &[&Example], judge: &Judge) -> f64 {
    let auc = |missing: f64| {
        let auc = judge.accuracy(&Vec::from_iter(
            examples.iter().map(|example| number(example, tag).unwrap_or(missing)),
        ));
        auc.max(1.0 - auc)
    };
    auc(f64::MIN).max(auc(f64::MAX))
}

/// For each later example, the mean label of the earlier ones in its group.
fn group_means(tag: TagNumber, earlier: &[&Example], later: &[&Example], cap: f64) -> Vec<f64> {
    let mut numbers = Vec::from_iter(earlier.iter().filter_map(|example| number(example, tag)));
    numbers.sort_unstable_by(f64::total_cmp);
    let cuts =
        Vec::from_iter((1..BANDS).filter_map(|band| numbers.get(numbers.len() * band / BANDS).copied()));

    // Each group starts with one average customer, so that no mean is zero.
    let mean = earlier.iter().map(|example| example.label.min(cap)).sum::<f64>() / earlier.len() as f64;
    let mut groups: HashMap<Group<'_>, (f64, f64)> = HashMap::new();
    for example in earlier {
        let (sum, count) = groups.entry(group(value_of(&example.tags, tag), &cuts)).or_insert((mean, 1.0));
        *sum += example.label.min(cap);
        *count += 1.0;
    }

    let of_group = |example: &&Example| groups.get(&group(value_of(&example.tags, tag), &cuts)).copied();
    later.iter().map(of_group).map(|group| group.map_or(mean, |(sum, count)| sum / count)).collect()
}

fn group<'a>(value: Option<&'a TagValue>, cuts: &[f64]) -> Group<'a> {
    match value {
        Some(TagValue::Bool(flag)) => Group::Numbered(usize::from(*flag)),
        Some(TagValue::Enum(value)) => Group::Numbered(usize::from(*value)),
        Some(TagValue::Text(text)) => Group::Named(text),
        value => value
            .and_then(tag_as_f64)
            .map_or(Group::Missing, |number| Group::Numbered(cuts.partition_point(|cut| *cut < number))),
    }
}

fn number(example: &Example, tag: TagNumber) -> Option<f64> {
    tag_as_f64(value_of(&example.tags, tag)?)
}
