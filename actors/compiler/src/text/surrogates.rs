//! JSON escapes an emoji as a surrogate pair, such as `\ud83d\ude00`, which the YAML parser refuses.
//!
//! The pairs pass through it as characters of the private use area. Their escapes are equally long, so that no position moves.

use saphyr_parser::Parser;

const ESCAPE_BYTES: usize = 6;
/// From a surrogate to its stand-in: the first hexadecimal digit changes from D to E.
const SHIFT: u16 = 0x1000;

/// The text with stand-ins for its pairs. `None` unless it is JSON that can't be parsed with them.
pub(super) fn mask(text: &str) -> Option<String> {
    if !text.trim_start().starts_with('{') {
        return None;
    }
    let unit =
        |at: usize| u16::from_str_radix(text.get(at..at + ESCAPE_BYTES)?.strip_prefix("\\u")?, 16).ok();
    let is_pair = |at: &usize| unit(*at).zip(unit(at + ESCAPE_BYTES)).and_then(decode).is_some();
    let pairs = Vec::from_iter(text.match_indices("\\u").map(|(at, _)| at).filter(is_pair));
    if pairs.is_empty() || Parser::new_from_str(text).all(|event| event.is_ok()) {
        return None;
    }

    let mut masked = text.as_bytes().to_vec();
    for at in pairs {
        masked[at + 2] = b'e';
        masked[at + ESCAPE_BYTES + 2] = b'e';
    }
    String::from_utf8(masked).ok()
}

/// Replaces the stand-ins in a parsed string by the characters that their pairs encode.
pub(super) fn unmask(text: &str) -> String {
    let unit = |stand_in: char| u16::try_from(u32::from(stand_in)).ok()?.checked_sub(SHIFT);
    let mut chars = text.chars().peekable();
    let mut restored = String::with_capacity(text.len());

    while let Some(first) = chars.next() {
        let joined = unit(first).zip(chars.peek().copied().and_then(unit)).and_then(decode);
        if joined.is_some() {
            chars.next();
        }
        restored.push(joined.unwrap_or(first));
    }
    restored
}

/// `None` unless the units are a high and a low surrogate.
fn decode((high, low): (u16, u16)) -> Option<char> {
    char::decode_utf16([high, low]).next()?.ok().filter(|decoded| decoded.len_utf16() == 2)
}
