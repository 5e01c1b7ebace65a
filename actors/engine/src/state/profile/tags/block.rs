//! A block of adjacent tags and its encoding.
//!
//! Blocks decode independently; the vector's table has each one's first tag, count and length. The bit stream holds the Rice
//! parameter, the base timestamp and source (`super::stamps`), each tag's Rice-coded number delta and value (`super::values`),
//! and the stamps that differ from the base. Texts follow the bit stream.

use super::bits::{BitReader, BitWriter, rice_width};
use super::encoding::unreadable;
use super::stamps::{base, put_base, put_changes, take_base, take_changes};
use super::values::{DecodedValue, put_value, take_value};
use super::{BLOCK_TAGS_MAX, TagEntry};
use crate::state::section::SectionBytes;
use playbook::base::unreadable::Unreadable;
use playbook::{TagNumber, TagValue};
use std::sync::OnceLock;

/// A block in memory.
#[derive(Clone)]
pub struct Block {
    first: TagNumber,
    count: usize,
    /// The encoded bytes, or `None` if the block was modified.
    stored: Option<SectionBytes>,
    entries: OnceLock<Vec<TagEntry>>,
}

impl Block {
    /// A block of at least one tag, sorted.
    pub(super) fn new(entries: Vec<TagEntry>) -> Self {
        Block {
            first: entries.first().map_or(TagNumber(0), |entry| entry.number),
            count: entries.len(),
            stored: None,
            entries: OnceLock::from(entries),
        }
    }

    /// Wraps encoded bytes, which must be checked before use.
    pub(super) fn from_stored(first: TagNumber, count: usize, bytes: SectionBytes) -> Self {
        Block { first, count, stored: Some(bytes), entries: OnceLock::new() }
    }

    pub(super) fn first(&self) -> TagNumber {
        self.first
    }

    pub(super) fn len(&self) -> usize {
        self.count
    }

    pub(super) fn is_changed(&self) -> bool {
        self.stored.is_none()
    }

    pub(super) fn entries(&self) -> &[TagEntry] {
        self.entries.get_or_init(|| match &self.stored {
            Some(stored) => {
                decode(self.first, self.count, stored).expect("blocks are checked before they are used")
            }
            None => Vec::new(),
        })
    }

    pub(super) fn get(&self, number: TagNumber) -> Option<&TagEntry> {
        let entries = self.entries();
        search(entries, number).ok().map(|ix| &entries[ix])
    }

    /// Inserts an entry and returns the one it replaces.
    pub(super) fn put(&mut self, entry: TagEntry) -> Option<TagEntry> {
        self.change(|entries| match search(entries, entry.number) {
            Ok(ix) => Some(std::mem::replace(&mut entries[ix], entry)),
            Err(ix) => {
                entries.insert(ix, entry);
                None
            }
        })
    }

    /// Replaces the entry at this index with one of the same tag.
    pub(super) fn replace(&mut self, ix: usize, entry: TagEntry) -> TagEntry {
        self.change(|entries| std::mem::replace(&mut entries[ix], entry))
    }

    pub(super) fn remove(&mut self, number: TagNumber) -> Option<TagEntry> {
        self.change(|entries| search(entries, number).ok().map(|ix| entries.remove(ix)))
    }

    /// Keeps the first `count` tags and returns the rest as a new block.
    pub(super) fn split_off(&mut self, count: usize) -> Block {
        Block::new(self.change(|entries| entries.split_off(count)))
    }

    /// Decodes, validates and caches the block.
    pub(super) fn check(&self) -> Result<(), Unreadable> {
        if let Some(stored) = &self.stored {
            let _ = self.entries.set(decode(self.first, self.count, stored)?);
        }
        Ok(())
    }

    /// Writes the block's bytes at the end of `out`.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        match &self.stored {
            Some(stored) => out.extend_from_slice(stored),
            None => encode(self.entries(), out),
        }
    }

    fn change<T>(&mut self, change: impl FnOnce(&mut Vec<TagEntry>) -> T) -> T {
        let _ = self.entries();
        self.stored = None;
        let entries = self.entries.get_mut().expect("just decoded");
        let result = change(entries);
        self.count = entries.len();
        if let Some(first) = entries.first() {
            self.first = first.number;
        }
        result
    }
}

