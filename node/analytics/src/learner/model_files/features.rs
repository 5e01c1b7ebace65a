//! Which tag each feature of a model reads, and how its column was made from that tag.

use super::trees::{Encoding, Feature, Node, Split, Test};
use super::{Categories, TrainedModel};
use playbook::{Playbook, Tag, TagKind};
use std::collections::{BTreeMap, BTreeSet};

/// What pandas and scikit-learn call the one-hot column of missing values, after the tag's name.
const MISSING: [&str; 3] = ["nan", "None", "<NA>"];
/// Bytes of the names of all categories. Each becomes an input with its tag's name.
const NAMES_BYTES_MAX: usize = 4 << 20;

/// What the importer says about features, by their names.
#[derive(Debug, Default)]
pub struct GivenFeatures {
    /// `TAG` or `TAG=VALUE`.
    pub map: BTreeMap<String, String>,
    /// Categories in the order of their codes, separated by commas.
    pub categories: BTreeMap<String, String>,
}

/// What each feature reads: as `given` says, else the tag of its name, or the value in a name such as `plan__prepaid`.
pub fn bind(
    model: &TrainedModel,
    playbook: &Playbook,
    given: &GivenFeatures,
) -> Result<Vec<Feature>, String> {
    let names: BTreeSet<&String> = model.features.iter().collect();
    if let Some(stray) = given.map.keys().chain(given.categories.keys()).find(|name| !names.contains(name)) {
        let field = if given.map.contains_key(stray) { "map" } else { "categories" };
        return Err(format!(
            "{field}: it has no feature {stray:.200}; name one of {:.1000}",
            model.features.join(", ")
        ));
    }
    let (mut reads, mut unknown) = (Vec::new(), Vec::new());
    for name in &model.features {
        let read = match given.map.get(name) {
            Some(input) => {
                let (id, value) =
                    input.split_once('=').map_or((&**input, None), |(id, value)| (id, Some(value)));
                let no_tag = || format!("map.{name} names no tag of the playbook; write TAG or TAG=VALUE");
                Some((playbook.tag(id).ok_or_else(no_tag)?, value))
            }
            None => tag_named(name, playbook),
        };
        match read {
            Some(read) => reads.push(read),
            None => unknown.push(&**name),
        }
    }
    if !unknown.is_empty() {
        return Err(format!(
            "no tag is named like the features {:.1000}; declare them, or map each to TAG or TAG=VALUE",
            unknown.join(", ")
        ));
    }
    let categories = categories(model, &reads, given)?;
    if categories.values().copied().flatten().map(|name| name.len() + 16).sum::<usize>() > NAMES_BYTES_MAX {
        return Err("it has too many categories; group the rare ones".to_owned());
    }
    let by_category: BTreeSet<u32> = (model.trees.iter().flatten())
        .filter_map(|node| match node {
            Node::Split(Split { feature, test: Test::Among(_), .. }, _) => Some(*feature),
            _ => None,
        })
        .collect();
    let feature = |(place, (name, (tag, value))): (usize, (&String, (&Tag, Option<&str>)))| {
        let listed =
            given.categories.get(name).map(|list| list.split(',').map(|it| it.trim().to_owned()).collect());
        let codes_are_values = match &model.categories {
            Categories::Unknown => !by_category.contains(&(place as u32)),
            Categories::ByFeature(lists) => lists.get(place).is_none_or(Option::is_some),
            Categories::Unassigned { .. } => true,
        };
        let encoding =
            match (value, listed.or_else(|| categories.get(&place).map(|names| names.to_vec())), tag.kind) {
                (Some(value), ..) => match any_value_if_missing(tag, value, playbook) {
                    Some(any) => Encoding::IsMissing(any),
                    None => Encoding::OneHot(value.to_owned()),
                },
                (None, Some(names), _) => Encoding::Categories(names),
                (None, None, TagKind::Bool) => Encoding::Truth,
                (None, None, TagKind::Int | TagKind::Number) if codes_are_values => Encoding::Number,
                (None, None, TagKind::Time) => {
                    return Err(format!("feature {name} reads a time; train it with a number"));
                }
                (None, None, _) => return Err(needs_categories(name)),
            };
        Ok(Feature { name: name.clone(), tag: tag.id.to_string(), encoding })
    };
    model.features.iter().zip(reads).enumerate().map(feature).collect()
}

