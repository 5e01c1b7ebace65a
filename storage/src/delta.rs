//! Binary delta encoding of snapshots, as copies from the base and literal bytes.
//!
//! A turn changes a few hundred of a few thousand bytes, and shifts the rest slightly at most. A delta encodes the resulting
//! state, not the command. It is not compressed: tag vectors compress poorly.
//!
//! Format: the result's length; then, until that is reached: an offset from the end of the last copy, the copy length, the
//! literal length, the literal bytes. Numbers are LEB128; the offset is zigzag-encoded.

use msgpack::varint::{put_unsigned, take_unsigned, unzigzag, zigzag};

/// Shorter copies cost about as much as they save.
const COPY_BYTES_MIN: usize = 8;
/// Every Nth position of the base is indexed.
const INDEX_SPACING: usize = 5;
/// The search step grows after repeated misses, but stays below the index spacing, so that at least every fifth probe aligns with
/// an indexed position.
const STEP_MAX: usize = INDEX_SPACING - 1;
/// Misses before the step grows.
const MISSES_PER_STEP: usize = 32;
/// How far a match may be extended backwards.
const BACKTRACK_BYTES_MAX: usize = 128;
/// Base bytes indexed per literal byte, so that the cost is proportional to the change.
const LOOKAHEAD_PER_BYTE: usize = 8;
/// The chunk size for comparing long matches.
const STRIDE_BYTES: usize = 256;
/// A larger result indicates corruption.
const RESULT_BYTES_MAX: usize = 64 << 20;

/// The delta from `before` to `after`.
pub fn diff(before: &[u8], after: &[u8]) -> Vec<u8> {
    diff_within(before, after, usize::MAX).unwrap_or_default()
}

/// The delta from `before` to `after`; `None` as soon as it exceeds `bytes_max`.
pub fn diff_within(before: &[u8], after: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let mut index = MatchIndex::new(before);
    let mut delta = Vec::with_capacity(256);
    put_unsigned(&mut delta, after.len() as u64);
    let mut instruction = Instruction::default();
    let mut copied_to = 0;
    let mut at = 0;
    let mut misses = 0;
    while at < after.len() {
        let aligned = instruction.copy_to + (at - instruction.literal_from);
        index.extend(instruction.copy_to, (at - instruction.literal_from) * LOOKAHEAD_PER_BYTE);
        let Some(match_at) = index.longest_match(after, at, aligned) else {
            misses += 1;
            at += (1 + misses / MISSES_PER_STEP).min(STEP_MAX);
            if delta.len() + (at - instruction.literal_from) > bytes_max.saturating_add(BACKTRACK_BYTES_MAX) {
                return None;
            }
            continue;
        };
        misses = 0;
        let backtrack = common_suffix_len(&before[..match_at], &after[instruction.literal_from..at]);
        let copy_from = match_at - backtrack;
        let match_start = at - backtrack;
        instruction.write(&mut delta, &mut copied_to, &after[instruction.literal_from..match_start]);
        at += common_prefix_len(&before[match_at..], &after[at..]);
        instruction = Instruction { copy_from, copy_to: copy_from + (at - match_start), literal_from: at };
    }
    instruction.write(&mut delta, &mut copied_to, &after[instruction.literal_from..]);
    (delta.len() <= bytes_max).then_some(delta)
}

/// Applies a delta to `before`. Returns `None` if the delta is malformed or does not fit this base.
pub fn apply(before: &[u8], delta: &[u8]) -> Option<Vec<u8>> {
    let mut rest = delta;
    let len = usize::try_from(take_unsigned(&mut rest)?).ok().filter(|len| *len <= RESULT_BYTES_MAX)?;
    let mut result = Vec::with_capacity(len.min(before.len() + delta.len()));
    let mut copied_to = 0_i64;
    while !rest.is_empty() {
        let from = usize::try_from(copied_to.checked_add(unzigzag(take_unsigned(&mut rest)?))?).ok()?;
        let to = from.checked_add(usize::try_from(take_unsigned(&mut rest)?).ok()?)?;
        let literal_len = usize::try_from(take_unsigned(&mut rest)?).ok()?;
        result.extend_from_slice(before.get(from..to)?);
        result.extend_from_slice(rest.get(..literal_len)?);
        rest = &rest[literal_len..];
        copied_to = i64::try_from(to).ok()?;
        if result.len() > len {
            return None;
        }
    }
    (result.len() == len).then_some(result)
}

