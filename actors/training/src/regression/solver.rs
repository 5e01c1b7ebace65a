//! Fits a regression: screens all tags, updates the effects of the promising ones in turn, drops the rest, and calibrates.

pub(super) mod sums;
mod coupling;

use super::effect::{ByBin, Effect, Histogram, Prior};
use super::features::{BINS_MAX, Feature, features_of};
use super::{Linear, Loss, OWN_TAGS_MAX, Pools, Regression, Row};
use coupling::Coupling;
use learning::binary_features::FEATURES_MAX;
use playbook::base::sort::SharedSort;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use sums::Cell;

/// Per round, the explained variance that a tag needs to be tried, and to be kept, in units of the noise. One parameter explains 1 by
/// chance.
const ROUNDS: [(f64, f64); 3] = [(0.006, 0.006), (0.006, 0.03), (0.03, 0.075)];
/// Passes over all tried tags per round.
const SWEEPS: usize = 3;
/// Maximum tags added per round.
const TRIED_MAX: usize = 96;
/// All rows, and the three levels of pools.
const LEVELS: usize = 4;
/// A smaller pool has only a mean.
const POOL_ROWS_MIN: f64 = 8.0;
/// An accumulated effect that explains less is zero, which keeps large models sparse.
const EXPLAINED_MIN: f64 = 0.1;
/// Maximum pools per level with their own effects, and maximum pools times tags. The largest pools are chosen.
const POOLS_MAX: usize = 512;
const PAIRS_MAX: usize = 400_000;
/// Prior variances of the mean of all rows, and of a pool's.
const MEAN_VARIANCES: (f64, f64) = (20.0, 0.25);
/// The prior variance of a mean that other data has estimated is at most the first of these divided by the number of such pools, or the
/// second. Among thousands, the highest corrections would otherwise be luck, and outrank what that data knows of each customer.
const ESTIMATED_VARIANCES: (f64, f64) = (2.0, 0.005);
/// The weight of the initial variance of pool means, as a pseudo-count of pools.
const PRIOR_POOL_COUNT: f64 = 4.0;
/// Log-odds move by this much at most in one update: Newton's method overshoots where acceptances are rare.
const STEP_MAX: f64 = 1.0;
/// A target is scaled to the standard deviation of logistic noise, so that one prior suits both losses.
const LOGISTIC_NOISE: f64 = 2.2;
/// The prior precision of the calibration slope, around 1, and its range.
const SLOPE_PRECISION: f64 = 25.0;
const SLOPES: (f64, f64) = (0.5, 1.25);

struct Pool<'a> {
    name: Option<&'a Name>,
    rows: Vec<u32>,
    /// Cell indices, ascending.
    cells: Vec<u32>,
    /// The number of rows, including those accumulated in its cells.
    size: f64,
    mean: f64,
    variance: f64,
    /// See [`Row::is_estimated`].
    is_estimated: bool,
}

/// A feature with its effects.
#[derive(Clone, Serialize, Deserialize)]
struct Term {
    feature: Feature,
    /// By level and pool; all empty unless it is in the model.
    #[serde(skip)]
    effects: [Vec<Effect>; LEVELS],
    counts: [Prior; LEVELS],
    explained: f64,
    is_in_model: bool,
    /// By cell and bin: the gradient and curvature of earlier batches.
    sums: Vec<Vec<[f32; 2]>>,
    /// The effects between two batches, by level and pool.
    saved: [BTreeMap<Name, Vec<f64>>; LEVELS],
}

/// A row, with its prediction so far.
#[derive(Clone, Copy, Default)]
struct Point {
    target: f64,
    weight: f64,
    prediction: f64,
    gradient: f64,
    curvature: f64,
}

struct Solver<'a> {
    loss: Loss,
    points: Vec<Point>,
    /// By level, the largest first.
    pools: [Vec<Pool<'a>>; LEVELS],
    pools_max: usize,
    features_max: usize,
    /// Whether it fits a batch of [`sums::OnlineRegression`], whose bins and weights have to stay as they are.
    accumulates: bool,
    cells: Vec<Cell>,
    coupling: Coupling,
    priors: [Prior; LEVELS],
}

