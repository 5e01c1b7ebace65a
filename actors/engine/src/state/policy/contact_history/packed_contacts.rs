//! Older contacts, dictionary-encoded in records of 44 bytes.
//!
//! Contacts of one offer and channel differ only in ids, times and receipts. A record holds these and the index of its kind.
//! Format: kind count, length-prefixed kinds, record count, records (oldest first). For the format of later versions, see [`deltas`].

mod deltas;

use super::{Contact, ContactProgress, ReceivedReceipts};
use crate::state::encoding::packed::SectionReader;
use crate::state::encoding::records::LazyList;
use crate::state::section::{Section, SectionBytes};
use deltas::RecordList;
use playbook::Timestamp;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use std::ops::Range;
use std::sync::OnceLock;

/// Byte ranges of a record's fields. Numbers are little-endian.
const KIND: Range<usize> = 0..2;
const RECEIPTS: Range<usize> = 2..4;
/// Milliseconds since 1970.
const RESERVED_AT: Range<usize> = 4..10;
/// Milliseconds from reservation to expiry.
const LIFETIME_MS: Range<usize> = 10..14;
/// Milliseconds from reservation to sending, or [`NOT_SENT`].
const SENT_AFTER_MS: Range<usize> = 14..20;
/// The hex digits of the contact id and the decision id.
const DIGITS: Range<usize> = 20..RECORD_BYTES;
const RECORD_BYTES: usize = 44;
type Record = [u8; RECORD_BYTES];

const NOT_SENT: u64 = (1 << 48) - 1;

/// Packed contacts, oldest first.
#[derive(Default)]
pub(super) struct PackedContacts {
    kinds: LazyList<ContactKind>,
    /// Decoded only when a turn looks beyond the unpacked contacts.
    records: Section<RecordList>,
    /// Cache of all contacts, unpacked.
    unpacked: OnceLock<Vec<Contact>>,
}

/// The fields shared by a group of packed contacts.
#[derive(Clone, PartialEq)]
struct ContactKind {
    /// A template: id digits zeroed, reserved at the Unix epoch, no receipts.
    template: Contact,
    id_bytes: usize,
    decision_id_bytes: usize,
}

/// A view of a contact, packed or not.
#[derive(Clone, Copy, Debug)]
pub struct ContactEntry<'a> {
    /// The subject. Its ids, times and receipts must not be used.
    pub subject: &'a Contact,
    pub progress: ContactProgress,
    id_digits: &'a [u8],
    decision_id_digits: &'a [u8],
}

impl<'a> ContactEntry<'a> {
    /// The view of an unpacked contact.
    pub fn from_contact(contact: &'a Contact) -> Self {
        let progress = contact.progress();
        ContactEntry { subject: contact, progress, id_digits: &[], decision_id_digits: &[] }
    }

    pub fn has_id(&self, id: &str) -> bool {
        matches_template(&self.subject.id, self.id_digits, id)
    }

    pub fn has_decision_id(&self, decision_id: &str) -> bool {
        matches_template(&self.subject.decision_id, self.decision_id_digits, decision_id)
    }

    /// Whether this contact was reserved before `other`. Ties are broken by id.
    pub fn is_before(&self, other: &Contact) -> bool {
        let by_time = self.progress.reserved_at.cmp(&other.reserved_at);
        by_time.then_with(|| fill_template(&self.subject.id, self.id_digits).cmp(&other.id)).is_lt()
    }

    pub(crate) fn to_contact(self) -> Contact {
        let ContactProgress { reserved_at, expires_at, sent_at, receipts } = self.progress;
        Contact {
            id: fill_template(&self.subject.id, self.id_digits),
            decision_id: fill_template(&self.subject.decision_id, self.decision_id_digits),
            reserved_at,
            expires_at,
            sent_at,
            receipts,
            ..self.subject.clone()
        }
    }
}

impl PackedContacts {
    pub fn len(&self) -> usize {
        Section::stored(&self.records).map_or_else(|| self.records.len(), RecordList::stored_len)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// When the newest packed contact was reserved.
    pub fn last_reserved_at(&self) -> Option<Timestamp> {
        self.records.last().map(reserved_at)
    }

    pub fn entries(&self) -> impl Iterator<Item = ContactEntry<'_>> {
        self.records.iter().map(|record| entry(&self.kinds, record))
    }