/// A range copied from the base, and the start of the literal that follows it.
#[derive(Clone, Copy, Default)]
struct Instruction {
    copy_from: usize,
    copy_to: usize,
    literal_from: usize,
}

impl Instruction {
    fn write(self, delta: &mut Vec<u8>, copied_to: &mut usize, literal: &[u8]) {
        if self.copy_to == self.copy_from && literal.is_empty() {
            return;
        }
        put_unsigned(delta, zigzag(self.copy_from as i64 - *copied_to as i64));
        put_unsigned(delta, (self.copy_to - self.copy_from) as u64);
        put_unsigned(delta, literal.len() as u64);
        delta.extend_from_slice(literal);
        *copied_to = self.copy_to;
    }
}

/// A hash index of the base's [`COPY_BYTES_MIN`]-byte runs. Candidates are verified by comparison.
struct MatchIndex<'a> {
    before: &'a [u8],
    first_seen: [u32; 1 << SLOT_BITS],
    /// Positions before this one are already indexed or copied.
    indexed_to: usize,
}

const EMPTY_SLOT: u32 = u32::MAX;
/// Enough to resynchronise after a deletion of several kilobytes.
const SLOT_BITS: u32 = 10;

impl<'a> MatchIndex<'a> {
    fn new(before: &'a [u8]) -> Self {
        MatchIndex { before, first_seen: [EMPTY_SLOT; 1 << SLOT_BITS], indexed_to: 0 }
    }

    /// Indexes `lookahead` bytes past the last copy, replacing entries from before it.
    fn extend(&mut self, copied_to: usize, lookahead: usize) {
        self.indexed_to = self.indexed_to.max(copied_to);
        while self.indexed_to < copied_to + lookahead
            && let Some(run) = run_at(self.before, self.indexed_to)
        {
            let slot = Self::slot(run);
            let indexed = &mut self.first_seen[slot];
            if *indexed == EMPTY_SLOT || (*indexed as usize) < copied_to {
                *indexed = u32::try_from(self.indexed_to).unwrap_or(EMPTY_SLOT);
            }
            self.indexed_to += INDEX_SPACING;
        }
    }

    fn slot(run: u64) -> usize {
        // Fibonacci hashing.
        (run.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - SLOT_BITS)) as usize
    }

    /// The longer of two candidate matches: the position aligned with the last copy, and the indexed one. Most fail on the first
    /// comparison.
    fn longest_match(&self, after: &[u8], at: usize, aligned: usize) -> Option<usize> {
        let run = run_at(after, at)?;
        let matches_at = |from: usize| run_at(self.before, from) == Some(run);
        let indexed = self.first_seen[Self::slot(run)] as usize;
        match (matches_at(aligned), matches_at(indexed)) {
            (false, false) => None,
            (true, false) => Some(aligned),
            (false, true) => Some(indexed),
            (true, true) => {
                let length = |from: usize| common_prefix_len(&self.before[from..], &after[at..]);
                Some((length(aligned), aligned).max((length(indexed), indexed)).1)
            }
        }
    }
}

/// Loads [`COPY_BYTES_MIN`] bytes as an integer for fast comparison. Returns `None` if fewer remain.
fn run_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..)?.first_chunk::<COPY_BYTES_MIN>().map(|run| u64::from_le_bytes(*run))
}

/// The length of the common prefix.
fn common_prefix_len(a: &[u8], b: &[u8]) -> usize {
    let strides = common_chunks_len::<STRIDE_BYTES>(a, b);
    let words = strides + common_chunks_len::<8>(&a[strides..], &b[strides..]);
    words + common_chunks_len::<1>(&a[words..], &b[words..])
}

