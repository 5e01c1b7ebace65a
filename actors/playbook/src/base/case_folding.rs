//! Compares names ignoring case and whitespace.
//!
//! Clients send `SMS`, `sms` or `marketing `, and no protection may depend on the spelling. For the declared names, see
//! [`crate::vocabulary`].

use std::borrow::Cow;

/// Whether both are the same word.
#[inline]
pub fn is_same_word(one: &str, other: &str) -> bool {
    one == other || letters(one).eq(letters(other))
}

/// The form that all spellings of a word share.
pub fn word_key(word: &str) -> Cow<'_, str> {
    match word.bytes().all(|byte| byte.is_ascii_graphic() && !byte.is_ascii_uppercase()) {
        true => Cow::Borrowed(word),
        false => Cow::Owned(letters(word).collect()),
    }
}

/// Turkish systems write `MARKETİNG` and `marketıng`: with or without its dot, an i is an i.
fn letters(word: &str) -> impl Iterator<Item = char> + '_ {
    let small = word.chars().filter(|letter| !letter.is_whitespace()).flat_map(char::to_lowercase);
    small.filter(|letter| *letter != '\u{307}').map(|letter| if letter == 'ı' { 'i' } else { letter })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_blanks_make_no_other_word() {
        let check = |one: &str, other: &str, expected: bool| {
            assert_eq!(is_same_word(one, other), expected, "{one:?} and {other:?}");
            assert_eq!(word_key(one) == word_key(other), expected, "{one:?} and {other:?} by their keys");
        };
        check("SMS", "sms", true);
        check(" marketing\u{a0}", "Marketing", true);
        check("in app", "InApp", true);
        check("MARKETİNG", "marketing", true);
        check("ÜBERSICHT", "übersicht", true);
        check("sms", "mms", false);
        check("sms", "smss", false);
        check("in-app", "inapp", false);
        check("", "sms", false);
    }
}
