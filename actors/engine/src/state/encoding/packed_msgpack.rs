//! A lossless compression of MessagePack, for large sections that are lists of similar records.
//!
//! Each token is predicted to equal the last one in the same place: the same field of the record before. The format is a marker and a series
//! of instructions. Their first byte holds the number of correct predictions and an operation, which yields the token after them. It knows
//! no types, so a field that is added to a record is packed too.

use crate::state::encoding::compact::{Input, put_count, put_number, put_signed};
use playbook::base::msgpack::{self, Reader, Token};
use playbook::base::unreadable::Unreadable;
use std::borrow::Cow;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// No MessagePack value starts with this byte.
const MARKER: u8 = 0xc1;
/// Smaller sections, such as those of a new customer, are not worth the CPU time.
const PLAIN_BYTES_MIN: usize = 1024;
/// Bounds the memory that corrupt input can claim.
const PLAIN_BYTES_MAX: usize = 1 << 20;
const DEPTH_MAX: usize = 32;

const OPERATION_BITS: u8 = 3;
const RUN_MAX: u8 = u8::MAX >> OPERATION_BITS;
/// No token follows the predicted ones.
const RUN_ONLY: u8 = 0;
/// The token as MessagePack.
const LITERAL: u8 = 1;
/// An integer, as its difference from the predicted one.
const DIFFERENCE: u8 = 2;
/// An integer with the last difference again: the times within a record move together.
const SAME_DIFFERENCE: u8 = 3;
const FLOAT: u8 = 4;
/// An earlier text or float, by its index in the dictionary.
const REFERENCE: u8 = 5;
/// An id such as `d-0a1b`: its letter, and its digits as a count and bytes.
const HEX_ID: u8 = 6;

/// Shorter tokens take no more space than a reference or a difference.
const CODED_BYTES_MIN: usize = 3;
/// A longer array is a list, whose elements share one prediction. A shorter one may be a record.
const FIELDS_MAX: usize = 32;
const SLOT_BITS: u32 = 9;
const FORMAT_NAME: &str = "packed section";

/// Packs the MessagePack values in `out[start..]`, if that is worthwhile.
pub(crate) fn pack_if_large(out: &mut Vec<u8>, start: usize) {
    let plain = &out[start..];
    if (PLAIN_BYTES_MIN..=PLAIN_BYTES_MAX).contains(&plain.len())
        && let Some(packed) = pack(plain).filter(|packed| packed.len() < plain.len())
    {
        out.truncate(start);
        out.extend(packed);
    }
}

/// The MessagePack values in `bytes`, which may be packed.
pub(crate) fn unpack_if_packed(bytes: &[u8]) -> Result<Cow<'_, [u8]>, Unreadable> {
    match bytes {
        [MARKER, instructions @ ..] => unpack(instructions).map(Cow::Owned),
        _ => Ok(Cow::Borrowed(bytes)),
    }
}

/// Returns `None` if `plain` is not MessagePack, or is nested too deeply.
fn pack(plain: &[u8]) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(plain.len() / 2);
    out.push(MARKER);
    let mut model = Model::new();
    // Dictionary indexes by hash. A collision only costs a reference.
    let mut indexes = [0_u32; 1 << SLOT_BITS];
    let mut reader = Reader::new(plain);
    let mut run = 0;
    while !reader.is_at_end() {
        let start = plain.len() - reader.rest().len();
        let token = reader.token().ok()?;
        let range = start..plain.len() - reader.rest().len();
        let bytes = &plain[range.clone()];
        let predicted = model.predicted();
        if plain[predicted.range()] == *bytes {
            run += 1;
            if run == RUN_MAX {
                out.push(std::mem::take(&mut run) << OPERATION_BITS | RUN_ONLY);
            }
        } else {
            let head = out.len();
            out.push(std::mem::take(&mut run) << OPERATION_BITS);
            let operation = if is_dictionary_entry(token, bytes) {
                let index = &mut indexes[xxh3_64(bytes) as usize % (1 << SLOT_BITS)];
                if model.dictionary.get(*index as usize).is_some_and(|entry| plain[entry.clone()] == *bytes) {
                    put_count(&mut out, *index as usize);
                    REFERENCE
                } else {
                    *index = model.dictionary.len() as u32;
                    model.dictionary.push(range.clone());
                    put_dictionary_entry(&mut out, token, bytes)
                }
            } else if let Some(integer) = integer(token).filter(|_| bytes.len() >= CODED_BYTES_MIN) {
                put_difference(&mut out, integer.wrapping_sub(predicted.integer), &mut model.difference)
            } else {
                out.extend_from_slice(bytes);
                LITERAL
            };
            out[head] |= operation;
        }
        model.advance(token, bytes, range)?;
    }
    out.extend((run > 0).then_some(run << OPERATION_BITS | RUN_ONLY));
    Some(out)
}

