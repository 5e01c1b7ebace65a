//! A map by tag whose values are decoded lazily. Untouched values are written back verbatim.

use crate::state::encoding::packed::SectionReader;
use crate::state::section::{Section, SectionBytes, SectionFormat};
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;
use playbook::{TagNumber, Timestamp};
use serde::{Serialize, Serializer};
use std::fmt;

/// Sorted by tag.
#[derive(Clone)]
pub(super) struct ByTag<T: PackedFormat> {
    entries: Vec<(TagNumber, Section<Stored<T>>)>,
    /// See [`ByTag::events_from`]. Not stored.
    events_from: Option<Timestamp>,
}

/// A second, shorter encoding for some values.
pub(super) trait PackedFormat: SectionFormat + Clone {
    /// Returns `false`, and writes nothing, if the value has no packed form.
    fn write_packed(&self, out: &mut Vec<u8>) -> bool;

    /// Returns `None` if the bytes are in the other encoding.
    fn read_packed(bytes: &[u8]) -> Result<Option<Self>, Unreadable>;
}

/// A value that is packed if it has a packed form.
#[derive(Clone, Default, PartialEq)]
struct Stored<T>(T);

impl<T: PackedFormat> SectionFormat for Stored<T> {
    fn encode_section(&self, out: &mut Vec<u8>) {
        if !self.0.write_packed(out) {
            self.0.encode_section(out);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        T::read_packed(section)?.map_or_else(|| T::decode_section(section), Ok).map(Stored)
    }
}

impl<T: PackedFormat> PartialEq for ByTag<T> {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

impl<T: PackedFormat> Default for ByTag<T> {
    fn default() -> Self {
        ByTag { entries: Vec::new(), events_from: None }
    }
}

impl<T: PackedFormat + fmt::Debug> fmt::Debug for ByTag<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// As a map, for the export.
impl<T: PackedFormat + Serialize> Serialize for ByTag<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<T: PackedFormat> ByTag<T> {
    pub fn get(&self, tag: TagNumber) -> Option<&T> {
        self.search(tag).ok().map(|ix| &self.entries[ix].1.0)
    }

    pub fn get_mut(&mut self, tag: TagNumber) -> Option<&mut T> {
        let ix = self.search(tag).ok()?;
        self.events_from = None;
        Some(&mut self.entries[ix].1.0)
    }

    /// Like [`ByTag::get_mut`], only to record an event of this time.
    pub fn get_mut_for_event(&mut self, tag: TagNumber, at: Timestamp) -> Option<&mut T> {
        let ix = self.search(tag).ok()?;
        self.events_from = self.events_from.map(|from| from.min(at));
        Some(&mut self.entries[ix].1.0)
    }

    pub fn insert(&mut self, tag: TagNumber, value: T) {
        self.events_from = None;
        match self.search(tag) {
            Ok(ix) => self.entries[ix].1 = Stored(value).into(),
            Err(ix) => self.entries.insert(ix, (tag, Stored(value).into())),
        }
    }

    /// The encoded value, unless it was changed.
    pub fn stored(&self, tag: TagNumber) -> Option<&[u8]> {
        Section::stored(&self.entries[self.search(tag).ok()?].1)
    }

    /// Inserts a value as [`ByTag::stored`] returned it.
    pub fn insert_stored(&mut self, tag: TagNumber, bytes: &[u8]) -> Result<(), Unreadable> {
        let Stored(value) = Stored::decode_section(&SectionBytes::copied_from(bytes))?;
        self.insert(tag, value);
        Ok(())
    }

    pub fn remove(&mut self, tag: TagNumber) {
        if let Ok(ix) = self.search(tag) {
            self.events_from = None;
            self.entries.remove(ix);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (TagNumber, &T)> {
        self.entries.iter().map(|(tag, value)| (*tag, &value.0))
    }

    /// The keys, without decoding the values.
    pub fn tags(&self) -> impl Iterator<Item = TagNumber> {
        self.entries.iter().map(|(tag, _)| *tag)
    }

    /// The tags whose values were written since they were read.
    pub fn written_tags(&self) -> impl Iterator<Item = TagNumber> {
        self.entries.iter().filter(|(_, value)| !Section::is_untouched(value)).map(|(tag, _)| *tag)
    }

    /// The time of the earliest event that was recorded since the map was read, or [`Timestamp::MAX`]. `None` if anything but events and
    /// expiry has changed it.
    pub fn events_from(&self) -> Option<Timestamp> {
        self.events_from
    }

    /// Lets `expire` drop the oldest parts of each value, and removes those for which it returns `false`.
    pub fn expire(&mut self, mut expire: impl FnMut(TagNumber, &mut T) -> bool) {
        let count = self.entries.len();
        self.entries.retain_mut(|(tag, value)| Section::update(value, |value| expire(*tag, &mut value.0)));
        if self.entries.len() < count {
            self.events_from = None;
        }
    }

    /// Writes the count, each tag and length, then the values.
    pub fn write(&self, out: &mut Vec<u8>) {
        put_unsigned(out, self.entries.len() as u64);
        let mut bodies = Vec::with_capacity(self.entries.len() * 64);
        let mut previous = 0;
        for (tag, value) in &self.entries {
            let start = bodies.len();
            Section::write(value, &mut bodies);
            put_unsigned(out, u64::from(tag.0 - previous));
            put_unsigned(out, (bodies.len() - start) as u64);
            previous = tag.0;
        }
        out.extend_from_slice(&bodies);
    }

    pub fn read(input: &mut SectionReader<'_>) -> Result<Self, Unreadable> {
        let count = input.count(2)?;
        let mut table = Vec::with_capacity(count);
        let mut tag = 0u32;
        for ix in 0..count {
            let step = u32::try_from(input.unsigned()?).ok().filter(|step| ix == 0 || *step > 0);
            let next = step.and_then(|step| tag.checked_add(step));
            tag = next.ok_or_else(|| input.error("its tags are not in order"))?;
            table.push((TagNumber(tag), input.count(1)?));
        }
        let read_entry = |(tag, length)| Ok((tag, Section::from_stored(input.take_slice(length)?)));
        let entries = table.into_iter().map(read_entry).collect::<Result<_, _>>()?;
        Ok(ByTag { entries, events_from: Some(Timestamp::MAX) })
    }

    /// Decodes and validates all values.
    pub fn check(&self) -> Result<(), Unreadable> {
        self.entries.iter().try_for_each(|(_, value)| Section::check(value))
    }

    fn search(&self, tag: TagNumber) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&tag, |(other, _)| *other)
    }
}
