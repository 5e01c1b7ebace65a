//! The tag vector: a customer's attributes, sparse and sorted by tag number.
//!
//! Tags are stored in blocks of a few dozen. Blocks are decoded lazily and written back verbatim if unmodified, so a turn pays
//! only for those it touches. For the encoding, read `block`, `values`, `stamps`, `bits`, `sources` and `encoding`, in that order.
//! The playbook defines a tag's meaning and staleness.

mod bits;
mod block;
mod values;
mod stamps;
mod sources;
mod encoding;
pub(crate) mod delta;
#[cfg(test)]
pub(crate) mod tests;

use block::Block;
use playbook::{Name, TagNumber, TagValue, Timestamp};
use sources::{SourceNumber, Sources};
use std::fmt;
use std::ops::Range;
use std::sync::LazyLock;

/// A block is split above this many tags.
const BLOCK_TAGS_MAX: usize = 64;
/// Target block size when repartitioning: leaves room to grow, and decodes in about a microsecond.
const BLOCK_TAGS: usize = 48;
/// Maximum size of a block that events write to. Each extra block costs about 14 bytes.
const HOT_BLOCK_TAGS_MAX: usize = 8;

/// The source recorded for derived values.
pub static DERIVED_SOURCE: LazyLock<Name> = LazyLock::new(|| "derived".into());

/// A customer's tags. Sorted by number, each number at most once.
///
/// The encoding is lossless: times keep their milliseconds, and values every bit.
#[derive(Clone, Default)]
pub struct TagVector {
    blocks: Vec<Block>,
    sources: Sources,
    /// Time-dependent derived values for this turn. They are not stored, and shadow the blocks.
    transient: Vec<TagEntry>,
    /// Whether this turn has evaluated all models and formulas.
    pub(crate) has_computed_tags: bool,
    /// Whether blocks were split in this turn to isolate a hot tag; the split is then preserved.
    has_isolated_tag: bool,
    /// The tags written or removed since the vector was read, and whether the value stayed the same.
    writes: Vec<(TagNumber, bool)>,
}

/// A tag's value, timestamp and source.
#[derive(Clone, Debug, PartialEq)]
pub struct TagEntry {
    pub number: TagNumber,
    pub value: TagValue,
    /// The time at which the value was valid.
    pub as_of: Timestamp,
    source: SourceNumber,
}

/// The result of a last-write-wins update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TagWrite {
    Changed,
    /// The value is unchanged, but its timestamp advanced.
    Refreshed,
    /// Nothing changed, because the stored value is at least as new.
    Ignored,
}

impl TagWrite {
    fn classify(existing: Option<&TagEntry>, value: &TagValue, as_of: Timestamp) -> TagWrite {
        match existing {
            Some(existing) if existing.as_of > as_of => TagWrite::Ignored,
            Some(existing) if existing.value == *value && existing.as_of == as_of => TagWrite::Ignored,
            Some(existing) if existing.value == *value => TagWrite::Refreshed,
            _ => TagWrite::Changed,
        }
    }
}

impl TagVector {
    pub fn get(&self, number: TagNumber) -> Option<&TagEntry> {
        self.transient_entry(number).or_else(|| self.stored_entry(number))
    }

    /// The time-dependent value of this turn. Decodes no block.
    pub(crate) fn transient_entry(&self, number: TagNumber) -> Option<&TagEntry> {
        self.search_transient(number).ok().map(|ix| &self.transient[ix])
    }

    /// All tags, by number.
    pub fn iter(&self) -> impl Iterator<Item = &TagEntry> {
        let mut transient = self.transient.iter().peekable();
        let mut stored = self.blocks.iter().flat_map(Block::entries).peekable();
        std::iter::from_fn(move || match (transient.peek(), stored.peek()) {
            (Some(first), Some(second)) => {
                if second.number <= first.number {
                    let is_shadowed = second.number == first.number;
                    let second = stored.next();
                    return if is_shadowed { transient.next() } else { second };
                }
                transient.next()
            }
            (Some(_), None) => transient.next(),
            (None, _) => stored.next(),
        })
    }

