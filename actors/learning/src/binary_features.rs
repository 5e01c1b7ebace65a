//! Binary features, derived from the tags' declarations and observed values.
//!
//! A categorical tag yields a feature per common value, a numeric tag one per quantile. The derivation is automatic and
//! deterministic. [`crate::regression`] selects the features that are relevant to an outcome.

use playbook::affinity::tag_as_f64;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The maximum number of features of a model that is trained on the sample.
pub const FEATURES_MAX: usize = 256;
/// The customers that features are derived from.
const LOOKED_AT: usize = 4_096;
/// A feature has to separate at least this many customers.
const SIDE_MIN: usize = 3;
/// Or than this part of all.
const SIDE_PART: usize = 500;
/// Steps in the spread of a number.
const STEPS: usize = 8;

/// A condition on a customer or request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum BinaryFeature {
    /// Whether the request came from this channel.
    Channel(Name),
    /// Whether a tag passes a test.
    Tag(TagNumber, TagTest),
}

/// What a tag's value is tested for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TagTest {
    /// It has one.
    Known,
    Is(TagValue),
    AtLeast(f64),
}

/// The indices of the features that hold for a customer.
pub type ActiveFeatures = SmallVec<[u16; 64]>;

impl BinaryFeature {
    /// `None`: it tests the channel.
    pub fn tag(&self) -> Option<TagNumber> {
        if let BinaryFeature::Tag(tag, _) = self { Some(*tag) } else { None }
    }
}

impl TagTest {
    pub(crate) fn holds(&self, value: &TagValue) -> bool {
        match self {
            TagTest::Known => true,
            TagTest::Is(wanted) => value == wanted,
            TagTest::AtLeast(least) => tag_as_f64(value).is_some_and(|number| number >= *least),
        }
    }
}

/// A customer's active features. Consecutive features of one tag share a lookup.
pub fn active_features<'a>(
    features: &[BinaryFeature],
    channel: &str,
    mut tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
) -> ActiveFeatures {
    let mut held = ActiveFeatures::new();
    let mut last: Option<(TagNumber, Option<&TagValue>)> = None;
    for (ix, one) in features.iter().enumerate() {
        let holds = match one {
            BinaryFeature::Channel(name) => **name == *channel,
            BinaryFeature::Tag(asked, test) => {
                let value = match last {
                    Some((known, value)) if known == *asked => value,
                    _ => tag(*asked),
                };
                last = Some((*asked, value));
                value.is_some_and(|value| test.holds(value))
            }
        };
        if holds {
            held.push(ix as u16);
        }
    }
    held
}

/// The same of tags that are sorted by number.
pub fn active_features_of(
    features: &[BinaryFeature],
    channel: &str,
    tags: &[(TagNumber, TagValue)],
) -> ActiveFeatures {
    active_features(features, channel, |tag| {
        Some(&tags[tags.binary_search_by_key(&tag, |one| one.0).ok()?].1)
    })
}

/// What was known of a customer: the channel, where it matters, and tags.
pub type Known<'a> = (Option<&'a Name>, &'a [(TagNumber, TagValue)]);

/// The channels and the tags' values of a sample of customers.
pub(crate) struct Survey<'a> {
    pub customers: usize,
    pub channels: Vec<(usize, BinaryFeature)>,
    /// Sorted by tag.
    pub values: Vec<(TagNumber, Vec<&'a TagValue>)>,
}

pub(crate) fn survey<'a>(customers: &[Known<'a>]) -> Survey<'a> {
    let sample = customers.iter().step_by(customers.len().div_ceil(LOOKED_AT).max(1));
    let mut channels: BTreeMap<&Name, usize> = BTreeMap::new();
    let mut values: Vec<(TagNumber, Vec<&TagValue>)> = Vec::new();
    for (channel, tags) in sample.clone() {
        channel.iter().for_each(|channel| *channels.entry(channel).or_default() += 1);
        let mut next = 0;
        for (tag, value) in *tags {
            if values.get(next).is_none_or(|known| known.0 != *tag) {
                next = values.binary_search_by_key(tag, |known| known.0).unwrap_or_else(|place| {
                    values.insert(place, (*tag, Vec::new()));
                    place
                });
            }
            values[next].1.push(value);
            next += 1;
        }
    }
    let channels =
        channels.into_iter().map(|(name, count)| (count, BinaryFeature::Channel(Name::clone(name))));
    Survey { customers: sample.len(), channels: channels.collect(), values }
}

/// The fewest of so many customers that a feature has to set apart.
pub(crate) fn side_min(customers: usize) -> usize {
    SIDE_MIN.max(customers / SIDE_PART)
}

