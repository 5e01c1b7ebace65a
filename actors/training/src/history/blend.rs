//! Weighs the components by how well they predict which offers customers bought in a held-out period: a multinomial logit.

use super::components::{
    COMPONENTS, Components, NEIGHBOURS, RECENT_NEIGHBOURS, REGRESSION, REPEATS, Scores, dot,
};
use super::newton::{self, Derivatives, Prior};
use learning::history::HitRates;
use playbook::base::limits::ITEMS_MAX;
use std::collections::BTreeMap;

/// The coefficients where nothing can be held out, which are also the prior's mean.
pub(super) const DEFAULT: Scores = [0.5, 0.5, 8.0, 0.0, 1.0, 0.0, 1.0, 0.0, 0.5, 0.5];
/// Recent popularity, with ties broken by all purchases.
pub(super) const FALLBACK: Scores = [0.01, 1.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.01, 1.0];
/// The prior's standard deviations.
const PRIOR_ERRORS: Scores = [1.0, 1.0, 100.0, 100.0, 0.3, 3.0, 1.0, 1.0, 1.0, 1.0];
/// A negative coefficient of these would turn their reasons into the opposite.
const NON_NEGATIVE: [usize; 3] = [NEIGHBOURS, RECENT_NEIGHBOURS, REGRESSION];
/// A customer's alternatives: this many of the best offers, and as many that stand for the rest.
const ALTERNATIVES: usize = 100;
/// In log-odds.
const REPEAT_RAISE: f32 = 1.5;

type Vector = [f64; COMPONENTS];

/// A held-out customer.
struct Choice {
    /// The square root of the number of purchases, so that a few heavy buyers don't decide.
    weight: f64,
    /// The mean scores of the offers bought.
    bought: Vector,
    /// Each with the number of offers that it stands for.
    alternatives: Vec<(Scores, f64)>,
}

/// The coefficients that best explain the later purchases of these customers.
pub(super) fn fit(components: &Components<'_>, customers: &[usize]) -> Scores {
    let contenders = contenders(components, ALTERNATIVES);
    let mut scores = components.common_scores();
    let choice = |customer: &usize| {
        components.score(*customer, &mut scores);
        Choice::new(&scores, &contenders, &components.later_purchases(*customer), *customer)
    };
    let choices: Vec<Choice> = customers.iter().map(choice).collect();

    let mut is_free = [true; COMPONENTS];
    loop {
        let coefficients = maximise(&choices, is_free);
        match NON_NEGATIVE.into_iter().find(|component| coefficients[*component] < 0.0) {
            Some(component) => is_free[component] = false,
            None => return coefficients,
        }
    }
}

/// The best of thousands of first purchases is overrated, and displaces repeats. Raises their level if that clearly gives more hits.
pub(super) fn raise_repeats(components: &Components<'_>, customers: &[usize], fitted: Scores) -> Scores {
    let mut raised = fitted;
    raised[REPEATS] += REPEAT_RAISE;
    let [before, after] = hit_rates(components, customers, [&fitted, &raised]);
    if is_clearly_better(after, before, customers.len()) { raised } else { fitted }
}

/// Whether the difference exceeds a standard error.
pub(super) fn is_clearly_better(rates: HitRates, other: HitRates, customer_count: usize) -> bool {
    let error = (rates.first * (1.0 - rates.first) / customer_count as f64).sqrt();
    rates.first + rates.listed > other.first + other.listed + error
}

/// The hit rates of the lists that each set of coefficients gives these customers.
pub(super) fn hit_rates<const N: usize>(
    components: &Components<'_>,
    customers: &[usize],
    coefficients: [&Scores; N],
) -> [HitRates; N] {
    let mut rates = [HitRates::default(); N];
    let contenders = contenders(components, ITEMS_MAX);
    let mut scores = components.common_scores();
    for customer in customers {
        components.score(*customer, &mut scores);
        let bought = components.later_purchases(*customer);
        for (rates, coefficients) in rates.iter_mut().zip(coefficients) {
            let list = best(&scores, &contenders, coefficients, ITEMS_MAX);
            let hits = list.iter().filter(|offer| bought.contains(offer)).count();
            rates.first += f64::from(bought.contains(&list[0])) / customers.len() as f64;
            rates.listed += hits as f64 / (list.len() * customers.len()) as f64;
        }
    }
    rates
}

