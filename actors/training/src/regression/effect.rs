//! The posterior of one tag's effects in the pools of one level, given all other effects.
//!
//! An effect is zero, or has one of three shapes at one of three scales. The posterior averages over all of them, so a steady trend costs
//! one parameter and a rare flag is not diluted. A tag that matters in some pools is more readily believed to matter in the others.

use super::features::Feature;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// Prior standard deviations of an effect, in log-odds.
const SCALES: [f64; 3] = [0.15, 0.45, 1.35];
/// The share of pools in which a tag may have an effect.
const SHARES: [f64; 4] = [0.0, 0.05, 0.35, 0.95];
/// The prior expected number of relevant tags, capped at 90% of all tags.
const TAGS_EXPECTED: f64 = 10.0;
/// The weight of the initial prior, as a pseudo-count of tags.
const PRIOR_PSEUDO_COUNT: f64 = 6.0;
/// Caps the log Bayes factor; larger values amount to certainty.
const LOG_FACTOR_MAX: f64 = 200.0;

/// One value per bin.
pub(super) type ByBin = SmallVec<f64, 10>;

#[derive(Clone, Copy)]
enum Shape {
    /// Linear in the rank of a number.
    Trend,
    /// One value, or the numbers from a threshold on, against all others.
    Split,
    /// Each bin on its own.
    Free,
}

/// The probabilities of [`SHARES`], shapes and [`SCALES`]; or expected counts of them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(super) struct Prior {
    shares: [f64; 4],
    shapes: [f64; 3],
    scales: [f64; 3],
}

/// A pool's sums by bin, excluding the tag's current effect.
pub(super) struct Histogram {
    /// Sums of the gradient of the log-likelihood.
    pub gradient: ByBin,
    /// Sums of its curvature.
    pub curvature: ByBin,
}

/// The posterior of an effect by bin. Its mean over the pool's rows is zero.
#[derive(Clone, Default)]
pub(super) struct Effect {
    /// Empty for no effect.
    pub mean: ByBin,
    /// Has the same length as `mean`.
    pub variance: ByBin,
    /// The sum of its squares over the rows, in units of the noise.
    pub explained: f64,
}

/// An effect, given that it is not zero: sums over shapes and scales, weighted by prior times Bayes factor.
struct Slab {
    /// The logarithm of the factor by which all weights are scaled.
    log_scale: f64,
    counts: Prior,
    sum: ByBin,
    squares: ByBin,
}

impl Prior {
    /// Estimates the prior from the expected counts of `tags` tags.
    pub fn estimate(counts: impl Iterator<Item = Prior>, tags: usize) -> Prior {
        let relevant_share = (TAGS_EXPECTED / tags as f64).min(0.9);
        let shares =
            [1.0 - relevant_share, relevant_share / 15.0, relevant_share / 3.0, relevant_share * 0.6];
        let mut sum = Prior::default();
        sum.add(&Prior { shares, shapes: [0.5, 0.35, 0.15], scales: [0.35, 0.45, 0.2] }, PRIOR_PSEUDO_COUNT);
        counts.for_each(|counts| sum.add(&counts, 1.0));
        Prior {
            shares: normalised(sum.shares),
            shapes: normalised(sum.shapes),
            scales: normalised(sum.scales),
        }
    }

    /// The effects of a tag in the pools of a level, and the expected counts.
    pub fn posterior(&self, feature: &Feature, pools: &[Histogram]) -> (Vec<Effect>, Prior) {
        let slabs: Vec<Slab> = pools.iter().map(|pool| self.slab(feature, pool)).collect();
        let factor = |slab: &Slab| slab.weight() * slab.log_scale.min(LOG_FACTOR_MAX).exp();
        let factors: Vec<f64> = slabs.iter().map(factor).collect();
        let logs =
            SHARES.map(|share| factors.iter().map(|factor| (1.0 - share + share * factor).ln()).sum::<f64>());
        let largest = logs.into_iter().fold(0.0, f64::max);
        let shares = normalised(std::array::from_fn(|ix| self.shares[ix] * (logs[ix] - largest).exp()));
        let mut counts = Prior { shares, ..Prior::default() };
        let effect = |((slab, factor), pool): ((Slab, f64), &Histogram)| {
            let inclusion_probability =
                |(share, weight): (f64, f64)| weight * share * factor / (1.0 - share + share * factor);
            let normaliser =
                SHARES.into_iter().zip(shares).map(inclusion_probability).sum::<f64>() / slab.weight();
            counts.add(&slab.counts, normaliser);
            let mean: ByBin = slab.sum.iter().map(|sum| sum * normaliser).collect();
            let variance =
                slab.squares.iter().zip(&mean).map(|(squares, mean)| squares * normaliser - mean * mean);
            let explained = mean.iter().zip(&pool.curvature).map(|(mean, curvature)| mean * mean * curvature);
            Effect { variance: variance.collect(), explained: explained.sum(), mean }
        };
        let effects = slabs.into_iter().zip(factors).zip(pools).map(effect).collect();
        (effects, counts)
    }

