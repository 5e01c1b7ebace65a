//! The binary encoding of a customer.
//!
//! Version 2: the version byte, a section table (a count, then each section's number and length), the sections in table order,
//! and a checksum of everything before it. Sections are decoded lazily and copied verbatim if unmodified ([`Section`]).
//!
//! To add a section, add a field `Section<YourState>` to [`Customer`] and a line with the next free number to the table below.
//! Never reuse a number. An absent section, whether empty or in older data, reads as `YourState::default()`. Fields may be
//! appended to a MessagePack section with `#[serde(default)]`. Then populate the section in `tests/rules/golden_sample.rs` and
//! regenerate the golden file; a test fails with instructions until both are done. Write either only when its
//! [`ClusterVersion`] is active.
//!
//! External bytes become a [`Snapshot`] only if the checksum matches and every section decodes, so lazy decoding cannot fail. A
//! newer version or an unknown section is rejected by name: a program that merely carried it along could act against its
//! contents.

pub(crate) mod logged;
mod version_1;

use crate::customer::Customer;
use crate::customer::alias::{ALIAS_VERSION, Alias};
use crate::customer::journey::ChangedTags;
use crate::customer::section::{Section, SectionBytes};
use playbook::base::customer_id::CustomerId;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;
use playbook::base::version::ClusterVersion;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

/// The version written.
pub const VERSION: u8 = 2;

