//! Lossless coding of texts and numbers against a prediction, for the decision log, decision facts and packed sections.
//!
//! Writer and reader derive the same prediction from earlier data. A good prediction saves bytes; a bad one costs nothing.

use playbook::base::unreadable::Unreadable;
use playbook::base::varint::{put_unsigned, take_unsigned, unzigzag, zigzag};

/// Text within one of these alphabets takes four bits a character.
const ALPHABETS: [&[u8; 16]; 2] = [b"0123456789abcdef", b"0123456789.,-: %"];
/// A shorter common prefix or suffix saves nothing.
const SHARED_BYTES_MIN: usize = 2;

/// A first byte below this is the number's zigzag distance from the prediction, in units of the last place (ULP).
const NEAR_END: u8 = 0x20;
/// A first byte in this range is the float's own high byte; seven more follow. This covers positive numbers from 5e-10 to 8e9.
const UNTAGGED_HIGH_BYTES: std::ops::RangeInclusive<u8> = 0x3e..=0x41;
/// Marks a raw float; eight bytes follow.
const RAW: u8 = 0x7f;
/// Marks a decimal. The byte also holds the sign, three bits of decimal places and three of a correction in ULP; the digits follow.
const DECIMAL: u8 = 0x80;
const POWERS: [f64; 8] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7];
/// From this value on, the digits take as much space as the raw float.
const DIGITS_END: u64 = 1 << 42;

pub fn put_count(out: &mut Vec<u8>, count: usize) {
    put_unsigned(out, count as u64);
}

pub fn put_signed(out: &mut Vec<u8>, value: i64) {
    put_unsigned(out, zigzag(value));
}

/// Writes 0 for the prediction itself. Otherwise a header, the lengths of the prefix and suffix shared with the prediction, and
/// what lies between them.
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8], predicted: &[u8]) {
    if bytes == predicted {
        return out.push(0);
    }
    let worthwhile = |count: usize| if count < SHARED_BYTES_MIN { 0 } else { count };
    let prefix = worthwhile(bytes.iter().zip(predicted).take_while(|(a, b)| a == b).count());
    let ends = bytes[prefix..].iter().rev().zip(predicted[prefix..].iter().rev());
    let suffix = worthwhile(ends.take_while(|(a, b)| a == b).count());
    let middle = &bytes[prefix..bytes.len() - suffix];
    let digit = |alphabet: usize, byte: &u8| ALPHABETS[alphabet].iter().position(|symbol| symbol == byte);
    let alphabet = (0..ALPHABETS.len()).find(|ix| middle.iter().all(|byte| digit(*ix, byte).is_some()));
    let flags = alphabet.map_or(0, |ix| ix + 1) << 2 | usize::from(prefix > 0) << 1 | usize::from(suffix > 0);
    put_count(out, 1 + (middle.len() << 4 | flags));
    [prefix, suffix].into_iter().filter(|count| *count > 0).for_each(|count| put_count(out, count));
    match alphabet {
        None => out.extend_from_slice(middle),
        Some(ix) => out.extend(middle.chunks(2).map(|pair| {
            pair.iter().rev().fold(0, |packed, byte| packed << 4 | digit(ix, byte).unwrap_or(0) as u8)
        })),
    }
}

pub fn put_text(out: &mut Vec<u8>, text: &str, predicted: &str) {
    put_bytes(out, text.as_bytes(), predicted.as_bytes());
}

/// Writes a number losslessly.
pub fn put_number(out: &mut Vec<u8>, number: f64, predicted: f64) {
    let bytes = number.to_be_bytes();
    let distance = ulp_distance(number, finite(predicted));
    if distance < u64::from(NEAR_END) {
        out.push(distance as u8);
    } else if let Some((places, correction, digits)) = decimal(number.abs()) {
        out.push(DECIMAL | u8::from(number.is_sign_negative()) << 6 | places << 3 | correction);
        put_unsigned(out, digits);
    } else {
        out.extend((!UNTAGGED_HIGH_BYTES.contains(&bytes[0])).then_some(RAW));
        out.extend(bytes);
    }
}

/// Rounds to at least five significant digits, for which [`put_number`] needs four bytes instead of eight. A number that it could not write
/// as a short decimal stays exact.
pub fn round_to_short(number: f64) -> f64 {
    let scale = match number {
        0.001..0.01 => POWERS[7],
        0.01..0.1 => POWERS[6],
        0.1..20.0 => POWERS[5],
        _ => return number,
    };
    (number * scale).round() / scale
}

/// The number, or 0 for one that is not finite: the bits of a computed NaN differ between processors.
pub fn finite(number: f64) -> f64 {
    if number.is_finite() { number } else { 0.0 }
}

/// Predicts the next number of a column by linear extrapolation: the probabilities of successive ranks rise in equal steps.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trend(Option<(f64, f64)>);

impl Trend {
    pub fn predicted(self) -> f64 {
        self.0.map_or(0.0, |(before, last)| finite(last + (last - before)))
    }

    pub fn record(&mut self, number: f64) {
        self.0 = Some((self.0.map_or(number, |(_, last)| last), number));
    }
}

/// Reads the output of the `put_` functions. Never panics, and rejects counts larger than the remaining input.
pub struct Input<'a> {
    rest: &'a [u8],
    format_name: &'static str,
}

impl<'a> Input<'a> {
    pub fn new(bytes: &'a [u8], format_name: &'static str) -> Self {
        Input { rest: bytes, format_name }
    }

    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub fn corrupt_error(&self) -> Unreadable {
        Unreadable::new(self.format_name, "it is damaged or of a newer version")
    }

