//! The encoding of the sections that grow with a customer's age. Since `ClusterVersion::V3`.
//!
//! Packed MessagePack is as small, but passes over every token twice and allocates every name. Here a type lists its fields with [`record`],
//! a repeated text refers to its first occurrence and shares its allocation, and a time is the difference from the one before.

mod lazy_list;
#[cfg(test)]
mod pinned_bytes;
#[cfg(test)]
mod tests;

pub(crate) use lazy_list::{Keyed, LazyList};

use crate::state::encoding::compact::{Input, put_number};
use crate::state::section::{SectionBytes, SectionFormat};
use playbook::base::customer_id::CustomerId;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{put_unsigned, take_unsigned, unzigzag, zigzag};
use playbook::{Name, Timestamp};
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use std::ops::{Deref, DerefMut};
use xxhash_rust::xxh3::xxh3_64;

/// The first byte of a section in this encoding. None of the earlier encodings of these sections starts with it.
pub(crate) const MARKER: u8 = 4;

/// A text starts with a number, whose low bits have its form.
const FORM_BITS: u32 = 2;
/// The number is the index of an earlier text.
const REFERENCE: usize = 0;
/// The number is the length of the text, which follows.
const LITERAL: usize = 1;
/// An id such as `d-0a1b`. Its letter follows, and that number of bytes for its digits.
const HEX_ID: usize = 2;
/// In an item of a [`LazyList`]: the number is 0 for the item's id, or else counts the texts of the list's table.
const SHARED: usize = 3;
/// A longer text is never referred to, which bounds the memory that corrupt input can claim.
const SHARED_BYTES_MAX: usize = 128;
const SLOTS: usize = 512;

/// A value in this encoding.
pub trait Field: Sized {
    fn write<'a>(&'a self, out: &mut Writer<'a>);

    /// Returns `None` if the input is corrupt or from a newer version.
    fn read(input: &mut Reader<'_>) -> Option<Self>;
}

/// Implements [`Field`] for a struct. An optional field takes one bit while it has its default. The order is stored, so a new field is
/// optional and comes last.
macro_rules! record {
    ($type:ident { $($field:ident),* $(,)? } optional { $($optional:ident),* $(,)? }) => {
        const _: () = {
            use $crate::state::encoding::records::{Field, Reader, Writer};

            impl Field for $type {
                fn write<'a>(&'a self, out: &mut Writer<'a>) {
                    let $type { $($field,)* $($optional,)* } = self;
                    out.flags(&[$(Writer::is_present($optional)),*]);
                    $(Field::write($field, out);)*
                    $(if Writer::is_present($optional) {
                        Field::write($optional, out);
                    })*
                }

                fn read(input: &mut Reader<'_>) -> Option<Self> {
                    let flags = &mut input.unsigned()?;
                    let record = $type { $($field: Field::read(input)?,)* $($optional: input.optional(flags)?,)* };
                    (*flags == 0).then_some(record)
                }
            }
        };
    };
}

/// Implements [`Field`] for an enum without data.
macro_rules! variants {
    ($type:ident { $($variant:ident = $number:literal),+ $(,)? }) => {
        const _: () = {
            use $crate::state::encoding::records::{Field, Reader, Writer};

            impl Field for $type {
                fn write<'a>(&'a self, out: &mut Writer<'a>) {
                    out.unsigned(match self { $($type::$variant => $number),+ });
                }

                fn read(input: &mut Reader<'_>) -> Option<Self> {
                    match input.unsigned()? {
                        $($number => Some($type::$variant),)+
                        _ => None,
                    }
                }
            }
        };
    };
}

/// Implements [`Field`] for rare or small values, as MessagePack.
macro_rules! as_msgpack {
    ($($type:ty),+) => {
        const _: () = {
            use $crate::state::encoding::records::{Field, Reader, Writer};

            $(impl Field for $type {
                fn write<'a>(&'a self, out: &mut Writer<'a>) {
                    out.msgpack(self);
                }

                fn read(input: &mut Reader<'_>) -> Option<Self> {
                    input.msgpack()
                }
            })+
        };
    };
}

pub(crate) use {as_msgpack, record, variants};

/// A section that has this encoding, and was one MessagePack value before. Since `ClusterVersion::V3`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Records<T>(pub T);

impl<T: Field + SectionFormat> SectionFormat for Records<T> {
    const HAS_RECORDS: bool = true;

    fn encode_section(&self, out: &mut Vec<u8>) {
        self.0.write(&mut Writer::new(out));
    }

