//! A regression that accumulates: each batch of rows is fitted once, and then kept only as sums.
//!
//! The log-likelihood of earlier rows is replaced by its quadratic approximation: gradient and curvature by cell, tag and bin. A cell
//! is a combination of pools, such as an offer in a channel. The next batch is fitted together with these sums, starting from the last
//! solution (assumed density filtering). Memory depends on the cells and tags, not on the number of rows.

use super::coupling::Coupling;
use super::{LEVELS, Point, SWEEPS, Solver, Term};
use crate::regression::effect::{Effect, Prior};
use crate::regression::features::{Feature, assign_bins, candidates};
use crate::regression::{Loss, Pools, Regression, Row};
use playbook::TagNumber;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

/// The half-life of a row's weight.
pub const HALF_LIFE_MS: f64 = 30.0 * DAY_MS as f64;
/// The share of a cell's sums that is kept after a change in behaviour.
pub const RETAINED_AFTER_CHANGE: f64 = 0.02;
/// Only the largest cells are kept. They have per-tag sums as far as these fit into `BINS_MAX` bins of 8 bytes each.
const CELLS_MAX: usize = 20_000;
const BINS_MAX: usize = 4_000_000;
const TAGS_MAX: usize = 4_000;
/// The allowance and threshold of the two-sided CUSUM test that a cell's mean has moved, in standard errors of a batch.
const MEAN_CUSUM: (f64, f64) = (0.75, 5.0);
/// The threshold of the CUSUM test (Page 1954) that a cell's effects have halved, as a log-likelihood ratio.
const CUSUM_MAX: f64 = 10.0;
/// The unit of a numeric target, in standard errors of the first batch's mean: the prior then expects effects that batches can show.
const UNIT_ERRORS: f64 = 20.0;

/// The sufficient statistics of all rows so far. Gradients are stored as they would be with all of a cell's effects at zero.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct OnlineRegression {
    /// Cells with per-tag sums come first.
    cells: Vec<Cell>,
    terms: Vec<Term>,
    /// By level and pool: the last solution.
    means: [BTreeMap<Name, f64>; LEVELS],
    /// The divisor that scales the targets.
    unit: f64,
    /// The totals of [`Solver::noise`].
    noise: [f64; 2],
    latest: Option<Timestamp>,
    /// When behaviour last changed in a tenth of the traffic or more.
    pub changed_at: Option<Timestamp>,
    /// Rows so far, without decay.
    pub rows: u64,
    /// The finest pools with a row that [`is_estimated`](Row::is_estimated).
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    estimated: BTreeSet<Name>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Cell {
    pools: [Option<Name>; 3],
    pub rows: f64,
    pub gradient: f64,
    pub curvature: f64,
    cusum: f64,
    mean_cusum: f64,
}

