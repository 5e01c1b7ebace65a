//! Tracks the context at the end of a growing text: an HTML tag, an attribute or a URL.

use super::TextFormat;

const URL_ATTRIBUTES: [&str; 4] = ["href", "src", "action", "background"];
/// Only this much of a word is searched for a host, which keeps rendering linear.
const HOST_BYTES_MAX: usize = 80;

/// The state after the first `read_bytes` of a text.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Context {
    read_bytes: usize,
    html: HtmlState,
    word: Word,
    /// The state of the entire text parsed as a URL. Applies in a URL field until the first space.
    whole_url: UrlPart,
    has_space: bool,
}

/// The part of a URL that the text ends in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum UrlPart {
    #[default]
    Empty,
    /// Before any `://`.
    Start,
    Host,
    /// The path, the query or the fragment.
    Path,
}

#[derive(Clone, Copy, Debug, Default)]
enum HtmlState {
    #[default]
    Text,
    /// Directly after `<`.
    TagStart,
    /// In a tag and outside values, with the span of the last word.
    Tag { name_start: usize, name_end: usize },
    /// After an attribute's `=`.
    Value { holds_url: bool, quote: Option<char>, url: UrlPart },
}

/// The last word, which may be a URL.
#[derive(Clone, Copy, Debug, Default)]
struct Word {
    start: usize,
    url: UrlPart,
    has_query: bool,
}

impl Context {
    /// Reads the rest of the text.
    pub(super) fn read(&mut self, text: &str, format: TextFormat) {
        for ch in text[self.read_bytes..].chars() {
            self.read_bytes += ch.len_utf8();
            let consumed = &text[..self.read_bytes];
            self.word = self.word.advance(ch, consumed);
            match format {
                TextFormat::Html => self.html = self.html.advance(ch, consumed),
                TextFormat::Url if self.whole_url != UrlPart::Empty || !ch.is_whitespace() => {
                    self.whole_url = self.whole_url.advance(ch, consumed);
                    self.has_space |= ch == ' ';
                }
                TextFormat::Url | TextFormat::Plain => {}
            }
        }
    }

    /// The URL in which the text ends.
    pub(super) fn url(&self, text: &str, format: TextFormat) -> Option<UrlPart> {
        match self.html {
            HtmlState::Value { holds_url: true, url, .. } => Some(url),
            _ if format == TextFormat::Url && !self.has_space => Some(self.whole_url),
            _ => self.word.is_url(text).then_some(self.word.url),
        }
    }

    /// Whether the last word is one that phones turn into a link: `telco.example/pay?id=`, `tel:` or `*123*`.
    pub(super) fn is_in_bare_link(&self, text: &str) -> bool {
        let word = &text[self.word.start..];
        let start = &word[..word.floor_char_boundary(HOST_BYTES_MAX)];
        let labels = start.split_once(['/', '?']).and_then(|(host, _)| host.rsplit_once('.'));
        labels.is_some_and(|(_, last)| last.len() >= 2 && last.bytes().all(|byte| byte.is_ascii_lowercase()))
            || word.starts_with("tel:")
            || word.starts_with("sms:")
            || matches!(word.as_bytes(), [b'*' | b'#', b'0'..=b'9', .., b'*'])
    }

    /// Whether a space would start another attribute.
    pub(super) fn is_unquoted(&self) -> bool {
        matches!(self.html, HtmlState::Tag { .. } | HtmlState::Value { quote: None, .. })
    }
}

impl UrlPart {
    /// Here and below, `consumed` is the text up to and including `ch`.
    fn advance(self, ch: char, consumed: &str) -> Self {
        match (self, ch) {
            (UrlPart::Empty, _) => UrlPart::Start,
            (UrlPart::Start, '/') if consumed.ends_with("://") => UrlPart::Host,
            (UrlPart::Host, '/' | '?' | '#') => UrlPart::Path,
            _ => self,
        }
    }
}

impl HtmlState {
    fn advance(self, ch: char, consumed: &str) -> Self {
        let at = consumed.len() - ch.len_utf8();
        let name_from = |name_start| HtmlState::Tag { name_start, name_end: consumed.len() };
        match (self, ch) {
            (_, '<') => HtmlState::TagStart,
            (HtmlState::TagStart, _) if ch.is_alphabetic() => name_from(at),
            (HtmlState::Text | HtmlState::TagStart, _)
            | (HtmlState::Tag { .. } | HtmlState::Value { quote: None, .. }, '>') => HtmlState::Text,
            (HtmlState::Tag { name_start, name_end }, '=') => {
                let holds_url = URL_ATTRIBUTES
                    .iter()
                    .any(|name| name.eq_ignore_ascii_case(&consumed[name_start..name_end]));
                HtmlState::Value { holds_url, quote: None, url: UrlPart::Empty }
            }
            (HtmlState::Tag { .. }, _) if ch.is_whitespace() => self,
            (HtmlState::Tag { name_start, name_end }, _) => {
                name_from(if name_end == at { name_start } else { at })
            }
            (HtmlState::Value { holds_url, quote: None, url: UrlPart::Empty }, '"' | '\'') => {
                HtmlState::Value { holds_url, quote: Some(ch), url: UrlPart::Empty }
            }
            (HtmlState::Value { quote: None, url, .. }, _) if ch.is_whitespace() => {
                if url == UrlPart::Empty {
                    self
                } else {
                    name_from(consumed.len())
                }
            }
            (HtmlState::Value { quote, .. }, _) if quote == Some(ch) => name_from(at),
            (HtmlState::Value { holds_url, quote, url }, _) => {
                HtmlState::Value { holds_url, quote, url: url.advance(ch, consumed) }
            }
        }
    }
}

impl Word {
    fn advance(self, ch: char, consumed: &str) -> Self {
        let separates = if ch.is_ascii() {
            ch.is_whitespace() || matches!(ch, '"' | '<' | '>')
        } else {
            !ch.is_alphanumeric()
        };
        if separates {
            return Word { start: consumed.len(), ..Word::default() };
        }
        Word {
            start: self.start,
            url: self.url.advance(ch, consumed),
            has_query: self.has_query || ch == '?',
        }
    }

    fn is_url(self, text: &str) -> bool {
        let word = &text[self.start..];
        matches!(self.url, UrlPart::Host | UrlPart::Path)
            || word.starts_with("mailto:") && self.has_query
            || word.starts_with("www.")
    }
}
