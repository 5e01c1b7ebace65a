//! Escapes the value of a placeholder for its context: HTML, a URL, or a URL in HTML.
//!
//! The context follows from the text before the placeholder. A value with which a URL begins is the URL itself, and is not encoded.

mod context;

use context::{Context, UrlPart};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Everything but the unreserved characters of RFC 3986.
const COMPONENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Directly after the host a value may add a port and a path.
const AFTER_HOST: &AsciiSet = &COMPONENT.remove(b'/').remove(b':');
/// A text with one of these is HTML, whatever its field is called.
const MARKUP: [&str; 6] = ["</", "<a ", "<br>", "<br/", "<br ", "<img "];
/// Schemes that run code when a link is followed.
const SCRIPT_SCHEMES: [&str; 2] = ["javascript", "vbscript"];

/// The format of a content field's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextFormat {
    /// Plain text, which may contain URLs.
    Plain,
    Url,
    Html,
}

impl TextFormat {
    /// The format of a text in a field of this name.
    pub fn detect(field: &str, text: &str) -> TextFormat {
        let is_markup = |(at, _): (usize, &str)| {
            MARKUP.iter().any(|tag| {
                text.get(at..at + tag.len()).is_some_and(|candidate| candidate.eq_ignore_ascii_case(tag))
            })
        };
        match field.rsplit('_').next() {
            Some("html") => TextFormat::Html,
            _ if text.match_indices('<').any(is_markup) => TextFormat::Html,
            Some("link" | "url" | "href") => TextFormat::Url,
            _ => TextFormat::Plain,
        }
    }
}

/// Appends the values of placeholders to one growing text. It reads each character of the text once.
#[derive(Clone, Copy, Debug)]
pub struct Escaper {
    format: TextFormat,
    context: Context,
}

impl Escaper {
    /// Creates an escaper for an empty text.
    pub fn new(format: TextFormat) -> Self {
        Escaper { format, context: Context::default() }
    }

    /// Scans the text appended since the last call. Text that was already scanned must not change.
    pub fn scan_appended(&mut self, text: &str) {
        self.context.read(text, self.format);
    }

    /// Whether a value that is appended to the text becomes part of a link or a dial code.
    pub fn is_in_link(&mut self, text: &str) -> bool {
        self.scan_appended(text);
        self.context.url(text, self.format).is_some() || self.context.is_in_bare_link(text)
    }

    /// Appends a placeholder's value to the text before it.
    pub fn push_value(&mut self, text: &mut String, value: &str) {
        self.scan_appended(text);
        let encoding = match self.context.url(text, self.format) {
            None => None,
            Some(UrlPart::Empty) => is_script(value).then_some(COMPONENT),
            Some(UrlPart::Host) => Some(AFTER_HOST),
            Some(UrlPart::Start | UrlPart::Path) => Some(COMPONENT),
        };
        match encoding {
            // A full stop at the end of a URL would be taken for the end of the sentence.
            Some(encoding) => {
                let (value, end) = value.strip_suffix('.').map_or((value, ""), |value| (value, "%2E"));
                text.extend(utf8_percent_encode(value, encoding).chain([end]));
            }
            None if self.format == TextFormat::Html => push_html(text, value, self.context.is_unquoted()),
            None => text.push_str(value),
        }
    }
}

/// Escapes a text for an element or a quoted attribute.
pub fn escape_html(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    push_html(&mut html, text, false);
    html
}

/// Browsers skip blanks and control characters in a scheme.
fn is_script(url: &str) -> bool {
    let scheme = url.split_once(':').map_or("", |(scheme, _)| scheme).replace(|ch: char| ch <= ' ', "");
    SCRIPT_SCHEMES.iter().any(|script_scheme| script_scheme.eq_ignore_ascii_case(&scheme))
}

fn push_html(html: &mut String, value: &str, is_unquoted: bool) {
    for ch in value.chars() {
        match ch {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            '"' => html.push_str("&quot;"),
            '\'' => html.push_str("&#39;"),
            _ if is_unquoted && ch.is_ascii_whitespace() => html.push_str("&#32;"),
            _ => html.push(ch),
        }
    }
}
