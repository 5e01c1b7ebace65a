//! What a client asks of a list or of one resource: `fields`, `offset`, `limit`, `sort`, and any attribute as a filter.
//!
//! Leaves out how a resource is held against it ([`super::filter`]).

use actix_web::http::StatusCode;
use node_web::error::Problem;
use node_web::extract::{Extract, Input, Source};
use node_web::request::percent_decoded;
use node_web::routes::{JsonObject, schema_of};
use playbook::base::customer_id::CustomerId;

/// Resources of a page at most, and when the client does not say.
const PAGE_MAX: usize = 1_000;
/// Parties of one query, in all their spellings: each costs a turn and several reads.
const PARTIES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceQuery {
    /// Only these attributes, beside id and href; `None`: all.
    pub fields: Option<Vec<Vec<String>>>,
    /// How many resources come before the page.
    pub offset: usize,
    /// How many the page has at most.
    pub limit: usize,
    /// Whether the client asks for a page, and not for the list.
    pub is_paged: bool,
    /// By these attributes, the first one first.
    pub order: Vec<SortKey>,
    /// All of them have to hold.
    pub conditions: Vec<Condition>,
}

/// An attribute to sort by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SortKey {
    /// The attribute, level by level.
    pub path: Vec<String>,
    /// Whether the greatest comes first.
    pub descends: bool,
}

/// What an attribute has to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The attribute, level by level.
    pub path: Vec<String>,
    /// How it is compared.
    pub comparison: Comparison,
    /// With these: one that fits is enough.
    pub values: Vec<String>,
}

/// How an attribute is compared with a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Equal,
    Greater,
    GreaterOrEqual,
    Less,
    LessOrEqual,
}

impl Extract for ResourceQuery {
    const SOURCE: Source = Source::Query(schema_of::<JsonObject>);

    fn extract(input: &mut Input) -> Result<Self, Problem> {
        ResourceQuery::read(input.request.query_string())
    }
}

impl ResourceQuery {
    /// Reads the part of an address behind its question mark.
    ///
    /// # Errors
    /// 400 `bad_query`, 501 `not_implemented` for JSONPath and regular expressions.
    pub fn read(text: &str) -> Result<Self, Problem> {
        let mut query = ResourceQuery { limit: PAGE_MAX, ..ResourceQuery::default() };
        for part in text.split('&').filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            let (name, plain) = (decoded(name)?, decoded(value)?);
            match name.as_str() {
                "fields" => query.fields.get_or_insert_default().extend(names(&plain)),
                "offset" => (query.offset, query.is_paged) = (number("offset", &plain)?, true),
                "limit" => (query.limit, query.is_paged) = (number("limit", &plain)?.min(PAGE_MAX), true),
                "sort" => query.order.extend(plain.split(',').filter_map(sort_key)),
                "filter" => return Err(not_built("filter, which is JSONPath")),
                _ => {
                    let (name, comparison, sign) = comparison(&name)?;
                    // Some clients leave a plus as it is, where others mean a space by it.
                    let as_written = decoded(&value.replace('+', "%2B"))?;
                    let texts = sign.map_or_else(|| vec![plain, as_written], |value| vec![value]);
                    query.ask(&name, comparison, texts.iter().flat_map(|text| choices(&name, text)));
                }
            }
        }
        Ok(query)
    }

    /// Several values of one attribute are a choice.
    fn ask(&mut self, name: &str, comparison: Comparison, values: impl Iterator<Item = String>) {
        let path = path(name);
        let known = self.conditions.iter().position(|one| one.path == path && one.comparison == comparison);
        let place = known.unwrap_or_else(|| {
            self.conditions.push(Condition { path, comparison, values: Vec::new() });
            self.conditions.len() - 1
        });
        let known = &mut self.conditions[place].values;
        for value in values {
            if !known.contains(&value) {
                known.push(value);
            }
        }
    }

    /// The values that an attribute may have; none: the query leaves it open.
    pub fn wanted(&self, name: &str) -> &[String] {
        let path = path(name);
        let equal = |one: &&Condition| one.comparison == Comparison::Equal && one.path == path;
        self.conditions.iter().find(equal).map_or(&[], |condition| &condition.values)
    }

    /// The parties that the first of these attributes names; `None`: the query has none of them. The condition is removed, because a
    /// customer's resource may name another id or spelling.
    pub fn take_parties(&mut self, names: &[&str]) -> Result<Option<Vec<CustomerId>>, Problem> {
        let Some(name) = names.iter().find(|name| !self.wanted(name).is_empty()) else { return Ok(None) };
        let parties: Vec<CustomerId> =
            self.wanted(name).iter().filter_map(|id| CustomerId::new(id)).collect();
        if parties.len() > PARTIES_MAX {
            return Err(Problem::bad_request(
                "bad_query",
                format!("{name} names more than {PARTIES_MAX} parties; split the request"),
            ));
        }
        self.conditions.retain(|one| one.comparison != Comparison::Equal || one.path != path(name));
        Ok(Some(parties))
    }
}