impl OnlineRegression {
    /// Adds a batch that was observed around `at`. The model gets at most `features_max` features.
    pub fn add(&mut self, rows: &[Row<'_>], at: Timestamp, loss: Loss, features_max: usize) {
        if self.rows == 0 {
            self.unit = if loss == Loss::Logistic { 1.0 } else { UNIT_ERRORS * standard_error(rows) };
        }
        if rows.is_empty() || !self.unit.is_normal() {
            return;
        }
        let decay = self.decay_until(at);
        self.update_features(rows, decay);
        let cells = take(&mut self.cells);
        let (mut solver, effects) = self.restore(rows, &cells, loss);
        solver.features_max = features_max;
        let noise = solver.noise();
        self.noise = [0, 1].map(|ix| decay * self.noise[ix] + noise[ix]);
        solver.scale_weights(self.noise);
        let mut members: BTreeMap<Pools<'_>, Vec<usize>> = BTreeMap::new();
        rows.iter().enumerate().for_each(|(ix, row)| members.entry(row.pools).or_default().push(ix));
        if solver.forget(&mut self.terms, &members, &effects, decay) {
            self.changed_at = Some(at);
        }

        (0..2 * SWEEPS).for_each(|_| solver.update_means());
        if self.rows == 0 {
            solver.search(&mut self.terms);
        } else {
            // Acceptances are informative enough for a batch's own rows to share an effect among correlated tags.
            if loss == Loss::Squared {
                let rows_by_cell =
                    cells.iter().map(|cell| members.get(&cell.pools()).map_or(&[][..], Vec::as_slice));
                solver.coupling = Coupling::new(rows_by_cell, &solver.points);
            }
            self.terms.iter_mut().for_each(|term| term.is_in_model = true);
            solver.sweep(&mut self.terms);
            solver.select(&mut self.terms, f64::MIN_POSITIVE);
            self.terms.iter_mut().for_each(|term| solver.coupling.apply(term, &solver.points));
        }
        self.save(solver, &members);
        (self.latest, self.rows) = (self.latest.max(Some(at)), self.rows + rows.len() as u64);
    }

    /// The model of all rows so far.
    pub fn model(&self) -> Regression {
        let terms = self.terms.iter().filter(|term| term.is_in_model || term.feature.tag.is_none());
        let terms = terms.cloned().collect();
        let means = self.means.clone();
        let mut snapshot = OnlineRegression { terms, means, ..OnlineRegression::default() };
        let (solver, _) = snapshot.restore(&[], &self.cells, Loss::Squared);
        let examined = self.terms.iter().filter(|term| term.feature.used_bins() > 1);
        let examined = examined.filter_map(|term| term.feature.tag).collect();
        Regression { examined, ..solver.finish(&snapshot.terms, self.unit) }
    }

    /// Drops the sums of the tags that `keep` rejects. Returns whether any were dropped.
    pub fn retain_tags(&mut self, keep: &dyn Fn(TagNumber) -> bool) -> bool {
        let before = self.terms.len();
        self.terms.retain(|term| term.feature.tag.is_none_or(keep));
        self.terms.len() < before
    }

    /// The pools of each cell, and its rows after decay.
    pub fn counts(&self) -> impl Iterator<Item = (Pools<'_>, f64)> {
        self.cells.iter().map(|cell| (cell.pools(), cell.rows))
    }

    /// The share of the sums that remains at a later time.
    pub fn decay_until(&self, at: Timestamp) -> f64 {
        self.latest.map_or(1.0, |latest| (-at.since_ms(latest).max(0) as f64 / HALF_LIFE_MS).exp2())
    }

    /// Adds new tags and values, resets numeric tags whose values have outgrown their bins, and assigns the rows to bins.
    fn update_features(&mut self, rows: &[Row<'_>], decay: f64) {
        let find = |terms: &[Term], tag| terms.binary_search_by_key(&tag, |term| term.feature.tag);
        let is_well_binned =
            |tag| find(&self.terms, Some(tag)).is_ok_and(|ix| self.terms[ix].feature.is_well_binned());
        for feature in candidates(rows, &is_well_binned) {
            match find(&self.terms, feature.tag) {
                Ok(ix) if self.terms[ix].feature.is_outdated_by(&feature) => {
                    self.terms[ix] = Term::new(feature);
                }
                Ok(ix) => self.terms[ix].feature.add_values(feature),
                Err(ix) if self.terms.len() < TAGS_MAX => self.terms.insert(ix, Term::new(feature)),
                Err(_) => {}
            }
        }
        let mut features: Vec<&mut Feature> = self.terms.iter_mut().map(|term| &mut term.feature).collect();
        assign_bins(&mut features, rows, decay);
    }

    /// Returns a solver at the last solution, and each row's total tag effect at that solution.
    fn restore<'a>(&mut self, rows: &[Row<'a>], cells: &'a [Cell], loss: Loss) -> (Solver<'a>, Vec<f64>) {
        let point = |row: &Row<'_>| {
            let target = row.target / self.unit;
            let prediction = row.offset / self.unit;
            Point { target, prediction, weight: row.weight, ..Point::default() }
        };
        let mut solver = Solver::new(rows, rows.iter().map(point).collect(), cells, loss, self.terms.len());
        for pool in &mut solver.pools[LEVELS - 1] {
            pool.is_estimated |= pool.name.is_some_and(|name| self.estimated.contains(name));
        }
        let estimated = solver.pools[LEVELS - 1].iter().filter(|pool| pool.is_estimated);
        self.estimated = estimated.filter_map(|pool| pool.name.cloned()).collect();

