//! The encoding of timestamps and sources in a block.
//!
//! An import gives many tags the same stamp, so a block stores one base stamp and then the exceptions: their count, and for each
//! the gap in tags and the time delta. A flag extends an exception to the following tags. Tags with the base stamp cost nothing.

use super::TagEntry;
use super::bits::{BitReader, BitWriter};
use super::encoding::unreadable;
use super::sources::SourceNumber;
use playbook::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{unzigzag, zigzag};

/// 2020-01-01: times after it, to the year 2053, take few bits.
pub(super) const EPOCH_MS: i64 = 1_577_836_800_000;

/// The bit width of the exception count. At least one of a block's 64 tags has the base stamp.
const COUNT_WIDTH: u32 = 6;

/// Relative time encodings as (unit in ms, bit width), each covering 45 days either side of the base. A two-bit code selects one of them or
/// [`ABSOLUTE`].
const RELATIVE_FORMS: [(i64, u32); 3] = [(60_000, 17), (1_000, 23), (1, 33)];
const ABSOLUTE: u64 = 3;
/// Absolute time encodings since 2020, as (unit in ms, bit width). A two-bit code selects one of them or [`RAW`].
const ABSOLUTE_FORMS: [(i64, u32); 3] = [(60_000, 24), (1_000, 31), (1, 40)];
/// The code for a raw 64-bit time.
const RAW: u64 = 3;

/// A tag's timestamp and source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    pub as_of: Timestamp,
    pub source: SourceNumber,
}

impl Stamp {
    fn from_entry(entry: &TagEntry) -> Self {
        Stamp { as_of: entry.as_of, source: entry.source }
    }
}

/// A block's base stamp: the first that two neighbours share, or else that of the first tag.
pub(super) fn base(entries: &[TagEntry]) -> Stamp {
    let shared = entries.windows(2).find(|pair| Stamp::from_entry(&pair[0]) == Stamp::from_entry(&pair[1]));
    Stamp::from_entry(shared.map_or(&entries[0], |pair| &pair[0]))
}

/// Writes a block's base stamp.
pub(super) fn put_base(bits: &mut BitWriter<'_>, base: Stamp) {
    put_absolute(bits, base.as_of);
    put_source(bits, base.source);
}

/// Reads what [`put_base`] wrote.
pub(super) fn take_base(bits: &mut BitReader<'_>) -> Stamp {
    let as_of = take_absolute(bits);
    Stamp { as_of, source: take_source(bits) }
}

/// A tag whose stamp differs from the current one.
struct StampChange {
    /// The number of tags since the previous exception.
    gap: u32,
    stamp: Stamp,
    /// Whether the stamp also applies to the following tags.
    is_sticky: bool,
}

/// Writes the exceptions to the base stamp.
pub(super) fn put_changes(bits: &mut BitWriter<'_>, entries: &[TagEntry], base: Stamp) {
    let changes = changes(entries, base);
    bits.put(changes.len() as u64, COUNT_WIDTH);
    let low_width = gap_width(entries.len(), changes.len());
    for change in changes {
        bits.put_rice(change.gap, low_width);
        bits.put(u64::from(change.is_sticky), 1);
        put_relative(bits, change.stamp.as_of, base.as_of);
        put_source(bits, change.stamp.source);
    }
}

/// Applies the exceptions that [`put_changes`] wrote to entries initialised with the base stamp.
pub(super) fn take_changes(
    bits: &mut BitReader<'_>,
    entries: &mut [TagEntry],
    base: Stamp,
) -> Result<(), Unreadable> {
    let count = bits.take(COUNT_WIDTH) as usize;
    let low_width = gap_width(entries.len(), count);
    let mut rest = entries;
    for _ in 0..count {
        let gap = bits.take_rice(low_width) as usize;
        let is_sticky = bits.take(1) == 1;
        let as_of = take_relative(bits, base.as_of)?;
        let source = take_source(bits);
        rest = rest.get_mut(gap..).unwrap_or_default();
        let (entry, after) = rest.split_first_mut().ok_or_else(|| unreadable("a stamp belongs to no tag"))?;
        (entry.as_of, entry.source) = (as_of, source);
        if is_sticky {
            after.iter_mut().for_each(|later| (later.as_of, later.source) = (as_of, source));
        }
        rest = after;
    }
    Ok(())
}

