//! Interns the codes and states in other nodes' responses.
//!
//! They are string literals in this program, but a newer node may send unknown ones. Interned strings are never freed, so their
//! number is bounded.

use parking_lot::Mutex;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeSet;

/// A word of a closed list: a code, a state.
pub type Word = &'static str;

/// Different words kept at most: ten times as many as all lists together hold.
const WORDS_MAX: usize = 2_048;
/// The longest word, in bytes: they are codes and names of queues.
const WORD_BYTES_MAX: usize = 128;

static WORDS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

/// Deserialises and interns a word. For `deserialize_with`.
pub fn known<'de, D: Deserializer<'de>>(deserializer: D) -> Result<&'static str, D::Error> {
    kept(&String::deserialize(deserializer)?)
        .ok_or_else(|| serde::de::Error::custom("not a word of a closed list"))
}

/// The same, where there may be none.
pub fn known_if_any<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<&'static str>, D::Error> {
    let word = Option::<String>::deserialize(deserializer)?;
    word.map(|word| kept(&word).ok_or_else(|| serde::de::Error::custom("not a word of a closed list")))
        .transpose()
}

fn kept(word: &str) -> Option<&'static str> {
    let mut words = WORDS.lock();
    if let Some(known) = words.get(word) {
        return Some(known);
    }
    if words.len() >= WORDS_MAX || word.len() > WORD_BYTES_MAX {
        return None;
    }
    let fresh: &'static str = Box::leak(word.into());
    words.insert(fresh);
    Some(fresh)
}

/// Declares an enum whose variants have fixed names in playbooks and the API: `Variant = "name",`.
///
/// The names have no effect on serde, and so none on stored formats.
#[macro_export]
macro_rules! word_enum {
    (
        $(#[$attribute:meta])*
        $vis:vis enum $name:ident { $($(#[$variant_attribute:meta])* $variant:ident = $word:expr,)+ }
    ) => {
        $(#[$attribute])*
        $vis enum $name {
            $($(#[$variant_attribute])* $variant,)+
        }

        #[allow(dead_code, reason = "few enums need all of these")]
        impl $name {
            /// All variants, in the order of their declaration.
            pub const ALL: [$name; [$($word),+].len()] = [$($name::$variant),+];
            /// The same, with their names.
            pub const WORDS: [(&'static str, $name); [$($word),+].len()] = [$(($word, $name::$variant)),+];

            /// The name in playbooks and the API.
            pub fn word(self) -> &'static str {
                match self {
                    $($name::$variant => $word,)+
                }
            }

            /// The variant with exactly this name.
            pub fn from_word(word: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|variant| variant.word() == word)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_kept_once_and_a_text_is_no_word() {
        let first = kept("a_code").expect("kept");
        assert!(std::ptr::eq(first, kept("a_code").expect("known")));
        assert!(kept(&"x".repeat(WORD_BYTES_MAX + 1)).is_none());
    }
}
