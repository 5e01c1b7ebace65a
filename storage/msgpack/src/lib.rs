//! MessagePack through one writer type and one reader type.
//!
//! serde generates the code of a type once per writer type, and `rmp_serde::to_vec` has a writer of its own. Writing to a
//! vector fails only for types that MessagePack can't express, and we store none of those.

mod read;
pub mod varint;
#[cfg(test)]
mod tests;

pub use read::{ReadError, Reader, Token};

use serde::{Deserialize, Serialize};

/// Reads the first value of `bytes`; what follows it is ignored.
pub fn from_slice<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, ReadError> {
    Reader::new(bytes).read()
}

/// Appends `value`, with structs as lists.
#[inline(never)]
pub fn write<T: Serialize + ?Sized>(out: &mut Vec<u8>, value: &T) {
    rmp_serde::encode::write(out, value).expect("stored types are serialisable as MessagePack");
}

/// Appends `value`, with structs as maps by field name.
#[inline(never)]
pub fn write_named<T: Serialize + ?Sized>(out: &mut Vec<u8>, value: &T) {
    rmp_serde::encode::write_named(out, value).expect("stored types are serialisable as MessagePack");
}

/// The bytes of [`write()`].
pub fn to_vec<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut out = Vec::with_capacity(128);
    write(&mut out, value);
    out
}

/// The bytes of [`write_named`].
pub fn to_vec_named<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut out = Vec::with_capacity(128);
    write_named(&mut out, value);
    out
}