/// The categories that the file names, by the place of their feature.
fn categories<'a>(
    model: &'a TrainedModel,
    reads: &[(&Tag, Option<&str>)],
    given: &GivenFeatures,
) -> Result<BTreeMap<usize, &'a [String]>, String> {
    let (lists, categorical) = match &model.categories {
        Categories::Unknown => return Ok(BTreeMap::new()),
        Categories::ByFeature(lists) => {
            let named =
                lists.iter().enumerate().filter_map(|(place, names)| Some((place, names.as_deref()?)));
            return Ok(named.filter(|(_, names)| !names.is_empty()).collect());
        }
        Categories::Unassigned { lists, categorical } => (lists, categorical),
    };
    // Columns of texts were categories. Columns of numbers were if the model treats them so, unless the count says that none was.
    let is_text = |place: &usize| matches!(reads[*place], (tag, None) if matches!(tag.kind, TagKind::Enum | TagKind::Text));
    let is_given = |place: &usize| given.categories.contains_key(&model.features[*place]);
    let certain: Vec<usize> = (0..reads.len()).filter(|place| is_text(place) || is_given(place)).collect();
    let possible =
        (0..reads.len()).filter(|place| is_text(place) || is_given(place) || categorical.contains(place));
    match [possible.collect(), certain].into_iter().find(|places: &Vec<usize>| places.len() == lists.len()) {
        Some(places) => Ok(places.into_iter().zip(lists).map(|(place, names)| (place, &**names)).collect()),
        None if lists.len() <= given.categories.len() => Ok(BTreeMap::new()),
        None => Err(format!(
            "its file does not show which features its {} lists of categories belong to; give each with --categories FEATURE=A,B,C",
            lists.len()
        )),
    }
}

fn needs_categories(feature: &str) -> String {
    format!(
        "its file does not name the categories of feature {feature}; list them in the order of their codes with \
         --categories {feature}=A,B,C, or train it on pandas categories with a current version of the library"
    )
}

/// For the one-hot column of missing values: an arbitrary value of the tag, used to test for its presence.
fn any_value_if_missing(tag: &Tag, value: &str, playbook: &Playbook) -> Option<String> {
    if !MISSING.contains(&value) || playbook.dictionary.enum_value_ignoring_case(tag.number, value).is_some()
    {
        return None;
    }
    Some(match tag.kind {
        TagKind::Enum => playbook.dictionary.enum_values(tag.number).first()?.to_string(),
        TagKind::Bool => "true".to_owned(),
        _ => "0".to_owned(),
    })
}

fn tag_named<'a>(feature: &'a str, playbook: &'a Playbook) -> Option<(&'a Tag, Option<&'a str>)> {
    if let Some(tag) = playbook.tag(feature) {
        return Some((tag, None));
    }
    feature.rmatch_indices(['_', '=']).take(16).find_map(|(at, _)| {
        let (tag, rest) = (playbook.tag(&feature[..at])?, &feature[at..]);
        let marked = rest.strip_prefix("__").or_else(|| rest.strip_prefix('='));
        // One underscore may as well be part of another name.
        let is_listed = |value: &&str| {
            MISSING.contains(value)
                || (tag.kind == TagKind::Bool && ["True", "False"].contains(value))
                || playbook.dictionary.enum_value_ignoring_case(tag.number, value).is_some()
        };
        Some((tag, Some(marked.or_else(|| Some(&rest[1..]).filter(is_listed))?)))
    })
}
