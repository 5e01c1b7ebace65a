//! Delta encoding of a table against an earlier one. Most of a table is unchanged from hour to hour.
//!
//! Works on raw bytes: an equal run is stored as its length, the rest as literals. For the choice of the base table, see
//! `actors::serving::tables`.

use playbook::base::unreadable::Unreadable;

/// Begins a difference; no table begins with this byte.
const MARK: u8 = 0xc1;
/// Bytes that must be equal for both to go on together.
const SAME_MIN: usize = 6;
/// How far ahead equal bytes are looked for.
const AHEAD_MAX: usize = 96;
/// A table is no longer than this: a damaged length must not take all memory. 256 MiB.
const BYTES_MAX: usize = 256 << 20;

/// The difference of `whole` from `base`, which is stored under this name.
pub fn difference(name: &str, base: &[u8], whole: &[u8]) -> Vec<u8> {
    let mut out = vec![MARK];
    write_length(&mut out, name.len());
    out.extend(name.as_bytes());
    let (mut at, mut read) = (0, 0);
    while read < whole.len() {
        let same = base[at..].iter().zip(&whole[read..]).take_while(|(a, b)| a == b).count();
        (at, read) = (at + same, read + same);
        let (skipped, added) = next_same(&base[at..], &whole[read..]);
        for length in [same, skipped, added] {
            write_length(&mut out, length);
        }
        out.extend(&whole[read..read + added]);
        (at, read) = (at + skipped, read + added);
    }
    out
}

/// The name of the table that a difference is from; `None`: this is a whole table.
pub fn base_of(stored: &[u8]) -> Option<&str> {
    let (mark, mut rest) = stored.split_first()?;
    let length = (*mark == MARK).then(|| read_length(&mut rest))??;
    std::str::from_utf8(rest.get(..length)?).ok()
}

/// The whole table, from its difference and the whole one that it is from.
pub fn whole(base: &[u8], difference: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let damaged = || Unreadable::new("difference of tables", "it is damaged");
    let name = base_of(difference).ok_or_else(damaged)?;
    let mut rest = &difference[1..];
    read_length(&mut rest);
    rest = &rest[name.len()..];
    let (mut whole, mut at) = (Vec::with_capacity(base.len()), 0_usize);
    while !rest.is_empty() {
        let mut length = || read_length(&mut rest).filter(|length| *length <= BYTES_MAX).ok_or_else(damaged);
        let (same, skipped, added) = (length()?, length()?, length()?);
        whole.extend(base.get(at..).and_then(|rest| rest.get(..same)).ok_or_else(damaged)?);
        at += same + skipped;
        let (new, after) = rest.split_at_checked(added).ok_or_else(damaged)?;
        whole.extend(new);
        rest = after;
        if whole.len() > BYTES_MAX {
            return Err(damaged());
        }
    }
    Ok(whole)
}

/// How many bytes of each to pass over until both go on alike: as few as possible. Where they never do, all of the new ones.
fn next_same(base: &[u8], whole: &[u8]) -> (usize, usize) {
    for sum in 0..2 * AHEAD_MAX {
        for added in sum.saturating_sub(AHEAD_MAX)..=sum.min(AHEAD_MAX) {
            let skipped = sum - added;
            let next = base.get(skipped..skipped + SAME_MIN);
            if next.is_some() && next == whole.get(added..added + SAME_MIN) {
                return (skipped, added);
            }
        }
    }
    (0, whole.len())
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
        fn a_table_comes_back_whole(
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
            let difference = difference("abc", &base, &table);
            prop_assert_eq!(base_of(&difference), Some("abc"));
            prop_assert_eq!(whole(&base, &difference), Ok(table));
        }

        #[test]
        fn a_damaged_difference_is_refused_or_gives_another_table(
            base in proptest::collection::vec(any::<u8>(), 0..40), bytes in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            drop(whole(&base, &[&[MARK, 0], &bytes[..]].concat()));
        }
    }

    #[test]
    fn a_whole_table_has_no_base() {
        assert_eq!(base_of(&[0x92, 1, 2]), None);
        assert_eq!(base_of(&[]), None);
    }
}
