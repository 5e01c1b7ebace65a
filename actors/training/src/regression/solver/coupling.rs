//! Keeps the sums of correlated tags consistent with each other.
//!
//! Sums are kept tag by tag. A weak effect builds up in the sums of every correlated tag long before it is significant, and each of them
//! would then claim all of it. The current batch shows how tags go together, so it tells how a change in one tag's effect moves the
//! residuals of earlier rows in the bins of another.

use super::{Point, Term};
use crate::regression::features::BINS_MAX;

/// Shrinks the mean change of a bin with few rows towards that of its cell, as a pseudo-count of rows.
const PRIOR_ROWS: f64 = 4.0;

/// The rows of a batch with their predictions before it was fitted, by cell. The default does nothing.
#[derive(Default)]
pub(super) struct Coupling(Vec<Vec<(usize, f64)>>);

impl Coupling {
    pub fn new<'a>(rows_by_cell: impl Iterator<Item = &'a [usize]>, points: &[Point]) -> Coupling {
        Coupling(
            rows_by_cell
                .map(|rows| rows.iter().map(|row| (*row, points[*row].prediction)).collect())
                .collect(),
        )
    }

    /// Updates a tag's sums for all changes of the predictions so far.
    pub fn apply(&self, term: &mut Term, points: &[Point]) {
        self.shift(term, points, -1.0);
    }

    /// The inverse of `apply`. A tag's own effect is changed between the two, so that a later `apply` adds only the changes of others.
    pub fn revert(&self, term: &mut Term, points: &[Point]) {
        self.shift(term, points, 1.0);
    }

    fn shift(&self, term: &mut Term, points: &[Point], sign: f64) {
        for (rows, sums) in self.0.iter().zip(&mut term.sums).filter(|(rows, _)| rows.len() > 1) {
            let mut bins = [[0.0; 2]; BINS_MAX];
            for (row, before) in rows {
                let [change, count] = &mut bins[usize::from(term.feature.bins[*row])];
                *change += points[*row].prediction - before;
                *count += 1.0;
            }
            let cell_mean = bins.iter().map(|[change, _]| change).sum::<f64>() / rows.len() as f64;
            for ([gradient, curvature], [change, count]) in sums.iter_mut().zip(bins) {
                *gradient += *curvature * (sign * (change - count * cell_mean) / (count + PRIOR_ROWS)) as f32;
            }
        }
    }
}