/// Writes a text or float that occurs for the first time. Returns the operation.
fn put_dictionary_entry(out: &mut Vec<u8>, token: Token<'_>, bytes: &[u8]) -> u8 {
    let is_digit = |byte: &u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    if let Token::Float(number) = token
        && bytes.len() > size_of::<f64>()
    {
        put_number(out, number, 0.0);
        FLOAT
    } else if let Token::Text(text) = token
        && let [letter, b'-', digits @ ..] = text.as_bytes()
        && digits.iter().all(is_digit)
        && let Ok(packed) = hex::decode(digits)
    {
        out.push(*letter);
        put_count(out, packed.len());
        out.extend(packed);
        HEX_ID
    } else {
        out.extend_from_slice(bytes);
        LITERAL
    }
}

/// Returns the operation.
fn put_difference(out: &mut Vec<u8>, difference: i64, last: &mut i64) -> u8 {
    if std::mem::replace(last, difference) == difference {
        return SAME_DIFFERENCE;
    }
    put_signed(out, difference);
    DIFFERENCE
}

fn unpack(instructions: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let mut input = Input::new(instructions, FORMAT_NAME);
    let mut plain = Vec::with_capacity(instructions.len() * 4);
    let mut model = Model::new();
    while !input.is_at_end() {
        let head = input.byte()?;
        for _ in 0..head >> OPERATION_BITS {
            model.append_predicted(&mut plain).ok_or_else(|| input.corrupt_error())?;
        }
        let operation = head & ((1 << OPERATION_BITS) - 1);
        if operation != RUN_ONLY {
            let start = plain.len();
            take_token(operation, &mut input, &mut model, &mut plain)?;
            let token = model.advance_over(&plain, start).ok_or_else(|| input.corrupt_error())?;
            if operation != REFERENCE && is_dictionary_entry(token, &plain[start..]) {
                model.dictionary.push(start..plain.len());
            }
        }
    }
    Ok(plain)
}

/// Appends the token of one operation to `plain`.
fn take_token(
    operation: u8,
    input: &mut Input<'_>,
    model: &mut Model,
    plain: &mut Vec<u8>,
) -> Result<(), Unreadable> {
    match operation {
        LITERAL => {
            let mut reader = Reader::new(input.rest());
            reader.token().map_err(|_| input.corrupt_error())?;
            plain.extend_from_slice(input.take(input.rest().len() - reader.rest().len())?);
        }
        DIFFERENCE | SAME_DIFFERENCE => {
            if operation == DIFFERENCE {
                model.difference = input.signed()?;
            }
            msgpack::write(plain, &model.predicted().integer.wrapping_add(model.difference));
        }
        FLOAT => msgpack::write(plain, &input.number(0.0)?),
        REFERENCE => {
            let entry = model.dictionary.get(input.index()?).ok_or_else(|| input.corrupt_error())?;
            plain.extend_from_within(entry.clone());
        }
        HEX_ID => {
            let letter = input.byte()?;
            let count = input.count()?;
            let mut id = vec![b'-'; 2 + 2 * count];
            id[0] = letter;
            hex::encode_to_slice(input.take(count)?, &mut id[2..]).expect("two digits per byte");
            msgpack::write(plain, str::from_utf8(&id).map_err(|_| input.corrupt_error())?);
        }
        _ => return Err(input.corrupt_error()),
    }
    Ok(())
}

fn is_dictionary_entry(token: Token<'_>, bytes: &[u8]) -> bool {
    matches!(token, Token::Text(_) | Token::Float(_)) && bytes.len() >= CODED_BYTES_MIN
}

fn integer(token: Token<'_>) -> Option<i64> {
    match token {
        Token::Unsigned(integer) => integer.try_into().ok(),
        Token::Signed(integer) => Some(integer),
        _ => None,
    }
}

/// What writer and reader both derive from the tokens so far. It is part of the stored format. Ranges refer to the plain bytes.
struct Model {
    /// The last token in each place, by the hash of the place.
    slots: [LastToken; 1 << SLOT_BITS],
    /// The slot of the next token.
    slot: usize,
    containers: Vec<Container>,
    dictionary: Vec<Range<usize>>,
    difference: i64,
}

#[derive(Clone, Copy, Default)]
struct LastToken {
    start: u32,
    end: u32,
    /// Its value, or 0 if it is no integer.
    integer: i64,
    is_scalar: bool,
}

impl LastToken {
    fn range(self) -> Range<usize> {
        self.start as usize..self.end as usize
    }
}

/// An open array or map. A map has two tokens for each entry.
enum Container {
    Array { tokens_left: usize, length: usize },
    Map { tokens_left: usize, last_key: u64 },
}

impl Model {
    fn new() -> Self {
        let slots = [LastToken::default(); 1 << SLOT_BITS];
        Model { slots, slot: 0, containers: Vec::new(), dictionary: Vec::new(), difference: 0 }
    }

    fn predicted(&self) -> LastToken {
        self.slots[self.slot]
    }

    /// Appends the predicted token to `plain`, and advances over it. A scalar is not parsed again: only its `integer` matters.
    fn append_predicted(&mut self, plain: &mut Vec<u8>) -> Option<()> {
        let start = plain.len();
        let predicted = self.predicted();
        plain.extend_from_within(predicted.range());
        if predicted.is_scalar && plain.len() <= PLAIN_BYTES_MAX {
            self.advance(Token::Signed(predicted.integer), &plain[start..], start..plain.len())
        } else {
            self.advance_over(plain, start).map(|_| ())
        }
    }

