//! Binary delta encoding of snapshots, as copies from the base and literal bytes.
//!
//! A turn changes a few hundred of a few thousand bytes, and shifts the rest slightly at most. A delta encodes the resulting
//! state, not the command. It is not compressed: tag vectors compress poorly.
//!
//! Format: the result's length; then, until that is reached: an offset from the end of the last copy, the copy length, the
//! literal length, the literal bytes. Numbers are LEB128; the offset is zigzag-encoded.

/// Shorter copies cost about as much as they save.
const COPY_BYTES_MIN: usize = 8;
/// Every Nth position of the base is indexed.
const PLACES_APART: usize = 5;
/// The search step grows after repeated misses, but stays below the index spacing, so that at least every fifth probe aligns with
/// an indexed position.
const STEP_MAX: usize = PLACES_APART - 1;
/// Misses before the step grows.
const LOOKS_A_STEP: usize = 32;
/// How far a match may be extended backwards.
const BACK_MAX: usize = 128;
/// Base bytes indexed per literal byte, so that the cost is proportional to the change.
const REACH_PER_BYTE: usize = 8;
/// Bytes that are compared at once, while they are the same.
const STRIDE_BYTES: usize = 256;
/// A larger result indicates corruption.
const RESULT_BYTES_MAX: usize = 64 << 20;

/// The delta from `before` to `after`.
pub fn diff(before: &[u8], after: &[u8]) -> Vec<u8> {
    diff_within(before, after, usize::MAX).unwrap_or_default()
}

/// The delta from `before` to `after`; `None` as soon as it exceeds `bytes_max`.
pub fn diff_within(before: &[u8], after: &[u8], bytes_max: usize) -> Option<Vec<u8>> {
    let mut places = Places::of(before);
    let mut change = Vec::with_capacity(256);
    put(&mut change, after.len() as u64);
    let mut piece = Piece::default();
    let (mut copied_to, mut at, mut in_vain) = (0, 0, 0);
    while at < after.len() {
        let beside = piece.copy_to + (at - piece.new_from);
        places.remember(piece.copy_to, (at - piece.new_from) * REACH_PER_BYTE);
        let Some(found) = places.longest(after, at, beside) else {
            in_vain += 1;
            at += (1 + in_vain / LOOKS_A_STEP).min(STEP_MAX);
            if change.len() + (at - piece.new_from) > bytes_max.saturating_add(BACK_MAX) {
                return None;
            }
            continue;
        };
        in_vain = 0;
        let back = common_end(&before[..found], &after[piece.new_from..at]);
        let (copy_from, begins) = (found - back, at - back);
        piece.write(&mut change, &mut copied_to, &after[piece.new_from..begins]);
        at += common(&before[found..], &after[at..]);
        piece = Piece { copy_from, copy_to: copy_from + (at - begins), new_from: at };
    }
    piece.write(&mut change, &mut copied_to, &after[piece.new_from..]);
    (change.len() <= bytes_max).then_some(change)
}

/// Makes the result out of `before` and a change; `None` when the change is damaged or belongs to other bytes.
pub fn apply(before: &[u8], change: &[u8]) -> Option<Vec<u8>> {
    let mut rest = change;
    let len = usize::try_from(take(&mut rest)?).ok().filter(|len| *len <= RESULT_BYTES_MAX)?;
    let mut result = Vec::with_capacity(len.min(before.len() + change.len()));
    let mut copied_to = 0_i64;
    while !rest.is_empty() {
        let from = usize::try_from(copied_to.checked_add(unzigzag(take(&mut rest)?))?).ok()?;
        let to = from.checked_add(usize::try_from(take(&mut rest)?).ok()?)?;
        let new = usize::try_from(take(&mut rest)?).ok()?;
        result.extend_from_slice(before.get(from..to)?);
        result.extend_from_slice(rest.get(..new)?);
        rest = &rest[new..];
        copied_to = i64::try_from(to).ok()?;
        if result.len() > len {
            return None;
        }
    }
    (result.len() == len).then_some(result)
}

/// A range copied from the base, and the start of the literal that follows it.
#[derive(Clone, Copy, Default)]
struct Piece {
    copy_from: usize,
    copy_to: usize,
    new_from: usize,
}

impl Piece {
    fn write(self, change: &mut Vec<u8>, copied_to: &mut usize, new: &[u8]) {
        if self.copy_to == self.copy_from && new.is_empty() {
            return;
        }
        put(change, zigzag(self.copy_from as i64 - *copied_to as i64));
        put(change, (self.copy_to - self.copy_from) as u64);
        put(change, new.len() as u64);
        change.extend_from_slice(new);
        *copied_to = self.copy_to;
    }
}

/// A hash index of the base's [`COPY_BYTES_MIN`]-byte runs. Candidates are verified by comparison.
struct Places<'a> {
    before: &'a [u8],
    first_seen: [u32; 1 << SLOT_BITS],
    /// Places before this one were remembered or copied.
    seen_to: usize,
}

const NOWHERE: u32 = u32::MAX;
/// Enough to resynchronise after a deletion of several kilobytes.
const SLOT_BITS: u32 = 10;

