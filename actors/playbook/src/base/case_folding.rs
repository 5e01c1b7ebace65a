//! Compares names ignoring case and whitespace.
//!
//! Clients send `SMS`, `sms` or `marketing `, and no protection may depend on the spelling. For the declared names, see
//! [`crate::vocabulary`].

use std::borrow::Cow;

/// Whether two names are equal, ignoring case and whitespace.
#[inline]
pub fn is_same_name(left: &str, right: &str) -> bool {
    match left.bytes().zip(right.bytes()).find(|(ours, theirs)| !ours.eq_ignore_ascii_case(theirs)) {
        // Folding neither drops nor changes these, apart from their case.
        Some((ours, theirs)) if ours.is_ascii_graphic() && theirs.is_ascii_graphic() => false,
        None if left.len() == right.len() => true,
        _ => folded_chars(left).eq(folded_chars(right)),
    }
}

/// The canonical form of a name: lower case, without whitespace.
pub fn fold_name(name: &str) -> Cow<'_, str> {
    if name.bytes().all(|byte| byte.is_ascii_graphic() && !byte.is_ascii_uppercase()) {
        Cow::Borrowed(name)
    } else {
        Cow::Owned(folded_chars(name).collect())
    }
}

/// Also folds dotted and dotless i, since Turkish systems write `MARKETİNG` and `marketıng`.
fn folded_chars(name: &str) -> impl Iterator<Item = char> + '_ {
    let lowercase = name.chars().filter(|ch| !ch.is_whitespace()).flat_map(char::to_lowercase);
    lowercase.filter(|ch| *ch != '\u{307}').map(|ch| if ch == 'ı' { 'i' } else { ch })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_whitespace_are_ignored() {
        let check = |left: &str, right: &str, expected: bool| {
            assert_eq!(is_same_name(left, right), expected, "{left:?} and {right:?}");
            assert_eq!(fold_name(left) == fold_name(right), expected, "{left:?} and {right:?} after folding");
        };
        check("SMS", "sms", true);
        check(" marketing\u{a0}", "Marketing", true);
        check("in app", "InApp", true);
        check("MARKETİNG", "marketing", true);
        check("ÜBERSICHT", "übersicht", true);
        check("sms ", "SMS", true);
        check("\u{212a}iosk", "kiosk", true);
        check("büro", "bäro", false);
        check("sms", "mms", false);
        check("sms", "smss", false);
        check("in-app", "inapp", false);
        check("", "sms", false);
    }
}
