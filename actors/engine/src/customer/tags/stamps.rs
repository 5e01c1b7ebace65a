//! The encoding of timestamps and sources in a block.
//!
//! An import gives many tags the same stamp, so a block stores one base stamp and then the exceptions: their count, and for each
//! the gap in tags and the time delta. A flag extends an exception to the following tags. Tags with the base stamp cost nothing.

use super::TagEntry;
use super::bits::{BitReader, BitWriter};
use super::form::wrong;
use super::sources::SourceNumber;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{unzigzag, zigzag};

/// 2020-01-01: times after it, to the year 2053, take few bits.
pub(super) const EPOCH_MS: i64 = 1_577_836_800_000;

/// Bits of the count of tags that differ: at least one tag of the 64 a block can have does not.
const COUNT_WIDTH: u32 = 6;

/// Forms of a time, two bits: a distance from the block's time in a unit, and how many bits it has (45 days either way), or
/// [`ABSOLUTE`].
const NEAR: [(i64, u32); 3] = [(60_000, 17), (1_000, 23), (1, 33)];
const ABSOLUTE: u64 = 3;
/// Forms of a time that is far from the block's, two bits: since 2020 in a unit, or [`WORD`].
const FAR: [(i64, u32); 3] = [(60_000, 24), (1_000, 31), (1, 40)];
/// Any other: 64 bits.
const WORD: u64 = 3;

/// A tag's timestamp and source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    pub as_of: Timestamp,
    pub source: SourceNumber,
}

impl Stamp {
    fn of(entry: &TagEntry) -> Self {
        Stamp { as_of: entry.as_of, source: entry.source }
    }
}

/// The stamp that a block begins with: the first that two neighbours share, or the first there is.
pub(super) fn base(entries: &[TagEntry]) -> Stamp {
    let shared = entries.windows(2).find(|pair| Stamp::of(&pair[0]) == Stamp::of(&pair[1]));
    Stamp::of(shared.map_or(&entries[0], |pair| &pair[0]))
}

/// Writes the stamp that a block begins with.
pub(super) fn put_base(bits: &mut BitWriter<'_>, base: Stamp) {
    put_far(bits, base.as_of);
    put_source(bits, base.source);
}

/// Reads what [`put_base`] wrote.
pub(super) fn take_base(bits: &mut BitReader<'_>) -> Stamp {
    let as_of = take_far(bits);
    Stamp { as_of, source: take_source(bits) }
}

/// A tag whose stamp differs from the current one.
struct StampChange {
    /// Tags between it and the one before that changes.
    gap: u32,
    stamp: Stamp,
    /// Whether the tags that follow have it too.
    stays: bool,
}

/// Writes which tags have another stamp than the block.
pub(super) fn put_changes(bits: &mut BitWriter<'_>, entries: &[TagEntry], base: Stamp) {
    let changes = changes(entries, base);
    bits.put(changes.len() as u64, COUNT_WIDTH);
    let low_width = gap_width(entries.len(), changes.len());
    for change in changes {
        bits.put_rice(change.gap, low_width);
        bits.put(u64::from(change.stays), 1);
        put_near(bits, change.stamp.as_of, base.as_of);
        put_source(bits, change.stamp.source);
    }
}

/// Reads what [`put_changes`] wrote, into entries that all have the stamp that the block begins with.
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
        let stays = bits.take(1) == 1;
        let as_of = take_near(bits, base.as_of)?;
        let source = take_source(bits);
        rest = rest.get_mut(gap..).unwrap_or_default();
        let (entry, after) = rest.split_first_mut().ok_or_else(|| wrong("a stamp belongs to no tag"))?;
        (entry.as_of, entry.source) = (as_of, source);
        if stays {
            after.iter_mut().for_each(|later| (later.as_of, later.source) = (as_of, source));
        }
        rest = after;
    }
    Ok(())
}

fn changes(entries: &[TagEntry], base: Stamp) -> Vec<StampChange> {
    let mut changes = Vec::new();
    let (mut held, mut gap) = (base, 0);
    for (ix, entry) in entries.iter().enumerate() {
        let stamp = Stamp::of(entry);
        if stamp == held {
            gap += 1;
            continue;
        }
        let stays = entries.get(ix + 1).is_some_and(|next| Stamp::of(next) == stamp);
        if stays {
            held = stamp;
        }
        changes.push(StampChange { gap, stamp, stays });
        gap = 0;
    }
    changes
}

/// The Rice parameter for gaps, from two thirds of the mean, which is near optimal. The reader can derive it too.
fn gap_width(tag_count: usize, change_count: usize) -> u32 {
    (tag_count * 2 / 3).checked_div(change_count).and_then(usize::checked_ilog2).unwrap_or(0)
}

/// The form that takes the fewest bits: near in minutes, near in seconds, far in minutes, near to the millisecond, far.
fn put_near(bits: &mut BitWriter<'_>, at: Timestamp, base: Timestamp) {
    let since = at.ms().checked_sub(base.ms());
    let near = |form: usize| {
        let (unit_ms, width) = NEAR[form];
        let since = since.filter(|since| since % unit_ms == 0)?;
        Some(zigzag(since / unit_ms)).filter(|units| units >> width == 0).map(|units| (form, units, width))
    };
    let in_minutes = || whole_units(at, FAR[0].0, FAR[0].1).is_none().then(|| near(2)).flatten();
    match near(0).or_else(|| near(1)).or_else(in_minutes) {
        Some((form, units, width)) => bits.put(units << 2 | form as u64, width + 2),
        None => {
            bits.put(ABSOLUTE, 2);
            put_far(bits, at);
        }
    }
}

fn take_near(bits: &mut BitReader<'_>, base: Timestamp) -> Result<Timestamp, Unreadable> {
    let form = bits.take(2);
    if form == ABSOLUTE {
        return Ok(take_far(bits));
    }
    let (unit_ms, width) = NEAR[form as usize];
    let since = unzigzag(bits.take(width)) * unit_ms;
    let ms = base.ms().checked_add(since).ok_or_else(|| wrong("a time is beyond all times"))?;
    Ok(Timestamp::from_ms(ms))
}

/// In the widest unit that holds it exactly.
fn put_far(bits: &mut BitWriter<'_>, at: Timestamp) {
    let form = FAR.iter().enumerate().find_map(|(form, (unit_ms, width))| {
        whole_units(at, *unit_ms, *width).map(|units| (form, units, *width))
    });
    match form {
        Some((form, units, width)) => bits.put(units << 2 | form as u64, width + 2),
        None => {
            bits.put(WORD, 2);
            bits.put_word(at.ms() as u64);
        }
    }
}

fn take_far(bits: &mut BitReader<'_>) -> Timestamp {
    let form = bits.take(2);
    Timestamp::from_ms(match FAR.get(form as usize) {
        Some((unit_ms, width)) => EPOCH_MS + bits.take(*width) as i64 * unit_ms,
        None => bits.take_word() as i64,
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
