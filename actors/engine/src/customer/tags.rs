//! The tag vector: a customer's attributes, sparse and sorted by tag number.
//!
//! Tags are stored in blocks of a few dozen. Blocks are decoded lazily and written back verbatim if unmodified, so a turn pays
//! only for those it touches. For the encoding, read `block`, `values`, `stamps`, `bits`, `sources` and `form`, in that order.
//! The playbook defines a tag's meaning and staleness.

mod bits;
mod block;
mod values;
mod stamps;
mod sources;
mod form;
pub(crate) mod delta;
#[cfg(test)]
pub(crate) mod tests;

use block::Block;
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Name;
use playbook::{TagNumber, TagValue};
use sources::{SourceNumber, Sources};
use std::fmt;
use std::sync::LazyLock;

/// A block is split above this many tags.
const BLOCK_TAGS_MAX: usize = 64;
/// Target block size when repartitioning: leaves room to grow, and decodes in about a microsecond.
const BLOCK_TAGS: usize = 48;
/// Maximum size of a block that events write to. Each extra block costs about 14 bytes.
const BUSY_BLOCK_TAGS_MAX: usize = 8;

/// The source of values that follow from others.
pub static DERIVED_SOURCE: LazyLock<Name> = LazyLock::new(|| "derived".into());

/// A customer's tags. Sorted by number, each number at most once.
///
/// Times are kept to the millisecond and values bit for bit, whatever form they take as bytes.
#[derive(Clone, Default)]
pub struct TagVector {
    blocks: Vec<Block>,
    sources: Sources,
    /// Time-dependent derived values for this turn. They are not stored, and shadow the blocks.
    moving: Vec<TagEntry>,
    /// Whether blocks were split in this turn to isolate a hot tag; the split is then preserved.
    has_set_apart: bool,
    /// The tags written or removed since the vector was read, and whether the value stayed the same.
    writes: Vec<(TagNumber, bool)>,
}

/// A tag's value, timestamp and source.
#[derive(Clone, Debug, PartialEq)]
pub struct TagEntry {
    pub number: TagNumber,
    pub value: TagValue,
    /// When it was true.
    pub as_of: Timestamp,
    source: SourceNumber,
}

/// The result of a last-write-wins update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TagWrite {
    Changed,
    /// The value is the same; it is known to be true at a later time.
    Refreshed,
    /// Nothing changed: what was there is as new or newer.
    Kept,
}

impl TagWrite {
    fn over(there: Option<&TagEntry>, value: &TagValue, as_of: Timestamp) -> TagWrite {
        match there {
            Some(there) if there.as_of > as_of => TagWrite::Kept,
            Some(there) if there.value == *value && there.as_of == as_of => TagWrite::Kept,
            Some(there) if there.value == *value => TagWrite::Refreshed,
            _ => TagWrite::Changed,
        }
    }
}

impl TagVector {
    pub fn get(&self, number: TagNumber) -> Option<&TagEntry> {
        self.moving_entry(number).or_else(|| self.kept(number))
    }

    /// The time-dependent value of this turn. Decodes no block.
    pub(crate) fn moving_entry(&self, number: TagNumber) -> Option<&TagEntry> {
        self.moving_place(number).ok().map(|ix| &self.moving[ix])
    }

    /// All tags, by number.
    pub fn iter(&self) -> impl Iterator<Item = &TagEntry> {
        let mut moving = self.moving.iter().peekable();
        let mut kept = self.blocks.iter().flat_map(Block::entries).peekable();
        std::iter::from_fn(move || match (moving.peek(), kept.peek()) {
            (Some(first), Some(second)) => {
                if second.number <= first.number {
                    let hidden = second.number == first.number;
                    let second = kept.next();
                    return if hidden { moving.next() } else { second };
                }
                moving.next()
            }
            (Some(_), None) => moving.next(),
            (None, _) => kept.next(),
        })
    }

    /// Calls `look` with all tags, by number.
    pub fn for_each(&self, look: impl FnMut(&TagEntry)) {
        match self.moving.is_empty() {
            // Fast path: no time-dependent values to merge in.
            true => self.blocks.iter().flat_map(Block::entries).for_each(look),
            false => self.iter().for_each(look),
        }
    }