fn search(entries: &[TagEntry], number: TagNumber) -> Result<usize, usize> {
    entries.binary_search_by_key(&number, |entry| entry.number)
}

/// Encodes a non-empty list of tags as a block.
pub(super) fn encode(entries: &[TagEntry], out: &mut Vec<u8>) {
    let mut bits = BitWriter::new(out);
    let low_width = low_width(entries);
    let base = base(entries);
    bits.put(u64::from(low_width), 5);
    put_base(&mut bits, base);
    for (ix, entry) in entries.iter().enumerate() {
        if ix > 0 {
            bits.put_rice(number_gap(entries, ix), low_width);
        }
        put_value(&mut bits, &entry.value);
    }
    put_changes(&mut bits, entries, base);
    bits.finish();
    for entry in entries {
        if let TagValue::Text(text) = &entry.value {
            out.extend_from_slice(text.as_bytes());
        }
    }
}

/// Decodes the output of [`encode`]. `bytes` must be exactly one block, and `count` from 1 to [`BLOCK_TAGS_MAX`].
fn decode(first: TagNumber, count: usize, bytes: &[u8]) -> Result<Vec<TagEntry>, Unreadable> {
    debug_assert!((1..=BLOCK_TAGS_MAX).contains(&count));
    let mut bits = BitReader::new(bytes);
    let low_width = bits.take(5) as u32;
    let base = take_base(&mut bits);
    let mut entries = Vec::with_capacity(count);
    let mut texts: Vec<(usize, usize)> = Vec::new();
    let mut number = first.0;
    for ix in 0..count {
        if ix > 0 {
            let step = bits.take_rice(low_width).checked_add(1);
            number = step
                .and_then(|step| number.checked_add(step))
                .ok_or_else(|| unreadable("a tag number is too large"))?;
        }
        let value = match take_value(&mut bits)? {
            DecodedValue::Value(value) => value,
            DecodedValue::TextLength(length) => {
                texts.push((ix, length));
                TagValue::Bool(false)
            }
        };
        entries.push(TagEntry { number: TagNumber(number), value, as_of: base.as_of, source: base.source });
    }
    take_changes(&mut bits, &mut entries, base)?;
    take_texts(bytes.get(bits.bytes_read()..), &texts, &mut entries)?;
    Ok(entries)
}

/// Fills in the text values, given as (entry index, length in bytes).
fn take_texts(
    bytes: Option<&[u8]>,
    texts: &[(usize, usize)],
    entries: &mut [TagEntry],
) -> Result<(), Unreadable> {
    let truncated = || unreadable("it is cut off");
    let mut rest = bytes.ok_or_else(truncated)?;
    for (ix, length) in texts {
        let (text, after) = rest.split_at_checked(*length).ok_or_else(truncated)?;
        let text = std::str::from_utf8(text).map_err(|_| unreadable("text is not UTF-8"))?;
        entries[*ix].value = TagValue::Text(text.into());
        rest = after;
    }
    if rest.is_empty() { Ok(()) } else { Err(unreadable("bytes are left over in a block")) }
}

fn number_gap(entries: &[TagEntry], ix: usize) -> u32 {
    entries[ix].number.0 - entries[ix - 1].number.0 - 1
}

/// The Rice parameter that encodes this block's deltas in the fewest bits.
fn low_width(entries: &[TagEntry]) -> u32 {
    let (Some(first), Some(last)) = (entries.first(), entries.last()) else { return 0 };
    let mean = (last.number.0 - first.number.0) / entries.len() as u32;
    let middle = mean.checked_ilog2().unwrap_or(0);
    let bits = |low_width: &u32| -> u32 {
        (1..entries.len()).map(|ix| rice_width(number_gap(entries, ix), *low_width)).sum()
    };
    (middle.saturating_sub(1)..=(middle + 1).min(31)).min_by_key(bits).unwrap_or(middle)
}
