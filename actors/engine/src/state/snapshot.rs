//! The binary encoding of a customer.
//!
//! Version 2: the version byte, a section table (a count, then each section's number and length), the sections in table order,
//! and a checksum of everything before it. Sections are decoded lazily and copied verbatim if unmodified ([`Section`]).
//!
//! To add a section, add a field `Section<YourState>` to [`Customer`] and a line with the next free number to the table below.
//! Never reuse a number. An absent section, whether empty or in older data, reads as `YourState::default()`. Fields may be
//! appended to a MessagePack section with `#[serde(default)]`. Then populate the section in `tests/rules/golden_sample.rs` and
//! regenerate the golden file; a test fails with instructions until both are done. Write either only when its
//! cluster version is active.
//!
//! The sections that grow with age are written as records (`crate::state::encoding::records`). The orders are packed
//! (`crate::state::encoding::packed_msgpack`), as all of these sections were before cluster version 3.
//!
//! External bytes become a [`Snapshot`] only if the checksum matches and every section decodes, so lazy decoding cannot fail. Bytes
//! that the process wrote itself need only their checksum. A newer version or an unknown section is rejected by name: a program that merely carried it along could act against its
//! contents.

pub(crate) mod logged;
mod version_1;

use crate::state::Customer;
use crate::state::encoding::packed_msgpack::pack_if_large;
use crate::state::journey::ChangedTags;
use crate::state::profile::alias::{ALIAS_VERSION, Alias};
use crate::state::section::{Section, SectionBytes};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::customer_id::CustomerId;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

/// The version written.
pub const VERSION: u8 = 2;

/// Declares the sections: number, field of [`Customer`].
macro_rules! sections {
    ($($number:literal => $field:ident),+ $(,)?) => {
        /// All section numbers, ascending.
        const NUMBERS: &[u8] = &[$($number),+];

        /// All section names, ordered by number.
        pub const SECTIONS: &[&str] = &[$(stringify!($field)),+];

        /// A customer backed by these ranges. Decodes nothing.
        fn with_sections(id: &CustomerId, ranges: &SectionRanges) -> Customer {
            Customer {
                id: id.clone(),
                $($field: ranges.section($number)),+,
                pending_changes: ChangedTags::default(),
                arithmetic: Arithmetic::Decimal,
                set_tags: Vec::new(),
                stage_updates: Vec::new(),
                learned_tags: None,
            }
        }

        /// Decodes every section.
        fn check_sections(customer: &Customer) -> Result<(), Unreadable> {
            $(Section::check(&customer.$field).map_err(|error| in_section(stringify!($field), &error))?;)+
            Ok(())
        }

        /// Writes all sections and returns their numbers and lengths.
        fn write_sections(customer: &Customer, out: &mut Vec<u8>) -> [(u8, usize); NUMBERS.len()] {
            [$({
                let start = out.len();
                Section::write(&customer.$field, out);
                if $number == PACKED && !Section::is_untouched(&customer.$field) {
                    pack_if_large(out, start);
                }
                ($number, out.len() - start)
            }),+]
        }
    };
}

sections! {
    1 => tags,
    2 => derivations,
    3 => consents,
    4 => contacts,
    5 => refusals,
    6 => products,
    7 => recent,
    8 => recommendations,
    9 => decision_count,
    10 => swept_on,
    11 => identity,
    12 => lifecycle,
    13 => feedback,
    16 => journeys,
    17 => plans,
    18 => overrides,
    20 => impressions,
    23 => outbox,
    24 => hours,
    25 => billing,
    26 => experiments,
    28 => addresses,
    31 => targets,
    40 => log_chain,
    45 => retirements,
    46 => purchases,
    47 => past_responses,
    48 => ownership_times,
    49 => first_places,
    50 => future_contacts,
    51 => holdings,
    // Since `ClusterVersion::V7`.
    52 => order_lines,
    // Since `ClusterVersion::V7`.
    54 => round_moves,
    // Since `ClusterVersion::V7`.
    56 => promises,
    // Since `ClusterVersion::V7`.
    60 => frozen_rows,
}

/// The only MessagePack section that grows with a customer's age: the orders.
const PACKED: u8 = 25;

const FORMAT_NAME: &str = "customer snapshot";
const CHECKSUM_BYTES: usize = 8;
/// Version and count, and for each section its number and at most four bytes of its length.
const HEAD_BYTES_MAX: usize = 2 + NUMBERS.len() * 5;