    /// Advances over the token at the end of `plain`. Returns `None` if it is missing, or if a limit is exceeded.
    fn advance_over<'a>(&mut self, plain: &'a [u8], start: usize) -> Option<Token<'a>> {
        let bytes = &plain[start..];
        let token = Reader::new(bytes).token().ok().filter(|_| plain.len() <= PLAIN_BYTES_MAX)?;
        self.advance(token, bytes, start..plain.len()).map(|()| token)
    }

    /// Records a token and finds the place of the next. Returns `None` if it is nested too deeply.
    fn advance(&mut self, token: Token<'_>, bytes: &[u8], range: Range<usize>) -> Option<()> {
        let integer = integer(token).unwrap_or(0);
        let is_scalar = !matches!(token, Token::Array(_) | Token::Map(_));
        self.slots[self.slot] =
            LastToken { start: range.start as u32, end: range.end as u32, integer, is_scalar };
        match self.containers.last_mut() {
            Some(Container::Array { tokens_left, .. }) => *tokens_left -= 1,
            Some(Container::Map { tokens_left, last_key }) => {
                if tokens_left.is_multiple_of(2) {
                    *last_key = bytes.iter().fold(0, |hash, byte| mix(hash, u64::from(*byte)));
                }
                *tokens_left -= 1;
            }
            None => {}
        }
        match token {
            Token::Array(length) => self.containers.push(Container::Array { tokens_left: length, length }),
            Token::Map(length) => {
                self.containers.push(Container::Map { tokens_left: length.saturating_mul(2), last_key: 0 });
            }
            _ => {}
        }
        let place = loop {
            match self.containers.last() {
                Some(Container::Array { tokens_left: 0, .. } | Container::Map { tokens_left: 0, .. }) => {
                    self.containers.pop();
                }
                Some(Container::Array { tokens_left, length }) if *length <= FIELDS_MAX => {
                    break mix(*length as u64, *tokens_left as u64);
                }
                Some(Container::Map { tokens_left, last_key }) => {
                    break mix(*last_key, *tokens_left as u64 % 2);
                }
                Some(Container::Array { .. }) | None => break 0,
            }
        };
        self.slot = (mix(place, self.containers.len() as u64) >> (u64::BITS - SLOT_BITS)) as usize;
        (self.containers.len() <= DEPTH_MAX).then_some(())
    }
}

/// Fibonacci hashing.
fn mix(hash: u64, value: u64) -> u64 {
    (hash.rotate_left(23) ^ value).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::base::value::Value;
    use proptest::prelude::*;

    fn values() -> impl Strategy<Value = Value> {
        let scalars = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::Bool),
            prop_oneof![any::<i64>(), -40_000..70_000_i64, 1_790_000_000_000..1_790_000_000_003_i64]
                .prop_map(Value::Int),
            prop_oneof![any::<u64>().prop_map(f64::from_bits), (0..9_i32).prop_map(|n| f64::from(n) / 10.0)]
                .prop_map(Value::Number),
            "[ab]{0,3}|[cdä]-[0-9a-fA]{0,34}".prop_map(Value::Text),
        ];
        scalars.prop_recursive(2, 2_000, 40, |value| {
            prop_oneof![
                prop::collection::vec(value.clone(), 0..40).prop_map(Value::List),
                (value.clone(), 0..40_usize).prop_map(|(value, count)| Value::List(vec![value; count])),
                prop::collection::vec(("[a-d]{1,2}", value), 0..6)
                    .prop_map(|fields| Value::Map(fields.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn any_values_round_trip_byte_for_byte(first in values(), second in values(), hash in any::<u64>()) {
            let mut plain = msgpack::to_vec(&first);
            msgpack::write(&mut plain, &(second, hash, hash as f32, serde_bytes::Bytes::new(&hash.to_le_bytes())));
            let packed = pack(&plain).expect("MessagePack");
            prop_assert_eq!(unpack_if_packed(&packed).expect("readable").into_owned(), plain);
        }

        #[test]
        fn damage_never_panics(value in values(), place in any::<usize>(), byte in any::<u8>()) {
            let mut packed = pack(&msgpack::to_vec(&value)).expect("MessagePack");
            let place = place % packed.len();
            packed[place] = byte;
            let _ = unpack_if_packed(&packed);
            let _ = unpack_if_packed(&packed[..place]);
        }
    }

    #[test]
    fn input_beyond_the_limits_is_left_plain_and_never_unpacked() {
        let nested = [vec![0x91; PLAIN_BYTES_MIN], vec![0]].concat();
        let long = msgpack::to_vec(&vec!["x".repeat(1024); 1025]);
        for plain in [nested, long.clone()] {
            let mut out = plain.clone();
            pack_if_large(&mut out, 0);
            assert!(out == plain);
        }
        assert!(unpack_if_packed(&pack(&long).expect("MessagePack")).is_err());
    }
}