fn changes(entries: &[TagEntry], base: Stamp) -> Vec<StampChange> {
    let mut changes = Vec::new();
    let mut current = base;
    let mut gap = 0;
    for (ix, entry) in entries.iter().enumerate() {
        let stamp = Stamp::from_entry(entry);
        if stamp == current {
            gap += 1;
            continue;
        }
        let is_sticky = entries.get(ix + 1).is_some_and(|next| Stamp::from_entry(next) == stamp);
        if is_sticky {
            current = stamp;
        }
        changes.push(StampChange { gap, stamp, is_sticky });
        gap = 0;
    }
    changes
}

/// The Rice parameter for gaps, from two thirds of the mean, which is near optimal. The reader can derive it too.
fn gap_width(tag_count: usize, change_count: usize) -> u32 {
    (tag_count * 2 / 3).checked_div(change_count).and_then(usize::checked_ilog2).unwrap_or(0)
}

/// Uses the shortest exact encoding: relative minutes, relative seconds, absolute minutes, relative milliseconds, or absolute.
fn put_relative(bits: &mut BitWriter<'_>, at: Timestamp, base: Timestamp) {
    let since = at.ms().checked_sub(base.ms());
    let relative = |form: usize| {
        let (unit_ms, width) = RELATIVE_FORMS[form];
        let since = since.filter(|since| since % unit_ms == 0)?;
        Some(zigzag(since / unit_ms)).filter(|units| units >> width == 0).map(|units| (form, units, width))
    };
    let relative_ms =
        || whole_units(at, ABSOLUTE_FORMS[0].0, ABSOLUTE_FORMS[0].1).is_none().then(|| relative(2)).flatten();
    match relative(0).or_else(|| relative(1)).or_else(relative_ms) {
        Some((form, units, width)) => bits.put(units << 2 | form as u64, width + 2),
        None => {
            bits.put(ABSOLUTE, 2);
            put_absolute(bits, at);
        }
    }
}

fn take_relative(bits: &mut BitReader<'_>, base: Timestamp) -> Result<Timestamp, Unreadable> {
    let form = bits.take(2);
    if form == ABSOLUTE {
        return Ok(take_absolute(bits));
    }
    let (unit_ms, width) = RELATIVE_FORMS[form as usize];
    let since = unzigzag(bits.take(width)) * unit_ms;
    let ms = base.ms().checked_add(since).ok_or_else(|| unreadable("a timestamp is out of range"))?;
    Ok(Timestamp::from_ms(ms))
}

/// Uses the coarsest unit that represents the time exactly.
fn put_absolute(bits: &mut BitWriter<'_>, at: Timestamp) {
    let form = ABSOLUTE_FORMS.iter().enumerate().find_map(|(form, (unit_ms, width))| {
        whole_units(at, *unit_ms, *width).map(|units| (form, units, *width))
    });
    match form {
        Some((form, units, width)) => bits.put(units << 2 | form as u64, width + 2),
        None => {
            bits.put(RAW, 2);
            bits.put_u64(at.ms() as u64);
        }
    }
}

fn take_absolute(bits: &mut BitReader<'_>) -> Timestamp {
    let form = bits.take(2);
    Timestamp::from_ms(match ABSOLUTE_FORMS.get(form as usize) {
        Some((unit_ms, width)) => EPOCH_MS + bits.take(*width) as i64 * unit_ms,
        None => bits.take_u64() as i64,
    })
}

/// The time since 2020 in units of `unit_ms`, if that is exact and fits.
pub(super) fn whole_units(at: Timestamp, unit_ms: i64, width: u32) -> Option<u64> {
    let since = at.ms().checked_sub(EPOCH_MS).filter(|since| since % unit_ms == 0)?;
    u64::try_from(since / unit_ms).ok().filter(|units| units >> width == 0)
}

fn put_source(bits: &mut BitWriter<'_>, source: SourceNumber) {
    match source.0 {
        source @ 0..15 => bits.put(u64::from(source), 4),
        source => bits.put(u64::from(source) << 4 | 15, 36),
    }
}

fn take_source(bits: &mut BitReader<'_>) -> SourceNumber {
    let source = match bits.take(4) {
        15 => bits.take(32),
        source => source,
    };
    SourceNumber(source as u32)
}
