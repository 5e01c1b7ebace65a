//! Stores each packed contact as its difference from the one before. Since `ClusterVersion::V2`.
//!
//! The impressions of one decision differ only in kind and id, and the id follows from the decision's id and the rank. Each after the first
//! therefore takes two bytes.
//!
//! Format: the record count; for each record, its kind with [`HAS_DECISION_ID`], a byte of rank and changed fields, and what those call for.
//! The kinds and the unpacked contacts follow as [packed MessagePack](crate::state::encoding::packed_msgpack). Since `ClusterVersion::V3` they come
//! first instead, as [records](crate::state::encoding::records), so that they can be read alone.

use super::{
    ContactKind, DIGITS, KIND, LIFETIME_MS, PackedContacts, RECEIPTS, RECORD_BYTES, RESERVED_AT, Record,
    SENT_AFTER_MS, digits, kind, read_uint, write_uint,
};
use crate::state::encoding::compact::{Input, put_count, put_signed};
use crate::state::encoding::packed_msgpack::unpack_if_packed;
use crate::state::encoding::records::{Field, Keyed, Reader, Writer, corrupt_error};
use crate::state::policy::contact_history::Contact;
use crate::state::policy::contact_history::history::FORMAT_NAME;
use crate::state::section::{Section, SectionBytes, SectionFormat};
use playbook::Name;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use std::ops::{Deref, DerefMut, Range};
use std::sync::OnceLock;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Where a record has the digits of generated ids. Other ids are restored just as exactly.
const ID: Range<usize> = DIGITS.start..DIGITS.start + 8;
const DECISION_ID: Range<usize> = ID.end..DIGITS.end;
/// The numbers that are written only if they differ from the record before. Each has a bit above the rank.
const FIELDS: [Range<usize>; 4] = [RECEIPTS, RESERVED_AT, LIFETIME_MS, SENT_AFTER_MS];
const HAS_DECISION_ID: usize = 1;
const RANK_BITS: usize = 4;
/// Rank 0 means that the contact's id is written.
const RANK_MAX: u8 = (1 << RANK_BITS) - 1;

impl PackedContacts {
    pub fn write_records(&self, newer: &[Contact], out: &mut Vec<u8>) {
        let mut writer = Writer::new(out);
        self.kinds.write(&mut writer);
        writer.list(newer.iter());
        Section::write(&self.records, out);
    }

    /// Reads the output of [`PackedContacts::write_records`], which must be [checked](PackedContacts::check) once.
    pub fn read_records(section: &SectionBytes) -> Option<(Self, Vec<Contact>)> {
        let mut input = Reader::open(section)?;
        let kinds = Field::read(&mut input)?;
        let newer = Field::read(&mut input)?;
        let records = Section::from_stored(section.slice(section.len() - input.rest().len()..section.len()));
        Some((PackedContacts { kinds, records, unpacked: OnceLock::new() }, newer))
    }

    pub fn check(&self) -> Result<(), Unreadable> {
        Section::check(&self.records)?;
        let has_kinds = self.records.iter().all(|record| kind(record) < self.kinds.len());
        (has_kinds && self.kinds.is_valid()).then_some(()).ok_or_else(corrupt_error)
    }

    /// Rules out the id of a new message without decoding the records. Such an id reaches into [`DECISION_ID`], which is stored verbatim.
    pub fn may_have_id(&self, id: &str) -> bool {
        let mut bytes = [0; 16];
        let is_long = hex::decode_to_slice(digits(id), &mut bytes).is_ok();
        let verbatim = &bytes[ID.len()..];
        let Some(stored) = Section::stored(&self.records).filter(|_| is_long && verbatim != [0; 8]) else {
            return true;
        };
        memchr::memmem::find(stored, verbatim).is_some()
            || self.kinds.iter().any(|kind| kind.template.id == id)
    }

    /// Reads the encoding of cluster version 2: the records, then the number of kinds, and one list of the kinds and the unpacked contacts.
    pub fn read_deltas(bytes: &[u8]) -> Result<(Self, Vec<Contact>), Unreadable> {
        let mut input = Input::new(bytes, FORMAT_NAME);
        let records = RecordList::read(&mut input)?;
        let (kind_count, mut contacts): (usize, Vec<Contact>) =
            msgpack::from_slice(&unpack_if_packed(input.rest())?)
                .map_err(|error| Unreadable::new(FORMAT_NAME, error))?;
        if kind_count > contacts.len() || records.iter().any(|record| kind(record) >= kind_count) {
            return Err(input.corrupt_error());
        }
        let newer = contacts.split_off(kind_count);
        let kinds = contacts.into_iter().map(ContactKind::new).collect();
        Ok((PackedContacts { kinds, records: records.into(), unpacked: OnceLock::new() }, newer))
    }
}

