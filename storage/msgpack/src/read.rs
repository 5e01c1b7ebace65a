//! A serde reader for what `rmp_serde` writes.
//!
//! `rmp_serde`'s own reader generates a branch for every MessagePack marker in every type it reads, which was a third of the
//! machine code of these crates. Here one non-generic function parses a token, and a type gets only the branches it can accept.
//! Extension types and 128-bit integers are not supported: we write none.
//!
//! Functions are marked `#[inline(never)]` so that they are compiled once per type, not once per field.

use serde::de::{self, DeserializeSeed, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt::Display;

/// Nesting of arrays and maps at which reading stops by default, so that damaged bytes can't overflow the stack.
const DEPTH_LIMIT: u16 = 1024;

/// The input is not valid MessagePack for the requested type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ReadError(Box<str>);

impl de::Error for ReadError {
    #[cold]
    #[inline(never)]
    fn custom<T: Display>(message: T) -> Self {
        ReadError(message.to_string().into())
    }

    #[cold]
    #[inline(never)]
    fn invalid_length(length: usize, expected: &dyn de::Expected) -> Self {
        Self::custom(format_args!("invalid length {length}, expected {expected}"))
    }

    #[cold]
    #[inline(never)]
    fn missing_field(field: &'static str) -> Self {
        Self::custom(format_args!("missing field `{field}`"))
    }

    #[cold]
    #[inline(never)]
    fn duplicate_field(field: &'static str) -> Self {
        Self::custom(format_args!("duplicate field `{field}`"))
    }
}

type Result<T> = std::result::Result<T, ReadError>;

#[cold]
#[inline(never)]
fn error(message: &str) -> ReadError {
    ReadError(message.into())
}

/// Reads consecutive values from a byte slice.
#[derive(Debug)]
pub struct Reader<'de> {
    rest: &'de [u8],
    depth_left: u16,
}

/// A scalar, or the header of an array or map.
#[derive(Clone, Copy, Debug)]
pub enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(&'de str),
    Bytes(&'de [u8]),
    Array(usize),
    Map(usize),
}

impl<'de> Reader<'de> {
    pub fn new(bytes: &'de [u8]) -> Self {
        Reader::with_depth_limit(bytes, DEPTH_LIMIT)
    }

    /// Refuses arrays and maps that are nested `limit` deep.
    pub fn with_depth_limit(bytes: &'de [u8], limit: u16) -> Self {
        Reader { rest: bytes, depth_left: limit }
    }

    /// Reads the next value.
    ///
    /// # Errors
    /// The input is truncated, corrupt or of another type. After an error, further reads are meaningless.
    #[inline(never)]
    pub fn read<T: Deserialize<'de>>(&mut self) -> Result<T> {
        T::deserialize(self)
    }

    /// Whether all bytes were read.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// The bytes that are not read yet.
    pub fn rest(&self) -> &'de [u8] {
        self.rest
    }

    /// Reads the next token.
    ///
    /// # Errors
    /// The input is truncated or corrupt.
    pub fn token(&mut self) -> Result<Token<'de>> {
        let [marker] = self.array()?;
        Ok(match marker {
            0x00..=0x7f => Token::Unsigned(marker.into()),
            0x80..=0x8f => Token::Map((marker & 0x0f).into()),
            0x90..=0x9f => Token::Array((marker & 0x0f).into()),
            0xa0..=0xbf => self.text((marker & 0x1f).into())?,
            0xc0 => Token::Nil,
            0xc2 | 0xc3 => Token::Bool(marker == 0xc3),
            0xc4..=0xc6 => Token::Bytes(self.length(marker - 0xc4).and_then(|length| self.take(length))?),
            0xca => Token::Float(f32::from_be_bytes(self.array()?).into()),
            0xcb => Token::Float(f64::from_be_bytes(self.array()?)),
            0xcc..=0xce => Token::Unsigned(self.length(marker - 0xcc)? as u64),
            0xcf => Token::Unsigned(u64::from_be_bytes(self.array()?)),
            0xd0 => Token::Signed(i8::from_be_bytes(self.array()?).into()),
            0xd1 => Token::Signed(i16::from_be_bytes(self.array()?).into()),
            0xd2 => Token::Signed(i32::from_be_bytes(self.array()?).into()),
            0xd3 => Token::Signed(i64::from_be_bytes(self.array()?)),
            0xd9..=0xdb => self.length(marker - 0xd9).and_then(|length| self.text(length))?,
            0xdc | 0xdd => Token::Array(self.length(marker - 0xdb)?),
            0xde | 0xdf => Token::Map(self.length(marker - 0xdd)?),
            0xe0..=0xff => Token::Signed(marker.cast_signed().into()),
            _ => return Err(error("unsupported MessagePack marker")),
        })
    }

    /// A big-endian number of one, two or four bytes, for `width` 0, 1 or 2.
    #[inline]
    fn length(&mut self, width: u8) -> Result<usize> {
        Ok(match width {
            0 => u8::from_be_bytes(self.array()?).into(),
            1 => u16::from_be_bytes(self.array()?).into(),
            _ => u32::from_be_bytes(self.array()?) as usize,
        })
    }

    #[inline]
    fn text(&mut self, length: usize) -> Result<Token<'de>> {
        str::from_utf8(self.take(length)?).map(Token::Text).map_err(|_| error("text is not UTF-8"))
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        Ok(self.take(N)?.try_into().expect("N bytes were taken"))
    }

    #[inline]
    fn take(&mut self, length: usize) -> Result<&'de [u8]> {
        self.rest.split_off(..length).ok_or_else(|| error("unexpected end of data"))
    }

    fn enter(&mut self, remaining: usize) -> Result<Items<'_, 'de>> {
        if self.depth_left <= 1 {
            return Err(error("depth limit exceeded"));
        }
        self.depth_left -= 1;
        Ok(Items { reader: self, remaining })
    }

    fn visit_array<V: Visitor<'de>>(&mut self, length: usize, visitor: V) -> Result<V::Value> {
        let mut items = self.enter(length)?;
        let value = visitor.visit_seq(&mut items)?;
        items.leave().map(|()| value)
    }

    fn visit_map<V: Visitor<'de>>(&mut self, length: usize, visitor: V) -> Result<V::Value> {
        let mut items = self.enter(length)?;
        let value = visitor.visit_map(&mut items)?;
        items.leave().map(|()| value)
    }
}

