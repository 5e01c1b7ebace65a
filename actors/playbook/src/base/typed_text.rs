//! Decodes hand-edited text files, and detects damage to YAML by word processors and chat tools.
//!
//! Typographic quotes and invisible characters often give valid YAML with another meaning, so they are detected before parsing.
//! Typography in quoted text, block scalars and comments is allowed.

use encoding_rs::{Encoding, UTF_8};

/// The byte-order mark.
pub const BOM: char = '\u{feff}';

const TYPOGRAPHIC_QUOTES: [char; 7] = ['“', '”', '„', '‘', '’', '«', '»'];
const DASHES: [char; 6] = ['–', '—', '−', '‑', '•', '·'];

/// A place where an editing tool has changed YAML.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EditorArtifact {
    /// The line, from 1.
    pub line: usize,
    pub message: String,
    pub fix: &'static str,
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark as Windows tools write it. The mark is kept.
///
/// # Errors
/// A message with a suggested fix, if the bytes are in neither encoding.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(br"{\rtf") {
        return Err("it is an office document or an archive; save it as plain text in UTF-8".to_owned());
    }

    let encoding = Encoding::for_bom(bytes).map_or(UTF_8, |(encoding, _)| encoding);
    let (text, is_malformed) = encoding.decode_without_bom_handling(bytes);
    match text.find(|ch| ch == '\0' || is_malformed && ch == char::REPLACEMENT_CHARACTER) {
        None => Ok(text.into_owned()),
        Some(at) => {
            Err(format!("line {} is not text in UTF-8; save it as UTF-8", text[..at].split('\n').count()))
        }
    }
}

/// Describes a character that editing tools substitute for an ASCII one, or insert invisibly.
pub fn describe(ch: char) -> Option<String> {
    let name = match ch {
        _ if TYPOGRAPHIC_QUOTES.contains(&ch) => return Some(format!("the typographic quote {ch}")),
        _ if DASHES.contains(&ch) => return Some(format!("the typographic dash or bullet {ch}")),
        _ if is_special_space(ch) => "a no-break or other special space",
        _ if is_invisible(ch) => "an invisible character",
        _ => return None,
    };
    Some(format!("{name} (U+{:04X})", u32::from(ch)))
}

/// Whether a character has no width: byte-order and direction marks, zero-width spaces, the soft hyphen.
pub fn is_invisible(ch: char) -> bool {
    matches!(ch, BOM | '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}' | '\u{2066}'..='\u{2069}')
}

fn is_special_space(ch: char) -> bool {
    ch.is_whitespace() && !ch.is_ascii()
}

/// Finds the first damage in a YAML text. Anything after it cannot be scanned reliably.
pub fn find_editor_artifacts(text: &str) -> Option<EditorArtifact> {
    let text = text.trim_start_matches(BOM);
    if text.is_ascii()
        && !["```", "\t", "&quot;", "&nbsp;", "* "].iter().any(|pattern| text.contains(pattern))
    {
        return None;
    }
    let (at, message, fix) = Scanner { text, offset: 0, flow_depth: 0 }.scan().err()?;
    Some(EditorArtifact { line: 1 + text[..at].matches('\n').count(), message, fix })
}

/// The byte offset, message and fix of some damage.
type ScanError = (usize, String, &'static str);

/// Finds the scalars of a YAML text, without checking its structure.
struct Scanner<'a> {
    text: &'a str,
    offset: usize,
    flow_depth: usize,
}

impl<'a> Scanner<'a> {
    fn scan(mut self) -> Result<(), ScanError> {
        // `column`: where the line's last key or list item begins. A block scalar is indented further.
        let mut line_start = 0;
        let mut column = 0;
        let mut is_value = false;
        while let Some(first) = self.rest().chars().next() {
            let rest = self.rest();
            let stands_alone =
                rest[first.len_utf8()..].chars().next().is_none_or(|c| c.is_ascii_whitespace());
            match first {
                '\n' | '\r' => (line_start, is_value) = (self.offset + 1, false),
                '\t' if self.offset == line_start && self.flow_depth == 0 && !self.line_is_blank() => {
                    return Err((
                        self.offset,
                        "the line is indented with a tab".to_owned(),
                        "indent with spaces",
                    ));
                }
                ' ' | '\t' => {}
                '#' => {
                    self.offset += self.line().len();
                    continue;
                }
                '-' if stands_alone => column = self.offset - line_start,
                ':' if stands_alone || self.flow_depth > 0 => is_value = true,
                '[' | '{' => (self.flow_depth, is_value) = (self.flow_depth + 1, false),
                ']' | '}' => self.flow_depth = self.flow_depth.saturating_sub(1),
                ',' if self.flow_depth > 0 => is_value = false,
                '|' | '>' if self.flow_depth == 0 => {
                    self.skip_block(column);
                    continue;
                }
                _ => {
                    let start = self.offset;
                    if matches!(first, '"' | '\'') {
                        self.scan_quoted(first)
                    } else {
                        self.scan_plain(is_value)
                    }?;
                    if self.rest().starts_with(':') {
                        column = start - line_start;
                    }
                    continue;
                }
            }
            self.offset += 1;
        }
        Ok(())
    }

