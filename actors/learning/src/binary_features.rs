//! Binary features, derived from the tags' declarations and observed values.
//!
//! A categorical tag yields a feature per common value, a numeric tag one per quantile. The derivation is automatic and
//! deterministic. A regression selects the features that are relevant to an outcome.

use playbook::affinity::tag_as_f64;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The maximum number of features of a model that is trained on the sample.
pub const FEATURES_MAX: usize = 256;
/// No weight rests on fewer customers who have its feature, and no discovered group has fewer, because it might reveal what they did.
pub const CUSTOMERS_MIN: usize = 20;
/// Maximum number of customers that features are derived from.
const SAMPLE_SIZE_MAX: usize = 4_096;
/// A feature has to separate at least this many customers.
const SUPPORT_MIN: usize = 3;
/// A feature also has to separate at least one in this many customers.
const SUPPORT_DIVISOR: usize = 500;
/// The number of quantile bins of a numeric tag.
pub const QUANTILE_BINS: usize = 8;

/// A condition on a customer or request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum BinaryFeature {
    /// Whether the request came from this channel.
    Channel(Name),
    /// Whether a tag passes a test.
    Tag(TagNumber, TagTest),
}

/// A test on a tag's value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TagTest {
    /// The tag has a value.
    Known,
    Is(TagValue),
    AtLeast(f64),
}

/// The indices of the features that hold for a customer.
pub type ActiveFeatures = SmallVec<u16, 64>;

impl BinaryFeature {
    /// The tested tag, or `None` for a channel feature.
    pub fn tag(&self) -> Option<TagNumber> {
        if let BinaryFeature::Tag(tag, _) = self { Some(*tag) } else { None }
    }
}

impl TagTest {
    pub fn matches(&self, value: &TagValue) -> bool {
        match self {
            TagTest::Known => true,
            TagTest::Is(expected) => value == expected,
            TagTest::AtLeast(min) => tag_as_f64(value).is_some_and(|number| number >= *min),
        }
    }
}

/// A customer's active features. Consecutive features of one tag share a lookup.
pub fn active_features<'a>(
    features: &[BinaryFeature],
    channel: &str,
    mut tag: impl FnMut(TagNumber) -> Option<&'a TagValue>,
) -> ActiveFeatures {
    let mut active = ActiveFeatures::new();
    let mut last: Option<(TagNumber, Option<&TagValue>)> = None;
    for (ix, feature) in features.iter().enumerate() {
        let is_active = match feature {
            BinaryFeature::Channel(name) => **name == *channel,
            BinaryFeature::Tag(tag_number, test) => {
                let value = match last {
                    Some((cached, value)) if cached == *tag_number => value,
                    _ => tag(*tag_number),
                };
                last = Some((*tag_number, value));
                value.is_some_and(|value| test.matches(value))
            }
        };
        if is_active {
            active.push(ix as u16);
        }
    }
    active
}

/// Like [`active_features`], for tags that are sorted by number.
pub fn active_features_of(
    features: &[BinaryFeature],
    channel: &str,
    tags: &[(TagNumber, TagValue)],
) -> ActiveFeatures {
    active_features(features, channel, |tag| value_of(tags, tag))
}

/// Looks up a tag among tags that are sorted by number.
///
/// Two tags are at most as many places apart as their numbers differ. Numbers are mostly consecutive, so that usually finds a tag in three
/// reads, where each step of a binary search would miss the cache.
pub fn value_of(tags: &[(TagNumber, TagValue)], tag: TagNumber) -> Option<&TagValue> {
    let last_place = (tag.0.checked_sub(tags.first()?.0.0)? as usize).min(tags.len() - 1);
    let first_place = last_place.saturating_sub(tags[last_place].0.0.checked_sub(tag.0)? as usize);
    if tags[first_place].0 == tag {
        return Some(&tags[first_place].1);
    }

    let range = &tags[first_place..=last_place];
    Some(&range[range.binary_search_by_key(&tag, |(number, _)| *number).ok()?].1)
}

/// A customer's model inputs: the channel, if relevant, and the tags.
pub type FeatureInputs<'a> = (Option<&'a Name>, &'a [(TagNumber, TagValue)]);