    fn decode_section(section: &SectionBytes) -> Result<Self, Unreadable> {
        match Reader::open(section) {
            Some(input) => input.read_all().map(Records),
            None => T::decode_section(section).map(Records),
        }
    }
}

impl<T> Deref for Records<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Records<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Serialize> Serialize for Records<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

pub struct Writer<'a> {
    out: &'a mut Vec<u8>,
    texts: Vec<&'a str>,
    /// Indexes into `texts`, by hash. A collision only costs a reference.
    indexes: [u32; SLOTS],
    last_ms: i64,
    /// Set while an item of a [`LazyList`] is written.
    shared: Option<SharedTexts<'a>>,
}

/// The only texts that an item of a [`LazyList`] refers to, so that it can be read alone.
struct SharedTexts<'a> {
    id: &'a str,
    table: Vec<&'a str>,
}

impl<'a> SharedTexts<'a> {
    /// Adds the text if it is new.
    fn number_of(&mut self, text: &'a str) -> usize {
        if text == self.id {
            return 0;
        }
        let ix = self.table.iter().position(|known| *known == text).unwrap_or(self.table.len());
        if ix == self.table.len() {
            self.table.push(text);
        }
        ix + 1
    }
}

impl<'a> Writer<'a> {
    /// Begins a section.
    pub fn new(out: &'a mut Vec<u8>) -> Self {
        out.push(MARKER);
        Writer { out, texts: Vec::with_capacity(64), indexes: [0; SLOTS], last_ms: 0, shared: None }
    }

    #[inline]
    pub fn unsigned(&mut self, number: u64) {
        put_unsigned(self.out, number);
    }

    /// Whether an optional field is written.
    pub fn is_present<T: Default + PartialEq>(value: &T) -> bool {
        *value != T::default()
    }

    #[inline]
    pub fn flags(&mut self, flags: &[bool]) {
        self.unsigned(flags.iter().rfold(0, |bits, flag| bits << 1 | u64::from(*flag)));
    }

    pub fn list<T: Field + 'a>(&mut self, items: impl ExactSizeIterator<Item = &'a T>) {
        self.unsigned(items.len() as u64);
        items.for_each(|item| item.write(self));
    }

    pub fn msgpack(&mut self, value: &impl Serialize) {
        msgpack::write(self.out, value);
    }

    fn text(&mut self, text: &'a str) {
        if text.len() <= SHARED_BYTES_MAX {
            if let Some(number) = self.shared.as_mut().map(|shared| shared.number_of(text)) {
                return self.text_head(number, SHARED);
            }

            let slot = xxh3_64(text.as_bytes()) as usize % SLOTS;
            let index = self.indexes[slot] as usize;
            if self.texts.get(index) == Some(&text) {
                return self.text_head(index, REFERENCE);
            }
            self.indexes[slot] = self.texts.len() as u32;
            self.texts.push(text);
        }

        let is_digit = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if let [letter, b'-', digits @ ..] = text.as_bytes()
            && let (pairs, []) = digits.as_chunks::<2>()
            && digits.iter().all(is_digit)
        {
            let value = |digit: u8| if digit <= b'9' { digit - b'0' } else { digit - b'a' + 10 };
            self.text_head(pairs.len(), HEX_ID);
            self.out.push(*letter);
            self.out.extend(pairs.iter().map(|[high, low]| value(*high) << 4 | value(*low)));
        } else {
            self.text_head(text.len(), LITERAL);
            self.out.extend_from_slice(text.as_bytes());
        }
    }

    fn text_head(&mut self, number: usize, form: usize) {
        self.unsigned((number << FORM_BITS | form) as u64);
    }
}

pub struct Reader<'a> {
    rest: &'a [u8],
    texts: Vec<Name>,
    /// The buffer in which an id is spelled out.
    id: Vec<u8>,
    last_ms: i64,
    /// For an item of a [`LazyList`]: its id, and the list's table.
    shared: Option<(&'a Name, &'a [Name])>,
}

impl<'a> Reader<'a> {
    /// Returns `None` if the section has an earlier encoding.
    pub fn open(section: &'a [u8]) -> Option<Self> {
        let rest = section.strip_prefix(&[MARKER])?;
        Some(Reader { texts: Vec::with_capacity(64), ..Reader::new(rest) })
    }

    fn new(rest: &'a [u8]) -> Self {
        Reader { rest, texts: Vec::new(), id: Vec::new(), last_ms: 0, shared: None }
    }

    /// Reads a section that is one value.
    pub fn read_all<T: Field>(mut self) -> Result<T, Unreadable> {
        T::read(&mut self).filter(|_| self.rest.is_empty()).ok_or_else(corrupt_error)
    }