    pub fn len(&self) -> usize {
        let hidden = self.moving.iter().filter(|entry| self.kept(entry.number).is_some()).count();
        self.kept_count() + self.moving.len() - hidden
    }

    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.moving.is_empty()
    }

    pub fn source(&self, entry: &TagEntry) -> &Name {
        match entry.source {
            SourceNumber::DERIVED => &DERIVED_SOURCE,
            source => self.sources.name(source),
        }
    }

    /// Writes the value unless the stored one is newer. On a tie the new value wins.
    pub fn write(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp, source: &Name) -> TagWrite {
        let written = TagWrite::over(self.kept(number), &value, as_of);
        if written != TagWrite::Kept {
            self.put(number, value, as_of, source);
        }
        written
    }

    /// Like [`TagVector::write`] for each value, in one pass over the vector.
    pub fn merge(
        &mut self,
        mut values: Vec<(TagNumber, TagValue)>,
        as_of: Timestamp,
        source: &Name,
    ) -> Vec<(TagNumber, TagWrite)> {
        values.sort_by_key(|(number, _)| *number);
        let (mut results, mut block, mut ix) = (Vec::with_capacity(values.len()), 0, 0);
        for (number, value) in values {
            while self.blocks.get(block + 1).is_some_and(|next| next.first() <= number) {
                (block, ix) = (block + 1, 0);
            }
            let entries = self.blocks.get(block).map_or(&[][..], Block::entries);
            while entries.get(ix).is_some_and(|entry| entry.number < number) {
                ix += 1;
            }
            let there = entries.get(ix).filter(|entry| entry.number == number);
            let written = TagWrite::over(there, &value, as_of);
            match there.map(|there| delta::is_identical(&there.value, &value)) {
                _ if written == TagWrite::Kept => {}
                None => self.put(number, value, as_of, source),
                Some(is_same) => {
                    self.writes.push((number, is_same));
                    let entry = TagEntry { number, value, as_of, source: self.sources.acquire(source) };
                    self.sources.release(self.blocks[block].replace(ix, entry).source);
                }
            }
            results.push((number, written));
        }
        results
    }

    /// Writes the value regardless of its timestamp.
    pub fn put(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp, source: &Name) {
        let is_same = self.kept(number).is_some_and(|there| delta::is_identical(&there.value, &value));
        self.writes.push((number, is_same));
        let source = self.sources.acquire(source);
        let entry = TagEntry { number, value, as_of, source };
        let ix = self.block_of(number);
        let Some(block) = self.blocks.get_mut(ix) else {
            self.blocks.push(Block::new(vec![entry]));
            return;
        };
        if let Some(replaced) = block.put(entry) {
            self.sources.release(replaced.source);
        }
        if block.len() > BLOCK_TAGS_MAX {
            let is_last = ix + 1 == self.blocks.len();
            let stays = if is_last { BLOCK_TAGS } else { BLOCK_TAGS_MAX / 2 };
            let rest = self.blocks[ix].split_off(stays);
            self.blocks.insert(ix + 1, rest);
        }
    }

    /// Isolates a hot tag by halving its block until few others are re-encoded with it.
    pub fn set_apart(&mut self, number: TagNumber) {
        loop {
            let ix = self.block_of(number);
            let count = self.blocks.get(ix).map_or(0, Block::len);
            if count <= BUSY_BLOCK_TAGS_MAX || self.blocks.len() >= self.blocks_max() {
                return;
            }
            let rest = self.blocks[ix].split_off(count / 2);
            self.blocks.insert(ix + 1, rest);
            self.has_set_apart = true;
        }
    }

    /// Removes a stored or time-dependent tag unless it is newer than `as_of`. Returns whether it did.
    pub fn remove(&mut self, number: TagNumber, as_of: Timestamp) -> bool {
        if self.get(number).is_none_or(|there| there.as_of > as_of) {
            return false;
        }
        self.clear_moving(number);
        if self.kept(number).is_none() {
            return true;
        }
        self.writes.push((number, false));
        let ix = self.block_of(number);
        let removed = self.blocks[ix].remove(number);
        if self.blocks[ix].len() == 0 {
            self.blocks.remove(ix);
        }
        if let Some(removed) = &removed {
            self.sources.release(removed.source);
        }
        true
    }

    /// Sets a time-dependent value for this turn, without storing it.
    pub fn move_to(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp) {
        let entry = TagEntry { number, value, as_of, source: SourceNumber::DERIVED };
        match self.moving_place(number) {
            Ok(ix) => self.moving[ix] = entry,
            Err(ix) => self.moving.insert(ix, entry),
        }
    }

    /// Clears a time-dependent value.
    pub fn clear_moving(&mut self, number: TagNumber) {
        if let Ok(ix) = self.moving_place(number) {
            self.moving.remove(ix);
        }
    }

    /// The stored entry, ignoring time-dependent values.
    fn kept(&self, number: TagNumber) -> Option<&TagEntry> {
        self.blocks.get(self.block_of(number))?.get(number)
    }

    fn kept_count(&self) -> usize {
        self.blocks.iter().map(Block::len).sum()
    }

    /// More blocks take more room than they save time.
    fn blocks_max(&self) -> usize {
        2 + 2 * self.kept_count() / BLOCK_TAGS
    }

    /// The block in which the tag is, or would be.
    fn block_of(&self, number: TagNumber) -> usize {
        self.blocks.partition_point(|block| block.first() <= number).saturating_sub(1)
    }

    fn moving_place(&self, number: TagNumber) -> Result<usize, usize> {
        self.moving.binary_search_by_key(&number, |entry| entry.number)
    }
}

/// Compares entries and sources, ignoring the block layout.
impl PartialEq for TagVector {
    fn eq(&self, other: &Self) -> bool {
        if self.is_empty() || other.is_empty() {
            return self.is_empty() == other.is_empty();
        }
        let told = |tags: &TagVector| -> Vec<_> {
            tags.iter().map(|entry| (entry.number, entry.as_of, Name::clone(tags.source(entry)))).collect()
        };
        told(self) == told(other)
            && self.iter().zip(other.iter()).all(|(one, another)| one.value == another.value)
    }
}

impl fmt::Debug for TagVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let told = |entry| {
            let TagEntry { number, value, as_of, .. }: &TagEntry = entry;
            (number, value, as_of, self.source(entry))
        };
        f.debug_list().entries(self.iter().map(told)).finish()
    }
}