impl Field for ContactKind {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        self.template.write(out);
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        Contact::read(input).map(ContactKind::new)
    }
}

impl Keyed for ContactKind {
    fn id(&self) -> &Name {
        &self.template.offer
    }
}

/// The records of the packed contacts.
#[derive(Clone, Default, PartialEq)]
pub(super) struct RecordList(pub Vec<Record>);

impl Deref for RecordList {
    type Target = Vec<Record>;

    fn deref(&self) -> &Vec<Record> {
        &self.0
    }
}

impl DerefMut for RecordList {
    fn deref_mut(&mut self) -> &mut Vec<Record> {
        &mut self.0
    }
}

impl SectionFormat for RecordList {
    fn encode_section(&self, out: &mut Vec<u8>) {
        put_count(out, self.len());
        let mut previous = &[0; RECORD_BYTES];
        let mut decision = None;
        let mut rank = 0;
        for record in &self.0 {
            let is_new_decision = record[DECISION_ID] != previous[DECISION_ID];
            put_count(out, kind(record) << 1 | usize::from(is_new_decision));
            if is_new_decision {
                out.extend_from_slice(&record[DECISION_ID]);
                decision = None;
                rank = 0;
            }
            // A message without a decision has no rank. Its own id ends halfway through that field.
            let rank_count = if record[DECISION_ID].ends_with(&[0; 8]) { 0 } else { RANK_MAX };
            let mut ranks = (rank..rank + rank_count).map(|before| before % RANK_MAX + 1);
            rank = ranks
                .find(|rank| predict_contact_id(&mut decision, record, *rank) == record[ID])
                .unwrap_or(0);
            let head = out.len();
            out.push(rank);
            if rank == 0 {
                out.extend_from_slice(&record[ID]);
            }
            for (ix, field) in FIELDS.into_iter().enumerate() {
                let difference =
                    read_uint(&record[field.clone()]) as i64 - read_uint(&previous[field]) as i64;
                if difference != 0 {
                    out[head] |= 1 << (RANK_BITS + ix);
                    put_signed(out, difference);
                }
            }
            previous = record;
        }
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        let mut input = Input::new(section, FORMAT_NAME);
        let records = RecordList::read(&mut input)?;
        if input.is_at_end() { Ok(records) } else { Err(input.corrupt_error()) }
    }
}

impl RecordList {
    /// The number of records in their encoding.
    pub fn stored_len(stored: &[u8]) -> usize {
        Input::new(stored, FORMAT_NAME).index().expect("sections are checked before they are used")
    }

    fn read(input: &mut Input<'_>) -> Result<Self, Unreadable> {
        let count = input.count()?;
        let mut records = Vec::with_capacity(count);
        let mut record = [0; RECORD_BYTES];
        let mut decision = None;
        for _ in 0..count {
            let kind = input.index()?;
            write_uint(&mut record[KIND], (kind >> 1) as i64).ok_or_else(|| input.corrupt_error())?;
            if kind & HAS_DECISION_ID != 0 {
                record[DECISION_ID].copy_from_slice(input.take(DECISION_ID.len())?);
                decision = None;
            }
            let head = input.byte()?;
            match head & RANK_MAX {
                0 => record[ID].copy_from_slice(input.take(ID.len())?),
                rank => {
                    let id = predict_contact_id(&mut decision, &record, rank);
                    record[ID].copy_from_slice(&id);
                }
            }
            for (ix, field) in FIELDS.into_iter().enumerate() {
                if head & 1 << (RANK_BITS + ix) != 0 {
                    let number = (read_uint(&record[field.clone()]) as i64).wrapping_add(input.signed()?);
                    write_uint(&mut record[field], number).ok_or_else(|| input.corrupt_error())?;
                }
            }
            records.push(record);
        }
        Ok(RecordList(records))
    }
}

/// Predicts the id that `decision::reserve` gives an item's contact. This copy is part of the stored format, and never changes.
/// `decision_id` caches the text of the record's decision id.
fn predict_contact_id(decision_id: &mut Option<[u8; 34]>, record: &Record, rank: u8) -> [u8; 8] {
    let text = decision_id.get_or_insert_with(|| {
        let mut text = [b'-'; 34];
        text[0] = b'd';
        hex::encode_to_slice(&record[DECISION_ID], &mut text[2..]).expect("two digits per byte");
        text
    });
    xxh3_64_with_seed(text, rank.into()).to_be_bytes()
}