/// Declares the sections: number, field of [`Customer`].
macro_rules! sections {
    ($($number:literal => $field:ident),+ $(,)?) => {
        /// The numbers of the sections there are, ascending.
        const NUMBERS: &[u8] = &[$($number),+];

        /// The names of the sections there are, in the order of their numbers.
        pub const SECTIONS: &[&str] = &[$(stringify!($field)),+];

        /// A customer backed by these ranges. Decodes nothing.
        fn with_sections(id: &CustomerId, places: &SectionPlaces) -> Customer {
            Customer { id: id.clone(), $($field: places.section($number)),+, pending_changes: ChangedTags::default() }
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
    // Since `ClusterVersion::TEST`.
    255 => test_release,
}

const WHAT: &str = "customer snapshot";
const CHECKSUM_BYTES: usize = 8;
/// Version and count, and for each section its number and at most four bytes of its length.
const HEAD_BYTES_MAX: usize = 2 + NUMBERS.len() * 5;

thread_local! {
    /// Reusable encoding buffer.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// A validated encoding of a customer: every section can be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot(Arc<[u8]>);

impl Snapshot {
    /// A customer never seen: no bytes.
    pub fn none() -> Self {
        Snapshot(Arc::new([]))
    }

    /// Checks bytes from outside; no bytes are a customer never seen.
    ///
    /// # Errors
    /// [`Unreadable`] when they are damaged or of a newer version.
    pub fn check(bytes: Arc<[u8]>) -> Result<Self, Unreadable> {
        if !bytes.is_empty() {
            let nobody = CustomerId::new("-").expect("an id");
            decode(&nobody, &bytes)?;
        }
        Ok(Snapshot(bytes))
    }

    /// As [`check`](Self::check), for what is kept under any id: a customer, or an alias of one.
    pub fn check_entry(bytes: Arc<[u8]>) -> Result<Self, Unreadable> {
        match bytes.first() {
            Some(&ALIAS_VERSION) => Alias::decode(&bytes).map(|_| Snapshot(bytes)),
            _ => Snapshot::check(bytes),
        }
    }

    /// The bytes of an alias.
    pub(crate) fn of_alias(bytes: Vec<u8>) -> Self {
        Snapshot(bytes.into())
    }

    /// Skips validation, for tests that only count bytes: [`open`](Self::open) panics if they are no snapshot.
    #[doc(hidden)]
    pub fn unchecked(bytes: Vec<u8>) -> Self {
        Snapshot(bytes.into())
    }

    /// The customer, none of it decoded yet.
    pub fn open(&self, id: &CustomerId) -> Customer {
        match self.0.first() {
            None => Customer::new(id),
            Some(&VERSION) => {
                let places = SectionPlaces::read(&self.0).expect("a snapshot is checked before it is one");
                with_sections(id, &places)
            }
            Some(_) => decode(id, &self.0).expect("a snapshot is checked before it is one"),
        }
    }

    /// The bytes, to be stored.
    pub fn bytes(&self) -> &Arc<[u8]> {
        &self.0
    }

    /// The names of the sections that hold something.
    pub fn sections(&self) -> Vec<&'static str> {
        match self.0.first() {
            Some(&VERSION) => {
                let places =
                    SectionPlaces::read(&self.0).expect("a snapshot is checked before it is one").places;
                SECTIONS
                    .iter()
                    .zip(&places)
                    .filter(|(_, place)| !place.is_empty())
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
    /// A customer never seen before.
    pub fn new(id: &CustomerId) -> Self {
        with_sections(id, &SectionPlaces::default())
    }

    /// The customer's bytes.
    pub fn encode(&self) -> Vec<u8> {
        sealed(|bytes| write_sections(self, bytes), <[u8]>::to_vec)
    }

    /// The customer as a snapshot to keep.
    pub fn snapshot(&self) -> Snapshot {
        Snapshot(sealed(|bytes| write_sections(self, bytes), |bytes| bytes.into()))
    }

    /// Reads a customer from bytes of any version, all of it.
    ///
    /// # Errors
    /// [`Unreadable`] when they are damaged or of a newer version.
    pub fn decode(id: &CustomerId, bytes: &[u8]) -> Result<Customer, Unreadable> {
        decode(id, &bytes.into())
    }
}

fn decode(id: &CustomerId, bytes: &Arc<[u8]>) -> Result<Customer, Unreadable> {
    match bytes.first() {
        None => Err(Unreadable::new(WHAT, "it is empty")),
        Some(1) => version_1::decode(id, &bytes[1..]),
        Some(&VERSION) => {
            check_checksum(bytes)?;
            let customer = with_sections(id, &SectionPlaces::read(bytes)?);
            check_sections(&customer)?;
            if *customer.test_release && !ClusterVersion::TEST.is_supported() {
                return Err(newer_section(255));
            }
            Ok(customer)
        }
        Some(version) => Err(Unreadable::new(
            WHAT,
            format!("version {version} is newer than {VERSION}; upgrade this node"),
        )),
    }
}

fn in_section(section: &str, error: &Unreadable) -> Unreadable {
    Unreadable::new(WHAT, format!("section {section}: {}", error.detail))
}

/// Assembles version, table, bodies and checksum. `write` appends the bodies and returns their table; `keep` copies the result.
/// Every modifying turn runs this, so it uses one buffer and one copy.
fn sealed<T>(
    write: impl FnOnce(&mut Vec<u8>) -> [(u8, usize); NUMBERS.len()],
    keep: impl FnOnce(&[u8]) -> T,
) -> T {
    let mut bytes = SCRATCH.take();
    bytes.clear();
    bytes.resize(HEAD_BYTES_MAX, 0);
    let table = write(&mut bytes);
    let start = put_head(&table, &mut bytes);
    let sum = checksum(&bytes[start..]);
    bytes.extend(sum);
    let kept = keep(&bytes[start..]);
    SCRATCH.set(bytes);
    kept
}

/// Writes version and table into the space reserved before the bodies. Returns the snapshot's start offset.
fn put_head(table: &[(u8, usize)], bytes: &mut [u8]) -> usize {
    let mut head = Vec::with_capacity(HEAD_BYTES_MAX);
    let there = table.iter().filter(|(_, length)| *length > 0);
    head.extend([VERSION, there.clone().count() as u8]);
    for (number, length) in there {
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
        Some((sealed, sum)) if checksum(sealed) == *sum => Ok(()),
        _ => Err(Unreadable::new(WHAT, "it is damaged: its checksum is wrong")),
    }
}

/// Where each section lies.
#[derive(Default)]
struct SectionPlaces {
    snapshot: Option<Arc<[u8]>>,
    places: [Range<usize>; NUMBERS.len()],
}

impl SectionPlaces {
    fn read(snapshot: &Arc<[u8]>) -> Result<Self, Unreadable> {
        Ok(SectionPlaces { places: places_in(snapshot)?, snapshot: Some(Arc::clone(snapshot)) })
    }

    fn section<T: super::section::SectionFormat>(&self, number: u8) -> Section<T> {
        let place = NUMBERS.binary_search(&number).map(|ix| self.places[ix].clone());
        match (&self.snapshot, place) {
            (Some(snapshot), Ok(place)) => Section::stored(SectionBytes::new(snapshot, place)),
            _ => Section::default(),
        }
    }
}

/// Reads the table. Sections follow each other without a gap and end at the checksum.
fn places_in(snapshot: &[u8]) -> Result<[Range<usize>; NUMBERS.len()], Unreadable> {
    let end = snapshot.len().checked_sub(CHECKSUM_BYTES).ok_or_else(cut_off)?;
    let mut input = &snapshot[..end];
    let [_version, count] = take(&mut input)?;
    let mut table = [(0, 0); NUMBERS.len()];
    if usize::from(count) > table.len() {
        return Err(Unreadable::new(WHAT, "it has sections of a newer version; upgrade this node"));
    }
    let table = &mut table[..usize::from(count)];
    for place in table.iter_mut() {
        let [number] = take(&mut input)?;
        *place = (number, take_length(&mut input)?);
    }
    if !table.is_sorted_by_key(|(number, _)| *number) {
        return Err(Unreadable::new(WHAT, "its sections are not in order"));
    }
    let mut places = <[Range<usize>; NUMBERS.len()]>::default();
    let mut start = end - input.len();
    for (number, length) in table {
        let Ok(ix) = NUMBERS.binary_search(number) else {
            return Err(newer_section(*number));
        };
        let stop = start.checked_add(*length).filter(|stop| *stop <= end).ok_or_else(cut_off)?;
        if !places[ix].is_empty() || *length == 0 {
            return Err(Unreadable::new(WHAT, format!("section {number} is there twice or empty")));
        }
        places[ix] = start..stop;
        start = stop;
    }
    if start != end {
        return Err(Unreadable::new(WHAT, "bytes are left over"));
    }
    Ok(places)
}

fn take<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], Unreadable> {
    let (taken, rest) = input.split_first_chunk::<N>().ok_or_else(cut_off)?;
    *input = rest;
    Ok(*taken)
}

/// At most four bytes: far beyond the largest customer.
fn take_length(input: &mut &[u8]) -> Result<usize, Unreadable> {
    let mut length = 0;
    for shift in [0, 7, 14, 21] {
        let [byte] = take(input)?;
        length |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(length);
        }
    }
    Err(Unreadable::new(WHAT, "a length does not end"))
}

fn newer_section(number: u8) -> Unreadable {
    Unreadable::new(WHAT, format!("section {number} is of a newer version; upgrade this node"))
}

fn cut_off() -> Unreadable {
    Unreadable::new(WHAT, "it is cut off")
}
