//! Parses placeholders in texts: `{{ t.first_name | default: 'there' | capitalize }}`. For rendering, see
//! `engine::rendering::template`.

use crate::address_forms::PhoneStyle;
use crate::base::version::{ClusterVersion, VersionedNames, introduced_in};
use crate::locale::{DAY_DIRECTIVES, TIME_DIRECTIVES, has_only_directives};
use crate::rules::RuleError;

/// All filters. The parser rejects any other.
pub const FILTERS: &VersionedNames = &[
    ("default", ClusterVersion::V1),
    ("date", ClusterVersion::V1),
    ("money", ClusterVersion::V1),
    ("round", ClusterVersion::V1),
    ("upcase", ClusterVersion::V1),
    ("downcase", ClusterVersion::V1),
    ("capitalize", ClusterVersion::V1),
    ("phone", ClusterVersion::V1),
    ("digits", ClusterVersion::V2),
    #[cfg(feature = "test-util")]
    ("test_release", ClusterVersion::TEST),
];

/// Each filter may copy the value, so their number is bounded.
const FILTERS_MAX: usize = 8;
const DECIMALS_MAX: u8 = 6;

/// A part of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    Literal(&'a str),
    Placeholder(Placeholder<'a>),
    /// An unclosed `{{`, which ends the text.
    Unclosed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placeholder<'a> {
    /// The referenced value, such as `t.first_name`.
    pub name: &'a str,
    /// The text to use if the value is missing.
    pub default: Option<&'a str>,
    /// The source text, including the braces.
    pub source: &'a str,
    filters: &'a str,
}

/// A transformation of a placeholder's value, named as in Liquid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter<'a> {
    Default(&'a str),
    /// Formats with a `strftime` pattern, or else with the language's default.
    Date(Option<&'a str>),
    Money,
    /// Rounds to this many decimals.
    Round(u8),
    /// Writes a number without grouping, and with a decimal point.
    Digits,
    Upcase,
    Downcase,
    Capitalize,
    /// Only in the templates of HTTP channels.
    Phone(PhoneStyle),
}

/// The parts of a text, in order.
pub fn pieces(text: &str) -> impl Iterator<Item = Piece<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let Some(inner) = rest.strip_prefix("{{") else {
            let (literal, after) = rest.split_at(rest.find("{{").unwrap_or(rest.len()));
            rest = after;
            return Some(Piece::Literal(literal));
        };
        let Some(end) = find_unquoted(inner, "}}") else {
            rest = "";
            return Some(Piece::Unclosed);
        };
        let (source, after) = rest.split_at(end + 4);
        rest = after;
        Some(Piece::Placeholder(Placeholder::parse(source)))
    })
}

pub fn placeholders(text: &str) -> impl Iterator<Item = Placeholder<'_>> {
    pieces(text).filter_map(|piece| match piece {
        Piece::Placeholder(placeholder) => Some(placeholder),
        Piece::Literal(_) | Piece::Unclosed => None,
    })
}

/// Rejects a text that uses a filter newer than `version`. Call it on new input only: stored texts must always load.
pub fn check_version(text: &str, version: ClusterVersion) -> Result<(), RuleError> {
    if version >= ClusterVersion::supported() {
        return Ok(());
    }
    for filter in placeholders(text).flat_map(|placeholder| split_filters(placeholder.filters)) {
        let (name, _) = split_argument(filter);
        if let Some(since) = introduced_in(FILTERS, name).filter(|since| *since > version) {
            return Err(RuleError::needs_version(&format!("the filter {name}"), since));
        }
    }
    Ok(())
}

impl<'a> Piece<'a> {
    /// The piece's source text.
    pub fn source(self) -> &'a str {
        match self {
            Piece::Literal(literal) => literal,
            Piece::Placeholder(placeholder) => placeholder.source,
            Piece::Unclosed => "{{",
        }
    }
}

impl<'a> Placeholder<'a> {
    pub fn filters(self) -> impl Iterator<Item = Filter<'a>> {
        let only_default = self.default.filter(|_| self.filters.is_empty()).map(Filter::Default);
        only_default.into_iter().chain(parse_filters(self.filters).flatten())
    }

    /// Invalid filters become part of the name, which then fails to resolve.
    fn parse(source: &'a str) -> Self {
        let inner = &source[2..source.len() - 2];
        let unfiltered = Placeholder { name: inner.trim(), default: None, source, filters: "" };
        let Some((name, filters)) = inner.split_once('|') else { return unfiltered };
        let name = name.trim();
        if parse_filters(filters).enumerate().all(|(index, filter)| filter.is_some() && index < FILTERS_MAX) {
            let default = parse_filters(filters).find_map(|filter| match filter? {
                Filter::Default(text) => Some(text),
                _ => None,
            });
            return Placeholder { name, default, source, filters };
        }
        // A lone default may contain its own kind of quotes.
        unquote(filters.trim()).map_or(unfiltered, |default| Placeholder {
            name,
            default: Some(default),
            ..unfiltered
        })
    }
}

