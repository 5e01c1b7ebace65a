//! A map by tag whose values are decoded lazily. Untouched values are written back verbatim.

use crate::customer::packed::SectionReader;
use crate::customer::section::{Section, SectionFormat};
use playbook::TagNumber;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;
use serde::{Serialize, Serializer};

/// Sorted by tag.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ByTag<T: SectionFormat> {
    entries: Vec<(TagNumber, Section<T>)>,
}

impl<T: SectionFormat> Default for ByTag<T> {
    fn default() -> Self {
        ByTag { entries: Vec::new() }
    }
}

/// As a map, for the export.
impl<T: SectionFormat + Serialize> Serialize for ByTag<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<T: SectionFormat> ByTag<T> {
    pub fn get(&self, tag: TagNumber) -> Option<&T> {
        self.search(tag).ok().map(|ix| &*self.entries[ix].1)
    }

    pub fn get_mut(&mut self, tag: TagNumber) -> Option<&mut T> {
        self.search(tag).ok().map(|ix| &mut *self.entries[ix].1)
    }

    pub fn insert(&mut self, tag: TagNumber, value: T) {
        match self.search(tag) {
            Ok(ix) => self.entries[ix].1 = value.into(),
            Err(ix) => self.entries.insert(ix, (tag, value.into())),
        }
    }

    pub fn remove(&mut self, tag: TagNumber) {
        if let Ok(ix) = self.search(tag) {
            self.entries.remove(ix);
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (TagNumber, &T)> {
        self.entries.iter().map(|(tag, value)| (*tag, &**value))
    }

    /// The keys, without decoding the values.
    pub fn tags(&self) -> impl Iterator<Item = TagNumber> {
        self.entries.iter().map(|(tag, _)| *tag)
    }

    pub fn retain(&mut self, mut predicate: impl FnMut(TagNumber, &mut T) -> bool) {
        self.entries.retain_mut(|(tag, value)| predicate(*tag, value));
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
        Ok(ByTag { entries: table.into_iter().map(read_entry).collect::<Result<_, _>>()? })
    }

    /// Decodes and validates all values.
    pub fn check(&self) -> Result<(), Unreadable> {
        self.entries.iter().try_for_each(|(_, value)| Section::check(value))
    }

    fn search(&self, tag: TagNumber) -> Result<usize, usize> {
        self.entries.binary_search_by_key(&tag, |(other, _)| *other)
    }
}