    pub fn find(&self, id: &str) -> Option<ContactEntry<'_>> {
        self.may_have_id(id).then(|| self.entries().find(|contact| contact.has_id(id)))?
    }

    /// The entries whose kind matches.
    pub fn filter_by_subject<'a>(
        &'a self,
        predicate: &dyn Fn(&Contact) -> bool,
    ) -> impl Iterator<Item = ContactEntry<'a>> + use<'a> {
        let kind_matches: Vec<bool> = self.kinds.iter().map(|kind| predicate(&kind.template)).collect();
        let records = if kind_matches.contains(&true) { &self.records[..] } else { &[] };
        let records = records.iter().filter(move |record| kind_matches[kind(record)]);
        records.map(|record| entry(&self.kinds, record))
    }

    pub fn unpacked(&self) -> &[Contact] {
        self.unpacked.get_or_init(|| self.entries().map(ContactEntry::to_contact).collect())
    }

    /// Inserts a contact in time order. Returns `false` if it can't be packed.
    pub fn add(&mut self, contact: &Contact) -> bool {
        let Some(record) = self.encode_record(contact) else { return false };
        let later = self.records.iter().rev().take_while(|other| reserved_at(other) > contact.reserved_at);
        let ix = self.records.len() - later.count();
        self.records.insert(ix, record);
        self.unpacked = OnceLock::new();
        true
    }

    pub fn retain(&mut self, predicate: impl Fn(&ContactEntry<'_>) -> bool) {
        let before = self.len();
        self.records.retain(|record| predicate(&entry(&self.kinds, record)));
        if self.len() < before {
            self.unpacked = OnceLock::new();
            self.drop_unused_kinds();
        }
    }

    /// Reads the encoding of cluster version 1: the kinds, then the records as they are in memory. Also returns the remaining bytes.
    pub fn read(bytes: &SectionBytes, format_name: &'static str) -> Result<(Self, SectionBytes), Unreadable> {
        let mut input = SectionReader::new(bytes, format_name);
        let mut older = PackedContacts::default();
        for _ in 0..input.count(1)? {
            let length = input.count(1)?;
            let template = msgpack::from_slice(input.take(length)?);
            older
                .kinds
                .push(ContactKind::new(template.map_err(|error| Unreadable::new(format_name, error))?));
        }
        let records = input.count(RECORD_BYTES)?;
        older.records = RecordList(input.take(records * RECORD_BYTES)?.as_chunks().0.to_vec()).into();
        if older.records.iter().all(|record| kind(record) < older.kinds.len()) {
            Ok((older, input.rest()))
        } else {
            Err(input.error("a contact's kind index is out of range"))
        }
    }

    /// Encodes a contact as a record. Returns `None` if it predates 1970 or there are too many kinds.
    fn encode_record(&mut self, contact: &Contact) -> Option<Record> {
        let mut record = [0; RECORD_BYTES];
        let reserved_at = contact.reserved_at;
        write_uint(&mut record[RESERVED_AT], reserved_at.ms())?;
        write_uint(&mut record[LIFETIME_MS], contact.expires_at.since_ms(reserved_at))?;
        write_uint(
            &mut record[SENT_AFTER_MS],
            match contact.sent_at {
                Some(sent_at) => sent_at.since_ms(reserved_at),
                None => NOT_SENT as i64,
            },
        )?;
        write_uint(&mut record[RECEIPTS], i64::from(contact.receipts.0))?;
        let (id, decision_id) = packable_digits(contact);
        let (id_field, rest) = record[DIGITS].split_at_mut(id.len() / 2);
        hex::decode_to_slice(id, id_field).ok()?;
        hex::decode_to_slice(decision_id, &mut rest[..decision_id.len() / 2]).ok()?;
        let template = Contact {
            id: with_zeros(&contact.id, id),
            decision_id: with_zeros(&contact.decision_id, decision_id),
            reserved_at: Timestamp::from_ms(0),
            expires_at: Timestamp::from_ms(0),
            sent_at: None,
            receipts: ReceivedReceipts::default(),
            ..contact.clone()
        };
        let kind_ix =
            self.kinds.with_id(&contact.offer).find(|(_, kind)| kind.template == template).map(|(ix, _)| ix);
        write_uint(&mut record[KIND], kind_ix.unwrap_or(self.kinds.len()) as i64)?;
        if kind_ix.is_none() {
            self.kinds.push(ContactKind::new(template));
        }
        Some(record)
    }

    fn drop_unused_kinds(&mut self) {
        let mut is_used = vec![false; self.kinds.len()];
        self.records.iter().for_each(|record| is_used[kind(record)] = true);
        if !is_used.contains(&false) {
            return;
        }

        let mut used = 0;
        let next_index = |is_used: &bool| {
            used += usize::from(*is_used);
            used.saturating_sub(1)
        };
        let new_indexes: Vec<usize> = is_used.iter().map(next_index).collect();
        for record in self.records.iter_mut() {
            let ix = new_indexes[kind(record)];
            write_uint(&mut record[KIND], ix as i64).expect("no more kinds than before");
        }
        let mut is_used = is_used.into_iter();
        self.kinds.retain(|_| is_used.next() == Some(true));
    }
}

