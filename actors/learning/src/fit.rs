//! Finds the weights that tell outcomes best: logistic regression with a ridge.
//!
//! The log-odds of a yes are what the playbook foretells, a start for all, one for the offer, and for each question that the customer
//! answers with yes a weight that all offers share and one of the offer's own. The ridge holds every weight near zero until outcomes
//! speak against it, so little evidence means little change. Weights are found one after the other (coordinate descent on the
//! quadratic approximation: Friedman, Hastie and Tibshirani 2010, section 3). The same rows give the same weights.
//!
//! How firmly questions are held is read from the outcomes: where they part customers no more than chance would, everybody gets the
//! offer that is best for all.

/// How often all weights are visited.
const SWEEPS: usize = 10;
/// The curvature of an outcome is taken as at least this: where the model is sure, steps stay small.
const CURVATURE_MIN: f64 = 0.1;
/// How strongly each kind of weight is held near zero.
const RIDGE_START: f64 = 0.05;
const RIDGE_OFFER: f64 = 4.0;
/// For an offer's own weight of a question, from one that tells much to one that tells nothing.
const RIDGE_OWN_MIN: f64 = 5.0;
const RIDGE_OWN_MAX: f64 = 1_000.0;
/// A shared weight is held so many times as firmly.
const SHARED_TIMES: f64 = 2.0;
/// Questions overlap: about this part of what one seems to tell is its own.
const OWN_PART: f64 = 0.6;
/// Questions are believed to tell much until there is this much information: some dozens of outcomes.
const BELIEF: f64 = 100.0;
/// Standard errors by which one of hundreds of questions has to stand out to be held less firmly than the others.
const ERRORS_MIN: f64 = 7.0;

/// An outcome as numbers.
#[derive(Clone, Debug)]
pub struct FitRow {
    /// Which offer, counted from 0.
    pub offer: u32,
    /// Log-odds without any weight.
    pub foretold: f64,
    /// Numbers of the questions that the customer answers with yes.
    pub traits: Box<[u16]>,
    /// What came of it.
    pub accepted: bool,
    /// Its sampling weight.
    pub weight: f64,
}

/// Weights of log-odds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Weights {
    /// For every offer.
    pub start: f64,
    /// By question, for every offer.
    pub shared: Vec<f64>,
    /// By offer.
    pub offers: Vec<OfferWeights>,
}

/// What is an offer's own.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OfferWeights {
    /// For every customer.
    pub start: f64,
    /// By question.
    pub own: Vec<f64>,
}

/// Rows that share a weight.
type Column = Vec<u32>;

struct Descent {
    /// What is still to be explained of each row: the gradient.
    rest: Vec<f64>,
    curvature: Vec<f64>,
}

/// By how much questions part the outcomes of offers. The ratio of the two estimates the variance of their weights.
#[derive(Clone, Copy, Default)]
struct Signal {
    /// Squared slopes, less what chance gives.
    excess: f64,
    /// Squared variances of those slopes.
    information: f64,
}

impl Descent {
    /// The ridge of each question, from what the offers' starts leave unexplained.
    fn ridges(&self, by_offer: &[Column], own: &[Vec<(u16, Column)>], traits: usize) -> Vec<f64> {
        let (mut of_all, mut of_each) = (Signal::default(), vec![Signal::default(); traits]);
        for (shown, columns) in by_offer.iter().zip(own).filter(|(shown, _)| shown.len() > 1) {
            let (count, rest) = (shown.len() as f64, |row: &u32| self.rest[*row as usize]);
            let mean = shown.iter().map(rest).sum::<f64>() / count;
            let variance = shown.iter().map(|row| (rest(row) - mean).powi(2)).sum::<f64>() / (count - 1.0);
            for (one, column) in columns {
                let slope: f64 = column.iter().map(|row| rest(row) - mean).sum();
                let by_chance = variance * column.len() as f64 * (1.0 - column.len() as f64 / count);
                for signal in [&mut of_all, &mut of_each[*one as usize]] {
                    signal.excess += slope * slope - by_chance;
                    signal.information += by_chance * by_chance;
                }
            }
        }
        let common = (OWN_PART * of_all.excess + BELIEF / RIDGE_OWN_MIN) / (of_all.information + BELIEF);
        let ridge = |signal: &Signal| {
            let certain = signal.excess - ERRORS_MIN * (2.0 * signal.information).sqrt();
            let variance = common.max(OWN_PART * certain / signal.information.max(1.0));
            1.0 / variance.clamp(1.0 / RIDGE_OWN_MAX, 1.0 / RIDGE_OWN_MIN)
        };
        of_each.iter().map(ridge).collect()
    }

