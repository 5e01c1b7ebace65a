//! The encoding of the tag vector: its sources, a table of blocks, then the blocks.
//!
//! A typical tag takes less than three and a half bytes, with its time and source. Reading never panics and never allocates more than
//! the input can hold.

use super::block::Block;
use super::sources::Sources;
use super::{BLOCK_TAGS, BLOCK_TAGS_MAX, TagEntry, TagVector};
use crate::state::encoding::packed::SectionReader;
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::TagNumber;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{put_unsigned, unzigzag, zigzag};
use smallvec::SmallVec;
use std::cell::Cell;

pub(super) const FORMAT_NAME: &str = "tag vector";
/// The minimum size of a block, counting its table entry and body.
const BLOCK_BYTES_MIN: usize = 4;

thread_local! {
    /// Scratch buffer for blocks until their table is known. Empty between uses.
    static BODIES: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

impl SectionFormat for TagVector {
    fn encode_section(&self, out: &mut Vec<u8>) {
        if self.blocks.is_empty() {
            return;
        }
        let slots = self.sources.slots();
        put_unsigned(out, slots.len() as u64);
        for (name, count) in slots {
            put_unsigned(out, name.len() as u64);
            out.extend_from_slice(name.as_bytes());
            put_unsigned(out, u64::from(*count));
        }
        if self.needs_repartition() {
            put_blocks(out, &self.repartition());
        } else {
            put_blocks(out, &self.blocks);
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = SectionReader::new(section, FORMAT_NAME);
        let source_count = input.count(2)?;
        let mut sources = Vec::with_capacity(source_count);
        for _ in 0..source_count {
            let name = input.text()?.into();
            let count =
                u32::try_from(input.unsigned()?).map_err(|_| unreadable("a source has too many tags"))?;
            sources.push((name, count));
        }
        let blocks = take_blocks(&mut input)?;
        input.end()?;
        Ok(TagVector { blocks, sources: Sources::from_slots(sources), ..TagVector::default() })
    }

    fn validate_section(&self) -> Result<(), Unreadable> {
        let mut recount = vec![0; self.sources.slots().len()];
        let mut last: Option<TagNumber> = None;
        for block in &self.blocks {
            block.check()?;
            if last.is_some_and(|last| block.first() <= last) {
                return Err(unreadable("its blocks are not in order"));
            }
            for entry in block.entries() {
                let count =
                    recount.get_mut(entry.source.0 as usize).ok_or_else(|| unreadable("no such source"))?;
                *count += 1;
            }
            last = block.entries().last().map(|entry| entry.number);
        }
        self.sources.check(&recount)
    }
}

impl TagVector {
    /// True if every block must be re-encoded anyway, or removals have left too many small ones.
    fn needs_repartition(&self) -> bool {
        (!self.has_isolated_tag && self.blocks.iter().all(Block::is_changed))
            || self.blocks.len() > self.blocks_max()
    }

    /// The same tags in blocks of about the same size.
    fn repartition(&self) -> Vec<Block> {
        let entries: Vec<TagEntry> = self.blocks.iter().flat_map(Block::entries).cloned().collect();
        let block_count = entries.len().div_ceil(BLOCK_TAGS).max(1);
        let block_tags = entries.len().div_ceil(block_count).max(1);
        entries.chunks(block_tags).map(|chunk| Block::new(chunk.to_vec())).collect()
    }
}

fn put_blocks(out: &mut Vec<u8>, blocks: &[Block]) {
    put_unsigned(out, blocks.len() as u64);
    let mut bodies = BODIES.take();
    let mut previous = 0;
    for block in blocks {
        let start = bodies.len();
        block.write(&mut bodies);
        put_unsigned(out, u64::from(block.first().0 - previous));
        put_unsigned(out, block.len() as u64);
        put_unsigned(out, zigzag((bodies.len() - start) as i64 - predicted_length(block.len())));
        previous = block.first().0;
    }
    out.append(&mut bodies);
    BODIES.set(bodies);
}

/// The predicted block length in bytes. The table stores the residual, which usually takes one byte.
fn predicted_length(tag_count: usize) -> i64 {
    tag_count as i64 * 3
}

pub(super) fn unreadable(detail: &str) -> Unreadable {
    Unreadable::new(FORMAT_NAME, detail)
}

/// Reads the block table and slices out the blocks that follow it.
fn take_blocks(input: &mut SectionReader<'_>) -> Result<Vec<Block>, Unreadable> {
    let block_count = input.count(BLOCK_BYTES_MIN)?;
    let mut table = SmallVec::<_, 32>::with_capacity(block_count);
    let mut first = 0u32;
    for _ in 0..block_count {
        let step = u32::try_from(input.unsigned()?).ok();
        first = step
            .and_then(|step| first.checked_add(step))
            .ok_or_else(|| unreadable("a tag number is too large"))?;
        let count = usize::try_from(input.unsigned()?)
            .ok()
            .filter(|count| (1..=BLOCK_TAGS_MAX).contains(count))
            .ok_or_else(|| unreadable("a block has no tags or too many"))?;
        let length = unzigzag(input.unsigned()?).checked_add(predicted_length(count));
        let length = length.and_then(|length| usize::try_from(length).ok());
        table.push((TagNumber(first), count, length.ok_or_else(|| unreadable("a block has no length"))?));
    }
    let mut blocks = Vec::with_capacity(block_count);
    for (first, count, length) in &table {
        blocks.push(Block::from_stored(*first, *count, input.take_slice(*length)?));
    }
    Ok(blocks)
}
