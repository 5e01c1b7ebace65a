//! The most common range predicates as two bytes each, which vector instructions test for 32 offers at a time.
//!
//! A *side* is all upper, or all lower, limits of one tag. A predicate is stored as its side and the rank of its limit there. It fails if the
//! customer's value exceeds more limits of that side than this rank. So a decision searches each side once, and then only compares bytes.

use super::bits::{Bits, OfferSet};
use crate::TagValue;
use crate::affinity::tag_as_f64;

/// The sides that one layer of rules can have.
pub const SIDES_MAX: usize = 128;
/// The offers of one [`Predicates`].
pub const LANES: usize = 32;
/// The predicates that one offer can have in a layer's columns.
const COLUMNS_MAX: usize = 4;
/// A tag gets sides if at least one offer in this many has a limit on it. A rarer tag does not repay a pass over all offers.
const OFFERS_PER_LIMIT_MAX: usize = 200;
/// The rank of an empty place. No count exceeds it.
const NO_LIMIT: u8 = u8::MAX;

/// Limits that a number must not exceed, each with its offer.
pub(super) type Limits = Vec<(f64, u32)>;

/// By side: how many of its limits the customer's value exceeds.
#[derive(Clone, Debug)]
pub struct Exceeded(pub [u8; SIDES_MAX]);

impl Default for Exceeded {
    fn default() -> Self {
        Exceeded([0; SIDES_MAX])
    }
}

/// One predicate for each of 32 consecutive offers.
#[derive(Clone, Copy, Debug)]
#[repr(C, align(64))]
pub struct Predicates {
    pub sides: [u8; LANES],
    pub ranks: [u8; LANES],
}

/// The columns of one layer.
#[derive(Debug, Default)]
pub struct RuleColumns {
    /// Column n has the n-th predicate of every offer. An element covers one word of [`Bits`].
    pub columns: Vec<Box<[[Predicates; 2]]>>,
    pub side_count: usize,
}

/// The two sides of one tag.
#[derive(Debug)]
pub struct TagSides {
    /// The number of the upper side. The lower one follows it.
    first: usize,
    /// Distinct and ascending. Lower limits are negated.
    limits: [Box<[f64]>; 2],
    /// The offers with a predicate on either side.
    offers: OfferSet,
}

impl TagSides {
    /// Records what the value exceeds. NaN exceeds nothing, and a value that is no number makes the predicates unknown.
    #[inline(always)]
    pub fn apply(&self, value: &TagValue, exceeded: &mut Exceeded, unknown: &mut Bits, offer_count: usize) {
        let Some(number) = tag_as_f64(value) else { return self.offers.add_to(unknown, offer_count) };

        let [upper, lower] = &self.limits;
        exceeded.0[self.first] = rank(upper, number);
        exceeded.0[self.first + 1] = rank(lower, -number);
    }
}

impl RuleColumns {
    /// Moves a tag's upper and negated lower limits into the columns. Those that stay in the lists need another index.
    pub(super) fn take(&mut self, lists: [&mut Limits; 2], offer_count: usize) -> Option<TagSides> {
        let count = lists[0].len() + lists[1].len();
        if count == 0 || count * OFFERS_PER_LIMIT_MAX < offer_count || self.side_count == SIDES_MAX {
            return None;
        }

        let limits = lists.each_ref().map(|list| distinct_limits(list));
        if limits.iter().any(|limits| limits.len() > usize::from(NO_LIMIT)) {
            return None;
        }

        let first = self.side_count;
        let mut offers = Vec::new();
        for (list, limits) in lists.into_iter().zip(&limits) {
            let side = self.side_count as u8;
            self.side_count += 1;

            let placed = list.extract_if(.., |(limit, offer)| {
                self.try_place(*offer, side, rank(limits, *limit), offer_count)
            });
            offers.extend(placed.map(|(_, offer)| offer));
        }

        offers.sort_unstable();
        offers.dedup();
        Some(TagSides { first, limits, offers: OfferSet::from_sorted(offers, offer_count) })
    }

    fn try_place(&mut self, offer: u32, side: u8, rank: u8, offer_count: usize) -> bool {
        let (block, lane) = (offer as usize / LANES, offer as usize % LANES);

        for column in 0..COLUMNS_MAX {
            if column == self.columns.len() {
                let empty = Predicates { sides: [0; LANES], ranks: [NO_LIMIT; LANES] };
                self.columns.push(vec![[empty; 2]; offer_count.div_ceil(2 * LANES)].into());
            }

            let predicates = &mut self.columns[column].as_flattened_mut()[block];
            if predicates.ranks[lane] == NO_LIMIT {
                (predicates.sides[lane], predicates.ranks[lane]) = (side, rank);
                return true;
            }
        }
        false
    }
}

fn distinct_limits(list: &Limits) -> Box<[f64]> {
    let mut limits = Vec::from_iter(list.iter().map(|(limit, _)| *limit));
    limits.sort_unstable_by(f64::total_cmp);
    limits.dedup();
    limits.into()
}

/// How many of the limits are below the number.
#[inline(always)]
fn rank(limits: &[f64], number: f64) -> u8 {
    limits.partition_point(|limit| *limit < number) as u8
}
