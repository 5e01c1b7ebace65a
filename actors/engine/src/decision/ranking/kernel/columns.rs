//! Tests the [columns of range predicates](playbook::index::columns) with vector instructions.

use super::VectorLevel;
use fearless_simd::prelude::*;
use fearless_simd::{dispatch, u8x16, u8x32};
use playbook::index::bits::Bits;
use playbook::index::columns::{Exceeded, LANES, Predicates, RuleColumns};

/// One shuffle looks up a table of this many bytes.
const TABLE_SIDES: usize = 16;

/// Adds the offers to `fail` that have a predicate whose limit the customer exceeds.
pub fn add_failing(level: VectorLevel, rules: &RuleColumns, exceeded: &Exceeded, fail: &mut Bits) {
    let tables = &exceeded.0.as_chunks::<TABLE_SIDES>().0[..rules.side_count.div_ceil(TABLE_SIDES)];

    dispatch!(level.0, simd => {
        for column in &rules.columns {
            for ([low, high], word) in column.iter().zip(fail.words_mut()) {
                *word |= failing(simd, low, tables) | failing(simd, high, tables) << LANES;
            }
        }
    });
}

/// One bit for each predicate. The high half of a side's number selects its table, and the low half its byte there.
#[inline(always)]
fn failing<S: Simd>(simd: S, predicates: &Predicates, tables: &[[u8; TABLE_SIDES]]) -> u64 {
    let sides = u8x32::simd_from(simd, predicates.sides);
    let places = sides & (TABLE_SIDES as u8 - 1);

    let mut side_in_table = places;
    let mut counts = u8x32::splat(simd, 0);
    for table in tables {
        let table = u8x32::block_splat(u8x16::simd_from(simd, *table));
        let found = simd.swizzle_dyn_within_blocks_u8x32(table, places);
        counts = simd.select_u8x32(simd.simd_eq_u8x32(sides, side_in_table), found, counts);
        side_in_table += TABLE_SIDES as u8;
    }

    simd.to_bitmask_mask8x32(simd.simd_gt_u8x32(counts, u8x32::simd_from(simd, predicates.ranks)))
}
