//! Parses placeholders in texts: `{{ t.first_name | 'there' }}`. For rendering, see `engine::decision::wording`.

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
        let Some(end) = end_of(inner) else {
            rest = "";
            return Some(Piece::Unclosed);
        };
        rest = &inner[end + 2..];
        Some(Piece::Placeholder(Placeholder::read(&inner[..end])))
    })
}

pub fn placeholders(text: &str) -> impl Iterator<Item = Placeholder<'_>> {
    pieces(text).filter_map(|piece| match piece {
        Piece::Placeholder(placeholder) => Some(placeholder),
        Piece::Words(_) | Piece::Unclosed => None,
    })
}

impl<'a> Placeholder<'a> {
    /// Anything but a quoted default becomes part of the name, which then fails to resolve.
    #[inline]
    fn read(inner: &'a str) -> Self {
        let whole = Placeholder { name: inner.trim(), default: None };
        let Some((name, default)) = inner.split_once('|') else { return whole };
        let default = default.trim();
        let quoted = |quote: char| default.strip_prefix(quote)?.strip_suffix(quote);
        match quoted('\'').or_else(|| quoted('"')) {
            Some(default) => Placeholder { name: name.trim(), default: Some(default) },
            None => whole,
        }
    }
}

/// Where `}}` closes a placeholder: not within the quotes of its default.
fn end_of(inner: &str) -> Option<usize> {
    let bytes = inner.as_bytes();
    let mut quote = None;
    for (ix, byte) in bytes.iter().enumerate() {
        match (quote, byte) {
            (Some(open), _) => quote = quote.filter(|_| open != byte),
            (None, b'\'' | b'"') => quote = Some(byte),
            (None, b'}') if bytes.get(ix + 1) == Some(&b'}') => return Some(ix),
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
            let found: Vec<Piece<'_>> = pieces(text).collect();
            assert_eq!(found, [Piece::Placeholder(Placeholder { name, default })], "{text}");
        };
        check("{{ t.first_name }}", "t.first_name", None);
        check("{{t.first_name|'there'}}", "t.first_name", Some("there"));
        check("{{ t.first_name | \"it's }} | you\" }}", "t.first_name", Some("it's }} | you"));
        check("{{ t.first_name | '' }}", "t.first_name", Some(""));
        check("{{ t.first_name | there }}", "t.first_name | there", None);
    }

    #[test]
    fn words_around_placeholders_stay_and_one_that_is_not_closed_is_seen() {
        let found: Vec<Piece<'_>> = pieces("Hi {{ t.a }}, مرحبا {x} }} {{ t.b").collect();
        let a = Piece::Placeholder(Placeholder { name: "t.a", default: None });
        assert_eq!(found, [Piece::Words("Hi "), a, Piece::Words(", مرحبا {x} }} "), Piece::Unclosed]);
    }
}