fn common_chunks_len<const BYTES: usize>(a: &[u8], b: &[u8]) -> usize {
    let pairs = a.as_chunks::<BYTES>().0.iter().zip(b.as_chunks::<BYTES>().0);
    pairs.take_while(|(a, b)| a == b).count() * BYTES
}

/// The length of the common suffix, up to the limit for extending a match.
fn common_suffix_len(a: &[u8], b: &[u8]) -> usize {
    let ends = a.iter().rev().zip(b.iter().rev()).take(BACKTRACK_BYTES_MAX);
    ends.take_while(|(a, b)| a == b).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Applies edits to `bytes`. Each replaces `len` bytes at an offset with new ones.
    fn edited(mut bytes: Vec<u8>, edits: Vec<(usize, usize, Vec<u8>)>) -> Vec<u8> {
        for (from, len, new) in edits {
            let from = from % (bytes.len() + 1);
            let to = (from + len).min(bytes.len());
            bytes.splice(from..to, new);
        }
        bytes
    }

    fn edits() -> impl Strategy<Value = Vec<(usize, usize, Vec<u8>)>> {
        let edit = (any::<usize>(), 0..40_usize, prop::collection::vec(any::<u8>(), 0..40));
        prop::collection::vec(edit, 0..6)
    }

    proptest! {
        #[test]
        fn delta_round_trips(before in prop::collection::vec(any::<u8>(), 0..3000), edits in edits()) {
            let after = edited(before.clone(), edits);
            prop_assert_eq!(apply(&before, &diff(&before, &after)), Some(after));
        }

        #[test]
        fn delta_of_repetitive_bytes_round_trips(before in prop::collection::vec(0..2u8, 0..300), edits in edits()) {
            let after = edited(before.clone(), edits);
            prop_assert_eq!(apply(&before, &diff(&before, &after)), Some(after));
        }

        #[test]
        fn delta_size_is_proportional_to_the_edits(before in prop::collection::vec(any::<u8>(), 2000..3000), edits in edits()) {
            let touched: usize = edits.iter().map(|(_, removed_len, new)| 3 * COPY_BYTES_MIN + removed_len + new.len()).sum();
            let after = edited(before.clone(), edits);
            prop_assert!(diff(&before, &after).len() <= 16 + touched);
        }

        #[test]
        fn diff_fails_exactly_when_over_the_limit(before in prop::collection::vec(any::<u8>(), 0..600), edits in edits(), bytes_max in 0..400_usize) {
            let after = edited(before.clone(), edits);
            let delta = diff(&before, &after);
            let expected = (delta.len() <= bytes_max).then_some(delta);
            prop_assert_eq!(diff_within(&before, &after, bytes_max), expected);
        }

        #[test]
        fn a_corrupt_delta_never_panics(before in prop::collection::vec(any::<u8>(), 0..200), delta in prop::collection::vec(any::<u8>(), 0..60)) {
            if let Some(result) = apply(&before, &delta) {
                prop_assert!(result.len() <= RESULT_BYTES_MAX);
            }
        }
    }

    #[test]
    fn matching_resumes_after_a_large_deletion_or_insertion() {
        let noise = |words: std::ops::Range<u64>| -> Vec<u8> {
            words.flat_map(|word| xxhash_rust::xxh3::xxh3_64(&word.to_le_bytes()).to_le_bytes()).collect()
        };
        let before = noise(0..4_000);
        let length = |edit| diff(&before, &edited(before.clone(), vec![edit])).len();
        assert!(length((900, 4_000, vec![])) < 600);
        assert!(length((900, 0, noise(5_000..5_500))) < 4_100);
    }

    #[test]
    fn truncated_delta_is_rejected() {
        let before = vec![7; 500];
        let after = edited(vec![7; 500], vec![(250, 3, vec![1, 2, 3, 4])]);
        let delta = diff(&before, &after);
        for len in 0..delta.len() {
            assert_eq!(apply(&before, &delta[..len]), None, "truncated at {len}");
        }
        assert_eq!(apply(&before[..100], &delta), None, "the base does not match");
    }
}