    /// Moves one weight to where it tells its rows best, all others as they are.
    fn visit(&mut self, weight: &mut f64, ridge: f64, rows: impl Iterator<Item = u32> + Clone) {
        let (mut slope, mut curvature) = (-ridge * *weight, ridge);
        for row in rows.clone() {
            slope += self.rest[row as usize];
            curvature += self.curvature[row as usize];
        }
        let step = slope / curvature;
        if step == 0.0 {
            return;
        }
        *weight += step;
        for row in rows {
            self.rest[row as usize] -= self.curvature[row as usize] * step;
        }
    }
}

/// Fits `rows` with so many questions and offers.
#[must_use]
pub fn fit(rows: &[FitRow], traits: usize, offers: usize) -> Weights {
    let own = OfferWeights { start: 0.0, own: vec![0.0; traits] };
    let mut weights = Weights { start: 0.0, shared: vec![0.0; traits], offers: vec![own; offers] };
    let mut shared: Vec<Column> = vec![Column::new(); traits];
    let mut by_offer: Vec<Column> = vec![Column::new(); offers];
    for (ix, row) in rows.iter().enumerate() {
        by_offer[row.offer as usize].push(ix as u32);
        row.traits.iter().for_each(|one| shared[*one as usize].push(ix as u32));
    }
    // Rows of an offer by question, one offer after the other: most pairs are empty.
    let own: Vec<Vec<(u16, Column)>> =
        by_offer.iter().map(|of_offer| columns(rows, of_offer, traits)).collect();
    let mut ridges = None;
    for _ in 0..SWEEPS {
        let told = rows.iter().map(|row| weights.told(row));
        let (rest, curvature) = rows
            .iter()
            .zip(told)
            .map(|(row, p)| {
                let rest = f64::from(u8::from(row.accepted)) - p;
                (row.weight * rest, row.weight * (p * (1.0 - p)).max(CURVATURE_MIN))
            })
            .unzip();
        let mut descent = Descent { rest, curvature };
        descent.visit(&mut weights.start, RIDGE_START, 0..rows.len() as u32);
        for (offer, column) in weights.offers.iter_mut().zip(&by_offer) {
            descent.visit(&mut offer.start, RIDGE_OFFER, column.iter().copied());
        }
        let ridges = ridges.get_or_insert_with(|| descent.ridges(&by_offer, &own, traits));
        for ((weight, column), ridge) in weights.shared.iter_mut().zip(&shared).zip(&*ridges) {
            descent.visit(weight, SHARED_TIMES * ridge, column.iter().copied());
        }
        for (offer, columns) in weights.offers.iter_mut().zip(&own) {
            for (one, column) in columns {
                descent.visit(&mut offer.own[*one as usize], ridges[*one as usize], column.iter().copied());
            }
        }
    }
    weights
}

fn columns(rows: &[FitRow], of_offer: &Column, traits: usize) -> Vec<(u16, Column)> {
    let mut columns = vec![Column::new(); if of_offer.is_empty() { 0 } else { traits }];
    for ix in of_offer {
        rows[*ix as usize].traits.iter().for_each(|one| columns[*one as usize].push(*ix));
    }
    (0..).zip(columns).filter(|(_, column)| !column.is_empty()).collect()
}

impl Weights {
    /// The probability of a yes.
    #[must_use]
    pub fn told(&self, row: &FitRow) -> f64 {
        1.0 / (1.0 + (-self.logit(row)).exp())
    }

