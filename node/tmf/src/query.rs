//! Parses resource queries: `fields`, `offset`, `limit`, `sort`, and attribute filters.
//!
//! For their evaluation, see [`super::filter`].

use actix_web::http::StatusCode;
use node_web::error::Problem;
use node_web::extract::{Extract, Input, Source};
use node_web::request::percent_decoded;
use node_web::routes::{JsonObject, schema_of};
use playbook::base::customer_id::CustomerId;

/// The default and maximum page size.
const PAGE_MAX: usize = 1_000;
/// The maximum number of party ids per query, counting alternative spellings. Each costs a turn and several reads.
const PARTIES_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceQuery {
    /// The attribute paths to return besides `id` and `href`. `None` selects all.
    pub fields: Option<Vec<Vec<String>>>,
    pub offset: usize,
    pub limit: usize,
    /// Whether the client specified `offset` or `limit`.
    pub is_paged: bool,
    /// The sort keys, most significant first.
    pub order: Vec<SortKey>,
    /// Filters, all of which must match.
    pub conditions: Vec<Condition>,
}

/// An attribute to sort by.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SortKey {
    /// The segments of the attribute's path.
    pub path: Vec<String>,
    pub descending: bool,
}

/// A filter on one attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The segments of the attribute's path.
    pub path: Vec<String>,
    pub comparison: Comparison,
    /// Alternative operands, at least one of which must match.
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
        ResourceQuery::parse(input.request.query_string())
    }
}

impl ResourceQuery {
    /// Parses a URL query string.
    ///
    /// # Errors
    /// 400 `bad_query`, 501 `not_implemented` for JSONPath and regular expressions.
    pub fn parse(text: &str) -> Result<Self, Problem> {
        let mut query = ResourceQuery { limit: PAGE_MAX, ..ResourceQuery::default() };
        for part in text.split('&').filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            let name = decode_component(name)?;
            let decoded_value = decode_component(value)?;
            match name.as_str() {
                "fields" => query.fields.get_or_insert_default().extend(parse_fields(&decoded_value)),
                "offset" => (query.offset, query.is_paged) = (parse_number("offset", &decoded_value)?, true),
                "limit" => {
                    (query.limit, query.is_paged) =
                        (parse_number("limit", &decoded_value)?.min(PAGE_MAX), true);
                }
                "sort" => query.order.extend(decoded_value.split(',').filter_map(sort_key)),
                "filter" => return Err(not_implemented("filter, which is JSONPath")),
                _ => {
                    let (name, comparison, inline_value) = parse_comparison(&name)?;
                    // A `+` is literal for some clients and a space for others.
                    let with_literal_plus = decode_component(&value.replace('+', "%2B"))?;
                    let texts = inline_value
                        .map_or_else(|| vec![decoded_value, with_literal_plus], |value| vec![value]);
                    query.add_condition(
                        &name,
                        comparison,
                        texts.iter().flat_map(|text| split_alternatives(&name, text)),
                    );
                }
            }
        }
        Ok(query)
    }

    /// Values for the same attribute and comparison are merged as alternatives.
    fn add_condition(&mut self, name: &str, comparison: Comparison, values: impl Iterator<Item = String>) {
        let path = parse_path(name);
        let existing = self
            .conditions
            .iter()
            .position(|condition| condition.path == path && condition.comparison == comparison);
        let index = existing.unwrap_or_else(|| {
            self.conditions.push(Condition { path, comparison, values: Vec::new() });
            self.conditions.len() - 1
        });
        let alternatives = &mut self.conditions[index].values;
        for value in values {
            if !alternatives.contains(&value) {
                alternatives.push(value);
            }
        }
    }

    /// Returns the operands of the equality filter on an attribute, or an empty slice if there is none.
    pub fn filter_values(&self, name: &str) -> &[String] {
        let path = parse_path(name);
        let equal =
            |condition: &&Condition| condition.comparison == Comparison::Equal && condition.path == path;
        self.conditions.iter().find(equal).map_or(&[], |condition| &condition.values)
    }

    /// Returns the party ids in the first of these attributes that has a filter. The filter is removed, because a customer's resource may
    /// use another id or spelling.
    pub fn take_parties(&mut self, names: &[&str]) -> Result<Option<Vec<CustomerId>>, Problem> {
        let Some(name) = names.iter().find(|name| !self.filter_values(name).is_empty()) else {
            return Ok(None);
        };
        let parties: Vec<CustomerId> =
            self.filter_values(name).iter().filter_map(|id| CustomerId::new(id)).collect();
        if parties.len() > PARTIES_MAX {
            return Err(Problem::bad_request(
                "bad_query",
                format!("{name} names more than {PARTIES_MAX} parties; split the request"),
            ));
        }
        self.conditions.retain(|condition| {
            condition.comparison != Comparison::Equal || condition.path != parse_path(name)
        });
        Ok(Some(parties))
    }
}

