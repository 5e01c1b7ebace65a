//! The encoding of a tag's value: a kind code, then the value.
//!
//! Numbers take the shortest lossless form; most are short decimals such as 29.90. For a text only the length is written here,
//! and [`super::block`] writes the bytes.

use super::bits::{BitReader, BitWriter};
use super::encoding::unreadable;
use super::stamps::{EPOCH_MS, whole_units};
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{unzigzag, zigzag};
use playbook::{TagValue, Timestamp};

/// Kind codes. The first seven take three bits, the others [`kind::MORE`] plus four bits. Never reuse a released code.
mod kind {
    pub const FALSE: u64 = 0;
    pub const TRUE: u64 = 1;
    /// 0 to 127.
    pub const INT_SMALL: u64 = 2;
    /// 0 to 15.
    pub const ENUM_SMALL: u64 = 3;
    /// 0.00 to 1.27.
    pub const HUNDREDTHS_SMALL: u64 = 4;
    /// Up to ±5,242.87.
    pub const HUNDREDTHS: u64 = 5;
    /// Up to ±3,276.7.
    pub const TENTHS: u64 = 6;
    pub const MORE: u64 = 7;

    pub const INT_16: u64 = 8;
    pub const INT_32: u64 = 9;
    pub const INT_64: u64 = 10;
    pub const ENUM: u64 = 11;
    /// A whole number, 0 to 1,023.
    pub const WHOLE_SMALL: u64 = 12;
    /// A whole number, up to about ±500,000.
    pub const WHOLE: u64 = 13;
    pub const TEN_THOUSANDTHS: u64 = 14;
    /// Two bits for the number of decimal places (0 to 3), and 32 for the digits.
    pub const DECIMAL: u64 = 15;
    pub const NUMBER_32: u64 = 16;
    pub const NUMBER_64: u64 = 17;
    /// Text of less than 64 bytes.
    pub const TEXT_SHORT: u64 = 18;
    pub const TEXT: u64 = 19;
    /// A timestamp in whole seconds.
    pub const TIME_SECONDS: u64 = 20;
    pub const TIME: u64 = 21;
}

/// Powers of ten, indexed by the number of decimal places.
const POWERS: [f64; 5] = [1.0, 10.0, 100.0, 1_000.0, 10_000.0];

/// A value read from the bit stream.
pub(super) enum DecodedValue {
    Value(TagValue),
    /// The length of a text whose bytes follow the bit stream.
    TextLength(usize),
}

/// Writes a value. For a text, writes only its length.
pub(super) fn put_value(bits: &mut BitWriter<'_>, value: &TagValue) {
    match value {
        TagValue::Bool(false) => put_kind(bits, kind::FALSE),
        TagValue::Bool(true) => put_kind(bits, kind::TRUE),
        TagValue::Int(int) => put_int(bits, *int),
        TagValue::Number(number) => put_number(bits, *number),
        TagValue::Enum(value) if *value < 16 => put(bits, kind::ENUM_SMALL, u64::from(*value), 4),
        TagValue::Enum(value) => put(bits, kind::ENUM, u64::from(*value), 16),
        TagValue::Text(text) if text.len() < 64 => put(bits, kind::TEXT_SHORT, text.len() as u64, 6),
        TagValue::Text(text) => put(bits, kind::TEXT, text.len() as u64, 32),
        TagValue::Time(at) => match whole_units(*at, 1_000, 31) {
            Some(seconds) => put(bits, kind::TIME_SECONDS, seconds, 31),
            None => {
                put_kind(bits, kind::TIME);
                bits.put_u64(at.ms() as u64);
            }
        },
    }
}

fn put(bits: &mut BitWriter<'_>, code: u64, value: u64, width: u32) {
    put_kind(bits, code);
    bits.put(value, width);
}

fn put_kind(bits: &mut BitWriter<'_>, code: u64) {
    match code {
        0..kind::MORE => bits.put(code, 3),
        _ => bits.put((code - kind::INT_16) << 3 | kind::MORE, 7),
    }
}

fn put_int(bits: &mut BitWriter<'_>, int: i64) {
    let encoded = zigzag(int);
    if (0..128).contains(&int) {
        put(bits, kind::INT_SMALL, int as u64, 7);
    } else if encoded >> 16 == 0 {
        put(bits, kind::INT_16, encoded, 16);
    } else if encoded >> 32 == 0 {
        put(bits, kind::INT_32, encoded, 32);
    } else {
        put_kind(bits, kind::INT_64);
        bits.put_u64(encoded);
    }
}

