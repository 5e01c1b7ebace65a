//! A list whose items are decoded one by one, and written back verbatim unless they were changed.
//!
//! An item is found by its key, which is stored in front of it. Its other texts are in a table that all items share. The table only grows,
//! until an item is removed or all are changed: then the list is written afresh.
//!
//! Format: the item count; for each item its class, its id and its record, the last two with their lengths; the table.

use super::{Field, Reader, SharedTexts, Writer};
use playbook::Name;
use playbook::base::varint::put_unsigned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::ops::{Index, IndexMut, Range};
use std::sync::{Arc, OnceLock};

/// An item of a [`LazyList`]. Several may have the same key.
pub trait Keyed: Field {
    fn id(&self) -> &Name;

    /// A second, coarse way to select items.
    fn class(&self) -> u8 {
        0
    }
}

/// Serialises as a `Vec`.
#[derive(Clone)]
pub struct LazyList<T> {
    items: Vec<Item<T>>,
    /// The items as they were read.
    bytes: Arc<[u8]>,
    table: Arc<[Name]>,
}

#[derive(Clone)]
struct Item<T> {
    /// `None` if the item is new or dirty.
    stored: Option<StoredItem>,
    value: OnceLock<Box<T>>,
}

/// An item's place in [`LazyList::bytes`].
#[derive(Clone)]
struct StoredItem {
    class: u8,
    id: Range<usize>,
    record: Range<usize>,
}

impl<T> LazyList<T> {
    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub fn push(&mut self, value: T) {
        self.items.push(Item { stored: None, value: Box::new(value).into() });
    }
}

impl<T: Keyed> LazyList<T> {
    /// The indexes of the items whose class and id match. Decodes nothing.
    pub fn select(&self, is_match: impl Fn(u8, &[u8]) -> bool) -> impl Iterator<Item = usize> {
        (0..self.len()).filter(move |ix| match &self.items[*ix].stored {
            Some(stored) => is_match(stored.class, &self.bytes[stored.id.clone()]),
            None => is_match(self[*ix].class(), self[*ix].id().as_bytes()),
        })
    }

    /// The items with this id, and their indexes. Decodes no others.
    pub fn with_id<'a>(&'a self, id: &str) -> impl Iterator<Item = (usize, &'a T)> {
        self.select(move |_, other| other == id.as_bytes()).map(|ix| (ix, &self[ix]))
    }

    /// Decodes each item that it reaches.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &T> {
        (0..self.len()).map(|ix| &self[ix])
    }

    /// Marks all items dirty.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.mark_all_dirty();
        self.items.iter_mut().filter_map(|item| item.value.get_mut()).map(|value| &mut **value)
    }

    pub fn remove(&mut self, ix: usize) -> T {
        self.mark_all_dirty();
        *self.items.remove(ix).value.into_inner().expect("a dirty item is decoded")
    }

    pub fn retain(&mut self, mut predicate: impl FnMut(&T) -> bool) {
        let is_retained: Vec<bool> = self.iter().map(&mut predicate).collect();
        if is_retained.contains(&false) {
            self.mark_all_dirty();
            let mut is_retained = is_retained.into_iter();
            self.items.retain(|_| is_retained.next() == Some(true));
        }
    }

    /// Decodes all items. A list that was read from outside must be checked once, since reading a corrupt item panics.
    pub fn is_valid(&self) -> bool {
        self.items.iter().all(|item| match &item.stored {
            Some(stored) => self.decode(stored).is_some_and(|value| {
                item.value.get_or_init(|| value);
                true
            }),
            None => true,
        })
    }

    fn mark_all_dirty(&mut self) {
        for ix in 0..self.len() {
            self.index_mut(ix);
        }
    }

    fn decode(&self, stored: &StoredItem) -> Option<Box<T>> {
        let id = Name::from(str::from_utf8(&self.bytes[stored.id.clone()]).ok()?);
        let mut input = Reader::new(&self.bytes[stored.record.clone()]);
        input.shared = Some((&id, &self.table));

        let value = Box::new(T::read(&mut input)?);
        (input.rest.is_empty() && *value.id() == id && value.class() == stored.class).then_some(value)
    }
}

impl<T: Keyed> Index<usize> for LazyList<T> {
    type Output = T;

    #[inline]
    fn index(&self, ix: usize) -> &T {
        let item = &self.items[ix];
        item.value.get_or_init(|| {
            let value = item.stored.as_ref().and_then(|stored| self.decode(stored));
            value.expect("sections are checked before they are used")
        })
    }
}

/// Marks the item dirty.
impl<T: Keyed> IndexMut<usize> for LazyList<T> {
    fn index_mut(&mut self, ix: usize) -> &mut T {
        let _ = &self[ix];
        let item = &mut self.items[ix];
        item.stored = None;
        item.value.get_mut().expect("just decoded")
    }
}

impl<T: Keyed> Field for LazyList<T> {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        let needs_table = self.items.iter().any(|item| item.stored.is_some());
        let mut table = Vec::from_iter(self.table.iter().filter(|_| needs_table).map(|text| &**text));
        let last_ms = out.last_ms;

        out.unsigned(self.len() as u64);
        for (ix, item) in self.items.iter().enumerate() {
            if let Some(stored) = &item.stored {
                out.out.push(stored.class);
                out.unsigned(stored.id.len() as u64);
                out.out.extend_from_slice(&self.bytes[stored.id.start..stored.record.end]);
                continue;
            }

            let value = &self[ix];
            out.out.push(value.class());
            out.unsigned(value.id().len() as u64);
            out.out.extend_from_slice(value.id().as_bytes());

            let start = out.out.len();
            out.last_ms = 0;
            out.shared = Some(SharedTexts { id: value.id(), table });
            value.write(out);
            table = out.shared.take().expect("lazy lists are not nested").table;
            prefix_with_length(out.out, start);
        }

        out.last_ms = last_ms;
        out.unsigned(table.len() as u64);
        table.into_iter().for_each(|text| out.text(text));
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        let count = input.count()?;
        let bytes = input.rest;
        let take_range = |input: &mut Reader<'_>| {
            let length = input.count()?;
            let start = bytes.len() - input.rest.len();
            input.rest = &input.rest[length..];
            Some(start..start + length)
        };

        // With room for the item that a turn may add.
        let mut items = Vec::with_capacity(count + 1);
        for _ in 0..count {
            let class = *input.rest.split_off_first()?;
            let stored = StoredItem { class, id: take_range(input)?, record: take_range(input)? };
            items.push(Item { stored: Some(stored), value: OnceLock::new() });
        }

        let bytes = bytes[..bytes.len() - input.rest.len()].into();
        Some(LazyList { items, bytes, table: Vec::read(input)?.into() })
    }
}

/// Inserts the length of what `out` has from `start` on.
fn prefix_with_length(out: &mut Vec<u8>, start: usize) {
    let length = out.len() - start;
    put_unsigned(out, length as u64);
    out[start..].rotate_left(length);
}

impl<T> Default for LazyList<T> {
    fn default() -> Self {
        LazyList { items: Vec::new(), bytes: Arc::default(), table: Arc::default() }
    }
}

impl<T> FromIterator<T> for LazyList<T> {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        let mut list = LazyList::default();
        values.into_iter().for_each(|value| list.push(value));
        list
    }
}

impl<T: Keyed + PartialEq> PartialEq for LazyList<T> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<T: Keyed + fmt::Debug> fmt::Debug for LazyList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl<T: Keyed + Serialize> Serialize for LazyList<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for LazyList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::deserialize(deserializer).map(LazyList::from_iter)
    }
}