    /// The same as log-odds.
    #[must_use]
    pub fn logit(&self, row: &FitRow) -> f64 {
        let offer = &self.offers[row.offer as usize];
        let weight = |one: &u16| self.shared[*one as usize] + offer.own[*one as usize];
        row.foretold + self.start + offer.start + row.traits.iter().map(weight).sum::<f64>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Customers with question 0 take offer 0 in nine of ten cases, the others offer 1.
    fn rows(count: u32) -> Vec<FitRow> {
        let row = |n: u32| {
            let (offer, fits) = (n % 2, n / 2 % 2);
            let likes = offer != fits;
            let traits = if fits == 1 { vec![0] } else { vec![1] };
            FitRow {
                offer,
                foretold: -2.0,
                traits: traits.into(),
                accepted: (n / 4).is_multiple_of(10) != likes,
                weight: 1.0,
            }
        };
        (0..count).map(row).collect()
    }

    /// The mean distance between what is told and what is true, where 60 questions are answered by chance.
    fn error_among_noise(truth: impl Fn(u32, bool) -> f64) -> f64 {
        let drawn = |n: u32, seed: u64| xxhash_rust::xxh3::xxh3_64_with_seed(&n.to_le_bytes(), seed);
        let true_of = |n: u32| truth(n % 4, drawn(n, 1) & 1 == 1);
        let row = |n: u32| FitRow {
            offer: n % 4,
            foretold: -1.0,
            traits: (0..60).filter(|one| drawn(n, 1) >> one & 1 == 1).collect(),
            accepted: (drawn(n, 1 << 40) as f64) < true_of(n) * u64::MAX as f64,
            weight: 1.0,
        };
        let weights = fit(&(0..4_000).map(row).collect::<Vec<_>>(), 60, 4);
        (4_000..5_000).map(|n| (weights.told(&row(n)) - true_of(n)).abs()).sum::<f64>() / 1_000.0
    }

    #[test]
    fn questions_that_tell_nothing_get_hardly_a_weight() {
        let error = error_among_noise(|offer, _| 0.2 + 0.05 * f64::from(offer));
        assert!(error < 0.03, "{error}");
    }

    #[test]
    fn one_question_that_tells_is_found_among_them() {
        let error = error_among_noise(|offer, holds| if holds == (offer < 2) { 0.5 } else { 0.2 });
        assert!(error < 0.07, "{error}");
    }

    #[test]
    fn weights_undo_the_oversampling_of_acceptances() {
        // One in nine is accepted; the sample has all of those, and an eighth of the others.
        let row = |n: u32| {
            let accepted = n.is_multiple_of(2);
            let weight = if accepted { 2.0 / 9.0 } else { 16.0 / 9.0 };
            FitRow { offer: 0, foretold: -1.0, traits: [].into(), accepted, weight }
        };
        let told = fit(&(0..2_000).map(row).collect::<Vec<_>>(), 0, 1).told(&row(0));
        assert!((told - 1.0 / 9.0).abs() < 0.005, "{told}");
    }

    #[test]
    fn interactions_are_found_and_shrink_with_little_evidence() {
        let told = |weights: &Weights, offer, one: u16| {
            weights.told(&FitRow {
                offer,
                foretold: -2.0,
                traits: [one].into(),
                accepted: false,
                weight: 1.0,
            })
        };
        let many = fit(&rows(4_000), 2, 2);
        for (offer, one, expected) in [(0, 0, 0.9), (0, 1, 0.1), (1, 1, 0.9), (1, 0, 0.1)] {
            let p = told(&many, offer, one);
            assert!((p - expected).abs() < 0.03, "offer {offer}, question {one}: {p}");
        }
        let few = fit(&rows(40), 2, 2);
        let (likes, dislikes) = (told(&few, 0, 0), told(&few, 0, 1));
        assert!(dislikes < likes && likes < 0.85, "{dislikes} {likes}");
        let nothing = fit(&[], 2, 2);
        assert!((told(&nothing, 0, 0) - 0.119_2).abs() < 1e-4, "what the playbook foretells");
    }
}