/// Does not copy the cache.
impl Clone for PackedContacts {
    fn clone(&self) -> Self {
        let kinds = self.kinds.clone();
        let records = self.records.clone();
        PackedContacts { kinds, records, unpacked: OnceLock::new() }
    }
}

impl ContactKind {
    fn new(template: Contact) -> Self {
        let (id, decision_id) = packable_digits(&template);
        let id_bytes = id.len() / 2;
        let decision_id_bytes = decision_id.len() / 2;
        ContactKind { template, id_bytes, decision_id_bytes }
    }
}

fn entry<'a>(kinds: &'a LazyList<ContactKind>, record: &'a Record) -> ContactEntry<'a> {
    let kind = &kinds[kind(record)];
    let (id_digits, rest) = record[DIGITS].split_at(kind.id_bytes);
    let reserved_at = reserved_at(record);
    let after = |ms: u64| reserved_at.plus_ms(ms as i64);
    let sent_after_ms = Some(read_uint(&record[SENT_AFTER_MS])).filter(|ms| *ms != NOT_SENT);
    ContactEntry {
        subject: &kind.template,
        progress: ContactProgress {
            reserved_at,
            expires_at: after(read_uint(&record[LIFETIME_MS])),
            sent_at: sent_after_ms.map(after),
            receipts: ReceivedReceipts(read_uint(&record[RECEIPTS]) as u16),
        },
        id_digits,
        decision_id_digits: &rest[..kind.decision_id_bytes],
    }
}

fn kind(record: &Record) -> usize {
    read_uint(&record[KIND]) as usize
}

fn reserved_at(record: &Record) -> Timestamp {
    Timestamp::from_ms(read_uint(&record[RESERVED_AT]) as i64)
}

fn read_uint(bytes: &[u8]) -> u64 {
    let mut buffer = [0; 8];
    buffer[..bytes.len()].copy_from_slice(bytes);
    u64::from_le_bytes(buffer)
}

/// Returns `None` if the number does not fit.
fn write_uint(bytes: &mut [u8], number: i64) -> Option<()> {
    let buffer = u64::try_from(number).ok()?.to_le_bytes();
    let (low, high) = buffer.split_at(bytes.len());
    bytes.copy_from_slice(low);
    high.iter().all(|byte| *byte == 0).then_some(())
}

/// The hex digits of the contact id and the decision id, if both fit in a record. All generated ids do.
fn packable_digits(contact: &Contact) -> (&str, &str) {
    let id = digits(&contact.id);
    let decision_id = digits(&contact.decision_id);
    if id.len() + decision_id.len() <= 2 * DIGITS.len() { (id, decision_id) } else { ("", "") }
}

/// The hex digits after the dash of an id like `c-33334c27d0570509`. Empty for ids in other formats.
fn digits(id: &str) -> &str {
    let digits = id.split_once('-').map_or("", |(_, digits)| digits);
    let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    if digits.len().is_multiple_of(2) && digits.bytes().all(is_digit) { digits } else { "" }
}

fn with_zeros(id: &str, digits: &str) -> String {
    id[..id.len() - digits.len()].to_owned() + &"0".repeat(digits.len())
}

/// Replaces the zeros of a template id with these digits.
fn fill_template(template: &str, digits: &[u8]) -> String {
    let mut id = template.as_bytes().to_vec();
    hex::encode_to_slice(digits, &mut id[template.len() - 2 * digits.len()..]).expect("two digits per byte");
    String::from_utf8(id).expect("ASCII digits replaced ASCII zeros")
}

/// Whether the filled-in template equals `id`. Most ids differ in the first digits.
fn matches_template(template: &str, digits: &[u8], id: &str) -> bool {
    let (before, after) = template.as_bytes().split_at(template.len() - 2 * digits.len());
    let (pairs, _) = id.as_bytes().get(before.len()..).unwrap_or_default().as_chunks::<2>();
    id.len() == before.len() + after.len()
        && pairs.iter().zip(digits).all(|(pair, byte)| is_hex_of(pair, *byte))
        && id.as_bytes().starts_with(before)
}

fn is_hex_of(pair: &[u8], byte: u8) -> bool {
    let mut encoded = [0; 2];
    hex::encode_to_slice([byte], &mut encoded).is_ok() && pair == encoded
}
