//! The difference between two tag vectors, for the decision log.
//!
//! The writer does not have the older vector. It has the numbers of the tags that were written since, which the customer keeps.

use super::{TagEntry, TagVector};
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::{Name, TagNumber, TagValue, Timestamp};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

/// Above this many changed tags, all count as dirty. This bounds the list to about 400 bytes per customer.
const LISTED_MAX: usize = 128;
/// A turn that rewrites more unchanged values than this is treated as an import, whose tags share a few times and sources.
const UNCHANGED_LISTED_MAX: usize = 16;

/// The tags that may differ from an earlier vector. False positives are harmless.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DirtyTags {
    /// Sorted.
    numbers: Vec<u32>,
    /// The time or source of any other tag may differ as well.
    any_stamp: bool,
    /// Anything may differ.
    all: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Delta {
    /// A tag vector of the tags that were written.
    written: ByteBuf,
    removed: Vec<u32>,
    /// Time and source of all tags, run-length coded; empty if those of other tags are unchanged.
    stamps: Vec<(usize, Timestamp, Name)>,
}

impl DirtyTags {
    pub(crate) fn all() -> Self {
        DirtyTags { all: true, ..DirtyTags::default() }
    }

    /// Whether all writes to `tags` since it was read are already included.
    pub(crate) fn covers(&self, tags: &TagVector) -> bool {
        self.all || tags.writes.iter().all(|(number, _)| self.numbers.binary_search(&number.0).is_ok())
    }

    /// Adds the writes to `tags` since it was read.
    pub(crate) fn add_writes(&mut self, tags: &TagVector) {
        self.any_stamp |= tags.writes.iter().filter(|(_, is_same)| *is_same).count() > UNCHANGED_LISTED_MAX;
        let listed = tags.writes.iter().filter(|(_, is_same)| !(*is_same && self.any_stamp));
        self.numbers.extend(listed.map(|(number, _)| number.0));
        self.numbers.sort_unstable();
        self.numbers.dedup();
        if self.all || self.numbers.len() > LISTED_MAX {
            *self = DirtyTags::all();
        }
    }

    /// The delta from the earlier vector to the encoded vector `current`; empty if they are equal. `None` if `current` itself is shorter.
    pub(crate) fn delta(&self, current: &[u8]) -> Option<Vec<u8>> {
        if self.all {
            return None;
        }
        if self.numbers.is_empty() && !self.any_stamp {
            return Some(Vec::new());
        }
        let tags = open(current).ok()?;
        let mut written = TagVector::default();
        let mut delta = Delta::default();
        for number in self.numbers.iter().copied().map(TagNumber) {
            match tags.stored_entry(number) {
                Some(entry) => written.put(number, entry.value.clone(), entry.as_of, tags.source(entry)),
                None => delta.removed.push(number.0),
            }
        }
        written.encode_section(&mut delta.written);
        if self.any_stamp {
            tags.for_each(|entry| match delta.stamps.last_mut() {
                Some((count, as_of, source)) if *as_of == entry.as_of && *source == *tags.source(entry) => {
                    *count += 1;
                }
                _ => delta.stamps.push((1, entry.as_of, Name::clone(tags.source(entry)))),
            });
        }
        Some(msgpack::to_vec(&delta)).filter(|delta| delta.len() < current.len())
    }
}

/// The encoded vector that results from an encoded vector and its deltas, oldest first.
pub(crate) fn apply_deltas(base: &[u8], deltas: &[Vec<u8>]) -> Result<Vec<u8>, Unreadable> {
    if deltas.is_empty() {
        return Ok(base.to_vec());
    }
    let mut tags = open_checked(base)?;
    for delta in deltas {
        let delta: Delta =
            msgpack::from_slice(delta).map_err(|error| Unreadable::new("logged tags", error))?;
        let written = open_checked(&delta.written)?;
        written.for_each(|entry| {
            tags.put(entry.number, entry.value.clone(), entry.as_of, written.source(entry));
        });
        for number in delta.removed {
            tags.remove(TagNumber(number), Timestamp::MAX);
        }
        if !delta.stamps.is_empty() {
            let entries: Vec<TagEntry> = tags.iter().cloned().collect();
            let stamps = delta.stamps.iter().flat_map(|run| std::iter::repeat_n(run, run.0));
            for (entry, (_, as_of, source)) in entries.into_iter().zip(stamps) {
                tags.put(entry.number, entry.value, *as_of, source);
            }
        }
    }
    let mut bytes = Vec::with_capacity(base.len());
    tags.encode_section(&mut bytes);
    Ok(bytes)
}

/// Whether two values have the same encoding. Unlike `==`, this distinguishes 0 from -0.
pub(super) fn is_identical(left: &TagValue, right: &TagValue) -> bool {
    match (left, right) {
        (TagValue::Number(left), TagValue::Number(right)) => left.to_bits() == right.to_bits(),
        _ => left == right,
    }
}

fn open(bytes: &[u8]) -> Result<TagVector, Unreadable> {
    if bytes.is_empty() {
        Ok(TagVector::default())
    } else {
        TagVector::decode_section(&SectionBytes::copied_from(bytes))
    }
}

fn open_checked(bytes: &[u8]) -> Result<TagVector, Unreadable> {
    let tags = open(bytes)?;
    tags.validate_section().map(|()| tags)
}
