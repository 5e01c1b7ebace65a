//! The compact encoding of windows and monthly sums, at one to three bytes a bucket.
//!
//! A state starts with a byte that names its kind. Other kinds, and all states of earlier versions, are MessagePack maps.

use super::DerivationState;
use super::by_tag::PackedFormat;
use super::months::Months;
use super::periods::PeriodSums;
use super::window::{Mean, SlidingWindow};
use crate::state::encoding::compact::{Input, put_count, put_number, put_signed};
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::put_unsigned;

const SUM: u8 = 1;
const EXTREME: u8 = 2;
const MEAN: u8 = 3;
const MONTHS: u8 = 4;
/// Since `ClusterVersion::V7`.
const DAYS: u8 = 5;

/// A bucket is a varint: its digits, two bits that select their scale, and this bit if the distance to the expected index follows.
const HAS_GAP: u64 = 1;
const SCALES: [f64; 3] = [1.0, 10.0, 100.0];
/// In place of a scale: the number follows.
const UNSCALED: u64 = SCALES.len() as u64;
/// From this value on, the digits take as much space as a float.
const DIGITS_END: u64 = 1 << 50;

impl PackedFormat for DerivationState {
    fn write_packed(&self, out: &mut Vec<u8>) -> bool {
        match self {
            DerivationState::Sum(window) => {
                out.push(SUM);
                window.write(out);
            }
            DerivationState::Extreme(window) => {
                out.push(EXTREME);
                window.write(out);
            }
            DerivationState::Mean(mean) => {
                out.push(MEAN);
                mean.write(out);
            }
            DerivationState::Months(months) => {
                out.push(MONTHS);
                months.write(out);
            }
            DerivationState::Days(days) => {
                out.push(DAYS);
                days.write_days(out);
            }
            _ => return false,
        }
        true
    }

    fn read_packed(bytes: &[u8]) -> Result<Option<Self>, Unreadable> {
        let mut input = Input::new(bytes, "derivations");
        let state = match input.byte()? {
            SUM => DerivationState::Sum(SlidingWindow::read(&mut input)?),
            EXTREME => DerivationState::Extreme(SlidingWindow::read(&mut input)?),
            MEAN => DerivationState::Mean(Mean::read(&mut input)?),
            MONTHS => DerivationState::Months(Months::read(&mut input)?),
            DAYS => DerivationState::Days(PeriodSums::read_days(&mut input)?),
            _ => return Ok(None),
        };
        if input.is_at_end() { Ok(Some(state)) } else { Err(input.corrupt_error()) }
    }
}

/// Writes (index, number) pairs. They are shortest if the indexes are consecutive from `expected`.
pub(super) fn put_buckets(out: &mut Vec<u8>, buckets: &[(i64, f64)], mut expected: i64) {
    put_count(out, buckets.len());
    for &(index, number) in buckets {
        let gap = index.wrapping_sub(expected);
        let scaled = (0..).zip(SCALES).find_map(|(scale_ix, scale): (u64, f64)| {
            let digits = (number * scale + 0.5) as u64;
            let is_exact = digits < DIGITS_END && (digits as f64 / scale).to_bits() == number.to_bits();
            is_exact.then_some(digits << 2 | scale_ix)
        });
        put_unsigned(out, scaled.unwrap_or(UNSCALED) << 1 | if gap == 0 { 0 } else { HAS_GAP });
        if gap != 0 {
            put_signed(out, gap);
        }
        if scaled.is_none() {
            put_number(out, number, 0.0);
        }
        expected = index.wrapping_add(1);
    }
}

pub(super) fn take_buckets(input: &mut Input<'_>, mut expected: i64) -> Result<Vec<(i64, f64)>, Unreadable> {
    let count = input.count()?;
    // With room for the bucket that an event adds.
    let mut buckets = Vec::with_capacity(count + 1);
    for _ in 0..count {
        let head = input.unsigned()?;
        let index = if head & HAS_GAP == 0 { expected } else { expected.wrapping_add(input.signed()?) };
        let number = match SCALES.get((head >> 1 & 3) as usize) {
            Some(scale) => (head >> 3) as f64 / scale,
            None => input.number(0.0)?,
        };
        buckets.push((index, number));
        expected = index.wrapping_add(1);
    }
    Ok(buckets)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn buckets_round_trip_exactly(
            buckets in prop::collection::vec(
                (
                    prop_oneof![any::<i64>(), 0..4_i64],
                    prop_oneof![
                        any::<u64>().prop_map(f64::from_bits),
                        (-99..99_999_i32).prop_map(|digits| f64::from(digits) / 1000.0),
                        any::<u64>().prop_map(|bits| (bits >> (bits % 64)) as f64),
                        Just(-0.0),
                    ],
                ),
                0..40,
            ),
            expected in 0..4_i64,
        ) {
            let bits = |buckets: &[(i64, f64)]| Vec::from_iter(buckets.iter().map(|(index, number)| (*index, number.to_bits())));
            let mut out = Vec::new();
            put_buckets(&mut out, &buckets, expected);
            let mut input = Input::new(&out, "test");
            prop_assert_eq!(bits(&take_buckets(&mut input, expected).expect("readable")), bits(&buckets));
            prop_assert!(input.is_at_end());
        }
    }
}