/// The channels and the tags' values of a sample of customers.
pub struct ObservedValues<'a> {
    pub customers: usize,
    pub channels: Vec<(usize, BinaryFeature)>,
    /// Sorted by tag.
    pub values: Vec<(TagNumber, Vec<&'a TagValue>)>,
}

pub fn observed_values<'a>(customers: &[FeatureInputs<'a>]) -> ObservedValues<'a> {
    let sample = customers.iter().step_by(customers.len().div_ceil(SAMPLE_SIZE_MAX).max(1));
    let mut channels: BTreeMap<&Name, usize> = BTreeMap::new();
    let mut values: Vec<(TagNumber, Vec<&TagValue>)> = Vec::new();
    for (channel, tags) in sample.clone() {
        channel.iter().for_each(|channel| *channels.entry(channel).or_default() += 1);
        let mut next = 0;
        for (tag, value) in *tags {
            if values.get(next).is_none_or(|column| column.0 != *tag) {
                next = values.binary_search_by_key(tag, |column| column.0).unwrap_or_else(|index| {
                    values.insert(index, (*tag, Vec::new()));
                    index
                });
            }
            values[next].1.push(value);
            next += 1;
        }
    }
    let channels =
        channels.into_iter().map(|(name, count)| (count, BinaryFeature::Channel(Name::clone(name))));
    ObservedValues { customers: sample.len(), channels: channels.collect(), values }
}

/// The minimum number of customers that a feature has to separate in a sample of this size.
pub fn min_support(customers: usize) -> usize {
    SUPPORT_MIN.max(customers / SUPPORT_DIVISOR)
}