fn decoded(text: &str) -> Result<String, Problem> {
    percent_decoded(&text.replace('+', " ")).ok_or_else(|| {
        Problem::bad_request(
            "bad_query",
            format!("{text} in the query is not percent-encoded UTF-8; correct its encoding"),
        )
    })
}

fn number(name: &str, text: &str) -> Result<usize, Problem> {
    text.parse()
        .map_err(|_| Problem::bad_request("bad_query", format!("{name} must be a whole number from 0")))
}

fn path(name: &str) -> Vec<String> {
    name.split('.').map(str::to_owned).collect()
}

fn names(text: &str) -> impl Iterator<Item = Vec<String>> {
    text.split(',').map(str::trim).filter(|name| !name.is_empty() && *name != "none").map(path)
}

fn sort_key(text: &str) -> Option<SortKey> {
    let text = text.trim();
    let name = text.trim_start_matches(['-', '+']);
    (!name.is_empty()).then(|| SortKey { path: path(name), descends: text.starts_with('-') })
}

/// `price.gt=5`, `price>=5` and `price>5`: the attribute, how it is compared, and the value where the sign holds it.
fn comparison(name: &str) -> Result<(String, Comparison, Option<String>), Problem> {
    if let Some(at) = name.find(['<', '>']) {
        let (attribute, rest) = name.split_at(at);
        let is_greater = rest.starts_with('>');
        let value = rest.strip_prefix(['<', '>']).unwrap_or_default();
        // The sign of equality has parted name and value, or is written `%3D`.
        let (or_equal, value) = match value.strip_prefix('=') {
            Some(value) => (true, Some(value)),
            None => (value.is_empty(), Some(value).filter(|value| !value.is_empty())),
        };
        let comparison = match (is_greater, or_equal) {
            (true, true) => Comparison::GreaterOrEqual,
            (true, false) => Comparison::Greater,
            (false, true) => Comparison::LessOrEqual,
            (false, false) => Comparison::Less,
        };
        return Ok((attribute.to_owned(), comparison, value.map(str::to_owned)));
    }
    if name.ends_with('*') || name.ends_with(".regex") {
        return Err(not_built("regular expressions"));
    }
    let suffixes = [
        (".gte", Comparison::GreaterOrEqual),
        (".gt", Comparison::Greater),
        (".lte", Comparison::LessOrEqual),
        (".lt", Comparison::Less),
        (".eq", Comparison::Equal),
    ];
    let found =
        suffixes.iter().find_map(|(suffix, comparison)| Some((name.strip_suffix(*suffix)?, *comparison)));
    let (name, comparison) = found.unwrap_or((name, Comparison::Equal));
    Ok((name.to_owned(), comparison, None))
}

/// `a,b` and `a;name=b` are a choice, unless they are one text: so both are tried.
fn choices(name: &str, text: &str) -> Vec<String> {
    let again = format!("{name}=");
    let parts = text.split([',', ';']).map(|part| part.strip_prefix(&again).unwrap_or(part).to_owned());
    std::iter::once(text.to_owned()).chain(parts).collect()
}

fn not_built(what: &str) -> Problem {
    let detail = format!("this list can't be filtered by {what}; name attributes, such as status=active");
    Problem::new(StatusCode::NOT_IMPLEMENTED, "not_implemented", detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attribute_is_compared_however_the_sign_is_written() {
        let check = |text: &str, name: &str, comparison: Comparison, value: &str| {
            let query = ResourceQuery::read(text).unwrap();
            let found = &query.conditions[0];
            assert_eq!((&found.path.join("."), found.comparison), (&name.to_owned(), comparison), "{text}");
            assert!(found.values.iter().any(|one| one == value), "{text}: {found:?}");
        };
        check("a.b=1", "a.b", Comparison::Equal, "1");
        check("a.eq=1", "a", Comparison::Equal, "1");
        check("a.gt=1", "a", Comparison::Greater, "1");
        check("a.lte=1", "a", Comparison::LessOrEqual, "1");
        check("a>=1", "a", Comparison::GreaterOrEqual, "1");
        check("a%3E%3D1", "a", Comparison::GreaterOrEqual, "1");
        check("a%3C1", "a", Comparison::Less, "1");
        check("a>1", "a", Comparison::Greater, "1");
        check("a=x%20%26+y", "a", Comparison::Equal, "x & y");
        check("a=+49", "a", Comparison::Equal, "+49");
        check("a=x,y", "a", Comparison::Equal, "y");
        check("a=x;a=y", "a", Comparison::Equal, "y");
        check("a=x&a=y", "a", Comparison::Equal, "y");
    }

    #[test]
    fn an_unparsable_query_is_reported() {
        let check = |text: &str, code: &str| {
            assert_eq!(ResourceQuery::read(text).unwrap_err().code(), code, "{text}");
        };
        check("limit=-1", "bad_query");
        check("offset=x", "bad_query");
        check("a=%zz", "bad_query");
        check("filter=$.x", "not_implemented");
        check("a*=x", "not_implemented");
        assert_eq!(ResourceQuery::read("").unwrap().limit, PAGE_MAX);
        assert_eq!(ResourceQuery::read("fields=none").unwrap().fields, Some(Vec::new()));
    }
}