impl<'a> Places<'a> {
    fn of(before: &'a [u8]) -> Self {
        Places { before, first_seen: [NOWHERE; 1 << SLOT_BITS], seen_to: 0 }
    }

    /// Indexes `reach` bytes past the last copy, replacing entries from before it.
    fn remember(&mut self, copied_to: usize, reach: usize) {
        self.seen_to = self.seen_to.max(copied_to);
        while self.seen_to < copied_to + reach
            && let Some(run) = run_at(self.before, self.seen_to)
        {
            let slot = Self::slot(run);
            let seen = &mut self.first_seen[slot];
            if *seen == NOWHERE || (*seen as usize) < copied_to {
                *seen = u32::try_from(self.seen_to).unwrap_or(NOWHERE);
            }
            self.seen_to += PLACES_APART;
        }
    }

    fn slot(run: u64) -> usize {
        // Fibonacci hashing.
        (run.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (64 - SLOT_BITS)) as usize
    }

    /// The longer of two candidate matches: the position aligned with the last copy, and the indexed one. Most fail on the first
    /// comparison.
    fn longest(&self, after: &[u8], at: usize, beside: usize) -> Option<usize> {
        let run = run_at(after, at)?;
        let is_there = |from: usize| run_at(self.before, from) == Some(run);
        let seen = self.first_seen[Self::slot(run)] as usize;
        match (is_there(beside), is_there(seen)) {
            (false, false) => None,
            (true, false) => Some(beside),
            (false, true) => Some(seen),
            (true, true) => {
                let length = |from: usize| common(&self.before[from..], &after[at..]);
                Some((length(beside), beside).max((length(seen), seen)).1)
            }
        }
    }
}

/// The run of [`COPY_BYTES_MIN`] bytes at a place, as a number: compared at once. `None` where fewer are left.
fn run_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..)?.first_chunk::<COPY_BYTES_MIN>().map(|run| u64::from_le_bytes(*run))
}

/// The length of the common prefix.
fn common(a: &[u8], b: &[u8]) -> usize {
    let strides = common_by::<STRIDE_BYTES>(a, b);
    let words = strides + common_by::<8>(&a[strides..], &b[strides..]);
    words + common_by::<1>(&a[words..], &b[words..])
}

fn common_by<const BYTES: usize>(a: &[u8], b: &[u8]) -> usize {
    let pairs = a.as_chunks::<BYTES>().0.iter().zip(b.as_chunks::<BYTES>().0);
    pairs.take_while(|(a, b)| a == b).count() * BYTES
}

/// The length of the common suffix, up to the limit for extending a match.
fn common_end(a: &[u8], b: &[u8]) -> usize {
    let ends = a.iter().rev().zip(b.iter().rev()).take(BACK_MAX);
    ends.take_while(|(a, b)| a == b).count()
}

pub(crate) fn put(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

pub(crate) fn take(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let (first, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(first & 0x7f) << shift;
        if first & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}

fn zigzag(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

fn unzigzag(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// `bytes` with a few places overwritten, cut out or filled in.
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
        fn a_change_makes_the_result(before in prop::collection::vec(any::<u8>(), 0..3000), edits in edits()) {
            let after = edited(before.clone(), edits);
            prop_assert_eq!(apply(&before, &diff(&before, &after)), Some(after));
        }

        #[test]
        fn repetitive_bytes_are_changed_as_well(before in prop::collection::vec(0..2u8, 0..300), edits in edits()) {
            let after = edited(before.clone(), edits);
            prop_assert_eq!(apply(&before, &diff(&before, &after)), Some(after));
        }

        #[test]
        fn a_change_grows_with_what_changed(before in prop::collection::vec(any::<u8>(), 2000..3000), edits in edits()) {
            let touched: usize = edits.iter().map(|(_, cut, new)| 3 * COPY_BYTES_MIN + cut + new.len()).sum();
            let after = edited(before.clone(), edits);
            prop_assert!(diff(&before, &after).len() <= 16 + touched);
        }

        #[test]
        fn a_change_is_given_up_exactly_when_it_is_too_long(before in prop::collection::vec(any::<u8>(), 0..600), edits in edits(), bytes_max in 0..400_usize) {
            let after = edited(before.clone(), edits);
            let change = diff(&before, &after);
            let within = (change.len() <= bytes_max).then_some(change);
            prop_assert_eq!(diff_within(&before, &after, bytes_max), within);
        }

        #[test]
        fn a_corrupt_delta_never_panics(before in prop::collection::vec(any::<u8>(), 0..200), change in prop::collection::vec(any::<u8>(), 0..60)) {
            if let Some(result) = apply(&before, &change) {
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
    fn a_cut_change_is_refused() {
        let (before, after) = (vec![7; 500], edited(vec![7; 500], vec![(250, 3, vec![1, 2, 3, 4])]));
        let change = diff(&before, &after);
        for len in 0..change.len() {
            assert_eq!(apply(&before, &change[..len]), None, "cut at {len}");
        }
        assert_eq!(apply(&before[..100], &change), None, "made for other bytes");
    }
}