    /// The bytes that are not read yet.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    pub fn take(&mut self, count: usize) -> Result<&'a [u8], Unreadable> {
        let (taken, rest) = self.rest.split_at_checked(count).ok_or_else(|| self.corrupt_error())?;
        self.rest = rest;
        Ok(taken)
    }

    pub fn byte(&mut self) -> Result<u8, Unreadable> {
        Ok(self.take(1)?[0])
    }

    pub fn unsigned(&mut self) -> Result<u64, Unreadable> {
        take_unsigned(&mut self.rest).ok_or_else(|| self.corrupt_error())
    }

    /// Any number written by [`put_count`].
    pub fn index(&mut self) -> Result<usize, Unreadable> {
        usize::try_from(self.unsigned()?).map_err(|_| self.corrupt_error())
    }

    /// Reads a count of items that take at least one byte each.
    pub fn count(&mut self) -> Result<usize, Unreadable> {
        Some(self.index()?).filter(|count| *count <= self.rest.len()).ok_or_else(|| self.corrupt_error())
    }

    pub fn signed(&mut self) -> Result<i64, Unreadable> {
        self.unsigned().map(unzigzag)
    }

    pub fn bytes(&mut self, predicted: &[u8]) -> Result<Vec<u8>, Unreadable> {
        let Some(header) = self.index()?.checked_sub(1) else { return Ok(predicted.to_vec()) };
        let prefix = if header & 2 == 0 { 0 } else { self.index()? };
        let suffix = if header & 1 == 0 { 0 } else { self.index()? };
        if prefix.max(suffix) > predicted.len() {
            return Err(self.corrupt_error());
        }
        let length = header >> 4;
        let mut bytes = predicted[..prefix].to_vec();
        match (header >> 2 & 3).checked_sub(1) {
            None => bytes.extend_from_slice(self.take(length)?),
            Some(ix) => {
                let alphabet = ALPHABETS.get(ix).ok_or_else(|| self.corrupt_error())?;
                let digits = self.take(length.div_ceil(2))?.iter().flat_map(|pair| [pair & 15, pair >> 4]);
                bytes.extend(digits.take(length).map(|digit| alphabet[usize::from(digit)]));
            }
        }
        bytes.extend_from_slice(&predicted[predicted.len() - suffix..]);
        Ok(bytes)
    }

    pub fn text(&mut self, predicted: &str) -> Result<String, Unreadable> {
        String::from_utf8(self.bytes(predicted.as_bytes())?).map_err(|_| self.corrupt_error())
    }

    pub fn number(&mut self, predicted: f64) -> Result<f64, Unreadable> {
        let first = self.byte()?;
        let (start, count) = match first {
            ..NEAR_END => return Ok(plus_ulp(finite(predicted), first)),
            DECIMAL.. => {
                let magnitude =
                    plus_ulp(self.unsigned()? as f64 / POWERS[usize::from(first >> 3 & 7)], first & 7);
                return Ok(if first & 0x40 == 0 { magnitude } else { -magnitude });
            }
            RAW => (0, 8),
            _ => (u64::from(first), 7),
        };
        Ok(f64::from_bits(self.take(count)?.iter().fold(start, |bits, byte| bits << 8 | u64::from(*byte))))
    }
}

/// Splits a short decimal, or a product of short decimals, into decimal places, ULP correction and digits.
fn decimal(magnitude: f64) -> Option<(u8, u8, u64)> {
    let mut places = 7;
    let mut digits = (magnitude * POWERS[7] + 0.5) as u64;
    while places > 0 && digits.is_multiple_of(10) {
        (places, digits) = (places - 1, digits / 10);
    }
    let correction = ulp_distance(magnitude, digits as f64 / POWERS[places]);
    (digits < DIGITS_END && correction < 8).then_some((places as u8, correction as u8, digits))
}

fn ulp_distance(number: f64, from: f64) -> u64 {
    zigzag(number.to_bits().wrapping_sub(from.to_bits()) as i64)
}

fn plus_ulp(number: f64, distance: u8) -> f64 {
    f64::from_bits(number.to_bits().wrapping_add_signed(unzigzag(distance.into())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn numbers() -> impl Strategy<Value = f64> {
        let product = (-999..999, 0..999).prop_map(|(a, b)| f64::from(a) / 1000.0 * (f64::from(b) / 100.0));
        let special = prop::sample::select(vec![0.0, -0.0, 1.0, 5e-324, f64::INFINITY, f64::NAN, f64::MAX]);
        prop_oneof![any::<u64>().prop_map(f64::from_bits), 0.0..1.0, product, special]
    }

    proptest! {
        #[test]
        fn numbers_round_trip_exactly(number in numbers(), predicted in numbers()) {
            let mut out = Vec::new();
            put_number(&mut out, number, predicted);
            let mut input = Input::new(&out, "test");
            prop_assert_eq!(input.number(predicted).map(f64::to_bits).ok(), Some(number.to_bits()));
            prop_assert!(input.is_at_end());
        }

        #[test]
        fn a_rounded_number_is_close_and_short(exponent in -3.0..1.3_f64) {
            let number = 10_f64.powf(exponent);
            let mut out = Vec::new();
            put_number(&mut out, round_to_short(number), 0.0);
            prop_assert!((round_to_short(number) / number - 1.0).abs() <= 5.1e-5);
            prop_assert!(out.len() <= 4, "{out:?}");
        }

        #[test]
        fn texts_round_trip(text in "[aä]{0,3}[0-9f.ö]{0,9}a{0,3}", predicted in "[aä]{0,3}[0-9]{0,2}a{0,3}") {
            let mut out = Vec::new();
            put_text(&mut out, &text, &predicted);
            let mut input = Input::new(&out, "test");
            prop_assert_eq!(input.text(&predicted).ok(), Some(text));
            prop_assert!(input.is_at_end());
        }
    }
}
