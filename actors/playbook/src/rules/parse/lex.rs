//! The lexer for rules: names, numbers, strings and operators.

use super::{RuleError, SYNTAX_HINT, rule_error};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// `t`, `age`, `in`, `true`
    Name(String),
    /// `18`. Unsigned, so that the magnitude of `i64::MIN` fits.
    Int(u64),
    /// `29.9`
    Number(f64),
    /// `'sms'`
    Text(String),
    /// `&&`, `<=`, `(`
    Symbol(&'static str),
}

/// Operators and punctuation, longest first.
const SYMBOLS: [&str; 21] = [
    "&&", "||", "==", "!=", "<=", ">=", "<", ">", "!", "+", "-", "*", "/", "(", ")", "[", "]", ",", ".", "?",
    ":",
];

/// Splits a text into tokens.
pub(super) fn tokenize(text: &str) -> Result<Vec<Token>, RuleError> {
    let mut rest = text;
    let mut tokens = Vec::new();
    loop {
        rest = skip_trivia(rest);
        let Some(first) = rest.chars().next() else { return Ok(tokens) };
        let (token, length) = match first {
            '\'' | '"' => lex_string(rest, first)?,
            _ if first.is_ascii_digit() => lex_number(rest)?,
            '.' if rest[1..].starts_with(|next: char| next.is_ascii_digit())
                && !matches!(tokens.last(), Some(Token::Name(_))) =>
            {
                lex_number(rest)?
            }
            _ if first.is_ascii_alphabetic() || first == '_' => lex_name(rest)?,
            _ => lex_symbol(rest, first)?,
        };
        tokens.push(token);
        rest = &rest[length..];
    }
}

/// Skips whitespace and `//` comments.
fn skip_trivia(text: &str) -> &str {
    let rest = text.trim_start_matches([' ', '\t', '\n', '\r']);
    match rest.strip_prefix("//") {
        Some(comment) => skip_trivia(comment.find('\n').map_or("", |end| &comment[end..])),
        None => rest,
    }
}

fn lex_symbol(rest: &str, first: char) -> Result<(Token, usize), RuleError> {
    match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
        Some(symbol) => Ok((Token::Symbol(symbol), symbol.len())),
        None => Err(rule_error(format!("`{first}` is not part of the rule language"), SYNTAX_HINT)),
    }
}

fn lex_name(rest: &str) -> Result<(Token, usize), RuleError> {
    let length = prefix_length(rest, |ch| ch.is_ascii_alphanumeric() || ch == '_');
    if rest[length..].starts_with(['\'', '"']) {
        return Err(rule_error(
            format!("`{}` is not allowed before a quote", &rest[..length]),
            "write plain quotes: 'x'",
        ));
    }
    Ok((Token::Name(rest[..length].to_owned()), length))
}

/// `18`, `0x1f`, `29.9`, `.5`, `1e3`
fn lex_number(rest: &str) -> Result<(Token, usize), RuleError> {
    let integer_length = prefix_length(rest, |ch| ch.is_ascii_digit());
    if let Some(digits) = rest.strip_prefix("0x").or_else(|| rest.strip_prefix("0X")) {
        let length = 2 + prefix_length(digits, |ch| ch.is_ascii_hexdigit());
        let token = u64::from_str_radix(&rest[2..length], 16).ok().map(Token::Int);
        return finish_number(token, rest, length);
    }
    let mut length = integer_length;
    if let Some(fraction) = rest[length..].strip_prefix('.') {
        let digits = prefix_length(fraction, |ch| ch.is_ascii_digit());
        length += if digits > 0 { 1 + digits } else { 0 };
    }
    if rest[length..].starts_with(['e', 'E']) {
        let sign_length = usize::from(rest[length + 1..].starts_with(['+', '-']));
        let digits = prefix_length(&rest[length + 1 + sign_length..], |ch| ch.is_ascii_digit());
        length += if digits > 0 { 1 + sign_length + digits } else { 0 };
    }
    let text = &rest[..length];
    let token = if length == integer_length {
        text.parse().ok().map(Token::Int)
    } else {
        text.parse().ok().filter(|number: &f64| number.is_finite()).map(Token::Number)
    };
    finish_number(token, rest, length)
}

/// Rejects a number that is invalid or directly followed by an identifier character.
fn finish_number(token: Option<Token>, rest: &str, length: usize) -> Result<(Token, usize), RuleError> {
    let suffix_length = prefix_length(&rest[length..], |ch| ch.is_ascii_alphanumeric() || ch == '_');
    match token {
        Some(token) if suffix_length == 0 => Ok((token, length)),
        _ => {
            let literal = &rest[..length + suffix_length];
            Err(rule_error(format!("`{literal}` is not a valid number"), "write 18, 29.9 or 1e6"))
        }
    }
}

/// Text between quotes. One line; escapes as in JSON, and `\'`.
fn lex_string(rest: &str, quote: char) -> Result<(Token, usize), RuleError> {
    let mut text = String::new();
    let mut chars = rest.char_indices().skip(1);
    while let Some((ix, ch)) = chars.next() {
        match ch {
            _ if ch == quote => return Ok((Token::Text(text), ix + 1)),
            '\\' => {
                let Some((at, escape)) = chars.next() else { break };
                let digits = match escape {
                    'x' | 'X' => 2,
                    'u' => 4,
                    'U' => 8,
                    _ => 0,
                };
                let code = rest.get(at + 1..at + 1 + digits).unwrap_or("");
                match unescape(escape, code) {
                    Some(ch) => text.push(ch),
                    None => {
                        let message = format!("`\\{escape}{code}` is not a valid escape");
                        return Err(rule_error(message, "write \\\\, \\', \\\", \\n, \\t, \\r or \\u00e9"));
                    }
                }
                chars.by_ref().take(digits).for_each(drop);
            }
            '\n' | '\r' => break,
            _ => text.push(ch),
        }
    }
    Err(rule_error(format!("a text has no closing {quote}"), "close it on the same line"))
}

fn unescape(escape: char, code: &str) -> Option<char> {
    match escape {
        'n' => Some('\n'),
        't' => Some('\t'),
        'r' => Some('\r'),
        '\\' | '\'' | '"' | '`' | '?' => Some(escape),
        'x' | 'X' | 'u' | 'U' if code.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            u32::from_str_radix(code, 16).ok().and_then(char::from_u32)
        }
        _ => None,
    }
}

fn prefix_length(text: &str, predicate: impl Fn(char) -> bool) -> usize {
    text.find(|ch| !predicate(ch)).unwrap_or(text.len())
}
