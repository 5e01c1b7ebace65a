//! Delta encoding of a table against an earlier one. Most of a table is unchanged from hour to hour.
//!
//! Works on raw bytes: an equal run is stored as its length, the rest as literals. For the choice of the base table, see
//! `actors::serving::tables`.

use playbook::base::unreadable::Unreadable;

/// The first byte of a delta. No full table starts with it.
const DELTA_MARKER: u8 = 0xc1;
/// The minimum number of equal bytes at which base and target resynchronise.
const MATCH_LEN_MIN: usize = 6;
/// How far ahead to search for a match.
const LOOKAHEAD_MAX: usize = 96;
/// The maximum table size, so that a corrupt length can't exhaust memory.
const BYTES_MAX: usize = 256 << 20;

/// Encodes `target` as a delta against `base`, which is stored under `name`.
pub fn encode_delta(name: &str, base: &[u8], target: &[u8]) -> Vec<u8> {
    let mut out = vec![DELTA_MARKER];
    write_length(&mut out, name.len());
    out.extend(name.as_bytes());
    let mut base_pos = 0;
    let mut target_pos = 0;
    while target_pos < target.len() {
        let copied = base[base_pos..].iter().zip(&target[target_pos..]).take_while(|(a, b)| a == b).count();
        (base_pos, target_pos) = (base_pos + copied, target_pos + copied);
        let (skipped, added) = next_match(&base[base_pos..], &target[target_pos..]);
        for length in [copied, skipped, added] {
            write_length(&mut out, length);
        }
        out.extend(&target[target_pos..target_pos + added]);
        (base_pos, target_pos) = (base_pos + skipped, target_pos + added);
    }
    out
}

/// The name of a delta's base table, or `None` for a full table.
pub fn base_of(stored: &[u8]) -> Option<&str> {
    let (marker, mut rest) = stored.split_first()?;
    let length = (*marker == DELTA_MARKER).then(|| read_length(&mut rest))??;
    std::str::from_utf8(rest.get(..length)?).ok()
}

/// Reconstructs a table from its base and a delta.
pub fn apply_delta(base: &[u8], delta: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let damaged = || Unreadable::new("difference of tables", "it is damaged");
    let name = base_of(delta).ok_or_else(damaged)?;
    let mut rest = &delta[1..];
    read_length(&mut rest);
    rest = &rest[name.len()..];
    let mut target = Vec::with_capacity(base.len());
    let mut base_pos = 0_usize;
    while !rest.is_empty() {
        let mut length = || read_length(&mut rest).filter(|length| *length <= BYTES_MAX).ok_or_else(damaged);
        let copied = length()?;
        let skipped = length()?;
        let added = length()?;
        target.extend(base.get(base_pos..).and_then(|rest| rest.get(..copied)).ok_or_else(damaged)?);
        base_pos += copied + skipped;
        let (literal, after) = rest.split_at_checked(added).ok_or_else(damaged)?;
        target.extend(literal);
        rest = after;
        if target.len() > BYTES_MAX {
            return Err(damaged());
        }
    }
    Ok(target)
}

/// The fewest bytes to skip in `base` and `target` until they match again. Without a match, all of `target` is new.
fn next_match(base: &[u8], target: &[u8]) -> (usize, usize) {
    for sum in 0..2 * LOOKAHEAD_MAX {
        for added in sum.saturating_sub(LOOKAHEAD_MAX)..=sum.min(LOOKAHEAD_MAX) {
            let skipped = sum - added;
            let next = base.get(skipped..skipped + MATCH_LEN_MIN);
            if next.is_some() && next == target.get(added..added + MATCH_LEN_MIN) {
                return (skipped, added);
            }
        }
    }
    (0, target.len())
}

fn write_length(out: &mut Vec<u8>, mut length: usize) {
    while length >= 0x80 {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
}

fn read_length(rest: &mut &[u8]) -> Option<usize> {
    let mut length = 0;
    for shift in (0..usize::BITS - 7).step_by(7) {
        let (byte, after) = rest.split_first()?;
        *rest = after;
        length |= usize::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(length);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_delta_round_trips(
            base in proptest::collection::vec(0..4_u8, 0..400), changes in proptest::collection::vec((0..400_usize, 0..9_u8), 0..9),
        ) {
            let mut table = base.clone();
            for (at, change) in changes {
                let at = at.min(table.len());
                match change {
                    0..3 => table.insert(at, change),
                    3..6 if at < table.len() => drop(table.remove(at)),
                    _ => table.truncate(at.max(10)),
                }
            }
            let delta = encode_delta("abc", &base, &table);
            prop_assert_eq!(base_of(&delta), Some("abc"));
            prop_assert_eq!(apply_delta(&base, &delta), Ok(table));
        }

        #[test]
        fn a_corrupt_delta_is_rejected_or_gives_another_table(
            base in proptest::collection::vec(any::<u8>(), 0..40), bytes in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            drop(apply_delta(&base, &[&[DELTA_MARKER, 0], &bytes[..]].concat()));
        }
    }

    #[test]
    fn a_full_table_has_no_base() {
        assert_eq!(base_of(&[0x92, 1, 2]), None);
        assert_eq!(base_of(&[]), None);
    }
}