    fn rest(&self) -> &'a str {
        &self.text[self.offset..]
    }

    fn line(&self) -> &'a str {
        self.rest().split(['\n', '\r']).next().unwrap_or_default()
    }

    fn line_is_blank(&self) -> bool {
        self.line().trim_start().chars().next().is_none_or(|first| first == '#')
    }

    /// Moves to the end of a block scalar's last line.
    fn skip_block(&mut self, column: usize) {
        self.offset += self.line().len();
        let is_inside = |line: &&str| {
            line.trim_ascii().is_empty() || line.len() - line.trim_start_matches(' ').len() > column
        };
        let length: usize = self.rest().split_inclusive('\n').take_while(is_inside).map(str::len).sum();
        self.offset += self.rest()[..length].trim_end_matches('\n').len();
    }

    /// A scalar that was closed by a typographic quote runs on to the next opening quote, or to the end.
    fn scan_quoted(&mut self, quote: char) -> Result<(), ScanError> {
        let start = self.offset;
        let body = &self.rest()[1..];
        let mut chars = body.char_indices().peekable();
        let mut end = None;
        while let Some((at, ch)) = chars.next() {
            if ch == '\\' && quote == '"' {
                chars.next();
            } else if ch == quote && chars.next_if(|(_, next)| quote == '\'' && *next == quote).is_none() {
                end = Some(at);
                break;
            }
        }
        self.offset += 1 + end.map_or(body.len(), |end| end + 1);
        // Zero-width spaces have a purpose in other scripts. In an id or a rule they make it match nothing.
        let non_ascii = || body[..end.unwrap_or(0)].char_indices().filter(|(_, ch)| !ch.is_ascii());
        if non_ascii().all(|(_, ch)| matches!(ch, BOM | '\u{200b}' | '\u{2060}'))
            && let Some((at, description)) = non_ascii().find_map(|(at, ch)| Some((at, describe(ch)?)))
        {
            return Err((start + 1 + at, format!("the line contains {description}"), "retype it"));
        }
        let next = self.rest().chars().next();
        if end.is_some() && next.is_none_or(|next| next.is_ascii_whitespace() || ",]}:".contains(next)) {
            return Ok(());
        }
        if next.is_some_and(|next| is_special_space(next) || is_invisible(next)) {
            // The damage is reported when the apparent next scalar is scanned.
            return Ok(());
        }
        let first_line = body[..end.unwrap_or(body.len())].lines().next().unwrap_or_default();
        match first_line.chars().rfind(|ch| TYPOGRAPHIC_QUOTES.contains(ch)) {
            Some(closing) => Err((
                start,
                format!("a text that begins with {quote} ends with the typographic quote {closing}"),
                "type straight quotes",
            )),
            None => Ok(()),
        }
    }

    fn scan_plain(&mut self, is_value: bool) -> Result<(), ScanError> {
        let start = self.offset;
        let rest = self.rest().as_bytes();
        let ends_here = |at: &usize| match rest[*at] {
            b'\n' | b'\r' => true,
            b':' => rest.get(at + 1).is_none_or(u8::is_ascii_whitespace),
            b'#' => rest[at - 1].is_ascii_whitespace(),
            b',' | b'[' | b']' | b'{' | b'}' => self.flow_depth > 0,
            _ => false,
        };
        self.offset += (1..rest.len()).find(ends_here).unwrap_or(rest.len());
        match check_plain_scalar(self.text[start..self.offset].trim_ascii_end(), is_value) {
            Some((message, fix)) => Err((start, message, fix)),
            None => Ok(()),
        }
    }
}

