//! Interns the codes and states in other nodes' responses.
//!
//! They are string literals in this program, but a newer node may send unknown ones. Interned strings are never freed, so their
//! number is bounded.

use parking_lot::Mutex;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeSet;

/// A string from a fixed set, such as a code or a state.
pub type InternedStr = &'static str;

/// The maximum number of interned strings: ten times as many as this program defines.
const INTERNED_MAX: usize = 2_048;
/// The maximum length of an interned string. They are codes and queue names.
const INTERNED_BYTES_MAX: usize = 128;

static INTERNED: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

/// Deserialises and interns a string. For `deserialize_with`.
pub fn deserialize_interned<'de, D: Deserializer<'de>>(deserializer: D) -> Result<&'static str, D::Error> {
    intern(&String::deserialize(deserializer)?)
        .ok_or_else(|| serde::de::Error::custom("code is too long, or there are too many distinct codes"))
}

/// Deserialises and interns an optional string.
pub fn deserialize_interned_option<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<&'static str>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    text.map(|text| {
        intern(&text)
            .ok_or_else(|| serde::de::Error::custom("code is too long, or there are too many distinct codes"))
    })
    .transpose()
}

pub fn intern(text: &str) -> Option<&'static str> {
    let mut interned = INTERNED.lock();
    if let Some(existing) = interned.get(text) {
        return Some(existing);
    }
    if interned.len() >= INTERNED_MAX || text.len() > INTERNED_BYTES_MAX {
        return None;
    }
    let leaked: &'static str = Box::leak(text.into());
    interned.insert(leaked);
    Some(leaked)
}

/// Declares an enum whose variants have fixed names in playbooks and the API: `Variant = "name",`.
///
/// The names have no effect on serde, and so none on stored formats.
#[macro_export]
macro_rules! string_enum {
    (
        $(#[$attribute:meta])*
        $vis:vis enum $name:ident { $($(#[$variant_attribute:meta])* $variant:ident = $text:expr,)+ }
    ) => {
        $(#[$attribute])*
        $vis enum $name {
            $($(#[$variant_attribute])* $variant,)+
        }

        #[allow(dead_code, reason = "few enums need all of these")]
        impl $name {
            /// All variants, in the order of their declaration.
            pub const ALL: [$name; [$($text),+].len()] = [$($name::$variant),+];
            /// All variants with their names.
            pub const NAMES: [(&'static str, $name); [$($text),+].len()] = [$(($text, $name::$variant)),+];

            /// The name in playbooks and the API.
            pub fn as_str(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)+
                }
            }

            /// The variant with exactly this name.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.into_iter().find(|variant| variant.as_str() == name)
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_interned_once_and_long_ones_rejected() {
        let first = intern("a_code").expect("interned");
        assert!(std::ptr::eq(first, intern("a_code").expect("already interned")));
        assert!(intern(&"x".repeat(INTERNED_BYTES_MAX + 1)).is_none());
    }
}
