//! Applies a query to a resource: filtering, sorting and field selection.

use super::query::{Comparison, Condition, ResourceQuery, SortKey};
use playbook::Timestamp;
use serde_json::{Map, Value as Json};
use std::cmp::Ordering;

/// The page that is asked for, and how many resources there are on all pages. Of the others no more than needed stay in memory.
pub fn page(resources: impl IntoIterator<Item = Json>, query: &ResourceQuery) -> (Vec<Json>, usize) {
    let end = query.offset.saturating_add(query.limit);
    let keep_first = |found: &mut Vec<Json>| {
        found.sort_by(|a, b| {
            query.order.iter().fold(Ordering::Equal, |so_far, key| so_far.then(by(key, a, b)))
        });
        found.truncate(end);
    };
    let (mut found, mut total) = (Vec::new(), 0);
    for one in
        resources.into_iter().filter(|one| query.conditions.iter().all(|condition| holds(condition, one)))
    {
        total += 1;
        found.push(one);
        if found.len() / 2 > end {
            keep_first(&mut found);
        }
    }
    keep_first(&mut found);
    (found.iter().skip(query.offset).map(|one| select_fields(one, query)).collect(), total)
}

/// Keeps only the requested attributes, plus `id` and `href`.
pub fn select_fields(resource: &Json, query: &ResourceQuery) -> Json {
    let Some(fields) = &query.fields else { return resource.clone() };
    let always = [["id".to_owned()], ["href".to_owned()]];
    let paths: Vec<&[String]> =
        always.iter().map(|path| &path[..]).chain(fields.iter().map(|path| &path[..])).collect();
    keep(resource, &paths)
}

fn keep(json: &Json, paths: &[&[String]]) -> Json {
    match json {
        Json::Object(attributes) => {
            let kept = attributes.iter().filter_map(|(name, value)| {
                let below: Vec<&[String]> =
                    paths.iter().filter(|path| path.first() == Some(name)).map(|path| &path[1..]).collect();
                let is_whole = below.iter().any(|rest| rest.is_empty());
                match below.is_empty() {
                    true => None,
                    false if is_whole => Some((name.clone(), value.clone())),
                    false => Some((name.clone(), keep(value, &below))),
                }
            });
            Json::Object(kept.collect::<Map<_, _>>())
        }
        Json::Array(items) => Json::Array(items.iter().map(|item| keep(item, paths)).collect()),
        other => other.clone(),
    }
}

fn holds(condition: &Condition, resource: &Json) -> bool {
    let mut found = Vec::new();
    collect(resource, &condition.path, &mut found);
    found.iter().any(|value| condition.values.iter().any(|wanted| fits(value, condition.comparison, wanted)))
}

/// Every value of an attribute: there are several below a list.
fn collect<'a>(json: &'a Json, path: &[String], found: &mut Vec<&'a Json>) {
    match (json, path) {
        (Json::Array(items), _) => items.iter().for_each(|item| collect(item, path, found)),
        (Json::Object(attributes), [name, rest @ ..]) => {
            if let Some(value) = attributes.get(name) {
                collect(value, rest, found);
            }
        }
        (value, []) => found.push(value),
        _ => {}
    }
}

fn first<'a>(resource: &'a Json, path: &[String]) -> Option<&'a Json> {
    let mut found = Vec::new();
    collect(resource, path, &mut found);
    found.first().copied()
}

fn fits(value: &Json, comparison: Comparison, wanted: &str) -> bool {
    let order = compare(value, wanted);
    match comparison {
        Comparison::Equal => order == Some(Ordering::Equal),
        Comparison::Greater => order == Some(Ordering::Greater),
        Comparison::GreaterOrEqual => matches!(order, Some(Ordering::Greater | Ordering::Equal)),
        Comparison::Less => order == Some(Ordering::Less),
        Comparison::LessOrEqual => matches!(order, Some(Ordering::Less | Ordering::Equal)),
    }
}

/// As moments or numbers, where both are some; else letter by letter.
fn compare(value: &Json, wanted: &str) -> Option<Ordering> {
    match value {
        Json::String(text) => match (Timestamp::parse(text), Timestamp::parse(wanted)) {
            (Some(at), Some(wanted)) => Some(at.cmp(&wanted)),
            _ => Some(text.as_str().cmp(wanted)),
        },
        Json::Number(number) => number.as_f64()?.partial_cmp(&wanted.parse().ok()?),
        Json::Bool(truth) => Some(truth.cmp(&wanted.parse().ok()?)),
        _ => None,
    }
}

/// What lacks the attribute comes last.
fn by(key: &SortKey, a: &Json, b: &Json) -> Ordering {
    let (a, b) = (first(a, &key.path), first(b, &key.path));
    let (Some(a), Some(b)) = (a, b) else { return b.is_some().cmp(&a.is_some()) };
    let other = b.as_str().map_or_else(|| b.to_string(), str::to_owned);
    let order = compare(a, &other).unwrap_or(Ordering::Equal);
    if key.descends { order.reverse() } else { order }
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
    fn a_list_has_what_the_query_asks_for_in_its_order() {
        let check = |query: &str, expected: &str| {
            let (found, _) = page(resources(), &ResourceQuery::read(query).unwrap());
            let ids: String = found.iter().map(|one| one["id"].as_str().unwrap()).collect();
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
                select_fields(&resources()[0], &ResourceQuery::read(query).unwrap()),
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