thread_local! {
    /// Reusable encoding buffer.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// An encoding of a customer that was validated, or written by this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot(Arc<[u8]>);

impl Snapshot {
    /// The empty snapshot of a customer who has never been stored.
    pub fn empty() -> Self {
        Snapshot(Arc::new([]))
    }

    /// Validates untrusted bytes. Empty input is a new customer.
    ///
    /// # Errors
    /// [`Unreadable`] if the bytes are corrupt or from a newer version.
    pub fn check(bytes: Arc<[u8]>) -> Result<Self, Unreadable> {
        if !bytes.is_empty() {
            let placeholder_id = CustomerId::new("-").expect("an id");
            decode(&placeholder_id, &bytes)?;
        }
        Ok(Snapshot(bytes))
    }

    /// Like [`check`](Self::check), but also accepts an alias record.
    pub fn check_entry(bytes: Arc<[u8]>) -> Result<Self, Unreadable> {
        match bytes.first() {
            Some(&ALIAS_VERSION) => Alias::decode(&bytes).map(|_| Snapshot(bytes)),
            _ => Snapshot::check(bytes),
        }
    }

    /// Like [`check_entry`](Self::check_entry), for bytes that this process wrote: decodes no section of the current version. Reading one
    /// panics if it was already invalid when it was written.
    pub fn check_own_entry(bytes: Arc<[u8]>) -> Result<Self, Unreadable> {
        if bytes.first() != Some(&VERSION) {
            return Snapshot::check_entry(bytes);
        }

        check_checksum(&bytes)?;
        read_section_table(&bytes)?;
        Ok(Snapshot(bytes))
    }

    /// Wraps an encoded alias record.
    pub(crate) fn from_alias(bytes: Vec<u8>) -> Self {
        Snapshot(bytes.into())
    }

    /// Skips validation, for tests that only count bytes. [`open`](Self::open) panics if they are invalid.
    #[doc(hidden)]
    pub fn unchecked(bytes: Vec<u8>) -> Self {
        Snapshot(bytes.into())
    }

    /// Opens the customer. Sections are decoded lazily.
    pub fn open(&self, id: &CustomerId) -> Customer {
        match self.0.first() {
            None => Customer::new(id),
            Some(&VERSION) => {
                let ranges = SectionRanges::read(&self.0).expect("snapshots are validated on construction");
                with_sections(id, &ranges)
            }
            Some(_) => decode(id, &self.0).expect("snapshots are validated on construction"),
        }
    }

    /// The bytes, to be stored.
    pub fn bytes(&self) -> &Arc<[u8]> {
        &self.0
    }

    /// The names of the non-empty sections.
    pub fn sections(&self) -> Vec<&'static str> {
        match self.0.first() {
            Some(&VERSION) => {
                let ranges =
                    SectionRanges::read(&self.0).expect("snapshots are validated on construction").ranges;
                SECTIONS
                    .iter()
                    .zip(&ranges)
                    .filter(|(_, range)| !range.is_empty())
                    .map(|(name, _)| *name)
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the customer was never seen.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Customer {
    /// A customer without any state.
    pub fn new(id: &CustomerId) -> Self {
        with_sections(id, &SectionRanges::default())
    }

    /// Encodes the customer.
    pub fn encode(&self) -> Vec<u8> {
        assemble(|bytes| write_sections(self, bytes), <[u8]>::to_vec)
    }

    /// Like [`Customer::encode`], as a shareable snapshot.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot(assemble(|bytes| write_sections(self, bytes), |bytes| bytes.into()))
    }

    /// Decodes and validates all sections of a snapshot of any supported version.
    ///
    /// # Errors
    /// [`Unreadable`] if the bytes are corrupt or from a newer version.
    pub fn decode(id: &CustomerId, bytes: &[u8]) -> Result<Customer, Unreadable> {
        decode(id, &bytes.into())
    }

    /// Like [`Customer::decode`], for a scan: verifies the checksum, and decodes a section only when it is read. Reading one panics if it
    /// was already invalid when it was written.
    ///
    /// # Errors
    /// [`Unreadable`] if the bytes are corrupt or from a newer version.
    pub fn decode_lazily(id: &CustomerId, bytes: &Arc<[u8]>) -> Result<Customer, Unreadable> {
        if bytes.first() == Some(&VERSION) { open_verified(id, bytes) } else { decode(id, bytes) }
    }
}

fn decode(id: &CustomerId, bytes: &Arc<[u8]>) -> Result<Customer, Unreadable> {
    match bytes.first() {
        None => Err(Unreadable::new(FORMAT_NAME, "it is empty")),
        Some(1) => version_1::decode(id, &bytes[1..]),
        Some(&VERSION) => {
            let customer = open_verified(id, bytes)?;
            check_sections(&customer)?;
            Ok(customer)
        }
        Some(version) => Err(Unreadable::new(
            FORMAT_NAME,
            format!("version {version} is newer than {VERSION}; upgrade this node"),
        )),
    }
}

/// Verifies the checksum and the table of a snapshot of the current version. Decodes nothing.
fn open_verified(id: &CustomerId, bytes: &Arc<[u8]>) -> Result<Customer, Unreadable> {
    check_checksum(bytes)?;
    Ok(with_sections(id, &SectionRanges::read(bytes)?))
}

fn in_section(section: &str, error: &Unreadable) -> Unreadable {
    Unreadable::new(FORMAT_NAME, format!("section {section}: {}", error.detail))
}

/// Assembles version, table, bodies and checksum. `write` appends the bodies and returns their table; `copy_out` copies the result.
/// Every modifying turn runs this, so it uses one buffer and one copy.
fn assemble<T>(
    write: impl FnOnce(&mut Vec<u8>) -> [(u8, usize); NUMBERS.len()],
    copy_out: impl FnOnce(&[u8]) -> T,
) -> T {
    let mut bytes = SCRATCH.take();
    bytes.clear();
    bytes.resize(HEAD_BYTES_MAX, 0);
    let table = write(&mut bytes);
    let start = put_head(&table, &mut bytes);
    let sum = checksum(&bytes[start..]);
    bytes.extend(sum);
    let result = copy_out(&bytes[start..]);
    SCRATCH.set(bytes);
    result
}

/// Writes version and table into the space reserved before the bodies. Returns the snapshot's start offset.
fn put_head(table: &[(u8, usize)], bytes: &mut [u8]) -> usize {
    let mut head = Vec::with_capacity(HEAD_BYTES_MAX);
    let non_empty = table.iter().filter(|(_, length)| *length > 0);
    head.extend([VERSION, non_empty.clone().count() as u8]);
    for (number, length) in non_empty {
        head.push(*number);
        put_unsigned(&mut head, *length as u64);
    }
    let start = HEAD_BYTES_MAX - head.len();
    bytes[start..HEAD_BYTES_MAX].copy_from_slice(&head);
    start
}

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    xxhash_rust::xxh3::xxh3_64(bytes).to_le_bytes()
}

fn check_checksum(bytes: &[u8]) -> Result<(), Unreadable> {
    match bytes.split_last_chunk::<CHECKSUM_BYTES>() {
        Some((payload, sum)) if checksum(payload) == *sum => Ok(()),
        _ => Err(Unreadable::new(FORMAT_NAME, "it is damaged: its checksum is wrong")),
    }
}

/// The byte range of each section.
struct SectionRanges {
    snapshot: Option<Arc<[u8]>>,
    ranges: [Range<usize>; NUMBERS.len()],
}

impl Default for SectionRanges {
    fn default() -> Self {
        SectionRanges { snapshot: None, ranges: [const { 0..0 }; NUMBERS.len()] }
    }
}

impl SectionRanges {
    fn read(snapshot: &Arc<[u8]>) -> Result<Self, Unreadable> {
        Ok(SectionRanges { ranges: read_section_table(snapshot)?, snapshot: Some(Arc::clone(snapshot)) })
    }

    fn section<T: super::section::SectionFormat>(&self, number: u8) -> Section<T> {
        let range = NUMBERS.binary_search(&number).map(|ix| self.ranges[ix].clone());
        match (&self.snapshot, range) {
            (Some(snapshot), Ok(range)) if !range.is_empty() => {
                Section::from_stored(SectionBytes::new(snapshot, range))
            }
            _ => Section::default(),
        }
    }
}

/// Reads the table. Sections follow each other without a gap and end at the checksum.
fn read_section_table(snapshot: &[u8]) -> Result<[Range<usize>; NUMBERS.len()], Unreadable> {
    let end = snapshot.len().checked_sub(CHECKSUM_BYTES).ok_or_else(truncated)?;
    let mut input = &snapshot[..end];
    let [_version, count] = take(&mut input)?;
    let mut table = [(0, 0); NUMBERS.len()];
    if usize::from(count) > table.len() {
        return Err(Unreadable::new(FORMAT_NAME, "it has sections of a newer version; upgrade this node"));
    }
    let table = &mut table[..usize::from(count)];
    for slot in table.iter_mut() {
        let [number] = take(&mut input)?;
        *slot = (number, take_length(&mut input)?);
    }
    if !table.is_sorted_by_key(|(number, _)| *number) {
        return Err(Unreadable::new(FORMAT_NAME, "its sections are not in order"));
    }
    let mut ranges = [const { 0..0 }; NUMBERS.len()];
    let mut start = end - input.len();
    for (number, length) in table {
        let Ok(ix) = NUMBERS.binary_search(number) else {
            return Err(newer_section(*number));
        };
        let stop = start.checked_add(*length).filter(|stop| *stop <= end).ok_or_else(truncated)?;
        if !ranges[ix].is_empty() || *length == 0 {
            return Err(Unreadable::new(FORMAT_NAME, format!("section {number} is there twice or empty")));
        }
        ranges[ix] = start..stop;
        start = stop;
    }
    if start != end {
        return Err(Unreadable::new(FORMAT_NAME, "bytes are left over"));
    }
    Ok(ranges)
}

fn take<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], Unreadable> {
    let (taken, rest) = input.split_first_chunk::<N>().ok_or_else(truncated)?;
    *input = rest;
    Ok(*taken)
}

/// Reads a varint of at most four bytes, far more than the largest customer needs.
fn take_length(input: &mut &[u8]) -> Result<usize, Unreadable> {
    let mut length = 0;
    for shift in [0, 7, 14, 21] {
        let [byte] = take(input)?;
        length |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(length);
        }
    }
    Err(Unreadable::new(FORMAT_NAME, "a length varint is too long"))
}

fn newer_section(number: u8) -> Unreadable {
    Unreadable::new(FORMAT_NAME, format!("section {number} is of a newer version; upgrade this node"))
}

fn truncated() -> Unreadable {
    Unreadable::new(FORMAT_NAME, "it is cut off")
}