    /// Calls `visit` for each tag, in order of number.
    pub fn for_each(&self, visit: impl FnMut(&TagEntry)) {
        self.for_each_wanted(|_| true, visit);
    }

    /// Like [`TagVector::for_each`], but does not decode a block unless `is_wanted` accepts its range of numbers.
    pub fn for_each_wanted<'a>(
        &'a self,
        is_wanted: impl Fn(Range<u32>) -> bool,
        mut visit: impl FnMut(&'a TagEntry),
    ) {
        let mut transient = self.transient.as_slice();
        for (ix, block) in self.blocks.iter().enumerate() {
            let end = self.blocks.get(ix + 1).map_or(u32::MAX, |next| next.first().0);
            if !is_wanted(block.first().0..end) {
                continue;
            }

            for entry in block.entries() {
                let mut is_shadowed = false;
                while let [first, rest @ ..] = transient
                    && first.number <= entry.number
                {
                    is_shadowed = first.number == entry.number;
                    visit(first);
                    transient = rest;
                }
                if !is_shadowed {
                    visit(entry);
                }
            }
        }
        transient.iter().for_each(visit);
    }

    pub fn len(&self) -> usize {
        let shadowed =
            self.transient.iter().filter(|entry| self.stored_entry(entry.number).is_some()).count();
        self.stored_count() + self.transient.len() - shadowed
    }

    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty() && self.transient.is_empty()
    }

    pub fn source(&self, entry: &TagEntry) -> &Name {
        match entry.source {
            SourceNumber::DERIVED => &DERIVED_SOURCE,
            source => self.sources.name(source),
        }
    }

    /// Writes the value unless the stored one is newer. On a tie the new value wins.
    pub fn write(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp, source: &Name) -> TagWrite {
        let result = TagWrite::classify(self.stored_entry(number), &value, as_of);
        if result != TagWrite::Ignored {
            self.put(number, value, as_of, source);
        }
        result
    }

    /// Like [`TagVector::write`] for each value, in one pass over the vector. It also replaces future-dated values.
    pub fn merge(
        &mut self,
        mut values: Vec<(TagNumber, TagValue)>,
        as_of: Timestamp,
        source: &Name,
        now: Timestamp,
    ) -> Vec<(TagNumber, TagWrite)> {
        values.sort_by_key(|(number, _)| *number);
        let mut results = Vec::with_capacity(values.len());
        let mut block = 0;
        let mut ix = 0;
        for (number, value) in values {
            while self.blocks.get(block + 1).is_some_and(|next| next.first() <= number) {
                (block, ix) = (block + 1, 0);
            }
            let entries = self.blocks.get(block).map_or(&[][..], Block::entries);
            while entries.get(ix).is_some_and(|entry| entry.number < number) {
                ix += 1;
            }
            let existing = entries.get(ix).filter(|entry| entry.number == number);
            let result = match existing.filter(|entry| entry.as_of.is_future_dated(now)) {
                Some(entry) if entry.value == value => TagWrite::Refreshed,
                Some(_) => TagWrite::Changed,
                None => TagWrite::classify(existing, &value, as_of),
            };
            match existing.map(|existing| delta::is_identical(&existing.value, &value)) {
                _ if result == TagWrite::Ignored => {}
                None => self.put(number, value, as_of, source),
                Some(is_same) => {
                    self.writes.push((number, is_same));
                    let entry = TagEntry { number, value, as_of, source: self.sources.acquire(source) };
                    self.sources.release(self.blocks[block].replace(ix, entry).source);
                }
            }
            results.push((number, result));
        }
        results
    }

    /// Writes the value regardless of its timestamp.
    pub fn put(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp, source: &Name) {
        let is_same =
            self.stored_entry(number).is_some_and(|existing| delta::is_identical(&existing.value, &value));
        self.writes.push((number, is_same));
        let source = self.sources.acquire(source);
        let entry = TagEntry { number, value, as_of, source };
        let ix = self.block_index(number);
        let Some(block) = self.blocks.get_mut(ix) else {
            self.blocks.push(Block::new(vec![entry]));
            return;
        };
        if let Some(replaced) = block.put(entry) {
            self.sources.release(replaced.source);
        }
        if block.len() > BLOCK_TAGS_MAX {
            let is_last = ix + 1 == self.blocks.len();
            let split_at = if is_last { BLOCK_TAGS } else { BLOCK_TAGS_MAX / 2 };
            let rest = self.blocks[ix].split_off(split_at);
            self.blocks.insert(ix + 1, rest);
        }
    }

    /// Isolates a hot tag by halving its block until few others are re-encoded with it.
    pub fn isolate(&mut self, number: TagNumber) {
        loop {
            let ix = self.block_index(number);
            let count = self.blocks.get(ix).map_or(0, Block::len);
            if count <= HOT_BLOCK_TAGS_MAX || self.blocks.len() >= self.blocks_max() {
                return;
            }
            let rest = self.blocks[ix].split_off(count / 2);
            self.blocks.insert(ix + 1, rest);
            self.has_isolated_tag = true;
        }
    }

    /// Removes a stored or time-dependent tag unless it is newer than `as_of`. Returns whether it did.
    pub fn remove(&mut self, number: TagNumber, as_of: Timestamp) -> bool {
        if self.get(number).is_none_or(|existing| existing.as_of > as_of) {
            return false;
        }
        self.clear_transient(number);
        if self.stored_entry(number).is_none() {
            return true;
        }
        self.writes.push((number, false));
        let ix = self.block_index(number);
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
    pub fn set_transient(&mut self, number: TagNumber, value: TagValue, as_of: Timestamp) {
        let entry = TagEntry { number, value, as_of, source: SourceNumber::DERIVED };
        match self.search_transient(number) {
            Ok(ix) => self.transient[ix] = entry,
            Err(ix) => self.transient.insert(ix, entry),
        }
    }

    /// Clears a time-dependent value.
    pub fn clear_transient(&mut self, number: TagNumber) {
        if let Ok(ix) = self.search_transient(number) {
            self.transient.remove(ix);
        }
    }

    /// The stored entry, ignoring time-dependent values.
    fn stored_entry(&self, number: TagNumber) -> Option<&TagEntry> {
        self.blocks.get(self.block_index(number))?.get(number)
    }

    fn stored_count(&self) -> usize {
        self.blocks.iter().map(Block::len).sum()
    }

    /// Beyond this many blocks, the space overhead outweighs the time saved.
    fn blocks_max(&self) -> usize {
        2 + 2 * self.stored_count() / BLOCK_TAGS
    }

    /// The index of the block that holds, or would hold, the tag.
    fn block_index(&self, number: TagNumber) -> usize {
        self.blocks.partition_point(|block| block.first() <= number).saturating_sub(1)
    }

    fn search_transient(&self, number: TagNumber) -> Result<usize, usize> {
        self.transient.binary_search_by_key(&number, |entry| entry.number)
    }
}

/// Compares entries and sources, ignoring the block layout.
impl PartialEq for TagVector {
    fn eq(&self, other: &Self) -> bool {
        if self.is_empty() || other.is_empty() {
            return self.is_empty() == other.is_empty();
        }
        let metadata = |tags: &TagVector| -> Vec<_> {
            tags.iter().map(|entry| (entry.number, entry.as_of, Name::clone(tags.source(entry)))).collect()
        };
        metadata(self) == metadata(other)
            && self.iter().zip(other.iter()).all(|(ours, theirs)| ours.value == theirs.value)
    }
}

impl fmt::Debug for TagVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields = |entry| {
            let TagEntry { number, value, as_of, .. }: &TagEntry = entry;
            (number, value, as_of, self.source(entry))
        };
        f.debug_list().entries(self.iter().map(fields)).finish()
    }
}
