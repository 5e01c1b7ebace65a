//! Parses placeholders in texts: `{{ t.first_name | default: 'there' | capitalize }}`. For rendering, see
//! `engine::decision::template`.

use crate::address_forms::PhoneStyle;
use crate::base::version::{ClusterVersion, VersionedNames, introduced_in};
use crate::locale::{DAY_DIRECTIVES, TIME_DIRECTIVES, has_only_directives};
use crate::rules::Fault;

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
    ("test_release", ClusterVersion::TEST),
];

/// Each filter may copy the value, so their number is bounded.
const FILTERS_MAX: usize = 8;
const DECIMALS_MAX: u8 = 6;

/// A part of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    /// Words that stay as they are.
    Words(&'a str),
    Placeholder(Placeholder<'a>),
    /// `{{` that nothing closes; the text ends with it.
    Unclosed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placeholder<'a> {
    /// What it stands for: `t.first_name`.
    pub name: &'a str,
    /// What is said where that is not known.
    pub default: Option<&'a str>,
    /// As it is written, with its braces.
    pub source: &'a str,
    filters: &'a str,
}

/// A step from a value to its text, named as in Liquid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter<'a> {
    Default(&'a str),
    /// With a `strftime` format, or else in the language's.
    Date(Option<&'a str>),
    Money,
    /// To so many decimals.
    Round(u8),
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
            let (words, after) = rest.split_at(rest.find("{{").unwrap_or(rest.len()));
            rest = after;
            return Some(Piece::Words(words));
        };
        let Some(end) = find_unquoted(inner, "}}") else {
            rest = "";
            return Some(Piece::Unclosed);
        };
        let (source, after) = rest.split_at(end + 4);
        rest = after;
        Some(Piece::Placeholder(Placeholder::read(source)))
    })
}

pub fn placeholders(text: &str) -> impl Iterator<Item = Placeholder<'_>> {
    pieces(text).filter_map(|piece| match piece {
        Piece::Placeholder(placeholder) => Some(placeholder),
        Piece::Words(_) | Piece::Unclosed => None,
    })
}

/// Rejects a text that uses a filter newer than `version`. Call it on new input only: stored texts must always load.
pub fn check_version(text: &str, version: ClusterVersion) -> Result<(), Fault> {
    if version >= ClusterVersion::supported() {
        return Ok(());
    }
    for filter in placeholders(text).flat_map(|placeholder| split_filters(placeholder.filters)) {
        let (name, _) = split_argument(filter);
        if let Some(since) = introduced_in(FILTERS, name).filter(|since| *since > version) {
            return Err(Fault::needs_version(&format!("the filter {name}"), since));
        }
    }
    Ok(())
}

impl<'a> Piece<'a> {
    /// As it is written.
    pub fn source(self) -> &'a str {
        match self {
            Piece::Words(words) => words,
            Piece::Placeholder(placeholder) => placeholder.source,
            Piece::Unclosed => "{{",
        }
    }
}

impl<'a> Placeholder<'a> {
    /// Its filters, in order.
    pub fn filters(self) -> impl Iterator<Item = Filter<'a>> {
        let only_default = self.default.filter(|_| self.filters.is_empty()).map(Filter::Default);
        only_default.into_iter().chain(read_filters(self.filters).flatten())
    }

    /// Invalid filters become part of the name, which then fails to resolve.
    fn read(source: &'a str) -> Self {
        let inner = &source[2..source.len() - 2];
        let whole = Placeholder { name: inner.trim(), default: None, source, filters: "" };
        let Some((name, filters)) = inner.split_once('|') else { return whole };
        let name = name.trim();
        if read_filters(filters).enumerate().all(|(index, filter)| filter.is_some() && index < FILTERS_MAX) {
            let default = read_filters(filters).find_map(|filter| match filter? {
                Filter::Default(text) => Some(text),
                _ => None,
            });
            return Placeholder { name, default, source, filters };
        }
        // A lone default may contain its own kind of quotes.
        unquote(filters.trim()).map_or(whole, |default| Placeholder { name, default: Some(default), ..whole })
    }
}

impl<'a> Filter<'a> {
    /// A quoted text alone is short for `default`.
    fn read(text: &'a str) -> Option<Self> {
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
            ("round", decimals) => Filter::Round(
                decimals.unwrap_or("0").parse::<u8>().ok().filter(|count| *count <= DECIMALS_MAX)?,
            ),
            ("upcase" | "test_release", None) => Filter::Upcase,
            ("downcase", None) => Filter::Downcase,
            ("capitalize", None) => Filter::Capitalize,
            ("phone", Some(style)) => Filter::Phone(PhoneStyle::from_name(unquote(style)?)?),
            _ => return None,
        })
    }
}

/// `None` for each that is not valid.
fn read_filters(text: &str) -> impl Iterator<Item = Option<Filter<'_>>> {
    split_filters(text).map(Filter::read)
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

fn find_unquoted(text: &str, wanted: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut quote = None;
    for (ix, byte) in bytes.iter().enumerate() {
        match (quote, byte) {
            (Some(open), _) => quote = quote.filter(|_| open != byte),
            (None, b'\'' | b'"') => quote = Some(byte),
            (None, _) if bytes[ix..].starts_with(wanted.as_bytes()) => return Some(ix),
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
            let found = Vec::from_iter(placeholders(text).map(|one| (one.source, one.name, one.default)));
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
    fn words_around_placeholders_stay_and_one_that_is_not_closed_is_seen() {
        let found: Vec<Piece<'_>> = pieces("Hi {{ t.a }}, مرحبا {x} }} {{ t.b").collect();
        let a = Piece::Placeholder(Placeholder::read("{{ t.a }}"));
        assert_eq!(found, [Piece::Words("Hi "), a, Piece::Words(", مرحبا {x} }} "), Piece::Unclosed]);
    }
}
