//! The differences between two playbooks by part, and which of them a third would revert.

use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum names listed per part.
const NAMED_MAX: usize = 5;

/// Parts that differ, each with the ids of what is new, changed or gone: `offers: data-m, data-xl`.
pub fn difference(one: &Json, other: &Json) -> Vec<String> {
    let (Some(one), Some(other)) = (one.as_object(), other.as_object()) else { return Vec::new() };
    let keys = one.keys().chain(other.keys().filter(|key| !one.contains_key(*key)));
    let differing = keys.filter(|key| one.get(*key) != other.get(*key));
    differing.map(|key| part(key, one.get(key), other.get(key))).collect()
}

fn part(key: &str, one: Option<&Json>, other: Option<&Json>) -> String {
    name(key, &changed_items(one.unwrap_or(&Json::Null), other.unwrap_or(&Json::Null)))
}

/// Ids of the items of a list that are new, changed or gone.
pub fn changed_items<'a>(one: &'a Json, other: &'a Json) -> Vec<&'a str> {
    let (one, other) = (by_id(one), by_id(other));
    let ids: BTreeSet<&str> = one.keys().chain(other.keys()).copied().collect();
    ids.into_iter().filter(|id| one.get(id) != other.get(id)).collect()
}

/// `offers: data-m, data-xl`
fn name(key: &str, ids: &[&str]) -> String {
    let named = &ids[..ids.len().min(NAMED_MAX)];
    match (ids.is_empty(), ids.len() - named.len()) {
        (true, _) => key.to_owned(),
        (false, 0) => format!("{key}: {}", named.join(", ")),
        (false, more) => format!("{key}: {} and {more} more", named.join(", ")),
    }
}

/// The items of a list that have an id.
fn by_id(list: &Json) -> BTreeMap<&str, &Json> {
    let items = list.as_array().map_or(&[][..], Vec::as_slice);
    items.iter().filter_map(|item| Some((item["id"].as_str()?, item))).collect()
}

/// When a playbook counts as losing a value that another one has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// It has the value from before the change.
    Reverted,
    /// It has any other value.
    Overwritten,
}

/// Parts in which `next` loses what `newer` changed in `known`, each with its ids.
pub fn undone(known: &Json, newer: &Json, next: &Json, loss: Loss) -> Vec<String> {
    let describe = |key: &str| {
        let part = [known, newer, next].map(|document| &document[key]);
        is_undone(part, loss).then(|| name(key, &items_undone(part, loss)))
    };
    keys([known, newer]).into_iter().filter_map(describe).collect()
}

fn is_undone([known, newer, next]: [&Json; 3], loss: Loss) -> bool {
    if newer == known || next == newer {
        return false;
    }
    if next == known {
        return true;
    }
    let is_field_undone = |key: &str| is_undone([known, newer, next].map(|one| &one[key]), loss);
    if next.is_object() && (newer.is_object() || loss == Loss::Reverted) {
        return keys([known, newer]).into_iter().any(is_field_undone);
    }
    // A value without parts that have ids is replaced as a whole.
    (loss == Loss::Overwritten && changed_items(known, newer).is_empty())
        || !items_undone([known, newer, next], loss).is_empty()
}

fn keys<const N: usize>(objects: [&Json; N]) -> BTreeSet<&str> {
    objects
        .into_iter()
        .filter_map(Json::as_object)
        .flat_map(|fields| fields.keys())
        .map(String::as_str)
        .collect()
}

fn items_undone<'a>([known, newer, next]: [&'a Json; 3], loss: Loss) -> Vec<&'a str> {
    let (before, since, then) = (by_id(known), by_id(newer), by_id(next));
    let item = |list: &BTreeMap<&str, &'a Json>, id: &str| list.get(id).copied().unwrap_or(&Json::Null);
    let mut ids = changed_items(known, newer);
    ids.retain(|id| is_undone([item(&before, id), item(&since, id), item(&then, id)], loss));
    ids
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_part_names_what_is_new_changed_or_gone() {
        let one =
            json!({"offers": [{"id": "a", "price": 1}, {"id": "b"}], "kpi": "clv", "caps": [{"id": "c"}]});
        let other =
            json!({"offers": [{"id": "a", "price": 2}, {"id": "d"}], "kpi": "cash", "caps": [{"id": "c"}]});
        let mut describe = difference(&one, &other);
        describe.sort();
        assert_eq!(describe, ["kpi", "offers: a, b, d"]);
        assert_eq!(difference(&one, &one), Vec::<String>::new());
    }

    #[test]
    fn a_change_is_overwritten_by_any_other_value() {
        let offers = |a: Json, quiet: Json| json!({"offers": [a, {"id": "b"}], "quiet_hours": quiet});
        let known = offers(json!({"id": "a", "price": 1}), json!([1]));
        let newer = offers(json!({"id": "a", "price": 2}), json!([2]));
        let check = |next: Json, expected: &[&str]| {
            assert_eq!(undone(&known, &newer, &next, Loss::Overwritten), expected, "{next}");
        };
        check(offers(json!({"id": "a", "price": 2, "title": "A"}), json!([2])), &[]);
        check(offers(json!({"id": "a", "price": 3}), json!([2])), &["offers: a"]);
        check(offers(json!({"id": "c"}), json!([1, 3])), &["offers: a", "quiet_hours"]);
    }

    #[test]
    fn only_what_is_as_before_again_is_undone() {
        let known =
            json!({"offers": [{"id": "a", "price": 1, "title": "A"}, {"id": "b", "price": 1}], "kpi": "clv"});
        let newer = json!({"offers": [{"id": "a", "price": 1, "title": "B"}, {"id": "c"}], "kpi": "cash"});
        let check = |next: Json, expected: &[&str]| {
            assert_eq!(undone(&known, &newer, &next, Loss::Reverted), expected, "{next}");
        };
        check(known.clone(), &["kpi", "offers: a, b, c"]);
        check(newer.clone(), &[]);
        // The price of another hand does not excuse the title.
        check(
            json!({"offers": [{"id": "a", "price": 2, "title": "A"}, {"id": "c"}], "kpi": "cash"}),
            &["offers: a"],
        );
        check(json!({"offers": [{"id": "a", "price": 2, "title": "C"}, {"id": "c"}], "kpi": "npv"}), &[]);
    }
}