        let mut effects = vec![0.0; rows.len()];
        for (level, pools) in solver.pools.iter_mut().enumerate() {
            for (ix, pool) in pools.iter_mut().enumerate() {
                let name = pool.name.cloned().unwrap_or_default();
                pool.shift(
                    self.means[level].get(&name).copied().unwrap_or(0.0),
                    &mut solver.points,
                    &mut solver.cells,
                    loss,
                );
                for term in self.terms.iter_mut().take_while(|_| ix < solver.pools_max) {
                    let Some(mut mean) = term.saved[level].remove(&name) else { continue };
                    mean.resize(term.feature.bin_count(), 0.0);
                    for row in pool.rows.iter().map(|row| *row as usize) {
                        effects[row] += mean[usize::from(term.feature.bins[row])];
                    }
                    term.shift_cells(&pool.cells, &mut solver.cells, &mean);
                    term.effects[level].resize(ix, Effect::default());
                    term.effects[level].push(Effect { mean: mean.into(), ..Effect::default() });
                }
            }
            solver.priors[level] =
                Prior::estimate(self.terms.iter().map(|term| term.counts[level]), self.terms.len());
        }
        solver.points.iter_mut().zip(&effects).for_each(|(point, effect)| point.shift(*effect, loss));
        (Solver { accumulates: true, ..solver }, effects)
    }

    /// Adds the rows to their cells, and subtracts the solution from the gradients.
    fn save(&mut self, mut solver: Solver<'_>, members: &BTreeMap<Pools<'_>, Vec<usize>>) {
        let target_cells = self.arrange_cells(take(&mut solver.cells), members, &solver.points);
        for term in &mut self.terms {
            let bins = take(&mut term.feature.bins);
            for (rows, target_cell) in members.values().zip(&target_cells) {
                let sums = &mut term.sums[*target_cell];
                sums.resize(term.feature.bin_count(), [0.0; 2]);
                for row in rows {
                    let sum = &mut sums[usize::from(bins[*row])];
                    let point = &solver.points[*row];
                    *sum = [sum[0] + point.gradient as f32, sum[1] + point.curvature as f32];
                }
            }
        }
        for (level, pools) in solver.pools.iter().enumerate() {
            let mut cells_by_pool: BTreeMap<Option<Name>, Vec<u32>> = BTreeMap::new();
            for (cell, ix) in self.cells.iter().zip(0..) {
                let name = level.checked_sub(1).and_then(|pool_level| cell.pools[pool_level].clone());
                cells_by_pool.entry(name).or_default().push(ix);
            }
            let means = pools.iter().map(|pool| (pool.name.cloned().unwrap_or_default(), pool.mean));
            self.means[level] = means.collect();
            let cells: Vec<Vec<u32>> = pools
                .iter()
                .map(|pool| cells_by_pool.remove(&pool.name.cloned()).unwrap_or_default())
                .collect();
            for (pool, cells) in pools.iter().zip(&cells) {
                cells.iter().for_each(|cell| self.cells[*cell as usize].shift(-pool.mean));
            }
            for term in &mut self.terms {
                term.saved[level].clear();
                let effects = take(&mut term.effects[level]).into_iter().zip(pools.iter().zip(&cells));
                for (effect, (pool, cells)) in effects.filter(|(effect, _)| !effect.mean.is_empty()) {
                    let negated: Vec<f64> = effect.mean.iter().map(|mean| -mean).collect();
                    term.shift_cells(cells, &mut self.cells, &negated);
                    term.saved[level].insert(pool.name.cloned().unwrap_or_default(), effect.mean.to_vec());
                }
            }
        }
    }

    /// Adds the rows to the means of their cells, and keeps the largest cells. For each group of `members`, returns the cell that receives
    /// its per-tag sums: its own if there is capacity, otherwise a coarser, shared one.
    fn arrange_cells(
        &mut self,
        cells: Vec<Cell>,
        members: &BTreeMap<Pools<'_>, Vec<usize>>,
        points: &[Point],
    ) -> Vec<usize> {
        type Key = [Option<Name>; 3];
        let candidate_keys = |pools: Pools<'_>| -> [Key; 3] {
            [pools, [pools[0], pools[1], None], [None; 3]].map(|pools| pools.map(|name| name.cloned()))
        };
        let mut by_key: BTreeMap<Key, (Option<usize>, Cell)> =
            cells.into_iter().enumerate().map(|(ix, cell)| (cell.pools.clone(), (Some(ix), cell))).collect();
        for (pools, rows) in members {
            let cell = &mut by_key.entry(pools.map(|name| name.cloned())).or_default().1;
            cell.rows += rows.len() as f64;
            cell.gradient += rows.iter().map(|row| points[*row].gradient).sum::<f64>();
            cell.curvature += rows.iter().map(|row| points[*row].curvature).sum::<f64>();
        }
        let capacity = BINS_MAX / self.terms.iter().map(|term| term.feature.bin_count()).sum::<usize>();
        let mut sizes: BTreeMap<Key, f64> = BTreeMap::new();
        for (key, (_, cell)) in &by_key {
            let keys = candidate_keys(key.each_ref().map(Option::as_ref));
            for candidate in keys.into_iter().take(if by_key.len() > capacity.min(CELLS_MAX) { 3 } else { 1 })
            {
                *sizes.entry(candidate).or_default() += cell.rows;
            }
        }
        let mut order: Vec<(Key, f64)> = sizes.into_iter().collect();
        order.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
        order.truncate(CELLS_MAX);
        let index_by_key: BTreeMap<&Key, usize> = order.iter().map(|(key, _)| key).zip(0..capacity).collect();
        let mut old_indices = Vec::new();
        for (key, _) in &order {
            let (ix, cell) = by_key.remove(key).unwrap_or_default();
            old_indices.push(ix);
            self.cells.push(Cell { pools: key.clone(), ..cell });
        }
        for term in &mut self.terms {
            let take_sums =
                |ix: &Option<usize>| ix.and_then(|ix| term.sums.get_mut(ix)).map(take).unwrap_or_default();
            term.sums = old_indices.iter().take(capacity).map(take_sums).collect();
        }
        let target_cell =
            |pools: &Pools<'_>| candidate_keys(*pools).iter().find_map(|key| index_by_key.get(key).copied());
        members.keys().map(|pools| target_cell(pools).unwrap_or(0)).collect()
    }
}