pub(super) fn fit(rows: &[Row<'_>], loss: Loss) -> Regression {
    let mut terms: Vec<Term> = features_of(rows).into_iter().map(Term::new).collect();
    let (centre, unit) = standardise(rows, loss);
    let point = |row: &Row<'_>| {
        let (target, prediction) = match loss {
            Loss::Logistic => (row.target, row.offset),
            Loss::Squared => ((row.target - row.offset - centre) / unit, 0.0),
        };
        Point { target, prediction, weight: row.weight, ..Point::default() }
    };
    let mut solver = Solver::new(rows, rows.iter().map(point).collect(), &[], loss, terms.len());
    for _ in 0..2 * SWEEPS {
        solver.scale_weights(solver.noise());
        solver.update_means();
    }
    solver.search(&mut terms);
    let examined = terms.iter().filter_map(|term| term.feature.tag).collect();
    // The channel feature is always kept.
    terms.retain(|term| term.is_in_model || term.feature.tag.is_none());
    let mut model = Regression { examined, ..solver.finish(&terms, unit) };
    if loss == Loss::Squared {
        model.shared.intercept += centre;
        model.held_out.iter_mut().zip(rows).for_each(|(value, row)| *value += centre + row.offset);
    }
    model
}

impl<'a> Solver<'a> {
    fn new(rows: &[Row<'a>], points: Vec<Point>, cells: &'a [Cell], loss: Loss, terms: usize) -> Self {
        Solver {
            loss,
            points,
            pools: pools_of(rows, cells),
            pools_max: POOLS_MAX.min(PAIRS_MAX / terms.max(1)),
            features_max: FEATURES_MAX,
            accumulates: false,
            cells: cells.to_vec(),
            coupling: Coupling::default(),
            priors: [Prior::estimate(std::iter::empty(), terms); LEVELS],
        }
    }

    /// Fits the effects, starting from none.
    fn search(&mut self, terms: &mut [Term]) {
        for (tried_min, kept_min) in ROUNDS {
            self.screen(terms, tried_min);
            (0..SWEEPS).for_each(|_| self.sweep(terms));
            self.select(terms, kept_min);
        }
        (0..SWEEPS).for_each(|_| self.sweep(terms));
    }

    /// The curvature of the likelihood, and the variance of its gradient.
    fn noise(&self) -> [f64; 2] {
        let mut expected = 0.0;
        let mut observed = 0.0;
        for point in &self.points {
            let squared = self.loss.residual(point.target, point.prediction).0.powi(2) + 1e-3;
            expected += point.weight * if self.loss == Loss::Logistic { squared } else { 1.0 };
            observed += point.weight * point.weight * squared;
        }
        [expected, observed]
    }

    /// Scales the weights so that curvature and gradient variance match (the sandwich estimate). This accounts for the noise of a numeric
    /// target, and for the information lost through unequal weights.
    fn scale_weights(&mut self, [expected, observed]: [f64; 2]) {
        for point in &mut self.points {
            point.weight *= expected / observed;
            point.shift(0.0, self.loss);
        }
    }

    fn step_max(&self) -> f64 {
        if self.loss == Loss::Logistic { STEP_MAX } else { f64::MAX }
    }

    fn update_means(&mut self) {
        let step_max = self.step_max();
        for (level, pools) in self.pools.iter_mut().enumerate() {
            let variances = [false, true].map(|is_estimated| {
                let alike = pools.iter().filter(|pool| pool.is_estimated == is_estimated);
                let count = alike.clone().count() as f64;
                let squares: f64 = alike.map(|pool| pool.mean * pool.mean + pool.variance).sum();
                let variance = (squares + PRIOR_POOL_COUNT * MEAN_VARIANCES.1) / (count + PRIOR_POOL_COUNT);
                let estimated_max = (ESTIMATED_VARIANCES.0 / count).max(ESTIMATED_VARIANCES.1);
                if is_estimated { variance.min(estimated_max) } else { variance }
            });

            for pool in pools {
                let prior_variance =
                    if level == 0 { MEAN_VARIANCES.0 } else { variances[usize::from(pool.is_estimated)] };
                let points = pool.rows.iter().map(|row| &self.points[*row as usize]);
                let cells = pool.cells.iter().map(|cell| &self.cells[*cell as usize]);
                let earlier =
                    cells.fold((0.0, 0.0), |sum, cell| (sum.0 + cell.gradient, sum.1 + cell.curvature));
                let (gradient, curvature) =
                    points.fold(earlier, |sum, point| (sum.0 + point.gradient, sum.1 + point.curvature));
                pool.variance = 1.0 / (curvature + 1.0 / prior_variance);
                let step =
                    ((gradient - pool.mean / prior_variance) * pool.variance).clamp(-step_max, step_max);
                pool.shift(step, &mut self.points, &mut self.cells, self.loss);
            }
        }
    }

    /// Adds the tags that would explain the most variance to the model.
    fn screen(&self, terms: &mut [Term], explained_min: f64) {
        let mut excluded: Vec<&mut Term> = terms.iter_mut().filter(|term| !term.is_in_model).collect();
        for term in &mut excluded {
            term.explained = 0.0;
            for level in 0..LEVELS {
                let (effects, counts) = self.posterior(term, level);
                term.counts[level] = counts;
                term.explained += effects.iter().map(|effect| effect.explained).sum::<f64>();
            }
        }
        excluded.shared_sort_by(|a, b| b.explained.total_cmp(&a.explained));
        excluded
            .into_iter()
            .take(TRIED_MAX)
            .for_each(|term| term.is_in_model = term.explained >= explained_min);
    }

    /// Updates the effects in the model, the strongest first, and then the priors.
    fn sweep(&mut self, terms: &mut [Term]) {
        let mut in_model: Vec<&mut Term> = terms.iter_mut().filter(|term| term.is_in_model).collect();
        in_model.shared_sort_by(|a, b| b.explained.total_cmp(&a.explained));
        for term in in_model {
            self.coupling.apply(term, &self.points);
            for level in 0..LEVELS {
                let (effects, counts) = self.posterior(term, level);
                term.counts[level] = counts;
                self.replace(term, level, effects, self.step_max());
            }
            self.coupling.revert(term, &self.points);
            term.explained = term.effects.iter().flatten().map(|effect| effect.explained).sum();
        }
        if self.loss == Loss::Squared && !self.accumulates {
            self.scale_weights(self.noise());
        }
        self.update_means();
        let estimate = |level| Prior::estimate(terms.iter().map(|term| term.counts[level]), terms.len());
        self.priors = std::array::from_fn(estimate);
    }

    /// Drops the tags that explain too little. While the others have too many features, coarsens or drops the one that loses least.
    fn select(&mut self, terms: &mut [Term], explained_min: f64) {
        for term in terms.iter_mut().filter(|term| term.is_in_model && term.explained < explained_min) {
            self.clear(term);
            term.is_in_model = false;
        }
        let size = |term: &Term| {
            usize::from(term.is_in_model || term.feature.tag.is_none()) * term.feature.bin_count()
        };
        // Merging the bins of a trend loses about the inverse of their number.
        let loss = |term: &Term| {
            let size = term.feature.bin_count() as f64;
            let has_trend = !term.feature.trend.is_empty();
            term.explained / size * if has_trend { 2.0 / size } else { 1.0 }
        };
        while terms.iter().map(|term| size(term).saturating_sub(1)).sum::<usize>() > self.features_max {
            let tags = terms.iter_mut().filter(|term| term.is_in_model && term.feature.tag.is_some());
            let Some(term) = tags.min_by(|a, b| loss(a).total_cmp(&loss(b))) else { break };
            self.clear(term);
            if term.feature.trend.is_empty() || self.accumulates {
                term.is_in_model = false;
            } else {
                term.feature.coarsen();
            }
        }
    }

    fn posterior(&self, term: &Term, level: usize) -> (Vec<Effect>, Prior) {
        if term.feature.used_bins() < 2 {
            return Default::default();
        }
        let histogram = |(ix, pool): (usize, &Pool<'_>)| {
            let mut sums = [(0.0, 1e-9); BINS_MAX];
            for row in &pool.rows {
                let point = &self.points[*row as usize];
                let sum = &mut sums[usize::from(term.feature.bins[*row as usize])];
                *sum = (sum.0 + point.gradient, sum.1 + point.curvature);
            }
            term.add_cells(&pool.cells, &self.cells, &mut sums);
            let (mut gradient, curvature): (ByBin, ByBin) =
                sums[..term.feature.bin_count()].iter().copied().unzip();
            let current = term.effects[level].get(ix).map_or(&[][..], |effect| &effect.mean);
            current.iter().enumerate().for_each(|(bin, mean)| gradient[bin] += curvature[bin] * mean);
            Histogram { gradient, curvature }
        };
        let pools =
            self.pools[level].iter().take(self.pools_max).take_while(|pool| pool.size >= POOL_ROWS_MIN);
        let histograms: Vec<Histogram> = pools.enumerate().map(histogram).collect();
        let (mut effects, counts) = self.priors[level].posterior(&term.feature, &histograms);
        let negligible =
            effects.iter_mut().filter(|effect| self.accumulates && effect.explained < EXPLAINED_MIN);
        negligible.for_each(|effect| *effect = Effect::default());
        (effects, counts)
    }

    fn clear(&mut self, term: &mut Term) {
        let has_effect = term.effects.iter().flatten().any(|effect| !effect.mean.is_empty());
        if has_effect {
            self.coupling.apply(term, &self.points);
            (0..LEVELS).for_each(|level| self.replace(term, level, Vec::new(), f64::MAX));
            self.coupling.revert(term, &self.points);
        }
        term.effects = Default::default();
    }

    /// Moves a tag's effects towards new ones, and the predictions with them.
    fn replace(&mut self, term: &mut Term, level: usize, mut effects: Vec<Effect>, step_max: f64) {
        effects.resize(effects.len().max(term.effects[level].len()), Effect::default());
        for (ix, (effect, pool)) in effects.iter_mut().zip(&self.pools[level]).enumerate() {
            let current = term.effects[level].get(ix).map_or(&[][..], |effect| &effect.mean);
            let value = |mean: &[f64], bin: usize| mean.get(bin).copied().unwrap_or(0.0);
            let bins = 0..current.len().max(effect.mean.len());
            let mut steps: ByBin = bins.map(|bin| value(&effect.mean, bin) - value(current, bin)).collect();
            let largest = steps.iter().fold(0.0, |largest: f64, step| largest.max(step.abs()));
            // A step that changes nothing is not worth a pass over the rows.
            let step_fraction = if effect.mean.is_empty() {
                f64::from(largest > 0.0)
            } else if largest < 1e-3 && effect.explained > 0.0 {
                0.0
            } else {
                (step_max / largest).min(1.0)
            };
            for (bin, mean) in effect.mean.iter_mut().enumerate() {
                steps[bin] *= step_fraction;
                *mean = value(current, bin) + steps[bin];
            }
            if step_fraction == 0.0 {
                continue;
            }
            term.shift_cells(&pool.cells, &mut self.cells, &steps);
            for row in &pool.rows {
                let step = steps[usize::from(term.feature.bins[*row as usize])];
                self.points[*row as usize].shift(step, self.loss);
            }
        }
        term.effects[level] = effects;
    }

    /// Scales all effects by the slope that predicts held-out rows best (Platt scaling), and writes them as weights.
    fn finish(&self, terms: &[Term], unit: f64) -> Regression {
        let (held_out, parameters) = self.held_out(terms);
        let (shift, slope) = self.calibrate(&held_out);
        let linear = |level: usize, ix: usize| {
            let mut linear = Linear::default();
            if level == 0 || terms.iter().any(|term| ix < term.effects[level].len()) {
                for (term, effect) in terms.iter().zip(kept_effects(terms, level, ix)) {
                    term.feature.append_weights(effect, &mut linear);
                }
            }
            let mean = self.pools[level][ix].mean + if level == 0 { shift } else { 0.0 };
            linear.weights.iter_mut().for_each(|weight| *weight *= slope * unit);
            Linear { intercept: (mean + slope * linear.intercept) * unit, ..linear }
        };
        let linear_by_pool = |level: usize| {
            let pools = self.pools[level].iter().enumerate();
            pools.filter_map(|(ix, pool)| Some((Name::clone(pool.name?), linear(level, ix)))).collect()
        };
        let mut importance: Vec<_> =
            terms.iter().filter_map(|term| Some((term.feature.tag?, term.explained))).collect();
        let explained = importance.iter().map(|(_, explained)| explained).sum::<f64>().max(f64::MIN_POSITIVE);
        importance.iter_mut().for_each(|(_, share)| *share /= explained);
        importance.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
        Regression {
            features: terms.iter().flat_map(|term| term.feature.features()).collect(),
            shared: linear(0, 0),
            pools: [1, 2, 3].map(linear_by_pool),
            importance,
            examined: Vec::new(),
            held_out: held_out
                .iter()
                .map(|(means, effects)| (means + shift + slope * effects) * unit)
                .collect(),
            parameters,
        }
    }

    /// Each row's leave-one-out prediction, split into means and effects: a row moves its own prediction by its gradient times the
    /// posterior variance. Also returns the effective number of parameters.
    fn held_out(&self, terms: &[Term]) -> (Vec<(f64, f64)>, f64) {
        // The sum of effects, its variance, and the variance of the means.
        let mut sums = vec![[0.0; 3]; self.points.len()];
        for (level, pools) in self.pools.iter().enumerate() {
            for (ix, pool) in pools.iter().enumerate() {
                pool.rows.iter().for_each(|row| sums[*row as usize][2] += pool.variance);
                for (term, effect) in
                    terms.iter().filter_map(|term| Some((term, term.effects[level].get(ix)?)))
                {
                    for row in pool.rows.iter().map(|row| *row as usize) {
                        let bin = usize::from(term.feature.bins[row]);
                        sums[row][0] += effect.mean[bin];
                        sums[row][1] += effect.variance[bin];
                    }
                }
            }
        }
        let mut parameters = 0.0;
        let leave_out = |(point, [effects, effects_variance, means_variance]): (&Point, [f64; 3])| {
            let leverage = point.curvature * (effects_variance + means_variance);
            parameters += leverage;
            let influence = point.gradient / (1.0 - leverage.min(0.5));
            (point.prediction - effects - influence * means_variance, effects - influence * effects_variance)
        };
        let held_out = self.points.iter().zip(sums).map(leave_out).collect();
        (held_out, parameters)
    }

    /// Fits the shift of all predictions and the slope of the effects by alternating Newton steps.
    fn calibrate(&self, held_out: &[(f64, f64)]) -> (f64, f64) {
        let mut shift = 0.0;
        let mut slope = 1.0;
        for iteration in 0..4 * SWEEPS {
            let is_slope = iteration % 2 == 0;
            let (mut gradient, mut curvature) =
                if is_slope { (SLOPE_PRECISION * (1.0 - slope), SLOPE_PRECISION) } else { (-shift, 1.0) };
            for (point, (means, effects)) in self.points.iter().zip(held_out) {
                let (residual, loss_curvature) =
                    self.loss.residual(point.target, means + shift + slope * effects);
                let direction = if is_slope { *effects } else { 1.0 };
                gradient += point.weight * residual * direction;
                curvature += point.weight * loss_curvature * direction * direction;
            }
            if is_slope {
                slope = (slope + gradient / curvature).clamp(SLOPES.0, SLOPES.1);
            } else {
                shift += (gradient / curvature).clamp(-STEP_MAX, STEP_MAX);
            }
        }
        (shift, slope)
    }
}

impl Term {
    fn new(feature: Feature) -> Term {
        let (effects, counts, sums, saved) = Default::default();
        Term { feature, effects, counts, explained: 0.0, is_in_model: false, sums, saved }
    }
}

impl Pool<'_> {
    fn shift(&mut self, step: f64, points: &mut [Point], cells: &mut [Cell], loss: Loss) {
        self.mean += step;
        self.rows.iter().for_each(|row| points[*row as usize].shift(step, loss));
        self.cells.iter().for_each(|cell| cells[*cell as usize].shift(step));
    }
}