/// Checks an unquoted scalar, returning a message and a fix. `is_value` is whether it follows a key's colon.
fn check_plain_scalar(scalar: &str, is_value: bool) -> Option<(String, &'static str)> {
    let first = scalar.chars().next()?;
    let last = scalar.chars().next_back()?;
    let after_first = &scalar[first.len_utf8()..];
    let is_spaced = after_first.starts_with(char::is_whitespace);
    if scalar.starts_with("```") {
        return Some(("a Markdown code fence (```) was copied with the text".to_owned(), "remove this line"));
    }
    if let Some(entity) = ["&quot;", "&nbsp;"].iter().find(|entity| scalar.starts_with(**entity)) {
        return Some((
            format!("the HTML entity {entity} was copied with the text"),
            "type the character itself",
        ));
    }
    if !is_value && is_spaced && (first == '*' || DASHES.contains(&first)) {
        return Some((format!("a list item begins with the dash or bullet {first}"), "type a hyphen: -"));
    }
    // A text may begin with a quotation, as long as it goes on after it.
    let is_fully_quoted =
        !after_first.contains(TYPOGRAPHIC_QUOTES) || TYPOGRAPHIC_QUOTES.contains(&last) || last == '"';
    if is_fully_quoted && ("“”„‘".contains(first) || (first == '«' && is_spaced)) {
        let message = format!("YAML does not take {} for a quote", describe(first)?);
        return Some((
            message,
            "type straight quotes (\" or '), around the whole text if it is to keep these",
        ));
    }
    let is_hidden = |ch: &char| is_special_space(*ch) || is_invisible(*ch);
    let after_key = scalar.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    if !is_value && after_key.len() < scalar.len() && after_key.starts_with('：') {
        return Some(("a key ends with the full-width colon ：".to_owned(), "type a colon and a space"));
    }
    // Within prose these characters have a purpose.
    let is_prose = scalar.chars().any(|ch| !ch.is_ascii() && !is_hidden(&ch));
    let after_indicator = after_key.strip_prefix([':', '-']).and_then(|rest| rest.chars().next());
    let hidden = (after_indicator.filter(|ch| !is_value && is_hidden(ch)))
        .or_else(|| {
            Some(first).filter(|first| is_special_space(*first) || (!is_value && is_invisible(*first)))
        })
        .or_else(|| Some(last).filter(|last| !is_prose && is_hidden(last)))
        .or_else(|| scalar.chars().find(|ch| !is_prose && is_invisible(*ch)))?;
    Some((format!("the line contains {}", describe(hidden)?), "retype it with ordinary spaces"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_is_reported_with_its_line() {
        for (text, line, cause) in [
            ("a: 1\nb: “x”\n", 2, "typographic quote “"),
            ("a: [x, ‘y’]\n", 1, "typographic quote ‘"),
            ("a:\n  - {b: „x, y“}\n", 2, "typographic quote „"),
            ("a: 1\nb: \"x”\nc: \"y\"\n", 2, "ends with the typographic quote ”"),
            ("a: 1\r\nb: \"x”\r\n", 2, "ends with the typographic quote ”"),
            ("a:\n\u{a0}\u{a0}b: 1\n", 2, "U+00A0"),
            ("a:\u{a0}Grüße\n", 1, "U+00A0"),
            ("a: {b:\u{a0}1}\n", 1, "U+00A0"),
            ("a: \"x\"\u{a0}\n", 1, "U+00A0"),
            ("a:\n  -\u{a0}x\n", 2, "U+00A0"),
            ("a: sms\u{a0}\n", 1, "U+00A0"),
            ("a: 1\nb: s\u{200b}ms\n", 2, "U+200B"),
            ("a: 1\nb: [\"sms\u{200b}\"]\n", 2, "U+200B"),
            ("a:\n  – b: 1\n", 2, "dash or bullet –"),
            ("a:\n  • b\n", 2, "dash or bullet •"),
            ("a:\n  * b\n", 2, "dash or bullet *"),
            ("a：1\n", 1, "full-width colon"),
            ("a:\n\tb: 1\n", 2, "tab"),
            ("```yaml\na: 1\n```\n", 1, "code fence"),
            ("a: &quot;x&quot;\n", 1, "&quot;"),
            ("a: |\n  “x”\nb: “y”\n", 3, "typographic quote"),
        ] {
            let found = find_editor_artifacts(text).unwrap_or_else(|| panic!("nothing found in {text:?}"));
            assert!(found.line == line && found.message.contains(cause), "{text:?}: {found:?}");
        }
    }

    #[test]
    fn typography_in_texts_is_left_alone() {
        for text in [
            "\u{feff}a: 1\r\n",
            "a: \"“x” – \\\"y\\\"\u{a0}\"\nb: 'it''s ‘so’'\n",
            "a: Only 5\u{a0}euros – it’s “free”\n",
            "a: „Hallo“ sagt er\nb: ’s-Hertogenbosch\nc: «Бонус»\nd: VIP：专享\n",
            "- a: >-\n    “x”\n\n    – y\n    * z\n  b: 1 # “z”\n",
            "a: \u{200f}שלום\n\t\n",
            "{\n\t\"a\":\"“x”\",\n\t\"b\": [\"–\"]\n}\n",
            "a: t.x * 2\n",
        ] {
            assert_eq!(find_editor_artifacts(text), None, "{text:?}");
        }
    }

    #[test]
    fn utf_16_is_decoded_and_other_encodings_report_the_line() {
        let units = || "\u{feff}a: ü\r\n".encode_utf16();
        for bytes in [
            units().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
            units().flat_map(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok("\u{feff}a: ü\r\n"));
        }
        let check = |bytes: &[u8], expected: &str| assert!(decode(bytes).unwrap_err().contains(expected));
        check(b"a: 1\nb: K\xf6ln\n", "line 2 is not text in UTF-8");
        check(b"a\0:\0", "line 1 is not text in UTF-8");
        check(b"{\\rtf1 a: 1}", "office document");
    }
}