fn decode_component(text: &str) -> Result<String, Problem> {
    percent_decoded(&text.replace('+', " ")).ok_or_else(|| {
        Problem::bad_request(
            "bad_query",
            format!("{text} in the query is not percent-encoded UTF-8; correct its encoding"),
        )
    })
}

fn parse_number(name: &str, text: &str) -> Result<usize, Problem> {
    text.parse()
        .map_err(|_| Problem::bad_request("bad_query", format!("{name} must be a whole number from 0")))
}

fn parse_path(name: &str) -> Vec<String> {
    name.split('.').map(str::to_owned).collect()
}

fn parse_fields(text: &str) -> impl Iterator<Item = Vec<String>> {
    text.split(',').map(str::trim).filter(|name| !name.is_empty() && *name != "none").map(parse_path)
}

fn sort_key(text: &str) -> Option<SortKey> {
    let text = text.trim();
    let name = text.trim_start_matches(['-', '+']);
    (!name.is_empty()).then(|| SortKey { path: parse_path(name), descending: text.starts_with('-') })
}

/// Parses `price.gt=5`, `price>=5` or `price>5`. Returns the attribute, the comparison, and the value if it is part of `name`.
fn parse_comparison(name: &str) -> Result<(String, Comparison, Option<String>), Problem> {
    if let Some(at) = name.find(['<', '>']) {
        let (attribute, rest) = name.split_at(at);
        let is_greater = rest.starts_with('>');
        let value = rest.strip_prefix(['<', '>']).unwrap_or_default();
        // The `=` was either consumed as the name-value separator, or encoded as `%3D`.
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
        return Err(not_implemented("regular expressions"));
    }
    let suffixes = [
        (".gte", Comparison::GreaterOrEqual),
        (".gt", Comparison::Greater),
        (".lte", Comparison::LessOrEqual),
        (".lt", Comparison::Less),
        (".eq", Comparison::Equal),
    ];
    let suffix_match =
        suffixes.iter().find_map(|(suffix, comparison)| Some((name.strip_suffix(*suffix)?, *comparison)));
    let (name, comparison) = suffix_match.unwrap_or((name, Comparison::Equal));
    Ok((name.to_owned(), comparison, None))
}

/// `a,b` and `a;name=b` may be alternatives or one literal value, so both interpretations are returned.
fn split_alternatives(name: &str, text: &str) -> Vec<String> {
    let repeated_name = format!("{name}=");
    let parts =
        text.split([',', ';']).map(|part| part.strip_prefix(&repeated_name).unwrap_or(part).to_owned());
    std::iter::once(text.to_owned()).chain(parts).collect()
}

fn not_implemented(feature: &str) -> Problem {
    let detail = format!("this list can't be filtered by {feature}; name attributes, such as status=active");
    Problem::new(StatusCode::NOT_IMPLEMENTED, "not_implemented", detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_comparison_syntaxes_are_parsed() {
        let check = |text: &str, name: &str, comparison: Comparison, value: &str| {
            let query = ResourceQuery::parse(text).unwrap();
            let condition = &query.conditions[0];
            assert_eq!(
                (&condition.path.join("."), condition.comparison),
                (&name.to_owned(), comparison),
                "{text}"
            );
            assert!(condition.values.iter().any(|operand| operand == value), "{text}: {condition:?}");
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
            assert_eq!(ResourceQuery::parse(text).unwrap_err().code(), code, "{text}");
        };
        check("limit=-1", "bad_query");
        check("offset=x", "bad_query");
        check("a=%zz", "bad_query");
        check("filter=$.x", "not_implemented");
        check("a*=x", "not_implemented");
        assert_eq!(ResourceQuery::parse("").unwrap().limit, PAGE_MAX);
        assert_eq!(ResourceQuery::parse("fields=none").unwrap().fields, Some(Vec::new()));
    }
}
