//! Compares two playbooks section by section, and finds which of the differences a third playbook would revert.

use crate::files::edits::TRAINED_MODELS;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum ids listed per section.
const IDS_PER_SECTION_MAX: usize = 5;

/// The sections that differ, each with the ids of its added, changed or removed items: `offers: data-m, data-xl`.
pub fn difference(left: &Json, right: &Json) -> Vec<String> {
    let (Some(left), Some(right)) = (left.as_object(), right.as_object()) else { return Vec::new() };
    let keys = left.keys().chain(right.keys().filter(|key| !left.contains_key(*key)));
    let differing = keys.filter(|key| left.get(*key) != right.get(*key));
    differing.map(|key| describe_section(key, left.get(key), right.get(key))).collect()
}

fn describe_section(key: &str, left: Option<&Json>, right: Option<&Json>) -> String {
    format_section(key, &changed_items(left.unwrap_or(&Json::Null), right.unwrap_or(&Json::Null)))
}

/// The ids of the list items that were added, changed or removed.
pub fn changed_items<'a>(left: &'a Json, right: &'a Json) -> Vec<&'a str> {
    let left = by_id(left);
    let right = by_id(right);
    let ids: BTreeSet<&str> = left.keys().chain(right.keys()).copied().collect();
    ids.into_iter().filter(|id| left.get(id) != right.get(id)).collect()
}

/// Formats a section and its item ids, as in `offers: data-m, data-xl`.
pub fn format_section(key: &str, ids: &[&str]) -> String {
    let shown_ids = &ids[..ids.len().min(IDS_PER_SECTION_MAX)];
    match (ids.is_empty(), ids.len() - shown_ids.len()) {
        (true, _) => key.to_owned(),
        (false, 0) => format!("{key}: {}", shown_ids.join(", ")),
        (false, more) => format!("{key}: {} and {more} more", shown_ids.join(", ")),
    }
}

/// The items of a list that have an id.
pub fn by_id(list: &Json) -> BTreeMap<&str, &Json> {
    let items = list.as_array().map_or(&[][..], Vec::as_slice);
    items.iter().filter_map(|item| Some((item["id"].as_str()?, item))).collect()
}

/// The criterion by which a playbook counts as undoing another playbook's change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UndoCriterion {
    /// The playbook has the value from before the change.
    Reverted,
    /// The playbook has any value other than the changed one.
    Overwritten,
}

/// The sections in which `next` undoes a change made between `base` and `newer`, each with the affected ids. Trees are no
/// such change, since a publication keeps the newest.
pub fn undone_changes(base: &Json, newer: &Json, next: &Json, criterion: UndoCriterion) -> Vec<String> {
    let describe = |key: &str| {
        let versions = [base, newer, next].map(|document| &document[key]);
        is_undone(versions, criterion).then(|| format_section(key, &items_undone(versions, criterion)))
    };
    keys([base, newer]).into_iter().filter(|key| *key != TRAINED_MODELS).filter_map(describe).collect()
}

fn is_undone([base, newer, next]: [&Json; 3], criterion: UndoCriterion) -> bool {
    if newer == base || next == newer {
        return false;
    }
    if next == base {
        return true;
    }
    let is_field_undone = |key: &str| is_undone([base, newer, next].map(|object| &object[key]), criterion);
    if next.is_object() && (newer.is_object() || criterion == UndoCriterion::Reverted) {
        return keys([base, newer]).into_iter().any(is_field_undone);
    }
    // A value that is not a list of items with ids is replaced as a whole.
    (criterion == UndoCriterion::Overwritten && changed_items(base, newer).is_empty())
        || !items_undone([base, newer, next], criterion).is_empty()
}

fn keys<const N: usize>(objects: [&Json; N]) -> BTreeSet<&str> {
    objects
        .into_iter()
        .filter_map(Json::as_object)
        .flat_map(|fields| fields.keys())
        .map(String::as_str)
        .collect()
}

fn items_undone<'a>([base, newer, next]: [&'a Json; 3], criterion: UndoCriterion) -> Vec<&'a str> {
    let base_items = by_id(base);
    let newer_items = by_id(newer);
    let next_items = by_id(next);
    let item = |list: &BTreeMap<&str, &'a Json>, id: &str| list.get(id).copied().unwrap_or(&Json::Null);
    let mut ids = changed_items(base, newer);
    ids.retain(|id| {
        is_undone([item(&base_items, id), item(&newer_items, id), item(&next_items, id)], criterion)
    });
    ids
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_section_lists_added_changed_and_removed_ids() {
        let original =
            json!({"offers": [{"id": "a", "price": 1}, {"id": "b"}], "kpi": "clv", "caps": [{"id": "c"}]});
        let other =
            json!({"offers": [{"id": "a", "price": 2}, {"id": "d"}], "kpi": "cash", "caps": [{"id": "c"}]});
        let mut sections = difference(&original, &other);
        sections.sort();
        assert_eq!(sections, ["kpi", "offers: a, b, d"]);
        assert_eq!(difference(&original, &original), Vec::<String>::new());
    }

    #[test]
    fn a_change_is_overwritten_by_any_other_value() {
        let offers = |a: Json, quiet: Json| json!({"offers": [a, {"id": "b"}], "quiet_hours": quiet});
        let base = offers(json!({"id": "a", "price": 1}), json!([1]));
        let newer = offers(json!({"id": "a", "price": 2}), json!([2]));
        let check = |next: Json, expected: &[&str]| {
            assert_eq!(undone_changes(&base, &newer, &next, UndoCriterion::Overwritten), expected, "{next}");
        };
        check(offers(json!({"id": "a", "price": 2, "title": "A"}), json!([2])), &[]);
        check(offers(json!({"id": "a", "price": 3}), json!([2])), &["offers: a"]);
        check(offers(json!({"id": "c"}), json!([1, 3])), &["offers: a", "quiet_hours"]);
    }

    #[test]
    fn only_restoring_the_base_value_counts_as_a_revert() {
        let base =
            json!({"offers": [{"id": "a", "price": 1, "title": "A"}, {"id": "b", "price": 1}], "kpi": "clv"});
        let newer = json!({"offers": [{"id": "a", "price": 1, "title": "B"}, {"id": "c"}], "kpi": "cash"});
        let check = |next: Json, expected: &[&str]| {
            assert_eq!(undone_changes(&base, &newer, &next, UndoCriterion::Reverted), expected, "{next}");
        };
        check(base.clone(), &["kpi", "offers: a, b, c"]);
        check(newer.clone(), &[]);
        // Reverting the title counts even though the same offer also has a new price.
        check(
            json!({"offers": [{"id": "a", "price": 2, "title": "A"}, {"id": "c"}], "kpi": "cash"}),
            &["offers: a"],
        );
        check(json!({"offers": [{"id": "a", "price": 2, "title": "C"}, {"id": "c"}], "kpi": "npv"}), &[]);
    }
}
