//! A map for the few entries that each row of a large table has. A `BTreeMap` allocates room for eleven.

use litemap::LiteMap;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::ops::Deref;

/// Entries sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct SmallMap<T>(LiteMap<String, T>);

impl<T> SmallMap<T> {
    /// The values, in the order of their names.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(_, value)| value)
    }
}

impl<T> Deref for SmallMap<T> {
    type Target = LiteMap<String, T>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<T> From<BTreeMap<String, T>> for SmallMap<T> {
    fn from(entries: BTreeMap<String, T>) -> Self {
        let mut map = LiteMap::with_capacity(entries.len());
        map.extend(entries);
        SmallMap(map)
    }
}

/// Always a map. In JSON, the library would write an empty one as a list.
impl<T: Serialize> Serialize for SmallMap<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter())
    }
}