    /// The bytes that are not read yet.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    #[inline]
    pub fn unsigned(&mut self) -> Option<u64> {
        take_unsigned(&mut self.rest)
    }

    /// A number of bytes, or of items that take at least one byte each.
    #[inline]
    fn count(&mut self) -> Option<usize> {
        usize::read(self).filter(|count| *count <= self.rest.len())
    }

    /// Takes the lowest of a record's flags, and reads the field if it is set.
    #[inline]
    pub fn optional<T: Field + Default>(&mut self, flags: &mut u64) -> Option<T> {
        let is_present = *flags & 1 == 1;
        *flags >>= 1;
        if is_present { T::read(self) } else { Some(T::default()) }
    }

    pub fn msgpack<T: DeserializeOwned>(&mut self) -> Option<T> {
        let mut input = msgpack::Reader::new(self.rest);
        let value = input.read().ok()?;
        self.rest = input.rest();
        Some(value)
    }

    fn text(&mut self) -> Option<Name> {
        let head = usize::read(self)?;
        let number = head >> FORM_BITS;
        let bytes = match head % (1 << FORM_BITS) {
            REFERENCE => return self.texts.get(number).cloned(),
            SHARED => {
                let (id, table) = self.shared?;
                let text = number.checked_sub(1).map_or(Some(id), |ix| table.get(ix));
                return text.filter(|text| text.len() <= SHARED_BYTES_MAX).cloned();
            }
            LITERAL => self.rest.split_off(..number)?,
            HEX_ID => {
                let (letter, digits) = self.rest.split_off(..=number)?.split_first()?;
                self.id.clear();
                self.id.resize(2 + 2 * number, b'-');
                self.id[0] = *letter;
                hex::encode_to_slice(digits, &mut self.id[2..]).ok()?;
                self.id.as_slice()
            }
            _ => return None,
        };
        let text = Name::from(str::from_utf8(bytes).ok()?);
        if text.len() <= SHARED_BYTES_MAX {
            self.texts.push(Name::clone(&text));
        }
        Some(text)
    }
}

pub(crate) fn corrupt_error() -> Unreadable {
    Unreadable::new("records", "it is damaged or of a newer version")
}

/// Implements [`Field`] for integers, through the conversions to and from a varint.
macro_rules! integers {
    ($($type:ty),+ => $wide:ty, $to_varint:expr, $from_varint:expr) => {
        $(impl Field for $type {
            #[inline]
            fn write<'a>(&'a self, out: &mut Writer<'a>) {
                out.unsigned($to_varint(*self as $wide));
            }

            #[inline]
            fn read(input: &mut Reader<'_>) -> Option<Self> {
                $from_varint(input.unsigned()?).try_into().ok()
            }
        })+
    };
}

integers!(u8, u16, u32, u64, usize => u64, std::convert::identity, std::convert::identity::<u64>);
integers!(i32, i64 => i64, zigzag, unzigzag);

impl Field for bool {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        out.unsigned(u64::from(*self));
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        input.unsigned().filter(|number| *number <= 1).map(|number| number == 1)
    }
}

impl Field for f64 {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        put_number(out.out, *self, 0.0);
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        let mut numbers = Input::new(input.rest, "records");
        let number = numbers.number(0.0).ok()?;
        input.rest = numbers.rest();
        Some(number)
    }
}

impl Field for Timestamp {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        let last_ms = std::mem::replace(&mut out.last_ms, self.ms());
        out.unsigned(zigzag(self.ms().wrapping_sub(last_ms)));
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        input.last_ms = input.last_ms.wrapping_add(i64::read(input)?);
        Some(Timestamp::from_ms(input.last_ms))
    }
}

impl Field for Name {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        out.text(self);
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        input.text()
    }
}

impl Field for String {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        out.text(self);
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        input.text().map(|text| String::from(&*text))
    }
}

as_msgpack!(CustomerId);

impl<T: Field> Field for Option<T> {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        out.list(self.iter());
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        if bool::read(input)? { T::read(input).map(Some) } else { Some(None) }
    }
}

impl<T: Field> Field for Vec<T> {
    fn write<'a>(&'a self, out: &mut Writer<'a>) {
        out.list(self.iter());
    }

    fn read(input: &mut Reader<'_>) -> Option<Self> {
        let count = input.count()?;
        let mut items = Vec::with_capacity(count);
        for _ in 0..count {
            items.push(T::read(input)?);
        }
        Some(items)
    }
}
