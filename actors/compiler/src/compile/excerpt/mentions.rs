//! Finds the names that a part of a playbook may refer to.
//!
//! It reads every string of the part's canonical form, so it needs no change for a new key. A word that only looks like a
//! reference costs one unused declaration.

use playbook::base::msgpack;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// All strings of a value, and the words in them that could be ids of tags or audiences.
pub(super) fn find_mentions(value: &impl Serialize) -> BTreeSet<String> {
    let Strings(strings) = msgpack::from_slice(&msgpack::to_vec(value)).expect("it was just encoded");
    let mut mentions = BTreeSet::new();
    for text in strings {
        for punctuation in ["_", "_-."] {
            let words = text.split(|ch: char| !ch.is_alphanumeric() && !punctuation.contains(ch));
            mentions.extend(words.map(str::to_owned));
        }
        mentions.insert(text);
    }
    mentions
}

/// The strings in a value of any shape, including the keys of maps.
#[derive(Default)]
struct Strings(Vec<String>);

impl<'de> Deserialize<'de> for Strings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Strings::default())
    }
}

impl<'de> Visitor<'de> for Strings {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a part of a playbook")
    }

    fn visit_str<E>(self, text: &str) -> Result<Self, E> {
        Ok(Strings(vec![text.to_owned()]))
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(Strings(item)) = items.next_element()? {
            self.0.extend(item);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some((Strings(key), Strings(value))) = entries.next_entry()? {
            self.0.extend(key.into_iter().chain(value));
        }
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }
}