impl Point {
    fn shift(&mut self, step: f64, loss: Loss) {
        self.prediction += step;
        let (residual, curvature) = loss.residual(self.target, self.prediction);
        (self.gradient, self.curvature) = (self.weight * residual, self.weight * curvature);
    }
}

/// Each term's effect in a pool. In the finest level, only the largest [`OWN_TAGS_MAX`] are kept. Effects have a mean of zero, so
/// dropping one leaves the pool's mean as it is.
fn kept_effects(terms: &[Term], level: usize, pool: usize) -> Vec<&[f64]> {
    let effects =
        terms.iter().map(|term| term.effects[level].get(pool).map_or(&[][..], |effect| &effect.mean));
    let mut effects: Vec<&[f64]> = effects.collect();
    if level == LEVELS - 1 {
        let tags = (0..terms.len()).filter(|ix| terms[*ix].feature.tag.is_some());
        let mut sizes: Vec<(usize, f64)> =
            tags.map(|ix| (ix, terms[ix].feature.variance(effects[ix]))).collect();
        sizes.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
        sizes.iter().skip(OWN_TAGS_MAX).for_each(|(ix, _)| effects[*ix] = &[]);
    }
    effects
}

/// The mean to subtract from the targets, and the unit to divide them by.
fn standardise(rows: &[Row<'_>], loss: Loss) -> (f64, f64) {
    if loss == Loss::Logistic {
        return (0.0, 1.0);
    }
    let weights: f64 = rows.iter().map(|row| row.weight).sum();
    let mean = rows.iter().map(|row| row.weight * (row.target - row.offset)).sum::<f64>() / weights;
    let squares: f64 = rows.iter().map(|row| row.weight * (row.target - row.offset - mean).powi(2)).sum();
    (mean, ((squares / weights).sqrt() / LOGISTIC_NOISE).max(1e-9))
}

fn pools_of<'a>(rows: &[Row<'a>], cells: &'a [Cell]) -> [Vec<Pool<'a>>; LEVELS] {
    let memberships: Vec<Pools<'a>> =
        rows.iter().map(|row| row.pools).chain(cells.iter().map(Cell::pools)).collect();
    let mut members_by_name: [BTreeMap<&Name, Vec<u32>>; LEVELS - 1] = Default::default();
    for (names, ix) in memberships.iter().zip(0..) {
        for (pools, name) in members_by_name.iter_mut().zip(*names) {
            name.into_iter().for_each(|name| pools.entry(name).or_default().push(ix));
        }
    }
    let pool = |level, name, mut members: Vec<u32>| {
        let first_cell = members.partition_point(|member| (*member as usize) < rows.len());
        let cell_indices: Vec<u32> =
            members.drain(first_cell..).map(|member| member - rows.len() as u32).collect();
        let size =
            members.len() as f64 + cell_indices.iter().map(|cell| cells[*cell as usize].rows).sum::<f64>();
        let is_estimated = level == LEVELS - 1 && members.iter().any(|row| rows[*row as usize].is_estimated);
        Pool {
            name,
            rows: members,
            cells: cell_indices,
            size,
            mean: 0.0,
            variance: MEAN_VARIANCES.1,
            is_estimated,
        }
    };
    std::array::from_fn(|level| {
        let Some(pool_level) = level.checked_sub(1) else {
            return vec![pool(level, None, (0..memberships.len() as u32).collect())];
        };
        let is_repeated = |members: &Vec<u32>| {
            let finer = members_by_name.iter().zip(memberships[members[0] as usize]).skip(level);
            finer
                .filter_map(|(pools, name)| pools.get(name?))
                .any(|finer| finer == members || members.len() == memberships.len())
        };
        let distinct = members_by_name[pool_level].iter().filter(|(_, members)| !is_repeated(members));
        let mut pools: Vec<Pool<'a>> =
            distinct.map(|(name, members)| pool(level, Some(*name), members.clone())).collect();
        pools.shared_sort_by(|a, b| b.size.total_cmp(&a.size));
        pools
    })
}
