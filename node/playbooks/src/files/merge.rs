//! The three-way merge of one playbook item: changes of different fields combine, and those of one field conflict.

use crate::files::yaml_edit::json_equals;
use node_api::value::plain_text;
use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;

/// The keys that identify an entry of a list, such as a step or a translation. A list without them is merged as a single value.
const ENTRY_KEYS: [&str; 3] = ["id", "language", "tone"];

/// Three versions of a value. `None`: it does not exist there.
#[derive(Clone, Copy)]
pub(crate) struct Versions<'a> {
    /// The common ancestor.
    pub(crate) base: Option<&'a Json>,
    /// The editor's version.
    pub(crate) edited: Option<&'a Json>,
    /// The version with other people's changes.
    pub(crate) current: Option<&'a Json>,
}

/// The side whose value is taken where both have changed a field differently.
#[derive(Clone, Copy)]
pub(crate) enum Winner {
    Edited,
    Current,
}

/// The value at `path` with the changes of both sides.
///
/// # Errors
/// Without a `winner`, the path of the first field that they have changed differently.
pub(crate) fn merge(
    versions: Versions<'_>,
    path: &str,
    winner: Option<Winner>,
) -> Result<Option<Json>, String> {
    combine(versions, path, winner).or_else(|conflict| match winner {
        Some(Winner::Edited) => Ok(versions.edited.cloned()),
        Some(Winner::Current) => Ok(versions.current.cloned()),
        None => Err(conflict),
    })
}

fn combine(versions: Versions<'_>, path: &str, winner: Option<Winner>) -> Result<Option<Json>, String> {
    let Versions { base, edited, current } = versions;
    if is_same_item(base, current) {
        return Ok(edited.cloned());
    }
    if is_same_item(base, edited) || is_same_item(edited, current) {
        return Ok(current.cloned());
    }
    let merged = match (base, edited, current) {
        (Some(Json::Object(base)), Some(Json::Object(edited)), Some(Json::Object(current))) => {
            merge_fields([base, edited, current], path, winner)?.into()
        }
        // Both have added a group of fields, such as `valid`. Two new items with one id are not the same item.
        (None, Some(Json::Object(edited)), Some(Json::Object(current))) if !edited.contains_key("id") => {
            merge_fields([&Map::new(), edited, current], path, winner)?.into()
        }
        (Some(Json::Array(base)), Some(Json::Array(edited)), Some(Json::Array(current))) => {
            merge_entries([base, edited, current].map(Vec::as_slice), path, winner)?
        }
        _ => return Err(path.to_owned()),
    };
    Ok(Some(merged))
}

pub(crate) fn is_same_item(left: Option<&Json>, right: Option<&Json>) -> bool {
    json_equals(left.unwrap_or(&Json::Null), right.unwrap_or(&Json::Null))
}

fn merge_fields(
    [base, edited, current]: [&Map<String, Json>; 3],
    path: &str,
    winner: Option<Winner>,
) -> Result<Map<String, Json>, String> {
    let mut merged = Map::new();
    for key in edited.keys().chain(current.keys()).collect::<BTreeSet<_>>() {
        let versions = Versions { base: base.get(key), edited: edited.get(key), current: current.get(key) };
        merged.extend(merge(versions, &format!("{path}.{key}"), winner)?.map(|value| (key.clone(), value)));
    }
    Ok(merged)
}

/// Order matters, so only one side may add, remove or move entries.
fn merge_entries(lists: [&[Json]; 3], path: &str, winner: Option<Winner>) -> Result<Json, String> {
    let [Some(base), Some(edited), Some(current)] = lists.map(by_name) else { return Err(path.to_owned()) };
    let order = match lists.map(|list| Vec::from_iter(list.iter().filter_map(name))) {
        [base, edited, current] if base == edited || edited == current => current,
        [base, edited, current] if base == current => edited,
        _ => return Err(path.to_owned()),
    };
    let mut merged = merge_fields([&base, &edited, &current], path, winner)?;
    Ok(order.iter().filter_map(|name| merged.remove(name)).collect())
}

/// `None` unless every entry has a unique name.
fn by_name(list: &[Json]) -> Option<Map<String, Json>> {
    let named: Map<String, Json> =
        list.iter().filter_map(|entry| Some((name(entry)?, entry.clone()))).collect();
    (named.len() == list.len()).then_some(named)
}

fn name(entry: &Json) -> Option<String> {
    ENTRY_KEYS
        .iter()
        .filter_map(|key| entry.get(key))
        .map(plain_text)
        .reduce(|joined, part| format!("{joined}/{part}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn different_fields_merge_and_the_same_field_conflicts() {
        // The base, two edits of it, and the result or the conflict.
        let cases = json!([
            [{"a": 1, "b": 1}, {"a": 2, "b": 1}, {"a": 1, "c": 3}, {"a": 2, "c": 3}],
            [{"a": 1}, {"a": 2}, {"a": 2, "b": 1}, {"a": 2, "b": 1}],
            [{}, {"a": {"from": 1}}, {"a": {"to": 2}}, {"a": {"from": 1, "to": 2}}],
            [{"a": {"b": 1}}, {"a": {"b": 2}}, {"a": {"b": 3}}, "x.a.b"],
            [{"a": 1}, {"a": 2}, {}, "x.a"],
            [{"a": 1}, {"a": 2}, null, "x"],
            [null, {"id": "n", "a": 1}, {"id": "n", "b": 1}, "x"],
            [["sms"], ["sms", "app"], [], "x"],
            [[{"id": "s"}], [{"id": "t"}, {"id": "s"}], [{"id": "s", "a": 1}], [{"id": "t"}, {"id": "s", "a": 1}]],
            [[{"id": "s"}], [], [{"id": "s", "a": 1}], "x.s"],
            [[], [{"id": "s"}], [{"id": "t"}], "x"]
        ]);
        for case in cases.as_array().expect("a list") {
            let [base, edited, other] =
                [0, 1, 2].map(|index: usize| Some(&case[index]).filter(|version| !version.is_null()));
            for (edited, current) in [(edited, other), (other, edited)] {
                let merged = merge(Versions { base, edited, current }, "x", None);
                assert_eq!(merged.map_or_else(Json::from, Json::from), case[3], "{case}");
            }
        }
    }
}