impl Solver<'_> {
    /// Decays all cells, and discounts those whose new rows contradict them. Returns whether these are a tenth of all rows or more.
    fn forget(
        &mut self,
        terms: &mut [Term],
        members: &BTreeMap<Pools<'_>, Vec<usize>>,
        effects: &[f64],
        decay: f64,
    ) -> bool {
        let mut changed = 0.0;
        let mut total = 0.0;
        for (ix, cell) in self.cells.iter_mut().enumerate() {
            let rows = members.get(&cell.pools()).cloned().unwrap_or_default();
            let sum = |summand: &dyn Fn(&Point, f64) -> f64| {
                rows.iter().map(|row| summand(&self.points[*row], effects[*row])).sum::<f64>()
            };
            let gradient = sum(&|point, _| point.gradient);
            let curvature = sum(&|point, _| point.curvature);
            let variance =
                curvature.max(sum(&|point, _| point.gradient.powi(2))) + curvature.powi(2) / cell.curvature;
            if variance > 0.0 {
                cell.mean_cusum += gradient / variance.sqrt();
                cell.mean_cusum -= cell.mean_cusum.clamp(-MEAN_CUSUM.0, MEAN_CUSUM.0);
            }
            let mean = sum(&|point, effect| point.curvature * effect) / curvature;
            let gain = |point: &Point, step: f64| step * (point.gradient - point.curvature * step / 2.0);
            cell.cusum = (cell.cusum + sum(&|point, effect| gain(point, (mean - effect) / 2.0))).max(0.0);
            let mut decay = decay;
            total += cell.rows;
            if cell.cusum > CUSUM_MAX {
                (decay, changed, cell.cusum) = (decay * RETAINED_AFTER_CHANGE, changed + cell.rows, 0.0);
            }
            let mut mean_decay = decay;
            if cell.mean_cusum.abs() > MEAN_CUSUM.1 {
                (mean_decay, cell.mean_cusum) = (decay * RETAINED_AFTER_CHANGE, 0.0);
            }
            (cell.rows, cell.gradient, cell.curvature) =
                (cell.rows * decay, cell.gradient * mean_decay, cell.curvature * mean_decay);
            let sums = terms.iter_mut().filter_map(|term| term.sums.get_mut(ix));
            sums.flatten().flatten().for_each(|sum| *sum *= decay as f32);
        }
        changed > total / 10.0
    }
}

impl Term {
    /// Adds the sums of these cells to a histogram. Each cell's mean residual is its current one, not that of the time of its rows.
    pub(super) fn add_cells(&self, members: &[u32], cells: &[Cell], histogram: &mut [(f64, f64)]) {
        for (sums, cell) in
            members.iter().map_while(|ix| Some((self.sums.get(*ix as usize)?, &cells[*ix as usize])))
        {
            let total = |part: usize| sums.iter().map(|sum| f64::from(sum[part])).sum::<f64>();
            let shift = cell.gradient / cell.curvature.max(1e-9) - total(0) / total(1).max(1e-9);
            for (bin, [gradient, curvature]) in
                histogram.iter_mut().zip(sums.iter().map(|sum| sum.map(f64::from)))
            {
                *bin = (bin.0 + gradient + shift * curvature, bin.1 + curvature);
            }
        }
    }

    /// Updates the gradients of these cells for a change of the effect, by bin.
    pub(super) fn shift_cells(&mut self, members: &[u32], cells: &mut [Cell], steps: &[f64]) {
        for ix in members.iter().map(|ix| *ix as usize) {
            let Some(sums) = self.sums.get_mut(ix) else { break };
            let mut weighted_step = 0.0;
            let mut total_curvature = 1e-9;
            for ([gradient, curvature], step) in sums.iter_mut().zip(steps) {
                *gradient -= *curvature * *step as f32;
                (weighted_step, total_curvature) =
                    (weighted_step + f64::from(*curvature) * step, total_curvature + f64::from(*curvature));
            }
            cells[ix].shift(weighted_step / total_curvature);
        }
    }
}

impl Cell {
    pub fn pools(&self) -> Pools<'_> {
        self.pools.each_ref().map(Option::as_ref)
    }

    pub fn shift(&mut self, step: f64) {
        self.gradient -= self.curvature * step;
    }
}

fn standard_error(rows: &[Row<'_>]) -> f64 {
    let squares: f64 = rows.iter().map(|row| (row.weight * (row.target - row.offset)).powi(2)).sum();
    squares.sqrt() / rows.iter().map(|row| row.weight).sum::<f64>()
}