/// The features that split these customers most evenly, for models that have no single outcome to select them by.
pub fn derive_features(customers: &[FeatureInputs<'_>], features_max: usize) -> Vec<BinaryFeature> {
    derive_binned_features(customers, features_max, QUANTILE_BINS)
}

/// Like [`derive_features`], with this many quantile bins for a numeric tag.
pub fn derive_binned_features(
    customers: &[FeatureInputs<'_>],
    features_max: usize,
    bins: usize,
) -> Vec<BinaryFeature> {
    let ObservedValues { customers: total, channels: mut candidates, values } = observed_values(customers);
    for (tag, values) in values {
        let mut add = |count, test| candidates.push((count, BinaryFeature::Tag(tag, test)));
        add(values.len(), TagTest::Known);
        let numbers: Vec<f64> = values.iter().filter_map(|value| tag_as_f64(value)).collect();
        if numbers.is_empty() {
            common_values(&values).into_iter().for_each(|(count, value)| add(count, TagTest::Is(value)));
        } else {
            bin_thresholds(numbers, bins)
                .into_iter()
                .for_each(|(count, threshold)| add(count, TagTest::AtLeast(threshold)));
        }
    }
    let support = |count: usize| count.min(total - count);
    candidates.retain(|(count, _)| support(*count) >= min_support(total));
    let mut selected: Vec<usize> = (0..candidates.len()).collect();
    selected.shared_sort_by_key(|ix| std::cmp::Reverse(support(candidates[*ix].0)));
    selected.truncate(features_max);
    selected.sort_unstable();
    selected.into_iter().map(|ix| candidates[ix].1.clone()).collect()
}

/// The categorical values, each with its number of customers.
pub fn common_values(values: &[&TagValue]) -> Vec<(usize, TagValue)> {
    let mut counts: BTreeMap<(u64, &str), (usize, &TagValue)> = BTreeMap::new();
    for value in values {
        let key = match value {
            TagValue::Bool(flag) => (u64::from(*flag), ""),
            TagValue::Enum(number) => (u64::from(*number), ""),
            TagValue::Text(text) => (0, &**text),
            TagValue::Int(_) | TagValue::Number(_) | TagValue::Time(_) => continue,
        };
        counts.entry(key).or_insert((0, *value)).0 += 1;
    }
    counts.into_values().map(|(count, value)| (count, value.clone())).collect()
}

/// Thresholds, each with the number of values at or above it: between all distinct values if there are few, otherwise at quantiles.
pub fn quantile_thresholds(numbers: Vec<f64>) -> Vec<(usize, f64)> {
    bin_thresholds(numbers, QUANTILE_BINS)
}

fn bin_thresholds(mut numbers: Vec<f64>, bins: usize) -> Vec<(usize, f64)> {
    numbers.sort_unstable_by(f64::total_cmp);
    let mut starts: Vec<usize> = (1..numbers.len()).filter(|at| numbers[at - 1] < numbers[*at]).collect();
    if starts.len() >= bins {
        // Quantiles are recomputed above a very common value, such as 0.
        let mut last = 0;
        let next = |bins_left: usize| {
            let after = starts.partition_point(|start| *start <= last + (numbers.len() - last) / bins_left);
            last = *starts[after.saturating_sub(1)..].iter().find(|start| **start > last)?;
            Some(last)
        };
        starts = (2..=bins).rev().map_while(next).collect();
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
    fn a_tag_is_found_among_any_others() {
        for members in 0..1_u32 << 9 {
            let has = |number: &u32| members >> number & 1 == 1;
            let present =
                Vec::from_iter((0..9).filter(has).map(|number| (number, TagValue::Int(number.into()))));
            let present = tags(&present);

            for number in 0..11 {
                let expected = has(&number).then_some(TagValue::Int(number.into()));
                assert_eq!(value_of(&present, TagNumber(number)), expected.as_ref(), "{members:b}");
            }
        }
    }

    #[test]
    fn features_are_derived_from_observed_values() {
        let customer_tags = |n: u32| {
            let mut values = vec![
                (1, TagValue::Enum((n % 2) as u16)),
                (2, TagValue::Number(f64::from(n))),
                (3, TagValue::Int(i64::from(n % 3))),
                (4, TagValue::Bool(true)),
            ];
            if n < 20 {
                values.push((5, TagValue::Text("red".into())));
            }
            tags(&values)
        };
        let app = Name::from("app");
        let customers = (0..80).map(customer_tags).collect::<Vec<_>>();
        let inputs: Vec<FeatureInputs<'_>> = customers.iter().map(|tags| (Some(&app), &tags[..])).collect();
        let features = derive_features(&inputs, FEATURES_MAX);
        let tests_for_tag = |tag: u32| -> Vec<&TagTest> {
            let test = |feature| match feature {
                &BinaryFeature::Tag(TagNumber(number), ref test) if number == tag => Some(test),
                _ => None,
            };
            features.iter().filter_map(test).collect()
        };
        assert_eq!(tests_for_tag(1), [&TagTest::Is(TagValue::Enum(0)), &TagTest::Is(TagValue::Enum(1))]);
        let thresholds = [10.0, 20.0, 30.0, 40.0, 50.0, 60.0, 70.0].map(TagTest::AtLeast);
        assert_eq!(tests_for_tag(2), thresholds.iter().collect::<Vec<_>>());
        assert_eq!(tests_for_tag(3), [&TagTest::AtLeast(1.0), &TagTest::AtLeast(2.0)]);
        assert!(tests_for_tag(4).is_empty(), "a constant tag yields no feature");
        assert_eq!(tests_for_tag(5), [&TagTest::Known, &TagTest::Is(TagValue::Text("red".into()))]);
        let value = TagValue::Number(35.0);
        let active = active_features(&features, "app", |tag| (tag == TagNumber(2)).then_some(&value));
        assert_eq!(active.len(), 3, "35 exceeds the thresholds 10, 20 and 30");
    }

    #[test]
    fn ties_at_the_feature_limit_keep_the_first() {
        let tags = |n: i64| (0..5).map(|tag| (TagNumber(tag), TagValue::Int(n % 2))).collect::<Vec<_>>();
        let customers: Vec<_> = (0..10).map(tags).collect();
        let inputs: Vec<FeatureInputs<'_>> = customers.iter().map(|tags| (None, &tags[..])).collect();
        assert_eq!(
            derive_features(&inputs, 2),
            [0, 1].map(|tag| BinaryFeature::Tag(TagNumber(tag), TagTest::AtLeast(1.0)))
        );
    }
}