/// Writes the shortest lossless encoding.
fn put_number(bits: &mut BitWriter<'_>, number: f64) {
    let narrow = number as f32;
    match decimal(number) {
        Some((0, encoded @ 0..2_048)) if encoded % 2 == 0 => put(bits, kind::WHOLE_SMALL, encoded / 2, 10),
        Some((0, encoded @ 0..0x10_0000)) => put(bits, kind::WHOLE, encoded, 20),
        Some((1, encoded @ 0..0x1_0000)) => put(bits, kind::TENTHS, encoded, 16),
        Some((2, encoded @ 0..256)) if encoded % 2 == 0 => put(bits, kind::HUNDREDTHS_SMALL, encoded / 2, 7),
        Some((2, encoded @ 0..0x10_0000)) => put(bits, kind::HUNDREDTHS, encoded, 20),
        Some((4, encoded @ 0..0x1_0000)) => put(bits, kind::TEN_THOUSANDTHS, encoded, 16),
        Some((places, encoded)) if places < 4 => put(bits, kind::DECIMAL, encoded << 2 | places as u64, 34),
        _ if f64::from(narrow).to_bits() == number.to_bits() => {
            put(bits, kind::NUMBER_32, u64::from(narrow.to_bits()), 32);
        }
        _ => {
            put_kind(bits, kind::NUMBER_64);
            bits.put_u64(number.to_bits());
        }
    }
}

/// The fewest decimal places that represent the number exactly, and its digits, zigzag-encoded in 32 bits.
fn decimal(number: f64) -> Option<(usize, u64)> {
    POWERS.iter().enumerate().find_map(|(places, power)| {
        // Rounds without calling the maths library.
        let digits = number * power + 0.5_f64.copysign(number);
        let whole = digits as i64;
        let exact = digits.abs() < 2_147_483_648.0 && (whole as f64 / power).to_bits() == number.to_bits();
        exact.then(|| (places, zigzag(whole)))
    })
}

/// Reads what [`put_value`] wrote.
pub(super) fn take_value(bits: &mut BitReader<'_>) -> Result<DecodedValue, Unreadable> {
    let code = match bits.take(3) {
        kind::MORE => kind::INT_16 + bits.take(4),
        direct => direct,
    };
    let number = |places: usize, digits: i64| TagValue::Number(digits as f64 / POWERS[places]);
    Ok(DecodedValue::Value(match code {
        kind::FALSE => TagValue::Bool(false),
        kind::TRUE => TagValue::Bool(true),
        kind::INT_SMALL => TagValue::Int(bits.take(7) as i64),
        kind::ENUM_SMALL => TagValue::Enum(bits.take(4) as u16),
        kind::HUNDREDTHS_SMALL => number(2, bits.take(7) as i64),
        kind::HUNDREDTHS => number(2, unzigzag(bits.take(20))),
        kind::INT_16 => TagValue::Int(unzigzag(bits.take(16))),
        kind::INT_32 => TagValue::Int(unzigzag(bits.take(32))),
        kind::INT_64 => TagValue::Int(unzigzag(bits.take_u64())),
        kind::ENUM => TagValue::Enum(bits.take(16) as u16),
        kind::WHOLE_SMALL => number(0, bits.take(10) as i64),
        kind::WHOLE => number(0, unzigzag(bits.take(20))),
        kind::TENTHS => number(1, unzigzag(bits.take(16))),
        kind::TEN_THOUSANDTHS => number(4, unzigzag(bits.take(16))),
        kind::DECIMAL => {
            let places = bits.take(2) as usize;
            number(places, unzigzag(bits.take(32)))
        }
        kind::NUMBER_32 => TagValue::Number(f64::from(f32::from_bits(bits.take(32) as u32))),
        kind::NUMBER_64 => TagValue::Number(f64::from_bits(bits.take_u64())),
        kind::TEXT_SHORT => return Ok(DecodedValue::TextLength(bits.take(6) as usize)),
        kind::TEXT => return Ok(DecodedValue::TextLength(bits.take(32) as usize)),
        kind::TIME_SECONDS => TagValue::Time(Timestamp::from_ms(EPOCH_MS + bits.take(31) as i64 * 1_000)),
        kind::TIME => TagValue::Time(Timestamp::from_ms(bits.take_u64() as i64)),
        _ => return Err(unreadable("a kind of value is of a newer version")),
    }))
}