/// The features that split these customers most evenly, for models that have no single outcome to select them by.
pub fn derive_features(customers: &[Known<'_>], features_max: usize) -> Vec<BinaryFeature> {
    let Survey { customers: all, channels: mut found, values } = survey(customers);
    for (tag, values) in values {
        let mut add = |count, test| found.push((count, BinaryFeature::Tag(tag, test)));
        add(values.len(), TagTest::Known);
        let numbers: Vec<f64> = values.iter().filter_map(|value| tag_as_f64(value)).collect();
        if numbers.is_empty() {
            common_values(&values).into_iter().for_each(|(count, value)| add(count, TagTest::Is(value)));
        } else {
            steps(numbers).into_iter().for_each(|(count, step)| add(count, TagTest::AtLeast(step)));
        }
    }
    let side = |count: usize| count.min(all - count);
    found.retain(|(count, _)| side(*count) >= side_min(all));
    let mut kept: Vec<usize> = (0..found.len()).collect();
    kept.shared_sort_by_key(|ix| std::cmp::Reverse(side(found[*ix].0)));
    kept.truncate(features_max);
    kept.sort_unstable();
    kept.into_iter().map(|ix| found[ix].1.clone()).collect()
}

/// Values that are no numbers, and how many customers have each.
pub(crate) fn common_values(values: &[&TagValue]) -> Vec<(usize, TagValue)> {
    let mut counts: BTreeMap<(u64, &str), (usize, &TagValue)> = BTreeMap::new();
    for value in values {
        let key = match value {
            TagValue::Bool(yes) => (u64::from(*yes), ""),
            TagValue::Enum(number) => (u64::from(*number), ""),
            TagValue::Text(text) => (0, &**text),
            TagValue::Int(_) | TagValue::Number(_) | TagValue::Time(_) => continue,
        };
        counts.entry(key).or_insert((0, *value)).0 += 1;
    }
    counts.into_values().map(|(count, value)| (count, value.clone())).collect()
}

/// Steps between numbers, and how many customers have reached each: between all of a few, else so that about as many
/// customers lie between any two.
pub(crate) fn steps(mut numbers: Vec<f64>) -> Vec<(usize, f64)> {
    numbers.sort_unstable_by(f64::total_cmp);
    let mut starts: Vec<usize> = (1..numbers.len()).filter(|at| numbers[at - 1] < numbers[*at]).collect();
    if starts.len() >= STEPS {
        // Quantiles are recomputed above a very common value, such as 0.
        let mut last = 0;
        let next = |left: usize| {
            let after = starts.partition_point(|start| *start <= last + (numbers.len() - last) / left);
            last = *starts[after.saturating_sub(1)..].iter().find(|start| **start > last)?;
            Some(last)
        };
        starts = (2..=STEPS).rev().map_while(next).collect();
    }
    starts.into_iter().map(|start| (numbers.len() - start, numbers[start])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tags(tags: &[(u32, TagValue)]) -> Vec<(TagNumber, TagValue)> {
        tags.iter().map(|(tag, value)| (TagNumber(*tag), value.clone())).collect()
    }

    #[test]
    fn features_are_derived_from_observed_values() {
        let of = |n: u32| {
            let mut known = vec![
                (1, TagValue::Enum((n % 2) as u16)),
                (2, TagValue::Number(f64::from(n))),
                (3, TagValue::Int(i64::from(n % 3))),
                (4, TagValue::Bool(true)),
            ];
            if n < 20 {
                known.push((5, TagValue::Text("red".into())));
            }
            tags(&known)
        };
        let (app, customers) = (Name::from("app"), (0..80).map(of).collect::<Vec<_>>());
        let known: Vec<Known<'_>> = customers.iter().map(|tags| (Some(&app), &tags[..])).collect();
        let features = derive_features(&known, FEATURES_MAX);
        let of_tag = |tag: u32| -> Vec<&TagTest> {
            let test = |one| match one {
                &BinaryFeature::Tag(TagNumber(number), ref test) if number == tag => Some(test),
                _ => None,
            };
            features.iter().filter_map(test).collect()
        };
        assert_eq!(of_tag(1), [&TagTest::Is(TagValue::Enum(0)), &TagTest::Is(TagValue::Enum(1))]);
        let steps = [10.0, 20.0, 30.0, 40.0, 50.0, 60.0, 70.0].map(TagTest::AtLeast);
        assert_eq!(of_tag(2), steps.iter().collect::<Vec<_>>());
        assert_eq!(of_tag(3), [&TagTest::AtLeast(1.0), &TagTest::AtLeast(2.0)]);
        assert!(of_tag(4).is_empty(), "everybody has it");
        assert_eq!(of_tag(5), [&TagTest::Known, &TagTest::Is(TagValue::Text("red".into()))]);
        let value = TagValue::Number(35.0);
        let held = active_features(&features, "app", |tag| (tag == TagNumber(2)).then_some(&value));
        assert_eq!(held.len(), 3, "10, 20 and 30 are reached");
    }

    #[test]
    fn ties_at_the_feature_limit_keep_the_first() {
        let tags = |n: i64| (0..5).map(|tag| (TagNumber(tag), TagValue::Int(n % 2))).collect::<Vec<_>>();
        let customers: Vec<_> = (0..10).map(tags).collect();
        let known: Vec<Known<'_>> = customers.iter().map(|tags| (None, &tags[..])).collect();
        assert_eq!(
            derive_features(&known, 2),
            [0, 1].map(|tag| BinaryFeature::Tag(TagNumber(tag), TagTest::AtLeast(1.0)))
        );
    }
}