#[cold]
#[inline(never)]
fn mismatch(found: &Token<'_>, expected: &dyn de::Expected) -> ReadError {
    let found = match found {
        Token::Nil => "nil",
        Token::Bool(_) => "a boolean",
        Token::Unsigned(_) | Token::Signed(_) | Token::Float(_) => "a number",
        Token::Text(_) => "text",
        Token::Bytes(_) => "bytes",
        Token::Array(_) => "an array",
        Token::Map(_) => "a map",
    };
    de::Error::invalid_type(de::Unexpected::Other(found), expected)
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = ReadError;

    fn is_human_readable(&self) -> bool {
        false
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil => visitor.visit_unit(),
            Token::Bool(value) => visitor.visit_bool(value),
            Token::Unsigned(value) => visitor.visit_u64(value),
            Token::Signed(value) => visitor.visit_i64(value),
            Token::Float(value) => visitor.visit_f64(value),
            Token::Text(value) => visitor.visit_borrowed_str(value),
            Token::Bytes(value) => visitor.visit_borrowed_bytes(value),
            Token::Array(length) => self.visit_array(length, visitor),
            Token::Map(length) => self.visit_map(length, visitor),
        }
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Text(name) => visitor.visit_str(name),
            other => Err(mismatch(&other, &visitor)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let [0xc0, rest @ ..] = self.rest else { return visitor.visit_some(self) };
        self.rest = rest;
        visitor.visit_none()
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Array(length) => self.visit_array(length, visitor),
            other => Err(mismatch(&other, &visitor)),
        }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Map(length) => self.visit_map(length, visitor),
            other => Err(mismatch(&other, &visitor)),
        }
    }

    #[inline(never)]
    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Array(length) => self.visit_array(length, visitor),
            Token::Map(length) => self.visit_map(length, visitor),
            other => Err(mismatch(&other, &visitor)),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil | Token::Array(0) => visitor.visit_unit(),
            other => Err(mismatch(&other, &visitor)),
        }
    }

    /// A variant is its name, or a map of one entry from its name to its content.
    #[inline(never)]
    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value> {
        let content = self.rest.strip_prefix(&[0x81]);
        self.rest = content.unwrap_or(self.rest);
        visitor.visit_enum(Variant { reader: self, has_content: content.is_some() })
    }
}

/// The elements of an array, or the entries of a map.
struct Items<'a, 'de> {
    reader: &'a mut Reader<'de>,
    remaining: usize,
}

impl Items<'_, '_> {
    fn leave(self) -> Result<()> {
        self.reader.depth_left += 1;
        if self.remaining == 0 { Ok(()) } else { Err(error("more elements than the type has fields")) }
    }
}

impl<'de> de::SeqAccess<'de> for Items<'_, 'de> {
    type Error = ReadError;

    #[inline(never)]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        let Some(remaining) = self.remaining.checked_sub(1) else { return Ok(None) };
        self.remaining = remaining;
        seed.deserialize(&mut *self.reader).map(Some)
    }

    /// An element takes a byte at least, so a damaged length allocates no more than the input could fill.
    fn size_hint(&self) -> Option<usize> {
        Some(self.remaining.min(self.reader.rest.len()))
    }
}

impl<'de> de::MapAccess<'de> for Items<'_, 'de> {
    type Error = ReadError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    #[inline(never)]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(&mut *self.reader)
    }

    fn size_hint(&self) -> Option<usize> {
        de::SeqAccess::size_hint(self)
    }
}

struct Variant<'a, 'de> {
    reader: &'a mut Reader<'de>,
    has_content: bool,
}

impl<'a, 'de> Variant<'a, 'de> {
    fn content(self) -> Result<&'a mut Reader<'de>> {
        if self.has_content { Ok(self.reader) } else { Err(error("a variant lacks its content")) }
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_, 'de> {
    type Error = ReadError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        Ok((seed.deserialize(&mut *self.reader)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, 'de> {
    type Error = ReadError;

    fn unit_variant(self) -> Result<()> {
        if self.has_content { self.reader.read() } else { Ok(()) }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.content()?.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.content()?.deserialize_struct("", fields, visitor)
    }
}
