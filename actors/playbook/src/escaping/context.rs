//! Tracks what the end of a growing text is in: an HTML tag, an attribute or a URL.

use super::TextFormat;

const URL_ATTRIBUTES: [&str; 4] = ["href", "src", "action", "background"];

/// The state after the first `read_bytes` of a text.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Context {
    read_bytes: usize,
    html: Html,
    word: Word,
    /// The whole text as a URL, which it is in a URL field until it has a space.
    whole: UrlPart,
    has_space: bool,
}

/// How far a URL has come.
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
enum Html {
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
        for letter in text[self.read_bytes..].chars() {
            self.read_bytes += letter.len_utf8();
            let read = &text[..self.read_bytes];
            self.word = self.word.after(letter, read);
            match format {
                TextFormat::Html => self.html = self.html.after(letter, read),
                TextFormat::Url if self.whole != UrlPart::Empty || !letter.is_whitespace() => {
                    self.whole = self.whole.after(letter, read);
                    self.has_space |= letter == ' ';
                }
                TextFormat::Url | TextFormat::Plain => {}
            }
        }
    }

    /// The URL in which the text ends.
    pub(super) fn url(&self, text: &str, format: TextFormat) -> Option<UrlPart> {
        match self.html {
            Html::Value { holds_url: true, url, .. } => Some(url),
            _ if format == TextFormat::Url && !self.has_space => Some(self.whole),
            _ => self.word.is_url(text).then_some(self.word.url),
        }
    }

    /// Whether a space would start another attribute.
    pub(super) fn is_unquoted(&self) -> bool {
        matches!(self.html, Html::Tag { .. } | Html::Value { quote: None, .. })
    }
}

impl UrlPart {
    /// Here and below, `read` is the text up to and including `letter`.
    fn after(self, letter: char, read: &str) -> Self {
        match (self, letter) {
            (UrlPart::Empty, _) => UrlPart::Start,
            (UrlPart::Start, '/') if read.ends_with("://") => UrlPart::Host,
            (UrlPart::Host, '/' | '?' | '#') => UrlPart::Path,
            _ => self,
        }
    }
}

impl Html {
    fn after(self, letter: char, read: &str) -> Self {
        let at = read.len() - letter.len_utf8();
        let name_from = |name_start| Html::Tag { name_start, name_end: read.len() };
        match (self, letter) {
            (_, '<') => Html::TagStart,
            (Html::TagStart, _) if letter.is_alphabetic() => name_from(at),
            (Html::Text | Html::TagStart, _) | (Html::Tag { .. } | Html::Value { quote: None, .. }, '>') => {
                Html::Text
            }
            (Html::Tag { name_start, name_end }, '=') => {
                let holds_url =
                    URL_ATTRIBUTES.iter().any(|name| name.eq_ignore_ascii_case(&read[name_start..name_end]));
                Html::Value { holds_url, quote: None, url: UrlPart::Empty }
            }
            (Html::Tag { .. }, _) if letter.is_whitespace() => self,
            (Html::Tag { name_start, name_end }, _) => {
                name_from(if name_end == at { name_start } else { at })
            }
            (Html::Value { holds_url, quote: None, url: UrlPart::Empty }, '"' | '\'') => {
                Html::Value { holds_url, quote: Some(letter), url: UrlPart::Empty }
            }
            (Html::Value { quote: None, url, .. }, _) if letter.is_whitespace() => {
                if url == UrlPart::Empty {
                    self
                } else {
                    name_from(read.len())
                }
            }
            (Html::Value { quote, .. }, _) if quote == Some(letter) => name_from(at),
            (Html::Value { holds_url, quote, url }, _) => {
                Html::Value { holds_url, quote, url: url.after(letter, read) }
            }
        }
    }
}

impl Word {
    fn after(self, letter: char, read: &str) -> Self {
        let separates = match letter.is_ascii() {
            true => letter.is_whitespace() || matches!(letter, '"' | '<' | '>'),
            false => !letter.is_alphanumeric(),
        };
        if separates {
            return Word { start: read.len(), ..Word::default() };
        }
        Word {
            start: self.start,
            url: self.url.after(letter, read),
            has_query: self.has_query || letter == '?',
        }
    }

    fn is_url(self, text: &str) -> bool {
        let word = &text[self.start..];
        matches!(self.url, UrlPart::Host | UrlPart::Path)
            || word.starts_with("mailto:") && self.has_query
            || word.starts_with("www.")
    }
}