    fn add(&mut self, other: &Prior, weight: f64) {
        let sums = self.shares.iter_mut().chain(&mut self.shapes).chain(&mut self.scales);
        let addends = other.shares.iter().chain(&other.shapes).chain(&other.scales);
        sums.zip(addends).for_each(|(sum, addend)| *sum += weight * addend);
    }

    /// The pool's mean is left free throughout, so an effect explains only differences among its rows.
    fn slab(&self, feature: &Feature, Histogram { gradient, curvature }: &Histogram) -> Slab {
        let zeros: ByBin = std::iter::repeat_n(0.0, gradient.len()).collect();
        let bins = 0..gradient.len();
        let mut slab =
            Slab { log_scale: f64::MIN, counts: Prior::default(), sum: zeros.clone(), squares: zeros };
        let is_possible = [!feature.trend.is_empty(), true, feature.used_bins() > 2];
        let shapes: [f64; 3] =
            normalised(std::array::from_fn(|ix| self.shapes[ix] * f64::from(is_possible[ix])));
        let total_gradient = gradient.iter().sum::<f64>();
        let total_curvature = curvature.iter().sum::<f64>();
        let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
        let centre = |values: &mut ByBin| {
            let mean = dot(values, curvature) / total_curvature;
            values.iter_mut().for_each(|value| *value -= mean);
        };
        let mut add_direction = |shape: Shape, prior: f64, mut direction: ByBin| {
            centre(&mut direction);
            let score = dot(&direction, gradient);
            let information: f64 = direction.iter().zip(curvature).map(|(x, weight)| x * x * weight).sum();
            for (ix, scale) in SCALES.into_iter().enumerate() {
                let variance = 1.0 / (information + 1.0 / (scale * scale));
                let mean = score * variance;
                let prior = prior * self.scales[ix] * variance.sqrt() / scale;
                let moments = direction.iter().map(|x| (mean * x, variance * x * x));
                slab.add((shape, ix), prior, score * mean / 2.0, moments);
            }
        };
        if is_possible[Shape::Trend as usize] {
            add_direction(Shape::Trend, shapes[Shape::Trend as usize], ByBin::from(&feature.trend[..]));
        }
        for (from, to) in &feature.splits {
            // A step of 2 varies as much as a trend, if it splits the rows evenly.
            let step = bins.clone().map(|bin| 2.0 * f64::from((*from..*to).contains(&bin))).collect();
            add_direction(Shape::Split, shapes[Shape::Split as usize] / feature.splits.len() as f64, step);
        }
        for (ix, scale) in SCALES.into_iter().enumerate().filter(|_| is_possible[Shape::Free as usize]) {
            let prior_variance = scale * scale;
            let shrinkage: ByBin =
                curvature.iter().map(|bin_curvature| 1.0 / (1.0 + prior_variance * bin_curvature)).collect();
            let score = dot(gradient, &shrinkage);
            let information = dot(curvature, &shrinkage);
            let bin_mean = |bin: usize| {
                prior_variance * shrinkage[bin] * (gradient[bin] - curvature[bin] * score / information)
            };
            let squares: f64 =
                bins.clone().map(|bin| prior_variance * shrinkage[bin] * gradient[bin].powi(2)).sum();
            let fit =
                squares + score * score / information - total_gradient * total_gradient / total_curvature;
            let log_determinant = shrinkage.iter().map(|factor| factor.ln()).sum::<f64>()
                + (total_curvature / information).ln();
            let mut mean: ByBin = bins.clone().map(bin_mean).collect();
            centre(&mut mean);
            let moments =
                mean.iter().zip(&shrinkage).map(|(mean, shrinkage)| (*mean, prior_variance * shrinkage));
            slab.add(
                (Shape::Free, ix),
                shapes[Shape::Free as usize] * self.scales[ix],
                (fit + log_determinant) / 2.0,
                moments,
            );
        }
        slab
    }
}

impl Slab {
    fn weight(&self) -> f64 {
        self.counts.scales.iter().sum()
    }

    /// Adds an alternative with the weight `factor * exp(exponent)`, and its mean and variance by bin.
    fn add(
        &mut self,
        (shape, scale): (Shape, usize),
        factor: f64,
        exponent: f64,
        moments: impl Iterator<Item = (f64, f64)>,
    ) {
        if exponent > self.log_scale {
            let ratio = (self.log_scale - exponent).exp();
            let counts = self.counts.shapes.iter_mut().chain(&mut self.counts.scales);
            counts.chain(&mut self.sum).chain(&mut self.squares).for_each(|sum| *sum *= ratio);
            self.log_scale = exponent;
        }
        let weight = factor * (exponent - self.log_scale).exp();
        self.counts.shapes[shape as usize] += weight;
        self.counts.scales[scale] += weight;
        for ((sum, squares), (mean, variance)) in self.sum.iter_mut().zip(&mut self.squares).zip(moments) {
            *sum += weight * mean;
            *squares += weight * (mean * mean + variance);
        }
    }
}

fn normalised<const N: usize>(weights: [f64; N]) -> [f64; N] {
    let sum: f64 = weights.iter().sum();
    weights.map(|weight| weight / sum)
}
