//! Applies a query to a resource: filtering, sorting and field selection.

use super::query::{Comparison, Condition, ResourceQuery, SortKey};
use playbook::Timestamp;
use serde_json::{Map, Value as Json};
use std::cmp::Ordering;

/// Returns the requested page and the total number of matches. Memory use is bounded by the query's offset and limit.
pub fn page(resources: impl IntoIterator<Item = Json>, query: &ResourceQuery) -> (Vec<Json>, usize) {
    let end = query.offset.saturating_add(query.limit);
    let sort_and_truncate = |matches: &mut Vec<Json>| {
        matches.sort_by(|a, b| {
            query.order.iter().fold(Ordering::Equal, |ordering, key| ordering.then(compare_by_key(key, a, b)))
        });
        matches.truncate(end);
    };
    let mut matches = Vec::new();
    let mut total = 0;
    for resource in resources
        .into_iter()
        .filter(|resource| query.conditions.iter().all(|condition| matches_condition(condition, resource)))
    {
        total += 1;
        matches.push(resource);
        if matches.len() / 2 > end {
            sort_and_truncate(&mut matches);
        }
    }
    sort_and_truncate(&mut matches);
    (matches.iter().skip(query.offset).map(|resource| select_fields(resource, query)).collect(), total)
}

/// Keeps only the requested attributes, plus `id` and `href`.
pub fn select_fields(resource: &Json, query: &ResourceQuery) -> Json {
    let Some(fields) = &query.fields else { return resource.clone() };
    let mandatory = [["id".to_owned()], ["href".to_owned()]];
    let paths: Vec<&[String]> =
        mandatory.iter().map(|path| &path[..]).chain(fields.iter().map(|path| &path[..])).collect();
    project(resource, &paths)
}

fn project(json: &Json, paths: &[&[String]]) -> Json {
    match json {
        Json::Object(attributes) => {
            let selected = attributes.iter().filter_map(|(name, value)| {
                let subpaths: Vec<&[String]> =
                    paths.iter().filter(|path| path.first() == Some(name)).map(|path| &path[1..]).collect();
                let is_whole = subpaths.iter().any(|rest| rest.is_empty());
                if subpaths.is_empty() {
                    None
                } else if is_whole {
                    Some((name.clone(), value.clone()))
                } else {
                    Some((name.clone(), project(value, &subpaths)))
                }
            });
            Json::Object(selected.collect::<Map<_, _>>())
        }
        Json::Array(items) => Json::Array(items.iter().map(|item| project(item, paths)).collect()),
        other => other.clone(),
    }
}

fn matches_condition(condition: &Condition, resource: &Json) -> bool {
    let mut values = Vec::new();
    collect_values(resource, &condition.path, &mut values);
    values
        .iter()
        .any(|value| condition.values.iter().any(|operand| satisfies(value, condition.comparison, operand)))
}

/// Collects the values at `path`, descending into every element of an array.
fn collect_values<'a>(json: &'a Json, path: &[String], values: &mut Vec<&'a Json>) {
    match (json, path) {
        (Json::Array(items), _) => items.iter().for_each(|item| collect_values(item, path, values)),
        (Json::Object(attributes), [name, rest @ ..]) => {
            if let Some(value) = attributes.get(name) {
                collect_values(value, rest, values);
            }
        }
        (value, []) => values.push(value),
        _ => {}
    }
}

fn first_value<'a>(resource: &'a Json, path: &[String]) -> Option<&'a Json> {
    let mut values = Vec::new();
    collect_values(resource, path, &mut values);
    values.first().copied()
}

fn satisfies(value: &Json, comparison: Comparison, operand: &str) -> bool {
    let order = compare(value, operand);
    match comparison {
        Comparison::Equal => order == Some(Ordering::Equal),
        Comparison::Greater => order == Some(Ordering::Greater),
        Comparison::GreaterOrEqual => matches!(order, Some(Ordering::Greater | Ordering::Equal)),
        Comparison::Less => order == Some(Ordering::Less),
        Comparison::LessOrEqual => matches!(order, Some(Ordering::Less | Ordering::Equal)),
    }
}

/// Compares as timestamps, numbers or booleans where both sides parse as such, and other strings lexicographically.
fn compare(value: &Json, operand: &str) -> Option<Ordering> {
    match value {
        Json::String(text) => match (Timestamp::parse(text), Timestamp::parse(operand)) {
            (Some(at), Some(operand)) => Some(at.cmp(&operand)),
            _ => Some(text.as_str().cmp(operand)),
        },
        Json::Number(number) => number.as_f64()?.partial_cmp(&operand.parse().ok()?),
        Json::Bool(flag) => Some(flag.cmp(&operand.parse().ok()?)),
        _ => None,
    }
}

/// Resources without the attribute sort last.
fn compare_by_key(key: &SortKey, a: &Json, b: &Json) -> Ordering {
    let a = first_value(a, &key.path);
    let b = first_value(b, &key.path);
    let (Some(a), Some(b)) = (a, b) else { return b.is_some().cmp(&a.is_some()) };
    let other = b.as_str().map_or_else(|| b.to_string(), str::to_owned);
    let order = compare(a, &other).unwrap_or(Ordering::Equal);
    if key.descending { order.reverse() } else { order }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn resources() -> Vec<Json> {
        vec![
            json!({"id": "a", "href": "/a", "size": 2, "at": "2026-01-01T00:00:00Z", "part": [{"id": "x", "n": 1}, {"id": "y", "n": 2}]}),
            json!({"id": "b", "href": "/b", "size": 10, "at": "2026-02-01T00:00:00Z", "is": true}),
            json!({"id": "c", "href": "/c"}),
        ]
    }

    #[test]
    fn list_is_filtered_and_sorted_by_the_query() {
        let check = |query: &str, expected: &str| {
            let (matches, _) = page(resources(), &ResourceQuery::parse(query).unwrap());
            let ids: String = matches.iter().map(|resource| resource["id"].as_str().unwrap()).collect();
            assert_eq!(ids, expected, "{query}");
        };
        check("", "abc");
        check("id=b", "b");
        check("id=a,c", "ac");
        check("id=a&id=c&size=2", "a");
        check("size.gt=2", "b");
        check("size.lte=10", "ab");
        check("part.id=y", "a");
        check("is=true", "b");
        check("nothing=1", "");
        check("at.gte=2026-01-15T00:00:00%2B01:00", "b");
        check("at=2026-01-01T01:00:00+01:00", "a");
        check("sort=-size", "bac");
        check("sort=size", "abc");
    }

    #[test]
    fn only_selected_attributes_are_returned_with_id_and_href() {
        let check = |query: &str, expected: Json| {
            assert_eq!(
                select_fields(&resources()[0], &ResourceQuery::parse(query).unwrap()),
                expected,
                "{query}"
            );
        };
        check("fields=none", json!({"id": "a", "href": "/a"}));
        check("fields=size,unknown", json!({"id": "a", "href": "/a", "size": 2}));
        check("fields=part.n", json!({"id": "a", "href": "/a", "part": [{"n": 1}, {"n": 2}]}));
        check("", resources()[0].clone());
    }
}
