//! A logistic regression of an offer's first purchase on a customer's tags, holdings and recent purchases.
//!
//! A row is a customer on a day. Each purchase is compared with customers who did not have the offer on that day (a nested case-control
//! sample), so seasons and trends cancel out. Inputs are added one by one, for what the earlier ones leave unexplained.

use super::columns::{Shape, score_test};
use super::components::Bought;
use super::newton::{self, Derivatives};
use super::sample::{HistorySample, SampledCustomer};
use crate::regression::Loss;
use learning::binary_features::CUSTOMERS_MIN;
use playbook::base::splitmix::SplitMix64;

/// The window of a holding, and all windows in which a purchase may count, in days.
const EVER: u16 = u16::MAX;
const WINDOWS: [u16; 3] = [35, 70, EVER];
const TERMS_MAX: usize = 14;
const CASES_MAX: usize = 3_000;
/// Controls of one offer, and roughly of all offers together.
const CONTROLS_MAX: usize = 12_000;
const ALL_CONTROLS: usize = 3_000_000;
const WEIGHT_DEVIATION: f64 = 2.5;
/// The log-likelihood that an input must gain beyond the logarithm of the number of candidates: to predict, and to be a reason.
const TERM_MARGIN: f64 = 2.0;
const CAUSE_MARGIN: f64 = 3.0;
/// Two tags with this correlation say the same.
const SYNONYM_CORRELATION: f64 = 0.8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Input {
    Tag { column: usize, shape: Shape },
    Purchase { product: u32, within_days: u16 },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Term {
    pub input: Input,
    pub weight: f32,
    /// Whether its evidence allows for all tags and offers, and no earlier term says the same.
    pub is_cause: bool,
}

/// An offer's log-odds, relative to its mean rate among the customers who lack it.
#[derive(Default)]
pub(super) struct FirstPurchaseModel {
    pub intercept: f32,
    pub terms: Vec<Term>,
}

/// The cases, followed by the controls.
pub(super) struct Rows<'a> {
    sample: &'a HistorySample,
    rows: Vec<(&'a SampledCustomer, i32)>,
    case_count: usize,
    windows: &'static [u16],
}

struct Fit {
    /// By coefficient and row, starting with the intercept's.
    strengths: Vec<Vec<f64>>,
    coefficients: Vec<f64>,
    log_posterior: f64,
}

impl Input {
    /// Only purchases before the day count.
    pub fn strength(self, sample: &HistorySample, customer: &SampledCustomer, day: i32) -> f64 {
        match self {
            Input::Tag { column, shape } => {
                sample.columns[column].strength(shape, customer.bins[column].into())
            }
            Input::Purchase { product, within_days } => f64::from(
                customer
                    .last_purchase_before(product, day)
                    .is_some_and(|last| day - last <= within_days.into()),
            ),
        }
    }
}

impl<'a> Rows<'a> {
    /// `None` if too few customers have bought the offer, or have not.
    pub fn draw(sample: &'a HistorySample, offer: u32, buyers: &[(u32, Bought)]) -> Option<Self> {
        let buyers = &buyers[..buyers.len().min(CASES_MAX)];
        if buyers.len() < CUSTOMERS_MIN {
            return None;
        }

        // A snapshot of holdings has no order, so all that has its date counts as earlier.
        let is_snapshot = buyers.iter().all(|(_, bought)| bought.first_day == buyers[0].1.first_day);
        let row = |customer, day: i32| (customer, day + i32::from(is_snapshot));
        let mut rows = Vec::from_iter(
            buyers.iter().map(|(ix, bought)| row(&sample.customers[*ix as usize], bought.first_day)),
        );

        let mut rng = SplitMix64::new(offer.into());
        let population = sample.representative();
        let (earlier, later) = population.split_at(rng.below(population.len() as u64) as usize);
        let controls = later.iter().chain(earlier).filter_map(|customer| {
            let day = buyers[rng.below(buyers.len() as u64) as usize].1.first_day;
            customer.last_purchase_before(offer, day + 1).is_none().then_some(row(customer, day))
        });
        let per_case = (ALL_CONTROLS / sample.purchase_count).clamp(2, 20);
        rows.extend(controls.take(CONTROLS_MAX.min(per_case * buyers.len())));

        let windows: &[u16] = if is_snapshot { &[EVER] } else { &WINDOWS };
        (rows.len() >= buyers.len() + CUSTOMERS_MIN).then_some(Rows {
            sample,
            rows,
            case_count: buyers.len(),
            windows,
        })
    }

    /// Selects among these columns, and the purchases of these products. `offer_count` offers get such a regression.
    pub fn regress(&self, columns: &[usize], products: &[u32], offer_count: usize) -> FirstPurchaseModel {
        let windows =
            |product| self.windows.iter().map(move |&within_days| Input::Purchase { product, within_days });
        let purchases = Vec::from_iter(
            products.iter().copied().flat_map(windows).map(|input| (input, self.strengths(input))),
        );
        let chance = ((self.sample.columns.len() + purchases.len()).max(8) as f64).ln();

        let sampled_odds = (self.case_count as f64 / (self.rows.len() - self.case_count) as f64).ln();
        let mut fit = self.fit(vec![vec![1.0; self.rows.len()]], vec![sampled_odds]);
        let mut terms: Vec<Term> = Vec::new();
        while terms.len() < TERMS_MAX {
            let is_new = |input: &Input| terms.iter().all(|term| term.input != *input);
            let candidates = self.score_tests(&fit, columns, &purchases).into_iter();
            let promising = candidates.filter(|(gain, input)| *gain >= chance + TERM_MARGIN && is_new(input));
            let Some((_, best)) = promising.max_by(|a, b| a.0.total_cmp(&b.0)) else { break };

            // A recent purchase brings its holding along, so that an older one need not count as none.
            let mut inputs = vec![best];
            if let Input::Purchase { product, within_days } = best
                && within_days < EVER
            {
                inputs.extend(Some(Input::Purchase { product, within_days: EVER }).filter(is_new));
            }
            let strengths =
                fit.strengths.iter().cloned().chain(inputs.iter().map(|input| self.strengths(*input)));
            let next = self.fit(strengths.collect(), fit.coefficients.clone());
            let gain = next.log_posterior - fit.log_posterior;
            if gain < chance + TERM_MARGIN {
                break;
            }

            let is_cause =
                gain >= chance + (offer_count as f64).ln() + CAUSE_MARGIN && !next.has_synonym(&terms, best);
            terms.extend(inputs.into_iter().map(|input| Term { input, weight: 0.0, is_cause }));
            fit = next;
        }

        terms.iter_mut().zip(&fit.coefficients[1..]).for_each(|(term, weight)| term.weight = *weight as f32);
        FirstPurchaseModel { intercept: (fit.coefficients[0] - sampled_odds) as f32, terms }
    }

    fn strengths(&self, input: Input) -> Vec<f64> {
        self.rows.iter().map(|(customer, day)| input.strength(self.sample, customer, *day)).collect()
    }

    /// The gradient and the curvature of each row.
    fn residuals(&self, strengths: &[Vec<f64>], coefficients: &[f64]) -> (Vec<f64>, Vec<f64>) {
        let mut logits = vec![0.0; self.rows.len()];
        for (strengths, weight) in strengths.iter().zip(coefficients) {
            logits.iter_mut().zip(strengths).for_each(|(logit, strength)| *logit += weight * strength);
        }
        logits
            .iter()
            .enumerate()
            .map(|(row, logit)| Loss::Logistic.residual(f64::from(row < self.case_count), *logit))
            .unzip()
    }

    fn fit(&self, strengths: Vec<Vec<f64>>, mut start: Vec<f64>) -> Fit {
        start.resize(strengths.len(), 0.0);
        let mut priors = vec![(0.0, WEIGHT_DEVIATION); strengths.len()];
        priors[0].1 = 100.0;

        let add_likelihood = |coefficients: &[f64], sums: &mut Derivatives| {
            let (gradient, curvature) = self.residuals(&strengths, coefficients);
            sums.value += gradient.iter().map(|residual| (-residual.abs()).ln_1p()).sum::<f64>();
            for (ix, own) in strengths.iter().enumerate() {
                sums.gradient[ix] += dot(own, &gradient);
                let weighted = Vec::from_iter(own.iter().zip(&curvature).map(|(x, weight)| x * weight));
                for (other_ix, other) in strengths[..=ix].iter().enumerate() {
                    sums.curvature[ix][other_ix] += dot(other, &weighted);
                    sums.curvature[other_ix][ix] = sums.curvature[ix][other_ix];
                }
            }
        };
        let (coefficients, log_posterior) = newton::maximise(start, &priors, &add_likelihood);
        Fit { strengths, coefficients, log_posterior }
    }

    /// The log-likelihood that each candidate promises.
    fn score_tests(
        &self,
        fit: &Fit,
        columns: &[usize],
        purchases: &[(Input, Vec<f64>)],
    ) -> Vec<(f64, Input)> {
        let (gradient, curvature) = self.residuals(&fit.strengths, &fit.coefficients);
        let totals = [&gradient, &curvature].map(|values| values.iter().sum());

        let of_purchases = purchases.iter().map(|(input, strengths)| {
            let information = dot(strengths, &curvature);
            (score_test(totals, [dot(strengths, &gradient), information, information]), *input)
        });
        let of_tags = columns.iter().filter_map(|&column| {
            let mut sums = [(); 2].map(|()| vec![0.0; self.sample.columns[column].counts.len()]);
            for (row, (customer, _)) in self.rows.iter().enumerate() {
                let bin = usize::from(customer.bins[column]);
                sums[0][bin] += gradient[row];
                sums[1][bin] += curvature[row];
            }
            let (gain, shape) = self.sample.columns[column].best_shape(&sums[0], &sums[1])?;
            Some((gain, Input::Tag { column, shape }))
        });
        of_purchases.chain(of_tags).collect()
    }
}

impl Fit {
    /// Whether the input that follows these terms says the same as another tag among them.
    fn has_synonym(&self, terms: &[Term], input: Input) -> bool {
        let Input::Tag { column: own, .. } = input else { return false };
        let (ones, added) = (&self.strengths[0], &self.strengths[1 + terms.len()]);
        let covariance = |a: &[f64], b: &[f64]| dot(a, b) - dot(a, ones) * dot(b, ones) / ones.len() as f64;
        let correlation =
            |other| covariance(added, other) / (covariance(added, added) * covariance(other, other)).sqrt();

        terms.iter().zip(&self.strengths[1..]).any(|(term, other)| {
            matches!(term.input, Input::Tag { column, .. } if column != own)
                && correlation(other).abs() >= SYNONYM_CORRELATION
        })
    }
}

fn dot(first: &[f64], second: &[f64]) -> f64 {
    first.iter().zip(second).map(|(a, b)| a * b).sum()
}