/// The offers that can be among the best `count`, in order. Those without buyers tie, and the first ones win.
fn contenders(components: &Components<'_>, count: usize) -> Vec<usize> {
    let unsold = (0..components.offers.len()).filter(|ix| components.offers[*ix].buyer_count == 0);
    let mut contenders = Vec::from_iter(unsold.take(count).chain(components.sold.iter().copied()));
    contenders.sort_unstable();
    contenders
}

/// The indices of the best offers, in order.
fn best(scores: &[Option<Scores>], contenders: &[usize], coefficients: &Scores, count: usize) -> Vec<usize> {
    let mut best: Vec<(f32, usize)> = Vec::with_capacity(count + 1);
    for &ix in contenders {
        let Some(score) = scores[ix].as_ref().map(|scores| dot(scores, coefficients)) else { continue };
        if best.len() < count || score > best[count - 1].0 {
            best.insert(best.partition_point(|(other, _)| *other >= score), (score, ix));
            best.truncate(count);
        }
    }
    best.into_iter().map(|(_, ix)| ix).collect()
}

impl Choice {
    /// `seed` varies which of the lesser offers are sampled.
    fn new(scores: &[Option<Scores>], contenders: &[usize], bought: &[usize], seed: usize) -> Choice {
        let mut mean = Vector::default();
        for scores in bought.iter().filter_map(|offer| scores[*offer]) {
            mean.iter_mut()
                .zip(scores)
                .for_each(|(mean, score)| *mean += f64::from(score) / bought.len() as f64);
        }

        let stride = scores.len().div_ceil(ALTERNATIVES);
        let sampled = (seed.next_multiple_of(stride) - seed..scores.len()).step_by(stride);
        let mut counts = BTreeMap::from_iter(sampled.map(|ix| (ix, stride as f64)));

        // The offers bought must be among the alternatives, or the likelihood has no maximum.
        let repeats = contenders.iter().filter(|ix| scores[**ix].is_some_and(|scores| scores[REPEATS] > 0.0));
        let likeliest = best(scores, contenders, &DEFAULT, ALTERNATIVES);
        counts.extend(likeliest.iter().chain(bought).chain(repeats).map(|ix| (*ix, 1.0)));

        let alternatives = counts.into_iter().filter_map(|(ix, count)| Some((scores[ix]?, count)));
        Choice { weight: (bought.len() as f64).sqrt(), bought: mean, alternatives: alternatives.collect() }
    }

    /// Adds the choice's log-likelihood and its derivatives.
    fn add_to(&self, coefficients: &Scores, sums: &mut Derivatives) {
        let logits = || self.alternatives.iter().map(|(scores, _)| f64::from(dot(scores, coefficients)));
        let largest = logits().fold(f64::MIN, f64::max);
        let mut total = 0.0;
        let mut means = Vector::default();
        let mut products = [Vector::default(); COMPONENTS];
        for (logit, (scores, count)) in logits().zip(&self.alternatives) {
            let odds = count * (logit - largest).exp();
            total += odds;
            for (row, score) in scores.iter().enumerate().filter(|(_, score)| **score != 0.0) {
                let weighted = odds * f64::from(*score);
                means[row] += weighted;
                products[row]
                    .iter_mut()
                    .zip(scores)
                    .for_each(|(sum, score)| *sum += weighted * f64::from(*score));
            }
        }

        sums.value -= self.weight * (largest + total.ln());
        for row in 0..COMPONENTS {
            sums.value += self.weight * self.bought[row] * f64::from(coefficients[row]);
            sums.gradient[row] += self.weight * (self.bought[row] - means[row] / total);
            for column in 0..COMPONENTS {
                let covariance = (products[row][column] - means[row] * means[column] / total) / total;
                sums.curvature[row][column] += self.weight * covariance;
            }
        }
    }
}

/// Coefficients that are not free are zero.
fn maximise(choices: &[Choice], is_free: [bool; COMPONENTS]) -> Scores {
    let prior =
        |ix: usize| if is_free[ix] { (DEFAULT[ix].into(), PRIOR_ERRORS[ix].into()) } else { (0.0, 1e-9) };
    let priors: [Prior; COMPONENTS] = std::array::from_fn(prior);
    let as_scores = |coefficients: &[f64]| -> Scores {
        std::array::from_fn(|ix| if is_free[ix] { coefficients[ix] as f32 } else { 0.0 })
    };

    let (best, _) = newton::maximise(priors.map(|(mean, _)| mean).into(), &priors, &|coefficients, sums| {
        let coefficients = as_scores(coefficients);
        choices.iter().for_each(|choice| choice.add_to(&coefficients, sums));
    });
    as_scores(&best)
}