impl<'a> Filter<'a> {
    /// A quoted text alone is short for `default`.
    fn parse(text: &'a str) -> Option<Self> {
        if let Some(default) = unquote(text) {
            return Some(Filter::Default(default));
        }
        let (name, argument) = split_argument(text);
        introduced_in(FILTERS, name)?;
        Some(match (name, argument) {
            ("default", Some(number)) if number.parse::<f64>().is_ok_and(f64::is_finite) => {
                Filter::Default(number)
            }
            ("default", Some(text)) => Filter::Default(unquote(text)?),
            ("date", None) => Filter::Date(None),
            ("date", Some(format)) if has_only_directives(format, &[DAY_DIRECTIVES, TIME_DIRECTIVES]) => {
                Filter::Date(Some(unquote(format)?))
            }
            ("money", None) => Filter::Money,
            ("digits", None) => Filter::Digits,
            ("round", decimals) => Filter::Round(
                decimals.unwrap_or("0").parse::<u8>().ok().filter(|count| *count <= DECIMALS_MAX)?,
            ),
            ("upcase", None) => Filter::Upcase,
            #[cfg(feature = "test-util")]
            ("test_release", None) => Filter::Upcase,
            ("downcase", None) => Filter::Downcase,
            ("capitalize", None) => Filter::Capitalize,
            ("phone", Some(style)) => Filter::Phone(PhoneStyle::from_name(unquote(style)?)?),
            _ => return None,
        })
    }
}

/// Yields `None` for each invalid filter.
fn parse_filters(text: &str) -> impl Iterator<Item = Option<Filter<'_>>> {
    split_filters(text).map(Filter::parse)
}

fn split_argument(filter: &str) -> (&str, Option<&str>) {
    filter.split_once(':').map_or((filter, None), |(name, argument)| (name.trim(), Some(argument.trim())))
}

fn split_filters(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let text = rest?;
        let end = find_unquoted(text, "|");
        rest = end.map(|end| &text[end + 1..]);
        Some(text[..end.unwrap_or(text.len())].trim())
    })
}

fn unquote(text: &str) -> Option<&str> {
    ['\'', '"'].into_iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote))
}

fn find_unquoted(text: &str, needle: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut quote = None;
    for (ix, byte) in bytes.iter().enumerate() {
        match (quote, byte) {
            (Some(open), _) => quote = quote.filter(|_| open != byte),
            (None, b'\'' | b'"') => quote = Some(byte),
            (None, _) if bytes[ix..].starts_with(needle.as_bytes()) => return Some(ix),
            (None, _) => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_has_a_name_and_perhaps_a_default() {
        let check = |text: &str, name: &str, default: Option<&str>| {
            let found = Vec::from_iter(
                placeholders(text)
                    .map(|placeholder| (placeholder.source, placeholder.name, placeholder.default)),
            );
            assert_eq!(found, [(text, name, default)]);
        };
        check("{{ t.first_name }}", "t.first_name", None);
        check("{{t.first_name|'there'}}", "t.first_name", Some("there"));
        check("{{ t.first_name | \"it's }} | you\" }}", "t.first_name", Some("it's }} | you"));
        check("{{ t.first_name | '' }}", "t.first_name", Some(""));
        check("{{ t.a | upcase | default: 'a: b' }}", "t.a", Some("a: b"));
        check("{{ t.a | 'rock 'n|' roll' }}", "t.a", Some("rock 'n|' roll"));
        check("{{ t.first_name | there }}", "t.first_name | there", None);
    }

    #[test]
    fn literals_are_preserved_and_unclosed_placeholders_detected() {
        let found: Vec<Piece<'_>> = pieces("Hi {{ t.a }}, مرحبا {x} }} {{ t.b").collect();
        let a = Piece::Placeholder(Placeholder::parse("{{ t.a }}"));
        assert_eq!(found, [Piece::Literal("Hi "), a, Piece::Literal(", مرحبا {x} }} "), Piece::Unclosed]);
    }
}
