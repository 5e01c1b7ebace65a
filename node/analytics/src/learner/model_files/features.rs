//! Binds each feature of a model to a tag, and determines how the tag was encoded.

use super::trees::{Encoding, Feature, Node, Split, Test};
use super::{Categories, TrainedModel};
use playbook::{Playbook, Tag, TagKind};
use std::collections::{BTreeMap, BTreeSet};

/// The suffixes that pandas and scikit-learn give to the one-hot column of missing values.
const MISSING: [&str; 3] = ["nan", "None", "<NA>"];
/// Maximum total size of category names. Each becomes an input, together with its tag's name.
const NAMES_BYTES_MAX: usize = 4 << 20;

/// User-supplied settings, by feature name.
#[derive(Debug, Default)]
pub struct FeatureOverrides {
    /// `TAG` or `TAG=VALUE`.
    pub map: BTreeMap<String, String>,
    /// Categories in the order of their codes, separated by commas.
    pub categories: BTreeMap<String, String>,
}

/// Binds each feature to its entry in `overrides`, else to the tag of the same name, else to the tag and value in a name such as
/// `plan__prepaid`.
pub fn bind(
    model: &TrainedModel,
    playbook: &Playbook,
    overrides: &FeatureOverrides,
) -> Result<Vec<Feature>, String> {
    let names: BTreeSet<&String> = model.features.iter().collect();
    if let Some(unmatched) =
        overrides.map.keys().chain(overrides.categories.keys()).find(|name| !names.contains(name))
    {
        let field = if overrides.map.contains_key(unmatched) { "map" } else { "categories" };
        return Err(format!(
            "{field}: it has no feature {unmatched:.200}; name one of {:.1000}",
            model.features.join(", ")
        ));
    }

    let bindings = bind_tags(model, playbook, overrides)?;
    let categories = categories(model, &bindings, overrides)?;
    if categories.values().copied().flatten().map(|name| name.len() + 16).sum::<usize>() > NAMES_BYTES_MAX {
        return Err("it has too many categories; group the rare ones".to_owned());
    }
    let by_category: BTreeSet<u32> = (model.trees.iter().flatten())
        .filter_map(|node| match node {
            Node::Split(Split { feature, test: Test::InSet(_), .. }, _) => Some(*feature),
            _ => None,
        })
        .collect();

    let mut features = Vec::new();
    for (index, (name, (tag, value))) in model.features.iter().zip(bindings).enumerate() {
        let category_names = match overrides.categories.get(name) {
            Some(list) => Some(list.split(',').map(|category| category.trim().to_owned()).collect()),
            None => categories.get(&index).map(|names| names.to_vec()),
        };
        let codes_are_values = match &model.categories {
            Categories::Unknown => !by_category.contains(&(index as u32)),
            Categories::ByFeature(lists) => lists.get(index).is_none_or(Option::is_some),
            Categories::Unassigned { .. } => true,
        };

        let encoding = match (value, category_names, tag.kind) {
            (Some(value), ..) => match any_value_if_missing(tag, value, playbook) {
                Some(probe) => Encoding::IsMissing(probe),
                None => Encoding::OneHot(value.to_owned()),
            },
            (None, Some(names), _) => Encoding::Categories(names),
            (None, None, TagKind::Bool) => Encoding::Boolean,
            (None, None, TagKind::Int | TagKind::Number) if codes_are_values => Encoding::Number,
            (None, None, TagKind::Time) => {
                return Err(format!("feature {name} reads a time; train it with a number"));
            }
            (None, None, _) => return Err(needs_categories(name)),
        };
        features.push(Feature { name: name.clone(), tag: tag.id.to_string(), encoding });
    }
    Ok(features)
}

/// The tag of each feature, and the value that a one-hot feature stands for.
fn bind_tags<'a>(
    model: &'a TrainedModel,
    playbook: &'a Playbook,
    overrides: &'a FeatureOverrides,
) -> Result<Vec<(&'a Tag, Option<&'a str>)>, String> {
    let mut bindings = Vec::new();
    let mut unknown = Vec::new();
    for name in &model.features {
        if let Some(input) = overrides.map.get(name) {
            let (id, value) = input.split_once('=').map_or((&**input, None), |(id, value)| (id, Some(value)));
            let no_tag = || format!("map.{name} names no tag of the playbook; write TAG or TAG=VALUE");
            bindings.push((playbook.tag(id).ok_or_else(no_tag)?, value));
        } else if let Some(binding) = resolve_feature_name(name, playbook) {
            bindings.push(binding);
        } else {
            unknown.push(&**name);
        }
    }

    if !unknown.is_empty() {
        return Err(format!(
            "no tag is named like the features {:.1000}; declare them, or map each to TAG or TAG=VALUE",
            unknown.join(", ")
        ));
    }
    Ok(bindings)
}

/// The file's category names, by feature index.
fn categories<'a>(
    model: &'a TrainedModel,
    bindings: &[(&Tag, Option<&str>)],
    overrides: &FeatureOverrides,
) -> Result<BTreeMap<usize, &'a [String]>, String> {
    let (lists, categorical) = match &model.categories {
        Categories::Unknown => return Ok(BTreeMap::new()),
        Categories::ByFeature(lists) => {
            let named =
                lists.iter().enumerate().filter_map(|(index, names)| Some((index, names.as_deref()?)));
            return Ok(named.filter(|(_, names)| !names.is_empty()).collect());
        }
        Categories::Unassigned { lists, categorical } => (lists, categorical),
    };
    // Text columns were categorical. Numeric columns were too if the model treats them so, unless the number of lists rules that out.
    let is_text = |index: &usize| matches!(bindings[*index], (tag, None) if matches!(tag.kind, TagKind::Enum | TagKind::Text));
    let is_overridden = |index: &usize| overrides.categories.contains_key(&model.features[*index]);
    let certain: Vec<usize> =
        (0..bindings.len()).filter(|index| is_text(index) || is_overridden(index)).collect();
    let possible = (0..bindings.len())
        .filter(|index| is_text(index) || is_overridden(index) || categorical.contains(index));
    match [possible.collect(), certain].into_iter().find(|indices: &Vec<usize>| indices.len() == lists.len())
    {
        Some(indices) => Ok(indices.into_iter().zip(lists).map(|(index, names)| (index, &**names)).collect()),
        None if lists.len() <= overrides.categories.len() => Ok(BTreeMap::new()),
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

fn resolve_feature_name<'a>(feature: &'a str, playbook: &'a Playbook) -> Option<(&'a Tag, Option<&'a str>)> {
    if let Some(tag) = playbook.tag(feature) {
        return Some((tag, None));
    }
    feature.rmatch_indices(['_', '=']).take(16).find_map(|(offset, _)| {
        let tag = playbook.tag(&feature[..offset])?;
        let rest = &feature[offset..];
        let explicit_value = rest.strip_prefix("__").or_else(|| rest.strip_prefix('='));
        // A single underscore may also be part of a longer name.
        let is_tag_value = |value: &&str| {
            MISSING.contains(value)
                || (tag.kind == TagKind::Bool && ["True", "False"].contains(value))
                || playbook.dictionary.enum_value_ignoring_case(tag.number, value).is_some()
        };
        Some((tag, Some(explicit_value.or_else(|| Some(&rest[1..]).filter(is_tag_value))?)))
    })
}
