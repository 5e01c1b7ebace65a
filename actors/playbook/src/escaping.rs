//! Escapes the value of a placeholder for its context: HTML, a URL, or a URL in HTML.
//!
//! The context follows from the text before the placeholder. A value with which a URL begins is the URL itself, and is not encoded.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Everything but the unreserved characters of RFC 3986.
const COMPONENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Directly after the host a value may add a port and a path.
const AFTER_HOST: &AsciiSet = &COMPONENT.remove(b'/').remove(b':');
/// A text with one of these is HTML, whatever its field is called.
const MARKUP: [&str; 6] = ["</", "<a ", "<br>", "<br/", "<br ", "<img "];
/// Schemes that run code when a link is followed.
const SCRIPT_SCHEMES: [&str; 2] = ["javascript", "vbscript"];

/// What a text of a content is written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextFormat {
    /// Plain text, which may contain URLs.
    Plain,
    Url,
    Html,
}

impl TextFormat {
    /// The format of a text in a field of this name.
    pub fn of(field: &str, text: &str) -> TextFormat {
        let is_markup = |(at, _): (usize, &str)| {
            MARKUP
                .iter()
                .any(|tag| text.get(at..at + tag.len()).is_some_and(|it| it.eq_ignore_ascii_case(tag)))
        };
        match field.rsplit('_').next() {
            Some("html") => TextFormat::Html,
            _ if text.match_indices('<').any(is_markup) => TextFormat::Html,
            Some("link" | "url" | "href") => TextFormat::Url,
            _ => TextFormat::Plain,
        }
    }

    /// Appends a placeholder's value to the text before it.
    pub fn push_value(self, text: &mut String, value: &str) {
        let attribute = if self == TextFormat::Html { open_attribute(text) } else { None };
        let is_unquoted = attribute.is_some_and(|attribute| !attribute.is_quoted);
        let url = match attribute {
            Some(attribute) if attribute.holds_url() => Some(attribute.value),
            _ if self == TextFormat::Url && !text.trim_start().contains(' ') => Some(text.trim_start()),
            _ => open_url(text),
        };
        let encoding = match url {
            None => None,
            Some("") => is_script(value).then_some(COMPONENT),
            Some(url) if url.split_once("://").is_some_and(|(_, rest)| !rest.contains(['/', '?', '#'])) => {
                Some(AFTER_HOST)
            }
            Some(_) => Some(COMPONENT),
        };
        match encoding {
            // A full stop at the end of a URL would be taken for the end of the sentence.
            Some(encoding) => {
                let (value, end) = value.strip_suffix('.').map_or((value, ""), |value| (value, "%2E"));
                text.extend(utf8_percent_encode(value, encoding).chain([end]));
            }
            None if self == TextFormat::Html => push_html(text, value, is_unquoted),
            None => text.push_str(value),
        }
    }
}

/// An attribute whose value has not ended yet.
#[derive(Clone, Copy)]
struct OpenAttribute<'a> {
    name: &'a str,
    value: &'a str,
    is_quoted: bool,
}

impl OpenAttribute<'_> {
    fn holds_url(self) -> bool {
        ["href", "src", "action", "background"].iter().any(|name| name.eq_ignore_ascii_case(self.name))
    }
}

/// The attribute in which a piece of HTML ends. Elsewhere in a tag it is one without a name.
fn open_attribute(html: &str) -> Option<OpenAttribute<'_>> {
    let (_, mut rest) = html.rsplit_once('<').filter(|(_, tag)| tag.starts_with(char::is_alphabetic))?;
    while let Some(at) = rest.find(['=', '>']) {
        let (before, after) = rest.split_at(at);
        let value = after.strip_prefix('=')?.trim_start();
        let name = before.split_whitespace().next_back().unwrap_or_default();
        let quote = value.chars().next().filter(|first| matches!(first, '"' | '\''));
        let value = &value[usize::from(quote.is_some())..];
        let ends =
            |letter: char| quote.map_or(letter.is_whitespace() || letter == '>', |quote| letter == quote);
        match value.find(ends) {
            Some(end) => rest = &value[end..],
            None => return Some(OpenAttribute { name, value, is_quoted: quote.is_some() }),
        }
    }
    Some(OpenAttribute { name: "", value: "", is_quoted: false })
}

/// The URL in which a text ends.
fn open_url(text: &str) -> Option<&str> {
    let separates = |letter: char| match letter.is_ascii() {
        true => letter.is_whitespace() || matches!(letter, '"' | '<' | '>'),
        false => !letter.is_alphanumeric(),
    };
    let word = text.rsplit(separates).next()?;
    (word.contains("://") || word.starts_with("mailto:") && word.contains('?') || word.starts_with("www."))
        .then_some(word)
}

/// Browsers skip blanks and control characters in a scheme.
fn is_script(url: &str) -> bool {
    let scheme =
        url.split_once(':').map_or("", |(scheme, _)| scheme).replace(|letter: char| letter <= ' ', "");
    SCRIPT_SCHEMES.iter().any(|known| known.eq_ignore_ascii_case(&scheme))
}

fn push_html(html: &mut String, value: &str, is_unquoted: bool) {
    for letter in value.chars() {
        match letter {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            '"' => html.push_str("&quot;"),
            '\'' => html.push_str("&#39;"),
            _ if is_unquoted && letter.is_ascii_whitespace() => html.push_str("&#32;"),
            _ => html.push(letter),
        }
    }
}
