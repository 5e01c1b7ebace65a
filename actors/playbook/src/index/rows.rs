//! The offers in descending order of value, each with its quantised affinities, as the ranker reads them.
//!
//! The ranker visits offers in this order and stops when the rest can't win, so it reads memory in one direction. A row's terms are padded to
//! whole blocks, which vector instructions sum without a remainder.

use super::affinity::AffinityIndex;
use crate::base::sort::SharedSort;

/// Rows hold the terms of features below this number. Any others are summed by postings.
pub const ROW_FEATURES: usize = 1 << u16::BITS;
pub const BLOCK_TERMS: usize = 8;

#[derive(Debug, Default)]
pub struct Rows {
    rows: Box<[Row]>,
    /// By offer: the position of its row.
    positions: Box<[u32]>,
    /// By position. Apart from `rows`, because a scan reads only these for most offers. A last entry marks the end.
    spans: Box<[Span]>,
    blocks: Box<[TermBlock]>,
}

#[derive(Clone, Copy, Debug)]
pub struct Row {
    pub offer: u32,
    /// An upper bound on ln(V x L) if V is constant, and otherwise on ln(L). Includes the offer's rounding slack.
    pub ceiling: f32,
}

/// Where a row's terms are.
#[derive(Clone, Copy, Debug)]
pub struct Span {
    blocks_start: u32,
    /// The weight of one quantisation step.
    step: f32,
}

/// Half a cache line of terms. Unused ones have no weight.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C, align(32))]
pub struct TermBlock {
    pub features: [u16; BLOCK_TERMS],
    /// In steps.
    pub weights: [i16; BLOCK_TERMS],
}

impl Rows {
    /// `ceilings` are by offer. A NaN must not prune its offer, so it comes first.
    pub(super) fn new(ceilings: &[f32], affinity: &AffinityIndex) -> Rows {
        let key = |offer: u32| {
            Some(ceilings[offer as usize]).filter(|bound| !bound.is_nan()).unwrap_or(f32::INFINITY)
        };
        let mut order: Vec<u32> = (0..ceilings.len() as u32).collect();
        order.shared_sort_by(|a, b| key(*b).total_cmp(&key(*a)));

        let mut rows = Vec::with_capacity(order.len());
        let mut positions = vec![0; order.len()];
        let mut spans = Vec::with_capacity(order.len() + 1);
        let mut blocks = Vec::new();
        for offer in order {
            let step = step_size(affinity.exact_row(offer).map(|(_, weight)| weight));
            let blocks_start = blocks.len() as u32;
            let terms = affinity.exact_row(offer).filter(|(feature, _)| (*feature as usize) < ROW_FEATURES);
            for (ix, (feature, weight)) in terms.enumerate() {
                if ix % BLOCK_TERMS == 0 {
                    blocks.push(TermBlock::default());
                }
                let block = &mut blocks[blocks_start as usize + ix / BLOCK_TERMS];
                block.features[ix % BLOCK_TERMS] = feature as u16;
                block.weights[ix % BLOCK_TERMS] = quantise(weight, step);
            }

            positions[offer as usize] = rows.len() as u32;
            rows.push(Row { offer, ceiling: ceilings[offer as usize] });
            spans.push(Span { blocks_start, step });
        }

        spans.push(Span { blocks_start: blocks.len() as u32, step: 0.0 });
        Rows { rows: rows.into(), positions: positions.into(), spans: spans.into(), blocks: blocks.into() }
    }

    /// The offers in the order of their rows.
    pub fn offers(&self) -> impl Iterator<Item = u32> {
        self.rows.iter().map(|row| row.offer)
    }

    #[inline]
    pub fn position(&self, offer: u32) -> u32 {
        self.positions[offer as usize]
    }

    #[inline]
    pub fn at(&self, position: u32) -> &Row {
        &self.rows[position as usize]
    }

    #[inline]
    pub fn span(&self, position: u32) -> &Span {
        &self.spans[position as usize]
    }

    /// A row's terms, and the weight of one step.
    #[inline(always)]
    pub fn terms(&self, position: u32) -> (&[TermBlock], f32) {
        let (span, next) = (self.span(position), self.span(position + 1));
        (&self.blocks[span.blocks_start as usize..next.blocks_start as usize], span.step)
    }

    /// The terms of all rows, padding included.
    #[inline]
    pub fn term_count(&self) -> usize {
        self.blocks.len() * BLOCK_TERMS
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        size_of_val(&*self.rows)
            + size_of_val(&*self.positions)
            + size_of_val(&*self.spans)
            + size_of_val(&*self.blocks)
    }
}

/// The smallest step that can represent all weights of a row.
pub(super) fn step_size(weights: impl Iterator<Item = f64>) -> f32 {
    (weights.fold(0.0, |largest, weight| weight.abs().max(largest)) / f64::from(i16::MAX)) as f32
}

/// The nearest whole number of steps. The conversion saturates, and gives 0 for NaN.
pub(super) fn quantise(weight: f64, step: f32) -> i16 {
    (weight / f64::from(step)).round() as i16
}
