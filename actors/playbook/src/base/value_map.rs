//! A small map stored as a sorted vector.
//!
//! Every event carries a map with a few short keys. This takes one small allocation, where a B-tree takes a large one plus one
//! per key.

use crate::base::value::Value;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;

/// A string stored inline up to 24 bytes, which covers most ids and names.
pub type ShortText = compact_str::CompactString;

/// Maps up to this size use linear search: most keys already differ in length.
const LINEAR_SEARCH_MAX: usize = 8;

/// Entries sorted by unique name.
#[derive(Clone, Default, PartialEq)]
pub struct ValueMap(Vec<(ShortText, Value)>);

impl ValueMap {
    #[inline]
    pub fn get(&self, name: &str) -> Option<&Value> {
        let position = if self.0.len() <= LINEAR_SEARCH_MAX {
            self.0.iter().position(|(key, _)| key == name)
        } else {
            self.0.binary_search_by(|(key, _)| key.as_str().cmp(name)).ok()
        };
        position.map(|ix| &self.0[ix].1)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &Value)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&str, &mut Value)> {
        self.0.iter_mut().map(|(name, value)| (name.as_str(), value))
    }

    pub fn into_entries(self) -> impl Iterator<Item = (ShortText, Value)> {
        self.0.into_iter()
    }

    pub fn values(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|(_, value)| value)
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn into_map(self) -> BTreeMap<String, Value> {
        self.0.into_iter().map(|(name, value)| (name.into(), value)).collect()
    }
}

/// The last value of a duplicate key wins.
impl From<Vec<(ShortText, Value)>> for ValueMap {
    fn from(mut entries: Vec<(ShortText, Value)>) -> Self {
        entries.reverse();
        entries.sort_by(|(left, _), (right, _)| left.cmp(right));
        entries.dedup_by(|(earlier, _), (later, _)| earlier == later);
        ValueMap(entries)
    }
}

impl<N: Into<ShortText>> FromIterator<(N, Value)> for ValueMap {
    fn from_iter<I: IntoIterator<Item = (N, Value)>>(entries: I) -> Self {
        entries.into_iter().map(|(name, value)| (name.into(), value)).collect::<Vec<_>>().into()
    }
}

impl<N: Into<ShortText>, const COUNT: usize> From<[(N, Value); COUNT]> for ValueMap {
    fn from(entries: [(N, Value); COUNT]) -> Self {
        entries.into_iter().collect()
    }
}

impl From<BTreeMap<String, Value>> for ValueMap {
    fn from(map: BTreeMap<String, Value>) -> Self {
        map.into_iter().collect()
    }
}

impl Serialize for ValueMap {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de> Deserialize<'de> for ValueMap {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(BTreeMap::<ShortText, Value>::deserialize(deserializer)?.into_iter().collect())
    }
}

impl fmt::Debug for ValueMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Earlier releases stored and sent a `BTreeMap`.
        #[test]
        fn lookup_order_and_encoding_match_a_btree_map(
            entries in prop::collection::vec(("[abé]{0,3}|x{30}", any::<i64>().prop_map(Value::Int)), 0..40),
            key in "[abé]{0,3}",
        ) {
            let mut tree = BTreeMap::new();
            tree.extend(entries.clone());
            let fields: ValueMap = entries.into_iter().collect();
            prop_assert_eq!(fields.get(&key), tree.get(&key));
            let bytes = rmp_serde::to_vec(&tree).expect("serialisable");
            prop_assert_eq!(&rmp_serde::to_vec(&fields).expect("serialisable"), &bytes);
            prop_assert_eq!(rmp_serde::from_slice::<ValueMap>(&bytes).expect("a map"), fields);
        }
    }
}
